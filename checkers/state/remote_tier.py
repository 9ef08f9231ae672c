"""Answers what tiered storage has, from the remote store's events and the logs of `__remote_log_metadata`.

No broker's own view counts. A segment has reached a state once its record is committed in that topic.
"""

from collections.abc import Iterator

from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.partition_ledger import PartitionLedger, RemoteCopy
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.tiered_storage import (
    OF_METADATA_TOPIC,
    REMOTE_METADATA_TOPIC,
    STORE_ID,
    TIERED_TOPIC,
    SegmentState,
    is_on,
    metadata_partition,
)


class RemoteTier:
    """Queries about the current event. A partition's `key` is "orders-0"."""

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header = header
        self._state = state

    def is_tiered(self, key: str) -> bool:
        """Whether the partition's topic is tiered, by the committed metadata."""
        return self._header.has_simulated_store and is_on(self._state.metadata.setting(topic_of(key), TIERED_TOPIC, ""))

    def metadata_key(self, key: str) -> str:
        """Return the partition of the metadata topic that has the segments of a partition."""
        partitions = int(self._header.properties[f"{OF_METADATA_TOPIC}.num.partitions"])
        return f"{REMOTE_METADATA_TOPIC}-{metadata_partition(key, partitions)}"

    def _records(self, copy: RemoteCopy, state: SegmentState) -> list[tuple[PartitionLedger, LogEntry]]:
        return self._state.ledger.written(self.metadata_key(copy.begun.key), f"{state.name} {copy.begun.segment}")

    def has_reached(self, copy: RemoteCopy, state: SegmentState) -> bool:
        """Whether a broker can have read that state, even if the metadata topic has lost it since."""
        return any(_was_readable(partition, entry) for partition, entry in self._records(copy, state))

    def why_forgotten(self, copy: RemoteCopy, state: SegmentState) -> Cause:
        """Return the loss that has taken a segment's record from the metadata topic, or `NO_CAUSE`."""
        losses = (partition.loss_of(entry) for partition, entry in self._records(copy, state))
        return next((loss.consequence() for loss in losses if loss is not None), NO_CAUSE)

    def copies_at(self, partition: PartitionLedger, log: ReplicaLog, offset: int) -> Iterator[RemoteCopy]:
        """Yield the finished segments in the remote store that have the log's record at this offset."""
        for copy in partition.copies.values():
            is_candidate = copy.is_stored and copy.begun.start_offset <= offset < copy.begun.end_offset
            if is_candidate and log.holds(copy.entries[offset]) and self.has_reached(copy, SegmentState.COPY_FINISHED):
                yield copy

    def first_uncopied(self, partition: PartitionLedger, log: ReplicaLog, offset: int) -> int:
        """Return the first offset from this one on whose record in the log is in no such segment."""
        while (copy := next(self.copies_at(partition, log, offset), None)) is not None:
            offset = copy.offsets_shared_with(log).stop
        return offset

    def catch_up_since_us(self, name: str, follower: int) -> int:
        """Return the time from which tiered storage no longer delays a follower's catching up; 0 if it never did.

        A follower that is behind its leader's local log must first rebuild its state from the remote store. For it,
        this is since when it can read that store, and afterwards the time of the rebuild.

        name: the partition, as `orders-0/<topic id>`.
        """
        state = self._state
        partition = state.ledger.partitions.get(name) if self._header.has_simulated_store else None
        if partition is None or not partition.copies or partition.newest is None:
            return 0
        led = partition.replica(partition.newest.node)
        if max(led.start, partition.replica(follower).end) < led.local_start:
            return self._readable_since_us(partition.key, follower)
        reset = state.timeline.last(NOW, ev.LogReset, node=follower, key=partition.key)
        return 0 if reset is None else reset.time_us

    def _readable_since_us(self, key: str, broker: int) -> int:
        """Return since when the broker can read the partition's remote segments and their metadata.

        A new leader of the metadata topic serves all its records only when it has enough in-sync replicas.
        """
        metadata = self._state.ledger.named.get(self.metadata_key(key))
        leader = None if metadata is None or metadata.newest is None else metadata.leaders.get(metadata.newest.node)
        if metadata is None or leader is None or not leader.running or len(leader.isr) < leader.min_isr:
            return FOREVER_US
        change = self._state.timeline.last(NOW, ev.LeaderStart, ev.IsrChanged, node=leader.node, key=metadata.key)
        healthy_us = self._state.faults.healthy_since((broker, STORE_ID, *leader.isr))
        timing, properties = self._header.timing, self._header.properties
        timeout_us = timing.get("request_timeout_us") or int(properties.get("request.timeout.ms", 30_000)) * 1_000
        return max(healthy_us, 0 if change is None else change.time_us) + timeout_us


def _was_readable(partition: PartitionLedger, entry: LogEntry) -> bool:
    return (
        partition.is_committed(entry)
        or (entry.offset, entry.record) in partition.acknowledged
        or any(log.holds(entry) and (log.high_watermark or 0) > entry.offset for log in partition.replicas.values())
        or any(entry in loss.entries for loss in partition.known_losses)
    )
