"""Brokers: registration, heartbeats, fencing, controlled shutdown (ClusterControlManager, ReplicationControlManager).

Registration. A new incarnation is refused while the registered one has a valid session. The same incarnation keeps its
broker epoch and its state. A new incarnation starts fenced; its broker epoch is the first offset of its batch. The same
batch removes it from every ISR. With eligible leader replicas (ELR) it also leaves the ELRs, unless it proves a clean
shutdown by sending its previous epoch (KAFKA-18106, KAFKA-18635).

Heartbeats. A fenced broker is unfenced when it has applied its own registration and no longer asks to be fenced. A
broker that asks to shut down is removed from the ISRs. It may stop when it leads no partition and every active broker
has applied that removal. Fencing writes the ISR changes first, so a fenced broker is in an ISR only as its last member.
A heartbeat renews the session on arrival, because it can time out in the queue (KAFKA-15019, KAFKA-17793).

Offline replicas that a heartbeat reports leave their ISRs. They cannot be elected until the broker registers again
(KIP-858). The state of the broker then changes only with the next heartbeat; Kafka does both at once.

Not modelled: the listeners of brokers. `model.procedures` checks cluster ids and features.
"""

from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.controller.configuration_control import ConfigurationControl
from fencepost.model.controller.heartbeat_manager import NO_ACTIVE_BROKER, HeartbeatManager, HeartbeatState
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.controller.result import ApiError, Result, refused
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import BrokerRegistration, MetadataImage
from fencepost.model.metadata.records import (
    BrokerRegistrationChangeRecord,
    ProducerIdsRecord,
    RegisterBrokerRecord,
    UnregisterBrokerRecord,
)
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import (
    AdminResponse,
    AllocateProducerIdsRequest,
    AllocateProducerIdsResponse,
    BrokerHeartbeatRequest,
    BrokerHeartbeatResponse,
    BrokerRegistrationRequest,
    BrokerRegistrationResponse,
)

FENCED = "FENCED"
UNFENCED = "UNFENCED"
CONTROLLED_SHUTDOWN = "CONTROLLED_SHUTDOWN"
SHUTDOWN_NOW = "SHUTDOWN_NOW"

#: How many producer ids a broker gets at once (ProducerIdsBlock).
PRODUCER_ID_BLOCK_SIZE = 1000


class ClusterControl(Component):
    """Handles broker requests against the optimistic image. Holds the heartbeat state of the active controller."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        image: MetadataImage,
        configuration: ConfigurationControl,
        replication: ReplicationControl,
    ) -> None:
        self._node = node
        self._session_us = config.broker_session_timeout_us
        self._image = image
        self._configuration = configuration
        self._replication = replication
        self.heartbeats = HeartbeatManager(self._session_us)
        #: The last offset in the loaded snapshot. Kafka takes it for the offset of each registration in there.
        self.snapshot_offset = -1

    def activate(self, now_us: int) -> None:
        """Reset the heartbeat state: the brokers' sessions start now."""
        self.heartbeats = HeartbeatManager(self._session_us)
        for broker_id in sorted(self._image.brokers):
            if self.gets_session_at_activation(registration := self._image.brokers[broker_id]):
                self.heartbeats.renew_session(broker_id, registration.broker_epoch, now_us)

    def gets_session_at_activation(self, registration: BrokerRegistration) -> bool:
        """Return whether the broker is unfenced. A fenced one's session would only delay its restart (KAFKA-19130)."""
        return not registration.fenced

    # --- registration ---------------------------------------------------------------------------------------------

    def register_broker(self, request: BrokerRegistrationRequest, next_offset: int, now_us: int) -> Result:
        """Handle BrokerRegistration. Raises ApiError DUPLICATE_BROKER_REGISTRATION."""
        existing = self._image.brokers.get(request.broker_id)
        if existing is not None and self.is_duplicate_registration(request, existing, now_us):
            raise ApiError(errors.DUPLICATE_BROKER_REGISTRATION)
        records: list[Any] = []
        broker_epoch, fenced, in_controlled_shutdown = next_offset, True, False
        if existing is not None and request.incarnation_id == existing.incarnation_id:
            fenced, in_controlled_shutdown = existing.fenced, existing.in_controlled_shutdown
            if self.keeps_broker_epoch(request, existing):
                broker_epoch = existing.broker_epoch
        elif existing is None or self.must_leave_isrs(request, existing):
            records += self._changes_for_new_incarnation(request, existing)
        self.heartbeats.forget(request.broker_id)
        records.append(
            RegisterBrokerRecord(
                request.broker_id, request.incarnation_id, broker_epoch, fenced, in_controlled_shutdown
            )
        )
        points = ("controller.registered-broker",)
        return Result(records, BrokerRegistrationResponse(None, broker_epoch), points)

    def is_duplicate_registration(
        self,
        request: BrokerRegistrationRequest,
        existing: BrokerRegistration,
        now_us: int,
    ) -> bool:
        """Return whether another incarnation of the broker still has a valid session."""
        alive = self.heartbeats.has_valid_session(request.broker_id, existing.broker_epoch, now_us)
        is_other = request.incarnation_id != existing.incarnation_id
        return alive and is_other and (not existing.fenced or self.has_session_while_fenced())

    def has_session_while_fenced(self) -> bool:
        """Return True: from Kafka 4.0 on, a fenced broker's heartbeats keep its session (KAFKA-17793)."""
        return True

    def keeps_broker_epoch(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        """Return whether this is a retry of the same incarnation, which must keep its epoch (KAFKA-16952)."""
        return request.incarnation_id == existing.incarnation_id

    def must_leave_isrs(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        """Return whether this is a new incarnation, which may have lost the ends of its logs (KAFKA-18106)."""
        return request.incarnation_id != existing.incarnation_id

    def _changes_for_new_incarnation(
        self,
        request: BrokerRegistrationRequest,
        existing: BrokerRegistration | None,
    ) -> list[Any]:
        """Return the ISR and ELR changes. An unregistered broker counts as unclean."""
        if self._configuration.is_elr_enabled() and (
            existing is None or not self.has_shut_down_cleanly(request, existing)
        ):
            return self._replication.changes_for_unclean_shutdown(request.broker_id)
        if existing is None:
            return self._replication.changes_for_unknown_broker(request.broker_id)
        return self._replication.changes_for_lost_broker(request.broker_id)

    def has_shut_down_cleanly(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        """Return whether the registered incarnation shut down cleanly: the new one then sends the old epoch."""
        return request.previous_broker_epoch == existing.broker_epoch

    def unregister_broker(self, arguments: dict[str, Any]) -> Result:
        """Unregister a broker, even a running one (ReplicationControlManager.unregisterBroker).

        It loses its leaderships and leaves every ISR in which it is not the last member. Only a restarted process can
        register again. An unknown broker is refused with BROKER_ID_NOT_REGISTERED.
        """
        registration = self._image.brokers.get(arguments["broker"])
        if registration is None:
            return refused(errors.BROKER_ID_NOT_REGISTERED)
        broker_id = registration.broker_id
        self.heartbeats.forget(broker_id)
        record = UnregisterBrokerRecord(broker_id, registration.broker_epoch)
        return Result([*self._replication.changes_for_unregistered_broker(broker_id), record], AdminResponse(None, {}))

    # --- heartbeats -----------------------------------------------------------------------------------------------

    def note_heartbeat(self, request: BrokerHeartbeatRequest, now_us: int) -> None:
        """Record the arrival of a heartbeat, before it waits in the event queue."""
        if self.renews_session_on_arrival():
            self.heartbeats.renew_session(request.broker_id, request.broker_epoch, now_us)

    def note_expired_heartbeat(self, request: BrokerHeartbeatRequest) -> None:
        """Take the metadata offset from a heartbeat that has timed out in the event queue."""
        registration = self._image.brokers.get(request.broker_id)
        if registration is not None and registration.broker_epoch == request.broker_epoch:
            self.heartbeats.state(request.broker_id).metadata_offset = request.current_metadata_offset

    def renews_session_on_arrival(self) -> bool:
        """Return True: a heartbeat renews the session even if the controller is too busy to answer (KAFKA-15019)."""
        return True

    def process_heartbeat(self, request: BrokerHeartbeatRequest, now_us: int) -> Result:
        """Handle BrokerHeartbeat. Raises ApiError STALE_BROKER_EPOCH, also for a broker that is not registered."""
        broker_id = request.broker_id
        registration = self._image.brokers.get(broker_id)
        if registration is None or self.is_stale_heartbeat(request, registration):
            raise ApiError(errors.STALE_BROKER_EPOCH)
        if not self.renews_session_on_arrival():
            self.heartbeats.renew_session(broker_id, registration.broker_epoch, now_us)
        state = self.heartbeats.state(broker_id)
        current = CONTROLLED_SHUTDOWN if state.shutting_down else FENCED if registration.fenced else UNFENCED
        following = self.next_state(request, registration, current)
        records: list[Any] = []
        points: tuple[str, ...] = ()
        offline = self._replication.changes_for_offline_replicas(request) if request.offline_replicas else []
        if offline and following != current and self.awaits_offline_replicas():
            following = current
        if following != current:
            records, points = self._transition(registration, following)
        records += offline
        # Kafka forgets the offset when it applies a change of the broker's registration.
        state.metadata_offset = -1 if records else request.current_metadata_offset
        result, is_fenced = Result(records, None, points), following in (FENCED, SHUTDOWN_NOW)
        if is_fenced:
            state.controlled_shutdown_offset = -1
        elif following == CONTROLLED_SHUTDOWN:
            result.after_append = (self._note_controlled_shutdown, (broker_id,))
        result.response = BrokerHeartbeatResponse(
            None, self.has_caught_up(request, registration), is_fenced, following == SHUTDOWN_NOW
        )
        return result

    def awaits_offline_replicas(self) -> bool:
        """Return whether a broker's state changes only after its newly failed replicas are in the image."""
        return True

    @fencing_check
    def is_stale_heartbeat(self, request: BrokerHeartbeatRequest, registration: BrokerRegistration) -> bool:
        """Return whether the sender is not the registered incarnation."""
        return request.broker_epoch != registration.broker_epoch

    def next_state(self, request: BrokerHeartbeatRequest, registration: BrokerRegistration, current: str) -> str:
        """Return the next state of the broker (BrokerHeartbeatManager.calculateNextBrokerState)."""
        broker_id = request.broker_id
        if current == FENCED:
            if request.want_shut_down:
                return SHUTDOWN_NOW
            may_unfence = not request.want_fence and self.has_caught_up(request, registration)
            return UNFENCED if may_unfence else FENCED
        if current == UNFENCED:
            if request.want_fence:
                return SHUTDOWN_NOW if request.want_shut_down else FENCED
            if request.want_shut_down:
                return CONTROLLED_SHUTDOWN if self._replication.has_leaderships(broker_id) else SHUTDOWN_NOW
            return UNFENCED
        if self._replication.has_leaderships(broker_id):
            return CONTROLLED_SHUTDOWN
        done = self.heartbeats.state(broker_id).controlled_shutdown_offset <= self._lowest_active_offset()
        return SHUTDOWN_NOW if done else CONTROLLED_SHUTDOWN

    def has_caught_up(self, request: BrokerHeartbeatRequest, registration: BrokerRegistration) -> bool:
        """Return whether the broker has applied its registration. A busy log does not move that goal (KAFKA-13959)."""
        return request.current_metadata_offset >= max(registration.registration_offset, self.snapshot_offset)

    def _lowest_active_offset(self) -> int:
        """The lowest metadata offset that an active broker reported."""
        return min(self._active_offsets().values(), default=NO_ACTIVE_BROKER)

    def _active_offsets(self) -> dict[int, int]:
        """The metadata offset that each active broker reported last."""
        return {
            broker_id: self.heartbeats.state(broker_id).metadata_offset
            for broker_id, broker in self._image.brokers.items()
            if not broker.fenced and not self.heartbeats.state(broker_id).shutting_down
        }

    def _note_controlled_shutdown(self, broker_id: int, offset: int) -> None:
        """Record the offset that every active broker must apply before this broker may stop."""
        state = self.heartbeats.state(broker_id)
        if self.sets_shutdown_offset(state):
            state.controlled_shutdown_offset = offset

    def sets_shutdown_offset(self, state: HeartbeatState) -> bool:
        """Return whether this heartbeat sets the offset that a controlled shutdown waits for.

        Only the first one does, because that one moves the leaderships (KAFKA-14292).
        """
        return not state.shutting_down

    # --- transitions ------------------------------------------------------------------------------------------------

    def _transition(self, registration: BrokerRegistration, following: str) -> tuple[list[Any], tuple[str, ...]]:
        broker_id, broker_epoch = registration.broker_id, registration.broker_epoch
        if following == UNFENCED:
            change = BrokerRegistrationChangeRecord(broker_id, broker_epoch, fenced=False)
            return [change, *self._replication.changes_for_unfenced_broker(broker_id)], ()
        if following == CONTROLLED_SHUTDOWN:
            change = BrokerRegistrationChangeRecord(broker_id, broker_epoch, in_controlled_shutdown=True)
            announced = [] if registration.in_controlled_shutdown else [change]
            return announced + self._replication.changes_for_lost_broker(broker_id), ()
        # A broker that may stop is fenced. The record is written even if it is fenced already.
        return self._fence(registration), ("controller.fenced-broker",)

    def _fence(self, registration: BrokerRegistration) -> list[Any]:
        change = BrokerRegistrationChangeRecord(registration.broker_id, registration.broker_epoch, fenced=True)
        return [*self._replication.changes_for_lost_broker(registration.broker_id), change]

    def fence_one_stale_broker(self, now_us: int) -> Result:
        """Fence one broker whose session has expired (periodic task). The response is True if more may be left."""
        session = self.heartbeats.take_expired(now_us)
        if session is None:
            return Result(response=False)
        broker_id, broker_epoch = session
        registration = self._image.brokers.get(broker_id)
        if registration is None or registration.broker_epoch != broker_epoch:
            return Result(response=True)
        if registration.fenced:  # Kafka also repeats the record that has fenced it
            return Result(self._replication.changes_for_lost_broker(broker_id), True)
        self.heartbeats.state(broker_id).controlled_shutdown_offset = -1
        return Result(self._fence(registration), True, ("controller.fenced-broker",))

    # --- producer ids -----------------------------------------------------------------------------------------------

    def allocate_producer_ids(self, request: AllocateProducerIdsRequest) -> Result:
        """Give a registered broker the next block of ids (KIP-730). Raises ApiError STALE_BROKER_EPOCH."""
        if self._replication.is_stale_broker_epoch(request.broker_id, request.broker_epoch):
            raise ApiError(errors.STALE_BROKER_EPOCH)
        first = self._image.scalars.get("next_producer_id", 0)
        record = ProducerIdsRecord(request.broker_id, request.broker_epoch, first + PRODUCER_ID_BLOCK_SIZE)
        return Result([record], AllocateProducerIdsResponse(None, first, PRODUCER_ID_BLOCK_SIZE))
