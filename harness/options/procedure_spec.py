"""Adds a hand-written procedure to the spec of `run` or `campaign`. Each function raises InputError."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from fencepost.harness.options.cluster_files.described.description import Description, values_of
from fencepost.harness.options.cluster_files.described.own_settings import (
    untested_input,
    with_checked_lines,
    with_own_releases,
    with_own_settings,
)
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.manifests.kubernetes import resources
from fencepost.harness.options.configuration_files import Configuration, mode_of_nodes, named
from fencepost.harness.options.formats.yaml_tree import text_at
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.procedure import CANARY
from fencepost.harness.spec.procedures.account import InputAccount, falling_retention
from fencepost.harness.spec.procedures.reading import StepReader, read_metadata_level, setting_text
from fencepost.harness.spec.procedures.releases import other_release
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.values import ANYTHING, BOOLEAN, OBJECT, TEXT, FieldReader, whole
from fencepost.model.configuration.cluster.precedence import MIN_ISR
from fencepost.model.configuration.features import LOWEST_SIMULATED, metadata_level, settings_at
from fencepost.model.configuration.known import DYNAMIC_QUORUM, RELEASE_OF_MODE, version_of
from fencepost.model.configuration.releases import TABLE, listed_release, nearest_release
from fencepost.model.procedures.settings import BOOTSTRAP_SERVERS, VOTERS
from fencepost.model.procedures.steps import Action, Procedure

_NEXT_MAJOR = (int(max(TABLE)[0]) + 1, 0)


_COUNTS = ("brokers", "controllers", "zookeepers")


@dataclass(frozen=True, slots=True)
class WrittenCluster:
    """What the `cluster` of a procedure states, and the user's files do not.

    overridden: the names of what the files state otherwise.
    """

    counts: Mapping[str, int | None]
    is_combined: bool
    settings: Mapping[str, str | None]
    release: str | None
    level: int
    overridden: Sequence[str]

    def with_settings(self, options: SimulationOptions) -> SimulationOptions:
        """Return the options with this release and these settings as their defaults."""
        version = version_of(self.release)
        release = nearest_release(version, {}).name if version and other_release(self.release) else self.release
        settings = (f"{name}={value}" for name, value in self.settings.items())
        return replace(
            options,
            kafka_version=options.kafka_version or release,
            broker_property=(*settings, *options.broker_property),
        )

    def with_counts(self, options: SimulationOptions, configuration: Configuration) -> SimulationOptions:
        """Return the options with the numbers of nodes that neither they nor the files have."""
        files = configuration.cluster
        stated = dict(
            zip(
                _COUNTS,
                (files.brokers, files.controllers, configuration.ensemble.servers or files.zookeepers),
                strict=True,
            )
        )
        counts = {name: getattr(options, name) or (None if stated[name] else self.counts[name]) for name in _COUNTS}
        return replace(
            options,
            brokers=counts["brokers"],
            controllers=counts["controllers"],
            zookeepers=counts["zookeepers"],
            combined=options.combined or (self.is_combined and files.combined is None),
        )


def written_cluster(schedule: GivenSchedule, description: Description) -> WrittenCluster:
    """Read the procedure's `cluster`, without what the user's files state themselves."""
    fields = FieldReader(schedule.data, schedule.source, "a procedure")
    for name in ("comment", "mode", "cluster", "steps", "faults", "workload", "simulation", "duration", "duration_us"):
        fields.take(name, ANYTHING, None)
    fields.finish()
    reader = FieldReader(schedule.data.get("cluster", {}), schedule.source, "cluster")
    counts = {name: reader.take(name, whole(1), None) for name in _COUNTS}
    is_combined = reader.take("combined", BOOLEAN, False)
    settings = reader.take("settings", OBJECT, {})
    if reader.take("dynamic_quorum", BOOLEAN, False):
        settings = {DYNAMIC_QUORUM: True, **settings}
    release = reader.take("release", TEXT.described_as('a text such as "3.9"'), None)
    written_level = reader.take("metadata_version", ANYTHING, None)
    if (level := _level_of_files(description) or written_level) is not None:
        level = read_metadata_level(level, f"{schedule.source}: metadata_version")
        settings = settings_at(level) | settings
    reader.finish()
    if release is not None and not (0, 8) <= (version_of(release) or ()) < _NEXT_MAJOR:
        raise InputError(
            f'{schedule.source}: release is {release!r:.60}; it must be one of Apache Kafka, such as "3.9"'
        )
    stated = values_of(item for _, own in description.nodes for item in own)
    if stated.get(VOTERS) or stated.get(BOOTSTRAP_SERVERS):
        # The readers of charts and operators make the voters up.
        stated |= {DYNAMIC_QUORUM: str(not stated.get(VOTERS)).lower()} if description.identities else {}
    texts = {name: setting_text(value) for name, value in settings.items()}
    overridden = [name for name, text in texts.items() if stated.get(name, text) != text]
    if release and description.release:
        overridden += [] if release == description.release else [f"the release ({description.release})"]
        release = None
    kept = {name: text for name, text in texts.items() if name not in stated}
    return WrittenCluster(counts, is_combined, kept, release, level or 0, overridden)


def _level_of_files(description: Description) -> int | None:
    """Return the metadata.version of Strimzi's resource, if it has one that can be simulated."""
    if listed_release(description.release) and mode_of_nodes(description.nodes) == "kraft":
        for kafka in resources(description.resources, ("kafka",)):
            text = text_at(kafka, "status", "kafkaMetadataVersion") or text_at(
                kafka, "spec", "kafka", "metadataVersion"
            )
            if (level := metadata_level(text or "") or 0) >= LOWEST_SIMULATED:
                return level
    return None


def with_procedure(
    spec: RunSpec,
    schedule: GivenSchedule,
    cluster: WrittenCluster,
    options: SimulationOptions,
    description: Description,
    is_campaign: bool,
) -> tuple[RunSpec, InputAccount, list[str]]:
    """Return the spec with the schedule's steps, the account of what they change, and notes for the user.

    options: as the user gave them.
    """
    reader = StepReader(schedule.source, minimum=config_of(spec).kafka.min_insync_replicas)
    typed = values_of(named("--broker-property", cluster.with_settings(options).broker_property))
    procedure = replace(
        with_own_settings(Procedure(reader.read(schedule.data["steps"])), description, spec, typed),
        other_release=other_release(options.kafka_version or cluster.release or description.release),
        metadata_version=cluster.level,
        varies_starts=is_campaign,
    )
    if not options.kafka_version:
        procedure = with_own_releases(procedure, description, spec)
    spec = with_checked_lines(replace(spec, procedure=procedure, duration_us=options.duration or 0), description, typed)
    account = InputAccount()
    account.add_steps(spec)
    for name, values in reader.not_modelled.items():
        account.add_setting(name, values, reaches_run=False)
    notes = []
    if cluster.release and procedure.other_release:
        nearest = nearest_release(version_of(cluster.release) or (0, 0), {}).name
        notes.append(f"Kafka {cluster.release:.60} is not simulated; the cluster behaves as {nearest}")
    if description.nodes and not description.release:
        notes.append(f"Kafka {RELEASE_OF_MODE[spec.mode]} is assumed; see --kafka-version")
    for words, names in (
        ("your files override its cluster", cluster.overridden),
        ("known to be harmless", account.harmless),
        ("not tested", account.untested if options.assume else ()),
    ):
        notes += [f"{words}: {', '.join(names)}"] if names else []
    return spec, account, [f"{schedule.source}: {note}" for note in notes]


def with_account(spec: RunSpec, account: InputAccount, configuration: Configuration, is_assumed: bool) -> RunSpec:
    """Return a checked spec with the input that prevents its pass. is_assumed: the user assumes all-input-read."""
    assert spec.procedure is not None
    description = configuration.description
    typed = (*configuration.cluster.given.items.values(), *configuration.topics.items.values())
    account.add_unchanged(spec, (*description.all_settings, *typed))
    untested = (*falling_retention(spec), *(() if is_assumed else untested_input(account, description)))
    return replace(spec, procedure=replace(spec.procedure, untested=untested))


def with_writable_topics(spec: RunSpec, described: Sequence[DescribedTopic]) -> RunSpec:
    """Return the spec for --must-stay-writable. Of the generated topics, only the canary's is like the user's."""
    procedure, kafka = spec.procedure, config_of(spec).kafka
    if procedure is None:
        raise InputError("--must-stay-writable: use it with a --schedule that has steps")
    operations = spec.operations if spec.workload else ()
    written = [operation.key for operation in operations if operation.f == "create-topic"]
    written += [str(step.request["topic"]) for step in procedure.steps if step.action is Action.CREATE_TOPIC]
    minimums = {step.settings[MIN_ISR] or 1 for step in procedure.steps if MIN_ISR in step.settings}
    stricter = [
        topic.name
        for topic in described
        if any(
            topic.spare_replicas(kafka.default_replication_factor, int(topic.modelled.get(MIN_ISR, default)))
            < kafka.default_replication_factor - int(spec.topic_config.get(MIN_ISR, default))
            for default in (kafka.min_insync_replicas, *minimums)
        )
    ]
    untested = list(procedure.untested)
    if stricter:
        untested.append(f"the run's topics have more spare replicas than {some(stricter)}; rehearse with only those")
    topics = tuple(dict.fromkeys((CANARY, OFFSETS_TOPIC, *written)))
    return replace(spec, procedure=replace(procedure, writable_topics=topics, untested=tuple(untested)))
