"""Runs one case of a sweep in a worker.

A case is an ordinary run. If its failover comes late, as in a migration or a schedule, a worker simulates and checks
the run up to the first step once, and forks it for each case. A copy that does not pass is run again from the start.
That run gives the verdict, and is stored.
"""

import gc
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import lru_cache

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID, UNKNOWN
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.attribution import Attribution
from fencepost.harness.judging.run import Triage, judge
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.runtime import forking
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.pool import set_deadline
from fencepost.harness.search.cases import StorePolicy
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.search.seed import cpu_seconds, outcome_of, store_runs
from fencepost.harness.search.simulated_seeds import deadline_s
from fencepost.harness.simulation.crash import drive
from fencepost.harness.spec.early_heal import healed_at
from fencepost.harness.spec.plugins.plugin import change_names
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.nemesis.core.events import SYNCED
from fencepost.nemesis.core.faults import Fault, Trigger

#: A worker keeps the beginnings of so many failovers in memory.
_MOST_BEGINNINGS = 32
_NOT_FIRED = Gap(GapKind.NOT_TRIGGERED, "the fault of this case was not injected")
_DISPLACED = Gap(GapKind.NOT_TRIGGERED, "the fault of this case kept a fault of the schedule from being injected")


@dataclass(frozen=True, slots=True)
class Beginning:
    """The part that a failover's cases share: a spec until a time. `key` stands for the spec in comparisons."""

    key: str
    until_us: int
    spec: RunSpec = field(compare=False)


@dataclass(frozen=True, slots=True)
class CaseRun:
    """Performs a case when a worker calls it.

    fault: None for the failover alone.
    heal_us: an earlier heal than that of the spec. Such a run is too short to gain from a fork.
    """

    config: CampaignConfig
    name: str
    beginning: Beginning
    fault: Fault | None
    heal_us: int | None = None
    earlier_flaws: Sequence[Attribution] | None = None

    def __call__(self, policy: StorePolicy) -> SeedOutcome:
        set_deadline(deadline_s(self.config))
        started_s = cpu_seconds()
        with infrequent_gc():
            outcome = self._outcome(policy)
        if policy.is_remote:
            outcome.result = None  # The parent runs the case again, and stores it.
        store_runs(self.config, outcome, f"-{self.name.replace('/', '-')}")
        outcome.cpu_seconds = cpu_seconds() - started_s
        return outcome

    def _outcome(self, policy: StorePolicy) -> SeedOutcome:
        copied = None
        # A plugin's change is compared with a baseline, which needs whole runs. A JVM cannot be forked.
        can_fork = forking.CAN_FORK and self.beginning.spec.kafka_code is None
        needs_whole_run = policy.keeps_all or change_names(self.beginning.spec.plugins) or not can_fork
        if self.fault is not None and self.heal_us is None and not needs_whole_run:
            try:
                copied = forking.run_in_fork(self._in_copy, _begun(self.beginning))
            except forking.ForkError as error:
                return SeedOutcome(0, UNKNOWN, gaps=[Gap(GapKind.WORKER_DIED, str(error))])
            assert isinstance(copied, SeedOutcome)
            if not policy.stores(copied):
                return copied
        spec = self.beginning.spec if self.heal_us is None else healed_at(self.beginning.spec, self.heal_us)
        spec = spec if self.fault is None else spec.with_schedule([*spec.schedule, self.fault])
        run = CheckedExecution(spec, self.config.sought if self.config.search_only else None, is_search=True)
        position = 0 if self.fault is None else 1  # The case without a fault comes first.
        result = judge(
            run, position, triage=Triage(self.config.accepted, earlier=self.earlier_flaws), is_in_series=True
        )
        outcome = self._concluded(run, result)
        if copied is not None and not policy.stores(outcome):
            why = "a copy of the run did not pass, and its replay took another course"
            return outcome.undecided([Gap(GapKind.NOT_CHECKED, why)])
        return outcome

    def _in_copy(self, run: CheckedExecution) -> SeedOutcome:
        gc.disable()  # A collection would copy every page that the process shares with its parent.
        assert self.fault is not None
        run.execution.injector.replace_last(self.fault)
        result = run.concluded()
        outcome = SeedOutcome(0, INVALID) if result.verdict == INVALID else self._concluded(run, result)
        outcome.result = None
        return outcome

    def _concluded(self, run: CheckedExecution, result: RunResult) -> SeedOutcome:
        """Return the outcome of a run. It is set aside if the case's fault was skipped, or has displaced another."""
        outcome = outcome_of(self.config, result)
        outcome.refusals = run.execution.refusals.copy()
        if self.fault is not None and result.verdict != INVALID:
            is_fired = len(self.beginning.spec.schedule) in injected_faults(result.events)
            # The case without a fault shows whether the schedule's own faults can be injected at all.
            gaps = [_DISPLACED if gap.kind.reported == GapKind.FAULT_MISSED else gap for gap in outcome.gaps]
            if gaps or not is_fired:
                outcome = outcome.undecided(list(dict.fromkeys(gaps if is_fired else [_NOT_FIRED, *gaps])))
            outcome.result = outcome.result if self.config.stores(outcome) else None
        return outcome


@lru_cache(_MOST_BEGINNINGS)
def _begun(beginning: Beginning) -> CheckedExecution:
    """Return the run at the end of its beginning. Its last fault never begins, and keeps a place for that of a case."""
    spec = beginning.spec
    never = Trigger(f"{SYNCED}state", from_us=spec.duration_us + 1)
    place = Fault("pause", 1, at_point=never, target={"role": "here"}, draws=0)
    run = CheckedExecution(spec.with_schedule([*spec.schedule, place]), stops_at=(), is_search=True)
    drive(run.execution, beginning.until_us)
    return run
