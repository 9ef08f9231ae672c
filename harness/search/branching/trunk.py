"""Runs branches: copies of a simulated run that get further faults, and stop soon after them.

The trunk is the original run. For each branch's `BranchPlan`, in the order of their start times, it advances to just
before the plan's first fault and forks. The child applies the plan, goes on for a short time, and asks the checkers. It
returns a `RunTrace` of what happened, or a `Suspicion`, which the caller confirms with a full run.

Only one child is alive at a time. Without `fork`, the run is repeated for each branch. `drive` advances a run, and
returns None unless the simulation has crashed.
"""

import gc
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

from fencepost.checkers.core.verdict import VALID
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.checked_run.run import SpecRun
from fencepost.harness.runtime import forking
from fencepost.harness.search.branching.handovers import HandoverKind
from fencepost.harness.search.branching.plan import BranchPlan
from fencepost.harness.search.branching.trace import RunTrace, Tracer
from fencepost.harness.simulation.execution.crash import drive
from fencepost.harness.simulation.execution.recovered import outstanding_work
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.recorder import digest

#: The interval at which a short branch looks whether its faults are over.
_STEP_US = 50_000
#: A short branch ends after this many times its `settle_us`, even if its faults are not over.
_LONGEST_SETTLES = 12
#: It waits this many times its `settle_us` for the first of them, which may need a step that is not frequent.
_FIRST_SETTLES = 3
#: It waits this many times its `settle_us` for the work that is under way at its end.
_WORK_SETTLES = 4
_STOPS_PROCESS = Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS


@dataclass(frozen=True, slots=True)
class Suspicion:
    """Identifies the history of a branch in which a checker found something, so that a whole run can confirm it.

    events: the number of events in the branch's history.
    digest: the hash of these events without the fault events. Those contain the fault's position in the schedule, which
        changes when the branch's spec leaves out other faults.
    """

    events: int
    digest: str

    @classmethod
    def of(cls, events: Sequence[Event]) -> Self:
        """Return the suspicion that identifies these events."""
        return cls(len(events), digest(event for event in events if event.type != FAULT))

    def is_repeated_by(self, events: Sequence[Event]) -> bool:
        """Return whether this history begins with the suspected one."""
        return self == self.of(events[: self.events])


class Trunk:
    """The run from which branches are copied, with its checkers. It only moves forward in time."""

    def __init__(self, spec: RunSpec) -> None:
        self.spec = spec
        self._execution = SpecRun(spec, is_search=True).execution
        self._checkers = CheckerSet(self._execution.header, user_rules=spec.user_rules)
        self._checked = 0

    @property
    def now_us(self) -> int:
        """The virtual time that the run has reached."""
        return self._execution.cluster.now_us

    def try_branch(self, plan: BranchPlan) -> RunTrace | Suspicion:
        """Continue a copy with the plan's faults. Return its trace if it passes. Raises ForkError."""
        if not forking.CAN_FORK or self.spec.kafka_code is not None:  # a JVM cannot be forked
            return Trunk(self.spec)._advanced_to(plan)._branch(plan)
        tried: RunTrace | Suspicion = forking.run_in_fork(self._advanced_to(plan)._branch_in_fork, plan)
        return tried

    def follow(self, plan: BranchPlan) -> RunTrace | Suspicion:
        """Add a plan's faults to this run itself, not to a copy. The plan must not leave out any fault."""
        assert not plan.left_out
        followed = self._advanced_to(plan)._continue(plan)
        self.spec = plan.applied_to(self.spec)
        return followed

    def trace(self) -> RunTrace | Suspicion:
        """Run to the heal without checks, and return the trace; a `Suspicion` only if the model crashes."""
        tracer = Tracer(self._execution)
        return tracer.finish() if drive(self._execution, self._execution.phases.heal_us) is None else self._suspicion()

    def finish(self) -> Suspicion | None:
        """Run to the end with all checks. Return None if the run is valid."""
        execution = self._execution
        if drive(execution) is None:
            self._check()
            if conclude(execution.header, execution.recorder.events, self._checkers.finish()).verdict == VALID:
                return None
        return self._suspicion()

    def _advanced_to(self, plan: BranchPlan) -> Self:
        self._execution.run_until(plan.begin_us - 1)
        self._check()
        return self

    def _branch_in_fork(self, plan: BranchPlan) -> RunTrace | Suspicion:
        gc.disable()  # A collection would copy every page that the process shares with its parent.
        return self._branch(plan)

    def _branch(self, plan: BranchPlan) -> RunTrace | Suspicion:
        """Run the plan's faults, give the servers a moment to finish their tasks, and note those still unfinished."""
        tried = self._continue(plan)
        if isinstance(tried, Suspicion):
            return tried
        work, until_us = self._outstanding_work(plan), self.now_us + _WORK_SETTLES * plan.settle_us
        while work and self.now_us < until_us and not self._execution.is_over:
            if drive(self._execution, self.now_us + plan.settle_us // 2) is not None:
                return self._suspicion()
            work &= self._outstanding_work(plan)
        self._check()
        return replace(tried, outstanding=work) if self._checkers.passes_as_prefix() else self._suspicion()

    def _outstanding_work(self, plan: BranchPlan) -> frozenset[str]:
        """Return the servers' unfinished tasks.

        Some rebalance is nearly always in progress, so rebalances count only if the plan attacks consumer groups.
        """
        of_groups = plan.kind in (HandoverKind.GROUP_COORDINATOR, HandoverKind.REBALANCE)
        return frozenset(
            outstanding_work(self._execution.cluster.describe(), self._execution.injector.outside(), of_groups)
        )

    def _continue(self, plan: BranchPlan) -> RunTrace | Suspicion:
        for position in plan.left_out:
            self._execution.injector.leave_out(position)
        self._execution.add_faults(plan.faults)
        if plan.operations or plan.bursts:
            self._execution.load_clients(plan.applied_to(self.spec).operations)
        tracer = Tracer(self._execution)
        return tracer.finish() if self._passes_until_settled(plan) else self._suspicion()

    def _suspicion(self) -> Suspicion:
        return Suspicion.of(self._execution.recorder.events)

    def _passes_until_settled(self, plan: BranchPlan) -> bool:
        """Run until no added fault has been active for `plan.settle_us`. Return whether the checkers found nothing."""
        execution = self._execution
        first_added = len(self.spec.schedule)  # a position in the schedule
        settle_us = plan.settle_us
        now_us = max(fault.begin_us for fault in plan.faults)
        end_us = now_us + _FIRST_SETTLES * settle_us
        latest_us = now_us + _LONGEST_SETTLES * settle_us
        fired = 0
        while now_us < min(end_us, latest_us):
            now_us += _STEP_US
            if drive(execution, now_us) is not None:
                return False
            own = [index for index in execution.injector.fired if index >= first_added]
            passing = [index for index in own if not plan.faults[index - first_added].remains]
            if len(own) > fired or any(map(execution.injector.is_active, passing)):
                # An added fault has just begun or still lasts, so the wait starts again.
                begun = [plan.faults[index - first_added] for index in own[fired:]]
                has_stopped = any(has_trait(fault.kind, _STOPS_PROCESS) for fault in begun)
                end_us = max(end_us if fired else 0, now_us + settle_us + (plan.notice_us if has_stopped else 0))
                fired = len(own)
        return self._passes()

    def _passes(self) -> bool:
        self._check()
        return not self._checkers.violated() and not self._checkers.has_crashed

    def _check(self) -> None:
        events = self._execution.recorder.events
        self._checkers.feed_all(events[self._checked :])
        self._checked = len(events)
