"""ElectLeaders (43), AlterPartitionReassignments (45), ListPartitionReassignments (46) and DescribeLogDirs (35).

The lists come from this broker's metadata and logs. Kafka's controller answers ListPartitionReassignments itself.
"""

from typing import Any

from fencepost.harness.wire.broker.call import PRINCIPAL, Call, Refusal
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.partitions import Named, by_topic
from fencepost.harness.wire.requests.topics import error_values
from fencepost.model.metadata.records import CLUSTER_NAME
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest

_ELECTION_TYPES = {0: "preferred", 1: "unclean"}


def _all_partitions(call: Call) -> list[Named]:
    return sorted(Named(call.image.topic_names[topic_id], index) for topic_id, index in call.image.partitions)


def handle_elect_leaders(call: Call) -> None:
    """Elect a leader for each named partition, or for all."""
    request, election = call.request, _ELECTION_TYPES.get(call.request.get("election_type", 0))
    partitions = (
        _all_partitions(call)
        if request.topic_partitions is None
        else [Named(topic.topic, index) for topic in request.topic_partitions for index in topic.partitions]
    )
    call.ask_all(
        {
            one: Refusal(errors.INVALID_REQUEST, "the election type is not known")
            if election is None
            else AdminRequest(
                "elect-leader", {"topic": one.topic, "partition": one.number, "election_type": election}, PRINCIPAL
            )
            for one in partitions
        },
        _respond_elect_leaders,
    )


def _respond_elect_leaders(call: Call, responses: dict[Named, Any]) -> None:
    listed = {
        partition: response
        for partition, response in responses.items()
        if call.request.topic_partitions is not None or response.error != errors.ELECTION_NOT_NEEDED
    }
    call.respond_after_metadata(
        responses,
        replica_election_results=by_topic(
            listed, "partition_result", lambda one, response: {"partition_id": one.number, **error_values(response)}
        ),
    )


def handle_alter_reassignments(call: Call) -> None:
    """Begin or cancel the reassignment of each partition."""
    requests: dict[Named, AdminRequest | Refusal] = {}
    for topic in call.request.topics:
        for one in topic.partitions:
            partition = Named(topic.name, one.partition_index)
            state = call.partition_state(*partition.key)
            if (
                state is not None
                and one.replicas
                and not call.request.get("allow_replication_factor_change", True)
                and len(one.replicas) != len(state.replicas) - len(state.removing_replicas)
            ):
                requests[partition] = Refusal(errors.INVALID_REPLICATION_FACTOR)
            else:
                requests[partition] = AdminRequest(
                    "reassign",
                    {
                        "topic": topic.name,
                        "partition": one.partition_index,
                        "replicas": None if one.replicas is None else list(one.replicas),
                    },
                    PRINCIPAL,
                )
    call.ask_all(requests, _respond_alter_reassignments)


def _respond_alter_reassignments(call: Call, responses: dict[Named, Any]) -> None:
    call.respond_after_metadata(
        responses,
        allow_replication_factor_change=call.request.get("allow_replication_factor_change", True),
        responses=by_topic(responses, "partitions", lambda _, response: error_values(response)),
    )


def handle_list_reassignments(call: Call) -> None:
    """Respond with the reassignments in progress."""
    if not call.may("DESCRIBE", "cluster", CLUSTER_NAME):
        call.respond(error_code=errors.CLUSTER_AUTHORIZATION_FAILED)
        return
    topics = call.request.topics
    partitions = (
        _all_partitions(call)
        if topics is None
        else [Named(topic.name, index) for topic in topics for index in topic.partition_indexes]
    )
    moving = {
        partition: state
        for partition in partitions
        if (state := call.partition_state(*partition.key)) and (state.adding_replicas or state.removing_replicas)
    }
    call.respond(topics=by_topic(moving, "partitions", lambda _, state: state._asdict()))


def handle_describe_log_dirs(call: Call) -> None:
    """Respond with the size of each of this broker's replicas. All are shown in one directory."""
    if not call.may("DESCRIBE", "cluster", CLUSTER_NAME):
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
    call.respond(results=[{"log_dir": "/simulated", "topics": by_topic(replicas, "partitions", values_of)}])
