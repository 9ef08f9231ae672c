"""Polls a real cluster for the quorum's leader and epoch, and for each partition's leader and ISR.

Every broker is polled, so that one with stale metadata is noticed. Observations are late, and miss all but the last of
several quick changes.

A broker forwards DescribeQuorum over its one connection to the controller, where clients' admin requests would wait
behind it. So the voters are asked directly if their addresses are known.
"""

import time
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

from kafka.net.compat import KafkaNetClient
from kafka.protocol.admin import DescribeQuorumRequest
from kafka.protocol.metadata import MetadataRequest

from fencepost.harness.real.kafka.connection.connector import Connector
from fencepost.harness.real.kafka.connection.failures import FAILURES, name_of
from fencepost.harness.real.kafka.connection.wire import Connection, schema
from fencepost.harness.real.run.wall_clock import WallRecorder
from fencepost.model.protocol import errors

#: The observations that this module records.
OBSERVATIONS = ("leader-seen", "raft-state", "broker-polled")
_REPEAT_S = 1.0
_TIMEOUT_MS = 500
_QUORUM = "__cluster_metadata"


class MetadataObserver:
    """Polls the metadata of some topics on each call of `poll_state`. Not thread-safe.

    voters: the address and port of each controller's plain listener, if they are known.
    controller: the last one reported, or None.
    epochs: those of the quorum in which a leader was seen.
    leaders, replicas: by partition, in the newest known epoch.
    under_replicated: the partitions whose leader reports a replica outside the ISR.
    answered, missed: by broker, how often it answered, and how often it did not or was not listed.
    """

    def __init__(
        self,
        connector: Connector,
        recorder: WallRecorder,
        topics: Iterable[str],
        without_quorum: bool = False,
        voters: Sequence[tuple[str, int]] = (),
    ) -> None:
        self.controller: int | None = None
        self.epochs: set[int] = set()
        self.leaders: dict[str, int] = {}
        self.replicas: dict[str, list[int]] = {}
        self.under_replicated: set[str] = set()
        self.answered: Counter[int] = Counter()
        self.missed: Counter[int] = Counter()
        self._connector = connector
        self._recorder = recorder
        self._topics = tuple(topics)
        self._without_quorum = without_quorum
        self._voters = voters
        self._quorum_epoch = -1
        self._client: KafkaNetClient | None = None
        self._epochs: dict[str, int] = {}
        self._quorum: dict[int, tuple[str, int]] = {}
        #: voter -> the epoch of the leader that reported it, and the time of the voter's last fetch
        self._fetched: dict[int, tuple[int, int]] = {}
        #: (broker, partition) -> the broker's last report
        self._last_reports: dict[tuple[int, str], Any] = {}
        #: broker -> whether it answered the last poll that was recorded, and when that was
        self._recorded: dict[int, tuple[bool, float]] = {}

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
                    self._take_outcome(broker, errors.BROKER_NOT_AVAILABLE)
                    # Otherwise the library learns of the broker's return only after minutes.
                    self._client.poll(_TIMEOUT_MS, self._client.cluster.request_update())
        except FAILURES:
            return

    def poll_quorum(self) -> None:
        """Poll the voters whose addresses are known."""
        for address, port in self._voters:
            self._ask_voter(address, port)

    def answers(self, broker: int) -> bool:
        """Return whether the broker answered its last poll."""
        return broker in self._recorded and self._recorded[broker][0]

    def close(self) -> None:
        if self._client is not None:
            self._client.close()

    def _ask(self, client: KafkaNetClient, broker: int) -> None:
        try:
            topics = [MetadataRequest.MetadataRequestTopic(name=topic) for topic in self._topics]
            request = MetadataRequest(topics=topics, allow_auto_topic_creation=False)
            answer = client.send_and_receive(broker, request, _TIMEOUT_MS)
        except FAILURES as failure:
            self._take_outcome(broker, name_of(failure))
            return
        self._take_outcome(broker, None)
        self._take_metadata(broker, answer)
        if self._without_quorum or self._voters:
            return
        with suppress(*FAILURES):
            partition = DescribeQuorumRequest.TopicData.PartitionData(partition_index=0)
            quorum = DescribeQuorumRequest(
                topics=[DescribeQuorumRequest.TopicData(topic_name=_QUORUM, partitions=[partition])]
            )
            self._take_quorum(client.send_and_receive(broker, quorum, _TIMEOUT_MS))

    def _take_outcome(self, broker: int, error: str | None) -> None:
        has_answered, now_s = error is None, time.monotonic()
        had_answered, recorded_s = self._recorded.get(broker, (None, now_s))
        if has_answered != had_answered or now_s - recorded_s >= _REPEAT_S:
            self._recorded[broker] = has_answered, now_s
            self._recorder.observe(
                time_us=0,  # the recorder sets the time
                f="broker-polled",
                node=broker,
                key=None,
                value={},
                error=error,
                epochs=None,
            )
        if has_answered:
            self.answered[broker] += 1
        else:
            self.missed[broker] += 1
            # Record all of its partitions again when it answers, so that the history shows its return.
            self._last_reports = {place: report for place, report in self._last_reports.items() if place[0] != broker}

    # --- partitions -------------------------------------------------------------------------------------------------

    def _take_metadata(self, broker: int, answer: Any) -> None:
        if self._without_quorum and answer.controller_id >= 0:  # in KRaft mode this is a random broker
            self.controller = answer.controller_id
        for topic in answer.topics:
            for partition in topic.partitions:
                if partition.leader_id >= 0:
                    self._take_partition(broker, topic, partition, f"{topic.name}-{partition.partition_index}")

    def _take_partition(self, broker: int, topic: Any, partition: Any, key: str) -> None:
        epoch, isr, replicas = partition.leader_epoch, sorted(partition.isr_nodes), list(partition.replica_nodes)
        if epoch >= self._epochs.get(key, -1):
            self._epochs[key], self.leaders[key], self.replicas[key] = epoch, partition.leader_id, replicas
            if broker == partition.leader_id and len(isr) < len(replicas):
                self.under_replicated.add(key)
            elif broker == partition.leader_id:
                self.under_replicated.discard(key)
        report = (str(topic.topic_id), partition.leader_id, epoch, isr, replicas)
        if self._last_reports.get((broker, key)) != report:
            self._last_reports[broker, key] = report
            value = {"topic_id": report[0], "isr": isr, "replicas": replicas, "told_by": broker}
            self._recorder.observe(
                time_us=0,  # the recorder sets the time
                f="leader-seen",
                node=partition.leader_id,
                key=key,
                value=value,
                error=None,
                epochs={"leader_epoch": epoch},
            )

    # --- the quorum -------------------------------------------------------------------------------------------------

    def _ask_voter(self, address: str, port: int) -> None:
        api = schema("describe_quorum", 1)
        topic = api.TopicData(topic_name=_QUORUM, partitions=(api.PartitionData(partition_index=0),))
        with suppress(OSError), Connection(port, _TIMEOUT_MS / 1_000, address) as connection:
            self._take_quorum(connection.ask(api.DescribeQuorumRequest(topics=(topic,))))

    def _take_quorum(self, answer: Any) -> None:
        """Record the quorum's leader, and as its follower each voter that has fetched since the last response."""
        for topic in answer.topics:
            for partition in topic.partitions:
                epoch = partition.leader_epoch
                if partition.error_code or epoch < 0:
                    continue
                if epoch >= self._quorum_epoch:  # a deposed leader answers until it resigns
                    self.controller, self._quorum_epoch = partition.leader_id, epoch
                self.epochs.add(epoch)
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
            self._recorder.observe(
                time_us=0,  # the recorder sets the time
                f="raft-state",
                node=node,
                key=None,
                value=value,
                error=None,
                epochs={"leader_epoch": epoch},
            )
