"""Requested faults are injected whatever they destroy. A fault that cannot be injected is reported."""

import json
from pathlib import Path
from typing import Any

import pytest
from model_parts.fake_cluster import FakeCluster
from suite.command_line import Command, in_process

from fencepost.checkers.core.findings import Result
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.spec.schedules.schedule_file import asked
from fencepost.histories.recorder import Recorder
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.schedule.injector import Injector
from fencepost.nemesis.schedule.reading import fault_from_data, parse_fault

_DISKS = [{"kind": "wiped-disk", "at": "2s", "duration": "500ms", "target": f"node {node}"} for node in (1, 2, 3)]
_LOAD = {
    "duration": "4s",
    "workload": [
        {
            "at": "500ms",
            "client": 0,
            "f": "create-topic",
            "key": "orders",
            "partitions": 1,
            "replication_factor": 3,
            "configs": {},
            "retry": True,
        },
        {
            "at": "1s",
            "times": 12,
            "every": "500ms",
            "client": 0,
            "f": "produce",
            "topic": "orders",
            "partition": 0,
            "count": 1,
            "acks": -1,
            "idempotent": False,
        },
    ],
}


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


def inject(*faults: dict[str, Any]) -> list[tuple[str | None, list[int]]]:
    """Return why each fault was skipped (or None), and which nodes it hit."""
    cluster = FakeCluster()
    read = [fault_from_data({"at_us": 1_000, "duration_us": 5_000, **fault}, "fault") for fault in faults]
    Injector(cluster, read, lambda index: Stream(1, f"fault {index}")).start()
    cluster.scheduler.run_until(2_000)
    return [(event.error, event.value["nodes"]) for event in cluster.recorder.events]


def test_every_disk_may_be_wiped_on_request(fencepost: Command, tmp_path: Path) -> None:
    path = tmp_path / "faults.json"
    options = ("--schedule", path, "--store", tmp_path / "store", "--json")
    path.write_text(json.dumps({**_LOAD, "faults": _DISKS}))
    code, output, _ = fencepost("run", *options)
    report = json.loads(output)
    assert (code, report["skipped"], report["excused"]) == (1, [], [])
    lost = [each for each in report["violations"] if each["rule"] == "LeaderCompleteness" and each["key"] == "orders-0"]
    assert "the schedule forces the fault that caused it: wiped-disk at 2.000 s" in lost[0]["message"]
    assert any("an empty disk" in line for line in lost[0]["because"])

    path.write_text(json.dumps({**_LOAD, "faults": [{**fault, "asked": False} for fault in _DISKS]}))
    code, output, _ = fencepost("run", *options)
    report = json.loads(output)
    assert (code, report["violations"]) == (0, [])
    assert [skip["why"] for skip in report["skipped"]] == ["node 3 may have the last copy of orders-0"]


def test_a_stored_schedule_and_a_generated_fault_stay_protected() -> None:
    kill = {"kind": "kill", "at_us": 0, "duration_us": 1, "target": {"role": "broker"}}
    others = [{"draws": 3}, {"asked": False}, {"beyond": True}, {"beyond": True, "draws": 3}]
    stored = asked([kill, *(kill | fields for fields in others)])
    assert stored == [kill | fields for fields in ({"asked": True}, *others)]
    faults = [parse_fault(fault, "test") for fault in stored]
    assert [fault.is_generated for fault in faults] == [False, True, False, False, True]
    assert [fault.is_required for fault in faults] == [True, False, False, True, False]
    assert [fault.may_destroy_data for fault in faults] == [True, False, False, True, True]


def test_a_role_selects_a_node_that_is_up() -> None:
    follower = {"kind": "kill", "target": {"role": "follower", "partition": "orders-0"}}
    injected = inject({**follower, "asked": True}, {**follower, "asked": True}, {**follower, "asked": True})
    assert sorted(nodes for _, nodes in injected[:2]) == [[2], [3]]
    assert injected[2] in [("node 2 is down already", []), ("node 3 is down already", [])], "none is left"
    unasked = [inject({**follower, "draws": draws}, {**follower, "draws": draws}) for draws in range(3)]
    assert all(error is not None for _, (error, _) in unasked), "the same draws give the same node"


def test_a_majority_may_stay_down_on_request() -> None:
    kills = [
        {"kind": "kill", "target": {"role": "node", "id": node}, "remains": True, "duration_us": 0} for node in (1, 2)
    ]
    assert [error for error, _ in inject(*kills)] == [None, "a majority of the brokers is to be left"]
    assert [error for error, _ in inject(*({**kill, "asked": True} for kill in kills))] == [None, None]


def checked(recorder: Recorder, **header: Any) -> Result | None:
    """Run the checker of requested faults."""
    results = run_checkers({"mode": "kraft", **header}, recorder.events)
    return next((result for result in results if result.checker == "asked-faults"), None)


@pytest.mark.parametrize(
    ("kind", "more", "verdict"),
    [
        ("isolate", {}, "unknown"),
        ("pause", {}, "unknown"),
        ("kill", {}, "valid"),
        ("isolate", {"remains": True}, "valid"),
        ("isolate", {"duration_us": 1}, "valid"),
    ],
)
def test_a_fault_that_needs_time_and_has_none_was_not_injected(kind: str, more: dict[str, Any], verdict: str) -> None:
    recorder = Recorder()
    recorder.fault(1_000_000, kind, 1, {"fault": 0, "nodes": [1], "duration_us": 0, "asked": True, **more})
    result = checked(recorder, asked=[kind])
    assert result is not None
    assert result.verdict == verdict


@pytest.mark.parametrize("kind", ["full-disk", "io-error"])
@pytest.mark.parametrize(("duration", "code"), [("1ms", 2), ("1s", 0)])
def test_a_failing_disk_must_meet_a_write(fencepost: Command, kind: str, duration: str, code: int) -> None:
    faults = (f"--fault={kind} broker 2 at {time}" for time in (f"1001ms for {duration}", "3s for 900ms"))
    found, output, _ = fencepost("run", "--seed", "1", "--duration", "4s", *faults)
    assert (found, "no write met the failing disk" in output) == (code, code == 2)


def test_a_run_with_a_skipped_fault_is_not_valid() -> None:
    recorder = Recorder()
    recorder.fault(1_000_000, "kill", 1, {"fault": 0, "nodes": [1], "duration_us": 1, "asked": True})
    done = checked(recorder, asked=["kill"])
    assert done is not None
    assert done.verdict == "valid"
    recorder.fault(2_000_000, "kill", None, {"fault": 1, "nodes": [], "asked": True}, "node 1 is down already")
    result = checked(recorder, asked=["kill"])
    assert result is not None
    assert result.verdict == "unknown"
    assert result.notes == [
        "a fault of the schedule was not injected (fault 1, kill at 2.000 s), so the run did not test the schedule"
    ]
    assert checked(recorder) is None, "no fault was requested"


@pytest.mark.parametrize(
    ("kind", "lasted_us", "verdict"), [("isolate", 0, "unknown"), ("isolate", 1, "valid"), ("kill", 0, "valid")]
)
def test_a_fault_whose_until_is_reached_at_once_was_not_injected(kind: str, lasted_us: int, verdict: str) -> None:
    recorder = Recorder()
    recorder.fault(1_000_000, kind, 1, {"fault": 0, "nodes": [1], "duration_us": 500_000, "asked": True})
    recorder.fault(1_000_000 + lasted_us, "ended-early", None, {"ended": 0})
    result = checked(recorder, asked=[kind], requested_faults=[0])
    assert result is not None
    assert result.verdict == verdict


@pytest.mark.parametrize(
    ("stop", "fault", "missed"),
    [
        ("kill", "full-disk broker 2 at 2500ms for 1s", None),
        ("kill", "full-disk broker 2 at 2500ms for 400ms", "no write met the failing disk"),
        ("kill", "stalled-disk broker 2 at 2500ms for 1s", None),
        ("kill", "stalled-disk broker 2 at 2500ms for 400ms", "no process ran on that disk"),
        ("kill", "power-loss broker 2 at 2500ms for 1s", None),
        ("power-loss", "power-loss broker 2 at 2500ms for 1s", "the machine was without power already"),
    ],
)
def test_fault_of_a_stopped_machine_must_have_an_effect(
    fencepost: Command, stop: str, fault: str, missed: str | None
) -> None:
    faults = f"--fault={stop} broker 2 at 2s for 1s", f"--fault={fault}"
    code, output, _ = fencepost("run", "--seed", "1", "--duration", "4s", *faults)
    assert (code, (missed or "VALID") in output) == (0 if missed is None else 2, True), output


@pytest.mark.parametrize("option", ["--fault=read-error broker 1 for 1s", "--faults=kill,read-error"])
def test_model_refuses_faults_of_single_reads(fencepost: Command, option: str) -> None:
    _, _, error = fencepost("run", option)
    assert "the model cannot follow the fault read-error; take that out, or add --real-kafka" in error


def test_model_refuses_calls_of_javas_consumer(fencepost: Command, tmp_path: Path) -> None:
    close = {"at": "1s", "client": 0, "f": "unsubscribe", "group": "g", "membership": "remain"}
    schedule = tmp_path / "close.json"
    schedule.write_text(json.dumps({"faults": [], "workload": [close]}))
    _, _, error = fencepost("run", "--schedule", schedule)
    assert "the model cannot follow the field membership of unsubscribe" in error
