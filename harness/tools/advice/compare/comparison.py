"""Runs the requested measurements in both modes, for each number of partitions.

One process handles one mode and one number of partitions. It starts the cluster once and forks for each measurement, so
measurements cannot affect each other. The results depend only on the seed.

The length of a failover depends on when it starts: a session expires later after a recent heartbeat, and an election
may split. So each measurement is repeated at several offsets within the cluster's periods, and the mean is reported.
Large clusters get fewer repetitions.
"""

import gc
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.harness.runtime.forking import CAN_FORK, run_in_fork
from fencepost.harness.runtime.pool import Pool, report
from fencepost.harness.tools.advice.compare.benchmark import MIGRATION, MODES, Benchmark, modes_of
from fencepost.harness.tools.advice.compare.measurements import MEASUREMENTS, Figures
from fencepost.harness.tools.advice.compare.migration import standard_cluster, time_migration
from fencepost.histories.errors import FencepostError
from fencepost.histories.modes import Mode
from fencepost.model.configuration.known import RELEASE_OF_MODE
from fencepost.model.configuration.releases import Release

#: The offset between repetitions. Five of them cover the 6 s between a ZooKeeper client's pings, and spread evenly over
#: the 2 s between heartbeats and between ticks.
STAGGER_US = 1_200_000
REPETITIONS = 5
#: Above this number of partitions there are fewer repetitions.
MANY_PARTITIONS = 20_000
REPETITIONS_IF_LARGE = {"zk": 1, "kraft": 3}


@dataclass(frozen=True, slots=True)
class ComparisonConfig:
    """What `fencepost compare` is to measure.

    partitions: in ascending order.
    what: the names of the measurements.
    jobs: the number of processes.
    release: that of the KRaft cluster; None for the model's own defaults.
    """

    partitions: tuple[int, ...]
    what: tuple[str, ...]
    seed: int
    jobs: int
    release: Release | None = None

    @property
    def releases(self) -> dict[Mode, str]:
        """The name of the release of each mode."""
        return {"zk": RELEASE_OF_MODE["zk"], "kraft": self.release.name if self.release else RELEASE_OF_MODE["kraft"]}


class WorkItem(NamedTuple):
    """The work of one process: one cluster."""

    mode: Mode
    partitions: int
    what: tuple[str, ...]
    seed: int
    release: Release | None = None


class Measured(NamedTuple):
    """The results of one measurement, for one mode and number of partitions.

    repetitions: the figures of each repetition, in virtual microseconds (see `measurements`).
    """

    what: str
    mode: Mode
    partitions: int
    repetitions: tuple[Figures, ...]

    @property
    def figures_us(self) -> Figures:
        """The mean of each figure."""
        return {
            name: sum(repetition[name] for repetition in self.repetitions) // len(self.repetitions)
            for name in self.repetitions[0]
        }


@dataclass(slots=True)
class ClusterComparison:
    """A running or finished comparison.

    started, ended: monotonic wall-clock seconds.
    """

    config: ComparisonConfig
    measured: list[Measured] = field(default_factory=list)
    started: float = 0.0
    ended: float = 0.0

    def figures(self, what: str, mode: Mode, partitions: int) -> Figures:
        """Return the mean figures of one measurement."""
        return next(
            each.figures_us
            for each in self.measured
            if (each.what, each.mode, each.partitions) == (what, mode, partitions)
        )

    def work(self) -> tuple[int, int]:
        """Return the progress as (done, total), in partitions measured."""
        done = sum(each.partitions for each in self.measured)
        return done, sum(self.config.partitions) * sum(len(modes_of(what)) for what in self.config.what)


def compare(config: ComparisonConfig, progress: Callable[[ClusterComparison], None]) -> ClusterComparison:
    """Run all measurements, and call `progress` after each. Raises FencepostError if one fails."""
    comparison = ClusterComparison(config, started=time.monotonic())
    outcomes = Pool(config.jobs, measure).run(_items(config))
    try:
        for outcome in outcomes:
            if outcome.error is not None:
                raise outcome.error
            if outcome.death is not None:
                raise FencepostError(
                    f"compare: the process for {outcome.item.mode} with {outcome.item.partitions} partitions died "
                    f"({outcome.death}); fewer partitions or --jobs 1 need less memory"
                )
            if outcome.is_part:
                comparison.measured.append(outcome.value)
                progress(comparison)
    finally:
        outcomes.close()  # type: ignore[attr-defined]
    comparison.measured.sort(
        key=lambda each: (config.what.index(each.what), modes_of(each.what).index(each.mode), each.partitions)
    )
    comparison.ended = time.monotonic()
    return comparison


def _items(config: ComparisonConfig) -> Iterator[WorkItem]:
    """Yield the largest clusters first, so that the workers finish at about the same time."""
    for partitions in reversed(config.partitions):
        for mode in (MIGRATION, *MODES):
            what = tuple(each for each in config.what if mode in modes_of(each))
            if what:
                yield WorkItem(mode, partitions, what, config.seed, config.release if mode == "kraft" else None)


def measure(item: WorkItem) -> list[Measured]:
    """Run the measurements of one cluster, and report each one as soon as it is done."""
    if CAN_FORK:
        measured: list[Measured] = run_in_fork(_measure_all, item)
        return measured
    try:
        return _measure_all(item)
    finally:
        gc.enable()


def _measure_all(item: WorkItem) -> list[Measured]:
    """Measure with the garbage collector off.

    A live cluster has very many objects and creates no cyclic garbage, so collection would only waste most of the time.
    The forked process exits without freeing the cluster.
    """
    gc.disable()
    if item.mode == MIGRATION:
        figures_us = time_migration(standard_cluster(item.partitions, item.seed))
        migrated = Measured(MIGRATION, MIGRATION, item.partitions, (figures_us,))
        report(migrated)
        return [migrated]
    benchmark = _idle_benchmark(item)
    repetitions = REPETITIONS if item.partitions <= MANY_PARTITIONS else REPETITIONS_IF_LARGE[item.mode]
    measured = []
    for what in item.what:
        figures = []
        for repetition in range(repetitions):
            if CAN_FORK:
                figures.append(run_in_fork(_measure_once, what, benchmark, repetition))
            else:
                figures.append(_measure_once(what, benchmark, repetition))
                benchmark = _idle_benchmark(item)
        measured.append(Measured(what, item.mode, item.partitions, tuple(figures)))
        report(measured[-1])
    return measured


def _measure_once(what: str, benchmark: Benchmark, repetition: int) -> Figures:
    benchmark.sleep(repetition * STAGGER_US)
    return MEASUREMENTS[what](benchmark)


def _idle_benchmark(item: WorkItem) -> Benchmark:
    benchmark = Benchmark(item.mode, item.partitions, item.seed, item.release)
    benchmark.start_and_settle()
    return benchmark
