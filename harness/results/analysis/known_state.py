"""Reconstructs the state of each server from a history alone, for runs that the simulator cannot replay.

A replay could ask the simulated nodes. Here a `Timeline` indexes the events that they recorded: `.now` is the state
after the last event, and `last_of_process` finds a node's latest event of a kind since it last started.

The result has the format in which simulated nodes describe themselves, with only the fields that events show:
{"nodes": {"1": {"running": True, "paused": False, "raft": {...}, "broker": {"partitions": {...}}}}}.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header


def state_at(header: Header, events: Sequence[Event]) -> dict[str, Any]:
    """Return the state of every server after these events."""
    timeline = Timeline.of(header, events)
    servers = sorted(header.servers)
    return {"nodes": {str(node): _server(timeline, node) for node in servers}}


def _server(timeline: Timeline, node: int) -> dict[str, Any]:
    state = timeline.node(node).now
    server: dict[str, Any] = {"running": state.start is not None and not state.is_down, "paused": state.is_paused}
    # `quorum` is the node's last change of role in ZooKeeper's ensemble or in Raft.
    if isinstance(state.quorum, ev.ZkState):
        server["zookeeper"] = {**state.quorum.value, **(state.quorum.epochs or {})}
    elif state.quorum is not None:
        server["raft"] = {"state": state.quorum.state, "leader": state.quorum.leader, "epoch": state.quorum_epoch}
        if mark := timeline.last_of_process(NOW, ev.RaftHighWatermark, node=node):
            server["raft"]["high_watermark"] = mark.high_watermark
    if claim := timeline.last_of_process(NOW, ev.ControllerClaimed, ev.ControllerRenounced, node=node):
        server["controller"] = {"active": state.claim is not None, "controller_epoch": claim.controller_epoch}
    if broker := timeline.last_of_process(NOW, ev.BrokerState, node=node):
        server["broker"] = {"state": broker.state, "broker_epoch": broker.broker_epoch}
    for key in dict.fromkeys(start.key for start in timeline.all(ev.LeaderStart, ev.FollowerStart, node=node)):
        replica, log = timeline.replicas(key).now[node], timeline.logs(key).now.of(node)
        change = timeline.last(NOW, ev.LeaderStart, ev.FollowerStart, ev.IsrChanged, node=node, key=key)
        if replica.role and change is not None:
            position: dict[str, object] = {"log_end_offset": log.end, "high_watermark": log.high_watermark}
            shown = timeline.last(NOW, ev.LeaderStart, ev.FollowerStart, ev.HighWatermark, node=node, key=key)
            if isinstance(shown, ev.LogPosition) and shown.is_lower_bound:
                position["high_watermark"] = None
            described: dict[str, Any] = {"role": replica.role, **(change.epochs or {}), **position}
            if replica.isr:
                described["isr"] = list(replica.isr)
            server.setdefault("broker", {}).setdefault("partitions", {})[key] = described
    return server
