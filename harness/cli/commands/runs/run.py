"""`fencepost run`: simulate one cluster under one schedule of faults."""

import time
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    typed_command,
)
from fencepost.harness.cli.values import FLAG
from fencepost.harness.options.given import (
    BESIDE_SCHEDULE,
    DEFAULT_SEED,
    SimulationOptions,
    VerdictOptions,
    reads,
)
from fencepost.harness.runtime.signals import interruptible
from fencepost.histories.errors import EXIT_CODES, EXIT_CRASH, StoreError

if TYPE_CHECKING:
    from fencepost.harness.engines.engine import EngineRun
    from fencepost.harness.options.planning import RunOptions
    from fencepost.harness.results.runs.result import RunResult
    from fencepost.harness.spec.run_spec import RunSpec


@click.command(
    cls=GroupedCommand,
    first=("mode", "fault", "schedule", "bug"),
    short_help="Simulate one cluster under one schedule of faults.",
)
@declared(shared.SEED, *shared.SIMULATED_RUN)
@Option("--must-stay-writable stays_writable", FLAG, "Fail if a step of a procedure blocks writes.")
@reads(SimulationOptions)
def run(options: SimulationOptions) -> int:
    """Simulate one cluster under one schedule of faults, and check the history. The same seed gives the same run.

    \b
    fencepost run --seed 7
    fencepost run --fault "pause active-controller for 20s"
    fencepost run --fault "partition broker 1 from controllers"
    fencepost run --fault "kill 2 controllers at 3s for 1s..4s"
    fencepost run --fault "delay from leader orders-0 to brokers 2,3 by 300ms"
    fencepost run --real-kafka --fault "kill leader orders-0 for 3s"
    fencepost run --schedule zombie-controller --bug ZOMBIE-CTRL
    """
    return run_once(options)


def run_once(options: SimulationOptions) -> int:
    """Perform the run that the options describe, and return the exit code. Raises InputError."""
    from fencepost.harness.options.planning import Purpose, plan_run
    from fencepost.harness.results.runs.store import check_store

    seed = DEFAULT_SEED if options.seed is None else options.seed
    if options.schedule or options.fault:
        shared.refuse(["faults"], BESIDE_SCHEDULE)
    run_options = plan_run(seed, options, Purpose.RUN, has_seed=options.seed is not None).printed()
    made = None
    if run_options.spec.followed is not None and options.seed is None and options.kafka_code is None:
        from fencepost.harness.judging.confirmation import with_best_seed
        from fencepost.harness.results.terminal.progress import ProgressDisplay

        check_store(options.store)
        with interruptible(), ProgressDisplay() as watch:
            spec, made, notes = with_best_seed(run_options.spec, watch)
        run_options = run_options._replace(spec=spec, search_notes=tuple(notes))
    is_timed_freely = options.seed is None and run_options.spec.abilities.has_real_servers
    return run_and_print(run_options, options, options.kafka_coverage, made, may_change_seed=is_timed_freely)


def run_and_print(
    run_options: RunOptions,
    options: VerdictOptions,
    coverage_folder: Path | None = None,
    made: EngineRun | None = None,
    may_change_seed: bool = False,
) -> int:
    """Run and store the spec, print the verdict, and return the exit code. Raises InputError if it cannot be run.

    made: the spec's run, if a search has made it already.
    may_change_seed: the user has named no seed, so a patch that makes no difference is tried in other timings.
    """
    from fencepost.harness.cli.commands.common.kafka_coverage import write_coverage
    from fencepost.harness.engines.choice import engine_of
    from fencepost.harness.results.analysis.fault_effects import fault_effects
    from fencepost.harness.results.report.writing import report_failure
    from fencepost.harness.results.runs import run_report
    from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
    from fencepost.harness.results.runs.report import StoredAt
    from fencepost.harness.results.runs.report_json import report_to_data
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.junit import case_of, remove_junit, write_junit
    from fencepost.harness.results.terminal.own_failure import is_all_generated
    from fencepost.harness.results.terminal.summary import summary_of
    from fencepost.harness.spec.generated_cluster import with_generated_cluster

    spec, not_modelled = run_options.spec, run_options.not_modelled
    check_store(options.store)
    remove_junit(options.junit)
    started = time.monotonic()
    result, is_announced = _explained_run(spec, made, may_change_seed, announces=not options.as_json)
    if result.spec.seed != spec.seed:
        note = f"the patch made no difference with seed {spec.seed}; this is seed {result.spec.seed}"
        spec = result.spec
        run_options = run_options._replace(spec=spec, search_notes=(*run_options.search_notes, note))
    report = run_report.report_of(result, not_modelled)
    effects = fault_effects(result.header, result.events, result.spec.duration_us)
    try:
        directory = str(run_report.store_with_report(result, report, options.store))
        replay = output.replay_line(directory, plugins=spec.plugins, code=spec.kafka_code)
        report.stored_at = StoredAt(directory, replay, report_failure(result, report))
    except StoreError as error:
        report.stored_at = StoredAt(None, replay := typed_command(), str(error))
    generated = result.spec if spec.abilities.has_real_servers else with_generated_cluster(spec)
    cluster = cluster_under_test(replace(generated, draws_cluster=False)).after(result.coverage)
    figures = engine_of(spec).figures(result)
    if options.as_json:
        own: dict[str, Any] = {
            "may_decide": run_options.may_decide,
            "fault_effects": [effect._asdict() for effect in effects],
        }
        own |= {"caveats": run_options.caveats}
        if spec.abilities.has_real_servers:
            own |= {"figures": figures, "schedule_notes": [*run_options.search_notes], "phases": [], "left_behind": []}
        output.print_json(report_to_data(report) | own)
    else:
        shown = effects if run_options.has_written_faults else None
        is_generated = not spec.abilities.has_real_servers and is_all_generated(spec, cluster)
        output.print_run(
            result,
            report,
            options.verbose,
            cluster,
            [*run_options.search_notes, *run_options.caveats],
            effects=shown,
            figures=figures,
            is_generated=is_generated,
            given=spec,
            has_headline=not is_announced,
        )
    output.warn_unstored([report.unstored])
    write_coverage(coverage_folder, spec.kafka_code, [result.header.kafka_probes])
    notes = run_options.all_notes(cluster)
    case = case_of(spec.name, report, replay, time.monotonic() - started, notes)
    write_junit(options.junit, "run", lambda: [case], summary_of(report))
    has_crashed = result.crash is not None and not result.crash.is_of_plugin
    return EXIT_CRASH if has_crashed and report.verdict != "invalid" else EXIT_CODES[report.verdict]


def _explained_run(
    spec: RunSpec, made: EngineRun | None, may_change_seed: bool, announces: bool
) -> tuple[RunResult, bool]:
    """Judge the spec's run, and explain a failure. Return the result, and whether its headline was printed first."""
    from fencepost.harness.judging import run as runs
    from fencepost.harness.judging.confirmation import with_differing_seed
    from fencepost.harness.judging.explanation import explain
    from fencepost.harness.results.runs.run_report import bare_report
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.spec.plugins.interrupts import ignoring_breakpoints

    with interruptible() if spec.abilities.is_costly else nullcontext():
        with ProgressDisplay() as watch:
            if made is None:
                result = runs.run_with_triage(spec, runs.Triage(), watch=watch)
            else:
                result = runs.judge(made, watch=watch, triage=runs.Triage())
            if may_change_seed:
                result = with_differing_seed(result, watch)
            click.get_current_context().with_resource(ignoring_breakpoints())  # the explanation repeats the run
        # No experiment changes the verdict.
        if is_announced := announces and result.verdict == "invalid":
            output.print_headline(bare_report(result))
        with ProgressDisplay() as watch:
            explain(result, watch=watch)
    return result, is_announced
