"""No successful operation lies wholly inside a reported outage of a service that it needs.

`make soak` sets FENCEPOST_SOAK_OUTAGE_SEEDS, the number of seeds for each mode.
"""

import os
from dataclasses import replace

import pytest
from oracles.served import served_in_outages
from small_runs.steady_workload import example_spec, with_steady_workload

from fencepost.harness.results.analysis.outages.measurement import outages
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.modes import MODES

SOAK_SEEDS = int(os.environ.get("FENCEPOST_SOAK_OUTAGE_SEEDS", "0"))


def checked_outages(spec: RunSpec) -> int:
    """Check the outages of a run against its operations, and return their number."""
    execution = Execution(spec)
    execution.run_to_end()
    assert served_in_outages(execution.header, execution.recorder.events) == [], spec.name
    return len(outages(execution.header, execution.recorder.events))


@pytest.mark.parametrize("mode", MODES)
def test_random_faults(mode: str) -> None:
    """Without `make soak`, only the seeds up to the first with an outage run."""
    seen = sum(checked_outages(RunSpec(seed, mode, draws_cluster=True)) for seed in range(SOAK_SEEDS))
    assert seen or any(checked_outages(RunSpec(seed, mode, draws_cluster=True)) for seed in range(10))


def test_the_zombie_controller() -> None:
    assert checked_outages(with_steady_workload(replace(example_spec("zombie-controller"), workload=[])))
