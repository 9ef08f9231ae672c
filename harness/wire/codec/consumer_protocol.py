"""The subscriptions and assignments that consumers of the classic protocol embed in JoinGroup and SyncGroup.

The coordinator passes these bytes on unchanged. It reads them only to know which topics and partitions a group uses.
Later versions only append fields.
"""

import struct
from collections.abc import Iterable
from typing import NamedTuple

from fencepost.harness.wire.codec.reader import MalformedError, Reader
from fencepost.model.protocol.group import TopicPartition, indexes_by_topic


class Subscription(NamedTuple):
    topics: tuple[str, ...] = ()
    owned: tuple[TopicPartition, ...] = ()


class Assignment(NamedTuple):
    partitions: tuple[TopicPartition, ...] = ()
    has_user_data: bool = False


def read_subscription(metadata: bytes) -> Subscription:
    """Read a ConsumerProtocolSubscription. It is empty if the bytes are something else."""
    reader = Reader(metadata)
    try:
        version = reader.number("int16")
        topics = tuple(reader.string() or "" for _ in range(reader.array_length()))
        reader.byte_string()
        return Subscription(topics, _partitions(reader) if version >= 1 else ())
    except MalformedError:
        return Subscription()


def read_assignment(assignment: bytes) -> Assignment:
    """Read a ConsumerProtocolAssignment. It is empty if the bytes are something else."""
    reader = Reader(assignment)
    try:
        reader.number("int16")
        return Assignment(_partitions(reader), bool(reader.byte_string()))
    except MalformedError:
        return Assignment()


def _partitions(reader: Reader) -> tuple[TopicPartition, ...]:
    partitions: list[TopicPartition] = []
    for _ in range(reader.array_length()):
        topic = reader.string() or ""
        partitions += [(topic, reader.number("int32")) for _ in range(reader.array_length())]
    return tuple(partitions)


def encoded_subscription(topics: tuple[str, ...]) -> bytes:
    """Return version 0 of a subscription, for a member that has sent none of its own."""
    return struct.pack(">hi", 0, len(topics)) + b"".join(map(_string, topics)) + struct.pack(">i", -1)


def encoded_assignment(partitions: Iterable[TopicPartition]) -> bytes:
    """Return version 0 of an assignment that the coordinator has computed."""
    topics = indexes_by_topic(partitions)
    data = struct.pack(">hi", 0, len(topics))
    for topic, indexes in topics.items():
        data += _string(topic) + struct.pack(f">{len(indexes) + 1}i", len(indexes), *indexes)
    return data + struct.pack(">i", -1)


def _string(text: str) -> bytes:
    return struct.pack(">H", len(text.encode())) + text.encode()
