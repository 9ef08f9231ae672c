"""Counts a run's faults by their kind, and by the role that the node had when the fault hit it."""

from collections.abc import Iterable

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header

ROLES = (
    "active controller",
    "other controller",
    "ZooKeeper",
    "partition leader",
    "coordinator",
    "other broker",
    "client",
    "several or none",
)
_ACTIVE, _CONTROLLER, _ZOOKEEPER, _LEADER, _COORDINATOR, _BROKER, _CLIENT, _NO_SINGLE_NODE = ROLES
#: Nearly every broker leads some partition, so these roles count only if the fault was aimed at them.
_BY_TARGET = {"leader": _LEADER, "coordinator": _COORDINATOR, "transaction-coordinator": _COORDINATOR}
_RELEVANT = frozenset((ev.ControllerClaimed.F, ev.ControllerRenounced.F, ev.NodeStopped.F, ev.RaftState.F))


def faults_by_role(header: Header, events: Iterable[Event]) -> dict[str, dict[str, int]]:
    """Return kind of fault -> role -> number. Each injected fault counts once."""
    counts: dict[str, dict[str, int]] = {}
    controller = None
    for event in events:
        if isinstance(event, ev.Injected) and event.error is None:
            by_role, role = counts.setdefault(event.f, {}), _role(header, event, controller)
            by_role[role] = by_role.get(role, 0) + 1
        elif event.f in _RELEVANT:
            controller = _controller_after(header, event, controller)
    return counts


def _controller_after(header: Header, event: Event, controller: int | None) -> int | None:
    if isinstance(event, ev.RaftState):
        # Real servers report only the leader of their quorum.
        return event.node if event.state == "leader" and header.target is not None else controller
    if isinstance(event, ev.ControllerClaimed):
        return event.node
    return None if event.node == controller else controller


def _role(header: Header, fault: ev.Injected, controller: int | None) -> str:
    nodes = set(fault.nodes) if fault.node is None else {fault.node}
    if len(nodes) != 1:
        return _NO_SINGLE_NODE
    (node,) = nodes
    if node == controller:
        return _ACTIVE
    if node in header.brokers:
        return _BY_TARGET.get(fault.target.get("role", ""), _BROKER)
    for role, members in (
        (_CONTROLLER, header.controllers),
        (_ZOOKEEPER, header.zookeepers),
        (_CLIENT, header.clients),
    ):
        if node in members:
            return role
    return _NO_SINGLE_NODE
