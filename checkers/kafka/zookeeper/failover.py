"""Checks that a new ZooKeeper-mode controller handles the broker failures that its predecessor has left.

*FailoverRemovesDeadBrokers.* Example: broker 1 is the controller and a follower of orders-0, and loses power. Its
successor leaves it in the ISR. If it returns before the leader misses it, it can be elected without its lost records.

*FailoverRemovesDeadBrokers.* It covers only the brokers and partitions that have not changed since the election, and no
topic that a client has asked to delete. A member that is no replica counts too. Kafka's controller overlooks it, and a
later reassignment can elect it (ZK-INTERRUPTED-CANCELLATION).
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_ZOOKEEPER, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

REMOVES_DEAD = Rule(
    "FailoverRemovesDeadBrokers",
    "Before a new controller is ready, it removes the unregistered brokers from each ISR, except its last member.",
    "ReplicaStateMachine",
    modes=WITH_ZOOKEEPER,
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class Failover(BaseChecker):
    """Checks that a new ZooKeeper-mode controller removes dead brokers from the ISRs.

    Each failover costs time in proportion to the ISRs with a dead broker.
    """

    name = "zk-failover"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (REMOVES_DEAD,)
    due = MappingProxyType({REMOVES_DEAD: ev.ControllerReady})
    views = (View.ZOOKEEPER,)
    needs = frozenset({ev.ControllerReady.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._claims: dict[int, ev.ControllerClaimed] = {}
        #: a partition, or a broker's id -> the offset of its last change
        self._changed_at: dict[str | int, int] = {}

    @handles()
    def _on_claimed(self, event: ev.ControllerClaimed) -> None:
        self._claims[event.node] = event

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (changes := self.state.metadata.changes) is not None:
            self._changed_at.update((change.partition, change.offset) for change in changes.partitions)
            self._changed_at.update((change.broker, change.offset) for change in changes.brokers)

    @handles()
    def _on_ready(self, event: ev.ControllerReady) -> None:
        metadata, claim = self.state.metadata, self._claims[event.node]
        self.compared(REMOVES_DEAD)
        for broker, death in metadata.unregistered.items():
            for name in metadata.in_isr_of(broker):
                isr = metadata.partitions[name].isr
                if len(isr) == 1 or max(self._changed_at[broker], self._changed_at[name]) >= claim.next_offset:
                    continue
                if self.is_exempt(REMOVES_DEAD, exemptions.deleted_topic(self.state, name), event, topic_of(name)):
                    continue
                self.report(
                    REMOVES_DEAD,
                    f"Controller {event.node} was ready at {seconds(event.time_us)}, and left broker {broker} in the "
                    f"ISR {list(isr)} of {key_of(name)}. That broker's registration had ended at "
                    f"{seconds(death.time_us)}, before the election",
                    event,
                    (death.index, claim.index),
                    details=Details(nodes=(broker,)),
                )
