"""Applies `--real-kafka`, and carries a stored run over to the other engine without changing its meaning.

What the user wrote, or what a failure needs, is never dropped: the other engine runs it, or refuses it by name.
Generated parts that it cannot follow are left out with a note. A failure that passes there is UNKNOWN.
"""

import os
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.java.class_paths import class_path_in, release_of
from fencepost.harness.java.kafka_code.choice import KafkaCode, is_version
from fencepost.harness.options.chosen_model import with_chosen_code
from fencepost.harness.options.given import NO_BUG, SimulationOptions
from fencepost.harness.options.real_releases import RELEASES, with_patch
from fencepost.harness.spec.as_released import as_released, exact_release, repaired
from fencepost.harness.spec.obstacles.virtual_obstacles import (
    refuse_obstacles,
    settings_of_model,
    some_of,
    virtual_obstacles,
    without_obstacles,
    without_settings,
    written_part,
)
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec, modelled_release
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule, is_spec, own_fields
from fencepost.harness.spec.whole_kafka import DEFAULT_RATE, MAX_RATE, WholeKafka
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import ABSOLUTE


class ChosenKafka(NamedTuple):
    """The servers that the options name. kafka: None if they leave the release open. notes: about `code`."""

    kafka: WholeKafka | None = None
    code: KafkaCode | None = None
    notes: tuple[str, ...] = ()

    @property
    def has_own_classes(self) -> bool:
        """Whether the servers may have classes that no release has."""
        return self.code is not None or (self.kafka is not None and self.kafka.is_local_build)

    @property
    def modelled(self) -> str | None:
        """The release of the model whose settings stand for theirs."""
        return "{}.{}".format(*modelled_release(self.kafka.release)) if self.kafka else None


def chosen_kafka(options: SimulationOptions, schedule: GivenSchedule | None) -> ChosenKafka:
    """Read the options that choose whole Kafka's classes. Raises InputError, also for one that fits only one engine."""
    if not options.real_kafka:
        given = {"--rate": options.rate, "--kafka-home": options.kafka_home, "--upgrade-to": options.upgrade_to}
        for flag, value in given.items():
            if value is not None:
                raise InputError(f"{flag}: use it with --real-kafka")
        return ChosenKafka()
    for flag, is_given in (("--bug", set(options.bugs) - {NO_BUG}), ("--repaired", options.repaired)):
        if is_given:
            raise InputError(f"{flag}: changes the model's code, so it cannot be used with --real-kafka")
    if (options.rate or 0) > MAX_RATE:
        raise InputError(f"--rate {options.rate}: must be at most {MAX_RATE:,}")
    version, home = options.kafka_version, options.kafka_home
    if version is not None and is_version(version) and version.count(".") == 1:
        version = with_patch(version)
    if home is not None and (version or options.kafka_code):
        raise InputError(
            "--kafka-version: cannot be used with --kafka-home, which fixes the version"
            if version
            else "--kafka-home: cannot be used with --kafka-code; name the build without your patch in --kafka-baseline"
        )
    stored = _stored_run(schedule)
    earlier = stored.whole_kafka if stored else None
    probe = RunSpec(
        0, whole_kafka=WholeKafka(RELEASES["kraft"]), kafka_code=stored.kafka_code if stored and earlier else None
    )
    if earlier and not earlier.is_local_build and probe.kafka_code is None and options.kafka_code:
        version = version or earlier.release
    probe, notes = with_chosen_code(probe, replace(options, kafka_version=version))
    if options.kafka_code is not None:
        return ChosenKafka(probe.whole_kafka, probe.kafka_code, tuple(notes))
    if version is not None:
        return ChosenKafka(WholeKafka.named(version, "--kafka-version"))
    if home is None and (earlier is None or earlier.is_local_build) and os.environ.get("KAFKA_HOME"):
        home = Path(os.environ["KAFKA_HOME"])
    if home is None:
        return ChosenKafka()
    return ChosenKafka(
        replace(WholeKafka.named(release_of(class_path_in(home)), str(home)), is_local_build=True, home=home)
    )


def _stored_run(schedule: GivenSchedule | None) -> RunSpec | None:
    if schedule is None or not is_spec(schedule.data) or "target" in schedule.data:
        return None
    return spec_from_data(schedule.data, schedule.source)


def has_failed(schedule: GivenSchedule | None) -> bool:
    """Return whether the schedule is that of a stored failure, or of a known bug."""
    from fencepost.harness.results.runs.on_real_brokers import failure_of

    return schedule is not None and is_spec(schedule.data) and bool(failure_of(schedule).rules)


def on_model(stored: RunSpec, schedule: GivenSchedule) -> tuple[RunSpec, list[str]]:
    """Return a stored run of either engine for the model, with a note on what is left out. Raises InputError."""
    if stored.whole_kafka is None:
        from fencepost.harness.results.runs.on_real_brokers import is_failure_lost, run_directory_of

        # Only if this model shows the failure can a change that repairs it pass.
        if has_failed(schedule) and (directory := run_directory_of(schedule)) is not None:
            stored = replace(stored, expects_failure=is_failure_lost(directory))
        return stored, []
    from fencepost.harness.engines.model.engine import ModelEngine

    if stored.whole_kafka.upgrade_to is not None:
        raise InputError(f"{schedule.source}: it is an upgrade of whole Kafka; add --real-kafka")
    code = stored.kafka_code
    if code is not None and (code.baseline is not None or not is_version(code.build.name)):
        raise InputError(f"{schedule.source}: it ran your own build of whole Kafka; add --real-kafka{code.options}")
    engine = ModelEngine()
    if (obstacles := engine.obstacles(stored)) and not stored.whole_kafka.has_generated_load:
        raise InputError(f"{schedule.source}: the model cannot follow {some_of(obstacles)}; add --real-kafka")
    spec = replace(engine.without_obstacles(stored), whole_kafka=None, kafka_code=None)
    if spec.properties.get("authorizer.class.name"):  # whole Kafka's clients are super users
        users = ["User:admin", *(f"User:client{client}" for client in range(spec.shape.clients))]
        spec = replace(spec, properties={**spec.properties, "super.users": ";".join(users)})
    spec = as_released(replace(spec, expects_failure=stored.expects_failure or has_failed(schedule)))
    notes = [f"{schedule.source}: it is a run of whole Kafka, and the model takes its place; --real-kafka repeats it"]
    return spec, notes + (
        [f"left out, because the model cannot follow them: {some_of(obstacles)}"] if obstacles else []
    )


def on_whole_kafka(
    spec: RunSpec, chosen: ChosenKafka, options: SimulationOptions, schedule: GivenSchedule | None, in_files: str | None
) -> tuple[RunSpec, list[str]]:
    """Return the spec for whole Kafka, with notes on what is left out. Raises InputError.

    in_files: the release that the user's files name.
    """
    source, earlier, notes = _source(schedule), spec.whole_kafka, list(chosen.notes)
    if spec.kafka_code is not None and chosen.code is None:
        spec.kafka_code.require_paths()
        spec = spec if earlier and chosen.kafka is None else replace(spec, kafka_code=None)
    kafka = chosen.kafka or earlier or WholeKafka(_default_release(spec, schedule, in_files))
    kafka = replace(earlier or kafka, release=kafka.release, is_local_build=kafka.is_local_build, home=kafka.home)
    if options.rate is not None and options.rate != (earlier and earlier.rate):
        if spec.workload is not None and not kafka.has_generated_load:
            raise InputError("--rate: it adds to a generated workload, but the schedule has its own; leave --rate out")
        spec = replace(spec, workload=None) if spec.workload is not None else spec
    usual_rate = earlier.rate if earlier else DEFAULT_RATE
    kafka = replace(kafka, rate=usual_rate if options.rate is None else options.rate)
    kafka = replace(kafka, has_given_duration=options.duration is not None)
    if options.upgrade_to is not None:
        kafka = replace(kafka, upgrade_to=WholeKafka.named(with_patch(options.upgrade_to), "--upgrade-to").release)
    if earlier is None:
        spec, remarks = _from_model(replace(spec, kafka_code=None) if chosen.code else spec, kafka, schedule)
        notes += remarks
    else:
        spec = spec.on_whole_kafka(kafka)
        # A release ignores the settings that it lacks.
        if kafka.release != earlier.release and (lacked := settings_of_model(spec)):
            spec = without_settings(spec, lacked)
            notes.append(f"left out, because Kafka {kafka.release} lacks them: {some_of(lacked)}")
    spec = spec.with_kafka_code(chosen.code)
    refuse_obstacles(spec, source)
    return spec, notes


def _source(schedule: GivenSchedule | None) -> str:
    """Only a stored run has all parts that an error may be about."""
    return schedule.source if schedule is not None and is_spec(schedule.data) else "--real-kafka"


def _default_release(spec: RunSpec, schedule: GivenSchedule | None, in_files: str | None) -> str:
    from fencepost.harness.results.runs.on_real_brokers import release_for

    if spec.release is None and has_failed(schedule):
        return release_for(spec)
    if spec.release is None:
        return RELEASES["kraft" if spec.mode == "kraft" else "zk"]
    if in_files == spec.release.name:
        return with_patch(in_files)
    return exact_release(spec)


def _from_model(spec: RunSpec, kafka: WholeKafka, schedule: GivenSchedule | None) -> tuple[RunSpec, list[str]]:
    if schedule is not None and has_failed(schedule) and "target" not in schedule.data:
        return _following(spec, kafka, schedule)
    spec = replace(repaired(spec), steady=False, coordinator_hash=ABSOLUTE).on_whole_kafka(kafka)
    is_written = schedule is not None and not is_spec(schedule.data) and "workload" in own_fields(schedule.data)
    refuse_obstacles(written_part(spec, is_written), _source(schedule))
    if not (obstacles := virtual_obstacles(spec)):
        return spec, []
    return without_obstacles(spec), [f"left out, because whole Kafka cannot follow them: {some_of(obstacles)}"]


def _following(spec: RunSpec, kafka: WholeKafka, schedule: GivenSchedule) -> tuple[RunSpec, list[str]]:
    """Simulate a failure as whole Kafka's release, and return the spec that follows that simulation."""
    from fencepost.harness.engines.kafka.following import following
    from fencepost.harness.results.runs.on_real_brokers import failure_of, run_directory_of, simulated_failure

    failure, release = failure_of(schedule), "{}.{}".format(*modelled_release(kafka.release))
    spec.on_whole_kafka(kafka)  # only to refuse a release before the simulation
    simulated = simulated_failure(spec, release, failure, run_directory_of(schedule))
    followed = replace(repaired(simulated.spec), assignments={}, steady=False)
    refuse_obstacles(followed, schedule.source)
    notes = []
    if simulated.left_out:
        notes.append(f"left out, because the simulation fails without them too: {some_of(simulated.left_out)}")
    if missing := failure.missing_in(release, simulated.rules, simulated.checked):
        notes.append(f"{missing}; so the run cannot be VALID")
    return following(simulated._replace(spec=followed), failure.rules, kafka), notes
