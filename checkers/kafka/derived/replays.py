"""Replays of a replica's log that go on where the last one ended, so that a report does not cost a pass over the log.

A *summary* is what one kind of replay has found so far. A record of an internal topic is the text `key=value`.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import ClassVar, NamedTuple, Self

from fencepost.checkers.kafka.derived.log_transactions import ProducerBatches
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog

TOMBSTONE = "None"
#: Kafka keeps five batches of each producer.
_RETAINED_BATCHES = 5


class Summary(ABC):
    """The state after some entries of a log."""

    #: Whether it is given only the records that compaction has left.
    skips_absent: ClassVar[bool] = True

    @abstractmethod
    def take(self, entry: LogEntry) -> None:
        """Apply the next entry."""

    @abstractmethod
    def copy(self) -> Self:
        """Return a summary that can go on independently."""


class ResumedReplay[S: Summary]:
    """Keeps a summary at the high watermark, below which a log is seldom cut.

    After such a cut, or a compaction, it begins again with the records that are left.
    """

    def __init__(self, log: ReplicaLog, empty: S) -> None:
        self._log, self._empty = log, empty
        #: The summary of the offsets below `_end`, and the entries that it has taken.
        self._summary, self._end, self._taken = empty.copy(), 0, list[LogEntry]()
        self._cuts = self._removals = 0

    def up_to(self, end: int) -> S:
        """Return the summary of the offsets below `end`."""
        log = self._log
        end = max(0, min(end, log.end))
        # The summary stays before the last entry, and before one that a cut made the last: producers can expire there.
        self._rewind(min([end, *(cut - 1 for cut in log.cuts[self._cuts :])]))
        settled = max(self._end, min(end, log.end - 1, log.high_watermark or 0))
        self._taken += self._feed(self._summary, log.entries[self._end : settled])
        self._end = settled
        summary = self._summary.copy()
        self._feed(summary, log.entries[settled:end])
        return summary

    def _rewind(self, unchanged_end: int) -> None:
        log = self._log
        most = max(0, min(unchanged_end, log.end - 1))
        if most < self._end or (self._empty.skips_absent and self._removals != log.removals):
            self._summary, self._end = self._empty.copy(), min(most, self._end)
            self._taken = self._feed(self._summary, [entry for entry in self._taken if entry.offset < self._end])
        self._cuts, self._removals = len(log.cuts), log.removals

    def _feed(self, summary: S, entries: list[LogEntry]) -> list[LogEntry]:
        if summary.skips_absent and self._log.absent:
            entries = [entry for entry in entries if entry.offset not in self._log.absent]
        for entry in entries:
            summary.take(entry)
        return entries


@dataclass
class Epochs(Summary):
    """Each leader epoch of the records, with its first offset."""

    skips_absent = False
    starts: list[Sequence[int]] = field(default_factory=list)
    latest: int = -1

    def take(self, entry: LogEntry) -> None:
        if entry.epoch != self.latest:
            self.latest = entry.epoch
            self.starts.append((entry.epoch, entry.offset))

    def copy(self) -> Self:
        return replace(self, starts=self.starts.copy())


@dataclass
class LastRecords(Summary):
    """The offset and the value of each key's last record, unless that is a tombstone."""

    by_key: dict[str, tuple[int, str]] = field(default_factory=dict)

    def take(self, entry: LogEntry) -> None:
        key, is_keyed, value = entry.record.partition("=")
        if value == TOMBSTONE:
            self.by_key.pop(key, None)
        elif is_keyed:
            self.by_key[key] = entry.offset, value

    def copy(self) -> Self:
        return replace(self, by_key=self.by_key.copy())


class Producer(NamedTuple):
    """What a replica must know about one producer id.

    coordinator_epoch: that of its last marker.
    batches: [first sequence number, offset] of its last batches in this epoch.
    """

    epoch: int
    coordinator_epoch: int
    batches: list[list[int]]


@dataclass
class Producers(Summary):
    """The state of the producers.

    expired: the log's end offset at an expiry -> the ids that the replica then forgot.
    """

    partition: str | None
    batches: ProducerBatches
    expired: Mapping[int, Sequence[int]]
    by_id: dict[int, Producer] = field(default_factory=dict)

    def take(self, entry: LogEntry) -> None:
        if (batch := self.batches.starting_at(self.partition, entry)) is not None:
            epoch, coordinator_epoch, last = self.by_id.get(batch.producer_id) or Producer(batch.epoch, -1, [])
            if batch.epoch > epoch:
                epoch, last = batch.epoch, []
            if batch.marker is not None:
                _, coordinator_epoch = batch.marker
            elif batch.sequence >= 0:
                last = [*last, [batch.sequence, entry.offset]][-_RETAINED_BATCHES:]
            self.by_id[batch.producer_id] = Producer(epoch, coordinator_epoch, last)
        for producer_id in self.expired.get(entry.offset + 1, ()):
            self.by_id.pop(producer_id, None)

    def copy(self) -> Self:
        return replace(self, by_id=self.by_id.copy())


@dataclass
class Offsets(Summary):
    """The groups' offsets. Those of a transaction count from its COMMIT marker, unless a later record has won.

    latest: `group/partition` -> the offset and the value of the record that has won.
    pending: the same by (producer id, `group/partition`), while that transaction is open.
    """

    partition: str | None
    batches: ProducerBatches
    latest: dict[str, tuple[int, str]] = field(default_factory=dict)
    pending: dict[tuple[int, str], tuple[int, str]] = field(default_factory=dict)

    def take(self, entry: LogEntry) -> None:
        key, _, value = entry.record.partition("=")
        batch = self.batches.containing(self.partition, entry)
        if batch is not None and batch.marker is not None:
            self._end_transaction(batch.producer_id, batch.marker[0] == "COMMIT")
        elif batch is not None:
            self.pending[batch.producer_id, key] = entry.offset, value
        elif "/" in key:  # Only the key of an offset has a slash.
            self.latest[key] = entry.offset, value
            if value == TOMBSTONE:
                self.pending = {
                    (owner, name): pending for (owner, name), pending in self.pending.items() if name != key
                }

    def _end_transaction(self, producer_id: int, is_committed: bool) -> None:
        for name in [name for owner, name in self.pending if owner == producer_id]:
            record = self.pending.pop((producer_id, name))
            if is_committed:
                self.latest[name] = max(record, self.latest.get(name, record))

    def copy(self) -> Self:
        return replace(self, latest=self.latest.copy(), pending=self.pending.copy())
