"""Runs the services of a deployment through the steps of a script.

A script fixes the order of input, faults and new instances, so that a fault meets a known state, such as a backlog. A
feed writes the input, and here only as far as the steps allow. An amount of input is measured as the time that the feed
needs for it at its own rate. A move is a partition's change of owner, and the spare is an instance that joins late.

`ScriptedServices` extends the class that starts the user's programs (the services) and waits for them. From that it has
`_wait`, which polls their progress as a `Status`, and `_progress.healed_us`, the time at which the faults so far end.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import accumulate, pairwise
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.application.blockade import Blockade
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.feeder import Feeder, least_us
from fencepost.harness.tools.applications.cluster.request_sender import RequestSender
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.tools.applications.cluster.services import RunningServices
from fencepost.harness.tools.applications.cluster.tracer import Tracer
from fencepost.harness.tools.applications.cluster.unusual_input import UnusualWriter
from fencepost.harness.tools.applications.cluster.waiting import WaitingState
from fencepost.harness.tools.applications.cluster.watch import Status
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.run_records import ScriptRecord, ServicesRecord
from fencepost.harness.tools.applications.deployment.script import Action, Script, ScriptStep
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.tools.applications.results.moves import Moves
from fencepost.histories.event import OK
from fencepost.histories.vocabulary import (
    OWN_CLIENT_ID,
    AppAssignment,
    AppCommit,
    AppFetch,
    AppJoin,
    AppProduce,
    AppWait,
    DependencyStep,
    Injected,
)
from fencepost.nemesis.core.faults import Fault

#: How many times faster than its rate a feed writes.
_SPEEDS = {Action.FEED: 1.0, Action.RUSH: 5.0, Action.BURST: math.inf}
#: The longest wait for something that may never come. It is longer than the usual session and transaction timeouts.
_PATIENCE_US = 70_000_000
#: The longest wait for the groups to move on after the faults. Some commit again only after the next record.
_RECOVERY_US = 5_000_000
#: Input that is allowed this long before a periodic commit is fetched by then.
_LEAD_US = 300_000
#: A service that retries without a pause leaves no wait to skip, so a long refusal ends after this many calls.
_MOST_REFUSALS = 10_000
#: The shortest time between two dumps.
_LOOK_US = 3_000_000
#: A script's amounts are for this rate. A slower feed gets up to so many times more, to reach each partition.
_USUAL_PER_SECOND, _MOST_STRETCH = 10, 5
#: The requests which show that an instance has finished its start.
_AT_WORK = (AppAssignment, AppFetch, AppWait, AppProduce)


def stretch_of(feeds: Sequence[Feed]) -> float:
    """Return the factor by which a slow feed's input is lengthened, so that it still reaches each partition."""
    return min(_MOST_STRETCH, max(1, _USUAL_PER_SECOND / min(feed.per_second for feed in feeds)))


def fixed_amount_us(plan: LiveClusterPlan, feeds: Sequence[Feed]) -> int | None:
    """Return for how long the feeds must write, or None if the run's script may choose.

    Runs whose outputs are compared with each other need the same input.
    """
    if plan.effects is not None and plan.effects.input_us is not None:
        return plan.effects.input_us
    is_fixed = plan.needs_same_input or not all(feed.repeats for feed in feeds)
    return plan.deployment.duration_us or (least_us(feeds) if is_fixed else None)


def fitted(steps: Sequence[ScriptStep], plan: LiveClusterPlan, feeds: Sequence[Feed]) -> list[ScriptStep]:
    """Return a script's steps with their input scaled, so that it adds up to the total input of the run."""
    if steps and steps[-1].action is Action.PROLONG:
        return [*fitted(steps[:-1], plan, feeds), steps[-1]]
    own_us = sum(step.amount_us for step in steps)
    if not own_us:
        return list(steps)
    total_us = fixed_amount_us(plan, feeds) or round(own_us * stretch_of(feeds))
    marks_us = [done_us * total_us // own_us for done_us in accumulate((step.amount_us for step in steps), initial=0)]
    return [step._replace(amount_us=end - start) for step, (start, end) in zip(steps, pairwise(marks_us), strict=True)]


class _InputGoal(NamedTuple):
    """The amount of input that may be written in all, when that is to be reached, and the speed until then."""

    amount_us: int
    due_s: float
    speed: float


class _PacedFeeder(Feeder):
    """Writes test input only up to the amount that the script's steps have allowed so far."""

    def __init__(
        self,
        server: ClusterServer,
        deployment: Deployment,
        feeds: Sequence[Feed],
        total_us: int,
        sender: RequestSender | None,
    ) -> None:
        super().__init__(server, feeds, total_us, sender=sender)
        self._writer = self.writer = UnusualWriter(server, self._is_over, deployment)
        #: It is replaced as a whole, because the writing thread reads it.
        self._goal = _InputGoal(0, 0.0, math.inf)

    def allow(self, amount_us: int, speed: float) -> None:
        due_s = self._server.monotonic_s() + amount_us / speed / 1_000_000
        self._goal = _InputGoal(self._goal.amount_us + amount_us, due_s, speed)
        self._wake()

    @property
    def _is_at_goal(self) -> bool:
        return self._written_us >= self._goal.amount_us

    @property
    def is_waiting(self) -> bool:
        return self._is_at_goal or self.is_done

    def _elapsed_us(self) -> int:
        """Return the time up to which input is due.

        This clock stands still at the amount that the script has allowed.
        """
        goal_us, due_s, speed = self._goal
        left_s = due_s - self._server.monotonic_s()
        return max(self._written_us, goal_us - round(left_s * speed * 1_000_000)) if left_s > 0 else goal_us


class ScriptedServices(RunningServices):
    """Runs the services through a fixed order of input and faults, and then waits until they have caught up."""

    def __init__(self, context: RunContext, watch: ProgressListener, tracer: Tracer | None, script: Script) -> None:
        super().__init__(context, watch, tracer)
        self._script = script._replace(steps=fitted(script.steps, self._plan, self._setup.feeds))
        #: The instance numbers of the service under test. The spare, if there is one, is the last.
        self._own = self._deployment.numbers_of(script.service)
        self._moves = Moves(self._own)
        #: By instance, the index of its last assignment, fetch or write.
        self._worked: dict[int, int] = {}
        #: How many events it has read, and how many moves there were before the last step that can cause one.
        self._events, self._earlier_moves = self._setup.first_event, 0
        self._has_fetched = self._has_joined = False
        self._committed_us = 0
        self._blockade: Blockade | None = None
        #: The index of the event from which there is a record that it can never write.
        self._may_halt_from = NEVER
        dead_letter = (script.service, script.dead_letters) if script.dead_letters else ()
        self._record = ScriptRecord(has_spare=script.has_spare, dead_letter=dead_letter, keepers=script.keepers)

    def start(self, supervise: Callable[[Command, Sequence[int]], Supervisor]) -> bool:
        self._supervise = supervise
        spare = self._own[-1] if self._script.has_spare else None
        return super().start(
            lambda command, numbers: supervise(command, [number for number in numbers if number != spare])
        )

    def wait_for_end(self) -> None:
        if self._take_steps():
            super().wait_for_end()
        elif self._feeder is not None:
            self._note_early_end()

    def _take_steps(self) -> bool:
        """Take all steps of the script. Return whether the run can go on."""
        steps = self._script.steps
        effects = self._plan.effects.effects if self._plan.effects else ()
        if steps[1:] and steps[-1].action in _SPEEDS and any(effect.keeps_last for effect in effects):
            return all(map(self._take, steps[:-1])) and self._check_last_inputs() and self._take(steps[-1])
        return all(map(self._take, steps))

    def _check_last_inputs(self) -> bool:
        """Wait until each table or file that keeps one value for each key has the latest input.

        This comes before the last input, which would overwrite a stale value and so hide it.
        """
        tracer, feeder = self._tracer, self._feeder
        assert tracer is not None
        assert isinstance(feeder, _PacedFeeder)
        tracer.note_unusual(feeder.writer.written)
        began_us = look_us = self._now_us

        def is_over(status: Status) -> bool:
            nonlocal began_us, look_us
            if not status.reasons.isdisjoint({WaitingState.BEHIND, WaitingState.UNDER_FAULT}):
                began_us = status.time_us
            if status.time_us < look_us:
                return False
            # A dump may be slow, so the next comes only when the wait has doubled.
            look_us = min(status.time_us + max(_LOOK_US, status.time_us - began_us), began_us + status.limit_us)
            return tracer.has_last_inputs(self.fed_so_far()) or status.time_us >= began_us + status.limit_us

        return self._until(is_over)

    def close(self) -> None:
        feeder = self._feeder
        super().close()
        if isinstance(feeder, _PacedFeeder):
            self._record = replace(self._record, unusual=feeder.writer.written)
        if self._tracer is not None:
            self._tracer.note_unusual(self._record.unusual)

    def record(self) -> ServicesRecord:
        return replace(super().record(), script=self._record)

    def _active(self) -> list[Supervisor]:
        """Return the supervisors of the running services; none once an instance has exited at an unwritable record.

        Such an exit is correct, and each restart would only repeat it. So it ends the run.
        """
        self._read_events()
        for _, supervisor in self._started:
            for instance, index in supervisor.errors:
                if index > self._may_halt_from:
                    self._record = replace(self._record, halted_by=instance)
                    return []
        return super()._active()

    def _new_feeder(self) -> Feeder:
        return _PacedFeeder(
            self._server,
            self._deployment,
            self._setup.feeds,
            sum(step.amount_us for step in self._script.steps),
            self._sender,
        )

    def _take(self, step: ScriptStep) -> bool:
        """Take one step of the script. Return whether the run can go on."""
        match step.action:
            case Action.FEED | Action.RUSH | Action.BURST | Action.PROLONG:
                return self._feed(step)
            case Action.OUTLIVE_TOKEN:
                end_us = self._now_us + step.period_us
                return (not step.amount_us or self._feed(step)) and self._until(lambda _: self._now_us >= end_us)
            case Action.AWAIT_WORK:
                return self._until(lambda _: self._has_fetched, _PATIENCE_US)
            case Action.DRAIN:
                return self._drain()
            case Action.AWAIT_TIMER:
                # Sleep until just before the next periodic commit.
                self._server.sleep((self._committed_us - _LEAD_US - self._now_us) % step.period_us / 1_000_000)
            case Action.SETTLE:
                return self._settle()
            case Action.AWAIT_MOVE:
                return self._until(lambda _: len(self._moves.found) > self._earlier_moves, _PATIENCE_US)
            case Action.JOIN:
                self._disturb(step)
                service = self._deployment.instances[self._own[-1]]
                self._started.append((service, self._supervise(service.command, self._own[-1:])))
                return self._until(lambda _: self._has_joined, _PATIENCE_US)
            case Action.LEAVE:
                if not self._await_restarts(step):
                    return False
                _, spare_supervisor = self._started[-1]
                spare_supervisor.retire()
                self._progress.retire(self._own[-1])
                self._disturb(step)
            case Action.INJECT | Action.BLOCK:
                if not self._await_restarts(step):
                    return False
                self._blockade = self._new_blockade() if step.action is Action.BLOCK else None
                self._disturb(step)
            case Action.HEAL:
                self._server.end_faults()
        return True

    def _feed(self, step: ScriptStep) -> bool:
        feeder = self._feeder
        mutation = self._script.unusual
        assert isinstance(feeder, _PacedFeeder)
        has_worked = self._record.disturbed_us is not None
        is_open_burst = step.action is Action.BURST and feeder.writer.written is None
        if mutation is not None and is_open_burst and (has_worked or not mutation.waits_for_work):
            feeder.writer.due = mutation, self._script.topic
            if mutation.fills_limit:
                self._may_halt_from = self._events
        feeder.allow(step.amount_us, _SPEEDS.get(step.action) or step.amount_us / step.period_us)
        is_written = self._until(lambda _: feeder.is_waiting)
        if feeder.writer.written is not None:
            self._progress.note_droppable(len(feeder.writer.written.droppable))
        return is_written and feeder.failure is None

    def _drain(self) -> bool:
        """Wait until the feeds' HTTP requests have ended, and a fresh status shows all input as committed."""
        if not self._until(lambda _: self._sender is None or self._sender.is_idle):
            return False
        began_us = self._now_us
        unfinished = {WaitingState.BEHIND, WaitingState.NO_LEADER}
        return self._until(lambda status: status.reasons.isdisjoint(unfinished) and status.time_us > began_us)

    def _await_restarts(self, step: ScriptStep) -> bool:
        """Wait until each instance that has exited is at work again, if a fault of the step would not wait for it."""

        def is_restarting() -> bool:
            exits = (end for _, supervisor in self._started for end in supervisor.exits)
            return any(instance in self._own and self._worked.get(instance, -1) < index for instance, index in exits)

        self._read_events()
        is_immediate = any(isinstance(fault, Fault) and fault.at_point is None for fault in step.faults)
        return not (is_immediate and is_restarting()) or self._until(lambda _: not is_restarting(), _PATIENCE_US)

    def _disturb(self, step: ScriptStep) -> None:
        """Inject the step's faults. The first time, note the request counts, to set later requests apart."""
        self._read_events()
        self._earlier_moves = len(self._moves.found)
        if self._record.disturbed_us is None:
            with self._server.locked() as execution:
                self._record = replace(
                    self._record, disturbed_us=self._now_us, early_requests=dict(execution.census.tallies)
                )
        if step.faults:
            self._faults.inject(step.faults)

    def _settle(self) -> bool:
        """Wait until the faults have ended, the service's HTTP ports are open, and its groups advance again.

        A fault that has not come is cancelled, because no input would be left to show the recovery from it.
        """
        began_us = self._now_us

        def is_over(status: Status) -> bool:
            return (
                status.time_us > max(began_us, self._progress.healed_us)
                and WaitingState.FAULT_DUE not in status.reasons
            )

        if not self._until(is_over, _PATIENCE_US):
            return False
        if WaitingState.FAULT_DUE in self._progress.status().reasons:
            self._server.end_faults()
        if (sender := self._sender) is not None:
            sender.forget_listeners()
            if not self._until(lambda _: sender.closed_address() is None, _PATIENCE_US):
                return False
        return self._until(lambda status: status.is_back, _RECOVERY_US)

    def _until(self, is_done: Callable[[Status], bool], patience_us: int | None = None) -> bool:
        """Wait for a condition, and return whether the run can go on.

        patience_us: give up on the condition this long after the faults have ended. It is capped at half of the
            recovery timeout, because a longer time without new input would look like a stall of the application.
        """
        began_us = self._now_us

        def is_over(status: Status) -> bool:
            self._read_events()
            self._lift_blockade()
            waited_us = status.time_us - max(began_us, self._progress.healed_us)
            return is_done(status) or (patience_us is not None and waited_us > min(patience_us, status.limit_us // 2))

        limit_us = self._deployment.timeout_us + sum(max(step.amount_us, step.period_us) for step in self._script.steps)
        return self._wait(is_over, limit_us, self._late("caught up"))

    def _new_blockade(self) -> Blockade:
        blockade = Blockade(self._own)
        for event in self._server.execution.recorder.events[: self._events]:
            if not isinstance(event, DependencyStep):  # it needs the offsets so far, but no earlier refusal
                blockade.feed(event)
        return blockade

    def _lift_blockade(self) -> None:
        exits = (end for _, supervisor in self._started for end in supervisor.exits)
        if (blockade := self._blockade) is None:
            return
        takes_requests = any(
            (endpoint.service or "") == self._script.service for endpoint in self._deployment.endpoints
        )
        has_answered = takes_requests and not self._has_fetched and self._sender is not None and self._sender.is_idle
        is_enough = blockade.is_long(self._now_us) and (has_answered or len(blockade.refused) > _MOST_REFUSALS)
        if is_enough or blockade.has_given_up(exits):
            self._blockade = None
            self._server.end_faults()

    def _read_events(self) -> None:
        events = self._server.execution.recorder.events[self._events :]
        self._events += len(events)
        for event in events:
            self._moves.feed(event)
            if self._blockade is not None:
                self._blockade.feed(event)
            if isinstance(event, Injected) and event.sticky:
                self._may_halt_from = event.index
            if isinstance(event, AppCommit) and event.instance in self._own:
                self._committed_us = event.time_us
            if isinstance(event, _AT_WORK) and event.type == OK and event.client_id != OWN_CLIENT_ID:
                self._worked[event.instance] = event.index
            self._has_fetched |= isinstance(event, AppFetch) and event.instance in self._own
            self._has_joined |= isinstance(event, AppJoin) and event.instance == self._own[-1]

    @property
    def _now_us(self) -> int:
        return self._server.execution.cluster.now_us
