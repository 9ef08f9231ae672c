"""Turns a request into a spec for the model: chooses the bridges to Kafka's classes, and the flaws to switch on."""

from dataclasses import replace

from fencepost.harness.engines.request import Plan, Request, failure_in
from fencepost.harness.java.kafka_code.choice import NoBridgeError, is_version, other_build
from fencepost.harness.spec.as_released import as_released, exact_release, repaired
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.generators.queues import in_queues
from fencepost.harness.spec.kafka_code_checks import with_usable_parts
from fencepost.harness.spec.obstacles.model_obstacles import refuse_for_model
from fencepost.harness.spec.obstacles.virtual_obstacles import some_of
from fencepost.harness.spec.operations.kinds import OF_JAVA
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule
from fencepost.harness.spec.timing import phases
from fencepost.histories.errors import InputError
from fencepost.histories.workload import Op
from fencepost.model.configuration.releases import named_release

_OF_JAVA = tuple(field.name for field in OF_JAVA)
_LACKED = ("the records' sizes and compression", "the operations after the faults")


def plan(request: Request) -> Plan:
    """Implements `Engine.plan`. Raises NoBridgeError for code that only whole Kafka may be able to run."""
    for flag, value in {
        "--rate": request.rate,
        "--kafka-home": request.home,
        "--upgrade-to": request.upgrade_to,
    }.items():
        if value is not None:
            raise InputError(f"{flag}: use it with --real-kafka")
    if request.version is not None:
        try:
            named_release(request.version, request.spec.mode)
        except InputError as error:
            raise (error if request.code.name is None else NoBridgeError(str(error))) from None
    spec, notes = _with_code(request)
    checked = request.checked(_with_flaws(spec, request))
    refuse_for_model(checked.spec)
    return Plan(checked.spec, [*filter(None, [request.approximation]), *notes, *checked.notes])


def _with_code(request: Request) -> Plan:
    given, earlier = request.code, request.spec.kafka_code
    spec = with_usable_parts(
        request.spec.with_kafka_code(
            given.name, given.baseline, given.excluded, request.version, given.parts, given.is_refactoring
        )
    )
    spec = replace(spec, kafka_code=given.measured(spec.kafka_code))
    notes = other_build(earlier, spec.kafka_code) if earlier else []
    if spec.kafka_code is None or not spec.has_patch:
        return Plan(spec, notes)
    from fencepost.harness.java.kafka_code.builds import beyond_parts, is_beyond_all_parts

    if request.may_change_engine and earlier is None and is_beyond_all_parts(spec.kafka_code):
        raise NoBridgeError("--kafka-code: the patch changes only classes outside of the parts that the model can run")
    return Plan(spec, [*notes, *beyond_parts(spec.kafka_code)])


def _with_flaws(spec: RunSpec, request: Request) -> RunSpec:
    """Return the spec with its flaws. A stored run that had them gets those of its new release or mode."""
    if request.as_released is not None:
        return as_released(spec) if request.as_released else repaired(spec)
    if (stored := request.stored) is not None:
        has_moved = spec.flaws is not None and (exact_release(spec), spec.mode) != (exact_release(stored), stored.mode)
        return as_released(spec, doubts_model=bool(stored.doubted_flaws)) if has_moved else spec
    # A user who writes faults for a named release wants to know what that release does, with its flaws.
    is_written = request.schedule is not None and request.schedule.is_written
    is_changed = bool(spec.bugs) or spec.kafka_code is not None
    is_implied = request.is_single_run and request.names_release and is_written and not is_changed
    return as_released(spec, doubts_model=True) if is_implied else spec


def adopt(stored: RunSpec, schedule: GivenSchedule) -> Plan:
    """Implements `Engine.adopt`. A run of whole Kafka becomes one as released."""
    has_failed, source = failure_in(schedule) is not None, schedule.source
    if (kafka := stored.whole_kafka) is None:
        from fencepost.harness.results.runs.on_real_brokers import (
            is_copied_failure_lost,
            is_failure_lost,
            run_directory_of,
        )

        # A run with a fix proves something only if today's model still shows the stored failure without that fix.
        if has_failed and (directory := run_directory_of(schedule)) is not None:
            stored = replace(stored, expects_failure=is_failure_lost(directory))
        elif has_failed and is_copied_failure_lost(stored, schedule):
            stored = replace(stored, expects_failure=True)
        return Plan(stored)
    if kafka.upgrade_to is not None:
        raise InputError(f"{source}: it is an upgrade of whole Kafka; add --real-kafka")
    code = stored.kafka_code
    if code is not None and (code.baseline is not None or not is_version(code.build.name)):
        raise InputError(f"{source}: it ran your own build of whole Kafka; add --real-kafka{code.options}")
    spec, notes = (
        stored,
        [f"{source}: it is a run of whole Kafka, and the model takes its place; --real-kafka repeats it"],
    )
    if any(operation.only(*_OF_JAVA) != Op() for operation in stored.operations):
        if not kafka.has_generated_load:
            raise InputError(f"{source}: the model cannot follow {some_of(_LACKED)}; add --real-kafka")
        spec = _without_load_of_java(stored)
        notes.append(f"left out, because the model cannot follow them: {some_of(_LACKED)}")
    spec = replace(spec, whole_kafka=None, kafka_code=None, expects_failure=stored.expects_failure or has_failed)
    if spec.properties.get("authorizer.class.name"):  # whole Kafka's clients are super users
        users = ["User:admin", *(f"User:client{client}" for client in range(spec.shape.clients))]
        spec = replace(spec, properties={**spec.properties, "super.users": ";".join(users)})
    return Plan(as_released(spec), notes)


def _without_load_of_java(spec: RunSpec) -> RunSpec:
    """Return the spec without the fields that only Java's clients follow, and without operations after the faults.

    Java's clients repeat their last operations until whole Kafka has recovered. The model would be blamed for those.
    """
    operations = [
        operation.without(*_OF_JAVA, "queue") | (Op(count=len(operation.sizes)) if operation.sizes else Op())
        for operation in spec.operations
        if operation.at_us < spec.duration_us
    ]
    operations = in_queues(sorted(operations, key=lambda operation: operation.at_us))
    times = phases(spec.mode, spec.duration_us, config_of(spec), spec.shape)
    return spec.with_operations(with_final_reads(operations, spec.shape.clients, times))
