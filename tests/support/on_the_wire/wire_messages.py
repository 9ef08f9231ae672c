"""Requests as bytes and responses as data, by kio's own codec, which shares no code with the server's."""

import dataclasses
import struct
import types
import typing
import uuid
import zlib
from datetime import datetime, timedelta
from io import BytesIO
from typing import Any

from crc32c import crc32c

from fencepost.harness.wire.codec.schemas import import_kio

import_kio()

from kio.index import load_request_schema, load_response_schema  # noqa: E402
from kio.schema.describe_transactions.v0.response import TransactionState  # noqa: E402
from kio.schema.errors import ErrorCode  # noqa: E402
from kio.schema.index import api_key_map  # noqa: E402
from kio.serial import entity_reader, entity_writer  # noqa: E402

# kio cannot read the start time -1 of a transactional id without a transaction.
_START_TIME = next(field for field in dataclasses.fields(TransactionState) if field.name == "transaction_start_time")
_START_TIME.metadata = types.MappingProxyType({"kafka_type": "int64"})

KEYS = {name: key for key, name in api_key_map.items()}
_ZEROS = {"string": "", "bytes": b"", "bool": False, "timedelta_i32": timedelta(seconds=5)}


def request_frame(api: str, version: int, correlation_id: int = 1, /, **values: Any) -> bytes:
    """Return a request with its length. It takes those values that its version has; durations are milliseconds."""
    kind, out = load_request_schema(KEYS[api], version), BytesIO()
    header = {
        "request_api_key": KEYS[api],
        "request_api_version": version,
        "correlation_id": correlation_id,
        "client_id": "test",
    }
    entity_writer(kind.__header_schema__)(out, _built(kind.__header_schema__, header))
    entity_writer(kind)(out, _built(kind, values))
    return framed(out.getvalue())


def framed(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def _built(kind: Any, values: dict[str, Any]) -> Any:
    made = {}
    for field in dataclasses.fields(kind):
        inner = field.type
        is_nullable = typing.get_origin(inner) in (types.UnionType, typing.Union)
        inner = typing.get_args(inner)[0] if is_nullable else inner
        is_array = typing.get_origin(inner) is tuple
        inner = typing.get_args(inner)[0] if is_array else inner
        kafka_type = field.metadata.get("kafka_type", "")
        if field.name not in values:
            zero = None if is_nullable else () if is_array else _ZEROS.get(kafka_type, 0)
            made[field.name] = zero if field.default is dataclasses.MISSING else field.default
        elif (value := values[field.name]) is not None and dataclasses.is_dataclass(inner):
            made[field.name] = tuple(_built(inner, one) for one in value) if is_array else _built(inner, value)
        else:
            made[field.name] = timedelta(milliseconds=value) if kafka_type.startswith("timedelta") else value
    return kind(**made)


def response_data(api: str, version: int, frame: bytes) -> Any:
    """Return a response, given without its length, as dicts and lists. An error is its name, or None."""
    kind = load_response_schema(KEYS[api], version)
    header_bytes = entity_reader(kind.__header_schema__)(frame, 0)[1]
    response, size = entity_reader(kind)(frame, header_bytes)
    assert header_bytes + size == len(frame)
    return _plain(response)


def _plain(value: Any) -> Any:
    if dataclasses.is_dataclass(value):
        return {field.name: _plain(getattr(value, field.name)) for field in dataclasses.fields(value)}
    if isinstance(value, ErrorCode):
        return value.name.upper() if value else None
    if isinstance(value, timedelta):
        return value // timedelta(milliseconds=1)
    if isinstance(value, datetime):
        return round(value.timestamp() * 1000)
    return list(map(_plain, value)) if isinstance(value, tuple) else value


UNKNOWN_UUID = uuid.UUID(int=7777)


def varint(value: int) -> bytes:
    value, out = (value << 1) ^ (value >> 63), bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*out, value])


def record(offset: int = 0, key: bytes | None = b"k", value: bytes | None = b"v", delta_ms: int = 0) -> bytes:
    """Return an encoded record with one header."""
    headers = varint(1) + _sized(b"h") + _sized(None)
    return _sized(b"\0" + varint(delta_ms) + varint(offset) + _sized(key) + _sized(value) + headers)


def _sized(data: bytes | None) -> bytes:
    return varint(-1) if data is None else varint(len(data)) + data


def batch(
    count: int = 1,
    *,
    records: bytes | None = None,
    producer: tuple[int, int, int] = (-1, -1, -1),
    attributes: int = 0,
    time_ms: int = 1_000_000,
    max_time_ms: int | None = None,
    base_offset: int = 0,
    last_delta: int | None = None,
    magic: int = 2,
    is_gzip: bool = False,
) -> bytes:
    """Return a record batch. By default record n has the timestamp `time_ms` + n."""
    data = b"".join(record(index, delta_ms=index) for index in range(count)) if records is None else records
    checked = struct.pack(
        ">hiqqqhii",
        attributes | is_gzip,
        count - 1 if last_delta is None else last_delta,
        time_ms,
        time_ms + count - 1 if max_time_ms is None else max_time_ms,
        *producer,
        count,
    ) + (zlib.compress(data, 9, wbits=31) if is_gzip else data)  # the header of `gzip.compress` varies with Python
    return struct.pack(">qiibI", base_offset, len(checked) + 9, -1, magic, crc32c(checked)) + checked
