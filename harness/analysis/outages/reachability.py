"""Which nodes run and reach each other at a moment of a history, and which fault hit a node last.

A node that is paused or down is unreachable. Two nodes cannot reach each other while a fault cuts their link in one
direction or both. Faults that only delay or lose a part of the traffic cut nothing. A `hold` stalls only the
connections that were open when it began, so it counts until a message is known to have passed (see `is_stalled`).
"""

from collections.abc import Iterable, Sequence

from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, has_trait

FOREVER_US = 1 << 62
#: A fault with one of these fields degrades its links but does not cut them.
_OPEN = ("latency_us", "delay_us", "loss_per_mille", "period_us")


class Reachability:
    """Tracks faults and process events.

    next_end_us: the time at which the next cut expires. The caller must call `end_cuts` then.
    """

    CONSUMES = ("node-started", "node-resumed", "node-stopped", "node-paused")

    def __init__(self) -> None:
        self.next_end_us = FOREVER_US
        self._unavailable: dict[int, None] = {}
        #: directed link -> the end of its cut
        self._cuts: dict[tuple[int, int], int] = {}
        #: directed link -> (start, end) of each `hold`
        self._holds: dict[tuple[int, int], list[tuple[int, int]]] = {}
        #: The faults that have cut or held links, except those that ended early.
        self._blocking: list[Event] = []
        #: node -> (kind, end, index) of the last fault that hit it, and of the faults that were still active then
        self._faults: dict[int, list[tuple[str, int, int]]] = {}

    def feed(self, event: Event) -> bool:
        """Process an event. Return whether reachability may have changed."""
        if event.type == FAULT:
            if event.f == "ended-early":
                return self._end_early(event.value["ended"], event.time_us)
            return self._heal(event) if event.f == "heal" else self._fault(event)
        if event.node is not None and event.f in ("node-stopped", "node-paused"):
            self._unavailable[event.node] = None
        elif event.node is not None:
            self._unavailable.pop(event.node, None)
        return True

    def end_cuts(self, now_us: int) -> None:
        """Remove the cuts and holds that have expired."""
        self._cuts = {link: until_us for link, until_us in self._cuts.items() if until_us > now_us}
        self._holds = {
            link: left for link, holds in self._holds.items() if (left := [hold for hold in holds if hold[1] > now_us])
        }
        ends_us = [until_us for holds in self._holds.values() for _, until_us in holds]
        self.next_end_us = min([*self._cuts.values(), *ends_us], default=FOREVER_US)

    @property
    def has_holds(self) -> bool:
        """Whether a `hold` is active on any link."""
        return bool(self._holds)

    def is_stalled(self, one: int, other: int, passed_us: int) -> bool:
        """Whether a `hold` stalls a connection of two nodes, over which a message last passed at `passed_us`."""
        return any(
            from_us >= passed_us for link in ((one, other), (other, one)) for from_us, _ in self._holds.get(link, ())
        )

    def is_cut(self, one: int, other: int) -> bool:
        """Whether the link between two nodes is cut, in one direction or both."""
        return (one, other) in self._cuts or (other, one) in self._cuts

    def runs(self, node: int | None) -> bool:
        """Return whether the node is neither down nor paused. False for None."""
        return node is not None and node not in self._unavailable

    def connected(self, one: int, other: int) -> bool:
        """Return whether both nodes run and can reach each other."""
        return one not in self._unavailable and other not in self._unavailable and not self.is_cut(one, other)

    def reaches_majority(self, node: int, others: Sequence[int], passed_us: int = FOREVER_US) -> bool:
        """Return whether the node reaches a majority of `others`, which may include itself. True if there are none.

        passed_us: as in `is_stalled`. By default holds are ignored.
        """
        return not others or len(others) < 2 * sum(
            node == other or (self.connected(node, other) and not self.is_stalled(node, other, passed_us))
            for other in others
        )

    def fault_at(self, nodes: Iterable[int | None], now_us: int) -> str | None:
        """Return the kind of the fault that is active at one of the nodes or has stopped it. Earlier nodes win."""
        for node in nodes:
            for kind, until_us, _ in reversed([] if node is None else self._faults.get(node, [])):
                if until_us >= now_us or node in self._unavailable:
                    return kind
        return None

    def _heal(self, event: Event) -> bool:
        outside = (event.value or {}).get("outside", ())
        self._cuts = {link: FOREVER_US for link in self._cuts if link[0] in outside or link[1] in outside}
        self._holds, self._blocking, self.next_end_us = {}, [], FOREVER_US
        return True

    def _end_early(self, index: int, now_us: int) -> bool:
        """End a fault that has reached its `until`. Other faults may still block the same links."""
        for faults in self._faults.values():
            faults[:] = [(kind, now_us if one == index else until_us, one) for kind, until_us, one in faults]
        self._blocking = [fault for fault in self._blocking if fault.value["fault"] != index]
        self._cuts, self._holds = {}, {}
        for fault in self._blocking:
            self._block(fault)
        self.end_cuts(now_us)
        return True

    def _fault(self, event: Event) -> bool:
        value = event.value if isinstance(event.value, dict) else {}
        if event.error is not None or "fault" not in value:
            return False
        until_us = _end_us(event)
        links = [(one, other) for one, other in value.get("links") or ()]
        is_open = any(value.get(name) for name in _OPEN)
        for node in dict.fromkeys([*value.get("nodes", ()), *(end for link in links for end in link)]):
            active = [fault for fault in self._faults.get(node, ()) if fault[1] >= event.time_us]
            # A fault that only delays is the cause where no other is active.
            active.insert(0 if is_open else len(active), (event.f, until_us, value["fault"]))
            self._faults[node] = active
        if not links or is_open or until_us <= event.time_us:
            return False
        self._blocking.append(event)
        self._block(event)
        return True

    def _block(self, event: Event) -> None:
        until_us = _end_us(event)
        for one, other in event.value["links"]:
            link = (one, other)
            if has_trait(event.f, Trait.HOLDS_MESSAGES):
                self._holds.setdefault(link, []).append((event.time_us, until_us))
            else:
                self._cuts[link] = max(until_us, self._cuts.get(link, 0))
        self.next_end_us = min(self.next_end_us, until_us)


def _end_us(fault: Event) -> int:
    return FOREVER_US if fault.value.get("remains") else fault.time_us + int(fault.value.get("duration_us", 0))
