"""Finds the methods of the model that a known bug overrides. These methods are called its guards."""

import inspect
from typing import NamedTuple

from fencepost.model.bugs.registry import KnownBug

_PACKAGE = "fencepost."


class Guard(NamedTuple):
    """A method of the model that a bug overrides.

    file: its path in the source tree, such as `model/broker/partition.py`.
    method: `Class.method`.
    decides: the first sentence of its docstring or, if it has none, of its class docstring.
    """

    file: str
    method: str
    decides: str


def guards_of(bug: KnownBug) -> list[Guard]:
    """Return each method that the bug overrides, once. The list is empty for a bug that is only a setting."""
    found: dict[tuple[type, str], None] = {}
    for patch in bug.patches:
        patch_classes = [one for one in patch.__mro__ if one.__module__.startswith(__package__ + ".")]
        components = [one for one in patch.__mro__ if one not in patch_classes]
        for name in dict.fromkeys(name for one in patch_classes for name in vars(one) if not name.startswith("__")):
            component = next((one for one in components if name in vars(one)), None)
            if component is not None:
                found[component, name] = None
    return [_guard(component, name) for component, name in found]


def _guard(component: type, name: str) -> Guard:
    file = component.__module__.removeprefix(_PACKAGE).replace(".", "/") + ".py"
    paragraph = inspect.cleandoc(vars(component)[name].__doc__ or component.__doc__ or "").split("\n\n")[0]
    sentence, stop, _ = " ".join(paragraph.split()).partition(". ")
    return Guard(file, f"{component.__name__}.{name}", sentence + stop.strip())
