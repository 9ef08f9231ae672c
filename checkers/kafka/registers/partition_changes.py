"""Finds the request or the duty behind each change of a partition's ISR or leader.

*MetadataChangeRequested.* A replica joins an ISR on its leader's proposal for that partition epoch, or as the new
leader. It leaves on a proposal, through a reassignment, a deletion or an unclean election, or because its broker is
lost: fenced, unregistered, restarted, shutting down, or with a failed log directory. A ZooKeeper-mode controller learns
of a loss late, so that counts until the broker has registered again and accepted an update.

*MetadataChangeRequested.* If a cancelled reassignment takes all members out of the ISR, the first remaining replica
takes their place. That needs `unclean.leader.election.enable` (Kafka's PartitionReassignmentRevert).

*MetadataChangeRequested.* A leader is replaced for the same reasons, on a request for an election, or by the preferred
replica if automatic balancing is on. Another replica needs the decision of a plugin's `choose_leader`.
"""

from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

from fencepost.checkers.kafka.registers.refusals import Attempt, ServerAttempts
from fencepost.checkers.state.change_decisions import ADD_FOLLOWER, CHOOSE_LEADER, REMOVE_FOLLOWER, has_chosen
from fencepost.checkers.state.lost_brokers import LostBrokers
from fencepost.checkers.state.metadata_view import NO_LEADER, PartitionMetadata
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import FAILS_IO, Trait, has_trait
from fencepost.histories.partition_names import key_of, split_partition, topic_of

#: A write that fails takes its log directory offline too.
_FAILS = Trait.FAILS_LOG_DIRECTORY | FAILS_IO
_BALANCING = "auto.leader.rebalance.enable"


class CommittedChange(NamedTuple):
    """A committed change of a partition.

    lost: the members of its ISR that were lost at that moment.
    allows_unclean: its topic allowed unclean elections then.
    """

    event: ev.MetadataApplied
    partition: str
    before: PartitionMetadata
    after: PartitionMetadata
    lost: frozenset[int]
    allows_unclean: bool


class PartitionChanges:
    """Explains the changes of a history that has ended."""

    def __init__(self, state: SharedState, attempts: ServerAttempts) -> None:
        self._state, self._timeline, self._attempts = state, state.timeline, attempts
        self._proposals: dict[tuple[str, str, int], list[Attempt]] = defaultdict(list)
        for attempt in attempts.of("alter-partition"):
            request = attempt.request
            self._proposals[request.topic_id, str(request.partition), request.partition_epoch].append(attempt)

    def unexplained(self, change: CommittedChange) -> Iterator[tuple[str, str]]:
        """Yield a predicate for each part of the change that nothing explains, and a plugin's way to decide it."""
        before, after, key = change.before, change.after, key_of(change.partition)
        if after.leader != NO_LEADER and after.leader not in before.isr and after.isr == (after.leader,):
            return  # ElectionIsClean checks it.
        is_proposed = self._is_proposed(change)
        if not is_proposed:
            for member in after.isr:
                if member not in before.isr and member != after.leader and not self._is_unclean_revert(change):
                    yield f"added broker {member} to the ISR of {key}", ADD_FOLLOWER
            for member in before.isr:
                if member not in after.isr and not self._must_leave(change, member):
                    yield f"removed broker {member} from the ISR of {key}", REMOVE_FOLLOWER
        has_resigned = is_proposed and before.leader not in after.isr
        if before.leader not in (NO_LEADER, after.leader) and not (
            has_resigned or self._must_leave(change, before.leader) or self._is_election_due(change)
        ):
            yield f"replaced broker {before.leader} as the leader of {key}", CHOOSE_LEADER

    def _is_proposed(self, change: CommittedChange) -> bool:
        before, after, key = change.before, change.after, key_of(change.partition)
        # A proposal that completes a reassignment also drops the replicas that this removes.
        dropped, isr = set(before.replicas).difference(after.replicas), set(after.isr)
        attempts = self._proposals.get((after.topic_id, split_partition(key)[1], before.partition_epoch), ())
        if earlier := [attempt for attempt in attempts if attempt.request.index < change.event.index]:
            fitting = (attempt for attempt in earlier if set(attempt.request.isr) - dropped == isr)
            return any(self._attempts.may_have_written(attempt, change.event) for attempt in fitting)
        # Before AlterPartition (KIP-497), a leader writes its proposal to ZooKeeper itself.
        return (
            self._is_on_zookeeper(change)
            and after.leader_epoch == before.leader_epoch
            and any(
                proposal.partition_epoch == before.partition_epoch and set(proposal.isr) == isr
                for proposal in self._timeline.earlier(change.event.index, ev.IsrProposed, key=key)
            )
        )

    def _is_unclean_revert(self, change: CommittedChange) -> bool:
        before, after = change.before, change.after
        original = tuple(replica for replica in before.replicas if replica not in before.adding)
        return (
            change.allows_unclean
            and bool(before.adding or before.removing)
            and set(before.isr).isdisjoint(original)
            and (after.replicas, after.isr) == (original, original[:1])
            and self._asked(change, ev.Reassign.F)
        )

    def _is_on_zookeeper(self, change: CommittedChange) -> bool:
        return change.event.node in self._timeline.header.zookeepers

    def _must_leave(self, change: CommittedChange, member: int) -> bool:
        if member in change.lost or member not in change.after.replicas:
            return True
        if self._timeline.header.is_tapped and self._has_lost_directory(member, change):
            return True
        lost = LostBrokers(self._timeline.header, self._timeline, self._state.metadata, change.event, change.partition)
        if not self._is_on_zookeeper(change):
            return lost.is_lost_in_later_batch(member)
        # These take several writes, and the ISR's comes first.
        if member in change.before.removing or (member in change.before.adding and self._asked(change, ev.Reassign.F)):
            return True
        topic = topic_of(change.partition)
        deletions = (
            attempt
            for attempt in self._attempts.of(ev.DeleteTopic.F, change.event.index)
            if attempt.request.key == topic
        )
        shutdowns = self._attempts.of("controlled-shutdown", change.event.index)
        return any(not deletion.is_refused for deletion in deletions) or lost.was_lost(
            member, (shutdown.request for shutdown in shutdowns if not shutdown.is_refused)
        )

    def _has_lost_directory(self, member: int, change: CommittedChange) -> bool:
        """Whole Kafka's history does not say which directory has a replica."""
        faults = (
            fault for fault in self._timeline.all(ev.Injected) if fault.index < change.event.index and not fault.error
        )
        last = next(
            (fault for fault in reversed(list(faults)) if member in fault.nodes and has_trait(fault.f, _FAILS)), None
        )
        registered = (index for index, nodes in self._state.metadata.registered.items() if member in nodes)
        repaired_us = None if last is None or not last.duration_us else last.time_us + last.duration_us
        applied = {commit.index: commit.time_us for commit in self._timeline.all(ev.MetadataApplied)}
        is_back = any(
            repaired_us and repaired_us < applied[index] and index < change.event.index for index in registered
        )
        return last is not None and not is_back

    def _is_election_due(self, change: CommittedChange) -> bool:
        header = self._timeline.header
        if change.after.leader not in change.after.replicas[:1] and not self._is_chosen(change):
            return False
        own = (event.properties.get(_BALANCING) for event in self._timeline.all(ev.NodeConfigured))
        is_automatic = str(header.properties.get(_BALANCING, "true")).lower() == "true" or "true" in own
        return is_automatic or self._asked(change, ev.ElectLeader.F)

    def _is_chosen(self, change: CommittedChange) -> bool:
        """Whether a plugin's change has chosen the new leader since that last led the partition."""
        now, leader = change.event.index, change.after.leader
        states = pairwise(self._state.metadata.states[change.partition])
        since = max((index for (_, led), (index, _) in states if led.leader == leader and index < now), default=-1)
        return has_chosen(self._timeline, key_of(change.partition), leader, since, now)

    def _asked(self, change: CommittedChange, api: str) -> bool:
        key, now = key_of(change.partition), change.event.index
        if self._timeline.header.is_tapped:  # A broker forwards these in an envelope, which is not opened.
            asked = self._timeline.all(ev.Reassign if api == ev.Reassign.F else ev.ElectLeader, key=key)
            return any(attempt.index < now for attempt in asked)
        return any(
            f"{attempt.request.key}-{attempt.request.partition}" == key
            and now < attempt.end
            and self._attempts.may_have_written(attempt, change.event)
            for attempt in self._attempts.of(api, now)
        )
