"""Loads, unloads and appends to the partitions of __transaction_state (TransactionStateManager).

Every new leader epoch loads the partition again, up to the log end (`LoadingCoordinator`). The ids are served when the
high watermark has reached that offset. Kafka does not wait for that, and so can act on a decision that a later leader
lacks. The end of a load installs what it has read, as in Kafka, but not while a later load of the partition is due.

Memory changes after a record is committed. A failed append leaves the old state in memory, although its record may stay
in the log and count after the next load.

A coordinator that has been replaced may not know it. So before it gives a final answer from memory, such as
PRODUCER_FENCED, it commits a record without effect. Kafka answers at once.

Not modelled: a load that a read error cuts short, unless its directory fails. After a reload, the completion of an
older tombstone can clear another change's pending mark in Kafka, which costs a retry. Kafka also reloads in the
same epoch after its broker has jumped to a snapshot; no harm of that is known.
"""

from collections.abc import Callable
from typing import Any

from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC, group_partition
from fencepost.model.broker.coordinator_loads import Load, LoadingCoordinator
from fencepost.model.broker.coordinator_log import CoordinatorLog
from fencepost.model.broker.transactions.state import (
    DEAD,
    OPTIONAL_FIELDS,
    TransactionalIdState,
    TransactionShard,
    TxnKey,
    TxnValue,
)
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import partition_name
from fencepost.model.protocol.records import Record

#: The answers that depend on the state of an id, and that a client does not retry.
_FINAL = (
    None,
    errors.PRODUCER_FENCED,
    errors.INVALID_PRODUCER_ID_MAPPING,
    errors.INVALID_TXN_STATE,
    errors.TRANSACTION_ABORTABLE,
)


def _coordinator_error(error: str) -> str:
    """Return the error that a client gets for a failed append."""
    has_moved = error in (errors.NOT_LEADER_OR_FOLLOWER, errors.KAFKA_STORAGE_ERROR)
    return errors.NOT_COORDINATOR if has_moved else errors.COORDINATOR_NOT_AVAILABLE


class TransactionStateManager(LoadingCoordinator[TransactionShard]):
    """The partitions of __transaction_state that one broker coordinates."""

    topic = TRANSACTIONS_TOPIC
    read_point = "transaction.log-read"

    def __init__(self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage) -> None:
        stream = node.simulation.streams(f"transaction loads {node.node_id}")
        super().__init__(node, log, config.transaction_state_log_load_buffer_size, stream)
        self._config = config
        self._log = log
        self._image = image

    # --- checks that model/bugs overrides -------------------------------------------------------------------------

    def is_replicated(self, shard: TransactionShard, high_watermark: int) -> bool:
        """Return whether everything that the load has read is committed, so that no later leader can lack it."""
        return high_watermark >= shard.loaded_offset

    def must_confirm_leadership(self) -> bool:
        """Return whether a final answer from memory waits for proof that no other broker has become the coordinator."""
        return True

    def stored(self, value: TxnValue) -> TxnValue:
        """Return what a record holds of a state: all of it (KAFKA-20310, KAFKA-20357)."""
        return value

    def on_failed_append(self, transaction: TransactionalIdState) -> None:
        """End the pending change, so that the id accepts another one (KAFKA-5351, KAFKA-7519)."""
        transaction.pending = None

    # --- PartitionListener ----------------------------------------------------------------------------------------

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        if topic == TRANSACTIONS_TOPIC and partition in self._shards:
            self._observe_state(self._shards[partition])
        super().on_become_leader(topic, partition, leader_epoch)

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        if topic == TRANSACTIONS_TOPIC and leader_epoch is not None and partition in self._shards:
            self._observe_state(self._shards[partition])
        super().on_resign(topic, partition, leader_epoch)

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        if topic == TRANSACTIONS_TOPIC:
            shard = self._shards.get(partition)
            if shard is not None and shard.is_read and not shard.is_loaded:
                self._node.schedule(0, self._serve_if_replicated, shard)

    # --- loading --------------------------------------------------------------------------------------------------

    def _unload(self, shard: TransactionShard, failure: str | None = None) -> None:
        del self._shards[shard.index]
        shard.is_dropped = True
        self.on_unloaded(shard)
        self._observe("txn-coordinator-unloaded", shard)

    def _add_shard(self, partition: int, epoch: int) -> TransactionShard:
        shard = self._shards[partition] = TransactionShard(partition, epoch)
        self._node.at_point("transaction.loading")
        return shard

    def replay(self, shard: TransactionShard, record: Record) -> None:
        assert isinstance(record.key, TxnKey)
        name = record.key.transactional_id
        if isinstance(record.value, TxnValue):
            shard.transactions[name] = TransactionalIdState(shard, name, record.value, True)
        else:
            shard.transactions.pop(name, None)

    def _install(self, load: Load[TransactionShard]) -> None:
        shard = load.shard
        if self._shards.get(shard.index) not in (None, shard):
            if any(self.is_current(later.shard) for later in self.loads_of(shard.index)):
                return
            self._unload(self._shards[shard.index])
        self._shards[shard.index] = shard
        shard.loaded_offset, shard.is_read, shard.is_dropped = load.position, True, False
        self._serve_if_replicated(shard)

    def _serve_if_replicated(self, shard: TransactionShard) -> None:
        if shard.is_dropped or shard.is_loaded:
            return
        _, _, committed = self._log.read_log(
            TRANSACTIONS_TOPIC, shard.index, shard.loaded_offset, 0, "high_watermark", shard.epoch
        )
        if self.is_replicated(shard, committed):
            shard.is_loaded = True
            self._observe(
                "txn-coordinator-loaded",
                shard,
                {"loaded_to": shard.loaded_offset, "log_end_offset": shard.loaded_offset},
            )
            self._observe_state(shard)
            self.on_loaded(shard)
            self._node.at_point("transaction.loaded")

    def on_loaded(self, shard: TransactionShard) -> None:
        """Hook: the partition is now served."""

    def on_unloaded(self, shard: TransactionShard) -> None:
        """Hook: the partition is no longer served in the shard's epoch."""

    # --- looking up -----------------------------------------------------------------------------------------------

    def partition_of(self, transactional_id: str) -> int:
        """Return the partition of __transaction_state that an id belongs to."""
        count = self._image.partition_counts.get(self._image.topics.get(TRANSACTIONS_TOPIC, ""), 0)
        count = count or self._config.transaction_state_log_num_partitions
        return group_partition(transactional_id, count, self._config.coordinator_hash)

    def loaded_shard_of(self, transactional_id: str) -> TransactionShard | str:
        """Return the id's partition if it is served here, else the error."""
        shard = self._shards.get(self.partition_of(transactional_id))
        if shard is None:
            return errors.NOT_COORDINATOR
        return shard if shard.is_loaded else errors.COORDINATOR_LOAD_IN_PROGRESS

    def served(self) -> list[TransactionalIdState]:
        """Return the ids of all loaded partitions."""
        return [
            transaction
            for shard in self._shards.values()
            if shard.is_loaded
            for transaction in shard.transactions.values()
        ]

    @property
    def is_loading(self) -> bool:
        """Whether some partition is not served yet."""
        return not all(shard.is_loaded for shard in self._shards.values())

    # --- appending ------------------------------------------------------------------------------------------------

    def append(
        self, transaction: TransactionalIdState, value: TxnValue, why: str, callback: Callable[..., None], *context: Any
    ) -> None:
        """Mark the change as pending and write it; a tombstone if its state is Dead.

        `callback(error, transaction, *context)` follows once, and without an error the change is then in memory.
        why: the cause, for the history.
        """
        shard, is_tombstone = transaction.shard, value.state == DEAD
        transaction.pending, transaction.is_appending = value.state, True
        offset = self._log.append_records(
            TRANSACTIONS_TOPIC,
            shard.index,
            [(TxnKey(transaction.transactional_id), None if is_tombstone else self.stored(value))],
            shard.epoch,
            self._config.request_timeout_us if is_tombstone else value.timeout_us,
            self._on_appended,
            transaction,
            value,
            callback,
            context,
        )
        if offset < 0:
            return
        transaction.is_last_record = False
        self._node.observe(
            "txn-state-written",
            key=transaction.transactional_id,
            value={
                "state": value.state,
                "partitions": [partition_name(partition) for partition in value.partitions],
                "why": why,
                "timeout_us": value.timeout_us,
                "partition": f"{TRANSACTIONS_TOPIC}-{shard.index}",
                "record_offset": offset,
            },
            producer_id=value.producer_id,
            producer_epoch=value.producer_epoch,
            coordinator_epoch=shard.epoch,
            transaction_version=value.transaction_version,
        )

    def _on_appended(self, error: str | None, base_offset: int, *change: Any) -> None:
        """Finish in an event of its own, because the log may call this before `append` has recorded the write."""
        self._node.schedule(0, self._finish, error, *change)

    def _finish(
        self,
        error: str | None,
        transaction: TransactionalIdState,
        value: TxnValue,
        callback: Callable[..., None],
        context: tuple[Any, ...],
    ) -> None:
        shard, transaction.is_appending = transaction.shard, False
        if error is not None:
            error = _coordinator_error(error)
            self.on_failed_append(transaction)
        elif shard.is_dropped:
            successor = self.loaded_shard_of(transaction.transactional_id)
            error = successor if isinstance(successor, str) else errors.NOT_COORDINATOR
        else:
            transaction.value, transaction.pending = value, None
            transaction.is_last_record, transaction.has_failed_fence = True, False
            if value.state == DEAD:
                del shard.transactions[transaction.transactional_id]
        callback(error, transaction, *context)

    def answer_from_memory(self, transactional_id: str, response: Any, reply: Reply) -> None:
        """Send a response that no append has confirmed. A retriable error needs no confirmation."""
        shard = self.loaded_shard_of(transactional_id)
        if response.error not in _FINAL or isinstance(shard, str) or not self.must_confirm_leadership():
            reply.send(response)
        else:
            self._log.append_records(
                TRANSACTIONS_TOPIC,
                shard.index,
                [(TxnKey(""), None)],
                shard.epoch,
                self._config.request_timeout_us,
                self._on_confirmed,
                response,
                reply,
            )

    @staticmethod
    def _on_confirmed(error: str | None, base_offset: int, response: Any, reply: Reply) -> None:
        reply.send(response if error is None else type(response)(_coordinator_error(error)))

    # --- recording the history ------------------------------------------------------------------------------------

    def observe_derived_state(self) -> None:
        """Record the ids of all served partitions."""
        for shard in self._shards.values():
            self._observe_state(shard)

    def _observe_state(self, shard: TransactionShard) -> None:
        """Record the state of each id. `unsettled` has the ids whose last append is pending or has failed.

        In a later epoch of the replica, the log may have changed.
        """
        if shard.is_loaded and shard.epoch == self._announced[shard.index]:
            ids = [(str(TxnKey(name)), transaction) for name, transaction in shard.transactions.items()]
            self._observe(
                "derived-state",
                shard,
                {
                    "what": "transactions",
                    "unsettled": [name for name, transaction in ids if not transaction.is_last_record],
                    "rows": {
                        f"transaction/{name}": self._row(transaction.value)
                        for name, transaction in ids
                        if transaction.is_last_record
                    },
                },
            )
            self._observe(
                "derived-state",
                shard,
                {
                    "what": "pending changes",
                    "rows": {f"pending/{name}": True for name, transaction in ids if transaction.pending is not None},
                    "source": {
                        f"pending/{name}": True for name, transaction in ids if self.is_in_progress(transaction)
                    },
                },
            )

    def _row(self, value: TxnValue) -> str:
        """Return the state to compare with the log, without the optional fields that this release does not store.

        Their loss shows only when a request needs one after a failover.
        """
        stored = self.stored(value)
        return str(value._replace(**{name: getattr(stored, name) for name in OPTIONAL_FIELDS}))

    def is_in_progress(self, transaction: TransactionalIdState) -> bool:
        """Return whether some work will end the id's pending change. Otherwise that would block the id."""
        return transaction.is_appending

    def _observe(self, f: str, shard: TransactionShard, value: dict[str, Any] | None = None) -> None:
        self._node.observe(f, key=f"{TRANSACTIONS_TOPIC}-{shard.index}", value=value, coordinator_epoch=shard.epoch)
