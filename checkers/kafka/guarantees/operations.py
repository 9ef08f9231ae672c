"""Collects the operations of Fencepost's own clients. They are the same in the simulation and on real clusters.

Each record has an id of its own, and becomes one `Send`. The client's retries are not visible.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from fencepost.checkers.core.observations import has_transactions, is_read_committed, polls_of
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.guarantees.traffic import Batch, Log, Partition, Read, Reader, Send
from fencepost.checkers.kafka.transactions.base import cause_for, subject_of
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, INVOKE, OK, Event
from fencepost.histories.vocabulary import ACKS_ALL

#: `acks` in the producer's configuration -> `acks` in a `produce` event
_WEAK_ACKS = {"0": 0, "1": 1}


class OperationReader(Reader):
    """sends, reads: by the partition's key. finals: the invocation and the `ok` of each final read.

    promised_acks: the values of `acks` that promise a record. The default producers also send with weaker ones.
    """

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self.sends: dict[str, list[Send]] = {}
        self.reads: dict[str, list[Read]] = {}
        self.finals: list[tuple[Event, ev.FinalRead]] = []
        configured = (header.get("producer_properties") or {}).get("acks", "all")
        self.promised_acks = (ACKS_ALL, _WEAK_ACKS.get(configured, ACKS_ALL))
        self._open: dict[int, Event] = {}
        self._unanswered: dict[int, list[Send]] = {}
        self._number = 0
        #: The number of records that were read, and that are left out because they were lost later.
        self.lost_reads = 0

    @handles(INVOKE)
    def _on_produce(self, event: ev.Produce) -> None:
        # After an indeterminate produce, the client's next process is a new producer.
        self._unanswered[event.process] = sends = [
            Send(
                event,
                (record,),
                acks=event.acks,
                producer=f"producer (process {event.process})",
                channel=event.process if event.idempotent else None,
                is_idempotent=event.idempotent,
                has_hidden_retries=event.retries,
            )
            for record in event.records
        ]
        for send in sends:
            self._add(event.key, send)

    @handles(*COMPLETIONS)
    def _on_answer(self, event: ev.Produce) -> None:
        for place, send in enumerate(self._unanswered.pop(event.process, ())):
            send.answer = event
            send.offset = event.offset_at(place) if event.type == OK else None

    @handles()
    def _on_read(self, event: ev.Poll | ev.FinalRead | ev.Txn) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
        elif (invocation := self._open.pop(event.process, None)) and (event.type == OK or isinstance(event, ev.Txn)):
            self._complete(invocation, event)

    def _add(self, key: str, send: Send) -> None:
        self._number = send.number = self._number + 1
        self.sends.setdefault(key, []).append(send)

    def _add_sends(self, invocation: Event, event: ev.Txn) -> None:
        """`TxnAtomicity` says whether the records of a transaction must be there."""
        for key, record, _ in event.sends:
            send = Send(
                invocation, (record,), producer=f"producer of {event.key}", channel=event.producer, answer=event
            )
            send.is_idempotent = send.is_transactional = send.is_hidden = True
            self._add(key, send)

    def _complete(self, invocation: Event, event: Event) -> None:
        if isinstance(event, ev.Txn):
            self._add_sends(invocation, event)
        elif isinstance(event, ev.FinalRead):
            self.finals.append((invocation, event))
        may_skip = (is_read_committed(invocation) or is_read_committed(event)) and has_transactions(self.header)
        for poll in polls_of(event):
            for key, pairs in poll.items():
                if pairs:
                    offsets, records = zip(*pairs, strict=True)
                    self.reads.setdefault(key, []).append(Read(invocation, event, offsets, records, may_skip))

    def why_misplaced(self, partition: Partition, send: Send) -> Cause:
        """A transaction is only as durable as its logs."""
        writer = self.state.transactions.writers.get(send.records[0])
        return NO_CAUSE if writer is None else cause_for(self.header, self.state, subject_of(self.state, writer))


def batches_of(pairs: Iterable[tuple[int, str]], sends: Mapping[str, Send], is_read_committed: bool) -> list[Batch]:
    """Relate the records of a log to their sends. Those of transactions count only if the aborted ones are left out."""
    return [
        Batch(offset, (record,), send if send is None or is_read_committed or not send.is_transactional else None)
        for offset, record in pairs
        for send in (sends.get(record),)
    ]


def final_log(invocation: Event, read: ev.FinalRead, sends: Mapping[str, Send]) -> Log:
    """Return what a final read has returned. sends: by their records."""
    is_committed = is_read_committed(invocation) or is_read_committed(read)
    pairs = sorted((offset, record) for offset, record in read.records)
    return Log(
        batches_of(pairs, sends, is_committed),
        read,
        began=invocation.index,
        start_offset=read.log_start_offset or 0,
        is_read_committed=is_committed,
    )
