"""Bursts give schedules that can be stored, and cause many handovers in a short time."""

from dataclasses import replace

import pytest

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.generators import groups
from fencepost.nemesis.generators.bursts import attrition, backlog, churn, succession
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.swarm import by_effect, server_groups
from fencepost.nemesis.schedule.reading import kinds_of, schedule_from_data, without_dangling
from fencepost.nemesis.schedule.validation import Topology, check_schedule

BEGIN_US = 1_000_000
KRAFT = FaultTiming(BEGIN_US, 28_000_000, 200_000, 900_000, 3_000_000, 3_000_000, ("orders-0",)).normalized()
TIMINGS = {"kraft": KRAFT, "zk": replace(KRAFT, quorum="zookeepers"), "migration": replace(KRAFT, is_migration=True)}


def faults_of(burst, mode, group, seed):
    timing, kinds = TIMINGS[mode], by_effect(kinds_of(mode))
    return without_dangling(burst(Context(Stream(seed, "test"), timing, group(timing, "orders-0"), kinds, BEGIN_US)))


@pytest.mark.parametrize("mode", TIMINGS)
@pytest.mark.parametrize("burst", [churn, backlog, succession, attrition])
def test_a_burst_is_a_schedule_that_begins_after_the_copy_is_made(burst, mode):
    topology = Topology(mode, (101, 102, 103), (1, 2, 3), (201, 202, 203), (1001,))
    for seed, (group, _) in enumerate(server_groups(TIMINGS[mode]) * 5):
        faults = faults_of(burst, mode, group, seed)
        assert min(fault.begin_us for fault in faults) >= BEGIN_US
        assert schedule_from_data([fault.to_data() for fault in faults], "here") == faults
        check_schedule(faults, topology, "here")


def test_churn_replaces_the_controller_several_times_within_one_session_timeout():
    failovers = []
    for seed in range(4):
        faults = [fault.to_data() for fault in faults_of(churn, "zk", groups.controller, seed)]
        execution = Execution(RunSpec(seed, "zk", workload=[], faults=faults))
        execution.run_until(BEGIN_US + 1_800_000)
        events = execution.recorder.events
        failovers.append(len([one for one in events if one.f == "controller-claimed" and one.time_us > BEGIN_US]))
    assert min(failovers) >= 2


def events_under(burst, group, seed):
    faults = [fault.to_data() for fault in faults_of(burst, "kraft", group, seed)]
    topic = {"key": "orders", "partitions": 12, "replication_factor": 3, "configs": {}, "retry": True}
    workload = [{"at_us": 600_000, "client": 0, "f": "create-topic", **topic}]
    execution = Execution(RunSpec(seed, workload=workload, faults=faults))
    execution.run_until(BEGIN_US + 4_000_000)
    return execution.recorder.events


def test_a_succession_makes_logs_diverge_in_several_epochs():
    for seed in range(3):
        assert [one.f for one in events_under(succession, groups.quorum, seed)].count("raft-truncate") > 1


@pytest.mark.soak
def test_attrition_leaves_a_leader_alone_in_its_isr():
    events = [one for seed in range(3) for one in events_under(attrition, groups.replicas, seed)]
    assert any(one.f == "isr-changed" and one.key == "orders-0" and len(one.isr) == 1 for one in events)
