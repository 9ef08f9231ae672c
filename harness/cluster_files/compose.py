"""Find the Kafka cluster in Docker Compose files: the services that are its nodes, and their properties."""

import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.cluster_files.compose_services import Service, read_services
from fencepost.harness.cluster_files.description import (
    IDENTITY,
    RACK,
    Description,
    node_id_of,
    roles_of,
    topic_settings,
    values_of,
    with_plain_listeners,
)
from fencepost.harness.cluster_files.images import APACHE
from fencepost.harness.cluster_files.interpolation import UNSET, interpolated
from fencepost.harness.cluster_files.topics import Topic
from fencepost.model.configuration.environment import (
    BITNAMI,
    DEBEZIUM,
    EXAMPLE_FILE,
    WURSTMEISTER,
    container_properties,
    kafka_properties,
    unquoted,
)
from fencepost.model.configuration.known import server_fields
from fencepost.model.configuration.properties_file import Property, PropertyError, read_properties_file

_STARTS_A_BROKER = re.compile(r"kafka-server-start|docker/(?:run|launch)|run\.sh|start-kafka")
#: Containers that create topics or wait use Kafka's image, and often its variables.
_IS_A_TOOL = re.compile(
    r"kafka-(?:topics|configs|acls|console|producer|consumer|verifiable|mirror|reassign|broker-api|ready)|connect-\w+"
    r"|\bsleep\b|\btail\b|^(?:/bin/)?(?:ba)?sh$")
_NAMED_AS_A_NODE = re.compile(r"(?:kafka|broker|controller)[-_]?\d*")
_OF_THE_QUORUM = {"controller.quorum.voters", "controller.quorum.bootstrap.servers"}
_OVERRIDE = re.compile(r"--override[ =]+[\"']?([\w.]+)=(\S*)")
_CREATION = re.compile(r"kafka-topics(?:\.sh)?\s((?:\\\n|(?!kafka-topics)[^\n;&|])*)")
_OPTION = re.compile(r"--(topic|partitions|replication-factor|config)[ =]+(\S+)")
#: Folders in which the images look for a server.properties of the user's.
_CONFIG_FOLDERS = ("/mnt/shared/config", "/bitnami/kafka/config")
_ZOOKEEPER_VARIABLES = {"TICK_TIME": "tickTime", "INIT_LIMIT": "initLimit", "SYNC_LIMIT": "syncLimit"}
_Member = tuple[Service, list[Property]]


def read_compose(files: Sequence[tuple[Path, Any]], given: Sequence[Property]) -> Description:
    """The cluster of (path, document) pairs, the largest if there are several. given: values for variables.

    Raises PropertyError if no service is a broker, or if a setting that matters is not in the files.
    """
    source, description = str(files[0][0]), Description(is_whole=True)
    notes = description.notes
    services = [service for service in read_services(files, given) if service.replicas]
    candidates = [service for service in services if _is_node(service)]
    started = [service for service in candidates if not service.has_profile] or candidates
    if len(started) < len(candidates):
        notes.append(f"{source}: left out, because only a profile starts them: "
                     f"{', '.join(service.name for service in candidates if service.has_profile)}")
    ensemble = [service for service in services if service.image.is_zookeeper or (
        "zookeeper-server-start" in service.command) or any(
            item.name in ("ZOOKEEPER_CLIENT_PORT", "ZOO_MY_ID") for item in service.variables)]
    members = _largest_cluster(
        [(service, _properties(service, bool(ensemble), notes)) for service in started], source, notes)
    if not any("broker" in roles_of(properties) for _, properties in members):
        names = ", ".join(service.name for service in services[:8]) or "none"
        raise PropertyError(f"{source}: a Docker Compose file in which no service ({names}) has the image or the "
                            "variables of a Kafka broker; give the file that has the brokers' settings")
    notes += [f"{service.origin}: {service.name} is left out; it has neither the image nor the variables of a broker"
              for service in services if service not in candidates and _NAMED_AS_A_NODE.fullmatch(service.name)]
    for service, properties in members:
        if service.replicas > 1 and values_of(properties).get("process.roles"):
            raise PropertyError(f"{service.origin}: the {service.replicas} replicas of {service.name} would have the "
                                "same node.id; give each node its own service")
        if service.replicas > 1:
            properties = [item for item in properties if item.name != "broker.id"]
        description.nodes += [(f"{source} (service {service.name})", with_plain_listeners(properties, service.origin))
                              for _ in range(service.replicas)]
    if not values_of(members[0][1]).get("process.roles"):
        _read_ensemble(ensemble, members[0][1], description)
    releases = sorted({service.image.release for service, _ in members} - {None},
                      key=lambda release: [int(part) for part in str(release).split(".")])
    description.release = releases[0] if releases else None
    description.topics = [topic for service in services for topic in _created_topics(service)]
    return description


def _is_node(service: Service) -> bool:
    image, command = service.image, service.command
    if "kafka-server-start" in command:
        return True
    is_a_tool = _IS_A_TOOL.search(command) and not _STARTS_A_BROKER.search(command)
    if image.is_companion or image.is_zookeeper or is_a_tool:
        return False
    values = values_of(kafka_properties(service.variables))
    if "ignored" in (values.get("broker.id"), values.get("zookeeper.connect")):
        return False
    if image.is_kafka and (not command or _STARTS_A_BROKER.search(command)):
        return True
    is_described = "zookeeper.connect" in values and (image.is_kafka or bool(values.keys() & {
        "broker.id", "listeners", "advertised.listeners", "advertised.host.name"}))
    return is_described or "process.roles" in values


def _properties(service: Service, has_zookeeper: bool, notes: list[str]) -> list[Property]:
    """The properties with which the service's node starts."""
    for origin, path in service.missing_files:
        raise PropertyError(f"{origin}: {path}, with settings of {service.name}, is not there; put it there, or give "
                            "the output of `docker compose config`")
    maker, file = _maker(service), _mounted_file(service)
    overrides = [Property(name, unquoted(value).rstrip("\"'"), service.origin)
                 for name, value in _OVERRIDE.findall(interpolated(service.command, values_of(service.variables)))]
    variables = kafka_properties(service.variables, maker)
    if "kafka-server-start" in service.command and (file or overrides or not variables):
        if not file and not overrides:
            raise PropertyError(f"{service.origin}: {service.name} starts Kafka with a file inside its image; give "
                                "that file instead")
        example = [Property(name, value, "Kafka's example file") for name, value in EXAMPLE_FILE.items()]
        properties = [*(file or example), *overrides]
    elif file:
        properties = file if maker == BITNAMI else [*file, *variables]
    else:
        properties = container_properties(service.variables, maker)
        _note_image(service, notes)
    properties = list(_with_values(properties))
    names = values_of(properties).keys()
    if maker == DEBEZIUM and "process.roles" in names and not names & _OF_THE_QUORUM:
        properties.append(_own_quorum(properties, service))
    return properties if names & {"process.roles", "zookeeper.connect"} else (
        _without_identity(service, properties, has_zookeeper, notes))


def _own_quorum(properties: list[Property], service: Service) -> Property:
    node_id = node_id_of(properties)
    return Property("controller.quorum.voters", f"{1 if node_id is None else node_id}@localhost:9093", service.origin)


def _maker(service: Service) -> str:
    """Return the vendor whose conventions the service's image follows; for an unknown image, guess by its variables."""
    names = {item.name for item in service.variables}
    if service.image.maker is None and any(name.startswith("KAFKA_CFG_") for name in names):
        return BITNAMI
    is_wurstmeisters = names & {"KAFKA_CREATE_TOPICS", "HOSTNAME_COMMAND", "KAFKA_ADVERTISED_HOST_NAME"}
    return service.image.maker or (WURSTMEISTER if is_wurstmeisters else APACHE)


def _mounted_file(service: Service) -> list[Property]:
    """The properties of a server.properties that is mounted into the container; none without one."""
    for target, path in service.mounts.items():
        is_file = target.endswith("server.properties") or (target.endswith(".properties") and target in service.command
                                                           and "kafka-server-start" in service.command)
        if (is_file and not path.is_file()) or (target in _CONFIG_FOLDERS and not path.is_dir()):
            raise PropertyError(f"{service.origin}: {path}, with the settings of {service.name}, is not there")
        if is_file or (target in _CONFIG_FOLDERS and (path / "server.properties").is_file()):
            return read_properties_file(path if is_file else path / "server.properties")
    return []


def _note_image(service: Service, notes: list[str]) -> None:
    source, maker = service.origin.partition(" line ")[0], _maker(service)
    if service.image.maker is None:
        notes.append(f"{source}: the image {service.image.name or 'of the brokers'} is not known; it is assumed to "
                     f"work as {maker}'s does")
    used = {item.origin for item in kafka_properties(service.variables, maker)}
    other_maker = APACHE if maker == BITNAMI else BITNAMI
    ignored = [item.name for item in service.variables if item.origin not in used and any(
        one.name in server_fields() for one in kafka_properties([item], other_maker))]
    if ignored:
        notes.append(f"{source}: {maker}'s image ignores {', '.join(ignored)}; its variables begin with "
                     f"{'KAFKA_CFG_' if maker == BITNAMI else 'KAFKA_, without CFG_'}")
    if any("RACK_COMMAND" in item.name for item in service.variables):
        notes.append(f"{source}: the racks come from a command, which is not run; no racks are assumed")


def _with_values(properties: list[Property]) -> Iterator[Property]:
    """Drop properties that are empty or need an unset variable. Raises PropertyError if such a property matters."""
    for item in {item.name: item for item in properties}.values():
        unset = UNSET.search(item.value)
        if unset is None:
            yield from [item] if item.value else []
        elif item.name in server_fields().keys() - {"super.users"} | {"process.roles", "node.id", RACK} or (
                item.name in IDENTITY - {"broker.id"} and UNSET.fullmatch(item.value)):
            raise PropertyError(f"{item.origin}: {item.name} needs the variable {unset[1]}, which has no value; set it "
                                "in .env beside the Compose file, or in a file for --env-file")
        elif item.name in IDENTITY - {"broker.id"}:
            yield Property(item.name, re.sub(r":\0\w+\0", ":1", item.value).replace("\0", ""), item.origin)


def _without_identity(
    service: Service, properties: list[Property], has_zookeeper: bool, notes: list[str]
) -> list[Property]:
    """Return the properties of a node that sets no mode, using its image's default."""
    image = service.image
    is_apaches_default = image.maker == APACHE and not kafka_properties(service.variables, APACHE)
    if is_apaches_default or image.name == "confluent-local":
        properties = [*(Property(name, value, f"{image.maker}'s image") for name, value in EXAMPLE_FILE.items()),
                      *properties]
    elif image.maker is None and not any(item.name in server_fields() for item in properties):
        raise PropertyError(f"{service.origin}: the settings of {service.name} are not in KAFKA_ variables, and its "
                            "image is not known; give its server.properties instead")
    identity = {"zookeeper.connect": "zookeeper:2181"}
    if not has_zookeeper and _maker(service) != WURSTMEISTER:
        own_id = {"node.id": "1"} if node_id_of(properties) is None else {}
        identity = {"process.roles": "broker,controller", **own_id}
        if not values_of(properties).keys() & _OF_THE_QUORUM:
            properties = [*properties, _own_quorum(properties, service)]
    is_usual = is_apaches_default or image.name == "confluent-local"
    notes.append(f"{service.origin}: {service.name} sets neither process.roles nor zookeeper.connect; "
                 f"{'its image makes it' if is_usual else 'it is assumed to be'} a broker "
                 f"{'and controller' if 'process.roles' in identity else 'on ZooKeeper'}")
    return [*properties, *(Property(name, value, service.origin) for name, value in identity.items())]


def _hosts(servers: str) -> set[str]:
    """The hosts of a list such as 1@a:9093,2@b:9093 or a:2181,b:2181/chroot."""
    return {entry.strip().rpartition("@")[2].partition(":")[0] for entry in servers.partition("/")[0].split(",")}


def _largest_cluster(members: list[_Member], source: str, notes: list[str]) -> list[_Member]:
    """Nodes form one cluster if they share a controller, or a ZooKeeper server and the chroot. Return the largest."""
    clusters: list[tuple[set[str], list[_Member]]] = []
    for service, properties in members:
        values = values_of(properties)
        if values.get("process.roles"):
            hosts = _hosts(values.get("controller.quorum.voters") or values.get(
                "controller.quorum.bootstrap.servers", ""))
            keys = {service.name if host in ("localhost", "127.0.0.1") else host for host in hosts}
        else:
            connect = values["zookeeper.connect"]
            keys = {f"{host}/{connect.partition('/')[2]}" for host in _hosts(connect)}
        joined = [cluster for cluster in clusters if cluster[0] & keys]
        clusters = [*(cluster for cluster in clusters if not cluster[0] & keys), (
            keys.union(*(known for known, _ in joined)),
            [*(member for _, nodes in joined for member in nodes), (service, properties)])]
    largest = max((nodes for _, nodes in clusters), default=[],
                  key=lambda nodes: sum(one.replicas for one, properties in nodes if "broker" in roles_of(properties)))
    if len(clusters) > 1:
        taken = [service.name for service, _ in largest]
        notes.append(f"{source}: it has {len(clusters)} clusters; that of {', '.join(taken)} is checked, and not "
                     f"{', '.join(service.name for service, _ in members if service.name not in taken)}")
    return largest


def _read_ensemble(ensemble: list[Service], broker: list[Property], description: Description) -> None:
    """Count the servers of the brokers' ensemble: those that a server lists, or else the services."""
    hosts = _hosts(values_of(broker)["zookeeper.connect"])
    named = [service for service in ensemble if service.name in hosts]
    if not ensemble:
        return
    first = (named or ensemble)[0]
    values = {re.sub("^ZOO(KEEPER)?_", "", item.name): item for item in first.variables if item.name.startswith("ZOO")}
    listed = re.findall(r"[^\s;,]+:\d+:\d+[^\s;,]*", values["SERVERS"].value) if "SERVERS" in values else []
    description.zookeepers = sum("observer" not in server for server in listed) or sum(
        service.replicas for service in named or ensemble)
    description.zookeeper_properties = [
        Property(name, values[variable].value, values[variable].origin)
        for variable, name in _ZOOKEEPER_VARIABLES.items() if variable in values and values[variable].value.isdigit()]


def _created_topics(service: Service) -> Iterator[Topic]:
    """The topics of wurstmeister's KAFKA_CREATE_TOPICS, and of `kafka-topics --create` with plain values."""
    for item in service.variables:
        if item.name == "KAFKA_CREATE_TOPICS" and _maker(service) == WURSTMEISTER:
            for name, partitions, replicas in re.findall(r"([\w.-]+):([1-9]\d{0,6}):([1-9]\d{0,2})\b", item.value):
                yield Topic(name, int(partitions), int(replicas), origin=item.origin)
    for arguments in _CREATION.findall(service.command):
        pairs = [(option, value.strip("\"'")) for option, value in _OPTION.findall(arguments)]
        options = dict(pairs)
        numbers = [options.get(name, "1") for name in ("partitions", "replication-factor")]
        is_plain = not any(re.search(r"[$\0]", value) for option, value in pairs if option != "topic")
        if "--create" in arguments and "topic" in options and is_plain and all(
                re.fullmatch(r"[1-9]\d{0,6}", number) for number in numbers):
            settings = [Property(value.partition("=")[0], value.partition("=")[2], service.origin)
                        for option, value in pairs if option == "config"]
            yield Topic(UNSET.sub(r"$\1", options["topic"]), int(numbers[0]) if "partitions" in options else None,
                        int(numbers[1]) if "replication-factor" in options else None, topic_settings(settings),
                        origin=service.origin)
