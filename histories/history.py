"""Read and write a history as JSON Lines.

The first line is the header, then come the events, then the end line with their number and the digests. A history
without an end line is unfinished; it is read with a note. An unreadable line raises an error that names it.
`docs/reference/history-format.md` describes every field.
"""

import hashlib
import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

from fencepost.histories.errors import HistoryError
from fencepost.histories.event import COMPLETIONS, FAULT, INVOKE, OBSERVE, Event
from fencepost.histories.header import Header
from fencepost.histories.old_headers import upgraded
from fencepost.histories.recorder import digest
from fencepost.histories.text.decoding import encoding_of

#: The version of the format, in the header's `format`.
FORMAT = 1

_TYPES = (INVOKE, *COMPLETIONS, FAULT, OBSERVE)
_FIELDS = frozenset(Event._fields)
#: The JSON type of each field. `value` can have any type.
_FIELD_TYPES: dict[str, type] = {
    "index": int,
    "time_us": int,
    "type": str,
    "f": str,
    "process": int,
    "node": int,
    "key": str,
    "error": str,
    "epochs": dict,
}


@dataclass(slots=True)
class History:
    """The content of a history file.

    notes: warnings for the user, such as that it is unfinished or edited.
    is_edited: the header or the events do not match the digests in the end line.
    """

    header: Header
    events: list[Event]
    digest: str
    finished: bool
    notes: list[str] = field(default_factory=list)
    is_edited: bool = False


def write_history(file: IO[str], header: Header, events: Sequence[Event]) -> str:
    """Write a whole history to an open text file, and return its digest. Raises OSError if writing fails."""
    header = Header.of({"format": FORMAT, **header})
    file.write(_line({"header": header}))
    written = digest(events, file.write)
    file.write(_line({"end": {"events": len(events), "digest": written, "header_digest": _header_digest(header)}}))
    return written


def read_history(path: Path | str) -> History:
    """Read a history file. Raises HistoryError if it cannot be read."""
    path = Path(path)
    try:
        with path.open("rb") as start:
            encoding = encoding_of(start.read(3))
        with path.open(encoding=encoding) as file:
            return _read(str(path), file)
    except UnicodeDecodeError as error:
        raise HistoryError(f"{path}: not a history: not UTF-8 text ({error.reason} at byte {error.start})") from None
    except OSError as error:
        raise HistoryError(f"{path}: cannot be read: {error.strerror or error}") from None


def _read(name: str, lines: Iterable[str]) -> History:
    numbered = enumerate(lines, 1)
    header = read_header(name, numbered)
    events: list[Event] = []
    end: dict[str, Any] | None = None
    gaps: list[str] = []
    for number, line in numbered:
        if end is not None:
            raise HistoryError(f"{name} line {number}: there is more after the end line; take it out")
        data = read_object(name, number, line)
        if "end" in data:
            end = data["end"] if isinstance(data["end"], dict) else {}
            continue
        event = event_of(name, number, data)
        if events and event.index != events[-1].index + 1 and len(gaps) < 3:
            gaps.append(f"line {number}: event {event.index} follows event {events[-1].index}")
        events.append(event)
    history = History(upgraded(header), events, digest(events), end is not None, gaps)
    if end is None:
        history.notes.append("unfinished: there is no end line, so its writer was killed or the file was truncated")
    elif end.get("digest") != history.digest:
        history.is_edited = True
        history.notes.append("changed since it was written: the digest in the end line does not match")
    elif end.get("header_digest", _header_digest(header)) != _header_digest(header):
        history.is_edited = True
        history.notes.append("changed since it was written: the header does not match its digest in the end line")
    return history


def _header_digest(header: Header) -> str:
    """Return the SHA-256 of the header.

    The header chooses the checkers, so an edit of it must show. Older histories do not have this digest.
    """
    # JSON turns integer keys into strings, which sort differently.
    return hashlib.sha256(_line(json.loads(_line(header))).encode()).hexdigest()


def read_header(name: str, numbered: Iterator[tuple[int, str]]) -> Header:
    """Consume the first of the numbered lines and return its header. Raises HistoryError."""
    for number, line in numbered:
        data = read_object(name, number, line)
        header = data.get("header")
        if not isinstance(header, dict):
            raise HistoryError(f'{name} line 1: a history begins with a line {{"header": {{...}}}}')
        if header.get("format") != FORMAT:
            raise HistoryError(
                f"{name} line 1: format {header.get('format')!r} cannot be read; this Fencepost reads format {FORMAT}"
            )
        return Header.of(header)
    raise HistoryError(f'{name}: empty; a history begins with a line {{"header": {{...}}}}')


def read_object(name: str, number: int, line: str) -> dict[str, Any]:
    """Return the JSON object of one line. Raises HistoryError."""
    try:
        data = json.loads(line, parse_constant=_no_constant)
    except ValueError:
        if line.endswith("\n"):
            raise HistoryError(f"{name} line {number}: not JSON: {line.strip()[:60]!r}") from None
        raise HistoryError(
            f"{name} line {number}: torn (its writer was killed or the disk was full): "
            f"{line.strip()[:60]!r}; delete this line to read what is before it"
        ) from None
    except RecursionError:
        raise HistoryError(f"{name} line {number}: nested too deep") from None
    if not isinstance(data, dict):
        raise HistoryError(f"{name} line {number}: a JSON object is expected, not {line.strip()[:60]!r}")
    return data


def _no_constant(text: str) -> None:
    raise ValueError(f"{text} is not JSON")


def event_of(name: str, number: int, data: dict[str, Any]) -> Event:
    """Return the event of one line. Raises HistoryError for an unknown or missing field, or a wrong type."""
    for field_name, value in data.items():
        if field_name not in _FIELDS:
            raise HistoryError(
                f"{name} line {number}: unknown field {field_name!r}; an event has {', '.join(Event._fields)}"
            )
        wanted = _FIELD_TYPES.get(field_name)
        if wanted is not None and (not isinstance(value, wanted) or isinstance(value, bool)):
            raise HistoryError(f"{name} line {number}: {field_name} is {value!r:.40}, not {_TYPE_NAMES[wanted]}")
    for field_name in ("index", "time_us", "type", "f"):
        if field_name not in data:
            raise HistoryError(f"{name} line {number}: the event has no {field_name}")
    if any(not isinstance(epoch, int) for epoch in data.get("epochs", {}).values()):
        raise HistoryError(f"{name} line {number}: epochs holds something that is not a whole number")
    if data["type"] not in _TYPES:
        raise HistoryError(f"{name} line {number}: type {data['type']!r} must be one of {', '.join(_TYPES)}")
    return Event(**data)


_TYPE_NAMES = {int: "a whole number", str: "a text", dict: "an object"}


def _line(data: dict[str, Any]) -> str:
    return json.dumps(data, separators=(",", ":"), ensure_ascii=True, sort_keys=True) + "\n"
