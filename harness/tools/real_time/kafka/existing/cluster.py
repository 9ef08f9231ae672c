"""A run on a cluster that already exists. Fencepost uses it like any application, and checks what the clients see.

The run touches only topics, groups and ACLs with its own unique prefix, and removes them however it ends. Faults are
injected only through the user's commands.

`ExistingTarget` inspects the cluster, and gives the code that all real runs share its clients, its random faults and
the history's header. `ExistingCluster` runs the commands. A command may succeed without any effect, so a
`MetadataObserver` polls every broker. If the target has kept answering, `amend_fault` marks the fault as not injected.
`give_up` rules out VALID, and cancels the check that the clients recover. `observe` writes an event to the history.
"""

import threading
from collections.abc import Mapping, Sequence
from contextlib import closing
from secrets import token_hex
from typing import Any, Final, NamedTuple

from kafka import KafkaAdminClient
from kafka.errors import for_code

from fencepost.checkers.kafka.black_box.refusals import is_denied, is_refusal
from fencepost.harness.engines.servers.clients.choice import ClientChoice
from fencepost.harness.engines.servers.clients.figures import figures
from fencepost.harness.engines.servers.connection.bootstrap import connect
from fencepost.harness.engines.servers.connection.codecs import require_codec
from fencepost.harness.engines.servers.connection.connector import Connector, api_keys
from fencepost.harness.engines.servers.connection.failures import FAILURES, name_of
from fencepost.harness.engines.servers.observation.metadata import OBSERVATIONS
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.runtime.deadlines import within
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox
from fencepost.harness.tools.real_time.kafka.clients.plan import WorkloadPlan
from fencepost.harness.tools.real_time.kafka.clients.pool import KafkaClients
from fencepost.harness.tools.real_time.kafka.existing.cleanup import clean_up, may_have_acls
from fencepost.harness.tools.real_time.kafka.existing.commands import COMMANDS_OF, CommandFailed, Commands
from fencepost.harness.tools.real_time.kafka.observation.observer import MetadataObserver
from fencepost.harness.tools.real_time.kafka.observation.polled_cluster import Operators, PolledCluster
from fencepost.harness.tools.real_time.kafka.schedule import random_kafka_schedule
from fencepost.harness.tools.real_time.run.sandbox_cluster import SandboxTarget
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.errors import InputError
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.modes import HistoryMode, Mode
from fencepost.histories.recorder import SkipReason
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import DescribeConfig
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

_REPLICAS = 3
_PREFIX = "fencepost-"
#: Shorter than Kafka's defaults, so that a run does not spend its time waiting for dead brokers.
_CLIENTS = {
    "request.timeout.ms": "5000",
    "default.api.timeout.ms": "15000",
    "session.timeout.ms": "10000",
    "heartbeat.interval.ms": "1000",
    "max.poll.interval.ms": "60000",
    "delivery.timeout.ms": "15000",
}
#: The topic settings that decide whether an acknowledged record can be lost.
_DURABILITY_SETTINGS = ("min.insync.replicas", "unclean.leader.election.enable")
#: The mode of brokers that have neither a KRaft quorum nor ZooKeeper, such as other implementations of the protocol.
OTHER_MODE: Final = "kafka-compatible"
#: Kafka's API keys. A broker's support for them shows ZooKeeper mode, KRaft mode and KIP-848, in this order.
_LEADER_AND_ISR, _DESCRIBE_QUORUM, _CONSUMER_GROUP_HEARTBEAT = 4, 55, 68
#: The time limit for the first few requests together.
_INSPECTION_LIMIT_S = 60
#: A fault had no effect if the broker answered this often during it, and never failed to answer.
_UNAFFECTED_ANSWERS = 4
#: undo command -> the state in which the broker stays if that command fails
_STATE_BEFORE = {"start": "down", "unpause": "paused"}


class ClusterInfo(NamedTuple):
    """The mode, the brokers and the topic defaults of an existing cluster.

    mode: `kraft`, `zk` or `OTHER_MODE`.
    settings: the settings that a new topic would get; empty if the brokers do not report them.
    """

    mode: HistoryMode
    brokers: tuple[int, ...]
    settings: dict[str, Any]
    has_consumer_protocol: bool = False


class _Pending(NamedTuple):
    """A fault that must be undone.

    command: "kill", "stop" or "pause".
    fault: the index of its event in the history; None if it has none, or if the command did not succeed.
    answered, missed: how many of the observer's polls the broker had answered and missed when the command ended.
    """

    command: str
    fault: int | None
    answered: int
    missed: int


class NoSandbox(Sandbox):
    """A sandbox holds the hosts and the network that Fencepost creates for a run. Here it creates none."""

    def __init__(self) -> None:
        self.network = self.link_control = self.why_no_network = None
        self.hosts = {}

    def __exit__(self, *_: object) -> None:
        pass


class ExistingCluster(PolledCluster):
    """The brokers of an existing cluster. Only faults for which the user gave commands can be injected."""

    NOT_APPLICABLE = "on an existing cluster, only faults with a command (--kill, --stop, --pause) can be injected"

    def __init__(
        self,
        sandbox: Sandbox,
        clock: WallClock,
        found: ClusterInfo,
        clients: int,
        connector: Connector,
        commands: Commands,
        prefix: str,
    ) -> None:
        recorder = RunRecorder(clock)
        super().__init__(sandbox, clock, recorder)
        self.brokers = found.brokers
        # Clients have node ids too. They start where a simulation's do, or else above the last broker's.
        first = max(Shape().client_ids()[0], found.brokers[-1] + 1)
        self.client_ids = tuple(range(first, first + clients))
        self.connector = connector
        self.prefix = prefix
        self.observer = MetadataObserver(
            connector, recorder, [prefix + topic for topic in TOPICS], found.mode != "kraft"
        )
        self.operators = Operators(connector, clock, recorder)
        self._commands = commands
        #: (broker, undo command) -> the fault.
        self._pending: dict[tuple[int, str], _Pending] = {}

    def start(self) -> None:
        """Do nothing: the cluster is running."""

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """Return why this kind of fault cannot be injected at this node, or None."""
        if kind not in COMMANDS_OF:
            return self.NOT_APPLICABLE
        if node_id is not None and node_id not in self.brokers:
            return SkipReason.of("{node} is not a broker of this cluster", node_id)
        return self._commands.cannot(kind)

    def is_running(self, node_id: int) -> bool:
        return (node_id, "start") not in self._pending

    def kill(self, node_id: int) -> None:
        self._inject(node_id, "kill", "start")

    def shut_down(self, node_id: int) -> None:
        """Stop the broker. It is resumed first, because a paused process cannot shut down."""
        self._undo(node_id, "unpause")
        self._inject(node_id, "stop", "start")

    def pause(self, node_id: int) -> None:
        self._inject(node_id, "pause", "unpause")

    def start_node(self, node_id: int) -> None:
        self._undo(node_id, "start")

    def resume(self, node_id: int) -> None:
        self._undo(node_id, "unpause")

    def _inject(self, node_id: int, name: str, undo: str) -> None:
        if (node_id, undo) in self._pending:
            return
        fault = self.recorder.fault_under_way
        # A command that fails may still have had an effect, so its undo command runs in any case.
        self._pending[node_id, undo] = _Pending(name, fault=None, answered=0, missed=0)
        failure = self._run(name, node_id)
        if failure is not None:
            self.gaps.append(failure)
            if fault is not None:
                self.recorder.amend_fault(fault, failure)
            return
        self._pending[node_id, undo] = _Pending(
            name, fault, self.observer.answered[node_id], self.observer.missed[node_id]
        )
        if name == "pause":
            self.observe("node-paused", node_id)
        else:
            # The process has ended, so an earlier pause needs no resume.
            self._pending.pop((node_id, "unpause"), None)
            self.observe("node-stopped", node_id, {"how": "kill" if name == "kill" else "shutdown"})

    def _undo(self, node_id: int, undo: str) -> None:
        pending = self._pending.get((node_id, undo))
        if pending is None:
            return
        if (
            pending.fault is not None
            and self.observer.missed[node_id] == pending.missed
            and (self.observer.answered[node_id] - pending.answered >= _UNAFFECTED_ANSWERS)
        ):
            why = SkipReason.of("{node} kept answering after --" + pending.command, node_id)
            self.recorder.amend_fault(pending.fault, why)
        failure = self._run(undo, node_id)
        if failure is not None:
            self.give_up(failure)
            return
        del self._pending[node_id, undo]
        self.observe("node-resumed" if undo == "unpause" else "node-started", node_id)

    def _run(self, name: str, node_id: int) -> str | None:
        """Run one of the user's commands. Return how it failed, or None."""
        try:
            self._commands.run(name, node_id)
        except CommandFailed as failure:
            self.warnings.append(str(failure))
            return failure.summary
        return None

    def restore(self) -> None:
        """Resume and start every broker, even if the command fails for another one."""
        super().restore()
        for node_id, undo in sorted(self._pending):
            self._undo(node_id, undo)

    def clean_up(self) -> list[str]:
        """Remove the run's topics, groups and ACLs. Return messages about whatever could not be restored."""
        brokers = [
            f"broker {node_id} may still be {_STATE_BEFORE[undo]}, because --{undo} failed"
            for node_id, undo in sorted(self._pending)
        ]
        return brokers + clean_up(self.connector, self.prefix, may_have_acls(self.recorder.events))


class ExistingTarget(SandboxTarget):
    """An existing cluster as the system under test. Raises InputError, in one line, if the cluster cannot be used.

    bootstrap: HOST:PORT of each server.
    security: the clients' TLS and SASL settings.
    producer: the user's settings, by Kafka's names.
    per_second: the rate of the writes that are sent in addition to the generated operations.
    setup: the command's options by name, which are stored with the run.
    choice: the workload and the consumers' settings.
    """

    name = "kafka"
    sandbox = NoSandbox
    #: All clients must be served again within this time after the faults.
    recovery_us = 120_000_000
    #: No server logs or server settings are stored, so there is nothing to hide.
    secrets: Sequence[str] = ()

    def __init__(
        self,
        bootstrap: Sequence[str],
        security: Mapping[str, Any],
        commands: Commands,
        clients: int,
        producer: Mapping[str, str],
        per_second: int,
        setup: dict[str, Any],
        choice: ClientChoice | None = None,
    ) -> None:
        self._choice = choice or ClientChoice()
        self._choice.check_security(security)
        self.setup = setup
        self.place = f"at {', '.join(bootstrap)}"
        self._commands = commands
        self._producer = producer
        self._per_second = per_second
        # The connection needs the clients' timeouts. The configuration is made again once the brokers are known.
        self._config = self._configured(Shape(clients=clients))
        if self._choice.has_share_groups or self._choice.is_tiered:
            workload = self._choice.header.workload
            raise InputError(f"--workload {workload}: needs a cluster that Fencepost starts; omit --bootstrap-server")
        self._connector = Connector(
            bootstrap, security, self._config.client, self._config.producer, producer, self._choice.consumer
        )
        self._prefix = f"{_PREFIX}{token_hex(4)}-"
        self._found = _inspect(self._connector, self._prefix + TOPICS[0])
        require_codec(self._found.settings.get("compression.type"), "the cluster's default for topics")
        self._choice.check_brokers(self._found.has_consumer_protocol)
        brokers = self._found.brokers
        self._shape = Shape(brokers=len(brokers), clients=clients, own_broker_ids=brokers)
        self._config = self._configured(self._shape)
        self.mode = self._found.mode
        #: The mode of the simulation whose kinds of fault apply.
        self.kinds_mode: Mode = "zk" if self.mode == "zk" else "kraft"
        self.nodes = f"{count(len(brokers), 'broker')}, {count(clients, 'client')}"
        #: The header's entries about the workload. `clients` sets them.
        self._load = Header()

    def _configured(self, shape: Shape) -> Any:
        """Return the clients' settings with all defaults. They are computed as for a simulated run of this size."""
        own = {name: value for name, value in self._producer.items() if name in client_fields()}
        return config_of(
            RunSpec(
                seed=0,
                profile=AS_CONFIGURED,
                shape=shape,
                consumer_properties=self._choice.consumer_properties(_CLIENTS),
                properties={"default.replication.factor": str(min(_REPLICAS, shape.brokers))},
                producer_properties={**self._choice.producer_defaults(_CLIENTS), **own},
            )
        )

    def cluster(self, sandbox: Sandbox, clock: WallClock) -> ExistingCluster:
        return ExistingCluster(
            sandbox, clock, self._found, self._shape.clients, self._connector, self._commands, self._prefix
        )

    def clients(self, cluster: ExistingCluster, spec: RealRunSpec) -> KafkaClients:
        work = WorkloadPlan(
            spec=spec,
            shape=self._shape,
            config=self._config,
            topic_config={},
            per_second=self._per_second,
            prefix=self._prefix,
            as_configured=bool(self._producer),
            choice=self._choice,
        )
        self._load = work.load_header
        return KafkaClients(work, self._connector, cluster, dict.fromkeys(cluster.client_ids, _start_thread))

    def generate_schedule(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        return random_kafka_schedule(seed, duration_us, kinds, self._config, self.mode == "zk")

    def header(self, cluster: ExistingCluster) -> Header:
        """Return the history's header, with the topic settings that were last read, or else those of the inspection."""
        described = (
            event.entries
            for event in reversed(cluster.recorder.events)
            if isinstance(event, DescribeConfig) and event.type == OK and event.key == self._prefix + TOPICS[0]
        )
        settings = next(described, self._found.settings)
        header = Header(
            release="",
            observations=[*OBSERVATIONS, *self._choice.observations],
            voters=[],
            properties={},
            topic_config={name: settings[name] for name in _DURABILITY_SETTINGS if name in settings},
            producer_properties={"acks": self._config.producer.acks} if self._producer else {},
        )
        return header.updated(self._load)

    def figures(self, header: Header, events: Sequence[Event]) -> dict[str, list[str]]:
        return figures(header, events)


def _start_thread(target: Any, *arguments: Any) -> threading.Thread:
    thread = threading.Thread(target=target, args=arguments, name="client", daemon=True)
    thread.start()
    return thread


def _inspect(connector: Connector, topic: str) -> ClusterInfo:
    """Find the brokers and the mode, and check that a topic of that name could be created.

    Raises InputError, in one line.
    """
    client = connect(connector)

    def ask() -> ClusterInfo:
        with closing(client):
            brokers = tuple(sorted(broker["broker_id"] for broker in client.describe_cluster()["brokers"]))
            keys = api_keys(client)
            if _DESCRIBE_QUORUM in keys:
                mode: HistoryMode = "kraft"
            elif _LEADER_AND_ISR in keys:
                mode = "zk"
            else:
                mode = OTHER_MODE
            return ClusterInfo(
                mode,
                brokers,
                _would_create(client, topic, min(_REPLICAS, len(brokers))),
                mode != "zk" and _CONSUMER_GROUP_HEARTBEAT in keys,
            )

    try:
        return within(_INSPECTION_LIMIT_S, ask)
    except FAILURES as failure:
        raise InputError(
            f"{', '.join(connector.bootstrap)}: the broker answers, but the cluster cannot be described "
            f"({name_of(failure)}); can this machine reach the addresses in its advertised.listeners?"
        ) from None


def _would_create(client: KafkaAdminClient, topic: str, replicas: int) -> dict[str, Any]:
    """Return the settings that the topic would get, without creating it. Raises InputError if it would be refused."""
    (answer,) = client.create_topics(
        {topic: {"num_partitions": PARTITIONS, "replication_factor": replicas}}, validate_only=True, raise_errors=False
    )["topics"]
    error = name_of(for_code(answer["error_code"]))
    # Without the right Describe, the run's topics would seem to be gone, and the cleanup could not find them.
    (described,) = client.describe_topics([topic])
    for right, refusal in (("Create", error), ("Describe", name_of(for_code(described["error_code"])))):
        if is_denied(refusal):
            raise InputError(
                f"the user lacks the right {right} on topics with the prefix {_PREFIX} ({refusal}); "
                "grant All on topics and groups with this prefix"
            )
    if is_refusal(error):
        raise InputError(
            f"the cluster refuses a topic with {PARTITIONS} partitions and {count(replicas, 'replica')} "
            f"({error}): {answer.get('error_message') or 'no reason given'}"
        )
    return {name: entry["value"] for name, entry in (answer.get("configs") or {}).items()}
