"""The table that shows the runs with a plugin's change beside their baselines."""

from collections.abc import Callable

from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.analysis.baseline.measures import LOSSES, Measure
from fencepost.harness.results.analysis.baseline.words import figure_words, more_loss_lines, p_words
from fencepost.harness.results.terminal.screen import Screen, Shown

#: These have a row only if a run has any.
_USUALLY_ZERO = (Measure.UNREAD_RECORDS, Measure.REPEATED_DELIVERIES, Measure.STORM_REQUESTS)


def add_comparison(
    screen: Screen, comparison: BaselineComparison, has_failed: bool, rerun: Callable[[int], str] | None = None
) -> None:
    """Add any loss beyond the baseline's, and the table. Beside a violation, only --verbose has the table.

    rerun: returns the command that runs one seed again.
    """
    if not comparison.pairs:
        return
    screen.listed("more loss", more_loss_lines(comparison), style="yellow")
    worst = [totals.worst for measure, totals in comparison.in_order() if measure in LOSSES and totals.worst]
    if worst and rerun is not None:
        screen.command("see it", rerun(worst[0].seed))
    is_series = comparison.pairs > 1
    lines = [
        f"{'compared with baseline':<22}{'Kafka':>9}{'changed':>9}" + ("  better  worse      p" if is_series else "")
    ]
    for measure, totals in comparison.in_order():
        if measure not in _USUALLY_ZERO or totals.baseline or totals.changed:
            both = "".join(
                f"{figure_words(measure, figure, totals.seeds):>9}" for figure in (totals.baseline, totals.changed)
            )
            seeds = (
                f"{totals.better:>8,}{totals.worse:>7,}{p_words(totals.p_value):>7}  {totals.result}"
                if is_series
                else ""
            )
            lines.append(f"{measure.words:<22}{both}{seeds}")
    if is_series:
        method = (
            "the cases share one seed, so no difference is beyond chance"
            if comparison.cases
            else "p: the sign test of better against worse seeds"
        )
        lines.append(f"({method})")
    screen.block([f"  {line}" for line in lines], Shown.VERBOSE if has_failed else Shown.ALWAYS)
