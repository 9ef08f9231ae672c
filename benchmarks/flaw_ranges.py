"""Runs each flaw's schedule on the newest release of every branch, and once with Kafka's own timeouts.

    python -m benchmarks.flaw_ranges [--seeds N] [--again] [--data FILE] [ID ...]

The worst flaws come first. Each result is recorded at once, and a later call continues where this one was stopped.
If a schedule does not fail on the newest release that has its flaw, a pass elsewhere would say nothing, so its other
runs are left out. `make docs` then renews the table. It needs JDK 25 and Maven.
"""

import argparse
import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import batched, product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from docs.generate.flaws import current
from fencepost.checkers.core.verdict import INVALID
from fencepost.harness.cli.commands.runs.run import run as run_command
from fencepost.harness.engines.choice import engine_of
from fencepost.harness.engines.kafka.jvms import AOT_VARIABLE
from fencepost.harness.java.class_paths import is_before
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.questions.damage import ask_about_damage
from fencepost.harness.options.given import DEFAULT_SEED, SimulationOptions
from fencepost.harness.options.planning import Purpose, plan_run
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.flaw_steps import FLAW_STEPS, run_arguments
from fencepost.histories.errors import InputError
from fencepost.model.bugs.affected import KNOWN_RELEASES
from fencepost.model.bugs.catalogue import is_known_for
from fencepost.model.bugs.flaw_runs import RECORDED, FlawRun, Outcome, read_runs, write_runs
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.configuration.effective import KAFKA_TIMEOUTS

#: So many flaws share the JVM of each release, whose start costs about three runs.
_BATCH = 20


class Task(NamedTuple):
    """A run to record."""

    bug: KnownBug
    release: str
    has_kafka_timeouts: bool = False

    @property
    def key(self) -> tuple[str, str, bool]:
        return self.bug.bug_id, self.release, self.has_kafka_timeouts


def _newest_affected(bug: KnownBug) -> str | None:
    return next((release for release in reversed(bug.runnable_releases) if bug.releases.includes(release)), None)


def _is_measurable(bug: KnownBug) -> bool:
    steps = FLAW_STEPS.get(bug.bug_id)
    return (steps.breaks_rule if steps else bool(bug.rules)) and _newest_affected(bug) is not None


def _tasks(bugs: Sequence[KnownBug]) -> Iterator[Task]:
    for batch, release in product(batched(bugs, _BATCH, strict=False), reversed(KNOWN_RELEASES)):
        for bug in (bug for bug in batch if release in bug.runnable_releases):
            yield Task(bug, release)
            if release == _newest_affected(bug):
                yield Task(bug, release, has_kafka_timeouts=True)


def record(bugs: Sequence[KnownBug], data: Path, measure: Callable[[Task], FlawRun]) -> Iterator[FlawRun]:
    """Make the runs that the file lacks, and yield each once it is in the file."""
    runs = {(run.flaw, run.release, run.has_kafka_timeouts): run for run in read_runs(data)}
    for task in _tasks(list(filter(_is_measurable, bugs))):
        first = runs.get((task.bug.bug_id, _newest_affected(task.bug) or "", False))
        if task.key not in runs and (first is None or first.outcome.is_failure):
            runs[task.key] = measure(task)
            write_runs(runs.values(), data)
            yield runs[task.key]


def planned(task: Task) -> RunSpec:
    """Return the run of `fencepost bugs replay ID --real-kafka`, moved to the task's release. Raises InputError."""
    with TemporaryDirectory() as folder:
        arguments = run_arguments(task.bug.bug_id, Path(folder))
        options = SimulationOptions.of(run_command.make_context("run", arguments).params)
        if options.upgrade_to is not None:
            options = replace(options, upgrade_to=task.release)
        else:
            mode = options.mode if is_before(task.release, "4.0") else "kraft"
            options = replace(options, kafka_version=task.release, mode=mode)
        if task.has_kafka_timeouts:
            options = replace(options, profile=KAFKA_TIMEOUTS)
        seed = DEFAULT_SEED if options.seed is None else options.seed
        return plan_run(seed, options, Purpose.RUN, has_seed=options.seed is not None).spec


def _attempt(task: Task, spec: RunSpec) -> FlawRun:
    """Run a spec once: without the repetition in a fresh JVM, the experiments and the report."""
    with infrequent_gc():
        performed = engine_of(spec).begin(spec)
        performed.advance()
        examination = Examination(performed)
        ask_about_damage(examination, is_alone=True)
        result = performed.concluded(header=examination.header)
    flaw = task.bug.bug_id
    if result.verdict != INVALID:
        gaps = tuple(sorted({str(gap.kind) for gap in result.gaps}))
        return FlawRun(*task.key, Outcome.INCOMPLETE if gaps else Outcome.PASSED, spec.seed, gaps)
    rules = tuple(sorted({str(violation.rule) for violation in violations_of(result.results)}))
    if any(flaw in (named or ()) for named in dict(examination.account.flaws_by_subject).values()):
        return FlawRun(*task.key, Outcome.SHOWN, spec.seed, rules)
    is_same = any(is_known_for(flaw, rule) for rule in rules)
    return FlawRun(*task.key, Outcome.UNNAMED if is_same else Outcome.OTHER_RULE, spec.seed, rules)


def measured(task: Task, seeds: int = 1) -> FlawRun:
    """Return the attempt that comes nearest to showing the flaw. A followed schedule has two forms for each seed."""
    attempts = []
    try:
        spec = planned(task)
        pinned = tuple(spec.followed.pinned) if spec.followed else ()
        forms = [spec, *([spec.with_schedule(pinned)] if pinned and pinned != spec.schedule else [])]
        for seed, form in product(range(spec.seed, spec.seed + seeds), forms):
            attempts.append(_attempt(task, replace(form, seed=seed, expects_failure=False)))
            if attempts[-1].outcome.is_failure:
                break
    except InputError as refusal:
        return FlawRun(*task.key, Outcome.REFUSED, details=(str(refusal),))
    return min(attempts, key=lambda attempt: list(Outcome).index(attempt.outcome))


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a line for each run."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bugs = {bug.bug_id: bug for bug in current()}
    parser.add_argument("flaws", nargs="*", metavar="ID", choices=bugs, help="default: all")
    parser.add_argument("--seeds", type=int, default=1, help="to try until the schedule fails (default: 1)")
    parser.add_argument("--again", action="store_true", help="first forget their runs that have not shown the flaw")
    parser.add_argument("--data", type=Path, default=RECORDED, metavar="FILE")
    given = parser.parse_args(arguments)
    chosen = given.flaws or bugs
    if given.again:
        kept = (run for run in read_runs(given.data) if run.flaw not in chosen or run.outcome is Outcome.SHOWN)
        write_runs(kept, given.data)
    os.environ[AOT_VARIABLE] = "off"  # a release's cache costs more than it saves in a few JVMs
    for run in record([bugs[flaw] for flaw in chosen], given.data, lambda task: measured(task, given.seeds)):
        timeouts = " with Kafka's timeouts" * run.has_kafka_timeouts
        print(f"{run.flaw} on {run.release}{timeouts}: {run.outcome}", *run.details, flush=True)


if __name__ == "__main__":
    main()
