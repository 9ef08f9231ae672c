"""From findings to a report: which anomalies the requested levels forbid, and which levels are ruled out."""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.checkers.anomaly_report import AnomalyReport, report
from fencepost.checkers.transactions.analysis import Findings
from fencepost.checkers.transactions.consistency import forbidden, impossible, weakest

#: The level that histories are checked against unless another is requested.
DEFAULT_MODELS = ("strict-serializable",)


def conclude(findings: Findings, models: Sequence[str], also: Sequence[str]) -> AnomalyReport:
    """The report: anomalies that none of the models (nor `also`, which names anomalies) forbids are allowed."""
    unchecked = [model for model in models if not forbidden([model])] + [
        anomaly for anomaly in also if not forbidden((), [anomaly])]
    if unchecked or not findings.forbidden:
        findings.evidence.gap(
            f"of {' and '.join(unchecked) or 'nothing'} transactions give no evidence: it was not checked; "
            "docs/reference/isolation-levels.md lists the levels that are")
    permits = f"{' and '.join(models) or 'nothing that was asked for'} does not forbid it"
    found = [
        anomaly if anomaly.kind in findings.forbidden else replace(anomaly, allowed=permits)
        for anomaly in findings.anomalies]
    result = report(found, notes=findings.notes, evidence=findings.evidence)
    result.impossible_models = impossible(sorted(result.counts))
    result.weakest_impossible = weakest(result.impossible_models)
    return result
