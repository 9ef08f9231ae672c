"""The controller's view of brokers and partitions, built from the committed metadata records of a history.

The records come from the controllers' `metadata-applied` events. Every controller reports each offset, and the first
report counts. In ZooKeeper mode, the ensemble reports its transactions as whole PartitionRecords.

Example: [[41, "PartitionChangeRecord", {"topic_id": "orders@1f", "partition": 0, "isr": [1, 2], "leader": -2, ...}]]
sets the ISR and increments the partition epoch. Any `leader` other than -2 also increments the leader epoch.

The view can lag: a broker may learn of committed metadata before any controller has reported it. So rules compare
epochs before they compare a broker's state with the view.

If a report contradicts an earlier one (the quorum lost its disks), the view notes that. It applies the records of
a new branch (see `metadata_branches`) on top of the forgotten ones, and ignores other contradictions.
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.state.metadata_branches import MetadataBranches
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import group_partition
from fencepost.histories.header import Header
from fencepost.histories.partition_names import index_of, key_of, topic_of
from fencepost.histories.vocabulary import IsrProposed, MetadataApplied, RecordFields

NO_LEADER = -1
NO_LEADER_CHANGE = -2
#: The ZkMigrationState in which ZooKeeper still owns the metadata.
PRE_MIGRATION = 2
_MIN_ISR = "min.insync.replicas"


def effective_min_isr(configured: int, replicas: int) -> int:
    """Return the ISR size that a leader needs to commit: min.insync.replicas, but at most all replicas (KIP-966)."""
    return min(configured, replicas)


class Registration(NamedTuple):
    """A broker's registration.

    offset: the offset of the record that registered this incarnation.
    """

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
    """A partition's committed metadata.

    adding, removing: the replicas of a reassignment in progress.
    """

    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    leader: int
    leader_epoch: int
    partition_epoch: int
    eligible_leader_replicas: tuple[int, ...]
    last_known_elr: tuple[int, ...]
    adding: tuple[int, ...] = ()
    removing: tuple[int, ...] = ()
    topic_id: str = field(default="", compare=False)

    def may_elect(self, node: int) -> bool:
        """Whether the node may be elected cleanly: a member of the ISR or an eligible leader replica."""
        return node in self.isr or node in self.eligible_leader_replicas


def partition_after(before: PartitionMetadata | None, kind: str, fields: RecordFields) -> PartitionMetadata | None:
    """Return a partition's metadata after a PartitionRecord or a PartitionChangeRecord."""
    if kind == "PartitionRecord":
        before = PartitionMetadata((), (), NO_LEADER, 0, 0, (), ())
        leader, leader_epoch, partition_epoch = fields["leader"], fields["leader_epoch"], fields["partition_epoch"]
    elif before is None:
        return None
    elif (leader := fields.get("leader", NO_LEADER_CHANGE)) == NO_LEADER_CHANGE:
        leader, leader_epoch, partition_epoch = before.leader, before.leader_epoch, before.partition_epoch + 1
    else:
        leader_epoch, partition_epoch = before.leader_epoch + 1, before.partition_epoch + 1
    return PartitionMetadata(
        replicas=_merged(fields.get("replicas"), before.replicas),
        isr=_merged(fields.get("isr"), before.isr),
        leader=leader,
        leader_epoch=leader_epoch,
        partition_epoch=partition_epoch,
        eligible_leader_replicas=_merged(fields.get("eligible_leader_replicas"), before.eligible_leader_replicas),
        last_known_elr=_merged(fields.get("last_known_elr"), before.last_known_elr),
        adding=_merged(fields.get("adding_replicas"), before.adding),
        removing=_merged(fields.get("removing_replicas"), before.removing),
        topic_id=fields["topic_id"],
    )


class Election(NamedTuple):
    """A committed change of a partition's leader epoch; `before` is None for a new partition.

    proposed: the brokers that the old leader had proposed for the ISR, in the partition epoch of `before`.
    usable: for an unclean election, the clean candidates that are still replicas and usable after its batch.
    """

    offset: int
    event: int
    time_us: int
    before: PartitionMetadata | None
    after: PartitionMetadata
    proposed: frozenset[int] = frozenset()
    usable: tuple[int, ...] = ()

    @property
    def is_unclean(self) -> bool:
        """Whether the new leader was neither in the ISR nor an eligible leader replica.

        A replica whose entry into the ISR completes a reassignment can replace a removed leader in the same record.
        """
        if self.before is None or self.leader == NO_LEADER or self.before.may_elect(self.leader):
            return False
        return self.leader not in self.proposed or self.before.leader in self.after.replicas

    @property
    def leader(self) -> int:
        return self.after.leader

    @property
    def leader_epoch(self) -> int:
        return self.after.leader_epoch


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
    """When a topic was removed.

    event: the index of the event.
    """

    event: int
    time_us: int


@dataclass(slots=True)
class Changes:
    """What one batch of records changed, in the records' order."""

    partitions: list[PartitionChange] = field(default_factory=list)
    brokers: list[BrokerChange] = field(default_factory=list)
    order: list[PartitionChange | BrokerChange] = field(default_factory=list)

    def note(self, change: PartitionChange | BrokerChange) -> None:
        self.order.append(change)
        if isinstance(change, PartitionChange):
            self.partitions.append(change)
        else:
            self.brokers.append(change)


def identity(key: str, topic_id: str) -> str:
    """Return "orders-0/<topic id>". It names the log file, and differs if the topic is recreated."""
    return f"{key}/{topic_id}"


class MetadataView(EventRouter):
    """The brokers, partitions, elections, topics and settings that are committed so far.

    next_offset: the offset after the last applied record.
    elections: (partition, leader epoch) -> the election.
    states: partition -> (index of the event, its metadata) for each committed change.
    eligible_since: the index of the event that last enabled eligible leader replicas, or -1.
    removed: topic id -> its removal.
    created: topic id -> the index of the event that created it.
    registered: index of a `metadata-applied` -> the brokers that registered in its batch.
    contradicted: the index of the first event whose records contradict earlier ones, or None.
    forgotten: the ids of the older topics that are named in such records, or in those that the quorum has forgotten.
    created_us: partition -> when it was created.
    unregistered: broker -> the event that unregistered it, until it registers again.
    unregistrations: broker -> the indexes of all such events.
    acls: on whole Kafka, the id of each ACL -> (type:name, principal, operation, permission).
    is_migrated: a KRaft quorum has taken over the metadata from ZooKeeper.
    on_zookeeper: broker -> whether it registered with that quorum as a ZooKeeper-mode broker.
    """

    def __init__(self, header: Header, branches: MetadataBranches | None = None) -> None:
        self._branches = branches
        #: The changes of the last `metadata-applied` (None if there were none), and its new records.
        self.changes: Changes | None = None
        self.new_records: list[tuple[int, str, dict[str, Any]]] = []
        self.next_offset = 0
        self.brokers: dict[int, Registration] = {}
        self.partitions: dict[str, PartitionMetadata] = {}
        self.elections: dict[tuple[str, int], Election] = {}
        self.states: dict[str, list[tuple[int, PartitionMetadata]]] = {}
        self.eligible_since = -1
        self.removed: dict[str, Removal] = {}
        self.created: dict[str, int] = {}
        self.registered: dict[int, list[int]] = {}
        self.contradicted: int | None = None
        self.forgotten: set[str | None] = set()
        self.created_us: dict[str, int] = {}
        self.unregistered: dict[int, Event] = {}
        self.unregistrations: dict[int, list[int]] = {}
        self.acls: dict[str, tuple[str, ...]] = {}
        self.is_migrated = False
        self._has_zookeeper = bool(header.zookeepers)
        self.on_zookeeper: dict[int, bool] = {}
        self._properties = header.properties
        self._coordinator_hash = header.coordinator_hash
        self._topic_names: dict[str, str] = {}
        self._topic_partitions: dict[str, dict[str, None]] = {}
        self._known_brokers: dict[int, None] = {}
        self._listed: dict[int, dict[str, None]] = {}
        self._configs: dict[tuple[str, str, str], str | None] = {}
        self._records: dict[int, Any] = {}
        #: partition -> (the last partition epoch with it, a former number of replicas) for each change of that number
        self._replica_counts: dict[str, list[tuple[int, int]]] = {}
        #: (partition, partition epoch) -> the brokers that its leader has proposed for the ISR
        self._proposed: dict[tuple[str, int], frozenset[int]] = {}
        #: broker -> its replicas that are committed as offline
        self._offline: dict[int, set[str]] = {}
        #: Whether the replicas of some partition have changed.
        self.has_reassigned = False

    # --- queries --------------------------------------------------------------------------------------------------

    def was_registered(self, broker: int) -> bool:
        """Whether the broker has ever registered."""
        return broker in self._known_brokers

    def is_unfenced(self, broker: int) -> bool:
        """Whether the broker is registered and not fenced."""
        return broker in self.brokers and not self.brokers[broker].fenced

    def is_usable(self, broker: int, partition: str) -> bool:
        """Whether the broker may be in an ISR, and its replica of this partition is not in a failed log directory."""
        is_eligible = broker in self.brokers and self.brokers[broker].eligible
        return is_eligible and partition not in self._offline.get(broker, ())

    def name_of(self, topic_id: str) -> str:
        """Return the name of a topic that was created."""
        return self._topic_names[topic_id]

    def ids_of(self, topic: str) -> list[str]:
        """Return the ids that topics of this name have had, the oldest first."""
        return [topic_id for topic_id, name in self._topic_names.items() if name == topic]

    def home(self, topic: str, owner: str, configured: int = 0) -> str:
        """Return the partition of an internal topic that stores a group or an id; the topic, if it does not exist.

        configured: the number of partitions with which it is created. That counts before it exists, and while a
            ZooKeeper-mode controller writes their states one by one.
        """
        partitions = sum(topic_of(name) == topic for name in self.partitions)
        if self._has_zookeeper or not partitions:
            partitions = max(partitions, configured)
        return f"{topic}-{group_partition(owner, partitions, self._coordinator_hash)}" if partitions else topic

    def fewest_replicas(self, name: str, partition_epoch: int) -> int:
        """Return the fewest replicas that a partition has had in that partition epoch or since.

        When a reassignment completes, a ZooKeeper-mode controller sends the leader the final replicas before it writes
        them to ZooKeeper. So that smaller number counts as soon as all of them are in the ISR.
        """
        state = self.partitions[name]
        is_told = self._has_zookeeper and set(state.replicas) <= {*state.isr, *state.removing}
        former = [count for epoch, count in self._replica_counts.get(name, ()) if epoch >= partition_epoch]
        return min([len(state.replicas) - (len(state.removing) if is_told else 0), *former])

    def in_isr_of(self, broker: int) -> list[str]:
        """The partitions whose ISR lists the broker."""
        return list(self._listed.get(broker, ()))

    def setting(self, topic: str, name: str, default: str) -> str:
        """Return a topic's setting as the controller has it. For what a broker can hold, ask `BrokerSettings`."""
        for resource in (("topic", topic, name), ("broker", "", name)):
            value = self._configs.get(resource)
            if value is not None:
                return value
        return str(self._properties.get(name, default))

    def min_isr(self, name: str) -> int:
        """Return a partition's effective minimum ISR, by the committed settings of its topic and of its leader."""
        partition, topic = self.partitions[name], topic_of(name)
        own = self.own_settings("broker", str(partition.leader)) | self.own_settings("topic", topic)
        configured = own.get(_MIN_ISR) or self.setting(topic, _MIN_ISR, "1")
        return effective_min_isr(int(configured), len(partition.replicas))

    def own_settings(self, resource_type: str, resource_name: str) -> dict[str, str]:
        """Return the dynamic settings of one topic, broker or group."""
        resource = resource_type, resource_name
        return {key[2]: value for key, value in self._configs.items() if key[:2] == resource and value is not None}

    def with_changed_minimum(self) -> list[str]:
        """Return the partitions for which the new records set min.insync.replicas, or the cluster's default of it."""
        return [
            name
            for _, kind, fields in self.new_records
            if kind == "ConfigRecord" and fields["name"] == _MIN_ISR
            for name in self.partitions
            if fields["resource_name"] in ("", topic_of(name))
        ]

    def is_on(self, topic: str, name: str) -> bool:
        """Whether a boolean setting, false by default, is true for the topic."""
        return self.setting(topic, name, "false").lower() == "true"

    # --- applying records -----------------------------------------------------------------------------------------

    @handles()
    def _on_proposal(self, event: IsrProposed) -> None:
        state = identity(event.key, event.topic_id), event.partition_epoch
        self._proposed[state] = self._proposed.get(state, frozenset()).union(event.isr)

    @handles()
    def take(self, event: MetadataApplied) -> None:
        """Apply the new records of an event."""
        self.changes, self.new_records = None, []
        is_branch = self._branches is not None and self._branches.is_new_after_fork(event)
        for offset, kind, fields in event.records:
            if is_branch or offset >= self.next_offset:
                self.new_records.append((offset, kind, fields))
            if offset >= self.next_offset:
                self.next_offset = offset + 1
                self._records[offset] = (kind, fields)
            elif self._records.get(offset) != (kind, fields):
                self._note_contradiction(event, offset, fields.get("topic_id", ""))
        if self.new_records:
            self._apply_new_records(event)

    def _note_contradiction(self, event: Event, offset: int, topic_id: str) -> None:
        """Handle a reported record that does not match what the view has at its offset.

        If the view has another record there, the quorum has lost committed metadata. That event and the affected topics
        are then noted. If the view has no record there, the report proves no loss.
        """
        if self.contradicted is None and offset in self._records:
            self.contradicted = event.index
            self.forgotten.update(old.get("topic_id") for at, (_, old) in self._records.items() if at >= offset)
        if self.contradicted is not None and self.created.get(topic_id, event.index) < self.contradicted:
            self.forgotten.add(topic_id)

    def _apply_new_records(self, event: Event) -> None:
        changes = Changes()
        applied = set()
        for offset, kind, fields in self.new_records:
            if self._apply(offset, kind, fields, event, changes):
                applied.add(kind)
        self.changes = changes if applied else None
        for change in changes.partitions:
            self._note_candidates(change)

    def _note_candidates(self, change: PartitionChange) -> None:
        before, after = change.before, change.after
        # A larger step may hide changes of the ISR.
        if before is None or after is None or after.partition_epoch != before.partition_epoch + 1:
            return
        election = self.elections.get((change.partition, after.leader_epoch))
        if election is not None and election.after is after and election.is_unclean:
            usable = [
                replica
                for replica in after.replicas
                if before.may_elect(replica) and self.is_usable(replica, change.partition)
            ]
            self.elections[change.partition, after.leader_epoch] = election._replace(usable=tuple(usable))

    def _apply(self, offset: int, kind: str, fields: RecordFields, event: Event, changes: Changes) -> bool:
        """Apply one record. Return False if the view does not use records of this kind."""
        match kind:
            case "PartitionRecord" | "PartitionChangeRecord":
                self._change_partition(offset, kind, fields, event, changes)
            case "ClearElrRecord":
                self._clear_eligible(offset, fields["name"], event, changes)
            case "RegisterBrokerRecord" | "BrokerRegistrationChangeRecord" | "UnregisterBrokerRecord":
                self._change_broker(offset, kind, fields, event, changes)
                if "is_migrating" in fields:  # the model has a ZkBrokerRecord for this
                    self.on_zookeeper[fields["broker_id"]] = fields["is_migrating"]
            case "TopicRecord":
                self._topic_names[fields["topic_id"]] = fields["name"]
                self._topic_partitions[fields["topic_id"]] = {}
                self.created[fields["topic_id"]] = event.index
            case "RemoveTopicRecord":
                self._remove_topic(offset, fields["topic_id"], event, changes)
            case "ConfigRecord":
                self._configs[fields["resource_type"], fields["resource_name"], fields["name"]] = fields["value"]
            case "FeatureLevelRecord" if fields["name"] == "eligible.leader.replicas.version":
                if fields["level"] and (
                    self.eligible_since < 0 or not self.is_on("", "eligible.leader.replicas.enable")
                ):
                    self.eligible_since = event.index
                self._properties = {**self._properties, "eligible.leader.replicas.enable": str(fields["level"] > 0)}
                return False
            case "OfflineReplicasRecord":
                known = [(topic_id, index) for topic_id, index in fields["replicas"] if topic_id in self._topic_names]
                self._offline[fields["broker_id"]] = {
                    identity(f"{self.name_of(topic_id)}-{at}", topic_id) for topic_id, at in known
                }
                return False
            case "AccessControlEntryRecord" if "id" in fields:
                resource = f"{fields['resource_type']}:{fields['resource_name']}"
                self.acls[fields["id"]] = resource, fields["principal"], fields["operation"], fields["permission"]
                return False
            case "RemoveAccessControlEntryRecord" if "id" in fields:
                self.acls.pop(fields["id"], None)
                return False
            case "ZkMigrationStateRecord":
                self.is_migrated = fields["zk_migration_state"] != PRE_MIGRATION
            case "ZkBrokerRecord":
                self.on_zookeeper[fields["broker_id"]] = fields["is_migrating"]
            case _:
                return False
        return True

    def _remove_topic(self, offset: int, topic_id: str, event: Event, changes: Changes) -> None:
        self.removed[topic_id] = Removal(event.index, event.time_us)
        name = self._topic_names.get(topic_id)
        for partition in self._topic_partitions.get(topic_id, {}):
            changes.note(PartitionChange(partition, offset, self.partitions.get(partition), None))
            self._set(partition, None)
        for key in [key for key in self._configs if key[0] == "topic" and key[1] == name]:
            del self._configs[key]

    def _clear_eligible(self, offset: int, topic: str, event: Event, changes: Changes) -> None:
        """Change each partition of the topic, or of all topics, that has eligible leader replicas (KIP-966)."""
        for name, state in list(self.partitions.items()):
            if topic in ("", topic_of(name)) and (state.eligible_leader_replicas or state.last_known_elr):
                place = {"topic_id": state.topic_id, "partition": index_of(key_of(name))}
                cleared = {**place, "eligible_leader_replicas": (), "last_known_elr": ()}
                self._change_partition(offset, "PartitionChangeRecord", cleared, event, changes)

    def _change_partition(self, offset: int, kind: str, fields: RecordFields, event: Event, changes: Changes) -> None:
        topic_id = fields["topic_id"]
        if topic_id not in self._topic_names or topic_id in self.removed:
            return
        partition = identity(f"{self._topic_names[topic_id]}-{fields['partition']}", topic_id)
        before = self.partitions.get(partition)
        after = partition_after(before, kind, fields)
        if after is None:
            return
        self._topic_partitions[topic_id][partition] = None
        self.created_us.setdefault(partition, event.time_us)
        if before is None or before.leader_epoch != after.leader_epoch:
            proposed = self._proposed.get((partition, before.partition_epoch if before else -1), frozenset())
            election = Election(offset, event.index, event.time_us, before, after, proposed)
            self.elections[partition, after.leader_epoch] = election
        if before is not None and before.replicas != after.replicas:
            self.has_reassigned = True
        if before is not None and len(before.replicas) != len(after.replicas):
            self._replica_counts.setdefault(partition, []).append((before.partition_epoch, len(before.replicas)))
        self._set(partition, after)
        self.states.setdefault(partition, []).append((event.index, after))
        changes.note(PartitionChange(partition, offset, before, after))

    def _change_broker(self, offset: int, kind: str, fields: RecordFields, event: Event, changes: Changes) -> None:
        broker = fields["broker_id"]
        before = after = self.brokers.get(broker)
        if kind == "UnregisterBrokerRecord":
            self.brokers.pop(broker, None)
            self.unregistered[broker] = event
            self.unregistrations.setdefault(broker, []).append(event.index)
            changes.note(BrokerChange(broker, offset, before, None))
            return
        if kind == "RegisterBrokerRecord":
            self.registered.setdefault(event.index, []).append(broker)
            self._known_brokers[broker] = None
            if fields["fenced"]:
                self._offline.pop(broker, None)
            self.unregistered.pop(broker, None)
            after = Registration(
                fields["broker_epoch"],
                fields["incarnation_id"],
                fenced=True,
                in_controlled_shutdown=False,
                offset=offset,
            )
        if after is not None:
            given = {
                name: fields[name] for name in ("fenced", "in_controlled_shutdown") if fields.get(name) is not None
            }
            after = self.brokers[broker] = after._replace(**given)
            changes.note(BrokerChange(broker, offset, before, after))

    def _set(self, partition: str, after: PartitionMetadata | None) -> None:
        before = self.partitions.get(partition)
        if before is not None:
            for broker in before.isr:
                self._listed.get(broker, {}).pop(partition, None)
        if after is None:
            self.partitions.pop(partition, None)
            return
        self.partitions[partition] = after
        for broker in after.isr:
            self._listed.setdefault(broker, {})[partition] = None


def _merged(given: Any, before: tuple[int, ...]) -> tuple[int, ...]:
    return before if given is None else tuple(given)


def max_batch_records(header: Header) -> int:
    """Return the number of records above which a KRaft controller writes an operation in several batches."""
    return int(header.properties.get("fencepost.controller.max.records.per.batch", 10_000))
