"""Compares what the brokers of whole Kafka serve with the committed metadata.

*CommittedMetadataRead.* On whole Kafka, each partition in a Metadata response must have a state that was committed
before. It may lack its leader if that broker has been fenced or gone. A ZooKeeper-mode controller stores the replicas
apart from the leader and the ISR, so there the two parts may be of different states.

*EventuallyMetadataConverges.* On whole Kafka, each broker is asked after the recovery for its partitions, its dynamic
settings, those of the topics, and in KRaft mode the ACLs. The broker is asked again for up to a minute, until its
answers are up to date. Its polled metadata must also show each partition's last leader, unless a disturbance keeps that
update from the broker.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import WITH_ZOOKEEPER
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.recovery.liveness import METADATA
from fencepost.checkers.kafka.registers.rules import COMMITTED
from fencepost.checkers.state.admin_requests import AdminRequests
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.metadata_view import NO_LEADER, MetadataView, PartitionMetadata, identity
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span, outside
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import is_stand_in_id, key_of, topic_of
from fencepost.histories.text.durations import seconds

_NUMBER, _FLAGS = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d{1,3})?"), ("true", "false")


class ServedMetadata(BaseChecker):
    """Checks each new state that a broker serves, and each broker's last description."""

    name = "served-metadata"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = tapped_rules = (COMMITTED, METADATA)
    other_claims = MappingProxyType({METADATA: ClaimKind.RECOVERY})
    due = MappingProxyType({COMMITTED: ev.LeaderSeen, METADATA: ev.BrokerDescribed})
    targets = ()
    needs = frozenset({ev.PartitionServed.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: By broker, the index of the last event that made it leave or return, and whether it is unfenced since.
        self._changes: dict[int, tuple[int, bool]] = {}

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (changes := self.state.metadata.changes) is None:
            return
        for change in changes.brokers:
            self._changes[change.broker] = event.index, self.state.metadata.is_unfenced(change.broker)

    @handles()
    def _check_partition(self, served: ev.PartitionServed) -> None:
        self.compared(COMMITTED)
        metadata = self.state.metadata
        # A broker may still serve an earlier topic of that name, and without ids nothing shows which one.
        stand_ins = [] if served.topic_id else list(filter(is_stand_in_id, metadata.ids_of(topic_of(served.key))))
        for topic_id in stand_ins or [served.topic_id]:
            states = metadata.states.get(identity(served.key, topic_id), [])
            if self._is_committed(served, topic_id, states):
                return
        words = _words(served.leader, served.leader_epoch, served.isr, served.replicas)
        last = states[-1][1] if states else None
        newest = f"The newest has {_words(last.leader, last.leader_epoch, last.isr, last.replicas)}" if last else ""
        message = (
            f"At {seconds(served.time_us)} broker {served.node} served {served.key} with {words}. No such state had "
            f"been committed. {newest}"
        )
        self.report(COMMITTED, message.strip(), served, [index for index, _ in states[-1:]])

    def _is_committed(
        self, served: ev.PartitionServed, topic_id: str, states: Sequence[tuple[int, PartitionMetadata]]
    ) -> bool:
        is_zookeeper = self.header.mode in WITH_ZOOKEEPER  # After a handover, a broker may still have such a state.
        is_deleted = is_zookeeper and _may_be_deleted(served.key, topic_id, self.state.metadata, self.state.requests)
        if is_zookeeper and served.leader == NO_LEADER and (not served.isr or is_deleted):
            return True  # A new partition has no state yet, and one that is being deleted has lost it.
        fitting = [
            state
            for index, state in states
            if (state.leader_epoch, sorted(state.isr)) == (served.leader_epoch, sorted(served.isr))
            and (state.leader == served.leader or (served.leader == NO_LEADER and self._may_be_dead(state, index)))
        ]
        if not is_zookeeper:
            return any(list(state.replicas) == list(served.replicas) for state in fitting)
        # That controller announces the end of a reassignment before it stores it.
        ends = ({*state.replicas} - dropped for _, state in states for dropped in (set(), {*state.removing}))
        return bool(fitting) and {*served.replicas} in ends

    def finish(self) -> Result:
        last = {(seen.told_by, seen.key): seen for seen in self.state.timeline.all(ev.LeaderSeen)}
        for seen in last.values():
            self._check_last_poll(seen)
        return super().finish()

    def _check_last_poll(self, seen: ev.LeaderSeen) -> None:
        """Check that a polled broker has learned of a partition's last leader. Only changes are recorded."""
        name, timeline = identity(seen.key, seen.topic_id or ""), self.state.timeline
        state = self.state.metadata.partitions.get(name)
        election = state and self.state.metadata.elections.get((name, state.leader_epoch))
        if not election or election.leader == NO_LEADER or self.state.is_deletion_requested(name):
            return
        self.compared(METADATA)
        polls = [poll for poll in timeline.later(election.event, ev.BrokerPolled, node=seen.told_by) if not poll.error]
        if seen.leader_epoch >= election.leader_epoch or not polls:
            return
        stale, explained = Span(election.time_us, polls[-1].time_us), self.state.disturbances.of_copies([seen.told_by])
        if any(calm.length_us > self.state.limits.spread_us for calm in outside(stale, explained)):
            message = (
                f"At {seconds(stale.until_us)} broker {seen.told_by} still named broker {seen.node} as the leader of "
                f"{seen.key}. Broker {election.leader} had been elected at {seconds(election.time_us)}"
            )
            self.report(METADATA, message, polls[-1], (seen.index, election.event), key=seen.key)

    def _may_be_dead(self, state: PartitionMetadata, since: int) -> bool:
        """Whether a broker with this state can have had its leader as fenced. ZooKeeper's controller learns it late."""
        changed, is_unfenced = self._changes.get(state.leader, (since, False))
        return changed >= since or not is_unfenced or self.header.mode in WITH_ZOOKEEPER

    @handles()
    def _check_description(self, described: ev.BrokerDescribed) -> None:
        self.compared(METADATA)
        is_zookeeper = self.header.mode in WITH_ZOOKEEPER and not self.state.metadata.is_migrated
        differences = outdated(described, self.state.metadata, is_zookeeper, self.state.requests)
        if (difference := next(differences, None)) is not None:
            message = f"At {seconds(described.time_us)}, long after the faults, broker {described.node} {difference}"
            self.report(METADATA, message, described, cause=lost_majority(self.state))


def outdated(
    described: ev.BrokerDescribed, metadata: MetadataView, is_zookeeper: bool, requests: AdminRequests
) -> Iterator[str]:
    """Yield a predicate for each difference between a broker's description and the newest committed metadata.

    In ZooKeeper mode, brokers drop a topic whose deletion was requested before it is removed.
    """
    committed = {key_of(name): state for name, state in metadata.partitions.items()}
    for key in sorted({*committed, *described.partitions}):
        state, own = committed.get(key), described.partitions.get(key)
        topic_id = state.topic_id if state else described.partitions[key][0]
        if is_zookeeper and (own is None or own[1] == NO_LEADER) and _may_be_deleted(key, topic_id, metadata, requests):
            continue
        leader = state.leader if state and metadata.is_unfenced(state.leader) else NO_LEADER
        newest = state and (state.topic_id, _words(leader, state.leader_epoch, state.isr, state.replicas))
        if (served := own and (topic_id if is_stand_in_id(topic_id) else own[0], _words(*own[1:]))) != newest:
            has, should = (state[1] if state else "no state" for state in (served, newest))
            yield f"served {key} with {has}, but {should} is committed"
    for topic, settings in described.topics.items():
        yield from _differences(f"topic {topic}", settings, metadata.own_settings("topic", topic))
    default, of_broker = (metadata.own_settings("broker", name) for name in ("", str(described.node)))
    yield from _differences("itself", described.settings, default | of_broker)
    if described.acls is not None and not is_zookeeper:
        for acl in sorted({*map(tuple, described.acls)} ^ {*metadata.acls.values()}):
            is_committed = acl in metadata.acls.values()
            yield f"{'lacked the committed' if is_committed else 'had the uncommitted'} ACL {' '.join(acl)}"


def _may_be_deleted(key: str, topic_id: str, metadata: MetadataView, requests: AdminRequests) -> bool:
    return requests.is_deletion_requested(topic_of(key), topic_id, metadata.created.get(topic_id, 0))


def _differences(owner: str, own: Mapping[str, str | None], committed: Mapping[str, str]) -> Iterator[str]:
    for name in sorted({*own, *committed}):
        if name not in own or name not in committed or _parsed(own[name]) != _parsed(committed[name]):
            has, should = (settings.get(name, "no value") for settings in (own, committed))
            yield f"had {has} as {name} for {owner}, but {should} is committed"


def _parsed(text: str | None) -> list[str | Decimal]:
    """The log has a value as its client wrote it, and a broker describes what it has parsed: `0.50` becomes `0.5`."""
    items = [item.strip() for item in (text or "").split(",")]
    return [
        Decimal(item) if _NUMBER.fullmatch(item) else item.lower() if item.lower() in _FLAGS else item for item in items
    ]


def _words(leader: int, epoch: int, isr: Sequence[int], replicas: Sequence[int]) -> str:
    return f"leader {leader} in epoch {epoch}, ISR {sorted(isr)} and replicas {list(replicas)}"
