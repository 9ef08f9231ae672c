"""Reads requests, and the responses and metadata records of real brokers.

Any bytes give either a message or `MalformedError`, in time and memory that their length limits.
Durations are milliseconds, and a UUID is 16 bytes or None. As in Kafka, unknown tagged fields and bytes after the
message are skipped, and invalid UTF-8 is replaced.
"""

import struct
from types import SimpleNamespace
from typing import Any, NamedTuple

from fencepost.harness.wire.codec.schemas import NUMBERS, REQUEST, RESPONSE, STRUCT, Field, Schema, error_names, schema

#: The most array elements and tagged fields in one request.
MAX_ELEMENTS = 100_000
MAX_STRING_BYTES = 0x7FFF
NO_UUID = bytes(16)
_HEADER = struct.Struct(">hhi")


class MalformedError(Exception):
    """The bytes do not follow the protocol. Kafka closes the connection."""


class UnsupportedRequestError(MalformedError):
    """The cluster does not have the API, or that version of it."""


class Message(SimpleNamespace):
    """A request or a part of one. It has the fields of its version, under kio's names."""

    def get(self, name: str, default: Any = None) -> Any:
        """Return a field that only some versions have."""
        return self.__dict__.get(name, default)


class Header(NamedTuple):
    """The start of every request."""

    api_key: int
    version: int
    correlation_id: int
    client_id: str


class Reader:
    """A position in some bytes. Its methods raise MalformedError."""

    __slots__ = ("_data", "_elements", "_position", "is_flexible")

    def __init__(self, data: bytes, is_flexible: bool = False) -> None:
        self._data = data
        self._position = 0
        self._elements = 0
        self.is_flexible = is_flexible

    def header(self) -> Header:
        """Read the part of a request's header that all versions share."""
        api_key, version, correlation_id = _HEADER.unpack(self._take(_HEADER.size))
        return Header(api_key, version, correlation_id, self.string() or "")

    def request(self, api: str, version: int) -> Message:
        """Read the rest of the header, and the request."""
        return self._message(schema(api, version, REQUEST))

    def response(self, api: str, version: int) -> dict[str, Any]:
        """Read a response with its header. Return the values that `writer` takes."""
        self.number("int32")
        return dict(_plain(self._message(schema(api, version, RESPONSE))))

    def _message(self, layout: Schema) -> Message:
        self.is_flexible = layout.is_flexible
        if layout.has_flexible_header:
            self._tagged_fields((), {})
        return self.structure(layout.fields)

    def number(self, kind: str) -> Any:
        """Read a value of one of the kinds in `NUMBERS`."""
        layout = NUMBERS[kind]
        return layout.unpack(self._take(layout.size))[0]

    def string(self) -> str | None:
        length = self._length("int16")
        if length > MAX_STRING_BYTES:
            raise MalformedError(f"a string has {length} bytes")
        return None if length < 0 else self._take(length).decode(errors="replace")

    def byte_string(self) -> bytes | None:
        length = self._length("int32")
        return None if length < 0 else self._take(length)

    def array_length(self) -> int:
        """Read the number of elements, which is negative for null."""
        return self._counted(self._length("int32"))

    def _counted(self, elements: int) -> int:
        self._elements += max(0, elements)
        if self._elements > MAX_ELEMENTS:
            raise MalformedError(f"the request has more than {MAX_ELEMENTS} elements")
        return elements

    def _take(self, length: int) -> bytes:
        start = self._position
        end = self._position = start + length
        if end > len(self._data):
            raise MalformedError("the request ends in the middle of a field")
        return self._data[start:end]

    def varint(self) -> int:
        """Read an unsigned integer of variable length."""
        value = 0
        for shift in range(0, 35, 7):
            byte = self._take(1)[0]
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
        raise MalformedError("a varint has more than 5 bytes")

    def _length(self, kind: str) -> int:
        length: int = self.varint() - 1 if self.is_flexible else self.number(kind)
        return length

    def structure(self, fields: tuple[Field, ...]) -> Message:
        """Read these fields, and in a flexible version the tagged ones."""
        message = Message()
        values = message.__dict__
        for field in fields:
            if (number := field.number) is not None:
                (values[field.name],) = number.unpack(self._take(number.size))
            else:
                values[field.name] = self._field(field) if field.tag is None else field.default
        if self.is_flexible:
            self._tagged_fields(fields, values)
        return message

    def _tagged_fields(self, fields: tuple[Field, ...], values: dict[str, Any]) -> None:
        for _ in range(self._counted(self.varint())):
            tag, size = self.varint(), self.varint()
            field = next((field for field in fields if field.tag == tag), None)
            if field is None:
                self._take(size)
            else:
                values[field.name] = self._field(field)

    def _field(self, field: Field) -> Any:
        if not field.is_array:
            # The marker of a null structure is -1, but 0 if it is tagged.
            is_null = field.kind == STRUCT and field.is_nullable and self.number("int8") < int(field.tag is not None)
            return None if is_null else self._value(field, field.is_nullable)
        length = self.array_length()
        if length >= 0:
            return tuple([self._value(field, False) for _ in range(length)])
        if not field.is_nullable:
            raise MalformedError(f"{field.name} is null")
        return None

    def _value(self, field: Field, is_nullable: bool) -> Any:
        kind = field.kind
        if kind in NUMBERS:
            return self.number(kind)
        if kind == STRUCT:
            return self.structure(field.fields)
        if kind == "error_code":
            return error_names()[self.number("int16")]
        if kind == "uuid":
            uuid = self._take(16)
            return None if uuid == NO_UUID else uuid
        value = self.string() if kind == "string" else self.byte_string()
        if value is None and not is_nullable:
            raise MalformedError(f"{field.name} is null")
        return value


def _plain(value: Any) -> Any:
    if isinstance(value, Message):
        return {name: _plain(attribute) for name, attribute in vars(value).items()}
    return tuple(map(_plain, value)) if isinstance(value, tuple) else value
