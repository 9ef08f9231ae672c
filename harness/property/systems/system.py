"""A system of the user's own: the adaptor, what a plan for its clients is, and what is recorded of them.

    class Store(System):
        def start(self): self.store = ReplicatedStore()
        def stop(self): self.store.close()
        def invoke(self, client, f, argument): return getattr(self.store, f)(argument)

    exercise(Store(), [[Call(0, "put", ("x", "1"))], [Call(0, "put", ("x", "2")), Call(1, "get", "x")]])

What a call that raises means: `Refused` - it certainly had no effect, and is left out of the history; `Unclear`, or
what `System.unclear` declares - nobody knows, and the history has it as one of unknown outcome; anything else is a
mistake, of the adaptor or of the system, and is raised.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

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
from fencepost.checkers.linearizability.models import Register, make_model
from fencepost.harness.property.examples import defer, note_tested
from fencepost.harness.property.untraced import untraced
from fencepost.histories.escaping import printable

#: So many operations are shown.
_SHOWN = 60
#: A fault that raises one of these has not reached the system: a wrong path, no such process, no right, no listener.
_NOT_REACHED = (FileNotFoundError, NotADirectoryError, PermissionError, ProcessLookupError, ConnectionRefusedError)


class Refused(Exception):
    """Raised by `invoke`: the call was refused and certainly had no effect."""


class Unclear(Exception):
    """Raised by `invoke`: nobody knows whether the call took effect."""


class NotLinearizable(AssertionError):
    """What a system answered cannot be explained, or it tests nothing; the message has the counterexample or the
    reason, and what the clients saw."""


class System:
    """The adaptor: a system that clients drive. Override `invoke`, and what else is needed.

    unclear: exceptions that leave it open whether the call took effect. A broken connection and a time-out do.
    faults: functions that are done to the system and are no operations of it (to stop a replica, to replicate); they
        are invoked like any other and are not judged.
    """

    unclear: tuple[type[Exception], ...] = (OSError,)
    faults: Sequence[str] = ()

    def start(self) -> None:
        """Bring the system up, empty. Called before each plan."""

    def stop(self) -> None:
        """Take it down. Called after each plan, also when something was raised or `start` itself failed."""

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        """Do one operation for a client and return its result, which must be hashable.

        It may be a generator function: each `yield` is then a place where other clients may go on (see
        `Interleaving`). Otherwise, in a plan of rounds, it is called from a thread for each call of a round.
        """
        raise NotImplementedError


class Call(NamedTuple):
    """One call of a plan: a client's number, the function, and its argument (hashable)."""

    client: int
    f: str
    argument: Any = None

    def __repr__(self) -> str:
        """As one would write it."""
        argument = "" if self.argument is None else f", {self.argument!r}"
        return f"Call({self.client}, {self.f!r}{argument})"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """For Hypothesis and IPython."""
        printer.text(repr(self))


@dataclass(slots=True)
class Recording:
    """What the clients saw.

    operations: in the order of their calls. unit: of their times, which count from the beginning of the plan.
    disturbed: whether a fault was invoked, and not refused.
    unclear: the last reason why the outcome of a call is unknown.
    refused, refused_faults: the calls that raised `Refused`. refusal: the last reason. system: the name of its class.
    fault_refusal: the last reason why a fault was not injected.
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

    @property
    def is_dead(self) -> bool:
        """Whether the system answered nothing though no fault was invoked: then nothing was tested."""
        return bool(self.operations) and not self.disturbed and all(one.crashed for one in self.operations)

    def keep(self, system: "System", call: "Call", called: int, returned: int, outcome: "Outcome") -> None:
        """Record how a call ended."""
        if call.f in system.faults and not (outcome.kept and outcome.reached):
            self.refused_faults.append(call)
            self.fault_refusal = outcome.why
        elif not outcome.kept:
            self.refused.append(call)
            self.refusal = outcome.why
        elif call.f in system.faults:
            self.disturbed = True
        else:
            self.operations.append(operation_of(call, called, returned, outcome))
            self.unclear = outcome.why or self.unclear

    def check(self, model: str | Model, initial: Any = None) -> Analysis:
        """Check the operations against a model, or one of Fencepost's by its name (`fencepost check --models`).

        initial: the object's first content, for a model that is named. Raises InputError for a name that none has.
        The verdict is `unknown` if nothing was tested. To a register, None is a value like any other.
        """
        with untraced():
            made = _model(model, initial)
            analysis = linearizable(self.operations, made)
            if analysis.deaths or analysis.undecided:
                return analysis
            evidence = self._evidence(made)
            evidence.gap(*self._fault_evidence().gaps)
            undecided = [Undecided(None, len(self.operations), 0, 0, f"the plan, because {reason}")
                         for reason in evidence.reasons]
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
            failure = analysis.explain() if analysis.deaths or analysis.undecided else self._untested(made)
        if failure:
            note_tested((self.system, made.name))
            raise NotLinearizable(f"{failure}\nwhat the clients saw:\n{self.words()}")
        return self

    def _untested(self, model: Model) -> str:
        """Why this recording tests nothing; empty if it does, or if other examples of the test may."""
        # Reads alone, or a plan without faults, are a test by themselves. They do not make up for other examples, in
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
        """What could have contradicted the model."""
        evidence = evidence_of(self.operations, model, [call.f for call in self.refused])
        if self.is_dead:
            why = f" ({self.unclear})" if self.unclear else ""
            evidence.gaps = [f"the system never answered{why}, though no fault was invoked: nothing was tested. "
                             "Did it start?"]
        elif self.refused and not self.operations:
            evidence.gaps = [f"nothing was tested: the system refused every call ({self.refusal})"]
        elif not evidence.gaps and (functions := self._updates_without_effect(model)):
            evidence.gap(f"nothing was tested: no {' and no '.join(functions)} succeeded, so the system never changed")
        return evidence

    def _updates_without_effect(self, model: Model) -> list[str]:
        """The functions that were called to change the object, if no call is known to have done so."""
        returned = [one for one in self.operations if not one.crashed]
        others = [*(one for one in self.operations if one.crashed),
                  *(Operation(0, None, call.f, call.argument) for call in self.refused)]
        functions = sorted({one.f for one in others if not model.readonly(one)})
        if not functions or not all(map(model.readonly, returned)):
            return []
        # An indeterminate update took effect if the answers cannot be explained without it.
        return [] if linearizable(returned, model).deaths else functions

    def _fault_evidence(self) -> Evidence:
        evidence = Evidence({"plans": 1})
        if self.refused_faults and not self.disturbed:
            functions = ", ".join(sorted({call.f for call in self.refused_faults}))
            evidence.gap(f"no fault was injected: the system refused {functions} ({self.fault_refusal})")
        return evidence

    def words(self) -> str:
        """The operations, one a line."""
        lines = [self._line(operation) for operation in self.operations[:_SHOWN]]
        more = len(self.operations) - len(lines)
        return "\n".join([*lines, *([f"  ... and {more} more"] if more else [])])

    def _line(self, operation: Operation) -> str:
        end = "outcome unknown" if operation.ret is None else f"to {operation.ret} {self.unit}"
        return printable(f"  client {operation.process}  {operation.call} {end}  {operation.words()}")


def _model(model: str | Model, initial: Any) -> Model:
    """In a history file a read of nil may be a missing answer. Here it is what `invoke` returned, so it is checked."""
    made = make_model(model, initial) if isinstance(model, str) else model
    return replace(made, nil_reads="literal") if isinstance(made, Register) else made


class Outcome(NamedTuple):
    """How a call ended. known: whether anybody knows what it did. kept: whether the history has it. why: it is unknown,
    or was refused. reached: False if the error shows that a fault cannot have been injected.
    """

    known: bool
    kept: bool
    result: Any = None
    why: str = ""
    reached: bool = True


def outcome_of(system: System, error: Exception) -> Outcome:
    """What it means that a call raised this. Raises it again if that is a mistake."""
    if isinstance(error, Refused):
        return Outcome(True, False, why=str(error) or type(error).__name__)
    if isinstance(error, (Unclear, *system.unclear)):
        return Outcome(False, True, why=str(error) or type(error).__name__, reached=not isinstance(error, _NOT_REACHED))
    raise error


def operation_of(call: Call, called: int, returned: int, outcome: Outcome) -> Operation:
    """What the history has of a call."""
    return Operation(
        called, returned if outcome.known else None, call.f, call.argument, outcome.result, call.client)
