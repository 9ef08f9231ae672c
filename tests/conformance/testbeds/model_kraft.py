"""The model's testbed, which runs a scenario in virtual time."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from fencepost.harness.spec.timing import latencies
from fencepost.histories.recorder import Recorder
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.cluster.simulated_cluster import ClusterSetup, SimulatedCluster
from fencepost.model.configuration.effective import effective_config
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import group
from fencepost.model.protocol.controller import (
    AdminRequest,
    BrokerHeartbeatRequest,
    BrokerRegistrationRequest,
    EnvelopeRequest,
)
from fencepost.model.protocol.data import FetchRequest, MetadataRequest, ProduceRequest
from testbeds.base import NO_VIEW, ClusterView, PartitionView, PendingRequest
from testbeds.groups import SESSION_S, GroupAnswer, GroupRequest, Heartbeat, Join, Sync
from testbeds.kraft import MODELLED, Delay, KRaftTestbed, MetadataRecord, QuorumView

_MOMENT_US, _TIMEOUT_US = 5_000, 60_000_000
_ASKING = 3000


class Requester(Node):
    """Sends one request over its own connection. `answers` gets the response, or None if there is none."""

    def on_start(self) -> None:
        self.answers: list[Any] = []

    def on_answer(self, response: Any) -> None:
        self.answers.append(response)


class ModelRequest[Answer](PendingRequest[Answer]):
    """A request to a node of the model. `read` converts the response, or None, into the answer."""

    def __init__(self, requester: Requester, read: Callable[[Any], Answer]) -> None:
        self._requester = requester
        self._read = read

    def answer(self) -> Answer | None:
        answers = self._requester.answers
        return self._read(answers[0]) if answers else None


def error_of(response: Any) -> str:
    """Return the error's name, "ok" or "no answer"."""
    return "no answer" if response is None else response.error or "ok"


def _group_answer(response: Any) -> GroupAnswer:
    joined = isinstance(response, group.JoinGroupResponse)
    return GroupAnswer(error_of(response), response.generation if joined else -1, response.member_id if joined else "")


class ModelTestbed:
    """The parts that all modes share: time, process faults, and requests to brokers."""

    cluster: SimulatedCluster
    group: str

    def begin(self, cluster: SimulatedCluster) -> None:
        """Start every process."""
        self.cluster = cluster
        self._asked = 0
        cluster.start()

    def now_s(self) -> float:
        return self.cluster.now_us / 1e6

    def let_time_pass(self) -> None:
        self.cluster.run_until(self.cluster.now_us + _MOMENT_US)

    def act(self, act: str, node: int) -> None:
        {
            "pause": self.cluster.pause,
            "resume": self.cluster.resume,
            "kill": self.cluster.kill,
            "terminate": self.cluster.shut_down,
            "start": self.cluster.start_node,
        }[act](node)
        while act == "terminate" and self.cluster.is_running(node):
            self.let_time_pass()

    def ask(self, node: int, request: Any) -> Requester:
        """Send a request. When this returns, it has reached the node's socket."""
        self._asked += 1
        simulation = self.cluster.simulation
        requester = Requester(_ASKING + self._asked, "requester", simulation, self.cluster.network)
        requester.start()
        requester.request(node, "question", request, _TIMEOUT_US, requester.on_answer)
        self.let_time_pass()
        return requester

    def metadata(self, broker: int) -> ClusterView:
        node = self.cluster.node(broker)
        if not node.running or node.paused:
            return NO_VIEW
        answer = self.answer(broker, MetadataRequest())
        return (
            NO_VIEW
            if answer is None
            else ClusterView(
                tuple(sorted(answer.brokers)),
                {
                    f"{topic}-{index}": PartitionView(state.leader, state.leader_epoch, tuple(sorted(state.isr)))
                    for topic, (_, partitions) in answer.topics.items()
                    for index, state in enumerate(partitions)
                },
            )
        )

    def produce(self, broker: int, topic: str, value: str) -> PendingRequest[str]:
        return ModelRequest(self.ask(broker, ProduceRequest(topic, 0, (value,), -1, _TIMEOUT_US)), error_of)

    def values(self, broker: int, topic: str) -> tuple[str, ...]:
        response = self.answer(broker, FetchRequest(topic, 0, None, -1, -1, -1, 0, -1, 0, 0, 1_000_000))
        return tuple(str(record.value) for batch in response.batches for record in batch.records)

    def coordinates(self, broker: int) -> bool:
        node = self.cluster.node(broker)
        if not node.running or node.paused:
            return False
        found = self.answer(broker, group.FindCoordinatorRequest(self.group))
        answer = self.answer(broker, group.OffsetFetchRequest(self.group, (("any", 0),)))
        return found is not None and found.coordinator_id == broker and answer is not None and answer.error is None

    def ask_group(self, broker: int, request: GroupRequest) -> PendingRequest[GroupAnswer]:
        return ModelRequest(self.ask(broker, _group_request(self.group, request)), _group_answer)

    def committed_offset(self, broker: int, topic: str) -> int:
        (entry,) = self.answer(broker, group.OffsetFetchRequest(self.group, ((topic, 0),))).offsets
        return int(entry[1])

    def answer(self, broker: int, request: Any) -> Any:
        """Wait for the response and return it; None if there is none."""
        requester = self.ask(broker, request)
        while not requester.answers:
            self.let_time_pass()
        return requester.answers[0]


def _group_request(name: str, request: GroupRequest) -> Any:
    if isinstance(request, Join):
        session_us = SESSION_S * 1_000_000
        return group.JoinGroupRequest(name, request.member, None, session_us, session_us, request.topics)
    if isinstance(request, Sync):
        assignment = ((request.member, (("consumed", 0),)),)
        return group.SyncGroupRequest(name, request.member, None, request.generation, assignment)
    if isinstance(request, Heartbeat):
        return group.GroupHeartbeatRequest(name, request.member, None, request.generation)
    return group.OffsetCommitRequest(
        name, request.generation, request.member, None, ((("consumed", 0), request.offset, -1),)
    )


class ModelDelay(Delay):
    """Delays a registration by wrapping the controllers' request handlers."""

    def __init__(self, controllers: Sequence[Node], broker: int) -> None:
        self._broker = broker
        self._held: list[Callable[[], None]] = []
        self._is_over = False
        self._heartbeats = 0
        for node in controllers:
            for kind in (BrokerRegistrationRequest, BrokerHeartbeatRequest):
                node.handlers[kind] = partial(self._take, node.handlers[kind])

    def _take(self, handle: Callable[[Any, Reply], None], request: Any, reply: Reply) -> None:
        if isinstance(request, BrokerHeartbeatRequest):
            self._heartbeats += request.broker_id == self._broker
        elif request.broker_id == self._broker and not self._held and not self._is_over:
            self._held.append(partial(handle, request, reply))
            return
        handle(request, reply)

    @property
    def has_begun(self) -> bool:
        return bool(self._held)

    def end(self) -> None:
        self._is_over = True
        self._held.pop()()

    def heartbeats(self) -> int:
        return self._heartbeats


class ModelKRaftTestbed(ModelTestbed, KRaftTestbed):
    """The model's quorum and brokers, with Kafka's default timeouts."""

    def __init__(self, shape: Shape, properties: dict[str, str], patches: tuple[type, ...] = ()) -> None:
        KRaftTestbed.__init__(self)
        config = effective_config("kafka-defaults", {**MODELLED, **properties}, shape.brokers)
        cluster = KRaftCluster(
            ClusterSetup(
                1, shape, config.kafka, config.client, latencies("kafka-defaults"), Composer(patches), Recorder()
            )
        )
        self._nodes = cluster.nodes
        self.controllers, self.brokers = shape.controller_ids(), shape.broker_ids()
        self._read_to = 0
        self.begin(cluster)

    def quorum(self, node: int) -> QuorumView | None:
        raft = self._nodes[node].raft
        if raft is None or self._nodes[node].paused:
            return None
        return QuorumView(-1 if raft.leader_id is None else raft.leader_id, raft.epoch)

    def is_active(self, node: int) -> bool:
        controller = self._nodes[node].controller
        return controller is not None and controller.is_active

    def committed(self) -> list[MetadataRecord]:
        raft = self._nodes[self.leader_of_quorum()].raft
        assert raft is not None
        end_offset = raft.high_watermark or 0
        batches = raft.log.read(self._read_to, end_offset, end_offset)
        self._read_to = max(self._read_to, end_offset)
        return [
            MetadataRecord(batch.epoch, type(record).__name__, _fields(record))
            for batch in batches
            for record in batch.records
        ]

    def delay_registration(self) -> Delay:
        return ModelDelay([self._nodes[node] for node in self.controllers], self.brokers[-1])

    def request_topic(self, controller: int, topic: str, replicas: tuple[int, ...]) -> PendingRequest[str]:
        arguments = {"name": topic, "assignments": [list(replicas)], "configs": {}}
        request = EnvelopeRequest(1, AdminRequest("create-topic", arguments))
        return ModelRequest(self.ask(controller, request), error_of)


def _fields(record: Any) -> dict[str, Any]:
    fields = record._asdict()
    return {"partition_id": fields["partition"], **fields} if "partition" in fields else fields
