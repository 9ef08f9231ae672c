"""Runs a system's clients in one thread, in a given interleaving. So a failure is reproducible and can be shrunk.

`invoke` is a generator function, or an `async` function that awaits `pause()`. It yields wherever a real client would
wait for a message or a lock. The plan alone decides which call continues. So a run is deterministic if the system uses
no clock, no random numbers and no threads.

The system is the user's own code under test, and `invoke` performs one call of one client on it. The result is a
history for the linearizability checker, with turns as its unit of time. An outcome is `known` unless it is
indeterminate, and `kept` if it belongs in that history.
"""

import asyncio
import traceback
from collections.abc import Generator, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import zip_longest
from types import CoroutineType, GeneratorType
from typing import Any

from fencepost.harness.property.systems.progress import Progress
from fencepost.harness.property.systems.recording import Recording
from fencepost.harness.property.systems.system import Call, CallOutcome, System, answered, outcome_of
from fencepost.histories.errors import InputError

#: A call that has yielded this many times in a row is assumed to wait for another client, which runs next.
_MAX_CONSECUTIVE_TURNS = 100
#: A call that has yielded this many times is abandoned as blocked.
_MAX_TURNS = 10_000
_NO_LOOP = (
    "an interleaving has no event loop, so the system may await only `pause()`, `asyncio.sleep(0)` and coroutines that "
    "do the same; use `plans` for asyncio's timers, locks, tasks and sockets"
)


@dataclass(frozen=True, slots=True)
class Interleaving:
    """A plan in which the clients take turns in one thread.

    calls: in the order in which they start, unless `turns` changes it.
    turns: for each call, one number for each time that it yields or finishes. Missing numbers are 0.

    The number indexes the calls that can run, in this order: the current call if it is unfinished, the next call of
    each idle client, and the suspended calls, longest waiting first. So 0 continues the current call, and [[0, 1]]
    suspends the first call at its second yield until all others have finished.
    """

    calls: Sequence[Call]
    turns: Sequence[Sequence[int]] = field(default=())

    def __repr__(self) -> str:
        """Return Python code that creates this interleaving."""
        turns = [list(own) for own in self.turns]
        while turns and not any(turns[-1]):
            turns.pop()
        return f"Interleaving({list(self.calls)!r}{f', turns={turns!r}' if turns else ''})"

    def without_calls(self, functions: Sequence[str]) -> Interleaving:
        """Return this interleaving without the calls of these functions."""
        kept = [(call, own) for call, own in _with_turns(self) if call.f not in functions]
        return Interleaving([call for call, _ in kept], [own for _, own in kept])

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """Make Hypothesis and IPython print `repr`."""
        printer.text(repr(self))


def _with_turns(interleaving: Interleaving) -> list[tuple[Call, Sequence[int]]]:
    turns = zip_longest(interleaving.calls, interleaving.turns[: len(interleaving.calls)], fillvalue=())
    return [(Call(*call), own) for call, own in turns]


class _YieldOnce:
    """An awaitable that yields once."""

    def __await__(self) -> Generator[None]:
        yield


def pause() -> _YieldOnce:
    """In an `async` system, `await pause()` wherever other clients may run."""
    return _YieldOnce()


@dataclass(slots=True)
class _Task:
    """A call and its progress.

    last_ran: the step of its last turn; 0 before it starts.
    """

    call: Call
    turns: Iterator[int]
    called: int = 0
    last_ran: int = 0
    yields: int = 0
    in_a_row: int = 0
    running: Any = None

    def run(self, system: System) -> CallOutcome | None:
        """Run one turn. Return None if the call yields, or its outcome if it finishes."""
        try:
            if self.running is None:
                made = system.invoke(*self.call)
                if not isinstance(made, (GeneratorType, CoroutineType)):
                    return answered(made)
                self.running = made
            _advance(self.running)
        except StopIteration as end:
            return answered(end.value)
        except InputError:
            raise
        except Exception as error:
            return outcome_of(system, error)
        self.yields += 1
        if self.yields < _MAX_TURNS:
            return None
        self.running.close()
        return CallOutcome(known=False, kept=True, why=f"it still waited after {_MAX_TURNS:,} yields", is_blocked=True)


def _advance(running: Any) -> None:
    """Run a call's generator or coroutine up to its next `yield`."""
    try:
        given = running.send(None)
    except (RuntimeError, AttributeError) as error:
        if _has_missed_the_loop(error):
            raise InputError(_NO_LOOP) from None
        raise
    if asyncio.isfuture(given):
        raise InputError(_NO_LOOP)
    if given is not None:
        raise TypeError(f"invoke yielded {given!r}; use a plain `yield`, or `await pause()`")


def _has_missed_the_loop(error: Exception) -> bool:
    """Return whether an error shows that the system needs an event loop, which an interleaving does not have.

    Such an error comes from asyncio, or from a function that calls `get_running_loop`, which leaves no frame.
    """
    *_, (frame, _) = traceback.walk_tb(error.__traceback__)
    asks_for_loop = not {"get_running_loop", "get_event_loop", "current_task", "_get_loop"}.isdisjoint(
        frame.f_code.co_names
    )
    return asks_for_loop or frame.f_globals.get("__name__") in ("asyncio.events", "asyncio.mixins")


def without_loop(returned: Any) -> None:
    """Run an `async` `start` or `stop` to its end. Raises InputError if it needs an event loop."""
    if isinstance(returned, CoroutineType):
        with suppress(StopIteration):
            while True:
                _advance(returned)


class Turns:
    """Executes one interleaving."""

    def __init__(self, system: System, interleaving: Interleaving, progress: Progress) -> None:
        self._system, self._progress = system, progress
        self._pending = [_Task(call, iter(own)) for call, own in _with_turns(interleaving)]
        self._open: list[_Task] = []
        self._current: _Task | None = None
        self._step = 0

    def run(self) -> Recording:
        """Run all calls to their end. The operations are sorted by their start."""
        recording = Recording(unit="steps", system=type(self._system).__qualname__)
        try:
            while ready := self._ready():
                self._turn(self._choose(ready), recording)
            self._progress.look(self._step + 1)
        finally:
            for task in self._open:
                if task.running is not None:
                    task.running.close()
        recording.operations.sort(key=lambda operation: operation.call)
        return recording

    def _turn(self, task: _Task, recording: Recording) -> None:
        self._step += 1
        task.in_a_row = task.in_a_row + 1 if task is self._current else 1
        task.last_ran, self._current = self._step, task
        if task in self._pending:
            task.called = self._step
            self._progress.before(task.call, self._step)
            self._pending.remove(task)
            self._open.append(task)
        outcome = task.run(self._system)
        if outcome is None:
            return
        self._open.remove(task)
        recording.keep(self._system, task.call, task.called, self._step, outcome)
        self._progress.after(task.call, task.called, self._step, outcome)

    def _ready(self) -> list[_Task]:
        """Return the calls that can run, in the order that `Interleaving` documents."""
        busy = {task.call.client for task in self._open}
        ready = [task for task in self._open if task is self._current]
        for task in self._pending:
            if task.call.client not in busy:
                busy.add(task.call.client)
                ready.append(task)
        return ready + sorted((task for task in self._open if task is not self._current), key=_last_ran)

    def _choose(self, ready: list[_Task]) -> _Task:
        turn = next(self._current.turns, None) if self._current is not None else 0
        if turn is None and ready[0].in_a_row >= _MAX_CONSECUTIVE_TURNS:
            return min(ready, key=_last_ran)
        return ready[(turn or 0) % len(ready)]


def _last_ran(task: _Task) -> int:
    return task.last_ran
