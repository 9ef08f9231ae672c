"""`LiveCluster` in virtual time: the same faults, checks and verdict, with the application inside the simulation.

The application's Python processes get a simulated clock and network, and run in turn with the cluster, so a run
repeats exactly. What needs a real port or real time is refused here.

`DeployedCluster`, the base class, leads a test of the user's application, which `plan` describes. This class
replaces two of its parts: the server that connects clients to the simulation, and the supervisor that starts and
signals the processes. The user's `--setup` has already run against another cluster, and `prepared` has the topics and
records that it left.
"""

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Self

from fencepost.harness.results.runs.output_lines import write_lines
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.tools.applications.cluster.live_cluster import DeployedCluster
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.run_records import ClockRecord, LiveClusterRecord
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.virtual.forks import serving_copy
from fencepost.harness.tools.applications.virtual.preparation import Prepared
from fencepost.harness.tools.applications.virtual.server import VirtualServer
from fencepost.harness.tools.applications.virtual.supervisor import Launcher, Observed, VirtualSupervisor
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.spec import WireSpec
from fencepost.histories.errors import InputError
from fencepost.histories.store import OUTPUT
from fencepost.histories.text import flags

#: The key of the history's hashes, unless the records are secret. With a random one, digests would differ.
KNOWN_SALT = "virtual time"
_MOST_UNHANDLED = 3


class SteppedCluster(DeployedCluster):
    """A cluster whose application runs in virtual time.

    prepared: the topics and records that the setup has left, or None.
    salt: the key of the hashes in the history.
    files: further files of the stored run, each with its writer.
    observed: what the processes have done so far.
    """

    server: VirtualServer
    supervisor_type = VirtualSupervisor

    def __init__(
        self,
        launcher: Launcher,
        plan: LiveClusterPlan,
        prepared: Prepared | None = None,
        salt: str = KNOWN_SALT,
        files: Mapping[str, Callable[[Path], None]] | None = None,
    ) -> None:
        deployment = plan.deployment
        if command := next((service.after_ready for service in deployment.services if service.after_ready), None):
            raise InputError(f"{command.option} cannot reach a service in virtual time; use setup, or real time")
        if deployment.dependencies:
            dependency = deployment.dependencies[0]
            raise InputError(f"dependency.{dependency.name} cannot be reached in virtual time; use real time")
        if deployment.endpoints:
            raise InputError("a feed with url cannot reach a service in virtual time; use real time")
        if deployment.schema_registry is not None:
            raise InputError("--schema-registry cannot be reached in virtual time; use real time")
        if deployment.cluster.oauth:
            raise InputError(f"{flags.OAUTH}: the token endpoint cannot be reached in virtual time; use real time")
        if deployment.cluster.tls or deployment.cluster.client_certs or deployment.cluster.users.names:
            raise InputError(
                f"{flags.TLS}, {flags.CLIENT_CERTS} and {flags.USER} are not simulated in virtual time; use real time"
            )
        self._launcher, self._prepared, self._salt = launcher, prepared or Prepared(), salt
        self._started: list[VirtualSupervisor] = []
        self.observed = Observed()
        self._files: dict[str, Callable[[Path], None]] = {
            OUTPUT: partial(write_lines, self.observed.lines),
            **(files or {}),
        }
        super().__init__(plan)

    def __enter__(self) -> Self:
        """Write the setup's records. Do not start the HTTP control port, whose requests would come at no exact time."""
        self.note_failures(self._prepared.failures)
        self.diagnostics.add_output(self._prepared.output)
        for topic, partition, records in self._prepared.records:
            self._writer.write(topic, records, partition)
        return self

    def __exit__(self, error_type: type[BaseException] | None, *details: object) -> None:
        if error_type is not None:
            for supervisor in self._started:
                supervisor.kill()
        super().__exit__(error_type, *details)

    def new_supervisor(self, command: Command, instances: Sequence[int]) -> VirtualSupervisor:
        supervisor = self.supervisor_type(
            self.server, command, instances, self.variables, self._launcher, self.observed
        )
        self._started.append(supervisor)
        return supervisor

    def result(self, watch: ProgressListener = NO_PROGRESS) -> ApplicationResult:
        """Return the verdict, with notes on the application's unhandled exceptions.

        Those must not change the verdict, because they would not in real time.
        """
        result = super().result(watch)
        notes = list(result.report.application_facts.notes)
        for what in self.observed.unhandled[:_MOST_UNHANDLED]:
            if (note := f"{what} ended a task, a callback or a thread, and nothing handled it") not in notes:
                notes.append(note)
        result.report.application = replace(result.report.application_facts, notes=notes)
        return result

    def _new_server(self, spec: WireSpec, host: str, port: int, advertised_host: str | None) -> VirtualServer:
        self._address = host, port, advertised_host
        contents = spec.contents and replace(spec.contents, salt=self._salt)
        return self._server_of(replace(spec, topics=tuple(self._prepared.topics) or spec.topics, contents=contents))

    def _server_of(self, spec: WireSpec) -> VirtualServer:
        return VirtualServer(WireExecution(spec))

    def _serving_commands(self) -> contextlib.AbstractContextManager[str]:
        """Serve a copy of the cluster in real time for `--verify` and the like, so that the run stays deterministic."""
        return serving_copy(self.server.execution, self._address)

    def _completed(self, run_record: LiveClusterRecord) -> LiveClusterRecord:
        clock = ClockRecord(is_virtual=True, unsupported=self.observed.unsupported, files=self._files)
        return replace(super()._completed(run_record), clock=clock)
