"""The identity on a node's disk, and the file and disk that `startup_refusals` is asked about."""

from fencepost.model.configuration.checked import classify_file
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.releases import nearest_release
from fencepost.model.configuration.startup import (
    DiskIdentity,
    StartingDisk,
    checks_stored_voters,
    directories_of,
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
_IDENTITY, _STORED_VOTERS = "meta.properties ids", "quorum-state voters"
#: The folder in which quorum-state and the metadata log lie.
_METADATA_DIRECTORY = "quorum-state folder"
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
    file = {**config.file, **_file(disk.node_id, settings)}
    properties = [Property(name, value, "its file") for name, value in file.items() if value]
    given = classify_file(properties, "broker", nearest_release(version_of(config.release) or (0, 0), {}).name)
    if given.errors:
        return f"Kafka {config.release} refuses {given.errors[0]}"
    voters = tuple(disk.cell(_STORED_VOTERS, None).value) if _STORED_VOTERS in disk.files else None
    folder = disk.cell(_METADATA_DIRECTORY, None).value if _METADATA_DIRECTORY in disk.files else None
    found = StartingDisk(identity_on(disk), voters, folder)
    refusals = startup_refusals(given, config.release, found, is_complete=True)
    return next((f"{name}: {words}" for name, words in refusals), None)


def remember_start(disk: Disk, settings: NodeSettings, config: NodeConfig) -> None:
    """Write what later starts of a node in KRaft mode compare their files with."""
    if checks_stored_voters(config.release):
        disk.cell(_STORED_VOTERS, sorted(listed_ids(settings[VOTERS])))
    if settings.values.keys() & {"log.dirs", "log.dir", "metadata.log.dir"}:
        disk.cell(_METADATA_DIRECTORY, directories_of(config.file).metadata)


def _file(node_id: int, settings: NodeSettings) -> dict[str, str]:
    """Return the lines that say what a node is. The model has no addresses and listeners, so they are made up."""
    listeners = {"PLAINTEXT://:9092": settings.is_broker, "CONTROLLER://:9093": settings.is_controller}
    protocols = ""
    if (control := settings["control.plane.listener.name"]) and not settings[ROLES]:
        listeners[f"{control}://:9094"] = True
        protocols = ",".join(f"{name}:PLAINTEXT" for name in dict.fromkeys(("PLAINTEXT", "CONTROLLER", control)))
    return {
        "listener.security.protocol.map": protocols,
        **{name: settings[name] for name in (ROLES, CONNECT, MIGRATION, CLUSTER_ID)},
        NODE_ID if settings[ROLES] else "broker.id": settings[NODE_ID] or str(node_id),
        "broker.id.generation.enable": "false",
        VOTERS: ",".join(f"{voter}@node-{voter}:9093" for voter in listed_ids(settings[VOTERS])),
        BOOTSTRAP_SERVERS: settings[BOOTSTRAP_SERVERS] and "controllers:9093",
        "listeners": ",".join(listener for listener, is_used in listeners.items() if is_used),
        "controller.listener.names": "CONTROLLER" if settings[ROLES] or settings.is_migrating else "",
    }
