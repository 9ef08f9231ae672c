"""`fencepost bugs replay ID --real-kafka`: run the shipped steps of a flaw on whole Kafka."""

from pathlib import Path
from tempfile import TemporaryDirectory

import click

from fencepost.harness.cli.commands.runs.run import run
from fencepost.harness.options.given import VerdictOptions
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.schedules.flaw_steps import FLAW_STEPS, flaw_schedule
from fencepost.histories.errors import InputError
from fencepost.model.bugs.registry import KnownBug


def replay_on_whole_kafka(bug: KnownBug, is_control: bool, options: VerdictOptions) -> int:
    """Be `fencepost run --real-kafka` with the flaw's steps, and return the exit code. Raises InputError."""
    steps = FLAW_STEPS.get(bug.bug_id)
    if steps is None and not bug.rules:
        raise InputError(f"{bug.bug_id}: no failing run is known; `fencepost bugs show {bug.bug_id}` describes it")
    if is_control and (steps is None or steps.control is None):
        left_out = "--without" if steps else "--real-kafka to run the model's control"
        raise InputError(f"--without: {bug.bug_id} has no control run on whole Kafka; leave out {left_out}")
    if steps is None:  # whole Kafka follows the model's schedule
        return _run(["--real-kafka", "--schedule", bug.bug_id], options)
    if steps.remark:
        remark(steps.remark)
    name = f"{bug.bug_id}-control" if is_control else bug.bug_id
    with TemporaryDirectory() as folder:
        # A file that is named exactly like a bug would switch that bug on in the model.
        schedule = Path(folder, f"{name.lower()}.json")
        schedule.write_text(flaw_schedule(bug.bug_id, is_control), encoding="utf-8")
        return _run([*steps.arguments, "--schedule", str(schedule)], options)


def _run(arguments: list[str], options: VerdictOptions) -> int:
    flags = {"--verbose": options.verbose, "--json": options.as_json}
    output = ["--store", str(options.store), *filter(flags.get, flags)]
    with run.make_context("run", [*arguments, *output], click.get_current_context().find_root()) as context:
        return int(run.invoke(context))
