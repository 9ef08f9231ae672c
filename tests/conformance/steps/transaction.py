"""The steps of one transactional id, and the producer that turns them into requests for either side.

`epoch` in a step is added to the producer's present epoch; STRANGER sends another producer id instead.
"""

from typing import Any, NamedTuple, Protocol

from fencepost.model.protocol import errors
from fencepost.model.protocol.data import InitProducerIdRequest, ProduceRequest
from fencepost.model.protocol.group import OffsetCommitRequest, OffsetFetchRequest
from fencepost.model.protocol.transaction import (
    AddOffsetsToTxnRequest,
    AddPartitionsToTxnRequest,
    EndTxnRequest,
    TxnOffsetCommitRequest,
)

#: Values of `epoch`: another producer id, and the id and epoch that the producer had before its present ones.
STRANGER, FORMER = "stranger", "former"
ORDERS = ("orders", 0)
LONG_MS, SHORT_MS = 600_000, 1_000
#: The highest epoch that a producer gets.
LAST_EPOCH = 32_766
Epoch = int | str


class Init(NamedTuple):
    """InitProducerId; without a producer id if `epoch` is None."""

    epoch: Epoch | None = None
    timeout_ms: int = LONG_MS


class Add(NamedTuple):
    """AddPartitionsToTxn. `sender` is "client", or a leader that "adds" or "verifies"."""

    partitions: tuple[tuple[str, int], ...] = (ORDERS,)
    epoch: Epoch = 0
    sender: str = "client"


class AddOffsets(NamedTuple):
    epoch: Epoch = 0


class Write(NamedTuple):
    """Produce to orders-0, with the next sequence number."""

    version: int
    epoch: Epoch = 0


class SendOffset(NamedTuple):
    """TxnOffsetCommit for orders-0. With a generation it names a member, which the group does not have."""

    version: int
    offset: int = 5
    epoch: Epoch = 0
    generation: int = -1


class CommitOffset(NamedTuple):
    """OffsetCommit outside any transaction."""

    offset: int


class FetchOffset(NamedTuple):
    stable: bool = True


class End(NamedTuple):
    """EndTxn."""

    version: int
    commit: bool
    epoch: Epoch = 0


class TimeOut(NamedTuple):
    """Wait until the coordinator has aborted a transaction with the timeout `SHORT_MS`."""


class Exhaust(NamedTuple):
    """Repeat InitProducerId until the epoch is `LAST_EPOCH`."""


TransactionStep = Init | Add | AddOffsets | Write | SendOffset | CommitOffset | FetchOffset | End | TimeOut | Exhaust


class Outcome(NamedTuple):
    """A response in one form for both sides. errors: one, or one for each partition of AddPartitionsToTxn."""

    errors: tuple[str | None, ...]
    producer_id: int = -1
    producer_epoch: int = -1
    offset: int | None = None


class IdState(NamedTuple):
    """What DescribeTransactions shows."""

    state: str
    producer_id: int
    producer_epoch: int
    partitions: tuple[tuple[str, int], ...]


class Side(Protocol):
    """A broker that coordinates transactions and groups, and leads orders-0 and orders-1."""

    def ask(self, request: Any) -> Outcome:
        """Send one of the model's requests."""

    def settled_state(self, transactional_id: str, unsettled: tuple[str, ...]) -> IdState | None:
        """Wait until the id's state is none of `unsettled`, and return it; None if the id is unknown."""

    def exhaust(self, transactional_id: str) -> None:
        """Raise the id's epoch to just below `LAST_EPOCH`."""


class Producer:
    """Runs steps with one transactional id, which is also the name of its group."""

    def __init__(self, side: Side, name: str) -> None:
        self._side = side
        self._name = name
        self._held = self._former = (999_999, 0)
        self._sequences: dict[tuple[int, int], int] = {}
        #: The producer ids in the order of their appearance, because the sides choose different ones.
        self._ids = [-1]

    def do(self, step: TransactionStep) -> tuple[Outcome | None, IdState | None]:
        """Return the step's outcome, and the id's state after all markers are written."""
        if isinstance(step, Exhaust):
            self._side.exhaust(self._name)
            step = Init()
        outcome = None if isinstance(step, TimeOut) else self._ask(self._request(step))
        waits = ("Ongoing",) if isinstance(step, TimeOut) else ()
        state = self._side.settled_state(self._name, ("PrepareCommit", "PrepareAbort", "PrepareEpochFence", *waits))
        return outcome, state and state._replace(producer_id=self._number(state.producer_id))

    def _ask(self, request: Any) -> Outcome:
        outcome = self._side.ask(request)
        if outcome.producer_id >= 0 and outcome[1:3] != self._held:
            self._former, self._held = self._held, (outcome.producer_id, outcome.producer_epoch)
        if isinstance(request, ProduceRequest) and outcome.errors == (None,):
            self._sequences[request.producer_id, request.producer_epoch] = request.base_sequence + 1
        if isinstance(request, OffsetFetchRequest) and outcome.errors == (errors.UNSTABLE_OFFSET_COMMIT,):
            return Outcome(outcome.errors)
        return outcome._replace(producer_id=self._number(outcome.producer_id))

    def _number(self, producer_id: int) -> int:
        if producer_id not in self._ids:
            self._ids.append(producer_id)
        return self._ids.index(producer_id)

    def _producer(self, epoch: Epoch) -> tuple[int, int]:
        if isinstance(epoch, str):
            return self._former if epoch == FORMER else (self._held[0] + 500_000, self._held[1])
        return self._held[0], max(0, self._held[1] + epoch)

    def _request(self, step: Any) -> Any:
        name = self._name
        if isinstance(step, FetchOffset):
            return OffsetFetchRequest(name, (ORDERS,), step.stable)
        if isinstance(step, CommitOffset):
            return OffsetCommitRequest(name, -1, "", None, ((ORDERS, step.offset, -1),))
        producer = (-1, -1) if step.epoch is None else self._producer(step.epoch)
        if isinstance(step, Init):
            return InitProducerIdRequest("User:admin", name, step.timeout_ms * 1000, *producer)
        if isinstance(step, Add):
            return AddPartitionsToTxnRequest(
                name, *producer, step.partitions, step.sender == "verifies", step.sender != "client"
            )
        if isinstance(step, AddOffsets):
            return AddOffsetsToTxnRequest(name, *producer, name)
        if isinstance(step, Write):
            return ProduceRequest(
                *ORDERS,
                ("v",),
                -1,
                5_000_000,
                "User:admin",
                *producer,
                self._sequences.get(producer, 0),
                transactional_id=name,
                transaction_version=step.version,
            )
        if isinstance(step, SendOffset):
            return TxnOffsetCommitRequest(
                name,
                *producer,
                name,
                ((ORDERS, step.offset, -1),),
                step.generation,
                "stranger" if step.generation >= 0 else "",
                None,
                step.version,
            )
        return EndTxnRequest(name, *producer, step.commit, step.version)
