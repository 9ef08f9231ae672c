"""Partitions.

A replica that lost records in a disk fault is exempt until it has fetched them again or has left the ISR. A replica
being deleted is exempt too, and so is a partition whose leader resumed its epoch after a restart the
ZooKeeper-mode controller missed. If `min.insync.replicas` was changed, its lowest value counts, because a broker may
not know the latest. It is capped at the number of replicas. Records of a deleted topic may be lost only if a client
requested the deletion.
"""
