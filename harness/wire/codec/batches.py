"""Record batches in message format 2 (KIP-98).

A producer's batch stays as it was encoded. Its checksum does not cover the base offset and the leader epoch, so a fetch
only fills those in. Batches are encoded here only for markers, the coordinators' records, and after compaction.
"""

import struct
from collections.abc import Sequence
from typing import NamedTuple

from crc32c import crc32c

from fencepost.harness.wire.codec.compression import compress, decompress
from fencepost.harness.wire.codec.writer import write_varint

MAGIC = 2
#: The bits of a batch's attributes.
CODEC_BITS, LOG_APPEND_TIME, TRANSACTIONAL, CONTROL = 0x07, 0x08, 0x10, 0x20
#: The base offset and the length, which the length does not count.
LOG_OVERHEAD_BYTES = 12
MAGIC_POSITION = 16
#: The smallest batch of any message format.
MIN_OLD_BATCH_BYTES = 26
#: The most records that a producer's batch may have here. Compression could fit ten million into one.
MAX_RECORDS = 500_000

_HEADER = struct.Struct(">qiibIhiqqqhii")
HEADER_BYTES = _HEADER.size
_CHECKED_POSITION = 21


class InvalidRecordsError(Exception):
    """The records of a batch cannot be read."""


class BatchHeader(NamedTuple):
    """The fixed fields at the start of a batch. Timestamps are milliseconds since 1970."""

    base_offset: int = 0
    length: int = 0
    leader_epoch: int = -1
    magic: int = MAGIC
    checksum: int = 0
    attributes: int = 0
    last_offset_delta: int = 0
    base_timestamp_ms: int = -1
    max_timestamp_ms: int = -1
    producer_id: int = -1
    producer_epoch: int = -1
    base_sequence: int = -1
    record_count: int = 0


class ClientRecord(NamedTuple):
    """A record as its producer sent it.

    offset_delta: its position in the batch.
    """

    offset_delta: int
    timestamp_ms: int
    key: bytes | None
    value: bytes | None
    headers: tuple[tuple[bytes, bytes | None], ...] = ()


def read_header(batch: bytes) -> BatchHeader:
    """Return the header of a batch that has at least `HEADER_BYTES`."""
    return BatchHeader._make(_HEADER.unpack_from(batch))


def has_valid_checksum(batch: bytes) -> bool:
    return crc32c(memoryview(batch)[_CHECKED_POSITION:]) == read_header(batch).checksum


def placed(batch: bytes, base_offset: int, leader_epoch: int) -> bytes:
    """Return the batch with its position in a log."""
    return struct.pack(">qii", base_offset, len(batch) - LOG_OVERHEAD_BYTES, leader_epoch) + batch[MAGIC_POSITION:]


def assembled(header: BatchHeader, records: bytes) -> bytes:
    """Return a batch of encoded records. Its length and checksum are computed."""
    checksum = crc32c(records, crc32c(_HEADER.pack(*header)[_CHECKED_POSITION:]))
    length = HEADER_BYTES - LOG_OVERHEAD_BYTES + len(records)
    return _HEADER.pack(*header._replace(length=length, checksum=checksum)) + records


def recompressed(batch: bytes, codec: int, max_bytes: int) -> bytes:
    """Return the batch with another codec, or itself if it has that. Raises the errors of `decompress`."""
    header = read_header(batch)
    if header.attributes & CODEC_BITS == codec:
        return batch
    records = decompress(header.attributes & CODEC_BITS, batch[HEADER_BYTES:], max_bytes)
    return assembled(header._replace(attributes=header.attributes & ~CODEC_BITS | codec), compress(codec, records))


def encoded(header: BatchHeader, records: Sequence[ClientRecord]) -> bytes:
    """Return an uncompressed batch of these records."""
    out = bytearray()
    for record in records:
        body = bytearray(1)
        _write_signed(body, record.timestamp_ms - header.base_timestamp_ms)
        _write_signed(body, record.offset_delta)
        _write_bytes(body, record.key)
        _write_bytes(body, record.value)
        _write_signed(body, len(record.headers))
        for name, value in record.headers:
            _write_bytes(body, name)
            _write_bytes(body, value)
        _write_bytes(out, bytes(body))
    return assembled(header._replace(attributes=header.attributes & ~CODEC_BITS, record_count=len(records)), bytes(out))


def read_records(batch: bytes, max_bytes: int) -> list[ClientRecord]:
    """Return the records of a batch.

    max_bytes: the limit of their size after decompression.
    Raises InvalidRecordsError, and the errors of `decompress`.
    """
    header = read_header(batch)
    data = decompress(header.attributes & CODEC_BITS, batch[HEADER_BYTES:], max_bytes)
    records, position, base_ms = [], 0, header.base_timestamp_ms
    try:
        for _ in range(header.record_count):
            length, position = _read_signed(data, position)
            end = position + length
            delta_ms, position = _read_signed(data, position + 1)
            offset_delta, position = _read_signed(data, position)
            key, position = _read_bytes(data, position)
            value, position = _read_bytes(data, position)
            headers, position = _read_headers(data, position) if data[position] else ((), position + 1)
            if position != end:
                raise InvalidRecordsError("a record's length does not match its fields")
            records.append(ClientRecord(offset_delta, base_ms + delta_ms, key, value, headers))
    except IndexError:
        raise InvalidRecordsError("the batch has fewer records than its header says") from None
    if position != len(data):
        raise InvalidRecordsError("the batch does not end with its last record")
    return records


def read_bodies(batch: bytes, max_bytes: int) -> tuple[list[int], list[bytes]]:
    """Return the timestamp of each record, and its encoded key, value and headers. Raises as `read_records` does.

    It is several times faster, because it does not look into the records.
    """
    header = read_header(batch)
    data = decompress(header.attributes & CODEC_BITS, batch[HEADER_BYTES:], max_bytes)
    times_ms, bodies, end = [], [], 0
    try:
        for _ in range(header.record_count):
            length, position = _read_signed(data, end)
            if length <= 0:
                raise InvalidRecordsError("a record has no length")
            end = position + length
            delta_ms, position = _read_signed(data, position + 1)
            while data[position] > 0x7F:  # the offset within the batch
                position += 1
            times_ms.append(header.base_timestamp_ms + delta_ms)
            bodies.append(data[position + 1 : end])
    except IndexError:
        raise InvalidRecordsError("the batch has fewer records than its header says") from None
    return times_ms, bodies


def _read_headers(data: bytes, position: int) -> tuple[tuple[tuple[bytes, bytes | None], ...], int]:
    count, position = _read_signed(data, position)
    if count < 0:
        raise InvalidRecordsError("a record has a negative number of headers")
    headers = []
    for _ in range(count):
        name, position = _read_bytes(data, position)
        value, position = _read_bytes(data, position)
        if name is None:
            raise InvalidRecordsError("a record has a header without a key")
        headers.append((name, value))
    return tuple(headers), position


def _read_bytes(data: bytes, position: int) -> tuple[bytes | None, int]:
    length, position = _read_signed(data, position)
    return (None, position) if length < 0 else (data[position : position + length], position + length)


def _read_signed(data: bytes, position: int) -> tuple[int, int]:
    """Return a zigzag varint and the position after it."""
    byte = data[position]
    value, shift = byte & 0x7F, 7
    while byte > 0x7F:
        if shift > 63:
            raise InvalidRecordsError("a varint has more than 10 bytes")
        position += 1
        byte = data[position]
        value |= (byte & 0x7F) << shift
        shift += 7
    return (value >> 1) ^ -(value & 1), position + 1


def _write_signed(out: bytearray, value: int) -> None:
    write_varint(out, value << 1 if value >= 0 else ~value << 1 | 1)


def _write_bytes(out: bytearray, value: bytes | None) -> None:
    _write_signed(out, -1 if value is None else len(value))
    out += value or b""
