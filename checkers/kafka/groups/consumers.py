"""The base class of the checkers that follow what each consumer owns, from the events of clients."""

from typing import Any

from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC

CONSUMER_STATE, REBALANCED = "consumer-state", "consumer-rebalanced"


class Consumer:
    """One consumer object.

    owned: partition -> the event in which it was assigned.
    rebalanced, state: its last `consumer-rebalanced` and `consumer-state`. Real clients record only the first.
    """

    __slots__ = ("group", "member", "name", "node", "owned", "rebalanced", "state")

    def __init__(self, event: ev.ConsumerEvent) -> None:
        self.name: str = event.consumer
        self.group = event.key
        self.node = event.node
        self.member = ""
        self.owned: dict[str, ev.ConsumerRebalanced] = {}
        self.rebalanced: ev.ConsumerRebalanced | None = None
        self.state: ev.ConsumerState | None = None

    @property
    def generation(self) -> int:
        """The generation or member epoch of its last change of partitions."""
        return -1 if self.rebalanced is None else self.rebalanced.generation

    @property
    def status(self) -> str:
        """The state of its membership, such as `joined`; "" if it reports none."""
        return "" if self.state is None else str(self.state.state)

    def __str__(self) -> str:
        return f"consumer {self.name} (member {self.member or 'without an id'})"


class ConsumerChecker(BaseChecker):
    """A subclass consumes `CONSUMES`, and passes these events to `follow`."""

    CONSUMES = frozenset({CONSUMER_STATE, REBALANCED, "node-stopped"})
    needs = frozenset({REBALANCED})

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return bool(header.get("reports_rebalances")) or header.get("target") == "kafka"

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: The consumers that are not closed, by name.
        self.consumers: dict[str, Consumer] = {}

    def follow(self, event: Event) -> Consumer | None:
        """Update the consumers, and return the one that the event is about."""
        if isinstance(event, ev.NodeStopped):
            self.consumers = {name: one for name, one in self.consumers.items() if one.node != event.node}
            return None
        assert isinstance(event, ev.ConsumerState | ev.ConsumerRebalanced)
        consumer = self.consumers.setdefault(event.consumer, Consumer(event))
        consumer.member = event.member or consumer.member
        if isinstance(event, ev.ConsumerState):
            consumer.state = event
            if event.state == "closed":
                del self.consumers[consumer.name]
            return consumer
        consumer.rebalanced = event
        for partition in event.partitions:
            if event.how == "assigned":
                consumer.owned.setdefault(partition, event)
            else:
                consumer.owned.pop(partition, None)
        return consumer

    def consumers_of(self, group: str) -> list[Consumer]:
        return [consumer for consumer in self.consumers.values() if consumer.group == group]

    def has_lost_records(self, topic: str = OFFSETS_TOPIC) -> bool:
        """Return whether committed records of the topic are lost. Other rules decide whether that is expected."""
        return any(
            log.topic == topic and (log.known_losses or log.forked or log.pending)
            for log in self.state.ledger.partitions.values()
        )


def topic_of(partition: str) -> str:
    return partition.rpartition("-")[0]
