"""The listed exceptions of NoFalseRefusal: the errors with which a request may fail although no fault explains it.

The docstring of each function is its row in the reference.
"""

from collections.abc import Callable
from types import UnionType
from typing import NamedTuple

from fencepost.checkers.kafka.recovery.rivals import CONFLICTS
from fencepost.checkers.kafka.refusals import conditions, facts
from fencepost.checkers.kafka.refusals.failed_request import FailedRequest
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.settings import MIN_ISR
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import topic_of

#: Even a healthy cluster can miss a time limit that is shorter than this.
_SHORT_LIMIT_US = 200_000


class Allowance(NamedTuple):
    """These operations may fail with these errors, if `applies` says so.

    may_last: that can go on for ever in a cluster that works, or `applies` finds the state that another rule ends.
    """

    errors: tuple[str, ...]
    applies: Callable[[FailedRequest], bool]
    operations: type[ev.KafkaOperation] | UnionType = ev.KafkaOperation
    may_last: bool = False


def _is_of_membership(_: FailedRequest) -> bool:
    """The member is stale or has a rival. The rules of groups check each such response."""
    return True


def _is_unsupported(_: FailedRequest) -> bool:
    """The member wants an assignor, a protocol or a group id that the coordinator does not support."""
    return True


def _is_of_producer(_: FailedRequest) -> bool:
    """The producer has aborted, lost its id or exceeded a limit. The rules of transactions check that."""
    return True


def _waits_for_clients(_: FailedRequest) -> bool:
    """The operation waits for a rebalance, a transaction or records. The rules of recovery check that those end."""
    return True


def _repeats_heartbeat(_: FailedRequest) -> bool:
    """A member without partitions repeats its last heartbeat's error. ShareGroupServed checks that it gets some."""
    return True


def _is_of_voters(_: FailedRequest) -> bool:
    """The voter set does not allow that change, or cannot change. The rules of the quorum check that set."""
    return True


def _is_of_levels(_: FailedRequest) -> bool:
    """A node or the metadata does not allow that level. StepEnds reports a step that stays refused, with the reason."""
    return True


def _may_lack_leader(request: FailedRequest) -> bool:
    """A partition that it needs is missing, changing, being deleted, or short of in-sync replicas."""
    for log in request.logs:
        state, *earlier = request.states(log)
        if state is None or earlier or state.leader < 0 or {*state.isr} != {*state.replicas}:
            return True
        name = identity(log, state.topic_id)
        minimums = request.state.settings.numbers(state.leader, name, MIN_ISR, request.invocation.index)
        if max(minimums, default=1) > len(state.isr) or request.state.is_deletion_requested(name):
            return True
    return False


def _may_wait_for_fetch(request: FailedRequest) -> bool:
    """The leader epoch is newer than `replica.fetch.wait.max.ms`. A follower first ends its pending fetch."""
    if request.error == "DISCONNECTED" and not is_timeout(request):
        return False
    since_us = request.known_until_us - request.header.timing.get("replica_fetch_wait_max_us", 0)
    return any(
        len({state and (state.topic_id, state.leader_epoch) for state in request.states(log, since_us)}) > 1
        for log in request.logs
    )


def _may_wait_for_followers(request: FailedRequest) -> bool:
    """It has waited 200 ms, and less than `replica.fetch.wait.max.ms` more. Each follower's fetch must end first."""
    needed_us = request.header.timing.get("replica_fetch_wait_max_us", 0) + _SHORT_LIMIT_US
    has_followers = any(state and len(state.replicas) > 1 for state in request.states(request.key))
    return has_followers and _SHORT_LIMIT_US <= request.completion.time_us - request.invocation.time_us < needed_us


def _may_have_old_leader(request: FailedRequest) -> bool:
    """Since that client last heard who leads, the leader has changed, or a deposed coordinator has unloaded."""
    asked, previous_us = request.invocation, _leader_heard_us(request)
    # What the client learnt then was as old as what a node knows now, or older if there were faults.
    learnt_us = previous_us - (asked.time_us - request.known_until_us)
    since_us = learnt_us if learnt_us >= request.healthy_since_us else -1
    # A deposed coordinator answers until it has unloaded its groups. CoordinatorResigns checks that it does.
    unloads = (
        request.state.timeline.last(request.completion.index, ev.CoordinatorUnloaded, key=log) for log in request.logs
    )
    return any(unload is not None and unload.time_us >= previous_us for unload in unloads) or any(
        len({(state.topic_id, state.leader_epoch) for state in request.states(log, since_us) if state}) > 1
        for log in request.logs
    )


def _leader_heard_us(request: FailedRequest) -> int:
    """Return the start of the client's last such request whose response showed whether it had the right leader."""
    heard = set[int]()
    for old in request.earlier_of_client():
        if old.key != request.invocation.key or (isinstance(old, ev.Produce) and not old.acks):
            continue
        if old.type == INVOKE and old.process in heard:
            return old.time_us
        # A broker can refuse a request for another reason before it looks at the partition.
        if old.type == OK or old.error in _MOVED:
            heard.add(old.process)
    return 0


def _may_have_dead_connection(request: FailedRequest) -> bool:
    """The client's connection to a node has ended unnoticed, with a process or a link. Each does so once."""
    timeline = request.state.timeline
    hit = {stop.node for stop in timeline.all(ev.NodeStopped)}
    hit.update(node for fault in timeline.faults for link in fault.links or () for node in link)
    noticed = sum(
        old.error == request.error and old.time_us > request.healthy_since_us for old in request.earlier_of_client()
    )
    return noticed < len(hit.intersection(request.nodes))


def _may_be_loading(request: FailedRequest) -> bool:
    """The leader has not loaded its groups yet. CoordinatorBoundedTime checks that it does."""
    timeline = request.state.timeline
    for log in request.logs:
        last = timeline.last(request.completion.index, ev.LeaderStart, ev.CoordinatorLoaded, key=log)
        if topic_of(log) == OFFSETS_TOPIC and not (
            isinstance(last, ev.CoordinatorLoaded) and last.time_us < request.known_until_us
        ):
            return True
    return False


def _has_short_limit(request: FailedRequest) -> bool:
    """Its time limit is below 200 ms."""
    return request.completion.time_us - request.invocation.time_us < _SHORT_LIMIT_US


def _may_wait_for_topic(request: FailedRequest) -> bool:
    """The topic is being reassigned, or deleted by another request, or a new one lacks brokers."""
    if isinstance(request.invocation, ev.CreateTopic) and facts.may_lack_brokers(request):
        return True
    deletions = request.state.requests.deletions(request.key)
    others = (deletion for deletion in deletions if deletion.invoked != request.invocation.index)
    if any(other.attempts or other.completed is None or other.completed > request.invocation.index for other in others):
        return True
    states = (state for key in request.partitions_of(request.key) for state in request.states(key) if state)
    return any(state.adding or state.removing for state in states)


def _may_wait_for_transaction(request: FailedRequest) -> bool:
    """A transaction has offsets of that group. NoHangingTransaction checks that it ends."""
    return bool(request.state.timeline.all(ev.TxnOffsetsAccepted, key=request.key))


def _may_have_resigned(request: FailedRequest) -> bool:
    """A node of the quorum has changed its role since all were healthy."""
    role = request.state.timeline.last(request.completion.index, ev.RaftState)
    return role is not None and role.time_us >= request.healthy_since_us


DENIALS = tuple(f"{kind}_AUTHORIZATION_FAILED" for kind in ("TOPIC", "GROUP", "TRANSACTIONAL_ID", "CLUSTER"))
#: How a wait can end. A client whose own request timeout is the shortest closes the connection.
_TIMEOUTS = ("TIMED_OUT", "REQUEST_TIMED_OUT", "DISCONNECTED")
SILENCE = (*_TIMEOUTS, "NEVER_SENT")
_MOVED = ("NOT_LEADER_OR_FOLLOWER", "FENCED_LEADER_EPOCH", "UNKNOWN_LEADER_EPOCH", "NOT_COORDINATOR")
_UNAVAILABLE = (
    *("COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS", "LEADER_NOT_AVAILABLE", "OFFSET_NOT_AVAILABLE"),
    *("NOT_ENOUGH_REPLICAS", "NOT_ENOUGH_REPLICAS_AFTER_APPEND"),
)
_OF_STALE_MEMBERS = (
    *("UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "REBALANCE_IN_PROGRESS", "STALE_MEMBER_EPOCH", "FENCED_MEMBER_EPOCH"),
)
_OF_UNFIT_MEMBERS = (*CONFLICTS, "FENCED_INSTANCE_ID", "GROUP_MAX_SIZE_REACHED", "INVALID_SESSION_TIMEOUT")
_UNSUPPORTED = ("UNSUPPORTED_ASSIGNOR", "UNSUPPORTED_VERSION", "INVALID_GROUP_ID")
#: After these errors, a member joins again.
RETRIED_JOINS = (*_OF_STALE_MEMBERS, *_MOVED, *_UNAVAILABLE)
_OF_PRODUCERS = (
    *("ABORTED", "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "INVALID_PRODUCER_ID_MAPPING", "INVALID_TXN_STATE"),
    *("OUT_OF_ORDER_SEQUENCE_NUMBER", "TRANSACTION_ABORTABLE", "RECORD_TOO_LARGE"),
)
_OF_LOCKS = ("INVALID_RECORD_STATE", "SHARE_SESSION_NOT_FOUND", "INVALID_SHARE_SESSION_EPOCH", "FENCED_STATE_EPOCH")
_Member = ev.Subscribe | ev.Unsubscribe | ev.Poll | ev.SharePoll | ev.Txn
_VoterChange = ev.AddController | ev.RemoveController

#: These errors state a fact, which no fault makes true.
FACTS = (
    Allowance(DENIALS, facts.may_be_denied),
    Allowance(("SECURITY_DISABLED",), facts.has_no_authorizer),
    Allowance(("INVALID_REQUEST", "INVALID_CONFIG"), facts.may_be_invalid),
    Allowance(("INVALID_TOPIC_EXCEPTION",), facts.may_be_illegal_topic),
    Allowance(("UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID"), facts.may_be_missing),
    Allowance(("TOPIC_ALREADY_EXISTS",), facts.may_exist),
    Allowance(("INVALID_PARTITIONS",), facts.may_have_enough_partitions),
    Allowance(("INVALID_REPLICATION_FACTOR", "INVALID_REPLICA_ASSIGNMENT"), facts.may_lack_brokers),
    Allowance(("ELECTION_NOT_NEEDED",), facts.may_have_wanted_leader),
    Allowance(("PREFERRED_LEADER_NOT_AVAILABLE", "ELIGIBLE_LEADERS_NOT_AVAILABLE"), facts.may_lack_candidate),
    Allowance(("NO_REASSIGNMENT_IN_PROGRESS",), facts.may_have_nothing_to_cancel),
    Allowance(("BROKER_ID_NOT_REGISTERED",), facts.may_be_unregistered),
    Allowance(("OFFSET_OUT_OF_RANGE",), facts.may_be_beyond_end),
    Allowance(("POLICY_VIOLATION",), facts.may_be_compacted),
    Allowance(("NON_EMPTY_GROUP", "GROUP_SUBSCRIBED_TO_TOPIC"), facts.may_have_members),
    Allowance(("GROUP_ID_NOT_FOUND",), facts.may_be_unknown_group),
)
FACT_OF = {error: fact for fact in FACTS for error in fact.errors}
#: A fault on a needed node explains any other error. Without one, these exceptions remain.
WITHOUT_FAULT = (
    Allowance(("TIMED_OUT", "NEVER_SENT"), _waits_for_clients, _Member | ev.InitTransactions),
    # The request needs the topic's id.
    Allowance(("NEVER_SENT",), facts.may_be_missing, ev.AlterShareOffsets, may_last=True),
    Allowance((*_OF_STALE_MEMBERS, *_OF_UNFIT_MEMBERS), _is_of_membership, _Member | ev.CommitOffsets),
    Allowance(_OF_STALE_MEMBERS, conditions.has_stale_member, ev.Txn, may_last=True),
    Allowance(CONFLICTS, conditions.may_have_rival, _Member, may_last=True),
    Allowance(("FENCED_INSTANCE_ID",), conditions.has_shared_instance, _Member, may_last=True),
    Allowance(("GROUP_MAX_SIZE_REACHED",), conditions.may_be_full, _Member, may_last=True),
    Allowance(("INVALID_SESSION_TIMEOUT",), conditions.has_invalid_session_timeout, _Member, may_last=True),
    Allowance(_UNSUPPORTED, _is_unsupported, _Member | ev.CommitOffsets, may_last=True),
    Allowance(("INVALID_TRANSACTION_TIMEOUT",), _is_of_producer, ev.TransactionalOperation),
    Allowance(
        ("INVALID_TRANSACTION_TIMEOUT",),
        conditions.has_invalid_transaction_timeout,
        ev.TransactionalOperation,
        may_last=True,
    ),
    Allowance(_OF_PRODUCERS, _is_of_producer, ev.TransactionalOperation, may_last=True),
    Allowance(
        ("DUPLICATE_VOTER", "VOTER_NOT_FOUND", "UNSUPPORTED_VERSION", *SILENCE),
        _is_of_voters,
        _VoterChange,
        may_last=True,
    ),
    Allowance(("NOT_LEADER_OR_FOLLOWER",), _may_have_resigned, _VoterChange),
    Allowance(("INVALID_UPDATE_VERSION",), _is_of_levels, ev.UpdateFeature, may_last=True),
    Allowance(("DISCONNECTED",), _may_have_dead_connection, may_last=True),
    Allowance(("TIMED_OUT",), _has_short_limit),
    Allowance((*SILENCE, *_MOVED, *_UNAVAILABLE), _may_lack_leader, may_last=True),
    # A commit that times out at its coordinator gets COORDINATOR_NOT_AVAILABLE.
    Allowance((*_TIMEOUTS, "COORDINATOR_NOT_AVAILABLE", "OFFSET_NOT_AVAILABLE"), _may_wait_for_fetch, may_last=True),
    Allowance(("REQUEST_TIMED_OUT",), _may_wait_for_followers, ev.DeleteRecords, may_last=True),
    Allowance(("NOT_COORDINATOR", "COORDINATOR_LOAD_IN_PROGRESS", "TIMED_OUT"), _may_be_loading, may_last=True),
    Allowance((*SILENCE, *_MOVED, *_UNAVAILABLE), _repeats_heartbeat, ev.SharePoll),
    Allowance(_MOVED, _may_have_old_leader, may_last=True),
    Allowance((*_OF_LOCKS, *_MOVED), facts.may_have_lost_lock, ev.ShareAcknowledge, may_last=True),
    Allowance(_TIMEOUTS, _may_wait_for_topic, ev.CreateTopic | ev.CreatePartitions | ev.DeleteTopic, may_last=True),
    Allowance(("TIMED_OUT",), _may_wait_for_transaction, ev.OffsetFetch, may_last=True),
)


def is_timeout(request: FailedRequest) -> bool:
    """Whether the client has waited in vain. A connection that ends too soon for a request timeout is a refusal."""
    return request.error in SILENCE and not (request.error == "DISCONNECTED" and _has_short_limit(request))


def is_excepted(request: FailedRequest, for_good: bool = False) -> bool:
    """Whether healthy nodes may answer a request with its error. for_good: also if that happens again and again."""
    return any(
        request.error in errors and isinstance(request.invocation, operations) and applies(request)
        for errors, applies, operations, may_last in WITHOUT_FAULT
        if may_last or not for_good
    )
