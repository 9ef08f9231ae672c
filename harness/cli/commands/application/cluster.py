"""`fencepost cluster`: a simulated cluster for the user's own clients, with a console for faults."""

import contextlib
import sys
import time
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli.commands.application.arguments import read_deployment
from fencepost.harness.cli.commands.application.command import CLUSTER, SCENARIO_LIST
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    declared,
)
from fencepost.harness.options.given import reads
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS

if TYPE_CHECKING:
    pass


@click.command(
    cls=GroupedCommand,
    first=("topic", "brokers", "port", "schedule"),
    short_help="Run a cluster for your clients, and type faults into it.",
    epilog=SCENARIO_LIST,
)
@declared(*CLUSTER)
@reads(ApplicationOptions)
def cluster(options: ApplicationOptions) -> int:
    """Keep a cluster running, show its leaders and ISRs, and inject faults as you type them.

    \b
    fencepost cluster --topic orders:3 --port 9092
    > kill leader orders-0 for 5s

    `quit`, Ctrl-C or SIGTERM stops the cluster and prints the verdict. With --json, the first line has the addresses of
    the brokers and of the control port, and the rest is the verdict.
    """
    import json

    from fencepost.harness.cli.commands.application.flow import end_command
    from fencepost.harness.cli.commands.application.output import scenario_writers
    from fencepost.harness.results.terminal.junit import remove_junit
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.runtime.signals import interruptible
    from fencepost.harness.runtime.text.printer import Printer
    from fencepost.harness.tools.applications.cluster.console import converse, refuse_crash
    from fencepost.harness.tools.applications.cluster.live_cluster import DeployedCluster
    from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
    from fencepost.harness.tools.applications.processes.command import TOKEN_URL
    from fencepost.harness.tools.applications.running.plan import RunCase
    from fencepost.harness.tools.applications.running.scenario_runs import ScenarioResult, ScenarioResults, reported

    schedules, deployment = read_deployment(options)
    as_json = options.as_json
    if "all" in options.schedule:
        # They are injected together, so none may need the application's process, or keep brokers down for long.
        unfit = [
            name
            for name, scenario in SCENARIOS.items()
            if scenario.kills or scenario.outlasts_timeouts or scenario.needs_spare_broker
        ]
        schedules = [schedule for schedule in schedules if not (schedule.is_optional and schedule.name in unfit)]
    instances = max([options.instances, *(schedule.instances for schedule in schedules)])
    for schedule in schedules:
        refuse_crash(schedule.name)
    began = time.monotonic()
    with (
        DeployedCluster(LiveClusterPlan(deployment.with_instances(instances), options.seed)) as live,
        interruptible(),
        contextlib.suppress(KeyboardInterrupt),
    ):
        live.inject(*(fault for schedule in schedules for fault in schedule.faults))
        remove_junit(options.junit)
        servers = list(map(live.servers_of, range(instances)))
        if as_json:
            addresses = {"bootstrap_servers": servers[0], "instances": servers, "control_url": live.control_url}
            if deployment.schema_registry is None:
                addresses["schema_registry_url"] = live.schema_registry_url
            if live.token_url is not None:
                addresses["token_url"] = live.token_url
            say(json.dumps(addresses | live.security.fields))
        else:
            # The URL of a real registry may hold a secret.
            given = live.registry.variables if deployment.schema_registry else {}
            shown = live.variables | ({TOKEN_URL: live.token_url} if live.token_url else {})
            variables = [f"{name}={value}" for name, value in shown.items() if name not in given]
            say(*(f"KAFKA_BOOTSTRAP_SERVERS={server}" for server in servers), *variables)
            say("Type a fault, `help` or `quit`.")
        converse(live, Printer(sys.stderr if as_json else None))
    with ProgressDisplay() as progress:
        live.result(progress).store(live.store, "cluster", live.keeps_records)
    outcome = reported(RunCase("cluster", options.seed), live.result(), time.monotonic() - began)
    result = ScenarioResults([ScenarioResult("cluster", outcome)])
    return end_command(None, result, scenario_writers(result, has_program=False), options)
