"""A linearizability model of one ZooKeeper znode, with versions and ephemeral ownership.

    create(("a", None)), set((0, "b")) -> 1, get() -> ("b", 1)    valid
    create(("a", None)), create(("b", None)) -> "NodeExists"      valid: the error is the result
    create(("a", 7)), close(7), get() -> "NoNode"                 valid: the znode was ephemeral in session 7
    create(("a", None)), delete(1)                                invalid: delete succeeded at version 0

create takes (value, owning session or None), set takes (expected version, value), and delete takes an expected version.
The versions -1 and None match any version. A znode that is created again starts at version 0. Only the errors
NodeExists, NoNode and BadVersion are evidence. An operation that failed with another error is dropped.
"""

from dataclasses import dataclass
from typing import Any

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, no_initial
from fencepost.checkers.linearizability.models.reading import Reader, operation_of, refused_as
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal

NODE_EXISTS, NO_NODE, BAD_VERSION = "NodeExists", "NoNode", "BadVersion"
REFUSALS = (NODE_EXISTS, NO_NODE, BAD_VERSION)

_ABSENT = "the znode does not exist"


@dataclass(frozen=True, slots=True)
class Znode(SequentialModel):
    """create, set -> version, delete, get -> (value, version), close(session).

    The state is (value, version, owning session or None), or None if the znode does not exist.
    """

    name: str = "znode"

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f == "close":
            return None if state is not None and state[2] == operation.argument else state
        if operation.f not in ("create", "set", "delete", "get"):
            return unknown_function(operation, self.name)
        refusal, after = self._answer(state, operation)
        if operation.crashed:
            return state if refusal else after
        error = operation.result if operation.result in REFUSALS else ""
        if error != refusal:
            said = f"was refused with {error}" if error else "succeeded"
            return Inconsistent(f"{operation.f} {said} but {self._holds(state)}")
        if operation.f == "set" and not refusal and operation.result not in (None, after[1]):
            return Inconsistent(f"set made version {operation.result} but {self._holds(state)}")
        if operation.f == "get" and not refusal and operation.result != state[:2]:
            return Inconsistent(f"got {literal(operation.result)} but {self._holds(state)}")
        return after

    @staticmethod
    def _answer(state: Any, operation: Operation) -> tuple[str, Any]:
        """Return (the expected error or "", the next state)."""
        if operation.f == "create":
            if state is not None:
                return NODE_EXISTS, state
            value, owner = operation.argument
            return "", (value, 0, owner)
        if state is None:
            return NO_NODE, state
        if operation.f == "get":
            return "", state
        expected = operation.argument[0] if operation.f == "set" else operation.argument
        value, version, owner = state
        if expected not in (None, -1, version):
            return BAD_VERSION, state
        return "", ((operation.argument[1], version + 1, owner) if operation.f == "set" else None)

    @staticmethod
    def _holds(state: Any) -> str:
        if state is None:
            return _ABSENT
        value, version, owner = state
        owned = "" if owner is None else f", owned by session {literal(owner)}"
        return f"the znode holds {literal(value)} at version {version}{owned}"

    def tells(self, operation: Operation) -> bool:
        """Closing a session is always legal, so it tests nothing."""
        return operation.f != "close" and not operation.crashed

    def readonly(self, operation: Operation) -> bool:
        return operation.f == "get" or operation.result in REFUSALS


def make(initial: Any = None) -> Znode:
    no_initial("znode", initial)
    return Znode()


def _answered(call: Call, argument: Any, result: Any) -> Operation | None:
    """Convert a call. One of `REFUSALS` becomes its result, and any other failure drops it."""
    for refusal in REFUSALS:
        if refused_as(call, refusal.lower()):
            return operation_of(call, argument, refusal)
    return None if call.type == FAIL else operation_of(call, argument, result)


def _create(call: Call) -> Operation | None:
    """Read a create. If the field `ephemeral` is true, the owner is the field `session`, or else the process."""
    owner = call.extra_invoke.get("session", call.process) if call.extra_invoke.get("ephemeral") else None
    return _answered(call, (call.argument, owner), None)


def _set(call: Call) -> Operation | None:
    return _answered(call, (call.extra_invoke.get("expected_version"), call.argument), call.extra_ok.get("version"))


def _delete(call: Call) -> Operation | None:
    return _answered(call, call.extra_invoke.get("expected_version"), None)


def _get(call: Call) -> Operation | None:
    """Read a get. A completion with neither a value nor a version means that the znode does not exist."""
    version = call.extra_ok.get("version")
    absent = call.type == OK and call.result is None and version is None
    return _answered(call, None, NO_NODE if absent else (call.result, version))


def _close(call: Call) -> Operation | None:
    return (
        None
        if call.type == FAIL
        else operation_of(
            call, call.extra_invoke.get("session", call.process if call.argument is None else call.argument)
        )
    )


KINDS = (
    ModelKind(
        "znode",
        "a ZooKeeper znode: create, versioned set and delete, get, and close of its session",
        make,
        read=Reader(
            "znode",
            {"create": _create, "set": _set, "delete": _delete, "get": _get, "close": _close},
            fields=("version", "expected_version", "session", "ephemeral"),
            # A set's completion may repeat its value, but must not contradict it.
            repeating=("set",),
            # A get, set or delete that failed with "not found" is checked as a get that found no znode.
            negative_answers=NegativeAnswers({"get": None}, {"set": "get", "delete": "get"}),
        ),
    ),
)
