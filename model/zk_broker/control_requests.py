"""Handles the controller's LeaderAndIsr, UpdateMetadata and StopReplica requests (KafkaApis, ReplicaManager).

Every request must pass two checks. Its broker epoch must not be older than this incarnation's (KIP-380), and its
controller epoch must not be older than any that this process has accepted. LeaderAndIsr and StopReplica are then
checked per partition, by topic id and leader epoch. The caller of these checks records which requests were accepted or
fenced. A request is dropped if a newer connection of its controller has overtaken it (see `controller.late_requests`).

Requests are handled one at a time (replicaStateChangeLock). As in Kafka, a request with a new partition blocks all
others until the topic's configuration is read from ZooKeeper.

Not modelled: Kafka 3.9 keeps its old role if the new leader is missing or is not in its metadata cache. The model
becomes a follower at once, so that no leader outlives its epoch (ZK-KEPT-ROLE).
"""

from collections import deque
from collections.abc import Callable
from typing import Any

from fencepost.model.broker.receipts import observe_deletion
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.controller.late_requests import NewestConnections
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.process import WorkQueue
from fencepost.model.metadata.state_rows import image_rows
from fencepost.model.protocol import errors
from fencepost.model.protocol import zk_controller as control
from fencepost.model.zk_broker.metadata_cache import MetadataCache, registration
from fencepost.model.zk_controller.request_batch import LEADER_DURING_DELETE

#: Reads the configurations of topics, then calls back: (topics, callback, *context).
TopicReader = Callable[..., None]

_NAMES = {
    control.LeaderAndIsrRequest: "LeaderAndIsr",
    control.UpdateMetadataRequest: "UpdateMetadata",
    control.StopReplicaRequest: "StopReplica",
}


class ControlRequests(Component):
    """The receiving side of the controller's channel.

    controller_epoch: the highest epoch that this process has accepted, or read from ZooKeeper at start-up.
    broker_epoch: returns the czxid of this broker's registration.
    """

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        replica_manager: ReplicaManager,
        cache: MetadataCache,
        broker_epoch: Callable[[], int],
        read_topics: TopicReader,
        on_topic_deleted: Callable[[str], None],
    ) -> None:
        self._node = node
        self._metadata_work_us = config.partition_metadata_work_us
        self._role_work_us = config.replica_role_work_us
        self._work_queue = WorkQueue(node)
        self._replica_manager = replica_manager
        self._cache = cache
        self._broker_epoch = broker_epoch
        self._read_topics = read_topics
        self._on_topic_deleted = on_topic_deleted
        #: For the current request: this broker's broker and controller epochs before it and, if the request is stale,
        #: the state that it may change.
        self._own = (-1, 0)
        self._before: dict[str, list[int] | None] | None = None
        self._is_refused = False
        self._queue: deque[tuple[Callable[..., None], Any, Reply]] = deque()
        self._connections = NewestConnections()
        #: The partitions that it led when a controller began to send to it, and has not heard of since.
        self._unconfirmed: set[str] = set()
        self.controller_epoch = 0

    def open(self) -> None:
        """Start accepting requests."""
        self._node.handlers.update(
            {
                control.LeaderAndIsrRequest: self.handle_leader_and_isr,
                control.UpdateMetadataRequest: self.handle_update_metadata,
                control.StopReplicaRequest: self.handle_stop_replica,
            }
        )

    def handle_leader_and_isr(self, request: control.LeaderAndIsrRequest, reply: Reply) -> None:
        self._enqueue(self._leader_and_isr, request, reply)

    def handle_update_metadata(self, request: control.UpdateMetadataRequest, reply: Reply) -> None:
        self._enqueue(self._update_metadata, request, reply)

    def handle_stop_replica(self, request: control.StopReplicaRequest, reply: Reply) -> None:
        self._enqueue(self._stop_replica, request, reply)

    def _enqueue(self, handler: Callable[..., None], request: Any, reply: Reply) -> None:
        if self.is_late(reply):
            reply.reject()
            return
        self._queue.append((handler, request, reply))
        if len(self._queue) == 1:
            handler(request, reply)

    def _done(self) -> None:
        self._queue.popleft()
        if self._is_refused:
            self.observe_cache()
        if self._queue:
            handler, request, reply = self._queue[0]
            handler(request, reply)

    def observe_cache(self) -> None:
        """Record the broker's metadata cache, for a comparison with what has reached the broker."""
        if self._node.simulation.reports_copies:
            rows = {**image_rows(self._cache), "controller": self._cache.controller_id}
            self._node.observe("derived-state", value={"what": "broker cache", "rows": rows})

    # --- guards -------------------------------------------------------------------------------------------------------

    def is_late(self, reply: Reply) -> bool:
        """Whether a request has come on a newer connection of this controller. Kafka does not check."""
        return self._connections.is_old(reply)

    def first_controller_epoch(self, written: int) -> int:
        """Return the lowest controller epoch that a new process accepts: the one stored in ZooKeeper.

        Kafka 3.9 does not read it, and accepts the first controller that connects.
        """
        return written

    def must_forget_other_topics(self, request: control.UpdateMetadataRequest, reply: Reply) -> bool:
        """Whether a request that names every topic removes the others, whose deletion this broker has missed.

        Kafka 3.9 does that only for a KRaft controller (KAFKA-15799).
        """
        return True

    def must_stop_removed_leader(self) -> bool:
        """Whether a leader stops when a new channel shows that its replica was removed. Kafka 3.9 goes on leading."""
        return True

    @fencing_check
    def is_stale_broker_epoch(self, broker_epoch: int) -> bool:
        """Whether the request was meant for an earlier incarnation of this broker (KIP-380). -1 means unknown."""
        return broker_epoch != -1 and broker_epoch < self._broker_epoch()

    @fencing_check
    def is_stale_leader_and_isr(self, controller_epoch: int) -> bool:
        """Whether the LeaderAndIsr comes from a replaced controller."""
        return controller_epoch < self.controller_epoch

    @fencing_check
    def is_stale_update_metadata(self, controller_epoch: int) -> bool:
        """Whether the UpdateMetadata comes from a replaced controller."""
        return controller_epoch < self.controller_epoch

    @fencing_check
    def is_stale_stop_replica(self, controller_epoch: int) -> bool:
        """Whether the StopReplica comes from a replaced controller."""
        return controller_epoch < self.controller_epoch

    @fencing_check
    def is_stale_leader_epoch(self, leader_epoch: int, local_epoch: int) -> bool:
        """Whether the leader epoch is not newer than the replica's own."""
        return leader_epoch <= local_epoch

    @fencing_check
    def is_stale_stop(self, leader_epoch: int, local_epoch: int) -> bool:
        """Whether the replica has a newer leader epoch. A topic deletion or a request without epoch is never stale."""
        return leader_epoch not in (control.EPOCH_DURING_DELETE, control.NO_EPOCH) and leader_epoch < local_epoch

    def _rejection(self, request: Any, is_stale: Callable[[int], bool]) -> str | None:
        """Return and record the error that rejects the whole request, or None if the request is accepted."""
        own_broker, own_controller = self._own = self._broker_epoch(), self.controller_epoch
        if request.controller_epoch > own_controller:
            self.observe_cache()  # The new controller is about to replace what may be wrong in it.
        error = None
        if self.is_stale_broker_epoch(request.broker_epoch):
            error = errors.STALE_BROKER_EPOCH
        elif is_stale(request.controller_epoch):
            error = errors.STALE_CONTROLLER_EPOCH
        else:
            self.controller_epoch = max(own_controller, request.controller_epoch)
        self._is_refused = error is not None
        if error is not None:
            self._node.observe(
                "request-fenced",
                value={"request": _NAMES[type(request)], "from": request.controller_id},
                error=error,
                controller_epoch=request.controller_epoch,
                broker_epoch=request.broker_epoch,
            )
        is_late = request.broker_epoch < own_broker or request.controller_epoch < own_controller
        self._before = self._known(request) if error is None and is_late else None
        return error

    def _known(self, request: Any) -> dict[str, list[int] | None]:
        """Return the local leader and leader epoch of each partition in the request."""
        known: dict[str, list[int] | None] = {}
        if isinstance(request, control.UpdateMetadataRequest):
            known["controller"] = [self._cache.controller_id]
        for state in request.partitions:
            name = f"{state.topic}-{state.partition}"
            place: Any = self._replica_manager.partitions.get(name)
            if isinstance(request, control.UpdateMetadataRequest):
                place = self._cache.partitions.get((self._cache.topics.get(state.topic, ""), state.partition))
                known[name] = None if place is None else [place.leader, place.leader_epoch]
            else:
                known[name] = None if place is None else [place.leader_id, place.leader_epoch]
        return known

    def _observe_accepted(self, request: Any) -> None:
        """Record an accepted request, if its epochs differed from this broker's."""
        own_broker, own_controller = self._own
        if (request.broker_epoch, request.controller_epoch) == self._own:
            return
        value = {
            "request": _NAMES[type(request)],
            "from": request.controller_id,
            "local_controller_epoch": own_controller,
            "local_broker_epoch": own_broker,
        }
        if self._before is not None:
            after = self._known(request)
            value["changed"] = [
                [name, known, after[name]] for name, known in self._before.items() if known != after[name]
            ]
        self._node.observe(
            "request-accepted",
            value=value,
            controller_epoch=request.controller_epoch,
            broker_epoch=request.broker_epoch,
        )

    # --- LeaderAndIsr -------------------------------------------------------------------------------------------------

    def _leader_and_isr(self, request: control.LeaderAndIsrRequest, reply: Reply) -> None:
        error = self._rejection(request, self.is_stale_leader_and_isr)
        if error is not None:
            reply.send(control.LeaderAndIsrResponse(error))
            self._done()
            return
        hosted = {(partition.topic_id, partition.index) for partition in self._replica_manager.partitions.values()}
        new = dict.fromkeys(
            state.topic for state in request.partitions if (state.topic_id, state.partition) not in hosted
        )
        if new:
            self._read_topics(list(new), self._process_roles, request, reply)
        else:
            self._process_roles(request, reply)

    def _process_roles(self, request: control.LeaderAndIsrRequest, reply: Reply) -> None:
        """Spend the simulated processing time, which grows with the number of new roles, then apply the roles."""
        work_us = self._metadata_work_us * len(request.partitions)
        if self._role_work_us:
            work_us += self._role_work_us * sum(
                not self.is_stale_leader_epoch(state.leader_epoch, self._local_epoch(state))
                for state in request.partitions
            )
        self._work_queue.spend(work_us, self._take_roles, request, reply)

    def _local_epoch(self, state: control.PartitionState) -> int:
        partition = self._replica_manager.partitions.get(f"{state.topic}-{state.partition}")
        return -1 if partition is None else partition.leader_epoch

    def _take_roles(self, request: control.LeaderAndIsrRequest, reply: Reply) -> None:
        refused = []
        for state in request.partitions:
            error = self._take_role(state)
            if error is not None:
                refused.append(((state.topic, state.partition), error))
        self._observe_accepted(request)
        reply.send(control.LeaderAndIsrResponse(None, tuple(refused)))
        self._done()

    def _take_role(self, state: control.PartitionState) -> str | None:
        manager = self._replica_manager
        if manager.logs.is_offline(f"{state.topic}-{state.partition}/{state.topic_id}"):
            return errors.KAFKA_STORAGE_ERROR
        logged = manager.logged_topic_id(state.topic, state.partition)
        if logged is not None and logged != state.topic_id:
            if not self.may_replace_other_topic(logged):
                return errors.INCONSISTENT_TOPIC_ID
            self._delete_stray(state.topic, logged, state.partition)
        if self._node.node_id not in state.replicas:
            return errors.UNKNOWN_TOPIC_OR_PARTITION
        if self.is_stale_leader_epoch(state.leader_epoch, self._local_epoch(state)):
            return errors.STALE_CONTROLLER_EPOCH
        manager.take_role(state.topic, state.topic_id, state.partition, registration(state))
        return None

    def may_replace_other_topic(self, topic_id: str) -> bool:
        """Whether to delete a log of another topic with this name: if the metadata no longer lists that topic.

        A broker keeps a log that was moved away while it was down. In Kafka 3.9, that blocks the new topic.
        """
        return topic_id not in self._cache.topic_names

    def _delete_stray(self, topic: str, topic_id: str, index: int) -> None:
        manager = self._replica_manager
        manager.stop(topic_id, index)
        if manager.logged_topic_id(topic, index) == topic_id:
            manager.delete_log(topic, topic_id, index, -1)

    # --- UpdateMetadata -----------------------------------------------------------------------------------------------

    def _update_metadata(self, request: control.UpdateMetadataRequest, reply: Reply) -> None:
        error = self._rejection(request, self.is_stale_update_metadata)
        work_us = 0 if error is not None else self._metadata_work_us * len(request.partitions)
        self._work_queue.spend(work_us, self._take_metadata, request, reply, error)

    def _take_metadata(self, request: control.UpdateMetadataRequest, reply: Reply, error: str | None) -> None:
        if error is None:
            self._observe_deletions(request)
            deleted = []
            if request.all_topics is not None and self.must_forget_other_topics(request, reply):
                deleted = self._cache.keep_only(request.all_topics)
            for topic in deleted + self._cache.update(request):
                self._on_topic_deleted(topic)
            if not request.is_kraft_controller:
                self._stop_removed_leaders(request)
            self._observe_accepted(request)
        reply.send(control.UpdateMetadataResponse(error))
        self._done()

    def _stop_removed_leaders(self, request: control.UpdateMetadataRequest) -> None:
        """Make up for a StopReplica that was lost with the queue of an earlier controller or registration.

        Only a leader stops and deletes its log. A removed follower keeps its log, as in Kafka.
        """
        manager, node_id = self._replica_manager, self._node.node_id
        if request.all_topics is not None:
            self._unconfirmed = {
                name for name, partition in manager.partitions.items() if partition.leader_id == node_id
            }
        for state in request.partitions if self._unconfirmed else ():
            name = f"{state.topic}-{state.partition}"
            partition = manager.partitions.get(name) if name in self._unconfirmed else None
            self._unconfirmed.discard(name)
            if partition is None or partition.topic_id != state.topic_id or node_id in state.replicas:
                continue
            if state.leader_epoch > partition.leader_epoch and self.must_stop_removed_leader():
                manager.stop(state.topic_id, state.partition)

    def _observe_deletions(self, request: control.UpdateMetadataRequest) -> None:
        announced = [state.topic for state in request.partitions if state.leader == LEADER_DURING_DELETE]
        if request.all_topics is not None:
            announced += [topic for topic in self._cache.topics if topic not in request.all_topics]
        for topic in dict.fromkeys(announced):
            observe_deletion(self._node, topic)

    # --- StopReplica --------------------------------------------------------------------------------------------------

    def _stop_replica(self, request: control.StopReplicaRequest, reply: Reply) -> None:
        error = self._rejection(request, self.is_stale_stop_replica)
        refused: list[tuple[control.TopicPartition, str]] = []
        for state in request.partitions if error is None else ():
            partition_error = self._stop(state)
            if partition_error is not None:
                refused.append(((state.topic, state.partition), partition_error))
        if error is None:
            self._observe_accepted(request)
        reply.send(control.StopReplicaResponse(error, tuple(refused)))
        self._done()

    def _stop(self, state: control.StopReplicaState) -> str | None:
        manager = self._replica_manager
        partition = manager.partitions.get(f"{state.topic}-{state.partition}")
        if any(log.startswith(f"{state.topic}-{state.partition}/") for log in manager.logs.offline_logs()):
            return errors.KAFKA_STORAGE_ERROR
        if partition is None:
            topic_id = manager.logged_topic_id(state.topic, state.partition)
            if state.delete_partition and topic_id is not None:
                manager.delete_log(state.topic, topic_id, state.partition, state.leader_epoch)
            return None
        if self.is_stale_stop(state.leader_epoch, partition.leader_epoch):
            return errors.FENCED_LEADER_EPOCH
        if state.delete_partition:
            manager.stop(partition.topic_id, state.partition)
        else:
            partition.fetching_stopped = True
        return None
