"""How to read and write the state of each kind of object.

In virtual time, a test's coroutine runs in a fork, and its changes to the test's objects are copied back. For that, the
state of an object is divided into *parts*. A part is a pair of functions that read and write some state of their
*owner*, the object: `Items` for a sequence, `Entries` for values by key.

For example, an instance of a subclass of `list` has two parts: its items, and its `ATTRIBUTES`. A set is `Entries`
whose keys are its members. An object with a single value, such as an event, has one entry with the key "".

The functions come first, then the parts, and then the tables that give each class its part.
"""

import _queue
import ast
import asyncio
import concurrent.futures
import contextlib
import io
import queue
import random
import sys
import threading
import weakref
from collections import OrderedDict, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum
from types import CellType, MemberDescriptorType
from typing import Any
from unittest import mock

from fencepost.harness.runtime.frameworks import of_mock


class Absent(Enum):
    """The value of a key that does not exist."""

    ABSENT = 0


ABSENT = Absent.ABSENT
#: The attributes that mocks, queues and random generators keep for themselves.
_MANAGED = (
    *("called", "call_count", "call_args", "await_count", "await_args", "method_calls", "mock_calls"),
    *("call_args_list", "await_args_list", "side_effect", "unfinished_tasks", "gauss_next"),
)


@dataclass(frozen=True, slots=True)
class Items:
    """Functions that read and write an object's state as a sequence, as for a list or a queue.

    size: a cheap measure of how many there are.
    """

    read: Callable[[Any], list[Any]]
    write: Callable[[Any, list[Any]], None]
    size: Callable[[Any], int] = len


@dataclass(frozen=True, slots=True)
class Entries:
    """Functions that read and write an object's state by key, as for a dict or for attributes.

    write: sets one, or removes it if it is ABSENT.
    label: formats a key for a name.
    """

    read: Callable[[Any], list[tuple[Any, Any]]]
    write: Callable[[Any, Any, Any], None]
    label: str = ".{}"

    def name(self, owner: str, key: Any) -> str:
        """Return an expression for an entry, for messages. It avoids the `repr` of the user's classes."""
        return owner + self.label.format(key if isinstance(key, str | bytes | int) else ...)


Part = Items | Entries


def _write_list(owner: Any, items: list[Any]) -> None:
    kind: Any = next(kind for kind in (list, deque, bytearray) if issubclass(type(owner), kind))
    kind.clear(owner)
    kind.extend(owner, items)


def _write_stream(stream: Any, items: list[Any]) -> None:
    stream.seek(0)
    stream.truncate()
    stream.write("".join(items) if isinstance(stream, io.StringIO) else bytes(items))


def _read_queue(owner: Any) -> list[Any]:
    if isinstance(owner, _queue.SimpleQueue):
        items = [owner.get_nowait() for _ in range(owner.qsize())]
        _write_queue(owner, items)
        return items
    return list(owner.queue if isinstance(owner, queue.Queue) else owner._queue)


def _write_queue(owner: Any, items: list[Any]) -> None:
    while not owner.empty():
        owner.get_nowait()
        if not isinstance(owner, _queue.SimpleQueue):
            owner.task_done()
    for item in items:
        owner.put_nowait(item)


def _queue_size(owner: Any) -> int:
    """Return the size of a queue without taking its lock, which a waiting thread may hold."""
    return int(owner._qsize() if isinstance(owner, queue.Queue) else owner.qsize())


def _dict_type(owner: Any) -> Any:
    return OrderedDict if issubclass(type(owner), OrderedDict) else dict


def _write_key(owner: Any, key: Any, value: Any) -> None:
    if value is ABSENT:
        _dict_type(owner).pop(owner, key, None)
    else:
        _dict_type(owner).__setitem__(owner, key, value)


def _write_member(owner: Any, member: Any, value: Any) -> None:
    (set.discard if value is ABSENT else set.add)(owner, member)


def _read_cell(cell: CellType) -> list[tuple[str, Any]]:
    try:
        return [("", cell.cell_contents)]
    except ValueError:
        return []


def _write_cell(cell: CellType, _: str, value: Any) -> None:
    if value is ABSENT:
        del cell.cell_contents
    else:
        cell.cell_contents = value


def _slots(kind: type) -> Iterator[tuple[str, Any]]:
    for base in kind.__mro__:
        if "__slots__" in vars(base):
            yield from (
                (name, attribute) for name, attribute in vars(base).items() if type(attribute) is MemberDescriptorType
            )


def namespace(owner: Any) -> dict[str, Any]:
    """Return `vars(owner)` without running code of its class, which may be a proxy."""
    try:
        names = object.__getattribute__(owner, "__dict__")
    except AttributeError:
        return {}
    return names if isinstance(names, dict) else {}


def _read_attributes(owner: Any) -> list[tuple[str, Any]]:
    entries = list(namespace(owner).items())
    for name, slot in _slots(type(owner)):
        with contextlib.suppress(AttributeError):
            entries.append((name, slot.__get__(owner)))
    return entries


def _write_attribute(owner: Any, name: str, value: Any) -> None:
    if (slot := dict(_slots(type(owner))).get(name)) is None:
        _write_key(namespace(owner), name, value)
    elif value is ABSENT:
        slot.__delete__(owner)
    else:
        slot.__set__(owner, value)


def _read_names(namespace: Any) -> list[tuple[str, Any]]:
    """Return the variables of a module or a class, without those that Python and pytest keep there."""
    return [(name, attribute) for name, attribute in list(namespace.items()) if _is_data(str(name))]


def _is_data(name: str) -> bool:
    return not (name.endswith("__") or name.startswith(("@", "_abc_")))


def _write_class(kind: type, name: str, value: Any) -> None:
    if value is ABSENT:
        type.__delattr__(kind, name)
    else:
        type.__setattr__(kind, name, value)


def _read_public(owner: Any) -> list[tuple[str, Any]]:
    managed = (*_MANAGED, "queue") if issubclass(type(owner), queue.Queue) else _MANAGED
    return [
        (name, attribute) for name, attribute in vars(owner).items() if not name.startswith("_") and name not in managed
    ]


def _read_mock(owner: Any) -> list[tuple[str, Any]]:
    """Return a mock's public attributes, and its return value unless each process makes its own default."""
    result = vars(owner).get(of_mock.RESULT, mock.DEFAULT)
    is_default = result is mock.DEFAULT or issubclass(type(result), mock.NonCallableMock)
    return _read_public(owner) if is_default else [*_read_public(owner), (of_mock.RESULT, result)]


def _write_random(generator: random.Random, _: str, state: str) -> None:
    generator.setstate(ast.literal_eval(state))


def chosen(part: Entries, names: frozenset[str]) -> Entries:
    """Return a reader and writer of entries that sees only these keys."""
    return Entries(
        lambda owner: [entry for entry in part.read(owner) if entry[0] in names and _is_data(entry[0])], part.write
    )


ATTRIBUTES = Entries(_read_attributes, _write_attribute)
PUBLIC = Entries(_read_public, _write_attribute)
GLOBALS = Entries(_read_names, _write_key)
CLASS = Entries(lambda kind: _read_names(vars(kind)), _write_class)
#: Only what the user has assigned. Its calls are recorded one by one.
MOCK = Entries(_read_mock, _write_attribute)
CELL = Entries(_read_cell, _write_cell, "")
KEYS = Entries(lambda owner: list(_dict_type(owner).items(owner)), _write_key, "[{!r:.40}]")
MEMBERS = Entries(lambda owner: [(member, True) for member in set.__iter__(owner)], _write_member, "")
_LIST = Items(list, _write_list)
_STREAM = Items(
    lambda stream: [] if stream.closed else list(stream.getvalue()),
    _write_stream,
    lambda stream: 0 if stream.closed else stream.tell(),
)
_QUEUE = Items(_read_queue, _write_queue, _queue_size)
_EVENT = Entries(lambda event: [("", event.is_set())], lambda event, _, on: event.set() if on else event.clear(), "")

#: Their subclasses may have attributes too.
CONTAINERS: dict[type, Part] = {list: _LIST, deque: _LIST, bytearray: _LIST, dict: KEYS, set: MEMBERS}
#: Only their contents are copied. Their attributes, such as a queue's locks, are internal.
HOLDERS: dict[type, Part] = {
    CellType: CELL,
    # Values are compared by identity, so the text of the state is interned.
    random.Random: Entries(lambda generator: [("", sys.intern(repr(generator.getstate())))], _write_random, ""),
    **dict.fromkeys((io.StringIO, io.BytesIO), _STREAM),
    **dict.fromkeys((queue.Queue, _queue.SimpleQueue, asyncio.Queue), _QUEUE),
    **dict.fromkeys((threading.Event, asyncio.Event), _EVENT),
}
#: No part covers the state of these four groups.
FUTURES = (asyncio.Future, concurrent.futures.Future)
WEAK = (weakref.WeakSet, weakref.WeakKeyDictionary, weakref.WeakValueDictionary)
LOCKS = (asyncio.Lock, asyncio.Semaphore, threading.Semaphore, type(threading.Lock()))
FILES = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom)


def has_attributes(kind: type) -> bool:
    """Return whether instances of this class can have attributes of their own."""
    return bool(kind.__dictoffset__) or any(_slots(kind))


def flush(file: Any) -> None:
    """Flush a file. Otherwise a fork would write the inherited buffer a second time, and lose its own at exit."""
    with contextlib.suppress(OSError, ValueError, RuntimeError):
        file.flush()
