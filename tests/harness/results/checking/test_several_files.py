"""`check` on several files that are one history."""

import json
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost import check_history
from fencepost.histories.errors import InputError


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


def interval(client: int, op: str, value: str, call: int, end: int) -> dict[str, Any]:
    given, output = ({"Value": value}, {}) if op == "put" else ({}, {"Value": value})
    return {"ClientId": client, "Input": {"Op": op, "Key": "k", **given}, "Call": call, "Output": output, "Return": end}


def events(f: str, value: int, call: int | None, end: int | None, **more: Any) -> list[dict[str, Any]]:
    return [
        {"type": "invoke", "f": f, "value": value if f == "write" else None, "time": call, **more},
        {"type": "ok", "f": f, "value": value, "time": end, **more},
    ]


def written(*files: list[dict[str, Any]], in_lines: bool = True) -> list[str]:
    names = [f"{letter}.json" for letter in "abc"[: len(files)]]
    for name, lines in zip(names, files, strict=True):
        Path(name).write_text("".join(json.dumps(line) + "\n" for line in lines) if in_lines else json.dumps(lines))
    return names


PUTS = [interval(1, "put", "old", 10, 15), interval(1, "put", "new", 20, 25)]
WRITES = [*events("write", 1, 10, 15, process=0), *events("write", 2, 20, 25, process=0)]


@pytest.mark.parametrize(("value", "code"), [("old", 1), ("new", 0)])
@pytest.mark.parametrize("step", [1, -1])
def test_one_file_for_each_client(fencepost: Command, value: str, code: int, step: int) -> None:
    names = written(PUTS, [interval(2, "get", value, 40, 45)], in_lines=False)[::step]
    exit_code, out, _ = fencepost("check", *names, "--model=kv")
    assert (exit_code, "line 1 of b.json, element 1" in " ".join(out.split())) == (code, bool(code)), out


def test_the_json_and_the_report_name_the_file(fencepost: Command) -> None:
    names = written(WRITES, events("read", 1, 40, 45, process=1))
    code, out, _ = fencepost("check", *names, "--model=register", "--json", "--report=why.html")
    operation = json.loads(out)["violations"][0]["operation"]
    assert (code, operation["file"], operation["line"], Path("why.html").exists()) == (1, "b.json", 1, True)


@pytest.mark.parametrize(("call", "verdict"), [(25, "valid"), (26, "invalid")])
@pytest.mark.usefixtures("fencepost")
def test_the_order_of_the_files_does_not_break_a_tie(call: int, verdict: str) -> None:
    names = written(WRITES, events("read", 1, call, 45, process=1))
    assert check_history(names, "register").verdict == verdict


@pytest.mark.usefixtures("fencepost")
def test_lines_without_a_process_are_those_of_their_file() -> None:
    writes = [*events("write", 1, 10, 15), *events("write", 2, 20, 25)]
    stale = [*events("read", 2, 22, 27), *events("read", 1, 30, 35)]
    assert check_history(written(writes, stale), "monotonic-reads").verdict == "invalid"
    assert check_history(written(writes, stale[:2], stale[2:]), "sequential").verdict == "valid"


@pytest.mark.usefixtures("fencepost")
def test_operations_without_a_client_do_not_share_one_across_files() -> None:
    files = [interval(0, "put", "old", 1, 2)], [interval(0, "get", "old", 3, 4)]
    names = written(*([{name: one for name, one in op.items() if name != "ClientId"} for op in ops] for ops in files))
    assert "several files is taken as one client" not in check_history(names, "kv").words()
    assert "several files is taken as one client" in check_history(written(*files), "kv").words()


def in_unit(unit: str) -> list[dict[str, Any]]:
    return [{"client": unit, "op": "write", "value": 1, f"start_{unit}": 1, f"end_{unit}": 2}]


@pytest.mark.parametrize(
    ("first", "second", "words"),
    [
        (WRITES, events("read", 1, None, None, process=1), "b.json line 1: this operation has no time"),
        (WRITES, events("read", 1, -1, -1, process=1), "b.json line 1: each time is -1"),
        (events("write", 1, 5, 5, process=0), events("read", 1, 5, 5, process=1), "all operations have the time 5"),
        (WRITES, PUTS, "the format is intervals, but that of a.json is jsonl"),
        (in_unit("ms"), in_unit("us"), "another unit than in a.json"),
        (WRITES, events("read", 1, 30, 35, process=1)[1:], "error: line 1 of b.json: ok of read by process 1"),
        (WRITES, events("read", 1, 12, 35, process=0), "a process does one thing at a time"),
    ],
)
def test_files_that_do_not_fit_together_are_refused(
    fencepost: Command, first: list[dict[str, Any]], second: list[dict[str, Any]], words: str
) -> None:
    code, _, err = fencepost("check", *written(first, second), "--model=register")
    assert (code, words.removeprefix("error") in err, len(err.splitlines())) == (254, True, 1), err


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["./a.json", "--model=kv"], "given twice"),
        ([".", "--model=kv"], "only files"),
        (["-", "--model=kv"], "only files"),
        (["missing.json", "--model=kv"], "missing.json"),
        (["b.json"], "only with --model"),
    ],
)
def test_each_argument_must_be_another_file(fencepost: Command, arguments: list[str], words: str) -> None:
    written(PUTS, PUTS)
    code, _, err = fencepost("check", "a.json", *arguments)
    assert (code, words in err) == (254, True), err


@pytest.mark.parametrize("text", ["", " \n"])
@pytest.mark.parametrize("options", [[], ["--format=jsonl"]])
def test_an_empty_file_must_be_left_out(fencepost: Command, text: str, options: list[str]) -> None:
    Path("empty.json").write_text(text)
    code, _, err = fencepost("check", *written(WRITES), "empty.json", "--model=register", *options)
    assert (code, "empty.json line 1: the file is empty; leave it out" in err, len(err.splitlines())) == (254, True, 1)


def test_an_empty_list_is_no_history() -> None:
    with pytest.raises(InputError, match="at least one file"):
        check_history([], "kv")
