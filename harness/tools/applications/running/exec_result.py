"""The result of `fencepost exec`: a list of cases with one verdict.

A case is a scenario, a seed or a cell of a sweep. Each of these kinds has a subclass of `ExecResult`, which adds what
its writers show beside the cases.
"""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import ClassVar

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.series import MOST_SET_ASIDE, OF_SCENARIOS, Series, is_accepted, is_by_chance
from fencepost.checkers.core.verdict import NOT_APPLICABLE, NOT_RUN, PartVerdict
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.running.series import NOT_TRIGGERED
from fencepost.histories.text.plurals import count


class CaseState(StrEnum):
    """What has become of a case, the worst first."""

    FAILED = "failed"
    UNKNOWN = "unknown"
    NOT_RUN = "not-run"
    NOT_REACHED = "not-reached"
    NOT_APPLICABLE = "not-applicable"
    ACCEPTED = "accepted"
    NOTED = "noted"
    PASSED = "passed"

    @property
    def words(self) -> str:
        """The state as it is written in a sentence, such as "not reached"."""
        return self.replace("-", " ")


@dataclass(slots=True)
class CaseResult:
    """A case with its outcome, which is None if it was not run.

    run: what was run, if a failure of it can be repeated.
    not_applicable: why it cannot happen to the application, if so.
    is_missed: it is not applicable only because the run never came to the moment of its fault.
    is_only_noted: its failure is a note, and does not count.
    reduced: what has come of repeating and shrinking it.
    """

    name: str
    outcome: SeedOutcome | None
    run: RunCase | None = None
    not_applicable: str | None = None
    is_missed: bool = False
    is_only_noted: bool = False
    reduced: Reduced | None = None

    @property
    def verdict(self) -> PartVerdict:
        """`valid`, `invalid`, `unknown`, `not-applicable` or `not-run`."""
        if self.not_applicable:
            return NOT_APPLICABLE
        return NOT_RUN if self.outcome is None else self.outcome.verdict

    @property
    def state(self) -> CaseState:
        """Like `verdict`, with the harmless reasons for UNKNOWN told apart."""
        if self.not_applicable:
            return CaseState.NOT_APPLICABLE
        if (outcome := self.outcome) is None:
            return CaseState.NOT_RUN
        if outcome.verdict != "unknown":
            return CaseState.PASSED if outcome.verdict == "valid" else CaseState.FAILED
        # Two gaps are harmless: the fault was not triggered, or the run met a known bug of a client library that the
        # user accepts with `--accept`.
        if not is_by_chance(outcome.gaps, OF_SCENARIOS):
            return CaseState.UNKNOWN
        if self.is_only_noted:
            return CaseState.NOTED
        return CaseState.ACCEPTED if is_accepted(outcome.gaps) else CaseState.NOT_REACHED

    @property
    def reason(self) -> str | None:
        """Why the case has not passed, if it was run."""
        if self.outcome is None or not self.outcome.violations:
            return None if self.outcome is None else self.outcome.reason
        return f"{self.outcome.violations[0].rule}: {self.outcome.violations[0].message}"

    @property
    def run_directory(self) -> str | None:
        """Where its run is stored, if it is."""
        return None if self.outcome is None else self.outcome.run_directory


@dataclass
class ExecResult[Result: CaseResult]:
    """The cases of one command.

    stopped: why it ended early, or None.
    campaign: the one that has run the cases; None if it did not come to that.
    """

    #: At most this share of the cases may be accepted or not reached.
    most_set_aside: ClassVar[float] = MOST_SET_ASIDE

    cases: list[Result] = field(default_factory=list)
    stopped: str | None = None
    campaign: Campaign | None = field(default=None, kw_only=True)

    @property
    def outcomes(self) -> list[SeedOutcome]:
        """The outcomes of the cases that were run."""
        return [case.outcome for case in self.cases if case.outcome is not None]

    def having(self, state: CaseState) -> list[Result]:
        """Return the cases in this state."""
        return [case for case in self.cases if case.state is state]

    def conclusion(self) -> Conclusion:
        """Return the verdict on all cases. One that cannot happen, or whose fault never hit, is no evidence."""
        series, whole = Series(OF_SCENARIOS, share=self.most_set_aside), Claim(ClaimKind.COMPLETE_RUN)
        for case in [case for case in self.cases if case.state is not CaseState.NOTED] or self.cases:
            if (outcome := case.outcome) is not None and not case.not_applicable:
                series.add(outcome.verdict, outcome.gaps, outcome.claims, case.name)
            elif case.is_missed:
                series.add("unknown", [NOT_TRIGGERED])
        if self.stopped is not None or (self.having(CaseState.NOT_RUN) and not self.having(CaseState.FAILED)):
            whole.leave_open(Gap(GapKind.UNFINISHED, self._why_unfinished()))
        for gap in self._own_gaps():
            whole.leave_open(gap)
        return series.conclude([whole])

    def to_reduce(self) -> list[Result]:
        """Return the failed cases that are repeated and shrunk."""
        return []

    def _why_unfinished(self) -> str:
        return f"{self.stopped or 'it ended'} after {count(len(self.outcomes), 'case')}"

    def _own_gaps(self) -> list[Gap]:
        """Return why this kind of result cannot be VALID even if no case has failed."""
        return []
