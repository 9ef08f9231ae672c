"""An application's admin operations: topics, settings, ACLs, elections, reassignments and committed offsets.

An operation's `key` is its topic, partition or resource. Each method sends one request through kafka-python, and
returns the fields that the history records for its result.
"""

import re
from collections.abc import Callable
from functools import partial
from typing import Any

from kafka import KafkaAdminClient
from kafka.admin import (
    ACL,
    ACLFilter,
    ACLOperation,
    ACLPermissionType,
    ConfigResource,
    ConfigResourceType,
    ResourcePattern,
    ResourceType,
)
from kafka.errors import for_code
from kafka.protocol.admin import DescribeConfigsRequest, IncrementalAlterConfigsRequest
from kafka.protocol.metadata import MetadataRequest

from fencepost.harness.engines.servers.connection.connector import Connector, send
from fencepost.harness.engines.servers.connection.failures import FAILURES, RequestFailed, name_of, raise_first_error
from fencepost.harness.tools.real_time.kafka.clients.consumer import parse_partition
from fencepost.histories.vocabulary import ALL_BROKERS
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors

_PREFERRED, _UNCLEAN = 0, 1
_SET, _DELETE = 0, 1
_DYNAMIC_TOPIC_CONFIG = 1
#: After these errors the client is closed, because the library would keep using its cached coordinator or controller.
_OUTDATED = (
    errors.NOT_COORDINATOR,
    errors.COORDINATOR_NOT_AVAILABLE,
    errors.NOT_CONTROLLER,
    errors.DISCONNECTED,
    errors.TIMED_OUT,
    errors.REQUEST_TIMED_OUT,
)


class AdminOperations:
    """Runs admin operations, with the names and fields of `fencepost.histories.vocabulary`.

    prefix: of the run's own topics. The names of other topics are not recorded.
    """

    def __init__(self, connector: Connector, prefix: str = "") -> None:
        self._prefix = prefix
        self._connector = connector
        self._client: KafkaAdminClient | None = None
        self.operations: dict[str, Callable[[Op], dict[str, Any]]] = {
            "create-topic": self._create_topic,
            "delete-topic": self._delete_topic,
            "alter-config": self._alter_config,
            "alter-group-config": partial(self._alter_config, scope="group"),
            "alter-broker-config": self._alter_broker_config,
            "delete-records": self._delete_records,
            "describe-config": self._describe_config,
            "create-acl": self._create_acl,
            "delete-acl": self._delete_acl,
            "describe-topics": self._describe_topics,
            "elect-leader": self._elect_leader,
            "reassign": self._reassign,
            "fetch-offsets": self._fetch_offsets,
            "final-offsets": self._fetch_offsets,
        }

    def run(self, operation: Op) -> dict[str, Any]:
        """Send the request once. Raises `RequestFailed`."""
        try:
            return self.operations[operation.f](operation)
        except FAILURES as failure:
            error = name_of(failure)
            if error in _OUTDATED:
                self.close()
            raise RequestFailed(error) from None

    def connect_to(self, broker: int) -> None:
        """Send the next requests to this broker if it answers. The library would keep to one that has stopped."""
        for _ in range(2):  # the first attempt may use a connection to the broker's former process
            try:
                send(self.client, MetadataRequest(topics=[], allow_auto_topic_creation=False), broker)
                self.client._controller_id = broker
                return
            except FAILURES:
                self.close()

    @property
    def client(self) -> KafkaAdminClient:
        """The library's client, which connects when it is first needed."""
        if self._client is None:
            self._client = self._connector.administrator()
        return self._client

    def close(self) -> None:
        client, self._client = self._client, None
        if client is not None:
            client.close()

    # --- topics -----------------------------------------------------------------------------------------------------

    def _create_topic(self, operation: Op) -> dict[str, Any]:
        size = {"num_partitions": operation.partition_count, "replication_factor": operation.replication_factor}
        layout = {"assignments": dict(enumerate(operation.assignments))} if operation.assignments else size
        answer = self.client.create_topics(
            {operation.key: {**layout, "configs": operation.configs}}, raise_errors=False
        )
        (topic,) = answer["topics"]
        raise_first_error([for_code(topic["error_code"])])
        return _identified(topic)

    def _delete_topic(self, operation: Op) -> dict[str, Any]:
        answer = self.client.delete_topics([operation.key], raise_errors=False)
        (topic,) = answer["topics"]
        raise_first_error([for_code(topic["error_code"])])
        return _identified(topic)

    def _describe_topics(self, _operation: Op) -> dict[str, Any]:
        return {
            "topics": {
                topic["name"]: str(topic.get("topic_id"))
                for topic in self.client.describe_topics()
                if not topic.get("is_internal") and topic["name"].startswith(self._prefix)
            }
        }

    def _delete_records(self, operation: Op) -> dict[str, Any]:
        place = parse_partition(f"{operation.topic}-{operation.partition}")
        return {"low_watermark": self.client.delete_records({place: operation.offset})[place]["low_watermark"]}

    def _elect_leader(self, operation: Op) -> dict[str, Any]:
        place = parse_partition(operation.key)
        kind = _UNCLEAN if operation.election_type == "unclean" else _PREFERRED
        answer = self.client.elect_leaders(kind, {place.topic: [place.partition]}, raise_errors=False)
        raise_first_error(
            [
                for_code(answer.error_code),
                *(
                    for_code(partition.error_code)
                    for topic in answer.replica_election_results
                    for partition in topic.partition_result
                ),
            ]
        )
        return {}

    def _reassign(self, operation: Op) -> dict[str, Any]:
        if operation.replicas == []:
            raise RequestFailed(errors.INVALID_REPLICA_ASSIGNMENT, never_sent=True)  # the library sends no such request
        raise_first_error(
            self.client.alter_partition_reassignments({parse_partition(operation.key): operation.replicas}).values()
        )
        return {}

    # --- settings and ACLs ------------------------------------------------------------------------------------------

    def _alter_config(self, operation: Op, scope: str = "topic") -> dict[str, Any]:
        # Kafka refuses to SET a null value.
        change = ("DELETE" if operation.value is None else "SET", operation.value)
        resource = ConfigResource(ConfigResourceType[scope.upper()], operation.key, {operation.name: change})
        answer = self.client.alter_configs([resource], raise_on_unknown=False)[scope][operation.key]
        code = re.match(r"\[Error (-?\d+)\]", answer)  # the library returns errors as text here
        raise_first_error([for_code(int(code[1]))] if code else [])
        return {}

    def _alter_broker_config(self, operation: Op) -> dict[str, Any]:
        """Change one broker's setting, which that broker must validate, or the default of all."""
        is_default = operation.key == ALL_BROKERS
        change = (operation.name, _DELETE if operation.value is None else _SET, operation.value)
        resource = (ConfigResourceType.BROKER, "" if is_default else operation.key, [change])
        request = IncrementalAlterConfigsRequest(resources=[resource], validate_only=False)
        answer = send(self.client, request, None if is_default else int(operation.key))
        raise_first_error(for_code(response.error_code) for response in answer.responses)
        return {}

    def _describe_config(self, operation: Op) -> dict[str, Any]:
        entries = _topic_settings(self.client, operation.key)
        overrides = sorted(entry.name for entry in entries if entry.config_source == _DYNAMIC_TOPIC_CONFIG)
        return {"entries": {entry.name: entry.value for entry in entries}, "overrides": overrides}

    def _create_acl(self, operation: Op) -> dict[str, Any]:
        raise_first_error(self.client.create_acls([ACL(*_entry(operation))])["failed"])
        return {}

    def _delete_acl(self, operation: Op) -> dict[str, Any]:
        raise_first_error(error for _, _, error in self.client.delete_acls([ACLFilter(*_entry(operation))]))
        return {}

    # --- committed offsets ------------------------------------------------------------------------------------------

    def _fetch_offsets(self, operation: Op) -> dict[str, Any]:
        places = [parse_partition(f"{topic}-{index}") for topic, index in operation.partitions]
        answer = self.client.list_group_offsets({operation.group: places})[operation.group]
        return {"offsets": {f"{place.topic}-{place.partition}": found.offset for place, found in answer.items()}}


def _topic_settings(client: KafkaAdminClient, topic: str) -> list[Any]:
    """Return all settings of a topic. Raises the broker's error, which the library's `describe_configs` ignores."""
    (result,) = send(client, DescribeConfigsRequest(resources=[(ConfigResourceType.TOPIC, topic, None)])).results
    if result.error_code:
        raise for_code(result.error_code)()
    return list(result.configs)


def _identified(topic: dict[str, Any]) -> dict[str, Any]:
    """Return the topic's id as a field, if the response has one. A deletion in ZooKeeper mode has none."""
    return {"topic_id": str(topic["topic_id"])} if topic.get("topic_id") else {}


def _entry(operation: Op) -> tuple[Any, ...]:
    """Return an ACL's parts in the library's order: principal, host, operation, permission, resource."""
    kind, _, resource = operation.key.partition(":")
    return (
        operation.principal,
        "*",
        ACLOperation[operation.operation],
        ACLPermissionType[operation.permission],
        ResourcePattern(ResourceType[kind.upper()], resource),
    )
