"""The happened-before relation of a history: the order of events on each node, and the messages between nodes.

A history records no messages, so they are inferred from pairs of events. Examples: a controller's request and its
acceptance, a vote and the election that it decided, an ISR proposal and its response, and a record in the leader's log
and in a follower's.
"""

import heapq
from collections.abc import Iterable, Sequence
from typing import Any

from fencepost.harness.analysis.describer import fault_nodes
from fencepost.histories.event import FAULT, INVOKE, OK, Event

#: Events that change the state of a whole node. The node's later events depend on them.
_NODE_CHANGES = frozenset((
    "node-started", "node-stopped", "node-paused", "node-resumed", "disk-lost", "raft-state", "controller-claimed",
    "controller-renounced", "zk-state", "broker-registered", "raft-truncate"))
#: Events that change the state of one replica.
_REPLICA_CHANGES = frozenset((
    "leader-start", "follower-start", "log-truncate", "isr-changed", "isr-proposed", "alter-partition", "log-opened"))


class HappenedBefore:
    """A graph that links each event to its direct predecessors. Events are identified by their position.

    messages: (position of the sender's event, position of the receiver's event).
    """

    def __init__(self, events: Sequence[Event]) -> None:
        self._events = events
        self._predecessors: dict[int, list[int]] = {}
        self.messages: list[tuple[int, int]] = []
        #: The position of the latest event of each subject, such as ("node", 1).
        self._last: dict[Any, int] = {}
        #: (candidate, epoch) -> the positions of its votes
        self._votes: dict[tuple[int, int], list[int]] = {}
        for position, event in enumerate(events):
            if event.type == FAULT:
                self._add_fault(position, event)
            else:
                self._add_event(position, event)

    def ancestors(self, positions: Iterable[int], limit: int) -> list[int]:
        """Return these events and their ancestors in time order. Keep only the latest `limit`."""
        found: set[int] = set()
        waiting = [-position for position in set(positions)]
        heapq.heapify(waiting)
        while waiting and len(found) < limit:
            position = -heapq.heappop(waiting)
            if position not in found:
                found.add(position)
                for earlier in self._predecessors.get(position, ()):
                    heapq.heappush(waiting, -earlier)
        return sorted(found)

    def _add_fault(self, position: int, event: Event) -> None:
        for node in fault_nodes(event) if event.error is None else ():
            self._after(position, ("node", node))
            self._last["node", node] = position

    def _add_event(self, position: int, event: Event) -> None:
        """Link an event to its predecessors, and remember it for the events that may follow from it."""
        node, key, value, epochs = event.node, event.key, event.value, event.epochs or {}
        f = event.f
        if f in _NODE_CHANGES:
            self._after(position, ("node", node))
            if f == "raft-state" and value["state"] == "leader":
                for vote in self._votes.get((node or 0, epochs["leader_epoch"]), ()):
                    self._sent(vote, position)
            self._last["node", node] = position
            self._last["state", node, epochs.get("leader_epoch")] = position
        elif f == "raft-vote-granted":
            self._after(position, ("node", node))
            self._sent(self._last.get(("state", value["candidate"], epochs["leader_epoch"])), position)
            self._votes.setdefault((value["candidate"], epochs["leader_epoch"]), []).append(position)
            self._last["node", node] = position
        elif f == "control-request":
            self._after(position, ("node", node))
            self._last["request", node, value["to"], value["request"], epochs["controller_epoch"]] = position
        elif f in ("request-accepted", "request-fenced"):
            self._after(position, ("node", node))
            request = ("request", value.get("from"), node, value.get("request"), epochs.get("controller_epoch"))
            self._sent(self._last.get(request), position)
        elif f == "metadata-write":
            self._after(position, ("node", node))
            self._last["metadata", value["end_offset"]] = position
        elif f == "metadata-applied":
            self._sent(self._last.get(("metadata", value["end_offset"])), position)
            self._last["applied", node] = position
        elif f in _REPLICA_CHANGES:
            self._add_replica_change(position, event, epochs)
        elif f == "log-append":
            self._add_append(position, event)
        elif f == "produce-answered":
            self._after(position, ("replica", node, key))
            self._last["answer", key, *value["records"][:1]] = position
        elif f == "produce" and event.type in (INVOKE, OK):
            (first, *_) = value["records"] or [None]
            if event.type == INVOKE:
                self._last["produce", first] = position
            else:
                self._sent(self._last.get(("answer", key, first)), position)

    def _add_replica_change(self, position: int, event: Event, epochs: dict[str, int]) -> None:
        node, key, value = event.node, event.key, event.value
        proposal = key, epochs.get("leader_epoch"), epochs.get("partition_epoch")
        if event.f == "alter-partition":
            self._after(position, ("node", node))
            self._sent(self._last.get(("proposal", value["broker"], *proposal)), position)
            self._last["proposal accepted", value["broker"], key] = position
            return
        self._after(position, ("replica", node, key), ("node", node))
        if event.f in ("leader-start", "follower-start"):
            self._after(position, ("applied", node))
        elif event.f == "isr-proposed":
            self._last["proposal", node, *proposal] = position
        elif event.f == "isr-changed" and value["why"] == "answer":
            self._sent(self._last.get(("proposal accepted", node, key)), position)
        self._last["replica", node, key] = position

    def _add_append(self, position: int, event: Event) -> None:
        value = event.value
        first = next(iter(value["records"]), None)
        self._after(position, ("replica", event.node, event.key))
        if value["role"] == "leader":
            self._sent(self._last.get(("produce", first)), position)
            self._last["record", event.key, value["base_offset"]] = position
        else:
            self._sent(self._last.get(("record", event.key, value["base_offset"])), position)

    def _after(self, position: int, *subjects: tuple[Any, ...]) -> None:
        """Link an event to the latest event of each subject."""
        self._predecessors.setdefault(position, []).extend(
            self._last[subject] for subject in subjects if subject in self._last)

    def _sent(self, sender: int | None, position: int) -> None:
        """Link an event to the one that sent it a message, if that one is known."""
        if sender is not None:
            self._predecessors.setdefault(position, []).append(sender)
            if self._events[sender].node != self._events[position].node or self._events[sender].node is None:
                self.messages.append((sender, position))
