"""Reads the offsets of a group older than Kafka 0.9: from ZooKeeper, or from both stores with dual commit.

A dual commit first goes to the offsets coordinator, without member id or generation, and then to ZooKeeper. A crash
between the two writes leaves the stores different. A reader takes the larger offset.
"""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from fencepost.model.protocol import errors
from fencepost.model.protocol.group import OffsetFetchRequest, OffsetFetchResponse, TopicPartition
from fencepost.model.zk_client.client_node import ZkClientNode
from fencepost.model.zk_client.offset_znodes import OffsetZnodes, Readings


class Fetched(NamedTuple):
    """The result of an offset fetch.

    offsets: -1 for a partition without one; with dual commit, the larger of the two.
    readings: the offsets in ZooKeeper.
    kafka, coordinator_epoch: the coordinator's response; None without dual commit.
    """

    offsets: dict[TopicPartition, int]
    readings: Readings
    kafka: dict[TopicPartition, int] | None = None
    coordinator_epoch: int | None = None


class StoredOffsets:
    def __init__(self, client: ZkClientNode, znodes: OffsetZnodes, group: str) -> None:
        self._client = client
        self._znodes = znodes
        self._group = group

    def fetch(
        self,
        partitions: Sequence[TopicPartition],
        require_stable: bool,
        principal: str,
        then: Callable[..., None],
        *args: Any,
    ) -> None:
        """Read once, then call `then(Fetched or None, error or None, *args)`."""
        if self._client.consumer_config.dual_commit_enabled:
            request = OffsetFetchRequest(self._group, tuple(partitions), require_stable, principal)
            self._client.coordinators.find(self._group, None, self._ask, request, then, args)
        else:
            self._znodes.read(partitions, self._on_znodes, None, then, args)

    def _ask(
        self, coordinator: int | None, request: OffsetFetchRequest, then: Callable[..., None], args: tuple[Any, ...]
    ) -> None:
        client = self._client
        if coordinator is None:
            then(None, errors.COORDINATOR_NOT_AVAILABLE, *args)
            return
        client.ask(coordinator, "group", request, self._on_kafka, coordinator, then, args)

    def _on_kafka(
        self, response: OffsetFetchResponse | None, coordinator: int, then: Callable[..., None], args: tuple[Any, ...]
    ) -> None:
        error = errors.DISCONNECTED if response is None else response.error
        self._client.coordinators.note_answer(self._group, coordinator, error)
        if response is None or error is not None:
            then(None, error, *args)
        else:
            partitions = [partition for partition, _ in response.offsets]
            self._znodes.read(partitions, self._on_znodes, response, then, args)

    @staticmethod
    def _on_znodes(
        readings: Readings, response: OffsetFetchResponse | None, then: Callable[..., None], args: tuple[Any, ...]
    ) -> None:
        in_zookeeper = {partition: reading[0] for partition, reading in readings.items()}
        if response is None:
            then(Fetched(in_zookeeper, readings), None, *args)
            return
        kafka = dict(response.offsets)
        larger = {partition: max(offset, in_zookeeper[partition]) for partition, offset in kafka.items()}
        then(Fetched(larger, readings, kafka, response.coordinator_epoch), None, *args)
