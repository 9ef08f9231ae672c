"""The faults of an application's run: read once from what a user gives, and stored as JSON."""

from collections.abc import Iterable, Mapping
from typing import Any

from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS, Occurrence, PlannedFault, ScenarioAim
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.faults import Fault, at_time
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.lines import typed_fault
from fencepost.nemesis.schedule.reading import parse_fault

#: Also a line such as "kill leader orders-0 for 5s", or an object as in a schedule file.
GivenFault = PlannedFault | Mapping[str, Any]


def planned_fault(given: GivenFault, where: str) -> PlannedFault:
    """Read a fault or a scenario. A fault without a time begins at once. Raises InputError."""
    if isinstance(given, Occurrence):
        return given
    if isinstance(given, Fault):
        return at_time(given, 0) if given.at_us is None and given.at_point is None else given
    if isinstance(given, Mapping):
        has_start = given.keys() & {"at", "at_us", "at_point"}
        return parse_fault(given if has_start else {"at_us": 0, **given}, where)
    if not isinstance(given, str):
        raise InputError(f"{given!r:.60}: a fault is a text or an object; give several as separate arguments")
    if given.partition(":")[0] in SCENARIOS:
        return given
    kind, *rest = given.split() or [""]
    # A single word, such as `crash`, is more likely half the name of a scenario than a synonym of a kind.
    if kind and not rest and kind not in KINDS:
        raise InputError(
            f"{kind!r:.60}: there is no such scenario or kind of fault; "
            f"{did_you_mean(kind, [*SCENARIOS, *KINDS], listed_by='fencepost faults')}"
        )
    return parse_fault(typed_fault(given), where)


def planned_faults(given: Iterable[GivenFault], first: int = 0) -> list[PlannedFault]:
    """Read several faults. Raises InputError, which names the position of the wrong one, counted from `first`."""
    return [planned_fault(fault, f"the faults: fault {index}") for index, fault in enumerate(given, first)]


def faults_to_json(faults: Iterable[PlannedFault]) -> list[Any]:
    """Return the faults as JSON stores them. An `Occurrence` becomes a list there."""
    return [fault.to_data() if isinstance(fault, Fault) else fault for fault in faults]


def faults_from_json(stored: Iterable[Any]) -> list[PlannedFault]:
    """Read what `faults_to_json` has returned. Raises TypeError or ValueError for other data."""
    try:
        return planned_faults(_occurrence(entry) if isinstance(entry, list) else entry for entry in stored)
    except InputError as error:
        raise ValueError(str(error)) from None


def _occurrence(fields: list[Any]) -> Occurrence:
    return Occurrence(*fields[:3], *(aim and ScenarioAim(*aim) for aim in fields[3:]))
