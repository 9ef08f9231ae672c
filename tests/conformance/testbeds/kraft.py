"""The testbed of KRaft mode: the quorum's leader and the committed metadata, in one form for both sides."""

from abc import ABC, abstractmethod
from typing import Any, NamedTuple

from fencepost.model.metadata.records import NO_LEADER_CHANGE
from testbeds.base import NO_PARTITION, PartitionView, PendingRequest, Testbed

#: The settings of both sides, besides Kafka's defaults. Leadership moves only when a scenario causes it.
MODELLED = {
    "controller.quorum.fetch.timeout.ms": "4000",
    "broker.heartbeat.interval.ms": "1000",
    "broker.session.timeout.ms": "6000",
    "auto.leader.rebalance.enable": "false",
    "offsets.topic.num.partitions": "1",
    "group.initial.rebalance.delay.ms": "0",
}
#: The quorum's fetch timeout and the broker session timeout above, in seconds.
FETCH_TIMEOUT_S, SESSION_S = 4.0, 6.0


class QuorumView(NamedTuple):
    """The quorum's leader (-1 for none) and epoch, as one node sees them."""

    leader: int
    epoch: int


class MetadataRecord(NamedTuple):
    """A committed record. name: Kafka's; fields: by the model's names; epoch: of the controller that wrote it."""

    epoch: int
    name: str
    fields: dict[str, Any]


class Delay(ABC):
    """Holds one registration back. Later ones pass."""

    @property
    @abstractmethod
    def has_begun(self) -> bool:
        """Whether the registration was sent."""

    @abstractmethod
    def end(self) -> None:
        """Deliver it."""

    @abstractmethod
    def heartbeats(self) -> int:
        """Return how many heartbeats the broker has sent so far."""


class KRaftTestbed(Testbed):
    """The operations of scenarios in KRaft mode.

    controllers, brokers: their ids; a combined node is in both.
    """

    controllers: tuple[int, ...]

    def __init__(self) -> None:
        super().__init__()
        self._topics: dict[Any, str] = {}
        #: partition -> (as the log has it, its partition epoch)
        self._partitions: dict[str, tuple[PartitionView, int]] = {}
        self._lines: list[tuple[int, str, str]] = []

    # --- defined by each side -----------------------------------------------------------------------------------------

    @abstractmethod
    def quorum(self, node: int) -> QuorumView | None:
        """Return a node's view of the quorum; None if it does not answer."""

    @abstractmethod
    def is_active(self, node: int) -> bool:
        """Return whether a controller accepts requests: it leads, and its first record is committed."""

    @abstractmethod
    def committed(self) -> list[MetadataRecord]:
        """Return the records committed since the last call, read from the active controller."""

    @abstractmethod
    def request_topic(self, controller: int, topic: str, replicas: tuple[int, ...]) -> PendingRequest[str]:
        """Ask a controller to create a topic with one partition. The answer is the error's name, or "ok"."""

    @abstractmethod
    def delay_registration(self) -> Delay:
        """Hold the next registration of the last broker back on its way to the active controller."""

    # --- shared by both sides -----------------------------------------------------------------------------------------

    def active_controller(self) -> int | None:
        """Return the active controller with the highest epoch, or None."""
        views = {node: view for node in self.controllers if (view := self.quorum(node)) is not None}
        leaders = [(view.epoch, node) for node, view in views.items() if view.leader == node]
        return max(leaders)[1] if leaders and self.is_active(max(leaders)[1]) else None

    def leader_of_quorum(self) -> int:
        """Wait for an active controller and return it."""
        while (leader := self.active_controller()) is None:
            self.let_time_pass()
        return leader

    def create_topic(self, topic: str, *replicas: int) -> None:
        """Create a topic with one partition, led by its first replica. Wait until all brokers know it."""
        self.await_brokers()
        if not self._topics:
            self.committed()
        error = self.answered(self.request_topic(self.leader_of_quorum(), topic, replicas))
        assert error == "ok", f"{topic} is not created: {error}"
        self.until(
            f"{topic}-0 is led by {self.label(replicas[0])}",
            lambda: all(self.view(broker, f"{topic}-0").leader == replicas[0] for broker in self.brokers),
        )
        self._read_log()

    def provide_offsets_topic(self) -> None:
        """Create __consumer_offsets, unless an earlier scenario has."""
        self.await_brokers()
        if self.view(self.brokers[0], "__consumer_offsets-0") == NO_PARTITION:
            self.answered(self.request_topic(self.leader_of_quorum(), "__consumer_offsets", self.brokers))
        while any(self.view(broker, "__consumer_offsets-0") == NO_PARTITION for broker in self.brokers):
            self.let_time_pass()

    def registrations(self, broker: int) -> int:
        """Return how often a broker has registered since the scenario's topic was created."""
        self._read_log()
        return sum(line.startswith(f"broker {self.label(broker)} registers") for *_, line in self._lines)

    def recorded(self, partition: str) -> PartitionView:
        """Return a partition's state according to the metadata log."""
        self._read_log()
        return self._partitions[partition][0]

    def note_log(self, controllers: bool = False) -> None:
        """Add the committed changes of brokers and partitions to the transcript, from the topic's creation on.

        controllers: include the controller epochs. Consecutive changes of several partitions are sorted by name,
        because Kafka writes them in any order.
        """
        self._read_log()
        epochs = sorted({epoch for epoch, *_ in self._lines})
        run: list[tuple[str, str]] = []
        for epoch, partition, line in self._lines:
            if not partition:
                self._note_sorted(run)
            run.append((partition, f"controller epoch +{epochs.index(epoch)}: {line}" if controllers else line))
            if not partition:
                self._note_sorted(run)
        self._note_sorted(run)

    def _note_sorted(self, run: list[tuple[str, str]]) -> None:
        for _, line in sorted(run, key=lambda entry: entry[0]):
            self.note(line)
        run.clear()

    def _read_log(self) -> None:
        for record in self.committed():
            partition, line = self._line(record)
            if line:
                self._lines.append((record.epoch, partition, line))

    def _line(self, record: MetadataRecord) -> tuple[str, str]:
        """Return the record's partition and its line for the transcript. Either may be empty."""
        fields = record.fields
        if record.name == "RegisterBrokerRecord":
            return "", f"broker {self.label(fields['broker_id'])} registers{', fenced' * fields['fenced']}"
        if record.name == "BrokerRegistrationChangeRecord":
            changes = []
            if fields["fenced"] is not None:
                changes.append("is fenced" if fields["fenced"] else "is unfenced")
            if fields["in_controlled_shutdown"]:
                changes.append("shuts down")
            # From 4.3 on, a broker reports its cordoned log directories (KIP-1066). Directories are not compared.
            if not changes and fields.get("cordoned_log_dirs") is not None:
                return "", ""
            return "", f"broker {self.label(fields['broker_id'])} {' and '.join(changes)}"
        if record.name == "TopicRecord":
            self._topics[fields["topic_id"]] = fields["name"]
        elif record.name in ("PartitionRecord", "PartitionChangeRecord") and fields["topic_id"] in self._topics:
            return self._partition_line(f"{self._topics[fields['topic_id']]}-{fields['partition_id']}", fields)
        return "", ""

    def _partition_line(self, partition: str, fields: dict[str, Any]) -> tuple[str, str]:
        (leader, leader_epoch, isr), partition_epoch = self._partitions.get(partition, (NO_PARTITION, -1))
        if fields["leader"] != NO_LEADER_CHANGE:
            leader, leader_epoch = fields["leader"], leader_epoch + 1
        if fields["isr"] is not None:
            isr = tuple(sorted(fields["isr"]))
        partition_epoch += 1
        self._partitions[partition] = PartitionView(leader, leader_epoch, isr), partition_epoch
        members = ", ".join(sorted(map(self.label, isr)))
        return partition, (
            f"{partition} has leader {self.label(leader)} in epoch {leader_epoch} and ISR {members}, in "
            f"partition epoch {partition_epoch}"
        )
