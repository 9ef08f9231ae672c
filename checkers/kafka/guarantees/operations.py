"""Collects the operations of Fencepost's own clients. They are the same in the simulation and on real clusters.

Each record has an id of its own, and becomes one `Send`. The client's retries are not visible.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from fencepost.checkers.core.observations import (
    ACKS_ALL,
    ProduceRequest,
    ProduceResponse,
    Txn,
    has_transactions,
    is_read_committed,
    polls_of,
)
from fencepost.checkers.kafka.guarantees.traffic import Batch, Log, Partition, Read, Reader, Send
from fencepost.checkers.kafka.transactions.base import cause_for, subject_of
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import INVOKE, OK, Event

#: `acks` in the producer's configuration -> `acks` in a `produce` event
_WEAK_ACKS = {"0": 0, "1": 1}


class OperationReader(Reader):
    """sends, reads: by the partition's key. finals: the invocation and the `ok` of each final read.

    promised_acks: the values of `acks` that promise a record. The default producers also send with weaker ones.
    """

    CONSUMES = frozenset({"produce", "poll", "final-read", "txn"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self.sends: dict[str, list[Send]] = {}
        self.reads: dict[str, list[Read]] = {}
        self.finals: list[tuple[Event, Event]] = []
        configured = (header.get("producer_properties") or {}).get("acks", "all")
        self.promised_acks = (ACKS_ALL, _WEAK_ACKS.get(configured, ACKS_ALL))
        self._open: dict[int, tuple[Event, list[Send]]] = {}
        self._number = 0

    def take(self, event: Event) -> None:
        if event.process is None:
            return
        if event.type == INVOKE:
            self._open[event.process] = event, self._sends_of(event) if event.f == "produce" else []
        elif event.process in self._open:
            invocation, sends = self._open.pop(event.process)
            if event.f == "produce":
                _answer(sends, event)
            elif event.f == "txn" or event.type == OK:
                self._complete(invocation, event)

    def _sends_of(self, invocation: Event) -> list[Send]:
        request = ProduceRequest(invocation)
        # After an indeterminate produce, the client's next process is a new producer.
        return [
            self._add(
                invocation.key or "",
                Send(
                    invocation,
                    (record,),
                    acks=request.acks,
                    producer=f"producer (process {invocation.process})",
                    channel=invocation.process if request.idempotent else None,
                    is_idempotent=request.idempotent,
                    has_hidden_retries=bool(request.retries),
                ),
            )
            for record in request.records
        ]

    def _add(self, key: str, send: Send) -> Send:
        self._number = send.number = self._number + 1
        self.sends.setdefault(key, []).append(send)
        return send

    def _complete(self, invocation: Event, event: Event) -> None:
        for key, record, _ in Txn(event).sends if event.f == "txn" else ():
            # `TxnAtomicity` says whether the records of a transaction must be there.
            self._add(
                key,
                Send(
                    invocation,
                    (record,),
                    producer=f"producer of {event.key}",
                    channel=Txn(event).producer,
                    is_idempotent=True,
                    is_transactional=True,
                    is_hidden=True,
                    answer=event,
                ),
            )
        if event.f == "final-read":
            self.finals.append((invocation, event))
        may_skip = (is_read_committed(invocation) or is_read_committed(event)) and has_transactions(self.header)
        for poll in polls_of(event):
            for key, pairs in poll.items():
                if pairs:
                    offsets, records = zip(*pairs, strict=True)
                    self.reads.setdefault(key, []).append(Read(invocation, event, offsets, records, may_skip))

    def why_misplaced(self, partition: Partition, send: Send | None) -> Cause:
        """A transaction is only as durable as its logs."""
        writer = None if send is None else self.state.transactions.writers.get(send.records[0])
        return NO_CAUSE if writer is None else cause_for(self.header, self.state, subject_of(self.state, writer))


def _answer(sends: Sequence[Send], event: Event) -> None:
    response = ProduceResponse(event)
    for place, send in enumerate(sends):
        send.answer = event
        send.offset = response.offset_at(place) if event.type == OK else None


def batches_of(pairs: Iterable[tuple[int, str]], sends: Mapping[str, Send], is_read_committed: bool) -> list[Batch]:
    """Relate the records of a log to their sends. Those of transactions count only if the aborted ones are left out."""
    return [
        Batch(offset, (record,), send if send is None or is_read_committed or not send.is_transactional else None)
        for offset, record in pairs
        for send in (sends.get(record),)
    ]


def final_log(invocation: Event, read: Event, sends: Mapping[str, Send]) -> Log:
    """Return what a final read has returned. sends: by their records."""
    is_committed = is_read_committed(invocation) or is_read_committed(read)
    pairs = sorted((offset, record) for offset, record in read.value["records"])
    return Log(
        batches_of(pairs, sends, is_committed),
        read,
        began=invocation.index,
        start_offset=read.value.get("log_start_offset") or 0,
        is_read_committed=is_committed,
    )
