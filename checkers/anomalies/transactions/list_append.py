"""Checks transactions that append to lists and read them: Elle's list-append.

Reads show the version order (see `list_order`), so nearly every dependency can be inferred. If an anomaly breaks that
order (incompatible-order, duplicate-elements), the longest read decides it. Source: Kingsbury and Alvaro, *Elle* (VLDB
2020), and elle.list-append of jepsen-io/elle.

Example: a read of x = [1, 2] shows that the appender of 1 came before that of 2 (a ww edge), and that one before the
reader (wr). The reader came before whoever appends next (rw). A cycle of such edges is an anomaly. The steps are:

1. Find the anomalies that single reads show, and the cycles.
2. For weak levels such as read atomic, find reads that miss an append of a transaction that they must see.
3. If a level depends on the order of appends that nobody read (`findings.incomplete`), search all such orders.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.analysis import AnalysisState, metered
from fencepost.checkers.anomalies.transactions.completeness import ABORTED, not_looked_for
from fencepost.checkers.anomalies.transactions.consistency import PROCESS, VISIBILITY, forbidden
from fencepost.checkers.anomalies.transactions.exact.levels import decide_levels
from fencepost.checkers.anomalies.transactions.exact.problem import problem_of
from fencepost.checkers.anomalies.transactions.graph import WR, WW, DependencyGraph, EdgeReason
from fencepost.checkers.anomalies.transactions.isolation_report import DEFAULT_MODELS, IsolationReport, isolation_report
from fencepost.checkers.anomalies.transactions.list_order import (
    Elements,
    ListOrder,
    dirty_updates,
    duplicate_elements,
    garbage_reads,
    incompatible_orders,
    misordered_appends,
)
from fencepost.checkers.anomalies.transactions.observations import (
    Observations,
    aborted_reads,
    intermediate_reads,
    lost_updates,
    missed_own_writes,
)
from fencepost.checkers.anomalies.transactions.observed import Observed
from fencepost.checkers.anomalies.transactions.transaction import READ, MicroOperation, Transaction, shown, transactions
from fencepost.checkers.anomalies.transactions.weak_levels import check_weak_levels
from fencepost.checkers.core.budget import Budget, Unlimited, paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import OK
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import key_name, literal


def analyse(
    calls: Iterable[Call],
    *,
    consistency_models: Sequence[str] = DEFAULT_MODELS,
    anomalies: Sequence[str] = (),
    budget: Budget | None = None,
    exact: bool = True,
) -> IsolationReport:
    """Find the anomalies of a history of list transactions.

    consistency_models: the levels to check. Anomalies that none of them forbids are allowed.
    anomalies: further anomalies that count.
    budget: the limit on the work; None for no limit.
    exact: False skips the exact search, and accepts a history in which no anomaly was found, as Elle does.

    The verdict is `unknown` if the history is not enough evidence (see `evidence`), an element was appended to one key
    twice, the check of a level is incomplete, or the budget ran out. Raises HistoryError for a micro-operation that is
    neither an append nor a read, and InputError for an unknown model or anomaly.
    """
    findings = AnalysisState(forbidden(consistency_models, anomalies), budget or Unlimited())
    findings.incomplete = not_looked_for(consistency_models, anomalies, lists=True)
    with findings.within_budget():
        history = Observations(transactions(metered(calls, findings.budget), "append"), tuple)
        if findings.admit(history):
            order = ListOrder(history)
            graph = _graph(order, findings.budget)
            findings.search(
                history,
                graph,
                (
                    duplicate_elements(order),
                    incompatible_orders(order),
                    dirty_updates(order),
                    garbage_reads(order),
                    misordered_appends(order),
                    aborted_reads(history),
                    intermediate_reads(history),
                    internal_inconsistencies(history),
                    missed_own_writes(history, findings.forbidden),
                    future_reads(history),
                    lost_updates(history),
                ),
                wording,
            )
            _check_visibility(history, graph, findings)
            _decide(order, findings, exact)
    return isolation_report(findings, consistency_models, anomalies, exact=exact)


def _decide(order: ListOrder, findings: AnalysisState, exact: bool) -> None:
    """Decide the levels that the search for anomalies leaves open."""
    kinds = {anomaly.kind for anomaly in findings.anomalies}
    if not kinds:  # without any cycle, the history is serializable
        findings.incomplete = {}
    elif kinds.isdisjoint(("G1a", "dirty-update", "incompatible-order")):
        # No aborted append was read and the reads agree, so neither can hide a write cycle.
        findings.incomplete = {name: missing for name, missing in findings.incomplete.items() if missing != ABORTED}
    if exact and findings.incomplete and not findings.violated:
        spend = findings.budget.spend
        problem = problem_of(Observed(order.history, spend), order.following_writers(), spend)
        decide_levels(problem, findings, lists=True)


def _check_visibility(history: Observations, graph: DependencyGraph, findings: AnalysisState) -> None:
    """Check the weak levels, unless the cycle search has already decided them.

    In lists, a read that misses a visible append closes a G-single cycle. So nothing is left to find if the graph has
    no cycle, or if G-single is forbidden.
    """
    kinds = [
        kind
        for kind in VISIBILITY
        if kind in findings.forbidden
        and "G-single" + (PROCESS if kind.endswith(PROCESS) else "") not in findings.forbidden
    ]
    if kinds and findings.anomalies:
        overwritten: dict[int, list[int]] = {}
        for before, after, kind in graph.evidence:
            if kind == WW and not graph.is_junction(before):
                overwritten.setdefault(after, []).append(before)
        check_weak_levels(Observed(history, findings.budget.spend), findings, kinds, overwritten)


def _graph(order: ListOrder, budget: Budget) -> DependencyGraph:
    """Build the graph with the ww, wr and rw edges."""
    possible = order.history.possible
    graph = DependencyGraph(possible, budget.spend)
    # A version of a list is (key, (its last element,)), or (key, ()) if it is empty.
    readers: dict[tuple[Any, Elements], list[int]] = {}
    overwriters: dict[tuple[Any, Elements], dict[int, EdgeReason]] = {}
    for node, transaction in enumerate(metered(possible, budget)):
        for f, key, value in transaction.operations:
            writers = order.history.writers.get(key, {})
            if f == READ:
                readers.setdefault((key, value[-1:]), []).append(node)
                writer = writers.get(value[-1]) if value else None
                if writer is not None:
                    graph.link(writer, node, WR, EdgeReason(key, value[-1]))
                continue
            preceding = order.preceding(key, value)
            if preceding and preceding[0] in writers:
                graph.link(writers[preceding[0]], node, WW, EdgeReason(key, preceding[0], value))
            overwriters.setdefault((key, preceding), {}).setdefault(node, EdgeReason(key, preceding, value))
    for version, nodes in paced(readers.items(), budget.spend):
        if version in overwriters:
            graph.link_overwriters(nodes, overwriters[version])
    return graph


def wording(kind: int, evidence: EdgeReason, before: str, after: str) -> str:
    """Explain a data edge between list transactions."""
    key, value, following, _ = evidence
    if kind == WW:
        return f"{after} appended {literal(following)} to {key_name(key)} after {before} had appended {literal(value)}"
    if kind == WR:
        return f"{after} read {key_name(key)} ending in {literal(value)}, which {before} had appended"
    read = f"[..., {literal(value[0])}]" if value else "[]"
    return f"{before} read {key_name(key)} = {read}, which {after} overwrote by appending {literal(following)}"


def internal_inconsistencies(history: Observations) -> Iterator[Anomaly]:
    """Find internal: a read of an `ok` transaction contradicts its own earlier reads or appends.

    The first read may return anything. After an append, a read must end with the appended elements.
    """
    for transaction in history.possible:
        if transaction.type == OK:
            wrong = _contradiction(transaction)
            if wrong is not None:
                (_, key, value), expected = wrong
                yield Anomaly(
                    "internal",
                    f"{transaction.words()} read {key_name(key)} = {shown(value)}, but after its own earlier reads "
                    f"and appends it should have read {expected}",
                    (transaction.number,),
                    {"key": plain_value(key), "value": plain_value(value), "expected": expected},
                )


def _contradiction(transaction: Transaction) -> tuple[MicroOperation, str] | None:
    """Return the first contradicting read, and its expected value as text."""
    whole: dict[Any, tuple[Any, ...]] = {}
    appended: dict[Any, tuple[Any, ...]] = {}
    for operation in transaction.operations:
        f, key, value = operation
        end = appended.get(key, ())
        if f != READ:
            appended[key] = (*end, value)
        else:
            if key in whole and whole[key] + end != value:
                return operation, shown(whole[key] + end)
            if value[len(value) - len(end) :] != end or len(value) < len(end):
                return operation, f"[..., {shown(end)[1:]}"
            whole[key] = value
            appended.pop(key, None)
    return None


def future_reads(history: Observations) -> Iterator[Anomaly]:
    """Find future-read: an `ok` transaction read an element that it appended later."""
    for transaction in history.possible:
        if transaction.type == OK:
            read: dict[Any, set[Any]] = {}
            for f, key, value in transaction.operations:
                if f == READ:
                    read.setdefault(key, set()).update(value)
                elif value in read.get(key, ()):
                    yield Anomaly(
                        "future-read",
                        f"{transaction.words()} read {literal(value)} in {key_name(key)} before it appended it",
                        (transaction.number,),
                        {"key": plain_value(key), "value": plain_value(value)},
                    )
                    break
