"""`fencepost compare`: benchmark the same cluster with ZooKeeper and with KRaft."""

from pathlib import Path

import click

from fencepost.harness.cli.options import path_type
from fencepost.harness.cli.values import IntRange, Name
from fencepost.histories.errors import EXIT_VALID, InputError, StoreError
from fencepost.histories.suggestions import did_you_mean

#: The measurements, in the order in which they are printed (see `fencepost.harness.compare.measurements`).
WHAT = ("failover", "topic-create", "broker-crash", "controlled-shutdown", "migration")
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


@click.command(short_help="Compare the failover times of ZooKeeper and KRaft.")
@click.option(
    "--partitions",
    metavar="N,...",
    callback=_partitions,
    default="10,100,1000,10000",
    show_default=True,
    help="The cluster sizes to measure, in partitions.",
)
@click.option(
    "--what",
    type=Name("name,...", lambda _: WHAT, WHAT[0], many=True),
    callback=_what,
    default=",".join(WHAT),
    show_default=True,
    help="The measurements to make.",
)
@click.option("--seed", type=IntRange(0, 7), default=0, show_default=True, help="The simulation's random seed.")
@click.option("--jobs", type=IntRange(1, 4), help="Number of processes.  [default: one for each CPU]")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
@click.option("--plot", type=path_type(), help="Plot the results to a .png or .svg file.")
def compare(
    partitions: tuple[int, ...],
    what: tuple[str, ...],
    seed: int,
    jobs: int | None,
    as_json: bool,
    plot: Path | None,
) -> int:
    """Compare the failover, shutdown and admin times of ZooKeeper and KRaft on the same cluster, in virtual time."""
    from fencepost.harness.cli.commands import compare_output
    from fencepost.harness.compare import comparison as comparisons
    from fencepost.harness.compare import plot as plots
    from fencepost.harness.search.campaign import available_cpus
    from fencepost.harness.terminal import output
    from fencepost.harness.terminal.progress import Progress

    if plot is not None:
        plots.check_plot(plot)
    config = comparisons.ComparisonConfig(partitions, what, seed, jobs or available_cpus())
    with Progress() as watch:
        done = comparisons.compare(config, compare_output.progress_callback(watch, config))
    unstored = []
    if plot is not None:
        try:
            plots.draw(done, plot)
        except (InputError, StoreError) as error:
            plot, unstored = None, [str(error)]
    compare_output.print_json(done) if as_json else compare_output.print_comparison(done, plot)
    output.warn_unstored(unstored)
    return EXIT_VALID
