"""The exact chain of causes for each violation, as the debugger's `why` prints it.

The chain needs a replay. So the report has it only for small runs, such as shrunk ones, and only if the current model
reproduces the run.
"""

from collections.abc import Sequence
from itertools import islice
from pathlib import Path

from fencepost.harness.analysis.causes import Cause, Causes
from fencepost.harness.debugger.stored_run import open_run
from fencepost.histories.errors import FencepostError

#: A run with this many events replays within a second.
MAX_EVENTS = 5_000
#: The number of steps that are shown, counted back from the violation.
_STEPS = 8


def steps_to_violations(run_directory: Path, events: int) -> Sequence[Sequence[Cause]]:
    """Return the steps that led to each violation, the latest first. Empty if the run is too long or does not replay.

    events: the number of events in the run.
    """
    if events > MAX_EVENTS:
        return ()
    try:
        run = open_run(run_directory)
    except FencepostError:
        return ()
    causes = Causes(run.header, run.events)
    return [list(islice(causes.chain(run.events[violation["events"][-1]], run.trace), _STEPS))
            if violation.get("events") else [] for violation in run.violations]
