"""The expiry of unused committed offsets (KIP-211, KIP-496; GroupMetadata.removeExpiredOffsets).

A group's offsets expire when it has been empty for `offsets.retention.minutes`. That time counts from each commit if
the group never had members, if no member subscribes to the topic, and always in the consumer protocol. The wall clock
is used. A commit with a retention of its own expires when that has passed and the offset is not in use.

Not modelled: deleting an empty group with its last offset, which would restart its generations.
"""

from fencepost.model.broker.groups.classic_state import EMPTY, STABLE
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.offsets import GroupOffsets
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.broker.groups.records import OffsetKey, OffsetValue


class OffsetExpiry(GroupOffsets):
    """Scans each loaded partition every `offsets.retention.check.interval.ms`."""

    def on_loaded(self, shard: GroupPartition) -> None:
        self._expire_later(shard)

    def unused_since_us(self, group: AnyGroup, topic: str, commit: OffsetValue) -> int | None:
        """Return when an offset's retention period began; None while the offset is in use (KAFKA-4682)."""
        if isinstance(group, ConsumerGroup):
            return None if group.subscribes_to(topic) else commit.commit_us
        if group.state == EMPTY:
            return commit.commit_us if group.emptied_us is None else group.emptied_us
        if group.state == STABLE and not group.subscribes_to(topic):
            return commit.commit_us
        return None

    def _expire_later(self, shard: GroupPartition) -> None:
        self._node.schedule(self._config.offsets_retention_check_interval_us, self._expire, shard)

    def _expire(self, shard: GroupPartition) -> None:
        if self._shards.get(shard.index) is not shard:
            return
        self._expire_later(shard)
        expired = [OffsetKey(*place) for place in shard.latest if self._has_expired(shard, OffsetKey(*place))]
        if expired:
            self.append_tombstones(shard, expired, "expiry")

    def _has_expired(self, shard: GroupPartition, key: OffsetKey) -> bool:
        commit = shard.latest[key]
        if shard.stable.get(key) is not commit or shard.is_pending(key):
            return False  # not committed yet, or in a transaction
        since_us = self.unused_since_us(shard.group(key.group), key.partition[0], commit)
        if since_us is None:
            return False
        expire_us = since_us + self._config.offsets_retention_us if commit.expire_us is None else commit.expire_us
        return self._node.wall_us >= expire_us
