"""Finds events by their kind, node and key, and keeps a state for each point of a history.

Taking an event only appends it to a list. All other work happens when someone asks, and continues where the last query
ended. So a checker can ask while a run goes on, and a run in which nobody asks costs almost nothing.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby, pairwise
from operator import itemgetter
from typing import Any

from fencepost.checkers.core.routing import Handler
from fencepost.histories.event import Event

#: Stands for the index of an event after all that were taken so far.
NOW = 1 << 62
#: An event is a tuple that begins with its index in the history.
_index_of = itemgetter(0)


class Selection:
    """A filtered view of some growing lists of events.

    Calling it returns, in order, those that pass `accepts`, or all.
    """

    def __init__(self, sources: Sequence[list[Event]], accepts: Callable[[Any], bool] | None) -> None:
        self._sources, self._accepts = sources, accepts
        self._lengths = [0] * len(sources)
        self._events: list[Any] = []

    def __call__(self) -> list[Any]:
        lengths = list(map(len, self._sources))
        if lengths != self._lengths:
            new = [event for source, seen in zip(self._sources, self._lengths, strict=True) for event in source[seen:]]
            self._events += sorted(filter(self._accepts, new), key=_index_of)
            self._lengths = lengths
        return self._events


class Track[T]:
    """A state over time. `step` returns the state after an event, and must leave the one before it unchanged."""

    def __init__(self, events: Selection, initial: T, step: Callable[[T, Any], T]) -> None:
        self._events, self._step = events, step
        self._states = [initial]

    def at(self, index: int) -> T:
        """Return the state after the event with this index."""
        events, states = self._events(), self._states
        steps = bisect_right(events, index, key=_index_of)
        while len(states) <= steps:
            states.append(self._step(states[-1], events[len(states) - 1]))
        return states[steps]

    @property
    def now(self) -> T:
        """The state after the last event."""
        return self.at(NOW)

    def changes(self) -> list[tuple[Event, T]]:
        """Return each event that can have changed the state, with the state after it."""
        return [(event, self.at(event.index)) for event in self._events()]

    def spans[V](self, view: Callable[[T], V | None], end_us: int) -> list[tuple[int, int, V]]:
        """Return (from_us, to_us, value) for each interval in which `view(state)` keeps the same value.

        Intervals whose value is None or otherwise false are left out. The last interval ends at `end_us`.
        """
        starts: list[tuple[int, V | None]] = []
        for value, changes in groupby(self.changes(), lambda change: view(change[1])):
            first_event, _ = next(changes)
            starts.append((first_event.time_us, value))
        intervals = pairwise([*starts, (end_us, None)])
        return [(from_us, to_us, value) for (from_us, value), (to_us, _) in intervals if value and to_us > from_us]


class EventIndex:
    """The events of one history. An argument `before` is the index of an event, which the query leaves out."""

    def __init__(self) -> None:
        self._by_kind: dict[type[Event], list[Event]] = defaultdict(list)
        self._selections: dict[tuple[Any, ...], Selection] = {}

    def take_all(self, events: Sequence[Event]) -> None:
        """Add the next events of the history."""
        for event in events:
            self._by_kind[type(event)].append(event)

    def handler_for(self, event: Event) -> Handler:
        """Return the function that adds an event of this kind."""
        return self._by_kind[type(event)].append

    def select[E: Event](self, kinds: Sequence[type[E]], accepts: Callable[[E], bool] | None = None) -> Selection:
        """Return a new selection from the events of these kinds. A base class stands for all its subclasses."""
        return Selection([self._by_kind[kind] for kind in _declared(kinds)], accepts)

    def all[E: Event](self, *kinds: type[E], node: int | None = None, key: str | None = None) -> Sequence[E]:
        """Return the events of these kinds, in order; if given, only those of one node or key."""
        wanted = kinds, node, key
        if wanted not in self._selections:

            def accepts(event: Event) -> bool:
                return node in (None, event.node) and key in (None, event.key)

            self._selections[wanted] = self.select(kinds, None if node is None and key is None else accepts)
        return self._selections[wanted]()

    def earlier[E: Event](
        self, before: int, *kinds: type[E], node: int | None = None, key: str | None = None
    ) -> Iterator[E]:
        """Yield the events of these kinds with an index below `before`, the latest first."""
        events = self.all(*kinds, node=node, key=key)
        return (events[place] for place in reversed(range(bisect_left(events, before, key=_index_of))))

    def last[E: Event](self, before: int, *kinds: type[E], node: int | None = None, key: str | None = None) -> E | None:
        """Return the latest event of these kinds with an index below `before`, or None."""
        return next(self.earlier(before, *kinds, node=node, key=key), None)

    def later[E: Event](
        self, after: int, *kinds: type[E], node: int | None = None, key: str | None = None
    ) -> Iterator[E]:
        """Yield the events of these kinds with an index above `after`, in order."""
        events = self.all(*kinds, node=node, key=key)
        return (events[place] for place in range(bisect_right(events, after, key=_index_of), len(events)))

    def following[E: Event](self, event: Event, *kinds: type[E], key: str | None = None) -> E | None:
        """Return the same node's next event of these kinds, or None."""
        return next(self.later(event.index, *kinds, node=event.node, key=key), None)


def _declared(kinds: Sequence[type[Event]]) -> dict[type[Event], None]:
    """Return the classes and all their subclasses, each once."""
    return {declared: None for kind in kinds for declared in (kind, *_declared(kind.__subclasses__()))}
