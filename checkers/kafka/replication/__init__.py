"""Partitions.

A replica that lost its tail in a disk fault is exempt until it has fetched it again or has left the ISR. So is a
replica that is being deleted, and a partition whose leader resumed its epoch after an unseen bounce. If
`min.insync.replicas` was changed, its lowest value counts, and never more than the number of replicas.
"""
