"""Looks for a seed with which whole Kafka shows a simulated failure. Each times threads and packets anew."""

from collections.abc import Callable
from itertools import product
from operator import itemgetter
from pathlib import Path

from fencepost.checkers.core.verdict import INVALID
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.real.run.lifecycle import RealTarget, RunRequest, real_run
from fencepost.histories.text.plurals import count

SEEDS = 6


def with_best_seed(make_target: Callable[[], RealTarget], setup: VirtualSetup, request: RunRequest) -> RunRequest:
    """Try `SEEDS` seeds from the request's on, and store none. Return the request for the one to report.

    That is the first with the simulation's harm, or else the first with any, or else the one that agrees longest.
    Each seed is tried with both forms of the faults.
    """
    followed, faults = setup.followed, request.faults
    assert followed is not None
    seeds, pinned = range(request.seed, request.seed + SEEDS), list(followed.pinned)
    ranked: list[tuple[tuple[bool, bool, int], RunRequest]] = []
    for seed, form in product(seeds, [faults] if pinned == faults else [faults, pinned]):
        attempt = request._replace(seed=seed, faults=form)
        unstored = real_run(make_target(), attempt._replace(repeats_passes=False), Path(), stored_name=lambda _: None)
        with unstored as (result, real):
            if real.was_interrupted:
                raise KeyboardInterrupt
            broken = result.broken_rules if result.verdict == INVALID else []
            is_same = followed.is_same_harm(broken)
            ranked.append(((is_same, bool(broken), followed.agreement(result.events, setup.shape)[0]), attempt))
        if is_same:
            break
    best = max(ranked, key=itemgetter(0))[1]
    tried = (
        f"{count(ranked[-1][1].seed - request.seed + 1, 'seed')} tried from {request.seed} on; this is seed {best.seed}"
    )
    tried += "" if best.faults == faults else ", with each fault at its time and node in the simulation"
    return best._replace(notes=(*request.notes, *([tried] if len(ranked) > 1 else [])))
