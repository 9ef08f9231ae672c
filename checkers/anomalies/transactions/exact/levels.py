"""Decides the isolation levels that are still open after Elle's search for anomalies has found no violation.

That search misses cycles that depend on an order of writes that no read shows. `findings.incomplete` maps each
affected level to a text that says what was missed. The exact search (`refutation`) considers all orders of the
writes, and returns None if one fits, or else a proof that none does.

It decides the nine EXACT_LEVELS both ways. Any other level holds if one of these nine that implies it holds. If not,
the level stays undecided, and gets a gap.
"""

from fencepost.checkers.anomalies.transactions.analysis import AnalysisState
from fencepost.checkers.anomalies.transactions.completeness import UNORDERED, UNREAD
from fencepost.checkers.anomalies.transactions.consistency import (
    NO_PREFIX_ORDER,
    NO_SERIAL_ORDER,
    NO_SNAPSHOT_ORDER,
    PROCESS,
    REALTIME,
    forbidden,
    implying,
    models,
)
from fencepost.checkers.anomalies.transactions.exact.decision import refutation, simpler_proofs
from fencepost.checkers.anomalies.transactions.exact.explanation import explain_proof
from fencepost.checkers.anomalies.transactions.exact.problem import Level, Problem
from fencepost.checkers.anomalies.transactions.exact.proof import Proof
from fencepost.checkers.anomalies.transactions.exact.solver import SolverMissing

#: A `Level` is the anomaly that refutes it, and the order that it also respects: none, each process's, or real time.
#: Each level comes after those that it implies.
EXACT_LEVELS = {
    "prefix": Level(NO_PREFIX_ORDER, ""),
    "snapshot-isolation": Level(NO_SNAPSHOT_ORDER, ""),
    "serializable": Level(NO_SERIAL_ORDER, ""),
    "strong-session-prefix": Level(NO_PREFIX_ORDER, PROCESS),
    "strong-session-snapshot-isolation": Level(NO_SNAPSHOT_ORDER, PROCESS),
    "strong-session-serializable": Level(NO_SERIAL_ORDER, PROCESS),
    "strong-prefix": Level(NO_PREFIX_ORDER, REALTIME),
    "strong-snapshot-isolation": Level(NO_SNAPSHOT_ORDER, REALTIME),
    "strict-serializable": Level(NO_SERIAL_ORDER, REALTIME),
}
_WEAKER_MEANING = "--option exact=no accepts a history in which no anomaly was found, as Elle does"


def decide_levels(problem: Problem, findings: AnalysisState, *, lists: bool) -> None:
    """Remove what is decided from `findings.incomplete`, and record a violation or a gap for the rest.

    Raises Exhausted when the budget runs out.
    """
    # The exact search presumes that reads are repeatable and return committed values.
    presumed = forbidden(["read-committed"], ["internal"])
    unmet = next((anomaly.kind for anomaly in findings.anomalies if anomaly.kind in presumed), None)
    proofs: dict[str, Proof | None] = {}
    for name, missing in list(findings.incomplete.items()):
        undecided = f"the check of {name} is incomplete; not looked for: {missing}"
        if unmet:
            findings.evidence.gap(f"{undecided}. It needs a history without {unmet}; {_WEAKER_MEANING}")
            continue
        # If only unknown orders of writes could be missed, and this history has none, the first search was complete.
        if findings.has_searched_cycles and missing in (UNREAD, UNORDERED) and not problem.has_choices():
            del findings.incomplete[name]
            continue
        model = _deciding(name)
        try:
            if model not in proofs:
                proofs[model] = refutation(problem, EXACT_LEVELS[model], findings.budget.spend)
        except SolverMissing:
            findings.evidence.gap(
                f"{name} is undecided: the history leaves orders of writes open, and searching them needs a SAT "
                "solver; install it with pip install python-sat"
            )
            continue
        if (proof := proofs[model]) is None:
            del findings.incomplete[name]
        elif EXACT_LEVELS[model].kind in findings.forbidden:
            del findings.incomplete[name]
            _record(proof, findings, lists)
            return
        else:
            findings.evidence.gap(
                f"{undecided}. It would be valid if it were {model}, which it is not. Name a level whose check is "
                f"complete, such as read-committed, read-atomic or {model}; {_WEAKER_MEANING}"
            )


def _deciding(name: str) -> str:
    """Return the weakest exact level that implies a level, or that forbids an anomaly with its special cases."""
    if name in models():
        return next(model for model in EXACT_LEVELS if model in implying(name))
    return next(model for model in EXACT_LEVELS if forbidden((), [name]) <= forbidden([model]))


def _record(proof: Proof, findings: AnalysisState, lists: bool) -> None:
    """Record the violation at once, so that it is kept if the budget runs out while it is being reduced."""
    findings.anomalies.append(explain_proof(proof, lists=lists))
    for simpler in simpler_proofs(proof, findings.budget.spend):
        findings.anomalies[-1] = explain_proof(simpler, lists=lists)
