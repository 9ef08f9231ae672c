"""The conditions under which a working cluster refuses a request, or lets it time out, again and again.

The docstring of each public function is its row in the reference.
"""

import re
from collections.abc import Sequence
from itertools import islice

from fencepost.checkers.kafka.recovery.rivals import has_rival, last_refusal
from fencepost.checkers.kafka.refusals.failed_request import FailedRequest
from fencepost.histories import vocabulary as ev

#: Kafka's defaults.
_MAX_SIZES = {"group.share.max.size": 200, "group.consumer.max.size": 2**31 - 1, "group.max.size": 2**31 - 1}


def has_stale_member(request: FailedRequest) -> bool:
    """It has sent offsets for a member, a generation or an epoch that the group no longer has."""
    sent = request.state.timeline.later(request.invocation.index, ev.GroupRequest, key=request.group)
    return any(_is_stale(request, commit) for commit in sent if commit.api == "txn-commit")


def _is_stale(request: FailedRequest, commit: ev.GroupRequest) -> bool:
    if not commit.member and commit.instance is None and commit.generation < 0:
        return False  # A transaction may commit offsets without being a member.
    timeline = request.state.timeline
    group = timeline.last(request.completion.index, ev.GroupGeneration, ev.ConsumerGroupChanged, key=commit.key)
    if isinstance(group, ev.ConsumerGroupChanged):
        return commit.member not in group.members or group.members[commit.member]["epoch"] != commit.generation
    if not isinstance(group, ev.GroupGeneration) or group.generation != commit.generation:
        return True
    removals = timeline.later(group.index, ev.GroupMemberRemoved, key=commit.key)
    return commit.member not in group.members.keys() - {removal.member for removal in removals}


def may_be_full(request: FailedRequest) -> bool:
    """The group has had as many members as its type allows, at some time since the operation began."""
    if isinstance(request.invocation, ev.SharePoll):
        name, sizes = "group.share.max.size", [len(change.topics) for change in _states(request, ev.ShareGroupChanged)]
    else:
        name, sizes = (
            "group.consumer.max.size",
            [len(change.members) for change in _states(request, ev.ConsumerGroupChanged)],
        )
    return max(sizes, default=0) >= _max_size(request, name) or _may_be_full_unseen(request)


def _may_be_full_unseen(request: FailedRequest) -> bool:
    """Whether a classic or a share group on whole Kafka may be full.

    The history does not show all members of such a group, so each consumer that has sent a request counts.
    """
    timeline, group = request.state.timeline, request.group
    if not request.header.is_tapped:
        return False
    if isinstance(request.invocation, ev.SharePoll):
        consumers = {(poll.process, poll.consumer) for poll in timeline.all(ev.SharePoll, key=group)}
        return len(consumers) > _max_size(request, "group.share.max.size")
    members = {(asked.member, asked.instance) for asked in timeline.all(ev.GroupRequest, key=group)}
    return len(members) > _max_size(request, "group.max.size")


def _max_size(request: FailedRequest, name: str) -> int:
    return int(request.header.properties.get(name, _MAX_SIZES[name]))


def _states[
    S: (ev.ShareGroupChanged, ev.ConsumerGroupChanged),
](request: FailedRequest, kind: type[S]) -> list[S]:
    """Return the states that the group has had during the operation."""
    states = request.state.timeline.all(kind, key=request.group)
    earlier = sum(state.index < request.invocation.index for state in states)
    return list(states[max(0, earlier - 1) :])


def may_have_rival(request: FailedRequest) -> bool:
    """Another member has its instance id, the members share no assignor with it, or the group is a share group."""
    timeline = request.state.timeline
    kinds = ev.ShareGroupChanged, ev.ConsumerGroupChanged, ev.GroupGeneration
    is_share_group = isinstance(
        timeline.last(request.completion.index, *kinds, key=request.group), ev.ShareGroupChanged
    )
    # With this policy, a group of the consumer protocol admits no classic member.
    is_closed = request.header.properties.get("group.consumer.migration.policy", "").lower() == "disabled"
    if is_closed and request.header.is_tapped and request.error == "INCONSISTENT_GROUP_PROTOCOL":
        return True
    return is_share_group or request.may_be_unseen_share_group or has_rival(timeline, request.group, request.completion)


def _refused(request: FailedRequest) -> Sequence[ev.GroupRequest]:
    """Return the group's last request that got this error, or all of them if the history lacks that response."""
    exchange = last_refusal(request.state.timeline, request.group, request.completion)
    return exchange[:1] if exchange else request.state.timeline.all(ev.GroupRequest, key=request.group)


def has_shared_instance(request: FailedRequest) -> bool:
    """Another member has used the refused member's instance id since that member's first request."""
    requests = request.state.timeline.all(ev.GroupRequest, key=request.group)
    for own in (refused for refused in _refused(request) if refused.instance):
        first = next(other for other in requests if other.member == own.member) if own.member else own
        later = (other for other in requests if other.index > first.index and other.instance == own.instance)
        if any(not own.member or other.member != own.member for other in later):
            return True
    return False


def has_invalid_session_timeout(request: FailedRequest) -> bool:
    """The refused join has asked for a session timeout outside the broker's limits."""
    low_us, high_us = (_limit_us(request, f"group.{end}.session.timeout.ms") for end in ("min", "max"))
    asked_us = (refused.session_timeout_us for refused in _refused(request))
    return low_us is None or high_us is None or any(not low_us <= us <= high_us for us in asked_us if us is not None)


def has_invalid_transaction_timeout(request: FailedRequest) -> bool:
    """Its producer's timeout is not positive, or exceeds `transaction.max.timeout.ms`."""
    asked, limit_us = request.invocation, _limit_us(request, "transaction.max.timeout.ms")
    starts = request.state.timeline.earlier(request.completion.index, ev.InitTransactions, key=request.key)
    own = (
        start for start in starts if isinstance(asked, ev.TransactionalOperation) and start.producer == asked.producer
    )
    return limit_us is None or any(not 0 < start.timeout_us <= limit_us for start in islice(own, 1))


def may_want_other_assignor(request: FailedRequest) -> bool:
    """The refused member has asked for an assignor that `group.consumer.assignors` does not have."""
    offered = request.header.properties.get("group.consumer.assignors", "uniform,range").lower()
    wanted = [refused.assignor for refused in _refused(request) if refused.assignor]
    # Earlier releases have not recorded it.
    return not wanted or any(not re.search(rf"\b{re.escape(name)}(assignor)?\b", offered) for name in wanted)


def may_have_resigned(request: FailedRequest) -> bool:
    """A node of the quorum has changed its role since all were healthy, and that may not have spread yet."""
    role = request.state.timeline.last(request.completion.index, ev.RaftState)
    return role is not None and role.time_us >= max(request.healthy_since_us, request.known_until_us)


def _limit_us(request: FailedRequest, name: str) -> int | None:
    """Return a property of the brokers that is in milliseconds, or None if the header lacks it."""
    value = request.header.properties.get(name)
    return round(float(value) * 1000) if value else None
