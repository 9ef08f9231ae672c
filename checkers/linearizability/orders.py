"""Finds the legal orders that a report draws, with the state after each step and the reasons why they end.

An order of a part that is not linearizable reaches the return of the failing operation. The search takes pending
operations only if it needs them, so its orders are extended here. The length of an order counts the operations that
have returned. If several pending ones are wrong, a longer order than those found may exist.
"""

from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

from fencepost.checkers.core.budget import Exhausted, Spend
from fencepost.checkers.linearizability.check import search_engine
from fencepost.checkers.linearizability.contract import Contract, not_deterministic
from fencepost.checkers.linearizability.counterexample import Counterexample
from fencepost.checkers.linearizability.models.base import SequentialModel, initial_state
from fencepost.checkers.linearizability.operation import NEVER, Inconsistent, Model, Operation, outcome_of
from fencepost.checkers.linearizability.search.interface import FailurePoint, SearchStatus

#: The function of an operation that no state allows. A search that reaches it has ordered all before it.
_END = "the end of the history"
#: The work for one order, in configurations: a constant, plus an amount per operation.
_WORK, _WORK_PER_OPERATION = 200_000, 50


@dataclass(frozen=True, slots=True)
class LegalOrder:
    """Operations in an order that the model and real time allow.

    remaining: each operation that real time allows next, with the reason why the order does not go on with it.
    """

    steps: tuple[Operation, ...]
    remaining: tuple[tuple[Operation, str], ...] = ()


class PartModel(SequentialModel):
    """A model for the operations of one part, which begins in that part's initial state.

    history: for a user's model, the operations of all parts, which its `Contract` needs.
    """

    def __init__(self, model: Model, part: Hashable, history: Sequence[Operation] = ()) -> None:
        self._model, self._part, self.history = model, part, history
        self.name = model.name
        self.has_state_sets = getattr(model, "has_state_sets", False)

    def init(self) -> Any:
        return initial_state(self._model, self._part)

    def step(self, state: Any, operation: Operation) -> Any:
        return Inconsistent(_END) if operation.f is _END else outcome_of(self._model.step, state, operation)

    def readonly(self, operation: Operation) -> bool:
        return operation.f is _END or self._model.readonly(operation)

    def overwrites(self, operation: Operation) -> bool:
        return operation.f is not _END and hasattr(self._model, "overwrites") and self._model.overwrites(operation)

    def states(self, state: Any, steps: Sequence[Operation]) -> Iterator[Any]:
        """Yield the state after each step of a legal order."""
        for operation in steps:
            state = self.step(state, operation)
            if isinstance(state, Inconsistent):
                raise not_deterministic(self, operation)
            yield state


class _DeadEnd(NamedTuple):
    """An order that ends before the return of `failing`, with its last state and the other pending operations."""

    steps: tuple[Operation, ...]
    state: Any
    failing: Operation
    pending: tuple[Operation, ...]


def legal_orders(
    operations: Sequence[Operation], model: PartModel, counterexample: Counterexample | None, spend: Spend
) -> list[LegalOrder]:
    """Return orders of one part, the longest first. There are fewer, or none, if `spend` ends a search.

    counterexample: None for a part that is linearizable.
    """
    if counterexample is None:
        complete = _complete(operations, model, spend)
        return [] if complete is None else [LegalOrder(complete.steps)]
    failing = counterexample.operation
    ends = [
        _DeadEnd(steps, frontier.state, failing, frontier.pending)
        for frontier, steps in zip(counterexample.frontiers, counterexample.partial_linearizations(), strict=True)
    ]
    if not ends:  # the check needed no search
        ends = _furthest(operations, model, counterexample.returned, spend)
    longer = [_extended(end, model) for end in ends]
    if ends and all(any(not other.crashed for other in end.pending) for end in longer):
        # If only the failing operation is wrong, one order has all others that were called before its return.
        failing = ends[0].failing
        others = [other for other in operations if other != failing and other.call <= (failing.ret or 0)]
        if (complete := _complete(others, model, spend)) is not None:
            longer.append(complete._replace(failing=failing))
    distinct = {(end.state, end.pending): end for end in (*longer, *ends)}
    orders = [_with_reasons(end, model) for end in distinct.values()]
    return sorted(filter(None, orders), key=lambda order: -sum(1 for step in order.steps if not step.crashed))


def _complete(operations: Sequence[Operation], model: PartModel, spend: Spend) -> _DeadEnd | None:
    """Return an order of all operations that have returned, or None if none is found."""
    returns = [operation.ret for operation in operations if operation.ret is not None]
    time = max([*returns, *(operation.call for operation in operations)], default=0) + 1
    if time >= NEVER:
        return None
    ends = _furthest([*operations, Operation(time, time, _END)], model, len(returns), spend)
    return ends[0] if ends and ends[0].failing.f is _END else None


def _furthest(operations: Sequence[Operation], model: PartModel, goal: int, spend: Spend) -> list[_DeadEnd]:
    """Return where a depth-first search ends, once it has tried everything or has passed `goal` returns."""
    engine = search_engine("auto")
    contract = Contract(model, model.history) if model.history else None

    def search_in_turns() -> list[_DeadEnd]:
        (part,) = engine.parts(operations, model, False, spend, contract)
        ways = [way for way in engine.strategies if not way.only_refutes and not way.min_concurrency]
        searches = [way.begin(part) for way in ways if way.suits(part)]
        for _ in range(0, _WORK + _WORK_PER_OPERATION * len(operations), engine.slice_work):
            for search in list(searches):
                spend(0)
                if (progress := search.advance(engine.slice_work)) is SearchStatus.ACCEPTED:
                    return []
                if progress is SearchStatus.REJECTED or search.placed >= goal:
                    return list(_dead_ends(search.failure_point(), operations))
                if progress is SearchStatus.GAVE_UP:
                    searches.remove(search)
        return []

    with suppress(Exhausted):
        return search_in_turns() if contract is None else contract.run(search_in_turns)
    return []


def _dead_ends(failure: FailurePoint, operations: Sequence[Operation]) -> Iterator[_DeadEnd]:
    for entry in failure.frontier_entries:
        order = [*failure.frontier_entries[0].rest[: entry.shared], *entry.rest]
        used = {*entry.taken, *entry.crashed_used}
        pending = tuple(operations[number] for number in failure.pending if number not in used)
        yield _DeadEnd(tuple(map(operations.__getitem__, order)), entry.state, operations[failure.operation], pending)


def _extended(end: _DeadEnd, model: PartModel) -> _DeadEnd:
    """Add pending operations that have returned, for as long as one is legal."""
    steps, state, waiting = list(end.steps), end.state, list(end.pending)
    while legal := [other for other in waiting if not other.crashed and _refusal(model, state, other) is None]:
        following = next(filter(model.readonly, legal), legal[0])
        state = model.step(state, following)
        steps.append(following)
        waiting.remove(following)
    return _DeadEnd(tuple(steps), state, end.failing, tuple(waiting))


def _with_reasons(end: _DeadEnd, model: PartModel) -> LegalOrder | None:
    """Return the order, with the reason why each pending operation cannot continue it.

    Return None if it can be continued after all, which happens when the search was stopped early.
    """
    if (refusal := _refusal(model, end.state, end.failing)) is None:
        return None
    remaining = [(end.failing, refusal)]
    for other in end.pending:
        after = model.step(end.state, other)
        if isinstance(after, Inconsistent):
            remaining.append((other, after.reason))
        elif after == end.state:
            remaining.append((other, "legal, but changes nothing"))
        elif (refusal := _refusal(model, after, end.failing)) is not None:
            remaining.append((other, f"legal, but then: {refusal}"))
        else:
            return None
    return LegalOrder(end.steps, tuple(remaining))


def _refusal(model: PartModel, state: Any, operation: Operation) -> str | None:
    after = model.step(state, operation)
    return after.reason if isinstance(after, Inconsistent) else None
