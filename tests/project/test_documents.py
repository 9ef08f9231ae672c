"""The examples of the documents, run as they stand there."""

import doctest
import io
import json
import re
from pathlib import Path
from typing import Any

import pytest
from command_line import Command, in_process
from documents import examples, is_excerpt, python_files, words
from locations import ROOT

from fencepost.harness.schedules.bug_reproductions import bug_reproduction

SAMPLE_PROPERTIES = """
node.id=1
process.roles=broker,controller
controller.quorum.voters=1@localhost:9093
controller.listener.names=CONTROLLER
num.network.threads=3
offsets.topic.replication.factor=1
"""


@pytest.fixture
def command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    """The `fencepost` command, in an empty folder."""
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.mark.explains
def test_the_failure_that_is_explained_is_what_the_command_prints(tmp_path: Path, command: Command) -> None:
    (example,) = [example for example in examples(ROOT / "docs" / "how-to" / "read-a-failure.md") if example.shown]
    code, output, _ = command(*example.arguments)
    assert code == 1
    assert is_excerpt(example.shown, output)


@pytest.mark.explains
def test_the_zombie_controller_of_the_readme_is_obeyed_only_with_the_bug(command: Command) -> None:
    (example,) = [example for example in examples(ROOT / "README.md") if example.shown]
    code, output, _ = command(*example.arguments)
    assert code == 1
    assert is_excerpt(example.shown, output)
    assert command(*example.arguments[: example.arguments.index("--bug")])[0] == 0


@pytest.mark.soak
def test_the_session_of_the_debugger_goes_as_the_how_to_shows_it(
    tmp_path: Path, command: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    page = ROOT / "docs" / "how-to" / "debug-a-run.md"
    run, debug = examples(page)
    assert command(*run.arguments)[0] == 1
    shown = "\n".join(re.findall(r"^```text\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL))
    first, *steps = re.split(r"^\S+ s  \d+/\d+> (.*)\n", shown, flags=re.MULTILINE)
    monkeypatch.setattr("sys.stdin", io.StringIO("\n".join(steps[::2])))
    code, output, _ = command(*debug.arguments)
    assert code == 0
    for excerpt in (first, *steps[1::2]):
        # The numbers of events change with every new observation.
        assert is_excerpt(re.sub(r"#\d+", "#...", excerpt), output)
    (python,) = python_files(page)
    exec(python, {})


@pytest.mark.parametrize(
    "given",
    [
        pytest.param(("--schedule", "stored.json"), id="stored"),
        pytest.param((), id="generated", marks=pytest.mark.soak),
    ],
)
def test_the_tutorial_works_from_beginning_to_end(tmp_path: Path, command: Command, given: tuple[str, ...]) -> None:
    (tmp_path / "stored.json").write_text(json.dumps(bug_reproduction("KAFKA-1211").run.to_data()))
    page = ROOT / "docs" / "tutorial" / "first-failure.md"
    campaign, replay, moment, less = examples(page)
    assert command(*campaign.arguments, *given, "--no-shrink", "--jobs", 1)[0] == 1
    seed = min(int(path.name.rpartition("-")[2]) for path in (tmp_path / "store").iterdir() if path.is_dir())
    directory = tmp_path / "store" / f"kraft-KAFKA-1211-{seed}"
    faults = json.loads((directory / "spec.json").read_text())["faults"]
    (tmp_path / "fewer.json").write_text(json.dumps(faults[:-1]))
    codes = []
    for example in (replay, moment, less):
        arguments = [argument.replace("<seed>", str(seed)) for argument in example.arguments]
        codes.append(command(*arguments)[0])
    assert codes[:2] == [0, 0]
    assert codes[2] in (0, 1), "with a fault less the bug may show or not"


def test_a_schedule_as_the_how_to_writes_it(tmp_path: Path, command: Command) -> None:
    page = ROOT / "docs" / "how-to" / "write-a-schedule.md"
    schedule = page.read_text().split("```json\n")[1].split("```")[0]
    (tmp_path / "schedule.json").write_text(schedule)
    example, *others = examples(page)
    code, output, _ = command(*example.arguments, "--json")
    assert code == 0
    struck = json.loads(output)["coverage"]["faults"]
    assert set(struck) == {fault["kind"] for fault in json.loads(schedule)}
    told = []
    for other in others:
        if other.arguments[0] != "run":
            continue  # on real nodes
        code, output, _ = command(*other.arguments, "--json")
        data = json.loads(output)
        told.append(
            (
                code,
                "NoAckedRecordLost" in {violation["rule"] for violation in data["violations"]},
                {excuse["reason"] for excuse in data["excused"]},
            )
        )
    assert told == [
        (0, False, set()),
        (1, True, set()),
        (0, False, {"last-replica-standing"}),
        (1, True, set()),
        (1, False, set()),
        (1, False, set()),
        (1, False, set()),
    ]


def test_a_configuration_as_the_how_to_gives_it(tmp_path: Path, command: Command) -> None:
    properties = tmp_path / "server.properties"
    properties.write_text(SAMPLE_PROPERTIES)
    (example,) = examples(ROOT / "docs" / "how-to" / "own-configuration.md")
    arguments = [str(properties) if argument.startswith("/etc/") else argument for argument in example.arguments]
    # With this file a topic has one replica, which a disk fault would destroy.
    pause = [{"kind": "pause", "at": "2s", "duration": "1s", "target": "broker"}]
    (tmp_path / "pause.json").write_text(json.dumps(pause))
    code, output, _ = command(*arguments, "--seeds", 1, "--jobs", 1, "--duration", "5s", "--schedule", "pause.json")
    assert code == 0
    assert "num.network.threads" in output


def test_a_history_as_the_how_to_writes_it(tmp_path: Path, command: Command) -> None:
    page = ROOT / "docs" / "how-to" / "check-your-own-history.md"
    (tmp_path / "history.jsonl").write_text(page.read_text().split("```json\n")[1].split("```")[0])
    converted, shown, listed, initial, *others = examples(page)
    assert command(*converted.arguments)[0] == 0
    code, output, _ = command(*shown.arguments)
    assert code == 1
    assert shown.shown in words(output)
    assert command(*listed.arguments)[0] == 0
    assert command(*initial.arguments)[0] == 1
    assert [command(*example.arguments)[0] for example in others] == [1, 1, 2, 1]
    assert doctest.testfile(str(page), module_relative=False).failed == 0


def test_the_readmes_histories(tmp_path: Path, command: Command) -> None:
    (tmp_path / "history.edn").write_text(
        "{:process 0, :type :invoke, :f :cas, :value [0 1]}\n{:process 0, :type :ok, :f :cas, :value [0 1]}\n"
    )
    found = [example for example in examples(ROOT / "README.md") if example.arguments[0] == "check"]
    assert [command(*example.arguments)[0] for example in found] == [0]


def test_the_transactions_of_the_how_to_are_valid(command: Command, cluster: Any) -> None:
    page = ROOT / "docs" / "how-to" / "test-transactions.md"
    assert command(*examples(page)[0].arguments)[0] == 0
    defined: dict[str, Any] = {}
    exec(page.read_text().split("```python\n")[1].split("```")[0], defined)
    defined["test_an_abort_hides_its_record"](cluster)
