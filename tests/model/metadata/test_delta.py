"""What a delta reports about a broker's replicas."""

import pytest

from fencepost.model.bugs.deltas import ComparesSnapshotsWithNothing
from fencepost.model.metadata.delta import MetadataChanges, MetadataDelta
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import PartitionChangeRecord, PartitionRecord, RemoveTopicRecord, TopicRecord

ORDERS = (TopicRecord("orders", "id"), PartitionRecord("id", 0, (1, 2), (1, 2), (), (), 1, 0, 0))
AWAY, BACK = (PartitionChangeRecord("id", 0, replicas=replicas) for replicas in ((2, 3), (1, 2)))


def image_of(*records: object) -> MetadataImage:
    image = MetadataImage()
    for offset, record in enumerate(records):
        image.apply(record, offset)
    return image


@pytest.mark.parametrize("delta_class", [MetadataDelta, ComparesSnapshotsWithNothing])
@pytest.mark.parametrize("is_snapshot", [False, True])
@pytest.mark.parametrize(
    ("records", "is_removed"), [((AWAY,), True), ((AWAY, BACK), False), ((RemoveTopicRecord("id"),), True)]
)
def test_a_replica_is_removed_if_the_delta_ends_without_it(delta_class, is_snapshot, records, is_removed) -> None:
    delta, changes = delta_class(image_of(*ORDERS), 1), MetadataChanges()
    if is_snapshot:
        delta.replay_snapshot(image_of(*ORDERS, *records).entries(), 9, 1)
    else:
        for offset, record in enumerate(records, len(ORDERS)):
            delta.replay(record, offset)
    delta.finish(changes)
    is_missed = delta_class is ComparesSnapshotsWithNothing and is_snapshot and records == (AWAY,)
    assert ("partitions", ("id", 0)) in changes.keys
    assert changes.removed_replicas == ({("id", 0)} if is_removed and not is_missed else set())
