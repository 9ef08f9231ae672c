"""Vary the cluster from seed to seed, so that a campaign tests many clusters.

Some failures need one timeout to exceed another, a partition with two replicas, or a feature that is off by default. So
each seed keeps most settings and chooses others from `setting_ranges`. This happens only if the user does not describe
the cluster, and never to a setting that an enabled bug needs. The chosen values are stored in the spec, with the source
`GENERATED`, so a replay has them.

The spec describes one run, and `draws_cluster` says that its seed may choose the cluster. `needed` has the settings
that its bugs or its release prescribe. Some seeds also have opt-in *features*, such as a short retention.

A `Stream` is a named sequence of random numbers from the seed. Groups of settings have their own, so that one choice
does not change another. `random_settings(rng, ranges, n, fixed)` gives a value to one in n of the settings in `ranges`,
except for those in `fixed`.
"""

from collections.abc import Mapping
from dataclasses import replace

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import (
    features_in,
    has_kafkas_coordinator,
    has_role_episodes,
    theme_in,
    uses_share_groups,
    uses_tiered_topics,
    uses_transactions,
    varies_clients,
)
from fencepost.harness.spec.features import Feature, features_of, kinds_of_features
from fencepost.harness.spec.plugins.plugin import functions_in
from fencepost.harness.spec.run_spec import ON_ZOOKEEPER, RunSpec
from fencepost.harness.spec.setting_ranges import (
    CLEANER_RANGES,
    COARSE_VALUES,
    COMPACTION_RANGES,
    CONSUMER_RANGES,
    ENSEMBLE_RANGES,
    ENSEMBLE_SNAPSHOT_RANGES,
    ENSEMBLE_WORK_RANGES,
    ID_EXPIRY_RANGES,
    IMPATIENT_CONSUMER_RANGES,
    LOG_TASK_RANGES,
    MINOR_RANGES,
    PRODUCER_EXPIRY_RANGES,
    PRODUCER_RANGES,
    RARE_KRAFT_VALUES,
    RARE_VALUES,
    RETENTION_RANGES,
    SEGMENT_RANGES,
    SERVER_RANGES,
    SHARE_VALUES,
    SINGLE_COPY_VALUES,
    SMALL_RANGES,
    SNAPSHOT_RANGES,
    THEME_SETTINGS,
    TIERING_VALUES,
    TOMBSTONE_RANGES,
    TRANSACTION_RANGES,
    WORK_RANGES,
    Ranges,
    group_defaults,
    random_settings,
    random_values,
)
from fencepost.histories.tiered_storage import TIERED_BROKERS
from fencepost.model.bugs.catalogue import consumer_config_with, consumer_properties_with, kafka_config_with
from fencepost.model.configuration.client import CLASSIC_GROUP_PROPERTIES
from fencepost.model.configuration.known import (
    DYNAMIC_QUORUM,
    GROUP_PROTOCOLS,
    KAFKA_VERSION,
    RELEASE_OF_MODE,
    TRANSACTION_VERSION,
)
from fencepost.model.configuration.releases import NEWEST
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER
from fencepost.nemesis.generators.selection import ALL
from fencepost.nemesis.generators.themes import Theme
from fencepost.nemesis.kinds.log_directories import LogDirectoryFailure

#: The source of a generated setting. It is stored in `spec.json`.
GENERATED = "drawn from the seed"
#: How output describes such settings. `GENERATED` cannot change, because specs store it.
GENERATED_WORDS = "chosen by the seed"

#: The only modelled setting whose default differs between Kafka 4.0 and 4.1 (KIP-966).
_ELR_SETTING = "eligible.leader.replicas.enable"
_BALANCES = "auto.leader.rebalance.enable"

#: Settings that make one wait outlast another; a third of the seeds get one. An offset commit outlasts a change of
#: coordinator, a client outlasts the broker that forwards its request, or idle replicas fetch as rarely as allowed.
_WAITS: tuple[dict[str, str], ...] = (
    {"offsets.commit.timeout.ms": "5000"},
    {"controller.socket.timeout.ms": "1000"},
    {"replica.fetch.wait.max.ms": "1000", "replica.lag.time.max.ms": "2000"},
)
#: Settings that are not a timeout or a size: their other values, and one in how many seeds has one.
_CHOICES: dict[str, tuple[tuple[str, ...], int]] = {
    _BALANCES: (("false",), 6),
    "controlled.shutdown.enable": (("false",), 12),
    "default.replication.factor": (("2", "4"), 6),
    "log.flush.scheduler.interval.ms": (("500", "3000"), 8),
    "offsets.retention.check.interval.ms": (("200", "500", "2000"), 2),
}
_CHOICES_BY_MODE: dict[str, dict[str, tuple[tuple[str, ...], int]]] = {
    "kraft": {"group.consumer.migration.policy": (("upgrade", "downgrade", "disabled"), 4)},
    "zk": {"inter.broker.protocol.version": (("2.6",), 6)},
    "migration": {},
}
_SWITCHES = {
    Feature.ELIGIBLE_LEADERS: (_ELR_SETTING, "true"),
    Feature.OLD_FETCHERS: ("fencepost.replica.truncation.on.fetch", "false"),
}
#: A seed changes one in this many of the timeouts and sizes.
_ONE_IN = (2, 4, 8)
_COMPACTS_ONE_IN, _VARIES_PRODUCERS_ONE_IN = 2, 4
_RARE_ONE_IN = 16
#: The kinds of fault that keep no replica from its leader for long.
_MOVING_ROLES = "elect-leader,reassign-partition,reset"
#: (number of brokers, weight)
_BROKERS = ((3, 6), (4, 2), (5, 1), (6, 1))
#: The same for the controllers and the ZooKeeper servers of a seed with a large quorum.
_VOTERS = ((5, 4), (4, 1))
_RACKS = ("a", "b", "c")
#: The ranges of brokers and replicas, for the terminal output.
BROKERS_WORDS = "3 to 6 brokers"

#: Without the fence, which Kafka never had, a zombie overwrites these offsets (ZK-OFFSETS).
_OFFSETS_IN_ZOOKEEPER = {"offsets.storage": "zookeeper", "fencepost.offsets.zookeeper.fencing": "true"}

_PROTOCOL, _STRATEGY, _AUTO_COMMIT = "group.protocol", "partition.assignment.strategy", "enable.auto.commit"
#: The chance that a seed chooses the consumer protocol, and otherwise one of the classic assignors with these weights.
_CONSUMER_PERCENT, _CLASSIC_PERCENT = 40, 45
#: With Kafka's own coordinator, both of these chances, and that of compaction, because most of its code needs them.
_WITH_COORDINATOR_PERCENT = 75
_ASSIGNORS = (("CooperativeSticky", 5), ("Range", 2), ("Sticky", 1), ("RoundRobin", 1))
#: In Kafka's times, because the profile shortens the settings of clients.
_MEMBER_RANGES: Ranges = {"max.poll.interval.ms": (15_000, 40_000), "auto.commit.interval.ms": (1000, 20_000)}


def release_of(spec: RunSpec) -> str:
    """Return the Kafka release that the run models, or the two between which its seed has yet to choose.

    If it names none, that is the release of its mode, or 4.1 with the eligible leader replicas of a bug or a seed.
    """
    if spec.release is not None:
        return spec.release.name
    by_seed = spec.flaws is None and spec.sources.get(_ELR_SETTING) == GENERATED  # all seeds have the same flaws
    older = (
        "4.1" if by_seed or _ELR_SETTING in kafka_config_with(spec.bugs, spec.mode, {}) else RELEASE_OF_MODE[spec.mode]
    )
    return f"{older} or {NEWEST.name}" if spec.draws_cluster and _may_choose_release(spec) else older


def _may_choose_release(spec: RunSpec) -> bool:
    """Return whether the release is open. Flaws and the steps of a procedure belong to one release."""
    return spec.mode == "kraft" and spec.release is None and spec.flaws is None and spec.procedure is None


def _chooses_newest(seed: int) -> bool:
    """Return True for one seed of each pair, and for those with a feature that 4.0 does not have on."""
    is_needed = not {Feature.ELIGIBLE_LEADERS, Feature.SHARE_GROUPS}.isdisjoint(features_of("kraft", seed))
    return is_needed or seed.bit_count() % 2 == 0  # no period, so it meets each sequence of faults


def given_properties(spec: RunSpec) -> dict[str, str]:
    """Return the brokers' settings that the user gave, with an option or in a file."""
    return {name: value for name, value in spec.properties.items() if spec.sources.get(name, GENERATED) != GENERATED}


def given_producer_properties(spec: RunSpec) -> dict[str, str]:
    """Return the producers' settings that the user gave. If there are any, the workload's own acks do not apply."""
    return {name: value for name, value in spec.producer_properties.items() if spec.sources.get(name) != GENERATED}


def with_generated_cluster(spec: RunSpec, keeps_release: bool = False) -> RunSpec:
    """Return the spec with the cluster of its seed, if `draws_cluster` is set and nothing else fixes the cluster.

    keeps_release: the seed does not choose the newest release.
    """
    if not spec.draws_cluster and uses_transactions(spec) and not _asks_for_transactions(spec):
        return _with_transactions_of_theme(spec)
    # Given faults, operations, racks and assignments refer to the nodes of one particular cluster.
    if not spec.draws_cluster or spec.faults is not None or spec.workload is not None:
        return spec
    if spec.shape.node_racks() or spec.assignments:
        return spec
    rng = Stream(spec.seed, "cluster")
    brokers = rng.weighted(_BROKERS)
    combined = rng.chance(1, 8) and theme_in(spec) is None  # each controller is a broker too
    shape = Shape(brokers=brokers, clients=spec.shape.clients, combined=combined and spec.mode == "kraft")
    features = features_in(spec)
    if Feature.LARGE_QUORUM in features:
        shape = _with_large_quorum(shape, spec)
    if Feature.RACKS in features:
        shape = replace(shape, racks=tuple(_RACKS[place % len(_RACKS)] for place in range(brokers)))
    if Feature.OFFSETS_IN_ZOOKEEPER in features and not _has_own_consumers(spec):
        spec = replace(spec, consumer_config=dict(_OFFSETS_IN_ZOOKEEPER))
    if not keeps_release and _may_choose_release(spec) and _chooses_newest(spec.seed):
        spec = replace(spec.with_release(NEWEST.name), sources={KAFKA_VERSION: GENERATED})
    needed = kafka_config_with(spec.bugs, spec.mode, {})
    if spec.release is not None:
        # A named release decides about eligible leader replicas, so the seed must not.
        needed = {_ELR_SETTING: "false"} | spec.release.with_defaults(needed)
    return _with_opt_in_faults(_with_settings(replace(spec, shape=shape), rng, needed), needed)


def _asks_for_transactions(spec: RunSpec) -> bool:
    """Return whether the run would have transactions without the seed's features and theme."""
    return uses_transactions(replace(spec, draws_cluster=False, keeps_theme=False))


def _with_transactions_of_theme(spec: RunSpec) -> RunSpec:
    """Mark version 1 of their protocol as generated, so that the clients avoid its known risk."""
    if config_of(spec).kafka.transaction_version > 1:
        return spec
    properties, sources = {TRANSACTION_VERSION: "1"} | spec.properties, spec.sources | {TRANSACTION_VERSION: GENERATED}
    return replace(spec, properties=properties, sources=sources)


def _with_large_quorum(shape: Shape, spec: RunSpec) -> Shape:
    rng = Stream(spec.seed, "quorum size")
    controllers, zookeepers = rng.weighted(_VOTERS), rng.weighted(_VOTERS)
    if spec.mode != "zk":
        shape = replace(shape, controllers=min(controllers, shape.brokers) if shape.combined else controllers)
    return replace(shape, zookeepers=zookeepers) if spec.mode in ON_ZOOKEEPER else shape


def _has_own_consumers(spec: RunSpec) -> bool:
    """Return whether the user, a bug, the theme or the workload decides which consumers the run has."""
    old = consumer_config_with(spec.bugs, spec.mode, spec.consumer_config)
    given = consumer_properties_with(spec.bugs, spec.mode, spec.consumer_properties)
    return bool(old or given) or uses_transactions(spec) or theme_in(spec) == Theme.CONSUMER


def expires_offsets(spec: RunSpec) -> bool:
    """Return whether committed offsets can expire in a generated cluster.

    Kafka's pipelines then repeat their input. So such a seed has none, unless the user has asked for transactions.
    """
    return Feature.OFFSET_EXPIRY in features_in(spec) and not _asks_for_transactions(spec)


def has_user_records(spec: RunSpec) -> bool:
    """Return whether the seed's records look like those of applications. With fragile settings, tombstones expire."""
    return not {Feature.USER_RECORDS, Feature.FRAGILE_SETTINGS}.isdisjoint(features_in(spec))


def _is_fragile(spec: RunSpec) -> bool:
    # These may cause an outage, which Kafka does not survive with such settings.
    if functions_in(spec.plugins, "fault") or theme_in(spec) or has_role_episodes(spec):
        return False
    return Feature.FRAGILE_SETTINGS in features_in(spec) and spec.draw_from == ALL


def _with_opt_in_faults(spec: RunSpec, needed: dict[str, str]) -> RunSpec:
    """Return the spec with the kinds of fault of its seed's features, and the settings that those need."""
    features = set(features_in(spec)) - {Feature.TIERED_STORAGE}
    if uses_tiered_topics(spec):  # --workload overrides the seed
        features.add(Feature.TIERED_STORAGE)
    kinds = kinds_of_features(spec.mode, features)
    has_chosen_faults = spec.draw_from != ALL  # with --faults
    if _is_fragile(spec):
        return replace(spec, draw_from=_MOVING_ROLES)
    if not kinds or has_chosen_faults:
        return spec
    settings = {}
    if Feature.VOTER_CHANGES in features:
        settings[DYNAMIC_QUORUM] = "true"
    if LogDirectoryFailure.name in kinds:
        settings["fencepost.log.directories"] = "2"
    settings = {name: value for name, value in settings.items() if name not in needed | spec.properties}
    return replace(
        spec,
        draw_from=",".join((ALL, *kinds)),
        properties=spec.properties | settings,
        sources=spec.sources | dict.fromkeys(settings, GENERATED),
    )


def _with_settings(spec: RunSpec, rng: Stream, needed: dict[str, str]) -> RunSpec:
    """Return the spec with random settings, except for those that its bugs or its release decide."""
    one_in = rng.choice(_ONE_IN)
    servers = _server_settings(spec, rng, one_in, needed)
    minor = Stream(spec.seed, "minor settings")
    producers = {}
    if minor.chance(1, _VARIES_PRODUCERS_ONE_IN):
        servers |= random_settings(minor, MINOR_RANGES[spec.mode], 2, needed)
        producers = {} if spec.producer_properties else random_settings(minor, PRODUCER_RANGES, 2)
    if uses_transactions(spec):
        servers |= _transaction_settings(spec, needed)
    servers |= {name: value for name, value in _rare_settings(spec).items() if name not in needed}
    servers |= _feature_settings(spec, needed)
    consumers = random_settings(rng, CONSUMER_RANGES, one_in)
    ensemble = random_settings(rng, ENSEMBLE_RANGES, one_in) if spec.mode in ON_ZOOKEEPER else {}
    if spec.mode in ON_ZOOKEEPER and Feature.SLOW_WORK in features_in(spec):
        ensemble |= random_settings(rng, ENSEMBLE_WORK_RANGES, 1)
    if spec.mode == "zk" and has_role_episodes(spec):
        ensemble |= random_settings(Stream(spec.seed, "snapshots"), ENSEMBLE_SNAPSHOT_RANGES, 1)
    has_old_consumers = bool(consumer_config_with(spec.bugs, spec.mode, spec.consumer_config))  # before Kafka 0.9
    if not has_old_consumers:
        fixed = consumer_properties_with(spec.bugs, spec.mode, spec.consumer_properties)
        has_both_protocols = spec.mode == "kraft" and needed.get(GROUP_PROTOCOLS) != CLASSIC
        consumers, coordinators = _with_group_settings(spec, has_both_protocols, consumers, fixed)
        if Feature.LATE_REQUESTS in features_in(spec) and consumers.keys() & {_PROTOCOL, _STRATEGY}:
            impatient = random_settings(Stream(spec.seed, "impatience"), IMPATIENT_CONSUMER_RANGES, 1)
            consumers |= {
                name: value for name, value in {**impatient, _AUTO_COMMIT: "true"}.items() if name not in fixed
            }
        servers |= {name: value for name, value in coordinators.items() if name not in needed}
    if theme := theme_in(spec):
        servers, ensemble = _suited_to_theme(servers), _suited_to_theme(ensemble)
        consumers = {} if theme == Theme.CONSUMER else consumers
    configures_groups = any(name in consumers or name in spec.consumer_properties for name in (_PROTOCOL, _STRATEGY))
    tests_coordinators = uses_transactions(spec) or configures_groups
    if tests_coordinators and _BALANCES not in needed and Stream(spec.seed, "balance").chance(1, 2):
        servers[_BALANCES] = "false"  # a coordinator that moves back loads again, which repairs what was stuck
    release = [KAFKA_VERSION] if spec.sources.get(KAFKA_VERSION) == GENERATED else []
    return replace(
        spec,
        properties=servers | spec.properties,
        consumer_properties=consumers | spec.consumer_properties,
        producer_properties=producers | spec.producer_properties,
        zookeeper_properties=ensemble,
        sources=dict.fromkeys((*release, *servers, *consumers, *producers, *ensemble), GENERATED),
    )


def _suited_to_theme(settings: dict[str, str]) -> dict[str, str]:
    return {name: value for name, value in settings.items() if not name.startswith(THEME_SETTINGS)}


def _server_settings(spec: RunSpec, rng: Stream, one_in: int, needed: dict[str, str]) -> dict[str, str]:
    """Return random timeouts, sizes and options for the servers; in some seeds, for compaction too."""
    servers = random_settings(rng, SERVER_RANGES[spec.mode], one_in, needed)
    waits = rng.choice(_WAITS)
    if rng.chance(1, 3) and not needed.keys() & waits.keys():
        servers.pop("replica.socket.timeout.ms", None)  # it might be shorter than the wait of a fetch
        servers.update(waits)
    for name, (values, rarity) in {**_CHOICES, **_CHOICES_BY_MODE[spec.mode]}.items():
        value = rng.choice(values)
        if rng.chance(1, rarity) and name not in needed:
            servers[name] = value
    if int(servers.get("default.replication.factor", 0)) > spec.shape.brokers:
        del servers["default.replication.factor"]
    if spec.shape.combined:
        # A broker that cannot register in time exits, and takes its controller with it. Each new controller renews the
        # old session, so a timeout near the session timeout can restart all nodes for ever.
        servers.pop("initial.broker.registration.timeout.ms", None)
    compaction = Stream(spec.seed, "compaction")
    chance = (_WITH_COORDINATOR_PERCENT, 100) if has_kafkas_coordinator(spec) else (1, _COMPACTS_ONE_IN)
    if compaction.chance(*chance):
        servers |= random_settings(compaction, COMPACTION_RANGES, 1, needed)
    return servers


def _rare_settings(spec: RunSpec) -> dict[str, str]:
    """Return a few of the settings that seldom matter, and those that come with some features."""
    rng = Stream(spec.seed, "rare settings")
    servers = random_values(rng, {**RARE_VALUES, **(RARE_KRAFT_VALUES if spec.mode == "kraft" else {})}, _RARE_ONE_IN)
    if _is_fragile(spec):
        servers |= random_settings(rng, {**COMPACTION_RANGES, **TOMBSTONE_RANGES}, 1)
        servers |= random_values(rng, SINGLE_COPY_VALUES, 4)
        servers["log.cleaner.min.cleanable.ratio"] = "0.1"  # a tombstone goes only when its log is compacted again
        servers["log.cleanup.policy"] = rng.choice(("delete", "compact"))
    if uses_share_groups(spec):
        servers |= random_values(rng, {**group_defaults("share"), **SHARE_VALUES}, 4)
        sessions, size = servers.get("group.share.max.share.sessions"), servers.get("group.share.max.size", "200")
        if sessions is not None and int(sessions) < int(size):
            servers["group.share.max.size"] = sessions  # Kafka does not start with fewer sessions than members
    if Feature.CLOCK_LEAP in features_in(spec):
        servers |= random_values(rng, COARSE_VALUES, 2)
        servers |= dict.fromkeys(("offsets.retention.check.interval.ms", "log.retention.check.interval.ms"), "500")
        if uses_transactions(spec):
            servers.pop("offsets.retention.minutes", None)  # a pipeline without its offsets repeats its input
    if expires_offsets(spec):
        servers |= {"offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "100"}
    return servers


def _feature_settings(spec: RunSpec, needed: dict[str, str]) -> dict[str, str]:
    features = features_in(spec)
    servers = {
        name: value for feature, (name, value) in _SWITCHES.items() if feature in features and name not in needed
    }
    if Feature.SMALL_LIMITS in features:
        servers |= random_settings(Stream(spec.seed, "limits"), SMALL_RANGES, 1, needed)
    if has_user_records(spec):
        servers |= random_settings(Stream(spec.seed, "cleaner"), CLEANER_RANGES, 1, needed)
    if uses_tiered_topics(spec):
        servers |= random_values(Stream(spec.seed, "tiering"), TIERING_VALUES, 2) | {TIERED_BROKERS: "true"}
    if Feature.SLOW_WORK in features:
        servers |= random_settings(Stream(spec.seed, "work"), WORK_RANGES, 1, needed)
    if spec.mode == "kraft" and has_role_episodes(spec):
        servers |= random_settings(Stream(spec.seed, "snapshots"), SNAPSHOT_RANGES, 1, needed)
    if Feature.CHANGED_SETTINGS in features or has_role_episodes(spec):
        servers |= random_settings(Stream(spec.seed, "log tasks"), LOG_TASK_RANGES, 1, needed)
    if Feature.RETENTION in features:
        retention = Stream(spec.seed, "retention")
        by_time, by_size = RETENTION_RANGES
        limits = retention.choice((by_time, by_size, {**by_time, **by_size}))
        servers |= random_settings(retention, {**SEGMENT_RANGES, **limits}, 1, needed)
    return servers


def _transaction_settings(spec: RunSpec, needed: dict[str, str]) -> dict[str, str]:
    """Return random values for half of the settings of transactions.

    In a third of the seeds idle ids expire, in a fifth idle producers do, and a quarter has protocol version 1.
    """
    rng = Stream(spec.seed, "transaction settings")
    fixed = needed | spec.properties
    settings = random_settings(rng, TRANSACTION_RANGES, 2, needed)
    if rng.chance(1, 3):
        settings |= random_settings(rng, ID_EXPIRY_RANGES, 1, needed)
    if rng.chance(1, 5) and not spec.producer_properties:
        settings |= random_settings(rng, PRODUCER_EXPIRY_RANGES, 1, fixed)
    # ZooKeeper mode has only version 1. There it counts as generated if only the seed has asked for transactions, and
    # the clients then avoid its known risk.
    is_chosen = rng.chance(1, 4) if spec.mode == "kraft" else not _asks_for_transactions(spec)
    if is_chosen and TRANSACTION_VERSION not in fixed:
        settings[TRANSACTION_VERSION] = "1"
    return settings


def _with_group_settings(
    spec: RunSpec, has_both_protocols: bool, consumers: Mapping[str, str], fixed: Mapping[str, str]
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the generated settings of the consumers, and more of those of the brokers.

    A third of the KRaft seeds uses the consumer protocol. Of all other seeds, about a third rebalances eagerly or
    cooperatively with one of Kafka's assignors. Half of both commit automatically.
    consumers: the settings that the seed has chosen so far.
    fixed: those of the user and of the bugs.
    """
    rng, percent = Stream(spec.seed, "group settings"), _WITH_COORDINATOR_PERCENT if has_kafkas_coordinator(spec) else 0
    varies = varies_clients(spec.seed)  # false for the one seed in five that repeats a single written fault sequence
    may_be_new = varies and has_both_protocols and fixed.keys().isdisjoint(CLASSIC_GROUP_PROPERTIES)
    is_new = rng.chance(percent or _CONSUMER_PERCENT, 100) and may_be_new
    protocol = fixed.get(_PROTOCOL, CONSUMER if is_new else CLASSIC).lower()
    chosen, servers = {}, {}
    if protocol == CONSUMER:
        chosen = {_PROTOCOL: CONSUMER, **({"group.remote.assignor": "range"} if rng.chance(1, 4) else {})}
        servers = random_values(rng, group_defaults(CONSUMER), 3)
        consumers = {name: value for name, value in consumers.items() if name not in CLASSIC_GROUP_PROPERTIES}
    elif (
        (rng.chance(percent or _CLASSIC_PERCENT, 100) and varies)
        or _STRATEGY in fixed
        or fixed.get(_AUTO_COMMIT, "").lower() == "true"
    ):
        # A classic group whose rebalances are tested, by chance or on request. A fixed strategy wins in the end.
        chosen = {_STRATEGY: f"org.apache.kafka.clients.consumer.{rng.weighted(_ASSIGNORS)}Assignor"}
    if protocol == CLASSIC and has_both_protocols and rng.chance(1, _RARE_ONE_IN):
        servers = {GROUP_PROTOCOLS: CLASSIC}
    if chosen:
        chosen |= random_settings(rng, _MEMBER_RANGES, 2) | ({_AUTO_COMMIT: "true"} if rng.chance(1, 2) else {})
    if "heartbeat.interval.ms" in fixed or "session.timeout.ms" in fixed:  # these two must fit together
        consumers = {name: value for name, value in consumers.items() if name not in CLASSIC_GROUP_PROPERTIES}
    return {name: value for name, value in {**consumers, **chosen}.items() if name not in fixed}, servers
