"""`fencepost soak`: a long campaign over new seeds that can be stopped and resumed."""

import contextlib
from pathlib import Path

import click

from fencepost.harness.cli.ci_options import dask_option, pools
from fencepost.harness.cli.options import path_type, workload_option
from fencepost.harness.cli.values import TIME, Choice, IntRange
from fencepost.harness.text.plain import say
from fencepost.histories.errors import EXIT_CODES, InputError


@click.command(short_help="Run new seeds, and log the results so that you can resume.")
@click.option(
    "--mode",
    type=Choice(["kraft", "zk", "migration"]),
    default="kraft",
    show_default=True,
    help="Where the metadata is stored.",
)
@workload_option
@click.option("--seeds", type=IntRange(1, 2000), default=2000, show_default=True, help="Number of new seeds to run.")
@click.option(
    "--duration",
    type=TIME,
    default="30s",
    show_default=True,
    help="Virtual time during which faults are injected in each run.",
)
@click.option("--jobs", type=IntRange(1, 4), help="Number of processes.  [default: one for each CPU]")
@dask_option
@click.option(
    "--log",
    "--ledger",
    "ledger",
    type=path_type(),
    default="store/soak.jsonl",
    show_default=True,
    help="The file that records which seeds were run. The next soak continues after them.",
)
@click.option("--store", type=path_type(), default="store", show_default=True, help="Directory for failing runs.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
def soak(
    mode: str,
    seeds: int,
    duration: int,
    jobs: int | None,
    ledger: Path,
    store: Path,
    as_json: bool,
    workload_kind: str | None,
    dask: str | None,
) -> int:
    """Run seeds that were never run before, and record the results in a log."""
    from dataclasses import asdict

    from fencepost.checkers.core.decision import INVALID, UNKNOWN, Evidence, decide
    from fencepost.harness.cli.commands import campaign_output, soak_output
    from fencepost.harness.search import soak as soaks
    from fencepost.harness.search.campaign import available_cpus, check_store
    from fencepost.harness.search.results import CampaignConfig
    from fencepost.harness.simulation.spec import RunSpec
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.progress import Progress

    if duration < 1_000_000:
        raise InputError("--duration: must be at least 1s; a cluster needs that long to start")
    check_store(store)
    jobs = jobs or available_cpus()
    known = soaks.read_ledger(ledger)
    if known.torn is not None:
        say(f"fencepost: {known.torn}: this line is incomplete and is ignored; its seeds are run again", err=True)
    whole = CampaignConfig(RunSpec(seed=0, mode=mode), soaks.next_seed(known, mode), seeds, jobs, store)
    verdicts, done, unlogged, unstored = [], 0, None, list[str]()
    with contextlib.suppress(KeyboardInterrupt), pools(dask, jobs) as make_pool, Progress() as watch:
        show = campaign_output.progress_callback(watch, f"soak {mode}", whole.first, seeds)
        for campaign, batch, is_logged in soaks.soak(
            ledger, mode, seeds, jobs, store, show, duration, workload_kind or "", make_pool
        ):
            verdicts.append(campaign.verdict)
            unstored += campaign.unstored
            if is_logged:
                done += batch.seeds
            else:
                unlogged = batch
            if not as_json and not (is_logged and campaign.verdict == "valid"):
                with watch.paused():
                    campaign_output.print_campaign(campaign)
    sums = soaks.totals(soaks.read_ledger(ledger).batches)
    if as_json:
        output.print_json(
            {
                "mode": mode,
                "first": whole.first,
                "done": done,
                "interrupted": None if unlogged is None else asdict(unlogged),
                "unstored": unstored,
                "ledger": [
                    {
                        "mode": of,
                        "commit": commit,
                        "duration_us": duration_us,
                        **total.verdicts,
                        "excused": total.excused,
                        "unnoted": total.unnoted,
                    }
                    for (of, commit, duration_us), total in sums.items()
                ],
            }
        )
    else:
        soak_output.print_totals(sums)
        if done < seeds:
            say(
                f"{'ended early' if unstored else 'interrupted'}: {done} of {seeds} seeds are in the log; the next "
                "soak continues from there"
            )
    output.warn_unstored(dict.fromkeys(unstored))
    ran = done + (unlogged.seeds if unlogged is not None else 0)
    gaps = ["a batch is unknown, or not all seeds were run"] if UNKNOWN in verdicts or ran < seeds else []
    return EXIT_CODES[decide(INVALID in verdicts, Evidence({"seeds": ran}, gaps=gaps))]
