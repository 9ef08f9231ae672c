"""Shrinking: from a run that breaks a rule to the smallest one found that still breaks it."""

import contextlib
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from fencepost.harness.report.writing import SHRUNK, report_failure, stored_run, write_report
from fencepost.harness.runs.replay import SAME, SINCE, model_of, stored_results, stored_spec
from fencepost.harness.runs.run import report, run, store_run
from fencepost.harness.search.campaign import Campaign
from fencepost.harness.search.shrinking.candidates import CandidateRunner
from fencepost.harness.search.shrinking.passes import shrink
from fencepost.harness.search.shrinking.shrinker import Shrinker, Shrunk, begin
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.errors import FencepostError, InputError, StoreError


def shrink_run(
    run_directory: Path, store: Path, rule: str | None, budget_seconds: float, progress: Callable[[Shrinker], None],
    jobs: int = 1,
) -> Shrunk:
    """Shrink a stored failing run and store the result beside it; Ctrl-C ends it with the smallest found so far.

    rule: which of the broken rules to keep broken; None: the one broken first. jobs: processes that try.
    Raises InputError when the directory holds no failing run, or one that broke other rules only.
    """
    results = stored_results(run_directory)
    rule, name = _rule(run_directory, results, rule), run_directory.resolve().name.removesuffix(SHRUNK)
    try:
        shrunk = shrink_spec(
            stored_spec(run_directory), rule, name, store, budget_seconds, progress, jobs, results.get("digest"))
    except FencepostError as error:
        model = model_of(results)
        if model == SAME:
            raise
        raise InputError(f"{run_directory}: {SINCE[model]}: {error}") from None
    if shrunk.result.run_directory is not None:
        with contextlib.suppress(FencepostError):  # the original's page shows the shrunk run, too, where it can
            write_report(stored_run(run_directory))
    return shrunk


def shrink_spec(
    spec: RunSpec, rule: str, name: str, store: Path, budget_seconds: float, progress: Callable[[Shrinker], None],
    jobs: int = 1, digest: str | None = None,
) -> Shrunk:
    """Shrink the complete spec of a run that broke the rule, as `shrink_run` does. name: the run's in the store.

    digest: its history's, where it is stored.
    """
    interrupted, unstored = False, None
    with CandidateRunner(jobs) as runner:
        shrinker = begin(spec, rule, budget_seconds, progress, runner)
        try:
            shrink(shrinker)
        except KeyboardInterrupt:
            interrupted = True
    whole = run(shrinker.spec)
    if not any(violation.rule == shrinker.rule for one in whole.results for violation in one.violations):
        # What follows took the violation back, so the run ends where it was broken.
        whole = run(shrinker.spec, until_rules=(shrinker.rule,))
    finished = not interrupted and shrinker.seconds_left > 0
    try:
        store_run(whole, store, name=name + SHRUNK, shrunk_from=digest)
        unstored = report_failure(whole, {**report(whole), "shrunk_from": digest})
    except StoreError as error:
        unstored = str(error)
    return Shrunk(shrinker.rule, whole, shrinker.before, shrinker.size, shrinker.runs,
                  time.monotonic() - shrinker.began, finished, interrupted, unstored)


def shrink_failures(
    campaign: Campaign, budget_seconds: float, progress: Callable[[Shrinker], None], jobs: int = 1
) -> dict[str, Shrunk]:
    """Shrink a campaign's first failure of each rule; of a hunt only the one that was hunted. By rule.

    budget_seconds: wall-clock time for each. Ctrl-C goes on to the next; a failure that nothing was tried with by then
    is left out, and so is one that cannot be shrunk: the campaign says so in `unstored`.
    """
    firsts = {rule: outcomes[0] for rule, outcomes in campaign.failures_by_rule().items()}
    hunted = campaign.found() if campaign.config.sought else []
    if hunted:
        firsts = {campaign.sought_rules(hunted[0])[0]: hunted[0]}
    shrunk = {}
    for rule, outcome in firsts.items():
        store = campaign.config.store
        try:
            if outcome.run_directory is not None:
                shrunk[rule] = shrink_run(Path(outcome.run_directory), store, rule, budget_seconds, progress, jobs)
            elif outcome.spec is not None:
                shrunk[rule] = shrink_spec(
                    outcome.spec, rule, outcome.spec.name, store, budget_seconds, progress, jobs)
        except KeyboardInterrupt:
            continue
        except FencepostError as error:
            campaign.unwritten.append(f"{rule} at seed {outcome.seed} was not shrunk: {error}")
    return shrunk


def _rule(run_directory: Path, results: dict[str, Any], rule: str | None) -> str:
    """The rule to shrink for."""
    broken = list(dict.fromkeys(violation["rule"] for violation in results.get("violations", [])))
    if not broken:
        raise InputError(f"{run_directory}: the run broke no rule; there is nothing to shrink")
    if rule is not None and rule not in broken:
        raise InputError(f"--rule {rule}: the run in {run_directory} broke {', '.join(broken)}")
    return rule or broken[0]
