"""A sweep of the simulated cluster as the subject of a campaign."""

import hashlib
import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.results.report.campaign.summary import run_name
from fencepost.harness.results.report.campaign.sweep_grid import CaseState, FailoverGrid, StepRow, SweepGrid
from fencepost.harness.runtime.pool import NotYet
from fencepost.harness.search.cases import Case, Round, SystemInfo
from fencepost.harness.search.failovers.catalogue import FAILOVERS, Failover, with_chosen_workload
from fencepost.harness.search.failovers.episodes import RoleFailover, allows_episodes
from fencepost.harness.search.failovers.plan import case_names, sweep_cases, swept_kinds
from fencepost.harness.search.failovers.tracing import TracedFailover, trace_episode, trace_failover, trace_schedule
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig, SystemUnderTest
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.search.sweep.performing import Beginning, CaseRun
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.text.plurals import count
from fencepost.nemesis.generators.selection import ALL


class FailoverSweep(SystemUnderTest):
    """The system under test of `fencepost campaign --sweep`. Its constructor traces the failovers.

    spec: the cluster and the seed. If it has faults or a procedure, their failovers are swept, else those of its mode.
    selection: the value of --faults.
    left_out: by name, why this cluster cannot have a failover of its mode.
    Raises InputError.
    """

    def __init__(self, spec: RunSpec, selection: str = ALL) -> None:
        self._spec, self._kinds = spec, swept_kinds(selection, spec.mode)
        self._has_named_kinds = selection != ALL
        self.left_out: dict[str, str] = {}
        if spec.faults is not None or spec.procedure is not None:
            self.failovers = trace_schedule(spec)
        else:
            self._spec = spec = with_chosen_workload(spec)
            plain = [failover for failover in FAILOVERS[spec.mode] if isinstance(failover, Failover)]
            self.left_out = {failover.name: why for failover in plain if (why := failover.obstacle(spec))}
            self.failovers = [trace_failover(failover, spec) for failover in plain if not failover.obstacle(spec)]
            for failover in FAILOVERS[spec.mode]:
                if isinstance(failover, RoleFailover) and allows_episodes(spec):
                    self.failovers.append(trace_episode(failover, spec, self.failovers))
        self.cases = sweep_cases(self.failovers, self._kinds, spec.seed)

    @cached_property
    def about(self) -> SystemInfo:
        seeds = SimulatedSeeds(replace(self._spec, draws_cluster=False)).about
        return seeds._replace(name=f"sweep-{self._spec.mode}", draw_from=None)

    def identity(self) -> object:
        # A spec does not store these, and they change the cases.
        choices = {"workload_kind": self._spec.workload_kind, "draws_cluster": self._spec.draws_cluster}
        return self._spec.to_data() | choices | {"swept": list(self._kinds)}

    def options(self) -> dict[str, Any]:
        return {"guided": False, "sweep": True}

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        def cases() -> Iterator[Case | NotYet]:
            for number, case in enumerate(self.runnable(campaign.config), campaign.next_number):
                while not campaign.knows_earlier_flaws(number):
                    yield NotYet()
                assert isinstance(case.perform, CaseRun)
                yield Case(case.name, replace(case.perform, earlier_flaws=campaign.earlier_flaws(number)))

        yield Round("sweep", cases(), len(self.cases), on_counted=_forget_claims)

    def runnable(self, config: CampaignConfig) -> Iterator[Case]:
        """Yield the cases for the workers. Each has only its own failover, and not the whole plan."""
        beginnings = {failover.name: _beginning(failover) for failover in self.failovers}
        for case in self.cases:
            own = replace(config, subject=SimulatedSeeds(case.failover.spec))
            yield Case(case.name, CaseRun(own, case.name, beginnings[case.failover.name], case.fault, case.heal_us))

    def untested(self, runs: int) -> str | None:
        if missing := [failover.name for failover in self.failovers if not failover.steps]:
            return f"the failover {missing[0]} did not happen in this cluster, so it was not swept"
        if bare := [failover.name for failover in self.failovers if not any(case_names(failover, self._kinds))]:
            return f"no selected fault applies to a step of the failover {bare[0]}"
        if runs < len(self.cases):
            return f"{len(self.cases) - runs:,} of the sweep's {count(len(self.cases), 'case')} did not run"
        return None

    def gaps(self, campaign: Campaign) -> list[Gap]:
        if gaps := super().gaps(campaign):
            return gaps
        # Single cases may be set aside, but not all those of a failover or of a kind of fault.
        faults = [(case, case.fault.kind) for case in self.cases if case.fault is not None]
        fired = [(case, kind) for case, kind in faults if _state(campaign, case.name) != CaseState.NOT_FIRED]
        names, kinds = {case.failover.name for case, _ in fired}, {kind for _, kind in fired}
        wanted = self._kinds if self._has_named_kinds else dict.fromkeys(kind for _, kind in faults)
        missed = [f"of the failover {failover.name}" for failover in self.failovers if failover.name not in names]
        missed += [f"with the fault {kind}" for kind in wanted if kind not in kinds]
        return [Gap(GapKind.FAULT_MISSED, f"no case {which} fired, so it was not swept") for which in missed]

    def grid(self, campaign: Campaign) -> SweepGrid:
        """Return the state of every case."""

        def rows(failover: TracedFailover) -> Sequence[StepRow]:
            names = case_names(failover, self._kinds)
            return [StepRow(step.time_us, step.words, own) for step, own in zip(failover.steps, names, strict=True)]

        runs = {name: run_name(outcome.run_directory) for name, outcome in campaign.named.items()}
        return SweepGrid(
            kinds=self._kinds,
            failovers=[FailoverGrid(kind.name, kind.title, rows(kind)) for kind in self.failovers],
            states={case.name: _state(campaign, case.name) for case in self.cases},
            runs={name: run for name, run in runs.items() if run is not None},
            left_out=self.left_out,
        )


def grid_of(campaign: Campaign) -> SweepGrid | None:
    """Return the state of every case if the campaign is a sweep of failovers."""
    subject = campaign.config.subject
    return subject.grid(campaign) if isinstance(subject, FailoverSweep) else None


def _state(campaign: Campaign, name: str) -> CaseState:
    if (outcome := campaign.named.get(name)) is None:
        return CaseState.NOT_RUN
    if outcome.is_accepted:
        return CaseState.INVALID
    if not campaign.config.sets_aside(outcome):
        return CaseState(outcome.verdict)
    is_missed = any(gap.kind == GapKind.NOT_TRIGGERED for gap in outcome.gaps)
    return CaseState.NOT_FIRED if is_missed else CaseState.SET_ASIDE


def _beginning(failover: TracedFailover) -> Beginning:
    code = [plugin.source for plugin in failover.spec.plugins], [id(rule) for rule in failover.spec.user_rules]
    key = hashlib.sha256(json.dumps([failover.spec.to_data(), repr(code)], sort_keys=True).encode()).hexdigest()
    return Beginning(key, failover.steps[0].time_us - 1 if failover.steps else 0, failover.spec)


def _forget_claims(outcome: SeedOutcome) -> None:
    """Free most of a counted outcome's memory. The campaign keeps all named ones, and its journal has the claims."""
    if outcome.verdict == "valid":
        outcome.claims = []
