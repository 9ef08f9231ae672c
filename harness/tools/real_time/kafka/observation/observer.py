"""Polls a real cluster for the quorum's leader and epoch, and for each partition's leader and ISR.

Every broker is polled, so that one with stale metadata is noticed. Observations are late, and miss all but the last of
several quick changes.

A broker forwards DescribeQuorum over its one connection to the controller, where clients' admin requests would wait
behind it. So the voters are asked directly if their addresses are known.
"""

import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

from kafka.net.compat import KafkaNetClient
from kafka.protocol.admin import DescribeQuorumRequest
from kafka.protocol.metadata import MetadataRequest

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import FAILURES, name_of
from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata import ObservedMetadata, PartitionReport
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.model.protocol import errors

_TIMEOUT_MS = 500
_QUORUM = "__cluster_metadata"


class MetadataObserver(ObservedMetadata):
    """Polls the metadata of some topics on each call of `poll_state`. Not thread-safe.

    voters: the address and port of each controller's plain listener, if they are known.
    """

    def __init__(
        self,
        connector: Connector,
        recorder: RunRecorder,
        topics: Iterable[str],
        without_quorum: bool = False,
        voters: Sequence[tuple[str, int]] = (),
    ) -> None:
        super().__init__(recorder, lambda: time.monotonic_ns() // 1_000)
        self._connector = connector
        self._topics = tuple(topics)
        self._without_quorum = without_quorum
        self._voters = voters
        self._client: KafkaNetClient | None = None

    def poll_state(self, brokers: Sequence[int]) -> None:
        """Poll every voter and broker. One that does not answer is polled again in the next call."""
        self.poll_quorum()
        try:
            self._client = self._client or self._connector.plain()
            listed = {broker.node_id for broker in self._client.cluster.brokers()}
            for broker in sorted(listed.union(brokers)):
                if broker in listed:
                    self._ask(self._client, broker)
                else:
                    self.take_outcome(broker, errors.BROKER_NOT_AVAILABLE)
                    # Otherwise the library learns of the broker's return only after minutes.
                    self._client.poll(_TIMEOUT_MS, self._client.cluster.request_update())
        except FAILURES:
            return

    def poll_quorum(self) -> None:
        """Poll the voters whose addresses are known."""
        for address, port in self._voters:
            self._ask_voter(address, port)

    def close(self) -> None:
        if self._client is not None:
            self._client.close()

    def _ask(self, client: KafkaNetClient, broker: int) -> None:
        try:
            topics = [MetadataRequest.MetadataRequestTopic(name=topic) for topic in self._topics]
            request = MetadataRequest(topics=topics, allow_auto_topic_creation=False)
            answer = client.send_and_receive(broker, request, _TIMEOUT_MS)
        except FAILURES as failure:
            self.take_outcome(broker, name_of(failure))
            return
        self.take_outcome(broker, None)
        self._take_metadata(broker, answer)
        if self._without_quorum or self._voters:
            return
        with suppress(*FAILURES):
            partition = DescribeQuorumRequest.TopicData.PartitionData(partition_index=0)
            quorum = DescribeQuorumRequest(
                topics=[DescribeQuorumRequest.TopicData(topic_name=_QUORUM, partitions=[partition])]
            )
            self._take_quorum(client.send_and_receive(broker, quorum, _TIMEOUT_MS))

    # --- partitions -------------------------------------------------------------------------------------------------

    def _take_metadata(self, broker: int, answer: Any) -> None:
        if self._without_quorum and answer.controller_id >= 0:  # in KRaft mode this is a random broker
            self.controller = answer.controller_id
        for topic in answer.topics:
            for partition in topic.partitions:
                if partition.leader_id >= 0:
                    report = PartitionReport(
                        f"{topic.name}-{partition.partition_index}",
                        str(topic.topic_id),
                        partition.leader_id,
                        partition.leader_epoch,
                        sorted(partition.isr_nodes),
                        list(partition.replica_nodes),
                    )
                    self.take_partition(broker, report)

    # --- the quorum -------------------------------------------------------------------------------------------------

    def _ask_voter(self, address: str, port: int) -> None:
        api = schema("describe_quorum", 1)
        topic = api.TopicData(topic_name=_QUORUM, partitions=(api.PartitionData(partition_index=0),))
        with suppress(OSError), Connection(port, _TIMEOUT_MS / 1_000, address) as connection:
            self._take_quorum(connection.ask(api.DescribeQuorumRequest(topics=(topic,))))

    def _take_quorum(self, answer: Any) -> None:
        for topic in answer.topics:
            for partition in topic.partitions:
                if not partition.error_code and partition.leader_epoch >= 0:
                    fetched_ms = {voter.replica_id: voter.last_fetch_timestamp for voter in partition.current_voters}
                    self.take_quorum(partition.leader_id, partition.leader_epoch, fetched_ms)
