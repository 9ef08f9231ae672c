"""The testbed of ZooKeeper mode: the ensemble's committed changes, in one form for both sides."""

from abc import abstractmethod
from collections.abc import Callable
from typing import NamedTuple

from testbeds.base import NO_PARTITION, PartitionView, PendingRequest, Testbed

#: The settings of the brokers and of the ensemble on both sides, besides Kafka's defaults.
MODELLED = {
    "zookeeper.session.timeout.ms": "4000",
    "auto.leader.rebalance.enable": "false",
    "min.insync.replicas": "1",
    "offsets.topic.replication.factor": "2",
    "offsets.topic.num.partitions": "1",
    "group.initial.rebalance.delay.ms": "0",
}
ENSEMBLE = {"tickTime": "500", "initLimit": "10", "syncLimit": "4"}
#: The resulting session timeout.
SESSION_S = 4.0

CONTROLLER, CONTROLLER_EPOCH, BROKER_IDS = "/controller", "/controller_epoch", "/brokers/ids/"


class PartitionState(NamedTuple):
    """What /brokers/topics/<topic>/partitions/<partition>/state holds."""

    leader: int
    leader_epoch: int
    isr: tuple[int, ...]
    controller_epoch: int


class Change(NamedTuple):
    """A znode after a committed transaction. One transaction may cause several changes.

    value: the broker's id (/controller), the epoch (/controller_epoch) or a `PartitionState`; None for deleted and
    other znodes. version: of its data; -1 if it was deleted. zxid: the transaction's.
    """

    path: str
    value: int | PartitionState | None
    version: int
    zxid: int


class ZkTestbed(Testbed):
    """The operations of scenarios in ZooKeeper mode."""

    def __init__(self) -> None:
        super().__init__()
        self._lines: list[str] = []
        self._partitions: dict[str, PartitionState] = {}
        self._topics: list[str] = []
        self._first_epoch: int | None = None
        #: The broker in /controller according to the log, or None.
        self._controller: int | None = None
        self._controller_epoch = 0
        self._broker_epochs: dict[int, int] = {}

    # --- defined by each side -----------------------------------------------------------------------------------------

    @abstractmethod
    def committed(self) -> list[Change]:
        """Return the changes committed since the last call, in order."""

    @abstractmethod
    def request_topic(self, broker: int, topic: str, replicas: tuple[int, ...]) -> PendingRequest[str]:
        """Ask the controller to create a topic with one partition. The answer is the error's name, or "ok"."""

    @abstractmethod
    def delete_controller(self) -> None:
        """Force an election by deleting /controller."""

    @abstractmethod
    def lose_answer(self, broker: int, path: str) -> Callable[[], bool]:
        """Break the broker's connection after its next write to this path is committed, and before the response.

        The returned function says whether that has happened.
        """

    @abstractmethod
    def keep_session_alive(self, broker: int) -> Callable[[], None]:
        """Keep the broker's session alive after its process dies, until the returned function is called."""

    @abstractmethod
    def runs(self, broker: int) -> bool:
        """Whether the process runs."""

    @abstractmethod
    def stop_replica(
        self, broker: int, controller: int, controller_epoch: int, broker_epoch: int, topic: str, delete: bool
    ) -> str:
        """Send a broker StopReplica for partition 0, in a controller's name. Return the error, or "ok"."""

    @abstractmethod
    def controlled_shutdown(self, receiver: int, broker: int, broker_epoch: int) -> str:
        """Send `receiver` a ControlledShutdown in the name of `broker`. Return the error, or "ok"."""

    # --- shared by both sides -----------------------------------------------------------------------------------------

    def controller(self) -> int | None:
        """Return the broker in /controller, or None."""
        self._read_log()
        return self._controller

    def controller_epoch(self) -> int:
        """What /controller_epoch holds."""
        self._read_log()
        return self._controller_epoch

    def broker_epoch(self, broker: int) -> int:
        """The zxid of the broker's registration."""
        self._read_log()
        return self._broker_epochs[broker]

    def others(self, broker: int) -> tuple[int, ...]:
        """The other brokers."""
        return tuple(other for other in self.brokers if other != broker)

    def recorded(self, partition: str) -> PartitionView:
        """Return a partition's state according to ZooKeeper."""
        self._read_log()
        state = self._partitions.get(partition)
        return NO_PARTITION if state is None else PartitionView(*state[:3])

    def await_controller(self) -> int:
        """Wait until /controller exists, and return its broker."""
        while (controller := self.controller()) is None:
            self.let_time_pass()
        return controller

    def create_at_controller(self, topic: str, *replicas: int) -> str:
        """Ask the controller to create a topic, retrying on NOT_CONTROLLER. Return the error, or "ok"."""
        while (
            answer := self.answered(self.request_topic(self.await_controller(), topic, replicas))
        ) == "NOT_CONTROLLER":
            self.let_time_pass()
        return answer

    def create_topic(self, topic: str, *replicas: int) -> None:
        """Create a topic with one partition, led by its first replica. Wait until all brokers know it.

        The changes that `note_log` reports begin here.
        """
        self.await_brokers()
        self._read_log()
        self._topics.append(topic)
        if self._first_epoch is None:
            self._first_epoch = self._controller_epoch
            self._lines.clear()
        error = self.create_at_controller(topic, *replicas)
        assert error == "ok", f"{topic} is not created: {error}"
        self.until(
            f"{topic}-0 is led by {self.label(replicas[0])}",
            lambda: all(self.view(broker, f"{topic}-0").leader == replicas[0] for broker in self.brokers),
        )

    def note_log(self) -> None:
        """Add the committed changes to the transcript: controllers, registrations, and the scenario's partitions."""
        self._read_log()
        for line in self._lines:
            self.note(line)

    def _read_log(self) -> None:
        for change in self.committed():
            line = self._line(change)
            if line is not None:
                self._lines.append(line)

    def _line(self, change: Change) -> str | None:
        path, value = change.path, change.value
        if path == CONTROLLER:
            self._controller = value if isinstance(value, int) else None
            return f"{CONTROLLER} " + ("is gone" if value is None else f"names {self.label(self._controller or 0)}")
        if path == CONTROLLER_EPOCH and isinstance(value, int):
            self._controller_epoch = value
            return f"{CONTROLLER_EPOCH} is {self._relative(value)}"
        if path.startswith(BROKER_IDS):
            broker_id = int(path.removeprefix(BROKER_IDS))
            broker = self.label(broker_id)
            if change.version == 0:
                self._broker_epochs[broker_id] = change.zxid
            return {-1: f"broker {broker} is gone", 0: f"broker {broker} registers"}.get(change.version)
        if isinstance(value, PartitionState):
            _, _, _, topic, _, index, _ = path.split("/")
            self._partitions[f"{topic}-{index}"] = value
            if topic in self._topics:
                members = ", ".join(sorted(map(self.label, value.isr)))
                return (
                    f"{topic}-{index} has leader {self.label(value.leader)} in epoch {value.leader_epoch} and ISR "
                    f"{members}, by controller epoch {self._relative(value.controller_epoch)}, in version "
                    f"{change.version}"
                )
        return None

    def _relative(self, epoch: int) -> str:
        return f"+{epoch - (self._first_epoch or 0)}"
