"""Varies a failing run in one respect at a time, to find out what its violation needs.

Each experiment leaves out one fault, leaves out the operations of one kind, or injects one fault at another time.
Everything else, the random streams too, stays as it is. The work is counted and not timed, so the results are the same
on every machine.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.harness.engines.engine import EngineRun
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.extra_runs import attempt
from fencepost.harness.results.analysis.history_index import HistoryIndex, fault_nodes
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.explanation import ExperimentResult
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import Event
from fencepost.histories.text.durations import rounded_duration, seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import Injected
from fencepost.histories.workload import Op
from fencepost.nemesis.core.faults import at_time
from fencepost.nemesis.schedule.reading import without_dangling

#: The results of an experiment: no violation, the same rule is broken, or only other rules are.
PASSES, FAILS, FAILS_OTHERWISE = "passes", "fails", "fails otherwise"
#: Recording and checking an event takes as long as this many callbacks of the scheduler.
_EVENT_WORK = 8
_SLICE_US = 200_000
#: A fault is moved by its own duration, but at least by this much.
_MIN_SHIFT_US = 500_000


class Budget:
    """The simulation work left for explaining a failure, in scheduler callbacks. 100,000 take about a second."""

    def __init__(self, work: int) -> None:
        self.left = work

    def run(self, execution: Execution, until_us: int) -> bool:
        """Advance a new run to `until_us` or its end. Return False if the budget ends first."""
        scheduler, left = execution.cluster.simulation.scheduler, self.left
        while self.left > 0 and not execution.is_over and execution.cluster.now_us < until_us:
            execution.run_until(min(until_us, execution.cluster.now_us + _SLICE_US))
            self.left = left - scheduler.events - _EVENT_WORK * len(execution.recorder.events)
        return execution.is_over or execution.cluster.now_us >= until_us


class Variation(NamedTuple):
    """A failing run's spec with one change, such as a fault left out or moved.

    without: the index of a fault to leave out.
    """

    words: str
    spec: RunSpec
    without: int | None = None


class Experiment(NamedTuple):
    """The result of repeating a failing run with one change.

    rules: those that it breaks.
    skipped: how many other faults no longer happened.
    """

    variation: Variation
    outcome: str
    rules: list[str]
    skipped: int
    events: Sequence[Event]

    def summary(self) -> ExperimentResult:
        """Return the experiment as an explanation shows it, without its history."""
        also = f" (and {count(self.skipped, 'fault')} that depended on it)" if self.skipped > 0 else ""
        return ExperimentResult(self.variation.words + also, self.outcome, self.rules)


def variations(spec: RunSpec, history_index: HistoryIndex, until_us: int) -> Iterator[Variation]:
    """Yield the failing run with one fault or kind of operation changed each time, the most informative first."""
    # `history_index.faults` are the events of the injected faults. Their field `fault` is the index in the schedule.
    injected = {
        fault.fault: fault for fault in history_index.faults if fault.time_us <= until_us and fault.fault is not None
    }
    for index, fault in injected.items():
        yield Variation(f"without {_fault_name(fault, history_index)}", spec, index)
    workload = spec.operations
    kinds: dict[str, list[Op]] = {}
    for operation in workload:
        # Every run needs its topics, and the operations of the recovery period, which have the field `quiet`.
        if operation.at_us <= until_us and operation.f != "create-topic" and operation.quiet is None:
            kinds.setdefault(operation.f, []).append(operation)
    for name, operations in sorted(kinds.items(), key=lambda kind: len(kind[1])):
        last = seconds(operations[-1].at_us)
        words = f"{name} at {last}" if len(operations) == 1 else f"the {len(operations)} {name} operations up to {last}"
        gone = set(map(id, operations))
        yield Variation(
            f"without {words}", spec.with_operations([operation for operation in workload if id(operation) not in gone])
        )
    for index, fault in reversed(injected.items()):
        faults = list(spec.schedule)
        shift_us = max(_MIN_SHIFT_US, faults[index].duration_us)
        at_us = faults[index].at_us
        # Only a fault with a fixed time is moved, and only within the fault period.
        if at_us is not None and at_us + shift_us < spec.duration_us:
            faults[index] = at_time(faults[index], at_us + shift_us)
            words = f"with {_fault_name(fault, history_index)} moved {rounded_duration(shift_us)} later"
            yield Variation(words, spec.with_schedule(faults))


def _fault_name(fault: Injected, history_index: HistoryIndex) -> str:
    nodes = fault_nodes(fault)
    target = f" of {history_index.names(nodes[0])}" if len(nodes) == 1 else ""
    return f"the {fault.f} fault{target} at {seconds(fault.time_us)}"


def without_fault(spec: RunSpec, index: int) -> RunSpec:
    """Return a complete spec without one fault, for an engine that cannot leave it out of a running schedule."""
    return spec.with_schedule(without_dangling(fault for other, fault in enumerate(spec.schedule) if other != index))


def try_on_whole_kafka(variation: Variation, rule: str) -> Experiment | None:
    """Run and check a changed spec of whole Kafka. Return None if it cannot be run, or is not fully checked."""
    spec = variation.spec if variation.without is None else without_fault(variation.spec, variation.without)
    extra_run, result = attempt(spec, lambda run: run.concluded())
    if result is None or extra_run.crash or not (extra_run.rules or extra_run.is_whole):
        return None
    outcome = _outcome(rule, extra_run.rules)
    skipped = 0 if outcome == FAILS else len(variation.spec.schedule) - len(spec.schedule) - 1
    return Experiment(variation, outcome, extra_run.rules, skipped, result.events if outcome == PASSES else ())


def _outcome(rule: str, broken: Sequence[str]) -> str:
    if rule in broken:
        return FAILS
    return FAILS_OTHERWISE if broken else PASSES


def try_variation(variation: Variation, rule: str, faults: set[int], budget: Budget) -> Experiment | None:
    """Run and check a changed spec. Return None if it cannot be run, is not fully checked, or the budget ends.

    faults: the indexes of the faults that were injected before the violation.
    """

    def perform(run: EngineRun) -> RunResult:
        assert isinstance(run, CheckedExecution)
        if variation.without is not None:
            run.execution.leave_out(variation.without)
        if not budget.run(run.execution, run.execution.phases.latest_us + 1):
            raise TimeoutError("the budget has ended")
        return run.concluded()

    extra_run, result = attempt(variation.spec, perform, stops_at=rule)
    # It may lack faults and operations, and so have nothing to compare: that is its purpose.
    if result is None or extra_run.crash or not (extra_run.rules or extra_run.is_whole):
        return None
    rules, events = extra_run.rules, result.events
    happened = {fault.fault for fault in HistoryIndex(result.header, events).faults}
    outcome = _outcome(rule, rules)
    skipped = 0 if outcome == FAILS else len(faults - happened - {variation.without})
    return Experiment(variation, outcome, rules, skipped, events if outcome == PASSES else ())
