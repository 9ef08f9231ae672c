"""Combines the attributes of a `ClusterMachine` with the markers of its test.

A `ClusterMachine` is a state machine of Hypothesis that drives a simulated cluster. Its cluster can be configured by
attributes of the class, and by `@pytest.mark.fencepost`. A setting that had no effect would let a test pass on another
cluster than its author meant. So one that is misspelt, or is in the wrong place, is refused.
"""

import difflib
import inspect
from collections.abc import Iterable, Iterator
from types import CodeType
from typing import Any

import pytest

from fencepost.harness.property.cluster.marker import FROM_FILES, OPTIONS
from fencepost.harness.property.context import context
from fencepost.harness.property.overrides import as_tuple, overridden
from fencepost.histories.errors import InputError

#: The attributes that configure a machine.
SETTINGS = (*(name for name in OPTIONS if name not in FROM_FILES), "seed", "topics", "kinds")
#: These attributes are read only to be refused. One such as `rate` is more likely the machine's own.
_REFUSED = tuple(name for name in FROM_FILES if name.endswith(("_file", "_properties")) or name == "upgrade_to")
#: A name that is at least this similar to a setting, from 0 to 1, may be a misspelling.
_SIMILARITY = 0.8
#: What configures other clusters of Fencepost, and no machine.
_FOREIGN = ("rules", "faults", "schedule", "shape", "combined", "pipelines", "allow", "server_properties")


def settings_of(machine: object, base: type) -> dict[str, Any]:
    """Return what was set for a machine, by the names of the marker's arguments. Raises InputError.

    base: the class that has the defaults. The machine's own attributes override the module's marker, and the marker of
    a test or a class overrides them.
    """
    name = type(machine).__name__
    classes = [ancestor for ancestor in reversed(type(machine).__mro__) if ancestor not in base.__mro__]
    _refuse_unused(classes, name)
    _refuse_those_of_test_case(name)
    marks = [] if context.item is None else list(context.item.iter_markers_with_node("fencepost"))[::-1]
    given = _arguments([mark for node, mark in marks if isinstance(node, pytest.Module)], name)
    for owner in (*classes, machine):
        given = overridden(given, _attributes(machine, vars(owner)))
        own_marks = vars(owner).get("pytestmark", [])
        given = overridden(given, _arguments(as_tuple(own_marks), name))
    context.users["fencepost"] = name
    return overridden(given, _arguments([mark for node, mark in marks if not isinstance(node, pytest.Module)], name))


def _attributes(machine: object, names: Iterable[str]) -> dict[str, Any]:
    """Return the machine's attributes that are settings. A method is none, even if it has a setting's name."""
    values = {name: getattr(machine, name) for name in names if name in (*OPTIONS, *_REFUSED, "seed")}
    given = {name: value for name, value in values.items() if not callable(value) or name in ("plugin", "user_rules")}
    if "seed" in given:
        if "seeds" in given:
            raise InputError(f"{type(machine).__name__}: it has both seed and seeds; remove seeds")
        given["seeds"] = (given.pop("seed"),)
    return given


def _arguments(marks: Iterable[pytest.Mark], machine: str) -> dict[str, Any]:
    given: dict[str, Any] = {}
    for mark in marks:
        if mark.name in ("live_cluster", "virtual_cluster"):
            raise InputError(f"@pytest.mark.{mark.name} has no effect on {machine}; use @pytest.mark.fencepost")
        if mark.name == "fencepost":
            if mark.args:
                raise InputError(f"{machine}: @pytest.mark.fencepost takes arguments by name only, such as mode='zk'")
            given = overridden(given, mark.kwargs)
    return given


def _refuse_those_of_test_case(machine: str) -> None:
    """Raise InputError for a setting on the machine's `TestCase`, where only Hypothesis' own settings work."""
    if context.test.endswith("::runTest"):
        for name in SETTINGS:
            if hasattr(getattr(context.item, "cls", None), name):
                raise InputError(f"{machine}: {name} has no effect on its TestCase; set {machine}.{name}")


def _refuse_unused(classes: list[type], machine: str) -> None:
    """Refuse an attribute that looks like a setting, unless the machine's own code uses it."""
    members = {name: value for kind in classes for name, value in vars(kind).items()}
    for name, value in members.items():
        if name in SETTINGS or name.startswith("_") or not isinstance(value, str | int | float | tuple | list | dict):
            continue
        near = difflib.get_close_matches(name, SETTINGS, n=1, cutoff=_SIMILARITY)
        if (near or name in _FOREIGN) and not any(name in _names_in(kind) for kind in classes):
            advice = f"did you mean {near[0]}?" if near else f"the settings are {', '.join(SETTINGS)}."
            raise InputError(f"{machine}: {name} is not a setting; {advice} If it is your own, call it _{name}")


def _names_in(member: Any) -> Iterator[str]:
    """Yield the attributes and globals that a class, a method or its code uses."""
    if isinstance(member, CodeType):
        yield from member.co_names
        inner = list(member.co_consts)
    elif inspect.isclass(member):
        inner = [member_value for member_value in vars(member).values() if not inspect.isclass(member_value)]
    else:
        inner = [getattr(member, name) for name in ("__code__", "__wrapped__", "fget") if name in dir(member)]
    for nested in inner:
        yield from _names_in(nested)
