"""ElectLeaders (43), AlterPartitionReassignments (45), ListPartitionReassignments (46), and log directories (34, 35).

The lists come from this broker's metadata and logs. Kafka's controller answers ListPartitionReassignments itself.

A call is one request at a simulated broker. Changes go to the model as admin requests, one for each partition. `Named`
is a partition as the client named it, and a `Refusal` is an error that the handler gives by itself.
"""

from typing import Any

from fencepost.harness.wire.broker.api import Change, Described, api
from fencepost.harness.wire.broker.call import Call, Refusal, error_values
from fencepost.harness.wire.broker.partitions import Named, by_topic
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest

_ELECTION_TYPES = {0: "preferred", 1: "unclean"}
_LOG_DIRECTORY = "/simulated"


def _all_partitions(call: Call) -> list[Named]:
    return sorted(Named(call.image.topic_names[topic_id], index) for topic_id, index in call.image.partitions)


def _election(request: AdminRequest) -> Described:
    given = request.arguments
    return f"{given['topic']}-{given['partition']}", {"election_type": given["election_type"]}


@api(43, "ElectLeaders", versions=(0, 2), records=[Change("elect-leader", _election)])
def handle_elect_leaders(call: Call) -> None:
    """Elect a leader for each named partition, or for all."""
    topics, election = call.request.topic_partitions, _ELECTION_TYPES.get(call.request.get("election_type", 0))
    listed = [Named(topic.topic, index) for topic in topics or () for index in topic.partitions]
    refusal = None if election else Refusal(errors.INVALID_REQUEST, "the election type is not known")
    requests = {
        partition: refusal
        or call.admin_request("elect-leader", topic=partition.topic, partition=partition.number, election_type=election)
        for partition in (_all_partitions(call) if topics is None else listed)
    }
    call.ask_all(requests, _respond_elect_leaders)


def _respond_elect_leaders(call: Call, responses: dict[Named, Any]) -> None:
    listed = {
        partition: response
        for partition, response in responses.items()
        if call.request.topic_partitions is not None or response.error != errors.ELECTION_NOT_NEEDED
    }
    results = by_topic(listed, _error_of, ("topic", "partition_result", "partition_id"))
    call.respond_after_metadata(responses, replica_election_results=results)


def _error_of(_: Named, response: Any) -> Values:
    return error_values(response)


def _move(request: AdminRequest) -> Described:
    given = request.arguments
    return f"{given['topic']}-{given['partition']}", {"replicas": given["replicas"]}


@api(45, "AlterPartitionReassignments", versions=(0, 1), records=[Change("reassign", _move)])
def handle_alter_reassignments(call: Call) -> None:
    """Begin or cancel the reassignment of each partition."""
    may_resize = call.request.get("allow_replication_factor_change", True)
    asked = {
        Named(topic.name, partition.partition_index): partition
        for topic in call.request.topics
        for partition in topic.partitions
    }
    requests = {
        partition: _reassignment(call, partition, entry.replicas, may_resize) for partition, entry in asked.items()
    }
    call.ask_all(requests, _respond_alter_reassignments, may_resize)


def _reassignment(call: Call, partition: Named, replicas: tuple[int, ...] | None, may_resize: bool) -> Any:
    state = call.partition_state(*partition.key)
    if state and replicas and not may_resize and len(replicas) != len(state.replicas) - len(state.removing_replicas):
        return Refusal(errors.INVALID_REPLICATION_FACTOR)
    listed = None if replicas is None else list(replicas)
    return call.admin_request("reassign", topic=partition.topic, partition=partition.number, replicas=listed)


def _respond_alter_reassignments(call: Call, responses: dict[Named, Any], may_resize: bool) -> None:
    results = by_topic(responses, _error_of)
    call.respond_after_metadata(responses, allow_replication_factor_change=may_resize, responses=results)


@api(46, "ListPartitionReassignments", versions=(0, 0), records=[])
def handle_list_reassignments(call: Call) -> None:
    """Respond with the reassignments in progress."""
    if not call.may("DESCRIBE"):
        call.respond(error_code=errors.CLUSTER_AUTHORIZATION_FAILED)
        return
    topics = call.request.topics
    listed = [Named(topic.name, index) for topic in topics or () for index in topic.partition_indexes]
    moving = {
        partition: {name: getattr(state, name) for name in ("replicas", "adding_replicas", "removing_replicas")}
        for partition in (_all_partitions(call) if topics is None else listed)
        if (state := call.partition_state(*partition.key)) and (state.adding_replicas or state.removing_replicas)
    }
    call.respond(topics=by_topic(moving, lambda _, values: values))


@api(35, "DescribeLogDirs", versions=(1, 4), records=[])
def handle_describe_log_dirs(call: Call) -> None:
    """Respond with the size of each of this broker's replicas. All are shown in one directory."""
    if not call.may("DESCRIBE"):
        call.respond(error_code=errors.CLUSTER_AUTHORIZATION_FAILED)
        return
    topics = call.request.topics
    wanted = {Named(topic.topic, index) for topic in topics or () for index in topic.partitions}
    hosted = {
        Named(replica.topic, replica.index): replica for replica in call.broker.replica_manager.partitions.values()
    }

    def values_of(_: Named, replica: Any) -> Values:
        return {"partition_size": sum(batch.size_bytes for batch in replica.log.batches())}

    replicas = {partition: hosted[partition] for partition in sorted(hosted) if topics is None or partition in wanted}
    call.respond(results=[{"log_dir": _LOG_DIRECTORY, "topics": by_topic(replicas, values_of)}])


@api(34, "AlterReplicaLogDirs", versions=(1, 2), records=[])
def handle_alter_log_dirs(call: Call) -> None:
    """Accept a move only to the one directory that DescribeLogDirs shows, where each replica already is."""
    results: dict[Named, str | None] = {}
    for directory in call.request.dirs:
        for partition in (Named(topic.name, index) for topic in directory.topics for index in topic.partitions):
            if not call.may("ALTER"):
                results[partition] = errors.CLUSTER_AUTHORIZATION_FAILED
            elif directory.path != _LOG_DIRECTORY:
                results[partition] = "LOG_DIR_NOT_FOUND"
            elif partition.name in call.broker.replica_manager.partitions:
                results[partition] = None
            else:
                is_known = call.partition_state(*partition.key) is not None
                results[partition] = "REPLICA_NOT_AVAILABLE" if is_known else errors.UNKNOWN_TOPIC_OR_PARTITION
    call.respond(results=by_topic(results, fields=("topic_name", "partitions", "partition_index")))
