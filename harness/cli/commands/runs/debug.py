"""`fencepost debug`: step backwards and forwards through a stored run."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.options import (
    chosen_run,
)
from fencepost.harness.run_options.given import (
    VerdictOptions,
    reads,
)

if TYPE_CHECKING:
    from fencepost.harness.simulation.plugins.plugin import Plugin


class DebugOptions(VerdictOptions):
    run_dir: Path | None = None


@click.command(short_help="Step through a stored run, forwards and back.")
@shared.RUN_DIR
@shared.STORE_OF_RUN
@shared.PLUGIN
@reads(DebugOptions)
def debug(options: DebugOptions) -> int:
    """Step forwards and back through a stored run (default: the latest).

    Commands are read from the terminal or from a pipe: `echo why | fencepost debug`. The command `help` lists them.
    """
    return open_session(chosen_run(options.run_dir, options.store), options.plugins)


def open_session(run_dir: Path, plugins: "tuple[Plugin, ...]" = ()) -> int:
    """Open the debugger on a stored run. Return the exit code."""
    from fencepost.harness.results.debugger.session import Session
    from fencepost.harness.results.debugger.stored_run import open_run
    from fencepost.harness.results.debugger.terminal import run_session
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.runtime.text.printer import Printer

    with ProgressDisplay() as watch:
        run = open_run(run_dir, watch, plugins)
    session = Session(run, Printer(), ProgressDisplay)
    session.begin()
    return run_session(session)
