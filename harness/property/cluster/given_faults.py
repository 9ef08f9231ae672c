"""Reads the faults that a test passes to a cluster, with the same rules as for a schedule file.

A fault that Hypothesis has generated may choose its target at random. It gets the number of its own random stream in
`draws`, and need not be injected.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from fencepost.harness.property.examples import warn
from fencepost.harness.property.strategies.faults import GeneratedTarget
from fencepost.harness.simulation.plugin_use import check_plugins
from fencepost.harness.spec.plugins.faults import as_written, expanded
from fencepost.harness.spec.renumbered_nodes import RunIds
from fencepost.harness.spec.run_spec import RunSpec, plugin_info
from fencepost.harness.spec.schedules.schedule_file import (
    GivenSchedule,
    check_field_names,
    is_spec,
    mode_for,
    own_fields,
    schedule_of,
)
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.histories.text.flags import Interface, spelled_for
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault, as_requested
from fencepost.nemesis.schedule.occurrences import occurrences
from fencepost.nemesis.schedule.reading import parse_fault, references

#: A list of faults, or the object of a schedule file.
Faults = Iterable[Fault | Mapping[str, Any] | str] | Mapping[str, Any]


def read_faults(faults: Faults, spec: RunSpec, where: str, ready: str) -> GivenSchedule:
    """Read the faults as `fencepost run` reads a schedule. Raises InputError for a fault that cannot be read.

    ready: when a line without a time begins.
    """
    file = dict(faults) if isinstance(faults, Mapping) and isinstance(faults.get("faults"), list) else {}
    if file:
        mode_for(file, spec.mode, where)  # raises InputError if the file is for another mode
        check_field_names(file, where)
        for name in (*own_fields(file), *file.keys() & {"simulation"}):
            place = "cluster.run" if name == "workload" else "the marker"
            raise InputError(
                f"{where}: only the faults of a schedule can be given here; take out its {name} and give that to "
                f"{place}, or give the file to the marker as schedule="
            )
        faults = file["faults"]
    if isinstance(faults, Mapping | str) or not isinstance(faults, Iterable):
        raise InputError(f"{where}: faults must be a list, such as [Fault(...)], not {faults!r:.60}")
    schedule = schedule_of([_plain(*placed) for placed in enumerate(faults)], where, spec, ready)
    if is_spec(file):  # its faults keep the heal that the test has
        return schedule._replace(written={})
    for line in schedule._replace(data=file).notes:
        warn(line)
    return schedule.with_run_ids(spec.renumbered_nodes)


def read_step_faults(fault: Fault | Mapping[str, Any] | str, earlier: RunSpec, where: str) -> list[Fault]:
    """Return the fault of one step, or the parts of a plugin's fault. Raises InputError if it could never be injected.

    earlier: the spec of the steps so far.
    """
    first = len(earlier.faults or ())
    given = as_written(_plain(0, fault), earlier.plugins)
    written = expanded([given], earlier.plugins, partial(plugin_info, earlier), where, first)
    place = f"{where}: fault {first}"
    run_ids = RunIds(earlier.renumbered_nodes, place)
    stored = (run_ids.in_fault(parse_fault(part, place).to_data()) for part in written)
    parts = [as_requested(parse_fault(part, place)) for part in (stored if earlier.renumbered_nodes else written)]
    parts = occurrences(parts, partial(Stream, earlier.seed), None, first)
    check_plugins(earlier.plugins, parts)
    refers_back = any(references(part) or part.target.get("role") == "previous" for part in parts)
    if refers_back or any(part.name for part in parts):
        check_spec(earlier.with_schedule([*earlier.schedule, *parts]), where)
    if not refers_back:
        check_written(earlier.with_schedule(parts), where)
    return parts


def check_written(spec: RunSpec, where: str) -> None:
    """Raise InputError for a spec that `fencepost run` would reject."""
    with spelled_for(Interface.TEST):
        check_spec(spec, where, hand_written=True)


def _plain(place: int, fault: Any) -> Any:
    """Return the fault at this place of the list as a dict. Other values are left for the reader to refuse."""
    if not isinstance(fault, Fault):
        return dict(fault) if isinstance(fault, Mapping) else fault
    # A test may build a `Fault` by hand from a target or a trigger that a strategy drew. It then counts as generated.
    has_generated_part = (
        isinstance(fault.target, GeneratedTarget)
        or isinstance(fault.other, GeneratedTarget)
        or (fault.at_point is not None and fault.at_point.is_generated)
    )
    return (replace(fault, draws=place) if has_generated_part and not fault.is_generated else fault).to_data()
