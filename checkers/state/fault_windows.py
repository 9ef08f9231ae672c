"""Tracks since when no fault affects a node or a link. Recovery deadlines are counted from that time.

A node is *healthy* while its process runs, is not paused, and no fault affects it. A group of nodes is healthy if, in
addition, no fault affects a link between them. Example: broker 2 was disconnected from voter 101 from 5 s to 8 s. The
group {2, 101} is healthy since 8 s, and {2, 102} since the start.

A fault lasts for its `duration_us`, or until its `ended-early` or the heal. Its effect can last longer, so the window
is extended: by the latency of a slow link, by the delay of an fsync, and by the error of a wall clock.
"""

from collections.abc import Collection, Iterable, Sequence
from itertools import combinations
from typing import Any

from fencepost.checkers.state.fault_ends import ENDED_EARLY, FaultEnds
from fencepost.checkers.state.voters import VoterSets
from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.vocabulary import MARKS

FOREVER_US = 1 << 62
DIRECTORY_FAULTS = frozenset(kinds_with(Trait.FAILS_LOG_DIRECTORY))

Place = int | tuple[int, int]


class FaultWindows:
    """Takes every fault, and the events of `CONSUMES`.

    A voter that has lost its disk or changed its address counts as permanently down. It is stored under its negated id,
    because another voter may run on the same node. A failed log directory does not make a node unhealthy: see
    `directory_repaired_us`.
    """

    PROCESS_EVENTS = frozenset({"node-started", "node-stopped", "node-paused", "node-resumed"})
    CONSUMES = PROCESS_EVENTS | VoterSets.CONSUMES

    def __init__(self, voters: VoterSets) -> None:
        self._voters = voters
        self._directories: FaultEnds[int] = FaultEnds()
        #: broker -> when its last failed log directory is repaired
        self.directory_repaired_us = self._directories.until_us
        #: By node or directed link.
        self._windows: FaultEnds[Place] = FaultEnds()
        #: node -> the other ends of its links in `_windows`
        self._linked: dict[int, set[int]] = {}
        self._down: dict[int, str] = {}
        #: node -> when its process last started or resumed
        self._started_us: dict[int, int] = {}
        #: Cache of `earliest_majority`, which rules call very often. Every change clears it.
        self._earliest: dict[tuple[int, ...], tuple[int, tuple[int, ...]]] = {}

    def take(self, event: Event) -> None:
        if event.type == FAULT:
            if event.f == "heal":
                self._heal(event)
            elif event.f == ENDED_EARLY:
                self._windows.end_early(event)
                self._directories.end_early(event)
            elif event.f not in MARKS and event.error is None and isinstance(event.value, dict):
                self._fault(event, event.value)
        elif event.f in VoterSets.CONSUMES:
            if not self._voters.changed:
                return
            self._down.update((-voter, "can no longer vote") for voter in self._voters.lost)
        elif event.node is not None:
            if event.f in ("node-stopped", "node-paused"):
                self._down[event.node] = "is down" if event.f == "node-stopped" else "is paused"
            else:
                self._down.pop(event.node, None)
                self._started_us[event.node] = event.time_us
        self._earliest.clear()

    def _fault(self, event: Event, value: dict[str, Any]) -> None:
        duration_us = value.get("duration_us", 0)
        after_us = sum(value.get(name) or 0 for name in ("latency_us", "delay_us"))
        after_us += abs(value.get("offset_us") or 0) + duration_us * abs(value.get("rate_ppm") or 0) // 1_000_000
        until_us = FOREVER_US - after_us if value.get("remains") else event.time_us + duration_us
        if event.f in DIRECTORY_FAULTS:
            self._directories.add(event, value.get("nodes", ()), until_us, after_us)
            return
        links = value.get("links")
        places: Iterable[Place] = value.get("nodes", ()) if links is None else [(one, two) for one, two in links]
        self._windows.add(event, places, until_us, after_us)
        for one, two in links or ():
            if one != two:
                self._linked.setdefault(one, set()).add(two)

    def _heal(self, event: Event) -> None:
        outside = (event.value or {}).get("outside", ())
        for place in self._windows.until_us:
            ends = place if isinstance(place, tuple) else (place,)
            if not any(node in outside for node in ends):
                self._windows.end(place, event.time_us)
        for node in self.directory_repaired_us:
            self._directories.end(node, event.time_us)
        for node in outside:
            self._windows.replace(node, FOREVER_US, "a permanent fault")

    def is_up(self, node: int) -> bool:
        """Whether the process runs and is not paused."""
        return node not in self._down

    def healthy_since(self, nodes: Collection[int]) -> int:
        """Return the time (microseconds) from which the group is healthy. It may be in the future."""
        since_us, until_us = 0, self._windows.until_us
        for node in nodes:
            if node in self._down:
                return FOREVER_US
            if node in self._started_us and self._started_us[node] > since_us:
                since_us = self._started_us[node]
            if node in until_us and until_us[node] > since_us:
                since_us = until_us[node]
            if node in self._linked:
                for other in self._linked[node].intersection(nodes):
                    if until_us[node, other] > since_us:
                        since_us = until_us[node, other]
        return since_us

    def earliest_majority(self, members: Sequence[int], *others: int) -> tuple[int, tuple[int, ...]]:
        """Find the majority of `members` that, together with `others`, is healthy first. Return (time, majority)."""
        key = (len(members), *members, *others)
        found = self._earliest.get(key)
        if found is None:
            for ids in combinations(members, len(members) // 2 + 1):
                each = self.healthy_since(ids + others), ids
                if found is None or each < found:
                    found = each
            found = self._earliest[key] = found or (0, ())
        return found

    def describe(self, time_us: int) -> str:
        """List the faults that are active at that time, for a message."""
        found = [f"node {abs(node)} {state}" for node, state in sorted(self._down.items())]
        affected: dict[str, dict[int, None]] = {}
        for place, kind in self._windows.kinds.items():
            if self._windows.until_us[place] > time_us:
                affected.setdefault(kind, {}).update(dict.fromkeys(place if isinstance(place, tuple) else (place,)))
        found += [f"{kind} on nodes {sorted(nodes)}" for kind, nodes in sorted(affected.items())]
        return "; ".join(found) or "nothing"
