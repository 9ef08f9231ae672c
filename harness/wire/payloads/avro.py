"""Reads and writes Avro with fastavro, whose errors have many classes. All functions raise PayloadError."""

import io
import json
import uuid
from contextlib import suppress
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from functools import lru_cache
from typing import Any, NamedTuple

import fastavro
from fastavro.read import LOGICAL_READERS

from fencepost.harness.wire.payloads.json_text import WrittenNumber, from_json
from fencepost.harness.wire.payloads.schemas import PayloadError, PayloadSchema

#: Stands for `logicalType` where a library must not act on that.
MEANING = "fencepost.logicalType"
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_NANOSECONDS = {"millis": 1_000_000, "micros": 1_000, "nanos": 1}
_BITS = {"int": 31, "long": 63}
#: The branches of a union that hold a value of JSON without a change, the best first.
_NATURAL: dict[type, tuple[str, ...]] = {
    str: ("enum", "string"),
    int: ("int", "long", "decimal", "double", "float"),
    WrittenNumber: ("decimal", "double", "float"),
}
# fastavro leaves a UUID in a fixed as bytes. The name is our own, so that it affects no application here.
LOGICAL_READERS["fixed-fencepost-uuid"] = lambda data, *_: uuid.UUID(bytes=data)


class Parsed(NamedTuple):
    """A schema as fastavro has it, with its named types.

    holder: a record whose one field has the schema. Only a record remembers the types of its references.
    """

    holder: Any
    named: dict[str, Any]

    @property
    def type(self) -> Any:
        """The schema itself."""
        return self.holder["fields"][0]["type"]

    def resolved(self, kind: Any) -> Any:
        """Return the definition of a type, which may be given by its name."""
        return self.named.get(kind, {"type": kind}) if isinstance(kind, str) else kind

    def is_plain(self, name: str) -> bool:
        """Return whether the whole schema is this primitive type, and no decimal."""
        whole = self.resolved(self.type)
        return isinstance(whole, dict) and whole["type"] == name and "logicalType" not in whole


@lru_cache(maxsize=256)
def parsed(schema: PayloadSchema) -> Parsed:
    """Parse a schema. Times and strings stay as they are: fastavro would end at the year 9999, and respell a UUID."""
    named: dict[str, Any] = {}

    def plain(part: dict[str, Any]) -> dict[str, Any]:
        if "logicalType" in part and part.get("type") in ("int", "long", "string"):
            part[MEANING] = str(part.pop("logicalType"))
        elif (part.get("type"), part.get("logicalType"), part.get("size")) == ("fixed", "uuid", 16):
            part |= {MEANING: "uuid", "logicalType": "fencepost-uuid"}
        return part

    try:
        for reference in schema.all_references().values():
            fastavro.parse_schema(json.loads(reference.text, object_hook=plain), named)
        fields = [{"name": "datum", "type": json.loads(schema.text, object_hook=plain)}]
        return Parsed(fastavro.parse_schema({"type": "record", "name": "_Holder", "fields": fields}, named), named)
    except Exception as error:
        raise PayloadError(f"the schema is not valid Avro: {type(error).__name__}: {error!s:.100}") from None


def decode(schema: PayloadSchema, data: bytes, is_framed: bool) -> object:
    """Return the datum that fills `data`. After Confluent's framing, plain bytes have no length."""
    stream, writer = io.BytesIO(data), parsed(schema)
    if is_framed and writer.is_plain("bytes"):
        return data
    with suppress(Exception):
        holder: Any = fastavro.schemaless_reader(stream, writer.holder, None)
        if stream.tell() == len(data):
            return holder["datum"]
    raise PayloadError("it does not fit its Avro schema")


def encode(schema: PayloadSchema, text: str, is_framed: bool) -> bytes:
    """Encode JSON, or other text as a string. A value of a union may have its type around it, as in Avro's JSON."""
    stream, writer = io.BytesIO(), parsed(schema)
    is_text = writer.is_plain("string") or writer.is_plain("bytes")
    datum = from_json(text) if text.lstrip().startswith('"' if is_text else ("{", "[", '"')) else text
    try:
        converted = _converted(datum, writer.type, writer, "")
        if is_framed and writer.is_plain("bytes"):
            return bytes(converted)
        fastavro.schemaless_writer(stream, writer.holder, {"datum": converted})
    except Exception as error:
        raise PayloadError(f"it does not fit its Avro schema: {error!s:.150}") from None
    return stream.getvalue()


def _converted(datum: Any, kind: Any, whole: Parsed, path: str) -> Any:
    """Return the datum with the types that JSON and CSV lack, and with the branch of each union."""
    match kind := whole.resolved(kind), datum:
        case list(), _:
            return _of_union(datum, [whole.resolved(branch) for branch in kind], whole, path)
        case {"type": "record" | "error", "fields": fields}, dict():
            if unknown := datum.keys() - {field["name"] for field in fields}:
                raise PayloadError(f"the schema has no field {path}.{min(unknown)}")
            return {field["name"]: _of_field(datum, field, whole, f"{path}.{field['name']}") for field in fields}
        case {"type": "array", "items": items}, list():
            return [_converted(element, items, whole, path) for element in datum]
        case {"type": "map", "values": values}, dict():
            return {name: _converted(element, values, whole, path) for name, element in datum.items()}
    try:
        return _scalar(datum, kind)
    except ArithmeticError, KeyError, ValueError:
        raise PayloadError(f"{path or 'the value'} is no {_type_name(kind)}") from None


def _of_field(record: dict[str, Any], field: dict[str, Any], whole: Parsed, path: str) -> Any:
    if field["name"] in record:
        return _converted(record[field["name"]], field["type"], whole, path)
    if "default" not in field:
        raise PayloadError(f"{path} is missing, and has no default")
    first = whole.resolved(field["type"][0] if isinstance(field["type"], list) else field["type"])
    if first["type"] in ("bytes", "fixed") and isinstance(field["default"], str):
        return field["default"].encode("latin-1")  # also that of a decimal
    return _converted(field["default"], field["type"], whole, path)


def _scalar(datum: Any, kind: dict[str, Any]) -> Any:
    match kind["type"], datum:
        case ("null", None) | ("boolean", bool()):
            return datum
        case _, None | bool() | list() | dict():
            pass
        case "boolean", str():
            return {"true": True, "false": False}[datum.strip().lower()]
        case "int" | "long" as name, str() | int():
            if -(2 ** _BITS[name]) <= (number := _whole_number(datum, kind.get(MEANING, ""))) < 2 ** _BITS[name]:
                return number
        case "float" | "double", _:
            return float(datum)
        case "string", _:
            return str(datum)
        case "enum", _ if datum in kind["symbols"]:
            return datum
        case "bytes" | "fixed", _ if kind.get("logicalType") == "decimal":
            digits, point, fraction = str(datum).partition(".")  # zeros beyond the scale lose nothing
            return Decimal(digits + point + (fraction.rstrip("0") if fraction.isdecimal() else fraction))
        case "fixed", str() if kind.get(MEANING) == "uuid" and len(datum) > kind["size"]:
            return uuid.UUID(datum).bytes
        case "bytes" | "fixed", str() if len(datum) == kind.get("size", len(datum)):
            return datum.encode("latin-1")
    raise ValueError


def _whole_number(datum: str | int, meaning: str) -> int:
    """Read a number or, for a logical type of time, ISO 8601. Without a zone that is UTC."""
    if isinstance(datum, int) or datum.strip().lstrip("+-").isdecimal():
        return int(datum)
    if meaning == "date":
        return (date.fromisoformat(datum) - _EPOCH.date()).days
    what, _, unit = meaning.rpartition("-")
    time = datetime.fromisoformat(f"{_EPOCH.date()}T{datum}" if what == "time" else datum)
    if what != "timestamp" or time.tzinfo is None:
        time = time.replace(tzinfo=UTC)
    return (time - _EPOCH) // timedelta(microseconds=1) * 1_000 // _NANOSECONDS[unit]


def _of_union(datum: Any, branches: list[dict[str, Any]], whole: Parsed, path: str) -> Any:
    names = {
        branch["name"] if branch["type"] in ("record", "enum", "fixed") else branch["type"]: branch
        for branch in branches
    }
    if datum == "" and "null" in names and not {"string", "bytes"} & set(map(_type_name, branches)):
        return None  # an empty cell
    natural = _NATURAL.get(type(datum), ())

    def rank(name: str) -> tuple[bool, int]:
        kind = names[name].get("logicalType", names[name]["type"])
        return name == "null", natural.index(kind) if kind in natural else len(natural)

    attempts = [(name, datum[name]) for name in names if isinstance(datum, dict) and list(datum) == [name]]
    errors = []
    for name, value in attempts + [(name, datum) for name in sorted(names, key=rank)]:
        try:
            return name, _converted(value, names[name], whole, path)
        except PayloadError as error:
            errors.append(error)
    raise errors[0]


def _type_name(kind: dict[str, Any]) -> str:
    return str(kind.get(MEANING) or kind.get("logicalType") or kind.get("name") or kind["type"])
