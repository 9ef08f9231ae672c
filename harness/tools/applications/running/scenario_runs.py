"""Runs each `--schedule` of `fencepost exec` once for each service or group that it can hit.

A scenario that the user has named must happen, or the verdict is UNKNOWN. One of `--schedule all` may instead be *not
applicable*, as a rebalance is to a program without a consumer group.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import cached_property, partial
from typing import NamedTuple, Self

from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.report_json import report_from_data, report_to_data
from fencepost.harness.runtime.pool import ending_cleanly
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.search.cases import Case, Round, StorePolicy, SystemInfo
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.harness.tools.applications.deployment.scenarios import GROUPS, SCENARIOS, TRANSACTIONS, Schedule
from fencepost.harness.tools.applications.results.profile import profile_of
from fencepost.harness.tools.applications.results.verdict import ApplicationResult, without_records
from fencepost.harness.tools.applications.running.aims import Aimed
from fencepost.harness.tools.applications.running.campaign import ApplicationSubject, outcome_of, with_faults_of
from fencepost.harness.tools.applications.running.exec_result import CaseResult, CaseState, ExecResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.running.series import (
    Watched,
    has_only_missed,
    run_aimed,
    why_not_applicable,
)
from fencepost.histories.errors import InputError

_ALL_APIS = {api for scenario in SCENARIOS.values() if scenario.requires for api in scenario.requires.apis}


class RunProfile(NamedTuple):
    """What a run has shown of the application. The default is for one whose worker was lost.

    apis: the requests that it sent.
    groups: the number of its consumer groups.
    has_finished: it ended by itself.
    has_only_missed: the run is UNKNOWN only because its scenario did not happen.
    quoted_notes: those that a gap says too.
    """

    apis: Sequence[str] = tuple(sorted(_ALL_APIS))
    groups: int = 0
    has_spare_broker: bool = True
    has_finished: bool = False
    has_only_missed: bool = False
    is_interrupted: bool = False
    quoted_notes: Sequence[str] = ()


def _profile_in(result: SeedOutcome | None) -> RunProfile:
    return RunProfile() if result is None else RunProfile(*result.extra.get("seen", ()))


def reported(run: RunCase, result: ApplicationResult, seconds: float) -> SeedOutcome:
    """Return the outcome of a run with its whole result, so that it can be printed in full."""
    outcome, profile = outcome_of(run, result), profile_of(result)
    run_profile = RunProfile(
        sorted(profile.apis),
        len(profile.groups),
        profile.has_spare_broker,
        not ApplicationHeader.of(result.run.header).was_stopped,
        has_only_missed(run.name, result),
        result.is_interrupted,
        result.quoted_notes(),
    )
    kept = result.report if result.record.deployment.keeps_records else without_records(result.report)
    outcome.extra, outcome.private = {"seen": run_profile, "result": report_to_data(kept)}, result.report
    outcome.gaps, outcome.wall_seconds = list(result.run.gaps), seconds
    return outcome


@dataclass(slots=True, kw_only=True)
class ScenarioResult(CaseResult):
    """A case whose run is printed in full.

    stopped: why the command ended before its turn, if it did.
    is_reference: it is a run without faults that was to come before the others.
    is_of_all: `--schedule all` has chosen it.
    """

    stopped: str | None = None
    is_reference: bool = False
    is_of_all: bool = False

    @property
    def profile(self) -> RunProfile:
        return _profile_in(self.outcome)

    @property
    def report(self) -> RunReport | None:
        """The run's report; None if the schedule was not run, or its worker was lost."""
        if self.outcome is None or "result" not in self.outcome.extra:
            return None
        if self.outcome.private is None:  # it was resumed from the journal
            self.outcome.private = report_from_data(self.outcome.extra["result"], "the journal")
        return self.outcome.private


@dataclass
class ScenarioResults(ExecResult[ScenarioResult]):
    """The result of several schedules, or of one run.

    is_exact: the runs repeat exactly.
    """

    is_exact: bool = False

    @classmethod
    def of_reference(cls, plan: ApplicationPlan, watched: Watched) -> Self:
        """Return the result of a command that has ended with its run without faults."""
        run = watched.run
        case = ScenarioResult(run.name, reported(run, watched.result, watched.seconds), run, is_reference=True)
        return cls([case], is_exact=plan.is_exact)

    def to_reduce(self) -> list[ScenarioResult]:
        """If runs repeat exactly, each failure is repeated to prove that."""
        is_interrupted = any(case.profile.is_interrupted for case in self.cases)
        return self.having(CaseState.FAILED) if self.is_exact and not is_interrupted else []

    def _why_unfinished(self) -> str:
        left = self.having(CaseState.NOT_RUN)
        return f"{left[0].name} was not run: {left[0].stopped}" if left else super()._why_unfinished()


def require_applicable(plan: ApplicationPlan, schedules: Sequence[Schedule]) -> None:
    """Raise InputError if the user has named a scenario that cannot happen, whatever the application does."""
    for name in [schedule.name for schedule in schedules if schedule.name in SCENARIOS and not schedule.is_optional]:
        if (why := why_not_applicable(name, plan, _ALL_APIS)) is not None:
            raise InputError(f"--schedule {name}: {why}; leave one of them out")


@dataclass(kw_only=True)
class ScenarioSubject(ApplicationSubject):
    """Runs and stores each schedule once.

    seed: chooses which occurrence of its step a scenario hits.
    showing: gets a title, and shows the progress of a run in this process. None if workers run them, without output.
    """

    seed: int
    showing: Callable[[str | None], AbstractContextManager[ProgressListener]] | None = None

    @cached_property
    def planned(self) -> dict[str, Aimed]:
        """Each schedule for each service or group that it can hit, by the name of its run. Raises InputError."""
        planned: dict[str, Aimed] = {}
        for variant in (
            variant for schedule in self.schedules for variant in self.reference.aimed(self.plan, schedule)
        ):
            title = variant.schedule.title
            planned[f"{title} ({len(planned) + 1})" if title in planned else title] = variant
        return planned

    @property
    def about(self) -> SystemInfo:
        return super().about._replace(has_summary=False, has_journal=len(self.planned) > 1)

    def identity(self) -> str:
        return f"{super().identity()} once with seed {self.seed}, aimed: {self.reference.profile is not None}"

    def untested(self, runs: int) -> str | None:
        return None  # `ExecResult.conclusion` says it

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        yield Round(
            "scenarios", self._cases(campaign), sum(not variant.not_applicable for variant in self.planned.values())
        )
        # A late run may have sent the requests for lack of which an earlier scenario was left out.
        if late := list(self._cases(campaign)):
            yield Round.of("scenarios", late)

    def _cases(self, campaign: Campaign) -> Iterator[Case]:
        for position, (name, (schedule, not_applicable)) in enumerate(self.planned.items()):
            if name in campaign.named:
                continue
            earlier = list(campaign.named.values())
            if any(_profile_in(outcome).is_interrupted for outcome in earlier):
                raise KeyboardInterrupt
            if self.needs_reference(earlier):
                return
            if not_applicable or self._why_not_tried(schedule, earlier):
                continue
            is_one_of_several = len(self.planned) > 1 or self.reference.profile
            title = f"scenario {position + 1} of {len(self.planned)}: {schedule.title}" if is_one_of_several else None
            progress = nullcontext(NO_PROGRESS) if self.showing is None else self.showing(title)
            run, delay_s = self._run_of(schedule), self.delay_s(campaign.config, position)
            yield Case(name, partial(_perform, self.plan, run, schedule.title, progress, delay_s=delay_s))

    def _run_of(self, schedule: Schedule) -> RunCase:
        run = self.reference.run_of(self.plan, schedule, self.seed, turn=self.seed)
        return run._replace(is_quiet=self.showing is None)

    def results(self, campaign: Campaign) -> ScenarioResults:
        """Return what has become of each schedule."""
        outcomes, cases = list(campaign.named.values()), []
        for name, (schedule, not_applicable) in self.planned.items():
            case = ScenarioResult(schedule.title, campaign.named.get(name), is_of_all=schedule.is_optional)
            if case.outcome is None:
                case.not_applicable = not_applicable or self._why_not_tried(schedule, outcomes)
                case.stopped = campaign.stopped
            else:
                case.run = with_faults_of(case.outcome, self._run_of(schedule))
            if schedule.is_optional and case.profile.has_only_missed:
                scenario = SCENARIOS[schedule.name]
                why = why_not_applicable(schedule.name, self.plan, self._apis(outcomes))
                may_not_apply = scenario.deletes_input or scenario.shares_input or case.profile.has_finished
                case.not_applicable = why or (scenario.why_not_applicable if may_not_apply else None)
                case.is_missed = why is None
            cases.append(case)
        is_unfinished = campaign.interrupted or any(case.state is CaseState.NOT_RUN for case in cases)
        return ScenarioResults(
            cases, campaign.stopped if is_unfinished else None, self.plan.is_exact, campaign=campaign
        )

    def has_several_aims(self, results: Sequence[SeedOutcome] = ()) -> bool:
        """Return whether these runs show several services, groups or dependencies, which each need their own run."""
        deployment, profile = self.plan.deployment, self.reference.profile
        parts = (
            deployment.services,
            deployment.expected.pipelines,
            deployment.dependencies,
            profile.groups if profile else (),
        )
        return self.plan.is_aimed and max(*map(len, parts), *(_profile_in(result).groups for result in results)) > 1

    def needs_reference(self, results: Sequence[SeedOutcome] = ()) -> bool:
        """Return whether a run without faults must be made before the schedules.

        Such a run gives the baseline output, and shows where the input must arrive. A scenario needs it to count the
        occurrences of its step (seed 1 just takes the first), to find the services and groups, or to learn the clients'
        timeouts.
        results: the runs that were already made without it. They do not count if this returns True. If one of them has
            failed, this returns False, so that the failure is kept.
        """
        is_over = any(result.verdict == "invalid" or _profile_in(result).is_interrupted for result in results)
        if self.reference.profile is not None or is_over:
            return False
        if self.plan.deployment.has_undeclared_input or any(
            gap.kind is GapKind.NEEDS_EFFECTS for result in results for gap in result.gaps
        ):
            return True
        return self.plan.needs_baseline or any(
            self.seed != 1
            or self.has_several_aims(results)
            or schedule.aim.label
            or SCENARIOS[schedule.name].outlasts_timeouts
            for schedule in self.schedules
            if schedule.name in SCENARIOS
        )

    def _apis(self, results: Sequence[SeedOutcome]) -> set[str]:
        profile = self.reference.profile
        return {*(profile.apis if profile else ()), *(api for result in results for api in _profile_in(result).apis)}

    def _why_not_tried(self, schedule: Schedule, earlier: Sequence[SeedOutcome]) -> str | None:
        """Return why a scenario of `--schedule all` is skipped without a run, or None.

        That is for one which cannot happen, and whose attempt would take long or mislead.
        """
        if not schedule.is_optional:
            return None
        scenario, profile = SCENARIOS[schedule.name], self.reference.profile
        is_costly = scenario.requires in (GROUPS, TRANSACTIONS) or scenario.deletes_input
        # The requests seen so far are trusted only after a valid run. Otherwise assume that it may send any.
        apis = (
            self._apis(earlier) if is_costly and any(outcome.verdict == "valid" for outcome in earlier) else _ALL_APIS
        )
        can_spare = (profile is None or profile.has_spare_broker) and all(
            _profile_in(outcome).has_spare_broker for outcome in earlier
        )
        return why_not_applicable(schedule.name, self.plan, apis, can_spare)


def _perform(
    plan: ApplicationPlan,
    run: RunCase,
    title: str,
    progress: AbstractContextManager[ProgressListener],
    _: StorePolicy,
    *,
    delay_s: float,
) -> SeedOutcome:
    time.sleep(delay_s)
    began_s = time.monotonic()
    with ending_cleanly(), progress as watch:
        run, result = run_aimed(plan, run, watch)
        watch.begin("storing the run")
        plan.store(result, title)
    return reported(run, result, time.monotonic() - began_s)
