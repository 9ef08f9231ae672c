"""Read what `--schedule` names: a hand-written file, an example in the folder `examples`, or a stored run.

A fault is an object, or a line such as "pause active-controller for 20s".
A file has a list of faults, or an object with that list as `faults` and optionally a `mode`. The object may also have a
`workload` and its `duration`, so that the run does not depend on what a seed generates. Short forms such as `"at":
"2s"` are converted to the *stored form*, `"at_us": 2000000`. That is the form of `spec.json`, the file with the whole
input (the spec) of a stored run.

A schedule that was written for real servers can have a `simulation`: what the model needs to be that cluster.

These JSON fields show where the data comes from:

- `asked` is set here on a hand-written fault. It is then injected even if it destroys data, and the verdict is UNKNOWN
  if it could not be injected.
- `draws` marks a fault that was generated from a seed.
- `beyond` marks a catastrophic fault, which no cluster is expected to survive.
- `target`, at the top level, marks the spec of a run in real time. Only its faults are used.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple, cast

from fencepost.harness.spec.configuration import with_required_quorum
from fencepost.harness.spec.given_settings import with_producer_fields
from fencepost.harness.spec.operations.reading import read_workload
from fencepost.harness.spec.procedures.reading import is_procedure
from fencepost.harness.spec.renumbered_nodes import RenumberedNode, RunIds
from fencepost.harness.spec.run_spec import MIN_DURATION_US, RunSpec
from fencepost.harness.spec.validation import check_faults
from fencepost.harness.spec.virtual_time_format import in_current_format
from fencepost.harness.spec.written_faults import FileLine, read_written_faults
from fencepost.histories.errors import InputError
from fencepost.histories.modes import MODES, Mode
from fencepost.histories.store import SPEC, read_json, run_file
from fencepost.histories.text.suggestions import nearest
from fencepost.histories.values import OBJECT_OF_TEXTS, FieldReader, whole
from fencepost.model.configuration.checked import read_server_properties
from fencepost.model.configuration.checked_zookeeper import read_zookeeper_properties
from fencepost.model.configuration.properties_file import Property, read_text
from fencepost.nemesis.core.faults import Fault, as_requested
from fencepost.nemesis.core.spellings import stored_times
from fencepost.nemesis.schedule.lines import showing_example
from fencepost.nemesis.schedule.lint import without_effect

#: The fields with which a schedule replaces the generated workload and the default duration.
_FIELDS = ("workload", "duration", "duration_us")
#: Settings that people write into a schedule -> the option that sets them.
_OPTIONS = {
    "bug": "--bug",
    "bugs": "--bug",
    "brokers": "--brokers",
    "controllers": "--controllers",
    "zookeepers": "--zookeepers",
    "properties": "--broker-property",
    "broker_properties": "--broker-property",
    "server_properties": "--server-properties",
    "shape": "--brokers and --controllers",
    "real_kafka": "--real-kafka",
    "topic_config": "--topic-config",
    "consumer_properties": "--consumer-property",
    "producer_properties": "--producer-property",
    "zookeeper_properties": "--zookeeper-properties",
    "strict": "--strict",
    "plugin": "--plugin",
    "plugins": "--plugin",
    "seed": "--seed",
    "profile": "--profile",
    "clients": "--clients",
    "combined": "--combined",
    "kafka_version": "--kafka-version",
    "as_released": "--as-released",
    "fault": "it in `faults`",
}
#: The fields that are meant as comments. Any other unknown one is refused.
_COMMENT = re.compile(r"(about|comment|description|name|note|title)s?[\W_]?\d*|(_|#|\$|//).*", re.DOTALL)
#: In a text file of faults. No part of a fault begins with this sign.
_LINE_COMMENT = re.compile(r"(^|\s)#.*")
#: Earlier releases stored a line without `for` like this. Copied out of such a run, it still lasts until the heal.
_OPEN_ENDED = {"asked": True, "duration_us": 86_400_000_000}
#: A stored run with the most operations that a workload can have is smaller.
_MOST_BYTES = 512 * 2**20
_EXAMPLES = Path(__file__).with_name("examples")


class GivenSchedule(NamedTuple):
    """A schedule that was read from a file.

    data: the file's content.
    source: its path.
    faults: hand-written ones are required.
    stored: the same for `spec.json`, with only the fields that the user has written.
    written: the positions of the faults that the user has written, each with its line if it was one.
    """

    data: Any
    source: str
    faults: list[Fault]
    stored: list[dict[str, Any]]
    is_example: bool
    written: Mapping[int, str | None]

    @property
    def is_written(self) -> bool:
        """Whether it is an example or hand-written, and not taken from a run."""
        return not is_spec(self.data) and not any(fault.is_generated for fault in self.faults)

    @property
    def has_steps(self) -> bool:
        """Whether it is a procedure that the user has written, or that is shipped."""
        return is_procedure(self.data) and not is_spec(self.data)

    @property
    def has_lines(self) -> bool:
        """Whether the user has written a fault as a line."""
        return any(self.written.values())

    @property
    def of_lines(self) -> list[Fault]:
        """The faults that the user has written as lines."""
        return [self.faults[position] for position, line in self.written.items() if line]

    @property
    def notes(self) -> list[str]:
        """A sentence for each field of a fault that is accepted, and has no effect."""
        return [
            f"{self.source}: fault {position}: {useless}"
            for position in self.written
            for useless in without_effect(self.faults[position])
        ]

    def with_run_ids(self, nodes: Sequence[RenumberedNode]) -> GivenSchedule:
        """Return the schedule in which the faults that the user has written have the run's ids of these nodes."""
        if not nodes:
            return self
        run_ids = RunIds(nodes, self.source)
        stored = [
            run_ids.in_fault(fault) if position in self.written else fault for position, fault in enumerate(self.stored)
        ]
        return self._replace(stored=stored, faults=check_faults(stored, self.source))

    def refuse_own(self, names: tuple[str, ...], why: str) -> None:
        """Raise InputError if the user has written one of these fields, and the command would not use it."""
        unused = [name for name in own_fields(self.data) if name in names]
        if unused and not self.is_example and not is_spec(self.data):
            raise InputError(f"{self.source}: {why}; take out {' and '.join(unused)}")


def given_schedule(
    given: Path, takes_steps: bool = False, spec: RunSpec | None = None, lines: Sequence[str] = (), ready: str = "0s"
) -> GivenSchedule:
    """Read the value of `--schedule`. A file wins over an example of the same name. Raises InputError.

    takes_steps: the command can run a procedure.
    spec: has the plugins whose faults and targets the schedule may name.
    lines: further faults. ready: when a fault begins that is a line without a time.
    """
    known = examples() | (procedures() if takes_steps else {})
    if not given.exists() and str(given) not in known:
        near = nearest(given.stem, known)
        hint = f"did you mean {near[0]}?" if near else f"the scenarios are {', '.join(known)}"
        raise InputError(f"--schedule {given}: there is no such file, and no scenario of that name; {hint}")
    path = given if given.exists() else known[str(given)]
    if path.is_dir():
        path = run_file(path, SPEC)
    data, source = in_current_format(content_of(path), str(path)), str(path)
    check_field_names(data, source, takes_steps)
    if is_procedure(data):
        data.setdefault("faults", [])
    if isinstance(data, dict) and "workload" in data and "faults" not in data:
        raise InputError(f"{source}: it has no list `faults`; add one, or give the file to --workload to generate them")
    if lines and is_spec(data):
        raise InputError(f"--fault: {source} is a stored run, which has its own faults; leave one of them out")
    if lines and isinstance(faults := data.get("faults") if isinstance(data, dict) else data, list):
        faults += lines
    schedule = schedule_of(data, source, spec, ready)
    if given.exists():
        return schedule
    # An example has its own faults first, and the duration that they need.
    own = len(written_faults(data)) - len(lines)
    written = {position: line for position, line in schedule.written.items() if position >= own}
    return schedule._replace(is_example=True, written=written)


def content_of(path: Path) -> Any:
    """Return the JSON of a file, or the faults of a text file that has one on each line. Raises InputError."""
    if path.is_file() and path.stat().st_size > _MOST_BYTES:
        raise InputError(f"{path}: a schedule has at most {_MOST_BYTES // 2**20} MiB; repeat operations with `times`")
    if path.suffix != ".json" and path.is_file():
        lines = [_LINE_COMMENT.sub("", line).strip() for line in read_text(path).splitlines()]
        faults = [FileLine.at(f"{path} line {number}", line) for number, line in enumerate(lines, 1) if line]
        if not faults:
            raise InputError(f'{path}: it has no fault; add a line such as "kill broker 1 for 3s"')
        if not faults[0].startswith(("{", "[")):
            return faults
    return read_json(path)


def schedule_of(data: Any, source: str, spec: RunSpec | None = None, ready: str = "0s") -> GivenSchedule:
    """Read the content of a schedule file, with the arguments of `given_schedule`. Raises InputError."""
    if not isinstance(faults := written_faults(data), list):
        check_faults(faults, source)  # only to raise InputError
    if spec is not None and own_mode(data):
        spec = replace(spec, mode=mode_for(data, None, source))
    read = list(read_written_faults(faults, source, ready, spec))
    stored = [fault.stored for fault in read]
    if is_spec(data):
        return GivenSchedule(data, source, check_faults(stored, source), stored, False, {})
    with showing_example(any(fault.line for fault in read)):
        stored = asked(stored, source)
    schedule = check_faults(stored, source)
    written = {
        position: fault.line
        for position, fault in enumerate(read)
        if not schedule[position].is_generated and not _OPEN_ENDED.items() <= fault.stored.items()
    }
    return GivenSchedule(data, source, schedule, stored, False, written)


def examples() -> dict[str, Path]:
    """Return the file of each example, sorted by name."""
    return {path.stem: path for path in sorted(_EXAMPLES.glob("*.json"))}


def procedures() -> dict[str, Path]:
    """Return the file of each procedure that is shipped, sorted by name."""
    return {path.stem: path for path in sorted(_EXAMPLES.with_name("procedures").glob("*.json"))}


def read_schedule(data: Any, where: str) -> Any:
    """Return the faults in the form of `spec.json`. Data that is not a schedule is returned for the caller to refuse.

    Raises InputError, which names the fault and the field.
    """
    faults = written_faults(data)
    return [fault.stored for fault in read_written_faults(faults, where)] if isinstance(faults, list) else faults


def written_faults(data: Any) -> Any:
    """Return the list of faults in a schedule file's content, as they are written."""
    return data["faults"] if isinstance(data, dict) and isinstance(data.get("faults"), list) else data


def check_field_names(data: Any, where: str, takes_steps: bool = False) -> None:
    """Raise InputError for a misspelt field, or any other that would have no effect, except a comment."""
    is_hand_written = isinstance(data, dict) and not is_spec(data) and "target" not in data
    if not isinstance(data, dict):
        return
    if is_procedure(data) and not takes_steps:
        raise InputError(f"{where}: only `fencepost run` and `fencepost campaign` take a schedule with steps")
    if is_hand_written and not isinstance(data.get("simulation", {}), dict):
        raise InputError(f'{where}: simulation must be an object, such as {{"brokers": 4}}')
    for name, value in data.items():
        if is_hand_written and name not in (*_FIELDS, "faults") and not (name == "steps" and is_procedure(data)):
            _check_comment(name, value, where)
        # A similar name of nearly the same length is taken for a typo, unless the right name is there too.
        for meant in nearest(name, _FIELDS):
            if meant not in data and name not in _FIELDS and abs(len(meant) - len(name)) <= 1:
                raise InputError(f"{where}: unknown field {name!r:.60}; did you mean {meant}?")
    known = (*_FIELDS, "faults", "mode", "simulation", *(("steps", "cluster") if is_procedure(data) else ()))
    unknown = [name for name in data if name not in known and not _COMMENT.fullmatch(name)]
    if is_hand_written and unknown:
        raise InputError(f'{where}: unknown field {unknown[0]!r:.60}; take it out, or put a comment into "about"')


def _check_comment(name: str, value: Any, where: str) -> None:
    """Refuse an unknown field that is not a comment: an option, or operations (with `f`) or faults (with `kind`)."""
    if option := _OPTIONS.get(name.replace("-", "_")):
        raise InputError(f"{where}: a schedule cannot set {name}; take it out, and give {option}")
    entries = [entry for entry in (value if isinstance(value, list) else [value]) if isinstance(entry, dict)]
    for mark, meant in (("f", "workload"), ("kind", "faults"), ("do", "a list steps")):
        if any(mark in entry for entry in entries):
            raise InputError(f"{where}: unknown field {name!r:.60}; did you mean {meant}?")


def own_fields(data: Any) -> list[str]:
    """Return which of `workload` and `duration` a hand-written schedule has. A run on real servers has neither."""
    if not isinstance(data, dict) or "target" in data:
        return []
    return [name.removesuffix("_us") for name in ("workload", "duration", "duration_us") if data.get(name) is not None]


def own_duration_us(data: Any, where: str) -> int | None:
    """Return the `duration` of a hand-written schedule, if it has one. Raises InputError if it cannot be read."""
    if "duration" not in own_fields(data):
        return None
    duration_us = stored_times(data, {"duration": "duration_us"}, where)["duration_us"]
    if type(duration_us) is not int or duration_us < MIN_DURATION_US:
        raise InputError(f"{where}: duration must be at least 1s; a cluster needs that long to start")
    return duration_us


def with_own_workload(spec: RunSpec, data: Any, where: str, duration_us: int | None = None) -> RunSpec:
    """Return the spec with the schedule's `workload` and `duration`, if it has them. Raises InputError.

    duration_us: that of `--duration`, which wins.
    """
    duration_us = duration_us or own_duration_us(data, where) or spec.duration_us
    if "workload" not in own_fields(data):
        return replace(spec, duration_us=duration_us)
    workload = read_workload(with_producer_fields(data["workload"], spec), where, spec.shape.clients)
    workload.sort(key=lambda operation: operation["at_us"])
    # Some faults need a dynamic quorum (KIP-853). `with_required_quorum` switches it on for them.
    return replace(with_required_quorum(spec), workload=workload, duration_us=duration_us)


class Simulation(NamedTuple):
    """The field `simulation` of a schedule. Options and cluster files override it, and real servers ignore it.

    brokers: their number, or None.
    properties, zookeeper_properties: the servers' settings that the times of the faults depend on.
    run: its `workload` and `duration`, for `with_own_workload`.
    """

    brokers: int | None
    properties: dict[str, str]
    zookeeper_properties: dict[str, str]
    run: dict[str, Any]


def own_simulation(data: Any, where: str) -> Simulation | None:
    """Return the `simulation` of a schedule, if it has one. Raises InputError."""
    if not isinstance(data, dict) or not isinstance(data.get("simulation"), dict):
        return None
    fields = data["simulation"]
    reader = FieldReader({name: value for name, value in fields.items() if name not in _FIELDS}, where, "simulation")
    brokers = reader.take("brokers", whole(1), 0)
    of_kafka, of_zookeeper = (
        [Property(name, value, where) for name, value in reader.take(field, OBJECT_OF_TEXTS, {}).items()]
        for field in ("properties", "zookeeper_properties")
    )
    reader.finish()
    kafka, zookeeper = read_server_properties(of_kafka), read_zookeeper_properties(of_zookeeper, where, typed=True)
    if unused := [*kafka.not_modelled, *kafka.plugins, *zookeeper.not_modelled]:
        raise InputError(f"{where}: simulation: {unused[0]:.60} is not modelled; take it out")
    if "workload" in fields and "workload" in data:
        raise InputError(f"{where}: it has a workload, and its simulation has another; take one of them out")
    run = {name: value for name, value in (fields | data).items() if name in _FIELDS}
    return Simulation(brokers or None, kafka.modelled, zookeeper.modelled, run)


def asked(stored: list[dict[str, Any]], where: str = "the faults") -> list[dict[str, Any]]:
    """Return a user's schedule in the stored form, with the required faults marked. Raises InputError."""
    faults = map(as_requested, check_faults(stored, where))
    return [{"asked": True, **data} if fault.asked else data for fault, data in zip(faults, stored, strict=True)]


def own_mode(data: Any) -> Any:
    """Return the `mode` of a schedule, or None. That of a run on real servers does not count."""
    return data.get("mode") if isinstance(data, dict) and "target" not in data else None


def mode_for(data: Any, asked: Mode | None, where: str) -> Mode:
    """Return the mode that the user gave (`asked`), or else the schedule's mode, or else kraft.

    Raises InputError if a hand-written schedule is for another mode. The schedule of a stored run can be used in any
    mode.
    """
    mode = own_mode(data)
    if mode is None:
        return asked or "kraft"
    if mode not in MODES:
        raise InputError(f"{where}: mode is {mode!r:.60}; it must be one of {', '.join(MODES)}")
    if asked not in (None, mode) and not is_spec(data):
        raise InputError(f"{where}: this schedule is for --mode {mode}, not {asked}; leave --mode out")
    return asked or cast("Mode", mode)


def is_spec(data: Any) -> bool:
    """Return whether the data is the spec of a stored run, and not a hand-written schedule."""
    return isinstance(data, dict) and {"version", "seed", "faults"} <= data.keys()
