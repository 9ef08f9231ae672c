"""The output of `fencepost compare`: progress, a table and bars for each measurement, and the assumptions.

The command times the same event, such as a controller's failover, in each *mode* (ZooKeeper and KRaft) and for several
numbers of partitions. `what` names one such measurement, and its *figures* are durations. `TABLES` says which of them
are printed. A *claim* is a published figure, which is shown beside the one measured here.
"""

from collections.abc import Callable
from dataclasses import asdict
from itertools import product
from pathlib import Path
from typing import Any

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.tools.advice.compare import assumptions
from fencepost.harness.tools.advice.compare.benchmark import modes_of
from fencepost.harness.tools.advice.compare.comparison import ClusterComparison, ComparisonConfig
from fencepost.harness.tools.advice.compare.published import CLAIMS, growth_us
from fencepost.harness.tools.advice.compare.tables import MODE_NAMES, TABLES, growth_lines
from fencepost.histories.text.durations import clock, measured_duration
from fencepost.model.bugs.released import missing_fixes

#: The longest bar of a plot in text, in characters.
BAR = 50


def progress_callback(watch: ProgressListener, config: ComparisonConfig) -> Callable[[ClusterComparison], None]:
    """Start the progress display, and return the callback that updates it."""
    watch.begin("measuring", "partitions", ClusterComparison(config).work()[1])
    return lambda comparison: watch.at(comparison.work()[0])


# --- text -------------------------------------------------------------------------------------------------------------


def print_comparison(comparison: ClusterComparison, plot: Path | None) -> None:
    """Print the comparison as text."""
    page = Printer()
    for what in comparison.config.what:
        _print_measurement(page, comparison, what)
    page.line("assumed", style="bold")
    page.line("  Kafka {zk} on ZooKeeper, and {kraft} with KRaft".format(**comparison.config.releases))
    fixes = {mode: missing_fixes(release, mode) for mode, release in comparison.config.releases.items()}
    page.line("  repaired: {zk} and {kraft} fixes that these releases lack (see run --as-released)".format(**fixes))
    for assumption in assumptions.listed():
        page.line(f"  {assumption.name}: {assumption.value} ({assumption.source})", hang=4)
    if plot is not None:
        page.listed("plot", [str(plot)])
    page.line(
        f"measured in {clock(comparison.ended - comparison.started)} of wall-clock time, seed {comparison.config.seed}"
    )


def _print_measurement(page: Printer, comparison: ClusterComparison, what: str) -> None:
    table = TABLES[what]
    page.line((what, "bold"), f"  {table.title}")
    rows = []
    for partitions, mode in product(comparison.config.partitions, modes_of(what)):
        figures = comparison.figures(what, mode, partitions)
        durations = [measured_duration(figures[column.figure]) for column in table.columns]
        rows.append([f"{partitions:,}", MODE_NAMES[mode], *durations])
    page.line()
    page.table(["partitions", "mode", *(column.head for column in table.columns)], rows, indent=2)
    page.line()
    for line in bars(comparison, what, page):
        page.line(f"  {line}")
    for line in growth_lines(comparison, what):
        page.line(f"  {line}", hang=4)
    for claim in CLAIMS:
        if claim.what != what:
            continue
        page.line(f"  published: {claim.says} ({claim.source})", hang=4, style="dim")
        if (here := claim.here(comparison)) is not None:
            page.line(f"       here: {here}", hang=13)
    page.line()


def bars(comparison: ClusterComparison, what: str, page: Printer) -> list[str]:
    """Return a bar chart of the measurement's main figure."""
    headline = TABLES[what].headline
    values = [
        (partitions, mode, comparison.figures(what, mode, partitions)[headline])
        for partitions in comparison.config.partitions
        for mode in modes_of(what)
    ]
    longest = max(value for _, _, value in values) or 1
    width = max(len(f"{partitions:,}") for partitions in comparison.config.partitions)
    # Leave room for the number of partitions, the mode and the value.
    room = BAR if page.width is None else min(BAR, page.width - width - 24)
    lines = []
    for partitions, mode, value in values:
        label = f"{partitions:,}" if mode == modes_of(what)[0] else ""
        bar = page.block * max(1, round(room * value / longest))
        lines.append(f"{label:>{width}} {MODE_NAMES[mode]:<9} {bar} {measured_duration(value)}")
    return lines


# --- JSON -------------------------------------------------------------------------------------------------------------


def comparison_data(comparison: ClusterComparison) -> dict[str, Any]:
    """Return the comparison as JSON data. Everything except `wall_seconds` is deterministic."""
    config = comparison.config
    return {
        "seed": config.seed,
        "releases": config.releases,
        "partitions": list(config.partitions),
        "what": list(config.what),
        "assumed": [asdict(assumption) for assumption in assumptions.listed()],
        "measured": [
            {
                "what": each.what,
                "mode": each.mode,
                "partitions": each.partitions,
                "figures_us": each.figures_us,
                "trials_us": list(each.repetitions),
            }
            for each in comparison.measured
        ],
        "growth": [
            {
                "what": what,
                "mode": mode,
                "figure": column.figure,
                "since": column.since,
                "us_per_partition": growth_us(comparison, what, mode, column.figure, column.since),
            }
            for what in config.what
            for mode in modes_of(what)
            for column in TABLES[what].columns
        ],
        "published": [
            {"what": claim.what, "says": claim.says, "source": claim.source, "here": claim.here(comparison)}
            for claim in CLAIMS
            if claim.what in config.what
        ],
        "wall_seconds": round(comparison.ended - comparison.started, 3),
    }
