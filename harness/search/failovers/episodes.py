"""The role episodes as failovers of a sweep (see `nemesis.generators.role_episodes`), and the run around one."""

from dataclasses import replace
from typing import NamedTuple

from fencepost.harness.search.failovers.handovers import HandoverKind
from fencepost.harness.search.failovers.load import CLIENTS, TOPIC, Load, SweepTimes
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.generators.generation import fault_timing_of
from fencepost.harness.spec.generators.role_changes import opening_with
from fencepost.harness.spec.generators.themes import with_opening
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.setting_ranges import (
    ENSEMBLE_SNAPSHOT_RANGES,
    LOG_TASK_RANGES,
    SNAPSHOT_RANGES,
    random_settings,
)
from fencepost.harness.spec.timing import phases
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.bugs.catalogue import kafka_config_with
from fencepost.model.configuration.known import DYNAMIC_QUORUM
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.generators.role_episodes import Turn, leaderless_work, missed_changes, second_crash, slow_return

_TITLES = {
    slow_return: "loses its role and gets it back while it is slow",
    missed_changes: "misses changes, catches up and leads",
    second_crash: "crashes soon after its start",
    leaderless_work: "leaves a log without a leader while work on it ends",
}
#: No episode takes nearly as many times the duration of a long fault.
_LONGEST = 100


class RoleFailover(NamedTuple):
    """One role episode of one kind of node. handover: the role that it moves."""

    name: str
    title: str
    handover: HandoverKind
    turn: Turn


def role_failovers(of_quorum: HandoverKind) -> list[RoleFailover]:
    """Return each episode for a broker and for a member of the quorum, whose leader has this role."""
    holders = (("broker", "A broker", HandoverKind.PARTITION_LEADER), ("quorum", "A member of the quorum", of_quorum))
    return [
        RoleFailover(
            f"{name}-{episode.__name__.replace('_', '-')}", f"{who} {title}", handover, Turn(episode, name == "broker")
        )
        for name, who, handover in holders
        for episode, title in _TITLES.items()
    ]


def allows_episodes(spec: RunSpec) -> bool:
    """Return whether the user has chosen neither the cluster nor the workload. The episodes take risks."""
    return spec.draws_cluster and spec.workload is None and not spec.workload_kind


def run_of_episode(failover: RoleFailover, given: RunSpec) -> RunSpec:
    """Return the spec of a run with this episode. Its faults end the time of one long fault after the episode."""
    rng = Stream(given.seed, failover.name)
    spec = _with_settings(replace(given, draws_cluster=False, shape=replace(given.shape, clients=CLIENTS)), rng)
    config, times = config_of(spec), SweepTimes.of(given)
    partitions = [f"{TOPIC}-0", f"{OFFSETS_TOPIC}-0"]
    if config.kafka.transaction_version > 1:  # In version 1, a late request can act on the next transaction.
        partitions.append(f"{TRANSACTIONS_TOPIC}-0")
    timing = fault_timing_of(spec, config, phases(spec.mode, spec.duration_us, config, spec.shape))
    timing = replace(timing, begin_us=times.begin_us, end_us=_LONGEST * times.long_us, partitions=tuple(partitions))
    opening = opening_with(lambda _: [failover.turn], rng, spec, config, timing)
    faults = [replace(fault, draws=place) for place, fault in enumerate(opening.faults)]
    spec = replace(spec, duration_us=opening.now_us + times.long_us).with_schedule(faults)
    load = Load(spec, times, list(spec.shape.broker_ids()), is_described=False)
    operations = with_opening(load.operations(times.begin_us, opening.now_us), opening)
    return spec.with_operations(
        with_final_reads(operations, CLIENTS, phases(spec.mode, spec.duration_us, config, spec.shape))
    )


def _with_settings(spec: RunSpec, rng: Stream) -> RunSpec:
    """Return the spec with one partition for each coordinator, and with logs whose starts move soon."""
    settings = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
    settings |= random_settings(rng, LOG_TASK_RANGES, 1)
    if spec.mode == "kraft":
        settings |= random_settings(rng, SNAPSHOT_RANGES, 1) | {DYNAMIC_QUORUM: "true"}
    else:
        ensemble = random_settings(rng, ENSEMBLE_SNAPSHOT_RANGES, 1)
        spec = replace(spec, zookeeper_properties=ensemble | spec.zookeeper_properties)
    needed = kafka_config_with(spec.bugs, spec.mode, {})
    return replace(
        spec, properties={name: setting for name, setting in settings.items() if name not in needed} | spec.properties
    )
