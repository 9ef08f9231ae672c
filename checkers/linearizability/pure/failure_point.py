"""Describes where a search for a linearization got stuck, for the explanation of the failure.

The search walks through the history, and keeps a *frontier*: all configurations that are possible so far. A
configuration is a state of the model, with bit sets of the pending and the crashed (indeterminate) operations that it
has linearized. The search fails at the return of an operation that no configuration can place; the `window` has the
operations that are open then.

The result lists the simplest configurations. Each has its order of operations only from where that departs from the
first one's.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.checkers.linearizability.pure.expansion import Configuration
from fencepost.checkers.linearizability.pure.preparation import Part
from fencepost.checkers.linearizability.pure.window import Window
from fencepost.checkers.linearizability.search.interface import FailurePoint, FrontierEntry

#: Further configurations are only counted.
MAX_FRONTIER_ENTRIES = 8


def failure_point_at(part: Part, window: Window, frontier: Sequence[Configuration]) -> FailurePoint:
    """Return the failure point at the window's return, which no configuration of the frontier allows."""
    assert window.returning is not None
    ordered = sorted(
        frontier,
        key=lambda candidate: (candidate.crashed.bit_count(), candidate.state, candidate.done, candidate.crashed),
    )
    # The pending reads (`pure`) and writes (`active`). An operation is its index in the part.
    pending = sorted([*window.pure, *window.active], key=lambda candidate: candidate.operation)
    frontier_entries = []
    first: list[int] = []
    for configuration in ordered[:MAX_FRONTIER_ENTRIES]:
        order = order_of(configuration.path)
        shared = next(
            (position for position, (left, right) in enumerate(zip(first, order, strict=False)) if left != right),
            min(len(first), len(order)),
        )
        frontier_entries.append(
            FrontierEntry(
                state=part.transitions.values[configuration.state],
                taken=[candidate.operation for candidate in pending if configuration.done & candidate.bit],
                crashed_used=_crashed_used(part, configuration),
                shared=shared,
                rest=order[shared:],
            )
        )
        first = first or order
    waiting = [candidate.operation for candidate in pending if candidate is not window.returning]
    waiting += [
        index for crashed, called in zip(part.crashed, window.called, strict=True) for index in crashed.members[:called]
    ]
    return FailurePoint(
        window.returning.operation, window.place, waiting, frontier_entries, len(ordered) - len(frontier_entries)
    )


def _crashed_used(part: Part, configuration: Configuration) -> list[int]:
    """Return the crashed operations that the configuration has linearized.

    Each group of equal ones has adjacent bits in its mask.
    """
    return [
        member
        for first_bit, members, _ in part.crashed
        for bit, member in enumerate(members, first_bit)
        if (configuration.crashed >> bit) & 1
    ]


def order_of(path: Any) -> list[int]:
    """Unroll a linked list of (operation, earlier path) into the operations, oldest first."""
    order = []
    while path is not None:
        step, path = path
        order.append(step)
    return order[::-1]
