"""Finds the failovers of a run, and their steps.

A *step* is a message that a server sends, or the start or the end of an fsync. Two are the same if they agree in the
node, the receiver, the type and purpose of the message, and what the node has just observed. Steps of one *kind* differ
only in the ids of their nodes.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from itertools import pairwise
from operator import attrgetter
from typing import Any, NamedTuple

from fencepost.harness.search.failovers.catalogue import Failover, run_around
from fencepost.harness.search.failovers.episodes import RoleFailover, run_of_episode
from fencepost.harness.search.failovers.handovers import HandoverKind, handovers
from fencepost.harness.search.failovers.load import SweepTimes
from fencepost.harness.simulation.crash import Crash, drive
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.recovered import outstanding_work
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds
from fencepost.model.cluster.purposes import Purposes
from fencepost.nemesis.core.events import MESSAGES, SENT, SENT_NEW, SYNCED, SYNCING
from fencepost.nemesis.core.faults import Trigger

_FSYNC_WORDS = {f"{SYNCING}any": "begins an fsync", f"{SYNCED}any": "ends an fsync"}
#: A failover gets this many times the duration of a long fault to happen and to end.
_PATIENCE = 3


class FailoverStep(NamedTuple):
    """The first occurrence of a step.

    kind: its words without the ids of nodes.
    trigger: fires at it, in any run that is the same until then.
    peer: the receiver of a message; None for an fsync.
    is_on_server, has_session: whether the node is a server, and whether it can have a ZooKeeper session.
    """

    words: str
    kind: str
    trigger: Trigger
    node: int
    peer: int | None
    is_on_server: bool
    has_session: bool

    @property
    def time_us(self) -> int:
        """When it happens."""
        return self.trigger.from_us


class TracedFailover(NamedTuple):
    """A failover with its steps. It has none if it has not happened.

    handover: the role that moves; the first, if several do.
    spec: the complete spec of its run.
    heals_early: a case may end the faults and the load before this spec does.
    is_episode: it is a role episode, whose runs are longer.
    """

    name: str
    title: str
    handover: HandoverKind
    spec: RunSpec
    times: SweepTimes
    steps: Sequence[FailoverStep]
    heals_early: bool = False
    is_episode: bool = False


class _Occurrence(NamedTuple):
    """A message that was sent, or either end of an fsync.

    message: its type, or the point of the fsync. after: what the node has observed in the same instant.
    words: the type and the purpose of the message.
    """

    time_us: int
    node: int
    peer: int | None
    message: str
    after: str
    words: str


class _Trace:
    """Notes all messages and fsyncs of a run up to its heal.

    crash: what has ended the run before that, if anything.
    """

    def __init__(self, spec: RunSpec) -> None:
        self.execution = Execution(spec, is_one_of_many=True)
        self._occurrences: list[_Occurrence] = []
        self._purposes = Purposes()
        self.execution.injector.watch((SENT_NEW, *_FSYNC_WORDS), self._note)
        step_us = SweepTimes.of(spec).long_us
        # A procedure is healed after its last step. If the model crashes, the case without a fault reports that.
        self.crash: Crash | None = None
        while not self.execution.injector.is_healed and self.crash is None:
            self.crash = drive(self.execution, self.execution.cluster.now_us + step_us)

    def _note(self, point: str, node: int, peer: int | None, socket: Any) -> None:
        now_us = self.execution.cluster.now_us
        action = self.execution.recorder.last_action(node, now_us)
        message = point if socket is None else socket.message
        words = (
            message if socket is None or socket.item is None else self._purposes.words(socket.connection, *socket.item)
        )
        self._occurrences.append(_Occurrence(now_us, node, peer, message, action, words))

    def steps(self, from_us: int, to_us: int, has_clients: bool) -> list[FailoverStep]:
        """Return the distinct steps in this time, in their order."""
        cluster = self.execution.cluster
        names = {
            **dict.fromkeys(cluster.client_ids if has_clients else (), "client"),
            **dict.fromkeys(cluster.zookeepers, "ZooKeeper"),
            **dict.fromkeys(cluster.controllers, "controller"),
            **{node: "node" if node in cluster.controllers else "broker" for node in cluster.brokers},
        }
        steps: dict[tuple[object, ...], FailoverStep] = {}
        instant: list[_Occurrence] = []
        first = bisect_left(self._occurrences, from_us, key=attrgetter("time_us"))
        end = bisect_right(self._occurrences, to_us, key=attrgetter("time_us"))
        for occurrence in self._occurrences[first:end]:
            instant = [*instant, occurrence] if instant and instant[0].time_us == occurrence.time_us else [occurrence]
            if (
                occurrence[1:] in steps
                or occurrence.node not in names
                or (occurrence.peer is not None and occurrence.peer not in names)
            ):
                continue
            what = (
                _FSYNC_WORDS[occurrence.message]
                if occurrence.peer is None
                else f"sends {occurrence.words} to {names[occurrence.peer]}"
            )
            peer, after = (
                "" if occurrence.peer is None else f" {occurrence.peer}",
                f", after {occurrence.after}" if occurrence.after else "",
            )
            words, kind = (
                f"{names[occurrence.node]} {occurrence.node} {what}{peer}{after}",
                f"{names[occurrence.node]} {what}{after}",
            )
            has_session = bool(cluster.zookeepers) and names[occurrence.node] in ("broker", "controller")
            steps[occurrence[1:]] = FailoverStep(
                words,
                kind,
                self._trigger(instant),
                occurrence.node,
                occurrence.peer,
                names[occurrence.node] != "client",
                has_session,
            )
        return list(steps.values())

    def _trigger(self, instant: Sequence[_Occurrence]) -> Trigger:
        """Return the trigger for the last of these occurrences, which are those of one instant."""
        last = instant[-1]
        point, count = last.message, sum(point[:4] == last[:4] for point in instant)
        if last.peer is not None and last.message in MESSAGES[self.execution.spec.mode]:
            point = SENT + last.message
        elif last.peer is not None:  # A schedule cannot name a plugin's message.
            point, count = SENT_NEW, _kinds_of_message(instant)
        peers = None if last.peer is None else (last.peer,)
        return Trigger(point, count, last.time_us, on={"role": "node", "id": last.node}, peers=peers)


def _kinds_of_message(instant: Sequence[_Occurrence]) -> int:
    """Return how many messages `sent:new` counts between the nodes of the last one."""
    nodes, sent = {instant[-1].node, instant[-1].peer}, [point for point in instant if point.peer is not None]
    kinds = {
        (before.message if before is not None and before.node == point.node else point.after, point.message)
        for before, point in pairwise([None, *sent])
        if point is not None and {point.node, point.peer} == nodes
    }
    return len(kinds)


def trace_failover(failover: Failover, given: RunSpec) -> TracedFailover:
    """Cause a failover in the given cluster, and return its steps. Raises InputError."""
    times = SweepTimes.of(given)
    latest_us = times.begin_us + _PATIENCE * times.long_us
    # Only a run shows when a migration reaches the failover. The clients' contention is then moved there.
    begin_us = latest_us if given.mode == "migration" else times.begin_us
    spec = run_around(failover, given, latest_us, latest_us, begin_us)
    period = _period_of(failover, spec, times)
    if period is not None and given.mode == "migration":
        begin_us = period[0]
        spec = run_around(failover, given, latest_us, latest_us, begin_us)
        period = _period_of(failover, spec, times)
    # The run ends as soon as it can. That would change the pace of a migration, and the times of the user's workload.
    has_own_load = given.workload is None and not given.workload_kind
    heals_early = has_own_load and given.mode != "migration"
    if period is not None and has_own_load:
        end_us = period[1] + times.long_us
        spec = run_around(failover, given, end_us, end_us if heals_early else latest_us, begin_us)
    trace = _Trace(spec)
    steps = [] if period is None else trace.steps(*period, failover.has_clients)
    return TracedFailover(
        failover.name, failover.title, failover.handover, trace.execution.spec, times, steps, heals_early
    )


def trace_episode(failover: RoleFailover, given: RunSpec, earlier: Sequence[TracedFailover]) -> TracedFailover:
    """Return a role episode with the first step of each kind that the earlier failovers lack.

    It also has a broker's last message, to which each kind of fault applies.
    """
    trace, times = _Trace(run_of_episode(failover, given)), SweepTimes.of(given)
    spec, brokers = trace.execution.spec, trace.execution.cluster.brokers
    begin_us, end_us = spec.schedule[0].begin_us, spec.duration_us - times.long_us
    later = (event for event in trace.execution.recorder.events if event.time_us >= times.begin_us)
    has_happened = any(handover.kind == failover.handover for handover in handovers(later))
    steps = trace.steps(begin_us, end_us, has_clients=False) if has_happened else []
    last = next((step for step in reversed(steps) if step.node in brokers and step.peer is not None), None)
    seen, kept = {step.kind for earlier_failover in earlier for step in earlier_failover.steps}, []
    for step in steps:
        if step.kind not in seen or step is last:
            seen.add(step.kind)
            kept.append(step)
    return TracedFailover(failover.name, failover.title, failover.handover, spec, times, kept, is_episode=True)


def _period_of(failover: Failover, spec: RunSpec, times: SweepTimes) -> tuple[int, int] | None:
    """Return when a failover begins, and when the servers have finished its work. None if it does not happen."""
    execution, cause = Execution(spec, is_one_of_many=True), len(spec.schedule) - 1
    injector, cluster = execution.injector, execution.cluster
    begin_us = None
    while not injector.is_healed and drive(execution, cluster.now_us + 2 * times.brief_us) is None:
        if begin_us is None and cause in injector.fired_us:
            since_us = injector.fired_us[cause]
            later = (event for event in execution.recorder.events if event.time_us >= since_us)
            begin_us = since_us if any(handover.kind == failover.handover for handover in handovers(later)) else None
        elif begin_us is not None and _is_settled(execution, failover.has_clients):
            break
    return None if begin_us is None else (begin_us, cluster.now_us)


def _is_settled(execution: Execution, of_groups: bool) -> bool:
    injector, schedule = execution.injector, execution.spec.schedule
    lasting = (place for place, fault in enumerate(schedule) if fault.kind != "delay-migration")
    if any(map(injector.is_active, lasting)):
        return False
    state = execution.cluster.describe()
    # The operator of a migration goes on to restart nodes, so there only the change of control counts.
    work = set(outstanding_work(state, (), of_groups))
    return not (work & {"controller", "ensemble"} if execution.spec.mode == "migration" else work)


def trace_schedule(spec: RunSpec) -> list[TracedFailover]:
    """Return the failovers of a run with the user's faults or procedure. Raises InputError, also if it has none."""
    trace = _Trace(spec)
    if not (failovers := _failovers_in(trace)):
        raise InputError(f"--sweep: {_why_no_failover(trace)}")
    return failovers


def trace_seed(spec: RunSpec) -> list[TracedFailover]:
    """Return the failovers of a generated run. If no role moves in it, its whole fault phase counts as one."""
    trace = _Trace(spec)
    if failovers := _failovers_in(trace):
        return failovers
    steps = trace.steps(trace.execution.phases.faults_us, trace.execution.phases.heal_us - 1, has_clients=False)
    return [TracedFailover("faults", "The fault phase", HandoverKind.NONE, spec, SweepTimes.of(spec), steps)]


def _failovers_in(trace: _Trace) -> list[TracedFailover]:
    """A failover begins with a fault or an operator's step, and ends soon after the last handover before the next."""
    execution, times = trace.execution, SweepTimes.of(trace.execution.spec)
    events = [event for event in execution.recorder.events if event.time_us < execution.phases.heal_us]
    moved = [handover for handover in handovers(events) if handover.kind != HandoverKind.REBALANCE]
    causes = dict(_causes(events))
    failovers: list[TracedFailover] = []
    for begin_us, next_us in pairwise([*causes, execution.phases.heal_us]):
        if own := [point for point in moved if begin_us <= point.time_us < next_us]:
            end_us = min(next_us - 1, own[-1].time_us + times.session_us // 3)
            steps = trace.steps(
                begin_us, end_us, any(failover.kind == HandoverKind.GROUP_COORDINATOR for failover in own)
            )
            title = f"{causes[begin_us]} at {seconds(begin_us)}"
            failovers.append(
                TracedFailover(f"failover-{len(failovers) + 1}", title, own[0].kind, execution.spec, times, steps)
            )
    return [failover for failover in failovers if failover.steps]


def _why_no_failover(trace: _Trace) -> str:
    advice = "`fencepost run` with the same options shows why"
    if trace.crash is not None:
        return f"an exception ends the run of this schedule before a role moves; {advice}"
    if not any(time_us < trace.execution.phases.heal_us for time_us, _ in _causes(trace.execution.recorder.events)):
        return f"no fault of this schedule is injected, so no role moves; {advice}"
    return "no role moves in this schedule; add a fault or a step that causes a failover"


def _causes(events: Sequence[Event]) -> Iterator[tuple[int, str]]:
    for event in events:
        if isinstance(event, ev.Injected) and event.error is None:
            yield event.time_us, f"The fault {event.f}"
        elif isinstance(event, ev.StepBegan):
            yield event.time_us, f"Step {event.step} ({event.action})"
        elif isinstance(event, ev.MigrationStep):
            yield event.time_us, f"The migration's step {event.step}"
