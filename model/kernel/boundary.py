"""Records a component's state and responses from outside it, so that no overridden method can omit or misstate them.

A *witness* has no counterpart in Kafka, and no bug or plugin is mixed into it. An assignment to a `witnessed` attribute
makes it due. It then records the state when the handler returns, or before the node's next event if that comes first.
"""

from collections.abc import Callable
from operator import attrgetter
from typing import Any

from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node


class StateWitness:
    """The base class of a component's `witness`."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self.is_due = False

    def note_change(self) -> None:
        """Have `record` called when the handler returns."""
        if not self.is_due:
            self.is_due = True
            self._node.scheduler.due_witnesses.append(self)

    def catch_up(self) -> None:
        """Record the changes so far now, because the next one must not be merged with them."""
        if self.is_due:
            self._node.scheduler.record_changes()

    def note_assignment(self, name: str) -> None:
        """Called before a `witnessed` attribute is assigned."""
        self.note_change()

    def record(self) -> None:
        """Record what has changed since the last call."""
        raise NotImplementedError


def witnessed(name: str, assign: Callable[[Any, Any], None] | None = None) -> Any:
    """Return an attribute that is stored as `_<name>`, and whose assignments the owner's `witness` sees.

    assign: stores a value in place of the default, for an attribute of which each value is an event.
    """
    stored = f"_{name}"

    def note_and_assign(owner: Any, value: object) -> None:
        owner.witness.note_assignment(name)
        setattr(owner, stored, value)

    return property(attrgetter(stored), assign or note_and_assign)  # a read needs no frame


class WatchedReply(Reply):
    """Shows the response to a witness just before it leaves, or with `is_sent_first` just after."""

    __slots__ = ("_inner", "_is_sent_first", "_on_response")

    def __init__(self, inner: Reply, on_response: Callable[[Any], None], is_sent_first: bool = False) -> None:
        super().__init__(inner.connection, inner.correlation)
        self._inner, self._on_response, self._is_sent_first = inner, on_response, is_sent_first

    def send(self, response: Any) -> None:
        if self._is_sent_first:
            self._inner.send(response)
        self._on_response(response)
        if not self._is_sent_first:
            self._inner.send(response)
