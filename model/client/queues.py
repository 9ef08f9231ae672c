"""The queues of one client. Each runs its operations one at a time, and does not wait for the others."""

from collections.abc import Sequence
from heapq import merge
from operator import attrgetter

from fencepost.histories.workload import Op
from fencepost.model.client.operation import Operation
from fencepost.model.kernel.scheduler import Timer

#: The queue of the operations that name none. The client's consumers run in it.
MAIN = ""


class Queue:
    """A list of operations, and how far the client has come in it.

    next: the position of the first operation that has not begun.
    open: the operation that is running.
    alarm: the timer that begins the next one.
    """

    __slots__ = ("alarm", "next", "open", "operations")

    def __init__(self) -> None:
        self.operations: Sequence[Op] = ()
        self.next = 0
        self.open: Operation | None = None
        self.alarm: Timer | None = None

    @property
    def upcoming(self) -> Op | None:
        """The first operation that has not begun."""
        return self.operations[self.next] if self.next < len(self.operations) else None

    @property
    def started(self) -> Sequence[Op]:
        return self.operations[: self.next]

    @property
    def remaining(self) -> Sequence[Op]:
        return self.operations[self.next :]

    def is_done_until(self, time_us: int) -> bool:
        """Return whether no operation is open, and none that is due by this time is left."""
        upcoming = self.upcoming
        return self.open is None and (upcoming is None or upcoming.at_us > time_us)


def by_queue(operations: Sequence[Op]) -> dict[str, list[Op]]:
    """Return the operations of each queue, in their order."""
    queues: dict[str, list[Op]] = {}
    for operation in operations:
        queues.setdefault(operation.queue, []).append(operation)
    return queues


def in_order(parts: Sequence[Sequence[Op]]) -> list[Op]:
    """Return the operations of several queues by time. Those of one queue keep their order."""
    return list(merge(*parts, key=attrgetter("at_us")))
