"""Checks that a run with plugins can be repeated. Replaying, shrinking and explaining all rely on that."""

from collections.abc import Sequence
from contextlib import redirect_stderr, suppress
from io import StringIO

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.plugin_use import acts_during_run
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds

DETERMINISM_ADVICE = "use no real clock, no `random`, no order of a set of texts, and no state outside of `self`"
#: Why a replay with the same model and the same plugins differs.
UNREPEATABLE = f"the plugin is not deterministic, or a file that it reads was edited; {DETERMINISM_ADVICE}"


def repetition_gaps(spec: RunSpec, events: Sequence[Event], end_us: int) -> list[Gap]:
    """Check that a run's plugins are deterministic: simulate it again, and return a gap if the history differs.

    Nothing is simulated if no plugin's code acts during the run.
    """
    if not acts_during_run(spec):
        return []
    repeated: list[Event] = []
    # An exception ends the history early. What the plugin prints has been shown once.
    with suppress(Exception), redirect_stderr(StringIO()):
        execution = Execution(spec)
        repeated = execution.recorder.events
        execution.run_until(end_us + 1)
    for index, event in enumerate(events):
        if index == len(repeated) or event != repeated[index]:
            files = " or ".join(plugin.file for plugin in spec.plugins)
            difference = f"a second run differs from {seconds(event.time_us)} on"
            return [Gap(GapKind.NOT_DETERMINISTIC, f"{files} is not deterministic: {difference}; {DETERMINISM_ADVICE}")]
    return []
