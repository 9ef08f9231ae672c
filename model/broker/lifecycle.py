"""The life cycle of a KRaft broker (BrokerLifecycleManager, KIP-631).

- STARTING: it registers, and sends heartbeats until the controller reports that it has caught up with its registration.
- RECOVERY: it publishes metadata to its components and asks to be unfenced.
- RUNNING: it has been unfenced. A later fencing does not stop it, because epochs and ISRs keep the data safe.
- PENDING_CONTROLLED_SHUTDOWN: it asks to shut down until the controller agrees, or for five minutes.
- SHUTTING_DOWN: the process is about to stop.

A broker registers again if the metadata shows that a late registration of a dead incarnation has replaced its own.
Kafka's broker does not (LATE-REGISTRATION). After any other STALE_BROKER_EPOCH only a restart helps, as in Kafka. If
the first registration does not succeed within initial.broker.registration.timeout.ms, the broker exits and its
supervisor restarts it. A voter does not exit while it is refused as a duplicate; Kafka's does (COMBINED-LOCKOUT).

Not modelled: a broker that cannot report a failed log directory within log.dir.failure.timeout.ms shuts down.
"""

from collections.abc import Callable
from typing import Protocol

from fencepost.model.broker.controller_channel import ControllerChannel
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import (
    BrokerHeartbeatRequest,
    BrokerHeartbeatResponse,
    BrokerRegistrationRequest,
    BrokerRegistrationResponse,
)
from fencepost.model.raft.base import Replica

STARTING = "STARTING"
RECOVERY = "RECOVERY"
RUNNING = "RUNNING"
PENDING_CONTROLLED_SHUTDOWN = "PENDING_CONTROLLED_SHUTDOWN"
SHUTTING_DOWN = "SHUTTING_DOWN"


class LifecycleOwner(Protocol):
    """The callbacks from the life cycle to its broker."""

    def on_registered(self, broker_epoch: int) -> None:
        """The controller gave this incarnation its broker epoch."""

    def on_caught_up(self) -> None:
        """The broker has applied its own registration: it may publish metadata and open its listeners."""

    def on_shut_down(self) -> None:
        """The broker must stop: its controlled shutdown is complete, disabled or timed out."""

    def on_registration_timeout(self) -> None:
        """The first registration has timed out."""

    def registered_epoch(self) -> int:
        """Return this broker's epoch in the applied metadata, or -1."""


class BrokerLifecycle:
    """Registration and heartbeats of one broker incarnation."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        raft: Replica,
        owner: LifecycleOwner,
        metadata_offset: Callable[[], int],
    ) -> None:
        self._node = node
        self._config = config
        self._owner = owner
        self._raft = raft
        self._is_refused_as_duplicate = False
        self._metadata_offset = metadata_offset
        self._channel = ControllerChannel(node, config, raft, "heartbeat", config.broker_session_timeout_us // 2)
        self._failures = 0
        self._timer: Timer | None = None
        self._in_flight = False
        #: A heartbeat became due while another was in flight; it is sent right after the response.
        self._is_overdue = False
        self._got_shutdown_answer = False
        stream = node.simulation.streams(f"incarnation {node.node_id}")
        self.incarnation_id = f"{node.node_id}-{stream.bits(32):08x}"
        self.broker_epoch = -1
        self.state = STARTING
        self.fenced = True
        #: (topic id, partition) of the replicas in failed log directories; every heartbeat names them.
        self.offline_replicas: tuple[tuple[str, int], ...] = ()

    def start(self, previous_broker_epoch: int = -1) -> None:
        """Start the registration. previous_broker_epoch: that of the last process, if it has shut down cleanly."""
        self._observe_state()
        self._previous_broker_epoch = previous_broker_epoch
        self._node.schedule(self._config.initial_broker_registration_timeout_us, self._time_registration_out)
        self._register()

    def _time_registration_out(self) -> None:
        if self.broker_epoch >= 0:
            return
        if self.must_outwait_predecessor():
            self._node.schedule(self._config.initial_broker_registration_timeout_us, self._time_registration_out)
        else:
            self._owner.on_registration_timeout()

    def must_outwait_predecessor(self) -> bool:
        """Return whether a combined node keeps trying. Its exit could cause a failover, which renews all sessions."""
        return self._is_refused_as_duplicate and self._raft.is_voter

    def begin_controlled_shutdown(self) -> None:
        """Ask the controller to move the leaderships away. Does nothing unless the state is RUNNING."""
        if self.state == RUNNING:
            self._enter(PENDING_CONTROLLED_SHUTDOWN)
            self._node.schedule(self._config.broker_shutdown_timeout_us, self.begin_shutdown)
            self._schedule(0)

    def begin_shutdown(self) -> None:
        """Shut down without waiting for the controller any longer."""
        if self.state != SHUTTING_DOWN:
            self._enter(SHUTTING_DOWN)
            self._owner.on_shut_down()

    def report_offline(self, replicas: tuple[tuple[str, int], ...]) -> None:
        """Send a heartbeat with these offline replicas at once (BrokerLifecycleManager.propagateDirectoryFailure)."""
        self.offline_replicas = replicas
        if self.broker_epoch >= 0 and self.state != SHUTTING_DOWN:
            self._schedule(0)

    # --- registration ---------------------------------------------------------------------------------------------

    def _register(self) -> None:
        self._channel.send(self.make_request(), self._on_registration)

    def make_request(self) -> BrokerRegistrationRequest:
        return BrokerRegistrationRequest(self._node.node_id, self.incarnation_id, self._previous_broker_epoch)

    def _on_registration(self, response: BrokerRegistrationResponse | None) -> None:
        if response is not None:
            self._is_refused_as_duplicate = response.error == errors.DUPLICATE_BROKER_REGISTRATION
        if response is None or response.error is not None:
            self._node.schedule(self._next_backoff_us(), self._register)
            return
        self._failures = 0
        self.broker_epoch = response.broker_epoch
        self._observe_state()
        self._owner.on_registered(response.broker_epoch)
        self._heartbeat()

    # --- heartbeats -----------------------------------------------------------------------------------------------

    def _heartbeat(self) -> None:
        self._timer = None
        if self._in_flight:
            self._is_overdue = True
            return
        self._in_flight = True
        request = BrokerHeartbeatRequest(
            self._node.node_id,
            self.broker_epoch,
            self._metadata_offset(),
            self.state == STARTING,
            self.state == PENDING_CONTROLLED_SHUTDOWN,
            self.offline_replicas,
        )
        self._channel.send(request, self._on_heartbeat)

    def _on_heartbeat(self, response: BrokerHeartbeatResponse | None) -> None:
        self._in_flight = False
        if self.state == SHUTTING_DOWN:
            return
        if response is None or response.error is not None:
            self._is_overdue = False
            if response is not None and response.error == errors.STALE_BROKER_EPOCH and self.must_register_again():
                self._register()
            else:
                self._schedule(self._next_backoff_us())
            return
        self._failures = 0
        self.fenced = response.is_fenced
        if self.state == STARTING and response.is_caught_up:
            self._enter(RECOVERY)
            self._owner.on_caught_up()
            self._schedule(0)
        elif self.state == RECOVERY and not response.is_fenced:
            self._enter(RUNNING)
            self._schedule(self._config.broker_heartbeat_interval_us)
        elif self.state == PENDING_CONTROLLED_SHUTDOWN and response.should_shut_down:
            self.begin_shutdown()
        else:
            self._schedule(self._interval_us())

    def must_register_again(self) -> bool:
        """Return whether a late registration has replaced this one, and so the metadata has a newer broker epoch."""
        return self._owner.registered_epoch() > self.broker_epoch

    def _interval_us(self) -> int:
        """Return the delay before the next heartbeat.

        Kafka uses 10 ms while starting, and 50 ms after the first response in a controlled shutdown. They are fractions
        of the 100 ms backoff here, so that they scale with the timing profile.
        """
        backoff_us = self._config.controller_channel_retry_backoff_us
        if self.state == STARTING:
            return backoff_us // 10
        if self.state == PENDING_CONTROLLED_SHUTDOWN and not self._got_shutdown_answer:
            self._got_shutdown_answer = True
            return backoff_us // 2
        return self._config.broker_heartbeat_interval_us

    def _next_backoff_us(self) -> int:
        """Return an exponential backoff, from 100 ms up to half the session timeout.

        Kafka 4.3 always waits broker.heartbeat.interval.ms, so its first retries come later.
        """
        backoff_us = self._config.controller_channel_retry_backoff_us << min(self._failures, 16)
        self._failures += 1
        return min(backoff_us, self._config.broker_session_timeout_us // 2)

    def _schedule(self, delay_us: int) -> None:
        cancel(self._timer)
        self._timer = self._node.schedule(0 if self._is_overdue else delay_us, self._heartbeat)
        self._is_overdue = False

    def _enter(self, state: str) -> None:
        self.state = state
        self._observe_state()

    def _observe_state(self) -> None:
        value = {"state": self.state, "incarnation_id": self.incarnation_id}
        self._node.observe("broker-state", value=value, broker_epoch=self.broker_epoch)
