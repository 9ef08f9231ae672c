"""The cluster that a seed chooses for whole Kafka: the model's, with Kafka's limits, and the tasks that only Kafka has.

Most seeds have short timeouts, which fit many faults into a run, with `slow_polls`. Some have Kafka's own.
"""

from collections.abc import Mapping
from dataclasses import replace

from fencepost.harness.engines.kafka.model_settings import as_whole_time
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.kafka.slow_polls import with_slow_polls
from fencepost.harness.engines.servers.kafka_servers import known
from fencepost.harness.spec.contents import theme_in
from fencepost.harness.spec.further_settings import FurtherSettings
from fencepost.harness.spec.generated_cluster import GENERATED, with_generated_cluster
from fencepost.harness.spec.obstacles.virtual_obstacles import settings_of_model, within_range, without_settings
from fencepost.harness.spec.run_spec import RunSpec, default_duration_us
from fencepost.harness.spec.setting_ranges import CLEANER_RANGES, CONSUMER_RANGES, Ranges, random_settings
from fencepost.model.configuration.effective import KAFKA_TIMEOUTS, SHORTENED_BY
from fencepost.model.configuration.known import server_fields
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.generators.themes import Theme

#: With Kafka's own timeouts, a much shorter fault period would end before a slow follower leaves the ISR.
LONG_DURATION_US = 60_000_000
#: A seed with short timeouts lasts this many of the model's fault periods, so that one start and one recovery serve
#: more faults.
_ROUNDS = 2
#: One of this many seeds has Kafka's own timeouts, unless it has a theme. More would leave a campaign fewer faults.
_LONG_ONE_IN = 16
#: The words by which the name of a setting shows that it is a timeout, or belongs to one.
_OF_TIMEOUTS = (
    *("imeout", "heartbeat", "backoff.m", "wait.m", "lag.time", "max.poll.interval"),
    *("tickTime", "Limit", "NotificationInterval"),
)
#: The brokers' periodic tasks that the model lacks. They would otherwise run once in a run, or never.
_TASK_RANGES: Ranges = {
    "log.flush.offset.checkpoint.interval.ms": (500, 8000),
    "log.flush.start.offset.checkpoint.interval.ms": (500, 8000),
    "log.segment.delete.delay.ms": (50, 4000),
}
#: A lost JoinGroup keeps its consumer waiting for this long. With the default, that would triple many recoveries.
_MAX_POLL = "max.poll.interval.ms"
#: The cleaner's offset map then holds 8 to 170 keys, so that a cleaning ends in the middle of a log.
_LOAD_FACTOR, _SMALL_FACTORS = "log.cleaner.io.buffer.load.factor", ("0.0001", "0.0002", "0.0005", "0.002")
#: Once a minute, each node deletes the segments of the metadata log that a snapshot covers.
_SHORT_METADATA_LOG = {"metadata.log.segment.ms": "3000", "metadata.max.retention.ms": "1"}


def with_cluster_of_seed(spec: RunSpec) -> RunSpec:
    """Return the spec with the nodes and settings of its seed, as far as it leaves those open."""
    chosen = with_generated_cluster(spec)
    if not spec.draws_cluster or chosen is spec:
        return chosen
    generated = [name for name, source in chosen.sources.items() if source == GENERATED]
    chosen = without_settings(chosen, [name for name in settings_of_model(chosen) if name in generated])
    if spec.mode == "migration":
        # Each change of these costs a new JVM, whose first run is much slower. Those of ZooKeeper mode vary them.
        shared = VirtualSetup(chosen).shared_by_jvm.keys() & generated
        kept = {name: text for name, text in chosen.zookeeper_properties.items() if name not in shared}
        chosen = replace(without_settings(chosen, shared), zookeeper_properties=kept)
    if _is_long(spec):
        chosen = _with_kafkas_timeouts(chosen, generated)
    else:
        chosen = _with_short_waits(chosen, is_users=bool(spec.consumer_properties))
        if spec.profile == "campaign" and spec.mode != "migration":  # a migration restarts servers throughout
            chosen = with_slow_polls(chosen, spec)
            chosen = replace(chosen, duration_us=_ROUNDS * spec.duration_us) if _has_open_duration(spec) else chosen
    fitted = {name: within_range(name, text, spec) for name, text in chosen.properties.items() if name in generated}
    rng = Stream(spec.seed, "servers")
    tasks = random_settings(rng, _TASK_RANGES, 2) | (_SHORT_METADATA_LOG if rng.chance(1, 2) else {})
    tasks = {name: text for name, text in tasks.items() if spec.mode == "kraft" or name not in _SHORT_METADATA_LOG}
    if CLEANER_RANGES.keys() <= set(generated) and rng.chance(1, 3):
        tasks[_LOAD_FACTOR] = rng.choice(_SMALL_FACTORS)
    return with_default_settings(replace(chosen, properties=chosen.properties | fitted), tasks)


def _with_short_waits(spec: RunSpec, is_users: bool) -> RunSpec:
    """Shorten the longest waits. is_users: the user has set the consumers, so a drawn setting might not fit."""
    if is_users or spec.profile != "campaign" or theme_in(spec) in (Theme.PRODUCER, Theme.CONSUMER):
        return spec
    drawn = random_settings(Stream(spec.seed, "patience"), {_MAX_POLL: CONSUMER_RANGES[_MAX_POLL]}, 1)
    sources = spec.sources | {_MAX_POLL: GENERATED}
    return replace(spec, consumer_properties=drawn | spec.consumer_properties, sources=sources)


def _has_open_duration(spec: RunSpec) -> bool:
    assert spec.whole_kafka is not None
    return not spec.whole_kafka.has_given_duration and spec.duration_us == default_duration_us(spec)


def _is_long(spec: RunSpec) -> bool:
    """A seed with a theme would need several minutes."""
    rounds, turn = divmod(spec.seed, _LONG_ONE_IN)
    is_chosen = Stream(rounds, "timeouts").below(_LONG_ONE_IN) == turn
    return _has_open_duration(spec) and is_chosen and spec.profile == "campaign" and theme_in(spec) is None


def _with_kafkas_timeouts(spec: RunSpec, generated: list[str]) -> RunSpec:
    """Leave out the seed's timeouts. Its other times, such as the retention, keep their ratio to the timeouts."""
    timeouts = [name for name in generated if any(word in name for word in _OF_TIMEOUTS) and "cleaner" not in name]
    spec = without_settings(spec, timeouts)
    longer = {
        name: as_whole_time(name, text, SHORTENED_BY) for name, text in spec.properties.items() if name.endswith(".ms")
    }
    return replace(
        spec,
        profile=KAFKA_TIMEOUTS,
        duration_us=LONG_DURATION_US,
        properties=spec.properties | {name: text for name, text in longer.items() if name in generated},
        zookeeper_properties={name: text for name, text in spec.zookeeper_properties.items() if name not in timeouts},
    )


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
