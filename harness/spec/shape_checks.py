"""Checks that the model supports a spec's cluster, and that the racks, assignments and consumers fit that cluster."""

from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.topics import EXTRA_TOPICS, TOPICS
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.histories.modes import Mode
from fencepost.histories.text.plurals import count
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.tiered_storage import OF_METADATA_TOPIC, REMOTE_METADATA_TOPIC
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import GROUP_PROTOCOLS
from fencepost.model.configuration.modelled import CLIENT_ASSIGNORS, KafkaConfig, assignor_names
from fencepost.model.configuration.shape import MAX_CONTROLLERS, MAX_ZOOKEEPERS, Shape
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER

RACK_FIELDS = ("racks", "controller_racks", "zookeeper_racks")
MAX_BROKERS, MAX_CLIENTS = 100, 1000


def check_shape(shape: Shape, where: str) -> None:
    """Raise InputError if the model does not support these numbers of nodes or these ids."""
    for name, value, highest in (
        ("controllers", shape.controllers, MAX_CONTROLLERS),
        ("brokers", shape.brokers, MAX_BROKERS),
        ("clients", shape.clients, MAX_CLIENTS),
        ("zookeepers", shape.zookeepers, MAX_ZOOKEEPERS),
    ):
        if not 1 <= value <= highest:
            raise InputError(f"{where}: {name}={value}: must be a whole number from 1 to {highest}")
    if shape.combined and shape.brokers < shape.controllers:
        raise InputError(
            f"{where}: brokers={shape.brokers}: must be at least the number of controllers "
            f"({shape.controllers}); with --combined each of them is a broker too"
        )
    for name, ids, number in (
        ("broker_ids", shape.own_broker_ids, shape.brokers),
        ("controller_ids", shape.own_controller_ids, shape.controllers),
    ):
        if ids and len(set(ids)) != number:
            raise InputError(f"{where}: {name} must have one id for each of {number} nodes")
    node_ids = set(shape.broker_ids())
    node_count = shape.brokers
    if not shape.combined:
        node_ids.update(shape.controller_ids())
        node_count += len(shape.controller_ids())
    if len(node_ids) < node_count or not all(0 <= node_id < FIRST_CLIENT_ID for node_id in node_ids):
        raise InputError(
            f"{where}: the ids of brokers and controllers must differ, and be from 0 to {FIRST_CLIENT_ID - 1}"
        )


def check_racks(shape: Shape, mode: Mode, where: str) -> None:
    """Raise InputError for racks that do not fit the nodes, or with which Kafka would create no topic."""
    nodes = (
        (shape.brokers, "broker"),
        (0 if mode == "zk" or shape.combined else shape.controllers, "isolated controller"),
        (0 if mode == "kraft" else shape.zookeepers, "ZooKeeper server"),
    )
    for name, (number, what) in zip(RACK_FIELDS, nodes, strict=True):
        racks = getattr(shape, name)
        if racks and len(racks) != number:
            raise InputError(
                f"{where}: {name} has {count(len(racks), 'name')}, but the cluster has "
                f"{count(number, what)}; give one for each"
            )
        for rack in racks:
            if rack is not None and not (isinstance(rack, str) and rack and rack == rack.strip()):
                raise InputError(f'{where}: {name} has {rack!r:.60}; a rack is a name, such as "north", or null')
    without = [broker for broker, rack in zip(shape.broker_ids(), shape.racks, strict=False) if rack is None]
    if mode != "kraft" and 0 < len(without) < shape.brokers:
        raise InputError(
            f"{where}: broker.rack is missing on broker {joined(without)}. On ZooKeeper, Kafka creates no "
            "topic while only some brokers have a rack; set it on all brokers or on none"
        )


def check_assignments(assignments: Mapping[str, Any], shape: Shape, config: KafkaConfig, where: str) -> None:
    """Raise InputError for a pinned assignment that the spec's topics and brokers cannot have."""
    internal = {OFFSETS_TOPIC: ("offsets.topic.replication.factor", config.offsets_topic_replication_factor)}
    if config.remote_storage_enable:
        internal[REMOTE_METADATA_TOPIC] = (
            f"{OF_METADATA_TOPIC}.replication.factor",
            config.remote_metadata_replication_factor,
        )
    topics = (*TOPICS, *EXTRA_TOPICS, *internal)
    for topic, partitions in assignments.items():
        if topic not in topics:
            raise InputError(f"{where}: assignments: the run has no topic {topic!r:.60}; {did_you_mean(topic, topics)}")
        if (
            not partitions
            or not isinstance(partitions, list | tuple)
            or not all(isinstance(replicas, list | tuple) for replicas in partitions)
        ):
            raise InputError(
                f"{where}: assignments: {topic} must be a list of brokers for each partition, such as "
                "[[1, 2, 3], [2, 3, 1]]"
            )
        setting, factor = internal.get(topic, ("default.replication.factor", config.default_replication_factor))
        for index, replicas in enumerate(partitions):
            prefix = f"{where}: assignments: {topic}-{index} is {list(replicas)!r:.60}"
            if not all(type(broker) is int and broker in shape.broker_ids() for broker in replicas):
                raise InputError(f"{prefix}; the brokers are {joined(shape.broker_ids())}")
            if not len(set(replicas)) == len(replicas) == factor:
                raise InputError(f"{prefix}; it needs {count(factor, 'different broker')}, because of {setting}")


def reports_rebalances(config: EffectiveConfig, workload: Sequence[Op]) -> bool:
    """Return whether some consumers record their partitions: they have a protocol, assignor or automatic commits."""
    return config.client.configures_groups or any(operation.has_member_settings for operation in workload)


def check_groups(config: EffectiveConfig, mode: Mode, workload: Sequence[Op]) -> None:
    """Raise InputError if the consumers could never join."""
    client, kafka = config.client, config.kafka
    if client.uses_consumer_protocol or any(operation.protocol == CONSUMER for operation in workload):
        if mode != "kraft":
            raise InputError(
                "group.protocol=consumer: this needs Kafka 4.0, which has no ZooKeeper; use it with --mode kraft"
            )
        if not kafka.has_consumer_protocol:
            raise InputError(
                f"group.protocol=consumer: the brokers have {GROUP_PROTOCOLS}="
                f"{kafka.group_rebalance_protocols}; add consumer to that list"
            )
    if client.uses_consumer_protocol and client.group_remote_assignor not in ("", *kafka.group_consumer_assignor_names):
        raise InputError(
            f"group.remote.assignor={client.group_remote_assignor}: the brokers have only "
            f"{' and '.join(kafka.group_consumer_assignor_names)} (group.consumer.assignors)"
        )
    for index, operation in enumerate(workload):
        is_remote = (operation.protocol or client.group_protocol.lower()) == CONSUMER
        if operation.by_regex and not is_remote and operation.f in ("poll", "subscribe"):
            raise InputError(f'operation {index}: by_regex needs the consumer protocol; add "protocol": "consumer"')
        known = kafka.group_consumer_assignor_names if is_remote else CLIENT_ASSIGNORS
        if not set(assignor_names(operation.assignor or "")) <= set(known):
            raise InputError(
                f"operation {index}: assignor is {operation.assignor!r:.60}; the "
                f"{CONSUMER if is_remote else CLASSIC} protocol has only {', '.join(known)}"
            )
    if config.consumer.is_used and reports_rebalances(config, workload):
        raise InputError(
            "consumers before Kafka 0.9 have no group.protocol, partition.assignment.strategy or "
            "enable.auto.commit here; leave these out, or the properties of the old consumer"
        )
