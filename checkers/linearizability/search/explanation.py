"""From where a search died to the counterexample: operations for numbers, and the model asked for its reasons."""

from collections.abc import Sequence
from typing import Any

from fencepost.checkers.linearizability.counterexample import Counterexample, Frontier
from fencepost.checkers.linearizability.operation import Inconsistent, Model, Operation
from fencepost.checkers.linearizability.search.interface import FailurePoint

#: So many reasons, and pending operations tried first, are reported.
_REASONS = 8


def build_counterexample(failure: FailurePoint, operations: Sequence[Operation], model: Model) -> Counterexample:
    """The counterexample."""
    operation = operations[failure.operation]
    first = failure.frontier_entries[0].rest if failure.frontier_entries else []
    linearization = tuple(operations[index] for index in first)
    frontiers = []
    for entry in failure.frontier_entries:
        then = tuple(operations[index] for index in entry.rest)
        state = entry.state
        refusal = model.step(state, operation)
        assert isinstance(refusal, Inconsistent), f"{model.name}.step answers otherwise than before"
        done = {*entry.taken, *entry.crashed_used, failure.operation}
        pending = tuple(operations[index] for index in failure.pending if index not in done)
        frontiers.append(Frontier(
            state, tuple(operations[index] for index in entry.taken), pending,
            tuple(operations[index] for index in entry.crashed_used), refusal.reason,
            _attempts(model, state, pending, operation), entry.shared, then))
    reasons = tuple(dict.fromkeys(frontier.reason for frontier in frontiers))[:_REASONS]
    if not frontiers:
        reasons = ("in none of the states that the object may be in is it allowed",)
    return Counterexample(operation, failure.returned, linearization, tuple(frontiers), reasons, failure.more)


def _attempts(
    model: Model, state: Any, pending: Sequence[Operation], operation: Operation,
) -> tuple[tuple[Operation, str], ...]:
    """For pending operations that change something: why putting them first does not help either."""
    attempts: list[tuple[Operation, str]] = []
    for first in pending:
        if len(attempts) == _REASONS:
            break
        after = model.step(state, first)
        if isinstance(after, Inconsistent):
            attempts.append((first, after.reason))
        elif after != state:
            refusal = model.step(after, operation)
            attempts.append((first, refusal.reason if isinstance(refusal, Inconsistent) else "then nothing follows"))
    return tuple(attempts)
