"""Whether the faults of a schedule can be of a cluster of some mode and size: what they name must be there.

This holds for every schedule, drawn, shrunk or written. What is further asked of those written by hand is in
`hand_written`.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from fencepost.histories.suggestions import did_you_mean
from fencepost.nemesis.core.failpoints import POINTS, points_of
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.core.modes import MODE_WORDS, supports_mode
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.administration import MOST_BROKERS
from fencepost.nemesis.kinds.voters import MOST_CONTROLLERS


@dataclass(frozen=True, slots=True)
class Topology:
    """What a schedule is to be run on.

    mode: kraft, zk or migration. The node ids are those at the start; ZooKeeper mode has no controllers, KRaft no
    ZooKeeper servers. racks: rack -> the ids of its nodes. log_directories: how many each broker has.
    """

    mode: str
    controllers: tuple[int, ...]
    brokers: tuple[int, ...]
    zookeepers: tuple[int, ...]
    clients: tuple[int, ...]
    racks: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    log_directories: int = 1

    def nodes_with(self, faults: Sequence[Fault]) -> dict[str, tuple[int, ...]]:
        """The ids of each kind of node that there may be once these faults have added brokers and controllers."""
        groups = {
            "brokers": _grown(self.brokers, sum(fault.kind == "add-broker" for fault in faults), MOST_BROKERS),
            "controllers": _grown(
                self.controllers, sum(fault.kind == "add-controller" for fault in faults), MOST_CONTROLLERS),
            "zookeepers": self.zookeepers, "clients": self.clients}
        return {name: ids for name, ids in groups.items() if ids}


def _grown(nodes: tuple[int, ...], added: int, most: int) -> tuple[int, ...]:
    """The ids once so many were added, of which there are at most so many."""
    more = max(0, min(added, most - len(nodes)))
    return (*nodes, *(max(nodes) + place for place in range(1, more + 1))) if nodes else ()


def targets_of(fault: Fault) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """The targets that a fault looks at, each with its field's name."""
    if KINDS[fault.kind].has_target:
        yield "target", fault.target
    if fault.other is not None and "other" in KINDS[fault.kind].needs:
        yield "other", fault.other


def check_schedule(faults: Sequence[Fault], setting: Topology, where: str) -> None:
    """Raise FaultError, in one line, for a fault that no cluster of this setting could have."""
    nodes = setting.nodes_with(faults)
    for index, fault in enumerate(faults):
        wrong = _of_mode(fault, setting.mode) or _nodes(fault, nodes) or _racks(fault, setting) or _place(fault)
        if wrong is None and (fault.directory or 0) >= setting.log_directories:
            wrong = (f"directory: there is no log directory {fault.directory}; they count from 0, and log.dirs has "
                     f"{setting.log_directories}")
        if wrong is not None:
            raise FaultError(f"{where}: fault {index}: {wrong}")


def _of_mode(fault: Fault, mode: str) -> str | None:
    """What there is in the other mode only, or nowhere."""
    kind = KINDS[fault.kind]
    if kind.modes and not supports_mode(kind.modes, mode):
        return f"{kind.name} is a fault of {_modes(kind.modes)} mode; use it with --mode {kind.modes[0]}"
    if fault.at_point is not None and fault.at_point.point not in points_of(mode):
        point, listed_by = fault.at_point.point, f"fencepost faults points --mode {mode}"
        what = f"is never passed in {_modes((mode,))} mode" if point in POINTS else "is not known"
        return f"at_point: point {point!r:.60} {what}; {did_you_mean(point, points_of(mode), listed_by=listed_by)}"
    if mode == "kraft":
        for name, target in targets_of(fault):
            if str(target["role"]).startswith("zookeeper"):
                return f"{name}: {target['role']} is a role of ZooKeeper mode; use it with --mode zk"
        if fault.others == "zookeepers" and "others" in (*kind.needs, *kind.may):
            return "others: zookeepers need --mode zk; in KRaft mode use controllers"
    return None


def _nodes(fault: Fault, nodes: Mapping[str, tuple[int, ...]]) -> str | None:
    """Node ids that nobody has."""
    for name, target in targets_of(fault):
        if target["role"] == "node" and not any(target["id"] in ids for ids in nodes.values()):
            there = ", ".join(f"{group} {_range(ids)}" for group, ids in nodes.items())
            return f"{name}: there is no node {target['id']}; there are {there}"
    for broker in fault.replicas or ():
        if broker not in nodes["brokers"]:
            return f"replicas: there is no broker {broker}; there are brokers {_range(nodes['brokers'])}"
    return None


def _racks(fault: Fault, setting: Topology) -> str | None:
    """Racks that no node is in."""
    for name, target in targets_of(fault):
        if target["role"] == "rack" and not setting.racks:
            return (f"{name}: the cluster has no racks; set broker.rack in the file of each broker "
                    "(--server-properties), or use another target: `fencepost faults targets` lists them")
        if target["role"] == "rack" and target["rack"] not in setting.racks:
            return f"{name}: there is no rack {target['rack']!r:.60}; {did_you_mean(target['rack'], setting.racks)}"
    return None


def _place(fault: Fault) -> str | None:
    """Who is nowhere: the node at a point without a point, the other end of a link that has one."""
    for name, target in targets_of(fault):
        if target["role"] == "here" and fault.at_point is None:
            return f"{name}: here is the node that passes the fault's point; use it with at_point"
    one_node = fault.target.get("role") in ("node", "rack", "here", "previous", "struck")
    if fault.kind == "link" and fault.other == fault.target and one_node:
        return "other is the target itself; a link needs two different ends"
    return None


def _modes(modes: Sequence[str]) -> str:
    return " or ".join(MODE_WORDS[mode] for mode in modes)


def _range(ids: Sequence[int]) -> str:
    return str(ids[0]) if len(ids) == 1 else f"{ids[0]} to {ids[-1]}"
