"""`fencepost shrink`: remove the faults and operations that a failure does not need."""

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli import options as shared
from fencepost.harness.cli.commands.runs.program_options import PROGRAM, ProgramOptions
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    chosen_run,
    declared,
)
from fencepost.harness.cli.values import Name
from fencepost.harness.options.given import (
    DEFAULT_STORE,
    CodeOptions,
    reads,
)
from fencepost.harness.runtime.signals import interruptible
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import EXIT_VALID

if TYPE_CHECKING:
    from fencepost.harness.spec.plugins.plugin import Plugin


class ShrinkOptions(CodeOptions, ProgramOptions):
    run_dir: Path | None = None
    rule: str | None = None
    budget: int
    jobs: int
    store: Path | None = None
    kafka_home: Path | None = None
    plugins: tuple[Plugin, ...]
    verbose: bool
    as_json: bool


@click.command(
    cls=GroupedCommand, first=("rule", "budget", "jobs"), short_help="Find the smallest run that still breaks the rule."
)
@shared.RUN_DIR
@Option(
    "--rule",
    Name("rule", completion.broken_rules, "WeakIsr"),
    "The rule that the shrunk run must still break.",
    "the one explained",
)
@shared.BUDGET.here("When it is reached, the result is the smallest run so far.", default="2m")
@shared.JOBS
@shared.STORE_OF_RUN.here(unset="beside the run", default=None)
@declared(shared.PLUGIN, *shared.KAFKA_CODE, *PROGRAM, shared.KAFKA_HOME_OF_RUN, shared.VERBOSE, shared.JSON)
@reads(ShrinkOptions)
def shrink(options: ShrinkOptions) -> int:
    """Find the smallest run that still breaks the rule: fewer faults, operations, nodes, less time.

    The exit code is 0 if it has stored a run that still fails.
    """
    from fencepost.harness.cli.commands.common import shrink_output
    from fencepost.harness.cli.commands.runs.given_code import given_code, given_home
    from fencepost.harness.results.runs.replay import is_of_whole_kafka, is_virtual, stored_spec
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.search.shrinking import shrink_run

    store = options.store
    run_dir = chosen_run(options.run_dir, store or DEFAULT_STORE)
    if store is None:
        store = run_dir.resolve().parent
        store = store.relative_to(Path.cwd()) if store.is_relative_to(Path.cwd()) else store
    check_store(store)
    home = given_home(run_dir, options.kafka_home)
    if is_of_whole_kafka(run_dir) and not shared.typed_parameters(["budget"]):
        options = replace(options, budget=stored_spec(run_dir).abilities.shrink_budget_us)
    kafka_code = given_code(run_dir, options)
    if is_virtual(run_dir):
        from fencepost.harness.cli.commands.runs.virtual_runs import shrink_application

        shared.refuse(["plugins"], "the run of an application cannot be shrunk with a plugin")
        return shrink_application(
            run_dir, store, options.rule, options.budget, options.as_json, options, options.verbose
        )
    shared.refuse(["runs_application", "command"], "use it with a run in virtual time")
    if options.plugins or kafka_code:
        from fencepost.harness.cli.commands.runs.plugin_replay import edits_since

        remark(*edits_since(run_dir, options.plugins, kafka_code))
    with interruptible(), ProgressDisplay() as watch:
        shrunk = shrink_run(
            run_dir,
            store,
            options.rule,
            options.budget / 1_000_000,
            shrink_output.progress_callback(watch),
            options.jobs,
            options.plugins,
            kafka_code=kafka_code,
            kafka_home=home,
        )
    if options.as_json:
        output.print_json(shrunk.to_data())
    else:
        shrink_output.print_shrunk(shrunk, options.verbose)
    output.warn_unstored([shrunk.unstored])
    return EXIT_VALID
