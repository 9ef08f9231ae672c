"""A final read of a compacted topic has the last value of each key. The tests change the reads of a simulated run."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.history import read_history

Records = list[list[Any]]
CONFIGS = {"cleanup.policy": "compact", "segment.ms": 200, "min.cleanable.dirty.ratio": 0.01}
PARTITION = {"client": 0, "topic": "orders", "partition": 0}
WRITE = PARTITION | {"f": "produce", "count": 1, "acks": -1, "idempotent": True}
FINAL_READ = PARTITION | {"f": "final-read", "at": "5s", "isolation_level": "read_committed"}


def transaction(at: str, end: str, step: str, key: str) -> dict[str, Any]:
    return {"at": at, "client": 1, "f": "txn", "key": "app", "steps": [[step, "orders", 0, key], ["flush"]], "end": end}


WRITES = [
    WRITE | {"at": "700ms", "key": "deleted"},
    transaction("800ms", "commit", "send-key", "kept"),
    transaction("1200ms", "commit", "send-key", "kept"),
    WRITE | {"at": "1400ms", "key": "deleted", "tombstone": True},
    transaction("1600ms", "abort", "send-tombstone", "kept"),
    WRITE | {"at": "2s", "times": 6, "every": "300ms", "key": "busy"},
]


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def run(fencepost: Command, *operations: object, retention_ms: int = 100) -> tuple[int, str, str]:
    creation = {"at": "300ms", "client": 0, "f": "create-topic", "key": "orders", "partitions": 1, "retry": True}
    creation |= {"replication_factor": 3, "configs": CONFIGS | {"delete.retention.ms": retention_ms}}
    Path("keys.json").write_text(json.dumps({"duration": "4s", "faults": [], "workload": [creation, *operations]}))
    return fencepost("run", "--seed", "1", "--json", "--schedule", "keys.json")


def without(prefix: str) -> Callable[[Records], Records]:
    return lambda records: [pair for pair in records if not pair[1].startswith(prefix)]


@pytest.mark.parametrize(
    ("retention_ms", "change", "broken"),
    [
        (100, list, set()),
        (60_000, list, set()),
        (100, lambda records: [[0, "deleted=p0-0"], *records], {"LastValueOfKeyRead"}),
        (100, without("kept="), {"LastValueOfKeyRead"}),
        (60_000, without("deleted="), {"TombstoneRetained"}),
    ],
    ids=["expired tombstone", "kept tombstone", "deleted key returns", "value missing", "tombstone missing"],
)
def test_final_read_of_compacted_topic_has_last_value_of_each_key(
    fencepost: Command, retention_ms: int, change: Callable[[Records], Records], broken: set[str]
) -> None:
    report = json.loads(run(fencepost, *WRITES, FINAL_READ, retention_ms=retention_ms)[1])
    assert report["verdict"] == "valid", report["gaps"]
    history = read_history(Path(report["run_directory"], "history.jsonl"))
    events = list(history.events)
    read = next(event for event in events if isinstance(event, ev.FinalRead) and event.type == OK)
    left = [record.partition("p")[0] for _, record in read.records if not record.startswith(("busy", "kept"))]
    assert left == ([] if retention_ms == 100 else ["deleted=None:"])
    assert sum(record.startswith("kept=") for _, record in read.records) == 1
    events[read.index] = read._replace(value={**read.value, "records": change(read.value["records"])})
    (result,) = (one for one in run_checkers(history.header, events) if one.checker == "compacted-topics")
    assert {violation.rule for violation in result.violations} == broken


def test_a_late_consumer_may_pass_only_the_records_that_were_compacted_away(fencepost: Command) -> None:
    member = {"client": 2, "group": "g", "topics": ["orders"], "auto_commit": True, "isolation_level": "read_committed"}
    polls = member | {"f": "poll", "at": "3s", "times": 4, "every": "200ms"}
    commit = member | {"f": "commit-offsets", "at": "3900ms"}
    offsets = {"at": "5s", "client": 2, "f": "final-offsets", "group": "g", "partitions": [["orders", 0]]}
    report = json.loads(run(fencepost, *WRITES, polls, commit, FINAL_READ, offsets)[1])
    assert report["verdict"] == "valid", report["gaps"]
    history = read_history(Path(report["run_directory"], "history.jsonl"))
    uncompacted = [
        event._replace(value={**event.value, "removed": []}) if isinstance(event, ev.LogCompacted) else event
        for event in history.events
    ]
    (result,) = (result for result in run_checkers(history.header, uncompacted) if result.checker == "delivery")
    assert {violation.rule for violation in result.violations} == {"AutoCommitNotAhead"}


@pytest.mark.parametrize(
    ("operations", "gap"),
    [
        (WRITES, "no final-read covers"),
        ([WRITES[0], FINAL_READ], "so compaction was not tested"),
        ([WRITES[0], WRITES[3] | {"partition": 4}, WRITES[5], FINAL_READ], "so no deletion was tested"),
    ],
)
def test_keys_without_a_final_read_or_a_compaction_are_unknown(
    fencepost: Command, operations: list[object], gap: str
) -> None:
    code, output, _ = run(fencepost, *operations)
    assert (code, gap in output) == (2, True)


@pytest.mark.parametrize(
    ("fields", "words"),
    [({"tombstone": True}, "a tombstone needs a key"), ({"key": "p0-1"}, "no record id"), ({"key": "a=b"}, "letters")],
)
def test_wrong_record_key_is_refused(fencepost: Command, fields: dict[str, object], words: str) -> None:
    assert words in run(fencepost, WRITE | {"at": "1s"} | fields)[2]
