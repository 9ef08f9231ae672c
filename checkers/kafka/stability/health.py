"""Decides whether nodes have been healthy for so long that no earlier fault or request can explain a disruption.

The limits are sums of the parts of `recovery_us` in the header. Nodes that nothing has ever affected need no time to
recover, so the start of every run is checked.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.state.fault_ends import ENDED_EARLY, FaultEnds
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import FAULT, Event
from fencepost.histories.vocabulary import MARKS

_STOPPING = ("PENDING_CONTROLLED_SHUTDOWN", "SHUTTING_DOWN")
#: A timeout must exceed twice its heartbeat interval by this much. Otherwise ordinary latency can make it expire.
_MARGIN_US = 50_000


class Health:
    """Takes every fault, and the events of `CONSUMES`. It adds to the fault windows what they do not cover."""

    CONSUMES = frozenset({"broker-state", "node-started", "migration-step", "migration-claimed"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        self._state = state
        self._recovery_us: dict[str, int] = header.get("recovery_us") or {}
        #: The brokers that are shutting down. That can outlast the fault that asked for it.
        self._stopping: set[int | None] = set()
        #: node -> the start of its process
        self._started_us: dict[int | None, int] = {}
        #: The end of the last disturbance that can affect any node, and of the last one that affected a certain node.
        self._everywhere_us = 0
        self._disturbed: FaultEnds[int] = FaultEnds()

    def take(self, event: Event) -> None:
        """Learn from an event."""
        value = event.value
        if event.type == FAULT:
            if event.f == ENDED_EARLY:
                self._disturbed.end_early(event)
            elif event.f not in MARKS and event.error is None:
                self._take_fault(event, value)
        elif event.f == "node-started":
            self._stopping.discard(event.node)
            self._started_us[event.node] = event.time_us
        elif event.f == "broker-state":
            if value["state"] in _STOPPING:
                self._stopping.add(event.node)
        else:
            self.disturb(event.time_us)

    def _take_fault(self, event: Event, value: dict[str, Any]) -> None:
        """A fault on a node's links counts for the node, which may wait for one peer instead of serving another."""
        until_us = FOREVER_US if value.get("remains") else event.time_us + value.get("duration_us", 0)
        self._disturbed.add(event, value.get("nodes") or (), until_us)

    def disturb(self, time_us: int) -> None:
        """Note an event after which all nodes need time to recover."""
        self._everywhere_us = max(self._everywhere_us, time_us)

    def is_settled(self, nodes: Iterable[int], time_us: int, *parts: str) -> bool:
        """Whether the nodes and their links have always been healthy, or for as long as these parts of a recovery."""
        members, faults = tuple(nodes), self._state.faults
        if not self._stopping.isdisjoint(members):
            return False
        since_us = max(faults.healthy_since(members), self._everywhere_us)
        for node in members:
            repaired_us = faults.directory_repaired_us.get(node)
            if repaired_us is not None and self._started_us.get(node, 0) < repaired_us:
                return False
            since_us = max(since_us, self._disturbed.until_us.get(node, 0))
        return since_us == 0 or time_us > since_us + sum(self._recovery_us[part] for part in ("connections", *parts))


def has_slack(timeout_us: int, interval_us: int) -> bool:
    """Whether a healthy member that reports every `interval_us` is certain to meet the timeout."""
    return timeout_us >= 2 * interval_us + _MARGIN_US
