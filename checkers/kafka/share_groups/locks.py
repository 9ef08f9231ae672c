"""Checks the record locks of share-partitions. A leader that loads one knows nothing of the earlier locks.

*ShareOneHolder.* Example: a leader gives offset 7 to member B while A still holds it, or while A's acknowledgement is
being written. Each delivery must also have the next count.

*ShareHolderAcknowledges.* An acknowledgement below the start offset succeeds without an effect, so it is not checked.

*ShareLockEnds.* Example: member A closes its session, and the leader releases offsets 3 and 4, but not 9. A lock is
late only after the leader has been healthy for a whole lock duration and a second. A session does not release the
locks of a partition that it has forgotten.
"""

from dataclasses import dataclass, field
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.derived.log_transactions import LogTransactions
from fencepost.checkers.kafka.share_groups.rules import (
    DELIVERED,
    ONLY_COMMITTED,
    WITHIN_LIMIT,
    leader_words,
    partition_by_id,
    share_rule,
)
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.offset_ranges import offsets_in
from fencepost.histories.text.durations import seconds

ONE_HOLDER = share_rule(
    "ShareOneHolder", "A leader lends a record to one member at a time, and only while it is unfinished."
)
BY_HOLDER = share_rule(
    "ShareHolderAcknowledges", "Only the acknowledgement of the member that holds a record changes it."
)
LOCK_ENDS = share_rule(
    "ShareLockEnds", "A lock ends with its session, or when its time is over, and does not expire earlier."
)
_MARGIN_US = 1_000_000
_ISOLATION, _UNCOMMITTED = "share.isolation.level", "read_uncommitted"


@dataclass(slots=True)
class _Loading:
    """The state of each offset of a share-partition, since its leader loaded it.

    locks: offset -> the event in which a member acquired the record, or last renewed its lock.
    frozen: the offsets whose acknowledgement is being written, each with whether that will finish the record.
    """

    deliveries: dict[int, int] = field(default_factory=dict)
    finished: set[int] = field(default_factory=set)
    locks: dict[int, ev.ShareLockEvent] = field(default_factory=dict)
    frozen: dict[int, bool] = field(default_factory=dict)


class ShareLocks(BaseChecker):
    """Checks each step of a share-partition's leader against the locks that follow from its earlier steps."""

    name = "share-locks"
    claim = ClaimKind.SHARE_GROUPS
    rules = (ONE_HOLDER, BY_HOLDER, LOCK_ENDS, WITHIN_LIMIT, DELIVERED, ONLY_COMMITTED)
    due = MappingProxyType(
        {
            ONE_HOLDER: ev.ShareAcquired,
            WITHIN_LIMIT: ev.ShareAcquired,
            BY_HOLDER: ev.ShareAcknowledged,
            LOCK_ENDS: ev.ShareSessionEnded,
            DELIVERED: ev.ShareDrained,
        }
    )

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: broker -> number -> the loading
        self._loadings: dict[int, dict[int, _Loading]] = {}
        #: group -> the highest limit that a leader has used. A record may have been released under an earlier one.
        self._limits: dict[str, int] = {}
        self._transactions = LogTransactions()

    def _loading(self, event: ev.ShareLeaderEvent) -> _Loading:
        loading = self._loadings.get(event.node, {}).get(event.loading) or _Loading()
        log_start = self.state.ledger.of(event).replica(event.node).start
        for offset in [offset for offset in loading.locks if offset < min(event.start_offset, log_start)]:
            del loading.locks[offset]
        return loading

    def _check(self, rule: Rule, holds: bool, did: str, event: ev.ShareLeaderEvent, lock: Event | None = None) -> None:
        self.compared(rule)
        if not holds and self.is_new(rule, event.index):
            self.report(rule, f"{leader_words(event)} {did}", event, against=lock)

    def _values(self, event: ev.ShareLeaderEvent, name: str, default: object) -> list[str]:
        """Return the values of one of the group's settings that the leader can hold."""
        static = self.header.properties.get(f"group.{name}", str(default))
        return self.state.settings.of_group(event.node, event.group, name, static)

    @handles()
    def _check_settings(self, event: ev.ShareLockEvent | ev.ShareReleased) -> None:
        """Check that the leader uses the group's settings, because the other checks go by what it reports."""
        used: list[tuple[Rule, str, object, object]] = [(WITHIN_LIMIT, "share.delivery.count.limit", event.limit, 5)]
        if isinstance(event, ev.ShareLockEvent):
            used.append((LOCK_ENDS, "share.record.lock.duration.ms", event.lock_us // 1000, 30_000))
        if isinstance(event, ev.ShareAcquired):
            level = ev.READ_COMMITTED if event.read_committed else _UNCOMMITTED
            used.append((ONLY_COMMITTED, _ISOLATION, level, _UNCOMMITTED))
        for rule, name, value, default in used:
            values = self._values(event, name, default)
            self._check(rule, str(value) in values, f"used {name}={value} instead of {' or '.join(values)}", event)

    @handles()
    def _on_loaded(self, event: ev.ShareLoaded) -> None:
        loading = self._loadings.setdefault(event.node, {})[event.loading] = _Loading()
        for first, last, is_finished, deliveries in event.ranges:
            loading.deliveries |= dict.fromkeys(range(first, last + 1), deliveries)
            loading.finished.update(range(first, last + 1) if is_finished else ())

    @handles()
    def _on_unloaded(self, event: ev.ShareUnloaded) -> None:
        self._check_overdue(self._loading(event), event)
        self._loadings.get(event.node, {}).pop(event.loading, None)

    @handles()
    def _on_stop(self, event: ev.NodeStopped) -> None:
        self._loadings.pop(event.node, None)

    @handles()
    def _on_acquired(self, event: ev.ShareAcquired) -> None:
        loading = self._loading(event)
        limit = self._limits[event.group] = max(event.limit, self._limits.get(event.group, 0))
        for offset, count in offsets_in(event.ranges):
            gave, lock = f"gave offset {offset} to {event.member}", loading.locks.get(offset)
            is_open = offset >= event.start_offset and offset not in loading.finished
            before = loading.deliveries.get(offset, 0)
            self._check(ONE_HOLDER, is_open, f"{gave}, although that record was finished", event)
            self._check(ONE_HOLDER, lock is None, f"{gave}, while {lock and lock.member} held it", event, lock)
            self._check(ONE_HOLDER, count == before + 1, f"{gave} with the count {count} after {before}", event)
            self._check(WITHIN_LIMIT, count <= limit, f"{gave} with the count {count}, above {limit}", event)
            loading.locks[offset], loading.deliveries[offset] = event, count

    @handles()
    def _on_acknowledging(self, event: ev.ShareAcknowledging) -> None:
        loading = self._loading(event)
        for offset, how in offsets_in(event.ranges):
            lock = loading.locks.get(offset)
            holds = lock is not None and lock.member == event.member and offset not in loading.frozen
            self._check(BY_HOLDER, holds, f"let {event.member} {how} offset {offset} without its lock", event, lock)
            if how == ev.RENEW:
                loading.locks[offset] = event
            else:
                loading.frozen[offset] = how != ev.RELEASE or loading.deliveries.get(offset, 0) >= event.limit

    @handles()
    def _on_acknowledged(self, event: ev.ShareAcknowledged) -> None:
        loading = self._loading(event)
        for offset, _ in offsets_in(event.ranges):
            if loading.frozen.pop(offset, False) and event.error is None:
                loading.finished.add(offset)
            if event.error is None:
                loading.locks.pop(offset, None)

    @handles()
    def _on_released(self, event: ev.ShareReleased) -> None:
        loading = self._loading(event)
        for offset, is_archived in offsets_in(event.ranges):
            lock, count = loading.locks.pop(offset, None), loading.deliveries.get(offset, 0)
            if event.why == "expiry":
                is_over = lock is not None and event.time_us >= lock.time_us + lock.lock_us
                self._check(LOCK_ENDS, is_over, f"let the lock of offset {offset} expire before its time", event, lock)
            if is_archived:
                loading.finished.add(offset)
                did = f"archived offset {offset} after {count} of {event.limit} attempts"
                self._check(DELIVERED, event.why == "no record" or count >= event.limit, did, event, lock)

    @handles()
    def _on_drained(self, event: ev.ShareDrained) -> None:
        loading = self._loading(event)
        offsets = range(event.start_offset, max(event.end_offset, self._readable_end(event)))
        free = next(
            (offset for offset in offsets if offset not in loading.finished and offset not in loading.locks), None
        )
        self._check(DELIVERED, free is None, f"found nothing to deliver, although offset {free} was available", event)
        self._check_overdue(loading, event)

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if event.is_of_transaction:
            self._transactions.note(event, self.state.ledger.of(event).replica(event.node))

    def _readable_end(self, event: ev.ShareDrained) -> int:
        """Return the offset up to which the group may read: the leader's high watermark or last stable offset."""
        log = self.state.ledger.of(event).replica(event.node)
        ends = [log.high_watermark or 0]
        if ev.READ_COMMITTED in self._values(event, _ISOLATION, _UNCOMMITTED):
            ends += [unstable.offsets[0] for unstable in self._transactions.of(event.key, log).unstable(ends[0])]
        return min(ends)

    @handles()
    def _on_session_ended(self, event: ev.ShareSessionEnded) -> None:
        self.compared(LOCK_ENDS)
        for loading in self._loadings.get(event.node, {}).values():
            for offset, lock in loading.locks.items():
                is_in_session = event.partitions is None or partition_by_id(lock) in event.partitions
                if (lock.group, lock.member) == (event.key, event.member) and is_in_session:
                    self._report_kept(loading, offset, "after that member's session had ended", event)

    @handles()
    def _on_end(self, event: ev.QuietEnd) -> None:
        for loadings in self._loadings.values():
            for loading in loadings.values():
                self._check_overdue(loading, event)

    def _check_overdue(self, loading: _Loading, now: Event) -> None:
        for offset, lock in loading.locks.items():
            since_us = now.time_us - lock.lock_us - _MARGIN_US
            if lock.time_us < since_us and self.state.faults.healthy_since([lock.node]) < since_us:
                self.compared(LOCK_ENDS)
                self._report_kept(loading, offset, f"although a lock lasts {seconds(lock.lock_us)}", now)

    def _report_kept(self, loading: _Loading, offset: int, when: str, now: Event) -> None:
        """Report a record that is still locked when its lock should have ended.

        A lock waits for the write of its acknowledgement, and ends unseen if retention takes the record.
        """
        lock = loading.locks[offset]
        if offset not in loading.frozen and not self.state.expiry_of(lock.key, offset) and self.is_new(lock.index):
            kept = f"It was still locked at {seconds(now.time_us)}, {when}"
            message = f"{leader_words(lock)} locked offset {offset} for {lock.member}. {kept}"
            self.report(LOCK_ENDS, message, now, (), lock.node, lock.key, decisive=lock)
