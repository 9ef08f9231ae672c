"""Reads Plume's format.

In the text format of Plume, PolySI and AWDIT, each line is one read or write:

    w(key,value,session,transaction)
    r(1,5,0,17)

The lines of different transactions may be mixed. A session runs its transactions in the order of their first lines.
The transaction -1 stands for all aborted ones.
"""

import io
import json
import re
from collections.abc import Iterator, Sequence
from itertools import count
from typing import Any

from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.source import Lines, is_comment
from fencepost.histories.formats.transactions.sessions import READ, WRITE, SessionTransaction, operations_of

RENUMBERED = (
    "transactions are numbered in file order from 0, because the file's numbers repeat in other sessions or do not grow"
)
_ABORTED = -1
_STEP = re.compile(r"\s*([rw])\s*\(" + ",".join([r"\s*(-?[0-9]{1,30})\s*"] * 4) + r"\)\s*", re.IGNORECASE)
#: Lines exactly as the tools write them.
_REGULAR = re.compile(r"(?:[rw]\([0-9]{1,30}+,[0-9]{1,30}+,[0-9]{1,30}+,-?[0-9]{1,30}+\)\r?\n)++")
_BEGINNING = re.compile(r"\s*[rw]\s*\([^()]*,", re.IGNORECASE)


def is_plume(line: str) -> bool:
    """Return whether the line begins like a read or a write in this format."""
    return _BEGINNING.match(line) is not None


def read_plume(lines: Lines) -> Iterator[HistoryOp]:
    """Yield the transactions, in the order of their first lines. Raises HistoryError."""
    transactions: list[SessionTransaction] = []
    ids: list[int] = []
    known: dict[tuple[int, int], list[list[Any]]] = {}
    current_session = current_id = None
    steps: list[list[Any]] = []
    for first, block in lines.blocks():
        for number, (is_write, key, value, session, id_) in _rows(lines, first, block):
            if id_ != current_id or session != current_session:
                current_session, current_id = session, id_
                steps = known.setdefault((session, id_), []) if id_ != _ABORTED else []
                if not steps:
                    transactions.append(SessionTransaction(session, steps, id_ != _ABORTED, number))
                    ids.append(id_)
            steps.append([WRITE if is_write else READ, key, value])
    return operations_of(transactions, lines, _numbers(transactions, ids, lines))


def _rows(lines: Lines, first: int, block: str) -> Iterator[tuple[int, Sequence[int]]]:
    """Return the number of each line with its fields, of which the first is 1 for a write."""
    if _REGULAR.fullmatch(block):  # fast path: the JSON parser converts the numbers
        rows = block.rstrip()[:-1].replace("r(", "[0,").replace("w(", "[1,").replace(")", "],")
        try:
            return enumerate(json.loads(f"[{rows}]]"), first)
        except ValueError:  # a number with a leading zero
            pass
    return _irregular_rows(lines, first, block)


def _irregular_rows(lines: Lines, first: int, block: str) -> Iterator[tuple[int, Sequence[int]]]:
    for number, line in enumerate(io.StringIO(block, newline="\n"), first):
        if found := _STEP.fullmatch(line):
            yield number, [found[1].lower() == WRITE, *map(int, found.groups()[1:])]
        elif is_comment(line):
            lines.skip(line, number)
        elif line.strip():
            raise lines.line_error(
                line, "not r(key,value,session,transaction) or w(...) with four whole numbers, as in Plume", number
            )


def _numbers(transactions: Sequence[SessionTransaction], ids: Sequence[int], lines: Lines) -> list[int] | None:
    """Return the number by which messages name each transaction, or None if the file's ids cannot be used.

    The ids must be distinct, and must grow within each session. Aborted transactions all have the id -1, so they get
    new numbers above the highest.
    """
    latest: dict[int, int] = {}
    committed = [id_ for id_ in ids if id_ != _ABORTED]
    is_usable = len(set(committed)) == len(committed)
    for transaction, id_ in zip(transactions, ids, strict=True):
        if id_ != _ABORTED:
            is_usable = is_usable and id_ > latest.get(transaction.session, _ABORTED)
            latest[transaction.session] = id_
    if not is_usable:
        lines.remark(RENUMBERED)
        return None
    free = count(max(committed, default=_ABORTED) + 1)
    return [next(free) if id_ == _ABORTED else id_ for id_ in ids]
