"""Kafka as what a trial tries: a cluster of our own, its clients, and the faults that are drawn for it."""

import re
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.real.kafka.clients import KafkaClients, Work
from fencepost.harness.real.kafka.cluster import KafkaCluster, settings_for
from fencepost.harness.real.kafka.faults import draw_faults
from fencepost.harness.real.kafka.figures import figures
from fencepost.harness.real.kafka.observer import OBSERVATIONS
from fencepost.harness.real.kafka.on_zookeeper import KafkaOnZooKeeper
from fencepost.harness.real.kafka.stale_requests import send_stale_requests
from fencepost.harness.real.redaction import public, secrets_in
from fencepost.harness.real.site import Site
from fencepost.harness.real.spec import TrialSpec
from fencepost.harness.real.wall_clock import WallClock
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.text.words import shape_words
from fencepost.histories.event import Event
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import client_fields, modelled_fields
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

#: Shorter than Kafka's, so that clients hear of a fail-over within seconds; whoever wants others gives files.
CLIENTS = {
    "request.timeout.ms": "3000", "default.api.timeout.ms": "10000", "session.timeout.ms": "4000",
    "heartbeat.interval.ms": "500", "max.poll.interval.ms": "20000", "delivery.timeout.ms": "10000"}


class KafkaTarget:
    """See `one_trial.Target`. own, producer: the user's settings of servers and of producers, by Kafka's names."""

    name = "kafka"
    place = "on this machine"
    site = Site
    #: Longer than it takes on a machine that is busy with something else.
    recovery_us = 120_000_000

    def __init__(
        self, mode: str, shape: Shape, class_path: str, own: Mapping[str, str], topic_config: dict[str, str],
        producer: Mapping[str, str], per_second: int, setup: dict[str, Any],
    ) -> None:
        self.mode = self.kinds_mode = mode
        self.setup = setup
        self.nodes = f"{shape_words(mode, shape)}, {shape.clients} clients"
        self._shape = shape
        self._class_path = class_path
        self._topic_config = topic_config
        self._producer = producer
        self._per_second = per_second
        self._settings = settings_for(shape, own)
        self.secrets = [*secrets_in(own), *secrets_in(producer)]
        self._load: dict[str, Any] = {}
        self._config = config_of(RunSpec(
            seed=0, mode=mode, profile=AS_CONFIGURED, shape=shape, topic_config=topic_config,
            properties=known(self._settings, modelled_fields()), consumer_properties=CLIENTS,
            producer_properties={**CLIENTS, **known(producer, client_fields())}))

    def cluster(self, site: Site, clock: WallClock) -> KafkaCluster:
        """The cluster, not yet started."""
        make = KafkaOnZooKeeper if self.mode == "zk" else KafkaCluster
        return make(site, clock, self._shape, self._class_path, self._settings, self._config, self._producer)

    def clients(self, cluster: KafkaCluster, spec: TrialSpec) -> KafkaClients:
        """Those who use it."""
        work = Work(spec, self._shape, self._config, self._topic_config, self._per_second,
                    as_configured=bool(self._producer))
        self._load = work.load_header
        return KafkaClients(
            work, cluster.connector, cluster.clock, cluster.recorder,
            [cluster.host(client).start_thread for client in cluster.client_ids],
            lambda: send_stale_requests(cluster))

    def draw(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        """A schedule of these kinds."""
        return draw_faults(seed, duration_us, kinds, self._config, self.mode == "zk")

    def header(self, cluster: KafkaCluster) -> dict[str, Any]:
        """What checkers and reports are told besides."""
        producer = {**public(known(self._producer, client_fields())), "acks": self._config.producer.acks}
        return {
            "release": release_of(self._class_path), "excuses": True,
            "observations": [*OBSERVATIONS, "stale-request", "node-started", "metadata-applied"],
            "voters": list(cluster.controllers), "properties": public(self._settings),
            "topic_config": self._topic_config, **self._load,
            **({"producer_properties": producer} if self._producer else {})}

    def figures(self, header: dict[str, Any], events: Sequence[Event]) -> dict[str, list[str]]:
        """What people ask besides the verdict."""
        return figures(header, events)


def known(properties: Mapping[str, str], fields: Collection[str]) -> dict[str, str]:
    """Those of the properties by which the run's times and operations go."""
    return {name: value for name, value in properties.items() if name in fields}


def release_of(class_path: str) -> str:
    """The version, by the names of the jars."""
    names = (jar.name for jar in Path(class_path.removesuffix("*")).glob("kafka-clients-*.jar"))
    found = (re.fullmatch(r"kafka-clients-(.+)\.jar", name) for name in names)
    return next((match[1] for match in found if match), "unknown")
