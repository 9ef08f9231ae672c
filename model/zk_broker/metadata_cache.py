"""A ZooKeeper-mode broker's view of the cluster (ZkMetadataCache).

Live brokers and partitions come from UpdateMetadata; configurations and ACLs come from ZooKeeper. Unlike a KRaft image,
the cache has no offset: two brokers may learn things in different orders, and the partitions of a topic may arrive one
by one. The cache knows which brokers are alive, but not their epochs.
"""

from typing import Any

from fencepost.histories.acls import covers
from fencepost.model.broker.controller_channel import ControllerLocator
from fencepost.model.metadata.image import BrokerRegistration, MetadataImage, PartitionRegistration, Undo
from fencepost.model.metadata.records import NO_LEADER
from fencepost.model.protocol.zk_controller import PartitionState, UpdateMetadataRequest
from fencepost.model.zk_controller.metadata_records import offset_of
from fencepost.model.zk_controller.request_batch import LEADER_DURING_DELETE
from fencepost.model.zk_controller.znodes import AclZnode, ConfigZnode

#: Stands for a partition that no UpdateMetadata has described yet.
_UNKNOWN_PARTITION = PartitionRegistration((), (), (), (), NO_LEADER, -1, -1, "RECOVERED", (), ())


def registration(state: PartitionState) -> PartitionRegistration:
    """Convert a partition state to the data plane's format."""
    return PartitionRegistration(
        state.replicas,
        state.isr,
        state.adding_replicas,
        state.removing_replicas,
        state.leader,
        state.leader_epoch,
        state.partition_epoch,
        state.leader_recovery_state,
        (),
        (),
    )


class MetadataCache(MetadataImage):
    """The metadata image of a ZooKeeper-mode broker.

    controller_id: the sender of the last UpdateMetadata; -1 before the first.
    quorum: on a migrating broker, locates the leader of the KRaft quorum.
    is_under_quorum: whether the last UpdateMetadata came from a KRaft controller (KRaftCachedControllerId).
    """

    __slots__ = ("_acls_offsets", "_awaited", "controller_id", "is_under_quorum", "quorum")

    def __init__(self) -> None:
        super().__init__()
        self.controller_id = -1
        self.quorum: ControllerLocator | None = None
        self.is_under_quorum = False
        self._acls_offsets: dict[tuple[str, str], int] = {}
        #: The topics that the controller's first UpdateMetadata has named, and that none has described since.
        self._awaited: set[str] = set()

    @property
    def leader_id(self) -> int | None:
        """The controller, for `ControllerLocator`."""
        if self.is_under_quorum and self.quorum is not None:
            return self.quorum.leader_id
        return None if self.controller_id < 0 else self.controller_id

    def has_leaders(self, topic: str, partitions: int) -> bool:
        """Whether that many partitions of the topic have leaders."""
        topic_id = self.topics.get(topic)
        if topic_id is None:
            return False
        known = self.topic_partitions(topic_id)
        return len(known) >= partitions and all(partition.leader >= 0 for partition in known[:partitions])

    def awaits_partitions(self, topic: str) -> bool:
        return topic in self._awaited

    def topic_partitions(self, topic_id: str) -> list[PartitionRegistration]:
        """Return a topic's partitions by index. Those that are still unknown have no leader."""
        count = self.partition_counts.get(topic_id, 0)
        return [self.partitions.get((topic_id, index), _UNKNOWN_PARTITION) for index in range(count)]

    def acls_offset(self, resource_type: str, resource_name: str) -> int:
        """Return the offset after the last transaction that wrote cached ACLs of the resource, or of a pattern.

        It is 0 if one of these znodes was deleted, because a broker does not learn which transaction did that.
        """
        offsets = [
            offset
            for (type_, pattern), offset in self._acls_offsets.items()
            if type_ == resource_type and covers(pattern, resource_name)
        ]
        return max(offsets, default=0) if all(offsets) else 0

    def _set(self, table: str, key: Any, value: Any, undo: list[Undo] | None) -> None:
        """Set a row, without the digest and the change tracking that only a KRaft image needs."""
        rows = getattr(self, table)
        if rows.get(key) == value:
            return
        self.version += 1
        if table == "configs":
            self.configs_version = self.version
        if value is None:
            del rows[key]
        else:
            rows[key] = value

    # --- UpdateMetadata -----------------------------------------------------------------------------------------------

    def update(self, request: UpdateMetadataRequest) -> list[str]:
        """Apply the request, and return the names of the deleted topics."""
        self.controller_id, self.is_under_quorum = request.controller_id, request.is_kraft_controller
        if tuple(self.brokers) != request.live_brokers:
            self._update_brokers(request.live_brokers)
        gone: dict[str, None] = {}
        if request.all_topics is not None:
            self._awaited = request.all_topics.keys() - self.topics.keys()
        for state in request.partitions:
            self._awaited.discard(state.topic)
            if state.leader == LEADER_DURING_DELETE:
                self._forget_partition(state, gone)
            else:
                self._update_partition(state)
        return list(gone)

    def keep_only(self, topics: dict[str, str]) -> list[str]:
        """Forget every topic but these, given as ids by name. Return the names that no topic has any more."""
        gone = []
        for topic, topic_id in list(self.topics.items()):
            if topics.get(topic) != topic_id:
                self._forget_topic(topic, topic_id)
                # If the name is in use again, its configuration and committed offsets may be those of the new topic.
                if topic not in topics:
                    self.set_config("topic", topic, None)
                    gone.append(topic)
        return gone

    def _update_brokers(self, live: tuple[int, ...]) -> None:
        for broker_id in list(self.brokers):
            if broker_id not in live:
                self._set("brokers", broker_id, None, None)
        for broker_id in live:
            if broker_id not in self.brokers:
                self._set("brokers", broker_id, BrokerRegistration(broker_id, "", -1, -1, False, False), None)

    def _update_partition(self, state: PartitionState) -> None:
        topic, topic_id, index = state.topic, state.topic_id, state.partition
        known = self.topics.get(topic)
        if known != topic_id:
            if known is not None:
                self._forget_topic(topic, known)
            self._set("topics", topic, topic_id, None)
            self._set("topic_names", topic_id, topic, None)
        if index >= self.partition_counts.get(topic_id, 0):
            self._set("partition_counts", topic_id, index + 1, None)
        self._set("partitions", (topic_id, index), registration(state), None)

    def _forget_partition(self, state: PartitionState, gone: dict[str, None]) -> None:
        topic_id = self.topics.get(state.topic)
        if topic_id is None:
            return
        self._set("partitions", (topic_id, state.partition), None, None)
        count = self.partition_counts.get(topic_id, 0)
        if not any((topic_id, index) in self.partitions for index in range(count)):
            self._forget_topic(state.topic, topic_id)
            self.set_config("topic", state.topic, None)
            gone[state.topic] = None

    def _forget_topic(self, topic: str, topic_id: str) -> None:
        for index in range(self.partition_counts.get(topic_id, 0)):
            self._set("partitions", (topic_id, index), None, None)
        self._set("partition_counts", topic_id, None, None)
        self._set("topic_names", topic_id, None, None)
        self._set("topics", topic, None, None)

    # --- what was read from ZooKeeper ---------------------------------------------------------------------------------

    def set_config(self, resource_type: str, resource_name: str, znode: ConfigZnode | None) -> None:
        """Replace the resource's configuration. None removes it."""
        entries = {} if znode is None else dict(znode.entries)
        resource = (resource_type, resource_name)
        for key in [key for key in self.configs if key[:2] == resource and key[2] not in entries]:
            self._set("configs", key, None, None)
        for name, value in entries.items():
            self._set("configs", (*resource, name), value, None)

    def set_acls(self, resource_type: str, resource_name: str, znode: AclZnode | None, zxid: int) -> None:
        """Replace the resource's ACLs with those that the transaction `zxid` wrote. None removes them."""
        resource = (resource_type, resource_name)
        entries = () if znode is None else tuple((*entry, *resource) for entry in znode.entries)
        for acl in [acl for acl in self.acls if acl[3:] == resource and acl not in entries]:
            self._set("acls", acl, None, None)
        for acl in entries:
            self._set("acls", acl, True, None)
        self._acls_offsets[resource] = offset_of(zxid + 1)
