"""What each fault that the user has written did: which node it hit in which role, and what followed."""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.harness.results.analysis.fault_roles import ACTIVE, CONTROLLER, ZOOKEEPER, roles_at_faults
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import FIRST_CLIENT_ID, Header
from fencepost.histories.text.durations import rounded_duration
from fencepost.histories.text.plurals import count
from fencepost.nemesis.core.faults import Fault

#: The targets that name any node of a type, and the ones that users mostly mean by them.
_AMBIGUOUS = {"controller": "active-controller", "zookeeper": "zookeeper-leader"}
_TARGET_ROLES = {"zookeeper-leader": "the leader", "zookeeper-follower": "a follower"}


class FaultEffect(NamedTuple):
    """One injected fault. The field names are those of `fault_effects` in the JSON output.

    fault: its position in the schedule.
    role: that of its node, as in the campaign's table of faults.
    followed: the changes of roles from its beginning to its end. With several faults, another may have caused them.
    """

    fault: int
    kind: str
    time_us: int
    nodes: Sequence[int]
    role: str
    hit: str
    followed: Sequence[str]

    def words(self) -> str:
        """Return it as one line."""
        # A session can expire after a short fault has ended, so a failover may still follow.
        when = "" if has_trait(self.kind, Trait.INSTANT) else " while it lasted"
        followed = ", ".join(self.followed) or f"no leader or controller changed{when}"
        return f"{self.kind}{self.hit}; {followed}"


def fault_effects(header: Header, events: Sequence[Event], heal_us: int) -> list[FaultEffect]:
    """Return the effect of each fault that was asked for. heal_us: when all faults end."""
    effects = []
    for fault, role in roles_at_faults(header, events):
        if fault.asked and fault.fault is not None:
            is_lasting = fault.duration_us and not has_trait(fault.f, Trait.INSTANT)
            end_us = min(heal_us, fault.time_us + fault.duration_us) if is_lasting else heal_us
            lasted = f" for {rounded_duration(end_us - fault.time_us)}" if is_lasting else ""
            hit = f"{_hit_words(header, fault, role)} at {rounded_duration(fault.time_us)}{lasted}"
            followed = _followed(events, fault, end_us)
            effects.append(FaultEffect(fault.fault, fault.f, fault.time_us, fault.nodes, role, hit, followed))
    return effects


def _hit_words(header: Header, fault: ev.Injected, role: str) -> str:
    nodes = list(fault.nodes) if fault.node is None else [fault.node]
    if len(nodes) != 1:
        return f" of the nodes {', '.join(map(str, nodes))}" if nodes else ""
    (node,) = nodes
    if node in header.clients:
        return f" of client {node - FIRST_CLIENT_ID}"
    if role == ZOOKEEPER:
        aimed = _TARGET_ROLES.get(fault.target.get("role", ""))
        return f" of ZooKeeper server {node}" + (f" ({aimed})" if aimed else "")
    name = "broker" if node in header.brokers else "controller"
    if role == ACTIVE:
        return f" of {name} {node} (the active controller)"
    if role == CONTROLLER or node in header.controllers:
        return f" of {name} {node} (a standby controller)"
    if "partition" in fault.target:
        return f" of broker {node} ({fault.target['role']} of {fault.target['partition']})"
    return f" of {name} {node}"


def _followed(events: Sequence[Event], fault: ev.Injected, end_us: int) -> list[str]:
    """Describe the first new controller, and the partitions that got another leader, until the fault's end."""
    leaders: dict[str | None, int] = {}
    moved: dict[str | None, int] = {}
    words: list[str] = []
    for event in events:
        if event.time_us > end_us:
            break
        is_later = event.index > fault.index
        if isinstance(event, ev.ControllerClaimed) and is_later and not words:
            words.append(
                f"node {event.node} was the new controller after {rounded_duration(event.time_us - fault.time_us)}"
            )
        elif isinstance(event, ev.LeaderStart):
            # The workload moves leaders too, so only those count that leave a node which the fault has hit.
            if is_later and leaders.get(event.key) in fault.nodes and leaders[event.key] != event.node:
                moved.setdefault(event.key, event.time_us - fault.time_us)
            leaders[event.key] = event.node
    if moved:
        words.append(f"{count(len(moved), 'partition')} had a new leader after {rounded_duration(max(moved.values()))}")
    return words


def target_hints(schedule: Sequence[Fault]) -> list[str]:
    """Return a hint for each written target that means any node of a type, where one of them leads."""
    roles = dict.fromkeys(fault.target.get("role") for fault in schedule if not fault.is_generated)
    return [
        f"the target `{role}` is any {role}; for the one that leads, write `{_AMBIGUOUS[role]}`"
        for role in roles
        if role in _AMBIGUOUS
    ]
