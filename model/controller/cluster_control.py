"""Brokers: registration, heartbeats, fencing, controlled shutdown (ClusterControlManager, ReplicationControlManager).

Registration: another incarnation is refused while the registered one has a valid session. The same incarnation keeps
its broker epoch and its state. A new incarnation begins fenced, with the first offset of its batch as broker epoch, and
leaves every ISR in the same batch: as a fenced broker would, or, with eligible leader replicas and unless it names the
epoch that ended cleanly, the ELRs too (KAFKA-18106, KAFKA-18635).

Heartbeats: a fenced broker is unfenced once it has applied its own registration and no longer wants to be fenced. One
that wants to shut down is taken out of the ISRs, and may go when it leads nothing and every active broker has applied
what took it out. Fencing writes the ISR changes first, so that no fenced broker is ever in an ISR but as its last
member. A heartbeat keeps the session of its broker from the moment at which it comes in, for it may wait in the
controller's queue until it is too late to be answered (KAFKA-15019, KAFKA-17793).

A heartbeat that names new offline replicas takes them out of their ISRs, and they cannot be elected until the broker
has registered again (KIP-858). The broker's state changes with the next heartbeat.

Left out: cluster ids, features and listeners of brokers.
"""

from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.controller.configuration_control import ConfigurationControl
from fencepost.model.controller.heartbeat_manager import NO_ACTIVE_BROKER, HeartbeatManager, HeartbeatState
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.controller.result import ApiError, Evidence, Result, refused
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


class ClusterControl:
    """Decides from the optimistic image; keeps the soft state of heartbeats while its controller is active."""

    def __init__(
        self, config: KafkaConfig, image: MetadataImage, configuration: ConfigurationControl,
        replication: ReplicationControl,
    ) -> None:
        self._session_us = config.broker_session_timeout_us
        self._image = image
        self._configuration = configuration
        self._replication = replication
        self.heartbeats = HeartbeatManager(self._session_us)

    def activate(self, now_us: int) -> None:
        """Begin with fresh soft state: every registered broker's session starts now."""
        self.heartbeats = HeartbeatManager(self._session_us)
        for broker_id in sorted(self._image.brokers):
            self.heartbeats.contact(broker_id, self._image.brokers[broker_id].broker_epoch, now_us)

    # --- registration ---------------------------------------------------------------------------------------------

    def register_broker(self, request: BrokerRegistrationRequest, next_offset: int, now_us: int) -> Result:
        """Handle BrokerRegistration. Raises ApiError DUPLICATE_BROKER_REGISTRATION."""
        existing = self._image.brokers.get(request.broker_id)
        evidence = _registration_evidence(request, existing)
        if existing is not None and self.is_duplicate_registration(request, existing, now_us):
            error = errors.DUPLICATE_BROKER_REGISTRATION
            raise ApiError(error, evidence._replace(error=error))
        records: list[Any] = []
        broker_epoch, fenced, in_controlled_shutdown = next_offset, True, False
        if existing is not None and request.incarnation_id == existing.incarnation_id:
            fenced, in_controlled_shutdown = existing.fenced, existing.in_controlled_shutdown
            if self.keeps_broker_epoch(request, existing):
                broker_epoch = existing.broker_epoch
        else:
            if existing is not None:
                self._note_live_predecessor(evidence, existing, now_us)
            self.heartbeats.forget(request.broker_id)
            if existing is None or self.must_leave_isrs(request, existing):
                records += self._changes_for_new_incarnation(request, existing)
        records.append(RegisterBrokerRecord(
            request.broker_id, request.incarnation_id, broker_epoch, fenced, in_controlled_shutdown))
        evidence.epochs["broker_epoch"] = broker_epoch
        points = ("controller.registered-broker",)
        return Result(records, BrokerRegistrationResponse(None, broker_epoch), (evidence,), points)

    def is_duplicate_registration(
        self, request: BrokerRegistrationRequest, existing: BrokerRegistration, now_us: int,
    ) -> bool:
        """Another incarnation of the broker is alive as far as is known."""
        alive = self.heartbeats.has_valid_session(request.broker_id, existing.broker_epoch, now_us)
        return alive and request.incarnation_id != existing.incarnation_id

    def _note_live_predecessor(self, evidence: Evidence, existing: BrokerRegistration, now_us: int) -> None:
        """Leave evidence of a registration that was taken though the incarnation before was heard just now."""
        silent_us = self.heartbeats.silent_us(existing.broker_id, existing.broker_epoch, now_us)
        if silent_us is not None and silent_us <= self._session_us:
            evidence.value["previous_silent_us"] = silent_us

    def keeps_broker_epoch(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        """The same incarnation registers again and must not be fenced by its own retry (KAFKA-16952)."""
        return request.incarnation_id == existing.incarnation_id

    def must_leave_isrs(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        """A new incarnation may have lost its logs' tails, so it leaves the ISRs that list it (KAFKA-18106)."""
        return request.incarnation_id != existing.incarnation_id

    def _changes_for_new_incarnation(
        self, request: BrokerRegistrationRequest, existing: BrokerRegistration | None,
    ) -> list[Any]:
        """Of a broker that was unregistered meanwhile, nobody knows how it ended; it has left the ISRs already."""
        if self._configuration.is_elr_enabled() and (
                existing is None or not self.has_shut_down_cleanly(request, existing)):
            return self._replication.changes_for_unclean_shutdown(request.broker_id)
        return [] if existing is None else self._replication.changes_for_lost_broker(request.broker_id)

    def has_shut_down_cleanly(self, request: BrokerRegistrationRequest, existing: BrokerRegistration) -> bool:
        """Whether the registered incarnation ended in order, and so has lost nothing: the next one names its epoch."""
        return request.previous_broker_epoch == existing.broker_epoch

    def unregister_broker(self, arguments: dict[str, Any]) -> Result:
        """Forget a broker, whether it runs or not: it leaves the ISRs (all but those that it is alone in), leads
        nothing, and must register anew, in a new process. Refused with BROKER_ID_NOT_REGISTERED
        (ReplicationControlManager.unregisterBroker)."""
        registration = self._image.brokers.get(arguments["broker"])
        if registration is None:
            return refused(errors.BROKER_ID_NOT_REGISTERED)
        broker_id = registration.broker_id
        self.heartbeats.forget(broker_id)
        record = UnregisterBrokerRecord(broker_id, registration.broker_epoch)
        return Result([*self._replication.changes_for_lost_broker(broker_id), record], AdminResponse(None, {}))

    # --- heartbeats -----------------------------------------------------------------------------------------------

    def hear(self, request: BrokerHeartbeatRequest, now_us: int) -> None:
        """A heartbeat has come in; it is handled when all that came before it has been."""
        self.heartbeats.hear(request.broker_id, request.broker_epoch, now_us)
        if self.counts_unhandled():
            self.heartbeats.contact(request.broker_id, request.broker_epoch, now_us)

    def counts_unhandled(self) -> bool:
        """A broker is alive that sends heartbeats, be the controller too busy to answer them (KAFKA-15019)."""
        return True

    def process_heartbeat(self, request: BrokerHeartbeatRequest, now_us: int) -> Result:
        """Handle BrokerHeartbeat. Raises ApiError STALE_BROKER_EPOCH, also for a broker that is not registered."""
        broker_id = request.broker_id
        registration = self._image.brokers.get(broker_id)
        evidence = _heartbeat_evidence(request, registration)
        if registration is None or self.is_stale_heartbeat(request, registration):
            error = errors.STALE_BROKER_EPOCH
            raise ApiError(error, *(entry._replace(error=error) for entry in evidence))
        self.heartbeats.contact(broker_id, registration.broker_epoch, now_us)
        current = self._current_state(registration)
        following = self.next_state(request, registration, current)
        records: list[Any] = []
        points: tuple[str, ...] = ()
        if request.offline_replicas and (records := self._replication.changes_for_offline_replicas(request)):
            following = current
        if following != current:
            records, points = self._transition(registration, following)
        state = self.heartbeats.state(broker_id)
        state.metadata_offset = request.current_metadata_offset
        evidence += self._awaited(request, registration, current, following)
        result = Result(records, None, evidence, points)
        if following in (FENCED, SHUTDOWN_NOW):
            state.controlled_shutdown_offset = -1
        elif following == CONTROLLED_SHUTDOWN:
            result.after_append = (self._note_controlled_shutdown, (broker_id,))
        result.response = BrokerHeartbeatResponse(
            None, self.has_caught_up(request, registration), following in (FENCED, SHUTDOWN_NOW),
            following == SHUTDOWN_NOW)
        return result

    def is_stale_heartbeat(self, request: BrokerHeartbeatRequest, registration: BrokerRegistration) -> bool:
        """The sender is not the registered incarnation."""
        return request.broker_epoch != registration.broker_epoch

    def next_state(self, request: BrokerHeartbeatRequest, registration: BrokerRegistration, current: str) -> str:
        """What becomes of the broker (BrokerHeartbeatManager.calculateNextBrokerState)."""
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

    def _current_state(self, registration: BrokerRegistration) -> str:
        if self.heartbeats.state(registration.broker_id).shutting_down:
            return CONTROLLED_SHUTDOWN
        return FENCED if registration.fenced else UNFENCED

    def has_caught_up(self, request: BrokerHeartbeatRequest, registration: BrokerRegistration) -> bool:
        """Whether the broker has applied its own registration, which it can however busy the log is (KAFKA-13959)."""
        return request.current_metadata_offset >= registration.registration_offset

    def _lowest_active_offset(self) -> int:
        """The lowest metadata offset that an active broker reported."""
        return min(self._active_offsets().values(), default=NO_ACTIVE_BROKER)

    def _active_offsets(self) -> dict[int, int]:
        """The metadata offset that each active broker reported last."""
        return {
            broker_id: self.heartbeats.state(broker_id).metadata_offset
            for broker_id, broker in self._image.brokers.items()
            if not broker.fenced and not self.heartbeats.state(broker_id).shutting_down}

    def _awaited(
        self, request: BrokerHeartbeatRequest, registration: BrokerRegistration, current: str, following: str,
    ) -> tuple[Evidence, ...]:
        """Evidence of who had applied what when a broker is unfenced, or let go from its controlled shutdown."""
        broker_id = registration.broker_id
        if (current, following) == (FENCED, UNFENCED):
            awaited, reported = registration.registration_offset, {broker_id: request.current_metadata_offset}
        elif (current, following) == (CONTROLLED_SHUTDOWN, SHUTDOWN_NOW):
            awaited, reported = self.heartbeats.state(broker_id).controlled_shutdown_offset, self._active_offsets()
        elif (current, following) == (UNFENCED, SHUTDOWN_NOW) and not request.want_fence:
            awaited, reported = -1, {}
        else:
            return ()
        value = {"broker": broker_id, "state": following, "awaited_offset": awaited, "reported": list(reported.items())}
        if following == SHUTDOWN_NOW:
            value["leads"] = self._replication.led_by(broker_id)
        return (Evidence("broker-changed", None, value, None, {"broker_epoch": registration.broker_epoch}),)

    def _note_controlled_shutdown(self, broker_id: int, offset: int) -> None:
        """Every active broker must have applied `offset` before this one may go."""
        state = self.heartbeats.state(broker_id)
        if self.must_be_awaited(state):
            state.controlled_shutdown_offset = offset

    def must_be_awaited(self, state: HeartbeatState) -> bool:
        """Whether the log's end at a heartbeat of a broker that shuts down is what it has to wait for: only at the
        first, which takes its leaderships away (KAFKA-14292)."""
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
        # Whoever is told to shut down is fenced, and noted as fenced again if it was fenced already.
        return self._fence(registration), ("controller.fenced-broker",)

    def _fence(self, registration: BrokerRegistration) -> list[Any]:
        change = BrokerRegistrationChangeRecord(registration.broker_id, registration.broker_epoch, fenced=True)
        return [*self._replication.changes_for_lost_broker(registration.broker_id), change]

    def fence_one_stale_broker(self, now_us: int) -> Result:
        """Periodic: fence one broker whose session has run out; the response says whether to look again soon."""
        session = self.heartbeats.take_expired(now_us)
        if session is None:
            return Result(response=False)
        broker_id, broker_epoch = session
        registration = self._image.brokers.get(broker_id)
        if registration is None or registration.broker_epoch != broker_epoch or registration.fenced:
            return Result(response=True)
        self.heartbeats.state(broker_id).controlled_shutdown_offset = -1
        evidence = self._fencing_evidence(broker_id, broker_epoch, now_us)
        return Result(self._fence(registration), True, (evidence,), ("controller.fenced-broker",))

    def _fencing_evidence(self, broker_id: int, broker_epoch: int, now_us: int) -> Evidence:
        value = {"broker": broker_id, "state": FENCED, "awaited_offset": -1, "reported": []}
        heard_us = self.heartbeats.last_heard_us(broker_id, broker_epoch)
        if heard_us is not None:
            value["silent_us"] = now_us - heard_us
        return Evidence("broker-changed", None, value, None, {"broker_epoch": broker_epoch})

    # --- producer ids -----------------------------------------------------------------------------------------------

    def allocate_producer_ids(self, request: AllocateProducerIdsRequest) -> Result:
        """Hand a registered broker the next block (KIP-730). Raises ApiError STALE_BROKER_EPOCH."""
        if self._replication.is_stale_broker_epoch(request.broker_id, request.broker_epoch):
            raise ApiError(errors.STALE_BROKER_EPOCH)
        first = self._image.scalars.get("next_producer_id", 0)
        record = ProducerIdsRecord(request.broker_id, request.broker_epoch, first + PRODUCER_ID_BLOCK_SIZE)
        return Result([record], AllocateProducerIdsResponse(None, first, PRODUCER_ID_BLOCK_SIZE))


def _registration_evidence(request: BrokerRegistrationRequest, existing: BrokerRegistration | None) -> Evidence:
    value = {
        "broker": request.broker_id, "incarnation_id": request.incarnation_id,
        "previous_incarnation_id": None if existing is None else existing.incarnation_id,
        "previous_fenced": None if existing is None else existing.fenced,
    }
    previous_epoch = -1 if existing is None else existing.broker_epoch
    epochs = {"broker_epoch": -1, "previous_broker_epoch": previous_epoch}
    return Evidence("broker-registration", None, value, None, epochs)


def _heartbeat_evidence(
    request: BrokerHeartbeatRequest, registration: BrokerRegistration | None,
) -> tuple[Evidence, ...]:
    """Nothing for a heartbeat in the current epoch: those are too many to be news."""
    current = -1 if registration is None else registration.broker_epoch
    if request.broker_epoch == current:
        return ()
    epochs = {"broker_epoch": request.broker_epoch, "current_broker_epoch": current}
    return (Evidence("broker-heartbeat", None, {"broker": request.broker_id}, None, epochs),)
