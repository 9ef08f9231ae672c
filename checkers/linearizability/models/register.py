"""Linearizability models of a register with read, write and compare-and-set, as in Knossos and in Porcupine.

    write(1), read() -> 1, cas((1, 2)), read() -> 2          valid
    write(1), read() -> 2                                    invalid: read 2 but the register holds 1

A register starts as nil by default, and nil is a value. A compare-and-set that failed with a comparison error proves
that the register held another value. The variants differ if it failed without an error: `cas-register` drops it, as
Knossos does, and `etcd` takes it for a failed comparison, as Porcupine does.

The checker seeks an order of the operations in which each is legal. `KINDS` registers the models for `--model`. A
`Reader` converts each recorded call to an operation, or to None if the call proves nothing.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, ClassVar

from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.models.base import unknown_function
from fencepost.checkers.linearizability.models.effects import (
    ALWAYS_SAME,
    NEVER_POSSIBLE,
    REFUSED,
    SAME,
    Effect,
    EffectModel,
)
from fencepost.checkers.linearizability.models.kind import ModelKind
from fencepost.checkers.linearizability.models.reading import (
    Reader,
    command,
    exchange,
    hashable,
    operation_of,
    pair_of,
    query,
)
from fencepost.checkers.linearizability.near_linear import zones
from fencepost.checkers.linearizability.operation import Operation, PartOutcome
from fencepost.histories.foreign.error_names import Meaning
from fencepost.histories.foreign.names import ResultMeaning
from fencepost.histories.interpretation.negative_answers import NegativeAnswers, error_meaning
from fencepost.histories.pairing import FAIL, Call
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class Register(EffectModel):
    """A register with read, write and, if `cas`, cas((expected, new)), which returns False if it fails."""

    name: str = "register"
    initial: Any = None
    cas: bool = False
    has_small_states: ClassVar[bool] = True

    def init(self) -> Hashable:
        return self.initial  # type: ignore[no-any-return]

    def effect(self, f: str, argument: Any, result: Any, crashed: bool) -> Effect:
        """Return (a value, the outcome if the register holds it, the outcome if it holds any other).

        An outcome is the next value, SAME for no change, or REFUSED if the operation is illegal there. A crashed
        operation never returned, so no state contradicts it.
        """
        if f == "write":
            return None, argument, argument
        if f == "read":
            return ALWAYS_SAME if crashed else (result, SAME, REFUSED)
        if f == "get-and-write":  # a write that has returned the previous value
            return result, argument, REFUSED
        if f == "cas" and self.cas:
            expected, new = argument
            if result is False:  # the comparison failed: the register held another value
                return expected, REFUSED, SAME
            return expected, new, SAME if crashed else REFUSED
        return NEVER_POSSIBLE

    def refusal(self, state: Any, operation: Operation) -> str:
        if operation.f in ("read", "get-and-write"):
            return f"read {literal(operation.result)} but the register holds {literal(state)}"
        if operation.f != "cas" or not self.cas:
            return unknown_function(operation, self.name).reason
        if operation.result is False:
            return f"cas failed though the register holds {literal(state)}"
        return f"cas from {literal(operation.argument[0])} but the register holds {literal(state)}"

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """Decide linearizability without a search, or return None. Not for subclasses, which may override `step`."""
        if type(self) is not Register:
            return None
        return zones.decide(operations, self.initial, spend)

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return operation.f != "write" and operation.ret is not None


REGISTER = Register()
CAS_REGISTER = Register("cas-register", cas=True)
ETCD = Register("etcd", cas=True)


def make_register(initial: Any = None) -> Register:
    return Register(initial=hashable(initial))


def make_cas_register(initial: Any = None) -> Register:
    return Register("cas-register", hashable(initial), cas=True)


def make_etcd(initial: Any = None) -> Register:
    return Register("etcd", hashable(initial), cas=True)


def _cas(call: Call) -> Operation | None:
    """Keep a failed cas only if it has a comparison error. Other errors, such as a timeout, prove nothing."""
    if call.type != FAIL:
        return operation_of(call, pair_of(call, "[expected, new]"))
    return _refused_cas(call) if error_meaning(call) is Meaning.MISMATCH else None


def _etcd_cas(call: Call) -> Operation | None:
    """Keep a failed cas if it has no error or a comparison error."""
    if call.type != FAIL:
        return operation_of(call, pair_of(call, "[expected, new]"), True)
    return _refused_cas(call) if call.error is None else _cas(call)


def _refused_cas(call: Call) -> Operation:
    return operation_of(call, pair_of(call, "[expected, new]"), False)


#: An error such as "not found" is an answer: the read, write or cas that got it counts as a read of nil.
ANSWERS = NegativeAnswers({"read": None, "sync-read": None}, {"write": "read", "cas": "read"}, is_register=True)
_reader = partial(
    Reader,
    answers={"write": {ResultMeaning.PREVIOUS: "get-and-write"}},
    answering={"get-and-write": exchange},
)

KINDS = (
    ModelKind(
        "register",
        "a register with read and write",
        make_register,
        read=_reader("register", {"read": query, "write": command}, negative_answers=ANSWERS),
        initial="its value",
    ),
    ModelKind(
        "cas-register",
        "a register with compare-and-set; a failure without an error proves nothing (as in Knossos)",
        make_cas_register,
        read=_reader("cas-register", {"read": query, "write": command, "cas": _cas}, negative_answers=ANSWERS),
        initial="its value",
    ),
    ModelKind(
        "etcd",
        "a register with compare-and-set; one that failed without an error saw another value (as in Porcupine)",
        make_etcd,
        read=_reader(
            "etcd",
            {"read": query, "write": command, "cas": _etcd_cas},
            # Here a read of nil is always checked, even with `--option negative_answers=ignore`.
            negative_answers=replace(ANSWERS, is_register=False),
        ),
        initial="its value",
    ),
)
