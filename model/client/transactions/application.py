"""The application that runs the operations `txn` and `init-transactions` of a workload.

A `txn` {key: transactional id, steps, end} is one transaction. `histories.transaction_steps` describes its steps.

`end` is "commit", "abort", or "crash", which leaves the transaction open. The application never looks at the result of
a send. It aborts after an abortable error, and closes the producer after a fatal error or a timeout.

With {output: topic} it is a worker of a consume-transform-produce pipeline, with a consumer of its own. The worker
polls once before its steps, and sends one output for each input together with the offsets. If it does not commit, it
goes back to the committed offsets.

If the client has no producer for the id, it first runs `init-transactions` {key, timeout_us}. If that fails, the
transaction is skipped. A `txn` with {attempts} is run that often, until it commits.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from fencepost.histories.event import FAIL, INFO, OK
from fencepost.histories.partition_names import split_partition
from fencepost.histories.transaction_steps import (
    Flush,
    LoseGroup,
    Pause,
    Poll,
    Send,
    SendOffset,
    SendPositions,
    TransactionStep,
)
from fencepost.histories.workload import Op
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.consumer import Consumer
from fencepost.model.client.operation import Operation
from fencepost.model.client.transactions.failures import ABORTABLE, TRANSACTION_ABORTED, TransactionError
from fencepost.model.client.transactions.producer import TransactionalProducer
from fencepost.model.protocol.group import TopicPartition, partition_name

#: The error of a transaction that the application did not want to commit.
ABORTED = "ABORTED"
#: Each call of the producer ends within max.block.ms. An operation has time for this many calls, and for its pauses.
_CALLS = 6
_POLL_FIELDS = ("output", "group", "topics", "instance", "isolation_level", "restart", "protocol", "assignor")
#: (generation, member id, instance id)
_Membership = tuple[int, str, str | None]
#: Takes a transactional id and a transaction timeout.
_MakeProducer = Callable[[str, int | None], TransactionalProducer]


class _Producer(NamedTuple):
    """An initialised producer. name: unique in the run."""

    name: str
    api: TransactionalProducer


class _Transaction:
    """A `txn` in progress. did: the fields of its completion. waiting: the number of unanswered sends.

    offsets: partition -> (position, leader epoch) after the polled records; inputs: those that have no output yet.
    membership: that of the last poll.
    """

    __slots__ = (
        "consumer",
        "did",
        "error",
        "inputs",
        "is_flushing",
        "membership",
        "offsets",
        "operation",
        "producer",
        "steps",
        "waiting",
    )

    def __init__(self, operation: Operation, producer: TransactionalProducer, consumer: Consumer) -> None:
        self.operation = operation
        self.producer = producer
        self.consumer = consumer
        steps = operation.data.steps
        if operation.data.output:
            steps = [Poll(), *(step for step in steps if not isinstance(step, Poll))]
        self.steps: list[TransactionStep] = [SendPositions(), *reversed(steps)]
        self.did: dict[str, Any] = {"sends": [], "polls": [], "offsets": {}, "end": None}
        self.error: str | None = None
        self.waiting = 0
        self.is_flushing = False
        self.offsets: dict[TopicPartition, tuple[int, int]] = {}
        self.inputs: list[tuple[TopicPartition, int]] = []
        self.membership: _Membership = (-1, "", None)


class TransactionalApplication:
    """The transactions of one queue of a client, one at a time."""

    def __init__(
        self,
        client: ClientProcess,
        consumer: Consumer,
        make_producer: _MakeProducer,
        make_consumer: Callable[[], Consumer],
    ) -> None:
        self._client = client
        self._consumer = consumer
        self._make_producer = make_producer
        self._make_consumer = make_consumer
        self._producers: dict[str, _Producer] = {}
        self.worker: Consumer | None = None
        self._initialising: TransactionalProducer | None = None
        self._open: _Transaction | None = None
        self._failures = 0

    def abandon(self, operation: Operation, error: str) -> None:
        """End the operation because it has timed out, or because the process has stopped."""
        if self._open is not None:
            self._complete(self._open, error, closes=True)
        elif self._initialising is not None:
            self._initialising.close()
            self._client.complete(operation, INFO, None, error)

    # --- initialising ---------------------------------------------------------------------------------------------

    def init_transactions(self, operation: Operation, is_for_txn: bool = False) -> None:
        """Replace the client's producer of the id with a new one. With `bump`, that names the old epoch (KIP-360)."""
        client, key = self._client, operation.data.key
        former = self._producers.pop(key, None)
        if former is not None:
            former.api.close()
        api = self._initialising = self._make_producer(key, operation.data.timeout_us)
        if former is not None and operation.data.bump:
            api.producer_id, api.producer_epoch = former.api.producer_id, former.api.producer_epoch
        name = f"{client.index}.{client.transactional_producers}"
        operation.f = "init-transactions"
        client.invoke(
            operation, key, {"producer": name, "timeout_us": api.timeout_us}, 2 * client.producer_config.max_block_us
        )
        api.init_transactions(self._on_initialised, operation, _Producer(name, api), is_for_txn)

    def _on_initialised(
        self, failure: TransactionError | None, operation: Operation, producer: _Producer, is_for_txn: bool
    ) -> None:
        client, api = self._client, producer.api
        self._initialising = None
        if failure is not None:
            fatal = api.is_fatal
            api.close()
            self._count_failure(operation)
            client.complete(operation, INFO, {"fatal": fatal}, failure.error)
            return
        self._producers[api.transactional_id] = producer
        if is_for_txn:
            client.repeat(operation)
        client.complete(operation, OK, producer_id=api.producer_id, producer_epoch=api.producer_epoch)

    def _count_failure(self, operation: Operation) -> None:
        """Run the operation again if it has attempts left."""
        self._failures += 1
        if self._failures < operation.data.attempts:
            self._client.repeat(operation)
        else:
            self._failures = 0

    # --- the steps ------------------------------------------------------------------------------------------------

    def run(self, operation: Operation) -> None:
        """Run a `txn`."""
        client, data = self._client, operation.data
        producer = self._producers.get(data.key)
        if producer is None:
            self.init_transactions(operation, is_for_txn=True)
            return
        value: dict[str, Any] = {"producer": producer.name}
        if data.group:
            value |= {"group": data.group, **operation.isolation(client.config.isolation_level)}
        if data.output:
            value["transform"] = True
            self.worker = self.worker or self._make_consumer()
        consumer = self.worker if self.worker is not None and data.output else self._consumer
        transaction = self._open = _Transaction(operation, producer.api, consumer)
        pauses_us = sum(step.time_us for step in transaction.steps if isinstance(step, Pause))
        client.invoke(operation, data.key, value, pauses_us + _CALLS * client.producer_config.max_block_us)
        transaction.did["epochs"] = {
            "producer_id": producer.api.producer_id,
            "producer_epoch": producer.api.producer_epoch,
            "transaction_version": producer.api.transaction_version,
        }
        self._continue(producer.api.begin(), transaction)

    def _continue(self, failure: TransactionError | None, transaction: _Transaction) -> None:
        """Run steps until one has to wait."""
        if transaction is not self._open:
            return
        if failure is not None:
            self._on_failure(failure, transaction)
            return
        while transaction.steps:
            if self._step(transaction, transaction.steps.pop()):
                return
        self._end(transaction, transaction.operation.data.end)

    def _step(self, transaction: _Transaction, step: TransactionStep) -> bool:
        """Run one step. Return whether the transaction waits for it."""
        match step:
            case Send(topic, partition, count, is_too_large, key, is_tombstone):
                self._send(
                    transaction,
                    (topic, partition),
                    self._client.new_records(transaction.operation, count, key, is_tombstone),
                    is_too_large,
                )
            case Flush():
                transaction.is_flushing = transaction.waiting > 0
                return transaction.is_flushing
            case Pause(time_us):
                self._client.pauses.append((self._client.now_us, self._client.now_us + time_us))
                self._client.schedule(time_us, self._continue, None, transaction)
            case Poll():
                self._poll(transaction)
            case SendOffset(topic, partition, offset):
                return self._commit_offsets(transaction, {(topic, partition): (offset, -1)}, (-1, "", None))
            case SendPositions():
                return self._send_offsets(transaction)
            case LoseGroup(how) if transaction.consumer.member is not None:
                transaction.consumer.member.close(leave=how == "leave")
                transaction.consumer.member = None
        return isinstance(step, Pause | Poll)

    def _send(self, transaction: _Transaction, to: TopicPartition, records: list[str], too_large: bool = False) -> None:
        did = transaction.did
        first = len(did["sends"])
        did["sends"] += [[partition_name(to), record, None] for record in records]
        if too_large:
            did["unsent"] = [*did.get("unsent", ()), *records]
        transaction.waiting += 1
        transaction.producer.send(
            *to, tuple(records), self._on_sent, transaction, first, len(records), too_large=too_large
        )

    def _on_sent(self, error: str | None, base_offset: int, transaction: _Transaction, first: int, count: int) -> None:
        if transaction is not self._open:
            return
        transaction.waiting -= 1
        if error is None:
            for place in range(count):
                transaction.did["sends"][first + place][2] = base_offset + place
        elif error != TRANSACTION_ABORTED:
            transaction.error = transaction.error or error
        if transaction.is_flushing and not transaction.waiting:
            transaction.is_flushing = False
            self._continue(None, transaction)

    # --- consuming ------------------------------------------------------------------------------------------------

    def _poll(self, transaction: _Transaction) -> None:
        poll = Operation(Op("poll") | transaction.operation.data.only(*_POLL_FIELDS))
        poll.owner = self._on_polled
        transaction.consumer.poll(poll)

    def _on_polled(self, value: dict[str, Any]) -> None:
        transaction = self._open
        if transaction is None:
            return
        records, member = value.get("records"), transaction.consumer.member
        if records and member is not None:
            transaction.did["polls"].append(records)
            membership = (member.generation, member.member_id, member.instance_id)
            if membership != transaction.membership:
                transaction.membership, transaction.offsets = membership, {}
            for name, polled in records.items():
                topic, index = split_partition(name)
                tp = topic, int(index)
                transaction.offsets[tp] = polled[-1][0] + 1, transaction.consumer.read_epochs.read_in(tp)
                if transaction.operation.data.output:
                    transaction.inputs += [(tp, offset) for offset, _ in polled]
        self._continue(None, transaction)

    def _send_offsets(self, transaction: _Transaction) -> bool:
        """Send the outputs, and the offsets with the group metadata (KIP-447). Return whether there are any."""
        data, did = transaction.operation.data, transaction.did
        offsets, transaction.offsets = transaction.offsets, {}
        if not offsets or did["offsets"] or transaction.membership[0] < 0:
            transaction.error = transaction.error or (ABORTED if transaction.inputs else None)
            return False
        for tp in offsets if data.output else ():
            inputs = [offset for source, offset in transaction.inputs if source == tp]
            outputs = self._client.new_records(transaction.operation, len(inputs))
            did.setdefault("inputs", {}).update(
                (output, [partition_name(tp), offset]) for output, offset in zip(outputs, inputs, strict=True)
            )
            self._send(transaction, (data.output, tp[1]), outputs)
        transaction.inputs = []
        return self._commit_offsets(transaction, offsets, self._group_metadata(transaction, set(offsets)))

    def _commit_offsets(
        self, transaction: _Transaction, offsets: dict[TopicPartition, tuple[int, int]], member: _Membership
    ) -> bool:
        """Send the offsets, unless the transaction already has some. Return whether they were sent."""
        if transaction.did["offsets"]:
            return False
        transaction.did["offsets"] = {partition_name(tp): offset for tp, (offset, _) in offsets.items()}
        transaction.producer.send_offsets(
            transaction.operation.data.group,
            tuple((tp, *position) for tp, position in offsets.items()),
            *member,
            self._continue,
            transaction,
        )
        return True

    def _group_metadata(self, transaction: _Transaction, partitions: set[TopicPartition]) -> _Membership:
        """Return what `groupMetadata()` returns. In the consumer protocol, the epoch can rise between two polls.

        An application that has lost one of the partitions keeps the old epoch, so that its commit is refused.
        """
        member, (generation, member_id, instance_id) = transaction.consumer.member, transaction.membership
        if member is not None and member.member_id == member_id and member.positions.keys() >= partitions:
            generation = max(generation, member.generation)
        return generation, member_id, instance_id

    # --- the end --------------------------------------------------------------------------------------------------

    def _end(self, transaction: _Transaction, end: str) -> None:
        if end == "crash":
            self._complete(transaction, ABORTED, closes=True)
            return
        end = "abort" if transaction.inputs else end
        transaction.did["end"] = end
        transaction.did.setdefault("end_us", self._client.now_us)
        call = transaction.producer.commit if end == "commit" else transaction.producer.abort
        call(self._on_ended, transaction)

    def _on_ended(self, failure: TransactionError | None, transaction: _Transaction) -> None:
        if transaction is not self._open:
            return
        if failure is not None:
            self._on_failure(failure, transaction)
        else:
            self._complete(transaction, None if transaction.did["end"] == "commit" else ABORTED, closes=False)

    def _on_failure(self, failure: TransactionError, transaction: _Transaction) -> None:
        if failure.kind == ABORTABLE and transaction.did["end"] != "abort":
            transaction.error = transaction.error or failure.error
            self._end(transaction, "abort")
            return
        if transaction.producer.is_fatal:
            transaction.error = failure.error
        self._complete(transaction, failure.error, closes=True)

    def _complete(self, transaction: _Transaction, error: str | None, closes: bool) -> None:
        """Record the outcome of a `txn`: `ok`, `fail`, or `info` if a commit was sent and not confirmed.

        error: None if it has committed.
        closes: also close the producer, so that the next `txn` needs a new one.
        """
        operation, producer, did = transaction.operation, transaction.producer, transaction.did
        self._open = None
        type_ = OK if error is None else INFO if producer.commit_sent and did["end"] is not None else FAIL
        if producer.is_fatal:
            did["fatal"] = True
        if closes:
            self._producers.pop(producer.transactional_id).api.close()
        member = transaction.consumer.member
        if type_ != OK and member is not None and operation.data.output:
            member.positions.clear()
            if operation.data.end == "crash":
                transaction.consumer.forget()
        if type_ == OK:
            self._failures = 0
        else:
            self._count_failure(operation)
        epochs = did.pop("epochs")
        self._client.complete(operation, type_, did, error and (transaction.error or error), **epochs)
