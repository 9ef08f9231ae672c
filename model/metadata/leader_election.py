"""The choice of a partition's leader. The controllers of both modes find the candidates, and then decide here."""

from collections.abc import Callable
from typing import Any, NamedTuple

from fencepost.histories.errors import PluginError
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.node import Node


class Election(NamedTuple):
    """What a controller knows when a partition needs another leader.

    partition: such as "orders-0".
    leader: the leader so far, or -1.
    replicas: in the order of the assignment.
    isr: the ISR. It may still have the leader that has failed.
    live: the replicas whose brokers are registered and are not shutting down.
    candidates: the replicas that Kafka would accept, its own choice first. Empty if Kafka would elect nobody.
    eligible: the eligible leader replicas (KIP-966). Empty in ZooKeeper mode.
    """

    partition: str
    leader: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    live: tuple[int, ...]
    candidates: tuple[int, ...]
    eligible: tuple[int, ...] = ()


class LeaderElection(Component):
    """Chooses the leaders of partitions. Each controller has one."""

    def __init__(self, node: Node) -> None:
        self._node = node
        #: Set by the controller.
        self.on_elect_again: Callable[[], None] | None = None

    def choose_leader(self, election: Election) -> int | None:
        """Return the replica that is to lead, or None to elect nobody. One outside the ISR is elected uncleanly."""
        return election.candidates[0] if election.candidates else None

    def must_raise_epoch(self, partition: str, removed: tuple[int, ...]) -> bool:
        """Return whether a KRaft controller raises the leader epoch when it removes replicas, and the leader stays."""
        return True

    def elect_again(self) -> None:
        """Make the controller, if it is active, soon call `choose_leader` for each partition without a leader."""
        if self.on_elect_again is not None:
            self.on_elect_again()

    def subject_of(self, arguments: tuple[Any, ...]) -> str | None:
        return arguments[0] if arguments and isinstance(arguments[0], str) else super().subject_of(arguments)

    def elect(self, election: Election) -> int | None:
        """Return the result of `choose_leader`. Raises PluginError if a plugin has chosen no replica."""
        leader = self.choose_leader(election)
        if leader is not None and (type(leader) is not int or leader not in (*election.replicas, *election.candidates)):
            raise PluginError(f"choose_leader returned {leader!r}; it must be None or one of {election.replicas}")
        return leader
