"""The form in which checkers get events."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fencepost.histories.event import Event

#: Takes the events of one kind. They agree in `f` and `type`, and in whether they have a `process` and a `node`.
Handler = Callable[[Any], object]


class NodeEvent(Event):
    """The parameter type of a handler that is chosen only for events with a node."""

    node: int


class ClientEvent(Event):
    """The parameter type of a handler that is chosen only for events with a process."""

    process: int


@dataclass(slots=True, init=False)
class SlottedEvent:
    """Stands in for an `Event`, but is not a tuple.

    The checkers read about 30 fields of each event, and Python 3.11 reads slots much faster than a tuple's fields.
    """

    index: int
    time_us: int
    type: str
    f: str
    process: int | None
    node: int | None
    key: str | None
    value: Any
    error: str | None
    epochs: dict[str, int] | None

    def _replace(self, **changes: Any) -> Event:
        return Event(**{name: getattr(self, name) for name in Event._fields} | changes)
