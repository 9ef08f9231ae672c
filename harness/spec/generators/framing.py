"""Adds to a user's operations what the checkers need: topics before them, and late writes and final reads after."""

from collections.abc import Sequence

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.clients import (
    Operations,
    final_reads,
    late_writes,
    services_us,
    topic_creations,
)
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.generators.transactions import committed_reads, service_transaction
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import seconds
from fencepost.histories.transaction_steps import Send, SendOffset
from fencepost.histories.workload import Op


def creation_us(given: Sequence[Op], spec: RunSpec) -> int:
    """Return when the topics are created. Raises InputError for an operation that is too late to run."""
    times = phases(spec.mode, spec.duration_us, config_of(spec))
    for index, operation in enumerate(given):
        if operation.at_us > times.final_us:
            raise InputError(
                f"operation {index} is due at {seconds(operation.at_us)}, but the final reads begin at "
                f"{seconds(times.final_us)}; begin it earlier, or give the cluster a longer duration"
            )
    # In the warm-up: after the brokers have registered, and before `faults_us`, when the fault period begins.
    return times.faults_us * 3 // 10


def framed_from(created_us: int, workload: Sequence[Op], topics: Sequence[str], spec: RunSpec) -> Operations:
    """Return the workload with the creation of these topics at `created_us`, late writes and final reads."""
    config = config_of(spec)
    times = phases(spec.mode, spec.duration_us, config)
    factor = min(config.kafka.default_replication_factor, spec.shape.brokers)
    before = topic_creations(topics, created_us, factor, spec.topic_config)
    clients = spec.shape.clients
    after = [*late_writes(topics, clients, times), *final_reads(topics, (), clients, times)]
    client_of_transactional_id = {operation.key: operation.client for operation in workload if operation.f == "txn"}
    if client_of_transactional_id:
        # After the recovery, a new producer of each id commits once, which also ends a transaction left open. Then the
        # topics are read at read_committed, and so are the offsets of the workers, which have an `output` topic.
        groups = list(dict.fromkeys(operation.group for operation in workload if operation.output))
        at_us = max(services_us(times), *(operation.at_us for operation in workload))
        for key, client in client_of_transactional_id.items():
            after += service_transaction(key, client, at_us, topics[0], 0)
        after += committed_reads(tuple(topics), groups, clients, times.final_us)
    return with_final_reads([*before, *workload, *after], clients, times)


def needed_topics(operation: Op) -> list[str]:
    """Return the topics that an operation needs."""
    if operation.f == "produce":
        return [operation.topic]
    topics = [*operation.topics, *(step.topic for step in operation.steps if isinstance(step, Send | SendOffset))]
    return [*topics, operation.output] if operation.output else topics
