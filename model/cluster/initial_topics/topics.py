"""The layout of the initial topics, and the logs of their replicas.

Every partition is led by its first replica, with leader epoch 0, partition epoch 0 and all replicas in the ISR. Each
log holds the same single committed record, like an idle partition of a cluster that has run before.
"""

from collections.abc import Mapping
from typing import NamedTuple

from fencepost.model.broker.storage.batch_file import BatchFile
from fencepost.model.broker.storage.log_directory import EPOCH_CHECKPOINT, log_directories, place_log
from fencepost.model.configuration.modelled import BYTES_PER_RECORD
from fencepost.model.kernel.disk import Disk
from fencepost.model.metadata.placement import alternated_over_racks
from fencepost.model.protocol.records import Record, RecordBatch

LEADER_EPOCH = 0
_BATCH = RecordBatch(0, 1, LEADER_EPOCH, (Record(0, LEADER_EPOCH, None, "standing"),), BYTES_PER_RECORD)


class InitialTopic(NamedTuple):
    """A topic. replicas: the broker ids of each partition, leader first."""

    name: str
    topic_id: str
    replicas: tuple[tuple[int, ...], ...]


def striped_topics(
    partitions: int,
    partitions_per_topic: int,
    broker_ids: tuple[int, ...],
    replication_factor: int,
    racks: Mapping[int, str] | None = None,
) -> tuple[InitialTopic, ...]:
    """Return topics with `partitions` partitions in total, striped over the brokers as in AdminUtils.

    Each broker leads and follows the same number of partitions, plus or minus one. Leader-follower pairs are spread
    too.
    racks: broker -> rack. Each partition is spread over the racks; brokers without a rack count as one more rack.
    """
    factor = min(replication_factor, len(broker_ids))
    if racks:
        every_rack = {broker: racks.get(broker, "") for broker in broker_ids}
        placed = alternated_over_racks(broker_ids, every_rack, partitions, factor, 0, 0)
    else:
        placed = [_replicas(index, broker_ids, factor) for index in range(partitions)]
    topics = []
    for number, first in enumerate(range(0, partitions, partitions_per_topic)):
        name = f"standing-{number}"
        replicas = tuple(placed[first : first + partitions_per_topic])
        topics.append(InitialTopic(name, f"{name}@{number:016x}", replicas))
    return tuple(topics)


def _replicas(index: int, broker_ids: tuple[int, ...], replication_factor: int) -> tuple[int, ...]:
    brokers = len(broker_ids)
    leader, shift = index % brokers, index // brokers
    others = [1 + (shift + place) % (brokers - 1) for place in range(replication_factor - 1)]
    return tuple(broker_ids[(leader + offset) % brokers] for offset in (0, *others))


def write_logs(disk: Disk, broker_id: int, topics: tuple[InitialTopic, ...], directory_count: int) -> None:
    """Write the durable logs and checkpoints of the broker's replicas to its empty disk."""
    directories = log_directories(disk, directory_count)
    for topic in topics:
        for index, replicas in enumerate(topic.replicas):
            if broker_id in replicas:
                name = f"{topic.name}-{index}/{topic.topic_id}"
                log = disk.log(name, BatchFile)
                log.append(0, _BATCH)
                log.synced(log.written())
                disk.cell(EPOCH_CHECKPOINT + name, ((LEADER_EPOCH, 0),))
                place_log(directories, name)
    for directory in directories:
        directory.checkpoint(disk)
        directory.high_watermarks.store({name: log.end_offset for name, _, log in directory.files(disk)})
