"""The transactional producer, with the states of the Java client (KafkaProducer, TransactionManager).

    UNINITIALIZED -> INITIALIZING -> READY -> IN_TRANSACTION -> COMMITTING or ABORTING -> READY

An abortable error leads to ABORTABLE_ERROR, which only an abort leaves. FATAL_ERROR is never left. EndTxn waits until
every batch has ended, and is not sent at all if the transaction has added nothing.

In protocol version 1 the producer adds each partition before its first batch. After a failed batch, the abort is
followed by InitProducerId for the next epoch (KIP-360). In version 2 the leaders add the partitions, and every EndTxn
returns the next epoch (KIP-890).

Not modelled: a change of transaction.version while the producer runs. `send` does not block: a batch waits for metadata
in the background, and a commit waits for that.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.transactions.coordinator_requests import CoordinatorRequests
from fencepost.model.client.transactions.failures import (
    ABORTABLE,
    FATAL,
    RECORD_TOO_LARGE,
    TIMEOUT,
    TRANSACTION_ABORTED,
    TransactionError,
    batch_failure,
    coordinator_failure,
)
from fencepost.model.client.transactions.sender import Batch, Sender
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import InitProducerIdRequest, ProduceRequest
from fencepost.model.protocol.group import TopicPartition
from fencepost.model.protocol.transaction import (
    AddOffsetsToTxnRequest,
    AddPartitionsToTxnRequest,
    EndTxnRequest,
    TxnOffsetCommitRequest,
)

UNINITIALIZED, INITIALIZING, READY, IN_TRANSACTION = "UNINITIALIZED", "INITIALIZING", "READY", "IN_TRANSACTION"
COMMITTING, ABORTING = "COMMITTING_TRANSACTION", "ABORTING_TRANSACTION"
ABORTABLE_ERROR, FATAL_ERROR = "ABORTABLE_ERROR", "FATAL_ERROR"


class _Call:
    """A blocking call of the application. Its work goes on after a timeout, and a repeated call gets the result.

    waiter: (callback, arguments, timer) while the application waits.
    """

    __slots__ = ("failure", "is_done", "name", "waiter")

    def __init__(self, name: str) -> None:
        self.name = name
        self.is_done = False
        self.failure: TransactionError | None = None
        self.waiter: tuple[Callable[..., None], tuple[Any, ...], Timer] | None = None


class TransactionalProducer:
    """One KafkaProducer with a transactional id.

    A blocking call ends within max.block.ms with `then(failure or None, *args)`, never before the call has returned.
    A call that the state does not allow raises RuntimeError, like Java's IllegalStateException.

    channel: the name of its connections. timeout_us: its transaction.timeout.ms.
    """

    def __init__(self, client: ClientProcess, channel: str, transactional_id: str, timeout_us: int) -> None:
        self._client = client
        self.transactional_id = transactional_id
        self.timeout_us = timeout_us
        self.state = UNINITIALIZED
        self.producer_id = self.producer_epoch = -1
        self.transaction_version = 1
        self._requests = CoordinatorRequests(client, channel, self._on_request_end, self._advance)
        self._sender = Sender(client, self, channel)
        self._failure: TransactionError | None = None
        self._call: _Call | None = None
        self._is_closed = False
        #: The coordinator may know of the transaction, so it needs an EndTxn.
        self._has_started = False
        #: Protocol version 1: the partitions that are in the transaction, and those that are not requested yet.
        self._partitions: list[TopicPartition] = []
        self._new_partitions: list[TopicPartition] = []

    @property
    def commit_sent(self) -> bool:
        """Whether an EndTxn that commits the present or last transaction has been sent. If not, it cannot commit."""
        return self._requests.commit_sent

    @property
    def is_fatal(self) -> bool:
        """Whether the producer can only be closed."""
        return self.state == FATAL_ERROR

    # --- the application's calls ----------------------------------------------------------------------------------

    def init_transactions(self, then: Callable[..., None], *args: Any) -> None:
        """Get a producer id and an epoch. This fences earlier producers of the id, and ends their transaction."""
        if self._begin_call("init", (UNINITIALIZED,), then, args):
            self._ask_epoch()

    def begin(self) -> TransactionError | None:
        """Begin a transaction. Nothing is sent."""
        if self._failure is None:
            self._require("begin", (READY,))
            self.state = IN_TRANSACTION
            self._requests.commit_sent = False
        return self._failure

    def send(
        self,
        topic: str,
        partition: int,
        values: tuple[object, ...],
        then: Callable[..., None],
        *args: Any,
        too_large: bool = False,
    ) -> None:
        """Send one batch, then call `then(error or None, base offset, *args)`.

        too_large: the records exceed max.request.size, so the send fails in the client.
        """
        if self._failure is not None:
            self.deliver(then, self._failure.error, -1, *args)
            return
        self._require("send", (IN_TRANSACTION,))
        batch = Batch((topic, partition), values, then, args)
        if too_large:
            self.on_batch_end(batch, RECORD_TOO_LARGE, -1)
        else:
            self._sender.add(batch)

    def send_offsets(
        self,
        group: str,
        offsets: tuple[tuple[TopicPartition, int, int], ...],
        generation: int,
        member_id: str,
        instance_id: str | None,
        then: Callable[..., None],
        *args: Any,
    ) -> None:
        """Commit offsets in the transaction, with the consumer's group metadata (KIP-447)."""
        if not self._begin_call("offsets", (IN_TRANSACTION,), then, args):
            return
        producer, principal = (self.transactional_id, self.producer_id, self.producer_epoch), self._client.principal
        if self.transaction_version < 2:
            self._requests.add(AddOffsetsToTxnRequest(*producer, group, principal))
        else:
            self._has_started = True
        self._requests.add(
            TxnOffsetCommitRequest(
                *producer,
                group,
                offsets,
                generation,
                member_id,
                instance_id,
                self.transaction_version,
                principal,
                owned_only=True,
            )
        )

    def commit(self, then: Callable[..., None], *args: Any) -> None:
        """Wait for all batches, then commit."""
        if self._begin_call("commit", (IN_TRANSACTION,), then, args):
            self.state = COMMITTING
            self._advance()

    def abort(self, then: Callable[..., None], *args: Any) -> None:
        """Fail the batches that were not sent, wait for the others, then abort."""
        if self._begin_call("abort", (IN_TRANSACTION, ABORTABLE_ERROR), then, args):
            self.state, self._failure = ABORTING, None
            self._new_partitions.clear()
            self._sender.give_up(TRANSACTION_ABORTED, sent_too=False)
            self._advance()

    def close(self) -> None:
        """Stop at once, like `close(Duration.ZERO)`. No callback follows, and an open transaction stays open."""
        self._is_closed = True
        self._fail(TransactionError(errors.DISCONNECTED, FATAL))

    # --- blocking -------------------------------------------------------------------------------------------------

    def _require(self, name: str, states: tuple[str, ...]) -> None:
        if self.state not in states:
            raise RuntimeError(f"the producer of {self.transactional_id} cannot run `{name}` in the state {self.state}")

    def _begin_call(self, name: str, states: tuple[str, ...], then: Callable[..., None], args: tuple[Any, ...]) -> bool:
        """Let the application wait. Return whether the call has new work, and is neither a repetition nor refused."""
        is_new = self._call is None or self._call.name != name
        if is_new and self._failure is not None and self.state not in states:
            self.deliver(then, self._failure, *args)
            return False
        if self._call is None or is_new:
            self._require(name, states)
            self._call = _Call(name)
        call = self._call
        timer = self._client.schedule(self._client.producer_config.max_block_us, self._time_out, call)
        call.waiter = (then, args, timer)
        if call.is_done:
            self._end_call(call.failure)
        return is_new

    def _time_out(self, call: _Call) -> None:
        assert call.waiter is not None
        (then, args, _), call.waiter = call.waiter, None
        self.deliver(then, TransactionError(errors.TIMED_OUT, TIMEOUT), *args)

    def _end_call(self, failure: TransactionError | None) -> None:
        call = self._call
        if call is None:
            return
        call.is_done, call.failure = True, failure
        if call.waiter is not None:
            then, args, timer = call.waiter
            self._call = None
            cancel(timer)
            self.deliver(then, failure, *args)

    def deliver(self, then: Callable[..., None], *args: Any) -> None:
        """Call the application in an event of its own, unless it has closed the producer by then."""
        self._client.schedule(0, self._call_back, then, args)

    def _call_back(self, then: Callable[..., None], args: tuple[Any, ...]) -> None:
        if not self._is_closed:
            then(*args)

    # --- batches --------------------------------------------------------------------------------------------------

    def add_partition(self, partition: TopicPartition) -> None:
        """Make the partition of a new batch a part of the transaction."""
        if self.transaction_version >= 2:
            self._has_started = True
        elif partition not in self._partitions and partition not in self._new_partitions:
            self._new_partitions.append(partition)
            self._client.schedule(0, self._advance)

    def may_send_to(self, partition: TopicPartition) -> bool:
        return self.transaction_version >= 2 or partition in self._partitions

    def produce_request(self, batch: Batch) -> ProduceRequest:
        client = self._client
        return ProduceRequest(
            *batch.partition,
            batch.values,
            -1,
            client.producer_config.request_timeout_us,
            client.principal,
            self.producer_id,
            self.producer_epoch,
            batch.sequence,
            transactional_id=self.transactional_id,
            transaction_version=self.transaction_version,
        )

    def on_batch_end(self, batch: Batch, error: str | None, base_offset: int) -> None:
        """Report the outcome of a send. A failed send fails the transaction."""
        self.deliver(batch.then, error, base_offset, *batch.args)
        if error is not None and (batch.is_accepted or self.fails_on_rejected_send()):
            self._fail(batch_failure(error))
        self._advance()

    def fails_on_rejected_send(self) -> bool:
        """Return whether a send that fails in the client, before it is batched, fails the transaction (KAFKA-9279)."""
        return True

    # --- the coordinators -----------------------------------------------------------------------------------------

    def _ask_epoch(self) -> None:
        self.state = INITIALIZING
        self._requests.add(
            InitProducerIdRequest(
                self._client.principal, self.transactional_id, self.timeout_us, self.producer_id, self.producer_epoch
            )
        )

    def _advance(self) -> None:
        """Add new partitions, or end the transaction if nothing else is in progress."""
        if not self._requests.is_idle:
            return
        producer = (self.transactional_id, self.producer_id, self.producer_epoch)
        if self._new_partitions:
            self._requests.add(
                AddPartitionsToTxnRequest(*producer, tuple(self._new_partitions), principal=self._client.principal)
            )
        elif self.state in (COMMITTING, ABORTING) and not self._sender.batches:
            if self._has_started:
                self._requests.add(
                    EndTxnRequest(*producer, self.state == COMMITTING, self.transaction_version, self._client.principal)
                )
                self._client.at_point("producer.ending")
            else:
                self._end_transaction()

    def _on_request_end(self, request: Any, error: str | None, response: Any) -> None:
        if self.state == FATAL_ERROR:
            return
        if error is not None:
            is_last_resort = isinstance(request, InitProducerIdRequest) or (
                isinstance(request, EndTxnRequest) and not request.commit
            )
            self._fail(TransactionError(error, FATAL) if is_last_resort else coordinator_failure(error))
        elif isinstance(request, InitProducerIdRequest):
            self.transaction_version = min(
                response.transaction_version, self._client.producer_config.max_transaction_version
            )
            self._take_epoch(response)
            self._end_transaction()
        elif isinstance(request, EndTxnRequest):
            if response.producer_id >= 0:
                self._take_epoch(response)
            self._end_transaction()
        elif isinstance(request, TxnOffsetCommitRequest):
            if self._call is not None and self._call.name == "offsets":
                self._end_call(self._failure)
        elif isinstance(request, AddPartitionsToTxnRequest):
            self._has_started = True
            self._partitions += request.partitions
            self._new_partitions = [
                new_partition for new_partition in self._new_partitions if new_partition not in request.partitions
            ]
            self._sender.send_ready()
        else:
            self._has_started = True

    def _take_epoch(self, response: Any) -> None:
        self.producer_id, self.producer_epoch = response.producer_id, response.producer_epoch
        self._sender.begin_epoch()

    def _end_transaction(self) -> None:
        """Become ready, after getting the next epoch if a failed batch has left a gap in the sequences."""
        self._has_started = False
        self._partitions.clear()
        if self._sender.gaps:
            self._ask_epoch()
        else:
            self.state = READY
            self._end_call(None)

    def _fail(self, failure: TransactionError) -> None:
        """Enter a state of error. An abortable error changes nothing while the transaction is being aborted."""
        if self.state == FATAL_ERROR or (failure.kind == ABORTABLE and self.state in (ABORTING, ABORTABLE_ERROR)):
            return
        self.state, self._failure = FATAL_ERROR if failure.kind == FATAL else ABORTABLE_ERROR, failure
        self._new_partitions.clear()
        self._requests.clear()
        self._sender.give_up(failure.error, sent_too=failure.kind == FATAL)
        self._end_call(failure)
