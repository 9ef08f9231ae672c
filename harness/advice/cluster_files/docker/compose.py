"""Find the Kafka cluster in Docker Compose files: the services that are its nodes, and their properties.

Topics come from `KAFKA_CREATE_TOPICS`, and from `kafka-topics --create` in a `command` or in a mounted script that it
names. UIs, Connect, registries and containers that only run a tool are not counted as brokers. Of several clusters in
one file, only the largest is checked. Brokers with `profiles` are skipped if others exist. The tags `!reset` and
`!override` pass no gate where they may matter; give the output of `docker compose config`.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.advice.cluster_files.described.description import (
    Description,
    Platform,
    roles_of,
    values_of,
    with_plain_listeners,
)
from fencepost.harness.advice.cluster_files.described.facts import Fact, unread
from fencepost.harness.advice.cluster_files.described.storage import COMMENT
from fencepost.harness.advice.cluster_files.docker.compose_services import read_services
from fencepost.harness.advice.cluster_files.docker.containers import (
    ComposeService,
    hosts_of,
    is_node,
    is_zookeeper,
    node_group,
    node_properties,
    note_storage,
    oldest_release,
)
from fencepost.harness.advice.cluster_files.docker.created_topics import created_topics, unapplied_commands
from fencepost.harness.advice.cluster_files.docker.ensemble import CONFIGURATION_FILE, ZooKeeper, read_ensemble
from fencepost.harness.advice.cluster_files.syntax.interpolation import interpolated
from fencepost.harness.advice.cluster_files.syntax.positions import file_of
from fencepost.harness.advice.cluster_files.syntax.relevance import may_change_cluster
from fencepost.model.configuration.environment import unquoted
from fencepost.model.configuration.properties_file import Property, PropertyError, read_properties_file, read_text

_NAMED_AS_A_NODE = re.compile(r"(?:kafka|broker|controller)[-_]?\d*")
_OVERRIDE = re.compile(r"--override[ =]+[\"']?([\w.]+)=(\S*)")
_TAG = re.compile(r"\b(\w*)[\"']?: +(!reset|!override)\b")
_WITHOUT_BEARING = ("ports", "expose", "depends_on", "healthcheck", "labels", "logging", "restart", "container_name")
#: Folders in which the images look for a server.properties of the user's.
_CONFIG_FOLDERS = ("/mnt/shared/config", "/bitnami/kafka/config")
#: A message names at most this many services.
_MOST_NAMED = 8


class _KafkaService(NamedTuple):
    """A service that runs Kafka, with the properties of its node."""

    service: ComposeService
    properties: list[Property]


class _ServiceGroup(NamedTuple):
    """Services that belong together, with the controllers or ZooKeeper servers that they use."""

    quorum: set[str]
    members: list[_KafkaService]


def read_compose(files: Sequence[tuple[Path, Any]], given: Sequence[Property]) -> Description:
    """The cluster of (path, document) pairs, the largest if there are several.

    given: values for variables.
    Raises PropertyError if no service is a broker, or if a setting that matters is not in the files.
    """
    source, description = str(files[0][0]), Description(is_whole=True, platform=Platform.COMPOSE)
    notes = description.notes
    services = [service for service in read_services(files, given) if service.replicas]
    candidates = [service for service in services if is_node(service)]
    started = _started(candidates, source, notes)
    ensemble = [service for service in services if is_zookeeper(service)]
    members = [_KafkaService(service, _properties(service, bool(ensemble), notes)) for service in started]
    members = _largest_cluster(members, source, notes)
    if not _broker_count(members):
        names = ", ".join(service.name for service in services[:_MOST_NAMED]) or "none"
        raise PropertyError(
            f"{source}: a Docker Compose file in which no service ({names}) has the image or the "
            "variables of a Kafka broker; give the file that has the brokers' settings"
        )
    notes += [
        f"{service.origin}: {service.name} is left out; it has neither the image nor the variables of a broker"
        for service in services
        if service not in candidates and _NAMED_AS_A_NODE.fullmatch(service.name)
    ]
    for service, properties in members:
        _add_nodes(service, properties, source, description)
    if not values_of(members[0].properties).get("process.roles"):  # ZooKeeper mode
        read_ensemble([_zookeeper(service) for service in ensemble], members[0].properties, description)
    description.release = oldest_release(service for service, _ in members)
    for service in services:
        scripted = with_scripts(service, description)
        description.topics += created_topics(scripted)
        description.facts += unapplied_commands(scripted)
    items = [*(item for one in services for item in one.variables), *(item for _, own in members for item in own)]
    origins = {*(item.origin for item in items), *(service.origin for service in services)}
    paths = {files[0][0].parent / ".env", *(Path(file_of(origin)) for origin in origins)}
    description.read_files |= {path.resolve() for path in paths - {path for path, _ in files}}
    return description


def unapplied_tags(text: str, source: str) -> Iterator[Fact]:
    """Yield an open fact for each tag that takes away what an earlier file gave to a service."""
    for number, line in enumerate(text.split("\n"), 1):
        if (match := _TAG.search(COMMENT.sub("", line))) and match[1] not in _WITHOUT_BEARING:
            remedy = "give the output of `docker compose config`"
            yield unread(f"the tag {match[2]} is not applied", f"{source} line {number}", remedy)


def with_scripts(service: ComposeService, description: Description) -> ComposeService:
    """Return the service with the text of the mounted scripts that its command names."""
    texts = []
    for name in dict.fromkeys(word for word in re.findall(r"[\w./-]+", service.command) if word.endswith(".sh")):
        for target, path in service.mounts.items():
            if name.startswith(f"{target}/"):
                script = path / name.removeprefix(f"{target}/")
            elif target.endswith(f"/{name.lstrip('./')}"):
                script = path
            else:
                continue
            if script.is_file():
                texts.append(COMMENT.sub("", read_text(script).replace("\r\n", "\n")))
                # A node's script can also set its properties, which is not applied.
                if is_node(service) and may_change_cluster(texts[-1]):
                    finding = f"{script} may change the settings of {service.name}"
                    description.facts.append(unread(finding, service.origin, "use --bootstrap-server"))
                description.read_files.add(script.resolve())
            elif service.image.is_kafka:
                description.facts.append(unread(f"the script {script} is missing", service.origin, "put it there"))
    return replace(service, command="\n".join((service.command, *texts)))


def _started(services: list[ComposeService], source: str, notes: list[str]) -> list[ComposeService]:
    """Return those that start without a profile, or all if each has one."""
    always = [service for service in services if not service.has_profile]
    optional = [service.name for service in services if service.has_profile]
    if always and optional:
        notes.append(f"{source}: left out, because only a profile starts them: {', '.join(optional)}")
    return always or services


def _add_nodes(service: ComposeService, properties: list[Property], source: str, description: Description) -> None:
    """Add a node for each replica of a service, with its storage and its placement."""
    if service.replicas > 1 and values_of(properties).get("process.roles"):
        raise PropertyError(
            f"{service.origin}: the {service.replicas} replicas of {service.name} would have the "
            "same node.id; give each node its own service"
        )
    # For `advise`: whether the logs outlive the container, where a patch can add a setting, and the machine.
    note_storage(service, properties, bool(_mounted_file(service)), description)
    description.groups.append(node_group(service, properties, _mounted_file(service)))
    description.sites.append(service.site_of_node(properties))
    if service.replicas > 1:
        # Replicas cannot share an id, so treat their ids as generated.
        properties = [item for item in properties if item.name != "broker.id"]
    description.nodes += [
        (f"{source} (service {service.name})", with_plain_listeners(properties, service.origin))
        for _ in range(service.replicas)
    ]


def _properties(service: ComposeService, has_zookeeper: bool, notes: list[str]) -> list[Property]:
    """The properties with which the service's node starts."""
    if service.missing_files:
        origin, path = service.missing_files[0]
        raise PropertyError(
            f"{origin}: {path}, with settings of {service.name}, is not there; put it there, or give "
            "the output of `docker compose config`"
        )
    overrides = [
        Property(name, unquoted(value).rstrip("\"'"), service.origin)
        for name, value in _OVERRIDE.findall(interpolated(service.command, values_of(service.variables)))
        if "kafka-server-start" in service.command
    ]
    return node_properties(service, _mounted_file(service), overrides, has_zookeeper, notes)


def _mounted_file(service: ComposeService) -> list[Property]:
    """The properties of a server.properties that is mounted into the container; none without one."""
    for target, path in service.mounts.items():
        is_file = target.endswith("server.properties") or (
            target.endswith(".properties") and target in service.command and "kafka-server-start" in service.command
        )
        if (is_file and not path.is_file()) or (target in _CONFIG_FOLDERS and not path.is_dir()):
            raise PropertyError(f"{service.origin}: {path}, with the settings of {service.name}, is not there")
        if is_file or (target in _CONFIG_FOLDERS and (path / "server.properties").is_file()):
            return read_properties_file(path if is_file else path / "server.properties")
    return []


def _zookeeper(service: ComposeService) -> ZooKeeper:
    paths = [path for target, path in service.mounts.items() if CONFIGURATION_FILE.fullmatch(target)]
    paths += [path / "zoo.cfg" for target, path in service.mounts.items() if target.endswith("/conf")]
    if paths and paths[0].is_file():
        return ZooKeeper(service, read_properties_file(paths[0]))
    return ZooKeeper(service, has_hidden_settings=bool(paths or service.missing_files))


def _largest_cluster(members: list[_KafkaService], source: str, notes: list[str]) -> list[_KafkaService]:
    """Nodes form one cluster if they share a controller, or a ZooKeeper server and the chroot. Return the largest."""
    clusters: list[_ServiceGroup] = []
    for member in members:
        quorum = _quorum_of(member)
        merged = _ServiceGroup(set(quorum), [])
        for cluster in list(clusters):
            if cluster.quorum & quorum:
                clusters.remove(cluster)
                merged.quorum.update(cluster.quorum)
                merged.members.extend(cluster.members)
        merged.members.append(member)
        clusters.append(merged)
    largest = max((cluster.members for cluster in clusters), default=[], key=_broker_count)
    if len(clusters) > 1:
        taken = [service.name for service, _ in largest]
        notes.append(
            f"{source}: it has {len(clusters)} clusters; that of {', '.join(taken)} is checked, and not "
            f"{', '.join(service.name for service, _ in members if service.name not in taken)}"
        )
    return largest


def _quorum_of(member: _KafkaService) -> set[str]:
    """Return the hosts of a node's controllers, or those of its ZooKeeper servers with the chroot."""
    values = values_of(member.properties)
    if not values.get("process.roles"):
        connect = values["zookeeper.connect"]
        _, _, chroot = connect.partition("/")
        return {f"{host}/{chroot}" for host in hosts_of(connect)}
    voters = values.get("controller.quorum.voters") or values.get("controller.quorum.bootstrap.servers", "")
    return {member.service.name if host in ("localhost", "127.0.0.1") else host for host in hosts_of(voters)}


def _broker_count(members: list[_KafkaService]) -> int:
    return sum(service.replicas for service, properties in members if "broker" in roles_of(properties))
