"""The zombie sequences exercise each epoch check of ZooKeeper mode, and do not harm a cluster that has them all."""

from dataclasses import replace

import pytest
from steady_workload import with_steady_workload

from fencepost.harness.runs.run import run, run_until_broken
from fencepost.harness.simulation.execution import Execution, fault_timing_of
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.sequences.zombies import replaced_controller
from fencepost.nemesis.sequences.zookeeper import deleted_controller

SPEC = RunSpec(seed=0, mode="zk", duration_us=6_000_000)
TIMING = fault_timing_of(SPEC, config_of(SPEC), Execution(SPEC).phases)
_STEP_US = TIMING.session_timeout_us // 2
OPENINGS = [
    with_steady_workload(
        replace(
            SPEC,
            seed=seed,
            faults=[
                fault.to_data()
                for turn, sequence in enumerate((replaced_controller, deleted_controller, replaced_controller))
                for fault in sequence(Stream(seed, f"turn {turn}"), TIMING, "orders-0", 1_000_000 + turn * _STEP_US)
            ],
        )
    )
    for seed in range(16)
]


@pytest.mark.parametrize(
    ("bug", "rule"),
    [
        ("ZOMBIE-CTRL-LEADER-AND-ISR", "EpochFencing"),
        ("ZOMBIE-CTRL-UPDATE-METADATA", "EpochFencing"),
        ("KIP-380-A", "EpochFencing"),
        ("KAFKA-6082", "ZkWriteFencing"),
        ("KAFKA-1096", "SingleControllerPerEpoch"),
    ],
)
@pytest.mark.soak
def test_a_missing_fence_is_found_by_a_few_openings_alone(bug, rule):
    found = next((spec for spec in OPENINGS if run_until_broken(replace(spec, bugs=(bug,)), rule, TIMING.end_us)), None)
    assert found is not None
    assert run(found).verdict == "valid"
