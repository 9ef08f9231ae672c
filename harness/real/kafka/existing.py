"""Somebody else's cluster, which runs already: it is used as any application would, and judged by what that shows.

Only topics, groups and ACLs are touched whose names begin with a prefix that no other run has; they are removed in the
end, however it comes about. Nothing is done to its nodes but by the commands of the user's own.
"""

import threading
from collections.abc import Mapping, Sequence
from contextlib import closing
from secrets import token_hex
from typing import Any, NamedTuple

from kafka import KafkaAdminClient
from kafka.errors import for_code

from fencepost.checkers.kafka.black_box.refusals import is_denied, is_refusal
from fencepost.harness.real.deadlines import within
from fencepost.harness.real.kafka.access import connect
from fencepost.harness.real.kafka.answers import FAILURES, name_of
from fencepost.harness.real.kafka.clients import KafkaClients, Work
from fencepost.harness.real.kafka.codecs import require_codec
from fencepost.harness.real.kafka.commands import COMMANDS_OF, CommandFailed, Commands
from fencepost.harness.real.kafka.connector import Connector, api_keys
from fencepost.harness.real.kafka.faults import draw_faults
from fencepost.harness.real.kafka.figures import figures
from fencepost.harness.real.kafka.footprint import clean_up, may_have_acls
from fencepost.harness.real.kafka.observed import ObservedCluster, Operators
from fencepost.harness.real.kafka.observer import OBSERVATIONS, Observer
from fencepost.harness.real.site import Site
from fencepost.harness.real.spec import TrialSpec
from fencepost.harness.real.wall_clock import WallClock, WallRecorder
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.simulation.workload import PARTITIONS, TOPICS
from fencepost.harness.text.words import count
from fencepost.histories.errors import InputError
from fencepost.histories.event import OK, Event
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

_REPLICAS = 3
_PREFIX = "fencepost-"
#: Shorter than Kafka's defaults, so that a run does not spend its time on waiting for what will not answer.
_CLIENTS = {
    "request.timeout.ms": "5000", "default.api.timeout.ms": "15000", "session.timeout.ms": "10000",
    "heartbeat.interval.ms": "1000", "max.poll.interval.ms": "60000", "delivery.timeout.ms": "15000"}
#: What decides whether an acknowledged record can be lost.
_DECIDING = ("min.insync.replicas", "unclean.leader.election.enable")
#: The mode of brokers that have neither a KRaft quorum nor ZooKeeper, such as other implementations of the protocol.
OTHER_MODE = "kafka-compatible"
_LEADER_AND_ISR, _DESCRIBE_QUORUM = 4, 55
#: For a few requests in a row.
_ASKING_S = 60
#: A broker that answers so often while it should be down or paused, and never fails to, was not affected.
_UNAFFECTED_ANSWERS = 4
_STATE_BEFORE = {"start": "down", "resume": "paused"}


class Found(NamedTuple):
    """What answers at the address. mode: `kraft`, `zk` or `OTHER_MODE`. settings: what a new topic gets, if known."""

    mode: str
    brokers: tuple[int, ...]
    settings: dict[str, Any]


class _Pending(NamedTuple):
    """A fault to be undone: the command, its event's index, and the observer's counts after the command."""

    command: str
    fault: int | None
    answered: int
    missed: int


class Elsewhere(Site):
    """The site of nodes that are not ours: it has no hosts."""

    def __init__(self) -> None:
        self.network = self.wires = self.why_no_network = None
        self.hosts = {}

    def __exit__(self, *_: object) -> None:
        pass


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
        self.observer = Observer(connector, recorder, [prefix + topic for topic in TOPICS], found.mode != "kraft")
        self.operators = Operators(connector, clock, recorder)
        self._commands = commands
        #: (broker, the command that undoes it) -> the fault.
        self._pending: dict[tuple[int, str], _Pending] = {}

    def start(self) -> None:
        """It runs."""

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """See `Cluster`."""
        if kind not in COMMANDS_OF:
            return self.NOT_THERE
        if node_id is not None and node_id not in self.brokers:
            return f"node {node_id} is no broker of this cluster"
        return self._commands.cannot(kind)

    def is_running(self, node_id: int) -> bool:
        """See `Cluster`."""
        return (node_id, "start") not in self._pending

    def kill(self, node_id: int) -> None:
        """See `Cluster`."""
        self._strike(node_id, "kill", "start")

    def shut_down(self, node_id: int) -> None:
        """See `Cluster`; a paused process could not shut down."""
        self._mend(node_id, "resume")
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
        if (node_id, remedy) in self._pending:
            return
        fault = self.recorder.fault_under_way
        # Also a command that fails may have done its work, so its remedy is run in any case.
        self._pending[node_id, remedy] = _Pending(name, None, 0, 0)
        failure = self._run(name, node_id)
        if failure is not None:
            self.gaps.append(failure)
            if fault is not None:
                self.recorder.amend_fault(fault, failure)
            return
        self._pending[node_id, remedy] = _Pending(
            name, fault, self.observer.answered[node_id], self.observer.missed[node_id])
        if name == "pause":
            self.observe("node-paused", node_id)
        else:
            self._pending.pop((node_id, "resume"), None)
            self.observe("node-stopped", node_id, {"how": "kill" if name == "kill" else "shutdown"})

    def _mend(self, node_id: int, remedy: str) -> None:
        pending = self._pending.get((node_id, remedy))
        if pending is None:
            return
        if pending.fault is not None and self.observer.missed[node_id] == pending.missed and (
                self.observer.answered[node_id] - pending.answered >= _UNAFFECTED_ANSWERS):
            self.recorder.amend_fault(pending.fault, f"node {node_id} went on answering after --{pending.command}")
        failure = self._run(remedy, node_id)
        if failure is not None:
            self.give_up(failure)
            return
        del self._pending[node_id, remedy]
        self.observe("node-resumed" if remedy == "resume" else "node-started", node_id)

    def _run(self, name: str, node_id: int) -> str | None:
        """Run one of the user's commands; how it failed, or None."""
        try:
            self._commands.run(name, node_id)
        except CommandFailed as failure:
            self.warnings.append(str(failure))
            return failure.summary
        return None

    def restore(self) -> None:
        """See `RealCluster`: resume and start the brokers, each whatever becomes of the others."""
        super().restore()
        for node_id, remedy in sorted(self._pending):
            self._mend(node_id, remedy)

    def clean_up(self) -> list[str]:
        """See `RealCluster`."""
        brokers = [f"broker {node_id} may still be {_STATE_BEFORE[remedy]}, because --{remedy} failed"
                   for node_id, remedy in sorted(self._pending)]
        return brokers + clean_up(self.connector, self.prefix, may_have_acls(self.recorder.events))


class ExistingTarget:
    """See `one_trial.Target`. Raises InputError, in one line, where nobody can use the cluster.

    bootstrap: HOST:PORT each. security: see `command_config`. producer: the user's own settings, by Kafka's names.
    per_second: operations of the load.
    """

    name = "kafka"
    site = Elsewhere
    recovery_us = 120_000_000
    #: There are no logs of servers, and no setting of theirs is given.
    secrets: Sequence[str] = ()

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
        self._prefix = f"{_PREFIX}{token_hex(4)}-"
        self._found = _look_at(self._connector, self._prefix + TOPICS[0])
        require_codec(self._found.settings.get("compression.type"), "the cluster's default for topics")
        brokers = self._found.brokers
        self._shape = Shape(brokers=len(brokers), clients=clients, own_broker_ids=brokers)
        self._config = self._configured(self._shape)
        self.mode = self._found.mode
        self.kinds_mode = "zk" if self.mode == "zk" else "kraft"
        self.nodes = f"{count(len(brokers), 'broker')}, {clients} clients"
        self._load: dict[str, Any] = {}

    def _configured(self, shape: Shape) -> Any:
        own = {name: value for name, value in self._producer.items() if name in client_fields()}
        return config_of(RunSpec(
            seed=0, profile=AS_CONFIGURED, shape=shape, consumer_properties=_CLIENTS,
            properties={"default.replication.factor": str(min(_REPLICAS, shape.brokers))},
            producer_properties={**_CLIENTS, **own}))

    def cluster(self, site: Site, clock: WallClock) -> ExistingCluster:
        """The cluster that was found."""
        return ExistingCluster(
            site, clock, self._found, self._shape.clients, self._connector, self._commands, self._prefix)

    def clients(self, cluster: ExistingCluster, spec: TrialSpec) -> KafkaClients:
        """Those who use it."""
        work = Work(spec, self._shape, self._config, {}, self._per_second, self._prefix, bool(self._producer))
        self._load = work.load_header
        return KafkaClients(
            work, self._connector, cluster.clock, cluster.recorder, [_start_thread] * self._shape.clients)

    def draw(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        """A schedule of these kinds."""
        return draw_faults(seed, duration_us, kinds, self._config, self.mode == "zk")

    def header(self, cluster: ExistingCluster) -> dict[str, Any]:
        """What checkers and reports are told besides."""
        acks = {"producer_properties": {"acks": self._config.producer.acks}} if self._producer else {}
        described = (event.value["entries"] for event in reversed(cluster.recorder.events)
                     if event.f == "describe-config" and event.type == OK and event.key == self._prefix + TOPICS[0])
        settings = next(described, self._found.settings)
        return {"release": "", "observations": list(OBSERVATIONS), "excuses": True,
                "topic_config": {name: settings[name] for name in _DECIDING if name in settings}, **self._load, **acks}

    def figures(self, header: dict[str, Any], events: Sequence[Event]) -> dict[str, list[str]]:
        """What people ask besides the verdict."""
        return figures(header, events)


def _start_thread(target: Any, *arguments: Any) -> threading.Thread:
    thread = threading.Thread(target=target, args=arguments, name="client", daemon=True)
    thread.start()
    return thread


def _look_at(connector: Connector, topic: str) -> Found:
    """Which brokers there are, what controls them, and whether they would create a topic of that name.

    Raises InputError, in one line.
    """
    client = connect(connector)

    def ask() -> Found:
        with closing(client):
            brokers = tuple(sorted(broker["broker_id"] for broker in client.describe_cluster()["brokers"]))
            keys = api_keys(client)
            mode = "kraft" if _DESCRIBE_QUORUM in keys else "zk" if _LEADER_AND_ISR in keys else OTHER_MODE
            return Found(mode, brokers, _would_create(client, topic, min(_REPLICAS, len(brokers))))

    try:
        return within(_ASKING_S, ask)
    except FAILURES as failure:
        raise InputError(
            f"{', '.join(connector.bootstrap)}: the broker answers, but the cluster cannot be asked "
            f"({name_of(failure)}); can this machine reach the addresses in its advertised.listeners?") from None


def _would_create(client: KafkaAdminClient, topic: str, replicas: int) -> dict[str, Any]:
    """The settings that the topic would get; nothing is created. Raises InputError if it would be refused."""
    (answer,) = client.create_topics(
        {topic: {"num_partitions": PARTITIONS, "replication_factor": replicas}}, validate_only=True,
        raise_errors=False)["topics"]
    error = name_of(for_code(answer["error_code"]))
    # Without Describe the run's topics would seem to be gone, and could not be found for the clean-up.
    (described,) = client.describe_topics([topic])
    for right, refusal in (("Create", error), ("Describe", name_of(for_code(described["error_code"])))):
        if is_denied(refusal):
            raise InputError(f"the user lacks the right {right} on topics with the prefix {_PREFIX} ({refusal}); "
                             "grant All on topics and groups with this prefix")
    if is_refusal(error):
        raise InputError(f"the cluster refuses a topic with {PARTITIONS} partitions and {count(replicas, 'replica')} "
                         f"({error}): {answer.get('error_message') or 'no reason given'}")
    return {name: entry["value"] for name, entry in (answer.get("configs") or {}).items()}
