"""Operations, and the interface of a model: its required methods and its optional hints.

Operations that are equal in `f`, `argument`, `result` and whether they crashed form one class. The search calls the
model once for each class and state, and caches the result. A built-in model's `step` must use no other field. A user's
may also read the times, the process and the key, which then divide the classes further (see `contract`).

Hints are optional methods of the model that make the search faster. The search raises ValueError as soon as a
transition shows that a hint is wrong.

    overwrites(operation) -> bool
        Whether it is a blind overwrite: always legal, and the next state does not depend on the current state.
    init_part(part) -> state
        The initial state of one part, if the parts do not all start with `init()`.
    as_whole() -> Model
        The model to use with `per_key=False`. Its `partition` names the parts that are still checked separately.
    near_linear(operations, spend) -> PartOutcome | None
        Decides one part without a search, in about linear time, or returns None. It must call `spend(0)` every few
        milliseconds (see `paced`), which raises `Exhausted` at the time limit.
    has_small_states: bool
        Whether the compiled search of an easy part is faster than `near_linear`. In a long history it is tried first.
        Such a model needs no timely search.
    has_state_sets: bool
        Whether each state is a tuple of possible states, which a read-only operation may narrow.

A user's `step` may return None only with `none_is_state = True`, and False only with `false_is_state = True`.
"""

from array import array
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, overload

from fencepost.histories.foreign.outcomes import QUERIES
from fencepost.histories.text.notation import literal

#: The functions that are queries in every model.
_QUERIES = QUERIES | {"sync-read", "get-and-write", "get-and-put", "get-and-append", "get-and-delete"}


class Operation(NamedTuple):
    """One operation on the object.

    call, ret: its interval, as integers in any unit. `ret` is None if it crashed (its outcome is indeterminate).
    f, argument, result: the function's name, its argument and its result. All must be hashable.
    process: the client.
    key: the object that it addresses, if there are several of one kind. By default the model partitions by it.
    """

    call: int
    ret: int | None
    f: str
    argument: Any = None
    result: Any = None
    process: Any = None
    key: Any = None

    @property
    def crashed(self) -> bool:
        """Whether the operation never returned."""
        return self.ret is None

    def words(self, is_query: bool = False) -> str:
        """Return a text such as `write(3)` or `read() -> 5`. A query shows a result of nil too."""
        has_result = self.result is not None or (self.ret is not None and (is_query or self.f in _QUERIES))
        argument = "" if self.argument is None else literal(self.argument)
        return f"{self.f}({argument})" + (f" -> {literal(self.result)}" if has_result else "")


class Recorded(list[Operation]):
    """The operations that a model read from a history. `linearizable` calls them valid only if they test something.

    failed: the function name of each call that failed, and is therefore not in the list.
    gaps: why the operations cannot prove the history valid, such as an answer that is in doubt.
    """

    def __init__(self) -> None:
        super().__init__()
        self.failed: list[str] = []
        self.gaps: list[str] = []


#: The `ret` of a crashed operation in a column of 64-bit integers, which cannot hold None.
NEVER = 2**63 - 1


class Columns(Sequence[Operation]):
    """Operations stored as columns. This is faster and smaller for histories with millions of operations.

    call, ret: lists of integers (None for crashed), or buffers such as `array("q")` (`NEVER` for crashed).
    f, argument, result, process, key: sequences of the same length. All but `f` are optional.
    Raises ValueError if the lengths differ.
    """

    def __init__(
        self,
        call: Sequence[int],
        ret: Sequence[int | None],
        f: Sequence[str],
        argument: Sequence[Any] | None = None,
        result: Sequence[Any] | None = None,
        process: Sequence[Any] | None = None,
        key: Sequence[Any] | None = None,
    ) -> None:
        self.call, self.ret, self.f = call, ret, f
        self.argument, self.result, self.process, self.key = argument, result, process, key
        for name, column in vars(self).items():
            if column is not None and len(column) != len(call):
                raise ValueError(f"the column {name} has {len(column)} entries, but there are {len(call)} calls")

    def __len__(self) -> int:
        return len(self.call)

    @overload
    def __getitem__(self, place: int) -> Operation: ...

    @overload
    def __getitem__(self, place: slice) -> list[Operation]: ...

    def __getitem__(self, place: int | slice) -> Operation | list[Operation]:
        if isinstance(place, slice):
            return [self[number] for number in range(*place.indices(len(self)))]
        ret = self.ret[place]
        optional = [
            None if column is None else column[place] for column in (self.argument, self.result, self.process, self.key)
        ]
        return Operation(self.call[place], None if ret == NEVER else ret, self.f[place], *optional)


class GrowingColumns(Columns):
    """Columns that are filled batch by batch."""

    def __init__(self) -> None:
        columns: tuple[Any, ...] = array("q"), array("q"), [], [], [], [], []
        super().__init__(*columns)
        self._columns = columns

    def extend(self, operations: Sequence[Operation]) -> None:
        """Add operations whose times fit 64 bits."""
        if operations:
            calls, returns, *others = zip(*operations, strict=True)
            self._columns[0].fromlist(list(calls))
            self._columns[1].fromlist([NEVER if ret is None else ret for ret in returns])
            for column, values in zip(self._columns[2:], others, strict=True):
                column.extend(values)

    def __getitem__(self, place: Any) -> Any:
        if type(place) is slice:
            return super().__getitem__(place)
        call, returns, f, argument, result, process, key = self._columns
        ret = None if returns[place] == NEVER else returns[place]
        fields = call[place], ret, f[place], argument[place], result[place], process[place], key[place]
        return tuple.__new__(Operation, fields)

    def __iter__(self) -> Iterator[Operation]:
        returns = (None if ret == NEVER else ret for ret in self.ret)
        return map(Operation._make, zip(self.call, returns, *self._columns[2:], strict=True))


#: Each new `Inconsistent` sets the item, so that a `step` which forgets to return one can be noticed cheaply.
HAS_BUILT_REJECTION = [False]


@dataclass(init=False, unsafe_hash=True, slots=True)
class Inconsistent(Exception):
    """What `step` returns or raises for an operation that is illegal in a state, with the reason."""

    reason: str

    def __init__(self, reason: str) -> None:
        self.reason = reason
        HAS_BUILT_REJECTION[0] = True

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.reason,)


def outcome_of(step: Callable[[Any, Operation], Any], state: Any, operation: Operation) -> Any:
    """Return the result of a model's `step`, or the `Inconsistent` that it raises."""
    try:
        return step(state, operation)
    except Inconsistent as rejection:
        return rejection.with_traceback(None)


class ModelError(ValueError, TypeError):
    """A user's model has broken its contract. The message says how, and what to change."""


class Model(Protocol):
    """An object's sequential specification. States are hashable and are never changed in place."""

    @property
    def name(self) -> str:
        """The model's name, as in `--model`."""

    def init(self) -> Hashable:
        """Return the initial state."""

    def step(self, state: Any, operation: Operation) -> Any:
        """Return the next state, or an `Inconsistent`. Must be a pure function. A crashed operation has no result."""

    def readonly(self, operation: Operation) -> bool:
        """Return whether the operation never changes any state. The search linearizes it as soon as it is legal."""

    def partition(self, operation: Operation) -> Hashable:
        """Return the part that the operation belongs to, or None if there is only one. Parts are checked separately."""


class PartOutcome(NamedTuple):
    """The decision of a near-linear checker about one part.

    checker: the checker's name, such as "zones".
    valid: whether the part is linearizable.
    operations: if not, the operations that contradict each other. The last one exposes the contradiction.
    reason: why they contradict each other.
    """

    checker: str
    valid: bool
    operations: tuple[Operation, ...] = ()
    reason: str = ""


def out_of_order(groups: Iterable[Iterable[Operation]]) -> tuple[Operation, Operation] | None:
    """Return (earlier, later) if `earlier` returned before `later` was called, but is in a later group. Else None.

    The groups are in their required order. The operations inside a group may be in any order. Real time allows this
    exactly if there is no such pair.
    """
    latest: Operation | None = None
    for group in groups:
        newest = latest
        for operation in group:
            if latest is not None and operation.ret is not None and operation.ret < latest.call:
                return operation, latest
            if newest is None or operation.call > newest.call:
                newest = operation
        latest = newest
    return None
