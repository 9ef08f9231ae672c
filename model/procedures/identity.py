"""The identity on a node's disk, and the file and disk that `startup_refusals` is asked about."""

from fencepost.model.configuration.checked import classify_file
from fencepost.model.configuration.known import RELEASE_OF_MODE, version_of
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.releases import nearest_release
from fencepost.model.configuration.startup import (
    PROTOCOL_VERSION,
    STRICT_LISTS,
    DiskIdentity,
    StartingDisk,
    startup_refusals,
)
from fencepost.model.kernel.disk import Disk
from fencepost.model.procedures.settings import (
    BOOTSTRAP_SERVERS,
    CLUSTER_ID,
    CONNECT,
    MIGRATION,
    NODE_ID,
    ROLES,
    SERVERS,
    VOTERS,
    NodeConfig,
    NodeSettings,
    listed_ids,
)
from fencepost.model.procedures.steps import Files
from fencepost.model.raft.metadata_log import LOG_FILE

#: These are parts of Kafka's files meta.properties and quorum-state.
_IDENTITY, STORED_VOTERS = "meta.properties ids", "quorum-state voters"
_PREFIXES = {
    Files.ALL: ("",),
    Files.METADATA_LOG: (LOG_FILE, "quorum-state"),
    Files.QUORUM_STATE: ("quorum-state",),
    Files.META_PROPERTIES: ("meta.properties",),
}


def identity_on(disk: Disk) -> DiskIdentity | None:
    """Return the identity, or None if the disk is not formatted."""
    return disk.cell(_IDENTITY, None).value if _IDENTITY in disk.files else None


def write_identity(disk: Disk, cluster_id: str, version: int) -> None:
    """Give a disk an identity in this version of meta.properties, unless it has one."""
    disk.cell(_IDENTITY, DiskIdentity(cluster_id, disk.node_id, version))


def is_among(name: str, files: Files) -> bool:
    """Return whether a file belongs to that part of a disk."""
    return name.startswith(_PREFIXES[files])


def start_refusal(disk: Disk, settings: NodeSettings, config: NodeConfig) -> str | None:
    """Return why a process with this file exits at its start, or None."""
    if settings.is_zookeeper:
        return None if disk.node_id in listed_ids(settings[SERVERS]) else "it is not in its own list of servers"
    file = {name: settings[name] for name in STRICT_LISTS} | _file(disk.node_id, settings)
    file["log.dirs"] = ",".join(f"/data-{index}" for index in range(config.kafka.log_directories))
    # The model's default stands for that of the node's release.
    if config.kafka.inter_broker_protocol_version != RELEASE_OF_MODE["zk"]:
        file[PROTOCOL_VERSION] = config.kafka.inter_broker_protocol_version
    properties = [Property(name, value, "its file") for name, value in file.items() if value]
    given = classify_file(properties, "broker", nearest_release(version_of(config.release) or (0, 0), {}).name)
    voters = tuple(disk.cell(STORED_VOTERS, None).value) if STORED_VOTERS in disk.files else None
    refusals = startup_refusals(given, config.release, StartingDisk(identity_on(disk), voters), is_complete=True)
    return next((f"{name}: {words}" for name, words in refusals), None)


def _file(node_id: int, settings: NodeSettings) -> dict[str, str]:
    """Return the lines that say what a node is. The model has no addresses and listeners, so they are made up."""
    listeners = {"PLAINTEXT://:9092": settings.is_broker, "CONTROLLER://:9093": settings.is_controller}
    return {
        **{name: settings[name] for name in (ROLES, CONNECT, MIGRATION, CLUSTER_ID)},
        NODE_ID if settings[ROLES] else "broker.id": settings[NODE_ID] or str(node_id),
        "broker.id.generation.enable": "false",
        VOTERS: ",".join(f"{voter}@node-{voter}:9093" for voter in listed_ids(settings[VOTERS])),
        BOOTSTRAP_SERVERS: settings[BOOTSTRAP_SERVERS] and "controllers:9093",
        "listeners": ",".join(listener for listener, is_used in listeners.items() if is_used),
        "controller.listener.names": "CONTROLLER" if settings[ROLES] or settings.is_migrating else "",
    }
