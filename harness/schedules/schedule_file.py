"""Read hand-written schedule files.

A file has a list of faults, or an object with that list as `faults` and optionally a `mode`. The faults may use the
short forms of `nemesis.core.spellings`.
"""

from typing import Any

from fencepost.harness.simulation.spec import MODES
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.spellings import stored_form


def read_schedule(data: Any, where: str) -> Any:
    """Return the faults in the form of `spec.json`. Data that is not a schedule is returned for the caller to refuse.

    Raises InputError, which names the fault and the field.
    """
    faults = data["faults"] if isinstance(data, dict) and isinstance(data.get("faults"), list) else data
    if not isinstance(faults, list):
        return faults
    return [stored_form(fault, f"{where}: fault {index}") for index, fault in enumerate(faults)]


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
