"""One run of real clients against real brokers. The simulation cannot replay it, so it has no recording.

The clients connect to stand-ins: nodes of the simulated network, one for each real broker, which relay the requests
to it. So the simulation's network faults and its record of the clients' requests work as without real brokers. The
view is what Fencepost's own client has last read from the real cluster: leaders, logs and health. A gap is a reason
why the run cannot be called valid.
"""

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import latencies
from fencepost.harness.tools.applications.real_brokers.relay import Relay
from fencepost.harness.tools.applications.real_brokers.stand_ins import (
    IN_SYNC,
    Servers,
    StandInCluster,
    why_needs_model,
)
from fencepost.harness.tools.applications.real_brokers.survey import Survey
from fencepost.harness.wire.broker.api import MalformedFrame, request_frames
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.harness.wire.server import WireServer
from fencepost.harness.wire.spec import Topic, WireSpec
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import RELAYED_KAFKA, Header
from fencepost.histories.vocabulary import AppClusterUnhealthy
from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.protocol import errors
from fencepost.nemesis.core.faults import Fault

_SURVEY_S = 0.3
#: The time in which the cluster must be healthy, from its start or from the end of a fault.
_RECOVERY_S = 120
#: A cluster that is not healthy for longer can be the reason for a stall.
_HICCUP_S = 10
#: The answers to CreateTopics that a retry can get.
_NO_REFUSALS = (None, errors.TOPIC_ALREADY_EXISTS, errors.REQUEST_TIMED_OUT, errors.NOT_CONTROLLER)


class RealExecution(WireExecution):
    """A run in which simulated nodes relay to real brokers. Raises InputError if its topics cannot be created.

    release: of the servers.
    """

    cluster: StandInCluster
    view: Survey
    is_simulated = is_repeatable = False
    #: What the user has chosen these brokers with.
    option = "--real-kafka"
    cluster_type: type[StandInCluster] = StandInCluster
    relay_type: type[Relay] = Relay

    def __init__(self, spec: WireSpec, servers: Servers, release: str) -> None:
        self._servers = servers
        #: When the cluster was last healthy, or had a fault.
        self._explained_s = self._servers.monotonic_s()
        super().__init__(spec)
        self.header.update(Header(target=RELAYED_KAFKA, release=release, gaps=[], recovery_checked=True))
        self._tick()

    def _tick(self) -> None:
        """Schedule an empty event each second.

        The relaying nodes have no timers, and the server sleeps until an event.
        """
        self.cluster.schedule(1_000_000, self._tick)

    def _new_cluster(self, spec: RunSpec, config: EffectiveConfig, refusals: object, acts: object) -> StandInCluster:
        world = latencies(spec.profile, spec.steady)
        setup = ClusterSetup(spec.seed, spec.shape, config.kafka, config.client, world, Composer(), self.recorder)
        cluster = self.cluster_type(setup, self._servers, spec.mode == "zk")
        self.relay = self.relay_type(cluster, self.context)
        frames: list[type] = [MalformedFrame, *request_frames(spec.mode).values()]
        for broker in cluster.brokers:
            cluster.servers[broker].listeners = dict.fromkeys(frames, self.relay.on_frame)
        return cluster

    def _new_view(self) -> Survey:
        return Survey(self.cluster, self.relay, self.wire_spec)

    def _start_services(self) -> None:
        names = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, *(topic.name for topic in self.wire_spec.topics)]

        def is_ready() -> bool:
            for broker in self.cluster.brokers:  # in ZooKeeper mode, only the controller creates topics
                with suppress(OSError):
                    for key_type in (0, 1):  # the search for a coordinator makes Kafka create its topic
                        self.view.ask(broker, "find_coordinator", key="-", key_type=key_type)
                    self._create(
                        broker, [topic for topic in self.wire_spec.topics if topic.name not in self.view.topics()]
                    )
            return self.view.why_unhealthy is None and self.view.topics().keys() >= {*names}

        if not self._await(is_ready):
            why = self.view.why_unhealthy or "Kafka's own topics were not created"
            raise InputError(f"{self.option}: after {_RECOVERY_S} s, {why}; check the brokers' properties")

    def _create(self, broker: int, topics: Sequence[Topic]) -> None:
        for topic in topics:
            configs = {**self.spec.topic_config, **topic.configs}
            asked = {
                "name": topic.name,
                "num_partitions": topic.partitions,
                "replication_factor": topic.replication_factor,
                "configs": [{"name": name, "value": value} for name, value in configs.items()],
            }
            (answer,) = self.view.ask(broker, "create_topics", topics=[asked], timeout=2_000)["topics"]
            if answer["error_code"] not in _NO_REFUSALS:
                raise InputError(f"topic {topic.name}: the cluster refused to create it: {answer['error_message']}")

    def _checked(self, faults: Sequence[Fault | dict[str, Any]]) -> list[Fault]:
        schedule = super()._checked(faults)
        # Refuse a fault of the user's that only simulated brokers support. Generated ones are skipped.
        if why := why_needs_model((fault for fault in schedule if not fault.is_generated), self.cluster.supported):
            raise InputError(f"{self.option}: {why}; leave one of them out")
        return schedule

    # --- watching the real cluster ------------------------------------------------------------------------------------

    def look(self) -> None:
        """Poll the real cluster's leaders, logs and health. Raises EOFError or OSError if its process has failed."""
        cluster, was_healthy = self.cluster, self.view.why_unhealthy is None
        with self.relay.locked():
            self._servers.order("restart_exited", cluster.stopped_servers())
        cluster.known_roles, exits = self._servers.status()
        self.view.update()
        with self.relay.locked():
            # In ZooKeeper mode, a broker exits if the session of its killed process still has its id.
            if exits and not cluster.zookeepers:
                self.context.note_gap(exits[0])
            if self.view.why_unhealthy is None or self.injector.has_passing_faults:
                self._explained_s = self._servers.monotonic_s()
            self._note_health(was_healthy)

    def _note_health(self, was_healthy: bool) -> None:
        """Report the health of the real cluster after each poll.

        When it is whole again, trigger the faults that wait for that, such as the next step of a rolling restart. While
        it recovers, record that in the history. If it is unhealthy without a cause or for too long, set
        `why_unavailable`, so that the application is not blamed for a stall.
        """
        cluster, why = self.cluster, self.view.why_unhealthy
        if why is None:
            if not was_healthy and not cluster.stopped_servers():
                cluster.node(cluster.brokers[0]).at_point(IN_SYNC)
        elif self._servers.monotonic_s() < self._explained_s + _RECOVERY_S:
            self.recorder.observe(cluster.now_us, AppClusterUnhealthy.F, None, None, {"why": why}, None, None)
            if (
                cluster.now_us
                and not self.injector.fired
                and self._servers.monotonic_s() > self._explained_s + _HICCUP_S
            ):
                self.why_unavailable = f"the real cluster was not healthy, without any fault: {why}"
        else:
            self.why_unavailable = f"the real cluster has not recovered within {_RECOVERY_S} s: {why}"
            self.context.note_gap(self.why_unavailable)

    def _await(self, is_done: Callable[[], bool]) -> bool:
        """Poll the real cluster until the condition holds or a recovery is overdue. Return whether it holds."""
        deadline_s = self._servers.monotonic_s() + _RECOVERY_S
        while self._servers.monotonic_s() < deadline_s:
            self.look()
            if is_done():
                return True
            self._servers.sleep(_SURVEY_S)
        return False

    def finish(self) -> None:
        """Heal the cluster, wait until it has recovered, and read its logs. Without that, the run has no final logs."""

        def has_recovered() -> bool:
            return self.view.has_recovered(self.injector.outside())

        self.take(Kind.FINISH)
        with suppress(EOFError, OSError):
            if self._await(has_recovered):
                # Read the logs again from their start, because our copies may have records that were lost since.
                self.view.forget_logs()
                if self._await(has_recovered):
                    self._next_check_us = max(self._next_check_us, self.cluster.now_us + 1)
                    self.run_to_end()
                    return
        self.context.note_gap(f"the real cluster's logs could not be read: {self.view.why_unhealthy or 'it has ended'}")


class RelayServer(WireServer):
    """The sockets of a `RealExecution`, and the thread that watches its cluster."""

    def __init__(self, execution: RealExecution, host: str, port: int, advertised_host: str | None) -> None:
        super().__init__(execution, host, port, advertised_host)
        self._real = execution
        execution.relay.locked = self.locked
        self._watching = threading.Thread(target=self._watch, name="survey", daemon=True)

    def start(self) -> None:
        super().start()
        self._watching.start()

    def stop(self) -> None:
        with self.locked():
            self._real.relay.is_open = False
        if self._watching.ident is not None:
            self._watching.join()
        super().stop()

    def skip(self, time_us: int) -> None:
        """Sleep for this time, because the clock of real brokers cannot be moved ahead."""
        self.sleep(time_us / 1_000_000)

    def _watch(self) -> None:
        try:
            while self._real.relay.is_open:
                self._real.look()
                self.sleep(_SURVEY_S)
        except Exception as error:
            self.execution.context.note_gap(f"the real servers could not be watched: {type(error).__name__}: {error}")
            self.error = error
