"""Runs one case of a sweep in a worker process, and says what has become of it.

A case whose fault never hit is *not reached*, which is neither a pass nor a failure. Before that is said, its
`fallback` run is tried. A run that is UNKNOWN only because the machine was too slow is repeated once.

A program that dies of one error may mishandle the next of its class. So a case can take a run for each error.
"""

import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.application.rules import harm_rank
from fencepost.harness.runtime.pool import ending_cleanly, report
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.search.cases import StorePolicy
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.suspects import unconfirmed
from fencepost.harness.tools.applications.results.load import was_only_late
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.campaign import outcome_of
from fencepost.harness.tools.applications.running.exec_result import CaseResult, CaseState
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, run_directory
from fencepost.harness.tools.applications.sweep.cases import Area, SweepCase
from fencepost.harness.tools.applications.sweep.observed import Observed
from fencepost.harness.tools.applications.sweep.reach import why_not_reached
from fencepost.harness.tools.applications.sweep.requests import Request, requests_in
from fencepost.harness.tools.applications.sweep.steps import steps_in


class Cell(CaseResult):
    """A case of a sweep with its outcome, which is None until it has been run."""

    def __init__(self, case: SweepCase, outcome: SeedOutcome | None = None) -> None:
        super().__init__(case.name, outcome, is_only_noted=bool(case.if_unstated))
        self.case = case

    @property
    def observed(self) -> Observed:
        """What the service did in this case's runs."""
        return Observed.of(self.outcome)

    @property
    def what(self) -> str:
        """A description of the fault in the run that has decided this case."""
        return self.observed.fault or self.case.what

    @property
    def has_only_exited(self) -> bool:
        """Whether the case has passed only because the process exited, so that no error handling was tested."""
        return self.state is CaseState.PASSED and self.observed.exited

    @property
    def provoked(self) -> Iterator[tuple[SweepCase, Request]]:
        """The requests that the service sent after this case's faults, each with the case whose error led to it."""
        for case, requests in zip((self.case, *self.case.other_errors), self.observed.provoked, strict=False):
            yield from ((case, request) for request in requests)


def run_case(plan: ApplicationPlan, case: SweepCase, store_policy: StorePolicy) -> SeedOutcome:
    """Perform and check the runs of a case, and return the outcome of the worst. Raises InputError."""
    began_s = time.monotonic()
    cpu_s = time.process_time()
    outcomes = []
    for variant in (case, *case.other_errors):
        perform = _run_for_note if case.if_unstated else _run_with_one_error
        outcomes.append(outcome := perform(plan, variant, store_policy))
        cell = Cell(case, outcome)
        if not (
            cell.has_only_exited or (case.needs_each_error and cell.state in (CaseState.PASSED, CaseState.ACCEPTED))
        ):
            break
    if outcomes[1:] and cell.state is CaseState.NOT_REACHED and not case.needs_each_error:
        outcomes.pop()
    worst = min(outcomes, key=lambda outcome: list(CaseState).index(Cell(case, outcome).state))
    runs = list(map(Observed.of, outcomes))
    Observed.of(worst)._replace(
        exited=all(run.exited for run in runs),
        provoked=[requests for run in runs for requests in run.provoked],
        steps=list(dict.fromkeys(step for run in runs for step in run.steps)),
    ).add_to(worst)
    worst.wall_seconds = time.monotonic() - began_s
    worst.cpu_seconds = time.process_time() - cpu_s
    return worst


def _run_with_one_error(plan: ApplicationPlan, case: SweepCase, store_policy: StorePolicy) -> SeedOutcome:
    plan = replace(plan, on_unconfirmed=lambda failure: report(_outcome_of(case, case.run, failure)))
    with ending_cleanly():
        result = plan.run(run := case.run, NO_PROGRESS, case.area)
        if was_late := result.verdict == "unknown" and was_only_late(result.run.gaps):
            result = plan.run(run, NO_PROGRESS, case.area)
        if case.fallback not in (None, run) and _why_missed(case, result):
            result = plan.run(run := case.fallback or run, NO_PROGRESS, case.area)
        if missed := _why_missed(case, result):
            result = result.with_gap(missed)
        if store_policy.keeps_all or result.verdict != "valid":
            plan.store(result, f"sweep-{case.cell}")
    outcome = _outcome_of(case, run, result, was_late)
    outcome.gaps = [missed] if missed else sorted(outcome.gaps, key=lambda gap: gap.kind != GapKind.ACCEPTED)
    if not result.record.services.is_cut_off:
        return outcome
    if outcome.verdict == "invalid":
        return unconfirmed(outcome, "--time-limit ended the run")
    # The other gaps, such as a fault that has not come, only follow from that.
    return replace(outcome, gaps=[gap for gap in result.record.gaps if gap.kind is GapKind.UNFINISHED])


def _run_for_note(plan: ApplicationPlan, case: SweepCase, store_policy: StorePolicy) -> SeedOutcome:
    """Perform a case whose failure is only a note, and so is not worth a confirmation in real time."""
    with ending_cleanly(), run_directory() as directory:
        result = plan.perform(plan, case.run._replace(directory=Path(directory)), NO_PROGRESS)
        if store_policy.keeps_all or result.verdict != "valid":
            plan.store(result, f"sweep-{case.cell}")
    outcome = _outcome_of(case, case.run, result)
    if outcome.verdict == "valid":
        return outcome
    if result.record.services.is_cut_off:
        gaps = [gap for gap in result.record.gaps if gap.kind is GapKind.UNFINISHED]
    else:
        reason = (Cell(case, outcome).reason or "").rstrip(".")
        gaps = [Gap(GapKind.NOT_TRIGGERED, f"when {case.what}: {reason}. {case.if_unstated}")]
    return replace(outcome.undecided(gaps), violations=[], claims=[])


def _outcome_of(case: SweepCase, run: RunCase, result: ApplicationResult, was_late: bool = False) -> SeedOutcome:
    # The first violation gives the cause, and the story.
    result.report.violations.sort(key=lambda violation: (bool(violation.client_bug), harm_rank(violation.rule)))
    outcome, record = outcome_of(run, result, was_late), result.record
    Observed(
        fault=case.what,
        restarts=record.processes.restarts,
        exited=case.area is not Area.RESTART and any(supervisor.exits for supervisor in record.processes.supervisors),
        provoked=[[request for request in requests_in(result) if request.times and request.is_before_work]],
        steps=steps_in(result),
        keepers=record.observed.keepers(record.plan.effects) if record.observed and record.plan.effects else [],
    ).add_to(outcome)
    return outcome


def _why_missed(case: SweepCase, result: ApplicationResult) -> Gap | None:
    """Return why a case's fault never hit, or None. A violation or another reason for UNKNOWN takes precedence."""
    if result.verdict == "invalid" or any(gap.kind.reported != GapKind.FAULT_MISSED for gap in result.run.gaps):
        return None
    why = why_not_reached(case, result)
    if why is None and result.run.gaps and not result.has_survivor:
        # Those gaps advise a change of the fault, which the user has not written.
        why = "the fault found no running client, or did not take its full effect"
    return None if why is None else Gap(GapKind.NOT_TRIGGERED, why)
