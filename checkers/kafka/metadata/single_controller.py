"""Checks that each controller epoch has one controller, which starts from the complete metadata.

*SingleControllerPerEpoch.* The controller epoch is the quorum's epoch in KRaft mode, and the content of
/controller_epoch in ZooKeeper mode. A node acts as the controller when it claims the epoch, writes metadata, or (in
ZooKeeper mode) sends requests to brokers.

Examples of violations:

- SingleControllerPerEpoch: nodes 101 and 102 both write a TopicRecord in epoch 4. A node that led an epoch before a
  restart has lost its state, and must not act in that epoch again (KAFKA-17333).
- ControllerStateIsPrefix: node 102 claims epoch 5, which begins at offset 90, with its state at offset 88. It misses
  the topic that was created at offset 89, and creates it again.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.header import Header

SINGLE_CONTROLLER = Rule(
    "SingleControllerPerEpoch",
    "At most one process acts as the controller in a controller epoch, and only after it has won that epoch.",
    "KIP-631",
)
PREFIX = Rule(
    "ControllerStateIsPrefix",
    "A controller becomes active only after it has loaded all metadata of earlier epochs.",
    "KAFKA-15345",
)


_ACTIONS = {
    "controller-claimed": "claimed",
    "metadata-write": "wrote metadata in",
    "control-request": "sent a request to a broker in",
}


class SingleController(BaseChecker):
    """Takes constant time for each event."""

    name = "single-controller"
    claim = ClaimKind.SINGLE_CONTROLLER
    rules = (SINGLE_CONTROLLER, PREFIX)
    due = MappingProxyType(
        {SINGLE_CONTROLLER: ev.ControllerClaimed | ev.MetadataWrite | ev.ControlRequest, PREFIX: ev.ControllerClaimed}
    )
    views = (View.QUORUM, View.ZOOKEEPER)
    needs = frozenset({"controller-claimed"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._sees_elections = header.mode != "zk" and header.offers("raft-state")
        #: controller epoch -> (node, event index) of the first action in that epoch
        self._actors: dict[int, tuple[int, int]] = {}
        #: node -> epoch -> event index, for all elections won since the node started, because a claim may be late
        self._won: dict[int, dict[int, int]] = {}

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._won.pop(event.node, None)

    @handles()
    def _on_state(self, event: ev.RaftState) -> None:
        if event.state == "leader":
            self._won.setdefault(event.node, {})[event.leader_epoch] = event.index

    @handles()
    def _check_action(self, event: ev.ControllerClaimed | ev.MetadataWrite | ev.ControlRequest) -> None:
        node, epoch = event.node, event.controller_epoch
        first, index = self._actors.setdefault(epoch, (node, event.index))
        self.compared(SINGLE_CONTROLLER)
        if first != node:
            action = _ACTIONS[event.f]
            self.report(
                SINGLE_CONTROLLER,
                f"At {seconds(event.time_us)} node {node} {action} controller epoch {epoch}, in which node {first} had "
                f"acted (event {index}). An epoch must have only one controller.",
                event,
                (index,),
            )

    @handles()
    def _check_claim(self, event: ev.ControllerClaimed) -> None:
        node, epoch = event.node, event.controller_epoch
        won = self._won.get(node, {})
        index = won.get(epoch, event.index)
        if self._sees_elections and epoch not in won:
            last = f"last won epoch {max(won)} (event {won[max(won)]})" if won else "has won no election"
            self.report(
                SINGLE_CONTROLLER,
                f"At {seconds(event.time_us)} the controller of node {node} became active in epoch {epoch}, but its "
                f"replica {last} since the process started. Only the leader of the quorum's epoch may act.",
                event,
                (index,),
            )
        next_offset, epoch_start = event.next_offset, event.epoch_start_offset
        self.compared(PREFIX)
        if next_offset <= epoch_start:
            self.report(
                PREFIX,
                f"At {seconds(event.time_us)} the controller of node {node} became active in epoch {epoch} with its "
                f"state at offset {next_offset}, although its epoch begins at offset {epoch_start}. Its state lacks "
                "records that were committed earlier.",
                event,
                (index,),
            )
