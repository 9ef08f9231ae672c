"""What the search learns from a run or a branch: its handovers, the moments around them, and its states.

A handover is a change of who holds a role, such as a new leader. A moment is a sent message or an observation for which
a further fault can wait. The search prefers a branch, a copy of the run with further faults, that reaches rare states.
"""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from fencepost.harness.results.analysis.history_index import ROUTINE
from fencepost.harness.results.analysis.states import states
from fencepost.harness.search.branching.handovers import Handover, handovers
from fencepost.harness.search.branching.pairs import NearMiss, Pair, PairTracer
from fencepost.harness.search.branching.rarity import state_ids
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.histories.event import OBSERVE
from fencepost.nemesis.core.events import MESSAGES, OBSERVED, SENT
from fencepost.nemesis.generators.continuations import Moment

#: The names of the fields that fence a message end in these.
_EPOCHS = ("epoch", "generation")
#: A `Moment` as (time, trigger, node, receiver or None). Plain tuples are several times faster to build and to pickle.
_PlainMoment = tuple[int, str, int, int | None]


@dataclass(frozen=True, slots=True)
class RunTrace:
    """What was observed in a part of a run: its failovers, its messages and its protocol states.

    from_us, to_us: its first and last instant.
    epoch_fields: how many epochs each type of its messages carries.
    handovers, moments: those before the end of the fault phase (the heal). No fault can begin later.
    states: the ids of the protocol states that it reached, and of its pairs of work and an arrival.
    refusals: how often each fencing check refused something.
    fired_us: when each fault of the run fired, by its position in the schedule.
    outstanding: the work that a branch has left unfinished.
    misses: the pairs that it has only just missed.
    """

    from_us: int
    to_us: int
    epoch_fields: Counter[str]
    handovers: list[Handover]
    moments: list[_PlainMoment]
    states: frozenset[int]
    refusals: Counter[str]
    fired_us: dict[int, int] = field(default_factory=dict)
    outstanding: frozenset[str] = frozenset()
    misses: dict[Pair, NearMiss] = field(default_factory=dict)

    def between(self, from_us: int, to_us: int) -> list[Moment]:
        """Return the traced moments between two times, including both."""
        return [Moment(*moment) for moment in self.moments if from_us <= moment[0] <= to_us]


class Tracer(PairTracer):
    """Watches a run from now on, without changing it.

    The simulator's scheduler calls `sent`, `arrived` and `ran` of its tracer, for each message and callback. Everything
    else is read from the run's history in `finish`.
    """

    def __init__(self, execution: Execution) -> None:
        super().__init__(range(execution.phases.faults_us, execution.phases.heal_us))
        self._execution, self._events = execution, execution.recorder.events
        self._first = len(self._events)
        self._refused = Counter(execution.refusals)
        self._sent: list[tuple[int, type, tuple[int, int]]] = []
        self._scheduler = execution.cluster.simulation.scheduler
        self._from_us = self._scheduler.now_us + 1
        self._scheduler.tracer = self

    def sent(self, connection: Any, direction: int, item: tuple[int, Any]) -> None:
        # The message is `item[1]`, and a route is (sender, receiver).
        self._sent.append((self._scheduler.now_us, type(item[1]), connection.routes[direction]))

    def finish(self) -> RunTrace:
        """Stop watching, and return what has happened."""
        self._scheduler.tracer = None
        execution = self._execution
        cluster = execution.cluster
        events = self._events[self._first :]
        heal_us = execution.phases.heal_us
        servers = {*cluster.brokers, *cluster.controllers, *cluster.zookeepers}
        nodes = servers.union(cluster.client_ids)
        # The name of the trigger for each type of message that a fault can wait for, such as "sent:FetchRequest".
        points = {name: SENT + name for name in MESSAGES[execution.spec.mode]}
        moments: list[_PlainMoment] = [
            (time_us, points[message.__name__], *route)
            for time_us, message, route in self._sent
            if time_us < heal_us and message.__name__ in points and nodes.issuperset(route)
        ]
        # An observation is a node's report of a change of its state. Routine ones are not worth a fault.
        observed = [event for event in events if event.type == OBSERVE and event.time_us < heal_us]
        moments += [
            (event.time_us, OBSERVED + event.f, event.node, None)
            for event in observed
            if event.node in servers and event.f not in ROUTINE
        ]
        messages = {message for _, message, _ in self._sent}
        pairs = self.pairs
        return RunTrace(
            from_us=self._from_us,
            to_us=cluster.now_us,
            epoch_fields=Counter(
                message.__name__ for message in messages for name in dir(message) if name.endswith(_EPOCHS)
            ),
            handovers=handovers(observed),
            moments=moments,
            states=state_ids([*states(events), *map(str, pairs)]),
            refusals=execution.refusals - self._refused,
            fired_us=dict(execution.injector.fired_us),
            misses={pair: self.misses[pair] for pair in sorted(self.misses.keys() - pairs, key=str)},
        )
