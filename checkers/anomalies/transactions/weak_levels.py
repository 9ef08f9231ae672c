"""Complete checks of monotonic atomic view, read atomic and causal consistency, with and without session order.

`visibility` gives the writers that must have committed before the source of a read. A history satisfies the level if
one commit order meets all these constraints. For lists the order of each key's writers is known, so each constraint is
checked directly. For registers, the constraints and the reads must not form a cycle. Source: Biswas and Enea (OOPSLA
2019).

Example: T1 writes x and y, and T3 reads x from T1 and then y from T2. T3 has seen T1, so T1 must have committed before
T2. That is one *constraint*.

The check starts from a guess at the commit order. It looks for cycles only in the ranges of that order in which some
constraint leads backward. A transaction's *floor* is the start of its range.
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.analysis import AnalysisState
from fencepost.checkers.anomalies.transactions.consistency import (
    CAUSALITY,
    FRACTURED,
    NON_PREFIX,
    PROCESS,
    VISIBILITY,
    forbidden,
    implied,
)
from fencepost.checkers.anomalies.transactions.graph import strong_components
from fencepost.checkers.anomalies.transactions.observations import INITIAL
from fencepost.checkers.anomalies.transactions.observed import Observed
from fencepost.checkers.anomalies.transactions.search import Adjacency, Effort, shortest_cycle, within
from fencepost.checkers.anomalies.transactions.visibility import CausalPast, Visible, directly_visible
from fencepost.checkers.anomalies.transactions.visibility_explanation import VisibilityExplanation
from fencepost.checkers.core.budget import Spend, paced

#: The limit on reported cases. Explaining each one costs a search.
MOST_CASES = 10
#: How many edges may be visited to shorten one cycle.
_EFFORT = 100_000


def check_weak_levels(
    seen: Observed,
    findings: AnalysisState,
    kinds: Iterable[str],
    overwritten: Mapping[int, list[int]] | None = None,
) -> None:
    """Record the cases of the first of these `kinds`, in the order of `VISIBILITY`, that the history has.

    overwritten: for lists, transaction -> the transactions whose appends it directly followed. None for registers.

    Does nothing if the verdict is already INVALID. Raises Exhausted when the budget runs out.
    """
    wanted = [kind for kind in VISIBILITY if kind in kinds]
    counting = findings.forbidden - {NON_PREFIX}  # these kinds are more specific than non-prefix-read
    if not wanted or any(anomaly.kind in counting for anomaly in findings.anomalies):
        return
    presumed = forbidden(["read-committed"])
    if any(anomaly.kind in presumed for anomaly in findings.anomalies):
        _skip(wanted[-1], findings)
        return
    absent: set[str] = set()
    start = len(findings.anomalies)
    for kind in reversed(wanted):  # the strongest first, so that one check is enough for a valid history
        # A special case of an anomaly that is absent is absent too.
        if absent & implied(kind):
            continue
        check = _Check(seen, kind, overwritten, findings.budget.spend)
        if not check.order:
            _skip(kind, findings)
        elif cases := check.cases():
            findings.anomalies[start:] = cases  # replace those of the more general kind
        else:
            absent.add(kind)


def _skip(kind: str, findings: AnalysisState) -> None:
    """Record a gap for a kind that cannot be checked, because the axioms presume read committed.

    Every level with these axioms also forbids G1, so only the `anomalies` option leads here. There is no gap if the
    kind was requested as a special case of G-single, which was searched for.
    """
    if "G-single" not in findings.forbidden:
        findings.evidence.gap(f"{kind} was not looked for, because the history has a G1 anomaly")


class _Check:
    """The search for one kind of anomaly. `order` is a first guess at the order of commits; empty if there is none."""

    def __init__(self, seen: Observed, kind: str, overwritten: Mapping[int, list[int]] | None, spend: Spend) -> None:
        self._seen, self._kind, self._spend = seen, kind, spend
        self._lists = overwritten is not None
        self._sessions = kind.endswith(PROCESS)
        self._parents = seen.parents(self._sessions)
        self.order = seen.order(self._sessions, overwritten)
        self._place = [0] * len(self.order)
        for at, node in enumerate(self.order):
            self._place[node] = at

    def cases(self) -> list[Anomaly]:
        """Return up to `MOST_CASES` cases."""
        causal = None
        if self._kind.startswith(CAUSALITY):
            causal = CausalPast(self._seen, self._parents, self.order, self._place, self._spend)
            pairs = causal.visible()
        else:
            pairs = directly_visible(
                self._seen, atomic=self._kind.startswith(FRACTURED), sessions=self._sessions, spend=self._spend
            )
        missed: dict[int, Visible] = {}
        constraints: list[Visible] = []
        for writer, read in paced(pairs, self._spend):
            # The read must see this writer. If its source is known to be older, no commit order can help.
            if read.source == INITIAL or (self._lists and self._place[writer] > self._place[read.source]):
                missed.setdefault(read.reader, (writer, read))
                if len(missed) == MOST_CASES:
                    break
            elif not self._lists:
                constraints.append((writer, read))
        if missed:
            return [self._explanation().missed(*pair) for pair in missed.values()]
        floors = self._disordered(constraints)
        if causal is not None and floors:
            # So far there are only the constraints that lead backward. A cycle may need the forward ones too.
            constraints = list(paced(causal.visible(floors), self._spend))
        return list(islice(self._cycles(constraints, floors), MOST_CASES))

    def _explanation(self) -> VisibilityExplanation:
        return VisibilityExplanation(self._seen, self._kind, self._parents, lists=self._lists, spend=self._spend)

    def _disordered(self, constraints: list[Visible]) -> dict[int, int]:
        """Find the ranges of the guessed commit order that can contain a cycle.

        A constraint that points backward in that order spans a range, and overlapping ranges are merged. All other
        edges point forward, so every cycle lies within one range. Return, for each transaction in a range, the position
        at which its range starts.
        """
        spans = sorted((self._place[read.source], self._place[writer]) for writer, read in constraints)
        floors: dict[int, int] = {}
        start, end = 0, -1
        for low, high in spans:
            if high > max(low, end):
                if low > end:
                    start, end = low, low - 1
                floors.update(dict.fromkeys(self.order[end + 1 : high + 1], start))
                end = high
        return floors

    def _cycles(self, constraints: list[Visible], floors: dict[int, int]) -> Iterator[Anomaly]:
        why: dict[tuple[int, int], Visible] = {}
        edges: Adjacency = {node: [] for node in floors}
        for node, floor in paced(floors.items(), self._spend):
            for parent in self._parents[node]:
                if floors.get(parent) == floor:
                    edges[parent].append(node)
        for writer, read in paced(constraints, self._spend):
            if writer in floors and floors[writer] == floors.get(read.source) and (writer, read.source) not in why:
                why[writer, read.source] = writer, read
                edges[writer].append(read.source)
        for component in strong_components(edges, self._spend):
            yield self._explanation().cycle(shortest_cycle(within(edges, component), component, Effort(_EFFORT)), why)
