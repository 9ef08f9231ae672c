"""The sequences of stale senders, interrupted changes and stale state.

Each exercises a check of Kafka that few other faults reach, so a cluster without that check is detected.
"""

from dataclasses import replace

import pytest

from fencepost.harness.runs.run import RunResult, run
from fencepost.harness.simulation.execution import fault_timing_of
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.simulation.timing import phases
from fencepost.model.broker.group_membership import GroupMembership
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.sequences.interrupted_changes import (
    INTERRUPTED_CHANGES,
    deaf_follower,
    paused_controller,
    repeated_deletion,
    unanswered_change,
)
from fencepost.nemesis.sequences.kraft import FaultSequence, generate_sequences
from fencepost.nemesis.sequences.stale_senders import (
    STALE_SENDERS,
    dead_broker,
    dead_leader,
    late_fencing,
    left_behind_member,
    lost_response,
    replaced_process,
)
from fencepost.nemesis.sequences.stale_state import busy_controller, emptied_follower, last_deletion, uncommitted_change

SECOND_US = 1_000_000


def repeated_run(
    sequence: FaultSequence, seed: int, until_failure: bool = False, mode: str = "kraft", bugs: tuple[str, ...] = ()
) -> RunResult:
    """Return a run that only repeats this sequence."""
    spec = RunSpec(seed=seed, duration_us=12 * SECOND_US, mode=mode, bugs=bugs)
    timing = fault_timing_of(spec, config_of(spec), phases(spec.mode, spec.duration_us, config_of(spec))).normalized()
    draws = Stream(seed, "story")
    faults = [
        fault.to_data() for at_us in range(timing.begin_us, timing.end_us, 3 * SECOND_US)
        for fault in sequence(draws, timing, "orders-0", at_us)]
    return run(replace(spec, faults=faults), until_failure=until_failure)


def broken(result: RunResult) -> set[str]:
    return {violation.rule for one in result.results for violation in one.violations}


@pytest.mark.parametrize(("sequence", "seed", "owner", "guard"), [
    (dead_broker, 1, ClusterControl, "is_stale_heartbeat"),
    (dead_leader, 1, ReplicationControl, "is_stale_broker_epoch"),
    (dead_leader, 1, ClusterControl, "is_duplicate_registration"),
    (left_behind_member, 2, GroupMembership, "is_other_generation"),
])
def test_a_cluster_without_the_check_is_detected(
    sequence: FaultSequence, seed: int, owner: type, guard: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert repeated_run(sequence, seed).verdict == "valid"
    monkeypatch.setattr(owner, guard, lambda *_: False)
    assert "EpochFencing" in broken(repeated_run(sequence, seed, until_failure=True))


@pytest.mark.parametrize(("sequence", "seed", "mode", "bug"), [
    (replaced_process, 1, "kraft", "LATE-REGISTRATION"),
    (lost_response, 1, "zk", "ZK-LOST-ALTER-PARTITION"),
    (late_fencing, 1, "kraft", "KIP-841"),
    (unanswered_change, 4, "zk", "ZK-LOST-NEW-PARTITION"),
    (paused_controller, 3, "kraft", "KAFKA-14154"),
    (repeated_deletion, 2, "kraft", "LATE-FORWARDED-REQUEST"),
    (deaf_follower, 10, "kraft", "KAFKA-7164"),
    (repeated_deletion, 2, "zk", "LATE-CONTROL-REQUEST"),
    (uncommitted_change, 1, "kraft", "KAFKA-14457"),
    (busy_controller, 1, "kraft", "KAFKA-15019"),
    (emptied_follower, 4, "kraft", "KAFKA-15221"),
    (last_deletion, 1, "zk", "LATE-CONTROL-REQUEST"),
])
def test_a_known_bug_is_found_by_its_sequence(sequence: FaultSequence, seed: int, mode: str, bug: str) -> None:
    assert repeated_run(sequence, seed, mode=mode).verdict == "valid"
    assert broken(repeated_run(sequence, seed, until_failure=True, mode=mode, bugs=(bug,)))


@pytest.mark.parametrize(("sequences", "kinds"), [
    (STALE_SENDERS, {"cut-roles", "hold", "kill", "link", "pause", "power-loss", "reset", "slow"}),
    (INTERRUPTED_CHANGES, {
        "create-topic", "cut-roles", "delete-topic", "elect-leader", "hold", "kill", "link", "pause",
        "reassign-partition", "reset", "shutdown"}),
])
def test_one_seed_of_four_has_such_sequences(sequences: tuple[FaultSequence, ...], kinds: set[str]) -> None:
    spec = RunSpec(seed=0)
    timing = fault_timing_of(spec, config_of(spec), phases(spec.mode, spec.duration_us, config_of(spec))).normalized()
    generated = [generate_sequences(Stream(seed, "stories"), timing, sequences, 3) for seed in range(400)]
    assert 80 < sum(map(bool, generated)) < 120
    assert {fault.kind for faults in generated for fault in faults} == kinds
