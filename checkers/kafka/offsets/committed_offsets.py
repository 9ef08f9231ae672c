"""Checks that no committed offset is lost: a fetch returns the last acknowledged commit, or a later one.

*CommittedOffsetReadable.* Example: a commit of offset 7 is acknowledged in coordinator epoch 4, and its record is at
offset 31. A later fetch in epoch 5 returns 5, whose record is at offset 22.

*CommittedOffsetReadable.* The rule is violated even without a fetch if a coordinator acknowledges a commit whose record
it has truncated, and which no leader has committed (KAFKA-20634). The next commit would hide that loss.

*CommittedOffsetReadable.* An offset may disappear if it expires or is deleted. These are exempt too:

- A fetch without requireStable may lack a commit that was not below the coordinator's high watermark when it began.
  The offsets of a transaction count from its COMMIT marker. If compaction has removed a commit from the log that the
  coordinator loaded, the next commit in that log counts instead. A restart can lower the high watermark that far.
- The offsets of a topic whose deletion a client requested, in a history from before `offset-deleted`.
- A commit whose record was lost in a loss by design.
- A commit that compaction had removed from the log that the coordinator loaded, if a later commit, which replaced it,
  was lost in a loss by design, or its transaction's marker was. A replica that truncates the later record does not get
  the earlier one back.

The two stores keep the commits in order. `CommitBalance` makes sure that a final read has followed each of them.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.offsets.balance import CommitBalance
from fencepost.checkers.kafka.offsets.commits import NONE_COMMITTED, AcceptedCommit, Fetch
from fencepost.checkers.kafka.offsets.kafka_store import KafkaStore
from fencepost.checkers.kafka.offsets.zookeeper_store import ZooKeeperStore
from fencepost.checkers.kafka.transaction_causes import cause_for, subject_of
from fencepost.checkers.policy.causes import LOST_WITH_LOG, NO_CAUSE, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.removals import last_removal
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

READABLE = Rule(
    "CommittedOffsetReadable",
    "After an offset commit is acknowledged, a coordinator of the same or a newer epoch returns that commit or a "
    "later one.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)
STABLE = Rule(
    "StableOffsetFetch",
    "No offset fetch returns an uncommitted offset, and a stable one returns the latest.",
    "KIP-447",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.COMMITTED_OFFSETS,),
)


class CommittedOffsets(BaseChecker):
    """Checks that an offset fetch returns the last acknowledged commit, or a later one.

    Walks back from the newest commit, until it finds the fetched offset or a commit that the fetch had to show.
    """

    name = "committed-offsets"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (READABLE,)
    due = MappingProxyType({READABLE: ev.OffsetFetch})
    needs = frozenset({"offset-commit-accepted", "coordinator-loaded"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._kafka = KafkaStore(state)
        self._zookeeper = ZooKeeperStore()
        self._balance = CommitBalance(header, state)
        self._invoked: dict[int, ev.CommitOffsets | ev.OffsetFetch | ev.Txn] = {}

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.OffsetFetch) and event.type == OK and bool(event.offsets)

    # --- the rule -------------------------------------------------------------------------------------------------

    def _check_fetch(self, fetch: Fetch) -> None:
        self._balance.compared(fetch.answer.key, fetch.partition, fetch.invocation)
        later: list[AcceptedCommit] = []
        for commit in reversed(fetch.commits):
            if commit.offset == fetch.offset:
                self.compared(READABLE)
                self._balance.returned(fetch, commit)
                return
            if self._is_required(commit, later, fetch):
                self._report_lost(commit, later, fetch)
                return
            later.append(commit)
        self._check_not_invented(fetch)

    def _is_required(self, commit: AcceptedCommit, later: list[AcceptedCommit], fetch: Fetch) -> bool:
        """Whether the fetch must return this commit, if it returns none of the later ones."""
        if commit.ok is None or commit.ok >= fetch.invocation.index:
            return False  # Nobody had been promised it when the fetch began.
        is_stable = fetch.invocation.require_stable
        if commit.transaction is not None and is_stable and not isinstance(fetch.invocation, ev.FinalOffsets):
            return False  # StableOffsetFetch checks this.
        self.compared(READABLE)
        # Compaction keeps only the last commit. If that is then lost, the earlier ones do not come back.
        replacements = [other for other in later if other.was_replicated and commit.entry in fetch.compacted]
        # A log that has lost a transaction's marker would otherwise seem to wait for it.
        if commit.transaction is not None and self._counts_as_lost(commit, [commit], fetch):
            return False
        if not is_stable and self._is_unexposed(commit, replacements, fetch):
            return False
        return not self._counts_as_lost(commit, [commit, *replacements], fetch)

    def _counts_as_lost(self, commit: AcceptedCommit, needed: list[AcceptedCommit], fetch: Fetch) -> bool:
        """Whether a loss by design took a record or a marker of the needed commits. If so, count `commit` as lost."""
        if commit.log is None or commit.ok is None:
            return False
        entries = [entry for other in needed for entry in self._entries_of(other)]
        losses = exemptions.lost_records(self.state, commit.log, entries, fetch.answer, is_by_design=True)
        if is_lost := self.is_exempt(READABLE, losses, fetch.answer, commit.log.key):
            self._balance.lost(commit.ok, (commit.loss.cause.reason if commit.loss else None) or LOST_WITH_LOG)
        return is_lost

    def _is_unexposed(self, commit: AcceptedCommit, replacements: list[AcceptedCommit], fetch: Fetch) -> bool:
        """Whether the high watermark had not passed a commit, or the oldest of its replacements that the log has."""
        kept = (other for other in reversed(replacements) if other.entry not in fetch.compacted)
        # A transaction that has not committed replaces nothing.
        shown = next((other for other in kept if self._kafka.exposed_by(other, fetch) != NEVER), commit)
        for candidate in (commit,) if shown is commit else (commit, shown):
            if (offset := self._kafka.exposed_by(candidate, fetch)) is not None:
                lag = exemptions.unexposed_commit(self.state, candidate.accepted, offset, fetch.answer)
                if self.is_exempt(READABLE, lag, fetch.answer, began=fetch.invocation):
                    return True
        return False

    def _entries_of(self, commit: AcceptedCommit) -> list[LogEntry]:
        """Return a commit's record, and its replicated COMMIT markers."""
        markers = (marker.entry for marker in self._kafka.markers_of(commit) if marker.replicated)
        return [] if commit.entry is None else [commit.entry, *markers]

    def _report_lost(self, commit: AcceptedCommit, later: list[AcceptedCommit], fetch: Fetch) -> None:
        assert commit.ok is not None
        # An old history has no tombstones, so only the request shows that the topic's offsets were deleted.
        is_old = ev.OffsetDeleted.F not in (self.header.observations or ())
        topic = topic_of(fetch.partition)
        deletions = exemptions.deleted_topic(self.state, topic) if is_old and fetch.offset == NONE_COMMITTED else ()
        if self.is_exempt(READABLE, deletions, fetch.answer, topic):
            return
        others = f" (or one of the later commits {sorted(other.offset for other in later)})" if later else ""
        why = f". Its record is lost. {commit.loss.explanation}" if commit.loss and commit.loss.explanation else ""
        reason = self.report(
            READABLE,
            f"{fetch.words()}. It should have got {commit.offset}{others}. That commit was accepted at "
            f"{seconds(commit.accepted.time_us)} {commit.position_words} and was acknowledged before the fetch was "
            f"sent{why}",
            fetch.answer,
            (commit.accepted.index, commit.ok),
            cause=self._cause_in_transactions([commit, *later], fetch) if commit.transaction else NO_CAUSE,
            details=Details(keys=(fetch.partition,), harm=self._removal_of(commit, fetch.answer.index)),
        )
        self._balance.lost(commit.ok, reason)

    def _removal_of(self, commit: AcceptedCommit, before: int) -> int | None:
        """Return the index of the event that removed the last copy of a commit's record, if it is lost."""
        if commit.loss is None or commit.entry is None:
            return None
        removal = last_removal(self.state.timeline, commit.accepted.partition, commit.entry.record, commit.entry.offset)
        return removal.index if removal is not None and removal.index < before else None

    def _cause_in_transactions(self, commits: list[AcceptedCommit], fetch: Fetch) -> Cause:
        """Return the loss or the flaw that has undone the transactions of these commits, if any."""
        subject = subject_of(self.state, *(commit.transaction for commit in commits if commit.transaction))
        return cause_for(self.header, self.state, subject._replace(shown_by=fetch.answer.index))

    def _check_not_invented(self, fetch: Fetch) -> None:
        """Check that a fetch returned "no offset", given that no commit has its offset and none is required."""
        if not self.is_applicable:
            return
        self.compared(READABLE)
        if fetch.offset != NONE_COMMITTED:
            known = f"; they had {sorted({commit.offset for commit in fetch.commits})}" if fetch.commits else ""
            self.report(
                READABLE,
                f"{fetch.words()}. No commit that this {fetch.server} could know had that offset{known}",
                fetch.answer,
                against=fetch.commits[-1].accepted if fetch.commits else None,
                details=Details(keys=(fetch.partition,)),
            )

    def _check_acknowledgement(self, invocation: ev.CommitOffsets, answer: ev.CommitOffsets) -> None:
        offsets = invocation.offsets if answer.offsets is None else answer.offsets
        commits = self._kafka.acknowledge(offsets, answer)
        if commits and not any(commit.was_replicated or commit.is_held_by(commit.accepted.node) for commit in commits):
            accepted = commits[-1].accepted
            self.report(
                READABLE,
                f"An offset commit of group {answer.key} for {', '.join(offsets or ())} was acknowledged at "
                f"{seconds(answer.time_us)}, but it is lost. Coordinator {accepted.node} had truncated its record at "
                f"offset {answer.record_offset} of {accepted.partition}, and the record was never committed",
                answer,
                (accepted.index,),
                accepted.node,
                accepted.partition,
                details=Details(keys=tuple(offsets or ())),
            )

    # --- events ---------------------------------------------------------------------------------------------------

    @handles()
    def _on_stored(self, event: ev.OffsetsAccepted | ev.Tombstone | ev.CoordinatorLoaded | ev.HighWatermark) -> None:
        match event:
            case ev.HighWatermark():
                self._kafka.advance(event)
            case ev.CoordinatorLoaded():
                self._kafka.load(event)
            case ev.Tombstone():
                self._kafka.delete(event)
            case ev.OffsetCommitAccepted(store=ev.ZOOKEEPER):
                self._zookeeper.accept(event)
            case _:
                self._kafka.accept(event)

    @handles(INVOKE)
    def _on_invocation(self, event: ev.CommitOffsets | ev.OffsetFetch | ev.Txn) -> None:
        self._invoked[event.process] = event

    @handles(OK)
    def _on_commit(self, event: ev.CommitOffsets) -> None:
        if isinstance(invocation := self._invoked.pop(event.process, None), ev.CommitOffsets):
            self._balance.acknowledged(invocation, event)
            self._zookeeper.acknowledge(event)
            self._check_acknowledgement(invocation, event)

    @handles(OK)
    def _on_transaction(self, event: ev.Txn) -> None:
        if not event.offsets:
            return
        transaction = ClientTransaction(self._invoked.pop(event.process), event)
        self._balance.transaction_committed(transaction.invocation, event)
        for partition in self._kafka.acknowledge_transaction(transaction):
            reason = self.report(
                READABLE,
                f"A transaction of {event.key} was acknowledged at {seconds(event.time_us)} with offset "
                f"{event.offsets[partition]} of {partition}, but no coordinator of group {event.group} had it",
                event,
                details=Details(keys=(partition,)),
            )
            self._balance.lost(event.index, reason)

    @handles(OK)
    def _on_fetch(self, event: ev.OffsetFetch) -> None:
        if not isinstance(invocation := self._invoked.pop(event.process, None), ev.OffsetFetch):
            return
        if invocation.partitions and not event.offsets and self.header.claims is not None and self.is_new(event.key):
            self.gap(f"the answer of event {event.index} ({event.f}) has none of the offsets", GapKind.UNSETTLED)
        for store in (self._zookeeper, self._kafka):
            for fetch in store.fetches(invocation, event):
                self._check_fetch(fetch)

    @handles()
    def _on_final_read(self, event: ev.FinalOffsets) -> None:
        if event.error == "TIMED_OUT":
            self._balance.timed_out(event)

    def finish(self) -> Result:
        def is_deleted(partition: str, since: int) -> bool:
            return self.state.may_be_deleted(topic_of(partition), since)

        # No fetch notices such a loss if a later commit replaces the offset first, or if none follows.
        for commit in self._kafka.all_commits():
            if commit.ok is not None and (loss := commit.loss) is not None and loss.excused:
                self._balance.lost(commit.ok, loss.cause.reason or LOST_WITH_LOG)
        for group, sentence in self._balance.settle(self.claim_of(READABLE), is_deleted):
            self.gap(sentence, GapKind.UNSETTLED, [group])
        return super().finish()
