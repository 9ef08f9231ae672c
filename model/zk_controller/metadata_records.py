"""Translates committed ZooKeeper transactions into the metadata records that KRaft would have written.

This lets the checkers use one vocabulary for both modes: a server reports the records of each transaction as
`metadata-applied`. A partition's state and its assignment are two znodes. A change of either gives a complete
PartitionRecord with the current leader epoch and partition epoch (the state's version). A broker's registration is a
RegisterBrokerRecord that is never fenced, with the czxid as broker epoch. The end of its session is an
UnregisterBrokerRecord, although the broker stays in its ISRs until a controller removes it.

A transaction may produce several records, so their offsets start at its zxid times `RECORDS_PER_TRANSACTION`.
"""

from collections.abc import Callable, Iterable
from typing import Any

from fencepost.histories.zxids import RECORDS_PER_TRANSACTION
from fencepost.model.metadata.records import (
    AccessControlEntryRecord,
    PartitionRecord,
    ProducerIdsRecord,
    RegisterBrokerRecord,
    RemoveAccessControlEntryRecord,
    RemoveTopicRecord,
    TopicRecord,
    UnregisterBrokerRecord,
    setting_record,
)
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.context import ReplicaAssignment, decode_assignments
from fencepost.model.zookeeper.transactions import CloseSessionTxn, CreateTxn, DeleteTxn, MultiTxn, SetDataTxn

#: (path, data, version, czxid, mzxid) of a znode
TreeNode = tuple[str, Any, int, int, int]

#: (path, data or None, version, deleted)
ZnodeChange = tuple[str, Any, int, bool]


def offset_of(zxid: int) -> int:
    """The offset of a transaction's first record."""
    return zxid * RECORDS_PER_TRANSACTION


class MetadataRecords:
    """Tracks the znodes of one Kafka cluster, transaction by transaction. `chroot` is their parent path, or ""."""

    def __init__(self, chroot: str = "") -> None:
        self._chroot = chroot.rstrip("/")
        #: path -> (version, czxid) of every znode
        self._seen: dict[str, tuple[int, int]] = {}
        self._brokers: dict[int, tuple[znodes.BrokerZnode, int]] = {}
        self._topic_ids: dict[str, str] = {}
        self._assignments: dict[str, dict[int, ReplicaAssignment]] = {}
        self._states: dict[TopicPartition, tuple[znodes.PartitionStateZnode, int]] = {}
        self._configs: dict[tuple[str, str], dict[str, str]] = {}
        self._acls: dict[tuple[str, str], tuple[tuple[str, str, str], ...]] = {}

    def apply(self, zxid: int, body: Any) -> list[tuple[int, Any]]:
        """Return (offset, record) for each change that the transaction makes to Kafka's metadata."""
        numbered: list[tuple[int, Any]] = []
        for change in self._changes(body):
            self._note(numbered, offset_of(zxid), zxid, change)
        return numbered

    def resync(self, tree: Iterable[TreeNode], last_zxid: int) -> list[tuple[int, Any]]:
        """Like `apply`, but derive the records from the resulting tree, for transactions that were not seen one by one.

        A znode's last change represents all its changes. The time of a deletion is unknown, so it is placed just before
        the znode's re-creation, or in the last transaction. Its record gets an otherwise unused offset.
        """
        found = {local: node for path, *node in tree if (local := self._local(path)) is not None}
        changes: list[tuple[int, int, ZnodeChange]] = []
        for path, (_, czxid) in self._seen.items():
            if path not in found:
                changes.append((offset_of(last_zxid) + RECORDS_PER_TRANSACTION // 2, last_zxid, _gone(path)))
            elif found[path][2] != czxid:
                before = found[path][2] - 1
                changes.append((offset_of(before) + RECORDS_PER_TRANSACTION // 2, before, _gone(path)))
        for path, (data, version, czxid, mzxid) in found.items():
            if self._seen.get(path) != (version, czxid):
                changes.append((offset_of(mzxid), mzxid, (path, data, version, False)))
        numbered: list[tuple[int, Any]] = []
        for offset, zxid, change in sorted(changes, key=lambda each: (each[0], len(each[2][0]), each[2][0])):
            self._note(numbered, offset, zxid, change, found.get(change[0], (0, 0, zxid))[2])
        return numbered

    def _note(
        self,
        numbered: list[tuple[int, Any]],
        offset: int,
        zxid: int,
        change: ZnodeChange,
        czxid: int | None = None,
    ) -> None:
        """Add the records of a change at `offset`, or after the existing records if those reach it."""
        path, data, version, deleted = change
        known = self._seen.pop(path, (0, zxid))[1]
        if not deleted:
            self._seen[path] = (version, known if czxid is None else czxid)
        for record in self._records(zxid if czxid is None else czxid, path, data, version, deleted):
            follows = bool(numbered) and numbered[-1][0] >= offset
            numbered.append((numbered[-1][0] + 1 if follows else offset, record))

    # --- transactions -------------------------------------------------------------------------------------------------

    def _changes(self, body: Any) -> list[ZnodeChange]:
        changes: list[ZnodeChange] = []
        for part in body.parts if type(body) is MultiTxn else (body,):
            if type(part) is SetDataTxn or type(part) is CreateTxn:
                if (local := self._local(part.path)) is not None:
                    changes.append((local, part.data, part.version if type(part) is SetDataTxn else 0, False))
            elif type(part) is DeleteTxn or type(part) is CloseSessionTxn:
                for path in part.paths if isinstance(part, CloseSessionTxn) else (part.path,):
                    if (local := self._local(path)) is not None:
                        changes.append(_gone(local))
        return changes

    def _local(self, path: str) -> str | None:
        """The path below the chroot, or None for another cluster's."""
        if path.startswith(self._chroot + "/"):
            return path[len(self._chroot) :]
        return None

    def _records(self, zxid: int, path: str, data: Any, version: int, deleted: bool) -> list[Any]:
        for prefix, handler in _HANDLERS:
            if path.startswith(prefix):
                return handler(self, zxid, path, None if deleted else data, version)
        return []

    # --- kinds of znodes ----------------------------------------------------------------------------------------------

    def _on_broker(self, zxid: int, path: str, data: Any, version: int) -> list[Any]:
        """Return the records for a change of /brokers/ids/<id>: a registration, its end, or none for new data."""
        broker_id = int(path.rpartition("/")[2])
        known = self._brokers.pop(broker_id, None)
        if data is None:
            return [] if known is None else [UnregisterBrokerRecord(broker_id, known[1])]
        if known is not None:
            self._brokers[broker_id] = (data, known[1])
            return []
        self._brokers[broker_id] = (data, zxid)
        return [RegisterBrokerRecord(broker_id, data.incarnation_id, zxid, fenced=False)]

    def _on_topic(self, zxid: int, path: str, data: Any, version: int) -> list[Any]:
        names = path.split("/")[3:]
        if len(names) == 1:
            lost = self._forget(names[0]) if data is not None and version == 0 else []
            return [*lost, *self._on_assignments(names[0], data)]
        if len(names) == 4:
            return self._on_state((names[0], int(names[2])), data, version)
        return []

    def _forget(self, topic: str) -> list[Any]:
        """Remove the topic before its creation. It exists only if the ensemble has lost it, as in a split."""
        if topic not in self._topic_ids:
            return []
        self._states = {partition: state for partition, state in self._states.items() if partition[0] != topic}
        return self._on_assignments(topic, None)

    def _on_assignments(self, topic: str, data: Any) -> list[Any]:
        before = self._assignments.pop(topic, {})
        if data is None:
            topic_id = self._topic_ids.pop(topic, None)
            return [] if topic_id is None else [RemoveTopicRecord(topic_id)]
        created = topic not in self._topic_ids
        self._topic_ids[topic] = data.topic_id
        after = self._assignments[topic] = decode_assignments(data)
        records: list[Any] = [TopicRecord(topic, data.topic_id)] if created else []
        for partition, assignment in after.items():
            if before.get(partition) != assignment and (topic, partition) in self._states:
                records.append(self._partition_record((topic, partition)))
        return records

    def _on_state(self, partition: TopicPartition, data: Any, version: int) -> list[Any]:
        self._states.pop(partition, None)
        if data is None:
            return []
        self._states[partition] = (data, version)
        return [self._partition_record(partition)] if partition[0] in self._topic_ids else []

    def _partition_record(self, partition: TopicPartition) -> PartitionRecord:
        state, version = self._states[partition]
        assignment = self._assignments[partition[0]].get(partition[1]) or ReplicaAssignment(state.isr)
        return PartitionRecord(
            self._topic_ids[partition[0]],
            partition[1],
            assignment.replicas,
            state.isr,
            assignment.adding,
            assignment.removing,
            state.leader,
            state.leader_epoch,
            version,
            state.leader_recovery_state,
        )

    def _on_config(self, zxid: int, path: str, data: Any, version: int) -> list[Any]:
        kind, name = path.split("/")[2:4] if path.count("/") == 3 else ("", "")
        if kind not in ("topics", "brokers", "users", "clients"):
            return []
        resource = (kind.removesuffix("s"), "" if name == znodes.DEFAULT_ENTITY else name)
        before, after = self._configs.pop(resource, {}), dict(data.entries) if data is not None else {}
        if after:
            self._configs[resource] = after
        names = sorted({*before, *after})
        return [setting_record(*resource, key, after.get(key)) for key in names if before.get(key) != after.get(key)]

    def _on_acl(self, zxid: int, path: str, data: Any, version: int) -> list[Any]:
        names = path.split("/")[2:]
        if len(names) != 2:
            return []
        resource = (names[0], names[1])
        before, after = self._acls.pop(resource, ()), () if data is None else data.entries
        if after:
            self._acls[resource] = after
        gone = [each for each in before if each not in after]
        new = [each for each in after if each not in before]
        removed = [RemoveAccessControlEntryRecord._make((*entry, *resource)) for entry in gone]
        return [*removed, *(AccessControlEntryRecord._make((*entry, *resource)) for entry in new)]

    def _on_producer_ids(self, zxid: int, path: str, data: Any, version: int) -> list[Any]:
        if data is None:
            return []
        return [ProducerIdsRecord(data.broker_id, -1, data.first_producer_id + data.block_size)]


def _gone(path: str) -> ZnodeChange:
    return path, None, -1, True


_Handler = Callable[[MetadataRecords, int, str, Any, int], list[Any]]

_HANDLERS: tuple[tuple[str, _Handler], ...] = (
    (f"{znodes.TOPICS}/", MetadataRecords._on_topic),
    (f"{znodes.BROKER_IDS}/", MetadataRecords._on_broker),
    (f"{znodes.CONFIG}/", MetadataRecords._on_config),
    (f"{znodes.ACLS}/", MetadataRecords._on_acl),
    (znodes.PRODUCER_ID_BLOCK, MetadataRecords._on_producer_ids),
)
