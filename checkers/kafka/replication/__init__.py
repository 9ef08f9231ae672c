"""Partitions.

A replica that lost records in a disk fault is exempt until it has fetched them again or has left the ISR. A replica
that is being deleted is exempt too, and so is a partition whose leader resumed its epoch after an unseen bounce. If
`min.insync.replicas` was changed, its lowest value counts, and never more than the number of replicas.
"""
