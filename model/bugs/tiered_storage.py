"""Bugs of tiered storage (KIP-405)."""

from collections.abc import Sequence
from functools import partial

from fencepost.histories.tiered_storage import SegmentState
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.broker.tiered.copier import SegmentCopier
from fencepost.model.broker.tiered.expiry import RemoteExpiry
from fencepost.model.broker.tiered.reads import RemoteReads
from fencepost.model.broker.tiered.remote_log import RemoteLog
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.protocol.records import RecordBatch
from fencepost.model.protocol.tiered_storage import RemoteSegment


class CountsLocalCopies(RemoteExpiry):
    def uncopied_from(self) -> int:
        return -1 if self._remote.log.remote_end_offset < 0 else super().uncopied_from()


class CountsUnfinishedCopies(RemoteExpiry):
    def counted(self, retained: Sequence[RemoteSegment]) -> list[RemoteSegment]:
        return super().counted(retained) + self._remote.segments(SegmentState.COPY_STARTED)


class KeepsFailedCopies(SegmentCopier):
    def abandon(self, segment: RemoteSegment) -> None:
        self._end_round()


class StartsAtLocalLog(ReplicaManager):
    def open_log(self, name: str, topic_id: str) -> ReplicaLog:
        log = super().open_log(name, topic_id)
        log.set_start(log.local_start_offset)
        return log


class ForgetsRemoteStart(ReplicaManager):
    def open_log(self, name: str, topic_id: str) -> ReplicaLog:
        log = super().open_log(name, topic_id)
        if log.start_offset < log.local_start_offset:
            log.set_start(0)
        return log


class ResumesBeyondEpoch(RemoteLog):
    def copied_end(self, segment: RemoteSegment) -> int:
        has_epoch = segment.epochs[-1][0] in dict(self.log.epochs)
        return segment.end_offset if has_epoch else super().copied_end(segment)


class StartsAfterLastListed(RemoteExpiry):
    def start_after(self, expired: Sequence[RemoteSegment]) -> int:
        return self._remote.valid_end(expired[-1])


class ListsTooFewAborted(RemoteReads):
    def aborted_bound(self, batches: Sequence[RecordBatch]) -> int:
        return batches[-1].base_offset if len(batches) > 1 else super().aborted_bound(batches)


class CountsOverlaps(RemoteExpiry):
    """Each valid segment counts in full."""

    def counted(self, retained: Sequence[RemoteSegment]) -> list[RemoteSegment]:
        return [segment for segment in retained if self._remote.valid_end(segment) == segment.end_offset]


class SkipsOnlyFirstGap(RemoteExpiry):
    """A gap between two remote segments stays in the log."""

    def must_skip_gap(self) -> bool:
        return super().must_skip_gap() and self._remote.segment_at(self._remote.log.start_offset) is None


class ReadsWholeSegment(RemoteReads):
    """Only the epoch of the fetch offset is checked."""

    def read_end(self, segment: RemoteSegment) -> int:
        return segment.end_offset


_bug = partial(KnownBug, workload="tiered", condition=Condition.TIERED_STORAGE)


BUGS = (
    _bug(
        "KAFKA-15241",
        "kraft",
        "Copying resumes too late after an unclean election. The new leader takes the remote records of an old epoch "
        "for its own, although that epoch ends earlier in its log. It deletes records that were never copied.",
        "apache/kafka pull request 14787",
        ("CopiedBeforeLocalDeletion",),
        (ResumesBeyondEpoch,),
        ("CommittedOffsetInSomeTier",),
        releases=Affected(first="3.6", fixed=("3.7.0",)),
    ),
    _bug(
        "KAFKA-15351",
        "kraft",
        "A restart hides the remote records. The broker takes its first local segment for the start of the log.",
        "apache/kafka pull request 14301",
        ("OnlyExpiredPrefixDeleted",),
        (StartsAtLocalLog,),
        ("CommittedOffsetInSomeTier",),
        releases=Affected(note="Only before the release of 3.6.0."),
    ),
    _bug(
        "KAFKA-16146",
        "kraft",
        "A restart forgets the start of a tiered log. The checkpoint leaves out a log start offset that is below the "
        "first local segment.",
        "apache/kafka pull request 15201",
        ("LogStartSurvivesRestart",),
        (ForgetsRemoteStart,),
        releases=Affected(first="3.6", fixed=("3.8.0",)),
    ),
    _bug(
        "KAFKA-16890",
        "kraft",
        "The log start stays below deleted remote records. Of overlapping segments that expire together, the last "
        "listed one gives the new start, and not the one that ends last.",
        "apache/kafka pull request 16237",
        ("CommittedOffsetInSomeTier",),
        (StartsAfterLastListed,),
        releases=Affected(first="3.6", fixed=("3.8.0",)),
    ),
    _bug(
        "KAFKA-17062",
        "kraft",
        "Failed uploads count for retention.bytes. Each attempt adds its size, so the leader deletes good segments.",
        "apache/kafka pull request 16959",
        ("OnlyExpiredPrefixDeleted",),
        (CountsUnfinishedCopies, KeepsFailedCopies),
        releases=Affected(first="3.6", fixed=("3.8.1", "3.9.0")),
    ),
    _bug(
        "KAFKA-17801",
        "kraft",
        "A remote read lists too few aborted transactions. The bound of that list is below the end of the "
        "response. In Kafka the sparse offset index decides by how much; in the model it is one batch.",
        "apache/kafka pull request 17676",
        ("LsoIsRight",),
        (ListsTooFewAborted,),
        also=("NoAbortedRead",),
        releases=Affected(first="3.6", fixed=("3.9.1", "4.0.0")),
        harm="a read_committed consumer gets aborted records from the remote store",
        stake=Stake.ATOMICITY,
    ),
    _bug(
        "KAFKA-20732",
        "kraft",
        "A new leader counts copied segments twice. Expiry runs before the highest remote offset is known, and deletes "
        "records that are within retention.bytes.",
        "apache/kafka pull request 22661",
        ("OnlyExpiredPrefixDeleted",),
        (CountsLocalCopies,),
        releases=Affected(first="3.9", fixed=("4.3.2", "4.4.0"), seen=("4.3.0",)),
        harm="with retention.bytes, a new leader can delete tiered records early",
        stake=Stake.RECORDS,
    ),
    _bug(
        "TIERED-OVERLAP-SIZE",
        "kraft",
        "Overlapping remote segments each count in full for retention.bytes.",
        "RemoteLogManager.buildRetentionSizeData",
        ("OnlyExpiredPrefixDeleted",),
        (CountsOverlaps,),
        releases=Affected(
            first="3.9", seen=("4.4.0",), caveat="the brokers had different segment sizes", read=("4.3",)
        ),
        harm="after leader changes, retention.bytes deletes tiered records early",
        workaround="add a segment for each leader change to retention.bytes",
        stake=Stake.RECORDS,
    ),
    _bug(
        "TIERED-LASTING-GAP",
        "kraft",
        "A leader moves its log start only past a gap at the start of the remote segments. It does so once, after its"
        " election.",
        "RemoteLogManager.findLogStartOffset",
        (),
        (SkipsOnlyFirstGap,),
        releases=Affected(first="3.9", read=("4.3",)),
        harm="offsets above the log start are in neither tier",
        stake=Stake.RECORDS,
    ),
    _bug(
        "TIERED-DIVERGED-READ",
        "kraft",
        "A remote read goes on where the segment has diverged from the log.",
        "RemoteLogManager.read",
        (),
        (ReadsWholeSegment,),
        releases=Affected(first="3.9", read=("4.3",)),
        harm="after an unclean election, consumers get records that the log has lost",
        workaround="keep unclean elections off",
        stake=Stake.DELIVERY,
    ),
    _bug(
        "TIERED-CORRUPT-COPY",
        "kraft",
        "A leader copies a segment without checking its batches.",
        "RemoteLogManager.RLMCopyTask",
        (),
        (),
        releases=Affected(first="3.9", read=("4.3",)),
        harm="a corrupt copy replaces the followers' intact ones",
        stake=Stake.RECORDS,
    ),
    _bug(
        "TIERED-METADATA-TIMEOUT",
        "kraft",
        "A write to __remote_log_metadata is given up after a time limit.",
        "ConsumerManager.waitTillConsumptionCatchesUp",
        (),
        (),
        releases=Affected(first="3.9", read=("4.3",)),
        harm="a copy or a deletion stays unfinished",
    ),
    _bug(
        "TIERED-METADATA-TRUNCATED",
        "kraft",
        "A broker keeps what it has read from __remote_log_metadata after that log is truncated.",
        "ConsumerTask",
        (),
        (),
        releases=Affected(first="3.9", read=("4.3",)),
        harm="brokers disagree about the remote segments",
    ),
    _bug(
        "TIERED-METADATA-MINIMUM",
        "kraft",
        "__remote_log_metadata gets the brokers' min.insync.replicas. In the model it has 2.",
        "TopicBasedRemoteLogMetadataManager",
        (),
        (),
        releases=Affected(first="3.9", fixed=("4.3.0",)),
        harm="one failed broker can lose the metadata of remote segments",
        workaround="set min.insync.replicas=2 on that topic",
        stake=Stake.RECORDS,
    ),
    _bug(
        "TIERED-METADATA-RETENTION",
        "kraft",
        "The brokers' log.retention.bytes applies to __remote_log_metadata.",
        "TopicBasedRemoteLogMetadataManager",
        (),
        (),
        releases=Affected(first="3.9", read=("4.3",)),
        harm="retention deletes the metadata of remote segments",
        workaround="set retention.bytes=-1 on that topic",
        stake=Stake.RECORDS,
    ),
    _bug(
        "TIERED-EMPTY-POLICY",
        "kraft",
        "Remote segments expire whatever cleanup.policy says.",
        "RemoteLogManager.RLMExpirationTask",
        (),
        (),
        releases=Affected(first="4.2", read=("4.3",)),
        harm="a tiered topic with an empty cleanup.policy loses old records",
        workaround="set retention.ms=-1",
        stake=Stake.RECORDS,
    ),
    _bug(
        "TIERED-MISSING-SEGMENT",
        "kraft",
        "A fetch of an offset without a known remote segment gets OFFSET_OUT_OF_RANGE. The model's fetch waits.",
        "RemoteLogManager.read",
        (),
        (),
        releases=Affected(first="3.9", read=("4.3",)),
        harm="a consumer skips records",
        workaround="set auto.offset.reset=none",
        stake=Stake.RECORDS,
    ),
)
