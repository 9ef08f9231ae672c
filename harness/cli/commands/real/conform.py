"""`fencepost conform`: compare a run on real Kafka with the model."""

from pathlib import Path

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.commands.real.command import require_packages
from fencepost.harness.cli.options import chosen_run
from fencepost.harness.options.given import VerdictOptions, reads
from fencepost.histories.errors import EXIT_CODES


class ConformOptions(VerdictOptions):
    run_dir: Path | None = None
    runs: int
    jobs: int


@click.command(short_help="Compare a run on real Kafka with the model.")
@shared.RUN_DIR
@shared.STORE_OF_RUN
@shared.RUNS.here("The seeds vary the model's latencies.", default=20)
@shared.JOBS
@shared.JSON
@reads(ConformOptions)
def conform(options: ConformOptions) -> int:
    """Compare a stored run of `fencepost real kafka` with the model.

    The model repeats the run with the same nodes, settings, operations and faults. Errors, leader changes and recovery
    times that no simulation matches are listed.

    Exit codes: 0 the run matches the model, 1 it differs, 2 too little can be compared.
    """
    require_packages("kafka-python", "kazoo")
    from fencepost.harness.cli.commands.real import conform_output
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.tools.real_time.conform.comparison import compare
    from fencepost.harness.tools.real_time.conform.facts import facts
    from fencepost.harness.tools.real_time.conform.real_run import read_real_run
    from fencepost.harness.tools.real_time.conform.simulation import simulate

    run_dir = chosen_run(options.run_dir, options.store)
    real = read_real_run(run_dir)
    with ProgressDisplay() as watch:
        simulated = simulate(real.spec, options.runs, options.jobs, watch)
    comparison = compare(real, facts(real.events, real.faults), simulated)
    if options.as_json:
        output.print_json(conform_output.comparison_data(run_dir, real, comparison))
    else:
        conform_output.print_comparison(run_dir, real, comparison)
    return EXIT_CODES[comparison.verdict]
