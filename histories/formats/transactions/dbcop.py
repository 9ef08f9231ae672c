"""Reads dbcop's histories, in JSON or in its text notation.

JSON is a list of sessions, each a list of transactions, optionally in the field `data` of an object:

    [[{"events": [{"Write": {"variable": 0, "version": 1}}, ["r", 1, null]], "committed": true}]]

Versions up to 2019 write an event as `{"write": true, "variable": 0, "value": 1, "success": true}`, and `success` for
`committed`. In the text notation, dashes separate the sessions, and `!` marks a transaction that did not commit:

    [x:=1 y:=1] [x==1 x:=2]!
    ---
    [y==?]
"""

import re
from collections.abc import Iterable, Iterator
from typing import Any

from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.json_values import read_values
from fencepost.histories.formats.source import Lines, is_comment
from fencepost.histories.formats.transactions.sessions import READ, WRITE, SessionTransaction, Step, operations_of
from fencepost.histories.text.notation import literal

_JSON = re.compile(
    r'(?:\[|\{.*?"data"\s*:\s*\[)(?:\s*\[\s*\]\s*,)*\s*\[\s*\{\s*"(?:events|committed|success)"\s*:', re.DOTALL
)
_TEXT = re.compile(r"\s*\[\s*\w+\s*[:=]=")
_TRANSACTION = re.compile(r"\s*\[([^\[\]]*)\](!?)\s*")
_EVENT = re.compile(r"\s*(\w+)\s*(?::=\s*([0-9]{1,30})|==\s*([0-9]{1,30}|\?))(?:\s+|$)")
_KINDS = {"Read": READ, "Write": WRITE}


def is_dbcop(start: str) -> bool:
    """Return whether a text that begins like this, without comments, is in one of the two notations."""
    return bool(_JSON.match(start) or _TEXT.match(start.lstrip("- \t\r\n")))


def read_dbcop(lines: Lines) -> Iterator[HistoryOp]:
    """Yield the transactions, session by session. Sessions count from 1, as in dbcop. Raises HistoryError."""
    first = next((line for line in lines.look_ahead(1_000) if line.strip() and not is_comment(line)), "").lstrip()
    is_text = first.startswith("-") or _TEXT.match(first)
    return operations_of([*(_from_text(lines) if is_text else _from_json(lines))], lines)


def transactions_of(
    session: int, events: Iterable[tuple[Step, bool]], is_committed: bool, line: int = 1
) -> Iterator[SessionTransaction]:
    """Yield a transaction with the events that succeeded. Its other writes form a second one, which is aborted."""
    steps: list[Step] = []
    refused: list[Step] = []
    for step, has_succeeded in events:
        if has_succeeded or step[0] == WRITE:
            (steps if has_succeeded or not is_committed else refused).append(step)
    yield SessionTransaction(session, steps, is_committed, line)
    if refused:
        yield SessionTransaction(session, refused, False, line)


def _from_json(lines: Lines) -> Iterator[SessionTransaction]:
    sessions = [*read_values(lines)]
    if sessions and isinstance(sessions[0][1], dict):
        line, whole = sessions[0]
        if len(sessions) > 1:
            raise lines.error("a second history follows the first; check each in its own file", sessions[1][0])
        if not isinstance(whole.get("data"), list):
            raise lines.error('dbcop\'s history needs a list of sessions in the field "data"', line)
        sessions = [(line, session) for session in whole["data"]]
    for number, (line, session) in enumerate(sessions, 1):
        lines.pace()
        if not isinstance(session, list):
            raise lines.error(f"session {number} is {literal(session):.40}, not a list of transactions", line)
        for position, transaction in enumerate(session, 1):
            try:
                yield from transactions_of(number, *_transaction(transaction), line)
            except ValueError as error:
                raise lines.error(f"session {number}, transaction {position}: {error}", line) from None


def _transaction(data: Any) -> tuple[list[tuple[Step, bool]], bool]:
    """Return the events, and whether the transaction committed. Raises ValueError."""
    match data:
        case {"events": list(events), "committed": bool(is_committed)} | {
            "events": list(events),
            "success": bool(is_committed),
        }:
            return [*map(_event, events)], is_committed
    raise ValueError(f'it needs "events" (a list) and "committed" (true or false), but is {literal(data):.60}')


def _event(data: Any) -> tuple[Step, bool]:
    """Return the micro-operation, and whether it succeeded. Raises ValueError."""
    step: Step = []
    has_succeeded = True
    match data:
        case [f, _, _] if f in (READ, WRITE):
            step = data
        case {"write": bool(is_write), "variable": key, "value": value, "success": bool(has_succeeded)}:
            step = [WRITE if is_write else READ, key, value]
        case dict() if len(data) == 1:
            ((kind, fields),) = data.items()
            if kind in _KINDS and isinstance(fields, dict) and fields.keys() == {"variable", "version"}:
                step = [_KINDS[kind], fields["variable"], fields["version"]]
    if not step or type(step[1]) not in (int, str) or not (type(step[2]) is int or step[::2] == [READ, None]):
        raise ValueError(
            f"{literal(data):.60} is not a Read or a Write with a variable and a whole number as its version"
        )
    return step, has_succeeded


def _from_text(lines: Lines) -> Iterator[SessionTransaction]:
    session = 1
    for line in lines:
        text = line.partition("//")[0].strip()
        if is_comment(line) or not text:
            continue
        if not text.strip("-"):
            session += 1
            continue
        for transaction in _all_of(_TRANSACTION, text, line, lines):
            steps: list[Step] = [
                [WRITE, key, int(written)] if written else [READ, key, None if read == "?" else int(read)]
                for key, written, read in _all_of(_EVENT, transaction[0].strip(), line, lines)
            ]
            yield SessionTransaction(session, steps, not transaction[1], lines.number)


def _all_of(pattern: re.Pattern[str], text: str, line: str, lines: Lines) -> Iterator[tuple[str, ...]]:
    """Yield the groups of each match. Raises HistoryError if the text has anything else."""
    place = 0
    while place < len(text):
        found = pattern.match(text, place)
        if found is None:
            raise lines.line_error(line, "not transactions as in dbcop, such as [x:=1 y==2 z==?]")
        yield found.groups()
        place = found.end()
