"""Finds the triggers of the flaws that leave a replica with a wrong log."""

from collections import Counter
from collections.abc import Iterator
from pathlib import PurePosixPath

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.specification.retries import REMEMBERED_BATCHES, has_overtaken
from fencepost.checkers.state.settings import FLUSH_MESSAGES, FLUSH_PERIOD, FLUSH_TIME, NO_FLUSH
from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import (
    History,
    Sign,
    early_deletion,
    finds,
    index_of,
    missing_broker,
    name_of,
    only,
    shortened_leader,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.record_keys import is_tombstone, record_key
from fencepost.model.migration.mixed_cluster import KRAFT
from fencepost.model.protocol.errors import TIMED_OUT
from fencepost.model.raft.metadata_log import LOG_FILE

_LIFE = ev.NodeStarted, ev.NodeStopped
#: Linux has written a changed page back by then.
_WRITE_BACK_US = 35_000_000
#: A partition, with the id and the epoch of a producer.
type _Session = tuple[str | int, ...]


@finds("GAP-AFTER-ROLL")
def _gaps_after_power_loss(history: History) -> Iterator[Sign]:
    for opened in history.all(ev.LogOpened):
        name, node = name_of(opened), opened.node
        loss = history.last(opened.index, ev.DiskLost, node=node, key=name)
        if opened.gap_end is None or loss is None or loss.from_offset != opened.end_offset:
            continue
        # Later segments can be empty too. The replica's next append shows how far it has skipped.
        gap_end, skipped = opened.gap_end, history.following(opened, ev.LogAppend, key=opened.key)
        if skipped is not None and _is_gap(skipped) and skipped.base_offset <= gap_end:
            gap_end = max(gap_end, min(skipped.base_offset + len(skipped.records), loss.end_offset))
        yield Sign(
            opened, "GAP-AFTER-ROLL", name, DamageKind.REPLICA, node=node, offsets=range(opened.end_offset, gap_end)
        )
    for examined in (examined for examined in history.all(ev.ServerExamined) if examined.stuck_in == "loop"):
        last = history.last(examined.index, ev.RaftAppend, ev.NodeStarted, node=examined.node)
        loss = history.last(examined.index, ev.DiskLost, node=examined.node, key=LOG_FILE)
        is_loading = isinstance(last, ev.NodeStarted) and "maybeLoadLog" in examined.place
        if loss and is_loading and history.following(loss, ev.RaftAppend) is None:
            yield missing_broker(loss, "GAP-AFTER-ROLL", examined.node, NEVER)


def _is_gap(append: ev.LogAppend) -> bool:
    return ev.NO_RECORD in append.records[:1]


@finds("UNSYNCED-TIME-INDEX")
def _deletions_after_power_loss(history: History) -> Iterator[Sign]:
    """A disk has lost the time index of a segment that was closed by then, and the same broker deletes that segment.

    The history has no rolls. But retention deletes whole segments, so the next one began at the new log start offset.
    """
    # One violation stands for all records that are missing from the start of a log. (partition, end) -> first offset
    deleted: dict[tuple[str, int], int] = {}
    for loss in history.all(ev.DiskLost):
        if (file := PurePosixPath(loss.key)).suffix != ".timeindex" or not file.stem.isdecimal():
            continue
        key, base_offset = file.parent.name, int(file.stem)
        earlier = history.earlier(loss.index, ev.LogAppend, node=loss.node, key=key)
        recent = {
            (name_of(append), append.base_offset)
            for append in earlier
            if loss.time_us - append.time_us <= _WRITE_BACK_US
        }
        raises = history.later(loss.index, ev.LogStart, node=loss.node, key=key)
        for raised in (raised for raised in raises if not _is_requested(history, raised)):
            is_closed = base_offset < raised.log_start_offset and (name_of(raised), raised.log_start_offset) in recent
            if is_closed and _is_flushed(history, topic_of(key)):
                first = deleted.get((name_of(raised), base_offset), base_offset)
                deleted[name_of(raised), raised.log_start_offset] = first
                yield early_deletion("UNSYNCED-TIME-INDEX", raised, first)
                break


def _is_requested(history: History, raised: ev.LogStart) -> bool:
    requests = history.earlier(raised.index, ev.DeleteRecords, key=raised.key)
    return any(request.type == INVOKE and request.offset == raised.log_start_offset for request in requests)


def _is_flushed(history: History, topic: str) -> bool:
    """Return whether the topic has ever had flush.messages or flush.ms, or the brokers a default for them."""
    of_topic = {(setting.name, topic) for setting in (FLUSH_MESSAGES, FLUSH_TIME)}
    of_brokers = FLUSH_MESSAGES.of_brokers, FLUSH_TIME.of_brokers, FLUSH_PERIOD
    values = [history.header.properties.get(name) for name in of_brokers]
    for fields in (record.fields for record in history.records("ConfigRecord")):
        if fields["name"] in of_brokers or (fields["name"], fields["resource_name"]) in of_topic:
            values.append(fields["value"])
    return any(value not in NO_FLUSH for value in values)


def _leaders_before_registration(history: History) -> Iterator[tuple[ev.NodeStarted, ev.DiskLost, ev.LeaderStart]]:
    """Yield each leadership that a process takes from before its registration, with its last loss of that log."""
    for start in history.all(ev.NodeStarted):
        node, stop = start.node, history.following(start, ev.NodeStopped)
        registered = index_of(history.registration_after(node, start.index))
        for led in history.later(start.index, ev.LeaderStart, node=node):
            if led.index > index_of(stop):
                break
            # A leadership shows only with its first message or write. One that had ended by the registration is older.
            state = history.state_at(name_of(led), registered)
            if led.index > registered and (state is None or state.leader_epoch <= led.leader_epoch):
                continue
            if (loss := history.last(led.index, ev.DiskLost, node=node, key=name_of(led))) is not None:
                yield start, loss, led


def _is_in_kraft_mode(history: History, start: ev.NodeStarted) -> bool:
    steps = (step.step for step in history.earlier(start.index, ev.MigrationStep) if step.node_ == start.node)
    return history.header.mode != "migration" or next(steps, None) == KRAFT


@finds("UNREGISTERED-LEADER")
def _leaderships_from_metadata_log(history: History) -> Iterator[Sign]:
    for start, loss, led in _leaders_before_registration(history):
        if not _is_in_kraft_mode(history, start):
            continue
        node, name = start.node, name_of(led)
        former = history.last(start.index, ev.LeaderStart, node=node, key=led.key)
        is_resumed = former and former.index < loss.index and former.leader_epoch == led.leader_epoch
        if led.end_offset < loss.end_offset and (is_resumed or _has_kept_loss(history, loss, led)):
            yield shortened_leader(history, "UNREGISTERED-LEADER", led)
        append = history.following(led, ev.LogAppend, key=led.key)
        if is_resumed and append is not None and append.role == "leader" and append.leader_epoch == led.leader_epoch:
            forked = range(append.base_offset - _is_cut_inside(history, append), NEVER)
            yield Sign(append, "UNREGISTERED-LEADER", name, DamageKind.REPLICA, node=node, offsets=forked)


@finds("UNREGISTERED-LEADER")
def _truncations_to_own_epoch(history: History) -> Iterator[Sign]:
    """Find a follower that truncates to the end of an epoch in which it led before its restart.

    An unregistered broker sends no message when it resumes that epoch, so only this truncation shows that it did.
    """
    for cut in history.all(ev.LogTruncate):
        node, key, name = cut.node, cut.key, name_of(cut)
        opened = history.last(cut.index, ev.LogOpened, ev.LogAppend, ev.LogTruncate, node=node, key=key)
        start = history.last(cut.index, ev.NodeStarted, node=node)
        if not isinstance(opened, ev.LogOpened) or start is None or not _is_in_kraft_mode(history, start):
            continue
        states = (update.after for update in history.metadata.updates[name] if update.event.index < start.index)
        own_epoch = max((state.leader_epoch for state in states if state and state.leader == node), default=NEVER)
        appends = (append for append in history.all(ev.LogAppend, node=node, key=key) if append.index < start.index)
        later = [
            append.base_offset for append in appends if name_of(append) == name and append.leader_epoch > own_epoch
        ]
        if later and min(later) == cut.end_offset:
            dropped = range(cut.end_offset, cut.old_end_offset)
            yield Sign(cut, "UNREGISTERED-LEADER", name, DamageKind.CANDIDATE, node=node, offsets=dropped)


@finds("MIG-EARLY-OBEDIENCE")
def _leaderships_from_late_requests(history: History) -> Iterator[Sign]:
    """Find a ZooKeeper-mode broker that leads before its registration in a migration. It even serves clients."""
    for start, loss, led in _leaders_before_registration(history):
        is_hybrid = history.last(led.index, ev.MigrationClaimed) and not _is_in_kraft_mode(history, start)
        if is_hybrid and led.end_offset < loss.end_offset and _has_kept_loss(history, loss, led):
            yield shortened_leader(history, "MIG-EARLY-OBEDIENCE", led)


def _duplicates(history: History) -> Iterator[tuple[str, str]]:
    """Yield each record that a final read has got twice, after its topic."""
    for read in (read for read in history.all(ev.FinalRead) if read.type == OK):
        copies = Counter(record for _, record in read.records)
        yield from ((topic_of(read.key), record) for record in copies if copies[record] > 1)


def _has_kept_loss(history: History, loss: ev.DiskLost, led: ev.LeaderStart) -> bool:
    """Return whether a new leader has appended nothing since the loss."""
    append = history.last(led.index, ev.LogAppend, node=led.node, key=led.key)
    return append is None or append.index < loss.index


def _is_cut_inside(history: History, append: ev.LogAppend) -> bool:
    """Return whether a follower drops this batch, and then fetches from an offset inside it."""
    cut = history.following(append, ev.LogTruncate, key=append.key)
    resumed = cut and history.following(cut, ev.LogAppend, key=append.key)
    return resumed is not None and _is_gap(resumed)


@finds("COMPACTED-EPOCH-START")
def _compacted_epoch_starts(history: History) -> Iterator[Sign]:
    for append in history.all(ev.LogAppend):
        if append.compacted_by is None:
            continue
        name, node = name_of(append), append.node
        before = history.last(append.index, ev.LogAppend, node=node, key=append.key)
        starts = (start for start in history.all(ev.LeaderStart, key=append.key) if name_of(start) == name)
        first = next((start for start in starts if start.leader_epoch == append.leader_epoch), None)
        is_new_epoch = before is None or name_of(before) != name or before.leader_epoch < append.leader_epoch
        if is_new_epoch and first is not None and first.epoch_start_offset < append.base_offset:
            # The follower's epoch cache puts the epoch's start after these offsets. Only there can it miss a
            # divergence.
            skipped = range(first.epoch_start_offset, append.base_offset)
            yield Sign(append, "COMPACTED-EPOCH-START", name, DamageKind.REPLICA, node=node, offsets=skipped)


@finds("INHERITED-LOG-START")
def _inherited_log_starts(history: History) -> Iterator[Sign]:
    for old in history.all(ev.LogStart):
        node, key, removal = old.node, old.key, history.metadata.view.removed.get(old.topic_id)
        if removal is None or not isinstance(history.last(removal.event, *_LIFE, node=node), ev.NodeStopped):
            continue
        later = history.later(old.index, ev.LogOpened, ev.LogStart, node=node, key=key)
        new = [
            change
            for change in later
            if isinstance(change, ev.LogOpened | ev.LogStart) and change.topic_id != old.topic_id
        ]
        raised = next((change for change in new if change.log_start_offset), None)
        openings = [change for change in new if isinstance(change, ev.LogOpened) and change.index <= index_of(raised)]
        if raised and openings[1:] and raised.log_start_offset == min(old.log_start_offset, openings[1].end_offset):
            yield Sign(
                raised,
                "INHERITED-LOG-START",
                name_of(raised),
                DamageKind.RECORDS,
                offsets=range(raised.log_start_offset),
            )


@finds("KAFKA-9199", "KAFKA-14397")
def _resent_batches(history: History) -> Iterator[Sign]:
    """Find records that a producer has written again in a later producer epoch.

    One violation reports all duplicates of a topic. So a topic gets signs only if each of its duplicates is explained.
    """
    resent, first = dict[str, Sign](), dict[str, ev.LogAppend]()
    expired = {
        record: set(write.records)
        for write in history.all(ev.Produce)
        if write.error == TIMED_OUT
        for record in write.records
    }
    appends = [
        append for append in history.all(ev.LogAppend) if append.role == "leader" and not append.is_of_transaction
    ]
    # A replica remembers a producer's last batch. The producer resends that one only behind a forgotten one.
    last, forgotten = {_session_of(append): append for append in appends}, set[_Session]()
    copies = dict[str, ev.LogAppend]()
    for append in appends:
        for record in append.records:
            previous, copies[record] = copies.get(record, append), append
            if not _is_in_later_epoch(first.setdefault(record, append), append):
                continue
            if last[session := _session_of(previous)] is not previous:
                forgotten.add(session)
            rebuilt = history.last(append.index, ev.LogOpened, ev.LogTruncate, node=append.node, key=append.key)
            if rebuilt is not None and rebuilt.index > first[record].index and session in forgotten:
                resent[record] = Sign(append, "KAFKA-9199", append.key)
            elif expired.get(record, set()).difference(append.records):
                resent[record] = Sign(first[record], "KAFKA-14397", append.key)  # the write may end first
    others = {topic for topic, record in _duplicates(history) if record not in resent}
    for sign in (sign for sign in resent.values() if topic_of(sign.subject) not in others):
        yield sign
        yield sign._replace(kind=DamageKind.RECORDS, offsets=range(0))  # the order of the writes around it


@finds("KAFKA-15591")
def _overtaken_first_batches(history: History) -> Iterator[Sign]:
    for write in (write for write in history.all(ev.Produce) if write.error == TIMED_OUT):
        for append in history.earlier(write.index, ev.LogAppend, key=write.key):
            if append.role == "leader" and has_overtaken(append) and append.records[0] in write.records[1:]:
                yield Sign(append, "KAFKA-15591", write.key, events=only(write))


@finds("KAFKA-21410")
def _ignored_tombstones(history: History) -> Iterator[Sign]:
    for append in (append for append in history.all(ev.LogAppend) if append.transactional and append.producer):
        earlier = list(history.earlier(append.index, ev.LogAppend, node=append.node, key=append.key))
        aborts = (other for other in earlier if other.marker and other.marker[0] == "ABORT")
        if not any(_session_of(abort)[:2] == _session_of(append)[:2] for abort in aborts):
            continue
        for offset, tombstone in enumerate(append.records, append.base_offset):
            if is_tombstone(tombstone) and _outlives(history, append, offset, _offsets_of_key(earlier, tombstone)):
                commits = (txn for txn in history.all(ev.Txn) if txn.type == OK)
                for commit in (txn for txn in commits if any(record == tombstone for _, record, _ in txn.sends)):
                    yield Sign(append, "KAFKA-21410", append.key, events=only(commit))


def _offsets_of_key(appends: list[ev.LogAppend], record: str) -> set[int]:
    """Return the offsets of the records that have the same key as this one."""
    placed = (entry for append in appends for entry in enumerate(append.records, append.base_offset))
    return {offset for offset, other in placed if record_key(other) == record_key(record)}


def _outlives(history: History, append: ev.LogAppend, removed_offset: int, older: set[int]) -> bool:
    """Whether the append's replica has compacted one offset away, but not all of the older ones."""
    compactions = history.all(ev.LogCompacted, node=append.node, key=append.key)
    removed = {offset for compaction in compactions for offset in compaction.removed}
    return removed_offset in removed and not older <= removed


@finds("KAFKA-18905")
def _forgotten_batches(history: History) -> Iterator[Sign]:
    for write in (write for write in history.all(ev.Produce) if write.error == TIMED_OUT):
        appends = [append for append in history.earlier(write.index, ev.LogAppend, key=write.key) if append.producer]
        led = [append for append in appends if append.role == "leader"]
        if (own := next((append for append in led if write.records[-1] in append.records), None)) is not None:
            same = [append for append in led if own < append and _session_of(append) == _session_of(own)]
            if len(same) >= REMEMBERED_BATCHES and any(append.node != own.node for append in same):
                yield Sign(own, "KAFKA-18905", write.key, events=only(write))


def _session_of(append: ev.LogAppend) -> _Session:
    return append.key, *(append.producer or ())[:2]


def _is_in_later_epoch(first: ev.LogAppend, again: ev.LogAppend) -> bool:
    """Return whether both batches are of one producer, which has bumped its epoch between them."""
    if not (first.producer and again.producer and first.producer[0] == again.producer[0]):
        return False
    return first.producer[1] < again.producer[1]


@finds("GROUP-UNREPLICATED-DELETION")
def _lost_tombstones(history: History) -> Iterator[Sign]:
    for deleted in (deleted for deleted in history.all(ev.OffsetDeleted) if deleted.why != "topic"):
        successor = next(history.later(deleted.index, ev.LeaderStart, key=deleted.partition), None)
        if successor is None or successor.end_offset > deleted.record_offset:
            continue
        promises = history.later(deleted.index, ev.ProduceAnswered, node=deleted.node, key=deleted.partition)
        if any(promise.base_offset <= deleted.record_offset < promise.end_offset for promise in promises):
            continue
        answers = history.later(deleted.index, ev.DeleteOffsets, ev.DeleteGroup, key=deleted.key)
        if (answer := next((answer for answer in answers if answer.type == OK), None)) is not None:
            events = range(deleted.index, answer.index + 1)
            yield Sign(
                successor, "GROUP-UNREPLICATED-DELETION", deleted.key, DamageKind.STORED_STATE, NEVER, events=events
            )


@finds("GROUP-PENDING-DELETION")
def _missing_tombstones(history: History) -> Iterator[Sign]:
    for answer in (deletion for deletion in history.all(ev.DeleteOffsets) if deletion.type == OK):
        requests = history.earlier(answer.index, ev.GroupRequest, key=answer.key)
        if (request := next((request for request in requests if request.api == "delete-offsets"), None)) is None:
            continue
        tombstones = history.later(request.index, ev.OffsetDeleted, key=answer.key)
        unwritten = {*answer.partitions} - {tombstone.of for tombstone in tombstones if tombstone.index < answer.index}
        for accepted in history.earlier(request.index, ev.TxnOffsetsAccepted, key=answer.key):
            if not unwritten.isdisjoint(accepted.offsets) and index_of(_next_marker(history, accepted)) > request.index:
                yield Sign(answer, "GROUP-PENDING-DELETION", accepted.key, events=only(accepted))


def _next_marker(history: History, accepted: ev.TxnOffsetsAccepted) -> Event | None:
    """Return the first append, on any replica, that ends the transaction of these offsets."""
    markers = (
        append for append in history.later(accepted.index, ev.LogAppend, key=accepted.partition) if append.marker
    )
    return next((marker for marker in markers if marker.producer and marker.producer[0] == accepted.producer[0]), None)


@finds("COMPACTED-TAIL")
def _members_before_compacted_tails(history: History) -> Iterator[Sign]:
    for proposal in history.all(ev.IsrProposed):
        name, key, leader = name_of(proposal), proposal.key, proposal.node
        start = history.last(proposal.index, ev.LeaderStart, node=leader, key=key)
        if start is None or index_of(history.following(start, ev.LogAppend, key=key)) < proposal.index:
            continue
        compactions = history.earlier(proposal.index, ev.LogCompacted, node=leader, key=key)
        removed = {offset for compaction in compactions if name_of(compaction) == name for offset in compaction.removed}
        for member in proposal.isr:
            if member == leader or not (last := history.last(proposal.index, ev.LogAppend, node=member, key=key)):
                continue
            if (lacking := range(last.base_offset + len(last.records), start.end_offset)) and removed >= {*lacking}:
                end = history.following(last, ev.LogAppend, key=key)
                yield Sign(
                    proposal, "COMPACTED-TAIL", name, DamageKind.CANDIDATE, time_of(end), member, offsets=lacking
                )


@finds("MOVED-IN-SNAPSHOT")
def _replicas_moved_in_snapshots(history: History) -> Iterator[Sign]:
    for update, before, after in history.changes():
        for node in sorted({*before.replicas} - {*after.replicas}):
            for jump in history.later(update.event.index, ev.RaftLogStart, node=node):
                last = history.last(jump.index, ev.RaftAppend, ev.MetadataApplied, node=node)
                if last is not None and _end_offset(last) < _end_offset(update.event) <= jump.log_start_offset:
                    stop = history.following(last, ev.NodeStopped)
                    if jump.index < index_of(stop):
                        yield Sign(jump, "MOVED-IN-SNAPSHOT", update.key, until_us=time_of(stop), node=node)


def _end_offset(batch: Event) -> int:
    assert isinstance(batch, ev.RaftAppend | ev.MetadataApplied)
    return batch.end_offset


@finds("ERASED-CHECKPOINTS")
def _shutdowns_without_logs(history: History) -> Iterator[Sign]:
    for stop in history.all(ev.NodeStopped):
        last = history.last(stop.index, ev.NodeStarted, ev.LogOpened, node=stop.node)
        if stop.how == "shutdown" and isinstance(last, ev.NodeStarted):
            for key in dict.fromkeys(raised.key for raised in history.earlier(stop.index, ev.LogStart, node=stop.node)):
                end = history.following(stop, ev.LogStart, key=key)
                yield Sign(stop, "ERASED-CHECKPOINTS", key, until_us=time_of(end), node=stop.node)
