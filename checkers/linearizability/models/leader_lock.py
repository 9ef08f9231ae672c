"""A linearizability model of a lock with fencing tokens. Each acquire returns a greater one; older ones are rejected.

    acquire() -> 1, check(1) -> True, acquire() -> 2, check(1) -> False, check(2) -> True      valid
    acquire() -> 1, acquire() -> 2, check(1) -> True        invalid: token 1 was accepted though the newest is 2
    acquire() -> 2, acquire() -> 1                          invalid: token 1 is not greater than 2

An acquire may succeed while another client still believes that it holds the lock, because a lease or session can
expire. Fencing promises only that one token is accepted: the newest, until it is released. A crashed acquire may have
created an unknown token. A later check or release can reveal it:
    acquire() crashed, check(2) -> True, check(3) -> True       invalid: token 3 was accepted though the newest is 2
"""

from collections.abc import Hashable
from dataclasses import dataclass
from itertools import count
from typing import Any

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, whole_number
from fencepost.checkers.linearizability.models.reading import Reader, exchange, operation_of, query
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.errors import LineError
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class LeaderLock(SequentialModel):
    """acquire() -> token, check(token) -> whether it is accepted, release(token).

    The state is (newest, accepted, rejected). After a crashed acquire the newest token is unknown. Then `accepted` is
    None, `newest` is a lower bound, and `rejected` has the greater tokens that are ruled out. Otherwise it is ().
    """

    name: str = "leader-lock"
    initial: int = 0

    def init(self) -> Hashable:
        """The lock starts free. All tokens must be greater than `initial`."""
        return self.initial, False, ()

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f not in ("acquire", "check", "release"):
            return unknown_function(operation, self.name)
        newest, accepted, rejected = state
        if operation.f == "acquire":
            least = newest
            if accepted is None:
                # The unknown token is at least the first one that is not ruled out. The new one must exceed that.
                least = next(token for token in count(newest + 1) if token not in rejected)
            if operation.crashed:
                return least, None, ()
            if operation.result > least:
                return operation.result, True, ()
            return Inconsistent(f"token {operation.result} is not greater than {least}")
        return self._use(state, operation)

    def _use(self, state: Any, operation: Operation) -> Step:
        """Apply a check or a release. If the newest token is unknown, a token that is used successfully must be it."""
        newest, accepted, rejected = state
        token = operation.argument
        is_newest_unknown = accepted is None
        may_hold = (token > newest and token not in rejected) if is_newest_unknown else (accepted and token == newest)
        if operation.f == "check":
            if operation.crashed or (not may_hold and operation.result is False):
                return state
            if may_hold and operation.result is True:
                return token, True, ()
            if may_hold and is_newest_unknown:  # it was rejected, so the unknown token is another one
                return newest, None, tuple(sorted((*rejected, token)))
            verb = "accepted" if operation.result else "rejected"
            return Inconsistent(f"token {token} was {verb} though {self._newest(state)}")
        if may_hold:
            return token, False, ()
        if operation.crashed:
            return state
        return Inconsistent(f"token {token} was released though {self._newest(state)}")

    @staticmethod
    def _newest(state: Any) -> str:
        newest, accepted, _ = state
        if accepted is None:
            return f"the newest is an unknown token after {newest}"
        return f"the newest is {newest}" + ("" if accepted else ", which is not held")


def make(initial: Any = None) -> LeaderLock:
    return LeaderLock(initial=whole_number("leader-lock", initial, 0))


def _token(call: Call, token: Any) -> Any:
    if not isinstance(token, int) or isinstance(token, bool):
        what = "give a token, a whole number, but gives"
        if call.f != "acquire":
            what = "name a token, a whole number, but has"
        raise LineError(f"line {call.line}: {call.f} should {what} {literal(token)}")
    return token


def _acquire(call: Call) -> Operation | None:
    if call.type == OK:
        _token(call, call.result)
    return query(call)


def _check(call: Call) -> Operation | None:
    _token(call, call.argument)
    if call.type == OK and not isinstance(call.result, bool):
        raise LineError(f"line {call.line}: check should give true or false, but gives {literal(call.result)}")
    return exchange(call)


def _release(call: Call) -> Operation | None:
    return None if call.type == FAIL else operation_of(call, _token(call, call.argument))


KINDS = (
    ModelKind(
        "leader-lock",
        "a leader's lock with fencing tokens: acquire -> token, check(token) -> true or false, release(token)",
        make,
        read=Reader(
            "leader-lock", {"acquire": _acquire, "check": _check, "release": _release}, answers={"acquire": {}}
        ),
        initial="a lower bound for tokens",
    ),
)
