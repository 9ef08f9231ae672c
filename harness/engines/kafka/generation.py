"""Gives a seed in virtual time the theme, the episodes and the bursts of the simulation's generators."""

from dataclasses import replace
from functools import partial
from typing import NamedTuple

from fencepost.harness.engines.kafka.setup import TRANSACTIONS, VirtualSetup
from fencepost.harness.simulation.schedules.virtual_obstacles import (
    possible_faults,
    possible_operations,
    unsupported_in,
)
from fencepost.harness.simulation.schedules.virtual_points import has_counterpart
from fencepost.harness.simulation.spec.features import Feature, kinds_of_features, stressed_by
from fencepost.harness.simulation.spec.operations.kinds import KRAFT_ONLY
from fencepost.harness.simulation.spec.spec import PLAIN, RunSpec
from fencepost.harness.simulation.spec.timing import Phases
from fencepost.harness.simulation.workload.contention import Contention
from fencepost.harness.simulation.workload.generation import episodes_of_features, fault_timing_of
from fencepost.harness.simulation.workload.themes import opening_of
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import MESSAGES, SENT
from fencepost.nemesis.core.failpoints import POINTS
from fencepost.nemesis.core.faults import Fault, sorted_by_time
from fencepost.nemesis.generators.selection import ALL, generate_schedule, named_kinds, without_excluded
from fencepost.nemesis.generators.themes.opening import Opening
from fencepost.nemesis.kinds.log_directories import LogDirectoryFailure
from fencepost.nemesis.schedule.reading import without_dangling
from fencepost.nemesis.sequences.outages import faults_after

#: The servers are ready at time 0, so the topics exist soon afterwards.
WARM_UP_US = 2_000_000
#: The default fault period. Kafka's own timeouts need a longer one than those of a run in real time.
DURATION_US = 60_000_000
#: That of a seed with a theme, which waits for several of these timeouts.
THEME_DURATION_US = 120_000_000
#: Random episodes have these kinds only if they are named. A real disk may have the last copy of a record, and every
#: release has known flaws that a late request triggers.
_ONLY_IF_NAMED = kinds_with(Trait.HOLDS_MESSAGES | Trait.WIPES_DISK)


class Generated(NamedTuple):
    """The faults of a seed, its theme if it has one, and the concurrent operations that meet these faults."""

    faults: list[Fault]
    theme: Opening | None
    bursts: list[Op]


def generated(setup: VirtualSetup, seed: int, duration_us: int, selection: str) -> Generated:
    """Return what a seed generates, as far as whole Kafka can follow it. selection: the value of --faults."""
    config, mode, streams = setup.config, setup.mode, partial(Stream, seed)
    kind = TRANSACTIONS if setup.workload == TRANSACTIONS else PLAIN
    spec = RunSpec(seed, mode, AS_CONFIGURED, setup.shape, duration_us, draw_from=selection, workload_kind=kind)
    times = Phases(min(WARM_UP_US, duration_us // 2), duration_us, duration_us, duration_us)
    timing = fault_timing_of(spec, config, times)
    unseen = (
        name for name in (*POINTS, *MESSAGES[mode]) if not has_counterpart(name if name in POINTS else SENT + name)
    )
    timing = replace(timing, unreached=(*timing.unreached, *unseen))
    theme = opening_of(replace(spec, keeps_theme=True), config, timing)
    if theme is not None and not _is_possible(theme, selection, setup):
        theme = None
    rest = timing if theme is None else replace(timing, begin_us=theme.now_us)
    # The default length gets as many episodes as that of a simulated run.
    rest = replace(rest, length_percent=100 * (duration_us - rest.begin_us) // DURATION_US)
    named = named_kinds(selection)
    left_out = [f"-{kind}" for kind in (*unsupported_in(mode), *_ONLY_IF_NAMED) if kind not in named]
    features = [Feature[name] for name in setup.seed_features] if selection == ALL else []
    added = [LogDirectoryFailure.name] if selection == ALL and config.kafka.log_directories > 1 else []
    added += [kind for kind in kinds_of_features(mode, features) if kind not in (*added, *unsupported_in(mode))]
    rest = replace(rest, stressed=stressed_by(features))
    faults = generate_schedule(streams, rest, ",".join((selection, *added, *left_out)), seed)
    episodes = episodes_of_features(features, seed, rest)
    faults += without_excluded(episodes, ",".join((selection, *left_out)))
    if Feature.VOTER_CHANGES in features:  # a server that stays down can become one of the last two voters
        faults = without_dangling(fault for fault in faults if not fault.remains)
    if theme is not None:
        faults = [*theme.faults, *faults_after(faults, theme.now_us - 1, named)]
    faults = sorted_by_time([replace(one, draws=index) for index, one in enumerate(possible_faults(faults, mode))])
    bursts = Contention(streams("bursts"), setup.shape, config, rest).for_schedule(faults)
    bursts = [one for one in possible_operations(bursts) if mode == "kraft" or one.f not in KRAFT_ONLY]
    # Nobody could tell which of the load's concurrent writes a deletion up to the high watermark has covered.
    return Generated(faults, theme, [one for one in bursts if (one.f, one.offset) != ("delete-records", -1)])


def _is_possible(theme: Opening, selection: str, setup: VirtualSetup) -> bool:
    """A theme is a script, which is of no use without one of its steps."""
    faults = without_excluded(possible_faults(theme.faults, setup.mode), selection)
    return (len(faults), possible_operations(theme.operations)) == (len(theme.faults), theme.operations)
