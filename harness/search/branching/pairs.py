"""Measures which messages and timers reach a server during which unfinished task, and which only just miss one.

An *arrival* is a type of message, or the callback of a timer. Example: a leader changes its ISR for 5 ms, and 300 ms
later it gets a StopReplica request. That is a *near miss*: a branch that holds the change open reaches the pair.
"""

from collections.abc import Collection
from typing import Any, NamedTuple

from fencepost.harness.search.branching.work import Awaited, Work, work_of
from fencepost.model.kernel.connection import Connection
from fencepost.model.kernel.process import Process
from fencepost.model.kernel.scheduler import ARGS, CALLBACK, NODE, Timer, UnreadMessage
from fencepost.model.kernel.transport import TO_SERVER, Item

#: Most work that is held open for longer than this ends by a timeout.
_NEAR_US = 1_500_000


class Pair(NamedTuple):
    """An unfinished task of a server, and a message or timer that arrives during it."""

    work: Work
    arrival: str

    def __str__(self) -> str:
        return f"{self.work} meets {self.arrival}"


class NearMiss(NamedTuple):
    """A server's task that ended shortly before a message or timer arrived. `began_us` is the task's start."""

    node: int
    began_us: int
    arrived_us: int


class _Step(NamedTuple):
    time_us: int
    work: frozenset[Work]


class PairTracer:
    """Records which messages and timers arrive during which tasks of a server. It does not change the run.

    misses: for each pair of a task and an arrival, the occasion on which the arrival came soonest after the task. A
        pair is listed even if the two did overlap on another occasion.
    aimed_us: the period in which a task must begin for its misses to be recorded.
    """

    def __init__(self, aimed_us: range = range(0)) -> None:
        self.misses: dict[Pair, NearMiss] = {}
        self._aimed_us = aimed_us
        self._met: set[tuple[frozenset[Work], str]] = set()
        self._last: dict[int, _Step] = {}
        #: By node: when each kind of work last began, and what has arrived since any did.
        self._begun_us: dict[int, dict[Work, int]] = {}
        self._arrived: dict[int, set[str]] = {}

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
        state = work_of(node)
        if not state:
            return
        self._met.add((state, arrival))
        last = self._last.get(node.node_id)
        self._last[node.node_id] = _Step(node.now_us, state)
        if last is not None and last.time_us in self._aimed_us:
            self._note_misses(node, last, state, arrival)

    def _note_misses(self, node: Process, last: _Step, state: frozenset[Work], arrival: str) -> None:
        begun_us = self._begun_us.setdefault(node.node_id, {})
        arrived = self._arrived.setdefault(node.node_id, set())
        for work in state - last.work:
            if work.awaits is not Awaited.NOTHING:
                begun_us[work] = last.time_us
                arrived.clear()
        if arrival in arrived:
            return
        arrived.add(arrival)
        for work, began_us in list(begun_us.items()):
            if node.now_us - began_us > _NEAR_US:
                del begun_us[work]
            elif work not in state and Work(work.role) in state:
                nearest = self.misses.get(Pair(work, arrival))
                if nearest is None or node.now_us - began_us < nearest.arrived_us - nearest.began_us:
                    self.misses[Pair(work, arrival)] = NearMiss(node.node_id, began_us, node.now_us)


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
