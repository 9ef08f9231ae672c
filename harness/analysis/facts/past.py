"""Queries about the state of a cluster at any event of its history."""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from fencepost.harness.analysis.describer import Describer
from fencepost.harness.analysis.facts.logs import CHANGES, PartitionLogs
from fencepost.harness.analysis.sentences import record_partition
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event
from fencepost.model.metadata.records import NO_LEADER_CHANGE

Fields = dict[str, Any]
#: The weights of remarks: background, something unusual, and something that contradicts the state of the cluster.
CONTEXT, UNUSUAL, CONTRARY = 0, 2, 5


class Remark(NamedTuple):
    """A sentence about the circumstances of an event, and how much it speaks for the event being a cause.

    cites: the earlier event that the node should have known of.
    """

    weight: int
    words: str
    cites: Event | None = None


def at(event: Event) -> str:
    """Return "at 1.500 s"."""
    return f"at {seconds(event.time_us)}"


def epoch_of(event: Event, name: str = "leader_epoch") -> int:
    """Return one of an event's epochs, or -1."""
    return (event.epochs or {}).get(name, -1)


def fields_of(event: Event) -> Fields:
    """Return an event's value if it has fields."""
    return event.value if isinstance(event.value, dict) else {}


def records_of(event: Event) -> list[tuple[str, Fields]]:
    """Return the metadata records that an event wrote or applied, as (type, fields)."""
    if event.f not in ("metadata-write", "metadata-applied"):
        return []
    return [(record[-2], record[-1]) for record in fields_of(event).get("records") or ()]


def changed_partition(state: Fields, kind: str, record: Fields) -> Fields:
    """Return a partition's metadata after a record about it."""
    changes = {name: fact for name, fact in record.items() if fact is not None and fact != NO_LEADER_CHANGE}
    return changes if kind == "PartitionRecord" else {**state, **changes}


class Past:
    """Indexes one history. An argument `before` is the index of an event, which the query leaves out."""

    def __init__(self, header: dict[str, Any], events: Sequence[Event]) -> None:
        self.header = header
        self.events = events
        self.describer = Describer(header, events)
        self.names = self.describer.names
        self.quorum: Sequence[int] = header.get("controllers") or ()
        self.by_name: dict[str, list[Event]] = {}
        for event in events:
            if event.type != FAULT:
                self.by_name.setdefault(event.f, []).append(event)
        self._selections: dict[tuple[Any, ...], list[Event]] = {}
        self._logs: dict[str, PartitionLogs] = {}

    def all(self, *names: str, node: int | None = None, key: str | None = None) -> list[Event]:
        """Return the events with one of the names, in order; if given, only those of one node or key."""
        wanted = names, node, key
        if wanted not in self._selections:
            self._selections[wanted] = sorted(
                event
                for name in names
                for event in self.by_name.get(name, ())
                if node in (None, event.node) and key in (None, event.key)
            )
        return self._selections[wanted]

    def earlier(self, before: int, *names: str, node: int | None = None, key: str | None = None) -> Iterator[Event]:
        """Yield such events, the latest first."""
        events = self.all(*names, node=node, key=key)
        return (events[place] for place in range(bisect_left(events, (before,)) - 1, -1, -1))

    def last(self, before: int, *names: str, node: int | None = None, key: str | None = None) -> Event | None:
        """Return the latest such event."""
        return next(self.earlier(before, *names, node=node, key=key), None)

    def following(self, event: Event, *names: str, key: str | None = None) -> Event | None:
        """Return the next such event of the same node."""
        events = self.all(*names, node=event.node, key=key)
        place = bisect_left(events, (event.index + 1,))
        return events[place] if place < len(events) else None

    def logs(self, partition: str) -> PartitionLogs:
        """Return the replicas of a partition."""
        if partition not in self._logs:
            self._logs[partition] = PartitionLogs(
                event for event in self.all(*sorted(CHANGES)) if str(event.key).partition("/")[0] == partition
            )
        return self._logs[partition]

    def node_of(self, event: Event) -> int | None:
        """Return the node of an event; for an operation, that of its client."""
        clients = self.header.get("clients")
        return clients[event.process % len(clients)] if clients and event.process is not None else event.node

    def stopped(self, node: int, before: int) -> Event | None:
        """Return the event that stopped a node, if it was down."""
        last = self.last(before, "node-started", "node-stopped", node=node)
        return last if last is not None and last.f == "node-stopped" else None

    def successor(self, node: int, before: int) -> Event | None:
        """If a node was a controller and another had taken over since, return the latest takeover."""
        claims = [
            claim
            for claim in self.earlier(before, "controller-claimed", "migration-claimed")
            if (claim.f == "controller-claimed" and claim.node in self.quorum) == (node in self.quorum)
        ]
        start = self.last(before, "node-started", node=node)
        own = [claim for claim in claims if claim.node == node and (start is None or claim.index > start.index)]
        if not own:
            return None
        # A claim with an older epoch is a late one of a predecessor.
        epoch = (own[0].epochs or {}).get("controller_epoch", 0)
        latest = next(claim for claim in claims if (claim.epochs or {}).get("controller_epoch", epoch) >= epoch)
        return None if latest.node == node else latest

    def voters(self, node: int | None, before: int) -> list[int]:
        """Return the voters of the metadata quorum, as a node knew them."""
        known = self.last(before, "raft-voters", node=node)
        fixed = self.header.get("voters") or self.header.get("controllers") or ()
        return list(fixed) if known is None else [voter[0] for voter in known.value["voters"]]

    def metadata_end(self, node: int, before: int) -> int:
        """Return the end offset of a node's metadata log."""
        for event in self.earlier(before, "raft-append", "raft-truncate", "disk-lost", node=node):
            if event.f != "disk-lost":
                return int(event.value["end_offset"])
            if str(event.key).startswith("__cluster_metadata") and "from_offset" in event.value:
                return int(event.value["from_offset"])
        return 0

    @cached_property
    def committed_records(self) -> list[tuple[Event, str, Fields]]:
        """Each committed metadata record with the event that applied it first. ZooKeeper's copies are left out."""
        seen: set[int] = set()
        records = []
        for event in self.all("metadata-applied"):
            new = [record for record in fields_of(event).get("records") or () if record[0] not in seen]
            seen.update(record[0] for record in new)
            if new and not self._is_copy(event):
                records += [(event, kind, fields) for _, kind, fields in new]
        return records

    def _is_copy(self, applied: Event) -> bool:
        claims = (
            claim
            for claim in self.earlier(applied.index, "controller-claimed", "migration-claimed")
            if claim.f == "migration-claimed" or claim.node not in self.quorum
        )
        return applied.node not in self.quorum and next(claims, applied).f == "migration-claimed"

    @cached_property
    def _metadata(self) -> dict[str | int, list[tuple[int, Event, Fields]]]:
        """The versions of each partition's and each broker's metadata. That of a deleted one is empty."""
        versions: dict[str | int, list[tuple[int, Event, Fields]]] = {}
        for event, kind, record in self.committed_records:
            name = record_partition(record) or (record.get("broker_id") if "Regist" in kind else None)
            if kind == "RemoveTopicRecord":
                for known in versions.values():
                    if known[-1][2].get("topic_id") == record["topic_id"]:
                        known.append((event.index, event, {}))
            elif kind == "UnregisterBrokerRecord":
                versions.setdefault(record["broker_id"], []).append((event.index, event, {}))
            elif name is not None:
                known = versions.setdefault(name, [])
                known.append((event.index, event, changed_partition(known[-1][2] if known else {}, kind, record)))
        return versions

    def metadata(self, name: str | int, before: int) -> tuple[Event | None, Fields]:
        """Return the committed metadata of a partition or broker, after the event that last changed it."""
        versions = self._metadata.get(name, [])
        place = bisect_left(versions, before, key=lambda version: version[0])
        return versions[place - 1][1:] if place else (None, {})

    def deletion(self, topic_id: str | None, before: int) -> Event | None:
        """Return the event that committed the deletion of a topic."""
        return next(
            (
                event
                for event, kind, record in self.committed_records
                if event.index < before and kind == "RemoveTopicRecord" and record["topic_id"] == topic_id
            ),
            None,
        )
