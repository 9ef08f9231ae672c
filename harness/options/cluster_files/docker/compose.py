"""Find the Kafka cluster in Docker Compose files: the services that are its nodes, and their properties.

Topics come from `KAFKA_CREATE_TOPICS`, and from `kafka-topics --create` in a `command` or in a mounted script that it
names. UIs, Connect, registries and containers that only run a tool are not counted as brokers. Of several clusters in
one file, only the largest is checked. Nodes of inactive profiles are left out. If all brokers have one, the first
such profile is assumed, which passes no gate if the others would start other nodes. Nor does a file that is named
without the override file that changes its nodes.
"""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.options.cluster_files.described.description import (
    Description,
    Platform,
    node_id_of,
    roles_of,
    values_of,
    with_plain_listeners,
)
from fencepost.harness.options.cluster_files.described.facts import PIPE_COMPOSE, Fact, guessed, unread
from fencepost.harness.options.cluster_files.described.identities import chroot_of, identity_of, missing_voters
from fencepost.harness.options.cluster_files.described.storage import COMMENT
from fencepost.harness.options.cluster_files.docker.compose_services import containers_of
from fencepost.harness.options.cluster_files.docker.containers import (
    ComposeService,
    hosts_of,
    is_node,
    is_zookeeper,
    node_group,
    node_properties,
    note_storage,
    oldest_release,
)
from fencepost.harness.options.cluster_files.docker.created_topics import created_topics, unapplied_commands
from fencepost.harness.options.cluster_files.docker.ensemble import CONFIGURATION_FILE, ZooKeeper, read_ensemble
from fencepost.harness.options.cluster_files.syntax.positions import file_of
from fencepost.harness.options.cluster_files.syntax.relevance import administers_cluster, may_change_cluster
from fencepost.harness.options.formats.compose.interpolation import interpolated
from fencepost.harness.options.formats.compose.project import Source, default_files, read_project, sources_of
from fencepost.harness.options.formats.yaml_tree import mapping_at
from fencepost.model.configuration.cluster.precedence import OFFSETS_REPLICATION, REPLICATION
from fencepost.model.configuration.environment import unquoted
from fencepost.model.configuration.properties_file import Property, PropertyError, read_properties_file, read_text
from fencepost.model.configuration.values import whole_number

_NAMED_AS_A_NODE = re.compile(r"(?:kafka|broker|controller)[-_]?\d*")
_OVERRIDE = re.compile(r"--override[ =]+[\"']?([\w.]+)=(\S*)")
_WITHOUT_BEARING = {"ports", "expose", "depends_on", "healthcheck", "labels", "logging", "restart", "container_name"}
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


def read_compose(files: Sequence[Source], env_files: Sequence[Path], home: Path | None) -> Description:
    """The cluster of a project, the largest if there are several. The arguments are those of `read_project`.

    Raises PropertyError if no service is a broker, or if a setting that matters is not in the files.
    """
    source, description = str(files[0][0]), Description(is_whole=True, platform=Platform.COMPOSE)
    notes = description.notes
    project = read_project(files, env_files, home)
    services = _started([service for service in containers_of(project) if service.replicas], source, description)
    started = [service for service in services if is_node(service)]
    ensemble = [service for service in services if is_zookeeper(service)]
    members = [_KafkaService(service, _properties(service, bool(ensemble), description)) for service in started]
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
        if service not in started and _NAMED_AS_A_NODE.fullmatch(service.name)
    ]
    for service, properties in members:
        _add_nodes(service, properties, source, description)
    if on_zookeeper := [properties for _, properties in members if not values_of(properties).get("process.roles")]:
        read_ensemble([_zookeeper(service) for service in ensemble], on_zookeeper[0], description)
    description.facts += missing_voters(description.identities)
    description.volume_sources = {service.name: service.volume_sources for service in (*started, *ensemble)}
    description.release = oldest_release(service for service, _ in members)
    servers = [*started, *ensemble]
    description.skipped_files = _mounted_files(servers, files[0][0].parent)
    for service in services:
        scripted = with_scripts(service, description)
        if service not in servers and not _may_affect(scripted, servers):
            description.other_services[service.name] = [path.resolve() for path in service.mounts.values()]
        description.topics += created_topics(scripted)
        description.facts += unapplied_commands(scripted)
    items = [
        *(item for service in services for item in service.variables),
        *(item for _, own in members for item in own),
    ]
    origins = {*(item.origin for item in items), *(service.origin for service in services)}
    paths = {*project.files, *(Path(file_of(origin)) for origin in origins)}
    description.read_files |= {path.resolve() for path in paths - {path for path, _ in files}}
    description.facts += _unnamed_files([path for path, _ in files], description)
    return description


def _mounted_files(servers: Sequence[ComposeService], home: Path) -> dict[str, Path]:
    """Return the files that the servers mount, alone or at the top of a folder without their data."""
    paths = [path for server in servers for path in server.mounts.values()]
    for folder in list(paths):
        with suppress(OSError):
            inner = sorted(folder.iterdir())
            paths += [] if any(path.name in ("meta.properties", "version-2") for path in inner) else inner
    # `os.path` takes a path that cannot be examined for no file.
    return {os.path.relpath(path, home): path for path in filter(os.path.isfile, paths)}


def _may_affect(service: ComposeService, servers: Sequence[ComposeService]) -> bool:
    """Whether a service may be a node after all, runs Kafka's tools, or can reach a server's files."""
    folders = [path.resolve() for server in servers for path in server.mounts.values()]
    return (
        bool(_NAMED_AS_A_NODE.fullmatch(service.name))
        or administers_cluster(service.command)
        or any(service.volume_sources & server.volume_sources for server in servers)
        or any(
            folder.is_relative_to(own.resolve()) or own.resolve().is_relative_to(folder)
            for own in service.mounts.values()
            for folder in folders
        )
    )


def _unnamed_files(named: Sequence[Path], description: Description) -> Iterator[Fact]:
    """Yield an unverified fact for each file that `docker compose up` would add, if it may change the cluster."""
    usual = default_files(named[0].parent)
    # Who names several files has chosen among them.
    if len(set(named)) > 1 or named[0] not in usual:
        return
    for path in usual:
        text = read_text(path)
        nodes = [
            mapping_at(top, "services", site.name) for _, top in sources_of(path, text) for site in description.sites
        ]
        if path != named[0] and (may_change_cluster(text) or any(keys.keys() - _WITHOUT_BEARING for keys in nodes)):
            yield unread(f"`docker compose up` also applies {path}", str(named[0]), f"name it too, {PIPE_COMPOSE}")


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


def _started(services: list[ComposeService], source: str, description: Description) -> list[ComposeService]:
    """Return the services of the active profiles. If that leaves no node, assume the first profile that has one."""
    nodes = [service for service in services if is_node(service)]
    servers = [*nodes, *filter(is_zookeeper, services)]
    assumed = None
    if nodes and all(node.inactive_profiles for node in nodes):
        assumed = nodes[0].inactive_profiles[0]
        description.notes.append(f"{source}: only a profile starts the brokers; {assumed} is assumed")
        if len({frozenset(node.inactive_profiles) for node in nodes}) > 1:
            remedy = f"set COMPOSE_PROFILES in .env, {PIPE_COMPOSE}"
            description.facts.append(guessed(f"the profile {assumed} is a guess", nodes[0].origin, remedy))
    left = [server for server in servers if server.inactive_profiles and assumed not in server.inactive_profiles]
    if left:
        names = ", ".join(server.name for server in left)
        description.notes.append(f"{source}: left out, because only a profile starts them: {names}")
    # A tool that creates topics is often run by hand, so it counts whatever its profile.
    return [service for service in services if service not in left]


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
    description.identities.append(identity_of(service.name, properties, service.variables, service.command))
    name = f"{source} (service {service.name})"
    description.node_releases[name] = service.image.release
    description.nodes += [(name, with_plain_listeners(properties, service.origin)) for _ in range(service.replicas)]


def _properties(service: ComposeService, has_zookeeper: bool, description: Description) -> list[Property]:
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
    return node_properties(service, _mounted_file(service), overrides, has_zookeeper, description)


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
    if len(clusters) > 1 and _is_split(largest, members):
        return members
    if len(clusters) > 1:
        taken = [service.name for service, _ in largest]
        notes.append(
            f"{source}: it has {len(clusters)} clusters; that of {', '.join(taken)} is checked, and not "
            f"{', '.join(service.name for service, _ in members if service.name not in taken)}"
        )
    return largest


def _is_split(largest: list[_KafkaService], members: list[_KafkaService]) -> bool:
    """Whether the nodes were meant as one cluster: their ids differ, and only together can they hold the replicas."""
    values = values_of(largest[0].properties)
    replicas = max(whole_number(values.get(name, "")) or 1 for name in (REPLICATION, OFFSETS_REPLICATION))
    return (
        _broker_count(largest) < replicas <= _broker_count(members)
        and len({node_id_of(properties) for _, properties in members}) == len(members)
        and len({"process.roles" in values_of(properties) for _, properties in members}) == 1
    )


def _quorum_of(member: _KafkaService) -> set[str]:
    """Return the hosts of a node's controllers, and those of its ZooKeeper servers with the chroot."""
    values = values_of(member.properties)
    connect = values.get("zookeeper.connect", "")
    zookeepers = {host + chroot_of(connect) for host in hosts_of(connect)}
    is_migrating = values.get("zookeeper.metadata.migration.enable", "").lower() == "true"
    if not values.get("process.roles") and not is_migrating:
        return zookeepers
    voters = values.get("controller.quorum.voters") or values.get("controller.quorum.bootstrap.servers", "")
    controllers = {member.service.name if host in ("localhost", "127.0.0.1") else host for host in hosts_of(voters)}
    return controllers | zookeepers if is_migrating else controllers


def _broker_count(members: list[_KafkaService]) -> int:
    return sum(service.replicas for service, properties in members if "broker" in roles_of(properties))
