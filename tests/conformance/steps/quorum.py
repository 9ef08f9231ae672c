"""Requests to node 1, a voter of __cluster_metadata, in a form that means the same to the model and to a real voter.

Epochs are relative to the node's current epoch, last epochs to that of its log's last record, and offsets to its log's
end. Each epoch has at most one leader, because a message from a second one ends the process on both sides. A step that
would break this uses the next epoch instead (`leader_and_epoch`).
"""

from typing import NamedTuple

NODE = 1


class AskVote(NamedTuple):
    """Vote. version: 0 names no receiver, and 2 has PreVote. to_right_voter: the request names node 1."""

    candidate: int = 2
    epoch: int = 1
    last_epoch: int = 0
    end: int = 0
    pre_vote: bool = False
    version: int = 1
    to_right_voter: bool = True


class Begin(NamedTuple):
    """BeginQuorumEpoch by `leader`."""

    leader: int = 2
    epoch: int = 1
    to_right_voter: bool = True


class End(NamedTuple):
    """EndQuorumEpoch by `leader`. The first of its preferred successors starts an election at once.

    votes, pre_votes: the voters that will grant node 1 their vote and pre-vote. The first promise in an epoch counts,
    because a real voter may still be asking during the next step.
    """

    leader: int = 2
    epoch: int = 0
    successors: tuple[int, ...] = (1, 3)
    votes: tuple[int, ...] = (2, 3)
    pre_votes: tuple[int, ...] = (2, 3)


class FetchLog(NamedTuple):
    """Fetch of the metadata log by a voter or an observer (-1: one without an id)."""

    replica: int = 2
    epoch: int = 0
    offset: int = 0
    last_epoch: int = 0


class Serve(NamedTuple):
    """The leader answers node 1's waiting fetch with no new records. Nothing happens if no fetch waits."""


QuorumStep = AskVote | Begin | End | FetchLog | Serve


class Promises:
    """The votes that a voter has promised to node 1, by the epoch in which node 1 was made to start an election."""

    def __init__(self) -> None:
        self._by_epoch: dict[int, tuple[bool, bool]] = {}

    def make(self, number: int, step: End, epoch: int) -> None:
        """Record the step's promise for voter `number`, unless it has already made one in this epoch."""
        self._by_epoch.setdefault(epoch, (number in step.votes, number in step.pre_votes))

    def grants(self, candidate_epoch: int, pre_vote: bool) -> bool:
        """Return whether the voter grants its vote. Without a promise, it does."""
        votes, pre_votes = self._by_epoch.get(candidate_epoch - (not pre_vote), (True, True))
        return pre_votes if pre_vote else votes


class QuorumStatus(NamedTuple):
    """Node 1's view of the quorum. end, high_watermark: only while it leads; relative to the end of `PREPARATION`."""

    leader: int
    epoch: int
    end: int | None = None
    high_watermark: int | None = None


class QuorumAnswer(NamedTuple):
    """The answer to a step, if it has one. error: Kafka's name, or None."""

    error: str | None = None
    facts: tuple[tuple[str, object], ...] = ()


class LogView(NamedTuple):
    """Node 1's leader, epoch, last epoch and log end, as absolute values."""

    leader: int
    epoch: int
    last_epoch: int
    end: int


#: Node 1 is elected, and its records are committed. `PREPARATION` does this twice, so its log has two epochs.
ELECTED: tuple[QuorumStep, ...] = (Begin(2, 1), End(2), FetchLog(2), FetchLog(3))
PREPARATION: tuple[QuorumStep, ...] = (*ELECTED, *ELECTED)


def leader_and_epoch(step: Begin | End, view: LogView) -> tuple[int, int]:
    """Return the sender and the absolute epoch. In the current epoch, only its leader may send the request."""
    epoch = view.epoch + step.epoch
    if step.epoch == 0 and view.leader in (2, 3):
        return view.leader, epoch
    return step.leader, epoch + (step.epoch == 0 and view.leader == NODE)
