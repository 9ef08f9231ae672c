"""Notices changes of the objects whose state cannot be written, such as iterators and native objects.

An application in virtual time runs in a forked process, and its changes to the test's objects are copied back
afterwards. That is impossible for these objects, so a change must at least be reported. `state_of` takes a fingerprint
before the run, and `has_changed` compares it afterwards. The inventory has the objects that existed at the start.
"""

import contextlib
import gc
import itertools
import sqlite3
import sys
from types import AsyncGeneratorType, GeneratorType
from typing import Any

from fencepost.harness.tools.applications.virtual.objects import parts, transfer
from fencepost.harness.tools.applications.virtual.objects.inventory import ATOMS, CACHE, Inventory, cached_by


def state_of(value: Any, objects: Inventory) -> object:
    """Return a fingerprint of an object's state, or None if Python cannot see that state."""
    kind = type(value)
    if issubclass(kind, parts.FILES):
        # What was written reaches the test through the file itself, so the fingerprint is constant.
        parts.flush(value)
        return "in the file"
    if issubclass(kind, parts.FUTURES):
        return value._state
    if issubclass(kind, parts.WEAK):
        return [id(member) for member in value]
    if issubclass(kind, parts.LOCKS):
        return value._value if hasattr(value, "_value") else value.locked()
    if issubclass(kind, sqlite3.Connection):
        with contextlib.suppress(sqlite3.Error):
            return value.total_changes
        return "closed"
    if kind is CACHE:
        # A function with `functools.cache`. Only its new, mutable results count.
        return [id(cached) for cached in cached_by(value) if id(cached) not in objects.known and _can_change(cached)]
    if kind in (GeneratorType, AsyncGeneratorType):
        frame = value.gi_frame if kind is GeneratorType else value.ag_frame
        return "ended" if frame is None else (frame.f_lasti, _held(frame.f_locals.values(), objects))
    if kind is itertools.count:
        return repr(value)
    if hasattr(kind, "hexdigest"):
        with contextlib.suppress(TypeError):  # SHAKE needs a length
            return value.hexdigest()
    # Otherwise use its pickle; without one, what it refers to, if it is of the standard library.
    if (state := transfer.state_of(value, objects)) is not None:
        return state
    return _held(gc.get_referents(value), objects) if kind.__module__ in sys.stdlib_module_names else None


def has_changed(value: Any, before: object, objects: Inventory) -> bool:
    """Return whether an object has changed in the fork, in a way that the test's process would not see.

    before: its `state_of` at the start.
    """
    if state_of(value, objects) == before:
        return False
    return not (issubclass(type(value), sqlite3.Connection) and _is_in_a_file(value))


def _held(values: Any, objects: Inventory) -> list[object]:
    """Return a fingerprint of each value: its id if it is in the inventory or cannot be pickled, or else its pickle."""
    return [
        id(value) if id(value) in objects.known else transfer.state_of(value, objects) or id(value) for value in values
    ]


def _can_change(result: Any) -> bool:
    """Whether a cached result is mutable, and so may serve as a global. One with its own hash counts as immutable."""
    kind: Any = type(result)
    has_state = issubclass(kind, (*parts.CONTAINERS, *parts.HOLDERS, sqlite3.Connection)) or parts.has_attributes(kind)
    return kind not in ATOMS and has_state and kind.__hash__ in (None, object.__hash__)


def _is_in_a_file(database: sqlite3.Connection) -> bool:
    """Whether all writes of an SQLite connection are committed to a file, where the test's process sees them."""
    try:
        cursor = sqlite3.Cursor(database)
        files = [file for _, name, file in cursor.execute("PRAGMA database_list") if name not in ("temp", b"temp")]
        return all(files) and not database.in_transaction
    except sqlite3.Error:
        return False
