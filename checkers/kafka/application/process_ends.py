"""The ends of an application's processes. The history has those by a fault, and its header the processes' own exits."""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.histories.event import Event


class ProcessEnd(NamedTuple):
    """The end of one process of an instance.

    event: the index of the first event that the process did not live to see.
    is_exit: it ended by itself, and not by a fault.
    """

    event: int
    instance: int
    is_exit: bool


class ProcessEnds:
    """The kills and exits of an application's processes, in their order. Explanations treat both as crashes."""

    def __init__(self, stops: Mapping[int, Sequence[Event]], exits: Sequence[Sequence[int]]) -> None:
        by_faults = [ProcessEnd(stop.index, instance, False) for instance in stops for stop in stops[instance]]
        self._ends = sorted([*by_faults, *(ProcessEnd(event, instance, True) for instance, event in exits)])

    def __iter__(self) -> Iterator[ProcessEnd]:
        return iter(self._ends)

    def __len__(self) -> int:
        return len(self._ends)

    @property
    def exits(self) -> list[ProcessEnd]:
        return [end for end in self._ends if end.is_exit]

    def after(self, instance: int | None, event: int) -> ProcessEnd | None:
        """Return the end of the process that an instance had at this event; None if it lived until the run ended."""
        return next((end for end in self._ends if end.instance == instance and end.event > event), None)

    def lifetime(self, instance: int | None, event: int) -> range:
        """Return the range of events in the life of the process that an instance had at this event."""
        end_events = [end.event for end in self._ends if end.instance == instance]
        return range(
            max((end for end in end_events if end <= event), default=0),
            min((end for end in end_events if end > event), default=NEVER),
        )
