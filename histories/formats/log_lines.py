r"""Reads the operations in Jepsen's logs.

A line has the process, type, function, value and an optional error, separated by tabs (shown as spaces):

    2024-05-01 10:00:01,100{GMT}  INFO  [jepsen worker 3] jepsen.util: 3  :invoke  :cas  [1 4]
    INFO  jepsen.util - 3  :info  :cas  [1 4]  :timed-out

`jepsen.log` and Porcupine's test data have such lines. In `history.txt` they begin with the process. The function and
the value are EDN. The error is the free text of the client's exception, and may span several lines. Old logs put the
error of a failed or indeterminate operation in place of its value, as a keyword.

A log in JSON (`:logging-json? true`) has the same lines as each object's `message`.

Other lines (setup, waiting, stack traces) are skipped and counted. A malformed line is an error only if it begins like
an operation.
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

#: The text before an operation: nothing, or the name of the logger.
_BEFORE = r"(?:^|jepsen\.(?:util|print|core)(?:: | - |\s+))"
_BEGUN = re.compile(_BEFORE + r"(?:(?:[0-9]+|:nemesis)\t+:|[\w-]+[ \t]+:(?:invoke|ok|fail|info)[ \t]+:)")
_OPERATION = re.compile(
    r"(?:^|[^\S\n])([0-9]+|:nemesis)[ \t]+:(invoke|ok|fail|info)[ \t]+"
    r"(nil|:[^\s\[\]{}()]+|\[[^\t\n]*\])[ \t]+(\S[^\n]*)"
)
#: The start of a log line: an optional date, time and zone, and then the level.
_LOGGED = re.compile(r"(?:\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d\S*\s+)?(?:INFO|WARN|ERROR|DEBUG)\s")


def message(line: str) -> str:
    """Return the `message` of a log line in JSON. Return any other line unchanged."""
    if line[:1] != "{" or '"logger_name"' not in line:
        return line
    try:
        return str(json.loads(line)["message"]) + "\n"
    except ValueError, KeyError:
        return line


def is_operation(line: str) -> bool:
    """Return whether the line contains an operation."""
    return _OPERATION.search(line) is not None and line.lstrip()[:1] not in "{[(#"


def is_logged(line: str) -> bool:
    """Return whether the line looks like a log line."""
    return _LOGGED.match(line) is not None or message(line) is not line


def read_log_lines(lines: Lines) -> Iterator[HistoryOp]:
    """Yield the operations of a log. Raises HistoryError, also if the log has no operations."""
    position = 0
    for written in lines:
        line = message(written)
        found = _OPERATION.search(line)
        if found is None:
            if _BEGUN.search(line) or (line.strip() and not line.endswith("\n") and is_logged(line)):
                raise lines.line_error(line, "not an operation (process, :type, :f and value)")
            if line.strip():
                lines.skip(line)
            continue
        process, type_, f, rest = found.groups()
        if not written.endswith("\n") and line is written:
            lines.remark("the last line has no end: if the file is truncated, its value may be incomplete")
        value, error = _value_and_error(rest, type_, lines)
        client = int(process) if process.isdigit() else NEMESIS
        yield HistoryOp(position, None, type_, client, _function(f, lines), None, value, error, {}, lines.number)
        position += 1
    if not position:
        raise lines.error("no Jepsen operation was found in this log", max(lines.number, 1))


def _function(text: str, lines: Lines) -> Any:
    """Return the function's name. For the nemesis it may be a vector of names."""
    (f,) = read_piece(text, lines)
    return Keyword(UNNAMED) if f is None else f


def _value_and_error(rest: str, type_: str, lines: Lines) -> tuple[Any, Any]:
    """Split the rest of a line into the value (EDN without tabs) and the error after the next tab."""
    written, _, error_text = rest.partition("\t")
    forms = read_piece(written, lines)
    if not forms:
        raise lines.line_error(rest, "an operation without a value")
    value, error = forms[0], forms[1] if len(forms) > 1 else _error(error_text.strip(), lines)
    if type_ in (FAIL, INFO) and error is None and isinstance(value, Keyword):
        return None, value
    return value, error


def _error(error_text: str, lines: Lines) -> Any:
    """Parse the error if it is EDN. Otherwise return its text."""
    if error_text.startswith((":", "[", "{")):
        try:
            forms = read_piece(error_text, lines)
        except HistoryError:
            return error_text
        if len(forms) == 1:
            return forms[0]
    return error_text or None
