"""Applies the options of `run` and `campaign` to the stored run that `--schedule` names.

The stored spec is the starting point. An option overrides only its own part, and what must change with that.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import cycle, islice
from typing import Any

from fencepost.harness.options.configuration_files import Configuration
from fencepost.harness.options.given import DEFAULT_CLIENTS, NO_BUG, SimulationOptions
from fencepost.harness.options.option_effects import OF_MEMBERS
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.generators.clients import sent_as_configured
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.run_spec import (
    PLAIN,
    SHARE,
    TIERED,
    TRANSACTIONS,
    RunSpec,
    config_of,
    uses_share_groups,
    uses_tiered_topics,
    uses_transactions,
)
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import duration
from fencepost.histories.text.plurals import count
from fencepost.histories.workload import Op
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.configuration.client import CLASSIC_GROUP_PROPERTIES
from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED
from fencepost.model.configuration.known import KAFKA_DEFAULT_ORIGIN, KAFKA_VERSION
from fencepost.model.configuration.shape import Shape

#: The fields of a spec that have settings, and what a note calls their owners.
_SETTINGS = {
    "properties": "",
    "topic_config": "topics' ",
    "zookeeper_properties": "ZooKeeper's ",
    "producer_properties": "producers' ",
    "consumer_properties": "consumers' ",
    "consumer_config": "consumers' ",
}
#: Each write of a workload has its own values of these.
_OF_WRITES = ("acks", "enable.idempotence", "retries")
_PROTOCOL = "group.protocol"
_MOST_SHOWN = 12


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
        plugins=tuple(one for one in stored.plugins if not (one.changes and NO_BUG in options.bugs)),
        excuses=stored.excuses and given.excuses,
        faults=given.faults,
    )
    spec = _with_settings(spec, stored, given, options).with_release(options.kafka_version)
    if spec.release != stored.release if spec.mode == stored.mode else options.kafka_version:
        spec = replace(spec, sources={name: one for name, one in spec.sources.items() if name != KAFKA_VERSION})
    if spec.mode != stored.mode:
        _check_mode(spec, source)
    kind = options.workload_kind or _workload_kind(stored)
    if _changed(stored.producer_properties, spec.producer_properties, "transactional.id") and kind == PLAIN:
        kind = options.workload_kind or TRANSACTIONS
    has_topics = configuration.described is not None and bool(configuration.described.topics)
    is_written = any(operation.asked for operation in stored.operations)
    is_replaced = is_written and bool(options.workload_kind)
    if not (is_replaced or kind != _workload_kind(stored) or has_topics or _needs_other_operations(stored, spec)):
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
    for field in _SETTINGS:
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


def _workload_kind(spec: RunSpec) -> str:
    if uses_tiered_topics(spec):
        return TIERED
    return SHARE if uses_share_groups(spec) else TRANSACTIONS if uses_transactions(spec) else PLAIN


def _needs_other_operations(stored: RunSpec, spec: RunSpec) -> bool:
    """Return whether the stored operations cannot follow the changes, so that the seed must generate new ones."""
    removed = set(stored.shape.broker_ids()) - set(spec.shape.broker_ids())
    placements = (brokers for one in stored.operations for brokers in (one.replicas, *(one.assignments or ())))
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
        min(config_of(one).kafka.default_replication_factor, one.shape.brokers) for one in (stored, spec)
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


def with_missing_reads(spec: RunSpec, source: str) -> tuple[RunSpec, list[str]]:
    """Return a run that is to try a change with a final read of all that it writes, and a note if it lacked one.

    Shrinking removes the reads that the failure does not need. Without them, a change would pass and still lose data.
    """
    if spec.workload is None or spec.procedure is not None:
        return spec, []
    times = phases(spec.mode, spec.duration_us, config_of(spec), spec.shape)
    operations = with_final_reads(list(spec.operations), spec.shape.clients, times)
    if not (added := len(operations) - len(spec.operations)):
        return spec, []
    return spec.with_operations(operations), [f"{source}: added {count(added, 'final read')}, so that a loss shows"]


def changes_from(stored: RunSpec, spec: RunSpec, source: str) -> list[str]:
    """Return a note on all that differs from the stored run, or none. Plugins and Kafka's code have their own."""
    found = [f"{what} {new} instead of {old}" for what, old, new in _compared(stored, spec) if old != new]
    if len(found) > _MOST_SHOWN:
        found[_MOST_SHOWN:] = [f"and {len(found) - _MOST_SHOWN} more"]
    if spec.workload is None and stored.workload is not None:
        found.append("so the seed generates new operations")
    return [f"{source}: changed from the stored run: {'; '.join(found)}"] if found else []


def _compared(stored: RunSpec, spec: RunSpec) -> Iterator[tuple[str, object, object]]:
    """Yield each part of a run, with its stored and its new value. Settings that are gone come last."""
    both = stored, spec
    yield "mode", stored.mode, spec.mode
    yield "seed", stored.seed, spec.seed
    yield "profile", stored.profile, spec.profile
    for name in ("brokers", "controllers", "zookeepers", "clients", "combined"):
        yield name, str(getattr(stored.shape, name)).lower(), str(getattr(spec.shape, name)).lower()
    if stored.shape.brokers == spec.shape.brokers:
        yield "broker ids", list(stored.shape.broker_ids()), list(spec.shape.broker_ids())
        yield "racks", list(stored.shape.racks) or "none", list(spec.shape.racks) or "none"
    yield "duration", duration(stored.duration_us), duration(spec.duration_us)
    yield "workload", _workload_kind(stored), spec.workload_kind or _workload_kind(spec)
    yield "bugs", ", ".join(stored.bugs) or "none", ", ".join(spec.bugs) or "none"
    yield "Kafka", _release(stored), _release(spec)
    old, new = ("repaired" if one.flaws is None else "as released" for one in both)
    yield "the model", old, new
    old, new = ("tolerated" if one.excuses else "violations" for one in both)
    yield "losses by design", old, new
    settings = [(field, name) for field in _SETTINGS for name in getattr(stored, field) | getattr(spec, field)]
    for field, name in sorted(settings, key=lambda pair: pair[1] not in getattr(spec, pair[0])):
        if name != KAFKA_VERSION:
            old, new = (getattr(one, field).get(name, "the default") for one in both)
            yield f"{_SETTINGS[field]}{name}", old, new


def _release(spec: RunSpec) -> str:
    return f"{spec.properties[KAFKA_VERSION]}.{spec.kafka_patch}" if KAFKA_VERSION in spec.properties else "the default"
