"""Read hand-written schedule files.

A file has a list of faults, or an object with that list as `faults` and optionally a `mode`. The faults may use the
short forms of `nemesis.core.spellings`. The object may also have a `workload` and its `duration`, so that the run does
not depend on what a seed generates.
"""

from dataclasses import replace
from typing import Any

from fencepost.harness.simulation.spec import MIN_DURATION_US, MODES, RunSpec, with_required_quorum
from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import nearest
from fencepost.nemesis.core.spellings import stored_form, stored_times

_OPERATION_TIMES = {"at": "at_us", "every": "every_us"}
_MAX_REPETITIONS = 100_000
_FIELDS = ("workload", "duration", "duration_us")
#: The fields for which the clients have no default.
_REQUIRED = {
    "produce": ("topic", "partition", "count", "acks", "idempotent"), "final-read": ("topic", "partition"),
    "create-topic": ("key", "partitions", "replication_factor", "configs"), "delete-topic": ("key",),
    "alter-config": ("key", "name", "value"), "alter-client": ("key", "name", "value"),
    "create-acl": ("key", "principal", "operation", "permission"),
    "delete-acl": ("key", "principal", "operation", "permission"),
    "elect-leader": ("key", "election_type"), "reassign": ("key", "replicas"),
    "subscribe": ("group", "topics"), "poll": ("group", "topics"), "create-partitions": ("key", "count")}


def read_schedule(data: Any, where: str) -> Any:
    """Return the faults in the form of `spec.json`. Data that is not a schedule is returned for the caller to refuse.

    Raises InputError, which names the fault and the field.
    """
    faults = data["faults"] if isinstance(data, dict) and isinstance(data.get("faults"), list) else data
    if not isinstance(faults, list):
        return faults
    return [stored_form(fault, f"{where}: fault {index}") for index, fault in enumerate(faults)]


def read_workload(written: Any, where: str) -> list[dict[str, Any]]:
    """Return the operations in the form of `spec.json`.

    An operation has `at`, as a fault does. `times` and `every` repeat it. Raises InputError, which names the operation.
    """
    if not isinstance(written, list) or not all(isinstance(operation, dict) for operation in written):
        raise InputError(f"{where}: workload must be a list of operations, as in [{{...}}, {{...}}]")
    workload = []
    for index, one in enumerate(written):
        operation = stored_times(one, _OPERATION_TIMES, f"{where}: operation {index}")
        at_us, every_us, times = operation.pop("at_us", 0), operation.pop("every_us", 0), operation.pop("times", 1)
        if {type(at_us), type(every_us), type(times)} != {int} or not 1 <= times <= _MAX_REPETITIONS:
            raise InputError(f"{where}: operation {index}: at_us, every_us and times must be whole numbers, and times "
                             f"must be from 1 to {_MAX_REPETITIONS}")
        missing = [name for name in _REQUIRED.get(str(operation.get("f")), ()) if name not in operation]
        if missing:
            raise InputError(f"{where}: operation {index}: {operation['f']} needs {', '.join(missing)}")
        workload += [{"at_us": at_us + place * every_us, **operation} for place in range(times)]
    return workload


def check_field_names(data: Any, where: str) -> None:
    """Raise InputError for a misspelt `workload` or `duration`. Other unknown fields are comments."""
    for name in data if isinstance(data, dict) else ():
        for meant in nearest(name, _FIELDS):
            if meant not in data and name not in _FIELDS and abs(len(meant) - len(name)) <= 1:
                raise InputError(f"{where}: unknown field {name!r:.60}; did you mean {meant}?")


def own_fields(data: Any) -> list[str]:
    """Return which of `workload` and `duration` a hand-written schedule has. A run on real servers has neither."""
    if not isinstance(data, dict) or "target" in data:
        return []
    return [name.removesuffix("_us") for name in ("workload", "duration", "duration_us") if data.get(name) is not None]


def with_own_workload(spec: RunSpec, data: Any, where: str) -> RunSpec:
    """Return the spec with the schedule's `workload` and `duration`, if it has them.

    Raises InputError if one of them cannot be read.
    """
    if not isinstance(data, dict) or not own_fields(data):
        return spec
    duration_us = stored_times(data, {"duration": "duration_us"}, where).get("duration_us", spec.duration_us)
    if type(duration_us) is not int or duration_us < MIN_DURATION_US:
        raise InputError(f"{where}: duration must be at least 1s; a cluster needs that long to start")
    if data.get("workload") is None:
        return replace(spec, duration_us=duration_us)
    workload = sorted(read_workload(data["workload"], where), key=lambda operation: operation["at_us"])
    return replace(with_required_quorum(spec), workload=workload, duration_us=duration_us)


def asked(faults: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the faults with `asked` true by default, except generated faults and those that are `beyond`."""
    return [fault if "draws" in fault or fault.get("beyond") is True else {"asked": True, **fault} for fault in faults]


def mode_for(data: Any, asked: str | None, where: str) -> str:
    """Return the mode that the user gave (`asked`), or else the schedule's mode, or else kraft.

    Raises InputError if a hand-written schedule is for another mode. The schedule of a stored run can be used in any
    mode. The mode of a run on real servers is ignored.
    """
    own_mode = data.get("mode") if isinstance(data, dict) and "target" not in data else None
    if own_mode is None:
        return asked or "kraft"
    if own_mode not in MODES:
        raise InputError(f"{where}: mode is {own_mode!r:.60}; it must be one of {', '.join(MODES)}")
    if asked not in (None, own_mode) and not is_spec(data):
        raise InputError(f"{where}: this schedule is for --mode {own_mode}, not {asked}; leave --mode out")
    return asked or str(own_mode)


def is_spec(data: Any) -> bool:
    """Return whether the data is the spec of a stored run, and not a hand-written schedule."""
    return isinstance(data, dict) and {"version", "seed", "faults"} <= data.keys()
