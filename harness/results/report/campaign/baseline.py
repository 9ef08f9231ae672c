"""The data of the section of a campaign's page that compares a plugin's change with Kafka."""

from functools import partial
from typing import Any

from fencepost.harness.results.analysis.baseline.comparison import SIGNIFICANCE, BaselineComparison, MeasureTotals
from fencepost.harness.results.analysis.baseline.measures import Measure
from fencepost.harness.results.analysis.baseline.words import figure_words, more_loss_lines, p_words
from fencepost.histories.text.plurals import count


def baseline_section(comparison: BaselineComparison) -> dict[str, Any] | None:
    """Return the table and the plots, or None if the campaign has no change."""
    if not comparison:
        return None
    measures = comparison.in_order()
    return {
        "losses": more_loss_lines(comparison),
        "rows": [
            [
                measure.words,
                *(figure_words(measure, total, totals.seeds) for total in (totals.baseline, totals.changed)),
                totals.better,
                totals.worse,
                f"{totals.result} (p: {p_words(totals.p_value)})",
            ]
            for measure, totals in measures
        ],
        "plots": [
            _plot(comparison, measure, totals) for measure, totals in measures if totals.baseline or totals.changed
        ],
        "method": f"{count(comparison.pairs, comparison.noun)}, each with and without the change. Numbers are sums, "
        f"and times are means. A result is better or worse if the sign test gives p < {SIGNIFICANCE}. "
        "It counts a seed once, however many cases it has.",
    }


def _plot(comparison: BaselineComparison, measure: Measure, totals: MeasureTotals) -> dict[str, Any]:
    shown = list(dict.fromkeys([*totals.points, *filter(None, [totals.worst])]))
    words = partial(figure_words, measure)
    largest = max([1, *(max(point.baseline, point.changed) for point in shown)])
    return {
        "title": measure.words,
        "largest": largest,
        "largest_words": words(largest),
        "points": [
            {
                "baseline": baseline,
                "changed": changed,
                "words": f"{comparison.name_of(seed)}: {words(baseline)} to {words(changed)}",
            }
            for seed, baseline, changed in shown
        ],
    }
