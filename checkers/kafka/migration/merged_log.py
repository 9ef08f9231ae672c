"""One line of committed metadata through a migration, whoever decides.

It is ZooKeeper's up to the record by which the quorum takes over, and the quorum's from there on. Example: topic orders
has been there for long when the quorum's log begins with it; on the line it is created once, and the record that takes
over changes only what differs. After a way back from there it is ZooKeeper's again, from when the operator deletes
/controller.
"""

from typing import Any

from fencepost.checkers.kafka.migration.tables import MetadataTables, said_by, takes_over
from fencepost.checkers.kafka.migration.views import IN_ZOOKEEPER
from fencepost.checkers.state.metadata_view import PRE_MIGRATION
from fencepost.histories.event import OK, Event

#: The quorum's offsets come after all of ZooKeeper's on the line, and after these ZooKeeper's once more.
LINE_BASE = 10**18
RETURN_BASE = 2 * LINE_BASE

#: [offset, kind, fields]
Record = list[Any]


class _Side(MetadataTables):
    """What one side holds. end: of its records. said: the last record about each thing. brokers: id -> registration."""

    def __init__(self) -> None:
        super().__init__()
        self.end = 0
        self.said: dict[Any, Record] = {}
        self.brokers: dict[int, Record] = {}

    def take(self, records: list[Record]) -> list[Record]:
        """Learn from the records that are new, and return them."""
        new = [record for record in records if record[0] >= self.end]
        for offset, kind, fields in new:
            self.end = offset + 1
            self.apply(kind, fields)
            if kind == "RegisterBrokerRecord":
                self.brokers[fields["broker_id"]] = [offset, kind, fields]
            elif kind == "UnregisterBrokerRecord":
                self.brokers.pop(fields["broker_id"], None)
            else:
                self.said[tuple(entry for entry, _ in said_by(kind, fields))] = [offset, kind, fields]
        return new

    def topics_unlike(self, other: "_Side") -> list[str]:
        """The ids of the topics that the other side does not have, or under another id."""
        return [topic_id for entry, topic_id in self.entries.items()
                if entry[0] == "topic" and other.entries.get(entry) != topic_id]


class MergedMetadataLog:
    """Gives each event as it lies on the line; several checkers may ask for the same one."""

    def __init__(self, header: dict[str, Any]) -> None:
        self._ensemble = frozenset(header["zookeepers"])
        self._zookeeper, self._quorum = _Side(), _Side()
        #: the quorum's records up to that by which it takes over
        self._early: list[Record] = []
        self._has_taken_over = False
        #: Where ZooKeeper's records ended when the operator went back to it.
        self._returned_end: int | None = None
        self._last: tuple[int, Event | None] = (-1, None)

    def __call__(self, event: Event) -> Event | None:
        """The event on the line; None where it is none."""
        if self._last[0] != event.index:
            self._last = (event.index, self._place(event))
        return self._last[1]

    def _place(self, event: Event) -> Event | None:
        if event.f in IN_ZOOKEEPER:
            return None
        if event.f == "metadata-applied":
            if event.node in self._ensemble:
                return self._on_zookeeper(event)
            return self._on_quorum(event) if event.value["role"] == "controller" else _moved(event, "end_offset")
        if event.type == OK and event.f in ("describe-topics", "describe-config") and event.value["offset"] >= 0:
            return _moved(event, "offset")
        if event.f == "migration-step" and event.value["step"] == "delete-znodes" and self._has_taken_over:
            return self._return(event)
        return event

    def _on_zookeeper(self, event: Event) -> Event | None:
        self._zookeeper.take(event.value["records"])
        if not self._has_taken_over:
            return event
        if self._returned_end is None:
            return None
        records = [record for record in event.value["records"] if record[0] >= self._returned_end]
        return _moved(event, "end_offset", _from(RETURN_BASE, records), RETURN_BASE)

    def _on_quorum(self, event: Event) -> Event | None:
        new = self._quorum.take(event.value["records"])
        if self._has_taken_over:
            return _moved(event, "end_offset", _from(LINE_BASE, event.value["records"]))
        self._early += _from(LINE_BASE, new)
        self._has_taken_over = any(takes_over(kind, fields) for _, kind, fields in new)
        return _moved(event, "end_offset", self._differences()) if self._has_taken_over else None

    def _differences(self) -> list[Record]:
        """The records that turn what ZooKeeper held into what the quorum begins with. Topics that it has not taken over
        go."""
        gone = self._zookeeper.topics_unlike(self._quorum)
        removals = [
            [LINE_BASE - len(gone) + place, "RemoveTopicRecord", {"topic_id": topic_id}]
            for place, topic_id in enumerate(gone)]
        return [*removals, *(record for record in self._early if not self._zookeeper.holds(*record[1:]))]

    def _return(self, event: Event) -> Event:
        """The same the other way round: what ZooKeeper holds counts again."""
        zookeeper, quorum = self._zookeeper, self._quorum
        changes: list[Record] = [
            ["ZkMigrationStateRecord", {"zk_migration_state": PRE_MIGRATION}],
            *(["RemoveTopicRecord", {"topic_id": topic_id}] for topic_id in quorum.topics_unlike(zookeeper)),
            *(["UnregisterBrokerRecord", {"broker_id": broker}] for broker in quorum.brokers
              if broker not in zookeeper.brokers),
            *(record[1:] for record in zookeeper.brokers.values()),
            *(record[1:] for entries, record in zookeeper.said.items()
              if entries and all(entry in zookeeper.entries for entry in entries) and not quorum.holds(*record[1:]))]
        self._returned_end = zookeeper.end
        first = RETURN_BASE + zookeeper.end - len(changes)
        return event._replace(f="metadata-applied", node=min(self._ensemble), value={
            "role": "controller", "end_offset": RETURN_BASE + zookeeper.end,
            "records": [[first + place, *change] for place, change in enumerate(changes)]})


def _from(base: int, records: list[Record]) -> list[Record]:
    return [[base + offset, kind, fields] for offset, kind, fields in records]


def _moved(event: Event, name: str, records: list[Record] | None = None, base: int = LINE_BASE) -> Event:
    """The event with its offset on the line."""
    value = {**event.value, name: base + event.value[name]}
    if records is not None:
        value["records"] = records
    return event._replace(value=value)
