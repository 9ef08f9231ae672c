"""The unclean elections that clients asked a real cluster for, and how long each can lose records.

The history does not show which records an election took. The former leader may go on acknowledging writes for a while.
That is over when a poll after the response shows a new leader epoch with all replicas in the ISR.

Checkers tolerate the loss of a record that was sent before that end. A poll (`LeaderSeen`) is a broker's metadata about
the partition.
"""

from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy.causes import UNCLEAN_ELECTION, Cause
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE


class UncleanElection(NamedTuple):
    """A request that has not failed.

    end: the index of the event from which no record that is sent can be affected.
    """

    asked: ev.ElectLeader
    end: int

    @property
    def cause(self) -> Cause:
        return Cause(UNCLEAN_ELECTION, events=(self.asked.index,))


def unclean_elections(timeline: Timeline, partition: str | None = None) -> list[UncleanElection]:
    """Return the elections of one partition ("orders-0"), or of all."""
    found = []
    for asked in timeline.all(ev.ElectLeader, key=partition):
        if asked.type == INVOKE and asked.election_type == "unclean":
            later = timeline.later(asked.index, ev.ElectLeader, key=asked.key)
            answer = next((answer for answer in later if answer.process == asked.process), None)
            if answer is None or answer.type != FAIL:
                found.append(UncleanElection(asked, NEVER if answer is None else _end(timeline, asked, answer)))
    return found


def _end(timeline: Timeline, asked: ev.ElectLeader, answer: ev.ElectLeader) -> int:
    epoch = max((seen.leader_epoch for seen in timeline.earlier(asked.index, ev.LeaderSeen, key=asked.key)), default=-1)
    polls = timeline.later(answer.index, ev.LeaderSeen, key=asked.key)
    return next((poll.index for poll in polls if poll.leader_epoch > epoch and {*poll.replicas} <= {*poll.isr}), NEVER)
