"""Decides which fault a change of roles is credited to."""

from collections.abc import Sequence
from enum import IntEnum

from fencepost.checkers.state.timeline import Timeline
from fencepost.harness.results.analysis.outages.measurement import ChangeKind, RoleChange
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import topic_of


class _Reach(IntEnum):
    """How close a fault has come to a change."""

    NONE = 0
    #: It has hit a node on which the role depends, or it has no nodes of its own.
    NEAR = 1
    #: It has hit the node that lost the role, or a link that this node needs.
    DIRECT = 2


def can_have_caused(timeline: Timeline, parts: Sequence[ev.Injected], change: RoleChange) -> bool:
    """Return whether a fault bears on a change, and no other one that was active has hit its node more directly."""
    own = max(_reach(timeline, part, change) for part in parts)
    if own is not _Reach.NEAR:
        return own is _Reach.DIRECT
    # A failover may be complete only after a short fault has ended, or begin when the node's session has expired.
    # That is noticed periodically, so within one and a half sessions.
    timing, is_zk = timeline.header.timing, timeline.header.mode == "zk"
    session_us = timing.get("zookeeper_session_timeout_us" if is_zk else "broker_session_timeout_us", 0)
    since_us = min(parts[0].time_us, change.time_us - session_us * 3 // 2)
    others = (fault for fault in timeline.faults if fault.index < change.event and fault not in parts)
    active = (other for other in others if (end_us := timeline.fault_end_us(other)) is None or end_us >= since_us)
    return all(_reach(timeline, other, change) is not _Reach.DIRECT for other in active)


def _reach(timeline: Timeline, fault: ev.Injected, change: RoleChange) -> _Reach:
    if fault.partition or fault.topic:  # an operator's request, or a log directory
        is_own = change.key is not None and (fault.partition == change.key or fault.topic == topic_of(change.key))
        if is_own or not fault.nodes:
            return _Reach.DIRECT if is_own else _Reach.NONE
    header = timeline.header
    needed = {*header.controllers, *header.zookeepers}
    if change.kind is not ChangeKind.NEW_CONTROLLER:
        controller = timeline.controller.at(fault.index).node
        needed.update(node for node in (controller, change.leader) if node is not None)
    # A preferred leader takes over again when it is back.
    hit = {change.former, change.node} if change.kind is ChangeKind.HANDOVER else {change.former}
    if fault.links:
        links = [set(link) for link in fault.links]
        if any(link & hit and link - hit <= needed for link in links):
            return _Reach.DIRECT
        return _Reach.NEAR if any(link <= needed for link in links) else _Reach.NONE
    if not hit.isdisjoint(fault.nodes):
        return _Reach.DIRECT
    return _Reach.NEAR if not fault.nodes or not needed.isdisjoint(fault.nodes) else _Reach.NONE
