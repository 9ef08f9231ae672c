"""The settings with which a spec's servers and clients start."""

from dataclasses import replace

from fencepost.harness.spec.contents import fault_kinds, uses_share_groups, uses_tiered_topics
from fencepost.harness.spec.plugins.plugin import change_names
from fencepost.harness.spec.run_spec import ON_ZOOKEEPER, RunSpec
from fencepost.harness.spec.shape_checks import check_groups
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.group_partitions import MASKED
from fencepost.histories.tiered_storage import STORE_ID, TIERED_BROKERS, TIERED_TOPIC, is_on
from fencepost.model.bugs.catalogue import consumer_config_with, consumer_properties_with, kafka_config_with
from fencepost.model.configuration.effective import EffectiveConfig, effective_config
from fencepost.model.configuration.known import DYNAMIC_QUORUM, GROUP_PROTOCOLS, TRANSACTION_VERSION
from fencepost.model.protocol.consumer_group import CLASSIC

SHORTCUTS = "fencepost.shortcuts"
_MASKED_HASH = "fencepost.coordinator.hash.masked"
#: With these, the local segments of tiered topics are deleted within a run of the campaign profile.
_QUICK_RETENTION = {"log.retention.check.interval.ms": "200", "log.initial.task.delay.ms": "200"}
#: With this, a topic whose records have keys is compacted within such a run.
_QUICK_CLEANER = {"log.cleaner.backoff.ms": "200"}


def _with_tiered_storage(spec: RunSpec, servers: dict[str, str]) -> dict[str, str]:
    """Return the servers' settings with tiered storage if the topics need it. The model has it only in KRaft mode."""
    is_needed = uses_tiered_topics(spec) or is_on(spec.topic_config.get(TIERED_TOPIC))
    if spec.mode != "kraft":
        if is_needed:
            raise InputError("tiered topics are simulated only in KRaft mode; use --mode kraft")
        return {name: value for name, value in servers.items() if name != TIERED_BROKERS}
    if is_needed:
        servers = {TIERED_BROKERS: "true", **(_QUICK_RETENTION if spec.profile == "campaign" else {}), **servers}
        if not is_on(servers[TIERED_BROKERS]):
            raise InputError(f"{TIERED_BROKERS}=false: the run has tiered topics; remove that setting")
    if is_on(servers.get(TIERED_BROKERS)) and STORE_ID in (*spec.shape.broker_ids(), *spec.shape.controller_ids()):
        raise InputError(f"node.id={STORE_ID}: the simulated store of tiered storage has that id; use another")
    return servers


def config_of(spec: RunSpec) -> EffectiveConfig:
    """Return the effective configuration of a run. Raises InputError if settings contradict each other."""
    if spec.mode != "zk" and spec.consumer_config:
        name, value = next(iter(spec.consumer_config.items()))
        raise InputError(f"{name}={value}: this consumer needs ZooKeeper; use it with --mode zk")
    if (spec.mode != "kraft" or (spec.release and not spec.release.has_share_groups)) and uses_share_groups(spec):
        raise InputError("share groups need KRaft and Kafka 4.1 or later; use --mode kraft and such a --kafka-version")
    # The `..._with` functions add the settings that the enabled bugs need.
    consumer = consumer_config_with(spec.bugs, spec.mode, spec.consumer_config)
    servers = _with_tiered_storage(spec, kafka_config_with(spec.bugs, spec.mode, spec.properties))
    if spec.profile == "campaign" and spec.workload and any(operation.has_record_keys for operation in spec.operations):
        servers = _QUICK_CLEANER | servers
    if (release := spec.release) is not None:
        servers = release.with_defaults(servers)
    if spec.mode in ON_ZOOKEEPER and int(servers.setdefault(TRANSACTION_VERSION, "1")) > 1:
        raise InputError(
            f"{TRANSACTION_VERSION}={servers[TRANSACTION_VERSION]}: this needs Kafka 4.0, which has no "
            "ZooKeeper; use it with --mode kraft"
        )
    if spec.mode in ON_ZOOKEEPER:
        servers[GROUP_PROTOCOLS] = CLASSIC  # Kafka 3.9 has the other protocol only as a preview in KRaft mode
    if change_names(spec.plugins):
        servers[SHORTCUTS] = "false"  # a change can read the state that a shortcut updates late
    if spec.coordinator_hash == MASKED:
        servers[_MASKED_HASH] = "true"
    config = effective_config(
        spec.profile,
        servers,
        spec.shape.brokers,
        consumer,
        spec.zookeeper_properties,
        spec.producer_properties,
        consumer_properties_with(spec.bugs, spec.mode, spec.consumer_properties),
    )
    check_groups(config, spec.mode, ())
    return config


def with_required_quorum(spec: RunSpec) -> RunSpec:
    """Return the spec with a dynamic quorum if its faults change the voters. A setting of the user is kept."""
    if spec.mode != "kraft" or DYNAMIC_QUORUM in spec.properties:
        return spec
    if not any(has_trait(kind, Trait.CHANGES_VOTERS) for kind in fault_kinds(spec)):
        return spec
    return replace(spec, properties={**spec.properties, DYNAMIC_QUORUM: "true"})
