"""`--help` groups the options of the large commands."""

from collections.abc import Iterator

import click
import pytest
from suite.command_line import in_process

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


def test_the_only_hidden_spelling_is_one_that_the_manual_has_shown() -> None:
    options = [one for command in commands(cli) for one in command.params if isinstance(one, click.Option)]
    further = {flag for one in options for flag in one.opts[0 if one.hidden else 1 :] if flag.startswith("--")}
    assert further == {"--no-excuses"}
