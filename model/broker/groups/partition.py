"""The coordinator's state for one partition of __consumer_offsets: its groups and offsets.

Offsets are kept twice. `latest` reflects the log up to its end. A commit appears there when it is appended and is never
undone, because its record stays in the log even if the client gets an error. `stable` reflects the log up to the high
watermark, which lags behind the loaded state just after a failover (CoordinatorRuntime of 4.0 and its snapshots).
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.records import GroupKey, GroupValue, OffsetKey, OffsetValue
from fencepost.model.broker.groups.share_records import ShareGroup, ShareGroupKey
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.scheduler import Timer
from fencepost.model.protocol.group import OffsetFetchResponse, TopicPartition

#: (record key, record value)
KeyValue = tuple[object, object]
AnyGroup = Group | ConsumerGroup
Offsets = dict[tuple[str, TopicPartition], OffsetValue]


class Write:
    """An append in progress.

    base_offset: -1 if it was refused before anything was written.
    settled: its outcome is known, and `callback(error, *context)` has been called. `error` is None if it is committed.
    """

    __slots__ = ("base_offset", "callback", "context", "end_offset", "error", "settled")

    def __init__(self) -> None:
        self.base_offset = -1
        self.end_offset = -1
        self.settled = False
        self.error: str | None = None
        self.callback: Callable[..., None] | None = None
        self.context: tuple[Any, ...] = ()

    @property
    def refused(self) -> bool:
        """Whether nothing was written."""
        return self.base_offset < 0

    def settle(self, error: str | None) -> None:
        """Set the outcome. Later calls are ignored."""
        if not self.settled:
            self.settled, self.error = True, error
            if self.callback is not None:
                self.callback(error, *self.context)

    def then(self, callback: Callable[..., None], *context: Any) -> None:
        """Call `callback(error, *context)` when the outcome is known, which may be now."""
        if self.settled:
            callback(self.error, *context)
        else:
            self.callback, self.context = callback, context


class WaitingFetch(NamedTuple):
    """An OffsetFetch with requireStable. Its response is sent when the high watermark reaches `end_offset`."""

    end_offset: int
    reply: Reply
    response: OffsetFetchResponse
    timer: Timer


@dataclass(slots=True, eq=False)
class GroupPartition:
    """The state of one partition while the coordinator loads or serves it. Kafka calls it a shard.

    epoch: the coordinator epoch, which is the leader epoch of the partition.
    end_offset: the offset after the last record that the coordinator read or wrote.
    high_watermark: the highest one that the coordinator has seen.
    groups, consumer_groups: the classic groups, with those that only have offsets; those of the consumer protocol.
    """

    index: int
    epoch: int
    loaded: bool = False
    end_offset: int = 0
    high_watermark: int = 0
    groups: dict[str, Group] = field(default_factory=dict)
    consumer_groups: dict[str, ConsumerGroup] = field(default_factory=dict)
    share_groups: dict[str, ShareGroup] = field(default_factory=dict)
    latest: Offsets = field(default_factory=dict)
    stable: Offsets = field(default_factory=dict)
    #: Where the record of each offset in `latest` is in the log.
    record_offsets: dict[OffsetKey, int] = field(default_factory=dict)
    #: producer id -> the offsets in its open transaction, each with the offset of its record
    pending: dict[int, dict[OffsetKey, tuple[int, OffsetValue]]] = field(default_factory=dict)
    #: What is in `latest` and not yet in `stable`: (record offset, key, commit or None), in the log's order.
    unsettled: deque[tuple[int, tuple[str, TopicPartition], OffsetValue | None]] = field(default_factory=deque)
    writes: list[Write] = field(default_factory=list)
    fetches: list[WaitingFetch] = field(default_factory=list)

    def find_group(self, group_id: str) -> AnyGroup | None:
        return self.consumer_groups.get(group_id) or self.groups.get(group_id)

    def group(self, group_id: str) -> AnyGroup:
        """Return the group of either protocol. A new one is a classic group."""
        return self.consumer_groups.get(group_id) or self.classic_group(group_id)

    def classic_group(self, group_id: str) -> Group:
        """Return the classic group, and create it if it is new."""
        group = self.groups.get(group_id)
        if group is None:
            group = self.groups[group_id] = Group(group_id)
        return group

    def replay(self, record_offset: int, key: Any, value: Any) -> None:
        """Apply a record that was read from the log."""
        if isinstance(key, OffsetKey):
            self.take_offset(record_offset, key, value)
        elif isinstance(key, GroupKey):
            if isinstance(value, GroupValue):
                self.consumer_groups.pop(key.group, None)  # compaction may have removed its tombstones
                self.classic_group(key.group).restore(value)
            else:
                self.groups.pop(key.group, None)
        elif isinstance(key, ShareGroupKey):
            if value is None:
                self.share_groups.pop(key.group, None)
            else:
                self.share_groups[key.group] = value
        self.end_offset = record_offset + 1

    def take_offset(self, record_offset: int, key: OffsetKey, value: OffsetValue | None) -> None:
        """Apply a commit, or a tombstone (None), to `latest`. A tombstone also removes pending offsets."""
        place = (key.group, key.partition)
        self.record_offsets[key] = record_offset
        if value is None:
            self.latest.pop(place, None)
            for offsets in self.pending.values():
                offsets.pop(key, None)
        else:
            self.group(key.group)
            self.latest[place] = value
        self.unsettled.append((record_offset, place, value))

    def is_pending(self, key: OffsetKey) -> bool:
        """Return whether an open transaction has an offset for the key."""
        return any(key in offsets for offsets in self.pending.values())

    def offset_keys(self) -> list[OffsetKey]:
        """Return the keys that have a committed or a pending offset."""
        pending = [key for offsets in self.pending.values() for key in offsets]
        return list(dict.fromkeys([*(OffsetKey(*place) for place in self.latest), *pending]))

    def settle(self, high_watermark: int) -> None:
        """Apply the records below the high watermark to `stable`."""
        self.high_watermark = max(self.high_watermark, high_watermark)
        while self.unsettled and self.unsettled[0][0] < self.high_watermark:
            _, place, value = self.unsettled.popleft()
            if value is None:
                self.stable.pop(place, None)
            else:
                self.stable[place] = value
