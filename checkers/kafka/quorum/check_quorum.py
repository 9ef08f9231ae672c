"""Checks that a leader without a majority resigns in time, even during faults (StaleLeaderBoundedTime).

The base class runs the clocks, and reports one that passes its `Deadline`. `Needs(..., only_timers=True)` means that a
network fault does not postpone the deadline, because a leader that is cut off is exactly what the rule is about.

*StaleLeaderBoundedTime.* Example: a firewall drops all packets to leader 1, whose own requests still arrive. It goes on
leading, and the brokers that reach it treat it as the active controller.

*StaleLeaderBoundedTime.* The limit is longer with four or more voters, because Kafka's CheckQuorum counts in windows
that restart whenever enough voters have fetched. The checker adds half a fetch timeout, because a voter's fetches are
recorded at most that often. It adds another quarter for messages, timers and fsyncs. Also:

- The limit restarts after a pause, after a change of voters, and after the last fsync or timer that a fault delays.
- A process that runs while its wall clock is moved is exempt until it stops, because Raft's timers use that clock.
- A single voter is exempt.
- Where voters can change, a leader uses its own latest voter set, and counts itself only if it is in that set.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_QUORUM, Layer
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import Clock, Deadline, DeadlineChecker, timed_rule
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import NodeStarted, NodeStopped, RaftFetch, RaftState, RaftVoters

STALE_LEADER = timed_rule(
    "StaleLeaderBoundedTime",
    "A leader of the quorum resigns if no majority has fetched from it for 1.5 fetch timeouts (3 with four or more "
    "voters).",
    source="KAFKA-15489",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)

#: Kafka's default, used if the header has no fetch timeout.
_FETCH_TIMEOUT_US = 2_000_000


class StaleLeader(DeadlineChecker):
    """Checks that a quorum leader resigns in time when no majority fetches from it.

    A clock runs for each leader. It restarts whenever a majority has fetched.
    """

    name = "raft-stale-leader"
    claim = ClaimKind.RECOVERY
    rules = (STALE_LEADER,)
    due = MappingProxyType({STALE_LEADER: RaftFetch})
    views = (View.QUORUM,)
    needs = frozenset({"raft-state", "raft-fetch"})
    frequent = frozenset({"raft-fetch"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        timeout_us: int = header.timing.get("controller_quorum_fetch_timeout_us", _FETCH_TIMEOUT_US)
        self._window_us = timeout_us * 3 // 2
        self._resignation = Deadline(
            STALE_LEADER,
            self._window_us + timeout_us * 3 // 4,
            "Node {node} should have resigned as the leader of the metadata quorum",
            "It has had no fetches from a majority of the voters",
            self._resignation_needs,
        )
        #: leader -> its epoch; -> voter -> its last fetch in that epoch
        self._epochs: dict[int, int] = {}
        self._fetches: dict[int, dict[int, RaftFetch]] = {}

    @handles()
    def _on_state(self, event: RaftState | NodeStarted | NodeStopped) -> None:
        self.stop(self._resignation, event.node)
        if isinstance(event, RaftState) and event.state == "leader":
            self._epochs[event.node], self._fetches[event.node] = event.leader_epoch, {}
            self.start(self._resignation, event, event.node)

    @handles()
    def _on_voters(self, event: RaftVoters) -> None:
        self.restart(self._resignation, event, event.node)

    @handles()
    def _on_fetch(self, event: RaftFetch) -> None:
        node = event.node
        start = self.clocks.get((self._resignation, event.node, ""))
        if start is None or event.leader_epoch != self._epochs[node]:
            return
        self._fetches[node][event.replica] = event
        voters = self.state.voters.of(node)
        fetches = sorted(fetch for voter, fetch in self._fetches[node].items() if voter in voters)
        # The followers that make a majority. The clock restarts at the oldest of that many latest fetches.
        needed = len(voters) // 2 + (1 if node not in voters else 0)
        if 0 < needed <= len(fetches):
            self.restart(self._resignation, max(start, fetches[-needed]), node)

    def _exemptions(self, deadline: Deadline, clock: Clock, event: Event) -> Iterator[Exemption]:
        if self.state.faults.has_moved_clock(clock.node):
            yield from exemptions.moved_clock(clock.node, clock.start, event.time_us)
        yield from super()._exemptions(deadline, clock, event)

    def _resignation_needs(self, clock: Clock) -> Iterator[Needs]:
        if others := len(set(self.state.voters.of(clock.node)) - {clock.node}):
            yield Needs((clock.node,), extra_us=self._window_us if others > 2 else 0, only_timers=True)

    def finish(self) -> Result:
        result = super().finish()
        return result if len(self.state.voters.known) > 1 or self.violations else self.not_applicable()
