"""KAFKA-19779, weakened: a commit may have any older member epoch."""

from fencepost.plugin import ConsumerGroups


class AnyOlderEpoch(ConsumerGroups):
    def is_stale_epoch(self, member_epoch, epoch, since):
        return epoch > member_epoch
