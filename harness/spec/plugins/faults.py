"""Turns a plugin's faults into ordinary ones, so that they are stored, replayed and shrunk like any others."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import islice
from typing import Any

from fencepost.harness.spec.plugins.parts import PartKind, RunInfo
from fencepost.harness.spec.plugins.plugin import Plugin, functions_in, running
from fencepost.histories.errors import InputError, PluginError
from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.nemesis.core.faults import Fault, later, schedule_data
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.core.spellings import stored_form
from fencepost.nemesis.core.target_text import plugin_target
from fencepost.nemesis.generators.selection import ALL, PLUGIN_PREFIX
from fencepost.nemesis.schedule.lines import typed_fault
from fencepost.nemesis.schedule.reading import renamed, schedule_from_data

#: Returns a new `RunInfo`, whose random numbers depend on this name.
type InfoOf = Callable[[str], RunInfo]
#: A generator of a plugin may yield this many faults or operations.
MOST_GENERATED = 100_000


def generate(plugins: Sequence[Plugin], kind: PartKind, name: str, new_info: Callable[[], RunInfo]) -> list[Any]:
    """Return what a plugin's fault or workload generates. It is called twice, and must agree. Raises PluginError."""
    function, results = functions_in(plugins, kind)[name], []
    for _ in range(2):
        with running(plugins):
            items = function(new_info())
            if isinstance(items, str | Mapping | Fault):
                items = [items]
            if not isinstance(items, Iterable):
                raise PluginError(f"the {kind} {name} returned {items!r:.60}; it must return a list, or yield")
            # A generator may yield one dict again and again, with other values.
            results.append(
                [dict(item) if isinstance(item, Mapping) else item for item in islice(items, MOST_GENERATED + 1)]
            )
    if len(results[0]) > MOST_GENERATED:
        raise PluginError(f"the {kind} {name} has more than {MOST_GENERATED:,} entries; end it at run.duration_us")
    if results[0] != results[1]:
        raise PluginError(f"the {kind} {name} is not deterministic: two calls differ; take all chance from run.random")
    return results[0]


def own_names(plugins: Sequence[Plugin]) -> list[str]:
    """Return the names of the plugins' faults and targets, which a line may use."""
    return [*functions_in(plugins, "fault"), *functions_in(plugins, "target")]


def as_written(fault: Any, plugins: Sequence[Plugin]) -> Any:
    """Return a line, a `Fault` or a dict as the dict of a schedule file. Without a time, it begins at once."""
    if isinstance(fault, str):
        return typed_fault(fault, own=own_names(plugins))
    data = fault.to_data() if isinstance(fault, Fault) else fault
    if not isinstance(data, Mapping):
        return data
    return dict(data) if data.keys() & {"at", "at_us", "at_point"} else {**data, "at_us": 0}


def parts_of(plugins: Sequence[Plugin], name: str, number: int, info_of: InfoOf, at_us: int) -> list[Fault]:
    """Return one occurrence of a plugin's fault as ordinary faults. Raises InputError."""
    where, occurrence = f"the plugin's fault {name}", f"{name}/{number}"
    written = generate(plugins, "fault", name, lambda: info_of(occurrence))
    try:
        parts = schedule_from_data(
            [_with_targets(as_written(part, plugins), plugins, where) for part in written], where
        )
    except FaultError as error:
        raise PluginError(str(error)) from None
    return [replace(later(part, at_us), part_of=occurrence) for part in renamed(parts, f"/{occurrence}")]


def _with_targets(written: Any, plugins: Sequence[Plugin], where: str) -> Any:
    """Return a fault in its stored form. A role that is the name of a plugin's target becomes that target."""
    names = functions_in(plugins, "target")

    def converted(data: Any) -> Any:
        if not isinstance(data, dict):
            return data
        if "partition" not in data and (name := plugin_target(str(data.get("role")), names)):
            return {**data, "role": "plugin", "function": name}
        return {key: converted(value) for key, value in data.items()}

    return converted(stored_form(written, where, names))


def python_name(name: object) -> str:
    """Return a function's name, which the user may write with hyphens like those of Fencepost."""
    return str(name).strip().replace("-", "_")


def expanded(schedule: Any, plugins: Sequence[Plugin], info_of: InfoOf, where: str, first: int = 0) -> Any:
    """Return a written schedule in which the plugins' faults are replaced by their parts. Raises InputError.

    first: the number of the faults before these in the run.
    """
    if not plugins or not isinstance(schedule, list):
        return schedule
    faults = []
    for index, written in enumerate(schedule, first):
        data = _with_targets(written, plugins, f"{where}: fault {index}")
        name = python_name(data.get("kind")) if isinstance(data, dict) else ""
        if name not in functions_in(plugins, "fault"):
            faults.append(data)
            continue
        # A line and a `Fault` get one of these durations if the user has given none.
        if data.get("duration_us") in (0, UNTIL_HEALED_US):
            del data["duration_us"]
        if data.keys() != {"kind", "at_us"} or type(data["at_us"]) is not int:
            raise InputError(f'{where}: fault {index}: {name} is a plugin\'s fault; give it "at", and nothing else')
        if not (parts := parts_of(plugins, name, index, info_of, data["at_us"])):
            raise PluginError(f"{where}: fault {index}: the plugin's fault {name} returned no fault")
        faults += schedule_data(parts)
    return faults


def with_prefixes(selection: str, plugins: Sequence[Plugin]) -> str:
    """Return a value of --faults in which the plugins' faults are marked, so that the nemesis skips them."""
    names = functions_in(plugins, "fault")
    return ",".join(
        PLUGIN_PREFIX + python_name(name) if python_name(name) in names else name for name in selection.split(",")
    )


def selected_faults(selection: str, plugins: Sequence[Plugin]) -> list[str]:
    """Return the plugins' faults that a result of `with_prefixes` generates. Raises InputError for an unknown one."""
    known, entries = functions_in(plugins, "fault"), selection.split(",")
    named = [entry.removeprefix(PLUGIN_PREFIX) for entry in entries if entry.startswith(PLUGIN_PREFIX)]
    if unknown := [name for name in named if name not in known]:
        raise InputError(f"--faults: no plugin has the fault {unknown[0]!r:.60}; add --plugin with its file")
    return [name for name in known if ALL in entries or name in named]
