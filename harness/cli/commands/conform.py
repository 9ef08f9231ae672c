"""`fencepost conform`: compare a run on real Kafka with the model."""

from importlib.util import find_spec
from pathlib import Path

import click

from fencepost.harness.cli.run_argument import chosen_run, run_argument, store_to_look_in
from fencepost.harness.cli.values import IntRange
from fencepost.histories.errors import EXIT_CODES, InputError


@click.command(short_help="Compare a run on real Kafka with the model.")
@run_argument
@store_to_look_in
@click.option(
    "--seeds",
    type=IntRange(1, 20),
    default=20,
    show_default=True,
    help="How many simulations to run. Their latencies differ.",
)
@click.option("--jobs", type=IntRange(1, 4), help="Number of processes.  [default: one for each CPU]")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
def conform(run_dir: Path | None, store: Path, seeds: int, jobs: int | None, as_json: bool) -> int:
    """Compare a stored run of `fencepost real kafka` with the model.

    The model repeats the run with the same nodes, settings, operations and faults. Errors, leader changes and recovery
    times that no simulation matches are listed.

    Exit codes: 0 the run matches the model, 1 it differs, 2 too little can be compared.
    """
    for package, module in (("kafka-python", "kafka"), ("kazoo", "kazoo")):
        if find_spec(module) is None:
            raise InputError(f"this command needs {package}, which is not installed; pip install 'fencepost[real]'")
    from fencepost.harness.cli.commands import conform_output
    from fencepost.harness.conform.comparison import compare
    from fencepost.harness.conform.facts import facts
    from fencepost.harness.conform.real_run import read_real_run
    from fencepost.harness.conform.simulation import simulate
    from fencepost.harness.search.campaign import available_cpus
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.progress import Progress

    run_dir = chosen_run(run_dir, store)
    real = read_real_run(run_dir)
    with Progress() as watch:
        simulated = simulate(real.spec, seeds, jobs or available_cpus(), watch)
    comparison = compare(real, facts(real.events, real.faults), simulated)
    if as_json:
        output.print_json(conform_output.comparison_data(run_dir, real, comparison))
    else:
        conform_output.print_comparison(run_dir, real, comparison)
    return EXIT_CODES[comparison.verdict]
