"""Turns a request into a spec for whole Kafka: chooses the release or build, and converts a run of the model.

What the user wrote, or what a failure needs, is never dropped: whole Kafka runs it, or refuses it by name. Generated
parts that it cannot follow are left out with a note. If a failure of the model does not recur on whole Kafka, the
verdict is UNKNOWN.
"""

from dataclasses import replace

from fencepost.harness.engines.kafka.following import following
from fencepost.harness.engines.request import Plan, Request
from fencepost.harness.java.class_paths import class_path_in, release_of
from fencepost.harness.java.kafka_code.choice import KafkaCode, other_build
from fencepost.harness.results.runs.on_real_brokers import Failure, release_for, run_directory_of, simulated_failure
from fencepost.harness.spec.as_released import exact_release, repaired
from fencepost.harness.spec.obstacles.virtual_obstacles import (
    refuse_obstacles,
    settings_of_model,
    some_of,
    virtual_obstacles,
    without_obstacles,
    without_settings,
    written_part,
)
from fencepost.harness.spec.run_spec import NO_PARTS, RunSpec, modelled_release, refuse_without_code
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule, own_fields
from fencepost.harness.spec.whole_kafka import DEFAULT_RELEASES, MAX_RATE, WholeKafka, with_patch
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import ABSOLUTE


def plan(request: Request) -> Plan:
    """Implements `Engine.plan`."""
    _refuse_options_of_model(request)
    earlier, code = request.spec.whole_kafka, _code(request)
    kafka = _with_load(_servers(request, code), request)
    spec = request.spec
    if request.version is not None or request.code.name is not None or request.home is not None:
        spec = replace(spec.on_whole_kafka(kafka), whole_kafka=earlier)  # its settings are checked for that release
    if spec.workload is not None and request.rate not in (None, earlier and earlier.rate):
        if not kafka.has_generated_load:
            raise InputError("--rate: it adds to a generated workload, but the schedule has its own; leave --rate out")
        spec = replace(spec, workload=None)
    spec, changes = request.checked(replace(spec, kafka_code=code) if earlier else spec)
    spec, notes = _from_model(spec, kafka, request) if earlier is None else _on_other_release(spec, kafka, earlier)
    spec = replace(spec, kafka_code=None).with_kafka_code(code)
    refuse_obstacles(spec, _source(request))
    stored_code = request.spec.kafka_code if earlier and request.code.name else None
    return Plan(spec, [*changes, *(other_build(stored_code, code) if stored_code else ()), *notes])


def _refuse_options_of_model(request: Request) -> None:
    if request.spec.procedure is not None and not request.has_stored_run:
        raise InputError(f"{request.source}: whole Kafka cannot follow a procedure; leave out --real-kafka")
    if request.as_released is False:
        raise InputError("--repaired: changes the model's code, so it cannot be used with --real-kafka")
    if request.code.name is not None and request.code.parts is not None:
        raise InputError(NO_PARTS)


def _source(request: Request) -> str:
    """Return the origin that an error names. Only a stored run contains every part that an error may be about."""
    return request.source if request.has_stored_run else "--real-kafka"


def _code(request: Request) -> KafkaCode | None:
    """Return the classes of --kafka-code, or else those of a stored run of whole Kafka that keeps its release."""
    given, earlier, stored = request.code, request.spec.whole_kafka, request.spec.kafka_code
    if given.name is None:
        refuse_without_code(given.baseline, given.excluded, given.parts, given.is_refactoring)
        if stored is not None:
            stored.require_paths()
        return given.measured(stored if earlier and request.version is None and request.home is None else None)
    if request.home is not None:
        raise InputError(
            "--kafka-home: cannot be used with --kafka-code; name the build without your patch in --kafka-baseline"
        )
    from fencepost.harness.java.kafka_code.builds import load_code

    version, stored = request.version and with_patch(request.version), stored if earlier else None
    if earlier and not earlier.is_local_build and stored is None:
        version = version or earlier.release
    return given.measured(
        load_code(given.name, given.baseline, given.excluded, version, stored, (), given.is_refactoring)
    )


def _servers(request: Request, code: KafkaCode | None) -> WholeKafka:
    """Return the release or the build that runs. A stored run of whole Kafka keeps its other choices."""
    earlier, home = request.spec.whole_kafka, request.home
    if home is not None and request.version is not None:
        raise InputError("--kafka-version: cannot be used with --kafka-home, which fixes the version")
    if code is not None and request.code.name is not None:
        release = code.release
    elif request.version is not None:
        release = WholeKafka.named(with_patch(request.version), "--kafka-version").release
    elif home is not None:
        release = WholeKafka.named(release_of(class_path_in(home)), str(home)).release
    elif request.approximation is not None:
        raise InputError(
            f"your files have Kafka {request.release_in_files}, which virtual time lacks; give --kafka-version"
        )
    elif earlier is not None:
        return earlier
    else:
        release = _default_release(request)
    return replace(earlier or WholeKafka(release), release=release, is_local_build=home is not None, home=home)


def _default_release(request: Request) -> str:
    spec = request.spec
    if spec.release is None:
        return release_for(spec) if request.failure else DEFAULT_RELEASES["kraft" if spec.mode == "kraft" else "zk"]
    return with_patch(spec.release.name) if request.release_in_files == spec.release.name else exact_release(spec)


def _with_load(kafka: WholeKafka, request: Request) -> WholeKafka:
    if (request.rate or 0) > MAX_RATE:
        raise InputError(f"--rate {request.rate}: must be at most {MAX_RATE:,}")
    if request.upgrade_to is not None:
        kafka = replace(kafka, upgrade_to=WholeKafka.named(with_patch(request.upgrade_to), "--upgrade-to").release)
    return replace(
        kafka, rate=kafka.rate if request.rate is None else request.rate, has_given_duration=request.has_duration
    )


def _on_other_release(spec: RunSpec, kafka: WholeKafka, earlier: WholeKafka) -> Plan:
    """Return a stored spec for another release, without the settings that this release lacks and would ignore."""
    spec = spec.on_whole_kafka(kafka)
    if kafka.release == earlier.release or not (lacked := settings_of_model(spec)):
        return Plan(spec)
    note = f"left out, because Kafka {kafka.release} lacks them: {some_of(lacked)}"
    return Plan(without_settings(spec, lacked), [note])


def _from_model(spec: RunSpec, kafka: WholeKafka, request: Request) -> Plan:
    schedule = request.schedule
    if schedule is not None and request.failure and "target" not in schedule.data:
        return _following(replace(spec, kafka_code=None), kafka, request.failure, schedule)
    spec = replace(repaired(spec), steady=False, coordinator_hash=ABSOLUTE, kafka_code=None).on_whole_kafka(kafka)
    is_written = schedule is not None and not request.has_stored_run and "workload" in own_fields(schedule.data)
    refuse_obstacles(written_part(spec, is_written), _source(request))
    if not (obstacles := virtual_obstacles(spec)):
        return Plan(spec)
    return Plan(without_obstacles(spec), [f"left out, because whole Kafka cannot follow them: {some_of(obstacles)}"])


def _following(spec: RunSpec, kafka: WholeKafka, failure: Failure, schedule: GivenSchedule) -> Plan:
    """Simulate a failure as whole Kafka's release, and return the spec that follows that simulation."""
    release = "{}.{}".format(*modelled_release(kafka.release))
    spec.on_whole_kafka(kafka)  # only to refuse a release before the simulation
    simulated = simulated_failure(spec, release, failure, run_directory_of(schedule))
    followed = replace(repaired(simulated.spec), assignments={}, steady=False)
    refuse_obstacles(followed, schedule.source)
    notes = []
    if simulated.left_out:
        notes.append(f"left out, because the simulation fails without them too: {some_of(simulated.left_out)}")
    if missing := failure.missing_in(release, simulated.rules, simulated.checked):
        notes.append(f"{missing}; so the run cannot be VALID")
    return Plan(following(simulated._replace(spec=followed), failure.rules, kafka), notes)
