"""Checks that each replica, leader and coordinator in the committed metadata really exists on its broker.

The rules that compare logs would not notice a missing one. A partition's `key` is `orders-0`; its `name`, or
`identity`, also has the topic id. `compared` counts a check, and `withdraw` takes it back with the reason why it could
not be made. `is_new` keeps a violation from being reported twice.

*NamedStateExists.* Example: broker 2 obeys an old StopReplica and deletes its log of orders-0. The metadata still lists
it as a replica and in the ISR, and no client writes to the partition.

*NamedStateExists.* A broker may delete a log only if the topic is being deleted, or if the metadata removes the replica
in the replica's leader epoch or a later one. At the end, each running broker has the log of each of its replicas, leads
where it is the leader, and has loaded the groups and transactions of the internal partitions that it leads. Changes of
the last second are not yet due. A leader has one more second to load its groups and transactions.
"""

from collections import defaultdict
from collections.abc import Iterator
from enum import StrEnum
from itertools import chain
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.derived.broker_caches import cut_off
from fencepost.checkers.kafka.recovery import final_state
from fencepost.checkers.kafka.recovery.liveness import GRACE_US, WORK_GRACE_US
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.metadata_view import PartitionMetadata, identity
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

EXISTS = Rule(
    "NamedStateExists",
    "Every replica, leader and coordinator that the committed metadata names exists on its broker.",
    "KIP-631",
    layer=Layer.REPLICATION,
)

#: An internal topic -> the events with which a broker begins and ceases to be the coordinator of a partition.
_COORDINATORS: dict[str, tuple[type[ev.CoordinatorEvent], type[ev.CoordinatorEvent]]] = {
    OFFSETS_TOPIC: (ev.CoordinatorLoaded, ev.CoordinatorUnloaded),
    TRANSACTIONS_TOPIC: (ev.TxnCoordinatorLoaded, ev.TxnCoordinatorUnloaded),
}


class _Lack(StrEnum):
    """What a broker lacks at the end of a run, in the words of the message."""

    LOG = "had no open log of"
    LEADER = "did not lead"
    COORDINATOR = "was not the coordinator of"


class _Version(NamedTuple):
    """A committed state of a partition, and the event that showed it."""

    state: PartitionMetadata
    event: ev.MetadataApplied


class NamedState(BaseChecker):
    """Checks that each replica, leader and coordinator in the committed metadata exists on its broker.

    Checks at the end, because a broker can act on metadata before a controller has reported it.
    """

    name = "named-state"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (EXISTS,)
    needs = frozenset({"metadata-applied", "log-opened", "replica-stopped"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: partition -> its committed states, the oldest first
        self._versions: dict[str, list[_Version]] = defaultdict(list)
        #: The deletions of logs whose topic nobody had asked to delete.
        self._deletions: list[ev.ReplicaStopped] = []
        self._has_finished = False

    @property
    def has_pending_checks(self) -> bool:
        """Whether `finish` has yet to run, or the metadata has a partition of which this checker saw no state."""
        return self.is_applicable and not (
            self._has_finished and self._versions.keys() >= self.state.metadata.partitions.keys()
        )

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (changes := self.state.metadata.changes) is None:
            return
        for change in changes.partitions:
            if change.after is not None:
                self._versions[change.partition].append(_Version(change.after, event))

    @handles()
    def _on_stopped(self, event: ev.ReplicaStopped) -> None:
        if not event.deleted:
            return
        self.compared(EXISTS)
        metadata, topic_id = self.state.metadata, event.topic_id
        requests = self.state.requests.deletions_of(topic_of(event.key), topic_id, metadata.created.get(topic_id, 0))
        if topic_id not in metadata.removed and not requests:
            self._deletions.append(event)

    def finish(self) -> Result:
        if self.is_applicable:
            for deletion in self._deletions:
                self._check_deletion(deletion)
            if self.state.faults.end is not None:
                self._check_final_state(self.state.faults.end)
        self._has_finished = True
        return super().finish()

    def _check_deletion(self, deletion: ev.ReplicaStopped) -> None:
        """Report a deleted log, unless the metadata removes that replica in the same leader epoch or a later one."""
        name, broker = identity(deletion.key, deletion.topic_id), deletion.node
        states = self._versions.get(name, [])
        versions = [version for version in states if version.state.leader_epoch >= deletion.leader_epoch]
        if any(_is_leaving(state, broker) for state, _ in versions):
            return
        found = exemptions.removed_topic(self.state, name)
        # The broker has learnt of that epoch before any controller has reported it.
        unreported = () if versions else exemptions.not_yet_due(deletion.key, deletion, deletion.time_us)
        if not self.is_exempt(EXISTS, chain(found, unreported), deletion) and states and self.is_new(name, broker):
            versions = versions or states[-1:]
            # The message shows the last of these states before the deletion, or else the first one after it.
            state, shown = next(
                (version for version in reversed(versions) if version.event.index < deletion.index), versions[0]
            )
            self.report(
                EXISTS,
                f"At {seconds(deletion.time_us)} broker {broker} deleted its log of {deletion.key}, "
                f"but {_named(state)}",
                deletion,
                (shown.index,),
            )

    def _check_final_state(self, end: ev.QuietEnd) -> None:
        """Check every replica at the end of the recovery period. The event `end` has a dump of the nodes' states."""
        brokers = {int(node): final_state.read(final_state.Server, data).broker for node, data in end.nodes.items()}
        for name, state in self.state.metadata.partitions.items():
            for node in state.replicas:
                broker = brokers.get(node)
                if broker is None or _is_leaving(state, node):
                    continue  # the rules of recovery say whether it must run, and whether the reassignment must end
                self.compared(EXISTS)
                has_log = self._has_log(name, node, broker)
                lack = self._missing_role(name, state, node) if has_log else _Lack.LOG
                if lack is None:
                    continue
                grace_us = WORK_GRACE_US if lack is _Lack.COORDINATOR else GRACE_US
                is_exempt = self.is_exempt(EXISTS, self._exemptions(name, node, grace_us), end, node, topic_of(name))
                if not is_exempt and self.is_new(name, node):
                    message = f"At {seconds(end.time_us)} broker {node} {lack} {key_of(name)}, but {_named(state)}"
                    self.report(
                        EXISTS, message, end, node=node, key=key_of(name), decisive=self._versions[name][-1].event
                    )

    def _has_log(self, name: str, node: int, broker: final_state.Broker) -> bool:
        """Whether the broker's process has opened the log and still has it. Only KRaft brokers list their files."""
        timeline = self.state.timeline
        events = timeline.earlier(NOW, ev.LogOpened, ev.ReplicaStopped, node=node, key=key_of(name))
        last = next((event for event in events if identity(event.key, event.topic_id) == name), None)
        is_open = isinstance(last, ev.LogOpened) and timeline.following(last, ev.NodeStopped) is None
        # Only a ZooKeeper-mode broker has a `cache`. Old histories have no list of `logs`.
        return is_open and (broker.cache is not None or broker.logs is None or name in broker.logs)

    def _missing_role(self, name: str, state: PartitionMetadata, node: int) -> _Lack | None:
        """Return whether a leader does not lead, or has not loaded its partition. None if it has done both."""
        if node != state.leader:
            return None
        # The ledger has what the brokers themselves did, as opposed to what the metadata says.
        partition = self.state.ledger.partitions.get(name)
        if partition is None or node not in partition.leaders or not partition.leaders[node].running:
            return _Lack.LEADER
        if topic_of(name) not in _COORDINATORS:
            return None
        loaded, unloaded = _COORDINATORS[topic_of(name)]
        last = self.state.timeline.last(NOW, loaded, unloaded, node=node, key=key_of(name))
        is_loaded = isinstance(last, loaded) and self.state.timeline.following(last, ev.NodeStopped) is None
        return None if is_loaded else _Lack.COORDINATOR

    def _exemptions(self, name: str, node: int, grace_us: int) -> Iterator[Exemption]:
        """Yield the exemptions for which a broker need not have its log or role at the end of the run."""
        change = self._versions[name][-1].event
        changed_us = max(change.time_us, self.state.faults.healthy_since([node]))
        yield from cut_off(self.state, node)
        yield from exemptions.missing_replica(self.state, name, node, topic_of(name) in _COORDINATORS)
        yield from exemptions.deleted_topic(self.state, name)
        yield from exemptions.not_yet_due(node, change, changed_us + grace_us - 1)


def _is_leaving(state: PartitionMetadata, broker: int) -> bool:
    """Whether the broker is no replica of the partition, or is being removed and has left the ISR.

    In ZooKeeper mode, a reassignment deletes an old replica after it has left the ISR, and before it is unlisted.
    """
    return broker not in state.replicas or (broker in state.removing and broker not in state.isr)


def _named(state: PartitionMetadata) -> str:
    return (
        f"the committed metadata has the replicas {list(state.replicas)}, the ISR {list(state.isr)} and the leader "
        f"{state.leader} in epoch {state.leader_epoch}"
    )
