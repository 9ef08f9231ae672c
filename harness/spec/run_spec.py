"""The spec of a run: all of its input, as plain data.

If a spec has no faults or no workload, they are generated from its seed. The stored spec lists them in full, so a user
can edit it, for example remove one fault, without changing anything else.

`reading` reads a stored spec, and `validation` refuses one that cannot be run.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from fencepost.harness.java.kafka_code.choice import KafkaCode, NoBridgeError, parts_in
from fencepost.harness.runtime.text.words import shape_words
from fencepost.harness.spec.abilities import OF_MODEL, Abilities, of_whole_kafka
from fencepost.harness.spec.further_settings import FurtherSettings
from fencepost.harness.spec.operations.reading import read_operations
from fencepost.harness.spec.plugins.faults import with_prefixes
from fencepost.harness.spec.plugins.parts import RunInfo
from fencepost.harness.spec.plugins.plugin import Plugin, load_plugins, plugin_options, with_given
from fencepost.harness.spec.renumbered_nodes import RenumberedNode
from fencepost.harness.spec.shape_checks import RACK_FIELDS
from fencepost.harness.spec.stored_list import StoredList
from fencepost.harness.spec.whole_kafka import Followed, Inspection, WholeKafka
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import ABSOLUTE, CoordinatorHash
from fencepost.histories.modes import Mode
from fencepost.histories.text.durations import as_us
from fencepost.histories.user_rule import UserRule, with_code
from fencepost.histories.workload import Op
from fencepost.model.bugs.affected import numbers_of
from fencepost.model.configuration.effective import (
    AS_CONFIGURED,
    SHORTENED,
)
from fencepost.model.configuration.known import (
    KAFKA_VERSION,
    RELEASES,
)
from fencepost.model.configuration.releases import Release, listed_release, named_release, release_in
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.model.procedures.steps import Procedure
from fencepost.nemesis.core.faults import Fault, schedule_data
from fencepost.nemesis.generators.selection import ALL
from fencepost.nemesis.schedule.reading import parse_fault

#: Version 2 adds `whole_kafka`, `further_settings`, `expects_failure` and `has_program`. A spec without them has 1.
#: Version 3 adds `renumbered_nodes`, and `failure`, which only the file of a failed run has.
VERSION = 3
#: Why a command cannot take a spec that `has_program`.
TESTED_PROGRAM = (
    "this run tested a program, which this command does not start; give it to `fencepost exec --schedule`, or its "
    "directory to `fencepost replay`"
)
NO_PARTS = "--kafka-parts: cannot be used with whole Kafka, in which all parts are Kafka's own"
#: The kinds of generated workload.
PLAIN, TRANSACTIONS, SHARE, TIERED = "plain", "transactions", "share", "tiered"
WORKLOADS = (PLAIN, TRANSACTIONS, SHARE, TIERED)
#: The modes that have ZooKeeper servers.
ON_ZOOKEEPER = ("zk", "migration")
#: The default length of the fault phase. A generated schedule has the same number of faults at any length, so it is
#: short. Hand-written faults may come late, and Kafka's default timeouts and a migration need more time.
GENERATED_DURATION_US, DEFAULT_DURATION_US = 15_000_000, 30_000_000
_PROCEDURE_LIMIT_US = 3_600_000_000
#: A cluster needs this long to start.
MIN_DURATION_US = 1_000_000
MAX_DURATION_US = 24 * 3600 * 1_000_000
#: A profile is a set of default settings. These two have shortened timeouts.
_SHORT_TIMES = ("campaign", SHORTENED)


@dataclass(frozen=True)
class RunSpec:
    """The input of one run. Times are virtual microseconds.

    duration_us: the length of the fault phase. The default is 15 s for a generated schedule with shortened timeouts
    outside a migration, and otherwise 30 s.
    properties, topic_config: the user's settings, under Kafka's names. The profile supplies the rest.
    consumer_config: the settings of consumers before Kafka 0.9, in ZooKeeper mode.
    zookeeper_properties: the settings of the ZooKeeper servers, under ZooKeeper's names.
    producer_properties, consumer_properties: the settings of current clients. If given, all producers use them.
    bugs: the ids of the enabled known bugs.
    workload, faults: lists as stored in `spec.json`, or None to generate them from the seed.
    excuses: False turns losses by design into violations (`--strict`).
    steady: every latency is its minimum instead of random. Shrinking sets this if the failure remains.
    sources: the origin of each of `properties` and `producer_properties`: a file and line, or an option.
    draw_from: the kinds of fault to generate, as in `--faults`. Not stored, because the schedule is.
    draws_cluster: also generate some settings and the number of brokers (see `generated_cluster`). Not stored, because
    the generated values are.
    assignments: the replicas of each partition by topic, preferred leader first, instead of Kafka's placement. The list
    repeats if the topic has more partitions. For the workload's topics and `__consumer_offsets`.
    workload_kind: one of `WORKLOADS`, a plugin's workload or a file, as in `--workload`. If it is empty, the workload
    has transactions if transactional.id is set, or in some of the generated clusters. Not stored; the workload is.
    user_rules: results of `user_rule`, which are checked beside Fencepost's rules. Their code is not stored.
    procedure: an operator's steps. The duration then only limits them, by default to an hour.
    draws_step_fault: the seed adds a fault around one of the steps. Not stored, because the fault is.
    flaws: the ids of the release's flaws that are switched on (`--as-released`), or None for the repaired model.
    doubted_flaws: those of them that only the model shows, if a failure that needs one is to be UNKNOWN.
    kafka_patch: the third number of the release. It decides only which entries of the catalogue apply.
    plugins: the paths of Python files, as in `--plugin`. They are executed at once. Their code is not stored.
    kafka_code: the classes of Kafka that take the place of some parts of the model. Set it with `with_kafka_code`.
    coordinator_hash: the formula for the partition of a group or a transactional id. Only a stored spec needs "masked".
    keeps_theme: the seed has its theme even without `draws_cluster`, if the cluster allows it. Not stored.
    whole_kafka: unmodified Kafka in virtual time performs the run, in place of the model. Set it with `on_whole_kafka`.
    further: the user's settings beside those that the model has.
    expects_failure: the schedule has failed on another engine or model, so a run without a violation is UNKNOWN.
    has_program: the clients are a user's program, which the spec does not have.
    renumbered_nodes: the nodes that have another id in the user's files. `faults` and `workload` have the run's ids.
    """

    seed: int
    mode: Mode = "kraft"
    profile: str = "campaign"
    shape: Shape = field(default_factory=Shape)
    duration_us: int = 0
    properties: dict[str, str] = field(default_factory=dict)
    topic_config: dict[str, str] = field(default_factory=dict)
    consumer_config: dict[str, str] = field(default_factory=dict)
    bugs: tuple[str, ...] = ()
    excuses: bool = True
    workload: list[dict[str, Any]] | None = None
    faults: list[dict[str, Any]] | None = None
    steady: bool = False
    zookeeper_properties: dict[str, str] = field(default_factory=dict)
    draw_from: str = ALL
    sources: dict[str, str] = field(default_factory=dict)
    producer_properties: dict[str, str] = field(default_factory=dict)
    consumer_properties: dict[str, str] = field(default_factory=dict)
    draws_cluster: bool = False
    assignments: dict[str, list[list[int]]] = field(default_factory=dict)
    workload_kind: str = ""
    user_rules: tuple[UserRule, ...] = ()
    procedure: Procedure | None = None
    draws_step_fault: bool = False
    flaws: tuple[str, ...] | None = None
    doubted_flaws: tuple[str, ...] = ()
    kafka_patch: int = 0
    plugins: Sequence[Any] = ()
    kafka_code: KafkaCode | None = None
    coordinator_hash: CoordinatorHash = ABSOLUTE
    keeps_theme: bool = False
    whole_kafka: WholeKafka | None = None
    further: FurtherSettings = field(default_factory=FurtherSettings)
    expects_failure: bool = False
    has_program: bool = False
    renumbered_nodes: tuple[RenumberedNode, ...] = ()

    def __post_init__(self) -> None:
        if self.plugins:
            self._load_plugins()
        object.__setattr__(self, "duration_us", as_us(self.duration_us))
        if not self.duration_us:
            object.__setattr__(self, "duration_us", default_duration_us(self))

    def _load_plugins(self) -> None:
        """Replace paths by `Plugin` objects, and take over their rules and the names of their faults."""
        plugins = tuple(self.plugins) if isinstance(self.plugins, list | tuple) else (self.plugins,)
        if not all(isinstance(plugin, Plugin) for plugin in plugins):
            plugins = load_plugins(plugins, "plugins")
        rules = [rule for plugin in plugins if plugin.source is not None for rule in plugin.rules]
        object.__setattr__(self, "plugins", plugins)
        object.__setattr__(self, "user_rules", with_code(self.user_rules, rules))
        object.__setattr__(self, "draw_from", with_prefixes(self.draw_from, plugins))

    def with_plugins(self, files: Iterable[str | Path | Plugin]) -> RunSpec:
        """Return the spec with these plugins too. Each replaces its earlier version, such as that of a stored run."""
        return replace(self, plugins=with_given(self.plugins, load_plugins(files, "plugins")))

    def with_kafka_code(
        self,
        code: str | Path | KafkaCode | None,
        baseline: str | Path | None = None,
        excluded: Sequence[str] = (),
        version: str | None = None,
        parts: str | Sequence[str] | None = None,
        refactoring: bool = False,
    ) -> RunSpec:
        """Return the spec in which Kafka's own classes decide; unchanged for None. Raises InputError.

        The arguments are those of --kafka-code, --kafka-baseline, --exclude-class, --kafka-version, --kafka-parts
        and --refactoring.
        """
        if code is None:
            refuse_without_code(baseline, excluded, parts, refactoring)
            return self
        if self.whole_kafka is None:
            require_kraft(self)
        elif parts is not None:
            raise InputError(NO_PARTS)
        if not isinstance(code, KafkaCode):
            from fencepost.harness.java.kafka_code.builds import load_code

            other, version = (None if release is None else str(release) for release in (baseline, version))
            named = () if self.whole_kafka else None if parts is None else parts_in(parts)
            code = load_code(str(code), other, excluded, version, self.kafka_code, named, refactoring)
        if self.whole_kafka is None:
            return replace(self.with_release(code.release), kafka_code=code)
        whole = replace(self.whole_kafka, release=code.release, is_local_build=False, home=None)
        return replace(self.on_whole_kafka(whole), kafka_code=code)

    def on_whole_kafka(self, kafka: WholeKafka | str) -> RunSpec:
        """Return the spec that unmodified Kafka performs in virtual time, such as "4.4.0". Raises InputError."""
        kafka = WholeKafka(kafka) if isinstance(kafka, str) else kafka
        if numbers_of(kafka.release) < numbers_of(RELEASES[0]):
            raise InputError(f"Kafka {kafka.release} is too old for virtual time; use {RELEASES[0]} or later")
        name, patch = modelled_release(kafka.release)
        if self.mode in ON_ZOOKEEPER and name != RELEASES[0]:
            raise InputError(f"--mode {self.mode}: Kafka {kafka.release} cannot run on ZooKeeper; use {RELEASES[0]}")
        return replace(self.with_release(f"{name}.{patch}"), whole_kafka=kafka)

    def with_kafka_home(self, home: Path | None) -> RunSpec:
        """Return the spec whose whole Kafka is the build in this folder; unchanged for None."""
        if home is None or self.whole_kafka is None:
            return self
        return replace(self, whole_kafka=replace(self.whole_kafka, is_local_build=True, home=home))

    @property
    def abilities(self) -> Abilities:
        """What its engine can do."""
        if (kafka := self.whole_kafka) is None:
            return OF_MODEL
        return of_whole_kafka(self.mode, kafka.has_share_groups, kafka.upgrade_to is not None)

    @property
    def followed(self) -> Followed | None:
        """The simulated failure that whole Kafka follows, if any."""
        return self.whole_kafka.followed if self.whole_kafka else None

    @property
    def has_patch(self) -> bool:
        """Whether Kafka's own code decides, and is compared with a baseline."""
        return self.kafka_code is not None and self.kafka_code.baseline is not None

    @cached_property
    def schedule(self) -> tuple[Fault, ...]:
        """`faults` as objects, read once; none if they are yet to be generated. Raises InputError."""
        if isinstance(self.faults, StoredList):
            return self.faults.objects
        return tuple(parse_fault(fault, f"the spec: fault {index}") for index, fault in enumerate(self.faults or ()))

    def with_schedule(self, faults: Iterable[Fault]) -> RunSpec:
        """Return the spec with these faults in place of its own."""
        return replace(self, faults=schedule_data(faults))

    @cached_property
    def operations(self) -> tuple[Op, ...]:
        """`workload` as objects, read once; none if it is yet to be generated. Raises InputError."""
        if isinstance(self.workload, StoredList):
            return self.workload.objects
        return tuple(
            map(Op.from_data, read_operations(self.workload or (), "the spec", None, self.abilities.has_java_clients))
        )

    def with_operations(self, operations: Sequence[Op]) -> RunSpec:
        """Return the spec with this workload in place of its own."""
        return replace(self, workload=StoredList(map(Op.to_data, operations), operations))

    def to_data(self) -> dict[str, Any]:
        """Return the spec as `spec.json` stores it."""
        ensemble = {"zookeeper_properties": self.zookeeper_properties} if self.mode in ON_ZOOKEEPER else {}
        optional = ("sources", "producer_properties", "consumer_properties", "assignments", "kafka_patch")
        own = {name: getattr(self, name) for name in optional if getattr(self, name)}
        if self.procedure is not None:
            own["procedure"] = self.procedure.to_data()
        if self.flaws is not None:
            own |= {"flaws": list(self.flaws), "doubted_flaws": list(self.doubted_flaws)}
        if self.plugins:
            own["plugins"] = [plugin.to_data() for plugin in self.plugins]
        if self.kafka_code is not None:
            own["kafka_code"] = self.kafka_code.to_data()
        if self.user_rules:
            own["user_rules"] = [rule.to_data() for rule in self.user_rules]
        added = {
            "whole_kafka": self.whole_kafka and self.whole_kafka.to_data(),
            "further_settings": self.further.to_data(),
            "expects_failure": self.expects_failure,
            "has_program": self.has_program,
        }
        own |= {name: value for name, value in added.items() if value}
        if self.renumbered_nodes:
            own["renumbered_nodes"] = [node._asdict() for node in self.renumbered_nodes]
        return {
            "version": VERSION if self.renumbered_nodes else 2 if any(added.values()) else 1,
            "mode": self.mode,
            "seed": self.seed,
            "profile": self.profile,
            "shape": self._shape_data(),
            "duration_us": self.duration_us,
            "properties": self.properties,
            **own,
            **ensemble,
            "topic_config": self.topic_config,
            "consumer_config": self.consumer_config,
            "bugs": list(self.bugs),
            "excuses": self.excuses,
            "steady": self.steady,
            "coordinator_hash": self.coordinator_hash,
            "faults": self.faults,
            "workload": self.workload,
        }

    def _shape_data(self) -> dict[str, Any]:
        shape = self.shape
        ids = {"broker_ids": shape.own_broker_ids, "controller_ids": shape.own_controller_ids}
        racks = {name: getattr(shape, name) for name in RACK_FIELDS}
        own = {name: list(values) for name, values in (ids | racks).items() if values}
        if self.mode == "zk":
            return {"zookeepers": shape.zookeepers, "brokers": shape.brokers, "clients": shape.clients, **own}
        ensemble = {"zookeepers": shape.zookeepers} if self.mode == "migration" else {"combined": shape.combined}
        return {"controllers": shape.controllers, "brokers": shape.brokers, **ensemble, "clients": shape.clients, **own}

    @property
    def name(self) -> str:
        """The run's name in the store."""
        return "-".join([f"virtual-{self.mode}" if self.whole_kafka else self.mode, *self.bugs, str(self.seed)])

    @property
    def release(self) -> Release | None:
        """The release of Kafka that its properties name. Raises InputError if the mode cannot run it."""
        return release_in(self.properties, self.mode)

    def with_user_rules(self, rules: Sequence[UserRule]) -> RunSpec:
        """Return the spec with these rules too. Each replaces the one of its name, such as that of a stored run."""
        return replace(self, user_rules=with_code(self.user_rules, rules))

    def with_release(self, version: str | None, option: str = "--kafka-version") -> RunSpec:
        """Return the spec with the release of a version such as "4.4.0"; unchanged for None. Raises InputError."""
        if version is None:
            return self
        name = named_release(str(version), self.mode, option).name
        patch = (*numbers_of(str(version)), 0)[2]
        return replace(self, properties={**self.properties, KAFKA_VERSION: name}, kafka_patch=patch)

    @property
    def replay_command(self) -> str:
        """The command that repeats the run, without the run's directory."""
        return f"fencepost replay{plugin_options(self.plugins, self.kafka_code)}"

    @property
    def nodes(self) -> str:
        """A description of the cluster's nodes, for the terminal output."""
        return shape_words(self.mode, self.shape)


def modelled_release(version: str) -> tuple[str, int]:
    """Return the release whose settings stand for a version of Kafka, with its patch number. A later has the newest."""
    if (listed := listed_release(version)) is None:
        return RELEASES[-1], 0
    return listed.name, (*numbers_of(version), 0)[2]


def refuse_without_code(baseline: object, excluded: Sequence[str], parts: object, is_refactoring: bool) -> None:
    """Raise InputError if one of these options, which qualify --kafka-code, is given."""
    given = {
        "--exclude-class": bool(excluded),
        "--kafka-baseline": baseline is not None,
        "--kafka-parts": parts is not None,
        "--refactoring": is_refactoring,
    }
    for option, is_given in given.items():
        if is_given:
            raise InputError(f"{option}: needs --kafka-code")


def require_kraft(spec: RunSpec) -> None:
    """Raise InputError unless the spec's mode can have Kafka's own code."""
    if spec.mode != "kraft":
        raise NoBridgeError(f"--kafka-code: Kafka 4's classes run only with KRaft; use --mode kraft, not {spec.mode}")


def plugin_info(spec: RunSpec, name: str) -> RunInfo:
    """Return the argument of a plugin's fault or workload, with the random numbers of this name."""
    random = Stream(spec.seed, f"plugin {name}")
    return RunInfo(random, spec.mode, spec.shape.broker_ids(), spec.shape.clients, spec.duration_us)


def default_duration_us(spec: RunSpec) -> int:
    """Return the length of the spec's fault phase if none is given."""
    if spec.procedure is not None:
        return _PROCEDURE_LIMIT_US
    is_generated = spec.faults is None and spec.workload is None
    is_short = is_generated and spec.mode != "migration" and has_short_timeouts(spec)
    return GENERATED_DURATION_US if is_short else DEFAULT_DURATION_US


def is_own_build(spec: RunSpec) -> bool:
    """Return whether whole Kafka is the user's build with no release behind it, whose flaws are not known."""
    kafka, code = spec.whole_kafka, spec.kafka_code
    return kafka is not None and (kafka.is_local_build or (code is not None and code.build.release is None))


def real_releases(spec: RunSpec) -> tuple[str, ...]:
    """Return the exact releases that real servers run: the first, and that of an upgrade. The model has none."""
    kafka = spec.whole_kafka
    return () if kafka is None else tuple(filter(None, (kafka.release, kafka.upgrade_to)))


def on_release(spec: RunSpec, release: str) -> RunSpec:
    """Return a stored run of either engine for the real servers of a release. Raises InputError."""
    return spec.on_whole_kafka(replace(spec.whole_kafka or WholeKafka(release), release=release, is_local_build=False))


def is_local_build(spec: RunSpec) -> bool:
    """Return whether the servers are those of a folder."""
    return spec.whole_kafka is not None and spec.whole_kafka.is_local_build


def kafka_home_of(spec: RunSpec) -> Path | None:
    """Return the folder with the servers, if the user has named one."""
    return spec.whole_kafka.home if spec.whole_kafka else None


def inspected(spec: RunSpec, inspection: Inspection) -> RunSpec:
    """Return the spec whose whole Kafka has these log levels and this debugger. That of the model is unchanged."""
    return replace(spec, whole_kafka=spec.whole_kafka and replace(spec.whole_kafka, inspection=inspection))


def has_own_files(spec: RunSpec) -> bool:
    """Return whether the user's files describe the cluster, so that what they leave out has Kafka's default."""
    return spec.profile in (AS_CONFIGURED, SHORTENED)


def has_short_timeouts(spec: RunSpec) -> bool:
    """Return whether the timeouts are a tenth of Kafka's, or of those in the user's files."""
    return spec.profile in _SHORT_TIMES


def names_own_workload(spec: RunSpec) -> bool:
    """Return whether `workload_kind` is a file or a plugin's workload."""
    return spec.workload_kind not in ("", *WORKLOADS)
