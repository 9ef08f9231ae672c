"""The runs of `fencepost exec` without `--runs`: perhaps some without faults, then one for each schedule.

A *schedule* is a list of faults, or a *scenario*: a named group of faults that waits for a step of the application. A
run without faults comes first if the others need it as their *reference*: to compare their output with, or to learn
which services and groups there are, so that each scenario can be *aimed* at each. The seed chooses which occurrence of
its step a scenario hits.

A scenario that the user has named must happen, or the verdict is UNKNOWN. One of `--schedule all` may instead be *not
applicable*, as a rebalance is to a program without a consumer group. `combine` gives one verdict for all runs.
"""

import time
from collections.abc import Callable, Iterator, Sequence, Set
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.series import OF_SCENARIOS, Series, is_accepted, is_by_chance
from fencepost.checkers.kafka.application.facts import Facts
from fencepost.harness.application.deployment.course import Outputs
from fencepost.harness.application.deployment.scenarios import (
    GROUPS,
    SCENARIOS,
    TRANSACTIONS,
    Aim,
    Layout,
    Occurrence,
    Schedule,
)
from fencepost.harness.application.deployment.script import Script
from fencepost.harness.application.results.profile import Profile, profile_of
from fencepost.harness.application.results.reduced import Reduced
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.aims import Aimed, aimed
from fencepost.harness.application.running.plan import Plan, Run
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.terminal.progress import Progress
from fencepost.harness.text.plain import say
from fencepost.histories.errors import InputError

NOT_APPLICABLE = "not-applicable"
NO_FAULTS, BASELINE = "no-faults", "baseline"
#: The gap of a scenario of `all` that the application may miss by chance.
NOT_TRIGGERED = Gap(GapKind.NOT_TRIGGERED, "the scenario did not apply")
#: Consecutive seeds step through the occurrences by the golden ratio, so that any few of them are spread evenly.
_STRIDE = 0.6180339887
#: The last occurrences are left out, because their number varies from run to run.
_AIMED_SHARE = 0.95
_ALL_APIS = {api for scenario in SCENARIOS.values() if scenario.requires for api in scenario.requires.apis}


@dataclass(slots=True)
class Outcome:
    """What became of a schedule.

    result: None if it was not run.
    not_applicable: why it cannot apply, if so.
    is_missed: it is not applicable only because the run never came to the scenario's moment.
    is_reference: it is a run without faults that was to come before the others.
    is_of_all: `--schedule all` has chosen it.
    run: what was run.
    reduced: what has come of repeating and shrinking it.
    """

    name: str
    result: ApplicationResult | None
    seconds: float = 0.0
    not_applicable: str | None = None
    is_reference: bool = False
    is_missed: bool = False
    run: Run | None = None
    reduced: Reduced | None = None
    is_of_all: bool = False

    @property
    def is_accepted(self) -> bool:
        """Whether `--accept` sets it aside."""
        gaps = self.result.run.gaps if self.result is not None and self.verdict == "unknown" else ()
        return is_accepted(gaps) and is_by_chance(gaps, OF_SCENARIOS)

    @property
    def verdict(self) -> str:
        """`valid`, `invalid`, `unknown` or `not-applicable`."""
        return NOT_APPLICABLE if self.not_applicable or self.result is None else self.result.run.verdict


@dataclass(slots=True)
class Reference:
    """What the runs without faults have shown.

    profile: None if there was none.
    baseline: for `--expect`.
    """

    profile: Profile | None = None
    baseline: Outputs | None = None

    def aimed(self, plan: Plan, schedule: Schedule) -> list[Aimed]:
        """Return the schedule once for each service and group. Raises InputError."""
        return aimed(schedule, plan.deployment, self.profile) if plan.is_aimed else [Aimed(schedule)]

    def run_of(self, plan: Plan, schedule: Schedule, seed: int, turn: int) -> Run:
        """Return the run of a schedule.

        turn: chooses the occurrence that a scenario hits; 1 is the first.
        """
        faults = schedule.faults
        if schedule.name in SCENARIOS:
            deployment, profile = plan.deployment, self.profile or Profile({})
            aim = schedule.aim if plan.is_aimed else Aim(output=deployment.aim_at(deployment.services[0]).output)
            total = profile.times_of(
                SCENARIOS[schedule.name].point(aim), deployment.instances_of(aim) if aim.label else ()
            )
            if aim.only_calls:  # the first are those of its start
                turn += 1
            number = 1 + int((turn - 1) * _STRIDE % 1 * _AIMED_SHARE * total)
            faults = [Occurrence(schedule.name, number, max(profile.timeouts_us, default=None), aim)]
        return self.run(schedule.name, seed, faults)._replace(instances=schedule.instances)

    def run(self, name: str, seed: int, faults: Sequence[Any]) -> Run:
        """Return a run with these faults."""
        committing = () if self.profile is None else self.profile.committing
        return Run(name, seed, faults, baseline=self.baseline, committing=committing)


def run_aimed(plan: Plan, run: Run, watch: ProgressListener) -> tuple[Run, ApplicationResult]:
    """Perform a run. If its scenario came too late to happen, aim at a much earlier occurrence, and then the first."""
    result = plan.run(run, watch)
    for one in [one for one in run.faults if isinstance(one, Occurrence)]:
        after_a_third = 1 + (one.number - 1) // 3
        earlier = sorted({after_a_third, 1} - {one.number}, reverse=True)
        others = [one._replace(number=number) for number in earlier]
        if one.aim and one.aim.group and one.aim.group not in (group.name for group in profile_of(result).groups):
            # The group has a new name in each run, so only its topics and instances can stand for it.
            others = [one._replace(number=1, aim=one.aim._replace(group=None))]
        for other in others:
            if has_only_missed(one.name, result):
                run = run._replace(faults=[other])
                result = plan.run(run, watch)
    return run, result


def why_not_applicable(name: str, plan: Plan, used_apis: Set[str], has_spare_broker: bool = True) -> str | None:
    """Return why a scenario cannot apply to an application that sends these requests, or None."""
    scenario = SCENARIOS[name]
    # The cluster may not support a kind of fault. A dummy layout of one broker and one instance shows the kinds.
    if why := plan.time.why_not(scenario.faults(Layout([1], [0]))):
        return why
    if scenario.requires is not None and used_apis.isdisjoint(scenario.requires.apis):
        return scenario.requires.not_applicable
    if scenario.hits_dependency and not plan.deployment.dependencies:
        return "it has no dependency"
    if scenario.deletes_input and (plan.needs_baseline or plan.deployment.expected.verify):
        return "--expect and --verify cannot allow for deleted input"
    return "the cluster cannot spare a broker" if scenario.needs_spare_broker and not has_spare_broker else None


@dataclass(slots=True)
class ScheduleRunner:
    """Performs and stores runs one after another.

    on_accepted: is called when a run has accepted its arguments.
    is_quiet: the application's output is not passed on, and the runs are named only in the progress line.
    """

    plan: Plan
    seed: int
    on_accepted: Callable[[], None]
    reference: Reference = field(default_factory=Reference)
    is_quiet: bool = False
    _used_apis: set[str] = field(default_factory=set)
    _has_spare_broker: bool = True
    _most_groups: int = 0
    #: The schedules under which the application ended by itself.
    _finished: set[str] = field(default_factory=set)

    def run_without_faults(self, script: Script | None = None) -> Outcome:
        """Run once, or twice for a baseline, and fill `reference`. Return the last run, which is stored if it fails."""
        twin = None  # the outputs of the previous run, with which the next must agree
        names = [BASELINE] * 2 if self.plan.needs_baseline else [NO_FAULTS]
        for number, name in enumerate(names, 1):
            title = f"run {number} of 2 without faults" if self.plan.needs_baseline else "a first run without faults"
            with self._timed(name, title) as (outcome, watch):
                outcome.run = Run(name, self.seed, is_quiet=self.is_quiet, script=script)
                result = outcome.result = self.plan.run(outcome.run, watch)
                if twin is not None and result.verdict == "valid" and (why := result.disagreement(twin)):
                    result = outcome.result = result.with_gap(Gap(GapKind.NOT_CHECKED, why))
                if result.verdict != "valid" or name == BASELINE:
                    self.plan.store(result, name)
            twin = result.outputs() if self.plan.needs_baseline else None
            if result.verdict != "valid":
                break
        self.reference = Reference(profile_of(result), twin)
        outcome.is_reference = True
        return outcome

    def run_all(self, schedules: Sequence[Schedule]) -> list[Outcome]:
        """Run all, up to a KeyboardInterrupt. A failure without faults is the only outcome. Raises InputError."""
        for name in [one.name for one in schedules if one.name in SCENARIOS and not one.is_optional]:
            if (why := why_not_applicable(name, self.plan, _ALL_APIS)) is not None:
                raise InputError(f"--schedule {name}: {why}; leave one of them out")
        if self._needs_reference(schedules) and (failed := self._failed_reference()) is not None:
            return [failed]
        outcomes: list[Outcome] = []
        planned = [one for schedule in schedules for one in self.reference.aimed(self.plan, schedule)]
        for number, (schedule, not_applicable) in enumerate(planned):
            if (why := not_applicable or self._why_not_tried(schedule, outcomes)) is not None:
                outcomes.append(Outcome(schedule.title, None, not_applicable=why))
                continue
            title = f"scenario {number + 1} of {len(planned)}: {schedule.title}"
            with self._timed(schedule.title, title if planned[1:] or self.reference.profile else None) as (one, watch):
                run = self.reference.run_of(self.plan, schedule, self.seed, turn=self.seed)
                one.run, one.result = run_aimed(self.plan, run._replace(is_quiet=self.is_quiet), watch)
                watch.begin("storing the run")
                self.plan.store(one.result, schedule.title)
            outcomes.append(one)
            if one.result.is_interrupted:
                break
            has_passed = all(earlier.verdict != "invalid" for earlier in outcomes)
            if has_passed and self._needs_reference(schedules):  # it has shown several groups, and has hit only one
                return self.run_all(schedules)
        for (schedule, _), outcome in zip(planned, outcomes, strict=False):
            outcome.is_of_all = schedule.is_optional
            if schedule.is_optional and has_only_missed(schedule.name, outcome.result):
                outcome.not_applicable = self._why_not_applicable(schedule)
                outcome.is_missed = why_not_applicable(schedule.name, self.plan, self._used_apis) is None
        return outcomes

    @property
    def _has_several_aims(self) -> bool:
        deployment = self.plan.deployment
        most = max(
            len(deployment.services),
            len(deployment.expected.pipelines),
            len(deployment.dependencies),
            self._most_groups,
        )
        return self.plan.is_aimed and most > 1

    def _needs_reference(self, schedules: Sequence[Schedule]) -> bool:
        """Whether a run without faults is still to come.

        It gives the baseline output. A scenario needs it to count the occurrences of its step (seed 1 just takes the
        first), to find the services and groups, or to learn the clients' timeouts.
        """
        if self.reference.profile is not None:
            return False
        return self.plan.needs_baseline or any(
            self.seed != 1 or self._has_several_aims or one.aim.label or SCENARIOS[one.name].outlasts_timeouts
            for one in schedules
            if one.name in SCENARIOS
        )

    def _failed_reference(self) -> Outcome | None:
        """Run without faults, and return that run if the others cannot build on it."""
        first = self.run_without_faults()
        assert first.result is not None
        # After UNKNOWN, a service may not have shown its work, and its scenarios would wrongly seem not to apply.
        may_lack_work = any(gap.kind.reported != GapKind.ENVIRONMENT for gap in first.result.run.gaps)
        is_useless = (
            self.plan.needs_baseline or first.result.is_interrupted or (self._has_several_aims and may_lack_work)
        )
        return first if first.verdict == "invalid" or (first.verdict == "unknown" and is_useless) else None

    def _why_not_tried(self, schedule: Schedule, earlier: Sequence[Outcome]) -> str | None:
        """Return why one of `all` is not even tried: it would take long or mislead, and cannot happen all the same."""
        if not schedule.is_optional:
            return None
        scenario, knows_habits = SCENARIOS[schedule.name], any(one.verdict == "valid" for one in earlier)
        is_costly = scenario.requires in (GROUPS, TRANSACTIONS) or scenario.deletes_input
        # The requests seen so far are trusted only after a valid run. Otherwise assume that it may send any.
        apis = self._used_apis if is_costly and knows_habits else _ALL_APIS
        return why_not_applicable(schedule.name, self.plan, apis, self._has_spare_broker)

    def _why_not_applicable(self, schedule: Schedule) -> str | None:
        """Return a harmless reason why a scenario was run and did not happen, or None if that leaves it UNKNOWN."""
        scenario = SCENARIOS[schedule.name]
        is_excused = scenario.deletes_input or schedule.title in self._finished
        return why_not_applicable(schedule.name, self.plan, self._used_apis) or (
            scenario.excuse if is_excused else None
        )

    @contextmanager
    def _timed(self, name: str, title: str | None) -> Iterator[tuple[Outcome, Progress]]:
        """Show the progress of a run. The block gives the outcome its result."""

        def announce() -> None:
            self.on_accepted()
            if title is not None and not self.is_quiet:
                say(f"fencepost: {title}", err=True)

        outcome, began = Outcome(name, None), time.monotonic()
        with Progress(on_start=announce, title=title if self.is_quiet else None) as watch:
            yield outcome, watch
        assert outcome.result is not None
        outcome.seconds, profile = time.monotonic() - began, profile_of(outcome.result)
        self._used_apis |= profile.apis
        self._most_groups = max(self._most_groups, len(profile.groups))
        self._has_spare_broker &= profile.has_spare_broker
        if not Facts.of(outcome.result.run.header).was_stopped:
            self._finished.add(name)


def has_only_missed(name: str, result: ApplicationResult | None) -> bool:
    """Return whether a run is UNKNOWN only because this scenario did not happen."""
    if result is None or result.verdict != "unknown" or name not in result.data["application"]["missed_scenarios"]:
        return False
    return all(gap.kind.reported == GapKind.FAULT_MISSED for gap in result.run.gaps)


def combine(outcomes: Sequence[Outcome]) -> Conclusion:
    """Return the verdict on several schedules. One that cannot happen to the application is no run of the series."""
    series = Series(OF_SCENARIOS)
    for outcome in outcomes:
        if outcome.result is not None and outcome.not_applicable is None:
            run = outcome.result.run
            series.add(run.verdict, run.gaps, run.claims, outcome.name)
        elif outcome.is_missed:
            series.add("unknown", [NOT_TRIGGERED])
    return series.conclude()
