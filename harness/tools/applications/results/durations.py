"""The rows that tell how much waiting `--skip-waits` has saved.

With that option, the tested programs get a clock that jumps ahead while all of them are idle. It cannot jump while one
waits for something real, such as a database; `real_rate_us` is that time.
"""

from collections.abc import Iterable

from fencepost.harness.results.runs.application_facts import ApplicationFacts, Confirmation
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.text.words import joined
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.text.plurals import count


def add_durations(screen: Screen, runs: Iterable[ApplicationFacts]) -> None:
    """Print how long these runs took with and without skipped waits, and why the clock could not always jump."""
    skipped = [run.skip_waits for run in runs if run.skip_waits]
    if not skipped:
        return
    clock_us, real_us = (
        sum(durations.clock_us for durations in skipped),
        sum(durations.real_us for durations in skipped),
    )
    lines = [f"{rough_duration(clock_us)} on the programs' clock, {rough_duration(real_us)} in real time"]
    if reason := max(skipped, key=lambda durations: durations.real_rate_us).reason:
        lines.append(f"{rough_duration(sum(durations.real_rate_us for durations in skipped))} not skipped: {reason}")
    screen.listed("time", lines)
    if passed := [durations for durations in skipped if durations.confirmation == Confirmation.PASSED]:
        broken = joined(dict.fromkeys(rule for durations in passed for rule in durations.rules))
        screen.listed(
            "real time", [f"{count(len(passed), 'run')} broke {broken} with skipped waits, and passed in real time"]
        )


def confirmation_lines(run: ApplicationFacts) -> list[str]:
    """Return the line that says that a failure with `--skip-waits` was confirmed in real time, if it was."""
    match run.skip_waits.confirmation if run.skip_waits else None:
        case Confirmation.FAILED:
            return ["in real time, because the program calls other servers"]
        case Confirmation.SAME_CAUSE:
            return ["in real time, by another run with the same cause"]
    return []
