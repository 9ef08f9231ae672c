"""The real testbed, and its variant for KRaft mode."""

import re
import select
import time
from collections.abc import Callable, Sequence
from datetime import timedelta
from io import BytesIO
from typing import Any

from kio.records.readers import read_batch
from kio.records.schema import NewRecordBatch, Record
from kio.records.writers import write_new_batch
from real_side.administrator import Administrator
from real_side.broker import NOW
from real_side.controller import METADATA_TOPIC_ID, error_name
from real_side.controller_proxy import ControllerProxy
from real_side.node import CLUSTER_ID
from steps.controller import Step

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from testbeds.base import NO_PARTITION, NO_VIEW, PATIENCE_S, ClusterView, PartitionView, PendingRequest
from testbeds.groups import SESSION_S, Commit, GroupAnswer, GroupRequest, Heartbeat, Join, Sync
from testbeds.kraft import Delay, KRaftTestbed, MetadataRecord, QuorumView
from testbeds.kraft_nodes import KRaftNodes

_TIMEOUT, _NOTHING = timedelta(seconds=PATIENCE_S), timedelta(0)
#: The timeout of a read-only request to a running node.
_QUESTION_S = 5.0
_FENCED = {-1: False, 0: None, 1: True}
_CONTROL_BATCH = 0x20
_UNKNOWN_BROKER = 99


class RealRequest[Answer](PendingRequest[Answer]):
    """A request over its own connection. `read` converts the response, or None if the connection closed."""

    def __init__(self, port: int, request: Any, read: Callable[[Any], Answer]) -> None:
        self._connection = Connection(port, PATIENCE_S)
        self._kind = type(request)
        self._read = read
        self._connection.send(request)

    def answer(self) -> Answer | None:
        if not select.select([self._connection], [], [], 0)[0]:
            return None
        with self._connection:
            try:
                return self._read(self._connection.answer(self._kind))
            except ConnectionError:
                return self._read(None)

    def drop(self) -> None:
        """Close the connection."""
        self._connection.close()


def named(code: Callable[[Any], Any]) -> Callable[[Any], str]:
    """Return a reader of the error code that `code` selects. It gives the name, "ok", or "no answer"."""
    return lambda response: "no answer" if response is None else error_name(code(response)) or "ok"


class RealTestbed:
    """The parts that all modes share: time, and requests to brokers."""

    group: str

    def port_of(self, broker: int) -> int:
        raise NotImplementedError

    def answers(self, node: int) -> bool:
        """Return whether the node's process is alive and not paused."""
        raise NotImplementedError

    def now_s(self) -> float:
        return time.monotonic()

    def let_time_pass(self) -> None:
        time.sleep(0.02)

    def ask(self, node: int, port: int, request: Any) -> Any:
        """Return the node's response; None if it does not answer."""
        if not self.answers(node):
            return None
        try:
            with Connection(port, _QUESTION_S) as connection:
                return connection.ask(request)
        except OSError:
            return None

    def metadata(self, broker: int) -> ClusterView:
        api = schema("metadata", 12)
        answer = self.ask(
            broker,
            self.port_of(broker),
            api.MetadataRequest(
                topics=None, allow_auto_topic_creation=False, include_topic_authorized_operations=False
            ),
        )
        return (
            NO_VIEW
            if answer is None
            else ClusterView(
                tuple(sorted(one.node_id for one in answer.brokers)),
                {
                    f"{topic.name}-{state.partition_index}": PartitionView(
                        state.leader_id, state.leader_epoch, tuple(sorted(state.isr_nodes))
                    )
                    for topic in answer.topics
                    for state in topic.partitions
                },
            )
        )

    def produce(self, broker: int, topic: str, value: str, index: int = 0) -> PendingRequest[str]:
        api, batch = schema("produce", 9), BytesIO()
        record = Record(attributes=0, timestamp=NOW, offset=0, key=None, value=value.encode(), headers=())
        write_new_batch(
            batch, NewRecordBatch(producer_id=-1, producer_epoch=-1, base_sequence=-1, records=(record,), attributes=0)
        )
        partition = api.PartitionProduceData(index=index, records=batch.getvalue())
        return RealRequest(
            self.port_of(broker),
            api.ProduceRequest(
                transactional_id=None,
                acks=-1,
                timeout=_TIMEOUT,
                topic_data=(api.TopicProduceData(name=topic, partition_data=(partition,)),),
            ),
            named(lambda answer: answer.responses[0].partition_responses[0].error_code),
        )

    def values(self, broker: int, topic: str, index: int = 0) -> tuple[str, ...]:
        api = schema("fetch", 12)
        partition = api.FetchPartition(
            partition=index,
            current_leader_epoch=-1,
            fetch_offset=0,
            last_fetched_epoch=-1,
            log_start_offset=0,
            partition_max_bytes=1 << 20,
        )
        answer = self.ask(
            broker,
            self.port_of(broker),
            api.FetchRequest(
                replica_id=-1,
                max_wait=_NOTHING,
                min_bytes=0,
                topics=(api.FetchTopic(topic=topic, partitions=(partition,)),),
                forgotten_topics_data=(),
            ),
        )
        records = answer.responses[0].partitions[0].records or b""
        return tuple(record.value.decode() for batch in batches(records) for record in batch.records)

    def coordinates(self, broker: int) -> bool:
        find, fetch = schema("find_coordinator", 4), schema("offset_fetch", 7)
        port = self.port_of(broker)
        found = self.ask(broker, port, find.FindCoordinatorRequest(key_type=0, coordinator_keys=(self.group,)))
        answer = self.ask(broker, port, fetch.OffsetFetchRequest(group_id=self.group, topics=None, require_stable=True))
        return (
            found is not None
            and found.coordinators[0].node_id == broker
            and answer is not None
            and not answer.error_code.value
        )

    def ask_group(self, broker: int, request: GroupRequest) -> PendingRequest[GroupAnswer]:
        if isinstance(request, Join):
            return RealRequest(self.port_of(broker), _join(self.group, request), _joined)
        if isinstance(request, Commit):
            error = named(lambda answer: answer.topics[0].partitions[0].error_code)
            wire = _commit(self.group, request)
        else:
            error = named(lambda answer: answer.error_code)
            wire = _member_request(self.group, request)
        return RealRequest(self.port_of(broker), wire, lambda answer: GroupAnswer(error(answer)))

    def committed_offset(self, broker: int, topic: str) -> int:
        api = schema("offset_fetch", 7)
        asked = api.OffsetFetchRequestTopic(name=topic, partition_indexes=(0,))
        answer = self.ask(
            broker,
            self.port_of(broker),
            api.OffsetFetchRequest(group_id=self.group, topics=(asked,), require_stable=True),
        )
        return int(answer.topics[0].partitions[0].committed_offset)


def create_topic_request(topic: str, replicas: tuple[int, ...], configs: dict[str, str] | None = None) -> Any:
    """CreateTopics for one partition with these replicas."""
    api = schema("create_topics", 7)
    assignment = api.CreatableReplicaAssignment(partition_index=0, broker_ids=replicas)
    return api.CreateTopicsRequest(
        timeout=_TIMEOUT,
        topics=(
            api.CreatableTopic(
                name=topic,
                num_partitions=-1,
                replication_factor=-1,
                assignments=(assignment,),
                configs=tuple(
                    api.CreatableTopicConfig(name=name, value=value) for name, value in (configs or {}).items()
                ),
            ),
        ),
    )


def _join(group: str, request: Join) -> Any:
    """Use a version without the extra round trip for the member id (KIP-394)."""
    api, session = schema("join_group", 3), timedelta(seconds=SESSION_S)
    protocol = api.JoinGroupRequestProtocol(name="fencepost", metadata=" ".join(request.topics).encode())
    return api.JoinGroupRequest(
        group_id=group,
        session_timeout=session,
        rebalance_timeout=session,
        member_id=request.member,
        protocol_type="fencepost",
        protocols=(protocol,),
    )


def _joined(answer: Any) -> GroupAnswer:
    error = named(lambda response: response.error_code)(answer)
    return GroupAnswer(error, answer.generation_id, answer.member_id) if error == "ok" else GroupAnswer(error)


def _member_request(group: str, request: Sync | Heartbeat) -> Any:
    if isinstance(request, Heartbeat):
        return schema("heartbeat", 3).HeartbeatRequest(
            group_id=group, generation_id=request.generation, member_id=request.member
        )
    api = schema("sync_group", 3)
    assignment = api.SyncGroupRequestAssignment(member_id=request.member, assignment=b"everything")
    return api.SyncGroupRequest(
        group_id=group, generation_id=request.generation, member_id=request.member, assignments=(assignment,)
    )


def _commit(group: str, request: Commit) -> Any:
    api = schema("offset_commit", 8)
    partition = api.OffsetCommitRequestPartition(
        partition_index=0, committed_offset=request.offset, committed_metadata=""
    )
    return api.OffsetCommitRequest(
        group_id=group,
        generation_id_or_member_epoch=request.generation,
        member_id=request.member,
        topics=(api.OffsetCommitRequestTopic(name="consumed", partitions=(partition,)),),
    )


class RealDelay(Delay):
    """Delays a registration in the proxies between the broker and the controllers."""

    def __init__(self, proxies: Sequence[ControllerProxy]) -> None:
        self._proxies = proxies
        for proxy in proxies:
            proxy.hold_registrations()

    @property
    def has_begun(self) -> bool:
        begun = any(proxy.holds for proxy in self._proxies)
        if begun:
            for proxy in self._proxies:
                proxy.let_pass()
        return begun

    def end(self) -> None:
        for proxy in self._proxies:
            proxy.release()

    def heartbeats(self) -> int:
        return sum(proxy.heartbeats for proxy in self._proxies)


class RealKRaftTestbed(RealTestbed, KRaftTestbed):
    """Real controllers and brokers."""

    def __init__(self, nodes: KRaftNodes, schemas: MetadataSchemas) -> None:
        KRaftTestbed.__init__(self)
        self._nodes = nodes
        self._schemas = schemas
        self.controllers, self.brokers = nodes.controllers, nodes.brokers
        self._read_to = self._last_epoch = 0

    def act(self, act: str, node: int) -> None:
        self._nodes.act(act, node)

    def answers(self, node: int) -> bool:
        return self._nodes.answers(node)

    def port_of(self, broker: int) -> int:
        return self._nodes.broker_ports[broker]

    def view(self, broker: int, partition: str) -> PartitionView:
        """A real broker shows new metadata before it has acted on it. Its own leadership counts only from then on."""
        view = super().view(broker, partition)
        return view if view.leader != broker or self._leads(broker, partition, view.leader_epoch) else NO_PARTITION

    def administer(self, step: Step) -> None:
        """Let broker 1 take an admin request, which must succeed."""
        with Connection(self.port_of(1)) as connection:
            assert Administrator(connection).do(step) == (None, ())

    def await_isr(self, partition: str, *isr: int) -> None:
        """Wait until broker 1 reports that ISR."""
        self.until(f"the ISR of {partition} is {isr}", lambda: self.view(1, partition).isr == isr)

    def _leads(self, broker: int, partition: str, leader_epoch: int) -> bool:
        api, (topic, _, index) = schema("offset_for_leader_epoch", 4), partition.rpartition("-")
        asked = api.OffsetForLeaderPartition(
            partition=int(index), current_leader_epoch=leader_epoch, leader_epoch=leader_epoch
        )
        request = api.OffsetForLeaderEpochRequest(
            replica_id=-1, topics=(api.OffsetForLeaderTopic(topic=topic, partitions=(asked,)),)
        )
        answer = self.ask(broker, self.port_of(broker), request)
        return answer is not None and not answer.topics[0].partitions[0].error_code.value

    def quorum(self, node: int) -> QuorumView | None:
        """Fetch as an observer in the past epoch 0. The response names the leader and the epoch."""
        partition = self._fetch(node, 0, 0, 0)
        return (
            None
            if partition is None
            else QuorumView(partition.current_leader.leader_id, partition.current_leader.leader_epoch)
        )

    def is_active(self, node: int) -> bool:
        """Send a heartbeat of an unknown broker. Only an inactive controller answers NOT_CONTROLLER."""
        api = schema("broker_heartbeat", 1)
        answer = self.ask(
            node,
            self._nodes.controller_ports[node],
            api.BrokerHeartbeatRequest(
                broker_id=_UNKNOWN_BROKER,
                broker_epoch=0,
                current_metadata_offset=0,
                want_fence=True,
                want_shut_down=False,
            ),
        )
        return answer is not None and error_name(answer.error_code) != "NOT_CONTROLLER"

    def committed(self) -> list[MetadataRecord]:
        found: list[MetadataRecord] = []
        while True:
            leader = self.leader_of_quorum()
            view = self.quorum(leader)
            data = view and self._fetch(leader, view.epoch, self._read_to, self._last_epoch)
            if not data or data.error_code.value:
                continue
            for batch in batches(data.records or b""):
                if batch.base_offset + batch.last_offset_delta >= data.high_watermark:
                    break
                if not batch.attributes & _CONTROL_BATCH:
                    found += [self._record(batch.partition_leader_epoch, record.value) for record in batch.records]
                self._read_to = batch.base_offset + batch.last_offset_delta + 1
                self._last_epoch = batch.partition_leader_epoch
            else:
                if self._read_to >= data.high_watermark:
                    return found
                continue
            return found

    def _fetch(self, node: int, epoch: int, offset: int, last_epoch: int) -> Any:
        api = schema("fetch", 13)
        partition = api.FetchPartition(
            partition=0,
            current_leader_epoch=epoch,
            fetch_offset=offset,
            last_fetched_epoch=last_epoch,
            log_start_offset=0,
            partition_max_bytes=1 << 20,
        )
        answer = self.ask(
            node,
            self._nodes.controller_ports[node],
            api.FetchRequest(
                cluster_id=CLUSTER_ID,
                replica_id=-1,
                max_wait=_NOTHING,
                min_bytes=0,
                topics=(api.FetchTopic(topic_id=METADATA_TOPIC_ID, partitions=(partition,)),),
                forgotten_topics_data=(),
            ),
        )
        return answer.responses[0].partitions[0] if answer and answer.responses else None

    def _record(self, epoch: int, value: bytes) -> MetadataRecord:
        name, fields = self._schemas.decode(value)
        fields = {re.sub(r"(?<!^)(?=[A-Z])", "_", field).lower(): value for field, value in fields.items()}
        if name == "BrokerRegistrationChangeRecord":
            fields["fenced"] = _FENCED[fields["fenced"]]
        return MetadataRecord(epoch, name, fields)

    def delay_registration(self) -> Delay:
        return RealDelay(tuple(self._nodes.proxies.values()))

    def request_topic(self, controller: int, topic: str, replicas: tuple[int, ...]) -> PendingRequest[str]:
        return RealRequest(
            self._nodes.controller_ports[controller],
            create_topic_request(topic, replicas),
            named(lambda answer: answer.topics[0].error_code),
        )


def batches(content: bytes) -> list[Any]:
    """The record batches in the bytes of a fetch."""
    found, at = [], 0
    while at < len(content):
        batch, size = read_batch(content, at)
        found.append(batch)
        at += size
    return found
