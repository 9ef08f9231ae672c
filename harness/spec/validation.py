"""Refuses a spec, the input of a simulated run, if it cannot be run.

Each function raises InputError at the first mistake. `where` names the file or the option that the user must correct,
and begins the message.
"""

from dataclasses import replace
from typing import Any

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_transactions
from fencepost.harness.spec.fault_times import ready_at
from fencepost.harness.spec.generators.generation import groups_of
from fencepost.harness.spec.generators.own_workload import with_own_operations
from fencepost.harness.spec.given_settings import with_producer_fields
from fencepost.harness.spec.operations.reading import read_operations
from fencepost.harness.spec.procedures.validation import check_procedure
from fencepost.harness.spec.run_spec import MAX_DURATION_US, MIN_DURATION_US, RunSpec
from fencepost.harness.spec.schedule_checks import check_schedule_fits
from fencepost.harness.spec.shape_checks import check_assignments, check_groups, check_racks, check_shape
from fencepost.harness.spec.stored_list import StoredList
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.written_faults import read_written_faults
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import seconds
from fencepost.histories.workload import Op
from fencepost.model.configuration.checked import (
    read_old_consumer_properties,
    read_server_properties,
    read_topic_properties,
)
from fencepost.model.configuration.checked_zookeeper import read_zookeeper_properties
from fencepost.model.configuration.client import read_client_file
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import (
    RELEASE_OF_MODE,
    client_fields,
    modelled_fields,
    old_consumer_fields,
    zookeeper_fields,
)
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.resource_settings import check_topic, static_values
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError, WrongFaultError
from fencepost.nemesis.schedule.reading import schedule_from_data


def check_spec(spec: RunSpec, where: str, schedule: str | None = None, hand_written: bool = False) -> None:
    """Raise InputError if the spec cannot be run.

    schedule: the name of the schedule's file in messages, if it differs from `where`.
    hand_written: also refuse faults that could never be injected, and operations that could never start.
    """
    check_shape(spec.shape, where)
    if spec.abilities.has_real_servers:
        check_duration(spec.duration_us, where)
    check_racks(spec.shape, spec.mode, where)
    spec = in_stored_form(spec, schedule or where)
    _check_each_setting(spec, where)
    _check_modelled(spec, where)
    config = config_of(spec)
    _check_topic_settings(spec, config, where)
    check_assignments(spec.assignments, spec.shape, config.kafka, where)
    spec = with_own_operations(spec)
    if config.consumer.is_used and uses_transactions(spec):
        raise InputError(f"{where}: consumers before Kafka 0.9 know no transactions; leave their properties out")
    if spec.procedure is not None:
        check_procedure(spec, schedule or where)
    if spec.faults is not None:
        check_schedule_fits(spec, config, schedule or where, hand_written, groups_of(spec))
    if spec.workload is not None:
        check_groups(config, spec.mode, spec.operations)
    if hand_written:
        _check_last_operation(spec, config, schedule or where)


def _check_each_setting(spec: RunSpec, where: str) -> None:
    """Read all settings, because the readers refuse wrong names and values."""

    def properties(settings: dict[str, str]) -> list[Property]:
        return [Property(name, value, where) for name, value in settings.items()]

    read_server_properties(properties(spec.properties))
    read_topic_properties(properties(spec.topic_config))
    read_old_consumer_properties(properties(spec.consumer_config))
    read_client_file(properties(spec.producer_properties), "producer", RELEASE_OF_MODE[spec.mode])
    read_client_file(properties(spec.consumer_properties), "consumer", RELEASE_OF_MODE[spec.mode])
    read_zookeeper_properties(properties(spec.zookeeper_properties), typed=True)


def _check_modelled(spec: RunSpec, where: str) -> None:
    """Refuse a setting that Kafka accepts, but the model lacks. Only options and files can give those."""
    parts = (
        ("properties", spec.properties, modelled_fields(), "--broker-property"),
        ("producer_properties", spec.producer_properties, client_fields(), "--producer-property"),
        ("consumer_properties", spec.consumer_properties, client_fields(), "--consumer-property"),
        ("zookeeper_properties", spec.zookeeper_properties, zookeeper_fields(), "--zookeeper-properties"),
        ("consumer_config", spec.consumer_config, old_consumer_fields(), None),
    )
    for part, settings, modelled, option in parts:
        if lacking := [name for name in settings if name not in modelled]:
            advice = f", and give it to whole Kafka with {option}" if option else ""
            raise InputError(f"{where}: {part}: {lacking[0]:.60} is not modelled; take it out{advice}")


def _check_topic_settings(spec: RunSpec, config: EffectiveConfig, where: str) -> None:
    """Check that the topics' settings fit the release and the brokers' settings."""
    if (release := spec.release) is not None:
        check_topic(spec.topic_config, release.name, spec.mode, static_values(config.properties, release.name), where)
    min_isr = spec.topic_config.get("min.insync.replicas")
    if min_isr is not None and int(min_isr) > config.kafka.default_replication_factor:
        raise InputError(
            f"{where}: min.insync.replicas={min_isr}: must be at most "
            f"default.replication.factor ({config.kafka.default_replication_factor})"
        )


def _check_last_operation(spec: RunSpec, config: EffectiveConfig, where: str) -> None:
    """Check that the last operation is due before the run ends."""
    if not spec.workload:
        return
    last = max(spec.operations, key=lambda operation: operation.at_us)
    end_us = phases(spec.mode, spec.duration_us, config, spec.shape).end_us
    if last.at_us >= end_us:
        raise InputError(
            f"{where}: a {last.f} is due at {seconds(last.at_us)}, but the run ends "
            f"at {seconds(end_us)}; give it an earlier `at`, or the run a longer duration"
        )


def in_stored_form(spec: RunSpec, where: str) -> RunSpec:
    """Return the spec with its operations and faults read: short forms and Kafka's spellings are converted.

    Raises InputError, which names the operation or the fault, and the field.
    """
    workload, faults = spec.workload, spec.faults
    if workload is not None:
        workload = read_operations(
            with_producer_fields(workload, spec), where, spec.shape.clients, spec.abilities.has_java_clients
        )
        workload = StoredList(workload, map(Op.from_data, workload))
    if isinstance(faults, list | tuple):
        faults = [written.stored for written in read_written_faults(faults, where, ready_at(spec.profile), spec)]
    if faults is not None:
        faults = StoredList(faults, check_faults(faults, where))
    return replace(spec, workload=workload, faults=faults)


def check_duration(duration_us: int | None, where: str) -> None:
    """Raise InputError if a fault phase of this length is too short or too long."""
    if duration_us is not None and duration_us > MAX_DURATION_US:
        raise InputError(f"{where}: a run can last at most 24h, because its history is kept in memory; use more runs")
    if duration_us is not None and duration_us < MIN_DURATION_US:
        raise InputError(f"{where}: must be at least 1s; a cluster needs that long to start")


def check_faults(faults: Any, where: str) -> list[Fault]:
    """Read a schedule. Raises InputError, which names the fault and the field."""
    if not isinstance(faults, list):
        raise InputError(
            f"{where}: a schedule must be a list of faults, as in [{{...}}, {{...}}], not {_json_word(faults)}"
        )
    try:
        schedule = schedule_from_data(faults, where)
    except FaultError as error:
        raise WrongFaultError.of(error) from None
    for index, fault in enumerate(schedule):
        if fault.setting is not None:
            name, _, value = fault.setting.partition("=")
            read_topic_properties([Property(name, value, f"{where}: fault {index}: setting")])
    return schedule


def _json_word(value: Any) -> str:
    return {dict: "an object without a list `faults`", str: "a text", type(None): "null"}.get(type(value), "a number")
