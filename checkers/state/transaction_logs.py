"""What transactions wrote into the logs of a simulated cluster: records, markers and the states of coordinators.

A marker names no transaction. It ends whatever its producer id has open in that log. Example: producer 1000 has records
at offsets 4 and 6 of orders-0, and its next marker is ABORT at offset 9. Both records are aborted.

The transaction rules read this state. It builds on the ledger, which has each replica's log as a list of entries.
Leaders of different epochs can have written different entries at one offset. So a record is linked to the `previous`
one that its own leader's log `holds`, which need not be the one written last.
"""

from collections.abc import Iterator, Sequence

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.state.ledger import Ledger
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header

COMMIT, ABORT = "COMMIT", "ABORT"
#: An id that has expired is Dead.
EMPTY, ONGOING, DEAD = "Empty", "Ongoing", "Dead"
#: The states that hold a decision -> the marker for it.
PREPARED = {"PrepareCommit": COMMIT, "PrepareAbort": ABORT}
COMPLETED = {"CompleteCommit": COMMIT, "CompleteAbort": ABORT}
#: The states of a transaction that has begun and is not complete.
OPEN = (ONGOING, *PREPARED)


class Written:
    """A record that a leader appended.

    replicated: the first event in which a leader's high watermark covered it.
    """

    __slots__ = ("entry", "event", "partition", "producer_epoch", "producer_id", "replicated")

    def __init__(self, partition: PartitionLedger, entry: LogEntry, event: Event, producer: Sequence[int]) -> None:
        self.partition = partition
        self.entry = entry
        self.event = event
        self.producer_id, self.producer_epoch = producer[:2]
        self.replicated: ev.HighWatermark | ev.LeaderStart | ev.TxnStateWritten | None = None

    @property
    def producer(self) -> tuple[int, int]:
        """The producer id and the epoch."""
        return self.producer_id, self.producer_epoch

    @property
    def is_void(self) -> bool:
        """Whether the record is only in the uncommitted log of a deposed leader.

        It then shows what that leader received and decided, but is no fact about its partition or its transaction.
        """
        return self.replicated is None and self.partition.is_abandoned(self.entry)


class Appended(Written):
    """A transactional record, or a marker.

    verdict, coordinator_epoch: those of a marker.
    previous: the same producer's record or marker before it in the log.
    ended_by: for a record, the markers that ended it. A marker may be truncated, so there can be several.
    """

    __slots__ = ("coordinator_epoch", "ended_by", "previous", "verdict")
    event: ev.LogAppend

    def __init__(
        self, partition: PartitionLedger, entry: LogEntry, event: ev.LogAppend, previous: Appended | None
    ) -> None:
        super().__init__(partition, entry, event, event.producer or ())
        self.verdict: str | None
        self.coordinator_epoch: int
        self.verdict, self.coordinator_epoch = event.marker or (None, -1)
        self.previous = previous
        self.ended_by: list[Appended] = []

    def earlier(self) -> Iterator[Appended]:
        """Yield the producer's earlier records and markers in this log, the latest first."""
        each = self.previous
        while each is not None:
            yield each
            each = each.previous

    def open_records(self) -> list[Appended]:
        """Return the producer's records between its last marker and this offset, the earliest first."""
        found = []
        for each in self.earlier():
            if each.verdict is not None:
                break
            found.append(each)
        return found[::-1]

    @property
    def final_marker(self) -> Appended | None:
        """The marker that ends this record in the committed log."""
        return next((marker for marker in self.ended_by if self.partition.is_committed(marker.entry)), None)


class LoggedState(Written):
    """A state of a transactional id.

    previous: the id's state before it in the coordinator's log.
    """

    __slots__ = ("name", "partitions", "previous", "why")
    event: ev.TxnStateWritten

    def __init__(
        self, partition: PartitionLedger, entry: LogEntry, event: ev.TxnStateWritten, previous: LoggedState | None
    ) -> None:
        super().__init__(partition, entry, event, (event.producer_id, event.producer_epoch))
        self.name: str = event.state
        self.why: str = event.why
        self.partitions: Sequence[str] = event.partitions
        self.previous = previous

    def first_ongoing(self) -> LoggedState:
        """Return the state with which the transaction began. A failed append of a decision may lie between."""
        first = state = self
        while state.previous is not None and state.previous.name in OPEN:
            state = state.previous
            first = state if state.name == ONGOING else first
        return first


class TransactionLogs(EventRouter):
    """Tracks the transactional records, markers and coordinator states in the logs.

    Takes each event after the ledger, and none unless the header announces transactions.
    appended: by entry.
    states: by transactional id, in the order of time.
    first_uses: by transactional id, each partition of its states with the index of the first event that lists it.
    ids: producer id -> transactional id.
    """

    def __init__(self, header: Header, ledger: Ledger) -> None:
        if not header.has_transactions:
            self.consumes = frozenset()
        self._ledger = ledger
        self.appended: dict[LogEntry, Appended] = {}
        self.states: dict[str, list[LoggedState]] = {}
        self.first_uses: dict[str, dict[str, int]] = {}
        self.ids: dict[int, str] = {}
        self.accepted_offsets: list[ev.TxnOffsetsAccepted] = []
        #: (partition, producer id) -> its records and markers on all leaders, in the order of time
        self._by_producer: dict[tuple[str, int], list[Appended]] = {}
        self._unreplicated: dict[str | None, list[Written]] = {}

    @handles()
    def _take_offsets(self, event: ev.TxnOffsetsAccepted) -> None:
        self.accepted_offsets.append(event)

    def of(self, event: Event) -> list[Appended]:
        """Return the records or the marker of the transactional `log-append` that was just taken."""
        assert isinstance(event, ev.LogAppend)
        entries = self._ledger.of(event).replica(event.node).entries
        return [self.appended[entry] for entry in entries[event.base_offset :]]

    @handles()
    def _take_append(self, event: ev.LogAppend) -> None:
        if not is_transactional_append(event):
            return
        assert event.producer is not None
        partition, base_offset = self._ledger.of(event), event.base_offset
        log = partition.replica(event.node)
        known = self._by_producer.setdefault((partition.name, event.producer[0]), [])
        held = (each for each in known if each.entry.offset < base_offset and log.holds(each.entry))
        previous = max(held, key=lambda each: each.entry.offset, default=None)
        for entry in log.entries[base_offset:]:
            previous = self.appended[entry] = Appended(partition, entry, event, previous)
            known.append(previous)
            self._unreplicated.setdefault(event.key, []).append(previous)
            if previous.verdict is not None:
                for record in previous.open_records():
                    record.ended_by.append(previous)

    @handles()
    def _take_state(self, event: ev.TxnStateWritten) -> None:
        partition = self._ledger.named[event.partition]
        log = partition.replica(event.node)
        states = self.states.setdefault(event.key, [])
        entry = log.entries[event.record_offset]
        previous = next(
            (state for state in reversed(states) if state.entry is not entry and log.holds(state.entry)), None
        )
        state = LoggedState(partition, entry, event, previous)
        states.append(state)
        first_uses = self.first_uses.setdefault(event.key, {})
        for key in state.partitions:
            first_uses.setdefault(key, event.index)
        self.ids[state.producer_id] = event.key
        if entry.offset < (log.high_watermark or 0):
            state.replicated = event  # A leader without followers commits within the append.
        else:
            self._unreplicated.setdefault(partition.key, []).append(state)

    @handles()
    def _take_high_watermark(self, event: ev.HighWatermark | ev.LeaderStart) -> None:
        waiting, high_watermark = self._unreplicated.get(event.key), event.high_watermark
        if not waiting or (isinstance(event, ev.HighWatermark) and event.role == "follower"):
            return
        log = self._ledger.of(event).replica(event.node)
        for each in waiting:
            if each.entry.offset < high_watermark and log.holds(each.entry):
                each.replicated = event
        waiting[:] = [each for each in waiting if each.replicated is None]

    def effective(self) -> list[Appended]:
        """Return the records and markers that are not void, in the order of time."""
        return [each for each in self.appended.values() if not each.is_void]

    def appended_for(self, transactional_id: str) -> list[Appended]:
        """Return the records and markers of an id on all leaders, in the order of time."""
        return [each for each in self.appended.values() if self.ids.get(each.producer_id) == transactional_id]

    def committed(self) -> Iterator[Appended]:
        """Yield the records and markers that are in the committed log of their partition."""
        return (each for each in self.appended.values() if each.partition.is_committed(each.entry))

    def open_at_end(self) -> list[Appended]:
        """Return the last committed record of each transaction that no committed marker ends."""
        last = {(each.partition.name, each.producer_id): each for each in self.committed()}
        return [each for each in last.values() if each.verdict is None]

    def is_held_back(self, write: Event, read: Event) -> bool:
        """Whether a transaction from before the write was open in its partition when the read began."""
        partition = self._ledger.named.get(write.key or "")
        return any(
            not any(marker.replicated and marker.replicated.index < read.index for marker in each.ended_by)
            for each in self.committed()
            if each.partition is partition and each.verdict is None and each.event.index < write.index
        )

    def last_committed_state(self, transactional_id: str) -> LoggedState | None:
        states = reversed(self.states.get(transactional_id, ()))
        return next((state for state in states if state.partition.is_committed(state.entry)), None)


def is_transactional_append(event: Event) -> bool:
    """Whether an event is a leader's append of transactional records or of a marker."""
    return isinstance(event, ev.LogAppend) and event.role == "leader" and bool(event.transactional or event.marker)
