"""Notices when a plugin keeps state in a class or a module. All nodes would share it, which no real nodes can.

Example: with `_committed = {}` in a class, a follower reads what its leader has written there, without any message.
"""

import gc
import inspect
import random
from collections import deque
from collections.abc import Iterator, Mapping
from functools import cache
from itertools import count
from types import ModuleType, SimpleNamespace
from typing import Any

from fencepost.model.kernel.changes import component_of

#: Deeper values are not compared.
_DEPTH = 8
_CACHED_FUNCTION: type[Any] = type(cache(len))


class SharedState:
    """Compares the variables of a plugin's modules and classes with the values that they had when it was loaded.

    changed: the first variable that was seen with another value, or None. It stays set, because later runs in this
        process begin with that value.
    """

    def __init__(self) -> None:
        self.changed: str | None = None
        self._modules: list[ModuleType] = []
        self._loaded: dict[tuple[str, str], object] = {}

    def add(self, module: ModuleType) -> None:
        """Note a module that has just been executed. It may have changed the modules that it has imported."""
        self._modules.append(module)
        self._loaded = self._values()

    def check(self) -> str | None:
        """Look at the variables again, and return `changed`."""
        if self.changed is None and (values := self._values()) != self._loaded:
            absent = object()
            names = {**self._loaded, **values}
            _, self.changed = next(key for key in names if values.get(key, absent) != self._loaded.get(key, absent))
        return self.changed

    def _values(self) -> dict[tuple[str, str], object]:
        own = {module.__name__ for module in self._modules}
        return {
            (module.__name__, name): _frozen(value, own, _DEPTH)
            for module in self._modules
            for name, value in _variables(module, own)
        }


def _variables(module: ModuleType, own: set[str]) -> Iterator[tuple[str, object]]:
    for name, value in _members(module):
        if not inspect.isclass(value):
            yield name, value
        elif value.__module__ in own:
            # `type(self)` is a class that the run has derived from the change.
            for cls in (value, *_derived(value), *filter(None, [component_of(value)])):
                is_own = cls.__module__ in own
                for member, held in _members(cls):
                    if is_own or not (hasattr(held, "__get__") or member == "change_activity"):
                        yield f"{name}.{member}", held


def _derived(cls: type) -> Iterator[type]:
    subclasses: list[type] = cls.__subclasses__()
    for subclass in subclasses:
        if subclass.__module__.startswith("fencepost."):
            yield subclass
            yield from _derived(subclass)


def _members(owner: object) -> list[tuple[str, Any]]:
    return [
        (name, value)
        for name, value in vars(owner).items()
        if not name.startswith("__") and not isinstance(value, ModuleType)
    ]


def _frozen(value: Any, own: set[str], depth: int) -> object:
    """Return something that is equal for equal contents. Of most of a library's objects, only the type counts."""
    parts: Any
    if value is None or isinstance(value, int | str | bytes):
        return value
    if isinstance(value, float | count | bytearray):
        return repr(value)
    if isinstance(value, set | frozenset):
        return frozenset(value)
    if isinstance(value, random.Random) and not isinstance(value, random.SystemRandom):
        return value.getstate()
    if isinstance(value, _CACHED_FUNCTION):
        parts = _changeable_results(value, own)
    elif isinstance(value, Mapping):
        parts = [part for item in value.items() for part in item]
    elif isinstance(value, list | tuple | deque):
        parts = value
    elif isinstance(value, staticmethod | classmethod):
        parts = [value.__func__]
    elif inspect.isfunction(value) and value.__module__ in own:
        cells = inspect.getclosurevars(value).nonlocals if set(value.__code__.co_freevars) - {"__class__"} else None
        parts = [value.__defaults__, value.__kwdefaults__, vars(value), cells]
    elif isinstance(value, SimpleNamespace) or type(value).__module__ in own:
        slots = [getattr(value, name, None) for name in getattr(value, "__slots__", ())]
        parts = [getattr(value, "__dict__", None), *slots]
    else:
        return type(value)
    return [_frozen(part, own, depth - 1) for part in parts] if depth else None


def _changeable_results(function: Any, own: set[str]) -> list[object]:
    """Return the results of a cached function through which callers could communicate. Constants are harmless."""
    # `functools` has no other access to them. Without a limit they are in its table, and with one, beside that.
    held = [referent for referent in gc.get_referents(function) if referent is not vars(function)]
    *_, table = (value for value in held if isinstance(value, dict))
    has_limit = function.cache_parameters()["maxsize"] is not None
    results = [value for value in held if value is not table] if has_limit else table.values()
    return [
        result for result in results if isinstance(result, dict | list | set | deque) or type(result).__module__ in own
    ]
