"""Reads the samples of a feed from JSON, CSV or plain lines. All functions raise InputError.

An object with a key and a value, as kcat and rpk print it, stands for a *whole record*. Any other sample is a value.
"""

import base64
import csv
import io
import json
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import islice

from fencepost.harness.tools.applications.deployment.samples import Sample, Samples
from fencepost.harness.wire.payloads.json_text import from_json, members, unquoted
from fencepost.harness.wire.payloads.schemas import PayloadError
from fencepost.histories.errors import InputError
from fencepost.histories.text.plurals import count

MOST_SAMPLES, MOST_BYTES = 100_000, 32 << 20
#: Each record of a table repeats the names of the columns.
_MOST_NAME_CHARACTERS = 50_000
_VALUES = frozenset({"value", "payload", "value_base64"})
_SENT = _VALUES | {"key", "headers"}
#: The fields that say where, when and how a whole record was stored.
_OF_STORAGE = frozenset(
    {"topic", "partition", "offset", "timestamp", "ts", "tstype", "broker", "key_schema_id", "value_schema_id"}
)
_START_OF_DOCUMENT = re.compile(r"[^\s,]")
_FOR_A_NUMBER = re.compile(r"\$\{\s*(?:id|time_ms|id\s*%\s*\d+)\s*\}")
AS_VALUES = 'set value = "${.}" to send each object as a value'


def read_samples(text: str, suffix: str, has_records: bool) -> Samples:
    """Read a text with any line ends.

    suffix: that of the file's name, or nothing.
    has_records: objects may stand for whole records.
    """
    if "\0" in text:
        raise InputError('it is not text; write bytes as lines such as {"value_base64": "AAEC"}')
    if suffix in (".csv", ".tsv"):
        return _table(text, "\t" if suffix == ".tsv" else ",;\t|")
    is_json = suffix in (".json", ".jsonl", ".ndjson") or (suffix != ".txt" and text.lstrip().startswith(("{", "[")))
    values = _limited(_documents(text) if is_json else _lines(text))
    if is_json and has_records and (records := _whole_records(values)):
        return records
    what = count(len(values), "JSON document" if is_json else "line")
    return Samples(tuple(map(Sample, values)), f"{what}, each a value")


def _limited(found: Iterator[str]) -> list[str]:
    if not (values := list(islice(found, MOST_SAMPLES + 1))):
        raise InputError("it has no record; give one on each line")
    if len(values) > MOST_SAMPLES:
        raise InputError(f"it has more than {MOST_SAMPLES:,} records; give fewer")
    return values


def _lines(text: str) -> Iterator[str]:
    return (line.removesuffix("\r") for line in text.split("\n" if "\n" in text else "\r") if line.strip())


def as_valid_json(text: str) -> str:
    """Return JSON with as many digits in place of each placeholder for a number, so all positions stay."""
    return _FOR_A_NUMBER.sub(lambda found: "1" * len(found[0]), text)


def _documents(text: str) -> Iterator[str]:
    """Yield each document as it is written; of a single array, its items."""
    plain = as_valid_json(text)
    decoder, start, stop = json.JSONDecoder(), 0, len(plain.rstrip())
    with suppress(PayloadError):
        if isinstance(from_json(plain), list):
            start, stop = plain.index("[") + 1, stop - 1
    try:
        while (following := _START_OF_DOCUMENT.search(plain, start, stop)) is not None:
            _, start = decoder.raw_decode(plain, following.start())
            if plain[start - 1].isalnum() and _START_OF_DOCUMENT.match(plain, start, stop):
                raise json.JSONDecodeError("Extra data", plain, start)  # 007 must not become three records
            yield text[following.start() : start]
    except json.JSONDecodeError as error:
        raise InputError(f"line {error.lineno}: it is not valid JSON ({error.msg}); correct that record") from None
    except RecursionError, ValueError:
        raise InputError("a record is nested too deeply, or has too long a number; remove it") from None


def _table(text: str, delimiters: str) -> Samples:
    if hint := re.match(r"sep=([,;\t|])(?=[\r\n])", text):  # Excel's
        text, delimiters = text[hint.end() :], hint[1]
    header = re.sub(r'"[^"]*"', '""', next(_lines(text), ""))
    delimiter = max(delimiters, key=header.count)
    # Spaces after a delimiter are layout only if the first line has them too.
    is_padded = f"{delimiter} " in header
    reader = csv.reader(io.StringIO(text, newline=""), delimiter=delimiter, skipinitialspace=is_padded, strict=True)
    rows = (row for row in reader if "".join(row).strip())

    def cells_of(row: list[str]) -> str:
        if len(row) != len(names) or any(cell and not name for name, cell in zip(names, row, strict=True)):
            raise InputError(f"line {reader.line_num}: it does not fit the first line, which must name each column")
        return json.dumps([cell for name, cell in zip(names, row, strict=True) if name], ensure_ascii=False)

    earlier_limit = csv.field_size_limit(MOST_BYTES)
    try:
        names = [name.strip() for name in next(rows, [])]
        if len(delimiter.join(names)) > _MOST_NAME_CHARACTERS:
            raise InputError(f"its first line has more than {_MOST_NAME_CHARACTERS:,} characters; shorten the names")
        columns = tuple(filter(None, names))
        if len(set(columns)) < len(columns):
            raise InputError("two columns have the same name; rename one in the first line")
        values = _limited(map(cells_of, rows))
    except csv.Error as error:
        raise InputError(f"line {reader.line_num}: it is not valid CSV ({error}); check its quotes") from None
    finally:
        csv.field_size_limit(earlier_limit)
    reading = f"{count(len(values), 'row')} of {count(len(columns), 'column')}, each a JSON object of strings"
    return Samples(tuple(map(Sample, values)), reading, columns)


def _whole_records(documents: Sequence[str]) -> Samples | None:
    """Return the records, or None if all documents are values."""
    are_records = [document[0] == "{" and _is_record(json.loads(as_valid_json(document))) for document in documents]
    if not any(are_records):
        return None
    if not all(are_records):
        whole, other = are_records.index(True) + 1, are_records.index(False) + 1
        raise InputError(
            f"record {whole} is a whole record with a key and a value, but record {other} has other fields; "
            f"write them alike, or {AS_VALUES}"
        )
    records, names = [], Counter[str]()
    for number, document in enumerate(documents, 1):
        fields = dict(_members(document))
        records.append(_record(number, fields))
        names.update(fields.keys())
    reading = count(len(records), "whole record")
    if stored := [name for name in names if name in _OF_STORAGE]:
        reading += f", without {', '.join(stored)}"
    return Samples(tuple(records), reading, unsent=tuple(sorted(names.keys() - _SENT - _OF_STORAGE)))


def _is_record(names: Collection[str]) -> bool:
    """Whether a JSON object with these field names describes a whole Kafka record, and is not just a record's value.

    A value may happen to have fields called `key` and `value`. So if the object also has unknown fields, it needs more
    of a record's fields, such as `topic` or `offset`.
    """
    found = set(names)
    if not found & _VALUES:
        return False
    if found <= _SENT | _OF_STORAGE:
        return bool(found & {"key", "headers", "offset", "value_base64"})
    return "value_base64" in found or len(found & {"key", "headers", "topic", "partition", "offset"}) > 1


def _members(text: str) -> list[tuple[str, str]]:
    return [(name, text[span]) for name, span in members(as_valid_json(text))]


def _record(number: int, fields: dict[str, str]) -> Sample:
    name, *others = sorted(fields.keys() & _VALUES)
    if others:
        raise InputError(f"record {number}: it has both {name} and {others[0]}; remove one")
    try:
        value: str | bytes | None = _text(fields[name])
        if name == "value_base64" and value is not None:
            value = base64.b64decode(value, validate=True)
        return Sample(value, _text(fields.get("key", "null")), _headers(fields.get("headers", "{}")), "key" in fields)
    except KeyError, ValueError:
        raise InputError(f"record {number}: headers must be an object, and value_base64 must be base64") from None


def _headers(written: str) -> tuple[tuple[str, str | None], ...]:
    """Read an object, a list of objects with a key and a value, or a list of names and values in turn."""
    pairs = _members(written)
    if written.startswith("[") and (items := [item for _, item in pairs]):
        if not items[0].startswith('"'):
            items = [dict(_members(item))[part] for item in items for part in ("key", "value")]
        pairs = list(zip(map(unquoted, items[::2]), items[1::2], strict=True))
    elif not written.startswith(("{", "[", "null", '""')):
        raise ValueError
    return tuple((name, _text(value)) for name, value in pairs)


def _text(written: str) -> str | None:
    return None if written == "null" else unquoted(written)
