"""Checks which brokers a ZooKeeper-mode controller accepts in an ISR (IneligibleReplicaRefused).

Example: broker 3 begins a controlled shutdown, and the controller removes it from the ISR of orders-0. It still
fetches, so the leader proposes it again, and the controller accepts. Writes then wait for a broker that is stopping.
"""

from typing import Any

from fencepost.checkers.core.observations import AlterPartition
from fencepost.checkers.core.rule import WITH_ZOOKEEPER, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

REFUSED = Rule(
    "IneligibleReplicaRefused",
    "A controller accepts no ISR with a broker that it knows to be unregistered or shutting down.",
    "KIP-841",
    modes=WITH_ZOOKEEPER,
)


class EligibleMembers(BaseChecker):
    """Compares each accepted ISR with the registrations and shutdown requests that this controller has seen."""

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
            if event.error is None and not AlterPartition(event).unchanged and node in self._epochs:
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
        isr = AlterPartition(event).isr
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
                event.key,
            )
