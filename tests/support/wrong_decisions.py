"""When and where a known bug's methods decide otherwise than the correct ones. Only tests may know this."""

import inspect
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, NamedTuple
from unittest.mock import patch

from fencepost.model.bugs.registry import KnownBug
from fencepost.model.kernel.node import Node

_BUGS = "fencepost.model.bugs."


class Decision(NamedTuple):
    """One call of a patched method. compared: its result differed; otherwise it has effects, and no result."""

    time_us: int
    node: int | None
    method: str
    compared: bool


def _overrides(bug: KnownBug) -> Iterator[tuple[type, str, Callable[..., Any]]]:
    """Yield each class of the bug, the name of a method that it overrides, and the correct method."""
    for one in dict.fromkeys(one for each in bug.patches for one in each.__mro__ if one.__module__.startswith(_BUGS)):
        correct = next(base for base in one.__mro__ if not base.__module__.startswith(_BUGS))
        for name, member in list(vars(one).items()):
            if inspect.isfunction(member) and hasattr(correct, name):
                yield one, name, getattr(correct, name)


def _node_of(component: Any) -> Node | None:
    """Return the node that a component is part of."""
    level = [component]
    for _ in range(4):
        node = next((one for one in level if isinstance(one, Node)), None)
        if node is not None:
            return node
        level = [getattr(one, name, None) for one in level if type(one).__module__.startswith("fencepost.model")
                 for name in (*getattr(one, "__dict__", ()), *getattr(one, "__slots__", ()))]
    return None


def _differ(one: Any, other: Any) -> bool:
    return type(one) is not type(other) or (type(one).__eq__ is not object.__eq__ and one != other)


@contextmanager
def watched(
    bug: KnownBug, now_us: Callable[[], int], compares: bool = True, is_on: Callable[[int], bool] = lambda _: True,
) -> Iterator[list[Decision]]:
    """Collect the bug's decisions inside the block.

    compares: also call the correct method, if it has a result. is_on: whether the bug acts at a virtual time.
    """
    decisions: list[Decision] = []

    def spy(wrong: Callable[..., Any], correct: Callable[..., Any]) -> Callable[..., Any]:
        has_result = compares and inspect.signature(correct).return_annotation not in (None, "None")

        def method(self: Any, *arguments: Any, **named: Any) -> Any:
            if not is_on(now_us()):
                return correct(self, *arguments, **named)
            result = wrong(self, *arguments, **named)
            if not has_result or _differ(result, correct(self, *arguments, **named)):
                node = _node_of(self)
                decisions.append(Decision(now_us(), node and node.node_id, wrong.__name__, has_result))
            return result
        method.__name__ = wrong.__name__
        return method

    with ExitStack() as stack:
        for one, name, correct in _overrides(bug):
            stack.enter_context(patch.object(one, name, spy(vars(one)[name], correct)))
        yield decisions
