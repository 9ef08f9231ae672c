"""Ordering constraints between values, and the cycles that make them unsatisfiable.

Checks such as monotonic reads use this. If a process reads 1 and then 2, the value 1 must come before 2. If another
reads 2 and then 1, the two constraints form a cycle, and their reasons explain the violation.
"""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from itertools import pairwise
from typing import NamedTuple

from fencepost.checkers.core.budget import Spend, no_limit, paced
from fencepost.histories.pairing import Call


class Reason(NamedTuple):
    """Why one value comes before another.

    words: the reason as a sentence.
    calls: the operations that it refers to.
    decisive: True if the checked model requires the order; False if the order is known under any model.
    """

    words: str
    calls: tuple[Call, ...]
    decisive: bool


class OrderStep(NamedTuple):
    """One step of a cycle: `before` comes before `after`."""

    before: Hashable
    after: Hashable
    because: Reason


@dataclass(slots=True)
class OrderConstraints:
    """A growing set of ordering constraints. Each pair of values keeps its first decisive reason, or else its first.

    spend: called during long loops, to enforce the budget.
    """

    spend: Spend = no_limit
    _reasons: dict[tuple[Hashable, Hashable], Reason] = field(default_factory=dict)

    def add(self, before: Hashable, after: Hashable, because: Reason) -> None:
        """Require that `before` comes before `after`. Equal values are ignored."""
        if before == after:
            return
        known = self._reasons.get((before, after))
        if known is None or (because.decisive and not known.decisive):
            self._reasons[before, after] = because

    def cycles(self) -> list[list[OrderStep]]:
        """Return, per strongly connected component, a shortest cycle that starts with a decisive constraint."""
        import networkx  # imported late, because it takes a tenth of a second

        # Values are wrapped in tuples, because nil is a value and networkx rejects None as a node.
        graph = networkx.DiGraph()
        graph.add_edges_from(((before,), (after,)) for before, after in paced(self._reasons, self.spend))
        component_of: dict[Hashable, int] = {}
        for number, members in enumerate(paced(networkx.strongly_connected_components(graph), self.spend)):
            if len(members) > 1:
                component_of.update(dict.fromkeys(members, number))
        # Searching the whole graph would cost its full size for each component.
        inner = networkx.DiGraph()
        inner.add_edges_from(
            (node, other)
            for node, other in paced(graph.edges, self.spend)
            if component_of.get(node, -1) == component_of.get(other)
        )
        found: dict[int, list[OrderStep]] = {}
        for (before, after), because in paced(self._reasons.items(), self.spend):
            number = component_of.get((before,), -1)
            if not because.decisive or number < 0 or component_of.get((after,)) != number or number in found:
                continue
            back = [value for (value,) in networkx.shortest_path(inner, (after,), (before,))]
            found[number] = [OrderStep(before, after, because), *self._steps(back)]
        return list(found.values())

    def _steps(self, path: Iterable[Hashable]) -> list[OrderStep]:
        return [OrderStep(before, after, self._reasons[before, after]) for before, after in pairwise(path)]
