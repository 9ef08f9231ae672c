"""A linearizability model of a register whose version rises by one with every change, like ZooKeeper's Stat.version.

    write("a") -> 1, cas((1, "b")) -> 2, read() -> (2, "b")   valid
    write("a") -> 1, cas((0, "b")) -> False                   valid: BadVersion, because the version is 1
    write("a") -> 1, read() -> (0, "init")                    invalid: read version 0 but the version is 1

The result of a write is the new version. A write may lack it, and a read may lack its version or its value (None). Only
the known parts are checked. A read that lacks both found nothing, so the register must not hold a value. The value of
version 0 may be unknown. The first read of it then fixes that value, so such a read is not read-only.

In a history, `version` and `expected_version` are fields next to the value. An expected version of -1 matches any.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind
from fencepost.checkers.linearizability.models.reading import (
    Reader,
    command,
    hashable,
    operation_of,
    pair_of,
)
from fencepost.checkers.linearizability.models.register import ANSWERS
from fencepost.checkers.linearizability.near_linear import versions
from fencepost.checkers.linearizability.operation import Inconsistent, Operation, PartOutcome
from fencepost.histories.errors import LineError
from fencepost.histories.foreign.error_names import Meaning
from fencepost.histories.interpretation.negative_answers import error_meaning
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.text.notation import literal

#: ZooKeeper's expected version that matches every version.
ANY_VERSION = -1

READS = ("read", "sync-read")


@dataclass(frozen=True, slots=True)
class VersionedRegister(SequentialModel):
    """read and sync-read -> (version, value); write(value) -> version; cas((version, value)) -> version or False.

    The state is (version, (value,)), or (version, ()) while the value is unknown.
    """

    name: str = "versioned-register"
    version: int = 0
    value: tuple[Any, ...] = ()

    def init(self) -> Hashable:
        return self.version, self.value

    def step(self, state: Any, operation: Operation) -> Step:
        version, held = state
        if operation.f in READS:
            return state if operation.crashed else self._read(version, held, operation.result)
        if operation.f == "write":
            return self._written(version, operation.argument, operation)
        if operation.f == "cas":
            expected, value = operation.argument
            matches = expected in (ANY_VERSION, version)
            if operation.result is False:
                if not matches:
                    return state
                return Inconsistent(f"cas was refused though the register is at version {version}")
            if matches:
                return self._written(version, value, operation)
            if operation.crashed:
                return state
            return Inconsistent(f"cas from version {expected} but the register is at version {version}")
        return unknown_function(operation, self.name)

    @staticmethod
    def _read(version: int, held: tuple[Any, ...], result: tuple[int | None, Any]) -> Step:
        if result[0] not in (None, version):
            return Inconsistent(f"read version {result[0]} but the register is at version {version}")
        if result == (None, None) and held not in ((), (None,)):
            return Inconsistent(f"read nothing but version {version} of the register holds {literal(held[0])}")
        if result[1] is None:
            return version, held
        if held not in ((), (result[1],)):
            return Inconsistent(
                f"read {literal(result[1])} but version {version} of the register holds {literal(held[0])}"
            )
        return version, (result[1],)

    @staticmethod
    def _written(version: int, value: Any, operation: Operation) -> Step:
        if operation.crashed or operation.result in (None, version + 1):
            return version + 1, (value,)
        return Inconsistent(
            f"its {operation.f} made version {operation.result} but the register is at version {version}"
        )

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """Decide linearizability without a search, or return None. Not for subclasses, which may override `step`."""
        return versions.decide(operations, self.version, self.value, spend) if type(self) is VersionedRegister else None

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return not operation.crashed and (operation.f == "cas" or operation.result is not None)

    def readonly(self, operation: Operation) -> bool:
        """Failed compare-and-sets are read-only, and so are reads that cannot reveal the initial value."""
        if operation.f in READS:
            read = operation.result
            # The initial value is known, or the read has no result, has no value, or is of another version.
            return bool(self.value) or read is None or read[1] is None or read[0] not in (None, self.version)
        return operation.f == "cas" and operation.result is False


def make(initial: Any = None) -> VersionedRegister:
    """Return a register at version 0. Without `initial`, the first read of version 0 defines its value."""
    return VersionedRegister() if initial is None else VersionedRegister(value=(hashable(initial),))


def version_in(call: Call, extra: dict[str, Any], name: str) -> int | None:
    """Return the version in the field `name`, or None. Raises HistoryError if it is not an integer."""
    version = extra.get(name)
    if version is not None and (not isinstance(version, int) or isinstance(version, bool)):
        raise LineError(f"line {call.line}: {name} should be a whole number, but is {literal(version)}")
    return version


def _read(call: Call) -> Operation | None:
    if call.type == FAIL:
        return None
    return operation_of(call, None, (version_in(call, call.extra_ok, "version"), call.result))


def _write(call: Call) -> Operation | None:
    operation = command(call)
    if operation is None or call.type != OK:
        return operation
    return operation._replace(result=version_in(call, call.extra_ok, "version"))


def _cas(call: Call) -> Operation | None:
    """Keep a failed cas if it has no error or a version error. Other errors prove nothing."""
    if call.type == FAIL and call.error is not None and error_meaning(call) is not Meaning.MISMATCH:
        return None
    expected, value = version_in(call, call.extra_invoke, "expected_version"), call.argument
    if expected is None:
        expected, value = pair_of(call, "[expected version, new value], or have a separate field expected_version")
    if call.type == INFO:
        return operation_of(call, (expected, value))
    return operation_of(
        call, (expected, value), False if call.type == FAIL else version_in(call, call.extra_ok, "version")
    )


def _validate(calls: Sequence[Call]) -> None:
    """Raise HistoryError if calls have succeeded, but none has a version."""
    done = next((call for call in calls if call.type == OK), None)
    if done and all(
        call.extra_ok.get("version") is None and call.extra_invoke.get("expected_version") is None for call in calls
    ):
        raise LineError(
            f"line {done.line}: no operation has a field version; name it with --field NAME=version, or use --model "
            "cas-register. Values such as [version value] need a model of your own"
        )


KINDS = (
    ModelKind(
        "versioned-register",
        "a register that counts its versions, with compare-and-set on the version (ZooKeeper's Stat.version)",
        make,
        read=Reader(
            "versioned-register",
            {"read": _read, "sync-read": _read, "write": _write, "cas": _cas},
            fields=("version", "expected_version"),
            validate=_validate,
            # A call that failed with "not found" is checked as a read that found nothing.
            negative_answers=ANSWERS,
        ),
        initial="the value of version 0",
    ),
)
