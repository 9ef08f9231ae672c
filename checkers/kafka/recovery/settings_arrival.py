"""Checks that a change of dynamic settings reaches each ZooKeeper-mode broker in time (SettingsBoundedTime).

*SettingsBoundedTime.* Example: broker 1 ignores the notification that a short retention was removed. Other rules let it
use the settings that it has read last, so without this one it could delete records for ever.

*SettingsBoundedTime.* A broker that starts must also read its own settings and the cluster's defaults. The time runs
only while the broker and all ZooKeeper servers are healthy, and have had time to recover from earlier faults.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, ZK, Layer
from fencepost.checkers.kafka.deadlines import Deadline, DeadlineChecker, timed_rule
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header

IN_TIME = timed_rule(
    "SettingsBoundedTime",
    "A healthy broker reads a change of dynamic settings that ZooKeeper has announced.",
    modes=(ZK,),
    kind=MECHANISM,
    layer=Layer.METADATA,
)
#: The parent of a znode with settings -> the type of its resource.
_TYPES = {"/config/topics": "topic", "/config/brokers": "broker"}
_DEFAULTS = "<default>"


class SettingsArrival(DeadlineChecker):
    """Starts a clock for each running broker at each change notification."""

    name = "settings-arrival"
    claim = ClaimKind.RECOVERY
    rules = (IN_TIME,)
    due = MappingProxyType({IN_TIME: ev.ZkCommitted})
    needs = frozenset({ev.SettingsReceived.F, ev.ZkCommitted.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode == ZK and bool(header.recovery_us)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        settle_us = sum(header.recovery_us.get(part, 0) for part in ("connections", "quorum", "brokers"))
        self._deadline = Deadline(
            IN_TIME,
            header.recovery_us.get("connections", 0),
            "Broker {node} should have read the settings of {key}",
            needs=lambda clock: [Needs((clock.node, *header.zookeepers), settle_us=settle_us)],
        )
        #: The resources of brokers that have had settings, and the brokers whose processes have finished starting.
        self._of_brokers: dict[str, None] = {}
        self._running: dict[int, None] = {}
        #: broker -> the resources that its process has read
        self._read: dict[int, set[str]] = {}

    def is_due(self, event: Event) -> bool:
        """Whether settings were announced while a broker certainly ran."""
        if not isinstance(event, ev.ZkCommitted) or not _announced(event):
            return False
        last = self.state.timeline.last(event.index, ev.BrokerState, ev.NodeStopped)
        return isinstance(last, ev.BrokerState) and last.state == "RUNNING"

    @handles()
    def _on_commit(self, commit: ev.ZkCommitted) -> None:
        for kind, name in _announced(commit):
            resource = f"{kind}:{'' if name == _DEFAULTS else name}"
            if kind == "broker":
                self._of_brokers[resource] = None
            for broker in self._running:
                self.start(self._deadline, commit, broker, resource)

    @handles()
    def _on_state(self, event: ev.BrokerState) -> None:
        if event.state != "RUNNING":
            self._running.pop(event.node, None)
            self.stop_all(event.node)
            return
        self._running[event.node] = None
        for resource in self._of_brokers:
            if resource not in self._read.get(event.node, ()):
                self.start(self._deadline, event, event.node, resource)

    @handles()
    def _on_receipt(self, receipt: ev.SettingsReceived) -> None:
        self._read.setdefault(receipt.node, set()).add(receipt.key)
        self.stop(self._deadline, receipt.node, receipt.key)

    @handles()
    def _on_stop(self, event: ev.NodeStopped) -> None:
        self._running.pop(event.node, None)
        self._read.pop(event.node, None)
        self.stop_all(event.node)


def _announced(commit: ev.ZkCommitted) -> list[tuple[str, str]]:
    """Return the type and name of each resource whose settings the transaction announces."""
    paths = (path.rpartition("/") for path in commit.announces)
    return [(_TYPES[parent], name) for parent, _, name in paths if parent in _TYPES]
