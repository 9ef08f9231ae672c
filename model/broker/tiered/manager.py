"""Runs the tasks of a broker's tiered partitions (RemoteLogManager).

Copying and expiry run after an election, and then every remote.log.manager.task.interval.ms. They have threads of their
own, so either can come first. The first tiered partition creates `__remote_log_metadata`; in Kafka the first broker
does.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import NamedTuple

from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC, SegmentState, metadata_partition
from fencepost.model.broker.log_settings import TopicSettings
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.broker.tiered.copier import SegmentCopier
from fencepost.model.broker.tiered.expiry import RemoteExpiry
from fencepost.model.broker.tiered.metadata import MetadataPartition
from fencepost.model.broker.tiered.reads import RemoteReads
from fencepost.model.broker.tiered.remote_log import RemoteLog
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage

#: Takes the name, the partitions, the replicas and the settings.
CreateTopic = Callable[[str, int, int, dict[str, str]], None]


class TieredReplica(NamedTuple):
    """The parts of tiered storage that one replica has."""

    remote: RemoteLog
    copier: SegmentCopier
    expiry: RemoteExpiry
    reads: RemoteReads


class RemoteLogManager:
    """Tiered storage on one broker.

    partitions: the replica manager's, by name.
    wake: lets the fetches that wait for a partition try again.
    """

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        composer: Composer,
        image: MetadataImage,
        settings: TopicSettings,
        partitions: Mapping[str, Partition],
        wake: Callable[[Partition], None],
    ) -> None:
        self._node = node
        self._config = config
        self._composer = composer
        self._image = image
        self._settings = settings
        self._partitions = partitions
        self._wake = wake
        self._metadata: dict[int, MetadataPartition] = {}
        self._replicas: dict[str, TieredReplica] = {}

    def start(self, create_topic: CreateTopic) -> None:
        """Begin the periodic work."""
        self._node.schedule(self._config.remote_task_interval_us, self._run_all, create_topic)

    def on_new_role(self, partition: Partition) -> None:
        """Run a tiered replica's tasks at once (onLeadershipChange)."""
        if self._settings.of(partition.topic).is_tiered:
            self._node.schedule(0, self._run, self.of(partition))

    def of(self, partition: Partition) -> TieredReplica:
        """Return a replica's parts. The first call begins to read its metadata."""
        if partition.name not in self._replicas:
            index = metadata_partition(partition.name, self._config.remote_metadata_partitions)
            if index not in self._metadata:
                self._metadata[index] = MetadataPartition(self._node, self._config, self._image, index)
            composer = self._composer
            remote = composer(RemoteLog)(self._node, self._config, partition, self._metadata[index])
            self._replicas[partition.name] = TieredReplica(
                remote,
                composer(SegmentCopier)(remote),
                composer(RemoteExpiry)(remote),
                composer(RemoteReads)(remote, self._wake),
            )
        return self._replicas[partition.name]

    @property
    def replicas(self) -> list[TieredReplica]:
        """The replicas that have begun to use tiered storage."""
        return list(self._replicas.values())

    def stop(self, partition: Partition) -> None:
        """Forget a replica. The leader of a deleted topic tries once to delete its segments (stopPartitions)."""
        replica = self._replicas.pop(partition.name, None)
        if replica is not None and replica.remote.is_leading and partition.topic_id not in self._image.topic_names:
            states = SegmentState.COPY_STARTED, SegmentState.COPY_FINISHED, SegmentState.DELETE_STARTED
            replica.remote.delete(replica.remote.segments(*states), lambda: None)

    def _tiered(self) -> Iterator[Partition]:
        return (partition for partition in self._partitions.values() if self._settings.of(partition.topic).is_tiered)

    def _run(self, replica: TieredReplica) -> None:
        expire = partial(replica.expiry.run, self._settings.of(replica.remote.partition.topic))
        stream = self._node.simulation.streams(f"tiered storage {self._node.node_id}")
        tasks: list[Callable[[], None]] = [replica.copier.run, expire]
        for task in stream.shuffled(tasks):
            task()

    def _run_all(self, create_topic: CreateTopic) -> None:
        config = self._config
        for partition in self._tiered():
            self._run(self.of(partition))
        if self._replicas and REMOTE_METADATA_TOPIC not in self._image.topics:
            settings = {
                "cleanup.policy": "delete",
                "retention.ms": "-1",
                "retention.bytes": "-1",
                "min.insync.replicas": str(config.remote_metadata_min_isr),
            }
            replicas = config.remote_metadata_replication_factor
            create_topic(REMOTE_METADATA_TOPIC, config.remote_metadata_partitions, replicas, settings)
        self._node.schedule(config.remote_task_interval_us, self._run_all, create_topic)

    def waiting_partitions(self) -> list[str]:
        """Return the partitions that wait for the store or for their metadata."""
        return [
            name
            for name, (remote, copier, expiry, reads) in self._replicas.items()
            if copier.is_busy or expiry.is_busy or reads.is_busy or not remote.metadata.is_following
        ]

    def observe_local_segments(self) -> None:
        """Record what each leader has on its own disk."""
        for partition in self._tiered():
            if partition.role == LEADER:
                segments = [
                    [segment.end_offset, segment.size_bytes, segment.max_timestamp_us]
                    for segment in partition.log.segments()
                ]
                value = {
                    "topic_id": partition.topic_id,
                    "local_start_offset": partition.log.local_start_offset,
                    "segments": segments,
                    "wall_us": self._node.wall_us,
                }
                self._node.observe("local-segments", partition.name, value, leader_epoch=partition.leader_epoch)
