"""The header of every result: the engine, the releases, the nodes, the settings, and how an upgrade has ended.

`--json` has it as `judged`, and `header_rows` puts it into words.

Its name looks like that of a test: PYTEST_DONT_REWRITE
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import PurePath
from typing import Any, Self

from fencepost.harness.results.analysis.coverage import Coverage
from fencepost.harness.results.runs.notable_settings import given_settings, permitted_losses, unusual_settings
from fencepost.harness.runtime.text.words import shape_words
from fencepost.harness.spec.abilities import OF_MODEL
from fencepost.harness.spec.as_released import ReleaseModel, model_of
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import (
    BROKERS_WORDS,
    GENERATED,
    given_producer_properties,
    release_of,
    with_generated_cluster,
)
from fencepost.harness.spec.implied_settings import implied_settings
from fencepost.harness.spec.run_spec import RunSpec, has_own_files, has_short_timeouts, real_releases
from fencepost.harness.spec.setting_ranges import CONSUMER_RANGES, PRODUCER_RANGES
from fencepost.histories.modes import HistoryMode
from fencepost.histories.overridden_settings import OverriddenSetting
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.effective import SHORTENED, SHORTENED_BY
from fencepost.model.configuration.key_settings import OWN_PRODUCERS, Setting, interaction_warnings, key_settings
from fencepost.model.configuration.known import KAFKA_DEFAULT_ORIGIN, KAFKA_VERSION
from fencepost.model.configuration.modelled import NEVER
from fencepost.model.procedures.steps import RELEASE

_CONSUMER_SETTINGS = ("group.protocol", "partition.assignment.strategy", "enable.auto.commit", "isolation.level")
#: They are generated and stored in Kafka's scale, as a user would give them.
_CLIENT_TIMES = frozenset(name for name in (*CONSUMER_RANGES, *PRODUCER_RANGES) if name.endswith(".ms"))
MODEL = OF_MODEL.name
_MODE_WORDS = {"kraft": "KRaft", "zk": "ZooKeeper", "migration": "from ZooKeeper to KRaft"}


@dataclass(frozen=True, slots=True)
class ServersUnderTest:
    """What is known of the servers of `fencepost real`. The field names are those of `judged` in the JSON output."""

    release: str | None
    times_divided_by: int = 1
    engine: str = "real servers in real time"
    upgrade_to: str | None = None
    upgrades: Mapping[str, int] = field(default_factory=dict)

    def to_data(self) -> dict[str, Any]:
        return {name: value for name, value in asdict(self).items() if self.upgrade_to or "upgrade" not in name}


@dataclass(frozen=True, slots=True)
class ClusterUnderTest:
    """The configuration of a run or a campaign. The field names are those of `judged` in the JSON output.

    is_own: the user configured the cluster, its topics or its producers.
    times_divided_by: the factor by which all times are shortened; 1 if they are not.
    surprises: the settings that a fault implies, and unexpected effects of combinations of settings, one line each.
    drawn: descriptions of the parts of the cluster that the seed generated.
    varies: each seed generates its own cluster; `settings` are then the values before the seed changes any.
    racks: rack -> the ids of its nodes.
    consumers: how the user's consumers rebalance, commit and read, each as `name=value`.
    model: whether it has the flaws of its release; None for whole Kafka.
    engine: the `name` of its abilities.
    timeouts: whose they are, and their scale.
    applied: the settings that whole Kafka has beside `settings`, one line for all nodes and for each that differs.
    names_release: the user has chosen the release.
    bugs: the known bugs that were switched on.
    given: all settings of the user that were used.
    overridden: the others, with the values that the history shows.
    unusual: the generated settings that are far from their usual values, as `name=value`.
    permitted_losses: each setting of the user's cluster that permits a loss, as `name=value` -> what can be lost.
    renumbered: the nodes that have another id in the user's files, such as "broker 2001 is 1".
    upgrades, migrations: how they have ended -> the number of runs.
    """

    mode: HistoryMode
    release: str
    nodes: str
    is_own: bool
    times_divided_by: int
    settings: tuple[Setting, ...]
    surprises: tuple[str, ...]
    drawn: tuple[str, ...] = ()
    varies: bool = False
    racks: dict[str, tuple[int, ...]] = field(default_factory=dict)
    consumers: tuple[str, ...] = ()
    model: ReleaseModel | None = None
    engine: str = MODEL
    timeouts: str = ""
    applied: tuple[str, ...] = ()
    names_release: bool = False
    bugs: tuple[str, ...] = ()
    given: tuple[Setting, ...] = ()
    overridden: tuple[OverriddenSetting, ...] = ()
    unusual: tuple[str, ...] = ()
    permitted_losses: Mapping[str, str] = field(default_factory=dict)
    upgrade_to: str | None = None
    upgrades: Mapping[str, int] = field(default_factory=dict)
    migrations: Mapping[str, int] = field(default_factory=dict)
    renumbered: tuple[str, ...] = ()

    def after(self, coverage: Coverage) -> Self:
        """Return the header with what some runs have shown: how upgrades and migrations ended, and unused settings."""
        unused = {(setting.name, setting.given, setting.source) for setting in coverage.overridden}
        settings, given = (tuple(item for item in items if item not in unused) for items in (self.settings, self.given))
        ended = replace(self, upgrades=dict(coverage.upgrades), migrations=dict(coverage.migrations))
        return replace(ended, settings=settings, given=given, overridden=coverage.overridden)

    def to_data(self) -> dict[str, Any]:
        data = asdict(self)
        return data | {
            name: [setting._asdict() for setting in data[name]] for name in ("settings", "given", "overridden")
        }

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the result of `to_data`. Raises LookupError or TypeError for other data."""
        settings = tuple(Setting(**setting) for setting in data["settings"])
        given = tuple(Setting(**setting) for setting in data.get("given", ()))
        model, drawn = data.get("model") and ReleaseModel(**data["model"]), tuple(map(str, data.get("drawn", ())))
        overridden = tuple(OverriddenSetting(**setting) for setting in data.get("overridden", ()))
        lists = {"settings": settings, "given": given, "overridden": overridden, "drawn": drawn}
        return cls(**{**data, **lists, "model": model})

    @property
    def title(self) -> str:
        """The release and the mode: "Kafka 4.0 (KRaft)"."""
        return f"Kafka {self.release} ({_MODE_WORDS[self.mode]})"

    @property
    def rack_lines(self) -> list[str]:
        """A line with the nodes of each rack, if there are racks."""
        members = [f"{name} ({', '.join(map(str, nodes))})" for name, nodes in self.racks.items()]
        return [f"racks: {', '.join(members)}"] if members else []

    @property
    def generated_words(self) -> str:
        """All that the seed has chosen."""
        has_client_times = any(words.partition("=")[0] in _CLIENT_TIMES for words in self.drawn)
        scale = f" (the run divides clients' times by {SHORTENED_BY})" if has_client_times else ""
        return ", ".join(self.drawn) + scale

    def lines(self) -> list[str]:
        """Return the cluster that `advise` has assessed, with one line for each source of key settings."""
        further = [*self.rack_lines, *([f"consumers: {', '.join(self.consumers)}"] if self.consumers else [])]
        if not self.is_own:
            values = {setting.name: setting.value for setting in self.settings}
            replicas = count(int(values["default.replication.factor"]), "replica")
            return [f"{self.title}, {replicas}, min.insync.replicas={values['min.insync.replicas']}", *further]
        shortened = f"; all times divided by {self.times_divided_by}" if self.times_divided_by > 1 else ""
        return [f"{self.title}, {self.nodes}{shortened}", *further, *by_source(self.settings), *self.applied]


def _generated_settings(spec: RunSpec) -> list[str]:
    """Return the settings that the seed has chosen. One of clients says whose it is, if brokers have that name too."""
    servers = {**spec.properties, **spec.zookeeper_properties}
    owners = ("", servers), (" for consumers", spec.consumer_properties), (" for producers", spec.producer_properties)
    return [
        f"{name}={value}{owner if name in servers else ''}"
        for owner, settings in owners
        for name, value in settings.items()
        if spec.sources.get(name) == GENERATED
    ]


def cluster_under_test(spec: RunSpec) -> ClusterUnderTest:
    """Describe the cluster of a spec. Raises InputError if its configuration contradicts itself."""
    config = config_of(spec)
    settings = key_settings(
        config, spec.profile, spec.properties, spec.sources, spec.topic_config, given_producer_properties(spec)
    )
    drawn, key_names = _generated_settings(spec), {setting.name for setting in settings}
    is_from_files = has_own_files(spec)
    has_users_settings = any(source != GENERATED for source in spec.sources.values())
    is_own = is_from_files or has_users_settings or bool(spec.topic_config)
    is_own |= spec.has_program and bool(given_settings(spec))
    if spec.draws_cluster:  # a campaign, in which each seed has yet to choose its cluster
        drawn.insert(0, f"{BROKERS_WORDS}, and some timeouts and features")
    elif drawn:
        drawn.insert(0, f"{spec.shape.brokers} brokers")
    nodes = (
        ("3 to 4 brokers" if spec.abilities.has_real_servers else BROKERS_WORDS)
        if spec.draws_cluster
        else shape_words(spec.mode, spec.shape)
    )
    return ClusterUnderTest(
        mode=spec.mode,
        release=next(iter(real_releases(spec)), None) or release_of(spec),
        nodes=nodes,
        is_own=is_own,
        times_divided_by=SHORTENED_BY if spec.profile == SHORTENED else 1,
        settings=tuple(settings),
        surprises=(*implied_settings(spec), *interaction_warnings(config, spec.properties, spec.shape.brokers)),
        drawn=tuple(drawn),
        varies=spec.draws_cluster,
        model=None if spec.abilities.has_real_servers else model_of(spec),
        engine=spec.abilities.name,
        timeouts=_timeouts(spec),
        applied=tuple(_applied(spec)) if spec.abilities.has_real_servers and is_from_files else (),
        names_release=spec.release is not None and spec.sources.get(KAFKA_VERSION) != GENERATED,
        bugs=tuple(spec.bugs),
        # The key settings come first, because a short header names only some.
        given=tuple(sorted(given_settings(spec), key=lambda setting: setting.name not in key_names)),
        unusual=tuple(unusual_settings(spec)),
        permitted_losses=permitted_losses(settings),
        upgrade_to=_upgrade_of(spec),
        renumbered=tuple(node.words() for node in spec.renumbered_nodes),
        racks=spec.shape.rack_members(),
        consumers=tuple(
            f"{name}={value}"
            for name, value in spec.consumer_properties.items()
            if name in _CONSUMER_SETTINGS and spec.sources.get(name) != GENERATED
        ),
    )


def _timeouts(spec: RunSpec) -> str:
    if spec.has_program:
        return "timeouts for quick failovers"
    if has_own_files(spec):
        return "a tenth of your timeouts" if has_short_timeouts(spec) else "your timeouts"
    return "short timeouts" if has_short_timeouts(spec) else "Kafka's timeouts"


def _upgrade_of(spec: RunSpec) -> str | None:
    """Return the last release that the servers are to get: from --upgrade-to, or from a step of a procedure."""
    steps = spec.procedure.steps if spec.procedure else ()
    later = [*real_releases(spec)[1:], *filter(None, (step.settings.get(RELEASE) for step in steps))]
    return later[-1] if later else None


def _applied(spec: RunSpec) -> Iterator[str]:
    """Yield the user's settings of ZooKeeper, and those in which a broker differs from the others."""

    def words(settings: Mapping[str, str | None]) -> str:
        return ", ".join(f"{name}={'the default' if text is None else text}" for name, text in settings.items())

    if of_zookeeper := {**spec.zookeeper_properties, **spec.further.zookeeper}:
        yield f"ZooKeeper: {words(of_zookeeper)}"
    for nodes in (spec.shape.broker_ids(), spec.shape.controller_ids() if not spec.shape.combined else ()):
        shared = {**spec.properties, **spec.further.servers}
        values = {node: {**shared, **spec.further.of_nodes.get(node, {})} for node in nodes}
        names = [name for name in spec.further.names_of_nodes if len({own.get(name) for own in values.values()}) > 1]
        yield from (
            f"node {node}: {words({name: own.get(name) for name in names})}" for node, own in values.items() if names
        )


def clusters_that_ran(spec: RunSpec, seeds: Iterable[int]) -> ClusterUnderTest:
    """Describe the clusters that these seeds of a campaign have generated from its spec."""
    cluster = cluster_under_test(spec)
    if not spec.draws_cluster or spec.abilities.has_real_servers:
        return cluster
    releases, brokers = set(), set()
    for seed in seeds:
        generated = replace(with_generated_cluster(replace(spec, seed=seed)), draws_cluster=False)
        releases.add(release_of(generated))
        brokers.add(generated.shape.brokers)
    if not brokers:
        return cluster
    nodes = _range_words(brokers, "broker")
    return replace(
        cluster,
        release=" and ".join(sorted(releases)),
        nodes=nodes,
        drawn=(f"{nodes}, and some timeouts and features", *cluster.drawn[1:]),
    )


def _range_words(numbers: set[int], noun: str) -> str:
    return (f"{min(numbers)} to " if len(numbers) > 1 else "") + count(max(numbers), noun)


def by_source(settings: Iterable[Setting], most: int | None = None) -> list[str]:
    """Return a line for each source: the user's files and options first, then Kafka's defaults, then our producers.

    most: the number of settings that a line names; None for all.
    """
    groups: dict[str, list[str]] = {}
    places = {KAFKA_DEFAULT_ORIGIN: 1, OWN_PRODUCERS: 2}
    for setting in sorted(settings, key=lambda setting: places.get(setting.source, 0)):
        source = PurePath(setting.source.partition(" line ")[0]).name
        value = "never" if setting.value in ("", str(NEVER)) else setting.value
        groups.setdefault(source, []).append(f"{setting.name}={value}")
    return [
        f"{source}: {', '.join(pairs[:most])}" + (f" and {len(pairs) - most} more" if most and pairs[most:] else "")
        for source, pairs in groups.items()
    ]
