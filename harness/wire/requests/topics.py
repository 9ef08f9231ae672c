"""CreateTopics (19), DeleteTopics (20) and CreatePartitions (37), and topics that are created on first use.

A call is one request at a simulated broker. For each topic, the handler either gives a `Refusal` by itself or sends an
admin request to the model. It responds once its broker's metadata has the change. A `Change` says how the history
records such a request.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from fencepost.harness.wire.broker.api import Change, Described, api
from fencepost.harness.wire.broker.call import Call, Refusal, error_values
from fencepost.harness.wire.broker.partitions import METADATA_TOPIC
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values, without
from fencepost.harness.wire.requests.configs import described_configs, settings_error
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.model.controller.configuration_control import is_legal_topic_name
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest, AdminResponse

_TWICE = Refusal(errors.INVALID_REQUEST, "Duplicate topic name.")
#: Kafka's words, because applications search for them.
_EXISTS = "Topic '{}' already exists."


def _creation(request: AdminRequest) -> Described | None:
    given = request.arguments
    value = {name: given.get(name, -1) for name in ("partitions", "replication_factor")}
    value["configs"] = given.get("configs", {})
    if given.get("assignments"):
        value["assignments"] = given["assignments"]
    return None if given.get("validate_only") else (given["name"], value)


CREATION = Change("create-topic", _creation)
_DELETION = Change("delete-topic", lambda request: (request.arguments["name"], {}))


def create_on_first_use(call: Call, name: str) -> str:
    """Begin to create a topic with the broker's defaults, and return the error for this Metadata request.

    On ZooKeeper the broker creates the topic itself, and so knows the result (DefaultAutoTopicCreationManager).
    """
    if not (call.may("CREATE") or call.may("CREATE", "topic", name)):
        return errors.TOPIC_AUTHORIZATION_FAILED
    is_on_zookeeper, creating = call.context.mode == "zk", call.process.creating
    live = sum(not broker.fenced for broker in call.image.brokers.values())
    if is_on_zookeeper and live < call.context.config.default_replication_factor:
        return errors.INVALID_REPLICATION_FACTOR
    partitions = call.context.config.num_partitions * (len(creating) + 1)
    if name not in creating and name != METADATA_TOPIC and _limit_error(call, partitions) is None:
        creating.add(name)
        request = AdminRequest("create-topic", {"name": name})
        call.broker.administer(request, _on_created, call, name, call.operations.begin_change(call.frame, request))
    return errors.LEADER_NOT_AVAILABLE if is_on_zookeeper and name in creating else errors.UNKNOWN_TOPIC_OR_PARTITION


def _on_created(response: AdminResponse | None, call: Call, name: str, process: int) -> None:
    call.process.creating.discard(name)
    call.operations.end_change(process, response or AdminResponse(errors.REQUEST_TIMED_OUT))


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


@api(19, "CreateTopics", versions=(2, 7), records=[CREATION])
def handle_create(call: Call) -> None:
    """Create each topic, or only validate it."""
    topics = _by_name(call.request.topics)
    added = sum(_partition_count(call, topic) for topic in topics.values() if topic is not None)
    requests = {name: _TWICE if topic is None else _request(call, topic, added) for name, topic in topics.items()}
    call.ask_all(requests, _respond_create, topics)


def _request(call: Call, topic: Message, added: int) -> AdminRequest | Refusal:
    if refusal := _creation_error(call, topic) or _limit_error(call, added):
        return refusal
    return call.admin_request(
        "create-topic",
        name=topic.name,
        partitions=topic.num_partitions,
        replication_factor=topic.replication_factor,
        configs={config.name: config.value.strip() for config in topic.configs if config.value is not None},
        assignments=[list(assignment.broker_ids) for assignment in sorted(topic.assignments, key=_partition_index)],
        validate_only=call.request.validate_only,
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
    if (refusal := settings_error(call, "topic", {config.name: config.value for config in topic.configs})) is not None:
        return refusal
    if topic.assignments and (topic.num_partitions, topic.replication_factor) != (-1, -1):
        return Refusal(errors.INVALID_REQUEST, "with an assignment, the numbers of partitions and replicas must be -1")
    if sorted(map(_partition_index, topic.assignments)) != list(range(len(topic.assignments))):
        return Refusal(errors.INVALID_REPLICA_ASSIGNMENT, "the partitions must be numbered from 0, without gaps")
    return None


def _respond_create(call: Call, responses: dict[str, Any], topics: dict[str, Message]) -> None:
    results = [{"name": name, **_created(call, topics[name], response)} for name, response in responses.items()]
    call.respond_after_metadata(responses, topics=results)


def _created(call: Call, topic: Message, response: Any) -> Values:
    if response.error == errors.TOPIC_ALREADY_EXISTS:
        return {"error_code": response.error, "error_message": _EXISTS.format(topic.name)}
    if response.error is not None:
        return error_values(response)
    topic_id = response.result.get("topic_id")
    factor = len(topic.assignments[0].broker_ids) if topic.assignments else topic.replication_factor
    own = {config.name: config.value for config in topic.configs}
    configs = described_configs(call, "topic", own)
    if not call.request.validate_only:
        call.context.unused_settings.note("topic", own)
    return {
        "topic_id": topic_id and call.context.uuid_of(topic_id),
        "num_partitions": _partition_count(call, topic),
        "replication_factor": call.context.config.default_replication_factor if factor == -1 else factor,
        "configs": [without(config, "config_type", "synonyms") for config in configs],
    }


@api(20, "DeleteTopics", versions=(1, 6), records=[_DELETION])
def handle_delete(call: Call) -> None:
    """Delete each topic, by its name or its id."""
    request = call.request
    asked = [(name, None) for name in request.get("topic_names", ())]
    asked += [(topic.name, topic.topic_id) for topic in request.get("topics", ())]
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
            requests[found, uuid] = call.admin_request("delete-topic", name=found)
    call.ask_all(requests, _respond_delete)


def _respond_delete(call: Call, responses: dict[tuple[str | None, bytes | None], Any]) -> None:
    results = []
    for (name, uuid), response in responses.items():
        topic_id = uuid if response.error else call.context.uuid_of(response.result["topic_id"])
        results.append({"name": name, "topic_id": topic_id, **error_values(response)})
    call.respond_after_metadata(responses, responses=results)


def _growth(request: AdminRequest) -> Described | None:
    given = request.arguments
    return None if given["validate_only"] else (given["name"], {"count": given["count"]})


@api(37, "CreatePartitions", versions=(0, 3), records=[Change("create-partitions", _growth)])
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
            assignments = [list(assignment.broker_ids) for assignment in topic.assignments or ()]
            given = {"count": topic.count, "validate_only": call.request.validate_only, "assignments": assignments}
            requests[name] = _limit_error(call, added) or call.admin_request("create-partitions", name=name, **given)
    call.ask_all(requests, _respond_create_partitions)


def _respond_create_partitions(call: Call, responses: dict[str, Any]) -> None:
    results = [{"name": name, **error_values(response)} for name, response in responses.items()]
    call.respond_after_metadata(responses, results=results)
