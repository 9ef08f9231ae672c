"""The moments at which a panel shows the state."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, TypeVar

T = TypeVar("T")


class Moment(NamedTuple):
    """A step or the violation. mark: its number, or "!". index: that of the last event up to it."""

    mark: str
    time_us: int
    index: int  # type: ignore[assignment]  # shadows tuple.index, as in `Event`


def heading(group: Sequence[Moment]) -> dict[str, Any]:
    """Return {marks, time_us, until_us} of moments that share a state."""
    return {"marks": [one.mark for one in group], "time_us": group[0].time_us, "until_us": group[-1].time_us}


def distinct(moments: Sequence[Moment], state: Callable[[int], T]) -> list[tuple[list[Moment], T]]:
    """Return the state after each moment. Consecutive moments with the same state share it."""
    found: list[tuple[list[Moment], T]] = []
    for moment in moments:
        now = state(moment.index)
        if found and found[-1][1] == now:
            found[-1][0].append(moment)
        else:
            found.append(([moment], now))
    return found
