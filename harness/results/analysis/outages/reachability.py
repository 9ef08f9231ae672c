"""Which nodes run and reach each other at a moment of a timeline, and which fault hit a node last.

A node that is paused or down is unreachable. Two nodes cannot reach each other while a fault cuts their link in one
direction or both. Faults that only delay or lose a part of the traffic cut nothing. A `hold` stalls only the
connections that were open when it began, so it counts until a message is known to have passed (see `is_stalled`).
"""

from collections.abc import Iterable, Sequence

from fencepost.checkers.state.timeline import Timeline
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.vocabulary import Injected
from fencepost.nemesis.core.events import RAFT_MESSAGES

FOREVER_US = 1 << 62


class Reachability:
    """Follows which nodes can reach each other while network faults come and go.

    next_end_us: when the next cut or hold ends.
    cuts: the links that are cut now, each as (sender, receiver).
    holds: each link that is held now, with the type of its message if only one is held -> when its latest hold began.
    """

    def __init__(self, timeline: Timeline) -> None:
        self._timeline = timeline
        self._blocking = [
            (fault, self._end_us(fault)) for fault in timeline.faults if fault.links and not _only_delays(fault)
        ]
        #: node -> the faults at it or its links, with their ends. What follows the heal at once is still their work.
        self._faults: dict[int | None, list[tuple[Injected, int]]] = {}
        for fault in timeline.faults:
            end_us = self._end_us(fault, with_heal=False)
            for node in {*fault.nodes, *(end for link in fault.links or () for end in link)}:
                self._faults.setdefault(node, []).append((fault, end_us))
        self._index, self.next_end_us = -1, FOREVER_US
        self._runs: dict[int, bool] = {}
        self.cuts: set[tuple[int, int]] = set()
        self.holds: dict[tuple[int, int, str | None], int] = {}

    def _end_us(self, fault: Injected, with_heal: bool = True) -> int:
        end_us = self._timeline.fault_end_us(fault, with_heal)
        return FOREVER_US if end_us is None else end_us

    def move_to(self, index: int, now_us: int) -> bool:
        """Go to a time, at which the event with this index is the latest. Return whether a link has changed."""
        before = self.cuts, self.holds
        self._index, self.next_end_us = index, FOREVER_US
        self._runs, self.cuts, self.holds = {}, set(), {}
        for fault, end_us in self._blocking:
            if fault.index <= index and now_us < end_us:
                self.next_end_us = min(self.next_end_us, end_us)
                links = [(sender, other) for sender, other in fault.links or ()]
                if has_trait(fault.f, Trait.HOLDS_MESSAGES):
                    self.holds.update({(*link, fault.message): fault.time_us for link in links})
                else:
                    self.cuts.update(links)
        return before != (self.cuts, self.holds)

    def is_stalled(self, node: int, other: int, passed_us: int, messages: Sequence[str]) -> bool:
        """Whether a `hold` fault stalls the connection between two nodes.

        passed_us: when a message last got through. A hold that began earlier evidently does not affect this connection.
        messages: the types of message that the connection carries. A hold of another type affects another connection.
        """
        return any(
            began_us >= passed_us and {sender, receiver} == {node, other} and message in (None, *messages)
            for (sender, receiver, message), began_us in self.holds.items()
        )

    def is_cut(self, node: int, other: int) -> bool:
        """Whether the link between two nodes is cut, in one direction or both."""
        return (node, other) in self.cuts or (other, node) in self.cuts

    def runs(self, node: int) -> bool:
        """Return whether the node is neither down nor paused."""
        if node not in self._runs:
            self._runs[node] = self._timeline.node(node).at(self._index).runs
        return self._runs[node]

    def connected(self, node: int, other: int) -> bool:
        """Return whether both nodes run and can reach each other."""
        return self.runs(node) and self.runs(other) and not self.is_cut(node, other)

    def reaches_majority(self, node: int, others: Sequence[int], passed_us: int = FOREVER_US) -> bool:
        """Return whether the node reaches a majority of `others`, which may include itself. True if there are none.

        passed_us: as in `is_stalled`. By default holds are ignored.
        """
        reached = [
            other
            for other in others
            if node == other
            or (self.connected(node, other) and not self.is_stalled(node, other, passed_us, RAFT_MESSAGES))
        ]
        return not others or 2 * len(reached) > len(others)

    def fault_at(self, nodes: Iterable[int | None], now_us: int) -> str | None:
        """Return the kind of the fault that is active at one of the nodes or has stopped it. Earlier nodes win."""
        for node in nodes:
            hit = [(fault, end_us) for fault, end_us in self._faults.get(node, ()) if fault.index <= self._index]
            if node is not None and hit:
                # A node can stay down after its fault has ended. Then look at the time when it was last hit.
                latest, _ = hit[-1]
                since_us = now_us if self.runs(node) else latest.time_us
                if active := [fault for fault, end_us in hit if end_us >= since_us]:
                    # A fault that only delays is the cause where no other is active.
                    return next((fault for fault in reversed(active) if not _only_delays(fault)), active[0]).f
        return None

    def recent_fault_at(self, nodes: Iterable[int | None], now_us: int) -> str | None:
        """Return the kind of the latest fault at one of the nodes that has ended at most a session timeout ago."""
        timing = self._timeline.header.timing
        session_us = max(timing.get("broker_session_timeout_us", 0), timing.get("zookeeper_session_timeout_us", 0))
        faults = (entry for node in nodes if node is not None for entry in self._faults.get(node, ()))
        recent = [fault for fault, end_us in faults if fault.index <= self._index and now_us <= end_us + session_us]
        return max(recent, key=lambda fault: (not _only_delays(fault), fault.index)).f if recent else None


def _only_delays(fault: Injected) -> bool:
    return bool(fault.latency_us or fault.delay_us or fault.loss_per_mille or fault.period_us)
