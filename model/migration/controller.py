"""The quorum's controller in a migration: what it may do before, and what ends it (QuorumController,
FeatureControlManager, ActivationRecordsGenerator).

PRE_MIGRATION is written with the first records. Until the metadata has come over, only brokers on ZooKeeper register,
and nothing else is written. A leader without the migration in its configuration ends it: POST_MIGRATION.

The records of the migration are one batch, so that nobody sees half of them. In Kafka they are many, in one transaction
(KIP-868) with the same effect. Left out: controllers' registrations, by which Kafka knows that all are ready.

Where a leader or a member of an ISR is not there any more by the quorum's own account, the same batch says what follows
from that. 3.9 copies what ZooKeeper holds as it is: if the quorum has fenced the broker before, nobody elects another
leader until it is back; and if it was started again while nobody controlled the cluster, it counts as in sync, whatever
it has lost.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.configuration_control import ConfigurationControl
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.controller.result import ApiError, Evidence, Result
from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import MIGRATION_STATE, BrokerRegistration, MetadataImage
from fencepost.model.metadata.records import (
    MIGRATION,
    POST_MIGRATION,
    PRE_MIGRATION,
    ZkBrokerRecord,
    ZkMigrationStateRecord,
)
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminResponse, BrokerRegistrationRequest


class FencedMayBeReplaced(ClusterControl):
    """A fenced broker has no session that another incarnation would have to wait for, so that a restart in order takes
    no time (BrokerHeartbeatManager of 3.9; 4.0 tracks the sessions of fenced brokers, too)."""

    def is_duplicate_registration(
        self, request: BrokerRegistrationRequest, existing: BrokerRegistration, now_us: int
    ) -> bool:
        """Only of an unfenced broker."""
        return not existing.fenced and super().is_duplicate_registration(request, existing, now_us)

    def _note_live_predecessor(self, evidence: Evidence, existing: BrokerRegistration, now_us: int) -> None:
        if not existing.fenced:
            super()._note_live_predecessor(evidence, existing, now_us)


class MigratingController(QuorumController):
    """is_migration_enabled: zookeeper.metadata.migration.enable; set before the process begins."""

    is_migration_enabled = True

    @property
    def migration_state(self) -> int | None:
        """The state by the controller's own image."""
        return self.image.scalars.get(MIGRATION_STATE)

    def _write(
        self, response_type: type, reply: Reply | None, operation: Callable[..., Result], *args: Any,
    ) -> None:
        """See `QuorumController`."""
        if self.is_active and self.must_wait_for_migration(operation) and reply is not None:
            reply.send(response_type(errors.NOT_CONTROLLER))
        else:
            super()._write(response_type, reply, operation, *args)

    def must_wait_for_migration(self, operation: Callable[..., Result]) -> bool:
        """Before the metadata has come over, only what leads to that is done (RUNS_IN_PREMIGRATION)."""
        needed = (self._register_broker, self._process_heartbeat, self._complete_activation, self._take_over)
        return self.migration_state == PRE_MIGRATION and operation not in needed

    def _complete_activation(self) -> Result:
        result = super()._complete_activation()
        if result.records and self.is_migration_enabled:
            result.records.append(ZkMigrationStateRecord(PRE_MIGRATION))
        elif self.migration_state == MIGRATION and not self.is_migration_enabled:
            result.records.append(ZkMigrationStateRecord(POST_MIGRATION))
        return result

    def _register_broker(self, request: BrokerRegistrationRequest) -> Result:
        if self.is_broker_of_wrong_mode(request):
            raise ApiError(errors.BROKER_ID_NOT_REGISTERED)
        result = super()._register_broker(request)
        if request.is_migrating_zk_broker != self.image.is_on_zookeeper(request.broker_id):
            result.records.append(ZkBrokerRecord(request.broker_id, request.is_migrating_zk_broker))
        return result

    def is_broker_of_wrong_mode(self, request: BrokerRegistrationRequest) -> bool:
        """In KRaft mode before the metadata has come over, or on ZooKeeper without a migration."""
        if request.is_migrating_zk_broker:
            return not self.is_migration_enabled or self.migration_state == POST_MIGRATION
        return self.migration_state == PRE_MIGRATION

    def is_about_to_join(self, broker_id: int) -> bool:
        """The broker has registered, is alive, and has yet to be unfenced."""
        broker = self.image.brokers.get(broker_id)
        return broker is not None and broker.fenced and self.cluster.heartbeats.has_valid_session(
            broker_id, broker.broker_epoch, self._node.now_us)

    # --- the migration ------------------------------------------------------------------------------------------------

    def take_over(
        self, records: list[Any], in_sync: dict[int, str], callback: Callable[[AdminResponse], None]
    ) -> None:
        """Write what ZooKeeper held, and that it counts from now on; `callback(response)` follows once that is
        committed, or refused. in_sync: broker -> the incarnation that its ISRs mean."""
        self.queue.append(self._write, AdminResponse, _Callback(callback), self._take_over, records, in_sync)

    def _take_over(self, records: list[Any], in_sync: dict[int, str]) -> Result:
        if self.migration_state != PRE_MIGRATION:
            return Result(response=AdminResponse(None))
        changes = self.changes_for_brokers(records, in_sync)
        return Result([*records, *changes, ZkMigrationStateRecord(MIGRATION)], AdminResponse(None))

    def changes_for_brokers(self, records: list[Any], in_sync: dict[int, str]) -> list[Any]:
        """What has to follow from the brokers that are not active, and from those that were started again since they
        were in sync: as if they were lost just now, and the latter came back."""
        image = MetadataImage()
        image.load(self.image.entries(), self.image.next_offset, self.image.epoch)
        for record in records:
            image.apply(record, image.next_offset)
        replication = ReplicationControl(image, ConfigurationControl(self._config, image), self._composer)
        members = {member for partition in image.partitions.values() for member in partition.isr}
        changes: list[Any] = []
        for broker_id in sorted(members):
            registration = image.brokers.get(broker_id)
            is_active = registration is not None and registration.active
            is_lost = self.is_gone(registration) or (is_active and self.is_restarted(image.brokers[broker_id], in_sync))
            steps = [replication.changes_for_lost_broker] if is_lost else []
            if steps and is_active:
                steps.append(replication.changes_for_unfenced_broker)
            for step in steps:
                followed = step(broker_id)
                for record in followed:
                    image.apply(record, image.next_offset)
                changes += followed
        return changes

    def is_gone(self, registration: BrokerRegistration | None) -> bool:
        """A member of an ISR in ZooKeeper is not active by the quorum's account."""
        return registration is None or not registration.active

    def is_restarted(self, registration: BrokerRegistration, in_sync: dict[int, str]) -> bool:
        """The process that is registered with the quorum is not the one that was in sync."""
        return registration.incarnation_id != in_sync.get(registration.broker_id)


class _Callback(Reply):
    """A caller within the process, in the place of one who waits for an answer."""

    __slots__ = ("_callback",)

    def __init__(self, callback: Callable[[Any], None]) -> None:
        self._callback = callback

    def send(self, response: Any) -> None:
        """See `Reply`."""
        self._callback(response)
