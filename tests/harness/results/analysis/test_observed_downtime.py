"""Downtime that only the clients' operations show, and the fault that a change is credited to."""

import pytest

from fencepost.harness.results.analysis.fault_effects import fault_effects
from fencepost.harness.results.analysis.outages.measurement import CLIENTS, outages
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import schedule_of, with_own_workload

CREATE = {"f": "create-topic", "key": "orders", "assignments": [[1, 2, 3]], "partitions": 1, "replication_factor": 3}
WRITE = {"f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": False}
WORKLOAD = [
    {"at": "500ms", "client": 0, **CREATE, "configs": {}, "retry": True},
    {"at": "1s", "times": 20, "every": "200ms", "client": 0, **WRITE},
]


def finished(*lines: str) -> Execution:
    data = {"duration": "6s", "faults": list(lines), "workload": WORKLOAD}
    execution = Execution(with_own_workload(RunSpec(1, faults=schedule_of(data, "test").stored), data, "test"))
    execution.run_to_end()
    return execution


@pytest.mark.parametrize(
    ("line", "seen"),
    [
        ("full-queue broker 1 at 2s for 3s", [("orders-0", "full-queue", 3)]),
        ("full-queue broker 1 at 900ms for 3s", [("orders-0", "full-queue", 3)]),  # before the first write
        ("full-queue broker 1 at 2s for 100ms", []),  # no longer than a write may take anyway
        ("pause client 0 at 2s for 3s", []),
        ("kill broker 3 at 2s for 3s", []),  # the ISR explains that wait
    ],
)
def test_a_leader_that_is_up_and_does_not_answer_is_downtime(line: str, seen: list[tuple[str, str, int]]) -> None:
    execution = finished(line)
    found = [one for one in outages(execution.header, execution.recorder.events) if one.what == CLIENTS]
    assert [(one.key, one.fault, round(one.length_us / 1e6)) for one in found] == seen


@pytest.mark.parametrize("other", ["kill broker 2", "isolate broker 2", "slow-disk a standby by 1ms"])
def test_an_election_is_credited_to_the_fault_on_the_controller(other: str) -> None:
    execution = finished(f"{other} at 2s for 2s", "pause the controller at 2.2s for 1s")
    effects = fault_effects(execution.header, execution.recorder.events, 6_000_000)
    assert ["new controller" in effect.words() for effect in effects] == [False, True]
    assert ["broker 2 left" in effect.words() for effect in effects] == ["broker" in other, False]


def test_a_session_that_expires_after_a_short_fault_is_not_credited_to_the_next() -> None:
    execution = finished("kill broker 3 at 2s for 100ms", "clock-skew a standby by 1ms at 2.5s for 2s")
    effects = fault_effects(execution.header, execution.recorder.events, 6_000_000)
    assert ["broker 3 left" in effect.words() for effect in effects] == [True, False]


def test_a_stall_is_credited_to_the_fault_on_its_replica() -> None:
    execution = finished("clock-skew a standby by 1ms at 500ms for 5s", "full-queue broker 1 at 2s for 3s")
    found = outages(execution.header, execution.recorder.events)
    assert [one.fault for one in found if one.what == CLIENTS] == ["full-queue"]
