"""Turns the arguments of `cluster.run` into a spec. They override the marker, which overrides a strategy's choice."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from hypothesis import currently_in_test_context, note

from fencepost.harness.property.cluster.given_faults import Faults, check_written, read_faults
from fencepost.harness.property.cluster.marker import with_properties, with_sources
from fencepost.harness.property.context import context
from fencepost.harness.property.defaults import QUORUM, SIZES, TOPICS, ClusterSettings, GeneratedCluster
from fencepost.harness.property.examples import defer, note_tested, warn
from fencepost.harness.property.strategies.campaign_runs import CampaignRun, campaign_run
from fencepost.harness.property.strategies.clusters import GeneratedFaults, spec_for
from fencepost.harness.property.strategies.operations import ClientOperation, framed
from fencepost.harness.simulation.plugin_use import is_unused, unused_parts
from fencepost.harness.spec.configuration import with_required_quorum
from fencepost.harness.spec.contents import uses_share_groups, uses_tiered_topics, uses_transactions
from fencepost.harness.spec.fault_times import long_enough, ready_at, ready_with_files
from fencepost.harness.spec.given_settings import OF_PRODUCER, following_settings, with_producer_fields
from fencepost.harness.spec.operations.reading import read_written
from fencepost.harness.spec.run_spec import (
    DEFAULT_DURATION_US,
    SHARE,
    TIERED,
    TRANSACTIONS,
    RunSpec,
    names_own_workload,
)
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import duration, read_duration
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.lines import showing_example

Workload = Iterable[dict[str, Any]] | str


def _with_arguments(
    settings: ClusterSettings, shape: Shape | None, properties: Mapping[str, Any] | None, where: str
) -> ClusterSettings:
    """Return the marker's settings, overridden by the arguments of one `cluster.run`. Raises InputError."""
    if shape is not None:
        if not isinstance(shape, Shape):
            raise InputError(f"{where}: shape={shape!r:.60}: must be a fencepost.Shape")
        settings = ClusterSettings(replace(settings.spec, shape=shape), settings.given.union(SIZES))
    if properties is not None:
        settings = ClusterSettings(with_properties(settings.spec, properties, where), settings.given | {"properties"})
    return settings


def spec_of_run(
    marked: ClusterSettings,
    faults: Faults | None,
    workload: Workload | None,
    where: str,
    shape: Shape | None = None,
    properties: Mapping[str, Any] | None = None,
) -> RunSpec:
    """Return the spec with these faults and operations; None generates them from the seed. Raises InputError."""
    if "schedule" in marked.given:
        if (faults, workload, shape, properties) != (None,) * 4:
            raise InputError(f"{where}: the marker's schedule is a whole run; call `cluster.run()` without arguments")
        return marked.spec
    settings = _with_arguments(marked, shape, properties, where)
    if isinstance(faults, str | Iterator):
        faults = [faults] if isinstance(faults, str) else list(faults)
    spec, has_lines = settings.spec, False
    if faults is not None:
        settings, schedule = _for_written_faults(settings, faults, where)
        spec, has_lines = replace(settings.spec, faults=schedule.stored), schedule.has_lines
    cluster = faults.cluster if isinstance(faults, GeneratedFaults) else context.generated
    if isinstance(workload, Iterable) and not isinstance(workload, str | Mapping):
        workload = list(workload)
    run = None
    if cluster is not None and cluster.campaign_seed is not None:
        run = campaign_run(marked, cluster.campaign_seed)
        if settings is marked and isinstance(faults, GeneratedFaults) and (whole := _as_part_of(run, spec, workload)):
            note_tested(spec.workload_kind)
            return whole
        # The test has changed the case or its cluster, so the rest of the campaign's run may no longer fit.
        cluster = GeneratedCluster(QUORUM)
        if faults is not None:
            spec = spec.with_schedule(run.portable_faults(spec.schedule))
    if cluster is not None and faults is not None:
        spec = replace(_on_generated_cluster(settings, cluster, spec.schedule, where), faults=spec.faults)
        if not isinstance(faults, GeneratedFaults):
            note_cluster(settings.spec, spec)
    if run is not None and isinstance(workload, list):
        workload = list(run.portable_workload(workload, spec))
    topics = TOPICS if cluster is None else cluster.topics
    with showing_example(has_lines):
        return _with_workload(with_required_quorum(spec), workload, topics, where)


def _for_written_faults(settings: ClusterSettings, faults: Faults, where: str) -> tuple[ClusterSettings, GivenSchedule]:
    """Read the faults, and give the written ones the timeouts, the quorum and the time that the command line would."""
    spec, is_fixed = settings.spec, "duration" in settings.given
    has_files = spec.profile == SHORTENED
    read, given_us = partial(read_faults, faults, spec, where), spec.duration_us if is_fixed else None
    ready = ready_with_files(spec, given_us, lambda at: read(at).of_lines) if has_files else ready_at(spec.profile)
    schedule = read(ready)
    if not schedule.written:
        return settings, schedule
    if has_files:
        spec = replace(spec, profile=AS_CONFIGURED, duration_us=spec.duration_us if is_fixed else DEFAULT_DURATION_US)
    needed = settings.quorums_for([schedule.faults[position] for position in schedule.written])
    sizes: dict[str, Any] = dict.fromkeys(needed, QUORUM)
    spec = replace(spec, shape=replace(spec.shape, **sizes))
    duration_us = long_enough(replace(spec, faults=schedule.stored), schedule.written, is_fixed, where).duration_us
    if (spec := replace(spec, duration_us=duration_us)) == settings.spec:
        return settings, schedule
    return ClusterSettings(spec, settings.given), schedule


def _with_workload(spec: RunSpec, workload: Workload | None, topics: Sequence[str], where: str) -> RunSpec:
    spec = confirming_properties(spec, ())
    if isinstance(workload, str):
        spec = replace(spec, workload_kind=workload)
    elif workload is not None:
        spec = _with_written(spec, workload, where)
    # `framed` adds the creation of the topics, and the final writes and reads.
    whole = spec if spec.workload is None else replace(spec, workload=framed(spec.workload, spec, topics))
    check_written(whole, where)
    expect_workload(spec, where)
    for plugin in spec.plugins:
        if is_unused(spec, plugin):
            warn(f"{where}: {unused_parts(spec, plugin)[0]}")
    return whole


def _with_written(spec: RunSpec, workload: Iterable[dict[str, Any]], where: str) -> RunSpec:
    """A strategy's writes follow the marker's producers, as those of a seed do."""
    if spec.producer_properties and isinstance(workload, list):
        workload = [
            {name: value for name, value in operation.items() if name not in OF_PRODUCER}
            if isinstance(operation, ClientOperation) and operation["f"] == "produce"
            else operation
            for operation in workload
        ]
    spec = replace(spec, workload=read_written(with_producer_fields(workload, spec), where, spec.shape.clients))
    operations = following_settings(list(spec.operations), spec, where)
    spec = confirming_properties(spec, operations)
    return spec if tuple(operations) == spec.operations else spec.with_operations(operations)


def confirming_properties(spec: RunSpec, operations: Sequence[Op], are_steps: bool = False) -> RunSpec:
    """Return the spec whose history must confirm the test's `properties`, if a fault or an operation may override one.

    A strategy's changes of settings do not count, because the test has not written them. Those of its steps do.
    """
    kinds = {operation.f for operation in operations}
    has_changes = not kinds.isdisjoint(("alter-config", "alter-broker-config"))
    is_written = are_steps or any(operation.asked for operation in operations)
    by_operation = "create-topic" in kinds or (has_changes and is_written)
    by_fault = any(fault.setting and not fault.is_generated for fault in spec.schedule)
    return with_sources(spec) if by_operation or by_fault else spec


def _is_generated(schedule: Sequence[Fault]) -> bool:
    return all(fault.is_generated for fault in schedule)


def _on_generated_cluster(
    settings: ClusterSettings, cluster: GeneratedCluster, schedule: Sequence[Fault], where: str
) -> RunSpec:
    if _is_generated(schedule):
        spec = spec_for(cluster, settings, schedule)
    else:  # a written fault is meant for the nodes and the times that the test states
        spec = spec_for(replace(cluster, quorum=None), settings)
    if cluster.duration is not None and read_duration(cluster.duration) > spec.duration_us:
        warn(f"{where}: the strategy has a longer duration than the marker, so its late faults are skipped; give one")
    if cluster.brokers is not None and cluster.brokers > spec.shape.brokers:
        warn(f"{where}: the strategy has more brokers than the cluster; give the number once")
    return spec


def _as_part_of(run: CampaignRun, spec: RunSpec, workload: Workload | None) -> RunSpec | None:
    """Return the spec of a campaign's run, reduced to the faults of `spec` and the operations of `workload`.

    Returns None if the test has added faults or operations of its own, so that the example is no part of that run.
    """
    load = [operation.to_data() for operation in run.load]
    if (
        not _is_generated(spec.schedule)
        or not isinstance(workload, list)
        or any(entry not in load for entry in workload)
    ):
        return None
    operations = sorted([*run.frame, *map(Op.from_data, workload)], key=lambda operation: operation.at_us)
    return replace(run.spec, seed=spec.seed, faults=spec.faults).with_operations(operations)


def note_cluster(marked: RunSpec, spec: RunSpec) -> None:
    """Have Hypothesis print the marker that repeats this example, if a strategy has chosen another cluster."""
    changed = [name for name in SIZES if getattr(spec.shape, name) != getattr(marked.shape, name)]
    arguments = [f"{name}={getattr(spec.shape, name)}" for name in changed]
    if spec.duration_us != marked.duration_us:
        arguments.append(f'duration="{duration(spec.duration_us).replace(" ", "")}"')
    if arguments and currently_in_test_context():
        note(f"# with @pytest.mark.fencepost({', '.join(arguments)})")


def expect_workload(spec: RunSpec, where: str) -> None:
    """Raise InputError if the marker names a workload, such as transactions, that the test's operations lack.

    Under Hypothesis, the example is set aside.
    """
    kind = spec.workload_kind
    if names_own_workload(spec) and spec.workload is not None:
        raise InputError(f'{where}: the test has workload="{kind}", and operations of its own; remove one of them')
    signs = {
        TRANSACTIONS: ("txn", uses_transactions),
        SHARE: ("share-poll", uses_share_groups),
        TIERED: ("create-topic with remote.storage.enable", uses_tiered_topics),
    }
    if kind not in signs:
        return
    operation, is_used = signs[kind]
    reason = f'the test has workload="{kind}", but no operation is a {operation}; add one, or remove the setting'
    if is_used(spec):
        note_tested(kind)
    elif not defer(kind, reason):
        raise InputError(f"{where}: {reason}")
