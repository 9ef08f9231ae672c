"""The extra time that a recovery gets in ZooKeeper mode after a ZooKeeper server has failed."""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import FAULT, Event


class EnsembleFailover:
    """leader_found_us: until when the ensemble may still be electing a leader."""

    def __init__(self) -> None:
        self.leader_found_us = 0
        self._server_found_us: dict[int, int] = {}

    def server_found_us(self, nodes: Iterable[int]) -> int:
        """Return until when one of these nodes may still be looking for another server."""
        return max(self._server_found_us.get(node, 0) for node in nodes) if self._server_found_us else 0

    def allow(
        self,
        now_us: int,
        failover_us: int,
        state: SharedState,
        servers: tuple[int, ...],
        managed_us: dict[int, int],
    ) -> None:
        """Allow `failover_us` for an election if the leader is affected, or else for each affected broker to reconnect.

        managed_us: broker -> since when a controller has been able to manage it.
        """
        leader = state.ensemble.leader
        if leader is None or state.faults.earliest_majority(servers, leader)[0] > now_us:
            self.leader_found_us = now_us + failover_us
            return
        for broker, since_us in managed_us.items():
            server = state.ensemble.server_of(broker)
            if server is None or max(state.faults.healthy_since((broker, server, leader)), since_us) > now_us:
                self._server_found_us[broker] = now_us + failover_us


def involves_any(event: Event, servers: tuple[int, ...]) -> bool:
    """Return whether the event stops or pauses one of the servers, or is a fault on one of them or on its links."""
    if event.type != FAULT:
        return event.f in ("node-stopped", "node-paused") and event.node in servers
    value = event.value if isinstance(event.value, dict) else {}
    groups: tuple[Any, ...] = (value.get("nodes", ()), *value.get("links", ()))
    return any(node in servers for group in groups for node in group)
