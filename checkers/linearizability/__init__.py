"""Checks whether a history is linearizable, as defined by Herlihy and Wing (TOPLAS 1990).

A history is linearizable if its operations have an order that respects real time and that the model allows. An
operation is an interval from its call to its return. A crashed (indeterminate) operation never returned: it may take
effect at any time after its call, or never. Intervals are closed, so an operation that returns at t overlaps one that
is called at t.

    >>> from fencepost.checkers.linearizability import Operation, linearizable, models
    >>> history = [Operation(0, 10, "write", 1), Operation(20, 30, "read", None, 2)]
    >>> linearizable(history, models.REGISTER).verdict
    'invalid'

A *part* of a history can be checked by itself; it usually has the operations of one key. A search goes through
*configurations*: a state of the model, with the pending and the crashed operations that are already linearized.

Four searches take turns that double in length, until one decides. `pure` has them in Python, and `native` in C.

- Depth-first search with memoization decides most histories.
- The timely search tries the orders in which a crashed operation takes effect soon or never. It only proves validity.
- Lookahead backtracks as soon as a state that is still needed cannot occur again. It only proves validity.
- Tracking only the possible states takes polynomial time. It only proves invalidity.

After the first violation, other keys get only about as much work again. Those still open are listed as undecided.
"""

from fencepost.checkers.core.budget import Budget, Exhausted, Unlimited, WorkBudget
from fencepost.checkers.linearizability import models
from fencepost.checkers.linearizability.analysis import Analysis, AnalysisDetails, Undecided
from fencepost.checkers.linearizability.check import linearizable
from fencepost.checkers.linearizability.counterexample import Counterexample, Frontier
from fencepost.checkers.linearizability.evidence import evidence_of
from fencepost.checkers.linearizability.operation import (
    Columns,
    Inconsistent,
    Model,
    Operation,
    PartOutcome,
)

__all__ = [
    "Analysis",
    "AnalysisDetails",
    "Budget",
    "Columns",
    "Counterexample",
    "Exhausted",
    "Frontier",
    "Inconsistent",
    "Model",
    "Operation",
    "PartOutcome",
    "Undecided",
    "Unlimited",
    "WorkBudget",
    "evidence_of",
    "linearizable",
    "models",
]
