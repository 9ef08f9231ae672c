"""The epochs that servers' messages and fetches carry, and which responses accept them. `epoch_witness` uses this.

A *scope* says which epoch is meant: the quorum's, the controller's, one broker's, or one partition's leader epoch. An
*authority* is one epoch of a message, with its scope.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from fencepost.histories.seen_epochs import CONTROLLER, FENCING_ERRORS, QUORUM, EpochKind, FencedEpoch, Scope, SeenEpoch
from fencepost.model.protocol import controller, data, errors, raft, zk_controller

#: An epoch of a message: its scope, its value, and the id of the topic if the message has one.
Authority = tuple[Scope, int, str | None]
ControlRequest = (
    zk_controller.LeaderAndIsrRequest | zk_controller.UpdateMetadataRequest | zk_controller.StopReplicaRequest
)
_LEADER = EpochKind.LEADER


def _of_quorum(field: str) -> Callable[[Any], Sequence[Authority]]:
    return lambda message: ((QUORUM, getattr(message, field), None),)


def _of_sender(request: Any) -> Sequence[Authority]:
    return (((EpochKind.BROKER, str(request.broker_id)), request.broker_epoch, None),)


def _of_controller(request: ControlRequest) -> list[Authority]:
    """Return the controller epoch of a control request, and the broker epoch that it has for its receiver.

    The second is left out for a KRaft controller, which knows the broker by another epoch than ZooKeeper does.
    """
    epochs: list[Authority] = [(CONTROLLER, request.controller_epoch, None)]
    if not request.is_kraft_controller:
        epochs.append(((EpochKind.BROKER, ""), request.broker_epoch, None))
    return epochs


def _of_roles(request: zk_controller.LeaderAndIsrRequest | zk_controller.StopReplicaRequest) -> Sequence[Authority]:
    return _of_controller(request) + [
        ((_LEADER, f"{state.topic}-{state.partition}"), state.leader_epoch, getattr(state, "topic_id", None))
        for state in request.partitions
    ]


def _of_fetch(request: data.FollowerFetchRequest) -> Sequence[Authority]:
    return [((_LEADER, part.name), part.current_leader_epoch, part.topic_id) for part in request.partitions]


def _of_consumer(request: data.FetchRequest) -> Sequence[Authority]:
    return (((_LEADER, request.name), request.current_leader_epoch, request.topic_id),)


def _of_fetched(response: data.FollowerFetchResponse) -> Sequence[Authority]:
    return [((_LEADER, part.name), part.current_leader_epoch, part.topic_id) for part, _ in response.partitions]


#: By the type of a message. A negative epoch was not sent.
AUTHORITIES: dict[type, Callable[[Any], Sequence[Authority]]] = {
    raft.VoteRequest: _of_quorum("candidate_epoch"),
    raft.VoteResponse: _of_quorum("leader_epoch"),
    raft.BeginQuorumEpochRequest: _of_quorum("leader_epoch"),
    raft.EndQuorumEpochRequest: _of_quorum("leader_epoch"),
    raft.QuorumEpochResponse: _of_quorum("leader_epoch"),
    raft.RaftFetchRequest: _of_quorum("current_leader_epoch"),
    raft.RaftFetchResponse: _of_quorum("leader_epoch"),
    raft.FetchSnapshotRequest: _of_quorum("current_leader_epoch"),
    raft.FetchSnapshotResponse: _of_quorum("leader_epoch"),
    raft.UpdateVoterRequest: _of_quorum("current_leader_epoch"),
    controller.BrokerHeartbeatRequest: _of_sender,
    controller.AlterPartitionRequest: _of_sender,
    controller.AllocateProducerIdsRequest: _of_sender,
    zk_controller.ControlledShutdownRequest: _of_sender,
    zk_controller.UpdateMetadataRequest: _of_controller,
    zk_controller.LeaderAndIsrRequest: _of_roles,
    zk_controller.StopReplicaRequest: _of_roles,
    data.FetchRequest: _of_consumer,
    data.FollowerFetchRequest: _of_fetch,
    data.FollowerFetchResponse: _of_fetched,
}


def is_accepted(response: Any, scope: Scope) -> bool:
    """Return whether a response accepts the part of its request that has an epoch of this scope."""
    _, partition = scope
    if isinstance(response, data.FollowerFetchResponse):
        return any(part.name == partition and answer.error is None for part, answer in response.partitions)
    refused = [f"{topic}-{index}" for (topic, index), _ in getattr(response, "partition_errors", ())]
    return response.error in (None, errors.NEW_LEADER_ELECTED) and partition not in refused


def refused_epoch(request: Any, response: Any, scope: Scope) -> FencedEpoch | None:
    """Return the kind of a request's stale epoch of this scope, if the response refuses it for that very reason."""
    kind, partition = scope
    if isinstance(response, data.FollowerFetchResponse):
        error = next((answer.error for part, answer in response.partitions if part.name == partition), None)
        return FENCING_ERRORS.get(error)
    if isinstance(response, data.FetchResponse):
        return FENCING_ERRORS.get(response.error)
    if kind == _LEADER:
        # Kafka refuses one partition's stale leader epoch in LeaderAndIsr with STALE_CONTROLLER_EPOCH.
        by_partition = {f"{topic}-{index}": error for (topic, index), error in response.partition_errors}
        return FencedEpoch.LEADER if by_partition.get(partition) in FENCING_ERRORS else None
    if scope == QUORUM and response.error in FENCING_ERRORS:
        is_of_leader = isinstance(request, raft.BeginQuorumEpochRequest | raft.EndQuorumEpochRequest)
        return FencedEpoch.CONTROLLER if is_of_leader else FencedEpoch.QUORUM
    own = FencedEpoch.CONTROLLER if scope == CONTROLLER else FencedEpoch.BROKER
    return own if FENCING_ERRORS.get(response.error) == own else None


#: The requests that can end a role of their receiver.
RoleRequest = ControlRequest | raft.VoteRequest | raft.BeginQuorumEpochRequest | raft.EndQuorumEpochRequest


def ended_roles(request: RoleRequest, held: Mapping[Scope, SeenEpoch]) -> Iterator[Scope]:
    """Yield those of a node's roles that the request ends. held: the epochs that the node has adopted."""
    if isinstance(request, zk_controller.StopReplicaRequest):
        for state in request.partitions:
            scope = _LEADER, f"{state.topic}-{state.partition}"
            if state.delete_partition and scope in held and not held[scope].fences(state.leader_epoch):
                yield scope
        return
    for scope, epoch, topic_id in AUTHORITIES[type(request)](request):
        seen = held.get(scope)
        if scope[0] in (_LEADER, EpochKind.QUORUM) and seen and seen.epoch < epoch and seen.topic_id == topic_id:
            yield scope
