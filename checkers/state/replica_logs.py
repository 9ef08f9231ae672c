"""The logs of a partition's replicas, stored so that two logs can be compared in constant time.

Every record is a `LogEntry` in a tree, and its parent is the record before it. So two logs with the same entry at an
offset are equal up to that offset. Different entries at one offset mean that the records differ, there or earlier.
Example: replicas 1 and 2 share the entry for "p1-7" at offset 9, so their offsets 0 to 9 are equal.

A log keeps the entries below its log start offset, so that the comparison still works. No replica serves them.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.histories.event import Event


class LogEntry:
    """A record at an offset, which also identifies all records before it. The root of the tree has offset -1."""

    __slots__ = ("children", "epoch", "offset", "record")

    def __init__(self, offset: int, epoch: int, record: str) -> None:
        self.offset = offset
        self.epoch = epoch
        self.record = record
        self.children: dict[tuple[int, str], LogEntry] = {}

    def child(self, epoch: int, record: str) -> LogEntry:
        """Return the entry for the record after this one. The same arguments always return the same object."""
        found = self.children.get((epoch, record))
        if found is None:
            found = self.children[(epoch, record)] = LogEntry(self.offset + 1, epoch, record)
        return found

    def is_like(self, other: LogEntry) -> bool:
        """Whether both are the same record of the same epoch, even if the records before them differ."""
        return (self.offset, self.epoch, self.record) == (other.offset, other.epoch, other.record)

    def __repr__(self) -> str:
        return f"{self.record} at offset {self.offset} of epoch {self.epoch}"


class Durable(NamedTuple):
    """The offset up to which a replica must have synced its log.

    why: a clause for messages that says why it had to sync.
    event: the event that shows it.
    """

    end_offset: int = 0
    why: str = ""
    event: Event | None = None


NOTHING_DURABLE = Durable()


@dataclass(slots=True, eq=False)
class DiskFault:
    """A disk fault in which a replica lost the end of its log.

    entries: the lost entries, starting at `from_offset`.
    incarnation: the incarnation id of the process that ran when the disk failed.
    was_in_isr: the replica was then electable, or in its leader's ISR (which the controller may commit at any time).
    isr_at_registration: the controller's committed ISR when the broker registered again; None until then. In ZooKeeper
    mode: the ISR after the controller handled the restart.
    unseen: in ZooKeeper mode, why no controller could notice the fault, for messages; otherwise None.
    exempt_in_committed_isr: the replica may lack the lost entries although the controller's committed ISR lists it.
    durable: what the fault should not have been able to take.
    zookeeper_epoch: the broker epoch with which the broker last believed to be registered in ZooKeeper, or -1.
    """

    node: int
    from_offset: int
    entries: tuple[LogEntry, ...]
    incarnation: str | None
    event: int
    time_us: int
    was_in_isr: bool
    exempt_in_committed_isr: bool
    isr_at_registration: tuple[int, ...] | None = None
    unseen: str | None = None
    durable: Durable = NOTHING_DURABLE
    zookeeper_epoch: int = -1
    _refetched: int = 0

    def note_refetched(self, entries: Sequence[LogEntry]) -> None:
        """Record which of the lost entries are back, given the whole current log."""
        while self._refetched < len(self.entries):
            offset = self.from_offset + self._refetched
            if offset >= len(entries) or entries[offset] is not self.entries[self._refetched]:
                break
            self._refetched += 1

    @property
    def still_lost(self) -> tuple[LogEntry, ...]:
        """The lost entries that the replica has never fetched again."""
        return self.entries[self._refetched :]

    @property
    def end(self) -> int:
        """The log end offset before the fault."""
        return self.from_offset + len(self.entries)

    @property
    def was_last_replica(self) -> bool:
        """Whether the replica was in the ISR at the fault, and was its only member when it registered again."""
        return self.was_in_isr and self.isr_at_registration == (self.node,)

    def lost(self, entry: LogEntry) -> bool:
        """Whether this fault took the entry, and the replica never refetched it."""
        position = entry.offset - self.from_offset
        return self._refetched <= position < len(self.entries) and self.entries[position] is entry


class LogCopy(NamedTuple):
    """The content of one of a replica's folders, with the meanings that it has in `ReplicaLog`."""

    entries: tuple[LogEntry, ...] = ()
    absent: frozenset[int] = frozenset()
    start: int = 0


@dataclass(slots=True, eq=False)
class ReplicaLog:
    """One replica's log.

    high_watermark: the last one that the replica reported; None while its process is down.
    hosted: the broker currently has the replica.
    deleted: the broker has deleted it at least once.
    faults: all disk faults, oldest first.
    outstanding: the disk faults after which the log has not yet grown back to its former end.
    start: the log start offset. The replica's producers and transactions still reflect the entries below it.
    former_start: `start` before the broker last opened the log. A crash can bring deleted records back.
    start_before_damage: `start` before a recovery cut the log at a corrupt batch, until the broker opens the log.
    local_start: the local log start offset. The entries from `start` up to it are only in tiered storage.
    absent: the offsets whose records compaction has removed, or that the replica has skipped. `entries` still has them.
    removed: offset -> the last entry that compaction or retention removed there. It is kept even after a truncation, to
        fill in the log of a follower that skips this offset.
    cuts: the log's end offset after each truncation or loss of entries.
    removals: how many times an offset was added to `absent`.
    durable: what a power loss must not take (see `syncs`).
    other_copy: the former content, if the broker has created the log again without deleting it, as in a second log
        directory.
    """

    node: int
    entries: list[LogEntry] = field(default_factory=list)
    start: int = 0
    former_start: int = 0
    start_before_damage: int = 0
    local_start: int = 0
    absent: set[int] = field(default_factory=set)
    removed: dict[int, LogEntry] = field(default_factory=dict)
    high_watermark: int | None = None
    hosted: bool = True
    deleted: bool = False
    faults: list[DiskFault] = field(default_factory=list)
    outstanding: list[DiskFault] = field(default_factory=list)
    cuts: list[int] = field(default_factory=list)
    removals: int = 0
    durable: Durable = NOTHING_DURABLE
    other_copy: LogCopy | None = None

    @property
    def end(self) -> int:
        """The log end offset."""
        return len(self.entries)

    def holds(self, entry: LogEntry) -> bool:
        """Whether the log holds the entry, and so everything before it."""
        return entry.offset < len(self.entries) and self.entries[entry.offset] is entry

    def ends_before_removed(self, entry: LogEntry) -> bool:
        """Whether a truncation has gone below an entry that this replica had compacted away or deleted before."""
        return self.end <= entry.offset and self.removed.get(entry.offset) is entry

    def has_copy(self, entry: LogEntry) -> bool:
        """Whether the log has the same record at the entry's offset and epoch.

        Unlike for `holds`, the records before it may differ.
        """
        copies = self.entries[entry.offset : entry.offset + 1]
        return any((copy.record, copy.epoch) == (entry.record, entry.epoch) for copy in copies)

    def agrees_with(self, other: ReplicaLog) -> bool:
        """Whether one of the two logs is a prefix of the other."""
        if len(self.entries) < len(other.entries):
            return not self.entries or other.entries[len(self.entries) - 1] is self.entries[-1]
        return not other.entries or self.entries[len(other.entries) - 1] is other.entries[-1]

    def note_absent(self, offset: int) -> None:
        """Record that compaction has removed the record at this offset, here or on the leader."""
        self.absent.add(offset)
        self.removals += 1
        self.removed[offset] = self.entries[offset]

    def note_durable(self, end_offset: int, why: str, event: Event) -> None:
        """Record an occasion on which the broker had to sync the log up to this offset."""
        if end_offset > self.durable.end_offset:
            self.durable = Durable(end_offset, why, event)

    def delete_before(self, start: int) -> None:
        """Raise the log start offset."""
        self.removed.update((entry.offset, entry) for entry in self.entries[self.start : start])
        self.start = max(self.start, start)

    def switch_to(self, copy: LogCopy) -> None:
        """Continue with another copy of the log. The present one becomes `other_copy`."""
        self.other_copy = LogCopy(tuple(self.entries), frozenset(self.absent), self.start)
        self.cut(0)
        self.entries += copy.entries
        self.start = copy.start
        for offset in sorted(copy.absent):
            self.note_absent(offset)

    def cut(self, end: int) -> list[LogEntry]:
        """Remove and return the entries at or above `end`."""
        dropped = self.entries[end:]
        del self.entries[end:]
        self.start = min(self.start, end)
        self.local_start = min(self.local_start, end)
        if dropped and self.durable.end_offset >= end:
            # In a gap that compaction has left, the synced part ends with the last record that is still there.
            kept = next((offset + 1 for offset in reversed(range(end)) if offset not in self.absent), 0)
            self.durable = self.durable._replace(end_offset=kept)
        if dropped:
            self.cuts.append(end)
            self.absent.difference_update(range(end, end + len(dropped)))
        return dropped


def first_difference(one: Sequence[LogEntry], other: Sequence[LogEntry]) -> int:
    """Return the first offset at which two logs differ, or else the end of the shorter log."""
    low, high = 0, min(len(one), len(other))
    while low < high:
        middle = (low + high) // 2
        if one[middle] is other[middle]:
            low = middle + 1
        else:
            high = middle
    return low
