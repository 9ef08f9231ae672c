"""The features and settings that a seed chooses for whole Kafka, unless the user describes the cluster.

With Kafka's defaults, a run of a minute never writes a snapshot, changes a voter or loses a log directory. A seed has
the features that it has in the simulation, as far as whole Kafka's clients and faults can use them.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace

from fencepost.harness.engines.kafka.principals import IS_OPEN
from fencepost.harness.java.class_paths import is_before
from fencepost.harness.real.kafka.connection.consumer_settings import FETCH_BYTES, PROTOCOL
from fencepost.harness.real.kafka.node_settings import AUTHORIZER
from fencepost.harness.real.kafka.servers import QUICK_FAILOVER, known
from fencepost.harness.simulation.spec.as_released import exact_release
from fencepost.harness.simulation.spec.features import Feature, features_of
from fencepost.harness.simulation.spec.further_settings import FurtherSettings
from fencepost.harness.simulation.spec.generated_cluster import GENERATED
from fencepost.harness.simulation.spec.setting_ranges import SMALL_RANGES, SNAPSHOT_RANGES, Ranges, random_settings
from fencepost.harness.simulation.spec.spec import RunSpec, has_short_timeouts, uses_transactions
from fencepost.model.configuration.known import (
    DYNAMIC_QUORUM,
    LOG_DIRECTORIES,
    TRANSACTION_VERSION,
    definitions,
    server_fields,
)
from fencepost.model.configuration.shape import Shape
from fencepost.model.configuration.values import STANDARD_AUTHORIZER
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
#: Segments roll and fetches fill within a run.
BUSY_LOGS = {"log.segment.bytes": "1048576", "log.roll.ms": "5000", "replica.fetch.max.bytes": str(FETCH_BYTES)}
_ASSIGNORS = ("Range", "RoundRobin", "Sticky", "CooperativeSticky")


def usable_features(spec: RunSpec) -> list[Feature]:
    """Return the features of a spec's seed, if that chooses the cluster."""
    is_open = spec.draws_cluster and spec.faults is None and spec.workload is None
    return [one for one in features_of(spec.mode, spec.seed) if one in _USABLE] if is_open else []


def with_features(spec: RunSpec) -> RunSpec:
    """Return a spec that `draws_cluster` with the nodes and settings of its seed."""
    seed, features = spec.seed, usable_features(spec)
    spec = replace(spec, draws_cluster=False, shape=_shape(spec.shape, features, Stream(seed, "shape")))
    servers, consumer = _server_settings(spec, features), _consumer_settings(spec, Stream(seed, "groups"))
    producer = dict[str, str]()
    if Stream(seed, "timeouts").chance(1, 2) and not has_short_timeouts(spec):
        assert spec.release is not None
        servers |= known(QUICK_FAILOVER, definitions("broker", spec.release.name))
        servers |= _SHORT_SESSION_ON_BROKERS if PROTOCOL in consumer else {}
        consumer |= _SHORT_POLLS | ({} if PROTOCOL in consumer else _SHORT_SESSION)
        producer = _SHORT_DELIVERY
    sources = dict.fromkeys((*consumer, *producer), GENERATED) | spec.sources
    spec = replace(spec, consumer_properties=consumer, producer_properties=producer, sources=sources)
    return with_default_settings(spec, servers)


def with_default_settings(spec: RunSpec, servers: Mapping[str, str]) -> RunSpec:
    """Return the spec with these settings of the servers as generated ones, unless it has them already."""
    given = {**spec.properties, **spec.further.servers}
    # Kafka ignores log.roll.hours if log.roll.ms is set.
    added = {
        n: text
        for n, text in servers.items()
        if n not in given and (n, "log.roll.hours" in given) != ("log.roll.ms", True)
    }
    modelled = known(added, server_fields())
    further = {name: text for name, text in added.items() if name not in modelled}
    return replace(
        spec,
        properties=modelled | spec.properties,
        sources=dict.fromkeys(modelled, GENERATED) | spec.sources,
        further=spec.further | FurtherSettings(servers=further),
    )


def _shape(shape: Shape, features: Collection[Feature], rng: Stream) -> Shape:
    """A fourth broker lets a partition move to one that has never had it."""
    if Feature.BROKER_REMOVALS in features or Feature.MOVES_DURING_OUTAGE in features or rng.chance(1, 4):
        shape = replace(shape, brokers=4)
    return replace(shape, controllers=5, zookeepers=5) if Feature.LARGE_QUORUM in features else shape


def _server_settings(spec: RunSpec, features: Collection[Feature]) -> dict[str, str]:
    rng, is_kraft = Stream(spec.seed, "servers"), spec.mode == "kraft"
    servers = {**BUSY_LOGS, AUTHORIZER: STANDARD_AUTHORIZER, IS_OPEN: "true"}
    servers |= random_settings(rng, _TASK_RANGES, 2)
    if is_kraft and rng.chance(1, 2):
        servers |= random_settings(rng, SNAPSHOT_RANGES, 1) | _SHORT_METADATA_LOG
    if is_kraft and uses_transactions(spec) and rng.chance(1, 4):
        servers[TRANSACTION_VERSION] = "1"
    if Feature.SMALL_LIMITS in features:
        servers |= random_settings(rng, SMALL_RANGES, 1)
    if Feature.PARTIAL_FAILURES in features:
        servers[LOG_DIRECTORIES] = "2"
    if Feature.VOTER_CHANGES in features:
        servers[DYNAMIC_QUORUM] = "true"
    return servers


def _consumer_settings(spec: RunSpec, rng: Stream) -> dict[str, str]:
    if spec.mode == "kraft" and not is_before(exact_release(spec), "4") and rng.chance(1, 2):
        return {PROTOCOL: "consumer", **({"group.remote.assignor": "range"} if rng.chance(1, 4) else {})}
    return {"partition.assignment.strategy": f"org.apache.kafka.clients.consumer.{rng.choice(_ASSIGNORS)}Assignor"}
