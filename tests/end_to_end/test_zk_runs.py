"""Whole runs of ZooKeeper mode: clean seeds are valid, replay to the same digest, and known bugs are found."""

import json
import os
import subprocess
import sys
from dataclasses import replace
from typing import Any

import pytest
from small_runs.steady_workload import example_spec, with_steady_workload

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.shape import Shape


@pytest.mark.parametrize("seed", [3, 14, 419])
@pytest.mark.sample(1)
def test_a_clean_seed_is_valid(seed: int) -> None:
    result = run(RunSpec(seed=seed, mode="zk"))
    assert result.verdict == "valid", [v.message for result in result.results for v in result.violations]


@pytest.mark.soak
def test_a_written_out_spec_gives_the_same_history() -> None:
    first = run(RunSpec(seed=3, mode="zk", duration_us=6_000_000))
    assert run(spec_from_data(json.loads(json.dumps(first.spec.to_data())), "spec.json")).digest == first.digest


@pytest.mark.soak
def test_another_process_gives_the_same_history() -> None:
    code = "from fencepost import RunSpec, run\nprint(run(RunSpec(seed=3, mode='zk', duration_us=6_000_000)).digest)"
    done = subprocess.run(
        [sys.executable, "-c", code],
        capture_output=True,
        text=True,
        check=True,
        env={**os.environ, "PYTHONHASHSEED": "0"},
    )
    result = run(RunSpec(seed=3, mode="zk", duration_us=6_000_000))
    assert {event.f for event in result.events if event.type == "fault"} > {"heal", "quiet-end"}
    assert done.stdout.strip() == result.digest


def test_the_shared_rules_apply_and_the_raft_rules_do_not() -> None:
    spec = with_steady_workload(replace(example_spec("zombie-controller"), workload=[]))
    verdicts = {result.checker: result.verdict for result in run(spec).results}
    assert {name for name in verdicts if name.startswith("raft-")} >= {
        "raft-elections",
        "raft-log",
        "raft-snapshots",
        "raft-stale-leader",
        "raft-stability",
    }
    assert {verdict for name, verdict in verdicts.items() if name.startswith("raft-")} == {"not-applicable"}
    for name in (
        "single-controller",
        "epoch-fencing",
        "broker-epochs",
        "committed-records",
        "replication",
        "committed-offsets",
        "liveness",
        "zk-write-fencing",
        "zk-registration",
        "zookeeper-log",
    ):
        assert verdicts[name] == "valid"


@pytest.mark.parametrize(
    "properties", [{"inter.broker.protocol.version": "2.6"}, {"zookeeper.session.timeout.ms": "900"}]
)
def test_other_settings_work(properties: dict[str, str]) -> None:
    result = run(RunSpec(seed=2, mode="zk", properties=properties))
    assert result.verdict == "valid", [v.message for result in result.results for v in result.violations]


@pytest.mark.parametrize(
    "shape",
    [
        Shape(brokers=1, zookeepers=1, clients=2),
        Shape(brokers=4, zookeepers=5),
        Shape(brokers=2, zookeepers=2, clients=1),
        Shape(brokers=1, zookeepers=7, clients=1),
    ],
)
def test_without_faults_every_shape_is_valid(shape: Shape) -> None:
    result = run(RunSpec(seed=1, mode="zk", shape=shape, duration_us=5_000_000, faults=[]))
    assert result.verdict == "valid", [v.message for result in result.results for v in result.violations]


def test_a_run_can_be_stopped_at_a_moment_and_inspected() -> None:
    execution = Execution(RunSpec(seed=1, mode="zk"))
    execution.run_until(1_400_000)
    nodes: dict[str, Any] = execution.cluster.describe()["nodes"]
    assert sorted(nodes) == ["1", "2", "201", "202", "203", "3"]
    assert [nodes[broker]["controller"]["active"] for broker in ("1", "2", "3")].count(True) == 1
    assert json.loads(json.dumps(nodes)) == nodes


def test_a_zombie_controller_is_fenced_and_that_is_reported() -> None:
    """The active controller is paused past its session, another wins, and it comes back."""
    pause = {"kind": "pause", "at_us": 8_000_000, "duration_us": 6_000_000, "target": {"role": "active-controller"}}
    result = run(RunSpec(seed=1, mode="zk", duration_us=20_000_000, faults=[pause]))
    claims = [event for event in result.events if event.f == "controller-claimed"]
    assert len({event.node for event in claims}) >= 2
    assert result.verdict == "valid"
    assert {found.verdict for found in run_checkers(result.header, result.events)} <= {"valid", "not-applicable"}


def test_deleting_the_controller_znode_forces_an_election() -> None:
    deletion = {"kind": "delete-controller", "at_us": 3_000_000, "duration_us": 0}
    result = run(RunSpec(seed=1, mode="zk", duration_us=5_000_000, faults=[deletion]))
    (fault,) = [event for event in result.events if event.f == "delete-controller"]
    claims = [event.time_us for event in result.events if event.f == "controller-claimed"]
    assert len(claims) == 2
    assert 0 < claims[1] - fault.time_us < 100_000
    assert not any(event.f == "zk-session-expired" for event in result.events)
    assert result.verdict == "valid"


def test_a_broker_gets_the_settings_of_a_new_topic_although_its_server_lags() -> None:
    lag = {"kind": "hold-message", "at_point": {"point": "sent:Ping"}, "duration_us": 100_000, "target": "here"}
    topic = {"key": "a", "partitions": 2, "replication_factor": 3, "configs": {"retention.ms": "9000"}, "retry": True}
    workload = [{"at_us": 100_000, "client": 0, "f": "create-topic", **topic}]
    result = run(
        RunSpec(
            2,
            "zk",
            shape=Shape(zookeepers=3, controllers=0, clients=2),
            duration_us=1_000_000,
            faults=[lag],
            workload=workload,
        )
    )
    assert any(event.error == "NONODE" and event.value["path"] == "/config/topics/a" for event in result.events)
    assert result.verdict == "valid"
