"""The settings of a cluster that serves a user's program, unless the user gives others."""

from fencepost.histories.modes import Mode

#: Three replicas, as in production; and short times to detect a failure, so that a failover takes a few seconds.
LIVE_PROPERTIES = {
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "share.coordinator.state.topic.num.partitions": "3",
    "group.initial.rebalance.delay.ms": "0",
    "broker.heartbeat.interval.ms": "500",
    "broker.session.timeout.ms": "2000",
    "replica.lag.time.max.ms": "4000",
    "replica.fetch.backoff.ms": "100",
    "replica.socket.timeout.ms": "3000",
    "controller.socket.timeout.ms": "3000",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
    # The model follows Kafka 4.0, where brokers learn of a commit only after this wait. Since 4.1 they do at once.
    "fencepost.raft.max.fetch.wait.ms": "20",
    # NoOpRecords would fill the history of an idle cluster.
    "metadata.max.idle.interval.ms": "0",
}
_LIVE_ON_ZOOKEEPER = {"zookeeper.session.timeout.ms": "6000"}


def live_defaults(mode: Mode, replicas: int) -> dict[str, str]:
    """Return the brokers' settings that apply unless the user gives others."""
    replication = {"default.replication.factor": str(replicas), "min.insync.replicas": str(min(2, replicas))}
    return {**LIVE_PROPERTIES, **({} if mode == "kraft" else _LIVE_ON_ZOOKEEPER), **replication}
