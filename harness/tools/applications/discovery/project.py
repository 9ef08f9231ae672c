"""Reads a project for `--init`, and chooses the containers that a test needs."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.harness.options.cluster_files.described.description import Description
from fencepost.harness.options.cluster_files.docker.compose import with_scripts
from fencepost.harness.options.cluster_files.docker.compose_services import containers_of
from fencepost.harness.options.cluster_files.docker.created_topics import created_topics
from fencepost.harness.options.formats.compose import project as compose
from fencepost.harness.tools.applications.deployment.file_values import inside, read_text
from fencepost.harness.tools.applications.discovery.containers import (
    BUILD_FILES,
    Container,
    ContainerRole,
    container_of,
)
from fencepost.harness.tools.applications.discovery.dockerfile import BuildStage
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.targets import is_topic

#: The name of a variable that may hold only a host. The group is what its port's name begins with.
HOST_NAME = re.compile(r"(.*?)_?(?:HOST(?:NAME)?|SERVERS?|ADDR(?:ESS)?|BROKERS?|URL)", re.IGNORECASE)
_MOST_CONTAINERS = 200
#: Stands for the Compose file of a project that has only a Dockerfile.
_ONE_CONTAINER = "services: {app: {build: ., env_file: [{path: .env, required: false}]}}"
#: Stands for the program of a project whose Compose file has only its servers.
_ON_THE_HOST = "services: {app: {network_mode: host}}"
_PROGRAMS = (ContainerRole.SERVICE, ContainerRole.JOB)
_OF_THE_RUN = (ContainerRole.BROKER, ContainerRole.REGISTRY, ContainerRole.KAFKA_TOOL)


@dataclass(frozen=True, slots=True)
class Project:
    """What the files of a project say.

    containers: those that a test needs. Each job comes after those that it waits for.
    topics: those that its containers create, with their partitions.
    left_out: the names of the other containers, with the reason.
    """

    file: str
    containers: list[Container]
    topics: dict[str, int]
    left_out: dict[str, str]

    def having(self, *roles: ContainerRole) -> list[Container]:
        return [container for container in self.containers if container.role in roles]


def read_project(files: Sequence[Path] = (), names: Sequence[str] = (), has_command: bool = False) -> Project:
    """Read these Compose files, or else the project in the current folder. Raises InputError.

    names: the services to test; by default, all of the user's that Compose starts.
    has_command: the user has given the program, which may need any server that Compose starts.
    """
    sources = _sources(files or compose.default_files(Path()))
    path = sources[0][0]
    project = compose.read_project(sources, home=None if files else Path())
    if len(project.services) > _MOST_CONTAINERS:
        raise InputError(f"{path}: it has more than {_MOST_CONTAINERS} services; use a file with fewer")
    nodes = containers_of(project)
    every = {node.name: container_of(project.services[node.name], node, project) for node in nodes}
    for name in names:
        if name not in every:
            raise InputError(f"--service {name}: {path} has no such service; {did_you_mean(name, every)}")
        every[name].role = ContainerRole.SERVICE
    started = [every[node.name] for node in nodes if node.replicas and not node.inactive_profiles]
    tested = [every[name] for name in names] or [
        container for container in started if container.role is ContainerRole.SERVICE
    ]
    if has_command:
        tested = started
    tested = tested or [_program_on_the_host(path, list(every.values()))]
    needed = _needed(tested, started, list(every.values()))
    jobs = [container for container in needed if container.role is ContainerRole.JOB]
    others = [container for container in dict.fromkeys((*every.values(), *tested)) if container in {*needed} - {*jobs}]
    creators = [with_scripts(node, Description()) for node in nodes if every[node.name] in (*started, *needed)]
    return Project(
        ", ".join(dict.fromkeys(str(file) for file, _ in sources)),
        others + jobs,
        {
            topic.name: topic.partitions or 1
            for node in creators
            for topic in created_topics(node)
            if is_topic(topic.name)
        },
        {name: _why_left_out(container, project) for name, container in every.items() if container not in needed},
    )


def _sources(paths: Sequence[Path]) -> list[compose.Source]:
    sources = []
    for path in paths:
        with inside(path):
            text = read_text(path)
        sources += compose.sources_of(path, text)
    if sources:
        return sources
    if (file := next(filter(Path.is_file, map(Path, BUILD_FILES)), None)) is None:
        raise InputError(
            "--init: this folder has no Compose file or Dockerfile; give --compose-file, or a command after -- to watch"
        )
    return compose.sources_of(file, _ONE_CONTAINER)


def _program_on_the_host(path: Path, every: Sequence[Container]) -> Container:
    if idle := [container.name for container in every if container.role is ContainerRole.SERVICE]:
        raise InputError(
            f"{path}: Compose starts none of your services by default; name one, as in --service {idle[0]}"
        )
    if not any(container.role is ContainerRole.BROKER for container in every):
        raise InputError(f"{path}: it has no service of your own; give your command, as in --init -- python app.py")
    [service] = compose.read_project(compose.sources_of(path, _ON_THE_HOST)).services.values()
    return Container(service, ContainerRole.SERVICE, BuildStage(), BuildStage())


def _needed(tested: Sequence[Container], started: Sequence[Container], every: Sequence[Container]) -> list[Container]:
    """Return the containers for a test, each after those that it depends on."""
    seen: set[Container] = set()
    needed: list[Container] = []

    def add(container: Container) -> None:
        if container in seen:
            return
        seen.add(container)
        if container.role not in _PROGRAMS:  # a server is replaced, with all that it needs
            needed.append(container)
            return
        for other in every:
            # A program that Compose does not start runs only if a tested one cannot do without it.
            is_reachable = other in started or other.role not in (*_PROGRAMS, ContainerRole.TESTS)
            is_required = other.name in container.definition.needs and (
                other in started or container.definition.texts_at("depends_on", other.name, "required") != ["false"]
            )
            if (is_required and other.definition.replicas) or (is_reachable and _calls(container, other)):
                add(other)
        needed.append(container)

    for container in (*tested, *(container for container in started if container.role in _OF_THE_RUN)):
        add(container)
    # Nothing may wait for a migration, although the services need its tables.
    stores = [container for container in needed if container.role not in (*_PROGRAMS, *_OF_THE_RUN)]
    for job in started:
        if job.role is ContainerRole.JOB and any(
            store.name in job.definition.needs or _calls(job, store) for store in stores
        ):
            add(job)
    return needed


def _calls(client: Container, server: Container) -> bool:
    """Whether a container has the address of another."""
    if client.is_on_host:
        return bool(server.published) and server.role in (ContainerRole.POSTGRESQL, ContainerRole.REDIS)
    variables = client.stage.environment
    host = f"(?:{'|'.join(map(re.escape, server.hosts))})"
    patterns = [rf"(?<![\w.-]){host}:\d+\b(?![^\s/]*@)", rf"(?://|@|(?i:host|server)[= ]|-h ){host}(?![\w.:@-])"]
    patterns += [rf"host\.docker\.internal:{port}\b" for port in server.published]
    is_named = any(value in server.hosts and HOST_NAME.fullmatch(name) for name, value in variables.items())
    is_via_host = "host.docker.internal" in variables.values() and not {*server.published}.isdisjoint(
        variables.values()
    )
    text = " ".join([*variables.values(), *client.stage.words])
    return is_named or is_via_host or bool(re.search("|".join(patterns), text))


def _why_left_out(container: Container, project: compose.ComposeProject) -> str:
    if not project.is_active(container.definition):
        return f"the profile {container.definition.texts_at('profiles')[0]} is not active"
    if not container.definition.replicas:
        return "0 replicas"
    return "taken for a test runner" if container.role is ContainerRole.TESTS else "not needed by a tested service"
