"""What a procedure changes about a run before it starts: its nodes' configurations, its header and its time limits."""

from fencepost.harness.spec.procedures.releases import composer_of_node, first_levels, release_of_node
from fencepost.harness.spec.procedures.validation import all_settings, config_of_node
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import recovery_us
from fencepost.histories.header import Header, RecoveryPart
from fencepost.model.cluster.kraft_cluster import OF_DYNAMIC_QUORUM
from fencepost.model.cluster.simulated_cluster import OF_PROCEDURES
from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED, EffectiveConfig
from fencepost.model.configuration.features import METADATA_VERSION, metadata_level, supported_levels
from fencepost.model.configuration.known import is_known_to_brokers, server_fields, version_of
from fencepost.model.configuration.releases import nearest_release
from fencepost.model.configuration.startup import PROTOCOL_VERSION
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
        first_levels(spec, shared.kafka) | _level_of_migration(spec, settings),
        composer_of_node(spec, settings),
        file={} if settings.is_zookeeper else _checked_file(spec, settings, own.kafka.log_directories),
    )


def _checked_file(spec: RunSpec, settings: NodeSettings, directories: int) -> dict[str, str]:
    """Return the node's lines for Kafka's start check."""
    shared = spec.properties
    if spec.mode == "migration" and settings.is_controller:  # The shared settings are those of brokers on ZooKeeper.
        shared = {PROTOCOL_VERSION: _protocol_of_quorum(spec, settings)} if PROTOCOL_VERSION in shared else {}
    is_own = spec.profile in (AS_CONFIGURED, SHORTENED)

    def is_scaled(name: str) -> bool:
        """Options and profiles may have times and sizes below Kafka's limits, to fit a short run."""
        is_of_file = is_own and spec.sources.get(name) != "--broker-property"
        return not is_of_file and name in server_fields() and name.endswith((".ms", ".bytes"))

    file = {
        name: value
        for name, value in settings.over(shared).items()
        if is_known_to_brokers(name) and not is_scaled(name)
    }
    if directories > 1 and not file.keys() & {"log.dirs", "log.dir"}:
        file["log.dirs"] = ",".join(f"/data-{index}" for index in range(directories))
    return file


def _level_of_migration(spec: RunSpec, settings: NodeSettings) -> dict[str, int]:
    if spec.mode != "migration":
        return {}
    return {METADATA_VERSION: metadata_level(_protocol_of_quorum(spec, settings)) or 0}


def _protocol_of_quorum(spec: RunSpec, controller: NodeSettings) -> str:
    """Return the version for which a migration's controller was formatted: its own, or the brokers' highest."""
    assert spec.procedure is not None
    files = (*spec.procedure.nodes.values(), *(step.settings for step in spec.procedure.steps))
    versions = [spec.properties.get(PROTOCOL_VERSION) or release_of_node(spec, controller)]
    versions += filter(None, (file.get(PROTOCOL_VERSION) for file in files))
    return controller[PROTOCOL_VERSION] or max(versions, key=lambda version: metadata_level(version) or 0)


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
    fields = Header(
        steps=[step.words for step in spec.procedure.steps],
        controllers=sorted({node_id for node_id, settings in nodes if settings.is_controller}),
        zookeepers=sorted({node_id for node_id, settings in nodes if settings.is_zookeeper}),
        observations=sorted({*(header.observations or ()), *OF_PROCEDURES, *of_voters}),
    )
    if spec.procedure.untested:
        fields.update(Header(untested_input=list(spec.procedure.untested)))
    if spec.procedure.writable_topics:
        fields.update(Header(writable_topics=list(spec.procedure.writable_topics)))
    return fields
