"""A seed's own run, stopped at a handover, and the copies of it in which branches run.

A copy is a forked process, and only one is alive at a time. Without `fork`, the run is repeated up to the handover.
"""

import gc
from collections.abc import Sequence
from dataclasses import dataclass

from fencepost.checkers.core.decision import VALID
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.checkers.suite.conclusion import conclude
from fencepost.harness.runs.run import begin_search_run, drive
from fencepost.harness.runtime import forking
from fencepost.harness.search.branching.trace import Trace, Tracer
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.recorder import digest
from fencepost.nemesis.core.faults import Fault

#: The interval at which a short branch looks whether its faults are over.
_STEP_US = 50_000
#: A short branch ends after this many times its `settle_us`, even if its faults are not over.
_LONGEST_SETTLES = 8


@dataclass(frozen=True, slots=True)
class Suspicion:
    """The history of a branch that has not passed.

    events: its length.
    digest: its digest.
    """

    events: int
    digest: str


@dataclass(frozen=True, slots=True)
class Tried:
    """The result of a branch.

    trace: what happened in it; None if it ran to the end or has not passed.
    suspicion: set if it has not passed.
    """

    trace: Trace | None = None
    suspicion: Suspicion | None = None


class Trunk:
    """A run of a complete spec with its checkers. It only moves forward."""

    def __init__(self, spec: RunSpec) -> None:
        self._spec = spec
        self._execution = begin_search_run(spec)
        self._checkers = CheckerSet(self._execution.header)
        self._checked = 0

    def advance(self, time_us: int) -> None:
        """Run and check up to this time."""
        self._execution.run_until(time_us)
        self._check()

    def try_branch(self, faults: Sequence[Fault], settle_us: int | None) -> Tried:
        """Continue a copy with these further faults, which must begin later than now. Raises ForkError.

        settle_us: the branch is cut short once its faults have been over for so long; None runs it to the end.
        """
        if forking.CAN_FORK:
            tried: Tried = forking.run_in_fork(self._continue_in_fork, faults, settle_us)
            return tried
        copy = Trunk(self._spec)
        copy.advance(self._execution.cluster.now_us)
        return copy._continue(faults, settle_us)

    def _continue_in_fork(self, faults: Sequence[Fault], settle_us: int | None) -> Tried:
        gc.disable()  # A collection would copy every page that the process shares with its parent.
        return self._continue(faults, settle_us)

    def _continue(self, faults: Sequence[Fault], settle_us: int | None) -> Tried:
        execution, events = self._execution, self._execution.recorder.events
        execution.injector.add(faults)
        if settle_us is None:
            if self._passes_to_the_end():
                return Tried()
        else:
            tracer = Tracer(execution)
            if self._passes_until_settled(faults, settle_us):
                return Tried(tracer.finish())
        return Tried(suspicion=Suspicion(len(events), digest(events)))

    def _passes_to_the_end(self) -> bool:
        execution = self._execution
        if drive(execution) is not None:
            return False
        self._check()
        return conclude(execution.header, execution.recorder.events, self._checkers.finish()).verdict == VALID

    def _passes_until_settled(self, faults: Sequence[Fault], settle_us: int) -> bool:
        execution, first = self._execution, len(self._spec.faults or ())
        now_us = max(fault.begin_us for fault in faults)
        end_us, latest_us, fired = now_us + settle_us, now_us + _LONGEST_SETTLES * settle_us, 0
        while now_us < min(end_us, latest_us):
            now_us += _STEP_US
            if drive(execution, now_us) is not None:
                return False
            own = [index for index in execution.injector.fired if index >= first]
            if len(own) > fired or any(map(execution.injector.is_active, own)):
                end_us, fired = now_us + settle_us, len(own)
        self._check()
        return not self._checkers.violated() and not self._checkers.has_crashed

    def _check(self) -> None:
        events = self._execution.recorder.events
        self._checkers.feed_all(events[self._checked :])
        self._checked = len(events)
