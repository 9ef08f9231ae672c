"""A proposal: a slow follower must not delay writes, so commit what min.insync.replicas members of the ISR have."""

from fencepost.plugin import Partition


class FastCommit(Partition):
    def counts_for_high_watermark(self, replica: int) -> bool:
        members = [member for member in self.isr if member in self.followers]
        members.sort(key=lambda member: -self.followers[member].end_offset)
        return replica in members[: self.effective_min_isr() - 1]
