"""KAFKA-10526: the quorum's leader syncs later. Until then its own log does not count."""

from fencepost.plugin import RaftReplica


class DeferredSync(RaftReplica):
    def sync_delay_us(self):
        return 20_000
