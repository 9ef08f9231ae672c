"""The lists of topics and partitions that many requests and responses have.

These are helpers for the handlers of real clients' requests. A call is one request at a simulated broker, and a
`Refusal` is an error that the handler gives without asking the model.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from fencepost.harness.wire.broker.call import Call, Refusal
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.protocol import errors

METADATA_TOPIC = "__cluster_metadata"
#: The errors of a broker that has just lost a partition or its disk, or does not know the partition yet.
OF_LEADER = (errors.NOT_LEADER_OR_FOLLOWER, errors.KAFKA_STORAGE_ERROR, errors.UNKNOWN_TOPIC_OR_PARTITION)


class Named(NamedTuple):
    """A partition in a request.

    is_unknown_id: the request identifies its topic by a UUID that this broker lacks.
    """

    topic: str
    number: int
    uuid: bytes | None = None
    is_unknown_id: bool = False

    @property
    def key(self) -> tuple[str, int]:
        """The partition in the model's requests."""
        return self.topic, self.number

    @property
    def name(self) -> str:
        """The partition's name, such as `orders-0`."""
        return f"{self.topic}-{self.number}"


def named(call: Call, topic: Message, number: int) -> Named:
    """Return a partition of a request's topic, which has either a name or an id."""
    name = topic.get("name", topic.get("topic"))
    if name is not None:
        return Named(name, number)
    name = call.image.topic_names.get(call.context.topic_id_of(topic.topic_id))
    return Named(name or call.context.name_in(topic), number, topic.topic_id, name is None)


def lookup_error(call: Call, partition: Named, operation: str) -> Refusal | None:
    """Return the error if the client may not do this with the topic, or the broker's metadata lacks the partition."""
    if partition.is_unknown_id:
        return Refusal(errors.UNKNOWN_TOPIC_ID)
    if not call.may(operation, "topic", partition.topic):
        return Refusal(errors.TOPIC_AUTHORIZATION_FAILED)
    return None if call.partition_state(*partition.key) else Refusal(errors.UNKNOWN_TOPIC_OR_PARTITION)


def unknown_topic_error(topics: Sequence[Message]) -> str:
    """Return the error of a broker that lacks these topics of a request, which have either names or ids."""
    return (
        errors.UNKNOWN_TOPIC_ID if any(topic.get("topic_id") for topic in topics) else errors.UNKNOWN_TOPIC_OR_PARTITION
    )


def by_topic(
    results: Mapping[Named, Any],
    values_of: Callable[[Named, Any], Values] | None = None,
    fields: tuple[str, str, str] = ("name", "partitions", "partition_index"),
) -> list[Values]:
    """Return a response's topics with their partitions. Without `values_of`, each result is an error.

    fields: what this response calls a topic's name, its partitions, and a partition's number.
    """
    name_field, partitions_field, number_field = fields
    topics: dict[tuple[str, bytes | None], list[Values]] = {}
    for partition, result in results.items():
        values = {"error_code": result} if values_of is None else values_of(partition, result)
        topics.setdefault((partition.topic, partition.uuid), []).append({number_field: partition.number, **values})
    return [
        {name_field: name, partitions_field: listed, **({"topic_id": uuid} if uuid else {})}
        for (name, uuid), listed in topics.items()
    ]


def current_leader(call: Call, partition: Named, endpoints: dict[int, Values]) -> Values:
    """Return the leader that this broker knows (KIP-951), and add its address to `endpoints`."""
    state = call.partition_state(*partition.key)
    if state is not None and state.leader >= 0:
        endpoints[state.leader] = call.endpoint(state.leader)
    return {} if state is None else {"current_leader": {"leader_id": state.leader, "leader_epoch": state.leader_epoch}}
