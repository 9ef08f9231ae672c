"""Turns the options of `run`, `campaign` and `advise` into a request, and lets the engine plan it.

`given_spec` reads what the user has given. The engine adds its defaults, and refuses what it cannot follow.
"""

import os
from dataclasses import replace
from enum import Enum, auto
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from fencepost.harness.engines.choice import chosen_engine, engine_of
from fencepost.harness.engines.request import GivenCode, Request
from fencepost.harness.java.kafka_code.choice import NoBridgeError
from fencepost.harness.options.configuration_files import (
    Configuration,
    simulated_release,
)
from fencepost.harness.options.further_settings import further_settings, refuse_missing_classes
from fencepost.harness.options.given import NO_BUG, SimulationOptions
from fencepost.harness.options.given_spec import GivenSpec, given_cluster, with_schedule, with_users_settings
from fencepost.harness.options.option_effects import bug_notes, check_effects, shortened_client_times
from fencepost.harness.options.plugin_option import read_schedule_option
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest
from fencepost.harness.results.runs.header_rows import header_lines
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.as_released import unknown_releases
from fencepost.harness.spec.further_settings import FurtherSettings
from fencepost.harness.spec.generators.own_workload import with_workload_file
from fencepost.harness.spec.plugins.faults import with_prefixes
from fencepost.harness.spec.release_defaults import with_release_timeouts
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import (
    GivenSchedule,
)
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.model.configuration.checked import AboutOneValue
from fencepost.model.configuration.key_settings import unmodelled_risks
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.migration import Precondition
from fencepost.model.configuration.properties_file import PropertyError
from fencepost.model.configuration.releases import listed_release

if TYPE_CHECKING:
    from fencepost.harness.options.cluster_files.described.description import Description
    from fencepost.harness.options.cluster_files.described.placement import WeakPartitions
    from fencepost.harness.options.cluster_files.described.topics import DescribedTopic


class Purpose(Enum):
    """What a spec is for."""

    #: One run. A written schedule tests a named release as released, unless an option says otherwise.
    RUN = auto()
    #: Likewise in pytest, whose marker fixes the engine.
    TEST = auto()
    #: Each seed adds a fault to a procedure, and may have a theme.
    CAMPAIGN = auto()
    #: The caller varies the spec itself, as a sweep or a soak does.
    SERIES = auto()
    #: The caller prints the unmet preconditions of a migration. Otherwise one that blocks it is an error.
    MIGRATION = auto()
    #: The caller applies the release itself, also one that the model lacks. So no engine plans the spec.
    CLUSTER = auto()
    #: Likewise, and the caller simulates each of `RunOptions.topics`. Otherwise the weakest stands for all.
    TOPICS = auto()


_WITHOUT_ENGINE = (Purpose.CLUSTER, Purpose.TOPICS)
_SINGLE_RUNS = (Purpose.RUN, Purpose.TEST)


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
    editable: the file of a shipped procedure.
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
    editable: str | None = None

    def printed(self) -> RunOptions:
        """Print the notes, and return itself."""
        if self.editable is not None:
            remark(f"to edit this procedure, copy {self.editable}")
        remark(*self.notes)
        return self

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
        spec = self.spec if self.spec.further else replace(self.spec, further=self.further)
        warnings = [self.warning_of(name) for name in self.may_decide if name not in self.spec.further.may_decide]
        return [
            *([] if spec.abilities.has_real_servers else warnings),
            *(fate.words() for fate in engine_of(spec).fates(spec)),
        ]

    def all_notes(self, cluster: ClusterUnderTest) -> tuple[str, ...]:
        """Return everything that the terminal remarks about the options, for a JUnit report."""
        return (*header_lines(cluster), *self.notes, *cluster.surprises, *self.caveats)


def plan_run(
    seed: int,
    options: SimulationOptions,
    purpose: Purpose = Purpose.SERIES,
    *,
    has_seed: bool = True,
    description: Description | None = None,
) -> RunOptions:
    """Return the spec that the options describe, with its notes. Raises InputError for invalid or contradictory ones.

    has_seed: False if the seed is only a default; the seed of a stored run then takes precedence.
    description: the cluster, if the caller has read it.
    """
    try:
        return _planned(seed, options, purpose, has_seed, description)
    except NoBridgeError as misfit:
        if not _may_change_engine(options, purpose):
            raise
        why = str(misfit).partition("; ")[0]
    planned = _planned(seed, replace(options, real_kafka=True), purpose, has_seed, description)
    return planned._replace(notes=(f"{why}; so whole Kafka runs it, as with --real-kafka", *planned.notes))


def _may_change_engine(options: SimulationOptions, purpose: Purpose) -> bool:
    """Return whether no option asks for the model. Only the model follows a procedure."""
    if (schedule := read_schedule_option(options)) is not None and schedule.has_steps:
        return False
    has_changes = any(plugin.changes for plugin in options.plugins)
    asks_for_model = options.bugs or options.repaired or options.as_released or options.kafka_parts or has_changes
    return purpose in (Purpose.RUN, Purpose.CAMPAIGN) and not asks_for_model


def _planned(
    seed: int, options: SimulationOptions, purpose: Purpose, has_seed: bool, description: Description | None
) -> RunOptions:
    _refuse_contradictions(options)
    engine, version = chosen_engine(options.real_kafka), None if purpose in _WITHOUT_ENGINE else options.kafka_version
    options = replace(options, faults=with_prefixes(options.faults, options.plugins))
    # The spec gets only a release whose settings are known. Whether another one can run is the engine's to say.
    if purpose not in _WITHOUT_ENGINE and listed_release(version) is None:
        options = replace(options, kafka_version=None)
    schedule = read_schedule_option(options)
    given = given_cluster(seed, options, schedule, description, purpose is Purpose.CAMPAIGN)
    keeps_theme = schedule is None and purpose in (*_SINGLE_RUNS, Purpose.CAMPAIGN)
    given = given._replace(spec=replace(given.spec, keeps_theme=keeps_theme))
    if purpose in _WITHOUT_ENGINE:
        given = given._replace(options=replace(given.options, kafka_version=None))
    given = with_schedule(given, schedule, engine, has_seed)
    request = _request(given, schedule, version, purpose)
    answer = _with_files(request, given, purpose)
    request = replace(request, spec=_with_topics(answer.spec, answer.topics, schedule))
    plan = request.checked(request.spec) if purpose in _WITHOUT_ENGINE else engine.plan(request)
    if purpose not in _WITHOUT_ENGINE:
        engine_of(plan.spec).check_memory(plan.spec)
    notes = [*answer.notes, *(() if purpose is Purpose.TOPICS else _about_weakest_topic(answer))]
    if plan.spec.abilities.has_real_servers:
        refuse_missing_classes(given.configuration, answer.further)
        notes = [note for note in notes if not isinstance(note, AboutOneValue)]  # each node has its own
    notes += [*given.notes, *plan.notes, *([] if purpose in _WITHOUT_ENGINE else unknown_releases(plan.spec))]
    notes += [] if purpose in _WITHOUT_ENGINE else shortened_client_times(request.spec, given.options)
    notes += [*check_effects(request.spec, given.options, request.source), *bug_notes(request.spec)]
    is_users = schedule is not None and schedule.is_written and (not schedule.is_example or bool(options.fault))
    return answer._replace(
        spec=_with_untested_input(answer.spec if purpose is Purpose.TOPICS else plan.spec, answer.topics, given),
        notes=tuple(notes),
        has_written_faults=is_users and bool(request.spec.faults),
        editable=schedule.source if schedule is not None and schedule.has_steps and schedule.is_example else None,
    )


def _refuse_contradictions(options: SimulationOptions) -> None:
    if options.real_kafka and set(options.bugs) - {NO_BUG}:
        raise InputError("--bug: changes the model's code, so it cannot be used with --real-kafka")
    if options.as_released and options.repaired:
        raise InputError("--as-released: cannot be used with --repaired; give one of them")


def _request(given: GivenSpec, schedule: GivenSchedule | None, version: str | None, purpose: Purpose) -> Request:
    """Return the request, with the release that the options or the files name."""
    spec, options, in_files, remarks = given.spec, given.options, given.configuration.release, list[str]()
    release = None
    if purpose not in _WITHOUT_ENGINE:
        if version in (None, options.kafka_version):  # a procedure may name one too
            release, remarks = simulated_release(options.kafka_version, given.configuration, spec.mode)
        spec = with_release_timeouts(spec.with_release(release), version_of(in_files))
    request = Request(
        spec=spec,
        schedule=schedule,
        stored=given.stored,
        version=version,
        names_release=release is not None and not remarks,
        release_in_files=in_files,
        approximation=next(iter(remarks), None),
        code=GivenCode(
            options.kafka_code,
            options.kafka_baseline,
            options.exclude_class,
            options.kafka_parts,
            options.refactoring,
            options.kafka_coverage,
        ),
        home=options.kafka_home,
        upgrade_to=options.upgrade_to,
        rate=options.rate,
        has_duration=options.duration is not None,
        as_released=options.as_released if options.as_released or options.repaired else None,
        is_single_run=purpose in _SINGLE_RUNS,
        is_campaign=purpose is Purpose.CAMPAIGN,
        may_change_engine=_may_change_engine(options, purpose) and given.account is None,
    )
    if options.real_kafka and (home := os.environ.get("KAFKA_HOME")) and not request.names_build:
        return replace(request, home=Path(home))
    return request


def _with_files(request: Request, given: GivenSpec, purpose: Purpose) -> RunOptions:
    """Return the request's spec with what else the user's files say."""
    spec, options, cluster = request.spec, given.options, given.configuration.cluster
    has_own_classes = options.real_kafka and (request.code.name is not None or request.home is not None)
    answer = _run_options(spec, given.configuration, options, has_own_classes)
    if not (purpose is Purpose.TOPICS or given.account is not None or options.has_own_workload):
        earlier = spec.further.for_all_nodes(cluster.given.items)
        answer = answer._replace(spec=replace(spec, further=earlier | answer.further))
    if spec.mode == "migration":
        return _with_preconditions(answer, cluster.preconditions, purpose is Purpose.MIGRATION)
    return answer


def _with_topics(spec: RunSpec, topics: tuple[DescribedTopic, ...], schedule: GivenSchedule | None) -> RunSpec:
    """Return the spec with its workload, and with the settings of the weakest topic, which all topics share."""
    if topics:
        from fencepost.harness.options.cluster_files.described.topics import weakest, with_topic

        spec = with_topic(spec, weakest(spec, topics))
    return with_workload_file(with_users_settings(spec, schedule))


def _with_untested_input(spec: RunSpec, topics: tuple[DescribedTopic, ...], given: GivenSpec) -> RunSpec:
    """Return a valid spec with what prevents the pass of its procedure."""
    if given.account is None and not given.options.stays_writable:
        return spec
    from fencepost.harness.options.procedure_spec import with_account, with_writable_topics

    if given.account is not None:
        spec = with_account(spec, given.account, given.configuration, bool(given.options.assume))
    return with_writable_topics(spec, topics) if given.options.stays_writable else spec


def _about_weakest_topic(answer: RunOptions) -> list[str]:
    if not answer.topics:
        return []
    from fencepost.harness.options.cluster_files.described.topics import weakest

    topic, number = weakest(answer.spec, answer.topics), len(answer.topics)
    which = f"the weakest of {number} topics; `fencepost advise` assesses each"
    which = which if number > 1 else "the only topic that is described"
    return [f"{topic.origin}: the run's topics have the replicas and settings of {topic.name}, {which}"]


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
