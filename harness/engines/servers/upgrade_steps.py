"""The steps of a rolling upgrade of real servers, in real or virtual time, while clients work and faults are injected.

The order is that of the model's procedure. The operator restarts one node at a time with the new release, the
controllers first. Then it raises the metadata version and the features. If a step does not succeed, the operator
stops, and the run cannot be VALID.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence

from fencepost.harness.engines.servers.observation.cluster import ObservedCluster
from fencepost.histories.vocabulary import UpgradePhase, UpgradeRestart
from fencepost.model.configuration.features import METADATA_VERSION

#: The operator looks at the cluster once between two items.
type Steps = Iterator[None]
#: A node that has not shut down by then is killed, as a supervisor would do.
_SHUTDOWN_US = 60_000_000
#: A fault can make a start fail, so a node gets this many.
_STARTS = 3


class _HaltError(Exception):
    """The upgrade cannot go on. The message says what did not happen."""


class UpgradeSteps(ABC):
    """Upgrades a running cluster to `release`.

    faults_end_us: when the last fault is due. Waiting is not limited before that.
    patience_us: how long a step may take afterwards.
    is_finished: all steps have succeeded.
    """

    def __init__(self, cluster: ObservedCluster, release: str, faults_end_us: int, patience_us: int) -> None:
        self.is_finished = False
        self._cluster, self._release = cluster, release
        self._faults_end_us, self._patience_us = faults_end_us, patience_us
        self._obstacle = "the run ended first"
        #: Kafka's last answer to a change of a feature, if it was an error.
        self._refusal: str | None = None

    def steps(self) -> Steps:
        """Perform the upgrade, until it is finished or the operator gives up."""
        try:
            yield from self._upgrade()
            self.is_finished = True
        except _HaltError:
            return

    def gaps(self) -> list[str]:
        """Return why the run cannot be VALID, if it ends now."""
        why = ": ".join(filter(None, (self._obstacle, self._refusal)))
        return [] if self.is_finished else [f"the upgrade to {self._release} did not finish: {why}"]

    def _upgrade(self) -> Steps:
        cluster = self._cluster
        self._begin("before")
        yield from self._rest()
        if controllers := [node for node in cluster.controllers if node not in cluster.brokers]:
            yield from self._roll("controllers", controllers)
        yield from self._roll("brokers", cluster.brokers)
        if cluster.zookeepers:
            yield from self._raise_protocol()
        else:
            yield from self._raise_features("metadata", lambda feature: feature == METADATA_VERSION)
            yield from self._raise_features("features", lambda _: True)
        self._begin("after")
        yield from self._rest()

    def _begin(self, phase: str) -> None:
        self._cluster.recorder.observe(0, UpgradePhase.F, None, None, {"phase": phase}, None, None)

    def _await(self, is_done: Callable[[], bool], failure: str) -> Steps:
        deadline_us = max(self._cluster.now_us, self._faults_end_us) + self._patience_us
        self._obstacle = failure
        while not is_done():
            if self._cluster.now_us > deadline_us:
                raise _HaltError
            yield

    def _until(self, time_us: int) -> Steps:
        self._obstacle = "the run ended first"
        while self._cluster.now_us < time_us:
            yield

    # --- restarts -----------------------------------------------------------------------------------------------------

    def _roll(self, phase: str, nodes: Sequence[int]) -> Steps:
        yield from self._await(self._is_healthy, "the cluster was not healthy")
        self._begin(phase)
        for node in nodes:
            yield from self._prepare(node)
            yield from self._shut_down(node)
            yield from self._start(node)
            yield from self._await(self._is_healthy, f"the cluster was not healthy after the restart of node {node}")

    def _shut_down(self, node: int) -> Steps:
        """Shut a node down for its upgrade, and wait until its old process is gone.

        A fault that ends meanwhile may already restart the node. That is fine, because it then has the new release.
        """
        cluster = self._cluster
        cluster.observe(UpgradeRestart.F, node, {"release": self._release})
        starts, kill_us = cluster.starts[node], cluster.now_us + _SHUTDOWN_US
        cluster.shut_down(node)

        def is_gone() -> bool:
            if cluster.now_us > kill_us:
                cluster.kill(node)
            return not cluster.is_running(node) or cluster.starts[node] > starts

        return self._await(is_gone, f"node {node} did not shut down")

    def _start(self, node: int) -> Steps:
        """Start the node and wait until it serves. After `_STARTS` failed starts, give up once the faults are over."""
        cluster = self._cluster
        answers, first_start = cluster.observer.answered[node], cluster.starts[node]

        def serves() -> bool:
            if cluster.is_running(node):
                # One answer may still be of the former process.
                has_answered = cluster.observer.answered[node] > answers + 1
                return has_answered if node in cluster.brokers else self._has_returned(node)
            has_failed = (cluster.host(node).exit_code or 0) > 0  # if a fault has killed it, the fault starts it
            if has_failed and cluster.starts[node] - first_start >= _STARTS:
                if cluster.now_us > self._faults_end_us:
                    self._obstacle = f"node {node} does not start"
                    raise _HaltError
            elif has_failed or cluster.starts[node] == first_start:
                self._launch(node)
            return False

        return self._await(serves, f"node {node} did not return")

    def _raise_features(self, phase: str, is_due: Callable[[str], bool]) -> Steps:
        self._begin(phase)
        yield from self._await(lambda: self._are_raised(is_due), "the features were not raised")
        yield from self._rest()

    # --- defined for each kind of time --------------------------------------------------------------------------------

    @abstractmethod
    def _rest(self) -> Steps:
        """Let the clients see something of a phase."""

    @abstractmethod
    def _is_healthy(self) -> bool:
        """Return whether the next node may be restarted."""

    @abstractmethod
    def _prepare(self, node: int) -> Steps:
        """Give the node's next process the new release."""

    @abstractmethod
    def _launch(self, node: int) -> None:
        """Start a node that is down."""

    @abstractmethod
    def _has_returned(self, controller: int) -> bool:
        """Return whether the running process of a node that is no broker works."""

    @abstractmethod
    def _raise_protocol(self) -> Steps:
        """Give brokers on ZooKeeper the new inter.broker.protocol.version."""

    @abstractmethod
    def _are_raised(self, is_due: Callable[[str], bool]) -> bool:
        """Ask for the new levels of these features. Return whether the cluster has them."""
