"""KAFKA-15324: the removal of a replica does not raise the leader epoch."""

from fencepost.plugin import LeaderElection


class NoBumpOnRemoval(LeaderElection):
    def must_raise_epoch(self, partition, removed):
        return False
