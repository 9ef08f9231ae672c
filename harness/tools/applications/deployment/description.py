"""The description of an application under test: a `Deployment`, with its parts.

All that the user has asked for, whether by options, in a file or in a marker of pytest. No run changes it.

A `ScenarioAim` names the service and the topics whose requests trigger the faults of a scenario.
"""

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple, Self

from fencepost.harness.runtime.command_secrets import secrets_in_command
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.deployment.addresses import Address, Listener
from fencepost.harness.tools.applications.deployment.dependencies import Dependency
from fencepost.harness.tools.applications.deployment.feeds import Endpoint, Feed
from fencepost.harness.tools.applications.deployment.placeholders import Placeholder
from fencepost.harness.tools.applications.deployment.scenarios import ScenarioAim
from fencepost.harness.tools.applications.deployment.security import Users
from fencepost.harness.tools.applications.deployment.topic_schemas import TopicSchema
from fencepost.harness.tools.applications.effects.places import Demands
from fencepost.harness.tools.applications.processes.command import PLACEHOLDERS, PORT, Command, Environment
from fencepost.harness.wire.server import LOOPBACK
from fencepost.harness.wire.spec import Topic
from fencepost.histories.modes import Mode

MOST_INSTANCES = 32


class Pipeline(NamedTuple):
    """The input and output topics of a processing step.

    A side without topics stands for the ids that `--input-ids` or `--output-ids` prints.
    """

    inputs: tuple[str, ...]
    outputs: tuple[str, ...]

    @property
    def sides(self) -> list[str]:
        """The input topics and the output topics, each joined by commas, for the header of a history."""
        return [",".join(self.inputs), ",".join(self.outputs)]

    def __str__(self) -> str:
        return ":".join(self.sides)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterOptions:
    """The simulated cluster. `LiveCluster` documents the fields.

    remarks: what the user should know about the file of `server_properties`.
    """

    topics: tuple[Topic, ...] = ()
    mode: Mode = "kraft"
    kafka_version: str | None = None
    brokers: int = 3
    controllers: int = 3
    zookeepers: int = 3
    combined: bool = False
    first_broker_id: int = 1
    properties: Mapping[str, str] = field(default_factory=dict)
    bugs: tuple[str, ...] = ()
    strict: bool = False
    host: str = LOOPBACK
    port: int = 0
    schema_registry_port: int = 0
    advertised_host: str | None = None
    users: Users = field(default_factory=lambda: Users({}, ()))
    tls: bool = False
    client_certs: bool = False
    oauth: bool = False
    token_lifetime_us: int | None = None
    remarks: tuple[str, ...] = ()

    def listener(self, port: int) -> Listener:
        """Return where another server of the run listens, so that whoever reaches the brokers reaches it too."""
        return Listener(self.host, port, self.advertised_host or self.host)


@dataclass(frozen=True, slots=True, kw_only=True)
class Expectations:
    """What the application must do. `LiveCluster` documents the fields.

    accepted: the ids of `--accept`.
    dead_letters: by the name of a pipeline, the topics for the input that it cannot process.
    finds_effects: the command makes runs without faults, which show where a consumer without a pipeline has its output.
    """

    pipelines: tuple[Pipeline, ...] = ()
    key: str = "key"
    #: The topics whose ids are not at `key`, with their places.
    topic_keys: Mapping[str, str] = field(default_factory=dict)
    dead_letters: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    expect: str = "each"
    allow: tuple[str, ...] = ()
    accepted: tuple[str, ...] = ()
    recover_within_us: int | None = None
    verify: ShellCommand | None = None
    input_ids: ShellCommand | None = None
    output_ids: ShellCommand | None = None
    effects: Demands = field(default_factory=Demands)
    finds_effects: bool = False

    @property
    def needs_baseline(self) -> bool:
        """Whether the outputs are compared with those of runs without faults."""
        return self.expect != "each"

    @property
    def topics(self) -> list[str]:
        """The topics on both sides of all pipelines, and those of their dead letters."""
        sides = [*(side for pipeline in self.pipelines for side in pipeline), *self.dead_letters.values()]
        return [topic for side in sides for topic in side]


@dataclass(frozen=True, slots=True)
class Service:
    """One program of the application.

    command: how it is run. It has no words if the user starts the clients.
    pipelines: those of the deployment that are known to be its work.
    ready: succeeds once an instance is ready.
    after_ready: is run once, when all instances are ready.
    """

    command: Command = field(default_factory=lambda: Command(()))
    instances: int = 1
    pipelines: tuple[Pipeline, ...] = ()
    ready: ShellCommand | None = None
    after_ready: ShellCommand | None = None

    @property
    def name(self) -> str:
        """The service's name in messages. It is empty for the one command of a command line."""
        return self.command.service


@dataclass(frozen=True, slots=True, kw_only=True)
class Deployment:
    """An application with its cluster, its input, and what is expected of it.

    schema_registry: a real one; None for the built-in one.
    setup: is run before the services, without faults.
    duration_us: how long the feeds write; without feeds, when the services are stopped.
    until_caught_up: the services are stopped when their work is done.
    timeout_us: the limit for each command, and for each wait.
    store: where runs are stored.
    keeps_records: they have what the clients sent.
    file: the file that describes it, if there is one.
    placeholders: those of the file that a run may fail to replace.
    """

    cluster: ClusterOptions = field(default_factory=ClusterOptions)
    expected: Expectations = field(default_factory=Expectations)
    services: tuple[Service, ...] = (Service(),)
    feeds: tuple[Feed, ...] = ()
    dependencies: tuple[Dependency, ...] = ()
    schemas: tuple[TopicSchema, ...] = ()
    schema_registry: Address | None = None
    setup: ShellCommand | None = None
    setup_environment: Environment = field(default_factory=Environment)
    duration_us: int | None = None
    until_caught_up: bool = False
    timeout_us: int = 600_000_000
    store: Path = Path("store")
    keeps_records: bool = True
    file: Path | None = None
    placeholders: tuple[Placeholder, ...] = ()

    @property
    def instances(self) -> list[Service]:
        """The service of each instance. Instances are numbered from 0 across all services."""
        return [service for service in self.services for _ in range(service.instances)]

    @property
    def fed(self) -> list[str]:
        """The topics to which Fencepost writes test input."""
        return list(dict.fromkeys(feed.topic for feed in self.feeds if feed.endpoint is None))

    @property
    def endpoints(self) -> list[Endpoint]:
        """The HTTP endpoints to which Fencepost sends test input."""
        return [feed.endpoint for feed in self.feeds if feed.endpoint is not None]

    def is_undeclared(self, feed: Feed) -> bool:
        """Return whether no `--pipeline` covers a feed's input, so that Fencepost must find out where it goes."""
        inputs = [pipeline.inputs for pipeline in self.expected.pipelines]
        is_declared = () in inputs if feed.endpoint else any(feed.topic in topics for topics in inputs)
        return self.expected.finds_effects and not is_declared

    @property
    def has_undeclared_input(self) -> bool:
        return any(map(self.is_undeclared, self.feeds))

    @property
    def secrets(self) -> list[str]:
        """The passwords and tokens in the user's commands, variables and addresses. They are never shown or stored."""
        secret_texts = [secret for service in self.services for secret in service.command.environment.secrets]
        secret_texts += self.setup_environment.secrets
        for command in filter(None, self.command_lines()):
            for service in self.services:
                secret_texts += secrets_in_command(command, os.environ | service.command.environment.filled({}))
        secret_texts += [secret for dependency in self.dependencies for secret in dependency.address.secrets]
        secret_texts += [secret for endpoint in self.endpoints for secret in endpoint.secrets]
        if self.schema_registry is not None:
            secret_texts += self.schema_registry.secrets
        return list(dict.fromkeys(secret_texts))

    @property
    def registry_listener(self) -> Listener:
        """Where the built-in registry listens, and the names by which services call it."""
        names = [address.partition(":")[0] for service in self.services for address, _ in service.command.hosts]
        return self.cluster.listener(self.cluster.schema_registry_port)._replace(aliases=tuple(names))

    @property
    def runs_until_stopped(self) -> bool:
        """Whether the application must run until Fencepost stops it, so that an early exit is a mistake."""
        return self.duration_us is not None or bool(self.feeds)

    @property
    def with_own_port(self) -> set[str | None]:
        """The services whose instances each get a `{port}`."""
        served = {endpoint.service for endpoint in self.endpoints if not endpoint.address.port}
        return served | {service.name for service in self.services if service.command.takes_port}

    def unreplaced(self, variables: Collection[str]) -> Iterator[str]:
        """Yield a sentence for each placeholder that stays as it is in a run with these variables."""
        for placeholder in self.placeholders:
            name = placeholder.path[1] if placeholder.path[0] == "service" else ""
            known = {
                *variables,
                *os.environ,
                *(PLACEHOLDERS[builtin] for builtin in ("bootstrap", "instance", "service")),
            }
            environments = [service.command.environment for service in self.services if service.name == name]
            for environment in [self.setup_environment] if placeholder.path[0] == "setup-variables" else environments:
                known.update(dict(environment.from_files), dict(environment.named))
                known.update(takewhile(placeholder.path[-1].__ne__, dict(environment.pairs)))
            if placeholder.needs not in known and not (placeholder.needs == PORT and name in self.with_own_port):
                yield placeholder.note

    def numbers_of(self, service: str) -> list[int]:
        """Return the instances of the service with this name."""
        return [number for number, instance_service in enumerate(self.instances) if instance_service.name == service]

    def aim_at(self, service: Service) -> ScenarioAim:
        """Return the service's name and declared topics, so that only its requests trigger a scenario's faults."""
        is_alone = len(self.services) == 1
        pipelines = self.expected.pipelines if is_alone else service.pipelines
        aim = ScenarioAim("" if is_alone else service.name, service.name)
        if not pipelines:
            return aim._replace(input=self.fed[0]) if is_alone and self.fed else aim
        inputs, outputs = pipelines[0]
        only_input = inputs[0] if len(inputs) == 1 else None
        aim = aim._replace(input=next((topic for topic in inputs if topic in self.fed), only_input))
        if len(outputs) > 1:
            return aim  # a write to any topic counts
        return aim._replace(output=outputs[0] if outputs else "")

    def instances_of(self, aim: ScenarioAim) -> Sequence[int]:
        """Return the instances whose requests may trigger the faults of a scenario."""
        return aim.instances or self.numbers_of(aim.service) or range(len(self.instances))

    def with_instances(self, least: int, service: str = "") -> Self:
        """Return the deployment with at least this many instances of a service; by default, of the first."""
        name = service or self.services[0].name
        scaled = [
            replace(candidate, instances=max(least, candidate.instances)) if candidate.name == name else candidate
            for candidate in self.services
        ]
        return replace(self, services=tuple(scaled))

    def command_lines(self) -> list[Sequence[str] | None]:
        """Return all commands of the user. They may hold passwords, so `repr` leaves out those for the shell."""
        commands: list[ShellCommand | Sequence[str] | None]
        commands = [self.setup, self.expected.verify, self.expected.input_ids, self.expected.output_ids]
        for service in self.services:
            commands += [service.command.words, service.ready, service.after_ready, *service.command.controls]
        commands += [feed.command for feed in self.feeds if feed.command is not None]
        for dependency in self.dependencies:
            commands += [dependency.command, dependency.ready, *filter(None, [dependency.dump])]
        return [command.text if isinstance(command, ShellCommand) else command for command in commands]
