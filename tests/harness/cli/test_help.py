"""`--help` groups the options of the large commands."""

from collections.abc import Iterator

import click
import pytest
from command_line import in_process

from fencepost.harness.cli.entry import cli
from fencepost.harness.cli.help import FIRST, OTHER, GroupedCommand

MOST_UNGROUPED = 12


def commands(group: click.Group) -> Iterator[click.Command]:
    for command in group.commands.values():
        yield from commands(command) if isinstance(command, click.Group) else [command]


@pytest.mark.parametrize("command", list(commands(cli)), ids=lambda command: command.name)
def test_each_option_of_a_large_command_has_a_purpose(command: click.Command) -> None:
    context = click.Context(command)
    records = [
        record
        for option in command.params
        if isinstance(option, click.Option) and (record := option.get_help_record(context))
    ]
    if not isinstance(command, GroupedCommand):
        assert len(records) <= MOST_UNGROUPED
        return
    sections = command.sections(context)
    assert sections.get(OTHER) is None, "give them a purpose in harness/cli/help.py"
    assert sorted(row for rows in sections.values() for row in rows) == sorted(records)
    assert len(sections[FIRST]) <= 6


def test_a_newcomer_s_options_come_first(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    _, out, _ = in_process(monkeypatch, capsys)("exec", "--help")
    assert out.index(f"\n{FIRST}:") < out.index("\n  --schedule") < out.index("\nThe cluster:") < out.index("\n  --tls")


def paths(command: click.Command, path: str = "") -> Iterator[str]:
    yield path
    for name, below in getattr(command, "commands", {}).items():
        yield from paths(below, f"{path} {name}".strip())


@pytest.mark.parametrize("path", list(paths(cli)))
def test_the_brief_help_fits_one_screen(
    path: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    code, out, _ = in_process(monkeypatch, capsys)(*path.split(), "-h")
    assert (code, out[:6]) == (0, "Usage:")
    assert len(out.splitlines()) <= 23
    assert max(map(len, out.splitlines())) <= 80


@pytest.mark.parametrize(
    ("names", "shown", "earlier"),
    [
        ("exec client advise kafka campaign soak hunt conform", "--runs 3", "--seeds 3"),
        ("advise campaign hunt", "--seed 3", "--first 3"),
        ("kafka", "--resume --runs 3", "--resume-campaign --runs 3"),
        ("kafka", "--unpause wake --resume", "--resume wake --resume"),
        ("kafka", "--unpause wake", "--resume=wake"),
        ("zookeeper", "--zookeepers 5", "--nodes 5"),
        ("hunt", "--time-limit 3s", "--budget 3s"),
        ("check", "--time-limit 3s", "--timeout 3s"),
    ],
)
def test_an_earlier_spelling_works_and_is_hidden(names: str, shown: str, earlier: str) -> None:
    by_name = {command.name: command for command in commands(cli)}
    for name in names.split():
        needed = ["aiokafka"] if name == "client" else []
        new, old, plain = (by_name[name].make_context(name, needed + line.split()) for line in (shown, earlier, ""))
        assert new.params == old.params != plain.params
        words = plain.get_help().replace(",", " ").split()
        assert shown.split()[0] in words
        assert earlier.split()[0] not in set(words) - set(shown.split())
