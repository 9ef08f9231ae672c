"""Checks the log of the metadata quorum: committed batches stay at their offsets on a majority of the voters.

The checker rebuilds each voter's log from its appends, truncations and disk losses. A `MetadataBatch` covers the
offsets from `base` to before `end`. A `ReportedCommit` is one report of a leader's high watermark: its `end`, and the
`last` batch below it.

Examples of violations:

- LogMatching: a leader loses an unsynced batch that a follower already has. It resumes the same epoch and writes
  another batch at that offset (KAFKA-10527). The rule also requires that epochs never decrease along a log.
- MajorityReachedHighWatermark: voter 2 fetches past its synced offset, so leader 1 commits offset 7. Voter 2 loses
  power, and only one of three voters has offset 7 (KAFKA-10533). The majority is that of the leader's current voter
  set, and how far each voter has synced is read from its disk. As released, a single voter always commits just before
  its fsync (ONLY-VOTER-UNSYNCED). That is counted as not checked, and is a violation once a power loss takes the batch.
- LeaderCompleteness: leader 1 commits offset 7 in epoch 3. Voter 2 lacks offset 7 and wins epoch 4.
- CommittedMetadataKept: voters 1 and 2 have committed offset 7, and both disks are wiped before voter 3 has fetched it.
  The brokers' copies do not count, because no broker can be elected.
- CommittedThroughOwnEpoch: the leader of epoch 4 moves its high watermark to the end of a batch of epoch 2, which a
  majority has (Raft 5.4.2, KAFKA-12619). A voter with a batch of epoch 3 there could still be elected.
- ConsistentCommittedData: that voter is elected, and replaces the committed batch.
- MonotonicHighWatermark: the leader of epoch 4 reports high watermark 5, after the leader of epoch 3 reported 7. A
  restart resets a node's own high watermark.
- NoTruncationBelowHighWatermark: voter 2 has high watermark 7 and truncates to offset 5.
- NoIllegalState: a leader asks a follower to truncate committed batches, or a committed record does not fit the
  metadata before it.

`QuorumLedger` decides whether wiped disks explain a loss. The logs of observers are not checked, because they count for
no majority; `metadata.consistency` checks what observers apply.
"""

from copy import deepcopy
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_METADATA, KRAFT, MECHANISM, MESSAGES_AND_FILES, WITH_QUORUM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, NOT_OBSERVED, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.quorum_log import MetadataBatch, QuorumLedger, ReportedCommit, VoterLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

LOG_MATCHING = Rule(
    "LogMatching",
    "Metadata logs that have a batch with the same offset and epoch are equal up to that batch.",
    "Raft",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
MAJORITY = Rule(
    "MajorityReachedHighWatermark",
    "A majority of the voters has synced all metadata below the leader's high watermark.",
    "KIP-595",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
OWN_EPOCH = Rule(
    "CommittedThroughOwnEpoch",
    "A leader of the quorum moves its high watermark only to a batch of its own epoch.",
    "Raft",
    modes=WITH_QUORUM,
    assumes=(),
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
COMPLETENESS = Rule(
    "LeaderCompleteness",
    "A new leader of the quorum has all metadata that was committed in earlier epochs.",
    "Raft",
    modes=WITH_QUORUM,
    layer=Layer.CONSENSUS,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
    evidence=MESSAGES_AND_FILES,
)
KEPT = Rule(
    "CommittedMetadataKept",
    "At least one voter has all committed metadata on its disk.",
    "Raft",
    modes=(KRAFT,),  # the rollback of a migration discards the quorum
    layer=Layer.CONSENSUS,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
    evidence=MESSAGES_AND_FILES,
)
CONSISTENT = Rule(
    "ConsistentCommittedData",
    "All voters have the same batches below their high watermarks.",
    "Raft",
    modes=WITH_QUORUM,
    layer=Layer.CONSENSUS,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
    evidence=MESSAGES_AND_FILES,
)
MONOTONIC = Rule(
    "MonotonicHighWatermark",
    "The high watermark of the metadata log never decreases within a process, or from one leader to the next.",
    "KIP-595",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
NO_TRUNCATION = Rule(
    "NoTruncationBelowHighWatermark",
    "No node truncates its metadata log below its own high watermark, or drops a committed record after a restart.",
    "KAFKA-12460",
    modes=WITH_QUORUM,
    assumes=(),
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)
NO_ILLEGAL_STATE = Rule(
    "NoIllegalState",
    "No Raft replica or controller exits because of an impossible state.",
    "KIP-595",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)


_COMPONENTS = {"raft-fatal": "Raft replica", "controller-fatal": "controller"}

#: base offset and epoch
Identity = tuple[int, int]


class _Committed(NamedTuple):
    """A committed batch, and the first voter whose high watermark passed it, in that leader epoch."""

    batch: MetadataBatch
    voter: int
    epoch: int


VOTE = Rule(
    "VoteOnlyForNewerLog",
    "A vote goes only to a candidate whose log is at least as new as the voter's.",
    "Raft",
    modes=WITH_QUORUM,
    assumes=(),
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
    evidence=MESSAGES_AND_FILES,
)


class RaftLogRules(BaseChecker):
    """Checks that the voters' metadata logs match, and that committed batches stay on a majority.

    The work for each event is linear in the number of its batches.
    """

    name = "raft-log"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (
        LOG_MATCHING,
        MAJORITY,
        COMPLETENESS,
        CONSISTENT,
        MONOTONIC,
        NO_TRUNCATION,
        NO_ILLEGAL_STATE,
        OWN_EPOCH,
        KEPT,
        VOTE,
    )
    due = MappingProxyType(
        {
            LOG_MATCHING: ev.RaftAppend,
            MAJORITY: ev.RaftHighWatermark,
            COMPLETENESS: ev.ControllerClaimed,
            MONOTONIC: ev.RaftHighWatermark,
            NO_TRUNCATION: ev.RaftTruncate,
            NO_ILLEGAL_STATE: ev.RaftFatal | ev.ControllerFatal,
        }
    )
    views = (View.QUORUM,)
    needs = frozenset({"raft-append", "raft-high-watermark"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._ledger = QuorumLedger(state.voters)
        self._backups: dict[int, VoterLog] = {}
        #: identity -> (content, batch before it or None if not known)
        self._known: dict[Identity, tuple[MetadataBatch, Identity | None]] = {}
        #: By base offset.
        self._committed: dict[int, _Committed] = {}
        #: voter -> the offset up to which its log has been compared with the committed batches
        self._compared: dict[int, int] = {}
        #: voter -> its last high watermark since it started
        self._high_watermarks: dict[int, ev.RaftHighWatermark] = {}
        #: leader epoch -> the first and the last high watermark of its leader
        self._reports: dict[int, tuple[ReportedCommit, ReportedCommit]] = {}
        #: The highest high watermark of any leader, and the newest epoch whose leader has reported one.
        self._furthest: ReportedCommit | None = None
        self._newest_report = -1
        #: leader epoch -> (leader, its log end offset at the election, event index)
        self._elected: dict[int, tuple[int, int, int]] = {}
        self._newest_elected = -1
        #: (voter, epoch) -> its first vote, with the epoch and the end of its last batch then; None if unknown
        self._votes: dict[tuple[int, int], tuple[ev.RaftVoteGranted, tuple[int, int] | None]] = {}

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._high_watermarks.pop(event.node, None)

    @handles()
    def _on_fatal(self, event: ev.RaftFatal | ev.ControllerFatal) -> None:
        self.compared(NO_ILLEGAL_STATE)
        message = (
            f"At {seconds(event.time_us)} the {_COMPONENTS[event.f]} of node {event.node} stopped its process: "
            f"{event.reason}. This must never happen in a correct quorum."
        )
        last = None if self._furthest is None else self._furthest.last
        if last is None:
            self.report(NO_ILLEGAL_STATE, message, event)
        else:
            self._report_loss(NO_ILLEGAL_STATE, message, event, last, ())

    @handles()
    def _check_vote(self, vote: ev.RaftVoteGranted) -> None:
        """Compare a voter's log with that of the candidate at its own vote. A repeated vote is not decided again."""
        if (vote.node, vote.leader_epoch) in self._votes:
            return
        log = self._ledger.log(vote.node)
        own = (log.batches[-1].epoch, log.end) if log.batches and log.end == log.reach else None
        own = (0, 0) if log.reach == 0 else own
        self._votes[vote.node, vote.leader_epoch] = vote, own
        if vote.candidate == vote.node:
            return
        candidacy, other = self._votes.get((vote.candidate, vote.leader_epoch), (vote, None))
        if own is None or other is None:
            self.skip(VOTE, NOT_OBSERVED)
            return
        self.compared(VOTE)
        if other < own:
            message = (
                f"At {seconds(vote.time_us)} voter {vote.node} voted for {vote.candidate} in epoch {vote.leader_epoch}"
                f", whose log ended at offset {other[1]} in epoch {other[0]}. Its own log was newer, and ended at "
                f"offset {own[1]} in epoch {own[0]}"
            )
            self.report(VOTE, message, vote, (candidacy.index,))

    # --- writing ----------------------------------------------------------------------------------------------------

    @handles()
    def _on_append(self, event: ev.RaftAppend) -> None:
        log = self._ledger.log(event.node)
        self.compared(LOG_MATCHING, len(event.entries))
        for base, epoch, digest, records in event.entries:
            batch = MetadataBatch(base, base + records, epoch, digest, event.index)
            if base < log.end:
                self._truncate(event, base)
            before = log.append(batch)
            self._match(event, batch, before)

    def _match(self, event: Event, batch: MetadataBatch, before: MetadataBatch | None) -> None:
        """Check LogMatching by induction: a batch has the same content and the same predecessor in every log."""
        identity = (batch.base, batch.epoch)
        before_identity = None if before is None else (before.base, before.epoch)
        if before is not None and before.epoch > batch.epoch:
            self._log_violation(event, batch, (before.event,), f"follows a batch of the later epoch {before.epoch}")
        known = self._known.get(identity)
        if known is None:
            self._known[identity] = (batch, before_identity)
            return
        other, other_before = known
        if batch.digest != other.digest or batch.end != other.end:
            self._log_violation(
                event,
                batch,
                (other.event,),
                f"has different content (to offset {batch.end}) from the batch of the same offset and "
                f"epoch that was written at event {other.event} (to offset {other.end})",
            )
        elif before_identity is not None and other_before is None:
            self._known[identity] = (other, before_identity)
        elif before_identity is not None and before_identity != other_before and other_before is not None:
            self._log_violation(
                event,
                batch,
                (other.event,),
                f"follows the batch at offset {before_identity[0]} of epoch {before_identity[1]}. When it was first "
                f"written (event {other.event}), it followed the batch at offset {other_before[0]} of epoch "
                f"{other_before[1]}",
            )

    def _log_violation(self, event: Event, batch: MetadataBatch, others: tuple[int, ...], what: str) -> None:
        self.report(
            LOG_MATCHING,
            f"At {seconds(event.time_us)} voter {event.node} wrote a metadata batch at offset {batch.base} of epoch "
            f"{batch.epoch}, which {what}. Logs that share an offset and epoch must be equal up to that offset.",
            event,
            others,
        )

    # --- truncation and lost disks ----------------------------------------------------------------------------------

    def _truncate(self, event: ev.Observation, end: int) -> None:
        log = self._ledger.log(event.node)
        dropped = log.truncate(end)
        self._compared[event.node] = min(self._compared.get(event.node, 0), log.end)
        self._note_loss(event, dropped, wiped=False)

    def _note_loss(self, event: ev.Observation, dropped: list[MetadataBatch], wiped: bool) -> bool:
        """Record the committed batches that a voter has dropped. Return whether there are any."""
        lost = [batch for batch in dropped if self._is_committed(batch)]
        if lost:
            self._ledger.note_loss(event.node, lost[0].base, lost[-1].end, wiped, event)
        return bool(lost)

    def _is_committed(self, batch: MetadataBatch) -> bool:
        known = self._committed.get(batch.base)
        return known is not None and (known.batch.epoch, known.batch.digest) == (batch.epoch, batch.digest)

    @handles()
    def _on_truncate(self, event: ev.RaftTruncate) -> None:
        end, high_watermark = event.end_offset, event.high_watermark
        self.compared(NO_TRUNCATION)
        if high_watermark is not None and end < high_watermark:
            previous = self._high_watermarks.get(event.node)
            self.report(
                NO_TRUNCATION,
                f"At {seconds(event.time_us)} voter {event.node} truncated its metadata log from offset "
                f"{event.old_end_offset} to {end}, below its high watermark {high_watermark}. Committed "
                "records must never be truncated.",
                event,
                () if previous is None else (previous.index,),
            )
        else:
            self._check_kept(event)
        self._truncate(event, end)

    def _check_kept(self, event: ev.RaftTruncate) -> None:
        """Report a truncation of committed records, even by a restarted node that knows no high watermark.

        A later leader can commit a batch that a leader in between lacks (Raft, figure 8). The followers of that deposed
        leader drop the batch. They were no part of the majority, or they would know the later epoch.
        """
        log = self._ledger.log(event.node)
        for batch in log.after(max(event.end_offset, log.snapshot_end)):
            if (committed := self._committed.get(batch.base)) is None or committed.batch.epoch != batch.epoch:
                continue
            if not batch.epoch < event.leader_epoch < committed.epoch:
                message = (
                    f"At {seconds(event.time_us)} node {event.node} truncated its metadata log from offset "
                    f"{event.old_end_offset} to {event.end_offset}, although offset {batch.base} was committed. No "
                    "fault had destroyed that record"
                )
                self.report(NO_TRUNCATION, message, event, assumes=INTACT_METADATA)
                return

    @handles()
    def _on_log_start(self, event: ev.RaftLogStart) -> None:
        self._ledger.log(event.node).delete_before(event.log_start_offset)

    @handles()
    def _on_snapshot(self, event: ev.RaftSnapshotCreated) -> None:
        """Record a snapshot. It is synced before it is used, so it replaces batches that the log loses."""
        if event.node in self._ledger.logs:
            log = self._ledger.log(event.node)
            log.snapshot_end = max(log.snapshot_end, event.end_offset)

    @handles()
    def _on_disk_lost(self, event: ev.DiskLost) -> None:
        if event.key != METADATA_LOG or event.node not in self._ledger.logs:
            return
        log = self._ledger.log(event.node)
        wiped, from_offset = event.wiped, event.from_offset
        last = None if self._furthest is None else self._furthest.last
        had_last = last is not None and log.holds(last)
        dropped = log.truncate(from_offset)
        if wiped:
            log.snapshot_end = 0
            if from_offset < log.start:
                dropped = [known.batch for base, known in self._committed.items() if base < log.start] + dropped
                log.restart(from_offset)
        self._compared[event.node] = min(self._compared.get(event.node, 0), log.end)
        if self._note_loss(event, dropped, wiped) and not wiped and self._furthest is not None:
            self._check_still_held(event, log.end, self._furthest)
        if wiped and had_last and self._furthest is not None and self.header.mode in KEPT.modes:
            self._check_copy_left(event, self._furthest)

    def _check_copy_left(self, event: ev.DiskLost, furthest: ReportedCommit) -> None:
        """Check that a wiped disk was not the last with the committed batches. A dynamic quorum elects nobody then."""
        batch = furthest.last
        assert batch is not None
        self.compared(KEPT)
        copies = (*map(self._ledger.log, (*furthest.voters, *self.state.voters.in_force)), *self._backups.values())
        if not any(log.holds(batch) for log in copies):
            message = (
                f"At {seconds(event.time_us)} voter {event.node} lost the last copy of the metadata batch at offset "
                f"{batch.base} of epoch {batch.epoch}. Leader {furthest.node} had committed everything below offset "
                f"{furthest.end}."
            )
            self._report_loss(KEPT, message, event, batch, (furthest.event,))

    @handles()
    def _on_backup(self, event: ev.DiskCopied | ev.DiskRestored) -> None:
        if isinstance(event, ev.DiskCopied) and event.node in self._ledger.logs:
            self._backups[event.node] = deepcopy(self._ledger.log(event.node))
        elif isinstance(event, ev.DiskRestored) and event.source in self._backups and METADATA_LOG in event.files:
            self._ledger.logs[event.node] = deepcopy(self._backups[event.source])

    def _check_still_held(self, event: Event, from_offset: int, furthest: ReportedCommit) -> None:
        """Check that a majority still has the last committed batch after one voter lost it in a power loss."""
        batch = furthest.last
        if batch is None:
            return
        self.compared(MAJORITY)
        self._require_majority(
            event,
            batch,
            self._ledger.holders(batch, furthest.voters),
            furthest.voters,
            (furthest.event, batch.event),
            f"At {seconds(event.time_us)} voter {event.node} lost power, and with it the unsynced offsets from "
            f"{from_offset} of its metadata log. Leader {furthest.node} of epoch {furthest.epoch} had committed "
            f"everything below {furthest.end}",
        )

    # --- high watermarks --------------------------------------------------------------------------------------------

    @handles()
    def _on_high_watermark(self, event: ev.RaftHighWatermark) -> None:
        node, end = event.node, event.high_watermark
        previous = self._high_watermarks.get(node)
        self.compared(MONOTONIC)
        if previous is not None and end < previous.high_watermark:
            self.report(
                MONOTONIC,
                f"At {seconds(event.time_us)} the high watermark of voter {node} fell from {previous.high_watermark} "
                f"to {end}. It must never decrease within a process.",
                event,
                (previous.index,),
            )
        if event.state == "leader":
            self._on_leader_high_watermark(event, node, end)
        self._high_watermarks[node] = event
        self._compare_committed(event, node, end)

    def _on_leader_high_watermark(self, event: ev.RaftHighWatermark, node: int, end: int) -> None:
        epoch = event.leader_epoch
        log = self._ledger.log(node)
        last = log.ending_at_or_after(end)
        commit = ReportedCommit(end, epoch, last, event.index, node, self._voters_of_commit(node, end, last))
        reports = self._reports.get(epoch)
        if reports is None or epoch < self._newest_report:
            self._check_order_of_epochs(event, commit)
        self._newest_report = max(self._newest_report, epoch)
        self.compared(MAJORITY)
        if last is not None:
            self._check_majority(event, commit, last)
            self._check_own_epoch(event, last)
        elif end > log.reach:  # neither its log nor its snapshot goes that far
            self.report(
                MAJORITY,
                f"At {seconds(event.time_us)} leader {node} of epoch {epoch} moved its high watermark to {end}, beyond "
                f"the end of its own metadata log at {log.end}.",
                event,
            )
        self._check_later_leaders(event, commit)
        self._reports[epoch] = (commit if reports is None else reports[0], commit)
        if self._furthest is None or end > self._furthest.end:
            self._furthest = commit

    def _voters_of_commit(self, node: int, end: int, last: MetadataBatch | None) -> tuple[int, ...]:
        """A real leader shows its high watermark only in a response, and may have appended a new voter set by then."""
        voters = self.state.voters
        newest = voters.of(node)
        if not self.header.is_tapped or last is None or voters.offsets.get(node, -1) < end:
            return newest
        return newest if len(self._ledger.holders(last, newest)) > len(newest) // 2 else voters.earlier[node]

    def _check_own_epoch(self, event: ev.RaftHighWatermark, last: MetadataBatch) -> None:
        self.compared(OWN_EPOCH)
        if last.epoch != event.leader_epoch:
            self.report(
                OWN_EPOCH,
                f"At {seconds(event.time_us)} leader {event.node} of epoch {event.leader_epoch} moved its high "
                f"watermark to {event.high_watermark}, but the batch below that is of epoch {last.epoch}. A later "
                "leader can replace it, until a majority has a batch of this leader's epoch.",
                event,
                (last.event,),
            )

    def _check_order_of_epochs(self, event: Event, commit: ReportedCommit) -> None:
        for epoch, (first, last) in self._reports.items():
            if epoch < commit.epoch and last.end > commit.end:
                earlier, later = last, commit
            elif epoch > commit.epoch and first.end < commit.end:
                earlier, later = commit, first
            else:
                continue
            self.report(
                MONOTONIC,
                f"At {seconds(event.time_us)} leader {later.node} of epoch {later.epoch} has a high watermark of "
                f"{later.end} (event {later.event}), below the {earlier.end} of leader {earlier.node} of the earlier "
                f"epoch {earlier.epoch} (event {earlier.event}). Later leaders must have committed at least as much.",
                event,
                (earlier.event, later.event),
            )

    def _check_majority(self, event: ev.RaftHighWatermark, commit: ReportedCommit, last: MetadataBatch) -> None:
        holders = self._ledger.holders(last, commit.voters)
        # An older history shows only how far the leader itself has synced.
        has_disks = self.header.is_witnessed or self.header.is_tapped
        synced = {commit.node: event.synced_end_offset} | (dict(event.synced) if has_disks else {})
        unsynced = ""
        for voter, end in synced.items():
            if (
                end is not None
                and end < commit.end
                and voter in holders
                and self._ledger.log(voter).snapshot_end < commit.end
            ):
                holders.remove(voter)
                whose = "its own log" if voter == commit.node else f"the log of voter {voter}"
                unsynced += f", with {whose} synced only to {end}"
        if len(holders) > len(commit.voters) // 2:
            return
        previous = self._high_watermarks.get(commit.node)
        early = exemptions.early_commit(self.state, event, commit.voters, previous, synced.get(commit.node) or 0)
        if self.is_exempt(MAJORITY, early, event):
            return
        self._require_majority(
            event,
            last,
            holders,
            commit.voters,
            (last.event,),
            f"At {seconds(event.time_us)} leader {commit.node} of epoch {commit.epoch} moved its high watermark to "
            f"{commit.end}{unsynced}",
        )

    def _require_majority(
        self,
        event: Event,
        batch: MetadataBatch,
        holders: list[int],
        voters: tuple[int, ...],
        others: tuple[int, ...],
        what: str,
    ) -> None:
        if len(holders) > len(voters) // 2:
            return
        message = (
            f"{what}. The batch that ends at offset {batch.end} is then held by {_nodes(holders)}, which is not a "
            f"majority of the {len(voters)} voters."
        )
        self._report_loss(MAJORITY, message, event, batch, others)

    def _compare_committed(self, event: ev.RaftHighWatermark, node: int, end: int) -> None:
        """Check ConsistentCommittedData for the batches that this voter's high watermark has just passed."""
        log = self._ledger.log(node)
        committed, compared = self._committed, self._compared.get(node, 0)
        for batch in log.after(compared):
            if batch.end > end:
                break
            known = committed.get(batch.base)
            if known is None:
                committed[batch.base] = _Committed(batch, node, event.leader_epoch)
                continue
            self.compared(CONSISTENT)
            if known.batch.epoch != batch.epoch or known.batch.digest != batch.digest or known.batch.end != batch.end:
                other, other_node = known.batch, known.voter
                message = (
                    f"At {seconds(event.time_us)} voter {node} moved its high watermark to {end}. At offset "
                    f"{batch.base} it has a batch of epoch {batch.epoch}, but voter {other_node} had "
                    f"committed another batch there, of epoch {other.epoch}. Committed metadata must be the "
                    "same on all voters."
                )
                self._report_loss(CONSISTENT, message, event, other, (other.event, batch.event))
        if compared < end and compared < log.end:
            self._compared[node] = end if end < log.end else log.end

    # --- new leaders ------------------------------------------------------------------------------------------------

    @handles()
    def _on_state(self, event: ev.RaftState) -> None:
        if event.state != "leader":
            return
        epoch, log = event.leader_epoch, self._ledger.log(event.node)
        self._elected[epoch] = (event.node, log.reach, event.index)
        self._newest_elected = max(self._newest_elected, epoch)
        earlier = max(
            (last for other, (_, last) in self._reports.items() if other < epoch),
            key=lambda last: last.end,
            default=None,
        )
        self.compared(COMPLETENESS)
        if earlier is not None and earlier.last is not None and not log.holds(earlier.last):
            self._report_incomplete(event, event.node, epoch, log.end, earlier, earlier.last)

    def _check_later_leaders(self, event: Event, commit: ReportedCommit) -> None:
        """Check leaders that are already elected, because a deposed leader may still commit with earlier fetches."""
        if commit.last is None or commit.epoch >= self._newest_elected:
            return
        self.compared(COMPLETENESS)
        for epoch in sorted(self._elected):
            node, end, index = self._elected[epoch]
            if epoch > commit.epoch and end < commit.end:
                self._report_incomplete(event, node, epoch, end, commit, commit.last, index)

    def _report_incomplete(
        self,
        event: Event,
        node: int,
        epoch: int,
        end: int,
        earlier: ReportedCommit,
        batch: MetadataBatch,
        elected: int | None = None,
    ) -> None:
        message = (
            f"Found at {seconds(event.time_us)}: voter {node} became leader of epoch {epoch} with a metadata "
            f"log that ends at offset {end} and lacks the batch at offset {batch.base} of epoch {batch.epoch}, which "
            f"leader {earlier.node} of epoch {earlier.epoch} had committed (high watermark {earlier.end}, "
            f"event {earlier.event}). A leader must have everything that was committed before its epoch."
        )
        others = [batch.event, earlier.event, *([] if elected is None else [elected])]
        others += [loss.event for loss in self._ledger.losses if loss.node == node]
        self._report_loss(COMPLETENESS, message, event, batch, tuple(others), node)

    # --- causes -----------------------------------------------------------------------------------------------------

    def _report_loss(
        self,
        rule: Rule,
        message: str,
        event: Event,
        batch: MetadataBatch,
        others: tuple[int, ...],
        node: int | None = None,
    ) -> None:
        """Report the loss of a committed batch. Its cause is the wiped disks, if they have left too few copies."""
        losses = self._ledger.explaining_losses(batch, forgotten=rule not in (MAJORITY, KEPT))
        cause = NO_CAUSE
        if losses:
            wiped = _nodes(sorted({loss.node for loss in losses}))
            cause = Cause(
                causes.QUORUM_WIPED,
                f"The disks of {wiped} were wiped, and too few voters still had it",
                tuple(loss.event for loss in losses),
            )
        self.report(rule, message, event, others, node, cause=cause, details=Details(metadata_offsets=(batch.base,)))


def _nodes(nodes: list[int]) -> str:
    if not nodes:
        return "no voter"
    return ("voter " if len(nodes) == 1 else "voters ") + ", ".join(map(str, nodes))
