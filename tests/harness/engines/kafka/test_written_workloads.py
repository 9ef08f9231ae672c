"""Schedules with a workload that show flaws which the model lacks. `real kafka` gives them to whole Kafka."""

import json
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.prerequisites import providing

from fencepost.harness.java.distributions import kafka_class_path
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.history import read_history

pytestmark = [pytest.mark.conformance, pytest.mark.needs("java")]


@pytest.mark.parametrize(
    ("name", "version", "broken"),
    [
        ("leaderless-marker", "4.4.0", "TxnAtomicity"),
        ("leaderless-marker", "4.2.0", None),
        ("removed-setting-returns", "4.4.0", "NoAckedRecordLost"),
        ("inherited-log-start", "4.4.0", "NoAckedRecordLost"),
    ],
)
def test_a_file_shows_a_flaw_of_its_release(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    tmp_path: Path,
    name: str,
    version: str,
    broken: str | None,
) -> None:
    with providing("kafka"):
        kafka_class_path(version=version)
    monkeypatch.chdir(tmp_path)
    schedule = Path(__file__).with_name("schedules") / f"{name}.json"
    options = ("--json", "--schedule", schedule, "--kafka-version", version, "--controllers", "1")
    report = json.loads(in_process(monkeypatch, capsys)("real", "kafka", *options)[1])
    assert report["verdict"] == ("invalid" if broken else "valid"), report["gaps"]
    assert broken is None or broken in {violation["rule"] for violation in report["violations"]}


def test_share_offsets_are_moved_and_deleted_and_groups_and_transactions_are_listed(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    with providing("kafka"):
        kafka_class_path(version="4.4.0")
    monkeypatch.chdir(tmp_path)
    schedule = Path(__file__).with_name("schedules") / "share-administration.json"
    options = ("--json", "--schedule", schedule, "--kafka-version", "4.4.0", "--controllers", "1", "--clients", "3")
    report = json.loads(in_process(monkeypatch, capsys)("run", "--real-kafka", "--seed", "1", *options)[1])
    assert report["verdict"] == "valid", (report["violations"], report["gaps"])
    events = read_history(Path(report["run_directory"], "history.jsonl")).events
    done = [event for event in events if event.type == OK]
    assert [event.changed for event in done if isinstance(event, ev.AlterShareOffsets)] == [1, 1, 0]
    assert [*(event.groups for event in done if isinstance(event, ev.ListGroups))][-1].keys() == {"billing", "workers"}
    assert [len(event.states) for event in done if isinstance(event, ev.DescribeTransactions)] == [1, 1, 0]
