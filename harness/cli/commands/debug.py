"""`fencepost debug`: step through a stored run, forwards and back."""

from pathlib import Path

import click

from fencepost.harness.cli.run_argument import chosen_run, run_argument, store_to_look_in


@click.command(short_help="Step through a stored run, forwards and back.")
@run_argument
@store_to_look_in
def debug(run_dir: Path | None, store: Path) -> int:
    """Step forwards and back through a stored run (default: the latest).

    Commands are read from the terminal or from a pipe: `echo why | fencepost debug`. The command `help` lists them.
    """
    return open_session(chosen_run(run_dir, store))


def open_session(run_dir: Path) -> int:
    """Open the debugger on a stored run. Return the exit code."""
    from fencepost.harness.debugger.session import Session
    from fencepost.harness.debugger.stored_run import open_run
    from fencepost.harness.debugger.terminal import run_session
    from fencepost.harness.terminal.progress import Progress
    from fencepost.harness.text.printer import Printer

    with Progress() as watch:
        run = open_run(run_dir, watch)
    session = Session(run, Printer(), Progress)
    session.begin()
    return run_session(session)
