"""Finds the id in a record's key, value or header, by which it is matched with other records.

To see that each input of a pipeline has one output, both need the same id. The user names its *place*: the key, the
value, a header, or a field inside JSON, Avro or Protobuf. Ids are compared as text.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from decimal import Decimal
from functools import lru_cache
from typing import Protocol

from fencepost.harness.wire.payloads.coding import decode
from fencepost.harness.wire.payloads.json_text import WrittenNumber
from fencepost.harness.wire.payloads.schemas import Format, KnownSchemas, PayloadError, Wrapper
from fencepost.histories.errors import InputError

PLACES = "key, value, header:NAME, json:FIELD, avro:FIELD or protobuf:FIELD"


class RecordParts(Protocol):
    """The parts of a record that can have its id."""

    @property
    def key(self) -> bytes | None: ...

    @property
    def value(self) -> bytes | None: ...

    @property
    def headers(self) -> Sequence[tuple[bytes, bytes | None]]: ...


@dataclass(frozen=True, slots=True)
class IdPlace:
    """Where a record has its id, as `--key` states it.

    part: key, value or header.
    format: that of the part, if the id is inside it.
    name: that of the header, or the path to the field.
    """

    part: str
    format: Format | None = None
    name: str = ""

    def id_of(self, record: RecordParts, topic: str, schemas: KnownSchemas) -> bytes | None:
        """Return the id as a command would print it, or None if its part is missing. Raises PayloadError."""
        if self.part == "header":
            return dict(record.headers).get(self.name.encode())
        data = record.key if self.part == "key" else record.value
        if data is None or self.format is None:
            return data
        framing = dict(record.headers).get(f"__{self.part}_schema_id".encode()) or b""
        return id_in(decode(framing + data, self.format, f"{topic}-{self.part}", schemas), self.name)


WHOLE_KEY = IdPlace("key")


@lru_cache(maxsize=256)
def read_place(text: str) -> IdPlace:
    """Read a value of `--key` without its topic. Raises InputError."""
    if text in ("key", "value"):
        return IdPlace(text)
    if found := re.fullmatch(r"header:(.+)", text):
        return IdPlace("header", name=found[1])
    if found := re.fullmatch(r"(?:(key)-)?(json|avro|protobuf):(.+)", text):
        return IdPlace(found[1] or "value", Format(found[2].upper()), found[3])
    raise InputError(f"key {text!r:.60}: it must be {PLACES}; put TOPIC= before it for one topic")


def id_in(datum: object, path: str) -> bytes:
    """Return a field as an id. Raises PayloadError if it is missing or null."""
    found = field_of(datum, path)
    if found is None:
        raise PayloadError(f"its field {path} is null")
    return found if isinstance(found, bytes) else as_text(found).encode(errors="backslashreplace")


def field_of(datum: object, path: str) -> object:
    """Return a field such as `order.lines.0.id`; `.` is the whole. Raises PayloadError."""
    for name in filter(None, path.split(".")):
        if isinstance(datum, list):
            datum = {str(index): element for index, element in enumerate(datum)}
        if not isinstance(datum, dict) or name not in datum:
            raise PayloadError(f"it has no field {path}")
        datum = datum[name]
    return datum


def as_text(datum: object) -> str:
    """Return a field as text, so that the number 7 and the string "7" are the same id."""
    match datum:
        case WrittenNumber():
            return datum.text
        case Decimal():
            return f"{datum:f}"
        case Wrapper():
            return as_text(datum["value"])
        case None | dict() | list() | int() | float():
            return json.dumps(datum, sort_keys=True, default=as_text)
    return str(datum)
