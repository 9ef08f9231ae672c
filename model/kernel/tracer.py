"""The interface through which the debugger sees every callback and message. A tracer must not change the run."""

from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from fencepost.model.kernel.scheduler import Timer
    from fencepost.model.kernel.transport import Item, Transport


class Tracer(Protocol):
    """Set as `Scheduler.tracer`."""

    def ran(self, entry: "Timer") -> Any:
        """Called before a callback runs."""

    def sent(self, connection: "Transport", direction: int, item: "Item") -> Any:
        """Called when an item is sent."""

    def arrived(self, connection: "Transport", direction: int, item: "Item") -> Any:
        """Called when an item reaches the receiver's socket."""
