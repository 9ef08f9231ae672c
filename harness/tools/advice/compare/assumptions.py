"""The assumptions of a comparison: the cluster's size, latencies and processing times.

Timeouts are the defaults of Kafka and ZooKeeper. Latencies are the same as in every run (`Latencies`). Processing times
are set only here. ZooKeeper's come from published measurements. Kafka's are order-of-magnitude guesses, and are equal
in both modes where both do the same work.
"""

from dataclasses import dataclass, replace

from fencepost.model.configuration.effective import AS_CONFIGURED, effective_config
from fencepost.model.configuration.modelled import KafkaConfig, ZooKeeperConfig
from fencepost.model.configuration.releases import Release
from fencepost.model.kernel.simulation import Latencies

PARTITIONS_PER_TOPIC = 10
BROKERS, VOTERS, REPLICATION_FACTOR = 5, 3, 2


@dataclass(frozen=True, slots=True)
class Assumption:
    """An assumed value and its source, as text."""

    name: str
    value: str
    source: str


def kafka_config(release: Release | None = None) -> KafkaConfig:
    """Return Kafka's defaults, or those of a release, with the assumed processing times."""
    defaults = effective_config(AS_CONFIGURED, {} if release is None else release.defaults, BROKERS).kafka
    return replace(
        defaults,
        default_replication_factor=REPLICATION_FACTOR,
        partition_metadata_work_us=5,
        replica_role_work_us=50,
        controller_znode_work_us=20,
    )


def zookeeper_config() -> ZooKeeperConfig:
    """Return ZooKeeper's defaults with the assumed processing times."""
    return ZooKeeperConfig(read_work_us=20, child_work_us=1, write_work_us=48)


def world() -> Latencies:
    """The latencies of networks and disks."""
    return Latencies()


def listed() -> list[Assumption]:
    """Return all assumptions, in the order in which they are printed."""
    kafka, zookeeper, latencies = kafka_config(), zookeeper_config(), world()
    guess = "a guess; the same in both modes"
    return [
        Assumption(
            "cluster",
            f"{BROKERS} brokers, {VOTERS} of them also KRaft controllers, or {VOTERS} separate ZooKeeper "
            f"servers; {PARTITIONS_PER_TOPIC} partitions per topic, replication factor {REPLICATION_FACTOR}",
            "brokers and replication as in Confluent's test of Kafka 1.1.0",
        ),
        Assumption(
            "timeouts",
            f"ZooKeeper session {_ms(kafka.zookeeper_session_timeout_us)} ms, tick "
            f"{_ms(zookeeper.tick_time_us)} ms, {kafka.zookeeper_max_in_flight_requests} requests in flight; quorum "
            f"fetch {_ms(kafka.controller_quorum_fetch_timeout_us)} ms, broker session "
            f"{_ms(kafka.broker_session_timeout_us)} ms",
            "defaults of Kafka 3.9 and 4.0 and ZooKeeper 3.8",
        ),
        Assumption(
            "network", f"{_latency_range(latencies.link_latency_us)} one way", "one data centre; as in every run"
        ),
        Assumption("fsync", _latency_range(latencies.fsync_latency_us), "a solid-state disk; as in every run"),
        Assumption(
            "ZooKeeper read",
            f"{zookeeper.read_work_us} us on the server that answers",
            "50,000 reads per second on one server (RAMCloud's measurements of ZooKeeper 3.3)",
        ),
        Assumption(
            "list of children",
            f"{zookeeper.child_work_us} us more for each name",
            "a guess: writing, sending and reading about 30 bytes",
        ),
        Assumption(
            "ZooKeeper write",
            f"{zookeeper.write_work_us} us on the leader",
            "21,000 writes per second on three servers (Hunt et al., USENIX ATC 2010)",
        ),
        Assumption(
            "znode",
            f"{kafka.controller_znode_work_us} us on the controller for each znode that it reads or writes",
            "a guess: decoding JSON and caching the result",
        ),
        Assumption(
            "partition's metadata",
            f"{kafka.partition_metadata_work_us} us for each metadata record, or partition in "
            "a request, that a process creates or applies",
            guess,
        ),
        Assumption("role", f"{kafka.replica_role_work_us} us for each replica that becomes leader or follower", guess),
    ]


def _ms(time_us: int) -> str:
    return f"{time_us // 1000:,}"


def _latency_range(least_us: int) -> str:
    """Format the range of a latency, which is random between its minimum and twice that."""
    return f"{least_us:,} to {2 * least_us:,} us"
