"""Indexes a finished history for explanations and reports, and describes its nodes and faults.

The timeline answers which events came before or after another, and what state a node or a partition had at any event.
The module also sorts observations into routine and notable ones, and defines the `Remark` that explanations attach to
an event.
"""

from collections.abc import Sequence
from enum import Enum, auto
from typing import Any, NamedTuple

from fencepost.checkers.kafka.migration.merged_log import MergedMetadataLog
from fencepost.checkers.state.timeline import Timeline
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.nemesis.kinds import KINDS

#: The weights of remarks: background, something unusual, and something that contradicts the state of the cluster.
CONTEXT, UNUSUAL, CONTRARY = 0, 2, 5
#: The traffic inside quorums, and other observations that come hundreds of times a second without changing a role.
_RAFT_TRAFFIC = ("raft-append", "raft-fetch", "raft-high-watermark")
#: The requests to coordinators and controllers, heartbeats included. Other observations say what they decided.
EXCHANGES = frozenset(
    ("group-request", "group-response", "txn-request", "txn-response", "controller-request", "controller-response")
)
TRAFFIC = EXCHANGES | {
    *_RAFT_TRAFFIC,
    "zk-append",
    "zk-apply",
    "zk-committed",
    "update-accepted",
    "acls-received",
    "forward-answered",
    "zk-answered",
    "zk-watch",
    "authorised",
    "derived-state",
}
#: The traffic of clients' records.
RECORD_TRAFFIC = frozenset(("log-append", "high-watermark", "produce-answered"))
#: Observations that are frequent, or that merely follow from others.
ROUTINE = TRAFFIC | {
    "metadata-applied",
    "high-watermark",
    "zk-session",
    "zk-session-attached",
    "promise",
    "group-heartbeats",
}
# The kinds of event that have the field which `stored_in`, `state_of` or `broker_of` reads.
_OF_MEMBERS = ev.GroupMemberExpired | ev.ConsumerGroupChanged | ev.MemberEpochSent
_NAMES_STORE = _OF_MEMBERS | ev.Tombstone | ev.OffsetsAccepted | ev.OffsetWrite | ev.TxnStateWritten
_OF_QUORUMS = ev.RaftState | ev.RaftHighWatermark | ev.RaftSnapshotLoaded | ev.ZkState
_OF_NODES = _OF_QUORUMS | ev.MigrationState | ev.BrokerChanged | ev.BrokerState
_HAS_STATE = _OF_NODES | ev.ConsumerGroupChanged | ev.ConsumerState | ev.TxnStateWritten
_ABOUT_BROKER = (
    ev.AlterPartition | ev.BrokerRegistration | ev.ControlledShutdown | ev.BrokerChanged | ev.BrokerHeartbeat
)
#: A process fault with one of these traits ends when the node runs again.
_STOPS = Trait.PAUSES_PROCESS | Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS


class RemarkKind(Enum):
    """The kinds of remark on an event that the explanation treats specially."""

    OTHER = auto()
    #: A node acted as the controller although it had a successor.
    DEPOSED = auto()
    #: A request failed again and again.
    RETRIED = auto()
    #: A node waits for a response, or work has ended unfinished.
    WAITS = auto()
    #: A request had another epoch than the node.
    OTHER_EPOCH = auto()


class Remark(NamedTuple):
    """A sentence about the circumstances of an event, and how much it speaks for the event being a cause.

    cites: the earlier event that the node should have known of.
    """

    weight: int
    words: str
    cites: Event | None = None
    kind: RemarkKind = RemarkKind.OTHER


class HistoryIndex(Timeline):
    """A whole history, indexed to find events and the state of any node or partition at any event.

    end_us: the time of its last event.
    session_owners: by ZooKeeper session.
    """

    def __init__(self, header: Header, events: Sequence[Event]) -> None:
        super().__init__(header, MergedMetadataLog(header) if header.mode == "migration" else None)
        self.take_all(events)
        self.events = events
        self.end_us = max((event.time_us for event in events), default=0)
        self.names = NodeNames(header)
        self.session_owners = {event.session: event.node for event in self.all(ev.BrokerRegistered)}

    def node_of(self, event: Event) -> int | None:
        """Return the node of an event; for an operation, that of its client."""
        clients = self.header.clients
        return clients[event.process % len(clients)] if clients and event.process is not None else event.node

    def high_watermark(self, partition: str, node: int, index: int) -> int | None:
        """Return a replica's high watermark after an event. A real broker shows only a leader's, by sending it."""
        kinds = ev.HighWatermark, ev.LeaderStart, ev.FollowerStart, ev.LogOpened
        last = self.last(index + 1, *kinds, node=node, key=partition)
        if self.header.is_tapped and not (isinstance(last, ev.HighWatermark) and last.role == "leader"):
            return None
        return self.logs(partition).at(index).of(node).high_watermark

    def deletion(self, topic_id: str | None, before: int) -> Event | None:
        """Return the event that committed the deletion of a topic."""
        return self.metadata.at(before - 1).deletions.get(topic_id)

    def waited_us(self, event: Event, until: Event | None) -> int:
        """Return the time from an event to another, or else to the end of the run."""
        return (self.end_us if until is None else until.time_us) - event.time_us

    def _effect_end_us(self, fault: ev.Injected) -> int | None:
        """Return when a fault ended, or its target ran again. None if it lasted to the end of the run."""
        if has_trait(fault.f, _STOPS) and KINDS[fault.f].plane == "process" and (nodes := fault_nodes(fault)):
            recovery = ev.NodeResumed if has_trait(fault.f, Trait.PAUSES_PROCESS) else ev.NodeStarted
            return next(
                (event.time_us for event in self.all(recovery, node=nodes[0]) if event.time_us > fault.time_us), None
            )
        end_us = self.fault_end_us(fault)
        return None if end_us is None else min(end_us, self.end_us)

    def fault_span_us(self, fault: ev.Injected) -> tuple[int, int]:
        """Return from when to when a fault had an effect."""
        end_us = self._effect_end_us(fault)
        return fault.time_us, self.end_us if end_us is None else end_us

    def fault_words(self, fault: ev.Injected) -> str:
        """Return a sentence that says which nodes a fault hit, how, and for how long."""
        end_us = self._effect_end_us(fault)
        span = f"from {seconds(fault.time_us)} " + ("on" if end_us is None else f"to {seconds(end_us)}")
        if end_us is not None and seconds(end_us) == seconds(fault.time_us):
            span = f"at {seconds(fault.time_us)}, for less than 1 ms"
        kind = KINDS.get(fault.f)
        if kind is not None and kind.description is not None:
            when = span if kind.lasts else f"at {seconds(fault.time_us)}"
            texts = self._placeholders(fault)
            were = "{nodes} were" if len(fault_nodes(fault)) > 1 else "{nodes} was"
            try:
                return f"{kind.description.replace('{nodes} was', were).format_map(texts)} {when}"
            except KeyError as error:
                raise KeyError(
                    f"the description of the kind {kind.name} has the placeholder {{{error.args[0]}}}, "
                    f"but this fault has only {', '.join(sorted(texts))}"
                ) from None
        return f"{self._directed_words(fault)} {span}"

    def _placeholders(self, fault: ev.Injected) -> dict[str, str]:
        """Return the texts for the placeholders in a kind's `description`."""
        texts = {
            "nodes": self.names.all(fault_nodes(fault)),
            "others": self._peers(fault),
            "replicas": "other replicas",
        }
        for name, given in fault.value.items():
            if name.endswith("_us"):
                texts[name] = f"{given / 1_000:g} ms"
            elif name.endswith("_ppm"):
                texts[name] = f"{given / 10_000:+g} %"
            elif name.endswith("_per_mille"):
                texts[name] = f"{given / 10:g} %"
            elif name == "replicas":
                texts[name] = f"the replicas {', '.join(map(str, given))}"
            else:
                texts.setdefault(name, str(given))
        return texts

    def _peers(self, fault: ev.Injected) -> str:
        """Name the nodes at the other end of the fault's links."""
        nodes, ends = set(fault_nodes(fault)), {end for link in fault.links or () for end in link}
        return "itself" if len(ends) == 1 and ends == nodes else self.names.all(sorted(ends - nodes))

    def _directed_words(self, fault: ev.Injected) -> str:
        """Describe a fault whose sentence depends on the direction of its links, or a kind without a description."""
        kind, nodes, links = fault.f, fault_nodes(fault), fault.links or ()
        targets = self.names.all(nodes)
        if kind == "one-way":
            inward = any(destination in nodes for _, destination in links)
            return f"nothing reached {targets}" if inward else f"nothing that {targets} sent arrived"
        if kind == "slow":
            sends = [source in nodes for source, _ in links]
            if len(set(sends)) > 1:
                route = "between {} and {}"
            elif sends[0]:
                route = "from {} to {}"
            else:
                route = "from {1} to {0}"
            return f"everything {route.format(targets, self._peers(fault))} took {fault.latency_us / 1_000:g} ms longer"
        return f"{kind} hit {targets}"


def at(event: Event) -> str:
    """Return the time of an event as a phrase: "at 1.500 s"."""
    return f"at {seconds(event.time_us)}"


def fault_nodes(fault: ev.Injected) -> list[int]:
    """Return the nodes that a fault hit, without duplicates."""
    return list(dict.fromkeys([*fault.nodes, *([] if fault.node is None else [fault.node])]))


def fields_of(event: Event) -> dict[str, Any]:
    """Return the fields of an event of any kind, for code that lists or compares them."""
    return event.value if isinstance(event.value, dict) else {}


def producer_of(event: Event) -> int | None:
    """Return the producer id of a leader's transactional batch or marker."""
    if isinstance(event, ev.LogAppend) and event.producer and (event.transactional or event.marker):
        return event.producer[0] if event.role == "leader" else None
    return None


def stored_in(event: Event) -> str | None:
    """Return the partition of an internal topic that an event about a group or a transactional id names."""
    return event.partition or None if isinstance(event, _NAMES_STORE) else None


def broker_of(event: Event) -> int | None:
    """Return the broker that a controller's decision is about."""
    return event.broker if isinstance(event, _ABOUT_BROKER) else None


def state_of(event: Event) -> str | None:
    """Return the state that an event reports of a node, a group or a transaction."""
    return event.state if isinstance(event, _HAS_STATE) else None


def records_of(event: Event) -> list[tuple[str, ev.RecordFields]]:
    """Return the metadata records that an event wrote or applied, as (type, fields)."""
    if isinstance(event, ev.MetadataApplied):
        return [(kind, fields) for _, kind, fields in event.records]
    return [(kind, fields) for kind, fields in event.records] if isinstance(event, ev.MetadataWrite) else []


def record_partition(record: ev.RecordFields) -> str | None:
    """Return the topic-partition that a metadata record changes, such as "orders-0", if any."""
    return f"{record_topic(record)}-{record['partition']}" if "partition" in record else None


def record_topic(record: ev.RecordFields) -> str:
    """Return the topic that a metadata record changes, or an empty string."""
    return str(record.get("topic_name") or record.get("topic_id", "")).partition("@")[0]
