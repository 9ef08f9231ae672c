"""Judging a history: its parts one by one, within a budget, with a counterexample."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Literal

from fencepost.checkers.core.budget import Budget, Exhausted, Unlimited
from fencepost.checkers.core.decision import Evidence, decide
from fencepost.checkers.core.findings import INVALID, UNKNOWN
from fencepost.checkers.core.pace import paced
from fencepost.checkers.linearizability import compiled
from fencepost.checkers.linearizability.analysis import Analysis, AnalysisDetails, Undecided
from fencepost.checkers.linearizability.counterexample import Counterexample
from fencepost.checkers.linearizability.evidence import evidence_of
from fencepost.checkers.linearizability.operation import Model, Operation, PartOutcome, Recorded
from fencepost.checkers.linearizability.pure import engine as pure
from fencepost.checkers.linearizability.search.explanation import build_counterexample
from fencepost.checkers.linearizability.search.interface import Progress
from fencepost.checkers.linearizability.search.portfolio import PartSearch, Portfolio, SearchablePart, SearchEngine

#: A part with fewer operations is mostly decided before anything else has read it: so much work for each of them is
#: done first. Asking the model is most of it.
_SMALL_PART, _PROBE_WORK = 100, 32
#: The evidence of a finished search where no more is required. Made once, because a small history takes microseconds.
_SEARCHED = Evidence({"histories": 1})

Engine = Literal["auto", "pure", "compiled"]


def linearizable(
    operations: Iterable[Operation], model: Model, *, per_key: bool = True, budget: Budget | None = None,
    engine: Engine = "auto", specialised: bool = True, prunings: object = None, require_evidence: bool | None = None,
) -> Analysis:
    """Whether the operations are linearizable with respect to the model.

    per_key: judge the parts that the model names (`partition`) one by one; False judges the object as one whole, for
        a model whose states hold all of it.
    budget: limits of work, time and memory; beyond them the verdict is `unknown`. None: no limit.
    engine: `compiled`, `pure` (plain Python), or the compiled one where it was built.
    specialised: let the model's near-linear checker decide where it can.
    prunings: of no effect any more; each costs less than it spares.
    require_evidence: a history in which no answer could have contradicted the model (see `evidence_of`) is `unknown`.
        False: it is `valid`, as by the definition of linearizability. None: True for what `MODELS[name].read` gave, as
        in `fencepost check`, and False for other operations, because generated examples may be trivial.
    Raises ValueError when one of the model's hints is wrong, or when an operation returns before it is called.
    """
    budget = budget or Unlimited()
    if not per_key and hasattr(model, "as_whole"):
        model, per_key = model.as_whole(), True
    given = operations if isinstance(operations, Sequence) else list(operations)
    is_compiled = engine == "compiled" or (engine == "auto" and compiled.is_wanted())
    if is_compiled and not compiled.is_available():
        raise ValueError("the compiled engine was not built here: install with a C compiler, or ask for engine='pure'")
    chosen = compiled.ENGINE if is_compiled else pure.ENGINE
    left: list[SearchablePart] = []
    try:
        parts = chosen.parts(given, model, per_key, budget.spend)
        for place, part in enumerate(paced(parts, budget.spend)):
            probe = chosen.probe(part, _PROBE_WORK * part.size) if part.size < _SMALL_PART else Progress.RUNNING
            if probe is Progress.REJECTED:
                left += parts[place:]
                return Analysis(
                    INVALID, len(given), partial(_check_parts, parts, left, chosen, model, budget, specialised))
            if probe is not Progress.ACCEPTED:
                left.append(part)
    except Exhausted as exhausted:
        undecided = Undecided(None, len(given), 0, 0, str(exhausted))
        return Analysis(UNKNOWN, len(given), AnalysisDetails([], [undecided], 0, chosen.name))
    findings = _check_parts(parts, left, chosen, model, budget, specialised)
    evidence = Evidence(gaps=[findings.undecided[0].reason]) if findings.undecided else _SEARCHED
    if require_evidence is None:
        require_evidence = isinstance(given, Recorded)
    if require_evidence and not findings.deaths and not findings.undecided:
        evidence = evidence_of(given, model, given.failed if isinstance(given, Recorded) else ())
        findings.untested = "".join(evidence.gaps)
    return Analysis(decide(bool(findings.deaths), evidence), len(given), findings)


def _check_parts(
    parts: Sequence[SearchablePart], left: Sequence[SearchablePart], engine: SearchEngine, model: Model, budget: Budget,
    specialised: bool,
) -> AnalysisDetails:
    """Of what the glance left, near-linear checkers first, and then the searches, round by round.

    Near-linear checkers come before the searches even where these are compiled: what they do not decide they mostly
    give up at once, and what they do decide has many states, all of which a search would have to ask the model for.
    """
    near_linear = getattr(model, "near_linear", None) if specialised else None
    explored = sum([part.explored for part in parts])
    if not left:
        return AnalysisDetails([], [], explored, engine.name)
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
                    task.decided = Progress.ACCEPTED
                else:
                    portfolio.refuse()
        portfolio.close()
        while portfolio.open:
            portfolio.round()
    except Exhausted as exhausted:
        limit = str(exhausted)
    limit = limit or f"the memory limit of {budget.memory_bytes or 0:,} bytes"
    findings = AnalysisDetails([], [], explored, engine.name)
    engines: dict[str, None] = {}
    for place, task in enumerate(portfolio.tasks):
        found = outcomes.get(place)
        engines[engine.name if found is None else f"near-linear: {found.checker}"] = None
        _report(task, found, model, limit, findings)
    return replace(findings, engine=" + ".join(engines))


def _report(task: PartSearch, found: PartOutcome | None, model: Model, limit: str, findings: AnalysisDetails) -> None:
    part = task.part
    findings.explored += task.explored
    died = task.by if task.decided is Progress.REJECTED else task.refuter
    if found is not None and found.valid:
        return
    if died is not None:
        counterexample = build_counterexample(died.failure_point(), part.operations, model)
        findings.deaths.append((part.key, replace(counterexample, related=() if found is None else found.operations)))
    elif found is not None:
        assert task.decided is not Progress.ACCEPTED, f"{found.checker} and the search disagree: {found.reason}"
        findings.deaths.append((part.key, _contradiction(part.operations, found)))
    elif task.decided is not Progress.ACCEPTED:
        findings.undecided.append(Undecided(part.key, part.size, task.placed, task.explored, limit))


def _contradiction(operations: Sequence[Operation], outcome: PartOutcome) -> Counterexample:
    """What a near-linear checker found, told as the death of its last operation."""
    operation = outcome.operations[-1]
    end = operation.ret
    returned = sum(1 for other in operations if other.ret is not None and end is not None and other.ret < end)
    return Counterexample(operation, returned, (), (), (outcome.reason,), related=outcome.operations)
