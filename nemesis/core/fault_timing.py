"""The times and timeouts of a cluster, from which generators derive the times of faults."""

from dataclasses import dataclass, replace
from enum import Enum, auto

from fencepost.histories.group_partitions import SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.modes import Mode
from fencepost.nemesis.core.targets import RandomSource

#: The shortest timeout that generators use: about the time of a few messages and fsyncs.
_SHORTEST_US = 20_000


class Stressed(Enum):
    """A part of the cluster that gets extra bursts of faults, because a feature of the run depends on it."""

    QUORUM = auto()
    CONTROLLER = auto()
    REPLICAS = auto()


@dataclass(frozen=True, slots=True)
class FaultTiming:
    """The input of the fault generators. All times are microseconds; faults begin between `begin_us` and `end_us`.

    partitions: the partitions to target, including some of each internal topic that the workload uses.
    quorum: the nodes that store the metadata, "controllers" or "zookeepers". In a migration, the side to target.
    request_timeout_us: after this time, brokers and controllers retry a request to each other.
    sync_limit_us: after this time, ZooKeeper servers give up a silent leader or follower.
    group_protocol: `classic` or `consumer` if the run sets how its consumers rebalance or commit, otherwise empty.
    broker_request_timeout_us: after this time, a broker retries a request to another broker.
    coordinators_percent: the share of the general schedules that hit only coordinators and their clients.
    unreached: the failpoints and types of message that the run's settings or its engine rule out.
    lacked_kinds: the kinds of fault that its engine cannot inject.
    stressed: the protocols of the run's features.
    length_percent: the run's duration, in percent of the default one.
    """

    begin_us: int
    end_us: int
    fetch_timeout_us: int
    session_timeout_us: int
    replica_lag_us: int
    client_session_us: int
    partitions: tuple[str, ...]
    quorum: str = "controllers"
    is_migration: bool = False
    request_timeout_us: int = 3_000_000
    sync_limit_us: int = 1_000_000
    group_protocol: str = ""
    broker_request_timeout_us: int = 3_000_000
    coordinators_percent: int = 0
    unreached: tuple[str, ...] = ()
    lacked_kinds: tuple[str, ...] = ()
    stressed: tuple[Stressed, ...] = ()
    length_percent: int = 100

    @property
    def side(self) -> Mode:
        """The mode whose nodes the faults target: `kraft` or `zk`."""
        return "zk" if self.quorum == "zookeepers" else "kraft"

    @property
    def has_share_groups(self) -> bool:
        """Whether the workload has share groups."""
        return any(partition.startswith(SHARE_TOPIC) for partition in self.partitions)

    @property
    def has_transactions(self) -> bool:
        """Whether the workload has transactions."""
        return any(partition.startswith(TRANSACTIONS_TOPIC) for partition in self.partitions)

    def scaled(self, count: int) -> int:
        """Return how many episodes this run gets for so many in the default duration. A shorter run gets as many."""
        return max(count, count * self.length_percent // 100)

    def normalized(self) -> FaultTiming:
        """Return a copy whose timeouts are ordered as in Kafka's defaults, so that they form valid ranges.

        The fetch timeout is at most half the session timeout. The replica lag is at least the session timeout.
        """
        session_us = max(self.session_timeout_us, 2 * _SHORTEST_US)
        return replace(
            self,
            session_timeout_us=session_us,
            replica_lag_us=max(self.replica_lag_us, session_us),
            fetch_timeout_us=max(_SHORTEST_US, min(self.fetch_timeout_us, session_us // 2)),
        )


def log_uniform(rng: RandomSource, low: int, high: int) -> int:
    """Return a number from `low`, which must be positive, to `high`. Each doubling is about equally likely."""
    if high <= low:
        return low
    bottom = low << rng.below(((high - 1) // low).bit_length())
    return rng.between(bottom, min(high, 2 * bottom))
