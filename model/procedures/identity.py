"""The identity on a node's disk, and the reasons for which Kafka refuses to start.

The sources are KafkaConfig.validateValues, MetaPropertiesEnsemble.verify, and QuorumState.initialize of Kafka 3.7.
"""

from typing import NamedTuple

from fencepost.model.kernel.disk import Disk
from fencepost.model.procedures.settings import (
    BOOTSTRAP_SERVERS,
    CLUSTER_ID,
    CONNECT,
    NODE_ID,
    ROLES,
    SERVERS,
    VOTERS,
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


class DiskIdentity(NamedTuple):
    """To which cluster and node a disk belongs."""

    cluster_id: str
    node_id: int


def identity_on(disk: Disk) -> DiskIdentity | None:
    """Return the identity, or None if the disk is not formatted."""
    return disk.cell(_IDENTITY, None).value if _IDENTITY in disk.files else None


def write_identity(disk: Disk, cluster_id: str) -> None:
    """Give a disk an identity, unless it has one."""
    disk.cell(_IDENTITY, DiskIdentity(cluster_id, disk.node_id))


def is_among(name: str, files: Files) -> bool:
    """Return whether a file belongs to that part of a disk."""
    return name.startswith(_PREFIXES[files])


def start_refusal(disk: Disk, settings: NodeSettings) -> str | None:
    """Return why a process with these settings exits at its start, or None."""
    if settings.is_zookeeper:
        return None if disk.node_id in listed_ids(settings[SERVERS]) else "it is not in its own list of servers"
    return _refusal_of_file(disk.node_id, settings) or _refusal_of_disk(disk, settings)


def _refusal_of_file(node_id: int, settings: NodeSettings) -> str | None:
    voters = listed_ids(settings[VOTERS])
    if (not settings[ROLES] or settings.is_migrating) and not settings[CONNECT]:
        return f"its file lacks {CONNECT}"
    if (settings[ROLES] or settings.is_migrating) and not (voters or settings[BOOTSTRAP_SERVERS]):
        return f"its file lacks {VOTERS}"
    if voters and settings.is_controller and node_id not in voters:
        return f"it is a controller, but not in its own {VOTERS}"
    if settings[ROLES] and not settings.is_controller and node_id in voters:
        return f"it is in its own {VOTERS}, but no controller"
    return None


def _refusal_of_disk(disk: Disk, settings: NodeSettings) -> str | None:
    identity = identity_on(disk)
    if identity is None:
        return "its disk is not formatted" if settings[ROLES] else None
    if identity.node_id != (node_id := int(settings[NODE_ID] or disk.node_id)):
        return f"its file has the node id {node_id}, and its disk {identity.node_id}"
    if settings[ROLES] and settings[CLUSTER_ID] not in ("", identity.cluster_id):
        return f"it is given the cluster id {settings[CLUSTER_ID]}, and its disk has {identity.cluster_id}"
    if STORED_VOTERS in disk.files and disk.cell(STORED_VOTERS, None).value != sorted(listed_ids(settings[VOTERS])):
        return f"its {VOTERS} differ from those in its file quorum-state, which Kafka refuses before 3.8"
    return None
