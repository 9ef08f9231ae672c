"""Rebuilds every replica's log and every leader's state from the replicas' own observations.

Example: replica 3 wrote offsets 0 to 9 of orders-0, and a power loss took the offsets from 7 on. Its log now has 0 to
6. The fault is stored with the lost records, because it may explain a later loss, and because it exempts the replica
from some rules for a while.
"""

from typing import Any

from fencepost.checkers.core.observations import (
    METADATA_LOG,
    DiskLost,
    IsrChange,
    LogPosition,
    ReplicaEvent,
    records_of,
)
from fencepost.checkers.state.bounced_brokers import BouncedBrokers
from fencepost.checkers.state.loss_causes import AdminRequests, LossCauses
from fencepost.checkers.state.metadata_view import MetadataView, identity
from fencepost.checkers.state.partition_ledger import LeaderView, PartitionLedger
from fencepost.checkers.state.replica_logs import DiskFault, LogEntry, ReplicaLog
from fencepost.histories.event import Event


class ContradictoryHistoryError(ValueError):
    """An observation of a log contradicts the earlier observations of that log."""


class ReplicaState:
    """The replicas' logs and the leaders of each partition.

    view: the committed metadata.
    partitions: by name ("orders-0/<topic id>"). named: by key ("orders-0"), for the newest topic with that name.
    bounced_brokers: the disk faults that ZooKeeper-mode controllers noticed. None while a KRaft quorum owns the
    metadata.
    """

    def __init__(self, header: dict[str, Any], view: MetadataView, voters_can_change: bool) -> None:
        voters = len(header.get("voters") or header.get("controllers") or ())
        #: If so, a voter whose disk was replaced no longer votes.
        self._voters_can_change = voters_can_change
        self.view = view
        self.requests = AdminRequests()
        self.causes = LossCauses(self.view, self.requests, voters)
        self.partitions: dict[str, PartitionLedger] = {}
        self.named: dict[str, PartitionLedger] = {}
        #: key -> topic id -> partition
        self._by_key: dict[str | None, dict[str, PartitionLedger]] = {}
        self._hosted: dict[int, dict[str, PartitionLedger]] = {}
        self._incarnations: dict[int, str] = {}
        self._written: dict[tuple[str, str], list[tuple[PartitionLedger, LogEntry]]] = {}
        self._batches: dict[tuple[LogEntry, int, str, int], list[LogEntry]] = {}
        self._last_event: Event | None = None
        self._last_partition: PartitionLedger
        begins_on_zookeeper = header.get("mode") in ("zk", "migration")
        self.bounced_brokers = BouncedBrokers(self.view, self._hosted) if begins_on_zookeeper else None

    def of(self, event: Event) -> PartitionLedger:
        """Return the partition of an observation."""
        if event is not self._last_event:  # many checkers ask about the same event
            try:
                self._last_partition = self._by_key[event.key][event.value["topic_id"]]
            except KeyError:
                self._last_partition = self._partition(event.key or "", ReplicaEvent(event).topic_id)
            self._last_event = event
        return self._last_partition

    def written(self, key: str, record: str) -> list[tuple[PartitionLedger, LogEntry]]:
        """Return every entry that any replica ever wrote for the record, in all partitions with that key.

        The records of a real client's batch are left out.
        """
        return self._written.get((key, record)) or []

    # --- processes and disks --------------------------------------------------------------------------------------

    def _broker_state(self, event: Event) -> None:
        incarnation = (event.value or {}).get("incarnation_id")
        if event.node is not None and incarnation is not None:
            self._incarnations[event.node] = incarnation

    def _node_stopped(self, event: Event) -> None:
        node = node_of(event)
        for partition in self._hosted.get(node, {}).values():
            partition.replica(node).high_watermark = None
            if node in partition.leaders:
                partition.leaders[node].running = False

    def _disk_lost(self, event: Event) -> None:
        node = node_of(event)
        disk = DiskLost(event)
        if event.key == METADATA_LOG and disk.wiped and (disk.damaged or not self._voters_can_change):
            self.causes.note_wiped_voter(node, event)
        partition = self.partitions.get(event.key or "")
        if partition is None:
            return
        log = partition.replica(node)
        listing = [leader for leader in partition.leaders.values() if leader.lists(node)]
        lost = log.cut(disk.from_offset)
        fault = DiskFault(
            node,
            log.end,
            lost,
            self._incarnations.get(node),
            self._is_member(partition, node),
            event.index,
            event.time_us,
        )
        log.faults.append(fault)
        log.outstanding.append(fault)
        if self.bounced_brokers is not None:
            self.bounced_brokers.note_fault(fault)
        for leader in listing:
            leader.exempt[node] = None

    def _is_member(self, partition: PartitionLedger, node: int) -> bool:
        """Whether the node is electable, or in a leader's ISR that the controller may commit at any time."""
        state = self.view.partitions.get(partition.name)
        if state is not None and state.may_elect(node):
            return True
        epoch = -1 if state is None else state.leader_epoch
        return any(leader.epoch >= epoch and leader.lists(node) for leader in partition.leaders.values())

    def roll_back_migration(self) -> BouncedBrokers:
        """After a migration's rollback, pass the outstanding disk faults to the ZooKeeper-mode controllers."""
        self.bounced_brokers = BouncedBrokers(self.view, self._hosted)
        for node, partitions in self._hosted.items():
            for partition in partitions.values():
                for fault in partition.replica(node).outstanding:
                    self.bounced_brokers.note_fault(fault)
        return self.bounced_brokers

    # --- logs -----------------------------------------------------------------------------------------------------

    def _log_opened(self, event: Event) -> None:
        _, log = self._replica(event)
        log.hosted = True
        end = LogPosition(event).end_offset
        if end > log.end:
            raise ContradictoryHistoryError(
                f"replica {event.node} of {event.key} opened a log that ends at {end}, but it wrote only to {log.end}"
            )
        log.cut(end)
        log.high_watermark = event.value.get("high_watermark")

    def _log_append(self, event: Event) -> None:
        (partition, log), value = self._replica(event), event.value
        base, epoch, entries = value["base_offset"], epoch_of(event), log.entries
        if value.get("compacted_by") is not None:
            _skip_compacted(partition, log, base, partition.replica(value["compacted_by"]))
        if base > len(entries):
            raise ContradictoryHistoryError(
                f"replica {event.node} of {event.key} wrote at {base}, but its log ends at {log.end}"
            )
        if base != len(entries):
            log.cut(base)
        last = entries[-1] if entries else partition.root
        if "count" in value:
            entries += self._batch_after(last, epoch, event)
        for record in () if "count" in value else value["records"]:
            known = last.children.get((epoch, record))
            if known is None:
                known = last.child(epoch, record)
                self._written.setdefault((partition.key, record), []).append((partition, known))
            entries.append(known)
            last = known
        if log.outstanding:
            for fault in log.outstanding:
                fault.note_refetched(entries)
            log.outstanding = [fault for fault in log.outstanding if log.end < fault.end]

    def _batch_after(self, last: LogEntry, epoch: int, event: Event) -> list[LogEntry]:
        """Return the entries of a real client's batch. It may be large, so the followers reuse those of the leader."""
        key = (last, epoch, event.value["records"][0], event.value["count"])
        if key not in self._batches:
            self._batches[key] = [last := last.child(epoch, record) for record in records_of(event)]
        return self._batches[key]

    def _log_compacted(self, event: Event) -> None:
        _, log = self._replica(event)
        for offset in event.value["removed"]:
            log.note_absent(offset)

    def _log_truncate(self, event: Event) -> None:
        _, log = self._replica(event)
        log.cut(LogPosition(event).end_offset)

    def _replica_stopped(self, event: Event) -> None:
        partition, log = self._replica(event)
        leader = partition.leaders.get(log.node)
        if leader is not None:
            leader.running = False
        if event.value.get("deleted"):
            log.cut(0)
            log.hosted = False
            log.deleted = True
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

    def _follower_start(self, event: Event) -> None:
        partition, log = self._replica(event)
        partition.leaders.pop(log.node, None)
        log.high_watermark = event.value.get("high_watermark", log.high_watermark)

    def _isr_proposed(self, event: Event) -> None:
        partition = self.of(event)
        leader = partition.leaders.get(node_of(event))
        if leader is not None and leader.epoch == epoch_of(event):
            leader.set_isr(leader.isr, IsrChange(event).maximal_isr)
        if self.bounced_brokers is not None:
            self.bounced_brokers.note_proposal(partition, event)
        _exempt_late_fetchers(partition, event, self.bounced_brokers is not None)

    def _isr_changed(self, event: Event) -> None:
        leader = self.of(event).leaders.get(node_of(event))
        if leader is not None and leader.epoch == epoch_of(event):
            leader.partition_epoch = partition_epoch_of(event)
            change = IsrChange(event)
            leader.set_isr(change.isr, change.maximal_isr)

    # --- lookup ---------------------------------------------------------------------------------------------------

    def _partition(self, key: str, topic_id: str) -> PartitionLedger:
        name = identity(key, topic_id)
        partition = self.partitions.get(name)
        if partition is None:
            partition = self.partitions[name] = self.named[key] = PartitionLedger(key, topic_id, name)
            self._by_key.setdefault(key, {})[topic_id] = partition
        return partition

    def _replica(self, event: Event) -> tuple[PartitionLedger, ReplicaLog]:
        """Return the partition and the log of an observation, and note that its node hosts the partition."""
        partition, node = self.of(event), event.node
        assert node is not None
        if node not in self._hosted:
            self._hosted[node] = {}
        self._hosted[node][partition.name] = partition
        return partition, partition.replicas.get(node) or partition.replica(node)


def node_of(event: Event) -> int:
    """The node that was observed."""
    assert event.node is not None
    return event.node


def epoch_of(event: Event) -> int:
    """Return the leader epoch of an observation. Raises ContradictoryHistoryError if it has none."""
    epoch = (event.epochs or {}).get("leader_epoch")
    if epoch is None:
        raise ContradictoryHistoryError(f"event {event.index} ({event.f}) has no leader_epoch")
    return epoch if type(epoch) is int else int(epoch)


def partition_epoch_of(event: Event) -> int | None:
    """Return the partition epoch of an observation, or None if it has none."""
    return (event.epochs or {}).get("partition_epoch")


def _skip_compacted(partition: PartitionLedger, log: ReplicaLog, end: int, leader: ReplicaLog) -> None:
    """Extend a follower's log up to `end` with the entries that its leader has compacted, as far as there are such."""
    while log.end < end and (skipped := leader.compacted.get(log.end)) is not None:
        log.entries.append((log.entries[-1] if log.entries else partition.root).child(skipped.epoch, skipped.record))
        log.note_absent(skipped.offset)


def _exempt_late_fetchers(partition: PartitionLedger, event: Event, with_zookeeper: bool) -> None:
    """Exempt a replica that a leader proposes because it processed a fetch from before the replica's disk fault.

    In KRaft mode this applies only until the broker registers again. Before that no controller can know of the fault,
    and the registration removes the replica from the ISR (see KAFKA-18106). In ZooKeeper mode the broker epochs of ISR
    members are not checked, so a fetch of the old process looks like one of the new process.
    """
    leader = partition.leaders.get(node_of(event))
    for node in IsrChange(event).isr:
        for fault in partition.replica(node).outstanding:
            if with_zookeeper or fault.isr_at_registration is None:
                fault.exempt_in_committed_isr = True
                if leader is not None:
                    leader.exempt[node] = None
