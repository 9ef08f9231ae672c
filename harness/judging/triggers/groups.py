"""Finds the triggers of the known flaws of Kafka's group coordinator.

Each sign is about one group, or one partition of __consumer_offsets. It ends when the flaw's harm must have ended.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.offsets.loaded_groups import loaded_groups
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.exchanges import Exchanges
from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    Sign,
    finds,
    index_of,
    name_of,
    only,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.model.protocol import errors

_FAILED_TOMBSTONE = re.compile(r"MetadataKey\(.*value=null\) from (?P<partition>\S+) at offset (?P<offset>\d+) ")
_JOIN = "consumer-heartbeat", ev.JOIN_EPOCH
#: The logs of a test are short enough to be loaded within this time.
_LOAD_US = 2_000_000
#: With Kafka's default heartbeat interval, a classic member has joined again after this time.
_REJOIN_US = 4_000_000
#: Kafka's defaults of group.consumer.session.timeout.ms and max.poll.interval.ms.
_SESSION_MS, _REBALANCE_MS = 45_000, 300_000


def _consumer_group(history: History, event: Event) -> ev.ConsumerGroupChanged | None:
    """Return the event's consumer group as its coordinator had it just before."""
    group = history.last(event.index, ev.ConsumerGroupChanged, node=event.node, key=event.key)
    return None if group is None or group.is_dropped else group


def _member(history: History, event: Event, member_id: str | None) -> ev.GroupMember | None:
    group = _consumer_group(history, event)
    return None if group is None else group.members.get(member_id or "")


def _until_known(history: History, refusal: ev.MemberRefused, flaw: str) -> Sign:
    """Return a sign that ends at the consumer's next change of state, because the refusal may never reach it."""
    states = history.later(refusal.index, ev.ConsumerState, node=refusal.from_, key=refusal.key)
    return Sign(refusal, flaw, refusal.key, DamageKind.GROUP, next(states, refusal).time_us)


def _at_once(event: ev.KeyedObservation, flaw: str, kind: DamageKind = DamageKind.GROUP) -> Sign:
    return Sign(event, flaw, event.key, kind, event.time_us)


class _SilentMember(NamedTuple):
    """A member that a new coordinator has loaded, and has then removed before any request of that member."""

    member: ev.GroupMember
    election: Event
    removal: ev.ConsumerGroupChanged

    def signs(self, flaw: str, timeout_us: int) -> Iterator[Sign]:
        """Yield a sign if a timer of this length, which the load has started, can have removed the member."""
        if timeout_us <= self.removal.time_us - self.election.time_us <= timeout_us + _LOAD_US:
            yield _at_once(self.removal, flaw)._replace(events=only(self.removal))


def _removals_after_loads(history: History) -> Iterator[_SilentMember]:
    """Yield each member that whole Kafka has removed after a load, without having had a request from it.

    The coordinator's log does not say which timer has expired, so callers infer that from the time of the removal.
    """
    for load in history.all(ev.ConsumerGroupChanged):
        if load.why != "load" or load.held is not None:
            continue
        elections = (
            update.event
            for update, _, after in history.changes()
            if (update.key, after.leader_epoch) == (load.partition, load.coordinator_epoch)
        )
        if (election := next(elections, None)) is None:
            continue
        later = history.later(load.index, ev.ConsumerGroupChanged, node=load.node, key=load.key)
        changes = [change for change in later if change.coordinator_epoch == load.coordinator_epoch]
        for member_id, member in load.members.items():
            removal = next((change for change in changes if member_id not in change.members), None)
            requests = history.later(load.index, ev.GroupRequest, node=load.node, key=load.key)
            heard = next((request for request in requests if request.member == member_id), None)
            if removal is not None and removal.index < index_of(heard):
                yield _SilentMember(member, election, removal)


@finds("GROUP-ELECTED-TWICE")
def _second_elections(history: History) -> Iterator[Sign]:
    """Find a load that ends before the end of its log, after a resignation has interrupted the previous load."""
    yield from _second_elections_of_whole_kafka(history) if not history.all(ev.CoordinatorLoading) else ()
    kinds = ev.CoordinatorLoading, ev.CoordinatorLoaded
    for end in history.all(ev.CoordinatorLoaded):
        if end.loaded_to < end.log_end_offset:
            own = history.earlier(end.index, *kinds, node=end.node, key=end.key)
            if [type(role) for role, _ in zip(own, range(2), strict=False)] == [ev.CoordinatorLoading] * 2:
                yield Sign(end, "GROUP-ELECTED-TWICE", end.key, DamageKind.COORDINATOR)


def _second_elections_of_whole_kafka(history: History) -> Iterator[Sign]:
    """Find a coordinator that is elected twice in quick succession, and serves nothing in between.

    Whole Kafka's messages do not show the loads, so this is only the flaw's precondition, and no proof.
    """
    for first in history.all(ev.CoordinatorLoaded):
        node, key = first.node, first.key
        roles = history.earlier(first.index, ev.LeaderStart, ev.CoordinatorLoaded, ev.NodeStarted, node=node)
        own = list(islice((role for role in roles if role.key in (key, None)), 2))
        if [type(role) for role in own] == [ev.LeaderStart] * 2 and first.time_us <= own[1].time_us + _LOAD_US:
            yield Sign(
                first, "GROUP-ELECTED-TWICE", key, DamageKind.COORDINATOR, own[0].time_us + _LOAD_US, is_proof=False
            )


@finds("KAFKA-21102")
def _loads_of_partial_deletions(history: History) -> Iterator[Sign]:
    """Only Kafka's logged exception shows at which record a load has failed."""
    for fault in history.all(ev.ServerFault):
        if (failed := _FAILED_TOMBSTONE.search(fault.lines[0])) is None:
            continue
        node, key, offset = fault.node, failed["partition"], int(failed["offset"])
        compactions = (done for done in history.all(ev.LogCompacted, node=node, key=key) if done.time_us <= fault.at_us)
        starts = history.all(ev.LeaderStart, node=node, key=key)
        start = next((start for start in reversed(starts) if start.time_us <= fault.at_us), None)
        if start is not None and any(offset - 1 in done.removed for done in compactions):
            yield Sign(fault, "KAFKA-21102", WHOLE_CLUSTER, events=only(fault))
            until_us = time_of(history.following(start, ev.LeaderStart, key=key))
            yield Sign(start, "KAFKA-21102", name_of(start), DamageKind.PARTITION, until_us)


@finds("KAFKA-19862")
def _compactions_during_loads(history: History) -> Iterator[Sign]:
    for failure in history.all(ev.CoordinatorUnloaded):
        if failure.error is not None:
            last = history.last(
                failure.index, ev.CoordinatorLoading, ev.LogCompacted, node=failure.node, key=failure.key
            )
            if isinstance(last, ev.LogCompacted):
                yield Sign(failure, "KAFKA-19862", failure.key, DamageKind.COORDINATOR)


@finds("KAFKA-20601", "KAFKA-19233", "STATIC-SELF-FENCE")
def _refusals(history: History) -> Iterator[Sign]:
    """Find a refused join of a member or an instance id that the group already has."""
    for refusal in history.all(ev.MemberRefused):
        group, member = _consumer_group(history, refusal), _member(history, refusal, refusal.member)
        if group is None or refusal.member_epoch != ev.JOIN_EPOCH:
            continue
        is_held = any(refusal.instance and member["instance"] == refusal.instance for member in group.members.values())
        if refusal.error == errors.GROUP_MAX_SIZE_REACHED and is_held:
            yield _until_known(history, refusal, "KAFKA-20601")
        elif refusal.error == errors.FENCED_MEMBER_EPOCH and member is not None:
            yield _until_known(history, refusal, "KAFKA-19233")
        elif refusal.error == errors.UNRELEASED_INSTANCE_ID and member and member["instance"] == refusal.instance:
            yield _until_known(history, refusal, "STATIC-SELF-FENCE")


@finds("STATIC-LEAVE-REVOKING")
def _timeouts_after_leaving(history: History) -> Iterator[Sign]:
    for removal in history.all(ev.GroupMemberRemoved):
        member = _member(history, removal, removal.member) if removal.why == "rebalance-timeout" else None
        if member is not None and (member["epoch"], member["state"]) == (ev.STATIC_LEAVE_EPOCH, "UNREVOKED_PARTITIONS"):
            yield _at_once(removal, "STATIC-LEAVE-REVOKING")
    for silent in _removals_after_loads(history):
        if (silent.member["epoch"], silent.member["state"]) == (ev.STATIC_LEAVE_EPOCH, "UNREVOKED_PARTITIONS"):
            rebalance_ms = history.header.consumer_properties.get("max.poll.interval.ms", _REBALANCE_MS)
            yield from silent.signs("STATIC-LEAVE-REVOKING", int(rebalance_ms) * 1_000)


@finds("UPGRADE-BEFORE-PROTOCOL")
def _early_upgrades(history: History) -> Iterator[Sign]:
    """Find a KIP-848 member whose join fails while a classic group rebalances. The sign ends with that rebalance."""
    exchanges, rebalancing = Exchanges(), set[tuple[int, str]]()
    for event in history.all(ev.GroupRequest, ev.GroupResponse, ev.GroupGeneration, ev.NodeStopped):
        exchanges.feed(event)
        if isinstance(event, ev.GroupRequest) and event.api == "join":
            rebalancing.add((event.node, event.key))
        elif isinstance(event, ev.GroupGeneration):
            rebalancing.discard((event.node, event.key))
        elif isinstance(event, ev.GroupResponse) and event.error == errors.UNKNOWN_SERVER_ERROR:
            request = exchanges.answered
            is_upgrade = (request.api, request.generation) == _JOIN and _consumer_group(history, request) is None
            if is_upgrade and (event.node, event.key) in rebalancing:
                yield Sign(
                    event,
                    "UPGRADE-BEFORE-PROTOCOL",
                    event.key,
                    DamageKind.GROUP,
                    _end_of_failed_upgrade(history, event),
                )
                yield from _logged_faults(history, event, "UPGRADE-BEFORE-PROTOCOL")


def _logged_faults(history: History, response: ev.GroupResponse, flaw: str) -> Iterator[Sign]:
    """Yield a sign on the error that the coordinator has logged for this response."""
    for fault in history.all(ev.ServerFault, node=response.node):
        if 0 <= response.time_us - fault.at_us <= HANDLING_US and f"groupId='{response.key}'" in fault.lines[0]:
            yield Sign(fault, flaw, WHOLE_CLUSTER, events=only(fault))


@finds("KAFKA-21649")
def _upgrades_with_missing_partitions(history: History) -> Iterator[Sign]:
    """Find a KIP-848 member whose join fails while a classic member has a partition that its topic no longer has."""
    for response in history.all(ev.GroupResponse):
        request = (
            history.request_of(response, ev.GroupRequest) if response.error == errors.UNKNOWN_SERVER_ERROR else None
        )
        kept = history.last(response.index, ev.GroupAssignment, key=response.key) if request else None
        if not (request and kept and (request.api, request.generation) == _JOIN) or _consumer_group(history, request):
            continue
        existing = {key_of(name) for name in list(history.metadata.updates) if history.state_at(name, response.index)}
        missing = {key for share in kept.assignment.values() for key in share} - existing
        if not {*map(topic_of, missing)}.isdisjoint(map(topic_of, existing)):
            for failure in islice(_failures_after(history, response, errors.UNKNOWN_SERVER_ERROR), 1):
                yield Sign(response, "KAFKA-21649", response.key, events=only(failure))
            yield from _logged_faults(history, response, "KAFKA-21649")


def _end_of_failed_upgrade(history: History, response: ev.GroupResponse) -> int:
    """Return when the rebalance has ended, or when the consumer's operation has failed, if that is later."""
    failures = (
        operation for operation in history.later(response.index, ev.KafkaOperation) if _fails_with(operation, response)
    )
    end = next(history.later(response.index, ev.GroupGeneration, ev.ConsumerGroupChanged, key=response.key), None)
    return NEVER if end is None else max(end.time_us, next(failures, response).time_us)


def _fails_with(operation: ev.KafkaOperation, response: ev.GroupResponse) -> bool:
    group = operation.group if isinstance(operation, ev.Poll) else operation.key
    return (group, operation.error) == (response.key, response.error)


@finds("UPGRADE-KEEPS-ASSIGNMENT", "KAFKA-19546", "DOWNGRADE-FORGETS-REBALANCE")
def _conversions(history: History) -> Iterator[Sign]:
    """A group changes its protocol, and keeps an assignment that is out of date."""
    for change in history.all(ev.ConsumerGroupChanged):
        group = change.key
        if change.why not in ("upgrade", "downgrade"):
            continue
        removals = history.all(ev.GroupMemberRemoved, node=change.node, key=group)
        is_replacement = any((removal.why, removal.time_us) == ("replaced", change.time_us) for removal in removals)
        if change.why == "upgrade" and (is_replacement or _is_by_successor(history, change)):
            yield Sign(change, "UPGRADE-KEEPS-ASSIGNMENT", group, DamageKind.GROUP)
        elif change.why == "downgrade" and is_replacement and change.state == "Stable":
            yield Sign(change, "KAFKA-19546", group, DamageKind.GROUP)
        elif change.why == "downgrade":
            yield from _loads_after_downgrade(history, change)


def _is_by_successor(history: History, upgrade: ev.ConsumerGroupChanged) -> bool:
    """Whether the member that upgrades a group replaces a classic static member. No message shows that directly."""
    joiner = upgrade.members.get(upgrade.member or "")
    classic = history.last(upgrade.index, ev.GroupGeneration, key=upgrade.key)
    return bool(joiner and classic and joiner["instance"] and joiner["instance"] in classic.members.values())


@finds("KAFKA-21645")
def _upgrades_without_assignment(history: History) -> Iterator[Sign]:
    for upgrade in (change for change in history.all(ev.ConsumerGroupChanged) if change.why == "upgrade"):
        generation = history.last(upgrade.index, ev.GroupGeneration, key=upgrade.key)
        kept = history.last(upgrade.index, ev.GroupAssignment, key=upgrade.key)
        if generation is not None and kept is not None and kept < generation:
            end_us = time_of(_next_epoch(history, upgrade))
            for share in kept.assignment.values():
                yield from (Sign(upgrade, "KAFKA-21645", key, until_us=end_us, group=upgrade.key) for key in share)


@finds("KAFKA-21684")
def _upgrades_during_moves(history: History) -> Iterator[Sign]:
    """Find a partition that a member has reported as its own, and that the last classic assignment gives to nobody."""
    for upgrade in (change for change in history.all(ev.ConsumerGroupChanged) if change.why == "upgrade"):
        if (kept := history.last(upgrade.index, ev.GroupAssignment, key=upgrade.key)) is None:
            continue
        requests = (request for request in history.all(ev.GroupRequest, key=upgrade.key) if request < kept)
        owned = {request.member: request.owned or () for request in requests if request.api == "join"}
        moving = {key for member in kept.assignment for key in owned.get(member, ())}.difference(
            *kept.assignment.values()
        )
        end_us = time_of(_next_epoch(history, upgrade))
        yield from (Sign(upgrade, "KAFKA-21684", key, until_us=end_us, group=upgrade.key) for key in sorted(moving))


@finds("DOWNGRADE-FORGETS-OWNERS")
def _upgrades_after_downgrades(history: History) -> Iterator[Sign]:
    for upgrade in (change for change in history.all(ev.ConsumerGroupChanged) if change.why == "upgrade"):
        before = history.last(upgrade.index - 1, ev.ConsumerGroupChanged, ev.GroupAssignment, key=upgrade.key)
        if isinstance(before, ev.ConsumerGroupChanged) and before.why == "downgrade":
            yield Sign(
                upgrade, "DOWNGRADE-FORGETS-OWNERS", upgrade.key, until_us=time_of(_next_epoch(history, upgrade))
            )


@finds("KAFKA-21458")
def _partitions_of_classic_members(history: History) -> Iterator[Sign]:
    groups = dict.fromkeys(change.key for change in history.all(ev.ConsumerGroupChanged))
    for creation, *_ in history.metadata.updates.values():
        for state in (history.last(creation.event.index, ev.ConsumerGroupChanged, key=group) for group in groups):
            members = state.members.values() if state is not None and not state.is_dropped else ()
            if state is not None and {member["protocol"] for member in members} == {"classic"}:
                end = _next_epoch(history, state)
                # The violation is reported when the partition has got its owner, which is after that epoch.
                end_us = time_of(end) + _REJOIN_US
                yield Sign(creation.event, "KAFKA-21458", creation.key, until_us=end_us, group=state.key)


def _next_epoch(history: History, state: ev.ConsumerGroupChanged) -> Event | None:
    later = history.later(state.index, ev.ConsumerGroupChanged, key=state.key)
    return next((change for change in later if change.group_epoch > state.group_epoch), None)


def _loads_after_downgrade(history: History, downgrade: ev.ConsumerGroupChanged) -> Iterator[Sign]:
    group, epoch = downgrade.key, downgrade.group_epoch
    for report in history.later(downgrade.index, ev.DerivedState, key=downgrade.partition):
        loaded = loaded_groups(report).get(group)
        if loaded is not None and loaded.generation == epoch:
            yield Sign(report, "DOWNGRADE-FORGETS-REBALANCE", group, DamageKind.GROUP)
    if downgrade.held is None:
        yield from _heartbeats_after_downgrade(history, downgrade)


def _heartbeats_after_downgrade(history: History, downgrade: ev.ConsumerGroupChanged) -> Iterator[Sign]:
    """Find a later coordinator that accepts a heartbeat in the generation of the downgrade.

    Whole Kafka does not show the state that a coordinator has loaded, but only a stable group accepts a heartbeat.
    """
    group = downgrade.key
    end = next(history.later(downgrade.index, ev.GroupGeneration, ev.ConsumerGroupChanged, key=group), None)
    for load in history.later(downgrade.index, ev.CoordinatorLoaded, key=downgrade.partition):
        exchanges = Exchanges()
        for event in history.all(ev.GroupRequest, ev.GroupResponse, node=load.node, key=group):
            exchanges.feed(event)
            if not isinstance(event, ev.GroupResponse) or event.error or not load.index < event.index < index_of(end):
                continue
            if (exchanges.answered.api, exchanges.answered.generation) == ("heartbeat", downgrade.group_epoch):
                yield Sign(event, "DOWNGRADE-FORGETS-REBALANCE", group, DamageKind.GROUP)
                return


@finds("JOIN-WITHOUT-SESSION")
def _failed_joins(history: History) -> Iterator[Sign]:
    """A classic member is added to a consumer group, and its join fails.

    The sign lasts until the member is removed, or a coordinator loads the group.
    """
    for change in history.all(ev.ConsumerGroupChanged):
        joiner = change.members.get(change.member or "")
        is_join = change.why == "join" or (change.why == "write" and joiner and joiner["protocol"] == "classic")
        if not is_join or _member(history, change, change.member) is not None:
            continue
        node, group = change.node, change.key
        join = history.last(change.index, ev.GroupRequest, node=node, key=group)
        responses = history.later(change.index, ev.GroupResponse, node=node, key=group)
        response = next((response for response in responses if join and response.request == join.request), None)
        if response is not None and response.error is not None:
            later = history.later(response.index, ev.ConsumerGroupChanged, node=node, key=group)
            ends = (
                later_change.time_us
                for later_change in later
                if later_change.why == "load" or change.member not in later_change.members
            )
            yield Sign(response, "JOIN-WITHOUT-SESSION", group, DamageKind.GROUP, next(ends, NEVER))


@finds("LOAD-CHANGES-SESSION")
def _silence_after_loads(history: History) -> Iterator[Sign]:
    """A classic member of a consumer group is loaded, and sends nothing until it is removed."""
    for load in (change for change in history.all(ev.ConsumerGroupChanged) if change.why == "load"):
        for member_id in (name for name, member in load.members.items() if member["protocol"] == "classic"):
            later = history.later(load.index, ev.GroupRequest, ev.GroupMemberRemoved, node=load.node, key=load.key)
            first = next((own_event for own_event in later if getattr(own_event, "member", None) == member_id), None)
            if isinstance(first, ev.GroupMemberRemoved) and first.why == "session-timeout":
                yield Sign(load, "LOAD-CHANGES-SESSION", load.key, DamageKind.GROUP, first.time_us)
    session_ms = history.header.properties.get("group.consumer.session.timeout.ms", _SESSION_MS)
    for silent in _removals_after_loads(history):
        if silent.member["protocol"] == "classic":
            yield from silent.signs("LOAD-CHANGES-SESSION", int(session_ms) * 1_000)


@finds("DOWNGRADE-KEEPS-TIMER")
def _timers_of_former_groups(history: History) -> Iterator[Sign]:
    """A classic member's timer expires in a consumer group that was downgraded while the timer ran."""
    for expiry in history.all(ev.GroupMemberExpired):
        if expiry.timer == "rebalance" and _consumer_group(history, expiry) is not None:
            changes = history.earlier(expiry.index, ev.ConsumerGroupChanged, node=expiry.node, key=expiry.key)
            downgrade = next((change for change in changes if change.why == "downgrade"), None)
            if (
                downgrade
                and expiry.member in downgrade.members
                and expiry.time_us - downgrade.time_us < expiry.waited_us
            ):
                yield _at_once(expiry, "DOWNGRADE-KEEPS-TIMER")


@finds("REGEX-MATCHES-NOTHING")
def _empty_matches(history: History) -> Iterator[Sign]:
    """A member's regular expression is resolved to no topic, and the member stays the target of its partitions."""
    for change in history.all(ev.ConsumerGroupChanged):
        before = _consumer_group(history, change)
        if before is None or before.group_epoch != change.group_epoch:
            continue
        resolved = (
            member for name, member in change.members.items() if _awaits(before, name) and not _awaits(change, name)
        )
        if any(not member["topics"] and member["target"] for member in resolved):
            yield Sign(change, "REGEX-MATCHES-NOTHING", change.key, DamageKind.GROUP)


def _awaits(group: ev.ConsumerGroupChanged, member_id: str) -> bool:
    return member_id in group.members and group.members[member_id].get("awaits_matches", False)


@finds("KAFKA-19720", "STATIC-KEEPS-REGEX")
def _inherited_regexes(history: History) -> Iterator[Sign]:
    """A static member joins without a regular expression, although its predecessor had one.

    The sign lasts until the member sends a regular expression, or is removed.
    """
    last_sent: dict[tuple[str, str | None], ev.GroupRequest] = {}
    for request in (request for request in history.all(ev.GroupRequest) if request.instance is not None):
        instance = request.key, request.instance
        is_join = request.api == "join" or (request.api, request.generation) == _JOIN
        if request.regex is not None and request.generation >= ev.JOIN_EPOCH:  # A leave changes no subscription.
            last_sent[instance] = request
        elif is_join and (former := last_sent.pop(instance, None)) and former.regex:
            removals = history.later(former.index, ev.GroupMemberRemoved, key=request.key)
            requests = history.later(request.index, ev.GroupRequest, key=request.key)
            ends = [
                *(
                    removal.time_us
                    for removal in removals
                    if removal.instance == request.instance and removal.why != "replaced"
                ),
                *(sent.time_us for sent in requests if sent.instance == request.instance and sent.regex is not None),
            ]
            flaw = "KAFKA-19720" if request.api == "join" else "STATIC-KEEPS-REGEX"
            yield Sign(request, flaw, request.key, DamageKind.GROUP, min(ends, default=NEVER))


@finds("LATE-GROUP-HEARTBEAT")
def _late_heartbeats(history: History) -> Iterator[Sign]:
    """Find a late request that changes the group, although a newer request of its member has arrived before it.

    The sign lasts until that member next gives up partitions.
    """
    newest: dict[tuple[str, str], int] = {}
    for request in history.all(ev.GroupRequest):
        if request.sequence is None or not request.member:
            continue
        if request.sequence > newest.get((request.key, request.member), -1):
            newest[request.key, request.member] = request.sequence
            continue
        effect = history.following(request, ev.ConsumerGroupChanged, ev.MemberRefused, key=request.key)
        if effect is not None and effect.time_us == request.time_us:
            later = history.later(effect.index, ev.ConsumerRebalanced, key=request.key)
            ends = (
                callback.time_us
                for callback in later
                if callback.member == request.member and callback.how != "assigned"
            )
            yield Sign(request, "LATE-GROUP-HEARTBEAT", request.key, DamageKind.GROUP, next(ends, NEVER))


@finds("LATE-GROUP-COMMIT")
def _late_commits(history: History) -> Iterator[Sign]:
    """A commit has its member's epoch, and a partition that the member no longer holds."""
    for commit in history.all(ev.OffsetsAccepted):
        group = _consumer_group(history, commit) if commit.protocol else None
        member = group and group.members.get(commit.member or "")
        if group and member and commit.generation == member["epoch"]:
            held = {*member["assigned"], *member["revoking"]}
            if not held.issuperset(map(group.by_id, commit.offsets)):
                yield _at_once(commit, "LATE-GROUP-COMMIT", DamageKind.STORED_STATE)


@finds("TXN-DEPOSED-OFFSET-FETCH")
def _deposed_coordinators(history: History) -> Iterator[Sign]:
    """Find a deposed coordinator that still serves a group while its successor accepts a transaction's offsets.

    The stale offset fetch is required only on whole Kafka, because the model does not record a pipeline's fetches.
    """
    serving: dict[tuple[int, str | None], int] = {}
    for event in history.all(ev.CoordinatorLoaded, ev.CoordinatorUnloaded, ev.NodeStopped, ev.TxnOffsetsAccepted):
        if isinstance(event, ev.CoordinatorLoaded):
            serving[event.node, event.key] = event.coordinator_epoch
        elif not isinstance(event, ev.TxnOffsetsAccepted):
            serving = {
                place: epoch
                for place, epoch in serving.items()
                if place[0] != event.node or event.key not in (None, place[1])
            }
        elif any(key == event.partition and epoch < event.coordinator_epoch for (_, key), epoch in serving.items()):
            events = range(_end_of_service(history, event))
            is_proof = not history.header.is_tapped or _has_served_while_deposed(history, event)
            yield Sign(event, "TXN-DEPOSED-OFFSET-FETCH", event.key, events=events, is_proof=is_proof)


def _has_served_while_deposed(history: History, accepted: ev.TxnOffsetsAccepted) -> bool:
    """Return whether an earlier coordinator has answered an OffsetFetch of the group after these offsets."""
    answers = history.later(accepted.index, ev.OffsetsServed, key=accepted.key)
    return any(answer.coordinator_epoch < accepted.coordinator_epoch for answer in answers)


def _end_of_service(history: History, accepted: ev.TxnOffsetsAccepted) -> int:
    """Return the index at which the deposed coordinator stops. Only input from before then can be repeated."""
    loads = history.earlier(accepted.index, ev.CoordinatorLoaded, key=accepted.partition)
    deposed = next(load for load in loads if load.coordinator_epoch < accepted.coordinator_epoch)
    ends = history.later(accepted.index, ev.CoordinatorUnloaded, ev.NodeStopped, node=deposed.node)
    return index_of(next((end for end in ends if end.key in (None, accepted.partition)), None))


@finds("KAFKA-19163")
def _expiries_in_transactions(history: History) -> Iterator[Sign]:
    """A group expires after a transaction has sent offsets for it, and before that transaction's marker."""
    for expiry in history.all(ev.OffsetExpired):
        commit = history.last(expiry.index, ev.TxnOffsetsAccepted, key=expiry.key) if expiry.of is None else None
        if commit is not None:
            appends = history.later(commit.index, ev.LogAppend, node=expiry.node, key=expiry.partition)
            markers = (
                append
                for append in appends
                if append.marker and append.producer and append.producer[0] == commit.producer[0]
            )
            if next((marker.index for marker in markers), NOW) > expiry.index:
                yield Sign(expiry, "KAFKA-19163", expiry.key, DamageKind.STORED_STATE)


@finds("REFUSED-JOIN-HIDES-OFFSETS")
def _refused_joins(history: History) -> Iterator[Sign]:
    for response in (
        response for response in history.all(ev.GroupResponse) if response.error == errors.UNKNOWN_MEMBER_ID
    ):
        node, key, group = response.node, response.key, _consumer_group(history, response)
        request = history.request_of(response, ev.GroupRequest)
        if request is None or request.api != "join" or group is None or group.members:
            continue
        end = history.following(response, ev.ConsumerGroupChanged, ev.GroupGeneration, key=key)
        for served in history.later(response.index, ev.OffsetsServed, node=node, key=key):
            if served.index < index_of(end) and all(offset < 0 for offset in served.offsets.values()):
                fetches = (fetch for fetch in history.later(served.index, ev.OffsetFetch, key=key) if fetch.type == OK)
                fetch = next((fetch for fetch in fetches if fetch.offsets == served.offsets), served)
                for event in (served, fetch):
                    yield Sign(response, "REFUSED-JOIN-HIDES-OFFSETS", key, until_us=event.time_us, events=only(event))


@finds("LATE-SYNC-GROUP")
def _late_assignments(history: History) -> Iterator[Sign]:
    for sync in (request for request in history.all(ev.GroupRequest) if request.api == "sync" and request.assignment):
        generations = history.earlier(sync.index, ev.GroupGeneration, key=sync.key)
        present, *former = [
            set(generation.members) for generation in generations if generation.generation == sync.generation
        ] or [set()]
        if set(sync.assignment) in former:
            thrown = _failures_after(history, sync, "IllegalStateException")
            for failure in islice(thrown, len(present.difference(sync.assignment))):
                yield Sign(sync, "LATE-SYNC-GROUP", sync.key, events=only(failure))


@finds("KAFKA-21468")
def _syncs_during_loads(history: History) -> Iterator[Sign]:
    for refusal in history.all(ev.GroupResponse):
        if refusal.error == errors.COORDINATOR_LOAD_IN_PROGRESS:
            sync = history.request_of(refusal, ev.GroupRequest)
            if sync is not None and sync.api == "sync":
                for failure in islice(_failures_after(history, refusal, "KafkaException"), 1):
                    yield Sign(refusal, "KAFKA-21468", refusal.key, events=only(failure))


@finds("SYNC-AFTER-DOWNGRADE")
def _syncs_after_downgrades(history: History) -> Iterator[Sign]:
    """Find a SyncGroup that is refused because a downgrade has changed the group's assignor since the JoinGroup.

    The consumer group had answered with the member's own first assignor, and the classic group lets all members vote.
    """
    for refusal in history.all(ev.GroupResponse):
        if refusal.error != errors.INCONSISTENT_GROUP_PROTOCOL:
            continue
        sync, group = history.request_of(refusal, ev.GroupRequest), refusal.key
        change = history.last(refusal.index, ev.ConsumerGroupChanged, key=group)
        if not (
            sync and change and (sync.api, change.why, change.group_epoch) == ("sync", "downgrade", sync.generation)
        ):
            continue
        joins = (join for join in history.all(ev.GroupRequest, key=group) if join.index < change.index)
        preferred = {
            join.member: join.protocols[0] for join in joins if join.protocols and join.member in change.members
        }
        if sync.member in preferred and len(set(preferred.values())) > 1:
            for failure in islice(_failures_after(history, refusal, "KafkaException"), 1):
                yield Sign(refusal, "SYNC-AFTER-DOWNGRADE", group, events=only(failure))


def _failures_after(history: History, cause: ev.Exchange, exception: str) -> Iterator[Event]:
    """Yield the later operations in which a consumer of that group has thrown this exception."""
    for answer in history.later(cause.index, ev.Poll, ev.Subscribe, ev.Txn):
        error = answer.poll_error if isinstance(answer, ev.Txn) else answer.error
        group = answer.group if isinstance(answer, ev.Poll | ev.Txn) else answer.key
        if (error, group) == (exception, cause.key):
            yield answer
