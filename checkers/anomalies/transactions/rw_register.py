"""Checks transactions that read and write registers: Elle's rw-register.

Written values are unique per key, so every read identifies its writer. The version order is only partly known (see
`register_versions`), so the search for cycles misses some anomalies. `weak_levels` and `exact` decide the levels
nevertheless.

With `implied_keys`, which the command line sets, the analysis assumes what the requested models imply. For example, a
strictly serializable database has linearizable keys. If an anomaly follows from that, the database is not strictly
serializable. Source: Kingsbury and Alvaro, *Elle* (VLDB 2020), and elle.rw-register.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.analysis import AnalysisState, metered
from fencepost.checkers.anomalies.transactions.columns import LEVELS, Columns, Counts, NotCoveredError, is_chosen
from fencepost.checkers.anomalies.transactions.completeness import not_looked_for
from fencepost.checkers.anomalies.transactions.consistency import (
    NO_PREFIX_ORDER,
    PROCESS,
    REALTIME,
    canonical,
    forbidden,
    implying,
    weakest,
)
from fencepost.checkers.anomalies.transactions.evidence import counted
from fencepost.checkers.anomalies.transactions.exact.levels import decide_levels
from fencepost.checkers.anomalies.transactions.exact.problem import KnownOrders, problem_of
from fencepost.checkers.anomalies.transactions.graph import WR, WW, DependencyGraph, EdgeReason
from fencepost.checkers.anomalies.transactions.isolation_report import DEFAULT_MODELS, IsolationReport, isolation_report
from fencepost.checkers.anomalies.transactions.observations import (
    INITIAL,
    Observations,
    aborted_reads,
    intermediate_reads,
    lost_updates,
    missed_own_writes,
)
from fencepost.checkers.anomalies.transactions.observed import Observed
from fencepost.checkers.anomalies.transactions.register_versions import VersionOrders, cyclic_versions
from fencepost.checkers.anomalies.transactions.transaction import READ, Transaction, shown, transactions
from fencepost.checkers.anomalies.transactions.weak_levels import check_weak_levels
from fencepost.checkers.core.budget import Budget, Exhausted, Unlimited, paced
from fencepost.checkers.linearizability.check import Engine
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.event import OK
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import key_name

#: Assumption about the order of versions -> the weakest model that implies it.
_IMPLIED_BY = {
    "wfr-keys": "serializable",
    "sequential-keys": "strong-session-serializable",
    "linearizable-keys": "strict-serializable",
}
_PROMISES = {
    "wfr-keys": "a transaction's write of a key is later than the version that it read",
    "sequential-keys": "each process sees the versions of a key in order",
    "linearizable-keys": "the versions of each key follow each other in real time",
}
#: In a history with more transactions, only what decides the verdict is looked for.
LONG_HISTORY = 20_000
_ONLY_THE_VERDICT = (
    "the history is long, so only what decides the verdict was looked for; --option "
    "all_anomalies lists further anomalies, including allowed ones"
)
#: The number of transactions up to which options are proposed. That takes four more searches.
_MOST_FOR_PROPOSALS = 2_000


def analyse(
    calls: Iterable[Call],
    *,
    consistency_models: Sequence[str] = DEFAULT_MODELS,
    anomalies: Sequence[str] = (),
    wfr_keys: bool = False,
    sequential_keys: bool = False,
    linearizable_keys: bool = False,
    implied_keys: bool = False,
    budget: Budget | None = None,
    transaction_order: Sequence[str] = (),
    initial: Any = None,
    exact: bool = True,
    all_anomalies: bool = False,
    engine: Engine = "auto",
) -> IsolationReport:
    """Find the anomalies of a history of register transactions.

    consistency_models: the levels to check. Anomalies that none of them forbids are allowed.
    anomalies: further anomalies that count.
    wfr_keys, sequential_keys, linearizable_keys: per-key guarantees of the database, used to order versions. An
    assumption that the database does not guarantee causes false alarms.
    implied_keys: assume the per-key guarantees that the models imply. A contradiction counts against the models.
    budget: the limit on the work; None for no limit.
    transaction_order: the name of a numeric field of completions that gives the database's commit order.
    initial: the value of every key before its first write.
    exact: False skips the exact search, and accepts a history in which no anomaly was found, as Elle does.
    all_anomalies: also in a long history, look for anomalies that the verdict does not depend on.
    engine: `auto` gives the weak levels of a long history to the compiled kernel, and `compiled` those of any.

    The verdict is `unknown` if the history is not enough evidence (see `evidence`), a value was written to one key
    twice, the check of a level is incomplete, or the budget ran out before the requested checks finished. Raises
    HistoryError for a micro-operation that is neither a write nor a read, and InputError for an unknown model or
    anomaly.
    """
    findings = AnalysisState(forbidden(consistency_models, anomalies), budget or Unlimited())
    findings.incomplete = not_looked_for(consistency_models, anomalies, lists=False)
    chosen = zip(_IMPLIED_BY, (wfr_keys, sequential_keys, linearizable_keys), strict=True)
    requested = [name for name, is_requested in chosen if is_requested]
    implied = [name for name in _implied_by(consistency_models) if implied_keys and name not in requested]
    contradicted = None
    with findings.within_budget():
        field = transaction_order if isinstance(transaction_order, str) else ",".join(transaction_order)
        found, is_assumed = transactions(metered(calls, findings.budget), "w", field), bool(requested or field)
        if not (is_assumed or all_anomalies or anomalies):
            with suppress(NotCoveredError):
                return KernelCheck(consistency_models, initial, engine, findings.budget).of_transactions(found)
        history = _observations(found, hashable(initial))
        # A long history without assumptions first gets the cheaper check. Otherwise search for cycles, and then, for
        # the levels that this leaves open (`findings.incomplete`), through all orders of the writes.
        is_short = all_anomalies or len(history.possible) <= LONG_HISTORY
        if findings.admit(history) and (is_short or is_assumed or not _decide_directly(history, findings, exact)):
            contradicted = _search_with_implied(history, requested, implied, findings)
            if not findings.violated:
                known = _orders(history, requested, findings).following_writers() if is_assumed else {}
                _decide(Observed(history, findings.budget.spend), known, findings, exact)
            if not findings.violated and (all_anomalies or len(history.possible) <= _MOST_FOR_PROPOSALS):
                findings.notes += _proposals(history, [*requested, *implied], findings)
    if contradicted is None:
        return isolation_report(findings, consistency_models, anomalies, exact=exact)
    return _under_assumption(contradicted, findings, consistency_models, anomalies, exact)


def _implied_by(levels: Sequence[str]) -> list[str]:
    """Return the assumptions about the order of versions that one of these levels implies."""
    return [name for name, model in _IMPLIED_BY.items() if any(canonical(level) in implying(model) for level in levels)]


def _under_assumption(
    contradicted: str, findings: AnalysisState, consistency_models: Sequence[str], anomalies: Sequence[str], exact: bool
) -> IsolationReport:
    """Build the report for anomalies that count only under an implied assumption."""
    model = _IMPLIED_BY[contradicted]
    findings.notes.append(f"the anomalies rest on an assumption that {model} implies: {_PROMISES[contradicted]}")
    report = isolation_report(findings, consistency_models, anomalies, exact=exact)
    # The anomalies say nothing about a level that does not imply the assumption.
    report.impossible_models = [level for level in report.impossible_models if level in implying(model)]
    report.weakest_impossible = weakest(report.impossible_models)
    return report


class KernelCheck:
    """Decides a weak level with the compiled kernel. Fill `columns`, and call `finish` and `report`.

    The constructor and the methods raise NotCoveredError if `analyse` must do the work in Python.
    """

    def __init__(self, levels: Sequence[str], initial: Any, engine: Engine, budget: Budget) -> None:
        self._levels, self._initial, self._engine = levels, hashable(initial), engine
        self._findings = AnalysisState(kinds := forbidden(levels), budget)
        #: The anomalies to look for, with special cases first.
        self._kinds = [kind for kind in LEVELS.values() if kind in kinds]
        is_weak = all(canonical(level) in LEVELS for level in levels) and any(
            forbidden([level]) == kinds for level in levels
        )
        if not (is_weak and is_chosen(engine)):
            raise NotCoveredError
        self.columns = Columns(budget.spend)

    def of_transactions(self, found: Sequence[Transaction]) -> IsolationReport:
        """Return the report for transactions that are parsed already."""
        self._require_long(len(found))
        for finding in paced(found, self._findings.budget.spend):
            if finding.mismatch:
                raise NotCoveredError
            self.columns.add(finding.number, finding.process, finding.type, finding.operations)
        self.finish()
        return self.report()

    def finish(self) -> Counts:
        """End the history. Raises Exhausted."""
        counts = self.columns.finish(self._initial, are_reads_repeatable="internal" in self._findings.forbidden)
        self._require_long(counts.transactions - counts.failed)
        self._findings.evidence = counted(counts.reads, counts.observing, counts.empty)
        if counts.transactions - counts.failed > LONG_HISTORY:
            self._findings.notes.append(_ONLY_THE_VERDICT)
        return counts

    def report(self) -> IsolationReport:
        """Decide the level. The most general anomaly comes first, so that one check is enough for a valid history."""
        with self._findings.within_budget():
            if not self._explain_suspects() and self._has(self._kinds[-1]):
                shown = {anomaly.kind for anomaly in self._findings.anomalies}
                for special in self._kinds[:-1]:
                    if special in shown or self._has(special):
                        break
        return replace(isolation_report(self._findings, self._levels, (), exact=True), engine="compiled")

    def _require_long(self, transactions: int) -> None:
        """Raise NotCoveredError for a short history, unless the compiled engine was requested.

        For a short history, Python also lists the anomalies that are allowed.
        """
        if self._engine != "compiled" and transactions <= LONG_HISTORY:
            raise NotCoveredError

    def _has(self, kind: str) -> bool:
        self.columns.look_for(kind)
        return self._explain_suspects()

    def _explain_suspects(self) -> bool:
        """Replace the anomalies by those among the suspects. Return whether there are suspects."""
        if not (suspects := self.columns.suspects()):
            return False
        own = AnalysisState(self._findings.forbidden, self._findings.budget)
        try:
            _decide_directly(_observations(suspects, self._initial), own, exact=True)
        finally:
            self._findings.anomalies = own.anomalies or self._findings.anomalies
        if not own.violated:
            raise RuntimeError("the kernel's suspects have no anomaly")
        return True


def _observations(found: list[Transaction], initial: Any) -> Observations:
    return Observations(found, lambda value: () if value == initial else (value,), initial)


def _decide_directly(history: Observations, findings: AnalysisState, exact: bool) -> bool:
    """Try to reach the verdict without the version order, which costs the most. Return whether that succeeded.

    Without assumptions, its edges show nothing that the weak levels and the exact search do not.
    """
    if findings.incomplete and not exact:
        return False
    direct = AnalysisState(findings.forbidden, findings.budget, incomplete=dict(findings.incomplete))
    try:
        direct.add(
            anomaly.in_one_line() for found in _direct_anomalies(history, findings.forbidden) for anomaly in found
        )
        if not direct.violated:
            seen = Observed(history, direct.budget.spend)
            if _may_have_cycles(seen, direct.forbidden):
                direct.search(history, _reads_graph(history, direct.budget), (), wording)
                direct.has_searched_cycles = False  # the graph lacks the ww and rw edges
            _decide(seen, {}, direct, exact)
    finally:  # a violation is kept if the budget runs out
        findings.anomalies = [anomaly for anomaly in direct.anomalies if anomaly.kind in direct.forbidden]
    if direct.evidence.gaps and not direct.violated:
        return False
    findings.incomplete = {}
    findings.notes.append(_ONLY_THE_VERDICT)
    return True


def _may_have_cycles(seen: Observed, kinds: set[str]) -> bool:
    """Whether a forbidden cycle of reads-from, process and real-time edges (G1c) needs a search of the graph.

    It does if real time counts and the exact search will not check it, or if a topological sort fails.
    """
    if "G0" + REALTIME in kinds and NO_PREFIX_ORDER + REALTIME not in kinds:
        return True
    return not seen.order(sessions=any(kind.endswith(PROCESS) for kind in kinds))


def _direct_anomalies(history: Observations, kinds: set[str]) -> list[Iterator[Anomaly]]:
    return [
        aborted_reads(history),
        intermediate_reads(history),
        internal_inconsistencies(history),
        missed_own_writes(history, kinds),
        future_reads(history),
        lost_updates(history),
    ]


def _decide(seen: Observed, known: KnownOrders, findings: AnalysisState, exact: bool) -> None:
    """Decide the levels that the search for cycles leaves open."""
    check_weak_levels(seen, findings, findings.forbidden)
    if exact and findings.incomplete and not findings.violated:
        decide_levels(problem_of(seen, known, findings.budget.spend), findings, lists=False)


def _search_with_implied(
    history: Observations, requested: Sequence[str], implied: Sequence[str], findings: AnalysisState
) -> str | None:
    """Record the anomalies. If they count only under an implied assumption, return that assumption."""
    with_all = AnalysisState(findings.forbidden, findings.budget)
    # Fewer assumptions give fewer edges, so that one search is enough for a history without anomalies.
    if implied and not _search(history, [*requested, *implied], with_all).anomalies:
        findings.has_searched_cycles = True
        return None
    if _search(history, requested, findings).violated or not with_all.violated:
        return None
    for number, name in enumerate(implied[:-1], 1):  # report the weakest model that is contradicted
        with_some = _search(
            history, [*requested, *implied[:number]], AnalysisState(findings.forbidden, findings.budget)
        )
        if with_some.violated:
            findings.anomalies = with_some.anomalies
            return name
    findings.anomalies = with_all.anomalies
    return implied[-1]


def _proposals(history: Observations, assumed: Sequence[str], findings: AnalysisState) -> list[str]:
    """Return notes that name the further assumptions under which the history would be invalid.

    The verdict does not depend on them, so an exhausted budget gives a note, not a gap.
    """

    def is_invalid_with(*further: str) -> bool:
        return _search(history, [*assumed, *further], AnalysisState(findings.forbidden, findings.budget)).violated

    open_ = [name for name in _IMPLIED_BY if name not in assumed]
    try:
        if not open_ or not is_invalid_with(*open_):
            return []
        deciding = [name for name in open_ if is_invalid_with(name)]
    except Exhausted as exhausted:
        return [f"further options might make it invalid; that search did not finish within {exhausted}"]
    return [
        f"with --option {name.replace('-', '_')} this is invalid: use it if the database promises that "
        f"{_PROMISES[name]}"
        for name in deciding
    ] or [
        f"with {' and '.join('--option ' + name.replace('-', '_') for name in open_)} this is invalid: use them if the "
        f"database promises that {' and '.join(_PROMISES[name] for name in open_)}"
    ]


def _search(history: Observations, assumptions: Sequence[str], findings: AnalysisState) -> AnalysisState:
    """Add the anomalies that follow from these version-order assumptions, and return `findings`."""
    orders = _orders(history, assumptions, findings)
    direct = [cyclic_versions(orders), *_direct_anomalies(history, findings.forbidden)]
    findings.search(history, _graph(orders, findings.budget), direct, wording)
    return findings


def _orders(history: Observations, assumptions: Sequence[str], findings: AnalysisState) -> VersionOrders:
    return VersionOrders(history, dict.fromkeys(assumptions, True), findings.budget.spend)


def _reads_graph(history: Observations, budget: Budget) -> DependencyGraph:
    """Build the graph with the wr edges. A read of an intermediate version has none: it is a G1b."""
    graph = DependencyGraph(history.possible, budget.spend)
    for node, key, value, source in paced(history.reads, budget.spend):
        if source is not None and source != INITIAL and value not in history.intermediate.get(key, ()):
            graph.link(source, node, WR, EdgeReason(key, value))
    return graph


def _graph(orders: VersionOrders, budget: Budget) -> DependencyGraph:
    """Build the graph with the wr edges, and the ww and rw edges that the known version order gives."""
    graph = _reads_graph(orders.history, budget)
    readers: dict[Any, dict[Any, list[int]]] = {}
    writers: dict[Any, dict[Any, int]] = {}
    for node, accesses in enumerate(orders.accesses):
        for key, access in accesses.items():
            if access.reads:
                readers.setdefault(key, {}).setdefault(access.first_read, []).append(node)
            if access.writes:
                writers.setdefault(key, {})[access.last_written] = node
    for key, later in metered(orders.later.items(), budget):
        _link_versions(graph, key, later, writers.get(key, {}), readers.get(key, {}), orders.history.initial)
    return graph


def _link_versions(
    graph: DependencyGraph,
    key: Any,
    later: dict[Any, dict[Any, str]],
    writers: dict[Any, int],
    readers: dict[Any, list[int]],
    initial: Any,
) -> None:
    """Add the ww and rw edges of one key.

    Readers of the initial state need edges only to the first version of each chain of writes. The ww edges continue
    from there.
    """
    follows_written = {following for version in later if version in writers for following in later[version]}
    for version, following_versions in later.items():
        overwriters: dict[int, EdgeReason] = {}
        for following, because in following_versions.items():
            node = writers.get(following)
            if node is None or (version == initial and following in follows_written):
                continue
            overwriters[node] = evidence = EdgeReason(key, version, following, because)
            if version in writers:
                graph.link(writers[version], node, WW, evidence)
        if version in readers:
            graph.link_overwriters(readers[version], overwriters)


def wording(kind: int, evidence: EdgeReason, before: str, after: str) -> str:
    """Explain a data edge between register transactions."""
    key, value, following, because = evidence
    later = because or "a later version"
    if kind == WW:
        return f"{before} wrote {key_name(key)} = {shown(value)} and {after} wrote {shown(following)}, {later}"
    if kind == WR:
        return f"{after} read {key_name(key)} = {shown(value)}, which {before} had written"
    return f"{before} read {key_name(key)} = {shown(value)}, which {after} overwrote with {shown(following)}, {later}"


def internal_inconsistencies(history: Observations) -> Iterator[Anomaly]:
    """Find internal: a read of an `ok` transaction differs from its own last read or write of the key."""
    for transaction in history.revisiting:
        if transaction.type == OK:
            state: dict[Any, Any] = {}
            for f, key, value in transaction.operations:
                if f == READ and state.get(key, value) != value:
                    yield Anomaly(
                        "internal",
                        f"{transaction.words()} read {key_name(key)} = {shown(value)}, but had read or written "
                        f"{shown(state[key])} just before",
                        (transaction.number,),
                        {"key": plain_value(key), "value": plain_value(value), "expected": plain_value(state[key])},
                    )
                    break
                state[key] = value


def future_reads(history: Observations) -> Iterator[Anomaly]:
    """Find future-read: an `ok` transaction read a value that it wrote later."""
    for transaction in history.revisiting:
        if transaction.type == OK:
            read: dict[Any, set[Any]] = {}
            for f, key, value in transaction.operations:
                if f == READ:
                    read.setdefault(key, set()).add(value)
                elif value in read.get(key, ()):
                    yield Anomaly(
                        "future-read",
                        f"{transaction.words()} read {key_name(key)} = {shown(value)} before it wrote it",
                        (transaction.number,),
                        {"key": plain_value(key), "value": plain_value(value)},
                    )
                    break
