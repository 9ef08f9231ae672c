"""How a controller of the quorum tells brokers that are still on ZooKeeper of the metadata (MigrationPropagator).

They get the requests that ZooKeeper mode's controllers send, by the same channels and in the same batches, under the
epoch of /controller_epoch that the claim gave, and with the broker epoch of their registration with the quorum. What
each was told last is in the context, which is compared with the image.

A broker that has registered anew is told everything once it is unfenced, and deletes what else it has. In 3.9 it only
does so after a fail-over of the controller (see docs/explanation/flaws-found-in-kafka.md). Unlike the controllers of
ZooKeeper mode, this one tells every change of an ISR by LeaderAndIsr, deletes topics at once, and has replicas deleted
that were reassigned.

Left out: 3.9 names fenced brokers among the live ones, and goes on with what its queues hold when it is deposed.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.model.metadata.image import MetadataImage, PartitionRegistration
from fencepost.model.protocol.zk_controller import LeaderAndIsrRequest, TopicPartition
from fencepost.model.zk_controller.context import ControllerContext, LeaderAndIsr, ReplicaAssignment
from fencepost.model.zk_controller.request_batch import ControllerBrokerRequestBatch


class HybridContext(ControllerContext):
    """What the brokers on ZooKeeper were told; live_brokers are those registered with the quorum.

    fenced: those of them that are not active. on_zookeeper: those that are told.
    """

    def reset(self) -> None:
        """Forget everything."""
        super().reset()
        self.fenced: dict[int, None] = {}
        self.on_zookeeper: dict[int, None] = {}

    def is_live(self, broker_id: int) -> bool:
        """The broker is registered and not fenced."""
        return super().is_live(broker_id) and broker_id not in self.fenced

    def live_or_shutting_down(self) -> list[int]:
        """Every broker that is not fenced, sorted."""
        return [broker_id for broker_id in sorted(self.live_brokers) if broker_id not in self.fenced]


class HybridRequestBatch(ControllerBrokerRequestBatch):
    """Requests that say that they come from the quorum."""

    def begin(self) -> None:
        """See `ControllerBrokerRequestBatch`."""
        super().begin()
        self._is_full = False

    def make_full(self, broker_ids: Iterable[int]) -> None:
        """These brokers get a LeaderAndIsr that names all that they are to host, even if that is nothing."""
        self._is_full = True
        self._leader_and_isr = {broker_id: {} for broker_id in broker_ids}

    def _send(self, broker_id: int, request_type: Any, *content: Any) -> None:
        request = request_type(
            self._node.node_id, self._context.epoch, self.broker_epoch(broker_id), *content, is_kraft_controller=True)
        if isinstance(request, LeaderAndIsrRequest):
            request.is_full = self._is_full
        self._channels.send(broker_id, request)


class MigrationPropagator:
    """Compares the image with what was told, and sends the difference."""

    def __init__(self, context: HybridContext, batch: HybridRequestBatch, channels: Any) -> None:
        self._context = context
        self._batch = batch
        self._channels = channels

    def stop(self) -> None:
        """Somebody else controls the brokers."""
        self._channels.shut_down()
        epoch, version = self._context.epoch, self._context.epoch_zk_version
        self._context.reset()
        self._context.epoch, self._context.epoch_zk_version = epoch, version

    def tell_everything(self, image: MetadataImage) -> None:
        """Begin to control the brokers: all metadata, then all roles."""
        context, batch = self._context, self._batch
        self._take_brokers(image)
        for topic in [topic for topic in context.topics if topic not in image.topics]:
            context.remove_topic(topic)
        partitions = [self._take_partition(image, key) for key in sorted(image.partitions)]
        batch.begin()
        batch.add_update_metadata(context.on_zookeeper, partitions)
        batch.send()
        self._tell_roles(partitions, context.on_zookeeper, is_full=True)

    def tell_changes(self, image: MetadataImage, changes: Iterable[tuple[str, Any]]) -> None:
        """What has changed, to those whom it concerns; everything to brokers that are there anew."""
        context, batch = self._context, self._batch
        changed = list(changes)
        new = self._take_brokers(image)
        self._delete_topics([name for name, topic_id in context.topics.items() if image.topics.get(name) != topic_id])
        keys = [key for table, key in changed
                if table == "partitions" and key in image.partitions and self.must_tell(key[0])]
        removed = self._removed_replicas(image, keys)
        partitions = [self._take_partition(image, key) for key in keys]
        if any(table == "brokers" for table, _ in changed):
            batch.begin()
            batch.add_update_metadata(context.on_zookeeper, ())
            batch.send()
        if new:
            batch.begin()
            batch.add_update_metadata(new, context.partitions())
            batch.send()
            self._tell_roles(list(context.partitions()), new, is_full=self.must_name_all_on_return())
        if partitions:
            self._tell_roles(partitions, context.on_zookeeper, removed)

    def _tell_roles(
        self, partitions: Iterable[TopicPartition], brokers: Iterable[int],
        removed: Iterable[tuple[int, TopicPartition]] = (), is_full: bool = False,
    ) -> None:
        context, batch, told = self._context, self._batch, dict.fromkeys(brokers)
        batch.begin()
        if is_full:
            batch.make_full(told)
        for partition in partitions:
            hosts = [replica for replica in context.assignment(partition).replicas if replica in told]
            batch.add_leader_and_isr(hosts, partition, context.leadership[partition], is_new=True)
        for broker_id, partition in removed:
            batch.add_stop_replica(broker_id, partition, delete=self.must_delete_reassigned())
        batch.send()

    def must_name_all_on_return(self) -> bool:
        """Whether a broker that is back is told that it has no other replicas than those named."""
        return True

    def must_tell(self, topic_id: str) -> bool:
        """Whether the brokers hear of a topic's partitions that have changed: of new ones, too (KAFKA-15149)."""
        return True

    # --- what the image says --------------------------------------------------------------------------------------

    def _take_brokers(self, image: MetadataImage) -> list[int]:
        """Take the brokers over; those on ZooKeeper that are there anew and may be told."""
        context = self._context
        before = {broker_id: context.live_brokers[broker_id] for broker_id in context.on_zookeeper}
        context.live_brokers = {broker.broker_id: broker.broker_epoch for _, broker in sorted(image.brokers.items())}
        context.fenced = {broker_id: None for broker_id in context.live_brokers if image.brokers[broker_id].fenced}
        context.on_zookeeper = {
            broker_id: None for broker_id in context.live_brokers
            if image.is_on_zookeeper(broker_id) and broker_id not in context.fenced}
        for broker_id, epoch in before.items():
            if broker_id not in context.on_zookeeper or context.live_brokers[broker_id] != epoch:
                self._channels.remove_broker(broker_id)
        new = [broker_id for broker_id in context.on_zookeeper
               if before.get(broker_id) != context.live_brokers[broker_id]]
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
            state.leader, state.leader_epoch, state.isr, state.leader_recovery_state, state.partition_epoch,
            context.epoch)
        return partition

    def _removed_replicas(
        self, image: MetadataImage, keys: Iterable[tuple[str, int]]
    ) -> list[tuple[int, TopicPartition]]:
        """(broker, partition) of replicas that are no more."""
        found = []
        for key in keys:
            partition = (image.topic_names[key[0]], key[1])
            replicas = image.partitions[key].replicas
            found += [(broker_id, partition) for broker_id in self._context.assignment(partition).replicas
                      if broker_id not in replicas]
        return found

    def must_delete_reassigned(self) -> bool:
        """A replica that was reassigned is of no use any more where it was (KAFKA-16120)."""
        return True

    def _delete_topics(self, topics: list[str]) -> None:
        """Before anything else is told: a new topic may have the name."""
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
