"""A stage on which a cluster moves from ZooKeeper to KRaft: the states of the migration's driver, what ZooKeeper holds,
and what the quorum has committed, in one form for either side."""

from abc import abstractmethod
from collections.abc import Iterator
from itertools import groupby
from typing import Any

from scenarios.stage import PartitionView, Stage
from steps import Step

from fencepost.model.metadata.records import NO_LEADER_CHANGE
from fencepost.model.zk_controller import znodes

#: What both sides are configured with, besides Kafka's own defaults. The quorum fences nobody for being late.
MODELLED = {
    "zookeeper.session.timeout.ms": "10000", "controller.quorum.fetch.timeout.ms": "4000",
    "broker.heartbeat.interval.ms": "1000", "broker.session.timeout.ms": "600000",
    "initial.broker.registration.timeout.ms": "600000", "auto.leader.rebalance.enable": "false",
    "min.insync.replicas": "1",
}
#: What is told of ZooKeeper: these znodes and all below them.
TOLD = (
    znodes.CONTROLLER, znodes.CONTROLLER_EPOCH, znodes.MIGRATION, znodes.BROKER_IDS, znodes.TOPICS,
    znodes.TOPIC_CONFIGS, znodes.BROKER_CONFIGS, znodes.ACLS, znodes.PRODUCER_ID_BLOCK, znodes.DELETE_TOPICS,
    znodes.USER_CONFIGS, znodes.CLIENT_CONFIGS)
#: Records that have no order among them where they follow each other.
_WITHOUT_ORDER = ("Topic", "Config", "Partition", "PartitionChange", "ProducerIds", "Acl", "Quota", "Credential")


class MigrationStage(Stage):
    """What the story of a migration asks. controller: the quorum's only one."""

    controller: int
    #: Each step restarts a process.
    patience_s = 600.0

    def __init__(self) -> None:
        super().__init__()
        self._znodes: dict[str, str] = {}
        self._topic_ids: dict[str, str] = {}
        self._records: list[tuple[object, ...]] = []

    # --- asked --------------------------------------------------------------------------------------------------------

    @abstractmethod
    def set_up(self, node: int, mode: str) -> None:
        """Give a host whose process does not run another configuration: `HYBRID` or `KRAFT`; a controller takes part in
        the migration, or not any more."""

    @abstractmethod
    def administer(self, broker: int, step: Step) -> str:
        """Ask a broker; the error's name, or "ok"."""

    @abstractmethod
    def first_producer_id(self, broker: int) -> int:
        """The next producer id that a broker gives."""

    @abstractmethod
    def driver_states(self) -> list[str]:
        """What the driver has entered so far, since the controller was started for the first time."""

    @abstractmethod
    def tree(self) -> dict[str, tuple[Any, bool]]:
        """What has data at and below `TOLD`: path -> (data in the model's form, whether it is ephemeral)."""

    @abstractmethod
    def new_records(self) -> tuple[tuple[object, ...], ...]:
        """What the quorum has committed since the last time, as `Knowledge.learn` gives it."""

    @abstractmethod
    def last_offset(self) -> int:
        """Where the last of these is."""

    # --- told ---------------------------------------------------------------------------------------------------------

    def restart(self, node: int, mode: str) -> None:
        """What the operator does, one process at a time."""
        self.shut_down(node)
        self.set_up(node, mode)
        self.start(node)

    def await_driver(self, state: str) -> None:
        """Until the migration's driver is in that state."""
        self.until(f"the driver is in {state}", lambda: self.driver_states()[-1:] == [state])

    def await_admission(self, broker: int) -> None:
        """Until the quorum has unfenced a broker that was restarted."""
        def is_admitted() -> bool:
            self._records += self.new_records()
            return ("BrokerChange", broker, False, None) in self._records

        self.until(f"the quorum admits {broker}", is_admitted)

    def await_replicas(self, *topics: str) -> None:
        """Until every broker knows every broker, and that all of their replicas are in sync."""
        self.await_brokers()
        self.until("all replicas are in sync", lambda: all(
            self._in_sync(self.metadata(broker).partitions, topics) for broker in self.brokers))

    def provide(self, broker: int, step: Step) -> None:
        """Ask a broker for what must succeed."""
        error = self.administer(broker, step)
        assert error == "ok", f"{step}: {error}"

    def _in_sync(self, partitions: dict[str, PartitionView], topics: tuple[str, ...]) -> bool:
        return {name.rpartition("-")[0] for name in partitions} == set(topics) and all(
            view.isr == self.brokers for view in partitions.values())

    def await_mirror(self) -> None:
        """Until ZooKeeper holds what the quorum has committed, by /migration."""
        self._records += self.new_records()
        while self.mirrored_offset() < self.last_offset():
            self.let_time_pass()
            self._records += self.new_records()

    def mirrored_offset(self) -> int:
        """What /migration says; -1 without it."""
        found = self.tree().get(znodes.MIGRATION)
        return -1 if found is None else int(found[0].kraft_metadata_offset)

    def tell_changes(self) -> None:
        """What the quorum has committed since the last time, and what has changed in ZooKeeper."""
        self.tell_records()
        self.tell_znodes()

    def tell_records(self, in_order: bool = True) -> None:
        """The first of these; without its order where that is not the same each time."""
        self._records += self.new_records()
        told = [record for record in self._records if not _is_of_directories(*record)]
        for is_free, records in groupby(told, lambda record: not in_order or record[0] in _WITHOUT_ORDER):
            lines = [_line(*record) for record in records]
            for line in sorted(lines) if is_free else lines:
                self.tell(line)
        self._records.clear()

    def tell_znodes(self) -> None:
        """The other."""
        before, self._znodes = self._znodes, dict(self._texts())
        for path in sorted({*before, *self._znodes}):
            if before.get(path) != self._znodes.get(path):
                self.tell(f"  znode {path}: {self._znodes.get(path, 'is gone')}")

    def _texts(self) -> Iterator[tuple[str, str]]:
        for path, (data, is_ephemeral) in self.tree().items():
            yield path, self._text(data) + ", ephemeral" * is_ephemeral

    def _text(self, data: Any) -> str:
        if isinstance(data, znodes.TopicZnode):
            data = data._replace(topic_id=self._topic_ids.setdefault(data.topic_id, f"#{len(self._topic_ids) + 1}"))
        elif isinstance(data, znodes.PartitionStateZnode):
            data = data._replace(isr=tuple(sorted(data.isr)))
        elif isinstance(data, znodes.MigrationZnode):
            data = data._replace(kraft_metadata_offset=min(data.kraft_metadata_offset, 0))
        elif isinstance(data, znodes.BrokerZnode):
            data = data._replace(incarnation_id="")
        return data if isinstance(data, str) else ", ".join(
            f"{name} {value}" for name, value in data._asdict().items())


def _is_of_directories(name: object, *fields: object) -> bool:
    """A change of a partition that says only which log directories its replicas are in; the model has none."""
    return name == "PartitionChange" and {
        field[0] for field in fields if isinstance(field, tuple) and _says(field)} == {"partition", "topic"}


def _line(name: object, *fields: object) -> str:
    return f"  record {name}: " + ", ".join(_field(field) for field in fields if _says(field))


def _says(field: object) -> bool:
    """Whether the record changes or sets that field."""
    return not isinstance(field, tuple) or field[1] not in (None, (), NO_LEADER_CHANGE)


def _field(field: object) -> str:
    if not isinstance(field, tuple):
        return str(field)
    name, value = field
    return f"{name} {sorted(value) if name == 'isr' else value}"
