"""Enforces the contract of a user's model, on which the search's cache of transitions relies.

- The search gives the model one operation for a whole class, as a *view*. If the model reads the view's process, key
  or times, that field *joins* the key of the classes, and the search starts again.
- `step` must not change its state in place, or reject with (False, state) (see `state_checks`).
- It may return or raise `Inconsistent`. Nothing else rejects an operation (see `false_states`).
- A linearization counts only after it was replayed with the history's own operations, and without the cache.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.false_states import FalseStates, not_a_state, refused_values, undeclared_state
from fencepost.checkers.linearizability.operation import (
    HAS_BUILT_REJECTION,
    Inconsistent,
    Model,
    ModelError,
    Operation,
    outcome_of,
)
from fencepost.checkers.linearizability.state_checks import FlaggedStates, flag_of, immutable_types, snapshot

#: The fields that are not in the key of a class at first. Each has the bit of its position.
_BITS = {name: 1 << Operation._fields.index(name) for name in ("call", "ret", "process", "key")}
_ALL, _TIMES = sum(_BITS.values()), _BITS["call"] | _BITS["ret"]
#: The methods whose results the search caches.
_CACHED = ("step", "readonly", "overwrites", "partition")
#: So many operations are replayed between two checks of the limits.
_REPLAY_SLICE = 256
_IMMUTABLE = "such as a tuple, a frozenset or a frozen dataclass"


def is_users(model: object) -> bool:
    """Return whether the search would call code that is not Fencepost's own."""
    if type(model).__module__.startswith("fencepost."):
        return hasattr(model, "choice") and is_users(model.choice)
    methods = [getattr(model, name) for name in _CACHED if hasattr(model, name)]
    is_inherited = all(str(getattr(method, "__module__", "")).startswith("fencepost.") for method in methods)
    return not is_inherited or hasattr(model, "choice")


class _FieldRead(BaseException):
    """Ends a search whose classes are too wide. A model's `except Exception` does not catch it."""


class Contract:
    """One check with a user's model.

    file_time: converts the operations' times to those that the model should see, if they differ.
    model: the model to call. Once it has read a time, this is a wrapper that applies `file_time`.
    joined: a bit for each further field of `Operation` that is in the key of the classes.
    view_types: the classes of the views of returned and of crashed operations.
    immutable_types: states that consist of these, tuples and frozensets cannot be changed in place.
    refused_values: those of None and False that `step` must not return.

    Raises ModelError if the initial state is not hashable.
    """

    def __init__(
        self, model: Model, operations: Sequence[Operation], file_time: Callable[[int], Any] | None = None
    ) -> None:
        self.model, self._file_time = model, file_time
        self.joined = 0
        self._require_hashable(initial := model.init(), "init")
        self.immutable_types = immutable_types(initial)
        self.refused_values = refused_values(model)
        self._flagged = FlaggedStates(model, operations)
        self._false_states = FalseStates(operations)
        self._catches = False
        self._is_watching = False
        self.view_types = _view_types(self._read, self.view)

    def run[T](self, search: Callable[[], T]) -> T:
        """Return the result of a search in which the model has read only fields that are in the key of the classes."""
        self._is_watching = True
        try:
            while True:
                joined = self.joined
                try:
                    result = search()
                except Inconsistent:  # only a model that raises it pays for catching it
                    if self._catches:
                        raise
                    self.model, self._catches = _Catching(self.model), True
                except _FieldRead, Exception:
                    if joined == self.joined:
                        raise
                else:
                    if joined == self.joined:  # otherwise a bare `except` of the model has caught the signal
                        return result
        finally:
            self._is_watching = False

    def _read(self, bits: int) -> None:
        if bits & ~self.joined and self._is_watching:
            if bits & _TIMES and self._file_time is not None:
                self.model, bits = _WithFileTimes(self.model, self._file_time), bits | _TIMES
            self.joined |= bits
            raise _FieldRead

    def view(self, operation: Operation) -> Operation:
        """Return the operation in the form that stands for its class."""
        return tuple.__new__(self.view_types[operation.crashed], operation)

    def checked_step(self, state: Any, operation: Operation) -> Any:
        """Call the model's `step`. Raises ModelError if it changes the state, or returns something that is none."""
        before = snapshot(state)
        after = self.model.step(state, operation)
        if before is not state and snapshot(state) != before:
            raise ModelError(
                f"model {self.model.name}: `step` changed its state in place for {operation.words():.80}, but the "
                f"search needs the old state too; return a new one, {_IMMUTABLE}"
            )
        if isinstance(after, Inconsistent):
            return after
        for member in self._flagged.members(after):
            if (member is None or member is False) and member in self.refused_values:
                raise undeclared_state(self.model, member, _plain(operation))
            flag = flag_of(member)
            error = member if flag is member else member[1]  # as in Go's `return state, err`
            if flag is Inconsistent or isinstance(flag, Inconsistent) or isinstance(error, Inconsistent):
                raise ModelError(
                    f"model {self.model.name}: `step` returned Inconsistent as a state for {operation.words():.80}; to "
                    "reject an operation, return Inconsistent(reason), with a reason and outside any list or tuple"
                )
            is_exception = issubclass(member if isinstance(member, type) else type(member), BaseException)
            if is_exception or member is NotImplemented:
                raise not_a_state(self.model, member, operation)
            if type(flag) is bool and flag is not member and not self._flagged.is_state(member, state, operation):
                raise ModelError(
                    f"model {self.model.name}: `step` returned {member!r:.60} for {operation.words():.80}; return only "
                    "the next state, or Inconsistent(reason) to reject an operation; if this is a state, let `init` "
                    "return one of the same form"
                )
        self._require_hashable(after, "step")
        return after

    def _require_hashable(self, state: Any, method: str) -> None:
        try:
            dict.fromkeys([state])  # as the search numbers its states
        except TypeError as error:
            choices = (
                "; if it lists possible states, wrap the model in Nondeterministic" if isinstance(state, list) else ""
            )
            raise ModelError(
                f"model {self.model.name}: `{method}` returned {state!r:.60} ({error}); a state must be hashable and "
                f"never be changed in place, {_IMMUTABLE}{choices}"
            ) from None

    def replay(self, state: Any, order: Sequence[Operation], spend: Spend) -> None:
        """Raise ModelError unless the model accepts a linearization from this state. `spend` may raise Exhausted."""
        if (rejected := self.follow(state, order, spend)) is not None:
            raise not_deterministic(self.model, rejected)

    def follow(self, state: Any, order: Sequence[Operation], spend: Spend) -> Operation | None:
        """Return the first of these operations that the model rejects. Raises ModelError for a mistaken rejection."""
        step, false_states, initial = self.model.step, self._false_states, state
        suspects = false_states.types_after(self.model, initial)
        for start in range(0, len(order), _REPLAY_SLICE):
            spend(0)
            for operation in order[start : start + _REPLAY_SLICE]:
                after = step(state, operation)
                if isinstance(after, Inconsistent):
                    return operation
                if after is None and HAS_BUILT_REJECTION[0]:
                    false_states.require_return(self.model, state, operation)
                if type(after) in suspects and (
                    type(after) is not tuple or (after and after[-1] is False and after[0] in (state, None))
                ):
                    false_states.require_state(self.model, initial, state, operation)
                state = after
        return None


def not_deterministic(model: Model, operation: Operation) -> ModelError:
    """Return the error for a `step` that has given two answers to one question."""
    return ModelError(
        f"model {model.name}: `step` is not deterministic: it both accepted and rejected {operation.words():.80} after "
        "the same operations; keep all that it depends on in the state, and let states be equal only if they act alike"
    )


class _Catching:
    """A model whose `step` returns the `Inconsistent` that the user's raises."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self.step: Any = partial(outcome_of, model.step)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._model, name)


class _WithFileTimes:
    """A model that gets the times of the file, and not the moments that order its events."""

    def __init__(self, model: Model, file_time: Callable[[int], Any]) -> None:
        self._model, self._file_time = model, file_time
        for name in (*_CACHED, "tells", "describe_operation"):
            if hasattr(model, name):
                setattr(self, name, partial(self._call, getattr(model, name)))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._model, name)

    def _call(self, method: Callable[..., Any], *arguments: Any) -> Any:
        *others, operation = arguments
        ret = None if operation.crashed else self._file_time(operation.ret)
        return method(*others, operation._replace(call=self._file_time(operation.call), ret=ret))


def _plain(view: Operation) -> Operation:
    return Operation._make(tuple.__iter__(view))


def _view_types(read: Callable[[int], None], as_view: Callable[[Operation], Operation]) -> tuple[type[Operation], ...]:
    """Return classes of operations that report each access to one of the further fields to `read`."""

    def watched(bits: int, access: Callable[..., Any]) -> Callable[..., Any]:
        def method(*arguments: Any) -> Any:
            read(bits)
            return access(*arguments)

        return method

    members: dict[str, Any] = {
        "__slots__": (),
        "words": lambda view, is_query=False: _plain(view).words(is_query),
        "_replace": lambda view, **changes: as_view(_plain(view)._replace(**changes)),
        **{name: property(watched(bit, getattr(Operation, name).__get__)) for name, bit in _BITS.items()},
        **{name: watched(_ALL, getattr(tuple, name)) for name in ("__iter__", "__getitem__", "__hash__", "__eq__")},
    }
    return tuple(type("Operation", (Operation,), {**members, "crashed": crashed}) for crashed in (False, True))
