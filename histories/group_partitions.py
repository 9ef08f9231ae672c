"""Maps a group or a transactional id to its coordinator's partition. Clients, brokers and checkers all use this."""

from functools import lru_cache
from typing import Final, Literal
from uuid import UUID

from fencepost.histories.partition_names import in_base64

OFFSETS_TOPIC = "__consumer_offsets"
TRANSACTIONS_TOPIC = "__transaction_state"
SHARE_TOPIC = "__share_group_state"
INTERNAL_TOPICS = (OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_TOPIC)
#: In a history of whole Kafka, the id of a snapshot without any progress in __share_group_state ends with this.
INITIAL_SHARE_STATE = " initial"
#: How long a broker may wait for a share coordinator. No setting shortens this: it is a timeout of 30 s, and the
#: backoffs of five attempts (PersisterStateManager).
PERSISTER_US = 61_000_000
#: In a history, the key of a share group's record in __consumer_offsets begins with this.
SHARE_GROUP_PREFIX = "share:"

#: How a negative hash becomes a partition. Kafka negates it. Runs that were stored without the name of their formula
#: have masked its sign bit.
CoordinatorHash = Literal["absolute", "masked"]
ABSOLUTE: Final = "absolute"
MASKED: Final = "masked"


def java_hash(text: str) -> int:
    """Return Java's String.hashCode: a signed 32-bit hash of the UTF-16 code units."""
    value = 0
    encoded = text.encode("utf-16-be")
    for place in range(0, len(encoded), 2):
        value = (31 * value + (encoded[place] << 8 | encoded[place + 1])) & 0xFFFFFFFF
    return value - (1 << 32) if value >= 1 << 31 else value


@lru_cache(maxsize=1024)
def group_partition(group_id: str, partitions: int, formula: CoordinatorHash = ABSOLUTE) -> int:
    """Return the partition of a group, a transactional id or a share-partition's key.

    Kafka's three coordinators compute `Utils.abs(id.hashCode()) % partitions`, where the lowest integer becomes 0.
    """
    value = java_hash(group_id)
    return ((value if formula == MASKED else abs(value)) & 0x7FFFFFFF) % partitions


def share_partition_key(group: str, topic_id: str, index: int) -> str:
    """Return what Kafka hashes to find a share-partition's coordinator. The topic id is a UUID in hexadecimal."""
    return f"{group}:{in_base64(UUID(topic_id))}:{index}"


_ESCAPES = {ord(character): f"%{ord(character):02X}" for character in "%/#=,:[]"}


@lru_cache(maxsize=1024)  # `translate` is slow
def escaped(name: str) -> str:
    """Return a name that a client chose, without the characters that separate the parts of a printed record."""
    return name.translate(_ESCAPES)
