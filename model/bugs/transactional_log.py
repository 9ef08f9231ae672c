"""Known bugs of a partition's producer state, markers, read_committed fetches and compaction."""

from fencepost.model.broker.consumer_requests import ConsumerRequests
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import NEVER_US, VerificationGuard
from fencepost.model.broker.storage.compaction import Compaction
from fencepost.model.broker.storage.producer_state import ProducerEntry
from fencepost.model.bugs.affected import Affected, Condition, Product
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.client.producer import Producer
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import FetchRequest, FetchResponse
from fencepost.model.protocol.records import RecordBatch


class DelayedFetchWithoutAborted(ConsumerRequests):
    """Only a fetch that is answered at once lists the aborted transactions."""

    def read_after_wait(self, partition: Partition, request: FetchRequest) -> FetchResponse:
        response = super().read_after_wait(partition, request)
        response.aborted = ()
        return response


class MarkerWithoutTimestamp(Partition):
    """A producer's timestamp is that of its last batch. After a marker of a new epoch it has none."""

    def last_active_us(self, entry: ProducerEntry) -> int:
        return entry.batches[-1].max_timestamp_us if entry.batches else NEVER_US


class GuardWithoutSequence(Partition):
    """The verification guard does not remember the lowest sequence number that waits for it."""

    def overtakes_waiting_batch(self, batch: RecordBatch) -> bool:
        return False


class WaitsForWrittenBatch(Partition):
    """The verification guard waits for a late copy of a batch that the log already has, as in Kafka."""

    def is_written(self, producer_id: int, producer_epoch: int, sequence: int) -> bool:
        return False


class AnyMarkerClearsGuard(Partition):
    """The marker of the previous transaction removes the guard of the next one."""

    def is_marker_of_previous_transaction(self, batch: RecordBatch, guard: VerificationGuard) -> bool:
        return False


class MarkerWithEqualEpoch(Partition):
    """A marker with the producer's current epoch is accepted in protocol version 2 too."""

    def marker_needs_higher_epoch(self, batch: RecordBatch, transaction_version: int) -> bool:
        return False


class RepeatedMarkerRefused(Partition):
    """A marker of protocol version 2 needs a higher epoch even if it finds nothing to end."""

    def is_repeated_marker(self, batch: RecordBatch) -> bool:
        return False


class SnapshotHasLastBatch(Partition):
    """Of a producer's batches below the snapshot that was loaded, only the last is known, as in Kafka."""

    def duplicate_of(self, batch: RecordBatch) -> RecordBatch | None:
        original = super().duplicate_of(batch)
        if original is None:
            return None
        batches = self.log.producers.entries[batch.producer_id].batches
        is_forgotten = any(original.end_offset < later.end_offset <= self.log.snapshot_offset for later in batches)
        return None if is_forgotten else original


class ResendsInNewEpoch(Producer):
    """A batch whose sequence is refused is sent again in a new epoch, even if an earlier attempt may have succeeded."""

    def could_write_twice(self) -> bool:
        return False


class CompactsEpochStart(Compaction):
    """Compaction may remove the first batch of a leader epoch, as in Kafka."""

    def marks_epoch_start(self, batch: RecordBatch, previous: RecordBatch | None) -> bool:
        return False


class VerifiesBeforeEpochCheck(Partition):
    """A batch of an old epoch is refused as unverified, which is fatal, before its epoch is looked at."""

    def batch_error(self, batch: RecordBatch, guard: VerificationGuard | None) -> str | None:
        if batch.is_transactional and not self.is_verified(batch, guard):
            return errors.INVALID_TXN_STATE
        return super().batch_error(batch, guard)


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-5376",
        "any",
        "A delayed fetch lists no aborted transactions. A read_committed consumer that waited at the last stable "
        "offset returns aborted records.",
        "commit 2bb48a4fa45",
        ("NoAbortedRead",),
        (DelayedFetchWithoutAborted,),
        ("LsoIsRight",),
        workload="transactions",
        releases=Affected(note="Development versions of 0.11.0."),
    ),
    KnownBug(
        "KAFKA-15591",
        "any",
        "A new partition accepts a producer's second batch before its first. The broker had refused the first because "
        "it did not lead yet. Every retry of that batch then gets OUT_OF_ORDER_SEQUENCE_NUMBER.",
        "PR apache/kafka#23234; ProducerAppendInfo.checkSequence",
        (),
        (),
        also=("BatchCanBeRetried", "NoLastingFailure"),
        releases=Affected(
            first="2.5",
            seen=("4.4.0",),
            caveat="only in virtual time",
            merged=("trunk",),
            is_reported=True,
            is_always_on=True,
            note="The fix covers only a partition that never had a record. In other partitions, and in the model, the "
            "checkers tolerate the timeout.",
        ),
        stake=Stake.SERVICE,
        trigger="A partition's first batch is not the first of its write. It concerns the timeout of that write.",
        found_by=Origin.REPORT,
        harm="an idempotent producer's first records to a new partition fail after delivery.timeout.ms",
        workaround="max.in.flight.requests.per.connection=1",
    ),
    KnownBug(
        "KAFKA-21410",
        "any",
        "A cleaning that resumes behind an aborted transaction takes that producer's later records for aborted. It "
        "ignores a committed tombstone, keeps the older value, and later removes the tombstone.",
        "PR apache/kafka#24072; LocalLog.collectAbortedTransactions",
        (),
        (),
        also=("LastValueOfKeyRead",),
        releases=Affected(
            first="3.9",
            seen=("4.4.0",),
            caveat="only in virtual time",
            merged=("trunk",),
            is_reported=True,
            note="Releases before 3.9 were not examined.",
        ),
        condition=Condition.TRANSACTIONS,
        circumstances="a cleaner's offset map that gets full within a segment",
        harm="a deleted key of a compacted topic returns",
        workaround="raise log.cleaner.dedupe.buffer.size",
        stake=Stake.RECORDS,
        trigger="A replica removes a transaction's tombstone, although it still has an older value of that key, and "
        "the producer had aborted an earlier transaction in that partition. It concerns the reads of that key.",
        found_by=Origin.REPORT,
    ),
    KnownBug(
        "KAFKA-18905",
        "any",
        "A producer sends five more batches to a new leader while the old one has not answered a batch. The new leader "
        "then forgets that batch, and refuses its retries with OUT_OF_ORDER_SEQUENCE_NUMBER until it times out.",
        "PR apache/kafka#23663; RecordAccumulator.shouldStopDrainBatchesForPartition",
        (),
        (),
        also=("BatchCanBeRetried", "NoLastingFailure"),
        releases=Affected(
            first="1.0",
            seen=("4.4.0",),
            caveat="only in virtual time",
            merged=("trunk",),
            is_reported=True,
            product=Product.CLIENT,
        ),
        harm="an idempotent write times out after a failover, although it is stored",
        workaround="max.in.flight.requests.per.connection=1",
        stake=Stake.SERVICE,
        trigger="Five later batches of a producer are appended, some by another leader, before a write times out. It "
        "concerns that timeout.",
        found_by=Origin.REPORT,
    ),
    KnownBug(
        "KAFKA-9199",
        "any",
        "A restarted replica remembers only the last batch of each producer. The retry of an earlier batch gets "
        "OUT_OF_ORDER_SEQUENCE_NUMBER, and an idempotent producer writes its batches again with a new epoch. A "
        "truncation can have the same effect.",
        "ProducerStateManager.writeSnapshot in 4.3.0; KAFKA-18905 turns idempotence off in a system test because of it",
        ("duplicate",),
        (SnapshotHasLastBatch, ResendsInNewEpoch),
        releases=Affected(
            first="1.0", seen=("4.4.0",), read=("4.3.0",), is_reported=True, caveat="only in virtual time"
        ),
        harm="an idempotent producer writes records twice if a replica restarts before its retry",
        workaround="max.in.flight.requests.per.connection=1",
        stake=Stake.DELIVERY,
        trigger="A producer writes records again in a new epoch, to a leader that has reopened or truncated its log "
        "since their first copy, and not only its last batch. It concerns that partition, if the topic has no other "
        "duplicates.",
    ),
    KnownBug(
        "KAFKA-14397",
        "any",
        "The Java producer takes a batch for refused if a retriable error arrives just after its delivery timeout. It "
        "then writes its later batches again with a new epoch, although the leader may have them.",
        "PR apache/kafka#12922, which was not merged; Sender.completeBatch in 4.3.0",
        (),
        (),
        also=("duplicate",),
        releases=Affected(
            first="3.4", seen=("4.4.0",), read=("4.3.0",), caveat="no command repeats it", product=Product.CLIENT
        ),
        harm="an idempotent producer writes records twice after an earlier batch has timed out",
        workaround="max.in.flight.requests.per.connection=1",
        stake=Stake.DELIVERY,
        trigger="A producer writes records again in a new epoch, and another batch of that write times out. It "
        "concerns that partition, if the topic has no other duplicates.",
    ),
    KnownBug(
        "KAFKA-9144",
        "any",
        "A producer expires right after its marker. The partition forgets the producer's epoch and the coordinator's, "
        "and accepts a late marker or batch of an older one.",
        "commit dbc9cd638f3",
        ("ProducerFencing", "NoHangingTransaction"),
        (MarkerWithoutTimestamp,),
        kafka_config=(("producer.id.expiration.check.interval.ms", "50"),),
        workload="transactions",
        releases=Affected(first="0.11", fixed=("2.4.1",)),
        condition=Condition.TRANSACTIONS,
    ),
    KnownBug(
        "KAFKA-14920",
        "any",
        "A batch overtakes one whose verification failed. The producer is new to the partition, so the leader accepts "
        "any sequence number, and then refuses the first batch until that expires.",
        "commits 38781f9aea2, ef09a2e3fc1",
        ("ProducerOrder",),
        (GuardWithoutSequence,),
        ("NoSpuriousFatalError",),
        kafka_config=(("transaction.version", "1"), ("request.timeout.ms", "500")),
        workload="transactions",
        releases=Affected(note="Development versions of 3.6.0."),
    ),
    KnownBug(
        "KAFKA-18575",
        "kraft",
        "A marker cancels the next transaction's verification. Its first batch gets INVALID_TXN_STATE, and the "
        "transaction must be aborted although nothing has failed.",
        "pull requests 18604 and 18720 of apache/kafka",
        ("NoSpuriousFatalError",),
        (AnyMarkerClearsGuard,),
        workload="transactions",
        releases=Affected(note="Development versions of 4.0.0."),
    ),
    KnownBug(
        "KAFKA-19446",
        "kraft",
        "A late marker ends the next transaction. In protocol version 2, the records of that one have the marker's "
        "epoch, and the leader accepts an equal epoch.",
        "KIP-1228; ProducerAppendInfo of 4.1.0",
        ("MarkerEndsItsOwnTxn", "TxnAtomicity", "NoAbortedRead"),
        (MarkerWithEqualEpoch,),
        workload="transactions",
        releases=Affected(first="4.0", fixed=("4.2.0",)),
        condition=Condition.TRANSACTIONS,
        harm="a late marker ends the next transaction",
        stake=Stake.ATOMICITY,
    ),
    KnownBug(
        "KAFKA-19999",
        "kraft",
        "A repeated marker is refused. The coordinator gives up, and the transactional id stays in a Prepare state "
        "until another coordinator loads it.",
        "pull request 21176 of apache/kafka",
        ("TxnEventuallyEnds",),
        (RepeatedMarkerRefused,),
        workload="transactions",
        releases=Affected(note="Development versions of 4.2.0."),
    ),
    KnownBug(
        "TXN-STALE-VERIFICATION",
        "any",
        "A late copy of a batch aborts the next transaction. The leader notes its sequence number for a verification, "
        "and refuses every higher one with OUT_OF_ORDER_SEQUENCE_NUMBER.",
        "UnifiedLog.maybeStartTransactionVerification and ProducerAppendInfo.checkSequence",
        ("NoSpuriousFatalError",),
        (WaitsForWrittenBatch,),
        kafka_config=(("transaction.version", "1"), ("request.timeout.ms", "500")),
        workload="transactions",
        releases=Affected(first="3.6", seen=("4.4.0",), caveat="hand-made requests"),
        condition=Condition.OLD_TRANSACTIONS,
        harm="a late copy of a batch aborts the next transaction",
        workaround="use transaction protocol 2",
        stake=Stake.ATOMICITY,
    ),
    KnownBug(
        "COMPACTED-EPOCH-START",
        "any",
        "Compaction hides the start of a leader epoch. A follower that catches up afterwards has a wrong epoch cache. "
        "As leader it lets a returning replica keep records that were never committed.",
        "tests/conformance/test_compacted_epoch_start.py, on real brokers of 4.4.0",
        ("LogMatching", "LogStateMatchesLog"),
        (CompactsEpochStart,),
        also=("LeaderCandidateCompleteness", "StrongIsr", "WeakIsr"),
        kafka_config=(("log.roll.ms", "20"), ("log.cleaner.backoff.ms", "100")),
        releases=Affected(first="0.11", seen=("4.4.0",), caveat="1 ms segments and min.insync.replicas=1"),
        condition=Condition.REPLICAS,
        harm="replicas of a compacted topic differ below the high watermark",
        stake=Stake.DELIVERY,
        trigger="A follower's first batch of an epoch lies behind that epoch's start, because its leader has compacted "
        "the records between them. It concerns those offsets, until that replica drops them.",
        feature="a compacted topic",
    ),
    KnownBug(
        "COMPACTED-TAIL",
        "any",
        "A leader whose last offsets are compacted away takes a shorter follower for complete. A read that finds no "
        "record returns the log's end, which counts as that follower's position. Until the next write, a "
        "consumer cannot reach the end offset.",
        "LocalLog.read and Partition.fetchRecords in 3.9",
        (),
        (),
        also=("OnlyInSyncReplicasJoin", "LeaderCandidateCompleteness", "StrongIsr", "EventuallyReadable"),
        releases=Affected(
            first="4.4",
            earlier=(Affected(first="3.9", fixed=("3.9.2", "4.0.0")),),
            seen=("3.9.0", "3.9.1", "4.4.0"),
            caveat="in virtual time only",
            read=("3.9",),
            note="KAFKA-17076 fixed it, and KAFKA-20452 brought it back. Its schedule does not show it on "
            "3.9.2 and 4.2.0; for 4.0, 4.1 and 4.3, only the commits were read.",
        ),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a member of the ISR ends below the high watermark; it lacks only compacted records",
        trigger="A leader has compacted all offsets from a follower's end to its own, and proposes that follower. It "
        "concerns that replica until it appends again, and the records that it lacks if it leads before. It "
        "also concerns a final read that times out while the leader's last offset is compacted.",
        feature="a compacted topic",
    ),
    KnownBug(
        "KAFKA-19690",
        "any",
        "A batch that arrives just after its transaction has timed out gets INVALID_TXN_STATE. The producer could "
        "have recovered from INVALID_PRODUCER_EPOCH.",
        "PR apache/kafka#20534; UnifiedLog.analyzeAndValidateProducerState",
        (),
        (VerifiesBeforeEpochCheck,),
        also=("NoSpuriousFatalError",),
        releases=Affected(first="3.6", fixed=("3.9.2", "4.0.2", "4.1.1", "4.2.0")),
        condition=Condition.TRANSACTIONS,
        harm="a producer fails fatally when its transaction times out",
    ),
    KnownBug(
        "REOPENED-TRANSACTION",
        "any",
        "A follower whose producer ids have all expired truncates its log. It loads a producer snapshot with an open "
        "transaction, and skips the replay of the marker. As the leader, it serves read_committed only up to there.",
        "UnifiedLog.rebuildProducerState; no fix was found in Kafka's history",
        (),
        (),
        also=("NoHangingTransaction", "LatestOffsetCommitted", "NoLastingFailure"),
        releases=Affected(
            first="3.9",
            seen=("4.4.0",),
            read=("3.9.1", "4.0.0", "4.2.0"),
            caveat="only in virtual time",
            note="Earlier releases were not read.",
        ),
        condition=Condition.TRANSACTIONS,
        harm="read_committed consumers stop at a transaction that has ended",
        workaround="move the leadership to another replica",
        stake=Stake.SERVICE,
        trigger="A replica truncates after producer.id.expiration.ms without a producer's batch, and then leads. It "
        "concerns the reads whose last stable offset is the first of a finished transaction.",
        found_by=Origin.CAMPAIGN,
    ),
)
