"""The modelled records of __cluster_metadata (metadata/src/main/resources/common/metadata in Kafka 3.9).

Every record is an immutable tuple of plain data, so it can be hashed, printed and shared between nodes. Class and field
names are part of the digests in histories.
"""

from typing import NamedTuple

from fencepost.model.protocol.raft import CONTROL_RECORDS

NO_LEADER = -1
#: PartitionChangeRecord.leader: the leader stays and the leader epoch is not raised.
NO_LEADER_CHANGE = -2


class RegisterBrokerRecord(NamedTuple):
    """Registers an incarnation of a broker. The broker stays fenced until it has caught up."""

    broker_id: int
    incarnation_id: str
    broker_epoch: int
    fenced: bool = True
    in_controlled_shutdown: bool = False


class BrokerRegistrationChangeRecord(NamedTuple):
    """A broker is fenced, unfenced or begins its controlled shutdown; None leaves a field as it is."""

    broker_id: int
    broker_epoch: int
    fenced: bool | None = None
    in_controlled_shutdown: bool | None = None


class OfflineReplicasRecord(NamedTuple):
    """The replicas, as (topic id, partition), in a broker's failed log directories.

    It replaces Kafka's BrokerRegistrationChangeRecord.LogDirs and PartitionRecord.Directories (KIP-858).
    """

    broker_id: int
    replicas: tuple[tuple[str, int], ...]


class UnregisterBrokerRecord(NamedTuple):
    """Removes a broker's registration."""

    broker_id: int
    broker_epoch: int


class TopicRecord(NamedTuple):
    """A topic is created."""

    name: str
    topic_id: str


class RemoveTopicRecord(NamedTuple):
    """A topic, its partitions and its configuration are removed."""

    topic_id: str


class PartitionRecord(NamedTuple):
    """The full state of a partition. It is written when the partition is created, and in snapshots."""

    topic_id: str
    partition: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    adding_replicas: tuple[int, ...]
    removing_replicas: tuple[int, ...]
    leader: int
    leader_epoch: int
    partition_epoch: int
    leader_recovery_state: str = "RECOVERED"
    eligible_leader_replicas: tuple[int, ...] = ()
    last_known_elr: tuple[int, ...] = ()


class PartitionChangeRecord(NamedTuple):
    """A change of a partition; None (and NO_LEADER_CHANGE) leave a field as it is.

    Merging it raises the partition epoch by 1, and the leader epoch by 1 iff `leader` is not NO_LEADER_CHANGE.
    """

    topic_id: str
    partition: int
    isr: tuple[int, ...] | None = None
    leader: int = NO_LEADER_CHANGE
    replicas: tuple[int, ...] | None = None
    adding_replicas: tuple[int, ...] | None = None
    removing_replicas: tuple[int, ...] | None = None
    leader_recovery_state: str | None = None
    eligible_leader_replicas: tuple[int, ...] | None = None
    last_known_elr: tuple[int, ...] | None = None


class ConfigRecord(NamedTuple):
    """A dynamic configuration is set; value None deletes it. resource_type is "topic" or "broker"."""

    resource_type: str
    resource_name: str
    name: str
    value: str | None


class ClientQuotaRecord(NamedTuple):
    """Sets a quota of a "user" or "client". The value None removes it. The entity name "" is the default entity."""

    entity_type: str
    entity_name: str
    key: str
    value: str | None


class UserScramCredentialRecord(NamedTuple):
    """Sets a user's credential for one mechanism. The salt stands for the keys that are derived with it."""

    name: str
    mechanism: str
    salt: str


class RemoveUserScramCredentialRecord(NamedTuple):
    """A user's credential for one mechanism is removed."""

    name: str
    mechanism: str


SCRAM_MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512")
#: The entity types that can have quotas.
CLIENT_ENTITIES = ("user", "client")


def setting_record(entity_type: str, entity_name: str, name: str, value: str | None) -> tuple[str | None, ...]:
    """Return the record for a `kafka-configs` setting: a config, a quota or a credential. None removes it."""
    if entity_type not in CLIENT_ENTITIES:
        return ConfigRecord(entity_type, entity_name, name, value)
    if name not in SCRAM_MECHANISMS:
        return ClientQuotaRecord(entity_type, entity_name, name, value)
    if value is None:
        return RemoveUserScramCredentialRecord(entity_name, name)
    return UserScramCredentialRecord(entity_name, name, value)


#: The resource name of the cluster in ACLs (Resource.CLUSTER_NAME).
CLUSTER_NAME = "kafka-cluster"


class AccessControlEntryRecord(NamedTuple):
    """An ACL is added. permission is "ALLOW" or "DENY"; operation "READ", "WRITE", "CREATE", "DELETE", "ALTER",
    "DESCRIBE" or "ALL"; resource_type "topic", "group" or "cluster"; resource_name: see `histories.acls`."""

    principal: str
    operation: str
    permission: str
    resource_type: str
    resource_name: str


class RemoveAccessControlEntryRecord(NamedTuple):
    """The ACL with exactly these fields is removed."""

    principal: str
    operation: str
    permission: str
    resource_type: str
    resource_name: str


class ProducerIdsRecord(NamedTuple):
    """Allocates a block of producer ids to a broker. The next block starts at `next_producer_id`."""

    broker_id: int
    broker_epoch: int
    next_producer_id: int


class FeatureLevelRecord(NamedTuple):
    """A feature's level, such as metadata.version; written at the bootstrap, and by UpdateFeatures."""

    name: str
    level: int


class SupportedLevelRecord(NamedTuple):
    """The highest level of a feature that a "broker" or a "controller" supports.

    It replaces the field Features of Kafka's RegisterBrokerRecord and RegisterControllerRecord.
    """

    role: str
    node_id: int
    name: str
    level: int


class ZkBrokerRecord(NamedTuple):
    """Whether a registered broker still runs in ZooKeeper mode.

    It replaces Kafka's RegisterBrokerRecord.IsMigratingZkBroker and is written in the same batch as the registration.
    """

    broker_id: int
    is_migrating: bool


#: The states of a migration from ZooKeeper (ZkMigrationState). A cluster that never migrated has no state.
MIGRATION, PRE_MIGRATION, POST_MIGRATION = 1, 2, 3


class ZkMigrationStateRecord(NamedTuple):
    """Sets the state of the migration from ZooKeeper."""

    zk_migration_state: int


class NoOpRecord(NamedTuple):
    """Written every metadata.max.idle.interval.ms, so that the high watermark moves (KIP-835)."""


#: The types of the records that change no metadata.
WITHOUT_METADATA = frozenset((NoOpRecord, *CONTROL_RECORDS))
