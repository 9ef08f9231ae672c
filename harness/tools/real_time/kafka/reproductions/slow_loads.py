"""What the scripts about coordinators' loads share: direct requests to a broker, and quick moves of a coordinator.

A load takes as long as its log is. The scripts fill that log with requests of other groups or ids, which the history
leaves out.
"""

from collections.abc import Callable, Sequence
from enum import Enum, auto

from fencepost.harness.engines.servers.connection.wire import Connection
from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT
from fencepost.harness.tools.real_time.kafka.reproductions.stage import Stage
from fencepost.histories.workload import Op

#: No segment is closed, so that compaction does not shorten a log. Only the script moves leaders.
LONG_LOGS = {"log.roll.ms": "604800000", "auto.leader.rebalance.enable": "false"}
_LOAD_IN_PROGRESS, _NOT_AVAILABLE, _NOT_COORDINATOR = 14, 15, 16


class CoordinatorRole(Enum):
    """What a broker is for a group or a transactional id."""

    NONE = auto()
    LOADING = auto()
    SERVING = auto()


def role_in(error_code: int) -> CoordinatorRole:
    """Return the role that a coordinator's answer shows."""
    if error_code in (_NOT_AVAILABLE, _NOT_COORDINATOR):
        return CoordinatorRole.NONE
    return CoordinatorRole.LOADING if error_code == _LOAD_IN_PROGRESS else CoordinatorRole.SERVING


def connect(stage: Stage, broker: int) -> Connection:
    """Open a connection to a broker."""
    return Connection(BROKER_PORT, address=stage.cluster.host(broker).address)


def hand_over(stage: Stage, partition: str, replicas: Sequence[int], has_noticed: Callable[[], bool]) -> None:
    """Reorder a partition's replicas, elect the first, and wait only until a coordinator has noticed that."""
    stage.must(0, Op("reassign", key=partition, replicas=list(replicas), retry=True))
    stage.must(0, Op("elect-leader", key=partition, election_type="preferred", retry=True))
    stage.wait(f"the coordinators know that broker {replicas[0]} leads {partition}", has_noticed)
