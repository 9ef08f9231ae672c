"""Schedules as people write them: the form of `spec.json`, with durations in words and targets in a few of them.

Besides the form of `spec.json` a schedule file may have

- times with a unit under a name without one: `"at": "3s"` for `"at_us": 3000000`, and likewise `duration`, `delay`,
  `latency`, `period`, `offset` (`"-2s"` for back), and in `at_point` `from` and `delay`;
- targets as text: `"active-controller"`, `"leader orders-0"`, `"node 2"`, `"rack north"`, `"struck first"`, each with
  `" but NAME"` if the node that the fault of that name struck is not meant;
- an object with the list as `faults`, the cluster's `mode` (`kraft` or `zk`) if it is for one only, and whatever else
  is to be said about it beside that.
"""

from typing import Any

from fencepost.harness.simulation.spec import MODES
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.spellings import stored_form


def read_schedule(data: Any, where: str) -> Any:
    """The schedule in the form of `spec.json`; what is no such thing is left for whoever checks that.

    Raises InputError in one line that names the fault and the field.
    """
    faults = data["faults"] if isinstance(data, dict) and isinstance(data.get("faults"), list) else data
    if not isinstance(faults, list):
        return faults
    return [stored_form(fault, f"{where}: fault {index}") for index, fault in enumerate(faults)]


def asked(faults: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """The faults of a schedule that somebody wrote: each strikes whatever it destroys, unless it says otherwise or was
    drawn once, or is beyond what can be asked of a cluster."""
    return [fault if "draws" in fault or fault.get("beyond") is True else {"asked": True, **fault} for fault in faults]


def mode_for(data: Any, asked: str | None, where: str) -> str:
    """The mode of the cluster: the one that was asked for, or else the schedule's own, or else kraft.

    Raises InputError, in one line, where a schedule that somebody wrote is for the other mode. That of a stored run can
    be tried in both, and that of real servers has none of these modes.
    """
    said = data.get("mode") if isinstance(data, dict) and "target" not in data else None
    if said is None:
        return asked or "kraft"
    if said not in MODES:
        raise InputError(f"{where}: mode is {said!r:.60}; it must be one of {', '.join(MODES)}")
    if asked not in (None, said) and not is_spec(data):
        raise InputError(f"{where}: this schedule is for --mode {said}, not {asked}; leave --mode out")
    return asked or str(said)


def is_spec(data: Any) -> bool:
    """Whether a schedule is that of a stored run, not one that somebody wrote."""
    return isinstance(data, dict) and {"version", "seed", "faults"} <= data.keys()
