"""`fencepost campaign`: run many seeds, or a sweep, and group the failures by rule.

A campaign simulates one run for each seed, in parallel, and then shrinks the first failure of each rule. All seeds
share one spec, the description of a run that the options give; its `faults` are None unless --schedule lists them.
`exec` and `real` run their campaigns through `campaign_config` and `run_with_progress` too.

To *shrink* is to remove faults and operations for as long as the run still fails. Options that several commands have
are defined once, in `shared`: `declared` adds them as they are, and `.here` adapts the help or the default to this
command. `unset` is the help's text for what happens without the option. Times in `options` are microseconds.

The imports are late, so that `--help` is fast.
"""

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    pools,
)
from fencepost.harness.cli.values import FLAG, Text
from fencepost.harness.options.given import BESIDE_SCHEDULE, SearchOptions, SimulationOptions, reads
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import EXIT_CODES, FencepostError, InputError

if TYPE_CHECKING:
    from fencepost.harness.options.planning import RunOptions
    from fencepost.harness.runtime.concurrency_limit import ConcurrencyLimit
    from fencepost.harness.search.results import Campaign, CampaignConfig, SystemUnderTest

_SEEDS = 120
_NEEDS_MODEL = "it traces the model's failovers; leave it or --real-kafka out"


class CampaignOptions(SearchOptions, SimulationOptions):
    first: int = 0
    branches: int | None = None
    sweep: bool = False
    accept: tuple[str, ...] = ()


@click.command(
    cls=GroupedCommand,
    first=("mode", "runs", "bug", "until-failure"),
    short_help="Run many seeds of the model, or of whole Kafka.",
)
@shared.RUNS.here(unset=f"{_SEEDS}; with --time-limit, as many as fit")
@shared.UNTIL_FAILURE.here("With --bug, stop at the first that catches the bug.")
@shared.SHRINK.here("With --bug, shrink only the failure that caught it.")
@Option("--sweep", FLAG, "Inject each fault at each step of each failover, one per run, instead of random faults.")
@Option(
    "--accept",
    Text("ID"),
    "With --as-released, --real-kafka or --kafka-code, do not fail for this flaw, or for what lies within its damage. "
    "`known` accepts all. A rule such as NoMoreDowntime waives that comparison with the baseline.",
    multiple=True,
)
@shared.BRANCHES.here(unset="0")
@declared(shared.BUDGET, shared.FIRST_SEED, shared.JOBS, shared.DASK, shared.KEEP, shared.TIME_LIMIT)
@declared(shared.RESUME, *shared.SIMULATED_RUN)
@reads(CampaignOptions)
def campaign(options: CampaignOptions) -> int:
    """Run many seeds in parallel, and group the failures by the rule that they broke.

    \b
    fencepost campaign --runs 15
    fencepost campaign --bug KAFKA-1211 --until-failure
    fencepost campaign --sweep --mode zk
    fencepost campaign --as-released --kafka-version 4.4 --accept known
    fencepost campaign --real-kafka --kafka-version 4.4 --runs 20
    """
    return run_seeds(options)


def run_seeds(options: CampaignOptions) -> int:
    """Run the campaign that the options describe, and return the exit code. Raises InputError."""
    from fencepost.harness.cli.commands.campaign import export as campaign_export
    from fencepost.harness.cli.commands.campaign import output as campaign_output
    from fencepost.harness.cli.commands.campaign import page as campaign_page
    from fencepost.harness.cli.commands.common import shrink_output
    from fencepost.harness.cli.commands.common.kafka_coverage import write_coverage
    from fencepost.harness.judging.acceptance import accepted_comparisons, accepted_flaws
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.junit import write_junit
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.runtime.signals import interruptible
    from fencepost.harness.search.shrinking import shrink_failures
    from fencepost.model.bugs.catalogue import all_entries

    if options.real_kafka:
        shared.refuse(["sweep"], _NEEDS_MODEL)
    run_options, subject, seeds = _sweep(options) if options.sweep else _seeds(options)
    if not shared.typed_parameters(["budget"]):
        options = replace(options, budget=run_options.spec.abilities.shrink_budget_us)
    config = campaign_config(
        subject,
        seeds,
        options,
        # The rules that must catch the bugs of --bug.
        sought=tuple(dict.fromkeys(rule for bug in run_options.spec.bugs for rule in all_entries()[bug].rules)),
        # The user's settings that are not simulated, and those of them that could change the verdict.
        not_modelled=tuple(run_options.not_modelled),
        may_decide=run_options.may_decide,
        accepted=accepted_flaws(options.accept, run_options.spec),
        waived=accepted_comparisons(options.accept),
    )
    done = run_with_progress(config, options, announces=True)
    shrunk = {}
    try:
        if options.shrinks and not done.interrupted:
            with interruptible(), ProgressDisplay() as watch:
                show = shrink_output.progress_callback(watch)
                shrunk = shrink_failures(done, options.budget / 1e6, show, config.jobs)
    finally:  # whatever becomes of the shrinking, the verdict is printed
        campaign_page.store_page(done, shrink_output.failures_of(shrunk), run_options.caveats)
        if options.as_json:
            campaign_export.print_json(done, shrunk)
        else:
            campaign_output.print_campaign(
                done, options.verbose, run_options.caveats, shrunk, run_options.has_written_faults
            )
    # `unstored` says why a run could not be written to disk.
    output.warn_unstored([*done.unstored, *(minimal.unstored for minimal in shrunk.values())])
    probes = (outcome.kafka_probes for outcome in done.all_outcomes(with_claims=False))
    write_coverage(options.kafka_coverage, config.kafka_code, probes)
    minimal = {rule: minimal.result.run_directory for rule, minimal in shrunk.items()}
    write_junit(
        options.junit,
        "campaign",
        lambda: campaign_export.junit_cases(done, minimal, run_options.all_notes(done.cluster)),
        campaign_output.summary_of(done),
    )
    return EXIT_CODES[done.verdict]


def _seeds(options: CampaignOptions) -> tuple[RunOptions, SystemUnderTest, int | None]:
    """Return what the options describe, the campaign's subject, and its number of seeds. Raises InputError."""
    from fencepost.harness.engines.choice import engine_of
    from fencepost.harness.options.planning import Purpose, plan_run
    from fencepost.harness.search.simulated_seeds import SimulatedSeeds

    # The spec of the first seed, with notes and caveats for the user about the settings that were given.
    run_options = plan_run(options.first, options, Purpose.CAMPAIGN).printed()
    if (options.schedule or options.fault) and run_options.spec.procedure is None:
        shared.refuse(["faults"], BESIDE_SCHEDULE)
    branches = options.branches or 0
    if branches and run_options.spec.faults is not None:
        raise InputError(
            f"--branches {branches}: cannot be used with --schedule, because branches add faults of their own"
        )
    seeds = options.runs or (None if options.time_limit else _SEEDS)
    if not run_options.spec.abilities.sees_memory:
        shared.refuse(["branches"], _NEEDS_MODEL)
    engine_of(run_options.spec).fingerprint(run_options.spec)  # downloads and compiles once, or raises InputError
    return run_options, SimulatedSeeds(run_options.spec, branches), seeds


def _sweep(options: CampaignOptions) -> tuple[RunOptions, SystemUnderTest, int | None]:
    """Return the same as `_seeds` for --sweep, after tracing the failovers."""
    from fencepost.harness.options.option_effects import bug_notes, sweep_bug_notes
    from fencepost.harness.options.planning import plan_run
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.search.sweep.subject import FailoverSweep
    from fencepost.nemesis.generators.selection import ALL

    for flag, value in (("--runs", options.runs), ("--branches", options.branches)):
        if value:
            raise InputError(
                f"{flag}: a sweep has its own cases; leave it out, and shorten the sweep with --time-limit"
            )
    # A scenario keeps its own workload, and a stored run its own seed unless another is given.
    run_options = plan_run(options.first, replace(options, faults=ALL), has_seed=False)
    spec = replace(run_options.spec, seed=options.first) if shared.typed_parameters(["first"]) else run_options.spec
    if spec.faults is None and spec.procedure is None:
        shared.refuse(
            ["duration"], "each run of a sweep lasts as long as its failover; leave it out, or add --schedule"
        )
        if not spec.workload_kind:
            shared.refuse(["clients"], "a sweep has its own six clients; leave it out, or add --workload")
    # A sweep would refuse the --faults that a note on a bug advises.
    notes = tuple(note for note in run_options.notes if note not in bug_notes(spec))
    notes += tuple(sweep_bug_notes(spec))
    remark(*notes)
    with ProgressDisplay() as watch:
        watch.begin("tracing the failovers")
        sweep = FailoverSweep(spec, options.faults)
    return run_options._replace(spec=replace(spec, draws_cluster=False), notes=notes), sweep, 0


def campaign_config(tested: SystemUnderTest, seeds: int | None, options: SearchOptions, **more: Any) -> CampaignConfig:
    """Return the campaign that the shared options describe.

    seeds: None for as many as fit.
    Raises InputError.
    """
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.search.results import UNLIMITED, CampaignConfig

    if options.time_limit == 0:
        raise InputError("--time-limit 0: no seed fits; give a time such as 10m")
    check_store(options.store)
    limit_s = options.time_limit and options.time_limit / 1_000_000
    return CampaignConfig(
        tested,
        seeds=UNLIMITED if seeds is None else seeds,
        time_limit_s=limit_s,
        first=options.first or 0,
        jobs=options.jobs,
        store=options.store,
        until_failure=options.until_failure,
        keep=options.keep,
        **more,
    )


def run_with_progress(
    config: CampaignConfig,
    options: SearchOptions,
    is_here: bool = False,
    room: ConcurrencyLimit | None = None,
    announces: bool = False,
) -> Campaign:
    """Run a campaign as --dask and --resume say.

    Raises FencepostError if a campaign over seeds ends before its first result.
    is_here: the cases run in this process. They show their own progress, and remove the old --junit.
    room: decides how many run at once. The user has not asked for that, so each failure must recur alone.
    announces: say how long it will take, once nothing is left to refuse.
    """
    from fencepost.harness.cli.commands.campaign.output import announce_duration, progress_callback
    from fencepost.harness.results.terminal.junit import remove_junit
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.runtime.pool import Pool, ThisProcess
    from fencepost.harness.search.campaign import run_campaign

    with pools(options.dask, config.jobs) as make_pool, ProgressDisplay(hidden=is_here) as watch:
        # An old report must not pass for the result of this campaign.
        remove_junit(None if is_here else options.junit)
        if announces and options.dask is None:  # the number of Dask's workers is not known yet
            announce_duration(config)
        show = progress_callback(watch, "campaign", config)
        if room is not None:
            make_pool = partial(Pool, room=room)
        stays = config.subject.about.prefers_this_process and config.jobs == 1 and options.dask is None
        done = run_campaign(
            config,
            show,
            make_pool=ThisProcess if is_here or stays else make_pool,
            resume=options.resume,
            on_round=show,
            confirms_alone=room is not None,
        )
    if not done.done and config.subject.about.has_summary:
        raise FencepostError("interrupted before the first seed was done")
    if options.resume and not done.resumed:
        same = "" if config.is_simulation else ", these files"
        remark(
            f"--resume: {config.store} had no interrupted campaign with these options{same} and this version of "
            "Fencepost, so it started over"
        )
    return done


def run_cases(
    subject: SystemUnderTest, options: SearchOptions, is_here: bool = False, room: ConcurrencyLimit | None = None
) -> Campaign:
    """Run a campaign that has only named cases. Raises InputError, unless a case has failed before that."""
    options = replace(options, first=1, dask=None)
    done = run_with_progress(campaign_config(subject, 0, options), options, is_here=is_here, room=room)
    if isinstance(done.error, InputError) and not done.count("invalid"):
        raise done.error
    return done
