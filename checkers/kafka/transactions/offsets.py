"""StableOffsetFetch: checks the fetches of offsets that transactions commit (KIP-447).

*StableOffsetFetch.* No fetch returns an offset whose transaction is open or aborted. A fetch with requireStable also
waits while an offset is pending, and returns no offset that is older, by the order of the log, than the last committed
one. Example: offset 9 of orders-0 is replicated, and its transaction is still open. A fetch that starts afterwards
returns 5.

*StableOffsetFetch.* A fetch need not reflect what a later coordinator replicated, because a deposed coordinator may
still respond.

*OffsetInUseNeverExpires.* Neither an offset nor its group expires while a transaction has it pending (KAFKA-19163).
"""

from collections.abc import Sequence
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.offsets.commits import NONE_COMMITTED, entry_at
from fencepost.checkers.kafka.offsets.committed_offsets import STABLE
from fencepost.checkers.kafka.offsets.generations import IN_USE
from fencepost.checkers.kafka.transactions.base import TransactionChecker
from fencepost.checkers.policy.causes import NOT_YET_DUE, Cause
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import COMMIT, Appended
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds


class _Commit(NamedTuple):
    """An accepted offset or a tombstone.

    position: (coordinator epoch, record offset).
    record: the offset's record in the log, if a transaction wrote it. Its `ended_by` has the markers that followed.
    entry: the entry of an accepted offset in the log, with or without a transaction.
    """

    position: tuple[int, int]
    offset: int
    event: Event
    record: Appended | None = None
    entry: LogEntry | None = None

    @property
    def coordinator_epoch(self) -> int:
        return self.position[0]

    @property
    def may_be_visible(self) -> bool:
        return self.record is None or any(marker.verdict == COMMIT for marker in self.record.ended_by)


class TransactionalOffsets(TransactionChecker):
    """Checks the fetches and the expiries of offsets that transactions commit (KIP-447)."""

    name = "transactional-offsets"
    claim = ClaimKind.TRANSACTIONS
    rules = (STABLE, IN_USE)
    due = MappingProxyType({STABLE: ev.OffsetFetch})
    needs = frozenset({"txn-offsets-accepted"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (group, partition) -> its commits
        self._commits: dict[tuple[str | None, str], list[_Commit]] = {}
        self._invoked: dict[int | None, ev.OffsetFetch] = {}

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.OffsetFetch) and event.type == OK and event.zxids is None and bool(event.offsets)

    @handles(INVOKE, OK)
    def _on_fetch(self, event: ev.OffsetFetch) -> None:
        if event.type == INVOKE:
            self._invoked[event.process] = event
        elif event.zxids is None:
            for partition, offset in event.offsets.items():
                self._check(partition, offset, self._invoked[event.process], event)

    @handles()
    def _on_accepted(self, event: ev.OffsetsAccepted) -> None:
        for partition, record_offset in (event.record_offsets or {}).items():
            record = None
            if isinstance(event, ev.TxnOffsetsAccepted):
                log = self.state.ledger.named[event.partition].replica(event.node)
                record = self.state.transaction_logs.appended[log.entries[record_offset]]
            entry = entry_at(self.state.ledger.named.get(event.partition), event.node, record_offset)
            commit = _Commit((event.coordinator_epoch, record_offset), event.offsets[partition], event, record, entry)
            self._commits.setdefault((event.key, partition), []).append(commit)

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        if event.error is not None:
            return
        if isinstance(event, ev.OffsetExpired):
            self._check_expiry(event)
        commit = _Commit((event.coordinator_epoch, event.record_offset), NONE_COMMITTED, event)
        self._commits.setdefault((event.key, event.of or ""), []).append(commit)

    def _check_expiry(self, event: ev.Tombstone) -> None:
        self.compared(IN_USE)
        log = self.state.ledger.named[event.partition].replica(event.node)
        for (group, partition), commits in self._commits.items():
            if group != event.key or event.of not in (None, partition):
                continue
            for commit in reversed(commits):
                record = commit.record
                if commit.offset == NONE_COMMITTED:
                    break
                if record is not None and log.holds(record.entry) and not record.ended_by:
                    self.report(
                        IN_USE,
                        f"At {seconds(event.time_us)} group {group} expired, or its offset of {partition}, "
                        f"although a transaction had offset {commit.offset} pending",
                        event,
                        (commit.event.index,),
                    )
                    return

    def _check(self, partition: str, offset: int, invocation: ev.OffsetFetch, event: ev.OffsetFetch) -> None:
        self.compared(STABLE)
        epoch, known = event.coordinator_epoch, self._commits.get((event.key, partition), ())
        commits = [each for each in known if each.coordinator_epoch <= epoch]
        got = "no offset" if offset == NONE_COMMITTED else f"offset {offset}"
        words = f"At {seconds(event.time_us)} group {event.key} fetched {got} for {partition}"
        matching = [commit for commit in commits if commit.offset == offset]
        if matching and offset != NONE_COMMITTED and not any(each.may_be_visible for each in matching):
            self._report(
                f"{words}, but only a transaction that is open or aborted had sent it", matching[-1], event, partition
            )
            return
        if not invocation.require_stable:
            return
        if any(each.record and epoch < _replicating_epoch(each.record, invocation) < NEVER for each in known):
            # A later coordinator has replicated a commit that this one need not know, so the check is not complete.
            self.withdraw(STABLE, NOT_YET_DUE)
        for commit in reversed(commits):
            if commit.record is None or _replicating_epoch(commit.record, invocation) > epoch:
                continue
            later = [each for each in commits if each.position > commit.position]
            if (why := _why_not_stable(offset, commit, later)) is not None:
                self._report(f"{words} with requireStable, although {why}", commit, event, partition, later)
                return

    def _report(
        self, words: str, commit: _Commit, event: ev.OffsetFetch, partition: str, later: Sequence[_Commit] = ()
    ) -> None:
        record = commit.record
        assert record is not None
        # Once compaction has removed the record, the offset rests on the transactions that replaced it.
        is_compacted = any(record.entry.offset in log.absent for log in record.partition.replicas.values())
        records = [record, *(each.record for each in later if is_compacted and each.record)]
        owners = [self.state.transaction_logs.ids.get(each.producer_id, "") for each in records]
        cause = self._lost_replacement(record, later, event) or self.cause_in(
            [record.partition.key], owners, record.event
        )
        self.report(
            STABLE,
            words,
            event,
            (commit.event.index, *(each.event.index for each in record.ended_by)),
            cause=cause,
            details=Details(keys=(partition,)),
        )

    def _lost_replacement(self, record: Appended, later: Sequence[_Commit], fetch: ev.OffsetFetch) -> Cause | None:
        """Return the loss by design of a plain commit, if the coordinator's log was compacted in its favour."""
        log = record.partition
        loads = self.state.timeline.all(ev.CoordinatorLoaded, key=log.key)
        loaded = [log.replica(load.node) for load in loads if load.coordinator_epoch == fetch.coordinator_epoch]
        if not loaded or record.entry.offset not in loaded[-1].absent:
            return None
        plain = [each.entry for each in later if each.record is None and each.entry is not None]
        if any(loaded[-1].holds(entry) and entry.offset not in loaded[-1].absent for entry in plain):
            return None
        losses = (loss for loss in log.known_losses if loss.excused and not set(plain).isdisjoint(loss.entries))
        return next((loss.consequence() for loss in losses), None)


def _why_not_stable(offset: int, commit: _Commit, later: list[_Commit]) -> str | None:
    """Say why a fetch with requireStable must not return this offset, or return None.

    commit: one of a transaction, which the coordinator must know.
    later: the commits that follow it in the log.
    """
    assert commit.record is not None
    markers = commit.record.ended_by
    if not markers:
        if any(each.offset == NONE_COMMITTED for each in later):
            return None  # a tombstone has deleted the pending offset
        return (
            f"offset {commit.offset} was pending in an open transaction. "
            "The coordinator must answer UNSTABLE_OFFSET_COMMIT"
        )
    is_committed = all(marker.verdict == COMMIT for marker in markers)
    is_recent_enough = any(each.offset == offset and each.may_be_visible for each in (commit, *later))
    if is_committed and not is_recent_enough:
        return f"a transaction had committed offset {commit.offset} later in the log"
    return None


def _replicating_epoch(record: Appended, invocation: Event) -> int:
    """Return the epoch of the coordinator that had replicated the record before the fetch began, or NEVER."""
    shown = record.replicated
    if isinstance(shown, ev.HighWatermark | ev.LeaderStart) and shown.index < invocation.index:
        return shown.leader_epoch
    return NEVER
