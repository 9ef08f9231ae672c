"""The properties that the model uses, as dataclasses.

Fields are in the model's units, so times are in microseconds. A field's metadata has Kafka's property name, Kafka's
unit, the lower bound, and the value in the campaign profile. The field's default is Kafka's default. A property that
starts with `fencepost.` is a constant in Kafka's code, or a behaviour that differs between versions.

The campaign profile divides timeouts by about 10 and keeps their ratios, so that 30 virtual seconds include many
failovers.
"""

from dataclasses import Field, dataclass, field
from typing import Any

from fencepost.histories.group_partitions import ABSOLUTE, MASKED, CoordinatorHash
from fencepost.histories.vocabulary import BYTES_PER_RECORD as BYTES_PER_RECORD

#: Kafka's value for "never": Long.MAX_VALUE.
NEVER = 2**63 - 1
#: The assignors of Kafka's classic consumer, by the names of their protocols.
CLIENT_ASSIGNORS = ("range", "roundrobin", "sticky", "cooperative-sticky")


def _ms(name: str, default: int | float | None, campaign: int | float | None = None, low: int = 0) -> Any:
    """A property in milliseconds, stored in microseconds. The default is None if Kafka has no default."""
    return _property(name, "ms", default, campaign, low, 1000)


def _us(name: str) -> Any:
    """The CPU time of a piece of work, in microseconds. The default is 0."""
    return _property(name, "us", 0, None, 0, 1)


def _seconds(name: str, default: int, campaign: int | float | None = None, low: int = 0) -> Any:
    return _property(name, "s", default, campaign, low, 1_000_000)


def _hours(name: str, default: int, low: int) -> Any:
    return _property(name, "h", default, None, low, 3_600_000_000)


def _number(name: str, default: int, campaign: int | None = None, low: int = 0) -> Any:
    return _property(name, "number", default, campaign, low, 1)


def _flag(name: str, default: bool, campaign: bool | None = None) -> Any:
    return _property(name, "flag", default, campaign, None, None)


def _text(name: str, default: str, campaign: str | None = None) -> Any:
    return _property(name, "text", default, campaign, None, None)


def _property(name: str, unit: str, default: Any, campaign: Any, low: int | None, scale: int | None) -> Any:
    def scaled(value: Any) -> Any:
        return value if value is None or scale is None else int(value * scale)

    metadata = {
        "property": name,
        "unit": unit,
        "scale": scale,
        "low": low,
        "campaign": scaled(default if campaign is None else campaign),
    }
    return field(default=scaled(default), metadata=metadata)


def assignor_names(text: str) -> tuple[str, ...]:
    """Return the protocol names of a list of assignors, which may be classes: `a.RangeAssignor` is `range`."""
    names = (name.strip().rpartition(".")[2].lower().removesuffix("assignor") for name in text.split(","))
    return tuple(name.replace("cooperativesticky", "cooperative-sticky") for name in names if name)


@dataclass(frozen=True, slots=True)
class KafkaConfig:
    """A broker's or controller's configuration (protocol defaults of 3.9 and 4.0)."""

    kafka_version: str = _text("fencepost.kafka.version", "")
    takes_shortcuts: bool = _flag("fencepost.shortcuts", True)
    # The Raft quorum
    controller_quorum_election_timeout_us: int = _ms("controller.quorum.election.timeout.ms", 1000, 100, low=1)
    controller_quorum_fetch_timeout_us: int = _ms("controller.quorum.fetch.timeout.ms", 2000, 200, low=1)
    controller_quorum_election_backoff_max_us: int = _ms("controller.quorum.election.backoff.max.ms", 1000, 100)
    controller_quorum_append_linger_us: int = _ms("controller.quorum.append.linger.ms", 25, 2.5)
    controller_quorum_request_timeout_us: int = _ms("controller.quorum.request.timeout.ms", 2000, 200, low=1)
    controller_quorum_retry_backoff_us: int = _ms("controller.quorum.retry.backoff.ms", 20, 2)
    raft_max_fetch_wait_us: int = _ms("fencepost.raft.max.fetch.wait.ms", 500, 50, low=1)
    raft_election_backoff_base_us: int = _ms("fencepost.raft.election.backoff.base.ms", 100, 10, low=1)
    raft_max_fetch_records: int = _number("fencepost.raft.max.fetch.records", 131_072, 1, low=1)
    raft_shutdown_timeout_us: int = _ms("fencepost.raft.shutdown.timeout.ms", 5000, 500)
    raft_prevote: bool = _flag("fencepost.raft.prevote", True)
    skips_busy_no_ops: bool = _flag("fencepost.metadata.skip.busy.no.ops", False, True)
    quorum_dynamic: bool = _flag("fencepost.quorum.dynamic", False)
    # Nothing waits for an idle controller's NoOpRecords, so the campaign profile does not shorten their interval.
    metadata_max_idle_interval_us: int = _ms("metadata.max.idle.interval.ms", 500, 500)
    metadata_log_max_record_bytes_between_snapshots: int = _number(
        "metadata.log.max.record.bytes.between.snapshots", 20 * 1024 * 1024, 75 * BYTES_PER_RECORD, low=1
    )
    metadata_log_max_snapshot_interval_us: int = _ms("metadata.log.max.snapshot.interval.ms", 3_600_000, 360_000)
    # Brokers and the controller
    broker_heartbeat_interval_us: int = _ms("broker.heartbeat.interval.ms", 2000, 200, low=1)
    broker_session_timeout_us: int = _ms("broker.session.timeout.ms", 9000, 900, low=1)
    initial_broker_registration_timeout_us: int = _ms("initial.broker.registration.timeout.ms", 60_000, 6000)
    broker_shutdown_timeout_us: int = _ms("fencepost.broker.shutdown.timeout.ms", 300_000, 30_000)
    controller_channel_retry_backoff_us: int = _ms("fencepost.controller.channel.retry.backoff.ms", 100, 10, low=1)
    controller_channel_retry_timeout_us: int = _ms("fencepost.controller.channel.retry.timeout.ms", 60_000, 6000, low=1)
    controller_socket_timeout_us: int = _ms("controller.socket.timeout.ms", 30_000, 3000, low=1)
    request_timeout_us: int = _ms("request.timeout.ms", 30_000, 3000, low=1)
    controlled_shutdown_enable: bool = _flag("controlled.shutdown.enable", True)
    auto_leader_rebalance_enable: bool = _flag("auto.leader.rebalance.enable", True)
    leader_imbalance_check_interval_us: int = _seconds("leader.imbalance.check.interval.seconds", 300, 5, low=1)
    leader_imbalance_per_broker_percentage: int = _number("leader.imbalance.per.broker.percentage", 10)
    unclean_leader_election_enable: bool = _flag("unclean.leader.election.enable", False)
    unclean_leader_election_interval_us: int = _ms("unclean.leader.election.interval.ms", 300_000, 3000)
    eligible_leader_replicas_enable: bool = _flag("eligible.leader.replicas.enable", False)
    max_records_per_batch: int = _number("fencepost.controller.max.records.per.batch", 10_000, low=1)
    num_partitions: int = _number("num.partitions", 1, low=1)
    default_replication_factor: int = _number("default.replication.factor", 1, 3, low=1)
    min_insync_replicas: int = _number("min.insync.replicas", 1, 2, low=1)
    # ZooKeeper mode
    zookeeper_session_timeout_us: int = _ms("zookeeper.session.timeout.ms", 18_000, 1800, low=1)
    zookeeper_max_in_flight_requests: int = _number("zookeeper.max.in.flight.requests", 10, low=1)
    isr_change_check_interval_us: int = _ms("fencepost.isr.change.check.interval.ms", 2500, 250, low=1)
    isr_change_linger_us: int = _ms("fencepost.isr.change.linger.ms", 5000, 500)
    isr_change_max_delay_us: int = _ms("fencepost.isr.change.max.delay.ms", 60_000, 6000)
    inter_broker_protocol_version: str = _text("inter.broker.protocol.version", "3.9")
    controlled_shutdown_max_retries: int = _number("controlled.shutdown.max.retries", 3, low=1)
    controlled_shutdown_retry_backoff_us: int = _ms("controlled.shutdown.retry.backoff.ms", 5000, 500)
    # Replication
    replica_lag_time_max_us: int = _ms("replica.lag.time.max.ms", 30_000, 3000)
    replica_fetch_wait_max_us: int = _ms("replica.fetch.wait.max.ms", 500, 50)
    replica_fetch_backoff_us: int = _ms("replica.fetch.backoff.ms", 1000, 100)
    replica_socket_timeout_us: int = _ms("replica.socket.timeout.ms", 30_000, 3000)
    replica_fetch_max_bytes: int = _number("replica.fetch.max.bytes", 1_048_576)
    truncation_on_fetch: bool = _flag("fencepost.replica.truncation.on.fetch", True)
    replica_high_watermark_checkpoint_interval_us: int = _ms("replica.high.watermark.checkpoint.interval.ms", 5000, 500)
    # Flushing. By default a broker never syncs its log, because Kafka relies on replication.
    log_flush_interval_messages: int = _number("log.flush.interval.messages", NEVER, low=1)
    log_flush_interval_us: int | None = _ms("log.flush.interval.ms", None)
    log_flush_scheduler_interval_us: int = _ms("log.flush.scheduler.interval.ms", NEVER)
    log_flush_offset_checkpoint_interval_us: int = _ms("log.flush.offset.checkpoint.interval.ms", 60_000, 6000)
    log_flush_start_offset_checkpoint_interval_us: int = _ms(
        "log.flush.start.offset.checkpoint.interval.ms", 60_000, 6000
    )
    # Tiered storage (KIP-405)
    remote_storage_enable: bool = _flag("remote.log.storage.system.enable", False)
    remote_task_interval_us: int = _ms("remote.log.manager.task.interval.ms", 30_000, 200, low=1)
    remote_fetch_max_wait_us: int = _ms("remote.fetch.max.wait.ms", 500, 50, low=1)
    remote_metadata_partitions: int = _number("rlmm.config.remote.log.metadata.topic.num.partitions", 50, 1, low=1)
    remote_metadata_replication_factor: int = _number(
        "rlmm.config.remote.log.metadata.topic.replication.factor", 3, low=-1
    )
    remote_metadata_min_isr: int = _number("rlmm.config.remote.log.metadata.topic.min.isr", 2, low=1)
    log_local_retention_bytes: int = _number("log.local.retention.bytes", -2, low=-2)
    log_local_retention_us: int = _ms("log.local.retention.ms", -2, low=-2)

    # Segments, retention and compaction. Of the properties for one time, that with the smallest unit counts.
    log_segment_bytes: int = _number("log.segment.bytes", 1 << 30, low=14)
    log_roll_us: int | None = _ms("log.roll.ms", None, low=1)
    log_roll_by_hours_us: int = _hours("log.roll.hours", 168, low=1)
    log_cleanup_policy: str = _text("log.cleanup.policy", "delete")
    log_retention_bytes: int = _number("log.retention.bytes", -1, low=-NEVER - 1)
    log_retention_us: int | None = _ms("log.retention.ms", None, low=-1)
    log_retention_by_minutes_us: int | None = _property("log.retention.minutes", "min", None, None, -1, 60_000_000)
    log_retention_by_hours_us: int = _hours("log.retention.hours", 168, low=-1)
    log_retention_check_interval_us: int = _ms("log.retention.check.interval.ms", 300_000, 30_000, low=1)
    log_initial_task_delay_us: int = _ms("log.initial.task.delay.ms", 30_000, 3000)
    log_cleaner_enable: bool = _flag("log.cleaner.enable", True)
    log_cleaner_backoff_us: int = _ms("log.cleaner.backoff.ms", 15_000)
    log_cleaner_delete_retention_us: int = _ms("log.cleaner.delete.retention.ms", 86_400_000)
    log_cleaner_min_compaction_lag_us: int = _ms("log.cleaner.min.compaction.lag.ms", 0)
    log_cleaner_max_compaction_lag_us: int = _ms("log.cleaner.max.compaction.lag.ms", NEVER, low=1)
    log_cleaner_min_cleanable_ratio: str = _text("log.cleaner.min.cleanable.ratio", "0.5")
    # The number of log.dirs, and the index of the one with KRaft's metadata log (-1: a separate metadata.log.dir)
    log_directories: int = _number("fencepost.log.directories", 1, low=1)
    metadata_log_directory: int = _number("fencepost.metadata.log.directory", 0, low=-1)
    # Consumer groups
    masks_coordinator_hash: bool = _flag("fencepost.coordinator.hash.masked", False)
    offsets_topic_num_partitions: int = _number("offsets.topic.num.partitions", 50, 3, low=1)
    offsets_topic_replication_factor: int = _number("offsets.topic.replication.factor", 3, low=1)
    offsets_commit_timeout_us: int = _ms("offsets.commit.timeout.ms", 5000, 500, low=1)
    offsets_retention_us: int = _property("offsets.retention.minutes", "min", 10_080, 1008, 1, 60_000_000)
    offsets_retention_check_interval_us: int = _ms("offsets.retention.check.interval.ms", 600_000, 60_000, low=1)
    offsets_load_buffer_size: int = _number("offsets.load.buffer.size", 5_242_880, 16 * BYTES_PER_RECORD, low=1)
    group_min_session_timeout_us: int = _ms("group.min.session.timeout.ms", 6000, 600)
    group_max_session_timeout_us: int = _ms("group.max.session.timeout.ms", 1_800_000, 180_000)
    group_initial_rebalance_delay_us: int = _ms("group.initial.rebalance.delay.ms", 3000, 300)
    group_rebalance_protocols: str = _text("group.coordinator.rebalance.protocols", "classic,consumer")
    group_consumer_session_timeout_us: int = _ms("group.consumer.session.timeout.ms", 45_000, 3000, low=1)
    group_consumer_heartbeat_interval_us: int = _ms("group.consumer.heartbeat.interval.ms", 5000, 300, low=1)
    group_consumer_assignment_interval_us: int = _ms("group.consumer.assignment.interval.ms", 1000, 100)
    group_consumer_assignors: str = _text("group.consumer.assignors", "uniform,range")
    group_consumer_max_size: int = _number("group.consumer.max.size", 2**31 - 1, low=1)
    group_consumer_migration_policy: str = _text("group.consumer.migration.policy", "bidirectional")
    # Share groups
    group_share_session_timeout_us: int = _ms("group.share.session.timeout.ms", 45_000, 3000, low=1)
    group_share_heartbeat_interval_us: int = _ms("group.share.heartbeat.interval.ms", 5000, 500, low=1)
    group_share_assignment_interval_us: int = _ms("group.share.assignment.interval.ms", 1000, 100)
    group_share_lock_us: int = _ms("group.share.record.lock.duration.ms", 30_000, 1500, low=1)
    group_share_delivery_limit: int = _number("group.share.delivery.count.limit", 5, low=2)
    group_share_max_locks: int = _number("group.share.partition.max.record.locks", 2000, 100, low=1)
    group_share_max_size: int = _number("group.share.max.size", 200, low=1)
    group_share_max_sessions: int = _number("group.share.max.share.sessions", 2000, low=1)
    share_num_partitions: int = _number("share.coordinator.state.topic.num.partitions", 50, 2, low=1)
    share_replication_factor: int = _number("share.coordinator.state.topic.replication.factor", 3, low=1)
    share_min_isr: int = _number("share.coordinator.state.topic.min.isr", 2, low=1)
    share_write_timeout_us: int = _ms("share.coordinator.write.timeout.ms", 5000, 500, low=1)
    share_load_buffer_size: int = _number("share.coordinator.load.buffer.size", 5_242_880, 16 * BYTES_PER_RECORD, low=1)
    share_snapshot_updates: int = _number("share.coordinator.snapshot.update.records.per.snapshot", 500, 8)
    share_prune_interval_us: int = _ms("share.coordinator.state.topic.prune.interval.ms", 300_000, 3000, low=1)
    share_cold_snapshot_interval_us: int = _ms(
        "share.coordinator.cold.partition.snapshot.interval.ms", 300_000, 5000, low=1
    )
    # Transactions. transaction.version is a feature, which `kafka-storage format` or `kafka-features` sets.
    transaction_version: int = _number("transaction.version", 2)
    transaction_state_log_num_partitions: int = _number("transaction.state.log.num.partitions", 50, 2, low=1)
    transaction_state_log_replication_factor: int = _number("transaction.state.log.replication.factor", 3, low=1)
    transaction_state_log_min_isr: int = _number("transaction.state.log.min.isr", 2, low=1)
    transaction_state_log_load_buffer_size: int = _number(
        "transaction.state.log.load.buffer.size", 5_242_880, 64 * BYTES_PER_RECORD, low=1
    )
    transaction_max_timeout_us: int = _ms("transaction.max.timeout.ms", 900_000, 90_000, low=1)
    transaction_abort_interval_us: int = _ms(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms", 10_000, 500, low=1
    )
    transactional_id_expiration_us: int = _ms("transactional.id.expiration.ms", 604_800_000, 60_480_000, low=1)
    transaction_expiry_interval_us: int = _ms(
        "transaction.remove.expired.transaction.cleanup.interval.ms", 3_600_000, 360_000, low=1
    )
    transaction_partition_verification_enable: bool = _flag("transaction.partition.verification.enable", True)
    producer_id_expiration_us: int = _ms("producer.id.expiration.ms", 86_400_000, 8_640_000, low=1)
    producer_id_expiration_check_interval_us: int = _ms(
        "producer.id.expiration.check.interval.ms", 600_000, 60_000, low=1
    )
    add_partitions_to_txn_retry_backoff_us: int = _ms("add.partitions.to.txn.retry.backoff.ms", 20, 2, low=1)
    add_partitions_to_txn_retry_backoff_max_us: int = _ms("add.partitions.to.txn.retry.backoff.max.ms", 100, 10)
    # The epoch that only a marker may have. A producer gets a new id instead.
    max_producer_epoch: int = _number("fencepost.producer.epoch.max", 32_767, low=3)
    # Authorisation
    authorizer_class_name: str = _text(
        "authorizer.class.name", "", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    )
    allow_everyone_if_no_acl_found: bool = _flag("allow.everyone.if.no.acl.found", False, True)
    super_users: str = _text("super.users", "User:admin")
    # CPU time, on top of network and disk time: to compute, send or apply one partition's metadata; to make one replica
    # a leader or follower; for the controller to read or write one znode
    partition_metadata_work_us: int = _us("fencepost.work.partition.metadata.us")
    replica_role_work_us: int = _us("fencepost.work.replica.role.us")
    controller_znode_work_us: int = _us("fencepost.work.controller.znode.us")

    @property
    def coordinator_hash(self) -> CoordinatorHash:
        """The formula that gives a group or a transactional id its partition."""
        return MASKED if self.masks_coordinator_hash else ABSOLUTE

    @property
    def segment_us(self) -> int:
        """The default of a topic's segment.ms."""
        return self.log_roll_by_hours_us if self.log_roll_us is None else self.log_roll_us

    @property
    def retention_us(self) -> int:
        """The default of a topic's retention.ms. A negative one means no limit."""
        finer = (self.log_retention_us, self.log_retention_by_minutes_us)
        return next((time_us for time_us in finer if time_us is not None), self.log_retention_by_hours_us)

    @property
    def has_consumer_protocol(self) -> bool:
        """Whether coordinators accept the consumer group protocol (KIP-848)."""
        return "consumer" in self.group_rebalance_protocols.lower()

    @property
    def group_consumer_assignor_names(self) -> tuple[str, ...]:
        """The names of the coordinator's assignors. The first is the default."""
        return assignor_names(self.group_consumer_assignors) or ("uniform",)

    @property
    def super_user_names(self) -> tuple[str, ...]:
        """The principals that bypass ACLs."""
        return tuple(user.strip() for user in self.super_users.split(";") if user.strip())

    @property
    def administrator(self) -> str:
        """The principal that administers the cluster and does the final reads: the first super user."""
        return (*self.super_user_names, "User:admin")[0]


@dataclass(frozen=True, slots=True)
class ClientConfig:
    """The configuration of producers, consumers and admin clients."""

    acks: str = _text("acks", "all")
    enable_idempotence: bool = _flag("enable.idempotence", True)
    retries: int = _number("retries", 2**31 - 1)
    max_in_flight_requests: int = _number("max.in.flight.requests.per.connection", 5, low=1)
    request_timeout_us: int = _ms("request.timeout.ms", 30_000, 3000, low=1)
    retry_backoff_us: int = _ms("retry.backoff.ms", 100, 10)
    retry_backoff_max_us: int = _ms("retry.backoff.max.ms", 1000, 100)
    metadata_max_age_us: int = _ms("metadata.max.age.ms", 300_000, 30_000, low=1)
    delivery_timeout_us: int = _ms("delivery.timeout.ms", 120_000, 6000, low=1)
    default_api_timeout_us: int = _ms("default.api.timeout.ms", 60_000, 6000, low=1)
    max_block_us: int = _ms("max.block.ms", 60_000, 6000)
    transactional_id: str = _text("transactional.id", "")
    transaction_timeout_us: int = _ms("transaction.timeout.ms", 60_000, 6000, low=1)
    # The newest transaction protocol that the producer knows. Java clients know version 2 since Kafka 4.0.
    max_transaction_version: int = _number("fencepost.client.transaction.version", 2, low=1)
    session_timeout_us: int = _ms("session.timeout.ms", 45_000, 3000, low=1)
    heartbeat_interval_us: int = _ms("heartbeat.interval.ms", 3000, 300, low=1)
    max_poll_interval_us: int = _ms("max.poll.interval.ms", 300_000, 30_000, low=1)
    fetch_max_wait_us: int = _ms("fetch.max.wait.ms", 500, 50)
    max_poll_records: int = _number("max.poll.records", 500, 50, low=1)
    group_protocol: str = _text("group.protocol", "classic")
    group_remote_assignor: str = _text("group.remote.assignor", "")
    # The workload's application has its own defaults for these two: it commits itself, and assigns round robin.
    partition_assignment_strategy: str = _text("partition.assignment.strategy", "")
    enable_auto_commit: bool = _flag("enable.auto.commit", False)
    auto_commit_interval_us: int = _ms("auto.commit.interval.ms", 5000, 500)
    isolation_level: str = _text("isolation.level", "read_uncommitted")

    @property
    def uses_consumer_protocol(self) -> bool:
        return self.group_protocol.lower() == "consumer"

    @property
    def configures_groups(self) -> bool:
        """Whether consumers have another protocol, assignor or way to commit than the application's default."""
        return self.uses_consumer_protocol or self.enable_auto_commit or bool(self.partition_assignment_strategy)

    @property
    def required_acks(self) -> int:
        """`acks` as it is sent in a produce request: -1 (all), 1 or 0."""
        return -1 if self.acks == "all" else int(self.acks)

    def backoff_us(self, failures: int) -> int:
        """Return the retry backoff after this many earlier consecutive failures (KIP-580, without jitter)."""
        return min(self.retry_backoff_us << min(failures, 16), max(self.retry_backoff_us, self.retry_backoff_max_us))


@dataclass(frozen=True, slots=True)
class OldConsumerConfig:
    """The configuration of the consumer before Kafka 0.9 (kafka.consumer.ConsumerConfig in 0.8.2).

    offsets_storage: "kafka" or "zookeeper". "kafka" without dual commit selects the current consumer, which uses a
    group coordinator. All other combinations keep the group in ZooKeeper. In 0.8.2 the default was "zookeeper", and
    "kafka" enabled dual commit by default.
    offset_fencing: adds what the old consumer lacked: a claim that fences former owners, and conditional writes.
    """

    offsets_storage: str = _text("offsets.storage", "kafka")
    dual_commit_enabled: bool = _flag("dual.commit.enabled", False)
    zookeeper_session_timeout_us: int = _ms("zookeeper.session.timeout.ms", 6000, 600, low=1)
    rebalance_max_retries: int = _number("rebalance.max.retries", 4, low=1)
    rebalance_backoff_us: int = _ms("rebalance.backoff.ms", 2000, 200)
    offset_fencing: bool = _flag("fencepost.offsets.zookeeper.fencing", False)

    @property
    def is_used(self) -> bool:
        """Whether the clients use the consumer before Kafka 0.9."""
        return self.offsets_storage == "zookeeper" or self.dual_commit_enabled


@dataclass(frozen=True, slots=True)
class ZooKeeperConfig:
    """A ZooKeeper server's configuration (zoo.cfg, with the defaults of 3.8), and a constant of the client library.

    min_session_timeout_us, max_session_timeout_us: the limits of a session timeout. -1 means 2 and 20 ticks.
    client_spin_delay_us: a client's pause after trying all servers, and the limit of its random pause before a
    reconnect.
    read_work_us, child_work_us: a server's CPU time for a read, and for each name in a list of children.
    write_work_us: the leader's CPU time for a write.
    """

    tick_time_us: int = _ms("tickTime", 3000, 200, low=2)
    init_limit_ticks: int = _number("initLimit", 10, low=1)
    sync_limit_ticks: int = _number("syncLimit", 5, low=1)
    min_session_timeout_us: int = _ms("minSessionTimeout", -1, low=-1)
    max_session_timeout_us: int = _ms("maxSessionTimeout", -1, low=-1)
    snap_count: int = _number("snapCount", 100_000, 100, low=2)
    min_notification_interval_us: int = _ms("fastleader.minNotificationInterval", 200, 20, low=1)
    max_notification_interval_us: int = _ms("fastleader.maxNotificationInterval", 60_000, 1000, low=1)
    client_spin_delay_us: int = _ms("fencepost.zookeeper.client.spin.delay.ms", 1000, 100)

    def session_timeout_us(self, asked_us: int) -> int:
        """Return the session timeout that a client gets if it requests `asked_us`."""
        shortest_us, longest_us = self.session_bounds_us
        return max(shortest_us, min(longest_us, asked_us))

    @property
    def session_bounds_us(self) -> tuple[int, int]:
        """The shortest and the longest session timeout."""
        return (
            2 * self.tick_time_us if self.min_session_timeout_us < 0 else self.min_session_timeout_us,
            20 * self.tick_time_us if self.max_session_timeout_us < 0 else self.max_session_timeout_us,
        )

    read_work_us: int = _us("fencepost.work.zookeeper.read.us")
    child_work_us: int = _us("fencepost.work.zookeeper.child.us")
    write_work_us: int = _us("fencepost.work.zookeeper.write.us")


def field_text(item: Field[Any], value: Any) -> str:
    """Format a field's value as it would be written in a properties file. None becomes ""."""
    metadata = item.metadata
    if value is None:
        return ""
    if metadata["unit"] == "flag":
        return "true" if value else "false"
    if metadata["unit"] == "text":
        return str(value)
    return f"{value / metadata['scale']:.12g}" if value % metadata["scale"] else str(value // metadata["scale"])
