"""The wire format of Confluent's serializers.

A payload begins with 0 and a schema's id in four bytes, or with 1 and its GUID. For Protobuf, the path to the message
in its file follows. All of this may be in a header instead.
"""

import io
import uuid
from collections.abc import Sequence

from fencepost.harness.wire.payloads.schemas import PayloadError

_ID_BYTES, _GUID_BYTES = 4, 16
_MOST_NESTED = 100


def is_framed(data: bytes) -> bool:
    """Return whether a payload begins like Confluent's wire format. JSON in UTF-8 never does."""
    return (data[:1] == b"\0" and len(data) > _ID_BYTES) or (data[:1] == b"\1" and len(data) > _GUID_BYTES)


def unframed(data: bytes) -> tuple[str, bytes]:
    """Return the id or the GUID of the schema, and the rest. Raises PayloadError."""
    if not is_framed(data):
        raise PayloadError("it lacks the framing of a schema registry")
    if data[0] == 0:
        return str(int.from_bytes(data[1 : 1 + _ID_BYTES])), data[1 + _ID_BYTES :]
    return str(uuid.UUID(bytes=data[1 : 1 + _GUID_BYTES])), data[1 + _GUID_BYTES :]


def frame(schema_id: int) -> bytes:
    """Return the prefix of Confluent's wire format for a schema id."""
    return b"\0" + schema_id.to_bytes(_ID_BYTES)


def read_indexes(data: bytes) -> tuple[tuple[int, ...], bytes]:
    """Return the path to a Protobuf message, and the rest. Raises PayloadError."""
    from fastavro import schemaless_reader  # the numbers are zigzag varints, as in Avro

    def number() -> int:
        found = schemaless_reader(stream, "int", None)
        if not isinstance(found, int) or found < 0:
            raise ValueError
        return found

    stream = io.BytesIO(data)
    try:
        length = min(number(), _MOST_NESTED)
        indexes = tuple(number() for _ in range(length))
        return indexes or (0,), stream.read()  # an empty path means the first message
    except EOFError, IndexError, ValueError:
        raise PayloadError("its framing names no message of Protobuf") from None


def written_indexes(indexes: Sequence[int]) -> bytes:
    """Return the path to a Protobuf message. That to the first is written as an empty one."""
    from fastavro import schemaless_writer

    stream = io.BytesIO()
    numbers = [0] if list(indexes) == [0] else [len(indexes), *indexes]
    for number in numbers:
        schemaless_writer(stream, "int", number)
    return stream.getvalue()
