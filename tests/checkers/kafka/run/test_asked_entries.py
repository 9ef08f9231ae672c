"""Each hand-written operation that changes something must take place, unless a fault keeps it from that."""

from typing import Any

import pytest
from written.served_history import ServedHistory

from fencepost import run
from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.run.served_clients import ServedClients
from fencepost.harness.spec.operations.kinds import ASKED_SINGLY
from fencepost.harness.spec.operations.reading import read_written
from fencepost.harness.spec.schedules.bug_reproductions import scenario_from_data

RESET = "alter-share-offsets"
CREATION = {"at": "300ms", "client": 0, "f": "create-topic", "key": "orders", "partitions": 1, "retry": True}
WRITE = {"at": "1s", "client": 0, "f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1}
POLLS = {"at": "500ms", "client": 1, "f": "share-poll", "group": "workers", "topics": ["orders"]}
ACKNOWLEDGEMENT = {"client": 1, "f": "share-acknowledge", "group": "workers", "answers": ["accept"]}


def with_entries(f: str, number: int = 1) -> ServedHistory:
    return ServedHistory(asked_entries=[[entry, f, "workers", 10_000_000, []] for entry in range(number)]).at(10)


def checked(history: ServedHistory) -> Result:
    return history.at(60).checked(ServedClients)[0]


@pytest.mark.parametrize(
    ("f", "errors", "answer", "outcome"),
    [
        (RESET, [None], {"changed": 1}, None),
        (RESET, ["NON_EMPTY_GROUP", None], {}, None),
        (RESET, ["NON_EMPTY_GROUP"], {}, "failed with NON_EMPTY_GROUP"),
        (RESET, [None], {"changed": 0}, "changed nothing"),
        (RESET, [], {}, "never began"),
        ("delete-acl", [None], {"deleted": False}, "changed nothing"),
        ("delete-acl", [None], {"deleted": False, "repeated": True}, None),
        ("elect-leader", ["ELECTION_NOT_NEEDED"], {}, None),
        ("elect-leader", ["PREFERRED_LEADER_NOT_AVAILABLE"], {}, "failed with PREFERRED_LEADER_NOT_AVAILABLE"),
        ("create-topic", ["TOPIC_ALREADY_EXISTS"], {}, "failed with TOPIC_ALREADY_EXISTS"),
        ("create-topic", ["TIMED_OUT", "TOPIC_ALREADY_EXISTS"], {"unanswered": 1}, None),
        ("commit-offsets", ["ILLEGAL_GENERATION"], {}, None),
        ("commit-offsets", ["UNKNOWN_MEMBER_ID"], {"member": "", "generation": -1}, "failed with UNKNOWN_MEMBER_ID"),
        ("commit-offsets", [], {}, "was skipped, because its consumer had nothing to commit"),
    ],
)
def test_a_written_operation_must_take_place_once(
    f: str, errors: list[str | None], answer: dict[str, Any], outcome: str | None
) -> None:
    history = with_entries(f)
    for error in errors:
        history.asks(f, "workers", {"entry": 0, **answer}, error)
    gaps = [gap.partition(";")[0] for gap in checked(history).gaps]
    assert gaps == [f"operation 0 ({f} of workers at 10.000 s) {outcome}"] * (outcome is not None)


def test_one_written_operation_does_not_cover_an_equal_one() -> None:
    history = with_entries(RESET, 2).asks(RESET, "workers", {"entry": 0}, "NON_EMPTY_GROUP")
    (gap,) = checked(history.asks(RESET, "workers", {"entry": 1})).gaps
    assert gap.startswith("operation 0 ")


@pytest.mark.parametrize(
    ("node", "second", "error", "is_explained"),
    [
        (11, 10, "TIMED_OUT", True),
        (1001, 10, "TIMED_OUT", True),
        (1002, 10, "TIMED_OUT", False),
        (11, 30, "TIMED_OUT", False),
        (11, 10, "INVALID_REQUEST", False),
        (11, 10, "GROUP_AUTHORIZATION_FAILED", False),
    ],
)
def test_a_failure_that_a_fault_explains_is_only_noted(node: int, second: int, error: str, is_explained: bool) -> None:
    history = with_entries(RESET, 2).asks(RESET, "workers", {"entry": 0}).suffers("pause", node, 1)
    result = checked(history.at(second).asks(RESET, "workers", {"entry": 1}, error, seconds=1))
    assert len(result.gaps) == (not is_explained)
    assert [note.endswith(f"{error} during a fault") for note in result.notes] == [is_explained]


@pytest.mark.parametrize("topic", ["orders", "ordres"])
@pytest.mark.parametrize("f", ["alter-config", "delete-topic", "reassign", "commit-offsets"])
def test_no_fault_explains_a_misspelt_topic(f: str, topic: str) -> None:
    key = {"reassign": f"{topic}-0", "commit-offsets": "workers"}.get(f, topic)
    value = {"entry": 0, "offsets": {f"{topic}-0": 1}} if f == "commit-offsets" else {"entry": 0}
    history = with_entries(f).suffers("pause", 11, 1).asks(f, key, value, "UNKNOWN_TOPIC_OR_PARTITION")
    assert len(checked(history).gaps) == (topic == "ordres")


@pytest.mark.parametrize(
    ("fields", "asks_each", "entries"),
    [({}, True, [1, 1]), ({"asked": False}, True, []), ({}, False, []), ({"asked": True}, False, [1, 1])],
)
def test_repetitions_share_their_entry(fields: dict[str, bool], asks_each: bool, entries: list[int]) -> None:
    written = [POLLS, ACKNOWLEDGEMENT | {"at": "1s", "times": 2} | fields]
    workload = read_written(written, "the test", asks_each=asks_each)
    assert [operation["entry"] for operation in workload if "entry" in operation] == entries


def test_reads_need_not_succeed() -> None:
    assert {RESET, "share-acknowledge", "subscribe"} <= set(ASKED_SINGLY)
    assert {"describe-config", "fetch-offsets", "final-read", "produce"}.isdisjoint(ASKED_SINGLY)


@pytest.mark.parametrize(
    ("operation", "words"),
    [
        (ACKNOWLEDGEMENT | {"at": "600ms", "times": 12, "every": "200ms"}, None),
        (ACKNOWLEDGEMENT | {"at": "600ms"}, "was skipped, because its consumer held no record"),
        (ACKNOWLEDGEMENT | {"at": "600ms", "asked": False}, None),
        ({"at": "3s", "client": 0, "f": RESET, "group": "workers", "topic": "orders", "offset": 0}, "NON_EMPTY_GROUP"),
    ],
)
def test_the_model_reports_a_refused_or_skipped_operation(operation: dict[str, Any], words: str | None) -> None:
    workload = [
        CREATION | {"replication_factor": 3, "configs": {}},
        WRITE | {"idempotent": False, "times": 8, "every": "200ms"},
        POLLS | {"times": 12, "every": "200ms"},
        operation,
    ]
    spec = scenario_from_data({"duration": "4s", "faults": [], "workload": workload}, [], "the test")
    result = run(spec.with_operations(sorted(spec.operations, key=lambda operation: operation.at_us)))
    assert result.verdict == ("unknown" if words else "valid"), result.gaps
    assert [words in gap.message for gap in result.gaps] == [True] * bool(words)


@pytest.mark.parametrize(("topics", "type_"), [(["orders", "ordres"], "info"), (["ordres"], "fail")])
def test_a_partly_refused_commit_is_unknown_and_breaks_no_rule(topics: list[str], type_: str) -> None:
    group = {"client": 0, "group": "billing"}
    workload = [
        CREATION | {"replication_factor": 3, "configs": {}},
        WRITE | {"idempotent": False},
        group | {"at": "2s", "f": "commit-offsets", "offsets": [[topic, 0, 1] for topic in topics]},
        group | {"at": "3s", "f": "fetch-offsets", "partitions": ["orders-0"]},
    ]
    result = run(scenario_from_data({"duration": "4s", "faults": [], "workload": workload}, [], "the test"))
    assert [event.type for event in result.events if event.f == "commit-offsets"] == ["invoke", type_]
    assert result.verdict == "unknown"


@pytest.mark.parametrize(
    ("operation", "invented"),
    [
        ({"f": "commit-offsets", "offsets": [["orders", 0, 1]]}, None),
        ({"f": "commit-offsets", "offsets": [["orders", 0, 1], ["orders", 7, 1]]}, "orders-7"),
        ({"f": "delete-offsets", "partitions": ["orders-0"]}, None),
        ({"f": "delete-offsets", "partitions": ["ordres-0"]}, "ordres-0"),
    ],
)
def test_an_offset_needs_a_partition_that_has_existed(operation: dict[str, Any], invented: str | None) -> None:
    group = {"client": 0, "group": "billing"}
    workload = [
        CREATION | {"replication_factor": 3, "configs": {}},
        WRITE | {"idempotent": False},
        group | {"at": "2s", "f": "commit-offsets", "offsets": [["orders", 0, 0]]},
        group | {"at": "3s", **operation},
    ]
    result = run(scenario_from_data({"duration": "4s", "faults": [], "workload": workload}, [], "the test"))
    assert result.verdict == ("unknown" if invented else "valid"), result.gaps
    assert [f"names {invented}, which never existed" in gap.message for gap in result.gaps] == [True] * bool(invented)
