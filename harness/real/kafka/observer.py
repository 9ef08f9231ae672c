"""What a real cluster tells who asks: which controller leads the quorum in which epoch, and who leads each partition.

Each broker is asked in turn, so that one with an old image shows. What is seen is late, and of several quick changes
only the last is seen; what is written down says no more than that.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Any

from kafka.net.compat import KafkaNetClient
from kafka.protocol.admin import DescribeQuorumRequest
from kafka.protocol.metadata import MetadataRequest

from fencepost.harness.real.kafka.answers import FAILURES
from fencepost.harness.real.kafka.connector import Connector
from fencepost.harness.real.wall_clock import WallRecorder

#: What a history may hold of these.
OBSERVATIONS = ("leader-seen", "raft-state")
_TIMEOUT_MS = 500
_QUORUM = "__cluster_metadata"


class Observer:
    """Asks about some topics, once each time that it is told to `look`; by one thread at a time.

    controller: the one heard of last, None so far. leaders, replicas: of each partition, as known in its newest epoch.
    answered, missed: for each broker, how often it has answered, and how often it has not or was not listed.
    """

    def __init__(
        self, connector: Connector, recorder: WallRecorder, topics: Iterable[str], without_quorum: bool = False
    ) -> None:
        self.controller: int | None = None
        self.leaders: dict[str, int] = {}
        self.replicas: dict[str, list[int]] = {}
        self.answered: Counter[int] = Counter()
        self.missed: Counter[int] = Counter()
        self._connector = connector
        self._recorder = recorder
        self._topics = tuple(topics)
        self._without_quorum = without_quorum
        self._client: KafkaNetClient | None = None
        self._epochs: dict[str, int] = {}
        self._quorum: dict[int, tuple[str, int]] = {}
        #: voter -> the epoch of the leader who said so, and when the voter had fetched from it last
        self._fetched: dict[int, tuple[int, int]] = {}
        #: (broker, partition) -> what it said last
        self._told: dict[tuple[int, str], Any] = {}

    def look(self) -> None:
        """Ask every broker; who does not answer now is asked the next time."""
        try:
            self._client = self._client or self._connector.plain()
            brokers = sorted(broker.node_id for broker in self._client.cluster.brokers())
            self.missed.update(self.answered.keys() - brokers)
            for broker in brokers:
                self._ask(self._client, broker)
        except FAILURES:
            return

    def close(self) -> None:
        """Close the connections."""
        if self._client is not None:
            self._client.close()

    def _ask(self, client: KafkaNetClient, broker: int) -> None:
        try:
            topics = [MetadataRequest.MetadataRequestTopic(name=topic) for topic in self._topics]
            request = MetadataRequest(topics=topics, allow_auto_topic_creation=False)
            answer = client.send_and_receive(broker, request, _TIMEOUT_MS)
            self.answered[broker] += 1
            self._take_metadata(broker, answer)
            if self._without_quorum:
                return
            partition = DescribeQuorumRequest.TopicData.PartitionData(partition_index=0)
            quorum = DescribeQuorumRequest(topics=[
                DescribeQuorumRequest.TopicData(topic_name=_QUORUM, partitions=[partition])])
            self._take_quorum(client.send_and_receive(broker, quorum, _TIMEOUT_MS))
        except FAILURES:
            self.missed[broker] += 1
            # It tells all again once it answers, and so that it is back.
            self._told = {place: told for place, told in self._told.items() if place[0] != broker}

    # --- partitions -------------------------------------------------------------------------------------------------

    def _take_metadata(self, broker: int, answer: Any) -> None:
        if self._without_quorum and answer.controller_id >= 0:  # otherwise brokers name any of them
            self.controller = answer.controller_id
        for topic in answer.topics:
            for partition in topic.partitions:
                if partition.leader_id >= 0:
                    self._take_partition(broker, topic, partition, f"{topic.name}-{partition.partition_index}")

    def _take_partition(self, broker: int, topic: Any, partition: Any, key: str) -> None:
        epoch, isr, replicas = partition.leader_epoch, sorted(partition.isr_nodes), list(partition.replica_nodes)
        if epoch >= self._epochs.get(key, -1):
            self._epochs[key], self.leaders[key], self.replicas[key] = epoch, partition.leader_id, replicas
        told = (str(topic.topic_id), partition.leader_id, epoch, isr)
        if self._told.get((broker, key)) != told:
            self._told[broker, key] = told
            value = {"topic_id": told[0], "isr": isr, "replicas": replicas, "told_by": broker}
            self._recorder.observe(
                0, "leader-seen", partition.leader_id, key, value, None, {"leader_epoch": epoch})

    # --- the quorum -------------------------------------------------------------------------------------------------

    def _take_quorum(self, answer: Any) -> None:
        """The leader answers, whoever was asked. A voter that has fetched since it answered last follows it."""
        for topic in answer.topics:
            for partition in topic.partitions:
                epoch = partition.leader_epoch
                if partition.error_code or epoch < 0:
                    continue
                self.controller = partition.leader_id
                self._enters(partition.leader_id, "leader", partition.leader_id, epoch)
                for voter in partition.current_voters:
                    fetched = (epoch, voter.last_fetch_timestamp)
                    before = self._fetched.get(voter.replica_id, fetched)
                    self._fetched[voter.replica_id] = fetched
                    if voter.replica_id != partition.leader_id and before[0] == epoch and before != fetched:
                        self._enters(voter.replica_id, "follower", partition.leader_id, epoch)

    def _enters(self, node: int, state: str, leader: int, epoch: int) -> None:
        if self._quorum.get(node) != (state, epoch):
            self._quorum[node] = (state, epoch)
            value = {"state": state, "leader": leader, "voted": None, "voter": True}
            self._recorder.observe(0, "raft-state", node, None, value, None, {"leader_epoch": epoch})
