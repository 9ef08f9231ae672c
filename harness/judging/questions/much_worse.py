"""Finds out whether a plugin or a patch serves the clients much worse than its baseline, whatever the timing.

Such a change may break no other rule. One pair of runs can differ by chance, so both sides are repeated with other
timings, and the change's best figure is compared with the baseline's worst.
"""

from collections.abc import Mapping

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.variants import timings_of
from fencepost.harness.results.analysis.baseline.measures import (
    HARMS,
    Measure,
    is_much_worse,
    measured,
    without_unsafe_service,
)
from fencepost.harness.results.analysis.baseline.words import much_worse_words
from fencepost.harness.results.runs.extra_run import ExtraRun
from fencepost.harness.results.violations.reported import subjects_of

type _Figures = Mapping[Measure, int]
_NOT_MEASURED = (
    "the change serves clients much worse than its baseline, and a run with another timing gave no figures; "
    "compare them in a campaign with eight or more runs"
)


def ask_whether_much_worse(run: Examination, baseline: ExtraRun | None, extra_runs: ExtraRuns) -> None:
    """Note each harm in which the change's best timing is much worse than the baseline's worst.

    Further timings are run only while a harm is still suspect, so a harmless change costs no run.
    """
    if baseline is None or not baseline.differs or not (run.is_finished and baseline.is_whole):
        return
    with_change: list[_Figures] = [measured(run.header, run.events, ())]
    broken = [rule for rule, _ in subjects_of(run.results)]
    without_change: list[_Figures] = [without_unsafe_service(baseline.measures, baseline.rules, broken)]
    for changed, unchanged in list(zip(timings_of(run.spec), timings_of(baseline.spec), strict=True))[1:]:
        if not _suspects(without_change, with_change):
            return
        pair = [extra_runs.of(spec, is_measured=True) for spec in (changed, unchanged)]
        if not all(side.measures for side in pair):
            run.leave_open(GapKind.NOT_CHECKED, _NOT_MEASURED)
            return
        with_change.append(pair[0].measures)
        without_change.append(without_unsafe_service(pair[1].measures, pair[1].rules, pair[0].rules))
    for measure, (worst, best) in _suspects(without_change, with_change).items():
        words = much_worse_words(
            measure, worst, best, f"in each of {len(with_change)} timings (these are its best and Kafka's worst)"
        )
        run.header.much_worse = {HARMS[measure].rule: words, **run.header.much_worse}


def _suspects(usual: list[_Figures], own: list[_Figures]) -> dict[Measure, tuple[int, int]]:
    """Return the baseline's worst figure and the change's best, where those differ much."""
    known = (measure for measure in HARMS if all(measure in figures for figures in (*usual, *own)))
    extremes = {
        measure: (max(each[measure] for each in usual), min(each[measure] for each in own)) for measure in known
    }
    return {measure: both for measure, both in extremes.items() if is_much_worse(measure, *both)}
