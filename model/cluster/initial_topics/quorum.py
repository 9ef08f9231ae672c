"""Initial topics in KRaft mode: every node's disk gets a metadata snapshot, and the log starts at its end."""

from functools import lru_cache

from fencepost.model.cluster.initial_topics.topics import LEADER_EPOCH, InitialTopic, write_logs
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.controller.state_machine import METADATA_VERSION_LEVEL
from fencepost.model.kernel.disk import Disk
from fencepost.model.metadata.image import ImageEntries, MetadataImage
from fencepost.model.metadata.records import FeatureLevelRecord, PartitionRecord, TopicRecord
from fencepost.model.protocol.raft import SnapshotId
from fencepost.model.raft.snapshots import Snapshot, file_name

_EPOCH = 1


def write_kraft_topics(cluster: KRaftCluster, topics: tuple[InitialTopic, ...]) -> None:
    """Write the topics to the disks of the controllers and brokers, before the cluster starts.

    The snapshot registers no broker. Each broker registers when it starts, and stays in its ISRs.
    """
    snapshot = _snapshot(topics)
    for node_id, node in cluster.nodes.items():
        write_snapshot(node.disk, snapshot)
        if node.is_broker:
            write_logs(node.disk, node_id, topics, node.config.log_directories)


def write_snapshot(disk: Disk, snapshot: Snapshot) -> None:
    """Write a durable metadata snapshot to an empty disk."""
    disk.cell(file_name(snapshot.snapshot_id), snapshot)


@lru_cache(maxsize=1)
def _snapshot(topics: tuple[InitialTopic, ...]) -> Snapshot:
    """Return a snapshot of the metadata after the topics have been created."""
    image = MetadataImage()
    image.apply(FeatureLevelRecord("metadata.version", METADATA_VERSION_LEVEL), image.next_offset)
    for topic in topics:
        image.apply(TopicRecord(topic.name, topic.topic_id), image.next_offset)
        for index, replicas in enumerate(topic.replicas):
            record = PartitionRecord(topic.topic_id, index, replicas, replicas, (), (), replicas[0], LEADER_EPOCH, 0)
            image.apply(record, image.next_offset)
    entries: ImageEntries = image.entries()
    return Snapshot(SnapshotId(image.next_offset, _EPOCH), entries)
