"""Find the Kafka cluster in Docker Compose files: the services that are its nodes, and their properties.

Topics come from `KAFKA_CREATE_TOPICS` and from `kafka-topics --create` in a `command`, not from scripts. UIs, Connect,
registries and containers that only run a tool are not counted as brokers. Of several clusters in one file, only the
largest is checked. Brokers with `profiles` are skipped if others exist.
"""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.cluster_files.compose_services import read_services
from fencepost.harness.cluster_files.containers import (
    Service,
    hosts_of,
    is_node,
    is_zookeeper,
    node_group,
    node_properties,
    note_storage,
    oldest_release,
)
from fencepost.harness.cluster_files.created_topics import created_topics
from fencepost.harness.cluster_files.description import (
    Description,
    Platform,
    roles_of,
    values_of,
    with_plain_listeners,
)
from fencepost.harness.cluster_files.ensemble import CONFIGURATION_FILE, ZooKeeper, read_ensemble
from fencepost.harness.cluster_files.interpolation import interpolated
from fencepost.model.configuration.environment import unquoted
from fencepost.model.configuration.properties_file import Property, PropertyError, read_properties_file

_NAMED_AS_A_NODE = re.compile(r"(?:kafka|broker|controller)[-_]?\d*")
_OVERRIDE = re.compile(r"--override[ =]+[\"']?([\w.]+)=(\S*)")
#: Folders in which the images look for a server.properties of the user's.
_CONFIG_FOLDERS = ("/mnt/shared/config", "/bitnami/kafka/config")
_Member = tuple[Service, list[Property]]


def read_compose(files: Sequence[tuple[Path, Any]], given: Sequence[Property]) -> Description:
    """The cluster of (path, document) pairs, the largest if there are several.

    given: values for variables.
    Raises PropertyError if no service is a broker, or if a setting that matters is not in the files.
    """
    source, description = str(files[0][0]), Description(is_whole=True, platform=Platform.COMPOSE)
    notes = description.notes
    services = [service for service in read_services(files, given) if service.replicas]
    candidates = [service for service in services if is_node(service)]
    started = [service for service in candidates if not service.has_profile] or candidates
    if len(started) < len(candidates):
        notes.append(
            f"{source}: left out, because only a profile starts them: "
            f"{', '.join(service.name for service in candidates if service.has_profile)}"
        )
    ensemble = [service for service in services if is_zookeeper(service)]
    members = _largest_cluster(
        [(service, _properties(service, bool(ensemble), notes)) for service in started], source, notes
    )
    if not any("broker" in roles_of(properties) for _, properties in members):
        names = ", ".join(service.name for service in services[:8]) or "none"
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
        if service.replicas > 1 and values_of(properties).get("process.roles"):
            raise PropertyError(
                f"{service.origin}: the {service.replicas} replicas of {service.name} would have the "
                "same node.id; give each node its own service"
            )
        note_storage(service, properties, bool(_mounted_file(service)), description)
        description.groups.append(node_group(service, properties, _mounted_file(service)))
        description.sites.append(service.site_of_node(properties))
        if service.replicas > 1:
            properties = [item for item in properties if item.name != "broker.id"]
        description.nodes += [
            (f"{source} (service {service.name})", with_plain_listeners(properties, service.origin))
            for _ in range(service.replicas)
        ]
    if not values_of(members[0][1]).get("process.roles"):
        read_ensemble([_zookeeper(service) for service in ensemble], members[0][1], description)
    description.release = oldest_release(service for service, _ in members)
    description.topics = [topic for service in services for topic in created_topics(service)]
    return description


def _properties(service: Service, has_zookeeper: bool, notes: list[str]) -> list[Property]:
    """The properties with which the service's node starts."""
    for origin, path in service.missing_files:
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


def _mounted_file(service: Service) -> list[Property]:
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


def _zookeeper(service: Service) -> ZooKeeper:
    paths = [path for target, path in service.mounts.items() if CONFIGURATION_FILE.fullmatch(target)]
    paths += [path / "zoo.cfg" for target, path in service.mounts.items() if target.endswith("/conf")]
    if paths and paths[0].is_file():
        return ZooKeeper(service, read_properties_file(paths[0]))
    return ZooKeeper(service, has_hidden_settings=bool(paths or service.missing_files))


def _largest_cluster(members: list[_Member], source: str, notes: list[str]) -> list[_Member]:
    """Nodes form one cluster if they share a controller, or a ZooKeeper server and the chroot. Return the largest."""
    clusters: list[tuple[set[str], list[_Member]]] = []
    for service, properties in members:
        values = values_of(properties)
        if values.get("process.roles"):
            hosts = hosts_of(
                values.get("controller.quorum.voters") or values.get("controller.quorum.bootstrap.servers", "")
            )
            keys = {service.name if host in ("localhost", "127.0.0.1") else host for host in hosts}
        else:
            connect = values["zookeeper.connect"]
            keys = {f"{host}/{connect.partition('/')[2]}" for host in hosts_of(connect)}
        joined = [cluster for cluster in clusters if cluster[0] & keys]
        clusters = [
            *(cluster for cluster in clusters if not cluster[0] & keys),
            (
                keys.union(*(known for known, _ in joined)),
                [*(member for _, nodes in joined for member in nodes), (service, properties)],
            ),
        ]
    largest = max(
        (nodes for _, nodes in clusters),
        default=[],
        key=lambda nodes: sum(one.replicas for one, properties in nodes if "broker" in roles_of(properties)),
    )
    if len(clusters) > 1:
        taken = [service.name for service, _ in largest]
        notes.append(
            f"{source}: it has {len(clusters)} clusters; that of {', '.join(taken)} is checked, and not "
            f"{', '.join(service.name for service, _ in members if service.name not in taken)}"
        )
    return largest
