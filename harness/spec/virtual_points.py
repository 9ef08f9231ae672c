"""The points of the simulation for which a fault can wait on whole Kafka, and what stands for each there.

Kafka has no failpoints. But a run in virtual time sees its messages, its fsyncs and the observations of its history.
"""

from collections.abc import Mapping
from typing import NamedTuple

from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.migration.driver import STATE_POINTS
from fencepost.nemesis.core.events import (
    FAULT_BEGAN,
    FAULT_ENDED,
    FILES,
    OBSERVED,
    RECEIVED,
    SENT,
    SENT_NEW,
    SENT_RARE,
    SYNCED,
    SYNCING,
)

_SAME_NAME = (
    *("Vote", "FetchSnapshot", "BrokerRegistration", "BrokerHeartbeat", "AlterPartition", "AllocateProducerIds"),
    *("LeaderAndIsr", "UpdateMetadata", "StopReplica", "ControlledShutdown", "Metadata"),
    *("Produce", "Fetch", "ListOffsets", "InitProducerId", "FindCoordinator", "JoinGroup", "SyncGroup"),
    *("OffsetCommit", "OffsetFetch", "ConsumerGroupHeartbeat", "ShareGroupHeartbeat", "ShareFetch"),
    *("AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn", "AddPartitionsToTxn", "WriteTxnMarkers"),
)
_OF_ADMINISTRATORS = (
    *("CreateTopics", "DeleteTopics", "CreatePartitions", "IncrementalAlterConfigs", "CreateAcls", "DeleteAcls"),
    *("ElectLeaders", "AlterPartitionReassignments", "UnregisterBroker", "AddRaftVoter", "RemoveRaftVoter"),
)


def request_and_response(name: str) -> tuple[str, str]:
    """Return the names of an API's two messages."""
    return f"{name}Request", f"{name}Response"


#: Kafka's name of an API -> the model's names of its request and its response.
MESSAGES_OF: Mapping[str, tuple[str, str]] = {
    **{api: request_and_response(api) for api in _SAME_NAME},
    **dict.fromkeys(_OF_ADMINISTRATORS, request_and_response("Admin")),
    "DescribeConfigs": request_and_response("Describe"),
    "OffsetForLeaderEpoch": request_and_response("OffsetsForLeaderEpoch"),
    "BeginQuorumEpoch": ("BeginQuorumEpochRequest", "QuorumEpochResponse"),
    "EndQuorumEpoch": ("EndQuorumEpochRequest", "QuorumEpochResponse"),
    "UpdateRaftVoter": request_and_response("UpdateVoter"),
    "Envelope": ("EnvelopeRequest", "AdminResponse"),
    "Heartbeat": ("GroupHeartbeatRequest", "GroupResponse"),
    "LeaveGroup": ("LeaveGroupRequest", "GroupResponse"),
    "ShareAcknowledge": ("ShareAcknowledgeRequest", "ShareFetchResponse"),
    **{
        f"{action}ShareGroupState": (f"{action}ShareStateRequest", "ShareStateResponse")
        for action in ("Initialize", "Read", "Write")
    },
}
#: Kafka has one Fetch API, where the model tells the quorum's and the followers' from the consumers'.
RAFT_FETCH, FOLLOWER_FETCH = request_and_response("RaftFetch"), request_and_response("FollowerFetch")
#: The reasons for a transaction coordinator's write, each with the failpoint that follows it.
AFTER_STATE: Mapping[str, str] = {
    **dict.fromkeys(("init", "bump"), "transaction.epoch-appended"),
    "add": "transaction.partitions-appended",
    "end": "transaction.prepare-appended",
    "markers": "transaction.complete-appended",
    "fence": "transaction.fencing",
    "timeout": "transaction.timed-out",
    "expired": "transaction.expiring",
}
#: A failpoint -> the general point that shows the same moment, or the first sign of it. Some share an observation, and
#: differ in its fields.
COUNTERPARTS: Mapping[str, str] = {
    "raft.became-candidate": "observed:raft-state",
    **dict.fromkeys(("raft.became-leader", "raft.appended", "raft.leader-appended"), "observed:raft-append"),
    **dict.fromkeys(("broker.appended", "broker.follower-appended", "coordinator.appended"), "observed:log-append"),
    "raft.vote-granted": "observed:raft-vote-granted",
    "raft.high-watermark": "observed:raft-high-watermark",
    "raft.voters-changed": "observed:raft-voters",
    "controller.claimed": "observed:controller-claimed",
    "controller.appended": "observed:metadata-write",
    "zookeeper.committed": "observed:zk-committed",
    "broker.became-leader": "observed:leader-start",
    "broker.became-follower": "observed:follower-start",
    "broker.truncated": "observed:log-truncate",
    "broker.high-watermark": "observed:high-watermark",
    "broker.isr-proposed": "sent:AlterPartitionRequest",
    "broker.isr-committed": "received:AlterPartitionResponse",
    "controller.registered-broker": "sent:BrokerRegistrationResponse",
    "zookeeper.proposed": "syncing:log",
    "zookeeper.proposal-acknowledged": "synced:log",
    "coordinator.commit-appended": "observed:offset-commit-accepted",
    "transaction.offsets-appended": "observed:txn-offsets-accepted",
    "coordinator.rebalanced": "observed:group-generation",
    "coordinator.assignment-appended": "observed:group-assignment",
    "transaction.verifying": "sent:AddPartitionsToTxnRequest",
    **dict.fromkeys(AFTER_STATE.values(), "observed:txn-state-written"),
    **dict.fromkeys(STATE_POINTS.values(), "observed:migration-state"),
    "migration.claim-committed": "observed:zk-committed",
    "migration.claimed": "observed:migration-claimed",
    "migration.written": "observed:migration-written",
    "producer.ending": "sent:EndTxnRequest",
    "transaction.decided": "sent:WriteTxnMarkersRequest",
    "transaction.markers-answered": "received:WriteTxnMarkersResponse",
}


class LoadPoints(NamedTuple):
    """The failpoints at both ends of a coordinator's load."""

    begun: str
    ended: str


#: By the coordinator's topic.
LOAD_POINTS: Mapping[str, LoadPoints] = {
    OFFSETS_TOPIC: LoadPoints("coordinator.loading", "coordinator.loaded"),
    TRANSACTIONS_TOPIC: LoadPoints("transaction.loading", "transaction.loaded"),
    SHARE_TOPIC: LoadPoints("share.coordinator-loading", "share.coordinator-loaded"),
}
_OBSERVATIONS = (
    *("node-started", "node-stopped", "node-paused", "node-resumed"),
    *("raft-truncate", "controller-renounced", "broker-state", "isr-proposed", "isr-changed"),
)
_REPORTED = frozenset(
    {
        *(
            family + name
            for names in (*MESSAGES_OF.values(), RAFT_FETCH, FOLLOWER_FETCH)
            for name in names
            for family in (SENT, RECEIVED)
        ),
        *(family + file for file in FILES for family in (SYNCING, SYNCED)),
        *(OBSERVED + name for name in _OBSERVATIONS),
        *COUNTERPARTS,
        *COUNTERPARTS.values(),
        *(point for points in LOAD_POINTS.values() for point in points),
        *(SENT_NEW, SENT_RARE, FAULT_BEGAN, FAULT_ENDED),
    }
)


def is_of_load(point: str) -> bool:
    """Return whether this is one of `LOAD_POINTS`."""
    return any(point in points for points in LOAD_POINTS.values())


def has_counterpart(point: str) -> bool:
    """Return whether a run in virtual time reports this point."""
    return point in _REPORTED
