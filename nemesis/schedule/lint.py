"""Checks for hand-written schedules: faults that could never be injected, and faults that contradict each other.

Generated faults, which have the field `draws`, are not checked. They may have these problems, especially after
shrinking, and are then skipped at run time. Only problems that are certain before the run are refused; roles and
failpoints are resolved during the run.
"""

from collections.abc import Iterator, Mapping, Sequence

from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.modes import Mode
from fencepost.histories.partition_names import split_partition
from fencepost.histories.text import flags
from fencepost.histories.text.durations import duration
from fencepost.histories.text.suggestions import did_you_mean, nearest
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.administration import CREATED_PARTITIONS
from fencepost.nemesis.kinds.kind import CLIENT_PLANES
from fencepost.nemesis.kinds.process import ProcessKind
from fencepost.nemesis.schedule.validation import Topology, targets_of

#: The name of the metadata log in each mode.
_METADATA_LOGS = {"kraft": "__cluster_metadata-0", "zk": "zookeeper-log"}
_TYPES = ("brokers", "controllers", "zookeepers", "clients")
#: These kinds have no target, because they always hit the active controller.
_OF_CONTROLLER = ("delete-controller", "controller-exception")


def without_effect(fault: Fault) -> Iterator[str]:
    """Yield a sentence for each field that the fault's kind accepts from generated schedules, and does not use."""
    kind = KINDS[fault.kind]
    is_implied = kind.name in _OF_CONTROLLER and fault.target.get("role") in ("active-controller", "controller")
    if fault.target and not kind.has_target and kind.plane not in CLIENT_PLANES and not is_implied:
        yield f"{kind.name} chooses its nodes itself, so a target has no effect"
    if fault.others and "others" in kind.ignores:
        yield f"{kind.name} hits only its target, so `others` has no effect"
    if fault.duration_us and not kind.lasts:
        yield f"{kind.name} is instant, so a duration has no effect"


def check_hand_written(
    faults: Sequence[Fault],
    topology: Topology,
    partitions: Mapping[str, int],
    end_us: int,
    where: str,
    groups: Sequence[str] | None = None,
) -> None:
    """Raise FaultError for a fault that could never be injected, or that contradicts another.

    partitions: the number of partitions of each topic that the run can have. end_us: the latest time for a fault.
    groups: those of the workload, if they are known.
    """
    created = {str(fault.topic): CREATED_PARTITIONS for fault in faults if fault.kind == "create-topic"}
    known = {**partitions, **created}
    for index, fault in enumerate(faults):
        if fault.is_generated:
            continue
        wrong = (
            _too_late(fault, end_us)
            or _unresolved_reference(index, faults)
            or _wrong_node_type(fault, topology)
            or _unknown_log(fault, known, topology.mode)
            or _unknown_group(fault, groups)
            or _target_is_down(index, faults)
        )
        if wrong is not None:
            raise FaultError(f"{where}: fault {index}: {wrong}", fault.kind)


def _earliest_us(fault: Fault) -> int:
    """Return the earliest time at which the fault can be injected."""
    return fault.begin_us + (0 if fault.at_point is None else fault.at_point.delay_us)


def _too_late(fault: Fault, end_us: int) -> str | None:
    if _earliest_us(fault) <= end_us:
        return None
    name = "at" if fault.at_point is None else "at_point: from"
    return (
        f"{name}: the fault would begin at {duration(_earliest_us(fault))}, but all faults end at "
        f"{duration(end_us)}; begin it earlier, or give a longer {flags.DURATION}"
    )


def _unresolved_reference(index: int, faults: Sequence[Fault]) -> str | None:
    """Return the problem if `previous`, `struck` or `by` refers to a fault that cannot have hit a node yet."""
    fault = faults[index]
    places = {other.name: position for position, other in enumerate(faults) if other.name is not None}
    for name, target in targets_of(fault):
        if target["role"] == "previous" and not any(_may_precede(place, index, faults) for place in range(len(faults))):
            return f"{name}: previous is the node that the last fault hit, but no fault before this one has a target"
        if (
            target["role"] == "struck"
            and name != "until: on"
            and not _may_precede(places[target["name"]], index, faults)
        ):
            return f"{name}: struck is {target['name']!r}, but {_why_not(places[target['name']], index, faults)}"
    by = None if fault.at_point is None else fault.at_point.by
    if by is not None and (places[by] == index or not KINDS[faults[places[by]].kind].has_target):
        return f"at_point: by is {by!r}, but {_why_not(places[by], index, faults)}"
    if fault.at_point is not None and fault.at_point.after is not None and places[fault.at_point.after] == index:
        return f"at_point: after is {fault.at_point.after!r}, but that is the fault itself"
    return None


def _may_precede(place: int, index: int, faults: Sequence[Fault]) -> bool:
    """Return whether the fault at `place` can hit a node before the fault at `index` is due."""
    one, other = faults[place], faults[index]
    if place == index or not KINDS[one.kind].has_target:
        return False
    return other.at_us is None or (_earliest_us(one), place) < (other.at_us, index)


def _why_not(place: int, index: int, faults: Sequence[Fault]) -> str:
    if place == index:
        return "that is the fault itself"
    if not KINDS[faults[place].kind].has_target:
        return f"fault {place} of that name, a {faults[place].kind}, has no target"
    return f"fault {place} of that name is injected later"


def _wrong_node_type(fault: Fault, topology: Topology) -> str | None:
    """Return the problem if the kind cannot be applied to this type of node."""
    kind = KINDS[fault.kind]
    if not kind.has_target:
        return None
    groups = _groups_of(fault, topology)
    if groups and kind.plane == "disk" and groups <= {"clients"}:
        return f"target: clients have no disk; {kind.name} needs a server, such as a broker"
    if groups and fault.remains and groups <= {"clients"}:
        return "target: clients cannot have a fault that remains; use a server, such as a broker"
    hit = [name for name in _TYPES if any(kind.applies_to(topology, node) for node in getattr(topology, name))]
    if groups and hit and groups.isdisjoint(hit):
        return f"target: {kind.name} needs a {hit[0].removesuffix('s')}, not one of the {' or '.join(sorted(groups))}"
    return None


def _groups_of(fault: Fault, topology: Topology) -> set[str]:
    """Return the types of node that the target can be. Empty if that is not known before the run."""
    role = str(fault.target["role"])
    if role in ("node", "rack"):
        nodes = {fault.target["id"]} if role == "node" else set(topology.racks[fault.target["rack"]])
        return {name for name in _TYPES if nodes.intersection(getattr(topology, name))}
    if role.startswith("zookeeper"):
        return {"zookeepers"}
    if role in ("controller", "active-controller", "standby-controller"):
        # Combined nodes, and brokers in ZooKeeper mode, are both.
        apart = topology.controllers and not {*topology.controllers} & {*topology.brokers}
        return {"controllers"} if apart else {"controllers", "brokers"}
    return {"client": {"clients"}, "broker": {"brokers"}}.get(role, set())


def _unknown_log(fault: Fault, partitions: Mapping[str, int], mode: Mode) -> str | None:
    """Return the problem if the fault names a topic, partition or log that does not exist."""
    named = [(f"{name}: partition", target["partition"]) for name, target in targets_of(fault) if "partition" in target]
    if fault.partition is not None:
        named.append(("partition", fault.partition))
    if fault.file is not None and fault.file != _METADATA_LOGS[mode]:
        named.append(("file", fault.file))
    for name, partition in named:
        topic, number = split_partition(partition)
        if int(number if number.isdecimal() else -1) not in range(partitions.get(topic, 0)):
            besides = [_METADATA_LOGS[mode]] if name == "file" else []
            known = [f"{topic}-{number}" for topic, count in partitions.items() for number in range(count)]
            near = nearest(partition, [*known, *besides])
            hint = f"did you mean {near[0]}?" if near else ", or ".join([_topics(partitions), *besides])
            return f"{name}: there is no {partition!r:.60}; {hint}"
    if fault.topic is not None and fault.kind != "create-topic" and fault.topic not in partitions:
        return f"topic: there is no {fault.topic!r:.60}; {did_you_mean(fault.topic, partitions)}"
    return None


def _unknown_group(fault: Fault, groups: Sequence[str] | None) -> str | None:
    """Return the problem if the fault names a group that nobody uses. Any name has a coordinator."""
    for name, target in targets_of(fault):
        if groups is not None and "group" in target and target["group"] not in groups:
            hint = did_you_mean(target["group"], groups) if groups else "add a consumer to it"
            return f"{name}: the workload has no group {target['group']!r:.60}; {hint}"
    return None


def _topics(partitions: Mapping[str, int]) -> str:
    return "there are " + ", ".join(
        f"{topic}-0" + (f" to {topic}-{count - 1}" if count > 1 else "") for topic, count in partitions.items()
    )


def _target_is_down(index: int, faults: Sequence[Fault]) -> str | None:
    """Return the problem if the fault targets a process that another fault keeps down."""
    fault = faults[index]
    if fault.at_us is None or not isinstance(KINDS[fault.kind], ProcessKind) or fault.target["role"] != "node":
        return None
    if has_trait(fault.kind, Trait.HITS_MACHINE):
        return None
    for position, other in enumerate(faults):
        is_certain = has_trait(other.kind, Trait.KILLS_PROCESS) and (
            other.asked or not has_trait(other.kind, Trait.WIPES_DISK)
        )
        if fault.up_to or other.up_to:  # the seed decides whether they overlap
            continue
        if not is_certain or other.at_us is None or other.target.get("id") != fault.target["id"] or position == index:
            continue
        ends_us = None if other.remains else other.at_us + other.duration_us
        begun = (other.at_us, position) < (fault.at_us, index)
        if begun and (ends_us is None or fault.at_us < ends_us or fault.at_us == other.at_us):
            until = "permanently" if ends_us is None else f"until {duration(ends_us)}"
            return (
                f"{fault.kind} of node {fault.target['id']} at {duration(fault.at_us)} contradicts fault {position}, "
                f"{other.kind} at {duration(other.at_us)}, which keeps it down {until}"
            )
    return None
