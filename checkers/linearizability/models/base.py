"""The base class of models: the sequential specifications against which linearizability is checked.

The search looks for an order of a history's operations in which `step` never returns `Inconsistent`. An operation has a
function name `f`, an `argument` and a `result`. It is `crashed` if its outcome is unknown, as after a timeout.

    class Light(SequentialModel):
        name = "light"

        def init(self):
            return "off"

        def step(self, state, operation):
            if operation.f == "switch":
                return "on" if state == "off" else "off"
            return state if operation.result == state else Inconsistent(f"saw {operation.result}, it is {state}")

`readonly` and `overwrites` are *hints*, with safe defaults. A hint makes the search faster, and must hold in every
state. The search verifies the hints on every transition that it computes, and raises ValueError if one is wrong.
"""

from collections.abc import Hashable
from typing import Any, Literal

from fencepost.checkers.linearizability.operation import Inconsistent, Operation

#: The result of `step`: the next state (any hashable value), or an `Inconsistent`.
Step = Any


class SequentialModel:
    """A model with one object for each key, and no hints. A subclass must add `name` and `step`."""

    __slots__ = ()

    def init(self) -> Hashable:
        """Return the initial state. The default is None."""
        return None

    def readonly(self, operation: Operation) -> bool:
        """Return whether the operation never changes any state. The default is False."""
        return False

    def overwrites(self, operation: Operation) -> bool:
        """Return whether the operation is always legal, and the next state does not depend on the state.

        The default is False.
        """
        return False

    def tells(self, operation: Operation) -> bool:
        """Return whether the operation's result could have contradicted the model. By default, every result could.

        A history without such a result, for example one with only writes, tests nothing. The search does not use this.
        """
        return not operation.crashed

    def partition(self, operation: Operation) -> Hashable:
        """Return the part that the operation belongs to. The default is its key."""
        return operation.key  # type: ignore[no-any-return]


def splits_by_key(model: object) -> bool:
    """Return whether the model has the default `partition`."""
    return getattr(getattr(model, "partition", None), "__func__", None) is SequentialModel.partition


def described(model: object, method: Literal["describe_operation", "describe_state"], value: Any) -> str:
    """Return the model's own text for an operation or a state, or "" if it has none."""
    text = getattr(model, method)(value) if hasattr(model, method) else None
    return "" if text is None else str(text).strip()


def initial_state(model: Any, part: Hashable) -> Any:
    """Return the state in which one part begins."""
    return model.init_part(part) if hasattr(model, "init_part") else model.init()


def unknown_function(operation: Operation, model: str) -> Inconsistent:
    """Reject an operation that the model does not have. A `Reader` normally rejects such a history earlier."""
    return Inconsistent(f"an operation {operation.f!r}, which {model} does not have")


def rank(value: Any) -> tuple[int, Any]:
    """A sort key over the plain values of histories: None, numbers, strings, then tuples and maps by their items."""
    if value is None:
        return (0, 0)
    if isinstance(value, int | float):
        return (1, value)
    if isinstance(value, str):
        return (2, value)
    if isinstance(value, tuple):
        return (3, tuple(rank(element) for element in value))
    if isinstance(value, dict):
        return (4, rank(tuple(value.items())))
    return (5, repr(value))
