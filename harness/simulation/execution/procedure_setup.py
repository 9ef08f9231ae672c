"""What a procedure changes about a run before it starts: its nodes' configurations, its header and its time limits."""

from fencepost.harness.simulation.spec.procedures.releases import composer_of_node, first_levels, release_of_node
from fencepost.harness.simulation.spec.procedures.validation import all_settings, config_of_node
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.harness.simulation.spec.timing import recovery_us
from fencepost.histories.header import Header, RecoveryPart
from fencepost.model.cluster.kraft_cluster import OF_DYNAMIC_QUORUM
from fencepost.model.cluster.simulated_cluster import OF_PROCEDURES
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.features import supported_levels
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.releases import nearest_release
from fencepost.model.procedures.settings import MEMBERSHIP, NodeConfig, NodeSettings


def node_config(spec: RunSpec, shared: EffectiveConfig, settings: NodeSettings) -> NodeConfig:
    """Return the configuration of a node with this file. A node without settings of its own gets the shared objects."""
    own = shared if set(settings.values) <= set(MEMBERSHIP) else config_of_node(spec, settings)
    values, usual = ({**config.properties, **config.zookeeper_properties} for config in (own, shared))
    differing = {name: value for name, value in values.items() if value != usual.get(name)}
    release = release_of_node(spec, settings)
    return NodeConfig(
        own.kafka,
        own.zookeeper,
        differing,
        release,
        supported_levels(nearest_release(version_of(release) or (0, 0), {})),
        first_levels(spec, shared.kafka),
        composer_of_node(spec, settings),
    )


def slowest_recovery_us(spec: RunSpec, shared: EffectiveConfig) -> dict[RecoveryPart, int]:
    """Return the time for each part of a recovery, with the longest timeouts that any node gets."""
    limits_us = recovery_us(spec.mode, shared)
    if spec.procedure is None:
        return limits_us
    for _, settings in all_settings(spec):
        if not set(settings.values) <= set(MEMBERSHIP):
            own_us = recovery_us(spec.mode, config_of_node(spec, settings))
            limits_us = {part: max(limit_us, own_us[part]) for part, limit_us in limits_us.items()}
    return limits_us


def procedure_in_header(spec: RunSpec, header: Header) -> Header:
    """Return the header fields of a procedure. Its lists of controllers and ZooKeeper servers include later ones."""
    assert spec.procedure is not None
    nodes = list(all_settings(spec))
    of_voters = OF_DYNAMIC_QUORUM if spec.procedure.upgrades_quorum else ()
    return Header(
        steps=[step.words for step in spec.procedure.steps],
        controllers=sorted({node_id for node_id, settings in nodes if settings.is_controller}),
        zookeepers=sorted({node_id for node_id, settings in nodes if settings.is_zookeeper}),
        observations=sorted({*(header.observations or ()), *OF_PROCEDURES, *of_voters}),
    )
