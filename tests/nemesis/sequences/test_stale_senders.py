"""The sequences of stale senders, interrupted changes and stale state.

Each exercises a check of Kafka that few other faults reach, so a cluster without that check is detected.
"""

from dataclasses import replace

import pytest
from small_runs.steady_workload import with_steady_workload

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import fault_timing_of
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.model.broker.groups.classic.membership import GroupMembership
from fencepost.model.configuration.shape import Shape
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.interrupted_changes import (
    deaf_follower,
    paused_controller,
    repeated_deletion,
    unanswered_change,
)
from fencepost.nemesis.sequences.kraft import HERE, FaultSequence, follower_of
from fencepost.nemesis.sequences.stale_senders import dead_broker, lost_response, replaced_process
from fencepost.nemesis.sequences.stale_state import emptied_follower, last_deletion

SECOND_US = 1_000_000


def repeating(sequence: FaultSequence, seed: int, mode: str = "kraft") -> RunSpec:
    """Return a spec whose faults only repeat this sequence."""
    spec = RunSpec(seed=seed, duration_us=12 * SECOND_US, mode=mode)
    timing = fault_timing_of(spec, config_of(spec), phases(spec.mode, spec.duration_us, config_of(spec))).normalized()
    draws = Stream(seed, "story")
    faults = [
        fault.to_data()
        for at_us in range(timing.begin_us, timing.end_us, 3 * SECOND_US)
        for fault in sequence(draws, timing, "orders-0", at_us)
    ]
    return replace(spec, faults=faults)


def dead_leader(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower is briefly down, so the leader proposes a new ISR. The proposal is held, and the leader is killed."""
    session_us = timing.session_timeout_us
    asked = Trigger("broker.isr-proposed", rng.between(1, 3), at_us)
    return [
        Fault("kill", rng.between(500, session_us), at_us, None, follower_of(partition)),
        Fault(
            "hold",
            session_us * 2 + rng.between(0, session_us * 2),
            None,
            asked,
            HERE,
            others="controllers",
            direction="out",
        ),
        Fault("kill", rng.between(500, session_us // 2), None, asked, HERE),
    ]


def assert_detected(spec: RunSpec, bug: str, rule: str) -> None:
    assert run(spec).verdict == "valid"
    assert CheckedExecution(replace(spec, bugs=(bug,)), [rule]).breaks(rule)


@pytest.mark.parametrize(
    ("sequence", "owner", "guard"),
    [
        (dead_broker, ClusterControl, "is_stale_heartbeat"),
        (dead_leader, ReplicationControl, "is_stale_broker_epoch"),
        (dead_leader, ClusterControl, "is_duplicate_registration"),
    ],
)
def test_a_cluster_without_the_check_is_detected(
    sequence: FaultSequence, owner: type, guard: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    spec = with_steady_workload(repeating(sequence, 1))
    assert run(spec).verdict == "valid"
    monkeypatch.setattr(owner, guard, lambda *_: False)
    rule = "LiveSessionKept" if guard == "is_duplicate_registration" else "EpochFencing"
    assert CheckedExecution(spec, [rule]).breaks(rule)


def test_a_coordinator_that_accepts_an_old_generation_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    """The first member does not learn of the generation that the second one's join begins."""
    spec = RunSpec(seed=4, shape=Shape(1, 3, 2), duration_us=2 * SECOND_US, steady=True)
    second_rebalance = Fault("reset", 0, None, Trigger("coordinator.rebalanced", 2), HERE, others="clients")
    spec = replace(
        spec,
        faults=[second_rebalance.to_data()],
        workload=[
            {
                "at_us": 300_000,
                "client": 0,
                "f": "create-topic",
                "key": "orders",
                "partitions": 2,
                "replication_factor": 3,
                "configs": {},
                "retry": True,
            },
            *(
                {
                    "at_us": at_us,
                    "client": client,
                    "f": "poll",
                    "group": "billing",
                    "topics": ["orders"],
                    "instance": None,
                }
                for client, at_us in enumerate((300_000, 800_000))
            ),
        ],
    )
    assert run(spec).verdict == "valid"
    monkeypatch.setattr(GroupMembership, "is_other_generation", lambda *_: False)
    assert CheckedExecution(spec, ["EpochFencing"]).breaks("EpochFencing")


@pytest.mark.parametrize(
    ("sequence", "seed", "mode", "bug", "rule"),
    [
        (replaced_process, 2, "kraft", "LATE-REGISTRATION", "EventuallyUnfenced"),
        (lost_response, 1, "zk", "ZK-LOST-ALTER-PARTITION", "IsrEventuallyConverges"),
        (unanswered_change, 4, "zk", "ZK-LOST-NEW-PARTITION", "EventuallyMetadataConverges"),
        (paused_controller, 2, "kraft", "KAFKA-14154", "IsrBoundedTime"),
        (deaf_follower, 10, "kraft", "KAFKA-7164", "LogMatching"),
        (repeated_deletion, 3, "zk", "LATE-CONTROL-REQUEST", "EventuallyMetadataConverges"),
        (emptied_follower, 4, "kraft", "KAFKA-15221", "UncleanReplicaExcluded"),
        (last_deletion, 1, "zk", "LATE-CONTROL-REQUEST", "EventuallyMetadataConverges"),
    ],
)
def test_a_known_bug_is_found_by_its_sequence(
    sequence: FaultSequence, seed: int, mode: str, bug: str, rule: str
) -> None:
    assert_detected(with_steady_workload(repeating(sequence, seed, mode)), bug, rule)


@pytest.mark.soak
def test_a_held_deletion_of_a_client_removes_the_next_topic_of_that_name() -> None:
    spec = repeating(repeated_deletion, 2)
    faults = (spec.faults or [])[:4]
    (hold,) = [fault for fault in faults if fault["kind"] == "hold"]
    creation = {
        "f": "create-topic",
        "key": "temporary-a",
        "partitions": 1,
        "replication_factor": 3,
        "configs": {},
        "retry": True,
    }
    workload = [
        {"at_us": 500_000, "client": 4, **creation},
        {"at_us": hold["at_us"] + 100_000, "client": 4, "f": "delete-topic", "key": "temporary-a"},
        {"at_us": hold["at_us"] + hold["duration_us"] - 400_000, "client": 5, **creation},
    ]
    spec = with_steady_workload(replace(spec, faults=faults, workload=workload))
    assert_detected(spec, "LATE-FORWARDED-REQUEST", "TopicLastsUntilDeleted")
