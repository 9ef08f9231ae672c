"""One run of an application: a frozen `LiveClusterPlan` goes in, and a frozen `LiveClusterRecord` comes out.

Each part owns its state: the fault scheduler, the services with their feeds, the processes, the checking commands and
the tracer. `RunningApplication` stops them in the right order, and collects their records.
"""

import contextlib
import copy
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster import recovery
from fencepost.harness.tools.applications.cluster.application_processes import ApplicationProcesses
from fencepost.harness.tools.applications.cluster.fed_input import prepared
from fencepost.harness.tools.applications.cluster.found_ids import found_ids
from fencepost.harness.tools.applications.cluster.injection import FaultScheduler
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.tools.applications.cluster.services import RunningServices
from fencepost.harness.tools.applications.cluster.tracer import Tracer
from fencepost.harness.tools.applications.dependencies.own_server import free_port
from fencepost.harness.tools.applications.dependencies.running import RunningDependencies
from fencepost.harness.tools.applications.deployment.checking_commands import CheckingCommands
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.deployment.run_records import (
    Backlog,
    LiveClusterRecord,
    ServicesRecord,
    SetupRecord,
)
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.tools.applications.processes.records import ProcessRecord
from fencepost.harness.tools.applications.registry.client import Registry
from fencepost.harness.wire.execution import WireExecution

#: Returns a context with the bootstrap servers for the checking commands.
type Serving = Callable[[], contextlib.AbstractContextManager[str]]


class RunningApplication:
    """The application's side of a `LiveCluster`. Its methods are in the order of a run.

    variables: the environment of the user's commands.
    """

    def __init__(
        self,
        plan: LiveClusterPlan,
        server: ClusterServer,
        dependencies: RunningDependencies,
        variables: Mapping[str, str],
        diagnostics: Diagnostics,
    ) -> None:
        self._plan = plan
        self._server = server
        self._dependencies = dependencies
        self._variables = variables
        self._diagnostics = diagnostics
        self.setup = SetupRecord()
        self.faults = FaultScheduler(server, plan)
        self.checks = CheckingCommands(plan.expected, plan.deployment.timeout_us / 1_000_000, variables, diagnostics)
        self.processes = ApplicationProcesses(server, plan.deployment, diagnostics)
        self._services: RunningServices | None = None
        self._tracer: Tracer | None = None
        self._backlog: Backlog | None = None
        self._setup_requests = server.execution.gateway.application_requests()
        self._used_apis: frozenset[str] = frozenset()
        self._last_event: int | None = None
        self._is_interrupted = False

    # --- the start ----------------------------------------------------------------------------------------------------

    def prepare_feeds(self, registry: Registry) -> None:
        """Load the feeds' samples and schemas, and choose the ports for their HTTP requests. Raises InputError."""
        deployment = self._plan.deployment
        feeds = [prepared(feed, deployment, registry, self._variables) for feed in deployment.feeds]
        with contextlib.ExitStack() as held:
            ports = {
                instance: held.enter_context(free_port())
                for instance, service in enumerate(deployment.instances)
                if service.name in deployment.with_own_port
            }
        self.setup = replace(self.setup, feeds=feeds, ports=ports)

    def read_initial_ids(self, serving: Serving) -> None:
        """Run `--input-ids` and `--output-ids` before the application starts."""
        if self._plan.expected.input_ids or self._plan.expected.output_ids:
            with serving() as servers:
                self.checks.run_before(servers)

    def end_setup(self) -> None:
        """Note that the requests so far were not those of the application."""
        with self._server.locked() as execution:
            self._setup_requests = execution.gateway.application_requests()
            execution.census.tallies.clear()
            self.setup = replace(self.setup, first_event=len(execution.recorder.events))

    def context(self) -> RunContext:
        """Return what the services need of this run. Call it after the setup."""
        return RunContext(self._plan, self.setup, self._server, self.faults, self.checks, self._diagnostics)

    def trace(self, directory: Path) -> Tracer:
        """Follow the input into topics, dependencies and the files of this directory. Call it after the setup."""
        self._tracer = Tracer(self.context(), self._dependencies, self.processes.supervisors, directory)
        return self._tracer

    def start(self, services: RunningServices, supervise: Callable[[Command, Sequence[int]], Supervisor]) -> bool:
        """Start the services and their feeds, and return whether the run can go on. Raises InputError."""
        self._services = services
        return services.start(supervise)

    def wait_for_feed(self) -> bool:
        """Wait until the feeds, if any, have written all input. Return whether the run can go on."""
        return self._services is None or self._services.wait_for_feed()

    # --- the end ------------------------------------------------------------------------------------------------------

    def give_up(self, backlog: Backlog) -> None:
        """Note the unfinished work, for a caller that has done its own waiting for the application."""
        self._backlog = backlog

    def interrupt(self) -> None:
        """Note that Ctrl-C has ended the run."""
        self._diagnostics.add_gaps(Gap(GapKind.UNFINISHED, "interrupted before the command had ended"))
        self._is_interrupted = True

    def stop(self, serving: Serving, watch: ProgressListener) -> None:
        """Stop the feeds and the processes, and then run the checking commands."""
        if self._services is not None:
            self._services.close()
        self.processes.stop(self._services_record())
        self._report_failures(self.processes.record, self._diagnostics)
        if self.processes.supervisors or self.checks:
            self._server.sleep(recovery.DRAIN_US / 1_000_000)  # the last requests may still be in the sockets
        with self._server.locked() as execution:
            self._report_environment(execution, self._diagnostics)
            self._used_apis = self._apis_since_setup(execution)
        if self._tracer is not None:
            self._tracer.end()
        # After any other gap the work may be unfinished, and `verify` would fail for the wrong reason.
        is_complete = all(gap.kind == GapKind.FAULT_MISSED for gap in self._diagnostics.gaps)
        if self.checks and is_complete and self._server.error is None and self._recover():
            watch.begin("running the checking commands")
            with serving() as servers:
                self.checks.run_after(servers)
        else:
            self.checks.skip_after()

    def record(self) -> LiveClusterRecord:
        """Return the records of all parts. They are complete after `stop`."""
        return self._record_with(self._diagnostics)

    def record_as_if_stopped(self, execution: WireExecution) -> LiveClusterRecord:
        """Return the record that the run would have if it were stopped now. Hold the server's lock."""
        diagnostics = copy.deepcopy(self._diagnostics)
        processes = self.processes.as_if_stopped(execution.cluster.now_us)
        self._report_failures(processes, diagnostics)
        self._report_environment(execution, diagnostics)
        run_record = self._record_with(diagnostics)
        # The work is unfinished, so the application need not have caught up, nor have written each output.
        return replace(
            run_record,
            plan=replace(run_record.plan, baseline=None, must_catch_up=False),
            checks=replace(run_record.checks, input_ids=None),
            processes=processes,
            used_apis=self._apis_since_setup(execution),
        )

    def with_traced_input(self, run_record: LiveClusterRecord) -> LiveClusterRecord:
        """Return the record with where each input has arrived. The cluster must have its final logs."""
        run_record = replace(run_record, found_ids=found_ids(self._server.execution, run_record))
        if self._tracer is None:
            return run_record
        observed, gaps = self._tracer.record(run_record)
        return replace(run_record.with_gaps(*gaps), observed=observed)

    def _recover(self) -> bool:
        has_recovered, self._last_event = recovery.recover_while_serving(self._server, self.faults.record)
        if not has_recovered:
            why = "the cluster did not recover, so no checking command was run"
            self._diagnostics.add_gaps(Gap(GapKind.NOT_CHECKED, why))
        return has_recovered

    def _report_failures(self, processes: ProcessRecord, diagnostics: Diagnostics) -> None:
        # If an exit was the right answer to a script's bad record, more instances may exit at the same record.
        if self._services_record().script.halted_by is None:
            diagnostics.add_failures(failure for record in processes.supervisors for failure in record.failures)

    def _report_environment(self, execution: WireExecution, diagnostics: Diagnostics) -> None:
        if diagnostics.environment_gap is None:
            diagnostics.blame_environment(recovery.why_unavailable(execution))
        self._dependencies.note_gaps(diagnostics)

    def _apis_since_setup(self, execution: WireExecution) -> frozenset[str]:
        return frozenset(execution.gateway.application_requests() - self._setup_requests)

    def _services_record(self) -> ServicesRecord:
        services = ServicesRecord() if self._services is None else self._services.record()
        return replace(services, backlog=self._backlog or services.backlog)

    def _record_with(self, diagnostics: Diagnostics) -> LiveClusterRecord:
        plan = self._plan
        if self._services is None:
            # The services were never started, as after a failed setup, so they owe no progress.
            plan = replace(plan, must_catch_up=False, committing=(), reading=())
        return LiveClusterRecord(
            plan=plan,
            setup=self.setup,
            faults=self.faults.record,
            services=self._services_record(),
            processes=self.processes.record,
            checks=self.checks.record,
            gaps=tuple(diagnostics.gaps),
            notes=tuple(diagnostics.notes),
            failures=tuple(diagnostics.failures),
            output=tuple(diagnostics.output),
            environment_gap=diagnostics.environment_gap,
            last_event=self._last_event,
            used_apis=self._used_apis,
            is_interrupted=self._is_interrupted,
        )
