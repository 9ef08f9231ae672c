"""Merges the two metadata logs of a migration into one, for the checkers that expect a single log.

The merged log has ZooKeeper's records up to the handover, and the quorum's records after it. At the handover it has
only the differences, so a migrated topic is not created a second time. After a rollback it has ZooKeeper's records
again, from the deletion of the quorum's /controller. In a procedure, another migration can follow.

To find the differences, each side is replayed into a table of `entries`, such as ("topic", name) with the topic's id as
its value. A side `holds` a record if it already has all values that the record sets.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from fencepost.checkers.kafka.migration.succession import is_abandonment
from fencepost.checkers.kafka.migration.tables import MetadataTables, entries_of, takes_over
from fencepost.checkers.kafka.migration.views import IN_ZOOKEEPER
from fencepost.checkers.state.metadata_view import PRE_MIGRATION
from fencepost.checkers.state.rollbacks import is_rollback
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.zxids import QUORUM_BASE

_OF_SUCCESSION = frozenset({ev.MigrationReleased.F, ev.MigrationStep.F, ev.StepBegan.F, ev.MetadataLogAbandoned.F})
#: offset, kind, fields
type Record = tuple[int, str, ev.RecordFields]


class _Side(MetadataTables):
    """The metadata of one side of a migration: ZooKeeper or the quorum.

    end: the offset after its last record.
    last_records: entries -> the last record that set them.
    brokers: id -> registration.
    """

    def __init__(self) -> None:
        super().__init__()
        self.end = 0
        self.last_records: dict[Any, Record] = {}
        self.brokers: dict[int, Record] = {}

    def take(self, records: Sequence[Record]) -> list[Record]:
        """Apply the records that are new, and return them."""
        new = [record for record in records if record[0] >= self.end]
        for offset, kind, fields in new:
            self.end = offset + 1
            self.apply(kind, fields)
            if kind == "RegisterBrokerRecord":
                self.brokers[fields["broker_id"]] = offset, kind, fields
            elif kind == "UnregisterBrokerRecord":
                self.brokers.pop(fields["broker_id"], None)
            else:
                self.last_records[tuple(entry for entry, _ in entries_of(kind, fields))] = offset, kind, fields
        return new

    def topics_unlike(self, other: _Side) -> list[str]:
        """Return the ids of the topics that the other side lacks, or has with another id."""
        return [
            topic_id
            for entry, topic_id in self.entries.items()
            if entry[0] == "topic" and other.entries.get(entry) != topic_id
        ]

    def orphaned_settings(self) -> list[ev.RecordFields]:
        """Return the settings of topics that do not exist. ZooKeeper has them between two writes of a deletion."""
        return [
            fields
            for _, kind, fields in self.last_records.values()
            if kind == "ConfigRecord" and fields["resource_type"] == "topic" and fields["value"] is not None
            if ("topic", fields["resource_name"]) not in self.entries
        ]


class MergedMetadataLog:
    """Translates events to the merged log. It may be called several times in a row with the same event."""

    def __init__(self, header: Header) -> None:
        self._ensemble = frozenset(header.zookeepers)
        self._zookeeper, self._quorum = _Side(), _Side()
        #: The quorum's records up to the handover.
        self._early: list[Record] = []
        self._has_taken_over = False
        #: ZooKeeper's end offset at the rollback.
        self._rollback_end: int | None = None
        #: Added to the offsets of each side. They grow at each handover and rollback, so merged offsets only rise.
        self._zookeeper_base, self._quorum_base = 0, QUORUM_BASE
        self._header = header
        self._last: tuple[int, Event | None] = (-1, None)

    def __call__(self, event: Event) -> Event | None:
        """Return the translated event, or None if the merged view does not have it."""
        if self._last[0] != event.index:
            self._last = (event.index, self._translate(event))
        return self._last[1]

    def _translate(self, event: Event) -> Event | None:
        if event.f in IN_ZOOKEEPER:  # the KRaft controller's claim and dual writes in ZooKeeper
            return None
        if isinstance(event, ev.MetadataApplied):
            if event.node in self._ensemble:
                return self._on_zookeeper(event)
            return (
                self._on_quorum(event)
                if event.role == "controller"
                else _with(event, end_offset=self._quorum_base + event.end_offset)
            )
        if event.type == OK and isinstance(event, ev.MetadataRead):
            with suppress(KeyError):  # A real broker names no offset.
                if event.offset >= 0:
                    return _with(event, offset=self._quorum_base + event.offset)
        if event.f in _OF_SUCCESSION:
            if self._is_quorum_deciding and is_rollback(event, self._header):
                return self._roll_back(event)
            if not self._is_quorum_deciding and is_abandonment(event, self._header):
                self._quorum, self._early, self._has_taken_over = _Side(), [], False
                self._quorum_base = self._zookeeper_base + QUORUM_BASE
        return event

    @property
    def _is_quorum_deciding(self) -> bool:
        return self._has_taken_over and self._quorum_base > self._zookeeper_base

    def _on_zookeeper(self, event: ev.MetadataApplied) -> Event | None:
        self._zookeeper.take(event.records)
        if self._is_quorum_deciding:
            return None
        if self._rollback_end is None:
            return event
        records = [record for record in event.records if record[0] >= self._rollback_end]
        return _with(
            event, end_offset=self._zookeeper_base + event.end_offset, records=_shifted(self._zookeeper_base, records)
        )

    def _on_quorum(self, event: ev.MetadataApplied) -> Event | None:
        new = self._quorum.take(event.records)
        end_offset = self._quorum_base + event.end_offset
        if self._has_taken_over:
            return _with(event, end_offset=end_offset, records=_shifted(self._quorum_base, event.records))
        self._early += _shifted(self._quorum_base, new)
        self._has_taken_over = any(takes_over(kind, fields) for _, kind, fields in new)
        return _with(event, end_offset=end_offset, records=self._differences()) if self._has_taken_over else None

    def _differences(self) -> list[Record]:
        """Return the records that turn ZooKeeper's metadata into the quorum's, which lacks half-deleted topics."""
        gone: list[tuple[str, ev.RecordFields]] = [
            ("RemoveTopicRecord", {"topic_id": topic_id}) for topic_id in self._zookeeper.topics_unlike(self._quorum)
        ]
        gone += [
            ("ConfigRecord", {**fields, "value": None})
            for fields in self._zookeeper.orphaned_settings()
            if not self._quorum.holds("ConfigRecord", fields)
        ]
        removals = [(self._quorum_base - len(gone) + position, *removal) for position, removal in enumerate(gone)]
        # Only the quorum has the id of an ACL, by which whole Kafka removes it.
        new = [
            (offset, kind, fields)
            for offset, kind, fields in self._early
            if "id" in fields or not self._zookeeper.holds(kind, fields)
        ]
        return [*removals, *new]

    def _roll_back(self, event: Event) -> Event:
        """Return an event whose records turn the quorum's metadata back into ZooKeeper's."""
        zookeeper, quorum = self._zookeeper, self._quorum
        changes: list[tuple[str, ev.RecordFields]] = [("ZkMigrationStateRecord", {"zk_migration_state": PRE_MIGRATION})]
        changes += [("RemoveTopicRecord", {"topic_id": topic_id}) for topic_id in quorum.topics_unlike(zookeeper)]
        gone = [broker for broker in quorum.brokers if broker not in zookeeper.brokers]
        changes += [("UnregisterBrokerRecord", {"broker_id": broker}) for broker in gone]
        changes += [(kind, fields) for _, kind, fields in zookeeper.brokers.values()]
        for entries, (_, kind, fields) in zookeeper.last_records.items():
            is_still_set = bool(entries) and all(entry in zookeeper.entries for entry in entries)
            if is_still_set and not quorum.holds(kind, fields):
                changes.append((kind, fields))
        self._rollback_end, self._zookeeper_base = zookeeper.end, self._quorum_base + QUORUM_BASE
        # These records get the offsets just below ZooKeeper's next one.
        first = self._zookeeper_base + zookeeper.end - len(changes)
        records = [(first + position, *change) for position, change in enumerate(changes)]
        value = {
            "role": "controller",
            "end_offset": self._zookeeper_base + zookeeper.end,
            "digest": "",
            "records": records,
        }
        return event._replace(type=OBSERVE, f=ev.MetadataApplied.F, node=min(self._ensemble), value=value)


def _shifted(base: int, records: Sequence[Record]) -> list[Record]:
    return [(base + offset, kind, fields) for offset, kind, fields in records]


def _with(event: Event, **fields: Any) -> Event:
    return event._replace(value={**event.value, **fields})
