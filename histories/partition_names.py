"""Reads the names of partitions. `orders-0` is partition 0 of the topic `orders`, whose name may have dashes too."""

from functools import lru_cache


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
