"""Gives the operations of a counterexample the lines, the indexes and the times that they have in the history.

The search knows an operation only by its moments, which order events with equal times (see `logical_time`).
"""

import re
from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import replace
from operator import attrgetter

from fencepost.checkers.linearizability.counterexample import MAX_PRINTED, Counterexample, Frontier, LocatedOperation
from fencepost.checkers.linearizability.models.base import described
from fencepost.checkers.linearizability.operation import Model, Operation
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.logical_time import PLAIN_CLOCK
from fencepost.histories.foreign.operations import FileLine
from fencepost.histories.foreign.time_units import TimeWriter
from fencepost.histories.pairing import Call

#: How the reasons of the near-linear checkers name a moment.
_MOMENT = re.compile(r"\b((?:call|return)(?:ed)? at )(-?\d+)")


class Locator:
    """Finds the call in the history that an operation of a counterexample stands for."""

    def __init__(self, calls: Sequence[Call], model: Model, reading: ReadContext) -> None:
        self._calls, self._model = calls, model
        self._has_indexes = reading.has_indexes
        self._has_lines = has_lines(calls) and not reading.is_recording
        self._clock = calls[0].clock if calls else PLAIN_CLOCK
        self.time = TimeWriter(self._clock, reading, *((calls[0].call, calls[-1].call) if calls else (0, 0)))

    def located(self, counterexample: Counterexample) -> Counterexample:
        """Return the counterexample as the user should see it."""
        reasons = counterexample.reasons
        if counterexample.related and not counterexample.frontiers:
            reasons = tuple(_MOMENT.sub(lambda match: f"{match[1]}{self.time(int(match[2]))}", why) for why in reasons)
        return replace(
            counterexample,
            operation=self._operation(counterexample.operation),
            linearization=self._order(counterexample.linearization),
            frontiers=tuple(map(self._frontier, counterexample.frontiers)),
            reasons=reasons,
            related=tuple(map(self._operation, counterexample.related)),
        )

    def _frontier(self, frontier: Frontier) -> Frontier:
        return replace(
            frontier,
            state_text=described(self._model, "describe_state", frontier.state),
            taken=tuple(map(self._operation, frontier.taken)),
            pending=tuple(map(self._operation, frontier.pending)),
            crashed_used=tuple(map(self._operation, frontier.crashed_used)),
            attempts=tuple((self._operation(operation), reason) for operation, reason in frontier.attempts),
            then=self._order(frontier.then),
        )

    def _order(self, operations: tuple[Operation, ...]) -> tuple[Operation, ...]:
        """Locate the operations of a linearization that are printed. The whole order may have a million."""
        earlier, time = operations[:-MAX_PRINTED], self._clock.time
        if self._clock != PLAIN_CLOCK:
            earlier = tuple(
                Operation(time(call), None if ret is None else time(ret), *rest) for call, ret, *rest in earlier
            )
        return (*earlier, *map(self._operation, operations[-MAX_PRINTED:]))

    def _operation(self, operation: Operation) -> Operation:
        ret = None if operation.ret is None else self.time(operation.ret)
        located = LocatedOperation(self.time(operation.call), ret, *operation[2:])
        located.is_query = self._model.readonly(operation)
        located.has_times = self.time.has_times
        located.text = described(self._model, "describe_operation", operation)
        number = bisect_left(self._calls, operation.call, key=attrgetter("call"))
        while number < len(self._calls) and (call := self._calls[number]).call == operation.call:
            if call.process == operation.process:
                located.indexes = call.index, call.completion_index
                located.line = call.line if self._has_lines else 0
                located.file = call.line.file if isinstance(call.line, FileLine) else ""
                if not self._has_indexes:
                    located.place = f"line {call.line}" if self._has_lines else self._in_array(call)
                break
            number += 1
        return located

    def _in_array(self, call: Call) -> str:
        """Return the place of a call in a file of one line. Porcupine's operations have times, unlike its events."""
        index = call.index - (call.line.first_index if isinstance(call.line, FileLine) else 0)
        return f"line {call.line}, element {(index // 2 if self.time.has_times else index) + 1}"


def has_lines(calls: Sequence[Call]) -> bool:
    """Return whether the lines distinguish the calls. Go writes a whole array on one line."""
    if calls and isinstance(calls[0].line, FileLine):
        return len({str(call.line) for call in calls}) == len(calls)
    return len(calls) < 2 or calls[0].line != calls[-1].line
