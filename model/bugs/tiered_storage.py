"""Bugs of tiered storage (KIP-405)."""

from collections.abc import Sequence

from fencepost.histories.tiered_storage import SegmentState
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.broker.tiered.copier import SegmentCopier
from fencepost.model.broker.tiered.expiry import RemoteExpiry
from fencepost.model.broker.tiered.reads import RemoteReads
from fencepost.model.broker.tiered.remote_log import RemoteLog
from fencepost.model.bugs.registry import KnownBug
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


def _bug(ticket: int, pull_request: int, what: str, rule: str, *patches: type, also: tuple[str, ...] = ()) -> KnownBug:
    source = f"apache/kafka pull request {pull_request}"
    return KnownBug(f"KAFKA-{ticket}", "kraft", what, source, (rule,), patches, also, workload="tiered")


BUGS = (
    _bug(
        15241,
        14787,
        "Copying resumes too late after an unclean election. The new leader takes the remote records of an old epoch "
        "for its own, although that epoch ends earlier in its log. It deletes records that were never copied.",
        "CopiedBeforeLocalDeletion",
        ResumesBeyondEpoch,
        also=("CommittedOffsetInSomeTier",),
    ),
    _bug(
        15351,
        14301,
        "A restart hides the remote records. The broker takes its first local segment for the start of the log.",
        "OnlyExpiredPrefixDeleted",
        StartsAtLocalLog,
        also=("CommittedOffsetInSomeTier",),
    ),
    _bug(
        16146,
        15201,
        "A restart forgets the start of a tiered log. The checkpoint leaves out a log start offset that is below the "
        "first local segment.",
        "LogStartSurvivesRestart",
        ForgetsRemoteStart,
    ),
    _bug(
        16890,
        16237,
        "The log start stays below deleted remote records. Of overlapping segments that expire together, the last "
        "listed one gives the new start, and not the one that ends last.",
        "CommittedOffsetInSomeTier",
        StartsAfterLastListed,
    ),
    _bug(
        17062,
        16959,
        "Failed uploads count for retention.bytes. Each attempt adds its size, so the leader deletes good segments.",
        "OnlyExpiredPrefixDeleted",
        CountsUnfinishedCopies,
        KeepsFailedCopies,
    ),
    _bug(
        17801,
        17676,
        "A read from the store lists too few aborted transactions. The bound of that list is below the end of the "
        "response. In Kafka the sparse offset index decides by how much; in the model it is one batch.",
        "LsoIsRight",
        ListsTooFewAborted,
    ),
    _bug(
        20732,
        22661,
        "A new leader counts copied segments twice. Expiry runs before the highest remote offset is known, and deletes "
        "records that are within retention.bytes.",
        "OnlyExpiredPrefixDeleted",
        CountsLocalCopies,
    ),
)
