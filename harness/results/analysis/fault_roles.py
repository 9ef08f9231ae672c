"""Counts a run's faults by their kind, and by the role that the node had when the fault hit it."""

from collections.abc import Iterable, Iterator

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
ACTIVE, CONTROLLER, ZOOKEEPER, _LEADER, _COORDINATOR, _BROKER, _CLIENT, _NO_SINGLE_NODE = ROLES
#: Nearly every broker leads some partition, so these roles count only if the fault was aimed at them.
_BY_TARGET = {
    "leader": _LEADER,
    **dict.fromkeys(("coordinator", "group-coordinator", "transaction-coordinator"), _COORDINATOR),
}
_RELEVANT = frozenset((ev.ControllerClaimed.F, ev.ControllerRenounced.F, ev.NodeStopped.F, ev.RaftState.F))


def faults_by_role(header: Header, events: Iterable[Event]) -> dict[str, dict[str, int]]:
    """Return kind of fault -> role -> number. Each injected fault counts once."""
    counts: dict[str, dict[str, int]] = {}
    for fault, role in roles_at_faults(header, events):
        by_role = counts.setdefault(fault.f, {})
        by_role[role] = by_role.get(role, 0) + 1
    return counts


def roles_at_faults(header: Header, events: Iterable[Event]) -> Iterator[tuple[ev.Injected, str]]:
    """Yield each injected fault with one of `ROLES`."""
    controller = None
    for event in events:
        if isinstance(event, ev.Injected) and event.error is None:
            yield event, _role(header, event, controller)
        elif event.f in _RELEVANT:
            controller = _controller_after(header, event, controller)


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
        return ACTIVE
    if node in header.brokers:
        return _BY_TARGET.get(fault.target.get("role", ""), _BROKER)
    for role, members in (
        (CONTROLLER, header.controllers),
        (ZOOKEEPER, header.zookeepers),
        (_CLIENT, header.clients),
    ):
        if node in members:
            return role
    return _NO_SINGLE_NODE
