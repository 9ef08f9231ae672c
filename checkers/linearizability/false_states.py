"""Detects a value with which a user's `step` means to reject an operation.

The search would take it for the next state, so an illegal operation would pass. None and False are refused unless the
model declares them as states. A message or a (state, False) is refused only if no initial or earlier state has its
form, and if the model uses it as it would a rejection: in place of an ordinary state, depending on the state and the
result.
"""

import ast
import inspect
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import islice, product
from textwrap import dedent
from types import CodeType, FrameType, NoneType
from typing import Any

from fencepost.checkers.linearizability.operation import HAS_BUILT_REJECTION, Inconsistent, Model, ModelError, Operation

#: So many other states and results are tried.
_TRIED = 30
_NO_STATE = object()
#: The attribute with which a model declares each of these values as a state.
_DECLARATIONS = {None: "none_is_state", False: "false_is_state"}


def not_a_state(model: Model, value: Any, operation: Operation) -> ModelError:
    """Return the error for a `step` that rejects an operation with this value."""
    return ModelError(
        f"model {model.name}: `step` returned {value!r:.60} for {operation.words():.80}, which is unlike its states; "
        "return the next state, or return or raise Inconsistent(reason) to reject an operation"
    )


def refused_values(model: Model) -> set[bool | None]:
    """Return those of None and False that the model does not declare as states. A built-in `step` may return both."""
    if str(getattr(getattr(model, "choice", model).step, "__module__", "")).startswith("fencepost."):
        return set()
    return {value for value, name in _DECLARATIONS.items() if not getattr(model, name, False)}


def undeclared_state(model: Model, value: bool | None, operation: Operation) -> ModelError:
    """Return the error for a `step` that has returned one of the `refused_values`."""
    client = "" if operation.process is None else f" by process {operation.process}"
    return ModelError(
        f"model {model.name}: `step` returned {value} for {operation.words():.80}{client}; to reject an operation, "
        f"write `return Inconsistent(reason)`; if {value} is a state and never a rejection, write "
        f"`{_DECLARATIONS[value]} = True` in the model's class"
    )


class FalseStates:
    """Examines the doubtful results of `step` in the orders that one check has found."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._suspects: set[type] = {str, tuple}
        self._traced: set[tuple[Any, ...]] = set()

    def types_after(self, model: Model, initial: Any) -> set[type]:
        """Return the types that need `require_state`. The set shrinks as their forms turn out to be states."""
        if getattr(model, "has_state_sets", False):  # `Nondeterministic` accepts only collections
            self._suspects.clear()
        elif type(initial) is not tuple:
            self._suspects.discard(type(initial))
        return self._suspects

    def require_return(self, model: Model, state: Any, operation: Operation) -> None:
        """Raise ModelError if this step builds an `Inconsistent`, and then returns nothing."""
        if (key := (state, operation.f, operation.argument, operation.result, operation.process)) in self._traced:
            return
        self._traced.add(key)
        HAS_BUILT_REJECTION[0] = False
        if _returns_nothing(model, state, operation) and HAS_BUILT_REJECTION[0]:
            raise ModelError(
                f"model {model.name}: `step` built an Inconsistent for {operation.words():.80}, but returned nothing; "
                "write `return` or `raise` before Inconsistent(reason)"
            )

    def require_state(self, model: Model, initial: Any, state: Any, operation: Operation) -> None:
        """Raise ModelError if the result of this step is meant as a rejection."""
        after = model.step(state, operation)
        if type(after) is tuple and not _is_refusing_pair(after, state, initial):
            return
        if self._is_rejection(model, initial, state, operation, after):
            raise not_a_state(model, after, operation)
        self._suspects.discard(type(after))

    def _is_rejection(self, model: Model, initial: Any, state: Any, operation: Operation, after: Any) -> bool:
        def has_form(before: Any, result: Any) -> bool | None:
            """Whether the outcome is like `after`; None if it is no state at all."""
            outcome = _tried(model, before, operation._replace(result=result))
            if outcome is _NO_STATE:
                return None
            return _is_refusing_pair(outcome, before, initial) if type(after) is tuple else type(outcome) is type(after)

        if after in _parts((state, operation.argument, operation.result, operation.process)):
            return False
        result = operation.result
        results = [other for other in self._results(state, operation) if has_form(state, other) is False]
        states = [other for other in self._states(model, initial, operation) if has_form(other, result) is False]
        # Each result suits one state and not the other, so the model compares them.
        if any(has_form(*pair) for pair in product(states, results)):
            return True
        if type(after) is tuple:
            return bool(states) and initial is not None
        return bool(states or results) and initial is not None and " " in after and not self._knows(model, after)

    def _knows(self, model: Model, text: str) -> bool:
        """Whether the model treats a text as a state, differently from another text."""
        for operation in islice(self._operations, _TRIED):
            own, other = (_tried(model, state, operation) for state in (text, f"{text}?"))
            if type(own) is not type(other):
                return True
        return False

    def _results(self, state: Any, operation: Operation) -> list[Any]:
        recorded = (other.result for other in self._operations if other.f == operation.f)
        own = list(islice(_parts(state), _TRIED))
        results = [not operation.result, *own, *islice(dict.fromkeys(recorded), _TRIED)]
        if isinstance(struct := operation.result, dict):
            results += [type(struct)({**struct, name: part}) for name in islice(struct, _TRIED) for part in own]
        return results

    def _states(self, model: Model, initial: Any, operation: Operation) -> list[Any]:
        states = [initial]
        for other in islice(self._operations, _TRIED):
            if (after := _tried(model, states[-1], other)) is not _NO_STATE and type(after) not in (NoneType, str):
                states.append(after)
        kinds = set(map(type, states))
        return states + [part for part in islice(_parts(operation.result), _TRIED) if type(part) in kinds]


def _is_refusing_pair(after: Any, state: Any, initial: Any) -> bool:
    may_be_state = initial is None or isinstance(initial, tuple) or isinstance(state, tuple)
    return bool(after == (state, False) or (after == (None, False) and not may_be_state))


def _tried(model: Model, state: Any, operation: Operation) -> Any:
    with suppress(Exception):  # the model need not accept values that the history does not have
        if not isinstance(after := model.step(state, operation), Inconsistent):
            return after
    return _NO_STATE


def _parts(value: Any) -> Iterator[Any]:
    yield value
    if isinstance(value, dict | tuple):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _parts(item)


def _returns_nothing(model: Model, state: Any, operation: Operation) -> bool:
    """Whether the None of a step comes from the end of a function or a bare `return`, and not from an expression."""
    returns: list[tuple[CodeType, int, FrameType, FrameType | None]] = []

    def note(frame: FrameType, event: str, value: Any) -> None:
        if event == "return" and value is None and not frame.f_globals.get("__name__", "").startswith("fencepost."):
            caller = frame.f_back
            returns.append(
                (
                    frame.f_code,
                    frame.f_lineno,
                    frame,
                    caller if caller and _is_returning(caller.f_code, caller.f_lineno) else None,
                )
            )

    if sys.getprofile() is not None:  # a profiler could not be put back
        return False
    sys.setprofile(note)
    try:
        model.step(state, operation)
    finally:
        sys.setprofile(None)
    outer = None
    for code, line, frame, returned_by in reversed(returns):
        if outer is not None and (returned_by is not outer or code.co_name.startswith(("__", "<"))):
            break
        if not _is_returning(code, line):
            return True
        outer = frame
    return False


@lru_cache(maxsize=256)
def _is_returning(code: CodeType, line: int) -> bool:
    """Whether a line of a function returns an expression. Without the source, it may."""
    try:
        lines, first = inspect.getsourcelines(code)
        tree = ast.parse(dedent("".join(lines)))
    except OSError, SyntaxError:
        return True
    returns = (node for node in ast.walk(tree) if isinstance(node, ast.Return) and node.value)
    return code.co_name == "<lambda>" or any(
        node.lineno <= line - first + 1 <= (node.end_lineno or 0) for node in returns
    )
