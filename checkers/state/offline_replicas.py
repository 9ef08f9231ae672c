"""Tracks the replicas that are in a failed log directory.

The fault affects only these replicas. The broker may keep running: it must serve its other replicas and report the
failure.
"""

from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, has_trait


class OfflineReplicas:
    """Takes every fault, and the events of `CONSUMES`."""

    CONSUMES = frozenset({"node-started"})

    def __init__(self) -> None:
        #: (topic-partition, broker) -> when its directory is repaired
        self._until_us: dict[tuple[str, int], int] = {}

    def take(self, event: Event) -> None:
        if has_trait(event.f, Trait.FAILS_LOG_DIRECTORY) and event.error is None and event.node is not None:
            for key in event.value["partitions"]:
                self._until_us[key, event.node] = event.time_us + event.value["duration_us"]
        elif event.type == FAULT and event.f == "heal":
            self._until_us.clear()
        elif event.f == "node-started" and self._until_us:
            self._until_us = {replica: until_us for replica, until_us in self._until_us.items()
                              if replica[1] != event.node or until_us > event.time_us}

    def has(self, name: str, broker: int) -> bool:
        """Whether the broker's replica of a partition (`orders-0/<topic id>`) is offline."""
        return (name.partition("/")[0], broker) in self._until_us
