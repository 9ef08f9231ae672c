"""Partitions.

A replica that lost records in a disk fault is exempt until it has fetched them again or has left the ISR. A replica
being deleted is exempt too. If a leader resumed its epoch after a restart that the ZooKeeper-mode controller missed,
replicas may differ at the offsets that it lost. If `min.insync.replicas` was changed, its lowest value counts, because
a broker may not know the latest. It is capped at the number of replicas that the leader can know. Records of a deleted
topic may be lost only if a client requested the deletion.
"""
