"""Describes Kafka's Raft messages as the model's, which the witnesses and the nemesis read."""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.model.protocol import raft
from fencepost.model.raft.base import Replica

#: The requests that one replica sends to another.
REQUESTS = (
    raft.RaftFetchRequest,
    raft.VoteRequest,
    raft.BeginQuorumEpochRequest,
    raft.EndQuorumEpochRequest,
    raft.FetchSnapshotRequest,
    raft.UpdateVoterRequest,
    raft.ApiVersionsRequest,
)


def request_of(sender: Replica, api: str, encoded: str, fields: Sequence[Any]) -> raft.RaftMessage:
    """Return the request that `BridgedMessages` has described. Raises BridgeError."""
    request: raft.RaftMessage
    own, config = sender.own, sender.config
    match api, fields:
        case "Fetch", [epoch, offset, last_epoch]:
            wait_us = config.raft_max_fetch_wait_us
            request = raft.RaftFetchRequest(own.node_id, epoch, offset, last_epoch, wait_us, own.directory_id)
        case "Vote", [epoch, voter_id, last_epoch, end_offset, is_pre_vote]:
            request = raft.VoteRequest(epoch, own.node_id, voter_id, last_epoch, end_offset, is_pre_vote)
        case "BeginQuorumEpoch", [leader_id, epoch, voter_id]:
            request = raft.BeginQuorumEpochRequest(leader_id, epoch, voter_id)
        case "EndQuorumEpoch", [leader_id, epoch, successors]:
            request = raft.EndQuorumEpochRequest(leader_id, epoch, tuple(successors))
        case "FetchSnapshot", [epoch, end_offset, last_epoch, position]:
            snapshot_id, most = raft.SnapshotId(end_offset, last_epoch), config.raft_max_fetch_records
            request = raft.FetchSnapshotRequest(own.node_id, epoch, snapshot_id, position, most, own.directory_id)
        case "UpdateRaftVoter", [epoch]:
            request = raft.UpdateVoterRequest(epoch, own)
        case "ApiVersions", []:
            request = raft.ApiVersionsRequest()
        case _:
            raise BridgeError(f"Kafka's Raft has sent the request {api}, which the simulation lacks")
    request.encoded = encoded
    return request


def response_of(sender: Replica, api: str, encoded: str, fields: Sequence[Any]) -> raft.RaftMessage:
    """Return the response that `BridgedMessages` has described."""
    response: raft.RaftMessage
    error, leader_id, epoch, *others = fields
    leader_id = None if leader_id < 0 else leader_id
    match api, others:
        case "Fetch", [high_watermark, offsets, diverging, snapshot_id]:
            response = raft.RaftFetchResponse(
                error,
                leader_id,
                epoch,
                None if high_watermark < 0 else high_watermark,
                sender.log.read(offsets[0], offsets[1], offsets[1]) if offsets else (),
                diverging and tuple(diverging),
                snapshot_id and raft.SnapshotId(*snapshot_id),
            )
        case "Fetch", _:
            response = raft.RaftFetchResponse(error, leader_id, epoch)
        case "Vote", _:
            response = raft.VoteResponse(error, leader_id, epoch, any(others))
        case "FetchSnapshot", _:
            response = raft.FetchSnapshotResponse(error, leader_id, epoch)
        case "ApiVersions", _:
            response = raft.ApiVersionsResponse(error)
        case _:
            response = raft.QuorumEpochResponse(error, leader_id, epoch)
    response.encoded = encoded
    return response


def epoch_of(message: raft.RaftMessage | None) -> int | None:
    """Return the quorum's epoch in a message, if it has one."""
    for name in ("leader_epoch", "current_leader_epoch", "candidate_epoch"):
        epoch: int | None = getattr(message, name, None)
        if epoch is not None:
            return epoch
    return None
