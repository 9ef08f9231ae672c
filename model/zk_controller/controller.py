"""The controller of one ZooKeeper-mode broker (KafkaController.scala): election, failover, resignation and events.

"Plan:" marks a method that queues its work as steps of the running controller event (see `event_manager`).
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.configuration.values import protocol_version
from fencepost.model.controller.late_requests import LateRequests
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import (
    AdminResponse,
    AllocateProducerIdsRequest,
    AllocateProducerIdsResponse,
    AlterPartitionRequest,
    AlterPartitionResponse,
)
from fencepost.model.protocol.zk_controller import (
    ControlledShutdownRequest,
    ControlledShutdownResponse,
    LeaderAndIsrRequest,
    StopReplicaRequest,
    StopReplicaResponse,
    TopicPartition,
)
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.broker_events import BrokerEvents
from fencepost.model.zk_controller.context import context_rows
from fencepost.model.zk_controller.controller_election import ControllerElection
from fencepost.model.zk_controller.election_events import AdminCallback, ElectionEvents
from fencepost.model.zk_controller.isr_events import IsrEvents
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome, ignore_results
from fencepost.model.zk_controller.log_directory_events import LogDirectoryEvents
from fencepost.model.zk_controller.parts import NO_CONTROLLER, ControllerParts
from fencepost.model.zk_controller.registration import BrokerRegistrar
from fencepost.model.zk_controller.restarted_leaders import RestartedLeaders
from fencepost.model.zk_controller.topic_events import TopicEvents

#: The znodes that only an active controller watches.
_WATCHED_WHILE_ACTIVE = (f"{znodes.BROKERS}/", znodes.PREFERRED_ELECTION, znodes.REASSIGN_PARTITIONS)
#: The first leader balance check comes this fraction of the interval after a failover (Kafka: 5 s of 300 s).
FIRST_BALANCE_CHECK_DIVISOR = 60


class ZkController:
    """The controller of one broker process, active or not. The package docstring explains how the process uses it.

    failovers: how often this process has become the active controller.
    """

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        client: KafkaZkClient,
        registrar: BrokerRegistrar,
        composer: Composer,
    ) -> None:
        self._node = node
        self._config = config
        self._composer = composer
        self._client = client
        self._registrar = registrar
        self.failovers = 0
        watch = None if uses_alter_partition(config) else self._on_reassigned_state
        self.parts = parts = ControllerParts(node, config, client, composer, self._on_answer, watch)
        self.brokers = composer(BrokerEvents)(parts)
        self._log_directories = LogDirectoryEvents(parts, self.brokers)
        self._late = composer(LateRequests)()
        self.topics = composer(TopicEvents)(parts)
        self.elections = composer(ElectionEvents)(parts)
        self.isrs = composer(IsrEvents)(parts)
        self._election = composer(ControllerElection)(parts, self._failover, self._resign)
        parts.events.on_moved = self._election.maybe_resign
        client.session_listeners.append(self)
        node.handlers.update(
            {
                AlterPartitionRequest: self.handle_alter_partition,
                AllocateProducerIdsRequest: self.handle_allocate_producer_ids,
                ControlledShutdownRequest: self.handle_controlled_shutdown,
            }
        )

    def start(self) -> None:
        """Enter the controller election. The broker must already be registered."""
        self.parts.events.put(self._on_startup)

    @property
    def is_active(self) -> bool:
        """Whether this process believes itself to be the active controller."""
        return self.parts.is_active

    @property
    def active_controller_id(self) -> int:
        """The active controller that this process last read from ZooKeeper; -1 for none."""
        return self.parts.active_controller_id

    def describe(self) -> dict[str, Any]:
        """The controller's state as plain data."""
        context = self.parts.context
        return {
            "active": self.is_active,
            "active_controller_id": self.active_controller_id,
            "controller_epoch": context.epoch,
            "queue": self.parts.events.size,
            "brokers": {
                str(broker_id): {"broker_epoch": epoch, "in_controlled_shutdown": broker_id in context.shutting_down}
                for broker_id, epoch in sorted(context.live_brokers.items())
            },
            "offline_partitions": sum(context.lacks_live_leader(state) for state in context.leadership.values()),
            "topics_to_be_deleted": sorted(context.topics_to_be_deleted),
            "reassigning": sorted(f"{topic}-{partition}" for topic, partition in context.being_reassigned),
            "unanswered_requests": {
                str(broker_id): self.parts.channels.queued(broker_id) for broker_id in sorted(context.live_brokers)
            },
        }

    def observe_context(self) -> None:
        """Record the context, if this controller is active."""
        if self.is_active:
            value = {"what": "controller context", "rows": context_rows(self.parts.context)}
            self._node.observe("derived-state", value=value)

    def slow_down(self, delay_us: int) -> None:
        """Inject a fault: add this delay to each event. 0 removes it."""
        self.parts.events.delay_us = delay_us

    # --- requests -------------------------------------------------------------------------------------------------

    def handle_alter_partition(self, request: AlterPartitionRequest, reply: Reply) -> None:
        failed = partial(_answer_error, reply.send, AlterPartitionResponse)
        if self._late.is_late_proposal(request, reply):
            reply.reject()
        else:
            self.parts.events.put(
                self.parts.witness.handle_proposal, self.isrs.on_alter_partition, request, reply, failed=failed
            )

    def handle_allocate_producer_ids(self, request: AllocateProducerIdsRequest, reply: Reply) -> None:
        failed = partial(_answer_error, reply.send, AllocateProducerIdsResponse)
        self.parts.events.put(self.isrs.on_allocate_producer_ids, request, reply, failed=failed)

    def handle_controlled_shutdown(self, request: ControlledShutdownRequest, reply: Reply) -> None:
        failed = partial(_answer_error, reply.send, ControlledShutdownResponse)
        self.parts.events.put(self.brokers.on_controlled_shutdown, request, reply, failed=failed)

    def elect_leader(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        """Queue the admin operation elect-leader. Calls `done(response)` exactly once."""
        failed = partial(_answer_error, done, AdminResponse)
        self.parts.events.put(self.elections.on_elect_leader, arguments, done, failed=failed)

    def reassign(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        """Queue the admin operation reassign. Calls `done(response)` exactly once."""
        failed = partial(_answer_error, done, AdminResponse)
        self.parts.events.put(self.elections.on_reassign, arguments, done, failed=failed)

    def on_unclean_election_enabled(self, topic: str | None) -> None:
        """Queue elections after unclean election was enabled for a topic, or for all topics if it is None."""
        self.parts.events.put(self.elections.on_unclean_election_enabled, topic)

    def _on_answer(self, broker_id: int, request: Any, response: Any) -> None:
        """Handle the responses that matter: replica deletions, and offline replicas in a LeaderAndIsr response.

        An error for the whole request, such as STALE_BROKER_EPOCH, names no partitions and is ignored.
        """
        if isinstance(request, LeaderAndIsrRequest):
            self._log_directories.on_response(broker_id, request, response)
        if not isinstance(request, StopReplicaRequest) or response.error is not None:
            return
        if any(each.delete_partition for each in request.partitions):
            self.parts.events.put(self._on_replicas_deleted, broker_id, request, response)

    def _on_replicas_deleted(
        self,
        broker_id: int,
        request: StopReplicaRequest,
        response: StopReplicaResponse,
    ) -> None:
        """Event TopicDeletionStopReplicaResponseReceived."""
        if not self.is_active:
            return
        refused = dict(response.partition_errors)
        asked = [(each.topic, each.partition) for each in request.partitions if each.delete_partition]
        failed = [partition for partition in asked if partition in refused]
        if failed:
            self.parts.deletion.fail_replicas([(partition, broker_id) for partition in failed])
        deleted = [(partition, broker_id) for partition in asked if partition not in failed]
        if deleted:
            self.parts.events.do(self.parts.deletion.complete_replicas, deleted)

    # --- the session -------------------------------------------------------------------------------------------------

    def before_initializing_session(self, proceed: Any) -> None:
        """Drop the queued events. The new session waits until the event Expire begins."""
        self.parts.events.clear_and_put(self._on_expire, proceed)

    def after_initializing_session(self) -> None:
        self.parts.events.put(self._on_register_broker_and_reelect)

    def _on_expire(self) -> None:
        """Event Expire: resign, and forget which controller is active."""
        self.parts.active_controller_id = NO_CONTROLLER
        self._resign()

    def _on_register_broker_and_reelect(self) -> None:
        """Event RegisterBrokerAndReelect: get a new broker epoch, then enter the election."""
        self.parts.events.block()
        self._registrar.register(self._on_registered)

    def _on_registered(self, error: str | None) -> None:
        if error is None:
            self.parts.events.unblock(self._election.reelect)
        else:
            self.parts.events.unblock(_give_up)

    def _on_startup(self) -> None:
        """Event Startup."""
        self._election.start(self.on_controller_znode)

    def on_controller_znode(self, event: zk.WatchEvent) -> None:
        """/controller was created, changed or deleted: events ControllerChange and Reelect."""
        deleted = event.type == zk.DELETED
        self.parts.events.put(self._election.reelect if deleted else self._election.maybe_resign)

    # --- failover ----------------------------------------------------------------------------------------------------

    def _failover(self) -> None:
        """Plan: the start-up steps of a new active controller (onControllerFailover)."""
        store, events, parts = self.parts.zk, self.parts.events, self.parts
        self.failovers += 1
        self._late.distrust_before(self._node.now_us)
        store.ask([zk.GetDataOp(znodes.FEATURE)], self._ensure_feature)
        if self.must_register_handlers():
            events.do(self.register_handlers)
        for parent in (znodes.LOG_DIR_EVENTS, znodes.ISR_CHANGES):
            store.ask([zk.GetChildrenOp(parent)], self._delete_notifications, parent)
        self.brokers.read_brokers()
        self.topics.read_topics()
        events.do(self._read_states)
        events.do(self._open_channels)
        self.topics.read_deletions()
        events.do(self._update_brokers)
        events.do(parts.replicas.start_up)
        events.do(parts.partitions.start_up)
        events.do(self._observe_ready)
        events.do(self.elections.on_reassignment_znode)
        events.do(self.elections.resume_reassignments)
        events.do(parts.deletion.resume_deletions)
        events.do(self.elections.on_preferred_election_znode)
        events.do(
            self.elections.schedule_balance,
            self._config.leader_imbalance_check_interval_us // FIRST_BALANCE_CHECK_DIVISOR,
        )

    def _ensure_feature(self, outcomes: list[ZkOutcome]) -> None:
        if outcomes[0].result.error == zk.NONODE:
            self.parts.zk.ask([zk.CreateOp(znodes.FEATURE, znodes.FeatureZnode())], ignore_results)

    def must_register_handlers(self) -> bool:
        """Every failover registers the handlers: a new session has no watches, and resigning drops the handlers."""
        return True

    def register_handlers(self) -> None:
        """Register the watch handlers before any read, so that no change is missed (KAFKA-928)."""
        self._client.child_handlers.update(
            {
                path: partial(self._put_event, event)
                for path, event in (
                    (znodes.BROKER_IDS, self.brokers.on_broker_change),
                    (znodes.TOPICS, self.topics.on_topic_change),
                    (znodes.DELETE_TOPICS, self.topics.on_topic_deletion),
                    (znodes.ISR_CHANGES, self.topics.on_isr_change_notification),
                )
            }
        )
        if self._config.log_directories > 1:  # a broker with one directory just stops when it fails
            notified = partial(self._put_event, self._log_directories.on_notification)
            self._client.child_handlers[znodes.LOG_DIR_EVENTS] = notified
        self._client.change_handlers.update(
            {
                znodes.PREFERRED_ELECTION: partial(self._put_event, self.elections.on_preferred_election_znode),
                znodes.REASSIGN_PARTITIONS: partial(self._put_event, self.elections.on_reassignment_znode),
            }
        )
        self.parts.zk.ask(
            [zk.ExistsOp(znodes.PREFERRED_ELECTION), zk.ExistsOp(znodes.REASSIGN_PARTITIONS)], ignore_results
        )

    def _put_event(self, process: Any, event: zk.WatchEvent) -> None:
        if event.type != zk.DELETED:
            self.parts.events.put(process)

    def _on_reassigned_state(self, event: zk.WatchEvent) -> None:
        parts = event.path.split("/")
        self.parts.events.put(self.elections.on_reassigned_isr_change, (parts[-4], int(parts[-2])))

    def _delete_notifications(self, outcomes: list[ZkOutcome], parent: str) -> None:
        paths = [f"{parent}/{name}" for name in outcomes[0].result.value or ()]
        self.parts.zk.write([zk.DeleteOp(path) for path in paths], ignore_results)

    def _read_states(self) -> None:
        self.brokers.watch_brokers(self.parts.context.live_or_shutting_down())
        partitions = list(self.parts.context.partitions())
        reads = [zk.GetDataOp(znodes.state_path(*partition)) for partition in partitions]
        self.parts.zk.ask(reads, self._on_states_read, partitions)

    def _on_states_read(self, outcomes: list[ZkOutcome], partitions: list[TopicPartition]) -> None:
        self.topics.take_states(outcomes, partitions)
        self._composer(RestartedLeaders)(self.parts).depose(outcomes, partitions)

    def _open_channels(self) -> None:
        for broker_id in self.parts.context.live_or_shutting_down():
            self.parts.channels.add_broker(broker_id)

    def _update_brokers(self) -> None:
        """Send the new controller's first UpdateMetadata to all brokers. It carries no partitions."""
        self.parts.send_update_metadata(self.parts.context.live_or_shutting_down(), [], is_first=True)

    def _observe_ready(self) -> None:
        context = self.parts.context
        value = {
            "brokers": context.live_or_shutting_down(),
            "topics": len(context.topics),
            "partitions": len(context.partition_states),
        }
        self.observe_context()
        self._node.observe("controller-ready", value=value, controller_epoch=context.epoch)
        self._node.at_point("controller.ready")

    # --- resignation -------------------------------------------------------------------------------------------------

    def _resign(self) -> None:
        """Drop all state, watch handlers and channels (onControllerResignation)."""
        parts = self.parts
        for path in (znodes.BROKER_IDS, znodes.TOPICS, znodes.DELETE_TOPICS, znodes.ISR_CHANGES, znodes.LOG_DIR_EVENTS):
            self._client.child_handlers.pop(path, None)
        for path in list(self._client.change_handlers):
            if path.startswith(_WATCHED_WHILE_ACTIVE):
                del self._client.change_handlers[path]
        self.elections.stop_balance()
        parts.channels.shut_down()
        parts.context.reset()


def uses_alter_partition(config: KafkaConfig) -> bool:
    """Whether leaders change ISRs through the controller (inter.broker.protocol.version 2.7-IV2 on)."""
    version = protocol_version(config.inter_broker_protocol_version)
    return version is None or version >= (2, 7, 2)


def _answer_error(send: Callable[[Any], None], response_type: Any, error: str) -> None:
    """Answer a request whose event was dropped or has failed."""
    send(response_type(error))


def _give_up() -> None:
    """End the event after a failed registration. The broker stays unregistered until its next session expiry."""
