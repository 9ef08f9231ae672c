"""The report of a run: its verdict with everything that is shown about it, but without its history.

`run_report.py` makes it from a run's result. Only `report_json.py` knows its form in `results.json` and `--json`.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple, Self

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import Gap
from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.analysis.coverage import Coverage
from fencepost.harness.results.analysis.outages.totals import Downtime
from fencepost.harness.results.analysis.skips import SkippedFault
from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, ServersUnderTest
from fencepost.harness.results.runs.fingerprint import Writer
from fencepost.harness.results.violations.reported import ReportedLoss, ReportedViolation
from fencepost.harness.simulation.crash import Crash
from fencepost.harness.spec.plugins.plugin import Plugin


class CheckerSummary(NamedTuple):
    """One checker's verdict, its number of violations by rule, and its notes."""

    checker: str
    verdict: str
    counts: Mapping[str, int]
    notes: Sequence[str]


class SkippedChecks(NamedTuple):
    """The number of checks of one rule that were skipped for one reason."""

    rule: str
    checker: str
    reason: str
    number: int


class RunFacts(NamedTuple):
    """What is known of a run beside its history. A history that is only checked again has none.

    fenced: a sentence for each request that was refused as stale.
    not_modelled: the user's settings that are not simulated.
    cluster: None if an earlier release did not store it.
    """

    bugs: Sequence[str]
    coverage: Coverage
    downtime: Downtime
    skipped: Sequence[SkippedFault]
    fenced: Sequence[str]
    not_modelled: Sequence[str]
    virtual_us: int
    kernel_events: int
    cluster: ClusterUnderTest | ServersUnderTest | None


class StoredAt(NamedTuple):
    """Where a run was stored.

    replay: the command that repeats it.
    unstored: why the run or its page could not be written.
    """

    run_directory: str | None = None
    replay: str | None = None
    unstored: str | None = None


@dataclass(slots=True)
class RunReport:
    """A run's verdict with its evidence. The defaults are for what an earlier release did not store.

    events: the length of the history.
    claims: None if they were not stored, or are malformed.
    checked, left_out, reasons: the totals of `Evidence`, and its sentences that say why the verdict is not VALID.
    plugins: their names and digests, without their code.
    baseline: with a plugin's change, the comparison with the same run without it.
    stopped_at: the number of events after which the run was stopped at a violation.
    test: the id of the test that made the run.
    shrunk_from: the digest of the run that this one was shrunk from.
    is_partly_shrunk: that ended before no smaller run was left to try.
    retest_signature: identifies the command that tests a fix of the user's program.
    retest: that command itself, as Fencepost 0.9 and earlier stored it.
    stored_at: None in the stored copy of a simulated run, and before a command has tried to store it.
    further_json: fields that another writer or a later release has added. They are written again, but never read.
    """

    verdict: Final[Verdict]
    digest: str | None = None
    mode: str | None = None
    seed: int | None = None
    events: int = 0
    violations: list[ReportedViolation] = field(default_factory=list)
    losses_by_design: Sequence[ReportedLoss] = ()
    skipped_checks: Sequence[SkippedChecks] = ()
    checkers: Sequence[CheckerSummary] = ()
    claims: Sequence[Claim] | None = None
    checked: Mapping[str, int] = field(default_factory=dict)
    left_out: Mapping[str, int] = field(default_factory=dict)
    reasons: Sequence[str] = ()
    gaps: Sequence[Gap] = ()
    plugins: Sequence[Plugin] = ()
    kafka_code: KafkaCode | None = None
    kafka_findings: CodeFindings | None = None
    run: RunFacts | None = None
    written_by: Writer | None = None
    baseline: BaselineComparison = field(default_factory=BaselineComparison)
    stopped_at: int | None = None
    crash: Crash | None = None
    application: ApplicationFacts | None = None
    test: str | None = None
    shrunk_from: str | None = None
    is_partly_shrunk: bool = False
    retest: str | None = None
    retest_signature: str | None = None
    stored_at: StoredAt | None = None
    further_json: Mapping[str, Any] = field(default_factory=dict)

    @classmethod
    def of_gaps(cls, verdict: Verdict, gaps: Iterable[Gap]) -> Self:
        """Return the report of a run that has no history, for example because its worker was lost."""
        gaps = list(gaps)
        return cls(verdict, gaps=gaps, reasons=[gap.message for gap in gaps])

    def with_conclusion(self, conclusion: Conclusion) -> Self:
        """Return a copy that has the verdict, the claims, the evidence and the gaps of a conclusion."""
        return replace(
            self,
            verdict=conclusion.verdict,
            claims=conclusion.claims,
            gaps=conclusion.gaps,
            checked=dict(conclusion.evidence.checked),
            left_out=dict(conclusion.evidence.left_out),
            reasons=conclusion.evidence.reasons,
        )

    @property
    def run_directory(self) -> str | None:
        """The directory of the stored run, if a command has stored it."""
        return self.stored_at.run_directory if self.stored_at else None

    @property
    def replay(self) -> str | None:
        """The command that repeats the run, if a command has tried to store it."""
        return self.stored_at.replay if self.stored_at else None

    @property
    def unstored(self) -> str | None:
        """Why the run or its page could not be written, if so."""
        return self.stored_at.unstored if self.stored_at else None

    @property
    def application_facts(self) -> ApplicationFacts:
        """The facts about the user's program; empty ones if the run had none."""
        return self.application or ApplicationFacts()
