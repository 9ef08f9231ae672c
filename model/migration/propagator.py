"""Sends KRaft metadata to the brokers that are still in ZooKeeper mode (MigrationPropagator).

They get the control requests of ZooKeeper mode, through the same channels and batches. The requests carry the
controller epoch from the claim, and the broker epoch of the registration with the quorum. The context holds what was
last sent, and is compared with the image.

A broker that has registered again gets the full state once it is unfenced, and deletes its other logs. In Kafka 3.9 it
does that only after a controller failover (see docs/reference/bugs.md). Unlike a ZooKeeper-mode
controller, this one sends every ISR change in a LeaderAndIsr, deletes topics at once, and deletes reassigned replicas.

Not modelled: Kafka 3.9 lists fenced brokers as live, and keeps sending its queued requests after it loses leadership.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.model.metadata.image import MetadataImage, PartitionRegistration
from fencepost.model.protocol.zk_controller import LeaderAndIsrRequest, TopicPartition
from fencepost.model.zk_controller.context import ControllerContext, LeaderAndIsr, ReplicaAssignment
from fencepost.model.zk_controller.request_batch import ControllerBrokerRequestBatch


class HybridContext(ControllerContext):
    """The state last sent to the ZooKeeper-mode brokers.

    live_brokers: the brokers registered with the quorum.
    fenced: those of them that are fenced.
    on_zookeeper: the unfenced ZooKeeper-mode brokers, which receive the requests.
    """

    def reset(self) -> None:
        super().reset()
        self.fenced: dict[int, None] = {}
        self.on_zookeeper: dict[int, None] = {}

    def is_live(self, broker_id: int) -> bool:
        """Whether the broker is registered and not fenced."""
        return super().is_live(broker_id) and broker_id not in self.fenced

    def live_or_shutting_down(self) -> list[int]:
        """Every broker that is not fenced, sorted."""
        return [broker_id for broker_id in sorted(self.live_brokers) if broker_id not in self.fenced]


class HybridRequestBatch(ControllerBrokerRequestBatch):
    """A batch whose requests are marked as coming from a KRaft controller."""

    def begin(self) -> None:
        super().begin()
        self._is_full = False

    def make_full(self, broker_ids: Iterable[int]) -> None:
        """Make this a full LeaderAndIsr for these brokers. It lists all their replicas, and is sent even if empty."""
        self._is_full = True
        self._leader_and_isr = {broker_id: {} for broker_id in broker_ids}

    def _send(self, broker_id: int, request_type: Any, *content: Any, **named: Any) -> None:
        request = request_type(
            self._node.node_id,
            self._context.epoch,
            self.broker_epoch(broker_id),
            *content,
            is_kraft_controller=True,
            **named,
        )
        if isinstance(request, LeaderAndIsrRequest):
            request.is_full = self._is_full
        self._channels.send(broker_id, request)


class MigrationPropagator:
    """Compares the image with the state last sent, and sends the difference."""

    def __init__(self, context: HybridContext, batch: HybridRequestBatch, channels: Any) -> None:
        self._context = context
        self._batch = batch
        self._channels = channels

    def stop(self) -> None:
        """Close the channels and drop the sent state, after a leader change."""
        self._channels.shut_down()
        epoch, version = self._context.epoch, self._context.epoch_zk_version
        self._context.reset()
        self._context.epoch, self._context.epoch_zk_version = epoch, version

    def send_full_state(self, image: MetadataImage) -> None:
        """Take control of the brokers: send all metadata, then all roles."""
        context, batch = self._context, self._batch
        self._take_brokers(image)
        for topic in self._deleted_topics(image):
            context.remove_topic(topic)
        partitions = [self._take_partition(image, key) for key in sorted(image.partitions)]
        batch.begin()
        batch.add_update_metadata(context.on_zookeeper, partitions)
        batch.add_all_topics()
        batch.send()
        self._send_roles(partitions, context.on_zookeeper, is_full=True)

    def send_changes(self, image: MetadataImage, changes: Iterable[tuple[str, Any]]) -> None:
        """Send the changes to the affected brokers, and the full state to newly registered brokers."""
        context, batch = self._context, self._batch
        changed = list(changes)
        new = self._take_brokers(image)
        self._delete_topics(self._deleted_topics(image))
        keys = [
            key
            for table, key in changed
            if table == "partitions" and key in image.partitions and self.must_send_topic(key[0])
        ]
        removed = self._removed_replicas(image, keys)
        partitions = [self._take_partition(image, key) for key in keys]
        if any(table == "brokers" for table, _ in changed):
            batch.begin()
            batch.add_update_metadata(context.on_zookeeper, ())
            batch.send()
        if new:
            batch.begin()
            batch.add_update_metadata(new, context.partitions())
            batch.add_all_topics()
            batch.send()
            self._send_roles(list(context.partitions()), new, is_full=self.must_send_full_on_return())
        if partitions:
            self._send_roles(partitions, context.on_zookeeper, removed)

    def _send_roles(
        self,
        partitions: Iterable[TopicPartition],
        brokers: Iterable[int],
        removed: Iterable[tuple[int, TopicPartition]] = (),
        is_full: bool = False,
    ) -> None:
        context, batch, recipients = self._context, self._batch, dict.fromkeys(brokers)
        batch.begin()
        if is_full:
            batch.make_full(recipients)
        for partition in partitions:
            hosts = [replica for replica in context.assignment(partition).replicas if replica in recipients]
            batch.add_leader_and_isr(hosts, partition, context.leadership[partition], is_new=True)
        for broker_id, partition in removed:
            batch.add_stop_replica(broker_id, partition, delete=self.must_delete_reassigned())
        batch.send()

    def must_send_full_on_return(self) -> bool:
        """Whether a returning broker gets a full LeaderAndIsr, which makes it delete its other logs."""
        return True

    def must_send_topic(self, topic_id: str) -> bool:
        """Whether to send the changed partitions of a topic. That includes new topics (KAFKA-15149)."""
        return True

    # --- what the image says --------------------------------------------------------------------------------------

    def _take_brokers(self, image: MetadataImage) -> list[int]:
        """Update the brokers from the image. Return the ZooKeeper-mode brokers newly registered and unfenced."""
        context = self._context
        before = {broker_id: context.live_brokers[broker_id] for broker_id in context.on_zookeeper}
        context.live_brokers = {broker.broker_id: broker.broker_epoch for _, broker in sorted(image.brokers.items())}
        context.fenced = {broker_id: None for broker_id in context.live_brokers if image.brokers[broker_id].fenced}
        context.on_zookeeper = {
            broker_id: None
            for broker_id in context.live_brokers
            if image.is_on_zookeeper(broker_id) and broker_id not in context.fenced
        }
        for broker_id, epoch in before.items():
            if broker_id not in context.on_zookeeper or context.live_brokers[broker_id] != epoch:
                self._channels.remove_broker(broker_id)
        new = [
            broker_id for broker_id in context.on_zookeeper if before.get(broker_id) != context.live_brokers[broker_id]
        ]
        for broker_id in new:
            self._channels.add_broker(broker_id)
        return new

    def _take_partition(self, image: MetadataImage, key: tuple[str, int]) -> TopicPartition:
        state: PartitionRegistration = image.partitions[key]
        partition = (image.topic_names[key[0]], key[1])
        context = self._context
        context.topics[partition[0]] = key[0]
        context.assign(partition, ReplicaAssignment(state.replicas, state.adding_replicas, state.removing_replicas))
        context.leadership[partition] = LeaderAndIsr(
            state.leader,
            state.leader_epoch,
            state.isr,
            state.leader_recovery_state,
            state.partition_epoch,
            context.epoch,
        )
        return partition

    def _deleted_topics(self, image: MetadataImage) -> list[str]:
        """Return the topics that were sent and are gone, even if a new topic has their name."""
        return [name for name, topic_id in self._context.topics.items() if image.topics.get(name) != topic_id]

    def _removed_replicas(
        self, image: MetadataImage, keys: Iterable[tuple[str, int]]
    ) -> list[tuple[int, TopicPartition]]:
        """Return (broker, partition) for each replica that was removed."""
        found = []
        for key in keys:
            partition = (image.topic_names[key[0]], key[1])
            replicas = image.partitions[key].replicas
            found += [
                (broker_id, partition)
                for broker_id in self._context.assignment(partition).replicas
                if broker_id not in replicas
            ]
        return found

    def must_delete_reassigned(self) -> bool:
        """Whether a replica that was reassigned to another broker is deleted (KAFKA-16120)."""
        return True

    def _delete_topics(self, topics: list[str]) -> None:
        """Send the deletions first, because a new topic may reuse the name."""
        if not topics:
            return
        context, batch = self._context, self._batch
        context.topics_to_be_deleted.update(dict.fromkeys(topics))
        partitions = context.partitions_of(topics)
        batch.begin()
        batch.add_update_metadata(context.on_zookeeper, partitions)
        for partition in partitions:
            for broker_id in context.assignment(partition).replicas:
                batch.add_stop_replica(broker_id, partition, delete=True)
        batch.send()
        for topic in topics:
            context.remove_topic(topic)
