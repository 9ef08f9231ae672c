"""`advise` against Kafka's documented guarantees, over a grid of replicas, minimum, acks, unclean election and racks.

The guarantees are from Kafka's manual: "Replication" and "Availability and Durability Guarantees" in the design
chapter, and the descriptions of acks, min.insync.replicas and unclean.leader.election.enable. They are written here as
arithmetic on counts of replicas, without any code of `advise`. Where the manual promises nothing, nothing is expected.

CI runs a slice of the grid, `make soak` a larger one, and `make soak-all` all of it.
"""

from functools import cache
from itertools import product
from math import ceil
from typing import Any, NamedTuple

import pytest
from suite.examples_budget import IS_SOAK, spread

from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.answer.data import rows_data
from fencepost.harness.tools.advice.cluster.layout import layout_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.failures.scenarios import scenarios
from fencepost.harness.tools.advice.failures.simulator import Simulator, work
from fencepost.model.configuration.effective import SHORTENED, SHORTENED_BY
from fencepost.model.configuration.shape import Shape

BROKERS = 6
KEPT, COPY_LEFT, NO_COPY = "kept", "lost-copy-left", "lost-no-copy"
WORSE = (KEPT, COPY_LEFT, "lost-metadata", NO_COPY)


class Cluster(NamedTuple):
    """Six brokers, and three dedicated controllers or ZooKeeper servers. __consumer_offsets has three replicas."""

    mode: str
    replicas: int
    minimum: int
    acks: str
    unclean: bool
    racks: int

    def __str__(self) -> str:
        return "-".join(f"{name}={value}" for name, value in self._asdict().items())


GRID = [
    Cluster(mode, replicas, minimum, acks, unclean, racks)
    for mode, replicas, minimum, acks, unclean, racks in (
        product(("kraft", "zk"), (1, 2, 3), (1, 2, 3), ("0", "1", "all"), (True, False), (0, 2, 3))
    )
    if minimum <= replicas
]
SLICE = [
    Cluster("kraft", 3, 1, "all", False, 0),
    Cluster("kraft", 3, 2, "all", False, 0),
    Cluster("kraft", 3, 2, "1", False, 0),
    Cluster("zk", 2, 1, "all", True, 0),
    Cluster("zk", 1, 1, "0", False, 0),
    Cluster("kraft", 3, 2, "all", False, 3),
    Cluster("zk", 3, 2, "all", False, 2),
]
CLUSTERS = list(dict.fromkeys([*SLICE, *spread(5, GRID)])) if IS_SOAK else SLICE


# --- what Kafka documents -----------------------------------------------------------------------------------------


class Failure(NamedTuple):
    """down: replicas that were stopped before. failing: replicas that then fail. destroys: nothing, cache, disk."""

    down: int
    failing: int
    destroys: str


def failures(cluster: Cluster) -> dict[str, Failure]:
    """What each row does to one partition, at worst."""
    if cluster.racks:
        in_rack = ceil(cluster.replicas / cluster.racks)
        return {
            "rack": Failure(0, in_rack, "cache"),
            "rack-disks": Failure(0, in_rack, "disk"),
            "rack-during-maintenance": Failure(1, in_rack, "cache"),
            "rack-disks-maintenance": Failure(1, in_rack, "disk"),
        }
    return {
        "broker": Failure(0, 1, "nothing"),
        "isolation": Failure(0, 1, "nothing"),
        "full-disk": Failure(0, 1, "nothing"),
        "power": Failure(0, 1, "cache"),
        "disk": Failure(0, 1, "disk"),
        "crash-during-maintenance": Failure(1, 1, "nothing"),
        "power-during-maintenance": Failure(1, 1, "cache"),
        "disk-during-maintenance": Failure(1, 1, "disk"),
        "two-nodes": Failure(0, 2, "nothing"),
        "two-nodes-power": Failure(0, 2, "cache"),
        "crash-several-down": Failure(2, 1, "nothing"),
        "power-several-down": Failure(2, 1, "cache"),
        "disk-several-down": Failure(2, 1, "disk"),
        "power-everywhere": Failure(0, 3, "cache"),
    }


def documented_records(cluster: Cluster, failure: Failure) -> set[str]:
    """What may become of acknowledged records."""
    in_sync = max(1, cluster.replicas - failure.down)
    alive = in_sync - failure.failing
    if cluster.acks != "all":
        # The leader answers alone. If it fails before a follower has the record, the record is lost.
        if failure.destroys != "nothing":
            return {NO_COPY}
        return {COPY_LEFT} if alive > 0 else {KEPT} if not cluster.unclean and in_sync == 1 else {KEPT, COPY_LEFT}
    if alive > 0:
        # A committed record is not lost as long as one in-sync replica stays alive.
        return {KEPT}
    if failure.destroys == "nothing":
        # Without unclean elections, the partition waits for a replica that was in sync.
        return {KEPT, COPY_LEFT} if cluster.unclean else {KEPT}
    if in_sync >= cluster.minimum:
        # Records were acknowledged by the failing replicas alone, and Kafka does not fsync before it answers.
        return {NO_COPY}
    # Below the minimum nothing is acknowledged, so a stopped replica has every acknowledged record.
    return {KEPT, COPY_LEFT}


def documented_writable(cluster: Cluster, failure: Failure) -> bool:
    """Whether writes resume while the nodes are down: the minimum counts only for acks=all."""
    return cluster.replicas - failure.down - failure.failing >= (cluster.minimum if cluster.acks == "all" else 1)


def is_stricter(one: Cluster, other: Cluster) -> bool:
    """Whether one differs from the other in one setting, towards durability. More replicas count only with acks=all
    and clean elections, because otherwise they add leaders that may lack a record."""
    more_replicas = one.replicas > other.replicas and one.acks == "all" and not one.unclean
    # A rack that holds the minimum of replicas can acknowledge alone. With two racks and a minimum of two, three
    # replicas can lose a record with one rack while the other is under maintenance; two refuse the write.
    more_replicas = more_replicas and not (
        one.racks and ceil(other.replicas / one.racks) < one.minimum <= ceil(one.replicas / one.racks)
    )
    return any(
        is_safer and one._replace(**{name: getattr(other, name)}) == other
        for name, is_safer in (
            ("replicas", more_replicas),
            ("minimum", one.minimum > other.minimum),
            ("unclean", one.unclean < other.unclean),
            ("acks", ("0", "1", "all").index(one.acks) > ("0", "1", "all").index(other.acks)),
            ("racks", one.racks > other.racks > 0),
        )
    )


# --- what advise answers ------------------------------------------------------------------------------------------


@cache
def answer(cluster: Cluster, only_key: bool = True, combined: bool = False) -> dict[str, dict[str, Any]]:
    """The rows by name, as in `--json`. With racks only the rows of racks, because the others are the same."""
    racks = tuple(f"zone-{broker % cluster.racks}" for broker in range(BROKERS)) if cluster.racks else ()
    subject = AdviceSubject(
        RunSpec(
            0,
            cluster.mode,
            SHORTENED,
            Shape(brokers=BROKERS, racks=racks, combined=combined),
            excuses=False,
            producer_properties={"acks": cluster.acks},
            properties={
                "default.replication.factor": str(cluster.replicas),
                "min.insync.replicas": str(cluster.minimum),
                "unclean.leader.election.enable": str(cluster.unclean).lower(),
            },
        )
    )
    cases = {
        name: listed
        for name, listed in scenarios(layout_of(subject), only_key).items()
        if name.startswith("rack") == bool(racks)
    }
    table = Simulator(Workers(work), NO_PROGRESS).table(subject, cases, "")
    return {row["name"]: row for row in rows_data(table, SHORTENED_BY)}


@pytest.mark.parametrize("cluster", CLUSTERS, ids=str)
def test_the_table_agrees_with_kafkas_guarantees(cluster: Cluster) -> None:
    rows = answer(cluster)
    assert {name: row["evidence"]["gaps"] for name, row in rows.items() if row["evidence"]["gaps"]} == {}
    for name, failure in failures(cluster).items():
        assert rows[name]["records"] in documented_records(cluster, failure), name
        writes = rows[name]["writes"]
        assert writes["resumes"] == ("by-itself" if documented_writable(cluster, failure) else "after-repair"), name
        assert not rows[name]["duplicates"] or cluster.acks == "1", "idempotent, or never retried"
    if cluster.racks:
        return
    for name in ("broker", "power", "disk"):
        assert rows[name]["offsets"] == KEPT, "commits always wait for the in-sync replicas"
    # A dead leader is replaced after its session: 9 s in KRaft mode, 18 s with ZooKeeper.
    session_s = {"kraft": 9, "zk": 18}[cluster.mode]
    assert rows["power"]["writes"]["seconds"] is None or session_s / 2 < rows["power"]["writes"]["seconds"] < (
        2 * session_s
    )
    rolling = rows["rolling-restart"]
    assert (rolling["writes"]["resumes"] == "by-itself") == documented_writable(cluster, Failure(0, 1, "nothing"))
    if cluster.acks == "all":
        assert rolling["records"] == KEPT
        first_back_is_behind = cluster.unclean and cluster.replicas > cluster.minimum
        assert rows["full-restart"]["records"] == (COPY_LEFT if first_back_is_behind else KEPT)
        disks = Failure(0, 2, "disk")
        assert rows["two-nodes-disk"]["records"] in documented_records(cluster, disks) | {"lost-metadata"}
    if cluster.mode == "kraft":
        for name in ("controller", "controller-disk"):
            assert (rows[name]["records"], rows[name]["writes"]["resumes"]) == (KEPT, "by-itself"), "a majority is left"


def test_a_stricter_setting_never_gets_a_worse_answer_about_data() -> None:
    pairs = [(one, other) for one, other in product(CLUSTERS, repeat=2) if is_stricter(one, other)]
    assert pairs
    assert [
        (str(one), str(other), name, what)
        for one, other in pairs
        for name, row in answer(one).items()
        for what in ("records", "offsets")
        if WORSE.index(row[what]) > WORSE.index(answer(other)[name][what])
    ] == []


def test_a_minimum_of_two_is_visibly_better_than_one() -> None:
    one, two = (answer(Cluster("kraft", 3, minimum, "all", False, 0)) for minimum in (1, 2))
    assert [rows["power-several-down"]["records"] for rows in (one, two)] == [NO_COPY, KEPT]
    assert [rows["disk-several-down"]["records"] for rows in (one, two)] == [NO_COPY, COPY_LEFT]


@pytest.mark.parametrize(
    ("cluster", "combined"),
    [
        (Cluster("zk", 3, 2, "all", False, 2), False),
        *(
            (cluster, combined)
            for cluster in spread(1, SLICE[:-1])
            for combined in (False, True)
            if IS_SOAK and not (combined and cluster.mode == "zk")
        ),
    ],
    ids=str,
)
@pytest.mark.soak
def test_the_key_scenarios_have_the_worst_outcome_of_all(cluster: Cluster, combined: bool) -> None:
    """The grid, the changes and further groups of topics run only these."""
    key, every = (
        {
            name: (row["records"], row["offsets"], row["writes"]["resumes"], row["groups"]["resumes"])
            for name, row in rows.items()
        }
        for rows in (answer(cluster, True, True) if combined else answer(cluster), answer(cluster, False, combined))
    )
    assert key == every
