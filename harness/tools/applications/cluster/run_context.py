"""The parts of a run that are needed to lead the application's services through it."""

from dataclasses import dataclass

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.tools.applications.cluster.injection import FaultScheduler
from fencepost.harness.tools.applications.deployment.checking_commands import CheckingCommands
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.deployment.headers import running_header
from fencepost.harness.tools.applications.deployment.run_records import SetupRecord
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer


@dataclass(frozen=True, slots=True)
class RunContext:
    """A run whose setup has ended: its fixed inputs, and the parts that the services call."""

    plan: LiveClusterPlan
    setup: SetupRecord
    server: ClusterServer
    faults: FaultScheduler
    checks: CheckingCommands
    diagnostics: Diagnostics

    def header(self, healed_us: list[int]) -> ApplicationHeader:
        """Return the `running_header` of this run, for checkers that read its history while it goes on."""
        return running_header(
            self.server.execution, self.plan, self.setup.first_event, self.checks.record.held_ids, healed_us
        )
