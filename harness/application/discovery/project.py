"""Reads a project's Compose file, and tells its brokers, registries and databases from its own services."""

import os
import re
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import Any

from fencepost.harness.advice.cluster_files.described.description import Description
from fencepost.harness.advice.cluster_files.docker.compose import with_scripts
from fencepost.harness.advice.cluster_files.docker.compose_services import Definition, read_definitions
from fencepost.harness.advice.cluster_files.docker.containers import is_node, is_zookeeper
from fencepost.harness.advice.cluster_files.docker.created_topics import created_topics
from fencepost.harness.advice.cluster_files.syntax.yaml_tree import at, list_at, mapping_at, text_at, yaml_documents
from fencepost.harness.application.deployment.file_values import inside, read_text
from fencepost.harness.application.discovery.dockerfile import BuildStage, read_dockerfile, words_of
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.targets import is_topic

_FILES = ("compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml")
_MOST_CONTAINERS = 200
#: Stands for the Compose file of a project that has only a Dockerfile.
_ONE_CONTAINER = "services: {app: {build: ., env_file: [{path: .env, required: false}]}}"
#: Stands for the program of a project whose Compose file has only its servers.
_ON_THE_HOST = "services: {app: {network_mode: host}}"
_BUILD_FILES = ("Dockerfile", "Containerfile")


class Role(Enum):
    """What a container is."""

    BROKER = auto()
    REGISTRY = auto()
    POSTGRESQL = auto()
    REDIS = auto()
    #: The user's own program, and one that only prepares for the others.
    SERVICE = auto()
    JOB = auto()
    #: Another server, or a tool. It matters only if a service has its address.
    OTHER = auto()


_IMAGES = {
    Role.BROKER: r"redpanda",
    Role.REGISTRY: r"(?:cp-)?schema-registry|karapace",
    Role.POSTGRESQL: r"(?:example-)?postgres(?:ql)?|postgis|pgvector|timescaledb(?:-ha)?",
    Role.REDIS: r"redis(?:-stack)?(?:-server)?|valkey",
}
_USUAL_PORTS = {Role.BROKER: "9092", Role.REGISTRY: "8081", Role.POSTGRESQL: "5432", Role.REDIS: "6379"}


@dataclass(slots=True, eq=False)
class Container:
    """A service of Compose.

    stage: its image, with what Compose overrides.
    context: the folder from which it is built, if it is.
    """

    definition: Definition
    role: Role
    stage: BuildStage
    context: Path | None

    @property
    def name(self) -> str:
        return self.definition.service.name

    @property
    def hosts(self) -> list[str]:
        """The names by which the others reach it."""
        own = self.definition
        aliases = [one for net in mapping_at(own.keys, "networks") for one in own.texts_at("networks", net, "aliases")]
        return list(dict.fromkeys([self.name, *own.texts_at("hostname"), *own.texts_at("container_name"), *aliases]))

    @property
    def ports(self) -> list[str]:
        """Those on which it listens."""
        listeners = " ".join(
            value for name, value in self.stage.environment.items() if name.endswith("ADVERTISED_LISTENERS")
        )
        found = [port for host, port in re.findall(r"://([\w.-]+):(\d+)", listeners) if host in self.hosts]
        found = found or ([_USUAL_PORTS[self.role]] if self.role in _USUAL_PORTS else self.stage.ports)
        return list(dict.fromkeys(port for one in found for port in re.findall(r"(\d{1,5})(?:/tcp)?$", one)))

    @property
    def published(self) -> list[str]:
        """The ports under which the host reaches it."""
        own = self.definition
        short = [port for one in own.texts_at("ports") for port in re.findall(r"(\d{1,5}):\d+(?:/tcp)?$", one)]
        return [*short, *filter(str.isdecimal, (text_at(one, "published") or "" for one in list_at(own.keys, "ports")))]

    @property
    def is_on_host(self) -> bool:
        """Whether it reaches the others at their published ports."""
        return self.definition.texts_at("network_mode") == ["host"]

    @property
    def needs(self) -> list[str]:
        """The names of the containers that it depends on."""
        return [*mapping_at(self.definition.keys, "depends_on"), *self.definition.texts_at("depends_on")]


@dataclass(frozen=True, slots=True)
class Project:
    """What the files of a project say.

    topics: those that its containers create, with their partitions.
    """

    file: str
    containers: list[Container]
    topics: dict[str, int]

    def having(self, *roles: Role) -> list[Container]:
        return [one for one in self.containers if one.role in roles]


def read_project() -> Project:
    """Read the project in the current folder. Raises InputError."""
    if (path := next((Path(name) for name in _FILES if os.path.isfile(name)), None)) is not None:
        overrides = [path.with_suffix(f".override{suffix}") for suffix in (".yaml", ".yml")]
        files = [(one, _document(one)) for one in (path, *filter(Path.is_file, overrides))]
    elif (path := next(filter(Path.is_file, map(Path, _BUILD_FILES)), None)) is not None:
        files = [(path, yaml_documents(_ONE_CONTAINER, str(path))[0])]
    else:
        raise InputError("--init: this folder has no Compose file or Dockerfile; give a command after -- to watch it")
    definitions = [one for one in read_definitions(files, []) if one.service.replicas]
    if len(definitions) > _MOST_CONTAINERS:
        raise InputError(f"{path}: it has more than {_MOST_CONTAINERS} services; use a file with fewer")
    containers = [_container(one, definitions) for one in definitions]
    if not any(one.role is Role.SERVICE for one in containers):
        if not any(one.role is Role.BROKER for one in containers):
            raise InputError(f"{path}: it has no service of your own; give your command, as in --init -- python app.py")
        [own] = read_definitions([(path, yaml_documents(_ON_THE_HOST, str(path))[0])], [])
        containers.append(Container(own, Role.SERVICE, BuildStage(), None))
    created = (topic for one in definitions for topic in created_topics(with_scripts(one.service, Description())))
    return Project(str(path), containers, {one.name: one.partitions or 1 for one in created if is_topic(one.name)})


def _document(path: Path) -> Any:
    with inside(path):
        text = read_text(path)
    documents = yaml_documents(text, str(path)) or [{}]
    if documents[1:] or not isinstance(documents[0], dict):
        raise InputError(f"{path}: it must be one mapping with the key services; check that it is a Compose file")
    return documents[0]


def _container(own: Definition, every: list[Definition]) -> Container:
    stage, context = BuildStage(), None
    if "build" in own.keys:
        written = text_at(own.keys, "build") or text_at(own.keys, "build", "context")
        folder = [*own.texts_at("build"), *own.texts_at("build", "context"), "."][0]
        context = Path(written.source if written else "").parent / folder
        files = [context / name for name in own.texts_at("build", "dockerfile") or _BUILD_FILES]
        if file := next(filter(os.path.isfile, files), None):
            stage = read_dockerfile(file, context, text_at(own.keys, "build", "target"))
    if "entrypoint" in own.keys:
        stage.entrypoint, stage.command = _words(own, "entrypoint"), []
    stage.command = _words(own, "command") or stage.command
    stage.workdir = stage.inside("".join(own.texts_at("working_dir")))
    stage.environment |= {one.name: one.value for one in own.service.variables}
    stage.copies |= own.service.mounts
    targets = [text_at(one, "target") or "" for one in list_at(own.keys, "ports")]
    stage.ports = [*own.texts_at("ports"), *targets, *own.texts_at("expose"), *stage.ports]
    return Container(own, _role(own, stage, every), stage, context)


def _words(own: Definition, key: str) -> list[str]:
    return own.texts_at(key) if isinstance(own.keys.get(key), list) else words_of("".join(own.texts_at(key)))


def _role(own: Definition, stage: BuildStage, every: list[Definition]) -> Role:
    service, is_built = own.service, "build" in own.keys
    if is_node(service):
        return Role.BROKER
    if role := next((role for role, image in _IMAGES.items() if re.fullmatch(image, service.image.name)), None):
        return role
    has_code = is_built or (bool(stage.command) and stage.outside(".") is not None)
    is_tool = is_zookeeper(service) or service.image.is_kafka or "kafka-topics" in service.command
    is_client = any(re.search("KAFKA|BROKER|BOOTSTRAP", name, re.IGNORECASE) for name in stage.environment)
    if is_tool or not (has_code or (is_client and not service.image.is_companion)):
        return Role.OTHER
    conditions = [at(one.keys, "depends_on", service.name, "condition") for one in every]
    return Role.JOB if "service_completed_successfully" in conditions else Role.SERVICE
