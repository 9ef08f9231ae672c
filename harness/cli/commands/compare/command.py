"""`fencepost compare`: benchmark the same cluster with ZooKeeper and with KRaft."""

from pathlib import Path

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.options import (
    Option,
    declared,
)
from fencepost.harness.cli.values import PATH, Name, Text
from fencepost.harness.options.given import Options, reads
from fencepost.histories.errors import EXIT_VALID, InputError, StoreError
from fencepost.histories.text.suggestions import did_you_mean

#: The measurements, in the order in which they are printed (see `fencepost.harness.tools.advice.compare.measurements`).
WHAT = ("failover", "topic-create", "broker-crash", "controlled-shutdown", "migration")
_NAMES = Name("name,...", lambda _: WHAT, WHAT[0], many=True)
MOST_PARTITIONS = 1_000_000


def _partitions(context: click.Context, parameter: click.Parameter, value: str) -> tuple[int, ...]:
    """Parse comma-separated numbers. Return them sorted and without duplicates."""
    counts = []
    for text in value.split(","):
        number = text.strip()
        if not (number.isascii() and number.isdigit() and 1 <= int(number[:9]) <= MOST_PARTITIONS and len(number) < 9):
            raise click.BadParameter(
                f"{text!r}: must be whole numbers from 1 to {MOST_PARTITIONS}, such as 10,100,1000"
            )
        counts.append(int(number))
    return tuple(sorted(set(counts)))


def _what(context: click.Context, parameter: click.Parameter, value: str) -> tuple[str, ...]:
    """Parse comma-separated names of measurements."""
    names = [text.strip() for text in value.split(",")]
    for name in names:
        if name not in WHAT:
            raise click.BadParameter(f"{name!r}: {did_you_mean(name, WHAT)}")
    return tuple(name for name in WHAT if name in names)


class CompareOptions(Options):
    partitions: tuple[int, ...]
    what: tuple[str, ...]
    kafka_version: str | None = None
    seed: int
    jobs: int
    plot: Path | None = None
    as_json: bool


@click.command(short_help="Compare the failover times of ZooKeeper and KRaft.")
@Option("--partitions", Text("N,..."), "The cluster sizes.", default="10,100,1000,10000", callback=_partitions)
@Option("--what", _NAMES, "The measurements to make.", default=",".join(WHAT), callback=_what)
@shared.KAFKA_VERSION.here("The cluster on ZooKeeper is always 3.9.", "4.0")
@declared(shared.SEED.here(default=0), shared.JOBS, shared.JSON)
@Option("--plot", PATH, "Plot the results to a .png or .svg file.")
@reads(CompareOptions)
def compare(options: CompareOptions) -> int:
    """Compare the failover, shutdown and admin times of ZooKeeper and KRaft on the same cluster, in virtual time."""
    from fencepost.harness.cli.commands.compare import output as compare_output
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.tools.advice.compare import comparison as comparisons
    from fencepost.harness.tools.advice.compare import plot as plots
    from fencepost.model.configuration.releases import named_release

    plot = options.plot
    if plot is not None:
        plots.check_plot(plot)
    release = None if options.kafka_version is None else named_release(options.kafka_version, "kraft")
    config = comparisons.ComparisonConfig(options.partitions, options.what, options.seed, options.jobs, release)
    with ProgressDisplay() as watch:
        done = comparisons.compare(config, compare_output.progress_callback(watch, config))
    unstored = []
    if plot is not None:
        try:
            plots.draw(done, plot)
        except (InputError, StoreError) as error:
            plot, unstored = None, [str(error)]
    if options.as_json:
        output.print_json(compare_output.comparison_data(done))
    else:
        compare_output.print_comparison(done, plot)
    output.warn_unstored(unstored)
    return EXIT_VALID
