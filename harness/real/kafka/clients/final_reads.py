"""Delays the final reads of a run on real Kafka until the cluster has recovered.

At the end of a run the clients read everything back, and the checkers count what is missing as lost. But a deposed
leader or coordinator answers from its old state until it learns of its successor. That can take until well after the
faults, and its answer would look like a loss. Once it is back in the ISR, it knows.

The event `Heal` marks the end of all faults, and its `quiet_us` is the length of the recovery period.
"""

import threading

from fencepost.harness.real.run.cluster import RealCluster
from fencepost.histories.vocabulary import Heal
from fencepost.histories.workload import Op

_READS = ("final-read", "final-offsets", "describe-topics", "describe-config", "share-drain")
_POLL_S = 0.25


def is_final_read(operation: Op) -> bool:
    """Return whether the checkers take the operation's answer for the cluster's last state."""
    # `insist` means that it is repeated until it is answered. The same reads during the faults do not have it.
    return operation.f in _READS and bool(operation.insist)


def may_read_back(cluster: RealCluster) -> bool:
    """Return whether the cluster has recovered, or half of the recovery period is over.

    So a cluster that lacks a broker is still read.
    """
    heal = next((event for event in reversed(cluster.recorder.events) if isinstance(event, Heal)), None)
    if heal is None:
        return False
    is_overdue = cluster.clock.now_us >= heal.time_us + heal.quiet_us // 2
    # `recovery_checked` is false if the run has given up on the recovery, as when a broker could not be started.
    return is_overdue or not cluster.recovery_checked or cluster.has_recovered()


class FinalReadGate:
    """Holds the final reads of all clients until `may_read_back`."""

    def __init__(self, cluster: RealCluster, stopping: threading.Event) -> None:
        self._cluster = cluster
        self._stopping = stopping
        #: One client polls for all, because each poll reads the whole history.
        self._polling = threading.Lock()
        self._is_open = False

    def wait(self, planned_us: int) -> None:
        """Return when a read that is planned for this time may begin, or when the clients are stopped."""
        with self._polling:
            while not self._is_open and not self._stopping.wait(_POLL_S):
                self._is_open = self._cluster.clock.now_us >= planned_us and may_read_back(self._cluster)
