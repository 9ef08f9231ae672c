"""The transactions of a history as their clients saw them. This needs no observations, so it works on real clusters.

A transaction is one `txn` operation. The producer id and epoch do not identify it, because protocol version 1 keeps
them from one transaction to the next.

This module pairs invocations with their completions, and indexes the writes and reads for the transaction rules. A
`txn` has its `sends` as (partition, record, offset). Each record is a unique string.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Generic, NamedTuple, TypeVar

from fencepost.checkers.core.observations import is_read_committed, polls_of
from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: A type parameter would be inferred as invariant, because of `_replace`.
_E = TypeVar("_E", bound=Event, covariant=True)
_Operation = ev.TransactionalOperation | ev.Produce | ev.Poll | ev.FinalRead | ev.FinalOffsets


class CompletedCall(NamedTuple, Generic[_E]):  # noqa: UP046
    """A completed operation."""

    invocation: Event
    completion: _E


class ClientTransaction:
    """A completed `txn`.

    id: the transactional id.
    version: of the transaction protocol, or 0 if it is not known.
    """

    __slots__ = ("completion", "id", "invocation", "version")

    def __init__(self, invocation: Event, completion: ev.Txn) -> None:
        self.invocation = invocation
        self.completion = completion
        self.id = completion.key
        self.version = completion.transaction_version

    @property
    def events(self) -> tuple[int, int]:
        return self.invocation.index, self.completion.index

    @property
    def ending_us(self) -> int:
        """The time before which the application did not ask to end the transaction."""
        return self.completion.time_us if self.completion.end_us is None else self.completion.end_us

    @property
    def partitions(self) -> list[str]:
        """The partitions to which the transaction sent records."""
        return list(dict.fromkeys(partition for partition, _, _ in self.completion.sends))

    def __str__(self) -> str:
        return f"transaction of {self.id} that began at {seconds(self.invocation.time_us)}"


class PartitionRead(NamedTuple):
    """The records that one poll or final read returned from one partition.

    until_us: it had returned by then.
    """

    partition: str
    records: Sequence[tuple[int, str]]
    is_read_committed: bool
    until_us: int
    event: Event


class FinalReadCommitted(NamedTuple):
    """A final read at read_committed. It covers the offsets from `start` to `stable`; `end` is the high watermark."""

    call: CompletedCall[Event]
    offsets: Mapping[str, int]
    start: int
    stable: int
    end: int

    @property
    def held_at(self) -> range:
        """The offsets at which the open transaction that holds the read back may begin.

        That is normally the last stable offset. If that equals the log start offset, retention may have deleted the
        transaction's first record, so any earlier offset is possible too.
        """
        return range(0 if self.stable == self.start else self.stable, self.stable + 1)


class Transactions(EventRouter):
    """Collects the transactions and the reads that clients saw.

    Takes no events unless the header announces transactions.
    all: the transactions, in the order of their completions.
    writers: record -> the transaction that sent it.
    plain: the records of plain producers -> their `produce`.
    initialised: the `init-transactions` that succeeded.
    final_reads: by partition.
    final_offsets: by group.
    timed_out: the last `txn` or `init-transactions` that blocked its client until a timeout.
    """

    def __init__(self, header: Header) -> None:
        if not header.has_transactions:
            self.consumes = frozenset()
        self.all: list[ClientTransaction] = []
        self.writers: dict[str, ClientTransaction] = {}
        self.plain: dict[str, Event] = {}
        self.initialised: list[CompletedCall[ev.InitTransactions]] = []
        self.reads: list[PartitionRead] = []
        self.final_reads: dict[str, FinalReadCommitted] = {}
        self.final_offsets: dict[str, CompletedCall[ev.FinalOffsets]] = {}
        self.timed_out: ev.TransactionalOperation | None = None
        self._open: dict[int | None, Event] = {}

    @handles()
    def _take(self, event: _Operation) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
            if isinstance(event, ev.Produce):
                self.plain.update(dict.fromkeys(event.records, event))
            return
        call = CompletedCall(self._open.pop(event.process), event)
        if event.error == "TIMED_OUT" and isinstance(event, ev.TransactionalOperation):
            self.timed_out = event
        if isinstance(event, ev.Txn):
            self._take_transaction(ClientTransaction(call.invocation, event))
        elif event.type != OK:
            return
        elif isinstance(event, ev.InitTransactions):
            self.initialised.append(CompletedCall(call.invocation, event))
        elif isinstance(event, ev.FinalOffsets):
            self.final_offsets[event.key] = CompletedCall(call.invocation, event)
        elif isinstance(event, ev.Read):
            self._take_reads(call, event.time_us)
            if isinstance(event, ev.FinalRead) and is_read_committed(call.invocation):
                self.final_reads[event.key] = _final_read(call, event)

    def _take_transaction(self, transaction: ClientTransaction) -> None:
        self.all.append(transaction)
        self.writers.update((record, transaction) for _, record, _ in transaction.completion.sends)
        self._take_reads(CompletedCall(transaction.invocation, transaction.completion), transaction.ending_us)

    def _take_reads(self, call: CompletedCall[Event], until_us: int) -> None:
        is_committed = is_read_committed(call.invocation)
        self.reads += [
            PartitionRead(partition, records, is_committed, until_us, call.completion)
            for poll in polls_of(call.completion)
            for partition, records in poll.items()
            if records
        ]

    def committed_reads(self) -> Iterator[PartitionRead]:
        """Yield the reads at read_committed."""
        return (read for read in self.reads if read.is_read_committed)

    def visible(self) -> dict[str, PartitionRead]:
        """Return, for each record that a read at read_committed returned, the first such read."""
        found: dict[str, PartitionRead] = {}
        for read in self.committed_reads():
            for _, record in read.records:
                found.setdefault(record, read)
        return found

    @property
    def open(self) -> list[Event]:
        """The invocations of the transactions that have not completed."""
        return [event for event in self._open.values() if event.f == "txn"]


def _final_read(call: CompletedCall[Event], read: ev.FinalRead) -> FinalReadCommitted:
    offsets = {record: offset for offset, record in read.records}
    stable = max(offsets.values(), default=-1) + 1 if read.stable_offset is None else read.stable_offset
    end = stable if read.end_offset is None else read.end_offset
    return FinalReadCommitted(call, offsets, read.log_start_offset or 0, stable, end)
