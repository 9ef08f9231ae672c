"""Searches by time and retention follow the timestamps that a workload has skewed."""

import json
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import in_process

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.history import read_history

PARTITION = {"client": 0, "topic": "orders", "partition": 0}
WRITE = PARTITION | {"f": "produce", "count": 1, "acks": -1, "idempotent": True}


@pytest.mark.parametrize(
    ("skew", "configs", "search", "offset", "rule"),
    [
        ("60s", {}, {"timestamp": "max-timestamp"}, 0, "LatestOffsetCommitted"),
        ("-60s", {}, {"ago": "30s"}, 1, "LatestOffsetCommitted"),
        ("-60s", {"retention.ms": 50_000, "segment.ms": 100}, {"timestamp": "earliest"}, 1, "OnlyExpiredPrefixDeleted"),
    ],
)
def test_result_of_a_skewed_timestamp_is_right_only_with_that_skew(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    tmp_path: Path,
    skew: str,
    configs: dict[str, int],
    search: dict[str, str],
    offset: int,
    rule: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    creation: dict[str, Any] = {"at": "300ms", "client": 0, "f": "create-topic", "key": "orders", "retry": True}
    workload = [
        creation | {"partitions": 1, "replication_factor": 3, "configs": configs},
        WRITE | {"at": "3s", "skew": skew},
        WRITE | {"at": "3500ms"},
        PARTITION | {"at": "5s", "f": "list-offsets"} | search,
    ]
    quick = {"log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "200"}
    schedule = {"duration": "6s", "faults": [], "workload": workload, "simulation": {"properties": quick}}
    Path("skew.json").write_text(json.dumps(schedule))
    report = json.loads(in_process(monkeypatch, capsys)("run", "--seed", "1", "--json", "--schedule", "skew.json")[1])
    assert report["verdict"] == "valid", (report["gaps"], report["violations"])
    history = read_history(Path(report["run_directory"], "history.jsonl"))
    events = list(history.events)
    assert [event.offset for event in events if isinstance(event, ev.ListOffsets) and event.type == OK] == [offset]
    for write in [event for event in events if isinstance(event, ev.Produce)]:
        events[write.index] = write._replace(value={**write.value, "skew_us": 0})
    assert rule in {found.rule for result in run_checkers(history.header, events) for found in result.violations}
