"""The modes of a cluster: KRaft, ZooKeeper and migration."""

from collections.abc import Collection

#: The name of each mode in messages.
MODE_WORDS = {"kraft": "KRaft", "zk": "ZooKeeper", "migration": "migration"}


def supports_mode(modes: Collection[str], mode: str) -> bool:
    """Return whether a feature of `modes` exists in `mode`. A migration has the features of all modes."""
    return mode in modes or (mode == "migration" and bool(modes))
