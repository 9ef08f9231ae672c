"""Maps a group or a transactional id to its coordinator's partition. Clients, brokers and checkers all use this."""

from functools import lru_cache

OFFSETS_TOPIC = "__consumer_offsets"
TRANSACTIONS_TOPIC = "__transaction_state"
SHARE_TOPIC = "__share_group_state"
INTERNAL_TOPICS = (OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_TOPIC)
#: In a history, the key of a share group's record in __consumer_offsets begins with this.
SHARE_GROUP_PREFIX = "share:"


def java_hash(text: str) -> int:
    """Return Java's String.hashCode: a signed 32-bit hash of the UTF-16 code units."""
    value = 0
    encoded = text.encode("utf-16-be")
    for place in range(0, len(encoded), 2):
        value = (31 * value + (encoded[place] << 8 | encoded[place + 1])) & 0xFFFFFFFF
    return value - (1 << 32) if value >= 1 << 31 else value


@lru_cache(maxsize=1024)
def group_partition(group_id: str, partitions: int) -> int:
    """Return the group's partition: the hash of its id without the sign bit, modulo the number of partitions."""
    return (java_hash(group_id) & 0x7FFFFFFF) % partitions
