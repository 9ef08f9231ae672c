"""CreateTopics (19), DeleteTopics (20) and CreatePartitions (37), and topics that are created on first use."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from fencepost.harness.wire.broker.call import PRINCIPAL, Call, Refusal
from fencepost.harness.wire.broker.listener import WireListener
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.configs import described_topic_configs, topic_config_error
from fencepost.harness.wire.requests.partitions import INTERNAL_TOPICS, METADATA_TOPIC
from fencepost.model.controller.configuration_control import is_legal_topic_name
from fencepost.model.metadata.records import CLUSTER_NAME
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest, AdminResponse

_TWICE = Refusal(errors.INVALID_REQUEST, "Duplicate topic name.")
#: Kafka's words, because applications search for them.
_EXISTS = "Topic '{}' already exists."


def create_on_first_use(call: Call, name: str) -> str:
    """Begin to create a topic with the broker's defaults, and return the error for this Metadata request."""
    if not (call.may("CREATE", "cluster", CLUSTER_NAME) or call.may("CREATE", "topic", name)):
        return errors.TOPIC_AUTHORIZATION_FAILED
    creating = call.listener.creating
    partitions = call.context.config.num_partitions * (len(creating) + 1)
    if name not in creating and name != METADATA_TOPIC and _limit_error(call, partitions) is None:
        creating.add(name)
        request = AdminRequest("create-topic", {"name": name})
        process = call.listener.changes.invoke(call.reply.peer, request)
        call.broker.administer(request, _on_created, call.listener, name, process)
    return errors.UNKNOWN_TOPIC_OR_PARTITION


def _on_created(response: AdminResponse | None, listener: WireListener, name: str, process: int) -> None:
    listener.creating.discard(name)
    listener.changes.complete(process, response or AdminResponse(errors.REQUEST_TIMED_OUT))


def _limit_error(call: Call, added: int) -> Refusal | None:
    limit = call.context.limits.partitions
    if len(call.image.partitions) + added <= limit:
        return None
    message = f"the simulated cluster holds at most {limit:,} partitions"
    call.context.note_gap(message)
    return Refusal(errors.POLICY_VIOLATION, message)


def _by_name(topics: Sequence[Message]) -> dict[str, Message | None]:
    """Return the topics by name; None for one that is named twice."""
    times = Counter(topic.name for topic in topics)
    return {topic.name: topic if times[topic.name] == 1 else None for topic in topics}


def handle_create(call: Call) -> None:
    """Create each topic, or only validate it."""
    topics = _by_name(call.request.topics)
    added = sum(_partition_count(call, topic) for topic in topics.values() if topic is not None)
    call.ask_all(
        {
            name: _TWICE
            if topic is None
            else _creation_error(call, topic)
            or _limit_error(call, added)
            or AdminRequest(
                "create-topic",
                {
                    "name": name,
                    "partitions": topic.num_partitions,
                    "replication_factor": topic.replication_factor,
                    "configs": {config.name: config.value for config in topic.configs},
                    "assignments": [list(one.broker_ids) for one in sorted(topic.assignments, key=_partition_index)],
                    "validate_only": call.request.validate_only,
                },
                PRINCIPAL,
            )
            for name, topic in topics.items()
        },
        _respond_create,
        topics,
    )


def _partition_index(assignment: Message) -> int:
    return int(assignment.partition_index)


def _partition_count(call: Call, topic: Message) -> int:
    asked: int = len(topic.assignments) or topic.num_partitions
    return asked if asked > 0 else call.context.config.num_partitions


def _creation_error(call: Call, topic: Message) -> Refusal | None:
    name = topic.name
    if name == METADATA_TOPIC:
        return Refusal(errors.INVALID_REQUEST, f"{name} is reserved for the metadata log")
    if not is_legal_topic_name(name):
        return Refusal(errors.INVALID_TOPIC_EXCEPTION, "a name has 1 to 249 letters, digits, '.', '_' and '-'")
    if name in call.image.topics:
        return None
    for other in call.image.topics:
        if other.replace(".", "_") == name.replace(".", "_"):
            return Refusal(errors.INVALID_TOPIC_EXCEPTION, f"the name collides with that of the topic {other}")
    for config in topic.configs:
        if (refusal := topic_config_error(config.name, config.value)) is not None:
            return refusal
    if topic.assignments and (topic.num_partitions, topic.replication_factor) != (-1, -1):
        return Refusal(errors.INVALID_REQUEST, "with an assignment, the numbers of partitions and replicas must be -1")
    if sorted(map(_partition_index, topic.assignments)) != list(range(len(topic.assignments))):
        return Refusal(errors.INVALID_REPLICA_ASSIGNMENT, "the partitions must be numbered from 0, without gaps")
    return None


def _respond_create(call: Call, responses: dict[str, Any], topics: dict[str, Message]) -> None:
    results: list[Values] = []
    for name, response in responses.items():
        if response.error is not None:
            exists = response.error == errors.TOPIC_ALREADY_EXISTS
            results.append(
                {"name": name, **error_values(response), **({"error_message": _EXISTS.format(name)} if exists else {})}
            )
            continue
        topic, topic_id = topics[name], response.result.get("topic_id")
        factor = len(topic.assignments[0].broker_ids) if topic.assignments else topic.replication_factor
        results.append(
            {
                "name": name,
                "topic_id": topic_id and call.context.uuid_of(topic_id),
                "num_partitions": _partition_count(call, topic),
                "replication_factor": call.context.config.default_replication_factor if factor == -1 else factor,
                "configs": described_topic_configs(call, {config.name: config.value for config in topic.configs}),
            }
        )
    call.respond_after_metadata(responses, topics=results)


def error_values(response: Any) -> Values:
    """Return the error of a `Refusal` or of a response of the model. A client has its own text for the latter."""
    return {"error_code": response.error, "error_message": getattr(response, "message", None)}


def handle_delete(call: Call) -> None:
    """Delete each topic, by its name or its id."""
    request = call.request
    asked = [(name, None) for name in request.get("topic_names", ())] + [
        (topic.name, topic.topic_id) for topic in request.get("topics", ())
    ]
    times = Counter(asked)
    requests: dict[tuple[str | None, bytes | None], AdminRequest | Refusal] = {}
    for name, uuid in times:
        found = name if uuid is None else call.image.topic_names.get(call.context.topic_id_of(uuid))
        if not call.context.is_enabled("delete.topic.enable"):
            requests[name, uuid] = Refusal("TOPIC_DELETION_DISABLED" if call.version >= 3 else errors.INVALID_REQUEST)
        elif (name is None) == (uuid is None) or times[name, uuid] > 1:
            requests[name, uuid] = Refusal(errors.INVALID_REQUEST, "give each topic once, by either its name or its id")
        elif found is None:
            requests[name, uuid] = Refusal(errors.UNKNOWN_TOPIC_ID)
        elif found in INTERNAL_TOPICS:
            requests[name, uuid] = Refusal(errors.INVALID_REQUEST, "the simulated cluster keeps its internal topics")
        else:
            requests[found, uuid] = AdminRequest("delete-topic", {"name": found}, PRINCIPAL)
    call.ask_all(requests, _respond_delete)


def _respond_delete(call: Call, responses: dict[tuple[str | None, bytes | None], Any]) -> None:
    call.respond_after_metadata(
        responses,
        responses=[
            {
                "name": name,
                "topic_id": uuid if response.error else call.context.uuid_of(response.result["topic_id"]),
                **error_values(response),
            }
            for (name, uuid), response in responses.items()
        ],
    )


def handle_create_partitions(call: Call) -> None:
    """Raise the number of partitions of each topic, or only validate that."""
    image, requests = call.image, dict[str, AdminRequest | Refusal]()
    added = 0
    for name, topic in _by_name(call.request.topics).items():
        present = image.partition_counts.get(image.topics.get(name, ""))
        if topic is None:
            requests[name] = _TWICE
        elif call.context.mode != "kraft" and (call.request.validate_only or topic.assignments is not None):
            requests[name] = Refusal(errors.INVALID_REQUEST, "on ZooKeeper, the simulated cluster takes only a count")
        elif present is not None and topic.count > present and topic.assignments == ():
            requests[name] = Refusal(errors.INVALID_REPLICA_ASSIGNMENT)
        else:
            added += max(0, topic.count - (present or 0))
            requests[name] = _limit_error(call, added) or AdminRequest(
                "create-partitions",
                {
                    "name": name,
                    "count": topic.count,
                    "validate_only": call.request.validate_only,
                    "assignments": [list(one.broker_ids) for one in topic.assignments or ()],
                },
                PRINCIPAL,
            )
    call.ask_all(requests, _respond_create_partitions)


def _respond_create_partitions(call: Call, responses: dict[str, Any]) -> None:
    call.respond_after_metadata(
        responses, results=[{"name": name, **error_values(response)} for name, response in responses.items()]
    )
