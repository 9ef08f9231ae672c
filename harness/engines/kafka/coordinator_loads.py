"""Lets faults wait for the beginning or the end of a coordinator's load, which messages and files do not show.

`java/logging/CoordinatorLoads.java` reports the loads from Kafka's log lines, and this module turns them into points.
"""

from collections.abc import Callable
from typing import Literal

from fencepost.harness.spec.virtual_points import LOAD_POINTS
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC
from fencepost.histories.partition_names import topic_of

#: The host id under which the JVM sends these reports.
LOADS_HOST = 65_022


class CoordinatorLoads:
    """Follows which partitions each broker's coordinators have. reach: gets a point and its broker."""

    def __init__(self, reach: Callable[[str, int], None]) -> None:
        self._reach = reach
        self._partitions: dict[int, set[str]] = {}

    def take(self, report: tuple[int, Literal["begun", "ended", "unloaded"], str]) -> None:
        """Take a report. If a leader only gets a new epoch, a transaction coordinator loads again, but no other."""
        broker, step, partition = report
        topic, held = topic_of(partition), self._partitions.setdefault(broker, set())
        if step == "unloaded":
            held.discard(partition)
        elif step == "ended":
            self._reach(LOAD_POINTS[topic].ended, broker)
        elif partition not in held or topic == TRANSACTIONS_TOPIC:
            held.add(partition)
            self._reach(LOAD_POINTS[topic].begun, broker)

    def stop(self, broker: int) -> None:
        """Take note that a process has ended."""
        self._partitions.pop(broker, None)
