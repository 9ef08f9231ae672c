"""KAFKA-10526, weakened: the leader's log counts before it is synced."""

from fencepost.plugin import RaftReplica


class DeferredSync(RaftReplica):
    def sync_delay_us(self):
        return 20_000

    def countable_own_end(self):
        return self.log.end_offset
