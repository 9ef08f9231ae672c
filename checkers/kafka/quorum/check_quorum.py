"""StaleLeaderBoundedTime: a leader that no majority fetches from gives up, also while faults go on.

A running, unpaused leader that for 1.5 fetch time-outs has not heard from enough voters to make a majority with itself
resigns (CheckQuorum). With four voters or more it may take 3, for the check counts in windows that begin anew whenever
enough voters have fetched. Example: a firewall drops everything towards leader 1, whose own requests still arrive; 2 s
later it leads on, and brokers that reach it take it for a live controller (KAFKA-15489).

Fetches are seen through `raft-fetch`, which says of each voter at most one each half fetch time-out; so half a fetch
time-out is added, and a quarter for the time that messages, timers and fsyncs take. A pause, and a fault that holds
up the disk or the timers, begin the time anew when they end, the latter with the last of these. A node whose wall clock
is moved is exempt for the rest of its process, for Raft's timers run on that clock, and so is one whose clock is yet to
be put right. A sole voter has nobody to hear from. Where voters can change, a leader counts by its own last ones, and
itself only if it is one of them; the time begins anew with each change.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    INTACT_CLOCKS,
    WITH_QUORUM,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.voters import VOTERS, VoterSets
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, kinds_with

RULE = Rule(
    "StaleLeaderBoundedTime",
    "A leader of the quorum resigns if no majority has fetched from it for 1.5 fetch timeouts (3 with four or more "
    "voters).",
    "KAFKA-15489", modes=WITH_QUORUM, assumes=INTACT_CLOCKS)


#: Faults that hold up a node's fsyncs, on which its Raft thread waits, or its timers,
#: and faults that move its wall clock.
HOLD_UPS = frozenset(kinds_with(Trait.DELAYS_FSYNC | Trait.DELAYS_TIMERS))
CLOCK_FAULTS = frozenset(kinds_with(Trait.MOVES_CLOCK))
#: The fetch time-out where the header does not say: Kafka's default.
DEFAULT_FETCH_TIMEOUT_US = 2_000_000


class Leadership:
    """A leader that runs. contacts: voter -> when it was last heard of; `since_us`: when the time began anew.

    others: the other voters by which it counts. wanted: how many of them it has to hear from.
    """

    __slots__ = (
        "contacts", "epoch", "event", "exempt_until_us", "last_event", "others", "reported", "since_us", "wanted")

    def __init__(self, epoch: int, event: Event, voters: tuple[int, ...]) -> None:
        self.epoch = epoch
        self.count_by(event.node, voters)
        self.event = event.index
        self.last_event = event.index
        self.since_us = event.time_us
        self.contacts: dict[int, int] = {}
        self.exempt_until_us = 0
        self.reported = False

    def count_by(self, node: int | None, voters: tuple[int, ...]) -> None:
        """These are the voters from now on."""
        self.others = tuple(voter for voter in voters if voter != node)
        self.wanted = len(voters) // 2 + (0 if node in voters else 1) if self.others else 0


class StaleLeader(BaseChecker):
    """Checks the rule in constant time per event."""

    name = "raft-stale-leader"
    rules = (RULE,)
    views = (View.QUORUM,)
    needs = frozenset({"raft-state", "raft-fetch"})
    consumes = frozenset({
        "raft-fetch", "node-started", "node-stopped", "node-paused", "node-resumed", "heal", "quiet-end",
        *VoterSets.CONSUMES,
        *HOLD_UPS, *CLOCK_FAULTS,
    })

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        timing = header.get("timing") or {}
        self._fetch_timeout_us = timing.get("controller_quorum_fetch_timeout_us", DEFAULT_FETCH_TIMEOUT_US)
        self._leaders: dict[int, Leadership] = {}
        #: Node -> until when its clock moves; processes that have run meanwhile are exempt to their end.
        self._clock_moved: dict[int, int] = {}
        self._stalled_until_us: dict[int, int] = {}
        #: node -> how much longer its fsyncs take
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
            self._judge(event, node, leader)
        if event.f == VOTERS:
            if leader is not None:
                leader.count_by(node, self.state.voters.of(node))
                leader.since_us = event.time_us
        elif event.f == "raft-state":
            self._on_state(event, node)
        elif event.f == "raft-fetch":
            if leader is not None and leader.epoch == (event.epochs or {}).get("leader_epoch"):
                leader.contacts[event.value["replica"]] = event.time_us
                leader.last_event = event.index
        elif event.f == "node-resumed" or event.f == "node-paused":
            if leader is not None:
                # While it is paused it owes nothing, and afterwards its time-out counts from the resumption.
                leader.since_us = event.time_us
                leader.contacts.clear()
                stalled_until_us = self._stalled_until_us.get(node, 0)
                leader.exempt_until_us = stalled_until_us if event.f == "node-resumed" else FOREVER_US
        else:
            self._leaders.pop(node, None)
            if self._clock_moved.get(node, 0) <= event.time_us:
                self._clock_moved.pop(node, None)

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
        if event.error is not None or event.f not in HOLD_UPS | CLOCK_FAULTS:
            return
        value = event.value or {}
        nodes = value.get("nodes") or ([] if event.node is None else [event.node])
        for node in nodes:
            leader = self._leaders.get(node)
            if leader is not None:
                self._judge(event, node, leader)
            if event.f in CLOCK_FAULTS:
                until_us = event.time_us + value.get("duration_us", 0)
                self._clock_moved[node] = max(until_us, self._clock_moved.get(node, 0))
                self._leaders.pop(node, None)
                continue
            # The last fsync may begin just before the end.
            if self._stalled_until_us.get(node, 0) <= event.time_us:
                self._delay_us.pop(node, None)
            delay_us = self._delay_us[node] = self._delay_us.get(node, 0) + value.get("delay_us", 0)
            until_us = event.time_us + value.get("duration_us", 0) + delay_us
            self._stalled_until_us[node] = max(until_us, self._stalled_until_us.get(node, 0))
            if leader is not None:
                leader.exempt_until_us = max(leader.exempt_until_us, until_us)

    def _end_stalls(self, now_us: int) -> None:
        """Disks are as they were; but an fsync that was begun before takes as long as it did then."""
        for node, until_us in self._stalled_until_us.items():
            self._stalled_until_us[node] = min(until_us, now_us + self._delay_us.pop(node, 0))
        for node, leader in self._leaders.items():
            if leader.exempt_until_us < FOREVER_US:
                leader.exempt_until_us = min(leader.exempt_until_us, self._stalled_until_us.get(node, now_us))

    def _judge(self, event: Event, node: int, leader: Leadership) -> None:
        """Whether the leader was still in time when this event happened."""
        if not leader.wanted:
            return
        contact_us = leader.since_us
        heard_us = [heard_us for voter, heard_us in leader.contacts.items() if voter in leader.others]
        if len(heard_us) >= leader.wanted:
            contact_us = max(contact_us, sorted(heard_us, reverse=True)[leader.wanted - 1])
        contact_us = max(contact_us, leader.exempt_until_us)
        promised_us = self._fetch_timeout_us * (3 if len(leader.others) <= 2 else 6) // 2
        limit_us = promised_us + self._fetch_timeout_us * 3 // 4
        if leader.reported or event.time_us - contact_us <= limit_us:
            return
        leader.reported = True
        self.report(
            RULE,
            f"Node {node} has led epoch {leader.epoch} of the metadata quorum without a majority since "
            f"{seconds(contact_us)}: until {seconds(event.time_us)} fewer than {leader.wanted} of the other "
            f"voters ({len(leader.others)}) have fetched from it, while it ran and was not paused. "
            "It must resign within "
            f"{seconds(promised_us)}, and had {seconds(limit_us)}.",
            event, (leader.event, leader.last_event), node=node)

    def finish(self) -> Result:
        """Judge those that lead to the end."""
        if len(self.state.voters.known) <= 1 and not self.counts:
            return self.not_applicable()
        if self._last is not None:
            for node, leader in self._leaders.items():
                self._judge(self._last, node, leader)
        return super().finish()
