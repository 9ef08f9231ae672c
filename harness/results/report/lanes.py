"""The rows of the report's timeline for nodes and partitions, as JSON data. A span begins with [from_us, to_us].

A lane is one row of the HTML report's timeline, and a span is a stretch of it in which something held, such as a role.
`history_index` answers what the state of a node or a partition was at any point of the history.
"""

from collections.abc import Iterator
from functools import partial
from itertools import groupby, pairwise
from typing import Any

from fencepost.checkers.state.roles import LEADER, Node, Replicas
from fencepost.harness.results.analysis.history_index import HistoryIndex, fault_nodes
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.tiered_storage import STORE_ID

#: kind of fault -> the condition of the nodes that it hits
_CONDITIONS = {
    **dict.fromkeys(kinds_with(Trait.DELAYS_MESSAGES | Trait.LOSES_PACKETS), "slow"),
    **dict.fromkeys(kinds_with(Trait.SLOWS_PROCESS | Trait.DELAYS_FSYNC | Trait.DELAYS_READS), "slow"),
    **dict.fromkeys(kinds_with(Trait.CUTS_LINKS | Trait.HOLDS_MESSAGES), "cut"),
}
#: The state of a replica, in Raft or in ZooKeeper -> the role in the picture. All other states follow.
_ROLES = {"leader": "leads", "leading": "leads", "candidate": "elects", "prospective": "elects", "looking": "elects"}
#: The resolution of the high watermark's curve: at most about this many rising steps in a run.
_STEPS = 400


def node_lanes(history_index: HistoryIndex) -> list[dict[str, Any]]:
    """Return the lanes of all controllers, ZooKeeper servers and brokers, and that of the store.

    roles: spans with "leads" | "follows" | "elects" | "unknown", and the epoch.
    epoch: what its epochs are called; empty for a broker that only observes the quorum.
    conditions: spans with "paused" | "down" | "cut" | "slow". At all other times it is up and connected.
    """
    brokers = history_index.header.brokers
    stores = [STORE_ID] if history_index.header.has_simulated_store else []
    return [
        {
            "node": node,
            "name": history_index.names(node),
            "kind": "broker" if node in brokers and not history_index.quorum else "server",
            "epoch": _epoch_name(history_index, node),
            "roles": list(_roles(history_index, node)),
            "conditions": _conditions(history_index, node),
        }
        for node in dict.fromkeys((*history_index.quorum, *history_index.header.zookeepers, *brokers, *stores))
    ]


def _roles(history_index: HistoryIndex, node: int) -> Iterator[list[Any]]:
    """Yield a node's roles. Where the history cannot show a role's end, it is unknown once a later epoch has begun."""
    successions = _unseen_successions(history_index, node)
    for from_us, to_us, (role, epoch) in history_index.node(node).spans(_role, history_index.end_us):
        over_us = min((time_us for time_us, later in successions if later > epoch), default=to_us)
        known_us = min(max(from_us, over_us), to_us)
        if known_us > from_us or known_us == to_us:
            yield [from_us, known_us, role, epoch]
        if known_us < to_us:
            yield [known_us, to_us, "unknown", epoch]


def _unseen_successions(history_index: HistoryIndex, node: int) -> list[tuple[int, int]]:
    """Return (time, epoch) of each new leader of the node's group, unless the node shows when it learns of one."""
    header = history_index.header
    if header.shows_server_state:
        return []
    if history_index.all(ev.ZkState, node=node):  # they are polled
        return [(state.time_us, state.current_epoch) for state in history_index.all(ev.ZkState)]
    if history_index.all(ev.RaftState, node=node):
        states = [] if header.is_tapped else history_index.all(ev.RaftState)
        return [(state.time_us, state.leader_epoch) for state in states]
    return [(claim.time_us, claim.controller_epoch) for claim in history_index.all(ev.ControllerClaimed)]


def _role(node: Node) -> tuple[str, int] | None:
    """Return a node's role and epoch: in its Raft quorum or ensemble, or else towards the ZooKeeper-mode controller."""
    if node.quorum is not None:
        return _ROLES.get(node.quorum.state, "follows"), node.quorum_epoch
    # `claim` is set while the broker acts as the controller.
    return None if node.controller_epoch is None else ("leads" if node.claim else "follows", node.controller_epoch)


def _epoch_name(history_index: HistoryIndex, node: int) -> str:
    if node not in history_index.header.servers and node == STORE_ID:
        return ""
    if states := history_index.all(ev.RaftState, node=node):
        return "quorum epoch" if any(state.voter for state in states) else ""
    return "ZooKeeper epoch" if history_index.all(ev.ZkState, node=node) else "controller epoch"


def _process(node: Node) -> str | None:
    if node.is_down:
        return "down"
    return "paused" if node.is_paused else None


def _conditions(history_index: HistoryIndex, node: int) -> list[list[Any]]:
    spans = history_index.node(node).spans(_process, history_index.end_us)
    faults = [fault for fault in history_index.faults if fault.f in _CONDITIONS and node in fault_nodes(fault)]
    spans += [(*history_index.fault_span_us(fault), _CONDITIONS[fault.f]) for fault in faults]
    return sorted(map(list, spans))


def partition_lanes(history_index: HistoryIndex) -> list[dict[str, Any]]:
    """Return the lanes of all partitions that had a leader, sorted by name, with internal topics last.

    roles: spans with "leads" | "follows", the leader epoch and the node.
    isr: [time_us, [node, ...]], and watermarks: [time_us, offset], both according to the leader.
    truncations: [time_us, node, new end offset, old end offset].
    """
    keys = {event.key for event in history_index.all(ev.LeaderStart, ev.LeaderSeen)}
    return [_partition_lane(history_index, key) for key in sorted(keys, key=lambda key: (key.startswith("__"), key))]


def _partition_lane(history_index: HistoryIndex, key: str) -> dict[str, Any]:
    brokers: dict[int, None] = {}
    isrs = []
    # A simulated leader reports `LeaderStart` itself. Real brokers are polled, which gives `LeaderSeen`.
    for event, replicas in history_index.replicas(key).changes():
        if isinstance(event, ev.LeaderSeen) and not any(replica.start is event for replica in replicas.values()):
            continue  # a report with an old epoch
        if isinstance(event, ev.LeaderStart | ev.LeaderSeen):
            brokers.update(dict.fromkeys(sorted(event.replicas)))
        if isinstance(event, ev.LeaderStart | ev.LeaderSeen | ev.IsrChanged):
            isrs.append([event.time_us, sorted(event.isr)])
        brokers.update((node, None) for node, replica in replicas.items() if replica.role)
    roles = [
        [from_us, to_us, *role, node]
        for node in brokers
        for from_us, to_us, role in history_index.replicas(key).spans(
            partial(_replica_role, node), history_index.end_us
        )
    ]
    truncations = [
        truncation
        for truncation in history_index.all(ev.LogTruncate, key=key)
        if truncation.end_offset < truncation.old_end_offset
    ]
    return {
        "key": key,
        "replicas": list(brokers),
        "roles": sorted(roles),
        "isr": _changes(isrs),
        "watermarks": _watermarks(history_index, key),
        "truncations": [
            [truncation.time_us, truncation.node, truncation.end_offset, truncation.old_end_offset]
            for truncation in truncations
        ],
    }


def _replica_role(node: int, replicas: Replicas) -> tuple[str, int] | None:
    replica = replicas.get(node)
    return (_ROLES.get(replica.role, "follows"), replica.epoch) if replica and replica.role else None


def _changes(steps: list[list[Any]]) -> list[list[Any]]:
    """Drop each [time_us, value] that repeats the value before it."""
    return [next(same) for _, same in groupby(steps, lambda step: step[1])]


def _watermarks(history_index: HistoryIndex, key: str) -> list[list[int]]:
    """Return the curve of the leader's high watermark."""
    # The start of a real leader has only the least that its high watermark can be.
    starts = () if history_index.header.is_tapped else history_index.all(ev.LeaderStart, key=key)
    marks: list[ev.LeaderStart | ev.HighWatermark] = list(starts)
    marks += [mark for mark in history_index.all(ev.HighWatermark, key=key) if mark.role == LEADER]
    return _thinned(_changes([[mark.time_us, mark.high_watermark] for mark in sorted(marks)]), history_index.end_us)


def _thinned(steps: list[list[int]], end_us: int) -> list[list[int]]:
    """Drop the points of a high watermark's curve that are too close to see. Keep its ends and every decrease."""
    if len(steps) <= 2:
        return steps
    kept = [steps[0]]
    for (time_us, offset), (_, next_offset) in pairwise(steps[1:]):
        kept_us, kept_offset = kept[-1]
        is_visible = (time_us - kept_us) * _STEPS > end_us
        if is_visible or next_offset < offset or offset < kept_offset:
            kept.append([time_us, offset])
    return [*kept, steps[-1]]
