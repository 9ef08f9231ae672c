"""LeaderStability: nobody raises the quorum's epoch over the heads of voters that are content with their leader.

With PreVote (KIP-996) a voter asks whether it could win before it becomes a candidate in a new epoch. A leader, and a
follower that has fetched from its leader in this epoch, say no. So as long as so many voters have been content since
before it asked that the others are no majority, it cannot become a candidate. Example: voter 3 is cut off for some
seconds, raises its epoch from 4 to 9 meanwhile, and so deposes the healthy leader 1 when the link is back.

A follower is known to have fetched when it appends, or moves its high watermark, as a follower. A voter that has to
take over a higher epoch from somebody's question is no longer content, so that the quorum's own way of dealing with
epochs that ran ahead is not an offence; nor is a candidate that a restart takes back to its epoch. Without PreVote
(`fencepost.raft.prevote`=false, Kafka 3.9) nothing is promised.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    INTACT_CLOCKS,
    WITH_QUORUM,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

RULE = Rule(
    "LeaderStability", "With pre-vote, a voter does not start an election while a majority still follows the leader.",
    "KIP-996", modes=WITH_QUORUM, assumes=INTACT_CLOCKS)



class LeaderStability(BaseChecker):
    """Checks the rule; constant time per event, one look at each voter per candidacy."""

    name = "raft-stability"
    rules = (RULE,)
    views = (View.QUORUM,)
    needs = frozenset({"raft-state", "raft-append", "raft-high-watermark"})
    consumes = frozenset({"raft-append", "raft-high-watermark", "node-started", "raft-state"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        properties = header.get("properties") or {}
        self._promised = str(properties.get("fencepost.raft.prevote", "true")).lower() != "false"
        #: voter -> its state's name, its epoch, and the event that told it
        self._states: dict[int, tuple[str, int, Event]] = {}
        #: voter -> the event since which it is content with the leader of its epoch
        self._content: dict[int, Event] = {}

    def feed(self, event: Event) -> None:
        node = event.node
        if node is None or node not in self.state.voters.known:
            return
        if event.f == "raft-state":
            self._on_state(event, node)
        elif event.f == "node-started":
            self._content.pop(node, None)
        elif node not in self._content and self._states.get(node, ("", 0))[0] == "follower":
            self._content[node] = event

    def _on_state(self, event: Event, node: int) -> None:
        state, epoch = event.value["state"], (event.epochs or {})["leader_epoch"]
        before = self._states.get(node)
        self._states[node] = (state, epoch, event)
        self._content.pop(node, None)
        if state == "leader":
            self._content[node] = event
        elif state == "candidate" and self._promised and before is not None and epoch > before[1]:
            self._check(event, node, epoch, before[2] if before[0] == "prospective" else event)

    def _check(self, event: Event, node: int, epoch: int, asked: Event) -> None:
        voters = self.state.voters.of(node)
        content = {voter: since for voter, since in self._content.items()
                   if voter in voters and since.index < asked.index}
        others = len(voters) - len(content)
        if others > len(voters) // 2:
            return
        self.report(
            RULE,
            f"At {seconds(event.time_us)} voter {node} became a candidate in epoch {epoch}, although voters "
            f"{', '.join(map(str, sorted(content)))} had been content with their leader since before it could ask "
            f"(at {seconds(asked.time_us)}); without them there is no majority that could have encouraged it. This "
            f"deposes a leader that works.", event, (asked.index, *(since.index for since in content.values())))

    def finish(self) -> Result:
        """What was found; nothing is promised without PreVote."""
        return super().finish() if self._promised else self.not_applicable()
