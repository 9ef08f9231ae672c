"""A commit and a fetch of one offset, in the same form for both stores: __consumer_offsets and ZooKeeper."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.checkers.state.partition_ledger import KnownLoss, PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import ZOOKEEPER

#: The result of a fetch if no offset is committed.
NONE_COMMITTED = -1


@dataclass(slots=True, eq=False)
class AcceptedCommit:
    """An accepted commit of one partition's offset.

    position: (coordinator epoch, offset of its record), or (zxid, 0) in ZooKeeper.
    ok: the index of the event that acknowledged it, or None.
    transaction: the one that has committed it, if any.
    """

    position: tuple[int, int]
    offset: int
    accepted: ev.OffsetsAccepted | ev.Tombstone
    log: PartitionLedger | None = None
    entry: LogEntry | None = None
    was_replicated: bool = True
    ok: int | None = None
    transaction: ClientTransaction | None = None

    @property
    def loss(self) -> KnownLoss | None:
        """The loss that took the commit's record, if any."""
        return None if self.log is None or self.entry is None else self.log.loss_of(self.entry)

    def is_held_by(self, node: int | None) -> bool:
        """Whether that node's replica has the commit's record."""
        return entry_at(self.log, node, self.position[1]) is self.entry

    @property
    def position_words(self) -> str:
        """Where the commit is stored, for a message."""
        if isinstance(self.accepted, ev.OffsetCommitAccepted) and self.accepted.store == ZOOKEEPER:
            return f"with zxid {self.position[0]:#x}"
        return f"in coordinator epoch {self.position[0]}, with its record at offset {self.position[1]},"

    def __lt__(self, other: AcceptedCommit) -> bool:
        return self.position < other.position


class Fetch(NamedTuple):
    """The committed offset that one store has returned for one partition.

    commits: those that the answering server can know, in the order of their records.
    server, source: that server in messages, such as "coordinator" and " from the coordinator of epoch 4".
    compacted: the entries that compaction had removed from the log which the coordinator loaded.
    """

    invocation: ev.OffsetFetch
    answer: ev.OffsetFetch
    partition: str
    offset: int
    commits: Sequence[AcceptedCommit]
    server: str
    source: str
    compacted: Collection[LogEntry] = ()

    def words(self) -> str:
        """Return a sentence about the fetch, without the full stop."""
        got = "no offset" if self.offset == NONE_COMMITTED else f"offset {self.offset}"
        when = seconds(self.answer.time_us)
        return f"Group {self.answer.key} fetched its offset of {self.partition} and got {got} at {when}{self.source}"


def entry_at(log: PartitionLedger | None, node: int | None, offset: int) -> LogEntry | None:
    """The entry at an offset of a replica's log."""
    replica = None if log is None or node is None else log.replicas.get(node)
    return replica.entries[offset] if replica is not None and offset < replica.end else None
