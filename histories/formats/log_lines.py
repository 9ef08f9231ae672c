r"""What Jepsen prints of each operation: process, type, f, value and perhaps an error, between tabs.

    2024-05-01 10:00:01,100{GMT}	INFO	[jepsen worker 3] jepsen.util: 3	:invoke	:cas	[1 4]
    INFO  jepsen.util - 3	:info	:cas	[1 4]	:timed-out

These are the lines of a `jepsen.log` and of Porcupine's test data; those of a `history.txt` have nothing before the
process. The function and the value are EDN. The error is what the client's exception said, in any words, and may go on
over several lines. In old logs a keyword in place of a failed or indeterminate operation's value is the error.

A log in JSON (`:logging-json? true`) has the same lines as each object's `message`.

All else that a log holds (set-up, waiting, stack traces) is passed over and counted. Refused is only a line that begins
as an operation and is none.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

from fencepost.histories.errors import HistoryError
from fencepost.histories.event import FAIL, INFO
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.formats.edn import Keyword, read_piece
from fencepost.histories.formats.fields import UNNAMED
from fencepost.histories.formats.source import Lines

#: What stands before an operation: nothing, or the name of the logger that prints them.
_BEFORE = r"(?:^|jepsen\.(?:util|print|core)(?:: | - |\s+))"
_BEGUN = re.compile(_BEFORE + r"(?:(?:[0-9]+|:nemesis)\t+:|[\w-]+[ \t]+:(?:invoke|ok|fail|info)[ \t]+:)")
_OPERATION = re.compile(
    r"(?:^|[^\S\n])([0-9]+|:nemesis)[ \t]+:(invoke|ok|fail|info)[ \t]+"
    r"(nil|:[^\s\[\]{}()]+|\[[^\t\n]*\])[ \t]+(\S[^\n]*)")
#: How the lines of a log begin: with a level, perhaps after a date, a time and a zone.
_LOGGED = re.compile(r"(?:\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d\S*\s+)?(?:INFO|WARN|ERROR|DEBUG)\s")


def message(line: str) -> str:
    """What a line of a log says: all of it, or the message of one in JSON."""
    if line[:1] != "{" or '"logger_name"' not in line:
        return line
    try:
        return str(json.loads(line)["message"]) + "\n"
    except (ValueError, KeyError):
        return line


def is_operation(line: str) -> bool:
    """Whether the line has an operation in it."""
    return _OPERATION.search(line) is not None and line.lstrip()[:1] not in "{[(#"


def is_logged(line: str) -> bool:
    """Whether the line looks like one of a log, whatever it says."""
    return _LOGGED.match(line) is not None or message(line) is not line


def read_log_lines(lines: Lines) -> Iterator[HistoryOp]:
    """The operations of a log. Raises HistoryError, in one line, also if there is none."""
    position = 0
    for written in lines:
        line = message(written)
        found = _OPERATION.search(line)
        if found is None:
            if _BEGUN.search(line) or (line.strip() and not line.endswith("\n") and is_logged(line)):
                raise lines.torn_or(line, "not an operation (process, :type, :f and value)")
            if line.strip():
                lines.pass_over(line)
            continue
        process, type_, f, rest = found.groups()
        if not written.endswith("\n") and line is written:
            lines.remark("the last line has no end: if the file is truncated, its value may be incomplete")
        value, error = _value_and_error(rest, type_, lines)
        client = int(process) if process.isdigit() else NEMESIS
        yield HistoryOp(position, None, type_, client, _function(f, lines), None, value, error, {}, lines.number)
        position += 1
    if not position:
        raise lines.refusal("no operation of Jepsen's was found in this log", max(lines.number, 1))


def _function(text: str, lines: Lines) -> Any:
    """The function's name; the nemesis's may be a vector of names."""
    (f,) = read_piece(text, lines)
    return Keyword(UNNAMED) if f is None else f


def _value_and_error(rest: str, type_: str, lines: Lines) -> tuple[Any, Any]:
    """The value is EDN without tabs; what follows the next tab is the error."""
    written, _, said = rest.partition("\t")
    forms = read_piece(written, lines)
    if not forms:
        raise lines.torn_or(rest, "an operation without a value")
    value, error = forms[0], forms[1] if len(forms) > 1 else _error(said.strip(), lines)
    if type_ in (FAIL, INFO) and error is None and isinstance(value, Keyword):
        return None, value
    return value, error


def _error(said: str, lines: Lines) -> Any:
    """An error in EDN as what it means, any other as it stands."""
    if said.startswith((":", "[", "{")):
        try:
            forms = read_piece(said, lines)
        except HistoryError:
            return said
        if len(forms) == 1:
            return forms[0]
    return said or None
