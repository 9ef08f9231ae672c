"""Measures how often the first screen of a shrunk failure shows the step at which a mechanical mutant decided.

A step on the screen counts if it is no fault, and if the history changes when that node alone runs the correct code
within 1 ms of the step. So it is not enough that the mutated line ran there. The explanation never knows the mutant.
"""

import io
import math
import random
import re
from collections.abc import Callable, Iterator
from contextlib import closing, redirect_stdout
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from benchmarks.mutants.mutations import Mutant
from benchmarks.mutants.patching import LoadedCode
from benchmarks.mutants.processes import limit_cpu, run_forked
from benchmarks.mutants.search import Outcome, baselines, try_mutants
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.explanation import explain
from fencepost.harness.judging.run import judge, run
from fencepost.harness.judging.shrinking.passes import shrink
from fencepost.harness.judging.shrinking.shrinker import CandidateRunner, Shrinker, begin
from fencepost.harness.results.runs.report import StoredAt
from fencepost.harness.results.runs.report_json import report_to_data
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.results.terminal.output import print_run
from fencepost.harness.simulation.crash import drive
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.kernel.scheduler import NODE, TIME_US, Timer
from fencepost.model.kernel.transport import Item, Transport

_TOLERANCE_US = 1_000
_SEEDS = {"kraft": 8, "zk": 8, "migration": 2}
#: How many mutants are drawn for each that is wanted, and how many runs each gets.
_DRAWN, _RUNS = 25, 1
#: Shrinking ends after this many runs, so that the sample does not depend on the machine.
_SHRINKING_RUNS = 60
_HANG_S = 60


@dataclass(frozen=True, slots=True)
class Caught:
    """A mutant with the shrunk run in which it breaks a rule."""

    mutant: Mutant
    spec: RunSpec


@dataclass(frozen=True, slots=True)
class Explained:
    """The first screen of a failure, and the number of a step on it at which the mutant decided, if any."""

    screen: str
    step: int | None


def caught_mutants(code: LoadedCode, seed: int, wanted: int, progress: Callable[[str], None]) -> Iterator[Caught]:
    """Yield random mutants that a rule catches. The seed chooses them, and is the first seed of their runs."""
    population = code.mutants()
    mutants = random.Random(seed).sample(population, min(len(population), wanted * _DRAWN))
    specs = [RunSpec(seed + one, mode, draws_cluster=True) for mode, seeds in _SEEDS.items() for one in range(seeds)]
    recorded = list(baselines(code, mutants, specs, 1, lambda index: progress(f"{specs[index].name} without a mutant")))
    by_name = {spec.name: spec for spec in specs}
    with closing(try_mutants(code, mutants, recorded, _RUNS, 1)) as tried:
        for result in tried:
            progress(f"{result.mutant.name}: {result.outcome}")
            if result.outcome is Outcome.CAUGHT:
                task = partial(_shrunk, code, result.mutant, by_name[result.run], result.detail)
                (finished,) = run_forked([task], 1)
                yield Caught(result.mutant, finished.values[-1])
                if not (wanted := wanted - 1):
                    return


def _shrunk(code: LoadedCode, mutant: Mutant, spec: RunSpec, rule: str) -> Iterator[RunSpec]:
    def count(shrinker: Shrinker) -> None:
        if shrinker.runs >= _SHRINKING_RUNS:
            shrinker.budget_seconds = 0

    code.apply(mutant)
    limit_cpu(_HANG_S)
    with CandidateRunner() as runner:
        shrinker = begin(judge(CheckedExecution(spec, (), is_search=True)).spec, rule, math.inf, count, runner)
        yield shrinker.spec  # in case that a smaller run hangs
        shrink(shrinker)
    yield shrinker.spec


def explained(code: LoadedCode, caught: Caught) -> Explained:
    """Explain a failure in a process of its own. If that hangs or crashes, nothing is explained."""
    (finished,) = run_forked([partial(_explained, code, caught)], 1)
    return finished.values[0] if finished.values else Explained("the run hung or crashed", None)


def _explained(code: LoadedCode, caught: Caught) -> Iterator[Explained]:
    limit_cpu(_HANG_S)
    switch = code.switch(caught.mutant)
    switch(True)
    result = run(caught.spec)
    if result.verdict != "invalid":  # later events cancelled the violation
        result = run(caught.spec, until_failure=True)
    explain(result)
    report = replace(report_of(result), stored_at=StoredAt(replay="fencepost replay store/run"))
    with redirect_stdout(io.StringIO()) as printed:
        print_run(result, report)
    screen = printed.getvalue()
    assert not decides(result, switch, None, -2 * _TOLERANCE_US), "the run does not replay, so every step would count"
    steps = next((one["steps"] for one in report_to_data(report)["violations"] if "experiments" in one), [])
    shown = (
        number
        for number, step in enumerate(steps, 1)
        if step["kind"] != "fault"
        and re.search(rf" \d\. {re.escape(step['words'])}", screen)
        and decides(result, switch, step["node"], step["time_us"])
    )
    yield Explained(screen, next(shown, None))


def decides(result: RunResult, switch: Callable[[bool], None], node: int | None, time_us: int) -> bool:
    """Return whether the history changes if one node runs the correct code around a time."""
    switch(True)
    execution = Execution(result.spec)
    execution.cluster.simulation.scheduler.tracer = _Correction(switch, node, time_us)
    drive(execution, result.end_us + 1)
    switch(True)
    return any(one != other for one, other in zip(execution.recorder.events, result.events, strict=False))


class _Correction:
    """A tracer that switches the mutant off for the steps of one node around a time."""

    def __init__(self, switch: Callable[[bool], None], node: int | None, time_us: int) -> None:
        self._switch, self._node, self._time_us = switch, node, time_us
        self._is_near = False

    def ran(self, entry: Timer) -> None:
        # An entry without a node starts a process, or delivers a message.
        self._is_near = abs(entry[TIME_US] - self._time_us) <= _TOLERANCE_US
        self._switch(not (self._is_near and (entry[NODE] is None or entry[NODE].node_id == self._node)))

    def arrived(self, connection: Transport, direction: int, item: Item) -> None:
        self._switch(not (self._is_near and connection.routes[direction][1] == self._node))

    def sent(self, *_: Any) -> None:
        pass
