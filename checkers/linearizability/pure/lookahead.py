"""Detects configurations that must fail, because a state that is still needed cannot occur again.

The search for a linearization walks along the calls and returns of a part of the history. The `Window` has its
position, and the operations that are pending there. States and classes are numbers.

Most operations need one state or produce one. A read needs the value that it returned, a write produces its value, and
a successful compare-and-set does both. All intervals are known in advance. So after each change of state, two tests can
detect a wrong move that would otherwise fail a hundred returns later:

    lost    An operation that needs the old state returns before the next operation that produces it is called.
    stuck   The new state must last until an operation that needs it is called, but an operation that needs another
            state returns before that.

    write(1) over [0, 9], read() -> 1 over [1, 2], read() -> 1 over [4, 5], write(2) over [0, 9]
    After write(1), read() -> 1, write(2), the state 1 is lost.

Neither test gives false positives. The test for "stuck" considers only pending operations.
"""

from bisect import bisect_right
from collections.abc import Generator
from typing import NamedTuple

from fencepost.checkers.linearizability.pure.expansion import Configuration
from fencepost.checkers.linearizability.pure.preparation import Part, Pending
from fencepost.checkers.linearizability.pure.transitions import REFUSED
from fencepost.checkers.linearizability.pure.window import Window

#: Lookahead is not used for a part that has more states, or needs more model calls.
_MAX_STATES = 512
_MAX_MODEL_CALLS = 400_000
#: A position after the last event.
_NEVER = 1 << 62
#: No state, or no single state.
_NONE = -1


class Timeline(NamedTuple):
    """The positions, among the part's events, at which one state is produced and needed.

    supplies: the calls of the operations that produce the state.
    calls, deadlines: the calls and returns of the returning operations that need it, sorted by call.
    soonest: the minimum of `deadlines` from each index on, followed by `_NEVER`.
    """

    supplies: list[int]
    calls: list[int]
    deadlines: list[int]
    soonest: list[int]


class Lookahead:
    """Detects configurations that must fail, because a state is "lost" or "stuck". Run `learn` to its end first."""

    def __init__(self, part: Part, window: Window) -> None:
        self._part = part
        self._window = window
        #: class -> the only state that accepts it; -> the state that it produces. `_NONE` if there is no such state.
        self._needs: dict[int, int] = {}
        self._gives: dict[int, int] = {}
        self._timelines: dict[int, Timeline] = {}

    def learn(self) -> Generator[int, None, bool]:
        """Compute the transition of every class in every reachable state. Yield the number of model calls per state.

        Return False if there are too many transitions, or if a class produces more than one state.
        """
        transitions = self._part.transitions
        classes = dict.fromkeys(
            candidate.class_id for candidate in (*self._part.pendings, *self._part.crashed) if candidate is not None
        )
        self._needs = dict.fromkeys(classes, _NONE)
        self._gives = dict.fromkeys(classes, _NONE)
        accepted = dict.fromkeys(classes, 0)
        states = [self._part.initial]
        known = {self._part.initial: True}
        for state in states:
            if len(states) > _MAX_STATES or len(states) * len(classes) > _MAX_MODEL_CALLS:
                return False
            yield len(classes)
            for class_id in classes:
                after = transitions.memo[class_id].get(state)
                if after is None:
                    after = transitions.ask(state, class_id)
                if after == REFUSED:
                    continue
                accepted[class_id] += 1
                self._needs[class_id] = state
                if after not in known:
                    known[after] = True
                    states.append(after)
                if after != state and self._gives[class_id] != after:
                    if self._gives[class_id] != _NONE:
                        return False
                    self._gives[class_id] = after
        for class_id, count in accepted.items():
            if count > 1 or len(states) == 1:
                self._needs[class_id] = _NONE
        self._build_timelines(states)
        return True

    def _build_timelines(self, states: list[int]) -> None:
        part = self._part
        self._timelines = {state: Timeline([], [], [], []) for state in states}
        for position, event in enumerate(part.events):
            if event < 0:  # a return
                continue
            pending = part.pendings[event]
            class_id = part.crashed[part.crashed_class[event]].class_id if pending is None else pending.class_id
            if self._gives[class_id] != _NONE:
                self._timelines[self._gives[class_id]].supplies.append(position)
            if pending is not None and self._needs[class_id] != _NONE:
                self._timelines[self._needs[class_id]].calls.append(position)
                self._timelines[self._needs[class_id]].deadlines.append(pending.deadline)
        for timeline in self._timelines.values():
            soonest = _NEVER
            timeline.soonest.append(soonest)
            for deadline in reversed(timeline.deadlines):
                soonest = min(soonest, deadline)
                timeline.soonest.append(soonest)
            timeline.soonest.reverse()

    def is_hopeless(self, before: Configuration, after: Configuration) -> bool:
        """Return whether this move must fail later. The move must be at the window's current return."""
        return after.state != before.state and (self._is_lost(after, before.state) or self._is_stuck(after))

    def _is_lost(self, configuration: Configuration, state: int) -> bool:
        """Return whether `state`, which the configuration has left, is needed before it can occur again."""
        if self._is_supplied(configuration, state):
            return False
        timeline = self._timelines[state]
        again = self._next_supply(timeline)
        if timeline.soonest[bisect_right(timeline.calls, self._window.position)] < again:
            return True
        done = configuration.done
        return any(
            candidate.deadline < again and not done & candidate.bit and self._needs[candidate.class_id] == state
            for candidate in self._pending()
        )

    def _is_stuck(self, configuration: Configuration) -> bool:
        """Return whether the configuration's state must last longer than a pending operation can wait."""
        if self._is_supplied(configuration, configuration.state):
            return False
        timeline = self._timelines[configuration.state]
        again = self._next_supply(timeline)
        until = _NONE
        for number in range(bisect_right(timeline.calls, self._window.position), len(timeline.calls)):
            if timeline.calls[number] > again:
                break
            if timeline.deadlines[number] < again:
                until = timeline.calls[number]
        done = configuration.done
        return until != _NONE and any(
            candidate.deadline < until
            and not done & candidate.bit
            and self._needs[candidate.class_id] not in (_NONE, configuration.state)
            for candidate in self._pending()
        )

    def _is_supplied(self, configuration: Configuration, state: int) -> bool:
        """Return whether a pending operation that produces the state is not linearized yet."""
        if any(
            self._gives[candidate.class_id] == state and not configuration.done & candidate.bit
            for candidate in self._window.active
        ):
            return True
        for crashed, called in zip(self._part.crashed, self._window.called, strict=True):
            if not called or self._gives[crashed.class_id] != state:
                continue
            last_called_bit = crashed.shift + called - 1
            if not (configuration.crashed >> last_called_bit) & 1:
                return True
        return False

    def _next_supply(self, timeline: Timeline) -> int:
        place = bisect_right(timeline.supplies, self._window.position)
        return timeline.supplies[place] if place < len(timeline.supplies) else _NEVER

    def _pending(self) -> tuple[Pending, ...]:
        return (*self._window.pure, *self._window.active)
