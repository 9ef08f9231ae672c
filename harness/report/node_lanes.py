"""The timeline of each node: its process state (up, paused, down), its network faults, its role and its epoch."""

from collections.abc import Iterable
from typing import Any

from fencepost.harness.analysis.describer import Describer, fault_nodes
from fencepost.histories.event import OBSERVE, Event
from fencepost.histories.fault_traits import Trait, kinds_with

#: observation -> the process state after it
_PROCESS = {"node-started": "up", "node-resumed": "up", "node-paused": "paused", "node-stopped": "down"}
_CUTS = kinds_with(Trait.CUTS_LINKS | Trait.HOLDS_MESSAGES)
_SLOWS = kinds_with(Trait.DELAYS_MESSAGES | Trait.LOSES_PACKETS | Trait.SLOWS_PROCESS | Trait.DELAYS_FSYNC)
#: Raft or ZooKeeper state -> the role in the picture
_ROLES = {
    "leader": "leads",
    "leading": "leads",
    "follower": "follows",
    "following": "follows",
    "candidate": "elects",
    "prospective": "elects",
    "looking": "elects",
    "unattached": "follows",
    "voted": "follows",
    "resigned": "follows",
}


class NodeLane:
    """Builds the lane of one node from its events.

    roles: [from_us, to_us, "leads" | "follows" | "elects", epoch], in the node's own view.
    epoch: what its epochs are called; empty for a broker that only observes the quorum.
    conditions: [from_us, to_us, "paused" | "down" | "cut" | "slow"]. At all other times it is up and connected.
    """

    def __init__(self, node: int, name: str, kind: str) -> None:
        self.node, self.name, self.kind = node, name, kind
        self.roles: list[list[Any]] = []
        self.conditions: list[list[Any]] = []
        self._role: tuple[int, str, int] | None = None
        self._process = (0, "up")
        self._epoch = "controller epoch"

    def feed(self, event: Event) -> None:
        state = _PROCESS.get(event.f)
        epochs = event.epochs or {}
        if state is not None:
            self._set_process(event.time_us, state)
            if event.f in ("node-started", "node-stopped"):
                self._set_role(event.time_us, None)
        elif event.f == "raft-state":
            self._epoch = "quorum epoch" if event.value.get("voter", True) or self._epoch == "quorum epoch" else ""
            self._set_role(event.time_us, (_ROLES.get(event.value["state"], "follows"), epochs["leader_epoch"]))
        elif event.f == "zk-state":
            self._epoch = "ZooKeeper epoch"
            self._set_role(event.time_us, (_ROLES.get(event.value["state"], "follows"), epochs["current_epoch"]))
        elif self.kind == "broker":
            self._feed_zk_broker(event, epochs)

    def on_control_request(self, time_us: int, controller_epoch: int) -> None:
        """A ZooKeeper-mode controller sends this node a request. A node without a role becomes its follower."""
        if self._role is None and self._process[1] == "up":
            self._set_role(time_us, ("follows", controller_epoch))

    def _feed_zk_broker(self, event: Event, epochs: dict[str, int]) -> None:
        """One broker is the controller. The others learn the controller epoch from its requests."""
        if event.f == "controller-claimed":
            self._set_role(event.time_us, ("leads", epochs["controller_epoch"]))
        elif event.f == "controller-renounced":
            self._set_role(event.time_us, ("follows", epochs["controller_epoch"]))
        elif event.f == "request-accepted" and "controller_epoch" in epochs:
            epoch = epochs["controller_epoch"]
            if self._role is None or (epoch > self._role[2] and self._role[1] != "leads"):
                self._set_role(event.time_us, ("follows", epoch))

    def _set_process(self, time_us: int, state: str) -> None:
        since_us, before = self._process
        if before != "up" and time_us > since_us:
            self.conditions.append([since_us, time_us, before])
        self._process = time_us, state

    def _set_role(self, time_us: int, role: tuple[str, int] | None) -> None:
        if self._role is not None:
            since_us, *held = self._role
            if role == tuple(held):
                return
            if time_us > since_us:
                self.roles.append([since_us, time_us, *held])
        self._role = None if role is None else (time_us, *role)

    def to_data(self, end_us: int) -> dict[str, Any]:
        """Close the open spans, and return the lane as JSON data."""
        self._set_process(end_us, "up")
        self._set_role(end_us, None)
        return {
            "node": self.node,
            "name": self.name,
            "kind": self.kind,
            "epoch": self._epoch,
            "roles": self.roles,
            "conditions": sorted(self.conditions),
        }


def node_lanes(header: dict[str, Any], events: Iterable[Event], describer: Describer, end_us: int) -> list[Any]:
    """Return the lanes of all controllers, brokers and ZooKeeper servers."""
    # In ZooKeeper mode a broker learns the epoch from the controller's requests, not from a quorum.
    kinds = {node: "server" if header.get("controllers") else "broker" for node in header.get("brokers") or ()}
    kinds = {node: "server" for name in ("controllers", "zookeepers") for node in header.get(name) or ()} | kinds
    lanes = {node: NodeLane(node, describer.names(node), kind) for node, kind in kinds.items()}
    for event in events:
        if event.type != OBSERVE:
            continue
        lane = lanes.get(event.node) if event.node is not None else None
        if lane is not None:
            lane.feed(event)
        if event.f == "control-request" and event.value["to"] in lanes:
            lanes[event.value["to"]].on_control_request(event.time_us, (event.epochs or {})["controller_epoch"])
    for fault in describer.faults:
        what = "cut" if fault.f in _CUTS else "slow" if fault.f in _SLOWS else None
        until_us = describer.end_us(fault)
        for node in fault_nodes(fault) if what is not None else ():
            if node in lanes:
                lanes[node].conditions.append([fault.time_us, end_us if until_us is None else until_us, what])
    return [lane.to_data(end_us) for lane in lanes.values()]
