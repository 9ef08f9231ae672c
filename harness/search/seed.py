"""A worker's part of a campaign on either engine: run one seed, try its branches, and store the failures.

1. The seed's own run is simulated and checked.
2. If it has not failed, its branches run: each repeats the run with one more fault during one of its failovers.
3. The runs to keep, by default those that did not pass, are written to the store.

The campaign gets back a `SeedOutcome`: the verdict and statistics, what the run was to show (`claims`), and why it
could not (`gaps`). With `config.search_only`, the campaign only looks for a violation of the rules in `config.sought`.
A run then stops at that violation, and no time is spent on HTML reports or on the statistics of valid runs.
"""

import os
import time
from collections.abc import Container, Sequence
from dataclasses import replace

from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, is_by_chance
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.engines.choice import engine_of
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.judging.attribution import Attribution
from fencepost.harness.judging.run import Triage, judge
from fencepost.harness.results.analysis.baseline.comparison import FEWEST_SEEDS
from fencepost.harness.results.report.writing import report_failure
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import report_of, store_with_report
from fencepost.harness.results.terminal.notes import checker_notes
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.search.branching.cases import branch_cases
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.simulation.execution import Execution
from fencepost.histories.errors import StoreError

#: A branch can displace a fault of its seed, or end before the first write. The seed's own run has tested those.
_BY_CHANCE = (*OF_GENERATED_FAULTS, GapKind.IDLE_WORKLOAD, GapKind.FAULT_MISSED)


def simulate_seed(
    config: CampaignConfig,
    seed: int,
    branches: int = 0,
    earlier_flaws: Sequence[Attribution] | None = None,
    confirmed_rules: Container[str] = (),
) -> SeedOutcome:
    """Simulate and check one seed. If its own run passes but one of its branches fails, the seed fails.

    earlier_flaws: as released, the attributions that it may reuse.
    confirmed_rules: earlier seeds have broken these without a known flaw.
    """
    started_s, began_s = cpu_seconds(), time.monotonic()
    sought = config.sought if config.search_only else None
    with infrequent_gc():
        run = engine_of(config.spec).begin(replace(config.spec, seed=seed), sought, is_search=True)
        result = judge(
            run,
            position=seed - config.first,
            confirmed_rules=confirmed_rules,
            has_few_seeds=config.seeds < FEWEST_SEEDS and not config.search_only,
            triage=Triage(config.accepted, earlier=earlier_flaws),
            is_in_series=True,
        )
        outcome = outcome_of(config, result)
        outcome.refusals = run.refusals
        if config.spec.abilities.is_costly:
            outcome.wall_seconds = time.monotonic() - began_s  # the JVM does the work
        # A result is true if it is valid. A run is set aside if it tested nothing by chance.
        if branches and (result or (config.sets_aside(outcome) and not outcome.is_accepted)):
            assert isinstance(run, CheckedExecution)
            outcome = _with_branches(config, outcome, run.execution, branches)
    # A remote worker cannot reach the store. Its runs travel in the outcome, and the parent stores them.
    if not config.is_remote:
        store_runs(config, outcome)
    outcome.cpu_seconds = cpu_seconds() - started_s
    return outcome


def cpu_seconds() -> float:
    """Return the CPU time of this thread and of the forked processes that have ended."""
    times = os.times()
    return time.thread_time() + times.children_user + times.children_system


def outcome_of(config: CampaignConfig, result: RunResult) -> SeedOutcome:
    """Return what the campaign needs of a run. The outcome carries the run itself if that is to be stored."""
    outcome = SeedOutcome(result.spec.seed, result.verdict, gaps=list(result.gaps), claims=list(result.claims))
    outcome.figures, outcome.much_worse = result.figures, dict(result.header.much_worse)
    outcome.kafka_findings = CodeFindings.from_data(result.header.kafka_findings)
    outcome.kafka_probes = dict(result.header.kafka_probes)
    outcome = _unless_accepted(result, outcome)
    outcome.notes = checker_notes(result.verdict, ((checker.checker, checker.notes) for checker in result.results))
    if not config.search_only or result.verdict != "valid":
        report = report_of(result, config.not_modelled)
        outcome.digest = result.digest
        outcome.violations = report.violations
        outcome.excused = report.losses_by_design
        outcome.coverage = result.coverage
        outcome.away = result.away  # downtime
        outcome.kernel_events = result.kernel_events
        outcome.virtual_us = result.end_us
        if config.stores(outcome):
            outcome.result, outcome.private = result, report
    return outcome


def _unless_accepted(result: RunResult, outcome: SeedOutcome) -> SeedOutcome:
    """Return the outcome, set aside if accepted flaws explain the run's failure. The stored run stays INVALID."""
    return outcome.undecided(result.acceptance) if result.acceptance else outcome


def _with_branches(config: CampaignConfig, outcome: SeedOutcome, own: Execution, number: int) -> SeedOutcome:
    """Return the outcome of a seed and its branches. If one has failed, the verdict and the claims are its own."""
    for case, spec in branch_cases(own, number):
        run = CheckedExecution(spec, config.sought if config.search_only else None, is_search=True)
        result = judge(run, triage=Triage(config.accepted), is_in_series=True)
        outcome.refusals.update(run.execution.refusals)
        outcome.branches.handovers[case.failover.handover.value] += 1
        if len(own.spec.schedule) in injected_faults(result.events):
            outcome.branches.finished += 1
        if not result and not (result.verdict == "unknown" and is_by_chance(result.gaps, _BY_CHANCE)):
            outcome.branches.failed += 1
            return _with_failed_branch(config, outcome, result)
    return outcome


def _with_failed_branch(config: CampaignConfig, outcome: SeedOutcome, failure: RunResult) -> SeedOutcome:
    failed = replace(outcome, verdict=failure.verdict, gaps=list(failure.gaps), claims=list(failure.claims))
    failed.violations, failed.branch = report_of(failure, config.not_modelled).violations, failure
    return _unless_accepted(failure, failed)


def store_runs(config: CampaignConfig, outcome: SeedOutcome, own_suffix: str = "") -> None:
    """Move the outcome's runs into the store, with their reports. Note where the last one is, or why it is not.

    own_suffix: ends the name of its own run.
    """
    for result, built, suffix in ((outcome.result, outcome.private, own_suffix), (outcome.branch, None, "-branch")):
        if result is None:
            continue
        report = built or report_of(result, config.not_modelled)
        try:
            outcome.run_directory = None
            outcome.run_directory = str(store_with_report(result, report, config.store, result.spec.name + suffix))
            if not config.search_only:
                outcome.unstored = report_failure(result, report)
        except StoreError as error:
            outcome.unstored = str(error)
        if outcome.unstored is not None and outcome.violations:
            # The failure could not be stored. Keep its input, so that it can still be shrunk.
            outcome.spec = result.spec
    outcome.result = outcome.branch = outcome.private = None
