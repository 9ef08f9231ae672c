"""One run of Java programs against whole Kafka. The JVM and the simulated network take turns, so it repeats exactly."""

from collections.abc import Callable, Sequence
from functools import partial

from fencepost.harness.tools.applications.java.servers import BrokerLine, WholeKafkaServers
from fencepost.harness.tools.applications.real_brokers.execution import RealExecution
from fencepost.harness.tools.applications.real_brokers.relay import Line, Relay, decoded, encoded, is_answered
from fencepost.harness.tools.applications.real_brokers.stand_ins import SUPPORTED, StandInCluster, why_needs_model
from fencepost.harness.wire.broker.api import RequestFrame
from fencepost.harness.wire.broker.shared import Session, SharedContext
from fencepost.harness.wire.requests.missing_groups import STREAMS_GROUPS
from fencepost.harness.wire.spec import WireSpec
from fencepost.histories.errors import InputError
from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import members
from fencepost.nemesis.kinds.process import PowerLoss

#: How often a connection to a broker is closed if its client has gone.
_IDLE_US = 500_000
_KEEPS_POWER = "the files of a Java program are real, so its host cannot lose power"


class LockstepCluster(StandInCluster):
    """Stand-ins whose clock is that of the JVM."""

    real: WholeKafkaServers
    supported = SUPPORTED | {PowerLoss.name}

    def __init__(self, setup: ClusterSetup, real: WholeKafkaServers, on_zookeeper: bool) -> None:
        super().__init__(setup, real, on_zookeeper)
        real.wait = self._wait
        self.recorder.subscribe(real.copy_fault)

    def step(self, end_us: int) -> None:
        """Advance to the next event of either side, or to this time."""
        scheduler = self.simulation.scheduler
        scheduler.run_until(self.real.run(max(self.now_us, min(end_us, scheduler.next_us))))
        self.real.deliver()

    def run_until(self, end_us: int) -> None:
        scheduler = self.simulation.scheduler
        while self.now_us < end_us and not scheduler.stopped:
            self.step(end_us)
        scheduler.run_until(self.now_us)

    def _wait(self, time_s: float, until: Callable[[], bool]) -> None:
        end_us = self.now_us + round(time_s * 1_000_000)
        while self.now_us < end_us and not until():
            self.step(end_us)

    @classmethod
    def why_never(cls, faults: Sequence[Fault]) -> str | None:
        """Return why no run can have one of these faults, or None. For a target such as `peer`, `cannot` decides."""
        powerless = (member for fault in faults if fault.kind == PowerLoss.name for member in members(fault.target))
        if any("client" in (member.get("role"), member.get("type")) for member in powerless):
            return _KEEPS_POWER
        return why_needs_model(faults, cls.supported)

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        if kind == PowerLoss.name and node_id in self.client_ids:
            return _KEEPS_POWER
        return super().cannot(kind, node_id) or self.real.cannot(kind, node_id)

    def move_clock(self, node_id: int, by_us: int) -> None:
        if node_id in self.client_ids:
            self.real.jvm.move_clock(node_id, by_us)
        super().move_clock(node_id, by_us)

    def power_off(self, node_id: int) -> None:
        self._on_both("power_off", [node_id])


class _SteppedRelay(Relay):
    """A relay without threads. As there, each connection has one request at a time at its broker."""

    _cluster: LockstepCluster

    def __init__(self, cluster: LockstepCluster, context: SharedContext) -> None:
        super().__init__(cluster, context)
        self._brokers: dict[Session, BrokerLine] = {}
        #: The request of each connection that waits for its response.
        self._asked: dict[Session, RequestFrame] = {}
        self._close_idle()

    def _open(self, session: Session, line: Line) -> None:
        self._brokers[session] = self._cluster.real.connect(session.broker_id, 0)
        self._brokers[session].on_change = partial(self._on_queued, session)

    def _on_queued(self, session: Session) -> None:
        try:
            is_open = self._exchange(session, self._lines[session], self._brokers[session])
        except Exception as error:
            self._note_failure(error)
            is_open = False
        if not is_open:
            self._close(session)

    def _exchange(self, session: Session, line: Line, broker: BrokerLine) -> bool:
        """Pass on the response that has come, and the next requests. Return whether the connection stays open."""
        if broker.answers:
            asked = self._asked.pop(session)
            self._in_simulation(self._on_response, line, asked, decoded(asked, broker.answers.popleft()))
        while not (session in self._asked or line.requests.empty() or broker.is_closed):
            if not isinstance(frame := line.requests.get(), RequestFrame):
                return False
            broker.send_raw(encoded(frame))
            if is_answered(frame):
                self._asked[session] = frame
        return not broker.is_closed

    def _close(self, session: Session) -> None:
        self._brokers.pop(session).close()
        if (asked := self._asked.pop(session, None)) is not None:
            self._in_simulation(self._note_commit, asked, None)
        self._in_simulation(self._lines.pop(session).reply.hang_up)

    def _close_idle(self) -> None:
        for session, line in list(self._lines.items()):
            if not line.reply.connection.alive and session not in self._asked:
                self._close(session)
        self._cluster.schedule(_IDLE_US, self._close_idle)


class JavaExecution(RealExecution):
    """A run in which the stand-ins relay to whole Kafka. Raises InputError if its topics cannot be created."""

    cluster: LockstepCluster
    is_repeatable = True
    option = "--virtual-time"
    cluster_type = LockstepCluster
    relay_type = _SteppedRelay

    def __init__(self, spec: WireSpec, servers: WholeKafkaServers) -> None:
        try:
            super().__init__(spec, servers, servers.release)
        except EOFError as error:
            raise InputError(f"{self.option}: the servers have not started: {error}") from None

    def missing_features(self) -> dict[str, str]:
        return {feature: why for feature, why in super().missing_features().items() if feature != STREAMS_GROUPS}

    def finish(self) -> None:
        """Also check Kafka's own rules. If it has broken one, no violation of the programs counts."""
        super().finish()
        servers = self.cluster.real
        if doubts := servers.doubts or servers.broken_rules(self.spec, sorted(self.injector.fired)):
            self.header.doubts = list(doubts)
