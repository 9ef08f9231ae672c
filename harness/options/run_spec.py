"""Build the spec of a run on either engine from the options of `run`, `campaign` and `advise`.

A spec is the complete description of a run: cluster, settings, faults and workload. It comes from three sources: the
options, the user's configuration files or running cluster, and a schedule, which may be a stored run. If none of them
describes a cluster, the seed generates one.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from fencepost.harness.options.chosen_engine import (
    chosen_kafka,
    has_failed,
    on_model,
    on_whole_kafka,
)
from fencepost.harness.options.chosen_model import is_written, with_chosen_code, with_model
from fencepost.harness.options.configuration_files import (
    Configuration,
    describe_cluster,
    describes_cluster,
    mode_of,
    read_configuration,
    shape_of,
    simulated_release,
)
from fencepost.harness.options.further_settings import further_settings, refuse_missing_classes
from fencepost.harness.options.given import BESIDE_SCHEDULE, DEFAULT_CLIENTS, NO_BUG, NO_FAULTS, SimulationOptions
from fencepost.harness.options.option_effects import bug_notes, check_effects, shortened_client_times
from fencepost.harness.options.plugin_option import read_schedule_option, with_plugins
from fencepost.harness.options.stored_run import changes_from, with_missing_reads, with_typed_options
from fencepost.harness.options.stored_schedule import with_generated_faults
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.fault_times import long_enough
from fencepost.harness.spec.further_settings import FurtherSettings
from fencepost.harness.spec.generators.own_workload import with_own_operations, with_workload_file
from fencepost.harness.spec.generators.procedure_faults import kinds_around_steps
from fencepost.harness.spec.plugins.faults import with_prefixes
from fencepost.harness.spec.procedures.reading import is_procedure
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.release_defaults import with_release_timeouts
from fencepost.harness.spec.run_spec import TESTED_PROGRAM, RunSpec, config_of
from fencepost.harness.spec.schedules.schedule_file import (
    GivenSchedule,
    Simulation,
    is_spec,
    own_fields,
    own_simulation,
    with_own_workload,
)
from fencepost.harness.spec.validation import check_duration, check_spec
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.modes import Mode
from fencepost.histories.tiered_storage import TIERED_BROKERS, TIERED_TOPIC
from fencepost.histories.workload import Op
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.configuration.checked import AboutOneValue
from fencepost.model.configuration.effective import AS_CONFIGURED, KAFKA_TIMEOUTS, SHORTENED
from fencepost.model.configuration.key_settings import unmodelled_risks
from fencepost.model.configuration.known import DYNAMIC_QUORUM, TRANSACTION_VERSION, version_of
from fencepost.model.configuration.migration import Precondition
from fencepost.model.configuration.properties_file import PropertyError
from fencepost.model.configuration.releases import listed_release
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.selection import ALL, selected_kinds
from fencepost.nemesis.schedule.lines import showing_example

if TYPE_CHECKING:
    from fencepost.harness.options.cluster_files.described.description import Description
    from fencepost.harness.options.cluster_files.described.placement import WeakPartitions
    from fencepost.harness.options.cluster_files.described.topics import DescribedTopic


class RunOptions(NamedTuple):
    """The spec that the options describe, and what else the user's files say.

    not_modelled: the given properties that have no effect.
    may_decide: those of them that could change the verdict if they were modelled -> their effect in Kafka.
    further: the user's settings beside those of the model. The spec has them too, unless the caller accounts for them.
    topics: the user's topics, without Kafka's internal ones.
    weak_partitions: the partitions that are less safe than their topic's settings suggest.
    release: the user's Kafka release, such as "3.7" or "3.7.1", if the input shows it.
    auto_offset_reset: the consumers' setting, if their file is given.
    notes: what was assumed or left out.
    preconditions: the preconditions of a migration that the brokers do not meet.
    is_ephemeral: some nodes have no persistent volume.
    configuration: all that was read, for `advise`.
    has_written_faults: the user has written the schedule.
    search_notes: how the seed was chosen with which whole Kafka follows a simulated failure.
    """

    spec: RunSpec
    not_modelled: list[str]
    may_decide: dict[str, str]
    further: FurtherSettings
    topics: tuple[DescribedTopic, ...] = ()
    weak_partitions: tuple[WeakPartitions, ...] = ()
    release: str | None = None
    auto_offset_reset: str | None = None
    notes: tuple[str, ...] = ()
    preconditions: tuple[Precondition, ...] = ()
    is_ephemeral: bool = False
    configuration: Configuration | None = None
    has_written_faults: bool = False
    search_notes: tuple[str, ...] = ()

    @property
    def warnings(self) -> list[str]:
        """A line for each property that is not modelled but could change the verdict."""
        return [self.warning_of(name) for name in self.may_decide]

    def warning_of(self, name: str) -> str:
        """Return the line of `warnings` for one name of `may_decide`."""
        return f"{name}: {self.may_decide[name]}; this may matter, and is not modelled"

    @property
    def caveats(self) -> list[str]:
        """Lines about all the user's properties that are replaced or left out, those that may matter first."""
        from fencepost.harness.engines.choice import engine_of

        spec = self.spec if self.spec.further else replace(self.spec, further=self.further)
        warnings = [self.warning_of(name) for name in self.may_decide if name not in self.spec.further.may_decide]
        return [*([] if spec.whole_kafka else warnings), *(fate.words() for fate in engine_of(spec).fates(spec))]

    def all_notes(self, cluster: ClusterUnderTest) -> tuple[str, ...]:
        """Return everything that the terminal remarks about the options, for a JUnit report."""
        return (cluster.about, *self.notes, *cluster.surprises, *self.caveats)


def build_spec(
    seed: int,
    options: SimulationOptions,
    has_seed: bool = True,
    each_topic: bool = False,
    lists_preconditions: bool = False,
    prints_notes: bool = True,
    any_release: bool = False,
    is_campaign: bool = False,
    is_single_run: bool = False,
    description: Description | None = None,
) -> RunOptions:
    """Build the spec from the options.

    has_seed: False if the seed is only a default; the seed of a stored run then takes precedence.
    each_topic: the caller simulates each of `RunOptions.topics`; otherwise the spec gets the weakest topic's settings.
    lists_preconditions: the caller prints unmet preconditions; otherwise one that blocks the migration is an error.
    prints_notes: False if the caller shows `RunOptions.notes` itself.
    any_release: the caller takes releases that the model does not have, and applies the release itself.
    is_campaign: each seed adds a fault to a procedure, and chooses how long its nodes take to start.
    is_single_run: a written schedule tests a named release as released, unless an option says otherwise.
    description: the cluster, if the caller has read it.
    Raises InputError for invalid or contradictory options.
    """
    options = replace(options, faults=with_prefixes(options.faults, options.plugins))
    schedule = read_schedule_option(options)
    has_steps = schedule is not None and is_procedure(schedule.data) and not is_spec(schedule.data)
    if options.assume and not has_steps and not options.has_own_workload:
        raise InputError("--assume: use it with a --schedule that has steps")
    chosen = chosen_kafka(options, schedule)
    if options.real_kafka:  # the spec is that of the model until the end, so its code is left out until then
        if schedule is not None and has_steps:
            raise InputError(f"{schedule.source}: whole Kafka cannot follow a procedure; leave out --real-kafka")
        options = replace(options, kafka_version=chosen.modelled, as_released=False)
    typed = options
    if schedule is not None and has_steps:
        from fencepost.harness.options.procedure_spec import with_account, with_procedure, written_cluster

        description = description or describe_cluster(options)
        cluster = written_cluster(schedule, description)
        options = cluster.with_settings(replace(options, faults=ALL) if is_campaign else options)
    elif options.has_own_cluster or options.command_config or options.chart_version:
        description = description or describe_cluster(options)
    mode = mode_of(options, description, schedule)
    # A migration starts from the files of a cluster on ZooKeeper.
    configuration = read_configuration(options, description, "zk" if mode == "migration" else mode)
    options = cluster.with_counts(options, configuration) if has_steps else options
    if any_release:
        options = replace(options, kafka_version=None)
    spec = _spec(seed, mode, options, configuration, schedule)
    spec = replace(spec, keeps_theme=schedule is None and (is_campaign or is_single_run))
    if description is not None:
        _check_static_quorum(spec, description)
    differences: list[str] = []
    if schedule is not None and has_steps:
        spec, account, differences = with_procedure(
            spec, schedule, cluster, typed, configuration.description, is_campaign
        )
        if is_campaign:
            kinds_around_steps(typed.faults)  # only to raise InputError
            spec = replace(spec, draws_step_fault=True, draw_from=typed.faults)
    stored = None
    if schedule is not None and is_spec(schedule.data) and "target" not in schedule.data:
        stored = spec_from_data({**schedule.data, "faults": spec.faults}, schedule.source)
        if stored.has_program:
            raise InputError(f"{schedule.source}: {TESTED_PROGRAM}")
        if not options.real_kafka:
            stored, differences = on_model(stored, schedule)
        spec = with_typed_options(stored, spec, options, configuration, schedule.source)
        spec = replace(spec, seed=seed if has_seed else stored.seed)
        differences += _kept_without_bug(spec, options) if NO_BUG in options.bugs else []
    elif schedule is not None:
        spec, remarks = _with_schedule(spec, schedule, options, has_seed)
        spec = replace(spec, expects_failure=has_failed(schedule))
        differences += remarks
    spec, remarks = with_plugins(spec, options.plugins, is_stored_run=schedule is not None and is_spec(schedule.data))
    differences += remarks
    if schedule is not None:
        is_fixed = options.duration is not None or (not schedule.is_example and "duration" in own_fields(schedule.data))
        spec = long_enough(spec, schedule.written, is_fixed, schedule.source)
        differences += schedule.notes
        check_duration(spec.duration_us, schedule.source)
    spec = _with_transaction_version(spec, options.transaction_version)
    if not any_release:
        release, remarks = simulated_release(options.kafka_version, configuration, spec.mode)
        if options.real_kafka and remarks and chosen.kafka is None:
            raise InputError(
                f"your files have Kafka {configuration.release}, which virtual time lacks; give --kafka-version"
            )
        spec, differences = spec.with_release(release), [*differences, *remarks]
        spec, remarks = (spec, []) if options.real_kafka else with_chosen_code(spec, typed)
        differences += remarks
        spec = with_release_timeouts(spec, version_of(configuration.release))
        is_named = options.kafka_version is not None or listed_release(configuration.release) is not None
        is_implied = is_single_run and is_named and release is not None and is_written(schedule) and not spec.bugs
        spec = with_model(spec, options, stored, is_implied and spec.kafka_code is None and not options.real_kafka)
    answer = _run_options(spec, configuration, options, chosen.has_own_classes)
    if not (each_topic or has_steps or options.has_own_workload):
        earlier = spec.further.for_all_nodes(configuration.cluster.given.items)
        answer = answer._replace(spec=replace(spec, further=earlier | answer.further))
    if spec.mode == "migration":
        answer = _with_preconditions(answer, configuration.cluster.preconditions, lists_preconditions)
    with_weakest = _with_weakest_topic(answer)
    with_weakest = with_weakest._replace(spec=_with_users_topics(with_weakest.spec, schedule))
    with_weakest = with_weakest._replace(spec=with_workload_file(with_weakest.spec))
    source = "options" if schedule is None else schedule.source
    is_stored_run = schedule is not None and is_spec(schedule.data)
    with showing_example(schedule is not None and schedule.has_lines):
        check_spec(with_weakest.spec, "--topic-config", source, hand_written=not is_stored_run)
    composer_with(spec.bugs, spec.mode, spec.flaws or ())  # only to refuse a bug that cannot be switched on
    answer = answer if each_topic else with_weakest
    if has_steps:
        answer = answer._replace(spec=with_account(answer.spec, account, configuration, bool(options.assume)))
    if options.stays_writable:
        from fencepost.harness.options.procedure_spec import with_writable_topics

        answer = answer._replace(spec=with_writable_topics(answer.spec, answer.topics))
    if stored is not None:  # a campaign has seeds of its own
        changes = changes_from(replace(stored, seed=spec.seed) if is_campaign else stored, answer.spec, source)
        has_other_code = (stored.plugins, stored.kafka_code) != (spec.plugins, spec.kafka_code)
        if changes or has_other_code or is_campaign:
            with_reads, remarks = with_missing_reads(answer.spec, source)
            answer, changes = answer._replace(spec=with_reads), changes + remarks
        differences += changes
    if options.real_kafka:
        refuse_missing_classes(configuration, answer.further)
        answer = answer._replace(notes=tuple(note for note in answer.notes if not isinstance(note, AboutOneValue)))
        whole, remarks = on_whole_kafka(answer.spec, chosen, options, schedule, configuration.release)
        answer, differences = answer._replace(spec=whole), differences + remarks
    differences += [] if any_release else shortened_client_times(spec, options)
    notes = (*answer.notes, *differences, *check_effects(spec, options, source), *bug_notes(spec))
    if prints_notes and schedule is not None and has_steps and schedule.is_example:
        remark(f"to edit this procedure, copy {schedule.source}")
    remark(*notes if prints_notes else ())
    is_users = schedule is not None and is_written(schedule) and (not schedule.is_example or bool(options.fault))
    return answer._replace(notes=notes, has_written_faults=is_users and bool(spec.faults))


def _spec(
    seed: int, mode: Mode, options: SimulationOptions, configuration: Configuration, schedule: GivenSchedule | None
) -> RunSpec:
    shape = _with_racks(shape_of(options, mode, configuration, options.clients), configuration)
    check_selection(options.faults, mode, schedule is not None)
    check_duration(options.duration, "--duration")
    if NO_BUG in options.bugs and len(set(options.bugs)) > 1:
        raise InputError(f"--bug {NO_BUG} cannot be combined with another --bug; leave one of them out")
    brokers, producers = configuration.cluster.given, configuration.producers
    if mode != "kraft":
        brokers.set_aside(TIERED_BROKERS)
        configuration.topics.set_aside(TIERED_TOPIC)
    return RunSpec(
        seed=seed,
        mode=mode,
        profile=_profile(options, schedule),
        shape=shape,
        duration_us=options.duration or 0,
        properties=brokers.modelled,
        topic_config=configuration.topics.modelled,
        consumer_config=configuration.old_consumers.modelled,
        bugs=tuple(dict.fromkeys(bug for bug in options.bugs if bug != NO_BUG)),
        excuses=not options.no_excuses,
        faults=schedule.stored if schedule is not None else [] if options.faults == NO_FAULTS else None,
        zookeeper_properties=configuration.ensemble.modelled,
        draw_from=ALL if options.faults == NO_FAULTS else options.faults,
        producer_properties=producers.modelled,
        consumer_properties=configuration.consumers.modelled,
        sources={name: given.origins[name] for given in (producers, brokers) for name in given.modelled},
        draws_cluster=schedule is None and not describes_cluster(options),
        workload_kind=options.workload_kind,
    )


def _check_static_quorum(spec: RunSpec, description: Description) -> None:
    """Raise InputError for a fault that changes the voters, if the user's files fix them."""

    from fencepost.harness.options.cluster_files.described.description import values_of

    kinds = [fault.kind for fault in spec.schedule] or [kind.strip() for kind in spec.draw_from.split(",")]
    changing = [kind for kind in kinds if has_trait(kind, Trait.CHANGES_VOTERS)]
    static = [
        source for source, properties in description.nodes if values_of(properties).get("controller.quorum.voters")
    ]
    if changing and static and spec.mode == "kraft" and DYNAMIC_QUORUM not in spec.properties:
        raise InputError(
            f"{static[0]}: the quorum is static (controller.quorum.voters), so Kafka refuses {changing[0]}; "
            "rehearse new voters with a procedure, such as --schedule grow-static-quorum"
        )


def _with_transaction_version(spec: RunSpec, chosen: str | None) -> RunSpec:
    """Return the spec with the protocol of --transaction-version."""
    if chosen is None:
        return spec
    properties = {**spec.properties, TRANSACTION_VERSION: chosen}
    return replace(spec, properties=properties, workload_kind=spec.workload_kind or "transactions")


def _run_options(
    spec: RunSpec, configuration: Configuration, options: SimulationOptions, has_own_classes: bool
) -> RunOptions:
    """Combine the spec with the rest of the information from the files or the running cluster."""
    brokers, consumers = configuration.cluster.given, configuration.consumers
    given = {"broker": brokers, "producer": configuration.producers, "consumer": consumers}
    deciding = {
        name: does
        for scope, properties in given.items()
        for name, does in unmodelled_risks(properties.items.values(), spec.mode, scope).items()
        if name in properties.without_effect
    }
    reset = consumers.items["auto.offset.reset"].value.lower() if "auto.offset.reset" in consumers.items else "latest"
    answer = RunOptions(
        spec=spec,
        not_modelled=configuration.without_effect,
        may_decide=deciding,
        further=further_settings(configuration, spec, has_own_classes),
        release=configuration.release,
        auto_offset_reset=None if options.consumer_properties is None else reset,
        notes=tuple(dict.fromkeys(configuration.remarks)),
        configuration=configuration,
    )
    return answer if configuration.described is None else _with_description(answer, configuration.described)


def _with_description(answer: RunOptions, description: Description) -> RunOptions:

    from fencepost.harness.options.cluster_files.described.fitted import real_racks
    from fencepost.harness.options.cluster_files.described.placement import weak_partitions
    from fencepost.harness.options.cluster_files.described.topics import MIN_ISR

    min_isr = int(answer.spec.properties.get(MIN_ISR, "1"))
    return answer._replace(
        topics=tuple(topic for topic in description.topics if topic.name not in INTERNAL_TOPICS),
        weak_partitions=weak_partitions(description.topics, real_racks(description), min_isr),
        notes=tuple(dict.fromkeys([*description.notes, *answer.notes])),
        is_ephemeral=description.is_ephemeral,
    )


def _with_preconditions(
    run_options: RunOptions, preconditions: tuple[Precondition, ...], are_listed: bool
) -> RunOptions:
    """Add the unmet preconditions. Raises InputError for one that blocks the migration, unless `are_listed`."""
    if are_listed:
        return run_options._replace(preconditions=preconditions)
    if any(precondition.blocks for precondition in preconditions):
        raise PropertyError(*(precondition.line for precondition in preconditions if precondition.blocks))
    return run_options._replace(
        preconditions=preconditions, notes=(*run_options.notes, *(precondition.line for precondition in preconditions))
    )


def _with_weakest_topic(run_options: RunOptions) -> RunOptions:
    """Apply the settings of the weakest topic, because all topics of a run share their settings."""
    if not run_options.topics:
        return run_options

    from fencepost.harness.options.cluster_files.described.topics import weakest, with_topic

    topic = weakest(run_options.spec, run_options.topics)
    which = (
        f"the weakest of {len(run_options.topics)} topics; `fencepost advise` assesses each"
        if (len(run_options.topics) > 1)
        else "the only topic that is described"
    )
    note = f"{topic.origin}: the run's topics have the replicas and settings of {topic.name}, {which}"
    return run_options._replace(spec=with_topic(run_options.spec, topic), notes=(*run_options.notes, note))


def _with_schedule(
    spec: RunSpec, schedule: GivenSchedule, options: SimulationOptions, has_seed: bool
) -> tuple[RunSpec, list[str]]:
    """Add what the schedule has beside its faults, and return notes on what is not used.

    The user's own workload is always run. That of an example fits only the default cluster, and gives way to a
    generated one if an option asks for another run.
    """
    data, source, version = schedule.data, schedule.source, options.transaction_version
    describes = describes_cluster(options)
    has_cluster = describes or options.clients != DEFAULT_CLIENTS
    has_duration = options.duration is not None
    if is_spec(data):  # of a run on real servers, of which only the faults can be simulated
        return spec, [f"{source}: it is a run in real time, so only its faults are used"]
    if any(fault.is_generated for fault in schedule.faults) and not own_fields(data) and spec.procedure is None:
        # The file has only faults that a seed once generated. Build the rest of the run as for generated faults.
        generating = replace(spec, faults=None, duration_us=options.duration or 0)
        generating = replace(generating, draws_cluster=not describes, keeps_theme=True)
        generating = _with_transaction_version(generating, version).with_release(options.kafka_version)
        return with_generated_faults(
            with_own_operations(generating.with_plugins(options.plugins)), schedule.faults, source
        )
    if spec.workload_kind:
        schedule.refuse_own(("workload",), "--workload generates the operations, and the file has its own")
    if (simulation := own_simulation(data, source)) is not None:
        return _with_simulation(spec, simulation, options, schedule)
    if schedule.is_example and (has_seed or has_cluster or has_duration or spec.workload_kind):
        return spec, []
    return with_own_workload(spec, data, source, options.duration), []


def _kept_without_bug(spec: RunSpec, options: SimulationOptions) -> list[str]:
    """Return a note on each cause of failures that `--bug none` leaves in a stored run."""
    notes = [
        f"--bug {NO_BUG} keeps the change that --plugin {one.file} gives" for one in options.plugins if one.changes
    ]
    if spec.flaws and not options.repaired and not options.as_released:
        notes.append(f"--bug {NO_BUG} keeps the flaws of the run's release; --repaired takes them out")
    return notes


def _with_simulation(
    spec: RunSpec, simulation: Simulation, options: SimulationOptions, schedule: GivenSchedule
) -> tuple[RunSpec, list[str]]:
    """Return the spec on the cluster that its schedule was written for, with a note where the options ask for another.

    A generated workload moves partitions and leaders itself, so it would undo what the first faults prepare.
    """
    has_clients = bool(spec.producer_properties or spec.consumer_properties or spec.consumer_config)
    is_generated = bool(spec.workload_kind) or (has_clients and not _has_users_workload(schedule))
    others = ["workload"] if is_generated else []
    if (simulation.properties or simulation.zookeeper_properties) and (options.has_own_cluster or options.profile):
        others.append("set of timeouts")
    else:
        sources = dict.fromkeys(simulation.properties, "the schedule") | spec.sources
        spec = replace(spec, properties=simulation.properties | spec.properties, sources=sources)
        spec = replace(spec, zookeeper_properties=simulation.zookeeper_properties | spec.zookeeper_properties)
    if simulation.brokers and not options.brokers and not options.has_own_cluster:
        spec = replace(spec, shape=replace(spec.shape, brokers=simulation.brokers))
    run = simulation.run | ({"workload": None} if is_generated else {})
    notes = [f"the schedule was written for another {other}, so its faults may miss their moment" for other in others]
    return with_own_workload(spec, run, schedule.source, options.duration), notes


def _has_users_workload(schedule: GivenSchedule) -> bool:
    return not schedule.is_example and "workload" in own_fields(schedule.data)


def _with_users_topics(spec: RunSpec, schedule: GivenSchedule | None) -> RunSpec:
    """Give the topics of a `simulation` the user's replicas and settings, as a generated workload would."""
    if schedule is None or spec.workload is None or _has_users_workload(schedule):
        return spec
    if own_simulation(schedule.data, schedule.source) is None:
        return spec
    replicas = config_of(spec).kafka.default_replication_factor
    return spec.with_operations(
        [
            operation | Op(replication_factor=replicas, configs={**operation.configs, **spec.topic_config})
            if operation.f == "create-topic"
            else operation
            for operation in spec.operations
        ]
    )


def _profile(options: SimulationOptions, schedule: GivenSchedule | None) -> str:
    """Choose the profile: the set of defaults and the time scale of the simulation.

    A cluster from files keeps its own settings, unless --profile campaign is given. Its times are divided by 10
    (SHORTENED). They stay as they are (AS_CONFIGURED) with one of the other profiles, and with written faults, whose
    times are never scaled.
    """
    if not options.has_own_cluster:
        return options.profile or "campaign"
    if options.profile is None and schedule is not None:
        stored = schedule.data.get("profile") if is_spec(schedule.data) else None
        return AS_CONFIGURED if schedule.written or stored == AS_CONFIGURED else SHORTENED
    if options.profile in (AS_CONFIGURED, SHORTENED):  # a marker of pytest may name these
        return options.profile
    return {None: SHORTENED, KAFKA_TIMEOUTS: AS_CONFIGURED, "kafka-defaults": AS_CONFIGURED}.get(
        options.profile, "campaign"
    )


def check_selection(selection: str, mode: Mode, has_schedule: bool) -> None:
    """Raise InputError if --faults names an unknown kind or is combined with --schedule."""
    try:
        selected_kinds(ALL if selection == NO_FAULTS else selection, mode)
    except FaultError as error:
        raise InputError(f"--faults: {error}") from None
    if selection != ALL and has_schedule:
        raise InputError(f"--faults: {BESIDE_SCHEDULE}")


def _with_racks(shape: Shape, configuration: Configuration) -> Shape:
    """Add the nodes' racks. If the zones were assumed, the ZooKeeper servers are spread over them too."""
    files, description = configuration.cluster, configuration.described
    are_assumed = description is not None and description.has_assumed_racks
    zones = sorted({rack for rack in files.racks if rack}) if are_assumed and files.zookeepers else []
    return replace(
        shape,
        racks=files.racks,
        controller_racks=files.controller_racks,
        zookeeper_racks=tuple(zones[index % len(zones)] for index in range(shape.zookeepers)) if zones else (),
    )
