"""Check the racks and the replica assignments of a spec."""

from collections.abc import Mapping
from typing import Any

from fencepost.harness.simulation.workload import EXTRA_TOPICS, TOPICS
from fencepost.harness.text.words import joined
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.plurals import count
from fencepost.histories.suggestions import did_you_mean
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.configuration.shape import Shape

RACK_FIELDS = ("racks", "controller_racks", "zookeeper_racks")


def check_racks(shape: Shape, mode: str, where: str) -> None:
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
    topics = (*TOPICS, *EXTRA_TOPICS, OFFSETS_TOPIC)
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
        setting, factor = (
            ("offsets.topic.replication.factor", config.offsets_topic_replication_factor)
            if (topic == OFFSETS_TOPIC)
            else ("default.replication.factor", config.default_replication_factor)
        )
        for index, replicas in enumerate(partitions):
            prefix = f"{where}: assignments: {topic}-{index} is {list(replicas)!r:.60}"
            if not all(type(broker) is int and broker in shape.broker_ids() for broker in replicas):
                raise InputError(f"{prefix}; the brokers are {joined(shape.broker_ids())}")
            if not len(set(replicas)) == len(replicas) == factor:
                raise InputError(f"{prefix}; it needs {count(factor, 'different broker')}, because of {setting}")
