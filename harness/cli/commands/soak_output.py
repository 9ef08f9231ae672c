"""The output of `fencepost soak`."""

from collections.abc import Mapping

from fencepost.harness.search.soak import Total
from fencepost.harness.text.printer import Printer
from fencepost.histories.durations import duration
from fencepost.histories.plurals import count


def print_totals(totals: Mapping[tuple[str, str, int], Total]) -> None:
    """Print the totals of the soak log, one line for each mode, commit and duration."""
    page = Printer()
    for (mode, commit, duration_us), total in totals.items():
        counts = {**total.verdicts, "expected losses": sum(total.excused.values())}
        shown = "   ".join(f"{name} {number}" for name, number in counts.items())
        reasons = ", ".join(f"{number} x {reason}" for reason, number in sorted(total.excused.items()))
        unrecorded = f"not recorded for {count(total.unnoted, 'seed')}" if total.unnoted else ""
        notes = "; ".join(note for note in (reasons, unrecorded) if note)
        seeds = count(sum(total.verdicts.values()), "seed")
        page.line(
            f"{mode:<6} {commit:<14} {duration(duration_us):<6} {seeds}   {shown}" + (f" ({notes})" if notes else ""),
            hang=7,
        )
