"""`fencepost soak`: a campaign over new seeds that keeps a log."""

from pathlib import Path

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    pools,
)
from fencepost.harness.cli.values import PATH, IntRange
from fencepost.harness.options.given import ModelOptions, SimulationOptions, VerdictOptions, reads
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import EXIT_CODES
from fencepost.histories.modes import Mode


class SoakOptions(VerdictOptions, ModelOptions):
    mode: Mode
    kafka_version: str | None = None
    workload_kind: str = ""
    runs: int
    first: int | None = None
    duration: int
    jobs: int
    dask: str | None = None
    ledger: Path
    real_kafka: bool = False
    rate: int | None = None
    kafka_home: Path | None = None
    upgrade_to: str | None = None


@click.command(
    cls=GroupedCommand,
    first=("mode", "runs", "log"),
    short_help="Run new seeds, and log the results so that you can resume.",
)
@declared(shared.MODE.here(default="kraft"), shared.KAFKA_VERSION, shared.SIMULATED_WORKLOAD, shared.PLUGIN)
@shared.RUNS.here(default=2000)
@Option(
    "--seed first",
    IntRange(0, 7),
    "Start at this seed, or later if that would repeat a logged seed. By default, new logs start at the same seed.",
)
@declared(
    *shared.REAL_KAFKA,
    *shared.MODEL,
    shared.DURATION.here(default="30s"),
    shared.JOBS,
    shared.DASK,
    shared.STORE,
    shared.JSON,
)
@Option(
    "--log ledger",
    PATH,
    "The file that records finished seeds. The next soak starts after them.",
    default="store/soak.jsonl",
)
@reads(SoakOptions)
def soak(options: SoakOptions) -> int:
    """Run seeds that were never run before, and record the results in a log.

    \b
    fencepost soak --mode zk --runs 500
    """
    from fencepost.harness.cli.commands.campaign import output as campaign_output
    from fencepost.harness.cli.commands.campaign import page as campaign_page
    from fencepost.harness.cli.commands.campaign import soak_output
    from fencepost.harness.options.planning import plan_run
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.search import soak as soaks
    from fencepost.harness.search.results import CampaignConfig
    from fencepost.harness.search.simulated_seeds import SimulatedSeeds
    from fencepost.harness.spec.validation import check_duration

    check_duration(options.duration, "--duration")
    # The ledger is the log, with a line for each batch of seeds. `torn` locates a line that was only partly written.
    known = soaks.read_ledger(options.ledger)
    if known.torn is not None:
        remark(f"{known.torn}: this line is incomplete and is ignored; its seeds are run again")
    shared_options = {name: value for name, value in vars(options).items() if name in vars(SimulationOptions())}
    # No option describes the cluster, so each seed chooses its own.
    spec = plan_run(0, SimulationOptions(**shared_options)).printed().spec
    config = CampaignConfig(
        SimulatedSeeds(spec),
        soaks.next_seed(known, options.mode, options.first, options.runs),
        options.runs,
        options.jobs,
        options.store,
    )
    with pools(options.dask, options.jobs) as make_pool, ProgressDisplay() as watch:
        show = campaign_output.progress_callback(watch, f"soak {options.mode}", config)
        done, unlogged = soaks.soak(options.ledger, config, show, make_pool)
    campaign_page.store_page(done, {})
    soak_output.print_soak(done, unlogged, soaks.totals(soaks.read_ledger(options.ledger).batches), options.as_json)
    output.warn_unstored(done.unstored)
    return EXIT_CODES[done.verdict]
