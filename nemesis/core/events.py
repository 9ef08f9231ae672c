"""The general points: events of any node for which a fault can wait, without a named failpoint.

A general point has the form `family:name`, such as `received:VoteRequest`, `observed:leader-start` or `synced:state`.
"""

from fencepost.histories.modes import Mode
from fencepost.histories.vocabulary import OBSERVATIONS

SENT, RECEIVED, OBSERVED, SYNCING, SYNCED = "sent:", "received:", "observed:", "syncing:", "synced:"
#: A message of any type, but each kind counts only once for a trigger (see `schedule.triggers`).
SENT_NEW = f"{SENT}new"
#: A message of any type whose purpose its sender has seldom had. The cluster knows the purposes.
SENT_RARE = f"{SENT}rare"
#: The beginning and the end of the fault that the trigger names in `after`. A skipped fault begins and ends at once.
FAULT_BEGAN, FAULT_ENDED = "fault:began", "fault:ended"

#: With its number, as in `step:2`: a step of a procedure is about to act, or to turn to its next node.
STEP = "step:"
#: What the requests of a real application make a broker do. `here` is the broker, and `peer` the application's host.
#: With a topic, a group or a transactional id at its end, as in `application:fetched:orders`, a point counts only that.
APPLICATION = "application:"
EXITED, SENDING, ANSWERED = f"{APPLICATION}exited", f"{APPLICATION}sending", f"{APPLICATION}answered"
#: The steps of a call to a dependency, whose name may follow. `here` is the application's host too.
CALLING, CALLED = f"{APPLICATION}calling", f"{APPLICATION}called"
APPLICATION_POINTS = {
    "producing": "a leader has a batch of the application, and appends it in the same step",
    "acknowledged": "a leader has sent the acknowledgement of a batch, which has not arrived yet",
    "acknowledged-in-transaction": "a leader has sent the acknowledgement of a transaction's batch",
    "fetched": "a leader has sent records to the application",
    "working": "either `producing` or `fetched`",
    "assigned": "a coordinator has sent partitions to a member of a group",
    "sending-commit": "an offset commit is about to leave the application's host; a kill of `peer` prevents it",
    "processed": "either `acknowledged` or `sending-commit`",
    "committing": "a coordinator has begun to commit the application's offsets",
    "committed": "a coordinator has sent the acknowledgement of committed offsets",
    "ending-transaction": "a coordinator has begun to commit or abort a transaction",
    "ended-transaction": "a coordinator has sent the acknowledgement of a transaction's end",
    "sending": "a request is about to leave the application's host; name it as in `sending:Produce:orders`",
    "answered": "a broker has sent a response, which has not arrived yet; name its request as in `answered:JoinGroup`",
    "calling": "a call is about to reach a dependency; a kill of `peer` prevents it",
    "called": "a dependency has sent the answer to a call, which has not arrived yet",
    "exited": "the process of an instance has ended after the SIGTERM of a `shutdown`",
}

#: What an fsync makes durable: a log, a small file such as a vote, an epoch or a checkpoint, or either.
FILES = ("log", "state", "any")


def _with_responses(*apis: str) -> tuple[str, ...]:
    return tuple(f"{api}{part}" for api in apis for part in ("Request", "Response"))


# The types of message, by the protocol that they belong to. The names are the classes of the model.
RAFT_MESSAGES = (
    *_with_responses("Vote", "RaftFetch", "FetchSnapshot"),
    "BeginQuorumEpochRequest",
    "EndQuorumEpochRequest",
    "QuorumEpochResponse",
)
VOTER_MESSAGES = (*_with_responses("ApiVersions"), "UpdateVoterRequest")
ZAB_MESSAGES = (
    "Notification",
    "FollowerInfo",
    "LeaderInfo",
    "AckEpoch",
    "SyncBegin",
    "NewLeader",
    "UpToDate",
    "Proposal",
    "Ack",
    "Commit",
    "Forward",
)
ZAB_HOUSEKEEPING = ("Ping", "PingReply", "SyncAnswer", "Revalidate", "Revalidated")
SESSION_MESSAGES = (*_with_responses("Connect"), "ClientRequest", "ClientReply", "ClientPing", "WatchEvent")
KRAFT_CONTROLLER_MESSAGES = _with_responses("BrokerRegistration", "BrokerHeartbeat")
ZK_CONTROLLER_MESSAGES = _with_responses("LeaderAndIsr", "UpdateMetadata", "StopReplica", "ControlledShutdown")
ADMIN_MESSAGES = (*_with_responses("Admin", "AllocateProducerIds", "Describe", "Metadata"), "EnvelopeRequest")
FOLLOWER_MESSAGES = _with_responses("FollowerFetch", "OffsetsForLeaderEpoch")
REPLICATION_MESSAGES = (*_with_responses("AlterPartition"), *FOLLOWER_MESSAGES)
RECORD_MESSAGES = _with_responses("Produce", "Fetch", "ListOffsets", "InitProducerId")
GROUP_MESSAGES = (
    *_with_responses("FindCoordinator", "JoinGroup", "SyncGroup", "OffsetCommit", "OffsetFetch"),
    "GroupHeartbeatRequest",
    "LeaveGroupRequest",
    "GroupResponse",
)
CONSUMER_GROUP_MESSAGES = _with_responses("ConsumerGroupHeartbeat")
#: What a transactional producer exchanges with coordinators, and what brokers exchange for it.
TRANSACTION_MESSAGES = _with_responses("AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn")
MARKER_MESSAGES = _with_responses("AddPartitionsToTxn", "WriteTxnMarkers")
SHARE_MESSAGES = (*_with_responses("ShareGroupHeartbeat", "ShareFetch"), "ShareAcknowledgeRequest")
SHARE_STATE_MESSAGES = (
    "InitializeShareStateRequest",
    "ReadShareStateRequest",
    "WriteShareStateRequest",
    "ShareStateResponse",
)

_IN_EVERY_MODE = (
    *ADMIN_MESSAGES,
    *REPLICATION_MESSAGES,
    *RECORD_MESSAGES,
    *GROUP_MESSAGES,
    *TRANSACTION_MESSAGES,
    *MARKER_MESSAGES,
)
_KRAFT = (*RAFT_MESSAGES, *VOTER_MESSAGES, *KRAFT_CONTROLLER_MESSAGES, *CONSUMER_GROUP_MESSAGES)
_ZK = (*ZAB_MESSAGES, *ZAB_HOUSEKEEPING, *SESSION_MESSAGES, *ZK_CONTROLLER_MESSAGES)
#: The types of message of each mode.
MESSAGES = {
    "kraft": (*_KRAFT, *SHARE_MESSAGES, *SHARE_STATE_MESSAGES, *_IN_EVERY_MODE),
    "zk": (*_ZK, *_IN_EVERY_MODE),
    "migration": (*_KRAFT, *_ZK, *_IN_EVERY_MODE),
}


def general_points(mode: Mode) -> tuple[str, ...]:
    """Return all general points of a mode."""
    return (
        *(family + message for message in MESSAGES[mode] for family in (SENT, RECEIVED)),
        SENT_NEW,
        SENT_RARE,
        *(OBSERVED + name for name in OBSERVATIONS),
        *(family + file for file in FILES for family in (SYNCING, SYNCED)),
        FAULT_BEGAN,
        FAULT_ENDED,
    )


def meaning_of(point: str) -> str:
    """Return what has just happened at a general point."""
    if point == SENT_NEW:
        return "a node has sent a kind of message that the trigger has not counted yet"
    if point == SENT_RARE:
        return "a node has sent a message with a purpose that it has seldom had"
    family, _, name = point.partition(":")
    file = {"log": "a log", "state": "a vote, an epoch, a snapshot or a checkpoint"}.get(name, "any file")
    return {
        "sent": "a node has sent this message",
        "received": "a node has received this message",
        "observed": "a node has recorded this observation",
        "syncing": f"a node has begun to sync {file}",
        "synced": f"a node has synced {file}",
        "step": f"step {name} of the procedure is about to act",
        "fault": f"the fault that `after` names {name}",
    }[family]


def is_general(point: str) -> bool:
    """Return whether the name has the form of a general point, not of a failpoint."""
    return ":" in point


def is_of_application(point: str) -> bool:
    """Return whether the name is one of `APPLICATION_POINTS`, with its prefix and perhaps a subject."""
    return point.startswith(APPLICATION) and point.split(":")[1] in APPLICATION_POINTS


def has_peer(point: str) -> bool:
    """Return whether a second node can be involved: the other end of a message, or of the named fault's message."""
    return point.startswith((SENT, RECEIVED, APPLICATION)) or point in (FAULT_BEGAN, FAULT_ENDED)
