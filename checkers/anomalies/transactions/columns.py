"""Register transactions in columns, on which a C extension (`native/`) decides the weak levels.

For `rw-register`, a compiled *kernel* decides a weak level without real time if the history has over 20,000
transactions. `--engine compiled` uses it for a history of any length, and `--engine pure` for none. It passes the
*suspects* to Python for the explanation: a few transactions that have the anomaly among themselves. Of many anomalies,
the two engines may show different ones.

Python gives the same verdict if there was no C compiler, with options that add anomalies or assumptions, or if a value
is written twice, read but never written, a Boolean, or a number such as 1.0.

Reading is [fastest](figures.md#isolation-levels-beside-awdit) from a file in Plume's format, or from EDN or JSON Lines
that are in the order of time and have only Jepsen's fields.
Causal consistency takes up to quadratic time for each order that is
tried, if reads are very stale or if a file lists thousands of sessions one after the other.
"""

import importlib
from numbers import Number
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.transactions.consistency import (
    CAUSALITY,
    FRACTURED,
    NONMONOTONIC,
    PROCESS,
)
from fencepost.checkers.anomalies.transactions.transaction import Transaction
from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability import compiled
from fencepost.checkers.linearizability.check import Engine
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.event import FAIL, INFO, OK

#: Increase this whenever the extension's interface changes. A stale build with another number is ignored.
_INTERFACE = 3
#: These are as in native/kernel.h.
_OUTCOMES = (OK, INFO, FAIL)
_KINDS = ("G1c", NONMONOTONIC, FRACTURED, CAUSALITY)
_NIL, _FIRST_ASSIGNED_CODE = -(2**63), 2**62
#: The levels that the kernel decides, each with the most general anomaly that it forbids.
LEVELS = {
    "read-committed": "G1c",
    "strong-session-read-committed": "G1c" + PROCESS,
    "monotonic-atomic-view": NONMONOTONIC,
    "read-atomic": FRACTURED,
    "causal-cerone": CAUSALITY,
    "strong-session-monotonic-atomic-view": NONMONOTONIC + PROCESS,
    "strong-session-read-atomic": FRACTURED + PROCESS,
    "strong-session-causal": CAUSALITY + PROCESS,
}

_kernel: Any
try:
    _kernel = importlib.import_module("fencepost.checkers.anomalies.transactions._kernel")
except ImportError:
    _kernel = None
if getattr(_kernel, "INTERFACE", None) != _INTERFACE:
    _kernel = None


def is_chosen(engine: Engine) -> bool:
    """Return whether the C extension was built, and this engine uses it."""
    return _kernel is not None and (engine == "compiled" or (engine == "auto" and compiled.is_wanted()))


class NotCoveredError(Exception):
    """The history is not of the regular kind that the columns take. The general code must read or check it."""


class Counts(NamedTuple):
    """The numbers of transactions and reads in a history.

    empty: the `ok` transactions without micro-operations.
    observing: the reads of another transaction's write.
    """

    transactions: int
    failed: int
    empty: int
    reads: int
    observing: int


class EventCounts(NamedTuple):
    """The number of a history's nemesis events, and its first and last time. Without times, those two are equal.

    has_ties: an invocation has the time of the completion before it.
    """

    of_nemesis: int
    first_time: int
    last_time: int
    has_ties: bool


class _Codes(dict[Any, int]):
    """Numbers the keys, values and processes that are not nil or small whole numbers."""

    def __missing__(self, value: Any) -> int:
        self[value] = code = _FIRST_ASSIGNED_CODE + len(self)
        return code

    def of(self, value: Any) -> int:
        """Return the integer code of a key, value or process.

        Raises NotCoveredError for values such as True and 1.0: they equal 1, but an explanation must not call them 1.
        """
        is_unambiguous = type(value) is int or (type(value) is float and value % 1 > 0)
        if isinstance(value, Number) and not is_unambiguous:
            raise NotCoveredError
        return self[hashable(value)]


class Columns:
    """A history of register transactions, stored in the C extension.

    Add the transactions, `finish`, and ask for suspects. Methods raise NotCoveredError, and what `spend` raises.
    """

    def __init__(self, spend: Spend) -> None:
        self._codes, self._spend = _Codes(), spend
        self._history = _kernel.History(self._codes, spend)

    def add(self, number: int, process: Any, outcome: str, operations: Any) -> None:
        """Add the next transaction of a process."""
        if not self._history.add(number, process, _OUTCOMES.index(outcome), operations):
            raise NotCoveredError

    def add_event(self, event: Any) -> None:
        """Add the next event, as a map with Jepsen's fields. The events must be sorted by index and by time."""
        if not self._history.add_event(event):
            raise NotCoveredError

    def add_lines(self, text: bytes, is_edn: bool) -> tuple[int, int]:
        """Add the events of the ordinary lines with which the text begins. Return how many bytes and lines."""
        taken: tuple[int, int] | None = self._history.add_lines(text, is_edn)
        if taken is None:
            raise NotCoveredError
        return taken

    def end_events(self) -> EventCounts:
        """Add the transactions that are still open as indeterminate."""
        return EventCounts(*self._history.end_events())

    def add_plume(self, lines: str) -> None:
        """Add whole lines in Plume's format."""
        if not self._history.add_plume(lines):
            raise NotCoveredError

    def end_plume(self, is_zero_initial: bool) -> tuple[bool, bool]:
        """Finish reading a file in Plume's format.

        Return two flags: whether the transactions keep the numbers that the file gives them, and whether some read of 0
        was taken for a read of the initial state.
        """
        has_own_numbers, has_zeros = self._history.end_plume(is_zero_initial)
        return has_own_numbers, has_zeros

    def finish(self, initial: Any, are_reads_repeatable: bool) -> Counts:
        """Find the writer of each read. `suspects` then has the anomalies that a single read shows.

        Raises NotCoveredError if the history may be too little evidence for VALID, for example because no read shows
        another transaction's write. The Python code then decides.
        """
        found = self._history.finish(initial, are_reads_repeatable)
        if found is None or not (counts := Counts(*found)).observing:
            raise NotCoveredError
        return counts

    def look_for(self, kind: str) -> None:
        """Search for one kind of anomaly of `LEVELS`, and make its transactions the new `suspects`.

        They may instead show another anomaly that the same isolation level forbids.
        """
        self._history.check(_KINDS.index(kind.removesuffix(PROCESS)), kind.endswith(PROCESS))

    def suspects(self) -> list[Transaction]:
        """Return the transactions that are suspected of an anomaly, in the order in which they were added.

        Their times show only that order.
        """
        if not (found := self._history.suspects()):
            return []
        assigned = list(self._codes)

        def decoded(code: int) -> Any:
            if code >= _FIRST_ASSIGNED_CODE:
                return assigned[code - _FIRST_ASSIGNED_CODE]
            return None if code == _NIL else code

        return [
            Transaction(
                number=decoded(number),
                process=decoded(process),
                type=_OUTCOMES[outcome],
                call=0,
                ret=None if _OUTCOMES[outcome] == INFO else position,
                operations=[(f, decoded(key), decoded(value)) for f, key, value in steps],
            )
            for position, (number, process, outcome, steps) in enumerate(paced(found, self._spend))
        ]
