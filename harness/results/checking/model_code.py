"""Finds the strings and the names in the code of a user's model, which show how it spells the functions."""

import sys
from enum import Enum
from types import CellType, CodeType, FunctionType, ModuleType
from typing import Any

#: A model may refer to large data, which has no names of functions.
_MOST_OBJECTS = 20_000


class ModelCode:
    """The words of a model's classes, and of the functions and constants that they refer to.

    strings: the string constants.
    members: the names that its classes define, and what follows a prefix such as `do_`, for a model that uses getattr.
    attributes: the names of the attributes and globals that its code reads.
    """

    def __init__(self, model: object) -> None:
        self.strings: set[str] = set()
        self.members: set[str] = set()
        self.attributes: set[str] = set()
        found, seen = [model, getattr(model, "choice", None)], set[int]()
        for value in found:
            if id(value) not in seen and len(seen) < _MOST_OBJECTS:
                seen.add(id(value))
                found += self._inside(value)

    def _inside(self, value: Any) -> list[Any]:
        if isinstance(value, Enum):
            return [value.value]
        if isinstance(value, str):
            self.strings.add(value)
        if isinstance(value, dict):
            return [*value, *value.values()]
        if isinstance(value, tuple | list | set | frozenset):
            return list(value)
        wrapped = [getattr(value, name) for name in ("__func__", "__wrapped__", "fget") if hasattr(value, name)]
        if _is_library(getattr(value, "__module__", None)):
            return wrapped
        if isinstance(value, FunctionType):
            closure = [cell.cell_contents for cell in value.__closure__ or () if cell != CellType()]
            return [*wrapped, value.__defaults__, closure, *self._used_by(value.__code__, value.__globals__)]
        own = {
            name: attribute
            for name, attribute in getattr(value, "__dict__", {}).items()
            if name != "name" and name[:2] != "__"
        }
        self.members.update(own, (name.lstrip("_").split("_", 1)[-1] for name in own))
        return [*wrapped, *own.values(), *(value.__bases__ if isinstance(value, type) else [type(value)])]

    def _used_by(self, code: CodeType, namespace: dict[str, Any]) -> list[Any]:
        self.attributes.update(code.co_names)
        used = [namespace[name] for name in code.co_names if name in namespace]
        for module in [
            module for module in used if isinstance(module, ModuleType) and not _is_library(module.__name__)
        ]:
            used += map(vars(module).get, code.co_names)
        for constant in code.co_consts:
            used += self._used_by(constant, namespace) if isinstance(constant, CodeType) else [constant]
        return used


def _is_library(module: object) -> bool:
    package = module.partition(".")[0] if isinstance(module, str) else "builtins"
    return package == "fencepost" or package in sys.stdlib_module_names
