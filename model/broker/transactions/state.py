"""The state of a transactional id, in memory and in __transaction_state (TransactionMetadata, TransactionLog).

    Empty -> Ongoing -> PrepareCommit -> CompleteCommit -> Ongoing, or Empty with a new epoch
                     -> PrepareAbort  -> CompleteAbort  -> the same

A committed Prepare* record is the decision. In protocol version 2, Empty and Complete* can also go to PrepareAbort.

Not modelled: two-phase commit (KIP-939). Kafka's PrepareEpochFence is never stored, and here it is no state.
"""

from dataclasses import dataclass
from typing import NamedTuple

from fencepost.histories.group_partitions import escaped
from fencepost.model.protocol.group import TopicPartition, partition_name

EMPTY, ONGOING = "Empty", "Ongoing"
PREPARE_COMMIT, PREPARE_ABORT = "PrepareCommit", "PrepareAbort"
COMPLETE_COMMIT, COMPLETE_ABORT = "CompleteCommit", "CompleteAbort"
#: The state of a tombstone.
DEAD = "Dead"
PREPARED = (PREPARE_COMMIT, PREPARE_ABORT)
COMPLETED = (COMPLETE_COMMIT, COMPLETE_ABORT)


class TxnKey(NamedTuple):
    """The key of a record in __transaction_state."""

    transactional_id: str

    def __str__(self) -> str:
        return escaped(self.transactional_id)


#: The fields of a `TxnValue` that some releases keep only in memory (KAFKA-20310, KAFKA-20357).
OPTIONAL_FIELDS = ("last_epoch", "previous_producer_id", "next_producer_id")


class TxnValue(NamedTuple):
    """The value of a record in __transaction_state.

    start_us, update_us: when the transaction added its first partition, and the last change; by the wall clock.
    transaction_version: the protocol of the request that caused the change.
    last_epoch: the epoch that the producer had before it asked for this one, or -1. It identifies a retry.
    previous_producer_id: the id whose epochs were used up, until the first transaction of the new id begins.
    next_producer_id: in Prepare*, the id that replaces the present one when the transaction is complete.
    """

    producer_id: int
    producer_epoch: int
    timeout_us: int
    state: str = EMPTY
    partitions: tuple[TopicPartition, ...] = ()
    start_us: int = -1
    update_us: int = 0
    transaction_version: int = 1
    last_epoch: int = -1
    previous_producer_id: int = -1
    next_producer_id: int = -1

    def __str__(self) -> str:
        optional = (
            ("last epoch", self.last_epoch),
            ("previous id", self.previous_producer_id),
            ("next id", self.next_producer_id),
        )
        details = "".join(f", {name} {number}" for name, number in optional if number >= 0)
        partitions = "+".join(map(partition_name, self.partitions))
        return f"{self.state}[{partitions}]({self.producer_id}/{self.producer_epoch}{details} at {self.update_us})"

    def initialised(self, producer_id: int, epoch: int, last_epoch: int, timeout_us: int, now_us: int) -> TxnValue:
        """Return the state after InitProducerId."""
        if producer_id != self.producer_id:
            previous_id = self.producer_id
        else:
            previous_id = self.previous_producer_id if epoch == self.producer_epoch else -1
        return TxnValue(
            producer_id, epoch, timeout_us, EMPTY, (), -1, now_us, self.transaction_version, last_epoch, previous_id
        )

    def with_partitions(self, partitions: tuple[TopicPartition, ...], version: int, now_us: int) -> TxnValue:
        """Return the state after AddPartitionsToTxn. The first such request begins the transaction."""
        return self._replace(
            state=ONGOING,
            partitions=tuple(sorted({*self.partitions, *partitions})),
            update_us=now_us,
            start_us=self.start_us if self.state == ONGOING else now_us,
            transaction_version=version,
            previous_producer_id=-1,
        )

    def prepared(self, commit: bool, version: int, next_producer_id: int, now_us: int) -> TxnValue:
        """Return the state with the decision. In protocol version 2 it has the next epoch."""
        value = self._replace(
            state=PREPARE_COMMIT if commit else PREPARE_ABORT,
            update_us=now_us,
            transaction_version=version,
            start_us=self.start_us if self.state == ONGOING else now_us,
            previous_producer_id=-1,
            next_producer_id=next_producer_id,
        )
        if version < 2:
            return value
        return value._replace(producer_epoch=self.producer_epoch + 1, last_epoch=self.producer_epoch)

    def completed(self, now_us: int) -> TxnValue:
        """Return the state after all markers of a Prepare* are written."""
        value = self._replace(
            state=COMPLETE_COMMIT if self.state == PREPARE_COMMIT else COMPLETE_ABORT, partitions=(), update_us=now_us
        )
        if self.next_producer_id < 0:
            return value
        return value._replace(
            producer_id=self.next_producer_id,
            producer_epoch=0,
            previous_producer_id=self.producer_id,
            next_producer_id=-1,
        )


@dataclass(slots=True, eq=False)
class TransactionalIdState:
    """A transactional id in the coordinator's memory. `value` changes when the record of a change is committed.

    pending: the state of the change in progress. There is at most one, and others get CONCURRENT_TRANSACTIONS.
    has_failed_fence: `value` has a raised epoch, but the abort with that epoch could not be written.
    is_last_record: `value` is the id's last record in the log. A failed append may leave a later one there.
    is_appending: an append has not ended yet.
    is_marker_fenced: a partition has refused a marker because of a newer epoch. The id waits for the next load.
    """

    shard: TransactionShard
    transactional_id: str
    value: TxnValue
    is_last_record: bool
    pending: str | None = None
    has_failed_fence: bool = False
    is_appending: bool = False
    is_marker_fenced: bool = False


class TransactionShard:
    """One partition of __transaction_state in one coordinator epoch, which is the partition's leader epoch.

    loaded_offset: the offset after the last record that the load has read.
    is_read: the load has reached the log end. is_loaded: the ids are served.
    is_dropped: a later epoch or a resignation has replaced it.
    """

    __slots__ = ("epoch", "index", "is_dropped", "is_loaded", "is_read", "loaded_offset", "transactions")

    def __init__(self, index: int, epoch: int) -> None:
        self.index = index
        self.epoch = epoch
        self.loaded_offset = 0
        self.is_read = self.is_loaded = self.is_dropped = False
        self.transactions: dict[str, TransactionalIdState] = {}
