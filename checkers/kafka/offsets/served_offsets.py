"""Compares each offset that a coordinator of whole Kafka returns, to any client, with that coordinator's own log.

The answer must be the last commit that the coordinator has to know, or a later one in its log. Which rule an older
answer breaks depends on that commit.

*GroupStateMatchesLog.* The end of a load is not visible on whole Kafka. There, each answer with requireStable must
reflect all that the log had at the coordinator's first write or answer in its epoch.

*StableOffsetFetch*, *DeletedOffsetStaysDeleted.* On whole Kafka, a coordinator must also know what it has acknowledged
before the request, and with requireStable each transaction whose marker was below a high watermark that it had sent.

*OnlyCommittedOffsetsFetched.* On whole Kafka, each member of an ISR must have appended the commit. One that the
coordinator has loaded is counted as not checked, because Kafka before 4.0 serves its whole log at once.
"""

from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.offsets.commit_requests import WITH_EPOCH
from fencepost.checkers.kafka.offsets.commits import NONE_COMMITTED
from fencepost.checkers.kafka.offsets.committed_offsets import READABLE, STABLE
from fencepost.checkers.kafka.offsets.deletions import STAYS_DELETED
from fencepost.checkers.kafka.offsets.loaded_groups import GROUP_STATE
from fencepost.checkers.kafka.record_rules import FETCHED
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import COMMIT, Appended
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds


class _Commit(NamedTuple):
    """An offset or a tombstone in the log. record: the same as a part of its transaction, if it has one."""

    offset: int
    leader_epoch: int
    event: ev.OffsetsAccepted | ev.Tombstone
    entry: LogEntry
    record: Appended | None = None

    def marker_in(self, log: ReplicaLog) -> Appended | None:
        markers = self.record.ended_by if self.record else ()
        return next((marker for marker in markers if log.holds(marker.entry)), None)

    def is_visible_in(self, log: ReplicaLog) -> bool:
        marker = self.marker_in(log)
        return self.record is None or (marker is not None and marker.verdict == COMMIT)


class _Answer(NamedTuple):
    """One offset of a response, with the log from which it came."""

    event: ev.OffsetsServed
    partition: str
    home: PartitionLedger
    load: ev.CoordinatorLoaded

    @property
    def offset(self) -> int:
        return self.event.offsets[self.partition]

    @property
    def log(self) -> ReplicaLog:
        return self.home.replica(self.event.node)


class ServedOffsets(BaseChecker):
    """Checks the responses to OffsetFetch on whole Kafka. Each costs a walk back to the last known commit."""

    name = "served-offsets"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = tapped_rules = (READABLE, GROUP_STATE, STABLE, STAYS_DELETED, WITH_EPOCH, FETCHED)
    due = MappingProxyType({READABLE: ev.OffsetsServed})
    targets = ()
    needs = frozenset({ev.OffsetsServed.F})
    consumes = frozenset({ev.CoordinatorLoaded.F})  # through the timeline

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: By group and partition, on all leaders.
        self._commits: dict[tuple[str, str], list[_Commit]] = {}

    @handles()
    def _on_accepted(self, event: ev.OffsetsAccepted) -> None:
        entries = self.state.ledger.named[event.partition].replica(event.node).entries
        for partition, at in (event.record_offsets or {}).items():
            epoch, record = (
                event.attached.get(partition, (-1,))[0],
                self.state.transaction_logs.appended.get(entries[at]),
            )
            commit = _Commit(event.offsets[partition], epoch, event, entries[at], record)
            self._commits.setdefault((event.key, partition), []).append(commit)

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        entry = self.state.ledger.named[event.partition].replica(event.node).entries[event.record_offset]
        self._commits.setdefault((event.key, event.of or ""), []).append(_Commit(NONE_COMMITTED, -1, event, entry))

    @handles()
    def _on_served(self, event: ev.OffsetsServed) -> None:
        load = self.state.timeline.last(NOW, ev.CoordinatorLoaded, node=event.node, key=event.partition)
        assert load is not None
        for partition in event.offsets:
            self._check(_Answer(event, partition, self.state.ledger.named[event.partition], load))

    def _check(self, answer: _Answer) -> None:
        log, required, rule = answer.log, None, READABLE
        possible: list[_Commit] = []
        for commit in reversed(self._commits.get((answer.event.key, answer.partition), ())):
            if log.has_copy(commit.entry):
                possible.append(commit)
                if (known_by := self._known_by(commit, answer)) is not None:
                    required, rule = commit, known_by
                    break
        for broken in dict.fromkeys((READABLE, rule)):
            self.compared(broken)
        self._check_pending(answer, possible)
        matching = [commit for commit in possible if commit.offset == answer.offset]
        if visible := [commit for commit in matching if commit.is_visible_in(log)]:
            if answer.offset != NONE_COMMITTED:
                self._check_commit(answer, visible)
        elif matching:
            self._report(STABLE, answer, "but only a transaction that is open or aborted had sent it", matching[0])
        elif required is None:
            if answer.offset != NONE_COMMITTED:
                self._report(READABLE, answer, "but its log has no such commit")
        elif answer.offset != NONE_COMMITTED or not self._is_hidden(rule, answer):
            had = "a tombstone" if required.offset == NONE_COMMITTED else f"offset {required.offset}"
            self._report(rule, answer, f"although its log has {had} at {required.entry.offset}", required)

    def _known_by(self, commit: _Commit, answer: _Answer) -> Rule | None:
        """Return the rule by which the answer must reflect this commit, or None."""
        event, log, marker = answer.event, answer.log, commit.marker_in(answer.log)
        if commit.entry.offset in log.absent or not commit.is_visible_in(log):
            return None
        is_deletion = commit.offset == NONE_COMMITTED
        if event.require_stable and (marker or commit).event.index < answer.load.index:
            return STAYS_DELETED if is_deletion else GROUP_STATE
        if marker is None:
            return (STAYS_DELETED if is_deletion else READABLE) if self._is_acknowledged(commit, answer) else None
        is_replicated = marker.replicated is not None and marker.replicated.index < event.asked_before
        return STABLE if event.require_stable and is_replicated else None

    def _is_acknowledged(self, commit: _Commit, answer: _Answer) -> bool:
        promise = answer.home.acknowledged.get((commit.entry.offset, commit.entry.record))
        # A successor can acknowledge the client's retry at the same offset.
        if promise is None or promise.entry not in (None, commit.entry):
            return False
        return commit.event.index > answer.load.index and promise.event.index < answer.event.asked_before

    def _is_hidden(self, rule: Rule, answer: _Answer) -> bool:
        hidden = exemptions.hidden_offset(self.state, answer.event, topic_of(answer.partition))
        return self.is_exempt(rule, hidden, answer.event)

    def _check_pending(self, answer: _Answer, latest_first: list[_Commit]) -> None:
        if not answer.event.require_stable:
            return
        self.compared(STABLE)
        for commit in latest_first:
            if commit.offset == NONE_COMMITTED:
                return  # A tombstone deletes the pending offsets too.
            is_open = commit.record is not None and commit.marker_in(answer.log) is None
            if is_open and self._is_acknowledged(commit, answer) and not self._is_hidden(STABLE, answer):
                self._report(STABLE, answer, f"although a transaction had offset {commit.offset} pending", commit)
                return

    def _check_commit(self, answer: _Answer, commits: list[_Commit]) -> None:
        self.compared(WITH_EPOCH)
        epoch = answer.event.leader_epochs[answer.partition]
        if all(commit.leader_epoch != epoch for commit in commits):
            why = f"with the leader epoch {epoch}, but had stored it with {commits[0].leader_epoch}"
            self._report(WITH_EPOCH, answer, why, commits[0])
        if any(self.state.copies.are_enough(answer.home, commit.entry) for commit in commits):
            self.compared(FETCHED)
        elif commits[-1].event.index < answer.load.index:
            self.skip(FETCHED, NOT_OBSERVED)
        else:
            self.compared(FETCHED)
            self._report(FETCHED, answer, "but a member of its ISR had never appended that commit", commits[-1])

    def _report(self, rule: Rule, answer: _Answer, why: str, commit: _Commit | None = None) -> None:
        event = answer.event
        got = "no offset" if answer.offset == NONE_COMMITTED else f"offset {answer.offset}"
        message = (
            f"At {seconds(event.time_us)} coordinator {event.node} returned {got} of {answer.partition} for group "
            f"{event.key}, {why}"
        )
        self.report(rule, message, event, against=commit and commit.event, details=Details(keys=(answer.partition,)))
