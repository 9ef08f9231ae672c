"""The process of one Java client (`java/clients/Client.java`), with its lanes."""

import json
from collections.abc import Mapping
from typing import Any

from fencepost.harness.engines.kafka.hosts import VirtualHost
from fencepost.harness.engines.kafka.lanes import Lane
from fencepost.harness.engines.kafka.principals import CLIENTS_PORT, principals_of
from fencepost.harness.engines.kafka.programs import ProgramCluster
from fencepost.harness.engines.kafka.setup import SHORT_CONNECTS
from fencepost.harness.engines.servers.kafka_servers import CONTROLLER_PORT, known
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.histories import vocabulary as ev

#: The exit code after an operation that asks for a crash.
CRASHED = 99
_OF_ADMIN = (
    "request.timeout.ms",
    "default.api.timeout.ms",
    "retry.backoff.ms",
    "retry.backoff.max.ms",
    *SHORT_CONNECTS,
)
#: Twice Kafka's default of transaction.abort.timed.out.transaction.cleanup.interval.ms.
_CLEANUP_US = 20_000_000


class ClientProcess:
    """Starts a client's program, and passes on the messages between it and its lanes.

    longest_transaction_us: the highest transaction.timeout.ms of the run. A final read waits that long.
    """

    def __init__(self, cluster: ProgramCluster, host: VirtualHost, longest_transaction_us: int = 0) -> None:
        self.host = host
        self.lanes: dict[int, Lane] = {}
        self._cluster = cluster
        self._open_transaction_us = longest_transaction_us + _CLEANUP_US
        self._lives = 0
        #: By consumer, its group and its last report, until it is closed.
        self._consumers: dict[str, tuple[str, Mapping[str, Any]]] = {}
        cluster.programs[host.node_id] = self

    def new_lane(self, number: int, step: int, is_recorded: bool = True) -> Lane:
        """Return a further lane, with the arguments of `Lane`."""
        cluster = self._cluster
        recorder = cluster.recorder if is_recorded else RunRecorder(cluster.clock)
        self.lanes[number] = Lane(number, step, cluster.setup, cluster.clock, recorder, self._send)
        return self.lanes[number]

    def command(self) -> list[str]:
        setup, common = self._cluster.setup, {"bootstrap.servers": self._cluster.bootstrap_servers}
        own = common
        if principals_of(setup.spec) and self.host.node_id in self._cluster.client_ids:
            addresses = (f"{self._cluster.host(broker).address}:{CLIENTS_PORT}" for broker in self._cluster.brokers)
            own = {"bootstrap.servers": ",".join(addresses)}
        self._lives += 1
        settings = {
            "life": self._lives,
            "open_transaction_ms": self._open_transaction_us // 1_000,
            "producer": {**setup.producer, **own},
            "consumer": {
                "auto.offset.reset": "earliest",
                **setup.consumer,
                **own,
                "allow.auto.create.topics": "false",
            },
            "admin": known(setup.consumer, _OF_ADMIN) | common,
            "controllers": [
                f"{self._cluster.host(node).address}:{CONTROLLER_PORT}" for node in self._cluster.controllers
            ],
        }
        return ["fencepost.kafka.Client", json.dumps(settings)]

    def has_started(self) -> None:
        self._consumers.clear()
        if self._lives > 1:
            for lane in self.lanes.values():
                lane.restart()

    def has_exited(self, code: int) -> None:
        if code == CRASHED:  # that is a part of an operation, and no event of its own
            for group, state in list(self._consumers.values()):
                self._observe(ev.ConsumerState.F, group, {**state, "state": "closed"})
            self.host.start(self.command())
            self.has_started()

    def receive(self, message: Mapping[str, Any]) -> None:
        node = self.host.node_id
        match message["kind"]:
            case "observed":
                self._observe(message["f"], message["group"], message["value"])
            case "failed":
                self._cluster.distrust(f"client {node} failed: {message['why']}")
            case _:
                self.lanes[message["lane"]].receive(message)

    def _observe(self, f: str, group: str, value: Mapping[str, Any]) -> None:
        self._cluster.recorder.observe(0, f, self.host.node_id, group, value, None, None)
        if f == ev.ConsumerState.F and value["state"] == "closed":
            self._consumers.pop(value["consumer"], None)
        elif f == ev.ConsumerState.F:
            self._consumers[value["consumer"]] = group, value

    def _send(self, message: Mapping[str, Any]) -> None:
        self._cluster.clock.jvm.tell(self.host.node_id, json.dumps(message))
