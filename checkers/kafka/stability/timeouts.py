"""NoEarlyTimeout: a member is expelled for silence only after a whole timeout, which a new leader starts again.

The rule holds during faults too, because it compares only times on one node. Example: a rebalance completes, its timer
is not cancelled, and later expels every member of the stable group. Or a new controller fences a broker at once,
because it did not restart the sessions. `NoSpuriousFencing` and `ZkSessionKept` check the time since the last contact.
"""

from typing import Any

from fencepost.checkers.core.rule import INTACT_CLOCKS, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, kinds_with

EARLY = Rule(
    "NoEarlyTimeout",
    "A member is expelled only after a whole timeout, which each new leader restarts.",
    "manual",
    assumes=INTACT_CLOCKS,
)

MEMBER_EXPIRED = "group-member-expired"


class Timeouts(BaseChecker):
    """Constant time for each event."""

    name = "timeouts"
    rules = (EARLY,)
    views = (View.WHOLE,)
    consumes = frozenset(
        {
            MEMBER_EXPIRED,
            "coordinator-loading",
            "broker-changed",
            "controller-claimed",
            "zk-session-expired",
            "zk-state",
            "isr-proposed",
            "isr-changed",
            "leader-start",
            *kinds_with(Trait.MOVES_CLOCK),
        }
    )

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        """Older histories keep their verdicts."""
        return MEMBER_EXPIRED in (header.get("observations") or (MEMBER_EXPIRED,))

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._timing: dict[str, int] = header.get("timing") or {}
        #: (the event's name, node, key) -> the last event with which the node took that role
        self._roles: dict[tuple[str, int | None, str | None], Event] = {}
        #: (leader, partition) -> the members that have been in its ISR since its epoch began
        self._first_members: dict[tuple[int | None, str | None], set[int]] = {}
        #: The nodes whose wall clock was moved. The lag of followers is measured with it.
        self._moved_clocks: set[int] = set()

    def feed(self, event: Event) -> None:
        value = event.value
        if event.type == FAULT:
            self._moved_clocks.update(value.get("nodes", ()))
        elif event.f == MEMBER_EXPIRED:
            self._on_member_expired(event, f"member {value['member']} of group {event.key}", value["timeout_us"])
        elif event.f == "broker-changed":
            if value["state"] == "FENCED":
                timeout_us = self._timing["broker_session_timeout_us"]
                self._check_role(event, f"broker {value['broker']}", "controller-claimed", None, timeout_us)
        elif event.f == "zk-session-expired":
            self._check_role(event, f"session {value['session']}", "zk-state", None, value["timeout_us"])
        elif event.f == "isr-proposed":
            self._on_isr_proposed(event)
        elif event.f == "isr-changed":
            self._first_members.get((event.node, event.key), set()).intersection_update(value["isr"])
        else:
            self._roles[event.f, event.node, event.key] = event
            if event.f == "leader-start":
                self._first_members[event.node, event.key] = set(value["isr"])

    def _on_member_expired(self, event: Event, who: str, timeout_us: int) -> None:
        waited_us = event.value["waited_us"]
        if waited_us < timeout_us:
            self.report(
                EARLY,
                f"At {seconds(event.time_us)} node {event.node} expelled {who} after {seconds(waited_us)} of "
                f"its {event.value['timer']} timeout of {seconds(timeout_us)}.",
                event,
            )
        else:
            self._check_role(event, who, "coordinator-loading", event.value["partition"], timeout_us)

    def _on_isr_proposed(self, event: Event) -> None:
        removed = self._first_members.get((event.node, event.key), set()).difference(event.value["isr"])
        if removed and event.node not in self._moved_clocks:
            who = f"{sorted(removed)} from the ISR of {event.key}"
            self._check_role(event, who, "leader-start", event.key, self._timing["replica_lag_time_max_us"])

    def _check_role(self, event: Event, who: str, role: str, key: str | None, timeout_us: int) -> None:
        began = self._roles.get((role, event.node, key))
        if began is not None and event.time_us - began.time_us < timeout_us:
            self.report(
                EARLY,
                f"At {seconds(event.time_us)} node {event.node} expelled {who}, only "
                f"{seconds(event.time_us - began.time_us)} after it took over (event {began.index}). The timeout is "
                f"{seconds(timeout_us)}.",
                event,
                (began.index,),
            )
