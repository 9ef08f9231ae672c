"""Puts a comparison with the baseline into words, for the terminal and for the campaign's page."""

from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.analysis.baseline.measures import LOSSES, Measure
from fencepost.histories.text.plurals import count


def figure_words(measure: Measure, total: int, seeds: int = 1) -> str:
    """Format a measure over so many seeds: the mean of a time, or the sum of a number."""
    if not measure.is_time:
        return f"{total:,}"
    mean_us = total / seeds
    if 0 < mean_us < 9_950:
        return f"{mean_us / 1_000:.1f} ms"
    return f"{mean_us / 1_000_000:.2f} s" if mean_us >= 995_000 else f"{mean_us / 1_000:.0f} ms"


def p_words(p_value: float) -> str:
    """Format the result of the sign test."""
    return "<0.001" if p_value < 0.001 else f"{p_value:.3f}"


def greater_loss_words(comparison: BaselineComparison) -> str:
    """Return the clause for a first line if the change loses more than its baseline beyond chance, or else nothing."""
    losses = [
        f"more {LOSSES[measure]}s than Kafka in {totals.worse:,} of {count(totals.seeds, 'seed')}"
        for measure, totals in comparison.greater_losses().items()
    ]
    return f"the change loses {', and '.join(losses)}" if losses else ""


def more_loss_lines(comparison: BaselineComparison) -> list[str]:
    """Return a sentence on each kind of data of which a changed run has lost more than its baseline."""
    lines = []
    for measure, totals in comparison.in_order():
        if measure in LOSSES and (worst := totals.worst) is not None:
            lost = f"{comparison.name_of(worst.seed)} loses {count(worst.changed, LOSSES[measure])}"
            others = f"; it loses more in {totals.worse:,} of {count(totals.seeds, comparison.noun)}"
            lines.append(
                f"{lost} with the change, and {worst.baseline:,} without it{others if totals.seeds > 1 else ''}"
            )
    return lines
