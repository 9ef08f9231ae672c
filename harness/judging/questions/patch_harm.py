"""A known flaw has harmed clients with a patch. Does it harm them without the patch too?

A patch can remove what kept a flaw harmless. So the same faults are repeated with several timings on both builds.
"""

from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.variants import timings_of, without_patch
from fencepost.harness.results.runs.extra_run import Answer
from fencepost.harness.results.runs.result import FlawsBySubject
from fencepost.harness.spec.run_spec import RunSpec


def unless_only_patch_harms(
    spec: RunSpec, extra_runs: ExtraRuns, flaws: FlawsBySubject, harms: set[str]
) -> FlawsBySubject:
    """Return the flaws behind each violation, without those whose harm the baseline has in no timing.

    The patch is then the cause if it does that harm again in another timing. Otherwise the cause is open.
    harms: the broken rules that are guarantees.
    """
    found = dict(flaws)
    for subject in (flaw for flaw in flaws if flaws[flaw] and flaw[0] in harms):
        rule = subject[0]
        usual = extra_runs.in_any_timing(without_patch(spec), rule)
        if usual is not Answer.BROKE:
            others = timings_of(spec)[1:]
            recurs = usual is Answer.HELD and any(extra_runs.answer(other, rule) is Answer.BROKE for other in others)
            found[subject] = () if recurs else None
    return found
