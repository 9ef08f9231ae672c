"""The table of whose value Kafka uses, confirmed on real clusters whose nodes have different files.

Each place gets its own value of a setting, so what Kafka does shows whose value it used. One cluster runs at a time.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import pytest
from kafka import KafkaAdminClient
from kafka.protocol.admin import CreateTopicsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest
from kafka.protocol.metadata import FindCoordinatorRequest, MetadataRequest
from kafka.protocol.producer import ProduceRequest
from kafka.record.memory_records import MemoryRecordsBuilder
from real_side.node import format_storage, free_ports, java, write_properties
from real_side.processes import Processes

from fencepost.harness.engines.servers.connection.connector import send
from fencepost.model.configuration.cluster.precedence import (
    MIN_ISR,
    OFFSETS_REPLICATION,
    REPLICATION,
    RULES,
    TRANSACTIONS_MIN_ISR,
    TRANSACTIONS_REPLICATION,
    UNCLEAN,
    Creation,
    Situation,
    rules_for,
    situations,
)
from fencepost.model.configuration.known import TOPIC_PROPERTIES, version_of

pytestmark = pytest.mark.conformance

_PARTITIONS, _LAG, _SESSION = "num.partitions", "replica.lag.time.max.ms", "broker.session.timeout.ms"
_MESSAGES, _MS = "log.flush.interval.messages", "log.flush.interval.ms"
_ELECTIONS = "unclean.leader.election.interval.ms"
#: Longer than any wait of this test.
_LONG_MS = "900000"
_CONTROLLER = {
    REPLICATION: "2",
    _PARTITIONS: "3",
    MIN_ISR: "1",
    UNCLEAN: "true",
    _MESSAGES: "11",
    _MS: "1100",
    OFFSETS_REPLICATION: "1",
    TRANSACTIONS_REPLICATION: "1",
    TRANSACTIONS_MIN_ISR: "1",
    _LAG: _LONG_MS,
    _SESSION: "20000",
    _ELECTIONS: "1000",
}
_BROKERS = {
    MIN_ISR: "2",
    UNCLEAN: "false",
    _MESSAGES: "22",
    _MS: "2200",
    OFFSETS_REPLICATION: "2",
    TRANSACTIONS_REPLICATION: "2",
    TRANSACTIONS_MIN_ISR: "2",
    _LAG: "3000",
    _SESSION: _LONG_MS,
    _ELECTIONS: _LONG_MS,
}
#: Broker 1 has its own defaults for new topics. Broker 2 has none, and Kafka's are 1 and 1.
_FIRST_BROKER = {REPLICATION: "1", _PARTITIONS: "2"}
_SMALL = {
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
    "log.cleaner.dedupe.buffer.size": "2097152",
    "auto.leader.rebalance.enable": "false",
}
_TOPIC, _BROKER, _SET, _DELETE = 2, 4, 0, 1
#: NOT_ENOUGH_REPLICAS. A leader that learns of the smaller ISR after the append answers with one of the other two.
_BELOW_THE_MINIMUM = (19, 20, 7)
_WITHOUT_ELR = ("--feature", "eligible.leader.replicas.version=0")


def _until(find: Callable[[], Any], what: str) -> Any:
    deadline_s = time.monotonic() + 120
    while not (found := find()):
        assert time.monotonic() < deadline_s, f"timed out: {what}"
        time.sleep(0.2)
    return found


class _Cluster:
    """One controller or ZooKeeper server, and the brokers 1 and 2."""

    def __init__(self, processes: Processes, ports: dict[int, int], situation: Situation) -> None:
        self.processes, self.ports, self.situation = processes, ports, situation
        self.confirmed: set[str] = set()
        self.connect(1)

    def connect(self, broker: int) -> None:
        """Send all further requests to this broker."""
        self.broker = broker
        self.client = KafkaAdminClient(
            bootstrap_servers=f"127.0.0.1:{self.ports[broker]}", bootstrap_timeout_ms=120_000
        )

    def ask(self, request: Any) -> Any:
        return send(self.client, request, self.broker)

    def expected(self, name: str, creation: Creation | None = None, **places: str | None) -> str | None:
        """Return the value that the table predicts from the values in these places; None for Kafka's default."""
        self.confirmed.add(name)
        (rule,) = (one for one in rules_for(name, self.situation) if one.creation in (None, creation))
        values = {"broker": _BROKERS.get(name), "controller": _CONTROLLER[name], **places}
        return next(filter(None, (values.get(holder.name.lower()) for holder in rule.holders)), None)

    def brokers(self) -> set[int]:
        return {broker.node_id for broker in self.ask(MetadataRequest(topics=[])).brokers}

    def partitions(self, topic: str, creates: bool = False) -> list[Any]:
        return list(
            self.ask(
                MetadataRequest(
                    topics=[MetadataRequest.MetadataRequestTopic(name=topic)],
                    allow_auto_topic_creation=creates,
                )
            )
            .topics[0]
            .partitions
        )

    def size(self, topic: str, creates: bool = False) -> dict[str, str]:
        partitions = _until(lambda: self.partitions(topic, creates), f"{topic} exists")
        return {REPLICATION: str(len(partitions[0].replica_nodes)), _PARTITIONS: str(len(partitions))}

    def create(self, topic: str, replicas: list[int], configs: dict[str, str]) -> None:
        new = CreateTopicsRequest.CreatableTopic
        request = CreateTopicsRequest(
            timeout_ms=60_000,
            topics=[
                new(
                    name=topic,
                    num_partitions=-1,
                    replication_factor=-1,
                    assignments=[new.CreatableReplicaAssignment(partition_index=0, broker_ids=replicas)]
                    if replicas
                    else [],
                    configs=[new.CreatableTopicConfig(name=name, value=value) for name, value in configs.items()],
                )
            ],
        )
        assert self.ask(request).topics[0].error_code == 0
        self.size(topic)

    def setting(self, topic: str, name: str) -> str:
        own = next((own for own, default in TOPIC_PROPERTIES.items() if default == name), name)
        request = DescribeConfigsRequest(resources=[(_TOPIC, topic, [own])], include_synonyms=False)
        return str(self.ask(request).results[0].configs[0].value)

    def set_default(self, name: str, value: str | None) -> None:
        resource = IncrementalAlterConfigsRequest.AlterConfigsResource
        change = resource.AlterableConfig(name=name, config_operation=_SET if value else _DELETE, value=value)
        response = self.ask(
            IncrementalAlterConfigsRequest(
                resources=[resource(resource_type=_BROKER, resource_name="", configs=[change])], validate_only=False
            )
        )
        assert response.responses[0].error_code == 0, response

    def refuses_writes(self, topic: str) -> bool:
        builder = MemoryRecordsBuilder(2, 0, 1024)
        builder.append(0, None, b"record")
        builder.close()
        data = ProduceRequest.TopicProduceData
        request = ProduceRequest(
            acks=-1,
            timeout_ms=15_000,
            max_version=9,
            topic_data=[
                data(name=topic, partition_data=[data.PartitionProduceData(index=0, records=bytes(builder.buffer()))])
            ],
        )
        code = self.ask(request).responses[0].partition_responses[0].error_code
        assert code in (0, *_BELOW_THE_MINIMUM)
        return bool(code)


@contextmanager
def _running(version: str, situation: Situation) -> Iterator[_Cluster]:
    quorum, *listening = free_ports(3)
    ports = dict(enumerate(listening, 1))
    with Processes() as processes:

        def start(name: str, main: str, properties: dict[str, str], port: int) -> None:
            data, file = processes.folder / name, processes.folder / f"{name}.properties"
            if "node.id" in properties:
                is_disabled = situation.version >= (4, 1) and not situation.has_elr
                format_storage(version, int(properties["node.id"]), data, _WITHOUT_ELR if is_disabled else ())
            write_properties(file, {**properties, "log.dirs" if main == "kafka.Kafka" else "dataDir": str(data)})
            processes.start(name, java(version, main, str(file)))
            processes.await_listener(name, port)

        kraft = {"controller.quorum.voters": f"9@127.0.0.1:{quorum}", "controller.listener.names": "CONTROLLER"}
        if situation.mode == "zk":
            start(
                "9",
                "org.apache.zookeeper.server.ZooKeeperServerMain",
                {"clientPort": str(quorum), "clientPortAddress": "127.0.0.1", "admin.enableServer": "false"},
                quorum,
            )
        else:
            start(
                "9",
                "kafka.Kafka",
                {
                    **kraft,
                    **_SMALL,
                    **_CONTROLLER,
                    "node.id": "9",
                    "process.roles": "controller",
                    "listeners": f"CONTROLLER://127.0.0.1:{quorum}",
                },
                quorum,
            )
        for broker, port in ports.items():
            identity = (
                {"broker.id": str(broker), "zookeeper.connect": f"127.0.0.1:{quorum}"}
                if (situation.mode == "zk")
                else {**kraft, "node.id": str(broker), "process.roles": "broker"}
            )
            own = _FIRST_BROKER if broker == 1 else {UNCLEAN: "true"} if situation.mode == "zk" else {}
            start(
                str(broker),
                "kafka.Kafka",
                {**identity, **_SMALL, **_BROKERS, **own, "listeners": f"PLAINTEXT://127.0.0.1:{port}"},
                port,
            )
        with ExitStack() as clients:
            cluster = _Cluster(processes, ports, situation)
            clients.callback(lambda: cluster.client.close())
            _until(lambda: cluster.brokers() == {1, 2}, "both brokers are registered")
            yield cluster


def _new_topics(cluster: _Cluster) -> None:
    cluster.create("requested", [], {})
    assert cluster.size("requested") == {
        name: cluster.expected(name, Creation.REQUEST, broker=own) for name, own in _FIRST_BROKER.items()
    }
    for broker, own in ((2, {}), (1, _FIRST_BROKER)):
        cluster.broker = broker
        # With ZooKeeper the request is forwarded to the controller, but with the values of this broker.
        assert cluster.size(f"used-on-{broker}", creates=True) == {
            name: cluster.expected(name, Creation.FIRST_USE, broker=own.get(name)) or "1" for name in _FIRST_BROKER
        }


def _internal_topics(cluster: _Cluster) -> None:
    for kind, (topic, name) in enumerate(
        (("__consumer_offsets", OFFSETS_REPLICATION), ("__transaction_state", TRANSACTIONS_REPLICATION))
    ):
        cluster.ask(FindCoordinatorRequest(key="key", key_type=kind, max_version=3))
        assert cluster.size(topic)[REPLICATION] == cluster.expected(name)
    assert cluster.setting("__transaction_state", MIN_ISR) == cluster.expected(TRANSACTIONS_MIN_ISR)


def _flushes(cluster: _Cluster) -> None:
    cluster.create("flushed", [1], {"flush.messages": "44", "flush.ms": "44"})
    for name in (_MESSAGES, _MS):
        assert cluster.setting("requested", name) == cluster.expected(name)
        cluster.set_default(name, "33")
        wanted = cluster.expected(name, cluster="33")
        _until(lambda name=name, wanted=wanted: cluster.setting("requested", name) == wanted, "the default applies")
        assert cluster.setting("flushed", name) == cluster.expected(name, cluster="33", topic="44")


def _minimum(cluster: _Cluster) -> None:
    """Broker 2 is paused, so a write is refused exactly if the minimum is 2."""
    from_files = cluster.expected(MIN_ISR)
    assert cluster.refuses_writes("plain") == (from_files == "2")
    other = "1" if from_files == "2" else "2"
    cluster.set_default(MIN_ISR, other)
    refuses = cluster.expected(MIN_ISR, cluster=other) == "2"
    _until(lambda: cluster.refuses_writes("plain") == refuses, "the cluster default applies")
    for own in "12":
        assert cluster.refuses_writes(f"minimum-{own}") == (cluster.expected(MIN_ISR, cluster=other, topic=own) == "2")
    assert not cluster.refuses_writes("single"), "from 3.7, the minimum is at most the number of replicas"


def _timeouts(cluster: _Cluster) -> None:
    """Only the short value of either timeout can expire within the test."""
    cluster.processes.pause("2")
    topics = ("plain", "minimum-1", "minimum-2", "unclean")
    assert not cluster.refuses_writes("unclean")
    assert cluster.expected(_LAG) != _LONG_MS
    assert cluster.brokers() == {1, 2}, "the follower left the ISR because of its lag, before it was fenced"
    assert cluster.situation.mode == "zk" or cluster.expected(_SESSION) != _LONG_MS
    _until(lambda: cluster.brokers() == {1}, "broker 2 is fenced")
    _until(lambda: all(list(cluster.partitions(topic)[0].isr_nodes) == [1] for topic in topics), "the ISRs shrink")


def _unclean_elections(cluster: _Cluster) -> None:
    """The only in-sync replica dies. With ZooKeeper, broker 2 becomes the controller, and its file allows them."""

    def is_led(topic: str) -> bool:
        return bool(cluster.partitions(topic)[0].leader_id == 2)

    files = {"broker": "true"} if cluster.situation.mode == "zk" else {}
    cluster.set_default(UNCLEAN, "false")
    cluster.client.close()
    cluster.processes.kill("1")
    cluster.processes.resume("2")
    cluster.connect(2)
    _until(lambda: cluster.brokers() == {2}, "only broker 2 is registered")
    assert cluster.expected(UNCLEAN, topic="true", cluster="false", **files) == "true"
    _until(lambda: is_led("unclean"), "the topic's own value applies")
    assert is_led("minimum-1") == (cluster.expected(UNCLEAN, cluster="false", **files) == "true")
    cluster.set_default(UNCLEAN, None)
    assert cluster.expected(UNCLEAN, **files) == "true"
    assert cluster.situation.mode == "zk" or cluster.expected(_ELECTIONS) != _LONG_MS
    _until(lambda: is_led("minimum-1"), "the value in a file applies")


@pytest.mark.parametrize(
    ("version", "mode", "has_elr"),
    [
        pytest.param("3.9.1", "zk", None, marks=pytest.mark.exhaustive),
        pytest.param("3.9.1", "kraft", None, marks=pytest.mark.exhaustive),
        pytest.param("4.1.0", "kraft", None, marks=pytest.mark.exhaustive),
        ("4.4.0", "kraft", None),
        pytest.param("4.4.0", "kraft", False, marks=pytest.mark.exhaustive),
    ],
)
def test_kafka_uses_the_values_that_the_table_names(version: str, mode: str, has_elr: bool | None) -> None:
    (situation,) = situations(mode, version_of(version), has_elr)
    with _running(version, situation) as cluster:
        _new_topics(cluster)
        _internal_topics(cluster)
        _flushes(cluster)
        for topic, configs in (
            ("plain", {}),
            ("minimum-1", {MIN_ISR: "1"}),
            ("minimum-2", {MIN_ISR: "2"}),
            ("unclean", {MIN_ISR: "1", UNCLEAN: "true"}),
        ):
            cluster.create(topic, [1, 2], configs)
        cluster.create("single", [1], {MIN_ISR: "2"})
        _until(lambda: cluster.partitions("single")[0].leader_id == 1, "the topics have leaders")
        _timeouts(cluster)
        _minimum(cluster)
        _unclean_elections(cluster)
    assert cluster.confirmed == {name for rule in RULES if rule.holds_in(situation) for name in rule.names}
