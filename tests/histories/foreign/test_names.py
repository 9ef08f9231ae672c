"""Every field and every function of a history is used, counted as left out, or refused with the option to use."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from foreign.history_files import Fields, go, op, write_lines
from suite.command_line import Command, in_process

from fencepost import HistoryResult, check_history
from fencepost.histories.errors import InputError

Check = Callable[..., HistoryResult]


@pytest.fixture
def check(tmp_path: Path) -> Check:
    return lambda model, *operations, **options: check_history(
        write_lines(tmp_path / "h.json", *operations), model, **options
    )


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


def put(value: str, **more: Any) -> Fields:
    return {"Op": "put", "Key": "k", "Value": value, **more}


GET = {"Op": 0, "Key": "k", "Value": ""}
WRITE = op("write", 5, 5)


# --- Porcupine's form -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("argument", ["Value", "Val", "Arg", "Arg1", "val"])
@pytest.mark.parametrize("result", ["Value", "Val", "Result", "ret"])
def test_common_spellings_of_go_are_read(check: Check, argument: str, result: str) -> None:
    assert [
        check("etcd", go(({"Op": 1, argument: 4}, {result: 0}), ({"Op": 0, argument: 0}, {result: read}))).verdict
        for read in (4, 7)
    ] == ["valid", "invalid"]


@pytest.mark.parametrize(("old", "new"), [("Arg1", "Arg2"), ("From", "To"), ("Old", "New"), ("Expected", "Value")])
def test_the_two_values_of_a_compare_and_set(check: Check, old: str, new: str) -> None:
    assert [
        check("etcd", go(({"Op": "CAS", old: expected, new: 9}, {"Ok": True}), ({"Op": "read"}, 9)), initial=0).verdict
        for expected in (0, 1)
    ] == ["valid", "invalid"]


@pytest.mark.parametrize(
    ("write", "read", "fields"),
    [
        (({"Op": 1, "N": 4}, {}), ({"Op": 0, "N": 0}, {"Value": 7}), {"N": "value"}),
        (({"Op": 1, "Value": 4}, {}), ({"Op": 0}, {"Value": 0, "Seen": 7}), {"Seen": "value"}),
        (({"Op": "write", "Value": 4, "Cell": "a"}, {}), ({"Op": "read", "Cell": "b"}, 4), {"Cell": "key"}),
        (({"Op": 1, "Value": 4}, {"Took": 3, "Kept": False}), ({"Op": 0}, 4), {"Kept": "applied"}),
        (({"Verb": "write", "Value": 4}, {}), ({"Verb": "read"}, 7), {"Verb": "f"}),
    ],
)
def test_another_field_of_a_struct_is_rejected_with_the_option_that_reads_it(
    check: Check, write: Any, read: Any, fields: dict[str, str]
) -> None:
    ((theirs, ours),) = fields.items()
    with pytest.raises(InputError, match=f"--field {theirs}=(NAME, where NAME is )?{ours}"):
        check("etcd", go(write, read))
    assert check("etcd", go(write, read), fields=fields).verdict == "invalid"


def test_fields_that_are_empty_harmless_or_ignored_are_counted(check: Check) -> None:
    history = go((put("a", Spare=0, RequestId=7, Colour="red"), {}), (GET, {"Value": "a", "LatencyMs": 3}))
    result = check("kv", history, fields={"colour": "ignore"})
    assert (result.verdict, result.evidence.left_out) == (
        "valid",
        {f"values of the field {name}": 1 for name in ("Colour", "RequestId", "LatencyMs", "Spare")},
    )


@pytest.mark.parametrize(
    ("answer", "reads_old", "reads_new"),
    [
        ({"Err": "OK"}, "invalid", "valid"),
        ({"Err": ""}, "invalid", "valid"),
        ({"error": None}, "invalid", "valid"),
        ({"Err": "ErrVersion"}, "valid", "invalid"),
        ("ErrVersion", "valid", "invalid"),
        (False, "valid", "invalid"),
        ({"Err": "ErrMaybe"}, "valid", "valid"),
        ({"error": "context deadline exceeded"}, "valid", "valid"),
        ({"Error": {}}, "valid", "valid"),
        ({"Timeout": True}, "valid", "valid"),
        ({"Ok": False}, "valid", "invalid"),
    ],
)
def test_the_error_of_a_put_decides_its_outcome(check: Check, answer: Any, reads_old: str, reads_new: str) -> None:
    assert [
        check("kv", go((put("old"), {"Ok": True}), (put("new"), answer), (GET, {"Value": read}))).verdict
        for read in ("old", "new")
    ] == [reads_old, reads_new]


@pytest.mark.parametrize(
    ("answer", "verdict"),
    [
        ({"Value": "", "Err": "timeout"}, "valid"),
        ({"Value": "", "Err": "ErrNoKey"}, "invalid"),
        ({"Value": "", "Ok": False}, "invalid"),
        ({"Value": "a", "Found": False}, "invalid"),
    ],
)
def test_a_get_that_timed_out_proves_nothing_and_one_that_found_nothing_does(
    check: Check, answer: Any, verdict: str
) -> None:
    assert check("kv", go((put("a"), {}), (GET, {"Value": "a", "Ok": True}), (GET, answer))).verdict == verdict


@pytest.mark.parametrize("unused", [{"Ok": False, "Exists": True}, {"Ok": False}])
def test_ok_may_belong_to_the_compare_and_set_alone(check: Check, unused: Fields) -> None:
    assert [
        check(
            "etcd",
            go(
                ({"Op": 1, "Value": 1}, unused),
                ({"Op": 2, "Value": [1, 0]}, {"Ok": True}),
                ({"Op": 2, "Value": [1, 3]}, {"Ok": False}),
                ({"Op": 0}, {**unused, "Value": read}),
            ),
        ).verdict
        for read in (0, 1)
    ] == ["valid", "invalid"]


def test_ok_that_is_never_true_needs_a_meaning_unless_the_value_is_read(check: Check) -> None:
    assert check("kv", go((put("a"), {"Ok": False}), (GET, {"Ok": True, "Value": "a"}))).verdict == "valid"
    history = go((put("a"), {"Ok": False}), (GET, {"Ok": True, "Value": ""}))
    with pytest.raises(InputError, match=r"every put has Ok false.*--field Ok=NAME"):
        check("kv", history)
    assert [check("kv", history, fields={"Ok": ours}).verdict for ours in ("applied", "ignore")] == ["valid", "invalid"]


def test_functions_that_are_numbers_or_booleans_can_be_named(check: Check) -> None:
    history = go(({"Op": False, "Value": 4}, 0), ({"Op": True, "Value": 0}, 4))
    with pytest.raises(InputError, match="--function false=write"):
        check("register", history)
    assert check("register", history, functions={"false": "write", "true": "read"}).verdict == "valid"
    assert (
        check("register", go(({"Op": 0, "Value": 4}, 0), ({"Op": 1}, 3)), functions={"0": "write", "1": "read"}).verdict
        == "invalid"
    )


@pytest.mark.parametrize(
    ("second", "error", "read", "verdict"),
    [
        (0, "ErrVersion", ("a", 1), "valid"),
        (1, "OK", ("b", 2), "valid"),
        (1, "ErrMaybe", ("a", 1), "valid"),
        (1, "ErrMaybe", ("b", 2), "valid"),
        (0, "OK", ("b", 2), "invalid"),
        (1, "ErrVersion", ("a", 1), "invalid"),
        (1, "OK", ("b", 1), "invalid"),
        (0, "ErrMaybe", ("b", 2), "invalid"),
    ],
)
def test_the_versioned_put(check: Check, second: int, error: str, read: tuple[str, int], verdict: str) -> None:
    none = {"Value": "", "Version": 0}
    assert (
        check(
            "versioned-kv",
            go(
                (GET, {**none, "Err": "ErrNoKey"}),
                (put("z", Version=3), {**none, "Err": "ErrNoKey"}),
                (put("a", Version=0), {**none, "Err": "OK"}),
                (put("b", Version=second), {**none, "Err": error}),
                (GET, {"Value": read[0], "Version": read[1], "Err": "OK"}),
            ),
        ).verdict
        == verdict
    )


# --- Jepsen's form ----------------------------------------------------------------------------------------------------


def test_common_spellings_of_python_are_read(check: Check) -> None:
    assert [
        check(
            "register",
            [
                {"client_id": 1, "Type": "invoke", "op": "PUT", "arg": 5},
                {"client_id": 1, "Type": "ok", "op": "PUT"},
                {"client_id": 1, "Type": "invoke", "op": "get"},
                {"client_id": 1, "Type": "ok", "op": "get", "result": read},
            ],
        ).verdict
        for read in (5, 6)
    ] == ["valid", "invalid"]


@pytest.mark.parametrize(
    ("operations", "fields"),
    [
        ([WRITE, op("read", None, 5), op("read", seen=6)], {"seen": "value"}),
        ([op("write", both={"number": 6}), op("read", None, 5)], {"number": "value"}),
        ([op("write", 5, both={"cell": "a"}), op("read", None, 5, both={"cell": "b"})], {"cell": "key"}),
        (
            [op("write", 5, both={"id": 1}), op("read", None, 5, both={"id": 1}), op("read", None, 5, both={"id": 2})],
            {"id": "key"},
        ),
        ([op("write", 5, both={"key": "a"}), op("read", None, 5, both={"cell": "b"})], {"cell": "key"}),
        ([op("write", 5, status="rejected"), op("read", None, 5)], {"status": "applied"}),
        ([op("write", 5, durable=False), op("read", None, 5)], {"durable": "applied"}),
    ],
)
def test_a_field_that_may_matter_is_rejected_with_the_option_that_reads_it(
    check: Check, operations: list[Any], fields: dict[str, str]
) -> None:
    ((theirs, ours),) = fields.items()
    with pytest.raises(InputError, match=f"line .: the field {theirs} is not read.* {theirs}=(NAME, .* is )?{ours}"):
        check("register", *operations)
    assert check("register", *operations, fields=fields).verdict == "invalid"


def test_other_fields_do_not_change_the_verdict(check: Check) -> None:
    result = check(
        "register",
        op("write", 5, 5, both={"node": "n1", "trace_id": "a", "flavour": "x"}, status="ok"),
        op("read", None, 5, both={"node": "n2", "trace_id": "b", "flavour": "x"}, weight=3),
    )
    assert (result.verdict, result.evidence.checked) == ("valid", {"answers": 1})
    assert result.evidence.left_out["values of the field node"] == 4


def test_an_ok_with_an_error_is_rejected(check: Check) -> None:
    history = (WRITE, op("write", 6, error="timeout"), op("read", None, 5))
    with pytest.raises(InputError, match="is ok but has the error 'timeout'"):
        check("register", *history)
    assert [check("register", *history, fields={"error": ours}).verdict for ours in ("unknown", "ignore")] == [
        "valid",
        "invalid",
    ]
    assert check("etcd", op("read", error="not-found")).verdict == "valid"


def test_the_expected_value_may_be_a_field(check: Check) -> None:
    assert [
        check("cas-register", WRITE, op("cas", 6, 6, both={"was": was}), fields={"was": "expected"}).verdict
        for was in (5, 4)
    ] == ["valid", "invalid"]


def test_a_read_that_names_a_key_is_no_read_of_one_register(check: Check) -> None:
    with pytest.raises(InputError, match="read takes no argument but has 'x'"):
        check("register", WRITE, op("get", "x", 5))
    assert check("register", WRITE, op("get", "x", 5), fields={"read.argument": "ignore"}).verdict == "valid"


def test_an_argument_that_the_model_does_not_read_is_counted(check: Check) -> None:
    assert check("mutex", op("acquire", "ann"), op("release")).evidence.left_out == {"arguments of acquire": 1}


def test_the_proposed_option_works_for_every_spelling_and_format(check: Check, tmp_path: Path) -> None:
    history = go(({"Op": 1, "Arg1": 4, "Arg2": 9}, {"Success": False}), ({"Op": 0}, {"Value": 0}))
    with pytest.raises(InputError, match="--field Ok=NAME"):
        check("etcd", history)
    with pytest.raises(InputError, match=r"--field new=NAME.*use ignore"):
        check("etcd", history, fields={"Ok": "applied"})
    assert check("etcd", history, fields={"Ok": "applied", "new": "ignore"}, initial=0).verdict == "valid"
    assert check("etcd", op("read", err="slow"), fields={"error": "ignore"}).verdict == "valid"
    (log := tmp_path / "jepsen.log").write_text("0\t:invoke\t:read\tnil\n0\t:ok\t:read\tnil\t:slow\n")
    assert check_history(log, "etcd", fields={"error": "ignore"}).verdict == "valid"


def test_a_whole_operation_may_have_one_field_for_argument_and_result(check: Check) -> None:
    assert [
        check(
            "kv",
            [
                {"start": 1, "end": 2, "op": "put", "key": "k", "value": "a", "status": 200, "id": 1},
                {"start": 3, "end": 4, "op": "get", "key": "k", "value": read, "status": 200, "id": 2},
            ],
        ).verdict
        for read in "ab"
    ] == ["valid", "invalid"]


def test_names_are_mapped_for_anomaly_models_too(check: Check) -> None:
    history = (
        op("go", both={"steps": [["grow", "x", 1]]}),
        op("stats"),
        op("go", both={"steps": [["r", "x", None]]}, steps=[["r", "x", [1, 1]]]),
    )
    result = check(
        "list-append", *history, fields={"steps": "value"}, functions={"go": "txn", "grow": "append", "stats": "ignore"}
    )
    assert (result.verdict, result.evidence.left_out["operations ignored by --function"]) == ("invalid", 1)


def test_a_field_that_an_option_reads_is_not_left_out(check: Check) -> None:
    result = check(
        "rw-register",
        op("txn", [["w", "x", 1]], [["w", "x", 1]], result_order=1),
        op("txn", [["r", "x", None]], [["r", "x", 1]], result_order=2),
        options=["transaction_order=result_order"],
    )
    assert (result.verdict, result.evidence.left_out) == ("valid", {})


def test_the_options_of_the_commands(fencepost: Command, tmp_path: Path) -> None:
    path = write_lines(tmp_path / "h.json", op("save", 5), op("get", seen=6))
    assert "--function save=NAME" in fencepost("check", path, "--model", "register")[2]
    names = ("--function", "save=write", "--field", "seen=value")
    assert fencepost("check", path, "--model", "register", *names, "--report", tmp_path / "h.html")[0] == 1
    assert json.loads(fencepost("convert", path, "--to", "jsonl", *names)[1].splitlines()[-1])["value"] == 6
    for bad, says in (
        ("seen", "write NAME=NAME"),
        ("seen=vaule", "did you mean value?"),
        ("a=f,a=key", "give it once"),
    ):
        code, _, err = fencepost("check", path, "--model", "register", "--field", bad)
        assert (code, says in err) == (254, True)


@pytest.mark.parametrize(("theirs", "ours"), [("queue", "unordered-queue"), ("causal", "register")])
def test_a_model_of_another_tool_leads_to_the_one_in_the_table(check: Check, theirs: str, ours: str) -> None:
    with pytest.raises(InputError, match=f"use --model {ours} "):
        check(theirs, WRITE)


# --- completions ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("model", "before", "refused", "after"),
    [
        ("cas-register", WRITE, op("cas", [4, 6], False), op("read", None, 5)),
        ("etcd", WRITE, op("compare_and_swap", [4, 6], False), op("read", None, 5)),
        ("register", WRITE, op("write", 6, False), op("read", None, 5)),
        ("mutex", op("acquire"), op("acquire", None, False), op("release")),
        ("reentrant-lock", op("acquire", "a"), op("acquire", "b", False), op("release", "a")),
        ("semaphore", op("acquire", 1), op("acquire", 1, False), op("release", 1)),
        ("leader-lock", op("acquire", None, 1), op("acquire", None, False), op("check", 1, True)),
        ("fifo-queue", op("dequeue"), op("enqueue", 1, False), op("dequeue")),
        ("counter", op("add", 1), op("add", 1, False), op("read", None, 1)),
        (
            "cas-register",
            op("write", ["k", 5]),
            op("cas", ["k", [4, 6]], ["k", False]),
            op("read", ["k", None], ["k", 5]),
        ),
    ],
)
def test_an_answer_of_false_changed_nothing(check: Check, model: str, before: Any, refused: Any, after: Any) -> None:
    assert check(model, before, refused, after).verdict == "valid"
    succeeded = [refused[0], {**refused[1], "value": 1 if model == "leader-lock" else None}]
    assert check(model, before, succeeded, after).verdict == "invalid"


@pytest.mark.parametrize(
    ("model", "operation"),
    [
        ("register", op("write", 3, 4)),
        ("register", op("write", "a", "b")),
        ("register", op("write", True, False)),
        ("cas-register", op("cas", [1, 2], [1, 3])),
        ("cas-register", op("cas", [1, 2], 0)),
        ("cas-register", op("cas", [1, 2], {"swapped": False})),
        ("mutex", op("acquire", None, "timeout")),
        ("register", op("read", ["a", None], ["b", 1])),
        ("register", op("read", both={"key": "a"}, key="b")),
        ("kv", op("get", ["a", None], ["b", "1"])),
        ("kv", op("put", "1", "2", both={"key": "a"})),
        ("fifo-queue", op("enqueue", 1, 2)),
        ("set-full", op("add", 1, 2)),
        ("sequential", op("put", 1, 2)),
        ("list-append", op("txn", [["append", "x", 1]], [["append", "x", 2]])),
        ("rw-register", op("txn", [["r", "x", None]], [["r", "y", 2]])),
        ("multi-register", op("txn", [["w", "x", 1], ["r", "x", None]], [["w", "x", 1]])),
    ],
)
def test_a_completion_that_contradicts_its_invocation_is_rejected(check: Check, model: str, operation: Any) -> None:
    with pytest.raises(InputError, match=r"h.json line \d: .* invoked"):
        check(model, operation)


def test_what_a_command_returns_can_be_left_out(check: Check) -> None:
    for history in (
        go((put("a"), {"Value": "before"}), (GET, "a")),
        [*op("put", ["k", "a"], ["k", "before"]), *op("get", "k", "a")],
    ):
        with pytest.raises(InputError, match=r"--field put.result=NAME"):
            check("kv", history)
        result = check("kv", history, fields={"put.result": "ignore"})
        assert (result.verdict, result.evidence.left_out) == ("valid", {"results of put": 1})
