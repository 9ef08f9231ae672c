"""Finds the triggers of the flaws in a migration's claim, its copy and its dual writes."""

import re
from collections.abc import Iterable, Iterator, Mapping
from itertools import takewhile
from typing import NamedTuple

from fencepost.checkers.kafka.black_box.faults import FOREIGN_WRITE
from fencepost.checkers.kafka.migration.tables import Entry, MetadataTables, entries_of, takes_over
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.suite.damage import QUORUM, DamageKind
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    Sign,
    Update,
    finds,
    index_of,
    missing_broker,
    name_of,
    only,
    shortened_candidate,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.zxids import RECORDS_PER_TRANSACTION
from fencepost.model.migration import driver
from fencepost.model.migration.mixed_cluster import KRAFT
from fencepost.model.procedures.migration_steps import FINALISE
from fencepost.model.zk_controller import znodes

_COMPLETION = ("MigrationEventuallyCompletes", "RollBackEventuallyCompletes")
#: After a fault, a driver is connected to ZooKeeper again within this time.
_RECONNECTION_US = 5_000_000
_BEGIN_AFTER_SNAPSHOT = ("Unable to apply BeginTransactionRecord", "Can't create a new in-memory snapshot")
_OF_LATE_RECORDS = {
    **dict.fromkeys(("ConfigRecord", "ClientQuotaRecord"), "MIG-LATE-SETTING"),
    **dict.fromkeys(("UserScramCredentialRecord", "RemoveUserScramCredentialRecord"), "MIG-LATE-SETTING"),
    **dict.fromkeys(("AccessControlEntryRecord", "RemoveAccessControlEntryRecord"), "MIG-LATE-ACL"),
}


class _Stay(NamedTuple):
    """A driver in one state, until its next state or the end of its process."""

    entry: ev.MigrationState
    end: Event | None

    @property
    def indexes(self) -> range:
        return range(self.entry.index, index_of(self.end))

    @property
    def has_advanced(self) -> bool:
        return isinstance(self.end, ev.MigrationState) and self.end.state != driver.INACTIVE


def _stays(history: History, *states: str) -> Iterator[_Stay]:
    for entry in history.all(ev.MigrationState):
        if entry.state in states:
            yield _Stay(entry, history.following(entry, ev.MigrationState, ev.NodeStopped))


def _sides(history: History, index: int) -> tuple[MetadataTables, MetadataTables]:
    """Return the metadata of ZooKeeper and of the quorum, before an event."""
    zookeeper, quorum, known_end = MetadataTables(), MetadataTables(), 0
    for commit in history.all(ev.MetadataApplied):
        is_of_quorum = commit.node not in history.header.zookeepers
        if commit.index < index and commit.role == "controller":
            for offset, kind, fields in commit.records:
                if not is_of_quorum or offset >= known_end:
                    (quorum if is_of_quorum else zookeeper).apply(kind, fields)
            known_end = max(known_end, commit.end_offset) if is_of_quorum else known_end
    return zookeeper, quorum


def _without_controller(history: History, flaw: str, start: Event, end: Event | None) -> Sign:
    """Return a trigger on all that needs the brokers on ZooKeeper to be updated, until dual writes begin again.

    end: that of the stuck driver. If its successor never begins dual writes, that needs a cause of its own.
    """
    has_resumed = any(state.state == driver.DUAL_WRITE for state in history.later(start.index, ev.MigrationState))
    return Sign(start, flaw, WHOLE_CLUSTER, DamageKind.DRIVER, None if has_resumed else time_of(end))


def _logged_faults(history: History, flaw: str, node: int, start: Event, until_us: int) -> Iterator[Sign]:
    """Yield a trigger on each fault that a controller has logged in this time."""
    for logged in history.all(ev.ServerFault, node=node):
        if start.time_us <= logged.at_us <= until_us:
            yield Sign(start, flaw, QUORUM, node=node, events=only(logged))


def _is_disturbed(history: History, node: int, from_us: int, until_us: int) -> bool:
    """Return whether a fault has hit a controller or a ZooKeeper server in this time."""
    return any(
        fault.error is None
        and not {node, *history.header.zookeepers}.isdisjoint(fault.nodes)
        and fault.time_us <= until_us
        and from_us <= fault.time_us + fault.duration_us
        for fault in history.all(ev.Injected)
    )


# --- the claim and the copy -----------------------------------------------------------------------------------------


@finds("MIG-LOST-CLAIM")
def _lost_claims(history: History) -> Iterator[Sign]:
    claims = [commit for commit in history.all(ev.ZkCommitted) if znodes.CONTROLLER_EPOCH in commit.znodes]
    for stay in _stays(history, driver.BECOME_CONTROLLER):
        if stay.has_advanced:
            continue
        for claim in claims:
            is_own = claim.index in stay.indexes and znodes.CONTROLLER in claim.znodes
            if is_own and not any(znodes.MIGRATION in commit.znodes for commit in _commits_in(history, claim, stay)):
                yield _without_controller(history, "MIG-LOST-CLAIM", claim, stay.end)
                yield from _logged_faults(history, "MIG-LOST-CLAIM", stay.entry.node, claim, time_of(stay.end))


def _commits_in(history: History, after: Event, stay: _Stay) -> list[ev.ZkCommitted]:
    return [commit for commit in history.later(after.index, ev.ZkCommitted) if commit.index in stay.indexes]


@finds("MIG-EXPIRED-SESSION")
def _dropped_elections(history: History) -> Iterator[Sign]:
    finalising = next((step for step in history.all(ev.MigrationStep) if step.step == FINALISE), None)
    begun = {(stay.entry.node, stay.entry.leader_epoch) for stay in _stays(history, driver.WAIT_FOR_CONTROLLER_QUORUM)}
    for claim in history.all(ev.ControllerClaimed):
        if claim.node not in history.header.controllers or claim.index > index_of(finalising):
            continue
        has_begun = (claim.node, claim.controller_epoch) in begun
        end, at_us = history.following(claim, ev.ControllerRenounced, ev.NodeStopped), claim.time_us
        # A controller that has never reached ZooKeeper has no session that could expire.
        has_session = not history.all(ev.ZkAnswered) or history.last(claim.index, ev.ZkAnswered, node=claim.node)
        is_disturbed = _is_disturbed(history, claim.node, at_us - HANDLING_US, at_us + HANDLING_US)
        if not has_begun and has_session and is_disturbed:
            yield Sign(claim, "MIG-EXPIRED-SESSION", WHOLE_CLUSTER, DamageKind.DRIVER, time_of(end))


@finds("MIG-LATE-SETTING", "MIG-LATE-ACL")
def _late_writes(history: History) -> Iterator[Sign]:
    claims, copy = history.all(ev.MigrationClaimed), _copy_in(history)
    if not claims or copy is None:
        return
    # Each of the quorum's writes of a setting or an ACL also writes /migration.
    later = history.later(claims[0].index, ev.ZkCommitted)
    of_brokers = {commit.zxid for commit in later if znodes.MIGRATION not in commit.znodes}
    successors = history.later(copy.index, ev.ControllerClaimed)
    rollback = next((successor for successor in successors if successor.node not in history.header.controllers), None)
    for commit in history.later(claims[0].index, ev.MetadataApplied):
        if commit.node not in history.header.zookeepers or commit.index > index_of(rollback):
            continue
        for offset, kind, fields in commit.records:
            if offset // RECORDS_PER_TRANSACTION in of_brokers and (flaw := _OF_LATE_RECORDS.get(kind)):
                _, quorum = _sides(history, max(copy.index, commit.index) + 1)
                if not quorum.holds(kind, fields) and not _is_of_quorum(history, commit, kind, fields):
                    yield from _on_entry(flaw, quorum, entries_of(kind, fields)[0][0], commit)


def _is_of_quorum(history: History, write: Event, kind: str, fields: Mapping[str, object]) -> bool:
    """Return whether the quorum has committed this record since the copy, so that its write is a dual write."""
    commits = history.later(index_of(_copy_in(history)), ev.MetadataApplied)
    earlier = (commit for commit in commits if commit.index < write.index and commit.node in history.header.controllers)
    return any((kind, fields) == (other, its) for commit in earlier for _, other, its in commit.records)


@finds("MIG-ABORTED-UNFENCING")
def _aborted_unfencings(history: History) -> Iterator[Sign]:
    for stay in _stays(history, driver.ZK_MIGRATION):
        writes = [write for write in history.all(ev.MetadataWrite, node=stay.entry.node) if write.index in stay.indexes]
        records = [record for write in writes for record in write.records]
        if any(takes_over(kind, fields) for kind, fields in records):
            continue
        claims = history.later(stay.entry.index, ev.ControllerClaimed)
        if (successor := next((claim for claim in claims if claim.node in history.header.controllers), None)) is None:
            continue
        for kind, fields in records:
            if kind == "BrokerRegistrationChangeRecord" and fields["fenced"] is False:
                # Until the copy, the merged metadata has the broker's registrations in ZooKeeper.
                broker, copy = fields["broker_id"], _copy_in(history)
                end = copy and _unfencing_after(history, broker, copy.index - 1)
                yield missing_broker(successor, "MIG-ABORTED-UNFENCING", broker, time_of(end))
                yield Sign(successor, "MIG-ABORTED-UNFENCING", QUORUM, until_us=time_of(end), rules=_COMPLETION)


def _copy_in(history: History) -> ev.MetadataApplied | None:
    commits = history.all(ev.MetadataApplied)
    return next(
        (commit for commit in commits if any(takes_over(kind, fields) for _, kind, fields in commit.records)), None
    )


def _unfencing_after(history: History, broker: int, index: int) -> Event | None:
    later = ((event, its) for event, its in history.metadata.registrations if event.index > index)
    return next((event for event, its in later if its.broker == broker and its.after and not its.after.fenced), None)


@finds("MIG-SNAPSHOT-BEFORE-COPY")
def _snapshots_before_copy(history: History) -> Iterator[Sign]:
    for stop in history.all(ev.NodeStopped):
        if all(words in " ".join(stop.log_tail or ()) for words in _BEGIN_AFTER_SNAPSHOT):
            yield Sign(stop, "MIG-SNAPSHOT-BEFORE-COPY", QUORUM, node=stop.node, events=only(stop))
            yield _without_controller(history, "MIG-SNAPSHOT-BEFORE-COPY", stop, None)._replace(rules=_COMPLETION)


@finds("MIG-LEADER-GONE")
def _fenced_members(history: History) -> Iterator[Sign]:
    if (copy := _copy_in(history)) is None:
        return
    known = {its.broker: its.after for event, its in history.metadata.registrations if event.index <= copy.index}
    for broker in (broker for broker, registration in known.items() if registration is None or registration.fenced):
        unfencing = _unfencing_after(history, broker, copy.index)
        for name, updates in list(history.metadata.updates.items()):
            state = history.state_at(name, copy.index)
            # The last member of an ISR stays there when it is fenced, but must not lead.
            if state is not None and broker in state.isr and (len(state.isr) > 1 or state.leader == broker):
                later = (update for update in updates if update.event.index > copy.index)
                left = next(
                    (update.event for update in later if update.after is None or broker not in update.after.isr), None
                )
                end = min(left, unfencing, key=index_of)
                yield Sign(copy, "MIG-LEADER-GONE", name, DamageKind.PARTITION, time_of(end))
                yield Sign(copy, "MIG-LEADER-GONE", key_of(name), until_us=time_of(end), node=broker)


@finds("MIG-UNSEEN-RESTART")
def _unseen_restarts(history: History) -> Iterator[Sign]:
    claims, copy = history.all(ev.MigrationClaimed), _copy_in(history)
    if not claims or copy is None:
        return
    # The controller on ZooKeeper has handled each restart before the first claim.
    earlier = (
        registration for registration in history.metadata.registrations if registration[0].index < claims[0].index
    )
    seen = {change.broker: event.index for event, change in earlier if change.is_new_incarnation}
    for name in list(history.metadata.updates):
        if (state := history.state_at(name, copy.index)) is None or len(state.isr) == 1:
            continue
        for broker in state.isr:
            loss = history.last(copy.index, ev.DiskLost, node=broker, key=name)
            has_restarted = loss is not None and index_of(history.following(loss, ev.NodeStarted)) < copy.index
            if loss is not None and has_restarted and loss.index > seen.get(broker, -1):
                yield shortened_candidate(copy, "MIG-UNSEEN-RESTART", loss)


@finds("MIG-UNRECORDED-COPY")
def _unrecorded_copies(history: History) -> Iterator[Sign]:
    if (copy := _copy_in(history)) is None:
        return
    for stay in _stays(history, driver.WAIT_FOR_CONTROLLER_QUORUM):
        is_refused = isinstance(stay.end, ev.MigrationState) and stay.end.state == driver.INACTIVE
        if is_refused and copy.index < stay.indexes.stop and not history.all(ev.MigrationWritten):
            yield _without_controller(history, "MIG-UNRECORDED-COPY", copy, None)
            return


# --- the synchronisation after a failover ---------------------------------------------------------------------------


@finds("MIG-ADDED-PARTITION", "MIG-RECREATED-TOPIC")
def _synchronisations(history: History) -> Iterator[Sign]:
    for stay in _stays(history, driver.SYNC_KRAFT_TO_ZK):
        zookeeper, quorum = _sides(history, stay.entry.index)
        stored = {entry[1]: topic_id for entry, topic_id in zookeeper.entries.items() if entry[0] == "topic"}
        lacking = (entry for entry in quorum.entries if entry[0] == "state" and entry not in zookeeper.entries)
        if not stay.has_advanced and any(entry[1] in stored.values() for entry in lacking):
            yield _without_controller(history, "MIG-ADDED-PARTITION", stay.entry, stay.end)
        yield from _recreated(history, stay, stay.entry, zookeeper, quorum, stored)
        # An attempt can wait for ZooKeeper, or be repeated. It then has a later image.
        for commit in history.later(stay.entry.index, ev.MetadataApplied):
            if commit.index in stay.indexes and commit.node not in history.header.zookeepers:
                created = (fields["name"] for _, kind, fields in commit.records if kind == "TopicRecord")
                if names := [name for name in created if _is_reshaped(history, name, commit, stay)]:
                    yield from _recreated(history, stay, commit, *_sides(history, commit.index + 1), names)


def _is_reshaped(history: History, name: str, after: Event, stay: _Stay) -> bool:
    """Return whether the driver goes on to write the znode of a topic, or to add or remove one of its partitions."""
    own = re.compile(rf"/brokers/topics/{re.escape(name)}(/partitions/\d+)?")
    return any(own.fullmatch(path) for commit in _commits_in(history, after, stay) for path in commit.znodes)


def _recreated(
    history: History, stay: _Stay, start: Event, zookeeper: MetadataTables, quorum: MetadataTables, names: Iterable[str]
) -> Iterator[Sign]:
    """Yield the triggers on those of these topics that have different ids on both sides."""
    for name in names:
        old_id, new_id = (side.entries.get(("topic", name)) for side in (zookeeper, quorum))
        if old_id is None or new_id is None or old_id == new_id:
            continue
        yield from _on_topic(history, Sign(start, "MIG-RECREATED-TOPIC", name, DamageKind.TOPIC))
        yield from _beside_lost_topic(history, "MIG-RECREATED-TOPIC", name, start)
        # The creation of a further partition succeeds, and the driver misses that write to /migration.
        if _partitions(quorum, new_id) > _partitions(zookeeper, old_id) and not stay.has_advanced:
            yield _without_controller(history, "MIG-RECREATED-TOPIC", start, stay.end)
            period = start, time_of(stay.end)
            yield from _logged_faults(history, "MIG-RECREATED-TOPIC", stay.entry.node, *period)


def _beside_lost_topic(history: History, flaw: str, name: str, start: Event) -> Iterator[Sign]:
    """The write of a partition that ZooKeeper lacks fails, and the driver skips the rest of that change."""
    states = history.later(start.index, ev.MigrationState)
    end = next((state for state in states if state.state == driver.SYNC_KRAFT_TO_ZK), None)
    for _, commit, quorum, changed in _dual_changes(history):
        owners = dict.fromkeys(map(quorum.owner_of, changed))
        if start.index < commit.index < index_of(end) and name in owners:
            for owner in owners:
                yield Sign(commit, flaw, owner, rules=("WrittenUpToOffset", "RolledBackWhole"))
            rollback = next(history.later(commit.index, ev.MigrationReleased), None)
            if rollback is None or rollback.index > index_of(end):
                continue
            # The rollback returns these partitions to their former leaders and ISRs.
            for entry in (entry for entry in changed if entry[0] == "state"):
                topic = quorum.owner_of(entry)
                yield Sign(rollback, flaw, topic, rules=("RolledBackWhole",))
                yield Sign(rollback, flaw, f"{topic}-{entry[2]}", DamageKind.TOPIC, rules=())


@finds("MIG-STATELESS-PARTITION")
def _stateless_partitions(history: History) -> Iterator[Sign]:
    if (copy := _copy_in(history)) is None:
        return
    zookeeper, quorum = _sides(history, copy.index + 1)
    invented = [entry for entry in quorum.entries if entry[0] == "state" and entry not in zookeeper.entries]
    for stay in _stays(history, driver.SYNC_KRAFT_TO_ZK):
        zookeeper, _ = _sides(history, stay.entry.index)
        lacking = (entry[1] for entry in invented if entry[1] in zookeeper.topics and entry not in zookeeper.entries)
        for topic_id in dict.fromkeys(lacking):
            yield from _beside_lost_topic(history, "MIG-STATELESS-PARTITION", zookeeper.topics[topic_id], stay.entry)


def _partitions(tables: MetadataTables, topic_id: str) -> int:
    return sum(entry[:2] == ("state", topic_id) for entry in tables.entries)


def _on_entry(flaw: str, tables: MetadataTables, entry: Entry, start: Event) -> Iterator[Sign]:
    """Yield a trigger on an entry's owner. The clients' operations name an ACL by its resource alone."""
    owner = tables.owner_of(entry)
    return (Sign(start, flaw, name, DamageKind.ENTRY) for name in dict.fromkeys((owner, owner.removeprefix("acl "))))


def _on_topic(history: History, sign: Sign) -> Iterator[Sign]:
    """Yield a sign on a topic, and on the partitions of all topics of its name."""
    keys = dict.fromkeys(key_of(name) for name in history.metadata.updates if topic_of(name) == sign.subject)
    return (sign._replace(subject=subject) for subject in (sign.subject, *keys))


# --- dual writes ----------------------------------------------------------------------------------------------------


def _dual_changes(history: History) -> Iterator[tuple[_Stay, ev.MetadataApplied, MetadataTables, list[Entry]]]:
    """Yield each commit that a driver owes ZooKeeper, with the quorum's metadata after it, and the changed entries."""
    # What is committed during the synchronisation waits in the driver's queue.
    stays = list(_stays(history, driver.SYNC_KRAFT_TO_ZK, driver.KRAFT_CONTROLLER_TO_BROKER_COMM, driver.DUAL_WRITE))
    quorum, known_end = MetadataTables(), 0
    for commit in history.all(ev.MetadataApplied):
        if commit.role == "controller" and commit.node not in history.header.zookeepers:
            new = (record for record in commit.records if record[0] >= known_end)
            changed = [entry for _, kind, fields in new for entry in quorum.apply(kind, fields)]
            known_end = max(known_end, commit.end_offset)
            yield from ((stay, commit, quorum, changed) for stay in stays if commit.index in stay.indexes)


@finds("MIG-QUOTA-REMOVAL")
def _quota_removals(history: History) -> Iterator[Sign]:
    for stay, commit, quorum, changed in _dual_changes(history):
        for entry in changed:
            if entry[0] == "quota" and not any(other[:3] == entry[:3] for other in quorum.entries):
                yield Sign(commit, "MIG-QUOTA-REMOVAL", quorum.owner_of(entry), DamageKind.ENTRY)
                yield from _logged_faults(
                    history, "MIG-QUOTA-REMOVAL", stay.entry.node, commit, _handled_us(history, commit)
                )


def _handled_us(history: History, commit: ev.MetadataApplied) -> int:
    """Return when the driver had passed a commit."""
    written = (
        write for write in history.later(commit.index, ev.MigrationWritten) if write.offset >= commit.end_offset - 1
    )
    return time_of(next(written, None))


@finds("MIG-SKIPPED-RESYNC")
def _failed_writes(history: History) -> Iterator[Sign]:
    for stay, commit, quorum, changed in _dual_changes(history):
        handled_us = _handled_us(history, commit)
        # After a failover, the next driver writes all that is missing.
        is_late = commit.time_us + HANDLING_US // 2 < handled_us < time_of(stay.end)
        if is_late and _is_disturbed(history, stay.entry.node, commit.time_us, handled_us):
            for owner in dict.fromkeys(map(quorum.owner_of, changed)):
                yield from _on_topic(history, Sign(commit, "MIG-SKIPPED-RESYNC", owner, DamageKind.ENTRY))


@finds("MIG-LOST-ANSWER", "MIG-LEFTOVER-SETTINGS")
def _unnoticed_writes(history: History) -> Iterator[Sign]:
    endless = {stay.entry.index for stay in _stays(history, driver.SYNC_KRAFT_TO_ZK) if not stay.has_advanced}
    for stay in _stays(history, driver.SYNC_KRAFT_TO_ZK, driver.DUAL_WRITE):
        # A driver writes changes while it updates the brokers, and enters DUAL_WRITE also if those have failed.
        node = stay.entry.node
        before = history.last(stay.entry.index, ev.MigrationState, node=node)
        begin = before if before and before.state == driver.KRAFT_CONTROLLER_TO_BROKER_COMM else stay.entry
        commits = _commits_in(history, begin, stay._replace(entry=begin))
        if not (writes := [commit for commit in commits if znodes.MIGRATION in commit.znodes]):
            continue
        last = writes[-1]
        has_met_settings = _has_met_settings(history, last)
        flaw = "MIG-LEFTOVER-SETTINGS" if has_met_settings else "MIG-LOST-ANSWER"
        # Kafka logs a fault for each later write. The model's driver tries to synchronise instead.
        logged = list(_logged_faults(history, flaw, node, last, time_of(stay.end)))
        texts = (
            " ".join(fault.lines)
            for fault in history.all(ev.ServerFault)
            for sign in logged
            if sign.events == only(fault)
        )
        is_refused = any(FOREIGN_WRITE in text for text in texts)
        has_failed = is_refused or has_met_settings or _omits_no_ops(history, stay, last)
        is_stuck = (has_failed and not stay.has_advanced) or index_of(stay.end) in endless
        is_disturbed = _is_disturbed(history, node, last.time_us - HANDLING_US, last.time_us + HANDLING_US)
        if is_stuck and (has_met_settings or is_disturbed):
            start, end = max(last, stay.entry, key=index_of), None if index_of(stay.end) in endless else stay.end
            yield _without_controller(history, flaw, start, end)._replace(event=last)
            yield from logged


def _omits_no_ops(history: History, stay: _Stay, last: ev.ZkCommitted) -> bool:
    """Return whether Kafka's driver, although undisturbed, no longer writes the offsets of no-op records.

    Those writes fail without a logged fault (KafkaZkClient.updateMigrationState).
    """
    idle_us = int(history.header.properties.get("metadata.max.idle.interval.ms", 500)) * 1_000
    end_us = (stay.end or history.events[-1]).time_us
    since_us = end_us - idle_us - _RECONNECTION_US
    is_due = history.header.is_tapped and stay.entry.state == driver.DUAL_WRITE and idle_us > 0
    return is_due and last.time_us < since_us and not _is_disturbed(history, stay.entry.node, since_us, end_us)


def _has_met_settings(history: History, write: ev.ZkCommitted) -> bool:
    """Return whether a write to /migration ends the creation of a topic whose settings had a znode already."""
    batch = takewhile(
        lambda commit: znodes.MIGRATION not in commit.znodes, history.earlier(write.index, ev.ZkCommitted)
    )
    for commit in batch:
        for topic in (path.rpartition("/")[2] for path, digest in commit.znodes.items() if digest):
            if znodes.topic_path(topic) in commit.znodes:
                path = znodes.config_path("topic", topic)
                earlier = (earlier_commit.znodes for earlier_commit in history.earlier(commit.index, ev.ZkCommitted))
                return bool(next((written[path] for written in earlier if path in written), 0))
    return False


@finds("ROLL-BACK-EPOCH")
def _states_of_higher_epoch(history: History) -> Iterator[Sign]:
    if (release := _release_in(history)) is None:
        return
    # A state znode has the quorum's own epoch, and not that of /controller_epoch.
    epochs = {
        identity(f"{quorum.owner_of(entry)}-{entry[2]}", entry[1]): commit.leader_epoch
        for _, commit, quorum, changed in _dual_changes(history)
        for entry in changed
        if entry[0] == "state" and entry in quorum.entries and commit.index < release.index
    }
    successors = history.later(release.index, ev.ControllerClaimed)
    claims = [successor for successor in successors if successor.node not in history.header.controllers]
    for name, epoch in epochs.items():
        if claims and claims[0].controller_epoch < epoch:
            reached = next((claim for claim in claims if claim.controller_epoch >= epoch), None)
            end = min(reached, history.until(name, claims[0].index, lambda _: True), key=index_of)
            yield Sign(claims[0], "ROLL-BACK-EPOCH", name, DamageKind.PARTITION, time_of(end))


# --- deletions that a broker has missed -----------------------------------------------------------------------------


def _release_in(history: History) -> ev.MigrationReleased | None:
    return next(iter(history.all(ev.MigrationReleased)), None)


def _removals(history: History) -> list[Update]:
    """Return the removal of each partition whose topic the quorum has deleted."""
    period = range(index_of(_copy_in(history)), index_of(_release_in(history)))
    last = (updates[-1] for updates in history.metadata.updates.values() if updates)
    return [update for update in last if update.after is None and update.event.index in period]


@finds("MIG-KEPT-PARTITION")
def _kept_partitions(history: History) -> Iterator[Sign]:
    for removal in _removals(history):
        updates = history.metadata.updates[removal.name]
        states = {(update.after.leader_epoch, update.after.replicas) for update in updates if update.after}
        responses: list[ev.PartitionServed | ev.LeaderSeen] = [
            *history.later(removal.event.index, ev.PartitionServed, key=removal.key),
            *history.later(removal.event.index, ev.LeaderSeen, key=removal.key),
        ]
        for shown in responses:
            if not shown.topic_id or (shown.leader_epoch, tuple(shown.replicas)) not in states:
                continue
            creations = (
                record.event for record in history.records("TopicRecord") if record.fields["topic_id"] == shown.topic_id
            )
            creation = next((creation for creation in creations if creation.index > removal.event.index), None)
            # The new topic's own partitions replace those of the same numbers.
            if creation is None or history.state_at(identity(shown.key, shown.topic_id), creation.index):
                continue
            if _has_kept_cache(history, removal.event, creation, shown):
                yield Sign(shown, "MIG-KEPT-PARTITION", removal.key, events=only(shown))


def _has_kept_cache(
    history: History, removal: Event, creation: Event, shown: ev.PartitionServed | ev.LeaderSeen
) -> bool:
    """Return whether a process on ZooKeeper can have learned of a topic without the removal of its predecessor."""
    broker = shown.told_by if isinstance(shown, ev.LeaderSeen) else shown.node
    start = history.last(shown.index, ev.NodeStarted, node=broker)
    steps = [
        step.step for step in history.all(ev.MigrationStep) if step.node_ == broker and step.index < index_of(start)
    ]
    if (start and start.index > removal.index) or steps[-1:] == [KRAFT]:
        return False
    # A new driver sends changes before it has sent the full state, which ends this stay.
    is_overtaken = any(
        removal.index < stay.entry.index < shown.index and creation.index < index_of(stay.end)
        for stay in _stays(history, driver.KRAFT_CONTROLLER_TO_BROKER_COMM)
    )
    return is_overtaken or _fencing_at(history, broker, removal) is not None


@finds("MIG-STRAY-TOPIC", "ROLL-BACK-STRAY")
def _stray_logs(history: History) -> Iterator[Sign]:
    release = _release_in(history)
    for update in _removals(history):
        removal, name, key = update.event, update.name, update.key
        logs = (
            opened
            for opened in history.all(ev.LogOpened, key=key)
            if name_of(opened) == name and opened.index < removal.index
        )
        for broker, opened in {log.node: log for log in logs}.items():
            end = _end_of_stray(history, opened, removal)
            if index_of(end) <= removal.index or (fencing := _fencing_at(history, broker, removal)) is None:
                continue
            unfencing = _unfencing_after(history, broker, fencing.index)
            flaw = "ROLL-BACK-STRAY" if release and release.index <= index_of(unfencing) else "MIG-STRAY-TOPIC"
            # The history does not show whether a LeaderAndIsr is a full one, which the flaw withholds.
            is_proof = flaw == "ROLL-BACK-STRAY" or not _gets_leader_and_isr(history, broker, unfencing)
            yield Sign(
                removal, flaw, key, until_us=time_of(end), node=broker, rules=("NoStrayReplica",), is_proof=is_proof
            )
            for later in history.metadata.updates.values():
                own = (
                    update for update in later if update.key == key and update.after and broker in update.after.replicas
                )
                if (first := next(own, None)) and removal.index < first.event.index < index_of(end):
                    yield Sign(first.event, flaw, key, DamageKind.PARTITION, time_of(end), is_proof=is_proof)


def _gets_leader_and_isr(history: History, broker: int, unfencing: Event | None) -> bool:
    requests = (
        request
        for request in history.all(ev.ControlRequest)
        if (request.request, request.to) == ("LeaderAndIsr", broker)
    )
    return any(0 <= request.time_us - time_of(unfencing) <= HANDLING_US for request in requests)


def _end_of_stray(history: History, opened: ev.LogOpened, removal: Event) -> Event | None:
    """Return when a log is deleted, or its broker is in KRaft mode, where it compares the topic ids itself."""
    stops = history.later(opened.index, ev.ReplicaStopped, node=opened.node, key=opened.key)
    deletion = next((stop for stop in stops if stop.deleted and name_of(stop) == name_of(opened)), None)
    steps = [step for step in history.all(ev.MigrationStep) if step.node_ == opened.node]
    earlier = sum(step.index < removal.index for step in steps)
    step = next((step for step in steps[max(earlier - 1, 0) :] if step.step == KRAFT), None)
    start = step and next(history.later(step.index, ev.NodeStarted, node=opened.node), None)
    return min(deletion, start, key=index_of)


def _fencing_at(history: History, broker: int, commit: Event) -> Event | None:
    """Return the fencing with which a broker misses a commit. It drops the requests that still wait for the broker."""
    session_us = int(history.header.properties.get("broker.session.timeout.ms", 9_000)) * 1_000
    own = [(event, its.after) for event, its in history.metadata.registrations if its.broker == broker]
    present = [entry for entry in own if entry[0].index <= commit.index][-1:]
    soon = [
        entry
        for entry in own
        if entry[0].index > commit.index and entry[0].time_us <= commit.time_us + session_us + HANDLING_US
    ]
    return next((event for event, state in present + soon if state is None or state.fenced), None)
