"""Checks that the controller refuses the requests of a deposed leader, or of an earlier process of a broker.

*EpochFencing.* An ISR change that the controller accepts has the current leader epoch and the sender's current broker
epoch, and no new ISR member has a stale broker epoch (KIP-903). An accepted heartbeat has the registered broker epoch.
An earlier incarnation gets STALE_BROKER_EPOCH before any other error (KIP-380).

In an event, `current_*` are the controller's epochs, and the others are the request's.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_QUORUM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.metadata.epoch_fencing import EPOCH_FENCING
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: The errors with which the controller responds to an ISR change that it has made.
ACCEPTED = (None, "NEW_LEADER_ELECTED")
STALE_BROKER_EPOCH = "STALE_BROKER_EPOCH"

LIVE_SESSION_KEPT = Rule(
    "LiveSessionKept",
    "A broker's new process cannot register while the session of the previous one is alive.",
    "KIP-631",
    modes=WITH_QUORUM,
    assumes=(),
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class ControllerFencing(BaseChecker):
    """Checks that the controller refuses the requests of a deposed leader, or of a broker's earlier process.

    Takes constant time for each event.
    """

    name = "controller-fencing"
    claim = ClaimKind.EPOCH_FENCING
    rules = (EPOCH_FENCING, LIVE_SESSION_KEPT)
    due = MappingProxyType(
        {EPOCH_FENCING: ev.BrokerHeartbeat | ev.AlterPartition, LIVE_SESSION_KEPT: ev.BrokerRegistration}
    )
    views = (View.WHOLE,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: controller node -> broker -> (broker epoch of its last registration that this controller applied, event)
        self._registered: dict[int, dict[int, tuple[int, int]]] = {}

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._registered.pop(event.node, None)

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        for _, kind, fields in event.records:
            if kind == "RegisterBrokerRecord":
                brokers = self._registered.setdefault(event.node, {})
                brokers[fields["broker_id"]] = (fields["broker_epoch"], event.index)

    @handles()
    def _on_alter_partition(self, event: ev.AlterPartition) -> None:
        node = event.node
        self.compared(EPOCH_FENCING)
        if event.error not in ACCEPTED:
            sent, current = event.broker_epoch, event.current_broker_epoch
            if 0 <= sent < current and event.error != STALE_BROKER_EPOCH:
                self.report(
                    EPOCH_FENCING,
                    f"At {seconds(event.time_us)} controller {node} answered {event.error} to broker {event.broker}, "
                    f"which proposed an ISR for {event.key} with broker epoch {sent}. The registered epoch is "
                    f"{current}, so the answer must be {STALE_BROKER_EPOCH}.",
                    event,
                )
            return
        for name, sent, current in (
            ("leader epoch", event.leader_epoch, event.current_leader_epoch),
            ("broker epoch", event.broker_epoch, event.current_broker_epoch),
        ):
            if sent != current and sent >= 0 and current >= 0:
                self.report(
                    EPOCH_FENCING,
                    f"At {seconds(event.time_us)} controller {node} accepted the ISR {event.isr} for {event.key} "
                    f"from broker {event.broker} with {name} {sent}, but the current one is {current}. "
                    "It must refuse this request.",
                    event,
                    against=self.state.last_committed(event.key, event.index) if name == "leader epoch" else None,
                )
        self._check_members(event)

    def _check_members(self, event: ev.AlterPartition) -> None:
        node = event.node
        registered = self._registered.get(node, {})
        for broker, member_epoch in zip(event.isr, event.broker_epochs or (), strict=False):
            current, index = registered.get(broker, (-1, 0))
            if member_epoch is not None and 0 <= member_epoch < current:
                self.report(
                    EPOCH_FENCING,
                    f"At {seconds(event.time_us)} controller {node} let broker {broker} into the ISR of {event.key} "
                    f"with broker epoch {member_epoch}, although it had applied that broker's registration with epoch "
                    f"{current} (event {index}). The leader saw an earlier incarnation, whose log may be lost.",
                    event,
                    (index,),
                    details=Details(nodes=(broker,)),
                )

    @handles()
    def _on_heartbeat(self, event: ev.BrokerHeartbeat) -> None:
        sent, current = event.broker_epoch, event.current_broker_epoch
        self.compared(EPOCH_FENCING)
        if event.error is None and sent != current:
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} controller {event.node} accepted a heartbeat of broker {event.broker} "
                f"with broker epoch {sent}, but the registered one is {current}. It must refuse this request.",
                event,
            )

    @handles()
    def _on_registration(self, event: ev.BrokerRegistration) -> None:
        silent_us = event.previous_silent_us
        self.compared(LIVE_SESSION_KEPT)
        # The field is set only if the previous incarnation was replaced before its session had expired.
        if event.error is None and silent_us is not None:
            self.report(
                LIVE_SESSION_KEPT,
                f"At {seconds(event.time_us)} controller {event.node} registered broker {event.broker} as "
                f"incarnation {event.incarnation_id}. It had heard from {event.previous_incarnation_id} "
                f"{seconds(silent_us)} earlier, so that session was still alive. It must refuse this registration.",
                event,
            )
