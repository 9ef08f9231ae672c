"""When partitions were created and deleted. A group needs time to notice either."""

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.core.rule import ZK
from fencepost.checkers.policy.causes import (
    DELETED_TOPIC,
    Reason,
)
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.checkers.state.znode_writes import DELETIONS_ZNODE
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_id_of, topic_of


class TopicChanges(EventRouter):
    """Follows the creation and deletion of each topic's partitions.

    changed_us: by topic, the last creation or deletion of one of its partitions.
    fewest_partitions: by topic, the lowest number of partitions that it has had.
    created_us: by partition, its last creation.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header = header
        self._state = state
        self.changed_us: dict[str, int] = {}
        self.fewest_partitions: dict[str, int] = {}
        self.created_us: dict[str, int] = {}
        #: ZooKeeper mode: the ids of the topics whose deletion has begun
        self._half_deleted: set[str] = set()

    def partitions_of(self, topic: str) -> list[str]:
        """Return the partitions that the topic has now, such as `orders-0`."""
        return sorted(key_of(name) for name in self._state.metadata.partitions if topic_of(name) == topic)

    def why_half_deleted(self, partition: str) -> Reason | None:
        """Return why the deletion of a partition has begun but not ended, or None if it is not being deleted."""
        state = self._state
        name = next(name for name in state.metadata.partitions if key_of(name) == partition)
        if state.faults.failed and (reason := Survivors(self._header, state).not_deleted(name).reason):
            return reason
        has_begun = self._header.mode == ZK and topic_id_of(name) in self._half_deleted
        return DELETED_TOPIC if has_begun and state.is_deletion_requested(name) else None

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if not self._state.metadata.changes:
            return
        topics: dict[str, None] = {}
        for change in self._state.metadata.changes.partitions:
            if change.before is None:
                self.created_us[key_of(change.partition)] = event.time_us
            if change.before is None or change.after is None:
                topics[topic_of(change.partition)] = None
        for topic in topics:
            count = len(self.partitions_of(topic))
            self.changed_us[topic] = event.time_us
            self.fewest_partitions[topic] = min(count, self.fewest_partitions.get(topic, count))

    @handles()
    def _on_znode(self, event: ev.ZkAnswered) -> None:
        """Note that a topic's deletion has begun, when its znode under /admin/delete_topics is created."""
        if event.operation == "Create" and event.error in (None, "NODEEXISTS"):
            parent, _, topic = (event.path or "").rpartition("/")
            if parent == DELETIONS_ZNODE:
                self._half_deleted.update(
                    topic_id_of(name) for name in self._state.metadata.partitions if topic_of(name) == topic
                )

    @handles()
    def _on_replica_stopped(self, event: ev.ReplicaStopped) -> None:
        """Note a topic's deletion from a deleted replica, in case the znode's writer got no response.

        Only a deletion takes a replica that the partition is to keep.
        """
        state = self._state.metadata.partitions.get(identity(event.key, event.topic_id))
        if event.deleted and state is not None and event.node in state.replicas and event.node not in state.removing:
            self._half_deleted.add(event.topic_id)
