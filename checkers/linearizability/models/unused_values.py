"""Finds the arguments and results that a model's conversion drops, whichever model it is.

A value is unused if the call gives the same operation without it. It then prevents VALID, unless it cannot matter.
"""

from collections.abc import Callable
from contextlib import suppress

from fencepost.checkers.linearizability.operation import Operation
from fencepost.histories.errors import HistoryError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.outcomes import COMMANDS, is_success
from fencepost.histories.pairing import OK, Call
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import ignoring

#: Converts a call of one function to an operation, or to None if the call proves nothing.
Conversion = Callable[[Call], Operation | None]


class UnusedValues:
    """Accounts for the values of one history in `reading`."""

    def __init__(self, model: str, reading: ReadContext) -> None:
        self._model, self._reading = model, reading
        #: Calls of one shape are converted alike, so one that uses its value speaks for all.
        self._is_used: dict[tuple[object, ...], bool] = {}
        self._reported: set[tuple[str, str]] = set()

    def account_for(self, call: Call, operation: Operation, convert: Conversion) -> None:
        """Check whether converting a successful call to `operation` has dropped its argument or its result.

        That gives a gap, unless it is a zero value, or an acknowledgment such as a count of 1.
        """
        argument, result = call.argument, call.result
        if call.type != OK:
            return
        has_result = result is not None and result is not operation.result and result not in (argument, call.key, "")
        if has_result and self._is_dropped("result", call, operation, convert) and not is_success(result):
            self._reading.left_out[f"results of {call.f}"] += 1
            if result != 1 and not (result == 0 and call.f in COMMANDS):
                self._report("result", call)
        has_argument = argument and argument is not operation.argument and argument not in (operation.result, call.key)
        if has_argument and self._is_dropped("argument", call, operation, convert):
            self._report("argument", call)

    def _is_dropped(self, part: str, call: Call, operation: Operation, convert: Conversion) -> bool:
        shape = part, call.f, call.key is None, type(call.argument), type(call.result)
        if not self._is_used.get(shape):
            # The completion may repeat the argument, or fill it in.
            is_alike = type(call.argument) is type(call.result) and (
                operation.result is None or call.argument == call.result
            )
            without = call._replace(result=None)
            if part == "argument":
                without = (without if is_alike else call)._replace(argument=None)
            self._is_used[shape] = True
            with suppress(HistoryError):
                self._is_used[shape] = convert(without) != operation
        return not self._is_used[shape]

    def _report(self, part: str, call: Call) -> None:
        if (part, call.f) not in self._reported:
            self._reported.add((part, call.f))
            self._reading.gap(unused_words(self._model, part, call))


def unused_words(model: str, part: str, call: Call) -> str:
    """Return the gap for the "argument" or the "result" of a call."""
    return (
        f"line {call.line}: {call.f} has the {part} {literal(getattr(call, part)):.40}, which {model} does not check; "
        + ignoring(f"--field {call.f}.{part}", "it says nothing about the object")
    )
