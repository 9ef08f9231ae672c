"""Computes the answer of `advise`: which failures lose data in the user's cluster, and which changes help.

`advise` takes these steps for each subject:

1. It simulates the rows. Only the weakest subject gets all scenarios; the others get the key ones.
2. It marks the rows that cannot pass because of a problem, such as a partition that is offline already, or because a
fact about the deployment, such as persistent disks, is false or not known.
3. It tries changes of the settings, and keeps those that help as improvements.

Then the mildest loss is shrunk and stored, so that the user can replay it.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.judging.shrinking.shrinker import Shrinker, Shrunk
from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.runtime.pool import MakePool, Pool
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.search.shrinking import shrink_spec
from fencepost.harness.spec.release_defaults import Release
from fencepost.harness.tools.advice.assessing.changes import BROKERS, FACTORS, SettingChange, changed
from fencepost.harness.tools.advice.assessing.improvements import Improvement, Search
from fencepost.harness.tools.advice.assessing.problems import Circumstances, Problem, problems, with_problems
from fencepost.harness.tools.advice.cluster.deployment import DeploymentFacts
from fencepost.harness.tools.advice.cluster.example import ExampleCluster
from fencepost.harness.tools.advice.cluster.layout import layout_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.failures.random_runs import check_run
from fencepost.harness.tools.advice.failures.scenarios import DISK, POWER, FailureScenario, machine_scenario, scenarios
from fencepost.harness.tools.advice.failures.simulator import Case, Simulator, work
from fencepost.harness.tools.advice.results.outcome import DataLoss
from fencepost.harness.tools.advice.results.reliance import with_facts
from fencepost.harness.tools.advice.results.rows import EXPIRED_RECORDS, RANDOM, ROWS
from fencepost.harness.tools.advice.results.table import RowResult, Table, merged, verdict_of
from fencepost.harness.tools.advice.retention.forecast import RetentionForecast
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean

#: The maximum number of losses that are rerun with all checkers, to find one that can be shrunk.
_REPEATED = 4


@dataclass(frozen=True, slots=True)
class AssessmentOptions:
    """The options of an assessment.

    seeds: the seeds of the runs with random faults.
    jobs: the number of processes.
    shrink_seconds: the wall-clock limit for shrinking; 0 disables it.
    shrink_runs: its limit in runs, or None.
    must_survive, must_stay_writable: the rows of the CI gates.
    explains_threats: also find the fewest settings that fix each row with a `threat`, for that JSON field.
    only_rows: if there are any, only these and those of the gates are assessed.
    """

    seeds: range
    jobs: int
    store: Path
    shrink_seconds: float = 0
    must_survive: tuple[str, ...] = ()
    must_stay_writable: tuple[str, ...] = ()
    explains_threats: bool = False
    shrink_runs: int | None = None
    make_pool: MakePool = Pool
    only_rows: tuple[str, ...] = ()

    @property
    def rows(self) -> tuple[str, ...]:
        """The names of the rows (kinds of failure) to assess, as far as they apply to the cluster."""
        return (*self.only_rows, *self.gated) if self.only_rows else tuple(ROWS)

    @property
    def gated(self) -> tuple[str, ...]:
        """The rows that --must-survive or --must-stay-writable names."""
        return (*self.must_survive, *self.must_stay_writable)


@dataclass(slots=True)
class Assessment:
    """The result of `advise` for one group of topics.

    settings_for: row -> the result of `Search.settings_for`.
    improvements: for the subject with all its replicas in sync, and with those that its problems ask for.
    """

    subject: AdviceSubject
    table: Table
    improvements: list[Improvement] = field(default_factory=list)
    settings_for: dict[str, tuple[tuple[SettingChange, ...] | None, int]] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)

    def mildest(self, loss: DataLoss = DataLoss.COPY_LEFT) -> str | None:
        """Return the first row whose loss is at least as bad as `loss`."""
        return next((name for name, row in self.table.items() if row.loss >= loss), None)

    @property
    def fewest_copies(self) -> int | None:
        """The fewest brokers that held a record when it was acknowledged, in any run."""
        return min(
            (outcome.copies for row in self.table.values() for outcome in row.outcomes if outcome.copies is not None),
            default=None,
        )


@dataclass(slots=True)
class Advice:
    """The result of `advise` for all topics.

    groups: weakest first.
    shrunk: the minimal failure for the mildest loss.
    """

    plan: AssessmentOptions
    release: Release
    groups: list[Assessment]
    shrunk: Shrunk | None = None
    interrupted: bool = False
    #: Why the workers were lost, if that interrupted it.
    lost: str | None = None
    deployment: DeploymentFacts = field(default_factory=DeploymentFacts)
    forecast: RetentionForecast = field(default_factory=RetentionForecast)
    #: The rows that belong to no group.
    own_rows: Table = field(default_factory=dict)
    #: Set if the user has given no cluster.
    example: ExampleCluster | None = None

    @property
    def left_out(self) -> list[str]:
        """The rows of this cluster that the user has excluded."""
        present = _present_rows([group.subject for group in self.groups], self.forecast)
        return [name for name in ROWS if name in present and name not in self.plan.rows]

    @property
    def table(self) -> dict[str, RowResult]:
        """The result of each kind of failure, merged over all groups of topics."""
        table = merged([*(group.table for group in self.groups), self.own_rows], ROWS)
        if self.example and self.example.gap:
            table |= {name: table[name].with_caveat(self.example.gap) for name in self.plan.gated}
        return table

    @property
    def verdict(self) -> Verdict:
        """Whether the data survives every kind of failure in the table."""
        table = self.table
        return verdict_of(table, table)

    @property
    def gate_verdict(self) -> Verdict | None:
        """The verdict of --must-survive and --must-stay-writable over all groups; None without these options."""
        plan = self.plan
        return verdict_of(self.table, plan.must_survive, plan.must_stay_writable) if plan.gated else None

    @property
    def other_rules(self) -> dict[str, int]:
        """The rules that runs without a loss broke, with the number of runs."""
        return dict(Counter(rule for row in self.table.values() for run in row.outcomes for rule in run.other_rules))


def _present_rows(subjects: Sequence[AdviceSubject], forecast: RetentionForecast) -> set[str]:
    return {RANDOM, *forecast.own_rows()}.union(*(scenarios(layout_of(subject)) for subject in subjects))


def check_gates(subjects: Sequence[AdviceSubject], plan: AssessmentOptions, forecast: RetentionForecast) -> None:
    """Raise InputError if an option names a row that does not exist, or that this cluster does not have."""
    present = _present_rows(subjects, forecast)
    for option, names in (
        ("--must-survive", plan.must_survive),
        ("--must-stay-writable", plan.must_stay_writable),
        ("--rows", plan.only_rows),
    ):
        for name in names:
            if name not in ROWS:
                raise InputError(
                    f"{option} {name}: there is no such row; "
                    f"{did_you_mean(name, ROWS, listed_by='fencepost advise --help')}"
                )
            if name not in present:
                raise InputError(f"{option} {name}: this cluster has no such row, because it {ROWS[name].needs}")
    if EXPIRED_RECORDS in plan.must_stay_writable:
        raise InputError(f"--must-stay-writable {EXPIRED_RECORDS}: this row has no downtime; use --must-survive")
    if RANDOM in plan.must_stay_writable:
        raise InputError(
            f"--must-stay-writable {RANDOM}: random faults end by themselves, so this row has no "
            "downtime; name another row"
        )


def advise(
    subjects: Sequence[AdviceSubject],
    release: Release,
    plan: AssessmentOptions,
    watch: ProgressListener = NO_PROGRESS,
    shrinking: Callable[[Shrinker], None] = lambda _: None,
    known: Circumstances | None = None,
) -> Advice:
    """Assess each group of topics. Every loss counts, even an expected one. Ctrl-C returns a partial result."""
    known = known or Circumstances(release.version)
    subjects = [_strict(subject) for subject in subjects]
    cases = [_cases(subject, plan, is_weakest=position == 0) for position, subject in enumerate(subjects)]
    with Workers(work, plan.jobs, plan.make_pool) as workers:
        simulator = Simulator(workers, watch)
        groups = [
            Assessment(subject, simulator.table(subject, listed, "simulating failures"))
            for subject, listed in zip(subjects, cases, strict=True)
        ]
        # The rows of the JSON field `threats`. The first group that loses data in one finds the settings for it.
        unexplained = [name for name, row in ROWS.items() if row.threat and plan.explains_threats]
        for group, listed in zip(groups, cases, strict=True):
            group.problems = problems(group.subject, known, group.table)
            search = Search(simulator, group.subject, release, listed, group.table, plan.rows)
            of_machines = simulator.table(group.subject, _machine_cases(group, known.deployment), "simulating failures")
            group.table = with_problems(with_facts(group.table, known.deployment, of_machines), group.problems)
            group.table = known.forecast.applied_to(group.table)
            if any(problem.voids and not problem.changes for problem in group.problems):
                continue  # a problem makes the simulated losses meaningless, and no change removes it
            start = _without_problems(group)
            group.improvements = (
                search if start is group.subject else _search(simulator, start, release, plan.rows)
            ).improvements()
            group.settings_for = {
                name: search.settings_for(name)
                for name in unexplained
                if name in group.table and group.table[name].loss
            }
            unexplained = [name for name in unexplained if name not in group.settings_for]
    advice = Advice(
        plan,
        release,
        groups,
        interrupted=simulator.interrupted,
        lost=simulator.lost,
        deployment=known.deployment,
        forecast=known.forecast,
        own_rows=with_facts(merged([known.forecast.own_rows()], plan.rows), known.deployment, {}),
        example=known.example,
    )
    if plan.shrink_seconds and not advice.interrupted:
        try:
            advice.shrunk = _shrink(advice, shrinking)
        except KeyboardInterrupt:
            advice.interrupted = True
    return advice


def _strict(subject: AdviceSubject) -> AdviceSubject:
    """Return a copy of the `AdviceSubject` whose runs tolerate no loss, not even one that Kafka documents."""
    return replace(
        subject,
        spec=replace(subject.spec, excuses=False, faults=None),
        repaired=subject.repaired and _strict(subject.repaired),
    )


def _without_problems(group: Assessment) -> AdviceSubject:
    """Return the cluster on which improvements are tried: fully in sync, with missing brokers or replicas added."""
    changes = [change for problem in group.problems for change in problem.changes if change.name in (BROKERS, *FACTORS)]
    return changed(group.subject.repaired or group.subject, changes)


def _search(simulator: Simulator, subject: AdviceSubject, release: Release, rows: Sequence[str]) -> Search:
    cases = {name: key for name, key in scenarios(layout_of(subject), only_key=True).items() if name in rows}
    return Search(simulator, subject, release, cases, simulator.table(subject, cases, "simulating failures"), rows)


def _cases(subject: AdviceSubject, plan: AssessmentOptions, is_weakest: bool) -> dict[str, Sequence[Case]]:
    """Return all scenarios and random seeds for the weakest group and for gated rows, otherwise the key scenarios."""
    layout = layout_of(subject)
    key = scenarios(layout, only_key=True)
    every: dict[str, Sequence[Case]] = {**scenarios(layout), RANDOM: plan.seeds}
    return {
        name: listed if is_weakest or name in plan.gated else key[name]
        for name, listed in every.items()
        if listed and name in plan.rows and (is_weakest or name in plan.gated or name in key)
    }


def _machine_cases(group: Assessment, deployment: DeploymentFacts) -> dict[str, list[FailureScenario]]:
    """Return the scenarios in which a machine with several nodes loses its power, or a disk that they share."""
    layout, machines = layout_of(group.subject), deployment.machines
    cases = {"power": [machine_scenario(layout, machine, POWER) for machine in machines]}
    if deployment.is_false(FactName.DISKS):
        cases["disk"] = [machine_scenario(layout, machine, DISK) for machine in machines if machine.has_one_disk]
    return {name: list(dict.fromkeys(listed)) for name, listed in cases.items() if listed}


def _shrink(advice: Advice, shrinking: Callable[[Shrinker], None]) -> Shrunk | None:
    """Shrink and store the mildest loss that the checkers also find when the run is repeated from its spec."""
    plan = advice.plan

    def progress(shrinker: Shrinker) -> None:
        shrinking(shrinker)
        if plan.shrink_runs is not None and shrinker.runs >= plan.shrink_runs:
            shrinker.budget_seconds = 0

    losses = [(name, outcome.spec) for name, row in advice.table.items() for outcome in row.losing[:2] if outcome.spec]
    for name, spec in losses[:_REPEATED]:
        rule = check_run(spec).rule
        if rule is not None:
            return shrink_spec(
                spec,
                rule,
                f"{spec.mode}-{ROWS[name].threat or name}-{spec.seed}",
                plan.store,
                plan.shrink_seconds,
                progress,
                plan.jobs,
            )
    return None
