"""Executes a plugin's file, and checks what it defines. Code that could never take effect is an error."""

import inspect
import sys
from annotationlib import Format
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

from fencepost.harness.spec.plugins.attributes import check_attributes
from fencepost.harness.spec.plugins.decisions import stable_methods
from fencepost.harness.spec.plugins.parts import PartKind, kind_of
from fencepost.harness.spec.plugins.shared_state import SharedState
from fencepost.harness.spec.plugins.siblings import Sibling, Unit
from fencepost.histories.errors import PluginError
from fencepost.histories.text.suggestions import nearest
from fencepost.histories.user_rule import UserRule
from fencepost.model.kernel.changes import component_of, is_users, overrides_of, own_methods


@dataclass(frozen=True, slots=True)
class Contents:
    """What a plugin defines.

    functions: its targets, faults and workloads, by kind and name.
    state: watches the variables of its modules and classes.
    """

    rules: tuple[UserRule, ...]
    changes: tuple[type, ...]
    functions: dict[tuple[PartKind, str], Callable[..., Any]]
    state: SharedState

    @property
    def private_overrides(self) -> list[str]:
        """The overridden methods that a later version may change, as "Class.method"."""
        return [
            f"{change.__name__}.{name}"
            for change in self.changes
            for name in overrides_of(change)
            if name not in (*stable_methods(change), "__init__")
        ]


@cache
def contents_of(source: bytes, path: Path, digest: str, siblings: tuple[Sibling, ...]) -> Contents:
    """Execute a file, once in each process. Raises PluginError, and whatever the file raises."""
    state = SharedState()
    with _refusing_monkeypatches():
        values = list(vars(Unit(path, digest, siblings, state.add).execute(source)).values())
    classes = [value for value in values if inspect.isclass(value) and is_users(value) and component_of(value)]
    # A class that another one extends is mixed in with that one.
    changes = [cls for cls in dict.fromkeys(classes) if not any(cls in other.__mro__[1:] for other in classes)]
    for change in changes:
        _check_change(change)
    rules = {value.code: value for value in values if isinstance(value, UserRule)}
    functions = {(kind, value.__name__): value for value in values if (kind := kind_of(value))}
    return Contents(tuple(rules.values()), tuple(changes), functions, state)


def _check_change(change: type) -> None:
    component = component_of(change)
    assert component is not None
    waives = getattr(change, "waives", ())
    if not isinstance(waives, list | tuple) or not all(isinstance(rule, str) for rule in waives):
        raise PluginError(f'{change.__name__}.waives must be a list of rules, such as ["NoEarlyTimeout"]')
    for base in change.__bases__:
        if not is_users(base) and not issubclass(component, base) and not issubclass(base, component):
            raise PluginError(f"{change.__name__} extends two components; write a class for each")
    check_attributes(change)
    for name in own_methods(change):
        if hasattr(component, name):
            _check_signature(change, component, name)
        elif not name.startswith("_"):
            similar = nearest(name, stable_methods(change)) or nearest(name, dir(component))
            advice = f"did you mean {similar[0]}? If" if similar else "if"
            raise PluginError(
                f"{change.__name__}.{name} overrides nothing of {component.__name__}; {advice} it is a helper, "
                f"call it _{name}"
            )
    if not overrides_of(change):
        example = "".join(f", such as {name}" for name in stable_methods(change)[:1])
        raise PluginError(f"{change.__name__} overrides nothing; give it a method of {component.__name__}{example}")


def _check_signature(change: type, component: type, name: str) -> None:
    method, original = inspect.getattr_static(change, name), inspect.getattr_static(component, name)
    if not (inspect.isfunction(method) and inspect.isfunction(original)):
        return
    if inspect.iscoroutinefunction(method):
        raise PluginError(f"{change.__name__}.{name} is never awaited; take out async")
    parameters = inspect.signature(original, annotation_format=Format.FORWARDREF).parameters.values()
    arguments = [parameter.name for parameter in parameters if parameter.kind <= parameter.POSITIONAL_OR_KEYWORD]
    named = dict.fromkeys(parameter.name for parameter in parameters if parameter.kind == parameter.KEYWORD_ONLY)
    try:
        inspect.signature(method, annotation_format=Format.FORWARDREF).bind(*arguments, **named)
    except TypeError:
        expected = "self, *arguments" if name == "__init__" else ", ".join(arguments)
        raise PluginError(f"{change.__name__}.{name} must take the arguments ({expected})") from None


def _members_of_model() -> dict[Any, dict[str, Any]]:
    """Return the attributes of each loaded module and class of the model."""
    modules = [module for name, module in sys.modules.items() if name.startswith("fencepost.model.")]
    classes = {value for module in modules for value in vars(module).values() if inspect.isclass(value)}
    return {owner: dict(vars(owner)) for owner in [*modules, *(cls for cls in classes if not is_users(cls))]}


@contextmanager
def _refusing_monkeypatches() -> Iterator[None]:
    """Undo and refuse the replacement of a function or a constant of the model. Such a change has no baseline."""
    import_module("fencepost.model.procedures.migration_cluster")  # it imports the servers of both modes
    before = _members_of_model()
    replaced = []
    try:
        yield
    finally:
        for owner, members in before.items():
            for name, member in list(vars(owner).items()):
                is_code = callable(member) or isinstance(member, property)
                if member is members.get(name) or not (is_code or (name in members and name.isupper())):
                    continue
                replaced.append(f"{owner.__name__}.{name}")
                if name in members:
                    setattr(owner, name, members[name])
                else:
                    delattr(owner, name)
    if replaced:
        raise PluginError(f"it replaces {min(replaced)} in the model itself; override a method in a subclass instead")
