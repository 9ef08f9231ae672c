"""The admin client: changes and reads topics, configurations, ACLs, leaders and assignments.

A request goes to any broker, which forwards writes to the active controller. A write is sent once, because a retry
could see the effect of the first attempt (so can a broker's retry, see `classification`). With `retry`, the client
repeats it until the controller decides; the outcome is indeterminate if the change is found already made. A read fails
if it gets no response.

Before a voter change the client describes the quorum through the same broker (kafka-metadata-quorum describe). This
makes the broker find the current leader. Without it, the broker would keep sending the change to the old leader.
"""

from typing import Any

from fencepost.histories.event import FAIL, OK
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.partition_names import split_partition
from fencepost.histories.vocabulary.operations import ALL_BROKERS
from fencepost.histories.workload import Op
from fencepost.model.client.classification import ADMINISTRATION, BY_STATE
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.operation import Operation
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest, AdminResponse
from fencepost.model.protocol.data import DescribeRequest, DescribeResponse, MetadataRequest, MetadataResponse

#: The operations that the quorum itself decides.
_VOTER_CHANGES = ("add-controller", "remove-controller")
#: The writes that succeed again if they are repeated, so that an earlier attempt may follow the one that succeeded.
_REPEATABLE = ("alter-config", "alter-client", "delete-acl")
#: The changes of a setting -> the type of their resource.
_SCOPES = {"alter-config": "topic", "alter-group-config": "group", "alter-broker-config": "broker"}
#: The reads of a resource whose key is type:name -> what they ask for.
_DESCRIBED = {"describe-acls": "acls", "describe-client": "config"}
#: Fields of an operation that only the workload uses; they are not sent in the request.
_NOT_ARGUMENTS = ("at_us", "client", "queue", "asked", "f", "key", "retry", "repeat_until_us", "describe_first")


class Administrator:
    """Runs admin operations. Their names and fields are defined in `fencepost.histories.vocabulary`."""

    OPERATIONS = (
        "create-topic",
        "delete-topic",
        *_SCOPES,
        "describe-config",
        "create-acl",
        "delete-acl",
        "alter-client",
        "describe-topics",
        "elect-leader",
        "reassign",
        "unregister-broker",
        "update-feature",
        *_VOTER_CHANGES,
        *_DESCRIBED,
        "create-partitions",
    )

    def __init__(self, client: ClientProcess) -> None:
        self._client = client

    def run(self, operation: Operation) -> None:
        """Run any of `OPERATIONS`."""
        data, client = operation.data, self._client
        value = data.without(*_NOT_ARGUMENTS).to_data()
        client.invoke(operation, data.key or None, value, client.config.default_api_timeout_us)
        if operation.f == "describe-topics":
            self._ask(operation, MetadataRequest(), self._on_topics)
        elif operation.f == "describe-config":
            self._ask(operation, DescribeRequest("config", "topic", data.key, client.principal), self._on_config)
        elif operation.f in _DESCRIBED:
            resource_type, _, name = data.key.partition(":")
            request = DescribeRequest(_DESCRIBED[operation.f], resource_type, name, client.administrator)
            self._ask(operation, request, self._on_config)
        else:
            self._write(operation)

    # --- writes ---------------------------------------------------------------------------------------------------

    def _write(self, operation: Operation) -> None:
        if not operation.is_open:
            return
        client = self._client
        broker = client.any_broker()
        if operation.f in _VOTER_CHANGES and operation.data.describe_first:
            request = AdminRequest("describe-quorum", {}, client.administrator)
            client.request(
                broker, "admin", request, client.config.request_timeout_us, self._on_described, operation, broker
            )
        else:
            self._send(operation, broker)

    def _on_described(self, response: AdminResponse | None, operation: Operation, broker: int) -> None:
        if response is not None and response.error is None:
            self._send(operation, broker)
        else:
            self._client.try_later(operation, self._write, operation)

    def _send(self, operation: Operation, broker: int) -> None:
        if operation.is_open:
            name = "alter-config" if operation.f in _SCOPES else operation.f
            principal = self._client.principal if operation.data.as_client else self._client.administrator
            request = AdminRequest(name, _arguments(operation.data), principal)
            if operation.f == "add-controller":  # the tool reads the new controller's properties file
                request.arguments["address"] = self._client.controller_addresses.get(request.arguments["node_id"], "")
            self._client.attempt(operation, broker, "admin", request, self._on_written)

    def _on_written(self, response: AdminResponse | None, operation: Operation) -> None:
        client = self._client
        if not operation.is_open:
            return
        if response is not None and response.error is None:
            is_repeated = operation.f in _REPEATABLE and operation.in_doubt > 1
            client.complete(operation, OK, {**response.result, **({"repeated": True} if is_repeated else {})})
            return
        error = errors.DISCONNECTED if response is None else str(response.error)
        definite = client.settle(operation, ADMINISTRATION, error)
        # A workload's creation waits for brokers that are still starting. The operator's tool reports the refusal.
        is_refused = error in BY_STATE or (error, client.index) == (
            errors.INVALID_REPLICATION_FACTOR,
            OPERATORS_PROCESS,
        )
        if operation.data.retry and not definite and not is_refused:
            client.try_later(operation, self._write, operation)
        else:
            client.refuse(operation, ADMINISTRATION, error)

    # --- reads ----------------------------------------------------------------------------------------------------

    def _ask(self, operation: Operation, request: Any, callback: Any) -> None:
        client = self._client
        broker = client.any_broker()
        client.request(broker, "admin", request, client.config.request_timeout_us, callback, operation, broker)

    def _on_topics(self, response: MetadataResponse | None, operation: Operation, broker: int) -> None:
        if response is None or response.error is not None:
            self._fail(operation, response)
            return
        topics = {name: topic[0] for name, topic in response.topics.items()}
        self._client.complete(operation, OK, {"topics": topics, "node": broker, "offset": response.offset})

    def _on_config(self, response: DescribeResponse | None, operation: Operation, broker: int) -> None:
        if response is None or response.error is not None:
            self._fail(operation, response)
            return
        value = {"entries": dict(response.entries), "node": broker, "offset": response.offset}
        self._client.complete(operation, OK, value)

    def _fail(self, operation: Operation, response: MetadataResponse | DescribeResponse | None) -> None:
        error = errors.DISCONNECTED if response is None else response.error
        self._client.complete(operation, FAIL, None, error)


def _arguments(data: Op) -> dict[str, Any]:
    """Convert an operation of the workload to the arguments of its request."""
    key = data.key
    name = data.f
    if name == "create-topic":
        return {
            "name": key,
            "partitions": data.partition_count,
            "replication_factor": data.replication_factor,
            "configs": data.configs,
            **({"assignments": data.assignments} if data.assignments else {}),
        }
    if name == "delete-topic":
        return {"name": key}
    if name == "create-partitions":
        return {"name": key, "count": data.count}
    if name in _SCOPES:
        owner = "" if name == "alter-broker-config" and key == ALL_BROKERS else key
        return {"resource_type": _SCOPES[name], "resource_name": owner, "key": data.name, "value": data.value}
    resource_type, _, resource_name = key.partition(":")
    if name == "alter-client":
        return {
            "resource_type": resource_type,
            "resource_name": resource_name,
            "key": data.name,
            "value": data.value,
        }
    if name in ("create-acl", "delete-acl"):
        return {
            "principal": data.principal,
            "operation": data.operation,
            "permission": data.permission,
            "resource_type": resource_type,
            "resource_name": resource_name,
        }
    if name == "unregister-broker":
        return {"broker": int(key)}
    if name == "update-feature":
        return {"feature": key, "level": int(data.value or 0), "is_upgrade": data.name == "upgrade"}
    if name in _VOTER_CHANGES:
        return {"node_id": int(key), "directory_id": data.directory}
    topic, index = split_partition(key)
    if name == "elect-leader":
        return {"topic": topic, "partition": int(index), "election_type": data.election_type}
    return {"topic": topic, "partition": int(index), "replicas": data.replicas}
