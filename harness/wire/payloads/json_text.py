"""Reads JSON without changing it: a number keeps its digits, and a field can be cut out as it is written."""

import json
import re
from collections.abc import Iterator
from typing import Self

from fencepost.harness.wire.payloads.schemas import PayloadError

_SEPARATORS = re.compile(r"[\s,:]*")
_DECODER = json.JSONDecoder()


class WrittenNumber(float):
    """A number with a fraction or an exponent. Its text is the one that was read, such as `19.90`."""

    text: str

    def __new__(cls, text: str) -> Self:
        number = super().__new__(cls, text)
        number.text = text
        return number

    def __str__(self) -> str:
        return self.text


def from_json(text: str | bytes) -> object:
    """Parse JSON. Raises PayloadError."""
    try:
        return json.loads(text, parse_float=WrittenNumber)
    except RecursionError, ValueError:
        raise PayloadError("it is not JSON") from None


def members(text: str, start: int = 0) -> Iterator[tuple[str, slice]]:
    """Yield the name or the index of each member of the valid JSON at `start`, and where its value is."""
    start = _next_token(text, start)
    if text[start] not in "{[":
        return
    end, index = start + 1, 0
    while text[position := _next_token(text, end)] not in "}]":
        name = str(index)
        if text[start] == "{":
            name, end = _DECODER.raw_decode(text, position)
            position = _next_token(text, end)
        _, end = _DECODER.raw_decode(text, position)
        yield name, slice(position, end)
        index += 1


def span_of(text: str, path: str) -> slice:
    """Return where a field such as `order.lines.0.id` is; `.` is the whole. Raises PayloadError."""
    from_json(text)
    span = slice(_next_token(text, 0), len(text.rstrip()))
    for name in filter(None, path.split(".")):
        if (found := dict(members(text, span.start)).get(name)) is None:
            raise PayloadError(f"it has no field {path}")
        span = found
    return span


def unquoted(written: str) -> str:
    """Return the text of a string, and any other valid JSON as it is."""
    return str(json.loads(written)) if written.startswith('"') else written


def _next_token(text: str, position: int) -> int:
    found = _SEPARATORS.match(text, position)
    assert found is not None
    return found.end()
