"""Inspects a plugin's changes of the model, and counts their calls.

A change is a subclass of a component, as a known bug is. Unlike a bug, it is defined outside Fencepost.
"""

import inspect
from collections.abc import Callable
from typing import Any

from fencepost.histories.errors import PluginError


def is_users(cls: type) -> bool:
    """Return whether a class is defined outside Fencepost."""
    return not cls.__module__.startswith("fencepost.")


def component_of(cls: type) -> type | None:
    """Return the class of the model from which a user's class derives, or None."""
    of_model = (base for base in cls.__mro__[1:] if base.__module__.startswith("fencepost.model."))
    return next((base for base in of_model if not base.__module__.startswith("fencepost.model.bugs.")), None)


def own_methods(change: type) -> list[str]:
    """Return the names of the methods and properties that the user has defined, also in base classes."""
    members = {name: (owner, member) for owner in reversed(change.__mro__[:-1]) for name, member in vars(owner).items()}
    return [
        name
        for name, (owner, member) in members.items()
        if is_users(owner) and (inspect.isroutine(member) or isinstance(member, property))
    ]


def overrides_of(change: type) -> list[str]:
    """Return the component's methods that a change overrides.

    A constructor runs whether or not any decision is reached, so it counts only if the change has nothing else.
    """
    names = [name for name in own_methods(change) if hasattr(component_of(change), name)]
    return [name for name in names if not name.startswith("__")] or [name for name in names if name == "__init__"]


def counted_overrides(change: type, calls: dict[str, int]) -> dict[str, Any]:
    """Return the members of a subclass that counts the calls of each override in `calls`, as "Class.method"."""
    members: dict[str, Any] = {}
    for name in overrides_of(change):
        member = inspect.getattr_static(change, name)
        is_check = getattr(getattr(component_of(change), name), "__annotations__", {}).get("return") is bool
        counted = _counted(member, f"{change.__name__}.{name}", is_check, calls)
        counted.__name__ = name  # a checkpoint stores a timer's method by its name
        members[name] = member.getter(counted) if isinstance(member, property) else counted
    return members


def _counted(member: Any, label: str, is_check: bool, calls: dict[str, int]) -> Callable[..., Any]:
    def counted(component: object, *arguments: Any, **named: Any) -> Any:
        calls[label] = calls.get(label, 0) + 1
        bound = member.__get__(component, type(component))
        answer = bound if isinstance(member, property) else bound(*arguments, **named)
        if is_check and answer is None:
            raise PluginError(f"{label} returned None; it must return True or False")
        return answer

    return counted
