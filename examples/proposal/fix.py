"""A fix for ISR-EQUAL-EPOCH: metadata that brings nothing new must not make a leader forget its pending ISR change."""

from fencepost.plugin import Partition


class KeepPendingIsr(Partition):
    def metadata_replaces_isr(self, partition_epoch: int) -> bool:
        return partition_epoch > self.partition_epoch
