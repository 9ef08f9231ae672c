"""Turns the transactions of sessions into invocations and completions, for the model `rw-register`."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from fencepost.histories.event import FAIL, INVOKE, OK
from fencepost.histories.foreign.operations import HistoryOp, SessionOp
from fencepost.histories.formats.fields import UNNAMED
from fencepost.histories.formats.source import Lines

READ, WRITE = "r", "w"
ONLY_SESSIONS = "this format has no times: only the transactions of one session are ordered"
ZERO_IS_INITIAL = "a read of 0 is a read of the initial state, unless a transaction writes 0 to that key"
#: A micro-operation: [READ or WRITE, key, value].
Step = list[Any]


class SessionTransaction(NamedTuple):
    """One transaction of a session. `line` is the line at which it begins, or 1 if the format has no lines."""

    session: Any
    steps: list[Step]
    is_committed: bool = True
    line: int = 1


def operations_of(
    transactions: Sequence[SessionTransaction],
    lines: Lines,
    numbers: Iterable[int] | None = None,
    has_initial_zero: bool = True,
) -> Iterator[HistoryOp]:
    """Yield an invocation and a completion for each transaction. Raises HistoryError if there is none.

    numbers: the number of each transaction in messages; by default its position.
    has_initial_zero: the format writes the initial state as 0.
    """
    if not transactions:
        raise lines.error("empty: there is no transaction in it", 1)
    _resolve_initial_reads(transactions, lines, has_initial_zero)
    lines.remark(ONLY_SESSIONS)
    lines.reading.usual_model = "rw-register"
    nothing: dict[str, Any] = {}
    new = tuple.__new__  # twice as fast as the constructor
    for number, (session, steps, is_committed, line) in zip(
        range(len(transactions)) if numbers is None else numbers, transactions, strict=True
    ):
        yield new(SessionOp, (number, None, INVOKE, session, UNNAMED, None, steps, None, nothing, line))
        type_ = OK if is_committed else FAIL
        yield new(SessionOp, (number, None, type_, session, UNNAMED, None, steps, None, nothing, line))


def _resolve_initial_reads(transactions: Sequence[SessionTransaction], lines: Lines, has_initial_zero: bool) -> None:
    """Replace each read of 0 by a read of nil, unless a transaction writes 0 to that key. dbcop does the same.

    If the user gave an initial value, 0 is an ordinary value, and the reads of nil get the user's value.
    """
    empty = [step for transaction in transactions for step in transaction.steps if not step[2]]
    given = lines.reading.initial
    written = {key for f, key, _ in empty if f == WRITE}
    for step in empty:
        initial = given.get(step[1], given.get(str(step[1]))) if isinstance(given, dict) else given
        if step[2] is None:
            step[2] = initial
        elif has_initial_zero and initial is None and step[1] not in written:
            step[2] = None
            lines.remark(ZERO_IS_INITIAL)
