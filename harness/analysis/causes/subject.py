"""Finds what a violation is about, and how closely an event concerns that, to choose the steps of its explanation.

The *subject* is the violation's partitions, groups, transactional ids and nodes. They come from its fields and from the
events that show it. An explanation should also show what the violation's message mentions, so the times, offsets, nodes
and names in that text count too. They only rank events; no verdict depends on them.

Example: a record of orders-0 is lost. An election in orders-0 has the closeness 1, a fault on a broker with one of its
replicas 0.8, and a write to another topic 0.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.harness.analysis.past import (
    Past,
    broker_of,
    fault_nodes,
    producer_of,
    record_partition,
    record_topic,
    records_of,
    stored_in,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, OBSERVE, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.partition_names import is_partition, key_of, topic_of
from fencepost.histories.vocabulary import SECTIONS

_SECTION = {name: section for section, observations in SECTIONS.items() for name in observations}
#: The names of rules that set a deadline. Their violations have the time at which the checker noticed.
_DEADLINE = re.compile("Eventually|BoundedTime|Availability|Stray|Hanging")
_NODE = re.compile(r"(?i)\b(?:node|broker|replica|controller|voter|leader|server)s? (\d+)\b")
_TIME = re.compile(r"(\d+\.\d{3,6}) s\b")
_SINCE = re.compile(r"(?i)(?:been|had|moved|has) [^.]*?since (\d+\.\d+) s\b")
_OFFSET = re.compile(r"(?i)\boffset (\d+)")
_INPUT = re.compile(r"pipeline .*? at offset (\d+) of ([\w.-]+-\d+)")
_ERROR = re.compile(r"\b[A-Z]+(?:_[A-Z]+)+\b")
_ROW = re.compile("`([^`]+/[^`]+)`")
_PRODUCER = re.compile(r"\bproducer (\d+)")
_GROUP = re.compile(r"(?i)\bgroup ([\w-]+)")
#: The partitions of this many of a transactional id's last states belong to the subject.
_LAST_STATES = 8
_PARTITION = re.compile(r"[\w.-]+-\d+")
_COORDINATED = (ev.InitTransactions, ev.Txn, ev.GroupGeneration, ev.ConsumerState)
_CONTROL = ev.ControllerClaimed | ev.MigrationClaimed | ev.MigrationStep | ev.BrokerList


def _has_replicas(past: Past, key: str) -> bool:
    """Return whether a key names a partition. A transactional id such as "app-0" only looks like one."""
    is_observed = past.all(ev.LeaderStart, ev.LeaderSeen, ev.LogTruncate, key=key)
    return is_partition(key) and (bool(is_observed) or key in past.metadata.now.changed)


def _only_allocates_producer_ids(event: Event) -> bool:
    """Such a write names a broker, but changes nothing about its partitions and groups."""
    return {kind for kind, _ in records_of(event)} == {"ProducerIdsRecord"}


class Subject:
    """The partitions, groups and nodes of one violation.

    violation: as in `results.json`.
    is_overdue: something did not happen in time.
    evidence: the events that show it.
    has_coordinator: one of its keys is a group or a transactional id.
    last_us, end: the time of the last event that can be a cause, and the index after it.
    onset_us: since when it has been wrong.
    keys: its partitions, groups and transactional ids.
    producers: the ids' producers.
    times_us, offsets, errors: those in its message.
    input: the partition and offset of a pipeline's input record.
    """

    def __init__(self, past: Past, violation: Mapping[str, Any], evidence: Sequence[Event]) -> None:
        self.time_us: int = violation["time_us"]
        self.is_overdue = bool(_DEADLINE.search(violation["rule"])) or any(one.f == "quiet-end" for one in evidence)
        self.last_us = self.time_us - (1 if self.is_overdue else 0)
        self.end = next((one.index + 1 for one in reversed(past.events) if one.time_us <= self.last_us), 0)
        self.evidence = [one for one in evidence if one.type != FAULT and one.index < self.end]
        message = str(violation.get("message", ""))
        self.times_us = [round(float(time) * 1_000_000) for time in _TIME.findall(message)]
        since = _SINCE.search(message) if self.is_overdue else None
        self.onset_us = self.time_us if since is None else round(float(since[1]) * 1_000_000)
        self.offsets = [int(offset) for offset in _OFFSET.findall(message)]
        record = _INPUT.search(message) if past.header.application is not None else None
        self.input = (record[2], int(record[1])) if record else None
        self.errors = set(_ERROR.findall(message))
        self.producers: set[int] = set()
        #: The keys that are involved, but are not the subject itself.
        self.further: set[str | None] = set()
        self.keys = self._keys(past, violation.get("key"), message)
        self.partitions = [key for key in self.keys if _has_replicas(past, key)]
        self.has_coordinator = any(past.all(*_COORDINATED, key=key) for key in self.keys)
        self.topics = {
            topic_of(key) if is_partition(key) and not past.all(*_COORDINATED, key=key) else key for key in self.keys
        }
        message = re.split("Faults elsewhere|No fault|All faults", message)[0]
        named = [violation.get("node"), *map(int, _NODE.findall(message)), *(one.node for one in self.evidence)]
        self.nodes = {node for node in named if node is not None}
        self.replicas = {one.node for key in self.partitions for one in past.all(ev.LogOpened, key=key)}
        self._session_owners = past.session_owners
        self._sections = {_SECTION.get(one.f) for one in self.evidence} | {
            section for section in SECTIONS if section in violation["rule"]
        }

    def _keys(self, past: Past, key: str | None, message: str) -> list[str]:
        keys = [key, *(one.key for one in self.evidence if one.f != "disk-lost")]
        # A row of derived state is named like `transaction/app`.
        names = [name for row in _ROW.findall(message)[:1] for name in row.split("/")]
        keys += [name for name in names if past.all(*_COORDINATED, key=name)]
        writers = {producer_of(one) for one in self.evidence} | set(map(int, _PRODUCER.findall(message)))
        written = past.all(ev.TxnStateWritten)
        states = [one for one in written if one.index < self.end and (one.key in keys or one.producer_id in writers)]
        self.producers = {one.producer_id for one in states}
        keys += [one.key for one in states]
        keys += [partition for one in states[-_LAST_STATES:] for partition in one.partitions]
        further: list[str | None] = []
        if any(keys) or not any(one.type == OBSERVE for one in self.evidence):
            further += [name for name in _PARTITION.findall(message) if _has_replicas(past, name)]
        further += [name for name in _GROUP.findall(message) if any(one.key == name for one in past.events)]
        for owner in dict.fromkeys(one for one in (*keys, *further) if one and not _has_replicas(past, one)):
            # A group or a transactional id is stored in a partition of an internal topic.
            stored = (stored_in(one) for one in past.events if one.key == owner)
            further.append(next((name for name in stored if str(name).startswith("__")), None))
        self.further = set(further).difference(keys) if any(keys) else set()
        return [one for one in dict.fromkeys((*keys, *further)) if one is not None]

    def has_record(self, record: ev.RecordFields) -> bool:
        """Return whether a metadata record is about one of the keys."""
        partition = record_partition(record)
        if partition is not None:
            return partition in self.keys or (not self.partitions and record_topic(record) in self.topics)
        return (record_topic(record) or record.get("resource_name")) in self.topics

    def has_broker(self, broker: Any) -> bool:
        """Return whether a broker is named by the violation or has one of its partitions."""
        return isinstance(broker, int) and (broker in self.nodes or broker in self.replicas)

    def closeness(self, event: Event) -> float:
        """Return 1 for an event about the subject itself, less for one of its nodes, and 0 for an unrelated one."""
        if isinstance(event, ev.ZkSessionExpired):
            return 0.9 if self.has_broker(self._session_owners.get(event.session)) else 0.3
        if isinstance(event, ev.Injected):
            nodes = fault_nodes(event)
            if event.partition in self.keys or event.topic in self.topics or self.nodes & set(nodes):
                return 1
            is_near = not self.nodes or has_trait(event.f, Trait.SPLITS_CLUSTER) or any(map(self.has_broker, nodes))
            return 0.8 if is_near else 0.4 if nodes else 0
        key = None if event.key is None else key_of(event.key)
        about = [record_partition(one) for _, one in records_of(event) if self.has_record(one)]
        if about or key in self.keys or key in self.topics:
            return 0.7 if self.further.issuperset(about or [key]) else 1
        broker = broker_of(event)
        if not self.keys:
            if event.type != OBSERVE or (key is not None and _SECTION.get(event.f) != "Processes and disks"):
                return 0.3 if event.type != OBSERVE or event.node in self.nodes else 0
            is_own = not self.nodes or event.node in self.nodes or self.has_broker(broker)
            return 0.5 + (0.3 if is_own else 0) + (0.2 if _SECTION.get(event.f) in self._sections else 0)
        if isinstance(event, ev.ZkAnswered | ev.ZkWatch) and any(f"/{one}/" in f"{event.path}/" for one in self.topics):
            return 0.9
        if key is not None or event.type != OBSERVE or _only_allocates_producer_ids(event):
            return 0
        if isinstance(event, _CONTROL) or any(self.has_broker(one.get("broker_id")) for _, one in records_of(event)):
            return 0.7
        if _SECTION.get(event.f) in ("Raft", "ZooKeeper", "Derived state and promises"):
            return 0.1
        receiver = event.to if isinstance(event, ev.ControlRequest) else broker
        return 0.7 if self.has_broker(event.node) or self.has_broker(receiver) else 0.3
