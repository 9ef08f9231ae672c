"""Encodes EDN keywords in JSON, so that a history survives the conversion from EDN to JSON and back.

Keywords survive a conversion to JSON and back:

| EDN | JSON |
| --- | --- |
| `:type :ok`, `:f :write`, `[[:append 9 1] [:r 9 nil]]` | plain strings; the position implies a keyword |
| `:x` elsewhere | `":x"`; a string that begins with a colon gets a second one |
| `{:from 0}`, `{0 10}`, `{"a" 1}` | `{"from": 0}`, `{"0": 10}`, `{"\\"a\\"": 1}` |
| `#{1 2}` | `[1, 2]`: a set comes back as a list |
"""

import io
import json
import re
from typing import Any

from fencepost.histories.errors import HistoryError
from fencepost.histories.formats.edn import Keyword, TextKey, distinct_keys, read_piece, write_form
from fencepost.histories.formats.source import Lines

#: The names of micro-operations in the histories of Elle, Knossos and Jepsen.
_MICRO_OPERATIONS = frozenset({"r", "w", "append", "read", "write", "send", "poll"})
_NAME = re.compile(r"[A-Za-z*!_?<>=+-][\w*!?<>=+./-]*")
_NUMBER = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?")


def has_marks(line: str) -> bool:
    """Return whether this line of JSON may contain an encoded keyword or an encoded key."""
    # Look for a string that begins with a colon or a quotation mark. A regular expression is ten times slower.
    return '[":' in line or ',":' in line or ':":' in line or '{":' in line or ' ":' in line or '"\\"' in line


def unmarked(value: Any) -> Any:
    """Return a JSON value with its keywords decoded."""
    if isinstance(value, str):
        if value[:1] != ":":
            return value
        return value[1:] if value[1:2] == ":" else keyword(value[1:], value)
    if isinstance(value, list):
        return [unmarked(item) for item in value]
    if isinstance(value, dict):
        keys, items = [*map(_unmarked_key, value)], [*map(unmarked, value.values())]
        made = dict(zip(keys, items, strict=True))
        return made if len(made) == len(keys) else dict(zip(distinct_keys(keys), items, strict=True))
    return value


def _unmarked_key(key: str) -> str:
    if len(key) > 1 and key[0] == key[-1] == '"':
        try:
            return TextKey(json.loads(key, strict=False))
        except ValueError:
            return key
    found: str = unmarked(key)
    return found


def marked(value: Any) -> Any:
    """Return a value with its keywords encoded for JSON. The names of micro-operations stay plain strings."""
    if isinstance(value, list | tuple):
        return [
            [str(item[0]), *map(_marked_inside, item[1:])] if _is_micro_operation(item) else _marked_inside(item)
            for item in value
        ]
    return _marked_inside(value)


def keyword(name: str, otherwise: str | None = None) -> str:
    """Return the name as a keyword. If it is not a valid one, return `otherwise`, or else the name as a string."""
    return Keyword(name) if _NAME.fullmatch(name) else name if otherwise is None else otherwise


def _marked_inside(value: Any) -> Any:
    if isinstance(value, Keyword):
        return f":{value}"
    if isinstance(value, str):
        return f":{value}" if len(value) > 1 and value[0] == ":" else value
    if isinstance(value, list | tuple):
        return [_marked_inside(item) for item in value]
    if isinstance(value, dict):
        return {_marked_key(key): _marked_inside(item) for key, item in value.items()}
    return value


def _marked_key(key: Any) -> str:
    if isinstance(key, TextKey):
        return json.dumps(key)
    if isinstance(key, Keyword):
        return str(key) if _NAME.fullmatch(key) else f":{key}"
    return _marked_inside(key) if isinstance(key, str) else write_form(key)


def with_keywords(value: Any) -> Any:
    """Return a value from JSON or Python with keywords in the positions where Jepsen's EDN has them."""
    if isinstance(value, list | tuple):
        return [
            [Keyword(item[0]), *map(_with_keys, item[1:])] if _is_micro_operation(item) else _with_keys(item)
            for item in value
        ]
    return _with_keys(value)


def _with_keys(value: Any) -> Any:
    if isinstance(value, list | tuple):
        return [_with_keys(item) for item in value]
    if isinstance(value, dict):
        return {_edn_key(key): _with_keys(item) for key, item in value.items()}
    return value


def _edn_key(key: Any) -> Any:
    if type(key) is not str:
        return key
    if key[:1] == "[" or key in ("nil", "true", "false") or _NUMBER.fullmatch(key):
        try:
            (only,) = read_piece(f"{{{key} nil}}", Lines(io.BytesIO(), "key"))
            return next(iter(only))
        except HistoryError, ValueError:
            return key
    return keyword(key)


def _is_micro_operation(item: Any) -> bool:
    return (
        isinstance(item, list | tuple) and len(item) > 0 and isinstance(item[0], str) and item[0] in _MICRO_OPERATIONS
    )
