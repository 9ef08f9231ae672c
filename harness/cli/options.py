"""The options that `run`, `campaign` and `advise` share, and the spec that is built from them."""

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
#: The options that take cluster files. Each accepts every file format.
CLUSTER_FILES = ("cluster_file", "server_properties", "env_file")
_CLIENTS = 6


def path_type() -> Any:
    """Return a path type that does not check existence. The code that opens the file reports that."""
    return click.Path(path_type=Path)


workload_option = click.option(
    "--workload",
    "workload_kind",
    type=Choice(["plain", "transactions"]),
    help="What the clients do. `transactions` adds transactions and an exactly-once pipeline.  [default: "
    "transactions with a transactional.id and in a fifth of the generated KRaft clusters, otherwise plain]",
)

_SPEC_OPTIONS = (
    click.option(
        "--mode",
        type=Choice(["kraft", "zk", "migration"]),
        help="Where the metadata is stored: a KRaft quorum, ZooKeeper, or a migration from ZooKeeper to "
        "KRaft.  [default: the schedule's, or kraft]",
    ),
    click.option("--controllers", type=IntRange(1, 3), help="Number of controllers, 1 to 7.  [default: 3]"),
    click.option(
        "--zookeepers",
        type=IntRange(1, 3),
        help="Number of ZooKeeper servers, 1 to 7, with --mode zk or migration.  [default: 3]",
    ),
    click.option(
        "--brokers",
        type=IntRange(1, 3),
        help="Number of brokers.  [default: 3 to 6, chosen by the seed; 3 with a schedule or any option that "
        "describes the cluster]",
    ),
    click.option("--clients", type=IntRange(1, 6), default=_CLIENTS, show_default=True, help="Number of clients."),
    click.option("--combined", is_flag=True, help="Make each controller a broker too."),
    click.option(
        "--duration",
        type=TIME,
        help="Virtual time during which faults are injected. A recovery period follows.  [default: 15s; 30s "
        "with a schedule, for a migration, and with Kafka's own timeouts]",
    ),
    click.option(
        "--profile",
        type=Choice(PROFILES),
        help="campaign: timeouts are a tenth of Kafka's. kafka-defaults: Kafka's own timeouts.  [default: "
        "campaign; with cluster files, Kafka's defaults with all times divided by 10]",
    ),
    click.option(
        "--bug",
        "bugs",
        type=Name("id", completion.bug_ids, "KAFKA-1211"),
        multiple=True,
        help="Switch on a known bug (see `fencepost bugs`).",
    ),
    click.option(
        "--faults",
        type=Name("kinds", completion.fault_kinds, "kill,pause", many=True),
        default="all",
        show_default=True,
        metavar="all|general|core|beyond|KIND,...",
        help="The kinds of fault to generate (see `fencepost faults`). `general` leaves out the hand-written "
        "sequences. `beyond` generates faults that no cluster survives, and checks the rules that must "
        "still hold.",
    ),
    workload_option,
    click.option(
        "--transaction-version",
        type=Choice(["1", "2"]),
        help="The brokers' transaction protocol. It implies --workload transactions.  [default: 2; 1 with "
        "ZooKeeper and with files of Kafka 3]",
    ),
    click.option(
        "--schedule",
        type=FileOrName(completion.schedules),
        metavar="FILE|EXAMPLE",
        help="A JSON file with the faults, the name of an example (see `fencepost faults examples`), or the "
        "spec.json of a stored run, which repeats that run.",
    ),
    click.option(
        "--cluster-file",
        type=path_type(),
        multiple=True,
        help="A file or folder that describes your cluster: server.properties, a container's environment, "
        "Docker Compose, StatefulSets, Strimzi, Confluent for Kubernetes, Bitnami's or Confluent's Helm "
        "values, Terraform for Amazon MSK, or the output of kafka-topics or kafka-configs --describe. The "
        "format is detected from the content. Repeat the option to combine files.",
    ),
    click.option(
        "--server-properties",
        type=path_type(),
        multiple=True,
        help="A server.properties file, or a folder of them. Repeat the option for each node. It also "
        "accepts the other formats of --cluster-file.",
    ),
    click.option(
        "--env-file",
        type=path_type(),
        multiple=True,
        help="The environment of a Kafka container (KAFKA_..., or KAFKA_CFG_...), as NAME=value lines. It "
        "also accepts the other formats of --cluster-file.",
    ),
    click.option("--zookeeper-properties", type=path_type(), help="A zookeeper.properties (zoo.cfg) file."),
    click.option(
        "--producer-properties",
        type=path_type(),
        help="Producer properties (Java or librdkafka), or Spring's application.properties or .yml.",
    ),
    click.option("--consumer-properties", type=path_type(), help="Consumer properties, in the same formats."),
    click.option(
        "--client-library",
        type=Choice(["java", "librdkafka"]),
        help="The library whose property names and defaults the client files use.  [default: librdkafka if a "
        "file has a property that only librdkafka knows, otherwise java]",
    ),
    click.option(
        "--spring-profile",
        multiple=True,
        metavar="NAME",
        help="An active Spring profile.  [default: spring.profiles.active]",
    ),
    click.option(
        "--topic-config",
        type=Name("name=value", completion.topic_properties, "min.insync.replicas=2"),
        multiple=True,
        help="Set a property of all topics.",
    ),
    click.option(
        "--producer-property",
        multiple=True,
        metavar="NAME=VALUE",
        help="Set a producer property, such as transactional.id=app.",
    ),
    click.option(
        "--consumer-property",
        multiple=True,
        metavar="NAME=VALUE",
        help="Set a consumer property, such as group.protocol=consumer; or, with --mode zk, one from before "
        "Kafka 0.9 (offsets.storage=zookeeper).",
    ),
    click.option(
        "--strict",
        "--no-excuses",
        "no_excuses",
        is_flag=True,
        help="Report every loss as a violation, even one that is expected with this configuration. The "
        "records that generated workloads send with acks=0 or 1 count only if you set acks.",
    ),
    click.option("--store", type=path_type(), default="store", show_default=True, help="Directory for stored runs."),
    click.option("--verbose", is_flag=True, help="Also print coverage gaps, each expected loss, and the digest."),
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
        "--bootstrap-server",
        metavar="HOST:PORT,...",
        help="Read brokers, racks, the quorum, settings and topics from this running cluster. Only read requests are "
        "sent.",
    )
    security = click.option(
        "--command-config",
        type=path_type(),
        help="With --bootstrap-server: a file of TLS and SASL properties, as for Kafka's own tools.",
    )
    return address(security(command))


class RunOptions(NamedTuple):
    """The spec that the options describe, and what else the user's files say.

    not_modelled: the given properties that have no effect.
    may_decide: those of them that could change the verdict if they were modelled -> their effect in Kafka.
    plugins: those of them that Kafka itself does not know.
    topics: the user's topics, without Kafka's internal ones.
    weak_partitions: the partitions that are less safe than their topic's settings suggest.
    release: the user's Kafka release, such as "3.7" or "3.7.1", if the input shows it.
    auto_offset_reset: the consumers' setting, if their file is given. notes: what was assumed or left out.
    preconditions: the preconditions of a migration that the brokers do not meet.
    is_ephemeral: some nodes have no persistent volume. configuration: all that was read, for `advise`.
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
    configuration: "Configuration | None" = None


def build_spec(
    seed: int,
    options: dict[str, Any],
    has_seed: bool = True,
    each_topic: bool = False,
    lists_preconditions: bool = False,
    prints_notes: bool = True,
) -> RunOptions:
    """Build the spec from the options.

    has_seed: False if the seed is only a default; the seed of a stored run then takes precedence.
    each_topic: the caller simulates each of `RunOptions.topics`; otherwise the spec gets the weakest topic's settings.
    lists_preconditions: the caller prints unmet preconditions; otherwise one that blocks the migration is an error.
    prints_notes: False if the caller shows `RunOptions.notes` itself.
    Raises InputError for invalid or contradictory options.
    """
    from fencepost.harness.cli.configuration_files import describe_cluster, read_configuration
    from fencepost.harness.cli.option_effects import bug_notes, check_effects
    from fencepost.harness.schedules.example_schedules import schedule_file
    from fencepost.harness.schedules.schedule_file import asked, is_spec, mode_for, read_schedule
    from fencepost.harness.schedules.stored_schedule import another_run
    from fencepost.harness.simulation.spec import MIN_DURATION_US, RunSpec, check_faults, check_shape, check_spec
    from fencepost.histories.store import read_json
    from fencepost.model.bugs.catalogue import composer_with

    schedule, source = None, "options"
    if options["schedule"] is not None:
        path = schedule_file(options["schedule"])
        schedule, source = read_json(path), str(path)
    description = describe_cluster(options)
    options = {**options, "mode": mode_for(schedule, _mode(options, description.nodes), source)}
    metadata_mode = "zk" if options["mode"] == "migration" else options["mode"]
    configuration = read_configuration(options, description, metadata_mode)
    cluster, producers = configuration.cluster, configuration.producers
    shape = _with_racks(_shape(options, configuration), configuration, description)
    check_shape(shape, "options")
    _check_selection(options)
    if options["duration"] is not None and options["duration"] < MIN_DURATION_US:
        raise InputError("--duration: must be at least 1s; a cluster needs that long to start")
    faults = None
    if options["schedule"] is not None:
        faults = read_schedule(schedule, source)
        check_faults(faults, source)
        faults = faults if is_spec(schedule) else asked(faults)
    spec = RunSpec(
        seed=seed,
        mode=options["mode"],
        profile=_profile(options),
        shape=shape,
        duration_us=options["duration"] or 0,
        properties=cluster.given.modelled,
        topic_config=configuration.topics.modelled,
        consumer_config=configuration.old_consumers.modelled,
        bugs=tuple(dict.fromkeys(options["bugs"])),
        excuses=not options["no_excuses"],
        faults=faults,
        zookeeper_properties=configuration.ensemble.modelled,
        draw_from=options["faults"],
        producer_properties=producers.modelled,
        consumer_properties=configuration.consumers.modelled,
        sources={name: given.origins[name] for given in (producers, cluster.given) for name in given.modelled},
        draws_cluster=faults is None and not _describes_cluster(options),
        workload_kind=options.get("workload_kind") or "",
    )
    spec, differences = _with_stored(spec, schedule, source, options, has_seed)
    if is_spec(schedule) and options.get("transaction_version") not in (None, _transaction_version(spec)):
        differences.append(another_run(source, "--transaction-version"))
    spec = _with_transaction_version(spec, options.get("transaction_version"), description.release)
    answer = _run_options(spec, configuration, description, options)
    if spec.mode == "migration":
        answer = _with_preconditions(answer, cluster.preconditions, lists_preconditions)
    with_weakest = _with_weakest_topic(answer)
    check_spec(with_weakest.spec, "--topic-config", source, not is_spec(schedule))
    composer_with(spec.bugs, spec.mode)
    differences += check_effects(spec, options, source) + bug_notes(spec)
    answer = answer if each_topic else with_weakest
    answer = answer._replace(notes=(*answer.notes, *differences))
    for remark in answer.notes if prints_notes else ():
        say(f"fencepost: {remark}", err=True)
    return answer


def _transaction_version(spec: "RunSpec") -> str:
    from fencepost.harness.simulation.spec import config_of

    return str(config_of(spec).kafka.transaction_version)


def _with_transaction_version(spec: "RunSpec", chosen: str | None, release: str | None) -> "RunSpec":
    """Return the spec with the protocol of --transaction-version, or else with that of a release before 4.0."""
    from fencepost.model.configuration.known import TRANSACTION_VERSION

    if chosen is not None:
        return replace(
            spec,
            properties={**spec.properties, TRANSACTION_VERSION: chosen},
            workload_kind=spec.workload_kind or "transactions",
        )
    is_old = spec.mode == "kraft" and (release or "").startswith(("2.", "3."))
    return replace(spec, properties={TRANSACTION_VERSION: "1", **spec.properties}) if is_old else spec


def _run_options(
    spec: "RunSpec", configuration: "Configuration", description: "Description", options: dict[str, Any]
) -> RunOptions:
    """Combine the spec with the rest of the information from the files or the running cluster."""
    from fencepost.harness.cluster_files.fitted import real_racks
    from fencepost.harness.cluster_files.placement import weak_partitions
    from fencepost.harness.cluster_files.topics import INTERNAL_TOPICS, MIN_ISR
    from fencepost.model.configuration.key_settings import unmodelled_risks

    brokers, consumers = configuration.cluster.given, configuration.consumers
    given = {"broker": brokers, "producer": configuration.producers, "consumer": consumers}
    deciding = {
        name: does
        for scope, properties in given.items()
        for name, does in unmodelled_risks(properties.items.values(), spec.mode, scope).items()
        if name in properties.without_effect
    }
    reset = consumers.items["auto.offset.reset"].value.lower() if "auto.offset.reset" in consumers.items else "latest"
    return RunOptions(
        spec,
        configuration.without_effect,
        deciding,
        brokers.plugins,
        tuple(topic for topic in description.topics if topic.name not in INTERNAL_TOPICS),
        weak_partitions(description.topics, real_racks(description), int(spec.properties.get(MIN_ISR, "1"))),
        description.release,
        None if options["consumer_properties"] is None else reset,
        tuple(dict.fromkeys([*description.notes, *configuration.remarks])),
        is_ephemeral=description.is_ephemeral,
        configuration=configuration,
    )


def _with_preconditions(asked: RunOptions, preconditions: "tuple[Precondition, ...]", are_listed: bool) -> RunOptions:
    """Add the unmet preconditions. Raises InputError for one that blocks the migration, unless `are_listed`."""
    from fencepost.model.configuration.properties_file import PropertyError

    if are_listed:
        return asked._replace(preconditions=preconditions)
    if any(each.blocks for each in preconditions):
        raise PropertyError(*(each.line for each in preconditions if each.blocks))
    return asked._replace(preconditions=preconditions, notes=(*asked.notes, *(each.line for each in preconditions)))


def _with_weakest_topic(asked: RunOptions) -> RunOptions:
    """Apply the settings of the weakest topic, because all topics of a run share their settings."""
    from fencepost.harness.cluster_files.topics import weakest, with_topic

    if not asked.topics:
        return asked
    topic = weakest(asked.spec, asked.topics)
    which = (
        f"the weakest of {len(asked.topics)} topics; `fencepost advise` assesses each"
        if (len(asked.topics) > 1)
        else "the only topic that is described"
    )
    note = f"{topic.origin}: the run's topics have the replicas and settings of {topic.name}, {which}"
    return asked._replace(spec=with_topic(asked.spec, topic), notes=(*asked.notes, note))


def _with_stored(
    spec: "RunSpec", schedule: Any, source: str, options: dict[str, Any], has_seed: bool
) -> "tuple[RunSpec, list[str]]":
    """If the schedule comes from a stored run, restore the rest of that run. Also return a line for each difference.

    The workload of a hand-written schedule fits only the default cluster, and `--seed` asks for a generated one.
    """
    from fencepost.harness.schedules.schedule_file import check_field_names, is_spec, own_fields, with_own_workload
    from fencepost.harness.schedules.stored_schedule import is_generated, with_generated_faults, with_stored_run

    has_cluster = _describes_cluster(options)
    if is_spec(schedule):
        return with_stored_run(
            spec,
            schedule,
            source,
            has_seed=has_seed,
            has_duration=options["duration"] is not None,
            has_cluster=has_cluster or options["clients"] != _CLIENTS,
        )
    if spec.faults and is_generated(spec.faults):
        generating = replace(spec, faults=None, duration_us=options["duration"] or 0, draws_cluster=not has_cluster)
        generating = _with_transaction_version(generating, options.get("transaction_version"), None)
        return with_generated_faults(generating, spec.faults, source)
    check_field_names(schedule, source)
    if has_seed or has_cluster or spec.workload_kind or options["clients"] != _CLIENTS or options["duration"]:
        is_example = source != str(options["schedule"])
        unused = " and ".join(() if is_example else own_fields(schedule))
        remark = f"{source}: the run does not use the file's {unused}, because the seed, cluster or duration is set"
        if spec.workload_kind:
            remark = f"{source}: the run does not use the file's {unused}, because --workload is set"
        return spec, [remark] if unused else []
    return with_own_workload(spec, schedule, source), []


def _describes_cluster(options: dict[str, Any]) -> bool:
    """Return whether any option describes the cluster. If so, the seed does not generate one."""
    from fencepost.harness.cli.configuration_files import consumer_options

    return bool(consumer_options(options)[0]) or any(
        options.get(name)
        for name in (
            "controllers",
            "zookeepers",
            "brokers",
            "combined",
            "profile",
            *CLUSTER_FILES,
            "bootstrap_server",
            "zookeeper_properties",
            "producer_properties",
            "producer_property",
            "consumer_properties",
            "topic_config",
        )
    )


def _mode(options: dict[str, Any], nodes: list[Any]) -> str | None:
    """Return the mode from --mode, or else from the files. Raises InputError if they contradict each other."""
    from fencepost.harness.cli.configuration_files import mode_of_nodes

    asked, files = options["mode"], mode_of_nodes(nodes)
    if (asked, files) == ("migration", "zk"):
        return "migration"
    if (asked, files) == ("migration", "kraft"):
        raise InputError(
            f"{nodes[0][0]}: process.roles is for KRaft, so there is nothing to migrate; give the file "
            "that a broker on ZooKeeper reads, or leave the migration out"
        )
    if None not in (asked, files) and asked != files:
        why = "process.roles is for KRaft" if files == "kraft" else "zookeeper.connect is for brokers on ZooKeeper"
        raise InputError(f"{nodes[0][0]}: {why}; leave --mode {asked} out, or use --mode {files}")
    return asked or files or ("zk" if options["zookeeper_properties"] is not None else None)


def _profile(options: dict[str, Any]) -> str:
    """Choose the profile. A cluster from files keeps its own settings, unless --profile campaign is given."""
    from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED

    if not any(options.get(name) for name in (*CLUSTER_FILES, "bootstrap_server", "zookeeper_properties")):
        return options["profile"] or "campaign"
    return {None: SHORTENED, "kafka-defaults": AS_CONFIGURED}.get(options["profile"], "campaign")


def _check_selection(options: dict[str, Any]) -> None:
    """Raise InputError if --faults names an unknown kind or is combined with --schedule."""
    from fencepost.nemesis.core.fields import FaultError
    from fencepost.nemesis.generators.selection import ALL, selected_kinds

    try:
        selected_kinds(options["faults"], options["mode"])
    except FaultError as error:
        raise InputError(f"--faults: {error}") from None
    if options["faults"] != ALL and options["schedule"] is not None:
        raise InputError("--faults: cannot be used with --schedule, which lists all faults; use one of them")


def _shape(options: dict[str, Any], configuration: "Configuration") -> Any:
    """Return the node counts from the options, or else from the files. Raises InputError if they disagree."""
    from fencepost.model.configuration.shape import Shape

    files, source, ensemble = configuration.cluster, configuration.source, configuration.ensemble
    if None not in (options["brokers"], files.brokers) and options["brokers"] != files.brokers:
        raise InputError(
            f"--brokers {options['brokers']}: the files describe {files.brokers} brokers; leave --brokers out"
        )
    if options["mode"] in ("zk", "migration"):
        for name in ("controllers", "combined") if options["mode"] == "zk" else ("combined",):
            if options[name]:
                raise InputError(f"--{name}: use it with --mode kraft; with ZooKeeper the brokers are the controllers")
        if None not in (options["zookeepers"], ensemble.servers) and options["zookeepers"] != ensemble.servers:
            raise InputError(
                f"{ensemble.source}: it names {ensemble.servers} voting servers, but --zookeepers is "
                f"{options['zookeepers']}; leave --zookeepers out"
            )
        return Shape(
            options["controllers"] or 3,
            _first_given(options["brokers"], files.brokers, max(3, files.replicas)),
            options["clients"],
            own_broker_ids=files.broker_ids,
            zookeepers=_first_given(options["zookeepers"], ensemble.servers, files.zookeepers, 3),
        )
    for name in ("zookeepers", "zookeeper_properties"):
        if options[name] is not None:
            raise InputError(f"--{name.replace('_', '-')}: use it with --mode zk")
    combined = options["combined"] or bool(files.combined)
    if options["combined"] and files.combined is False:
        raise InputError(f"{source}: process.roles has one role; --combined needs broker,controller")
    if None not in (options["controllers"], files.controllers) and options["controllers"] != files.controllers:
        raise InputError(
            f"{source}: the quorum has {files.controllers}, but --controllers is "
            f"{options['controllers']}; leave --controllers out"
        )
    controllers = _first_given(options["controllers"], files.controllers, 3)
    brokers = _first_given(options["brokers"], files.brokers, max(controllers if combined else 3, files.replicas))
    return Shape(
        controllers,
        brokers,
        options["clients"],
        combined,
        own_broker_ids=files.broker_ids,
        own_controller_ids=files.controller_ids,
    )


def _with_racks(shape: Any, configuration: "Configuration", description: "Description") -> Any:
    """Add the nodes' racks. If the zones were assumed, the ZooKeeper servers are spread over them too."""
    files = configuration.cluster
    zones = sorted({rack for rack in files.racks if rack}) if description.has_assumed_racks and files.zookeepers else []
    return replace(
        shape,
        racks=files.racks,
        controller_racks=files.controller_racks,
        zookeeper_racks=tuple(zones[index % len(zones)] for index in range(shape.zookeepers)) if zones else (),
    )


def _first_given(*values: int | None) -> int:
    return next(value for value in values if value is not None)
