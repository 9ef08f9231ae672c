"""Accounts for every offset commit that was acknowledged to a client: it is read back, deleted, lost, or waived.

Example: a commit of orders-0 is acknowledged. The final read of its group answers without that partition. Nothing
accounts for the commit, so the claim stays open.

This guards against a checker that passes because it has compared nothing. Until the counts balance, the claim that no
commit is lost stays open. A commit is *waived* if there is a known reason why no final read followed it,
and no other fetch has returned it.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from fencepost.checkers.core.claims import Claim, Count
from fencepost.checkers.kafka.final_reads import why_offset_unread
from fencepost.checkers.kafka.offsets.commits import AcceptedCommit, Fetch
from fencepost.checkers.kafka.recovery.remaining_faults import blocked_by_transaction
from fencepost.checkers.kafka.recovery.services import FETCHED
from fencepost.checkers.policy.causes import AFTER_FINAL_READ, DELETED_TOPIC, Reason
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header


class _Commit(NamedTuple):
    """An acknowledged commit.

    invoked: the index of its invocation.
    answer: the index of its `ok`.
    """

    invoked: int
    answer: int
    group: str
    partitions: tuple[str, ...]


class CommitBalance:
    """Accounts for each acknowledged offset commit. The checker that compares offsets reports its reads here."""

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header, self._state = header, state
        self._commits: list[_Commit] = []
        #: (group, partition) -> the index at which the last final read began whose offset was compared
        self._compared: dict[tuple[str, str], int] = {}
        #: the index of a commit's `ok` -> the name of the reason if its loss is expected, or else None
        self._losses: dict[int, str | None] = {}
        #: (the index of a commit's `ok`, partition) -> the tombstone behind which a final read has found it
        self._tombstones: dict[tuple[int, str], ev.Tombstone] = {}
        #: The commits that any fetch has returned, perhaps before their acknowledgement.
        self._fetched: list[AcceptedCommit] = []
        #: The groups whose final read has timed out.
        self._timed_out: set[str] = set()

    def acknowledged(self, invocation: ev.CommitOffsets, answer: ev.CommitOffsets) -> None:
        """Take a commit that must be accounted for."""
        offsets = invocation.offsets if answer.offsets is None else answer.offsets
        if offsets:
            self._commits.append(_Commit(invocation.index, answer.index, answer.key, tuple(offsets)))

    def transaction_committed(self, invocation: Event, answer: ev.Txn) -> None:
        """Take the offsets of a committed transaction, which must be accounted for too."""
        if answer.offsets:
            self._commits.append(_Commit(invocation.index, answer.index, answer.group or "", tuple(answer.offsets)))

    def timed_out(self, read: ev.FinalOffsets) -> None:
        """Note a final read that has timed out."""
        self._timed_out.add(read.key)

    def compared(self, group: str, partition: str, invocation: Event) -> None:
        """Note that the offset which a read returned was compared with the commits. Only a final read counts."""
        if isinstance(invocation, ev.FinalOffsets):
            self._compared[group, partition] = max(invocation.index, self._compared.get((group, partition), 0))

    def returned(self, fetch: Fetch, found: AcceptedCommit) -> None:
        """Note which commit a fetch has returned.

        After a final read, earlier commits that a tombstone has deleted are marked as such.
        """
        self._fetched.append(found)
        if not isinstance(fetch.invocation, ev.FinalOffsets):
            return
        tombstone: ev.Tombstone | None = None
        for commit in reversed(fetch.commits[: fetch.commits.index(found) + 1]):
            if isinstance(commit.accepted, ev.Tombstone):
                tombstone = commit.accepted
            elif tombstone is not None and commit.ok is not None:
                self._tombstones[commit.ok, fetch.partition] = tombstone

    def lost(self, answer: int, reason: Reason | None) -> None:
        """Note that a read did not return a commit.

        answer: the index of the commit's `ok`.
        reason: why the loss is expected; None for a violation, which no later reason replaces.
        """
        if reason is None:
            self._losses[answer] = None
        else:
            self._losses.setdefault(answer, reason.name)

    def settle(self, claim: Claim, is_deleted: Callable[[str, int], bool]) -> Iterator[tuple[str, str]]:
        """Count each commit that is accounted for, and yield each group that has others, with a sentence.

        is_deleted: whether a partition's topic may have been deleted since the event with that index.
        """
        unexplained: dict[str, str] = {}
        fetched = {commit.ok for commit in self._fetched}
        for commit in self._commits:
            # Each partition that no later final read has shown -> why not, or None if nothing explains that.
            reasons: dict[str, Reason | None] = {}
            for partition in commit.partitions:
                if self._compared.get((commit.group, partition), -1) < commit.answer:
                    is_gone = is_deleted(partition, commit.invoked)
                    reasons[partition] = DELETED_TOPIC if is_gone else self._why_unread(commit, partition)
            if commit.answer in self._losses:
                claim.count_loss(self._losses[commit.answer])
            elif missing := [partition for partition, reason in reasons.items() if reason is None]:
                unexplained.setdefault(commit.group, missing[0])
            elif commit.answer in fetched:
                claim.count(Count.READ_BACK)
            elif reason := next(iter(reasons.values()), None):
                claim.count(Count.NOT_READ)
                claim.waive(reason.name)
            else:
                self._count_compared(claim, commit)
        for group, partition in unexplained.items():
            yield group, f"no final read shows the offset that the group {group} has committed for {partition}"

    def _count_compared(self, claim: Claim, commit: _Commit) -> None:
        """Count a compared commit as read back, as expired, or as deleted with its topic.

        A commit is read back unless all of its offsets are deleted. DeletionRequested checks the tombstones.
        """
        tombstones = [self._tombstones.get((commit.answer, partition)) for partition in commit.partitions]
        if None in tombstones:
            claim.count(Count.READ_BACK)
        elif any(isinstance(tombstone, ev.OffsetDeleted) and tombstone.why == "topic" for tombstone in tombstones):
            claim.count(Count.NOT_READ)
            claim.waive(DELETED_TOPIC.name)
        else:
            claim.count(Count.EXPIRED)

    def _why_unread(self, commit: _Commit, partition: str) -> Reason | None:
        if not self._header.repeats_final_reads and (commit.group, partition) in self._compared:
            return AFTER_FINAL_READ
        return why_offset_unread(self._header, self._state, commit.group, partition) or self._why_blocked(commit.group)

    def _why_blocked(self, group: str) -> Reason | None:
        """Return the known reason why the group's final offset fetch timed out, or None.

        A read waits for the open transactions in its group's partition, of which a loss by design can leave one.
        """
        if group not in self._timed_out or self._header.is_real_kafka:
            return None
        home = self._state.metadata.home(OFFSETS_TOPIC, group)
        return blocked_by_transaction(self._state, Survivors(self._header, self._state), FETCHED, [home]).reason
