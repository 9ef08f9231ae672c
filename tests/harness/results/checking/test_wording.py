"""`--level`, and messages in the terms of the user's history."""

import json
from pathlib import Path

import pytest
from suite.command_line import in_process

WRITE_SKEW = [
    ("txn", [["w", 1, 1], ["w", 2, 1]]),
    ("txn", [["r", 1, 1], ["r", 2, 1], ["w", 1, 19]]),
    ("txn", [["r", 1, 1], ["r", 2, 1], ["w", 2, 19]]),
]


def lines_of(calls: list[tuple[str, object]], types: tuple[str, ...] = ("invoke", "ok")) -> str:
    return "\n".join(
        json.dumps({"process": place, "type": kind, "f": f, "value": value, "time": 10 * place + step})
        for place, (f, value) in enumerate(calls)
        for step, kind in enumerate(types)
    )


@pytest.fixture
def check(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]):
    def run(text: str, *arguments: str) -> tuple[int, str]:
        (tmp_path / "history").write_text(text)
        code, out, error = in_process(monkeypatch, capsys)("check", tmp_path / "history", "--model", *arguments)
        return code, out + error

    return run


@pytest.mark.parametrize(
    ("level", "code", "said", "unsaid"),
    [
        ("serializable", 1, "so this is not serializable", "repeatable-read"),
        ("serializable", 1, "write key 1 = 19", "PostgreSQL"),
        ("read-committed,serializable", 1, "so this is not serializable\n", "not read-committed"),
        ("REPEATABLE READ", 1, "PostgreSQL's REPEATABLE READ is snapshot isolation", "not serializable"),
        ("si", 0, "so nothing here violates snapshot-isolation", "contradiction"),
        ("serialzable", 254, "did you mean serializable?", "consistency"),
        ("", 254, "no such isolation level", "VALID"),
    ],
)
def test_messages_name_the_level(check, level: str, code: int, said: str, unsaid: str) -> None:
    found, text = check(lines_of(WRITE_SKEW), "rw-register", "--level", level, "--option", "wfr_keys")
    assert (found, said in text, unsaid in text) == (code, True, False), text


def test_a_level_in_the_wrong_place_is_refused(check) -> None:
    assert "register has no isolation levels" in check("", "register", "--level", "si")[1]
    assert "--level" in check("", "rw-register", "--consistency-models", "si")[1]


def test_values_are_written_as_in_a_history(check) -> None:
    _, text = check(lines_of([("cas", [3, 2])]), "cas-register", "--explain")
    assert ("cas([3, 2])" in text, "holds null" in text, "None" in text) == (True, True, False), text


def test_completions_with_times_are_not_said_to_lack_them(check) -> None:
    _, text = check(lines_of(WRITE_SKEW, ("ok",)), "rw-register")
    assert ("ordered by their times" in text, "no distinct times" in text) == (True, False)


def test_csv_is_named(check) -> None:
    _, text = check("process,type,f,value\n0,invoke,write,3\n", "register")
    assert ("looks like CSV" in text, "--format" in text) == (True, False)


@pytest.mark.parametrize(("f", "shown"), [("write ", "'write '"), ("  write", r"' \x20write'"), ("read", "read")])
def test_a_function_that_differs_by_spaces_shows_them(check, f: str, shown: str) -> None:
    lines = lines_of([("write", 1)], ("invoke",)), lines_of([(f, 1)], ("ok",))
    assert f"ok of {shown} by process 0" in check("\n".join(lines), "register")[1]
