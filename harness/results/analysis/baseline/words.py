"""Puts a comparison with the baseline into words, for the terminal and for the campaign's page."""

from collections.abc import Sequence

from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison, MeasureTotals
from fencepost.harness.results.analysis.baseline.measures import HARMS, LOSSES, NO_MORE_LOSS, Measure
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


def much_worse_words(measure: Measure, baseline: int, changed: int, evidence: str, seeds: int = 1) -> str:
    """Return a clause with both figures. evidence: why timing does not explain them, such as "in 9 of 9 seeds"."""
    own, usual = (figure_words(measure, figure, seeds) for figure in (changed, baseline))
    harm = f"{measure.words} of {own}" if measure.is_time else f"{own} {measure.words}"
    return f"the change has {harm} against Kafka's {usual}, and is worse {evidence}"


def worse_by_rule(comparison: BaselineComparison) -> dict[str, str]:
    """Return a clause for each rule of the comparison that the change breaks beyond chance."""
    clauses: dict[str, str] = {}
    losses = [
        f"more {LOSSES[measure]}s than Kafka in {_seeds_words(totals)}"
        for measure, totals in comparison.greater_losses().items()
    ]
    if losses:
        clauses[NO_MORE_LOSS] = f"the change loses {', and '.join(losses)}"
    for measure, totals in comparison.greater_harms().items():
        words = much_worse_words(measure, totals.baseline, totals.changed, f"in {_seeds_words(totals)}", totals.seeds)
        clauses.setdefault(HARMS[measure].rule, words)
    return comparison.much_worse | clauses


def _seeds_words(totals: MeasureTotals) -> str:
    return f"{totals.worse:,} of {count(totals.seeds, 'seed')}"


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


def waiver_advice(rules: Sequence[str], has_plugin: bool) -> str:
    """Say how to declare that a change is worse than its baseline on purpose."""
    names = ", ".join(f'"{rule}"' for rule in rules)
    how = f"declare it with waives = [{names}]" if has_plugin else f"give a campaign --accept {','.join(rules)}"
    return f"if this is intended, {how}"
