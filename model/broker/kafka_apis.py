"""Authorises and dispatches the requests of a broker, in either mode (KafkaApis).

A subclass for each mode supplies the metadata image, the controller's id and the handling of admin requests.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from typing import Any

from fencepost.histories.acls import PERMISSIONS
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.broker.applied_settings import DynamicSettings
from fencepost.model.broker.authorizer import Authorizer
from fencepost.model.broker.controller_channel import RequestChannel
from fencepost.model.broker.groups.source import CoordinatorSource
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.broker.producer_ids import ProducerIdManager
from fencepost.model.broker.record_deletion import delete_records
from fencepost.model.broker.recorded_requests import ReplyWrapper, RequestRecorder
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.broker.transactions.apis import TransactionApis
from fencepost.model.broker.transactions.coordinator import TransactionCoordinator
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage, PartitionRegistration
from fencepost.model.metadata.records import CLUSTER_NAME
from fencepost.model.protocol import consumer_group, data, errors, group
from fencepost.model.protocol.controller import AdminRequest, AdminResponse
from fencepost.model.protocol.transaction import WriteTxnMarkersRequest


class _PartlyRefused(ReplyWrapper):
    """A reply that adds the topics that the broker refused to the coordinator's OffsetCommit response."""

    __slots__ = ("_refused",)

    def __init__(self, reply: Reply, refused: dict[str, str]) -> None:
        super().__init__(reply)
        self._refused = refused

    def send(self, response: group.OffsetCommitResponse) -> None:
        super().send(replace(response, refused=self._refused))


_Topics = dict[str, tuple[str, tuple[data.PartitionMetadata, ...]]]


@lru_cache(maxsize=1024)  # all brokers describe the same states again and again
def _partition_metadata(state: PartitionRegistration) -> data.PartitionMetadata:
    return data.PartitionMetadata(state.leader, state.leader_epoch, state.isr)


class ExtraHandlers:
    """Request handlers that a run adds to every broker, such as those for real clients.

    makers: functions that return handlers by the type of request. A broker calls each when its listener opens.
    """

    def __init__(self) -> None:
        self.makers: list[Callable[[Node, KafkaApis], dict[type, Callable[[Any, Reply], None]]]] = []


class KafkaApis:
    """One broker's replica manager, coordinators and authoriser, and the listener for their requests.

    isr_channel, producer_id_channel: the channels for AlterPartition and AllocateProducerIds.
    settings: those that its logs use, if they are not the image's.
    """

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        composer: Composer,
        image: MetadataImage,
        isr_channel: RequestChannel,
        producer_id_channel: RequestChannel,
        settings: DynamicSettings | None = None,
    ) -> None:
        self._node = node
        self._config = config
        self.image = image
        #: A version of the image, and its unfenced brokers and its topics. Responses share the dict.
        self._described: tuple[int, tuple[int, ...], _Topics] = -1, (), {}
        self.authorizer = composer(Authorizer)(node, config, image)
        self.replica_manager = composer(ReplicaManager)(node, config, composer, image, isr_channel, settings or image)
        self.coordinator = composer(CoordinatorSource)().coordinator(
            node, config, self.replica_manager.coordinator_log, image, composer
        )
        self.replica_manager.partition_listeners.append(self.coordinator)
        self.producer_ids = ProducerIdManager(node, producer_id_channel)
        self.transactions = composer(TransactionCoordinator)(
            node, config, self.replica_manager.coordinator_log, image, self.producer_ids
        )
        self.replica_manager.partition_listeners.append(self.transactions)
        self.replica_manager.marker_requests.writers[OFFSETS_TOPIC] = self.coordinator.write_marker
        self._transaction_apis = TransactionApis(self.authorizer, image, self.transactions, self.coordinator)
        #: The internal topics whose creation this broker has requested and is waiting for.
        self._creating: list[str] = []
        self._requests: dict[type, Callable[[Any, Reply], None]] = {}
        self._recorder = RequestRecorder(node, self.coordinator)

    # --- what differs by mode -----------------------------------------------------------------------------------------

    def controller_id(self) -> int:
        """Return the id of the controller that this broker knows, or -1."""
        raise NotImplementedError

    def metadata_offset(self) -> int:
        """Return the last applied metadata offset; -1 if there is none, or the mode has no offsets."""
        raise NotImplementedError

    def mode_handlers(self) -> dict[type, Callable[[Any, Reply], None]]:
        """Return the handlers of the requests that only this mode has."""
        return {}

    def administer(self, request: AdminRequest, callback: Callable[..., None], *context: Any) -> None:
        """Run an authorised admin request, then call `callback(response, *context)`; with None if indeterminate."""
        raise NotImplementedError

    # --- the listener ---------------------------------------------------------------------------------------------

    def observe_derived_state(self) -> None:
        """Record the derived state of all replicas and of both coordinators."""
        for partition in self.replica_manager.partitions.values():
            partition.observe_derived_state(partition.role == LEADER)
        self.coordinator.observe_derived_state()
        self.transactions.observe_derived_state()

    def open_listener(self) -> None:
        """Start serving clients and other brokers."""
        self._requests = {
            data.ProduceRequest: self._handle_produce,
            data.FetchRequest: self._handle_fetch,
            data.ListOffsetsRequest: self._handle_list_offsets,
            data.OffsetsForLeaderEpochRequest: self.replica_manager.consumer_requests.handle_offsets_for_leader_epoch,
            data.DeleteRecordsRequest: self._handle_delete_records,
            data.FollowerFetchRequest: self.replica_manager.follower_fetches.handle,
            WriteTxnMarkersRequest: self.replica_manager.marker_requests.handle,
            data.InitProducerIdRequest: self._handle_init_producer_id,
            data.MetadataRequest: self._handle_metadata,
            data.DescribeRequest: self._handle_describe,
            group.FindCoordinatorRequest: self._handle_find_coordinator,
            group.JoinGroupRequest: self._handle_join_group,
            group.SyncGroupRequest: self._handle_sync_group,
            group.GroupHeartbeatRequest: self._handle_heartbeat,
            group.LeaveGroupRequest: self._handle_leave_group,
            group.OffsetCommitRequest: self._handle_offset_commit,
            group.OffsetFetchRequest: self._handle_offset_fetch,
            group.OffsetDeleteRequest: self._handle_offset_delete,
            group.DeleteGroupRequest: self._handle_delete_group,
            consumer_group.ConsumerGroupHeartbeatRequest: self._handle_consumer_group_heartbeat,
            consumer_group.ListGroupsRequest: self._handle_list_groups,
            consumer_group.DescribeGroupRequest: self._handle_describe_group,
            AdminRequest: self._handle_admin,
            **self._transaction_apis.handlers(),
            **self.mode_handlers(),
        }
        self._requests.update(self._recorder.around(self._requests))
        for make in self._node.simulation.shared(ExtraHandlers).makers:
            self._requests.update(make(self._node, self))
        self._node.handlers.update(self._requests)

    def handler_of(self, request: type) -> Callable[[Any, Reply], None]:
        """Return the listener's handler for a type of request."""
        return self._requests[request]

    def close_listener(self) -> None:
        """Stop serving clients and other brokers."""
        for request in self._requests:
            self._node.handlers.pop(request, None)

    def _handle_produce(self, request: data.ProduceRequest, reply: Reply) -> None:
        transactional_id = request.transactional_id
        if transactional_id is not None and not self._transaction_apis.may_write(request.principal, transactional_id):
            reply.send(data.ProduceResponse(errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED))
        elif self.authorizer.authorise(request.principal, "WRITE", "topic", request.topic):
            self.replica_manager.produce_requests.handle(request, reply)
        else:
            reply.send(data.ProduceResponse(errors.TOPIC_AUTHORIZATION_FAILED))

    def _handle_fetch(self, request: data.FetchRequest, reply: Reply) -> None:
        if self.authorizer.authorise(request.principal, "READ", "topic", request.topic):
            self.replica_manager.consumer_requests.handle_fetch(request, reply)
        else:
            reply.send(data.FetchResponse(errors.TOPIC_AUTHORIZATION_FAILED))

    def _handle_list_offsets(self, request: data.ListOffsetsRequest, reply: Reply) -> None:
        if self.authorizer.authorise(request.principal, "DESCRIBE", "topic", request.topic):
            self.replica_manager.consumer_requests.handle_list_offsets(request, reply)
        else:
            reply.send(data.ListOffsetsResponse(errors.TOPIC_AUTHORIZATION_FAILED))

    def _handle_delete_records(self, request: data.DeleteRecordsRequest, reply: Reply) -> None:
        if self.authorizer.authorise(request.principal, "DELETE", "topic", request.topic):
            delete_records(self._node, self.replica_manager, request, reply)
        else:
            reply.send(data.DeleteRecordsResponse(errors.TOPIC_AUTHORIZATION_FAILED))

    def _handle_init_producer_id(self, request: data.InitProducerIdRequest, reply: Reply) -> None:
        """Without a transactional id, the principal needs IDEMPOTENT_WRITE, or WRITE on any topic (KIP-679)."""
        if request.transactional_id is not None:
            self._transaction_apis.handle_init_producer_id(request, reply)
        elif self.authorizer.authorise(request.principal, "IDEMPOTENT_WRITE", "cluster", CLUSTER_NAME) or (
            self.authorizer.may_write_some_topic(request.principal)
        ):
            self.producer_ids.next_producer_id(reply)
        else:
            reply.send(data.InitProducerIdResponse(errors.CLUSTER_AUTHORIZATION_FAILED))

    def _handle_metadata(self, request: data.MetadataRequest, reply: Reply) -> None:
        image = self.image
        if self._described[0] != image.version:
            unfenced = sorted([broker_id for broker_id, broker in image.brokers.items() if not broker.fenced])
            self._described = image.version, tuple(unfenced), self._describe_topics()
        _, brokers, topics = self._described
        if request.topics is not None:
            topics = {name: topics[name] for name in request.topics if name in topics}
        reply.send(data.MetadataResponse(None, brokers, self.controller_id(), topics, self.metadata_offset()))

    def _describe_topics(self) -> _Topics:
        image = self.image
        return {
            name: (topic_id, tuple(map(_partition_metadata, image.topic_partitions(topic_id))))
            for name, topic_id in sorted(image.topics.items())
        }

    def _may_describe(self, request: data.DescribeRequest) -> bool:
        operation = PERMISSIONS[f"describe-{request.what}"].operation
        return self.authorizer.authorise(request.principal, operation, request.resource_type, request.resource_name)

    def _handle_describe(self, request: data.DescribeRequest, reply: Reply) -> None:
        image = self.image
        if not self._may_describe(request):
            reply.send(data.DescribeResponse(errors.TOPIC_AUTHORIZATION_FAILED))
            return
        if request.what == "acls":
            resource = (request.resource_type, request.resource_name)
            entries = tuple(sorted((" ".join(acl[:3]), acl[2]) for acl in image.acls if acl[3:] == resource))
        elif request.resource_type == "topic" and request.resource_name not in image.topics:
            reply.send(data.DescribeResponse(errors.UNKNOWN_TOPIC_OR_PARTITION, offset=self.metadata_offset()))
            return
        else:
            resource = (request.resource_type, request.resource_name)
            entries = tuple(sorted((key[2], value) for key, value in image.configs.items() if key[:2] == resource))
        reply.send(data.DescribeResponse(None, entries, self.metadata_offset()))

    # --- groups ---------------------------------------------------------------------------------------------------

    def _may_read_group(self, principal: str, group_id: str) -> bool:
        return self.authorizer.authorise(principal, "READ", "group", group_id)

    def _handle_find_coordinator(self, request: group.FindCoordinatorRequest, reply: Reply) -> None:
        if request.for_transactions:
            response = self._transaction_apis.find_coordinator(request)
            if response is None:
                self._create_transactions_topic()
            reply.send(response or group.FindCoordinatorResponse(errors.COORDINATOR_NOT_AVAILABLE))
        elif not self.authorizer.authorise(request.principal, "DESCRIBE", "group", request.group):
            reply.send(group.FindCoordinatorResponse(errors.GROUP_AUTHORIZATION_FAILED))
        elif OFFSETS_TOPIC not in self.image.topics:
            self._create_offsets_topic()
            reply.send(group.FindCoordinatorResponse(errors.COORDINATOR_NOT_AVAILABLE))
        else:
            self.coordinator.handle_find_coordinator(request, reply)

    def _handle_join_group(self, request: group.JoinGroupRequest, reply: Reply) -> None:
        if self._may_read_group(request.principal, request.group):
            self.coordinator.handle_join_group(request, reply)
        else:
            reply.send(group.JoinGroupResponse(errors.GROUP_AUTHORIZATION_FAILED))

    def _handle_sync_group(self, request: group.SyncGroupRequest, reply: Reply) -> None:
        if self._may_read_group(request.principal, request.group):
            self.coordinator.handle_sync_group(request, reply)
        else:
            reply.send(group.SyncGroupResponse(errors.GROUP_AUTHORIZATION_FAILED))

    def _handle_heartbeat(self, request: group.GroupHeartbeatRequest, reply: Reply) -> None:
        if self.authorizer.authorise(request.principal, "READ", "group", request.group):
            self.coordinator.handle_heartbeat(request, reply)
        else:
            reply.send(group.GroupResponse(errors.GROUP_AUTHORIZATION_FAILED))

    def _handle_leave_group(self, request: group.LeaveGroupRequest, reply: Reply) -> None:
        if self._may_read_group(request.principal, request.group):
            self.coordinator.handle_leave_group(request, reply)
        else:
            reply.send(group.GroupResponse(errors.GROUP_AUTHORIZATION_FAILED))

    def _handle_offset_commit(self, request: group.OffsetCommitRequest, reply: Reply) -> None:
        """Pass the offsets of known, readable topics to the coordinator, even if other topics are refused.

        Unlike Kafka, this does not refuse an unknown partition of a known topic.
        """
        if not self._may_read_group(request.principal, request.group):
            reply.send(group.OffsetCommitResponse(errors.GROUP_AUTHORIZATION_FAILED))
            return
        topics = dict.fromkeys(partition[0] for partition, _, _ in request.offsets)
        refused = {
            topic: error for topic in topics if (error := self._commit_error(request.principal, topic)) is not None
        }
        if not refused:
            self.coordinator.handle_offset_commit(request, reply)
        elif len(refused) == len(topics):
            reply.send(group.OffsetCommitResponse(None, refused=refused))
        else:
            offsets = tuple(offset for offset in request.offsets if offset[0][0] not in refused)
            self.coordinator.handle_offset_commit(replace(request, offsets=offsets), _PartlyRefused(reply, refused))

    def _commit_error(self, principal: str, topic: str) -> str | None:
        if not self.authorizer.authorise(principal, "READ", "topic", topic):
            return errors.TOPIC_AUTHORIZATION_FAILED
        return None if topic in self.image.topics else errors.UNKNOWN_TOPIC_OR_PARTITION

    def _handle_offset_fetch(self, request: group.OffsetFetchRequest, reply: Reply) -> None:
        """Fail the whole request if one topic is denied. Kafka fails only that topic, but its consumer then throws."""
        authorise, principal = self.authorizer.authorise, request.principal
        if not authorise(principal, "DESCRIBE", "group", request.group):
            reply.send(group.OffsetFetchResponse(errors.GROUP_AUTHORIZATION_FAILED))
        elif all(authorise(principal, "DESCRIBE", "topic", topic) for topic in dict(request.partitions or ())):
            self.coordinator.handle_offset_fetch(request, reply)
        else:
            reply.send(group.OffsetFetchResponse(errors.TOPIC_AUTHORIZATION_FAILED))

    def _handle_offset_delete(self, request: group.OffsetDeleteRequest, reply: Reply) -> None:
        """Unlike Kafka, this does not refuse an unknown topic or partition."""
        authorise, principal = self.authorizer.authorise, request.principal
        if not authorise(principal, "DELETE", "group", request.group):
            reply.send(group.DeletionResponse(errors.GROUP_AUTHORIZATION_FAILED))
        elif all(authorise(principal, "READ", "topic", topic) for topic in dict(request.partitions)):
            self.coordinator.handle_offset_delete(request, reply)
        else:
            reply.send(group.DeletionResponse(errors.TOPIC_AUTHORIZATION_FAILED))

    def _handle_delete_group(self, request: group.DeleteGroupRequest, reply: Reply) -> None:
        if self.authorizer.authorise(request.principal, "DELETE", "group", request.group):
            self.coordinator.handle_delete_group(request, reply)
        else:
            reply.send(group.DeletionResponse(errors.GROUP_AUTHORIZATION_FAILED))

    def _handle_consumer_group_heartbeat(
        self, request: consumer_group.ConsumerGroupHeartbeatRequest, reply: Reply
    ) -> None:
        authorise, principal = self.authorizer.authorise, request.principal
        if not self._config.has_consumer_protocol:
            reply.send(consumer_group.ConsumerGroupHeartbeatResponse(errors.UNSUPPORTED_VERSION))
        elif not self._may_read_group(principal, request.group):
            reply.send(consumer_group.ConsumerGroupHeartbeatResponse(errors.GROUP_AUTHORIZATION_FAILED))
        elif all(authorise(principal, "DESCRIBE", "topic", topic) for topic in request.topics or ()):
            self.coordinator.handle_consumer_group_heartbeat(request, reply)
        else:
            reply.send(consumer_group.ConsumerGroupHeartbeatResponse(errors.TOPIC_AUTHORIZATION_FAILED))

    def _handle_list_groups(self, request: consumer_group.ListGroupsRequest, reply: Reply) -> None:
        """List only the groups that the principal may describe."""
        response = self.coordinator.list_groups()
        reply.send(
            replace(
                response,
                groups=tuple(
                    group
                    for group in response.groups
                    if self.authorizer.authorise(request.principal, "DESCRIBE", "group", group.group)
                ),
            )
        )

    def _handle_describe_group(self, request: consumer_group.DescribeGroupRequest, reply: Reply) -> None:
        if self.authorizer.authorise(request.principal, "DESCRIBE", "group", request.group):
            self.coordinator.handle_describe_group(request, reply)
        else:
            reply.send(consumer_group.DescribeGroupResponse(errors.GROUP_AUTHORIZATION_FAILED))

    def on_log_directory_failure(self) -> None:
        """Stop the replicas of a failed log directory. Each mode also informs its controller."""
        self.replica_manager.stop_offline_replicas()

    def _create_offsets_topic(self) -> None:
        """Auto-create __consumer_offsets, as the first FindCoordinator does."""
        config = self._config
        self.create_internal_topic(
            OFFSETS_TOPIC, config.offsets_topic_num_partitions, config.offsets_topic_replication_factor, {}
        )

    def _create_transactions_topic(self) -> None:
        """Auto-create __transaction_state, as the first FindCoordinator for a transactional id does."""
        config = self._config
        self.create_internal_topic(
            TRANSACTIONS_TOPIC,
            config.transaction_state_log_num_partitions,
            config.transaction_state_log_replication_factor,
            {
                "min.insync.replicas": str(config.transaction_state_log_min_isr),
                "unclean.leader.election.enable": "false",
            },
        )

    def create_internal_topic(self, name: str, partitions: int, replicas: int, configs: dict[str, str]) -> None:
        """Request a coordinator's topic, unless that is under way. It is compacted unless `configs` say otherwise."""
        if name not in self._creating:
            self._creating.append(name)
            arguments = {
                "name": name,
                "partitions": partitions,
                "replication_factor": replicas,
                "configs": {"cleanup.policy": "compact", **configs},
            }
            self.administer(AdminRequest("create-topic", arguments), self._on_internal_topic, name)

    def _on_internal_topic(self, response: AdminResponse | None, name: str) -> None:
        self._creating.remove(name)

    # --- administration -------------------------------------------------------------------------------------------

    def _handle_admin(self, request: AdminRequest, reply: Reply) -> None:
        is_of_group = request.operation == "alter-config" and request.arguments["resource_type"] == "group"
        operation, resource_type = PERMISSIONS["alter-group-config" if is_of_group else request.operation]
        argument = "resource_name" if request.operation == "alter-config" else "name"
        resource_name = CLUSTER_NAME if resource_type == "cluster" else request.arguments[argument]
        if not self.authorizer.authorise(request.principal, operation, resource_type, resource_name):
            reply.send(
                AdminResponse(
                    errors.TOPIC_AUTHORIZATION_FAILED
                    if resource_type == "topic"
                    else errors.CLUSTER_AUTHORIZATION_FAILED
                )
            )
            return
        self.administer(request, self._on_admin, reply)

    def _on_admin(self, response: AdminResponse | None, reply: Reply) -> None:
        reply.send(AdminResponse(errors.REQUEST_TIMED_OUT) if response is None else response)
