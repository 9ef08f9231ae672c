"""Adds a hand-written procedure to the spec of `run` or `campaign`. Each function raises InputError."""

from dataclasses import replace

from fencepost.harness.cluster_files.described.description import Description
from fencepost.harness.cluster_files.described.own_settings import with_own_settings
from fencepost.harness.run_options.given import SimulationOptions
from fencepost.harness.simulation.schedules.schedule_file import GivenSchedule
from fencepost.harness.simulation.spec.procedures.reading import StepReader, read_metadata_level, setting_text
from fencepost.harness.simulation.spec.procedures.releases import other_release
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.values import ANYTHING, BOOLEAN, OBJECT, TEXT, FieldReader, whole
from fencepost.model.configuration.features import settings_at
from fencepost.model.configuration.known import DYNAMIC_QUORUM, version_of
from fencepost.model.configuration.releases import TABLE, nearest_release
from fencepost.model.procedures.steps import Procedure

_NEXT_MAJOR = (int(max(TABLE)[0]) + 1, 0)


def with_cluster_of(schedule: GivenSchedule, options: SimulationOptions) -> SimulationOptions:
    """Return the options with the procedure's `cluster` as their defaults, unless they give the user's cluster."""
    fields = FieldReader(schedule.data, schedule.source, "a procedure")
    for name in ("comment", "mode", "cluster", "steps", "faults", "workload", "simulation", "duration", "duration_us"):
        fields.take(name, ANYTHING, None)
    fields.finish()
    reader = FieldReader(schedule.data.get("cluster", {}), schedule.source, "cluster")
    counts = {name: reader.take(name, whole(1), None) for name in ("brokers", "controllers", "zookeepers")}
    is_combined = reader.take("combined", BOOLEAN, False)
    settings = reader.take("settings", OBJECT, {})
    if reader.take("dynamic_quorum", BOOLEAN, False):
        settings = {DYNAMIC_QUORUM: True, **settings}
    release = reader.take("release", TEXT.described_as('a text such as "3.9"'), None)
    if (level := reader.take("metadata_version", ANYTHING, None)) is not None:
        settings = settings_at(read_metadata_level(level, f"{schedule.source}: metadata_version")) | settings
    reader.finish()
    if release is not None and not (0, 8) <= (version_of(release) or ()) < _NEXT_MAJOR:
        raise InputError(
            f'{schedule.source}: release is {release!r:.60}; it must be one of Apache Kafka, such as "3.9"'
        )
    if options.files or options.bootstrap_server:
        return options
    version = version_of(release)
    return replace(
        options,
        **{name: getattr(options, name) or number for name, number in counts.items()},
        combined=options.combined or is_combined,
        kafka_version=options.kafka_version
        or (nearest_release(version, {}).name if version and other_release(release) else release),
        broker_property=(
            *(f"{name}={setting_text(value)}" for name, value in settings.items()),
            *options.broker_property,
        ),
    )


def with_procedure(
    spec: RunSpec, schedule: GivenSchedule, options: SimulationOptions, description: Description, is_campaign: bool
) -> tuple[RunSpec, list[str]]:
    """Return the spec with the schedule's steps, and notes for the user. options: as the user gave them."""
    reader = StepReader(schedule.source)
    typed = [setting.partition("=")[0].strip() for setting in options.broker_property]
    procedure = with_own_settings(Procedure(reader.read(schedule.data["steps"])), description, spec, typed)
    cluster = {} if options.files or options.bootstrap_server else schedule.data.get("cluster", {})
    written = cluster.get("release")
    procedure = replace(procedure, other_release=other_release(options.kafka_version or written or description.release))
    if (level := cluster.get("metadata_version")) is not None:
        procedure = replace(procedure, metadata_version=read_metadata_level(level, schedule.source))
    notes = []
    if written and procedure.other_release:
        nearest = nearest_release(version_of(written) or (0, 0), {}).name
        notes.append(f"{schedule.source}: Kafka {written:.60} is not simulated; the cluster behaves as {nearest}")
    if reader.not_modelled:
        notes.append(f"{schedule.source}: not modelled, so not tested: {', '.join(reader.not_modelled)}")
    return replace(
        spec, procedure=replace(procedure, varies_starts=is_campaign), duration_us=options.duration or 0
    ), notes
