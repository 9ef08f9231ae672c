"""Read the configuration files that the options name: those of brokers, controllers, ZooKeeper and clients.

A command calls these steps in order, with its options:

1. `describe_cluster` reads files of any format into a `Description`. Its `nodes` are (file name, properties) pairs.
2. `mode_of` decides between KRaft, ZooKeeper and a migration.
3. `read_configuration` validates all properties, and applies those of the command line over those of the files.
4. `shape_of` decides how many nodes of each kind there are.

A `GivenProperties` has all properties of one scope in `items`. The `modelled` ones affect the simulation.
The readers take long to import, so a command without files loads none of them, and has no `Description`.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.harness.options.given import ClusterOptions, SimulationOptions
from fencepost.harness.runtime.extras import install_hint
from fencepost.harness.spec.procedures.reading import is_procedure
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule, mode_for, own_mode
from fencepost.harness.spec.shape_checks import check_shape
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.histories.text.suggestions import nearest
from fencepost.model.bugs.affected import numbers_of
from fencepost.model.configuration.checked import (
    GivenProperties,
    read_old_consumer_properties,
    read_server_properties,
    read_topic_properties,
)
from fencepost.model.configuration.checked_zookeeper import GivenZooKeeper, read_zookeeper_properties
from fencepost.model.configuration.client import read_client_file
from fencepost.model.configuration.cluster.reading import GivenCluster
from fencepost.model.configuration.known import (
    LOG_DIRECTORIES,
    OLD_CONSUMER,
    RELEASE_OF_MODE,
    client_fields,
    known_names,
    old_consumer_fields,
    unknown_name,
    version_of,
)
from fencepost.model.configuration.node import mode_of as mode_of_file
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.releases import listed_release, named_release, nearest_release
from fencepost.model.configuration.shape import Shape

if TYPE_CHECKING:
    from fencepost.harness.options.cluster_files.described.description import Description, Node
    from fencepost.harness.options.cluster_files.reading.forms import Form

_EXAMPLES = {
    "--broker-property": "min.insync.replicas=2",
    "--topic-config": "min.insync.replicas=2",
    "--producer-property": "transactional.id=app",
    "--consumer-property": "group.protocol=consumer",
}


@dataclass(slots=True)
class Configuration:
    """All Kafka and ZooKeeper properties that the user gave.

    source: the name of the nodes' files in errors.
    release: that of --kafka-version, or else of the files, if either names one.
    described: the cluster as it was read, if files or a running cluster were given. It may hold secrets.
    """

    cluster: GivenCluster = field(default_factory=GivenCluster)
    ensemble: GivenZooKeeper = field(default_factory=GivenZooKeeper)
    topics: GivenProperties = field(default_factory=GivenProperties)
    old_consumers: GivenProperties = field(default_factory=GivenProperties)
    producers: GivenProperties = field(default_factory=GivenProperties)
    consumers: GivenProperties = field(default_factory=GivenProperties)
    source: str = "options"
    release: str | None = None
    described: Description | None = field(default=None, repr=False, compare=False)

    @property
    def description(self) -> Description:
        """The cluster as it was read; empty if nothing was."""

        from fencepost.harness.options.cluster_files.described.description import Description

        return self.described or Description(release=self.release)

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


def describe_cluster(options: ClusterOptions) -> Description:
    """Read the cluster from --cluster-file, --server-properties and --env-file, or from --bootstrap-server.

    Raises InputError if it cannot be read.
    """

    from fencepost.harness.options.cluster_files.reading.combined import read_cluster_files

    paths = options.files
    if options.bootstrap_server is None:
        if options.command_config is not None:
            raise InputError("--command-config: use it with --bootstrap-server")
        return read_cluster_files(paths, options.chart_version)
    if paths:
        raise InputError(
            f"{paths[0]}: cannot be used with --bootstrap-server, which reads everything from the "
            "cluster; give one of them"
        )
    return _running_cluster(options.bootstrap_server, options.command_config)


def _running_cluster(bootstrap_server: str, command_config: Path | None) -> Description:
    if find_spec("kafka") is None:
        raise InputError(f"--bootstrap-server needs kafka-python, which is not installed; {install_hint('real')}")
    from fencepost.harness.engines.servers.connection.bootstrap import addresses
    from fencepost.harness.options.cluster_files.reading.command_config import read_command_config
    from fencepost.harness.options.cluster_files.reports.live import read_running_cluster
    from fencepost.harness.results.terminal.progress import ProgressDisplay

    security = {} if command_config is None else read_command_config(command_config)
    with ProgressDisplay() as progress:
        return read_running_cluster(addresses(bootstrap_server), security, progress)


def properties_of(path: Path, form: Form) -> list[Property]:
    """Return the properties of a file. Raises PropertyError if the file is not of the given form."""

    from fencepost.harness.options.cluster_files.reading.forms import recognize

    file = recognize(path)
    if file.form is not form:
        raise file.refusal(form.value)
    return file.properties


def describes_cluster(options: SimulationOptions) -> bool:
    """Whether an option fixes the cluster. A property of the consumer before Kafka 0.9 does that too."""
    shape = (options.controllers, options.zookeepers, options.brokers, options.combined)
    of_brokers = (options.profile, options.broker_property, options.topic_config)
    of_clients = (options.producer_properties, options.producer_property, options.consumer_properties)
    return options.has_own_cluster or any((*shape, *of_brokers, *of_clients, *consumer_options(options)[0]))


def mode_of_nodes(nodes: Iterable[Node]) -> Mode | None:
    """Return the mode that the nodes' files imply, or None. Raises PropertyError if they imply different modes."""
    modes = {mode: source for source, properties in nodes if (mode := mode_of_file(properties)) is not None}
    if len(modes) > 1:
        raise PropertyError(
            f"{modes['zk']}: a broker on ZooKeeper, but {modes['kraft']} has process.roles; "
            "give the files of one cluster"
        )
    return next(iter(modes), None)


def mode_of(options: ClusterOptions, description: Description | None, schedule: GivenSchedule | None) -> Mode:
    """Return the mode from --mode, the files or the schedule. Raises InputError if they contradict each other."""
    asked, nodes = options.mode, description.nodes if description else []
    files = mode_of_nodes(nodes)
    if files == "zk" and schedule and is_procedure(schedule.data) and own_mode(schedule.data) == "migration":
        asked = asked or "migration"
    if (asked, files) == ("migration", "kraft"):
        raise InputError(
            f"{nodes[0][0]}: process.roles is for KRaft, so there is nothing to migrate; give the file "
            "that a broker on ZooKeeper reads, or leave the migration out"
        )
    if None not in (asked, files) and asked not in (files, "migration"):
        why = "process.roles is for KRaft" if files == "kraft" else "zookeeper.connect is for brokers on ZooKeeper"
        raise InputError(f"{nodes[0][0]}: {why}; leave --mode {asked} out, or use --mode {files}")
    mode = asked or files or ("zk" if options.zookeeper_properties is not None else None)
    return mode or "kraft" if schedule is None else mode_for(schedule.data, mode, schedule.source)


def simulated_release(chosen: str | None, configuration: Configuration, mode: Mode) -> tuple[str | None, list[str]]:
    """Return the release of --kafka-version, or else the nearest to that of the files, with a remark if it is another.

    Raises InputError if the model does not have the chosen one.
    """
    if chosen is not None:
        return _with_patch(named_release(chosen, mode).name, chosen), []
    in_files = configuration.release
    if (version := version_of(in_files)) is None:
        return None, []
    release = nearest_release(version, configuration.cluster.given.modelled)
    if mode not in release.modes:
        return None, []
    remark = f"your files have Kafka {in_files}; the simulated cluster behaves as the nearest release, {release.name}"
    return _with_patch(release.name, in_files or ""), [] if listed_release(in_files) else [remark]


def _with_patch(name: str, given: str) -> str:
    """Return the name of a release with the patch number of `given`, if that is a later patch of it."""
    numbers = numbers_of(given)
    return f"{name}.{numbers[2]}" if numbers[:2] == numbers_of(name) and any(numbers[2:3]) else name


def shape_of(options: ClusterOptions, mode: Mode, configuration: Configuration, clients: int) -> Shape:
    """Return the node counts from the options, or else from the files. Raises InputError if they disagree."""
    files = configuration.cluster
    source = configuration.source
    ensemble = configuration.ensemble
    for name, typed, number, words in (
        ("brokers", options.brokers, files.brokers, f"the files describe {files.brokers} brokers"),
        (
            "controllers",
            options.controllers,
            files.controllers if mode == "kraft" else None,
            f"{source}: the quorum has {files.controllers}",
        ),
        (
            "zookeepers",
            options.zookeepers,
            ensemble.servers,
            f"{ensemble.source}: it names {ensemble.servers} voting servers",
        ),
    ):
        if None not in (typed, number) and typed != number:
            raise InputError(f"{words}, but --{name} is {typed}; leave --{name} out")
    for flag, value, modes in (
        ("--zookeepers", options.zookeepers, ("zk", "migration")),
        ("--zookeeper-properties", options.zookeeper_properties, ("zk", "migration")),
        ("--controllers", options.controllers, ("kraft", "migration")),
        ("--combined", options.combined, ("kraft",)),
    ):
        if value and mode not in modes:
            why = "zk" if mode == "kraft" else "kraft; with ZooKeeper the brokers are the controllers"
            raise InputError(f"{flag}: use it with --mode {why}")
    if options.combined and files.combined is False:
        raise InputError(f"{source}: process.roles has one role; --combined needs broker,controller")
    if mode == "kraft":
        combined, controllers = options.combined or bool(files.combined), options.controllers or files.controllers
        shape = Shape(controllers or 3, combined=combined, own_controller_ids=files.controller_ids)
    else:
        zookeepers = options.zookeepers or ensemble.servers or files.zookeepers
        shape = Shape(options.controllers or 3, zookeepers=zookeepers or 3)
    brokers = options.brokers or files.brokers or max(shape.controllers if shape.combined else 3, files.replicas)
    check_shape(shape := replace(shape, brokers=brokers, clients=clients, own_broker_ids=files.broker_ids), "options")
    return shape


def read_configuration(options: ClusterOptions, description: Description | None, mode: Mode) -> Configuration:
    """Read all files and properties. Raises PropertyError with one line for each problem."""
    wrong: list[str] = []

    def read[Read](nothing: Callable[[], Read], reader: Callable[..., Read], *arguments: Any) -> Read:
        """Call a reader. If it fails, note why and return an empty result, so that all problems are reported."""
        try:
            return reader(*arguments)
        except PropertyError as error:
            wrong.extend(error.args)
            return nothing()

    for flag, value in (("--client-library", options.client_library), ("--spring-profile", options.spring_profile)):
        if value and not (options.producer_properties or options.consumer_properties):
            raise InputError(f"{flag}: use it with --producer-properties or --consumer-properties")
    release = options.kafka_version
    if description is not None:
        release = description.release = release or description.release
    old_consumers, consumers = consumer_options(options)
    configuration = Configuration(
        cluster=read(GivenCluster, _read_brokers, options, description, mode),
        ensemble=read(GivenZooKeeper, _read_ensemble, options.zookeeper_properties, description, mode),
        topics=read(GivenProperties, read_topic_properties, named("--topic-config", options.topic_config)),
        old_consumers=read(GivenProperties, read_old_consumer_properties, old_consumers),
        producers=read(
            GivenProperties,
            _read_client,
            options,
            "producer",
            named("--producer-property", options.producer_property),
            mode,
        ),
        consumers=read(GivenProperties, _read_client, options, "consumer", consumers, mode),
        source=description.nodes[0][0] if description and description.nodes else "options",
        release=release,
        described=description,
    )
    if wrong:
        raise PropertyError(*dict.fromkeys(wrong))
    return configuration


def _read_brokers(options: ClusterOptions, description: Description | None, mode: Mode) -> GivenCluster:
    """Return the cluster of the files, with the settings of --broker-property in place of theirs."""
    cluster = GivenCluster()
    if description and description.nodes:
        from fencepost.harness.options.cluster_files.described.fitted import given_cluster

        cluster = given_cluster(description, mode, options.brokers is not None)
    given, typed = cluster.given, read_server_properties(named("--broker-property", options.broker_property))
    for name in typed.items:
        if name not in typed.modelled and name not in typed.not_modelled:
            raise PropertyError(f"--broker-property {name}: each node has its own value; give the nodes' files")
    given.modelled |= typed.modelled
    given.items |= typed.items
    given.not_modelled[:] = [name for name in given.not_modelled if name not in typed.items] + typed.not_modelled
    if "log.dirs" in typed.items and LOG_DIRECTORIES not in typed.items:
        directories = str(len(typed.items["log.dirs"].value.split(",")))
        given.modelled[LOG_DIRECTORIES] = directories
        given.items[LOG_DIRECTORIES] = Property(LOG_DIRECTORIES, directories, "--broker-property")
    return cluster


def _read_ensemble(path: Path | None, description: Description | None, mode: Mode) -> GivenZooKeeper:
    if description is None:
        return GivenZooKeeper()
    if path is not None:
        from fencepost.harness.options.cluster_files.reading.forms import Form

        description.zookeeper_properties = properties_of(path, Form.ZOOKEEPER)
        description.zookeeper_files.append(description.zookeeper_properties)
        return read_zookeeper_properties(description.zookeeper_properties, str(path))
    given = description.zookeeper_properties
    return read_zookeeper_properties(given, given[0].origin) if given and mode == "zk" else GivenZooKeeper()


def consumer_options(options: ClusterOptions) -> tuple[list[Property], list[Property]]:
    """Return the `--consumer-property` options of the consumer before 0.9, and those of the current one.

    All options go to the old consumer if any of them is a setting that only the old consumer has.
    """
    given = named("--consumer-property", options.consumer_property)
    current, old = known_names("consumer"), sorted({*known_names(OLD_CONSUMER), *old_consumer_fields()})
    # A misspelt name counts as the known name that is nearest to it.
    names = [nearest(item.name, [*sorted(current), *old])[:1] for item in given if item.name not in current]
    return (given, []) if any(near and near[0] not in current for near in names) else ([], given)


def _read_client(options: ClusterOptions, scope: str, given: list[Property], mode: Mode) -> GivenProperties:
    """Return a client's file with the properties of the command line, which must be known and replace the file's."""
    path = options.producer_properties if scope == "producer" else options.consumer_properties
    release = RELEASE_OF_MODE[mode]
    of_file = GivenProperties()
    if path is not None:
        from fencepost.harness.options.cluster_files.reading.clients import read_client

        of_file = read_client(path, scope, release, options.client_library, options.spring_profile)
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


def named(option: str, texts: Iterable[str]) -> list[Property]:
    """Parse the name=value arguments of a repeated option, such as --topic-config. Raises InputError."""
    properties = []
    for text in texts:
        name, equals, value = text.partition("=")
        if not equals or not name.strip():
            raise InputError(f"{option} {text}: must be name=value, such as {_EXAMPLES[option]}")
        properties.append(Property(name.strip(), value.strip(), option))
    return properties
