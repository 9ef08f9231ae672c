"""The result of a run, and `finish`, which makes it from a history.

A claim is something that the run was to show, and a gap is a reason why it has not. A run without violations is
`unknown` if it has a gap.
"""

from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.core.findings import Result, Violation
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import VALID, Verdict, verdict_word
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.damage import Account
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.results.analysis.coverage import Coverage, coverage
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, ServersUnderTest, cluster_under_test
from fencepost.harness.results.violations.explanation import Explanation
from fencepost.harness.results.violations.reported import Subject
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.histories.header import Header
from fencepost.histories.recorder import digest
from fencepost.histories.user_rule import UserRule

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from fencepost.harness.results.analysis.baseline.comparison import Figures
    from fencepost.harness.results.runs.extra_run import ExtraRun
    from fencepost.harness.results.violations.reported import ReportedViolation
    from fencepost.harness.simulation.crash import Crash
    from fencepost.harness.spec.run_spec import RunSpec
    from fencepost.histories.event import Event

#: The ids of the flaws behind each. They are empty if none explains it, and None if that is open.
FlawsBySubject = dict[Subject, tuple[str, ...] | None]
_CONFIRMED = "The run passes with a new producer epoch for each transaction, which repairs that flaw."


class Deferred[T]:
    """A descriptor for a field that may be given as a `partial`. That is called when the field is first read."""

    def __init__(self, default: T | partial[T]) -> None:
        self._default = default

    def __set_name__(self, _: type, name: str) -> None:
        self._name = name

    def __get__(self, result: RunResult | None, _: type | None = None) -> T:
        if result is None:  # `dataclass` asks for the default
            return cast("T", self._default)
        own = vars(result)
        if isinstance(own[self._name], partial):
            own[self._name] = own[self._name]()
        return cast("T", own[self._name])

    def __set__(self, result: RunResult, value: T | partial[T]) -> None:
        vars(result)[self._name] = value


@dataclass
class RunResult:
    """The result of a run.

    verdict: `valid`, `invalid` or `unknown`. Only `valid` is true.
    spec: the complete spec, with the generated faults and workload.
    digest: the hash of the history.
    kernel_events: the number of callbacks that the scheduler ran.
    stopped_at: the number of events after which `until_failure` stopped the run, or None if it ran to its end.
    away: the downtime of the services that clients need.
    evidence: what was checked and what was left out; its `reasons` say why the verdict cannot be `valid`.
    explained: the fields that explain each violation, by its position in `report`, once they are known.
    gaps: the reasons of `evidence`, with their kinds.
    claims: what the run was to show, and whether each held, was violated, was waived or is open.
    flaws_by_rule: as released, the ids of the flaws behind each rule that was traced; empty if one violation has none.
    rules_without_change: for a failure with a plugin's change, the rules that the same spec breaks without the change.
    violations_without_change: for a failure with a change or a patch, the violations of its baseline.
    figures: with a plugin's change, each measure of the run without it and of this one, such as `lost_records`.
    controller_flaws: with Kafka's own code, the known flaws of that code behind each (rule, key).
    inherited: with a patch, each (rule, key) that broke before its first difference, and breaks in its baseline too.
    flaws_by_subject: the flaws behind each (rule, key) that was traced; empty if none explains it, and None if open.
    acceptance: what a campaign or a test counts in place of a failure that `--accept` covers, or may cover.
    account: the damage that known flaws, losses by design and settings have done, and which violations lie within it.
    logs: what each real server has logged, and its threads, by the names of their files.
    fingerprint: identifies the code that has decided a run of whole Kafka.
    """

    spec: RunSpec
    header: Header
    events: Sequence[Event]
    results: list[Result]
    verdict: Verdict
    coverage: Deferred[Coverage] = Deferred(partial(Coverage))
    kernel_events: int = 0
    end_us: int = 0
    crash: Crash | None = None
    stopped_at: int | None = None
    notes: list[str] = field(default_factory=list)
    run_directory: Path | None = None
    away: Deferred[OutageStats] = Deferred(partial(OutageStats))
    digest: Deferred[str] = Deferred("")
    evidence: Evidence = field(default_factory=Evidence)
    explained: dict[int, Explanation] = field(default_factory=dict)
    gaps: Sequence[Gap] = ()
    claims: Sequence[Claim] = ()
    flaws_by_rule: dict[str, tuple[str, ...]] = field(default_factory=dict)
    rules_without_change: list[str] | None = None
    violations_without_change: Sequence[ReportedViolation] = ()
    figures: Figures = field(default_factory=dict)
    controller_flaws: FlawsBySubject = field(default_factory=dict)
    flaws_by_subject: FlawsBySubject = field(default_factory=dict)
    inherited: set[Subject] = field(default_factory=set)
    logs: dict[str, str] = field(default_factory=dict, repr=False)
    fingerprint: str | None = None
    acceptance: Sequence[Gap] = ()
    account: Account = field(default_factory=Account, repr=False)
    _extra_runs: list[ExtraRun] = field(default_factory=list, init=False, compare=False, repr=False)

    def __post_init__(self) -> None:
        self.verdict = verdict_word(self.verdict)
        if not vars(self)["digest"]:
            self.digest = partial(digest, self.events)

    def __bool__(self) -> bool:
        """Whether the verdict is `valid`, so that `assert run(spec)` checks the run."""
        return self.verdict == VALID

    @property
    def conclusion(self) -> Conclusion:
        """The verdict with its claims, gaps and evidence."""
        return Conclusion(self.verdict, self.claims, self.gaps, self.evidence)

    def under_test(self) -> dict[str, Any]:
        """Return the configuration of the cluster under test, as JSON data."""
        return cluster_of(self).to_data()

    def _cluster(self) -> ClusterUnderTest | ServersUnderTest:
        if self.spec.has_program and self.header.target is not None:
            return ServersUnderTest(self.header.release)
        return cluster_under_test(self.spec).after(self.coverage)


def cluster_of(result: RunResult) -> ClusterUnderTest | ServersUnderTest:
    """Describe the cluster of a run. It is no public method, because these classes are internal."""
    return result._cluster()


def extra_runs_of(result: RunResult) -> list[ExtraRun]:
    """Return the extra runs that were made for a result. Later ones are added to this list."""
    return result._extra_runs


def finish[R: "RunResult"](
    make: Callable[..., R],
    header: Header,
    events: Sequence[Event],
    gaps: Iterable[Gap] = (),
    *,
    results: Sequence[Result] | None = None,
    watch: ProgressListener = NO_PROGRESS,
) -> R:
    """Check a history and return the result. Every run ends here: simulated, real, or that of an application.

    make: a class of results, with the fields that do not follow from the history already bound, such as `spec`.
    gaps: what the caller knows against VALID.
    results: those of checkers that have read the events during the run.
    """
    results = check_events(header, events, watch) if results is None else results
    results = with_settled_flaws(header, results)
    conclusion = conclude(header, events, results, gaps)
    return make(
        header=header,
        events=events,
        results=results,
        verdict=conclusion.verdict,
        evidence=conclusion.evidence,
        gaps=conclusion.gaps,
        claims=conclusion.claims,
        coverage=partial(coverage, events, header),
    )


def with_settled_flaws(header: Header, results: Sequence[Result]) -> list[Result]:
    """Return the results in which a violation that names a flaw has what an extra run has shown. It remains one."""

    def settled(violation: Violation) -> Violation:
        if not violation.flaw:
            return violation
        if header.is_flaw_confirmed:
            return replace(violation, message=f"{violation.message} {_CONFIRMED}")
        # The sentence could hide another bug.
        return replace(violation, message=violation.message.replace(f" {violation.flaw}.", ""), flaw="")

    if header.is_flaw_confirmed is None:
        return list(results)
    return [replace(result, violations=list(map(settled, result.violations))) for result in results]


def gap_of_crash(crash: Crash) -> Gap:
    """Return a crash as a reason for UNKNOWN."""
    return Gap(GapKind.PLUGIN_FAILED if crash.is_of_plugin else GapKind.CRASH, crash.words())


def check_events(
    header: Header, events: Sequence[Event], watch: ProgressListener, user_rules: Sequence[UserRule] = ()
) -> list[Result]:
    """Run all checkers over a complete history."""
    return run_checkers(
        header, events if watch is NO_PROGRESS else _with_progress(events, watch), user_rules=user_rules
    )


def _with_progress(events: Sequence[Event], watch: ProgressListener) -> Iterator[Event]:
    watch.begin("checking", "events", len(events))
    yield from watch.each(events)
    watch.begin("checking the clients' operations")
