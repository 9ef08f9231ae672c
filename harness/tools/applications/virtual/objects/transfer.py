"""Pickles values between a fork and the test. An object that both have is sent as a reference.

The test's coroutine runs in the fork. The inventory lists the objects that existed before it, by their `id`, which is
the same in both processes. A value that cannot be pickled arrives as an `Unavailable`.
"""

import functools
import io
import logging
import pickle
import sys
import threading
import warnings
from types import BuiltinFunctionType, FunctionType, ModuleType, SimpleNamespace
from typing import Any, NoReturn

import pytest

from fencepost.harness.runtime.frameworks import of_mock
from fencepost.harness.runtime.frameworks.of_mock import is_mock
from fencepost.harness.tools.applications.virtual.guest import frames, threads
from fencepost.harness.tools.applications.virtual.objects import parts
from fencepost.harness.tools.applications.virtual.objects.inventory import Inventory
from fencepost.harness.tools.applications.virtual.objects.ownership import is_machinery, is_own_class

#: Like the user's own objects, these may come with unavailable values in them.
_HOLDING = (tuple, *parts.CONTAINERS, SimpleNamespace, logging.LogRecord, warnings.WarningMessage)


class Unavailable:
    """A placeholder for a value that could not be copied from a fork to the test. Only its use fails the test.

    why: the rest of the message after its name.
    kind: the value's class, for `isinstance`.
    former: what it has replaced, which a later run gets instead.
    """

    __slots__ = ("_fencepost_former", "_fencepost_kind", "_fencepost_name", "_fencepost_why")

    def __init__(self, why: str, kind: type | None = None) -> None:
        self._fencepost_why, self._fencepost_kind = why, kind
        self._fencepost_name, self._fencepost_former = "a value of the coroutine", parts.ABSENT

    def __repr__(self) -> str:
        return f"<unavailable: {self._fencepost_name} {self._fencepost_why}>"

    def __getattr__(self, name: str) -> Any:
        __tracebackhide__ = True
        if name.startswith("_"):  # tools look for their marks on any object
            raise AttributeError(name)
        if name != "cache_clear":  # fixtures call it at their end, and learn nothing from it
            _refuse(self)
        return getattr(self._fencepost_former, name)

    __class__ = property(lambda self: self._fencepost_kind or Unavailable)

    def __hash__(self) -> int:
        """Allow hashing only by the code that copies changes back. If the test hashes this placeholder, it fails.

        The placeholders of two equal values have different hashes, so a set of them would give the test a wrong answer.
        """
        __tracebackhide__ = True
        ours = [module for module in frames.calling_modules() if module.startswith(str(__package__))]
        if ours == [__name__]:  # only this method
            _refuse(self)
        return object.__hash__(self)


def _refuse(value: Unavailable, *_: object, **__: object) -> NoReturn:
    __tracebackhide__ = True
    pytest.fail(f"virtual_cluster.run: {value._fencepost_name} {value._fencepost_why}")


_OPERATORS = ("add", "sub", "mul", "truediv", "floordiv", "mod", "and", "or")
for _method in (
    *("eq", "ne", "lt", "le", "gt", "ge", "bool", "str", "bytes", "format", "int", "float", "index", "round", "abs"),
    *("len", "iter", "next", "contains", "getitem", "setitem", "call", "await", "enter", "exit", "aenter", "aexit"),
    *_OPERATORS,
    *(f"r{operator_name}" for operator_name in _OPERATORS),
):
    setattr(Unavailable, f"__{_method}__", _refuse)


def place(value: Any, name: str, former: Any = parts.ABSENT) -> None:
    """Give an `Unavailable` its name for messages, and the value that it replaces. Ignore any other value."""
    if type(value) is Unavailable:
        value._fencepost_name = name
        value._fencepost_former = former._fencepost_former if type(former) is Unavailable else former


def route_to(value: Any, objects: Inventory) -> tuple[Any, ...] | None:
    """Return how the test's process can find a fork's object: by its id, and for a child mock by attribute names."""
    if id(value) in objects.known:
        return (id(value),)
    parent, name = of_mock.origin_of(value) if is_mock(value) else (None, "")
    return (*route, name) if parent is not None and (route := route_to(parent, objects)) else None


class _Exact(pickle.Pickler):
    """A pickler that sends objects from before the fork by reference, and raises if it cannot send a value.

    copied: an object whose content is pickled even if it existed before the fork.
    """

    def __init__(self, objects: Inventory, copied: Any = None) -> None:
        self._file, self._objects, self._copied = io.BytesIO(), objects, copied
        super().__init__(self._file)

    def persistent_id(self, value: Any) -> Any:
        return None if value is self._copied else route_to(value, self._objects)

    def reducer_override(self, value: Any) -> Any:
        """Pickle a lock as a new one, so that the many objects which guard their data with one can be sent."""
        if type(value) is threads.Lock:
            return _new_lock, ()
        return NotImplemented

    def dumps(self, value: Any) -> bytes:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            self.dump(value)
        return self._file.getvalue()


class _Lenient(_Exact):
    """A pickler that puts an `Unavailable` in the place of each value that it cannot pickle.

    lost: their ids.
    """

    def __init__(self, objects: Inventory) -> None:
        super().__init__(objects)
        self.lost: list[int] = []

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind is threads.Lock:
            return super().reducer_override(value)
        if kind is Unavailable:
            return Unavailable, (value._fencepost_why, value._fencepost_kind)
        if kind is BuiltinFunctionType and self._has(value):  # pickle itself calls some, such as getattr
            return NotImplemented
        if issubclass(kind, type | FunctionType):
            if self._has(value):
                return NotImplemented
        elif self._has(kind) and (recipe := self._recipe(value)) is not None:
            return recipe
        self.lost.append(id(value))
        why = f"is a {kind.__name__} that cannot leave the coroutine's process; keep plain data, or assert in there"
        return Unavailable, (why, next(base for base in kind.__mro__ if self._has(base)))

    def _has(self, definition: Any) -> bool:
        """Whether the test's process has this class or function, or can import it."""
        resolved: Any = sys.modules.get(definition.__module__)
        for name in definition.__qualname__.split("."):
            resolved = getattr(resolved, name, None)
        return resolved is definition or id(definition) in self._objects.known

    def _recipe(self, value: Any) -> Any:
        """Return how to pickle an instance: a reduce tuple, NotImplemented for the usual way, or None if impossible.

        In an object of the user, single attributes may become `Unavailable`. A library's object is sent whole or not at
        all, depending on whether a test of pickling and unpickling it succeeds. An exception for which that test
        fails is rebuilt without its constructor.
        """
        kind = type(value)
        if kind.__module__.startswith(str(__package__)):
            return NotImplemented
        is_data = issubclass(kind, (BaseException, *_HOLDING))
        if issubclass(kind, ModuleType) or (is_machinery(str(kind.__module__)) and not is_data):
            return None
        try:
            if (is_own_class(kind) or issubclass(kind, _HOLDING)) and not issubclass(kind, BaseException):
                return value.__reduce_ex__(pickle.DEFAULT_PROTOCOL)
            copy = loads(_Exact(self._objects).dumps(value), self._objects)
            if not issubclass(kind, BaseException) or len(copy.args) == len(value.args):
                return NotImplemented
        except Exception:
            pass
        return (_new_error, (kind, value.args), vars(value)) if issubclass(kind, BaseException) else None


def _new_lock() -> object:
    return threading.Lock()


def _new_error(kind: type[BaseException], arguments: tuple[Any, ...]) -> BaseException:
    """Rebuild an exception without calling its constructor.

    Pickle would call the constructor with the message, which fails if it takes something else.
    """
    error = kind.__new__(kind)
    error.args = arguments
    return error


def dumps(value: Any, objects: Inventory) -> bytes:
    """Return a pickle in which what cannot be sent is `Unavailable`."""
    return _Lenient(objects).dumps(value)


def is_complete(value: Any, objects: Inventory) -> bool:
    """Return whether a value can be pickled for the test's process without losing any part."""
    pickler = _Lenient(objects)
    pickler.dumps(value)
    return not pickler.lost


def state_of(value: Any, objects: Inventory) -> bytes | None:
    """Return a pickle of an object's content, not a reference to it; None if it cannot be pickled."""
    pickler = _Exact(objects, copied=value)
    pickler.fast = True  # equal states give equal bytes
    try:
        return pickler.dumps(value)
    except Exception:
        return None


def loads(data: bytes, objects: Inventory) -> Any:
    """Return the value of a pickle that a fork of this process has made."""

    class Reader(pickle.Unpickler):
        def persistent_load(self, route: Any) -> Any:
            return functools.reduce(getattr, route[1:], objects.known[route[0]].value)

    return Reader(io.BytesIO(data)).load()
