"""Reads the `--schedule` of `fencepost real kafka` if it has a workload: a file, a stored run or a known bug.

The result is the spec that is simulated first, and that real brokers then follow.
"""

from dataclasses import fields, replace
from enum import Enum, auto
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.cli.options import typed_parameters
from fencepost.harness.engines.servers.real_spec import written_data
from fencepost.harness.options.configuration_files import Configuration, describe_cluster, named, read_configuration
from fencepost.harness.options.given import DEFAULT_SEED, ClusterOptions, SimulationOptions, WorkloadOptions
from fencepost.harness.options.run_spec import build_spec
from fencepost.harness.options.stored_run import changes_from
from fencepost.harness.results.runs.on_real_brokers import Failure, stored_rules
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.generated_cluster import given_producer_properties, given_properties
from fencepost.harness.spec.obstacles.real_obstacles import for_real_brokers, real_obstacles
from fencepost.harness.spec.obstacles.virtual_obstacles import some_of
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules import bug_reproductions
from fencepost.harness.spec.schedules.schedule_file import examples, is_spec
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.histories.store import RESULTS, SPEC, read_json, run_file
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.configuration.known import modelled_fields
from fencepost.model.configuration.releases import listed_release

#: The options that only a generated workload has a use for.
_OF_GENERATED = ("workload_kind", "rate", "upgrade_to", "topic_config", "bootstrap_server")
#: A stored run and a bug's scenario fix these too.
_OF_FILES = ("fault", "duration", "clients", "zookeepers")


class Origin(Enum):
    """Where a schedule with a workload comes from."""

    FILE = auto()
    BUG = auto()
    SIMULATED_RUN = auto()
    REAL_RUN = auto()


class CannotFollow(InputError):
    """Real brokers cannot follow a schedule's workload.

    why: the reason, without the file's name.
    """

    def __init__(self, source: str, why: str, remedy: str) -> None:
        super().__init__(f"{source}: {why}; {remedy}")
        self.why = why


class WrittenSchedule(NamedTuple):
    """A schedule with a workload. `data` is the content of the file at `path`, and `name` is what the user gave."""

    origin: Origin
    path: Path
    data: dict[str, Any]
    name: str

    def check_options(self) -> None:
        """Raise `CannotFollow` for an option that asks for another workload."""
        names = _OF_GENERATED if self.origin is Origin.FILE else (*_OF_GENERATED, *_OF_FILES)
        if typed := typed_parameters(names):
            flag = typed[0].opts[0]
            remedy = f"take out workload, or leave out {flag}" if self.origin is Origin.FILE else f"leave out {flag}"
            raise CannotFollow(self.name, f"with {flag}, real clients run a generated workload", remedy)

    def spec(self, options: SimulationOptions) -> tuple[RunSpec, dict[str, str]]:
        """Return the spec with the changes from the options, and the given server settings that the model lacks.

        Raises InputError; `CannotFollow` if the spec has obstacles on any release.
        """
        if self.origin is Origin.FILE:
            built = build_spec(DEFAULT_SEED if options.seed is None else options.seed, options, any_release=True)
            spec, configuration = built.spec, built.configuration
            assert configuration is not None
        else:
            spec = bug_reproductions.without_bugs(self._stored_spec())
            self.refuse_obstacles(replace(spec, mode=options.mode or spec.mode))
            configuration = read_configuration(options, describe_cluster(options), spec.mode)
            stored, spec = spec, _with_options(spec, options, configuration)
            remark(*changes_from(stored, spec, self.name))
        dropped = [*configuration.producers.not_modelled, *configuration.consumers.not_modelled]
        self.refuse_obstacles(
            spec,
            [*dropped, *configuration.topics.without_effect, *configuration.old_consumers.items],
        )
        given = configuration.cluster.given.items
        return spec, {name: item.value for name, item in given.items() if name not in modelled_fields()}

    def require_settings(self, options: ClusterOptions) -> None:
        """Raise InputError if a run of only the faults would lose a setting that the stored run's user gave."""
        spec = spec_from_data(self.data, str(self.path))
        for flag, stored, typed, has_file in (
            ("--broker-property", given_properties(spec), options.broker_property, options.has_own_cluster),
            ("--topic-config", spec.topic_config, options.topic_config, False),
            (
                "--producer-property",
                given_producer_properties(spec),
                options.producer_property,
                options.producer_properties,
            ),
        ):
            names = {item.name for item in named(flag, typed)}
            if not has_file and (lost := [f"{flag} {name}={stored[name]}" for name in stored if name not in names]):
                raise InputError(f"{self.name}: real brokers take only its faults, so add {' '.join(lost)}")

    def on_release(self, spec: RunSpec, release: str) -> RunSpec:
        """Return the spec that real brokers of this release follow. Raises InputError."""
        if listed_release(release) is None:
            why = f"its workload is simulated first, and the model does not have Kafka {release}"
            raise CannotFollow(self.name, why, "give another --kafka-version")
        spec = for_real_brokers(spec, release)
        self.refuse_obstacles(spec)
        check_spec(spec, self.name)
        return spec

    def failure(self) -> Failure:
        """Return the failure of the stored run or of the known bug. Raises InputError."""
        if self.origin is Origin.FILE:
            return Failure()
        bugs = self._stored_spec().bugs
        if self.origin is not Origin.BUG and (self.path.parent / RESULTS).is_file():
            rules = stored_rules(self.path.parent)
            return Failure(rules, bugs) if rules else Failure()
        return Failure([rule for bug in bugs if bug in all_bugs() for rule in all_bugs()[bug].rules], bugs)

    def _stored_spec(self) -> RunSpec:
        if self.origin is Origin.BUG:
            bugs = [self.path.stem] if self.path.stem in all_bugs() else []
            return bug_reproductions.scenario_from_data(self.data, bugs, self.name)
        data = written_data(self.data) if self.origin is Origin.REAL_RUN else self.data
        return spec_from_data(data, str(self.path))

    def refuse_obstacles(self, spec: RunSpec, settings: list[str] | None = None) -> None:
        obstacles = real_obstacles(spec)
        if found := [*obstacles, *(f"the setting {name}" for name in settings or ())]:
            why = f"real brokers cannot follow {some_of(found)}"
            raise CannotFollow(self.name, why, "take that out, or simulate it with `fencepost run`")


def written_schedule(given: Path | None) -> WrittenSchedule | None:
    """Read the value of `--schedule`. Return None if it has no workload, or names an example. Raises InputError."""
    if given is None:
        return None
    path = run_file(given, SPEC) if given.is_dir() else given
    if not given.exists():
        path = bug_reproductions.FOLDER / f"{given.name.upper()}.json"
        if str(given) in examples() or str(given).upper() not in all_bugs() or not path.exists():
            return None
    data = read_json(path)
    if not isinstance(data, dict) or data.get("workload") is None:
        return None
    if "target" in data:
        origin = Origin.REAL_RUN
    elif is_spec(data):
        origin = Origin.SIMULATED_RUN
    else:
        origin = Origin.BUG if {"fix", "duration"} <= data.keys() and "simulation" not in data else Origin.FILE
    return WrittenSchedule(origin, path, data, str(given))


def as_simulated(options: WorkloadOptions, lines: tuple[str, ...]) -> SimulationOptions:
    """Return the options that a real run shares with `fencepost run`."""
    shared = [field.name for kind in (WorkloadOptions, ClusterOptions) for field in fields(kind)]
    return SimulationOptions(**{name: getattr(options, name) for name in shared if name != "kafka_home"}, fault=lines)


def _with_options(spec: RunSpec, options: SimulationOptions, configuration: Configuration) -> RunSpec:
    """Return a complete spec with the nodes and settings that the options give."""
    files, shape = configuration.cluster, spec.shape
    shape = replace(
        shape,
        controllers=options.controllers or files.controllers or shape.controllers,
        brokers=options.brokers or files.brokers or shape.brokers,
        combined=options.combined or shape.combined,
    )
    return replace(
        spec,
        seed=spec.seed if options.seed is None else options.seed,
        shape=shape,
        excuses=spec.excuses and not options.no_excuses,
        properties=spec.properties | files.given.modelled,
        producer_properties=spec.producer_properties | configuration.producers.modelled,
        consumer_properties=spec.consumer_properties | configuration.consumers.modelled,
    )
