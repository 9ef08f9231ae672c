"""The zombie sequences exercise each epoch check of ZooKeeper mode, and do not harm a cluster that has them all."""

from dataclasses import replace

import pytest
from small_runs.steady_workload import with_steady_workload

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution, fault_timing_of
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import ACTIVE
from fencepost.nemesis.sequences.zombies import replaced_controller


def replaced_receiver(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker's session expires, and the controller's resulting requests are held.

    Another broker registers again before they arrive, and the controller is too slow to cancel them.
    """
    session_us = timing.session_timeout_us
    first = f"session ended {at_us}"
    held_us = rng.between(session_us // 4, session_us // 3)
    sent_us = at_us + held_us // 4
    return [
        Fault("hold", held_us, at_us, None, ACTIVE, others="brokers", direction="out"),
        Fault("expire-session", 0, at_us, None, {"role": "standby-controller"}, name=first),
        Fault("slow-controller", held_us // 2, sent_us, None, ACTIVE, delay_us=held_us),
        Fault("expire-session", 0, sent_us, None, {"role": "standby-controller", "but": first}),
    ]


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
                for turn, sequence in enumerate((replaced_controller, replaced_receiver, replaced_controller))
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
    tried = (
        (spec, CheckedExecution(replace(spec, bugs=(bug,)), [rule]).breaks(rule, TIMING.end_us)) for spec in OPENINGS
    )
    found = next((spec for spec, is_broken in tried if is_broken), None)
    assert found is not None
    assert run(found).verdict == "valid"
