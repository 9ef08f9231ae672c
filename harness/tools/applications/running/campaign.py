"""An application as the subject of a campaign: which faults a seed has, and how a worker runs it.

A campaign runs many seeds in worker processes. The plan says how to start the application. The reference is its run
without faults, whose profile lists the requests that it sent, so that generated faults aim at steps that it really
takes. A schedule is a given list of faults, or a scenario: a named fault such as a lost acknowledgement.
"""

import hashlib
import json
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.harness.runtime.pool import ending_cleanly
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.search.cases import Case, StorePolicy, SystemInfo
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig, SystemUnderTest
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.harness.tools.applications.deployment.planned_faults import faults_from_json, faults_to_json
from fencepost.harness.tools.applications.deployment.scenarios import COMMITTING, SCENARIOS, Schedule
from fencepost.harness.tools.applications.results.load import was_only_late
from fencepost.harness.tools.applications.results.summary import details
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.exec_result import CaseResult, ExecResult
from fencepost.harness.tools.applications.running.fingerprint import Fingerprint
from fencepost.harness.tools.applications.running.generated_faults import application_kinds, generate_faults, with_grace
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.running.run_summary import RunSummary
from fencepost.harness.tools.applications.running.series import (
    NOT_TRIGGERED,
    Reference,
    has_only_missed,
    run_aimed,
    why_not_applicable,
)
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds.protocol import CloseIdle, EvictFetchSessions, ExpireLogin, StaleMetadata

GENERATED = "generated"
#: The first runs start one after another. Processes need the most CPU at their start, and would delay the clusters.
_START_GAP_S, _ALL_STARTS_S = 2, 15
#: The kinds of fault that only some applications meet.
_NEEDS = {
    **dict.fromkeys(kinds_with(Trait.MEETS_CALLS), "a [dependency.NAME] in fencepost.toml"),
    ExpireLogin.name: "clients that log in (--user or --oauth)",
    StaleMetadata.name: "a client that asks for metadata after a leader has changed",
    EvictFetchSessions.name: "a consumer that uses fetch sessions",
    CloseIdle.name: "a connection that is idle for a while",
}


@dataclass
class ApplicationSubject(SystemUnderTest):
    """An application under test in a campaign: it turns each seed into a run with faults.

    schedules: the seeds take turns at them; without any, they generate faults.
    reference: what the run without faults has shown.
    """

    plan: ApplicationPlan
    reference: Reference
    schedules: Sequence[Schedule] = ()

    @property
    def about(self) -> SystemInfo:
        plan, cluster = self.plan, self.plan.deployment.cluster
        draw_from = None if self.schedules else plan.draw_from
        about = SystemInfo(plan.name, cluster.mode, cluster.bugs, draw_from, plan.is_exact, overtime_s=plan.longest_s)
        return about._replace(prefers_this_process=plan.time.is_slow_to_start)

    @cached_property
    def _fingerprint(self) -> Fingerprint:
        return Fingerprint(self.plan, self.reference.reads)

    def identity(self) -> str:
        schedules = [schedule._replace(faults=faults_to_json(schedule.faults)) for schedule in self.schedules]
        text = json.dumps([self._fingerprint.digest, schedules], sort_keys=True)
        return hashlib.sha256(text.encode()).hexdigest()[:16]

    def why_unknown(self) -> str | None:
        return self._fingerprint.unknown

    def has_changed(self) -> bool:
        return self._fingerprint.files.has_changed()

    def untested(self, runs: int) -> str | None:
        missing = len(self.schedules) - runs
        return f"{missing} of the {len(self.schedules)} schedules were not run; give more runs" if missing > 0 else None

    def schedule_of(self, outcome: SeedOutcome) -> str | None:
        summary = RunSummary.of(outcome) if self.about.draw_from is None else None
        return None if summary is None else summary.schedule

    def advice(self, kinds: Sequence[str]) -> str:
        """Say what to do about these kinds of fault, which were asked for and never happened."""
        needs = [f"{kind} needs {_NEEDS[kind]}" for kind in kinds if kind in _NEEDS]
        return "; ".join([*needs, "give more --runs, or fewer kinds in --faults (--verbose lists the skipped faults)"])

    def run_of(self, seed: int) -> RunCase:
        """Return the run of a seed, with one of the given schedules or with generated faults."""
        plan, profile = self.plan, self.reference.profile
        if self.schedules:
            # In each further turn, a scenario hits another occurrence of its step, such as a later commit.
            turn, position = divmod(seed - 1, len(self.schedules))
            return self.reference.run_of(plan, self.schedules[position], seed, turn + 1)._replace(is_quiet=True)
        assert profile is not None
        # A program that keeps no position begins again after a kill, and nothing says what it may then write.
        has_output = plan.deployment.expected.pipelines or self.reference.has_effects
        keeps_position = has_output or not profile.apis.isdisjoint(COMMITTING.apis)
        kinds = application_kinds(plan.draw_from, profile.mode)
        supported = [kind for kind in kinds if not plan.time.why_not([Fault(kind, duration_us=0)])]
        faults = generate_faults(
            Stream(seed, "application faults"),
            profile,
            supported,
            plan.hits_instances and bool(keeps_position),
            plan.longest_timeout_us,
        )
        if plan.is_aimed:
            faults = with_grace(faults, max(service.command.grace_us for service in plan.deployment.services))
        return self.reference.run(GENERATED, seed, faults)._replace(is_quiet=True)

    def case_of(self, config: CampaignConfig, seed: int) -> Case:
        run = self.run_of(seed)
        # A scenario of `--schedule all` may miss for a harmless reason, such as a job that ends first.
        may_miss = any(
            schedule.is_optional and schedule.name == run.name and SCENARIOS[schedule.name].why_not_applicable
            for schedule in self.schedules
        )
        delay_s = self.delay_s(config, seed - config.first)
        return Case(None, partial(run_in_worker, self.plan, run, delay_s=delay_s, may_miss=may_miss))

    def delay_s(self, config: CampaignConfig, position: int) -> float:
        """Return how long this run of a campaign waits, so that the first runs do not all start at once."""
        is_early = self.plan.minds_load and position < config.jobs
        return position * min(_START_GAP_S, _ALL_STARTS_S / config.jobs) if is_early else 0

    def repetition_of(self, outcome: SeedOutcome) -> RunCase:
        """Return the run that gave an outcome, with its stored faults. Generating them again might give others."""
        return with_faults_of(outcome, self.run_of(outcome.seed))


class SeedResults(ExecResult[CaseResult]):
    """The result of a campaign. Its cases are the outcomes that the campaign keeps; the journal has the others."""

    campaign: Campaign

    def __init__(self, subject: ApplicationSubject, campaign: Campaign) -> None:
        cases = {seed: CaseResult(outcome.name, outcome) for seed, outcome in campaign.outcomes.items()}
        super().__init__(list(cases.values()), campaign.stopped, campaign=campaign)
        self._subject = subject
        #: The first case that has broken each rule.
        self.first_failures = {rule: cases[first.seed] for rule, (first, *_) in campaign.failures_by_rule().items()}

    def conclusion(self) -> Conclusion:
        """Return the verdict on all runs, which the campaign has added to its `Series` as they ended."""
        return self.campaign.conclusion()

    def to_reduce(self) -> list[CaseResult]:
        """The first failure of each rule is repeated."""
        cases = list(self.first_failures.values())[: self._subject.plan.reduced_rules]
        for case in cases:
            assert case.outcome is not None
            case.run = self._subject.repetition_of(case.outcome)
        return cases

    @property
    def reduced(self) -> dict[str, Reduced]:
        """What has come of repeating and shrinking, by rule."""
        return {rule: case.reduced for rule, case in self.first_failures.items() if case.reduced is not None}


def with_faults_of(outcome: SeedOutcome, run: RunCase) -> RunCase:
    """Return the run with the faults that gave an outcome."""
    return run._replace(faults=faults_from_json(json.loads(outcome.faults or "[]")))


def run_in_worker(
    plan: ApplicationPlan, run: RunCase, store_policy: StorePolicy, *, delay_s: float = 0, may_miss: bool = False
) -> SeedOutcome:
    """Perform, check and store a run. Raises InputError.

    may_miss: the run is set aside if its scenario does not happen.
    """
    time.sleep(delay_s)
    began_s, cpu_s = time.monotonic(), time.process_time()
    with ending_cleanly():
        aimed, result = run_aimed(plan, run, NO_PROGRESS)
        # It broke no rule, and one hiccup of the machine should not cost a long campaign its verdict.
        if was_late := result.verdict == "unknown" and was_only_late(result.run.gaps):
            aimed, result = run_aimed(plan, run, NO_PROGRESS)
        outcome = outcome_of(aimed, result, was_late)
        outcome.extra |= plan.further_data(result)
        if may_miss and has_only_missed(run.name, result):
            outcome.gaps = [NOT_TRIGGERED]
        if store_policy.stores(outcome) and not store_policy.is_remote:
            plan.store(result, run.name)
    outcome.run_directory, outcome.unstored = result.report.run_directory, result.report.unstored
    return replace(outcome, wall_seconds=time.monotonic() - began_s, cpu_seconds=time.process_time() - cpu_s)


def applicable(
    plan: ApplicationPlan, reference: Reference, schedules: Sequence[Schedule]
) -> tuple[list[Schedule], list[str]]:
    """Return the schedules that can happen to the application, and a note for each of `all` that cannot.

    Raises InputError if one that the user has named cannot.
    """
    profile, kept, notes = reference.profile, [], []
    assert profile is not None
    for schedule in schedules:
        why = (
            why_not_applicable(schedule.name, plan, profile.apis, profile.has_spare_broker)
            if schedule.name in SCENARIOS
            else None
        )
        if why is None:
            aimed = reference.aimed(plan, schedule)
            kept += [variant.schedule for variant in aimed if variant.not_applicable is None]
            notes += [
                f"{variant.schedule.title} is not applicable: {variant.not_applicable}"
                for variant in aimed
                if variant.not_applicable
            ]
        elif schedule.is_optional:
            notes.append(f"{schedule.name} is not applicable: {why}")
        else:
            raise InputError(f"--schedule {schedule.name}: it cannot happen to this application: {why}")
    return kept, notes


def outcome_of(run: RunCase, result: ApplicationResult, was_late: bool = False) -> SeedOutcome:
    """Return what a worker reports of a run.

    was_late: as in `RunSummary`.
    """
    report, about = result.report, result.report.application_facts
    keeps_records = result.record.deployment.keeps_records  # the journal is in the store too
    return SeedOutcome(
        run.seed,
        result.run.verdict,
        result.run.digest,
        result.shown_violations(),
        report.losses_by_design,
        result.run.coverage,
        gaps=list(result.run.gaps) if result.verdict == "unknown" else [],
        claims=list(result.run.claims),
        virtual_us=result.run.end_us,
        faults=json.dumps(faults_to_json(run.faults)),
        notes=list(about.notes),
        details=details(report) if keeps_records else [],
        run_directory=report.run_directory,
        unstored=report.unstored,
        extra=RunSummary(run.name, about, was_late).to_data(),
    )
