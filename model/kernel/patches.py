"""Orders the patches of one component so that all of them take effect, and notes which of them act in a run.

A *patch* is the class of a known bug: a subclass that overrides some methods of a component. A *check* is such a method
that returns a bool. A patch *acts* when a check answers differently from the method that it overrides, or when any
other of its methods runs.
"""

from annotationlib import Format, get_annotations
from collections import Counter
from collections.abc import Callable, Sequence
from graphlib import CycleError, TopologicalSorter
from itertools import permutations
from types import FunctionType
from typing import Any


def changes_state[Method: Callable[..., bool]](method: Method) -> Method:
    """Mark a patch's method that returns a bool and has side effects.

    `counting_acts` then does not also call the overridden method to compare their answers.
    """
    vars(method)["changes_state"] = True
    return method


def returns_bool(member: object) -> bool:
    """Return whether a member of a class is a method that is declared so."""
    return callable(member) and get_annotations(member, format=Format.FORWARDREF).get("return") is bool


def _is_check(method: FunctionType) -> bool:
    return returns_bool(method) and not hasattr(method, "changes_state")


def _overrides(patch: type) -> dict[str, FunctionType]:
    return {name: member for name, member in vars(patch).items() if isinstance(member, FunctionType)}


def _calls_next(method: FunctionType) -> bool:
    return "super" in method.__code__.co_names


def _body(method: FunctionType) -> tuple[object, ...]:
    return method.__code__.co_code, method.__code__.co_consts, method.__code__.co_names


def in_calling_order(patches: Sequence[type]) -> list[type]:
    """Return the patches as the bases of one class. An override that calls `super()` precedes one that does not.

    Raises ValueError if two patches replace one method in different ways, so that one would hide the other.
    """
    order: TopologicalSorter[type] = TopologicalSorter(dict.fromkeys(patches, ()))
    for first, second in permutations(patches, 2):
        if issubclass(first, second):
            order.add(second, first)
        for name, last in _overrides(second).items():
            method = vars(first).get(name)
            if method is None or _calls_next(last):
                continue
            if _calls_next(method):
                order.add(second, first)
            elif _body(method) != _body(last):
                raise ValueError(f"{first.__name__} and {second.__name__} contradict each other in {name}")
    try:
        return list(order.static_order())
    except CycleError as error:
        raise ValueError(f"{' and '.join(patch.__name__ for patch in error.args[1][1:])} hide each other") from None


def counting_acts(patch: type, acts: Counter[type]) -> type:
    """Return a class that behaves like the patch, and counts in `acts` how often its code acts.

    A check returns a bool, and acts if it answers otherwise than the one that it overrides. Any other method acts
    whenever it runs.
    """

    def counted(name: str, method: FunctionType) -> Any:
        def call(component: Any, *arguments: Any, **named: Any) -> Any:
            answer = method(component, *arguments, **named)
            if not _is_check(method) or answer != getattr(super(patch, component), name)(*arguments, **named):
                acts[patch] += 1
            return answer

        return call

    return type(patch.__name__, (patch,), {name: counted(name, method) for name, method in _overrides(patch).items()})
