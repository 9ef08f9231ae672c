"""`fencepost bugs replay ID --real-kafka`: run the shipped steps of a flaw on whole Kafka."""

from pathlib import Path
from tempfile import TemporaryDirectory

import click

from fencepost.harness.cli.commands.runs.run import run
from fencepost.harness.options.given import VerdictOptions
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.schedules.flaw_steps import FLAW_STEPS, run_arguments
from fencepost.histories.errors import InputError
from fencepost.model.bugs.registry import KnownBug


def replay_on_whole_kafka(bug: KnownBug, is_control: bool, options: VerdictOptions) -> int:
    """Be `fencepost run --real-kafka` with the flaw's steps, and return the exit code. Raises InputError."""
    steps = FLAW_STEPS.get(bug.bug_id)
    if is_control and (steps is None or steps.control is None):
        left_out = "--without" if steps else "--real-kafka to run the model's control"
        raise InputError(f"--without: {bug.bug_id} has no control run on whole Kafka; leave out {left_out}")
    if steps and steps.remark:
        remark(steps.remark)
    flags = {"--verbose": options.verbose, "--json": options.as_json}
    output = ["--store", str(options.store), *filter(flags.get, flags)]
    with TemporaryDirectory() as folder:
        arguments = [*run_arguments(bug.bug_id, Path(folder), is_control), *output]
        with run.make_context("run", arguments, click.get_current_context().find_root()) as context:
            return int(run.invoke(context))
