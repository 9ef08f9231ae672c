"""Generates the fault schedule and the clients' operations of a simulated run, unless its spec has them.

A *spec* describes a run. Whatever the user has not fixed follows from its seed, through named random streams, so one
choice does not change another. The workload is built in layers: writes and reads, then the life cycles of topics and
group members, then transactions. `fault_timing_of` tells the fault generators what they can aim at, and which timeouts
a fault must outlast.

`spec.draws_cluster` means that the seed also chooses settings of the cluster, and `spec.sources` marks these as
GENERATED. `spec.draw_from` names the kinds of fault to choose from. `Phases` has the times at which the faults begin
and are healed.
"""

from dataclasses import replace
from functools import partial

from fencepost.harness.simulation.careful_clients import with_epoch_per_transaction, without_idempotence
from fencepost.harness.simulation.generated_cluster import GENERATED, given_producer_properties
from fencepost.harness.simulation.group_workload import with_member_lives
from fencepost.harness.simulation.life_workload import generate_client_settings, with_life_cycles
from fencepost.harness.simulation.quiet_workload import falling_quiet
from fencepost.harness.simulation.spec import (
    TRANSACTIONS,
    RunSpec,
    uses_transactions,
)
from fencepost.harness.simulation.timing import Phases
from fencepost.harness.simulation.transactions_workload import PIPELINE, with_transactions
from fencepost.harness.simulation.workload import (
    GROUPS,
    PARTITIONS,
    TOPICS,
    Operations,
    generate_workload,
    keeping_placement,
    sent_as_configured,
)
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC, group_partition
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import TRANSACTION_VERSION
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import GROUP_MESSAGES
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.generators.selection import ALL, generate_schedule, plan_of
from fencepost.nemesis.kinds.log_directories import LogDirectoryFailure

#: The share of the general seeds that hit only coordinators, in percent: if the user or a bug asks for transactions or
#: a way to rebalance, if the seed has chosen transactions, and if it has chosen only a way to rebalance.
_ASKED_PERCENT, _TRANSACTIONS_PERCENT, _GROUPS_PERCENT = 80, 60, 35
#: The messages that only classic members send and receive.
_CLASSIC_MESSAGES = tuple(name for name in GROUP_MESSAGES if not name.startswith(("FindCoordinator", "Offset")))


def complete(spec: RunSpec, config: EffectiveConfig, times: Phases) -> RunSpec:
    """Return the spec with a schedule and a workload. Those that it lacks are generated from the seed."""
    faults = spec.faults
    if faults is None:
        has_several = spec.draw_from == ALL and config.kafka.log_directories > 1
        kinds = f"{ALL},{LogDirectoryFailure.name}" if has_several else spec.draw_from
        timing = fault_timing_of(spec, config, times)
        generated = generate_schedule(lambda name: Stream(spec.seed, name), timing, kinds, spec.seed)
        faults = [fault.to_data() for fault in generated]
    workload = _generated_workload(spec, config, times) if spec.workload is None else spec.workload
    return replace(spec, faults=faults, workload=workload, draws_cluster=False, workload_kind="")


def _generated_workload(spec: RunSpec, config: EffectiveConfig, times: Phases) -> Operations:
    stream, shape, clients = partial(Stream, spec.seed), spec.shape, spec.shape.clients
    factor = min(config.kafka.default_replication_factor, shape.brokers)
    workload = generate_workload(
        stream("workload"), shape, config.kafka, config.client, times, spec.topic_config, spec.draws_cluster
    )
    if spec.mode == "migration":
        workload += generate_client_settings(stream("client settings"), clients, times)
        workload.sort(key=lambda operation: operation["at_us"])
    if spec.faults is None or spec.draws_cluster:  # a stored schedule keeps the workload of its seed
        uses_coordinator, is_migration = not config.consumer.is_used, spec.mode == "migration"
        workload = with_life_cycles(workload, stream("lives"), clients, factor, uses_coordinator, times, is_migration)
        if config.client.configures_groups:
            workload = with_member_lives(workload, stream("members"), clients, config, times, _may_mix(spec, config))
    if uses_transactions(spec):
        workload = _with_transactions(workload, spec, config, times)
    if spec.faults is None:
        plan = plan_of(stream, fault_timing_of(spec, config, times), spec.draw_from, spec.seed)
        if plan.quiet_us is not None:
            workload = falling_quiet(workload, stream("quiet"), plan.quiet_us, config.client, times)
    workload = keeping_placement(workload, shape, spec.assignments)
    return sent_as_configured(workload, config.producer) if given_producer_properties(spec) else workload


def _with_transactions(plain: Operations, spec: RunSpec, config: EffectiveConfig, times: Phases) -> Operations:
    """Add the transactions. If the seed has chosen a setting with a known risk, the clients avoid that risk."""
    rng, factor = Stream(spec.seed, "transactions"), min(config.kafka.default_replication_factor, spec.shape.brokers)
    level, density = spec.consumer_properties.get("isolation.level"), 2 if spec.workload_kind == TRANSACTIONS else 1
    workload = with_transactions(
        plain=plain,
        rng=rng,
        clients=spec.shape.clients,
        replication_factor=factor,
        config=config,
        times=times,
        isolation_level=level,
        density=density,
    )
    if spec.sources.get(TRANSACTION_VERSION) == GENERATED:
        workload = with_epoch_per_transaction(workload)
    return without_idempotence(workload) if spec.sources.get("producer.id.expiration.ms") == GENERATED else workload


def _may_mix(spec: RunSpec, config: EffectiveConfig) -> bool:
    """Return whether groups may be upgraded, downgraded or change their assignor: not in the user's own cluster."""
    is_generated = spec.sources.get("partition.assignment.strategy") == GENERATED
    return spec.draws_cluster and (config.client.uses_consumer_protocol or is_generated)


def fault_timing_of(spec: RunSpec, config: EffectiveConfig, times: Phases) -> FaultTiming:
    """Return the input of the fault generators for this spec. In a migration, even seeds target the ZooKeeper side."""
    kafka = config.kafka
    groups = (*GROUPS, PIPELINE) if uses_transactions(spec) else GROUPS
    offsets = [f"{OFFSETS_TOPIC}-{group_partition(group, kafka.offsets_topic_num_partitions)}" for group in groups]
    if uses_transactions(spec):
        homes = range(min(3, kafka.transaction_state_log_num_partitions))
        offsets += [f"{TRANSACTIONS_TOPIC}-{index}" for index in homes]
    topics = [f"{topic}-{index}" for topic in TOPICS for index in range(PARTITIONS)]
    on_zookeeper = spec.mode == "zk" or (spec.mode == "migration" and spec.seed % 2 == 0)
    return FaultTiming(
        begin_us=times.faults_us,
        end_us=times.heal_us,
        fetch_timeout_us=kafka.controller_quorum_fetch_timeout_us,
        session_timeout_us=(config.zookeeper_session_timeout_us if on_zookeeper else kafka.broker_session_timeout_us),
        replica_lag_us=kafka.replica_lag_time_max_us,
        client_session_us=config.client.session_timeout_us,
        partitions=(*topics, *offsets),
        quorum="zookeepers" if on_zookeeper else "controllers",
        is_migration=spec.mode == "migration",
        request_timeout_us=kafka.request_timeout_us if on_zookeeper else kafka.controller_socket_timeout_us,
        sync_limit_us=config.zookeeper.tick_time_us * config.zookeeper.sync_limit_ticks,
        group_protocol=config.client.group_protocol.lower() if config.client.configures_groups else "",
        broker_request_timeout_us=kafka.request_timeout_us,
        coordinators_percent=_coordinators_percent(spec, config),
        unreached=_unreached(config, times),
    )


def _coordinators_percent(spec: RunSpec, config: EffectiveConfig) -> int:
    """Return the share of seeds whose faults hit only the coordinators of groups and transactions."""
    is_chosen = GENERATED in map(spec.sources.get, ("group.protocol", "partition.assignment.strategy"))
    if uses_transactions(replace(spec, draws_cluster=False)) or (config.client.configures_groups and not is_chosen):
        return _ASKED_PERCENT
    return _TRANSACTIONS_PERCENT if uses_transactions(spec) else _GROUPS_PERCENT


def _unreached(config: EffectiveConfig, times: Phases) -> tuple[str, ...]:
    """Return the failpoints and the types of message that these settings rule out."""
    kafka, unreached = config.kafka, list[str]()
    if min(kafka.transaction_version, config.producer.max_transaction_version) >= 2:
        unreached += ["AddOffsetsToTxnRequest", "AddOffsetsToTxnResponse"]
    if max(kafka.transactional_id_expiration_us, kafka.transaction_expiry_interval_us) >= times.heal_us:
        unreached.append("transaction.expiring")
    return (*unreached, *(_CLASSIC_MESSAGES if config.client.uses_consumer_protocol else ()))
