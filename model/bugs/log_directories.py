"""Flaws of a broker's log recovery, checkpoints and clean-shutdown files (`fencepost.model.broker.log_manager`)."""

from fencepost.model.broker.log_manager import LogManager
from fencepost.model.broker.storage.log_directory import CleanShutdown, LogDirectory
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Origin, Stake


class KeepsEntriesOfStrays(LogManager):
    """The checkpoints keep the entries of stray logs, under names that new logs can get."""

    def forget_strays(self, directory: LogDirectory) -> None:
        return


class TrustsRemainingDirectories(LogManager):
    """A shutdown counts as clean if the directories that are still in log.dirs say so."""

    def has_all_directories(self, clean_shutdown: CleanShutdown) -> bool:
        return True


class CheckpointsUnloadedLogs(LogManager):
    """A shutdown writes the checkpoints even if no log was loaded."""

    def close_unloaded(self, directory: LogDirectory) -> None:
        directory.recovery_points.store({})
        directory.log_starts.store({})


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "INHERITED-LOG-START",
        "kraft",
        "A re-created topic gets the log start offset of the deleted one. A broker that was down meanwhile removes the "
        "old log as stray, but keeps its entry in the checkpoint. If it crashes before its first checkpoint, the new "
        "log is loaded with that entry. Once it leads, its followers delete those records too.",
        "LogManager.loadLog in 4.3.0; no JIRA found",
        ("OnlyExpiredPrefixDeleted",),
        (KeepsEntriesOfStrays,),
        also=("NoAckedRecordLost", "RetainedRecordsKept"),
        releases=Affected(first="3.7", seen=("4.4.0",), read=("4.3.0",)),
        harm="a re-created topic loses its first acknowledged records",
        workaround="re-create a topic only while all its brokers run, or use another name",
        stake=Stake.RECORDS,
        trigger="A broker removes a stray log and restarts, and the new log of that name then begins at the old one's "
        "start offset. It concerns that partition.",
    ),
    KnownBug(
        "DROPPED-DIRECTORY",
        "kraft",
        "A broker stays eligible to lead after its failed directory was taken out of log.dirs. Its other directories "
        "have clean-shutdown files, so its restart counts as clean. It is elected with an empty log, and the intact "
        "replicas truncate theirs. Our schedule has a separate metadata.log.dir.",
        "LogManager.shutdown and readBrokerEpochFromCleanShutdownFiles in 4.3.0; no JIRA found",
        ("LeaderCompleteness", "NoAckedRecordLost"),
        (TrustsRemainingDirectories,),
        also=("LeaderCandidateCompleteness", "UncleanReplicaExcluded"),
        kafka_config=(("eligible.leader.replicas.enable", "true"), ("fencepost.log.directories", "2")),
        faults=("log-directory-failure",),
        releases=Affected(first="4.0", seen=("4.4.0",), read=("4.0.2", "4.1.2", "4.2.2", "4.3.0")),
        condition=Condition.ELIGIBLE_LEADERS_ON_JBOD,
        harm="a broker that has lost a disk is elected, and the partition loses all its records",
        workaround="replace the disk, or delete the files .kafka_cleanshutdown before that restart",
        stake=Stake.RECORDS,
        trigger="A broker shuts down cleanly, registers without its failed directory, and can still be elected for a "
        "partition of it. It concerns that replica until it has caught up or cannot be elected, and the "
        "records that it lacks if it leads before.",
    ),
    KnownBug(
        "ERASED-CHECKPOINTS",
        "kraft",
        "A start that reaches no controller erases the broker's checkpoints. Its shutdown writes them before any log "
        "was loaded. Records that DeleteRecords has deleted return, unless their segments are gone.",
        "LogManager.shutdown in 4.3.0; no JIRA found",
        ("DeletedRecordsStayDeleted",),
        (CheckpointsUnloadedLogs,),
        releases=Affected(first="2.8", seen=("4.4.0",), read=("4.3.0",)),
        harm="deleted records return after a failed start",
        workaround="start the controllers first, or repeat DeleteRecords",
        stake=Stake.DELIVERY,
        trigger="A broker's process shuts down before it has opened any log. It concerns that broker's replicas whose "
        "records it had deleted, each until its next deletion.",
    ),
    KnownBug(
        "UNSYNCED-TIME-INDEX",
        "any",
        "A roll does not sync the last entry of the closed segment's time index, if the segment itself is synced "
        "already. After a power loss that entry is zeros, and retention takes the segment for one from 1970.",
        "UnifiedLog.roll and UnifiedLog.flush in 4.3.0; KAFKA-10207 has the symptom, JIRA was not searched",
        (),
        (),
        also=("OnlyExpiredPrefixDeleted", "NoAckedRecordLost"),
        releases=Affected(
            first="3.9",
            seen=("3.9.1", "4.4.0"),
            read=("4.3.0",),
            caveat="with whole brokers only in virtual time",
            note="Earlier releases were not tried.",
        ),
        condition=Condition.FLUSHED_LOGS,
        harm="after one power loss, retention can delete a recent segment from all replicas",
        workaround="after a power loss, delete recovery-point-offset-checkpoint before the broker starts",
        stake=Stake.RECORDS,
        trigger="In a topic that is flushed, a power loss takes the time index of a segment that was closed within the "
        "last 35 s, and that broker later deletes this segment. It concerns the records of that segment.",
        circumstances="a checkpoint of the recovery point between the segment's last write and the power loss",
        report="unsynced-time-index.md",
    ),
    KnownBug(
        "KAFKA-21629",
        "kraft",
        "A write that fails during log recovery empties a valid segment, and deletes the later ones. The loader takes "
        "the I/O error for a corrupt log. A controller loses its metadata log in the same way.",
        "PR apache/kafka#24336; LogLoader.recoverLog",
        (),
        (),
        also=(
            "LeaderCandidateCompleteness",
            "LeaderCompleteness",
            "NoAckedRecordLost",
            "NoTruncationBelowHighWatermark",
        ),
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat="only in virtual time",
            read=("4.0.0", "4.1.0", "4.2.2"),
            merged=("4.2", "4.3", "4.4", "trunk"),
            fix_tried_on="4.4.0",
            is_reported=True,
            note="The run is INVALID if acknowledged records are lost.",
        ),
        circumstances="a full disk at an unclean start",
        harm="a failed write during log recovery erases synced records",
        workaround="free disk space before a crashed node starts again",
        stake=Stake.RECORDS,
        trigger="A write fails while a server loads its logs, and the server then truncates a log that it has just "
        "opened. It concerns the truncated offsets of that replica. "
        "Of the metadata log, it concerns only the truncation.",
    ),
    KnownBug(
        "REPLICA-CREATED-TWICE",
        "kraft",
        "A broker that starts without a log directory creates a replica of it again in another one. It still leads a "
        "partition there, so its first metadata delta fails, and later deltas omit the unchanged directory.",
        "TopicDelta.localChanges and Partition.createLogInAssignedDirectoryId in 4.4.0; JIRA was not searched",
        (),
        (),
        also=("NoUnexplainedExit", "NoServerFault", "LeaderCandidateCompleteness"),
        releases=Affected(
            first="3.9",
            seen=("4.4.0",),
            caveat="only in virtual time",
            note="Earlier releases were not tried. The cause is from reading the source.",
        ),
        feature="several log.dirs",
        found_by=Origin.CAMPAIGN,
        harm="a broker exits at every start once its failed log directory is back, and the empty copy can lead",
        symptom='the broker logs "Duplicate log directories"',
        workaround="start a broker that has lost a log directory only after it was fenced",
        stake=Stake.RECORDS,
        trigger="A broker's first metadata delta fails, and it then creates an empty log for a replica of its failed "
        "directory. It concerns that copy, and each exit because of that partition's two directories.",
    ),
    KnownBug(
        "GAP-AFTER-ROLL",
        "any",
        "A power loss just after a segment roll leaves a gap that log recovery does not notice. The closed segment "
        "loses its unsynced tail, and the new one survives. The replica fetches from the new segment's base offset, "
        "rejoins the ISR, and can lead without the records of the gap. With a gap at the end of its metadata log, a "
        "broker hangs at its start.",
        "UnifiedLog.roll and LogLoader.recoverLog in 3.9; no pull request found, JIRA was not searched",
        (),
        (),
        also=(
            "StrongIsr",
            "LeaderCandidateCompleteness",
            "LeaderCompleteness",
            "NoAckedRecordLost",
            "ServerEventuallyReturns",
        ),
        releases=Affected(
            first="0.8.1",
            seen=("3.9.1", "4.2.0", "4.4.0"),
            caveat="with whole brokers only in virtual time",
            note="On XFS each log kept the gap, and on ext4 those of which nothing was on the disk.",
        ),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="after one power loss, a replica can lead with a gap, and consumers skip acknowledged records",
        workaround="after a power loss, let the broker copy its partitions again",
        stake=Stake.RECORDS,
        trigger="After a power loss, a broker opens a log that has a segment beyond its end. It concerns that replica "
        "until it drops those offsets, and the records that it lacks if it leads before. In the metadata log, "
        "it concerns the broker that spins while it loads.",
        report="gap-after-roll.md",
    ),
    KnownBug(
        "UNREGISTERED-LEADER",
        "kraft",
        "A restarted broker takes the leaderships of its former process before it can register again. After a power "
        "loss, its coordinators append to a shortened log in the old leader epoch, and no truncation removes that. "
        "If another broker has led since, the old epoch also erases the newer ones from its leader epoch cache, so it "
        "truncates their committed records while it is in the ISR.",
        "BrokerServer.startup and ReplicaManager.applyDelta in 4.3.0; no pull request found, JIRA was not searched",
        (),
        (),
        also=(
            "StrongIsr",
            "LeaderCandidateCompleteness",
            "LeaderCompleteness",
            "LogMatching",
            "NoEpochResumedWithLoss",
        ),
        releases=Affected(
            first="3.9",
            seen=("3.9.1", "4.2.0", "4.4.0"),
            read=("4.3.0",),
            caveat="only in virtual time",
            note="Earlier releases were not tried.",
        ),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="after a power loss and a quick restart, a replica of a coordinator's log diverges, or has a gap",
        workaround="after a power loss, start a broker only once it is fenced",
        stake=Stake.DELIVERY,
        trigger="A process that has not registered leads with a log that a power loss has shortened. In its "
        "predecessor's epoch, it concerns that replica until it drops those offsets, and the records that it "
        "lacks if it leads before. In a new epoch, it concerns the records that it lacks. Or a restarted "
        "follower first truncates to the end of its own last leadership, which concerns it as a candidate.",
        report="unregistered-leader.md",
    ),
    KnownBug(
        "MID-BATCH-START",
        "any",
        "A deposed leader truncates only to the new leader's log start offset, if DeleteRecords has moved that past "
        "the point where their logs diverge. If that offset is inside a batch, the follower cannot append the batch, "
        "and marks the partition as failed. A new leader epoch does not help.",
        "LeaderEpochFileCache.endOffsetFor and Partition.appendRecordsToFollowerOrFutureReplica in 4.3.0; related "
        "to KAFKA-6975, JIRA was not searched",
        (),
        (),
        also=("IsrBoundedTime", "IsrEventuallyConverges"),
        releases=Affected(first="3.9", seen=("3.9.1", "4.4.0"), read=("4.3.0",)),
        harm="a replica never rejoins the ISR",
        workaround="delete the replica's directory",
        stake=Stake.SERVICE,
    ),
)
