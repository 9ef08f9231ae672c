"""Reads all of Kafka's metadata from ZooKeeper (ZkMigrationClient.readAllMetadata).

`metadata_records` converts it to records: topics with their ids, partitions with their epochs, configurations, quotas,
credentials, ACLs, and the next free producer id.

"Plan:" marks a method that queues its work as steps of the driver's running event (see `zk_controller.event_manager`).
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.metadata.records import ProducerIdsRecord, RegisterBrokerRecord
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.controller_zk import ControllerZk
from fencepost.model.zk_controller.kafka_zk_client import ZkOutcome
from fencepost.model.zk_controller.metadata_records import MetadataRecords, TreeNode

#: The znodes whose children are read: pending deletions, topics, configurations and ACLs.
PARENTS = (
    znodes.DELETE_TOPICS,
    znodes.TOPICS,
    znodes.TOPIC_CONFIGS,
    znodes.BROKER_CONFIGS,
    znodes.USER_CONFIGS,
    znodes.CLIENT_CONFIGS,
    *znodes.ACL_PARENTS,
)

#: path -> (data, stat), of znodes that exist
Found = dict[str, tuple[Any, zk.Stat]]


class ZooKeeperMetadata:
    """Reads as steps of the driver's events. Every `then` gets the result as its first argument."""

    def __init__(self, store: ControllerZk) -> None:
        self._zk = store

    # --- brokers --------------------------------------------------------------------------------------------------

    def read_brokers(self, then: Callable[..., None]) -> None:
        """Plan: `then(ids)` of all brokers that are registered or have replicas."""
        self._zk.ask([zk.GetChildrenOp(znodes.BROKER_IDS), zk.GetChildrenOp(znodes.TOPICS)], self._read_topics, then)

    def _read_topics(self, outcomes: list[ZkOutcome], then: Callable[..., None]) -> None:
        registered = dict.fromkeys(int(name) for name in outcomes[0].result.value or ())
        topics = [zk.GetDataOp(znodes.topic_path(name)) for name in outcomes[1].result.value or ()]
        self._zk.ask(topics, self._take_replicas, registered, then)

    @staticmethod
    def _take_replicas(outcomes: list[ZkOutcome], brokers: dict[int, None], then: Callable[..., None]) -> None:
        for outcome in outcomes:
            for _, replicas in () if outcome.result.value is None else outcome.result.value.replicas:
                brokers.update(dict.fromkeys(replicas))
        then(sorted(brokers))

    # --- everything -----------------------------------------------------------------------------------------------

    def read_names(self, then: Callable[..., None], *context: Any) -> None:
        """Plan: `then(paths, *context)` of all topics, configurations and ACLs, and of the producer ids."""
        self._zk.ask([zk.GetChildrenOp(parent) for parent in PARENTS], self._take_names, then, context)

    @staticmethod
    def _take_names(outcomes: list[ZkOutcome], then: Callable[..., None], context: tuple[Any, ...]) -> None:
        paths = [
            f"{parent}/{name}"
            for parent, outcome in zip(PARENTS, outcomes, strict=True)
            for name in outcome.result.value or ()
        ]
        then([*paths, znodes.PRODUCER_ID_BLOCK], *context)

    def read(self, paths: list[str], then: Callable[..., None], *context: Any) -> None:
        """Plan: call `then(found, *context)` with those of the znodes that exist, and everything below topics."""
        self._zk.ask([zk.GetDataOp(path) for path in paths], self._read_below_topics, then, context)

    def _read_below_topics(
        self, outcomes: list[ZkOutcome], then: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        found = _found(outcomes)
        below = []
        for path, (data, _) in found.items():
            if path.startswith(f"{znodes.TOPICS}/"):
                topic = path.rpartition("/")[2]
                below.append(znodes.partitions_path(topic))
                for partition, _ in data.replicas:
                    below += [znodes.partition_path(topic, partition), znodes.state_path(topic, partition)]
        self._zk.ask([zk.GetDataOp(path) for path in below], self._join, found, then, context)

    @staticmethod
    def _join(
        outcomes: list[ZkOutcome],
        found: Found,
        then: Callable[..., None],
        context: tuple[Any, ...],
    ) -> None:
        then({**found, **_found(outcomes)}, *context)

    # --- as records -----------------------------------------------------------------------------------------------

    def read_records(self, then: Callable[..., None]) -> None:
        """Plan: call `then(records, in_sync)`, without the topics that are being deleted. See `processes_in_sync`."""
        self._zk.ask(
            [zk.GetChildrenOp(znodes.DELETE_TOPICS), zk.GetChildrenOp(znodes.BROKER_IDS)], self._read_kept, then
        )

    def _read_kept(self, outcomes: list[ZkOutcome], then: Callable[..., None]) -> None:
        deleted, brokers = (dict.fromkeys(outcome.result.value or ()) for outcome in outcomes)
        self.read_names(self._leave_out, deleted, [znodes.broker_path(int(name)) for name in brokers], then)

    def _leave_out(
        self, paths: list[str], deleted: dict[str, None], brokers: list[str], then: Callable[..., None]
    ) -> None:
        # Kafka reads a topic's settings with the topic. An unfinished creation leaves settings without one.
        names = (path.rpartition("/")[2] for path in paths if path.startswith(f"{znodes.TOPIC_CONFIGS}/"))
        missing = [*deleted, *(topic for topic in names if znodes.topic_path(topic) not in paths)]
        gone = {
            path: None for topic in missing for path in (znodes.topic_path(topic), znodes.config_path("topic", topic))
        }
        self.read([*brokers, *(path for path in paths if path not in gone)], self._as_records, then)

    def _as_records(self, found: Found, then: Callable[..., None]) -> None:
        begun = {
            int(path.rpartition("/")[2]): found.pop(path)
            for path in list(found)
            if path.startswith(f"{znodes.BROKER_IDS}/")
        }
        tree: list[TreeNode] = [
            (path, data, stat.version, stat.czxid, stat.mzxid) for path, (data, stat) in found.items()
        ]
        for path, (data, stat) in found.items():
            if path.startswith(f"{znodes.TOPICS}/") and path.count("/") == 3:
                tree += _uninitialised(path.rpartition("/")[2], data, stat, found)
        last_zxid = max((stat.mzxid for _, stat in found.values()), default=0)
        records = [record for _, record in MetadataRecords().resync(tree, last_zxid)]
        taken = [record for record in records if not isinstance(record, RegisterBrokerRecord | ProducerIdsRecord)]
        block = found[znodes.PRODUCER_ID_BLOCK][0]
        if block is not None:
            taken.append(ProducerIdsRecord(block.broker_id, -1, self.next_producer_id(block)))
        then(taken, self.processes_in_sync(found, begun))

    def processes_in_sync(self, found: Found, begun: dict[int, tuple[znodes.BrokerZnode, zk.Stat]]) -> dict[int, str]:
        """Return broker id -> incarnation id, for brokers that registered before all ISRs that list them were written.

        Any other incarnation may have lost data (see `controller`). `begun` holds the brokers' registrations.
        """
        younger = dict.fromkeys(
            member
            for data, stat in found.values()
            if isinstance(data, znodes.PartitionStateZnode)
            for member in data.isr
            if member in begun and begun[member][1].czxid > stat.mzxid
        )
        return {broker_id: data.incarnation_id for broker_id, (data, _) in begun.items() if broker_id not in younger}

    def next_producer_id(self, block: znodes.ProducerIdBlockZnode) -> int:
        """Return the first free producer id: the one after the last allocated block (KAFKA-15552)."""
        return block.first_producer_id + block.block_size


def _found(outcomes: list[ZkOutcome]) -> Found:
    return {
        outcome.operation.path: (outcome.result.value, outcome.result.stat)
        for outcome in outcomes
        if isinstance(outcome.operation, zk.GetDataOp) and outcome.result.stat is not None
    }


def _uninitialised(topic: str, znode: znodes.TopicZnode, stat: zk.Stat, found: Found) -> list[TreeNode]:
    """Invent states for partitions that no controller initialized. They are empty, so all replicas are in sync."""
    return [
        (path, znodes.PartitionStateZnode(replicas[0], 0, 0, replicas), 0, stat.mzxid, stat.mzxid)
        for partition, replicas in znode.replicas
        if (path := znodes.state_path(topic, partition)) not in found
    ]
