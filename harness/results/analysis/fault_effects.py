"""What each fault that the user has written did: which nodes it reached, and what changed in the whole cluster."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from fencepost.checkers.kafka.run.operator_requests import OPERATION_OF_FAULT
from fencepost.checkers.state.timeline import Timeline
from fencepost.harness.results.analysis.fault_roles import ACTIVE, CONTROLLER, ROLES, ZOOKEEPER, roles_at_faults
from fencepost.harness.results.analysis.operator_answers import OperatorAnswers
from fencepost.harness.results.analysis.outages import measurement
from fencepost.harness.results.analysis.outages.credit import can_have_caused
from fencepost.harness.results.analysis.outages.measurement import Availability, ChangeKind, RoleChange, availability
from fencepost.harness.results.analysis.outages.totals import CUT_OFF_WORDS
from fencepost.harness.runtime.text.fault_words import kind_words
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import FIRST_CLIENT_ID, OPERATORS_PROCESS, Header
from fencepost.histories.text.durations import rounded_duration
from fencepost.histories.text.plurals import count
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import is_set
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.partitions import CutLink, OneWay, OthersKind
from fencepost.nemesis.kinds.repeated import RollingRestart
from fencepost.nemesis.kinds.traffic import MessageKind

#: The targets that name any node of a type, and the ones that users mostly mean by them.
_AMBIGUOUS = {"controller": "active-controller", "zookeeper": "zookeeper-leader"}
_TARGET_ROLES = {"zookeeper-leader": "the leader", "zookeeper-follower": "a follower"}


class FaultEffect(NamedTuple):
    """One injected fault. The field names are those of `fault_effects` in the JSON output.

    fault: its position in the schedule.
    role: that of its node, as in the campaign's table of faults.
    nodes: those that it has reached.
    followed: what changed until it and its outages ended, if it can have caused that and no other fault is likelier.
    answer: what its request got, if it is an operator's.
    """

    fault: int
    kind: str
    time_us: int
    nodes: Sequence[int]
    role: str
    hit: str
    followed: Sequence[str]
    answer: str | None = None

    def words(self) -> str:
        """Return it as one line."""
        # A session can expire after a short fault has ended, so a failover may still follow.
        when = "" if has_trait(self.kind, Trait.INSTANT) else " while it lasted"
        followed = ", ".join(self.followed) or f"no leader or controller changed{when}"
        return "; ".join(filter(None, (f"{kind_words(self.kind)}{self.hit}", self.answer, followed)))


def fault_effects(header: Header, events: Sequence[Event], heal_us: int) -> list[FaultEffect]:
    """Return the effect of each fault that was asked for. heal_us: when all faults end."""
    # A fault on several processes has an event for each.
    parts: dict[int, list[tuple[ev.Injected, str]]] = {}
    for fault, role in roles_at_faults(header, events):
        if fault.asked and fault.fault is not None:
            parts.setdefault(fault.fault, []).append((fault, role))
    if not parts:
        return []
    timeline = Timeline.of(header, events)
    found, answers = availability(timeline, events[-1].time_us), OperatorAnswers(timeline, events)
    effects = []
    for position, ((fault, role), *further) in parts.items():
        is_lasting = fault.duration_us and not has_trait(fault.f, Trait.INSTANT)
        end_us = (timeline.fault_end_us(fault) or heal_us) if is_lasting else heal_us
        if has_trait(fault.f, Trait.INSTANT):
            end_us = next((other.time_us - 1 for other in timeline.faults if other.time_us > fault.time_us), heal_us)
        if fault.f in OPERATION_OF_FAULT and fault.partition:
            end_us = min(end_us, _next_move_us(timeline, fault) or end_us)
        nodes = [node for part, _ in parts[position] for node in _reached(timeline, part, end_us)]
        role = ROLES[-1] if further else role
        hit = _hit_words(timeline, fault, nodes, role) + _amount_words(fault) + f" at {rounded_duration(fault.time_us)}"
        hit += f" for {rounded_duration(end_us - fault.time_us)}" if is_lasting else ""
        hit += ", permanently" if fault.remains else ""
        answer = ", ".join(dict.fromkeys(filter(None, (answers.words(part) for part, _ in parts[position]))))
        followed = _followed(timeline, found, [part for part, _ in parts[position]], end_us)
        effects.append(
            FaultEffect(
                position, fault.f, fault.time_us, nodes, role, hit=hit, followed=followed, answer=answer or None
            )
        )
    return effects


def _next_move_us(timeline: Timeline, fault: ev.Injected) -> int | None:
    """Return when the workload next asks for other replicas or another leader of a fault's partition."""
    moves = timeline.later(fault.index, ev.Reassign, ev.ElectLeader, key=fault.partition)
    return next((move.time_us for move in moves if move.type == INVOKE and move.process < OPERATORS_PROCESS), None)


def _reached(timeline: Timeline, fault: ev.Injected, end_us: int) -> Sequence[int]:
    """Return the nodes that a fault has hit. The event of a rolling restart has all that were to get a turn."""
    if fault.f != RollingRestart.name:
        return fault.nodes
    stops = [stop for stop in timeline.later(fault.index, ev.NodeStopped) if stop.time_us <= end_us]
    of_others = {(node, other.time_us) for other in timeline.faults if other is not fault for node in other.nodes}
    return sorted(
        {stop.node for stop in stops if stop.node in fault.nodes and (stop.node, stop.time_us) not in of_others}
    )


def _hit_words(timeline: Timeline, fault: ev.Injected, nodes: Sequence[int], role: str) -> str:
    header = timeline.header
    if not nodes:
        return f" of {subject}" if (subject := fault.partition or fault.topic) else ""
    if list(nodes) == [fault.node]:
        hit = _node_words(header, fault, nodes[0], role)
    else:
        active = timeline.controller.at(fault.index).node
        hit = _names(header, nodes) + (f" ({active} was the active controller)" if active in nodes else "")
    senders, receivers = ({link[end] for link in fault.links or ()} for end in (0, 1))
    if not isinstance(KINDS.get(fault.f), OthersKind | CutLink | OneWay | MessageKind):
        return f" of {hit}"
    others = _names(header, (senders | receivers).difference(nodes))
    if senders == receivers:
        return f" between {hit} and {others}" if others else f" among {hit}"
    if senders <= set(nodes):
        return f" from {hit} to {_names(header, receivers)}"
    return f" from {_names(header, senders)} to {hit}"


def _amount_words(fault: ev.Injected) -> str:
    time_us, percent = fault.latency_us or fault.delay_us or fault.offset_us, fault.loss_per_mille / 10
    amount = f" by {rounded_duration(time_us)}" if time_us else f" by {percent:g}%" if percent else ""
    return amount + (f" every {rounded_duration(fault.period_us)}" if fault.period_us else "")


def _names(header: Header, nodes: Iterable[int]) -> str:
    """Return words such as "brokers 1, 2, controller 101"."""
    types = {"broker": header.brokers, "controller": header.controllers, "ZooKeeper server": header.zookeepers}
    types |= {"client": header.clients}
    by_type: dict[str, list[str]] = {}
    for node in sorted(nodes):
        name = next((name for name, ids in types.items() if node in ids), "node")
        by_type.setdefault(name, []).append(str(node - FIRST_CLIENT_ID if name == "client" else node))
    return ", ".join(f"{name}{'s' if len(ids) > 1 else ''} {', '.join(ids)}" for name, ids in by_type.items())


def _node_words(header: Header, fault: ev.Injected, node: int, role: str) -> str:
    if node in header.clients:
        return f"client {node - FIRST_CLIENT_ID}"
    if role == ZOOKEEPER:
        aimed = _TARGET_ROLES.get(fault.target.get("role", ""))
        return f"ZooKeeper server {node}" + (f" ({aimed})" if aimed else "")
    name = "broker" if node in header.brokers else "controller" if node in header.controllers else "node"
    if role == ACTIVE:
        return f"{name} {node} (the active controller)"
    if role == CONTROLLER or node in header.controllers:
        return f"{name} {node} (a standby controller)"
    if "partition" in fault.target:
        return f"broker {node} ({fault.target['role']} of {fault.target['partition']})"
    return f"{name} {node}"


def _followed(timeline: Timeline, found: Availability, parts: Sequence[ev.Injected], end_us: int) -> list[str]:
    """Describe the changes of roles, and the services that were down without such a change. parts: one fault's."""
    fault = parts[0]
    outages = [
        outage
        for outage in found.outages
        if fault.time_us <= outage.from_us < end_us and outage.fault in (None, fault.f)
    ]
    # A failover may be complete only after a short fault has ended.
    end_us = max([end_us, *(outage.until_us for outage in outages if outage.ended and outage.fault == fault.f)])
    during = [change for change in found.changes if change.event > fault.index and change.time_us <= end_us]
    controllers, failovers, handovers, shrinks = (
        [outage for outage in during if outage.kind is kind and can_have_caused(timeline, parts, outage)]
        for kind in ChangeKind
    )
    words = []
    if controllers:
        who = f"node {controllers[0].node} was the new controller"
        what = who if len(controllers) == 1 else f"a controller was elected {len(controllers)} times"
        words.append(f"{what} after {_delays(controllers, fault)}")
    elif any(outage.what == measurement.CONTROLLER for outage in outages):
        words.append("there was no active controller")
    if moved := {failover.key for failover in failovers}:
        words.append(f"{count(len(moved), 'partition')} had a new leader after {_delays(failovers, fault)}")
    if leaderless := {outage.key for outage in outages if outage.what == measurement.LEADER} - moved:
        is_cut_off = any(outage.is_cut_off for outage in outages if outage.key in leaderless)
        words.append(f"{count(len(leaderless), 'partition')} had no leader{CUT_OFF_WORDS if is_cut_off else ''}")
    if brokers := sorted({shrink.node for shrink in shrinks}):
        who = f"broker{'s' if len(brokers) > 1 else ''} {', '.join(map(str, brokers))}"
        words.append(f"{who} left {count(len({shrink.key for shrink in shrinks}), 'ISR')}")
    if own := [handover for handover in handovers if handover.key == fault.partition][:1]:
        words.append(f"broker {own[0].node} led {fault.partition} after {_delays(own, fault)}")
    # An operator's request moves no leader of another partition.
    if fault.f not in OPERATION_OF_FAULT and (
        handed := {handover.key for handover in handovers} - moved - {fault.partition}
    ):
        words.append(f"{count(len(handed), 'leader')} moved by preferred election or reassignment")
    return words


def _delays(changes: Sequence[RoleChange], fault: ev.Injected) -> str:
    """Return when the changes came after the fault's beginning: one time if they are close, else the first and last."""
    first_us, last_us = (changes[end].time_us - fault.time_us for end in (0, -1))
    first = f"{rounded_duration(first_us)} to " if last_us - first_us >= measurement.SHORTEST_US else ""
    return first + rounded_duration(last_us)


def target_hints(schedule: Sequence[Fault]) -> list[str]:
    """Return a hint for each written target that means any node of a type, where one of them leads."""
    targets = [target for fault in schedule if not fault.is_generated for target in (fault.target, fault.other or {})]
    roles = dict.fromkeys(target.get("role") for target in targets if not is_set(target))
    return [
        f"the target `{role}` is any {role}; for the one that leads, write `{_AMBIGUOUS[role]}`"
        for role in roles
        if role in _AMBIGUOUS
    ]
