"""The operations that a seed generates for the Java clients of whole Kafka, and what the checkers learn of them."""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.engines.kafka.principals import denial, principals_of
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.real.kafka.clients.choice import ClientChoice
from fencepost.harness.real.kafka.clients.plan import WorkloadPlan
from fencepost.harness.real.kafka.clients.transactions_workload import BARRIER
from fencepost.harness.real.kafka.connection.consumer_settings import SUPPORTED
from fencepost.harness.real.kafka.servers import known
from fencepost.harness.simulation.spec.features import Feature
from fencepost.harness.simulation.spec.operations.reading import workload_in_header
from fencepost.harness.simulation.spec.spec import RunSpec, uses_transactions
from fencepost.harness.simulation.spec.topics import TOPICS
from fencepost.harness.simulation.workload.groups import with_regex
from fencepost.histories.header import Header
from fencepost.histories.transaction_steps import Pause
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.generators.themes.opening import Opening

#: The servers are ready at time 0, so the topics exist soon afterwards.
WARM_UP_US = 2_000_000
_CODECS = ("none", "gzip", "lz4", "snappy", "zstd")
#: A generated episode may keep a consumer or its group from working for at most this part of the fault period.
_LONGEST_EPISODE = 0.25
#: An operation of a burst is skipped if its client is so far behind.
_LATE_BURST_US = 2_000_000


def operations_of(spec: RunSpec, features: Sequence[Feature], theme: Opening | None, bursts: Sequence[Op]) -> list[Op]:
    """Return the operations of all clients for a spec with its faults. theme, bursts: those of generated faults."""
    setup = VirtualSetup(spec)
    client, longest_us = setup.config.client, int(spec.duration_us * _LONGEST_EPISODE)
    of_brokers_us = setup.config.kafka.group_consumer_session_timeout_us
    session_us = of_brokers_us if client.uses_consumer_protocol else client.session_timeout_us
    planned = (one for of_client in _plan(setup).operations() for one in of_client if one.f != BARRIER)
    operations = [_without_long_episodes(one, longest_us, session_us) for one in planned]
    operations = [one | Op(count=len(one.sizes)) if one.sizes else one for one in operations]
    if Feature.REGEX_SUBSCRIPTIONS in features and client.uses_consumer_protocol:
        operations = with_regex(operations, Stream(spec.seed, "regex"), may_have_several=True)
    operations += [one | Op(queue="bursts", latest_us=one.at_us + _LATE_BURST_US) for one in bursts]
    if principals_of(spec):
        operations += denial(min(WARM_UP_US, spec.duration_us // 2), next(iter(TOPICS)))
    if theme is not None:
        taken = {operation.client for operation in theme.operations}
        operations = [
            *(
                one
                for one in operations
                if one.retry or one.insist or one.client not in taken or one.at_us > theme.now_us
            ),
            *(one | Op(queue="theme") for one in theme.operations),
        ]
    return sorted(operations, key=lambda operation: operation.at_us)


def workload_header(setup: VirtualSetup) -> Header:
    """Return the header's entries about the clients."""
    operations = setup.spec.operations
    header = _choice(setup).header
    if principals := principals_of(setup.spec):
        header.principals = principals
    if any(operation.auto_commit for operation in operations):
        header.consumer_properties = {**header.consumer_properties, "enable.auto.commit": "true"}
    if setup.kafka.has_generated_load:
        return header
    written = workload_in_header(operations)
    return header.updated(Header(asked_operations=written.asked_operations, optional_writes=written.optional_writes))


def _choice(setup: VirtualSetup) -> ClientChoice:
    return ClientChoice(uses_transactions(setup.spec), known(setup.consumer, SUPPORTED))


def _plan(setup: VirtualSetup) -> WorkloadPlan:
    spec, codec = setup.spec, setup.producer.get("compression.type")
    return WorkloadPlan(
        spec,
        spec.shape,
        setup.config,
        spec.topic_config,
        setup.kafka.rate,
        as_configured=bool(setup.given_producer),
        choice=_choice(setup),
        has_own_servers=True,
        codecs=[codec.lower()] if codec else _CODECS,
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
