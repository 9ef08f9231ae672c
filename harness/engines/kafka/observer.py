"""Records what the Java observer (`java/observer/Observer.java`) reports of the servers."""

import json
from collections.abc import Callable, Container, Iterable, Mapping
from typing import Any

from fencepost.checkers.state.metadata_view import identity
from fencepost.harness.engines.kafka.evidence.messages import NO_TOPIC_ID
from fencepost.harness.engines.kafka.evidence.zookeeper_sessions import Session
from fencepost.harness.engines.kafka.programs import ProgramCluster
from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT, CONTROLLER_PORT
from fencepost.harness.engines.servers.observation.metadata import ObservedMetadata, PartitionReport
from fencepost.harness.engines.servers.zookeeper_servers import CLIENT_PORT, ServerStates, status_in
from fencepost.histories.header import CONTROLLER_READER_HOST, OBSERVER_HOST
from fencepost.histories.partition_names import is_stand_in_id, topic_of
from fencepost.model.zk_controller import znodes
from fencepost.nemesis.kinds.kind import servers as servers_of

_ANSWER_US = 20_000_000
_STALE_EPOCH = 0
#: A controller answers the first in its event queue, and the second in its Raft client, even as a standby.
CONTROLLER_PROBES = ("ListPartitionReassignments", "DescribeQuorum")


class VirtualObserver(ObservedMetadata):
    """The counterpart of both Java programs that poll.

    listed: the partitions in each broker's last answer.
    known_brokers: how many brokers that answer had.
    zookeeper_states: `leading`, `following` or `looking`, of each server that has answered its last poll.
    voters: the directory id of each voter, as the quorum's leader has last reported them.
    probed: each controller with each of `CONTROLLER_PROBES` that it has answered.
    """

    def __init__(self, cluster: ProgramCluster) -> None:
        super().__init__(cluster.recorder, lambda: cluster.clock.now_us)
        self.listed: dict[int, list[str]] = {}
        self.known_brokers: dict[int, int] = {}
        self.zookeeper_states: dict[int, str] = {}
        self.voters: dict[int, str] = {}
        self.probed: set[tuple[int, str]] = set()
        self._cluster = cluster
        self._servers = ServerStates(cluster)
        self._controller_epoch = 0
        #: The answers to Fencepost's requests, by their kind.
        self._answers: dict[str, Mapping[str, Any]] = {}
        #: What to call when each session has been ended.
        self._expiring: dict[int, Callable[[], None]] = {}
        self._on_written: Callable[[str, str | None], None] = lambda *_: None
        cluster.programs[OBSERVER_HOST] = cluster.programs[CONTROLLER_READER_HOST] = self

    def command(self) -> list[str]:
        return ["fencepost.kafka.Observer", self._addresses(servers_of(self._cluster))]

    def watch(self, node: int) -> None:
        """Poll a server too that has joined the cluster."""
        self._cluster.clock.jvm.tell(OBSERVER_HOST, self._addresses([node]))

    def probe(self, controllers: Iterable[int]) -> None:
        """Send each controller the requests of `CONTROLLER_PROBES`, until it has answered them."""
        addresses = {node: f"{self._cluster.listening_name(node)}:{CONTROLLER_PORT}" for node in controllers}
        self._cluster.clock.jvm.tell(OBSERVER_HOST, json.dumps({"probed": addresses}))

    def _addresses(self, among: Container[int]) -> str:
        cluster = self._cluster
        servers = {
            role: {node: f"{cluster.host(node).address}:{port}" for node in nodes if node in among}
            for role, nodes, port in (
                ("brokers", cluster.brokers, BROKER_PORT),
                ("voters", cluster.controllers, CONTROLLER_PORT),
                ("zookeepers", cluster.zookeepers, CLIENT_PORT),
            )
        }
        return json.dumps(servers)

    def has_started(self) -> None:
        """Do nothing: it starts only once."""

    def has_exited(self, code: int) -> None:
        self._cluster.distrust(f"the observer of the servers exited with code {code}")

    def receive(self, message: Mapping[str, Any]) -> None:
        cluster, node = self._cluster, message.get("node", 0)
        match message["kind"]:
            case "metadata":
                self._take_metadata(node, message)
            case "silent":
                self.take_outcome(node, message["error"])
            case "quorum" if cluster.is_on_zookeeper:
                pass  # the quorum of a migration does not decide yet, or no longer
            case "quorum":
                self.take_leader(node, message["epoch"])
                if node == self.controller:
                    self.voters = dict(message["voters"])
            case "zookeeper":
                self.zookeeper_states.pop(node, None)
                if (status := status_in(message["answer"])) is not None:
                    self.zookeeper_states[node] = status.state
                    self._servers.take(node, status)
            case "controller":
                if message["epoch"] > self._controller_epoch:  # a server that lags may still show an earlier one
                    self.controller, self._controller_epoch = node, message["epoch"]
            case "session-ended":
                self._expiring.pop(message["session"], lambda: None)()
            case "znode-written":
                self._answers["znode-written"] = message
                self._on_written(message["path"], message["error"])
            case "probed":
                self.probed.add((node, message["request"]))
            case "failed":
                cluster.distrust(f"the observer of the servers failed: {message['why']}")
            case kind:
                self._answers[kind] = message

    def _take_metadata(self, broker: int, message: Mapping[str, Any]) -> None:
        self.take_outcome(broker, None)
        self.known_brokers[broker] = message["brokers"]
        if message["partitions"] is not None:
            reports = list(map(PartitionReport._make, message["partitions"]))
            self.listed[broker] = [report.key for report in reports]
            for report in reports:
                if report.leader >= 0:
                    self.take_partition(broker, self._identified(report))

    def _identified(self, report: PartitionReport) -> PartitionReport:
        """Name the topic of a report without an id: the newest that has had this leader, or else the newest of all."""
        if report.topic_id != NO_TOPIC_ID or (evidence := self._cluster.evidence) is None:
            return report
        metadata, led = evidence.metadata, (report.leader, report.leader_epoch)
        ids = list(filter(is_stand_in_id, metadata.ids_of(topic_of(report.key))))
        for topic_id in reversed(ids):
            states = metadata.states.get(identity(report.key, topic_id), ())
            if any((state.leader, state.leader_epoch) == led for _, state in states):
                return report._replace(topic_id=topic_id)
        return report._replace(topic_id=ids[-1]) if ids else report

    def _ask(self, host: int, request: Mapping[str, Any], kind: str) -> Mapping[str, Any] | None:
        self._answers.pop(kind, None)
        self._cluster.clock.jvm.tell(host, json.dumps(request))
        self._cluster.clock.wait_for(lambda: kind in self._answers, _ANSWER_US)
        return self._answers.get(kind)

    def delete_controller(self) -> bool:
        """Delete /controller, and return whether that has succeeded. Virtual time passes meanwhile."""
        answer = self._ask(CONTROLLER_READER_HOST, {"path": znodes.CONTROLLER, "text": None}, "znode-written")
        return answer is not None and answer["error"] is None

    def write_znode(self, path: str, text: str | None, on_answer: Callable[[str, str | None], None]) -> None:
        """Ask for a write, or with None for a deletion. on_answer: gets the path and the error of each answer."""
        self._on_written = on_answer
        self._cluster.clock.jvm.tell(CONTROLLER_READER_HOST, json.dumps({"path": path, "text": text}))

    def expire(self, session: Session, on_end: Callable[[], None]) -> None:
        """Take a session over and close it, as an operator would. `on_end` is called if that has ended it."""
        self._expiring[session.id] = on_end
        request = {"session": session.id, "password": session.password.hex()}
        self._cluster.clock.jvm.tell(CONTROLLER_READER_HOST, json.dumps(request))

    def describe(self, broker: int) -> Mapping[str, Any] | None:
        """Return the value of a `broker-described`, or None without an answer. Virtual time passes meanwhile.

        The broker's coordinators are asked too (`CoordinatorQueries.java`).
        """
        request = {"described": broker, "address": f"{self._cluster.host(broker).address}:{BROKER_PORT}"}
        answer = self._ask(OBSERVER_HOST, request, "description")
        return answer["value"] if answer and answer["node"] == broker else None

    def send_stale_requests(self) -> None:
        """Send the controller requests with a stale broker epoch, and record its responses."""
        cluster, controller = self._cluster, self.controller
        if controller is None:
            return
        port = BROKER_PORT if cluster.is_on_zookeeper else CONTROLLER_PORT
        request = {
            "node": controller,
            "address": f"{cluster.host(controller).address}:{port}",
            "broker": cluster.brokers[0],
            "has_heartbeats": not cluster.is_on_zookeeper,
        }
        answer = self._ask(OBSERVER_HOST, request, "stale-requests")
        if answer:
            for name, error in answer["errors"].items():
                refusal, epochs = None if error == "NONE" else error, {"broker_epoch": _STALE_EPOCH}
                cluster.recorder.observe(0, "stale-request", controller, None, {"request": name}, refusal, epochs)
