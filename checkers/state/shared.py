"""The state that all checkers share. The suite updates it once for each event, before any checker gets that event.

Each *part* is one view of the cluster that many rules need, such as the committed metadata or the replicas' logs. It is
built from the events alone, once for all checkers. The methods here answer the questions that need several parts, above
all whether a topic may have been in deletion at some time.

Moments are indexes of events in the history, such as a request's `invoked`; NOW is after all events so far.
`metadata.created` maps a topic id to the index of its creation, and `metadata.removed` to its removal. A request with
the outcome INFO is indeterminate, as in Jepsen.
"""

from itertools import pairwise
from typing import NoReturn

from fencepost.checkers.core.routing import EventRouter, Handler
from fencepost.checkers.core.rule import KRAFT
from fencepost.checkers.policy.causes import STARTED_OVER, Cause
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.admin_requests import AdminRequest, AdminRequests
from fencepost.checkers.state.client_calls import ClientCalls
from fencepost.checkers.state.copies import Copies
from fencepost.checkers.state.disturbances import Disturbances
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.exchanges import Exchanges
from fencepost.checkers.state.fault_windows import FaultWindows
from fencepost.checkers.state.leader_appends import LeaderAppends
from fencepost.checkers.state.ledger import Ledger
from fencepost.checkers.state.metadata_branches import MetadataBranches
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.checkers.state.settings import BrokerSettings
from fencepost.checkers.state.syncs import Syncs
from fencepost.checkers.state.time_limits import TimeLimits
from fencepost.checkers.state.timeline import Timeline
from fencepost.checkers.state.topic_lives import TopicLives
from fencepost.checkers.state.transaction_logs import TransactionLogs, Written
from fencepost.checkers.state.transactions import Transactions
from fencepost.checkers.state.unchecked_batches import UncheckedBatches
from fencepost.checkers.state.voters import VoterSets
from fencepost.checkers.state.wall_clocks import WallClocks
from fencepost.checkers.state.znode_writes import may_keep_mark
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INFO, INVOKE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition, topic_id_of, topic_of
from fencepost.histories.text.durations import seconds


class SharedState:
    """The cluster's state as the history has shown it so far, shared by all checkers.

    Read the parts through this object each time, and do not change them.
    timeline: the nodes, replicas, consumers and faults, now and at any earlier event.
    calls, disturbances: at the end, the clients' operations, and when faults and changes could affect them.
    limits: how long a correct cluster may take.
    metadata: the committed brokers, topics and partitions.
    settings: the values of a setting that each broker can hold.
    syncs: keeps `durable` of each log in the ledger: the offset up to which that replica must have synced.
    voters: the voters of the metadata quorum.
    branches: the versions of the metadata log, which forks if the quorum loses committed records.
    ledger: the replicas' logs, and the committed and lost records.
    copies: on whole Kafka, which records each member of an ISR has appended.
    unchecked_batches: those that a leader has appended without knowing their producer.
    faults: what the injected faults affect, and when.
    clocks, appends: what the wall clocks can have shown, and when each record was written. Ages follow from them.
    transactions: the transactions as the clients saw them.
    transaction_logs: the transactions' records, markers and states in the logs.
    exchanges: the requests to coordinators, and their responses.
    requests: the deletions and unclean elections that administrators asked for.
    lives: on a real cluster, the topics that have had each name.
    choices: the values of settings that were configured or requested.

    A part that fails on an event is removed. Each checker that reads it afterwards fails too, and so ends as UNKNOWN.
    """

    def __init__(self, header: Header, policy: Policy) -> None:
        self.policy = policy
        self._has_zookeeper = header.mode not in ("", KRAFT) or bool(header.zookeepers)
        self.timeline = Timeline(header)
        self.calls = ClientCalls(header, self.timeline)
        self.limits = TimeLimits(header)
        self.disturbances = Disturbances(header, self.timeline, self.calls, self.limits)
        self.clocks = WallClocks(self.timeline)
        self.appends = LeaderAppends(self.timeline)
        #: The highest applied metadata offset and whether a controller has it, among so many events.
        self._furthest, self._applied_seen = (-1, True), 0
        self.branches = MetadataBranches(header)
        self.metadata = MetadataView(header, self.branches)
        self.voters = VoterSets(header)
        self.settings = BrokerSettings(header, self.metadata)
        self.requests = AdminRequests(header, self.metadata, self.may_keep_mark)
        self.lives = TopicLives(header, self.timeline, self.metadata)
        self.ledger = Ledger(
            header, self.metadata, self.settings, policy, self.voters.can_change, self.requests, self.timeline
        )
        self.choices = self.ledger.choices
        self.copies = Copies(header, self.ledger)
        self.unchecked_batches = UncheckedBatches(self.ledger, self.started_over)
        self.faults = FaultWindows(self.voters, header.servers if header.steps else ())
        self.syncs = Syncs(header, self.ledger, self.settings, self.faults, self.clocks)
        self.transactions = Transactions(header)
        self.transaction_logs = TransactionLogs(header, self.ledger)
        self.exchanges = Exchanges(header.is_tapped)
        self._failures: dict[str, str] = {}

    def may_be_replicated(self, written: Written) -> bool:
        """Whether a high watermark has passed a record, or on whole Kafka can have passed it."""
        return written.replicated is not None or self.copies.are_enough(written.partition, written.entry)

    def is_deletion_requested(self, partition: str) -> bool:
        """Whether a client's request may be deleting the topic of a partition (`orders-0/<topic id>`), or has."""
        return bool(self.deletions(topic_of(partition), topic_id_of(partition)))

    def may_be_deleted(self, topic: str, since: int, until: int = NOW) -> bool:
        """Whether a topic of this name may have been missing, or in deletion, between the events with these indexes.

        That begins with a request that did not fail, and ends when the name is created again. A node with old metadata
        may notice later, so `since` is when the rule's subject began, such as a transaction.
        """
        created, removed = self.metadata.created, self.metadata.removed
        topic_ids = self.metadata.ids_of(topic) or [""]  # "" stands for a topic whose id is not known, or for none
        for topic_id, successor in pairwise([*topic_ids, ""]):
            starts = [request.invoked for request in self.deletions(topic, topic_id)]
            if topic_id in removed:
                starts.append(removed[topic_id].event)
            if not starts:
                continue
            missing_from = max(min(starts), created.get(topic_id, 0))
            missing_until = created.get(successor, NOW)
            if missing_from <= until and since <= missing_until:
                return True
        return False

    def lacks_topic(self, topic: str) -> bool:
        """Whether the committed metadata has no topic of this name."""
        return all(topic_id in self.metadata.removed for topic_id in self.metadata.ids_of(topic))

    def may_keep_mark(self, topic_id: str) -> bool:
        """Whether the deletion of this topic can still remove a later topic of the same name.

        In ZooKeeper mode it can, if its znode in /admin/delete_topics (the *mark*) remains or is created again.
        """
        metadata = self.metadata
        lifetime = range(metadata.created[topic_id], metadata.removed[topic_id].event)
        return self._has_zookeeper and may_keep_mark(self.timeline, metadata.name_of(topic_id), topic_id, lifetime)

    def deletions(self, topic: str, topic_id: str) -> list[AdminRequest]:
        """Return the requests that may be deleting a topic, or have deleted it.

        A quorum deletes with one record, so an indeterminate request has had no effect until a node has applied that.
        In ZooKeeper it may have left a znode in /admin/delete_topics, which the history does not show.
        """
        metadata = self.metadata
        requests = self.requests.deletions_of(topic, topic_id, metadata.created.get(topic_id, 0))
        certain = [request for request in requests if request.outcome != INFO]
        is_kept = topic_id in metadata.created and topic_id not in metadata.removed
        if len(certain) < len(requests) and is_kept and not self._has_zookeeper and not self._is_broker_ahead():
            return certain
        return requests

    def _is_broker_ahead(self) -> bool:
        """Whether a broker has applied records that no controller has reported yet."""
        applied = self.timeline.all(ev.MetadataApplied)
        for progress in applied[self._applied_seen :]:
            self._furthest = max(self._furthest, (progress.end_offset, progress.role != "broker"))
        self._applied_seen = len(applied)
        return not self._furthest[1]

    def expiry_of(self, key: str, offset: int, before: int = NOW) -> ev.LogStart | None:
        """Return a deletion of this offset of a partition (`orders-0`) before the event with this index, if any."""
        deletions = (
            partition.expiry_of(offset) for partition in self.ledger.partitions.values() if partition.key == key
        )
        return next((deletion for deletion in deletions if deletion is not None and deletion.index < before), None)

    def started_over(self, event: ev.ReplicaEvent, offset: int) -> Cause | None:
        """Return why an event's replica never saw the batch at an offset, or None.

        A follower that is behind its leader's log start empties its log and continues from there (`LogReset`). It then
        knows nothing of the producers of the skipped batches.
        """
        resets = self.timeline.earlier(event.index, ev.LogReset, node=event.node, key=event.key)
        reset = next((reset for reset in resets if reset.topic_id == event.topic_id), None)
        if reset is None or reset.log_start_offset <= offset:
            return None
        if reset.segment is not None and offset not in self.ledger.of(reset).copies[reset.segment].absent:
            return None  # The remote segment had that producer.
        words = (
            f"At {seconds(reset.time_us)} broker {reset.node} had begun {reset.key} again at offset "
            f"{reset.log_start_offset}, without the producers before it"
        )
        return Cause(STARTED_OVER, words, (reset.index,))

    def coordinators_clock_error_us(self, home: str, since: ev.Observation, until: Event) -> int:
        """Return by how much the coordinators in the partition `home` can be wrong about the time between events."""
        starts = self.timeline.later(since.index, ev.LeaderStart, key=home)
        nodes = [since.node, *(start.node for start in starts if start.index < until.index)]
        if isinstance(until, ev.CoordinatorEvent):
            nodes.append(until.node)
        return self.clocks.error_us(nodes, since.time_us, until.time_us)

    def last_change(self, key: str, before: int) -> Event | None:
        """Return the last change of a partition, a group or a transactional id before the event with this index.

        A violation about something that did not happen points at it. Without a change, it is the last operation.
        """
        changes = [self.last_committed(key, before), self.timeline.last(before, *_CHANGES, key=key)]
        return max(filter(None, changes), default=None) or self.timeline.last(before, ev.KafkaOperation, key=key)

    def last_committed(self, key: str, before: int) -> Event | None:
        """Return the last event before this index in which a node applied a record about a partition of that name."""
        topic, index = split_partition(key)
        ids = self.metadata.ids_of(topic) if index.isdecimal() else ()
        return max(filter(None, (self.last_record(before, topic_id, int(index)) for topic_id in ids)), default=None)

    def last_record(self, before: int, topic_id: str, partition: int | None = None) -> Event | None:
        """Like `last_committed`, for a topic id. Without a partition, the record creates or removes the topic."""
        place = topic_id, partition
        for event in self.timeline.earlier(before, ev.MetadataApplied):
            if any((fields.get("topic_id"), fields.get("partition")) == place for _, _, fields in event.records):
                return event
        return None

    def may_be_migrating(self, broker: int) -> bool:
        """Whether a broker may run in ZooKeeper mode with the migration enabled, or has left it in a rollback."""
        if self.metadata.is_migrated:
            return self.metadata.on_zookeeper.get(broker, True)
        return any(step.node_ == broker for step in self.timeline.all(ev.MigrationStep))

    def needed_by(self, operation: ev.TransactionalOperation) -> list[str]:
        """Return the partitions to which a `txn` wrote records or offsets, or wanted to, as far as it shows them."""
        if not isinstance(operation, ev.Txn):
            return []
        offsets = [] if operation.group is None else [self.metadata.home(OFFSETS_TOPIC, operation.group)]
        sends = () if operation.type == INVOKE else operation.sends
        return [*(key for key, _, _ in sends), *offsets]

    def updates(self, event: Event) -> list[tuple[str, Handler]]:
        """The parts that learn from events of this kind, in order, each with the method to call."""
        calls = [("timeline", self.timeline.handler_for(event))]
        is_fault = event.type == FAULT
        for name in _PARTS:
            part: EventRouter = getattr(self, name)
            # `consumes` has the names (`f`) of the events that a part wants.
            if name in self._failures or not (event.f in (part.consumes or ()) or (is_fault and part.consumes_faults)):
                continue
            if (handler := part.handler_for(event)) is not None:
                calls.append((name, handler))
        return calls

    def remove(self, part: str, failure: str) -> None:
        """Remove a part that has failed, and the parts that are built on it."""
        for each in (part, *_BUILT_ON.get(part, ())):
            setattr(self, each, _Removed(f"the shared state ({each}) {self._failures.setdefault(each, failure)}"))


class _Removed:
    """Stands for a part that has failed. Any use raises LookupError."""

    def __init__(self, message: str) -> None:
        self._message = message

    def __getattr__(self, _: str) -> NoReturn:
        raise LookupError(self._message)


#: The events that `last_change` counts, besides committed metadata.
_CHANGES = (ev.LogPosition, ev.ReplicaStopped, ev.IsrEvent, ev.CoordinatorEvent, ev.ConsumerEvent)
#: In the order in which they get an event, after the timeline.
_PARTS = (
    "branches",
    "metadata",
    "settings",
    "voters",
    "requests",
    "choices",
    "ledger",
    "copies",
    "unchecked_batches",
    "syncs",
    "faults",
    "transactions",
    "transaction_logs",
    "exchanges",
)
#: part -> the parts that are removed with it, because they read it
_BUILT_ON = {
    "branches": ("metadata", "settings", "requests", "ledger", "copies", "unchecked_batches", "transaction_logs"),
    "metadata": ("settings", "requests", "ledger", "copies", "unchecked_batches", "transaction_logs"),
    "settings": ("ledger", "copies", "unchecked_batches", "transaction_logs"),
    "choices": ("ledger", "copies", "unchecked_batches", "transaction_logs"),
    "syncs": ("ledger", "copies", "unchecked_batches", "transaction_logs"),
    "requests": ("ledger", "copies", "unchecked_batches", "transaction_logs"),
    "ledger": ("copies", "unchecked_batches", "transaction_logs"),
    "voters": ("faults",),
}
