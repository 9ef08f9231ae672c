"""Generates the faults and the clients' operations of a simulated run, before the run starts.

The input is a `RunSpec`, the description of one run. For `fencepost run --seed 7` its `faults` and `workload` are None,
and `complete` fills in both lists. The spec of a replay has them already, and keeps them.

The generators themselves are in other modules. This one decides which of them apply, and gives each its own `Stream` of
random numbers, derived from the seed and a name. So a change in one generator does not shift the numbers of another.

Several decisions depend on who chose a setting. Unless the user describes a cluster, the seed has already picked some
settings at random. The user's settings must be tested as they are, risks included. The seed's settings must not make a
correct cluster fail.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from fencepost.harness.spec.contents import (
    features_in,
    has_kafkas_coordinator,
    uses_share_groups,
    uses_tiered_topics,
    uses_transactions,
)
from fencepost.harness.spec.features import Feature, stressed_by
from fencepost.harness.spec.generated_cluster import (
    GENERATED,
    expires_offsets,
    given_producer_properties,
    has_user_records,
)
from fencepost.harness.spec.generators.careful_clients import with_epoch_per_transaction, without_idempotence
from fencepost.harness.spec.generators.changed_settings import SettingChanges
from fencepost.harness.spec.generators.clients import (
    GROUPS,
    Operations,
    generate_workload,
    keeping_placement,
    partitions_of,
    sent_as_configured,
)
from fencepost.harness.spec.generators.contention import Contention
from fencepost.harness.spec.generators.emptied_group import emptied_group
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.generators.fitting import (
    fitted_faults,
    fitted_operations,
    lacked_kinds,
)
from fencepost.harness.spec.generators.groups import with_lasting_members, with_member_lives, with_regex
from fencepost.harness.spec.generators.life_cycle_operations import generate_client_settings, with_life_cycles
from fencepost.harness.spec.generators.plugin_faults import generate_plugin_faults
from fencepost.harness.spec.generators.procedure import one_period_of, with_canary, with_repeated_workload
from fencepost.harness.spec.generators.procedure_faults import fault_around_step
from fencepost.harness.spec.generators.queues import BUFFERED_WRITES, in_queues
from fencepost.harness.spec.generators.quiet_end import falling_quiet
from fencepost.harness.spec.generators.share_groups import SHARE_GROUPS, ShareOperations
from fencepost.harness.spec.generators.themes import opening_of, with_opening
from fencepost.harness.spec.generators.tiered_storage import TieredOperations
from fencepost.harness.spec.generators.transactions import INPUT, PIPELINE, with_transactions
from fencepost.harness.spec.generators.user_records import with_user_records
from fencepost.harness.spec.generators.writer import during, rounds_us, steady_writes
from fencepost.harness.spec.run_spec import SHARE, TRANSACTIONS, RunSpec, default_duration_us, names_own_workload
from fencepost.harness.spec.schedule_checks import plain_schedule
from fencepost.harness.spec.timing import Phases, phases
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC, group_partition
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import TRANSACTION_VERSION
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import GROUP_MESSAGES
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, schedule_data
from fencepost.nemesis.generators.registry import BAD_DISKS, IN_LARGE_QUORUM, MOVES_DURING_OUTAGE, UNEVEN_RETURNS
from fencepost.nemesis.generators.selection import (
    ALL,
    generate_at_rare_messages,
    generate_episodes,
    generate_last_round,
    generate_late_requests,
    generate_schedule,
    named_kinds,
    plan_of,
    without_excluded,
)
from fencepost.nemesis.kinds.log_directories import LogDirectoryFailure
from fencepost.nemesis.sequences.outages import faults_after, with_outage

#: The chance that random faults hit only group and transaction coordinators and their clients, instead of any server.
#: It is highest if the user, or a bug that is switched on, asks for transactions or sets how consumers rebalance.
_ASKED_PERCENT = 80
#: That chance if only the seed has chosen transactions.
_TRANSACTIONS_PERCENT = 60
#: That chance if the seed has chosen only how consumers rebalance.
_GROUPS_PERCENT = 35
#: `--workload transactions` has this many times the transactions of a run that gets them for another reason.
_ASKED_TRANSACTIONS_FACTOR = 2
#: Faults aim at no more than this many partitions of `__transaction_state`.
_TARGETED_TRANSACTION_PARTITIONS = 3
#: With fewer faults in a default duration, a costly run would spend most of its time on its start and its recovery.
_FEW_FAULTS = 12
_LEAPS_US = (60_000_000, 3_600_000_000)
_LEAP_SHORTFALL_US = 10_000_000
_EPISODES = {
    Feature.MOVES_DURING_OUTAGE: MOVES_DURING_OUTAGE,
    Feature.LARGE_QUORUM: IN_LARGE_QUORUM,
    Feature.UNEVEN_RETURNS: UNEVEN_RETURNS,
    Feature.BAD_DISKS: BAD_DISKS,
}
#: The messages that only members with group.protocol=classic send and receive.
_CLASSIC_MESSAGES = tuple(name for name in GROUP_MESSAGES if not name.startswith(("FindCoordinator", "Offset")))


def complete(spec: RunSpec, config: EffectiveConfig, times: Phases) -> RunSpec:
    """Return the spec with a schedule and a workload. Those that it lacks are generated from the seed.

    config: the spec's settings, with all defaults filled in.
    times: when the first fault may begin (`faults_us`), and when all faults end (`heal_us`).
    """
    faults, generated = spec.faults, []
    if spec.procedure is not None:
        faults = [*(faults or ()), *schedule_data([fault_around_step(spec)] if spec.draws_step_fault else [])]
        spec = replace(spec, faults=faults, draws_step_fault=False)
    elif faults is None:
        kinds = spec.draw_from  # the value of --faults
        if kinds == ALL and config.kafka.log_directories > 1:
            # `all` leaves this kind out, because it is for brokers with several log directories.
            kinds = f"{ALL},{LogDirectoryFailure.name}"
        timing = fault_timing_of(spec, config, times)
        generated = generate_schedule(lambda name: Stream(spec.seed, name), timing, kinds, spec.seed)
        if uses_tiered_topics(spec) and spec.draws_cluster and ALL in kinds.split(","):
            generated = with_outage(generated, Stream(spec.seed, "outage"), timing, named_kinds(kinds))
        has_features = spec.draws_cluster and ALL in spec.draw_from.split(",")
        if has_features and config.client.uses_consumer_protocol and Feature.LATE_REQUESTS in features_in(spec):
            # Partitions move between members only while their coordinator works.
            generated = faults_after(generated, (timing.begin_us + timing.end_us) // 2, named_kinds(kinds))
        added = _faults_of_features(spec, timing) if has_features else []
        if has_features and spec.abilities.is_costly and len(generated) + len(added) < timing.scaled(_FEW_FAULTS):
            added += generate_last_round(Stream(spec.seed, "last round"), _until_quiet(spec, timing))
        generated, added = fitted_faults(generated, spec), fitted_faults(added, spec)
        added += generate_plugin_faults(spec, timing)
        if (opening := opening_of(spec, config, _whole_timing(spec, config, times))) and opening.faults:
            # An episode that hits the cluster's first start would spoil the theme.
            generated = faults_after(generated, opening.now_us - 1, named_kinds(kinds))
            added = [*opening.faults, *added]
        first_draws = max((fault.draws or 0 for fault in generated), default=-1) + 1
        numbered = [replace(fault, draws=draws) for draws, fault in enumerate(added, first_draws)]
        faults = schedule_data(without_excluded([*generated, *numbered], kinds))
    if spec.workload is None and spec.procedure is not None:
        short = one_period_of(spec)
        period = phases(spec.mode, short.duration_us, config, spec.shape)
        spec = with_repeated_workload(spec, _generated_workload(short, config, period, []), config, period)
    elif spec.workload is None:
        spec = spec.with_operations(_generated_workload(spec, config, times, generated))
    else:
        spec = with_canary(spec, config, times)
    # Clear the requests for a random cluster and for a kind of workload: nothing is left to generate.
    spec = replace(spec, faults=faults, draws_cluster=False, keeps_theme=False, workload_kind="")
    return spec if all(fault.is_plain for fault in spec.schedule) else spec.with_schedule(plain_schedule(spec))


def _faults_of_features(spec: RunSpec, timing: FaultTiming) -> list[Fault]:
    features, faults = features_in(spec), list[Fault]()
    if Feature.CLOCK_LEAP in features:
        rng = Stream(spec.seed, "clock leap")
        # To a little before a minute or an hour is over.
        offset_us = rng.choice(_LEAPS_US) - rng.below(_LEAP_SHORTFALL_US)
        faults += _clock_leap(spec, rng.between(timing.begin_us, timing.end_us - 1), offset_us)
    if expires_offsets(spec):
        for at_us in _expiry_leaps_us(spec, timing):
            faults += _clock_leap(spec, at_us, min(_LEAPS_US))
    if Feature.LATE_REQUESTS in features:
        faults += generate_late_requests(Stream(spec.seed, "late requests"), _until_quiet(spec, timing))
    if Feature.RARE_MESSAGES in features:
        quiet_us = plan_of(partial(Stream, spec.seed), timing, spec.draw_from, spec.seed).quiet_us
        faults += generate_at_rare_messages(Stream(spec.seed, "rare messages"), timing, quiet_us)
    for feature, episodes in _EPISODES.items():
        if feature in features:
            faults += generate_episodes(Stream(spec.seed, feature.name), _until_quiet(spec, timing), episodes)
    return faults


def _until_quiet(spec: RunSpec, timing: FaultTiming) -> FaultTiming:
    quiet_us = plan_of(partial(Stream, spec.seed), timing, spec.draw_from, spec.seed).quiet_us
    return replace(timing, end_us=quiet_us or timing.end_us)


def _expiry_leaps_us(spec: RunSpec, timing: FaultTiming) -> list[int]:
    """Return when the brokers' clocks leap past the retention of offsets."""
    rng = Stream(spec.seed, "offset expiry")
    return [rng.between(timing.begin_us, timing.end_us - 1) for _ in range(rng.between(2, 5))]


def _clock_leap(spec: RunSpec, at_us: int, offset_us: int) -> list[Fault]:
    """Return a jump of all brokers' clocks."""
    leap = Fault("clock-jump", at_us=at_us, offset_us=offset_us)
    return [replace(leap, target={"role": "node", "id": broker}) for broker in spec.shape.broker_ids()]


def _is_chosen_by_seed(spec: RunSpec, setting: str) -> bool:
    return spec.sources.get(setting) == GENERATED


def has_generated_cluster(spec: RunSpec) -> bool:
    """Return whether the seed has chosen the cluster, even if the spec is complete."""
    return spec.draws_cluster or GENERATED in spec.sources.values()


def _replication_factor(spec: RunSpec, config: EffectiveConfig) -> int:
    return min(config.kafka.default_replication_factor, spec.shape.brokers)


def _generated_workload(spec: RunSpec, config: EffectiveConfig, times: Phases, faults: Sequence[Fault]) -> Operations:
    """Return the operations of all clients. It begins with writes, polls and commits, and each step edits that list."""
    stream = partial(Stream, spec.seed)
    has_random_cluster = spec.draws_cluster
    has_random_faults = spec.faults is None
    workload = generate_workload(
        stream("workload"), spec.shape, config.kafka, config.client, times, spec.topic_config, varies=has_random_cluster
    )
    if spec.mode == "migration":
        # Quotas and SCRAM credentials, which the migration must copy from ZooKeeper to KRaft.
        workload += generate_client_settings(stream("client settings"), spec.shape.clients, times)
        workload.sort(key=lambda operation: operation.at_us)
    # Given faults on a given cluster do without this step, so that a stored schedule keeps the workload of its seed.
    if has_random_faults or has_random_cluster:
        workload = _with_churn(workload, spec, config, times)
    if uses_transactions(spec):
        workload = _with_transactions(workload, spec, config, times)
        if has_random_cluster and expires_offsets(spec):
            workload = [operation for operation in workload if not operation.output]
    if has_random_faults and has_random_cluster:
        contention = Contention(stream("bursts"), spec.shape, config, fault_timing_of(spec, config, times))
        added = [*contention.for_schedule(faults), *_setting_changes(spec, config, times)]
        added += contention.on_open_work(workload)
        if expires_offsets(spec) and not config.consumer.is_used:
            leaps_us = _expiry_leaps_us(spec, fault_timing_of(spec, config, times))
            added += emptied_group(
                [*workload, *added], stream("emptied group"), spec.shape, config.kafka, leaps_us, times
            )
        workload = sorted([*workload, *added], key=lambda operation: operation.at_us)
        if Feature.LATE_REQUESTS in features_in(spec) and _tests_rebalances(config):
            # Only a late commit of a member that still exists can pass for a current one.
            workload = with_lasting_members(workload, stream("lasting members"), spec.shape.clients, config, times)
        # A Java consumer has one limit for all its polls, so whole Kafka would have to leave these out.
        if Feature.SMALL_LIMITS in features_in(spec) and not spec.abilities.has_java_clients:
            limit = Op(max_bytes=config.kafka.replica_fetch_max_bytes)
            workload = [
                operation | limit if operation.f == "poll" and operation.quiet is None else operation
                for operation in workload
            ]
    if has_random_faults:
        # Some schedules stop their faults early, to see whether the cluster recovers unaided. From then on the clients
        # only write, read and commit, because a new member or producer could repair a coordinator that is stuck.
        early_stop_us = plan_of(stream, fault_timing_of(spec, config, times), spec.draw_from, spec.seed).quiet_us
        if early_stop_us is not None:
            workload = falling_quiet(workload, stream("quiet"), early_stop_us, config.client, times)
    if uses_share_groups(spec):
        replicas = _replication_factor(spec, config)
        is_real = spec.abilities.has_java_clients
        sharing = ShareOperations(stream("share"), spec.shape.clients, replicas, config.kafka, times, is_real)
        workload = sharing.added_to(workload)
    if uses_tiered_topics(spec):
        replicas, is_real = _replication_factor(spec, config), spec.abilities.has_real_servers
        tiering = TieredOperations(stream("tiered"), spec.shape, replicas, times, is_real)
        workload = tiering.added_to(workload)
    if has_random_faults and has_random_cluster and has_user_records(spec):
        has_sizes = spec.abilities.has_java_clients
        workload = with_user_records(workload, stream("user records"), _compactable_topics(spec), has_sizes)
    written = [] if has_random_faults or spec.procedure else [fault for fault in spec.schedule if fault.is_required]
    if written:
        rounds = rounds_us(config.kafka, times, times.heal_us)
        writes = steady_writes(partitions_of(TOPICS), range(spec.shape.clients), rounds)
        workload = sorted([*workload, *during(written, writes, config.kafka, times)], key=lambda op: op.at_us)
    # The operations of a theme come later, and keep their order.
    workload = in_queues(workload, 1 if has_random_faults else BUFFERED_WRITES)
    if opening := opening_of(spec, config, _whole_timing(spec, config, times)):
        workload = with_opening(workload, opening)
    workload = with_final_reads(workload, spec.shape.clients, times)
    may_use_regex = has_random_cluster and config.client.uses_consumer_protocol
    if may_use_regex and Feature.REGEX_SUBSCRIPTIONS in features_in(spec):
        workload = with_regex(workload, stream("regex"), may_have_several=not has_kafkas_coordinator(spec))
    return fitted_operations(suited_to_settings(workload, spec, config), spec)


def _compactable_topics(spec: RunSpec) -> list[str]:
    """A tiered topic cannot be compacted, and a pipeline must see each record of its input."""
    if uses_tiered_topics(spec) or "cleanup.policy" in spec.topic_config:
        return []
    return [topic for topic in TOPICS if topic != INPUT or not uses_transactions(spec)]


def _setting_changes(spec: RunSpec, config: EffectiveConfig, times: Phases) -> Operations:
    rng = Stream(spec.seed, "changed settings")
    changes = SettingChanges(rng, spec.shape, times)
    operations = changes.of_logs() if Feature.CHANGED_SETTINGS in features_in(spec) else []
    if uses_transactions(spec):
        operations += changes.restored_retention(operations)
    if config.client.uses_consumer_protocol and rng.chance(1, 2):
        operations += changes.of_groups("consumer", GROUPS, config.kafka)
    # Nobody sees which of its values a real broker has when it loads a share group's state.
    if uses_share_groups(spec) and spec.abilities.sees_memory and rng.chance(1, 2):
        operations += changes.of_groups("share", SHARE_GROUPS, config.kafka)
    return operations


def suited_to_settings(workload: Operations, spec: RunSpec, config: EffectiveConfig) -> Operations:
    """Return generated operations so that they follow the user's settings, and avoid the known risks of the seed's."""
    if _is_chosen_by_seed(spec, TRANSACTION_VERSION):
        # A seed sets only version 1, in which a late request can act on the next transaction of the same epoch.
        workload = with_epoch_per_transaction(workload)
    if _is_chosen_by_seed(spec, "producer.id.expiration.ms"):
        # It is short, and a partition that has forgotten an idempotent producer accepts its duplicates.
        workload = without_idempotence(workload)
    # Random reassignments must respect racks and replica assignments.
    workload = keeping_placement(workload, spec.shape, spec.assignments)
    if given_producer_properties(spec):
        # The user's acks, idempotence and retries replace the random ones.
        workload = sent_as_configured(workload, config.producer)
    return workload


def _with_churn(workload: Operations, spec: RunSpec, config: EffectiveConfig, times: Phases) -> Operations:
    """Add operations that create, change and delete topics, ACLs, quotas and groups, and that cause rebalances."""
    clients = spec.shape.clients
    has_offsets_in_zookeeper = config.consumer.is_used  # the consumer before Kafka 0.9
    workload = with_life_cycles(
        plain=workload,
        rng=Stream(spec.seed, "lives"),
        clients=clients,
        replication_factor=_replication_factor(spec, config),
        uses_coordinator=not has_offsets_in_zookeeper,
        times=times,
        is_migration=spec.mode == "migration",
    )
    if _tests_rebalances(config):
        # Members leave, stall, restart and change their subscriptions.
        may_mix = _may_mix_group_settings(spec, config)
        workload = with_member_lives(workload, Stream(spec.seed, "members"), clients, config, times, may_mix)
    return workload


def _tests_rebalances(config: EffectiveConfig) -> bool:
    """Whether the consumers have group.protocol=consumer, a partition.assignment.strategy or automatic commits."""
    return config.client.configures_groups


def _with_transactions(plain: Operations, spec: RunSpec, config: EffectiveConfig, times: Phases) -> Operations:
    return with_transactions(
        plain=plain,
        rng=Stream(spec.seed, "transactions"),
        clients=spec.shape.clients,
        replication_factor=_replication_factor(spec, config),
        config=config,
        times=times,
        isolation_level=spec.consumer_properties.get("isolation.level"),
        density=_ASKED_TRANSACTIONS_FACTOR if spec.workload_kind == TRANSACTIONS else 1,
    )


def _may_mix_group_settings(spec: RunSpec, config: EffectiveConfig) -> bool:
    """Return whether the members of one group may differ in protocol or assignor, as during a rolling upgrade.

    That is ruled out in a cluster that the user describes, and for a classic assignor that the seed has not chosen.
    """
    has_random_cluster = spec.draws_cluster
    has_random_assignor = _is_chosen_by_seed(spec, "partition.assignment.strategy")
    return has_random_cluster and (config.client.uses_consumer_protocol or has_random_assignor)


def groups_of(spec: RunSpec) -> list[str] | None:
    """Return the groups that the spec's workload has, or will have. None for a procedure, which invents its own."""
    if spec.procedure is not None:
        return None
    if spec.workload is not None:
        return sorted({operation.group for operation in spec.operations if operation.group})
    return [*GROUPS, *[PIPELINE] * uses_transactions(spec), *SHARE_GROUPS * uses_share_groups(spec)]


def _targeted_partitions(spec: RunSpec, config: EffectiveConfig) -> tuple[str, ...]:
    """Return the partitions at which faults can aim: those of the workload's topics and of its coordinators."""
    kafka = config.kafka
    names = [f"{topic}-{index}" for topic in TOPICS for index in range(PARTITIONS)]
    # PIPELINE is the group of the clients that consume, transform and produce in transactions.
    groups: tuple[str, ...] = (*GROUPS, PIPELINE) if uses_transactions(spec) else GROUPS
    if names_own_workload(spec):
        # Whatever a workload writes or commits has a final read.
        names = (
            sorted({f"{read.topic}-{read.partition}" for read in spec.operations if read.f == "final-read"}) or names
        )
        groups = tuple(sorted({read.group for read in spec.operations if read.f == "final-offsets"}))
    indexes = [group_partition(group, kafka.offsets_topic_num_partitions, kafka.coordinator_hash) for group in groups]
    names += [f"{OFFSETS_TOPIC}-{index}" for index in indexes]
    if uses_transactions(spec):
        count = min(_TARGETED_TRANSACTION_PARTITIONS, kafka.transaction_state_log_num_partitions)
        names += [f"{TRANSACTIONS_TOPIC}-{index}" for index in range(count)]
    if uses_share_groups(spec):
        names += [f"{SHARE_TOPIC}-{index}" for index in range(min(PARTITIONS, kafka.share_num_partitions))]
    if uses_tiered_topics(spec):
        names.append(f"{REMOTE_METADATA_TOPIC}-0")
    return tuple(names)


def fault_timing_of(spec: RunSpec, config: EffectiveConfig, times: Phases) -> FaultTiming:
    """Return the input of the fault generators: when faults may begin, their targets, and the timeouts to outlast."""
    timing = _whole_timing(spec, config, times)
    opening = opening_of(spec, config, timing)
    return timing if opening is None else replace(timing, begin_us=opening.now_us)


def _whole_timing(spec: RunSpec, config: EffectiveConfig, times: Phases) -> FaultTiming:
    """Return the timing of the whole fault phase, including the seed's theme."""
    kafka = config.kafka
    # A migration has ZooKeeper servers and KRaft controllers. Even seeds aim at the first, odd seeds at the second.
    on_zookeeper = spec.mode == "zk" or (spec.mode == "migration" and spec.seed % 2 == 0)
    return FaultTiming(
        begin_us=times.faults_us,
        end_us=times.heal_us,
        fetch_timeout_us=kafka.controller_quorum_fetch_timeout_us,
        session_timeout_us=(config.zookeeper_session_timeout_us if on_zookeeper else kafka.broker_session_timeout_us),
        replica_lag_us=kafka.replica_lag_time_max_us,
        client_session_us=config.client.session_timeout_us,
        partitions=_targeted_partitions(spec, config),
        quorum="zookeepers" if on_zookeeper else "controllers",
        is_migration=spec.mode == "migration",
        request_timeout_us=kafka.request_timeout_us if on_zookeeper else kafka.controller_socket_timeout_us,
        sync_limit_us=config.zookeeper.tick_time_us * config.zookeeper.sync_limit_ticks,
        group_protocol=config.client.group_protocol.lower() if _tests_rebalances(config) else "",
        broker_request_timeout_us=kafka.request_timeout_us,
        coordinators_percent=_coordinators_percent(spec, config),
        stressed=stressed_by(features_in(spec)) if has_generated_cluster(spec) else (),
        unreached=(*_impossible_triggers(config, times), *spec.abilities.lacked_points),
        lacked_kinds=lacked_kinds(spec),
        length_percent=100 * spec.duration_us // default_duration_us(spec),
    )


def _coordinators_percent(spec: RunSpec, config: EffectiveConfig) -> int:
    """Return the share of seeds whose faults hit only the coordinators of groups and transactions."""
    # Transactions are asked for if the run would have them without the seed's random choices too.
    are_transactions_asked = uses_transactions(replace(spec, draws_cluster=False))
    is_rebalancing_random = any(
        _is_chosen_by_seed(spec, name) for name in ("group.protocol", "partition.assignment.strategy")
    )
    are_rebalances_asked = _tests_rebalances(config) and not is_rebalancing_random
    if are_transactions_asked or are_rebalances_asked or spec.workload_kind == SHARE:
        return _ASKED_PERCENT
    return _TRANSACTIONS_PERCENT if uses_transactions(spec) else _GROUPS_PERCENT


def _impossible_triggers(config: EffectiveConfig, times: Phases) -> tuple[str, ...]:
    """Return the messages and failpoints that these settings rule out. A fault that waits for one never begins."""
    kafka = config.kafka
    impossible: list[str] = []
    if min(kafka.transaction_version, config.producer.max_transaction_version) >= 2:
        # Since KIP-890 the broker adds the offsets partition to the transaction itself.
        impossible += ["AddOffsetsToTxnRequest", "AddOffsetsToTxnResponse"]
    if max(kafka.transactional_id_expiration_us, kafka.transaction_expiry_interval_us) >= times.heal_us:
        # No transactional id expires before the faults end.
        impossible.append("transaction.expiring")
    if config.client.uses_consumer_protocol:
        impossible += _CLASSIC_MESSAGES
    return tuple(impossible)
