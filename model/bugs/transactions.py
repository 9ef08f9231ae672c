"""Known bugs of the transaction coordinator, of offsets in transactions, and of the transactional producer."""

from collections.abc import Sequence
from functools import partial

from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.broker.transactions.coordinator import TransactionCoordinator
from fencepost.model.broker.transactions.endings import FENCE, TIMEOUT
from fencepost.model.broker.transactions.marker_channel import Completion
from fencepost.model.broker.transactions.state import DEAD, TransactionalIdState, TransactionShard, TxnValue
from fencepost.model.bugs.affected import Affected, Condition, Product
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.client.transactions.producer import TransactionalProducer
from fencepost.model.configuration.known import TRANSACTION_VERSION
from fencepost.model.kernel.patches import changes_state
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import OffsetCommitRequest, TopicPartition


class TimeoutKeepsEpoch(TransactionCoordinator):
    """The abort after a timeout has the producer's own epoch."""

    def raises_epoch_to_fence(self, why: str) -> bool:
        return why != TIMEOUT and super().raises_epoch_to_fence(why)


class TakeoverKeepsEpoch(TransactionCoordinator):
    """The abort for a successor's InitProducerId has the predecessor's epoch."""

    def raises_epoch_to_fence(self, why: str) -> bool:
        return why != FENCE and super().raises_epoch_to_fence(why)


class StorageErrorIsFinal(TransactionCoordinator):
    """A marker that gets KAFKA_STORAGE_ERROR is not sent again."""

    def is_marker_retriable(self, error: str) -> bool:
        return error != errors.KAFKA_STORAGE_ERROR and super().is_marker_retriable(error)


class PendingAfterFailedAppend(TransactionCoordinator):
    """The change of a request stays pending after its append has failed."""

    def on_failed_append(self, transaction: TransactionalIdState) -> None:
        if transaction.pending == DEAD:
            super().on_failed_append(transaction)


class PendingAfterFailedExpiry(TransactionCoordinator):
    """The expiry of an id stays pending after the append of its tombstone has failed."""

    def on_failed_append(self, transaction: TransactionalIdState) -> None:
        if transaction.pending != DEAD:
            super().on_failed_append(transaction)


class CannotRaiseHighestEpoch(TransactionCoordinator):
    """An attempt to raise the highest epoch throws, as it did up to Kafka 4.2."""

    def can_end_in_next_epoch(self, value: TxnValue) -> bool:
        return value.producer_epoch < self._config.max_producer_epoch


class RaisesEpochAtEveryFence(TransactionCoordinator):
    """Every attempt to fence raises the epoch in memory, even if the attempt before could not be written."""

    def has_raised_epoch(self, transaction: TransactionalIdState) -> bool:
        return False


class CancelsMarkersById(TransactionCoordinator):
    """A cancellation removes whatever markers the transactional id has pending."""

    def cancel(self, completion: Completion) -> None:
        self.completions.pop(completion.transaction.transactional_id, None)


class ChecksEpochFirst(TransactionCoordinator):
    """An EndTxn of version 2 is checked against the stored epoch while a change is pending."""

    def is_busy_before_epoch_check(self, transaction: TransactionalIdState) -> bool:
        return False


class NoRotationOnFence(TransactionCoordinator):
    """Only a client's own EndTxn gives the id a new producer id."""

    def rotates_producer_id(self, why: str) -> bool:
        return why not in (FENCE, TIMEOUT)


class ForgetsRotation(TransactionCoordinator):
    """The previous and the next producer id are not written."""

    def stored(self, value: TxnValue) -> TxnValue:
        return super().stored(value)._replace(previous_producer_id=-1, next_producer_id=-1)


class ForgetsLastEpoch(TransactionCoordinator):
    """The last epoch is not written."""

    def stored(self, value: TxnValue) -> TxnValue:
        return super().stored(value)._replace(last_epoch=-1)


class RetryForgetsPreviousId(TransactionCoordinator):
    """Each InitProducerId overwrites the previous producer id, even a retry."""

    def retry_keeps_previous_id(self) -> bool:
        return False


class ServesUnreplicatedState(TransactionCoordinator):
    """A partition is served as soon as it is read."""

    def is_replicated(self, shard: TransactionShard, high_watermark: int) -> bool:
        return True


class AnswersFromMemory(TransactionCoordinator):
    """A coordinator answers at once whatever needs no write."""

    def must_confirm_leadership(self) -> bool:
        return False


class TakesCommitForRetry(TransactionCoordinator):
    """A commit with the epoch before the coordinator's abort counts as a retry with the wrong decision."""

    def error_of_commit_after_abort(self) -> str:
        return errors.INVALID_TXN_STATE


class SkipsLeaderlessPartitions(TransactionCoordinator):
    """A partition without a leader counts as deleted."""

    def needs_marker(self, topic: str, state: PartitionRegistration | None) -> bool:
        return (state is None or state.leader >= 0) and super().needs_marker(topic, state)


class FetchIgnoresPending(GroupCoordinator):
    """A fetch of stable offsets never gets UNSTABLE_OFFSET_COMMIT."""

    def pending_partitions(
        self, shard: GroupPartition, group_id: str, partitions: Sequence[TopicPartition]
    ) -> tuple[TopicPartition, ...]:
        return ()


class UnfencedTransactionalCommit(GroupCoordinator):
    """A TxnOffsetCommit is accepted from any member and generation."""

    def transactional_commit_error(self, group: AnyGroup | None, request: OffsetCommitRequest) -> str | None:
        return None


class TransactionWins(GroupCoordinator):
    """A COMMIT marker installs its offsets even over later commits."""

    def is_superseded(self, record_offset: int, present_record_offset: int) -> bool:
        return False


class AppliesMarkerLater(GroupCoordinator):
    """A marker is applied on a background thread, which may be busy until after the response."""

    def on_marker_appended(self, shard: GroupPartition, marker_offset: int, producer_id: int, committed: bool) -> None:
        self._node.schedule(self._handover_us(), self.apply_marker, shard, marker_offset, producer_id, committed)


class UnconfirmedOffsetFetch(GroupCoordinator):
    """A fetch of stable offsets waits only for the writes that are already in progress."""

    @changes_state
    def begin_confirmation(self, shard: GroupPartition) -> bool:
        return True


class IgnoresRejectedSend(TransactionalProducer):
    """A send that fails before it is batched fails only its own callback."""

    def fails_on_rejected_send(self) -> bool:
        return False


_bug = partial(KnownBug, workload="transactions")
_ATOMICITY, _ENDS, _HANGING = "TxnAtomicity", "TxnEventuallyEnds", "NoHangingTransaction"
_SPURIOUS, _STABLE, _ONCE = "NoSpuriousFatalError", "StableOffsetFetch", "ExactlyOnceTransform"
_INDEX = "IndexMatchesSource"
_VERSION_1 = ((TRANSACTION_VERSION, "1"),)
_FEW_EPOCHS = (("fencepost.producer.epoch.max", "4"),)


class AwaitsDeletedPartition(TransactionCoordinator):
    """A marker for a deleted topic waits until its partition has a leader."""

    def is_deleted(self, topic: str) -> bool:
        return False


BUGS: tuple[KnownBug, ...] = (
    _bug(
        "KAFKA-17754",
        "any",
        "In protocol version 1, a delayed EndTxn ends the next transaction. All transactions of a producer have the "
        "same epoch, so the coordinator cannot distinguish them. Writes are lost, aborted or torn.",
        "Jepsen, Bufstream 0.1.0; KIP-890",
        (_ATOMICITY, "NoAbortedRead"),
        (),
        kafka_config=_VERSION_1,
        releases=Affected(
            first="0.11",
            seen=("4.4.0",),
            is_reported=True,
            is_always_on=True,
            note="Protocol version 1: all brokers and clients before 4.0, and older clients on any broker.",
        ),
        condition=Condition.OLD_TRANSACTIONS,
        harm="a late EndTxn of protocol version 1 ends the next transaction",
        workaround="use transaction protocol 2",
        stake=Stake.ATOMICITY,
        trigger="In protocol version 1, a coordinator decides on an EndTxn that a later one had overtaken, or a leader "
        "appends such a marker of a completed transaction. It concerns the transaction that this ends, and the "
        "rest of it.",
    ),
    _bug(
        "KAFKA-6119",
        "any",
        "A timeout aborts a transaction without fencing its producer. The producer commits the rest as if it were the "
        "whole.",
        "commit 501a5e26270",
        (_ATOMICITY,),
        (TimeoutKeepsEpoch,),
        kafka_config=_VERSION_1,
        releases=Affected(first="0.11", fixed=("0.11.0.2", "1.0.0")),
        condition=Condition.TRANSACTIONS,
    ),
    _bug(
        "KAFKA-5231",
        "any",
        "A successor aborts a transaction without fencing its producer. That producer can commit the rest before the "
        "successor retries.",
        "commit c64cfd2e2bf",
        (_ATOMICITY,),
        (TakeoverKeepsEpoch,),
        kafka_config=_VERSION_1,
        releases=Affected(note="Before 0.11.0.0 was released."),
    ),
    _bug(
        "KAFKA-9749",
        "any",
        "A marker that meets a failed disk is never sent again. The id stays blocked until its coordinator moves.",
        "commit 4c96b7deba5",
        (_ENDS, _HANGING, _INDEX),
        (StorageErrorIsFinal,),
        releases=Affected(first="0.11", fixed=("2.5.0",)),
        condition=Condition.TRANSACTIONS,
    ),
    _bug(
        "KAFKA-5351",
        "any",
        "A failed append blocks a transactional id. Its change stays pending until the coordinator moves.",
        "commit 049abe7efa1",
        (_ENDS, _HANGING),
        (PendingAfterFailedAppend,),
        (_INDEX,),
        releases=Affected(note="Before 0.11.0.0 was released."),
    ),
    _bug(
        "KAFKA-7519",
        "any",
        "A failed expiry blocks a transactional id. Its tombstone stays pending until the coordinator moves.",
        "commit ed94cf4d314",
        (_ENDS,),
        (PendingAfterFailedExpiry,),
        (_INDEX,),
        kafka_config=(
            ("transactional.id.expiration.ms", "500"),
            ("transaction.remove.expired.transaction.cleanup.interval.ms", "200"),
        ),
        releases=Affected(first="0.11", fixed=("2.0.1", "2.1.0")),
        condition=Condition.TRANSACTIONS,
    ),
    _bug(
        "KAFKA-9666",
        "any",
        "Failed attempts to fence use up a producer's epochs. Its open transaction can then never be aborted.",
        "commit 2eeae09ca3e",
        (_ENDS, _HANGING),
        (RaisesEpochAtEveryFence, CannotRaiseHighestEpoch),
        (_SPURIOUS,),
        kafka_config=_VERSION_1 + _FEW_EPOCHS,
        releases=Affected(first="0.11", fixed=("2.6.0",)),
        condition=Condition.TRANSACTIONS,
    ),
    _bug(
        "KAFKA-16352",
        "any",
        "A late response to a marker cancels a newer epoch's markers. The transaction is never completed.",
        "commit 1d6e0b87275",
        (_ENDS, _HANGING, _INDEX),
        (CancelsMarkersById,),
        releases=Affected(first="0.11", fixed=("3.8.0",)),
        condition=Condition.TRANSACTIONS,
    ),
    _bug(
        "KAFKA-9279",
        "any",
        "A transaction commits without a send that failed in the client.",
        "commit 000ba031c3d",
        (_ATOMICITY,),
        (IgnoresRejectedSend,),
        releases=Affected(fixed=("3.2.0",), product=Product.CLIENT),
    ),
    _bug(
        "KAFKA-9346",
        "any",
        "A partition's new owner ignores offsets in open transactions. It processes their input again.",
        "KIP-447; commit 6da70f9b95d",
        (_STABLE, _ONCE),
        (FetchIgnoresPending,),
        releases=Affected(first="0.11", fixed=("2.5.0",)),
        condition=Condition.TRANSACTIONS,
    ),
    _bug(
        "KAFKA-9365",
        "any",
        "A removed member can commit offsets in a transaction. It also commits output that its successor has written "
        "already.",
        "KIP-447; commit ed7c071e07f",
        (_ONCE, "CommittedOffsetNeverOverwrittenByStaleGeneration"),
        (UnfencedTransactionalCommit,),
        releases=Affected(first="0.11", fixed=("2.5.0",), note="Producers that send only the group id still have it."),
        condition=Condition.TRANSACTIONS,
    ),
    _bug(
        "KAFKA-14505",
        "any",
        "A transaction's offset overwrites a later plain commit. After compaction, a load would give the other offset.",
        "commit 4d6a422e860",
        ("CommittedOffsetReadable", "GroupStateMatchesLog"),
        (TransactionWins,),
        (_STABLE,),
        releases=Affected(note="Only the early access of the new group coordinator had it, before 3.8.0."),
    ),
    _bug(
        "KAFKA-17507",
        "any",
        "A group coordinator applies a marker after acknowledging it. The marker then ends the offsets of the next "
        "transaction.",
        "PR apache/kafka#18168",
        (_STABLE, _ONCE),
        (AppliesMarkerLater,),
        ("GroupStateMatchesLog",),
        releases=Affected(first="0.11", fixed=("3.9.1", "4.0.0")),
        condition=Condition.TRANSACTIONS,
        harm="a late marker ends the offsets of the next transaction",
        stake=Stake.ATOMICITY,
    ),
    _bug(
        "KAFKA-18464",
        "kraft",
        "An abort right after a commit fences its own producer. The commit's markers are still on their way.",
        "PR apache/kafka#18467",
        (_SPURIOUS,),
        (ChecksEpochFirst,),
        releases=Affected(note="Before 4.0.0 was released."),
    ),
    _bug(
        "KAFKA-20090",
        "kraft",
        "A timeout in the last epoch keeps the producer id. The next transaction has an epoch that cannot be fenced.",
        "PRs apache/kafka#21506, #21469",
        (_ENDS, _HANGING),
        (NoRotationOnFence, CannotRaiseHighestEpoch),
        also=("NoSpuriousFatalError", "TxnResponseIsTrue"),
        kafka_config=_FEW_EPOCHS,
        releases=Affected(first="4.0", fixed=("4.3.0",)),
        condition=Condition.TRANSACTIONS,
        harm="a transaction in a producer's last epoch cannot be fenced",
    ),
    _bug(
        "KAFKA-20310",
        "kraft",
        "A failover forgets the new producer id after the last epoch. The producer then gets a fatal error.",
        "PR apache/kafka#21828",
        (_SPURIOUS,),
        (ForgetsRotation,),
        kafka_config=_FEW_EPOCHS,
        releases=Affected(first="4.0", fixed=("4.3.0",)),
        condition=Condition.TRANSACTIONS,
        harm="a failover in a producer's last epoch gives it a fatal error",
    ),
    _bug(
        "KAFKA-20357",
        "any",
        "A failover forgets a producer's last epoch. A retry of InitProducerId then fences its own sender.",
        "PR apache/kafka#22096",
        (_SPURIOUS,),
        (ForgetsLastEpoch,),
        releases=Affected(first="2.5", read=("4.3.1",), is_reported=True, merged=("trunk",)),
        condition=Condition.TRANSACTIONS,
        harm="after a failover, a producer's retry of InitProducerId fences it",
        workaround="restart the producer",
    ),
    _bug(
        "KAFKA-20785",
        "kraft",
        "A commit that follows the coordinator's abort gets INVALID_TXN_STATE. Applications recover from "
        "PRODUCER_FENCED, but not from that error.",
        "PR apache/kafka#23204; TransactionCoordinator.endTransaction",
        (_SPURIOUS,),
        (TakesCommitForRetry,),
        releases=Affected(
            first="4.0",
            backported=("4.3.2",),
            seen=("4.4.0",),
            caveat="only in virtual time",
            is_reported=True,
            merged=("trunk",),
        ),
        condition=Condition.TRANSACTIONS,
        harm="a producer fails fatally when its transaction times out",
        workaround="handle INVALID_TXN_STATE of a commit like PRODUCER_FENCED",
        trigger="A commit has the epoch before that of a completed abort, and gets INVALID_TXN_STATE. It "
        "concerns only the transaction that gets this response.",
    ),
    _bug(
        "KAFKA-20734",
        "kraft",
        "A partition without a leader gets no marker. The coordinator takes it for deleted, and completes the "
        "transaction. The producer's next marker there decides the records, either way.",
        "PR apache/kafka#22680; KRaftMetadataCache.getPartitionLeaderEndpoint",
        (_ATOMICITY, "NoAbortedRead", _HANGING, "MarkerEndsItsOwnTxn", "DecisionIsFinal"),
        (SkipsLeaderlessPartitions,),
        releases=Affected(
            first="4.3",
            seen=("4.4.0",),
            read=("4.3.0", "4.3.1"),
            is_reported=True,
            merged=("4.3", "4.4", "trunk"),
            fix_tried_on="4.4.0",
        ),
        condition=Condition.TRANSACTIONS,
        harm="a transaction that ends while a partition is offline loses its records there, or shows aborted ones",
        workaround="stop transactional producers before a partition goes offline, or stay on 4.2",
        stake=Stake.ATOMICITY,
        trigger="A coordinator completes a transaction without a marker in a partition that has no leader. It concerns "
        "what that producer has open there until its next marker.",
    ),
    _bug(
        "TXN-SECOND-RETRY",
        "any",
        "The second retry of an InitProducerId that got a new producer id is fenced. The first retry has overwritten "
        "the previous id.",
        "TransactionMetadata.prepareTransitionTo in 4.3.0; no JIRA found",
        (),
        (RetryForgetsPreviousId,),
        kafka_config=_FEW_EPOCHS,
        releases=Affected(first="2.5", read=("4.3.0",)),
        condition=Condition.TRANSACTIONS,
        harm="two lost responses in a producer's last epoch give it a fatal error",
        workaround="restart the producer",
    ),
    _bug(
        "TXN-UNREPLICATED-DECISION",
        "any",
        "A new transaction coordinator sends markers for an unreplicated decision. After a second failover, the next "
        "coordinator can decide the other way.",
        "TransactionStateManager.loadTransactionsForTxnTopicPartition in 4.3.1",
        ("DecisionIsFinal", _ATOMICITY),
        (ServesUnreplicatedState,),
        also=("TxnResponseIsTrue",),
        releases=Affected(
            first="0.11", seen=("4.4.0",), read=("3.9", "4.3.1"), ticket="KAFKA-21349", merged=("trunk",)
        ),
        condition=Condition.REPLICATED_TRANSACTIONS,
        harm="two coordinator failovers commit only a part of a transaction",
        stake=Stake.ATOMICITY,
        trigger="A later or restarted coordinator sends a marker, or accepts a request, by a state that is above the "
        "high watermark. It concerns that marker or response.",
    ),
    _bug(
        "TXN-DEPOSED-COORDINATOR",
        "any",
        "A deposed transaction coordinator fences a producer that has no successor. It answers from an old epoch.",
        "TransactionCoordinator in 4.1.0",
        (_SPURIOUS,),
        (AnswersFromMemory,),
        releases=Affected(
            first="0.11",
            read=("3.9", "4.3.1"),
            ticket="KAFKA-21181",
            merged=("4.0", "4.1", "4.2", "4.3", "trunk"),
            remains="a coordinator that has not yet heard of its successor still gives other answers from memory",
        ),
        condition=Condition.REPLICATED_TRANSACTIONS,
        harm="a deposed coordinator gives a producer a fatal error",
        workaround="restart the producer",
        trigger="A coordinator gives a fatal error after another broker has begun to lead its partition. It concerns "
        "only the transaction that gets this response.",
    ),
    _bug(
        "TXN-DEPOSED-OFFSET-FETCH",
        "any",
        "A deposed group coordinator returns old offsets as stable. A pipeline then processes input twice.",
        "CoordinatorRuntime in 4.1.0; no JIRA found",
        (_ONCE,),
        (UnconfirmedOffsetFetch,),
        releases=Affected(first="2.5", read=("3.9", "4.3.1")),
        condition=Condition.TRANSACTIONS,
        harm="a deposed coordinator returns an old offset, so a pipeline commits output twice",
        stake=Stake.ATOMICITY,
        trigger="A coordinator takes a transaction's offsets while its predecessor still serves the group. On whole "
        "Kafka, the predecessor must then answer an OffsetFetch. It concerns that group.",
    ),
    KnownBug(
        "KAFKA-5202",
        "any",
        "A transaction never completes if one of its topics is deleted. The coordinator keeps looking for the "
        "partition's leader, and the transactional id is blocked.",
        "commit 80223b14ee0",
        ("TxnEventuallyEnds",),
        (AwaitsDeletedPartition,),
        releases=Affected(note="Only before the release of 0.11.0.0."),
    ),
)
