"""A KRaft cluster that Fencepost starts. Each node is a process on its own host.

A host is a node's folder and address on this machine, and the sandbox holds all hosts of a run. This module writes
the servers' files and gives their commands. The base class starts the processes and injects the faults.
"""

import re
import shutil
import subprocess
import time
import uuid
from base64 import urlsafe_b64encode
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import ClassVar

from fencepost.harness.java.class_paths import jar_of
from fencepost.harness.java.distributions import java_command
from fencepost.harness.real.hosts.host import START_S, await_all
from fencepost.harness.real.hosts.sandbox import Sandbox
from fencepost.harness.real.kafka.clients.transactions_workload import UNREPLICATED_TOPIC
from fencepost.harness.real.kafka.connection.connector import FETCH_BYTES, Connector
from fencepost.harness.real.kafka.connection.wire import Connection, schema
from fencepost.harness.real.kafka.observation.cluster import ObservedCluster, Operators
from fencepost.harness.real.kafka.observation.metadata_log import OF_TOPICS, MetadataLog, RecordKinds
from fencepost.harness.real.kafka.observation.observer import MetadataObserver
from fencepost.harness.real.run.cluster import RealCluster
from fencepost.harness.real.run.wall_clock import WallClock, WallRecorder
from fencepost.harness.simulation.schedules.real_obstacles import NOT_ON_BROKERS
from fencepost.harness.simulation.spec.topics import TOPICS
from fencepost.histories.errors import FencepostError, InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.kinds import KINDS

BROKER_PORT, CONTROLLER_PORT = 9092, 9093
#: Defaults for a small cluster with quick failover, segments that roll and fetches that fill. The user's override them.
_SETTINGS = {
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "controller.quorum.election.timeout.ms": "500",
    "controller.quorum.fetch.timeout.ms": "1000",
    "controller.quorum.election.backoff.max.ms": "300",
    "controller.quorum.request.timeout.ms": "1000",
    "broker.heartbeat.interval.ms": "500",
    "broker.session.timeout.ms": "3000",
    "replica.lag.time.max.ms": "5000",
    "replica.socket.timeout.ms": "3000",
    "controller.socket.timeout.ms": "3000",
    "group.min.session.timeout.ms": "1000",
    "group.initial.rebalance.delay.ms": "0",
    "zookeeper.session.timeout.ms": "3000",
    "zookeeper.connection.timeout.ms": "18000",
    "log.segment.bytes": "1048576",
    "log.roll.ms": "5000",
    "replica.fetch.max.bytes": str(FETCH_BYTES),
    "num.network.threads": "1",
    "num.io.threads": "2",
    "log.cleaner.dedupe.buffer.size": "2097152",
    "auto.create.topics.enable": "false",
}
#: Properties that describe the user's own hosts. They are ignored, and Fencepost sets those that it needs.
_HOST_SPECIFIC = re.compile(
    r"(process\.roles|node\.id|broker\.id|controller\.quorum\.(voters|bootstrap\.servers)|log\.dirs?"
    r"|metadata\.log\.dir|zookeeper\.connect|controller\.listener\.names|.*listeners?(\..*)?"
    r"|security\.inter\.broker\.protocol|inter\.broker\.listener\.name|(sasl|ssl)\..*"
    r"|rsm\.config\..*|remote\.log\.metadata\.manager\..*|rlmm\.config\..*(bootstrap|security|sasl|ssl)\..*)"
)
#: Log warnings, changes of leaders and ISRs, and truncations to standard output.
LOGGING = """log4j.rootLogger=WARN, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.PatternLayout
log4j.appender.stdout.layout.ConversionPattern=[%d] %p %m (%c)%n
log4j.logger.kafka.cluster.Partition=INFO
log4j.logger.org.apache.kafka.storage.internals.log.UnifiedLog=INFO
log4j.logger.kafka.log.UnifiedLog=INFO
"""
_WARM_UP_S = 20
#: Any 16 bytes, in Kafka's base64.
CLUSTER_ID = "ZmVuY2Vwb3N0LXJlYWwtIQ"


def settings_for(shape: Shape, own: Mapping[str, str]) -> dict[str, str]:
    """Return the settings that all nodes share: the user's (`own`) on top of Fencepost's defaults."""
    replicas = str(min(3, shape.brokers))
    min_isr = str(min(2, shape.brokers))
    of_share_topic = {
        "share.coordinator.state.topic.replication.factor": replicas,
        "share.coordinator.state.topic.min.isr": min_isr,
    }
    return {
        **_SETTINGS,
        "default.replication.factor": replicas,
        "offsets.topic.replication.factor": replicas,
        "transaction.state.log.replication.factor": replicas,
        "min.insync.replicas": min_isr,
        "transaction.state.log.min.isr": min_isr,
        **(of_share_topic if any(name.startswith("share.coordinator.") for name in own) else {}),
        **{name: value for name, value in own.items() if not _HOST_SPECIFIC.fullmatch(name)},
    }


class KafkaCluster(ObservedCluster):
    """Controllers 101, 102, ... and brokers 1, 2, ..., or nodes that are both.

    settings: what all nodes share.
    topics: those whose leaders are observed, besides Kafka's own.
    features: the levels that differ from those of a new cluster.
    """

    UNSUPPORTED: ClassVar[dict[str, str]] = {
        **RealCluster.UNSUPPORTED,
        **{name: RealCluster.NOT_APPLICABLE for name, kind in KINDS.items() if kind.modes == ("zk",)},
        **NOT_ON_BROKERS,
    }

    on_zookeeper = False

    def __init__(
        self,
        sandbox: Sandbox,
        clock: WallClock,
        shape: Shape,
        class_path: str,
        settings: Mapping[str, str],
        config: EffectiveConfig,
        producer: Mapping[str, str],
        consumer: Mapping[str, str],
        topics: Sequence[str] = (*TOPICS, UNREPLICATED_TOPIC),
        features: Mapping[str, int] | None = None,
    ) -> None:
        super().__init__(sandbox, clock, WallRecorder(clock))
        self._features = features or {}
        self.brokers, self.controllers = shape.broker_ids(), shape.controller_ids()
        self.client_ids = shape.client_ids()
        self._class_path = class_path
        self.settings = dict(settings)
        #: The class path of each node that an upgrade has reached.
        self.class_paths: dict[int, str] = {}
        self._metadata: MetadataLog | None = None
        self.connector = Connector(
            [f"{self.host(broker).address}:{BROKER_PORT}" for broker in self.brokers],
            {},
            config.client,
            config.producer,
            producer,
            consumer,
        )
        voters = [] if self.on_zookeeper else [(self.host(node).address, CONTROLLER_PORT) for node in self.controllers]
        self.observer = MetadataObserver(
            self.connector,
            self.recorder,
            (*topics, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_TOPIC, REMOTE_METADATA_TOPIC),
            self.on_zookeeper,
            voters,
        )
        self.operators = Operators(self.connector, clock, self.recorder, self.serving_broker)

    @property
    def servers(self) -> tuple[int, ...]:
        """The ids of all controllers and brokers, without duplicates."""
        return tuple(dict.fromkeys((*self.controllers, *self.brokers)))

    def start(self) -> None:
        self.prepare()
        for node in self.servers:
            self.start_node(node)
        self.await_brokers()

    def await_brokers(self) -> None:
        """Wait until the brokers listen, and briefly for a group coordinator. Raises ServerError.

        A new JVM takes seconds for its first topic, and the first faults would hit a cluster without records.
        """
        await_all([self.host(node) for node in self.brokers], lambda host: host.listens(BROKER_PORT))
        request, deadline_s = (
            schema("find_coordinator", 0).FindCoordinatorRequest(key="-"),
            time.monotonic() + _WARM_UP_S,
        )
        for node in self.brokers:
            with suppress(OSError), Connection(BROKER_PORT, _WARM_UP_S, self.host(node).address) as connection:
                while connection.ask(request).error_code and time.monotonic() < deadline_s:
                    time.sleep(0.2)

    def prepare(self) -> None:
        """Write the servers' files."""
        (self.sandbox.work / "log4j.properties").write_text(LOGGING, encoding="ascii")
        storage = self._formatted()
        for node in self.servers:
            self._prepare(node, storage)

    def command(self, node_id: int) -> Sequence[str]:
        return java_command(
            self.class_paths.get(node_id, self._class_path),
            "kafka.Kafka",
            "server.properties",
            options=[f"-Dlog4j.configuration=file:{self.sandbox.work / 'log4j.properties'}"],
        )

    def poll_state(self) -> None:
        """Also record the metadata that was committed since the last call."""
        super().poll_state()
        controller = self.observer.controller
        if self.on_zookeeper or controller is None:
            return
        if self._metadata is None:
            self._metadata = self.metadata_log(OF_TOPICS)
        records = self._metadata.read_new(self.host(controller).address)
        if records:
            value = {"end_offset": self._metadata.next_offset, "digest": "", "role": "controller", "records": records}
            self.recorder.observe(
                time_us=0,  # the recorder sets the time
                f="metadata-applied",
                node=controller,
                key=None,
                value=value,
                error=None,
                epochs=None,
            )

    def metadata_log(self, kinds: RecordKinds) -> MetadataLog:
        """Return a new reader of these records of the quorum."""
        return MetadataLog(jar_of(self._class_path, "kafka-metadata"), CLUSTER_ID, CONTROLLER_PORT, kinds)

    # --- a node's files -----------------------------------------------------------------------------------------------

    def _prepare(self, node: int, storage: Path) -> None:
        folder = self.host(node).folder
        shutil.copytree(storage, folder / "data")
        meta = folder / "data" / "meta.properties"
        known = dict(line.split("=", 1) for line in meta.read_text(encoding="utf-8").splitlines() if "=" in line)
        write_properties(meta, {**known, "node.id": str(node), "directory.id": in_base64(directory_id(node))})
        self.configure(node)

    def configure(self, node: int) -> None:
        """Write the node's server.properties."""
        folder = self.host(node).folder
        write_properties(
            folder / "server.properties", {**self.settings, **self.identity(node), "log.dirs": str(folder / "data")}
        )

    def identity(self, node: int) -> dict[str, str]:
        """Return the properties with the node's id, roles and listeners, and the addresses of the voters."""
        address = self.host(node).address
        voters = ",".join(f"{voter}@{self.host(voter).address}:{CONTROLLER_PORT}" for voter in self.controllers)
        listeners = {
            "broker": f"PLAINTEXT://{address}:{BROKER_PORT}",
            "controller": f"CONTROLLER://{address}:{CONTROLLER_PORT}",
        }
        roles = [role for role, nodes in (("broker", self.brokers), ("controller", self.controllers)) if node in nodes]
        return {
            "process.roles": ",".join(roles),
            "node.id": str(node),
            "controller.quorum.voters": voters,
            "listeners": ",".join(listeners[role] for role in roles),
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
        }

    def formatting(self) -> tuple[dict[str, str], list[str]]:
        """Return the identity of the node whose storage is formatted, and further options of `kafka-storage format`."""
        identity = {
            "process.roles": "controller",
            "node.id": "1",
            "controller.quorum.voters": "1@127.0.0.1:1",
            "listeners": "CONTROLLER://127.0.0.1:1",
            "controller.listener.names": "CONTROLLER",
        }
        return identity, []

    def _formatted(self) -> Path:
        """Format one log directory and return it. All nodes get a copy, because starting Java for each is slow."""
        folder, settings = self.sandbox.work / "storage", self.sandbox.work / "format.properties"
        identity, options = self.formatting()
        write_properties(settings, {**self.settings, **identity, "log.dirs": str(folder)})
        features = [f"--feature={name}={level}" for name, level in self._features.items()]
        arguments = ["format", "-t", CLUSTER_ID, "-c", str(settings), *features, *options]
        command = java_command(self._class_path, "kafka.tools.StorageTool", *arguments)
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=START_S)
        except subprocess.TimeoutExpired:
            raise FencepostError(f"Kafka has not formatted its storage after {START_S} s") from None
        if done.returncode:
            output = [line for line in (done.stdout + done.stderr).splitlines() if line.strip()]
            raise InputError(f"Kafka refuses these settings: {output[-1] if output else 'it does not say why'}")
        return folder


def directory_id(node: int) -> uuid.UUID:
    """Return the id of a node's log directory. Kafka reserves the lowest ids."""
    return uuid.UUID(int=(1 << 120) + node)


def in_base64(identifier: uuid.UUID) -> str:
    """Return an id as Kafka's files and tools write it."""
    return urlsafe_b64encode(identifier.bytes).decode().rstrip("=")


def write_properties(file: Path, properties: Mapping[str, str]) -> None:
    """Write a Java properties file."""
    file.write_text(
        "".join(f"{name}={value.replace(chr(92), chr(92) * 2)}\n" for name, value in properties.items()),
        encoding="utf-8",
    )
