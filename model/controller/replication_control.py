"""Leaders and ISRs (ReplicationControlManager): effects of fencing, AlterPartition, elections, reassignment.

AlterPartition is checked in Kafka's order: broker epoch, topic and partition, epochs newer than the controller's,
leader epoch, sender, partition epoch, the ISR itself, leader recovery, eligibility of the members. It is not
idempotent: a retry after a lost response gets INVALID_UPDATE_VERSION. A change that completes a reassignment may
replace the sender as leader. The record is then written, and the sender gets NEW_LEADER_ELECTED.

Not modelled: the limit of 1,000 elections in one periodic round.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.controller.configuration_control import ConfigurationControl
from fencepost.model.controller.eligible_index import EligibleIndex, PartitionKey
from fencepost.model.controller.partition_change import (
    ONLINE,
    PREFERRED,
    RECOVERED,
    RECOVERING,
    UNCLEAN,
    PartitionChangeBuilder,
)
from fencepost.model.controller.result import ApiError, ControllerFault, Result, refused
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MIGRATION_STATE, BrokerRegistration, MetadataImage, PartitionRegistration
from fencepost.model.metadata.leader_election import LeaderElection
from fencepost.model.metadata.records import MIGRATION, NO_LEADER, NO_LEADER_CHANGE, OfflineReplicasRecord
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import (
    AdminResponse,
    AlterPartitionRequest,
    AlterPartitionResponse,
    BrokerHeartbeatRequest,
)

NO_BROKER = -1


class ReplicationControl(Component):
    """Reads the optimistic image. Every method returns records or a `Result`, and changes nothing."""

    def __init__(
        self, node: Node, image: MetadataImage, configuration: ConfigurationControl, composer: Composer
    ) -> None:
        self._node = node
        self._leaders = composer(LeaderElection)(node)
        self._image = image
        self._configuration = configuration
        self._composer = composer
        self.eligible = composer(EligibleIndex)()

    # --- finding partitions -----------------------------------------------------------------------------------------

    def partitions_with_isr_member(self, broker_id: int) -> list[PartitionKey]:
        """Partitions whose ISR holds the broker, in a stable order."""
        return sorted(key for key, partition in self._image.partitions.items() if broker_id in partition.isr)

    def partitions_with_eligible_leader(self, broker_id: int) -> list[PartitionKey]:
        """Partitions in which the broker is eligible, in a stable order. Raises ControllerFault for a deleted one."""
        keys = self.eligible.partitions_of(broker_id)
        if any(key not in self._image.partitions for key in keys):
            raise ControllerFault(f"broker {broker_id} is indexed as an eligible leader replica of a deleted topic")
        return keys

    def partitions_without_leader(self) -> list[PartitionKey]:
        """Partitions without a leader, in a stable order."""
        return sorted(key for key, partition in self._image.partitions.items() if partition.leader == NO_LEADER)

    def has_leaderships(self, broker_id: int) -> bool:
        """Return whether the broker leads any partition. Kafka looks only at those whose ISR has it."""
        return any(
            partition.leader == broker_id and broker_id in partition.isr
            for partition in self._image.partitions.values()
        )

    # --- partition changes caused by a broker's state ---------------------------------------------------------------

    def changes_for_lost_broker(self, broker_id: int) -> list[Any]:
        """Remove a broker from every ISR, because it is fenced, shuts down or has a new incarnation.

        Without eligible leader replicas, the last member stays in the ISR and the partition has no leader.
        """
        keys = self.partitions_with_isr_member(broker_id)
        return self._leader_and_isr_updates(keys, remove=broker_id)

    def changes_for_unknown_broker(self, broker_id: int) -> list[Any]:
        """Look again at the leaderless partitions whose last ISR member registers after it was unregistered.

        It is in other ISRs only if the cluster starts with its topics, and then stays in those.
        """
        keys = [key for key in self.partitions_without_leader() if broker_id in self._image.partitions[key].isr]
        return self._leader_and_isr_updates(keys, remove=broker_id)

    def changes_for_unclean_shutdown(self, broker_id: int) -> list[Any]:
        """With eligible leader replicas: a broker that did not shut down cleanly leaves every ISR and ELR (KIP-966)."""
        keys = sorted(self.partitions_with_isr_member(broker_id) + self.partitions_with_eligible_leader(broker_id))
        return self._leader_and_isr_updates(keys, unclean=broker_id)

    def changes_for_unregistered_broker(self, broker_id: int) -> list[Any]:
        """Remove a broker from every ISR. It stays eligible, but those partitions are looked at again."""
        keys = self.partitions_with_eligible_leader(broker_id)
        return self.changes_for_lost_broker(broker_id) + self._leader_and_isr_updates(keys, remove=broker_id)

    def changes_for_offline_replicas(self, request: BrokerHeartbeatRequest) -> list[Any]:
        """Remove the newly reported replicas of failed log directories from their ISRs (handleDirectoriesOffline)."""
        broker_id = request.broker_id
        known = self._image.offline_replicas.get(broker_id, ())
        new = [key for key in request.offline_replicas if key not in known]
        if not new:
            return []
        partitions = self._image.partitions
        keys = sorted(key for key in new if key in partitions and broker_id in partitions[key].replicas)
        return [*self._leader_and_isr_updates(keys, remove=broker_id), OfflineReplicasRecord(broker_id, (*known, *new))]

    def changes_for_unfenced_broker(self, broker_id: int) -> list[Any]:
        """Elect a broker that is about to be unfenced in the partitions that have no leader."""
        return self._leader_and_isr_updates(self.partitions_without_leader(), add=broker_id)

    def _leader_and_isr_updates(
        self,
        keys: list[PartitionKey],
        remove: int = NO_BROKER,
        add: int = NO_BROKER,
        unclean: int = NO_BROKER,
    ) -> list[Any]:
        """Return the change records. Broker `add` counts as active although it is still fenced in the image; brokers
        `remove` and `unclean` count as inactive.
        """
        acceptable = (self._active_brokers() - {remove, unclean}) | ({add} if add != NO_BROKER else frozenset())
        records = []
        for key in keys:
            builder = self._builder(key, acceptable)
            builder.target_isr = tuple(replica for replica in builder.target_isr if replica not in (remove, unclean))
            if unclean != NO_BROKER:
                builder.unclean_shutdown_replicas = (unclean,)
            record = builder.build()
            if record is not None:
                records.append(record)
        return records

    # --- AlterPartition -----------------------------------------------------------------------------------------------

    def alter_partition(self, request: AlterPartitionRequest) -> Result:
        """Handle AlterPartition. Raises ApiError for a stale broker epoch; see the module for the order of checks."""
        if self.is_stale_broker_epoch(request.broker_id, request.broker_epoch):
            raise ApiError(errors.STALE_BROKER_EPOCH)
        key = (request.topic_id, request.partition)
        error = self._alter_partition_error(request)
        if error is not None:
            return Result(response=AlterPartitionResponse(error))
        partition = self._image.partitions[key]
        builder = self._builder(key, self._active_brokers())
        builder.target_isr = tuple(broker_id for broker_id, _ in request.new_isr)
        builder.target_recovery_state = request.leader_recovery_state
        record = builder.build()
        points = ("controller.alter-partition",)
        if record is None:
            return Result([], _current(partition), points)
        after = partition.merge(record)
        if record.leader not in (NO_LEADER_CHANGE, request.broker_id):
            return Result([record], AlterPartitionResponse(errors.NEW_LEADER_ELECTED), points)
        return Result([record], _current(after), points)

    def _alter_partition_error(self, request: AlterPartitionRequest) -> str | None:
        if request.topic_id not in self._image.topic_names:
            return errors.UNKNOWN_TOPIC_ID
        partition = self._image.partitions.get((request.topic_id, request.partition))
        if partition is None:
            return errors.UNKNOWN_TOPIC_OR_PARTITION
        error = self.error_for_epochs_ahead(request, partition)
        if error is not None:
            return error
        if self.is_stale_leader_epoch(request, partition):
            return errors.FENCED_LEADER_EPOCH
        if request.broker_id != partition.leader:
            return errors.INVALID_REQUEST
        if self.is_stale_partition_epoch(request, partition):
            return errors.INVALID_UPDATE_VERSION
        if not self.is_valid_isr(request, partition) or not self.is_valid_recovery_state(request, partition):
            return errors.INVALID_REQUEST
        if any(self.is_ineligible_member(broker_id, epoch) for broker_id, epoch in request.new_isr):
            return errors.INELIGIBLE_REPLICA
        return None

    @fencing_check
    def is_stale_broker_epoch(self, broker_id: int, broker_epoch: int) -> bool:
        """Return whether the sender is unregistered or registered with another epoch (KIP-380, KIP-631)."""
        registration = self._image.brokers.get(broker_id)
        return registration is None or registration.broker_epoch != broker_epoch

    @fencing_check
    def error_for_epochs_ahead(self, request: AlterPartitionRequest, partition: PartitionRegistration) -> str | None:
        """Return NOT_CONTROLLER if the leader has newer epochs: this controller is probably deposed (KAFKA-14154)."""
        ahead = request.leader_epoch > partition.leader_epoch or request.partition_epoch > partition.partition_epoch
        return errors.NOT_CONTROLLER if ahead else None

    @fencing_check
    def is_stale_leader_epoch(self, request: AlterPartitionRequest, partition: PartitionRegistration) -> bool:
        """Return whether the request comes from a leader that has been replaced."""
        return request.leader_epoch < partition.leader_epoch

    @fencing_check
    def is_stale_partition_epoch(self, request: AlterPartitionRequest, partition: PartitionRegistration) -> bool:
        """Return whether the request is based on an older state of the partition (compare-and-set)."""
        return request.partition_epoch < partition.partition_epoch

    def is_valid_isr(self, request: AlterPartitionRequest, partition: PartitionRegistration) -> bool:
        """Return whether the new ISR has only replicas, has no duplicates and includes the leader."""
        isr = [broker_id for broker_id, _ in request.new_isr]
        return len(isr) == len(set(isr)) and set(isr) <= set(partition.replicas) and partition.leader in isr

    def is_valid_recovery_state(self, request: AlterPartitionRequest, partition: PartitionRegistration) -> bool:
        """Check that a recovering leader is alone in the ISR, and was not already recovered (KIP-704)."""
        if request.leader_recovery_state != RECOVERING:
            return True
        return len(request.new_isr) == 1 and partition.leader_recovery_state != RECOVERED

    def is_ineligible_member(self, broker_id: int, broker_epoch: int) -> bool:
        """Return whether the broker must not be in an ISR. This applies to the leader too."""
        registration = self._image.brokers.get(broker_id)
        return (
            registration is None
            or self.is_fenced_or_shutting_down(registration)
            or self.is_other_incarnation(broker_epoch, registration)
        )

    @fencing_check
    def is_fenced_or_shutting_down(self, registration: BrokerRegistration) -> bool:
        """Return whether the broker is inactive (KIP-841)."""
        return not registration.active

    @fencing_check
    def is_other_incarnation(self, broker_epoch: int, registration: BrokerRegistration) -> bool:
        """Return whether the leader saw another incarnation than the registered one; -1 is not checked (KIP-903)."""
        return broker_epoch not in (-1, registration.broker_epoch)

    # --- elections ------------------------------------------------------------------------------------------------

    def elect_leader(self, arguments: dict[str, Any]) -> Result:
        """Handle elect-leader (KIP-460). Refuses an election that is not needed or not possible."""
        key = self._find(arguments)
        if key is None:
            return refused(errors.UNKNOWN_TOPIC_OR_PARTITION)
        partition = self._image.partitions[key]
        unclean = arguments["election_type"] == UNCLEAN
        needless = partition.leader != NO_LEADER if unclean else partition.leader == partition.replicas[0]
        if needless:
            return refused(errors.ELECTION_NOT_NEEDED)
        record = self._builder(key, self._active_brokers(), UNCLEAN if unclean else PREFERRED).build()
        if record is None:
            return refused(errors.ELIGIBLE_LEADERS_NOT_AVAILABLE if unclean else errors.PREFERRED_LEADER_NOT_AVAILABLE)
        return Result([record], AdminResponse(None, {"topic_id": key[0], "leader": record.leader}))

    def balance_leaders(self) -> Result:
        """Elect the preferred leaders (periodic task, auto.leader.rebalance.enable)."""
        partitions = self._image.partitions
        keys = sorted(key for key, partition in partitions.items() if partition.leader != partition.replicas[0])
        return Result(self._elect_each(keys, PREFERRED), response=False)

    def elect_unclean_leaders(self) -> Result:
        """Elect leaders uncleanly for leaderless partitions whose configuration allows it (periodic task)."""
        keys = [key for key in self.partitions_without_leader() if self._may_elect_uncleanly(key)]
        return Result(self._elect_each(keys, UNCLEAN), response=False)

    def elect_missing_leaders(self) -> Result:
        """Try again to elect a leader for each partition without one. Only a plugin's change asks for this."""
        return Result(self._elect_each(self.partitions_without_leader(), None))

    def on_elect_again(self, callback: Callable[[], None]) -> None:
        """Set what `LeaderElection.elect_again` calls."""
        self._leaders.on_elect_again = callback

    def _elect_each(self, keys: list[PartitionKey], election: str | None) -> list[Any]:
        acceptable = self._active_brokers()
        built = [self._builder(key, acceptable, election).build() for key in keys]
        return [record for record in built if record is not None]

    # --- reassignment ---------------------------------------------------------------------------------------------

    def reassign(self, arguments: dict[str, Any]) -> Result:
        """Handle reassign (KIP-455). If `replicas` is None, cancel the reassignment in progress."""
        key = self._find(arguments)
        if key is None:
            return refused(errors.UNKNOWN_TOPIC_OR_PARTITION)
        replicas = arguments["replicas"]
        builder = self._builder(key, self._active_brokers())
        if replicas is None:
            error = self._revert_reassignment(key, builder)
        else:
            error = self.assignment_error(tuple(replicas))
            builder.election = ONLINE
            self._retarget(builder, self._image.partitions[key], tuple(replicas))
        if error is not None:
            return refused(error)
        try:
            record = builder.build()
        except ControllerFault:  # Kafka catches it for each partition of this request
            return refused(errors.UNKNOWN_SERVER_ERROR)
        return Result([] if record is None else [record], AdminResponse(None, {"topic_id": key[0]}))

    def _retarget(
        self, builder: PartitionChangeBuilder, partition: PartitionRegistration, wanted: tuple[int, ...]
    ) -> None:
        """Set the targets of a reassignment (changePartitionReassignment, PartitionReassignmentReplicas).

        As in Kafka, if the new reassignment adds no replica, the adding list of the one in progress is kept.
        """
        leaving = tuple(sorted(replica for replica in partition.replicas if replica not in wanted))
        added = tuple(sorted(replica for replica in wanted if replica not in partition.replicas))
        builder.target_replicas = wanted + leaving
        builder.target_adding = added or builder.target_adding
        if self.must_replace_removals(leaving):
            builder.target_removing = leaving

    def must_replace_removals(self, leaving: tuple[int, ...]) -> bool:
        """Return whether these replicas replace those being removed. Kafka keeps the old ones if there are none."""
        return True

    def assignment_error(self, replicas: tuple[int, ...]) -> str | None:
        """Return the error if these brokers cannot be the replicas of a partition, else None."""
        valid = replicas and len(set(replicas)) == len(replicas) and all(r in self._image.brokers for r in replicas)
        return None if valid else errors.INVALID_REPLICA_ASSIGNMENT

    def _revert_reassignment(self, key: PartitionKey, builder: PartitionChangeBuilder) -> str | None:
        """Restore the previous replicas. If none of them is in the ISR, unclean election must be enabled."""
        partition = self._image.partitions[key]
        if not partition.adding_replicas and not partition.removing_replicas:
            return errors.NO_REASSIGNMENT_IN_PROGRESS
        replicas = tuple(replica for replica in partition.replicas if replica not in partition.adding_replicas)
        isr = tuple(replica for replica in partition.isr if replica not in partition.adding_replicas)
        if not isr and not (replicas and self._may_elect_uncleanly(key)):
            return errors.INVALID_REPLICA_ASSIGNMENT
        builder.target_replicas = replicas
        builder.target_isr = isr or replicas[:1]
        builder.target_adding = builder.target_removing = ()
        return None

    # --- shared -----------------------------------------------------------------------------------------------------

    def minimum_isr_changes(self, topic: str | None, minimum: int) -> list[Any]:
        """Return the ELR changes that a new min.insync.replicas causes. Without a topic, it is the cluster's."""
        topics = self._configuration.topics_with_default_minimum() if topic is None else [topic]
        return [record for name in topics for record in self._changes_for_minimum(name, minimum)]

    def effective_minimum(self, key: PartitionKey, minimum: int) -> int:
        """Limit min.insync.replicas by the partition's replicas, as its leader does. Kafka takes partition 0's."""
        return min(minimum, len(self._image.partitions[key].replicas))

    def _changes_for_minimum(self, topic: str, minimum: int) -> list[Any]:
        topic_id = self._image.topics.get(topic, "")
        acceptable, records = self._active_brokers(), []
        for index, partition in enumerate(self._image.topic_partitions(topic_id)):
            effective = self.effective_minimum((topic_id, index), minimum)
            online = self._online(acceptable, (topic_id, index))
            builder = self._composer(PartitionChangeBuilder)(
                self._leaders, topic, (topic_id, index), partition, online, effective, True
            )
            record = builder.build() if partition.eligible_leader_replicas else None
            if record is not None:
                records.append(record)
        return records

    def _builder(
        self,
        key: PartitionKey,
        acceptable: frozenset[int],
        election: str | None = None,
    ) -> PartitionChangeBuilder:
        """Return a builder with the topic's settings. By default it elects uncleanly if the topic allows that."""
        partition = self._image.partitions[key]
        topic = self._image.topic_names[key[0]]
        if election is None:
            election = UNCLEAN if self._may_elect_uncleanly(key) else ONLINE
        elr_enabled = self._configuration.is_elr_enabled()
        min_isr = self.effective_minimum(key, self._configuration.min_insync_replicas(topic)) if elr_enabled else 1
        builder = self._composer(PartitionChangeBuilder)(
            self._leaders, topic, key, partition, self._online(acceptable, key), min_isr, elr_enabled, election
        )
        builder.is_migrating = self._image.scalars.get(MIGRATION_STATE) == MIGRATION
        return builder

    def _online(self, brokers: frozenset[int], key: PartitionKey) -> frozenset[int]:
        """Return the brokers whose replica of the partition is not in a failed log directory (LeaderAcceptor)."""
        if not (offline := self._image.offline_replicas):
            return brokers
        return brokers - {broker for broker in self._image.partitions[key].replicas if key in offline.get(broker, ())}

    def _active_brokers(self) -> frozenset[int]:
        return frozenset(broker_id for broker_id, broker in self._image.brokers.items() if broker.active)

    def _may_elect_uncleanly(self, key: PartitionKey) -> bool:
        return self._configuration.is_unclean_election_enabled(self._image.topic_names[key[0]])

    def _find(self, arguments: dict[str, Any]) -> PartitionKey | None:
        key = (self._image.topics.get(arguments["topic"], ""), arguments["partition"])
        return key if key in self._image.partitions else None


def _current(partition: PartitionRegistration) -> AlterPartitionResponse:
    has_eligible_leaders = bool(partition.eligible_leader_replicas)
    return AlterPartitionResponse(
        None, partition.leader, partition.leader_epoch, partition.isr, partition.partition_epoch, has_eligible_leaders
    )
