"""A rolling upgrade as a careful operator does it, while the clients work and faults are injected.

The operator restarts one node at a time with the new release, and only while all replicas are in sync. Then it raises
the metadata version and the features. In ZooKeeper mode it instead restarts the brokers once more, with the new
inter.broker.protocol.version. If a step does not succeed, the operator stops, and the run cannot be VALID.
"""

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress

from fencepost.harness.java.class_paths import release_of
from fencepost.harness.real.kafka.clients.plan import WARM_UP_US
from fencepost.harness.real.kafka.connection.wire import Connection
from fencepost.harness.real.kafka.managed.features import METADATA_VERSION, levels_to_raise, raise_level
from fencepost.harness.real.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.real.kafka.servers import BROKER_PORT, CONTROLLER_PORT
from fencepost.histories.vocabulary import UpgradePhase, UpgradeRestart

PROTOCOL_VERSION = "inter.broker.protocol.version"
#: The least length of a phase, so that clients see something of it.
_PHASE_S = 5.0
#: A node that has not shut down by then is killed, as a supervisor would do.
_SHUTDOWN_US = 60_000_000
#: A fault can make a start fail, so a node gets this many.
_STARTS = 3
_POLL_S, _ANSWER_S = 0.25, 8.0


class _HaltError(Exception):
    """The upgrade cannot go on. The message says what did not happen."""


def protocol_version_of(release: str) -> str:
    """Return the inter.broker.protocol.version of a release: "2.8" for "2.8.2"."""
    return ".".join(release.split(".")[:2])


class RollingUpgrade:
    """Upgrades a running cluster, in a thread of its own. Implements `clients.pool.Procedure`.

    class_path: of the new release.
    faults_end_us: when the last fault is due. Waiting is not limited before that.
    patience_us: how long a step may take afterwards.
    """

    def __init__(self, cluster: KafkaCluster, class_path: str, faults_end_us: int, patience_us: int) -> None:
        self._cluster = cluster
        self._class_path = class_path
        self._release = release_of(class_path)
        self._faults_end_us = faults_end_us
        self._patience_us = patience_us
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, name="upgrade", daemon=True)
        self._why_unfinished: str | None = "the run ended first"
        self._refusal: str | None = None

    def start(self) -> None:
        self._thread.start()

    @property
    def is_under_way(self) -> bool:
        return self._thread.is_alive()

    def stop(self) -> None:
        self._stopping.set()
        if self._why_unfinished is not None:
            self._cluster.gaps.append(f"the upgrade to {self._release} did not finish: {self._why_unfinished}")

    def _run(self) -> None:
        try:
            self._upgrade()
            self._why_unfinished = None
        except _HaltError as halt:
            self._why_unfinished = ": ".join(filter(None, (str(halt), self._refusal)))
        except Exception as error:
            self._why_unfinished = f"Fencepost failed with {type(error).__name__}: {error}"

    def _upgrade(self) -> None:
        cluster = self._cluster
        self._begin("before")
        self._stopping.wait(WARM_UP_US / 1_000_000 + _PHASE_S)
        if controllers := [node for node in cluster.controllers if node not in cluster.brokers]:
            self._roll("controllers", controllers)
        self._roll("brokers", cluster.brokers)
        if cluster.on_zookeeper:
            cluster.settings[PROTOCOL_VERSION] = protocol_version_of(self._release)
            self._roll("protocol", cluster.brokers)
        else:
            self._begin("metadata")
            self._raise_features(lambda feature: feature == METADATA_VERSION)
            self._begin("features")
            self._raise_features(lambda _: True)
        self._begin("after")
        self._stopping.wait(_PHASE_S)

    def _begin(self, phase: str) -> None:
        self._cluster.recorder.observe(
            time_us=0,  # the recorder sets the time
            f=UpgradePhase.F,
            node=None,
            key=None,
            value={"phase": phase},
            error=None,
            epochs=None,
        )

    def _await(self, is_done: Callable[[], bool], failure: str) -> None:
        deadline_us = max(self._cluster.now_us, self._faults_end_us) + self._patience_us
        while not is_done():
            if self._stopping.wait(_POLL_S) or self._cluster.now_us > deadline_us:
                raise _HaltError(failure)

    # --- restarts -----------------------------------------------------------------------------------------------------

    def _roll(self, phase: str, nodes: Sequence[int]) -> None:
        self._await(self._is_healthy, "the cluster was not healthy")
        self._begin(phase)
        for node in nodes:
            self._shut_down(node)
            self._start(node)
            self._await(self._is_healthy, f"the cluster was not healthy after the restart of node {node}")

    def _is_healthy(self) -> bool:
        cluster, observer = self._cluster, self._cluster.observer
        are_up = all(map(cluster.is_working, cluster.servers)) and all(map(observer.answers, cluster.brokers))
        return are_up and not observer.under_replicated

    def _shut_down(self, node: int) -> None:
        """Shut a node down for its upgrade, and wait until its old process is gone.

        A fault that ends meanwhile may already restart the node. That is fine, because it then has the new release.
        """
        cluster = self._cluster
        cluster.class_paths[node] = self._class_path
        if cluster.on_zookeeper:
            self._await(lambda: self._configure(node), f"the settings of node {node} could not be written")
        cluster.observe(UpgradeRestart.F, node, {"release": self._release})
        starts, kill_us = cluster.starts[node], cluster.now_us + _SHUTDOWN_US
        cluster.shut_down(node)

        def is_gone() -> bool:
            if cluster.now_us > kill_us:
                cluster.kill(node)
            return not cluster.is_running(node) or cluster.starts[node] > starts

        self._await(is_gone, f"node {node} did not shut down")

    def _configure(self, node: int) -> bool:
        with suppress(OSError):  # a fault has filled its disk
            self._cluster.configure(node)
            return True
        return False

    def _start(self, node: int) -> None:
        """Start the node and wait until it serves. After `_STARTS` failed starts, give up once the faults are over."""
        cluster = self._cluster
        answers, first_start = cluster.observer.answered[node], cluster.starts[node]

        def serves() -> bool:
            if cluster.is_running(node):
                # One answer may still be of the former process.
                has_answered = cluster.observer.answered[node] > answers + 1
                return has_answered if node in cluster.brokers else cluster.host(node).listens(CONTROLLER_PORT)
            has_failed = (cluster.host(node).exit_code or 0) > 0  # if a fault has killed it, the fault starts it
            if has_failed and cluster.starts[node] - first_start >= _STARTS:
                if cluster.now_us > self._faults_end_us:
                    raise _HaltError(f"node {node} does not start")
            elif has_failed or cluster.starts[node] == first_start:
                cluster.schedule(0, cluster.start_node, node)  # a server dies with the thread that has started it
            return False

        self._await(serves, f"node {node} did not return")

    # --- features -----------------------------------------------------------------------------------------------------

    def _raise_features(self, is_due: Callable[[str], bool]) -> None:
        def are_raised() -> bool:
            if (broker := self._cluster.serving_broker()) is None:
                return False
            with (
                suppress(OSError),
                Connection(BROKER_PORT, _ANSWER_S, self._cluster.host(broker).address) as connection,
            ):
                due = {feature: level for feature, level in levels_to_raise(connection).items() if is_due(feature)}
                refusals = [raise_level(connection, feature, level) for feature, level in due.items()]
                self._refusal = next(filter(None, refusals), None)
                return not due
            return False

        self._await(are_raised, "the features were not raised")
        self._stopping.wait(_PHASE_S)
