"""No successful operation lies wholly inside a reported outage of a service that it needs.

`make soak` sets FENCEPOST_SOAK_OUTAGE_SEEDS, the number of seeds for each mode.
"""

import json
import os

import pytest

from fencepost.harness.analysis.outages.measurement import outages
from fencepost.harness.schedules.example_schedules import examples
from fencepost.harness.schedules.schedule_file import asked, read_schedule
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.spec import MODES, RunSpec
from tests.support.served import served_in_outages

SOAK_SEEDS = int(os.environ.get("FENCEPOST_SOAK_OUTAGE_SEEDS", "0"))
RUNS = [(mode, seed) for mode in MODES for seed in range(SOAK_SEEDS)] or [
    ("kraft", 1), ("kraft", 2), ("zk", 7), ("migration", 7)]


def assert_agrees(spec: RunSpec) -> None:
    execution = Execution(spec)
    execution.run_to_end()
    assert outages(execution.header, execution.recorder.events) or SOAK_SEEDS
    assert served_in_outages(execution.header, execution.recorder.events) == []


@pytest.mark.parametrize(("mode", "seed"), RUNS)
def test_random_faults(mode: str, seed: int) -> None:
    assert_agrees(RunSpec(seed, mode, draws_cluster=True))


def test_the_zombie_controller() -> None:
    schedule = json.loads(examples()["zombie-controller"].read_text(encoding="utf-8"))
    assert_agrees(RunSpec(1, "zk", faults=asked(read_schedule(schedule, "the example"))))
