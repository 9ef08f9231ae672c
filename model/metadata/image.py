"""The metadata image: the state that results from applying the metadata records up to an offset.

The image is a few flat tables of immutable values. All changes go through `_set`, which does two things:

- It updates the digest. The digest is a sum of entry hashes, so it is independent of order and costs O(1) per change.
- It adds to an optional undo list. The active controller reverts with that, and a delta finds its changes there.
"""

import hashlib
from functools import lru_cache
from typing import Any, NamedTuple

from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.metadata import records

#: The key in `scalars` for the state of the migration from ZooKeeper.
MIGRATION_STATE = "zk migration state"


def support_key(role: str, node_id: int, feature: str) -> str:
    """Return the key in `scalars` for the highest level that a node supports."""
    return f"{role} {node_id} supports {feature}"


class BrokerRegistration(NamedTuple):
    """A registered broker.

    broker_epoch: the first offset of the registration's batch.
    registration_offset: the offset of the RegisterBrokerRecord itself; unfencing waits until the broker has it.
    """

    broker_id: int
    incarnation_id: str
    broker_epoch: int
    registration_offset: int
    fenced: bool
    in_controlled_shutdown: bool

    @property
    def active(self) -> bool:
        """Whether the broker may join an ISR and become a leader."""
        return not self.fenced and not self.in_controlled_shutdown


class PartitionRegistration(NamedTuple):
    """A partition's state (org.apache.kafka.metadata.PartitionRegistration)."""

    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    adding_replicas: tuple[int, ...]
    removing_replicas: tuple[int, ...]
    leader: int
    leader_epoch: int
    partition_epoch: int
    leader_recovery_state: str
    eligible_leader_replicas: tuple[int, ...]
    last_known_elr: tuple[int, ...]

    def merge(self, change: records.PartitionChangeRecord) -> PartitionRegistration:
        """Return the state after applying a change record (PartitionRegistration.merge)."""
        leader_changes = change.leader != records.NO_LEADER_CHANGE
        return PartitionRegistration(
            self.replicas if change.replicas is None else change.replicas,
            self.isr if change.isr is None else change.isr,
            self.adding_replicas if change.adding_replicas is None else change.adding_replicas,
            self.removing_replicas if change.removing_replicas is None else change.removing_replicas,
            change.leader if leader_changes else self.leader,
            self.leader_epoch + 1 if leader_changes else self.leader_epoch,
            self.partition_epoch + 1,
            self.leader_recovery_state if change.leader_recovery_state is None else change.leader_recovery_state,
            (
                self.eligible_leader_replicas
                if change.eligible_leader_replicas is None
                else change.eligible_leader_replicas
            ),
            self.last_known_elr if change.last_known_elr is None else change.last_known_elr,
        )


#: (table, key, previous value or None)
Undo = tuple[str, Any, Any]


class ImageEntries(tuple[tuple[str, Any, Any], ...]):
    """The content of a snapshot: all (table, key, value) entries of an image, and their digest."""

    digest: int


class MetadataImage:
    """The metadata tables and their digest.

    configs: the configs of topics and brokers, and the quotas and credentials of users and clients.
    offline_replicas: broker -> (topic id, partition) of its replicas in failed log directories.
    next_offset: the offset after the last applied record.
    epoch: the leader epoch of the last applied batch.
    version: grows with every change of a table, so that readers can cache what they derive.
    configs_version: its value at the last change of `configs`.
    """

    TABLES = (
        "brokers",
        "topics",
        "topic_names",
        "partition_counts",
        "partitions",
        "configs",
        "acls",
        "scalars",
        "offline_replicas",
    )

    __slots__ = (*TABLES, "_digest", "configs_version", "epoch", "next_offset", "version")

    def __init__(self) -> None:
        self.brokers: dict[int, BrokerRegistration] = {}
        self.topics: dict[str, str] = {}
        self.topic_names: dict[str, str] = {}
        self.partition_counts: dict[str, int] = {}
        self.partitions: dict[tuple[str, int], PartitionRegistration] = {}
        self.configs: dict[tuple[str, str, str], str] = {}
        self.acls: dict[tuple[str, str, str, str, str], bool] = {}
        self.scalars: dict[str, int] = {}
        self.offline_replicas: dict[int, tuple[tuple[str, int], ...]] = {}
        self.next_offset = 0
        self.epoch = self.version = self.configs_version = 0
        self._digest = 0

    @fencing_check
    def is_stale_incarnation(self, broker_id: int, broker_epoch: int) -> bool:
        """Return whether the broker is unfenced and has registered again since `broker_epoch`.

        An epoch of -1 is unknown and never stale (KIP-903, KRaftMetadataCache.getAliveBrokerEpoch).
        """
        broker = self.brokers.get(broker_id)
        return broker is not None and not broker.fenced and -1 != broker_epoch < broker.broker_epoch

    @property
    def digest(self) -> str:
        """A hash of the content as 16 hexadecimal digits. It does not depend on the order of the changes."""
        return (self._digest & 0xFFFFFFFFFFFFFFFF).to_bytes(8).hex()

    def apply(self, record: Any, offset: int, undo: list[Undo] | None = None) -> None:
        """Apply the record at `offset`. Control records and NoOpRecord only advance `next_offset`."""
        self.next_offset = offset + 1
        handler = _HANDLERS.get(type(record))
        if handler is not None:
            handler(self, record, offset, undo)

    def revert(self, undo: list[Undo], next_offset: int) -> None:
        """Undo changes in reverse order."""
        for table, key, before in reversed(undo):
            self._set(table, key, before, None)
        self.next_offset = next_offset

    def entries(self) -> ImageEntries:
        """Return all (table, key, value) entries in a stable order, for a snapshot.

        Kafka's snapshots leave out the eligible leader replicas while that feature is off; these do not.
        """
        entries = ImageEntries(
            (table, key, rows[key]) for table in self.TABLES for rows in (getattr(self, table),) for key in sorted(rows)
        )
        entries.digest = self._digest
        return entries

    def load(
        self, entries: tuple[tuple[str, Any, Any], ...], next_offset: int, epoch: int, undo: list[Undo] | None = None
    ) -> None:
        """Replace the content with a snapshot's entries. Every difference counts as a change."""
        if isinstance(entries, ImageEntries) and not any(getattr(self, table) for table in self.TABLES):
            self._load_into_empty(entries, undo)
        else:
            self._replace_by(entries, undo)
        self.next_offset = next_offset
        self.epoch = epoch

    def _load_into_empty(self, entries: ImageEntries, undo: list[Undo] | None) -> None:
        tables = {table: getattr(self, table) for table in self.TABLES}
        for table, key, value in entries:
            tables[table][key] = value
        self._digest = entries.digest
        self.version += 1
        self.configs_version = self.version
        if undo is not None:
            undo += [(table, key, None) for table, key, _ in entries]

    def _replace_by(self, entries: tuple[tuple[str, Any, Any], ...], undo: list[Undo] | None) -> None:
        fresh = {(table, key): value for table, key, value in entries}
        for table in self.TABLES:
            for key in [key for key in getattr(self, table) if (table, key) not in fresh]:
                self._set(table, key, None, undo)
        for (table, key), value in fresh.items():
            if getattr(self, table).get(key) != value:
                self._set(table, key, value, undo)

    def config(self, resource_type: str, resource_name: str, name: str) -> str | None:
        """Return the value of a dynamic config, or None if it is not set."""
        return self.configs.get((resource_type, resource_name, name))

    def topic_partitions(self, topic_id: str) -> list[PartitionRegistration]:
        """Return a topic's partitions, ordered by index."""
        return [self.partitions[(topic_id, index)] for index in range(self.partition_counts.get(topic_id, 0))]

    def awaits_partitions(self, topic: str) -> bool:
        """Return whether the topic is known to exist, but its partitions have not arrived. A KRaft batch has both."""
        return False

    def level(self, feature: str) -> int:
        """Return a feature's finalized level."""
        return self.scalars.get(f"feature {feature}", 0)

    def registered_controllers(self) -> list[int]:
        """Return the ids of the controllers that have registered their levels, sorted."""
        return sorted({int(key.split()[1]) for key in self.scalars if key.startswith("controller ")})

    def is_on_zookeeper(self, broker_id: int) -> bool:
        """Return whether the registered broker still runs in ZooKeeper mode."""
        return f"zk broker {broker_id}" in self.scalars

    def acls_offset(self, resource_type: str, resource_name: str) -> int:
        """Return the offset after the last record that may have changed the resource's ACLs."""
        return self.next_offset

    # --- changing the tables --------------------------------------------------------------------------------------

    def _set(self, table: str, key: Any, value: Any, undo: list[Undo] | None) -> None:
        rows = getattr(self, table)
        before = rows.get(key)
        self.version += 1
        if table == "configs":
            self.configs_version = self.version
        if undo is not None:
            undo.append((table, key, before))
        if before is not None:
            self._digest -= _entry_hash(table, key, before)
        if value is None:
            rows.pop(key, None)
        else:
            rows[key] = value
            self._digest += _entry_hash(table, key, value)

    def _register_broker(self, record: records.RegisterBrokerRecord, offset: int, undo: list[Undo] | None) -> None:
        registration = BrokerRegistration(
            record.broker_id,
            record.incarnation_id,
            record.broker_epoch,
            offset,
            record.fenced,
            record.in_controlled_shutdown,
        )
        if record.broker_id in self.offline_replicas and record.fenced:
            # The broker's first heartbeat reports its offline replicas again, before it can be unfenced.
            self._set("offline_replicas", record.broker_id, None, undo)
        self._set("brokers", record.broker_id, registration, undo)

    def _set_offline_replicas(
        self, record: records.OfflineReplicasRecord, offset: int, undo: list[Undo] | None
    ) -> None:
        self._set("offline_replicas", record.broker_id, record.replicas, undo)

    def _change_broker(
        self, record: records.BrokerRegistrationChangeRecord, offset: int, undo: list[Undo] | None
    ) -> None:
        broker = self.brokers[record.broker_id]
        self._set(
            "brokers",
            record.broker_id,
            broker._replace(
                fenced=broker.fenced if record.fenced is None else record.fenced,
                in_controlled_shutdown=(
                    broker.in_controlled_shutdown
                    if record.in_controlled_shutdown is None
                    else record.in_controlled_shutdown
                ),
            ),
            undo,
        )

    def _unregister_broker(self, record: records.UnregisterBrokerRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("brokers", record.broker_id, None, undo)

    def _add_topic(self, record: records.TopicRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("topics", record.name, record.topic_id, undo)
        self._set("topic_names", record.topic_id, record.name, undo)
        self._set("partition_counts", record.topic_id, 0, undo)

    def _remove_topic(self, record: records.RemoveTopicRecord, offset: int, undo: list[Undo] | None) -> None:
        name = self.topic_names[record.topic_id]
        for index in range(self.partition_counts[record.topic_id]):
            self._set("partitions", (record.topic_id, index), None, undo)
        for key in [key for key in self.configs if key[0] == "topic" and key[1] == name]:
            self._set("configs", key, None, undo)
        self._set("partition_counts", record.topic_id, None, undo)
        self._set("topic_names", record.topic_id, None, undo)
        self._set("topics", name, None, undo)

    def _add_partition(self, record: records.PartitionRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("partitions", (record.topic_id, record.partition), PartitionRegistration(*record[2:]), undo)
        count = max(self.partition_counts.get(record.topic_id, 0), record.partition + 1)
        self._set("partition_counts", record.topic_id, count, undo)

    def _change_partition(self, record: records.PartitionChangeRecord, offset: int, undo: list[Undo] | None) -> None:
        key = (record.topic_id, record.partition)
        self._set("partitions", key, _merged(self.partitions[key], record), undo)

    def _change_config(
        self, record: records.ConfigRecord | records.ClientQuotaRecord, offset: int, undo: list[Undo] | None
    ) -> None:
        self._set("configs", record[:3], record.value, undo)

    def _set_credential(self, record: records.UserScramCredentialRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("configs", ("user", record.name, record.mechanism), record.salt, undo)

    def _remove_credential(
        self, record: records.RemoveUserScramCredentialRecord, offset: int, undo: list[Undo] | None
    ) -> None:
        self._set("configs", ("user", record.name, record.mechanism), None, undo)

    def _add_acl(self, record: records.AccessControlEntryRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("acls", tuple(record), True, undo)

    def _remove_acl(self, record: records.RemoveAccessControlEntryRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("acls", tuple(record), None, undo)

    def _allocate_producer_ids(self, record: records.ProducerIdsRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("scalars", "next_producer_id", record.next_producer_id, undo)

    def _set_feature(self, record: records.FeatureLevelRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("scalars", f"feature {record.name}", record.level, undo)

    def _set_support(self, record: records.SupportedLevelRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("scalars", support_key(*record[:3]), record.level or None, undo)

    def _note_zk_broker(self, record: records.ZkBrokerRecord, offset: int, undo: list[Undo] | None) -> None:
        self._set("scalars", f"zk broker {record.broker_id}", 1 if record.is_migrating else None, undo)

    def _set_migration_state(
        self, record: records.ZkMigrationStateRecord, offset: int, undo: list[Undo] | None
    ) -> None:
        self._set("scalars", MIGRATION_STATE, record.zk_migration_state, undo)


# Every node applies the same records, so these results are shared.
_merged = lru_cache(maxsize=256)(PartitionRegistration.merge)


@lru_cache(maxsize=1024, typed=True)
def _entry_hash(table: str, key: Any, value: Any) -> int:
    """Return a stable 64-bit hash of the entry. Its parts are plain data, so their repr is stable."""
    return int.from_bytes(hashlib.blake2b(f"{table}{key!r}{value!r}".encode(), digest_size=8).digest(), "big")


_HANDLERS: dict[type, Any] = {
    records.RegisterBrokerRecord: MetadataImage._register_broker,
    records.BrokerRegistrationChangeRecord: MetadataImage._change_broker,
    records.UnregisterBrokerRecord: MetadataImage._unregister_broker,
    records.OfflineReplicasRecord: MetadataImage._set_offline_replicas,
    records.TopicRecord: MetadataImage._add_topic,
    records.RemoveTopicRecord: MetadataImage._remove_topic,
    records.PartitionRecord: MetadataImage._add_partition,
    records.PartitionChangeRecord: MetadataImage._change_partition,
    records.ConfigRecord: MetadataImage._change_config,
    records.ClientQuotaRecord: MetadataImage._change_config,
    records.UserScramCredentialRecord: MetadataImage._set_credential,
    records.RemoveUserScramCredentialRecord: MetadataImage._remove_credential,
    records.AccessControlEntryRecord: MetadataImage._add_acl,
    records.RemoveAccessControlEntryRecord: MetadataImage._remove_acl,
    records.ProducerIdsRecord: MetadataImage._allocate_producer_ids,
    records.FeatureLevelRecord: MetadataImage._set_feature,
    records.SupportedLevelRecord: MetadataImage._set_support,
    records.ZkBrokerRecord: MetadataImage._note_zk_broker,
    records.ZkMigrationStateRecord: MetadataImage._set_migration_state,
}
