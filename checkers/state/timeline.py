"""The timeline of a history: its nodes, replicas, logs, metadata, consumers and faults at every event.

    timeline = Timeline.of(header, events)
    timeline.replicas("orders-0").at(412)[2].role    # "leader": broker 2 led after event 412
    timeline.node(2).now.is_down

The checkers fill one while a run goes on. Explanations, outages, reports and `conform` ask one about a whole history.

The queries `node`, `controller`, `replicas`, `logs`, `metadata` and `consumers` each have `.now`, `.at(index)` for the
state after an event, and `.changes()`. A role is the node's own view, and ends with its process. `faults` and
`fault_end_us` give the faults, and `last`, `earlier` and `later` find events by class, node and key.

The timeline only indexes events until someone asks. Its logs and metadata are snapshots of the code that fills
`self.state.ledger` and `self.state.metadata`; a rule that checks every record reads those two, which is faster. To
track something new, add it to a state in `roles.py`.
"""

from collections.abc import Callable, Sequence
from functools import cached_property

from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.state.event_index import NOW, EventIndex, Track
from fencepost.checkers.state.roles import (
    CLAIM_EVENTS,
    PROCESS_EVENTS,
    Consumers,
    Controller,
    Node,
    Replicas,
    consumers_after,
    replicas_after,
)
from fencepost.checkers.state.rollbacks import ROLLBACK_EVENTS, is_rollback
from fencepost.checkers.state.snapshots import Logs, LogSnapshots, Metadata, MetadataSnapshots
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of

#: The roles of `successions` that are not a partition's.
CONTROLLER, ENSEMBLE = "controller", "ZooKeeper's leader"
#: The events that can change a `Replica`.
REPLICA_EVENTS = (
    ev.LeaderStart,
    ev.FollowerStart,
    ev.IsrChanged,
    ev.ReplicaStopped,
    ev.CoordinatorLoaded,
    ev.CoordinatorUnloaded,
)


class Timeline(EventIndex):
    """The state of one cluster over time.

    merge: turns the two metadata logs of a migration into one.
    quorum: the nodes that can be controllers of the metadata quorum.
    """

    def __init__(self, header: Header, merge: Callable[[Event], Event | None] | None = None) -> None:
        super().__init__()
        self.header, self._merge = header, merge
        self.quorum: tuple[int, ...] = tuple(header.controllers)
        self._nodes: dict[int, Track[Node]] = {}
        self._replicas: dict[str, Track[Replicas]] = {}
        self._logs: dict[str, Track[Logs]] = {}

    @staticmethod
    def of(header: Header, events: Sequence[Event]) -> Timeline:
        """Return the timeline of a whole history."""
        timeline = Timeline(header)
        timeline.take_all(events)
        return timeline

    # --- nodes --------------------------------------------------------------------------------------------------------

    def node(self, node: int) -> Track[Node]:
        """Return a node's process, and its role in a quorum or as the controller."""
        if node not in self._nodes:
            kinds = (*PROCESS_EVENTS, *CLAIM_EVENTS, ev.RaftState, ev.ZkState, ev.RequestAccepted, ev.ControlRequest)
            events = self.select(kinds, lambda e: node == (e.to if isinstance(e, ev.ControlRequest) else e.node))
            self._nodes[node] = Track(events, Node(), Node.after)
        return self._nodes[node]

    def stopped(self, node: int, before: int = NOW) -> ev.NodeStopped | None:
        """Return the event that stopped a node, if it was down."""
        state = self.node(node).at(before - 1)
        return state.stop if state.is_down else None

    def last_of_process[E: Event](self, before: int, *kinds: type[E], node: int) -> E | None:
        """Like `last`, but only among the events of the node's current process."""
        event = self.last(before, *kinds, node=node)
        boundary = self.last(before, ev.NodeStarted, ev.NodeStopped, node=node)
        return None if event is None or (boundary is not None and boundary.index > event.index) else event

    # --- controllers and quorums --------------------------------------------------------------------------------------

    @cached_property
    def controller(self) -> Track[Controller]:
        """The controller that is in charge."""
        mode = self.header.mode
        initial = Controller(mode in ("zk", "migration"), self.quorum if mode == "migration" else ())
        events = self.select((*CLAIM_EVENTS, ev.NodeStopped, ev.MigrationState, *ROLLBACK_EVENTS))
        return Track(events, initial, self._controller_after)

    def _controller_after(self, controller: Controller, event: Event) -> Controller:
        return controller.rolled_back(self.quorum) if is_rollback(event, self.header) else controller.after(event)

    def rollback_after(self, index: int) -> Event | None:
        """Return the first rollback of a migration after the event with this index."""
        return next((event for event in self.later(index, *ROLLBACK_EVENTS) if is_rollback(event, self.header)), None)

    @property
    def is_quorum_in_control(self) -> bool:
        """Whether the quorum of a migration has claimed /controller, and no rollback has followed."""
        claims = (claim for claim in self.earlier(NOW, ev.MigrationState) if claim.state == "BECOME_CONTROLLER")
        claim = next(claims, None)
        return claim is not None and self.rollback_after(claim.index) is None

    def successor(self, node: int, before: int = NOW) -> ev.ControllerClaimed | ev.MigrationClaimed | None:
        """If a node was a controller and another had taken over since, return the latest takeover."""
        # A claim is a node's announcement that it is the controller. In a migration, the quorum and ZooKeeper count
        # their epochs separately, so only the claims on the node's own side are compared. The latest comes first.
        claims = [
            claim
            for claim in self.earlier(before, ev.ControllerClaimed, ev.MigrationClaimed)
            if isinstance(claim, ev.ControllerClaimed | ev.MigrationClaimed)
            and (isinstance(claim, ev.ControllerClaimed) and claim.node in self.quorum) == (node in self.quorum)
        ]
        start = self.node(node).at(before - 1).start
        own = next(
            (claim for claim in claims if claim.node == node and (start is None or claim.index > start.index)), None
        )
        # A claim with an older epoch is a late one of a predecessor.
        latest = own and next(claim for claim in claims if claim.controller_epoch >= own.controller_epoch)
        return None if latest is None or latest.node == node else latest

    def voters(self, node: int | None, before: int = NOW) -> list[int]:
        """Return the voters of the metadata quorum, as a node knew them."""
        known = None if node is None else self.last(before, ev.RaftVoters, node=node)
        if known is not None:
            return [voter[0] for voter in known.voters]
        return self._listed("controller", node, before) or list(self.header.voters or self.quorum)

    def ensemble(self, node: int | None = None, before: int = NOW) -> Sequence[int]:
        """Return ZooKeeper's servers, as the file of one of them lists them; by default that of the last to start."""
        return self._listed("zookeeper", node, before) or self.header.zookeepers

    def _listed(self, role: str, node: int | None, before: int) -> list[int]:
        files = self.earlier(before, ev.NodeConfigured) if self.header.steps else ()
        return next((list(file.voters) for file in files if role in file.roles and node in (None, file.node)), [])

    def metadata_end(self, node: int, before: int = NOW) -> int:
        """Return the end offset of a node's metadata log."""
        for event in self.earlier(before, ev.RaftAppend, ev.RaftTruncate, ev.DiskLost, node=node):
            if isinstance(event, ev.RaftAppend | ev.RaftTruncate):
                return event.end_offset
            if isinstance(event, ev.DiskLost) and event.key == METADATA_LOG:
                return event.from_offset
        return 0

    def applied_end(self, node: int, role: str, before: int = NOW) -> int:
        """Return the end offset of the last batch or snapshot that a node's `controller` or `broker` has applied."""
        for event in self.earlier(before, ev.MetadataApplied, ev.RaftSnapshotLoaded, ev.NodeStarted, node=node):
            if isinstance(event, ev.NodeStarted):
                break
            if isinstance(event, ev.RaftSnapshotLoaded | ev.MetadataApplied) and event.role in (None, role):
                return event.end_offset
        return 0

    def zookeeper_leader(self, before: int = NOW) -> int | None:
        """Return the ZooKeeper server that began to lead last, if it still leads."""
        state = next((state for state in self.earlier(before, ev.ZkState) if state.state == "leading"), None)
        return state.node if state is not None and self.node(state.node).at(before - 1).quorum is state else None

    def zookeeper_server(self, broker: int, before: int = NOW) -> int | None:
        """Return the ZooKeeper server that a broker last connected to, if that is known."""
        attached = self.zookeeper_attachment(broker, before)
        return None if attached is None else attached.node

    def zookeeper_attachment(self, broker: int, before: int = NOW) -> ev.ZkSessionAttached | None:
        """Return the last connection of the session with which a broker has registered."""
        registered = self.last(before, ev.BrokerRegistered, node=broker)
        attached = self.earlier(before, ev.ZkSessionAttached)
        return None if registered is None else next((e for e in attached if e.session == registered.session), None)

    def successions(self) -> dict[str, list[ev.Observation]]:
        """Return, for each leading role, the events in which a node took it over in a newer epoch.

        The keys are `CONTROLLER`, `ENSEMBLE` for ZooKeeper's leader, and a partition's name for its leader.
        """
        found: dict[str, list[ev.Observation]] = {}
        # role -> (topic id, highest epoch). The epochs of a recreated topic begin again.
        epochs: dict[str, tuple[str | None, int]] = {}
        for event in self.all(ev.ControllerClaimed, ev.RaftState, ev.ZkState, ev.LeaderStart, ev.LeaderSeen):
            match event:
                case ev.LeaderStart() | ev.LeaderSeen():
                    role, topic_id, epoch = event.key, event.topic_id, event.leader_epoch
                case ev.ControllerClaimed(controller_epoch=epoch) | ev.RaftState(state="leader", leader_epoch=epoch):
                    role, topic_id = CONTROLLER, None
                case ev.ZkState(state="leading", current_epoch=epoch):
                    role, topic_id = ENSEMBLE, None
                case _:
                    continue
            if role not in epochs or epochs[role][0] != topic_id or epoch > epochs[role][1]:
                epochs[role] = topic_id, epoch
                found.setdefault(role, []).append(event)
        return found

    # --- partitions and groups ----------------------------------------------------------------------------------------

    @cached_property
    def metadata(self) -> Track[Metadata]:
        """The committed metadata."""
        return Track(
            self.select(MetadataSnapshots.KINDS), Metadata(), MetadataSnapshots(self.header, self._merge).after
        )

    def replicas(self, partition: str) -> Track[Replicas]:
        """Return the roles of the brokers for a partition, such as "orders-0"."""
        if partition not in self._replicas:
            events = self.select((*REPLICA_EVENTS, ev.LeaderSeen, ev.NodeStopped), lambda e: e.key in (None, partition))
            self._replicas[partition] = Track(events, {}, self._replicas_after)
        return self._replicas[partition]

    def _replicas_after(self, replicas: Replicas, event: ev.Observation) -> Replicas:
        return replicas_after(replicas, event, lambda broker: self.node(broker).at(event.index).is_down)

    def logs(self, partition: str) -> Track[Logs]:
        """Return the logs of a partition. A rule that checks every append is faster with the ledger."""
        if partition not in self._logs:
            kinds = (*LogSnapshots.KINDS, *LogSnapshots.BACKUPS)
            events = self.select(kinds, lambda event: event.key is None or key_of(event.key) == partition)
            self._logs[partition] = Track(events, Logs(), LogSnapshots(self.header).after)
        return self._logs[partition]

    @cached_property
    def consumers(self) -> Track[Consumers]:
        """The consumers of all groups by name, with the partitions that they believe they own."""
        return Track(self.select((ev.ConsumerState, ev.ConsumerRebalanced, ev.NodeStopped)), {}, consumers_after)

    # --- faults -------------------------------------------------------------------------------------------------------

    @property
    def faults(self) -> list[ev.Injected]:
        """The faults that were not skipped, in order."""
        return [fault for fault in self.all(ev.Injected) if fault.error is None]

    def fault_end_us(self, fault: ev.Injected, with_heal: bool = True) -> int | None:
        """Return when a fault ends: after its duration, at its `until` or at the heal. None if it is permanent."""
        ends_us = [end.time_us for end in self.later(fault.index, ev.EndedEarly) if end.ended == fault.fault]
        if not fault.remains:
            heals = self.later(fault.index, ev.Heal) if with_heal else ()
            ends_us += [fault.time_us + fault.duration_us, *(heal.time_us for heal in heals)]
        return min(ends_us, default=None)
