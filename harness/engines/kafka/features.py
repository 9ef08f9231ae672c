"""The features and settings that a seed chooses for whole Kafka, unless the user describes the cluster.

With Kafka's defaults, a run of a minute never writes a snapshot, changes a voter or loses a log directory. A seed has
the features that it has in the simulation, as far as whole Kafka's clients and faults can use them.
"""

from collections.abc import Collection
from dataclasses import replace

from fencepost.harness.engines.kafka.setup import TRANSACTIONS, VirtualSetup
from fencepost.harness.java.class_paths import is_before
from fencepost.harness.real.kafka.connection.consumer_settings import PROTOCOL
from fencepost.harness.real.kafka.servers import QUICK_FAILOVER
from fencepost.harness.simulation.spec.features import Feature, features_of
from fencepost.harness.simulation.spec.setting_ranges import SMALL_RANGES, SNAPSHOT_RANGES, Ranges, random_settings
from fencepost.model.configuration.known import DYNAMIC_QUORUM, LOG_DIRECTORIES, TRANSACTION_VERSION
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream

_USABLE = (
    Feature.VOTER_CHANGES,
    Feature.PARTIAL_FAILURES,
    Feature.SMALL_LIMITS,
    Feature.LARGE_QUORUM,
    Feature.UNEVEN_RETURNS,
    Feature.MOVES_DURING_OUTAGE,
    Feature.BROKER_REMOVALS,
    Feature.REGEX_SUBSCRIPTIONS,
)
#: The brokers' periodic tasks, which would otherwise run once in a run, or never.
_TASK_RANGES: Ranges = {
    "leader.imbalance.check.interval.seconds": (5, 30),
    "log.cleaner.backoff.ms": (1000, 10_000),
    "log.flush.offset.checkpoint.interval.ms": (2000, 20_000),
    "log.flush.start.offset.checkpoint.interval.ms": (2000, 20_000),
    "log.initial.task.delay.ms": (1000, 10_000),
    "log.retention.check.interval.ms": (2000, 20_000),
    "log.segment.delete.delay.ms": (500, 10_000),
    "offsets.retention.check.interval.ms": (5000, 30_000),
    "producer.id.expiration.check.interval.ms": (5000, 30_000),
    "transaction.remove.expired.transaction.cleanup.interval.ms": (5000, 30_000),
}
#: Once a minute, each node deletes the segments of the metadata log that a snapshot covers.
_SHORT_METADATA_LOG = {"metadata.log.segment.ms": "3000", "metadata.max.retention.ms": "1"}
#: A group can then lose a member, and go on, several times in a run.
_SHORT_SESSION = {"session.timeout.ms": "6000", "heartbeat.interval.ms": "1500"}
_SHORT_SESSION_ON_BROKERS = {
    f"group.consumer.{limit}{name}": value for name, value in _SHORT_SESSION.items() for limit in ("", "min.")
}
#: The recovery period grows with these.
_SHORT_POLLS, _SHORT_DELIVERY = {"max.poll.interval.ms": "15000"}, {"delivery.timeout.ms": "45000"}
#: All clients are this super user, so the ACLs of a burst are stored and deny nothing.
_SUPER_USER = {"super.users": "User:ANONYMOUS"}
_AUTHORIZERS = {
    "kraft": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "zk": "kafka.security.authorizer.AclAuthorizer",
}
_ASSIGNORS = ("Range", "RoundRobin", "Sticky", "CooperativeSticky")


def with_features(setup: VirtualSetup, seed: int) -> VirtualSetup:
    """Return the setup with the nodes, settings and features of a seed."""
    features = [one for one in features_of(setup.mode, seed) if one in _USABLE]
    servers, consumer = _server_settings(setup, seed, features), _consumer_settings(setup, Stream(seed, "groups"))
    producer = dict[str, str]()
    if Stream(seed, "timeouts").chance(1, 2):
        servers |= QUICK_FAILOVER | (_SHORT_SESSION_ON_BROKERS if PROTOCOL in consumer else {})
        consumer |= _SHORT_SESSION | _SHORT_POLLS
        producer = _SHORT_DELIVERY
    return replace(
        setup,
        shape=_shape(setup.shape, features, Stream(seed, "shape")),
        servers={**setup.servers, **servers},
        producer={**setup.producer, **producer},
        consumer={**setup.consumer, **consumer},
        seed_features=[one.name for one in features],
        draws_cluster=False,
    )


def _shape(shape: Shape, features: Collection[Feature], rng: Stream) -> Shape:
    """A fourth broker lets a partition move to one that has never had it."""
    if Feature.BROKER_REMOVALS in features or Feature.MOVES_DURING_OUTAGE in features or rng.chance(1, 4):
        shape = replace(shape, brokers=4)
    return replace(shape, controllers=5, zookeepers=5) if Feature.LARGE_QUORUM in features else shape


def _server_settings(setup: VirtualSetup, seed: int, features: Collection[Feature]) -> dict[str, str]:
    rng, is_kraft = Stream(seed, "servers"), setup.mode == "kraft"
    servers = {"authorizer.class.name": _AUTHORIZERS[setup.mode], **_SUPER_USER}
    servers |= random_settings(rng, _TASK_RANGES, 2)
    if is_kraft and rng.chance(1, 2):
        servers |= random_settings(rng, SNAPSHOT_RANGES, 1) | _SHORT_METADATA_LOG
    if is_kraft and setup.workload == TRANSACTIONS and rng.chance(1, 4):
        servers[TRANSACTION_VERSION] = "1"
    if Feature.SMALL_LIMITS in features:
        servers |= random_settings(rng, SMALL_RANGES, 1)
    if Feature.PARTIAL_FAILURES in features:
        servers[LOG_DIRECTORIES] = "2"
    if Feature.VOTER_CHANGES in features:
        servers[DYNAMIC_QUORUM] = "true"
    return servers


def _consumer_settings(setup: VirtualSetup, rng: Stream) -> dict[str, str]:
    if setup.mode == "kraft" and not is_before(setup.release, "4") and rng.chance(1, 2):
        return {PROTOCOL: "consumer", **({"group.remote.assignor": "range"} if rng.chance(1, 4) else {})}
    return {"partition.assignment.strategy": f"org.apache.kafka.clients.consumer.{rng.choice(_ASSIGNORS)}Assignor"}
