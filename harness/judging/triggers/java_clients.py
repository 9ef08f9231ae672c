"""Finds the triggers of the flaws in `model/bugs/java_clients.py`."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import chain

from fencepost.checkers.kafka.specification.java_calls import CLOSE_US
from fencepost.checkers.state.roles import Consumers, consumers_after
from fencepost.checkers.state.spans import Span
from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    Sign,
    Update,
    finds,
    index_of,
    only,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.partition_names import topic_of

_NETWORK_THREAD = "consumer_background_thread"
#: A poll that lasts longer has asked the consumer's network thread for more records.
_AT_ONCE_US = 20_000
#: Java's default of max.poll.interval.ms.
_POLL_INTERVAL_MS = 300_000
#: Without a fault, a request that a client waits for is answered within this time.
_ANSWERED_US = 1_000_000
#: Brokers can give a new consumer old metadata for this long after a fault or an election.
_SPREAD_US = 10_000_000


def _consumers_at(history: History, event: Event) -> Consumers:
    consumers: Consumers = {}
    changes: Sequence[ev.ConsumerState | ev.ConsumerRebalanced | ev.NodeStopped]
    changes = history.all(ev.ConsumerState, ev.ConsumerRebalanced, ev.NodeStopped)
    for change in changes:
        if change.index < event.index:
            consumers = consumers_after(consumers, change)
    return consumers


def _client_of(history: History, operation: ev.Poll | ev.Unsubscribe) -> int:
    clients = history.header.clients
    return clients[operation.process % len(clients)]


def _state_of(history: History, consumer: str | None, event: Event) -> ev.ConsumerState | None:
    return next((state for state in history.earlier(event.index, ev.ConsumerState) if state.consumer == consumer), None)


@finds("JOIN-WITHOUT-TOPICS")
def _targets_of_empty_members(history: History) -> Iterator[Sign]:
    for change in history.all(ev.ConsumerGroupChanged):
        before = history.last(change.index, ev.ConsumerGroupChanged, key=change.key)
        if before is None or not before.assignment_epoch < change.assignment_epoch == before.group_epoch:
            continue
        joined = (member for name, member in change.members.items() if name not in before.members)
        empty = [member for member in joined if not (member["topics"] or member.get("awaits_matches"))]
        if empty and (empty[0]["target"] or not any(member["target"] for member in change.members.values())):
            later = history.later(change.index, ev.ConsumerGroupChanged, key=change.key)
            end = next((end for end in later if end.assignment_epoch != change.assignment_epoch), None)
            yield Sign(change, "JOIN-WITHOUT-TOPICS", change.key, DamageKind.GROUP, time_of(end))


@finds("SWALLOWED-DENIAL")
def _subscriptions_after_denials(history: History) -> Iterator[Sign]:
    for denial in (told for told in history.all(ev.GroupResponse) if told.error == "GROUP_AUTHORIZATION_FAILED"):
        heartbeat = history.request_of(denial, ev.GroupRequest)
        if heartbeat is None or heartbeat.api != "consumer-heartbeat":
            continue
        if any(
            sent.member == heartbeat.member for sent in history.later(denial.index, ev.GroupRequest, key=denial.key)
        ):
            continue
        later = history.later(denial.index, ev.ConsumerState, key=denial.key)
        states = [state for state in later if state.member == heartbeat.member]
        if any(state.state == "left" for state in states):
            until = index_of(next((state for state in states if state.state == "closed"), None))
            polls = history.later(denial.index, ev.Poll)
            own = [poll for poll in polls if poll.index < until and _client_of(history, poll) == states[0].node]
            for event in (*states, *(poll for poll in own if poll.group == denial.key and poll.error)):
                yield Sign(denial, "SWALLOWED-DENIAL", denial.key, events=only(event))


@finds("PATTERN-KEEPS-TOPICS", "KAFKA-19356")
def _polls_of_former_topics(history: History) -> Iterator[Sign]:
    for poll in (poll for poll in history.all(ev.Poll) if poll.type == OK):
        state = _state_of(history, poll.consumer, poll)
        if state is None or not (state.by_pattern or (state.protocol == "consumer" and state.by_regex is False)):
            continue
        flaw = "PATTERN-KEEPS-TOPICS" if state.by_pattern else "KAFKA-19356"
        # A classic consumer gives up its partitions when it has new metadata (ConsumerCoordinator.poll).
        waited = Span(state.time_us, poll.time_us)
        may_lack_metadata = waited.length_us <= _ANSWERED_US or _has_met_fault(history, state.node, waited)
        if state.protocol == "classic" and not may_lack_metadata:
            continue
        for key in (key for key in poll.records if topic_of(key) not in state.topics):
            if key in _consumers_at(history, poll)[state.consumer].owned:
                yield Sign(poll, flaw, key, until_us=poll.time_us, events=only(poll))


@finds("KAFKA-19804", "KAFKA-21031")
def _loops_during_heartbeats(history: History) -> Iterator[Sign]:
    for loop in (loop for loop in history.all(ev.ClientSpun) if loop.thread == _NETWORK_THREAD):
        since_us, consumers = loop.time_us - loop.lasted_us + _ANSWERED_US, _consumers_at(history, loop).values()
        requests = (sent for sent in history.earlier(loop.index, ev.GroupRequest) if sent.time_us > since_us)
        # One heartbeat can have arrived late. A second one shows that its consumer was not waiting.
        beats = Counter((sent.key, sent.member) for sent in requests if sent.api == "consumer-heartbeat")
        known = {consumer.member for consumer in consumers}
        for consumer in consumers:
            if consumer.node != loop.node or consumer.state is None or consumer.state.protocol != "consumer":
                continue
            ids = [consumer.member] if consumer.member else [member for _, member in beats if member not in known]
            if consumer.status != "left" and sum(beats[consumer.group, member] for member in ids) <= 1:
                flaw = "KAFKA-21031" if consumer.member else "KAFKA-19804"
                yield Sign(loop, flaw, f"broker {loop.node}", until_us=loop.time_us, events=only(loop))


@finds("KAFKA-19804", "KAFKA-21031")
def _loops_during_share_heartbeats(history: History) -> Iterator[Sign]:
    """A share consumer has the same code, but the history shows only its delayed heartbeats."""
    for loop in (loop for loop in history.all(ev.ClientSpun) if loop.thread == _NETWORK_THREAD):
        began_us = loop.time_us - loop.lasted_us
        for delay in history.all(ev.ShareHeartbeatDelayed, node=loop.node):
            if delay.sent_us <= began_us + _ANSWERED_US and began_us <= delay.time_us:
                flaw = "KAFKA-19804" if delay.is_joining else "KAFKA-21031"
                yield Sign(loop, flaw, f"broker {loop.node}", until_us=loop.time_us, events=only(loop))


@finds("KAFKA-20131")
def _lags_of_paused_partitions(history: History) -> Iterator[Sign]:
    #: The poll that has first asked for each lag since its partition was assigned. None once the lag was known.
    first: dict[tuple[str | None, str], ev.Poll | None] = {}
    changes: Sequence[ev.Poll | ev.ConsumerRebalanced] = history.all(ev.Poll, ev.ConsumerRebalanced)
    for change in changes:
        if isinstance(change, ev.ConsumerRebalanced):
            for key in change.partitions:
                first.pop((change.consumer, key), None)
            continue
        for key, lag in change.lags.items():
            asked = first[change.consumer, key] = first.get((change.consumer, key), change) if lag is None else None
            if asked is None or key not in change.paused:
                continue
            state = _state_of(history, change.consumer, change)
            if state and state.protocol == "classic" and _may_have_lost_end_offset(history, asked, state.node, key):
                yield Sign(change, "KAFKA-20131", key, until_us=change.time_us, events=only(change))


def _may_have_lost_end_offset(history: History, poll: ev.Poll, client: int, key: str) -> bool:
    """Whether the ListOffsets request after this poll can have failed. The history does not have that request.

    A consumer notices a broken connection or a new leader only with a request, so each cause in its life counts.
    """
    born = next(state for state in history.all(ev.ConsumerState, node=client) if state.consumer == poll.consumer)
    life = Span(born.time_us - _SPREAD_US, poll.time_us + HANDLING_US)
    if _has_met_fault(history, client, life):
        return True
    elections = (
        update.event
        for updates in history.metadata.updates.values()
        for update in updates
        if update.key == key and _is_news_to(born, update)
    )
    stops = (stop for stop in history.all(ev.NodeStopped) if stop.node in history.header.brokers)
    # A request that waits for its connection expires while the application is busy.
    busy = (other for other in history.all(ev.Poll) if other.busy_us and other.time_us >= poll.time_us)
    own = (other for other in busy if _client_of(history, other) == client)
    is_denied = any(acl.key in (f"topic:{topic_of(key)}", "topic:*") for acl in history.all(ev.CreateAcl) if acl < poll)
    return is_denied or any(life.has(cause.time_us) for cause in chain(elections, stops, own))


def _has_met_fault(history: History, client: int, span: Span) -> bool:
    """Whether a fault was in effect during a span, unless it hit only other clients."""
    others = {*history.header.clients} - {client}
    for fault in history.all(ev.Injected):
        is_active = fault.remains or span.from_us <= fault.time_us + fault.duration_us
        is_elsewhere = bool(fault.nodes) and others.issuperset(fault.nodes)
        if fault.error is None and fault.time_us <= span.until_us and is_active and not is_elsewhere:
            return True
    return False


def _is_news_to(born: ev.ConsumerState, update: Update) -> bool:
    """Whether a change of a partition can leave a consumer without its leader."""
    if update.before is None or update.after is None:
        return update.event.time_us >= born.time_us - HANDLING_US
    return update.before.leader_epoch != update.after.leader_epoch


@finds("KAFKA-21220")
def _closes_that_remain(history: History) -> Iterator[Sign]:
    """Each such close of a dynamic member can leave the group, but only one after the poll timer's end can hang."""
    for close in (
        close for close in history.all(ev.Unsubscribe) if close.type != INVOKE and close.membership == "remain"
    ):
        state = history.last(close.index, ev.ConsumerState, node=_client_of(history, close), key=close.key)
        if state is None or state.protocol != "consumer":
            continue
        if any(sent.member == state.member and sent.instance for sent in history.all(ev.GroupRequest, key=close.key)):
            continue
        began_us = _began_us(history, close)
        polls = [poll for poll in history.earlier(close.index, ev.Poll) if poll.consumer == state.consumer]
        if close.time_us - began_us < CLOSE_US or _has_poll_timer_expired(history, polls, began_us):
            yield Sign(close, "KAFKA-21220", close.key, until_us=close.time_us, events=only(close))


@finds("KAFKA-21455")
def _callbacks_after_unsubscribing(history: History) -> Iterator[Sign]:
    last: dict[str, ev.ConsumerRebalanced] = {}
    for callback in history.all(ev.ConsumerRebalanced):
        former, last[callback.consumer] = last.get(callback.consumer), callback
        if former is None or callback.how == "assigned" or not {*callback.partitions} <= {*former.partitions}:
            continue
        before = _state_of(history, callback.consumer, callback)
        states = history.later(callback.index, ev.ConsumerState, key=callback.key)
        # Each report of lost partitions is followed by the state `joining`.
        after = next(
            (state for state in states if state.consumer == callback.consumer and state.state != "joining"), None
        )
        if before and after and (before.state, after.state, after.protocol) == ("left", "closed", "consumer"):
            yield Sign(callback, "KAFKA-21455", callback.key, until_us=callback.time_us, events=only(callback))


@finds("KAFKA-21566")
def _tied_votes(history: History) -> Iterator[Sign]:
    named: dict[str, str] = {}
    events: Sequence[ev.GroupRequest | ev.ConsumerGroupChanged] = history.all(ev.GroupRequest, ev.ConsumerGroupChanged)
    for event in events:
        if isinstance(event, ev.GroupRequest):
            named.update({event.member: event.assignor} if event.assignor else {})
            continue
        votes = Counter(named[member] for member in event.members if member in named).most_common(2)
        if len(votes) < 2 or votes[0][1] != votes[1][1]:
            continue
        before = history.last(event.index, ev.ConsumerGroupChanged, key=event.key)
        if before and before.group_epoch < event.group_epoch and before.members.keys() == event.members.keys():
            yield Sign(event, "KAFKA-21566", event.key, until_us=event.time_us, events=only(event))


@finds("KAFKA-21606")
def _assignments_without_topics(history: History) -> Iterator[Sign]:
    for assigned in history.all(ev.GroupAssignment):
        for member in (member for member, partitions in assigned.assignment.items() if partitions):
            requests = history.earlier(assigned.index, ev.GroupRequest, key=assigned.key)
            join = next((sent for sent in requests if (sent.api, sent.member) == ("join", member)), None)
            if join and join.topics == [] and any("sticky" in name for name in join.protocols or ()):
                end = next(history.later(assigned.index, ev.GroupAssignment, key=assigned.key), None)
                events = range(assigned.index, index_of(end) + 1)
                yield Sign(assigned, "KAFKA-21606", assigned.key, until_us=time_of(end), events=events)


@finds("KAFKA-21648")
def _descriptions_of_last_generations(history: History) -> Iterator[Sign]:
    for described in (described for described in history.all(ev.DescribeGroup) if described.type == OK):
        if (assigned := history.last(described.index, ev.GroupAssignment, key=described.key)) is None:
            continue
        requests = history.later(assigned.index, ev.GroupRequest, key=described.key)
        shares = described.members.items()
        is_former = all({*share} <= {*assigned.assignment.get(member, share)} for member, share in shares)
        for join in (sent for sent in requests if is_former and sent.api == "join" and sent < described):
            yield Sign(described, "KAFKA-21648", described.key, until_us=described.time_us, events=only(join))


@finds("KAFKA-21808")
def _losses_after_buffered_records(history: History) -> Iterator[Sign]:
    for loss in (callback for callback in history.all(ev.ConsumerRebalanced) if callback.how == "lost"):
        requests = history.earlier(loss.index, ev.GroupRequest, key=loss.key)
        leave = next((sent for sent in requests if sent.member == loss.member and sent.is_leave), None)
        if leave is None or leave.api != "consumer-heartbeat":
            continue
        polls = [poll for poll in history.earlier(leave.index, ev.Poll) if poll.consumer == loss.consumer]
        if not polls or not _found_buffered_records(history, polls[0]):
            continue
        if _has_poll_timer_expired(history, polls, leave.time_us):
            yield Sign(loss, "KAFKA-21808", loss.key, until_us=loss.time_us, events=only(loss))


def _has_poll_timer_expired(history: History, polls: Sequence[ev.Poll], time_us: int) -> bool:
    """Whether max.poll.interval.ms has passed. Each poll resets the timer, unless it finds buffered records.

    polls: the consumer's earlier ones, the latest first.
    """
    reset_us = next((_began_us(history, poll) for poll in polls if not _found_buffered_records(history, poll)), 0)
    settings = {**history.header.properties, **history.header.consumer_properties}
    interval_us = 1_000 * float(settings.get("max.poll.interval.ms", _POLL_INTERVAL_MS))
    return time_us - reset_us >= interval_us - _AT_ONCE_US


def _began_us(history: History, end: ev.Poll | ev.Unsubscribe) -> int:
    earlier = history.earlier(end.index, type(end))
    return next(began.time_us for began in earlier if (began.type, began.process) == (INVOKE, end.process))


def _found_buffered_records(history: History, poll: ev.Poll) -> bool:
    return any(poll.records.values()) and poll.time_us - _began_us(history, poll) < _AT_ONCE_US
