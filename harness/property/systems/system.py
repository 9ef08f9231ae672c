"""The adaptor for a user's own system, its calls, and the history that is recorded from them.

    class Store(System):
        def start(self): self.store = ReplicatedStore()
        def stop(self): self.store.close()
        def invoke(self, client, f, argument): return getattr(self.store, f)(argument)

    exercise(Store(), [[Call(0, "put", ("x", "1"))], [Call(0, "put", ("x", "2")), Call(1, "get", "x")]])

An exception from a call means:

- `Refused`: the call certainly had no effect. It is left out of the history.
- `Unclear`, or a type in `System.unclear`: the call is indeterminate.
- Any other: a bug in the adaptor or in the system. It is raised again.

A linearizable history may still prove nothing, for example if every write was refused. Such a reason is a gap in the
`Evidence`. Under Hypothesis, `defer` sets that example aside and `note_tested` counts the others; the test fails if too
few are left. `desire` only warns. A `crashed` operation is an indeterminate one.
"""

from collections.abc import Sequence
from copy import deepcopy
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

from hypothesis import currently_in_test_context

from fencepost.checkers.core.verdict import INVALID
from fencepost.checkers.linearizability import (
    Analysis,
    Model,
    Operation,
)
from fencepost.checkers.linearizability.models import MODELS, make_model
from fencepost.harness.property.examples import defer, desire, note_tested, warn_of
from fencepost.harness.property.systems.recorded_events import in_order_of_time, save_recording, time_of
from fencepost.harness.property.untraced import untraced
from fencepost.harness.results.checking.recordings import gap_of_faults
from fencepost.harness.results.history_check import HistoryResult, analysis_of, check_history, summary_of
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.text.escaping import printable

#: The maximum number of operations in an error message.
_SHOWN = 60
#: A fault that raises one of these did not reach the system: wrong path, no process, no permission or no listener.
_NOT_REACHED = (FileNotFoundError, NotADirectoryError, PermissionError, ProcessLookupError, ConnectionRefusedError)


class Refused(Exception):
    """Raised by `invoke`: the call was refused and certainly had no effect."""


class Unclear(Exception):
    """Raised by `invoke`: the call is indeterminate. It may or may not have taken effect."""


class NotLinearizable(AssertionError):
    """The history violates the model, or it tests nothing. The message has the reason and the history."""


class System:
    """The adaptor for a system under test. Override `invoke`, and `start` and `stop` if needed.

    unclear: the exceptions that make a call indeterminate. The default covers broken connections and timeouts.
    faults: the functions that act on the system instead of using it, such as stopping a replica. They are invoked like
    other functions, but are not checked.
    """

    unclear: tuple[type[Exception], ...] = (OSError,)
    faults: Sequence[str] = ()

    def start(self) -> Any:
        """Start the system in its initial state. Called before each plan."""

    def stop(self) -> Any:
        """Stop the system. Called after each plan, even after an exception or a failed `start`."""

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        """Perform one operation for a client and return its result, which must be plain data or hashable.

        This may be a generator function. Other clients can then run at each `yield` (see `Interleaving`). In a plan of
        rounds, each call runs in its own thread. If this is `async`, the calls of a plan of rounds share one event
        loop, as do an `async` `start` and `stop`.
        """
        raise NotImplementedError


class Call(NamedTuple):
    """One call of a plan: a client's number, the function, and its argument (hashable)."""

    client: int
    f: str
    argument: Any = None

    def __repr__(self) -> str:
        """Return Python code that creates this call."""
        argument = "" if self.argument is None else f", {self.argument!r}"
        return f"Call({self.client}, {self.f!r}{argument})"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """Make Hypothesis and IPython print `repr`."""
        printer.text(repr(self))


@dataclass(slots=True)
class Recording:
    """The history that the clients recorded.

    operations: sorted by invocation time.
    unit: the unit of their times, which start with the plan.
    disturbed: whether at least one fault was injected.
    refused, refused_faults: the calls that were refused.
    system: the name of the system's class.
    unclear, refusal, fault_refusal: the reason of the last indeterminate call, refused call and refused fault.
    faults: whether each fault that the system declares was injected.
    no_overlap: the note for a plan that lets calls overlap, in case that none did; otherwise empty.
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
    _has_passed: bool = field(default=False, init=False, repr=False, compare=False)
    #: What `operations` lacks: the faults, the two events of each refused call, and why a call is indeterminate.
    _nemesis: list[HistoryOp] = field(default_factory=list, init=False, repr=False, compare=False)
    _failures: list[tuple[HistoryOp, HistoryOp]] = field(default_factory=list, init=False, repr=False, compare=False)
    _reasons: dict[tuple[Any, int], str] = field(default_factory=dict, init=False, repr=False, compare=False)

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
        if call.f in system.faults and not (outcome.kept and outcome.reached):
            self.refused_faults.append(call)
            self.fault_refusal = outcome.why
            self._nemesis.append(invocation._replace(type=FAIL, process=NEMESIS, error=outcome.why))
        elif not outcome.kept:
            self.refused.append(call)
            self.refusal = outcome.why
            self._failures.append((invocation, invocation._replace(time=returned, type=FAIL, error=outcome.why)))
        elif call.f in system.faults:
            self.disturbed = self.faults[call.f] = True
            self._nemesis.append(invocation._replace(type=INFO, process=NEMESIS))
        else:
            self.operations.append(operation_of(call, called, returned, outcome))
            self.unclear = outcome.why or self.unclear
            self._reasons[call.client, called] = outcome.why

    def events(self) -> list[HistoryOp]:
        """Return the history with Jepsen's fields, in the order of time. Faults are events of the nemesis."""
        pairs = list(self._failures)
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
        return save_recording(self, Path(path))

    def report(self, path: Path | str, model: str | Model, initial: Any = None, **options: Any) -> Path:
        """Check the history as `check` does, write the HTML page that draws it, and return the path."""
        self._checked(model, initial, options | {"report": path})
        return Path(path)

    def check(self, model: str | Model, initial: Any = None, **options: Any) -> Analysis:
        """Check the history with `check_history`, against your model or one that `fencepost check --models` lists.

        initial: the initial value for a built-in model. options: those of `check_history`, such as `level`.
        The verdict is `unknown` if nothing was tested. For a register, None is an ordinary value. A model of anomalies
        has no `counterexamples`; `words()` and `to_json()` give its anomalies. Raises InputError for an unknown name.
        """
        return analysis_of(self._checked(model, initial, options))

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
            raise NotLinearizable(f"{failure}\nwhat the clients saw:\n{self.words()}")
        self._note_untested()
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

    def _note_untested(self) -> None:
        """Warn if calls never overlapped, or if no example of a Hypothesis test injects one of the faults."""
        overlaps = any(
            second.call < (first.ret if first.ret is not None else first.call)
            for first, second in pairwise(self.operations)
        )
        if not currently_in_test_context():
            warn_of([self.no_overlap] if self.no_overlap and not overlaps else [])
            return
        if self.no_overlap:
            desire((self.system, "overlap"), overlaps, self.no_overlap)
        for f, was_injected in self.faults.items():
            desire(
                (self.system, "fault", f),
                was_injected,
                f"{self.system} declares the fault {f}, but no example injected it; add it to the plan's functions",
            )

    def _untested(self, result: HistoryResult, model: str | Model) -> str:
        """Return why this recording tests nothing. Empty if it tests something, or if other examples still can."""
        # A plan with only reads, or without faults, is a valid test. But it does not compensate for other examples in
        # which every update or every fault was refused.
        made = make_model(model) if isinstance(model, str) and model in MODELS else model
        has_updates = isinstance(made, str | type) or not all(map(made.readonly, self.operations))
        name, refusal = summary_of(result).model, gap_of_faults(sorted(self._nemesis, key=time_of))
        for subject, gaps, counts in (
            ((self.system, name), [gap for gap in result.evidence.gaps if gap != refusal], has_updates),
            ((self.system, name, "faults"), [refusal] if refusal else [], self.disturbed),
        ):
            if gaps:
                reason = printable("; ".join(gaps))
                if not defer(subject, reason):
                    return reason
            elif counts:
                note_tested(subject)
        return ""

    def words(self) -> str:
        """Return the operations, the refused calls and the faults, one on each line."""
        timed = [(operation.call, self._line(operation)) for operation in self.operations]
        for event in (*self._nemesis, *(completion for _, completion in self._failures)):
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


class CallOutcome(NamedTuple):
    """How a call ended.

    known: False if it is indeterminate.
    kept: whether it belongs in the history.
    why: the reason if it was refused or is indeterminate.
    reached: False if a fault cannot have been injected.
    """

    known: bool
    kept: bool
    result: Any = None
    why: str = ""
    reached: bool = True


def answered(result: Any) -> CallOutcome:
    """Return the outcome of a call that returned. Lists and maps are copied, because the system may change them."""
    try:
        hash(result)
    except TypeError:
        result = deepcopy(result)
    return CallOutcome(known=True, kept=True, result=result)


def outcome_of(system: System, error: Exception) -> CallOutcome:
    """Return the outcome of a call that raised this error. An unexpected error is raised again."""
    if isinstance(error, Refused):
        return CallOutcome(known=True, kept=False, why=str(error) or type(error).__name__)
    if isinstance(error, (Unclear, *system.unclear)):
        return CallOutcome(
            known=False, kept=True, why=str(error) or type(error).__name__, reached=not isinstance(error, _NOT_REACHED)
        )
    raise error


def operation_of(call: Call, called: int, returned: int, outcome: CallOutcome) -> Operation:
    return Operation(called, returned if outcome.known else None, call.f, call.argument, outcome.result, call.client)
