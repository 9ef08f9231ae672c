"""The command that tests a fix of a user's program: the typed command, narrowed to the run that failed.

`replay` cannot test a fix in real time, because it repeats the recorded requests and does not start the program.
"""

import shlex
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import click

from fencepost.harness.cli.options import typed_command
from fencepost.harness.cli.typed_secrets import PUBLIC_OPTIONS
from fencepost.harness.results.runs.report_json import retest_to_data
from fencepost.harness.tools.applications.processes.output_tail import without_secrets
from fencepost.histories.errors import FencepostError
from fencepost.histories.store import RECORDING, add_to_results

#: These options are about a series of runs or its output, so the command for one run leaves them out.
_OF_SERIES = ("--jobs", "--dask", "--until-failure", "--resume", "--junit", "--json")


class Retest(NamedTuple):
    """A command that runs the program again, and the stored runs whose failure it tests."""

    command: str
    run_directories: Sequence[str | None]


def narrowed_command(selection: Sequence[str] = (), without: Collection[str] = (), flags: Sequence[str] = ()) -> str:
    """Return the typed command with other options, and without its secrets.

    selection: the options that choose the run.
    without: the typed options to leave out, under any of their names.
    flags: those to add unless they are typed.
    """
    command = click.get_current_context().command
    declared = [option for option in command.params if isinstance(option, click.Option)]
    options = {name: option for option in declared for name in (*option.opts, *option.secondary_opts)}
    typed = shlex.split(typed_command())[2:]  # without "fencepost exec"
    kept: list[str] = []
    # Filter our own options, up to the start of the application's command.
    while typed and typed[0].startswith("-") and typed[0] != "--":
        name, equals, _ = typed[0].partition("=")
        option = options.get(name)
        length = 1 if option is None or option.is_flag or equals else 2
        if option is None or {*without, *_OF_SERIES}.isdisjoint(option.opts):
            kept += typed[:length] if name in PUBLIC_OPTIONS else map(without_secrets, typed[:length])
        del typed[:length]
    kept += [flag for flag in flags if flag not in kept]
    return shlex.join(["fencepost", str(command.name), *selection, *kept, *map(without_secrets, typed)])


def store_retests(retests: Iterable[Retest]) -> None:
    """Keep each command, and name it in the results of its runs, so that `replay` can print it. Nothing runs it."""
    for command, run_directories in retests:
        for directory in map(Path, dict.fromkeys(filter(None, run_directories))):
            # With --no-records, the store must hold none of the user's text, and the run cannot be replayed.
            if (directory / RECORDING).is_file():
                with suppress(FencepostError):  # the verdict matters more, and the terminal has the command
                    add_to_results(directory, retest_to_data(command))
