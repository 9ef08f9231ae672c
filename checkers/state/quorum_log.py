"""Tracks the metadata log of each voter, and which of its batches are committed.

`VoterLog` follows one log through appends, truncations, power losses and snapshots. Batches are compared by base offset
and epoch. The rule LogMatching checks that this pair identifies the batch and everything before it. So a log that has
the last committed batch has all of them.
"""

from bisect import bisect_left, bisect_right
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.checkers.policy.causes import majority_can_forget
from fencepost.checkers.state.voters import VoterSets
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event

QUORUM_STATE = "quorum-state"


@dataclass(slots=True)
class MetadataBatch:
    """A batch of the metadata log.

    end: exclusive.
    event: the index of the event that wrote it.
    """

    base: int
    end: int
    epoch: int
    digest: str
    event: int


class VoterLog:
    """One voter's metadata log.

    start: the first offset in the log. A snapshot replaces the offsets below it.
    snapshot_end: the offsets below it are in a durable snapshot, even if the log loses them.
    batches: in order and without gaps, from the batch that contains `start` to `end`.
    """

    __slots__ = ("_ends", "batches", "end", "snapshot_end", "start")

    def __init__(self) -> None:
        self.start = 0
        self.end = 0
        self.snapshot_end = 0
        self.batches: list[MetadataBatch] = []
        self._ends: list[int] = []

    def append(self, batch: MetadataBatch) -> MetadataBatch | None:
        """Append a batch. Return the batch before it, or None if it is the first.

        A base offset below the end truncates the log. One above the end means that a snapshot replaced the gap.
        """
        if batch.base < self.end:
            self.truncate(batch.base)
        if batch.base > self.end:
            self.restart(batch.base)
        before = self.batches[-1] if self.batches else None
        self.batches.append(batch)
        self._ends.append(batch.end)
        self.end = batch.end
        return before

    def truncate(self, end: int) -> list[MetadataBatch]:
        """Remove and return the batches at or above `end`, including a batch that `end` splits."""
        keep = bisect_right(self._ends, end)
        dropped = self.batches[keep:]
        del self.batches[keep:]
        del self._ends[keep:]
        if self._ends:
            self.end = self._ends[-1]
        else:
            self.start = self.end = min(self.start, end)
        return dropped

    def delete_before(self, start: int) -> None:
        """Delete the batches below `start`, which a snapshot replaces. A shorter log restarts at `start`."""
        if start > self.end:
            self.restart(start)
            return
        gone = bisect_right(self._ends, start)
        del self.batches[:gone]
        del self._ends[:gone]
        self.start = max(self.start, start)

    def restart(self, start: int) -> None:
        """Empty the log, and continue at `start`."""
        self.batches.clear()
        self._ends.clear()
        self.start = self.end = start

    @property
    def reach(self) -> int:
        """The end offset of the log or of the snapshot, whichever is higher."""
        return max(self.end, self.snapshot_end)

    def ending_at_or_after(self, end: int) -> MetadataBatch | None:
        """Return the batch that contains offset `end - 1`, or None if the log lacks it."""
        position = bisect_left(self._ends, end)
        if position == len(self._ends):
            return None
        batch = self.batches[position]
        return batch if batch.base < end else None

    def after(self, offset: int) -> list[MetadataBatch]:
        """The batches that end above `offset`."""
        return self.batches[bisect_right(self._ends, offset) :]

    def holds(self, batch: MetadataBatch) -> bool:
        """Whether the log, or the snapshot below it, holds this batch."""
        if batch.end <= self.start or batch.end <= self.snapshot_end:
            return True
        found = self.ending_at_or_after(batch.end)
        return found is not None and found.base == batch.base and found.epoch == batch.epoch


@dataclass(slots=True)
class ReportedCommit:
    """A leader's report that `voters` have committed all offsets below `end`.

    last: the last committed batch.
    """

    end: int
    epoch: int
    last: MetadataBatch | None
    event: int
    node: int
    voters: tuple[int, ...]


class VoterLoss(NamedTuple):
    """A voter lost the offsets [from_offset, end).

    wiped: a disk fault also took synced data.
    replaced: the whole disk was replaced. If the voter set can change, the node is then no longer a voter.
    """

    node: int
    from_offset: int
    end: int
    wiped: bool
    event: int
    replaced: bool


class QuorumLedger:
    """Knows which voters have a committed batch, and whether the loss of a batch is expected.

    A loss is expected only if fewer than n - majority + 1 voters still had the batch on disk, so that a majority
    without it exists. Losing unsynced data never makes a loss expected, because unsynced data must not count as
    replicated.
    """

    def __init__(self, voters: VoterSets) -> None:
        self.voters = voters
        self.logs: dict[int, VoterLog] = {voter: VoterLog() for voter in self.voters.known}
        self.losses: list[VoterLoss] = []

    def log(self, node: int) -> VoterLog:
        log = self.logs.get(node)
        if log is None:
            log = self.logs[node] = VoterLog()
        return log

    def holders(self, batch: MetadataBatch, voters: tuple[int, ...]) -> list[int]:
        """Return those of `voters` that have the batch, in ascending order."""
        return [voter for voter in sorted(voters) if self.log(voter).holds(batch)]

    def note_loss(self, node: int, from_offset: int, end: int, wiped: bool, event: Event) -> None:
        """Record that a voter lost batches that may be committed."""
        replaced = wiped and not (isinstance(event, ev.DiskLost) and event.damaged)
        self.losses.append(VoterLoss(node, from_offset, end, wiped, event.index, replaced))

    def explaining_losses(self, batch: MetadataBatch, forgotten: bool) -> list[VoterLoss]:
        """Return the disk wipes that make the loss of a committed batch expected; empty if it is not expected.

        forgotten: the batch is gone, and not only on too few voters. If the voter set can change, a replaced disk
        cannot cause that, because its node does not vote.
        """
        voters = self.voters.in_force
        holders = self.holders(batch, voters)
        concerned = [
            loss
            for loss in self.losses
            if loss.from_offset < batch.end
            and batch.base < loss.end
            and loss.node not in holders
            and not (forgotten and loss.replaced and self.voters.can_change)
        ]
        wiped = [loss for loss in concerned if loss.wiped]
        wiped_nodes = {loss.node for loss in wiped}
        lost_unsynced = {loss.node for loss in concerned} - wiped_nodes
        still_held = len(holders) + len(lost_unsynced)
        return wiped if wiped and majority_can_forget(still_held, len(voters)) else []
