"""The controller's view of brokers and partitions, built from the committed metadata records of a history.

The records come from the controllers' `metadata-applied` events. Every controller reports each offset, and the first
report counts. In ZooKeeper mode, the ensemble reports its transactions as whole PartitionRecords.

Example: [[41, "PartitionChangeRecord", {"topic_id": "orders@1f", "partition": 0, "isr": [1, 2], "leader": -2, ...}]]
sets the ISR and increments the partition epoch. Any `leader` other than -2 also increments the leader epoch.

The view can lag: a broker may learn of committed metadata before any controller has reported it. So rules compare
epochs before they compare a broker's state with the view.

If a report contradicts an earlier one (the quorum lost its disks), the view notes that and keeps the earlier one.
"""

from dataclasses import dataclass
from typing import Any, NamedTuple

from fencepost.histories.event import Event

NO_LEADER = -1
_NO_LEADER_CHANGE = -2
#: The ZkMigrationState in which ZooKeeper still owns the metadata.
PRE_MIGRATION = 2


class Registration(NamedTuple):
    """A broker's registration. offset: the offset of the record that registered this incarnation."""

    broker_epoch: int
    incarnation: str
    fenced: bool
    in_controlled_shutdown: bool
    offset: int

    @property
    def eligible(self) -> bool:
        """Whether the broker may be in an ISR with other members."""
        return not self.fenced and not self.in_controlled_shutdown


@dataclass(slots=True)
class PartitionMetadata:
    """A partition's committed metadata. adding, removing: the replicas of a reassignment in progress."""

    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    leader: int
    leader_epoch: int
    partition_epoch: int
    eligible_leader_replicas: tuple[int, ...]
    last_known_elr: tuple[int, ...]
    adding: tuple[int, ...] = ()
    removing: tuple[int, ...] = ()

    def may_elect(self, node: int) -> bool:
        """Whether the node may be elected cleanly: a member of the ISR or an eligible leader replica."""
        return node in self.isr or node in self.eligible_leader_replicas


class Election(NamedTuple):
    """A committed change of a partition's leader epoch; `before` is None for a new partition."""

    leader: int
    leader_epoch: int
    offset: int
    event: int
    time_us: int
    before: PartitionMetadata | None


@dataclass(slots=True)
class PartitionChange:
    """The effect of one record on a partition. `after` is None if its topic was removed."""

    partition: str
    offset: int
    before: PartitionMetadata | None
    after: PartitionMetadata | None


@dataclass(slots=True)
class BrokerChange:
    """The effect of one record on a broker's registration. `after` is None if the broker was unregistered."""

    broker: int
    offset: int
    before: Registration | None
    after: Registration | None

    @property
    def is_new_incarnation(self) -> bool:
        """Whether a new process of the broker registered."""
        return self.after is not None and (self.before is None or self.before.incarnation != self.after.incarnation)


class Removal(NamedTuple):
    """When a topic was removed. event: the index of the event."""

    event: int
    time_us: int


class Changes:
    """What one batch of records changed, in the records' order."""

    __slots__ = ("brokers", "order", "partitions")

    def __init__(self) -> None:
        self.partitions: list[PartitionChange] = []
        self.brokers: list[BrokerChange] = []
        self.order: list[PartitionChange | BrokerChange] = []

    def note(self, change: PartitionChange | BrokerChange) -> None:
        self.order.append(change)
        if isinstance(change, PartitionChange):
            self.partitions.append(change)
        else:
            self.brokers.append(change)


def identity(key: str, topic_id: str) -> str:
    """Return "orders-0/<topic id>". It names the log file, and differs if the topic is recreated."""
    return f"{key}/{topic_id}"


class MetadataView:
    """The brokers, partitions, elections, topics and settings that are committed so far.

    next_offset: the offset after the last applied record.
    elections: (partition, leader epoch) -> the election.
    removed: topic id -> its removal. created: topic id -> the index of the event that created it.
    registered: index of a `metadata-applied` -> the brokers that registered in its batch.
    contradicted: the index of the first event whose records contradict earlier ones, or None.
    lowest_min_isr: topic id -> the lowest min.insync.replicas that the topic has had, if the history shows one. The
    lowest value counts, because a broker may not know the latest change.
    is_migrated: a KRaft quorum has taken over the metadata from ZooKeeper.
    on_zookeeper: broker -> whether it registered with that quorum as a ZooKeeper-mode broker.
    """

    CONSUMES = frozenset({"metadata-applied"})

    def __init__(self, header: dict[str, Any]) -> None:
        #: The changes of the last `metadata-applied` (None if there were none), and its new records.
        self.changes: Changes | None = None
        self.new_records: list[tuple[int, str, dict[str, Any]]] = []
        self.next_offset = 0
        self.brokers: dict[int, Registration] = {}
        self.partitions: dict[str, PartitionMetadata] = {}
        self.elections: dict[tuple[str, int], Election] = {}
        self.removed: dict[str, Removal] = {}
        self.created: dict[str, int] = {}
        self.registered: dict[int, list[int]] = {}
        self.contradicted: int | None = None
        self.lowest_min_isr: dict[str, int] = {}
        self.is_migrated = False
        self.on_zookeeper: dict[int, bool] = {}
        self._properties: dict[str, Any] = header.get("properties") or {}
        self._topic_names: dict[str, str] = {}
        self._topic_partitions: dict[str, dict[str, int]] = {}
        self._known_brokers: dict[int, None] = {}
        self._listed: dict[int, dict[str, None]] = {}
        self._configs: dict[tuple[str, str, str], str | None] = {}
        self._records: dict[int, Any] = {}

    # --- queries --------------------------------------------------------------------------------------------------

    def was_registered(self, broker: int) -> bool:
        """Whether the broker has ever registered."""
        return broker in self._known_brokers

    def in_isr_of(self, broker: int) -> list[str]:
        """The partitions whose ISR lists the broker."""
        return list(self._listed.get(broker, ()))

    def setting(self, topic: str, name: str, default: str) -> str:
        """Return a topic's setting: its own value, else the dynamic cluster default, else the brokers' property."""
        for resource in (("topic", topic, name), ("broker", "", name)):
            value = self._configs.get(resource)
            if value is not None:
                return value
        return str(self._properties.get(name, default))

    def is_on(self, topic: str, name: str) -> bool:
        """Whether a boolean setting, false by default, is true for the topic."""
        return self.setting(topic, name, "false").lower() == "true"

    # --- applying records -----------------------------------------------------------------------------------------

    def take(self, event: Event) -> None:
        """Apply the new records of a `metadata-applied`."""
        changes: Changes | None = None
        self.new_records = []
        settings_changed = False
        for offset, kind, fields in (event.value or {}).get("records") or ():
            if offset < self.next_offset:
                if self.contradicted is None and self._records.get(offset, (kind, fields)) != (kind, fields):
                    self.contradicted = event.index
                continue
            self.next_offset = offset + 1
            self._records[offset] = (kind, fields)
            self.new_records.append((offset, kind, fields))
            handler = _HANDLERS.get(kind)
            if handler is not None:
                if changes is None:
                    changes = Changes()
                handler(self, fields, offset, event, changes)
                if kind in ("TopicRecord", "ConfigRecord"):
                    settings_changed = True
        if settings_changed:
            self._note_minimums()
        self.changes = changes

    def _note_minimums(self) -> None:
        for topic_id, name in self._topic_names.items():
            if topic_id not in self.removed and (value := self.setting(name, "min.insync.replicas", "")):
                self.lowest_min_isr[topic_id] = min(int(value), self.lowest_min_isr.get(topic_id, int(value)))

    def _topic(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        self._topic_names[fields["topic_id"]] = fields["name"]
        self._topic_partitions[fields["topic_id"]] = {}
        self.created[fields["topic_id"]] = event.index

    def _remove_topic(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        topic_id = fields["topic_id"]
        self.removed[topic_id] = Removal(event.index, event.time_us)
        name = self._topic_names.get(topic_id)
        for partition in self._topic_partitions.get(topic_id, {}):
            changes.note(PartitionChange(partition, offset, self.partitions.get(partition), None))
            self._set(partition, None)
        for key in [key for key in self._configs if key[0] == "topic" and key[1] == name]:
            del self._configs[key]

    def _partition(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        partition = self._name(fields)
        if partition is None:
            return
        self._topic_partitions[fields["topic_id"]][partition] = fields["partition"]
        before = self.partitions.get(partition)
        after = PartitionMetadata(
            tuple(fields["replicas"]),
            tuple(fields["isr"]),
            fields["leader"],
            fields["leader_epoch"],
            fields["partition_epoch"],
            tuple(fields.get("eligible_leader_replicas") or ()),
            tuple(fields.get("last_known_elr") or ()),
            tuple(fields.get("adding_replicas") or ()),
            tuple(fields.get("removing_replicas") or ()),
        )
        if before is None or before.leader_epoch != after.leader_epoch:
            self._note_election(partition, before, after, offset, event)
        self._set(partition, after)
        changes.note(PartitionChange(partition, offset, before, after))

    def _change_partition(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        partition = self._name(fields)
        before = None if partition is None else self.partitions.get(partition)
        if partition is None or before is None:
            return
        leader = fields.get("leader", _NO_LEADER_CHANGE)
        elects = leader != _NO_LEADER_CHANGE
        after = PartitionMetadata(
            _merged(fields.get("replicas"), before.replicas),
            _merged(fields.get("isr"), before.isr),
            leader if elects else before.leader,
            before.leader_epoch + 1 if elects else before.leader_epoch,
            before.partition_epoch + 1,
            _merged(fields.get("eligible_leader_replicas"), before.eligible_leader_replicas),
            _merged(fields.get("last_known_elr"), before.last_known_elr),
            _merged(fields.get("adding_replicas"), before.adding),
            _merged(fields.get("removing_replicas"), before.removing),
        )
        if elects:
            self._note_election(partition, before, after, offset, event)
        self._set(partition, after)
        changes.note(PartitionChange(partition, offset, before, after))

    def _register(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        self.registered.setdefault(event.index, []).append(fields["broker_id"])
        self._set_broker(
            fields["broker_id"],
            offset,
            changes,
            Registration(
                fields["broker_epoch"],
                fields["incarnation_id"],
                fields.get("fenced", True),
                fields.get("in_controlled_shutdown", False),
                offset,
            ),
        )

    def _change_broker(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        before = self.brokers.get(fields["broker_id"])
        if before is None:
            return
        fenced, shutdown = fields.get("fenced"), fields.get("in_controlled_shutdown")
        self._set_broker(
            fields["broker_id"],
            offset,
            changes,
            before._replace(
                fenced=before.fenced if fenced is None else fenced,
                in_controlled_shutdown=before.in_controlled_shutdown if shutdown is None else shutdown,
            ),
        )

    def _unregister(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        self._set_broker(fields["broker_id"], offset, changes, None)

    def _config(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        self._configs[(fields["resource_type"], fields["resource_name"], fields["name"])] = fields["value"]

    def _migration(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        self.is_migrated = fields["zk_migration_state"] != PRE_MIGRATION

    def _zk_broker(self, fields: dict[str, Any], offset: int, event: Event, changes: Changes) -> None:
        self.on_zookeeper[fields["broker_id"]] = fields["is_migrating"]

    def _name(self, fields: dict[str, Any]) -> str | None:
        name = self._topic_names.get(fields["topic_id"])
        if name is None or fields["topic_id"] in self.removed:
            return None
        return identity(f"{name}-{fields['partition']}", fields["topic_id"])

    def _note_election(
        self, partition: str, before: PartitionMetadata | None, after: PartitionMetadata, offset: int, event: Event
    ) -> None:
        self.elections[(partition, after.leader_epoch)] = Election(
            after.leader, after.leader_epoch, offset, event.index, event.time_us, before
        )

    def _set_broker(self, broker: int, offset: int, changes: Changes, after: Registration | None) -> None:
        before = self.brokers.get(broker)
        if after is None:
            self.brokers.pop(broker, None)
        else:
            self.brokers[broker] = after
            self._known_brokers[broker] = None
        changes.note(BrokerChange(broker, offset, before, after))

    def _set(self, partition: str, after: PartitionMetadata | None) -> None:
        before = self.partitions.get(partition)
        for broker in before.isr if before is not None else ():
            self._listed.get(broker, {}).pop(partition, None)
        if after is None:
            self.partitions.pop(partition, None)
            return
        self.partitions[partition] = after
        for broker in after.isr:
            self._listed.setdefault(broker, {})[partition] = None


def _merged(given: Any, before: tuple[int, ...]) -> tuple[int, ...]:
    return before if given is None else tuple(given)


_HANDLERS: dict[str, Any] = {
    "TopicRecord": MetadataView._topic,
    "RemoveTopicRecord": MetadataView._remove_topic,
    "PartitionRecord": MetadataView._partition,
    "PartitionChangeRecord": MetadataView._change_partition,
    "RegisterBrokerRecord": MetadataView._register,
    "BrokerRegistrationChangeRecord": MetadataView._change_broker,
    "UnregisterBrokerRecord": MetadataView._unregister,
    "ConfigRecord": MetadataView._config,
    "ZkMigrationStateRecord": MetadataView._migration,
    "ZkBrokerRecord": MetadataView._zk_broker,
}
