"""The ledger tracks the committed and the lost records of every partition. All partition rules share it.

A record is *committed* if an acks=all write of it was acknowledged. It is also committed if it is below the high
watermark of the newest elected leader while that leader's ISR has min.insync.replicas members. Example: broker 1 leads
in epoch 3 with the ISR {1, 2} and reports the high watermark 10. Every later leader must have offsets 0 to 9.

A record is *lost* when a leader starts a new epoch without a committed record of an earlier epoch, or when an old
leader acknowledges a record that a newer leader started without. The ledger waits until the controller has reported the
election. Then it finds the cause (`loss_causes`), records the loss once, and no longer requires the record.

A replica's `outstanding` disk faults are those after which its log has not yet grown back to its former end. Such a
replica can be *exempt*: it may lack records although an ISR still lists it. A *bounce* is a restart of a broker, and is
`unseen` if no ZooKeeper-mode controller could notice it. A leader then *resumes* its old epoch, and the offsets that it
has lost form a `Fork`, at which the replicas may differ.

The base class rebuilds each replica's log and each leader's own view. `self.view` is the controller's committed
metadata. A partition's `starts` are its leaders with the logs that they began with; `pending` are those that lack
records and wait for the controller's report. A start `follows` an entry that was written before it, and `holds` one
that is in its log.
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.checkers.core.routing import handles
from fencepost.checkers.policy.causes import LAST_REPLICA, REPLACED_LEADER, Cause
from fencepost.checkers.policy.policy import Finding, Policy
from fencepost.checkers.state.admin_requests import AdminRequests
from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.metadata_view import MetadataView, effective_min_isr
from fencepost.checkers.state.partition_ledger import (
    Acknowledgement,
    CommitMark,
    Fork,
    KnownLoss,
    LeaderStart,
    LeaderView,
    PartitionLedger,
)
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.checkers.state.replica_state import ReplicaState
from fencepost.checkers.state.settings import MIN_ISR, BrokerSettings
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header


class RecordLoss(NamedTuple):
    """Committed records that a leader started without.

    nowhere: those of them that no replica has any more.
    """

    partition: PartitionLedger
    start: LeaderStart
    entries: tuple[LogEntry, ...]
    nowhere: tuple[LogEntry, ...]
    cause: Cause
    committed_by: tuple[int, ...]
    event: Event


class Ledger(ReplicaState):
    """Tracks the committed and the lost records of every partition.

    Takes each event after the metadata view.
    losses: those found since the last `drain`.
    """

    def __init__(
        self,
        header: Header,
        view: MetadataView,
        settings: BrokerSettings,
        policy: Policy,
        voters_can_change: bool,
        requests: AdminRequests,
        events: EventIndex,
    ) -> None:
        super().__init__(header, view, voters_can_change, requests, events)
        self._settings = settings
        self._policy = policy
        self.losses: list[RecordLoss] = []
        self._produces: dict[int, ev.Produce] = {}
        self._was_migrated = False
        self._sees_all_responses = header.is_tapped

    def drain(self) -> list[RecordLoss]:
        """Return and forget the losses that were found since the last call."""
        losses, self.losses = self.losses, []
        return losses

    # --- queries --------------------------------------------------------------------------------------------------

    def is_unsettled(self, partition: PartitionLedger) -> bool:
        """Whether it is too early to compare the controller's committed ISR with the committed records.

        That is so if a running leader knows a newer ISR than the controllers have reported, or if the winner of an
        unclean election has not started yet. (Its missing records are checked when it starts.)
        """
        state = self.view.partitions.get(partition.name)
        if state is None:
            return True
        begun = -1 if partition.newest is None else partition.newest.epoch
        if self.causes.unclean_election(partition, begun, state.leader_epoch) is not None:
            return True
        return any(
            leader.running
            and leader.epoch >= state.leader_epoch
            and (leader.partition_epoch is None or leader.partition_epoch > state.partition_epoch)
            for leader in partition.leaders.values()
        )

    def is_required(self, partition: PartitionLedger, entry: LogEntry, event: Event) -> bool:
        """Whether replicas must still have an entry that was below a high watermark.

        They need not if its loss is already recorded. They also need not if a later leader started without it, and the
        loss is expected or a setting permits it. This call then records that loss.
        """
        if not partition.is_required(entry):
            return False
        state = self.view.partitions.get(partition.name)
        for start in partition.starts:
            if not start.follows(entry) or start.holds(entry):
                continue
            if state is not None and start.epoch > state.leader_epoch:
                return False
            cause = self.causes.find(partition, start, entry)
            if cause.setting is not None or self._policy.tolerates(cause):
                self._record_losses(partition, start, [entry], event)
                return False
        return True

    def is_lost_by_design(self, partition: PartitionLedger, entry: LogEntry, event: Event) -> bool:
        """Whether the entry is lost and the loss is expected. The loss may be recorded by this call."""
        return not self.is_required(partition, entry, event) and bool(
            (loss := partition.loss_of(entry)) is None or loss.excused
        )

    def required_isr_size(self, partition: PartitionLedger, leader: LeaderView) -> int:
        """Return the ISR size that the leader needs to commit records.

        That is min.insync.replicas, capped by the number of replicas. A change of either takes time to reach the
        leader, so the lowest value that it can know counts. The value that the leader itself reports is used if the
        history does not show the setting.
        """
        possible = self._settings.numbers(leader.node, partition.name, MIN_ISR)
        is_known = possible and partition.topic_id in self.view.created
        configured = possible[0] if is_known else leader.min_isr
        state = self.view.partitions.get(partition.name)
        if partition.topic_id in self.view.removed:  # The number of its replicas is no longer known.
            return min(configured, leader.min_isr)
        required = configured if state is None else effective_min_isr(configured, len(state.replicas))
        if state is None or leader.min_isr >= required:
            return required
        return min(required, max(leader.min_isr, self.view.fewest_replicas(partition.name, leader.known_epoch)))

    # --- leaders --------------------------------------------------------------------------------------------------

    @handles()
    def _leader_start(self, event: ev.LeaderStart) -> None:
        partition, log = self._replica(event)
        isr = tuple(event.isr)
        log.high_watermark = event.high_watermark
        # Real leaders do not report their minimum, and the metadata no longer has that of a deleted topic.
        unreported = partition.min_isr if partition.topic_id in self.view.removed else 1
        min_isr = unreported if event.min_isr is None else event.min_isr
        leader = partition.leaders[log.node] = LeaderView(
            node=log.node,
            epoch=event.leader_epoch,
            event=event.index,
            partition_epoch=event.partition_epoch,
            isr=isr,
            maximal=isr,
            min_isr=min_isr,
            high_watermark=event.high_watermark,
        )
        leader.known_epoch = event.partition_epoch
        partition.note_minimum(self.required_isr_size(partition, leader), event)
        self._exempt_members(partition, leader)
        resumed = any(start.epoch == leader.epoch for start in partition.starts)
        missing_in_epoch = _missing_in_epoch(partition, log, leader.epoch) if resumed else frozenset()
        start = LeaderStart(log.node, leader.epoch, tuple(log.entries), event, resumed, missing_in_epoch)
        partition.starts.append(start)
        if resumed and any(fault.unseen is not None for fault in log.outstanding):
            ends = [
                *(replica.end for replica in partition.replicas.values()),
                *(fault.end for fault in log.outstanding),
            ]
            partition.forks.append(Fork(start, range(log.end, max(ends))))
        if partition.newest is None or start.epoch >= partition.newest.epoch:
            partition.newest = start
        if partition.missing_at_start(start):
            partition.pending.append(start)
            self._settle(partition, event)
        self._commit(partition, leader, log, event)

    @handles()
    def _high_watermark(self, event: ev.HighWatermark) -> None:
        partition, log = self._replica(event)
        log.high_watermark = high_watermark = event.high_watermark
        if event.role != "leader":
            return
        leader = partition.leaders.get(log.node)
        if leader is None or leader.epoch != event.leader_epoch:
            return
        leader.high_watermark = high_watermark
        if (min_isr := event.min_isr) is not None:
            leader.min_isr = min_isr
        partition.note_minimum(self.required_isr_size(partition, leader), event)
        isr = leader.isr if (reported := event.isr) is None else tuple(reported)
        maximal = event.maximal_isr
        if isr != leader.isr and sorted(isr) != sorted(leader.isr):
            # The ISR has changed, and this event does not say in which partition epoch.
            leader.partition_epoch = None
        leader.set_isr(isr, leader.maximal if maximal is None else maximal)
        self._commit(partition, leader, log, event)

    def _commit(self, partition: PartitionLedger, leader: LeaderView, log: ReplicaLog, event: Event) -> None:
        """Mark the records below the high watermark as committed, if this is the newest leader and its ISR suffices."""
        state = self.view.partitions.get(partition.name)
        if len(leader.isr) < partition.min_isr:
            return
        if state is not None and leader.epoch < state.leader_epoch:
            return
        if partition.newest is not None and leader.epoch < partition.newest.epoch:
            return
        committed = partition.committed
        end = leader.high_watermark if leader.high_watermark < len(log.entries) else len(log.entries)
        if end <= len(committed) or (committed and not log.holds(committed[-1])):
            return
        committed.extend(log.entries[len(committed) : end])
        partition.marks.append(CommitMark(end, event.index, leader.epoch))
        if partition.acknowledged_only:
            partition.acknowledged_only = [
                entry for entry in partition.acknowledged_only if not partition.is_committed(entry)
            ]

    # --- acknowledgements -----------------------------------------------------------------------------------------

    @handles()
    def _produce_answered(self, event: ev.ProduceAnswered) -> None:
        if event.error is not None or event.acks != ev.ACKS_ALL:
            return
        (partition, log), epoch = self._replica(event), event.leader_epoch
        base, records = event.base_offset, event.records
        if event.duplicate:
            # A real client's retry has another name than the batch in the log.
            if [entry.record for entry in log.entries[base : base + len(records)]] == list(records):
                self._acknowledge(partition, base, records, epoch, event)
            return
        leader = partition.leaders.get(log.node)
        if leader is not None and leader.epoch == epoch and len(leader.isr) < self.required_isr_size(partition, leader):
            partition.below_minimum.update((entry, leader.isr) for entry in log.entries[base : base + len(records)])
        # A real client's batch may be large. If it is committed, its acknowledgement adds nothing to the ledger.
        is_batch = event.count_ is not None
        last = self._find(partition, base + len(records) - 1, records[-1], event.node, epoch) if is_batch else None
        if last is None or not partition.is_committed(last):
            self._acknowledge(partition, base, records, epoch, event)

    @handles()
    def _produce(self, event: ev.Produce) -> None:
        """Record an acknowledgement that a client got. It matters if the leader's response was not observed."""
        if event.type == INVOKE:
            self._produces[event.process] = event
            return
        invocation = self._produces.pop(event.process, None)
        if event.type != OK or invocation is None or invocation.acks != ev.ACKS_ALL or self._sees_all_responses:
            return
        records = invocation.records
        if event.offsets is not None:
            epochs = event.leader_epochs if event.epochs else [0] * len(records)  # real clients get none
            for record, offset, epoch in zip(records, event.offsets, epochs, strict=True):
                self._acknowledge_client([record], offset, epoch, event)
        elif records and event.base_offset is not None:
            self._acknowledge_client(records, event.base_offset, max(event.leader_epoch, 0), event)

    def _acknowledge_client(self, records: Sequence[str], base: int, epoch: int, event: Event) -> None:
        """Record that a client got an acknowledgement for these records, starting at offset `base`."""
        places = self.written(event.key or "", records[0])
        if not places:
            # No replica wrote it. A leader took it for a duplicate.
            if event.key in self.named:
                self._acknowledge(self.named[event.key], base, records, epoch, event)
            return
        # A batch that was retried after its topic was recreated is in both topics. Prefer the one whose leader
        # acknowledged it, and otherwise the newer one.
        there = [found for found, entry in places if entry.offset == base] or [places[-1][0]]
        partition = next((found for found in there if (base, records[0]) in found.acknowledged), there[-1])
        self._acknowledge(partition, base, records, epoch, event)

    def _acknowledge(
        self, partition: PartitionLedger, base: int, records: Sequence[str], epoch: int, event: Event
    ) -> None:
        added = []
        for offset, record in enumerate(records, base):
            if (offset, record) in partition.acknowledged:
                continue
            entry = self._find(partition, offset, record, event.node, epoch)
            partition.acknowledged[(offset, record)] = Acknowledgement(offset, record, epoch, entry, event)
            if entry is not None and not partition.is_committed(entry):
                added.append(entry)
        partition.acknowledged_only.extend(added)
        if added and partition.newest is not None and partition.newest.epoch > epoch:
            self._check_late_acknowledgement(partition, added, epoch, event)

    def _find(
        self, partition: PartitionLedger, offset: int, record: str, node: int | None, epoch: int
    ) -> LogEntry | None:
        """Return the record's entry in the log of the acknowledging leader, or else the entry written last.

        A retry of an idempotent producer may have written the record at the same offset in another epoch, on a leader
        that never acknowledged it. That copy does not count.
        """
        answering = node
        if answering is None:
            answering = next((start.node for start in partition.starts if start.epoch == epoch), None)
        entries = [] if answering is None else partition.replica(answering).entries
        if offset < len(entries) and entries[offset].record == record:
            return entries[offset]
        if node is not None:
            return None
        written = self.written(partition.key, record)
        places = [entry for found, entry in written if found is partition and entry.offset == offset]
        return places[-1] if places else None

    # --- metadata -------------------------------------------------------------------------------------------------

    @handles()
    def _metadata_applied(self, event: ev.MetadataApplied) -> None:
        """Note new registrations, end the exemptions of replicas that cannot be elected, and settle pending losses."""
        was_migrated, self._was_migrated = self._was_migrated, self.view.is_migrated
        changes = self.view.changes
        # Set only at the event in which a KRaft quorum takes over from ZooKeeper.
        handed_over = self.bounced_brokers if self.view.is_migrated else None
        if handed_over is not None:
            self.bounced_brokers = None
        elif was_migrated and not self.view.is_migrated:
            self._roll_back_migration()
        if changes is None:
            return
        for broker in changes.brokers:
            if self.bounced_brokers is not None:
                if broker.after is not None:
                    self.bounced_brokers.note_registration(broker.broker, broker.after.broker_epoch)
            elif broker.is_new_incarnation and broker.after is not None:
                self._registered(broker.broker, broker.after.incarnation, handed_over is not None)
        if handed_over is not None:
            handed_over.hand_over()
        for change in changes.partitions:
            partition = self.partitions.get(change.partition)
            if partition is None:
                continue
            before, after = change.before, change.after
            if before is not None:
                for node in (*before.isr, *before.eligible_leader_replicas):
                    if after is None or not after.may_elect(node):
                        _end_exemption(partition, node)
            if self.bounced_brokers is not None:
                self.bounced_brokers.take_change(change, partition)
            if partition.pending:
                self._settle(partition, event)

    def _registered(self, broker: int, incarnation: str, is_take_over: bool) -> None:
        """Record the ISR that a restarted broker was in when it registered.

        At the takeover of a migration, all of the quorum's registrations arrive at once, including those of dead
        processes. They do not reveal a bounce that the ZooKeeper-mode controllers missed.
        """
        if is_take_over and incarnation != self._incarnations.get(broker):
            return
        for partition in self._hosted.get(broker, {}).values():
            state = self.view.partitions.get(partition.name)
            isr = () if state is None else state.isr
            for fault in partition.replica(broker).faults:
                is_known = not (is_take_over and fault.unseen)
                if fault.isr_at_registration is None and fault.incarnation != incarnation and is_known:
                    fault.isr_at_registration = isr
                    fault.exempt_in_committed_isr = fault.exempt_in_committed_isr and isr == (broker,)

    # --- losses ---------------------------------------------------------------------------------------------------

    def _settle(self, partition: PartitionLedger, event: Event) -> None:
        """Record the losses of the pending leaders whose elections the controller has now reported."""
        state = self.view.partitions.get(partition.name)
        waiting = []
        for start in partition.pending:
            if state is not None and start.epoch > state.leader_epoch:
                waiting.append(start)
                continue
            missing = partition.missing_at_start(start)
            self._record_losses(partition, start, missing, event)
        partition.pending = waiting

    def settle_all(self, event: Event) -> None:
        """At the end of the history, record the losses that still wait for the controller's report."""
        for partition in self.partitions.values():
            for start in partition.pending:
                self._record_losses(partition, start, partition.missing_at_start(start), event)
            partition.pending = []

    def _check_late_acknowledgement(
        self, partition: PartitionLedger, entries: list[LogEntry], epoch: int, event: Event
    ) -> None:
        """Check that newer leaders started with the records that a replaced leader has just acknowledged."""
        for start in partition.starts:
            missing = [entry for entry in entries if epoch < start.epoch and not start.holds(entry)]
            if missing and start not in partition.pending:
                entries = [entry for entry in entries if entry not in missing]
                self._record_losses(partition, start, missing, event)

    def _record_losses(
        self, partition: PartitionLedger, start: LeaderStart, missing: list[LogEntry], event: Event
    ) -> None:
        groups: dict[Cause, list[LogEntry]] = {}
        for entry in missing:
            groups.setdefault(self.causes.find(partition, start, entry), []).append(entry)
        for cause, entries in groups.items():
            nowhere = tuple(entry for entry in entries if not partition.holders(entry))
            committed_by = () if (index := partition.committed_by(entries[0])) is None else (index,)
            self.losses.append(RecordLoss(partition, start, tuple(entries), nowhere, cause, committed_by, event))
        _remember_losses(partition, start, groups, self._policy)
        # A leader that was already replaced takes nothing away: its successor must still have the records.
        lost = [entry for cause, entries in groups.items() if cause.reason != REPLACED_LEADER for entry in entries]
        if lost and (partition.newest is None or start.epoch >= partition.newest.epoch):
            partition.remove_lost(missing)


def _missing_in_epoch(partition: PartitionLedger, log: ReplicaLog, epoch: int) -> frozenset[LogEntry]:
    """Return the epoch's records that this log lacks, and that another replica has or a disk fault took."""
    held = [entry for replica in partition.replicas.values() for entry in replica.entries]
    lost = [entry for fault in log.outstanding for entry in fault.still_lost]
    return frozenset(entry for entry in (*held, *lost) if entry.epoch == epoch and not log.holds(entry))


def _remember_losses(
    partition: PartitionLedger, start: LeaderStart, groups: dict[Cause, list[LogEntry]], policy: Policy
) -> None:
    """Remember losses, so that each is reported once. A loss by design never covers an unexpected one."""
    unexpected = {entry for cause, entries in groups.items() if not policy.tolerates(cause) for entry in entries}
    for cause, entries in groups.items():
        if cause.reason == REPLACED_LEADER:
            continue  # No replica followed this leader, so the next leader must still have the records.
        decision = policy.decide(Finding(cause))
        only: frozenset[LogEntry] | None = None
        if decision.reason == LAST_REPLICA:
            faults = [fault for fault in partition.replica(start.node).faults if fault.was_last_replica]
            only = frozenset(entry for fault in faults for entry in fault.still_lost) - unexpected
        elif len(groups) > 1:
            only = frozenset(entries)
        explanation = f"{decision.before} {cause.explanation}. {decision.after}".strip()
        partition.known_losses.append(KnownLoss(start, only, decision.reason is not None, explanation, cause, entries))


def _end_exemption(partition: PartitionLedger, node: int) -> None:
    """End the exemption of a replica that is no longer electable. It needs all committed records to rejoin."""
    for fault in partition.replica(node).outstanding:
        fault.exempt_in_committed_isr = False
