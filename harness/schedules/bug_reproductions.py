"""The story of each known bug, a file of `schedules/bugs` by its id, and the run that shows it.

Such a file is a schedule like any other (see `fencepost.harness.schedules.schedule_file`), with more said beside it:

- `about`: the least that triggers the bug, which is what the schedule does;
- `versions`: where it was, and where it was mended, as far as that is known; `fix`: what mended it;
- the rest of a spec, as in `spec.json`; `duration` has a unit;
- `workload`: the operations, with `at` like a fault's. `times` and `every` repeat one.
"""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fencepost.harness.schedules.schedule_file import asked, read_schedule
from fencepost.harness.simulation.spec import RunSpec, spec_from_data
from fencepost.histories.durations import read_duration
from fencepost.histories.store import read_json
from fencepost.model.bugs.catalogue import all_bugs

FOLDER = Path(__file__).with_name("bugs")
_TOLD = ("about", "versions", "fix")


@dataclass(frozen=True, slots=True)
class BugReproduction:
    """What is told of a known bug beside what the registry says. run: shows it, with the bug switched on."""

    trigger: str
    versions: str
    fix: str
    run: RunSpec

    @property
    def run_without_bug(self) -> RunSpec:
        """The same run of a cluster without the bug, but with the settings that this needs to be seen."""
        (bug_id,) = self.run.bugs
        bug = all_bugs()[bug_id]
        needed = dict(bug.kafka_config) if bug.patches else {}
        return replace(self.run, bugs=(), properties={**needed, **self.run.properties})


def bug_reproduction(bug_id: str) -> BugReproduction:
    """The story of the bug of that id. Raises InputError, in one line, when it cannot be read."""
    path = FOLDER / f"{bug_id}.json"
    return reproduction_from_data(read_json(path), bug_id, path.name)


def reproduction_from_data(data: dict[str, Any], bug_id: str, where: str) -> BugReproduction:
    """Read a story. Raises InputError, in one line, for a run that could not be."""
    spec = {name: value for name, value in data.items() if name not in _TOLD}
    spec["duration_us"] = read_duration(spec.pop("duration"))
    spec["faults"] = asked(read_schedule(data, where))
    spec["workload"] = [operation for one in data["workload"] for operation in _operations(one)]
    run = spec_from_data({"seed": 1, "bugs": [bug_id], **spec}, where)
    return BugReproduction(data["about"], data["versions"], data["fix"], run)


def _operations(written: dict[str, Any]) -> list[dict[str, Any]]:
    """One operation, or several of a kind."""
    operation = {name: value for name, value in written.items() if name not in ("at", "times", "every")}
    begin_us, every_us = (read_duration(written.get(name, "0s")) for name in ("at", "every"))
    return [{"at_us": begin_us + place * every_us, **operation} for place in range(written.get("times", 1))]
