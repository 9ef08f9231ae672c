"""Published figures for ZooKeeper and KRaft, and the corresponding results of a comparison.

`fencepost compare` times events such as a failover in simulated clusters of several sizes. Below each table it prints
the `CLAIMS` about that event, so that the reader can check the simulation. The published clusters are mostly larger
than the simulated ones, so our results are extrapolated along a straight line.

`comparison.figures(what, mode, partitions)` gives the durations of one measurement by name, in microseconds. For
"failover", `elected` is the time until there is a new controller, and `first_change` until it has created a topic.
"""

from collections.abc import Callable
from typing import NamedTuple

from fencepost.harness.tools.advice.compare.benchmark import MODES
from fencepost.harness.tools.advice.compare.comparison import ClusterComparison
from fencepost.histories.modes import Mode
from fencepost.histories.text.durations import measured_duration

#: Results are extrapolated to at most this multiple of the largest measured number of partitions.
MAX_EXTRAPOLATION = 20


class PublishedFigure(NamedTuple):
    """A published figure.

    what: the measurement that it concerns.
    source: where it was published.
    here: returns the comparison's corresponding result, or None if it has too few partitions.
    """

    what: str
    says: str
    source: str
    here: Callable[[ClusterComparison], str | None]


def growth_us(comparison: ClusterComparison, what: str, mode: Mode, figure: str, since: str | None) -> float | None:
    """Return the microseconds per additional partition: the slope between the smallest and the largest cluster.

    since: an earlier figure of the measurement from which time is counted; None for its start.
    Returns None if only one number of partitions was measured.
    """
    fewest, most = comparison.config.partitions[0], comparison.config.partitions[-1]
    if fewest == most:
        return None
    first, last = (
        figures[figure] - (figures[since] if since else 0)
        for figures in (comparison.figures(what, mode, fewest), comparison.figures(what, mode, most))
    )
    return (last - first) / (most - fewest)


def extrapolated_us(
    comparison: ClusterComparison, what: str, mode: Mode, figure: str, since: str | None, partitions: int
) -> float | None:
    """Extrapolate a figure to a number of partitions, with the slope of `growth_us`. None if that is too far."""
    slope_us = growth_us(comparison, what, mode, figure, since)
    fewest, most = comparison.config.partitions[0], comparison.config.partitions[-1]
    if slope_us is None or partitions > MAX_EXTRAPOLATION * most:
        return None
    figures = comparison.figures(what, mode, fewest)
    return figures[figure] + slope_us * (partitions - fewest)


def _reload(comparison: ClusterComparison) -> str | None:
    reload_us = extrapolated_us(comparison, "failover", "zk", "reload", None, 100_000)
    changed_us = growth_us(comparison, "failover", "zk", "first_change", "elected")
    if reload_us is None or changed_us is None:
        return None
    return (
        f"extrapolated: {measured_duration(reload_us)} with all brokers up; "
        f"{measured_duration(100_000 * changed_us)} if the controller's broker also died and its partitions "
        "need new leaders"
    )


def _instantaneous(comparison: ClusterComparison) -> str | None:
    fewest, most = (
        comparison.figures("failover", "kraft", partitions)["first_change"]
        for partitions in (comparison.config.partitions[0], comparison.config.partitions[-1])
    )
    return (
        f"{measured_duration(fewest)} to the first change with {comparison.config.partitions[0]:,} partitions, "
        f"{measured_duration(most)} with {comparison.config.partitions[-1]:,}"
    )


def _two_million(what: str, figure: str, since: str | None) -> Callable[[ClusterComparison], str | None]:
    def here(comparison: ClusterComparison) -> str | None:
        on_zookeeper, on_quorum = (extrapolated_us(comparison, what, mode, figure, since, 2_000_000) for mode in MODES)
        if on_zookeeper is None or on_quorum is None:
            return None
        return (
            f"extrapolated: {measured_duration(on_zookeeper)} against {measured_duration(on_quorum)}, "
            f"{on_zookeeper / on_quorum:.1f} times as long"
        )

    return here


def _ten_thousand_replicas(comparison: ClusterComparison) -> str | None:
    """Return the extrapolated time of a controlled shutdown with 10,000 replicas in ZooKeeper mode, as text.

    25,000 partitions with two replicas are 10,000 on each of five brokers.
    """
    total_us = extrapolated_us(comparison, "controlled-shutdown", "zk", "ended", None, 25_000)
    return None if total_us is None else f"extrapolated: {measured_duration(total_us)} at 25,000 partitions"


def _creation(comparison: ClusterComparison) -> str | None:
    most = comparison.config.partitions[-1]
    created = [comparison.figures("topic-create", mode, most)["create"] for mode in MODES]
    return (
        f"{measured_duration(created[0])} against {measured_duration(created[1])} "
        f"for ten more partitions in a cluster with {most:,}"
    )


CLAIMS = (
    PublishedFigure(
        "failover",
        "a new controller reloads the state of 100,000 partitions in 28 s (Kafka 1.0.0), 14 s (1.1.0)",
        "Rao, Apache Kafka Supports 200K Partitions Per Cluster (Confluent, 2018)",
        _reload,
    ),
    PublishedFigure(
        "failover",
        "with KRaft a failover is nearly instantaneous",
        "Confluent's documentation of KRaft",
        _instantaneous,
    ),
    PublishedFigure(
        "topic-create",
        "with KRaft partitions are created faster, and more of them",
        "Instaclustr, on Kafka with millions of partitions",
        _creation,
    ),
    PublishedFigure(
        "broker-crash",
        "recovery from an uncontrolled shutdown with 2,000,000 partitions: 503 s against 37 s, 13.6 times as long",
        "Confluent, A First Glimpse of a Kafka Without ZooKeeper (2020)",
        _two_million("broker-crash", "recovered", "detected"),
    ),
    PublishedFigure(
        "controlled-shutdown",
        "with 2,000,000 partitions: 135 s against 32 s, 4.2 times as long",
        "Confluent, A First Glimpse of a Kafka Without ZooKeeper (2020)",
        _two_million("controlled-shutdown", "ended", None),
    ),
    PublishedFigure(
        "controlled-shutdown",
        "of a broker with 10,000 of 50,000 replicas: 6.5 min (Kafka 1.0.0), 3 s (1.1.0)",
        "Rao, Apache Kafka Supports 200K Partitions Per Cluster (Confluent, 2018)",
        _ten_thousand_replicas,
    ),
)
