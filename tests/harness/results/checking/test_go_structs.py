"""Numbered functions and the field `Found` in Porcupine's format."""

from pathlib import Path
from typing import Any

import pytest
from foreign.history_files import write_lines

from fencepost import check_history
from fencepost.histories.errors import HistoryError


def checked(folder: Path, steps: str, model: str = "kv", flag: str = "Found", **options: Any) -> Any:
    """A step is `function,argument,result`, perhaps with `,yes` or `,no` for `Found`."""
    lines = []
    for at, (f, argument, result, *found) in enumerate((step.split(",") for step in steps.split()), 1):
        given = {"Op": int(f) if f.isdecimal() else f, "Value": argument} | ({"Key": "k"} if model == "kv" else {})
        output = {"Value": result} | ({flag: found == ["yes"]} if found else {})
        lines.append({"ClientId": 0, "Input": given, "Call": 10 * at, "Output": output, "Return": 10 * at + 5})
    return check_history(write_lines(folder / "history.jsonl", lines), model, **options)


@pytest.mark.parametrize("model", ["kv", "cas-register"])
@pytest.mark.parametrize(
    "steps", ["0,a, 1,,", "1,a, 2,, 0,,a", "1,, 0,,", "1,a, " + "0,,a " * 300 + "0,b,a"], ids=range(4)
)
def test_numbers_that_do_not_fit_need_names(tmp_path: Path, steps: str, model: str) -> None:
    with pytest.raises(HistoryError, match=r"cannot be .* --function"):
        checked(tmp_path, steps, model)


@pytest.mark.parametrize(
    ("steps", "functions", "verdict"),
    [
        ("1,a, 2,b, 0,,ab", {}, "valid"),
        ("1,a, 2,b, 0,,b", {}, "invalid"),
        ("1,a, 0,,a", {}, "valid"),
        ("1,a, 1,b, 0,,a", {}, "invalid"),
        ("1,a, 1,b, 0,,b", {}, "unknown"),
        ("2,a, 2,b, 0,,b", {}, "unknown"),
        ("1,a, 1,b, 0,,b", {"1": "put"}, "valid"),
        ("1,a, 2,, 0,,a", {"2": "delete"}, "invalid"),
    ],
)
def test_the_verdict_must_not_depend_on_the_numbering(
    tmp_path: Path, steps: str, functions: dict, verdict: str
) -> None:
    result = checked(tmp_path, steps, functions=functions)
    assert (result.verdict, "0 as get" in str(result.data)) == (verdict, True)


@pytest.mark.parametrize(
    ("steps", "verdict"),
    [
        ("put,, get,,,no", "invalid"),
        ("put,a, delete,, get,,,yes", "invalid"),
        ("get,,,no put,, get,,,yes delete,,,yes get,,,no append,a, get,,a,yes", "valid"),
        ("put,a, get,,a delete,, get,,", "valid"),
        ("get,,z,no put,a, get,,a,yes", "unknown"),
        ("put,a,,yes put,b,,no get,,b,yes", "unknown"),
        pytest.param("put,a,,no " * 300 + "put,b,,yes get,,b,yes", "unknown", id="late"),
        ("put,a,,yes put,b,,yes get,,b,yes", "valid"),
    ],
)
def test_kv_honours_found(tmp_path: Path, steps: str, verdict: str) -> None:
    assert checked(tmp_path, steps).verdict == verdict


def test_a_versioned_register_needs_versions(tmp_path: Path) -> None:
    with pytest.raises(HistoryError, match="no operation has a field version"):
        checked(tmp_path, "write,a, read,,a", "versioned-register")


def test_found_of_a_write_can_be_ignored(tmp_path: Path) -> None:
    assert checked(tmp_path, "put,a,,yes put,b,,no get,,b,yes", fields={"put.result": "ignore"}).verdict == "valid"


@pytest.mark.parametrize(("fields", "verdict"), [({}, "unknown"), ({"Ok": "found"}, "invalid")])
def test_a_false_ok_does_not_hide_a_lost_empty_value(tmp_path: Path, fields: dict, verdict: str) -> None:
    assert checked(tmp_path, "put,a, get,,a,yes put,, get,,,no", flag="Ok", fields=fields).verdict == verdict


def test_a_found_key_without_a_value_is_not_read_as_absent(tmp_path: Path) -> None:
    get = {"process": 0, "f": "get", "key": "k", "value": None}
    lines = [get | {"type": "invoke"}, get | {"type": "ok", "found": True}]
    with pytest.raises(HistoryError, match="found=found"):
        check_history(write_lines(tmp_path / "history.jsonl", lines), "kv")
