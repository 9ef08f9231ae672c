"""Checks that each znode which a ZooKeeper-mode broker mirrors reaches it in time: settings and ACLs.

*SettingsBoundedTime.* Example: broker 2 overlooks the notification of a DENY, and accepts the denied writes. Other
rules let it use what it has read last, so without this one it could do so for ever.

*SettingsBoundedTime.* The time starts when the change is complete: with its notification, its acknowledgement to a
client, or the end of its dual write. For a topic's first settings it starts with the broker's first role. A broker that
starts must read all earlier changes. The time runs only while the broker and the remaining ZooKeeper servers are
healthy, and have had time to recover from earlier faults.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_ZOOKEEPER, ZK, Layer
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import Clock, Deadline, DeadlineChecker, timed_rule
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.znode_changes import Change, ZnodeChanges, mirrored_path, resource_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

IN_TIME = timed_rule(
    "SettingsBoundedTime",
    "A healthy broker reads each completed change of the dynamic settings and the ACLs in ZooKeeper.",
    modes=WITH_ZOOKEEPER,
    kind=MECHANISM,
    layer=Layer.METADATA,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
)


class SettingsArrival(DeadlineChecker):
    """Runs a clock for each broker and each znode of which it lacks a completed change."""

    name = "settings-arrival"
    claim = ClaimKind.RECOVERY
    rules = (IN_TIME,)
    due = MappingProxyType({IN_TIME: ev.ZkCommitted})
    views = (View.ZOOKEEPER,)
    needs = frozenset({ev.SettingsReceived.F, ev.ZkCommitted.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode == ZK and bool(header.recovery_us)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._settle_us = sum(header.recovery_us.get(part, 0) for part in ("connections", "quorum", "brokers"))
        within_us = header.recovery_us.get("connections", 0)
        self._of_settings, self._of_acls = (
            Deadline(IN_TIME, within_us, f"Broker {{node}} should have read the {what} of {{key}}", needs=self._needs)
            for what in ("settings", "ACLs")
        )
        self._changes = ZnodeChanges(header, state.timeline)
        self._running: dict[int, None] = {}
        #: By broker and path, the zxid as of which its process has read the znode, and the one that its clock awaits.
        self._read: dict[int, dict[str, int]] = {}
        self._awaited: dict[tuple[int, str], int] = {}

    def is_due(self, event: Event) -> bool:
        """Whether settings were announced while a broker certainly ran in ZooKeeper mode."""
        if not isinstance(event, ev.ZkCommitted) or not any(
            path.startswith("/config/topics/") for path in event.announces
        ):
            return False
        last = self.state.timeline.last(event.index, ev.BrokerState, ev.NodeStopped)
        return isinstance(last, ev.BrokerState) and self._is_mirroring(last)

    def _is_mirroring(self, event: ev.BrokerState) -> bool:
        registered = self.state.timeline.last_of_process(event.index, ev.BrokerRegistered, node=event.node)
        return event.state == "RUNNING" and (registered is not None or not self.header.is_migration)

    def _needs(self, clock: Clock) -> Iterator[Needs]:
        heal, servers = self.state.faults.heal, self.state.timeline.ensemble()
        left = [server for server in servers if server not in self.state.faults.failed]
        not_before_us = heal.time_us + self._settle_us if heal and len(left) < len(servers) else 0
        yield Needs((clock.node, *left), (servers,), self._settle_us, not_before_us)

    def _clock(self, broker: int, path: str) -> tuple[Deadline, int, str]:
        return self._of_settings if path.startswith("/config/") else self._of_acls, broker, resource_of(path)

    def _expect(self, broker: int, path: str, zxid: int, event: Event) -> None:
        if self._read.get(broker, {}).get(path, -1) >= zxid:
            self.compared(IN_TIME)
        elif (clock := self._clock(broker, path)) not in self.clocks:
            self._awaited[broker, path] = zxid
            self.start(clock[0], event, *clock[1:])

    @handles()
    def _on_change(self, event: Change) -> None:
        for path in self._changes.take(event):
            for broker in self._running:
                self._expect(broker, path, self._changes.completed[path], event)

    @handles()
    def _on_state(self, event: ev.BrokerState | ev.NodeStopped) -> None:
        if isinstance(event, ev.BrokerState) and self._is_mirroring(event):
            self._running[event.node] = None
            for path, zxid in self._changes.completed.items():
                if path in self._changes.created:
                    self._expect(event.node, path, zxid, event)
            return
        self._running.pop(event.node, None)
        self.stop_all(event.node)
        if isinstance(event, ev.NodeStopped):
            self._read.pop(event.node, None)

    @handles()
    def _on_role(self, event: ev.LeaderStart | ev.FollowerStart) -> None:
        topic, metadata = topic_of(event.key), self.state.metadata
        zxid = self._changes.created.get(path := mirrored_path(f"topic:{topic}"))
        is_current = event.topic_id in metadata.created and event.topic_id not in metadata.removed
        if zxid is not None and is_current and event.node in self._running and self.is_new(event.node, event.topic_id):
            self._expect(event.node, path, zxid, event)

    @handles()
    def _on_receipt(self, receipt: ev.SettingsReceived | ev.AclsReceived) -> None:
        broker, path = receipt.node, mirrored_path(receipt.key, isinstance(receipt, ev.AclsReceived))
        zxid = self._read.setdefault(broker, {})[path] = self._changes.read_as_of(broker, path)
        if self._clock(broker, path) in self.clocks and zxid >= self._awaited[broker, path]:
            self.stop(*self._clock(broker, path))
            if zxid < self._changes.completed.get(path, 0):
                self._expect(broker, path, self._changes.completed[path], receipt)
