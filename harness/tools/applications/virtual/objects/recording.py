"""In a fork: finds what the coroutine has changed, and sends that before the process ends.

The inventory lists the objects that the test can reach. A part is one way to read an object's state: `Items` for a
sequence, `Entries` for keys or attributes. The recorder reads all parts at the start, and compares them at the end. An
opaque object has state that no part covers, so its change can only be noticed.

A test's coroutine runs in that fork, in virtual time. The test's own process gets the `ForkReport` through
`scheduler.tell`, and applies it to its objects, so that its assertions see what the coroutine did. A value that cannot
be pickled becomes an `Unavailable` there.
"""

import itertools
import operator
import os
import signal
import sys
from bisect import bisect_right
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from types import ModuleType
from typing import Any, NamedTuple

from fencepost.harness.runtime.frameworks.of_coverage import Covered, covered
from fencepost.harness.tools.applications.virtual.guest import channel
from fencepost.harness.tools.applications.virtual.guest.patching import original, redirect
from fencepost.harness.tools.applications.virtual.guest.scheduler import scheduler
from fencepost.harness.tools.applications.virtual.objects import opaque, parts, transfer
from fencepost.harness.tools.applications.virtual.objects.calls import Calls, DeferredCall
from fencepost.harness.tools.applications.virtual.objects.inventory import Inventory
from fencepost.harness.tools.applications.virtual.objects.ownership import own_modules
from fencepost.harness.tools.applications.virtual.objects.parts import ABSENT, Entries, Items
from fencepost.harness.tools.applications.virtual.objects.runner import RunnerWatch
from fencepost.harness.tools.applications.virtual.objects.transfer import Unavailable


class Appended(NamedTuple):
    """The items that a fork has appended to a sequence, each with its virtual time."""

    items: list[tuple[int, Any]]


class Replaced(NamedTuple):
    """The whole new content of a sequence that a fork has changed other than by appending."""

    items: list[Any]


class Assigned(NamedTuple):
    """The keys or attributes that a fork has set, or has deleted (ABSENT).

    order: all keys, if old ones have moved.
    """

    entries: list[tuple[Any, Any]]
    order: list[Any] | None = None


Change = Appended | Replaced | Assigned


@dataclass(slots=True)
class ForkReport:
    """The changes that one forked process has made to the test's objects.

    changes: by the object's id and the number of its part.
    incomplete: the ids of the objects of libraries whose changes have unavailable values.
    lost: the ids of opaque objects that have changed.
    unobserved: the ids of opaque objects that may have changed.
    actions: what the test's process must repeat.
    unheard: a sentence for each use of pytest, Hypothesis or unittest that cannot be passed on to the test.
    modules: the user's modules that the fork has imported.
    covered: what coverage.py has measured.
    """

    actions: list[DeferredCall]
    unheard: list[str]
    modules: list[str]
    covered: Covered
    lost: list[int]
    unobserved: list[int]
    changes: dict[tuple[int, int], Change] = field(default_factory=dict)
    incomplete: set[int] = field(default_factory=set)


def record_changes(objects: Inventory, has_peers: bool) -> None:
    """Begin to record a fork's changes to the test's objects.

    Call it after the process has joined the simulation, because that changes objects too.

    has_peers: other instances run at the same time, so the items of lists need their times.
    """
    # If no report replaces this empty one, the test knows that the changes were lost.
    scheduler.tell(channel.CHANGES, b"")
    recorder = _Recorder(objects)
    if has_peers:
        scheduler.on_wait = recorder.note_sizes

    def report_and_call(function: Callable[..., Any], *given: Any) -> Any:
        recorder.report()
        return function(*given)

    # A kill by a fault ends in `raise_signal` too.
    for function in (os._exit, os.abort, os.kill, os.killpg, os.execv, os.execve, signal.raise_signal):
        redirect(function, partial(report_and_call, original(function)))


class _Recorder:
    def __init__(self, objects: Inventory) -> None:
        self.objects = objects
        self._calls, self._runner = Calls(objects), RunnerWatch(objects.item)
        self._is_reporting = False
        self._modules = {names["__name__"] for names in own_modules()}
        self._parts = {
            (key, number): (known.value, part)
            for key, known in objects.known.items()
            for number, part in enumerate(known.parts)
        }
        self._before = {key: _read_available(value, part) for key, (value, part) in self._parts.items()}
        self._states = {
            key: opaque.state_of(known.value, objects) for key, known in objects.known.items() if known.is_opaque
        }
        lists = {key: (value, part) for key, (value, part) in self._parts.items() if isinstance(part, Items)}
        self._lists, self._measures = list(lists), [partial(part.size, value) for value, part in lists.values()]
        self._sizes = list(map(operator.call, self._measures))
        #: By list, its sizes and since when it has had them. They order the items of several instances.
        self._growth: dict[tuple[int, int], list[tuple[int, int]]] = {}

    def note_sizes(self) -> None:
        """Note which lists have grown since the process last waited."""
        if (sizes := list(map(operator.call, self._measures))) == self._sizes:
            return
        has_changed = map(operator.ne, sizes, self._sizes, strict=False)
        for key, size in itertools.compress(zip(self._lists, sizes, strict=True), has_changed):
            growth = self._growth.setdefault(key, [])
            while growth and growth[-1][0] >= size:
                growth.pop()
            growth.append((size, scheduler.now_us))
        self._sizes = sizes

    def report(self) -> None:
        """Send the changes so far to the test's process. The fork may go on, so this must not affect the run."""
        if self._is_reporting:
            return
        self._is_reporting = True
        parts.flush(sys.stdout)
        parts.flush(sys.stderr)
        try:
            with scheduler.stopped_clock():
                data = transfer.dumps(self._compare(), self.objects)
        except Exception as error:
            data = transfer.dumps(f"{type(error).__name__}: {error}", self.objects)
        scheduler.tell(channel.CHANGES, data)
        self._is_reporting = False

    def _compare(self) -> ForkReport:
        known = self.objects.known
        report = ForkReport(
            actions=self._calls.actions() + self._runner.actions(),
            unheard=self._runner.problems(),
            modules=sorted({names["__name__"] for names in own_modules()} - self._modules),
            covered={file: set(lines) for file, lines in list(covered().items())},
            lost=[
                key for key, state in self._states.items() if opaque.has_changed(known[key].value, state, self.objects)
            ],
            unobserved=[key for key, state in self._states.items() if state is None],
        )
        for key, (value, part) in self._parts.items():
            before, now = self._before[key], part.read(value)
            change = _assigned(before, now, part) if isinstance(part, Entries) else self._listed(key, before, now)
            if change is None:
                continue
            report.changes[key] = change
            if known[key[0]].library is not None and not transfer.is_complete(change, self.objects):
                report.incomplete.add(key[0])
        return report

    def _listed(self, key: tuple[int, int], before: list[Any], now: list[Any]) -> Change | None:
        """Return how a sequence has changed: `Appended` if it has only grown, else `Replaced`; None if unchanged.

        Appended items need their virtual times, so that those of several forks can be merged in order. Single appends
        are not observed, but `_growth` has samples of (length, time). An item gets the time of the first sample in
        which the list was long enough to contain it, or else the current time.
        """
        if len(now) < len(before) or not all(map(_is_same, before, now, strict=False)):
            return Replaced(now)
        growth = [*self._growth.get(key, ()), (sys.maxsize, scheduler.now_us)]
        appended = []
        for position in range(len(before), len(now)):
            _, since_us = growth[bisect_right(growth, position, key=operator.itemgetter(0))]
            appended.append((since_us, now[position]))
        return Appended(appended) if appended else None


def _read_available(owner: Any, part: parts.Part) -> list[Any]:
    """Return an object's state, after removing the `Unavailable` values that an earlier run has left in it."""
    state: list[Any] = part.read(owner)
    if isinstance(part, Items):
        if Unavailable not in map(type, state):
            return state
        part.write(owner, [item for item in state if type(item) is not Unavailable])
        return part.read(owner)
    stale = [(key, value) for key, value in state if Unavailable in (type(key), type(value))]
    for key, value in stale:
        part.write(owner, key, ABSENT if type(key) is Unavailable else value._fencepost_former)
    return part.read(owner) if stale else state


def _is_same(value: Any, other: Any) -> bool:
    """Compare by identity, but strings by value, because a stream makes new ones whenever it is read."""
    return value is other or (type(value) is type(other) is str and value == other)


def _assigned(before: list[tuple[Any, Any]], now: list[tuple[Any, Any]], part: Entries) -> Assigned | None:
    """Return the keys that were set or deleted between two readings of an object, or None.

    Compare by identity, because `__eq__` and `__hash__` are the user's code. Values that are modules are ignored,
    because they only come from an `import`.
    """
    if len(before) == len(now) and all(
        map(operator.is_, itertools.chain(*before), itertools.chain(*now), strict=False)
    ):
        return None
    old_values = {id(key): value for key, value in before}
    present = {id(key) for key, _ in now}
    changes = [(key, ABSENT) for key, _ in before if id(key) not in present]
    for key, value in now:
        if old_values.get(id(key), ABSENT) is not value and type(value) is not ModuleType:
            changes.append((key, value))
    # Assignments leave the old keys first, in their old order. Any other order must be recorded.
    kept = [key_id for key_id in old_values if key_id in present]
    if part is parts.KEYS and kept != [id(key) for key, _ in now[: len(kept)]]:
        return Assigned(changes, [key for key, _ in now])
    return Assigned(changes, None) if changes else None
