"""The result of one seed of a campaign.

It is small enough to be sent between processes, and is stored as one line of the campaign's journal, from which an
interrupted campaign resumes. A branch is a copy of the seed's run with one more fault.
"""

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, Self

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.notes import note_from_data, note_to_data
from fencepost.checkers.core.verdict import UNKNOWN, Verdict
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.results.analysis.baseline.comparison import Figures
from fencepost.harness.results.analysis.baseline.measures import Measure
from fencepost.harness.results.analysis.coverage import Coverage
from fencepost.harness.results.analysis.outages.measurement import Outage
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.violations.order import lowest_first
from fencepost.harness.results.violations.reported import ReportedLoss, ReportedViolation
from fencepost.harness.runtime.text.details import Detail, DetailKind
from fencepost.harness.search.branching.counts import BranchCounts
from fencepost.histories.overridden_settings import OverriddenSetting

if TYPE_CHECKING:
    from fencepost.harness.results.runs.report import RunReport
    from fencepost.harness.results.runs.result import RunResult
    from fencepost.harness.spec.run_spec import RunSpec

#: The kind of a gap, and that of the claim which it leaves open.
ReasonKind = tuple[GapKind, ClaimKind | None]


@dataclass(slots=True)
class SeedOutcome:
    """The result of one case, such as a seed, as a worker sends it to the parent.

    seed: of a named case, its number in the campaign.
    case: its name; None for a seed.
    digest: the hash of the run's history.
    excused: the losses by design, which Kafka allows with these settings and faults.
    away: the downtime that the clients saw.
    gaps: why the verdict cannot be `valid`, for example because no fault was injected.
    claims: what the run was to show, and how far it has.
    notes: what the run did not test, a line each.
    faults: the run's schedule, if the campaign tests something other than the model, such as a program. That system
        under test (the campaign's subject) chooses the format.
    branches: those that were tried. If one has failed, the verdict, violations, claims and directory are its own.
    refusals: how often each fencing check of the run refused something, also in branches.
    unstored: why the run or its report could not be stored, or None.
    spec: the complete spec of a failure that could not be stored, so that it can still be shrunk.
    result, branch: the seed's run and its failed branch, until they are stored. The parent stores for a remote worker.
    replay: the command that repeats the stored run, if that is not `fencepost replay`.
    details: further lines about its violations.
    extra: JSON data of the campaign's subject.
    private: the run's whole report, for storing `result` or for the campaign's subject.
        It is not written to the journal, because it may hold the user's records.
    figures: with a plugin's change, the measures of its baseline and of its own run.
    much_worse: as in the header of its history.
    kafka_probes: with --kafka-coverage, JaCoCo's probes of its own run, by class.
    wall_seconds: how long a run in real time took.
    text: the result of `to_json`, if a remote worker has spared the parent that work.
    """

    seed: int
    verdict: Final[Verdict]
    digest: str = ""
    violations: list[ReportedViolation] = field(default_factory=list)
    excused: Sequence[ReportedLoss] = ()
    coverage: Coverage = field(default_factory=Coverage)
    run_directory: str | None = None
    gaps: list[Gap] = field(default_factory=list)
    cpu_seconds: float = 0.0
    kernel_events: int = 0
    virtual_us: int = 0
    faults: str | None = None
    unstored: str | None = None
    spec: RunSpec | None = None
    away: OutageStats = field(default_factory=OutageStats)
    result: RunResult | None = None
    notes: list[str] = field(default_factory=list)
    details: list[Detail] = field(default_factory=list)
    extra: dict[str, Any] = field(default_factory=dict)
    wall_seconds: float = 0.0
    replay: str | None = None
    claims: list[Claim] = field(default_factory=list)
    branches: BranchCounts = field(default_factory=BranchCounts)
    refusals: Counter[str] = field(default_factory=Counter)
    branch: RunResult | None = None
    case: str | None = None
    private: RunReport | None = None
    figures: Figures = field(default_factory=dict)
    much_worse: Mapping[str, str] = field(default_factory=dict)
    kafka_findings: CodeFindings | None = None
    kafka_probes: Mapping[str, str] = field(default_factory=dict)
    text: bytes | None = field(default=None, init=False, compare=False, repr=False)

    @property
    def name(self) -> str:
        """The case's name, or "seed 7"."""
        return self.case or f"seed {self.seed}"

    @property
    def has_runs(self) -> bool:
        """Whether the outcome carries a whole run that is still to be stored."""
        return self.result is not None or self.branch is not None

    @property
    def is_accepted(self) -> bool:
        """Whether the run has failed only because of flaws that `--accept` names. It keeps its violations."""
        return any(gap.kind == GapKind.ACCEPTED_FLAW for gap in self.gaps)

    @property
    def first_rule(self) -> str | None:
        """The broken rule that is the likeliest root cause, if any: the first one in the order of `lowest_first`."""
        return lowest_first(self.violations)[0].rule if self.violations and not self.is_accepted else None

    @property
    def causes(self) -> dict[tuple[str, ...], ReportedViolation]:
        """For a run `--as-released`: each set of flaws that causes a violation, with the first such violation.

        The empty set stands for a violation that no known flaw explains.
        """
        causes: dict[tuple[str, ...], ReportedViolation] = {}
        for violation in lowest_first(self.violations):
            if violation.flaws is not None:
                causes.setdefault(tuple(flaw["id"] for flaw in violation.flaws), violation)
        return causes

    @property
    def reason(self) -> str | None:
        """The first reason why the run is not VALID, as a sentence, if it has any."""
        return self._open_gaps[0].message if self.gaps else None

    @property
    def _open_gaps(self) -> list[Gap]:
        """An accepted flaw is the reason only if there is no other."""
        return sorted(self.gaps, key=lambda gap: gap.kind == GapKind.ACCEPTED_FLAW)

    @property
    def reason_kind(self) -> ReasonKind | None:
        """The kind of `reason`, by which similar reasons of many seeds are shown once."""
        if not self.gaps:
            return None
        first = self._open_gaps[0]
        return first.kind, next((claim.kind for claim in self.claims if first in claim.gaps), None)

    def undecided(self, gaps: Sequence[Gap]) -> Self:
        """Return the outcome of a case that its run does not decide, for these reasons. The run keeps its verdict."""
        return replace(self, verdict=UNKNOWN, gaps=list(gaps))

    def to_json(self) -> bytes:
        """Return `to_data` as one line."""
        return self.text or json.dumps(self.to_data(), separators=(",", ":")).encode()

    def to_data(self) -> dict[str, Any]:
        """Return JSON data without the spec and the runs: a line of a journal of format 4, which adds `case`."""
        away = self.away
        # The histograms of downtime have numbers as keys, which JSON lacks, so they become lists of pairs.
        lengths_us = {
            what: {fault: list(counts.items()) for fault, counts in by_fault.items()}
            for what, by_fault in away.lengths_us.items()
        }
        data = _fields(self)
        del data["text"], data["private"]
        if findings := data.pop("kafka_findings"):
            data["kafka_findings"] = findings.to_data()
        for name in ("figures", "much_worse", "kafka_probes"):
            if not data[name]:
                del data[name]
        return {
            **data,
            "violations": [violation.to_data() for violation in self.violations],
            "excused": [loss.to_data() for loss in self.excused],
            "spec": None,
            "result": None,
            "branch": None,
            "branches": self.branches.to_data(),
            "notes": list(map(note_to_data, self.notes)),
            "gaps": [list(gap) for gap in self.gaps],
            "claims": [claim.to_json() for claim in self.claims],
            "coverage": _fields(self.coverage),
            "away": [lengths_us, list(map(_fields, away.worst.values()))],
            "worst_in_use": away.worst_in_use and _fields(away.worst_in_use),
        }

    @classmethod
    def from_data(cls, data: dict[str, Any]) -> SeedOutcome:
        """The inverse of `to_data`. Raises LookupError, TypeError, ValueError or AttributeError for other data."""
        overridden = data["coverage"].get("overridden", ())
        # Only format 1 has the field `trouble`.
        data = _from_format_1(data) if "trouble" in data else data
        lengths_us, worst = data["away"]
        data = dict(data)
        # An earlier release did not tell used topics from others.
        in_use = data.pop(
            "worst_in_use", max(worst, key=lambda outage: outage["until_us"] - outage["from_us"], default=None)
        )
        away = OutageStats(
            {
                what: {fault: dict(counts) for fault, counts in by_fault.items()}
                for what, by_fault in lengths_us.items()
            },
            {outage["what"]: Outage(**outage) for outage in worst},
            in_use and Outage(**in_use),
        )
        typed = {
            "violations": list(map(ReportedViolation.from_data, data.get("violations", ()))),
            "excused": tuple(map(ReportedLoss.from_data, data.get("excused", ()))),
            "coverage": Coverage(**{**data["coverage"], "overridden": tuple(map(OverriddenSetting._make, overridden))}),
            "away": away,
            "kafka_findings": CodeFindings.from_data(data.get("kafka_findings")),
            "branches": BranchCounts.from_data(data["branches"]) if "branches" in data else BranchCounts(),
            "refusals": Counter(data.get("refusals", {})),
            "figures": {Measure(name): tuple(both) for name, both in data.get("figures", {}).items()},
            "notes": list(map(note_from_data, data.get("notes", ()))),
            "details": list(map(_detail, data.get("details", ()))),
            "gaps": [Gap(GapKind(kind), message) for kind, message in data["gaps"]],
            "claims": [Claim.from_json(claim) for claim in data["claims"]],
        }
        data.pop("states", None)  # Older journals have it.
        return cls(**{**data, **typed})


def _from_format_1(data: dict[str, Any]) -> dict[str, Any]:
    """Convert a line of a journal of format 1. It has no claims, and one gap without its kind."""
    skipped = Claim(ClaimKind.COMPLETE_RUN)
    for skip in data.get("unchecked", ()):
        skipped.checks(skip["rule"]).skipped[skip["reason"]] += skip["count"]
    return {
        **{name: value for name, value in data.items() if name not in ("trouble", "unchecked")},
        "gaps": [] if data["trouble"] is None else [[GapKind.NOT_CHECKED, data["trouble"]]],
        "claims": [skipped.to_json()] if skipped.rules else [],
    }


def _detail(data: str | list[str]) -> Detail:
    """Read [kind, line], or "kind: line" of a journal of format 1 or 2."""
    kind, line = data.split(": ", 1) if isinstance(data, str) else data
    return Detail(DetailKind(kind), line)


def _fields(record: Any) -> dict[str, Any]:
    """A shallow `asdict` for a class with slots, which is several times faster."""
    return {name: getattr(record, name) for name in record.__slots__}
