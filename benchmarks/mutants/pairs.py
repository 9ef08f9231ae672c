"""Measures which messages and timers reach a server during which unfinished task.

An *arrival* is a type of message, or the callback of a timer.
"""

from collections.abc import Collection
from typing import Any, NamedTuple

from benchmarks.mutants.work import Work, work_of
from fencepost.model.kernel.connection import Connection
from fencepost.model.kernel.process import Process
from fencepost.model.kernel.scheduler import ARGS, CALLBACK, NODE, Timer, UnreadMessage
from fencepost.model.kernel.transport import TO_SERVER, Item


class Pair(NamedTuple):
    """An unfinished task of a server, and a message or timer that arrives during it."""

    work: Work
    arrival: str

    def __str__(self) -> str:
        return f"{self.work} meets {self.arrival}"


class PairTracer:
    """Records which messages and timers arrive during which tasks of a server. It does not change the run."""

    def __init__(self) -> None:
        self._met: set[tuple[frozenset[Work], str]] = set()

    @property
    def pairs(self) -> frozenset[Pair]:
        """The combinations of a task and an arriving message or timer that the run has reached."""
        return frozenset(Pair(work, arrival) for state, arrival in self._met for work in state)

    def sent(self, connection: Any, direction: int, item: Item) -> None:
        """Ignore the sending of a message; only its arrival counts."""

    def arrived(self, connection: Connection, direction: int, item: Item) -> None:
        if connection.stuck[direction] is None:
            arrival = "the end of a connection" if item[1] is None else type(item[1]).__name__
            self._meet(connection.server if direction == TO_SERVER else connection.client, arrival)

    def ran(self, entry: Timer) -> None:
        node = entry[NODE]
        # A message that had to wait has counted when it arrived.
        if node is not None and not isinstance(entry, UnreadMessage) and not node.takes_queued_message(entry):
            self._meet(node, _name_of(entry))

    def _meet(self, node: Process, arrival: str) -> None:
        self._met.add((work_of(node), arrival))


def _name_of(entry: Timer) -> str:
    """Return the name of a timer's method. If that only passes a call on, return the name of what it calls."""
    callback = next((argument for argument in entry[ARGS][:1] if callable(argument)), entry[CALLBACK])
    return str(getattr(callback, "func", callback).__qualname__)


def missing_pairs(reached: Collection[Pair]) -> list[Pair]:
    """Return the combinations of a task and an arriving message or timer that were never reached.

    Each task that was seen in a role, such as partition leader, is combined with each arrival that was seen in that
    role. Some of these combinations are impossible.
    """
    arrivals: dict[str, set[str]] = {}
    for work, arrival in reached:
        arrivals.setdefault(work.role, set()).add(arrival)
    tasks = {pair.work for pair in reached if pair.work.task}
    return sorted(
        {Pair(work, arrival) for work in tasks for arrival in arrivals[work.role]}.difference(reached), key=str
    )
