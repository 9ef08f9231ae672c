"""The history that is recorded from a user's own system, and its claims.

The check of a history gives the claim `consistency`, which a deadlock or an exit without a fault violates too. The
other claims say that the test was sound: each declared fault was injected, and concurrent calls overlapped. Another
recording of the same test may settle those.

A linearizable history may still prove nothing, for example if every write was refused. Under Hypothesis, `defer` sets
that example aside and `note_tested` counts the others; the test fails if too few are left. A `crashed` operation is an
indeterminate one.
"""

import threading
from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any

from hypothesis import currently_in_test_context

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID
from fencepost.checkers.linearizability import Analysis, Model, Operation
from fencepost.checkers.linearizability.models import MODELS, make_model
from fencepost.harness.property.context import context
from fencepost.harness.property.examples import defer, forget_if_example_is_rejected, note_tested, require
from fencepost.harness.property.systems.recorded_events import in_order_of_time, save_recording, time_of
from fencepost.harness.property.systems.system import Call, CallOutcome, System
from fencepost.harness.property.systems.unread_results import watched_analysis, watched_result
from fencepost.harness.property.untraced import untraced
from fencepost.harness.results.history_check import (
    SAVED_RECORDINGS,
    HistoryResult,
    analysis_of,
    check_history,
    summary_of,
    with_claims,
)
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.text.escaping import printable

#: The maximum number of operations in an error message.
_SHOWN = 60
_ADVICE = 'Add .assert_valid("MODEL"), or read the verdict of .check("MODEL").'


class NotLinearizable(AssertionError):
    """The history violates the model, or it tests nothing. The message has the reason and the history."""


@dataclass(slots=True, weakref_slot=True)
class Recording:
    """The history that the clients recorded.

    operations: sorted by invocation time.
    unit: the unit of their times, which start with the plan.
    disturbed: whether at least one fault was injected.
    refused, refused_faults: the calls that were refused.
    system: the name of the system's class.
    unclear, refusal, fault_refusal: the reason of the last indeterminate call, refused call and refused fault.
    faults: for each fault that the test must inject, whether it was injected before the last call ended.
    no_overlap: the reason for `unknown` in case that no calls overlap; empty if the plan is sequential.
    failures: the calls that never returned and the exit of the system, unless a fault explains them.
    """

    operations: list[Operation] = field(default_factory=list)
    unit: str = "ns"
    disturbed: bool = False
    unclear: str = ""
    refused: list[Call] = field(default_factory=list)
    refused_faults: list[Call] = field(default_factory=list)
    refusal: str = ""
    system: str = ""
    fault_refusal: str = ""
    faults: dict[str, bool] = field(default_factory=dict)
    no_overlap: str = ""
    failures: list[str] = field(default_factory=list)
    _has_passed: bool = field(default=False, init=False, repr=False, compare=False)
    #: What `operations` lacks: the faults, the two events of each refused call, and why a call is indeterminate.
    _nemesis: list[HistoryOp] = field(default_factory=list, init=False, repr=False, compare=False)
    _refusals: list[tuple[HistoryOp, HistoryOp]] = field(default_factory=list, init=False, repr=False, compare=False)
    _reasons: dict[tuple[Any, int], str] = field(default_factory=dict, init=False, repr=False, compare=False)
    #: The start and the end of each call that is no fault, whatever its outcome.
    _intervals: list[tuple[int, int]] = field(default_factory=list, init=False, repr=False, compare=False)

    def __bool__(self) -> bool:
        """Raise TypeError unless `assert_linearizable` has passed, because `assert exercise(...)` checks nothing."""
        if not self._has_passed:
            raise TypeError('this history was not checked; write exercise(...).assert_linearizable("MODEL")')
        return True

    @property
    def is_dead(self) -> bool:
        """Whether every call was indeterminate although no fault was injected. Then nothing was tested."""
        return bool(self.operations) and not self.disturbed and all(operation.crashed for operation in self.operations)

    def keep(self, system: System, call: Call, called: int, returned: int, outcome: CallOutcome) -> None:
        """Record how a call ended."""
        invocation = HistoryOp(0, called, INVOKE, call.client, call.f, None, call.argument)
        if call.f not in system.faults:
            self._intervals.append((called, returned))
        if call.f in system.faults and not (outcome.kept and outcome.reached):
            self.refused_faults.append(call)
            self.fault_refusal = outcome.why
            self._nemesis.append(invocation._replace(type=FAIL, process=NEMESIS, error=outcome.why))
        elif not outcome.kept:
            self.refused.append(call)
            self.refusal = outcome.why
            self._refusals.append((invocation, invocation._replace(time=returned, type=FAIL, error=outcome.why)))
        elif call.f in system.faults:
            self.disturbed = True
            self._nemesis.append(invocation._replace(type=INFO, process=NEMESIS))
        else:
            ret = returned if outcome.known else None
            self.operations.append(Operation(called, ret, call.f, call.argument, outcome.result, call.client))
            self.unclear = outcome.why or self.unclear
            self._reasons[call.client, called] = outcome.why

    def hand_to_test(self, faults: Iterable[str]) -> Recording:
        """End the recording, and fail the test unless it checks it. faults: those that the test must inject."""
        last_end = max((end for _, end in self._intervals), default=-1)
        injected = {event.f for event in self._nemesis if event.type == INFO and time_of(event) < last_end}
        self.faults = {f: f in injected for f in faults}
        if self._intervals:
            context.unread.add(self, self._why_unread, _ADVICE)
            forget_if_example_is_rejected(self)
        return self

    def _why_unread(self) -> str:
        return "\n".join([f"UNKNOWN: a recording of {self.system} was not checked", *self.failures, self.words()])

    def events(self) -> list[HistoryOp]:
        """Return the history with Jepsen's fields, in the order of time. Faults are events of the nemesis."""
        pairs = list(self._refusals)
        for call, ret, f, argument, result, client, key in self.operations:
            invocation = HistoryOp(0, call, INVOKE, client, f, key, argument)
            if ret is None:
                pairs.append((invocation, invocation._replace(type=INFO, error=self._reasons.get((client, call)))))
            else:
                pairs.append((invocation, invocation._replace(time=ret, type=OK, value=result)))
        return in_order_of_time(pairs, self._nemesis)

    def save(self, path: Path | str) -> Path:
        """Write the history for `fencepost check`: as EDN if the name ends in `.edn`, and else as JSON Lines.

        Only EDN keeps sets, and keys of maps that are no strings. Returns the path.
        Raises InputError if a value is not plain data or another file has this name, and StoreError if writing fails.
        """
        saved = save_recording(self, Path(path))
        if context.unread.has(self):
            SAVED_RECORDINGS[saved.resolve()] = self
        return saved

    def report(self, path: Path | str, model: str | Model, initial: Any = None, **options: Any) -> Path:
        """Check the history as `check` does, write the HTML page that draws it, and return the path.

        Unless the verdict is `valid`, the test must still check the recording.
        """
        is_unread = context.unread.has(self)
        if self._checked(model, initial, options | {"report": path}).verdict != VALID and is_unread:
            context.unread.add(self, self._why_unread, _ADVICE)
        return Path(path)

    def check(self, model: str | Model, initial: Any = None, **options: Any) -> Analysis:
        """Check the history with `check_history`, against your model or one that `fencepost check --models` lists.

        initial: the initial value for a built-in model. options: those of `check_history`, such as `level`.
        The verdict is `unknown` if nothing was tested. For a register, None is an ordinary value. A model of anomalies
        has no `counterexamples`; `words()` and `to_json()` give its anomalies. Raises InputError for an unknown name.
        Under pytest, the test fails if it does not read a verdict other than `valid`.
        """
        return watched_analysis(analysis_of(self._checked(model, initial, options)))

    def assert_valid(self, model: str | Model, initial: Any = None, **options: Any) -> Recording:
        """Raise NotLinearizable, with the violation or the reason, unless the verdict of `check` is `valid`.

        A Hypothesis example that tests nothing is left out. The test fails if all its examples are.
        """
        __tracebackhide__ = True
        result = self._checked(model, initial, {"explain": True} | options)
        summary = summary_of(result)
        has_failed = result.verdict == INVALID or summary.is_undecided
        if failure := summary.words if has_failed else self._untested(result, model):
            note_tested((self.system, summary.model))
            error = NotLinearizable(f"{failure}\nwhat the clients saw:\n{self.words()}")
            if threading.current_thread() is not threading.main_thread():  # the error may never reach the test
                context.unread.add(error, error.__str__, "Call assert_valid in the test's own thread.")
            raise error
        self._has_passed = True
        return self

    def assert_linearizable(self, model: str | Model, initial: Any = None, **options: Any) -> Recording:
        """The same as `assert_valid`."""
        __tracebackhide__ = True
        return self.assert_valid(model, initial, **options)

    def _checked(self, model: str | Model, initial: Any, options: dict[str, Any]) -> HistoryResult:
        # Without limits, the verdict of an example does not depend on the machine's load.
        defaults: dict[str, Any] = {
            "timeout_s": None,
            "memory_bytes": None,
            "initial": initial if isinstance(model, str) else None,
        }
        with untraced():
            return check_history(self, model, **defaults | options)

    def concluded(self, result: HistoryResult) -> HistoryResult:
        """Add the recording's claims to the result of its history. `check_history` calls this."""
        context.unread.discard(self)
        claims = self._claims()
        reasons: dict[Hashable, str | None] = {
            (self.system, claim.id): claim.gaps[0].message if claim.gaps else None for claim in claims
        }
        if result.verdict == INVALID:  # the test must not also be blamed for testing too little
            context.required.reasons |= dict.fromkeys(reasons)
        elif result.verdict == VALID:
            result = result if require(reasons) else with_claims(result, claims)
        elif currently_in_test_context():  # an example that tests nothing settles no claim
            why_empty = printable("; ".join(result.evidence.reasons))
            why_wasted = f"the examples with faults or overlapping calls show nothing: {why_empty}"
            for subject, why in reasons.items():
                if why is None and context.required.reasons.get(subject):  # the earlier reason is no longer true
                    context.required.reasons[subject] = why_wasted
            require({subject: why or why_wasted for subject, why in reasons.items()})
        return watched_result(result)

    def _claims(self) -> list[Claim]:
        """Return the claims that each fault was injected, and that concurrent calls overlapped."""
        claims = []
        for f, was_injected in self.faults.items():
            why = (
                f"{self.system} declares the fault {f}, but it was never injected before or during a call; add it to "
                "the plan, or give `exercise` the faults of this test, such as faults=()"
            )
            gaps = [] if was_injected else [Gap(GapKind.NO_FAULT, why)]
            claims.append(Claim(ClaimKind.FAULT, f, confirmed=int(was_injected), gaps=gaps))
        overlaps = sum(start < end for (_, end), (start, _) in pairwise(sorted(self._intervals)))
        if overlaps or self.no_overlap:
            gaps = [] if overlaps else [Gap(GapKind.IDLE_WORKLOAD, self.no_overlap)]
            claims.append(Claim(ClaimKind.COMPLETE_RUN, "overlap", confirmed=overlaps, gaps=gaps))
        return claims

    def _untested(self, result: HistoryResult, model: str | Model) -> str:
        """Return why this recording tests nothing. Empty if it tests something, or if other examples still can."""
        subject = self.system, summary_of(result).model
        if result.verdict == UNKNOWN:
            reason = printable("; ".join(result.evidence.reasons))
            return "" if defer(subject, reason) else reason
        # A plan with only reads is a valid test. But it does not make up for examples in which each update was refused.
        made = make_model(model) if isinstance(model, str) and model in MODELS else model
        if isinstance(made, str | type) or not all(map(made.readonly, self.operations)):
            note_tested(subject)
        return ""

    def words(self) -> str:
        """Return the operations, the refused calls and the faults, one on each line."""
        timed = [(operation.call, self._line(operation)) for operation in self.operations]
        for event in (*self._nemesis, *(completion for _, completion in self._refusals)):
            who = "fault   " if event.process == NEMESIS else f"client {event.process}"
            what = Operation(0, None, event.f, event.value).words()
            refusal = f"  refused: {event.error}" if event.type == FAIL else ""
            timed.append((time_of(event), f"{who}  at {event.time} {self.unit}  {what}{refusal}"))
        lines = [f"  {printable(line)}" for _, line in sorted(timed)[:_SHOWN]]
        more = len(timed) - len(lines)
        return "\n".join([*lines, *([f"  ... and {more} more"] if more else [])])

    def _line(self, operation: Operation) -> str:
        end = "outcome unknown" if operation.ret is None else f"to {operation.ret} {self.unit}"
        return f"client {operation.process}  {operation.call} {end}  {operation.words()}"
