"""Changes built-in functions and types of CPython in place.

Assigning to `time.time` would miss the references that exist already: `from time import time`, a default argument, a
default factory inside pydantic. A subclass of `datetime` or `Future` would change what `type` and `isinstance` say.

An application that runs in virtual time gets its simulated clocks and randomness this way. The functions write into
CPython's C structures with ctypes, and first compare a known field to check that the layout is as expected.
"""

import ctypes
import gc
import sys
from collections.abc import Callable, Mapping
from types import BuiltinFunctionType
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])

_METH_VARARGS_AND_KEYWORDS, _STATIC_BUILTIN_TYPE, _IMMUTABLE_TYPE = 0x3, 1 << 1, 1 << 8
#: The words between a type's object header and its tp_flags.
_WORDS_BEFORE_FLAGS = 19


class _Definition(ctypes.Structure):
    """CPython's struct PyMethodDef."""

    _fields_ = (
        ("name", ctypes.c_char_p),
        ("function", ctypes.c_void_p),
        ("flags", ctypes.c_int),
        ("doc", ctypes.c_char_p),
    )


class _CFunction(ctypes.Structure):
    """CPython's struct PyCFunctionObject, without its object header."""

    _fields_ = tuple((name, ctypes.c_void_p) for name in ("definition", "self", "module", "weakrefs", "vectorcall"))


def redirect(builtin: Any, replacement: Callable[..., Any]) -> None:
    """Make every call of a built-in function call the replacement, also through references that exist already.

    The function's C pointer is set to `PyObject_Call`, and its `self` to the replacement.
    """
    fields, call = _fields_of(builtin), ctypes.cast(ctypes.pythonapi.PyObject_Call, ctypes.c_void_p)
    definition = _Definition(builtin.__name__.encode(), call, _METH_VARARGS_AND_KEYWORDS, None)
    for kept in (definition, replacement):
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(kept))
    fields.definition, fields.self, fields.vectorcall = ctypes.addressof(definition), id(replacement), None


def original(builtin: F) -> F:
    """Return a copy of a built-in function, which `redirect` does not affect."""
    fields = _fields_of(builtin)
    new = ctypes.PYFUNCTYPE(ctypes.py_object, *[ctypes.c_void_p] * 3)(("PyCFunction_NewEx", ctypes.pythonapi))
    return cast("F", new(fields.definition, fields.self, fields.module))


def _fields_of(builtin: Any) -> _CFunction:
    fields = _CFunction.from_address(id(builtin) + object.__basicsize__)
    if not isinstance(builtin, BuiltinFunctionType) or fields.self != id(builtin.__self__):
        raise RuntimeError(f"{builtin!r} cannot be simulated: it is not the built-in function of CPython")
    return fields


def set_attribute(owner: Any, name: str, value: Any) -> None:
    """Like `setattr`, also for a built-in type."""
    if not isinstance(owner, type) or not owner.__flags__ & _IMMUTABLE_TYPE:
        setattr(owner, name, value)
        return
    if owner.__flags__ & _STATIC_BUILTIN_TYPE:  # the interpreter has its attributes, where `setattr` does not look
        gc.get_referents(vars(owner))[0][name] = value
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(owner))
        return
    offset = object.__basicsize__ + _WORDS_BEFORE_FLAGS * ctypes.sizeof(ctypes.c_void_p)
    flags = ctypes.c_ulong.from_address(id(owner) + offset)
    if flags.value != owner.__flags__:
        raise RuntimeError(f"{owner!r} cannot be simulated in this version of Python")
    flags.value &= ~_IMMUTABLE_TYPE
    setattr(owner, name, value)
    flags.value |= _IMMUTABLE_TYPE


def rebind(replacements: Mapping[Any, Any]) -> None:
    """Replace these objects in the globals of all modules that have been imported, except in private built-in ones."""
    by_id = {id(old): new for old, new in replacements.items()}
    for module_name, module in list(sys.modules.items()):
        names = getattr(module, "__dict__", {}) if type(module) is type(sys) and module_name[0] != "_" else {}
        for name in [name for name, value in names.items() if id(value) in by_id]:
            names[name] = by_id[id(names[name])]
