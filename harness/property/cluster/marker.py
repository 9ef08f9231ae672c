"""Converts the arguments of `@pytest.mark.fencepost` into specs, one for each seed."""

import os
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from fencepost.harness.java.class_paths import is_before
from fencepost.harness.java.kafka_code.choice import is_version
from fencepost.harness.judging.acceptance import accepted_flaws
from fencepost.harness.property.cluster.run_arguments import TYPES, option_value, with_argument_names
from fencepost.harness.property.context import context
from fencepost.harness.property.defaults import DURATION, QUORUMS, SHAPE
from fencepost.harness.property.examples import warn
from fencepost.harness.property.overrides import as_tuple
from fencepost.harness.results.runs.on_real_brokers import OLDEST_RELEASE
from fencepost.harness.results.runs.rule_files import rules_of
from fencepost.harness.simulation.plugin_use import private_notes
from fencepost.harness.spec.as_released import as_released, unknown_releases
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.further_settings import Reason
from fencepost.harness.spec.generators.own_workload import with_own_operations
from fencepost.harness.spec.kafka_code_checks import with_usable_parts
from fencepost.harness.spec.memory import check_memory
from fencepost.harness.spec.plugins.plugin import Plugin, load_plugins
from fencepost.harness.spec.run_spec import RunSpec, names_own_workload
from fencepost.harness.spec.shape_checks import check_shape
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import FencepostError, InputError
from fencepost.histories.modes import MODES, Mode
from fencepost.histories.text.durations import read_duration
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.user_rule import UserRule
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.configuration.checked import GivenProperties, read_server_properties, read_topic_properties
from fencepost.model.configuration.cluster.reading import GivenCluster
from fencepost.model.configuration.cluster.unmodelled import UNMODELLED, Reach, is_unmodelled
from fencepost.model.configuration.effective import PROFILES
from fencepost.model.configuration.known import KAFKA_VERSION
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.shape import Shape


@dataclass(frozen=True)
class _Arguments:
    """The arguments of `@pytest.mark.fencepost` that have their own form or default. `run_arguments` has the rest."""

    mode: Mode = "kraft"
    seeds: int | Iterable[int] = 1
    brokers: int = SHAPE.brokers
    controllers: int = SHAPE.controllers
    zookeepers: int = SHAPE.zookeepers
    clients: int = SHAPE.clients
    duration: str = DURATION
    bug: str | Sequence[str] | None = None
    properties: Mapping[str, Any] = field(default_factory=dict)
    topic_config: Mapping[str, Any] = field(default_factory=dict)
    profile: str = "campaign"
    workload: str = "plain"
    kafka_version: str | None = None
    strict: bool = False
    user_rules: UserRule | str | Path | Sequence[UserRule | str | Path] = ()
    as_released: bool = False
    plugin: str | Path | Sequence[str | Path] = ()
    schedule: str | Path | None = None
    kafka_code: str | Path | Sequence[str | Path] | None = None
    kafka_baseline: str | Path | None = None
    exclude_class: str | Sequence[str] = ()
    kafka_parts: str | Sequence[str] | None = None
    real_kafka: str | bool | None = None
    refactoring: bool = False
    accept: str | Sequence[str] | None = None


#: The marker's arguments and their defaults. `ClusterMachine` has them as attributes.
OPTIONS: Mapping[str, Any] = vars(_Arguments())
_OF_RUN = tuple(name for name in TYPES if name not in OPTIONS)
#: With one of these, the run is built as the command line builds it, and has the defaults of that.
FROM_FILES = ("schedule", *_OF_RUN)
#: The names of all its arguments.
ARGUMENTS = (*OPTIONS, *_OF_RUN)
_OF_MODEL = ("bug", "as_released", "kafka_parts")
#: The marker's arguments that `fencepost run` takes under the same name and with the same value.
_SAME_OPTIONS = ("mode", "brokers", "controllers", "zookeepers", "clients", "profile", "kafka_version", "as_released")


def specs_of(options: Mapping[str, Any], only_seed: int | None, where: str) -> list[RunSpec]:
    """Return one spec for each seed.

    only_seed: overrides the seeds in the options.
    Raises InputError, prefixed with `where`, for an unknown or invalid argument.
    """
    for name in options:
        if name not in ARGUMENTS:
            raise InputError(f"{where}: unknown argument {name}; it takes {', '.join(ARGUMENTS)}")
    given = _Arguments(**{name: value for name, value in options.items() if name in OPTIONS})
    seeds = [only_seed] if only_seed is not None else _seeds(given.seeds, where)
    _check(given, where)
    if "real_kafka" in options:
        given = _for_whole_kafka(given, options.keys(), where)
        options = {**options, "kafka_version": given.kafka_version}
    # With both sizes, the marker is meant for tests of both modes.
    quorums = options.keys() & QUORUMS["migration"]
    if quorums and quorums.isdisjoint(QUORUMS[given.mode]):
        warn(f"{where}: {min(quorums)} has no effect in {given.mode} mode; give {QUORUMS[given.mode][0]}")
    for name in FROM_FILES:
        # That comes from an unset variable, or from a pattern that matches nothing.
        if name in options and options[name] in (None, "", (), [], {}):
            raise InputError(f"{where}: {name}={options[name]!r}: names no file or value; give one, or take it out")
    if options.keys().isdisjoint(FROM_FILES) and given.real_kafka is not True:
        specs = [_spec(given, seed, where) for seed in seeds]
    else:
        has_seed = only_seed is not None or "seeds" in options
        specs = [_spec_as_in_run(given, options, seed if has_seed else None, where) for seed in seeds]
    try:
        accepted_flaws(accept_in(options), specs[0])
    except InputError as error:
        words = str(error).replace("--accept", "accept").replace("--as-released", "as_released=True")
        raise InputError(f"{where}: {words}") from None
    return specs


def accept_in(options: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the ids of the flaws that the marker's arguments accept, or `known`."""
    return tuple(map(str, as_tuple(options.get("accept"))))


def _for_whole_kafka(given: _Arguments, named: Collection[str], where: str) -> _Arguments:
    """Return the arguments with the release of `real_kafka`. Raises InputError for one that only the model has."""
    release = given.real_kafka
    if release is not True:
        if not isinstance(release, str) or not is_version(release) or release.count(".") != 2:
            raise InputError(f'{where}: real_kafka={release!r:.60}: must be a release, such as "4.4.0", or True')
        if is_before(release, OLDEST_RELEASE):
            raise InputError(f"{where}: real_kafka={release!r}: is too old; use {OLDEST_RELEASE} or later")
        if other := next((name for name in ("kafka_version", "kafka_home") if name in named), None):
            raise InputError(f"{where}: {other} cannot be used with real_kafka={release!r}; write real_kafka=True")
        given = replace(given, kafka_version=release)
    unfit = [name for name in _OF_MODEL if name in named]
    if unfit:
        raise InputError(f"{where}: {unfit[0]} cannot be used with real_kafka, which runs Kafka in place of the model")
    return given


def _spec_as_in_run(given: _Arguments, named: Mapping[str, Any], seed: int | None, where: str) -> RunSpec:
    """Return the spec that `fencepost run` builds from the named arguments. A seed of None is its default."""
    from fencepost.harness.options.given import DEFAULT_SEED, SimulationOptions
    from fencepost.harness.options.planning import Purpose, plan_run

    if "schedule" in named and not isinstance(given.schedule, str | Path):
        raise InputError(f"{where}: {given.schedule!r:.60} must be a path; give a list of faults to `cluster.run`")
    _check_unset(given.properties, where, {})
    plugins, user_rules = _users_code(given, where)
    with _located(where):
        options = SimulationOptions(
            **{name: getattr(given, name) for name in _SAME_OPTIONS if name in named},
            **_of_run(named),
            schedule=None if given.schedule is None else _schedule_path(given.schedule),
            duration=read_duration(str(given.duration)) if "duration" in named else None,
            bugs=as_tuple(given.bug),
            broker_property=tuple(f"{setting.name}={setting.value}" for setting in _named(given.properties, where)),
            topic_config=tuple(f"{setting.name}={setting.value}" for setting in _named(given.topic_config, where)),
            workload_kind=_workload_kind(given) if "workload" in named else "",
            no_excuses=given.strict,
            repaired="as_released" in named and not given.as_released,
            has_clients="clients" in named,
            plugins=plugins,
            kafka_code=_build(given.kafka_code),
            kafka_baseline=_build(given.kafka_baseline),
            exclude_class=_excluded(given),
            kafka_parts=_parts(given),
            refactoring=given.refactoring,
            real_kafka=given.real_kafka is not None,
        )
        built = plan_run(DEFAULT_SEED if seed is None else seed, options, Purpose.TEST, has_seed=seed is not None)
    for line in (*built.notes, *built.caveats):
        warn(f"{where}: {with_argument_names(line, ARGUMENTS)}")
    return built.spec.with_user_rules(user_rules)


def _of_run(named: Mapping[str, Any]) -> dict[str, Any]:
    """Return the values of the options that `run_arguments` reads. A client's `properties` may be a dict too."""
    values = {name: value for name, value in named.items() if name in _OF_RUN}
    for client in ("producer", "consumer"):
        if isinstance(values.get(f"{client}_properties"), Mapping):
            if f"{client}_property" in values:
                raise InputError(f"{client}_property: {client}_properties is a dict too; put all settings into one")
            values[f"{client}_property"] = values.pop(f"{client}_properties")
    return {name: option_value(name, value) for name, value in values.items()}


def with_sources(spec: RunSpec) -> RunSpec:
    """Return the spec that names a test's `properties` as the user's, so that its history must confirm them."""
    own = [name for name in spec.properties if name != KAFKA_VERSION]
    return replace(spec, sources=dict.fromkeys(own, "properties") | spec.sources)


def _schedule_path(schedule: str | Path) -> Path:
    """Return the path of a file near the test, or else the name itself, which may be that of a scenario."""
    found = Path(context.found(schedule))
    return found if found.exists() else Path(schedule)


def _workload_kind(given: _Arguments) -> str:
    return str(_near_test(given.workload) if str(given.workload).endswith(".json") else given.workload)


@contextmanager
def _located(where: str) -> Iterator[None]:
    """Put `where` before the message of each FencepostError that the block raises."""
    try:
        yield
    except FencepostError as error:
        raise InputError(f"{where}: {with_argument_names(str(error), ARGUMENTS)}") from None


def with_properties(spec: RunSpec, properties: Mapping[str, Any], where: str) -> RunSpec:
    """Return the spec with these settings of brokers over its own. The value None removes one.

    Raises InputError for a bad name or value, and for a setting that is not modelled and can change the verdict.
    """
    if not isinstance(properties, Mapping):
        raise InputError(f"{where}: properties={properties!r:.60}: must be a dict of Kafka's names and their values")
    _check_unset(properties, where, {**spec.further.servers, **spec.properties})

    def kept(earlier: Mapping[str, str]) -> dict[str, str]:
        return {name: value for name, value in earlier.items() if name not in properties}

    servers = read_server_properties(_named(properties, where))
    further = replace(spec.further.for_all_nodes(properties), servers=kept(spec.further.servers))
    sources = kept(spec.sources) | {name: "properties" for name in servers.modelled if name in spec.sources}
    spec = replace(spec, properties=kept(spec.properties) | servers.modelled, further=further, sources=sources)
    return _with_unmodelled(spec, servers, GivenProperties(), where)


def _check_unset(properties: Mapping[str, Any], where: str, earlier: Mapping[str, str]) -> None:
    """Raise InputError for a property whose value is None, unless it is among the earlier ones."""
    for name, value in properties.items():
        if value is None and name not in earlier:
            advice = did_you_mean(name, earlier) if earlier else "take it out"
            raise InputError(f"{where}: properties: {name} cannot be unset, because no marker sets it; {advice}")


def _with_unmodelled(spec: RunSpec, servers: GivenProperties, topics: GivenProperties, where: str) -> RunSpec:
    """Real servers get the settings that the model lacks, as on the command line."""
    if not (spec.abilities.has_real_servers and (servers.without_effect or topics.without_effect)):
        _leave_out(servers, where)
        _leave_out(topics, where)
        return spec
    from fencepost.harness.options.configuration_files import Configuration
    from fencepost.harness.options.further_settings import further_settings

    configuration = Configuration(cluster=GivenCluster(servers), topics=topics)
    further = further_settings(configuration, spec, has_own_classes=spec.kafka_code is not None)
    for fate in further.fates({}):
        if fate.reason is Reason.PLUGINS:
            raise InputError(f"{where}: {fate.names[0]}: no release of Kafka has that; give your build as kafka_home")
        warn(f"{where}: {fate.words()}")
    return replace(spec, further=spec.further | further)


def _leave_out(properties: GivenProperties, where: str) -> None:
    for name in (*properties.not_modelled, *properties.plugins):
        if (item := properties.items.get(name)) and is_unmodelled(item) and UNMODELLED[name].reach is not Reach.NOTHING:
            raise InputError(
                f"{where}: {name} is not modelled, and can change the verdict: {UNMODELLED[name].effect}; take it out"
            )
    if ignored := [*properties.not_modelled, *properties.plugins]:
        warn(f"{where}: not modelled (accepted, without effect): {', '.join(ignored)}")


def _check(given: _Arguments, where: str) -> None:
    """Raise InputError for an argument of the wrong type."""
    value: object
    choices = {
        "mode": (given.mode, MODES),
        "profile": (given.profile, tuple(PROFILES)),
    }
    for name, (value, names) in choices.items():
        if value not in names:
            raise InputError(f"{where}: {name}={value!r}: must be {' or '.join(names)}")
    numbers = {
        "brokers": given.brokers,
        "controllers": given.controllers,
        "zookeepers": given.zookeepers,
        "clients": given.clients,
    }
    for name, value in numbers.items():
        if type(value) is not int:
            raise InputError(f"{where}: {name}={value!r}: must be a whole number from 1")
    for name, value in (("properties", given.properties), ("topic_config", given.topic_config)):
        if not isinstance(value, Mapping):
            raise InputError(f"{where}: {name}={value!r}: must be a dict of Kafka's names and their values")
    for name, value in (
        ("strict", given.strict),
        ("as_released", given.as_released),
        ("refactoring", given.refactoring),
    ):
        if type(value) is not bool:
            raise InputError(f"{where}: {name}={value!r}: must be True or False")
    if not all(isinstance(bug, str) for bug in as_tuple(given.bug)):
        raise InputError(
            f"{where}: bug={given.bug!r}: must be the id of a known bug, or a list of "
            "ids (`fencepost bugs` lists them all)"
        )


def _users_code(given: _Arguments, where: str) -> tuple[tuple[Plugin, ...], tuple[UserRule, ...]]:
    """Return the marker's plugins, and all its rules. A file among `user_rules` is a plugin too."""
    for source in as_tuple(given.user_rules):
        if not isinstance(source, UserRule | str | Path):
            raise InputError(f"{where}: user_rules: {source!r:.60} must have @fencepost.user_rule, or be a file's path")
    sources = (*as_tuple(given.user_rules), *as_tuple(given.plugin))
    files = [_near_test(source) for source in sources if not isinstance(source, UserRule)]
    where = f"{where}: {'plugin' if given.plugin else 'user_rules'}"
    plugins = load_plugins(files, where)
    for note in private_notes(plugins):
        warn(note)
    return plugins, rules_of(plugins, where, [source for source in sources if isinstance(source, UserRule)])


def _near_test(file: object) -> object:
    """Return the path of a file in the test's folder or above it. Anything else is left for its reader to refuse."""
    return os.path.relpath(context.found(file)) if isinstance(file, str | Path) else file


def _build(name: object) -> str | None:
    """Return a release of Kafka as it is, and the paths of a build as `_near_test` does."""
    if name is None:
        return None
    if isinstance(name, list | tuple):
        return os.pathsep.join(str(_build(build)) for build in name)
    text = str(name)
    return text if not text or is_version(text) else os.path.relpath(context.found(text, Path.exists))


def _parts(given: _Arguments) -> str | None:
    return None if given.kafka_parts is None else ",".join(map(str, as_tuple(given.kafka_parts)))


def _excluded(given: _Arguments) -> tuple[str, ...]:
    return tuple(map(str, as_tuple(given.exclude_class)))


def _spec(given: _Arguments, seed: int, where: str) -> RunSpec:
    mode = given.mode
    bugs = as_tuple(given.bug)
    shape = Shape(given.controllers, given.brokers, given.clients, zookeepers=given.zookeepers)
    with _located(where):
        duration_us = read_duration(str(given.duration))
    if duration_us < 2_000_000:
        raise InputError(
            f"{where}: duration={given.duration!r}: must be at least 2s; the cluster needs half of it to start"
        )
    _check_unset(given.properties, where, {})
    servers = read_server_properties(_named(given.properties, where))
    topics = read_topic_properties(_named(given.topic_config, where))
    plugins, user_rules = _users_code(given, where)
    spec = RunSpec(
        seed,
        mode,
        given.profile,
        shape,
        duration_us,
        servers.modelled,
        topics.modelled,
        bugs=bugs,
        excuses=not given.strict,
        workload_kind=_workload_kind(given),
        user_rules=user_rules,
        plugins=plugins,
    )
    check_shape(shape, where)
    with _located(where):
        is_whole = given.real_kafka is not None
        spec = (
            spec.on_whole_kafka(str(given.real_kafka))
            if is_whole
            else spec.with_release(given.kafka_version, "kafka_version")
        )
        spec = spec.with_kafka_code(
            _build(given.kafka_code),
            _build(given.kafka_baseline),
            _excluded(given),
            given.kafka_version,
            _parts(given),
            given.refactoring,
        )
        spec = with_usable_parts(spec)
        config_of(with_own_operations(spec))  # `check_spec` would raise its errors without `where`
        spec = as_released(spec) if given.as_released else spec
        composer_with(bugs, mode, spec.flaws or ())
        check_memory(spec)
    spec = _with_unmodelled(spec, servers, topics, where)
    check_spec(spec, where)
    for note in unknown_releases(spec):
        warn(f"{where}: {note}")
    return with_sources(spec) if names_own_workload(spec) else spec


def _seeds(seeds: int | Iterable[int], where: str) -> list[int]:
    if type(seeds) is int:
        found = list(range(seeds))
    elif isinstance(seeds, Iterable):
        found = list(seeds)
    else:
        found = []
    if not found or not all(type(seed) is int and seed >= 0 for seed in found):
        raise InputError(
            f"{where}: seeds={seeds!r}: must be the number of seeds, or a list of them: whole numbers from 0"
        )
    return found


def _named(properties: Mapping[str, Any], where: str) -> list[Property]:
    return [Property(name, str(value), where) for name, value in properties.items() if value is not None]
