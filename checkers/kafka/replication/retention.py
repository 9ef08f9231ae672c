"""Checks what replicas delete from the start of their logs, and what comes of it.

Two events delete records. In a `LogStart`, a replica raises its log start offset, and says `why`. In a `LogReset`, a
follower discards its whole log and begins again at its leader's start. Both are compared with the checkers' own copy of
that log (`ReplicaLog`).

*OnlyExpiredPrefixDeleted.* Example: orders has retention.ms=5000. Broker 2 deletes one segment too many, whose newest
record is 3 s old.

*OnlyExpiredPrefixDeleted.* The settings that have reached this broker count, in Kafka's order of precedence. A
DeleteRecords explains a deletion only while one of its attempts is open. A real client's DeleteRecords and the fault
`retention` may delete any record below the high watermark. Of a tiered log, each record of both tiers counts once.

*OnlyExpiredPrefixDeleted.* Ages and sizes come from the leaders' appends, and from the clock faults of the two brokers
involved. The history has neither for a real client's batch. Its deletion is a violation if the broker's own figures
forbid it, and otherwise counts as not checked.

*OnlyExpiredPrefixDeleted.* Whole Kafka gives no reason for a deletion. Another replica's earlier deletion, a
DeleteRecords, or the timestamps or the sizes of the batches in its files must permit it. A replaced value counts until
the change has had 2.4 s without a disturbance to reach the broker. Its high watermark is not known there.

*DeletedRecordsStayDeleted.* Example: a client deletes the first 60 records, the broker restarts, and consumers read
them again. After a crash that is no violation, because Kafka checkpoints the log start offset only periodically. On
whole Kafka, the final read shows the log start offset of the last leader.

*NoOffsetReused.* Example: retention empties a log that ends at offset 40, and the next record gets offset 0.

*FollowerBehindStartReturns.* Example: broker 3 comes back with a log that ends at 10, and its leader's starts at 25. It
asks for offset 10 again and again. IsrBoundedTime checks that it also rejoins the ISR.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Offsets, Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.late_effects import LateEffects, Unanswered
from fencepost.checkers.state.partition_ledger import LeaderView, PartitionLedger
from fencepost.checkers.state.replica_logs import ReplicaLog
from fencepost.checkers.state.settings import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_TIME, BrokerSettings
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.topic_lives import requests_in
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.fault_traits import FAILS_IO, Trait, has_trait
from fencepost.histories.group_partitions import SHARE_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import index_of, topic_of
from fencepost.histories.text.durations import seconds

ONLY_EXPIRED = Rule(
    "OnlyExpiredPrefixDeleted",
    "A replica deletes only the start of its log, below its high watermark, and only as time, size, a request or its "
    "leader allows.",
    "UnifiedLog",
    assumes=(),
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)
DELETED = Rule(
    "RecordDeletionTakesEffect",
    "DeleteRecords succeeds only when the low watermark has reached its offset.",
    "KIP-107",
    layer=Layer.REPLICATION,
)
STAY_DELETED = Rule(
    "DeletedRecordsStayDeleted",
    "A replica keeps its log start offset over a clean shutdown.",
    "LogManager",
    assumes=(),
    layer=Layer.REPLICATION,
)
NO_REUSE = Rule(
    "NoOffsetReused",
    "A deletion does not move a log's end, and no later record gets an offset below the log's start.",
    "UnifiedLog",
    assumes=(),
    layer=Layer.REPLICATION,
)
RETURNS = Rule(
    "FollowerBehindStartReturns",
    "A follower whose log ends below its leader's log start offset begins again there.",
    "AbstractFetcherThread",
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)

#: How long a real broker may take from its decision to the removal of a segment, with a slow disk.
_DELETION_US = 10_000_000
#: With these faults, a clean shutdown may leave no checkpoint.
_OF_DISKS = FAILS_IO | Trait.FAILS_LOG_DIRECTORY | Trait.WIPES_DISK


class Retention(BaseChecker):
    """Checks each deletion from the start of a log against the reason that the broker gives for it."""

    name = "retention"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (ONLY_EXPIRED, DELETED, STAY_DELETED, NO_REUSE, RETURNS)
    tapped_rules = partial_rules = (ONLY_EXPIRED, STAY_DELETED)
    other_claims = MappingProxyType({RETURNS: ClaimKind.RECOVERY})
    due = MappingProxyType(
        {ONLY_EXPIRED: ev.LogStart, NO_REUSE: ev.LogStart, RETURNS: ev.LogReset, DELETED: ev.DeleteRecords}
    )
    needs = frozenset({ev.LogStart.F, ev.LogReset.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The deletions by time or size of a history without `settings-received`. They are checked at the end,
        #: because a broker can use a setting before a controller has reported it.
        self._deletions: list[tuple[ev.LogStart, int | None]] = []
        #: Whole Kafka's deletions that only a replaced value permits, with the change's time and the objection.
        self._outdated: list[tuple[ev.LogStart, int, str]] = []
        #: The deletions that are blamed on the fault `retention`, whose own event follows them.
        self._by_fault: list[ev.LogStart] = []
        self._late_deletions = LateEffects()
        #: log -> its last deletion, unless the log has been cut below that since
        self._last: dict[ReplicaLog, ev.LogStart | ev.LogReset] = {}

    @property
    def has_pending_checks(self) -> bool:
        return bool(self._deletions or self._by_fault or self._outdated)

    def _log(self, event: ev.ReplicaEvent) -> ReplicaLog:
        return self.state.ledger.of(event).replica(event.node)

    def _deletions_of(self, node: int, key: str, before: int) -> Iterator[ev.LogStart | ev.LogReset]:
        yield from self.state.timeline.earlier(before, ev.LogStart, node=node, key=key)
        yield from self.state.timeline.earlier(before, ev.LogReset, node=node, key=key)

    # --- what is deleted ----------------------------------------------------------------------------------------------

    @handles()
    def _on_deletion(self, event: ev.LogStart) -> None:
        log = self._log(event)
        self.compared(ONLY_EXPIRED)
        if self.header.is_tapped:
            self._check_any_reason(event)
            return
        self._last[log] = event
        self.compared(NO_REUSE)
        if event.end_offset != log.end:
            self._report(NO_REUSE, event, f"its log then ended at {event.end_offset}, and not at {log.end} as before")
        high_watermark = event.high_watermark if log.high_watermark is None else log.high_watermark
        if event.log_start_offset > high_watermark:
            self._report(ONLY_EXPIRED, event, f"its high watermark was only {high_watermark}")
        elif event.why == "leader":
            followed = self.state.timeline.last(event.index, ev.FollowerStart, node=event.node, key=event.key)
            self._check_leaders_start(event, -1 if followed is None else followed.leader)
        elif event.why in ("time", "size") and self.state.settings.has_receipts:
            self._check_setting(event, self._measure(event))
        elif event.why in ("time", "size"):
            self._deletions.append((event, self._measure(event)))
        elif event.why == "fault":
            self._by_fault.append(event)
        elif event.why == "request" and not self._is_requested(event, high_watermark):
            self._report(ONLY_EXPIRED, event, "no client had asked for that offset")
        elif event.why == "remote" and not self.header.has_simulated_store:
            self._report(ONLY_EXPIRED, event, "the cluster has no tiered storage")
        elif event.why == "pruning" and not self._is_pruned(event):
            self._report(ONLY_EXPIRED, event, "only a share coordinator prunes its log, below what it still needs")
        elif event.why not in ("request", "remote", "pruning"):
            self._report(ONLY_EXPIRED, event, f"its reason ({event.why}) permits no deletion")

    def _check_any_reason(self, event: ev.LogStart) -> None:
        """Check a deletion that does not say why it was made."""
        first = self.state.ledger.of(event).expiry_of(event.log_start_offset - 1)
        if first is not event or self._may_be_requested(event):
            return
        # What a share coordinator still needs of its log is in records that the history does not decode.
        if event.batch_age_us is None or topic_of(event.key) == SHARE_TOPIC:
            self.withdraw(ONLY_EXPIRED, NOT_OBSERVED)
            return
        # Retention reads the clock before it deletes, and a clock fault can end in between.
        ahead_us = self.state.clocks.offsets(event.node, event.time_us - _DELETION_US, event.time_us).highest_us
        settings, age_us = self.state.settings, event.batch_age_us + ahead_us
        if objections := self._objections(event, age_us, settings):
            self._report(ONLY_EXPIRED, event, objections)
        elif objections := self._objections(event, age_us, settings.caught_up()):
            changed = settings.last_change(event.node, self.state.ledger.of(event).name)
            commits = self.state.timeline.earlier(changed + 1, ev.MetadataApplied)
            self._outdated.append((event, next(commits, event).time_us, objections))

    def _objections(self, event: ev.LogStart, age_us: int, settings: BrokerSettings) -> str | None:
        """Return why neither the age nor the size permits a deletion, or None."""
        by_time = self._objection(event, age_us, settings, is_by_size=False)
        by_size = self._objection(event, event.file_bytes, settings, is_by_size=True)
        if not (by_time and by_size):
            return None
        return "; ".join(dict.fromkeys(("no client had asked for that offset", by_time, by_size)))

    def _check_outdated(self, event: ev.LogStart, changed_us: int, objections: str) -> None:
        """Report a deletion by a replaced value, unless the change may not have reached the broker yet."""
        disturbances = self.state.disturbances
        known_us = event.time_us - self.state.limits.spread_us
        for span in reversed(disturbances.of_copies([event.node])):
            if span.from_us <= event.time_us and known_us <= span.until_us:
                known_us = min(known_us, span.from_us - self.state.limits.spread_us)
        if changed_us < known_us:
            self._report(ONLY_EXPIRED, event, f"{objections} (the settings last changed at {seconds(changed_us)})")

    def _may_be_requested(self, event: ev.LogStart) -> bool:
        """Whether a DeleteRecords can have reached this log. The history may show its effect much later."""
        created = self.state.metadata.created.get(event.topic_id, 0)
        for request in requests_in(self.state.timeline, ev.DeleteRecords, event.key):
            assert isinstance(request.asked, ev.DeleteRecords)
            offset = request.asked.offset
            if offset < 0:  # It asks for the high watermark.
                appends = self.state.timeline.earlier(request.last_effect, ev.LogAppend, key=event.key)
                offset = max((append.base_offset + len(append.records) for append in appends), default=0)
            if created < request.last_effect and event.log_start_offset <= offset:
                return True
        return False

    def _is_pruned(self, event: ev.LogStart) -> bool:
        """Whether the share coordinator has announced that it no longer needs the deleted records.

        ShareStatePruned checks what the coordinator says that it needs.
        """
        plans = self.state.timeline.all(ev.ShareStatesPruning, node=event.node, key=event.key)
        return any(plan.needed_offset >= event.log_start_offset for plan in plans)

    def _check_fault(self, event: ev.LogStart) -> None:
        faults = (fault for fault in self.state.timeline.faults if fault.time_us == event.time_us)
        if all(fault.log_starts.get(event.key, 0) < event.log_start_offset for fault in faults):
            self._report(ONLY_EXPIRED, event, "no fault had asked for that offset")

    def _is_requested(self, event: ev.LogStart, high_watermark: int) -> bool:
        operations = self.state.timeline.all(ev.DeleteRecords, key=event.key)
        if not operations and not (self.header.scheduled_operations or self.header.has_final_reads):
            return True  # A real client's DeleteRecords is not in the history.
        fitting = [
            operation
            for operation in operations
            if event.log_start_offset == (high_watermark if operation.offset < 0 else operation.offset)
        ]
        if 2 * sum(each.type == INVOKE for each in fitting) > len(fitting):
            return True  # One of them is still open.
        unanswered = [Unanswered(each.index, each.open_attempts) for each in fitting if each.type != INVOKE]
        return self._late_deletions.explain(unanswered, event.key, event.index) is not None

    @handles(OK)
    def _on_acknowledged(self, event: ev.DeleteRecords) -> None:
        self.compared(DELETED)
        starts = (raised.log_start_offset for raised in self.state.timeline.all(ev.LogStart, key=event.key))
        highest = max(starts, default=0)
        words = f"At {seconds(event.time_us)} the deletion of {event.key} below offset {event.offset} succeeded"
        if (start := min(event.low_watermark, highest)) < event.offset:
            self.report(DELETED, f"{words}, but a live replica's log still started at {start}", event)
        elif event.low_watermark > highest and self.header.shows_server_state:
            self.report(DELETED, f"{words} with the log start {event.low_watermark}, which no replica had", event)

    @handles()
    def _on_reset(self, event: ev.LogReset) -> None:
        if self.header.is_tapped:  # Its recovery may begin at a start offset that only a checkpoint has.
            self.skip(ONLY_EXPIRED, NOT_OBSERVED)
            return
        self._last[self._log(event)] = event
        self.compared(ONLY_EXPIRED)
        self.compared(RETURNS)
        if event.old_end_offset > event.end_offset:
            self._report(ONLY_EXPIRED, event, f"it also discarded the records up to offset {event.old_end_offset}")
        elif event.log_start_offset:
            self._check_leaders_start(event, event.leader)

    def _check_leaders_start(self, event: ev.LogStart | ev.LogReset, leader: int) -> None:
        starts = self._deletions_of(leader, event.key, event.index)
        if not any(
            start.topic_id == event.topic_id and start.log_start_offset >= event.log_start_offset for start in starts
        ):
            self._report(ONLY_EXPIRED, event, f"the log of its leader, broker {leader}, had never started that late")

    def _measure(self, event: ev.LogStart) -> int | None:
        """Return an upper bound, from the history, for the figure that must justify a deletion by retention.

        For retention by size, that is the size of the remaining log in bytes. For retention by time, it is the age of
        the newest deleted record in microseconds, allowing for clock faults. None if the history does not show it.
        """
        partition, log = self.state.ledger.of(event), self._log(event)
        if event.why == "size":
            kept = range(event.log_start_offset, log.end)
            size_bytes = self.state.appends.size_bytes(partition, log, kept)
            # A batch that compaction has emptied keeps one byte.
            return None if size_bytes is None else size_bytes + len(log.absent.intersection(kept))
        earlier = self.state.timeline.last(event.index, ev.LogStart, node=event.node, key=event.key)
        former_start = earlier.log_start_offset if earlier and earlier.topic_id == event.topic_id else 0
        deleted = log.entries[min(former_start, event.log_start_offset - 1) : event.log_start_offset]
        last = next((entry for entry in reversed(deleted) if entry.offset not in log.absent), None)
        append = None if last is None else self.state.appends.of(partition, last)
        return None if append is None else self.state.clocks.longest_age_us(append, event)

    def _check_setting(self, event: ev.LogStart, measured: int | None) -> None:
        figure = _lower_figure(event, measured)
        if objection := self._objection(event, figure, self.state.settings, is_by_size=event.why == "size"):
            self._report(ONLY_EXPIRED, event, objection)
        elif measured is None:
            self.withdraw(ONLY_EXPIRED, NOT_OBSERVED)

    def _objection(self, event: ev.LogStart, figure: int, settings: BrokerSettings, is_by_size: bool) -> str | None:
        """Return why retention forbids a deletion, or None. figure: the remaining bytes, or the age in microseconds."""
        partition = self.state.ledger.of(event).name
        limit = _lowest_limit(
            settings.numbers(event.node, partition, RETENTION_BYTES if is_by_size else RETENTION_TIME)
        )
        if not any("delete" in policy for policy in settings.values(event.node, partition, CLEANUP_POLICY)):
            return "the topic's cleanup.policy does not include delete"
        if is_by_size and (limit is None or figure < limit):
            setting = "unlimited" if limit is None else f"{limit:,}"
            return f"only {figure:,} bytes were left, and retention.bytes is {setting}"
        if not is_by_size and (limit is None or figure <= limit):
            age = f"the newest of those records was only {seconds(figure)} old"
            return f"{age}, and retention.ms is {'unlimited' if limit is None else seconds(limit)}"
        return None

    def _report(self, rule: Rule, event: ev.LogStart | ev.LogReset, although: str) -> None:
        if self.is_new(rule, event.index):  # A known flaw may explain one deletion, and not the next.
            what = f"At {seconds(event.time_us)} replica {event.node} of {event.key} deleted the records below offset"
            last = Offsets(event.log_start_offset - 1, event.log_start_offset - 1)
            self.report(rule, f"{what} {event.log_start_offset}, but {although}", event, offsets=last)

    # --- what follows -------------------------------------------------------------------------------------------------

    @handles()
    def _on_cut(self, event: ev.LogTruncate | ev.ReplicaStopped | ev.DiskLost) -> None:
        """Forget the last deletion of each log whose start offset has gone back.

        After a loss of records, their offsets are used again. The rules about committed records check that.
        """
        self._last = {log: last for log, last in self._last.items() if log.start >= last.log_start_offset}

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if self._last:
            self._check_offset(event, event.base_offset, f"appended at offset {event.base_offset}")

    @handles()
    def _on_opened(self, event: ev.LogOpened) -> None:
        if event.end_offset == 0 and self._log(event) in self._last and self._was_added_again(event):
            del self._last[self._log(event)]
        self._check_offset(event, event.end_offset, f"opened a log that ends at {event.end_offset}")
        if event.log_start_offset > (start := self._log(event).former_start):
            self.report(
                ONLY_EXPIRED,
                f"At {seconds(event.time_us)} replica {event.node} of {event.key} opened a log that starts at "
                f"{event.log_start_offset}, but it had deleted only the records below offset {start}",
                event,
            )
        if start and not self.header.is_tapped:
            self._check_kept_start(event, start)

    @handles(OK)
    def _on_final_read(self, read: ev.FinalRead) -> None:
        """Compare what whole Kafka's leader serves with its last deletion, if only clean shutdowns lie between them."""
        timeline = self.state.timeline
        leader = timeline.last(read.index, ev.LeaderStart, key=read.key)
        if not self.header.is_tapped or leader is None or read.log_start_offset is None:
            return
        node = leader.node
        kinds = ev.LogStart, ev.LogReset, ev.LogTruncate, ev.ReplicaStopped
        deletion = timeline.last(leader.index, *kinds, node=node, key=read.key)
        if not isinstance(deletion, ev.LogStart) or deletion.topic_id != leader.topic_id:
            return
        stops = list(timeline.later(deletion.index, ev.NodeStopped, node=node))
        asked = next(
            invocation
            for invocation in timeline.earlier(read.index, ev.FinalRead, key=read.key)
            if invocation.type == INVOKE
        )
        if not stops or any(stop.how != "shutdown" for stop in stops) or asked.index < leader.index:
            return
        faults = (fault for fault in timeline.all(ev.Injected) if node in fault.nodes and has_trait(fault.f, _OF_DISKS))
        if any(fault.remains or deletion.time_us <= fault.time_us + fault.duration_us for fault in faults):
            self.skip(STAY_DELETED, NOT_OBSERVED)
            return
        self.compared(STAY_DELETED)
        if read.log_start_offset < deletion.log_start_offset:
            message = (
                f"At {seconds(read.time_us)} replica {node} of {read.key} served a log that starts at "
                f"{read.log_start_offset}, but it had deleted the records below offset {deletion.log_start_offset} "
                f"before its clean shutdown at {seconds(stops[0].time_us)}"
            )
            self.report(STAY_DELETED, message, read, (deletion.index, stops[0].index), node)

    def _check_kept_start(self, event: ev.LogOpened, former_start: int) -> None:
        timeline = self.state.timeline
        last = timeline.last(event.index, ev.LogOpened, ev.ReplicaStopped, node=event.node, key=event.key)
        stop = timeline.following(last, ev.NodeStopped) if isinstance(last, ev.LogOpened) else None
        if stop is None or stop.how != "shutdown":
            return
        losses = timeline.later(stop.index, ev.DiskLost, node=event.node)
        if not any(loss.wiped and not loss.damaged for loss in losses):
            self.compared(STAY_DELETED)
            if event.log_start_offset < former_start:
                self.report(
                    STAY_DELETED,
                    f"At {seconds(event.time_us)} replica {event.node} of {event.key} opened a log that starts at "
                    f"{event.log_start_offset}, but it had deleted the records below offset {former_start} before its "
                    f"clean shutdown at {seconds(stop.time_us)}",
                    event,
                    against=stop,
                )

    def _was_added_again(self, event: ev.LogOpened) -> bool:
        """Whether a reassignment has added this replica since the broker last opened its log.

        A starting broker deletes a log that is no longer its own, without an event. It may get a new one later.
        """
        timeline, partition = self.state.timeline, (event.topic_id, index_of(event.key))
        opened = timeline.last(event.index, ev.LogOpened, node=event.node, key=event.key)
        return any(
            event.node in (fields.get("adding_replicas") or ())
            and (fields["topic_id"], fields["partition"]) == partition
            for fields in self._committed_since(0 if opened is None else opened.index, event)
        )

    def _committed_since(self, start: int, event: ev.LogOpened) -> Iterator[ev.RecordFields]:
        """Yield the records after the event `start` that a controller or this broker has applied.

        On a combined node, the broker can be the first to apply a batch. Only the write then has its records.
        """
        timeline = self.state.timeline
        yield from (fields for applied in timeline.later(start, ev.MetadataApplied) for _, _, fields in applied.records)
        if (own := timeline.last(event.index, ev.MetadataApplied, node=event.node)) is not None:
            for write in timeline.later(start, ev.MetadataWrite):
                if write.controller_epoch == own.leader_epoch and write.end_offset <= own.end_offset:
                    yield from (fields for _, fields in write.records)

    def _check_offset(self, event: ev.LogAppend | ev.LogOpened, offset: int, what: str) -> None:
        if (last := self._last.get(log := self._log(event))) is None:
            return
        self.compared(NO_REUSE)
        if offset < last.log_start_offset:
            del self._last[log]
            self.report(
                NO_REUSE,
                f"At {seconds(event.time_us)} replica {event.node} of {event.key} {what}, but it had deleted the "
                f"records below offset {last.log_start_offset} at {seconds(last.time_us)}",
                event,
                against=last,
            )

    def finish(self) -> Result:
        while self._deletions:
            self._check_setting(*self._deletions.pop(0))
        while self._outdated:
            self._check_outdated(*self._outdated.pop(0))
        while self._by_fault:
            self._check_fault(self._by_fault.pop(0))
        if (end := self.state.faults.end) is not None and not self.is_left_out(RETURNS):
            for name, state in self.state.metadata.partitions.items():
                partition = self.state.ledger.partitions.get(name)
                leader = None if partition is None else partition.leaders.get(state.leader)
                if partition is not None and leader is not None and leader.running:
                    for node in state.replicas:
                        self._check_follower(partition, leader, partition.replica(node), end)
        return super().finish()

    def _check_follower(
        self, partition: PartitionLedger, leader: LeaderView, log: ReplicaLog, end: ev.QuietEnd
    ) -> None:
        """At the end of the run, report a healthy follower that has long been below its leader's log start offset."""
        start, timeline = partition.replica(leader.node).start, self.state.timeline
        if log.end >= start:
            return
        followed = timeline.last(NOW, ev.FollowerStart, node=log.node, key=partition.key)
        deletions = self._deletions_of(leader.node, partition.key, NOW)
        passed = min((deletion for deletion in deletions if deletion.log_start_offset > log.end), default=None)
        healthy_us = self.state.faults.healthy_since([log.node, leader.node])
        # A new process follows only once it has registered, and for that it needs a controller.
        started = timeline.last(NOW, ev.NodeStarted, node=log.node)
        has_restarted = started is not None and followed is not None and started.index > followed.index
        if not log.hosted or followed is None or passed is None or followed.leader_epoch != leader.epoch:
            self.skip(RETURNS, NOT_OBSERVED)  # Other rules demand that it follows this leader.
            return
        self.compared(RETURNS)
        due_us = max(healthy_us, followed.time_us, passed.time_us) + self.header.recovery_us["replicas"]
        found = [
            exemption for node in (log.node, leader.node) for exemption in exemptions.failed_node(self.state, node)
        ]
        if has_restarted:
            found += (*exemptions.no_majority(self.state), *exemptions.unregistered_broker(self.state, log.node))
        found += exemptions.not_yet_due(log.node, followed, due_us - 1)
        if not self.is_exempt(RETURNS, found, end, log.node, leader.node):
            self.report(
                RETURNS,
                f"At {seconds(end.time_us)} the log of replica {log.node} of {partition.key} still ended at offset "
                f"{log.end}, but that of its leader, broker {leader.node}, had started above that since "
                f"{seconds(passed.time_us)}",
                end,
                (followed.index,),
                log.node,
                partition.key,
                decisive=passed,
            )


def _lower_figure(deletion: ev.LogStart, measured: int | None) -> int:
    """Return the size or the age that the history shows, or the broker's own figure if that is lower."""
    reported = deletion.kept_bytes if deletion.why == "size" else deletion.age_us or 0
    return reported if measured is None else min(reported, measured)


def _lowest_limit(values: list[int]) -> int | None:
    return min((value for value in values if value >= 0), default=None)
