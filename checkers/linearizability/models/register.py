"""Registers with read, write and compare-and-set, in the variants of Knossos and of Porcupine.

    write(1), read() -> 1, cas((1, 2)), read() -> 2          valid
    write(1), read() -> 2                                    invalid: read 2 but the register holds 1

Both start as nil by default. They differ in two ways:
- In Knossos, a read of nil means that the client got no value. In Porcupine's etcd model, nil is a value.
- Knossos drops a failed compare-and-set. In Porcupine it proves that the register held another value, unless its
  error names another cause, such as a timeout.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from typing import Any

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
    hashable,
    operation_of,
    pair_of,
    query,
    refused_as,
)
from fencepost.checkers.linearizability.near_linear import zones
from fencepost.checkers.linearizability.operation import Operation, PartOutcome
from fencepost.histories.pairing import FAIL, INFO, Call


@dataclass(frozen=True, slots=True)
class Register(EffectModel):
    """A register with read, write and, if `cas`, a compare-and-set of (expected, new) that returns False if it fails.

    nil_reads: "any" if a read of None matches every value, as in Knossos; "literal" if None is a value.
    """

    name: str = "register"
    initial: Any = None
    cas: bool = False
    nil_reads: str = "any"

    def init(self) -> Hashable:
        return self.initial  # type: ignore[no-any-return]

    def effect(self, f: str, argument: Any, result: Any, crashed: bool) -> Effect:
        if f == "write":
            return None, argument, argument
        if f == "read":
            if crashed or (result is None and self.nil_reads == "any"):
                return ALWAYS_SAME
            return result, SAME, REFUSED
        if f == "cas" and self.cas:
            expected, new = argument
            if result is False:  # a definite failure (Porcupine's etcd): the register held another value
                return expected, REFUSED, SAME
            return expected, new, SAME if crashed else REFUSED
        return NEVER_POSSIBLE

    def refusal(self, state: Any, operation: Operation) -> str:
        if operation.f == "read":
            return f"read {operation.result!r} but the register holds {state!r}"
        if operation.f != "cas" or not self.cas:
            return unknown_function(operation, self.name).reason
        if operation.result is False:
            return f"cas failed though the register holds {state!r}"
        return f"cas from {operation.argument[0]!r} but the register holds {state!r}"

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """Skip subclasses, because they may override `step`."""
        if type(self) is not Register:
            return None
        return zones.decide(operations, self.initial, self.nil_reads == "any", spend)

    def tells(self, operation: Operation) -> bool:
        return (
            operation.f != "write"
            and not operation.crashed
            and (operation.f == "cas" or operation.result is not None or self.nil_reads != "any")
        )


REGISTER = Register()
CAS_REGISTER = Register("cas-register", cas=True)
ETCD = Register("etcd", cas=True, nil_reads="literal")


def make_register(initial: Any = None) -> Register:
    return Register(initial=hashable(initial))


def make_cas_register(initial: Any = None) -> Register:
    return Register("cas-register", hashable(initial), cas=True)


def make_etcd(initial: Any = None) -> Register:
    return Register("etcd", hashable(initial), cas=True, nil_reads="literal")


def _cas(call: Call) -> Operation | None:
    if call.type == FAIL:
        return None
    return operation_of(call, pair_of(call, "[expected, new]"))


#: Errors that mean "the comparison failed", as lower-case letters: from etcd, from Maelstrom, and generic ones.
_UNEQUAL = ("didnotsucceed", "preconditionfailed", "comparefailed", "casfailed", "mismatch", "notequal")


def _refusable_cas(call: Call) -> Operation | None:
    """Keep a failed cas if it has no error or a comparison error. Other errors, such as a timeout, prove nothing."""
    if call.type == FAIL and call.error is not None and not refused_as(call, *_UNEQUAL):
        return None
    return operation_of(call, pair_of(call, "[expected, new]"), None if call.type == INFO else call.type != FAIL)


KINDS = (
    ModelKind(
        "register",
        "a register with read and write; a read of nil matches anything (as in Knossos)",
        make_register,
        Reader("register", {"read": query, "write": command}),
        "its value",
    ),
    ModelKind(
        "cas-register",
        "a register with compare-and-set; a read of nil matches anything, failed operations are "
        "dropped (as in Knossos)",
        make_cas_register,
        Reader("cas-register", {"read": query, "write": command, "cas": _cas}),
        "its value",
    ),
    ModelKind(
        "etcd",
        "a register with compare-and-set; nil is a value, a failed compare-and-set saw another value (as in Porcupine)",
        make_etcd,
        Reader("etcd", {"read": query, "write": command, "cas": _refusable_cas}),
        "its value",
    ),
)
