"""Lists the objects that a test and its coroutine may both reach.

The coroutine runs in a fork, and only its changes to the listed objects are copied back to the test. The search starts
at the test's variables, fixtures, mocks and modules, and follows references. A part is one way to read and write an
object's state, such as its attributes or its items. "Own" modules are the user's, as opposed to libraries.
"""

import gc
import io
import logging
import os
import random
import re
import sqlite3
import threading
import types
import warnings
from collections import UserDict, UserList, deque
from collections.abc import Iterable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import cache, partial
from pathlib import PurePath
from types import CodeType, FrameType, FunctionType, GeneratorType, ModuleType
from typing import Any
from unittest import mock

import pytest

from fencepost.harness.runtime.frameworks import of_mock, of_pytest
from fencepost.harness.runtime.frameworks.of_mock import is_mock, mocks_of
from fencepost.harness.runtime.frameworks.of_pytest import is_of_a_test
from fencepost.harness.tools.applications.virtual.guest import frames
from fencepost.harness.tools.applications.virtual.objects import parts
from fencepost.harness.tools.applications.virtual.objects.ownership import (
    is_installed,
    is_machinery,
    is_own_class,
    is_own_module,
    own_modules,
    plugin_modules,
)
from fencepost.harness.tools.applications.virtual.objects.parts import Entries, Part

#: A copy of these is as good as the original.
ATOMS = frozenset({type(None), bool, int, float, complex, str, bytes, Decimal, date, datetime, time, timedelta})
#: The class of a function with `functools.cache`.
CACHE: type = type(cache(int))
_UNCHANGING = (CodeType, FrameType, types.TracebackType, PurePath, re.Pattern, random.SystemRandom)
#: Classes of libraries that only hold what the user puts into them.
_PLAIN = (types.SimpleNamespace, UserDict, UserList, pytest.WarningsRecorder)
#: What the objects of these modules hold is the user's.
_TRANSPARENT = ("builtins", "collections", "functools", "logging", "types", "unittest")
#: These only refer to other objects.
_WRAPPERS: tuple[type, ...] = (
    *(tuple, frozenset, partial, property, staticmethod, classmethod, types.CoroutineType, types.MappingProxyType),
    *(types.MethodType, types.BuiltinMethodType, types.MethodWrapperType),
    *(type({}.keys()), type({}.values()), type({}.items())),
)


@dataclass(slots=True, eq=False)
class Known:
    """An object of the test that existed before the fork, and whose changes are copied back.

    name: an expression for it, for messages.
    library: the outermost object of a library that it belongs to.
    is_of_application: it belongs to the application's modules, not to the test.
    parts: its state that can be read and written.
    is_opaque: it has state that no part covers.
    is_pinned: the test holds it where it cannot be replaced: in a local variable, or as a fixture.
    inside: the objects that hold it outside their parts, such as a tuple.
    """

    value: Any
    name: str
    library: Known | None
    is_of_application: bool
    parts: list[Part] = field(default_factory=list)
    is_opaque: bool = False
    is_pinned: bool = False
    inside: list[Known] = field(default_factory=list)


class Inventory:
    """The objects that the calling test can reach.

    item: that test.
    of_plugins: the ids of those that only the plugins of pytest hold.
    caplog: the handler behind that fixture, if pytest captures logs.
    known: by `id`. It keeps them alive, so an id means the same in the test's process and in its forks.
    """

    def __init__(self, application: object, item: pytest.Item) -> None:
        self.known: dict[int, Known] = {}
        self.item, self.caplog = item, of_pytest.caplog_handler(item)
        self._plain: deque[Known] = deque()
        self._of_libraries: deque[Known] = deque()
        self._modules: list[dict[str, Any]] = []
        self._is_of_application = False
        heap = _search_heap()
        callers = [*(frame for frame in frames.callers() if is_own_module(frame.f_globals)), *heap.fixtures]
        self._names_in_use = frozenset[str]().union(*(_names_in(function.__code__) for function in heap.functions))
        # What the test and the application both hold belongs to the one that comes first here.
        self._add_variables(callers, of_pytest.fixture_values(item))
        self._explore(("a mock", mock) for mock in heap.mocks)
        self._explore_modules([module_globals for module_globals in own_modules() if not is_of_a_test(module_globals)])
        closures = [(function.__name__, function) for function in heap.functions if function.__closure__]
        self._explore([("the application", application), *closures])
        self._explore([("the warnings", vars(warnings).get("_showwarnmsg_impl"))])
        self._explore_modules(frame.f_globals for frame in callers)
        self._explore(heap.others)
        while self._modules:
            self._explore_modules([self._modules.pop()])
        self._is_of_application = True
        self._explore([("os.environ", os.environ)])
        self._is_of_application, earlier = False, set(self.known)
        self._explore_plugins(item)
        self.of_plugins = self.known.keys() - earlier

    def _explore_plugins(self, item: pytest.Item) -> None:
        """Add the objects of pytest's plugins to the inventory.

        A plugin may collect the failures of a test in its globals, its object, the test's node or a stash.
        """
        plugins = item.config.pluginmanager.get_plugins()
        for names in plugin_modules(plugins):
            if id(names) not in self.known:
                module = self.known[id(names)] = Known(names, names["__name__"], None, False, [parts.GLOBALS])
                module.library = module
                self._add_contents(module)
        self._explore(
            (f"the plugin {type(plugin).__name__}", plugin)
            for plugin in plugins
            if is_installed(type(plugin).__module__)
        )
        # The keys of pytest itself are not known.
        self._explore(("a stash of pytest", value) for key, value in of_pytest.stashed(item) if id(key) in self.known)
        self._explore((f"request.node.{name}", value) for name, value in of_pytest.collections_of(item))

    def _add_variables(self, callers: Iterable[FrameType], fixtures: Mapping[str, Any]) -> None:
        for frame in callers:
            cells = (*frame.f_code.co_cellvars, *frame.f_code.co_freevars)
            for name, value in frame.f_locals.items():
                if (known := self._add(value, name, None)) and name not in cells:
                    known.is_pinned = True
        for name, value in fixtures.items():
            if known := self._add(value, name, None):
                known.is_pinned = True

    def _explore_modules(self, modules: Iterable[dict[str, Any]]) -> None:
        for names in modules:
            if id(names) not in self.known:
                self._is_of_application = not is_of_a_test(names)
                module = Known(names, names["__name__"], None, self._is_of_application, [parts.GLOBALS])
                self.known[id(names)] = module
                self._add_contents(module)
                self._explore([])
        self._is_of_application = False

    def _explore(self, roots: Iterable[tuple[str, Any]]) -> None:
        """Add all objects that these roots refer to, directly or not.

        The objects of libraries come last, so that a list which the user holds too counts as the user's.
        """
        for name, value in roots:
            self._add(value, name, None)
        while self._plain or self._of_libraries:
            self._open((self._plain or self._of_libraries).popleft())

    def _add(self, value: Any, name: str, library: Known | None) -> Known | None:
        kind = type(value)
        if kind in ATOMS or kind is of_mock.CALL_LIST or value is vars(random)["_inst"]:
            return None
        if (known := self.known.get(id(value))) is not None:
            return known
        if kind is dict and "__builtins__" in value:
            return None  # the globals of a module
        known = self.known[id(value)] = Known(value, name, library, self._is_of_application)
        if is_mock(value) or _is_plain(kind) or _is_own_definition(value):
            known.library = None
        elif library is None and _is_of_a_library(kind):
            known.library = known
        (self._plain if known.library is None else self._of_libraries).append(known)
        return known

    def _open(self, known: Known) -> None:
        """Find out how to read and write an object's state, and add the objects that it refers to."""
        value, kind = known.value, type(known.value)
        hidden: Iterable[Any] = ()
        if kind is FunctionType:
            hidden = self._open_function(known)
        elif issubclass(kind, ModuleType):
            self._open_module(known)
        elif issubclass(kind, type):
            if is_own_class(value):
                known.parts, hidden = [parts.CLASS], value.__bases__
            elif known.library is None and is_installed(str(value.__module__)):
                self._open_chosen(known, parts.chosen(parts.CLASS, self._names_in_use))
        else:
            hidden = _open_instance(known)
        self._add_contents(known)
        for referent in hidden:
            if inner := self._add(referent, known.name, known.library):
                inner.inside.append(known)

    def _open_function(self, known: Known) -> list[Any]:
        function = known.value
        if is_own_module(function.__globals__):
            known.parts = [parts.ATTRIBUTES]
            self._modules.append(function.__globals__)
        elif is_mock(vars(function).get("mock")):  # made by `autospec`
            known.parts = [parts.PUBLIC]
            return []
        elif known.library is None and is_installed(str(function.__globals__.get("__name__"))):
            known.parts, known.library = [parts.ATTRIBUTES], known  # such as a decorator that counts its retries
        else:
            return [vars(function).get("__wrapped__")]
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
            self._add(cell, name, known.library)
        return [function.__defaults__, function.__kwdefaults__]

    def _open_module(self, known: Known) -> None:
        names = parts.namespace(known.value)
        if is_own_module(names):
            self._modules.append(names)
        elif is_installed(str(names.get("__name__"))):
            self._open_chosen(known, parts.chosen(parts.ATTRIBUTES, self._names_in_use))

    def _open_chosen(self, known: Known, part: Entries) -> None:
        """Track those attributes of a library's module or class that the user's code names, such as `mail.outbox`."""
        known.parts, known.library, known.is_of_application = [part], None, True

    def _add_contents(self, known: Known) -> None:
        for part in known.parts:
            if not isinstance(part, Entries):
                for position, item in enumerate(part.read(known.value)):
                    if type(item) not in ATOMS:
                        self._add(item, f"{known.name}[{position}]", known.library)
                continue
            for key, item in part.read(known.value):
                if type(key) not in ATOMS:
                    self._add(key, f"a key of {known.name}", known.library)
                if type(item) not in ATOMS and id(item) not in self.known:
                    self._add(item, part.name(known.name, key), known.library)


def _open_instance(known: Known) -> list[Any]:
    """Find out how to read and write an instance's state. Return the objects that it holds outside that state."""
    value, kind = known.value, type(known.value)
    if is_mock(value):
        known.parts = [parts.MOCK]
        # A list of side effects is an iterator, which advances with the recorded calls.
        settings = of_mock.settings_of(value)
        return [
            *mocks_of(value),
            *(setting for setting in settings if is_mock(setting) or not issubclass(type(setting), Iterator)),
        ]
    if kind is ContextVar:
        return [value.get(None)]
    if issubclass(kind, threading.local):
        return [vars(value)]
    if kind is CACHE:
        known.is_opaque = type(value.__wrapped__) is not FunctionType or _is_own_definition(value.__wrapped__)
        return cached_by(value) if known.is_opaque else []
    if issubclass(kind, parts.FILES):
        parts.flush(value)
        known.is_opaque = True
        return [referent for referent in gc.get_referents(value) if type(referent) is io.BytesIO]
    if issubclass(kind, logging.Handler) and not _is_plain(kind):
        names = () if of_pytest.is_built_in(kind) else ("stream", "buffer", "queue", "watcher", "records")
        return [vars(value).get(name) for name in names]
    if issubclass(kind, _UNCHANGING):
        return []
    if holders := [part for base, part in parts.HOLDERS.items() if issubclass(kind, base)]:
        known.parts = [*holders, parts.PUBLIC] if is_own_class(kind) else holders
    elif issubclass(kind, (*parts.FUTURES, *parts.WEAK, *parts.LOCKS, sqlite3.Connection)):
        known.is_opaque = True
    elif _is_plain(kind) or issubclass(kind, tuple) or not is_machinery(str(kind.__module__)):
        known.parts = [part for base, part in parts.CONTAINERS.items() if issubclass(kind, base)]
        known.parts += [parts.ATTRIBUTES] if parts.has_attributes(kind) else []
        known.is_opaque = not (known.parts or callable(value) or issubclass(kind, _WRAPPERS))
        return _hidden_in(value)
    return []


def _hidden_in(value: Any) -> list[Any]:
    """Return what an object holds beside its attributes: a local class, or the arguments of a `partial`.

    Other native objects stay closed, because a write into their own dicts and lists could crash Python.
    """
    kind = type(value)
    held = [kind] if "<locals>" in kind.__qualname__ else []
    if issubclass(kind, _WRAPPERS):
        attributes = parts.namespace(value)
        held += [
            referent for referent in gc.get_referents(value) if referent is not attributes and referent is not kind
        ]
    return held


def cached_by(function: Any) -> list[Any]:
    """Return the objects that a function with a `functools` cache holds, including the cached results."""
    attributes = parts.namespace(function)
    held = [referent for referent in gc.get_referents(function) if referent is not attributes]
    table = next((referent for referent in reversed(held) if type(referent) is dict), {})
    return [*(referent for referent in held if referent is not table), *table.values()]


def _is_plain(kind: type) -> bool:
    """Whether a class is the user's own or a plain holder of data, so that all its attributes are the user's."""
    return issubclass(kind, _PLAIN) or is_own_class(kind)


def _is_own_definition(value: Any) -> bool:
    if type(value) is FunctionType:
        return is_own_module(value.__globals__)
    return issubclass(type(value), type) and is_own_class(value)


def _is_of_a_library(kind: type) -> bool:
    is_data = issubclass(kind, (type, ModuleType, tuple, *parts.HOLDERS))
    return not is_data and str(kind.__module__).partition(".")[0] not in _TRANSPARENT and parts.has_attributes(kind)


@cache
def _names_in(code: CodeType) -> frozenset[str]:
    return frozenset(code.co_names).union(
        *(_names_in(constant) for constant in code.co_consts if isinstance(constant, CodeType))
    )


@dataclass(slots=True)
class _Heap:
    """The user's objects that a search of the whole heap finds, because only a library may refer to them.

    functions: the user's.
    mocks: all of them.
    others: databases, log handlers and the instances of the user's classes, with names.
    fixtures: the user's generators that wait, such as fixtures before their teardown.
    """

    functions: list[FunctionType]
    mocks: list[Any]
    others: list[tuple[str, Any]]
    fixtures: list[FrameType]


def _search_heap() -> _Heap:
    mocks, handlers, databases = map(_family, (mock.NonCallableMock, logging.Handler, sqlite3.Connection))
    everything = gc.get_objects()
    classes = {
        key
        for key, kind in {id(type(candidate)): type(candidate) for candidate in everything}.items()
        if is_own_class(kind)
    }
    wanted = classes | {id(kind) for kind in (FunctionType, GeneratorType, *mocks, *handlers, *databases)}
    candidates = [candidate for candidate in everything if id(type(candidate)) in wanted]
    everything.clear()
    functions = [candidate for candidate in candidates if type(candidate) is FunctionType]
    modules = {id(function.__globals__): function.__globals__ for function in functions}
    user_modules = {key for key, names in modules.items() if is_own_module(names)}
    others = [("a database of SQLite", candidate) for candidate in candidates if type(candidate) in databases]
    others += [("a log handler", candidate) for candidate in candidates if type(candidate) in handlers]
    others += [
        (f"a {type(candidate).__name__}", candidate) for candidate in candidates if id(type(candidate)) in classes
    ]
    waiting = [
        candidate.gi_frame for candidate in candidates if type(candidate) is GeneratorType and candidate.gi_suspended
    ]
    return _Heap(
        functions=[function for function in functions if id(function.__globals__) in user_modules],
        mocks=[candidate for candidate in candidates if type(candidate) in mocks and of_mock.is_constructed(candidate)],
        others=others,
        fixtures=[frame for frame in waiting if frame and id(frame.f_globals) in user_modules],
    )


def _family(kind: type) -> set[type]:
    return {kind}.union(*map(_family, kind.__subclasses__()))
