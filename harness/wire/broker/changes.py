"""Records the admin requests of real clients that the rules depend on, as the operations of simulated clients.

These are the creation of a topic, deletions and elections. Only the broker knows what a request means: Metadata can
create a topic, and AlterConfigs deletes the settings that it does not name. So these operations begin and end there.
"""

from typing import Any

from fencepost.harness.wire.broker.processes import OpenOperation, Processes
from fencepost.histories.event import INFO
from fencepost.model.client.classification import ADMINISTRATION, GROUP_DELETION, outcome
from fencepost.model.configuration.shape import FIRST_CLIENT_ID
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.group import DeleteGroupRequest, OffsetDeleteRequest, partition_name


class Changes:
    """The open operations of all brokers, by their processes."""

    def __init__(self, processes: Processes) -> None:
        self._processes = processes
        self._open: dict[int, OpenOperation] = {}

    def invoke(self, host_id: int, request: Any) -> int | None:
        """Record one of the model's requests, and return its process; None if it is no such change."""
        described = _described(request)
        if described is None:
            return None
        operation = self._processes.invoke(host_id - FIRST_CLIENT_ID, *described)
        self._open[operation.process] = operation
        return operation.process

    def complete(self, process: int, response: Any) -> None:
        """Record the model's response."""
        operation = self._open.pop(process)
        kind = GROUP_DELETION if operation.f in ("delete-group", "delete-offsets") else ADMINISTRATION
        self._processes.complete(
            operation, outcome(kind, response.error, False), response.error, **getattr(response, "result", {})
        )

    def abandon_all(self) -> None:
        """Record that the requests of brokers that have died are indeterminate."""
        while self._open:
            self._processes.complete(self._open.popitem()[1], INFO, errors.DISCONNECTED)


def _described(request: Any) -> tuple[str, str, dict[str, Any]] | None:
    """Return the operation, its key and its value."""
    if isinstance(request, DeleteGroupRequest):
        return "delete-group", request.group, {}
    if isinstance(request, OffsetDeleteRequest):
        return "delete-offsets", request.group, {"partitions": list(map(partition_name, request.partitions))}
    if not isinstance(request, AdminRequest):
        return None
    f, given = request.operation, request.arguments
    if f == "create-topic" and not given.get("validate_only"):
        assignments = given.get("assignments")
        return (
            f,
            given["name"],
            {
                "partitions": given.get("partitions", -1),
                "replication_factor": given.get("replication_factor", -1),
                "configs": given.get("configs", {}),
                **({"assignments": assignments} if assignments else {}),
            },
        )
    if f == "delete-topic":
        return f, given["name"], {}
    if f == "alter-config" and given["resource_type"] == "topic":
        return f, given["resource_name"], {"name": given["key"], "value": given["value"]}
    if f == "delete-acl":
        entry = {name: given[name] for name in ("principal", "operation", "permission")}
        return f, f"{given['resource_type']}:{given['resource_name']}", entry
    if f == "elect-leader":
        return f, f"{given['topic']}-{given['partition']}", {"election_type": given["election_type"]}
    return None
