"""Checks that the servers of whole Kafka have no uncaught exception, and report no fault to their fault handlers.

*NoServerFault.* Example: a broker's metadata publisher throws, and the broker goes on with a part of that change. A
coordinator's exception that becomes UNKNOWN_SERVER_ERROR counts too, and so does its NullPointerException.

*NoServerFault.* It is counted as not checked from the failure of that server's disk or log directory until a minute
after its repair, and while a fault, an upgrade or a migration shuts the server down. If the process exits within a
minute, and its disk has not failed in between, `NoUnexplainedExit` decides. A queued flush may also find its log
closed, within a minute of that replica's deletion.

*NoServerFault.* A migration driver also logs a fault when ZooKeeper refuses it. That is not checked if another
controller has begun to claim `/controller` since, or if its session has expired within a minute of a fault of it or
ZooKeeper. Such an expiry also fails a broker's notification of ISR changes, which it sends again in the next period.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.checkers.kafka.black_box.exits import is_stopped_by_step
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import FAILS_IO, Trait, has_trait
from fencepost.histories.text.durations import seconds

NO_FAULT = Rule(
    "NoServerFault",
    "A server has no uncaught exception and reports no fault, unless an injected fault makes it.",
    "KIP-859",
    kind=MECHANISM,
    layer=Layer.METADATA,
    demands_service=False,
)

_OF_DISKS = FAILS_IO | Trait.FAILS_LOG_DIRECTORY
_OF_SHUTDOWNS = Trait.SHUTS_DOWN_PROCESS | Trait.RESTARTS_REPEATEDLY
#: A server may notice a failed disk this late. Less would blame correct servers, and more would hide their own faults.
_AFTER_US = 60_000_000
_OF_DRIVER = "zk migration fault"
_OF_ISR_NOTIFICATION = "scheduled task 'isr-change-propagation'"
#: What a driver logs if /migration has another version than it expects.
FOREIGN_WRITE = "on KRaft Migration ZNode failed"
_FENCED = ("ControllerMovedException", FOREIGN_WRITE)
_EXPIRED = ("ZooKeeperClientExpiredException", "SessionExpiredException")


class ServerFaults(BaseChecker):
    """Checks each `server-fault`. They come at the end of the history."""

    name = "server-faults"
    claim = ClaimKind.RECOVERY
    rules = tapped_rules = (NO_FAULT,)
    due = MappingProxyType({NO_FAULT: ev.QuietEnd})
    targets = ()
    needs = frozenset({ev.ServerFault.F})

    @handles()
    def _on_end(self, end: ev.QuietEnd) -> None:
        self.compared(NO_FAULT, len(self.header.brokers))

    @handles()
    def _check(self, fault: ev.ServerFault) -> None:
        if self._is_explained(fault) or self._is_refused_by_zookeeper(fault) or self._flushes_deleted_log(fault):
            self.skip(NO_FAULT, NOT_OBSERVED)
        elif self.is_new(fault.node, *fault.lines[1:]):
            self.compared(NO_FAULT)
            message = (
                f"At {seconds(fault.at_us)} server {fault.node} logged a fault of its own, which no injected one "
                f"explains (logs/{fault.node}.log): {' | '.join(fault.lines)}"
            )
            self.report(NO_FAULT, message, fault)

    def _is_refused_by_zookeeper(self, fault: ev.ServerFault) -> bool:
        timeline, text = self.state.timeline, " ".join(fault.lines[:2])
        if _OF_DRIVER not in text and _OF_ISR_NOTIFICATION not in text:
            return False
        if _OF_DRIVER in text and any(words in text for words in _FENCED):
            # The merged view of a migration has no `migration-claimed`.
            claims = (state for state in timeline.all(ev.MigrationState) if state.state == "BECOME_CONTROLLER")
            owners = [claim.node for claim in claims if claim.time_us <= fault.at_us]
            return bool(owners) and owners[-1] != fault.node
        return any(words in text for words in _EXPIRED) and any(
            other.error is None
            and not {fault.node, *self.header.zookeepers}.isdisjoint(other.nodes)
            and other.time_us <= fault.at_us <= other.time_us + other.duration_us + _AFTER_US
            for other in timeline.all(ev.Injected)
        )

    def _flushes_deleted_log(self, fault: ev.ServerFault) -> bool:
        text = " ".join(fault.lines[:2])
        return "scheduled task 'flush-log'" in text and any(
            stop.deleted
            and 0 <= fault.at_us - stop.time_us <= _AFTER_US
            and f"for {stop.key} is already closed" in text
            for stop in self.state.timeline.all(ev.ReplicaStopped, node=fault.node)
        )

    def _is_explained(self, fault: ev.ServerFault) -> bool:
        timeline, at_us = self.state.timeline, fault.at_us
        stop = next((stop for stop in timeline.all(ev.NodeStopped, node=fault.node) if stop.time_us >= at_us), None)
        hits = [other for other in timeline.all(ev.Injected) if other.error is None and fault.node in other.nodes]
        failures_us = [hit.time_us for hit in hits if has_trait(hit.f, _OF_DISKS) and hit.time_us > at_us]
        if stop is not None and stop.exit_code is not None and stop.time_us < min([at_us + _AFTER_US, *failures_us]):
            return True
        starts = timeline.all(ev.NodeStarted, node=fault.node)
        started_us = max((start.time_us for start in starts if start.time_us <= at_us), default=0)
        is_shut_down = stop is not None and stop.how == "shutdown"
        is_upgraded = any(
            started_us <= restart.time_us <= at_us for restart in timeline.all(ev.UpgradeRestart, node=fault.node)
        )
        if is_shut_down and (is_upgraded or is_stopped_by_step(timeline, fault.node, started_us, at_us)):
            return True
        for hit in hits:
            if hit.time_us > at_us:
                continue
            end_us = hit.time_us + hit.duration_us
            if has_trait(hit.f, _OF_DISKS) and at_us <= end_us + _AFTER_US:
                return True
            if has_trait(hit.f, Trait.FAILS_LOG_DIRECTORY) and started_us <= hit.time_us:
                return True  # Only a restart repairs it.
            if has_trait(hit.f, _OF_SHUTDOWNS) and stop is not None and (started_us <= hit.time_us or at_us <= end_us):
                return True
        return False
