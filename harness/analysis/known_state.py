"""The state of a cluster, reconstructed from its history. Used for runs that the current model cannot replay.

The result has the format of the model's `describe`, but only the fields that observations contain.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.histories.event import OBSERVE, Event

#: The header fields that list servers.
_NODES = ("brokers", "controllers", "zookeepers")
_PROCESS = {
    "node-started": {"running": True, "paused": False},
    "node-stopped": {"running": False, "paused": False},
    "node-paused": {"paused": True},
    "node-resumed": {"paused": False},
}
#: Fields of a replica that several observations update.
_REPLICA_FACTS = ("isr", "high_watermark")


def state_at(header: dict[str, Any], events: Iterable[Event]) -> dict[str, Any]:
    """Return the state of every node after these events."""
    ids = sorted(node for name in _NODES for node in header.get(name) or ())
    nodes: dict[int, dict[str, Any]] = {node: {"running": False, "paused": False} for node in ids}
    for event in events:
        if event.type == OBSERVE and event.node in nodes:
            _note(nodes[event.node], event)
    return {"nodes": {str(node): state for node, state in nodes.items()}}


def _note(node: dict[str, Any], event: Event) -> None:
    """Update a node's state with one observation."""
    value = event.value if isinstance(event.value, dict) else {}
    epochs = event.epochs or {}
    if event.f in _PROCESS:
        if event.f in ("node-started", "node-stopped"):
            node.clear()
        node.update(_PROCESS[event.f])
    elif event.f in ("raft-state", "raft-high-watermark"):
        fields = {name: value[name] for name in ("state", "leader", "high_watermark") if name in value}
        node.setdefault("raft", {}).update(fields, epoch=epochs.get("leader_epoch"))
    elif event.f in ("controller-claimed", "controller-renounced"):
        node["controller"] = {"active": event.f == "controller-claimed", **epochs}
    elif event.f == "broker-state":
        node.setdefault("broker", {}).update(state=value.get("state"), **epochs)
    elif event.f == "zk-state":
        node["zookeeper"] = {**value, **epochs}
    elif event.key is not None:
        _note_replica(node.setdefault("broker", {}).setdefault("partitions", {}), event.key, event, value)


def _note_replica(replicas: dict[str, Any], partition: str, event: Event, value: dict[str, Any]) -> None:
    if event.f == "replica-stopped":
        replicas.pop(partition, None)
        return
    if event.f in ("leader-start", "follower-start"):
        replicas[partition] = {
            "role": event.f.removesuffix("-start"),
            **(event.epochs or {}),
            "log_end_offset": value.get("end_offset"),
        }
    replica = replicas.get(partition)
    if replica is None:
        return
    if event.f in ("leader-start", "follower-start", "isr-changed", "high-watermark"):
        replica.update({name: value[name] for name in _REPLICA_FACTS if name in value})
    if event.f == "isr-changed":
        replica.update(event.epochs or {})
    elif event.f == "log-append":
        replica["log_end_offset"] = value["base_offset"] + value.get("count", len(value["records"]))
    elif event.f == "log-truncate":
        replica["log_end_offset"] = value["end_offset"]
