"""Performs one run of an application, in real or in virtual time.

The `ApplicationPlan` has what all runs share, and makes the cluster for its kind of time. The `RunCase` has what is
special to this one, such as its seed and its faults. The steps are: run the user's setup, prepare the input, schedule
the faults, run the services until they are done, stop them, and check the history. A step that fails is noted in the
cluster's `diagnostics`, and the verdict then reports it.
"""

from collections.abc import Sequence
from contextlib import closing
from functools import partial

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.cluster.probed_services import ProbedServices
from fencepost.harness.tools.applications.cluster.scripted_services import ScriptedServices
from fencepost.harness.tools.applications.cluster.services import RunningServices, create_fed_topics
from fencepost.harness.tools.applications.cluster.staged_services import StagedServices, with_reversed_input
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.control import with_control
from fencepost.harness.tools.applications.running.later_input import with_later_input
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.histories.text import flags
from fencepost.histories.text.durations import duration


def perform(plan: ApplicationPlan, run: RunCase, watch: ProgressListener) -> ApplicationResult:
    """Run the application, and check it. That may take further runs to compare with. Raises InputError."""
    once = partial(_perform_once, plan, watch=watch)
    return with_control(lambda next_run: with_later_input(plan, once, next_run, once(next_run)), run, watch)


def _perform_once(plan: ApplicationPlan, run: RunCase, watch: ProgressListener) -> ApplicationResult:
    with plan.new_cluster(run, watch) as cluster:
        watch.begin("starting")
        try:
            if set_up(cluster, None if run.is_quiet else plan.output, watch):
                cluster.inject(*run.faults)
                _run_application(plan, run, cluster, watch)
            cluster.stop(watch)
        except KeyboardInterrupt:
            if run.is_quiet:
                raise
            cluster.application.interrupt()
    return cluster.result(watch)


def set_up(cluster: LiveCluster, output: int | None, watch: ProgressListener) -> bool:
    """Run the setup, if there is one, and prepare the feeds. Return whether that has succeeded. Raises InputError."""
    if cluster.server.is_real_time:  # a cluster in virtual time begins with what the setup has left
        run_setup(cluster, output, watch)
    if not cluster.diagnostics.failures:
        cluster.application.prepare_feeds(cluster.registry)
    create_fed_topics(cluster.server, cluster.plan.deployment, cluster.diagnostics)
    cluster.end_setup()
    return not cluster.diagnostics.failures


def run_setup(cluster: LiveCluster, output: int | None, watch: ProgressListener) -> None:
    """Run the deployment's setup, if it has one, and note in the cluster's diagnostics if it fails."""
    setup, timeout_us = cluster.plan.deployment.setup, cluster.plan.deployment.timeout_us
    if setup is None:
        return
    watch.begin("running --setup")
    environment = cluster.plan.deployment.setup_environment
    command = Command(setup, output, guard=watch.paused, directory=setup.directory, environment=environment)
    supervisor = cluster.new_supervisor(command, [0])
    try:
        supervisor.start()
        if not supervisor.wait(timeout_us / 1_000_000):
            supervisor.give_up(f"the command had not ended after {duration(timeout_us)}; raise {flags.TIMEOUT}")
    finally:
        supervisor.close()
    if supervisor.failures:
        cluster.note_failures(f"--setup: {failure}" for failure in supervisor.failures)
        cluster.diagnostics.add_output(supervisor.output)


def _run_application(plan: ApplicationPlan, run: RunCase, cluster: LiveCluster, watch: ProgressListener) -> None:
    def supervise(command: Command, instances: Sequence[int]) -> Supervisor:
        shown = command._replace(output=None if run.is_quiet else plan.output, guard=watch.paused)
        return cluster.supervise(shown, instances)

    watch.begin("running")
    with closing(_services_of(run, cluster, watch)) as services:
        if cluster.application.start(services, supervise):
            services.wait_for_end()


def _services_of(run: RunCase, cluster: LiveCluster, watch: ProgressListener) -> RunningServices:
    context = cluster.application.context()
    tracer = None
    has_bad_record = bool(run.script and run.script.unusual and run.script.unusual.damage)
    if context.plan.expected.finds_effects and (run.effects is None or run.effects.consumers or has_bad_record):
        tracer = cluster.application.trace(run.directory)
    if tracer is not None and run.probes:
        return ProbedServices(context, watch, tracer, run.probes)
    if run.script is None:
        return RunningServices(context, watch, tracer)
    if tracer is None or not run.staged:
        return ScriptedServices(context, watch, tracer, run.script)
    if run.is_reversed:
        context = with_reversed_input(context, run.script)
    return StagedServices(context, watch, tracer, run.script, run.staged)
