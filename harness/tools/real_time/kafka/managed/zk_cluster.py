"""A Kafka cluster in ZooKeeper mode (up to 3.9) that Fencepost starts.

It adds a ZooKeeper ensemble to the brokers of its base class. The history gets the controller from the znode
/controller, which is polled, and the committed metadata from the ensemble's transaction logs at the end.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

from fencepost.harness.engines.servers.kafka_servers import NOT_ON_ZOOKEEPER, zookeeper_identity
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import LOGGING, KafkaCluster
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.harness.tools.real_time.zookeeper.ensemble import Ensemble
from fencepost.harness.tools.real_time.zookeeper.session import QUIET
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.shape import Shape

_ANSWER_S = 2.0


class KafkaOnZooKeeper(KafkaCluster):
    """Brokers 1, 2, ..., each of which may be the controller, and ZooKeeper servers 201, 202, ..."""

    UNSUPPORTED: ClassVar[dict[str, str]] = NOT_ON_ZOOKEEPER
    on_zookeeper = True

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
    ) -> None:
        super().__init__(
            sandbox=sandbox,
            clock=clock,
            shape=shape,
            class_path=class_path,
            settings=settings,
            config=config,
            producer=producer,
            consumer=consumer,
        )
        self.controllers = ()
        self.zookeepers = shape.zookeeper_ids()
        self._ensemble = Ensemble(sandbox, clock, shape, class_path, {})
        self._ensemble.recorder = self.recorder
        self._reader: Any = None
        self._controller_epoch = 0

    def start(self) -> None:
        (self.sandbox.work / "log4j.properties").write_text(LOGGING, encoding="ascii")
        self._ensemble.prepare()
        for node in self.zookeepers:
            self.start_node(node)
        self._ensemble.await_quorum()
        for node in self.brokers:
            self.configure(node)
            self.start_node(node)
        self.await_brokers()

    def command(self, node_id: int) -> Sequence[str]:
        return self._ensemble.command(node_id) if node_id in self.zookeepers else super().command(node_id)

    def identity(self, node: int) -> dict[str, str]:
        return zookeeper_identity(self.host(node), self._ensemble.connect_string)

    def poll_state(self) -> None:
        super().poll_state()
        self._ensemble.poll_state()
        self._poll_controller()

    def read_final_state(self) -> None:
        """Record the committed metadata, from the ensemble's transaction logs."""
        self.record_znodes()

    def _poll_controller(self) -> None:
        """Record which broker has claimed /controller, and its epoch. One transaction writes both znodes."""
        if self._reader is None:
            self._reader = KazooClient(self._ensemble.connect_string, logger=QUIET)
            self._reader.start_async()
        try:
            (claim, claim_stat), (epoch, epoch_stat) = (
                self._reader.get_async(path).get(timeout=_ANSWER_S) for path in ("/controller", "/controller_epoch")
            )
        except KazooException, self._reader.handler.timeout_exception:
            return
        are_of_one_election = claim_stat.czxid == epoch_stat.mzxid  # another may have come between the two reads
        if are_of_one_election and int(epoch) != self._controller_epoch:
            self._controller_epoch = int(epoch)
            self.observe("controller-claimed", json.loads(claim)["brokerid"], epochs={"controller_epoch": int(epoch)})

    def roles(self) -> dict[str, list[int]]:
        active = super().roles()["active-controller"]
        return {"active-controller": active, "zookeeper-leader": self._ensemble.roles()["zookeeper-leader"]}

    def delete_controller(self) -> bool:
        client: Any = KazooClient(self._ensemble.connect_string, timeout=_ANSWER_S, logger=QUIET)
        try:
            client.start(timeout=_ANSWER_S)
            client.delete_async("/controller").get(timeout=_ANSWER_S)
        except KazooException, client.handler.timeout_exception:
            return False
        finally:
            client.stop()
            client.close()
        return True
