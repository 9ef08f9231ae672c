"""Metadata (3), FindCoordinator (10), DescribeCluster (60) and DescribeTopicPartitions (75): where things are.

A call is one request at a simulated broker, and `call.image` is that broker's copy of the metadata. A fault can make it
answer from an older image, or inject one of the `errors` that `@api` lists. `meet` notes that it has had an effect.
"""

from typing import Any

from fencepost.harness.wire.broker.api import GROUP_DENIED, TOPIC_DENIED, Errors, RequestContext, api
from fencepost.harness.wire.broker.call import Call, Refusal
from fencepost.harness.wire.broker.shared import CLUSTER_ID
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values, without
from fencepost.harness.wire.requests.acls import authorized_operations
from fencepost.harness.wire.requests.topics import CREATION, create_on_first_use
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.model.controller.configuration_control import is_legal_topic_name
from fencepost.model.metadata.records import CLUSTER_NAME
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import FindCoordinatorRequest

_BROKER_ENDPOINTS, _CONTROLLER_ENDPOINTS = 1, 2
_GROUP, _TRANSACTION = 0, 1
#: The first version in which a topic may be asked for by its id.
_TOPIC_ID_VERSION = 12
#: max.request.partition.size.limit
_MAX_DESCRIBED_PARTITIONS = 2000


_ERRORS = Errors(before=(errors.LEADER_NOT_AVAILABLE,), final=TOPIC_DENIED)
_MOST_MISSING = 100


@api(3, "Metadata", versions=(0, 13), records=[CREATION], errors=_ERRORS)
def handle(call: Call) -> None:
    """Respond with the unfenced brokers and the topics. Begin to create the missing ones, if that is allowed."""
    values = _metadata(call)
    for fault, image in call.faults.stale_images(call.frame.session, call.image):
        call.image = image
        if (stale := _metadata(call)) != values:
            fault.meet()
            call.respond(**stale)
            return
    call.image = call.broker.image
    for topic in values["topics"]:
        if (
            topic["error_code"] == errors.UNKNOWN_TOPIC_OR_PARTITION
            and len(call.context.missing_topics) < _MOST_MISSING
        ):
            call.context.missing_topics.add(topic["name"])
    if values["topics"] and (error := call.injected_error()):
        values["topics"] = [_failed(topic, error) for topic in values["topics"]]
    elif call.request.get("allow_auto_topic_creation", True) and call.context.is_enabled("auto.create.topics.enable"):
        for topic in values["topics"]:
            if topic["error_code"] == errors.UNKNOWN_TOPIC_OR_PARTITION:
                topic["error_code"] = create_on_first_use(call, topic["name"])
    call.respond(**values)


def _metadata(call: Call) -> dict[str, Any]:
    request = call.request
    with_operations = request.get("include_topic_authorized_operations", False)
    if request.topics is None or (call.version == 0 and not request.topics):
        topics = [_topic(call, name, with_operations) for name in _visible_topics(call)]
    elif any(topic.get("topic_id") or topic.name is None for topic in request.topics):
        asked = [topic for topic in request.topics if topic.topic_id or call.version < _TOPIC_ID_VERSION]
        topics = [_topic_by_id(call, topic, with_operations) for topic in asked]
    else:
        topics = [_topic(call, name, with_operations) for name in dict.fromkeys(topic.name for topic in request.topics)]
    return {"topics": topics, "brokers": _brokers(call, with_fenced=False), **_cluster(call)}


def _failed(topic: Values, error: str) -> Values:
    """Return a topic's metadata with an error.

    LEADER_NOT_AVAILABLE is an error of the partitions. Any other is one of the topic.
    """
    if error != errors.LEADER_NOT_AVAILABLE:
        return {"name": topic["name"], "error_code": error}
    partitions = [{**described, "error_code": error, "leader_id": -1} for described in topic.get("partitions", ())]
    return {**topic, "partitions": partitions}


def _visible_topics(call: Call) -> list[str]:
    return [name for name in sorted(call.image.topics) if call.may("DESCRIBE", "topic", name)]


def _brokers(call: Call, with_fenced: bool) -> list[Values]:
    brokers = [
        broker_id for broker_id, broker in sorted(call.image.brokers.items()) if with_fenced or not broker.fenced
    ]
    return [endpoint for endpoint in map(call.endpoint, brokers) if endpoint["node_id"] >= 0]


def _cluster(call: Call) -> Values:
    """Return the fields of a response that describe the cluster as a whole.

    As in Kafka, clients of a KRaft cluster get a broker as the controller, because every broker forwards.
    """
    live = [broker["node_id"] for broker in _brokers(call, with_fenced=False)]
    controller_id = call.broker.controller_id()
    if call.context.mode != "zk" and controller_id not in live:
        controller_id = call.node.node_id if call.node.node_id in live else next(iter(live), -1)
    is_asked = call.request.get("include_cluster_authorized_operations", False)
    operations = authorized_operations(call, is_asked, "cluster", CLUSTER_NAME)
    return {"cluster_id": CLUSTER_ID, "controller_id": controller_id, "cluster_authorized_operations": operations}


def _topic_by_id(call: Call, topic: Message, with_operations: bool) -> dict[str, Any]:
    name = call.image.topic_names.get(call.context.topic_id_of(topic.topic_id))
    if call.version < _TOPIC_ID_VERSION:
        return {"name": topic.name, "topic_id": topic.topic_id, "error_code": errors.INVALID_REQUEST}
    if name is None:
        return {"name": None, "topic_id": topic.topic_id, "error_code": errors.UNKNOWN_TOPIC_ID}
    return _topic(call, name, with_operations)


def _topic(call: Call, name: str, with_operations: bool) -> dict[str, Any]:
    if not call.may("DESCRIBE", "topic", name):
        return {"name": name, "error_code": errors.TOPIC_AUTHORIZATION_FAILED}
    topic_id = call.image.topics.get(name)
    values = {
        "name": name,
        "is_internal": name in INTERNAL_TOPICS,
        "topic_authorized_operations": authorized_operations(call, with_operations, "topic", name),
    }
    if topic_id is None:
        error = errors.UNKNOWN_TOPIC_OR_PARTITION if is_legal_topic_name(name) else errors.INVALID_TOPIC_EXCEPTION
        return {**values, "error_code": error}
    partitions = _partitions(call, topic_id)
    return {**values, "error_code": None, "topic_id": call.context.uuid_of(topic_id), "partitions": partitions}


def _partitions(call: Call, topic_id: str) -> list[Values]:
    image = call.image
    live = {broker_id for broker_id, broker in image.brokers.items() if not broker.fenced}
    return [
        {
            "partition_index": index,
            "error_code": None if state.leader in live else errors.LEADER_NOT_AVAILABLE,
            "leader_id": state.leader if state.leader in live else -1,
            "leader_epoch": state.leader_epoch,
            "replica_nodes": state.replicas,
            "isr_nodes": state.isr,
            "offline_replicas": [
                replica
                for replica in state.replicas
                if replica not in live or (topic_id, index) in image.offline_replicas.get(replica, ())
            ],
        }
        for index, state in enumerate(image.topic_partitions(topic_id))
    ]


@api(60, "DescribeCluster", versions=(0, 2), records=[])
def handle_describe_cluster(call: Call) -> None:
    """Respond with the brokers. Clients cannot reach the controllers."""
    endpoint_type = call.request.get("endpoint_type", _BROKER_ENDPOINTS)
    if endpoint_type == _BROKER_ENDPOINTS:
        registered = call.image.brokers
        brokers = [
            {
                "broker_id": broker["node_id"],
                "is_fenced": registered[broker["node_id"]].fenced,
                **without(broker, "node_id"),
            }
            for broker in _brokers(call, call.request.get("include_fenced_brokers", False))
        ]
        call.respond(brokers=brokers, **_cluster(call))
    else:
        is_known = endpoint_type == _CONTROLLER_ENDPOINTS
        call.respond(error_code="MISMATCHED_ENDPOINT_TYPE" if is_known else "UNSUPPORTED_ENDPOINT_TYPE")


@api(75, "DescribeTopicPartitions", versions=(0, 0), records=[], needs_kraft=True)
def handle_describe_topic_partitions(call: Call) -> None:
    """Respond with one page of partitions, in the order of the topics' names (KIP-966)."""
    request, cursor = call.request, call.request.cursor
    names = sorted({topic.name for topic in request.topics}) or _visible_topics(call)
    if cursor is not None and (cursor.partition_index < 0 or (request.topics and cursor.topic_name not in names)):
        call.respond(topics=[{"name": topic.name, "error_code": errors.INVALID_REQUEST} for topic in request.topics])
        return
    topics: list[Values] = []
    left = max(1, min(request.response_partition_limit, _MAX_DESCRIBED_PARTITIONS))
    if cursor is not None:
        names = [name for name in names if name >= cursor.topic_name]
    for name in names:
        first = cursor.partition_index if cursor is not None and name == cursor.topic_name else 0
        topic = _topic(call, name, with_operations=True)
        partitions = [_with_elr(call, name, partition) for partition in topic.get("partitions", ())[first:]]
        if left:
            topics.append({**topic, "partitions": partitions[:left]})
        if not left or len(partitions) > left:
            call.respond(topics=topics, next_cursor={"topic_name": name, "partition_index": first + left})
            return
        left -= len(partitions)
    call.respond(topics=topics)


def _with_elr(call: Call, topic: str, partition: Values) -> Values:
    state = call.image.partitions[call.image.topics[topic], partition["partition_index"]]
    elr = {"eligible_leader_replicas": state.eligible_leader_replicas, "last_known_elr": state.last_known_elr}
    return {**partition, **elr, "error_code": None}


def _as_sent(asked: RequestContext, error: str) -> str:
    is_of_transaction = error in GROUP_DENIED and asked.request.get("key_type") == _TRANSACTION
    return errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED if is_of_transaction else error


_LOOKUP_ERRORS = Errors(before=(errors.COORDINATOR_NOT_AVAILABLE,), as_sent=_as_sent, final=GROUP_DENIED)


@api(10, "FindCoordinator", versions=(0, 6), records=[], errors=_LOOKUP_ERRORS)
def handle_find_coordinator(call: Call) -> None:
    """Respond with the coordinator of each key. Before version 4 there is one key."""
    request, key_type = call.request, call.request.get("key_type", _GROUP)
    keys = request.get("coordinator_keys", (request.get("key"),))
    refusal = None if key_type in (_GROUP, _TRANSACTION) else Refusal(errors.INVALID_REQUEST)
    requests = [refusal or FindCoordinatorRequest(key, call.principal, key_type == _TRANSACTION) for key in keys]
    call.ask_all(dict(enumerate(requests)), _respond_find_coordinator, keys)


def _respond_find_coordinator(call: Call, responses: dict[int, Any], keys: tuple[str, ...]) -> None:
    found = []
    for response in responses.values():
        endpoint = call.endpoint(-1 if response.error else response.coordinator_id)
        error = response.error or (errors.COORDINATOR_NOT_AVAILABLE if endpoint["node_id"] < 0 else None)
        found.append({"error_code": error, **without(endpoint, "rack")})
    coordinators = [{"key": key, **coordinator} for key, coordinator in zip(keys, found, strict=True)]
    call.respond(coordinators=coordinators, **(found[0] if found else {}))
