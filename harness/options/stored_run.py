"""Applies the options of `run` and `campaign` to the stored run that `--schedule` names.

The stored spec is the starting point. An option overrides only its own part, and what must change with that.
"""

from collections.abc import Mapping
from dataclasses import replace
from itertools import cycle, islice
from typing import Any

from fencepost.harness.options.configuration_files import Configuration
from fencepost.harness.options.given import DEFAULT_CLIENTS, NO_BUG, SimulationOptions
from fencepost.harness.options.option_effects import OF_MEMBERS
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.generators.clients import sent_as_configured
from fencepost.harness.spec.run_spec import PLAIN, TRANSACTIONS, RunSpec
from fencepost.harness.spec.stored_changes import SETTINGS, kind_of_workload
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.errors import InputError
from fencepost.histories.workload import Op
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.configuration.client import CLASSIC_GROUP_PROPERTIES
from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED
from fencepost.model.configuration.known import KAFKA_DEFAULT_ORIGIN, KAFKA_VERSION
from fencepost.model.configuration.shape import Shape

#: Each write of a workload has its own values of these.
_OF_WRITES = ("acks", "enable.idempotence", "retries")
_PROTOCOL = "group.protocol"


def with_typed_options(
    stored: RunSpec, given: RunSpec, options: SimulationOptions, configuration: Configuration, source: str
) -> RunSpec:
    """Return the stored run with what the options change, except for its seed and its code.

    given: the spec that the options describe by themselves.
    Raises InputError for a part of the stored run that no longer fits.
    """
    # A file of ZooKeeper alone says nothing of the brokers, whose defaults would change with the profile.
    has_own_brokers = bool(options.files or options.bootstrap_server)
    has_other_times = has_own_brokers and stored.profile not in (AS_CONFIGURED, SHORTENED)
    spec = replace(
        stored,
        mode=given.mode,
        profile=given.profile if options.profile or has_other_times else stored.profile,
        shape=_shape(stored.shape, given.shape, options, configuration),
        duration_us=options.duration or stored.duration_us,
        bugs=given.bugs if options.bugs else stored.bugs,
        plugins=tuple(plugin for plugin in stored.plugins if not (plugin.changes and NO_BUG in options.bugs)),
        excuses=stored.excuses and given.excuses,
        faults=given.faults,
        renumbered_nodes=given.renumbered_nodes if has_own_brokers else stored.renumbered_nodes,
    )
    spec = _with_settings(spec, stored, given, options).with_release(options.kafka_version)
    if spec.release != stored.release if spec.mode == stored.mode else options.kafka_version:
        spec = replace(spec, sources={name: origin for name, origin in spec.sources.items() if name != KAFKA_VERSION})
    if spec.mode != stored.mode:
        _check_mode(spec, source)
    kind = options.workload_kind or kind_of_workload(stored)
    if _changed(stored.producer_properties, spec.producer_properties, "transactional.id") and kind == PLAIN:
        kind = options.workload_kind or TRANSACTIONS
    has_topics = configuration.described is not None and bool(configuration.described.topics)
    is_written = any(operation.is_hand_written for operation in stored.operations)
    is_replaced = is_written and bool(options.workload_kind)
    if not (is_replaced or kind != kind_of_workload(stored) or has_topics or _needs_other_operations(stored, spec)):
        return _with_fitting_operations(stored, spec)
    if is_written and not is_replaced:
        raise InputError(
            f"{source}: its hand-written operations cannot follow these options; repeat the run's own command with "
            f"them, or add --workload {kind} for generated operations"
        )
    return replace(spec, workload=None, workload_kind=kind)


def _shape(stored: Shape, given: Shape, options: SimulationOptions, configuration: Configuration) -> Shape:
    files, names = configuration.cluster, list[str]()
    if files.brokers:
        names += ["brokers", "own_broker_ids", "racks"]
    if files.controllers:
        names += ["controllers", "own_controller_ids", "controller_racks"]
    if files.zookeepers or configuration.ensemble.servers:
        names += ["zookeepers", "zookeeper_racks"]
    if files.combined is not None:
        names.append("combined")
    if options.has_clients or options.clients != DEFAULT_CLIENTS:
        names.append("clients")
    names += [name for name in ("brokers", "controllers", "zookeepers", "combined") if getattr(options, name)]
    shape = replace(stored, **{name: getattr(given, name) for name in names})
    return replace(
        shape,
        racks=tuple(islice(cycle(shape.racks), shape.brokers)),
        controller_racks=tuple(islice(cycle(shape.controller_racks), shape.controllers)),
        zookeeper_racks=tuple(islice(cycle(shape.zookeeper_racks), shape.zookeepers)),
    )


def _with_settings(spec: RunSpec, stored: RunSpec, given: RunSpec, options: SimulationOptions) -> RunSpec:
    """Return the spec with the given settings over the stored ones."""
    files = tuple(f"{file}{end}" for file in (*options.files, options.producer_properties) if file for end in " :/")
    has_other_protocol = _changed(
        stored.consumer_properties, stored.consumer_properties | given.consumer_properties, _PROTOCOL
    )

    def is_outdated(name: str) -> bool:
        origin = stored.sources.get(name, "")
        if origin == GENERATED:  # the seed has chosen it for the stored mode and protocol
            is_of_protocol = name in (*CLASSIC_GROUP_PROPERTIES, "group.remote.assignor")
            return spec.mode != stored.mode or (has_other_protocol and is_of_protocol)
        return f"{origin} ".startswith(files)  # that file is read again, and may have lost the line

    fields: dict[str, Any] = {}
    sources = {name: origin for name, origin in stored.sources.items() if not is_outdated(name)}
    for field in SETTINGS:
        kept = {name: value for name, value in getattr(stored, field).items() if not is_outdated(name)}
        for name, value in getattr(given, field).items():
            # The producers' reader adds Kafka's `acks`, which nobody has typed.
            is_default = given.sources.get(name) == KAFKA_DEFAULT_ORIGIN
            if kept.get(name) != value and (not is_default or (options.producer_properties and name not in kept)):
                kept[name] = value
                sources.pop(name, None)
                sources |= {name: given.sources[name]} if name in given.sources else {}
        fields[field] = kept
    return replace(spec, sources=sources, **fields)


def _changed(stored: Mapping[str, str], settings: Mapping[str, str], *names: str) -> bool:
    return any(stored.get(name) != settings.get(name) for name in names)


def _check_mode(spec: RunSpec, source: str) -> None:
    """Raise InputError for a part of the stored run that its new mode does not have."""
    unfit = f"{source}: the stored run does not fit --mode {spec.mode}"
    if spec.shape.combined and spec.mode != "kraft":
        raise InputError(f"{unfit}: its nodes are combined; leave --mode out")
    if spec.zookeeper_properties and spec.mode == "kraft":
        raise InputError(f"{unfit}: it sets ZooKeeper's {min(spec.zookeeper_properties)}; take that out of the file")
    try:
        composer_with(spec.bugs, spec.mode, ())
    except InputError as error:
        raise InputError(f"{unfit}: {error}; or add --bug {NO_BUG}") from None


def _needs_other_operations(stored: RunSpec, spec: RunSpec) -> bool:
    """Return whether the stored operations cannot follow the changes, so that the seed must generate new ones."""
    removed = set(stored.shape.broker_ids()) - set(spec.shape.broker_ids())
    placements = (
        brokers for operation in stored.operations for brokers in (operation.replicas, *(operation.assignments or ()))
    )
    return (
        (spec.duration_us, spec.shape.clients) != (stored.duration_us, stored.shape.clients)
        or (spec.mode != stored.mode and any(fault.is_generated for fault in stored.schedule))
        or spec.consumer_config != stored.consumer_config
        or _changed(stored.consumer_properties, spec.consumer_properties, *OF_MEMBERS, "isolation.level")
        or any(removed.intersection(brokers or ()) for brokers in placements)
    )


def _with_fitting_operations(stored: RunSpec, spec: RunSpec) -> RunSpec:
    """Put the changed settings into the stored operations, whose own values would otherwise win."""
    if spec.workload is None:
        return spec
    operations = list(spec.operations)
    before, replicas = (
        min(config_of(run_spec).kafka.default_replication_factor, run_spec.shape.brokers) for run_spec in (stored, spec)
    )
    created = {operation.key for operation in operations if operation.f == "create-topic"}
    configured = created.intersection(TOPICS) or created
    configs = dict(spec.topic_config.items() - stored.topic_config.items())
    for position, operation in enumerate(operations):
        if operation.f == "create-topic" and operation.replication_factor == before != replicas:
            operations[position] |= Op(replication_factor=replicas)
        if operation.f == "create-topic" and operation.key in configured and configs:
            operations[position] |= Op(configs={**operation.configs, **dict(sorted(configs.items()))})
    if _changed(stored.producer_properties, spec.producer_properties, *_OF_WRITES):
        operations = sent_as_configured(operations, config_of(spec).producer)
    return spec if operations == list(stored.operations) else spec.with_operations(operations)
