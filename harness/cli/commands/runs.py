"""The commands `run`, `replay`, `debug`, `report`, `serve` and `shrink`. Each imports its code late, for `--help`."""

import shlex
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    chosen_run,
    declared,
    typed_command,
)
from fencepost.harness.cli.values import FLAG, PATH, IntRange, Name, Text
from fencepost.harness.run_options.given import (
    DEFAULT_SEED,
    DEFAULT_STORE,
    Options,
    SimulationOptions,
    VerdictOptions,
    reads,
)
from fencepost.harness.runtime.text.plain import remark, say
from fencepost.histories.errors import EXIT_CODES, EXIT_CRASH, EXIT_VALID, InputError, StoreError
from fencepost.histories.text.durations import read_duration

if TYPE_CHECKING:
    from fencepost.harness.run_options.run_spec import RunOptions
    from fencepost.harness.simulation.plugins.plugin import Plugin


_RUN_APPLICATION = Option(
    "--run-application runs_application",
    FLAG,
    "For a run in virtual time that somebody else has stored: run its command, which can do all that you can.",
)


@click.command(
    cls=GroupedCommand,
    first=("mode", "fault", "schedule", "bug"),
    short_help="Simulate one cluster under one schedule of faults.",
)
@declared(shared.SEED, *shared.SIMULATED_RUN)
@reads(SimulationOptions)
def run(options: SimulationOptions) -> int:
    """Simulate one cluster under one schedule of faults, and check the history. The same seed gives the same run.

    \b
    fencepost run --seed 7
    fencepost run --fault "pause active-controller for 20s"
    fencepost run --schedule zombie-controller --bug ZOMBIE-CTRL
    """
    from fencepost.harness.run_options.run_spec import build_spec

    seed = DEFAULT_SEED if options.seed is None else options.seed
    run_options = build_spec(seed, options, has_seed=options.seed is not None, is_single_run=True)
    return run_and_print(run_options, options)


def run_and_print(run_options: "RunOptions", options: VerdictOptions) -> int:
    """Run and store the spec, print the verdict, and return the exit code. Raises InputError if it cannot be run."""
    from fencepost.harness.results.analysis.fault_effects import fault_effects
    from fencepost.harness.results.report.writing import report_failure
    from fencepost.harness.results.runs import run as runs
    from fencepost.harness.results.runs import run_report
    from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
    from fencepost.harness.results.runs.explanation import explain
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.junit import case_of, remove_junit, write_junit
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.search.shrinking.attribution import name_flaws
    from fencepost.harness.simulation.generated_cluster import with_generated_cluster
    from fencepost.harness.simulation.plugins.interrupts import ignoring_breakpoints

    spec, not_modelled = run_options.spec, run_options.not_modelled
    check_store(options.store)
    remove_junit(options.junit)
    started = time.monotonic()
    with ProgressDisplay() as watch:
        result = runs.run(spec, watch=watch)
        click.get_current_context().with_resource(ignoring_breakpoints())  # the explanation repeats the run
        explain(result, watch=watch)
        name_flaws(result, watch=watch)
    data = run_report.report(result, not_modelled) | {
        "may_decide": run_options.may_decide,
        "run_directory": None,
        "unstored": None,
    }
    effects = fault_effects(result.header, result.events, result.spec.duration_us)
    data["fault_effects"] = [effect._asdict() for effect in effects]
    try:
        data["run_directory"] = str(run_report.store_run(result, options.store, not_modelled))
        data["replay"] = output.replay_line(data["run_directory"], plugins=spec.plugins)
        data["unstored"] = report_failure(result, data)
    except StoreError as error:
        data["unstored"], data["replay"] = str(error), typed_command()
    cluster = cluster_under_test(replace(with_generated_cluster(spec), draws_cluster=False))
    if options.as_json:
        output.print_json(data)
    else:
        shown = effects if run_options.has_written_faults else None
        output.print_run(result, data, options.verbose, cluster, run_options.caveats, effects=shown)
    output.warn_unstored([data["unstored"]])
    notes = run_options.all_notes(cluster)
    write_junit(
        options.junit,
        "run",
        lambda: [case_of(spec.name, {**data, "notes": notes}, data["replay"], time.monotonic() - started)],
    )
    has_crashed = result.crash is not None and not result.crash.is_of_plugin
    return EXIT_CRASH if has_crashed and data["verdict"] != "invalid" else EXIT_CODES[data["verdict"]]


class ReplayOptions(VerdictOptions):
    run_dir: Path | None = None
    at: str | None = None
    interactive: bool
    pdb: bool
    runs_application: bool


@click.command(short_help="Run a stored run again, and compare event by event.")
@shared.RUN_DIR
@shared.STORE_OF_RUN
@Option(
    "--at", Name("time", lambda _: ["violation"], "12.5s"), "Instead, show every node at this time, or `violation`."
)
@Option("--interactive", FLAG, "Step through the run, as `fencepost debug` does.")
@Option("--pdb", FLAG, "For a run in virtual time: stop in the application's own code at the time of --at.")
@shared.PLUGIN
@declared(_RUN_APPLICATION, shared.VERBOSE, shared.JSON)
@reads(ReplayOptions)
def replay(options: ReplayOptions) -> int:
    """Run a stored run (default: the latest) again, and give its verdict.

    Exit code 0 means identical. Your program runs only after --virtual-time.
    """
    if options.pdb and (options.interactive or options.as_json):
        raise InputError(f"--pdb: cannot be used with {'--json' if options.as_json else '--interactive'}")
    if options.interactive and (options.at is not None or options.as_json):
        raise InputError(
            f"--interactive: cannot be used with {'--json' if options.as_json else '--at; use `goto` instead'}"
        )
    run_dir = chosen_run(options.run_dir, options.store)
    if options.interactive:
        return open_session(run_dir, options.plugins)
    if options.plugins:
        from fencepost.harness.cli.commands.plugin_replay import edits_since, replay_edited

        shared.refuse(["pdb", "runs_application"], "cannot be used with --plugin")
        if (edits := edits_since(run_dir, options.plugins)) and options.at is None:
            return replay_edited(run_dir, options.plugins, options.as_json, options.verbose)
        remark(*(f"{edit}; this is the state with the new code" for edit in edits))
    from fencepost.harness.results.runs import replay as replays
    from fencepost.harness.results.terminal import output, replay_output
    from fencepost.harness.results.terminal.progress import ProgressDisplay

    if options.pdb or options.runs_application or (options.at is None and replays.is_virtual(run_dir)):
        from fencepost.harness.cli.commands.virtual_runs import replay_application

        code = replay_application(
            run_dir, options.at, options.as_json, options.pdb, options.runs_application, options.verbose
        )
        if code is not None:
            return code
    if options.at is not None:
        with ProgressDisplay() as watch:
            moment = replays.moment(
                run_dir,
                options.at,
                None if options.at == "violation" else read_duration(options.at),
                watch,
                options.plugins,
            )
        if options.as_json:
            output.print_json(replay_output.moment_data(moment))
        else:
            replay_output.print_moment(moment)
        return EXIT_VALID
    with ProgressDisplay() as watch:
        result = replays.replay(run_dir, watch, plugins=options.plugins)
    if options.as_json:
        output.print_json(replay_output.replay_data(result))
    else:
        replay_output.print_replay(result, options.verbose)
    return EXIT_CODES[result.verdict]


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


class ReportOptions(Options):
    run_dir: Path | None = None
    store: Path
    output: Path | None = None


@click.command(short_help="Write the HTML report of a run, or the page of a campaign.")
@shared.RUN_DIR
@shared.STORE_OF_RUN
@Option("--output -o", PATH, "Where to write the page.", "report.html in RUN_DIR")
@reads(ReportOptions)
def report(options: ReportOptions) -> int:
    """Write one HTML file that shows a stored run or a campaign (default: the latest).

    \b
    fencepost report store/kraft-7
    fencepost report store/campaign-kraft-0-to-119.json
    fencepost report -o failure.html

    It shows the rule, the violation, what led to it, and a timeline of nodes, partitions, clients and faults. The file
    needs no network, so you can share it. For the summary of a campaign, it is the campaign's page.
    """
    from fencepost.harness.results.report.campaign.files import latest_summary, rewrite_campaign_page, summary_named_by
    from fencepost.harness.results.report.writing import check_report, stored_run, write_report
    from fencepost.harness.results.runs.store import stored_runs
    from fencepost.harness.results.terminal.progress import ProgressDisplay

    if options.output is not None:
        check_report(options.output, "--output")
    summary = latest_summary(options.store) if options.run_dir is None else summary_named_by(options.run_dir)
    shows_run = summary is None or (options.run_dir is None and bool(stored_runs(options.store)))
    if shows_run:
        run_dir = chosen_run(options.run_dir, options.store)
        with ProgressDisplay() as watch:
            watch.begin(f"writing the report of {run_dir}")
            path = write_report(stored := stored_run(run_dir), options.output)
        remark(*stored.notes)
        say(f"report   {shlex.quote(str(path))}")
    # --output names one file, and the run has the first claim to it.
    if summary is not None and not (shows_run and options.output):
        say(f"page     {shlex.quote(str(rewrite_campaign_page(summary, options.output)))}")
    return EXIT_VALID


class ShrinkOptions(Options):
    run_dir: Path | None = None
    rule: str | None = None
    budget: int
    jobs: int
    store: Path | None = None
    plugins: "tuple[Plugin, ...]"
    runs_application: bool
    verbose: bool
    as_json: bool


@click.command(short_help="Find the smallest run that still breaks the rule.")
@shared.RUN_DIR
@Option("--rule", Name("rule", completion.broken_rules, "WeakIsr"), "The rule to keep broken.", "the one explained")
@shared.BUDGET.here("When it is reached, the result is the smallest run so far.", default="2m")
@shared.JOBS
@shared.STORE_OF_RUN.here(unset="beside the run", default=None)
@declared(shared.PLUGIN, _RUN_APPLICATION, shared.VERBOSE, shared.JSON)
@reads(ShrinkOptions)
def shrink(options: ShrinkOptions) -> int:
    """Find the smallest run that still breaks the rule: fewer faults, operations, nodes, less time."""
    from fencepost.harness.cli.commands import shrink_output
    from fencepost.harness.results.runs.replay import is_virtual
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
    if is_virtual(run_dir):
        from fencepost.harness.cli.commands.virtual_runs import shrink_application

        shared.refuse(["plugins"], "the run of an application cannot be shrunk with a plugin")
        return shrink_application(
            run_dir, store, options.rule, options.budget, options.as_json, options.runs_application, options.verbose
        )
    shared.refuse(["runs_application"], "use it with a run in virtual time")
    if options.plugins:
        from fencepost.harness.cli.commands.plugin_replay import edits_since

        remark(*edits_since(run_dir, options.plugins))
    with ProgressDisplay() as watch:
        shrunk = shrink_run(
            run_dir,
            store,
            options.rule,
            options.budget / 1_000_000,
            shrink_output.progress_callback(watch),
            options.jobs,
            options.plugins,
        )
    if options.as_json:
        output.print_json(shrunk.to_data())
    else:
        shrink_output.print_shrunk(shrunk, options.verbose)
    output.warn_unstored([shrunk.unstored])
    return EXIT_VALID


class ServeOptions(Options):
    store: Path
    host: str
    port: int


@click.command(short_help="Show a store in the browser: runs, verdicts, reports.")
@click.argument("store", metavar="[STORE]", type=PATH, default=DEFAULT_STORE)
@Option("--host", Text("HOST"), "The address to listen on. Whoever reaches it can read the store.", default="127.0.0.1")
@Option("--port", IntRange(0, 8484), "The port; 0 picks a free one.", default=8484)
@reads(ServeOptions)
def serve(options: ServeOptions) -> int:
    """Show the runs of a store in the browser: the verdict, rules, faults and report of each.

    \b
    fencepost serve
    fencepost serve /mnt/nightly/store --port 9000

    The server writes nothing and reads nothing outside the store. Ctrl-C stops it.
    """
    if not options.store.is_dir():
        raise InputError(f"{options.store}: there is no such store; create one with `fencepost run`, or name another")
    from fencepost.harness.results.report.store_server import StoreServer

    try:
        server = StoreServer(options.store, options.host, options.port)
    except (OSError, OverflowError) as error:
        reason = getattr(error, "strerror", None) or error
        raise InputError(
            f"--host {options.host} --port {options.port}: cannot listen there: {reason}; --port 0 takes any free port"
        ) from None
    with server:
        shown = f"[{options.host}]" if ":" in options.host else options.host
        say(f"{options.store} is at http://{shown}:{server.server_address[1]}/ (Ctrl-C stops it)")
        try:
            server.serve_forever()
        except KeyboardInterrupt:
            say()
    return EXIT_VALID
