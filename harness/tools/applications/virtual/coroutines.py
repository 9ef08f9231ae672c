"""Runs a coroutine of a test as an instance of the application: in a fork of the test's process.

The fork joins the simulation, which replaces its clock and network. It reports to the test's process how the coroutine
has ended, and what it has changed in the test's objects.
"""

import asyncio
import contextlib
import gc
import inspect
import logging
import os
import pickle
import sys
import threading
import traceback
import unittest
from annotationlib import Format
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from types import FrameType
from typing import Any, NamedTuple, NoReturn

import pytest
from hypothesis.errors import UnsatisfiedAssumption

from fencepost.harness.runtime.frameworks import of_pytest
from fencepost.harness.tools.applications.virtual.assertions import assertion_after, watching_assertions
from fencepost.harness.tools.applications.virtual.forks import fork
from fencepost.harness.tools.applications.virtual.guest import channel, frames, guards, start, unhandled
from fencepost.harness.tools.applications.virtual.guest.patching import set_attribute
from fencepost.harness.tools.applications.virtual.guest.scheduler import scheduler
from fencepost.harness.tools.applications.virtual.launch import Child, Descriptors
from fencepost.harness.tools.applications.virtual.objects.inventory import Inventory
from fencepost.harness.tools.applications.virtual.objects.recording import record_changes
from fencepost.harness.tools.applications.virtual.patches import PatchedAttribute, show_to_application

#: A coroutine, or a function that returns one. That may take the bootstrap servers.
Application = Awaitable[Any] | Callable[..., Awaitable[Any]]
#: These end an example or a test on purpose. pytest's cannot be pickled, so each is made anew from its message.
_OUTCOMES: dict[str, type[BaseException]] = {
    "assume": UnsatisfiedAssumption,
    "skip": pytest.skip.Exception,
    "skipTest": unittest.SkipTest,
    "xfail": pytest.xfail.Exception,
    "exit": pytest.exit.Exception,
}


class Ending(NamedTuple):
    """How a test's coroutine has ended.

    value: what it returned, or the arguments of `outcome`.
    error: the names of the exception's classes; empty without an exception.
    text: the exception, and its traceback through the user's code.
    is_unhandled: the exception has ended another task, a callback or a thread.
    unreached: FILE:LINE of an assertion that the coroutine had not reached when it was stopped.
    waiting: FILE:LINE of an assertion that another task had not reached.
    outcome: the function with which the coroutine has ended the test on purpose, such as `skip`.
    """

    value: Any = None
    error: tuple[str, ...] = ()
    text: str = ""
    is_unhandled: bool = False
    unreached: str | None = None
    waiting: str | None = None
    outcome: str | None = None

    def raise_outcome(self) -> None:
        """Repeat in the test's process a call such as `pytest.skip` that the coroutine has made."""
        __tracebackhide__ = True
        if self.outcome is not None:
            raise _OUTCOMES[self.outcome](*self.value)

    @property
    def is_assertion(self) -> bool:
        """Whether an `assert` or `pytest.fail` has ended the coroutine."""
        return not {"AssertionError", "Failed"}.isdisjoint(self.error)


class Program(NamedTuple):
    """The coroutine of a test, with the objects and patches that each of its forked processes takes along.

    objects: those whose changes it reports.
    patches: the test's, which are lifted during the run.
    instances: how many run at a time.
    """

    application: Application
    objects: Inventory
    patches: list[PatchedAttribute]
    instances: int


def launch_coroutine(program: Program, variables: Mapping[str, str], files: Descriptors) -> Child:
    """Fork, and run the coroutine there. It sends an `Ending` at its start, at its end, and for each failure."""
    if (pid := fork()) == 0:
        _run(program, variables, files)
    return Child(pid, lambda: os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))


def _run(program: Program, variables: Mapping[str, str], files: Descriptors) -> NoReturn:
    """Be the fork: join the simulation, give the coroutine the test's patches, run it, and report its end."""
    code = 1
    try:
        _leave_the_test(variables)
        start.attach(**start.take_descriptors(*files), can_simulate_sqlite=start.install())
        guards.refuse_open_connections()
        show_to_application(program.patches)
        record_changes(program.objects, has_peers=program.instances > 1)
        ending = _ending(program.application, variables["KAFKA_BOOTSTRAP_SERVERS"])
        _tell(ending)
        # A failed assertion is a result for the test, not a crash of the application.
        code = 1 if ending.error and not (ending.is_assertion or ending.outcome) else 0
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(code)


def _leave_the_test(variables: Mapping[str, str]) -> None:
    """Make a fork behave like a new process: undo the hooks of pytest and Hypothesis, and set its environment."""
    os.environ.update(variables)
    gc.callbacks.clear()
    threading.excepthook = threading.__excepthook__
    sys.stdout, sys.stderr = (open(number, "w", 1, errors="replace", closefd=False) for number in (1, 2))  # noqa: SIM115
    root = logging.getLogger()
    root.handlers = [handler for handler in root.handlers if not of_pytest.is_built_in(type(handler))]


def _tell(ending: Ending) -> None:
    scheduler.tell(channel.RESULT, pickle.dumps(ending))


def _ending(application: Application, servers: str) -> Ending:
    async def main() -> Ending:
        work: Any = application
        if callable(work):
            work = work(servers) if inspect.signature(work, annotation_format=Format.FORWARDREF).parameters else work()
        _watch_for_stop(work)
        return Ending(await work, waiting=_waiting(asyncio.get_running_loop()))

    _tell(Ending())  # a new start outdates the end of the last one
    unhandled.on_error.append(lambda error: _tell(_raised(error)._replace(is_unhandled=True)))
    try:
        with watching_assertions(lambda text: _tell(Ending(None, ("AssertionError",), text)), outermost=_run.__code__):
            ending = asyncio.run(main())
    except BaseException as error:
        is_exit = isinstance(error, SystemExit) and not error.code
        return _stopped(traceback.walk_tb(error.__traceback__)) if is_exit else _raised(error)
    if (value := ending.value) is not None and _picklable(value) is None:
        return Ending(None, ("TypeError",), f"TypeError: it returned a {type(value).__name__}, which cannot be pickled")
    return ending


def _watch_for_stop(work: Any) -> None:
    """Report where the coroutine is just before a signal or `os._exit`, because those leave no traceback."""
    real_exit, loop = os._exit, asyncio.get_running_loop()

    def tell_place() -> None:
        _tell(_stopped(_stack_of(work))._replace(waiting=_waiting(loop)))

    def tell_and_exit(status: int) -> NoReturn:
        if status == 0 and getattr(work, "cr_frame", None) is not None:
            tell_place()
        real_exit(status)

    unhandled.on_termination.append(tell_place)
    set_attribute(os, "_exit", tell_and_exit)


def _stack_of(coroutine: Any) -> Iterator[tuple[FrameType, int]]:
    while (frame := getattr(coroutine, "cr_frame", None)) is not None:
        yield frame, frame.f_lineno
        coroutine = coroutine.cr_await


def _waiting(loop: asyncio.AbstractEventLoop) -> str | None:
    """Return FILE:LINE of an assertion that a task has not reached yet."""
    places = (_stopped(_stack_of(task.get_coro())).unreached for task in asyncio.all_tasks(loop))
    return min(filter(None, places), default=None)


def _stopped(stack: Iterable[tuple[FrameType, int]]) -> Ending:
    """Return the ending of a coroutine that was stopped before it had returned.

    stack: where it was, with the lines.
    """
    return Ending(unreached=next(filter(None, (assertion_after(frame, line) for frame, line in stack)), None))


def _raised(error: BaseException) -> Ending:
    first = _first_of(error)
    outcome = next((name for name, kind in _OUTCOMES.items() if isinstance(first, kind)), None)
    arguments = (first.msg, first.returncode) if isinstance(first, pytest.exit.Exception) else outcome and (str(first),)
    return Ending(
        arguments, tuple(kind.__name__ for kind in type(first).__mro__), _own_traceback(first), outcome=outcome
    )


def _first_of(error: BaseException) -> BaseException:
    """Return the first exception inside an exception group. A failure is preferred to a skip."""
    if not isinstance(error, BaseExceptionGroup):
        return error
    return min(
        map(_first_of, error.exceptions), key=lambda inner_error: isinstance(inner_error, tuple(_OUTCOMES.values()))
    )


def _picklable(value: Any) -> Any:
    with contextlib.suppress(Exception):
        pickle.loads(pickle.dumps(value))
        return value
    return None


def _own_traceback(error: BaseException) -> str:
    stack = [frame for frame in traceback.extract_tb(error.__traceback__) if frames.is_own(frame.filename)]
    return "".join([*traceback.format_exception_only(error), *traceback.format_list(stack)]).rstrip()
