"""Completes a spec of whole Kafka from its seed, with the model's themes, episodes and bursts."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from fencepost.harness.engines.kafka.features import usable_features, with_default_settings, with_features
from fencepost.harness.engines.kafka.operations import WARM_UP_US, operations_of
from fencepost.harness.engines.kafka.principals import IS_OPEN
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.real.kafka.node_settings import AUTHORIZER
from fencepost.harness.simulation.schedules.virtual_obstacles import (
    possible_faults,
    possible_operations,
    refuse_obstacles,
    unsupported_in,
)
from fencepost.harness.simulation.schedules.virtual_points import has_counterpart
from fencepost.harness.simulation.spec.features import Feature, kinds_of_features, stressed_by
from fencepost.harness.simulation.spec.operations.kinds import KRAFT_ONLY
from fencepost.harness.simulation.spec.schedule_checks import plain_schedule
from fencepost.harness.simulation.spec.spec import (
    GENERATED_DURATION_US,
    PLAIN,
    TRANSACTIONS,
    RunSpec,
    config_of,
    has_short_timeouts,
    uses_transactions,
    with_required_quorum,
)
from fencepost.harness.simulation.spec.timing import Phases
from fencepost.harness.simulation.spec_validation import in_stored_form
from fencepost.harness.simulation.workload.contention import Contention
from fencepost.harness.simulation.workload.generation import episodes_of_features, fault_timing_of
from fencepost.harness.simulation.workload.own_workload import with_own_operations
from fencepost.harness.simulation.workload.plugin_faults import generate_plugin_faults
from fencepost.harness.simulation.workload.themes import opening_of
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.modes import Mode
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import MESSAGES, SENT
from fencepost.nemesis.core.failpoints import POINTS
from fencepost.nemesis.core.faults import Fault, sorted_by_time
from fencepost.nemesis.generators.selection import ALL, generate_schedule, named_kinds, without_excluded
from fencepost.nemesis.generators.themes.opening import Opening
from fencepost.nemesis.kinds.log_directories import LogDirectoryFailure
from fencepost.nemesis.kinds.process import REBOOT_US, Kill, PowerLoss
from fencepost.nemesis.schedule.reading import without_dangling
from fencepost.nemesis.sequences.outages import faults_after

#: With Kafka's own timeouts, a fault period of this length gets as many episodes as the default one of the model.
DURATION_US = 60_000_000
#: Random episodes have these kinds only if they are named. A real disk may have the last copy of a record. Late
#: requests come from TCP's retransmissions after each cut, as often as Linux makes them.
_ONLY_IF_NAMED = kinds_with(Trait.HOLDS_MESSAGES | Trait.WIPES_DISK)


class Generated(NamedTuple):
    """The faults of a seed, its theme if it has one, and the concurrent operations that meet these faults."""

    faults: list[Fault]
    theme: Opening | None
    bursts: list[Op]


def completed(spec: RunSpec) -> RunSpec:
    """Return the spec with its cluster, faults and operations. Those that it lacks are generated. Raises InputError."""
    spec = in_stored_form(with_own_operations(replace(spec, keeps_theme=False)), "the spec")
    refuse_obstacles(spec, "--real-kafka")
    features, kafka = usable_features(spec), VirtualSetup(spec).kafka
    is_open = spec.draws_cluster and spec.faults is None and spec.workload is None
    spec = with_required_quorum(with_features(spec) if is_open else replace(spec, draws_cluster=False))
    if spec.workload is None:
        spec = replace(spec, workload_kind=TRANSACTIONS if uses_transactions(spec) else PLAIN)
    elif any(operation.permission == "DENY" for operation in spec.operations) and not kafka.has_generated_load:
        of_model = config_of(spec).kafka  # whose brokers have an authorizer by default
        allows = str(of_model.allow_everyone_if_no_acl_found).lower()
        spec = with_default_settings(spec, {AUTHORIZER: of_model.authorizer_class_name, IS_OPEN: allows})
    theme, bursts = None, list[Op]()
    if spec.faults is None:
        themed = replace(spec, duration_us=kafka.theme_duration_us or spec.duration_us)
        spec = themed if kafka.theme_duration_us and generated(themed, features).theme else spec
        faults, theme, bursts = generated(spec, features)
        spec, kafka = spec.with_schedule(faults), replace(kafka, has_generated_faults=True)
    if not all(fault.is_plain for fault in spec.schedule):
        spec = spec.with_schedule(plain_schedule(spec))
    if spec.workload is None:
        spec = spec.with_operations(operations_of(spec, features, theme, bursts))
        kafka = replace(kafka, has_generated_load=True)
    return replace(spec, whole_kafka=replace(kafka, theme_duration_us=None), workload_kind="")


def generated(spec: RunSpec, features: Sequence[Feature] = ()) -> Generated:
    """Return what a seed generates on its cluster, as far as whole Kafka can follow it."""
    seed, mode, duration_us, selection = spec.seed, spec.mode, spec.duration_us, spec.draw_from
    config, streams = config_of(spec), partial(Stream, seed)
    times = Phases(min(WARM_UP_US, duration_us // 2), duration_us, duration_us, duration_us)
    timing = fault_timing_of(spec, config, times)
    unseen = (
        name for name in (*POINTS, *MESSAGES[mode]) if not has_counterpart(name if name in POINTS else SENT + name)
    )
    timing = replace(timing, unreached=(*timing.unreached, *unseen))
    theme = opening_of(replace(spec, keeps_theme=True), config, timing)
    if theme is not None and not _is_possible(theme, selection, mode):
        theme = None
    rest = timing if theme is None else replace(timing, begin_us=theme.now_us)
    usual_us = GENERATED_DURATION_US if has_short_timeouts(spec) else DURATION_US
    rest = replace(rest, length_percent=100 * (duration_us - rest.begin_us) // usual_us)
    named = named_kinds(selection)
    left_out = [f"-{kind}" for kind in (*unsupported_in(mode), *_ONLY_IF_NAMED) if kind not in named]
    features = features if selection == ALL else ()
    added = [LogDirectoryFailure.name] if selection == ALL and config.kafka.log_directories > 1 else []
    added += [kind for kind in kinds_of_features(mode, features) if kind not in (*added, *unsupported_in(mode))]
    rest = replace(rest, stressed=stressed_by(features))
    faults = generate_schedule(streams, rest, ",".join((selection, *added, *left_out)), seed)
    episodes = episodes_of_features(features, seed, rest)
    faults += without_excluded(episodes, ",".join((selection, *left_out)))
    if Feature.VOTER_CHANGES in features:  # a server that stays down can become one of the last two voters
        faults = without_dangling(fault for fault in faults if not fault.remains)
    if of_plugins := generate_plugin_faults(spec, rest):  # the user has written these, so none is left out
        refuse_obstacles(spec.with_schedule(of_plugins), "--plugin")
    faults += of_plugins
    if theme is not None:
        faults = [*theme.faults, *faults_after(faults, theme.now_us - 1, named)]
    faults = [_with_reboot(fault, duration_us) for fault in possible_faults(faults, mode)]
    faults = sorted_by_time([replace(one, draws=index) for index, one in enumerate(faults)])
    bursts = Contention(streams("bursts"), spec.shape, config, rest).for_schedule(faults)
    bursts = [one for one in possible_operations(bursts) if mode == "kraft" or one.f not in KRAFT_ONLY]
    bursts = [one for one in bursts if one.f != "alter-client"]  # Only real brokers would throttle the load.
    # Nobody could tell which of the load's concurrent writes a deletion up to the high watermark has covered.
    return Generated(faults, theme, [one for one in bursts if (one.f, one.offset) != ("delete-records", -1)])


def _with_reboot(fault: Fault, heal_us: int) -> Fault:
    """Return a generated power loss that lasts long enough, or a kill if the heal would end it too soon."""
    if fault.kind != PowerLoss.name or fault.remains or fault.part_of:
        return fault
    if fault.at_us is not None and fault.at_us + REBOOT_US > heal_us:
        return replace(fault, kind=Kill.name)
    return replace(fault, duration_us=max(fault.duration_us, REBOOT_US), until=None)


def _is_possible(theme: Opening, selection: str, mode: Mode) -> bool:
    """A theme is a script, which is of no use without one of its steps."""
    faults = without_excluded(possible_faults(theme.faults, mode), selection)
    return (len(faults), possible_operations(theme.operations)) == (len(theme.faults), theme.operations)
