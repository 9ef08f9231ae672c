"""Finds the calls of a user's system that never returned, and its exit, unless a fault explains them.

An indeterminate call fits every linearization. So a system that deadlocks or exits would pass the check of its history.
A fault explains both if it began before they were noticed.
"""

from typing import NamedTuple

from fencepost.checkers.linearizability import Operation
from fencepost.harness.property.systems.system import Call, CallOutcome, System


class _Ended(NamedTuple):
    """A call with its outcome. `ended` is when it returned, or when the wait for it was given up."""

    call: Call
    called: int
    ended: int
    outcome: CallOutcome


class Progress:
    """Follows one execution of a plan. Times are those of its recording."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._calls: list[_Ended] = []
        self._exit: tuple[int, str] | None = None

    def before(self, call: Call, now: int) -> None:
        """Look at the system before a fault, which may restart it, and which must not explain an earlier exit."""
        if call.f in self._system.faults:
            self.look(now)

    def look(self, now: int) -> None:
        """Note whether the system is down."""
        if self._exit is None and (why := self._system.why_down()):
            self._exit = now, why

    def after(self, call: Call, called: int, ended: int, outcome: CallOutcome) -> None:
        """Note how a call has ended."""
        self._calls.append(_Ended(call, called, ended, outcome))

    def may_block(self, call: Call, until: int) -> bool:
        """Return whether a call that still waits at this time may wait for ever."""
        return call.f in self._system.blocking or self._has_fault_before(until, but=call)

    @property
    def has_doubtful_block(self) -> bool:
        """Whether a blocked call is explained only by faults that began after it."""
        return any(
            outcome.is_blocked and self.may_block(call, ended) and not self.may_block(call, called)
            for call, called, ended, outcome in self._calls
        )

    def failures(self) -> list[str]:
        """Return a sentence for the exit, and one for the first call that never returned."""
        failures = []
        if (down := self._exit or self._lost_listener()) and not self._has_fault_before(down[0]):
            failures.append(f"{down[1]}, and no fault explains that; list a function that stops it in `faults`")
        blocked = [end for end in self._calls if end.outcome.is_blocked and not self.may_block(end.call, end.ended)]
        if blocked:
            call, _, _, outcome = min(blocked, key=lambda end: end.called)
            failures.append(
                f"{Operation(0, None, call.f, call.argument).words()} of client {call.client} never returned "
                f"({outcome.why}), and no fault explains that; if it may wait for ever, write "
                f"blocking = ({call.f!r},) in {type(self._system).__qualname__}"
            )
        return failures

    def _has_fault_before(self, time: int, but: Call | None = None) -> bool:
        return any(
            call.f in self._system.faults and called < time and outcome.kept and outcome.reached
            for call, called, _, outcome in self._calls
            if call is not but and not outcome.is_blocked  # it may be a victim of the deadlock
        )

    def _lost_listener(self) -> tuple[int, str] | None:
        """Find the exit of a server that `why_down` does not know: it has answered, and then refuses connections."""
        calls = [end for end in self._calls if end.call.f not in self._system.faults]
        answered = (end.called for end in calls if end.outcome.known and not end.outcome.has_no_listener)
        last_answered = max(answered, default=None)
        for call, called, ended, outcome in calls:
            if outcome.has_no_listener and last_answered is not None and called > last_answered:
                return ended, f"the system stopped listening before {call.f} of client {call.client} ({outcome.why})"
        return None
