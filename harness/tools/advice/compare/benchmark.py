"""A cluster for benchmarks: its topics exist before it starts, and it is observed and administered from outside."""

from collections.abc import Callable
from typing import Any, Final

from fencepost.harness.simulation.stepping import Stepper
from fencepost.harness.tools.advice.compare import assumptions
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import FencepostError
from fencepost.histories.event import CLASSES, OBSERVE, Event
from fencepost.histories.modes import Mode
from fencepost.histories.recorder import Recorder
from fencepost.histories.text.durations import SECOND_US
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.cluster.initial_topics.ensemble import KEEPING_STATES, write_zookeeper_topics
from fencepost.model.cluster.initial_topics.quorum import write_kraft_topics
from fencepost.model.cluster.initial_topics.topics import striped_topics
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.cluster.simulated_cluster import ClusterSetup, SimulatedCluster
from fencepost.model.cluster.zk_cluster import ZkCluster
from fencepost.model.configuration.modelled import ClientConfig, OldConsumerConfig
from fencepost.model.configuration.releases import Release
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.controller import AdminRequest

MODES: tuple[Mode, ...] = ("zk", "kraft")
#: The migration from ZooKeeper to KRaft is both a measurement and a mode.
MIGRATION: Final = "migration"
#: The virtual time after which a measurement is considered stuck.
TIMEOUT_US = 7_200 * SECOND_US
#: The idle time between startup and the measurement. It is longer than any session timeout.
REST_US = 30 * SECOND_US
PROBE_ID = 2001


def modes_of(what: str) -> tuple[Mode, ...]:
    """Return the modes in which a measurement is made."""
    return (MIGRATION,) if what == MIGRATION else MODES


class ListeningRecorder(Recorder):
    """A recorder that stores nothing and passes each observation to the listener for its class."""

    def __init__(self) -> None:
        super().__init__()
        self.listeners: dict[type[Event], Callable[[Any], None]] = {}

    def observe(
        self,
        time_us: int,
        f: str,
        node: int | None,
        key: str | None,
        value: Any,
        error: str | None,
        epochs: dict[str, int] | None,
    ) -> None:
        listener = self.listeners.get(CLASSES.get(f, Event))
        if listener is not None:
            listener(
                Event(
                    index=0,
                    time_us=time_us,
                    type=OBSERVE,
                    f=f,
                    process=None,
                    node=node,
                    key=key,
                    value=value,
                    error=error,
                    epochs=epochs,
                )
            )


class Probe(Node):
    """An admin client. It sends one request at a time, and retries after each error.

    answered_us: the time at which the current request succeeded, or None.
    """

    RETRY_US = 20_000

    def on_start(self) -> None:
        self.answered_us: int | None = None

    def administer(self, broker_id: int, operation: str, arguments: Callable[[int], dict[str, Any]]) -> None:
        """Send an operation to a broker until it succeeds.

        arguments: called with the attempt's number, from 0.
        """
        self.answered_us, self._broker_id, self._operation, self._arguments = None, broker_id, operation, arguments
        self._ask(0)

    def _ask(self, attempt: int) -> None:
        request = AdminRequest(self._operation, self._arguments(attempt))
        self.request(self._broker_id, "probe", request, TIMEOUT_US, self._on_answer, attempt)

    def _on_answer(self, response: Any, attempt: int) -> None:
        if response is not None and response.error is None:
            self.answered_us = self.now_us
        else:
            self.schedule(self.RETRY_US, self._ask, attempt + 1)


class Benchmark(Stepper):
    """One cluster with a given mode and number of partitions. `recorder` observes it, and `probe` sends it requests.

    reload_us: the time that the first controller needed from its election until it was ready; 0 with KRaft.
    """

    def __init__(self, mode: Mode, partitions: int, seed: int, release: Release | None = None) -> None:
        self.mode = mode
        self.partitions = partitions
        self.reload_us = 0
        self._claimed_us = 0
        self.recorder = ListeningRecorder()
        self.recorder.listeners = {ev.ControllerClaimed: self._on_claimed, ev.ControllerReady: self._on_ready}
        super().__init__(_make_cluster(mode, partitions, seed, release, self.recorder), SECOND_US)
        self.cluster.simulation.reports_copies = False
        self.probe = Probe(PROBE_ID, "probe", self.cluster.simulation, self.cluster.network)

    def start_and_settle(self) -> None:
        """Start the cluster, and wait until every partition has a leader and the cluster is idle."""
        self.cluster.start()
        self.probe.start()
        self.wait_for(self._is_led)
        self.sleep(REST_US)

    def _on_claimed(self, event: ev.ControllerClaimed) -> None:
        self._claimed_us = event.time_us

    def _on_ready(self, event: ev.ControllerReady) -> None:
        self.reload_us = event.time_us - self._claimed_us

    def _is_led(self) -> bool:
        return len(self.controllers()) == 1 and sum(map(len, map(self.led_by, self.cluster.brokers))) == self.partitions

    def wait_for(self, done: Callable[[], bool]) -> None:
        """Run until the condition holds. Raises FencepostError if it never does."""
        if not self.wait_until(done, TIMEOUT_US):
            raise FencepostError(
                f"compare: {self.mode} with {self.partitions} partitions did not become idle in "
                f"{TIMEOUT_US // SECOND_US} virtual seconds; please report it"
            )

    def controllers(self) -> list[int]:
        """Return the nodes that consider themselves the active controller."""
        return self.cluster.roles()["active-controller"]

    def led_by(self, broker_id: int) -> list[str]:
        """Return the partitions that a broker leads in its own view."""
        broker = self.cluster.running_brokers().get(broker_id)
        partitions = {} if broker is None else broker.replica_manager.partitions
        return [name for name, partition in partitions.items() if partition.role == LEADER]

    def bystander(self) -> int:
        """Return a broker that is neither the active controller nor a KRaft voter."""
        taken = (*self.controllers(), *self.cluster.controllers)
        return next(broker_id for broker_id in reversed(self.cluster.brokers) if broker_id not in taken)


def _make_cluster(
    mode: Mode, partitions: int, seed: int, release: Release | None, recorder: ListeningRecorder
) -> SimulatedCluster:
    kafka, client, world = assumptions.kafka_config(release), ClientConfig(), assumptions.world()
    brokers = tuple(range(1, 1 + assumptions.BROKERS))
    topics = striped_topics(partitions, assumptions.PARTITIONS_PER_TOPIC, brokers, assumptions.REPLICATION_FACTOR)
    composer = composer_with(
        (), mode, KEEPING_STATES if mode == "zk" else (), release=None if release is None else release.name
    )
    if mode == "zk":
        shape = Shape(brokers=assumptions.BROKERS, clients=0, zookeepers=assumptions.VOTERS)
        on_zookeeper = ZkCluster(
            ClusterSetup(seed, shape, kafka, client, world, composer, recorder),
            assumptions.zookeeper_config(),
            OldConsumerConfig(),
        )
        for server in on_zookeeper.ensemble.values():
            server.on_committed = None  # only checkers need this callback
        write_zookeeper_topics(on_zookeeper, topics)
        return on_zookeeper
    shape = Shape(controllers=assumptions.VOTERS, brokers=assumptions.BROKERS, clients=0, combined=True)
    on_quorum = KRaftCluster(ClusterSetup(seed, shape, kafka, client, world, composer, recorder))
    write_kraft_topics(on_quorum, topics)
    return on_quorum
