"""The paths and contents of Kafka's znodes (ZkData.scala).

Kafka's JSON is a named tuple here, and `None` means no data. Paths are relative to the chroot.

Not modelled: endpoints, racks and features of brokers; delegation tokens.
"""

from typing import NamedTuple

CONTROLLER = "/controller"
CONTROLLER_EPOCH = "/controller_epoch"
BROKERS = "/brokers"
BROKER_IDS = "/brokers/ids"
BROKER_SEQUENCE = "/brokers/seqid"
TOPICS = "/brokers/topics"
ISR_CHANGES = "/isr_change_notification"
LOG_DIR_EVENTS = "/log_dir_event_notification"
DELETE_TOPICS = "/admin/delete_topics"
REASSIGN_PARTITIONS = "/admin/reassign_partitions"
PREFERRED_ELECTION = "/admin/preferred_replica_election"
CONFIG = "/config"
TOPIC_CONFIGS = "/config/topics"
BROKER_CONFIGS = "/config/brokers"
CLIENT_CONFIGS = "/config/clients"
USER_CONFIGS = "/config/users"
CONFIG_CHANGES = "/config/changes"
ACLS = "/kafka-acl"
ACL_PARENTS = tuple(f"{ACLS}/{kind}" for kind in ("topic", "group", "cluster", "transactional-id"))
ACL_CHANGES = "/kafka-acl-changes"
PRODUCER_ID_BLOCK = "/latest_producer_id_block"
FEATURE = "/feature"
CONSUMERS = "/consumers"
MIGRATION = "/migration"

#: The paths that every broker creates at start-up (ZkData.PersistentZkPaths) and the authorizer's, parents first.
PERSISTENT_PATHS = (
    CONSUMERS,
    BROKERS,
    BROKER_IDS,
    TOPICS,
    CONFIG,
    CONFIG_CHANGES,
    "/admin",
    DELETE_TOPICS,
    BROKER_SEQUENCE,
    ISR_CHANGES,
    PRODUCER_ID_BLOCK,
    LOG_DIR_EVENTS,
    TOPIC_CONFIGS,
    BROKER_CONFIGS,
    CLIENT_CONFIGS,
    USER_CONFIGS,
    "/config/ips",
    ACLS,
    *ACL_PARENTS,
    ACL_CHANGES,
)

#: The entity under /config/brokers that stands for all brokers' dynamic default.
DEFAULT_ENTITY = "<default>"
#: The value of /controller_epoch, a decimal number, before the first election.
INITIAL_CONTROLLER_EPOCH = "0"


class ControllerZnode(NamedTuple):
    """/controller. Ephemeral, or persistent if a KRaft controller with `kraft_controller_epoch` has claimed it."""

    broker_id: int
    kraft_controller_epoch: int = -1


class BrokerZnode(NamedTuple):
    """/brokers/ids/<id>, ephemeral. `incarnation_id` is random for each process (Kafka stores the start time)."""

    broker_id: int
    incarnation_id: str


class TopicZnode(NamedTuple):
    """/brokers/topics/<topic>. Each list has the form ((partition, (replica, ...)), ...)."""

    topic_id: str
    replicas: tuple[tuple[int, tuple[int, ...]], ...]
    adding: tuple[tuple[int, tuple[int, ...]], ...] = ()
    removing: tuple[tuple[int, tuple[int, ...]], ...] = ()


class PartitionStateZnode(NamedTuple):
    """/brokers/topics/<topic>/partitions/<partition>/state; its version is the partition epoch."""

    leader: int
    leader_epoch: int
    controller_epoch: int
    isr: tuple[int, ...]
    leader_recovery_state: str = "RECOVERED"


class ConfigZnode(NamedTuple):
    """The data at `config_path`: ((name, value), ...), sorted. A user's znode holds both quotas and credentials."""

    entries: tuple[tuple[str, str], ...]


class ConfigChangeZnode(NamedTuple):
    """/config/changes/config_change_<n>: "topics/orders", "brokers/1"."""

    entity_path: str


class IsrChangeZnode(NamedTuple):
    """/isr_change_notification/isr_change_<n>: the (topic, partition) pairs whose ISR a leader has changed."""

    partitions: tuple[tuple[str, int], ...]


class AclZnode(NamedTuple):
    """/kafka-acl/<resource type>/<name>: ((principal, operation, permission), ...), sorted."""

    entries: tuple[tuple[str, str, str], ...]


class AclChangeZnode(NamedTuple):
    """/kafka-acl-changes/acl_changes_<n>."""

    resource_type: str
    resource_name: str


class ProducerIdBlockZnode(NamedTuple):
    """/latest_producer_id_block: the last allocated block."""

    broker_id: int
    first_producer_id: int
    block_size: int


class MigrationZnode(NamedTuple):
    """/migration: the last KRaft metadata offset written to ZooKeeper (-1: none), and the controller that wrote it."""

    kraft_controller_id: int = -1
    kraft_controller_epoch: int = -1
    kraft_metadata_offset: int = -1
    kraft_metadata_epoch: int = -1


class FeatureZnode(NamedTuple):
    """/feature: enabled, and no finalised features."""

    status: int = 1


def broker_path(broker_id: int) -> str:
    """/brokers/ids/<id>."""
    return f"{BROKER_IDS}/{broker_id}"


def topic_path(topic: str) -> str:
    """/brokers/topics/<topic>."""
    return f"{TOPICS}/{topic}"


def partitions_path(topic: str) -> str:
    """/brokers/topics/<topic>/partitions."""
    return f"{TOPICS}/{topic}/partitions"


def partition_path(topic: str, partition: int) -> str:
    """/brokers/topics/<topic>/partitions/<partition>."""
    return f"{TOPICS}/{topic}/partitions/{partition}"


def state_path(topic: str, partition: int) -> str:
    """/brokers/topics/<topic>/partitions/<partition>/state."""
    return f"{TOPICS}/{topic}/partitions/{partition}/state"


def delete_topic_path(topic: str) -> str:
    """/admin/delete_topics/<topic>."""
    return f"{DELETE_TOPICS}/{topic}"


def config_path(resource_type: str, resource_name: str) -> str:
    """/config/<topics, brokers, users or clients>/<name>. The empty name means the default entity."""
    return f"{CONFIG}/{resource_type}s/{resource_name or DEFAULT_ENTITY}"


def acl_path(resource_type: str, resource_name: str) -> str:
    """/kafka-acl/<resource type>/<name>."""
    return f"{ACLS}/{resource_type}/{resource_name}"


def announced_path(data: AclChangeZnode | ConfigChangeZnode) -> str:
    """Return the path of the znode that a notification refers to."""
    if isinstance(data, AclChangeZnode):
        return acl_path(data.resource_type, data.resource_name)
    return f"{CONFIG}/{data.entity_path}"
