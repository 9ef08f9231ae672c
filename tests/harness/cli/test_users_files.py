"""No option destroys a file of the user. A new option with a path or a command must be added to one table here."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import click
import pytest
from suite.command_line import Command, in_process

from fencepost.harness.cli.entry import cli
from fencepost.harness.java.kafka_code.coverage.report import check_folder
from fencepost.histories.errors import InputError

RUN = Path(__file__).parents[2] / "compatibility" / "format_1" / "kraft-1"
#: Paths that are only read.
INPUTS = {
    "run_dir",
    "history",
    "paths",
    "store",
    "--schedule",
    "--config",
    "--compose-file",
    "--cluster-file",
    "--planned",
    "--server-properties",
    "--env-file",
    "--zookeeper-properties",
    "--producer-properties",
    "--consumer-properties",
    "--command-config",
    "--kafka-home",
    "--zookeeper-home",
    "--plugin",
}
#: Directories that are written only by `RunWriter` and `store_summary`, or after `check_folder`.
STORES = {"--store", "--kafka-coverage"}
#: Files that are written. The tests below try each of them in every command that has it.
OUTPUTS = {"--junit", "--output", "--report", "--plot", "--log"}
#: Command lines, which must run through `ShellCommand`.
COMMAND_LINES = {
    "--command",
    "--setup",
    "--verify",
    "--output-ids",
    "--input-ids",
    "--kill",
    "--stop",
    "--start",
    "--pause",
    "--unpause",
}
#: The application of `exec`, which is a list of words.
WORDS = {"words"}
#: Each command that has an output -> arguments that it accepts.
ARGUMENTS = {
    "real kafka": (),
    "real zookeeper": (),
    "run": ("--duration", "1s"),
    "campaign": ("--branches", "0", "--runs", "1", "--duration", "1s", "--jobs", "1"),
    "exec": ("--", "true"),
    "cluster": (),
    "client": ("aiokafka",),
    "advise": (),
    "report": (RUN,),
    "check": (RUN,),
    "convert": (RUN, "--to", "edn"),
    "compare": ("--partitions", "5", "--what", "broker-crash", "--jobs", "1"),
    "soak": ("--runs", "1", "--duration", "1s", "--jobs", "1"),
}
USERS_FILES = [
    b'<?xml version="1.0" encoding="utf-8"?>\n<project><artifactId>orders</artifactId></project>\n',
    b'<?xml version="1.0" encoding="utf-8"?>\n<testsuites>\n<testsuite name="pytest" tests="0"/>\n</testsuites>\n',
    b'<!DOCTYPE html>\n<html lang="en">\n<head>\n<title>Notes - Fencepost</title>\n',
    b"one line without an end",
    b'{"format": 1}',
    b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\xff",
]


def parameters(command: click.Command, name: str = "") -> Iterator[tuple[str, click.Parameter]]:
    yield from ((name, parameter) for parameter in command.params)
    for word, below in getattr(command, "commands", {}).items():
        yield from parameters(below, f"{name} {word}".strip())


def unlisted(program: click.Command) -> list[str]:
    """Return the parameters that take a path or a command, and are in no table."""

    def takes_one(parameter: click.Parameter) -> bool:
        shown = f"{parameter.metavar} {parameter.name}".upper().replace("_", " ").split()
        is_text = isinstance(parameter.type, click.types.StringParamType)
        return isinstance(parameter.type, click.Path | click.File) or (
            is_text and not {"FILE", "DIR", "DIRECTORY", "PATH", "OUTPUT", "COMMAND"}.isdisjoint(shown)
        )

    return [
        f"{name} {parameter.opts[0]}"
        for name, parameter in parameters(program)
        if takes_one(parameter) and parameter.opts[0] not in INPUTS | STORES | OUTPUTS | COMMAND_LINES | WORDS
    ]


WRITTEN = [
    (name, parameter.opts[0])
    for name, parameter in parameters(cli)
    if parameter.opts[0] in OUTPUTS and name != "replay"
]  # its --log names a logger


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def test_coverage_does_not_go_into_a_build_tools_folder(tmp_path: Path) -> None:
    check_folder(tmp_path)
    (tmp_path / "jacoco.exec").write_bytes(b"of Maven")
    with pytest.raises(InputError, match="has other files"):
        check_folder(tmp_path)


def test_every_option_with_a_path_or_a_command_is_listed() -> None:
    assert unlisted(cli) == [], "add it to a table of this file; write outputs with harness/runtime/output_files.py"


def test_a_forgotten_option_is_noticed() -> None:
    new = click.Command(
        "new",
        params=[
            click.Option(["--save"], type=click.Path()),
            click.Option(["--csv"], metavar="FILE"),
            click.Option(["--after"], metavar="COMMAND"),
            click.Option(["--trace-file"]),
            click.Option(["--title"]),
        ],
    )
    assert unlisted(click.Group(commands=[new])) == ["new --save", "new --csv", "new --after", "new --trace-file"]


@pytest.mark.parametrize(("name", "option"), WRITTEN)
def test_a_file_of_the_user_is_refused_and_kept(command: Command, name: str, option: str) -> None:
    path = Path("mine.svg")  # only --plot cares about the suffix
    for content in USERS_FILES:
        path.write_bytes(content)
        code, out, err = command(*name.split(), option, path, *ARGUMENTS[name])
        assert (code, out, err.count("\n"), path.read_bytes()) == (254, "", 1, content)
        assert "mine.svg" in err


@pytest.mark.parametrize(("name", "option"), [pair for pair in WRITTEN if pair[1] == "--junit"])
def test_earlier_results_stay_if_an_argument_is_refused(command: Command, name: str, option: str) -> None:
    earlier = '<?xml version="1.0" encoding="utf-8"?>\n<testsuites>\n<testsuite name="fencepost run" tests="0">\n'
    Path("junit.xml").write_text(earlier)
    refused_later = {"check": ("--model", "nope"), "advise": ("--server-properties", "nope")}
    for wrong in (("--no-such-option",), refused_later.get(name, ("--bug", "nope"))):
        assert command(*name.split(), option, "junit.xml", *wrong, *ARGUMENTS[name])[0] == 254
        assert Path("junit.xml").read_text() == earlier


def test_a_report_replaces_an_earlier_one_but_not_a_page_of_the_user(command: Command) -> None:
    shutil.copytree(RUN, "run")
    assert [command("report", "run")[0], command("check", "run", "--report", "run/report.html")[2]] == [0, ""]
    Path("run/report.html").write_text("mine")
    assert (command("report", "run")[0], Path("run/report.html").read_text()) == (254, "mine")


def test_a_file_named_like_an_unfinished_output_stays(command: Command) -> None:
    Path(".unfinished-h.edn").write_text("mine")
    assert command("convert", RUN, "--to", "edn", "-o", "h.edn")[0] == 0
    assert Path(".unfinished-h.edn").read_text() == "mine"


def test_a_failing_run_replaces_its_report_and_keeps_the_notes_of_the_user(command: Command) -> None:
    arguments = ("run", "--schedule", "zombie-controller", "--bug", "ZOMBIE-CTRL")
    assert command(*arguments)[0] == 1
    [run] = Path("store").iterdir()
    (run / "notes.md").write_text("mine")
    assert command(*arguments)[0] == 1
    assert (list(Path("store").iterdir()), (run / "notes.md").read_text()) == ([run], "mine")
    assert (run / "report.html").exists()
