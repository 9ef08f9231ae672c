"""A rolling upgrade in real time, as a careful operator does it. `upgrade_steps` has the order of its steps.

A node is restarted only while all replicas are in sync. In ZooKeeper mode the brokers restart once more, with the new
inter.broker.protocol.version.
"""

import threading
from collections.abc import Callable
from contextlib import suppress

from fencepost.harness.engines.servers.connection.wire import Connection
from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT, CONTROLLER_PORT
from fencepost.harness.engines.servers.upgrade_steps import Steps, UpgradeSteps
from fencepost.harness.java.class_paths import release_of
from fencepost.harness.tools.real_time.kafka.clients.plan import WARM_UP_US
from fencepost.harness.tools.real_time.kafka.managed.features import levels_to_raise, raise_level
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster

PROTOCOL_VERSION = "inter.broker.protocol.version"
#: The least length of a phase.
_PHASE_US = 5_000_000
_POLL_S, _ANSWER_S = 0.25, 8.0


def protocol_version_of(release: str) -> str:
    """Return the inter.broker.protocol.version of a release: "2.8" for "2.8.2"."""
    return ".".join(release.split(".")[:2])


class RollingUpgrade(UpgradeSteps):
    """Takes the steps in a thread of its own. Implements `clients.pool.Procedure`.

    class_path: of the new release.
    """

    _cluster: KafkaCluster

    def __init__(self, cluster: KafkaCluster, class_path: str, faults_end_us: int, patience_us: int) -> None:
        super().__init__(cluster, release_of(class_path), faults_end_us, patience_us)
        self._class_path = class_path
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, name="upgrade", daemon=True)

    def start(self) -> None:
        self._thread.start()

    @property
    def is_under_way(self) -> bool:
        return self._thread.is_alive()

    def stop(self) -> None:
        self._stopping.set()
        self._cluster.gaps += self.gaps()

    def _run(self) -> None:
        try:
            for _ in self.steps():
                if self._stopping.wait(_POLL_S):
                    return
        except Exception as error:
            self._obstacle = f"Fencepost failed with {type(error).__name__}: {error}"

    def _rest(self) -> Steps:
        return self._until(max(self._cluster.now_us, WARM_UP_US) + _PHASE_US)

    # --- restarts -----------------------------------------------------------------------------------------------------

    def _is_healthy(self) -> bool:
        cluster, observer = self._cluster, self._cluster.observer
        are_up = all(map(cluster.is_working, cluster.servers)) and all(map(observer.answers, cluster.brokers))
        return are_up and not observer.under_replicated

    def _prepare(self, node: int) -> Steps:
        self._cluster.class_paths[node] = self._class_path
        if self._cluster.on_zookeeper:
            yield from self._await(lambda: self._configure(node), f"the settings of node {node} could not be written")

    def _configure(self, node: int) -> bool:
        with suppress(OSError):  # a fault has filled its disk
            self._cluster.configure(node)
            return True
        return False

    def _launch(self, node: int) -> None:
        self._cluster.schedule(0, self._cluster.start_node, node)  # a server dies with the thread that has started it

    def _has_returned(self, controller: int) -> bool:
        return self._cluster.host(controller).listens(CONTROLLER_PORT)

    # --- versions -----------------------------------------------------------------------------------------------------

    def _raise_protocol(self) -> Steps:
        self._cluster.settings[PROTOCOL_VERSION] = protocol_version_of(self._release)
        return self._roll("protocol", self._cluster.brokers)

    def _are_raised(self, is_due: Callable[[str], bool]) -> bool:
        if (broker := self._cluster.serving_broker()) is None:
            return False
        with suppress(OSError), Connection(BROKER_PORT, _ANSWER_S, self._cluster.host(broker).address) as connection:
            due = {feature: level for feature, level in levels_to_raise(connection).items() if is_due(feature)}
            refusals = [raise_level(connection, feature, level) for feature, level in due.items()]
            self._refusal = next(filter(None, refusals), None)
            return not due
        return False
