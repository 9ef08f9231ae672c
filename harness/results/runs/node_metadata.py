"""Reads a simulated node's metadata and its metadata log as named entries, and compares those of two nodes.

An entry is a broker, a topic, a partition, a setting, a znode or a record of the log. Its fields are text:

    {"partition orders-0": {"leader": "1", "leader epoch": "3", "ISR": "[1, 2]"}}
"""

from collections.abc import Iterable, Mapping
from typing import Any

from fencepost.harness.results.analysis.sentences import without_topic_ids
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.metadata.records import NO_LEADER_CHANGE
from fencepost.model.raft.metadata_log import LOG_FILE as RAFT_LOG
from fencepost.model.zk_controller.context import ControllerContext
from fencepost.model.zk_controller.controller import ZkController
from fencepost.model.zookeeper.data_tree import DataTree
from fencepost.model.zookeeper.storage import LOG_FILE as ZOOKEEPER_LOG

#: name of an entry -> name of a field -> value. An entry that is a single value has the field "".
type Entries = dict[str, dict[str, str]]

ABSENT = "absent"
#: Fields with these values are left out of a description, unless they differ.
_USUAL_VALUES = ("[]", "None", str(NO_LEADER_CHANGE), "RECOVERED")
_ZNODE_FIELDS = ("data", "version", "cversion", "aversion", "czxid", "mzxid", "pzxid", "owner", "acl")


def metadata_of(cluster: SimulatedCluster, node: int, role: str | None = None) -> Entries | None:
    """Return the metadata in a node's memory, or None if the node has none now, for example because it is down.

    role: "controller" or "broker", for a node that is both. The default is a KRaft controller, or else the broker.
    The active KRaft controller applies records before they are committed. Those records are left out.
    """
    server = cluster.servers.get(node)
    controller, broker, peer = (getattr(server, part, None) for part in ("controller", "broker", "peer"))
    if peer is not None:
        return _tree_entries(peer.tree)
    if isinstance(controller, QuorumController) and role != "broker":
        # Only the active controller may be ahead of the committed log. What a standby has not rolled back is wrong.
        is_ahead = controller.is_active and controller.describe()["metadata"]["digest"] != controller.image.digest
        return image_entries(controller.committed_entries() if is_ahead else controller.image.entries())
    if isinstance(controller, ZkController) and controller.is_active and role == "controller":
        return _context_entries(controller.parts.context)
    return None if broker is None else image_entries(broker.image.entries())


def log_of(cluster: SimulatedCluster, node: int) -> Entries:
    """Return the records of a node's metadata log, or the transactions of a ZooKeeper server. The node may be down."""
    disk = cluster.node(node).disk
    if ZOOKEEPER_LOG in disk.files:
        return {f"zxid {logged.zxid:#x}": {"": _text(logged.body)} for logged in disk.log(ZOOKEEPER_LOG).entries}
    if RAFT_LOG not in disk.files:
        return {}
    log = disk.log(RAFT_LOG)
    return {
        f"offset {offset}": {"epoch": str(batch.epoch), "": _text(batch.records[offset - batch.base_offset])}
        for offset, batch in enumerate(log.entries, log.start_offset)
    }


def image_entries(rows: Iterable[tuple[str, Any, Any]]) -> Entries:
    """Return the entries for the (table, key, value) rows of a metadata image or of its snapshot."""
    entries: Entries = {}
    for table, key, value in rows:
        match table:
            case "brokers":
                name, fields = f"broker {key}", _fields(value)
                del fields["broker id"]
            case "partitions":
                name, fields = f"partition {key[0]}-{key[1]}", _fields(value)
            case "topics":
                name, fields = f"topic {value}", {"name": key}
            case "topic_names":
                name, fields = f"topic {key}", {"id": key.rpartition("@")[2]}
            case "partition_counts":
                name, fields = f"topic {key}", {"partitions": str(value)}
            case "configs":
                name, fields = f"{key[2]} of {key[0]} {key[1] or '(default)'}", {"": str(value)}
            case "acls":
                name, fields = f"ACL {' '.join(key)}", {"": "present"}
            case "offline_replicas":
                name, fields = f"offline replicas of broker {key}", {"": _text(value)}
            case _:
                name, fields = str(key).replace("_", " "), {"": _text(value)}
        entries.setdefault(name, {}).update(fields)
    return entries


def _context_entries(context: ControllerContext) -> Entries:
    entries = {f"broker {node}": {"broker epoch": str(epoch)} for node, epoch in sorted(context.live_brokers.items())}
    for (topic, index), state in sorted(context.leadership.items()):
        entries[f"partition {topic}-{index}"] = _fields(context.assignment((topic, index))) | _fields(state)
    return entries


def _tree_entries(tree: DataTree) -> Entries:
    def field(znode: object, name: str) -> str:
        value = getattr(znode, name)
        return f"{value:#x}" if name.endswith(("zxid", "owner")) else _text(value)

    znodes = sorted(tree.snapshot().nodes.items())
    return {f"znode {path}": {name: field(znode, name) for name in _ZNODE_FIELDS} for path, znode in znodes}


def _fields(record: Any) -> dict[str, str]:
    return {
        "ISR" if name == "isr" else name.replace("_", " "): _text(value) for name, value in record._asdict().items()
    }


def _text(value: Any) -> str:
    if hasattr(value, "_asdict"):
        fields = describe_entry(_fields(value))
        return type(value).__name__ + (f" ({fields})" if fields else "")
    return f"[{', '.join(map(_text, value))}]" if isinstance(value, tuple | list) else str(value)


def describe_entry(fields: Mapping[str, str], names: Iterable[str] | None = None) -> str:
    """Return these fields of an entry in one line; by default, those that are not empty."""
    if names is None:
        names = [name for name, value in fields.items() if value and (not name or value not in _USUAL_VALUES)]
    return ", ".join(f"{name} {fields.get(name, ABSENT)}".strip() for name in names)


def differing_entries(first: Entries, second: Entries) -> list[tuple[str, str, str]]:
    """Return (name, first value, second value) of each entry that differs, with only the differing fields."""
    differences = []
    for name in first | second:
        if name not in second:
            differences.append((name, describe_entry(first[name]), ABSENT))
        elif name not in first:
            differences.append((name, ABSENT, describe_entry(second[name])))
        elif fields := [
            field for field in first[name] | second[name] if first[name].get(field) != second[name].get(field)
        ]:
            differences.append((name, describe_entry(first[name], fields), describe_entry(second[name], fields)))
    # Topic ids stay only if they tell two topics of one name apart.
    shortened = [(without_topic_ids(name), left, right) for name, left, right in differences]
    return shortened if len({name for name, _, _ in shortened}) == len(differences) else differences


def overlap(first: Entries, second: Entries) -> tuple[Entries, Entries]:
    """Cut two logs to the range of positions that both have, so that a log that only lags shows no difference."""
    common = [name for name in first if name in second]

    def stretch(log: Entries) -> Entries:
        names = list(log)
        return {name: log[name] for name in names[names.index(common[0]) : names.index(common[-1]) + 1]}

    return (stretch(first), stretch(second)) if common else ({}, {})
