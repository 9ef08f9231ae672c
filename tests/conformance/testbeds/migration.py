"""The testbed of a migration: the driver's states, the znodes and the committed records, in one form for both sides."""

from abc import abstractmethod
from collections.abc import Iterator
from itertools import groupby
from typing import Any

from steps.controller import Step

from fencepost.model.metadata.records import NO_LEADER_CHANGE
from fencepost.model.zk_controller import znodes
from testbeds.base import PartitionView, Testbed

#: The settings of both sides, besides Kafka's defaults. No broker session expires.
MODELLED = {
    "zookeeper.session.timeout.ms": "10000",
    "controller.quorum.fetch.timeout.ms": "4000",
    "broker.heartbeat.interval.ms": "1000",
    "broker.session.timeout.ms": "600000",
    "initial.broker.registration.timeout.ms": "600000",
    "auto.leader.rebalance.enable": "false",
    "min.insync.replicas": "1",
}
#: These znodes and their descendants are compared.
COMPARED_PATHS = (
    znodes.CONTROLLER,
    znodes.CONTROLLER_EPOCH,
    znodes.MIGRATION,
    znodes.BROKER_IDS,
    znodes.TOPICS,
    znodes.TOPIC_CONFIGS,
    znodes.BROKER_CONFIGS,
    znodes.ACLS,
    znodes.PRODUCER_ID_BLOCK,
    znodes.DELETE_TOPICS,
    znodes.USER_CONFIGS,
    znodes.CLIENT_CONFIGS,
)
#: Consecutive records of these types may come in any order.
_WITHOUT_ORDER = ("Topic", "Config", "Partition", "PartitionChange", "ProducerIds", "Acl", "Quota", "Credential")


class MigrationTestbed(Testbed):
    """The operations of the migration scenario. controller: the quorum's only voter."""

    controller: int
    #: Each step restarts a process.
    patience_s = 600.0

    def __init__(self) -> None:
        super().__init__()
        self._znodes: dict[str, str] = {}
        self._topic_ids: dict[str, str] = {}
        self._records: list[tuple[object, ...]] = []

    # --- defined by each side -----------------------------------------------------------------------------------------

    @abstractmethod
    def set_up(self, node: int, mode: str) -> None:
        """Set the mode of a stopped node: `HYBRID` or `KRAFT`. For a controller, that turns the migration on or off."""

    @abstractmethod
    def administer(self, broker: int, step: Step) -> str:
        """Send an admin request to a broker. Return the error's name, or "ok"."""

    @abstractmethod
    def first_producer_id(self, broker: int) -> int:
        """Return the next producer id that a broker hands out."""

    @abstractmethod
    def driver_states(self) -> list[str]:
        """Return the states that the migration driver has entered since the controller first started."""

    @abstractmethod
    def tree(self) -> dict[str, tuple[Any, bool]]:
        """Return the znodes with data under `COMPARED_PATHS`: path -> (data in the model's form, is ephemeral)."""

    @abstractmethod
    def new_records(self) -> tuple[tuple[object, ...], ...]:
        """Return the records committed since the last call, in the form of `MetadataState.learn`."""

    @abstractmethod
    def last_offset(self) -> int:
        """Return the offset of the last of these records."""

    # --- shared by both sides -----------------------------------------------------------------------------------------

    def restart(self, node: int, mode: str) -> None:
        """Restart a node in another mode."""
        self.shut_down(node)
        self.set_up(node, mode)
        self.start(node)

    def await_driver(self, state: str) -> None:
        """Wait until the migration driver is in that state."""
        self.until(f"the driver is in {state}", lambda: self.driver_states()[-1:] == [state])

    def await_admission(self, broker: int) -> None:
        """Wait until the quorum has unfenced a restarted broker."""

        def is_admitted() -> bool:
            self._records += self.new_records()
            return ("BrokerChange", broker, False, None) in self._records

        self.until(f"the quorum admits {broker}", is_admitted)

    def await_replicas(self, *topics: str) -> None:
        """Wait until every broker knows all brokers, and sees all replicas in sync."""
        self.await_brokers()
        self.until(
            "all replicas are in sync",
            lambda: all(self._in_sync(self.metadata(broker).partitions, topics) for broker in self.brokers),
        )

    def must_administer(self, broker: int, step: Step) -> None:
        """Send an admin request that must succeed."""
        error = self.administer(broker, step)
        assert error == "ok", f"{step}: {error}"

    def _in_sync(self, partitions: dict[str, PartitionView], topics: tuple[str, ...]) -> bool:
        return {name.rpartition("-")[0] for name in partitions} == set(topics) and all(
            view.isr == self.brokers for view in partitions.values()
        )

    def await_mirror(self) -> None:
        """Wait until /migration shows that ZooKeeper has all committed records."""
        self._records += self.new_records()
        while self.mirrored_offset() < self.last_offset():
            self.let_time_pass()
            self._records += self.new_records()

    def mirrored_offset(self) -> int:
        """Return the offset in /migration; -1 if it does not exist."""
        found = self.tree().get(znodes.MIGRATION)
        return -1 if found is None else int(found[0].kraft_metadata_offset)

    def note_changes(self) -> None:
        """Add the new records and the changed znodes to the transcript."""
        self.note_records()
        self.note_znodes()

    def note_records(self, in_order: bool = True) -> None:
        """Add the new records to the transcript. They are sorted wherever their order can vary."""
        self._records += self.new_records()
        kept = [record for record in self._records if not _is_of_directories(*record)]
        for is_free, records in groupby(kept, lambda record: not in_order or record[0] in _WITHOUT_ORDER):
            lines = [_line(*record) for record in records]
            for line in sorted(lines) if is_free else lines:
                self.note(line)
        self._records.clear()

    def note_znodes(self) -> None:
        """Add the changed znodes to the transcript."""
        before, self._znodes = self._znodes, dict(self._texts())
        for path in sorted({*before, *self._znodes}):
            if before.get(path) != self._znodes.get(path):
                self.note(f"  znode {path}: {self._znodes.get(path, 'is gone')}")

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
        return data if isinstance(data, str) else ", ".join(f"{name} {value}" for name, value in data._asdict().items())


def _is_of_directories(name: object, *fields: object) -> bool:
    """Return whether a record only assigns log directories. The model writes no such records."""
    return name == "PartitionChange" and {
        field[0] for field in fields if isinstance(field, tuple) and _says(field)
    } == {"partition", "topic"}


def _line(name: object, *fields: object) -> str:
    return f"  record {name}: " + ", ".join(_field(field) for field in fields if _says(field))


def _says(field: object) -> bool:
    """Return whether the record sets that field."""
    return not isinstance(field, tuple) or field[1] not in (None, (), NO_LEADER_CHANGE)


def _field(field: object) -> str:
    if not isinstance(field, tuple):
        return str(field)
    name, value = field
    return f"{name} {sorted(value) if name == 'isr' else value}"
