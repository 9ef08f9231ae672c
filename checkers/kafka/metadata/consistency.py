"""Checks that all nodes apply the same metadata records, and that these records are consistent with each other.

Examples of violations:

- StateMachineDeterminism: a deposed controller does not revert all uncommitted records. At offset 90 its image differs
  from that of the brokers (KAFKA-13114).
- MetadataLogMatching: a broker applies offset 50 while the leader's high watermark is 48.
- BrokerEpochUnique: broker 2 restarts and gets the broker epoch of its previous incarnation.
- BrokerEpochOnlyOnRestart: the response to broker 11's registration is late. The broker retries and gets a new epoch,
  which fences its own requests. The rule does not hold in ZooKeeper mode, where each session has a new broker epoch.
- PartitionEpochMonotone: the controller accepts an ISR change for partition epoch 6 while the partition is at 7.
- BootstrapRecordsPresent: the first controller is deposed before metadata.version is committed. It is elected again,
  and continues without writing the record again.
- TopicIdConsistency: a controller becomes active before it has replayed its log, and creates "orders" a second time.

The committed records come from the `metadata-applied` events of the controllers, or of the ZooKeeper servers. The first
report of each offset counts.
"""

from dataclasses import dataclass
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import WITH_QUORUM, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.metadata_view import NO_LEADER_CHANGE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event
from fencepost.histories.header import Header

DETERMINISM = Rule(
    "StateMachineDeterminism",
    "All nodes that have applied the metadata up to the same offset have the same state.",
    "KIP-631",
)
LOG_MATCHING = Rule("MetadataLogMatching", "A node applies only committed metadata, once and in order.", "KIP-631")
EPOCH_UNIQUE = Rule(
    "BrokerEpochUnique",
    "A broker epoch belongs to one incarnation of one broker, and the next incarnation gets a higher one.",
    "KIP-380",
)
EPOCH_ON_RESTART = Rule(
    "BrokerEpochOnlyOnRestart",
    "A broker keeps its broker epoch until it restarts or is unregistered.",
    "KAFKA-16952",
    modes=WITH_QUORUM,
)
PARTITION_EPOCH = Rule(
    "PartitionEpochMonotone",
    "The controller accepts an ISR change only for the current partition epoch, and a partition's epochs never "
    "decrease.",
    "KIP-497",
)
TOPIC_ID = Rule(
    "TopicIdConsistency",
    "A name belongs to one topic at a time, a topic id is never reused, and records refer only to existing topics.",
    "KIP-516",
)
BOOTSTRAP = Rule(
    "BootstrapRecordsPresent",
    "The first committed record of a new cluster sets `metadata.version`.",
    "KAFKA-20839",
    modes=WITH_QUORUM,
)


@dataclass(slots=True)
class _Registration:
    """A committed registration of a broker, and the index of its event."""

    broker: int
    incarnation: str
    epoch: int
    event: int


@dataclass(slots=True)
class _Topic:
    """A topic that exists or has existed, and the index of the event that created it."""

    name: str
    event: int


@dataclass(slots=True)
class _Epochs:
    """The leader epoch and the partition epoch of a partition."""

    leader: int
    partition: int


class MetadataConsistency(BaseChecker):
    """The work for each event is linear in the number of its records."""

    name = "metadata-consistency"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (DETERMINISM, LOG_MATCHING, EPOCH_UNIQUE, EPOCH_ON_RESTART, PARTITION_EPOCH, TOPIC_ID, BOOTSTRAP)
    other_claims = MappingProxyType(
        dict.fromkeys((EPOCH_UNIQUE, EPOCH_ON_RESTART, PARTITION_EPOCH), ClaimKind.EPOCH_FENCING)
    )
    due = MappingProxyType({LOG_MATCHING: ev.MetadataApplied})
    views = (View.QUORUM, View.ZOOKEEPER)
    needs = frozenset({"metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._sees_commits = header.offers("raft-high-watermark")
        self._keeps_broker_epochs = header.mode != "zk"
        if not self._keeps_broker_epochs:
            self.notes.append(f"{EPOCH_ON_RESTART.name} was not checked, because it holds only in KRaft mode")
        self._committed_end = -1
        self._committed_in: Event | None = None
        #: end offset -> (image digest, leader epoch, event) of the first node that applied it
        self._images: dict[int, tuple[str, int, ev.MetadataApplied]] = {}
        #: (node, role) -> what it has last applied in this incarnation
        self._positions: dict[tuple[int, str], ev.MetadataApplied] = {}
        self._has_committed_records = False
        #: The index of the first event that wrote metadata.version, committed or not.
        self._bootstrap: int | None = None
        #: The first registration with each broker epoch, and the last of each broker.
        self._broker_epochs: dict[int, _Registration] = {}
        self._brokers: dict[int, _Registration] = {}
        #: name -> topic id, for the topics that exist
        self._topics: dict[str, str] = {}
        self._topic_ids: dict[str, _Topic] = {}
        #: By topic id and partition.
        self._partitions: dict[tuple[str, int], _Epochs] = {}
        self._handlers = {
            "RegisterBrokerRecord": self._on_register_broker,
            "UnregisterBrokerRecord": self._on_unregister_broker,
            "TopicRecord": self._on_topic,
            "RemoveTopicRecord": self._on_remove_topic,
            "PartitionRecord": self._on_partition,
            "PartitionChangeRecord": self._on_partition_change,
        }

    @handles()
    def _on_high_watermark(self, event: ev.RaftHighWatermark) -> None:
        if event.state == "leader" and event.high_watermark > self._committed_end:
            self._committed_end, self._committed_in = event.high_watermark, event

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        for role in ("controller", "broker"):
            self._positions.pop((event.node, role), None)

    @handles()
    def _on_written(self, event: ev.MetadataWrite) -> None:
        is_first = self._bootstrap is None and not self._has_committed_records
        if is_first and any(map(_is_version, event.records)):
            self._bootstrap = event.index

    # --- images and order -------------------------------------------------------------------------------------------

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        end, digest, epoch = event.end_offset, event.digest, event.leader_epoch
        first_digest, first_epoch, first = self._images.setdefault(end, (digest, epoch, event))
        if first is not event:
            self.compared(DETERMINISM)
        if first_digest != digest:
            self.report(
                DETERMINISM,
                f"At {seconds(event.time_us)} {_applier(event)} had applied the metadata up to offset {end}, with the "
                f"image {digest}. But {_applier(first)} had the image {first_digest} there (event {first.index}). The "
                "same records must give the same state.",
                event,
                (first.index,),
            )
        self.compared(LOG_MATCHING)
        if first_epoch != epoch:
            self.report(
                LOG_MATCHING,
                f"At {seconds(event.time_us)} {_applier(event)} applied a batch of epoch {epoch} that ends at offset "
                f"{end}. But {_applier(first)} applied a batch of epoch {first_epoch} there (event {first.index}). "
                "Committed batches must be the same on all nodes.",
                event,
                (first.index,),
            )
        self._check_order(event, event.role, end)
        if self._sees_commits and end > self._committed_end:
            self.report(
                LOG_MATCHING,
                f"At {seconds(event.time_us)} {_applier(event)} applied the metadata up to offset {end}, but no leader "
                f"of the quorum had committed more than {max(0, self._committed_end)}. A node must apply only "
                "committed records.",
                event,
                against=self._committed_in,
            )
        if self.state.metadata.new_records:
            self._check_new_records(event)

    def _check_order(self, event: ev.MetadataApplied, role: str, end: int) -> None:
        position = (event.node, role)
        before = self._positions.get(position)
        if before is not None and end <= before.end_offset:
            self.report(
                LOG_MATCHING,
                f"At {seconds(event.time_us)} {_applier(event)} applied the metadata up to offset {end}, after it had "
                f"reached offset {before.end_offset} (event {before.index}). Records must be applied once and "
                "in order.",
                event,
                (before.index,),
            )
        self._positions[position] = event

    def _check_new_records(self, event: Event) -> None:
        for offset, kind, fields in self.state.metadata.new_records:
            if not self._has_committed_records and self._bootstrap is not None:
                self._check_bootstrap(event, self._bootstrap, offset, (kind, fields))
            self._has_committed_records = True
            handler = self._handlers.get(kind)
            if handler is not None:
                handler(event, offset, fields)

    def _check_bootstrap(self, event: Event, written: int, offset: int, record: tuple[str, ev.RecordFields]) -> None:
        self.compared(BOOTSTRAP)
        if not _is_version(record):
            self.report(
                BOOTSTRAP,
                f"The first committed record of the new cluster, at offset {offset}, is a {record[0]}. The first "
                f"controller wrote metadata.version (event {written}), but that record was never committed or written "
                "again.",
                event,
                (written,),
            )

    # --- brokers ----------------------------------------------------------------------------------------------------

    def _on_register_broker(self, event: Event, offset: int, fields: ev.RecordFields) -> None:
        broker, incarnation, epoch = fields["broker_id"], fields["incarnation_id"], fields["broker_epoch"]
        before = self._brokers.get(broker)
        self._brokers[broker] = _Registration(broker, incarnation, epoch, event.index)
        owner = self._broker_epochs.setdefault(epoch, self._brokers[broker])
        self.compared(EPOCH_UNIQUE)
        if (owner.broker, owner.incarnation) != (broker, incarnation):
            self.report(
                EPOCH_UNIQUE,
                f"The committed registration at offset {offset} gives broker {broker} (incarnation {incarnation}) the "
                f"broker epoch {epoch}, which belongs to broker {owner.broker}, incarnation {owner.incarnation} "
                f"(event {owner.event}).",
                event,
                (owner.event,),
                node=broker,
            )
        if before is None:
            return
        if self._keeps_broker_epochs:
            self.compared(EPOCH_ON_RESTART)
        if before.incarnation == incarnation and before.epoch != epoch:
            self._report_needless_epoch(event, broker, incarnation, before.epoch, epoch, before.event)
        elif before.incarnation != incarnation and epoch <= before.epoch:
            self.report(
                EPOCH_UNIQUE,
                f"The committed registration at offset {offset} gives the new incarnation {incarnation} of broker "
                f"{broker} the broker epoch {epoch}. It must be higher than the previous one, {before.epoch} (event "
                f"{before.event}).",
                event,
                (before.event,),
                node=broker,
            )

    def _on_unregister_broker(self, event: Event, offset: int, fields: ev.RecordFields) -> None:
        """Clear the incarnation, so that the same process may register again with a higher broker epoch."""
        broker = fields["broker_id"]
        self._brokers[broker] = _Registration(broker, "", fields["broker_epoch"], event.index)

    @handles()
    def _on_registration(self, event: ev.BrokerRegistration) -> None:
        epoch, before = event.broker_epoch, event.previous_broker_epoch
        same = event.incarnation_id == event.previous_incarnation_id
        if event.error is not None or not same or before < 0:
            return
        self.compared(EPOCH_ON_RESTART)
        if epoch != before:
            self._report_needless_epoch(event, event.broker, event.incarnation_id, before, epoch, event.index)

    def _report_needless_epoch(
        self, event: Event, broker: int, incarnation: str, before: int, epoch: int, index: int
    ) -> None:
        if not self._keeps_broker_epochs or not self.is_new(broker, epoch):
            return
        self.report(
            EPOCH_ON_RESTART,
            f"At {seconds(event.time_us)} controller {event.node} gave broker {broker} the broker epoch {epoch}, "
            f"although the same incarnation ({incarnation}) is registered under {before}. That fences the broker's own "
            "requests. Only a new process may get a new epoch.",
            event,
            (index,),
            node=broker,
        )

    # --- partitions -------------------------------------------------------------------------------------------------

    @handles()
    def _on_alter_partition(self, event: ev.AlterPartition) -> None:
        sent, current = event.partition_epoch, event.current_partition_epoch
        if event.unchanged:
            return
        self.compared(PARTITION_EPOCH)
        if event.error in (None, "NEW_LEADER_ELECTED") and sent != current:
            self.report(
                PARTITION_EPOCH,
                f"At {seconds(event.time_us)} controller {event.node} accepted broker {event.broker}'s ISR "
                f"{event.isr} for {event.key} with partition epoch {sent}, but the partition is at {current}. The "
                "controller must refuse a change that is based on another state.",
                event,
                against=self.state.last_committed(event.key, event.index),
            )

    def _on_partition(self, event: Event, offset: int, fields: ev.RecordFields) -> None:
        key = (fields["topic_id"], fields["partition"])
        self._require_topic(event, offset, fields["topic_id"], "PartitionRecord")
        epochs = _Epochs(fields["leader_epoch"], fields["partition_epoch"])
        before = self._partitions.get(key)
        if before is not None:
            self.compared(PARTITION_EPOCH)
        if before is not None and (epochs.leader < before.leader or epochs.partition < before.partition):
            self.report(
                PARTITION_EPOCH,
                f"The committed PartitionRecord at offset {offset} sets {self._name(*key)} to leader epoch "
                f"{epochs.leader} and partition epoch {epochs.partition}, after it had been at {before.leader} and "
                f"{before.partition}. Epochs must never decrease.",
                event,
                against=self.state.last_record(event.index, *key),
            )
        self._partitions[key] = epochs

    def _on_partition_change(self, event: Event, offset: int, fields: ev.RecordFields) -> None:
        topic_id, partition = fields["topic_id"], fields["partition"]
        epochs = self._partitions.get((topic_id, partition))
        self.compared(TOPIC_ID)
        if epochs is None:
            self.report(
                TOPIC_ID,
                f"The committed PartitionChangeRecord at offset {offset} changes partition {partition} of topic id "
                f"{topic_id}, which does not exist at this offset.",
                event,
                against=self.state.last_record(event.index, topic_id),
            )
            return
        epochs.partition += 1
        if fields.get("leader", NO_LEADER_CHANGE) != NO_LEADER_CHANGE:
            epochs.leader += 1

    def _name(self, topic_id: str, partition: int) -> str:
        topic = self._topic_ids.get(topic_id)
        return f"{topic_id if topic is None else topic.name}-{partition}"

    # --- topics -----------------------------------------------------------------------------------------------------

    def _on_topic(self, event: Event, offset: int, fields: ev.RecordFields) -> None:
        name, topic_id = fields["name"], fields["topic_id"]
        self.compared(TOPIC_ID)
        holder = self._topics.get(name)
        if holder is not None:
            index = self._topic_ids[holder].event
            self.report(
                TOPIC_ID,
                f"The committed TopicRecord at offset {offset} creates topic {name} with id {topic_id}, although "
                f"{name} exists with id {holder} (event {index}).",
                event,
                (index,),
                key=name,
            )
        used = self._topic_ids.get(topic_id)
        if used is not None:
            self.report(
                TOPIC_ID,
                f"The committed TopicRecord at offset {offset} gives topic {name} the id {topic_id}, which topic "
                f"{used.name} has or had (event {used.event}). An id must not be reused.",
                event,
                (used.event,),
                key=name,
            )
        self._topics[name] = topic_id
        self._topic_ids[topic_id] = _Topic(name, event.index)

    def _on_remove_topic(self, event: Event, offset: int, fields: ev.RecordFields) -> None:
        topic_id = fields["topic_id"]
        if not self._require_topic(event, offset, topic_id, "RemoveTopicRecord"):
            return
        del self._topics[self._topic_ids[topic_id].name]
        for key in [key for key in self._partitions if key[0] == topic_id]:
            del self._partitions[key]

    def _require_topic(self, event: Event, offset: int, topic_id: str, kind: str) -> bool:
        """Return whether the topic exists at this offset. Report a violation if it does not."""
        name = self._topic_ids[topic_id].name if topic_id in self._topic_ids else ""
        self.compared(TOPIC_ID)
        if self._topics.get(name) == topic_id:
            return True
        self.report(
            TOPIC_ID,
            f"The committed {kind} at offset {offset} names topic id {topic_id}, which does not exist at this offset.",
            event,
            key=name or None,
            against=self.state.last_record(event.index, topic_id),
        )
        return False


def _applier(event: ev.MetadataApplied) -> str:
    return f"the {event.role} of node {event.node}"


def _is_version(record: tuple[str, ev.RecordFields]) -> bool:
    kind, fields = record
    return kind == "FeatureLevelRecord" and bool(fields["name"] == "metadata.version")
