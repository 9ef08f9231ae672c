"""Reads JSON objects from a text: one per line, spread over several lines, or as the elements of one array."""

import json
import re
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.histories.formats.json_keywords import has_marks, unmarked
from fencepost.histories.formats.scanning import BETWEEN_FORMS, Notation
from fencepost.histories.formats.source import MAX_DEPTH, TOO_DEEP, Lines, is_comment

#: Decodes the keywords in a value (see `json_keywords`).
type Unmark = Callable[[Any], Any]

_TEXT = re.compile(r'"[^"\\]*+(?:\\.[^"\\]*+)*+"?')
_BLANKS = re.compile(r"\s*")


def read_values(lines: Lines, unmark: Unmark | None = None, pauses: bool = False) -> Iterator[tuple[int, Any]]:
    """Yield each value with the line at which it begins. Raises HistoryError.

    Only a few objects are in memory at a time, but an array is read as a whole. Comment lines are skipped.
    pauses: also yield `BETWEEN_FORMS`.
    """
    if not pauses:
        yield from _plain_blocks(lines)
    yield from _line_by_line(lines, unmark, pauses)


def _plain_blocks(lines: Lines) -> Iterator[tuple[int, Any]]:
    for first, block in lines.blocks():
        values = _plain_objects(block)
        if values is None:
            lines.put_back(block)
            break
        yield from enumerate(values, first)


def _plain_objects(block: str) -> list[Any] | None:
    """Parse many lines at once, which is twice as fast. Return None unless each is one object and needs no check."""
    rows = block.removesuffix("\n").split("\n")
    if (
        block[0] != "{"
        or block.count("\n{") != len(rows) - 1
        or ("\\" in block and has_marks(block))
        or any(row.count("[") + row.count("{") > MAX_DEPTH for row in rows if len(row) > 2 * MAX_DEPTH)
    ):
        return None
    try:
        values: list[Any] = _DECODER.decode(f"[{','.join(rows)}]")
    except ValueError, RecursionError:
        return None
    if len(values) != len(rows) or {*map(type, values)} != {dict}:
        return None
    # These are the names of inner objects, duplicate names, and keywords (strings that begin with a colon).
    unaccounted = block.count('":') - sum(map(len, values))
    if unaccounted > 0:
        unaccounted -= sum([len(item) for value in values for item in value.values() if type(item) is dict])
    return values if unaccounted == 0 else None


def _line_by_line(lines: Lines, unmark: Unmark | None, pauses: bool) -> Iterator[tuple[int, Any]]:
    while True:
        if pauses:
            yield lines.number, BETWEEN_FORMS
        if not (line := next(lines, "")):
            return
        if line[0] == "{":  # one object on one line
            try:
                value, end = _SCAN(line, 0)
            except ValueError, StopIteration, RecursionError:
                end = _NOWHERE
            if line[end:] in ("\n", ""):
                yield lines.number, _read(lines, line, value, unmark)
                continue
        start = line.lstrip()
        if not start:
            continue
        if is_comment(start):
            lines.skip(line)
            continue
        if start[0] == "[":
            yield from _array(lines, line, unmark)
            return
        number = lines.number
        text = _whole_objects(lines, line) if start[0] == "{" else line
        place = _after_blanks(text, 0)
        counted = 0
        while place < len(text):
            number, counted = number + text.count("\n", counted, place), place
            value, end = _next(lines, text, place, number)
            yield number, _read(lines, text[place:end], value, unmark)
            place = _after_blanks(text, end)


def _read(lines: Lines, text: str, value: Any, unmark: Unmark | None) -> Any:
    if len(text) > 2 * MAX_DEPTH:
        check_depth(lines, text, value)
    if type(value) is dict and (names := text.count('":')) > len(value):
        inner = sum([len(item) for item in value.values() if type(item) is dict])
        if names > len(value) + inner:  # rare, and necessary for a duplicate name
            _check_names(lines, text)
    return value if unmark is None or not has_marks(text) else unmark(value)


def _check_names(lines: Lines, text: str) -> None:
    """Raise HistoryError if an object has the same name twice. Python would silently keep only the last value."""

    def check(pairs: list[tuple[str, Any]]) -> None:
        if len(dict(pairs)) < len(pairs):
            ((name, _),) = Counter(name for name, _ in pairs).most_common(1)
            raise lines.error(f"an object with the name {name!r:.40} twice; keep one of them")

    json.loads(text, object_pairs_hook=check)


def check_depth(lines: Lines, text: str, value: Any) -> None:
    """Raise HistoryError if the value, which was read from this text, is nested too deep."""
    if text.count("[") + text.count("{") <= MAX_DEPTH:
        return
    level = [value] if isinstance(value, list | dict) else []
    for _ in range(MAX_DEPTH):
        level = [
            item
            for held in level
            for item in (held.values() if isinstance(held, dict) else held)
            if isinstance(item, list | dict)
        ]
        if not level:
            return
    raise lines.error(TOO_DEEP)


def _whole_objects(lines: Lines, line: str) -> str:
    """Return the line together with the following lines, up to the end of its objects."""
    parts, depth = [line], _depth(line)
    while depth > 0:
        ahead = next(lines.look_ahead(1), "")
        if not ahead or (ahead[0] == "{" and parts[-1].rstrip()[-1:] not in ("[", ",", "")):
            break  # the next object begins, so this one is truncated
        parts.append(next(lines))
        depth += _depth(ahead)
    return "".join(parts)


def _depth(line: str) -> int:
    """Return how many more objects and arrays the line opens than it closes."""
    bare = _TEXT.sub("", line)
    return bare.count("{") + bare.count("[") - bare.count("}") - bare.count("]")


def _next(lines: Lines, text: str, place: int, number: int) -> tuple[Any, int]:
    """Return the value at index `place` of the text, and the index after it. `number` is its line number."""
    try:
        return _DECODER.raw_decode(text, place)
    except ValueError:
        raise lines.line_error(text[place:], "not JSON", number) from None
    except RecursionError:
        raise lines.error(TOO_DEEP, number) from None


def _array(lines: Lines, first: str, unmark: Unmark | None) -> Iterator[tuple[int, Any]]:
    begun = lines.number
    text = first + "".join(lines)
    place, number, counted = text.index("[") + 1, begun, 0
    while True:
        place = _after_blanks(text, place)
        number += text.count("\n", counted, place)
        counted = place
        if text[place : place + 1] == "]":
            break
        try:
            value, end = _DECODER.raw_decode(text, place)
        except ValueError:
            if place >= len(text):
                raise lines.error(
                    "truncated: the array has no end (its writer was killed or the disk was full)", number
                ) from None
            raise lines.error(f"not JSON, or truncated: {text[place : place + 60].strip()!r}", number) from None
        except RecursionError:
            raise lines.error(TOO_DEEP, number) from None
        yield number, _read(lines, text[place:end], value, unmark)
        place = _after_blanks(text, end)
        if text[place : place + 1] == ",":
            place += 1
        elif text[place : place + 1] != "]":
            number += text.count("\n", counted, place)
            counted = place
            raise lines.error("truncated: the array goes on without a comma or an end", number)
    if text[place + 1 :].strip():
        raise lines.error("something follows the end of the array", number)


def _after_blanks(text: str, place: int) -> int:
    blanks = _BLANKS.match(text, place)
    return place if blanks is None else blanks.end()


def _no_constant(text: str) -> None:
    raise ValueError(f"{text} is not JSON")


def _decode_atom(token: str) -> Any:
    value = _DECODER.decode(token)
    if token.startswith('"\\') and value.startswith((":", '"')):
        raise ValueError("only the whole line shows whether this is an encoded keyword or key")
    return unmarked(value)


JSON_NOTATION = Notation(False, _decode_atom)
#: Created once, because creating a decoder takes as long as reading a line.
_DECODER = json.JSONDecoder(parse_constant=_no_constant)
#: JSON in which no string is an encoded keyword.
PLAIN_JSON_NOTATION = Notation(False, _DECODER.decode)
_SCAN: Callable[[str, int], tuple[Any, int]] = vars(_DECODER)["scan_once"]
#: An index that is never the end of a line.
_NOWHERE = 0
