"""The options that `run` and `campaign` share, and how they become a spec."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli.values import TIME, Choice, FileOrName, IntRange, Name
from fencepost.harness.text.plain import say
from fencepost.histories.errors import InputError

if TYPE_CHECKING:
    from fencepost.harness.cli.configuration_files import Configuration
    from fencepost.harness.cluster_files.description import Description
    from fencepost.harness.cluster_files.placement import WeakPartitions
    from fencepost.harness.cluster_files.topics import Topic
    from fencepost.harness.simulation.spec import RunSpec
    from fencepost.model.configuration.migration import Precondition

PROFILES = ("campaign", "kafka-defaults")
#: The options that take the files of a cluster. Each takes every form.
CLUSTER_FILES = ("cluster_file", "server_properties", "env_file")
_CLIENTS = 6


def path_type() -> Any:
    """A path; whether it is there is said by whoever opens it."""
    return click.Path(path_type=Path)


_SPEC_OPTIONS = (
    click.option("--mode", type=Choice(["kraft", "zk", "migration"]),
                 help="What keeps the metadata: a quorum of controllers, ZooKeeper, or first one, then the other.  "
                 "[default: the schedule's, or kraft]"),
    click.option("--controllers", type=IntRange(1, 3), help="How many controllers, 1 to 7.  [default: 3]"),
    click.option("--zookeepers", type=IntRange(1, 3),
                 help="How many ZooKeeper servers, 1 to 7, with --mode zk or migration.  [default: 3]"),
    click.option("--brokers", type=IntRange(1, 3),
                 help="How many brokers.  [default: 3 to 6, by the seed; 3 with a schedule or any option about the "
                 "cluster]"),
    click.option("--clients", type=IntRange(1, 6), default=_CLIENTS, show_default=True, help="How many clients."),
    click.option("--combined", is_flag=True, help="Each controller is a broker too."),
    click.option("--duration", type=TIME,
                 help="Virtual time in which faults strike; the quiet phase comes on top.  [default: 15s; 30s with a "
                 "schedule, for a migration, and with Kafka's own time-outs]"),
    click.option("--profile", type=Choice(PROFILES),
                 help="Time-outs a tenth of Kafka's, or Kafka's own.  [default: campaign; with nodes' files Kafka's "
                 "defaults with all times a tenth]"),
    click.option("--bug", "bugs", type=Name("id", completion.bug_ids, "KAFKA-1211"), multiple=True,
                 help="Switch a known bug on (see `fencepost bugs`)."),
    click.option("--faults", type=Name("kinds", completion.fault_kinds, "kill,pause", many=True), default="all",
                 show_default=True, metavar="all|core|beyond|KIND,...",
                 help="The kinds of fault that schedules are drawn from (see `fencepost faults`). `beyond`: what no "
                 "cluster survives; what must hold even so is judged."),
    click.option("--schedule", type=FileOrName(completion.schedules), metavar="FILE|EXAMPLE",
                 help="A JSON file with the faults, an example by its name (see `fencepost faults examples`), or the "
                 "spec.json of a stored run, which repeats that run."),
    click.option("--cluster-file", type=path_type(), multiple=True,
                 help="A file or folder that describes your cluster: server.properties, a container's environment, "
                 "Docker Compose, Strimzi, Bitnami's Helm values, or the output of kafka-topics or kafka-configs "
                 "--describe. The form is recognized by the content. Repeat it to combine files."),
    click.option("--server-properties", type=path_type(), multiple=True,
                 help="A server.properties file, as Kafka reads it; again for each other node, or a folder of them. "
                 "It also takes the other forms of --cluster-file."),
    click.option("--env-file", type=path_type(), multiple=True,
                 help="The environment of a Kafka container (KAFKA_..., or KAFKA_CFG_...), as NAME=value lines. It "
                 "also takes the other forms of --cluster-file."),
    click.option("--zookeeper-properties", type=path_type(),
                 help="A zookeeper.properties (zoo.cfg) file, as ZooKeeper reads it."),
    click.option("--producer-properties", type=path_type(),
                 help="The properties of producers (Java or librdkafka), or Spring's application.properties or .yml."),
    click.option("--consumer-properties", type=path_type(), help="The same for consumers."),
    click.option("--client-library", type=Choice(["java", "librdkafka"]),
                 help="Whose names and defaults the clients' files have.  [default: librdkafka if a file has a name "
                 "that only it knows, else java]"),
    click.option("--spring-profile", multiple=True, metavar="NAME",
                 help="An active profile of Spring's configuration.  [default: spring.profiles.active]"),
    click.option("--topic-config", type=Name("name=value", completion.topic_properties, "min.insync.replicas=2"),
                 multiple=True, help="A property of the topics."),
    click.option("--consumer-property", multiple=True, metavar="NAME=VALUE",
                 help="A property of consumers before Kafka 0.9, with --mode zk (offsets.storage=zookeeper)."),
    click.option("--no-excuses", is_flag=True, help="Losses that Kafka as configured can have are violations."),
    click.option("--store", type=path_type(), default="store", show_default=True, help="Where runs are kept."),
    click.option("--verbose", is_flag=True, help="Tell more: what never happened, each excused loss, the digest."),
    click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text."),
)


def spec_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the shared options to a command."""
    for option in reversed(_SPEC_OPTIONS):
        command = option(command)
    return command


def live_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options with which `build_spec` reads a running cluster instead of files."""
    address = click.option(
        "--bootstrap-server", metavar="HOST:PORT,...",
        help="Read brokers, racks, the quorum, settings and topics from this running cluster. It only gets read "
        "requests.")
    security = click.option(
        "--command-config", type=path_type(),
        help="With --bootstrap-server: the properties for TLS and SASL, as Kafka's own tools take them.")
    return address(security(command))


class RunOptions(NamedTuple):
    """What the options ask for.

    not_modelled: the properties given that have no effect. may_decide: those of them that might change the verdict if
    they were modelled -> what they do. plugins: those of them that Kafka itself does not know.
    topics: the user's topics, without Kafka's internal ones. weak_partitions: those worse off than their topic's
    settings suggest. release: the user's Kafka release, such as "3.7" or "3.7.1", if the input shows it.
    auto_offset_reset: of the user's consumers, if their file is given. notes: what was assumed or left out.
    preconditions: what the brokers do not meet for a migration. is_ephemeral: some nodes have no persistent volume.
    """

    spec: "RunSpec"
    not_modelled: list[str]
    may_decide: dict[str, str]
    plugins: list[str]
    topics: "tuple[Topic, ...]" = ()
    weak_partitions: "tuple[WeakPartitions, ...]" = ()
    release: str | None = None
    auto_offset_reset: str | None = None
    notes: tuple[str, ...] = ()
    preconditions: "tuple[Precondition, ...]" = ()
    is_ephemeral: bool = False


def build_spec(
    seed: int, options: dict[str, Any], has_seed: bool = True, each_topic: bool = False,
    lists_preconditions: bool = False,
) -> RunOptions:
    """The spec that the options ask for, and what of them has no effect.

    has_seed: False if the seed is only a default, so that the seed of a stored run comes first.
    each_topic: the caller simulates each of `RunOptions.topics` itself; otherwise the spec has the weakest
    one's settings.
    lists_preconditions: the caller lists them itself; otherwise a migration that Kafka refuses is refused.
    Raises InputError, in one line, for anything that cannot be.
    """
    from fencepost.harness.cli.configuration_files import describe_cluster, read_configuration
    from fencepost.harness.schedules.example_schedules import schedule_file
    from fencepost.harness.schedules.schedule_file import asked, is_spec, mode_for, read_schedule
    from fencepost.harness.simulation.spec import RunSpec, check_faults, check_shape, check_spec
    from fencepost.histories.store import read_json
    from fencepost.model.bugs.catalogue import composer_with

    schedule, source = None, "options"
    if options["schedule"] is not None:
        path = schedule_file(options["schedule"])
        schedule, source = read_json(path), str(path)
    description = describe_cluster(options)
    options = {**options, "mode": mode_for(schedule, _mode(options, description.nodes), source)}
    keeper = "zk" if options["mode"] == "migration" else options["mode"]
    configuration = read_configuration(options, description, keeper)
    cluster, producers = configuration.cluster, configuration.producers
    shape = _with_racks(_shape(options, configuration), configuration, description)
    check_shape(shape, "options")
    _check_selection(options)
    if options["duration"] is not None and options["duration"] < 1_000_000:
        raise InputError("--duration: must be at least 1s; a cluster needs that long to start")
    faults = None
    if options["schedule"] is not None:
        faults = read_schedule(schedule, source)
        check_faults(faults, source)
        faults = faults if is_spec(schedule) else asked(faults)
    spec = RunSpec(
        seed=seed, mode=options["mode"], profile=_profile(options), shape=shape, duration_us=options["duration"] or 0,
        properties=cluster.given.modelled, topic_config=configuration.topics.modelled,
        consumer_config=configuration.old_consumers.modelled,
        bugs=tuple(dict.fromkeys(options["bugs"])),
        excuses=not options["no_excuses"], faults=faults, zookeeper_properties=configuration.ensemble.modelled,
        draw_from=options["faults"], producer_properties=producers.modelled,
        consumer_properties=configuration.consumers.modelled,
        sources={name: given.origins[name] for given in (producers, cluster.given) for name in given.modelled},
        draws_cluster=faults is None and not _describes_cluster(options),
    )
    spec, differences = _with_stored(spec, schedule, source, options, has_seed)
    answer = _answer(spec, configuration, description, options)
    if spec.mode == "migration":
        answer = _with_preconditions(answer, cluster.preconditions, lists_preconditions)
    with_weakest = _with_weakest_topic(answer)
    check_spec(with_weakest.spec, "--topic-config", source, not is_spec(schedule))
    composer_with(spec.bugs, spec.mode)
    answer = answer if each_topic else with_weakest
    for remark in [*answer.notes, *differences]:
        say(f"fencepost: {remark}", err=True)
    return answer


def _answer(
    spec: "RunSpec", configuration: "Configuration", description: "Description", options: dict[str, Any]
) -> RunOptions:
    """The spec with all else that the files and the cluster said."""
    from fencepost.harness.cluster_files.fitted import real_racks
    from fencepost.harness.cluster_files.placement import weak_partitions
    from fencepost.harness.cluster_files.topics import INTERNAL_TOPICS, MIN_ISR
    from fencepost.model.configuration.key_settings import unmodelled_risks

    brokers, consumers = configuration.cluster.given, configuration.consumers
    given = {"broker": brokers, "producer": configuration.producers, "consumer": consumers}
    deciding = {name: does for scope, properties in given.items()
                for name, does in unmodelled_risks(properties.items.values(), spec.mode, scope).items()
                if name in properties.without_effect}
    reset = consumers.items["auto.offset.reset"].value.lower() if "auto.offset.reset" in consumers.items else "latest"
    return RunOptions(
        spec, configuration.without_effect, deciding, brokers.plugins,
        tuple(topic for topic in description.topics if topic.name not in INTERNAL_TOPICS),
        weak_partitions(description.topics, real_racks(description), int(spec.properties.get(MIN_ISR, "1"))),
        description.release, None if options["consumer_properties"] is None else reset,
        tuple(dict.fromkeys([*description.notes, *configuration.remarks])), is_ephemeral=description.is_ephemeral)


def _with_preconditions(asked: RunOptions, preconditions: "tuple[Precondition, ...]", are_listed: bool) -> RunOptions:
    """Raises InputError for a setting that blocks the migration, unless the caller lists it."""
    from fencepost.model.configuration.properties_file import PropertyError

    if are_listed:
        return asked._replace(preconditions=preconditions)
    if any(each.blocks for each in preconditions):
        raise PropertyError(*(each.line for each in preconditions if each.blocks))
    return asked._replace(preconditions=preconditions, notes=(*asked.notes, *(each.line for each in preconditions)))


def _with_weakest_topic(asked: RunOptions) -> RunOptions:
    """A run has one setting for all its topics."""
    from fencepost.harness.cluster_files.topics import weakest, with_topic

    if not asked.topics:
        return asked
    topic = weakest(asked.spec, asked.topics)
    which = f"the weakest of {len(asked.topics)} topics; `fencepost advise` assesses each" if (
        len(asked.topics) > 1) else "the only topic that is described"
    note = f"{topic.origin}: the run's topics have the replicas and settings of {topic.name}, {which}"
    return asked._replace(spec=with_topic(asked.spec, topic), notes=(*asked.notes, note))


def _with_stored(
    spec: "RunSpec", schedule: Any, source: str, options: dict[str, Any], has_seed: bool
) -> "tuple[RunSpec, list[str]]":
    """The spec with the rest of the run that its schedule comes from, and a line for each way in which it differs."""
    from fencepost.harness.schedules.schedule_file import is_spec
    from fencepost.harness.schedules.stored_schedule import is_generated, with_generated_faults, with_stored_run

    has_cluster = _describes_cluster(options)
    if is_spec(schedule):
        return with_stored_run(
            spec, schedule, source, has_seed=has_seed, has_duration=options["duration"] is not None,
            has_cluster=has_cluster or options["clients"] != _CLIENTS)
    if spec.faults and is_generated(spec.faults):
        generating = replace(spec, faults=None, duration_us=options["duration"] or 0, draws_cluster=not has_cluster)
        return with_generated_faults(generating, spec.faults, source)
    return spec, []


def _describes_cluster(options: dict[str, Any]) -> bool:
    """Whether the user says what cluster it is: then the seed generates nothing of it."""
    return any(options.get(name) for name in (
        "controllers", "zookeepers", "brokers", "combined", "profile", *CLUSTER_FILES, "bootstrap_server",
        "zookeeper_properties", "producer_properties", "consumer_properties", "topic_config", "consumer_property"))


def _mode(options: dict[str, Any], nodes: list[Any]) -> str | None:
    """The mode that was asked for, or else the one that the files are for."""
    from fencepost.harness.cli.configuration_files import mode_of_nodes

    asked, said = options["mode"], mode_of_nodes(nodes)
    if (asked, said) == ("migration", "zk"):
        return "migration"
    if (asked, said) == ("migration", "kraft"):
        raise InputError(f"{nodes[0][0]}: process.roles is for KRaft, so there is nothing to migrate; give the file "
                         "that a broker on ZooKeeper reads, or leave the migration out")
    if None not in (asked, said) and asked != said:
        why = "process.roles is for KRaft" if said == "kraft" else "zookeeper.connect is for brokers on ZooKeeper"
        raise InputError(f"{nodes[0][0]}: {why}; leave --mode {asked} out, or use --mode {said}")
    return asked or said or ("zk" if options["zookeeper_properties"] is not None else None)


def _profile(options: dict[str, Any]) -> str:
    """A cluster by the user's own files is that cluster, unless the campaign's values are asked for."""
    from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED

    if not any(options.get(name) for name in (*CLUSTER_FILES, "bootstrap_server", "zookeeper_properties")):
        return options["profile"] or "campaign"
    return {None: SHORTENED, "kafka-defaults": AS_CONFIGURED}.get(options["profile"], "campaign")


def _check_selection(options: dict[str, Any]) -> None:
    """Kinds to draw from must be known, and of use."""
    from fencepost.nemesis.core.fields import FaultError
    from fencepost.nemesis.generators.selection import ALL, selected_kinds

    try:
        selected_kinds(options["faults"], options["mode"])
    except FaultError as error:
        raise InputError(f"--faults: {error}") from None
    if options["faults"] != ALL and options["schedule"] is not None:
        raise InputError("--faults: cannot be used with --schedule, which says all faults; use one of them")


def _shape(options: dict[str, Any], configuration: "Configuration") -> Any:
    """The options' numbers, or else what the files say; they must not contradict each other."""
    from fencepost.model.configuration.shape import Shape

    said, source, ensemble = configuration.cluster, configuration.source, configuration.ensemble
    if None not in (options["brokers"], said.brokers) and options["brokers"] != said.brokers:
        raise InputError(f"--brokers {options['brokers']}: the files are those of {said.brokers} brokers; "
                         "leave --brokers out")
    if options["mode"] in ("zk", "migration"):
        for name in ("controllers", "combined") if options["mode"] == "zk" else ("combined",):
            if options[name]:
                raise InputError(f"--{name}: use it with --mode kraft; with ZooKeeper the brokers are the controllers")
        if None not in (options["zookeepers"], ensemble.servers) and options["zookeepers"] != ensemble.servers:
            raise InputError(f"{ensemble.source}: it names {ensemble.servers} servers that vote, but --zookeepers is "
                             f"{options['zookeepers']}; leave --zookeepers out")
        return Shape(
            options["controllers"] or 3, _first_given(options["brokers"], said.brokers, max(3, said.replicas)),
            options["clients"], own_broker_ids=said.broker_ids,
            zookeepers=_first_given(options["zookeepers"], ensemble.servers, said.zookeepers, 3))
    for name in ("zookeepers", "zookeeper_properties"):
        if options[name] is not None:
            raise InputError(f"--{name.replace('_', '-')}: use it with --mode zk")
    combined = options["combined"] or bool(said.combined)
    if options["combined"] and said.combined is False:
        raise InputError(f"{source}: process.roles has one role; --combined needs broker,controller")
    if None not in (options["controllers"], said.controllers) and options["controllers"] != said.controllers:
        raise InputError(f"{source}: the quorum has {said.controllers}, but --controllers is "
                         f"{options['controllers']}; leave --controllers out")
    controllers = _first_given(options["controllers"], said.controllers, 3)
    brokers = _first_given(options["brokers"], said.brokers, max(controllers if combined else 3, said.replicas))
    return Shape(controllers, brokers, options["clients"], combined, own_broker_ids=said.broker_ids,
                 own_controller_ids=said.controller_ids)


def _with_racks(shape: Any, configuration: "Configuration", description: "Description") -> Any:
    """The shape with the racks of its nodes. Where zones are assumed, ZooKeeper's servers are spread over them, too."""
    said = configuration.cluster
    zones = sorted({rack for rack in said.racks if rack}) if description.has_assumed_racks and said.zookeepers else []
    return replace(
        shape, racks=said.racks, controller_racks=said.controller_racks,
        zookeeper_racks=tuple(zones[index % len(zones)] for index in range(shape.zookeepers)) if zones else ())


def _first_given(*values: int | None) -> int:
    return next(value for value in values if value is not None)
