"""Measure each step of a migration from ZooKeeper to KRaft, and the worst effect of one crash during it.

The steps are timed without faults. Up to `MOST_MEASURED` partitions, the simulated cluster is as large as the user's.
Above that, times are extrapolated linearly from two smaller clusters.

Then one node of each role crashes as each step begins, each in a copy of the cluster, while the operator waits. These
runs use a small cluster, because timeouts determine the downtime.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from fencepost.harness.runtime.forking import CAN_FORK, run_in_fork
from fencepost.harness.runtime.pool import MakePool, Pool
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.compare import assumptions
from fencepost.harness.tools.advice.compare.migration import STEPS, BenchmarkCluster, Migration, time_migration
from fencepost.harness.tools.advice.compare.published import MAX_EXTRAPOLATION
from fencepost.histories.errors import FencepostError

MOST_MEASURED = 1_000
_FEW = 100
#: The number of partitions in the runs with a crash.
_CRASH_PARTITIONS = 20
#: The minimum time for which the cluster is observed after a crash.
_MIN_OBSERVATION_US = 5_000_000
CONTROLLER = "the active controller"


class CrashEffect(NamedTuple):
    """The effect of a node that crashes as a step begins. The field names are those of the JSON output.

    who: the node's role.
    leaderless_us: the longest time for which a partition had no leader.
    frozen_us: the time for which metadata could not change.
    until_back: the outage lasts until the node is back.
    """

    who: str
    leaderless_us: int
    frozen_us: int
    until_back: bool

    @property
    def downtime_us(self) -> int:
        """The longer of the two downtimes."""
        return max(self.leaderless_us, self.frozen_us)


@dataclass(frozen=True, slots=True)
class MigrationAdvice:
    """The answer of `advise --migration`.

    measured: the numbers of partitions that were simulated.
    figures_us: as in `Migration.figures_us`.
    crashes: the effects of a crash at each step, the worst first.
    """

    partitions: int
    topics: int
    measured: tuple[int, ...]
    figures_us: dict[str, int]
    crashes: dict[str, tuple[CrashEffect, ...]]


class _Item(NamedTuple):
    """A worker's task: time a whole migration, or crash nodes at every step of one."""

    benchmark: BenchmarkCluster
    has_crashes: bool


def benchmark_cluster(cluster: RunSpec, partitions: int, topics: int) -> BenchmarkCluster:
    """Return the user's cluster with the assumed costs of work. Raises InputError for invalid settings."""
    config, kafka, zookeeper = config_of(cluster), assumptions.kafka_config(), assumptions.zookeeper_config()
    return BenchmarkCluster(
        replace(cluster.shape, clients=0),
        replace(
            config.kafka,
            partition_metadata_work_us=kafka.partition_metadata_work_us,
            replica_role_work_us=kafka.replica_role_work_us,
            controller_znode_work_us=kafka.controller_znode_work_us,
        ),
        replace(
            config.zookeeper,
            read_work_us=zookeeper.read_work_us,
            child_work_us=zookeeper.child_work_us,
            write_work_us=zookeeper.write_work_us,
        ),
        partitions,
        topics,
        cluster.seed,
    )


def advise_migration(
    benchmark: BenchmarkCluster, jobs: int, watch: ProgressListener = NO_PROGRESS, make_pool: MakePool = Pool
) -> MigrationAdvice:
    """Time a migration, and crash nodes during it. Raises FencepostError if a migration does not finish."""
    sizes = sizes_for(benchmark.partitions)
    crashing = _Item(_of_size(benchmark, min(_CRASH_PARTITIONS, benchmark.partitions)), True)
    items = [crashing, *(_Item(_of_size(benchmark, size), False) for size in reversed(sizes))]
    found: dict[_Item, Any] = {}
    watch.begin("migrating", "migrations", len(items))
    for outcome in make_pool(jobs, _work).run(iter(items)):
        if outcome.error is not None:
            raise outcome.error
        if outcome.death is not None:
            raise FencepostError(f"advise: a migrating process died ({outcome.death}); --jobs 1 needs less memory")
        found[outcome.item] = outcome.value
        watch.at(len(found))
    timings = [found[item] for item in reversed(items[1:])]
    figures = extrapolate(sizes, timings, benchmark.partitions)
    return MigrationAdvice(benchmark.partitions, benchmark.topics, sizes, figures, found[crashing])


def sizes_for(partitions: int) -> tuple[int, ...]:
    """The numbers of partitions to measure, ascending."""
    if partitions <= MOST_MEASURED:
        return (partitions,)
    return (_FEW, max(MOST_MEASURED, -(-partitions // MAX_EXTRAPOLATION)))


def extrapolate(sizes: Sequence[int], timings: Sequence[dict[str, int]], partitions: int) -> dict[str, int]:
    """Extrapolate the times for `partitions` linearly from the smallest and the largest measured size."""
    first, last = timings[0], timings[-1]
    if sizes[-1] == partitions:
        return last
    times = (partitions - sizes[0]) / (sizes[-1] - sizes[0])
    return {name: max(last[name], round(first[name] + (last[name] - first[name]) * times)) for name in first}


def _of_size(benchmark: BenchmarkCluster, partitions: int) -> BenchmarkCluster:
    """Return the cluster with fewer partitions, and proportionally fewer topics."""
    topics = max(1, benchmark.topics * partitions // benchmark.partitions)
    return replace(benchmark, partitions=partitions, topics=topics)


def _work(item: _Item) -> Any:
    return crashes_at_each_step(item.benchmark) if item.has_crashes else time_migration(item.benchmark)


def crashes_at_each_step(benchmark: BenchmarkCluster) -> dict[str, tuple[CrashEffect, ...]]:
    """Return the effects of each crash by step, the worst first. Raises FencepostError if a migration is stuck."""
    migration, found = Migration(benchmark), {}
    for step in STEPS:
        _run_to(migration, step)
        crashes = [
            run_in_fork(_crash, migration, benchmark, who)
            if CAN_FORK
            else _crash(_run_to(Migration(benchmark), step), benchmark, who)
            for who in _victims(migration)
        ]
        found[step] = tuple(sorted(crashes, key=lambda crash: crash.downtime_us, reverse=True))
    return found


def _run_to(migration: Migration, step: str) -> Migration:
    """Run until the step has just begun; for the takeover, until /controller is claimed."""
    migration.run_to(step)
    if step == "take-over":
        migration.run_to_claim()
    return migration


def _victims(migration: Migration) -> dict[str, int]:
    """Return role -> the node to crash: each node once, and the other broker that leads the most partitions."""
    roles, found = migration.cluster.roles(), dict[str, int]()
    for who, role in (
        (CONTROLLER, "active-controller"),
        ("the quorum's leader", "raft-leader"),
        ("ZooKeeper's leader", "zookeeper-leader"),
    ):
        node = next(iter(roles[role]), None)
        if node is not None and node not in found.values():
            found[who] = node
    others = [broker for broker in migration.cluster.brokers if broker not in found.values()]
    return {**found, **({"a broker": max(others, key=migration.led_by)} if others else {})}


def _crash(migration: Migration, benchmark: BenchmarkCluster, who: str) -> CrashEffect:
    """Crash the node with the role `who`, and measure the downtime for up to three session timeouts."""
    migration.kill(_victims(migration)[who], who == CONTROLLER)
    session_us = max(benchmark.kafka.zookeeper_session_timeout_us, benchmark.kafka.broker_session_timeout_us)
    migration.sleep(_MIN_OBSERVATION_US)
    every_us = _MIN_OBSERVATION_US // 10
    checks = -(-(3 * session_us - _MIN_OBSERVATION_US) // every_us)
    migration.wait_until(lambda: not migration.has_outage, checks * every_us, every_us)
    return CrashEffect(who, migration.leaderless(), migration.frozen(), migration.has_outage)
