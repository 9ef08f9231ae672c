"""The metadata images that nodes have applied, for the comparison with the final state."""

from bisect import bisect_right

from fencepost.histories.event import Event


class AppliedImages:
    """For each end offset: the digest of the image, and when the first node applied it."""

    def __init__(self) -> None:
        self._ends: list[int] = []
        self._images: list[tuple[str, int]] = []
        self._times_us: list[int] = []

    def note(self, event: Event) -> None:
        """Record a `metadata-applied` if it goes further than all earlier ones."""
        value = event.value
        if not self._ends or value["end_offset"] > self._ends[-1]:
            self._ends.append(value["end_offset"])
            self._images.append((value["digest"], event.index))
            self._times_us.append(event.time_us)

    def is_behind(self, offset: int) -> bool:
        """Return whether a node has applied more than this offset. True if no node has applied anything."""
        return not self._ends or offset < self._ends[-1]

    def at(self, offset: int) -> tuple[str, int] | None:
        """Return the digest of the image at an offset, and the index of the event that showed it."""
        position = bisect_right(self._ends, offset)
        return self._images[position - 1] if position else None

    def end_at(self, time_us: int) -> int:
        """Return the highest end offset that any node had applied at that time."""
        position = bisect_right(self._times_us, time_us)
        return self._ends[position - 1] if position else 0
