"""Recognises the lines of a history that are not operations, such as `{"type": "meta", "suite": "nightly"}`.

In `edn`, `jsonl` and `intervals`, these lines are skipped and counted:

- a type such as `meta`, `header`, `comment`, `log`, `phase` or `nemesis`, unless the line has a client's function, or a
  process and a function;
- any other unknown type, or none, if the line has no field of an operation: `{"seed": 7}`;
- `info` without a process, unless its function is a client's: `{"type": "info", "f": "start-partition"}`;
- in JSON, a line that begins with `#` or `//`.

Other lines are errors, because a misspelt completion could hide a violation. So is a line that wraps operations:
`{"event": {...}}`. `--function gauge=ignore` skips all lines of the type `gauge`.
"""

import re
from collections.abc import Iterable
from typing import Any

from fencepost.histories.event import COMPLETIONS, INVOKE
from fencepost.histories.foreign.names import IGNORE, NameMapping, normalize_name, words_of
from fencepost.histories.foreign.operations import NEMESIS
from fencepost.histories.foreign.outcomes import CLIENT_FUNCTIONS, is_success, suggests_failure

_TYPES = frozenset(
    {
        "annotation",
        "checkpoint",
        "comment",
        "config",
        "debug",
        "fault",
        "footer",
        "header",
        "heartbeat",
        "log",
        "mark",
        "marker",
        "meta",
        "metadata",
        NEMESIS,
        "note",
        "phase",
        "setup",
        "stats",
        "summary",
        "teardown",
    }
)
#: Names of fields that belong to an operation.
_FIELDS = frozenset(
    {
        "process",
        "p",
        "proc",
        "pid",
        "clientid",
        "f",
        "key",
        "value",
        "val",
        "v",
        "arg",
        "args",
        "error",
        "id",
        "opid",
        "call",
        "return",
        "input",
        "output",
        "in",
        "out",
        "res",
        "result",
        "ret",
        "response",
        "reply",
        "status",
        "ok",
    }
)
#: Words in the type of an invocation or a completion.
_ENDS = frozenset(
    {
        "invoke",
        "invocation",
        "call",
        "return",
        "ok",
        "okay",
        "info",
        "done",
        "complete",
        "completion",
        "result",
        "request",
        "response",
        "reply",
    }
)
_QUOTED_EVENT = re.compile(r'"type"\s*:\s*"(?:invoke|ok|fail)"|:type\s+:(?:invoke|ok|fail)\b')


def is_marker(type_: Any, fields: dict[Any, Any], names: NameMapping) -> bool:
    """Return whether a line is not an operation. Its type is missing, or is not that of an event."""
    if type_ is not None and not isinstance(type_, str):
        return False
    if type_ is not None and names.function(type_) == IGNORE:
        return True
    if fields.get("process") != NEMESIS and any(map(holds_operation, fields.values())):
        return False
    if fields.get("process") == NEMESIS:
        return True
    if normalize_name(type_ or "") in _TYPES:
        f = fields.get("f")
        is_clients = normalize_name(names.function(f) or str(f)) in CLIENT_FUNCTIONS
        return f is None or (fields.get("process") is None and not is_clients)
    return not _has_operation_field(fields) and not any(map(_is_end, (type_, *fields.values())))


def holds_operation(value: Any) -> bool:
    """Return whether a field wraps operations, as a logger or a batch does: in an object, a list or a text."""
    if isinstance(value, str):
        return _QUOTED_EVENT.search(value) is not None
    if isinstance(value, dict):
        is_operation = "f" in value and value.get("type") in (INVOKE, *COMPLETIONS)
        is_operation = is_operation or ("call" in value and "input" in value)
        return (is_operation and value.get("process") != NEMESIS) or any(map(holds_operation, value.values()))
    return isinstance(value, list) and any(map(holds_operation, value))


def _has_operation_field(names: Iterable[Any]) -> bool:
    return any(normalize_name(str(name)) in _FIELDS for name in names)


def _is_end(value: Any) -> bool:
    """Return whether the value is a word for the type of an invocation or a completion."""
    return (
        isinstance(value, str)
        and len(words := words_of(value[:40])) == 1
        and (words[0] in _ENDS or is_success(value) or suggests_failure(value))
    )
