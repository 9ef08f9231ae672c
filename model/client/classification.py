"""Classifies a response as `ok`, `fail` or `info`, for all clients.

`fail` means that nothing was written: the error is raised before any write, or the request was never sent. An error
that can follow an append, a disconnect and a timeout are `info` (indeterminate). An operation with several attempts is
`info` if any attempt is indeterminate, unless a later one succeeded.

Each request has its own list, because one error code can mean different things. A delayed produce gets
UNKNOWN_TOPIC_OR_PARTITION after its append if the topic is deleted; a controller returns it before it writes.

A broker resends a forwarded admin request when the connection breaks (`fencepost.model.broker.controller_channel`). The
first copy may have taken effect, so a successful creation can be answered TOPIC_ALREADY_EXISTS. An admin error is
therefore definite only if it depends on the request alone, or comes from the forwarding broker itself.
"""

from fencepost.histories.event import FAIL, INFO, OK
from fencepost.model.protocol import errors

#: The requests that change something.
PRODUCE, COMMIT, JOIN, ADMINISTRATION = "produce", "commit-offsets", "subscribe", "administration"
GROUP_DELETION, RECORD_DELETION = "group deletion", "record deletion"

#: The reads at the end of a run.
FINAL_READS = ("final-read", "final-offsets")
#: Operations that change nothing. Without a response they count as `fail`.
READS = (
    "poll",
    "share-poll",
    "fetch-offsets",
    "list-offsets",
    "describe-config",
    "describe-client",
    "describe-acls",
    "describe-topics",
    "describe-group",
    "list-groups",
    "describe-transactions",
    *FINAL_READS,
)

#: The errors for a consumer that may not read a group or one of its topics.
AUTHORISATION_FAILED = (errors.GROUP_AUTHORIZATION_FAILED, errors.TOPIC_AUTHORIZATION_FAILED)

#: request -> the errors that prove that nothing was written.
DEFINITE: dict[str, tuple[str, ...]] = {
    PRODUCE: (
        errors.TOPIC_AUTHORIZATION_FAILED,
        errors.CLUSTER_AUTHORIZATION_FAILED,
        errors.INVALID_REQUEST,
        errors.INVALID_TOPIC_EXCEPTION,
        errors.UNSUPPORTED_VERSION,
        errors.NOT_ENOUGH_REPLICAS,
        errors.INVALID_PRODUCER_EPOCH,
        errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
        errors.UNKNOWN_PRODUCER_ID,
    ),
    COMMIT: (
        errors.GROUP_AUTHORIZATION_FAILED,
        errors.TOPIC_AUTHORIZATION_FAILED,
        errors.INVALID_REQUEST,
        errors.UNSUPPORTED_VERSION,
        errors.INVALID_GROUP_ID,
        errors.GROUP_ID_NOT_FOUND,
        errors.ILLEGAL_GENERATION,
        errors.UNKNOWN_MEMBER_ID,
        errors.FENCED_INSTANCE_ID,
        errors.REBALANCE_IN_PROGRESS,
        errors.COORDINATOR_LOAD_IN_PROGRESS,
        errors.STALE_MEMBER_EPOCH,
    ),
    JOIN: (
        errors.GROUP_AUTHORIZATION_FAILED,
        errors.INVALID_REQUEST,
        errors.UNSUPPORTED_VERSION,
        errors.INVALID_GROUP_ID,
        errors.INVALID_SESSION_TIMEOUT,
        errors.INCONSISTENT_GROUP_PROTOCOL,
        errors.FENCED_INSTANCE_ID,
        errors.TOPIC_AUTHORIZATION_FAILED,
        errors.UNRELEASED_INSTANCE_ID,
        errors.UNSUPPORTED_ASSIGNOR,
        errors.GROUP_MAX_SIZE_REACHED,
        errors.GROUP_ID_NOT_FOUND,
    ),
    GROUP_DELETION: (
        errors.GROUP_AUTHORIZATION_FAILED,
        errors.TOPIC_AUTHORIZATION_FAILED,
        errors.GROUP_ID_NOT_FOUND,
        errors.GROUP_SUBSCRIBED_TO_TOPIC,
        errors.NON_EMPTY_GROUP,
        errors.COORDINATOR_LOAD_IN_PROGRESS,
    ),
    RECORD_DELETION: (errors.TOPIC_AUTHORIZATION_FAILED, errors.POLICY_VIOLATION, errors.OFFSET_OUT_OF_RANGE),
    ADMINISTRATION: (
        errors.TOPIC_AUTHORIZATION_FAILED,
        errors.GROUP_AUTHORIZATION_FAILED,
        errors.CLUSTER_AUTHORIZATION_FAILED,
        errors.INVALID_REQUEST,
        errors.UNSUPPORTED_VERSION,
        errors.INVALID_PARTITIONS,
        errors.INVALID_CONFIG,
        errors.INVALID_TOPIC_EXCEPTION,
        errors.SECURITY_DISABLED,
    ),
}
#: Admin errors that depend on the controller's state. A retry is useless, and an earlier copy of the request may have
#: caused that state.
BY_STATE = (
    errors.TOPIC_ALREADY_EXISTS,
    errors.UNKNOWN_TOPIC_OR_PARTITION,
    errors.UNKNOWN_TOPIC_ID,
    errors.INVALID_REPLICA_ASSIGNMENT,
    errors.NO_REASSIGNMENT_IN_PROGRESS,
    errors.ELECTION_NOT_NEEDED,
    errors.PREFERRED_LEADER_NOT_AVAILABLE,
    errors.ELIGIBLE_LEADERS_NOT_AVAILABLE,
    errors.BROKER_ID_NOT_REGISTERED,
    errors.DUPLICATE_VOTER,
    errors.VOTER_NOT_FOUND,
    errors.INVALID_UPDATE_VERSION,
)


def is_definite(request: str, error: str) -> bool:
    """Return whether the error proves that this attempt wrote nothing. request: a key of `DEFINITE`."""
    return error in DEFINITE[request]


def outcome(request: str, error: str | None, in_doubt: bool) -> str:
    """Return `ok`, `fail` or `info`. in_doubt: another attempt of the operation may have taken effect."""
    if error is None:
        return OK
    return FAIL if is_definite(request, error) and not in_doubt else INFO


def outcome_without_answer(f: str, in_doubt: bool) -> str:
    """Return the completion type of an abandoned operation `f`. in_doubt: an attempt may have taken effect."""
    return INFO if in_doubt and f not in READS else FAIL
