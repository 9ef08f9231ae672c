"""The transaction coordinator: handles requests for the ids whose partition of __transaction_state this broker leads.

`TransactionStateManager` loads and writes the state, `MarkerChannel` sends markers, and `TransactionEndings` decides
transactions. This module gives producers their epochs and adds partitions. The broker has authorised each request.

The checks are in the order of Kafka 4.x. In 3.9, AddPartitionsToTxn checks the epoch before a pending change.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.broker.transactions.endings import FENCE, TransactionEndings
from fencepost.model.broker.transactions.state import ONGOING, PREPARED, TransactionalIdState, TxnValue
from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import InitProducerIdRequest, InitProducerIdResponse
from fencepost.model.protocol.group import partition_name
from fencepost.model.protocol.transaction import AddPartitionsToTxnRequest, AddPartitionsToTxnResponse


class TransactionCoordinator(TransactionEndings):
    """All transactional ids that one broker coordinates."""

    def describe(self) -> dict[str, Any]:
        """The ids that are served here, as plain data."""
        return {
            served.transactional_id: {
                "state": served.value.state,
                "pending": served.pending,
                "producer_id": served.value.producer_id,
                "producer_epoch": served.value.producer_epoch,
                "coordinator_epoch": served.shard.epoch,
                "partitions": [partition_name(partition) for partition in served.value.partitions],
            }
            for served in self.served()
        }

    # --- InitProducerId -------------------------------------------------------------------------------------------

    def handle_init_producer_id(self, request: InitProducerIdRequest, reply: Reply) -> None:
        """Handle InitProducerId with a transactional id. An ongoing transaction is aborted, and the sender retries."""
        transaction = self._find_or_create(request)
        if isinstance(transaction, str):
            reply.send(InitProducerIdResponse(transaction))
        elif (error := self._init_error(transaction, request)) is not None:
            self.answer_from_memory(transaction.transactional_id, InitProducerIdResponse(error), reply)
        elif transaction.value.state == ONGOING:
            self.fence(transaction, FENCE, self._answer_fence, reply)
            self._node.at_point("transaction.fencing")
        elif isinstance(value := self._next_epoch(transaction.value, request), str):
            self.answer_from_memory(transaction.transactional_id, InitProducerIdResponse(value), reply)
        else:
            self.append(transaction, value, "init" if request.producer_id < 0 else "bump", self._answer_init, reply)
            self._node.at_point("transaction.epoch-appended")

    def _find_or_create(self, request: InitProducerIdRequest) -> TransactionalIdState | str:
        """Return the id's state or an error. A new id has epoch -1, and is only in memory."""
        name = request.transactional_id
        if not name:
            return errors.INVALID_REQUEST
        if not 0 < request.transaction_timeout_us <= self._config.transaction_max_timeout_us:
            return errors.INVALID_TRANSACTION_TIMEOUT
        shard = self.loaded_shard_of(name)
        if isinstance(shard, str):
            return shard
        if name not in shard.transactions:
            producer_id = self._producer_ids.take()
            if producer_id < 0:
                return errors.COORDINATOR_LOAD_IN_PROGRESS
            value = TxnValue(producer_id, -1, request.transaction_timeout_us, update_us=self._node.wall_us)
            shard.transactions[name] = TransactionalIdState(shard, name, value, False)
        return shard.transactions[name]

    def _init_error(self, transaction: TransactionalIdState, request: InitProducerIdRequest) -> str | None:
        value = transaction.value
        if transaction.pending is not None:
            return errors.CONCURRENT_TRANSACTIONS
        has_rotated = request.producer_id == value.previous_producer_id and self.is_exhausted(request.producer_epoch)
        if request.producer_id not in (-1, value.producer_id) and value.producer_epoch >= 0 and not has_rotated:
            return errors.PRODUCER_FENCED
        return errors.CONCURRENT_TRANSACTIONS if value.state in PREPARED else None

    def _next_epoch(self, value: TxnValue, request: InitProducerIdRequest) -> TxnValue | str:
        """Return the state with the sender's next epoch, or an error. A retry gets the same epoch again (KIP-360)."""
        held, producer_id, epoch = request.producer_epoch, value.producer_id, value.producer_epoch
        last_epoch = epoch if held >= 0 else -1
        if held not in (-1, epoch) and epoch >= 0:
            if held != value.last_epoch:
                return errors.PRODUCER_FENCED
            last_epoch = held
        elif self.is_exhausted(epoch):
            producer_id, epoch = self._producer_ids.take(), 0
            if producer_id < 0:
                return errors.COORDINATOR_LOAD_IN_PROGRESS
        else:
            epoch += 1
        timeout_us = request.transaction_timeout_us
        following = value.initialised(producer_id, epoch, last_epoch, timeout_us, self._node.wall_us)
        if following.previous_producer_id not in (-1, value.producer_id) and not self.retry_keeps_previous_id():
            return following._replace(previous_producer_id=-1)
        return following

    def retry_keeps_previous_id(self) -> bool:
        """Return whether a retry of the InitProducerId that got a new producer id leaves room for another retry."""
        return True

    @staticmethod
    def _answer_fence(error: str | None, following: TxnValue, reply: Reply) -> None:
        reply.send(InitProducerIdResponse(error or errors.CONCURRENT_TRANSACTIONS))

    def _answer_init(self, error: str | None, transaction: TransactionalIdState, reply: Reply) -> None:
        if error is None:
            value = transaction.value
            reply.send(InitProducerIdResponse(None, value.producer_id, value.producer_epoch, self._version))
        else:
            reply.send(InitProducerIdResponse(error))

    # --- AddPartitionsToTxn ---------------------------------------------------------------------------------------

    def add_partitions(
        self, request: AddPartitionsToTxnRequest, response: Callable[[str | None], Any], reply: Reply
    ) -> None:
        """Add the partitions to the transaction, which this begins if none is ongoing. Answer `response(error)`."""
        transaction = self.find(request.transactional_id)
        if isinstance(transaction, str):
            self.answer_from_memory(request.transactional_id, response(transaction), reply)
            return
        value = transaction.value
        error = errors.CONCURRENT_TRANSACTIONS if transaction.pending is not None else _producer_error(value, request)
        if error is not None:
            self.answer_from_memory(request.transactional_id, response(error), reply)
        elif value.state == ONGOING and set(request.partitions).issubset(value.partitions):
            reply.send(response(None))
        else:
            added = value.with_partitions(request.partitions, request.transaction_version, self._node.wall_us)
            self.append(transaction, added, "add", self._answer_add, response, reply)
            self._node.at_point("transaction.partitions-appended")

    @staticmethod
    def _answer_add(
        error: str | None, transaction: TransactionalIdState, response: Callable[[str | None], Any], reply: Reply
    ) -> None:
        reply.send(response(error))

    def verify_partitions(self, request: AddPartitionsToTxnRequest, reply: Reply) -> None:
        """Answer whether the partitions are in the ongoing transaction. A pending change is ignored (KAFKA-14904)."""
        transaction = self.find(request.transactional_id)
        error = transaction if isinstance(transaction, str) else _producer_error(transaction.value, request)
        if error is not None or isinstance(transaction, str):
            self.answer_from_memory(request.transactional_id, AddPartitionsToTxnResponse(error), reply)
            return
        missing = {
            partition: errors.TRANSACTION_ABORTABLE
            for partition in request.partitions
            if partition not in transaction.value.partitions
        }
        if missing:
            response = AddPartitionsToTxnResponse(errors.TRANSACTION_ABORTABLE, missing)
            self.answer_from_memory(request.transactional_id, response, reply)
        else:
            reply.send(AddPartitionsToTxnResponse(None))


def _producer_error(value: TxnValue, request: AddPartitionsToTxnRequest) -> str | None:
    """Return why the sender can have no ongoing transaction, or None."""
    if value.producer_id != request.producer_id:
        return errors.INVALID_PRODUCER_ID_MAPPING
    if value.producer_epoch != request.producer_epoch:
        return errors.PRODUCER_FENCED
    return errors.CONCURRENT_TRANSACTIONS if value.state in PREPARED else None
