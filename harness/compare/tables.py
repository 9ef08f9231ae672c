"""A comparison's figures as rows of text, and how they grow in words."""

from typing import NamedTuple

from fencepost.harness.compare.benchmark import modes_of
from fencepost.harness.compare.comparison import Comparison
from fencepost.harness.compare.published import growth_us

MODE_NAMES = {"zk": "ZooKeeper", "kraft": "KRaft", "migration": "migration"}


class Column(NamedTuple):
    """A figure of a measurement: short, for the head of a column, and in words. since: the figure from which its growth
    is counted, for what comes before it is a time-out that does not grow. scatter_us: so much the mean of the trials
    still depends on the moments at which heartbeats and retries happen to fall."""

    figure: str
    head: str
    words: str
    since: str | None
    scatter_us: int


class Table(NamedTuple):
    """How a measurement is shown. headline: the figure that is plotted."""

    title: str
    columns: tuple[Column, ...]
    headline: str


TABLES: dict[str, Table] = {
    "failover": Table(
        "the active controller, a broker too, is killed", (
            Column("elected", "elected", "another controller elected", None, 2_000_000),
            Column("first_change", "first change", "the first change of metadata acknowledged", "elected", 200_000),
            Column("last_writable", "writable", "the last of its partitions writable again", "elected", 200_000)),
        "first_change"),
    "topic-create": Table(
        "a topic of ten partitions is created, and deleted", (
            Column("create", "created", "created", None, 1_000), Column("delete", "deleted", "deleted", None, 1_000)),
        "create"),
    "broker-crash": Table(
        "a broker is killed", (
            Column("detected", "detected", "its death detected", None, 2_000_000),
            Column("recovered", "writable", "the last of its partitions writable again", "detected", 20_000)),
        "recovered"),
    "controlled-shutdown": Table(
        "a broker is asked to end", (
            Column("moved", "moved", "its last leadership moved", None, 20_000),
            Column("ended", "ended", "ended", None, 1_000_000)),
        "ended"),
    "migration": Table(
        "the cluster moves from ZooKeeper to KRaft; its operator loses no time", (
            Column("enable", "enable", "every broker is registered with the quorum", None, 1_000_000),
            Column("take-over", "take-over", "the quorum has taken over", None, 100_000),
            Column("restart", "restart", "every broker is back in KRaft mode", None, 1_000_000),
            Column("total", "total", "the migration is over", None, 2_000_000),
            Column("frozen", "frozen", "metadata can be changed again", None, 100_000),
            Column("leaderless", "no leader", "each partition has a leader again", None, 100_000)),
        "total"),
}


def growth_lines(comparison: Comparison, what: str) -> list[str]:
    """For each figure that can grow: what a thousand partitions more add, in either mode."""
    lines = []
    for column in TABLES[what].columns:
        slopes = [growth_us(comparison, what, mode, column.figure, column.since) for mode in modes_of(what)]
        is_timeout = any(other.since == column.figure for other in TABLES[what].columns)
        if not is_timeout and None not in slopes:
            since = f", once {column.since}" if column.since else ""
            span = comparison.order.partitions[-1] - comparison.order.partitions[0]
            told = ", ".join(
                f"{MODE_NAMES[mode]} {_more(slope, span, column.scatter_us)}"
                for mode, slope in zip(modes_of(what), slopes, strict=True) if slope is not None)
            lines.append(f"1,000 partitions more{since}, until {column.words}: {told}")
    return lines


def _more(us_per_partition: float, span: int, scatter_us: int) -> str:
    """What a thousand partitions add: as many milliseconds as one adds microseconds."""
    if abs(us_per_partition * span) < scatter_us or abs(us_per_partition) < 0.05:
        return "nothing beyond the scatter"
    return f"{us_per_partition:+,.1f} ms"
