"""Computes a change of one partition's ISR, leader and replicas (PartitionChangeBuilder, KIP-455, KIP-704, KIP-966).

Set the targets, then call `build`. The steps are in Kafka's order: complete a reassignment whose new replicas are in
the ISR, compute the eligible leader replicas (ELR), elect a leader, and raise the leader epoch if a replica is removed.
Without ELR the ISR never becomes empty: the last member stays, and the partition has no leader.

During a migration every ISR shrink raises the leader epoch, because ZooKeeper-mode brokers accept only a state with a
newer one (KAFKA-15109). Before metadata.version 3.6, which is not modelled, every shrink did.
"""

from fencepost.model.controller.result import ControllerFault
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.metadata.leader_election import Election, LeaderElection
from fencepost.model.metadata.records import NO_LEADER, NO_LEADER_CHANGE, PartitionChangeRecord

PREFERRED = "preferred"
ONLINE = "online"
UNCLEAN = "unclean"

RECOVERED = "RECOVERED"
RECOVERING = "RECOVERING"


class PartitionChangeBuilder:
    """The target state of one partition; it starts as the current state.

    key: the id of the topic, and the index of the partition.
    acceptable: the brokers that may lead; used only for membership tests.
    min_isr: the effective min.insync.replicas, for eligible leader replicas.
    election: PREFERRED, ONLINE or UNCLEAN.
    is_migrating: some brokers may still be in ZooKeeper mode.
    """

    is_migrating = False

    def __init__(
        self,
        leaders: LeaderElection,
        topic: str,
        key: tuple[str, int],
        partition: PartitionRegistration,
        acceptable: frozenset[int],
        min_isr: int,
        elr_enabled: bool,
        election: str = ONLINE,
    ) -> None:
        self._leaders = leaders
        self._topic = topic
        self._topic_id, self._index = key
        self._partition = partition
        self._acceptable = acceptable
        self._min_isr = min_isr
        self._elr_enabled = elr_enabled
        self.election = election
        self.target_isr = partition.isr
        self.target_replicas = partition.replicas
        self.target_adding = partition.adding_replicas
        self.target_removing = partition.removing_replicas
        self.target_recovery_state = partition.leader_recovery_state
        self.unclean_shutdown_replicas: tuple[int, ...] = ()
        self._target_elr = partition.eligible_leader_replicas

    def build(self) -> PartitionChangeRecord | None:
        """Return the record that changes the partition to the target state, or None if nothing changes."""
        before = self._partition
        self._complete_reassignment()
        self._update_eligible_leaders()
        leader, isr, recovery_state = self._elect()
        unclean = isr is not None
        if leader not in (NO_LEADER, NO_LEADER_CHANGE):
            self.complete_after_election(isr or self.target_isr)
        if leader == NO_LEADER_CHANGE and self._removal_raises_epoch():
            leader = before.leader
        elr = self._target_elr if self._elr_enabled and not unclean else ()
        if isr is None and self.target_isr != before.isr and (self.target_isr or self._elr_enabled):
            isr = self.target_isr
        if leader == NO_LEADER_CHANGE and isr is not None and self.must_raise_epoch_for_shrink(isr):
            leader = before.leader
        if self.target_recovery_state != before.leader_recovery_state:
            recovery_state = self.target_recovery_state
        record = PartitionChangeRecord(
            self._topic_id,
            self._index,
            isr,
            leader,
            _changed(self.target_replicas, before.replicas),
            _changed(self.target_adding, before.adding_replicas),
            _changed(self.target_removing, before.removing_replicas),
            recovery_state,
            _changed(elr, before.eligible_leader_replicas),
            self.last_known_leader(leader, isr) if self._elr_enabled else None,
        )
        return None if _is_no_op(record) else record

    def _removal_raises_epoch(self) -> bool:
        removed = tuple(replica for replica in self._partition.replicas if replica not in self.target_replicas)
        return bool(removed) and self._leaders.must_raise_epoch(f"{self._topic}-{self._index}", removed)

    def must_raise_epoch_for_shrink(self, isr: tuple[int, ...]) -> bool:
        """Return whether a replica leaves the ISR during a migration."""
        return self.is_migrating and not contains_all(isr, self._partition.isr)

    # --- reassignment ---------------------------------------------------------------------------------------------

    def _complete_reassignment(self) -> None:
        """Drop the replicas being removed, once the awaited replicas are in the ISR."""
        if not self.target_adding and not self.target_removing:
            return
        isr = tuple(replica for replica in self.target_isr if replica not in self.target_removing)
        replicas = tuple(replica for replica in self.target_replicas if replica not in self.target_removing)
        if isr and contains_all(isr, self.awaited_replicas(replicas)):
            self.target_isr, self.target_replicas = isr, replicas
            self.target_adding = self.target_removing = ()

    def complete_after_election(self, isr: tuple[int, ...]) -> None:
        """End a reassignment that only awaited the new leader. Kafka lacks this (REASSIGNMENT-AFTER-ELECTION)."""
        replicas, self.target_isr = self.target_replicas, isr
        self._complete_reassignment()
        if self.target_replicas != replicas:
            self._update_eligible_leaders()

    def awaited_replicas(self, replicas: tuple[int, ...]) -> tuple[int, ...]:
        """Return the target replicas that must be in the ISR before a reassignment ends (KAFKA-19975).

        These are the new ones. If the replication factor falls, they are all, so that the ISR does not shrink with it.
        Kafka also waits for a new replica that a changed reassignment removes again (REASSIGNMENT-STUCK).
        """
        if len(self.target_adding) < len(self.target_removing):
            return replicas
        return tuple(replica for replica in self.target_adding if replica in replicas)

    # --- election -------------------------------------------------------------------------------------------------

    def _elect(self) -> tuple[int, tuple[int, ...] | None, str | None]:
        """(leader or NO_LEADER_CHANGE, the ISR if the election dictates it, leader recovery state or None)."""
        before = self._partition
        leader, unclean = self._elect_preferred() if self.election == PREFERRED else self._elect_any()
        if leader != before.leader or leader == NO_LEADER:
            leader, unclean = self._choose(leader, unclean)
        if leader == before.leader:
            return NO_LEADER_CHANGE, None, None
        if unclean:
            return leader, (leader,), None if before.leader_recovery_state == RECOVERING else RECOVERING
        if leader in self._target_elr:
            self.target_isr = (leader,)
            self._target_elr = tuple(replica for replica in self._target_elr if replica != leader)
        return leader, None, None

    def _choose(self, first: int, is_unclean: bool) -> tuple[int, bool]:
        """Return the new leader and whether its election is unclean. A plugin may decide, through `LeaderElection`.

        first, is_unclean: the same by Kafka's rules.
        """
        current, replicas = self._partition.leader, self.target_replicas
        live = tuple(replica for replica in replicas if replica in self._acceptable)
        others = [] if self.election == PREFERRED else list(filter(self._is_valid_new_leader, live))
        candidates = () if first == NO_LEADER else tuple(dict.fromkeys((first, *others)))
        name = f"{self._topic}-{self._index}"
        leader = self._leaders.elect(
            Election(name, current, replicas, self.target_isr, live, candidates, self._target_elr)
        )
        if leader is None:
            return current if self._is_valid_new_leader(current) else NO_LEADER, False
        if leader == first:
            return first, is_unclean
        return leader, leader not in (*self.target_isr, *self._target_elr)

    def _elect_preferred(self) -> tuple[int, bool]:
        candidates = (self.target_replicas[0], self._partition.leader, *self.target_replicas[1:])
        return self._first_clean(candidates) or self._last_known() or (NO_LEADER, False)

    def _elect_any(self) -> tuple[int, bool]:
        elected = self._first_clean((self._partition.leader, *self.target_replicas)) or self._last_known()
        if elected is None and self.election == UNCLEAN:
            for replica in self.target_replicas:
                if replica in self._acceptable:
                    return replica, True
        return elected or (NO_LEADER, False)

    def _first_clean(self, candidates: tuple[int, ...]) -> tuple[int, bool] | None:
        for replica in candidates:
            if self._is_valid_new_leader(replica):
                self._check_assigned(replica)
                return replica, False
        return None

    def _check_assigned(self, replica: int) -> None:
        """Raise ControllerFault if a live candidate is no replica yet. Kafka asks for its log directory."""
        if replica in self._acceptable and replica not in self._partition.replicas:
            raise ControllerFault(f"broker {replica} has no replica of {self._topic}-{self._index}")

    def _is_valid_new_leader(self, replica: int) -> bool:
        eligible = replica in self.target_isr or (not self.target_isr and replica in self._target_elr)
        return eligible and replica in self._acceptable

    def _last_known(self) -> tuple[int, bool] | None:
        """Elect the last known leader uncleanly if both ISR and ELR are empty (KIP-966, balanced mode)."""
        if not self._elr_enabled or self.target_isr or self._target_elr or len(self._partition.last_known_elr) != 1:
            return None
        leader = self._partition.last_known_elr[0]
        if not self.stays_replica(leader):
            return None
        self._check_assigned(leader)
        return (leader, True) if self.may_lead_again(leader) else None

    def may_lead_again(self, replica: int) -> bool:
        """Return whether the last known leader can be elected: it is registered, unfenced and not shutting down."""
        return replica in self._acceptable

    # --- eligible leader replicas -----------------------------------------------------------------------------------

    def _update_eligible_leaders(self) -> None:
        """Update the ELR: below min ISR, replicas that leave the ISR cleanly join it; else it is empty (KIP-966)."""
        if not self._elr_enabled:
            return
        if len(self.target_isr) >= self._min_isr:
            self._target_elr = ()
            return
        candidates = dict.fromkeys((*self._target_elr, *self._partition.isr))
        self._target_elr = tuple(
            replica
            for replica in candidates
            if replica not in self.target_isr
            and replica not in self.unclean_shutdown_replicas
            and self.stays_replica(replica)
        )

    def stays_replica(self, replica: int) -> bool:
        """Return whether the broker is a replica after this change. Kafka lacks this check (ELR-REMOVED-REPLICA)."""
        return replica in self.target_replicas

    def last_known_leader(self, leader: int, isr: tuple[int, ...] | None) -> tuple[int, ...] | None:
        """Return the new LastKnownElr, or None if it is unchanged.

        It is set when the partition loses its leader, and cleared when it has one again.
        leader, isr: as in the change record.
        """
        before = self._partition
        if leader == NO_LEADER and not before.last_known_elr:
            return (before.leader,)
        return () if leader >= 0 and before.last_known_elr else None


def contains_all(replicas: tuple[int, ...], wanted: tuple[int, ...]) -> bool:
    return all(replica in replicas for replica in wanted)


def _changed(target: tuple[int, ...], before: tuple[int, ...]) -> tuple[int, ...] | None:
    return None if target == before else target


def _is_no_op(record: PartitionChangeRecord) -> bool:
    return record == PartitionChangeRecord(record.topic_id, record.partition)
