"""Reads the names of partitions. `orders-0` is partition 0 of the topic `orders`, whose name may have dashes too."""

from base64 import urlsafe_b64encode
from functools import lru_cache
from uuid import UUID

#: The model's ids begin with the topic's name, which has no colon.
_STAND_IN = "zxid:"


def split_partition(name: str) -> tuple[str, str]:
    """Return ("orders", "0") for "orders-0". The index stays text, because the name may be a user's mistake."""
    topic, _, index = name.rpartition("-")
    return topic, index


def is_partition(name: str) -> bool:
    """Return whether a name ends in an index. That of a topic or a group can do so too."""
    return split_partition(name)[1].isdecimal()


def key_of(name: str) -> str:
    """Return "orders-0" for the name of its log, "orders-0/<topic id>"."""
    return name.partition("/")[0]


def topic_id_of(name: str) -> str:
    """Return the topic id in the name of a log, or "" if it has none."""
    return name.partition("/")[2]


@lru_cache(maxsize=1024)
def topic_of(name: str) -> str:
    """Return "orders" for "orders-0", and for the name of its log, "orders-0/<topic id>"."""
    return split_partition(key_of(name))[0]


def index_of(name: str) -> int:
    """Return 0 for "orders-0". Raises ValueError if the name has no index."""
    return int(split_partition(name)[1])


def in_base64(identifier: UUID) -> str:
    """Return an id as Kafka's files and tools write it."""
    return urlsafe_b64encode(identifier.bytes).decode().rstrip("=")


def stand_in_id(zxid: int) -> str:
    """Return what identifies a topic without an id, as before Kafka 2.8: the zxid of its creation."""
    return f"{_STAND_IN}{zxid:x}"


def is_stand_in_id(topic_id: str) -> bool:
    """Return whether `stand_in_id` has made it. No message or file of Kafka has such an id."""
    return topic_id.startswith(_STAND_IN)
