"""A worker's part of a campaign on the model: run one seed and its branches, and store what is kept.

A branch is a copy of the seed's run at a handover, such as a change of leader, that goes on with further faults. A
tracer watches the seed's own run for that purpose. The outcome is the summary that the campaign gets back. With
`search_only`, only runs that do not pass get a report.
"""

import os
import time
from dataclasses import replace

from fencepost.harness.report.writing import report_failure
from fencepost.harness.runs.run import RunResult, begin_search_run, end_search_run, report, store_run
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.search.branching.explorer import Explored, Explorer
from fencepost.harness.search.branching.trace import Tracer
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.terminal.notes import checker_notes
from fencepost.histories.errors import StoreError


def simulate_seed(config: CampaignConfig, seed: int, common: frozenset[int]) -> SeedOutcome:
    """Return the outcome of a seed. If its own run passes, a branch that does not decides the verdict.

    common: the states that the campaign has often seen.
    """
    started_s, sought = _cpu_seconds(), config.sought if config.search_only else None
    with infrequent_gc():
        execution = begin_search_run(replace(config.spec, seed=seed))
        tracer = Tracer(execution) if config.branches else None
        result = end_search_run(execution, sought)
        outcome = _outcome_of(config, result)
        outcome.refusals = execution.refusals.copy()
        if tracer is not None and (result or config.sets_aside(outcome)):
            explorer = Explorer(
                result.spec, tracer.finish(), common, lambda spec: end_search_run(begin_search_run(spec), sought)
            )
            _add_branches(config, outcome, explorer.explore(config.branches))
    if not config.is_remote:
        store_runs(config, outcome)
    outcome.cpu_seconds = _cpu_seconds() - started_s
    return outcome


def _cpu_seconds() -> float:
    """Return the CPU time of this thread and of the forked processes that have ended."""
    times = os.times()
    return time.thread_time() + times.children_user + times.children_system


def _outcome_of(config: CampaignConfig, result: RunResult) -> SeedOutcome:
    outcome = SeedOutcome(result.spec.seed, result.verdict, gaps=list(result.gaps), claims=list(result.claims))
    outcome.notes = checker_notes(result.verdict, ((one.checker, one.notes) for one in result.results))
    if not config.search_only or result.verdict != "valid":
        data = report(result, config.not_modelled)
        outcome.digest, outcome.violations, outcome.excused = result.digest, data["violations"], data["excused"]
        outcome.coverage, outcome.away = result.coverage, result.away
        outcome.kernel_events, outcome.virtual_us = result.kernel_events, result.end_us
        outcome.result = result if config.stores(outcome) else None
    return outcome


def _add_branches(config: CampaignConfig, outcome: SeedOutcome, explored: Explored) -> None:
    """Branches that have passed add nothing to the seed's claims, and no branch changes its digest."""
    outcome.branches, outcome.states = explored.counts, tuple(sorted(explored.states))
    outcome.refusals.update(explored.refusals)
    if (failure := explored.failure) is not None:
        outcome.verdict, outcome.gaps, outcome.claims = failure.verdict, list(failure.gaps), list(failure.claims)
        outcome.violations, outcome.branch = report(failure, config.not_modelled)["violations"], failure
    elif explored.gap is not None:
        outcome.verdict, outcome.gaps = "unknown", [explored.gap]


def store_runs(config: CampaignConfig, outcome: SeedOutcome) -> None:
    """Move the outcome's runs into the store, with their reports. Note where the last one is, or why it is not."""
    for result, suffix in ((outcome.result, ""), (outcome.branch, "-branch")):
        if result is None:
            continue
        try:
            outcome.run_directory = None
            outcome.run_directory = str(store_run(result, config.store, config.not_modelled, result.spec.name + suffix))
            if not config.search_only:
                outcome.unstored = report_failure(result, report(result, config.not_modelled))
        except StoreError as error:
            outcome.unstored = str(error)
        if outcome.unstored is not None and outcome.violations:
            outcome.spec = result.spec
    outcome.result = outcome.branch = None
