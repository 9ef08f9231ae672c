"""What the manual says of its examples, beyond the output that `test_transcripts.py` compares."""

import doctest
import json
from pathlib import Path

import pytest
from suite.command_line import Command, in_process
from suite.documents import examples, words
from suite.locations import ROOT


@pytest.fixture
def command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    """The `fencepost` command, in an empty folder."""
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def test_the_zombie_controller_of_the_readme_is_not_obeyed_without_the_bug(command: Command) -> None:
    (arguments,) = [one for one in examples(ROOT / "README.md") if "--bug" in one]
    assert command(*arguments[: arguments.index("--bug")])[0] == 0


@pytest.mark.parametrize(
    ("arguments", "code", "is_lost", "reasons"),
    [
        ("kip-101", 0, False, set()),
        ("last-replica-standing", 0, False, {"last-replica-standing"}),
        ("last-replica-standing --strict", 1, True, set()),
        ("changed-minimum --bug ELR-CLEARED", 1, False, set()),
        ("late-registration --bug LATE-REGISTRATION", 1, False, set()),
        ("late-control-request --bug LATE-CONTROL-REQUEST", 1, False, set()),
    ],
)
def test_the_example_schedules(command: Command, arguments: str, code: int, is_lost: bool, reasons: set[str]) -> None:
    found, output, _ = command("run", "--json", "--schedule", *arguments.split())
    data = json.loads(output)
    assert found == code
    assert ("NoAckedRecordLost" in {violation["rule"] for violation in data["violations"]}) == is_lost
    assert {excuse["reason"] for excuse in data["excused"]} == reasons


def test_the_python_of_the_how_to_about_histories(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    page = ROOT / "docs" / "histories" / "check.md"
    (tmp_path / "history.jsonl").write_text(page.read_text().split("```json\n")[1].split("```")[0])
    (tmp_path / "history.edn").write_text(page.read_text().split("```clojure\n")[1].split("```")[0])
    monkeypatch.chdir(tmp_path)
    result = doctest.testfile(str(page), module_relative=False)
    assert (result.attempted, result.failed) == (9, 0)


def test_the_example_history_has_a_stale_read(command: Command) -> None:
    history = str(ROOT / "examples" / "history.edn")
    code, output, _ = command("check", history, "--model", "cas-register", "--initial", "0")
    assert (code, "read 0 but the register holds 1" in words(output)) == (1, True)


def test_the_example_of_a_valid_run_tries_all_four_invariants(command: Command) -> None:
    arguments = examples(ROOT / "docs" / "results" / "verdicts.md")[0]
    before, last, after = command(*arguments)[1].partition("metadata consistency")
    assert last
    assert words(before + after.partition("\n")[0]).count(" held") == 5
