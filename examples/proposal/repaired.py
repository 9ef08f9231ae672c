"""The repaired proposal: a follower that delays writes leaves the ISR early, and the commit waits until it has."""

from fencepost.plugin import FollowerState, Partition

PATIENCE_US = 200_000


class FastCommit(Partition):
    waives = ("NoEarlyTimeout",)
    _is_watching = False

    def counts_for_high_watermark(self, replica: int) -> bool:
        if replica in self.isr and not self._is_watching:
            self._is_watching = True
            self.host.set_timer(PATIENCE_US, self._look_again)
        return super().counts_for_high_watermark(replica)

    def _look_again(self) -> None:
        self._is_watching = False
        self.maybe_shrink_isr()

    def is_lagging(self, follower: FollowerState) -> bool:
        is_behind = follower.end_offset < self.log.end_offset
        is_slow = is_behind and self.host.wall_us - follower.last_caught_up_us >= PATIENCE_US
        return (is_slow and len(self.isr) > self.effective_min_isr()) or super().is_lagging(follower)
