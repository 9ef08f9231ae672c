"""Writes responses, and the requests from which secrets were taken.

A response is given as dicts and lists under kio's field names, with the fields of all versions. Each version takes the
fields that it has, and the defaults of those that are missing. An error is given by its name, or None. A key
that begins with `_` is no field, but a note for the operations that the request records.
"""

from collections.abc import Mapping
from functools import cache
from typing import Any

from fencepost.harness.wire.codec.reader import MAX_STRING_BYTES, NO_UUID, Header, MalformedError
from fencepost.harness.wire.codec.schemas import (
    NUMBERS,
    REQUEST,
    RESPONSE,
    STRUCT,
    Field,
    Schema,
    error_codes,
    response_field,
    schema,
)

Values = Mapping[str, Any]

_INT16, _INT32 = NUMBERS["int16"].pack, NUMBERS["int32"].pack


def without(values: Values, *names: str) -> dict[str, Any]:
    """Return a response's values without the named fields."""
    return {name: value for name, value in values.items() if name not in names}


def check_fields(api: str, values: Values, path: tuple[str, ...] = ()) -> None:
    """Raise LookupError if the values have a field that no version of the response has."""
    for name, is_array in _nested_fields(api, path, *values):
        if value := values[name]:
            for part in value if is_array else (value,):
                check_fields(api, part, (*path, name))


@cache
def _nested_fields(api: str, path: tuple[str, ...], *names: str) -> list[tuple[str, bool]]:
    """Return those of these fields that have fields of their own, and whether each is an array. Raises LookupError."""
    fields = [response_field(api, (*path, name)) for name in names if not name.startswith("_")]
    return [(field.name, field.is_array) for field in fields if field.fields]


def response_frame(api: str, version: int, correlation_id: int, values: Values) -> bytes:
    """Return a response with its length and header. Raises MalformedError if it repeats a string that is too long.

    With the note `_is_bare`, the frame has only the token of a login.
    """
    if values.get("_is_bare"):
        return _INT32(len(values["auth_bytes"])) + bytes(values["auth_bytes"])
    return _frame(_INT32(correlation_id), schema(api, version, RESPONSE), values)


def request_frame(api: str, header: Header, values: Values) -> bytes:
    """Like `response_frame`, for a request."""
    client_id = header.client_id.encode()[:MAX_STRING_BYTES]
    start = _INT16(header.api_key) + _INT16(header.version) + _INT32(header.correlation_id) + _INT16(len(client_id))
    return _frame(start + client_id, schema(api, header.version, REQUEST), values)


def _frame(header: bytes, layout: Schema, values: Values) -> bytes:
    out = bytearray(4) + header
    if layout.has_flexible_header:
        out.append(0)
    _struct(out, layout.fields, values, layout.is_flexible)
    out[:4] = _INT32(len(out) - 4)
    return bytes(out)


def write_varint(out: bytearray, value: int) -> None:
    """Append an unsigned varint."""
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)


def _struct(out: bytearray, fields: tuple[Field, ...], values: Values, is_flexible: bool) -> None:
    tagged = []
    for field in fields:
        value = values.get(field.name, field.default)
        if field.number is not None:
            out += field.number.pack(value)
        elif field.tag is None:
            _field(out, field, value, is_flexible)
        elif value != field.default:
            tagged.append((field.tag, field, value))
    if is_flexible:
        write_varint(out, len(tagged))
        for tag, field, value in sorted(tagged):
            content = bytearray()
            _field(content, field, value, True)
            write_varint(out, tag)
            write_varint(out, len(content))
            out += content


def _field(out: bytearray, field: Field, value: Any, is_flexible: bool) -> None:
    if field.is_array:
        _length(out, -1 if value is None else len(value), is_flexible)
        for element in value or ():
            _value(out, field, element, is_flexible)
    elif field.kind == STRUCT and field.is_nullable:
        out.append(0xFF if value is None else 1)
        if value is not None:
            _struct(out, field.fields, value, is_flexible)
    else:
        _value(out, field, value, is_flexible)


def _value(out: bytearray, field: Field, value: Any, is_flexible: bool) -> None:
    kind = field.kind
    if kind in NUMBERS:
        out += NUMBERS[kind].pack(value)
    elif kind == STRUCT:
        _struct(out, field.fields, value, is_flexible)
    elif kind == "error_code":
        out += _INT16(error_codes()[value])
    elif kind == "uuid":
        out += value or NO_UUID
    else:
        data = value.encode() if isinstance(value, str) else value or b""
        length = -1 if value is None and field.is_nullable else len(data)
        if kind == "string" and length > MAX_STRING_BYTES:
            raise MalformedError(f"{field.name} has {length} bytes")
        if kind == "string" and not is_flexible:
            out += _INT16(length)
        else:
            _length(out, length, is_flexible)
        out += data


def _length(out: bytearray, length: int, is_flexible: bool) -> None:
    if is_flexible:
        write_varint(out, length + 1)
    else:
        out += _INT32(length)
