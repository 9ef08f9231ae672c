"""The cluster at one moment: the committed metadata, and each node's own view.

In KRaft mode, the committed metadata is the newest image that a running node has applied. In ZooKeeper mode, it is the
ensemble's data tree. A broker acts on its own view, which may be older.

The debugger, a plugin's targets, and tests that drive a cluster step by step all get this view.
"""

from dataclasses import dataclass
from functools import cached_property
from typing import Any, Protocol

from fencepost.histories.errors import InputError
from fencepost.histories.partition_names import split_partition
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.zk_controller import znodes
from fencepost.model.zookeeper.data_tree import DataTree


@dataclass(frozen=True, slots=True)
class PartitionState:
    """A topic-partition according to the committed metadata.

    leader: -1 for none.
    isr, replicas: node ids.
    on: by node id, each hosting broker's own view as a dict: `role`, `leader`, `leader_epoch`, `partition_epoch`,
        `isr`, `high_watermark`, `log_end_offset`, `synced_end_offset` (the end of the log on disk) and more.
    """

    name: str
    leader: int
    leader_epoch: int
    partition_epoch: int
    replicas: list[int]
    isr: list[int]
    eligible_leader_replicas: list[int]
    on: dict[int, dict[str, Any]]


class NoPartitionError(InputError):
    """A topic-partition does not exist, or not yet."""


class HasCluster(Protocol):
    """A run in progress."""

    @property
    def cluster(self) -> SimulatedCluster: ...


class ClusterState:
    """The cluster at `time_us`, in virtual microseconds: of a stored run, of a running test, or for a plugin's target.

    cluster: the simulated cluster itself. Inspect it, but do not run it.
    """

    def __init__(self, execution: HasCluster) -> None:
        self.cluster = self._cluster = execution.cluster
        self.time_us = self._cluster.now_us

    @cached_property
    def nodes(self) -> dict[int, dict[str, Any]]:
        """The state of every server as plain data, by node id; the same as `fencepost replay --at TIME --json`."""
        return {int(node_id): state for node_id, state in self._cluster.describe()["nodes"].items()}

    @cached_property
    def controller(self) -> int | None:
        """The active controller, or None: in KRaft mode the one with the highest epoch, else the one in /controller."""
        if isinstance(self._cluster, KRaftCluster):
            running = {node.node_id: node.controller for node in self._cluster.nodes.values() if node.running}
            epochs = {
                node: controller.controller_epoch
                for node, controller in running.items()
                if controller is not None and controller.is_active
            }
            return max(epochs, key=epochs.__getitem__, default=None)
        znode = self._tree.get(znodes.CONTROLLER)
        return None if znode is None else int(znode.data.broker_id)

    @cached_property
    def partitions(self) -> list[str]:
        """The sorted names of all topic-partitions."""
        if isinstance(self._cluster, KRaftCluster):
            image = self._image
            return sorted(f"{image.topic_names[topic_id]}-{index}" for topic_id, index in image.partitions)
        return sorted(
            f"{topic}-{index}"
            for topic in self._tree.children(znodes.TOPICS)
            for index, _ in self._tree.get(znodes.topic_path(topic)).data.replicas  # type: ignore[union-attr]
        )

    def topic(self, name: str) -> tuple[str, dict[str, str]]:
        """Return the id and the config overrides of an existing topic, from the committed metadata."""
        if isinstance(self._cluster, KRaftCluster):
            return topic_in(self._image, name)
        topic, settings = (
            self._tree.get(path) for path in (znodes.topic_path(name), znodes.config_path("topic", name))
        )
        return topic.data.topic_id, {} if settings is None else dict(settings.data.entries)  # type: ignore[union-attr]

    def partition(self, name: str) -> PartitionState:
        """Return a topic-partition, such as "orders-0". Raises InputError if it does not exist at this time."""
        if name not in self.partitions:
            hint = did_you_mean(name, self.partitions) if self.partitions else "there is none"
            raise NoPartitionError(f"{name!r:.60} is not a topic-partition at {self.time_us / 1_000_000:g} s; {hint}")
        topic, index = split_partition(name)
        if isinstance(self._cluster, KRaftCluster):
            state = self._image.partitions[self._image.topics[topic], int(index)]
            leader, epochs = state.leader, (state.leader_epoch, state.partition_epoch)
            replicas, isr, eligible = state.replicas, state.isr, state.eligible_leader_replicas
        else:
            znode = self._tree.get(znodes.state_path(topic, int(index)))
            leader, isr, eligible = (-1, (), ()) if znode is None else (znode.data.leader, znode.data.isr, ())
            epochs = (-1, -1) if znode is None else (znode.data.leader_epoch, znode.version)
            replicas = dict(self._tree.get(znodes.topic_path(topic)).data.replicas)[int(index)]  # type: ignore[union-attr]
        return PartitionState(
            name, leader, *epochs, list(replicas), list(isr), list(eligible), self._broker_views(name)
        )

    def _broker_views(self, name: str) -> dict[int, dict[str, Any]]:
        found = {}
        for node_id, broker in self._cluster.running_brokers().items():
            replica = broker.replica_manager.partitions.get(name)
            if replica is not None:
                file = self._cluster.node(node_id).disk.log(replica.log.name)
                found[node_id] = {
                    **self.nodes[node_id]["broker"]["partitions"][name],
                    "synced_end_offset": file.synced_end_offset,
                }
        return found

    @cached_property
    def _image(self) -> MetadataImage:
        """The newest committed image on a running node.

        A controller with pending batches has uncommitted records in its image, so it is the last choice.
        """
        assert isinstance(self._cluster, KRaftCluster)
        known = [(True, node.broker.loader.image) for node in self._cluster.nodes.values() if node.broker is not None]
        known += [
            (node.controller.describe()["pending_batches"] == 0, node.controller.image)
            for node in self._cluster.nodes.values()
            if node.controller is not None
        ]
        if not known:
            return MetadataImage()
        # Each is (whether all of it is committed, image).
        _, newest = max(known, key=lambda applied: (applied[0], applied[1].next_offset))
        return newest

    @cached_property
    def _tree(self) -> DataTree:
        """The data tree of the ZooKeeper leader or, without a leader, of the most up-to-date server."""
        peers = [
            (server.is_leading, server.peer.tree.last_zxid, server.peer.tree)
            for server in (self._cluster.servers[node_id] for node_id in self._cluster.zookeepers)
            if server.peer is not None
        ]
        return max(peers, key=lambda peer: peer[:2], default=(False, 0, DataTree()))[2]


def topic_in(image: MetadataImage, name: str) -> tuple[str, dict[str, str]]:
    """Return the id and the config overrides of a topic in a metadata image."""
    return image.topics[name], {
        key: value for (kind, topic, key), value in sorted(image.configs.items()) if (kind, topic) == ("topic", name)
    }
