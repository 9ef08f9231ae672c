"""Names the command that takes the steps of a stored simulation on real brokers."""

import shlex
from pathlib import Path

from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.simulation.schedules.bug_reproductions import without_bugs
from fencepost.harness.simulation.schedules.real_obstacles import real_obstacles
from fencepost.histories.errors import InputError


def real_command(run_directory: Path, shown: str | None = None) -> str | None:
    """Return the command, or None if the run is no simulation of Fencepost's clients, or real brokers cannot follow it.

    shown: the directory as the command is to name it.
    """
    try:
        if stored_report(run_directory).application is not None:
            return None
        spec = stored_spec(run_directory)
        if spec.workload is None or real_obstacles(without_bugs(spec)):
            return None
    except InputError:
        return None
    return f"fencepost real kafka --schedule {shlex.quote(shown or str(run_directory))}"
