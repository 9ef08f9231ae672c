"""Searches the orders of writes that pruning leaves open.

An isolation level holds if the writes of each key have an order that leaves a graph of "must happen before" acyclic.
`precedence` describes its events and junctions; `event // width` is the transaction of an event. *Pruning* has already
added the orders that are forced. A *choice* says which of two writes comes first, and adds edges, each from a `tail` to
a `head`. For the SAT solver it is a *literal*: a number whose negation is the opposite choice.

Most open pairs of writes never matter, so they become variables lazily. The search keeps one order of all events. If
two writes of a key conflict in it, the search chooses which comes first, and moves the events accordingly. A choice
that closes a cycle gives a clause: not all choices on this cycle. Only if both orders of a pair close a cycle is the
SAT solver asked to revise the choices. The search ends with an order without conflicts, or with contradicting clauses.
"""

from collections.abc import Iterator
from itertools import pairwise
from typing import Any

from fencepost.checkers.anomalies.transactions.exact.event_order import EventOrder
from fencepost.checkers.anomalies.transactions.exact.precedence import CHOSEN, Edge, Precedence, WriteOrder
from fencepost.checkers.anomalies.transactions.exact.solver import Solver
from fencepost.checkers.core.budget import paced

#: The number of clauses up to which a core is minimised. That costs a call of the solver for each.
_MOST_MINIMISED = 200


def choices_on(cycle: list[Edge]) -> list[WriteOrder]:
    """Return the chosen orders that a cycle depends on."""
    return list(
        dict.fromkeys(reason for _, _, reason in cycle if isinstance(reason, WriteOrder) and reason.step == CHOSEN)
    )


class ChoiceSearch:
    """One search for an order of the writes. `events` is a topological order of the pruned graph."""

    def __init__(self, graph: Precedence, events: list[int]) -> None:
        self._graph = graph
        self.order = EventOrder(graph, events)
        self._solver = Solver(graph.spend)
        self._literals: dict[WriteOrder, int] = {}
        self._choices: dict[int, WriteOrder] = {}
        #: The literals whose edges are in the graph.
        self._applied: dict[int, None] = {}
        #: An edge that only choices require -> these choices.
        self._owners: dict[tuple[int, int], list[WriteOrder]] = {}
        self._cycles: dict[tuple[int, ...], list[Edge]] = {}

    def run(self) -> list[list[Edge]]:
        """Search for an order of the writes. Return an empty list if one exists.

        Otherwise return the proof that none does: cycles such that, however the writes are ordered, one of them forms.

        Raises SolverMissing, and what the graph's `spend` raises.
        """
        with self._solver:
            while conflicts := list(self._conflicts()):
                stuck = [literal for literal in map(self._literal, conflicts) if not self._decide(literal)]
                if stuck and not self._revise(stuck):
                    return self._contradicting_cycles()
        return []

    def _conflicts(self) -> Iterator[WriteOrder]:
        """Yield the pairs of consecutive writes to a key that the current order of events does not allow.

        Putting one write before the other implies some edges. The pair conflicts if one of these points backward.
        """
        graph, position = self._graph, self.order.position
        for key in self._keys_of_moved_events():
            writers = sorted(graph.writers.get(key, ()), key=lambda writer: position[graph.commit(writer)])
            for first, second in paced(pairwise(writers), graph.spend):
                for tail, head in graph.edges_of(key, first, second):
                    if position[tail] > position[head]:
                        yield WriteOrder(key, first, second, CHOSEN)
                        break

    def _keys_of_moved_events(self) -> dict[Any, None]:
        graph, keys = self._graph, dict[Any, None]()
        for moved in self.order.moved:
            # The junction of a version's reads stands for its readers.
            events = graph.before[moved][:1] if moved >= graph.first_junction else (moved,)
            for event in events:
                if event < graph.first_junction:
                    keys.update(dict.fromkeys(graph.problem.sources[event // graph.width]))
                    keys.update(dict.fromkeys(graph.problem.written[event // graph.width]))
        self.order.moved.clear()
        return keys

    def _literal(self, choice: WriteOrder) -> int:
        if choice not in self._literals:
            variable = len(self._literals) // 2 + 1
            opposite = choice._replace(first=choice.second, second=choice.first)
            self._literals |= {choice: variable, opposite: -variable}
            self._choices |= {variable: choice, -variable: opposite}
        return self._literals[choice]

    def _decide(self, literal: int) -> bool:
        """Apply one of the two orders of a pair, first the one that moves events less. False if both close a cycle."""
        return any(self._apply(option) for option in sorted((literal, -literal), key=self._distance))

    def _distance(self, literal: int) -> int:
        """Return how far the worst edge of a choice leads backward in the present order."""
        position = self.order.position
        key, first, second, _ = self._choices[literal]
        return max(position[tail] - position[head] for tail, head in self._graph.edges_of(key, first, second))

    def _apply(self, literal: int) -> bool:
        """Add the edges of a choice. If they close a cycle, add a clause instead, and return False."""
        choice = self._choices[literal]
        self._applied[literal] = None
        for ends in self._graph.edges_of(choice.key, choice.first, choice.second):
            if cycle := self.order.make_room(Edge(*ends, choice)):
                clause = tuple(sorted(-self._literals[choice] for choice in choices_on(cycle)))
                if self._cycles.setdefault(clause, cycle) is cycle:
                    self._solver.add(clause)
                self._retract(literal)
                return False
            if self._graph.link(*ends, choice) or ends in self._owners:
                self._owners.setdefault(ends, []).append(choice)
        return True

    def _retract(self, literal: int) -> None:
        choice = self._choices[literal]
        del self._applied[literal]
        for tail, head in self._graph.edges_of(choice.key, choice.first, choice.second):
            owners = self._owners.get((tail, head), [])
            if choice in owners:
                owners.remove(choice)
                if owners:
                    self._graph.after[tail][head] = owners[0]
                else:
                    del self._owners[tail, head]
                    self._graph.unlink(tail, head)

    def _revise(self, stuck: list[int]) -> bool:
        """Change the choices until every pair has an order and there is no cycle. False if that is impossible."""
        while stuck:
            solution = self._solver.solve([*self._applied, *stuck])
            if solution is None:
                return False
            changed = [literal for literal in solution if literal not in self._applied]
            for literal in changed:
                if -literal in self._applied:
                    self._retract(-literal)
            stuck = [literal for literal in changed if not self._apply(literal) and not self._apply(-literal)]
        return True

    def _contradicting_cycles(self) -> list[list[Edge]]:
        """Return a subset of the cycles that still rules out every order of the writes (an unsatisfiable core).

        A small subset is reduced further, until no cycle can be left out.
        """
        # Each clause gets a selector: a new variable that switches it on.
        cycles = dict(enumerate(self._cycles.items(), len(self._literals) + 1))
        with Solver(self._graph.spend) as solver:
            for selector, (clause, _) in cycles.items():
                solver.add([-selector, *clause])
            core = solver.contradicting(list(cycles))
            if len(core) <= _MOST_MINIMISED:
                for selector in list(core):
                    if selector in core:
                        core = solver.contradicting([other for other in core if other != selector]) or core
        return [cycles[selector][1] for selector in core]
