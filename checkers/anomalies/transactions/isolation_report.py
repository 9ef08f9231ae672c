"""Builds the report: which anomalies the requested levels forbid, and which levels are ruled out.

An isolation level, also called a model, is defined by the kinds of anomaly that it forbids. The analysis has found
anomalies of any kind. Here those that no requested level forbids are marked as allowed, so that they do not affect the
verdict.

Example: a history with write skew (G2-item) is checked for snapshot isolation. The anomaly is listed as allowed, the
verdict is valid, and `serializable` is among the levels that are ruled out.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, fields, replace
from typing import Any

from fencepost.checkers.anomalies.report import CONTRADICTION, Anomaly, AnomalyReport, report
from fencepost.checkers.anomalies.transactions.analysis import AnalysisState
from fencepost.checkers.anomalies.transactions.consistency import (
    G_UPDATE,
    MISSED_OWN_WRITE,
    NO_ORDER,
    NO_PREFIX_ORDER,
    NON_PREFIX,
    VARIANTS,
    VISIBILITY,
    canonical,
    forbidden,
    implied,
    impossible,
    weakest,
)
from fencepost.checkers.core.verdict import VALID

#: The level that histories are checked against unless another is requested.
DEFAULT_MODELS = ("strict-serializable",)
_POSTGRESQL = (
    "PostgreSQL's REPEATABLE READ is snapshot isolation (--level snapshot-isolation), which allows write skew; "
    "repeatable-read is Adya's level, which does not"
)
_SPECIAL = (
    *VISIBILITY,
    MISSED_OWN_WRITE,
    NON_PREFIX,
    G_UPDATE,
    *[kind + variant for kind in NO_ORDER for variant in VARIANTS],
)


@dataclass(slots=True)
class IsolationReport(AnomalyReport):
    """A report on transactions.

    incomplete: level -> what its check does not look for, for each requested level that was not decided.
    levels: those that were asked for.
    """

    incomplete: dict[str, str] = field(default_factory=dict)
    levels: tuple[str, ...] = ()

    def _conclusion(self) -> list[str]:
        if broken := [level for level in self.levels if forbidden([level]).intersection(self.kinds)]:
            return [f"so this is not {' and not '.join(broken)}"]
        if self.anomalies and self.verdict == VALID:
            return [f"so nothing here violates {' or '.join(self.levels)}"]
        return []

    def to_json(self) -> dict[str, Any]:
        """Return the report as plain data."""
        return {
            **AnomalyReport.to_json(self),
            "incomplete": dict(self.incomplete),
            "levels": list(self.levels),
            "engine": self.engine,
        }


def isolation_report(
    findings: AnalysisState, models: Sequence[str], also: Sequence[str], *, exact: bool
) -> IsolationReport:
    """Build the report. An anomaly is allowed unless one of the `models` forbids it or `also` names it.

    exact: whether an incomplete check prevents VALID.
    """
    unchecked = [model for model in models if not forbidden([model])] + [
        anomaly for anomaly in also if not forbidden((), [anomaly])
    ]
    if unchecked or not findings.forbidden:
        findings.evidence.gap(
            f"{' and '.join(unchecked) or 'an empty list of levels'} cannot be checked on transactions: name an "
            "isolation level, such as --level strong-session-causal, serializable or strict-serializable"
        )
    permits = f"{' and '.join(map(canonical, models))} does not forbid it"
    if not forbidden(models):
        permits = "no level that can be checked was named"
    # These kinds are forbidden special cases of an allowed kind. Listing the same cycle as allowed would mislead.
    special = {anomaly.kind for anomaly in findings.anomalies}.intersection(_SPECIAL)
    if any(kind.startswith(NO_PREFIX_ORDER) for kind in special):
        special.add("G-single")
    general = set[str]().union(*map(implied, sorted(special))) - findings.forbidden
    found = [
        anomaly if anomaly.kind in findings.forbidden else _allowed(anomaly, permits)
        for anomaly in findings.anomalies
        if anomaly.kind not in general
    ]
    incomplete = {} if findings.violated else findings.incomplete
    limits = [f"the check of {level} is incomplete; not looked for: {missing}" for level, missing in incomplete.items()]
    if exact:
        if not findings.evidence.gaps:  # otherwise a gap says already why the check did not finish
            findings.evidence.gap(*limits)
        limits = []
    plain = report(found, notes=[*findings.notes, *limits], evidence=findings.evidence)
    result = IsolationReport(**{part.name: getattr(plain, part.name) for part in fields(plain)}, incomplete=incomplete)
    result.impossible_models = impossible(sorted(result.counts))
    result.weakest_impossible = weakest(result.impossible_models)
    result.levels = tuple(dict.fromkeys(map(canonical, models)))
    if _turns_on_the_name(result):
        result.notes.append(_POSTGRESQL)
    return result


def _allowed(anomaly: Anomaly, why: str) -> Anomaly:
    """Return a copy of the anomaly that is marked as allowed.

    A cycle contradicts only a level that forbids it.
    """
    return replace(anomaly, allowed=why, message=anomaly.message.replace(CONTRADICTION, ": a cycle."))


def _turns_on_the_name(result: IsolationReport) -> bool:
    """Whether it matters which of the two meanings of repeatable read the user has in mind."""
    meanings = {"repeatable-read", "snapshot-isolation"}
    return meanings.intersection(result.impossible_models) == {"repeatable-read"} and not meanings.isdisjoint(
        result.levels
    )
