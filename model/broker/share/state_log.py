"""Loads, appends to and prunes the partitions of __share_group_state (ShareCoordinatorService, CoordinatorRuntime).

A record takes effect when it is appended, even below min.insync.replicas, and a response waits until everything before
it is committed. The topic is neither compacted nor limited in time. Instead, the coordinator writes snapshots of idle
keys, and deletes the log below the oldest snapshot that a key still needs.

`LoadingCoordinator` runs the loads. The end of one activates whatever state the partition then has, as in Kafka
(SHARE-ELECTED-TWICE). Kafka keeps the state in a new epoch of the same leader, where the model loads it again. It
deletes the keys of a deleted topic only once, so a partition that is not served at that moment keeps them.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, NamedTuple

from fencepost.histories.group_partitions import SHARE_TOPIC
from fencepost.model.broker.coordinator_loads import Load, LoadingCoordinator
from fencepost.model.broker.coordinator_log import CoordinatorLog
from fencepost.model.broker.share.state_records import ShareSnapshot, ShareUpdate, updated
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.records import Record
from fencepost.model.protocol.share_group import ShareKey, ShareState

#: None is a tombstone.
StateRecord = ShareSnapshot | ShareUpdate | None


class _Waiting(NamedTuple):
    end_offset: int
    timer: Timer


@dataclass(slots=True, eq=False)
class StateShard:
    """One partition of the topic in one coordinator epoch.

    end_offset, last_epoch: the offset after the last record that was read or written, and that record's leader epoch.
    snapshots, updates: the offset of each key's last snapshot, and the number of updates since.
    """

    index: int
    epoch: int
    is_loaded: bool = False
    end_offset: int = 0
    last_epoch: int = -1
    states: dict[ShareKey, ShareState] = field(default_factory=dict)
    snapshots: dict[ShareKey, int] = field(default_factory=dict)
    updates: dict[ShareKey, int] = field(default_factory=dict)
    waiting: dict[Callable[[str | None], None], _Waiting] = field(default_factory=dict)


class ShareStateLog(LoadingCoordinator[StateShard]):
    """The partitions of __share_group_state that one broker coordinates."""

    topic = SHARE_TOPIC

    def __init__(self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage) -> None:
        stream = node.simulation.streams(f"share coordinator {node.node_id}")
        super().__init__(node, log, config.share_load_buffer_size, stream)
        self._config = config
        self._log = log
        self._image = image

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        if topic == SHARE_TOPIC and (shard := self._shards.get(partition)) is not None and shard.epoch == leader_epoch:
            for callback in [
                request for request, waiting in shard.waiting.items() if waiting.end_offset <= high_watermark
            ]:
                self._end_wait(shard, callback, None)

    def _later(self, delay_us: int, step: Callable[..., None], shard: StateShard, *args: Any) -> None:
        """Run `step(shard, *args)` after a delay, unless the shard has been unloaded by then."""
        self._node.schedule(delay_us, self._if_current, step, shard, args)

    def _if_current(self, step: Callable[..., None], shard: StateShard, args: tuple[Any, ...]) -> None:
        if self.is_current(shard):
            step(shard, *args)

    # --- loading ------------------------------------------------------------------------------------------------------

    def _add_shard(self, partition: int, epoch: int) -> StateShard:
        shard = self._shards[partition] = StateShard(partition, epoch)
        self._node.at_point("share.coordinator-loading")
        return shard

    def _unload(self, shard: StateShard, failure: str | None = None) -> None:
        del self._shards[shard.index]
        for callback in list(shard.waiting):
            self._end_wait(shard, callback, errors.NOT_COORDINATOR)

    def replay(self, shard: StateShard, record: Record) -> None:
        key, value = record.key, record.value
        assert isinstance(key, ShareKey)
        assert isinstance(value, StateRecord)
        if isinstance(value, ShareSnapshot):
            shard.states[key] = value.state
        elif value is not None and key in shard.states:  # pruning may have taken the snapshot before an update
            shard.states[key] = updated(shard.states[key], value)
        self._note_record(shard, key, value, record.offset, record.leader_epoch)

    def _install(self, load: Load[StateShard]) -> None:
        load.shard.end_offset = load.position
        shard = self._shards.get(load.shard.index)
        if shard is None or shard.is_loaded:
            return
        shard.is_loaded = True
        self._observe(
            "share-states-loaded", shard, states={str(key): _plain(state) for key, state in shard.states.items()}
        )
        self._node.at_point("share.coordinator-loaded")
        self._later(self._config.share_cold_snapshot_interval_us, self._snapshot_idle_keys, shard, shard.end_offset, -1)
        self._later(self._config.share_prune_interval_us, self._prune, shard, 0)

    def _note_record(self, shard: StateShard, key: ShareKey, value: StateRecord, offset: int, epoch: int) -> None:
        shard.end_offset, shard.last_epoch = offset + 1, epoch
        if value is None:
            self.forget(shard, key)
        elif isinstance(value, ShareSnapshot):
            shard.snapshots[key], shard.updates[key] = offset, 0
        elif key in shard.updates:
            shard.updates[key] += 1

    def forget(self, shard: StateShard, key: ShareKey) -> None:
        """Apply a tombstone. The key's last snapshot must no longer hold back the pruning (KAFKA-19695)."""
        for table in (shard.states, shard.snapshots, shard.updates):
            table.pop(key, None)

    # --- writing ------------------------------------------------------------------------------------------------------

    def append(self, shard: StateShard, key: ShareKey, value: StateRecord) -> str | None:
        """Append a record in the coordinator's epoch. Return an error if the log refuses it."""
        timeout_us = self._config.share_write_timeout_us
        offset = self._log.append_records(
            SHARE_TOPIC, shard.index, [(key, value)], shard.epoch, timeout_us, _ignore, needs_min_isr=False
        )
        if offset < 0:
            return errors.COORDINATOR_NOT_AVAILABLE
        if self._is_behind_its_log(shard):
            return errors.NOT_COORDINATOR
        self._note_record(shard, key, value, offset, shard.epoch)
        self._node.at_point("share.state-appended")
        return None

    def when_committed(self, shard: StateShard, callback: Callable[[str | None], None]) -> None:
        """Call `callback(error or None)` when all records so far are committed, or that can no longer be known."""
        _, _, committed = self._log.read_log(
            SHARE_TOPIC, shard.index, shard.end_offset, 0, "high_watermark", shard.epoch
        )
        if committed >= shard.end_offset:
            callback(None)
            return
        timeout_us, error = self._config.share_write_timeout_us, errors.COORDINATOR_NOT_AVAILABLE
        timer = self._node.schedule(timeout_us, self._end_wait, shard, callback, error)
        shard.waiting[callback] = _Waiting(shard.end_offset, timer)

    @staticmethod
    def _end_wait(shard: StateShard, callback: Callable[[str | None], None], error: str | None) -> None:
        cancel(shard.waiting.pop(callback).timer)
        callback(error)

    # --- periodic work ------------------------------------------------------------------------------------------------

    def _snapshot_idle_keys(self, shard: StateShard, seen_offset: int, own_offset: int) -> None:
        """Delete the keys of deleted topics, and snapshot those whose last snapshot is older than one interval.

        seen_offset, own_offset: the log's end after the last round. The second is -1 unless that round left no updates.
        """
        has_grown = shard.end_offset != own_offset
        for key, state in list(shard.states.items()):
            is_deleted = key.topic_id not in self._image.topic_names
            is_due = is_deleted or (has_grown and shard.snapshots[key] < seen_offset)
            if is_due and self.append(shard, key, None if is_deleted else ShareSnapshot(state)) is None:
                self._observe_state(shard, key, "delete" if is_deleted else "snapshot")
        own_offset = -1 if any(shard.updates.values()) else shard.end_offset
        interval_us = self._config.share_cold_snapshot_interval_us
        self._later(interval_us, self._snapshot_idle_keys, shard, shard.end_offset, own_offset)

    def _prune(self, shard: StateShard, seen_offset: int) -> None:
        if shard.end_offset > seen_offset:
            needed_offset = min(shard.snapshots.values(), default=shard.end_offset - 1)
            self._observe("share-states-pruning", shard, needed_offset=needed_offset)
            self.when_committed(shard, partial(self._delete_before, shard, needed_offset))
        self._later(self._config.share_prune_interval_us, self._prune, shard, shard.end_offset)

    def _delete_before(self, shard: StateShard, offset: int, error: str | None) -> None:
        """Prune the log below the offset, unless the snapshots that replace those records have failed to commit."""
        if error is None:
            self._log.prune(SHARE_TOPIC, shard.index, shard.epoch, offset)

    # --- recording the history ----------------------------------------------------------------------------------------

    def _observe_state(self, shard: StateShard, key: ShareKey, why: str) -> None:
        state = shard.states.get(key)
        self._observe(
            "share-state-changed",
            shard,
            share_partition=str(key),
            why=why,
            state=state and _plain(state),
            snapshot_offset=shard.snapshots.get(key, -1),
        )

    def _observe(self, f: str, shard: StateShard, **fields: Any) -> None:
        value = {"end_offset": shard.end_offset, "last_epoch": shard.last_epoch, **fields}
        self._node.observe(f, f"{SHARE_TOPIC}-{shard.index}", value, coordinator_epoch=shard.epoch)


def _plain(state: ShareState) -> list[Any]:
    return [*state[:3], list(map(list, state.ranges))]


def _ignore(*_: object) -> None:
    """Take the outcome of an append. `when_committed` waits for the high watermark instead."""
