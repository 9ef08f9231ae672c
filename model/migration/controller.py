"""The KRaft controller during a migration (QuorumController, FeatureControlManager, ActivationRecordsGenerator).

The first records set PRE_MIGRATION. Until the metadata is copied, only ZooKeeper-mode brokers may register, and nothing
else is written. An active controller that is configured without the migration ends it with POST_MIGRATION.

The copied records are one batch, so they become visible atomically. Kafka uses many batches in one transaction
(KIP-868), whose records can reach a loader's image after an abort. Neither that is modelled, nor the controller
registrations by which Kafka knows that all are ready.

If the quorum considers a leader or an ISR member lost, the same batch holds the resulting partition changes. Kafka 3.9
copies ZooKeeper's state unchanged. So a leader that the quorum had already fenced is not replaced until it returns. And
a broker that restarted while there was no controller counts as in sync, whatever data it lost.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.controller.configuration_control import ConfigurationControl
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.controller.result import ApiError, Result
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


class MigratingController(QuorumController):
    """`is_migration_enabled` is zookeeper.metadata.migration.enable. It is set before the process starts."""

    is_migration_enabled = True

    @property
    def migration_state(self) -> int | None:
        """The migration state in the controller's own image."""
        return self.image.scalars.get(MIGRATION_STATE)

    def _write(
        self,
        response_type: type,
        reply: Reply | None,
        operation: Callable[..., Result],
        *args: Any,
    ) -> None:
        if self.is_active and self.must_wait_for_migration(operation) and reply is not None:
            reply.send(response_type(errors.NOT_CONTROLLER))
        else:
            super()._write(response_type, reply, operation, *args)

    def must_wait_for_migration(self, operation: Callable[..., Result]) -> bool:
        """Before the metadata is copied, only the operations needed for that may run (RUNS_IN_PREMIGRATION)."""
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
        """Whether a KRaft broker registers before the copy, or a ZooKeeper-mode broker outside a migration."""
        if request.is_migrating_zk_broker:
            return not self.is_migration_enabled or self.migration_state == POST_MIGRATION
        return self.migration_state == PRE_MIGRATION

    def is_about_to_join(self, broker_id: int) -> bool:
        """Whether the broker is registered and alive, but not unfenced yet."""
        broker = self.image.brokers.get(broker_id)
        return (
            broker is not None
            and broker.fenced
            and self.cluster.heartbeats.has_valid_session(broker_id, broker.broker_epoch, self._node.now_us)
        )

    # --- the migration ------------------------------------------------------------------------------------------------

    def take_over(self, records: list[Any], in_sync: dict[int, str], callback: Callable[[AdminResponse], None]) -> None:
        """Write the copied metadata and the MIGRATION state. Calls `callback(response)` on commit or rejection.

        in_sync: broker id -> the incarnation that is in sync according to ZooKeeper.
        """
        self.queue.append(self._write, AdminResponse, _Callback(callback), self._take_over, records, in_sync)

    def _take_over(self, records: list[Any], in_sync: dict[int, str]) -> Result:
        if self.migration_state != PRE_MIGRATION:
            return Result(response=AdminResponse(None))
        changes = self.changes_for_brokers(records, in_sync)
        return Result([*records, *changes, ZkMigrationStateRecord(MIGRATION)], AdminResponse(None))

    def _append(self, records: list[Any]) -> None:
        """Append the records. The copy of ZooKeeper's metadata is one batch of any size, for Kafka's transaction."""
        if isinstance(records[-1], ZkMigrationStateRecord):
            self._append_batch(tuple(records))
        else:
            super()._append(records)

    def changes_for_brokers(self, records: list[Any], in_sync: dict[int, str]) -> list[Any]:
        """Return the partition changes for ISR members that are inactive, or restarted since they were in sync.

        Both are treated as if they had just failed. The restarted ones are then treated as unfenced again.
        """
        image = MetadataImage()
        image.load(self.image.entries(), self.image.next_offset, self.image.epoch)
        for record in records:
            image.apply(record, image.next_offset)
        replication = ReplicationControl(self._node, image, ConfigurationControl(self._config, image), self._composer)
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
        """Whether the quorum considers an ISR member unregistered or inactive."""
        return registration is None or not registration.active

    def is_restarted(self, registration: BrokerRegistration, in_sync: dict[int, str]) -> bool:
        """The process that is registered with the quorum is not the one that was in sync."""
        return registration.incarnation_id != in_sync.get(registration.broker_id)


class _Callback(Reply):
    """A reply that goes to a callback in this process instead of the network."""

    __slots__ = ("_callback",)

    def __init__(self, callback: Callable[[Any], None]) -> None:
        self._callback = callback

    def send(self, response: Any) -> None:
        self._callback(response)
