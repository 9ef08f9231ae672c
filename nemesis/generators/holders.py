"""The node that a role episode follows, and how it gets and loses its roles (see `role_episodes`)."""

from abc import ABC, abstractmethod
from collections.abc import Sequence

from fencepost.histories.partition_names import topic_of
from fencepost.histories.workload import Op
from fencepost.nemesis.core.events import SYNCED
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators import groups
from fencepost.nemesis.generators.themes.opening import UNTIL_ENDED_US, Opening, node
from fencepost.nemesis.sequences.kraft import Target, hit_by

#: Lists of operations. One client performs those of a list, in their order.
type Scripts = Sequence[Sequence[Op]]

_SLOWDOWNS = ("late-timers", "late-timers", "slow-fsync", "slow-node")
_MARK_US = 100
_DAY_MS = 86_400_000


class Holder(ABC):
    """A node that can hold a role, with the means to move that role.

    target, fellows: the node, and the other nodes with its logs. Both are known after `choose`.
    peers: their type, as in a fault's field `others`.
    slowdowns: the kinds of fault that slow its background work.
    copies_at: the failpoint at which it has copied a part of a leader's log.
    restart_us: after a crash, it can join again after this time.
    return_us: after its start, it has probably caught up after this time.
    """

    target: Target
    fellows: Target
    peers: str
    slowdowns: Sequence[str]
    copies_at: str
    restart_us: int
    return_us: int

    def __init__(self, opening: Opening, clients: Sequence[int], replicas: Sequence[int]) -> None:
        self._opening, self._clients, self._replicas = opening, clients, list(replicas)

    def perform(self, scripts: Scripts) -> None:
        """Share the scripts among the clients."""
        for place, script in enumerate(scripts):
            for operation in script:
                self._opening.perform(self._clients[place % len(self._clients)], operation)

    def move(self, partitions: Sequence[str]) -> None:
        """Begin to move these partitions to random brokers."""
        opening = self._opening
        for partition in partitions:
            replicas = opening.rng.shuffled(opening.brokers)[: len(self._replicas)]
            opening.inject(Fault("reassign-partition", partition=partition, replicas=replicas))

    @abstractmethod
    def choose(self, leads: bool, is_unreplicated: bool) -> None:
        """Begin as a leader or as a follower. is_unreplicated: the episode's topic stays where it is."""

    @abstractmethod
    def noticed_us(self, kind: str) -> int:
        """Return the time after which the others go on without the node, if it is hit by this kind of fault."""

    @abstractmethod
    def take_role(self) -> None:
        """Make it likely that the node leads."""

    @abstractmethod
    def pass_and_return(self) -> None:
        """Take its role away, and give it back as soon as possible."""

    @abstractmethod
    def change_members(self) -> None:
        """Change which nodes have its logs."""


class BrokerHolder(Holder):
    """The first of `replicas`, as a leader of partitions, as their coordinator, and as ZooKeeper mode's controller.

    roles: the partitions, also internal ones, that it gets. own: those of the episode's topic.
    """

    def __init__(
        self,
        opening: Opening,
        clients: Sequence[int],
        replicas: Sequence[int],
        roles: Sequence[str],
        own: Sequence[str],
    ) -> None:
        super().__init__(opening, clients, replicas)
        timing, (first, second, *others) = opening.timing, replicas
        self._roles, self._partitions = roles, [*own, *roles]
        self._as_follower = [second, first, *others]
        self._is_controller = timing.side == "zk" and opening.rng.chance(1, 2)
        self.target, self.fellows = node(first), {**node(second), "and": [node(other) for other in others]}
        self.peers, self.copies_at = "brokers", "broker.follower-appended"
        self.slowdowns = (*_SLOWDOWNS, *["slow-controller"] * 2 * self._is_controller)
        self.restart_us, self.return_us = timing.session_timeout_us, timing.session_timeout_us // 2 + opening.beat_us

    def choose(self, leads: bool, is_unreplicated: bool) -> None:
        self._order(self._roles if is_unreplicated else self._partitions, leads)

    def noticed_us(self, kind: str) -> int:
        opening = self._opening
        return 3 * opening.beat_us if kind == "shutdown" else opening.timing.session_timeout_us + opening.beat_us

    def take_role(self) -> None:
        self._order(self._partitions, leads=True)

    def pass_and_return(self) -> None:
        opening, orders = self._opening, (self._as_follower, self._replicas) * 2
        if self._is_controller:
            self._elect_controller(self._as_follower[0])
            self._elect_controller(self._replicas[0])
        self.perform(
            [
                [step for order in orders for step in (_reassignment(partition, order), _election(partition))]
                for partition in opening.rng.shuffled(self._partitions)
            ]
        )
        opening.wait(3)

    def change_members(self) -> None:
        opening = self._opening
        others = [broker for broker in opening.brokers if broker != self._replicas[0]]
        if len(others) >= len(self._replicas):
            moved = [partition for partition in self._roles if opening.rng.chance(1, 4)]
            self.perform(
                [[_reassignment(partition, opening.rng.shuffled(others)[: len(self._replicas)])] for partition in moved]
            )

    def _order(self, partitions: Sequence[str], leads: bool) -> None:
        order = self._replicas if leads else self._as_follower
        self.perform([[_reassignment(partition, order)] for partition in partitions])
        self._opening.wait(2)
        self.perform([[_election(partition)] for partition in partitions])
        self._opening.wait()
        if self._is_controller:
            self._elect_controller(order[0])

    def _elect_controller(self, winner: int) -> None:
        """The others learn late that /controller is gone."""
        opening = self._opening
        for broker in opening.brokers:
            if broker != winner:
                opening.inject(Fault("hold", opening.beat_us // 2, target=node(broker), others="zookeepers"))
        opening.inject(Fault("delete-controller"))
        opening.wait()


def _reassignment(partition: str, replicas: Sequence[int]) -> Op:
    return Op("reassign", key=partition, replicas=list(replicas))


def _election(partition: str) -> Op:
    return Op("elect-leader", key=partition, election_type="preferred")


class QuorumHolder(Holder):
    """A KRaft controller or a ZooKeeper server. changes_voters: the quorum is dynamic."""

    def __init__(self, opening: Opening, clients: Sequence[int], replicas: Sequence[int], changes_voters: bool) -> None:
        super().__init__(opening, clients, replicas)
        self._group = group = groups.quorum(opening.timing, "")
        self._changes_voters, self._mark = changes_voters, ""
        self.peers, self.copies_at = group.peers, f"{SYNCED}log"
        self.slowdowns = (*_SLOWDOWNS, *["slow-controller"] * 2 * (opening.timing.side == "kraft"))
        self.restart_us, self.return_us = log_uniform(opening.rng, _MARK_US, opening.beat_us), 3 * opening.beat_us

    def choose(self, leads: bool, is_unreplicated: bool) -> None:
        # The tiny pause only names the node for the later faults.
        group = self._group
        self._mark = self._opening.inject(Fault("pause", _MARK_US, target=group.leader if leads else group.follower))
        self.target, self.fellows = hit_by(self._mark), {**group.member, "but": self._mark, "count": "all"}
        self._opening.wait(0, _MARK_US)

    def noticed_us(self, kind: str) -> int:
        is_silent = kind in ("isolate", "pause", "power-loss")
        return 2 * self._opening.beat_us + self._group.timeouts_us[0] * is_silent

    def take_role(self) -> None:
        """The other followers miss a write, and the leader stops. The node then has the longest log."""
        opening, group = self._opening, self._group
        others = {**group.follower, "but": self._mark, "count": "all"}
        opening.inject(Fault("cut-roles", opening.beat_us, target=others, others=self.peers))
        topic, setting = topic_of(opening.timing.partitions[0]), f"retention.ms={_DAY_MS + opening.now_us}"
        opening.inject(Fault("alter-config", opening.beat_us // 2, topic=topic, setting=setting))
        opening.wait(more_us=-opening.beat_us // 8)
        opening.inject(Fault("kill", 4 * opening.beat_us, target={**group.leader, "but": self._mark}))
        opening.wait(4)

    def pass_and_return(self) -> None:
        opening = self._opening
        cut = opening.inject(Fault("cut-roles", UNTIL_ENDED_US, target=self.target, others=self.peers))
        opening.wait(0, self.noticed_us("isolate"))
        opening.end(cut)
        opening.wait(2)
        self.take_role()

    def change_members(self) -> None:
        opening = self._opening
        if self._changes_voters:
            duration_us = opening.rng.between(8, 24) * opening.beat_us
            removal = Fault("remove-controller", duration_us, target={**self._group.member, "but": self._mark})
            opening.inject(opening.rng.choice((Fault("add-controller", duration_us), removal)))
            opening.wait(2)
