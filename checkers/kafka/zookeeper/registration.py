"""Checks the registrations of ZooKeeper-mode brokers, and what a controller concludes from them.

*RegisteredImpliesOwnedByLiveSession.*
Example: broker 2 crashes and restarts before its old session expires. It finds /brokers/ids/2 and considers itself
registered. The old session expires 10 s later, and the znode is deleted (KAFKA-7165, KAFKA-1387, KAFKA-992).

*IneligibleReplicaRefused.*
Example: broker 3 begins a controlled shutdown, and the controller removes it from the ISR of orders-0. It still
fetches, so the leader proposes it again, and the controller accepts. Writes then wait for a broker that is stopping.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_CLOCKS, MECHANISM, WITH_ZOOKEEPER, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

OWNED_BY_SESSION = Rule(
    "RegisteredImpliesOwnedByLiveSession",
    "A broker considers itself registered only if its current session owns its znode.",
    "KAFKA-7165",
    modes=WITH_ZOOKEEPER,
    assumes=INTACT_CLOCKS,
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class ZkRegistration(BaseChecker):
    """Checks that a broker's registration znode belongs to the broker's own session.

    Takes constant time for each event.
    """

    name = "zk-registration"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (OWNED_BY_SESSION,)
    due = MappingProxyType({OWNED_BY_SESSION: ev.BrokerRegistered})
    views = (View.ZOOKEEPER,)
    needs = frozenset({"broker-registered", "zk-session"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: session -> event of its end
        self._closed: dict[int, int] = {}

    @handles()
    def _on_session(self, event: ev.ZkSession) -> None:
        if event.what == "closed":
            self._closed.setdefault(event.session, event.index)

    @handles()
    def _on_registered(self, event: ev.BrokerRegistered) -> None:
        broker, own, owner = event.node, event.session, event.owner
        self.compared(OWNED_BY_SESSION)
        if owner != own:
            ended = self._closed.get(owner)
            others = () if ended is None else (ended,)
            fate = "has ended" if ended is not None else "will be deleted when that session ends"
            subject = "That session" if ended is not None else "The znode"
            self.report(
                OWNED_BY_SESSION,
                f"At {seconds(event.time_us)} broker {broker} considered itself registered with broker epoch "
                f"{event.broker_epoch}. Its session is {own:#x}, but its znode belongs to "
                f"session {owner:#x}. {subject} {fate}.",
                event,
                others,
            )


REFUSED = Rule(
    "IneligibleReplicaRefused",
    "A controller accepts no ISR with a broker that it knows to be unregistered or shutting down.",
    "KIP-841",
    modes=WITH_ZOOKEEPER,
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class EligibleMembers(BaseChecker):
    """Compares each accepted ISR with the registrations and shutdown requests that this controller has seen."""

    name = "eligible-members"
    claim = ClaimKind.EPOCH_FENCING
    rules = (REFUSED,)
    due = MappingProxyType({REFUSED: ev.AlterPartition})
    views = (View.ZOOKEEPER,)
    needs = frozenset({"broker-list"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (controller, its epoch) -> broker -> broker epoch, as it last read them
        self._registered: dict[tuple[int, int], dict[int, int]] = {}
        #: (controller, its epoch, broker, broker epoch) -> the request for a controlled shutdown
        self._stopping: dict[tuple[int, int, int, int], Event] = {}
        #: controller -> its epoch
        self._epochs: dict[int, int] = {}

    @handles()
    def _on_list(self, event: ev.BrokerList) -> None:
        epoch = self._epochs[event.node] = event.controller_epoch
        self._registered[event.node, epoch] = dict(event.brokers)

    @handles()
    def _on_shutdown(self, event: ev.ControlledShutdown) -> None:
        epoch = self._epochs[event.node] = event.controller_epoch
        self._stopping.setdefault((event.node, epoch, event.broker, event.broker_epoch), event)

    @handles()
    def _on_alter_partition(self, event: ev.AlterPartition) -> None:
        node, isr, epoch = event.node, event.isr, self._epochs.get(event.node)
        self.compared(REFUSED)  # A refusal passes.
        if event.error is not None or event.unchanged or epoch is None:
            return
        registered = self._registered.get((node, epoch), {})
        for member in isr:
            stopping = self._stopping.get((node, epoch, member, registered.get(member, -1)))
            if member in registered and stopping is None:
                continue
            why = "is not registered" if stopping is None else f"began to shut down at {seconds(stopping.time_us)}"
            self.report(
                REFUSED,
                f"At {seconds(event.time_us)} controller {node} accepted the ISR {isr} of {event.key}, "
                f"although it knew that broker {member} {why}.",
                event,
                () if stopping is None else (stopping.index,),
                member,
            )
