"""Rebuilds every replica's log and every leader's state from the replicas' own observations.

Example: replica 3 wrote offsets 0 to 9 of orders-0, and a power loss took the offsets from 7 on. Its log now has 0 to
6. The fault is stored with the lost records, because it may explain a later loss, and because it exempts the replica
from some rules for a while.

This module only keeps state; the rules about replication and lost records read it. A partition's records form a tree of
`LogEntry` objects below its `root`, and each log is a path in it, so equal logs share their entries. `log.cut(n)`
truncates to offset n. A disk fault is `outstanding` until the log has grown back to its former end. An exempt replica
may lack records although an ISR lists it: a leader's ISR (`leader.exempt`) or the controller's
(`exempt_in_committed_isr`).
"""

from dataclasses import replace
from typing import Any

from fencepost.checkers.core.observations import METADATA_LOG, NEVER
from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.state.admin_requests import AdminRequests
from fencepost.checkers.state.bounced_brokers import BouncedBrokers
from fencepost.checkers.state.choices import Choices
from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.loss_causes import LossCauses
from fencepost.checkers.state.metadata_view import MetadataView, identity
from fencepost.checkers.state.partition_ledger import LeaderView, PartitionLedger, RemoteCopy
from fencepost.checkers.state.preconditions import Preconditions
from fencepost.checkers.state.replica_logs import NOTHING_DURABLE, DiskFault, LogCopy, LogEntry, ReplicaLog
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.record_keys import record_key


class ContradictoryHistoryError(ValueError):
    """An observation of a log contradicts the earlier observations of that log."""


class ReplicaState(EventRouter):
    """The replicas' logs and the leaders of each partition.

    view: the committed metadata.
    partitions: by name ("orders-0/<topic id>").
    named: by key ("orders-0"), for the newest topic with that name.
    bounced_brokers: the disk faults that ZooKeeper-mode controllers noticed. None while a KRaft quorum owns the
        metadata.
    """

    def __init__(
        self,
        header: Header,
        view: MetadataView,
        voters_can_change: bool,
        requests: AdminRequests | None = None,
        events: EventIndex | None = None,
    ) -> None:
        voters = len(header.voters or header.controllers)
        #: If so, a voter whose disk was replaced no longer votes.
        self._voters_can_change = voters_can_change
        self.view = view
        self.requests = requests or AdminRequests(header, view)
        self.choices = Choices(header)
        self.preconditions = Preconditions(header, events or EventIndex(), view)
        self.causes = LossCauses(self.view, self.requests, self.choices, voters, self.preconditions)
        self.partitions: dict[str, PartitionLedger] = {}
        self.named: dict[str, PartitionLedger] = {}
        #: (a partition's name, offset) -> the index of the event in which a replica first compacted that record away
        self.compacted: dict[tuple[str, int], int] = {}
        self._by_key: dict[tuple[str, str], PartitionLedger] = {}
        #: broker -> its partitions by name
        self._hosted: dict[int, dict[str, PartitionLedger]] = {}
        self._incarnations: dict[int, str] = {}
        self._zookeeper_epochs: dict[int, int] = {}
        #: (key of a partition, record) -> where it was written
        self._written: dict[tuple[str, str], list[tuple[PartitionLedger, LogEntry]]] = {}
        #: (entry before, leader epoch, first record, number of records) -> the entries of a real client's batch
        self._batches: dict[tuple[LogEntry, int, str, int], list[LogEntry]] = {}
        #: node -> its logs in the last backup of its disk, by the partition's name
        self._backups: dict[int, dict[str, ReplicaLog]] = {}
        #: Release 0.5.0 did not record what a procedure restored.
        self._hides_restores = bool(header.steps) and not header.offers(ev.DiskRestored.F)
        self._brokers_only = set(header.brokers).difference(header.controllers)
        self._last_event: Event | None = None
        self._last_partition: PartitionLedger
        begins_on_zookeeper = header.mode in ("zk", "migration")
        self.bounced_brokers = BouncedBrokers(self.view, self._hosted) if begins_on_zookeeper else None

    def of(self, event: Any) -> PartitionLedger:
        """Return the partition of an observation that has a `topic_id`."""
        if event is not self._last_event:  # many checkers ask about the same event
            self._last_partition = self._by_key.get(name := (event.key, event.topic_id)) or self.partition(*name)
            self._last_event = event
        return self._last_partition

    def written(self, key: str, record: str) -> list[tuple[PartitionLedger, LogEntry]]:
        """Return every entry that any replica ever wrote for the record, in all partitions with that key.

        The records of a real client's batch are left out.
        """
        return self._written.get((key, record)) or []

    def is_compacted(self, key: str, record: str, before: int = NEVER) -> bool:
        """Whether a replica has compacted away a committed record with a workload's key, before an event's index.

        `CompactedTopics` checks what readers then see.
        """
        places = self.written(key, record) if record_key(record) else ()
        committed = ((log.name, entry.offset) for log, entry in places if log.is_committed(entry))
        return any(self.compacted.get(place, NEVER) < before for place in committed)

    def is_offset_compacted(self, key: str, offset: int, before: int) -> bool:
        """Like `is_compacted`, for the committed record at an offset of the newest partition with this key."""
        partition = self.named.get(key)
        if partition is None or self.compacted.get((partition.name, offset), NEVER) >= before:
            return False
        return any(entry.offset == offset and record_key(entry.record) for entry in partition.committed)

    # --- processes and disks --------------------------------------------------------------------------------------

    @handles()
    def _broker_state(self, event: ev.BrokerState) -> None:
        self._incarnations[event.node] = event.incarnation_id

    @handles()
    def _broker_registered(self, event: ev.BrokerRegistered) -> None:
        self._zookeeper_epochs[event.node] = event.broker_epoch

    @handles()
    def _node_stopped(self, event: ev.NodeStopped) -> None:
        node = event.node
        for partition in self._hosted.get(node, {}).values():
            partition.replica(node).high_watermark = None
            if node in partition.leaders:
                partition.leaders[node].running = False

    @handles()
    def _disk_lost(self, event: ev.DiskLost) -> None:
        node = event.node
        is_of_voter = event.key == METADATA_LOG and node not in self._brokers_only
        if is_of_voter and event.wiped and (event.damaged or not self._voters_can_change):
            self.causes.note_wiped_voter(node, event)
        partition = self.partitions.get(event.key)
        if partition is None:
            return
        log = partition.replica(node)
        listing = [leader for leader in partition.leaders.values() if leader.lists(node)]
        durable = NOTHING_DURABLE if event.wiped or event.damaged else log.durable
        log.start_before_damage = max(log.start, log.start_before_damage) if event.damaged else 0
        lost = tuple(log.cut(event.from_offset))
        is_member = self._is_member(partition, node)
        incarnation = self._incarnations.get(node)
        fault = DiskFault(
            node=node,
            from_offset=log.end,
            entries=lost,
            incarnation=incarnation,
            event=event.index,
            time_us=event.time_us,
            was_in_isr=is_member,
            exempt_in_committed_isr=is_member,
            durable=durable,
            zookeeper_epoch=self._zookeeper_epochs.get(node, -1),
        )
        log.faults.append(fault)
        log.outstanding.append(fault)
        if self.bounced_brokers is not None:
            self.bounced_brokers.note_fault(fault)
        for leader in listing:
            leader.exempt[node] = None

    @handles()
    def _disk_copied(self, event: ev.DiskCopied) -> None:
        logs = {name: partition.replica(event.node) for name, partition in self._hosted.get(event.node, {}).items()}
        self._backups[event.node] = {
            name: replace(log, entries=list(log.entries), absent=set(log.absent)) for name, log in logs.items()
        }

    @handles()
    def _disk_restored(self, event: ev.DiskRestored) -> None:
        for name, backup in self._backups.get(event.source, {}).items():
            if name in event.files:
                log = self.partitions[name].replica(event.node)
                log.cut(0)
                log.entries += backup.entries
                log.start, log.local_start = backup.start, backup.local_start
                for offset in sorted(backup.absent):
                    log.note_absent(offset)
                _note_refetched(log)

    def _is_member(self, partition: PartitionLedger, node: int) -> bool:
        """Whether the node is electable, or in a leader's ISR that the controller may commit at any time."""
        state = self.view.partitions.get(partition.name)
        if state is not None and state.may_elect(node):
            return True
        epoch = -1 if state is None else state.leader_epoch
        return any(leader.epoch >= epoch and leader.lists(node) for leader in partition.leaders.values())

    def _roll_back_migration(self) -> None:
        """After a migration's rollback, pass the outstanding disk faults to the ZooKeeper-mode controllers."""
        self.bounced_brokers = BouncedBrokers(self.view, self._hosted)
        for node, partitions in self._hosted.items():
            for partition in partitions.values():
                for fault in partition.replica(node).outstanding:
                    self.bounced_brokers.note_fault_before_rollback(fault)

    @handles()
    def _broker_list(self, event: ev.BrokerList) -> None:
        if self.bounced_brokers is not None:
            self.bounced_brokers.take_list(event)

    # --- logs -----------------------------------------------------------------------------------------------------

    @handles()
    def _log_opened(self, event: ev.LogOpened) -> None:
        partition, log = self._replica(event)
        log.hosted = True
        if not _resume_other_copy(log, event.end_offset) and log.entries and not event.end_offset:
            log.switch_to(LogCopy())  # The former files may still be in a log directory that has failed.
        if self._hides_restores and not log.entries:
            former = (fault.entries for fault in reversed(log.faults) if fault.from_offset == 0)
            log.entries += next((entries for entries in former if len(entries) >= event.end_offset), ())[
                : event.end_offset
            ]
            _note_refetched(log)
        if log.end < event.end_offset == event.log_start_offset <= log.start_before_damage:
            # The corrupt batch began below the checkpointed start. The log starts over there (LogLoader.recoverLog).
            log.cut(0)
            _skip_removed(partition, log, event.log_start_offset, log)
            log.start = log.start_before_damage
        log.start_before_damage = 0
        while log.end < event.end_offset == event.log_start_offset:  # OnlyExpiredPrefixDeleted reports this start
            log.entries.append((log.entries[-1] if log.entries else partition.root).child(-1, "(skipped)"))
        if event.end_offset > log.end:
            opened = f"replica {event.node} of {event.key} opened a log that ends at {event.end_offset}"
            raise ContradictoryHistoryError(f"{opened}, but it wrote only to {log.end}")
        log.cut(event.end_offset)
        log.former_start, log.start = log.start, event.log_start_offset if log.entries else 0
        log.high_watermark = event.high_watermark

    @handles()
    def _log_append(self, event: ev.LogAppend) -> None:
        partition, log = self._replica(event)
        base, epoch, entries = event.base_offset, event.leader_epoch, log.entries
        if base > len(entries):
            _resume_other_copy(log, base)
        # A follower jumps over the offsets that its leader (`compacted_by`) has removed.
        if base > len(entries) and event.compacted_by is not None:
            leader = partition.replica(event.compacted_by)
            if base <= min(leader.start, leader.end):  # The follower deletes all that it had, as in `_log_start`.
                entries[:] = leader.entries[: len(entries)]
            _skip_removed(partition, log, base, leader)
        if base > len(entries):
            wrote = f"replica {event.node} of {event.key} wrote at {base}"
            raise ContradictoryHistoryError(f"{wrote}, but its log ends at {log.end}")
        if base != len(entries):
            log.cut(base)
        last = entries[-1] if entries else partition.root
        # Only a real client's batch has a count. Other appends list each record.
        count = event.count_
        if count is not None:
            entries += self._batch_after(last, count, event)
        else:
            for record in event.records_:
                known = last.children.get((epoch, record))
                if known is None:
                    known = last.child(epoch, record)
                    self._written.setdefault((partition.key, record), []).append((partition, known))
                entries.append(known)
                last = known
        if log.outstanding:
            _note_refetched(log)

    def _batch_after(self, last: LogEntry, count: int, event: ev.LogAppend) -> list[LogEntry]:
        """Return the entries of a real client's batch. It may be large, so the followers reuse those of the leader."""
        epoch = event.leader_epoch
        key = (last, epoch, event.records_[0], count)
        if key not in self._batches:
            self._batches[key] = [last := last.child(epoch, record) for record in event.records]
        return self._batches[key]

    @handles()
    def _note_fault(self, fault: ev.Injected) -> None:
        self.causes.note_fault(fault)

    @handles()
    def _note_process(self, event: ev.BrokerState | ev.NodeStopped) -> None:
        self.causes.note_process(event)

    @handles()
    def _log_compacted(self, event: ev.LogCompacted) -> None:
        partition, log = self._replica(event)
        for offset in event.removed:
            log.note_absent(offset)
            self.compacted.setdefault((partition.name, offset), event.index)

    @handles()
    def _log_start(self, event: ev.LogStart) -> None:
        partition, log = self._replica(event)
        log.delete_before(event.log_start_offset)
        # A leader forgets the epochs below its log start offset, so it cannot tell a follower that ends there of a
        # divergence. That follower deletes all that differs, and goes on from the leader's log.
        if partition.newest is not None and log.node not in partition.leaders:
            leader = partition.replica(partition.newest.node)
            if log.end == log.start <= min(leader.start, leader.end):
                log.entries[:] = leader.entries[: log.end]
        partition.note_expiry(event)

    @handles()
    def _log_reset(self, event: ev.LogReset) -> None:
        partition, log = self._replica(event)
        log.cut(0)
        if event.segment is None:
            _skip_removed(partition, log, event.log_start_offset, partition.replica(event.leader))
        else:
            copy = partition.copies[event.segment]
            log.entries += copy.entries[: event.local_start_offset]
            log.local_start = log.end
            for offset in sorted(copy.absent):
                log.note_absent(offset)
        log.delete_before(min(log.end, event.log_start_offset))
        _note_refetched(log)

    @handles()
    def _local_log_start(self, event: ev.LocalLogStart) -> None:
        _, log = self._replica(event)
        log.local_start = event.local_start_offset

    @handles()
    def _segment_copying(self, event: ev.SegmentCopying) -> None:
        partition, log = self._replica(event)
        partition.copies[event.segment] = RemoteCopy(event, log.entries[: event.end_offset], frozenset(log.absent))

    @handles()
    def _store_changed(self, event: ev.SegmentStored | ev.SegmentDeleted) -> None:
        self.of(event).copies[event.segment].is_stored = isinstance(event, ev.SegmentStored)

    @handles()
    def _log_truncate(self, event: ev.LogTruncate) -> None:
        _, log = self._replica(event)
        log.cut(event.end_offset)

    @handles()
    def _replica_stopped(self, event: ev.ReplicaStopped) -> None:
        partition, log = self._replica(event)
        leader = partition.leaders.get(log.node)
        if leader is not None:
            leader.running = False
        if event.deleted:
            log.cut(0)
            log.hosted = False
            log.deleted = True
            log.other_copy = None
            log.high_watermark = None
            log.outstanding = []

    # --- leaders ------------------------------------------------------------------------------------------------------

    def _exempt_members(self, partition: PartitionLedger, leader: LeaderView) -> None:
        """Exempt the members of a new leader's ISR that had a disk fault, in the ISR or after they had left it."""
        state = self.view.partitions.get(partition.name)
        is_behind = state is None or leader.partition_epoch is None or leader.partition_epoch < state.partition_epoch
        for node in leader.isr:
            if any(
                is_behind or fault.was_in_isr or fault.exempt_in_committed_isr
                for fault in partition.replica(node).outstanding
            ):
                leader.exempt[node] = None

    @handles()
    def _follower_start(self, event: ev.FollowerStart) -> None:
        partition, log = self._replica(event)
        partition.leaders.pop(log.node, None)
        log.high_watermark = event.high_watermark

    @handles()
    def _isr_proposed(self, event: ev.IsrProposed) -> None:
        partition = self.of(event)
        leader = partition.leaders.get(event.node)
        if leader is not None and leader.epoch == event.leader_epoch:
            leader.set_isr(leader.isr, event.maximal_isr)
        if self.bounced_brokers is not None:
            self.bounced_brokers.note_proposal(partition, event)
        _exempt_late_fetchers(partition, event, self.bounced_brokers is not None)

    @handles()
    def _isr_changed(self, event: ev.IsrChanged) -> None:
        leader = self.of(event).leaders.get(event.node)
        if leader is not None and leader.epoch == event.leader_epoch:
            leader.partition_epoch = leader.known_epoch = event.partition_epoch
            leader.set_isr(event.isr, event.maximal_isr)

    # --- lookup ---------------------------------------------------------------------------------------------------

    def partition(self, key: str, topic_id: str) -> PartitionLedger:
        """Return a partition, which is created if nothing was observed of it yet."""
        name = identity(key, topic_id)
        if name not in self.partitions:
            self.partitions[name] = self.named[key] = self._by_key[key, topic_id] = PartitionLedger(key, topic_id, name)
        return self.partitions[name]

    def _replica(self, event: ev.ReplicaEvent) -> tuple[PartitionLedger, ReplicaLog]:
        """Return the partition and the log of an observation, and note that its node hosts the partition."""
        partition, node = self.of(event), event.node
        if node not in self._hosted:
            self._hosted[node] = {}
        self._hosted[node][partition.name] = partition
        return partition, partition.replicas.get(node) or partition.replica(node)


def _resume_other_copy(log: ReplicaLog, end_offset: int) -> bool:
    """Switch to a replica's other copy if that copy ends at `end_offset`, and the current one does not.

    Returns whether it has switched.
    """
    copy = log.other_copy
    if copy is None or not len(copy.entries) == end_offset != log.end:
        return False
    log.switch_to(copy)
    return True


def _note_refetched(log: ReplicaLog) -> None:
    """Note what the log has got back of the entries that its disk faults took."""
    for fault in log.outstanding:
        fault.note_refetched(log.entries)
    log.outstanding = [fault for fault in log.outstanding if log.end < fault.end]


def _skip_removed(partition: PartitionLedger, log: ReplicaLog, end: int, leader: ReplicaLog) -> None:
    """Fill the gap in a follower's log up to `end`, where its leader has removed the records.

    The follower never fetches those records. They are added and marked as absent, so that the two logs still compare as
    equal. This stops at the first offset that the leader has not removed.
    """
    while log.end < end and (skipped := leader.removed.get(log.end)) is not None:
        log.entries.append((log.entries[-1] if log.entries else partition.root).child(skipped.epoch, skipped.record))
        log.note_absent(skipped.offset)


def _exempt_late_fetchers(partition: PartitionLedger, event: ev.IsrProposed, with_zookeeper: bool) -> None:
    """Exempt a replica that a leader proposes because it processed a fetch from before the replica's disk fault.

    In KRaft mode this applies only until the broker registers again. Before that no controller can know of the fault,
    and the registration removes the replica from the ISR (see KAFKA-18106). In ZooKeeper mode the broker epochs of ISR
    members are not checked, so a fetch of the old process looks like one of the new process.
    """
    leader = partition.leaders.get(event.node)
    for node in event.isr:
        for fault in partition.replica(node).outstanding:
            if with_zookeeper or fault.isr_at_registration is None:
                fault.exempt_in_committed_isr = True
                if leader is not None:
                    leader.exempt[node] = None
