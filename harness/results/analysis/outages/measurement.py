"""Outages in a history: the intervals in which a service that clients need was unavailable.

    for outage in outages(header, events):
        print(outage.what, outage.key, outage.until_us - outage.from_us, outage.fault, outage.setting)

Four services are measured, each from the moment when it was first available:

- `controller`: the active controller runs, is not paused, and reaches a majority of the current voters (in ZooKeeper
  mode: a server that is part of a quorum).
- `leader`, of each partition: a broker acts as its leader, is not paused, and a client can reach it.
- `writes`, to each partition with acks=all: there is a leader, its ISR has `min.insync.replicas` members, and all of
  them fetch from it. Example: a follower dies, and writes wait until it has left the ISR.
- `coordinator`, of each partition of __consumer_offsets that holds a group: a broker has loaded it, is not paused, and
  a client can reach it.

A node can also be up and not answer. So a time in which the operations of simulated clients failed or waited is an
outage of `clients`, unless those four explain it.

Roles are tracked for each broker, because a deposed leader or coordinator answers clients until it learns of its
successor, and says nothing about that successor. Outages shorter than `SHORTEST_US` (an orderly handover) are left out.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from fencepost.checkers.state.roles import CLAIM_EVENTS, PROCESS_EVENTS, Replica, Replicas
from fencepost.checkers.state.rollbacks import ROLLBACK_EVENTS
from fencepost.checkers.state.timeline import REPLICA_EVENTS, Timeline
from fencepost.harness.results.analysis.outages.observed import Stall, client_of, stalls, usual_wait_us
from fencepost.harness.results.analysis.outages.reachability import Reachability
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.nemesis.core.events import FOLLOWER_MESSAGES

SERVICES = ("controller", "leader", "writes", "coordinator", "clients")
CONTROLLER, LEADER, WRITES, COORDINATOR, CLIENTS = SERVICES
SHORTEST_US = 20_000
#: Used in place of a setting while a new coordinator is still loading its groups.
_LOADING = "loading"
_LAG_TIME = "replica.lag.time.max.ms"
_OF_CONTROLLERS = (*CLAIM_EVENTS, ev.RaftVoters, ev.RaftHighWatermark, ev.MigrationState, *ROLLBACK_EVENTS)
_OF_FAULTS = (ev.Injected, ev.Heal, ev.EndedEarly)


@dataclass(slots=True)
class Outage:
    """An interval in which a service was unavailable. Times are virtual microseconds.

    what: one of `SERVICES`.
    key: the topic-partition; None for the controller.
    ended: False if the outage lasted to the end of the run.
    fault: the kind of the fault that caused it, or else the step of a procedure, such as "step 2 (restart 1)". None if
        no fault had just hit the nodes involved, and no step had begun.
    setting: the property that determined its length, as `name=value`; None unless the history shows that.
    until_back: in a procedure, too few replicas ran for a write, so no failover could end it.
    is_cut_off: the leader ran and kept its session all the time, but no client could reach it.
    """

    what: str
    key: str | None
    from_us: int
    until_us: int
    ended: bool
    fault: str | None
    setting: str | None
    until_back: bool = False
    is_cut_off: bool = False

    @property
    def length_us(self) -> int:
        return self.until_us - self.from_us


class ChangeKind(Enum):
    NEW_CONTROLLER = auto()
    #: A partition has a new leader, and the former one has left the ISR although it is still a replica.
    FAILOVER = auto()
    #: Any other new leader: after a preferred election or a reassignment.
    HANDOVER = auto()
    LEFT_ISR = auto()


class RoleChange(NamedTuple):
    """A node has got a role, or has left an ISR. event: its index. key: the partition, if any.

    former: the node that has lost the role, or its place in the ISR. None for the first controller.
    leader: that of the ISR which a node has left.
    """

    kind: ChangeKind
    event: int
    time_us: int
    node: int
    former: int | None
    key: str | None = None
    leader: int | None = None


class Availability(NamedTuple):
    """The outages of a run, ordered by end time, and the changes of roles in the whole cluster, in their order."""

    outages: list[Outage]
    changes: list[RoleChange]


def availability(timeline: Timeline, end_us: int, shortest_us: int = SHORTEST_US) -> Availability:
    """Analyse a run that ends at `end_us`. Both the `downtime` line and the `fault` lines come from this."""
    observer = _Observer(timeline)
    return Availability(observer.measure(end_us, shortest_us), observer.changes)


def outages(header: Header, events: Sequence[Event], shortest_us: int = SHORTEST_US) -> list[Outage]:
    """Return every outage of a history that has at least this length, ordered by end time."""
    timeline = Timeline.of(header, events)
    found = availability(timeline, events[-1].time_us if events else 0, shortest_us).outages
    if (header.target is None or header.virtual_time) and header.application is None and header.clients:
        found += list(_observed(timeline, events, found, shortest_us))
    return sorted(found, key=lambda outage: outage.until_us)


def _observed(
    timeline: Timeline, events: Sequence[Event], inferred: Sequence[Outage], shortest_us: int
) -> Iterator[Outage]:
    """Yield the stalls that the inferred outages do not explain."""
    reach, usual_us = Reachability(timeline), max(usual_wait_us(timeline.header), SHORTEST_US)
    for stall in stalls(timeline, events):
        unexplained_us = stall.last.time_us - stall.from_us
        at_us = stall.from_us
        for outage in sorted(
            (outage for outage in inferred if outage.key == stall.key), key=lambda outage: outage.from_us
        ):
            unexplained_us -= max(0, min(outage.until_us, stall.last.time_us) - max(outage.from_us, at_us))
            at_us = max(at_us, outage.until_us)
        if unexplained_us > usual_us and stall.last.time_us - stall.from_us >= shortest_us:
            cause = _cause_of(stall, timeline, reach)
            yield Outage(CLIENTS, stall.key, stall.from_us, stall.last.time_us, ended=True, fault=cause, setting=None)


def _cause_of(stall: Stall, timeline: Timeline, reach: Reachability) -> str | None:
    """Return the kind of a fault during a stall: at a replica or the client, or else in the control plane.

    Without one, return a procedure's last step, or else a fault that had just ended at a node that was needed.
    """
    header, began = timeline.header, stall.first.index
    replicas = timeline.replicas(stall.key).at(began) if stall.key else {}
    nodes: list[int | None] = [*sorted(replicas, key=lambda node: not replicas[node].leads)]
    nodes.append(client_of(header, stall.first))
    later = [fault for fault in timeline.faults if began < fault.index < stall.last.index]
    moments = [(began, stall.from_us), *((fault.index, fault.time_us) for fault in later)]
    control_plane = [timeline.controller.at(began).node, *header.controllers, *header.zookeepers]
    for needed in (nodes, control_plane):
        for index, time_us in moments:
            reach.move_to(index, time_us)
            if kind := reach.fault_at(needed, time_us):
                return kind
    reach.move_to(began, stall.from_us)
    return _last_step(timeline, began) or reach.recent_fault_at(nodes if stall.key else control_plane, stall.from_us)


def _last_step(timeline: Timeline, index: int) -> str | None:
    """Return the last step of a procedure that did more than wait, up to the event with this index."""
    return next((step.words for step in timeline.earlier(index + 1, ev.StepBegan) if step.verb != "wait"), None)


@dataclass(slots=True)
class _Partition:
    """The replicas and leaders of a partition whose downtime is measured.

    since: the index of the partition's first event. Earlier events belong to a deleted topic of the same name.
    latest: the replica that has led with the highest epoch, even if it no longer leads.
    led: the id of the last leader that served clients.
    leaders: the brokers that believe that they lead, the lowest leader epoch first.
    """

    since: int
    latest: Replica
    led: int | None = None
    replicas: Replicas = field(default_factory=dict)
    leaders: Sequence[int] = ()

    def take(self, replicas: Replicas) -> None:
        own = {
            node: replica
            for node, replica in replicas.items()
            if replica.start is None or replica.start.index >= self.since
        }
        self.replicas = own
        self.leaders = sorted((node for node in own if own[node].leads), key=lambda node: own[node].epoch)
        if self.leaders and own[self.leaders[-1]].epoch >= self.latest.epoch:
            self.latest = own[self.leaders[-1]]


def _assignment(leader: Replica) -> tuple[Sequence[int], int]:
    """Return the replicas and the min.insync.replicas with which a leader started."""
    start = leader.start
    return (start.replicas, start.min_isr or 1) if isinstance(start, ev.LeaderStart) else ((), 1)


class _Observer:
    """Goes through a timeline, and records an outage while no node provides a service.

    The timeline gives the roles and states of all nodes at any event. After each event that can affect a service, an
    `_update_` method decides whether the service works, and `_record` opens or closes its outage. `gone` names nodes
    that have just stopped or lost a role: a fault there is a likely cause.

    A *hold* is a network fault that stalls only the connections that were open at its start. So a held link counts as
    broken until a commit proves that a message has passed.
    """

    def __init__(self, timeline: Timeline) -> None:
        self._timeline, self._header = timeline, timeline.header
        self._properties = self._header.properties
        self._reach = Reachability(timeline)
        self._controller = timeline.controller.at(-1)
        #: When messages last passed between the active controller and a majority, and between (leader, follower).
        self._quorum_passed_us = 0
        self._fetch_passed_us: dict[tuple[int, int], int] = {}
        self._partitions: dict[str, _Partition] = {}
        #: Both are by (service, partition): the services that have ever worked, and the outages that have not ended.
        self._served: set[tuple[str, str | None]] = set()
        self._open: dict[tuple[str, str | None], Outage] = {}
        #: For each of these, who had the service's roles when it began.
        self._holders: dict[tuple[str, str | None], frozenset[tuple[str, int | None]]] = {}
        self._found: list[Outage] = []
        self.changes: list[RoleChange] = []
        self._asked_to_delete: set[str | None] = set()
        self._index = self._now_us = 0

    def measure(self, end_us: int, shortest_us: int) -> list[Outage]:
        """Return all outages. Those that are still open at `end_us` end there."""
        kinds = (*_OF_CONTROLLERS, *_OF_FAULTS, *PROCESS_EVENTS, *REPLICA_EVENTS, ev.HighWatermark, ev.DeleteTopic)
        for event in self._timeline.all(*kinds):
            self._wait_until(event.time_us)
            self._index = event.index
            self._take(event)
        self._wait_until(end_us)
        for outage in self._open.values():
            outage.until_us, outage.ended = end_us, False
            if self._timeout_us(outage) is not None:
                outage.setting = None  # No timeout has ended it.
        count = int(self._properties.get("offsets.topic.num.partitions", 50))
        with_groups = {
            f"{OFFSETS_TOPIC}-{group_partition(subscription.key, count, self._header.coordinator_hash)}"
            for subscription in self._timeline.all(ev.Subscribe)
        }
        long_enough = (
            outage
            for outage in (*self._found, *self._open.values())
            if outage.length_us >= shortest_us or outage.until_back
        )
        return [outage for outage in long_enough if outage.what != COORDINATOR or outage.key in with_groups]

    # --- events ---------------------------------------------------------------------------------------------------

    def _wait_until(self, now_us: int) -> None:
        """End the network faults that have expired, each at its own end time."""
        while self._reach.next_end_us <= now_us:
            self._now_us = self._reach.next_end_us
            if self._reach.move_to(self._index, self._now_us):
                self._update_all()
        self._now_us = now_us

    def _take(self, event: Event) -> None:
        if isinstance(event, ev.HighWatermark):
            if self._open or self._reach.holds:
                self._committed(event)
        elif isinstance(event, ev.RaftHighWatermark):
            if self._reach.holds and event.node == self._controller.node:
                self._quorum_passed_us = event.time_us
                self._update_controller()
        elif isinstance(event, PROCESS_EVENTS):
            self._process_changed(event)
        elif isinstance(event, _OF_FAULTS):
            if self._reach.move_to(event.index, event.time_us) or isinstance(event, ev.Heal):
                self._update_all()
        elif isinstance(event, _OF_CONTROLLERS):
            self._controller_changed(event)
        elif isinstance(event, ev.KeyedObservation):
            self._role_changed(event)
        elif event.type == INVOKE:  # A topic that a client asked to delete has no outages.
            self._asked_to_delete.add(event.key)
            for name in [name for name in self._partitions if topic_of(name) == event.key]:
                self._forget(name)

    def _process_changed(self, event: ev.Observation) -> None:
        node = event.node
        gone = node if isinstance(event, ev.NodeStopped | ev.NodePaused) else None
        self._controller = self._timeline.controller.at(event.index)
        self._reach.move_to(event.index, event.time_us)
        self._update_controller(gone)
        for name, partition in self._partitions.items():
            if node in partition.replicas or node in partition.latest.isr:
                if isinstance(event, ev.NodeStopped):
                    partition.take(self._timeline.replicas(name).at(event.index))
                self._update_partition(name, gone)

    def _controller_changed(self, event: Event) -> None:
        before, self._controller = self._controller, self._timeline.controller.at(event.index)
        if isinstance(event, ev.ControllerClaimed) and event.node == self._controller.node:
            self._quorum_passed_us = event.time_us
            claims = (change.node for change in reversed(self.changes) if change.kind is ChangeKind.NEW_CONTROLLER)
            self._note(ChangeKind.NEW_CONTROLLER, event.node, next(claims, None))
        if self._controller._replace(waiting=before.waiting) != before or isinstance(event, ev.RaftVoters):
            self._update_controller(event.node if isinstance(event, ev.ControllerRenounced) else None)

    def _role_changed(self, event: ev.KeyedObservation) -> None:
        name = event.key
        if isinstance(event, ev.LeaderStart | ev.CoordinatorLoaded):
            self._partitions.setdefault(name, _Partition(event.index, Replica()))
        if (partition := self._partitions.get(name)) is None:
            return
        before = partition.replicas.get(event.node, Replica())
        former = partition.latest
        partition.take(self._timeline.replicas(name).at(event.index))
        self._compare_leaders(name, former, partition.latest)
        if isinstance(event, ev.ReplicaStopped) and event.deleted and self._ends_partition(event, before):
            self._forget(name)
        elif isinstance(event, ev.FollowerStart) and before.leads:
            # A successor that does not take over is as likely a cause as the leader that resigned.
            self._update_partition(name, event.node, event.leader)
        elif isinstance(event, ev.CoordinatorUnloaded) or (isinstance(event, ev.ReplicaStopped) and before.leads):
            self._update_partition(name, event.node)
        else:
            self._update_partition(name)

    def _compare_leaders(self, name: str, former: Replica, latest: Replica) -> None:
        if former is latest or former.start is None or latest.start is None:
            return
        assigned, _ = _assignment(latest)
        dropped = [node for node in former.isr if node in assigned and node not in latest.isr]
        if latest.start.node != former.start.node:
            kind = ChangeKind.FAILOVER if former.start.node in dropped else ChangeKind.HANDOVER
            self._note(kind, latest.start.node, former.start.node, name)
        for node in dropped:
            self._note(ChangeKind.LEFT_ISR, node, node, name, former.start.node)

    def _note(
        self, kind: ChangeKind, node: int, former: int | None, key: str | None = None, leader: int | None = None
    ) -> None:
        self.changes.append(RoleChange(kind, self._index, self._now_us, node, former, key, leader))

    def _ends_partition(self, event: ev.ReplicaStopped, deleted: Replica) -> bool:
        """Whether the last leader is deleted. A broker that catches up with a deletion leads, follows, and deletes."""
        latest = self._partitions[event.key].latest
        has_led_last = latest.start is not None and latest.start.node == event.node
        return deleted is latest or (has_led_last and topic_of(event.key) in self._asked_to_delete)

    def _committed(self, event: ev.HighWatermark) -> None:
        """End an outage of writes, because the leader has committed records with enough replicas.

        A new outage may begin at once, because the commit does not prove that all followers still run. One may have
        fetched these records just before it went down.
        """
        name, partition = event.key, self._partitions.get(event.key)
        if partition is None or event.node not in partition.leaders:
            return
        leader = partition.replicas[event.node]
        _, min_isr = _assignment(leader)
        if (WRITES, name) in self._open and len(leader.isr) >= min_isr:
            self._record(WRITES, name, works=True, nodes=(), setting=None)
            self._update_partition(name)
        # Each of the records has reached every ISR member since its append, so these connections worked then.
        if not self._reach.holds:
            return
        appends = self._timeline.earlier(event.index, ev.LogAppend, node=event.node, key=name)
        append = next((append for append in appends if append.base_offset < event.high_watermark), None)
        if append is not None and append.role == "leader":
            for member in event.isr or ():
                link = (event.node, member)
                self._fetch_passed_us[link] = max(append.time_us, self._fetch_passed_us.get(link, 0))
            self._update_all()

    def _forget(self, name: str) -> None:
        del self._partitions[name]
        for what in SERVICES:
            self._open.pop((what, name), None)
            self._served.discard((what, name))

    # --- availability ---------------------------------------------------------------------------------------------

    def _serves(self, node: int) -> bool:
        """Whether a broker runs and a client can reach it. A client that is down or paused is no outage."""
        clients = self._header.clients if self._reach.cuts else None
        return self._reach.runs(node) and not (clients and all(self._reach.is_cut(node, client) for client in clients))

    def _update_all(self) -> None:
        self._update_controller()
        for name in self._partitions:
            self._update_partition(name)

    def _update_controller(self, gone: int | None = None) -> None:
        node, reach = self._controller.node, self._reach
        if self._controller.on_zookeeper:
            quorum, timeout = self._timeline.ensemble(before=self._index + 1), "zookeeper.session.timeout.ms"
            # It needs a server that can lead a majority, or follow such a leader.
            leaders = [server for server in quorum if reach.runs(server) and reach.reaches_majority(server, quorum)]
            servers = [server for server in quorum if any(reach.connected(server, leader) for leader in leaders)]
            works = node is not None and any(reach.connected(node, server) for server in servers)
        else:
            quorum, timeout = self._timeline.voters(node, self._index + 1), "controller.quorum.fetch.timeout.ms"
            works = (
                node is not None and reach.runs(node) and reach.reaches_majority(node, quorum, self._quorum_passed_us)
            )
        self._record(CONTROLLER, None, works, (node, gone, *quorum), timeout)

    def _update_partition(self, name: str, *gone: int | None) -> None:
        partition = self._partitions[name]
        if serving := list(filter(self._serves, partition.leaders)):
            partition.led = serving[-1]
        nodes = (partition.led, *gone)
        is_cut_off = not serving and any(map(self._keeps_session, partition.leaders[-1:]))
        takes_over = None if serving or is_cut_off else self._failover_setting(name, partition)
        self._record(LEADER, name, bool(serving), nodes, takes_over, is_cut_off)
        blocked = [self._blocks_writes(name, leader) for leader in serving]
        can_commit = None in blocked
        blocks_newest = blocked[-1] if blocked else None
        missing, setting = blocks_newest or ([], takes_over)
        self._record(WRITES, name, can_commit, (*missing, *nodes), setting)
        if self._header.steps and (outage := self._open.get((WRITES, name))):
            assigned, min_isr = _assignment(partition.latest)
            outage.until_back |= sum(map(self._reach.runs, assigned)) < min(min_isr, len(assigned))
        if name.startswith(OFFSETS_TOPIC):
            works = any(replica.is_coordinator and self._serves(node) for node, replica in partition.replicas.items())
            self._record(COORDINATOR, name, works, nodes, _LOADING if serving else takes_over, is_cut_off)

    def _blocks_writes(self, name: str, leader: int) -> tuple[list[int], str | None] | None:
        """Return the replicas and the setting that prevent a leader from committing; None if it can commit."""
        partition = self._partitions[name]
        own = partition.replicas[leader]
        isr = self._isr_of(name, leader, own)
        missing = [member for member in isr if member != leader and not self._fetches(partition, leader, member)]
        assigned, min_isr = _assignment(own)
        if len(isr) < min_isr:
            # The replicas that left the ISR are the cause, however long ago they left.
            return [*missing, *(replica for replica in assigned if replica not in isr)], "min.insync.replicas"
        if not missing:
            return None
        if all(
            member in partition.replicas and partition.replicas[member].role and self._keeps_session(member)
            for member in missing
        ):
            return missing, _LAG_TIME
        # The shorter of two timeouts removes an unresponsive replica from the ISR.
        timeouts = self._session_timeout, _LAG_TIME
        return missing, min(timeouts, key=lambda name: float(self._properties.get(name, "inf")))

    def _isr_of(self, name: str, leader: int, own: Replica) -> Sequence[int]:
        """On whole Kafka, only a poll shows that the controller has shrunk a leader's ISR within its epoch."""
        if not self._header.is_tapped:
            return own.isr
        shown = self._timeline.last(self._index + 1, ev.LeaderSeen, ev.IsrChanged, node=leader, key=name)
        if isinstance(shown, ev.LeaderSeen | ev.IsrChanged) and shown.leader_epoch == own.epoch:
            return shown.isr
        return own.isr

    def _fetches(self, partition: _Partition, leader: int, member: int) -> bool:
        replica, reach = partition.replicas.get(member) or Replica(), self._reach
        stop = None if replica.role else self._timeline.node(member).at(self._index).stop
        if stop is not None and stop.index > (replica.start.index if replica.start else partition.since):
            return False  # It has not begun to follow since its process stopped.
        passed_us = self._fetch_passed_us.get((leader, member), 0)
        if reach.holds and reach.is_stalled(leader, member, passed_us, FOLLOWER_MESSAGES):
            return False
        return reach.connected(leader, member) and replica.epoch <= partition.replicas[leader].epoch

    def _keeps_session(self, broker: int) -> bool:
        """Whether a broker runs, and reaches the nodes that would end its session."""
        header, active = self._header, self._controller.node
        keepers = header.zookeepers if self._controller.on_zookeeper else header.voters if active is None else [active]
        return any(self._reach.connected(broker, keeper) for keeper in keepers)

    @property
    def _session_timeout(self) -> str:
        return "zookeeper.session.timeout.ms" if self._controller.on_zookeeper else "broker.session.timeout.ms"

    def _failover_setting(self, name: str, partition: _Partition) -> str | None:
        """Return the setting that delays a leader failover: a timeout, or a replication factor of 1."""
        if any(member != partition.led and self._reach.runs(member) for member in partition.latest.isr):
            return self._session_timeout
        assigned, _ = _assignment(partition.latest)
        if len(assigned) == 1:
            offsets = topic_of(name) == OFFSETS_TOPIC
            default = "offsets.topic.replication.factor" if offsets else "default.replication.factor"
            # The topic may have been created with its own factor, or reassigned.
            return default if str(self._properties.get(default, 1)) == "1" else "replication.factor"
        return None

    def _record(
        self,
        what: str,
        key: str | None,
        works: bool,
        nodes: Iterable[int | None],
        setting: str | None,
        is_cut_off: bool = False,
    ) -> None:
        """Close the outage of a service if it works. Otherwise open one, or update the open one.

        nodes: where to look for the fault that caused it, the most likely first.
        setting: the name of the property that determines how long it lasts.
        """
        service = (what, key)
        outage = self._open.get(service)
        if works:
            self._served.add(service)
            if outage is not None:
                del self._open[service]
                outage.until_us = self._now_us
                if not self._has_setting_acted(outage, self._holders.pop(service)):
                    outage.setting = None
                self._found.append(outage)
        elif outage is not None:
            # The latest obstacle counts. Example: writes wait for a replica to leave the ISR, which is then too small.
            outage.setting = outage.setting if setting == _LOADING else self._with_value(setting, key)
            outage.is_cut_off &= is_cut_off
        elif service in self._served:
            self._holders[service] = self._holders_of(key)
            nodes = list(nodes)
            fault = self._reach.fault_at(nodes, self._now_us)
            decides = None if fault is None or setting == _LOADING else self._with_value(setting, key)
            fault = fault or _last_step(self._timeline, self._index) or self._reach.recent_fault_at(nodes, self._now_us)
            self._open[service] = Outage(
                what, key, self._now_us, self._now_us, ended=True, fault=fault, setting=decides, is_cut_off=is_cut_off
            )

    def _holders_of(self, key: str | None) -> frozenset[tuple[str, int | None]]:
        """Return the controller's epoch, or a partition's leader and the members of its ISR."""
        if key is None:
            return frozenset({("epoch", self._controller.epoch)})
        latest = self._partitions[key].latest
        leader = None if latest.start is None else latest.start.node
        isr = latest.isr if leader is None else self._isr_of(key, leader, latest)
        return frozenset({("leader", leader), *(("isr", member) for member in isr)})

    def _has_setting_acted(self, outage: Outage, holders: frozenset[tuple[str, int | None]]) -> bool:
        """A timeout has ended an outage only if a node lost its role, after about that time.

        The timeout counts from the last heartbeat or fetch, which was before the outage began.
        """
        timeout_us = self._timeout_us(outage)
        return timeout_us is None or (
            not holders <= self._holders_of(outage.key) and 2 * outage.length_us >= timeout_us
        )

    def _timeout_us(self, outage: Outage) -> float | None:
        """Return the value of an outage's setting in the run's own time, or None if that is no timeout."""
        name = (outage.setting or "").partition("=")[0]
        return float(self._properties.get(name, 0)) * 1_000 if name.endswith(".ms") else None

    def _with_value(self, setting: str | None, key: str | None) -> str | None:
        if setting is None:
            return None
        assigned, min_isr = _assignment(Replica() if key is None else self._partitions[key].latest)
        if setting == "min.insync.replicas":
            return f"{setting}={min_isr}"
        if setting.endswith("replication.factor"):
            return f"{setting}={len(assigned)}"
        # The run may have shortened the user's timeouts by a factor.
        value, factor = self._properties.get(setting, "?"), self._header.times_divided_by
        return f"{setting}={float(value) * factor:.12g}" if factor > 1 and value != "?" else f"{setting}={value}"
