"""The user's own records for a feed, from a file or from the output of a command.

A *feed* is the input that Fencepost gives to an application, and a *sample* is one record that it takes as a model. The
text may be JSON, CSV or plain lines. A sample is usually only a value; an object with a key and a value stands for a
whole record. A feed that runs out of samples begins again, and `renewed` then gives each a new id.
"""

import base64
import csv
import io
import json
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import islice
from typing import Any, Self

from fencepost.harness.application.deployment.templates import uuid_of, with_ids
from fencepost.harness.payloads.coding import from_json
from fencepost.harness.payloads.ids import IdPlace, as_text, field_of
from fencepost.harness.payloads.schemas import PayloadError
from fencepost.histories.errors import InputError

MOST_SAMPLES, MOST_BYTES = 100_000, 32 << 20
#: The fields of a whole record, as kcat and rpk print it.
_VALUES = frozenset({"value", "payload", "value_base64"})
_OF_RECORDS = _VALUES | {"key", "headers", "topic", "partition", "offset", "timestamp", "ts", "tstype", "broker"}
_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)
_START_OF_DOCUMENT = re.compile(r"[^\s,]")


@dataclass(frozen=True, slots=True)
class Sample:
    """One record.

    has_key: it has a key of its own, which may be null.
    """

    value: str | bytes | None
    key: str | None = None
    headers: tuple[tuple[str, str | None], ...] = ()
    has_key: bool = False

    @property
    def text(self) -> str:
        """The value for templates, which cannot use bytes."""
        return self.value if isinstance(self.value, str) else ""

    def filled(self, record_id: int, time_ms: int) -> Self:
        """Return it with its placeholders filled."""
        return replace(
            self,
            value=with_ids(self.text, record_id, time_ms) or self.value,
            key=self.key and with_ids(self.key, record_id, time_ms),
            headers=tuple((name, text and with_ids(text, record_id, time_ms)) for name, text in self.headers),
        )

    def renewed(self, place: IdPlace, record_id: int) -> Self:
        """Return it with a new id, also where its key or a header repeats that. Without an id it stays as it is."""
        value = self.value
        old: object = dict(self.headers).get(place.name) if place.part == "header" else self.key
        if place.part == "value":
            *path, name = place.name.split(".")
            try:
                old = field_of(datum := from_json(self.text), place.name)
            except PayloadError:
                return self
            if not (name and isinstance(parent := field_of(datum, ".".join(path)), dict)):
                return self
            parent[name] = _like(old, record_id)
            value = json.dumps(datum, ensure_ascii=False)
        new = {as_text(old): as_text(_like(old, record_id))}
        headers = tuple((name, text and new.get(text, text)) for name, text in self.headers)
        return replace(self, value=value, key=self.key and new.get(self.key, self.key), headers=headers)


def _like(old: object, record_id: int) -> object:
    """Return a new id of the same kind, unless a placeholder has made the old one."""
    if any(own in str(old) for own in (str(record_id), uuid_of(record_id))):
        return old
    if isinstance(old, dict):  # a union in Avro's JSON
        return {name: _like(one, record_id) for name, one in old.items()}
    if not isinstance(old, str):
        return record_id
    return uuid_of(record_id) if _UUID.fullmatch(old) else f"{old.rstrip('0123456789')}{record_id}"


def read_samples(text: str, suffix: str, has_records: bool) -> tuple[Sample, ...]:
    """Read JSON, CSV or lines of text. Raises InputError.

    suffix: that of the file's name, or nothing.
    has_records: objects with a key and a value stand for whole records.
    """
    if "\0" in text:
        raise InputError('it is not text; write bytes as lines such as {"value_base64": "AAEC"}')
    is_json = suffix in (".json", ".jsonl", ".ndjson") or (suffix != ".txt" and text.lstrip().startswith(("{", "[")))
    if suffix in (".csv", ".tsv"):
        found = _rows(text)
    elif is_json:
        found = _documents(text)
    else:
        found = _lines(text)
    values = list(islice(found, MOST_SAMPLES + 1))
    if not values:
        raise InputError("it has no record; give one on each line")
    if len(values) > MOST_SAMPLES:
        raise InputError(f"it has more than {MOST_SAMPLES:,} records; give fewer")
    if has_records and all(map(_is_record, values)):
        return tuple(_record(number, value) for number, value in enumerate(values, 1))
    return tuple(map(Sample, values))


def _lines(text: str) -> Iterator[str]:
    return (line for line in text.split("\n") if line.strip())


def _documents(text: str) -> Iterator[str]:
    """Yield each document as it is written; of a single array, its items."""
    # A placeholder may stand for a number. Digits of its length keep the positions.
    plain = re.sub(r"\$\{\s*(?:id|time_ms|id\s*%\s*\d+)\s*\}", lambda found: "1" * len(found[0]), text)
    decoder, start, stop = json.JSONDecoder(), 0, len(plain.rstrip())
    with suppress(PayloadError):
        if isinstance(from_json(plain), list):
            start, stop = plain.index("[") + 1, stop - 1
    try:
        while (following := _START_OF_DOCUMENT.search(plain, start, stop)) is not None:
            _, start = decoder.raw_decode(plain, following.start())
            yield text[following.start() : start]
    except json.JSONDecodeError as error:
        raise InputError(f"line {error.lineno}: it is not valid JSON ({error.msg}); correct that record") from None
    except (RecursionError, ValueError):
        raise InputError("a record is nested too deeply, or has too long a number; remove it") from None


def _rows(text: str) -> Iterator[str]:
    """Yield each row as an object of strings, with the names of the first line."""
    text = re.sub(r"\Asep=.(?=\n)", "", text)  # Excel's hint
    delimiter = max(",;\t", key=next(_lines(text), "").count)
    reader = csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=True, strict=True)
    rows = (row for row in reader if "".join(row).strip())
    try:
        names = [name.strip() for name in next(rows, [])]
        if any(number > 1 for name, number in Counter(names).items() if name):
            raise InputError("two columns have the same name; rename one in the first line")
        for row in rows:
            cells = list(zip(names, row, strict=False))
            if len(row) != len(names) or any(cell and not name for name, cell in cells):
                raise InputError(f"line {reader.line_num}: it does not fit the first line, which must name each column")
            yield json.dumps({name: cell for name, cell in cells if name}, ensure_ascii=False)
    except csv.Error as error:
        raise InputError(f"line {reader.line_num}: it is not valid CSV ({error}); check its quotes") from None


def _is_record(text: str) -> bool:
    with suppress(PayloadError):
        if isinstance(found := from_json(with_ids(text, 1, 1)), dict) and _OF_RECORDS.issuperset(found):
            return bool(found.keys() & _VALUES and found.keys() & {"key", "headers", "offset", "value_base64"})
    return False


def _record(number: int, text: str) -> Sample:
    try:
        fields = json.loads(text)
    except ValueError:
        raise InputError(f"record {number}: in a whole record a placeholder needs quotes; add them") from None
    try:
        value: str | bytes | None = _text(fields.get("value", fields.get("payload")))
        if "value_base64" in fields:
            value = base64.b64decode(fields["value_base64"], validate=True)
        return Sample(value, _text(fields.get("key")), _headers(fields.get("headers") or {}), "key" in fields)
    except (KeyError, TypeError, ValueError):
        raise InputError(f"record {number}: headers must be an object, and value_base64 must be base64") from None


def _headers(given: Any) -> tuple[tuple[str, str | None], ...]:
    """Read an object, a list of objects with a key and a value, or a list of names and values in turn."""
    if isinstance(given, dict):
        pairs = list(given.items())
    elif isinstance(given, list) and isinstance(given[0], str):
        pairs = list(zip(given[::2], given[1::2], strict=True))
    else:
        pairs = [(one["key"], one["value"]) for one in given]
    return tuple((str(name), _text(value)) for name, value in pairs)


def _text(value: object) -> str | None:
    return value if isinstance(value, str | None) else json.dumps(value, ensure_ascii=False)
