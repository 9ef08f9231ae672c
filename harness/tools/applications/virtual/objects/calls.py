"""Records the calls of mocks and the records of `caplog` in a fork, as actions that the test's process repeats.

A test's coroutine runs in a fork, so the test's own mocks would never see its calls. After the repetition, an assertion
such as `assert_called_once` works in the test.

`Calls` wraps the methods in which `unittest.mock` counts a call, and those through which `logging` emits a record. The
`Inventory` has the objects that existed before the fork (`known`, by id). `transfer.route_to` says whether the test's
process can find an object: it is known, or a child of a known mock. The function of an action runs
later, in the test's process.
"""

import contextlib
import copy
import logging
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from fencepost.harness.runtime.frameworks import of_mock
from fencepost.harness.runtime.frameworks.of_mock import is_mock, mocks_of
from fencepost.harness.tools.applications.virtual.guest.patching import set_attribute
from fencepost.harness.tools.applications.virtual.guest.scheduler import scheduler
from fencepost.harness.tools.applications.virtual.objects import parts, transfer
from fencepost.harness.tools.applications.virtual.objects.inventory import ATOMS, Inventory


class DeferredCall(NamedTuple):
    """A call for the test's process, with the virtual time at which the fork made it."""

    at_us: int
    function: Callable[..., None]
    arguments: tuple[Any, ...]


class Calls:
    """Records the calls of mocks and the log records in a fork, so that the test's process can repeat them."""

    def __init__(self, objects: Inventory) -> None:
        self._objects, self._actions = objects, list[DeferredCall]()
        of_mock.record_calls(self._note)
        if objects.caplog is not None:
            self._record_logs(objects.caplog)

    def actions(self) -> list[DeferredCall]:
        """Return the mock calls, log records and assignments to mocks that the test's process must repeat."""
        return [*self._actions, *self._attributes_of_new_mocks()]

    def _note(self, function: Callable[..., None], target: Any, *arguments: Any) -> None:
        if transfer.route_to(target, self._objects):
            self._actions.append(DeferredCall(scheduler.now_us, function, (target, *arguments)))

    def _attributes_of_new_mocks(self) -> Iterator[DeferredCall]:
        """Yield the assignments to child mocks that were first made in the fork, as in `client.session.user = "a"`."""
        known = self._objects.known
        parents, visited = [entry.value for entry in known.values() if is_mock(entry.value)], set(known)
        while parents:
            for child in mocks_of(parents.pop()):
                if id(child) not in visited and transfer.route_to(child, self._objects):
                    visited.add(id(child))
                    parents.append(child)
                    for name, value in parts.MOCK.read(child):
                        yield DeferredCall(scheduler.now_us, parts.MOCK.write, (child, name, value))

    def _record_logs(self, caplog: logging.Handler) -> None:
        """Record the log records that would reach pytest's `caplog`.

        In the fork, the handler of `caplog` was removed from the root logger, because `logging.basicConfig` does
        nothing if that logger has a handler. So `Logger.callHandlers` is wrapped to see the records.
        """
        call_handlers, emit = logging.Logger.callHandlers, caplog.emit

        def call_all_handlers(logger: logging.Logger, record: logging.LogRecord) -> None:
            reached = logger
            while reached.propagate and reached.parent is not None:
                reached = reached.parent
            if reached is logging.getLogger() and record.levelno >= caplog.level and caplog.filter(record):
                note_and_emit(record)
            call_handlers(logger, record)

        def note_and_emit(record: logging.LogRecord) -> None:
            with scheduler.stopped_clock():
                self._note(_log, caplog, _frozen(record))
                with contextlib.suppress(Exception):  # the test's process reports a wrong format
                    emit(record)

        def note_and_clear() -> None:
            self._note(_clear, caplog)
            _clear(caplog)

        set_attribute(logging.Logger, "callHandlers", call_all_handlers)
        set_attribute(caplog, "clear", note_and_clear)
        set_attribute(caplog, "emit", note_and_emit)


def _frozen(record: logging.LogRecord) -> logging.LogRecord:
    """Return a copy of a log record, formatted now if its arguments may change or cannot be pickled."""
    frozen = copy.copy(record)
    if not isinstance(record.args, tuple) or not ATOMS.issuperset(map(type, (record.msg, *record.args))):
        with contextlib.suppress(Exception):
            frozen.msg, frozen.args = record.getMessage(), ()
    if record.exc_info and record.exc_info[1] is not None:
        frozen.exc_text = logging.Formatter().formatException(record.exc_info)
        frozen.exc_info = (record.exc_info[0], record.exc_info[1], None)
    return frozen


def _log(caplog: logging.Handler, record: logging.LogRecord) -> None:
    caplog.emit(record)


def _clear(caplog: Any) -> None:
    type(caplog).clear(caplog)
