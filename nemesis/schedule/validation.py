"""Check that the nodes, racks, roles and failpoints that a schedule names exist in the cluster.

This applies to every schedule. `lint` has further checks for hand-written ones.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.histories.modes import Mode
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.cluster import MODE_WORDS, supports_mode
from fencepost.nemesis.core.events import (
    APPLICATION,
    APPLICATION_POINTS,
    STEP,
    general_points,
    has_peer,
    is_general,
    is_of_application,
)
from fencepost.nemesis.core.failpoints import points_of
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.core.target_text import target_text
from fencepost.nemesis.core.targets import NODE_TYPES, is_set, members, wanted_count
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.administration import MOST_BROKERS
from fencepost.nemesis.kinds.kind import CLIENT_PLANES
from fencepost.nemesis.kinds.voters import MOST_CONTROLLERS


@dataclass(frozen=True, slots=True)
class Topology:
    """The cluster that a schedule will run on, with the node ids that it has at the start.

    mode: kraft, zk or migration. ZooKeeper mode has no controllers, and KRaft mode has no ZooKeeper servers.
    racks: the node ids in each rack. log_directories: the number on each broker.
    steps: the number of steps, if the schedule is a procedure.
    """

    mode: Mode
    controllers: tuple[int, ...]
    brokers: tuple[int, ...]
    zookeepers: tuple[int, ...]
    clients: tuple[int, ...]
    racks: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    log_directories: int = 1
    steps: int = 0

    @property
    def client_ids(self) -> tuple[int, ...]:
        """The clients, under the name that a running cluster has for them."""
        return self.clients

    def nodes_with(self, faults: Sequence[Fault]) -> dict[str, tuple[int, ...]]:
        """Return the ids of each type of node, including the brokers and controllers that these faults add."""
        groups = {
            "brokers": _grown(self.brokers, sum(fault.kind == "add-broker" for fault in faults), MOST_BROKERS),
            "controllers": _grown(
                self.controllers, sum(fault.kind == "add-controller" for fault in faults), MOST_CONTROLLERS
            ),
            "zookeepers": self.zookeepers,
            "clients": self.clients,
        }
        return {name: ids for name, ids in groups.items() if ids}


def _grown(nodes: tuple[int, ...], added: int, most: int) -> tuple[int, ...]:
    """Return the ids after `added` nodes have joined, up to `most` nodes in all."""
    more = max(0, min(added, most - len(nodes)))
    return (*nodes, *(max(nodes) + place for place in range(1, more + 1))) if nodes else ()


def targets_of(fault: Fault) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yield (field name, target) for each target that the fault uses."""
    if KINDS[fault.kind].has_target or (fault.target and KINDS[fault.kind].plane in CLIENT_PLANES):
        yield from (("target", member) for member in members(fault.target))
    if fault.other is not None and "other" not in KINDS[fault.kind].ignores:
        yield from (("other", member) for member in members(fault.other))
    for name, trigger in fault.triggers.items():
        if trigger.on is not None:
            yield from ((f"{name}: on", member) for member in members(trigger.on))


def check_schedule(faults: Sequence[Fault], topology: Topology, where: str) -> None:
    """Raise FaultError for the first fault that is impossible in this cluster."""
    nodes = topology.nodes_with(faults)
    for index, fault in enumerate(faults):
        wrong = (
            _wrong_mode(fault, topology.mode, topology.steps)
            or _unknown_node(fault, nodes)
            or _too_few_nodes(fault, nodes)
            or _unknown_rack(fault, topology)
            or _impossible_target(fault)
        )
        if wrong is None and (fault.directory or 0) >= topology.log_directories:
            wrong = (
                f"directory: there is no log directory {fault.directory}; they count from 0, and log.dirs has "
                f"{topology.log_directories}"
            )
        if wrong is not None:
            raise FaultError(f"{where}: fault {index}: {wrong}", fault.kind)


def _wrong_mode(fault: Fault, mode: Mode, steps: int) -> str | None:
    """Return the problem if the kind, the failpoint or a role does not exist in this mode."""
    kind = KINDS[fault.kind]
    if kind.modes and not supports_mode(kind.modes, mode):
        return f"{kind.name} is a fault of {_modes(kind.modes)} mode; use it with --mode {kind.modes[0]}"
    for name, trigger in fault.triggers.items():
        points = general_points if is_general(trigger.point) else points_of
        if trigger.point.startswith(APPLICATION):
            if not is_of_application(trigger.point):
                known = [APPLICATION + name for name in APPLICATION_POINTS]
                return f"{name}: point {trigger.point!r:.60} is not known; {did_you_mean(trigger.point, known)}"
        elif trigger.point.startswith(STEP):
            if trigger.point not in [f"{STEP}{number + 1}" for number in range(steps)]:
                return f"{name}: point {trigger.point!r:.60} is no step; they count from 1, and there are {steps}"
        elif trigger.point not in points(mode):
            what = (
                f"is never reached in {_modes((mode,))} mode"
                if trigger.point in points("migration")
                else ("is not known")
            )
            hint = did_you_mean(trigger.point, points(mode), listed_by=f"fencepost faults points --mode {mode}")
            return f"{name}: point {trigger.point!r:.60} {what}; {hint}"
    if mode == "kraft":
        for name, target in targets_of(fault):
            if str(target["role"]).startswith("zookeeper"):
                return f"{name}: {target['role']} is a role of ZooKeeper mode; use it with --mode zk"
        if fault.others == "zookeepers" and "others" in (*kind.needs, *kind.may):
            return "others: zookeepers need --mode zk; in KRaft mode use controllers"
    return None


def _unknown_node(fault: Fault, nodes: Mapping[str, tuple[int, ...]]) -> str | None:
    """Return the problem if the fault names a node that does not exist."""
    for name, target in targets_of(fault):
        if (node_type := target.get("type")) is not None:
            # In ZooKeeper mode, the controller is a broker.
            ids = nodes.get(f"{node_type}s", nodes["brokers"] if node_type == "controller" else ())
            first = FIRST_CLIENT_ID if node_type == "client" else 0
            if target["id"] not in ids:
                there = f"{node_type}s {_range([node - first for node in ids])}" if ids else "none"
                return f"{name}: there is no {node_type} {target['id'] - first}; there are {there}"
        if target["role"] == "node" and not any(target["id"] in ids for ids in nodes.values()):
            there = ", ".join(f"{group} {_range(ids)}" for group, ids in nodes.items())
            return f"{name}: there is no node {target['id']}; there are {there}"
    for broker in fault.replicas or ():
        if broker not in nodes["brokers"]:
            return f"replicas: there is no broker {broker}; there are brokers {_range(nodes['brokers'])}"
    return None


def most_with_role(role: str, nodes: Mapping[str, tuple[int, ...]]) -> int:
    """Return how many nodes can have a role at once. nodes: the result of `Topology.nodes_with`."""
    if role in ("server", "rack", "plugin"):
        return len({node for name, ids in nodes.items() if name != "clients" for node in ids})
    node_type = next((name for name in NODE_TYPES if name in role), "broker")
    return len(nodes.get(f"{node_type}s", nodes.get("brokers", ())))


def _too_few_nodes(fault: Fault, nodes: Mapping[str, tuple[int, ...]]) -> str | None:
    for name, target in targets_of(fault):
        if "count" in target:
            most = most_with_role(target["role"], nodes)
            if not 0 < wanted_count(target, most) <= most:
                return f"{name}: there cannot be {target_text(target)}, because the cluster has at most {most}"
    return None


def _unknown_rack(fault: Fault, topology: Topology) -> str | None:
    """Return the problem if the fault names a rack that does not exist."""
    for name, target in targets_of(fault):
        if target["role"] == "rack" and not topology.racks:
            return (
                f"{name}: the cluster has no racks; set broker.rack in the file of each broker "
                "(--server-properties), or use another target: `fencepost faults targets` lists them"
            )
        if target["role"] == "rack" and target["rack"] not in topology.racks:
            return f"{name}: there is no rack {target['rack']!r:.60}; {did_you_mean(target['rack'], topology.racks)}"
    return None


def _impossible_target(fault: Fault) -> str | None:
    """Return the problem if the fault uses `here` without a failpoint, or a link from a node to itself."""
    for name, target in targets_of(fault):
        if target["role"] == "here" and fault.at_point is None:
            return f"{name}: here is the node that reaches the fault's point; use it with at_point"
        if target["role"] == "peer" and (fault.at_point is None or not has_peer(fault.at_point.point)):
            return f"{name}: peer is the other end of a message; use it with a point such as received:VoteRequest"
    one_node = fault.target.get("role") in ("node", "rack", "here", "peer", "previous", "struck")
    if fault.other == fault.target and one_node and not is_set(fault.target):
        return "other is the target itself; a link needs two different ends"
    return None


def _modes(modes: Sequence[Mode]) -> str:
    return " or ".join(MODE_WORDS[mode] for mode in modes)


def _range(ids: Sequence[int]) -> str:
    return str(ids[0]) if len(ids) == 1 else f"{ids[0]} to {ids[-1]}"
