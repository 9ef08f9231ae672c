"""`run` and `campaign` report which faults were skipped, and why."""

import json
import pickle
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.results.analysis.coverage import coverage
from fencepost.harness.results.analysis.skips import skip_counts, skipped_faults
from fencepost.histories.recorder import Recorder, SkipReason, event_line
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.reading import parse_fault

_SCHEDULE = [
    {"kind": "shutdown", "at": "1s", "duration": "2s", "target": "node 1"},
    {"kind": "pause", "at": "2500ms", "duration": "500ms", "target": "node 1"},
    {
        "kind": "kill",
        "duration": "1s",
        "target": "here",
        "at_point": {"point": "broker.truncated", "count": 300, "from": "2s"},
    },
    {"kind": "pause", "at": "1s", "duration": "500ms", "target": "node 2"},
]


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


def history() -> Recorder:
    recorder = Recorder()
    recorder.fault(1_000_000, "kill", 1, {"fault": 0, "nodes": [1], "duration_us": 1})
    recorder.fault(3_000_000, "kill", None, {"fault": 2, "nodes": []}, SkipReason.of("{node} is down already", 1))
    recorder.fault(4_000_000, "heal", None, {"quiet_us": 1})
    return recorder


_WRITTEN = [
    {"kind": "kill", "at_us": 1_000_000},
    {"kind": "pause", "at_us": 4_500_000},
    {"kind": "kill", "at_us": 3_000_000},
    {"kind": "kill", "at_point": {"point": "broker.truncated", "count": 2, "from_us": 1_500_000, "by": "first"}},
    {"kind": "kill", "at_point": {"point": "broker.truncated", "count": 1, "from_us": 0}},
]
FAULTS = [Fault(duration_us=1, **fields) for fields in _WRITTEN]


def test_skipped_faults_include_untriggered_ones() -> None:
    skipped = skipped_faults(FAULTS, history().events, 4_000_000, ended=True)
    assert [skip.words() for skip in skipped] == [
        "fault 2 kill at 3 s: node 1 is down already",
        "fault 1 pause: it was due at 4.5 s, but the fault period ended at 4 s",
        "fault 3 kill: broker.truncated was not hit 2 times by the target of 'first' from 1.5 s on in the fault period",
        "fault 4 kill: broker.truncated was not hit in the fault period",
    ]


def test_an_unfinished_run_lists_no_untriggered_faults() -> None:
    assert [skip.fault for skip in skipped_faults(FAULTS, history().events, 4_000_000, ended=False)] == [2]
    assert skipped_faults(FAULTS[:1], history().events[:1], 4_000_000, ended=True) == []


@pytest.mark.parametrize(
    ("why", "stored", "counted"),
    [
        (SkipReason.of("{node} is down already", 12), "node 12 is down already", "the node is down already"),
        (
            SkipReason.of("{node} may have the last copy of {partition}", 3, "orders-0"),
            "node 3 may have the last copy of orders-0",
            "the node may have the last copy of a partition",
        ),
        (
            SkipReason.of("no running broker knows {partition}", partition="clicks-1"),
            "no running broker knows clicks-1",
            "no running broker knows a partition",
        ),
        ("there are 6 brokers already", "there are 6 brokers already", "there are 6 brokers already"),
    ],
)
def test_reasons_are_grouped_regardless_of_node_or_partition(why: str, stored: str, counted: str) -> None:
    recorder = Recorder()
    recorder.fault(0, "kill", None, {"fault": 0, "nodes": []}, why)
    from_worker = pickle.loads(pickle.dumps(recorder.events))
    assert coverage(from_worker).skips == {f"kill: {counted}": 1}
    assert json.loads(event_line(recorder.events[0]))["error"] == stored


def test_reasons_are_counted_by_kind_and_added_up() -> None:
    reached = coverage(history().events)
    assert reached.skips == {"kill: the node is down already": 1}
    reached.add(coverage(history().events))
    reached.skips["pause: no node fits the target"] = 3
    reached.skips["link: no node fits the target"] = 4
    assert skip_counts(reached.skips) == [
        "7 x no node fits the target (link 4, pause 3)",
        "2 x the node is down already (kill 2)",
    ]
    assert reached.to_data()["faults_skipped"] == 9


@pytest.mark.soak
def test_run_and_campaign_print_skipped_faults(fencepost: Command, tmp_path: Path) -> None:
    path = tmp_path / "faults.json"
    path.write_text(json.dumps(_SCHEDULE))
    options = ("--schedule", path, "--duration", "4s", "--store", tmp_path / "store")
    _, printed, _ = fencepost("run", "--seed", 1, *options)
    lines = [line for line in printed.splitlines() if "fault " in line and ":" in line and "unknown" not in line]
    assert [" ".join(line.split()) for line in lines] == [
        "skipped fault 1 pause at 2.5 s: node 1 is down already",
        "fault 2 kill: broker.truncated was not hit 300 times from 2 s on in the fault period",
    ]
    _, printed, _ = fencepost("run", "--seed", 1, *options, "--json")
    assert [(skip["fault"], skip["time_us"]) for skip in json.loads(printed)["skipped"]] == [(1, 2_500_000), (2, None)]
    _, printed, _ = fencepost("campaign", "--runs", 1, "--seed", 1, "--jobs", 1, *options)
    assert "skipped 1 x the node is down already (pause 1)" in " ".join(printed.split())


def test_only_a_few_skipped_faults_are_printed(fencepost: Command, tmp_path: Path) -> None:
    path = tmp_path / "faults.json"
    path.write_text(json.dumps([_SCHEDULE[0], *_SCHEDULE[1:2] * 7]))
    _, printed, _ = fencepost("run", "--seed", 1, "--schedule", path, "--duration", "4s", "--store", tmp_path / "store")
    assert printed.count("node 1 is down already") == 3
    assert " and 4 more faults (--verbose shows all)\n" in printed


@pytest.mark.soak
def test_nothing_is_printed_without_skipped_faults(fencepost: Command, tmp_path: Path) -> None:
    path = tmp_path / "faults.json"
    path.write_text(json.dumps(_SCHEDULE[:1]))
    _, printed, _ = fencepost("run", "--seed", 1, "--schedule", path, "--duration", "4s", "--store", tmp_path / "store")
    assert not any(line.startswith("skipped") for line in printed.splitlines())


@pytest.mark.parametrize(
    ("target", "starts_s", "remark"),
    [
        ("leader orders-0", [4], "; orders-0 did not exist until 4.000 s"),
        ("follower orders-0", [], "; orders-0 did not exist until the run ended"),
        ("leader orders-0", [1, 4], "; orders-0 had no leader until 4.000 s"),
        ("follower orders-0", [1], ""),
    ],
)
def test_a_skipped_fault_says_when_its_target_came_to_exist(target: str, starts_s: list[int], remark: str) -> None:
    recorder = Recorder()
    for second in sorted([*starts_s, 3]):
        if second == 3:
            recorder.fault(3_000_000, "kill", None, {"fault": 0, "nodes": []}, "no node fits the target")
        else:
            recorder.observe(second * 1_000_000, "leader-start", 1, "orders-0", {}, None, {"leader_epoch": second})
    fault = parse_fault({"kind": "kill", "at": "3s", "duration": "1s", "target": target}, "test")
    (skip,) = skipped_faults([fault], recorder.events, 9_000_000, ended=True)
    assert skip.why == f"no node fits the target{remark}"
