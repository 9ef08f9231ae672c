"""The queries and the result type that the finders of triggers share.

A flaw's *trigger* is what a history shows when that flaw acts. A *finder* searches a `History` for the trigger, and
yields a `Sign` with the violation that must follow. Example: a replica becomes leader with a log that ends at offset
40, although its predecessor wrote up to 44. `shortened_leader` returns the sign that predicts the loss of 40 to 44.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.migration.merged_log import MergedMetadataLog
from fencepost.checkers.state.event_index import NOW, EventIndex
from fencepost.checkers.state.metadata_view import BrokerChange, MetadataView, PartitionMetadata, identity
from fencepost.checkers.suite.damage import DamageKind
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import ABSOLUTE, OFFSETS_TOPIC, group_partition
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of

#: A server commits or writes what a request asks for within this time.
HANDLING_US = 1_000_000


class Sign(NamedTuple):
    """A prediction: `event` shows that a flaw has acted, so a violation about `subject` may follow.

    Only a violation of a rule that the catalogue lists for the flaw confirms the sign.

    cause: the flaw's id.
    subject: as in `Damage`. That of a replica or a partition is its name, such as "orders-0/<topic id>".
    kind: the damage that stays behind, and spreads. None if the flaw does nothing beyond that violation.
    until_us: the end of the flaw's effect. By default that is when the subject has healed.
    node, rules, events, offsets: if given, the violation must name this node, have one of these rules, cite an event
        with one of these indexes, and be about records at these offsets.
    is_proof: False if the history has the flaw's preconditions, but does not show that the flaw acted.
    writer: the transactional id of a damaged transaction.
    group: the group in which the flaw acts, if the subject is a partition that other groups can read too.
    """

    event: Event
    cause: str
    subject: str
    kind: DamageKind | None = None
    until_us: int | None = None
    node: int | None = None
    rules: tuple[str, ...] | None = None
    events: range | None = None
    offsets: range | None = None
    is_proof: bool = True
    writer: str | None = None
    group: str | None = None


class SeenMetadataRecord(NamedTuple):
    """A committed metadata record, with the event that first showed it.

    fields: those of the record. A RemoveTopicRecord has only a topic id, so `topic_name` is added.
    """

    event: Event
    offset: int
    kind: str
    fields: dict[str, Any]


class Update(NamedTuple):
    """A committed change of a partition.

    name: such as "orders-0/<topic id>".
    before, after: None at its creation and its deletion.
    min_isr: the topic's min.insync.replicas after the batch.
    """

    event: Event
    name: str
    before: PartitionMetadata | None
    after: PartitionMetadata | None
    min_isr: int

    @property
    def key(self) -> str:
        return key_of(self.name)


class _Metadata(NamedTuple):
    """The committed metadata of a history.

    minimums: by partition, each commit that writes its min.insync.replicas or the default, with the resulting value.
    """

    view: MetadataView
    records: list[SeenMetadataRecord]
    updates: dict[str, list[Update]]
    registrations: list[tuple[Event, BrokerChange]]
    minimums: dict[str, list[tuple[Event, int]]]


class History(EventIndex):
    """A whole history, with its committed metadata."""

    def __init__(self, header: Header, events: Sequence[Event]) -> None:
        super().__init__()
        self.header, self.events = header, events
        self.take_all(events)

    @cached_property
    def metadata(self) -> _Metadata:
        """The last committed state, and the changes that led to it."""
        view = MetadataView(self.header)
        found = _Metadata(view, [], defaultdict(list), [], defaultdict(list))
        for event in self._commits():
            view.feed(event)
            for offset, kind, fields in view.new_records:
                is_removal = kind == "RemoveTopicRecord" and fields["topic_id"] in view.created
                named = {"topic_name": view.name_of(fields["topic_id"])} if is_removal else {}
                found.records.append(SeenMetadataRecord(event, offset, kind, {"topic_name": "", **fields, **named}))
            for name in view.with_changed_minimum():
                found.minimums[name].append((event, _minimum_of(view, name)))
            if view.changes is None:
                continue
            for change in view.changes.partitions:
                name = change.partition
                found.updates[name].append(Update(event, name, change.before, change.after, _minimum_of(view, name)))
            found.registrations.extend((event, change) for change in view.changes.brokers)
        return found

    def _commits(self) -> Iterable[ev.MetadataApplied]:
        if self.header.mode != "migration":
            return self.all(ev.MetadataApplied)
        merged = map(MergedMetadataLog(self.header), self.events)
        return (event for event in merged if isinstance(event, ev.MetadataApplied))

    def records(self, *kinds: str) -> list[SeenMetadataRecord]:
        """Return the committed records of these types."""
        return [record for record in self.metadata.records if record.kind in kinds]

    def changes(self) -> Iterator[tuple[Update, PartitionMetadata, PartitionMetadata]]:
        """Yield each change of an existing partition, with the states before and after it."""
        for updates in list(self.metadata.updates.values()):
            yield from ((update, update.before, update.after) for update in updates if update.before and update.after)

    def state_at(self, name: str, index: int) -> PartitionMetadata | None:
        """Return a partition's committed state after an event."""
        return next(
            (update.after for update in reversed(self.metadata.updates[name]) if update.event.index <= index), None
        )

    def until(self, name: str, index: int, has_ended: Callable[[PartitionMetadata], bool]) -> Event | None:
        """Return the first event after `index` in which a partition is deleted, or its state satisfies `has_ended`."""
        later = (update for update in self.metadata.updates[name] if update.event.index > index)
        return next((update.event for update in later if update.after is None or has_ended(update.after)), None)

    def registration_after(self, broker: int, index: int) -> Event | None:
        """Return the event in which a new process of a broker next registers."""
        later = ((event, change) for event, change in self.metadata.registrations if event.index > index)
        return next((event for event, change in later if change.broker == broker and change.is_new_incarnation), None)

    def request_of[Request: (ev.GroupRequest, ev.TxnRequest)](
        self, response: ev.Exchange, kind: type[Request]
    ) -> Request | None:
        """Return the request that a coordinator's response answers."""
        requests = self.earlier(response.index, kind, node=response.node, key=response.key)
        return next((request for request in requests if request.request == response.request), None)

    def failed_directory(self, broker: int, key: str, index: int) -> ev.Injected | None:
        """Return the failure of a replica's log directory before an event, unless its broker has restarted since."""
        start = self.last(index, ev.NodeStarted, node=broker)
        faults = (fault for fault in self.all(ev.Injected, node=broker) if fault.f == "log-directory-failure")
        recent = (fault for fault in faults if (start is None or start.index < fault.index) and fault.index < index)
        return next((fault for fault in recent if key in (fault.partitions or ())), None)

    def home(self, group: str) -> str:
        """Return a group's partition of __consumer_offsets.

        Coordinators load every partition when the topic is created, so the loads give the number of partitions.
        """
        if count := len({load.key for load in self.all(ev.CoordinatorLoading)}):
            return f"{OFFSETS_TOPIC}-{group_partition(group, count, ABSOLUTE)}"
        return self.metadata.view.home(OFFSETS_TOPIC, group)

    def stored_in(self, key: str) -> list[str]:
        """Return the groups and the transactional ids whose coordinator has this partition."""
        groups = {event.key for event in self.all(ev.GroupRequest, ev.CommitOffsets, ev.OffsetFetch) if event.key}
        homed = [group for group in groups if topic_of(key) == OFFSETS_TOPIC and self.home(group) == key]
        return sorted({*homed, *(state.key for state in self.all(ev.TxnStateWritten) if state.partition == key)})

    def users_of(self, key: str) -> list[str]:
        """Return the groups that were given a partition, and the transactional ids that have written to it."""
        uses: Sequence[ev.ConsumerRebalanced | ev.TxnStateWritten] = [
            *self.all(ev.ConsumerRebalanced),
            *self.all(ev.TxnStateWritten),
        ]
        return sorted({use.key for use in uses if key in use.partitions})

    def leaders_end(self, name: str, time_us: int) -> int:
        """Return the highest end offset that a leader has given a partition by a time."""
        appends = (append for append in self.all(ev.LogAppend, key=key_of(name)) if append.role == "leader")
        own = (append for append in appends if append.time_us <= time_us and name_of(append) == name)
        return max((append.base_offset + len(append.records) for append in own), default=0)

    def lasting_loss(self, name: str, node: int, index: int) -> ev.DiskLost | None:
        """Return a replica's last loss of records before an event, unless its log has grown back since."""
        if (loss := self.last(index, ev.DiskLost, node=node, key=name)) is None:
            return None
        append = self.last(index, ev.LogAppend, node=node, key=key_of(name))
        is_later = append is not None and append.index > loss.index
        return None if append and is_later and append.base_offset + len(append.records) >= loss.end_offset else loss


def _minimum_of(view: MetadataView, name: str) -> int:
    return int(view.setting(topic_of(name), "min.insync.replicas", "1"))


def name_of(event: ev.ReplicaEvent) -> str:
    """Return the name of an event's partition, with its topic id."""
    return identity(event.key, event.topic_id)


def time_of(end: Event | None) -> int:
    return NEVER if end is None else end.time_us


def index_of(end: Event | None) -> int:
    return NOW if end is None else end.index


def only(event: Event) -> range:
    """Return the `Sign.events` of a flaw that explains only what this event shows."""
    return range(event.index, event.index + 1)


def missing_broker(event: Event, flaw: str, broker: int, until_us: int | None = None) -> Sign:
    """Return the sign of a broker that does not return."""
    return Sign(event, flaw, f"broker {broker}", DamageKind.BROKER, until_us, broker)


def shortened_candidate(event: Event, flaw: str, loss: ev.DiskLost) -> Sign:
    """Return the sign of a replica that may be elected without the records that its disk has lost."""
    return Sign(event, flaw, loss.key, DamageKind.CANDIDATE, node=loss.node, offsets=range(loss.from_offset, NEVER))


def shortened_leader(history: History, flaw: str, start: ev.LeaderStart) -> Sign:
    """Return the sign of a leader that begins without the records that its predecessors have written."""
    lost = range(start.end_offset, history.leaders_end(name_of(start), start.time_us))
    return Sign(start, flaw, name_of(start), DamageKind.RECORDS, offsets=lost)


def early_deletion(flaw: str, raised: ev.LogStart, from_offset: int = 0) -> Sign:
    """Return the sign of a replica that deletes records which it should keep."""
    return Sign(raised, flaw, name_of(raised), DamageKind.RECORDS, offsets=range(from_offset, raised.log_start_offset))


type Finder = Callable[[History], Iterable[Sign]]
#: Each finder, with the flaws whose triggers it finds.
FINDERS: dict[Finder, tuple[str, ...]] = {}


def finds(*flaws: str) -> Callable[[Finder], Finder]:
    """Declare that a function finds what `KnownBug.trigger` states for these flaws."""

    def register(finder: Finder) -> Finder:
        FINDERS[finder] = flaws
        return finder

    return register
