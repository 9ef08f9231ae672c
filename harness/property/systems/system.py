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
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, NamedTuple

from hypothesis import currently_in_test_context

from fencepost.checkers.core.decision import VALID, Evidence, decide
from fencepost.checkers.linearizability import (
    Analysis,
    Findings,
    Model,
    Operation,
    Undecided,
    evidence_of,
    linearizable,
)
from fencepost.checkers.linearizability.models import make_model
from fencepost.harness.property.examples import defer, desire, note_tested, warn_of
from fencepost.harness.property.untraced import untraced
from fencepost.histories.escaping import printable

#: The maximum number of operations in an error message.
_SHOWN = 60
#: A fault that raises one of these did not reach the system: wrong path, no process, no permission or no listener.
_NOT_REACHED = (FileNotFoundError, NotADirectoryError, PermissionError, ProcessLookupError, ConnectionRefusedError)


class Refused(Exception):
    """Raised by `invoke`: the call was refused and certainly had no effect."""


class Unclear(Exception):
    """Raised by `invoke`: the call is indeterminate. It may or may not have taken effect."""


class NotLinearizable(AssertionError):
    """The history is not linearizable, or it tests nothing. The message has the reason and the history."""


class System:
    """The adaptor for a system under test. Override `invoke`, and `start` and `stop` if needed.

    unclear: the exceptions that make a call indeterminate. The default covers broken connections and timeouts.
    faults: the functions that act on the system instead of using it, such as stopping a replica. They are invoked like
    other functions, but are not checked.
    """

    unclear: tuple[type[Exception], ...] = (OSError,)
    faults: Sequence[str] = ()

    def start(self) -> None:
        """Start the system in its initial state. Called before each plan."""

    def stop(self) -> None:
        """Stop the system. Called after each plan, even after an exception or a failed `start`."""

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        """Perform one operation for a client and return its result, which must be hashable.

        This may be a generator function. Other clients can then run at each `yield` (see `Interleaving`). In a plan of
        rounds, each call runs in its own thread.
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
        """For Hypothesis and IPython."""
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
    refused: list["Call"] = field(default_factory=list)
    refused_faults: list["Call"] = field(default_factory=list)
    refusal: str = ""
    system: str = ""
    fault_refusal: str = ""
    faults: dict[str, bool] = field(default_factory=dict)
    no_overlap: str = ""
    _has_passed: bool = field(default=False, init=False, repr=False, compare=False)

    def __bool__(self) -> bool:
        """Raise TypeError unless `assert_linearizable` has passed, because `assert exercise(...)` checks nothing."""
        if not self._has_passed:
            raise TypeError('this history was not checked; write exercise(...).assert_linearizable("MODEL")')
        return True

    @property
    def is_dead(self) -> bool:
        """Whether every call was indeterminate although no fault was injected. Then nothing was tested."""
        return bool(self.operations) and not self.disturbed and all(one.crashed for one in self.operations)

    def keep(self, system: "System", call: "Call", called: int, returned: int, outcome: "CallOutcome") -> None:
        """Record how a call ended."""
        if call.f in system.faults and not (outcome.kept and outcome.reached):
            self.refused_faults.append(call)
            self.fault_refusal = outcome.why
        elif not outcome.kept:
            self.refused.append(call)
            self.refusal = outcome.why
        elif call.f in system.faults:
            self.disturbed = self.faults[call.f] = True
        else:
            self.operations.append(operation_of(call, called, returned, outcome))
            self.unclear = outcome.why or self.unclear

    def check(self, model: str | Model, initial: Any = None) -> Analysis:
        """Check the operations against a model, or against a built-in one by name (`fencepost check --models`).

        initial: the initial value for a built-in model. Raises InputError for an unknown name.
        The verdict is `unknown` if nothing was tested. For a register, None is an ordinary value.
        """
        with untraced():
            made = _model(model, initial)
            analysis = linearizable(self.operations, made)
            if analysis.counterexamples or analysis.undecided:
                return analysis
            evidence = self._evidence(made)
            evidence.gap(*self._fault_evidence().gaps)
            undecided = [
                Undecided(None, len(self.operations), 0, 0, f"the plan, because {reason}")
                for reason in evidence.reasons
            ]
            findings = Findings([], undecided, analysis.explored, analysis.engine)
            return Analysis(decide(False, evidence), len(self.operations), findings)

    def assert_linearizable(self, model: str | Model, initial: Any = None) -> "Recording":
        """Raise NotLinearizable, with the counterexample or the reason, unless the verdict of `check` is `valid`.

        A Hypothesis example that tests nothing is left out. The test fails if all its examples are.
        """
        __tracebackhide__ = True
        with untraced():
            made = _model(model, initial)
            analysis = linearizable(self.operations, made)
            failure = analysis.explain() if analysis.counterexamples or analysis.undecided else self._untested(made)
        if failure:
            note_tested((self.system, made.name))
            raise NotLinearizable(f"{failure}\nwhat the clients saw:\n{self.words()}")
        self._note_untested()
        self._has_passed = True
        return self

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

    def _untested(self, model: Model) -> str:
        """Return why this recording tests nothing. Empty if it tests something, or if other examples still can."""
        # A plan with only reads, or without faults, is a valid test. But it does not compensate for other examples in
        # which every update or every fault was refused.
        has_updates = not all(map(model.readonly, self.operations))
        for subject, evidence, counts in (
            ((self.system, model.name), self._evidence(model), has_updates),
            ((self.system, model.name, "faults"), self._fault_evidence(), self.disturbed),
        ):
            if decide(False, evidence) != VALID:
                reason = printable("; ".join(evidence.reasons))
                if not defer(subject, reason):
                    return reason
            elif counts:
                note_tested(subject)
        return ""

    def _evidence(self, model: Model) -> Evidence:
        """Return the evidence: the operations that could have contradicted the model."""
        evidence = evidence_of(self.operations, model, [call.f for call in self.refused])
        if self.is_dead:
            why = f" ({self.unclear})" if self.unclear else ""
            evidence.gaps = [
                f"the system never answered{why}, though no fault was invoked: nothing was tested. Did it start?"
            ]
        elif self.refused and not self.operations:
            evidence.gaps = [f"nothing was tested: the system refused every call ({self.refusal})"]
        elif not evidence.gaps and (functions := self._updates_without_effect(model)):
            evidence.gap(f"nothing was tested: no {' and no '.join(functions)} succeeded, so the system never changed")
        return evidence

    def _updates_without_effect(self, model: Model) -> list[str]:
        """Return the updating functions that were called, if none of these calls is known to have taken effect."""
        returned = [one for one in self.operations if not one.crashed]
        others = [
            *(one for one in self.operations if one.crashed),
            *(Operation(0, None, call.f, call.argument) for call in self.refused),
        ]
        functions = sorted({one.f for one in others if not model.readonly(one)})
        if not functions or not all(map(model.readonly, returned)):
            return []
        # An indeterminate update took effect if the answers cannot be explained without it.
        return [] if linearizable(returned, model).counterexamples else functions

    def _fault_evidence(self) -> Evidence:
        evidence = Evidence({"plans": 1})
        if self.refused_faults and not self.disturbed:
            functions = ", ".join(sorted({call.f for call in self.refused_faults}))
            evidence.gap(f"no fault was injected: the system refused {functions} ({self.fault_refusal})")
        return evidence

    def words(self) -> str:
        """Return the operations, one on each line."""
        lines = [self._line(operation) for operation in self.operations[:_SHOWN]]
        more = len(self.operations) - len(lines)
        return "\n".join([*lines, *([f"  ... and {more} more"] if more else [])])

    def _line(self, operation: Operation) -> str:
        end = "outcome unknown" if operation.ret is None else f"to {operation.ret} {self.unit}"
        return printable(f"  client {operation.process}  {operation.call} {end}  {operation.words()}")


def _model(model: str | Model, initial: Any) -> Model:
    return make_model(model, initial) if isinstance(model, str) else model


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
