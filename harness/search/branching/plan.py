"""How a branch differs from the run that it copies: the faults that it adds and leaves out, and its clients' work."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from fencepost.harness.search.branching import focus
from fencepost.harness.search.branching.handovers import HandoverKind
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.workload import Op
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.reading import referred_to


@dataclass(frozen=True, slots=True)
class BranchPlan:
    """The faults and operations with which a copy of a run is to continue.

    kind: the kind of handover that the added faults hit or cause.
    faults: the faults that the branch adds to the run.
    settle_us: how long the branch goes on after these faults have ended.
    operations: a position in the workload -> the operation that replaces the one there.
    notice_us: how long other nodes take to notice a crash. Even if the node is back sooner, most effects of the crash
        show only after this time.
    left_out: the positions of the original faults that the branch drops. None of them fires before the branch begins.
    bursts: operations that are added to the workload.
    lead_us: how long before its first fault the branch begins. Each client of a burst starts another operation in that
        time.
    """

    kind: HandoverKind
    faults: Sequence[Fault]
    settle_us: int
    operations: focus.Replacements = field(default_factory=dict)
    notice_us: int = 0
    left_out: frozenset[int] = frozenset()
    bursts: Sequence[Op] = ()
    lead_us: int = 0

    @property
    def begin_us(self) -> int:
        """The time from which the branch can differ from the run that it copies."""
        return earliest_us(self.faults) - self.lead_us

    def applied_to(self, spec: RunSpec) -> RunSpec:
        """Return the branch's spec, given that of the run."""
        kept = [fault for position, fault in enumerate(spec.schedule) if position not in self.left_out]
        faults = [*kept, *self.faults]
        workload = [self.operations.get(position, operation) for position, operation in enumerate(spec.operations)]
        if self.bursts:
            workload = sorted([*workload, *self.bursts], key=lambda operation: operation.at_us)
        return spec.with_schedule(faults).with_operations(workload)


def earliest_us(faults: Sequence[Fault]) -> int:
    """Return the earliest time at which one of these faults can fire, ignoring those that wait for another."""
    return min(fault.begin_us for fault in faults if fault.at_point is None or fault.at_point.after is None)


def later_faults(schedule: Sequence[Fault], fired_us: Mapping[int, int], time_us: int) -> frozenset[int]:
    """Return the positions of the faults that a run can do without, and still be the same up to this time.

    fired_us: when each fault fired, by its position.
    """
    # A hand-written fault takes its random choices from its position. And the checkers know of one beyond Kafka's
    # guarantees in advance: without it, they would still check less.
    if any(not fault.is_generated or fault.beyond for fault in schedule):
        return frozenset()
    # The trace of a nested branch may know of more faults than this schedule has.
    everything = frozenset(range(len(schedule)))
    fired = (position for position, at_us in fired_us.items() if at_us <= time_us and position in everything)
    return everything - referred_to(schedule, fired)
