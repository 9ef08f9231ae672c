"""Faults on controllers: their visible effects, the recovery, and the replay.

`test_process_effects` and `test_network_effects` cover other nodes and ZooKeeper mode.
"""

from functools import cache
from typing import Any

import pytest
from reports.summaries import because

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.schedule.reading import fault_from_data

BEGIN_US, LENGTH_US, DURATION_US = 1_500_000, 2_500_000, 5_000_000
LEADER = {"role": "active-controller"}
FAULTS: dict[str, dict[str, Any]] = {
    "flap": {"others": "controllers", "period_us": 400_000, "target": LEADER},
    "latency-spikes": {"others": "controllers", "period_us": 400_000, "latency_us": 500_000, "target": LEADER},
    "loss": {"others": "controllers", "loss_per_mille": 900, "target": LEADER},
    "hold": {"others": "controllers", "target": LEADER},
    "reset": {"others": "brokers", "target": LEADER},
    "stutter": {"period_us": 400_000, "target": LEADER},
    "restart-loop": {"period_us": 800_000, "target": LEADER},
    "rolling-restart": {"others": "controllers", "period_us": 800_000},
    "slow-node": {"delay_us": 100_000, "target": LEADER},
    "clock-skew": {"offset_us": 2_000_000, "target": {"role": "standby-controller"}},
    "clock-drift": {"rate_ppm": 8_000_000, "target": {"role": "standby-controller"}},
    "clock-jump": {"offset_us": 2_000_000, "target": {"role": "standby-controller"}},
}


@cache
def run_with(kind: str | None, shortcuts: bool = True) -> RunResult:
    """A short run with one fault, or with none."""
    faults: list[dict[str, Any]] = []
    if kind is not None:
        faults = [{"kind": kind, "at_us": BEGIN_US, "duration_us": LENGTH_US, **FAULTS[kind]}]
    properties = {} if shortcuts else {"fencepost.shortcuts": "false"}
    return run(RunSpec(seed=3, shape=Shape(3, 3, 2), duration_us=DURATION_US, faults=faults, properties=properties))


def count_during_fault(result: RunResult, f: str) -> int:
    """How often something was observed while the fault lasted."""
    return sum(event.f == f and BEGIN_US <= event.time_us <= BEGIN_US + LENGTH_US for event in result.events)


@pytest.mark.parametrize("kind", FAULTS)
def test_the_cluster_survives_and_recovers(kind: str) -> None:
    result = run_with(kind)
    broken = [violation.message for one in result.results for violation in one.violations]
    assert (result.verdict, broken) == ("valid", [])
    assert result.coverage.faults == {kind: 1}


@pytest.mark.parametrize("kind", FAULTS)
def test_the_run_replays(kind: str) -> None:
    """Up to shortly after the fault has been undone."""
    result = run_with(kind)
    again = Execution(result.spec)
    again.run_until(BEGIN_US + LENGTH_US + 500_000)
    assert again.recorder.events == result.events[: len(again.recorder.events)]
    assert again.recorder.events[-1].time_us > BEGIN_US + LENGTH_US
    assert result.digest != run_with(None).digest


@pytest.mark.parametrize("kind", FAULTS)
def test_the_fault_has_a_description(kind: str) -> None:
    result = run_with(kind)
    lines = because(result.header, result.events, BEGIN_US + 1, None, None, ())
    assert any("controller" in line and f"{BEGIN_US / 1_000_000:.3f} s" in line for line in lines)
    assert not any(f"{kind} struck" in line for line in lines)


@pytest.mark.parametrize(
    ("kind", "observed"),
    [
        ("flap", "controller-claimed"),
        ("loss", "controller-claimed"),
        ("hold", "controller-claimed"),
        ("latency-spikes", "raft-state"),
        ("restart-loop", "controller-claimed"),
        ("rolling-restart", "controller-claimed"),
        ("slow-node", "controller-claimed"),
        ("clock-skew", "raft-state"),
        ("clock-drift", "raft-state"),
        ("clock-jump", "raft-state"),
    ],
)
def test_the_cluster_shows_it(kind: str, observed: str) -> None:
    """A follower notices a jump of its clock only if something wakes it before the next response to its fetch.

    That is mostly the leader's BeginQuorumEpoch, which a shortcut leaves out.
    """
    shortcuts = kind not in ("clock-skew", "clock-jump")
    assert count_during_fault(run_with(None, shortcuts), observed) == 0
    assert count_during_fault(run_with(kind, shortcuts), observed) > 0


def test_a_periodic_fault_hits_more_than_once() -> None:
    assert count_during_fault(run_with("stutter"), "node-paused") > 3
    assert count_during_fault(run_with("restart-loop"), "node-stopped") == 4
    assert count_during_fault(run_with("rolling-restart"), "node-stopped") == 3


def test_a_fault_of_the_schedule_is_read_as_it_is_written() -> None:
    for kind, fields in FAULTS.items():
        data = {"kind": kind, "at_us": BEGIN_US, "duration_us": LENGTH_US, **fields}
        assert fault_from_data(data, "here").to_data() == data


def test_a_follower_whose_fetches_find_nothing_comes_back_into_the_isr() -> None:
    """The link to its leader is cut until the ISR is about to shrink; nothing is written after that."""
    faults = [
        {
            "kind": "link",
            "at_us": 2_000_000,
            "duration_us": 4_500_000,
            "target": {"role": "follower", "partition": "orders-0"},
            "other": {"role": "leader", "partition": "orders-0"},
        }
    ]
    workload = [
        {
            "at_us": 500_000,
            "client": 0,
            "f": "create-topic",
            "key": "orders",
            "partitions": 1,
            "replication_factor": 3,
            "configs": {},
            "retry": True,
        },
        {
            "at_us": 2_500_000,
            "client": 0,
            "f": "produce",
            "topic": "orders",
            "partition": 0,
            "count": 1,
            "acks": -1,
            "idempotent": False,
            "asked": False,
        },
    ]
    result = run(RunSpec(seed=1, mode="zk", steady=True, duration_us=10_000_000, faults=faults, workload=workload))
    assert result.verdict == "valid", [result.words() for result in result.results if result.violations]
    assert sorted([event.value["isr"] for event in result.events if event.f == "isr-changed"][-1]) == [1, 2, 3]
