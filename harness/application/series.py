"""The runs of `fencepost exec`: perhaps two without faults, then one for each schedule. Each has its own cluster."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.application.course import Outputs
from fencepost.harness.application.instances import Command, Supervisor
from fencepost.harness.application.live_cluster import WATCH_S, LiveCluster
from fencepost.harness.application.records import disagreement
from fencepost.harness.application.scenarios import GROUPS, SCENARIOS, TRANSACTIONS, Schedule
from fencepost.harness.application.verdict import ApplicationResult
from fencepost.harness.application.watch import ProgressWatch
from fencepost.harness.terminal.progress import Progress
from fencepost.harness.text.plain import say
from fencepost.histories.durations import duration

NOT_APPLICABLE = "not-applicable"


class Plan(NamedTuple):
    """duration_us: stop the command after this time. timeout_us: otherwise it fails if it runs for longer.

    instances: the fewest to run. needs_baseline: the outputs are compared with those of runs without faults.
    new_cluster: makes one for so many instances and a baseline. on_accepted: is called when it has made one.
    """

    command: Command
    setup: Command | None
    duration_us: int | None
    timeout_us: int
    until_caught_up: bool
    instances: int
    needs_baseline: bool
    new_cluster: Callable[[int, Outputs | None], LiveCluster]
    on_accepted: Callable[[], None]


@dataclass(slots=True)
class Outcome:
    """What became of a schedule. result: None if it was not run. not_applicable: why it cannot apply, if so."""

    name: str
    result: ApplicationResult | None
    seconds: float = 0.0
    not_applicable: str | None = None

    @property
    def verdict(self) -> str:
        """`valid`, `invalid`, `unknown` or `not-applicable`."""
        return NOT_APPLICABLE if self.not_applicable or self.result is None else self.result.verdict


def run_series(plan: Plan, schedules: Sequence[Schedule]) -> list[Outcome]:
    """Run and store all, up to a KeyboardInterrupt. A failure without faults is the only outcome. Raises InputError."""
    series = _Series(plan)
    if plan.needs_baseline and (failed := series.take_baseline()) is not None:
        return [failed]
    outcomes: list[Outcome] = []
    for number, schedule in enumerate(schedules, 1):
        # Such a scenario would start a second instance, or pause one for minutes, and could not happen all the same.
        is_costly = schedule.is_optional and SCENARIOS[schedule.name].requires in (GROUPS, TRANSACTIONS)
        if is_costly and any(one.verdict == "valid" for one in outcomes) and (lack := series.lack(schedule.name)):
            outcomes.append(Outcome(schedule.name, None, not_applicable=lack))
            continue
        title = f"scenario {number} of {len(schedules)}: {schedule.name}"
        outcomes.append(series.run(schedule, title if len(schedules) > 1 or plan.needs_baseline else None))
        if series.is_interrupted:
            break
    for schedule, outcome in zip(schedules, outcomes, strict=False):
        if schedule.is_optional and _has_only_missed_faults(outcome):
            outcome.not_applicable = series.lack(schedule.name)
    return outcomes


def _has_only_missed_faults(outcome: Outcome) -> bool:
    data = outcome.result.data if outcome.result is not None and outcome.verdict == "unknown" else None
    return (
        data is not None
        and outcome.name in data["application"]["missed_scenarios"]
        and all(gap["kind"] == GapKind.FAULT_MISSED for gap in data["gaps"])
    )


class _Series:
    def __init__(self, plan: Plan) -> None:
        self.is_interrupted = False
        self._plan = plan
        self._baseline: Outputs | None = None
        self._used_apis: set[str] = set()
        #: The schedules under which the application ended by itself.
        self._finished: set[str] = set()

    def take_baseline(self) -> Outcome | None:
        """Run twice without faults. Return the run that is not valid, if any."""
        outputs = None
        for number in (1, 2):
            outcome = self.run(Schedule("baseline", []), f"run {number} of 2 without faults", outputs)
            if outcome.result is None or outcome.verdict != "valid":
                return outcome
            outputs = outcome.result.outputs()
        self._baseline = outputs
        return None

    def lack(self, name: str) -> str | None:
        """Return why a scenario cannot apply to the application, by all of its runs so far."""
        scenario = SCENARIOS[name]
        if scenario.requires is not None and self._used_apis.isdisjoint(scenario.requires.apis):
            return scenario.requires.lack
        return "it ends before the scenario does" if scenario.takes_time and name in self._finished else None

    def run(self, schedule: Schedule, title: str | None, twin: Outputs | None = None) -> Outcome:
        """Run one schedule, and store it. twin: the outputs of a run without faults, which this one must repeat."""
        began, plan = time.monotonic(), self._plan
        cluster = plan.new_cluster(max(plan.instances, schedule.instances), self._baseline)
        with Progress() as progress:
            with cluster:
                plan.on_accepted()
                if title is not None:
                    say(f"fencepost: {title}", err=True)
                try:
                    if self._set_up(cluster, progress):
                        cluster.inject(*schedule.faults)
                        self._run_application(cluster, progress)
                    cluster.stop(progress)
                except KeyboardInterrupt:
                    cluster.course.gaps.append(Gap(GapKind.UNFINISHED, "interrupted before the command had ended"))
                    self.is_interrupted = True
            result = cluster.result(progress)
            if (
                twin is not None
                and result.verdict == "valid"
                and (why := disagreement(cluster.course, twin, result.outputs()))
            ):
                cluster.course.gaps.append(Gap(GapKind.NOT_CHECKED, why))
                result = cluster.check_again(progress)
            progress.begin("storing the run")
            result.store(cluster.store, f"exec-{schedule.name}", cluster.keeps_records)
        self._used_apis |= cluster.used_apis
        if not cluster.course.was_stopped:
            self._finished.add(schedule.name)
        return Outcome(schedule.name, result, time.monotonic() - began)

    def _set_up(self, cluster: LiveCluster, progress: Progress) -> bool:
        """Return whether the setup has succeeded."""
        if self._plan.setup is not None:
            progress.begin("running --setup")
            supervisor = Supervisor(cluster.server, self._plan.setup._replace(guard=progress.paused), 1)
            try:
                supervisor.start()
                if not supervisor.wait(self._plan.timeout_us / 1_000_000):
                    supervisor.failures.append(
                        f"the command had not ended after {duration(self._plan.timeout_us)}; raise --timeout"
                    )
            finally:
                supervisor.close()
            if supervisor.failures:
                cluster.note_failures(f"--setup: {failure}" for failure in supervisor.failures)
                cluster.course.output = supervisor.output
        cluster.end_setup()
        return not cluster.course.failures

    def _run_application(self, cluster: LiveCluster, progress: Progress) -> None:
        plan = self._plan
        cluster.course.must_catch_up = plan.until_caught_up
        cluster.course.is_service = plan.duration_us is not None
        progress.begin("running")
        watch = ProgressWatch(cluster.server, cluster.course)
        deadline = time.monotonic() + (plan.duration_us or plan.timeout_us) / 1_000_000
        supervisor = cluster.supervise(plan.command._replace(guard=progress.paused))
        while (left_s := deadline - time.monotonic()) > 0:
            if supervisor.wait(min(WATCH_S, left_s)) or cluster.server.error is not None:
                return
            status = watch.status()
            progress.at(0, status.words)
            if status.is_stalled or (plan.until_caught_up and status.is_caught_up):
                return
        if plan.duration_us is None:
            late = duration(plan.timeout_us)
            supervisor.failures.append(
                f"the command had not caught up after {late}; raise --timeout"
                if plan.until_caught_up
                else f"the command had not ended after {late}; give a service --until-caught-up or a --duration, "
                "or raise --timeout"
            )
