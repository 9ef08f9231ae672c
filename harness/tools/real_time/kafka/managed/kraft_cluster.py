"""A KRaft cluster that Fencepost starts. Each node is a process on its own host.

A host is a node's folder and address on this machine, and the sandbox holds all hosts of a run. This module writes
the servers' files and gives their commands. The base class starts the processes and injects the faults.
"""

import os
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import ClassVar

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.kafka_servers import (
    BROKER_PORT,
    CLUSTER_ID,
    CONTROLLER_PORT,
    FORMATTED_NODE,
    MAIN_CLASS,
    NOT_ON_KRAFT,
    SERVER_PROPERTIES,
    copy_storage,
    format_command,
    kraft_identity,
    refused_settings,
    write_server_properties,
)
from fencepost.harness.engines.servers.observation.metadata_records import OF_TOPICS, RecordKinds
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.java.class_paths import jar_of
from fencepost.harness.java.distributions import java_command
from fencepost.harness.java.programs import JVM_LOCALE
from fencepost.harness.spec.topics import TOPICS
from fencepost.harness.tools.real_time.hosts.host import START_S, await_all
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox
from fencepost.harness.tools.real_time.kafka.clients.transactions_workload import UNREPLICATED_TOPIC
from fencepost.harness.tools.real_time.kafka.observation.metadata_log import MetadataLog
from fencepost.harness.tools.real_time.kafka.observation.observer import MetadataObserver
from fencepost.harness.tools.real_time.kafka.observation.polled_cluster import Operators, PolledCluster
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.errors import FencepostError
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.shape import Shape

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


class KafkaCluster(PolledCluster):
    """Controllers 101, 102, ... and brokers 1, 2, ..., or nodes that are both.

    settings: what all nodes share.
    topics: those whose leaders are observed, besides Kafka's own.
    features: the levels that differ from those of a new cluster.
    """

    UNSUPPORTED: ClassVar[dict[str, str]] = NOT_ON_KRAFT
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
        super().__init__(sandbox, clock, RunRecorder(clock))
        self._features = features or {}
        self.brokers, self.controllers = shape.broker_ids(), shape.controller_ids()
        self.client_ids = shape.client_ids()
        self._class_path = class_path
        self.settings = dict(settings)
        #: Where a node's own file differs. None stands for Kafka's default.
        self.of_nodes: Mapping[int, Mapping[str, str | None]] = {}
        self.racks = shape.node_racks()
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
            MAIN_CLASS,
            SERVER_PROPERTIES,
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
            self.record_committed(controller, self._metadata.next_offset, records)

    def metadata_log(self, kinds: RecordKinds) -> MetadataLog:
        """Return a new reader of these records of the quorum."""
        return MetadataLog(jar_of(self._class_path, "kafka-metadata"), CLUSTER_ID, CONTROLLER_PORT, kinds)

    # --- a node's files -----------------------------------------------------------------------------------------------

    def _prepare(self, node: int, storage: Path) -> None:
        copy_storage(storage, self.host(node))
        self.configure(node)

    def configure(self, node: int) -> None:
        """Write the node's server.properties."""
        own = {**self.settings, **self.of_nodes.get(node, {})}
        rack = {"broker.rack": self.racks[node]} if node in self.brokers and node in self.racks else {}
        settings = {name: text for name, text in own.items() if text is not None}
        write_server_properties(self.host(node), settings | rack | self.identity(node))

    def identity(self, node: int) -> dict[str, str]:
        """Return the properties with the node's id, roles and listeners, and the addresses of the voters."""
        return kraft_identity(self, node)

    def formatting(self) -> tuple[dict[str, str], list[str]]:
        """Return the identity of the node whose storage is formatted, and further options of `kafka-storage format`."""
        return dict(FORMATTED_NODE), []

    def _formatted(self) -> Path:
        """Format one log directory and return it. All nodes get a copy, because starting Java for each is slow."""
        folder = self.sandbox.work / "storage"
        identity, options = self.formatting()
        arguments = format_command(folder, self.settings | identity, self._features, lambda file: file.name)
        command = java_command(self._class_path, *arguments, *options)
        try:
            done = subprocess.run(
                command, cwd=folder.parent, env=os.environ | JVM_LOCALE, capture_output=True, text=True, timeout=START_S
            )
        except subprocess.TimeoutExpired:
            raise FencepostError(f"Kafka has not formatted its storage after {START_S} s") from None
        if done.returncode:
            raise refused_settings(done.stdout + done.stderr)
        return folder
