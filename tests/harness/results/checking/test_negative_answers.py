"""Nil and "not found" are answers: a store that loses data fails, and a correct store passes."""

from pathlib import Path
from typing import Any

import pytest
from foreign.history_files import Fields, go, op, write_lines

from fencepost import check_history
from fencepost.checkers.anomaly_models import ANOMALY_MODELS
from fencepost.checkers.linearizability import linearizable
from fencepost.checkers.linearizability.models import MODELS, make_model
from fencepost.histories.errors import InputError
from fencepost.histories.formats import read_operations
from fencepost.histories.pairing import pair

Steps = list[list[Fields]]
IGNORE, CHECK = "negative_answers=ignore", "negative_answers=check"


def failed(f: str, argument: Any = None, error: Any = "not-found", **fields: Any) -> list[Fields]:
    return op(f, argument, argument, "fail", error=error, **fields)


NIL, MISSING = op("read"), failed("read")
WRITTEN = [op("write", 1, 1), op("read", None, 1)]
VERSIONED = [op("write", 1, 1, version=1), op("read", None, 1, version=1)]
PUT = [op("put", ["x", "a"], ["x", "a"]), op("get", "x", "a")]
PUT_AT_VERSION = [op("put", "a", both={"version": 0}), op("get", None, "a", version=1)]
ADDED = [op("add", 1, 1), op("read", None, [1])]
QUEUED = [op("enqueue", 1, 1), op("enqueue", 2, 2), op("dequeue", None, 1)]
TXN = op("txn", [["w", "x", 1], ["r", "x", None]], [["w", "x", 1], ["r", "x", 1]])

#: A model, a valid history, and an answer that is right before it and wrong after it.
LOSSES: list[tuple[str, Steps, list[Fields]]] = [
    ("register", WRITTEN, NIL),
    ("register", WRITTEN, MISSING),
    ("register", WRITTEN, failed("read", error=20)),
    ("register", WRITTEN, op("read", None, None, "fail", code=20)),
    ("register", WRITTEN, op("read", None, "no such key", "fail")),
    ("register", WRITTEN, op("read", None, 0, error="not found")),
    ("lin-kv", WRITTEN, failed("cas", [3, 4], ["key-does-not-exist", "gone"])),
    ("cas-register", WRITTEN, failed("cas", [1, 2], ["precondition-failed", "had nil"])),
    ("cas-register", WRITTEN, op("cas", [1, 2], False)),
    ("etcd", WRITTEN, MISSING),
    ("etcd", WRITTEN, failed("cas", [1, 2])),
    ("multi-register", [TXN], op("txn", [["r", "x", None]], [["r", "x", None]])),
    ("versioned-register", VERSIONED, NIL),
    ("versioned-register", VERSIONED, failed("write", 2, "NoNode")),
    ("versioned-kv", PUT_AT_VERSION, failed("get", error="ErrNoKey")),
    ("kv", PUT, failed("get", "x")),
    ("kv", PUT, failed("delete", "x")),
    ("counter", [op("add", 1, 1), op("read", None, 1)], MISSING),
    ("set", ADDED, MISSING),
    ("set", ADDED, failed("remove", 1)),
    ("register", WRITTEN, op("read", None, None, "fail", status="error", message="key not found")),
    ("znode", [op("create", "a"), op("get", None, "a", version=0)], failed("set", "b")),
    ("log", [op("append", "a", 0), op("read", 0, "a")], failed("read", 0)),
    ("znode", [op("create", "a"), op("get", None, "a", version=0)], failed("get")),
    ("consumer-offset", [op("commit", [-1, 5], [-1, 5]), op("fetch", None, 5)], failed("fetch")),
    ("fifo-queue", QUEUED, failed("dequeue", error="empty")),
    ("priority-queue", QUEUED, failed("dequeue", error="empty")),
    ("unordered-queue", QUEUED, failed("dequeue", error="empty")),
    ("stack", [op("push", 1, 1), op("push", 2, 2), op("pop", None, 2)], failed("pop", error="empty")),
    ("sequential", WRITTEN, MISSING),
    ("sequential", VERSIONED, NIL),
    ("read-your-writes", WRITTEN, failed("get")),
    ("monotonic-reads", [*WRITTEN, op("read", None, 1)], MISSING),
    ("set-full", ADDED, MISSING),
    ("bank", [op("read", None, {"a": 1}), op("read", None, {"a": 1})], MISSING),
]


def checked(tmp_path: Path, model: str, steps: Steps, *options: str, **arguments: Any) -> Any:
    return check_history(write_lines(tmp_path / "h.jsonl", *steps), model, options=options, **arguments)


@pytest.mark.parametrize(("model", "valid", "answer"), LOSSES)
def test_a_loss_is_invalid_and_names_the_option(tmp_path: Path, model: str, valid: Steps, answer: list[Fields]) -> None:
    result = checked(tmp_path, model, [*valid, answer])
    assert result.verdict == "invalid"
    assert f"--option {IGNORE}" in result.words()
    assert checked(tmp_path, model, [*valid, answer], IGNORE).verdict == "valid"


@pytest.mark.parametrize(("model", "valid", "answer"), LOSSES)
def test_the_same_answer_is_right_at_the_start(tmp_path: Path, model: str, valid: Steps, answer: list[Fields]) -> None:
    assert checked(tmp_path, model, [answer, *valid]).verdict == "valid"


@pytest.mark.parametrize(
    ("model", "steps"),
    [
        ("register", [*WRITTEN, op("read", type_="info", error="timeout")]),
        ("register", [*WRITTEN, failed("read", error="timeout")]),
        ("register", [*WRITTEN, failed("read", error=None)]),
        ("register", [*WRITTEN, failed("read", error=["node-not-found", "n7"])]),
        ("register", [op("write", 2, 2, "info", {"process": 1}), NIL, MISSING, *WRITTEN]),
        ("register", [*WRITTEN, op("write", type_="info", both={"process": 1}), NIL, MISSING]),
        ("register", [failed("read", error=404), *WRITTEN]),
        ("cas-register", [*WRITTEN, failed("cas", [1, 2], None), failed("cas", [1, 2], "txn-conflict")]),
        ("cas-register", [*WRITTEN, failed("cas", [2, 3], 22)]),
        ("kv", [*PUT, op("delete", "x", "x", "info", {"process": 1}), failed("get", "x"), failed("get", "y")]),
        ("versioned-register", [NIL, op("read", None, "unknown", version=0), *VERSIONED]),
        ("versioned-register", [op("write", 1, 1, version=1), op("read", version=1)]),
        ("counter", [NIL, op("add", 1, 1), op("read", None, 1)]),
        ("cas-register", [*WRITTEN, failed("cas", [1, 2], "shard mismatch")]),
        ("sequential", [*WRITTEN, failed("read", both={"process": 1})]),
    ],
)
def test_a_correct_store_is_valid(tmp_path: Path, model: str, steps: Steps) -> None:
    assert checked(tmp_path, model, steps).verdict == "valid"


@pytest.mark.parametrize(
    ("model", "initial", "steps", "if_checked"),
    [
        ("register", None, [*WRITTEN, failed("read", error="table not found")], "invalid"),
        ("register", None, [*WRITTEN, failed("read", error="empty")], "invalid"),
        ("register", None, [*WRITTEN, failed("read", error="ClientError", message="key not found")], "invalid"),
        ("register", None, [*WRITTEN, op("read", None, None, "fail", found=False)], "invalid"),
        ("register", 0, [NIL, *WRITTEN], "invalid"),
        ("register", 0, [MISSING, *WRITTEN], "invalid"),
        ("sequential", 0, [*WRITTEN, NIL], "invalid"),
        ("versioned-register", None, [*VERSIONED, op("read", version=1)], "invalid"),
        ("register", None, [*WRITTEN, op("read", type_="info", error="not-found")], "unknown"),
    ],
)
def test_an_answer_in_doubt_is_unknown(tmp_path: Path, model: str, initial: Any, steps: Steps, if_checked: str) -> None:
    result = checked(tmp_path, model, steps, initial=initial)
    assert result.verdict == "unknown"
    assert IGNORE in result.words()
    assert checked(tmp_path, model, steps, CHECK, initial=initial).verdict == if_checked
    assert checked(tmp_path, model, steps, IGNORE, initial=initial).verdict == "valid"


def test_an_initial_value_that_was_read_can_be_lost(tmp_path: Path) -> None:
    assert checked(tmp_path, "register", [op("read", None, 0), NIL], initial=0).verdict == "invalid"


@pytest.mark.parametrize("answer", [NIL, failed("cas", [2, 3], 22)])
@pytest.mark.parametrize("options", [(), (IGNORE,)])
def test_negative_answers_alone_show_no_write(tmp_path: Path, answer: list[Fields], options: tuple[str, ...]) -> None:
    assert checked(tmp_path, "cas-register", [answer, WRITTEN[0]], *options).verdict == "unknown"


def test_a_store_that_loses_every_write_is_invalid(tmp_path: Path) -> None:
    result = checked(tmp_path, "register", [WRITTEN[0], NIL])
    assert result.verdict == "invalid"
    assert "nothing was tested" not in result.words()


def test_the_option_is_not_named_if_it_would_not_decide(tmp_path: Path) -> None:
    result = checked(tmp_path, "register", [NIL, *WRITTEN, op("read", None, 7)])
    assert result.verdict == "invalid"
    assert IGNORE not in result.words()


def test_bounded_staleness_checks_nil(tmp_path: Path) -> None:
    steps = [*WRITTEN, NIL]
    verdicts = [checked(tmp_path, "bounded-staleness", steps, f"staleness={bound}").verdict for bound in (0, 9)]
    assert verdicts == ["invalid", "valid"]


def test_a_final_read_that_finds_no_counter_is_a_wrong_sum(tmp_path: Path) -> None:
    steps = [op("add", 1, 1), op("read", None, 1, both={"process": 1}), MISSING]
    assert checked(tmp_path, "pn-counter", steps).verdict == "invalid"


def test_a_put_that_finds_no_key_saw_version_zero(tmp_path: Path) -> None:
    put = failed("put", "b", "ErrNoKey", both={"version": 5})
    assert checked(tmp_path, "versioned-kv", [put, *PUT_AT_VERSION]).verdict == "valid"
    assert checked(tmp_path, "versioned-kv", [*PUT_AT_VERSION, put]).verdict == "invalid"


@pytest.mark.parametrize(
    ("asked", "answer", "verdict"),
    [
        ({"Op": "read"}, {"Err": 20}, "invalid"),
        ({"Op": "read"}, {"Err": "leader not found"}, "valid"),
        ({"Op": "read"}, {"Err": "bucket not found"}, "unknown"),
        ({"Op": "cas", "Value": [1, 2]}, {"Swapped": False}, "invalid"),
        ({"Op": "cas", "Value": [3, 4]}, {"Swapped": False}, "valid"),
        ({"Op": "cas", "Value": [1, 2]}, {"Err": "ErrNoKey"}, "invalid"),
    ],
)
def test_porcupines_format(tmp_path: Path, asked: Fields, answer: Fields, verdict: str) -> None:
    lines = go(({"Op": "write", "Value": 1}, {}), ({"Op": "read"}, {"Value": 1}), (asked, answer))
    assert checked(tmp_path, "cas-register", [lines]).verdict == verdict


def test_a_log_with_the_error_in_place_of_the_value(tmp_path: Path) -> None:
    path = tmp_path / "history.txt"
    path.write_text("0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n0\t:invoke\t:read\tnil\n0\t:fail\t:read\t:not-found\n")
    assert check_history(path, "etcd").verdict == "invalid"


@pytest.mark.parametrize(("error", "verdict"), [("not-found", "invalid"), (404, "unknown"), ("timeout", "valid")])
def test_the_models_in_python(tmp_path: Path, error: Any, verdict: str) -> None:
    calls = pair(read_operations(write_lines(tmp_path / "h.jsonl", *WRITTEN, failed("read", error=error))))
    assert linearizable(MODELS["register"].read(calls), make_model("register")).verdict == verdict
    assert ANOMALY_MODELS["sequential"].analyse(calls).verdict == verdict


@pytest.mark.parametrize(
    ("model", "option", "words"),
    [
        ("register", "negative_answers=maybe", "must be"),
        ("register", "exact=no", "only the option negative_answers"),
        ("mutex", IGNORE, "does not have this option"),
    ],
)
def test_a_wrong_option_is_refused(tmp_path: Path, model: str, option: str, words: str) -> None:
    with pytest.raises(InputError, match=words):
        checked(tmp_path, model, WRITTEN, option)
