"""Decides from the options and the schedule whether a run tests its release as released, or repaired."""

from dataclasses import replace

from fencepost.harness.java.kafka_code.choice import other_build
from fencepost.harness.options.given import ModelOptions, SimulationOptions
from fencepost.harness.spec.as_released import as_released, exact_release, repaired
from fencepost.harness.spec.kafka_code_checks import with_usable_parts
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import (
    GivenSchedule,
    is_spec,
)
from fencepost.histories.errors import InputError


def with_chosen_model(spec: RunSpec, options: ModelOptions) -> RunSpec:
    """Return the spec as --as-released or --repaired asks. Raises InputError if both are given."""
    if options.as_released and options.repaired:
        raise InputError("--as-released: cannot be used with --repaired; give one of them")
    if options.as_released:
        return as_released(spec)
    return repaired(spec) if options.repaired else spec


def with_chosen_code(spec: RunSpec, options: SimulationOptions) -> tuple[RunSpec, list[str]]:
    """Return the spec with --kafka-code, and what the user must know about that code. Raises InputError."""
    stored = spec.kafka_code
    spec = spec.with_kafka_code(
        options.kafka_code,
        options.kafka_baseline,
        options.exclude_class,
        options.kafka_version,
        options.kafka_parts,
        options.refactoring,
    )
    spec = with_usable_parts(spec)
    if options.kafka_coverage is not None:
        from fencepost.harness.java.kafka_code.coverage.report import check_folder

        if spec.kafka_code is None:
            raise InputError("--kafka-coverage: needs --kafka-code")
        check_folder(options.kafka_coverage)
        spec = replace(spec, kafka_code=replace(spec.kafka_code, reports_coverage=True))
    notes = other_build(stored, spec.kafka_code) if stored else []
    if spec.kafka_code is not None and spec.has_patch and spec.whole_kafka is None:
        from fencepost.harness.java.kafka_code.builds import beyond_parts

        notes += beyond_parts(spec.kafka_code)
    return spec, notes


def is_written(schedule: GivenSchedule | None) -> bool:
    """Return whether the schedule is an example or hand-written, and not taken from a run."""
    if schedule is None or is_spec(schedule.data):
        return False
    return not any(fault.is_generated for fault in schedule.faults)


def with_model(spec: RunSpec, options: ModelOptions, stored: RunSpec | None, is_implied: bool) -> RunSpec:
    """Return the spec with its flaws. A stored run that had them gets those of its new release or mode."""
    if stored is None:
        spec = as_released(spec, doubts_model=True) if is_implied else spec
    elif spec.flaws is not None and (exact_release(spec), spec.mode) != (exact_release(stored), stored.mode):
        spec = as_released(spec, doubts_model=bool(stored.doubted_flaws))
    return with_chosen_model(spec, options)
