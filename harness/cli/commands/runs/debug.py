"""`fencepost debug`: step backwards and forwards through a stored run."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    chosen_run,
)
from fencepost.harness.options.given import (
    CodeOptions,
    VerdictOptions,
    reads,
)

if TYPE_CHECKING:
    from fencepost.harness.java.kafka_code.choice import KafkaCode
    from fencepost.harness.spec.plugins.plugin import Plugin


class DebugOptions(VerdictOptions, CodeOptions):
    run_dir: Path | None = None
    kafka_home: Path | None = None


@click.command(
    cls=GroupedCommand, first=("store", "plugin"), short_help="Step through a stored run, forwards and back."
)
@shared.RUN_DIR
@shared.STORE_OF_RUN
@shared.declared(shared.PLUGIN, *shared.KAFKA_CODE, shared.KAFKA_HOME_OF_RUN)
@reads(DebugOptions)
def debug(options: DebugOptions) -> int:
    """Step forwards and back through a stored run (default: the latest).

    Commands are read from the terminal or from a pipe: `echo why | fencepost debug`. The command `help` lists them. The
    exit code is 0, whatever the verdict.
    """
    from fencepost.harness.cli.commands.runs.given_code import given_code, given_home

    run_dir = chosen_run(options.run_dir, options.store)
    return open_session(run_dir, options.plugins, given_code(run_dir, options), given_home(run_dir, options.kafka_home))


def open_session(
    run_dir: Path, plugins: tuple[Plugin, ...] = (), kafka_code: KafkaCode | None = None, home: Path | None = None
) -> int:
    """Open the debugger on a stored run. Return the exit code."""
    from fencepost.harness.results.debugger.recorded_run import RecordedRun
    from fencepost.harness.results.debugger.session import Session
    from fencepost.harness.results.debugger.stored_run import OtherModelError, open_run
    from fencepost.harness.results.debugger.terminal import run_session
    from fencepost.harness.results.runs.replay import is_of_real_servers, is_of_whole_kafka
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.runtime.text.printer import Printer

    with ProgressDisplay() as watch:
        try:
            run = (
                RecordedRun(run_dir, watch)
                if is_of_real_servers(run_dir)
                else open_run(run_dir, watch, plugins, kafka_code)
            )
        except OtherModelError as error:
            run = RecordedRun(run_dir, watch)
            run.notes.append(f"{error.why}, so the debugger shows only the stored history")
    reruns = None
    if is_of_whole_kafka(run_dir):
        from fencepost.harness.judging.reruns import WholeKafkaReruns

        reruns = WholeKafkaReruns(run_dir, run.events, plugins, kafka_code, home)
    session = Session(run, Printer(), ProgressDisplay, reruns)
    session.begin()
    return run_session(session)
