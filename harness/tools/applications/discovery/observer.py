"""Runs programs of which nothing is known yet, and notes their addresses and errors.

`watching` does that with an application, and `recording` with a producer.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.cluster.topic_access import Writer, topics_of
from fencepost.harness.tools.applications.discovery.findings import Discovery
from fencepost.harness.tools.applications.discovery.traffic import Traffic
from fencepost.harness.tools.applications.effects.places import INTERNAL_TOPIC
from fencepost.harness.tools.applications.processes.connection_guard import is_usual_port
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.tools.applications.processes.output_tail import LINE_LENGTH
from fencepost.harness.tools.applications.results.wrong_address import tried_brokers
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, run_directory
from fencepost.harness.tools.applications.running.real_time import set_up
from fencepost.harness.wire.server import LOOPBACK

#: Clients log routine answers at these levels, such as "INFO Failed to join group: MemberIdRequiredError".
_LOW_LEVEL = re.compile(r"^(?:(?!ERROR|WARN|FATAL).){0,100}\b(?:INFO|DEBUG|TRACE)\b")
_MOST_STARTS = 6
_BACKOFF_US = 1_000_000


def observe(
    plan: ApplicationPlan,
    seed: int,
    new_observer: Callable[[LiveCluster, ProgressListener], Observer],
    progress: ProgressListener,
) -> Discovery:
    """Run the plan's setup and services on a new cluster, and return what an observer has seen. Raises InputError."""
    options = plan.deployment.cluster
    partitions = max(2, *(service.instances for service in plan.deployment.services))
    options = replace(options, properties={"num.partitions": str(partitions), **options.properties})
    # Without its expectations, no checking command is run.
    expected = replace(plan.deployment.expected, verify=None, input_ids=None, output_ids=None)
    plan = replace(plan, deployment=replace(plan.deployment, cluster=options, expected=expected))
    with (
        run_directory() as directory,
        plan.new_cluster(RunCase("init", seed, directory=Path(directory)), progress) as cluster,
    ):
        if not set_up(cluster, plan.output, progress):
            return Discovery(failures=list(cluster.diagnostics.failures), output=list(cluster.diagnostics.output))
        return new_observer(cluster, progress).run(plan.output)


def port_of(address: str) -> int:
    """Return the port of `HOST:PORT`, and 0 for the path of a Unix socket."""
    port = address.rpartition(":")[2]
    return int(port) if port.isdecimal() and not address.startswith(("/", "@")) else 0


class Observer(ABC):
    """Starts the services of one cluster, and again whenever they have lacked a topic."""

    #: How often a service that fails is started again.
    _restarts = 0

    def __init__(self, cluster: LiveCluster, progress: ProgressListener) -> None:
        self._cluster = cluster
        self._server = cluster.server
        self._deployment = cluster.plan.deployment
        self._setup = cluster.application.setup
        self._progress = progress
        self._traffic = Traffic(cluster)
        self._writer = Writer(cluster.server)
        self._discovery = Discovery()
        self._supervisors: list[Supervisor] = []
        #: The topics that were created because a service had asked for them in vain.
        self._created = set[str]()
        self._guard = next(filter(None, (service.command.connections for service in self._deployment.services)), None)
        #: Errors from before this time of the cluster say nothing about the input.
        self._input_from_us = 0

    @abstractmethod
    def _follow(self) -> bool:
        """Follow one start. Return False for another, as after a missing topic, which a client may not notice."""

    @abstractmethod
    def _conclude(self) -> None:
        """Complete the discovery, when the services have ended."""

    def run(self, output: int | None) -> Discovery:
        """Return what the services do. The file descriptor `output` gets what they print."""
        if self._guard is not None:
            self._guard.forget_refusals()
        for _ in range(_MOST_STARTS):
            with ExitStack() as running:
                self._start(running, output)
                is_over = self._follow()
                for supervisor in self._supervisors:
                    self._note_addresses(supervisor)
            if is_over:
                break
        self._traffic.update()
        self._discovery.silent = [supervisor.service for supervisor in self._silent()]
        self._discovery.first_errors = {
            supervisor.service: self._first_error(supervisor) for supervisor in self._supervisors
        }
        self._conclude()
        return self._discovery

    def _start(self, running: ExitStack, output: int | None) -> None:
        self._traffic.note_start()
        self._supervisors = []
        for service in self._deployment.services:
            command = service.command._replace(
                output=output,
                guard=self._progress.paused,
                restarts=self._restarts,
                backoff_us=_BACKOFF_US,
                exits_when_idle=service.command.exits_when_idle or service.name in self._discovery.exiting,
            )
            command = self._cluster.dependencies.given_to(command, self._setup.ports)
            self._supervisors.append(self._cluster.new_supervisor(command, self._deployment.numbers_of(service.name)))
            running.enter_context(closing(self._supervisors[-1])).start()

    def _missing_topics(self) -> set[str]:
        with self._server.locked() as execution:
            existing = {topic.name for topic in topics_of(execution)}
        return {topic for topic in self._traffic.missing - existing if not INTERNAL_TOPIC.search(topic)}

    def _create(self, topics: set[str]) -> bool:
        """Create topics, and return whether there were any."""
        for topic in sorted(topics):
            self._writer.write(topic, [], None)
        self._created |= topics
        return bool(topics)

    def _silent(self) -> list[Supervisor]:
        with self._server.locked() as execution:
            connected = {sender.instance for sender in execution.census.tallies}
        return [supervisor for supervisor in self._supervisors if connected.isdisjoint(supervisor.started)]

    def _refused(self, supervisor: Supervisor) -> list[str]:
        return [] if self._guard is None else self._guard.refused(supervisor.service)

    def _lacks_server(self) -> bool:
        """Whether the guard has kept a service from Kafka or a database. Waiting longer would show nothing."""
        return any(
            is_usual_port(port_of(address)) for supervisor in self._supervisors for address in self._refused(supervisor)
        )

    def _note_addresses(self, supervisor: Supervisor) -> None:
        """Note the addresses outside the run that a service has tried.

        The guard sees only IP addresses, and nothing of a name that does not resolve. So errors count too.
        """
        logged = [f"{host}:{port}" for host, port in supervisor.complaints.addresses]
        refused = self._refused(supervisor)
        tried = [*refused, *logged, *tried_brokers(self._server, supervisor)]
        known = [*dict(supervisor.hosts), *(self._guard.named if self._guard else ())]
        tried, known = (
            [address.replace(f"{LOOPBACK}:", "localhost:") for address in addresses] for addresses in (tried, known)
        )
        self._discovery.tried[supervisor.service] = [
            address for address in dict.fromkeys(tried) if address not in known
        ]
        self._discovery.refused[supervisor.service] = refused

    def _first_error(self, supervisor: Supervisor) -> list[str]:
        """Return the first error since the input began, without the frames of its stack."""
        errors = (error.lines for error in supervisor.complaints.logged if error.time_us >= self._input_from_us)
        lines = next((lines for lines in errors if lines and not _LOW_LEVEL.search(lines[0])), [])
        messages = lines[:1] + [line for line in lines[1:] if line[0] not in " \t}]"]
        messages = [
            line[:LINE_LENGTH] for line in messages if not line.startswith(("Traceback ", "During ", "The above "))
        ]
        return messages[:1] + messages[1:][-1:]  # the last is the exception, or its root cause

    def _note_failure(self, supervisor: Supervisor, failures: list[str]) -> None:
        """Note how a service has failed, with its first error and its last lines."""
        first_error = self._first_error(supervisor)
        last_lines = supervisor.complaints.with_last_error(supervisor.output)[-2 if first_error else -5 :]
        self._discovery.failures += failures
        self._discovery.output += dict.fromkeys(first_error + last_lines)
