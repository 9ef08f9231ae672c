"""Gives each run of an `ApplicationPlan` whole Kafka in virtual time, with its Java programs in the same JVM."""

import contextlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from fencepost.harness.engines.kafka.jvms import close_kept_jvm
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.spec.whole_kafka import DEFAULT_RELEASES, WholeKafka, with_patch
from fencepost.harness.tools.applications.cluster.live_cluster import DeployedCluster
from fencepost.harness.tools.applications.cluster.topic_access import NOW_MS, Writer, read_client_records
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Expectations
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.java.execution import JavaExecution, LockstepCluster
from fencepost.harness.tools.applications.java.server import JavaServer
from fencepost.harness.tools.applications.java.servers import WholeKafkaServers
from fencepost.harness.tools.applications.java.supervisor import JavaSupervisor
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.virtual.cluster import SteppedCluster
from fencepost.harness.tools.applications.virtual.preparation import Prepared
from fencepost.harness.tools.applications.virtual.supervisor import Launcher
from fencepost.harness.tools.applications.virtual.virtual_time import VirtualTime
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.spec import Topic, WireSpec
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.nemesis.core.faults import Fault


class JavaTime(VirtualTime):
    """Makes the clusters of `exec --virtual-time` for Java programs."""

    is_slow_to_start = True

    def why_not(self, faults: Iterable[Fault]) -> str | None:
        return LockstepCluster.why_never(list(faults))

    def forget_processes(self) -> None:
        close_kept_jvm()

    def _cluster_of(
        self,
        launcher: Launcher,
        plan: LiveClusterPlan,
        prepared: Prepared | None,
        files: Mapping[str, Callable[[Path], None]],
    ) -> SteppedCluster:
        options = plan.deployment.cluster
        if options.bugs:
            raise InputError("--bug: it needs the simulated cluster, but a Java program runs beside whole Kafka")
        release = with_patch(options.kafka_version) if options.kafka_version else DEFAULT_RELEASES[options.mode]
        kafka = WholeKafka(release, inspection=self.inspection)
        servers = partial(WholeKafkaServers, kafka=kafka, edition=self.sources.digest)
        return _JavaCluster(servers, launcher, plan, prepared, self.salt, files)


class _JavaCluster(SteppedCluster):
    """A cluster on whole Kafka. The JVM keeps the run after `stop`, because `result` reads the brokers' logs."""

    server: JavaServer
    supervisor_type = JavaSupervisor

    def __init__(
        self,
        start_servers: Callable[[WireSpec], WholeKafkaServers],
        launcher: Launcher,
        plan: LiveClusterPlan,
        prepared: Prepared | None,
        salt: str,
        files: Mapping[str, Callable[[Path], None]],
    ) -> None:
        self._start_servers = start_servers
        #: Those of the servers, once the run has ended.
        self._logs: dict[str, str] = {}
        with contextlib.ExitStack() as self._servers:
            super().__init__(launcher, plan, prepared, salt, files)
            self._servers = self._servers.pop_all()

    def _server_of(self, spec: WireSpec) -> JavaServer:
        servers = self._start_servers(spec)
        self._servers.callback(servers.close)
        return JavaServer(JavaExecution(spec, servers))

    def __exit__(self, error_type: type[BaseException] | None, *details: object) -> None:
        with self._servers:
            super().__exit__(error_type, *details)
            if error_type is None:
                self._servers = self._servers.pop_all()

    def result(self, watch: ProgressListener = NO_PROGRESS) -> ApplicationResult:
        if self.last_result is not None:
            return self.last_result
        with self._servers:
            result = super().result(watch)
            self._logs |= self.server.kafka.logs()
        return result

    def _completed(self, run_record: LiveClusterRecord) -> LiveClusterRecord:
        completed = super()._completed(run_record)
        return replace(completed, clock=replace(completed.clock, logs=self._logs))

    @contextlib.contextmanager
    def _serving_commands(self) -> Iterator[str]:
        """Serve the committed records from a simulated cluster in real time. A JVM cannot be forked."""
        self.server.await_logs()
        sizes = sorted(self.server.execution.view.topics().items())
        topics = [Topic(name, partitions) for name, partitions in sizes if name not in INTERNAL_TOPICS]
        cluster = replace(self.plan.deployment.cluster, topics=tuple(topics))
        deployment = replace(self.plan.deployment, cluster=cluster, expected=Expectations())
        with DeployedCluster(LiveClusterPlan(deployment, self.plan.seed)) as copy:
            writer = Writer(copy.server)
            for topic in topics:
                shares: dict[int, list[ClientRecord]] = {}
                for partition, _, record in read_client_records(self.server, topic.name):
                    shares.setdefault(partition, []).append(record._replace(offset_delta=0, timestamp_ms=NOW_MS))
                for partition, records in shares.items():
                    writer.write(topic.name, records, partition)
            yield copy.bootstrap_servers
