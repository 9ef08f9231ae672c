"""Loads the shipped run that reproduces a known bug of Kafka: the file `bugs/<id>.json`.

The simulated cluster can switch on bugs that Kafka once had. `fencepost bugs replay ID` shows one with this run. The
same run without the bug is the control, and should pass.

The file has the run's `faults` and `workload` in hand-written form, its `duration` with a unit, and any other field of
a `RunSpec`, the full description of a simulated run. Two more fields are for the reader:

- `about`: the minimal trigger of the bug, which the schedule performs.
- `fix`: how it was fixed.
"""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fencepost.harness.spec.operations.reading import read_workload
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import asked, content_of, examples, own_duration_us, read_schedule
from fencepost.histories.store import read_json
from fencepost.model.bugs.catalogue import all_bugs, find_bug

FOLDER = Path(__file__).with_name("bugs")
_DESCRIPTION_FIELDS = ("about", "fix")


@dataclass(frozen=True, slots=True)
class BugReproduction:
    """The description of a known bug, and a `run` that shows it with the bug enabled."""

    trigger: str
    versions: str
    fix: str
    run: RunSpec

    @property
    def run_without_bug(self) -> RunSpec:
        """The same run without the bug, but with the settings that the bug needs."""
        return without_bugs(self.run)


def without_bugs(spec: RunSpec) -> RunSpec:
    """Return the spec with its bugs switched off, but with the settings that they need."""
    properties, consumer_properties = spec.properties, spec.consumer_properties
    for bug in (find_bug(bug_id, spec.mode) for bug_id in spec.bugs):
        # A bug without patches to the model's code consists only of its settings, so those must go too.
        properties = {**(dict(bug.kafka_config) if bug.patches else {}), **properties}
        consumer_properties = {**dict(bug.consumer_properties), **consumer_properties}
    return replace(spec, bugs=(), properties=properties, consumer_properties=consumer_properties)


def bug_reproduction(bug_id: str) -> BugReproduction:
    """Return the reproduction of a bug. Raises InputError if its file cannot be read."""
    path = FOLDER / f"{bug_id}.json"
    return reproduction_from_data(read_json(path), bug_id, path.name)


def scenario_named(given: Path) -> RunSpec | None:
    """Read a value of `--schedule` that is the id of a known bug, or a file like its own. Raises InputError."""
    path = given if given.exists() else FOLDER / f"{given.name.upper()}.json"
    if not path.is_file() or not (
        given.exists() or (str(given).upper() in all_bugs() and str(given) not in examples())
    ):
        return None
    data = content_of(path)
    if not isinstance(data, dict) or not {"fix", "duration", "workload"} <= data.keys() or "simulation" in data:
        return None
    return scenario_from_data(data, [path.stem] if path.stem in all_bugs() else [], str(given))


def reproduction_from_data(data: dict[str, Any], bug_id: str, where: str) -> BugReproduction:
    """Read a reproduction. Raises InputError if its run is invalid."""
    run = scenario_from_data(data, [bug_id], where)
    return BugReproduction(data["about"], all_bugs()[bug_id].versions, data["fix"], run)


def scenario_from_data(data: dict[str, Any], bugs: list[str], where: str) -> RunSpec:
    """Read the run of a reproduction, with these bugs switched on. Raises InputError if it is invalid."""
    spec = {name: value for name, value in data.items() if name not in _DESCRIPTION_FIELDS}
    spec["duration_us"] = own_duration_us(data, where)
    del spec["duration"]
    # `asked` marks the faults as required: they are injected even if they destroy data.
    spec["faults"] = asked(read_schedule(data, where), where)
    # A known bug can itself make an operation fail, and its violation shows that the scenario has taken place.
    spec["workload"] = read_workload(data["workload"], where, asks_each=not bugs)
    return spec_from_data({"seed": 1, "bugs": bugs, **spec}, where)
