"""A linearizability model of registers that are read and written in atomic transactions (Knossos' multi-register).

    txn([("write", "x", 1), ("read", "y", 0)]), txn([("read", "x", 1)])      valid, starting from x = 0, y = 0
    txn([("read", "x", 1), ("read", "y", 0)])                                invalid: read 1 from 'x', which holds 0

The steps of a transaction take effect in order, so a read sees an earlier write of the same transaction.
A register that was never written holds nil.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, rank, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind
from fencepost.checkers.linearizability.models.reading import Reader, hashable, operation_of
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.errors import LineError
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal

_READS, _WRITES = ("read", "r"), ("write", "w")


@dataclass(frozen=True, slots=True)
class MultiRegister(SequentialModel):
    """txn of ("read", register, result) and ("write", register, value). The state is sorted (register, value) pairs."""

    name: str = "multi-register"
    initial: tuple[tuple[Any, Any], ...] = ()

    def init(self) -> Hashable:
        return self.initial

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f != "txn":
            return unknown_function(operation, self.name)
        content = dict(state)
        for kind, register, value in operation.argument:
            if kind in _WRITES:
                content[register] = value
            elif not operation.crashed and content.get(register) != value:
                return Inconsistent(
                    f"read {literal(value)} from {literal(register)}, which holds {literal(content.get(register))}"
                )
        return tuple(sorted(content.items(), key=rank))

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return not operation.crashed and any(kind in _READS for kind, _, _ in operation.argument)

    def readonly(self, operation: Operation) -> bool:
        return operation.f == "txn" and all(kind in _READS for kind, _, _ in operation.argument)


def make(initial: Any = None) -> MultiRegister:
    if initial is not None and not isinstance(initial, dict):
        raise ValueError(
            f"multi-register starts with a map of its registers to their values, not with {literal(initial)}"
        )
    return MultiRegister(initial=tuple(hashable(initial or {}).items()))


def _txn(call: Call) -> Operation | None:
    if call.type == FAIL:
        return None
    # Only a successful completion has the values that were read.
    steps = call.result if call.type == OK else call.argument
    if not isinstance(steps, list | tuple):
        raise LineError(f"line {call.line}: the value of txn should be a list of steps, but is {literal(steps)}")
    for step in steps:
        if not isinstance(step, list | tuple) or len(step) != 3 or step[0] not in _READS + _WRITES:
            raise LineError(
                f"line {call.line}: a step of txn should be [read or write, register, value], but is {literal(step)}"
            )
    return operation_of(call, steps)


#: With `is_register`, `--option negative_answers=ignore` drops the reads of nil, which Knossos does not check.
_READ = Reader("multi-register", {"txn": _txn}, negative_answers=NegativeAnswers(is_register=True))

KINDS = (
    ModelKind(
        "multi-register",
        "several registers read and written in atomic transactions (as in Knossos)",
        make,
        read=_READ,
        initial="a map of registers to values",
        make_whole=make,
    ),
)
