"""Checks a history for linearizability, part by part and within a budget.

Each part goes through up to three stages, and stops at the first that decides it:

1. A small part gets a *probe*: a search with little work.
2. A *near-linear* checker of the model decides many parts without a search.
3. A portfolio of searches takes turns on the rest, until they end or the budget does.

A counterexample gives `invalid`, and a part that is left undecided gives `unknown`.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Any, Literal, NamedTuple

from fencepost.checkers.core.budget import Budget, Exhausted, Unlimited, paced
from fencepost.checkers.core.decision import Evidence, decide
from fencepost.checkers.core.verdict import INVALID, UNKNOWN
from fencepost.checkers.linearizability import compiled
from fencepost.checkers.linearizability.analysis import Analysis, AnalysisDetails, Undecided
from fencepost.checkers.linearizability.contract import Contract, is_users
from fencepost.checkers.linearizability.counterexample import Counterexample
from fencepost.checkers.linearizability.evidence import evidence_of
from fencepost.checkers.linearizability.models.base import initial_state
from fencepost.checkers.linearizability.operation import Model, Operation, PartOutcome, Recorded
from fencepost.checkers.linearizability.search.explanation import build_counterexample
from fencepost.checkers.linearizability.search.interface import SearchStatus
from fencepost.checkers.linearizability.search.portfolio import PartSearch, Portfolio, SearchablePart, SearchEngine

#: A quick search (the probe) usually decides a part with fewer than `_SMALL_PART` operations. The probe may explore
#: `_PROBE_WORK` configurations per operation. Calls of the model take most of its time.
_SMALL_PART, _PROBE_WORK = 100, 32
#: In a long history, larger parts get a shorter probe if the model has small states. No limit can interrupt a probe.
_LONG_HISTORY, _LARGEST_PROBED, _LONG_PROBE_WORK = 50_000, 1_000_000, 8
#: The evidence of a finished search. It is built once, because checking a small history takes only microseconds.
_SEARCHED = Evidence({"histories": 1})

Engine = Literal["auto", "pure", "compiled"]


def linearizable(
    operations: Iterable[Operation],
    model: Model,
    *,
    per_key: bool = True,
    budget: Budget | None = None,
    engine: Engine = "auto",
    specialised: bool = True,
    require_evidence: bool | None = None,
) -> Analysis:
    """Check whether the operations are linearizable with respect to the model.

    per_key: check each part that the model's `partition` names separately. With False, the history is checked as one
        object; the model's states must then describe the whole object.
    budget: limits on work, time and memory. If one is exceeded, the verdict is `unknown`. None means no limit.
    engine: `compiled`, `pure` (plain Python), or `auto`, which uses the compiled engine if it was built.
    specialised: use the model's near-linear checker where it applies.
    require_evidence: the verdict for a history in which no result could have contradicted the model (see
        `evidence_of`). True gives `unknown`. False gives `valid`, as the definition of linearizability does. None
        means True for operations from `MODELS[name].read`, as in `fencepost check`, and False for other operations,
        because generated examples may be trivial.

    Raises ValueError if a hint of the model is wrong, if a model of your own changes a state in place, is not
    deterministic or returns an undeclared False or None, or if an operation returns before it is called.
    """
    given = operations if isinstance(operations, Sequence) else list(operations)
    if require_evidence is None:
        require_evidence = isinstance(given, Recorded)
    options = SearchOptions(per_key, budget or Unlimited(), search_engine(engine), specialised, require_evidence)
    return analyse(given, model, options)[0]


class SearchOptions(NamedTuple):
    """The options of `linearizable`, and `file_time` of a `Contract`."""

    per_key: bool
    budget: Budget
    engine: SearchEngine
    specialised: bool = True
    require_evidence: bool = False
    file_time: Callable[[int], Any] | None = None


def analyse(operations: Sequence[Operation], model: Model, options: SearchOptions) -> tuple[Analysis, Contract | None]:
    """Return the result of `linearizable`, and for a user's model the contract under which it was checked."""
    if not options.per_key and hasattr(model, "as_whole"):
        model, options = model.as_whole(), options._replace(per_key=True)
    if not is_users(model):
        return _search(operations, model, options, None), None
    contract = Contract(model, operations, options.file_time)

    def search() -> Analysis:
        analysis = _search(operations, contract.model, options, contract)
        for (
            part,
            counterexample,
        ) in analysis.counterexamples:  # after a mistaken rejection, it shows the wrong operation
            initial = initial_state(model, part) if options.per_key else model.init()
            contract.follow(initial, counterexample.linearization, Unlimited().spend)
        return analysis

    return contract.run(search), contract


def _search(given: Sequence[Operation], model: Model, options: SearchOptions, contract: Contract | None) -> Analysis:
    per_key, budget, chosen, specialised, require_evidence, _ = options
    left: list[SearchablePart] = []
    probes_all = chosen is compiled.ENGINE and len(given) > _LONG_HISTORY and getattr(model, "has_small_states", False)
    try:
        parts = chosen.parts(given, model, per_key, budget.spend, contract)
        for position, part in enumerate(paced(parts, budget.spend)):
            probe = chosen.probe(part, _PROBE_WORK * part.size) if part.size < _SMALL_PART else SearchStatus.RUNNING
            if probe is SearchStatus.REJECTED:
                # The verdict is known. The other parts and the counterexample are computed only if the caller asks.
                # A user's model must run while its contract is enforced.
                left += parts[position:]
                details = partial(_check_parts, parts, left, chosen, model, budget, specialised)
                return Analysis(INVALID, len(given), details if contract is None else details())
            if probes_all and _SMALL_PART <= part.size <= _LARGEST_PROBED:
                budget.spend(0)
                probe = chosen.probe(part, _LONG_PROBE_WORK * part.size)
            if probe is not SearchStatus.ACCEPTED:
                left.append(part)
        findings = _check_parts(parts, left, chosen, model, budget, specialised)
        if contract is not None and not findings.counterexamples and not findings.undecided:
            for part in parts:  # one that the model's `near_linear` has decided has no order, and used no cache
                contract.replay(
                    initial_state(model, part.key) if per_key else model.init(), part.order or (), budget.spend
                )
    except Exhausted as exhausted:
        undecided = Undecided(part=None, operations=len(given), placed=0, explored=0, reason=str(exhausted))
        return Analysis(UNKNOWN, len(given), AnalysisDetails([], [undecided], 0, chosen.name))
    evidence = Evidence(gaps=[findings.undecided[0].reason]) if findings.undecided else _SEARCHED
    if require_evidence and not findings.counterexamples and not findings.undecided:
        evidence = evidence_of(given, model, given.failed if isinstance(given, Recorded) else ())
        evidence.gap(*(given.gaps if isinstance(given, Recorded) else ()))
        findings.untested = "\n".join(evidence.gaps)
    return Analysis(decide(bool(findings.counterexamples), evidence), len(given), findings)


def search_engine(engine: Engine) -> SearchEngine:
    """Return the searches in C or in Python. Raises ValueError if `compiled` is asked for, but was not built."""
    is_compiled = engine == "compiled" or (engine == "auto" and compiled.is_wanted())
    if is_compiled and not compiled.is_available():
        raise ValueError("the compiled engine was not built here: install with a C compiler, or pass engine='pure'")
    return compiled.ENGINE if is_compiled else _pure_engine()


@cache
def _pure_engine() -> SearchEngine:
    from fencepost.checkers.linearizability.pure.engine import ENGINE

    return ENGINE


def _check_parts(
    parts: Sequence[SearchablePart],
    left: Sequence[SearchablePart],
    engine: SearchEngine,
    model: Model,
    budget: Budget,
    specialised: bool,
) -> AnalysisDetails:
    """Decide the parts that the probe left open: first with near-linear checkers, then with rounds of searches.

    Near-linear checkers run first even if the searches are compiled. They give up quickly on a history that they cannot
    decide. A history that they can decide has many states, and a search would call the model for each state.
    """
    near_linear = getattr(model, "near_linear", None) if specialised else None
    explored = sum([part.explored for part in parts])
    if not left:
        return AnalysisDetails([], [], explored, engine.name)
    if getattr(model, "has_small_states", False):
        # The orders of its crashed operations lead to few states, so the timely search would only repeat work.
        engine = engine._replace(strategies=tuple(way for way in engine.strategies if not way.min_crashed))
    portfolio = Portfolio(left, engine, budget)
    outcomes: dict[int, PartOutcome] = {}
    limit = ""
    try:
        budget.spend(explored)
        for place, task in enumerate(portfolio.tasks):
            budget.spend(0)
            outcome = None if near_linear is None else near_linear(task.part.operations, budget.spend)
            if outcome is not None:
                outcomes[place] = outcome
                if outcome.valid:
                    task.decided = SearchStatus.ACCEPTED
                else:
                    portfolio.mark_invalid()
        portfolio.close()
        while portfolio.open:
            portfolio.round()
    except Exhausted as exhausted:
        limit = str(exhausted)
    # If the budget did not run out, a part is undecided only because its searches were dropped to save memory.
    limit = limit or f"the memory limit of {budget.memory_bytes or 0:,} bytes"
    findings = AnalysisDetails([], [], explored, engine.name)
    engines: dict[str, None] = {}
    for place, task in enumerate(portfolio.tasks):
        found = outcomes.get(place)
        engines[engine.name if found is None else f"near-linear: {found.checker}"] = None
        _report(task, found, model, limit, findings)
    return replace(findings, engine=" + ".join(engines))


def _report(task: PartSearch, found: PartOutcome | None, model: Model, limit: str, findings: AnalysisDetails) -> None:
    """Add the result of one part to the findings. `found` is that of the near-linear checker, if it has decided.

    A search's counterexample is preferred, because it shows more. `task.by` is the search that decided, and
    `task.refuter` one that proved the part invalid without finding a linearization of the prefix.
    """
    part = task.part
    findings.explored += task.explored
    failed_search = task.by if task.decided is SearchStatus.REJECTED else task.refuter
    if found is not None and found.valid:
        return
    if failed_search is not None:
        counterexample = build_counterexample(failed_search.failure_point(), part.operations, model)
        findings.counterexamples.append(
            (part.key, replace(counterexample, related=() if found is None else found.operations))
        )
    elif found is not None:
        assert task.decided is not SearchStatus.ACCEPTED, f"{found.checker} and the search disagree: {found.reason}"
        findings.counterexamples.append((part.key, _contradiction(part.operations, found)))
    elif task.decided is not SearchStatus.ACCEPTED:
        findings.undecided.append(Undecided(part.key, part.size, task.placed, task.explored, limit))


def _contradiction(operations: Sequence[Operation], outcome: PartOutcome) -> Counterexample:
    """Turn the contradiction that a near-linear checker found into a counterexample at its last operation."""
    operation = outcome.operations[-1]
    end = operation.ret
    returned = sum(1 for other in operations if other.ret is not None and end is not None and other.ret < end)
    return Counterexample(operation, returned, (), (), (outcome.reason,), related=outcome.operations)
