"""The controller's index from a broker to the partitions in which it is an eligible leader replica (BrokersToElrs).

The index is only in memory. It follows the records, so a controller that has loaded a snapshot builds a fresh one.
"""

from typing import Any

from fencepost.model.controller.configuration_control import MIN_INSYNC_REPLICAS
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import ConfigRecord, PartitionChangeRecord, RemoveTopicRecord

PartitionKey = tuple[str, int]
#: A partition -> its eligible leader replicas, if it has any.
_Members = dict[PartitionKey, tuple[int, ...]]
#: (broker, topic id) -> partitions.
_Entries = dict[tuple[int, str], tuple[int, ...]]


def clearing_record(topic_id: str, partition: int) -> PartitionChangeRecord:
    """Return the record that stands for the effect of Kafka's ClearElrRecord on one partition."""
    return PartitionChangeRecord(topic_id, partition, eligible_leader_replicas=(), last_known_elr=())


class EligibleIndex:
    """The index, and its states before the uncommitted batches that have changed it."""

    def __init__(self) -> None:
        self._members: _Members = {}
        self._entries: _Entries = {}
        self._undo: dict[int, tuple[_Members, _Entries]] = {}

    def partitions_of(self, broker_id: int) -> list[PartitionKey]:
        """Return the partitions that the index has for the broker, sorted."""
        own = [(topic_id, indexes) for (broker, topic_id), indexes in self._entries.items() if broker == broker_id]
        return sorted((topic_id, index) for topic_id, indexes in own for index in indexes)

    def follows_changed_minimum(self) -> bool:
        """Return whether the index drops the replicas that a new min.insync.replicas makes ineligible."""
        return True

    def apply(self, records: tuple[Any, ...], base_offset: int, committed_end: int) -> None:
        """Follow a batch. Batches from `committed_end` on can still be reverted."""
        for record in records:
            if type(record) is PartitionChangeRecord and record.eligible_leader_replicas is not None:
                self._save(base_offset, committed_end)
                sets_minimum = type(records[0]) is ConfigRecord and records[0].name == MIN_INSYNC_REPLICAS
                is_cleared = sets_minimum or record == clearing_record(*record[:2])
                if not is_cleared or self.follows_changed_minimum():
                    self._update(record[:2], record.eligible_leader_replicas)
                self._members.pop(record[:2], None)
                if record.eligible_leader_replicas:
                    self._members[record[:2]] = record.eligible_leader_replicas
            elif type(record) is RemoveTopicRecord:
                self._save(base_offset, committed_end)
                for key in [key for key in self._members if key[0] == record.topic_id]:
                    for broker_id in self._members.pop(key):
                        self._entries.pop((broker_id, record.topic_id), None)

    def revert(self, committed_end: int) -> None:
        """Undo the batches from this offset on."""
        if pending := [offset for offset in self._undo if offset >= committed_end]:
            self._members, self._entries = self._undo[min(pending)]
        self._undo = {}

    def load(self, image: MetadataImage) -> None:
        """Build the index from an image."""
        self._members, self._entries, self._undo = {}, {}, {}
        for key, partition in image.partitions.items():
            if partition.eligible_leader_replicas:
                self._update(key, partition.eligible_leader_replicas)
                self._members[key] = partition.eligible_leader_replicas

    def _save(self, base_offset: int, committed_end: int) -> None:
        if base_offset >= committed_end and base_offset not in self._undo:
            self._undo = {offset: state for offset, state in self._undo.items() if offset >= committed_end}
            self._undo[base_offset] = dict(self._members), dict(self._entries)

    def _update(self, key: PartitionKey, after: tuple[int, ...]) -> None:
        (topic_id, index), before = key, self._members.get(key, ())
        for broker_id in sorted({*before} ^ {*after}):
            indexes = self._entries.pop((broker_id, topic_id), ())
            if broker_id in after:
                indexes += (index,)
            else:
                # Kafka's array shrinks by one. If it had the partition twice, the spare place reads as partition 0.
                indexes = (*(other for other in indexes if other != index), *(0,) * (indexes.count(index) - 1))
            if indexes:
                self._entries[broker_id, topic_id] = indexes
