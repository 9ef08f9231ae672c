"""Builds the spec that the options, the user's files and a schedule describe. No engine has had a say in it yet.

If none of them describes a cluster, the seed generates one.
"""

from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from fencepost.harness.engines.engine import Engine
from fencepost.harness.engines.request import failure_in
from fencepost.harness.options.configuration_files import (
    Configuration,
    describe_cluster,
    describes_cluster,
    mode_of,
    read_configuration,
    shape_of,
)
from fencepost.harness.options.given import BESIDE_SCHEDULE, DEFAULT_CLIENTS, NO_BUG, NO_FAULTS, SimulationOptions
from fencepost.harness.options.plugin_option import with_plugins
from fencepost.harness.options.stored_run import with_typed_options
from fencepost.harness.options.stored_schedule import with_generated_faults
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.fault_times import long_enough
from fencepost.harness.spec.generators.own_workload import with_own_operations
from fencepost.harness.spec.generators.procedure_faults import kinds_around_steps
from fencepost.harness.spec.given_settings import following_settings, left_to_producers
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.renumbered_nodes import renumbered_nodes
from fencepost.harness.spec.run_spec import TESTED_PROGRAM, RunSpec
from fencepost.harness.spec.schedules.schedule_file import (
    GivenSchedule,
    Simulation,
    is_spec,
    own_fields,
    own_simulation,
    with_own_workload,
)
from fencepost.harness.spec.used_settings import OF_OWN_SCHEDULE, OF_SCHEDULE
from fencepost.harness.spec.validation import check_duration
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.modes import Mode
from fencepost.histories.tiered_storage import TIERED_BROKERS, TIERED_TOPIC
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import AS_CONFIGURED, KAFKA_TIMEOUTS, SHORTENED
from fencepost.model.configuration.known import DYNAMIC_QUORUM, TRANSACTION_VERSION
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.selection import ALL, selected_kinds

if TYPE_CHECKING:
    from fencepost.harness.options.cluster_files.described.description import Description
    from fencepost.harness.spec.procedures.account import InputAccount


class GivenSpec(NamedTuple):
    """A spec, and how it was made.

    options: those that apply, with what a procedure's own cluster adds.
    stored: the stored run of the schedule, before the options have changed it.
    account: what of a procedure's input was read.
    """

    spec: RunSpec
    options: SimulationOptions
    configuration: Configuration
    notes: list[str]
    stored: RunSpec | None = None
    account: InputAccount | None = None


def given_cluster(
    seed: int,
    options: SimulationOptions,
    schedule: GivenSchedule | None,
    description: Description | None,
    is_campaign: bool,
) -> GivenSpec:
    """Return the cluster with its settings, the schedule's faults, and its steps if it has any. Raises InputError.

    description: the cluster, if the caller has read it.
    is_campaign: each seed adds a fault to a procedure, and chooses how long its nodes take to start.
    """
    if schedule is None or not schedule.has_steps:
        if options.assume and not options.has_own_workload:
            raise InputError("--assume: use it with a --schedule that has steps")
        if options.has_own_cluster or options.command_config or options.chart_version:
            description = description or describe_cluster(options)
        mode, configuration = _read(options, description, schedule)
        return GivenSpec(_spec(seed, mode, options, configuration, schedule), options, configuration, [])
    from fencepost.harness.options.procedure_spec import with_procedure, written_cluster

    description = description or describe_cluster(options)
    cluster = written_cluster(schedule, description)
    applied = cluster.with_settings(replace(options, faults=ALL) if is_campaign else options)
    mode, configuration = _read(applied, description, schedule)
    applied = cluster.with_counts(applied, configuration)
    spec = _spec(seed, mode, applied, configuration, schedule)
    spec, account, notes = with_procedure(spec, schedule, cluster, options, configuration.description, is_campaign)
    if is_campaign:
        kinds_around_steps(options.faults)  # only to raise InputError
        spec = replace(spec, draws_step_fault=True, draw_from=options.faults)
    return GivenSpec(spec, applied, configuration, notes, account=account)


def _read(
    options: SimulationOptions, description: Description | None, schedule: GivenSchedule | None
) -> tuple[Mode, Configuration]:
    mode = mode_of(options, description, schedule)
    # A migration starts from the files of a cluster on ZooKeeper.
    return mode, read_configuration(options, description, "zk" if mode == "migration" else mode)


def with_schedule(given: GivenSpec, schedule: GivenSchedule | None, engine: Engine, has_seed: bool) -> GivenSpec:
    """Add the plugins, and what the schedule has beside its faults. A stored run becomes the starting point.

    has_seed: False if the seed is only a default; the seed of a stored run then takes precedence.
    Raises InputError.
    """
    spec, options, stored, notes = given.spec, given.options, None, list(given.notes)
    is_stored_run = schedule is not None and is_spec(schedule.data)
    if schedule is not None and is_stored_run and "target" not in schedule.data:
        stored = spec_from_data({**schedule.data, "faults": spec.faults}, schedule.source)
        if stored.has_program:
            raise InputError(f"{schedule.source}: {TESTED_PROGRAM}")
        stored, remarks = engine.adopt(stored, schedule)
        spec = with_typed_options(stored, spec, options, given.configuration, schedule.source)
        spec = replace(spec, seed=given.spec.seed if has_seed else stored.seed)
        notes += [*remarks, *(_kept_without_bug(spec, options) if NO_BUG in options.bugs else ())]
    elif schedule is not None:
        spec, remarks = _with_own_fields(spec, schedule, options, has_seed)
        spec = replace(spec, expects_failure=failure_in(schedule) is not None)
        notes += remarks
    spec, remarks = with_plugins(spec, options.plugins, is_stored_run)
    notes += remarks
    if schedule is not None:
        is_fixed = options.duration is not None or (not schedule.is_example and "duration" in own_fields(schedule.data))
        spec = long_enough(spec, schedule.written, is_fixed, schedule.source)
        notes += schedule.notes
        check_duration(spec.duration_us, schedule.source)
    spec = _with_transaction_version(spec, options.transaction_version)
    return given._replace(spec=spec, stored=stored, notes=notes)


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
    files = configuration.cluster
    renumbered = renumbered_nodes(files.given_broker_ids, files.given_controller_ids, shape)
    faults = schedule.with_run_ids(renumbered).stored if schedule is not None else None
    spec = RunSpec(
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
        faults=[] if options.faults == NO_FAULTS else faults,
        zookeeper_properties=configuration.ensemble.modelled,
        draw_from=ALL if options.faults == NO_FAULTS else options.faults,
        producer_properties=producers.modelled,
        consumer_properties=configuration.consumers.modelled,
        sources={name: given.origins[name] for given in (producers, brokers) for name in given.modelled},
        draws_cluster=schedule is None and not describes_cluster(options),
        workload_kind=options.workload_kind,
        renumbered_nodes=renumbered,
    )
    if configuration.described is not None:
        _check_static_quorum(spec, configuration.described)
    return spec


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


def _with_own_fields(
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
        f"--bug {NO_BUG} keeps the change that --plugin {plugin.file} gives"
        for plugin in options.plugins
        if plugin.changes
    ]
    if spec.flaws and not options.repaired and not options.as_released:
        notes.append(f"--bug {NO_BUG} keeps the flaws of the run's release; --repaired takes them out")
    return notes


def _with_simulation(
    spec: RunSpec, simulation: Simulation, options: SimulationOptions, schedule: GivenSchedule
) -> tuple[RunSpec, list[str]]:
    """Return the spec on the cluster that its schedule was written for, with a note where the options ask for another.

    A generated workload moves partitions and leaders itself, so it would undo what the first faults prepare. So only
    --workload replaces that of the simulation. A scenario gives way to the user's producers and timeouts.
    """
    others = ["workload"] if spec.workload_kind else []
    has_other_timeouts = schedule.is_example and (options.has_own_cluster or options.profile)
    if (simulation.properties or simulation.zookeeper_properties) and has_other_timeouts:
        others.append("set of timeouts")
    else:
        source = OF_SCHEDULE if schedule.is_example else OF_OWN_SCHEDULE
        sources = dict.fromkeys(simulation.properties, source) | spec.sources
        spec = replace(spec, properties=simulation.properties | spec.properties, sources=sources)
        spec = replace(spec, zookeeper_properties=simulation.zookeeper_properties | spec.zookeeper_properties)
    if simulation.brokers and not options.brokers and not options.has_own_cluster:
        spec = replace(spec, shape=replace(spec.shape, brokers=simulation.brokers))
    elif simulation.brokers not in (None, spec.shape.brokers) and not schedule.is_example:
        others.append("number of brokers")
    workload = None if spec.workload_kind else simulation.run.get("workload")
    run = simulation.run | {"workload": left_to_producers(workload, spec) if schedule.is_example else workload}
    notes = [f"the schedule was written for another {other}, so its faults may miss their moment" for other in others]
    return with_own_workload(spec, run, schedule.source, options.duration), notes


def with_users_settings(spec: RunSpec, schedule: GivenSchedule | None) -> RunSpec:
    """Give a schedule's operations the user's settings. Raises InputError for a contradiction.

    The topics of a scenario's `simulation` also get the user's replicas, as in a generated workload.
    """
    if schedule is None or spec.workload is None or is_spec(schedule.data):
        return spec
    simulation = own_simulation(schedule.data, schedule.source)
    is_written = "workload" in own_fields(schedule.data if simulation is None else simulation.run)
    if is_written and not schedule.is_example:
        operations = following_settings(list(spec.operations), spec, schedule.source)
        return spec if tuple(operations) == spec.operations else spec.with_operations(operations)
    if simulation is None:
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
