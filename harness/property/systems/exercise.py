"""Executes a plan on a system: with one thread for each concurrent call, or as an interleaving in one thread.

A *plan* is a list of rounds, and a round is a list of calls by different clients. The calls of a round run
concurrently, and the next round starts when all have returned. So a bug that needs no race fails in every run of its
plan, and shrinks to a few calls. The operating system decides how the calls of a round overlap; an `Interleaving`
controls that too.
"""

import inspect
import threading
import time
from collections.abc import Awaitable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import Any

from hypothesis import currently_in_test_context

from fencepost.harness.property.systems.event_loop import SystemLoop
from fencepost.harness.property.systems.interleaving import Interleaving, Turns, without_loop
from fencepost.harness.property.systems.system import Call, CallOutcome, Recording, System, answered, outcome_of
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import as_seconds

DEFAULT_TIMEOUT_S = 10.0

Plan = Interleaving | Iterable[Iterable[Call | tuple[Any, ...]]]


def exercise(system: System, plan: Plan, timeout_s: float | str = DEFAULT_TIMEOUT_S) -> Recording:
    """Start the system, execute the plan, stop the system, and return the recorded history.

    plan: rounds of calls, or an Interleaving.
    timeout_s: the limit for one round. A slower call is indeterminate: its thread is abandoned, and its client makes no
    more calls. An Interleaving has no timeout.
    Raises InputError if a round has two calls of one client, or if a system awaits the event loop in an Interleaving.
    Unexpected exceptions from `invoke` are raised again.
    """
    if isinstance(system.faults, str):
        raise InputError(f"{type(system).__qualname__}.faults is a text; write faults = ({system.faults!r},)")
    steps = plan if isinstance(plan, Interleaving) else _rounds(plan)
    loop, timeout_s = SystemLoop(), as_seconds(timeout_s)
    finish = without_loop if isinstance(steps, Interleaving) else loop.result_of
    with ExitStack() as cleanup:
        cleanup.callback(loop.close, timeout_s)
        cleanup.callback(lambda: finish(system.stop()))
        finish(system.start())
        recording = (
            Turns(system, steps).run()
            if isinstance(steps, Interleaving)
            else _run_rounds(system, steps, timeout_s, loop)
        )
    recording.faults = dict.fromkeys(system.faults, False) | recording.faults
    recording.no_overlap = _no_overlap(system, steps)
    return recording


def _no_overlap(system: System, steps: Interleaving | list[list[Call]]) -> str:
    """Return the warning to give if no two calls overlap. It is empty if the plan has no concurrent calls.

    Whether threads overlap is chance, so a plan of rounds gets this warning only under Hypothesis.
    """

    def are_concurrent(calls: Iterable[Call]) -> bool:
        return len({client for client, f, *_ in calls if f not in system.faults}) > 1

    note = f"no two calls of {type(system).__qualname__} overlapped, so races were not tested; "
    if not isinstance(steps, Interleaving):
        is_meant = currently_in_test_context() and any(map(are_concurrent, steps))
        return f"{note}each returned before the next thread started, so use interleavings" if is_meant else ""
    switches_calls = any(turn != 0 for turns in steps.turns for turn in turns)
    is_meant = are_concurrent(steps.calls) and (currently_in_test_context() or switches_calls)
    return f"{note}invoke must yield wherever other clients may run" if is_meant else ""


def _rounds(plan: Iterable[Iterable[Call | tuple[Any, ...]]]) -> list[list[Call]]:
    rounds = [[Call(*call) for call in calls] for calls in plan]
    for number, calls in enumerate(rounds):
        clients = [call.client for call in calls]
        for client in clients:
            if clients.count(client) > 1:
                raise InputError(
                    f"round {number} of the plan has several calls of client {client}; a client makes one "
                    "call at a time, so put them into separate rounds"
                )
    return rounds


def _run_rounds(system: System, rounds: list[list[Call]], timeout_s: float, loop: SystemLoop) -> Recording:
    recording, timed_out, begin_ns = Recording(system=type(system).__qualname__), set[int](), time.monotonic_ns()
    for calls in rounds:
        attempts = [_Attempt(call, loop) for call in calls if call.client not in timed_out]
        for call, called_ns, ended_ns, outcome in _round(system, attempts, timeout_s, timed_out):
            recording.keep(system, call, called_ns - begin_ns, ended_ns - begin_ns, outcome)
    recording.operations.sort(key=lambda operation: operation.call)
    return recording


@dataclass(slots=True)
class _Attempt:
    """A running call. Once `returned` is set, it has an outcome or an error. Times are in nanoseconds."""

    call: Call
    loop: SystemLoop
    called: int = 0
    ended: int = 0
    outcome: CallOutcome | None = None
    error: BaseException | None = None
    returned: threading.Event = field(default_factory=threading.Event)

    def run(self, system: System, together: threading.Barrier) -> None:
        """Make the call in the client's thread, as soon as all threads of the round are ready."""
        together.wait()
        self.called = time.monotonic_ns()
        try:
            self.outcome = self._invoke(system)
        except BaseException as error:  # raised again in the test's thread
            self.error = error
        self.ended = time.monotonic_ns()
        self.returned.set()

    def _invoke(self, system: System) -> CallOutcome:
        try:
            made = system.invoke(*self.call)
            if inspect.isawaitable(made):
                outcome: CallOutcome = self.loop.result_of(_answer_of(made))
                return outcome
            return answered(_run_to_end(made) if inspect.isgenerator(made) else made)
        except Exception as error:
            return outcome_of(system, error)


async def _answer_of(running: Awaitable[Any]) -> CallOutcome:
    """Await a call, and copy its result inside the event loop, before another call can change the result."""
    return answered(await running)


def _run_to_end(running: Any) -> Any:
    """Run a generator to its end and return its result. In a thread, its yields are not needed."""
    while True:
        try:
            running.send(None)
        except StopIteration as end:
            return end.value


def _round(
    system: System, attempts: list[_Attempt], timeout_s: float, timed_out: set[int]
) -> Iterator[tuple[Call, int, int, CallOutcome]]:
    """Run the calls of one round concurrently. Yield each with its start, its end and its outcome."""
    together = threading.Barrier(len(attempts) + 1)
    for attempt in attempts:
        threading.Thread(target=attempt.run, args=(system, together), daemon=True).start()
    began, deadline = time.monotonic_ns(), time.monotonic() + timeout_s
    together.wait()
    for attempt in attempts:
        call = attempt.call
        if attempt.returned.wait(max(0.0, deadline - time.monotonic())):
            if attempt.error is not None:
                raise attempt.error
            outcome, called, ended = attempt.outcome, attempt.called, attempt.ended
        else:
            timed_out.add(call.client)
            outcome = CallOutcome(known=False, kept=True, why=f"no answer within {timeout_s:g} s")
            called, ended = attempt.called or began, 0
        assert outcome is not None
        yield call, called, ended, outcome
