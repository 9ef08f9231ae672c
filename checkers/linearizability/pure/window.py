"""The operations that are pending at one return. The window moves forwards and backwards over the events.

A linearizability search walks through a history from return to return, and backtracks. At each return it may
linearize any operation that was called and has not returned. The window keeps that set up to date incrementally.

`part.events` has the calls and returns in time order: i is the call of operation i, and -1 - i its return. An operation
is *pure* if it is read-only. A crashed one has None in `part.pendings`. Equal crashed operations (a class) are
interchangeable, so they are only counted.
"""

from bisect import bisect_left

from fencepost.checkers.linearizability.pure.preparation import Part, Pending


class Window:
    """The pending operations just before a return.

    returning: the operation that returns; None after the last return.
    place: the number of earlier returns.
    position: the index of this return among the part's events.
    pure: the pending pure operations. Those from index `fresh` on were called after the previous return.
    active: the other pending operations that will return, sorted by deadline.
    called: for each class of crashed operations, the number that have been called.
    """

    def __init__(self, part: Part) -> None:
        self._part = part
        self._is_pure = part.transitions.pure
        self.position = 0
        self.place = 0
        self.pure: list[Pending] = []
        self.fresh = 0
        self.active: list[Pending] = []
        self.called = [0] * len(part.crashed)
        self.returning: Pending | None = None
        self._call()

    def advance(self) -> None:
        """Move to the next return."""
        assert self.returning is not None
        self._remove(self.returning)
        self.position += 1
        self.place += 1
        self.fresh = len(self.pure)
        self._call()

    def go_to(self, place: int) -> None:
        """Move forwards or backwards to return number `place`."""
        if self.place == place:
            return
        while self.place < place:
            self.advance()
        events = self._part.events
        while self.place > place:
            self.position -= 1
            event = events[self.position]
            if event >= 0:
                self._uncall(event)
            else:
                self._insert(self._pending(-1 - event))
                self.place -= 1
        self.returning = self._pending(-1 - events[self.position])
        self.fresh = 0

    def _call(self) -> None:
        """Process the calls up to the next return."""
        events, pendings = self._part.events, self._part.pendings
        for position in range(self.position, len(events)):
            event = events[position]
            if event < 0:
                self.position, self.returning = position, pendings[-1 - event]
                return
            pending = pendings[event]
            if pending is None:
                self.called[self._part.crashed_class[event]] += 1
            else:
                self._insert(pending)
        self.position, self.returning = len(events), None

    def _uncall(self, index: int) -> None:
        number = self._part.crashed_class.get(index)
        if number is None:
            self._remove(self._pending(index))
        else:
            self.called[number] -= 1

    def _pending(self, index: int) -> Pending:
        pending = self._part.pendings[index]
        assert pending is not None
        return pending

    def _insert(self, pending: Pending) -> None:
        if self._is_pure[pending.class_id]:
            self.pure.append(pending)
            return
        self.active.insert(bisect_left(self.active, pending), pending)

    def _remove(self, pending: Pending) -> None:
        if self._is_pure[pending.class_id]:
            self.pure.remove(pending)
            return
        del self.active[bisect_left(self.active, pending)]
