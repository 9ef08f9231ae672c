"""A run on a Kafka cluster that Fencepost starts: its servers, clients, schedule and header.

A target tells the code that all real runs share what is special to one kind of system: how to make its cluster and
its clients, which faults to generate, and what to write into the history's header.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.harness.engines.servers.clients.choice import SHARE_LOCK, ClientChoice
from fencepost.harness.engines.servers.clients.figures import figures
from fencepost.harness.engines.servers.execution import Clients
from fencepost.harness.engines.servers.kafka_servers import generator_config, known, settings_for
from fencepost.harness.engines.servers.observation.metadata import OBSERVATIONS
from fencepost.harness.engines.servers.redaction import public, secrets_in
from fencepost.harness.java.class_paths import release_of
from fencepost.harness.java.distributions import with_local_store
from fencepost.harness.runtime.text.words import shape_words
from fencepost.harness.spec.further_settings import FurtherSettings
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox
from fencepost.harness.tools.real_time.kafka.clients.plan import WorkloadPlan
from fencepost.harness.tools.real_time.kafka.clients.pool import KafkaClients
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.tools.real_time.kafka.managed.local_store import (
    TIERED_TOPIC_CONFIG,
    store_settings,
    tiering_defaults,
)
from fencepost.harness.tools.real_time.kafka.managed.stale_requests import send_stale_requests
from fencepost.harness.tools.real_time.kafka.managed.upgrade import (
    PROTOCOL_VERSION,
    RollingUpgrade,
    protocol_version_of,
)
from fencepost.harness.tools.real_time.kafka.managed.zk_cluster import KafkaOnZooKeeper
from fencepost.harness.tools.real_time.kafka.schedule import random_kafka_schedule
from fencepost.harness.tools.real_time.run.sandbox_cluster import SandboxTarget
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.modes import HistoryMode, Mode
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

#: Shorter than Kafka's defaults, so that clients notice a failover within seconds. The user's files override them.
CLIENTS = {
    "request.timeout.ms": "3000",
    "default.api.timeout.ms": "10000",
    "session.timeout.ms": "4000",
    "heartbeat.interval.ms": "500",
    "max.poll.interval.ms": "20000",
    "delivery.timeout.ms": "10000",
}


class KafkaTarget(SandboxTarget):
    """Makes the parts of one run. The shared code calls `cluster` and `clients` before it, and `header` after it.

    shape: the numbers of nodes and clients.
    own, producer: the user's server and producer settings, by Kafka's names.
    per_second: the rate of the clients' extra writes and reads (--rate).
    setup: the command's options, which are stored with the run.
    choice: whether the clients use transactions, and the consumers' settings.
    upgrade: the class path of the release to upgrade to.
    of_files: the spec of the user's files. It has each node's own settings, and those that may decide the verdict.
    """

    name = "kafka"
    place = "on this machine"
    kraft_cluster = KafkaCluster
    #: Long enough for a busy machine.
    recovery_us = 120_000_000

    def __init__(
        self,
        mode: Mode,
        shape: Shape,
        class_path: str,
        own: Mapping[str, str],
        topic_config: dict[str, str],
        producer: Mapping[str, str],
        per_second: int,
        setup: dict[str, Any],
        choice: ClientChoice | None = None,
        upgrade: str | None = None,
        of_files: RunSpec | None = None,
    ) -> None:
        self._further = FurtherSettings() if of_files is None else of_files.further
        self._choice = choice = choice or ClientChoice()
        if choice.is_tiered:
            if mode == "zk":
                raise InputError("--workload tiered: needs KRaft; omit --mode zk")
            class_path = with_local_store(class_path)
            upgrade = upgrade and with_local_store(upgrade)
            own = {**tiering_defaults(shape.brokers), **own}
        self._upgrade = upgrade
        if upgrade is not None and mode == "zk":
            # The brokers keep the old inter.broker.protocol.version until all of them have the new release.
            own = {PROTOCOL_VERSION: protocol_version_of(release_of(class_path)), **own}
        self.mode: HistoryMode = mode
        self.kinds_mode = mode
        self.setup = setup
        self.nodes = f"{shape_words(mode, shape)}, {count(shape.clients, 'client')}"
        self._shape = shape
        self._class_path = class_path
        self._topic_config = topic_config
        self._producer = producer
        self._per_second = per_second
        self._settings = settings_for(shape, choice.with_server_defaults(own), of_files is not None)
        self.secrets = [*secrets_in(own), *secrets_in(producer)]
        #: The header's entries about the clients. `clients` sets them.
        self._load = Header()
        self._config = generator_config(
            mode,
            shape,
            self._settings,
            topic_config,
            {**choice.producer_defaults(CLIENTS), **producer},
            choice.consumer_properties(CLIENTS),
        )

    def cluster(self, sandbox: Sandbox, clock: WallClock) -> KafkaCluster:
        make = KafkaOnZooKeeper if self.mode == "zk" else self.kraft_cluster
        store = store_settings(sandbox.work / "remote") if self._choice.is_tiered else {}
        cluster = make(
            sandbox=sandbox,
            clock=clock,
            shape=self._shape,
            class_path=self._class_path,
            settings=self._settings | store,
            config=self._config,
            producer=self._producer,
            consumer=self._choice.consumer,
        )
        cluster.of_nodes = self._further.of_nodes
        cluster.gaps += self._further.doubts(is_real=True)
        return cluster

    def clients(self, cluster: KafkaCluster, spec: RealRunSpec) -> Clients:
        work = WorkloadPlan(
            spec,
            self._shape,
            self._config,
            TIERED_TOPIC_CONFIG | self._topic_config if self._choice.is_tiered else self._topic_config,
            self._per_second,
            as_configured=bool(self._producer),
            choice=self._choice,
            share_lock_us=int(self._settings.get(SHARE_LOCK, 0)) * 1_000,
            has_own_servers=True,
        )
        self._load = work.load_header
        return KafkaClients(
            work,
            cluster.connector,
            cluster,
            {client: cluster.host(client).start_thread for client in cluster.client_ids},
            afterwards=lambda: send_stale_requests(cluster),  # the controller must refuse an old broker epoch
            procedure=RollingUpgrade(cluster, self._upgrade, spec.duration_us, self.recovery_us)
            if self._upgrade
            else None,
        )

    def generate_schedule(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        return random_kafka_schedule(
            seed,
            duration_us,
            kinds,
            self._config,
            self.mode == "zk",
            bool(self._upgrade),
            self._choice.has_share_groups,
        )

    def header(self, cluster: KafkaCluster) -> Header:
        producer = {**public(known(self._producer, client_fields())), "acks": self._config.producer.acks}
        # The checkers must know which kinds of event this cluster can report. `public` leaves out possible secrets.
        own = ["stale-request", "node-started", "metadata-applied"]
        header = Header(
            release=release_of(self._class_path),
            observations=[*OBSERVATIONS, *own, *self._choice.observations],
            voters=list(cluster.controllers),
            properties=public(self._settings),
            topic_config=self._topic_config,
            producer_properties=producer if self._producer else {},
        )
        if racks := self._shape.rack_members():
            header.racks = {name: list(nodes) for name, nodes in racks.items()}
        if self._upgrade is not None:
            header.upgrade_to = release_of(self._upgrade)
        return header.updated(self._load)

    def figures(self, header: Header, events: Sequence[Event]) -> dict[str, list[str]]:
        return figures(header, events)
