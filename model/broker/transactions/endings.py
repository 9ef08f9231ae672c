"""The ways in which a transaction ends: EndTxn, a fence, a timeout; and the expiry of ids (TransactionCoordinator).

The response to EndTxn is sent when Prepare* is committed, before any marker. The request's version chooses the
protocol. The coordinator's own aborts use the cluster's transaction.version.

In protocol version 1 all transactions of a producer have the same epoch, so a late EndTxn ends the wrong one
(KAFKA-17754). In version 2 every decision raises the epoch, and a request with the epoch before is a retry (KIP-890).
So after a timeout the producer's abort succeeds, and its commit gets PRODUCER_FENCED (KAFKA-20785).

A timeout finds and aborts a transaction in one step. Kafka takes two, and does not check the age again, so it can fence
a transaction that has begun in between. Atomicity holds then too.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.broker.coordinator_log import CoordinatorLog
from fencepost.model.broker.producer_ids import ProducerIdManager
from fencepost.model.broker.transactions.marker_channel import MarkerChannel
from fencepost.model.broker.transactions.state import (
    COMPLETE_ABORT,
    COMPLETE_COMMIT,
    COMPLETED,
    DEAD,
    EMPTY,
    ONGOING,
    PREPARE_COMMIT,
    PREPARED,
    TransactionalIdState,
    TransactionShard,
    TxnValue,
)
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.transaction import EndTxnRequest, EndTxnResponse

#: The causes of the coordinator's own aborts, as the history names them.
FENCE, TIMEOUT = "fence", "timeout"


class TransactionEndings(MarkerChannel):
    """Decides the transactions of the loaded partitions."""

    def __init__(
        self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage, ids: ProducerIdManager
    ) -> None:
        super().__init__(node, config, log, image)
        self._producer_ids = ids
        self._has_timers = False
        self._version = max(1, config.transaction_version)

    # --- checks that model/bugs overrides -------------------------------------------------------------------------

    def is_busy_before_epoch_check(self, transaction: TransactionalIdState) -> bool:
        """Return whether an EndTxn of version 2 must wait. It may have the epoch after a pending one (KAFKA-18464)."""
        return transaction.pending is not None

    def raises_epoch_to_fence(self, why: str) -> bool:
        """Return whether an abort of version 1 by the coordinator fences the producer (KAFKA-5231, KAFKA-6119)."""
        return True

    def has_raised_epoch(self, transaction: TransactionalIdState) -> bool:
        """Return whether an earlier, failed attempt to fence has already raised the epoch in memory (KAFKA-9666)."""
        return transaction.has_failed_fence

    def can_end_in_next_epoch(self, value: TxnValue) -> bool:
        """Return whether a decision that raises the epoch is possible: always, even in the highest epoch."""
        return True

    def rotates_producer_id(self, why: str) -> bool:
        """Return whether a decision that uses the highest epoch gives the id a new producer id (KAFKA-20090)."""
        return True

    # --- EndTxn ---------------------------------------------------------------------------------------------------

    def find(self, transactional_id: str) -> TransactionalIdState | str:
        """Return the state of a known id that is served here, else the error."""
        if not transactional_id:
            return errors.INVALID_REQUEST
        shard = self.loaded_shard_of(transactional_id)
        if isinstance(shard, str):
            return shard
        return shard.transactions.get(transactional_id) or errors.INVALID_PRODUCER_ID_MAPPING

    def is_exhausted(self, epoch: int) -> bool:
        """Return whether a producer can get no higher epoch. The highest one is kept for a marker."""
        return epoch >= self._config.max_producer_epoch - 1

    def handle_end_txn(self, request: EndTxnRequest, reply: Reply) -> None:
        """Handle EndTxn."""
        transaction = self.find(request.transactional_id)
        if isinstance(transaction, str):
            self.answer_from_memory(request.transactional_id, EndTxnResponse(transaction), reply)
            return
        check = self._check_version_2 if request.transaction_version >= 2 else self._check_version_1
        response = check(transaction, request)
        if response is None:
            self._decide(
                transaction, request.commit, request.transaction_version, "end", self._answer_end, request, reply
            )
        else:
            self.answer_from_memory(request.transactional_id, response, reply)

    @staticmethod
    def _check_version_1(transaction: TransactionalIdState, request: EndTxnRequest) -> EndTxnResponse | None:
        """Return the response, or None if the request decides the transaction."""
        value = transaction.value
        if value.producer_id != request.producer_id:
            return EndTxnResponse(errors.INVALID_PRODUCER_ID_MAPPING)
        if value.producer_epoch != request.producer_epoch:
            return EndTxnResponse(errors.PRODUCER_FENCED)
        if transaction.pending is not None:
            return EndTxnResponse(errors.CONCURRENT_TRANSACTIONS)
        return None if value.state == ONGOING else EndTxnResponse(_retry_error(value, request.commit))

    def _check_version_2(self, transaction: TransactionalIdState, request: EndTxnRequest) -> EndTxnResponse | None:
        """Return the response, or None if the request decides the transaction, which may be empty."""
        value, epoch = transaction.value, request.producer_epoch
        if self.is_busy_before_epoch_check(transaction):
            return EndTxnResponse(errors.CONCURRENT_TRANSACTIONS)
        has_rotated = (
            request.producer_id == value.previous_producer_id
            and value.producer_epoch == 0
            and epoch == self._config.max_producer_epoch - 1
        )
        if value.producer_id != request.producer_id and not has_rotated:
            return EndTxnResponse(errors.INVALID_PRODUCER_ID_MAPPING)
        is_retry = value.state in (*PREPARED, *COMPLETED) and (has_rotated or epoch == value.producer_epoch - 1)
        if not is_retry and (epoch != value.producer_epoch or value.state in PREPARED):
            return EndTxnResponse(errors.PRODUCER_FENCED)
        if transaction.pending is not None:
            return EndTxnResponse(errors.CONCURRENT_TRANSACTIONS)
        if not is_retry:
            return EndTxnResponse(errors.INVALID_TXN_STATE) if request.commit and value.state != ONGOING else None
        if request.commit and value.state == COMPLETE_ABORT:
            return EndTxnResponse(self.error_of_commit_after_abort())
        error = _retry_error(value, request.commit)
        return EndTxnResponse(error) if error else EndTxnResponse(None, value.producer_id, value.producer_epoch)

    def error_of_commit_after_abort(self) -> str:
        """Return the error of a commit whose transaction the coordinator has aborted, such as after its timeout."""
        return errors.PRODUCER_FENCED

    @staticmethod
    def _answer_end(error: str | None, following: TxnValue, request: EndTxnRequest, reply: Reply) -> None:
        if error is None and request.transaction_version >= 2:
            reply.send(EndTxnResponse(None, following.producer_id, following.producer_epoch))
        else:
            reply.send(EndTxnResponse(error))

    # --- the decision ---------------------------------------------------------------------------------------------

    def _decide(
        self,
        transaction: TransactionalIdState,
        commit: bool,
        version: int,
        why: str,
        then: Callable[..., None],
        *args: Any,
    ) -> None:
        """Write Prepare* and start the markers. Call `then(error, the state after the transaction, *args)`."""
        value, next_id = transaction.value, -1
        if version >= 2 and not self.can_end_in_next_epoch(value):
            then(errors.UNKNOWN_SERVER_ERROR, value, *args)
            return
        if version >= 2 and self.is_exhausted(value.producer_epoch) and self.rotates_producer_id(why):
            next_id = self._producer_ids.take()
            if next_id < 0:
                then(errors.COORDINATOR_LOAD_IN_PROGRESS, value, *args)
                return
        prepared = value.prepared(commit, version, next_id, self._node.wall_us)
        self.append(transaction, prepared, why, self._on_decided, why != "end" and version < 2, then, args)
        self._node.at_point("transaction.prepare-appended")

    def _on_decided(
        self,
        error: str | None,
        transaction: TransactionalIdState,
        is_old_fence: bool,
        then: Callable[..., None],
        args: tuple[Any, ...],
    ) -> None:
        if error is None:
            then(None, self.complete(transaction).completed, *args)
            self._node.at_point("transaction.decided")
        else:
            transaction.has_failed_fence |= is_old_fence
            then(error, transaction.value, *args)

    def fence(self, transaction: TransactionalIdState, why: str, then: Callable[..., None], *args: Any) -> None:
        """Abort an ongoing transaction in the next epoch, and call `then` as `_decide` does.

        In protocol version 1 the epoch is raised in memory before the append, and stays raised if that fails.
        """
        value = transaction.value
        if not self.can_end_in_next_epoch(value):
            then(errors.UNKNOWN_SERVER_ERROR, value, *args)
            return
        if self._version < 2 and self.raises_epoch_to_fence(why) and not self.has_raised_epoch(transaction):
            epoch = min(value.producer_epoch + 1, self._config.max_producer_epoch)
            transaction.value, transaction.is_last_record = value._replace(producer_epoch=epoch, last_epoch=-1), False
        self._decide(transaction, False, self._version, why, then, *args)

    # --- periodic work --------------------------------------------------------------------------------------------

    def on_loaded(self, shard: TransactionShard) -> None:
        super().on_loaded(shard)
        if not self._has_timers:
            self._has_timers = True
            self._node.schedule(self._config.transaction_abort_interval_us, self._abort_timed_out)
            self._node.schedule(self._config.transaction_expiry_interval_us, self._expire_ids)

    def _abort_timed_out(self) -> None:
        """Abort the ongoing transactions that are older than their timeout. Prepare* never times out."""
        self._node.schedule(self._config.transaction_abort_interval_us, self._abort_timed_out)
        for transaction in self._idle((ONGOING,)):
            if transaction.value.start_us + transaction.value.timeout_us < self._node.wall_us:
                self.fence(transaction, TIMEOUT, _ignore)
                self._node.at_point("transaction.timed-out")

    def _expire_ids(self) -> None:
        """Write tombstones for the ids without a change for transactional.id.expiration.ms."""
        self._node.schedule(self._config.transaction_expiry_interval_us, self._expire_ids)
        for transaction in self._idle((EMPTY, *COMPLETED)):
            if transaction.value.update_us + self._config.transactional_id_expiration_us <= self._node.wall_us:
                self.append(transaction, transaction.value._replace(state=DEAD), "expired", _ignore)
                self._node.at_point("transaction.expiring")

    def _idle(self, states: tuple[str, ...]) -> list[TransactionalIdState]:
        return [served for served in self.served() if served.pending is None and served.value.state in states]


def _retry_error(value: TxnValue, commit: bool) -> str | None:
    """Return the error for an EndTxn that finds no ongoing transaction, or None if it repeats the last decision."""
    if value.state == EMPTY or commit != (value.state in (PREPARE_COMMIT, COMPLETE_COMMIT)):
        return errors.INVALID_TXN_STATE
    return errors.CONCURRENT_TRANSACTIONS if value.state in PREPARED else None


def _ignore(*outcome: object) -> None:
    """Periodic work needs no outcome, because the next round repeats what has failed."""
