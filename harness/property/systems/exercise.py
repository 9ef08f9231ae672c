"""Executes a plan on a system: with one thread for each concurrent call, or as an interleaving in one thread.

A *plan* is a list of rounds, and a round is a list of calls by different clients. The calls of a round run
concurrently, and the next round starts when all have returned. So a bug that needs no race fails in every run of its
plan, and shrinks to a few calls. The operating system decides how the calls of a round overlap; an `Interleaving`
controls that too.
"""

import inspect
import threading
import time
from collections.abc import Awaitable, Iterable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from hypothesis import currently_in_test_context

from fencepost.harness.property.systems.event_loop import SystemLoop
from fencepost.harness.property.systems.interleaving import Interleaving, Turns, without_loop
from fencepost.harness.property.systems.progress import Progress
from fencepost.harness.property.systems.recording import Recording
from fencepost.harness.property.systems.switching import CommonStart
from fencepost.harness.property.systems.system import Call, CallOutcome, System, answered, outcome_of
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import as_seconds

DEFAULT_TIMEOUT_S = 10.0
#: After the last round, a call that has timed out gets the timeout again to return, and at least this time.
_LEAST_GRACE_S = 2.0

Plan = Interleaving | Iterable[Iterable[Call | tuple[Any, ...]]]


def exercise(
    system: System,
    plan: Plan,
    timeout_s: float | str = DEFAULT_TIMEOUT_S,
    *,
    faults: Sequence[str] | None = None,
    sequential: bool = False,
) -> Recording:
    """Start the system, execute the plan, stop the system, and return the recorded history.

    plan: rounds of calls, or an Interleaving.
    timeout_s: the limit for one round. A slower call is indeterminate, and its client makes no more calls. After the
    last round it gets this time again, and at least two seconds; then it counts as blocked. An Interleaving has no
    timeout; there a call is blocked after 10,000 yields.
    faults: those of the system's faults that the test must inject; by default all.
    sequential: the test may pass although no two calls overlap.
    Raises InputError if a round has two calls of one client, or if a system awaits the event loop in an Interleaving.
    Unexpected exceptions from `invoke` are raised again. Under pytest, the test fails unless it checks the recording.
    """
    name = type(system).__qualname__
    for attribute, functions in (("faults", system.faults), ("blocking", system.blocking)):
        if isinstance(functions, str):
            raise InputError(f"{name}.{attribute} is a text; write {attribute} = ({functions!r},)")
    if faults is not None and (isinstance(faults, str) or not set(faults) <= set(system.faults)):
        raise InputError(f"faults={faults!r}: give a list of names from {name}.faults, which is {system.faults!r}")
    steps = plan if isinstance(plan, Interleaving) else _rounds(plan)
    recording, progress = _execute(system, steps, as_seconds(timeout_s))
    recording.failures = progress.failures()
    if isinstance(steps, Interleaving) and progress.has_doubtful_block and not recording.failures:
        # An interleaving repeats, so a run without its faults shows whether the deadlock needs them.
        control = _execute(system, steps.without_calls(system.faults), as_seconds(timeout_s))[1]
        recording.failures = [f"also without the faults of this plan, {failure}" for failure in control.failures()]
    recording.no_overlap = "" if sequential else _no_overlap(system, steps)
    return recording.hand_to_test(system.faults if faults is None else faults)


def _execute(system: System, steps: Interleaving | list[list[Call]], timeout_s: float) -> tuple[Recording, Progress]:
    loop, progress = SystemLoop(), Progress(system)
    finish = without_loop if isinstance(steps, Interleaving) else loop.result_of
    with ExitStack() as cleanup:
        cleanup.callback(loop.close, timeout_s)
        cleanup.callback(lambda: finish(system.stop()))
        finish(system.start())
        if isinstance(steps, Interleaving):
            return Turns(system, steps, progress).run(), progress
        is_over = threading.Event()
        cleanup.callback(is_over.set)
        return _run_rounds(system, steps, timeout_s, loop, progress, is_over), progress


def _no_overlap(system: System, steps: Interleaving | list[list[Call]]) -> str:
    """Return the reason for `unknown` if no two calls overlap. It is empty if the plan has no concurrent calls."""

    def are_concurrent(calls: Iterable[Call]) -> bool:
        return len({client for client, f, *_ in calls if f not in system.faults}) > 1

    if isinstance(steps, Interleaving):
        switches_calls = any(turn != 0 for turns in steps.turns for turn in turns)
        is_meant = are_concurrent(steps.calls) and (currently_in_test_context() or switches_calls)
    else:
        is_meant = any(map(are_concurrent, steps))
    reason = (
        f"no two calls of {type(system).__qualname__} overlapped, so races were not tested; `invoke` must yield or "
        "await wherever other clients may run. For a sequential test, give `exercise` the argument sequential=True"
    )
    return reason if is_meant else ""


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


def _run_rounds(
    system: System,
    rounds: list[list[Call]],
    timeout_s: float,
    loop: SystemLoop,
    progress: Progress,
    is_over: threading.Event,
) -> Recording:
    recording, begin_ns = Recording(system=type(system).__qualname__), time.monotonic_ns()
    timeout = CallOutcome(known=False, kept=True, why=f"no answer within {timeout_s:g} s")
    #: By client, the call that has timed out, and when it did.
    late: dict[int, tuple[_Attempt, int]] = {}
    for calls in rounds:
        attempts = [_Attempt(call, loop) for call in calls if call.client not in late]
        start = CommonStart(len(attempts), is_over)
        for attempt in attempts:
            progress.before(attempt.call, time.monotonic_ns() - begin_ns)
        for attempt in attempts:
            threading.Thread(target=attempt.run, args=(system, start), daemon=True).start()
        deadline = time.monotonic() + timeout_s
        for attempt in attempts:
            outcome = attempt.wait_until(deadline)
            called, ended = attempt.called - begin_ns, (attempt.ended if outcome else time.monotonic_ns()) - begin_ns
            recording.keep(system, attempt.call, called, ended, outcome or timeout)
            if outcome is None:
                late[attempt.call.client] = attempt, ended
            # A slow fault has begun, and explains what follows.
            progress.after(attempt.call, called, ended, outcome or timeout)
    deadline = time.monotonic() + max(timeout_s, _LEAST_GRACE_S)
    for attempt, ended in late.values():
        if not progress.may_block(attempt.call, ended) and attempt.wait_until(deadline) is None:
            blocked = timeout._replace(why="it still waited at the end of the plan", is_blocked=True)
            progress.after(attempt.call, attempt.called - begin_ns, ended, blocked)
    progress.look(time.monotonic_ns() - begin_ns)
    recording.operations.sort(key=lambda operation: operation.call)
    return recording


@dataclass(slots=True)
class _Attempt:
    """A running call. Once `returned` is set, it has an outcome or an error. Times are in nanoseconds."""

    call: Call
    loop: SystemLoop
    called: int = field(default_factory=time.monotonic_ns)
    ended: int = 0
    outcome: CallOutcome | None = None
    error: BaseException | None = None
    returned: threading.Event = field(default_factory=threading.Event)

    def wait_until(self, deadline: float) -> CallOutcome | None:
        """Return the outcome, or None at the deadline. Raises the call's unexpected error."""
        if not self.returned.wait(max(0.0, deadline - time.monotonic())):
            return None
        if self.error is not None:
            raise self.error
        return self.outcome

    def run(self, system: System, start: CommonStart) -> None:
        """Make the call in the client's thread."""
        self.called = time.monotonic_ns()
        try:
            self.outcome = self._invoke(system, start)
        except BaseException as error:  # raised again in the test's thread
            self.error = error
        self.ended = self.ended or time.monotonic_ns()
        start.arrive(self.call.client)
        self.returned.set()

    def _invoke(self, system: System, start: CommonStart) -> CallOutcome:
        try:
            made = start.run_switching(self.call.client, partial(system.invoke, *self.call))
            if inspect.isawaitable(made):
                has_begun = not inspect.iscoroutinefunction(system.invoke)
                outcome: CallOutcome = self.loop.result_of(self._answer_of(made, start, has_begun))
                return outcome
            return answered(made)
        except Exception as error:
            return outcome_of(system, error)

    async def _answer_of(self, running: Awaitable[Any], start: CommonStart, has_begun: bool) -> CallOutcome:
        """Await a call, and copy its result inside the event loop, before another call can change the result.

        Its times are taken there too, because tasks that never wait do not overlap, although their threads do.
        has_begun: `invoke` has done a part of the work in the thread.
        """
        await start.wait_in_loop(self.call.client)
        self.called = self.called if has_begun else time.monotonic_ns()
        try:
            return answered(await running)
        finally:
            self.ended = time.monotonic_ns()
