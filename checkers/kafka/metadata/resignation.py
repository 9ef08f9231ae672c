"""Checks that a controller gives up its role once another has been elected.

*DeposedControllerResigns.* Example: /controller is deleted, and broker 2 wins the next epoch. Broker 1 keeps its
context, and answers requests from it until it restarts. The limit is the time for ZooKeeper or the quorum to elect a
leader. Only faults on this node, or on its way to a majority of their servers, postpone it.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import has_known_timing
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import Clock, Deadline, DeadlineChecker, timed_rule
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

RESIGNS = timed_rule(
    "DeposedControllerResigns",
    "A controller resigns in bounded time after another has won a later epoch.",
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class Resignations(DeadlineChecker):
    """Runs a clock for each controller that is active beside one of a later epoch."""

    name = "resignations"
    claim = ClaimKind.RECOVERY
    rules = (RESIGNS,)
    due = MappingProxyType({RESIGNS: ev.ControllerClaimed})
    views = (View.QUORUM, View.ZOOKEEPER)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.is_witnessed and has_known_timing(header)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._on_zookeeper = header.mode == "zk"
        self._deadline = Deadline(
            RESIGNS,
            header.recovery_us["quorum"],
            "Controller {node} should have resigned",
            "It has had a successor",
            self._needs,
        )
        #: node -> the epoch in which it is active
        self._active: dict[int, int] = {}

    @handles()
    def _on_claim(self, claim: ev.ControllerClaimed) -> None:
        self.compared(RESIGNS)
        self.stop_all(claim.node)
        # A migration's KRaft controller resigns in the quorum, not in ZooKeeper.
        if not (self._on_zookeeper and self.header.is_migration and claim.node in self.header.controllers):
            self._active[claim.node] = claim.controller_epoch
        newest = max([claim.controller_epoch, *self._active.values()])
        for node, epoch in self._active.items():
            if epoch < newest:
                self.start(self._deadline, claim, node)

    @handles()
    def _on_end(self, event: ev.ControllerRenounced | ev.NodeStopped) -> None:
        self._active.pop(event.node, None)
        self.stop_all(event.node)

    def _needs(self, clock: Clock) -> Iterator[Needs]:
        servers = self.header.zookeepers if self._on_zookeeper else self.state.voters.of(clock.node)
        yield Needs((clock.node,), (servers,), settle_us=self.header.recovery_us["connections"])
