"""Count the occurrences of points for the triggers that wait for them."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED, SENT_NEW, SENT_RARE, is_general
from fencepost.nemesis.core.faults import Trigger
from fencepost.nemesis.core.targets import Occurrence, TargetBindings, candidates

#: Called with the fault's index and the occurrence that fired its trigger.
OnFire = Callable[[int, Occurrence], None]
#: Called with the point, the node, and for a message its receiver and its socket.
type Watcher = Callable[[str, int, int | None, Any], None]


@dataclass(slots=True, eq=False)
class _Wait:
    """A trigger that has not fired yet. `seen` is the number of occurrences so far.

    kinds, last_sent: at `sent:new`, the kinds of message so far, and the time, sender and type of the last message.
    """

    trigger: Trigger
    on_fire: OnFire
    index: int
    seen: int = 0
    kinds: set[tuple[str, str]] = field(default_factory=set)
    last_sent: tuple[int, int, str] = (-1, -1, "")


class Triggers:
    """The waiting triggers of one schedule."""

    def __init__(self, cluster: Cluster, bindings: TargetBindings) -> None:
        self._cluster = cluster
        self._bindings = bindings
        self._waiting: dict[str, list[_Wait]] = {}
        #: The triggers that do not count yet, by the name of the fault that they come after.
        self._dormant: dict[str, list[_Wait]] = {}
        self._begun: dict[str, None] = {}
        #: The general points that the cluster reports. Each report costs time, so they are only the awaited ones.
        self._probed: list[str] = []
        #: The general points that somebody watches, and the function that gets each occurrence.
        self._watched: Sequence[str] = ()
        self._watcher: Watcher | None = None
        #: When the delays of all triggers that have fired are over.
        self.last_due_us = 0

    def listen(self, triggers: Iterable[Trigger]) -> None:
        """Ask the cluster to report its failpoints and to note what is rare, if one of these triggers needs that."""
        points = [trigger.point for trigger in triggers]
        if not all(map(is_general, points)):
            self._cluster.on_point(self._on_point)
        if SENT_RARE in points and SENT_RARE not in self._probed:
            self._probe([*self._probed, SENT_RARE])

    def watch(self, points: Sequence[str], watcher: Watcher) -> None:
        """Report each occurrence of these general points, until `clear`."""
        self._watched, self._watcher = points, watcher
        self._probe(self._probed)

    def wait(self, trigger: Trigger, on_fire: OnFire, index: int) -> None:
        """Call `on_fire` in an event of its own, once the trigger has fired and its delay has passed."""
        self._add(_Wait(trigger, on_fire, index))

    def fault_began(self, name: str, occurrence: Occurrence) -> None:
        """Start to count for the triggers that come after the fault with this name."""
        self._begun[name] = None
        for wait in self._dormant.pop(name, ()):
            self._add(wait)
        self._reach(f"{FAULT_BEGAN} {name}", occurrence)

    def fault_ended(self, name: str, occurrence: Occurrence) -> None:
        self._reach(f"{FAULT_ENDED} {name}", occurrence)

    def clear(self) -> None:
        """Stop waiting."""
        self._cluster.on_point(None)
        self._probed.clear()
        self._waiting.clear()
        self._dormant.clear()

    def _add(self, wait: _Wait) -> None:
        point, after = wait.trigger.point, wait.trigger.after
        if after is not None and after not in self._begun:
            self._dormant.setdefault(after, []).append(wait)
        else:
            key = f"{point} {after}" if point in (FAULT_BEGAN, FAULT_ENDED) else point
            self._waiting.setdefault(key, []).append(wait)
            if key == point and is_general(point) and point not in self._probed:
                self._probe([*self._probed, point])

    def _probe(self, points: list[str]) -> None:
        self._probed = points
        self._cluster.on_general_points((*points, *self._watched), self._on_point)

    def _on_point(self, point: str, node: int, peer: int | None = None, socket: Any = None) -> None:
        if self._watcher is not None and point in self._watched:
            self._watcher(point, node, peer, socket)
        if not self._waiting.get(point):
            if point in self._probed and point != SENT_RARE:  # a later trigger needs to know what was sent meanwhile
                self._probe([other for other in self._probed if other != point])
        elif point == SENT_NEW:
            for wait in list(self._waiting[point]):
                if self._is_new(wait, node, peer, socket):
                    self._count(point, wait, Occurrence(node, peer, socket))
        elif self._can_be_hit(node) and (point != SENT_RARE or self._can_be_hit(peer)):
            self._reach(point, Occurrence(node, peer if self._can_be_hit(peer) else None, socket))

    def _can_be_hit(self, node: int | None) -> bool:
        """Return False for the operator's client, which must undo the faults that it has requested."""
        cluster = self._cluster
        return (
            node in cluster.brokers
            or node in cluster.controllers
            or node in cluster.zookeepers
            or node in cluster.client_ids
        )

    def _reach(self, key: str, occurrence: Occurrence) -> None:
        for wait in list(self._waiting.get(key, ())):
            if self._counts(wait.trigger, occurrence.node, occurrence.peer):
                self._count(key, wait, occurrence)

    def _count(self, key: str, wait: _Wait, occurrence: Occurrence) -> None:
        wait.seen += 1
        if wait.seen >= wait.trigger.count:
            self._waiting[key].remove(wait)
            self.last_due_us = max(self.last_due_us, self._cluster.now_us + wait.trigger.delay_us)
            # Do not call it directly: the point is in the middle of a handler, which must finish first.
            self._cluster.schedule(wait.trigger.delay_us, wait.on_fire, wait.index, occurrence)

    def _is_new(self, wait: _Wait, sender: int, receiver: int | None, socket: Any) -> bool:
        """Note a message for a `sent:new` trigger, and return whether it is the first of its kind.

        Two messages are of one kind if they have the same type and the same predecessor. That is the type of message
        that the sender sent just before in the same instant, or else the observation that it recorded then. The
        trigger's conditions on nodes may fit either the sender or the receiver.
        """
        trigger = wait.trigger
        if trigger.by is not None and self._bindings.named.get(trigger.by) not in (sender, receiver):
            return False
        now_us = self._cluster.now_us
        last_us, last_sender, previous = wait.last_sent
        if last_us != now_us or last_sender != sender:
            previous = self._cluster.recorder.last_action(sender, now_us)
        message = socket.message
        wait.last_sent = now_us, sender, message
        if (previous, message) in wait.kinds or not (self._can_be_hit(sender) and self._can_be_hit(receiver)):
            return False
        if not (self._counts(trigger, sender, receiver) or self._counts(trigger, receiver, sender)):
            return False
        wait.kinds.add((previous, message))
        return True

    def _counts(self, trigger: Trigger, node: int | None, peer: int | None) -> bool:
        return (
            self._cluster.now_us >= trigger.from_us
            and (trigger.peers is None or peer in trigger.peers)
            and (trigger.by is None or self._bindings.named.get(trigger.by) == node)
            and (trigger.on is None or node in candidates(trigger.on, self._cluster, self._bindings))
        )
