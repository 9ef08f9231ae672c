"""Linearizability models of a mutex and a reentrant lock.

The mutex has no owner, as in Knossos:
    acquire(), release(), acquire()                     valid
    acquire(), acquire()                                invalid: acquired though it is held

The argument of the reentrant lock is the owner:
    acquire("p"), acquire("p"), release("p"), release("p"), acquire("q")       valid
    acquire("p"), acquire("p"), release("p"), acquire("q")                     invalid: 'p' still holds it once

`add_gaps` turns a valid verdict into UNKNOWN if it depends on whether the calls' values name owners or locks.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.effects import NEVER_POSSIBLE, REFUSED, SAME, Effect, EffectModel
from fencepost.checkers.linearizability.models.kind import ModelKind, no_initial
from fencepost.checkers.linearizability.models.lock_values import (
    OWNER,
    add_gaps_of_owners,
    add_gaps_of_values,
    owner_of,
)
from fencepost.checkers.linearizability.models.reading import Reader, operation_of
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.pairing import FAIL, Call
from fencepost.histories.text.notation import literal


@dataclass(frozen=True, slots=True)
class Mutex(EffectModel):
    """A lock with acquire and release. The state is whether it is held."""

    name: str = "mutex"

    def init(self) -> Hashable:
        return False

    def effect(self, f: str, argument: Any, result: Any, crashed: bool) -> Effect:
        """Return (the state that it needs, the state after it, the outcome in the wrong state).

        There it is illegal (REFUSED), unless it has crashed and so may have changed nothing (SAME).
        """
        if f not in ("acquire", "release"):
            return NEVER_POSSIBLE
        is_taken = f == "acquire"
        return not is_taken, is_taken, SAME if crashed else REFUSED

    def refusal(self, state: Any, operation: Operation) -> str:
        if operation.f not in ("acquire", "release"):
            return unknown_function(operation, self.name).reason
        return "acquired though it is held" if operation.f == "acquire" else "released though it is free"


@dataclass(frozen=True, slots=True)
class ReentrantLock(SequentialModel):
    """A lock with acquire(owner) and release(owner). The state is (owner, hold count), or None if it is free."""

    name: str = "reentrant-lock"

    def step(self, state: Any, operation: Operation) -> Step:
        """A crashed operation that finds the lock held by another owner changes nothing."""
        who = operation.argument
        owner, times = state or (who, 0)
        if operation.f == "acquire":
            if owner == who:
                return owner, times + 1
            held = "once" if times == 1 else f"{times} times"
            if operation.crashed:
                return state
            return Inconsistent(f"{literal(who)} acquired it though {literal(owner)} holds it, {held}")
        if operation.f == "release":
            if owner == who and times > 0:
                return (owner, times - 1) if times > 1 else None
            holder = f"{literal(owner)} holds it" if times else "it is free"
            return state if operation.crashed else Inconsistent(f"{literal(who)} released it though {holder}")
        return unknown_function(operation, self.name)


MUTEX = Mutex()


def make_mutex(initial: Any = None) -> Mutex:
    no_initial("mutex", initial)
    return MUTEX


def make_reentrant_lock(initial: Any = None) -> ReentrantLock:
    no_initial("reentrant-lock", initial)
    return ReentrantLock()


def _anonymous(call: Call) -> Operation | None:
    return None if call.type == FAIL else operation_of(call)


def _owned(call: Call) -> Operation | None:
    """Convert a call. The owner is its field `owner`, or else its value, or else its process."""
    return None if call.type == FAIL else operation_of(call, owner_of(call))


KINDS = (
    ModelKind(
        "mutex",
        "a lock without an owner: acquire, release (as in Knossos)",
        make_mutex,
        read=Reader("mutex", {"acquire": _anonymous, "release": _anonymous}, add_gaps=add_gaps_of_values),
    ),
    ModelKind(
        "reentrant-lock",
        "a lock that its holder may acquire again and must release as often",
        make_reentrant_lock,
        read=Reader(
            "reentrant-lock", {"acquire": _owned, "release": _owned}, fields=(OWNER,), add_gaps=add_gaps_of_owners
        ),
    ),
)
