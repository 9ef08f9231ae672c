"""The errors with which healthy nodes may refuse a request, each with its condition.

The docstring of each function is its row in the reference.
"""

from collections.abc import Callable, Iterator
from types import UnionType
from typing import NamedTuple

from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.checkers.kafka.recovery.rivals import CONFLICTS
from fencepost.checkers.kafka.refusals import conditions, facts
from fencepost.checkers.kafka.refusals.failed_request import FailedRequest
from fencepost.histories import vocabulary as ev


class Refusal(NamedTuple):
    """Errors that healthy nodes may give to some operations.

    applies: whether a request meets the errors' condition. None if another rule checks that condition.
    """

    errors: tuple[str, ...]
    applies: Callable[[FailedRequest], bool] | None
    operations: type[ev.KafkaOperation] | UnionType = ev.KafkaOperation


DENIALS = tuple(f"{kind}_AUTHORIZATION_FAILED" for kind in ("TOPIC", "GROUP", "TRANSACTIONAL_ID", "CLUSTER"))
#: How a wait can end. A client whose own request timeout is the shortest closes the connection.
SILENCE = ("TIMED_OUT", "REQUEST_TIMED_OUT", "DISCONNECTED", "NEVER_SENT")
MOVED = ("NOT_LEADER_OR_FOLLOWER", "FENCED_LEADER_EPOCH", "UNKNOWN_LEADER_EPOCH", "NOT_COORDINATOR")
_UNAVAILABLE = (
    *("COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS", "LEADER_NOT_AVAILABLE", "OFFSET_NOT_AVAILABLE"),
    *("NOT_ENOUGH_REPLICAS", "NOT_ENOUGH_REPLICAS_AFTER_APPEND"),
)
#: A client retries after these. NoLastingFailure judges them, and NoFalseRefusal does not.
RETRIABLE = (*SILENCE, *MOVED, *_UNAVAILABLE)
OF_STALE_MEMBERS = (
    *("UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "REBALANCE_IN_PROGRESS", "STALE_MEMBER_EPOCH", "FENCED_MEMBER_EPOCH"),
)
_OF_UNFIT_MEMBERS = (*CONFLICTS, "FENCED_INSTANCE_ID", "GROUP_MAX_SIZE_REACHED", "INVALID_SESSION_TIMEOUT")
_OF_PRODUCERS = (
    *("ABORTED", "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "INVALID_PRODUCER_ID_MAPPING", "INVALID_TXN_STATE"),
    *("OUT_OF_ORDER_SEQUENCE_NUMBER", "TRANSACTION_ABORTABLE", "RECORD_TOO_LARGE"),
)
_OF_LOCKS = ("INVALID_RECORD_STATE", "SHARE_SESSION_NOT_FOUND", "INVALID_SHARE_SESSION_EPOCH", "FENCED_STATE_EPOCH")
#: The errors that a Java client reports in cases where a simulated client retries, or reports none.
_OF_JAVA = (
    *("CRASHED", "NOT_AWAITED", "RECORD_TOO_LARGE", "INVALID_TIMESTAMP"),
    *("UNSTABLE_OFFSET_COMMIT", "CONCURRENT_TRANSACTIONS", "NOT_CONTROLLER"),
)
COMMIT_TOO_LARGE = "INVALID_COMMIT_OFFSET_SIZE"
#: Whole Kafka may give each of these errors if the run has a setting whose name ends like that.
_OF_SETTINGS: dict[str, str | tuple[str, ...]] = {
    "POLICY_VIOLATION": "policy.class.name",
    "THROTTLING_QUOTA_EXCEEDED": "controller_mutation_rate",
    "OFFSET_METADATA_TOO_LARGE": "offset.metadata.max.bytes",
    COMMIT_TOO_LARGE: ("message.max.bytes", "max.message.bytes"),
    "UNSUPPORTED_FOR_MESSAGE_FORMAT": "message.format.version",
}
_OF_SIZES = ("message.max.bytes", "max.message.bytes", "max.request.size", "buffer.memory", "batch.size")
#: A write whose records have keys and are small gets each of these errors only if the run has such a setting.
_OF_WRITES: dict[str, tuple[str, ...]] = {
    "MESSAGE_TOO_LARGE": _OF_SIZES,
    "RECORD_TOO_LARGE": _OF_SIZES,
    "RECORD_LIST_TOO_LARGE": ("segment.bytes",),
    "INVALID_TIMESTAMP": ("timestamp.difference.max.ms", "timestamp.before.max.ms", "timestamp.after.max.ms"),
    "INVALID_RECORD": ("message.format.version",),
}
#: Kafka's default limits are at least 1 MiB. The rest is left for the key, the headers and a codec's overhead.
_SMALL_BYTES = 1_000_000
#: Exceptions that show a bug in the client, because no client of Kafka throws them on purpose.
OF_BUGS = (
    *("NullPointerException", "ClassCastException", "ArithmeticException", "NoSuchElementException"),
    *("IndexOutOfBoundsException", "ArrayIndexOutOfBoundsException", "BufferUnderflowException"),
)
Member = ev.Subscribe | ev.Unsubscribe | ev.Poll | ev.SharePoll | ev.Txn
_VoterChange = ev.AddController | ev.RemoveController

#: These errors state a fact, which no fault makes true.
FACTS = (
    Refusal(DENIALS, facts.may_be_denied),
    Refusal(("SECURITY_DISABLED",), facts.has_no_authorizer),
    Refusal(("INVALID_REQUEST", "INVALID_CONFIG"), facts.may_be_invalid),
    Refusal(("INVALID_TOPIC_EXCEPTION",), facts.may_be_illegal_topic),
    Refusal(("UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID"), facts.may_be_missing),
    Refusal(("TOPIC_ALREADY_EXISTS",), facts.may_exist),
    Refusal(("INVALID_PARTITIONS",), facts.may_have_enough_partitions),
    Refusal(("INVALID_REPLICATION_FACTOR", "INVALID_REPLICA_ASSIGNMENT"), facts.may_lack_brokers),
    Refusal(("ELECTION_NOT_NEEDED",), facts.may_have_wanted_leader),
    Refusal(("PREFERRED_LEADER_NOT_AVAILABLE", "ELIGIBLE_LEADERS_NOT_AVAILABLE"), facts.may_lack_candidate),
    Refusal(("NO_REASSIGNMENT_IN_PROGRESS",), facts.may_have_nothing_to_cancel),
    Refusal(("BROKER_ID_NOT_REGISTERED",), facts.may_be_unregistered),
    Refusal(("OFFSET_OUT_OF_RANGE",), facts.may_be_beyond_end),
    Refusal(("POLICY_VIOLATION",), facts.may_be_compacted),
    Refusal(("NON_EMPTY_GROUP", "GROUP_SUBSCRIBED_TO_TOPIC"), facts.may_have_members),
    Refusal(("GROUP_ID_NOT_FOUND",), facts.may_be_unknown_group),
)
FACT_OF = {error: fact for fact in FACTS for error in fact.errors}
#: A fault on a needed node explains any other error. Without one, these remain.
WITHOUT_FAULT = (
    Refusal(OF_STALE_MEMBERS, conditions.has_stale_member, ev.Txn),
    Refusal(CONFLICTS, conditions.may_have_rival, Member),
    Refusal(("FENCED_INSTANCE_ID",), conditions.has_shared_instance, Member),
    Refusal(("GROUP_MAX_SIZE_REACHED",), conditions.may_be_full, Member),
    Refusal(("INVALID_SESSION_TIMEOUT",), conditions.has_invalid_session_timeout, Member),
    Refusal(("UNSUPPORTED_ASSIGNOR",), conditions.may_want_other_assignor, Member | ev.CommitOffsets),
    Refusal(("INVALID_TRANSACTION_TIMEOUT",), conditions.has_invalid_transaction_timeout, ev.TransactionalOperation),
    Refusal(("NOT_LEADER_OR_FOLLOWER",), conditions.may_have_resigned, _VoterChange),
    Refusal(_OF_LOCKS, facts.may_have_lost_lock, ev.ShareAcknowledge),
    Refusal(OF_STALE_MEMBERS, None, Member | ev.CommitOffsets),
    Refusal(_OF_UNFIT_MEMBERS, None, ev.CommitOffsets),
    Refusal(("UNSUPPORTED_VERSION", "INVALID_GROUP_ID"), None, Member | ev.CommitOffsets),
    Refusal(_OF_PRODUCERS, None, ev.TransactionalOperation),
    Refusal(("DUPLICATE_VOTER", "VOTER_NOT_FOUND", "UNSUPPORTED_VERSION"), None, _VoterChange),
    Refusal(("INVALID_UPDATE_VERSION",), None, ev.UpdateFeature),
)


def is_retriable(request: FailedRequest) -> bool:
    """Whether the error is wrong only if it lasts. No client or broker retries a misdirected change of voters."""
    is_misdirected = isinstance(request.invocation, _VoterChange) and request.error == "NOT_LEADER_OR_FOLLOWER"
    return request.error in RETRIABLE and not is_misdirected


def is_of_java(request: FailedRequest) -> bool:
    """Whether only whole Kafka gives the error, for a cause that its history does not show.

    Such a cause is a setting or a release that the model lacks, or the Java client itself. That includes each exception
    without an error code.
    """
    error = request.error
    if not request.header.is_tapped or error in OF_BUGS:
        return False
    if error in _OF_WRITES and _is_small_write(request):
        return _has_setting(request, _OF_WRITES[error])
    if error in _OF_SETTINGS and _has_setting(request, _OF_SETTINGS[error]):
        return True
    is_listed = error in FACT_OF or refusal_for(request) is not None
    return not is_listed and (error in _OF_JAVA or is_refusal(error) or not error.isupper())


def _is_small_write(request: FailedRequest) -> bool:
    largest_bytes = request.header.largest_record_bytes
    return isinstance(request.invocation, ev.Produce) and largest_bytes is not None and largest_bytes <= _SMALL_BYTES


def _has_setting(request: FailedRequest, endings: str | tuple[str, ...]) -> bool:
    return any(name.endswith(endings) for name in _setting_names(request))


def _setting_names(request: FailedRequest) -> Iterator[str]:
    """Yield the settings that the files of the servers and producers, or the requests so far, have named."""
    timeline = request.state.timeline
    yield from request.header.properties
    yield from request.header.producer_properties
    yield from (name for file in timeline.all(ev.NodeConfigured) for name in file.properties)
    yield from (name for creation in timeline.all(ev.CreateTopic) for name in creation.configs or ())
    yield from (change.name for change in timeline.all(ev.SettingChange))


def refusal_for(request: FailedRequest) -> Refusal | None:
    """Return the entry of `WITHOUT_FAULT` that allows a request's error, or None."""
    rows = (
        row for row in WITHOUT_FAULT if request.error in row.errors and isinstance(request.invocation, row.operations)
    )
    return next((row for row in rows if not row.applies or row.applies(request)), None)
