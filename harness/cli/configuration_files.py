"""Read the configuration files that the options name: those of brokers, controllers, ZooKeeper and clients."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.harness.cli.options import CLUSTER_FILES
from fencepost.harness.cluster_files.clients import read_client
from fencepost.harness.cluster_files.combined import read_cluster_files
from fencepost.harness.cluster_files.description import Description, Node
from fencepost.harness.cluster_files.fitted import given_cluster
from fencepost.harness.cluster_files.forms import Form, recognize
from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import nearest
from fencepost.model.configuration.checked import GivenProperties, read_old_consumer_properties, read_topic_properties
from fencepost.model.configuration.checked_zookeeper import GivenZooKeeper, read_zookeeper_properties
from fencepost.model.configuration.client import read_client_file
from fencepost.model.configuration.cluster.reading import GivenCluster
from fencepost.model.configuration.known import (
    OLD_CONSUMER,
    RELEASE_OF_MODE,
    client_fields,
    known_names,
    old_consumer_fields,
    unknown_name,
)
from fencepost.model.configuration.node import mode_of
from fencepost.model.configuration.properties_file import Property, PropertyError

if TYPE_CHECKING:
    from typing import TypeVar

    Read = TypeVar("Read")


@dataclass(slots=True)
class Configuration:
    """All Kafka and ZooKeeper properties that the user gave. source: the name of the nodes' files in errors.

    description: the cluster as it was read. It may hold secrets.
    """

    cluster: GivenCluster = field(default_factory=GivenCluster)
    ensemble: GivenZooKeeper = field(default_factory=GivenZooKeeper)
    topics: GivenProperties = field(default_factory=GivenProperties)
    old_consumers: GivenProperties = field(default_factory=GivenProperties)
    producers: GivenProperties = field(default_factory=GivenProperties)
    consumers: GivenProperties = field(default_factory=GivenProperties)
    source: str = "options"
    description: Description = field(default_factory=Description, repr=False, compare=False)

    @property
    def without_effect(self) -> list[str]:
        """The properties that are accepted but not modelled."""
        clients = (self.topics, self.old_consumers, self.producers, self.consumers)
        return [
            *self.cluster.given.without_effect,
            *self.ensemble.not_modelled,
            *(name for given in clients for name in given.without_effect),
        ]

    @property
    def remarks(self) -> list[str]:
        """Notes for the user, one line each."""
        return [
            remark
            for given in (self.cluster.given, self.ensemble, self.producers, self.consumers)
            for remark in given.remarks
        ]


def describe_cluster(options: dict[str, Any]) -> Description:
    """Read the cluster from --cluster-file, --server-properties and --env-file, or from --bootstrap-server.

    Raises InputError if it cannot be read.
    """
    paths = [path for name in CLUSTER_FILES for path in options.get(name, ())]
    if options.get("bootstrap_server") is None:
        if options.get("command_config") is not None:
            raise InputError("--command-config: use it with --bootstrap-server")
        return read_cluster_files(paths)
    if paths:
        raise InputError(
            f"{paths[0]}: cannot be used with --bootstrap-server, which reads everything from the "
            "cluster; give one of them"
        )
    return _running_cluster(options["bootstrap_server"], options["command_config"])


def _running_cluster(bootstrap_server: str, command_config: Path | None) -> Description:
    if find_spec("kafka") is None:
        raise InputError("--bootstrap-server needs kafka-python, which is not installed; pip install 'fencepost[real]'")
    from fencepost.harness.cluster_files.command_config import read_command_config
    from fencepost.harness.cluster_files.live import read_running_cluster
    from fencepost.harness.real.kafka.connection.bootstrap import addresses
    from fencepost.harness.terminal.progress import Progress

    security = {} if command_config is None else read_command_config(command_config)
    with Progress() as progress:
        return read_running_cluster(addresses(bootstrap_server), security, progress)


def node_files(options: dict[str, Any]) -> list[Node]:
    """Return the nodes of `describe_cluster`, each as (its name in errors, its properties)."""
    return describe_cluster(options).nodes


def properties_of(path: Path, form: Form) -> list[Property]:
    """Return the properties of a file. Raises PropertyError if the file is not of the given form."""
    file = recognize(path)
    if file.form is not form:
        raise file.refusal(form.value)
    return file.properties


def mode_of_nodes(nodes: Iterable[Node]) -> str | None:
    """Return the mode that the nodes' files imply, or None. Raises PropertyError if they imply different modes."""
    modes = {mode: source for source, properties in nodes if (mode := mode_of(properties)) is not None}
    if len(modes) > 1:
        raise PropertyError(
            f"{modes['zk']}: a broker on ZooKeeper, but {modes['kraft']} has process.roles; "
            "give the files of one cluster"
        )
    return next(iter(modes), None)


def read_configuration(options: dict[str, Any], description: Description, mode: str) -> Configuration:
    """Read all files and properties. Raises PropertyError with one line for each problem."""
    wrong: list[str] = []
    release = RELEASE_OF_MODE[mode]

    def read(one: "Callable[[], Read]", nothing: "Read") -> "Read":
        try:
            return one()
        except PropertyError as error:
            wrong.extend(error.args)
            return nothing

    def client(scope: str, given: list[Property]) -> GivenProperties:
        path = options[f"{scope}_properties"]
        of_file = (
            GivenProperties()
            if path is None
            else read(
                lambda: read_client(path, scope, release, options["client_library"], options["spring_profile"]),
                GivenProperties(),
            )
        )
        return read(lambda: _with_options(of_file, given, scope, release), GivenProperties())

    def read_ensemble() -> GivenZooKeeper:
        path, given = options["zookeeper_properties"], description.zookeeper_properties
        if path is not None:
            description.zookeeper_properties = properties_of(path, Form.ZOOKEEPER)
            return read_zookeeper_properties(description.zookeeper_properties, str(path))
        return read_zookeeper_properties(given, given[0].origin) if given and mode == "zk" else GivenZooKeeper()

    for name in ("client_library", "spring_profile"):
        if options[name] and not (options["producer_properties"] or options["consumer_properties"]):
            raise InputError(f"--{name.replace('_', '-')}: use it with --producer-properties or --consumer-properties")
    nodes = description.nodes
    description.release = options.get("kafka_version") or description.release
    configuration = Configuration(
        read(lambda: given_cluster(description, mode, options["brokers"] is not None), GivenCluster())
        if nodes
        else GivenCluster(),
        read(read_ensemble, GivenZooKeeper()),
        read(
            lambda: read_topic_properties(named(options["topic_config"], "--topic-config", "min.insync.replicas=2")),
            GivenProperties(),
        ),
        read(lambda: read_old_consumer_properties(consumer_options(options)[0]), GivenProperties()),
        client("producer", named(options.get("producer_property", ()), "--producer-property", "transactional.id=app")),
        client("consumer", consumer_options(options)[1]),
        nodes[0][0] if nodes else "options",
        description,
    )
    if wrong:
        raise PropertyError(*dict.fromkeys(wrong))
    return configuration


def consumer_options(options: dict[str, Any]) -> tuple[list[Property], list[Property]]:
    """Return the `--consumer-property` options of the consumer before 0.9, and those of the current one.

    They are all of the old one if one of them is a setting that only it has.
    """
    given = named(options.get("consumer_property", ()), "--consumer-property", "group.protocol=consumer")
    current, old = known_names("consumer"), sorted({*known_names(OLD_CONSUMER), *old_consumer_fields()})
    names = [nearest(item.name, [*sorted(current), *old])[:1] for item in given if item.name not in current]
    return (given, []) if any(near and near[0] not in current for near in names) else ([], given)


def _with_options(of_file: GivenProperties, given: list[Property], scope: str, release: str) -> GivenProperties:
    """Return a client's properties with those of the command line, which must be known and replace the file's."""
    known = known_names(scope) | {name for name in client_fields() if name.startswith("fencepost.")}
    unknown = [unknown_name(item, scope) for item in given if item.name not in known]
    if unknown:
        raise PropertyError(*unknown)
    if not given:
        return of_file
    both = read_client_file([*of_file.items.values(), *given], scope, release)
    both.not_modelled = list(dict.fromkeys((*of_file.not_modelled, *both.not_modelled)))
    both.remarks = list(dict.fromkeys((*of_file.remarks, *both.remarks)))
    return both


def named(texts: tuple[str, ...], option: str, example: str) -> list[Property]:
    """Parse the name=value arguments of a repeated option. Raises InputError."""
    properties = []
    for text in texts:
        name, equals, value = text.partition("=")
        if not equals or not name.strip():
            raise InputError(f"{option} {text}: must be name=value, such as {example}")
        properties.append(Property(name.strip(), value.strip(), option))
    return properties
