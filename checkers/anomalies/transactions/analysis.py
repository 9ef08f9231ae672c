"""The steps that the list and register analyses share: collect evidence and anomalies within a budget.

An analysis looks for anomalies in a history of transactions. Some show in one read, such as a read of an aborted write.
The others are cycles in the graph of dependencies between transactions. `AnalysisState` collects both kinds. The
*budget* limits the time and the memory: its `spend` raises `Exhausted`, and what was found until then is kept.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import chain

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.consistency import PROCESS, REALTIME
from fencepost.checkers.anomalies.transactions.cycles import find_cycles
from fencepost.checkers.anomalies.transactions.evidence import evidence_of
from fencepost.checkers.anomalies.transactions.explanation import Wording, explain
from fencepost.checkers.anomalies.transactions.graph import DependencyGraph
from fencepost.checkers.anomalies.transactions.observations import Observations
from fencepost.checkers.anomalies.transactions.restricted_cycles import restricted_cycles
from fencepost.checkers.anomalies.transactions.transaction import READ
from fencepost.checkers.core.budget import Budget, Exhausted
from fencepost.checkers.core.decision import Evidence

#: A call of the budget can cost more than an item, because it measures the memory.
_BATCH = 64


def metered[Item](items: Iterable[Item], budget: Budget) -> Iterator[Item]:
    """Yield the items, and spend one unit of the budget for each. Later items are paid for in batches."""
    for number, item in enumerate(items):
        if number < _BATCH:
            budget.spend(1)
        elif number % _BATCH == 0:
            budget.spend(_BATCH)
        yield item


@dataclass(slots=True)
class AnalysisState:
    """The results of an analysis so far.

    forbidden: the kinds of anomaly that count.
    incomplete: each requested level or anomaly that is not yet decided -> what the search for anomalies misses.
    """

    forbidden: set[str]
    budget: Budget
    anomalies: list[Anomaly] = field(default_factory=list)
    evidence: Evidence = field(default_factory=Evidence)
    notes: list[str] = field(default_factory=list)
    incomplete: dict[str, str] = field(default_factory=dict)
    has_searched_cycles: bool = False

    @property
    def violated(self) -> bool:
        """Whether an anomaly was found that counts as a violation."""
        return any(anomaly.kind in self.forbidden for anomaly in self.anomalies)

    @contextmanager
    def within_budget(self) -> Iterator[None]:
        """If the budget runs out, end the block and record a gap. Earlier findings are kept."""
        try:
            yield
        except Exhausted as exhausted:
            self.evidence.gap(f"not everything was looked at within {exhausted}; a higher limit may decide it")

    def admit(self, history: Observations) -> bool:
        """Record the evidence of the history. Return False if nothing can be inferred from it."""
        if history.repeated:  # a value is not unique, so a read does not identify its writer
            self.evidence.gap(history.repeated[0])
            return False
        self.evidence = evidence_of(history, self.budget.spend)
        return True

    def add(self, anomalies: Iterable[Anomaly]) -> None:
        """Record the anomalies one by one, so that they are kept if the budget runs out."""
        for anomaly in anomalies:
            self.anomalies.append(anomaly)

    def search(
        self, history: Observations, graph: DependencyGraph, direct: Sequence[Iterable[Anomaly]], wording: Wording
    ) -> None:
        """Record the anomalies that need no graph (`direct`), then the cycles of the graph.

        Adds the process and realtime edges if a forbidden anomaly needs them.
        """
        real_time = any(kind.endswith(REALTIME) for kind in self.forbidden)
        if real_time or any(kind.endswith(PROCESS) for kind in self.forbidden):
            graph.link_processes()
        if real_time:
            graph.link_real_time()
        self.add(anomaly.in_one_line() for anomaly in chain.from_iterable(metered(direct, self.budget)))
        self.add(explain(graph, cycle, wording) for cycle in find_cycles(graph, self.budget))
        # All anomalies so far are allowed. But some levels forbid a special case of a cycle that they otherwise allow.
        if self.anomalies and not self.violated:
            read_only = {
                node
                for node, transaction in enumerate(history.possible)
                if all(f == READ for f, _, _ in transaction.operations)
            }
            cycles = restricted_cycles(graph, self.forbidden, read_only, self.budget.spend)
            self.add(explain(graph, cycle, wording) for cycle in cycles)
        self.has_searched_cycles = True
