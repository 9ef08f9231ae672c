"""Says what a message does where its type does not: its operation, and the kind of its object.

All requests to ZooKeeper have one type. Their purposes are such as "SetData /brokers/topics/*/partitions/*/state".
"""

from typing import Any

from fencepost.model.kernel.change_messages import PluginRequest, PluginResponse
from fencepost.model.protocol.controller import AdminRequest, AdminResponse, EnvelopeRequest
from fencepost.model.protocol.raft import RaftFetchResponse
from fencepost.model.protocol.zk_controller import StopReplicaRequest
from fencepost.model.protocol.zookeeper import CheckOp, ClientReply, ClientRequest, MultiOp, WatchEvent

#: The children of these top-level znodes are kinds of object. Those of all others are single objects.
_DIRECTORIES = ("admin", "brokers", "config", "kafka-acl")
#: The names below an object that are the same for all objects.
_PARTS = ("partitions", "state", "ids", "owners", "offsets")


class Purposes:
    """Describes the messages of one run, in their order. A response has the purpose of its request."""

    def __init__(self) -> None:
        self._requests: dict[tuple[object, int], str] = {}

    def words(self, connection: object, number: int, message: object) -> str:
        """Return the type and the purpose of a message. number: its correlation id."""
        name = type(message).__name__
        key = connection, message.xid if isinstance(message, ClientRequest | ClientReply) else number
        if isinstance(message, ClientReply | AdminResponse | PluginResponse):
            purpose = self._requests.pop(key, "")
        elif purpose := _purpose(message):
            self._requests[key] = purpose
        if not purpose:
            return name
        if isinstance(message, PluginRequest | PluginResponse):
            return purpose if isinstance(message, PluginRequest) else f"the answer to {purpose}"
        return f"{name} ({purpose})"


def _purpose(message: object) -> str:
    match message:
        case ClientRequest():
            return _of_zookeeper(message.operation)
        case WatchEvent():
            return f"{message.type} {kind_of_znode(message.path)}"
        case EnvelopeRequest():
            return _purpose(message.request)
        case AdminRequest():
            return f"{message.operation} {message.arguments.get('resource_type', '')}".strip()
        case RaftFetchResponse():
            # Every combination of records would be a step of its own, so the first stands for all.
            return next((type(record).__name__ for batch in message.batches for record in batch.records), "")
        case StopReplicaRequest():
            return "delete" if any(state.delete_partition for state in message.partitions) else ""
        case PluginRequest():
            return type(message.message).__name__
    return ""


def _of_zookeeper(operation: Any) -> str:
    if isinstance(operation, MultiOp):
        return ", ".join(
            dict.fromkeys(_of_zookeeper(part) for part in operation.operations if type(part) is not CheckOp)
        )
    return f"{type(operation).__name__.removesuffix('Op')} {kind_of_znode(getattr(operation, 'path', ''))}".strip()


def kind_of_znode(path: str) -> str:
    """Return a path with `*` for each name of a topic, a partition, a broker or another single object."""
    names = path.split("/")[1:]
    fixed = 2 if names and names[0] in _DIRECTORIES else 1
    return "".join(f"/{name if place < fixed or name in _PARTS else '*'}" for place, name in enumerate(names))
