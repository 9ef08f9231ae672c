"""How the zxids of ZooKeeper relate to the offsets in `metadata-applied`."""

#: The records of a transaction have offsets from its zxid times this number.
RECORDS_PER_TRANSACTION = 1_000


#: In the merged log of a migration, the offsets of each later side are raised by a multiple of this.
QUORUM_BASE = 10**18
