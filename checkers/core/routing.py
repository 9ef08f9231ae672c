"""The form in which checkers get events."""

from collections.abc import Callable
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
