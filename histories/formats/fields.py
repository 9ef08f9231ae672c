"""Converts between Jepsen's fields and `HistoryOp`. EDN and JSON Lines both use this."""

import json
import re
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice
from typing import Any

from fencepost.histories import compiled
from fencepost.histories.errors import HistoryError
from fencepost.histories.event import COMPLETIONS, INFO, INVOKE
from fencepost.histories.foreign.names import normalize_name
from fencepost.histories.foreign.operations import NEMESIS, REAL_TIME, HistoryOp, SessionOp
from fencepost.histories.foreign.outcomes import CLIENT_FUNCTIONS
from fencepost.histories.foreign.recordings import RECORDING_FORMAT, is_recording_header
from fencepost.histories.foreign.time_values import parse_time
from fencepost.histories.formats.markers import holds_operation, is_marker
from fencepost.histories.formats.renamed import renamed
from fencepost.histories.formats.scanning import BETWEEN_FORMS, Notation, Scanner
from fencepost.histories.formats.source import Lines
from fencepost.histories.formats.times import FIRST_TIME, LAST_TIME, time_of, with_time_field
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import ignoring

TYPES = (INVOKE, *COMPLETIONS)
_TYPES = {name: name for name in TYPES}
#: The fields that are attributes of `HistoryOp`. All others go into `extra`.
_NAMED = frozenset({"index", "time", "type", "process", "f", "key", "value", "error"})
_NOTHING: dict[str, Any] = {}
#: The function of an operation without `f`. Elle's small examples omit it.
UNNAMED = "txn"
_WHOLE = re.compile(r"\s*-?[0-9]{1,20}\s*")


def scanned_operations(
    lines: Lines, read: Callable[[bool], Iterable[tuple[int, Any]]], notation: Notation
) -> Iterator[HistoryOp]:
    """Yield the operations of a text. The C part reads its ordinary lines, if it was built. Raises HistoryError.

    read: the Python reader. Its argument says whether it must pause for the scanner.
    """
    scanner = None if compiled.extension() is None else Scanner(lines, notation)
    return operations_of(lines, read(scanner is not None), scanner)


def operations_of(
    lines: Lines, objects: Iterable[tuple[int, Any]], scanner: Scanner | None = None
) -> Iterator[HistoryOp]:
    """Yield the operation for each line number and its fields. Markers are skipped. Raises HistoryError."""
    ops = with_time_field(chain.from_iterable(_Reader(lines, scanner).batches(objects)), lines)
    first = [*islice(ops, 1)]
    if first and first[0].time is None and first[0].extra.get(REAL_TIME) is False:
        lines.remark(f'the lines have "{REAL_TIME}" false: only the operations of one process are ordered')
        return map(_in_session, chain(first, ops))
    return chain(first, ops)


def _in_session(op: HistoryOp) -> SessionOp:
    return SessionOp._make(op._replace(extra={name: value for name, value in op.extra.items() if name != REAL_TIME}))


class _Reader:
    """Converts the maps of one file to operations."""

    def __init__(self, lines: Lines, scanner: Scanner | None) -> None:
        self._lines = lines
        self._scanner = scanner
        self._position = 0
        #: The functions that were invoked without a process.
        self._unnamed: set[str] = set()
        #: The error for the first marker. It applies if the file has nothing but markers.
        self._refusal: HistoryError | None = None

    def batches(self, objects: Iterable[tuple[int, Any]]) -> Iterator[Iterable[HistoryOp]]:
        """Yield the operations in batches. Each must be used up before the next is asked for."""
        remaining = iter(objects)
        for first in remaining:
            yield self._until_pause(chain([first], remaining))
            if self._scanner is not None:
                for events, maps in self._scanner.batches(lambda: self._position):
                    self._position += len(events)
                    yield events
                    yield self._until_pause(maps)
        if not self._position and self._refusal is not None:
            raise self._refusal

    def _until_pause(self, objects: Iterable[tuple[int, Any]]) -> Iterator[HistoryOp]:
        is_renaming, is_named, new = bool(self._lines.reading.names.fields), _NAMED.issuperset, tuple.__new__
        for number, data in objects:
            if type(data) is dict and is_named(data) and not is_renaming:  # every field as Jepsen writes it
                get = data.get
                index, time, type_, process, f = (
                    get("index", self._position),
                    get("time"),
                    get("type"),
                    get("process"),
                    get("f"),
                )
                if (
                    type(process) is int
                    and type(index) is int
                    and index >= 0
                    and isinstance(f, str)
                    and (time is None or (type(time) is int and FIRST_TIME <= time <= LAST_TIME))
                    and type_ in TYPES
                ):
                    yield new(
                        HistoryOp,
                        (
                            index,
                            time,
                            _TYPES[type_],
                            process,
                            f,
                            get("key"),
                            get("value"),
                            get("error"),
                            _NOTHING,
                            number,
                        ),
                    )
                    self._position += 1
                    continue
            if data is BETWEEN_FORMS:
                return
            op = self._operation(number, self._position, data)
            if op is not None:
                yield op
                self._position += 1

    def _operation(self, number: int, position: int, written: Any) -> HistoryOp | None:
        """Return the operation with these fields, or None for a marker. `position` is the default for its index."""
        lines = self._lines
        if not isinstance(written, dict):
            raise lines.error(
                f"an operation is expected, a map with type, process, f and value, not {literal(str(written)[:60])}",
                number,
            )
        if is_recording_header(written):
            if position or written["recording"] > RECORDING_FORMAT:
                advice = "check each recording by itself" if position else "it needs a newer Fencepost"
                raise lines.error(f"this recording cannot be read; {advice}", number)
            if not isinstance(failures := written.get("failures", ()), list | tuple):
                raise lines.error("the failures of a recording must be a list; save the recording again", number)
            lines.reading.begin_recording(written["unit"], map(str, failures))
            return None
        data = renamed(written, lines.reading)
        given = data.get("type")
        type_ = _TYPES.get(given.strip().lower()) if isinstance(given, str) else None
        if type_ is None and not is_marker(given, data, lines.reading.names):
            raise self._type_error(number, data)
        if type_ is None or (type_ == INFO and self._is_remark(data)):
            self._refusal = self._refusal or (None if type_ else self._type_error(number, data))
            lines.skip(json.dumps(written, default=str, skipkeys=True), number)
            return None
        process, f = self._process(number, data), self._function(number, data)
        if process is None and type_ == INVOKE:
            self._unnamed.add(f)
        extra = {name: data[name] for name in data if name not in _NAMED}
        time = time_of(lines, number, "time", data.get("time"))
        index = _whole(lines, number, "index", data.get("index"))
        return HistoryOp(
            position if index is None or index < 0 else index,
            time,
            type_,
            process,
            f,
            data.get("key"),
            data.get("value"),
            data.get("error"),
            extra or _NOTHING,
            number,
        )

    def _is_remark(self, data: dict[Any, Any]) -> bool:
        """Return whether an `info` line has no process, and cannot be the completion of an operation."""
        f, value = data.get("f"), data.get("value")
        if data.get("process") is not None or (UNNAMED if f is None else str(f)) in self._unnamed:
            return False
        if f is None:
            return not isinstance(value, list)
        return normalize_name(self._lines.reading.names.function(f) or str(f)) not in CLIENT_FUNCTIONS

    def _process(self, number: int, data: dict[Any, Any]) -> Any:
        process = data.get("process")
        if isinstance(process, float) and process.is_integer():
            return int(process)
        if not (process is None or isinstance(process, (int, str))):
            raise self._lines.error(f"process is {literal(process):.40}, not a number or a name", number)
        return process

    def _function(self, number: int, data: dict[Any, Any]) -> Any:
        f = data.get("f")
        if f is None:
            return UNNAMED
        if isinstance(f, int) and self._lines.reading.names.function(f):
            return str(f).lower()
        if not isinstance(f, str) and data.get("process") != NEMESIS:  # the nemesis may use a vector: [:db :kill]
            raise self._lines.error(
                f"f is {literal(f):.40}, not a name"
                + (f"; give it one, such as --function {f}=write" if isinstance(f, int) else ""),
                number,
            )
        return f

    def _type_error(self, number: int, data: dict[Any, Any]) -> HistoryError:
        given = data.get("type")
        what = "an operation without a type" if given is None else f"type {literal(given):.40}"
        hint = ""
        if other := next((name for name, value in data.items() if given is None and value in TYPES), None):
            hint = f"; add --field {other}=type"
        elif wrapper := next((name for name, value in data.items() if holds_operation(value)), None):
            hint = f"; the field {wrapper!s:.40} holds operations: write each as a line of its own"
        elif (
            given is None
            and sum(name not in _NAMED - {"time"} and parse_time(value) is not None for name, value in data.items()) > 1
        ):
            hint = "; if a line is a whole operation, name its two times with --field NAME=call --field NAME=return"
        elif isinstance(given, str) and data.get("process") is None:
            hint = "; to skip such lines, " + ignoring(f"--function {given:.40}", "none is part of an operation")
        return self._lines.error(f"{what}; the type must be one of {', '.join(TYPES)}{hint}", number)


def fields_of(op: HistoryOp) -> dict[str, Any]:
    """Return the operation's fields under Jepsen's names. Fields that are None are omitted, except `value`."""
    fields: dict[str, Any] = {
        "index": op.index,
        "time": op.time,
        "type": op.type,
        "process": op.process,
        "f": op.f,
        "key": op.key,
    }
    fields = {name: value for name, value in fields.items() if value is not None}
    fields["value"] = op.value
    if op.error is not None:
        fields["error"] = op.error
    return {**fields, **op.extra}


def _whole(lines: Lines, number: int, name: str, value: Any) -> int | None:
    """Return the value as an integer, or None. Accept 3.0 and "3", as spreadsheets write. Raises HistoryError."""
    if value is None or (isinstance(value, int) and not isinstance(value, bool)):
        return value
    if (isinstance(value, float) and value.is_integer()) or (isinstance(value, str) and _WHOLE.fullmatch(value)):
        return int(value)
    raise lines.error(f"{name} is {literal(value):.40}, not a whole number", number)
