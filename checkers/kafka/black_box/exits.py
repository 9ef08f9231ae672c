"""Checks that real servers stay up unless a fault stops them.

*NoUnexplainedExit.* Example: broker 3 exits with code 1 at 8 s, and the only fault was a pause of broker 1.

*NoUnexplainedExit.* These exits are expected, and a note names each:

- The server's disk was failing, at most a minute before.
- A broker gave up its start while a fault kept it from ZooKeeper or the quorum, or from one of its log directories.
- A ZooKeeper-mode broker started while the session of its killed or halted process could still hold its id.
- A controller of a migration gave up its start while a fault kept it from ZooKeeper.
- It ended itself because its copy of the metadata was cut short, by a fault or by a change of the quorum's leader.
- A voter or ZooKeeper server exited after one of them had lost its disk, and before the heal.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import ENSEMBLE, KAFKA_MODES, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import FAILS_IO, Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

UNEXPLAINED_EXIT = Rule(
    "NoUnexplainedExit",
    "A server exits only if a fault makes it.",
    "Jepsen",
    (*KAFKA_MODES, ENSEMBLE),
    layer=Layer.METADATA,
)

#: The repair of a log directory begins with a shutdown.
_STOPS = Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS | Trait.RESTARTS_REPEATEDLY | Trait.FAILS_LOG_DIRECTORY
#: These steps of a migration name a node, but do not shut it down.
_WITHOUT_STOP = ("start-controller", "await-dual-writes", "remove-quorum", "delete-znodes")
#: How long a server may take to exit after a failed write.
_EXIT_US = 60_000_000
#: How much a controller's start may take, besides its wait for ZooKeeper.
_START_US = 5_000_000


class Exits(BaseChecker):
    """Checks that each exit of a real server is explained by a fault before it."""

    name = "exits"
    claim = ClaimKind.RECOVERY
    rules = (UNEXPLAINED_EXIT,)
    due = MappingProxyType({UNEXPLAINED_EXIT: ev.NodeStopped})
    targets = (HistorySource.REAL_KAFKA, HistorySource.REAL_ZOOKEEPER)
    consumes = frozenset({ev.NodeStarted.F, ev.UpgradeRestart.F, ev.MigrationStep.F})  # through the timeline

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._quorum = header.zookeepers or header.controllers
        #: From when the node of the current event could reach the whole quorum. Its exit hides that.
        self._connected_us = 0

    def before(self, event: Event) -> None:
        if isinstance(event, ev.NodeStopped):
            self._connected_us = self.state.faults.healthy_since([event.node, *self._quorum])

    @handles()
    def _on_stopped(self, stop: ev.NodeStopped) -> None:
        start = self.state.timeline.last(stop.index, ev.NodeStarted, node=stop.node)
        started_us = 0 if start is None else start.time_us
        self.compared(UNEXPLAINED_EXIT)
        # An exit of the server's own is recorded as a shutdown, like one that Fencepost has asked for.
        if stop.how != "shutdown" or self._was_requested(stop, started_us):
            return
        code = "" if stop.exit_code is None else f" {_exit_words(stop.exit_code)}"
        words = f"{stop.node} exited{code} at {seconds(stop.time_us)}"
        cause = self._disk_fault(stop, started_us) or (
            start and (self._failed_start(start, stop) or self._failed_driver(start, stop))
        )
        if cause:
            self.notes.append(Note.of(NoteKind.EXPECTED_EXIT, str(stop.node), f"server {words}, as expected: {cause}"))
        else:
            self.report(UNEXPLAINED_EXIT, f"Server {words}, and no fault explains that.{log_words(stop)}", stop)

    def _was_requested(self, stop: ev.NodeStopped, started_us: int) -> bool:
        """Whether an upgrade, a migration or a fault has stopped the server on purpose.

        Only an unrequested exit has an exit code. Earlier releases recorded none, so its absence proves no request.
        """
        if stop.exit_code is not None:
            return False
        if is_stopped_by_step(self.state.timeline, stop.node, started_us, stop.time_us):
            return True
        restart = self.state.timeline.last(stop.index, ev.UpgradeRestart, node=stop.node)
        return (restart is not None and started_us <= restart.time_us) or any(
            stop.node in fault.nodes
            and has_trait(fault.f, _STOPS)
            and (started_us <= fault.time_us or stop.time_us <= fault.time_us + fault.duration_us)
            for fault in self.state.timeline.all(ev.Injected)
        )

    def _disk_fault(self, stop: ev.NodeStopped, started_us: int) -> str | None:
        for fault in self.state.timeline.all(ev.Injected):
            if fault.error is not None or fault.index > stop.index:
                continue
            end_us = fault.time_us + fault.duration_us
            is_recent = started_us < end_us and stop.time_us <= end_us + _EXIT_US
            if has_trait(fault.f, FAILS_IO) and stop.node in fault.nodes and is_recent:
                return f"its {'reads' if has_trait(fault.f, Trait.FAILS_READS) else 'writes'} failed ({fault.f})"
            is_in_quorum = {stop.node, *fault.nodes} <= {*self._quorum}
            if has_trait(fault.f, Trait.WIPES_DISK) and is_in_quorum and self.state.faults.heal is None:
                return "a server of the quorum had lost its disk"
        return None

    def _failed_start(self, start: ev.NodeStarted, stop: ev.NodeStopped) -> str | None:
        """Return why a broker may have given up its start, or None. One that has answered a poll had started."""
        timeline, broker = self.state.timeline, stop.node
        if self._has_served(stop) or broker not in self.header.brokers:
            return None
        for fault in timeline.all(ev.Injected):
            is_own = fault.error is None and broker in fault.nodes and has_trait(fault.f, Trait.FAILS_LOG_DIRECTORY)
            if is_own and start.time_us < (timeline.fault_end_us(fault) or stop.time_us):
                return "one of its log directories had failed before it loaded its logs"
        was_cut_off = self._connected_us > start.time_us
        if not self.header.zookeepers:
            limit_us = self._setting_us("initial.broker.registration.timeout.ms", 60_000)
            has_timed_out = stop.time_us - start.time_us >= limit_us
            return "a fault kept it from registering" if was_cut_off and has_timed_out else None
        if was_cut_off:
            return "a fault kept it from ZooKeeper during its start"
        stops = timeline.earlier(start.index, ev.NodeStopped, node=broker)
        former = next(filter(self._may_have_left_session, stops), None)
        if former is None:
            return None
        # A new leader of the ensemble renews every session, and sessions expire only at its ticks.
        renewed_us = max(former.time_us, self.state.faults.healthy_since(self._quorum))
        is_held = start.time_us < renewed_us + 2 * self._setting_us("zookeeper.session.timeout.ms", 18_000)
        return "the ZooKeeper session of its former process could still hold its id" if is_held else None

    def _may_have_left_session(self, stop: ev.NodeStopped) -> bool:
        """A failed start closes its session. A broker that halts for a failed disk does not, even before any poll."""
        start = self.state.timeline.last(stop.index, ev.NodeStarted, node=stop.node)
        has_halted = self._disk_fault(stop, 0 if start is None else start.time_us) is not None
        return stop.exit_code is None or has_halted or self._has_served(stop)

    def _has_served(self, stop: ev.NodeStopped) -> bool:
        """Whether the process of a broker had answered a poll."""
        timeline = self.state.timeline
        start = timeline.last(stop.index, ev.NodeStarted, node=stop.node)
        polls = () if start is None else timeline.later(start.index, ev.LeaderSeen)
        return any(seen.told_by == stop.node and seen.index < stop.index for seen in polls)

    def _failed_driver(self, start: ev.NodeStarted, stop: ev.NodeStopped) -> str | None:
        """Return why a controller of a migration may have exited, or None."""
        timeline, node = self.state.timeline, stop.node
        if not self.header.zookeepers or node not in self.header.controllers:
            return None
        state = timeline.last(stop.index, ev.MigrationState, node=node)
        if state is None or state.index < start.index:
            session_ms = self._setting_us("zookeeper.session.timeout.ms", 18_000) // 1_000
            waited_us = stop.time_us - start.time_us - self._setting_us("zookeeper.connection.timeout.ms", session_ms)
            has_timed_out = 0 <= waited_us <= _START_US and self._connected_us > start.time_us
            return "a fault kept it from ZooKeeper during its start" if has_timed_out else None
        role = timeline.last(stop.index, ev.RaftState, node=node)
        is_cut_short = self._connected_us > state.time_us or (role is not None and role.index > state.index)
        return "its copy of the metadata was cut short" if state.state == "ZK_MIGRATION" and is_cut_short else None

    def _setting_us(self, name: str, default_ms: int) -> int:
        return int(self.header.properties.get(name, default_ms)) * 1_000


def is_stopped_by_step(events: EventIndex, node: int, from_us: int, until_us: int) -> bool:
    """Return whether the operator of a migration has begun to shut a server down in this time."""
    steps = (step for step in events.all(ev.MigrationStep) if step.node_ == node)
    return any(step.step not in _WITHOUT_STOP and from_us <= step.time_us <= until_us for step in steps)


def _exit_words(code: int) -> str:
    return f"on signal {-code}" if code < 0 else f"with code {code}"


def log_words(stop: ev.NodeStopped) -> str:
    """Return a sentence with the end of the server's log, after a space; nothing if that was not recorded."""
    return f" Its log (logs/{stop.node}.log) ends with: {' | '.join(stop.log_tail)}" if stop.log_tail else ""
