"""Which nodes the faults let alone, and since when: what may be demanded of them while others are struck.

A node is calm while its process runs, is not paused, and no fault strikes it; two nodes are connected while none
touches the links between them. Example: broker 2 was cut off from voter 101 from 5 s to 8 s; so the two are calm
together since 8 s, and broker 2 and voter 102 since the start.

A fault lasts for its `duration_us` or to the heal. What it held up goes on for a while after it: a message for as long
as its link was slow, an fsync for as long as it was delayed; a wall clock that was put back stands still, as it were,
for as long as it was off.
"""

from collections.abc import Iterable, Sequence
from itertools import combinations
from typing import Any

from fencepost.checkers.state.voters import VoterSets
from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.vocabulary import MARKS

FOREVER_US = 1 << 62

Place = int | tuple[int, int]


class FaultWindows:
    """Takes every fault, and the events of `CONSUMES`.

    A voter that has lost its disk or has moved counts as down for ever, under its negated id, because another voter may
    run on the same node. A failed log directory is not counted: see `directory_repaired_us`.
    """

    PROCESS_EVENTS = frozenset({"node-started", "node-stopped", "node-paused", "node-resumed"})
    CONSUMES = PROCESS_EVENTS | VoterSets.CONSUMES

    def __init__(self, voters: VoterSets) -> None:
        self._voters = voters
        #: broker -> when its last failed log directory is repaired
        self.directory_repaired_us: dict[int, int] = {}
        #: node or directed link -> (until when, what strikes it)
        self._struck: dict[Place, tuple[int, str]] = {}
        self._down: dict[int, str] = {}
        #: node -> when its process was last started, or went on
        self._back_us: dict[int, int] = {}
        #: What `earliest_majority` said since something changed last: it is asked for every gap, again and again.
        self._earliest: dict[tuple[int, ...], tuple[int, tuple[int, ...]]] = {}

    def take(self, event: Event) -> None:
        """Learn from an event."""
        if event.type == FAULT:
            if event.f == "heal":
                self._heal(event)
            elif event.f not in MARKS and event.error is None and isinstance(event.value, dict):
                self._fault(event, event.value)
        elif event.f in VoterSets.CONSUMES:
            if not self._voters.changed:
                return
            self._down.update((-voter, "is lost to the quorum") for voter in self._voters.lost)
        elif event.node is not None:
            if event.f in ("node-stopped", "node-paused"):
                self._down[event.node] = "is down" if event.f == "node-stopped" else "is paused"
            else:
                self._down.pop(event.node, None)
                self._back_us[event.node] = event.time_us
        self._earliest.clear()

    def _fault(self, event: Event, value: dict[str, Any]) -> None:
        duration_us = value.get("duration_us", 0)
        after_us = sum(value.get(name) or 0 for name in ("latency_us", "delay_us"))
        after_us += abs(value.get("offset_us") or 0) + duration_us * abs(value.get("rate_ppm") or 0) // 1_000_000
        until_us = FOREVER_US if value.get("remains") else event.time_us + duration_us + after_us
        if has_trait(event.f, Trait.FAILS_LOG_DIRECTORY):
            for node in value.get("nodes", ()):
                self.directory_repaired_us[node] = max(self.directory_repaired_us.get(node, 0), until_us)
            return
        links = value.get("links")
        places: Iterable[Place] = value.get("nodes", ()) if links is None else [(one, two) for one, two in links]
        for place in places:
            self._struck[place] = max(self._struck.get(place, (0, "")), (until_us, event.f))

    def _heal(self, event: Event) -> None:
        outside = (event.value or {}).get("outside", ())
        for place, (until_us, kind) in self._struck.items():
            ends = place if isinstance(place, tuple) else (place,)
            if not any(node in outside for node in ends):
                self._struck[place] = (min(until_us, event.time_us), kind)
        for node, until_us in self.directory_repaired_us.items():
            self.directory_repaired_us[node] = min(until_us, event.time_us)
        for node in outside:
            self._struck[node] = (FOREVER_US, "a fault that remains")

    def is_up(self, node: int) -> bool:
        """Whether the process runs and is not paused."""
        return node not in self._down

    def healthy_since(self, nodes: Iterable[int]) -> int:
        """Since when (or, if that lies ahead, from when on) these nodes are calm and connected with each other."""
        members = sorted(set(nodes))
        if any(node in self._down for node in members):
            return FOREVER_US
        since_us = 0
        for node in members:
            since_us = max(since_us, self._back_us.get(node, 0), self._struck.get(node, (0, ""))[0])
        for pair in combinations(members, 2):
            for link in (pair, pair[::-1]):
                since_us = max(since_us, self._struck.get(link, (0, ""))[0])
        return since_us

    def earliest_majority(self, members: Sequence[int], *others: int) -> tuple[int, tuple[int, ...]]:
        """The majority of the members that is calm since the earliest, together with others: (since when, who)."""
        asked = (len(members), *members, *others)
        found = self._earliest.get(asked)
        if found is None:
            least = len(members) // 2 + 1
            found = self._earliest[asked] = min(
                ((self.healthy_since((*ids, *others)), ids) for ids in combinations(members, least)), default=(0, ()))
        return found

    def describe(self, time_us: int) -> str:
        """What strikes now, and whom."""
        found = [f"{abs(node)} {state}" for node, state in sorted(self._down.items())]
        struck: dict[str, dict[int, None]] = {}
        for place, (until_us, kind) in self._struck.items():
            if until_us > time_us:
                struck.setdefault(kind, {}).update(dict.fromkeys(place if isinstance(place, tuple) else (place,)))
        found += [f"{kind} at {sorted(nodes)}" for kind, nodes in sorted(struck.items())]
        return "; ".join(found) or "nothing"
