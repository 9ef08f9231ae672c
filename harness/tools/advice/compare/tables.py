"""The columns of a comparison's tables, and the lines that say how the figures grow.

`fencepost compare` times an event, such as a failover, with ZooKeeper and with KRaft and for several numbers of
partitions. Each event is a measurement (`what`) and gets a table. A figure is one of its durations, and a column.
`growth_us` is a figure's slope: microseconds for each further partition.
"""

from typing import NamedTuple

from fencepost.harness.tools.advice.compare.benchmark import modes_of
from fencepost.harness.tools.advice.compare.comparison import ClusterComparison
from fencepost.harness.tools.advice.compare.published import growth_us

MODE_NAMES = {"zk": "ZooKeeper", "kraft": "KRaft", "migration": "migration"}


class Column(NamedTuple):
    """One figure of a measurement.

    head: the column's heading.
    words: the description.
    since: the figure from which growth is counted, because the time before it is a constant timeout.
    scatter_us: the noise that remains in the mean, caused by the timing of heartbeats and retries.
    """

    figure: str
    head: str
    words: str
    since: str | None
    scatter_us: int


class MeasurementTable(NamedTuple):
    """How a measurement is shown.

    headline: the figure that is plotted.
    """

    title: str
    columns: tuple[Column, ...]
    headline: str


TABLES: dict[str, MeasurementTable] = {
    "failover": MeasurementTable(
        "the active controller, which is also a broker, is killed",
        (
            Column("elected", "elected", "another controller elected", None, 2_000_000),
            Column("first_change", "first change", "the first change of metadata acknowledged", "elected", 200_000),
            Column("last_writable", "writable", "the last of its partitions writable again", "elected", 200_000),
        ),
        "first_change",
    ),
    "topic-create": MeasurementTable(
        "a topic of ten partitions is created, and deleted",
        (Column("create", "created", "created", None, 1_000), Column("delete", "deleted", "deleted", None, 1_000)),
        "create",
    ),
    "broker-crash": MeasurementTable(
        "a broker is killed",
        (
            Column("detected", "detected", "the crash detected", None, 2_000_000),
            Column("recovered", "writable", "the last of its partitions writable again", "detected", 20_000),
        ),
        "recovered",
    ),
    "controlled-shutdown": MeasurementTable(
        "a broker shuts down cleanly",
        (
            Column("moved", "moved", "its last leadership moved", None, 20_000),
            Column("ended", "ended", "ended", None, 1_000_000),
        ),
        "ended",
    ),
    "migration": MeasurementTable(
        "the cluster migrates from ZooKeeper to KRaft, without pauses between steps",
        (
            Column("enable", "enable", "every broker is registered with the quorum", None, 1_000_000),
            Column("take-over", "take-over", "the quorum has taken over", None, 100_000),
            Column("restart", "restart", "every broker is back in KRaft mode", None, 1_000_000),
            Column("total", "total", "the migration is over", None, 2_000_000),
            Column("frozen", "frozen", "metadata can be changed again", None, 100_000),
            Column("leaderless", "no leader", "each partition has a leader again", None, 100_000),
        ),
        "total",
    ),
}


def growth_lines(comparison: ClusterComparison, what: str) -> list[str]:
    """Return one line for each figure that can grow, with the cost of 1,000 more partitions in each mode."""
    lines = []
    for column in TABLES[what].columns:
        slopes = [growth_us(comparison, what, mode, column.figure, column.since) for mode in modes_of(what)]
        # A figure from which others are counted is a constant timeout, so its own growth is not shown.
        is_timeout = any(other.since == column.figure for other in TABLES[what].columns)
        if not is_timeout and None not in slopes:
            since = f", once {column.since}" if column.since else ""
            span = comparison.config.partitions[-1] - comparison.config.partitions[0]
            costs = ", ".join(
                f"{MODE_NAMES[mode]} {_more(slope, span, column.scatter_us)}"
                for mode, slope in zip(modes_of(what), slopes, strict=True)
                if slope is not None
            )
            lines.append(f"1,000 more partitions{since}, until {column.words}: {costs}")
    return lines


def _more(us_per_partition: float, span: int, scatter_us: int) -> str:
    """Format the cost of 1,000 partitions. Microseconds per partition equal milliseconds per 1,000."""
    if abs(us_per_partition * span) < scatter_us or abs(us_per_partition) < 0.05:
        return "no measurable change"
    return f"{us_per_partition:+,.1f} ms"
