"""Tracks the replicas that are in a failed log directory.

The fault affects only these replicas. The broker may keep running: it must serve its other replicas and report the
failure.
"""

from collections.abc import Sequence

from fencepost.checkers.state.fault_ends import ENDED_EARLY, FaultEnds
from fencepost.checkers.state.fault_windows import DIRECTORY_FAULTS
from fencepost.histories.event import FAULT, Event


class OfflineReplicas:
    """Takes every fault, and the events of `CONSUMES`."""

    CONSUMES = frozenset({"node-started"})

    def __init__(self) -> None:
        #: When the directories are repaired, by (topic-partition, broker).
        self._repairs: FaultEnds[tuple[str, int]] = FaultEnds()
        self._offline: set[tuple[str, int]] = set()

    def take(self, event: Event) -> None:
        if event.f in DIRECTORY_FAULTS and event.error is None and event.node is not None:
            replicas = [(key, event.node) for key in event.value["partitions"]]
            self._repairs.add(event, replicas, event.time_us + event.value["duration_us"])
            self._offline.update(replicas)
        elif event.f == ENDED_EARLY:
            self._repairs.end_early(event)
        elif event.type == FAULT and event.f == "heal":
            self._offline.clear()
        elif event.f == "node-started" and self._offline:
            self._offline = {
                replica
                for replica in self._offline
                if replica[1] != event.node or self._repairs.until_us[replica] > event.time_us
            }

    def has(self, name: str, broker: int) -> bool:
        """Whether the broker's replica of a partition (`orders-0/<topic id>`) is offline."""
        return bool(self._offline) and (name.partition("/")[0], broker) in self._offline

    def without(self, name: str, brokers: Sequence[int]) -> Sequence[int]:
        """Return the brokers except those whose replica of the partition is offline."""
        return [broker for broker in brokers if not self.has(name, broker)] if self._offline else brokers
