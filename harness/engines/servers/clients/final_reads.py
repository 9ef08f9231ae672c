"""Delays the final reads of a run on real Kafka until the cluster has recovered.

At the end of a run the clients read everything back, and the checkers count what is missing as lost. But a deposed
leader or coordinator answers from its old state until it learns of its successor. That can take until well after the
faults, and its answer would look like a loss. Once it is back in the ISR, it knows.

The event `Heal` marks the end of all faults, and its `quiet_us` is the length of the recovery period.
"""

import threading
from collections.abc import Iterator, Sequence

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.partition_names import split_partition, topic_of
from fencepost.histories.workload import Op

_READS = ("final-read", "final-offsets", "describe-topics", "describe-config", "share-drain")
_POLL_S = 0.25


def is_final_read(operation: Op) -> bool:
    """Return whether the checkers take the operation's answer for the cluster's last state."""
    # `insist` means that it is repeated until it is answered. The same reads during the faults do not have it.
    return operation.f in _READS and bool(operation.insist)


def reads_of_written(
    events: Sequence[Event], existing: Sequence[str], readable: Sequence[str], isolation_level: str | None
) -> Iterator[Op]:
    """Yield a read of each partition, offset, quota and topic's settings that a client has written, and that exists.

    existing: the cluster's partitions. readable: those of them that no lasting fault has taken away.
    """
    written = {event.key for event in events if isinstance(event, ev.Produce)}
    offsets: dict[str, set[str]] = {}
    for event in events:
        if isinstance(event, ev.Txn) and event.type != INVOKE:
            written.update(partition for partition, _, _ in event.sends)
            offsets.setdefault(event.group or "", set()).update(event.offsets)
        elif isinstance(event, ev.CommitOffsets):
            offsets.setdefault(event.key, set()).update(event.offsets or ())
        elif isinstance(event, ev.OffsetCommitAccepted):  # Auto-commit is no operation of a client.
            offsets.setdefault(event.key, set()).update(event.offsets)
    level = Op(isolation_level=isolation_level) if isolation_level else Op()
    for topic, index in (_place(key) for key in readable if key in written):
        yield Op("final-read", topic=topic, partition=index) | level
    for group, committed in offsets.items():
        if places := [_place(key) for key in existing if key in committed]:
            yield Op("final-offsets", group=group, partitions=places, require_stable=True)
    altered = {event.key for event in events if isinstance(event, ev.AlterConfig)}
    for topic in sorted(altered.intersection(map(topic_of, readable))):
        yield Op("describe-config", key=topic)
    for entity in sorted({event.key for event in events if isinstance(event, ev.AlterClient)}):
        yield Op("describe-client", key=entity)
    yield Op("describe-topics")


def _place(partition: str) -> tuple[str, int]:
    topic, index = split_partition(partition)
    return topic, int(index)


def may_read_back(cluster: RealCluster) -> bool:
    """Return whether the cluster has recovered, or half of the recovery period is over.

    So a cluster that lacks a broker is still read.
    """
    heal = next((event for event in reversed(cluster.recorder.events) if isinstance(event, ev.Heal)), None)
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
