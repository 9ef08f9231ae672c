"""Looks for a seed with which whole Kafka shows a simulated failure, or a patch's effect.

Each seed times threads and packets differently, so a race that one seed misses can show with the next.
"""

from dataclasses import replace
from itertools import product

from fencepost.checkers.core.plugin_claims import NO_DIFFERENCE
from fencepost.harness.engines.choice import engine_of
from fencepost.harness.engines.engine import EngineRun
from fencepost.harness.engines.kafka.following import agreement, is_same_harm
from fencepost.harness.judging.run import Triage, run_with_triage
from fencepost.harness.judging.variants import timings_of
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.text.plurals import count

#: Fewer seeds would miss failures that need one timing. Each further one costs a whole run if Kafka lacks the flaw.
SEEDS = 6


def with_best_seed(spec: RunSpec, watch: ProgressListener) -> tuple[RunSpec, EngineRun | None, list[str]]:
    """Try `SEEDS` seeds from the spec's on. Return the spec to report, its run, and a note if it is not the first.

    That is the first seed with the simulation's harm, or else the first with any harm, or else the seed whose history
    agrees longest with the simulation. Each seed is tried with both forms of the faults. Raises FencepostError if the
    servers do not start.
    """
    followed = spec.followed
    if followed is None or (not followed.pinned and spec.schedule):  # a stored run has had its search
        return spec, None, []
    forms = [spec, *([spec.with_schedule(followed.pinned)] if tuple(followed.pinned) != spec.schedule else [])]
    best, best_run, best_rank = spec, None, (False, False, -1)
    for seed, form in product(range(spec.seed, spec.seed + SEEDS), forms):
        run = engine_of(spec).begin(attempt := replace(form, seed=seed), watch=watch)
        run.advance()
        broken = [violation.rule for violation in violations_of(run.results)] if run.is_finished else []
        is_same = is_same_harm(followed, broken)
        if (rank := (is_same, bool(broken), agreement(followed, run.events, spec.shape)[0])) > best_rank:
            best, best_run, best_rank = attempt, run, rank
        if is_same:
            break
    tried = f"{count(seed - spec.seed + 1, 'seed')} tried from {spec.seed} on; this is seed {best.seed}"
    tried += "" if best.faults == spec.faults else ", with each fault at its time and node in the simulation"
    return best, best_run, [] if attempt == spec else [tried]


def with_differing_seed(first: RunResult, watch: ProgressListener) -> RunResult:
    """Return the result of the first timing in which a patch that has run makes a difference, or else `first`."""
    if list(first.gaps) != [NO_DIFFERENCE] or first.verdict != "unknown":  # another timing must not hide any other gap
        return first
    results = (run_with_triage(spec, Triage(), watch=watch) for spec in timings_of(first.spec)[1:])
    return next(
        (result for result in results if result.header.different_decisions or result.verdict == "invalid"), first
    )
