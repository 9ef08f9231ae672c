"""The KRaft controller of a migration sends ZooKeeper-mode brokers only what its image has."""

from unittest.mock import Mock

from fencepost.model.metadata.image import MetadataImage, PartitionRegistration
from fencepost.model.migration.propagator import HybridContext, MigrationPropagator


def image_with(topic_id: str, partitions: int) -> MetadataImage:
    image = MetadataImage()
    image.topics["orders"], image.topic_names[topic_id] = topic_id, "orders"
    for index in range(partitions):
        image.partitions[topic_id, index] = PartitionRegistration((1,), (1,), (), (), 1, 0, 0, "RECOVERED", (), ())
    return image


def test_a_recreated_topic_keeps_no_partition_of_its_predecessor() -> None:
    context = HybridContext()
    propagator = MigrationPropagator(context, Mock(), Mock())
    propagator.send_full_state(image_with("old", 2))
    assert list(context.partitions()) == [("orders", 0), ("orders", 1)]
    propagator.send_full_state(image_with("new", 1))
    assert list(context.partitions()) == [("orders", 0)]
