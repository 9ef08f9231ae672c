"""ElectionIsClean: the controller elects a replica outside the ISR only if it was told to, and has no better one.

The checker follows the committed metadata, `state.metadata`, whose `changes` are those of the current event. A new
leader is legal unless `Election.is_unclean` holds. Then one of the exemptions below must apply.
A partition's `key` is `orders-0`; its `name` also has the topic id.

*ElectionIsClean.* Example: the ISR of orders-0 is [1], and broker 1 shuts down. The controller elects broker 2. No
other rule notices that, unless broker 2 lacks a committed record just then.

*ElectionIsClean.* No request and no setting allows it while there is a clean candidate: a member of the ISR or an
eligible leader replica whose broker is not lost, in the sense of MetadataChangeRequested.

*ElectionIsClean.* Kafka also elects an eligible leader replica, the last known leader if there is no other candidate
(KIP-966), and a replica whose entry into the ISR completes a reassignment.

*ElectionIsClean.* Each unanswered attempt of a request allows one later unclean election of its partition. With
ZooKeeper, `unclean.leader.election.enable` still allows a partition's first change after it is switched off, because
the controller reads it before it writes. A change that skips or lowers an epoch is not checked.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MESSAGES_AND_FILES, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.late_effects import LateEffects
from fencepost.checkers.state.metadata_view import NO_LEADER, Election, PartitionMetadata
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

CLEAN_ELECTION = Rule(
    "ElectionIsClean",
    "A partition's new leader comes from its ISR, unless no member is left, and a request or a setting allows an "
    "unclean election.",
    "KIP-106, KIP-460",
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
_SETTING = "unclean.leader.election.enable"


class Elections(BaseChecker):
    """Checks that the controller elects a leader from outside the ISR only if that is allowed."""

    name = "elections"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (CLEAN_ELECTION,)
    due = MappingProxyType({CLEAN_ELECTION: ev.QuietEnd})
    needs = frozenset({ev.MetadataApplied.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The partitions for which the setting has been on since their last change. A ZooKeeper-mode controller reads
        #: it some time before it writes the election.
        self._may_be_unclean: set[str] = set()
        self._late_elections = LateEffects()

    def is_due(self, event: Event) -> bool:
        elections = self.state.metadata.elections.values()
        return any(
            election.before is not None and _is_election(election.before, election.after) for election in elections
        )

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        view = self.state.metadata
        if view.changes is None:
            return
        is_switched = any(kind == "ConfigRecord" and fields["name"] == _SETTING for _, kind, fields in view.new_records)
        if is_switched:
            self._may_be_unclean.update(name for name in view.partitions if view.is_on(topic_of(name), _SETTING))
        for change in view.changes.partitions:
            name, before, after = change.partition, change.before, change.after
            if before is not None and after is not None and _is_election(before, after):
                self._check(event, name, before, view.elections[name, after.leader_epoch])
            if view.is_on(topic_of(name), _SETTING):
                self._may_be_unclean.add(name)
            else:
                self._may_be_unclean.discard(name)
        if is_switched and not self.header.zookeepers:  # A KRaft controller decides in the order of its log.
            self._may_be_unclean = {name for name in view.partitions if view.is_on(topic_of(name), _SETTING)}

    def _check(self, event: ev.MetadataApplied, name: str, before: PartitionMetadata, election: Election) -> None:
        self.compared(CLEAN_ELECTION)
        if not election.is_unclean:
            return
        key, leader = key_of(name), election.leader
        if candidates := self.state.ledger.preconditions.passed_over(name, election):
            why = f"Broker {candidates[0]} was a clean candidate, so nothing could allow an unclean election"
        elif self._is_last_resort(name, before, leader) or self._is_allowed(name, election):
            return
        else:
            why = "No request and no setting allowed an unclean election"
        self.report(
            CLEAN_ELECTION,
            f"At {seconds(event.time_us)} broker {leader} was elected the leader of {key} in epoch "
            f"{election.leader_epoch}, but the ISR was {list(before.isr)}. {why}",
            event,
            key=key,
            against=self.state.last_committed(key, event.index),
        )

    def _is_allowed(self, name: str, election: Election) -> bool:
        if name in self._may_be_unclean:
            return True
        # The clients' requests for an unclean election: one that was under way, and earlier ones without an answer.
        certain, indeterminate = self.state.requests.unclean_election(key_of(name), election)
        if certain is not None:
            return True
        forwarded = self.state.requests.forwarded
        unanswered = [forwarded(ev.ElectLeader.F, request.invoked, request.attempts) for request in indeterminate]
        return self._late_elections.explain(unanswered, key_of(name), election.offset) is not None

    def _is_last_resort(self, name: str, before: PartitionMetadata, leader: int) -> bool:
        """Whether the new leader was the last known leader, and no candidate is left.

        The same batch may remove the last candidate.
        """
        view = self.state.metadata
        assert view.changes is not None
        # The brokers that this batch of records has unregistered, or registered again after a restart.
        lost = [broker.broker for broker in view.changes.brokers if broker.after is None or broker.is_new_incarnation]
        candidates = set(filter(before.may_elect, view.partitions.get(name, before).replicas))
        return leader in before.last_known_elr and candidates.issubset(lost)


def _is_election(before: PartitionMetadata, after: PartitionMetadata) -> bool:
    """Whether one decision gave the partition another leader.

    Both epochs must rise by exactly one. A larger step may hide a change of the ISR. A step back is no election either:
    the rollback of a migration restores an old leader.
    """
    is_next = (after.leader_epoch, after.partition_epoch) == (before.leader_epoch + 1, before.partition_epoch + 1)
    return is_next and after.leader not in (NO_LEADER, before.leader)
