"""Each value of a history, of `--initial` and of `--option` is used, cannot matter, or prevents VALID."""

import json
from pathlib import Path
from typing import Any

import pytest
from foreign.history_files import write_lines

from fencepost import check_history
from fencepost.histories.errors import InputError


def value_of(word: str) -> Any:
    return None if word == "-" else word if len(word) == 1 and word.isalpha() else json.loads(word)


def checked(folder: Path, model: str, steps: str, **options: Any) -> Any:
    """A step is a function, a key, an argument and a result; then, perhaps, further fields of the completion."""
    lines = []
    for f, *words in map(str.split, steps.split("; ")):
        key, argument, result, *more = map(value_of, words)
        call = {"process": 0, "f": f, "key": key}
        lines += [call | {"type": "invoke", "value": argument}, call | {"type": "ok", "value": result} | dict(*more)]
    return check_history(write_lines(folder / "history.jsonl", lines), model, **options)


TWO_DATABASES = 'txn a [["w",1,7]] [["w",1,7]]; txn b [["r",1,null]] [["r",1,7]]'
FOUND_NOTHING = "put k a a; delete k - false; get k - a"


@pytest.mark.parametrize(
    ("model", "steps", "field", "verdict"),
    [
        ("kv", FOUND_NOTHING, "", "unknown"),
        ("kv", FOUND_NOTHING, "delete.result=changed", "invalid"),
        ("kv", FOUND_NOTHING, "del.result=applied", "valid"),
        ("kv", "put k a a; get k - a", "delete.result=changed", "unknown"),
        ("kv", "put k a a; get k - a; delete k - true; delete k - false", "", "valid"),
        ("kv", "put k a a; get k - a; delete k - true; delete k - true", "", "unknown"),
        ("kv", "put k a a; delete k - true; get k - a", "", "invalid"),
        ("kv", "put k a a; delete k - 0; get k - -", "", "unknown"),
        ("kv", 'put k a a; delete k - - {"deleted":0}; get k - -', "", "unknown"),
        ("kv", 'put k a a; delete k - "OK" {"latency_ms":3}; get k - -', "", "valid"),
        ("kv", "put k a a; delete k - a; get k - -", "", "valid"),
        ("kv", "put k a a; delete k - z; get k - -", "", "unknown"),
        ("kv", "put k a a; delete k z z; get k - -", "", "unknown"),
        ("kv", "put k a -; put k b a; put k c b", "", "valid"),
        ("kv", "put k a -; put k b a; put k c a", "", "invalid"),
        ("kv", "put - [1,5] -; put - [1,6] 5; put - [1,7] -", "", "invalid"),
        ("kv", 'put k a a; put k b b {"prev":"z"}; get k - b', "", "invalid"),
        ("kv", "put k a -; put k b -; get k - b", "", "valid"),
        ("kv", "put k a -; put k b -; get k - b", "put.result=previous", "invalid"),
        ("kv", "put k a 17; put k b 18; get k - b", "", "unknown"),
        ("kv", "put k a 17; put k b 18; get k - b", "put.result=ignore", "valid"),
        ("kv", "put k a a; get k z a", "", "unknown"),
        ("kv", "put k a a; get k 0 a", "", "valid"),
        ("register", "write k 1 1; read k 2 1", "", "unknown"),
        ("sequential", "write k 1 1; read k 2 1", "", "unknown"),
        ("kv", 'put k "" -; get k - "" {"found":false}', "found=found", "invalid"),
        ("kv", "put k a 1; put k b 0; get k - b", "", "unknown"),
        ("kv", "put k a 1; put k b 0; get k - a", "", "unknown"),
        ("kv", 'append k a -; append k b a; get k - "ab"', "append.result=previous", "valid"),
        ("register", "write - 1 -; write - 2 1; write - 3 1", "", "invalid"),
        ("set", "add - 7 1; add - 7 0; contains - 7 true", "", "valid"),
        ("set", "add - a 1; add - a 1; contains - a true", "", "unknown"),
        ("mutex", "acquire - - 1; release - - 0; acquire - - 1", "", "unknown"),
        ("stack", "push - a 1; push - b 5; pop - - b", "", "unknown"),
        ("stack", "push - a 1; push - b 5; pop - - b", "push.result=ignore", "valid"),
        ("fifo-queue", "enqueue - a a; dequeue - q a", "", "unknown"),
        ("fifo-queue", "enqueue - a a; dequeue - 500 a", "", "unknown"),
        ("fifo-queue", "enqueue - a a; dequeue - 500 a", "dequeue.argument=ignore", "valid"),
        ("at-least-once-log", "append - a 1; read - 0 a", "", "valid"),
        ("at-least-once-log", "append - a 7; read - 0 a", "", "unknown"),
        ("sequential", "write - 1 1; read - x 1", "", "unknown"),
        ("rw-register", TWO_DATABASES, "", "unknown"),
        ("rw-register", TWO_DATABASES, "key=ignore", "valid"),
        ("read-your-writes", "write k a 1; write k b 0; read k - a", "", "unknown"),
    ],
)
def test_the_values_of_commands(tmp_path: Path, model: str, steps: str, field: str, verdict: str) -> None:
    result = checked(tmp_path, model, steps, fields=dict([field.split("=")] if field else []))
    assert (result.verdict, bool(result.violations)) == (verdict, verdict == "invalid"), result.data["words"]
    assert verdict != "unknown" or "--field" in result.data["words"]


@pytest.mark.parametrize(("output", "read"), [(False, "a"), (0, ""), ({"Found": False}, "")])
def test_a_delete_that_found_nothing_in_porcupines_format(tmp_path: Path, output: object, read: str) -> None:
    steps = [({"Op": "put", "Value": "a"}, None), ({"Op": "delete"}, output), ({"Op": "get"}, {"Value": read})]
    lines = [
        {"ClientId": 0, "Input": given | {"Key": "k"}, "Output": got, "Call": 2 * at, "Return": 2 * at + 1}
        for at, (given, got) in enumerate(steps)
    ]
    assert "delete.result=changed" in check_history(write_lines(tmp_path / "h.jsonl", lines), "kv").data["words"]


TRANSACTIONS = 'txn - [["r",1,null],["w",2,7]] [["r",1,{}],["w",2,7]]; txn - [["r",2,null]] [["r",2,7]]'


@pytest.mark.parametrize(
    ("model", "steps"),
    [
        ("kv", "get 1 - {}; put 2 7 7; get 2 - 7"),
        ("kv", "get - 1 {}"),
        ("counter", "read 1 - {}; add 2 1 1; read 2 - 7; read 3 - 0"),
        *[(one, "read 1 - {}; write 2 7 7; read 2 - 7") for one in ("register", "sequential", "bounded-staleness")],
        ("multi-register", TRANSACTIONS),
        ("rw-register", TRANSACTIONS),
    ],
)
def test_each_key_has_its_initial_value(tmp_path: Path, model: str, steps: str) -> None:
    results = [checked(tmp_path, model, steps.format(read), initial={"1": 5, "2": 6}) for read in (5, 6, "null")]
    assert list(map(bool, results)) == [True, False, False]


def test_initial_values_for_other_keys(tmp_path: Path) -> None:
    steps = "get k - -; put k a a; get k - a"
    assert checked(tmp_path, "kv", steps, initial={"key": "z"}).verdict == "unknown"
    with pytest.raises(InputError, match="did you mean"):
        checked(tmp_path, "kv", steps, initial={"K": "z"})
    assert checked(tmp_path, "register", 'read k - {"k":1}', initial={"k": 1})


@pytest.mark.parametrize(
    ("model", "options"),
    [
        ("bounded-staleness", ["staleness=1", "staleness=9.5"]),
        ("rw-register", ["exact=yes", "exact=no"]),
        ("rw-register", ["transaction_order="]),
        ("kv", ["negative_answers=check", "negative_answers=ignore"]),
    ],
)
def test_an_option_that_would_be_lost_is_refused(tmp_path: Path, model: str, options: list[str]) -> None:
    with pytest.raises(InputError, match="--option"):
        checked(tmp_path, model, "get k - -", options=options)


@pytest.mark.parametrize(("more", "verdict"), [("{}", "unknown"), ('{"commit":2}', "valid")])
def test_each_writer_needs_its_place_in_the_order(tmp_path: Path, more: str, verdict: str) -> None:
    steps = f'txn - - [["w",1,7]] {{"commit":1}}; txn - - [["w",1,8]] {more}; txn - - [["r",1,8]]'
    assert checked(tmp_path, "rw-register", steps, options=["transaction_order=commit"]).verdict == verdict
