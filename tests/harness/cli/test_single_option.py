"""An option with two different values is refused in every command."""

from collections.abc import Iterator

import click
import pytest

from fencepost.harness.cli.commands.runs.run import run
from fencepost.harness.cli.entry import cli
from fencepost.harness.cli.single_option import STORED_COMMAND, SingleOption
from fencepost.histories.errors import InputError


def commands(group: click.Group) -> Iterator[click.Command]:
    for command in group.commands.values():
        yield command
        if isinstance(command, click.Group):
            yield from commands(command)


def test_every_option_of_every_command_is_of_that_class() -> None:
    options = [one for command in commands(cli) for one in command.params if isinstance(one, click.Option)]
    assert len(options) > 400
    assert [option.opts for option in options if not isinstance(option, SingleOption)] == []


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("run --schedule a.json --schedule b.json", "--schedule: it is given twice"),
        ("run --schedule a.json --schedule=b.json", "--schedule: it is given twice"),
        ("exec --verify secret --verify true -- app", "--verify: it is given twice"),
        ("campaign --shrink --no-shrink", "--shrink: it is given with --no-shrink"),
        ("run --producer-property acks=secret --producer-property acks=all", "--producer-property acks: it is given"),
    ],
)
def test_a_second_value_is_refused_and_not_shown(line: str, said: str) -> None:
    name, *words = line.split()
    with pytest.raises(InputError, match=said) as raised:
        cli.commands[name].make_context(name, words)
    assert "secret" not in str(raised.value)


def test_the_same_value_and_a_repeatable_option_may_come_twice() -> None:
    line = "--duration 1m --duration 60s --strict --strict --bug A --bug B --kafka-code a --kafka-code b"
    values = run.make_context("run", line.split()).params
    assert [values[name] for name in ("duration", "no_excuses", "bugs", "kafka_code")] == [
        60_000_000,
        True,
        ("A", "B"),
        "a:b",
    ]


def test_a_stored_command_keeps_its_last_value() -> None:
    root = click.Context(cli)
    root.meta[STORED_COMMAND] = True
    assert run.make_context("run", ["--seed", "1", "--seed", "2"], root).params["seed"] == 2
