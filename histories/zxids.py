"""How ZooKeeper's zxids and znodes appear in a history."""

#: The records of a transaction have offsets from its zxid times this number.
RECORDS_PER_TRANSACTION = 1_000


#: In the merged log of a migration, the offsets of each later side are raised by a multiple of this.
QUORUM_BASE = 10**18


def folder_of(path: str) -> str:
    """Return the first two levels of a znode's path. A server reports the sum of the checksums in each folder."""
    return "/".join(path.split("/", 3)[:3])
