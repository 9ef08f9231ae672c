"""Checks that a leader without a majority resigns in time, even during faults (StaleLeaderBoundedTime).

Example: a firewall drops all packets to leader 1, whose own requests still arrive. It goes on leading, and the brokers
that reach it treat it as the active controller.

The limit is 1.5 fetch timeouts. With four or more voters it is 3, because Kafka's CheckQuorum counts in windows that
restart whenever enough voters have fetched. The checker adds half a fetch timeout, because `raft-fetch` is recorded at
most that often for each voter. It adds another quarter for messages, timers and fsyncs.

- The limit restarts after a pause, after a change of voters, and after the last fsync or timer that a fault delays.
- A process that runs while its wall clock is moved is exempt until it stops, because Raft's timers use that clock.
- A single voter is exempt.
- Where voters can change, a leader uses its own latest voter set, and counts itself only if it is in that set.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import INTACT_CLOCKS, WITH_QUORUM, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.fault_ends import ENDED_EARLY, FaultEnds
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.voters import VOTERS, VoterSets
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, kinds_with

STALE_LEADER = Rule(
    "StaleLeaderBoundedTime",
    "A leader of the quorum resigns if no majority has fetched from it for 1.5 fetch timeouts (3 with four or more "
    "voters).",
    "KAFKA-15489",
    modes=WITH_QUORUM,
    assumes=INTACT_CLOCKS,
)


#: Faults that delay a node's timers or its fsyncs, for which the Raft thread waits; faults that move its wall clock.
DELAY_FAULTS = frozenset(kinds_with(Trait.DELAYS_FSYNC | Trait.DELAYS_TIMERS))
CLOCK_FAULTS = frozenset(kinds_with(Trait.MOVES_CLOCK))
#: Kafka's default, used if the header has no fetch timeout.
DEFAULT_FETCH_TIMEOUT_US = 2_000_000


class Leadership:
    """A running leader.

    contacts: voter -> time of its last fetch. since_us: when the time limit last restarted.
    others: the other voters in the leader's voter set. needed: how many of them must fetch for a majority.
    """

    __slots__ = (
        "contacts",
        "epoch",
        "event",
        "exempt_until_us",
        "last_event",
        "needed",
        "others",
        "reported",
        "since_us",
    )

    def __init__(self, epoch: int, event: Event, voters: tuple[int, ...]) -> None:
        self.epoch = epoch
        self.set_voters(event.node, voters)
        self.event = event.index
        self.last_event = event.index
        self.since_us = event.time_us
        self.contacts: dict[int, int] = {}
        self.exempt_until_us = 0
        self.reported = False

    def set_voters(self, node: int | None, voters: tuple[int, ...]) -> None:
        self.others = tuple(voter for voter in voters if voter != node)
        self.needed = len(voters) // 2 + (0 if node in voters else 1) if self.others else 0


class StaleLeader(BaseChecker):
    """Takes constant time for each event."""

    name = "raft-stale-leader"
    rules = (STALE_LEADER,)
    views = (View.QUORUM,)
    needs = frozenset({"raft-state", "raft-fetch"})
    consumes = frozenset(
        {
            "raft-fetch",
            "node-started",
            "node-stopped",
            "node-paused",
            "node-resumed",
            "heal",
            "quiet-end",
            ENDED_EARLY,
            *VoterSets.CONSUMES,
            *DELAY_FAULTS,
            *CLOCK_FAULTS,
        }
    )

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        timing = header.get("timing") or {}
        self._fetch_timeout_us = timing.get("controller_quorum_fetch_timeout_us", DEFAULT_FETCH_TIMEOUT_US)
        self._leaders: dict[int, Leadership] = {}
        #: The nodes whose clock is or was moved while their process ran. That process is exempt until it stops.
        self._clock_moved: set[int] = set()
        self._clock_faults: FaultEnds[int] = FaultEnds()
        self._stalls: FaultEnds[int] = FaultEnds()
        self._stalled_until_us = self._stalls.until_us
        #: node -> the extra time that each fsync takes
        self._delay_us: dict[int, int] = {}
        self._last: Event | None = None

    def feed(self, event: Event) -> None:
        self._last = event
        if event.type == FAULT:
            self._on_fault(event)
            return
        node = event.node
        if node is None:
            return
        leader = self._leaders.get(node)
        if leader is not None:
            self._check_deadline(event, node, leader)
        if event.f == VOTERS:
            if leader is not None:
                leader.set_voters(node, self.state.voters.of(node))
                leader.since_us = event.time_us
        elif event.f == "raft-state":
            self._on_state(event, node)
        elif event.f == "raft-fetch":
            if leader is not None and leader.epoch == (event.epochs or {}).get("leader_epoch"):
                leader.contacts[event.value["replica"]] = event.time_us
                leader.last_event = event.index
        elif event.f == "node-resumed" or event.f == "node-paused":
            if leader is not None:
                # A paused leader has no deadline. The time limit restarts when it resumes.
                leader.since_us = event.time_us
                leader.contacts.clear()
                stalled_until_us = self._stalled_until_us.get(node, 0)
                leader.exempt_until_us = stalled_until_us if event.f == "node-resumed" else FOREVER_US
        else:
            self._leaders.pop(node, None)
            if self._clock_faults.until_us.get(node, 0) <= event.time_us:
                self._clock_moved.discard(node)

    def _on_state(self, event: Event, node: int) -> None:
        epoch = (event.epochs or {})["leader_epoch"]
        if event.value["state"] != "leader" or node in self._clock_moved:
            self._leaders.pop(node, None)
            return
        self._leaders[node] = leader = Leadership(epoch, event, self.state.voters.of(node))
        leader.exempt_until_us = self._stalled_until_us.get(node, 0)

    def _on_fault(self, event: Event) -> None:
        if event.f == "heal":
            self._end_stalls(event.time_us)
        elif event.f == ENDED_EARLY:
            self._clock_faults.end_early(event)
            self._stalls.end_early(event)
            self._shorten_exemptions(event.time_us)
        if event.error is not None or (event.f not in DELAY_FAULTS and event.f not in CLOCK_FAULTS):
            return
        value = event.value or {}
        nodes = value.get("nodes") or ([] if event.node is None else [event.node])
        for node in nodes:
            leader = self._leaders.get(node)
            if leader is not None:
                self._check_deadline(event, node, leader)
            if event.f in CLOCK_FAULTS:
                self._clock_faults.add(event, (node,), event.time_us + value.get("duration_us", 0))
                self._clock_moved.add(node)
                self._leaders.pop(node, None)
                continue
            # The last fsync may begin just before the end.
            if self._stalled_until_us.get(node, 0) <= event.time_us:
                self._delay_us.pop(node, None)
            delay_us = self._delay_us[node] = self._delay_us.get(node, 0) + value.get("delay_us", 0)
            self._stalls.add(event, (node,), event.time_us + value.get("duration_us", 0), delay_us)
            if leader is not None:
                leader.exempt_until_us = max(leader.exempt_until_us, self._stalled_until_us[node])

    def _end_stalls(self, now_us: int) -> None:
        """End the disk faults. An fsync that has already begun still takes the extra time."""
        for node in self._stalled_until_us:
            self._stalls.end(node, now_us + self._delay_us.pop(node, 0))
        self._shorten_exemptions(now_us)

    def _shorten_exemptions(self, now_us: int) -> None:
        for node, leader in self._leaders.items():
            if leader.exempt_until_us < FOREVER_US:
                leader.exempt_until_us = min(leader.exempt_until_us, self._stalled_until_us.get(node, now_us))

    def _check_deadline(self, event: Event, node: int, leader: Leadership) -> None:
        """Report the leader if its deadline had passed at the time of this event."""
        promised_us = self._fetch_timeout_us * (3 if len(leader.others) <= 2 else 6) // 2
        limit_us = promised_us + self._fetch_timeout_us * 3 // 4
        if not leader.needed or event.time_us - leader.since_us <= limit_us:
            return
        contact_us = leader.since_us
        heard_us = [heard_us for voter, heard_us in leader.contacts.items() if voter in leader.others]
        if len(heard_us) >= leader.needed:
            contact_us = max(contact_us, sorted(heard_us, reverse=True)[leader.needed - 1])
        contact_us = max(contact_us, leader.exempt_until_us)
        if leader.reported or event.time_us - contact_us <= limit_us:
            return
        leader.reported = True
        self.report(
            STALE_LEADER,
            f"Node {node} has led epoch {leader.epoch} of the metadata quorum without a majority since "
            f"{seconds(contact_us)}. Until {seconds(event.time_us)}, too few other voters fetched from it (it needs "
            f"{leader.needed} of {len(leader.others)}), and it was not paused. It must resign within "
            f"{seconds(promised_us)} ({seconds(limit_us)} with the checker's margin).",
            event,
            (leader.event, leader.last_event),
            node=node,
        )

    def finish(self) -> Result:
        """Check the nodes that still lead at the end."""
        if len(self.state.voters.known) <= 1 and not self.counts:
            return self.not_applicable()
        if self._last is not None:
            for node, leader in self._leaders.items():
                self._check_deadline(self._last, node, leader)
        return super().finish()
