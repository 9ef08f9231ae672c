"""Complete checks of monotonic atomic view, read atomic and causal consistency, with and without session order.

`visibility` says which writers must have committed before the source of a read. A history satisfies the level if one
order of commits meets all these demands. For lists the order of the writers of a key is known, so each demand is met or
not. For registers the demands and the reads must not form a cycle. Source: Biswas and Enea (OOPSLA 2019).
"""

from collections.abc import Iterable, Iterator, Mapping
from itertools import islice

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.analysis import Findings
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
from fencepost.checkers.anomalies.transactions.observations import Observations
from fencepost.checkers.anomalies.transactions.observed import INITIAL, Observed
from fencepost.checkers.anomalies.transactions.search import Adjacency, Effort, shortest_cycle, within
from fencepost.checkers.anomalies.transactions.visibility import CausalPast, Visible, directly_visible
from fencepost.checkers.anomalies.transactions.visibility_words import Account
from fencepost.checkers.core.pace import Spend, paced

#: Cases that are reported. Each costs a search for its explanation.
MOST_CASES = 10
#: Edges that may be walked to shorten one cycle.
_EFFORT = 100_000


def check_weak_levels(
    history: Observations, findings: Findings, kinds: Iterable[str], overwritten: Mapping[int, list[int]] | None = None
) -> None:
    """Record the cases of the weakest of these kinds of anomaly (see `VISIBILITY`) that the history has.

    overwritten: for lists, transaction -> those whose appends it directly followed. None for registers.
    Nothing is done if the verdict is already INVALID. Raises Exhausted when the budget runs out.
    """
    wanted = [kind for kind in VISIBILITY if kind in kinds]
    counting = findings.forbidden - {NON_PREFIX}  # a case of these kinds says more than that one
    if not wanted or any(anomaly.kind in counting for anomaly in findings.anomalies):
        return
    presumed = forbidden(["read-committed"])
    if any(anomaly.kind in presumed for anomaly in findings.anomalies):
        _skip(wanted[-1], findings)
        return
    seen = Observed(history, findings.budget.spend)
    absent: set[str] = set()
    start = len(findings.anomalies)
    for kind in reversed(wanted):  # the strongest first, so that one check is enough for a valid history
        if absent & implied(kind):
            continue
        check = _Check(seen, kind, overwritten, findings.budget.spend)
        if not check.order:
            _skip(kind, findings)
        elif cases := check.cases():
            findings.anomalies[start:] = cases
        else:
            absent.add(kind)


def _skip(kind: str, findings: Findings) -> None:
    """The axioms presume read committed. Every level that has them forbids G1 too, so only `anomalies=` leads here.

    That is a gap, unless these kinds were only asked for as special cases of G-single, which was searched for.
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
        self.order = seen.order(self._parents, overwritten or {}, spend)
        self._place = [0] * len(self.order)
        for at, node in enumerate(self.order):
            self._place[node] = at

    def cases(self) -> list[Anomaly]:
        """The first cases."""
        causal = None
        if self._kind.startswith(CAUSALITY):
            causal = CausalPast(self._seen, self._parents, self.order, self._place, self._spend)
            pairs = causal.visible()
        else:
            pairs = directly_visible(
                self._seen, atomic=self._kind.startswith(FRACTURED), sessions=self._sessions, spend=self._spend)
        missed: dict[int, Visible] = {}
        demands: list[Visible] = []
        for writer, read in paced(pairs, self._spend):
            if read.source == INITIAL or (self._lists and self._place[writer] > self._place[read.source]):
                missed.setdefault(read.reader, (writer, read))
                if len(missed) == MOST_CASES:
                    break
            elif not self._lists:
                demands.append((writer, read))
        if missed:
            return [self._account().missed(*pair) for pair in missed.values()]
        floors = self._disordered(demands)
        if causal is not None and floors:
            demands = list(paced(causal.visible(floors), self._spend))
        return list(islice(self._cycles(demands, floors), MOST_CASES))

    def _account(self) -> Account:
        return Account(self._seen, self._kind, self._parents, lists=self._lists, spend=self._spend)

    def _disordered(self, demands: list[Visible]) -> dict[int, int]:
        """transaction -> where its stretch of the order starts, for the stretches that unmet demands span.

        Every other edge leads forward in the order, so each cycle lies within one such stretch.
        """
        spans = sorted((self._place[read.source], self._place[writer]) for writer, read in demands)
        floors: dict[int, int] = {}
        start, end = 0, -1
        for low, high in spans:
            if high > max(low, end):
                if low > end:
                    start, end = low, low - 1
                floors.update(dict.fromkeys(self.order[end + 1:high + 1], start))
                end = high
        return floors

    def _cycles(self, demands: list[Visible], floors: dict[int, int]) -> Iterator[Anomaly]:
        why: dict[tuple[int, int], Visible] = {}
        edges: Adjacency = {node: [] for node in floors}
        for node, floor in paced(floors.items(), self._spend):
            for parent in self._parents[node]:
                if floors.get(parent) == floor:
                    edges[parent].append(node)
        for writer, read in paced(demands, self._spend):
            if writer in floors and floors[writer] == floors.get(read.source) and (writer, read.source) not in why:
                why[writer, read.source] = writer, read
                edges[writer].append(read.source)
        for component in strong_components(edges, self._spend):
            yield self._account().cycle(shortest_cycle(within(edges, component), component, Effort(_EFFORT)), why)
