"""The changes that a group of records, or a snapshot, makes to a metadata image (MetadataDelta).

A loader changes its image only through deltas, and its publishers act only on what a delta reports. So a mistake in a
delta stays until the same object changes again.

Unlike Kafka's, a delta changes the image record by record, so that the history has a digest for each batch.
Metadata transactions are not modelled.
"""

from dataclasses import dataclass, field
from typing import Any

from fencepost.model.metadata.image import MetadataImage, PartitionRegistration, Undo
from fencepost.model.metadata.records import SCRAM_MECHANISMS, RemoveUserScramCredentialRecord


@dataclass(slots=True)
class MetadataChanges:
    """What one or more deltas report to the publishers of a node.

    keys: the (table, key) pairs of `MetadataImage` that were written, in the order of their first change.
    removed_replicas: the (topic id, partition) pairs that the node is to stop hosting (LocalReplicaChanges.deletes).
    """

    keys: dict[tuple[str, Any], None] = field(default_factory=dict)
    removed_replicas: set[tuple[str, int]] = field(default_factory=set)


class MetadataDelta:
    """One delta of the image of node `node_id`. Replay records or one snapshot, and then call `finish`."""

    def __init__(self, image: MetadataImage, node_id: int) -> None:
        self.image, self._node_id = image, node_id
        self._written: list[Undo] = []
        #: Whether a snapshot has replaced an image with partitions.
        self._is_jump = False

    def replay(self, record: Any, offset: int) -> None:
        """Apply the record at `offset`."""
        self.image.apply(record, offset, self._written)

    def replay_snapshot(self, entries: tuple[Any, ...], end_offset: int, epoch: int) -> None:
        """Replace the image's content with a snapshot's."""
        self._is_jump = bool(self.image.partitions)
        self.image.load(entries, end_offset, epoch, self._written)

    def finish(self, changes: MetadataChanges) -> None:
        """Complete the image, and add to `changes` what the publishers must do."""
        if not self._written and not self._is_jump:
            return
        for mechanism in SCRAM_MECHANISMS:
            if self._has_removed_user(mechanism) and not self.keeps_other_users(mechanism):
                self._remove_users(mechanism)
        previous = self.previous_values()
        if self._is_jump and not self.compares_snapshots_partitions():
            previous.update((("partitions", key), None) for key in self.image.partitions)
        for (table, key), before in previous.items():
            changes.keys[table, key] = None
            if table == "partitions" and self._hosts(before) and not self._hosts(self.image.partitions.get(key)):
                changes.removed_replicas.add(key)

    def previous_values(self) -> dict[tuple[str, Any], Any]:
        """Return the value that each written (table, key) had before this delta, or None."""
        previous: dict[tuple[str, Any], Any] = {}
        for table, key, before in self._written:
            previous.setdefault((table, key), before)
        return previous

    # --- replicas -------------------------------------------------------------------------------------------------

    def _hosts(self, partition: PartitionRegistration | None) -> bool:
        return partition is not None and self._node_id in partition.replicas

    def compares_snapshots_partitions(self) -> bool:
        """Return whether a snapshot's partitions are compared with the former ones, and not reported as new."""
        return True

    # --- credentials ----------------------------------------------------------------------------------------------

    def _has_removed_user(self, mechanism: str) -> bool:
        configs = self.image.configs
        return any(table == "configs" and key[2] == mechanism and key not in configs for table, key, _ in self._written)

    def keeps_other_users(self, mechanism: str) -> bool:
        """Return whether the other users of a SCRAM mechanism keep their credentials when this delta removes one."""
        return True

    def _remove_users(self, mechanism: str) -> None:
        for _, user, name in list(self.image.configs):
            if name == mechanism:
                self.replay(RemoveUserScramCredentialRecord(user, mechanism), self.image.next_offset - 1)
