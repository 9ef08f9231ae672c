"""The errors that state a fact about the request or the cluster. Each function says whether that fact can be true.

After a fault, the answering node may have old or uncommitted metadata. `may_be_outdated` lists what that explains.
"""

import re
from collections.abc import Callable, Iterable, Iterator

from fencepost.checkers.kafka.clients.validation import is_legal_name, request_error
from fencepost.checkers.kafka.refusals.failed_request import FailedRequest
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.metadata_view import PartitionMetadata
from fencepost.checkers.state.settings import CLEANUP_POLICY
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.partition_names import topic_of

#: The errors about the state of an existing topic, and those about brokers and their logs.
_OF_STATE: dict[type, tuple[str, ...]] = {
    ev.ElectLeader: ("ELECTION_NOT_NEEDED", "PREFERRED_LEADER_NOT_AVAILABLE", "ELIGIBLE_LEADERS_NOT_AVAILABLE"),
    ev.Reassign: ("NO_REASSIGNMENT_IN_PROGRESS",),
    ev.CreatePartitions: ("INVALID_PARTITIONS",),
}
_OF_BROKERS = (
    *("INVALID_REPLICATION_FACTOR", "INVALID_REPLICA_ASSIGNMENT", "BROKER_ID_NOT_REGISTERED"),
    *("OFFSET_OUT_OF_RANGE", "POLICY_VIOLATION"),
)
#: By topic setting, the other settings whose values it limits.
_CONSTRAINTS = {
    "local.retention.ms": ("retention.ms",),
    "local.retention.bytes": ("retention.bytes",),
    "remote.storage.enable": ("remote.storage.enable", "cleanup.policy"),
}


def may_be_outdated(request: FailedRequest) -> bool:
    """Whether a node with old or uncommitted metadata can state that fact about this request."""
    asked, error = request.invocation, request.error
    if error.startswith("UNKNOWN_TOPIC"):
        # A broker that has just started knows no topic. A controller has read all that it was not cut off from.
        return not isinstance(asked, ev.ElectLeader | ev.Reassign)
    if error in _OF_STATE.get(type(asked), ()) and not (isinstance(asked, ev.Reassign) and asked.replicas is not None):
        return _may_have_existed(request, topic_of(request.partitions[0]))
    is_of_request = (type(asked), error) in (
        (ev.CreateTopic, "TOPIC_ALREADY_EXISTS"),
        (ev.ShareAcknowledge, "INVALID_REQUEST"),
    )
    return is_of_request or error in _OF_BROKERS


def may_be_denied(request: FailedRequest) -> bool:
    """A broker has denied that resource shortly before, or in the life of a transactional or share client."""
    timeline = request.state.timeline
    since: Event = request.invocation
    if request.error == "GROUP_AUTHORIZATION_FAILED":
        # A consumer keeps this error until its next operation, and is closed by it.
        states = timeline.all(ev.ConsumerState, key=request.group)
        closed = {state.consumer for state in states if state.index > since.index and state.error == request.error}
        since = min([since, *(state for state in states if state.consumer in closed)])
        resources = [f"group:{request.group}"]
    elif request.error == "TOPIC_AUTHORIZATION_FAILED" and request.group is None and request.invocation.f != ev.Txn.F:
        resources = [f"topic:{topic_of(partition)}" for partition in request.partitions]
    else:
        resources = []  # any of its type, because a client asks for more than the operation names
    kind = request.error.partition("_")[0].lower()
    asked = request.invocation
    if isinstance(asked, ev.TransactionalOperation):  # These clients keep a denial.
        since = min(
            [
                since,
                *(
                    operation
                    for operation in timeline.all(ev.TransactionalOperation)
                    if operation.producer == asked.producer
                ),
            ]
        )
    elif isinstance(asked, ev.SharePoll):
        since = min([since, *(poll for poll in timeline.all(ev.SharePoll) if poll.consumer == asked.consumer)])
    since_us = since.time_us - request.header.recovery_us.get("clients", 0)
    for decision in timeline.earlier(request.completion.index, ev.Authorised):
        if decision.time_us < since_us:
            break
        if not decision.allowed and (decision.key in resources if resources else decision.key.startswith(kind)):
            return True
    return False


def has_no_authorizer(request: FailedRequest) -> bool:
    """The cluster has no authorizer."""
    return not request.header.properties.get("authorizer.class.name")


def may_be_invalid(request: FailedRequest) -> bool:
    """The request is malformed, or has a value whose range the checker does not know."""
    match asked := request.invocation:
        case ev.CreateTopic():
            is_overstated = asked.assignments is not None and (asked.partitions, asked.replication_factor) != (-1, -1)
            return is_overstated or not all(_is_plain(*setting) for setting in (asked.configs or {}).items())
        case ev.AlterConfig():
            return not _is_plain(asked.name, asked.value_) or _may_contradict(request, asked)
        case ev.AclChange():
            kind, _, name = asked.key.partition(":")
            return kind == "cluster" or not name
        case ev.AlterClient():
            kind, _, name = asked.key.partition(":")
            is_misplaced = asked.name.startswith("SCRAM") and not (kind == "user" and name)
            return is_misplaced or not (asked.value_ is None or _is_positive(asked.value_))
        case ev.ShareAcknowledge():
            return may_have_lost_lock(request)
        case ev.ElectLeader():
            return asked.election_type.lower() not in ("preferred", "unclean")
    of_nodes = ev.UnregisterBroker | ev.AddController | ev.RemoveController
    return isinstance(asked, ev.AlterBrokerConfig | ev.AlterGroupConfig | ev.Subscribe | ev.Poll | of_nodes)


def _is_plain(name: str, value: object) -> bool:
    """Whether a topic's setting is valid whatever its other settings are."""
    return value is None or (name in ("min.insync.replicas", "segment.ms", "flush.messages") and _is_positive(value))


def _may_contradict(request: FailedRequest, change: ev.AlterConfig) -> bool:
    """Whether a change, even to the default, can contradict another setting of its topic (LogConfig.validate)."""
    timeline, own = request.state.timeline, {*request.header.topic_config}
    own.update(name for creation in timeline.all(ev.CreateTopic, key=change.key) for name in creation.configs or ())
    earlier = timeline.earlier(change.index, ev.AlterConfig, key=change.key)
    own.update(other.name for other in earlier if other.value_ is not None)
    return any(change.name in dependents and name in own for name, dependents in _CONSTRAINTS.items())


def _is_positive(value: object) -> bool:
    return re.fullmatch("[1-9][0-9]{0,8}", str(value)) is not None


def may_be_illegal_topic(request: FailedRequest) -> bool:
    """The name is illegal, internal or like another, or the topic is being deleted."""
    topics = map(topic_of, request.partitions)
    return any(
        not is_legal_name(topic) or re.search("[._]", topic) or _may_be_deleted(request, topic) for topic in topics
    )


def may_be_missing(request: FailedRequest) -> bool:
    """The topic or partition does not exist, is new, or is being deleted."""
    partitions = request.partitions
    if not partitions or any(
        None in request.states(key) or _may_be_deleted(request, topic_of(key)) for key in partitions
    ):
        return True
    return isinstance(request.invocation, ev.ShareAcknowledge) and may_have_lost_lock(request)


def _may_be_deleted(request: FailedRequest, topic: str) -> bool:
    state = request.state
    applied = state.timeline.earlier(request.completion.index, ev.MetadataApplied)
    known = next((event.index for event in applied if event.time_us <= request.known_until_us), 0)
    return _may_have_existed(request, topic) and state.may_be_deleted(topic, known + 1)


def _may_have_existed(request: FailedRequest, topic: str) -> bool:
    return bool(request.state.metadata.ids_of(topic) or request.state.timeline.all(ev.CreateTopic, key=topic))


def may_exist(request: FailedRequest) -> bool:
    """The topic exists, or another creation is open, or is unanswered and the nodes have not recovered since."""
    if not isinstance(request.invocation, ev.CreateTopic):
        return False
    creations = request.state.timeline.all(ev.CreateTopic, key=request.key)
    is_only_attempt = request.completion.open_attempts <= 1 and all(
        other.index in (request.invocation.index, request.completion.index) for other in creations
    )
    return _may_be_there(request, request.invocation.index if is_only_attempt else NOW)


def _may_be_there(request: FailedRequest, created_before: int = NOW) -> bool:
    """Whether the answering node can have the request's topic."""
    metadata = request.state.metadata
    return any(map(request.may_overlap, request.rivals(ev.CreateTopic))) or any(
        metadata.created[topic_id] < created_before
        and (topic_id not in metadata.removed or metadata.removed[topic_id].time_us >= request.known_until_us)
        for topic_id in metadata.ids_of(request.key)
    )


def _in_some_state(request: FailedRequest, holds: Callable[[PartitionMetadata], bool]) -> bool:
    """Whether the request's partition may recently have been in a state for which `holds` is true."""
    topic = topic_of(request.key)
    states = list(request.states(request.key))
    is_changing = None in states and _may_have_existed(request, topic)
    return is_changing or _may_be_deleted(request, topic) or any(state and holds(state) for state in states)


def may_have_wanted_leader(request: FailedRequest) -> bool:
    """The preferred replica leads already, or any replica for an unclean election."""
    is_unclean = (
        isinstance(request.invocation, ev.ElectLeader) and request.invocation.election_type.lower() == "unclean"
    )
    return _in_some_state(request, lambda state: state.leader >= 0 if is_unclean else state.leader == state.replicas[0])


def may_lack_candidate(request: FailedRequest) -> bool:
    """The partition has no leader, or its preferred replica is not in sync."""
    return _in_some_state(request, lambda state: state.leader < 0 or state.replicas[0] not in state.isr)


def may_have_nothing_to_cancel(request: FailedRequest) -> bool:
    """The request cancels a reassignment, and there is none."""
    if not isinstance(request.invocation, ev.Reassign) or request.invocation.replicas is not None:
        return False
    return None in request.states(request.key) or _in_some_state(
        request, lambda state: not state.adding and not state.removing
    )


def may_have_enough_partitions(request: FailedRequest) -> bool:
    """The count is below 1, or the topic is new or that large, or a request that may be under way makes it so."""
    match asked := request.invocation:
        case ev.CreateTopic():
            return asked.partitions < 1 and asked.partitions != -1
        case ev.CreatePartitions() if _may_be_there(request):
            # In ZooKeeper mode, the partitions that a request has added get their states later.
            metadata = request.state.metadata
            created = max(map(metadata.created.__getitem__, metadata.ids_of(asked.key)), default=0)
            counts = [
                creation.asked.count_
                for creation in request.rivals(ev.CreatePartitions)
                if isinstance(creation.asked, ev.CreatePartitions)
                if request.may_overlap(creation)
                or (creation.is_acknowledged and creation.answer and creation.answer.index > created)
            ]
            is_known = None not in request.states(f"{asked.key}-0") and request.completion.open_attempts <= 1
            return (
                not is_known
                or asked.count_ <= max([0, *counts])
                or any(request.states(f"{asked.key}-{asked.count_ - 1}"))
            )
    return False


def may_lack_brokers(request: FailedRequest) -> bool:
    """The replicas are not distinct, available brokers, or a cancellation would leave none in sync."""
    asked, metadata = request.invocation, request.state.metadata
    brokers = [broker for broker, registration in metadata.brokers.items() if registration.eligible]
    if isinstance(asked, ev.CreateTopic | ev.Reassign) and request_error(asked, brokers):
        return True
    if isinstance(asked, ev.CreateTopic):
        default = int(request.header.properties.get("default.replication.factor", 1))
        is_uneven = len({*map(len, asked.assignments or ())}) > 1
        return is_uneven or (asked.replication_factor == -1 and default > len(brokers))
    if isinstance(asked, ev.Reassign):
        return asked.replicas is None and _in_some_state(request, lambda state: {*state.isr} <= {*state.adding})
    return any(
        state and len(state.replicas) > len(brokers) for key in request.partitions for state in request.states(key)
    )


def may_be_unregistered(request: FailedRequest) -> bool:
    """No such broker is registered."""
    return request.key not in map(str, request.state.metadata.brokers)


def may_be_beyond_end(request: FailedRequest) -> bool:
    """The offset is above the high watermark."""
    asked = request.invocation
    if not isinstance(asked, ev.DeleteRecords) or len([*request.states(asked.key)]) > 1:
        return True
    positions = request.state.timeline.earlier(asked.index, ev.HighWatermark, ev.LeaderStart, key=asked.key)
    of_leader = (
        position.high_watermark
        for position in positions
        if isinstance(position, ev.LeaderStart)
        or (isinstance(position, ev.HighWatermark) and position.role == "leader")
    )
    return not -1 <= asked.offset <= next(of_leader, 0)


def may_be_compacted(request: FailedRequest) -> bool:
    """The topic's `cleanup.policy` does not include `delete`."""
    ledgers = (ledger for ledger in request.state.ledger.partitions.values() if ledger.key == request.key)
    return any(
        "delete" not in policy
        for ledger in ledgers
        for broker in ledger.replicas
        for policy in request.state.settings.values(broker, ledger.name, CLEANUP_POLICY, request.invocation.index)
    )


def may_have_lost_lock(request: FailedRequest) -> bool:
    """The member's lock has ended with its time, session, loading or record; or it cannot be renewed."""
    asked, timeline = request.invocation, request.state.timeline
    if not isinstance(asked, ev.ShareAcknowledge):
        return True
    for key in request.partitions:
        acquisitions = [
            lock for lock in timeline.earlier(asked.index, ev.ShareAcquired, key=key) if lock.member == asked.consumer
        ]
        # A member can hold a record from its former leader and from its new one, and then answers it twice.
        locks = {offset: _covering(acquisitions, offset) for offset, _ in asked.offsets[key]}
        for offset, how in asked.offsets[key]:
            lock = next(locks[offset], None)
            if (
                lock is None
                or lock.time_us < request.healthy_since_us <= request.invocation.time_us
                or _has_ended(request, lock, offset)
            ):
                return True
            renewals = request.state.settings.of_group(lock.node, lock.group, "share.renew.acknowledge.enable", "true")
            if how == ev.RENEW and "false" in map(str.lower, renewals):
                return True
    return False


def _covering(locks: Iterable[ev.ShareAcquired], offset: int) -> Iterator[ev.ShareAcquired]:
    return (lock for lock in locks if any(first <= offset <= last for first, last, _ in lock.ranges))


def _has_ended(request: FailedRequest, lock: ev.ShareAcquired, offset: int) -> bool:
    kinds = (
        ev.ShareReleased,
        ev.ShareAcknowledging,
        ev.ShareUnloaded,
        ev.ShareSessionEnded,
        ev.LogStart,
        ev.DeletionReceived,
    )
    for event in request.state.timeline.later(lock.index, *kinds, node=lock.node):
        if isinstance(event, ev.ShareSessionEnded):
            has_ended = event.member == lock.member
        elif isinstance(event, ev.ShareReleased | ev.ShareAcknowledging):
            is_earlier = isinstance(event, ev.ShareReleased) or event.index < request.invocation.index
            has_ended = (
                is_earlier
                and event.loading == lock.loading
                and any(first <= offset <= last for first, last, _ in event.ranges)
            )
        else:
            has_ended = event.key in (lock.key, topic_of(lock.key))
        if has_ended:
            return True
    return len([*request.states(lock.key, lock.time_us)]) > 1


def may_have_members(request: FailedRequest) -> bool:
    """The group has members, or one is joining."""
    if request.may_be_unseen_share_group:
        return True
    timeline = request.state.timeline
    changes = ev.GroupGeneration, ev.ConsumerGroupChanged, ev.ShareGroupChanged
    for event in timeline.earlier(request.completion.index, ev.GroupRequest, *changes, key=request.key):
        if isinstance(event, ev.GroupRequest) and event.api != "join":
            continue
        is_empty = isinstance(event, ev.GroupGeneration | ev.ConsumerGroupChanged) and not event.members
        # A new coordinator loads the members whose removal was never written.
        loads = (load for log in request.logs for load in timeline.later(event.index, ev.CoordinatorLoading, key=log))
        return not (is_empty and request.healthy_since_us <= event.time_us <= request.known_until_us) or any(loads)
    return False


def may_be_unknown_group(request: FailedRequest) -> bool:
    """The group has no lasting offset, or is of another kind."""
    timeline = request.state.timeline
    if not isinstance(request.invocation, ev.DeleteGroup | ev.DeleteOffsets):
        return True
    commits = timeline.earlier(request.invocation.index, ev.OffsetCommitAccepted, key=request.key)
    commit = next((commit for commit in commits if commit.store == ev.KAFKA and commit.offsets), None)
    if commit is None or commit.time_us < request.healthy_since_us:
        return True
    has_moved = any(len([*request.states(log, commit.time_us)]) > 1 for log in request.logs)
    return has_moved or any(timeline.later(commit.index, ev.Tombstone, key=request.key))
