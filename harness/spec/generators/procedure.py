"""Fits the generated workload to a procedure, whose length is not known in advance.

The workload is generated for one period, which repeats until the steps are done. Its operations of the recovery period
are stored after the spec's duration, the latest time for the heal, and move forward with the heal.

Random operations may miss the one broker that a step damages. So the last client is a *canary*: it is the steady
`writer` of a partition on every broker, commits an offset on every coordinator, and changes the metadata.
"""

import itertools
from collections.abc import Iterable, Sequence
from dataclasses import replace
from operator import attrgetter

from fencepost.harness.spec.generated_cluster import given_producer_properties
from fencepost.harness.spec.generators.clients import new_topic, one_write, sent_as_configured, services_us
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.generators.queues import in_queues
from fencepost.harness.spec.generators.writer import rounds_us, steady_writes
from fencepost.harness.spec.run_spec import GENERATED_DURATION_US, RunSpec
from fencepost.harness.spec.timing import Phases
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.procedures.steps import Action

CANARY = "canary"
_CHANGED_SETTING = "delete.retention.ms"
#: A record that has expired could not show a loss.
_KEPT_FOREVER = {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}


def one_period_of(spec: RunSpec) -> RunSpec:
    """Return the spec for which the ordinary workload is generated: one period, without the canary's client."""
    shape = replace(spec.shape, clients=max(1, spec.shape.clients - 1))
    return replace(spec, duration_us=min(spec.duration_us, GENERATED_DURATION_US), shape=shape)


def with_repeated_workload(spec: RunSpec, ordinary: Sequence[Op], config: EffectiveConfig, period: Phases) -> RunSpec:
    """Return the spec of a procedure with the ordinary workload of one period, and the canary."""
    assert spec.procedure is not None
    # The operator decides where replicas are. A new topic could put some on a drained broker.
    drains = any(step.action is Action.DRAIN for step in spec.procedure.steps)
    kept = [
        operation
        for operation in ordinary
        if operation.f != "reassign" and not (drains and operation.f == "create-topic" and not operation.retry)
    ]
    kept += in_queues(_canary(spec, config, period, period.heal_us))
    later_us = spec.duration_us - period.heal_us
    operations = [
        operation | Op(at_us=operation.at_us + later_us) if operation.at_us >= period.heal_us else operation
        for operation in with_final_reads(kept, spec.shape.clients, period)
    ]
    return replace(spec, procedure=replace(spec.procedure, load_period_us=period.heal_us)).with_operations(operations)


def with_canary(spec: RunSpec, config: EffectiveConfig, times: Phases) -> RunSpec:
    """Add what a written workload needs to show the steps' harm: data before them, and writes and reads after them."""
    written = spec.operations
    if spec.procedure is None or all(step.action is Action.WAIT for step in spec.procedure.steps):
        return spec
    if any((operation.key, operation.name) == (CANARY, _CHANGED_SETTING) for operation in written):
        return spec  # It is complete, as in a stored run.
    client = spec.shape.clients
    spec = replace(spec, shape=replace(spec.shape, clients=client + 1))
    partitions = {(operation.topic, operation.partition) for operation in written if operation.f == "produce"}
    closing = [one_write(services_us(times), client, *name) | Op(quiet="service") for name in sorted(partitions)]
    canary = _canary(spec, config, times, 2 * times.faults_us)
    return spec.with_operations(with_final_reads([*written, *canary, *closing], client + 1, times))


def _canary(spec: RunSpec, config: EffectiveConfig, period: Phases, until_us: int) -> list[Op]:
    kafka, client, brokers = config.kafka, spec.shape.clients - 1, spec.shape.brokers
    topic = new_topic(
        CANARY, brokers, min(kafka.default_replication_factor, brokers), spec.topic_config | _KEPT_FOREVER
    )
    operations = [topic | Op(at_us=period.faults_us * 3 // 10, retry=True, repeat_until_us=services_us(period))]
    partitions, rounds = [(CANARY, index) for index in range(brokers)], rounds_us(kafka, period, until_us)
    operations += [write for write in steady_writes(partitions, [client], rounds) if write.at_us < until_us]
    groups = _groups(spec, config)
    for number, at_us in enumerate(rounds, 1):
        commits = [Op("commit-offsets", group=group, offsets=[(CANARY, 0, number)]) for group in groups]
        change = Op("alter-config", key=CANARY, name=_CHANGED_SETTING, value=str(86_400_000 + number))
        operations += [operation | Op(at_us=at_us) for operation in (*commits, change)]
    operations += [one_write(services_us(period), client, *partition) | Op(quiet="service") for partition in partitions]
    operations = sorted((operation | Op(client=client) for operation in operations), key=attrgetter("at_us"))
    return sent_as_configured(operations, config.producer) if given_producer_properties(spec) else operations


def _groups(spec: RunSpec, config: EffectiveConfig) -> list[str]:
    """Return a group for each of the first partitions of __consumer_offsets, which Kafka gives to different leaders."""
    kafka, shape = config.kafka, spec.shape
    if config.consumer.is_used or kafka.offsets_topic_replication_factor > shape.brokers:
        return []
    # With racks of unequal size, it takes more partitions to reach every broker.
    wanted = len(spec.assignments.get(OFFSETS_TOPIC, ())) or shape.brokers * max(1, len(set(shape.racks)))
    partitions = kafka.offsets_topic_num_partitions
    names = (f"{CANARY}-group-{number}" for number in itertools.count())
    return [
        next(name for name in names if group_partition(name, partitions, kafka.coordinator_hash) == index)
        for index in range(min(wanted, partitions))
    ]


def canary_keys(operations: Iterable[Op]) -> set[tuple[str, str | None]]:
    """Return the name and the key that the events of the canary's writes and commits have."""
    return {
        (operation.f, operation.group or f"{operation.topic}-{operation.partition}")
        for operation in operations
        if operation.f in ("produce", "commit-offsets") and operation.quiet is None
        if (operation.group or operation.topic).startswith(CANARY)
    }
