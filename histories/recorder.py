"""The recorder collects the events of a running cluster, its clients and its nemesis.

Each event is appended to the history first. Then the subscribers are called, in the order in which they subscribed. The
digest is computed from the canonical JSON lines, so it is the same in memory and on disk.
"""

import hashlib
import json
from collections.abc import Callable, Iterable
from typing import Any, Self

from fencepost.histories.event import CLASSES, FAULT, OBSERVE, Event

_encode = json.JSONEncoder(separators=(",", ":"), check_circular=False, sort_keys=True, allow_nan=False).encode

type Subscriber = Callable[[Event], None]


def event_line(event: Event) -> str:
    """Return the event as one canonical line of JSON, without a newline. Fields that are None are left out."""
    return _encode({name: value for name, value in zip(Event._fields, event, strict=True) if value is not None})


def digest(events: Iterable[Event], write: Callable[[str], object] | None = None) -> str:
    """Return the SHA-256 of the events' canonical lines, in hexadecimal. Equal digests mean equal histories.

    write: called with each line and its newline, so that storing a history encodes each event only once.
    """
    hasher = hashlib.sha256()
    for event in events:
        line = event_line(event) + "\n"
        hasher.update(line.encode("ascii"))
        if write is not None:
            write(line)
    return hasher.hexdigest()


class SkipReason(str):
    """Why a fault was skipped, for a reason that names a node or a partition. A stored history keeps only the text.

    general: the reason without those names. A campaign counts its skipped faults by that.
    """

    general: str

    @classmethod
    def of(cls, template: str, node: int | None = None, partition: str | None = None) -> Self:
        """Fill in a template such as "{node} may have the last copy of {partition}"."""
        reason = cls(template.format(node=f"node {node}", partition=partition))
        reason.general = template.format(node="the node", partition="a partition")
        return reason


class Recorder:
    """Collects the events of one run in memory and passes each on to its subscribers."""

    __slots__ = ("_subscribers", "events")

    def __init__(self) -> None:
        self.events: list[Event] = []
        self._subscribers: list[Subscriber] = []

    def subscribe(self, subscriber: Subscriber) -> None:
        """Call `subscriber` with every event from now on."""
        self._subscribers.append(subscriber)

    def client(
        self,
        time_us: int,
        type_: str,
        f: str,
        process: int,
        key: str | None,
        value: Any,
        error: str | None = None,
        epochs: dict[str, int] | None = None,
    ) -> None:
        """Record a client operation's invocation or completion."""
        self._add(Event(len(self.events), time_us, type_, f, process, None, key, value, error, epochs))

    def fault(self, time_us: int, f: str, node: int | None, value: Any, error: str | None = None) -> None:
        """Record what the nemesis did; `error` says why a fault was skipped."""
        self._add(Event(len(self.events), time_us, FAULT, f, None, node, None, value, error, None))

    def observe(
        self,
        time_us: int,
        f: str,
        node: int | None,
        key: str | None,
        value: Any,
        error: str | None,
        epochs: dict[str, int] | None,
    ) -> None:
        """Record a fact about the cluster; see `vocabulary` for the names and their fields."""
        # This is the hot path, and the constructor takes twice as long.
        fields = (len(self.events), time_us, OBSERVE, f, None, node, key, value, error, epochs)
        event = tuple.__new__(CLASSES.get(f, Event), fields)
        if self._subscribers:
            self._add(event)
        else:
            self.events.append(event)

    def last_action(self, node: int, time_us: int) -> str:
        """Return the name of the last event if the node has observed it in this instant, or else "".

        The transport's own events are passed over, so that a stored schedule keeps its meaning.
        """
        for event in reversed(self.events):
            if event.f not in ("controller-request", "controller-response"):
                return event.f if (event.time_us, event.node, event.type) == (time_us, node, OBSERVE) else ""
        return ""

    def _add(self, event: Event) -> None:
        self.events.append(event)
        for subscriber in self._subscribers:
            subscriber(event)
