"""Builds the counterexample that shows why a history is not linearizable.

The search has failed at one operation, which it could place in no order. Its *failure point* lists the states that the
object could be in by then, each with the order that leads there, as indexes of operations. Here the model is asked why
the operation is illegal in each state, and why it does not help to put a pending operation first.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.checkers.linearizability.contract import not_deterministic
from fencepost.checkers.linearizability.counterexample import Counterexample, Frontier
from fencepost.checkers.linearizability.operation import Inconsistent, Model, Operation
from fencepost.checkers.linearizability.search.interface import FailurePoint

#: The most reasons, and the most attempts, in a counterexample.
_MAX_REASONS = 8


def build_counterexample(failure: FailurePoint, operations: Sequence[Operation], model: Model) -> Counterexample:
    operation = operations[failure.operation]
    first = failure.frontier_entries[0].rest if failure.frontier_entries else []
    linearization = tuple(operations[index] for index in first)
    frontiers = []
    for entry in failure.frontier_entries:
        then = tuple(operations[index] for index in entry.rest)
        state = entry.state
        refusal = model.step(state, operation)
        if not isinstance(refusal, Inconsistent):
            raise not_deterministic(model, operation)
        done = {*entry.taken, *entry.crashed_used, failure.operation}
        pending = tuple(operations[index] for index in failure.pending if index not in done)
        frontiers.append(
            Frontier(
                state=state,
                taken=tuple(operations[index] for index in entry.taken),
                pending=pending,
                crashed_used=tuple(operations[index] for index in entry.crashed_used),
                reason=refusal.reason,
                attempts=_attempts(model, state, pending, operation),
                shared=entry.shared,
                then=then,
            )
        )
    reasons = tuple(dict.fromkeys(frontier.reason for frontier in frontiers))[:_MAX_REASONS]
    if not frontiers:
        reasons = ("it is illegal in every state that the object may be in",)
    return Counterexample(operation, failure.returned, linearization, tuple(frontiers), reasons, failure.more)


def _attempts(
    model: Model,
    state: Any,
    pending: Sequence[Operation],
    operation: Operation,
) -> tuple[tuple[Operation, str], ...]:
    """For each pending operation that is illegal or changes the state, say why linearizing it first does not help."""
    attempts: list[tuple[Operation, str]] = []
    for first in pending:
        if len(attempts) == _MAX_REASONS:
            break
        after = model.step(state, first)
        if isinstance(after, Inconsistent):
            attempts.append((first, after.reason))
        elif after != state:
            refusal = model.step(after, operation)
            attempts.append((first, refusal.reason if isinstance(refusal, Inconsistent) else "the search fails later"))
    return tuple(attempts)
