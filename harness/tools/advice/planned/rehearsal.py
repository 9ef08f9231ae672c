"""Simulates a planned change: as it is, with a crash at each step, and with a return to today's files."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import NamedTuple

from fencepost.checkers.core.claims import Claim, ClaimId, ClaimKind, Claims
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.decision import verdict_of
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import UNKNOWN, VALID
from fencepost.checkers.kafka.procedures.base_checker import STEP_KEY
from fencepost.checkers.kafka.procedures.data import KEEPS_DATA, KEEPS_OFFSETS
from fencepost.checkers.kafka.procedures.outcome import NO_SPLIT, STEP_ENDS, WORKS
from fencepost.harness.judging.run import run
from fencepost.harness.results.violations.order import lowest_first
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.pool import MakePool
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.planned.change import PlannedChange
from fencepost.harness.tools.advice.planned.claims import FileCheck, conclusion_of
from fencepost.harness.tools.advice.planned.effects import Effects, effects_of, writes_check
from fencepost.histories.vocabulary import ClusterHealth, Injected
from fencepost.histories.vocabulary.procedures import StepBegan
from fencepost.model.procedures.steps import Action, Condition, ProcedureStep
from fencepost.nemesis.core.events import STEP
from fencepost.nemesis.core.faults import Fault, Trigger


class Harm(StrEnum):
    """What can go wrong at a step of a planned change, the gravest first."""

    SPLITS = "splits"
    LOSES_DATA = "loses data"
    STAYS_DOWN = "stays down"
    BREAKS_RULE = "breaks a rule"
    NO_RETURN = "cannot go back"


_HARMS = {
    NO_SPLIT.name: Harm.SPLITS,
    KEEPS_DATA.name: Harm.LOSES_DATA,
    KEEPS_OFFSETS.name: Harm.LOSES_DATA,
    WORKS.name: Harm.STAYS_DOWN,
    STEP_ENDS.name: Harm.STAYS_DOWN,
}


class StepFailure(NamedTuple):
    """A run that went wrong. crashed: the node that crashed in it, if any."""

    step: int
    harm: Harm
    message: str
    spec: RunSpec
    crashed: int | None


class RunOutcome(NamedTuple):
    """What a worker returns of one run. Only a run of the steps alone has `effects`."""

    claims: Sequence[Claim]
    failure: StepFailure | None = None
    effects: Effects = Effects()
    has_crashed: bool = False
    #: Groups of servers that could each elect a leader at some time.
    rivals: Sequence[Sequence[int]] = ()


@dataclass(slots=True)
class Rehearsal:
    """The results of simulating a planned change.

    Crashes and the rollback are tried only if the change itself works.
    writable_rows: those of --must-stay-writable.
    claims: those of the runs that count. A rollback that fails counts only with `must_roll_back`.
    """

    change: PlannedChange
    must_roll_back: bool
    writable_rows: Collection[str]
    failures: list[StepFailure] = field(default_factory=list)
    claims: Claims = field(default_factory=Claims)
    effects: Effects = field(default_factory=Effects)
    notes: list[str] = field(default_factory=list)
    #: step -> the number of crashes that were injected at it
    crashes: dict[int, int] = field(default_factory=dict)
    runs: int = 0

    @property
    def decisive(self) -> StepFailure | None:
        """The first failure that fails the gate."""
        return next(
            (failure for failure in self.failures if self.must_roll_back or failure.harm is not Harm.NO_RETURN), None
        )

    @property
    def writes(self) -> FileCheck:
        """Whether writes go on during the roll."""
        return writes_check(self.change.spec, self.change.topics, self.effects, self.writable_rows)

    @property
    def conclusion(self) -> Conclusion:
        """The verdict on the files and the runs."""
        gates = [self.writes] if self.writable_rows else []
        return conclusion_of([*self.change.checks, *gates], self.claims.in_order())

    def leave_open(self, reason: str) -> None:
        """Record why the runs do not show that the change works."""
        self.claims[ClaimId(ClaimKind.PROCEDURE)].leave_open(Gap(GapKind.NOT_CHECKED, reason))


def simulate(case: tuple[RunSpec, int | None]) -> RunOutcome:
    """Run a procedure. case: its spec, and the first step whose effects are wanted, if any."""
    spec, first_step = case
    result = run(spec, is_one_of_many=True)
    crashed = next((event.nodes[0] for event in result.events if isinstance(event, Injected) and not event.error), None)
    failures = [
        StepFailure(
            int(str(violation.key).removeprefix(STEP_KEY)), _HARMS[violation.rule], violation.message, spec, crashed
        )
        for checked in result.results
        for violation in checked.violations
        if violation.rule in _HARMS
    ]
    if not failures and (violations := violations_of(result.results)):
        violation = lowest_first(violations)[0]
        begun = [event.step for event in result.events[: max(violation.events)] if isinstance(event, StepBegan)]
        message = f"{violation.rule}: {violation.message}"
        failures.append(StepFailure(max(begun, default=1), Harm.BREAKS_RULE, message, spec, crashed))
    failure = min(failures, key=lambda failure: (list(Harm).index(failure.harm), failure.step), default=None)
    # A role may have no node to crash at a step. `rehearse` demands that other runs have crashed one.
    claims = [claim for claim in result.claims if {gap.kind for gap in claim.gaps} != {GapKind.NO_FAULT}]
    rivals = [side for event in result.events if isinstance(event, ClusterHealth) for side in event.rival_majorities]
    effects = effects_of(result, first_step) if first_step else Effects()
    return RunOutcome(claims, failure, effects, crashed is not None and result.verdict != UNKNOWN, rivals)


def _crashes(change: PlannedChange, whole: RunSpec) -> Iterator[tuple[int, RunSpec]]:
    """Yield a step and a run for each role that can crash at it. The node is back after three sessions."""
    config = config_of(whole)
    session_us = (
        config.kafka.broker_session_timeout_us if whole.mode == "kraft" else config.zookeeper_session_timeout_us
    )
    roles = ["active-controller", "standby-controller" if whole.mode == "kraft" else "zookeeper-leader"]
    for number, step in change.steps.items():
        others = [broker for broker in whole.shape.broker_ids() if broker not in tuple(step.nodes)]
        crashes = [(target, 0) for target in (*roles, *(f"node {broker}" for broker in others[:1]))]
        # The step's own node crashes as it stops, or just after its start.
        own_delay_us = session_us // 9 if step.action in (Action.START, Action.ADD) else 0
        crashes += [(f"node {node_id}", own_delay_us) for node_id in step.nodes[:1]]
        for target, delay_us in crashes:
            trigger = Trigger(f"{STEP}{number}", delay_us=delay_us)
            yield number, whole.with_schedule([Fault("kill", 3 * session_us, at_point=trigger, target=target, draws=0)])


def _returns(change: PlannedChange) -> Iterator[tuple[int, RunSpec]]:
    """Yield the last step of each `Move`, and a run that rolls back from there."""
    # Once a controller has ended a migration, the old file starts but writes to ZooKeeper no more.
    wait = [ProcedureStep(Action.WAIT, until=Condition.DUAL_WRITES)] if change.roll.has_dual_writes_today else []
    for done in (change.moves[: count + 1] for count in range(len(change.moves))):
        forward = [step for move in done for step in move.steps]
        back = [step for move in reversed(done) for step in move.undo]
        yield list(change.steps)[len(forward) - 1], change.spec_with([*forward, *back, *wait])


def rehearse(rehearsal: Rehearsal, jobs: int, make_pool: MakePool, watch: ProgressListener) -> None:
    """Simulate the change in `jobs` processes, and add the results."""
    change = rehearsal.change
    rehearsal.claims.add([Claim(ClaimKind.PROCEDURE)])  # Only a run can settle it.
    if change.open_return:
        (rehearsal.leave_open if rehearsal.must_roll_back else rehearsal.notes.append)(change.open_return)
    if not change.moves:
        if not change.doubts and not change.contradictions:
            rehearsal.leave_open("the planned files change no node's settings, so nothing was rehearsed")
        return

    def outcomes(
        doing: str, cases: Sequence[tuple[int, RunSpec]], measures: bool = False
    ) -> Iterator[tuple[int, RunOutcome]]:
        watch.begin(doing, "runs", len(cases))
        for index, result in enumerate(workers.run((spec, step if measures else None) for step, spec in cases)):
            rehearsal.runs += 1
            watch.at(index + 1)
            died = Claim(ClaimKind.COMPLETE_RUN, gaps=[Gap(GapKind.WORKER_DIED, "a worker process died")])
            yield cases[index][0], result or RunOutcome([died])

    with Workers(simulate, jobs, make_pool) as workers:
        ((first, plain),) = outcomes("rolling", [(min(change.steps), change.whole)], measures=True)
        moves = change.roll.with_last(change.moves, plain.effects.controllers.get(first, -1))
        if change.spares_controller and moves != change.moves:
            change = rehearsal.change = replace(change, moves=moves)
            ((_, plain),) = outcomes("rolling", [(first, change.whole)], measures=True)
        rehearsal.claims.add(plain.claims)
        rehearsal.effects = plain.effects
        if verdict_of(plain.claims) != VALID:
            rehearsal.failures += filter(None, [plain.failure])
            return
        for step, outcome in outcomes("crashing a node at each step", list(_crashes(change, change.whole))):
            rehearsal.claims.add(outcome.claims)
            if outcome.has_crashed:
                rehearsal.crashes[step] = rehearsal.crashes.get(step, 0) + 1
            if outcome.failure and all(failure.step != step for failure in rehearsal.failures):
                rehearsal.failures.append(outcome.failure._replace(step=step))
        for step, outcome in outcomes("going back from each step", list(_returns(change))):
            if rehearsal.must_roll_back or not outcome.failure:
                rehearsal.claims.add(outcome.claims)
            if outcome.failure:
                rehearsal.failures.append(outcome.failure._replace(step=step, harm=Harm.NO_RETURN))
    added = {node for step in change.steps.values() if step.action is Action.ADD for node in step.nodes}
    if not rehearsal.decisive and any(added.issuperset(side) for side in plain.rivals):
        rehearsal.leave_open("with another timing the new servers can elect a leader alone; add one at a time")
    elif plain.rivals and not rehearsal.decisive:
        rehearsal.notes.append("for a while there are two majorities, which a network partition can split")
    if not any(rehearsal.crashes.values()):
        rehearsal.leave_open("no node could be crashed at any step")
