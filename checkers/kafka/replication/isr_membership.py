"""Checks the members of each ISR and the leader. A batch of metadata records is checked as a whole.

Two views are compared. `state.metadata` is what the controller has committed. `state.ledger` has each replica's log,
and what each leader believes: its `isr`, and its `maximal` ISR, which includes pending changes. A log's `outstanding`
disk faults are those after which it has not grown back to its former `end`.

*OnlyInSyncReplicasJoin.* Example: leader 1 has the high watermark 10 and proposes broker 3, whose log ends at 4.
Usually broker 3 catches up before this causes harm.

*OnlyLaggingReplicasLeave.* Example: broker 2 is cut off, and leader 1 proposes the ISR {1}, although the last fetch of
broker 3 was at the end of the log. The lag follows from the fetches that the leader has processed, and from its own
wall clock, so the rule holds during every fault. A plugin's change may decide otherwise, in `is_lagging` or
`isr_without`.

*IsrNeverEmpty.* Example: the last member of the ISR is fenced, and the ISR becomes {}. Now no broker can be elected
cleanly.

*NoFencedBrokerInIsr.* Example: broker 3 restarts and registers as fenced, but the ISR stays {1, 2, 3} (KAFKA-18106).
A controlled shutdown that fills a batch goes on in the next one, and is checked there.

*UncleanReplicaExcluded.* Example: leader 1 proposes broker 3 with broker epoch 20, and the proposal is delayed. Broker
3 loses its disk and registers with epoch 31. Then the controller commits the proposal (KIP-903). Or: broker 3 loses
committed records, is not the last member, and is still in the ISR after it has registered again.

*ReplicationQuorumSuperset.* Example: the controller has committed the ISR {1, 2, 3}, but the current leader's maximal
ISR is {1, 2}. It commits records without broker 3, which can be elected.

*IsrComparedAndSet.* Example: the controller removes broker 3 from the ISR and starts epoch 5. A proposal from epoch 4
then overwrites that state, because the znode's version was not compared.

*NoFencedBrokerInIsr*, *UncleanReplicaExcluded.* This is not checked while ZooKeeper owns the metadata. There, a broker
leaves its ISRs some time after its registration is gone, and the broker epochs of ISR members are not checked.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Offsets
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import (
    INTACT_RECORDS,
    MECHANISM,
    MESSAGES_AND_FILES,
    WITH_QUORUM,
    WITH_ZOOKEEPER,
    ZK,
    Layer,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.change_decisions import REMOVE_FOLLOWER, public_instead
from fencepost.checkers.state.metadata_view import PartitionChange, identity, max_batch_records
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

ONE_LEADER = Rule(
    "AtMostOneLeaderPerLeaderEpoch",
    "At most one broker leads a partition in a leader epoch.",
    "KIP-101",
    assumes=INTACT_RECORDS,
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
    evidence=MESSAGES_AND_FILES,
)
LEADER_IN_ISR = Rule(
    "LeaderInIsr",
    "The leader of a partition is in the controller's committed ISR.",
    "TLA+",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
IN_SYNC = Rule(
    "OnlyInSyncReplicasJoin",
    "A leader proposes a replica for the ISR only if that replica has reached the high watermark and the start of the"
    " leader's epoch.",
    "KAFKA-7128",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
LAGGING = Rule(
    "OnlyLaggingReplicasLeave",
    "A leader proposes to remove a member from the ISR only if that has not caught up for `replica.lag.time.max.ms`.",
    "manual",
    assumes=(),
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)
NEVER_EMPTY = Rule(
    "IsrNeverEmpty",
    "An ISR keeps its last member, unless eligible leader replicas are on.",
    "KIP-966",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
FENCED = Rule(
    "NoFencedBrokerInIsr",
    "A broker that is fenced, unregistered or shutting down is in no ISR, except as its last member when eligible "
    "leader replicas are off.",
    "KIP-841",
    modes=WITH_QUORUM,
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
UNCLEAN = Rule(
    "UncleanReplicaExcluded",
    "A replica that lost committed records rejoins the ISR only after it has fetched them again, under its new broker"
    " epoch.",
    "KIP-903",
    modes=WITH_QUORUM,
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
SUPERSET = Rule(
    "ReplicationQuorumSuperset",
    "The current leader waits for every member of the controller's committed ISR before it commits a record.",
    "KIP-497",
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)
COMPARED = Rule(
    "IsrComparedAndSet",
    "A leader's ISR change takes effect only on the partition state that the leader based it on.",
    "KIP-497",
    modes=WITH_ZOOKEEPER,
    assumes=INTACT_RECORDS,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.EPOCH_FENCING,),
    evidence=MESSAGES_AND_FILES,
)


class IsrMembership(BaseChecker):
    """Checks a partition's leader and ISR members at each ISR change.

    A broker's change rechecks only the partitions that have it in their ISR.
    """

    name = "isr-membership"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (ONE_LEADER, LEADER_IN_ISR, IN_SYNC, LAGGING, NEVER_EMPTY, FENCED, UNCLEAN, SUPERSET, COMPARED)
    due = MappingProxyType({ONE_LEADER: ev.LeaderStart})
    is_local = True
    needs = frozenset({"metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        if header.mode == ZK:
            self.notes.append(f"{FENCED.name} and {UNCLEAN.name} were not checked: they apply only to KRaft mode")
        self._leaders: dict[tuple[str, int], ev.LeaderStart] = {}
        #: (partition, leader epoch, partition epoch before the change) -> the proposals
        self._proposals: dict[tuple[str, int, int], list[ev.IsrProposed]] = {}
        self._max_batch_records = max_batch_records(header)
        #: broker -> the controller epoch in which its controlled shutdown may go on in the next batch
        self._leaving: dict[int, int] = {}

    @property
    def _with_zookeeper(self) -> bool:
        """Whether a ZooKeeper-mode controller currently manages the ISRs."""
        return self.state.ledger.bounced_brokers is not None

    @handles()
    def _on_isr(self, event: ev.LeaderStart | ev.IsrEvent) -> None:
        partition = self.state.ledger.of(event)
        if isinstance(event, ev.LeaderStart):
            self._one_leader(partition, event)
        elif isinstance(event, ev.IsrProposed):
            key = (partition.name, event.leader_epoch, event.partition_epoch)
            earlier = self._proposals.setdefault(key, [])
            if not self._is_void_copy(partition, event, earlier):
                self._in_sync(partition, event)
            earlier.append(event)
            self._check_removals(event)
        self._check_superset(partition, event)

    # --- leaders --------------------------------------------------------------------------------------------------

    def _one_leader(self, partition: PartitionLedger, event: ev.LeaderStart) -> None:
        epoch = event.leader_epoch
        first = self._leaders.setdefault((partition.name, epoch), event)
        self.compared(ONE_LEADER)
        if first.node != event.node:
            self.report(
                ONE_LEADER,
                f"Broker {event.node} became the leader of {partition.key} in epoch {epoch} at "
                f"{seconds(event.time_us)}, but broker {first.node} has led in the same epoch since "
                f"{seconds(first.time_us)}",
                event,
                (first.index,),
            )

    def _check_superset(self, partition: PartitionLedger, event: Event) -> None:
        state = self.state.metadata.partitions.get(partition.name)
        if state is None:
            return
        for leader in partition.leaders_in(state.leader_epoch, state.partition_epoch):
            self.compared(SUPERSET)
            uncounted = [node for node in state.isr if node not in leader.maximal]
            if uncounted and self.is_new(SUPERSET, partition.name, leader.node, state.partition_epoch):
                old = exemptions.unrenewed_epoch(self.state, partition.name, leader.event)
                if self.is_exempt(SUPERSET, old, event, partition.key):
                    continue
                self.report(
                    SUPERSET,
                    f"The controller's committed ISR of {partition.key} is {list(state.isr)} (partition "
                    f"epoch {state.partition_epoch}). But at {seconds(event.time_us)}, broker {leader.node}, the "
                    f"leader in epoch {leader.epoch}, waits only for {list(leader.maximal)}. It can commit records "
                    f"without {uncounted}",
                    event,
                    (leader.event,),
                    leader.node,
                    partition.key,
                )

    def _is_void_copy(self, partition: PartitionLedger, event: ev.IsrProposed, earlier: list[ev.IsrProposed]) -> bool:
        """Whether a leader resends a proposal that was checked, and that a newer committed state has made void."""
        state = self.state.metadata.partitions.get(partition.name)
        is_void = state is not None and state.partition_epoch > event.partition_epoch
        return is_void and any(
            (proposal.isr, proposal.broker_epochs) == (event.isr, event.broker_epochs) for proposal in earlier
        )

    def _in_sync(self, partition: PartitionLedger, event: ev.IsrProposed) -> None:
        """Check that the replicas that a leader proposes have caught up.

        The leader cannot know what they have lost in a disk fault, or truncated for a newer leader, since their fetch.
        """
        leader = partition.leaders.get(event.node)
        epoch = event.leader_epoch
        if leader is None or leader.epoch != epoch:
            return
        if partition.newest is not None and partition.newest.epoch > epoch:
            return
        began = next(
            (
                len(start.entries)
                for start in reversed(partition.starts)
                if start.epoch == epoch and start.node == leader.node
            ),
            0,
        )
        required = max(leader.high_watermark, began)
        for node in event.isr:
            self.compared(IN_SYNC)
            log = partition.replica(node)
            reached = max([log.end, *(fault.end for fault in log.outstanding)])
            if node in leader.isr or node == leader.node or reached >= required or log.deleted:
                continue
            if self.is_exempt(IN_SYNC, exemptions.forked_log(partition, reached), event, partition.key):
                continue
            if self.is_new(IN_SYNC, partition.name, node, event.index):
                self.report(
                    IN_SYNC,
                    f"Broker {leader.node}, the leader of {partition.key} in epoch {epoch}, proposed replica "
                    f"{node} for the ISR at {seconds(event.time_us)}, but that replica's log ends at offset {log.end}. "
                    f"The leader's high watermark is {leader.high_watermark}, and its epoch started at offset {began}",
                    event,
                    (leader.event,),
                    leader.node,
                    partition.key,
                    offsets=Offsets(reached, required - 1),
                    details=Details(nodes=(node,)),
                )

    def _check_removals(self, event: ev.IsrProposed) -> None:
        if event.removed:
            self.compared(LAGGING, len(event.removed))
        for member, behind_us in self.state.ledger.preconditions.removed_in_sync(event).items():
            state = f"had caught up {seconds(behind_us)} before" if behind_us else "was not behind"
            self.report(
                LAGGING,
                f"Broker {event.node}, the leader of {event.key} in epoch {event.leader_epoch}, proposed to remove "
                f"broker {member} from the ISR at {seconds(event.time_us)}, but that replica {state}. "
                f"replica.lag.time.max.ms allows {seconds(event.max_lag_us)}"
                f"{public_instead(self.header, REMOVE_FOLLOWER)}",
                event,
                details=Details(nodes=(member,)),
            )

    # --- the controller's committed ISR ---------------------------------------------------------------------------

    @handles()
    def _metadata(self, event: ev.MetadataApplied) -> None:
        changes = self.state.metadata.changes
        if changes is None:
            return
        names = dict.fromkeys(change.partition for change in changes.partitions)
        brokers = dict.fromkeys(change.broker for change in changes.brokers)
        brokers.update({broker: None for broker, epoch in self._leaving.items() if epoch == event.leader_epoch})
        is_full = len(event.records) >= self._max_batch_records
        self._leaving = {broker: event.leader_epoch for broker in brokers if is_full and self._is_shutting_down(broker)}
        for broker in brokers:
            names.update(dict.fromkeys(self.state.metadata.in_isr_of(broker)))
        for name in names:
            self._leader_in_isr(name, event)
            partition = self.state.ledger.partitions.get(name)
            if not self._with_zookeeper:
                self._check_none_fenced(name, event)
            if partition is not None:
                if not self._with_zookeeper:
                    self._unclean_members(partition, event)
                self._check_superset(partition, event)
        for change in changes.partitions:
            self._check_not_empty(change, event)
            if self._with_zookeeper:
                self._check_compare_and_set(change, event)
            else:
                self._stale_proposal(change, event)

    def _check_compare_and_set(self, change: PartitionChange, event: Event) -> None:
        """Check an ISR change without a new leader epoch. It comes from a leader, so a proposal must match it."""
        before, after = change.before, change.after
        if before is None or after is None or after.leader_epoch != before.leader_epoch or after.isr == before.isr:
            return
        self.compared(COMPARED)
        proposals = self._proposals.get((change.partition, before.leader_epoch, before.partition_epoch), ())
        if any(sorted(proposal.isr) == sorted(after.isr) for proposal in proposals):
            return
        key = key_of(change.partition)
        message = (
            f"The ISR of {key} changed from {list(before.isr)} to {list(after.isr)} at "
            f"{seconds(event.time_us)}, but no leader had proposed that change for leader epoch "
            f"{after.leader_epoch} and partition epoch {before.partition_epoch}"
        )
        earlier = self.state.timeline.earlier(event.index, ev.IsrProposed, key=key)
        of_topic = (proposal for proposal in earlier if identity(key, proposal.topic_id) == change.partition)
        stale = next((proposal for proposal in of_topic if sorted(proposal.isr) == sorted(after.isr)), None)
        if stale is not None:
            message += (
                f". Broker {stale.node} had proposed it for leader epoch {stale.leader_epoch} "
                f"and partition epoch {stale.partition_epoch}"
            )
        self.report(COMPARED, message, event, () if stale is None else (stale.index,), key=key)

    def _leader_in_isr(self, name: str, event: Event) -> None:
        self.compared(LEADER_IN_ISR)
        state = self.state.metadata.partitions.get(name)
        if state is None or state.leader < 0 or state.leader in state.isr:
            return
        if self.is_new(LEADER_IN_ISR, name, state.leader, state.partition_epoch):
            key = key_of(name)
            self.report(
                LEADER_IN_ISR,
                f"Broker {state.leader} is the leader of {key} in epoch {state.leader_epoch}, but the "
                f"controller's committed ISR is {list(state.isr)} (partition epoch {state.partition_epoch}, at "
                f"{seconds(event.time_us)})",
                event,
                node=state.leader,
                key=key,
            )

    def _check_not_empty(self, change: PartitionChange, event: Event) -> None:
        before, after = change.before, change.after
        key = key_of(change.partition)
        self.compared(NEVER_EMPTY)
        if after is None or after.isr or (before is not None and not before.isr):
            return
        if not self.state.metadata.is_on(topic_of(key), "eligible.leader.replicas.enable"):
            was = "" if before is None else f". It was {list(before.isr)} before"
            self.report(
                NEVER_EMPTY,
                f"The controller's committed ISR of {key} became empty at {seconds(event.time_us)} "
                f"(leader epoch {after.leader_epoch}, partition epoch {after.partition_epoch}){was}",
                event,
                key=key,
            )

    def _is_shutting_down(self, node: int) -> bool:
        broker = self.state.metadata.brokers.get(node)
        return broker is not None and not broker.eligible and not broker.fenced

    def _check_none_fenced(self, name: str, event: ev.MetadataApplied) -> None:
        view = self.state.metadata
        state = view.partitions.get(name)
        topic = topic_of(name)
        kept = 0 if view.is_on(topic, "eligible.leader.replicas.enable") else 1
        if state is None or len(state.isr) <= kept:
            return
        self.compared(FENCED)
        for node in state.isr:
            broker = view.brokers.get(node)
            if not view.was_registered(node) or (broker is not None and broker.eligible) or node in self._leaving:
                continue
            epoch = -1 if broker is None else broker.broker_epoch
            restored = exemptions.restored_replica(name, event)
            if self.is_new(FENCED, name, node, epoch) and not self.is_exempt(FENCED, restored, event, node):
                if broker is None:
                    why = "is not registered"
                elif broker.fenced:
                    why = "is fenced"
                else:
                    why = "is shutting down"
                key = key_of(name)
                self.report(
                    FENCED,
                    f"Broker {node} {why} (broker epoch {epoch}), but the controller's committed ISR of {key} "
                    f"is {list(state.isr)} (partition epoch {state.partition_epoch}, at {seconds(event.time_us)})",
                    event,
                    node=node,
                    key=key,
                )

    def _unclean_members(self, partition: PartitionLedger, event: Event) -> None:
        """Report ISR members that lost committed records and registered again, except the last replica standing."""
        state = self.state.metadata.partitions.get(partition.name)
        if state is None or self.state.ledger.is_unsettled(partition):
            return
        self.compared(UNCLEAN)
        for node in state.isr:
            log = partition.replica(node)
            for fault in log.outstanding:
                # The controller learns of the fault only when the broker registers again. A replica is also exempt if a
                # leader proposed it because of a fetch from before the fault.
                returned = fault.isr_at_registration is not None or not fault.was_in_isr
                if not returned or fault.was_last_replica or fault.exempt_in_committed_isr:
                    continue
                lost = [entry for entry in fault.still_lost if partition.is_committed(entry) and not log.holds(entry)]
                lost = [entry for entry in lost if partition.fork_behind(entry, log.entries) is None]
                if lost and self.is_new(UNCLEAN, partition.name, node, fault.event):
                    self.report(
                        UNCLEAN,
                        f"Broker {node} lost {lost[0]} of {partition.key} in the disk fault at "
                        f"{seconds(fault.time_us)} and has not fetched it again. But the controller's committed ISR is "
                        f"{list(state.isr)} at {seconds(event.time_us)}",
                        event,
                        (fault.event,),
                        node,
                        partition.key,
                    )

    def _stale_proposal(self, change: PartitionChange, event: Event) -> None:
        """Check that each new ISR member was proposed with its current broker epoch."""
        before, after = change.before, change.after
        if before is None or after is None or after.leader_epoch != before.leader_epoch:
            return
        added = [node for node in after.isr if node not in before.isr]
        proposals = self._proposals.get((change.partition, before.leader_epoch, before.partition_epoch), ())
        for node in added:
            broker = self.state.metadata.brokers.get(node)
            proposed = [(_proposed_epoch(proposal, node), proposal) for proposal in proposals]
            proposed = [(epoch, proposal) for epoch, proposal in proposed if epoch is not None and epoch >= 0]
            if broker is None or not proposed or broker.offset > change.offset:
                continue
            if all(epoch is not None and epoch < broker.broker_epoch for epoch, proposal in proposed):
                epoch, proposal = proposed[-1]
                key = key_of(change.partition)
                self.report(
                    UNCLEAN,
                    f"The controller committed the ISR {list(after.isr)} for {key} at "
                    f"{seconds(event.time_us)} from a stale proposal. Broker {proposal.node} had proposed broker "
                    f"{node} with broker epoch {epoch} at {seconds(proposal.time_us)}, but broker {node} has since "
                    f"registered again with broker epoch {broker.broker_epoch}",
                    event,
                    (proposal.index,),
                    node,
                    key,
                )


def _proposed_epoch(proposal: ev.IsrProposed, node: int) -> int | None:
    """Return the node's broker epoch in a proposal."""
    return dict(zip(proposal.isr, proposal.broker_epochs or (), strict=False)).get(node)
