"""Tells the brokers, registries and databases of a Compose project from its own services."""

import os
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path

from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.cluster_files.docker.containers import ComposeService, is_node, is_zookeeper
from fencepost.harness.options.formats.compose.interpolation import template_of, with_values
from fencepost.harness.options.formats.compose.project import ComposeProject
from fencepost.harness.options.formats.compose.service import Service
from fencepost.harness.options.formats.yaml_tree import at, mapping_at, text_at
from fencepost.harness.tools.applications.deployment.file_values import inside, read_text
from fencepost.harness.tools.applications.discovery.dockerfile import BuildStage, parse_dockerfile, words_of

BUILD_FILES = ("Dockerfile", "Containerfile")


class ContainerRole(Enum):
    """What a container is."""

    BROKER = auto()
    REGISTRY = auto()
    POSTGRESQL = auto()
    REDIS = auto()
    #: The user's own program, and one that only prepares for the others.
    SERVICE = auto()
    JOB = auto()
    #: ZooKeeper, or a tool that creates topics or waits. The cluster of a run needs neither.
    KAFKA_TOOL = auto()
    TESTS = auto()
    #: Another server, or a tool. It matters only if a service needs it.
    OTHER = auto()


_IMAGES = {
    ContainerRole.BROKER: r"redpanda",
    ContainerRole.REGISTRY: r"(?:cp-)?schema-registry|karapace",
    ContainerRole.POSTGRESQL: r"(?:example-)?postgres(?:ql)?|postgis|pgvector|timescaledb(?:-ha)?",
    ContainerRole.REDIS: r"redis(?:-stack)?(?:-server)?|valkey",
}
_USUAL_PORTS = {
    ContainerRole.BROKER: "9092",
    ContainerRole.REGISTRY: "8081",
    ContainerRole.POSTGRESQL: "5432",
    ContainerRole.REDIS: "6379",
}
#: The images of servers that a run cannot start, with their ports.
_OTHER_SERVERS = {
    **dict.fromkeys(("mysql", "mysql-server", "example-mysql", "mariadb"), "3306"),
    **dict.fromkeys(("mongo", "mongodb"), "27017"),
    **dict.fromkeys(("elasticsearch", "opensearch"), "9200"),
    **dict.fromkeys(("nginx", "traefik", "pgadmin4"), "80"),
    "adminer": "8080",
    "minio": "9000",
    "keycloak": "8080",
    "grafana": "3000",
    "prometheus": "9090",
    "cassandra": "9042",
    "clickhouse-server": "8123",
    "rabbitmq": "5672",
    "localstack": "4566",
    "dynamodb-local": "8000",
}
_MIGRATES = re.compile(r"(?<![a-z])(?:migrat(?:e|or|ions?)|flyway|liquibase|dbmate|goose|sqitch|alembic)(?![a-z])")
_CLIENT_OF_A_SERVER = re.compile(
    r"\b(?:psql|pg_restore|createdb|redis-cli|mongosh|mongoimport|mysql -|mc (?:mb|alias))"
)
_TESTS = re.compile(r"(?:.*[-_])?(?:tests?|e2e)(?:[-_]runner)?")
_RUNS_TESTS = re.compile(r"(?:python3? -m )?(?:pytest|unittest)\b|(?:npm|yarn|go|mvn|cargo|dotnet) (?:run )?test\b")


@dataclass(slots=True, eq=False)
class Container:
    """A service of Compose.

    stage: its image, with what Compose overrides.
    templates: like `stage`, but with a *mark*, which names the variable, in place of each value from `.env`.
    """

    definition: Service
    role: ContainerRole
    stage: BuildStage
    templates: BuildStage

    @property
    def name(self) -> str:
        return str(self.definition.name)

    @property
    def hosts(self) -> list[str]:
        """The host names of the container."""
        own = self.definition
        aliases = [
            alias for net in mapping_at(own.keys, "networks") for alias in own.texts_at("networks", net, "aliases")
        ]
        return list(dict.fromkeys([self.name, *own.texts_at("hostname"), *own.texts_at("container_name"), *aliases]))

    @property
    def ports(self) -> list[str]:
        """The ports on which the container listens."""
        listeners = " ".join(
            value for name, value in self.stage.environment.items() if name.endswith("ADVERTISED_LISTENERS")
        )
        found = [port for host, port in re.findall(r"://([\w.-]+):(\d+)", listeners) if host in self.hosts]
        usual = _USUAL_PORTS.get(self.role) or _OTHER_SERVERS.get(image_of(self.stage.base).name)
        found = found or ([usual] if usual else self.stage.ports)
        return list(dict.fromkeys(port for text in found for port in re.findall(r"(\d{1,5})(?:/tcp)?$", text)))

    @property
    def published(self) -> list[str]:
        """The ports under which the host reaches the container."""
        return [
            port.published for port in self.definition.ports if port.published.isdecimal() and port.protocol == "tcp"
        ]

    @property
    def is_on_host(self) -> bool:
        """Whether the container reaches the others at their published ports."""
        return self.definition.texts_at("network_mode") == ["host"]

    @property
    def has_code(self) -> bool:
        """Whether the container's program is in the project, and not only in an image."""
        has_files = any(
            self.stage.outside(word) for word in self.stage.words if re.search(r"\.(?:py|js|jar|rb)$", word)
        )
        is_mounted = bool(self.stage.words) and self.stage.outside(".") is not None
        return self.definition.context is not None or is_mounted or has_files


def container_of(service: Service, as_node: ComposeService, project: ComposeProject) -> Container:
    """Read a service with its Dockerfile. `as_node` is what `advise` sees of it. Raises InputError."""
    stages = [_stage(service, as_node.mounts, written) for written in (str, template_of)]
    container = Container(service, ContainerRole.OTHER, *stages)
    conditions = [at(other.keys, "depends_on", service.name, "condition") for other in project.services.values()]
    container.role = _role(container, as_node, is_awaited="service_completed_successfully" in conditions)
    return container


def _stage(service: Service, mounts: Mapping[str, Path], written: Callable[[str], str]) -> BuildStage:
    stage = BuildStage(base="".join(service.texts_at("image")))
    if service.context is not None and (text := _dockerfile(service, service.context, written)):
        arguments = {str(name): written(value) for name, value in service.variables_at("build", "args").items()}
        target = text_at(service.keys, "build", "target")
        stage = parse_dockerfile(text, service.context, target, arguments, service.scope.values)
    if service.keys.get("entrypoint") is not None:
        stage.entrypoint = _words(service, "entrypoint", written)
        stage.command = []
    if service.keys.get("command") is not None:
        stage.command = _words(service, "command", written)
    stage.workdir = stage.inside("".join(service.texts_at("working_dir")))
    stage.environment |= {name: written(item.value) for name, item in service.file_variables.items()}
    stage.environment |= {str(name): written(value) for name, value in service.variables_at("environment").items()}
    stage.copies |= mounts
    targets = [port.target for port in service.ports if port.protocol == "tcp"]
    stage.ports = [*targets, *service.texts_at("expose"), *stage.ports]
    stage.stop_signal = "".join(service.texts_at("stop_signal")) or stage.stop_signal
    return stage


def _dockerfile(service: Service, context: Path, written: Callable[[str], str]) -> str | None:
    if inline := text_at(service.keys, "build", "dockerfile_inline"):
        return written(inline)
    files = [context / name for name in service.texts_at("build", "dockerfile") or BUILD_FILES]
    if (file := next(filter(os.path.isfile, files), None)) is None:
        return None
    with inside(file):
        return read_text(file)


def _words(service: Service, key: str, written: Callable[[str], str]) -> list[str]:
    if (line := text_at(service.keys, key)) is None:
        return [written(word) for word in service.texts_at(key) if isinstance(service.keys[key], list)]
    words = words_of(written(line))
    # A variable that stands for several words, or for none, is left to the shell.
    is_split = [with_values(word, service.scope.values) for word in words] != words_of(line)
    return ["sh", "-c", written(line)] if is_split else words


def _role(container: Container, as_node: ComposeService, is_awaited: bool) -> ContainerRole:
    image = image_of(container.stage.base)
    line = " ".join(container.stage.words)
    if is_node(as_node) or (image.is_kafka and not line):
        return ContainerRole.BROKER
    if is_zookeeper(as_node) or image.is_kafka or re.search("kafka-topics|rpk topic", line):
        return ContainerRole.KAFKA_TOOL
    uses_a_server = not container.has_code and _CLIENT_OF_A_SERVER.search(line) and "redis-server" not in line
    if is_awaited or uses_a_server or _MIGRATES.search(image.name):
        return ContainerRole.JOB
    if role := next((role for role, pattern in _IMAGES.items() if re.fullmatch(pattern, image.name)), None):
        return role
    if _MIGRATES.fullmatch(re.split("[-_]", container.name)[-1]):
        return ContainerRole.JOB
    if _TESTS.fullmatch(container.name) or _RUNS_TESTS.match(line.removeprefix("sh -c ")):
        return ContainerRole.TESTS
    is_client = any(re.search("KAFKA|BROKER|BOOTSTRAP", name, re.IGNORECASE) for name in container.stage.environment)
    is_own = container.has_code or (is_client and not image.is_companion)
    return ContainerRole.SERVICE if is_own and image.name not in _OTHER_SERVERS else ContainerRole.OTHER
