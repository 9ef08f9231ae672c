"""The modes of a cluster, and what there is in each."""

from collections.abc import Collection

#: What each mode is called in sentences.
MODE_WORDS = {"kraft": "KRaft", "zk": "ZooKeeper", "migration": "migration"}


def supports_mode(modes: Collection[str], mode: str) -> bool:
    """Whether what these modes have is in a cluster of this one: a migration has all of both."""
    return mode in modes or (mode == "migration" and bool(modes))
