"""Runs the campaign's seeds without a mutant, then each mutant on the seeds that reach it."""

import time
import zlib
from array import array
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from itertools import zip_longest

from benchmarks.mutants.mutations import Mutant
from benchmarks.mutants.patching import LoadedCode
from benchmarks.mutants.processes import Finished, limit_cpu, run_forked
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, is_by_chance
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import judge
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import Event
from fencepost.histories.recorder import event_line

#: A run hangs if it takes this many times the CPU time of the same run without the mutant.
_HANG_FACTOR = 8


class Outcome(StrEnum):
    """What the campaign made of a mutant."""

    CAUGHT = "caught"
    UNKNOWN = "unknown"
    SURVIVED = "survived"
    UNCHANGED = "unchanged"
    UNREACHED = "unreached"


@dataclass(frozen=True, slots=True)
class Baseline:
    """One run without a mutant.

    checksums: one for each event. reached: the indexes of the mutants that can affect the run.
    problem: why the run is not valid, or None. Such a run says nothing about a mutant.
    """

    spec: RunSpec
    checksums: Sequence[int]
    reached: frozenset[int]
    kernel_events: int
    cpu_s: float
    problem: str | None


@dataclass(frozen=True, slots=True)
class MutantResult:
    """The outcome of a mutant after `runs` of the `reaching` runs.

    run: the name of the run that decided the outcome. detail: its rule, its error or its first changed event.
    """

    mutant: Mutant
    outcome: Outcome
    runs: int
    reaching: int
    run: str | None = None
    detail: str | None = None


def baselines(
    code: LoadedCode, mutants: Sequence[Mutant], specs: Sequence[RunSpec], jobs: int, starting: Callable[[int], None]
) -> Iterator[Baseline]:
    """Run each spec once and record which mutants it reaches. Raises RuntimeError if a process dies.

    starting: called in a forked process with the index of each spec.
    """

    def share(first: int) -> Iterator[Baseline]:
        reached: set[int] = set()
        code.add_probes(mutants, reached.add)
        for index, spec in list(enumerate(specs))[first::jobs]:
            starting(index)
            reached.clear()
            started_s = time.process_time()
            result = judge(CheckedExecution(spec, (), is_search=True))
            problem = None if result.verdict == "valid" else _rule(result) or result.evidence.reasons[0]
            yield Baseline(
                spec,
                array("L", map(_checksum, result.events)),
                frozenset(reached),
                result.kernel_events,
                time.process_time() - started_s,
                problem,
            )

    for finished in run_forked((partial(share, first) for first in range(jobs)), jobs):
        if finished.exit_code:
            raise RuntimeError(f"a run without a mutant ended its process with exit code {finished.exit_code}")
        yield from finished.values


def try_mutants(
    code: LoadedCode, mutants: Sequence[Mutant], recorded: Iterable[Baseline], max_runs: int, jobs: int
) -> Iterator[MutantResult]:
    """Yield the result of each mutant in order. It gets the cheapest runs that reach it, until one is not valid."""
    usable = sorted(
        (one for one in recorded if one.problem is None), key=lambda one: (one.kernel_events, one.spec.name)
    )
    reaching = [[one for one in usable if index in one.reached] for index in range(len(mutants))]
    tasks = (partial(_runs, code, mutant, runs[:max_runs]) for mutant, runs in zip(mutants, reaching, strict=True))
    for mutant, runs, finished in zip(mutants, reaching, run_forked(tasks, jobs), strict=True):
        yield _result(mutant, runs, finished)


def _runs(code: LoadedCode, mutant: Mutant, runs: Sequence[Baseline]) -> Iterator[tuple[Outcome, str | None]]:
    """Yield the mutant's outcome so far after each run."""
    if runs:
        code.apply(mutant)
    change = None
    for baseline in runs:
        limit_cpu(_HANG_FACTOR * baseline.cpu_s + 1)
        try:
            result = judge(CheckedExecution(baseline.spec, (), is_search=True))
        except Exception as error:
            yield Outcome.UNKNOWN, f"the run crashed: {type(error).__name__}: {error}"
            return
        if result.verdict == "invalid":
            yield Outcome.CAUGHT, _rule(result)
            return
        if result.verdict == "unknown" and not is_by_chance(result.gaps, OF_GENERATED_FAULTS):
            yield Outcome.UNKNOWN, result.evidence.reasons[0]
            return
        change = change or _first_change(result.events, baseline.checksums)
        yield Outcome.SURVIVED if change else Outcome.UNCHANGED, change


def _result(mutant: Mutant, reaching: Sequence[Baseline], finished: Finished) -> MutantResult:
    steps = finished.values
    if finished.exit_code:
        why = "the run hung" if finished.timed_out else f"the process died with exit code {finished.exit_code}"
        steps = [*steps, (Outcome.UNKNOWN, why)][: len(reaching)]
    if not steps:
        return MutantResult(mutant, Outcome.UNREACHED, 0, 0)
    outcome, detail = steps[-1]
    run = None if outcome is Outcome.UNCHANGED else reaching[steps.index(steps[-1])].spec.name
    return MutantResult(mutant, outcome, len(steps), len(reaching), run, detail)


def _rule(result: RunResult) -> str | None:
    violations = [violation for checked in result.results for violation in checked.violations]
    return min(violations, key=lambda violation: violation.time_us).rule if violations else None


def _checksum(event: Event) -> int:
    return zlib.crc32(event_line(event).encode("ascii"))


def _first_change(events: Sequence[Event], checksums: Sequence[int]) -> str | None:
    for event, checksum in zip_longest(events, checksums):
        if event is None:
            return "the history ends earlier"
        if _checksum(event) != checksum:
            return event_line(event)
    return None
