"""What a migration from ZooKeeper to KRaft takes, step by step, and what strikes worst at each.

The user's cluster migrates undisturbed. Then, as each step begins, one node that matters dies, each in a copy of the
cluster, and the operator waits. Up to `MOST_MEASURED` partitions the cluster has as many as the user's; a larger one is
told by a straight line through two smaller ones. Strikes hit a small cluster: what they take are time-outs.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from fencepost.harness.compare import assumptions
from fencepost.harness.compare.forking import CAN_FORK, run_in_fork
from fencepost.harness.compare.migration import STEPS, BenchmarkCluster, Migration, time_migration
from fencepost.harness.compare.published import MAX_EXTRAPOLATION
from fencepost.harness.runtime.pool import Pool
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.histories.errors import FencepostError

MOST_MEASURED = 1_000
_FEW = 100
#: How many partitions a cluster has that is struck.
_STRUCK = 20
#: A strike is watched for at least so long.
_LEAST_US = 5_000_000
CONTROLLER = "the active controller"


class Strike(NamedTuple):
    """A node dies as a step begins. who: its role. leaderless_us, frozen_us: as of `Migration`.

    until_back: something is away for as long as the node is.
    """

    who: str
    leaderless_us: int
    frozen_us: int
    until_back: bool

    @property
    def harm_us(self) -> int:
        """The longest time that something was away."""
        return max(self.leaderless_us, self.frozen_us)


@dataclass(frozen=True, slots=True)
class MigrationAdvice:
    """The answer. figures_us: see `Migration.figures_us`. measured: with how many partitions.

    strikes: by step, the worst first.
    """

    partitions: int
    topics: int
    measured: tuple[int, ...]
    figures_us: dict[str, int]
    strikes: dict[str, tuple[Strike, ...]]


class _Item(NamedTuple):
    """A process's work: time a whole migration, or strike one at every step."""

    plant: BenchmarkCluster
    is_struck: bool


def plant_of(cluster: RunSpec, partitions: int, topics: int) -> BenchmarkCluster:
    """The user's cluster, with what work is assumed to take. Raises InputError where its settings cannot be."""
    config, kafka, zookeeper = config_of(cluster), assumptions.kafka_config(), assumptions.zookeeper_config()
    return BenchmarkCluster(
        replace(cluster.shape, clients=0),
        replace(
            config.kafka, partition_metadata_work_us=kafka.partition_metadata_work_us,
            replica_role_work_us=kafka.replica_role_work_us, controller_znode_work_us=kafka.controller_znode_work_us),
        replace(
            config.zookeeper, read_work_us=zookeeper.read_work_us, child_work_us=zookeeper.child_work_us,
            write_work_us=zookeeper.write_work_us),
        partitions, topics, cluster.seed)


def advise_migration(plant: BenchmarkCluster, jobs: int, watch: ProgressListener = NO_PROGRESS) -> MigrationAdvice:
    """Migrate a cluster, and strike it. Raises FencepostError when a migration does not end."""
    sizes = sizes_for(plant.partitions)
    struck = _Item(_of_size(plant, min(_STRUCK, plant.partitions)), True)
    items = [struck, *(_Item(_of_size(plant, size), False) for size in reversed(sizes))]
    found: dict[_Item, Any] = {}
    watch.begin("migrating", "migrations", len(items))
    for outcome in Pool(jobs, _work).run(iter(items)):
        if outcome.error is not None:
            raise outcome.error
        if outcome.death is not None:
            raise FencepostError(f"advise: a migrating process died ({outcome.death}); --jobs 1 needs less memory")
        found[outcome.item] = outcome.value
        watch.at(len(found))
    timings = [found[item] for item in reversed(items[1:])]
    figures = on_a_line(sizes, timings, plant.partitions)
    return MigrationAdvice(plant.partitions, plant.topics, sizes, figures, found[struck])


def sizes_for(partitions: int) -> tuple[int, ...]:
    """The numbers of partitions to measure, ascending."""
    if partitions <= MOST_MEASURED:
        return (partitions,)
    return (_FEW, max(MOST_MEASURED, -(-partitions // MAX_EXTRAPOLATION)))


def on_a_line(sizes: Sequence[int], timings: Sequence[dict[str, int]], partitions: int) -> dict[str, int]:
    """What so many partitions take, by what the fewest and the most have taken."""
    first, last = timings[0], timings[-1]
    if sizes[-1] == partitions:
        return last
    times = (partitions - sizes[0]) / (sizes[-1] - sizes[0])
    return {name: max(last[name], round(first[name] + (last[name] - first[name]) * times)) for name in first}


def _of_size(plant: BenchmarkCluster, partitions: int) -> BenchmarkCluster:
    """The same with fewer partitions, on as many fewer topics."""
    return replace(plant, partitions=partitions, topics=max(1, plant.topics * partitions // plant.partitions))


def _work(item: _Item) -> Any:
    """A process's task."""
    return strikes_at_each_step(item.plant) if item.is_struck else time_migration(item.plant)


def strikes_at_each_step(plant: BenchmarkCluster) -> dict[str, tuple[Strike, ...]]:
    """By step, the worst first. Raises FencepostError when a migration does not get on."""
    migration, found = Migration(plant), {}
    for step in STEPS:
        _run_to(migration, step)
        strikes = [
            run_in_fork(_strike, migration, plant, who) if CAN_FORK else _strike(
                _run_to(Migration(plant), step), plant, who) for who in _victims(migration)]
        found[step] = tuple(sorted(strikes, key=lambda strike: strike.harm_us, reverse=True))
    return found


def _run_to(migration: Migration, step: str) -> Migration:
    """The step has just begun; /controller has been claimed if that is part of it."""
    migration.run_to(step)
    if step == "take-over":
        migration.run_to_claim()
    return migration


def _victims(migration: Migration) -> dict[str, int]:
    """Role -> node: each node once, and of the other brokers the one that leads most."""
    roles, found = migration.cluster.roles(), dict[str, int]()
    for who, role in ((CONTROLLER, "active-controller"), ("the quorum's leader", "raft-leader"),
                      ("ZooKeeper's leader", "zookeeper-leader")):
        node = next(iter(roles[role]), None)
        if node is not None and node not in found.values():
            found[who] = node
    others = [broker for broker in migration.cluster.brokers if broker not in found.values()]
    return {**found, **({"a broker": max(others, key=migration.led_by)} if others else {})}


def _strike(migration: Migration, plant: BenchmarkCluster, who: str) -> Strike:
    """What is away if that node dies now, until nothing is, or everybody must have noticed."""
    migration.kill(_victims(migration)[who], who == CONTROLLER)
    session_us = max(plant.kafka.zookeeper_session_timeout_us, plant.kafka.broker_session_timeout_us)
    ends_us = migration.cluster.now_us + 3 * session_us
    migration.run(_LEAST_US)
    while migration.has_outage and migration.cluster.now_us < ends_us:
        migration.run(_LEAST_US // 10)
    return Strike(who, migration.leaderless(), migration.frozen(), migration.has_outage)
