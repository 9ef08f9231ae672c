"""The ranges from which a seed chooses timeouts and sizes, so that every timer expires in some runs.

Times are those of the campaign profile, about a tenth of Kafka's. Every value works with the profile's other values, so
shrinking can remove any of them. The recovery period and the liveness bounds follow from the chosen values (`timing`).
"""

from collections.abc import Collection, Mapping, Sequence

from fencepost.model.broker.groups.settings import OVERRIDES
from fencepost.model.configuration.modelled import BYTES_PER_RECORD
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import log_uniform

#: The lowest and the highest value of each setting.
type Ranges = Mapping[str, tuple[int, int]]
#: The values of a setting, each equally likely: single ones, and ranges of positive numbers.
type Values = Sequence[str | range]

_EVERY_MODE: Ranges = {
    "controller.socket.timeout.ms": (400, 4000),
    "request.timeout.ms": (500, 4000),
    "fencepost.controller.channel.retry.backoff.ms": (5, 200),
    "fencepost.controller.channel.retry.timeout.ms": (1000, 8000),
    "leader.imbalance.check.interval.seconds": (1, 10),
    "replica.lag.time.max.ms": (500, 5000),
    "replica.fetch.wait.max.ms": (25, 1000),
    "replica.fetch.backoff.ms": (20, 400),
    "replica.socket.timeout.ms": (400, 4000),
    "replica.fetch.max.bytes": (BYTES_PER_RECORD, 8 * BYTES_PER_RECORD),
    "replica.high.watermark.checkpoint.interval.ms": (100, 8000),
    "log.flush.interval.messages": (1, 64),
    "offsets.topic.num.partitions": (1, 5),
    "offsets.commit.timeout.ms": (100, 5000),
    "offsets.load.buffer.size": (BYTES_PER_RECORD, 64 * BYTES_PER_RECORD),
    "group.initial.rebalance.delay.ms": (10, 1000),
}
_KRAFT: Ranges = {
    "controller.quorum.election.timeout.ms": (25, 400),
    "controller.quorum.fetch.timeout.ms": (120, 600),
    "controller.quorum.election.backoff.max.ms": (20, 400),
    "controller.quorum.append.linger.ms": (1, 25),
    "controller.quorum.request.timeout.ms": (120, 800),
    "controller.quorum.retry.backoff.ms": (1, 20),
    "fencepost.raft.max.fetch.records": (1, 64),
    "fencepost.raft.shutdown.timeout.ms": (20, 1000),
    "metadata.max.idle.interval.ms": (60, 4000),
    "metadata.log.max.record.bytes.between.snapshots": (10 * BYTES_PER_RECORD, 400 * BYTES_PER_RECORD),
    "metadata.log.max.snapshot.interval.ms": (500, 8000),
    "broker.heartbeat.interval.ms": (80, 400),
    "broker.session.timeout.ms": (450, 3000),
    "initial.broker.registration.timeout.ms": (1500, 8000),
    "fencepost.broker.shutdown.timeout.ms": (300, 5000),
    "fencepost.controller.max.records.per.batch": (32, 256),
}
_ZK: Ranges = {
    "zookeeper.session.timeout.ms": (600, 3600),
    "zookeeper.max.in.flight.requests": (1, 20),
    "fencepost.isr.change.check.interval.ms": (50, 500),
    "fencepost.isr.change.linger.ms": (50, 1000),
    "fencepost.isr.change.max.delay.ms": (300, 6000),
    "controlled.shutdown.max.retries": (1, 5),
    "controlled.shutdown.retry.backoff.ms": (50, 1000),
}
#: The settings of brokers and controllers, by mode.
SERVER_RANGES: dict[str, Ranges] = {
    "kraft": {**_EVERY_MODE, **_KRAFT},
    "zk": {**_EVERY_MODE, **_ZK},
    "migration": {**_EVERY_MODE, **_KRAFT, **_ZK},
}
#: A seed with a theme keeps the defaults of the settings that begin like this. They decide which requests are sent,
#: how soon a role moves, and when a held request is given up.
THEME_SETTINGS = (
    *("controller.quorum.", "controller.socket.", "controlled.shutdown.", "broker.session.", "broker.heartbeat."),
    *("initial.broker.", "request.timeout.", "replica.fetch.wait.", "replica.fetch.backoff.", "inter.broker."),
    *("group.initial.", "group.coordinator.rebalance.", "zookeeper.session.", "fencepost.zookeeper.client."),
    *("tickTime", "minSessionTimeout", "maxSessionTimeout"),
)
#: A cleaner that looks for work many times in a run.
CLEANER_RANGES: Ranges = {"log.cleaner.backoff.ms": (30, 1000)}
#: With segments so short, the internal topics are compacted too.
COMPACTION_RANGES: Ranges = {"log.roll.ms": (20, 1000), **CLEANER_RANGES}
#: Small segments, and a broker that looks for expired ones often.
SEGMENT_RANGES: Ranges = {
    "log.roll.ms": (50, 2000),
    "log.segment.bytes": (4 * BYTES_PER_RECORD, 16 * BYTES_PER_RECORD),
    "log.retention.check.interval.ms": (50, 2000),
    "log.initial.task.delay.ms": (10, 2000),
}
#: A run has one of these limits, or both. A follower that is down for a few seconds falls behind the log's start.
RETENTION_RANGES: tuple[Ranges, Ranges] = (
    {"log.retention.ms": (500, 10_000)},
    {"log.retention.bytes": (BYTES_PER_RECORD, 10 * BYTES_PER_RECORD)},
)
#: A follower or a coordinator reads one or two batches at a time.
SMALL_RANGES: Ranges = dict.fromkeys(
    ("replica.fetch.max.bytes", "offsets.load.buffer.size", "transaction.state.log.load.buffer.size"),
    (BYTES_PER_RECORD, 2 * BYTES_PER_RECORD),
)
#: The time for one step of a server's work, in microseconds: of Kafka's servers, and of ZooKeeper's.
WORK_RANGES: Ranges = {
    f"fencepost.work.{step}.us": (20, 1000) for step in ("partition.metadata", "replica.role", "controller.znode")
}
ENSEMBLE_WORK_RANGES: Ranges = {f"fencepost.work.zookeeper.{step}.us": (20, 500) for step in ("read", "child", "write")}
ENSEMBLE_RANGES: Ranges = {
    "tickTime": (100, 300),
    "initLimit": (3, 15),
    "syncLimit": (2, 8),
    "snapCount": (10, 200),
    "fastleader.minNotificationInterval": (5, 80),
    "fastleader.maxNotificationInterval": (100, 1500),
    "minSessionTimeout": (200, 1000),
    "maxSessionTimeout": (1200, 8000),
    "fencepost.zookeeper.client.spin.delay.ms": (20, 200),
}
#: These times are in Kafka's scale, because the profile shortens the settings of clients.
CONSUMER_RANGES: Ranges = {
    "session.timeout.ms": (10_000, 45_000),
    "heartbeat.interval.ms": (1500, 9000),
    "max.poll.interval.ms": (30_000, 120_000),
    "metadata.max.age.ms": (5000, 100_000),
    "retry.backoff.ms": (50, 1000),
    "fetch.max.wait.ms": (250, 2500),
    "max.poll.records": (1, 100),
}
#: Shorter than the session, so that a member whose request is stuck opens a new connection and stays in its group.
IMPATIENT_CONSUMER_RANGES: Ranges = {"request.timeout.ms": (6000, 9000), "auto.commit.interval.ms": (1000, 5000)}
#: Also in Kafka's scale. A producer must not give up before the longest request.timeout.ms.
PRODUCER_RANGES: Ranges = {
    "delivery.timeout.ms": (40_000, 200_000),
    "max.block.ms": (40_000, 120_000),
    "retry.backoff.max.ms": (200, 3000),
    "max.in.flight.requests.per.connection": (1, 5),
}
_MINOR: Ranges = {"add.partitions.to.txn.retry.backoff.ms": (1, 20)}
_MINOR_KRAFT: Ranges = {
    **_MINOR,
    "fencepost.raft.max.fetch.wait.ms": (15, 60),
    "fencepost.raft.election.backoff.base.ms": (2, 50),
    "unclean.leader.election.interval.ms": (100, 8000),
}
#: The settings of servers that vary only in the seeds whose producers' settings vary.
MINOR_RANGES: dict[str, Ranges] = {"kraft": _MINOR_KRAFT, "zk": _MINOR, "migration": _MINOR_KRAFT}

#: The settings of brokers in a run with transactions. The workload gives each id a part of transaction.timeout.ms.
TRANSACTION_RANGES: Ranges = {
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": (20, 1000),
    "transaction.state.log.num.partitions": (1, 3),
    "transaction.state.log.load.buffer.size": (BYTES_PER_RECORD, 64 * BYTES_PER_RECORD),
    "add.partitions.to.txn.retry.backoff.max.ms": (1, 200),
    "fencepost.producer.epoch.max": (3, 12),
    # A retry must often come before the transaction or the consumer's session times out.
    "request.timeout.ms": (500, 1000),
}
#: An id expires only if both are short.
ID_EXPIRY_RANGES: Ranges = {
    "transactional.id.expiration.ms": (500, 6000),
    "transaction.remove.expired.transaction.cleanup.interval.ms": (100, 1000),
}
#: A partition forgets an idle producer only if both are short.
PRODUCER_EXPIRY_RANGES: Ranges = {
    "producer.id.expiration.ms": (800, 4000),
    "producer.id.expiration.check.interval.ms": (50, 500),
}

#: Tombstones and markers expire within a run, but later than any healthy replica has fetched them.
TOMBSTONE_RANGES: Ranges = {"log.cleaner.delete.retention.ms": (3000, 8000)}
#: With these, Kafka loses records if one broker fails.
SINGLE_COPY_VALUES: Mapping[str, Values] = dict.fromkeys(
    (
        "min.insync.replicas",
        "transaction.state.log.min.isr",
        "share.coordinator.state.topic.min.isr",
        "rlmm.config.remote.log.metadata.topic.min.isr",
    ),
    ("1",),
)
#: The brokers look at their logs so often that a change of any of `DYNAMIC_VALUES` has an effect.
LOG_TASK_RANGES: Ranges = {**SEGMENT_RANGES, **COMPACTION_RANGES, "log.flush.scheduler.interval.ms": (100, 3000)}
#: A node that is briefly unavailable falls behind the start of the metadata log, or of ZooKeeper's.
SNAPSHOT_RANGES: Ranges = {
    "metadata.log.max.record.bytes.between.snapshots": (10 * BYTES_PER_RECORD, 80 * BYTES_PER_RECORD)
}
ENSEMBLE_SNAPSHOT_RANGES: Ranges = {"snapCount": (10, 80)}
#: The values to which the settings of topics, and their defaults on brokers, change while the cluster runs.
DYNAMIC_VALUES: Mapping[str, Values] = {
    "flush.messages": (range(1, 64),),
    "flush.ms": ("0", range(10, 5000)),
    "min.insync.replicas": ("2", "2", "3"),
    # With `true` Kafka loses records (UNCLEAN-DEFAULT), so only a topic without any gets it (see `objects`).
    "unclean.leader.election.enable": ("false",),
    "cleanup.policy": ("delete", "compact", "compact,delete"),
    # A replica that is down for longer misses tombstones, so short times are only in `TOMBSTONE_RANGES`.
    "delete.retention.ms": (range(36_000_000, 360_000_000),),
    "local.retention.bytes": ("-2", "0", range(BYTES_PER_RECORD, 8 * BYTES_PER_RECORD)),
    "local.retention.ms": ("-2", range(1, 2000)),
    "max.compaction.lag.ms": (range(2000, 10_000),),
    "min.cleanable.dirty.ratio": ("0", "0.1", "0.9", "1"),
    "min.compaction.lag.ms": ("0", range(50, 2000)),
    "retention.bytes": ("-1", "0", range(BYTES_PER_RECORD, 20 * BYTES_PER_RECORD)),
    "retention.ms": ("-1", range(1, 500), range(500, 20_000)),
    "segment.bytes": (range(14, 32 * BYTES_PER_RECORD),),
    "segment.ms": (range(1, 5000),),
}
#: The values of a group's own settings, and of their defaults on the brokers.
GROUP_VALUES: Mapping[str, Values] = {
    "consumer.session.timeout.ms": (range(1200, 4500),),
    "consumer.heartbeat.interval.ms": (range(150, 500),),
    "consumer.assignment.interval.ms": ("0", range(50, 1000), range(50, 1000)),
    "share.session.timeout.ms": (range(1200, 3000),),
    "share.heartbeat.interval.ms": (range(150, 500),),
    "share.assignment.interval.ms": ("0", range(20, 500)),
    "share.record.lock.duration.ms": (range(1000, 3000),),
    "share.delivery.count.limit": (range(2, 11),),
    "share.partition.max.record.locks": (range(100, 400),),
    "share.auto.offset.reset": ("earliest", "latest", "by_duration:PT1S"),
    "share.isolation.level": ("read_committed", "read_uncommitted"),
    "share.renew.acknowledge.enable": ("true", "false"),
}
#: The brokers' settings in a run with share groups, beside the defaults of `GROUP_VALUES`.
SHARE_VALUES: Mapping[str, Values] = {
    "group.share.partition.max.record.locks": (range(2, 200),),
    "group.share.max.size": (range(8, 200),),
    "group.share.max.share.sessions": (range(8, 2000),),
    "share.coordinator.state.topic.num.partitions": ("1", "3"),
    "share.coordinator.state.topic.replication.factor": ("2",),
    "share.coordinator.write.timeout.ms": (range(100, 3000),),
    "share.coordinator.load.buffer.size": (range(1, 64 * BYTES_PER_RECORD),),
    "share.coordinator.snapshot.update.records.per.snapshot": ("0", range(1, 50)),
    "share.coordinator.state.topic.prune.interval.ms": (range(100, 8000),),
    "share.coordinator.cold.partition.snapshot.interval.ms": (range(300, 8000),),
}
#: The brokers' settings in a run with tiered topics.
TIERING_VALUES: Mapping[str, Values] = {
    "remote.log.manager.task.interval.ms": (range(50, 200), range(400, 1500)),
    "remote.fetch.max.wait.ms": (range(20, 200),),
    "rlmm.config.remote.log.metadata.topic.num.partitions": ("2", "3"),
    "rlmm.config.remote.log.metadata.topic.replication.factor": ("2", "3", "3"),
    "log.local.retention.ms": ("-2", range(100, 2000)),
    "log.local.retention.bytes": ("-2", range(BYTES_PER_RECORD, 4 * BYTES_PER_RECORD)),
}
#: The brokers' settings of which few seeds change any.
RARE_VALUES: Mapping[str, Values] = {
    "num.partitions": ("2",),
    "leader.imbalance.per.broker.percentage": ("0", range(20, 101)),
    "log.flush.interval.ms": DYNAMIC_VALUES["flush.ms"],
    "log.cleanup.policy": ("compact", "compact,delete"),
    "log.cleaner.enable": ("false",),
    "log.cleaner.min.compaction.lag.ms": DYNAMIC_VALUES["min.compaction.lag.ms"],
    "log.cleaner.max.compaction.lag.ms": DYNAMIC_VALUES["max.compaction.lag.ms"],
    "log.cleaner.min.cleanable.ratio": DYNAMIC_VALUES["min.cleanable.dirty.ratio"],
    "offsets.topic.replication.factor": ("2",),
    "group.min.session.timeout.ms": (range(1, 600),),
    "group.max.session.timeout.ms": (range(45_000, 180_000),),
    "transaction.state.log.replication.factor": ("2",),
    "transaction.max.timeout.ms": (range(60_000, 900_000),),
    "authorizer.class.name": ("",),
    "allow.everyone.if.no.acl.found": ("false",),
    "super.users": ("User:admin;User:operator",),
}
#: The same, in KRaft mode only.
RARE_KRAFT_VALUES: Mapping[str, Values] = {
    "fencepost.metadata.skip.busy.no.ops": ("false",),
    "fencepost.metadata.log.directory": ("-1",),
    "group.consumer.assignors": ("range,uniform",),
    "group.consumer.max.size": (range(8, 64),),
}
#: The shortest values of the times whose unit is longer than a run. They expire when the clocks leap.
COARSE_VALUES: Mapping[str, Values] = {
    "offsets.retention.minutes": ("1",),
    "log.retention.minutes": ("-1", "1"),
    "log.retention.hours": ("-1", "1"),
    "log.roll.hours": ("1",),
}
#: (interval, timeout): a cluster works only if the timeout is at least twice the interval.
_WITHIN = (
    ("replica.fetch.wait.max.ms", "replica.lag.time.max.ms"),
    ("replica.fetch.wait.max.ms", "replica.socket.timeout.ms"),
    ("replica.fetch.backoff.ms", "replica.lag.time.max.ms"),
    ("broker.heartbeat.interval.ms", "broker.session.timeout.ms"),
    ("heartbeat.interval.ms", "session.timeout.ms"),
)


def random_settings(rng: Stream, ranges: Ranges, one_in: int, fixed: Collection[str] = ()) -> dict[str, str]:
    """Return a random value for one in `one_in` of the settings. The `fixed` ones are left out.

    Every setting uses the stream, so the result for the others does not depend on `fixed`.
    """
    values = {name: log_uniform(rng, *bounds) for name, bounds in ranges.items() if rng.chance(1, one_in)}
    for interval, timeout in _WITHIN:
        if interval in values and timeout in values and 2 * values[interval] > values[timeout]:
            del values[rng.choice((interval, timeout))]
    return {name: str(value) for name, value in values.items() if name not in fixed}


def random_value(rng: Stream, values: Values) -> str:
    """Return one of the values. Within a range, each doubling is about equally likely."""
    value = rng.choice(values)
    return value if isinstance(value, str) else str(log_uniform(rng, value.start, value.stop - 1))


def random_values(rng: Stream, table: Mapping[str, Values], one_in: int) -> dict[str, str]:
    """Return a random value for one in `one_in` of these settings."""
    return {name: random_value(rng, values) for name, values in table.items() if rng.chance(1, one_in)}


def group_defaults(protocol: str) -> dict[str, Values]:
    """Return the values of the brokers' properties that the groups of this protocol can override."""
    return {f"group.{name}": GROUP_VALUES[name] for name in OVERRIDES if name.startswith(f"{protocol}.")}
