"""KIP-250 with today's election: a majority of the replicas commits a record."""

from fencepost.plugin import Partition


class QuorumAcks(Partition):
    def counts_for_high_watermark(self, replica):
        members = [member for member in self.isr if member in self.followers]
        members.sort(key=lambda member: -self.followers[member].end_offset)
        return replica in members[: len(self.replicas) // 2]
