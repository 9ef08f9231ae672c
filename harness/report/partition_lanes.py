"""The timeline of each partition: the role and epoch of each replica, the ISR and the high watermark."""

from collections.abc import Iterable
from typing import Any

from fencepost.histories.event import OBSERVE, Event

_OBSERVATIONS = (
    "leader-seen",
    "leader-start",
    "follower-start",
    "isr-changed",
    "high-watermark",
    "log-truncate",
    "replica-stopped",
)
#: The resolution of the high watermark's curve: at most about this many rising steps in a run.
_STEPS = 400


class PartitionLane:
    """Builds the lane of one topic-partition from its observations.

    roles: [from_us, to_us, "leads" | "follows", leader epoch, node], in each replica's own view.
    isr: [time_us, [node, ...]], and watermarks: [time_us, offset], both according to the leader.
    truncations: [time_us, node, new end offset, old end offset].
    """

    def __init__(self, key: str) -> None:
        self.key = key
        self.replicas: dict[int, None] = {}
        self.roles: list[list[Any]] = []
        self.isr: list[list[Any]] = []
        self.watermarks: list[list[int]] = []
        self.truncations: list[list[int]] = []
        self._held: dict[int, tuple[int, str, int]] = {}
        self._seen = -1

    def feed(self, event: Event) -> None:
        node, value = event.node, event.value
        if node is None:
            return
        epoch = (event.epochs or {}).get("leader_epoch", 0)
        if event.f == "leader-start":
            self.replicas.update(dict.fromkeys(sorted(value["replicas"])))
            self.set_role(event.time_us, node, ("leads", epoch))
            self._set_isr(event.time_us, value["isr"])
            self._set_high_watermark(event.time_us, value["high_watermark"])
        elif event.f == "leader-seen":
            self._see(event.time_us, node, epoch, value)
        elif event.f == "follower-start":
            self.set_role(event.time_us, node, ("follows", epoch))
        elif event.f == "replica-stopped":
            self.set_role(event.time_us, node, None)
        elif event.f == "isr-changed":
            self._set_isr(event.time_us, value["isr"])
        elif event.f == "high-watermark" and value["role"] == "leader":
            self._set_high_watermark(event.time_us, value["high_watermark"])
        elif event.f == "log-truncate" and value["end_offset"] < value["old_end_offset"]:
            self.truncations.append([event.time_us, node, value["end_offset"], value["old_end_offset"]])

    def _see(self, time_us: int, leader: int, epoch: int, value: dict[str, Any]) -> None:
        """A real broker reports the leader. A report with an old epoch is ignored."""
        if epoch < self._seen:
            return
        self._seen = epoch
        for replica in sorted(value["replicas"]):
            role = ("leads" if replica == leader else "follows", epoch)
            if self._held.get(replica, (0,))[1:] != role:
                self.set_role(time_us, replica, role)
        self._set_isr(time_us, value["isr"])

    def set_role(self, time_us: int, node: int, role: tuple[str, int] | None) -> None:
        """Set a replica's role and epoch from now on. None: it has no role, or its process has stopped."""
        held = self._held.pop(node, None)
        if held is not None and time_us > held[0]:
            self.roles.append([held[0], time_us, *held[1:], node])
        if role is not None:
            self.replicas.setdefault(node)
            self._held[node] = time_us, *role

    def _set_isr(self, time_us: int, isr: list[int]) -> None:
        if not self.isr or self.isr[-1][1] != sorted(isr):
            self.isr.append([time_us, sorted(isr)])

    def _set_high_watermark(self, time_us: int, offset: int) -> None:
        if not self.watermarks or self.watermarks[-1][1] != offset:
            self.watermarks.append([time_us, offset])

    def to_data(self, end_us: int) -> dict[str, Any]:
        """Close the open spans, and return the lane as JSON data."""
        for node in list(self._held):
            self.set_role(end_us, node, None)
        return {
            "key": self.key,
            "replicas": list(self.replicas),
            "roles": sorted(self.roles),
            "isr": self.isr,
            "watermarks": _thinned(self.watermarks, end_us),
            "truncations": self.truncations,
        }


def _thinned(steps: list[list[int]], end_us: int) -> list[list[int]]:
    """Drop rising steps that are too close together to see. Keep every decrease."""
    kept: list[list[int]] = []
    for place, step in enumerate(steps):
        falls = place + 1 < len(steps) and steps[place + 1][1] < step[1]
        if not kept or falls or step[1] < kept[-1][1] or (step[0] - kept[-1][0]) * _STEPS > end_us:
            kept.append(step)
    return kept if not steps or kept[-1] is steps[-1] else [*kept, steps[-1]]


def partition_lanes(events: Iterable[Event], end_us: int) -> list[dict[str, Any]]:
    """Return the lanes of all partitions that had a leader, sorted by name, with internal topics last."""
    lanes: dict[str, PartitionLane] = {}
    for event in events:
        if event.type != OBSERVE:
            continue
        if event.f in _OBSERVATIONS and event.key is not None:
            lanes.setdefault(event.key, PartitionLane(event.key)).feed(event)
        elif event.f == "node-stopped" and event.node is not None:
            for lane in lanes.values():
                lane.set_role(event.time_us, event.node, None)
    return [
        lanes[key].to_data(end_us)
        for key in sorted(lanes, key=lambda key: (key.startswith("__"), key))
        if lanes[key].isr
    ]
