"""Adds a hand-written procedure to the spec of `run` or `campaign`. Each function raises InputError."""

from dataclasses import replace

from fencepost.harness.cli.given import SimulationOptions
from fencepost.harness.cluster_files.described.description import Description
from fencepost.harness.cluster_files.described.own_settings import checks_stored_voters, with_own_settings
from fencepost.harness.simulation.json_fields import FieldReader, is_a, whole
from fencepost.harness.simulation.procedures.reading import StepReader, setting_text
from fencepost.harness.simulation.schedules.schedule_file import GivenSchedule
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.known import DYNAMIC_QUORUM, version_of
from fencepost.model.configuration.releases import nearest_release
from fencepost.model.procedures.steps import Procedure


def with_cluster_of(schedule: GivenSchedule, options: SimulationOptions) -> SimulationOptions:
    """Return the options with the procedure's `cluster` as their defaults, unless they give the user's cluster."""
    fields = FieldReader(schedule.data, schedule.source, "a procedure")
    for name in ("comment", "mode", "cluster", "steps", "faults", "workload", "simulation", "duration", "duration_us"):
        fields.take(name, lambda _: None, None)
    fields.finish()
    reader = FieldReader(schedule.data.get("cluster", {}), schedule.source, "cluster")
    counts = {name: reader.take(name, whole(1), None) for name in ("brokers", "controllers", "zookeepers")}
    is_combined = reader.take("combined", is_a(bool, "true or false"), False)
    settings = reader.take("settings", is_a(dict, "an object"), {})
    if reader.take("dynamic_quorum", is_a(bool, "true or false"), False):
        settings = {DYNAMIC_QUORUM: True, **settings}
    release = reader.take("release", is_a(str, 'a text such as "3.9"'), None)
    reader.finish()
    if release is not None and version_of(release) is None:
        raise InputError(f'{schedule.source}: release is {release!r:.60}; it must be one of Kafka, such as "3.9"')
    if options.files or options.bootstrap_server:
        return options
    version = version_of(release)
    return replace(
        options,
        **{name: getattr(options, name) or number for name, number in counts.items()},
        combined=options.combined or is_combined,
        kafka_version=options.kafka_version or (nearest_release(version, {}).name if version else None),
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
    if not description.nodes and not options.kafka_version:
        release = schedule.data.get("cluster", {}).get("release")
        procedure = replace(procedure, checks_stored_voters=checks_stored_voters(release))
    notes = [f"to edit this procedure, copy {schedule.source}"] if schedule.is_example else []
    if reader.not_modelled:
        notes.append(f"{schedule.source}: not modelled, so not tested: {', '.join(reader.not_modelled)}")
    return replace(
        spec, procedure=replace(procedure, varies_starts=is_campaign), duration_us=options.duration or 0
    ), notes
