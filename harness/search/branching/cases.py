"""Chooses the branches of a seed. Each is a case of the sweep: the seed's run with one more fault at one step.

A branch heals as soon as that fault is over, so that the seed's later faults cannot repair what it has left behind.
"""

from collections.abc import Iterator
from itertools import islice

from fencepost.harness.search.failovers.plan import SweepCase, allowed_kinds, sweep_cases
from fencepost.harness.search.failovers.tracing import trace_seed
from fencepost.harness.simulation.execution import Execution, fault_timing_of
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.early_heal import healed_at
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.nemesis.generators.selection import further_kinds


def branch_cases(execution: Execution, number: int) -> Iterator[tuple[SweepCase, RunSpec]]:
    """Yield up to so many cases with their specs. They have only the kinds of fault that the seed may have."""
    spec = execution.spec
    timing = fault_timing_of(spec, config_of(spec), execution.phases)
    cases = sweep_cases(trace_seed(spec), allowed_kinds(further_kinds(timing, spec.draw_from)), spec.seed)
    for case, fault in islice(((case, case.fault) for case in cases if case.fault is not None), number):
        healed = healed_at(spec, fault.begin_us + case.failover.times.long_us + 1)
        yield case, healed.with_schedule([*spec.schedule, fault])
