"""Writes the outcome of a history's check as `check --model --json` prints it."""

from typing import Any

from fencepost.checkers.linearizability.analysis import Analysis
from fencepost.harness.results.checking.outcome import CheckOutcome


def outcome_to_data(outcome: CheckOutcome) -> dict[str, Any]:
    """Return the fields that every check has, and those of the search or of the anomaly checker."""
    summary = outcome.summary
    own = {} if outcome.analysis is None else outcome.analysis.to_json()
    if isinstance(outcome.analysis, Analysis):
        own["judged"] = outcome.analysis.operations
    elif outcome.analysis is not None:
        anomalies = own.pop("anomalies")
        own["violations"] = [anomaly for anomaly in anomalies if anomaly["allowed"] is None]
        own["allowed"] = [anomaly for anomaly in anomalies if anomaly["allowed"] is not None]
    common = {
        "verdict": outcome.verdict,
        "model": summary.model,
        "history": summary.history,
        "operations": summary.operations,
        "engine": summary.engine,
        "violations": own["violations"] if outcome.violations else [],
        "words": summary.words,
        "notes": summary.notes,
    }
    evidence = outcome.evidence
    return {
        **common,
        **{name: value for name, value in own.items() if name not in common},
        "claims": [outcome.claim.to_json()],
        "evidence": {**evidence.to_json(), "gaps": evidence.gaps},
        "elapsed_s": summary.elapsed_s,
    }
