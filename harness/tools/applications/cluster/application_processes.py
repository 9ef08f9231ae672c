"""Stops all processes of an application at the end of a run, and records how they have ended."""

import contextlib

from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.deployment.run_records import ServicesRecord
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.tools.applications.processes.records import ProcessRecord
from fencepost.harness.tools.applications.results import load
from fencepost.harness.tools.applications.results.client_bugs import suspects_in
from fencepost.harness.tools.applications.results.wrong_address import wrong_address
from fencepost.harness.wire.server import WireServer


class ApplicationProcesses:
    """The processes of all services in one run.

    supervisors: each owns the processes of one command. There are none if a test runs its own clients.
    record: empty until `stop`.
    """

    def __init__(self, server: ClusterServer, deployment: Deployment, diagnostics: Diagnostics) -> None:
        self._server = server
        self._deployment = deployment
        self._diagnostics = diagnostics
        self.supervisors: list[Supervisor] = []
        self.record = ProcessRecord()

    def stop(self, services: ServicesRecord) -> None:
        """Stop the processes, and report their last lines of output."""
        if not self.supervisors:
            return
        with self._server.locked() as execution:
            ended_us = execution.cluster.now_us
            # Only the requests from before the shutdown are searched for signs of known bugs in client libraries.
            requests = dict(execution.census.tallies)
            events = execution.recorder.events[:]
        self.record = ProcessRecord(ended_us=ended_us)  # Ctrl-C may cut the shutdown short
        has_unseen_clients = isinstance(self._server, WireServer) and self._server.has_unseen_clients
        was_stopped = not all(supervisor.has_ended for supervisor in self.supervisors)
        # If the processes were short of CPU, a lack of progress is not held against the application.
        self._diagnostics.blame_environment(load.why_processes_were_late(self.supervisors))
        wrong_addresses = self._wrong_addresses({sender.instance for sender in requests})
        with contextlib.ExitStack() as closing:  # it closes all, even if one raises
            for supervisor in self.supervisors:
                closing.callback(supervisor.finish, services.backlog.instances)
        ended = [(supervisor.record(), supervisor) for supervisor in self.supervisors]
        # An exit with an error has no class that a known bug raises.
        uncaught = {
            number: supervisor.uncaught.classes | ({"exit"} if record.exits and record.failures else set())
            for record, supervisor in ended
            for number in record.started
        }
        # The last lines are shown, so they should be those of the service that has failed or stalled.
        ended.sort(
            key=lambda pair: (bool(pair[0].failures or pair[0].waits), pair[0].service == services.fed.failing_service)
        )
        for _, supervisor in ended:
            prefix = f"{supervisor.service}: " if len(self._deployment.services) > 1 else ""
            lines = [prefix + line for line in supervisor.complaints.with_last_error(supervisor.output)]
            self._diagnostics.add_output(lines)
        self.record = ProcessRecord(
            supervisors=tuple(record for record, _ in ended),
            ended_us=ended_us,
            was_stopped=was_stopped,
            requests=requests,
            suspects=suspects_in(requests, events, ended_us, uncaught),
            has_unseen_clients=has_unseen_clients,
            wrong_addresses=wrong_addresses,
        )

    def as_if_stopped(self, now_us: int) -> ProcessRecord:
        """Return the record of the processes so far, and leave them running."""
        return ProcessRecord(tuple(supervisor.record() for supervisor in self.supervisors), now_us, was_stopped=True)

    def _wrong_addresses(self, connected_instances: set[int]) -> dict[str, str]:
        return {
            supervisor.service: advice
            for supervisor in self.supervisors
            if connected_instances.isdisjoint(supervisor.started)
            and (advice := wrong_address(self._server, supervisor))
        }
