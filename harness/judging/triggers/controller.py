"""Finds the triggers of the flaws in how a controller registers brokers, elects leaders and reassigns replicas."""

from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from itertools import takewhile

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.migration.tables import takes_over
from fencepost.checkers.kafka.specification.settings import normalised
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.state.metadata_view import PartitionMetadata, identity
from fencepost.checkers.suite.damage import QUORUM, DamageKind
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    SeenMetadataRecord,
    Sign,
    Update,
    finds,
    index_of,
    missing_broker,
    name_of,
    only,
    shortened_candidate,
    shortened_leader,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.model.protocol import errors

_VERSION = "metadata.version"
_OF_READS = ("MetadataWritesLinearizable", "AcknowledgedMetadataWrite")

# --- late requests --------------------------------------------------------------------------------------------------


def _late_request(history: History, api: str, commit: Event, key: str | None, sender: int | None = None) -> bool:
    """Return whether a controller has read a late request of this API and key just before a commit."""
    recent = takewhile(
        lambda late: commit.time_us <= late.time_us + HANDLING_US, history.earlier(commit.index, ev.LateRequest)
    )
    return any((late.api, late.key) == (api, key) and sender in (None, late.from_) for late in recent)


@finds("LATE-FORWARDED-REQUEST")
def _late_deletions(history: History) -> Iterator[Sign]:
    for event, _, _, fields in history.records("RemoveTopicRecord"):
        is_recreated = fields["topic_id"] in history.metadata.view.ids_of(fields["topic_name"])[1:]
        if is_recreated and _late_request(history, "Envelope", event, None):
            keys = [key_of(name) for name in history.metadata.updates if name.endswith(fields["topic_id"])]
            for key in (fields["topic_name"], *keys):
                yield Sign(event, "LATE-FORWARDED-REQUEST", key, events=range(event.index + 1))


@finds("LATE-FORWARDED-REQUEST")
def _late_settings(history: History) -> Iterator[Sign]:
    """Find a late copy of a request that sets a topic's setting back, after a later request has changed it."""
    flaw = "LATE-FORWARDED-REQUEST"
    written = defaultdict[tuple[str, str], list[SeenMetadataRecord]](list)
    for record in history.records("ConfigRecord"):
        if record.fields["resource_type"] == "topic":
            written[record.fields["resource_name"], record.fields["name"]].append(record)
    for (topic, name), records in written.items():
        values = [record.fields["value"] for record in records]
        for place, (commit, value) in enumerate(zip((record.event for record in records), values, strict=True)):
            if value not in values[:place] or not _late_request(history, "Envelope", commit, None):
                continue
            for call in history.earlier(commit.index, ev.AlterConfig, key=topic):
                if (call.name, call.value_) == (name, value):
                    yield Sign(commit, flaw, topic, rules=("MetadataWritesLinearizable",), events=only(call))
            replaced = records[place + 1].event.time_us + HANDLING_US if records[place + 1 :] else NEVER
            for read in history.later(commit.index, ev.DescribeConfig, key=topic):
                if read.type == OK and read.time_us <= replaced and _shows(read, name, value):
                    yield Sign(commit, flaw, topic, rules=_OF_READS, events=only(read))


def _shows(read: ev.DescribeConfig, name: str, value: str | None) -> bool:
    """Return whether a read has this value of a topic's own setting. None stands for a removed one."""
    is_own = name in (read.entries if read.overrides is None else read.overrides)
    return normalised(read.entries[name] if is_own else None) == normalised(value)


@finds("LATE-ALTER-PARTITION")
def _late_proposals(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        for node in sorted({*after.isr} - {*before.isr}):
            if _late_request(history, "AlterPartition", update.event, update.key):
                yield Sign(update.event, "LATE-ALTER-PARTITION", update.name, DamageKind.CANDIDATE, node=node)


@finds("LATE-REGISTRATION")
def _late_registrations(history: History) -> Iterator[Sign]:
    for event, change in history.metadata.registrations:
        if not (change.after and _late_request(history, "BrokerRegistration", event, None, change.broker)):
            continue
        start = history.last(event.index, ev.NodeStarted, node=change.broker)
        requests = history.later(start.index if start else -1, ev.ControllerRequest)
        earlier = (request for request in requests if request.index < event.index)
        running = {
            request.incarnation_id
            for request in earlier
            if (request.api, request.from_) == ("register-broker", change.broker)
        }
        if change.is_new_incarnation and running - {change.after.incarnation}:
            yield missing_broker(event, "LATE-REGISTRATION", change.broker)


@finds("LATE-HEARTBEAT")
def _late_heartbeats(history: History) -> Iterator[Sign]:
    for event, change in history.metadata.registrations:
        before, after = change.before, change.after
        if not (before and after and before.fenced and after.in_controlled_shutdown and not after.fenced):
            continue
        heartbeats = [
            request.want_shut_down
            for request in history.earlier(event.index, ev.ControllerRequest)
            if (request.api, request.from_, request.broker_epoch) == ("heartbeat", change.broker, after.broker_epoch)
        ]
        if any(heartbeats) and not heartbeats[0]:
            later = (registered for registered, its in history.metadata.registrations if its.broker == change.broker)
            end = next((registered for registered in later if registered.index > event.index), None)
            yield Sign(event, "LATE-HEARTBEAT", WHOLE_CLUSTER, until_us=time_of(end), node=change.broker)


@finds("FETCH-BEFORE-REGISTRATION")
def _proposals_without_broker_epoch(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        for node in sorted({*after.isr} - {*before.isr}):
            proposals = history.earlier(update.event.index, ev.IsrProposed, key=update.key)
            own = (
                proposal
                for proposal in proposals
                if name_of(proposal) == update.name and proposal.partition_epoch == before.partition_epoch
            )
            is_unchecked = any(_lacks_epoch_after_restart(history, proposal, node) for proposal in own)
            if is_unchecked and (loss := history.lasting_loss(update.name, node, update.event.index)):
                yield shortened_candidate(update.event, "FETCH-BEFORE-REGISTRATION", loss)
            if is_unchecked and (start := _leader_in_place_of_unregistered(history, update, node)):
                yield shortened_leader(history, "FETCH-BEFORE-REGISTRATION", start)


def _lacks_epoch_after_restart(history: History, proposal: ev.IsrProposed, node: int) -> bool:
    """A broker's first process gets its partitions only after its registration, so its fetches have an epoch."""
    starts = history.earlier(proposal.index, ev.NodeStarted, node=node)
    return (node, -1) in zip(proposal.isr, proposal.broker_epochs or (), strict=False) and len(list(starts)) > 1


def _leader_in_place_of_unregistered(history: History, joined: Update, node: int) -> ev.LeaderStart | None:
    """Return the start of a leader with a shortened log, elected because a registration has made `node` ineligible.

    That registration reports an unclean shutdown from before the same process joined the ISR.
    """
    name, index = joined.name, joined.event.index
    process, registration = history.last(index, ev.NodeStarted, node=node), history.registration_after(node, index)
    if process is None or registration is None or history.registration_after(node, process.index) is not registration:
        return None
    if history.last(registration.index, ev.NodeStarted, node=node) is not process:
        return None
    if history.until(name, index, lambda state: not state.may_elect(node)) is not registration:
        return None
    starts = history.later(registration.index, ev.LeaderStart, key=joined.key)
    start = next((start for start in starts if name_of(start) == name), None)
    return start if start is not None and history.lasting_loss(name, start.node, start.index) else None


@finds("ISR-EQUAL-EPOCH")
def _proposals_before_metadata(history: History) -> Iterator[Sign]:
    """Find an ISR proposal that a leader makes just after the response to its previous AlterPartition.

    The metadata with that response's partition epoch arrives later, and makes the leader forget the new proposal.
    """
    for proposal in history.all(ev.IsrProposed):
        leader, key, name = proposal.node, proposal.key, name_of(proposal)
        answer = history.last(proposal.index, ev.IsrChanged, node=leader, key=key)
        if answer is None or answer.why != "answer" or answer.partition_epoch != proposal.partition_epoch:
            continue
        mark = history.last(answer.index, ev.HighWatermark, node=leader, key=key)
        if mark is None or proposal.time_us > answer.time_us + HANDLING_US:
            continue
        for node in sorted({*proposal.isr} - {*answer.isr}):
            append = history.last(proposal.index, ev.LogAppend, node=node, key=key)
            end_offset = append.base_offset + len(append.records) if append else 0
            passed = history.later(answer.index, ev.HighWatermark, node=leader, key=key)
            is_passed = any(mark.index < proposal.index and mark.high_watermark > end_offset for mark in passed)
            if mark.high_watermark <= end_offset and is_passed:
                yield Sign(proposal, "ISR-EQUAL-EPOCH", key, events=only(proposal))
                for update in history.metadata.updates[name]:
                    if update.before and update.before.partition_epoch == proposal.partition_epoch:
                        yield Sign(update.event, "ISR-EQUAL-EPOCH", update.name, DamageKind.CANDIDATE, node=node)


@finds("KAFKA-18106")
def _new_incarnations_in_isr(history: History) -> Iterator[Sign]:
    # When a migration copies the metadata, the quorum's registrations replace ZooKeeper's without a restart.
    copies = {
        record.event.index
        for record in history.records("ZkMigrationStateRecord")
        if takes_over(record.kind, record.fields)
    }
    previous: dict[int, int] = {}
    # The brokers that were fenced by their new registration alone. Any other fencing removes a broker from the ISRs.
    replaced: set[int] = set()
    for event, change in history.metadata.registrations:
        if change.after is None or not change.after.fenced:
            replaced.discard(change.broker)
        if not change.is_new_incarnation or event.index in copies:
            continue
        node, since = change.broker, previous.get(change.broker)
        previous[node] = event.index
        if since is None or event.node in history.header.zookeepers:
            continue
        if (forgotten := history.metadata.view.contradicted) is not None and forgotten <= event.index:
            return  # The metadata log has forked, so the change may belong to the other branch.
        if change.before is not None and not change.before.fenced:
            replaced.add(node)
        for name in list(history.metadata.updates):
            if (state := history.state_at(name, event.index)) is None or node not in state.isr or len(state.isr) == 1:
                continue
            if node in replaced:
                rules = ("NoFencedBrokerInIsr",)
                yield Sign(event, "KAFKA-18106", key_of(name), events=only(event), rules=rules)
            if (loss := history.last(event.index, ev.DiskLost, node=node, key=name)) and loss.index > since:
                yield shortened_candidate(event, "KAFKA-18106", loss)


@finds("ZK-UNSEEN-RESTART")
def _restarts_before_failover(history: History) -> Iterator[Sign]:
    claims = [claim for claim in history.all(ev.ControllerClaimed) if claim.node not in history.header.controllers]
    if not claims:
        return
    for start in history.all(ev.LeaderStart):
        name = name_of(start)
        loss = history.last(start.index, ev.DiskLost, node=start.node, key=name)
        if loss is None or (registration := history.registration_after(start.node, loss.index)) is None:
            continue
        before = history.state_at(name, loss.index)
        if before is None or (before.leader, before.leader_epoch) != (start.node, start.leader_epoch):
            continue
        # A new controller reads the brokers just after its claim.
        later = (claim for claim in claims if loss.index < claim.index < start.index)
        if any(registration.time_us <= claim.time_us + HANDLING_US for claim in later):
            yield shortened_leader(history, "ZK-UNSEEN-RESTART", start)


# --- eligible leader replicas ---------------------------------------------------------------------------------------


def _has_leader(state: PartitionMetadata) -> bool:
    return state.leader >= 0


def _clearings(history: History) -> Iterator[tuple[Update, PartitionMetadata, PartitionMetadata]]:
    """Yield the changes in which a write of min.insync.replicas has emptied the eligible leader replicas."""
    for update, before, after in history.changes():
        is_written = any(write is update.event for write, _ in history.metadata.minimums[update.name])
        if is_written and before.eligible_leader_replicas and not after.eligible_leader_replicas:
            yield update, before, after


@finds("ELR-CLEARED")
def _cleared_while_offline(history: History) -> Iterator[Sign]:
    for update, _, after in _clearings(history):
        if not _has_leader(after) and not after.isr:
            yield Sign(update.event, "ELR-CLEARED", update.name, DamageKind.PARTITION)


@finds("ELR-STALE-INDEX")
def _stale_indexes(history: History) -> Iterator[Sign]:
    removed = history.metadata.view.removed
    stale = {
        (broker, removed[before.topic_id].event)
        for _, before, _ in _clearings(history)
        if before.topic_id in removed
        for broker in before.eligible_leader_replicas
    }
    failures = {
        (response.node, response.request): response
        for response in history.all(ev.ControllerResponse)
        if response.error == errors.UNKNOWN_SERVER_ERROR
    }
    for broker, since in sorted(stale):
        requests = history.later(since, ev.ControllerRequest)
        own = (request for request in requests if (request.api, request.from_) == ("register-broker", broker))
        failed = [
            (request, failures[request.node, request.request])
            for request in own
            if (request.node, request.request) in failures
        ]
        if not failed:
            continue
        first = failed[0][0]
        yield missing_broker(first, "ELR-STALE-INDEX", broker)
        for fault in history.all(ev.ServerFault):
            if any(
                fault.node == request.node and request.time_us <= fault.at_us <= end.time_us for request, end in failed
            ):
                yield Sign(fault, "ELR-STALE-INDEX", WHOLE_CLUSTER, events=only(fault))
        for request, response in failed:
            yield Sign(request, "ELR-STALE-INDEX", QUORUM, until_us=response.time_us, rules=("NoNeedlessDisruption",))
        # A broker exits if it has not registered within initial.broker.registration.timeout.ms.
        for request, _ in failed:
            stop = next(history.later(request.index, ev.NodeStopped, node=broker), None)
            if stop is not None and stop.index < index_of(history.registration_after(broker, request.index)):
                yield Sign(stop, "ELR-STALE-INDEX", f"broker {broker}", node=broker, events=only(stop))


@finds("ELR-REMOVED-REPLICA")
def _removed_candidates(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        eligible = set(after.eligible_leader_replicas)
        if eligible and eligible.isdisjoint(after.replicas) and not _has_leader(after) and not after.isr:
            yield Sign(update.event, "ELR-REMOVED-REPLICA", update.name, DamageKind.PARTITION)
        for node in sorted({*before.eligible_leader_replicas} & {*after.replicas} - {*before.replicas}):
            yield Sign(update.event, "ELR-REMOVED-REPLICA", update.name, DamageKind.CANDIDATE, node=node)


@finds("ELR-RAISED-MINIMUM")
def _raised_minimums(history: History) -> Iterator[Sign]:
    """Find a follower that becomes eligible after min.insync.replicas was raised, before its leader has applied that.

    The follower can lack only the records that the leader accepted until then.
    """
    writes = [record for record in history.records("ConfigRecord") if record.fields["name"] == "min.insync.replicas"]
    for update, before, after in history.changes():
        earlier = [
            previous for previous in history.metadata.updates[update.name] if previous.event.index < update.event.index
        ]
        if not any(previous.min_isr <= len(after.isr) < update.min_isr for previous in earlier[-1:]):
            continue
        commit = _raise_above(history, update, len(after.isr))
        if (record := next((record for record in reversed(writes) if record.event is commit), None)) is None:
            continue
        if update.event.time_us <= (applied_us := _applied_us(history, before.leader, record)):
            unreplicated = range(history.leaders_end(update.name, applied_us))
            for node in sorted({*after.eligible_leader_replicas} & {*before.isr}):
                yield Sign(
                    update.event,
                    "ELR-RAISED-MINIMUM",
                    update.name,
                    DamageKind.CANDIDATE,
                    node=node,
                    offsets=unreplicated,
                )


def _raise_above(history: History, update: Update, members: int) -> Event | None:
    """Return the commit since which a partition's minimum has exceeded so many members, up to an update."""
    raised = None
    for commit, minimum in history.metadata.minimums[update.name]:
        if commit.index <= update.event.index:
            raised = (raised or commit) if minimum > members else None
    return raised


def _applied_us(history: History, broker: int, record: SeenMetadataRecord) -> int:
    """Return when a broker has applied a record at the latest. It learns of the commit with its next fetch."""
    fetches = history.all(ev.RaftAppend, node=broker)
    fetch = next((fetch for fetch in fetches if fetch.end_offset > record.offset), None) if fetches else record.event
    since_us = max(time_of(fetch), record.event.time_us)
    faults = (fault for fault in history.all(ev.Injected) if fault.error is None and broker in fault.nodes)
    ends_us = (fault.time_us + fault.duration_us for fault in faults if fault.time_us <= since_us + HANDLING_US)
    return max([since_us, *ends_us]) + HANDLING_US


@finds("ELR-PARTITION-ZERO")
def _minimums_of_first_partition(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        first = history.state_at(identity(f"{topic_of(update.key)}-0", after.topic_id), update.event.index)
        minimum = min(update.min_isr, len(after.replicas))
        left_out = [node for node in before.isr if node in after.replicas and not after.may_elect(node)]
        if not (first and left_out and len(first.replicas) <= len(after.isr) < minimum):
            continue
        end = history.until(update.name, update.event.index, partial(_has_isr_of, minimum))
        for later in history.metadata.updates[update.name]:
            is_exposed = update.event.index < later.event.index < index_of(end)
            if is_exposed and later.after and _elects_last_known(history, later):
                yield Sign(later.event, "ELR-PARTITION-ZERO", later.name, DamageKind.CANDIDATE, node=later.after.leader)


def _has_isr_of(members: int, state: PartitionMetadata) -> bool:
    return len(state.isr) >= members


def _is_out_of_isr(node: int, state: PartitionMetadata) -> bool:
    return node not in state.isr


def _elects_last_known(history: History, update: Update) -> bool:
    """Return whether a leader is elected only because it is the last known one.

    With KAFKA-19522, the registration that ends a broker's eligibility also elects that broker.
    """
    if update.before is None or update.after is None:
        return False
    before, leader = update.before, update.after.leader
    is_registering = not before.isr and history.registration_after(leader, update.event.index - 1) is update.event
    is_last_known = leader in before.last_known_elr or 0 <= leader == before.leader
    return is_last_known and (is_registering or not before.may_elect(leader))


@finds("DROPPED-DIRECTORY")
def _dropped_directories(history: History) -> Iterator[Sign]:
    for failure in history.all(ev.Injected):
        if not (failure.f == "log-directory-failure" and failure.removed) or failure.node is None:
            continue
        node, stop = failure.node, history.following(failure, ev.NodeStopped)
        if stop is None or stop.how != "shutdown" or not (registered := history.registration_after(node, stop.index)):
            continue
        for loss in history.later(failure.index, ev.DiskLost, node=node):
            state = history.state_at(loss.key, registered.index) if loss.index < registered.index else None
            if loss.wiped and state and state.may_elect(node):
                yield shortened_candidate(registered, "DROPPED-DIRECTORY", loss)


@finds("FAILED-DIRECTORY-ELECTED")
def _elections_in_failed_directories(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        commit, leader = update.event, after.leader
        if leader in (-1, before.leader) or not (failure := history.failed_directory(leader, update.key, commit.index)):
            continue
        changes = (change for event, change in history.metadata.registrations if event.index == commit.index)
        if not any(change.broker == leader and change.before and change.before.fenced for change in changes):
            continue
        # An earlier heartbeat has reported the directory, so the controller knew of it.
        requests = history.later(failure.index, ev.ControllerRequest)
        heartbeats_us = (
            request.time_us for request in requests if (request.api, request.from_) == ("heartbeat", leader)
        )
        if not any(failure.time_us + HANDLING_US < time_us < commit.time_us - HANDLING_US for time_us in heartbeats_us):
            end = history.until(update.name, commit.index, partial(_has_other_leader, leader))
            start = next(history.later(commit.index, ev.LeaderStart, key=update.key), None)
            until_us = min(time_of(end), time_of(start))
            yield Sign(commit, "FAILED-DIRECTORY-ELECTED", update.name, DamageKind.PARTITION, until_us)


def _has_other_leader(broker: int, state: PartitionMetadata) -> bool:
    return state.leader not in (-1, broker)


@finds("VOTER-CHANGE-MISDIRECTED")
def _voter_changes_at_former_leaders(history: History) -> Iterator[Sign]:
    """Find a voter change that a broker has forwarded to a former leader of the quorum.

    Describing the quorum makes the broker look for the new leader, so the flaw needs a change without that step.
    """
    changes: list[ev.AddController | ev.RemoveController] = [*history.all(ev.AddController)]
    changes += history.all(ev.RemoveController)
    for change in changes:
        if change.error != errors.NOT_LEADER_OR_FOLLOWER or change.describe_first is not False:
            continue
        elections = [role for role in history.earlier(change.index, ev.RaftState) if role.state == "leader"]
        if not (former := [role for role in elections if role.node != elections[0].node]):
            continue
        recent = history.earlier(change.index, ev.ControllerResponse)
        answers = (answer for answer in recent if change.time_us <= answer.time_us + HANDLING_US)
        if answer := next((answer for answer in answers if answer.error == change.error), None):
            is_proof = any(role.node == answer.node for role in former)
        else:  # Whole Kafka does not show who has refused. A broker forgets a leader whose process has ended.
            is_proof = any(index_of(history.following(role, ev.NodeStopped)) > change.index for role in former)
        yield Sign(change, "VOTER-CHANGE-MISDIRECTED", change.key, events=only(change), is_proof=is_proof)


@finds("KAFKA-19522")
def _fenced_last_leaders(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        if before.isr or after.leader not in before.last_known_elr[:1]:
            continue
        changes = (its for event, its in history.metadata.registrations if event.index <= update.event.index)
        own = [change.after for change in changes if change.broker == after.leader]
        if own and (own[-1] is None or own[-1].fenced):
            end = history.until(update.name, update.event.index, partial(_is_out_of_isr, after.leader))
            yield Sign(update.event, "KAFKA-19522", update.key, until_us=time_of(end), node=after.leader)


# --- reassignments --------------------------------------------------------------------------------------------------


def _is_contradictory(state: PartitionMetadata) -> bool:
    return not set(state.adding).isdisjoint(state.removing)


def _requests_in(history: History, flaw: str, update: Update, end: Event | None) -> Iterator[Sign]:
    """Yield a sign for each reassignment that was acknowledged between `update` and `end`."""
    for answer in history.later(update.event.index, ev.Reassign, key=update.key):
        if answer.type == OK and answer.index < index_of(end):
            yield Sign(update.event, flaw, update.key, rules=("ReassignmentTakesEffect",), events=only(answer))


@finds("REASSIGNMENT-STUCK")
def _contradictory_reassignments(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        if _is_contradictory(after) and not _is_contradictory(before):
            end = history.until(update.name, update.event.index, lambda state: not _is_contradictory(state))
            yield Sign(
                update.event, "REASSIGNMENT-STUCK", update.key, until_us=time_of(end), rules=("ReassignmentEnds",)
            )
            yield from _requests_in(history, "REASSIGNMENT-STUCK", update, end)


@finds("REASSIGNMENT-AFTER-ELECTION")
def _elections_of_only_target(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        targets = [node for node in after.replicas if node not in after.removing]
        if after.removing and not _has_leader(before) and targets == [after.leader]:
            end = history.until(update.name, update.event.index, lambda _: True)
            yield Sign(update.event, "REASSIGNMENT-AFTER-ELECTION", update.key, until_us=time_of(end))


def _keeps_all(replicas: set[int], state: PartitionMetadata) -> bool:
    return not state.removing and replicas <= {*state.replicas}


@finds("REASSIGNMENT-CHANGED")
def _kept_removals(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        listed = set(before.replicas) | set(after.replicas)
        requests = history.earlier(update.event.index, ev.Reassign, key=update.key)
        # Several requests can be in flight. The last one counts, and so does one with the replicas in the stored order.
        is_asked = any(
            {*replicas} >= listed and (place == 0 or tuple(replicas) == after.replicas)
            for place, replicas in enumerate(request.replicas or () for request in requests)
        )
        is_removed = listed & {*before.removing} & ({*after.removing} | {*before.replicas} - {*after.replicas})
        if is_removed and is_asked:
            end = history.until(update.name, update.event.index, partial(_keeps_all, listed))
            yield Sign(update.event, "REASSIGNMENT-CHANGED", update.key, until_us=time_of(end), rules=_OF_READS)
    # A request that lists the replicas in their present order changes no record.
    for name in list(history.metadata.updates):
        invoked: dict[int, int] = {}
        for request in history.all(ev.Reassign, key=key_of(name)):
            start = invoked.setdefault(request.process, request.index)
            if request.type != INVOKE:
                del invoked[request.process]
            if request.type == OK and _meets_removal(history, name, {*(request.replicas or ())}, start, request.index):
                yield Sign(
                    request,
                    "REASSIGNMENT-CHANGED",
                    request.key,
                    rules=("ReassignmentTakesEffect",),
                    events=only(request),
                )


def _meets_removal(history: History, name: str, targets: set[int], start: int, end: int) -> bool:
    """Return whether a target replica was being removed between two events, and that removal was not undone."""
    during = (update.after for update in history.metadata.updates[name] if start < update.event.index < end)
    states = [state for state in (history.state_at(name, start), *during) if state is not None]
    removed = {node for state in states for node in state.removing} & targets
    return any(node in states[-1].removing or node not in states[-1].replicas for node in removed)


@finds("ZK-REASSIGNMENT-CHANGED")
def _stopped_leaders(history: History) -> Iterator[Sign]:
    for updates in list(history.metadata.updates.values()):
        for place, update in enumerate(updates):
            before, after = update.before, update.after
            if not (before and after and _has_leader(before)) or _has_leader(after):
                continue
            # The controller writes the leader and the replicas separately, in either order.
            near = [update.after for update in updates[max(place - 2, 0) : place + 2] if update.after]
            is_dropped = before.leader not in after.replicas or before.leader not in near[-1].replicas
            if is_dropped and any(before.leader in state.adding for state in near):
                yield Sign(update.event, "ZK-REASSIGNMENT-CHANGED", update.name, DamageKind.PARTITION)
                if after.isr == (before.leader,):
                    yield Sign(
                        update.event, "ZK-REASSIGNMENT-CHANGED", update.name, DamageKind.CANDIDATE, node=before.leader
                    )


@finds("ZK-REASSIGNMENT-END")
def _departing_members(history: History) -> Iterator[Sign]:
    for update, _, after in history.changes():
        if update.event.node in history.header.zookeepers and {*after.replicas} - {*after.removing} <= {*after.isr}:
            for node in (node for node in after.removing if node in after.isr):
                end = history.until(update.name, update.event.index, partial(_is_out_of_isr, node))
                yield Sign(update.event, "ZK-REASSIGNMENT-END", update.name, DamageKind.CANDIDATE, time_of(end), node)
                yield from _answers_without(history, update, end)


def _answers_without(history: History, update: Update, end: Event | None) -> Iterator[Sign]:
    """Yield a sign for each write that a transaction coordinator acknowledges between `update` and `end`."""
    for promise in history.later(update.event.index, ev.ProduceAnswered, key=update.key):
        response = history.following(promise, ev.TxnResponse)
        if response and response.index == promise.index + 1 < index_of(end):
            yield Sign(
                update.event, "ZK-REASSIGNMENT-END", response.key, rules=("TxnResponseIsTrue",), events=only(response)
            )


# --- a new cluster --------------------------------------------------------------------------------------------------


@finds("KAFKA-20839")
def _skipped_bootstraps(history: History) -> Iterator[Sign]:
    if any(record.fields["name"] == _VERSION for record in history.records("FeatureLevelRecord")):
        return
    for claim in history.all(ev.ControllerClaimed):
        own = history.earlier(claim.index, ev.MetadataWrite, ev.NodeStarted, node=claim.node)
        writes = takewhile(lambda own_event: isinstance(own_event, ev.MetadataWrite), own)
        records = (record for write in writes if isinstance(write, ev.MetadataWrite) for record in write.records)
        if any(fields.get("name") == _VERSION for _, fields in records):
            yield Sign(claim, "KAFKA-20839", WHOLE_CLUSTER, DamageKind.METADATA)
