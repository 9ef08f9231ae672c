"""A container of Kafka or ZooKeeper, in Compose or Kubernetes: what it runs, with which properties, on what storage.

Images add defaults:

- `confluentinc/cp-kafka`, `cp-server`, `apache/kafka`, `apache/kafka-native`: Kafka's defaults. Without variables,
  Apache's images are one node, with 1 replica of the offsets topic.
- `bitnami/kafka` (`KAFKA_CFG_...`), `wurstmeister/kafka`, `debezium/kafka`: the offsets topic defaults to 1 replica.
- Other images are recognized by their variables. That they apply them is a guess.

Confluent's images derive `listeners` from `KAFKA_ADVERTISED_LISTENERS`.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from fencepost.harness.options.cluster_files.described.description import (
    IDENTITY,
    RACK,
    Description,
    node_id_of,
    roles_of,
    values_of,
)
from fencepost.harness.options.cluster_files.described.facts import NODES, Fact, FactName, guessed
from fencepost.harness.options.cluster_files.described.images import APACHE, CONFLUENT, Image
from fencepost.harness.options.cluster_files.described.machines import Site
from fencepost.harness.options.cluster_files.described.slots import NodeGroup, Slot, lines_slot
from fencepost.harness.options.cluster_files.described.staying_up import HEAP_VARIABLE, heap_facts
from fencepost.harness.options.cluster_files.described.storage import (
    COMPUTED,
    DIRECTORY_SETTINGS,
    Unsure,
    Volumes,
    default_directory,
    deleted_place,
    log_directories,
    storage_fact,
    uses_default_directory,
    volatile_place,
    with_computed_parts,
    with_image_volumes,
)
from fencepost.harness.options.cluster_files.syntax.positions import file_of
from fencepost.harness.options.formats.compose.interpolation import UNSET
from fencepost.model.configuration.checked import NoEffect
from fencepost.model.configuration.environment import (
    BITNAMI,
    DEBEZIUM,
    EXAMPLE_FILE,
    WURSTMEISTER,
    container_properties,
    kafka_properties,
)
from fencepost.model.configuration.known import server_fields
from fencepost.model.configuration.properties_file import Property, PropertyError

_STARTS_A_BROKER = re.compile(r"kafka-server-start|docker/(?:run|launch)|run\.sh|start-kafka")
#: Containers that create topics or wait use Kafka's image, and often its variables.
_IS_A_TOOL = re.compile(
    r"kafka-(?:topics|configs|acls|console|producer|consumer|verifiable|mirror|reassign|broker-api|ready)|connect-\w+"
    r"|\bsleep\b|\btail\b|^(?:/bin/)?(?:ba)?sh$"
)
#: In Apache's and Confluent's images, only these turn variables into properties. A command of one's own replaces them.
_APPLIES_VARIABLES = re.compile(r"docker/(?:run|configure|launch)|KafkaDockerWrapper|\bd?ub (?:template|render)")
_STARTS_ZOOKEEPER = re.compile(r"zookeeper-server-start|zkServer\.sh|start-zookeeper")
_OF_THE_QUORUM = {"controller.quorum.voters", "controller.quorum.bootstrap.servers"}


@dataclass(frozen=True, slots=True)
class ComposeService:
    """A container and its number of `replicas`.

    command: with its entry point.
    site: where its replicas run, without their roles.
    keeps_host_name: a container that replaces it has the same host name.
    slot: the place in its file where `advise --patch` can add a variable.

    Only Compose has these:
    mounts: path in the container -> path on the host.
    volume_sources: the volumes and folders that it mounts.
    missing_files: (where it is named, its path) of each env_file that is not there.
    inactive_profiles: it does not start, because it needs one of these.
    """

    name: str
    origin: str
    image: Image
    variables: list[Property]
    command: str
    volumes: Volumes
    replicas: int
    site: Site
    keeps_host_name: bool
    slot: Slot | None
    memory_limit: Property | None = None
    mounts: dict[str, Path] = field(default_factory=dict)
    volume_sources: frozenset[str] = frozenset()
    missing_files: list[tuple[str, Path]] = field(default_factory=list)
    inactive_profiles: tuple[str, ...] = ()

    def storage(self, name: FactName, directories: Sequence[str]) -> Fact:
        """Whether these folders outlive the container."""
        # None if they do. Otherwise words such as "on tmpfs", of the type `Unsure` if the files leave it open.
        place = volatile_place(directories, with_image_volumes(self.image, self.volumes))
        remedy = "mount a lasting volume there"
        if isinstance(place, Unsure):
            remedy = f"put {'log.dirs' if name is FactName.STORAGE else 'dataDir and dataLogDir'} on a lasting volume"
        if place is None and (place := deleted_place(directories, self.command)):
            remedy = "take that out of the command"
        return storage_fact(name, place, self.origin, remedy).about(self.name)

    def heap_facts(self) -> Iterator[Fact]:
        """Yield a false fact if the heap of Kafka does not fit the container's memory limit."""
        has_default = self.image.maker is not None and self.image.name != "kafka-native"
        default = Property(HEAP_VARIABLE, "-Xmx1G", "kafka-server-start") if has_default else None
        options = {item.name: item for item in self.variables if item.value}.get(HEAP_VARIABLE, default)
        return heap_facts(self.name, options, self.memory_limit)

    def site_of_node(self, properties: Sequence[Property]) -> Site:
        """Return the container's placement (`Site`) as a broker or a controller with these properties."""
        roles, rack = roles_of(properties), values_of(properties).get(RACK)
        return replace(self.site, is_broker="broker" in roles, is_voter="controller" in roles, rack=rack)


def is_zookeeper(service: ComposeService) -> bool:
    """Whether the container runs a ZooKeeper server."""
    return (
        service.image.is_zookeeper
        or bool(_STARTS_ZOOKEEPER.search(service.command))
        or (
            not service.image.is_kafka
            and any(item.name in ("ZOOKEEPER_CLIENT_PORT", "ZOO_MY_ID") for item in service.variables)
        )
    )


def is_node(service: ComposeService) -> bool:
    """Whether the container runs a broker or a controller."""
    image, command = service.image, service.command
    if "kafka-server-start" in command:
        return True
    is_a_tool = _IS_A_TOOL.search(command) and not _STARTS_A_BROKER.search(command)
    if image.is_companion or image.is_zookeeper or is_a_tool:
        return False
    values = values_of(kafka_properties(service.variables))
    # Confluent's examples give this value to containers that only run a tool.
    if "ignored" in (values.get("broker.id"), values.get("zookeeper.connect")):
        return False
    if image.is_kafka and (not command or _STARTS_A_BROKER.search(command)):
        return True
    is_described = "zookeeper.connect" in values and (
        image.is_kafka
        or bool(values.keys() & {"broker.id", "listeners", "advertised.listeners", "advertised.host.name"})
    )
    return is_described or "process.roles" in values


def oldest_release(services: Iterable[ComposeService]) -> str | None:
    """The oldest release of Kafka that the images' tags show."""
    return min(
        filter(None, (service.image.release for service in services)),
        default=None,
        key=lambda release: [int(part) for part in release.split(".")],
    )


def note_storage(
    service: ComposeService, properties: Sequence[Property], has_file: bool, description: Description
) -> None:
    """Record whether a node's logs outlive its container.

    has_file: a file replaces the image's settings.
    """
    maker = None if has_file else service.image.maker
    default = default_directory(maker) if maker or has_file else COMPUTED
    fact = service.storage(FactName.STORAGE, log_directories(properties, default))
    if fact.holds and maker == WURSTMEISTER and uses_default_directory(properties) and not service.keeps_host_name:
        place = "in a folder whose name changes with each new container"
        fact = storage_fact(FactName.STORAGE, place, service.origin, "set KAFKA_LOG_DIRS").about(service.name)
    description.facts.append(fact)


def node_properties(
    service: ComposeService,
    file: list[Property],
    overrides: list[Property],
    has_zookeeper: bool,
    description: Description,
) -> list[Property]:
    """The properties with which the container's node starts. Raises PropertyError if they are not visible.

    file: its mounted server.properties.
    overrides: the properties that its command sets.
    """
    maker = maker_of(service)
    notes = description.notes
    description.facts += service.heap_facts()
    variables = kafka_properties(service.variables, maker)
    if _ignores_variables(service, has_other_settings=bool(file or overrides)):
        if not file and not overrides:
            raise PropertyError(
                f"{service.origin}: {service.name} starts Kafka with a file inside its image"
                f"{', so its variables have no effect' if variables else ''}; give that file instead"
            )
        example = [Property(name, value, "Kafka's example file") for name, value in EXAMPLE_FILE.items()]
        properties = file or example
    elif file:
        # Bitnami's image uses a mounted file as it is. The others apply the variables on top.
        properties = file if maker == BITNAMI else [*file, *variables]
    else:
        properties = container_properties(service.variables, maker)
        _note_image(service, notes)
    if service.image.maker is None and any(item in properties and item.name in server_fields() for item in variables):
        finding = f"whether the image of {NODES} applies its variables as {maker}'s does"
        remedy = "give the server.properties that it makes, use --bootstrap-server"
        description.facts.append(guessed(finding, service.origin, remedy).about(service.name))
    applied = values_of([*properties, *overrides])
    if (file or overrides) and (
        lost := [item for item in variables if item.name in server_fields() and item.name not in applied]
    ):
        reason = "because Kafka starts with a file that lacks it; set it there"
        notes.append(NoEffect(f"{lost[0].origin}: the variable for {lost[0].name} has no effect, {reason}"))
    properties = list(_with_values([*properties, *overrides]))
    names = values_of(properties).keys()
    if maker == DEBEZIUM and "process.roles" in names and not names & _OF_THE_QUORUM:
        properties.append(_single_voter_quorum(properties, service))
    if names & {"process.roles", "zookeeper.connect"}:
        return properties
    return _with_default_mode(service, properties, has_zookeeper, notes)


def _ignores_variables(service: ComposeService, has_other_settings: bool) -> bool:
    """Whether the command starts Kafka itself, and the settings do not come from KAFKA_ variables."""
    is_bypassed = service.image.maker in (APACHE, CONFLUENT) and not _APPLIES_VARIABLES.search(service.command)
    has_variables = bool(kafka_properties(service.variables, maker_of(service)))
    return "kafka-server-start" in service.command and (has_other_settings or not has_variables or is_bypassed)


def node_group(service: ComposeService, properties: list[Property], file: list[Property]) -> NodeGroup:
    """Return where `advise --patch` can add a setting (the slot): in the mounted file, or else as a variable.

    A container without Kafka variables gets no slot, because the first one switches off the defaults of some images.
    """
    maker, slot = maker_of(service), lines_slot(file)
    reads_variables = any(item in properties for item in kafka_properties(service.variables, maker))
    if slot is None and service.slot is not None and reads_variables:
        slot = replace(service.slot, prefix="KAFKA_CFG_" if maker == BITNAMI else "KAFKA_")
    return NodeGroup(service.origin, properties, slot, "broker" in roles_of(properties))


def _single_voter_quorum(properties: list[Property], service: ComposeService) -> Property:
    node_id = node_id_of(properties)
    return Property("controller.quorum.voters", f"{1 if node_id is None else node_id}@localhost:9093", service.origin)


def maker_of(service: ComposeService) -> str:
    """Return the vendor whose conventions the service's image follows; for an unknown image, guess by its variables."""
    names = {item.name for item in service.variables}
    if service.image.maker is None and any(name.startswith("KAFKA_CFG_") for name in names):
        return BITNAMI
    is_wurstmeisters = names & {"KAFKA_CREATE_TOPICS", "HOSTNAME_COMMAND", "KAFKA_ADVERTISED_HOST_NAME"}
    return service.image.maker or (WURSTMEISTER if is_wurstmeisters else APACHE)


def _note_image(service: ComposeService, notes: list[str]) -> None:
    source, maker = file_of(service.origin), maker_of(service)
    if service.image.maker is None:
        notes.append(
            f"{source}: the image {service.image.name or 'of the brokers'} is not known; it is assumed to "
            f"work as {maker}'s does"
        )
    used = {item.origin for item in kafka_properties(service.variables, maker)}
    other_maker = APACHE if maker == BITNAMI else BITNAMI
    ignored = [
        item.name
        for item in service.variables
        if item.origin not in used
        and any(setting.name in server_fields() for setting in kafka_properties([item], other_maker))
    ]
    if ignored:
        notes.append(
            NoEffect(
                f"{source}: {maker}'s image ignores {', '.join(ignored)}; its variables begin with "
                f"{'KAFKA_CFG_' if maker == BITNAMI else 'KAFKA_, without CFG_'}"
            )
        )
    if any("RACK_COMMAND" in item.name for item in service.variables):
        notes.append(f"{source}: the racks come from a command, which is not run; no racks are assumed")


def _with_values(properties: list[Property]) -> Iterator[Property]:
    """Drop properties that are empty or need an unset variable. Raises PropertyError if such a property matters.

    The value of an unset variable is its name between two NUL characters, which `UNSET` matches. A folder or a list of
    addresses is still of use with such a part, so it is kept with a placeholder.
    """
    for item in {item.name: item for item in properties}.values():
        unset = UNSET.search(item.value)
        if unset is None:
            if item.value:
                yield item
            continue
        is_modelled = item.name in server_fields() and item.name != "super.users"
        is_identity = item.name in IDENTITY and item.name != "broker.id"
        needs_exact_value = is_modelled or item.name in ("process.roles", "node.id", RACK)
        if needs_exact_value or (is_identity and UNSET.fullmatch(item.value)):
            raise PropertyError(
                f"{item.origin}: {item.name} needs the variable {unset[1]}, which has no value; set it "
                "in .env beside the Compose file, or in a file for --env-file"
            )
        if item.name in DIRECTORY_SETTINGS:
            yield replace(item, value=with_computed_parts(item.value))
        elif is_identity:
            # An unset port becomes 1, and an unset host gets the name of its variable.
            yield Property(item.name, re.sub(r":\0\w+\0", ":1", item.value).replace("\0", ""), item.origin)


def _with_default_mode(
    service: ComposeService, properties: list[Property], has_zookeeper: bool, notes: list[str]
) -> list[Property]:
    """Return the properties of a node that sets no mode, using its image's default."""
    image = service.image
    is_apaches_default = image.maker == APACHE and not kafka_properties(service.variables, APACHE)
    if is_apaches_default or image.name == "confluent-local":
        properties = [
            *(Property(name, value, f"{image.maker}'s image") for name, value in EXAMPLE_FILE.items()),
            *properties,
        ]
    elif image.maker is None and not any(item.name in server_fields() for item in properties):
        raise PropertyError(
            f"{service.origin}: the settings of {service.name} are not in KAFKA_ variables, and its "
            "image is not known; give its server.properties instead"
        )
    identity = {"zookeeper.connect": "zookeeper:2181"}
    if not has_zookeeper and maker_of(service) != WURSTMEISTER:
        own_id = {"node.id": "1"} if node_id_of(properties) is None else {}
        identity = {"process.roles": "broker,controller", **own_id}
        if not values_of(properties).keys() & _OF_THE_QUORUM:
            properties = [*properties, _single_voter_quorum(properties, service)]
    is_usual = is_apaches_default or image.name == "confluent-local"
    notes.append(
        f"{service.origin}: {service.name} sets neither process.roles nor zookeeper.connect; "
        f"{'its image makes it' if is_usual else 'it is assumed to be'} a broker "
        f"{'and controller' if 'process.roles' in identity else 'on ZooKeeper'}"
    )
    return [*properties, *(Property(name, value, service.origin) for name, value in identity.items())]


def hosts_of(servers: str) -> set[str]:
    """The hosts of a list such as 1@a:9093,2@b:9093 or a:2181,b:2181/chroot."""
    return {entry.strip().rpartition("@")[2].partition(":")[0] for entry in servers.partition("/")[0].split(",")}
