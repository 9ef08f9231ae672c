"""Who a controller lets into an ISR in ZooKeeper mode.

*IneligibleReplicaRefused.* A controller accepts no ISR with a broker that it knows to be gone or shutting down
(KIP-841). Example: broker 3 has asked controller 1 for a controlled shutdown and is taken out of the ISR of orders-0.
It still fetches, the leader asks to have it back, and the controller agrees: writes wait for a broker that goes away.
"""

from typing import Any

from fencepost.checkers.core.rule import (
    WITH_ZOOKEEPER,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

REFUSED = Rule(
    "IneligibleReplicaRefused",
    "A controller accepts no ISR with a broker that it knows to be unregistered or shutting down.",
    "KIP-841", modes=WITH_ZOOKEEPER)



class EligibleMembers(BaseChecker):
    """Checks the rule above against what each controller itself has seen; memory is that of its list of brokers."""

    name = "eligible-members"
    rules = (REFUSED,)
    views = (View.ZOOKEEPER,)
    needs = frozenset({"broker-list"})
    consumes = frozenset({"broker-list", "controlled-shutdown", "alter-partition"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: (controller, its epoch) -> broker -> broker epoch, as it last read them
        self._registered: dict[tuple[int, int], dict[int, int]] = {}
        #: (controller, its epoch, broker, broker epoch) -> the request for a controlled shutdown
        self._stopping: dict[tuple[int, int, int, int], Event] = {}
        #: controller -> its epoch
        self._epochs: dict[int, int] = {}

    def feed(self, event: Event) -> None:
        node = event.node or 0
        if event.f == "alter-partition":
            if event.error is None and not event.value.get("unchanged") and node in self._epochs:
                self._accepted(event, node, self._epochs[node])
            return
        epochs = event.epochs or {}
        epoch = self._epochs[node] = epochs["controller_epoch"]
        if event.f == "broker-list":
            self._registered[node, epoch] = dict(event.value["brokers"])
        else:
            self._stopping.setdefault((node, epoch, event.value["broker"], epochs["broker_epoch"]), event)

    def _accepted(self, event: Event, node: int, epoch: int) -> None:
        registered = self._registered.get((node, epoch), {})
        for member in event.value["isr"]:
            stopping = self._stopping.get((node, epoch, member, registered.get(member, -1)))
            if member in registered and stopping is None:
                continue
            why = "is not registered" if stopping is None else f"shuts down since {seconds(stopping.time_us)}"
            self.report(
                REFUSED, f"controller {node} accepted the ISR {event.value['isr']} of {event.key} at "
                f"{seconds(event.time_us)}, although it knows that broker {member} {why}", event,
                () if stopping is None else (stopping.index,), member, event.key)
