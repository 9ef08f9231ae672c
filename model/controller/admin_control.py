"""Routes each admin operation to the part of the controller that handles it."""

from collections.abc import Callable
from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.controller.client_control import AclControl, ClientControl
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.configuration_control import MIN_INSYNC_REPLICAS, ConfigurationControl
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.controller.result import ApiError, Result
from fencepost.model.controller.topic_control import TopicControl
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest


class AdminControl:
    """Dispatches `AdminRequest` by its operation.

    Brokers authorise the requests that they forward. A request sent directly to the controller (KIP-919) is accepted
    only from super users. An ACL check here would only repeat the logic of the brokers.
    """

    def __init__(
        self,
        config: KafkaConfig,
        cluster: ClusterControl,
        topics: TopicControl,
        replication: ReplicationControl,
        configuration: ConfigurationControl,
        acls: AclControl,
        clients: ClientControl,
    ) -> None:
        self._cluster = cluster
        self._topics = topics
        self._replication = replication
        self._configuration = configuration
        self._super_users = tuple(user.strip() for user in config.super_users.split(";"))
        self._operations: dict[str, Callable[[dict[str, Any]], Result]] = {
            "create-topic": self._create_topic,
            "delete-topic": topics.delete,
            "create-partitions": self._create_partitions,
            "alter-config": self._alter_config,
            "alter-client": clients.alter,
            "create-acl": acls.create if config.authorizer_class_name else _without_authorizer,
            "delete-acl": acls.delete if config.authorizer_class_name else _without_authorizer,
            "elect-leader": replication.elect_leader,
            "reassign": replication.reassign,
            "unregister-broker": cluster.unregister_broker,
        }

    def add_operation(self, name: str, handle: Callable[[dict[str, Any]], Result]) -> None:
        """Serve a further operation."""
        self._operations[name] = handle

    def handle(self, request: AdminRequest) -> Result:
        """Handle an authorised request. Raises ApiError for an unknown operation."""
        operation = self._operations.get(request.operation)
        if operation is None:
            raise ApiError(errors.INVALID_REQUEST)
        return operation(request.arguments)

    def is_super_user(self, request: AdminRequest) -> bool:
        return request.principal in self._super_users

    def _create_topic(self, arguments: dict[str, Any]) -> Result:
        return _unless_validating(self._topics.create(arguments, self._cluster.heartbeats), arguments)

    def _create_partitions(self, arguments: dict[str, Any]) -> Result:
        return _unless_validating(self._topics.create_partitions(arguments, self._cluster.heartbeats), arguments)

    def _alter_config(self, arguments: dict[str, Any]) -> Result:
        result = self._configuration.alter(arguments)
        if result.records and arguments["key"] == MIN_INSYNC_REPLICAS and self._configuration.is_elr_enabled():
            value = arguments["value"]
            topic = arguments["resource_name"] if arguments["resource_type"] == "topic" else None
            minimum = self._configuration.default_min_insync_replicas() if value is None else int(value)
            result.records += self._replication.minimum_isr_changes(topic, minimum)
        return result


def _unless_validating(result: Result, arguments: dict[str, Any]) -> Result:
    """Drop the records if the request only asks whether it is valid."""
    return Result(response=result.response) if arguments.get("validate_only") else result


def _without_authorizer(_arguments: dict[str, Any]) -> Result:
    """Refuse an ACL operation with SECURITY_DISABLED, because authorizer.class.name is not set (AclApis)."""
    raise ApiError(errors.SECURITY_DISABLED)
