"""Known bugs between the controller and the metadata log: activation, resignation, uncommitted state and snapshots."""

from typing import Any

from fencepost.model.broker.metadata_loader import MetadataLoader
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.kernel.patches import changes_state
from fencepost.model.metadata.delta import MetadataDelta
from fencepost.model.metadata.records import ConfigRecord, RemoveTopicRecord, TopicRecord
from fencepost.model.protocol.raft import RaftBatch, SnapshotId
from fencepost.model.raft.base import LEADER
from fencepost.model.raft.replica import RaftReplica


class ClaimsBeforeItHasReplayed(RaftReplica):
    """The controller of a new Raft leader becomes active before it has replayed the log."""

    def may_claim(self, next_offset: int, epoch_start_offset: int) -> bool:
        return True


class ClaimsOldEpoch(RaftReplica):
    """A restarted leader, which has resigned, is reported to its controller as the leader."""

    def may_notify_listeners(self, state: str) -> bool:
        return state != LEADER


class ReadsUncommittedState(QuorumController):
    """An operation without records is answered at once, from uncommitted state."""

    def must_wait_for_pending(self) -> bool:
        return False


class NeverRollsBack(QuorumController):
    """A deposed controller never rolls back.

    Kafka failed to roll back only if an operation was partly committed. The workload's operations fit into one batch,
    so the bug is made unconditional here.
    """

    def roll_back_uncommitted(self) -> None:
        pass


class KeepsBootstrapFlag(QuorumController):
    """The flag that the log is not empty is set by uncommitted records too, and is not rolled back."""

    _has_applied = False

    def has_bootstrap_records(self) -> bool:
        had_applied, self._has_applied = self._has_applied, True
        return had_applied or super().has_bootstrap_records()


class SnapshotsWhileItStarts(MetadataLoader):
    """Before the first publication, every batch seems to change metadata.version, which triggers a snapshot."""

    def is_snapshot_due(self, batch: RaftBatch) -> bool:
        return super().is_snapshot_due(batch) or (not self._publishing and self._snapshots.is_committed(batch))


class KeepsDeletedSettings(MetadataLoader):
    """A topic's settings survive its deletion if the broker applies its first settings and the deletion in one delta.

    Kafka keeps them in the image. Here they enter it when the name is used again, which is when they do harm.
    """

    _kept: tuple[ConfigRecord, ...] = ()
    _configured: frozenset[tuple[str, str]] = frozenset()

    def _apply_all(self, batches: list[RaftBatch]) -> None:
        self._configured = frozenset(key[:2] for key in self.image.configs)
        super()._apply_all(batches)

    def _load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        super()._load_snapshot(snapshot_id, entries)
        self._kept, self._configured = (), frozenset(key[:2] for key in self.image.configs)

    def _apply(self, batch: RaftBatch, delta: MetadataDelta) -> None:
        image, record = self.image, batch.records[0]
        if isinstance(record, RemoveTopicRecord):
            if (topic := ("topic", image.topic_names.get(record.topic_id))) not in self._configured:
                self._kept += tuple(
                    ConfigRecord(*key, value) for key, value in image.configs.items() if key[:2] == topic
                )
        elif isinstance(record, TopicRecord):
            for setting in self._kept:
                if setting.resource_name == record.name:
                    delta.replay(setting, image.next_offset - 1)
            self._kept = tuple(setting for setting in self._kept if setting.resource_name != record.name)
        super()._apply(batch, delta)


class NeverResigns(QuorumController):
    """A controller that steps down stays the Raft leader, so no other controller can take over."""

    def resign_from_quorum(self, epoch: int) -> None:
        pass


class NamesSnapshotsByTheirLastOffset(QuorumController):
    """A snapshot's end offset is inclusive, but the log treats it as exclusive."""

    def snapshot_end(self, batch: RaftBatch) -> int:
        return batch.end_offset - 1


class DeletesPastSnapshots(RaftReplica):
    """All committed records are deleted, as by a topic's retention, even if no snapshot covers them."""

    @changes_state
    def delete_old_records(self, latest: SnapshotId) -> bool:
        assert self.high_watermark is not None, "a snapshot was made, so something is committed"
        self.log.delete_records_before(self.high_watermark)
        return True


class StartsWithUnsyncedLog(RaftReplica):
    """A restarted voter takes its whole log for durable."""

    def must_sync_at_start(self) -> bool:
        return False


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "DELETED-TOPIC-SETTINGS",
        "kraft",
        "A restarted broker gives a topic the settings of a deleted topic with the same name. A deletion removes only "
        "the settings that were in the image before the current delta, and a starting broker has one large delta.",
        "ConfigurationsDelta.replay of a RemoveTopicRecord; issue 3556 of AutoMQ, a fork of Kafka",
        ("MetadataMatchesRecords", "StateMachineDeterminism"),
        (KeepsDeletedSettings,),
        also=(
            "EventuallyMetadataConverges",
            "AcknowledgedMetadataWrite",
            "SnapshotEquivalence",
            "NoAckedRecordLost",
            "RetainedRecordsKept",
            "OnlyExpiredPrefixDeleted",
            "WrittenBehind",
        ),
        releases=Affected(first="3.9", seen=("3.9.1", "4.0.0", "4.4.0"), note="Earlier releases were not tried."),
        harm="a re-created topic can get its predecessor's retention at a restart, and lose its records",
        workaround="remove a topic's settings before you delete it",
        stake=Stake.RECORDS,
        trigger="A node applies a topic's setting and its deletion at once, as at its start. It concerns its image, "
        "reads and dual writes of that setting, and the deletions that its value allows, until the topic is "
        "deleted again.",
        report="deleted-topic-settings.md",
    ),
    KnownBug(
        "KAFKA-15345",
        "kraft",
        "A controller becomes active before it has replayed the committed log. It then makes decisions from stale "
        "state.",
        "commit 3f4816dd3ea",
        ("ControllerStateIsPrefix",),
        (ClaimsBeforeItHasReplayed,),
        releases=Affected(fixed=("3.6.0",)),
    ),
    KnownBug(
        "KAFKA-17333",
        "kraft",
        "A restarted controller becomes active again in its old epoch. Its Raft replica has already resigned from that "
        "epoch.",
        "commit 7b6d4fbc572",
        ("SingleControllerPerEpoch",),
        (ClaimsOldEpoch,),
        releases=Affected(fixed=("3.9.0",)),
    ),
    KnownBug(
        "KAFKA-14457",
        "kraft",
        "The controller answers a no-op request from uncommitted state. If the next leader lacks that record, the "
        "client has seen a state that never existed.",
        "ControllerWriteEvent of QuorumController; commit 44b3177a087",
        ("AcknowledgedMetadataWrite",),
        (ReadsUncommittedState,),
        releases=Affected(
            note="An operation without records has always waited. Before 3.3.2 and 3.4.0, the controller's "
            "metrics exposed uncommitted state."
        ),
    ),
    KnownBug(
        "KAFKA-13114",
        "kraft",
        "A deposed controller keeps changes that were never committed.",
        "commit 4efd9bf0cfd",
        ("StateMachineDeterminism",),
        (NeverRollsBack,),
        releases=Affected(fixed=("3.0.0",)),
    ),
    KnownBug(
        "KAFKA-13104",
        "kraft",
        "A controller steps down after an exception but stays Raft leader. The cluster then has no active controller. "
        "Finding this needs the fault controller-exception.",
        "commit 56ef910358e",
        ("ControllerAvailability",),
        (NeverResigns,),
        ("ControllerBoundedTime",),
        faults=("controller-exception",),
        releases=Affected(fixed=("3.0.0",)),
    ),
    KnownBug(
        "KAFKA-14618",
        "kraft",
        "The end offset of a snapshot is off by one. It names the last included record, so a node that loads the "
        "snapshot applies that record twice.",
        "commit 058d8d530b0",
        ("SnapshotEquivalence",),
        (NamesSnapshotsByTheirLastOffset,),
        ("MetadataMatchesRecords",),
        releases=Affected(note="It was introduced and fixed between 3.3.2 and 3.4.0."),
    ),
    KnownBug(
        "KAFKA-14238",
        "kraft",
        "The metadata log is deleted beyond the latest snapshot. Part of the metadata is then in neither the log nor a "
        "snapshot.",
        "commit b166ac43cb6",
        ("SnapshotAtLogStart",),
        (DeletesPastSnapshots,),
        releases=Affected(fixed=("3.3.0",)),
    ),
    KnownBug(
        "KAFKA-13968",
        "kraft",
        "A starting broker writes a metadata snapshot after every batch. It stops only when it first publishes its "
        "metadata.",
        "PR apache/kafka#12265; commit 98726c2bac8",
        ("NoSnapshotWhileStarting",),
        (SnapshotsWhileItStarts,),
        releases=Affected(fixed=("3.3.0",)),
    ),
    KnownBug(
        "KAFKA-20839",
        "kraft",
        "A new cluster can end up without metadata.version. Its first controller is deposed before the bootstrap "
        "records are committed. When it is active again, it assumes that the log has them.",
        "PR apache/kafka#22954, review",
        ("BootstrapRecordsPresent",),
        (KeepsBootstrapFlag,),
        also=("NoUnexplainedExit",),
        releases=Affected(
            first="3.9",
            fixed=("4.1.0",),
            seen=("4.0.0",),
            caveat="only in virtual time",
            read=("3.9.1", "4.0.0"),
            note="Its ticket is open, but 4.1.0 no longer has the flag that the model imitates.",
        ),
        condition=Condition.CONTROLLERS,
        harm="a failover at the first start leaves a cluster without metadata.version",
        trigger="A controller that has written the bootstrap records becomes active again, and no metadata.version is "
        "ever committed. It concerns the whole cluster.",
    ),
    KnownBug(
        "RAFT-UNSYNCED-START",
        "kraft",
        "A restarted voter acknowledges records that are only in the page cache. It was killed between their write "
        "and their fsync.",
        "KafkaRaftClient.initialize",
        ("DurableBeforePromised",),
        (StartsWithUnsyncedLog,),
        also=("MajorityReachedHighWatermark", "LeaderCompleteness", "CommittedMetadataKept"),
        releases=Affected(
            first="2.8", seen=("4.2.0", "4.4.0"), read=("4.0", "4.3"), caveat="only the promise, in virtual time"
        ),
        harm="a kill and then a power loss of one controller can lose committed metadata",
        workaround="run sync before a controller starts",
        stake=Stake.METADATA,
        trigger="A voter that has appended nothing since its start acknowledges records that are not durable. It "
        "concerns that promise and a commit that counts it, and the metadata for good if the voter then loses "
        "those records.",
    ),
)
