"""The commands `run`, `campaign`, `replay` and `shrink`. Each imports its code when called, so `--help` is fast."""

from pathlib import Path
from typing import Any

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli.ci_options import dask_option, junit_option, pools
from fencepost.harness.cli.commands.debug import open_session
from fencepost.harness.cli.commands.one_run import run_and_print
from fencepost.harness.cli.options import build_spec, path_type, spec_options
from fencepost.harness.cli.run_argument import DEFAULT_STORE, chosen_run, run_argument, store_to_look_in
from fencepost.harness.cli.values import TIME, Choice, IntRange, Name
from fencepost.harness.text.plain import say
from fencepost.histories.durations import read_duration
from fencepost.histories.errors import EXIT_CODES, EXIT_VALID, InputError

_SEEDS = 60


@click.command(short_help="Simulate one cluster under one schedule of faults.")
@click.option(
    "--seed",
    type=IntRange(0, 7),
    help="The seed of all random choices: the same seed gives the same run.  [default: 1, or the seed of a stored run]",
)
@junit_option
@spec_options
def run(seed: int | None, junit: Path | None, as_json: bool, verbose: bool, **options: Any) -> int:
    """Simulate one cluster under one schedule of faults, and check the history."""
    asked = build_spec(1 if seed is None else seed, options, has_seed=seed is not None)
    return run_and_print(asked, options["store"], as_json, verbose, junit)


@click.command(short_help="Run many seeds in parallel; group failures by rule.")
@click.option(
    "--seeds", type=IntRange(1, 60), help=f"Number of seeds.  [default: {_SEEDS}; with --time-limit, as many as fit]"
)
@click.option("--first", type=IntRange(0, 100), default=0, show_default=True, help="The first seed.")
@click.option("--jobs", type=IntRange(1, 4), help="Number of processes.  [default: one for each CPU]")
@click.option(
    "--until-failure",
    is_flag=True,
    help="Stop at the first failing seed. With --bug, stop at the first seed that catches that bug.",
)
@click.option(
    "--guide", type=Choice(["coverage"]), help="Coverage-guided search: also mutate schedules that reached rare states."
)
@click.option(
    "--keep", type=Choice(["failures", "all"]), default="failures", show_default=True, help="Which runs to store."
)
@click.option(
    "--shrink/--no-shrink",
    "shrinks",
    default=True,
    show_default=True,
    help="Shrink the first failure of each rule. With --bug, shrink only the failure that caught it.",
)
@click.option(
    "--budget", type=TIME, default="1m", show_default=True, help="Wall-clock limit for shrinking one failure."
)
@click.option(
    "--time-limit",
    type=TIME,
    help="Start no seed after this much wall-clock time, such as 10m. Shrinking comes on top.",
)
@click.option("--resume", is_flag=True, help="Continue the interrupted campaign with these options in the store.")
@dask_option
@junit_option
@spec_options
def campaign(
    seeds: int | None,
    first: int,
    jobs: int | None,
    until_failure: bool,
    guide: str | None,
    keep: str,
    shrinks: bool,
    budget: int,
    time_limit: int | None,
    resume: bool,
    dask: str | None,
    junit: Path | None,
    as_json: bool,
    verbose: bool,
    **options: Any,
) -> int:
    """Run many seeds in parallel, and group the failures by the rule that they broke."""
    asked = build_spec(first, options)
    spec = asked.spec
    if guide is not None and spec.faults is not None:
        raise InputError(f"--guide {guide}: cannot be used with --schedule; guided search generates its own schedules")
    if time_limit == 0:
        raise InputError("--time-limit 0: no seed fits; give a time such as 10m")
    from fencepost.harness.cli import config_output
    from fencepost.harness.cli.commands import campaign_output, shrink_output
    from fencepost.harness.runs.cluster_under_test import cluster_under_test
    from fencepost.harness.search import campaign as campaigns
    from fencepost.harness.search.results import UNLIMITED, CampaignConfig
    from fencepost.harness.search.shrinking import shrink_failures
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.junit import remove_junit, write_junit
    from fencepost.harness.terminal.progress import Progress
    from fencepost.model.bugs.catalogue import all_bugs

    sought = tuple(dict.fromkeys(rule for bug in spec.bugs for rule in all_bugs()[bug].rules))
    limit_s = None if time_limit is None else time_limit / 1_000_000
    seeds = seeds or (_SEEDS if limit_s is None else UNLIMITED)
    config = CampaignConfig(
        spec,
        first,
        seeds,
        jobs or campaigns.available_cpus(),
        options["store"],
        until_failure,
        keep,
        tuple(asked.not_modelled),
        sought,
        guide is not None,
        asked.may_decide,
        time_limit_s=limit_s,
    )
    campaigns.check_store(config.store)
    cluster = cluster_under_test(spec)
    if not as_json:
        config_output.print_cluster(cluster)
    with pools(dask, config.jobs) as make_pool, Progress() as watch:
        remove_junit(junit)
        show = campaign_output.progress_callback(watch, "campaign", first, seeds, limit_s)
        done = campaigns.run_campaign(config, show, make_pool=make_pool, resume=resume)
    campaigns.raise_if_nothing(done)
    if resume and not done.resumed:
        say(
            f"fencepost: --resume: {config.store} had no interrupted campaign with these options and this version of "
            "Fencepost, so all seeds were run",
            err=True,
        )
    if not as_json:
        campaign_output.print_campaign(done, verbose, config_output.caveats(asked))
    shrunk = {}
    if shrinks and not done.interrupted:
        with Progress() as watch:
            shrunk = shrink_failures(done, budget / 1_000_000, shrink_output.progress_callback(watch), config.jobs)
    if as_json:
        campaign_output.print_json(done, shrunk)
    else:
        for one in shrunk.values():
            say()
            shrink_output.print_shrunk(one)
    output.warn_unstored(
        dict.fromkeys([*done.unstored, *(one.unstored for one in shrunk.values() if one.unstored is not None)])
    )
    if not as_json:
        campaign_output.print_end(done, shrunk)
    notes = config_output.all_notes(cluster, asked)
    write_junit(junit, "campaign", lambda: campaign_output.junit_cases(done, shrunk, notes))
    return EXIT_CODES[done.verdict]


@click.command(short_help="Run a stored run again, and compare event by event.")
@run_argument
@store_to_look_in
@click.option(
    "--at",
    type=Name("time", lambda _: ["violation"], "12.5s"),
    metavar="TIME|violation",
    help="Instead of comparing, show the state of every node at this time (such as 12.5s).",
)
@click.option("--interactive", is_flag=True, help="Step through the run, as `fencepost debug` does.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
def replay(run_dir: Path | None, store: Path, at: str | None, interactive: bool, as_json: bool) -> int:
    """Run a stored run again and compare it event by event. The default is the latest run."""
    if interactive and (at is not None or as_json):
        raise InputError(f"--interactive: cannot be used with {'--json' if as_json else '--at; use `goto` instead'}")
    run_dir = chosen_run(run_dir, store)
    if interactive:
        return open_session(run_dir)
    from fencepost.harness.runs import replay as replays
    from fencepost.harness.terminal import output, replay_output
    from fencepost.harness.terminal.progress import Progress

    if at is not None:
        with Progress() as watch:
            moment = replays.moment(run_dir, at, None if at == "violation" else read_duration(at), watch)
        output.print_json(replay_output.moment_data(moment)) if as_json else replay_output.print_moment(moment)
        return EXIT_VALID
    with Progress() as watch:
        result = replays.replay(run_dir, watch)
    output.print_json(replay_output.replay_data(result)) if as_json else replay_output.print_replay(result)
    return EXIT_CODES[result.verdict]


@click.command(short_help="Find the smallest run that still breaks the rule.")
@run_argument
@click.option(
    "--rule",
    type=Name("rule", completion.broken_rules, "WeakIsr"),
    help="The rule that the smaller run must still break.  [default: the first that was broken]",
)
@click.option(
    "--budget",
    type=TIME,
    default="2m",
    show_default=True,
    help="Wall-clock limit. When it is reached, the result is the smallest run so far.",
)
@click.option("--jobs", type=IntRange(1, 4), help="Number of processes.  [default: one for each CPU]")
@click.option(
    "--store",
    type=path_type(),
    help="Where to store the result, and to look for the latest run.  [default: beside the run]",
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
def shrink(
    run_dir: Path | None, rule: str | None, budget: int, jobs: int | None, store: Path | None, as_json: bool
) -> int:
    """Find the smallest run that still breaks the rule: fewer faults, operations, nodes, less time."""
    from fencepost.harness.cli.commands import shrink_output
    from fencepost.harness.search.campaign import available_cpus, check_store
    from fencepost.harness.search.shrinking import shrink_run
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.progress import Progress

    run_dir = chosen_run(run_dir, store or DEFAULT_STORE)
    store = store or run_dir.resolve().parent
    check_store(store)
    with Progress() as watch:
        shrunk = shrink_run(
            run_dir, store, rule, budget / 1_000_000, shrink_output.progress_callback(watch), jobs or available_cpus()
        )
    output.print_json(shrunk.to_data()) if as_json else shrink_output.print_shrunk(shrunk)
    output.warn_unstored([shrunk.unstored] if shrunk.unstored else [])
    return EXIT_VALID
