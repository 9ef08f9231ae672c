"""Finds what a violation is about, and how closely an event concerns that, to choose the steps of its explanation.

A scope's *keys* are its partitions, groups and transactional ids. They and its nodes come from the violation's
fields, from its `Details`, and from the events that show it. They only rank events; no verdict depends on them.

Example: a record of orders-0 is lost. An election in orders-0 has the closeness 1, a fault on a broker with one of its
replicas 0.8, and a write to another topic 0.
"""

import re
from collections.abc import Sequence
from typing import Any

from fencepost.checkers.core.details import Details
from fencepost.harness.results.analysis.history_index import (
    HistoryIndex,
    broker_of,
    fault_nodes,
    producer_of,
    record_partition,
    record_topic,
    records_of,
    stored_in,
)
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INVOKE, OBSERVE, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.partition_names import is_partition, key_of, topic_of
from fencepost.histories.vocabulary import SECTIONS

#: The name of an observation -> the area that it belongs to, such as "Raft" or "ZooKeeper".
_SECTION = {name: section for section, observations in SECTIONS.items() for name in observations}
#: The names of rules that set a deadline. Their violations have the time at which the checker noticed.
_DEADLINE = re.compile("Eventually|BoundedTime|Availability|Stray|Hanging")
#: The partitions of this many of a transactional id's last states belong to the scope.
_LAST_STATES = 8
_COORDINATED = (ev.InitTransactions, ev.Txn, ev.GroupGeneration, ev.ConsumerState)
_CONTROL = ev.ControllerClaimed | ev.MigrationClaimed | ev.MigrationStep | ev.BrokerList
#: Without keys, an observation is this much closer if it is of the scope's nodes, and if of the same protocol.
_OWN_NODE, _SAME_SECTION = 0.3, 0.2


class Closeness:
    """How much an event or a message concerns a violation's partitions, groups and nodes, from 0 to 1."""

    IN_SCOPE = 1.0
    #: Its znodes, and the ZooKeeper sessions of its brokers.
    IN_ZOOKEEPER = 0.9
    #: A fault or a request that reaches its nodes.
    NODE = 0.8
    #: Its brokers, the controller, and the keys that are only involved.
    INVOLVED = 0.7
    REPLICA_TRAFFIC = 0.6
    RELATED = 0.5
    FAULT_ELSEWHERE = 0.4
    REMOTE = 0.3
    #: A request about another topic or group.
    OTHER_KEY = 0.2
    #: The inner workings of Raft and ZooKeeper.
    INTERNAL = 0.1
    UNRELATED = 0.0


def _as_printed(time_us: int) -> int:
    """Round a time to whole milliseconds, as the violation's message prints it.

    A user who reads a time in that message looks for the steps that show the same time.
    """
    return round(round(time_us / 1_000_000, 3) * 1_000_000)


def _has_replicas(history_index: HistoryIndex, key: str) -> bool:
    """Return whether a key names a partition. A transactional id such as "app-0" only looks like one."""
    is_observed = history_index.all(ev.LeaderStart, ev.LeaderSeen, ev.LogTruncate, key=key)
    return is_partition(key) and (bool(is_observed) or key in history_index.metadata.now.changed)


def _keys_of_transactions(states: Sequence[ev.TxnStateWritten], named: Sequence[str]) -> list[str]:
    """Return the transactional ids of these transaction states, and the partitions of the last states.

    named: the partitions that a violation about a transactional id names. The transaction's others then play no part.
    """
    partitions = [partition for state in states[-_LAST_STATES:] for partition in state.partitions]
    return [state.key for state in states] + (
        [partition for partition in partitions if partition in named] or partitions
    )


def _involved_keys(history_index: HistoryIndex, own: list[str], details: Details) -> list[str]:
    involved = list(details.keys)
    # In KRaft mode a wrong row alone is about a node's whole metadata. On ZooKeeper, requests set single partitions.
    if own or not history_index.quorum:
        involved += [name for name in details.row if _has_replicas(history_index, name)]
    return involved + _coordinator_partitions(history_index, own + involved)


def _coordinator_partitions(history_index: HistoryIndex, keys: Sequence[str]) -> list[str]:
    """Return the partitions of internal topics that store the groups and transactional ids among these keys."""
    partitions = []
    for key in dict.fromkeys(keys):
        if _has_replicas(history_index, key):
            continue
        for event in history_index.events:
            partition = stored_in(event) if event.key == key else None
            if partition is not None and partition.startswith("__"):
                partitions.append(partition)
                break
    return partitions


def _share_groups(history_index: HistoryIndex, topics: set[str]) -> list[str]:
    polls = (event for event in history_index.events if isinstance(event, ev.SharePoll) and event.type == INVOKE)
    return list(dict.fromkeys(poll.key for poll in polls if not topics.isdisjoint(poll.topics)))


def _only_allocates_producer_ids(event: Event) -> bool:
    """Return whether a metadata write only gives a broker producer ids, which affects no partition."""
    return {kind for kind, _ in records_of(event)} == {"ProducerIdsRecord"}


class Scope:
    """The partitions, groups and nodes of one violation.

    is_overdue: something did not happen in time.
    is_about_reassignment: a move of replicas went wrong.
    evidence: the events that the checker has cited.
    has_coordinator: one of its keys is a group or a transactional id.
    last_us, end: the time of the last event that can be a cause, and the index after it.
    harm: the event that did the harm, if the checker has named one. Nothing after it is a cause.
    onset_us: since when the state has been wrong.
    keys: its partitions, groups and transactional ids.
    share_groups: for a rule about share groups, whose key is a partition, the groups that read its topic.
    producers: the producer ids of those transactional ids.
    further: the subset of `keys` that played a part in the violation, but is not where the rule was broken.
    times_us, offsets, errors: the moments, metadata offsets and error codes that matter.
    input: the partition and offset of a pipeline's input record.
    row: if an entry of a node's cache or index is wrong, the parts of that entry's name.
    wrong_node: the node whose metadata differs from the committed log, if a replay has shown that.
    """

    def __init__(self, history_index: HistoryIndex, violation: ReportedViolation, evidence: Sequence[Event]) -> None:
        self.time_us: int = violation.time_us
        # The end of the recovery period is a deadline too. But the loss of a record is only noticed then.
        is_loss = any(isinstance(event, ev.Produce | ev.ProduceAnswered) for event in evidence)
        is_at_end = any(isinstance(event, ev.QuietEnd) for event in evidence)
        self.is_overdue = bool(_DEADLINE.search(violation.rule)) or (is_at_end and not is_loss)
        self.is_about_reassignment = "Reassignment" in violation.rule
        self.last_us = self.time_us - (1 if self.is_overdue else 0)
        self.end = next(
            (event.index + 1 for event in reversed(history_index.events) if event.time_us <= self.last_us), 0
        )
        self.evidence = [event for event in evidence if event.type != FAULT and event.index < self.end]
        difference = violation.explanation.difference
        self.wrong_node = None if difference is None else difference.wrong_node
        # Of two nodes that disagree, the checker blames the later one. But the replay may show that it was right.
        if self.wrong_node is not None:
            self.evidence = [event for event in self.evidence if event.node == self.wrong_node] or self.evidence
        # What the checker has attached for explanations. Its `row` names an entry of a node's state that is wrong.
        details = violation.details
        self.harm = next((event for event in history_index.events if event.index == details.harm), None)
        self.onset_us = self.time_us if details.since_us is None else _as_printed(details.since_us)
        self.times_us = [
            _as_printed(time_us) for time_us in details.times_us or self._usual_times_us(history_index, details)
        ]
        self.offsets = details.metadata_offsets
        self.input = details.input
        self.row = details.row
        self.errors = {event.error for event in evidence[-1:] if event.error}
        own = self._own_keys(history_index, violation.key, details)
        transactions = self._transaction_states(history_index, own, details)
        self.producers = {state.producer_id for state in transactions}
        is_of_id = any(state.key == violation.key for state in transactions)
        own += _keys_of_transactions(transactions, details.keys if is_of_id else ())
        involved = _involved_keys(history_index, own, details)
        self.keys = list(dict.fromkeys([*own, *involved]))
        self.further = set(involved).difference(own) if own else set()
        self.partitions = [key for key in self.keys if _has_replicas(history_index, key)]
        self.has_coordinator = any(history_index.all(*_COORDINATED, key=key) for key in self.keys)
        self.topics = {
            topic_of(key) if is_partition(key) and not history_index.all(*_COORDINATED, key=key) else key
            for key in self.keys
        }
        self.share_groups = _share_groups(history_index, self.topics) if "Share" in violation.rule else []
        named = [
            violation.node if self.wrong_node is None else self.wrong_node,
            *details.nodes,
            *(event.node for event in self.evidence),
        ]
        named += map(broker_of, self.evidence)
        if violation.lacks_details:  # An earlier version stored it, and named the sender only in the message.
            named += [event.from_ for event in self.evidence if isinstance(event, ev.RequestAccepted) and event.value]
        self.nodes = {node for node in named if node is not None}
        self.replicas = {opened.node for key in self.partitions for opened in history_index.all(ev.LogOpened, key=key)}
        self._session_owners = history_index.session_owners
        self._sections = {_SECTION.get(event.f) for event in self.evidence} | {
            section for section in SECTIONS if section in violation.rule
        }

    def _usual_times_us(self, history_index: HistoryIndex, details: Details) -> list[int]:
        """Return when the violation showed, and when the wait or the operations began that it is about."""
        if details.since_us is not None:
            return [self.time_us, details.since_us]
        if self.is_overdue:
            return [self.time_us, *(heal.time_us for heal in history_index.all(ev.Heal))]
        return [self.time_us, *(event.time_us for event in self.evidence if event.type == INVOKE)]

    def _own_keys(self, history_index: HistoryIndex, key: str | None, details: Details) -> list[str]:
        # The key of `disk-lost` is a file. The final read of another partition only shows what this one should have.
        is_of_partition = key is not None and _has_replicas(history_index, key)
        others = (ev.DiskLost, ev.FinalRead) if is_of_partition else (ev.DiskLost,)
        keys = [key, *(event.key for event in self.evidence if not isinstance(event, others))]
        keys += [name for name in details.row if history_index.all(*_COORDINATED, key=name)]
        return [key for key in keys if key is not None]

    def _transaction_states(
        self, history_index: HistoryIndex, keys: Sequence[str], details: Details
    ) -> list[ev.TxnStateWritten]:
        """Return the states so far of these transactional ids, and of those whose producers are involved."""
        writers = {*details.producers, *map(producer_of, self.evidence)}
        states = (state for state in history_index.all(ev.TxnStateWritten) if state.index < self.end)
        return [state for state in states if state.key in keys or state.producer_id in writers]

    def has_record(self, record: ev.RecordFields) -> bool:
        """Return whether a metadata record changes one of the violation's topics or partitions."""
        partition = record_partition(record)
        if partition is not None:
            return partition in self.keys or (not self.partitions and record_topic(record) in self.topics)
        return (record_topic(record) or record.get("resource_name")) in self.topics

    def has_broker(self, broker: Any) -> bool:
        """Return whether a broker is named by the violation or has one of its partitions."""
        return isinstance(broker, int) and (broker in self.nodes or broker in self.replicas)

    def closeness(self, event: Event) -> float:
        """Return 1 for an event on the violation's own partition or group, less for its nodes, 0 if unrelated."""
        if isinstance(event, ev.ZkSessionExpired):
            is_own = self.has_broker(self._session_owners.get(event.session))
            return Closeness.IN_ZOOKEEPER if is_own else Closeness.REMOTE
        if isinstance(event, ev.Injected):
            return self._closeness_of_fault(event)
        key = None if event.key is None else key_of(event.key)
        changed = [record_partition(record) for _, record in records_of(event) if self.has_record(record)]
        if changed or key in self.keys or key in self.topics:
            return Closeness.INVOLVED if self.further.issuperset(changed or [key]) else Closeness.IN_SCOPE
        return self._closeness_to_keys(event) if self.keys else self._closeness_to_nodes(event)

    def _closeness_of_fault(self, fault: ev.Injected) -> float:
        nodes = fault_nodes(fault)
        if fault.partition in self.keys or fault.topic in self.topics or self.nodes & set(nodes):
            return Closeness.IN_SCOPE
        if not self.nodes or has_trait(fault.f, Trait.SPLITS_CLUSTER) or any(map(self.has_broker, nodes)):
            return Closeness.NODE
        return Closeness.FAULT_ELSEWHERE if nodes else Closeness.UNRELATED

    def _closeness_to_nodes(self, event: Event) -> float:
        """Rate an event for a violation that is only about nodes, such as one of the quorum."""
        section = _SECTION.get(event.f)
        if event.type != OBSERVE:
            return Closeness.REMOTE
        if event.key is not None and section != "Processes and disks":
            return Closeness.REMOTE if event.node in self.nodes else Closeness.UNRELATED
        closeness = Closeness.RELATED
        if not self.nodes or event.node in self.nodes or self.has_broker(broker_of(event)):
            closeness += _OWN_NODE
        if section in self._sections:
            closeness += _SAME_SECTION
        return closeness

    def _closeness_to_keys(self, event: Event) -> float:
        """Rate an event that names none of the violation's partitions, groups and transactional ids."""
        if isinstance(event, ev.ZkAnswered | ev.ZkWatch) and any(
            f"/{topic}/" in f"{event.path}/" for topic in self.topics
        ):
            return Closeness.IN_ZOOKEEPER
        if event.key is not None or event.type != OBSERVE or _only_allocates_producer_ids(event):
            return Closeness.UNRELATED
        if isinstance(event, _CONTROL) or any(
            self.has_broker(record.get("broker_id")) for _, record in records_of(event)
        ):
            return Closeness.INVOLVED
        if _SECTION.get(event.f) in ("Raft", "ZooKeeper", "Derived state and promises"):
            return Closeness.INTERNAL
        receiver = event.to if isinstance(event, ev.ControlRequest) else broker_of(event)
        return Closeness.INVOLVED if self.has_broker(event.node) or self.has_broker(receiver) else Closeness.REMOTE
