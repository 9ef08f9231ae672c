"""The state of etcd's store, and what each request does to it.

This is the sequential model against which etcd's robustness reports are checked. Each write makes the next revision
of the whole store. For each type of request, a function returns the next state and the answer that is due. `step`
accepts an operation if its real answer does not differ from that. An answer with revision 0 is an error, and a field
that is None is not compared.

The state has only the current revision. So an event of a watch, or a read of an old revision, is an operation of its
own, which fits only while the store is at that revision.
"""

from bisect import bisect_left
from collections.abc import Callable, Hashable
from dataclasses import dataclass
from typing import Any, NamedTuple

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.etcd_requests.differences import difference
from fencepost.checkers.linearizability.models.etcd_requests.messages import (
    COMPACTED,
    FUTURE,
    OLD_RANGE,
    WATCH,
    Answer,
    Condition,
    Found,
    KeyChange,
    KeyValue,
    Range,
    StepResult,
    Txn,
    TxnResult,
)
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.text.plurals import count

#: As the end of a range, it means all keys from the start on.
_NO_END = "\x00"


class Held(NamedTuple):
    """One key and its value."""

    key: str
    value: Hashable
    mod_revision: int
    version: int
    lease: int


class Store(NamedTuple):
    """The state of the store.

    held: sorted by key.
    deleted: the keys that the current revision has deleted.
    """

    revision: int = 1
    compacted: int = -1
    held: tuple[Held, ...] = ()
    leases: tuple[int, ...] = ()
    deleted: tuple[str, ...] = ()

    def __repr__(self) -> str:
        return f"revision {self.revision} with {count(len(self.held), 'key')}"

    def between(self, start: str, end: str = "") -> slice:
        """Return the places of the keys of a range. Without an end, it has one key."""
        last = None if end == _NO_END else bisect_left(self.held, (end or f"{start}\x00",))
        return slice(bisect_left(self.held, (start,)), last)

    def get(self, key: str) -> Held | None:
        return next(iter(self.held[self.between(key)]), None)

    def put(self, key: str, value: Hashable, lease: int) -> Store:
        """Return the store with the key set in the next revision."""
        before, place = self.get(key), self.between(key)
        new = Held(key, value, self.revision + 1, 1 if before is None else before.version + 1, lease)
        return self._replace(held=(*self.held[: place.start], new, *self.held[place.stop :]))

    def delete(self, key: str) -> Store:
        place = self.between(key)
        return self._replace(held=self.held[: place.start] + self.held[place.stop :], deleted=(*self.deleted, key))


@dataclass(frozen=True, slots=True)
class EtcdRequests(SequentialModel):
    """`f` is the request's type. Arguments and results are those of `messages`, or plain tuples of their fields."""

    name: str = "etcd-requests"

    def init(self) -> Hashable:
        return Store()

    def step(self, state: Any, operation: Operation) -> Step:
        if operation.f in (WATCH, OLD_RANGE):
            after, why = state, _why_not_seen(state, operation)
        elif operation.f in _ANSWERS:
            after, due = _ANSWERS[operation.f](state, operation.argument)
            why = None if operation.crashed else difference(Answer(*operation.result), due)
        else:
            return unknown_function(operation, self.name)
        return after if why is None else Inconsistent(why)

    def readonly(self, operation: Operation) -> bool:
        if operation.f != "txn":
            return operation.f in ("range", "defragment", WATCH, OLD_RANGE)
        request = Txn(*operation.argument)
        steps = (*request.on_success, *request.on_failure)
        if operation.result is not None and isinstance(body := Answer(*operation.result).body, TxnResult):
            steps = request.on_failure if body.failure else request.on_success
        return all(kind == "range" for kind, *_ in steps)

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return not operation.crashed and operation.result != Answer(None)

    def partition(self, operation: Operation) -> Hashable:
        """All keys form one part."""
        return None


def _why_not_seen(state: Store, operation: Operation) -> str | None:
    """Return why the store contradicts what a watch or a read saw of a revision, or None."""
    seen: KeyChange | Range = operation.argument
    if seen.revision != state.revision:
        return f"the store is at revision {state.revision}"
    if isinstance(seen, Range):
        return difference(Answer(None, operation.result), Answer(None, _found(state, seen)))
    if seen.is_deletion:
        return None if seen.key in state.deleted else f"revision {seen.revision} did not delete that key"
    if (held := state.get(seen.key)) is None or held.mod_revision != seen.revision:
        return f"revision {seen.revision} did not write that key"
    return None if seen.value in (None, held.value) else f"Value is {seen.value!r}, but should be {held.value!r}"


def _range(state: Store, fields: Any) -> tuple[Store, Answer]:
    request = Range(*fields)
    if request.revision in (0, state.revision):
        return state, Answer(state.revision, _found(state, request))
    if request.revision > state.revision:
        return state, Answer(0, FUTURE)
    return state, Answer(0, COMPACTED) if request.revision < state.compacted else Answer(state.revision)


def _found(state: Store, request: Range) -> Found:
    held = state.held[state.between(request.start, request.end)]
    shown = [
        KeyValue(stored.key, None if request.keys_only else stored.value, stored.mod_revision, stored.version)
        for stored in held[: request.limit or None]
    ]
    return Found(tuple(shown), len(held))


def _holds(state: Store, condition: Condition) -> bool:
    held = state.get(condition.key) or Held(condition.key, "", 0, 0, 0)
    if condition.value is not None:
        return held.value == condition.value
    return held.version == condition.version if condition.version > 0 else held.mod_revision == condition.mod_revision


def _txn(state: Store, fields: Any) -> tuple[Store, Answer]:
    request = Txn(*fields)
    if request.may_make is not None and state.revision + 1 not in request.may_make:
        return state, Answer(None)
    has_failed = not all(_holds(state, Condition(*condition)) for condition in request.conditions)
    after = unchanged = state._replace(deleted=())
    results = []
    for step in request.on_failure if has_failed else request.on_success:
        result = StepResult((), 0, 0)
        match step:
            case ("range", *options):
                result = StepResult(*_found(after, Range(*options)), 0)
            case ("delete", key) if after.get(key) is not None:
                after, result = after.delete(key), StepResult((), 0, 1)
            case ("put", key, value, lease) if not lease or lease in after.leases:
                after = after.put(key, value, lease)
        results.append(result)
    after = state if after is unchanged else after._replace(revision=state.revision + 1)
    return after, Answer(after.revision, TxnResult(has_failed, tuple(results)))


def _lease_grant(state: Store, lease: int) -> tuple[Store, Answer]:
    return state._replace(leases=tuple(sorted((*state.leases, lease)))) if lease else state, Answer(state.revision)


def _lease_revoke(state: Store, lease: int) -> tuple[Store, Answer]:
    after = state._replace(leases=tuple([held for held in state.leases if held != lease]))
    if lease and (deleted := tuple([stored.key for stored in state.held if stored.lease == lease])):
        kept = tuple([stored for stored in state.held if stored.lease != lease])
        after = after._replace(revision=state.revision + 1, held=kept, deleted=deleted)
    return after, Answer(after.revision)


def _compact(state: Store, revision: int) -> tuple[Store, Answer]:
    if revision <= state.compacted:
        return state, Answer(0, COMPACTED)
    if revision > state.revision:
        return state, Answer(0, FUTURE)
    return state._replace(compacted=revision), Answer(None)


_ANSWERS: dict[str, Callable[[Store, Any], tuple[Store, Answer]]] = {
    "range": _range,
    "txn": _txn,
    "leasegrant": _lease_grant,
    "leaserevoke": _lease_revoke,
    "defragment": lambda state, _: (state, Answer(None)),
    "compact": _compact,
}
