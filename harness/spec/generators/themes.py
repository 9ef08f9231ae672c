"""Gives a seed the faults and operations of its theme (see `nemesis.generators.themes`)."""

from dataclasses import replace
from operator import attrgetter

from fencepost.harness.spec.contents import has_role_episodes, theme_in, uses_transactions
from fencepost.harness.spec.generators.calm_stretch import calm_opening, has_calm_stretch
from fencepost.harness.spec.generators.clients import Operations
from fencepost.harness.spec.generators.fitting import fitted_faults, fitted_operations
from fencepost.harness.spec.generators.role_changes import role_opening
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.themes import Theme, clients, servers
from fencepost.nemesis.generators.themes.opening import Opening

_OF_SERVERS = {
    Theme.CONTROLLER: servers.deposed_controller,
    Theme.LEADER: servers.deposed_leader,
    Theme.BROKER: servers.replaced_broker,
    Theme.PARTITIONS: servers.classic_partitions,
}


def opening_of(spec: RunSpec, config: EffectiveConfig, timing: FaultTiming) -> Opening | None:
    """Return the seed's theme, role episodes or calm stretch. None without one, or if the run rules it out."""
    if (opening := _planned(spec, config, timing)) is None:
        return None
    faults, operations = fitted_faults(opening.faults, spec), fitted_operations(opening.operations, spec)
    if theme_in(spec) and (len(faults), len(operations)) != (len(opening.faults), len(opening.operations)):
        return None  # a theme is a script, which is of no use without one of its steps
    opening.faults, opening.operations = faults, operations
    return opening


def _planned(spec: RunSpec, config: EffectiveConfig, timing: FaultTiming) -> Opening | None:
    if has_calm_stretch(spec):
        return calm_opening(spec, config, timing)
    if has_role_episodes(spec):
        return role_opening(spec, config, timing)
    if (theme := theme_in(spec)) is None:
        return None
    if timing.is_migration:
        timing = replace(timing, quorum="zookeepers", session_timeout_us=config.zookeeper_session_timeout_us)
    if spec.draws_cluster and theme not in (Theme.CONTROLLER, Theme.PARTITIONS):
        # These wait for no election, so their steps stay short where a seed has a longer fetch timeout.
        fetch_us = min(timing.fetch_timeout_us, 2 * config.kafka.controller_quorum_election_timeout_us)
        timing = replace(timing, fetch_timeout_us=fetch_us)
    opening = Opening(Stream(spec.seed, "theme"), timing.normalized(), spec.shape.broker_ids())
    if theme in _OF_SERVERS:
        _OF_SERVERS[theme](opening)
    elif spec.shape.clients < clients.CLIENTS or config.consumer.is_used:
        return None
    elif theme == Theme.CONSUMER:
        clients.deposed_consumer(opening, spec.mode == "kraft" and config.kafka.has_consumer_protocol)
    elif uses_transactions(spec):
        clients.fenced_producer(opening)
    else:
        return None
    if timing.is_migration and theme != Theme.PARTITIONS:  # A restart would close the held connections.
        opening.faults.insert(0, Fault("delay-migration", opening.now_us - timing.begin_us // 2, timing.begin_us // 2))
    return opening if opening.now_us < timing.end_us * 3 // 4 else None


def with_opening(workload: Operations, opening: Opening) -> Operations:
    """Return the workload with a theme's operations. Meanwhile their clients do only what must succeed."""
    taken = {operation.client for operation in opening.operations}
    kept = [
        operation
        for operation in workload
        if operation.retry or operation.client not in taken or operation.at_us > opening.now_us
    ]
    return sorted([*kept, *opening.operations], key=attrgetter("at_us"))
