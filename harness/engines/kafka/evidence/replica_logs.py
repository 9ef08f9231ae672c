"""One replica of a partition: what its files show, and the role in which it acts.

Only a leader can write a batch that no replica has had before. So the first copy of a batch shows a leader, and later
copies show followers.
"""

import struct
import zlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any, NamedTuple, Protocol

from fencepost.checkers.state.metadata_view import PartitionMetadata, identity
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.log_files import LogFiles, SegmentBatch
from fencepost.harness.engines.kafka.evidence.remote_segments import RemoteSegments, metadata_record_id
from fencepost.harness.engines.kafka.evidence.share_fetches import is_initial_state, share_partition_in
from fencepost.harness.engines.kafka.evidence.watermarks import SentWatermarks
from fencepost.harness.wire.codec.batches import CONTROL, TRANSACTIONAL, ClientRecord
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import INITIAL_SHARE_STATE, SHARE_TOPIC
from fencepost.histories.partition_names import topic_of
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC
from fencepost.histories.vocabulary.declaration import Declared

#: A tombstone has its id in this header (`Values.java`).
_ID_HEADER = b"fencepost-id"


class Coordinator(Protocol):
    """Follows what the leaders of an internal topic do as coordinators."""

    def ids_of(self, batch: SegmentBatch) -> dict[int, str]:
        """Return the id of the record at each offset of a batch that is no marker."""

    def load(self, replica: Replica) -> object:
        """Take note that a leader is about to write, and so has loaded its log."""

    def written(self, replica: Replica, batch: SegmentBatch) -> None:
        """Take note of a leader's batch, after its `log-append`."""

    def unload(self, replica: Replica) -> None:
        """Take note that a replica's role has ended."""


@dataclass(slots=True)
class Partition:
    """What the replicas of one partition of one topic id share.

    batches: (base offset, leader epoch, checksum) -> the ids of the records that the batch had when it was written.
    log_start: the highest log start offset so far, and the broker that has it.
    led_epochs: those for which there is a `leader-start`.
    highest_sent: the highest high watermark in any response.
    sources: by follower, the leader that has last sent it this partition.
    remote: its segments in tiered storage.
    """

    key: str
    topic_id: str
    coordinator: Coordinator | None = None
    batches: dict[tuple[int, int, int], list[str]] = field(default_factory=dict)
    log_start: tuple[int, int] = (0, -1)
    led_epochs: set[int] = field(default_factory=set)
    highest_sent: int = 0
    sources: dict[int, Source] = field(default_factory=dict)
    remote: RemoteSegments = field(default_factory=RemoteSegments)

    @property
    def name(self) -> str:
        return identity(self.key, self.topic_id)


class Source(NamedTuple):
    """A leader when it answered a fetch: its `Replica.compacted_at`, the next event's index, and its start offset."""

    node: int
    compacted_at: Mapping[int, int]
    index: int  # type: ignore[assignment]  # shadows tuple.index
    start_offset: int

    def lacked(self, offset: int) -> bool:
        return offset < self.start_offset or self.compacted_at.get(offset, self.index) < self.index


class Replica:
    """One broker's replica. Implements `LogListener`.

    role: the event with which its process began the newest role that it has shown.
    elected_in: the epoch since which a leader has led without a break. A coordinator may keep that.
    isr, partition_epoch: of a leader, as far as the committed metadata and the controller's responses show them.
    compacted_at: each offset that its log lacks because of a compaction -> the index of the event that showed that.
    """

    def __init__(self, journal: Journal, node: int, partition: Partition) -> None:
        self.node, self.partition = node, partition
        self.files = LogFiles(self)
        self.role: ev.LeaderStart | ev.FollowerStart | None = None
        self.isr: Sequence[int] = ()
        self.elected_in = self.partition_epoch = -1
        self.watermarks = SentWatermarks()
        self.compacted_at: dict[int, int] = {}
        #: The index of the event with which its process has opened the log, or -1.
        self.opened_index = -1
        self._journal = journal
        self._start_offset = 0
        #: The least log start offset of its process. A restart can undo a raise that was in no checkpoint yet.
        self._kept_start_offset = 0
        #: The end of the log in the history. The files' end is beyond it while an append is being recorded.
        self._end_offset = 0

    @property
    def epoch(self) -> int:
        return -1 if self.role is None else self.role.leader_epoch

    @property
    def end_offset(self) -> int:
        """The end of its log, as far as the history has it."""
        return self._end_offset

    def leads(self, epoch: int) -> bool:
        """Whether its newest role is that of the leader in this epoch."""
        return isinstance(self.role, ev.LeaderStart) and self.epoch == epoch

    def stop(self) -> None:
        """Take note that its process has ended."""
        self._unload()
        self.role, self.watermarks, self.opened_index = None, SentWatermarks(), -1
        self._kept_start_offset = self.files.start_offset

    def _unload(self) -> None:
        if self.partition.coordinator is not None:
            self.partition.coordinator.unload(self)

    def record(self, kind: type[Declared], value: dict[str, Any], **epochs: int) -> Any:
        """Record an event of this replica, and return it."""
        value = {"topic_id": self.partition.topic_id, **value}
        return self._journal.add(kind, self.node, self.partition.key, value, None, **epochs)

    def _position(self) -> dict[str, Any]:
        """Return the log's end, and the least that its high watermark can be."""
        least = max(self.watermarks.highest or 0, min(self._start_offset, self._kept_start_offset))
        return {"end_offset": self._end_offset, "high_watermark": min(least, self._end_offset), "is_lower_bound": True}

    # --- roles --------------------------------------------------------------------------------------------------------

    def act(self, epoch: int, leader: int) -> None:
        """Take note that it acts in this epoch, as the leader or as a follower of `leader`."""
        if epoch <= self.epoch or (state := self._state_in(epoch, is_resumed=leader == self.node)) is None:
            return
        if not (leader == self.node and self._has_kept_leading(epoch)):
            self._unload()
            self.elected_in = self._last_break(epoch, {self.node}) + 1
        epochs = {"leader_epoch": epoch, "partition_epoch": state.partition_epoch}
        self.isr, self.partition_epoch = state.isr, state.partition_epoch
        self.watermarks = SentWatermarks()
        if leader != self.node:
            self.role = self.record(ev.FollowerStart, {**self._position(), "leader": leader}, **epochs)
            return
        self.partition.led_epochs.add(epoch)
        value = {"isr": list(state.isr), "replicas": list(state.replicas), "epoch_start_offset": self._end_offset}
        self.role = self.record(ev.LeaderStart, {**self._position(), **value}, **epochs)

    def take_epoch(self, epoch: int, start_offset: int) -> None:
        """Take the last entry of its leader epoch file. A new leader writes it at once (Partition.makeLeader).

        A follower and a recovery write only epochs that have records, and so have had a leader.
        """
        is_new = start_offset == self._end_offset and epoch not in self.partition.led_epochs
        if is_new and (state := self._state_in(epoch, is_resumed=False)) is not None and state.leader == self.node:
            self.act(epoch, self.node)

    def _has_kept_leading(self, epoch: int) -> bool:
        """Whether its process has been the leader from its newest role up to this epoch.

        A ZooKeeper-mode broker does not step down for an epoch without a leader (ReplicaManager.makeFollowers).
        """
        leaders = {self.node, -1} if self.node in self._journal.obeyed_controllers else {self.node}
        return isinstance(self.role, ev.LeaderStart) and self._last_break(epoch, leaders) < self.epoch

    def _last_break(self, epoch: int, leaders: set[int]) -> int:
        """Return the last epoch before this one that had none of these leaders, or -1."""
        states = (state for _, state in self._journal.metadata.states.get(self.partition.name, ()))
        others = (state.leader_epoch for state in states if state.leader_epoch < epoch and state.leader not in leaders)
        return max(others, default=-1)

    def _state_in(self, epoch: int, is_resumed: bool) -> PartitionMetadata | None:
        """Return the committed state with which the epoch began, or its last one if a leader resumes it."""
        states = [
            state
            for _, state in self._journal.metadata.states.get(self.partition.name, ())
            if state.leader_epoch == epoch
        ]
        return states[-1 if is_resumed and epoch in self.partition.led_epochs else 0] if states else None

    # --- the log ------------------------------------------------------------------------------------------------------

    def opened(self) -> None:
        """Record that a process has opened the log, unless that is known."""
        if self.opened_index < 0:
            value = {**self._position(), "log_start_offset": self._start_offset}
            if (gap_end := self.files.segment_after(self._end_offset)) is not None:
                value["gap_end"] = gap_end
            self.opened_index = self.record(ev.LogOpened, value).index

    def deleted(self) -> None:
        """Record that the broker has given the replica up."""
        self._unload()
        self.record(ev.ReplicaStopped, {"deleted": True}, leader_epoch=self.epoch)

    def records_at(self, base_offset: int) -> tuple[int, list[str]] | None:
        """Return the leader epoch and the records of the batch that begins at this offset."""
        batch = next((batch for batch in self.files.backwards() if batch.base_offset <= base_offset), None)
        if batch is None or batch.base_offset != base_offset:
            return None
        return batch.header.leader_epoch, self.ids_in(batch)

    def ids_in(self, batch: SegmentBatch) -> list[str]:
        """Return the ids of the records that a batch had when it was written."""
        return self.partition.batches[_identity(batch)]

    def appended(self, batches: Sequence[SegmentBatch]) -> None:
        coordinator = self.partition.coordinator
        for batch in batches:
            header, known = batch.header, self.partition.batches
            is_leader = _identity(batch) not in known or self.leads(header.leader_epoch)
            if is_leader:
                self.act(header.leader_epoch, self.node)
            if coordinator is not None:
                (coordinator.load if is_leader else coordinator.unload)(self)
            if _identity(batch) not in known:
                known[_identity(batch)] = _record_ids(self.partition, batch)
            skipped = self._skip_to(batch, is_leader)
            value = {"role": "leader" if is_leader else "follower", **skipped, **_of_producer(batch)}
            self._append(batch.base_offset, known[_identity(batch)], header.leader_epoch, value)
            if coordinator is not None:
                coordinator.written(self, batch)
            if header.record_count < batch.end_offset - batch.base_offset:
                self._record_compaction(range(batch.base_offset, batch.end_offset), [batch])

    def _append(self, base_offset: int, records: Sequence[str], epoch: int, value: dict[str, Any]) -> None:
        self.record(ev.LogAppend, {"base_offset": base_offset, "records": records, **value}, leader_epoch=epoch)
        self._end_offset = base_offset + len(records)

    def _skip_to(self, batch: SegmentBatch, is_leader: bool) -> dict[str, int]:
        """Explain the offsets between the log's end and a batch. Return the fields for that batch's event.

        A follower may skip only what the leader that has sent the batch had compacted or deleted by then.
        """
        source, fields = None if is_leader else self.partition.sources.get(self.node), dict[str, int]()
        gap = range(self._end_offset, batch.base_offset)
        for is_compacted, run in groupby(gap, lambda offset: source is not None and source.lacked(offset)):
            offsets = list(run)
            if source is not None and is_compacted:
                self.compacted_at.update(dict.fromkeys(offsets, self._journal.next_index))
                fields = {"compacted_by": source.node}
            else:
                self._append(offsets[0], [ev.NO_RECORD] * len(offsets), batch.header.leader_epoch, fields)
                fields = {}
        return fields

    def fetches_from(self, offset: int) -> None:
        """Take note of a follower's fetch. After a truncation into a batch, its log ends beyond its files.

        That is a skip like any other only if the leader has deleted the offsets between them.
        """
        source = self.partition.sources.get(self.node)
        if source is not None and self._end_offset < offset <= source.start_offset:
            self._append(offset, [], self.epoch, {"role": "follower", "compacted_by": source.node})

    def truncated(self, old_end_offset: int) -> None:
        position = self._position()
        self._cut()
        value = {**position, "end_offset": self._end_offset, "old_end_offset": old_end_offset}
        self.record(ev.LogTruncate, value, leader_epoch=self.epoch)

    def lost(self, old_end_offset: int) -> None:
        self._cut()
        value = {"from_offset": self._end_offset, "end_offset": old_end_offset}
        self._journal.add(ev.DiskLost, self.node, self.partition.name, value)

    def restored(self, batches: Sequence[SegmentBatch]) -> None:
        for batch in batches:
            records = self.partition.batches.setdefault(_identity(batch), _record_ids(self.partition, batch))
            value = {"restored": True, **self._skip_to(batch, is_leader=False), **_of_producer(batch)}
            self._append(batch.base_offset, records, batch.header.leader_epoch, value)

    def _cut(self) -> None:
        self._unload()
        self._end_offset = min(self._end_offset, self.files.end_offset)
        self._start_offset = min(self._start_offset, self._end_offset)
        # A new mapping, because a response that is under way refers to the former one.
        self.compacted_at = {offset: index for offset, index in self.compacted_at.items() if offset < self._end_offset}

    def synced(self) -> None:
        """Do nothing: a power loss shows what was not synced."""

    def start_raised(self, deleted: Sequence[SegmentBatch]) -> None:
        """Record a deletion of segments. If the remote store has their records, only the local log start rises."""
        offset = self.files.start_offset
        if offset > self.partition.log_start[0] and self.partition.remote.has(offset - 1):
            self.record(ev.LocalLogStart, {"local_start_offset": offset}, leader_epoch=self.epoch)
        else:
            self.raise_start(offset, deleted)

    def show_local_log(self) -> None:
        """Record the local log start, if it is above the log start offset. Call this once the latter is known."""
        if self.files.start_offset > self._start_offset:
            value = {"local_start_offset": self.files.start_offset, "segments": [], "wall_us": self._journal.wall_us}
            self.record(ev.LocalSegments, value, leader_epoch=self.epoch)

    def raise_start(self, offset: int, deleted: Sequence[SegmentBatch] = ()) -> None:
        """Record the log start offset that its files or a response have shown, if that is new.

        deleted: the batches below it that the files have no longer.
        """
        if not self._start_offset < offset <= self._end_offset:
            return
        remote = self.partition.remote
        only_local = (batch for batch in (*deleted, *self.files.backwards()) if not remote.has(batch.base_offset))
        batches = [one for one in (*only_local, *remote.batches()) if one.end_offset > self._start_offset]
        stamps_ms = [batch.header.max_timestamp_ms for batch in batches if batch.base_offset < offset]
        value = {
            "log_start_offset": offset,
            "batch_age_us": self._journal.wall_us - max(stamps_ms) * 1_000 if stamps_ms else None,
            "file_bytes": sum(len(batch.data) for batch in batches if batch.end_offset > offset),
        }
        self._start_offset = self._kept_start_offset = offset
        self.partition.log_start = max(self.partition.log_start, (offset, self.node))
        self.record(ev.LogStart, {**self._position(), **value}, leader_epoch=self.epoch)

    def restarted(self, old_end_offset: int) -> None:
        """A follower behind its leader's local log goes on at the end of a remote segment (TierStateMachine)."""
        highest_start, leader = self.partition.log_start
        self._start_offset = self._end_offset = self.files.end_offset
        value: dict[str, Any] = {"leader": leader}
        if self._end_offset > highest_start and (segment := self.partition.remote.ending_at(self._end_offset)):
            self._start_offset = highest_start
            value |= {"segment": segment.id, "local_start_offset": self._end_offset}
        self._kept_start_offset = value["log_start_offset"] = self._start_offset
        self.record(ev.LogReset, {**value, "old_end_offset": old_end_offset}, leader_epoch=self.epoch)

    def compacted(self, old: Sequence[SegmentBatch], new: Sequence[SegmentBatch]) -> None:
        originals = {batch.base_offset: self.partition.batches[_identity(batch)] for batch in old}
        for batch in new:
            if batch.base_offset in originals:
                self.partition.batches.setdefault(_identity(batch), originals[batch.base_offset])
        self._record_compaction(_offsets_in(old), new)

    def _record_compaction(self, offsets: Iterable[int], kept: Sequence[SegmentBatch]) -> None:
        if removed := sorted(set(offsets).difference(_offsets_in(kept))):
            self.compacted_at.update(dict.fromkeys(removed, self._journal.next_index))
            self.record(ev.LogCompacted, {"end_offset": removed[-1] + 1, "removed": removed})


def _identity(batch: SegmentBatch) -> tuple[int, int, int]:
    return batch.base_offset, batch.header.leader_epoch, batch.header.checksum


def _offsets_in(batches: Sequence[SegmentBatch]) -> list[int]:
    return [batch.base_offset + record.offset_delta for batch in batches for record in batch.records()]


def _of_producer(batch: SegmentBatch) -> dict[str, Any]:
    """Return the fields of an append that describe its producer and its transaction."""
    header = batch.header
    if header.producer_id < 0:
        return {}
    fields: dict[str, Any] = {"producer": [header.producer_id, header.producer_epoch, header.base_sequence]}
    if header.attributes & CONTROL:
        for record in batch.records():
            (coordinator_epoch,) = struct.unpack_from(">i", record.value or b"", 2)
            fields["marker"] = ["COMMIT" if (record.key or b"").endswith(b"\1") else "ABORT", coordinator_epoch]
    elif header.attributes & TRANSACTIONAL:
        fields["transactional"] = True
    return fields


def _record_ids(partition: Partition, batch: SegmentBatch) -> list[str]:
    """Return the id of each offset's record: the beginning of a client's value, or a text that describes the record."""
    ids, topic = [ev.NO_RECORD] * (batch.end_offset - batch.base_offset), topic_of(partition.key)
    of_coordinator = {} if partition.coordinator is None else partition.coordinator.ids_of(batch)
    for record in batch.records():
        if batch.header.attributes & CONTROL:
            text = f"marker of producer {batch.header.producer_id}"
        elif of_coordinator:
            text = of_coordinator[batch.base_offset + record.offset_delta]
        elif topic == REMOTE_METADATA_TOPIC:
            text = metadata_record_id(record.value) or _checksum(record)
        elif topic == SHARE_TOPIC and (owner := share_partition_in(record.key)):
            text = f"{owner}={_checksum(record)}{INITIAL_SHARE_STATE * is_initial_state(record.key, record.value)}"
        elif topic.startswith("__"):
            text = _checksum(record)
        else:
            value = dict(record.headers).get(_ID_HEADER) if record.value is None else record.value
            text = (value or b"").partition(b" ")[0].decode("latin-1")
        ids[record.offset_delta] = text
    return ids


def _checksum(record: ClientRecord) -> str:
    return f"#{zlib.crc32(record.value or b'', zlib.crc32(record.key or b'')):08x}"
