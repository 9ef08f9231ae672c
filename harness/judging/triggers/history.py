"""What the finders of triggers can ask of a history, and the scopes that several flaws share."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from fencepost.checkers.kafka.migration.merged_log import MergedMetadataLog
from fencepost.checkers.state.event_index import NOW, EventIndex
from fencepost.checkers.state.metadata_view import BrokerChange, MetadataView, PartitionMetadata, identity
from fencepost.harness.java.kafka_code.part import Act
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import ABSOLUTE, OFFSETS_TOPIC, group_partition
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of

#: A server commits or writes what a request asks for within this time.
HANDLING_US = 1_000_000


class SeenMetadataRecord(NamedTuple):
    """A committed metadata record, with the event that first showed it. A removal has its `topic_name`."""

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
    view: MetadataView
    records: list[SeenMetadataRecord]
    updates: dict[str, list[Update]]
    registrations: list[tuple[Event, BrokerChange]]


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
        found = _Metadata(view, [], defaultdict(list), [])
        for event in self._commits():
            view.feed(event)
            for offset, kind, fields in view.new_records:
                is_removal = kind == "RemoveTopicRecord" and fields["topic_id"] in view.created
                named = {"topic_name": view.name_of(fields["topic_id"])} if is_removal else {}
                found.records.append(SeenMetadataRecord(event, offset, kind, {"topic_name": "", **fields, **named}))
            if view.changes is None:
                continue
            for change in view.changes.partitions:
                name = change.partition
                min_isr = int(view.setting(topic_of(name), "min.insync.replicas", "1"))
                found.updates[name].append(Update(event, name, change.before, change.after, min_isr))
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
            yield from ((one, one.before, one.after) for one in updates if one.before and one.after)

    def state_at(self, name: str, index: int) -> PartitionMetadata | None:
        """Return a partition's committed state after an event."""
        return next((one.after for one in reversed(self.metadata.updates[name]) if one.event.index <= index), None)

    def until(self, name: str, index: int, has_ended: Callable[[PartitionMetadata], bool]) -> Event | None:
        """Return the first event after an index in which a partition reaches such a state, or is deleted."""
        later = (one for one in self.metadata.updates[name] if one.event.index > index)
        return next((one.event for one in later if one.after is None or has_ended(one.after)), None)

    def registration_after(self, broker: int, index: int) -> Event | None:
        """Return the event in which a new process of a broker next registers."""
        later = ((event, change) for event, change in self.metadata.registrations if event.index > index)
        return next((event for event, change in later if change.broker == broker and change.is_new_incarnation), None)

    def home(self, group: str) -> str:
        """Return a group's partition of __consumer_offsets. Each partition is loaded when the topic is created."""
        if count := len({load.key for load in self.all(ev.CoordinatorLoading)}):
            return f"{OFFSETS_TOPIC}-{group_partition(group, count, ABSOLUTE)}"
        return self.metadata.view.home(OFFSETS_TOPIC, group)

    def stored_in(self, key: str) -> list[str]:
        """Return the groups and the transactional ids whose coordinator has this partition."""
        groups = {one.key for one in self.all(ev.GroupRequest, ev.CommitOffsets, ev.OffsetFetch) if one.key}
        homed = [group for group in groups if topic_of(key) == OFFSETS_TOPIC and self.home(group) == key]
        return sorted({*homed, *(one.key for one in self.all(ev.TxnStateWritten) if one.partition == key)})

    # --- scopes -------------------------------------------------------------------------------------------------------

    def on_partition(self, flaw: str, key: str, start: Event, end: Event | None = None) -> list[Act]:
        """Return a trigger on a partition, and on the groups and transactional ids that it stores."""
        act = Act(start.time_us, flaw, key, time_of(end))
        return [act, *(act._replace(object=owner, through=key) for owner in self.stored_in(key))]

    def on_replica(self, flaw: str, name: str, node: int, start: Event, end: Event | None) -> Iterator[Act]:
        """Yield a trigger on a replica that must not lead until `end`. If it does, the partition never recovers."""
        yield Act(start.time_us, flaw, key_of(name), time_of(end), node=node)
        starts = self.later(start.index, ev.LeaderStart, node=node, key=key_of(name))
        led = next((one for one in starts if name_of(one) == name), None)
        if led is not None and led.index < index_of(end):
            yield from self.on_partition(flaw, led.key, led, self.until(name, led.index, lambda _: False))

    def on_candidate(self, flaw: str, update: Update, node: int) -> Iterator[Act]:
        """Yield a trigger on a replica that may be elected, until that ends or it has caught up with its leader."""
        name, start = update.name, update.event
        end, leaders_end = self.until(name, start.index, lambda state: not state.may_elect(node)), 0
        for append in (one for one in self.all(ev.LogAppend, key=update.key) if name_of(one) == name):
            end_offset = append.base_offset + len(append.records)
            if append.role == "leader":
                leaders_end = end_offset
            elif append.node == node and start.index < append.index < index_of(end) and end_offset >= leaders_end:
                end = append
                break
        return self.on_replica(flaw, name, node, start, end)

    def on_broker(self, flaw: str, broker: int, start: Event, end: Event | None) -> Iterator[Act]:
        """Yield a trigger on a missing broker, on its replicas, and on the partitions that only it can lead."""
        act = Act(start.time_us, flaw, f"broker {broker}", time_of(end))
        yield act
        for name in list(self.metadata.updates):
            if (state := self.state_at(name, index_of(end) - 1)) is None or broker not in state.replicas:
                continue
            yield act._replace(object=key_of(name), through=act.object, node=broker)
            if state.leader < 0 and (state.may_elect(broker) or broker in state.last_known_elr):
                yield from (
                    one._replace(through=act.object) for one in self.on_partition(flaw, key_of(name), start, end)
                )


def name_of(event: ev.ReplicaEvent) -> str:
    """Return the name of an event's partition, with its topic id."""
    return identity(event.key, event.topic_id)


def time_of(end: Event | None) -> int | None:
    return None if end is None else end.time_us


def index_of(end: Event | None) -> int:
    return NOW if end is None else end.index


def only(event: Event) -> range:
    """Return the `Act.events` of a trigger that explains only what this event shows."""
    return range(event.index, event.index + 1)


Finder = Callable[[History], Iterable[Act]]
#: Each finder, with the flaws whose triggers it finds.
FINDERS: dict[Finder, tuple[str, ...]] = {}


def finds(*flaws: str) -> Callable[[Finder], Finder]:
    """Declare that a function finds what `KnownBug.trigger` states for these flaws."""

    def register(finder: Finder) -> Finder:
        FINDERS[finder] = flaws
        return finder

    return register
