"""The SAT solver, from the optional package python-sat. A literal is a variable's number, negative for "false"."""

from collections.abc import Sequence
from types import TracebackType
from typing import Any

from fencepost.checkers.core.budget import Spend

#: The conflicts after which the solver returns, so that the budget is checked.
_CONFLICTS = 2_000


class SolverMissing(Exception):
    """The search needs the solver, and python-sat is not installed."""


class Solver:
    """An incremental solver. python-sat is imported on first use; methods raise SolverMissing without it."""

    def __init__(self, spend: Spend) -> None:
        self._spend = spend
        self._native: Any = None
        self._waiting: list[Sequence[int]] = []

    def __enter__(self) -> Solver:
        return self

    def __exit__(self, kind: type | None, error: BaseException | None, trace: TracebackType | None) -> None:
        if self._native is not None:
            self._native.delete()

    def add(self, clause: Sequence[int]) -> None:
        """Require one of these literals."""
        self._waiting.append(clause)

    def solve(self, preferred: Sequence[int]) -> list[int] | None:
        """Return a solution that is close to the `preferred` literals, or None if there is none."""
        self._loaded().set_phases(preferred)
        return self._native.get_model() if self._is_satisfiable(()) else None

    def contradicting(self, assumptions: Sequence[int]) -> list[int]:
        """Return some of the assumptions that cannot all hold; empty if they can."""
        self._loaded()
        return [] if self._is_satisfiable(assumptions) else sorted(self._native.get_core())

    def _loaded(self) -> Any:
        if self._native is None:
            try:
                from pysat.solvers import Minisat22
            except ImportError:
                raise SolverMissing from None
            self._native = Minisat22()
        self._native.append_formula(self._waiting)
        self._waiting.clear()
        return self._native

    def _is_satisfiable(self, assumptions: Sequence[int]) -> bool:
        while True:
            self._spend(1)
            self._native.conf_budget(_CONFLICTS)
            answer: bool | None = self._native.solve_limited(assumptions)
            if answer is not None:
                return answer
