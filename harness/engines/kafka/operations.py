"""The operations of a run in virtual time: those that the seed generates, and the final reads of written ones."""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.engines.kafka.generation import WARM_UP_US, generated
from fencepost.harness.engines.kafka.setup import TRANSACTIONS, WRITTEN, VirtualSetup
from fencepost.harness.real.kafka.clients.choice import ClientChoice
from fencepost.harness.real.kafka.clients.plan import WorkloadPlan
from fencepost.harness.real.kafka.clients.transactions_workload import BARRIER
from fencepost.harness.real.kafka.connection.consumer_settings import SUPPORTED
from fencepost.harness.real.run.spec import RealRunSpec
from fencepost.harness.simulation.spec.features import Feature
from fencepost.harness.simulation.spec.operations.reading import workload_in_header
from fencepost.harness.simulation.workload.groups import with_regex
from fencepost.histories.header import Header
from fencepost.histories.transaction_steps import Pause
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

_CODECS = ("none", "gzip", "lz4", "snappy", "zstd")
#: A generated episode may keep a consumer or its group from working for at most this part of the fault period.
_LONGEST_EPISODE = 0.25
#: An operation of a burst is skipped if its client is so far behind.
_LATE_BURST_US = 2_000_000


def operations_of(setup: VirtualSetup, spec: RealRunSpec) -> list[Op]:
    """Return the operations of all clients."""
    if setup.operations is not None:
        return list(setup.operations)
    planned = (one for of_client in _plan(setup, spec).operations() for one in of_client if one.f != BARRIER)
    longest_us = int(spec.duration_us * _LONGEST_EPISODE)
    operations = [_without_long_episodes(one, longest_us, setup.config.client.session_timeout_us) for one in planned]
    if Feature.REGEX_SUBSCRIPTIONS.name in setup.seed_features and setup.config.client.uses_consumer_protocol:
        operations = with_regex(operations, Stream(spec.seed, "regex"), may_have_several=True)
    if setup.selection is None:
        return operations
    # They follow from the seed's own faults, so they stay the same while shrinking removes some of those.
    _, theme, bursts = generated(setup, spec.seed, spec.duration_us, setup.selection)
    operations += [one | Op(queue="bursts", latest_us=one.at_us + _LATE_BURST_US) for one in bursts]
    if theme is None:
        return operations
    taken = {operation.client for operation in theme.operations}
    kept = [one for one in operations if one.retry or one.insist or one.client not in taken or one.at_us > theme.now_us]
    return [*kept, *(one | Op(queue="theme") for one in theme.operations)]


def workload_header(setup: VirtualSetup, operations: Sequence[Op]) -> Header:
    """Return the header's entries about the clients."""
    if any(operation.auto_commit for operation in operations):
        setup = replace(setup, consumer={**setup.consumer, "enable.auto.commit": "true"})
    if setup.workload != WRITTEN:
        return _choice(setup, setup.workload == TRANSACTIONS).header
    written = workload_in_header(operations)
    has_transactions = not {"txn", "init-transactions"}.isdisjoint(written.operations)
    asked = Header(asked_operations=written.asked_operations, optional_writes=written.optional_writes)
    return _choice(setup, has_transactions).header.updated(asked)


def _choice(setup: VirtualSetup, has_transactions: bool) -> ClientChoice:
    return ClientChoice(has_transactions, {name: text for name, text in setup.consumer.items() if name in SUPPORTED})


def _plan(setup: VirtualSetup, spec: RealRunSpec) -> WorkloadPlan:
    codec = setup.producer.get("compression.type")
    return WorkloadPlan(
        spec,
        setup.shape,
        setup.config,
        dict(setup.topic_config),
        setup.rate,
        as_configured=setup.as_configured,
        choice=_choice(setup, setup.workload == TRANSACTIONS),
        has_own_servers=True,
        codecs=[codec] if codec else _CODECS,
        warm_up_us=WARM_UP_US,
    )


def _without_long_episodes(operation: Op, longest_us: int, session_us: int) -> Op:
    """With Kafka's own timeouts, one crashed or slow consumer would stop its group for most of a run."""
    if session_us > longest_us:
        operation = operation.without("busy_us")
        operation |= Op(restart="leave") if operation.restart == "crash" else Op()
        operation |= Op(end="abort") if operation.end == "crash" else Op()
    if not operation.steps:
        return operation
    steps = [
        replace(step, time_us=longest_us // 4) if isinstance(step, Pause) and step.time_us > longest_us else step
        for step in operation.steps
    ]
    return operation | Op(steps=steps)
