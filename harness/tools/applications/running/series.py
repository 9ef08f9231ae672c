"""An application's run without faults, and the runs of schedules that build on it.

A schedule is a list of faults, or a scenario. A run without faults comes first if the others need it as their
*reference*: to compare their output with, or to learn which services and groups there are, so that each scenario can be
*aimed* at each. The seed chooses which occurrence of its step a scenario hits.
"""

import time
from collections.abc import Callable, Sequence, Set
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.deployment.cluster_plan import Outputs
from fencepost.harness.tools.applications.deployment.scenarios import (
    SCENARIOS,
    Occurrence,
    PlannedFault,
    RunLayout,
    ScenarioAim,
    Schedule,
)
from fencepost.harness.tools.applications.deployment.script import Script
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects
from fencepost.harness.tools.applications.results.profile import Profile, profile_of
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.aims import Aimed, aimed
from fencepost.harness.tools.applications.running.fingerprint import Reads, noting_reads
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.running.second_control import expected_effects

NO_FAULTS, BASELINE = "no-faults", "baseline"
#: The gap of a scenario of `all` that the application may miss by chance.
NOT_TRIGGERED = Gap(GapKind.NOT_TRIGGERED, "the scenario did not apply")
#: Consecutive seeds step through the occurrences by the golden ratio, so that any few of them are spread evenly.
_STRIDE = 0.6180339887
#: The last occurrences are left out, because their number varies from run to run.
_AIMED_SHARE = 0.95


@dataclass(slots=True)
class Reference:
    """What runs without faults have shown about an application: its requests, its output and its files.

    profile: None if there was none.
    baseline: for `--expect`.
    reads: the files that the application has read.
    effects: where the input of consumers without a pipeline must end.
    """

    profile: Profile | None = None
    baseline: Outputs | None = None
    reads: Reads = field(default_factory=Reads)
    effects: ExpectedEffects | None = None

    @property
    def has_effects(self) -> bool:
        """Whether something shows what has become of an input, although no pipeline is declared."""
        return self.effects is not None and bool(self.effects.effects or self.effects.states)

    def aimed(self, plan: ApplicationPlan, schedule: Schedule) -> list[Aimed]:
        """Return the schedule once for each service and group. Raises InputError."""
        return aimed(schedule, plan.deployment, self.profile) if plan.is_aimed else [Aimed(schedule)]

    def run_of(self, plan: ApplicationPlan, schedule: Schedule, seed: int, turn: int) -> RunCase:
        """Return the run of a schedule.

        turn: chooses the occurrence that a scenario hits; 1 is the first.
        """
        faults = schedule.faults
        if schedule.name in SCENARIOS:
            deployment, profile = plan.deployment, self.profile or Profile({})
            aim = (
                schedule.aim if plan.is_aimed else ScenarioAim(output=deployment.aim_at(deployment.services[0]).output)
            )
            total = profile.times_of(
                SCENARIOS[schedule.name].point(aim), deployment.instances_of(aim) if aim.label else ()
            )
            if aim.only_calls:  # the first are those of its start
                turn += 1
            number = 1 + int((turn - 1) * _STRIDE % 1 * _AIMED_SHARE * total)
            faults = [Occurrence(schedule.name, number, max(profile.timeouts_us, default=None), aim)]
        return self.run(schedule.name, seed, faults)._replace(instances=schedule.instances)

    def run(self, name: str, seed: int, faults: Sequence[PlannedFault]) -> RunCase:
        """Return a run with these faults, which expects what the runs without faults have shown."""
        profile = self.profile or Profile({})
        return RunCase(
            name,
            seed,
            faults,
            baseline=self.baseline,
            committing=profile.committing,
            effects=self.effects,
            reading=profile.reading,
        )


def run_aimed(plan: ApplicationPlan, run: RunCase, watch: ProgressListener) -> tuple[RunCase, ApplicationResult]:
    """Perform a run. If the request that was to trigger its scenario never came, retry with earlier ones."""
    result = plan.run(run, watch)
    for occurrence in [fault for fault in run.faults if isinstance(fault, Occurrence)]:
        after_a_third = 1 + (occurrence.number - 1) // 3
        earlier = sorted({after_a_third, 1} - {occurrence.number}, reverse=True)
        others = [occurrence._replace(number=number) for number in earlier]
        if (
            occurrence.aim
            and occurrence.aim.group
            and occurrence.aim.group not in (group.name for group in profile_of(result).groups)
        ):
            # The group has a new name in each run, so only its topics and instances can stand for it.
            others = [occurrence._replace(number=1, aim=occurrence.aim._replace(group=None))]
        for other in others:
            if has_only_missed(occurrence.name, result):
                run = run._replace(faults=[other])
                result = plan.run(run, watch)
    return run, result


def why_not_applicable(
    name: str, plan: ApplicationPlan, used_apis: Set[str], has_spare_broker: bool = True
) -> str | None:
    """Return why a scenario cannot apply to an application that sends these requests, or None."""
    scenario = SCENARIOS[name]
    # The cluster may not support a kind of fault. A dummy layout of one broker and one instance shows the kinds.
    if why := plan.time.why_not(scenario.faults(RunLayout([1], [0]))):
        return why
    if scenario.requires is not None and used_apis.isdisjoint(scenario.requires.apis):
        return scenario.requires.not_applicable
    if scenario.hits_dependency and not plan.deployment.dependencies:
        return "it has no dependency"
    if scenario.deletes_input and (plan.needs_baseline or plan.deployment.expected.verify):
        return "--expect and --verify cannot allow for deleted input"
    return "the cluster cannot spare a broker" if scenario.needs_spare_broker and not has_spare_broker else None


class Watched(NamedTuple):
    """The last run of an application without faults, and what all such runs have shown."""

    run: RunCase
    result: ApplicationResult
    reference: Reference
    seconds: float


def run_without_faults(
    plan: ApplicationPlan,
    seed: int,
    showing: Callable[[str], AbstractContextManager[ProgressListener]],
    is_quiet: bool = True,
    script: Script | None = None,
) -> Watched:
    """Run the application without faults, as often as is needed to learn its usual output.

    That is once, twice for a baseline, and more if no pipeline is declared. A run that fails is stored. Raises
    InputError.

    showing: gets the title of a run, and shows its progress.
    """
    twin = None  # the outputs of the previous run, with which the next must agree
    effects = None
    with noting_reads() as reads:
        for number, name in enumerate([BASELINE] * 2 if plan.needs_baseline else [NO_FAULTS], 1):
            title = f"run {number} of 2 without faults" if plan.needs_baseline else "a first run without faults"
            run, began_s = RunCase(name, seed, is_quiet=is_quiet, script=script, effects=effects), time.monotonic()
            with showing(title) as watch:
                result = plan.run(run, watch)
                is_sound = result.verdict != "invalid" and not (result.record.failures or result.is_interrupted)
                if effects is None and is_sound and result.record.observed is not None:
                    watch.begin("finding the effects of the input")
                    effects = expected_effects(plan, run, result, watch)
                    result = result.with_effects(effects)
                elif effects is None and result.verdict == "valid":
                    effects = ExpectedEffects()  # each consumer has its pipeline
                if twin is not None and result.verdict == "valid" and (why := result.disagreement(twin)):
                    result = result.with_gap(Gap(GapKind.NOT_CHECKED, why))
                if result.verdict != "valid" or name == BASELINE:
                    plan.store(result, name)
            twin = result.outputs() if plan.needs_baseline else None
            if result.verdict != "valid":
                break
    return Watched(run, result, Reference(profile_of(result), twin, reads, effects), time.monotonic() - began_s)


def can_build_on(
    plan: ApplicationPlan, watched: Watched, schedules: Sequence[Schedule], needs_work: bool = True
) -> bool:
    """Return whether runs with faults can say anything, given the result of the run without faults.

    Faults need a given schedule, or a step of the application to aim at, such as a commit. And that run must be valid:
    otherwise a service may not have shown its work, and its cases would be missing. It may also be unknown only because
    the machine was busy, unless later runs compare their output with it.

    needs_work: False if the cases do not follow from the work that the run has shown. It may then have left something
        unchecked, as it does for a service that writes only when a fault happens.
    """
    result, profile = watched.result, watched.reference.profile
    harmless = (GapKind.ENVIRONMENT,) if needs_work else (GapKind.ENVIRONMENT, GapKind.NOT_CHECKED)
    is_harmless = result.verdict == "unknown" and all(gap.kind.reported in harmless for gap in result.run.gaps)
    is_enough = is_harmless and not (plan.needs_baseline or result.is_interrupted)
    return bool(schedules or (profile and profile.points)) and (result.verdict == "valid" or is_enough)


def never_valid(plan: ApplicationPlan, watched: Watched) -> Watched:
    """Return the run without faults as a command's only result. No fault was tested, so VALID becomes UNKNOWN."""
    if watched.result.verdict == "valid":
        why = "the application neither wrote, fetched nor committed, so there is no step to aim a fault at"
        watched = watched._replace(result=watched.result.with_gap(Gap(GapKind.FAULT_MISSED, why)))
        plan.store(watched.result, watched.run.name)
    return watched


def has_only_missed(name: str, result: ApplicationResult | None) -> bool:
    """Return whether a run is UNKNOWN only because this scenario did not happen."""
    if result is None or result.verdict != "unknown" or name not in result.report.application_facts.missed_scenarios:
        return False
    return all(gap.kind.reported == GapKind.FAULT_MISSED for gap in result.run.gaps)
