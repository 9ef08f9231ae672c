"""Leads one test run of a client library, in real or in virtual time. It has no clock, socket or pipe of its own.

The caller passes the drivers' lines to `hear`, and calls `look` until the run is over. A *period* is a time in which
the cluster serves clients, so that every role must make progress ("go on"). Its *outage* is the fault that keeps a
broker down meanwhile, if there is one.

The faults of the seed come first. Then every role must go on twice: once without any fault, and once while a broker
stays down. If the seed has left a broker down, that part is first. Otherwise the conductor stops one.
If none of the seed's faults has happened, that broker then returns, so that there is a fault to recover from.
A case of the sweep has only its own faults.
"""

from collections.abc import Sequence
from dataclasses import asdict, replace
from enum import Enum, auto

from fencepost.checkers.kafka.application.recovery_timeout import end_of, limit_us
from fencepost.checkers.kafka.client_library.facts import ClientFacts
from fencepost.checkers.kafka.client_library.progress import Period, RemainingWork, is_outage, periods
from fencepost.checkers.kafka.client_library.reports import Reports
from fencepost.checkers.kafka.client_library.rules import DriverRole
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.harness.tools.applications.client.protocol import Report, Translator
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.histories.event import FAULT
from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.histories.header import Header
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.vocabulary import DriverExit, DriverNonsense, Injected
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault

#: The drivers work for so long without a fault, in all. Generated faults wait for their steps in this time.
#: The shorter time is enough once all faults have begun.
WORK_US, _LEAST_WORK_US = 10_000_000, 4_000_000
#: Generated faults end after this time, because those that wait for steps delay each other.
_MOST_FAULTS_US = 60_000_000
#: What one instance may print in a run.
MOST_LINES = 200_000


class _Phase(Enum):
    """How far a run is with its test of a broker that stays down."""

    #: The seed's faults are injected, and every role must go on after them.
    FAULTS = auto()
    #: One of those faults has kept a broker down, and every role went on. So no other broker is stopped.
    SURVIVED_FAULT = auto()
    #: The conductor has stopped a broker.
    BROKER_STOPPED = auto()
    #: Every role went on without that broker.
    SURVIVED_STOP = auto()


class Conductor:
    """Leads one run of a client library through its phases, and says when it is over.

    Call its methods only while you hold the cluster's lock.

    words: what the run waits for.
    gap: why it has ended without showing everything, if the history cannot say.
    """

    def __init__(
        self, execution: WireExecution, context: RunContext, facts: ClientFacts, translator: Translator, seed: int
    ) -> None:
        self._execution, self._translator = execution, translator
        #: The roles whose stall has ended the run.
        self.stalled: list[DriverRole] = []
        #: The times at which the conductor ended all faults.
        self._healed_us: list[int] = []
        #: (time, whether all partitions can take writes), for each change of that.
        self._serving: list[tuple[int, bool]] = []
        # What the partitions allow now, before any fault.
        can_fail_over = all(
            len(partition.assigned) > partition.min_isr for partition in execution.view.replicas().values()
        )
        self._facts = replace(facts, serving=self._serving, can_fail_over=can_fail_over)
        header = execution.header.updated(
            Header(application=context.header(self._healed_us).to_data(), client=asdict(self._facts))
        )
        #: The checker's own reader of the history. It has what each instance printed, and in `wire` what the cluster
        #: saw, with the faults. `limit_us` of that is the time within which a client must make progress.
        self._reports = Reports(header, SharedState(header, Policy(header)))
        draw = Stream(seed, "the broker that stays down")
        self._victim = draw.choice(list(execution.cluster.brokers))
        self._how = draw.choice(("kill", "shutdown"))
        #: The schedule indexes of the faults that have begun.
        self._begun: set[int | None] = set()
        self._lines = [0] * len(facts.roles)
        self._events, self._began_us = 0, execution.cluster.now_us
        self._phase = _Phase.FAULTS
        #: The instances that have printed a wrong line.
        self._ignored: set[int] = set()
        self.words, self.gap = "waiting for the driver to start", ""

    # --- the driver ---------------------------------------------------------------------------------------------------

    def hear(self, instance: int, lines: Sequence[bytes]) -> None:
        """Record whole lines of an instance's standard output. After a wrong one, the others are dropped."""
        reports: list[Report] = []
        for line in lines:
            if instance in self._ignored:
                break
            self._lines[instance] += 1
            report = self._translator.report(line)
            if self._lines[instance] > MOST_LINES:
                report = Report(DriverNonsense.F, {"message": f"it printed more than {MOST_LINES:,} lines"})
            if report is not None:
                reports.append(report)
                if report.f == DriverNonsense.F:
                    self._ignored.add(instance)
        if reports:
            self._execution.take(Kind.REPORTS, instance, reports)

    def note_exit(self, instance: int, code: int) -> None:
        """Record the end of a process that no fault has stopped."""
        self._execution.take(Kind.REPORTS, instance, [Report(DriverExit.F, {"code": code})])

    # --- the phases of the run ----------------------------------------------------------------------------------------

    def look(self) -> bool:
        """Check the drivers' progress, and inject or end faults if that is due. Return whether the run is over."""
        execution, reports, now_us = self._execution, self._reports, self._execution.cluster.now_us
        for event in execution.recorder.events[self._events :]:
            if event.f in reports.CONSUMES or event.type == FAULT:
                reports.take(event)
            if isinstance(event, Injected):
                self._begun.add(event.fault)
        self._events = len(execution.recorder.events)
        is_serving = self._has_replicas(spare=0)
        if not self._serving or self._serving[-1][1] != is_serving:
            self._serving.append((now_us, is_serving))
        execution.header.client = asdict(replace(self._facts, checked_us=now_us))
        # After a wrong line, a crash or a programming error, more waiting would show nothing.
        if any(instance.nonsense or instance.crash or instance.internal_error for instance in reports.instances):
            return True
        # `alive_us` has the times of an instance's signs of life, so one without any has not started yet.
        if not all(instance.alive_us for instance in reports.instances):
            is_late = now_us - max(self._began_us, self._faults_end_us()) > limit_us(reports.wire)
            return is_late and self._give_up("an instance of the driver had not printed startup_complete")
        stable_periods = periods(reports, self._serving, now_us)
        if not stable_periods or stable_periods[-1].end_us < now_us:
            return self._wait_for_cluster(now_us)
        return self._look_at(stable_periods[-1], self._has_worked(stable_periods))

    def _has_worked(self, stable_periods: Sequence[Period]) -> bool:
        """Return whether the drivers have worked long enough for the faults that are still to come."""
        started_us = max(instance.alive_us[0] for instance in self._reports.instances)
        worked_us = sum(max(0, period.end_us - max(period.start_us, started_us)) for period in stable_periods)
        faults = range(len(self._execution.spec.schedule))
        is_waiting = not self._facts.has_faults or not (self._healed_us or self._begun.issuperset(faults))
        return (
            worked_us >= (WORK_US if is_waiting else _LEAST_WORK_US)
            and stable_periods[-1].end_us > self._faults_end_us()
        )

    def _look_at(self, period: Period, has_worked: bool) -> bool:
        """Go on to the next phase if every client has made progress in this period. Return whether the run is over."""
        reports = self._reports
        remaining = [RemainingWork(reports, role, period) for role in DriverRole if reports.of_role(role)]
        behind = [work for work in remaining if not work.is_done]
        when = "after the faults" if period.outage is None else f"while broker {period.outage.node} is down"
        self.words = f"waiting for the {behind[0].role} to go on {when}" if behind else "the driver works"
        is_late = period.end_us - period.start_us >= limit_us(reports.wire)
        self.stalled = [work.role for work in behind if work.stall is not None or (is_late and not work.waits)]
        if self.stalled:
            return True
        if behind or not has_worked:
            return False
        if period.outage is not None:
            return self._end_outage()
        has_survived = self._phase in (_Phase.SURVIVED_FAULT, _Phase.SURVIVED_STOP)
        if has_survived or self._facts.is_case or not (self._facts.can_fail_over and self._facts.has_faults):
            return True
        if not self._has_replicas(spare=1):
            return is_late and self._give_up("the cluster's replicas had not caught up, so no broker was stopped")
        self._stop_broker()
        return False

    @property
    def _has_stopped(self) -> bool:
        return self._phase in (_Phase.BROKER_STOPPED, _Phase.SURVIVED_STOP)

    def _end_outage(self) -> bool:
        """End the phase in which one broker stays down.

        Return whether the run is over. If no recovery from a fault has been seen yet, bring the broker back.
        """
        self._phase = _Phase.SURVIVED_STOP if self._has_stopped else _Phase.SURVIVED_FAULT
        # One of the faults is the conductor's own stop. Any other is one from which the roles have recovered.
        is_over = self._has_stopped and len(self._reports.wire.faults) > 1
        if not is_over:
            self._heal()
        return is_over

    def _stop_broker(self) -> None:
        self._heal()
        self._phase = _Phase.BROKER_STOPPED
        stop = Fault(self._how, UNTIL_HEALED_US, at="1ms", target=f"node {self._victim}")
        self._execution.inject([stop])

    def _wait_for_cluster(self, now_us: int) -> bool:
        """Wait until the cluster serves again, and end the faults if that takes too long.

        Return whether the run is over.

        After other faults, the cluster may be unable to do without the broker that the seed has left down.
        """
        since_us, wire = max(self._faults_end_us(), self._serving[-1][0], *self._healed_us), self._reports.wire
        self.words = "waiting for the faults to end" if since_us > now_us else "waiting for the cluster to recover"
        is_generated = not self._execution.header.requested_faults
        is_long = is_generated and since_us > now_us > self._began_us + _MOST_FAULTS_US
        if not self._healed_us and (is_long or now_us - since_us > WORK_US):
            self._heal()
            return False
        return now_us - since_us > limit_us(wire) and self._give_up("the cluster had not recovered")

    def _faults_end_us(self) -> int:
        """Return the time until which the run must go on for the sake of its faults.

        That is the latest of: the end of each temporary fault, the start of a fault that keeps a broker down, and the
        start time of each fault that is still scheduled.
        """
        wire = self._reports.wire
        ends_us = [
            fault.event.time_us if is_outage(fault, self._reports) else end_of(fault, wire)
            for fault in wire.faults.values()
        ]
        timed = self._execution.spec.schedule
        if self._has_stopped:
            timed = timed[-1:]  # only the conductor's own stop of a broker is left
        elif self._healed_us:
            timed = ()  # all were ended or cancelled
        return max([0, *ends_us, *(fault.at_us or 0 for fault in timed)])

    def _heal(self) -> None:
        """End all faults, and cancel those that have not begun."""
        self._execution.take(Kind.END_FAULTS)
        self._healed_us.append(self._execution.cluster.now_us)

    def _give_up(self, why: str) -> bool:
        """Note why the run is incomplete. Return True, which means that it is over."""
        self.gap = f"after {rough_duration(limit_us(self._reports.wire))}, {why}"
        return True

    # --- the cluster --------------------------------------------------------------------------------------------------

    def _has_replicas(self, spare: int) -> bool:
        """Return whether every partition has a leader, and a large enough ISR in which all brokers run.

        spare: how many members the ISR must have beyond min.insync.replicas.
        """
        brokers, partitions = set(self._execution.view.running_brokers()), self._execution.view.replicas().values()
        return bool(partitions) and all(
            partition.leader is not None
            and brokers >= set(partition.isr)
            and len(partition.isr) >= partition.min_isr + spare
            for partition in partitions
        )
