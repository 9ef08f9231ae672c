"""Gives each run of an `ApplicationPlan` real brokers of its own.

A plan says how to run the user's application, and its `Time` makes the cluster of each run. This one starts real Kafka,
and puts a relay before each broker, so that Fencepost still sees the clients' requests and can inject network faults.
"""

from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import dataclass

from fencepost.harness.java.class_paths import release_of
from fencepost.harness.results.runs.program_files import digest_of
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.tools.applications.cluster.live_cluster import DeployedCluster, LiveCluster
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.real_brokers.execution import RealExecution, RelayServer
from fencepost.harness.tools.applications.real_brokers.servers import RealServers
from fencepost.harness.tools.applications.real_brokers.stand_ins import why_needs_model
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import RunCase, Time
from fencepost.harness.tools.real_time.kafka.managed.target import KafkaTarget
from fencepost.harness.wire.spec import WireSpec
from fencepost.nemesis.core.faults import Fault

#: The model's own settings, and its timeouts between servers, which are too short for a JVM that has just started.
_OF_THE_MODEL = ("fencepost.", "broker.", "replica.", "controller.", "metadata.")
#: Kafka's defaults, where `fencepost real` has others. A log that rolls may be compacted.
_DEFAULTS = {
    "auto.create.topics.enable": "true",
    "group.min.session.timeout.ms": "6000",
    "log.segment.bytes": "1073741824",
    "log.roll.ms": "604800000",
    "replica.fetch.max.bytes": "1048576",
}


@dataclass
class OnRealKafka(Time):
    """Makes the clusters of `--real-kafka`.

    class_path: of the release.
    """

    class_path: str

    def new_cluster(self, run_plan: LiveClusterPlan, run: RunCase, watch: ProgressListener) -> LiveCluster:
        watch.begin("starting the servers")
        return _RealKafkaCluster(run_plan, self.class_path)

    def identity(self) -> str:
        return digest_of([self.class_path])

    def why_not(self, faults: Iterable[Fault]) -> str | None:
        return why_needs_model(faults)


class _RealKafkaCluster(DeployedCluster):
    """A `LiveCluster` on real brokers. They keep running after `stop`, because `result` reads their logs."""

    def __init__(self, run_plan: LiveClusterPlan, class_path: str) -> None:
        self._class_path = class_path
        # The base class calls `_new_server`. If anything fails, the stack ends the servers; `pop_all` keeps them.
        with ExitStack() as self._servers:
            super().__init__(run_plan)
            self._servers = self._servers.pop_all()

    def _new_server(self, spec: WireSpec, host: str, port: int, advertised_host: str | None) -> RelayServer:
        shared = {name: value for name, value in spec.run.properties.items() if not name.startswith(_OF_THE_MODEL)}
        target = KafkaTarget(
            mode=spec.run.mode,
            shape=spec.run.shape,
            class_path=self._class_path,
            own={**_DEFAULTS, **shared, **self.plan.deployment.cluster.properties},
            topic_config={},
            producer={},
            per_second=0,
            setup={},
        )
        servers = RealServers(target)
        self._servers.callback(servers.close)
        execution = RealExecution(spec, servers, release_of(self._class_path))
        self._servers.callback(execution.view.close)
        return RelayServer(execution, host, port, advertised_host)

    def __exit__(self, error_type: type[BaseException] | None, *others: object) -> None:
        with self._servers:
            super().__exit__(error_type, *others)
            if error_type is None:
                self._servers = self._servers.pop_all()

    def result(self, watch: ProgressListener = NO_PROGRESS) -> ApplicationResult:
        watch.begin("waiting for the brokers to recover")
        with self._servers:
            return super().result(watch)
