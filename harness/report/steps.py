"""Step by step what led to the violations of a run: what the debugger's `why` tells, for the report.

This is exact, where the report's other causes are read out of the history, but it takes the run to be repeated. So only
small runs have it, such as shrunk ones, and none that this version's model runs in another way.
"""

from collections.abc import Sequence
from itertools import islice
from pathlib import Path

from fencepost.harness.analysis.causes import Cause, Causes
from fencepost.harness.debugger.stored_run import open_run
from fencepost.histories.errors import FencepostError

#: A run of so many events is repeated within a second.
MOST_EVENTS = 5_000
#: So many steps are told, the nearest to the violation.
_STEPS = 8


def steps_to_violations(run_directory: Path, events: int) -> Sequence[Sequence[Cause]]:
    """For each violation the steps that led to it, the nearest first; nothing for a run that cannot be repeated.

    events: how many the run has.
    """
    if events > MOST_EVENTS:
        return ()
    try:
        run = open_run(run_directory)
    except FencepostError:
        return ()
    causes = Causes(run.header, run.events)
    return [list(islice(causes.chain(run.events[violation["events"][-1]], run.trace), _STEPS))
            if violation.get("events") else [] for violation in run.violations]
