"""Somebody else's cluster, which runs already: it is used as any application would, and judged by what that shows.

Only topics, groups and ACLs are touched whose names begin with a prefix that no other run has; they are removed in the
end, however it comes about. Nothing is done to its nodes but by the commands of the user's own.
"""

import secrets
import threading
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from kafka.admin import ConfigResource, ConfigResourceType
from kafka.errors import BrokerResponseError

from fencepost.harness.real.kafka.answers import FAILURES, name_of
from fencepost.harness.real.kafka.clients import KafkaClients, Work
from fencepost.harness.real.kafka.commands import COMMANDS_OF, Commands
from fencepost.harness.real.kafka.connector import Connector
from fencepost.harness.real.kafka.faults import draw_faults
from fencepost.harness.real.kafka.figures import figures
from fencepost.harness.real.kafka.footprint import clean_up
from fencepost.harness.real.kafka.observed import ObservedCluster, Operators
from fencepost.harness.real.kafka.observer import OBSERVATIONS, Observer
from fencepost.harness.real.site import Site
from fencepost.harness.real.spec import TrialSpec
from fencepost.harness.real.wall_clock import WallClock, WallRecorder
from fencepost.harness.spec import RunSpec, config_of
from fencepost.harness.words import count
from fencepost.harness.workload import TOPICS
from fencepost.histories.errors import FencepostError, InputError
from fencepost.histories.event import Event
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import client_fields
from fencepost.model.shape import Shape
from fencepost.nemesis.faults import Fault

_REPLICAS = 3
#: Shorter than Kafka's defaults, so that a run does not spend its time on waiting for what will not answer.
_CLIENTS = {
    "request.timeout.ms": "5000", "default.api.timeout.ms": "15000", "session.timeout.ms": "10000",
    "heartbeat.interval.ms": "1000", "max.poll.interval.ms": "60000", "delivery.timeout.ms": "15000"}
#: What decides whether an acknowledged record can be lost.
_DECIDING = ("min.insync.replicas", "unclean.leader.election.enable")


class NotRemoved(FencepostError):
    """Something of the run's is still on the cluster."""


class Found(NamedTuple):
    """What answers at the address. mode: `kraft` or `zk`."""

    mode: str
    brokers: tuple[int, ...]


class Elsewhere(Site):
    """The site of nodes that are not ours: it has no hosts. leave: called in the end."""

    def __init__(self, leave: Callable[[], None]) -> None:
        self.network = self.wires = self.why_no_network = None
        self.hosts = {}
        self._leave = leave

    def __exit__(self, *_: object) -> None:
        self._leave()


class ExistingCluster(ObservedCluster):
    """The brokers as the nemesis sees them: it can do to them what the user has commands for."""

    NOT_THERE = "on a cluster that runs already, only what there are commands for can be done"

    def __init__(
        self, site: Site, clock: WallClock, found: Found, clients: int, connector: Connector,
        commands: Commands, prefix: str,
    ) -> None:
        recorder = WallRecorder(clock)
        super().__init__(site, clock, recorder)
        self.brokers = found.brokers
        first = max(Shape().client_ids()[0], found.brokers[-1] + 1)
        self.client_ids = tuple(range(first, first + clients))
        self.connector = connector
        self.prefix = prefix
        self.observer = Observer(connector, recorder, [prefix + topic for topic in TOPICS], found.mode == "zk")
        self.operators = Operators(connector, clock, recorder)
        self._commands = commands
        #: Nodes that were struck and not mended -> the command that mends them.
        self._struck: dict[int, str] = {}

    def start(self) -> None:
        """It runs."""

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """See `Cluster`."""
        if kind not in COMMANDS_OF or (node_id is not None and node_id not in self.brokers):
            return self.NOT_THERE
        return self._commands.cannot(kind)

    def is_running(self, node_id: int) -> bool:
        """See `Cluster`."""
        return self._struck.get(node_id) != "start"

    def kill(self, node_id: int) -> None:
        """See `Cluster`."""
        self._strike(node_id, "kill", "start")

    def shut_down(self, node_id: int) -> None:
        """See `Cluster`."""
        self._strike(node_id, "stop", "start")

    def pause(self, node_id: int) -> None:
        """See `Cluster`."""
        self._strike(node_id, "pause", "resume")

    def start_node(self, node_id: int) -> None:
        """See `Cluster`."""
        self._mend(node_id, "start")

    def resume(self, node_id: int) -> None:
        """See `Cluster`."""
        self._mend(node_id, "resume")

    def _strike(self, node_id: int, name: str, remedy: str) -> None:
        self._struck[node_id] = remedy
        self._commands.run(name, node_id)
        self.observe("node-paused" if name == "pause" else "node-stopped", node_id,
                     {} if name == "pause" else {"how": "kill" if name == "kill" else "shutdown"})

    def _mend(self, node_id: int, remedy: str) -> None:
        if self._struck.get(node_id) == remedy:
            self._commands.run(remedy, node_id)
            del self._struck[node_id]
            self.observe("node-resumed" if remedy == "resume" else "node-started", node_id)

    def mend_all(self) -> None:
        """Undo what was done to the nodes, whatever has ended the run."""
        for node_id, remedy in list(self._struck.items()):
            self._mend(node_id, remedy)


class ExistingTarget:
    """See `one_trial.Target`. Raises InputError, in one line, where nobody can use the cluster.

    bootstrap: HOST:PORT each. security: see `command_config`. producer: the user's own settings, by Kafka's names.
    per_second: operations of the load.
    """

    name = "kafka"
    recovery_us = 120_000_000

    def __init__(
        self, bootstrap: Sequence[str], security: Mapping[str, Any], commands: Commands, clients: int,
        producer: Mapping[str, str], per_second: int, setup: dict[str, Any],
    ) -> None:
        self.setup = setup
        self.place = f"at {', '.join(bootstrap)}"
        self._commands = commands
        self._producer = producer
        self._per_second = per_second
        self._config = self._configured(Shape(clients=clients))
        self._connector = Connector(bootstrap, security, self._config.client, self._config.producer, producer)
        self._found = _look_at(self._connector)
        brokers = self._found.brokers
        self._shape = Shape(brokers=len(brokers), clients=clients, own_broker_ids=brokers)
        self._config = self._configured(self._shape)
        self.mode = self.kinds_mode = self._found.mode
        self.nodes = f"{count(len(brokers), 'broker')}, {clients} clients"
        self._prefix = f"fencepost-{secrets.token_hex(4)}-"
        self._settings: dict[str, str] = {}
        self._cluster: ExistingCluster | None = None
        self._clients: KafkaClients | None = None

    def _configured(self, shape: Shape) -> Any:
        own = {name: value for name, value in self._producer.items() if name in client_fields()}
        return config_of(RunSpec(
            seed=0, profile=AS_CONFIGURED, shape=shape, consumer_properties=_CLIENTS,
            properties={"default.replication.factor": str(min(_REPLICAS, shape.brokers))},
            producer_properties={**_CLIENTS, **own}))

    def site(self) -> "Elsewhere":
        """Nowhere on this machine; leaving it cleans up."""
        return Elsewhere(self._leave)

    def _leave(self) -> None:
        """Mend the nodes and remove what the run has made, whatever has ended it. Raises NotRemoved."""
        try:
            if self._cluster is not None:
                self._cluster.clock.stop()
                self._cluster.mend_all()
        finally:
            if self._clients is not None:
                self._clients.stop()
                left = clean_up(self._connector, self._prefix)
                if left:
                    raise NotRemoved(f"not removed from the cluster: {', '.join(left)}")

    def cluster(self, site: Site, clock: WallClock) -> ExistingCluster:
        """The cluster that was found."""
        self._cluster = ExistingCluster(
            site, clock, self._found, self._shape.clients, self._connector, self._commands, self._prefix)
        return self._cluster

    def clients(self, cluster: ExistingCluster, spec: TrialSpec) -> KafkaClients:
        """Those who use it."""
        work = Work(spec, self._shape, self._config, {}, self._per_second, self._prefix, bool(self._producer))
        self._clients = KafkaClients(
            work, self._connector, cluster.clock, cluster.recorder, [_start_thread] * self._shape.clients,
            self.recovery_us)
        return self._clients

    def draw(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        """A schedule of these kinds."""
        return draw_faults(seed, duration_us, kinds, self._config, self.mode == "zk")

    def header(self, _cluster: ExistingCluster) -> dict[str, Any]:
        """What checkers and reports are told besides."""
        acks = {"producer_properties": {"acks": self._config.producer.acks}} if self._producer else {}
        return {"release": "", "observations": list(OBSERVATIONS), "excuses": True,
                "topic_config": _settings(self._connector, self._prefix + TOPICS[0]), **acks}

    def figures(self, header: dict[str, Any], events: Sequence[Event]) -> dict[str, list[str]]:
        """What people ask besides the verdict."""
        return figures(header, events)


def _start_thread(target: Any, *arguments: Any) -> threading.Thread:
    thread = threading.Thread(target=target, args=arguments, name="client", daemon=True)
    thread.start()
    return thread


def _look_at(connector: Connector) -> Found:
    """Which brokers there are, and whether a quorum controls them."""
    try:
        client = connector.administrator()
    except FAILURES as failure:
        raise InputError(
            f"{', '.join(connector.bootstrap)}: no Kafka broker lets us in ({name_of(failure)}); is the address right, "
            "and does --command-config say the protocol, user and password that this listener wants?") from None
    try:
        brokers = tuple(sorted(broker["broker_id"] for broker in client.describe_cluster()["brokers"]))
        try:
            client.describe_metadata_quorum()
        except BrokerResponseError as failure:
            # Who may not ask is told so; who asks a broker on ZooKeeper is told that there is no such request.
            return Found("kraft" if "AUTHORIZATION" in name_of(failure) else "zk", brokers)
        except FAILURES:
            return Found("zk", brokers)
        return Found("kraft", brokers)
    finally:
        client.close()


def _settings(connector: Connector, topic: str) -> dict[str, str]:
    """What holds for the run's topics; nothing where nobody says it."""
    try:
        client = connector.administrator()
        try:
            found = client.describe_configs([ConfigResource(ConfigResourceType.TOPIC, topic)], config_filter="all")
            return {name: found["topic"][topic][name]["value"] for name in _DECIDING}
        finally:
            client.close()
    except (*FAILURES, KeyError):
        return {}
