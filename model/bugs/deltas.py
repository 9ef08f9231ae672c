"""Flaws in how Kafka builds deltas of the metadata, and in how a broker acts on them."""

from typing import Any

from fencepost.histories.group_partitions import java_hash
from fencepost.model.broker.applied_settings import AppliedSettings
from fencepost.model.bugs.affected import Affected
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.metadata.delta import MetadataChanges, MetadataDelta
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import (
    SCRAM_MECHANISMS,
    RemoveUserScramCredentialRecord,
    UserScramCredentialRecord,
)
from fencepost.model.protocol.raft import RaftBatch, SnapshotId


class KeepsSnapshotsSettings(AppliedSettings):
    """The first publication visits only the resources that still have settings."""

    def must_forget_snapshots_settings(self) -> bool:
        return False


class ComparesSnapshotsWithNothing(MetadataDelta):
    """Each topic of a snapshot starts without partitions, so all seem new, and no replica seems removed."""

    def compares_snapshots_partitions(self) -> bool:
        return False


class DropsEmptiedMechanism(MetadataDelta):
    """A mechanism is dropped when a removal leaves it empty for a moment. Its later users go to the dropped map."""

    def keeps_other_users(self, mechanism: str) -> bool:
        configs = self.image.configs
        written = {
            key: before
            for (table, key), before in self.previous_values().items()
            if table == "configs" and key[2] == mechanism
        }
        users = {key for key in configs if key[2] == mechanism and key not in written}
        users.update(key for key, before in written.items() if before is not None)
        for key in sorted(written, key=lambda key: _bucket(key[1], len(written))):
            if key in configs:
                users.add(key)
            elif not (users := users - {key}):
                return not any(other[2] == mechanism for other in configs)
        return True


def _bucket(name: str, size: int) -> int:
    """Return the position of a key in the order of a Java HashMap with so many keys."""
    code, capacity = java_hash(name) & 0xFFFFFFFF, 16
    while size > capacity * 3 // 4:
        capacity *= 2
    return (code ^ code >> 16) % capacity


class SnapshotsItsLoadersUsers(QuorumController):
    """A controller writes its snapshots from a loader's image, which can have lost users as a broker's does."""

    _users: MetadataImage | None = None
    _unread: tuple[Any, ...] = ()
    _lost: frozenset[tuple[str, str, str]] = frozenset()

    def _on_commit(self, batches: tuple[RaftBatch, ...]) -> None:
        kinds = UserScramCredentialRecord | RemoveUserScramCredentialRecord
        self._unread += tuple(record for batch in batches for record in batch.records if isinstance(record, kinds))
        if self._unread and batches[-1].end_offset >= (self._raft.high_watermark or 0):
            delta, records, self._unread = self._delta_of_users(), self._unread, ()
            for record in records:
                delta.replay(record, 0)
            self._note_losses(delta)
        super()._on_commit(batches)

    def _on_load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        delta, self._unread, self._lost = self._delta_of_users(), (), frozenset()
        users = tuple(entry for entry in entries if entry[0] == "configs" and entry[1][2] in SCRAM_MECHANISMS)
        delta.replay_snapshot(users, snapshot_id.end_offset, snapshot_id.epoch)
        self._note_losses(delta)
        super()._on_load_snapshot(snapshot_id, entries)

    def _delta_of_users(self) -> MetadataDelta:
        self._users = self._users or MetadataImage()
        return DropsEmptiedMechanism(self._users, self._node.node_id)

    def _note_losses(self, delta: MetadataDelta) -> None:
        known = self._lost.union(delta.image.configs)
        delta.finish(MetadataChanges())
        self._lost = known.difference(delta.image.configs)

    def _create_snapshot(self, batch: RaftBatch) -> None:
        if not self._lost:
            super()._create_snapshot(batch)
            return
        image = MetadataImage()
        image.load(tuple(entry for entry in self.committed_entries() if entry[1] not in self._lost), 0, 0)
        self._snapshots.note_written()
        self._raft.freeze_snapshot(SnapshotId(self.snapshot_end(batch), batch.epoch), image.entries(), image.digest)


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "REVIVED-SETTING",
        "kraft",
        "A restart revives a broker's last dynamic setting if it was removed after the latest snapshot. The broker "
        "takes it from the snapshot, and the first publication visits only resources that still have settings. "
        "Any later change of that broker's settings ends the effect.",
        "DynamicBrokerConfig.readDynamicBrokerConfigsFromSnapshot in 4.3.0; no JIRA found",
        ("OnlyExpiredPrefixDeleted", "IndexMatchesSource"),
        (KeepsSnapshotsSettings,),
        also=("NoAckedRecordLost", "EventuallyMetadataConverges", "RetainedRecordsKept"),
        releases=Affected(first="4.1", seen=("4.4.0",), read=("4.1.0", "4.3.0")),
        harm="a removed retention setting returns at a restart, and deletes acknowledged records",
        workaround="set a broker's last dynamic setting to the default instead of removing it",
        stake=Stake.RECORDS,
        trigger="A broker starts without dynamic settings, from a snapshot that has one. It concerns reads of that "
        "setting, and the deletions that its value allows, until that process ends or gets another.",
        feature="a dynamic broker setting that was removed",
        found_by=Origin.READING,
        report="revived-setting.md",
    ),
    KnownBug(
        "SCRAM-USERS-LOST",
        "kraft",
        "The removal of one SCRAM user can erase all others. If one delta removes a user first and no earlier one "
        "remains, the users that it adds are lost. A restart replays the log since the snapshot as one delta.",
        "ScramDelta.apply in 4.3.0",
        ("MetadataMatchesRecords", "StateMachineDeterminism"),
        (DropsEmptiedMechanism, SnapshotsItsLoadersUsers),
        also=("EventuallyMetadataConverges", "SnapshotEquivalence"),
        releases=Affected(
            first="3.5",
            seen=("4.4.0",),
            read=("3.5.0", "3.9.1", "4.0.0", "4.1.0", "4.3.0"),
            ticket="KAFKA-20774",
            merged=("trunk",),
        ),
        harm="after a restart, no SCRAM user can log in, and a snapshot makes that permanent",
        workaround="remove a user only while another of its mechanism is in every node's snapshot",
        stake=Stake.METADATA,
        feature="SCRAM users",
        found_by=Origin.READING,
    ),
    KnownBug(
        "MIG-ABORTED-IN-IMAGE",
        "migration",
        "An aborted migration's records can reach a node's image. The loader discards an aborted transaction only if "
        "the abort ends a read. A failover during the copy, followed by a restart, can therefore leave a revoked ACL "
        "in force.",
        "MetadataBatchLoader; JIRA was not searched",
        (),
        (),
        releases=Affected(
            first="3.9",
            read=("3.9.1",),
            note="The classes of 3.9.1 to 4.4.0 keep the records. Earlier releases may have it too.",
        ),
        harm="after a failover during the copy and a restart, a revoked ACL can apply again",
        stake=Stake.METADATA,
        found_by=Origin.READING,
    ),
    KnownBug(
        "MOVED-IN-SNAPSHOT",
        "kraft",
        "A broker that catches up by a snapshot keeps the replicas that were moved away. It goes on leading them in "
        "their old epochs, and cannot host a new topic of the same name, nor the other partitions of that delta. "
        "According to the source, each snapshot cleans the metadata log once that has 100 MB.",
        "TopicsDelta.replay of a TopicRecord, and TopicDelta.localChanges, in 4.3.0; issue 1357 of AutoMQ",
        ("NoStrayReplica", "NoSupersededRole"),
        (ComparesSnapshotsWithNothing,),
        releases=Affected(
            first="3.3",
            seen=("4.4.0",),
            read=("3.3.0", "3.9.1", "4.0.0", "4.1.0", "4.3.0"),
            note="Earlier releases were not read.",
        ),
        harm="a broker that was long away serves stale offsets, and loses writes with acks=1",
        workaround="restart a broker that has loaded a snapshot while it ran",
        stake=Stake.DELIVERY,
        trigger="A running broker gets a snapshot in place of the record that removes it from a partition's replicas. "
        "It concerns that replica until the process ends.",
        found_by=Origin.READING,
    ),
)
