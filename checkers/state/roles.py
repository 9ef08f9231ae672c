"""What nodes, replicas and consumers are doing at one event. Each `after` returns the state after the next event.

A role is the node's own view: a deposed leader leads until it learns of its successor. All roles end with the process.
"""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.vocabulary.declaration import EMPTY

LEADER, FOLLOWER = "leader", "follower"
PROCESS_EVENTS = (ev.NodeStarted, ev.NodeStopped, ev.NodePaused, ev.NodeResumed)
CLAIM_EVENTS = (ev.ControllerClaimed, ev.ControllerRenounced)


class Node(NamedTuple):
    """The state of a node's process, and its roles, at one event.

    start, stop: the node's latest start and stop events. The other fields are about its current process.
    quorum: its state in the metadata quorum or in ZooKeeper's ensemble.
    claim: the event in which the node became the active controller; None while it does not act as one.
    controller_epoch: the epoch in which it became the controller, or which a ZooKeeper-mode controller has sent it.
    """

    start: ev.NodeStarted | None = None
    stop: ev.NodeStopped | None = None
    is_down: bool = False
    is_paused: bool = False
    quorum: ev.RaftState | ev.ZkState | None = None
    claim: ev.ControllerClaimed | None = None
    controller_epoch: int | None = None

    @property
    def runs(self) -> bool:
        """Whether the node is neither down nor paused."""
        return not self.is_down and not self.is_paused

    @property
    def quorum_epoch(self) -> int:
        """The epoch of `quorum`, or -1."""
        if isinstance(self.quorum, ev.ZkState):
            return self.quorum.current_epoch
        return -1 if self.quorum is None else self.quorum.leader_epoch

    def after(self, event: Event) -> Node:
        match event:
            case ev.NodeStarted():
                return Node(event, self.stop)
            case ev.NodeStopped():
                return Node(self.start, event, is_down=True)
            case ev.NodePaused() | ev.NodeResumed():
                return self._replace(is_paused=isinstance(event, ev.NodePaused))
            case ev.RaftState() | ev.ZkState():
                return self._replace(quorum=event)
            case ev.ControllerClaimed():
                return self._replace(claim=event, controller_epoch=event.controller_epoch)
            case ev.ControllerRenounced():
                return self._replace(claim=None, controller_epoch=event.controller_epoch)
            case ev.RequestAccepted() if event.controller_epoch is not None and self.claim is None:
                return self._replace(controller_epoch=max(event.controller_epoch, self.controller_epoch or 0))
            case ev.ControlRequest() if self.controller_epoch is None and self.runs:  # one that was sent to this node
                return self._replace(controller_epoch=event.controller_epoch)
        return self


class Controller(NamedTuple):
    """Which node is the cluster's active controller at one event.

    In a migration, ZooKeeper mode and the KRaft quorum each elect a controller. The quorum's counts only from its first
    write to ZooKeeper, and until its /controller is deleted in a rollback.

    node: the node that became the controller in the highest epoch; None once it has resigned or stopped.
    waiting_voters: in a migration, the KRaft controllers, until the quorum takes over.
    waiting: the event in which one of them became active. That node becomes `node` at the takeover.
    """

    on_zookeeper: bool
    waiting_voters: tuple[int, ...] = ()
    waiting: ev.ControllerClaimed | None = None
    node: int | None = None
    epoch: int = -1

    def rolled_back(self, voters: tuple[int, ...]) -> Controller:
        """Return the state after a rollback. The voters wait again, because another migration may follow."""
        return self if self.on_zookeeper else Controller(True, voters)

    def after(self, event: Event) -> Controller:
        match event:
            case ev.ControllerClaimed() if event.node in self.waiting_voters:
                return self._replace(waiting=event)
            case ev.ControllerClaimed() if event.controller_epoch >= self.epoch:
                return self._replace(node=event.node, epoch=event.controller_epoch)
            case ev.ControllerRenounced() | ev.NodeStopped() if event.node == self.node:
                return self._replace(node=None)
            case ev.NodeStopped() if self.waiting is not None and event.node == self.waiting.node:
                return self._replace(waiting=None)
            case ev.MigrationState(state="SYNC_KRAFT_TO_ZK") if self.waiting_voters:
                return Controller(False) if self.waiting is None else Controller(False).after(self.waiting)
        return self


class Replica(NamedTuple):
    """A broker's role for one partition.

    role: `LEADER`, `FOLLOWER`, or "" if it does not serve the partition.
    start, epoch: the event in which the broker last became leader or follower, and the leader epoch of that event.
    isr: the committed ISR as a leader knows it.
    is_coordinator: it has loaded the partition's groups.
    """

    role: str = ""
    start: ev.LeaderStart | ev.FollowerStart | ev.LeaderSeen | None = None
    epoch: int = -1
    isr: tuple[int, ...] = ()
    is_coordinator: bool = False

    @property
    def leads(self) -> bool:
        return self.role == LEADER

    def after(self, event: Event) -> Replica:
        match event:
            case ev.LeaderStart():
                return Replica(LEADER, event, event.leader_epoch, tuple(event.isr), self.is_coordinator)
            case ev.FollowerStart():
                return Replica(FOLLOWER, event, event.leader_epoch, (), self.is_coordinator)
            case ev.IsrChanged() if self.role == LEADER:
                return self._replace(isr=tuple(event.isr))
            case ev.ReplicaStopped() if self.start is not None and event.topic_id == self.start.topic_id:
                return self._replace(role="", isr=())
            case ev.CoordinatorLoaded() | ev.CoordinatorUnloaded():
                return self._replace(is_coordinator=isinstance(event, ev.CoordinatorLoaded))
            case ev.NodeStopped():
                return Replica("", self.start, self.epoch)
        return self


Replicas = Mapping[int, Replica]


def replicas_after(replicas: Replicas, event: ev.Observation, is_down: Callable[[int], bool]) -> Replicas:
    """Return the replicas of a partition after an event.

    is_down: whether a broker is down at that event.
    """
    if isinstance(event, ev.NodeStopped) and event.node not in replicas:
        return replicas
    if not isinstance(event, ev.LeaderSeen):
        return {**replicas, event.node: replicas.get(event.node, Replica()).after(event)}
    if any(replica.epoch > event.leader_epoch for replica in replicas.values()):
        return replicas
    # A real broker's metadata still lists a dead broker, until that broker's session has expired.
    seen = dict(replicas)
    for node in sorted(event.replicas):
        if is_down(node):
            role = ""
        elif node == event.node:
            role = LEADER
        else:
            role = FOLLOWER
        isr = tuple(event.isr) if role == LEADER else ()
        seen[node] = replicas.get(node, Replica())._replace(role=role, start=event, epoch=event.leader_epoch, isr=isr)
    return seen


class ConsumerInstance(NamedTuple):
    """One consumer object.

    owned: partition -> the event in which it was assigned.
    rebalanced, state: the consumer's last `consumer-rebalanced` and `consumer-state` events. Real clients record no
        `consumer-state`.
    """

    name: str
    group: str
    node: int
    member: str = ""
    owned: Mapping[str, ev.ConsumerRebalanced] = EMPTY
    rebalanced: ev.ConsumerRebalanced | None = None
    state: ev.ConsumerState | None = None

    @property
    def generation(self) -> int:
        """The generation or member epoch of the consumer's last change of partitions."""
        return -1 if self.rebalanced is None else self.rebalanced.generation

    @property
    def status(self) -> str:
        """The state of the consumer's membership, such as `joined`; "" if it reports none."""
        return "" if self.state is None else self.state.state

    def __str__(self) -> str:
        return f"consumer {self.name} (member {self.member or 'without an id'})"

    def after(self, event: ev.ConsumerState | ev.ConsumerRebalanced) -> ConsumerInstance:
        member = event.member or self.member
        if isinstance(event, ev.ConsumerState):
            return self._replace(member=member, state=event)
        if event.how == "assigned":
            owned = {**self.owned, **{name: event for name in event.partitions if name not in self.owned}}
        else:
            owned = {name: gain for name, gain in self.owned.items() if name not in event.partitions}
        return self._replace(member=member, owned=owned, rebalanced=event)


type Consumers = Mapping[str, ConsumerInstance]


def consumers_after(
    consumers: Consumers, event: ev.ConsumerState | ev.ConsumerRebalanced | ev.NodeStopped
) -> Consumers:
    """Return, by name, the consumers that exist after an event. One ends when it is closed, or with its process."""
    if isinstance(event, ev.NodeStopped):
        return {name: consumer for name, consumer in consumers.items() if consumer.node != event.node}
    consumer = consumers.get(event.consumer, ConsumerInstance(event.consumer, event.key, event.node)).after(event)
    return {
        name: member for name, member in {**consumers, consumer.name: consumer}.items() if member.status != "closed"
    }
