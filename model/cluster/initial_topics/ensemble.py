"""Initial topics in ZooKeeper mode: Kafka's znodes in the snapshot that every server starts from.

The previous controller is gone, but its session has not expired yet. So all brokers can register before the controller
election starts.
"""

from collections.abc import Iterator
from functools import lru_cache
from typing import Any

from fencepost.model.cluster.initial_topics.topics import LEADER_EPOCH, InitialTopic, write_logs
from fencepost.model.cluster.zk_cluster import ZkCluster
from fencepost.model.zk_controller import znodes
from fencepost.model.zookeeper.data_tree import Snapshot
from fencepost.model.zookeeper.preload import synthesise, write_to_disk

#: The id of the previous controller; no broker has this id.
_FORMER_CONTROLLER = 0
_FORMER_EPOCH = 1
#: With these flaws the first controller keeps the stored states, as in Kafka. The repaired one writes each again.
KEEPING_STATES = ("ZK-UNSEEN-RESTART",)


def write_zookeeper_topics(cluster: ZkCluster, topics: tuple[InitialTopic, ...]) -> None:
    """Write the topics to the disks of the ZooKeeper servers and brokers, before the cluster starts."""
    snapshot = _snapshot(topics, cluster.config.zookeeper_session_timeout_us)
    for server in cluster.ensemble.values():
        write_to_disk(server.disk, snapshot)
    for broker_id, node in cluster.nodes.items():
        write_logs(node.disk, broker_id, topics, node.config.log_directories)


@lru_cache(maxsize=1)
def _snapshot(topics: tuple[InitialTopic, ...], session_timeout_us: int) -> Snapshot:
    controller = (znodes.CONTROLLER, znodes.ControllerZnode(_FORMER_CONTROLLER))
    return synthesise(_persistent(topics), (controller,), session_timeout_us)


def _persistent(topics: tuple[InitialTopic, ...]) -> Iterator[tuple[str, Any]]:
    """Yield (path, data) of the znodes that creating the topics would leave, parents first."""
    for path in znodes.PERSISTENT_PATHS:
        yield path, None
    yield znodes.FEATURE, znodes.FeatureZnode()
    yield znodes.CONTROLLER_EPOCH, str(_FORMER_EPOCH)
    for topic in topics:
        yield znodes.config_path("topic", topic.name), znodes.ConfigZnode(())
        yield znodes.topic_path(topic.name), znodes.TopicZnode(topic.topic_id, tuple(enumerate(topic.replicas)))
        yield znodes.partitions_path(topic.name), None
        for index, replicas in enumerate(topic.replicas):
            yield znodes.partition_path(topic.name, index), None
            yield (
                znodes.state_path(topic.name, index),
                znodes.PartitionStateZnode(replicas[0], LEADER_EPOCH, _FORMER_EPOCH, replicas),
            )
