"""Reads and writes Avro with fastavro, whose errors have many classes. All functions raise PayloadError."""

import io
import json
from contextlib import suppress
from datetime import UTC, datetime
from decimal import Decimal
from functools import lru_cache
from typing import Any, NamedTuple

import fastavro
from fastavro.validation import ValidationError, validate

from fencepost.harness.payloads.schemas import PayloadError, Schema

#: The types that JSON writes without quotes.
_PLAIN = ("int", "long", "float", "double", "boolean")


class Parsed(NamedTuple):
    """A schema as fastavro has it, with its named types."""

    schema: Any
    named: dict[str, Any]


@lru_cache(maxsize=256)
def parsed(schema: Schema, has_times: bool = True) -> Parsed:
    """Parse a schema.

    has_times: False leaves times as numbers, because Python's dates end in the year 9999.
    """
    named: dict[str, Any] = {}

    def kept(part: dict[str, Any]) -> dict[str, Any]:
        return part if has_times or part.get("type") not in ("int", "long") else part | {"logicalType": None}

    def parse(one: Schema) -> Any:
        for _, other in one.references:
            parse(other)
        return fastavro.parse_schema(json.loads(one.text, object_hook=kept), named)

    try:
        return Parsed(parse(schema), named)
    except Exception as error:
        raise PayloadError(f"the schema is not valid Avro: {type(error).__name__}: {error!s:.100}") from None


def decode(schema: Schema, data: bytes) -> object:
    """Return the datum that fills `data`."""
    stream, writer = io.BytesIO(data), parsed(schema, has_times=False).schema
    with suppress(Exception):
        datum = fastavro.schemaless_reader(stream, writer, None)
        if stream.tell() == len(data):
            return datum
    raise PayloadError("it does not fit its Avro schema")


def encode(schema: Schema, datum: object) -> bytes:
    """Encode JSON data. A value of a union may be plain, or have its type around it as in Avro's own JSON."""
    stream, (writer, named) = io.BytesIO(), parsed(schema)
    try:
        datum = _converted(datum, writer, named)
        validate(datum, writer)
        fastavro.schemaless_writer(stream, writer, datum, strict_allow_default=True)
    except Exception as error:
        why = error.errors[0] if isinstance(error, ValidationError) else error
        raise PayloadError(f"it does not fit its Avro schema: {why!s:.150}") from None
    return stream.getvalue()


def _converted(datum: Any, schema: Any, named: dict[str, Any]) -> Any:
    """Return the datum with the types that JSON and CSV lack. What cannot be converted stays for the validation."""
    if isinstance(schema, list):
        return _of_union(datum, schema, named)
    with suppress(ArithmeticError, ValueError):
        match named.get(schema, {"type": schema}) if isinstance(schema, str) else schema, datum:
            case {"type": "record", "fields": fields}, dict():
                given = [one for one in fields if one["name"] in datum]
                return datum | {one["name"]: _converted(datum[one["name"]], one["type"], named) for one in given}
            case {"type": "array", "items": items}, list():
                return [_converted(one, items, named) for one in datum]
            case {"type": "map", "values": values}, dict():
                return {name: _converted(one, values, named) for name, one in datum.items()}
            case {"logicalType": "decimal"}, str() | int() | float():
                return Decimal(str(datum))
            case {"logicalType": "timestamp-millis" | "timestamp-micros"}, str() if not datum.isdecimal():
                time = datetime.fromisoformat(datum)
                return time.replace(tzinfo=time.tzinfo or UTC)
            case {"type": "bytes" | "fixed"}, str():
                return datum.encode("latin-1")
            case {"type": kind}, str() if kind in _PLAIN:
                return json.loads(datum.lower())
            case {"type": "string"}, int() if not isinstance(datum, bool):
                return str(datum)
    return datum


def _of_union(datum: Any, branches: list[Any], named: dict[str, Any]) -> Any:
    for branch in branches:
        name = branch if isinstance(branch, str) else branch.get("name", branch["type"])
        if isinstance(datum, dict) and list(datum) == [name]:
            return name, _converted(datum[name], branch, named)
    others = [one for one in branches if one != "null"]
    if datum == "" and all(one in _PLAIN for one in others):  # an empty cell
        return None
    return _converted(datum, others[0], named) if len(others) == 1 else datum
