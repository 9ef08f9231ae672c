"""Checks that pre-vote protects a working leader from needless elections (LeaderStability).

*LeaderStability.* Example: voter 3 is partitioned for some seconds and raises its epoch from 4 to 9. When the link is
back, it deposes the healthy leader 1.

*LeaderStability.* With pre-vote, a voter asks whether it could win before it becomes a candidate. The leader refuses,
and so does each follower that has fetched from it in this epoch. The checker calls these voters loyal. It reports a
candidate if, without the voters that were loyal before its pre-vote began, no majority remains. In detail:

- A follower has fetched if it has appended a batch or moved its high watermark.
- Any change of state ends a voter's loyalty, including the adoption of a higher epoch from a request.
- A leader that has resigned does not work, so its followers are not loyal any more.
- A candidate that restarts in the same epoch is not reported.
- Nothing is checked with `fencepost.raft.prevote`=false, as in Kafka 3.9.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_CLOCKS, MECHANISM, WITH_QUORUM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

LEADER_STABILITY = Rule(
    "LeaderStability",
    "With pre-vote, a voter does not start an election while a majority still follows the leader.",
    "KIP-996",
    modes=WITH_QUORUM,
    assumes=INTACT_CLOCKS,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)


class LeaderStability(BaseChecker):
    """Checks that pre-vote protects a working quorum leader from needless elections.

    Takes constant time for each event, and looks at every voter for each new candidate.
    """

    name = "raft-stability"
    claim = ClaimKind.RECOVERY
    rules = (LEADER_STABILITY,)
    due = MappingProxyType({LEADER_STABILITY: ev.ControllerClaimed})
    views = (View.QUORUM,)
    needs = frozenset({"raft-state", "raft-append", "raft-high-watermark"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        properties = header.properties
        self._has_pre_vote = str(properties.get("fencepost.raft.prevote", "true")).lower() != "false"
        #: voter -> (state, epoch, event)
        self._states: dict[int, tuple[str, int, Event]] = {}
        #: voter -> the event since which it leads, or fetches from the leader of its epoch
        self._loyal: dict[int, Event] = {}
        #: The epochs whose leader has resigned.
        self._resigned: set[int] = set()

    @handles()
    def _on_event(self, event: ev.RaftState | ev.NodeStarted | ev.RaftAppend | ev.RaftHighWatermark) -> None:
        node = event.node
        if node not in self.state.voters.known:
            return
        if isinstance(event, ev.RaftState):
            self._on_state(event, node)
        elif event.f == "node-started":
            self._loyal.pop(node, None)
        elif node not in self._loyal and self._states.get(node, ("", 0))[0] == "follower":
            self._loyal[node] = event

    def _on_state(self, event: ev.RaftState, node: int) -> None:
        state, epoch = event.state, event.leader_epoch
        before = self._states.get(node)
        self._states[node] = (state, epoch, event)
        self._loyal.pop(node, None)
        if state == "leader":
            self._loyal[node] = event
        elif state == "resigned":
            self._resigned.add(epoch)
        elif state == "candidate" and self._has_pre_vote:
            self.compared(LEADER_STABILITY)
            if before is None:
                return
            former_state, former_epoch, entered = before
            if epoch > former_epoch:
                # A voter is prospective while it asks for pre-votes.
                self._check(event, node, epoch, pre_vote=entered if former_state == "prospective" else event)

    def _check(self, event: Event, node: int, epoch: int, pre_vote: Event) -> None:
        voters = self.state.voters.of(node)
        loyal = {
            voter: since
            for voter, since in self._loyal.items()
            if voter in voters and since.index < pre_vote.index and self._states[voter][1] not in self._resigned
        }
        others = len(voters) - len(loyal)
        if others > len(voters) // 2:
            return
        self.report(
            LEADER_STABILITY,
            f"At {seconds(event.time_us)} voter {node} became a candidate in epoch {epoch}, although voters "
            f"{', '.join(map(str, sorted(loyal)))} still supported their leader when its pre-vote began (at "
            f"{seconds(pre_vote.time_us)}). No majority can have granted that pre-vote. The election deposes a working "
            "leader.",
            event,
            (pre_vote.index, *(since.index for since in loyal.values())),
        )

    @property
    def is_applicable(self) -> bool:
        return self._has_pre_vote and super().is_applicable
