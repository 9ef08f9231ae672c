"""The one record of what clients did: sends, acknowledgements, polls, commits and final reads.

A `Reader` makes it from the events of one kind of run. A record stands for its content: the id that our own clients
give it, or a hash of an application's key, value and headers.
"""

from bisect import bisect_right
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain
from operator import attrgetter
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.routing import EventRouter
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import ACKS_ALL


class Sequenced(NamedTuple):
    """How an idempotent producer numbers a batch (KIP-98)."""

    producer_id: int
    epoch: int
    sequence: int


@dataclass(slots=True, eq=False)
class Send:
    """Records that a producer sent to one partition at once. Where retries are visible, each is a send of its own.

    number: its place in the order of all sends.
    producer: its name in a message.
    name: that of an application's batch.
    channel: sends with the same channel must keep their order; None if nothing is promised.
    owner, life: the application instance that can send the records again, and how often it had been stopped before.
    stamps: the records' timestamps. They help only to tell a retry from a record that is repeated on purpose.
    has_hidden_retries: the client retries without idempotence, and the history does not show it.
    is_hidden: a client's read may leave the records out, as it does with markers.
    promise: the event from which the records must stay in the log.
    offset: where, if that is known.
    indeterminate_from: the index of the event from which the producer has reason to send the records again.
    """

    sent: Event
    records: Sequence[str]
    number: int = 0
    acks: int = ACKS_ALL
    producer: str = "producer"
    name: str | None = None
    channel: Hashable = None
    owner: int | None = None
    life: int = 0
    stamps: Sequence[Hashable] = ()
    sequenced: Sequenced | None = None
    is_idempotent: bool = False
    is_transactional: bool = False
    has_hidden_retries: bool = False
    is_hidden: bool = False
    answer: Event | None = None
    promise: Event | None = None
    offset: int | None = None
    indeterminate_from: int | None = None

    @property
    def is_acknowledged(self) -> bool:
        return self.answer is not None and self.answer.type == OK

    @property
    def events(self) -> tuple[int, ...]:
        return tuple(event.index for event in (self.sent, self.answer, self.promise) if event is not None)


class AppendedRecords(NamedTuple):
    """Records at consecutive offsets of a log.

    send: the one that has these records; None if it is not checked.
    """

    offset: int
    records: Sequence[str]
    send: Send | None = None


class Stored(NamedTuple):
    """A record in a log: its offset, the send that wrote it, and its place in that send."""

    offset: int
    send: Send
    place: int

    @property
    def record(self) -> str:
        return self.send.records[self.place]


@dataclass(slots=True, eq=False)
class Log:
    """A partition's records as they were seen at the end, in the order of their offsets.

    event: the one that shows them.
    source: what that is, for a message.
    began: it need not have the records that were promised from the event with this index on.
    is_whole: the log ends here. A client's read alone does not prove that, as the high watermark may lag.
    compacted_below: below this offset, compaction may have removed records.
    is_internal: it has the records that `Send.is_hidden` describes.
    next_offset: for an application, the offset after all records and markers.
    broker: the one whose log it is, if it was not read by a client.
    expired_below: for an application, the leader's log start offset. `batches` also has those that were below it.
    forked: the offsets that `batches` leaves out, because the replicas may differ there.
    cut_off: the sends below `start_offset` whose removal no setting or request explains.
    deleted: those there that DeleteRecords or retention has removed.
    lost_below: those there that the replicas had lost before.
    """

    batches: Sequence[AppendedRecords]
    event: Event
    source: str = "The final read"
    began: int = NEVER
    start_offset: int = 0
    is_whole: bool = False
    compacted_below: int = 0
    is_read_committed: bool = False
    is_internal: bool = False
    next_offset: int = 0
    expired_below: int = 0
    broker: int | None = None
    forked: frozenset[int] = frozenset()
    cut_off: frozenset[Send] = frozenset()
    deleted: frozenset[Send] = frozenset()
    lost_below: frozenset[Send] = frozenset()

    @property
    def end_offset(self) -> int:
        """The offset after its last record."""
        return self.batches[-1].offset + len(self.batches[-1].records) if self.batches else self.start_offset

    def records(self) -> Iterator[str]:
        return chain.from_iterable(batch.records for batch in self.batches)

    def batch_at(self, offset: int) -> AppendedRecords | None:
        """Return the batch that has a record at this offset."""
        place = bisect_right(self.batches, offset, key=attrgetter("offset"))
        batch = self.batches[place - 1] if place else None
        return batch if batch is not None and offset < batch.offset + len(batch.records) else None

    def record_at(self, offset: int) -> str | None:
        batch = self.batch_at(offset)
        return None if batch is None else batch.records[offset - batch.offset]


class PolledRecords(NamedTuple):
    """What one poll or final read returned from one partition.

    may_skip: it leaves out aborted records.
    from_offset, instance, connection: those of an application's fetch.
    """

    asked: Event
    answer: Event
    offsets: Sequence[int]
    records: Sequence[str] = ()
    may_skip: bool = False
    from_offset: int = 0
    instance: int | None = None
    connection: int | None = None


class GroupCommit(NamedTuple):
    """An offset that a group has committed.

    event: its acknowledgement, or that of its transaction.
    """

    offset: int
    event: Event


@dataclass(slots=True, eq=False)
class Partition:
    """One partition of one topic. A topic that is deleted and created again has new partitions.

    key: such as "orders-0".
    topic_id: tells such topics apart.
    log: the committed records at the end, or before the deletion; None if they are not known.
    finals: the logs that must have the promised records. The last one decides what could not be checked.
    commits: by group, in their order.
    leaders: the events that show its leaders.
    deletions: for an application, those by time or size that raised a replica's start above all earlier ones.
    """

    key: str
    topic_id: Hashable = None
    sends: list[Send] = field(default_factory=list)
    reads: list[PolledRecords] = field(default_factory=list)
    commits: dict[str, list[GroupCommit]] = field(default_factory=dict)
    log: Log | None = None
    finals: list[Log] = field(default_factory=list)
    leaders: list[ev.LeaderStart | ev.LeaderSeen] = field(default_factory=list)
    deletions: list[ev.LogStart] = field(default_factory=list)
    is_deleted: bool = False

    @property
    def topic(self) -> str:
        return topic_of(self.key)


class Reader(EventRouter):
    """The base class of the readers, which collect each partition's sends, reads and logs from a history.

    gaps: why the collected sends and reads are incomplete.
    gap_keys: for a gap that a loss of records can cause, its partition.
    notes: what users should know besides.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        self.header = header
        self.state = state
        self.gaps: list[str] = []
        self.gap_keys: dict[str, tuple[str]] = {}
        self.notes: list[str] = []

    def finish(self) -> list[Partition]:
        raise NotImplementedError

    def why_lost(self, partition: Partition, send: Send) -> tuple[Cause, Event | None]:
        """Return the cause of a send's loss, and the event of the leader that lacked it, if the history shows them."""
        return NO_CAUSE, None

    def is_same_process(self, earlier: Send, later: Send) -> bool:
        """Whether one process may have made both sends."""
        return True

    def have_same_key(self, one: Stored, other: Stored) -> bool | None:
        """Whether two records have one key; None if their keys are not known. A null key is no key."""
        return None

    def may_overtake(self, one: Stored, other: Stored, is_made_again: bool) -> bool:
        """Whether `one` may legitimately be in the log before `other`, because the two have no required order.

        is_made_again: the application itself, and not its client library, has sent `other` again.
        """
        return False

    def why_misplaced(self, partition: Partition, send: Send) -> Cause:
        """Return what else can explain a record that is repeated or out of order."""
        return NO_CAUSE

    def why_unaware(self, partition: Partition, first: Stored, second: Stored) -> Cause:
        """Return why the leader that wrote the later of two records of a producer did not know of the earlier one.

        That happens if, as a follower, it had discarded its log and started over beyond that record. It then lacks the
        producer state with which to detect a duplicate or a wrong order. Otherwise return `NO_CAUSE`.
        """
        earlier, later = sorted((first.offset, second.offset))
        appends = self.state.timeline.all(ev.LogAppend, key=partition.key)
        causes = (
            self.state.started_over(append, earlier)
            for append in appends
            if append.role == "leader" and later in range(append.base_offset, append.base_offset + len(append.records))
        )
        return next(filter(None, causes), NO_CAUSE)

    def why_replaced(self, partition: Partition, *records: str) -> Cause:
        """Return what can explain that one of these records has left the offset at which it was seen."""
        return NO_CAUSE
