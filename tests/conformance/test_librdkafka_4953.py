"""The sequence of examples/librdkafka_4953 on three real brokers, with a proxy between the producer and each broker.

The third broker is paused instead of restarted. In the control it keeps running.
"""

import socket
import struct
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from typing import NamedTuple

import pytest

pytest.importorskip("confluent_kafka")

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from real_side.node import VERSIONS, format_storage, free_ports, java, write_properties
from real_side.processes import START_S, Processes
from real_side.proxy import Proxy, end, read, send
from sequences.settings import jars_or_skip

pytestmark = pytest.mark.conformance

VERSION = VERSIONS[-1]
BROKERS = (1, 2, 3)
#: A request's API key, version and correlation id.
_HEADER = struct.Struct(">hh4s")
_PRODUCE = 0


class ResponseGate(Proxy):
    """Forwards responses only while `is_open` is set. answered: the number of the broker's Produce responses."""

    def __init__(self, server_port: int) -> None:
        super().__init__(server_port)
        self.is_open = threading.Event()
        self.is_open.set()
        self.answered = 0

    def connect(self, client: socket.socket, server: socket.socket) -> tuple[Callable[..., None], ...]:
        produces, held, lock = set[bytes](), list[bytes](), threading.Lock()

        def requests() -> None:
            with suppress(OSError):
                while (frame := read(client)) is not None:
                    api, _, correlation_id = _HEADER.unpack_from(frame)
                    produces.update([correlation_id] * (api == _PRODUCE))
                    send(server, frame)
            end(server)

        def release() -> None:
            self.is_open.wait()
            with lock, suppress(OSError):
                send(client, held.pop(0))

        def responses() -> None:
            with suppress(OSError):
                while (frame := read(server)) is not None:
                    self.answered += frame[:4] in produces
                    held.append(frame)
                    threading.Thread(target=release, daemon=True).start()
            end(client)

        return requests, responses

    def reset(self) -> None:
        """Break all connections, so that the held responses are lost."""
        with self._lock:
            for each in self._open:
                end(each)
        self.is_open.set()


class Cluster(NamedTuple):
    """direct: the brokers' addresses without the proxies."""

    processes: Processes
    gates: dict[int, ResponseGate]
    direct: str


@pytest.fixture(scope="module")
def kafka() -> Iterator[Cluster]:
    jars_or_skip(VERSION)
    controller, *ports = free_ports(1 + 2 * len(BROKERS))
    direct, proxied = (dict(zip(BROKERS, ports[start::2], strict=True)) for start in (0, 1))
    with Processes() as processes, ExitStack() as stack:
        gates = {broker: stack.enter_context(ResponseGate(proxied[broker])) for broker in BROKERS}
        for broker in BROKERS:
            settings, data = processes.folder / f"{broker}.properties", processes.folder / f"data-{broker}"
            format_storage(VERSION, broker, data)
            both = f"DIRECT://127.0.0.1:{direct[broker]},PROXIED://127.0.0.1:"
            write_properties(
                settings,
                {
                    "node.id": str(broker),
                    "log.dirs": str(data),
                    "process.roles": "broker" + ",controller" * (broker == 1),
                    "controller.quorum.voters": f"1@127.0.0.1:{controller}",
                    "controller.listener.names": "CONTROLLER",
                    "listeners": f"{both}{proxied[broker]}" + f",CONTROLLER://127.0.0.1:{controller}" * (broker == 1),
                    "advertised.listeners": f"{both}{gates[broker].port}",
                    "inter.broker.listener.name": "DIRECT",
                    "listener.security.protocol.map": "DIRECT:PLAINTEXT,PROXIED:PLAINTEXT,CONTROLLER:PLAINTEXT",
                    "initial.broker.registration.timeout.ms": "180000",
                },
            )
            processes.start(str(broker), java(VERSION, "kafka.Kafka", str(settings)))
        for broker in BROKERS:
            processes.await_listener(str(broker), direct[broker])
        yield Cluster(processes, gates, f"127.0.0.1:{direct[1]}")


def wait(words: str, condition: Callable[[], object]) -> None:
    deadline_s = time.monotonic() + START_S
    while not condition():
        assert time.monotonic() < deadline_s, f"waited in vain until {words}"
        time.sleep(0.2)


def values_of(kafka: Cluster, topic: str) -> list[bytes]:
    """Return the records of partition 0."""
    with closing(
        Consumer(
            {
                "bootstrap.servers": kafka.direct,
                "group.id": "unused",
                "enable.auto.commit": False,
                "enable.partition.eof": True,
            }
        )
    ) as consumer:
        consumer.assign([TopicPartition(topic, 0, 0)])
        values = []
        while not (record := consumer.poll(START_S)).error():
            values.append(record.value())
        return values


@pytest.mark.parametrize(("topic", "copies"), [("control", 1), ("orders", 2)])
def test_a_new_epoch_for_one_partition_duplicates_a_record_of_another(kafka: Cluster, topic: str, copies: int) -> None:
    admin, gates = AdminClient({"bootstrap.servers": kafka.direct}), kafka.gates
    wait("all brokers are unfenced", lambda: len(admin.list_topics(timeout=START_S).brokers) == len(BROKERS))
    admin.create_topics(
        [NewTopic(topic, 2, replica_assignment=[[1, 2, 3], [2, 1, 3]], config={"min.insync.replicas": "3"})],
        operation_timeout=60,
    )[topic].result()
    producer = Producer(
        {"bootstrap.servers": f"127.0.0.1:{gates[1].port}", "enable.idempotence": True, "socket.timeout.ms": 300_000}
    )

    def send_unanswered(partition: int, value: bytes) -> None:
        gate = gates[partition + 1]
        gate.is_open.clear()
        before = gate.answered
        producer.produce(topic, value, partition=partition)
        wait(f"the leader has answered {value!r}", lambda: gate.answered > before)

    def wait_for_isr(size: int) -> None:
        wait(
            f"the ISR has {size} members",
            lambda: len(admin.list_topics(topic, START_S).topics[topic].partitions[1].isrs) == size,
        )
        time.sleep(3)  # the leader may learn it later than the broker that was asked

    for partition in (0, 1):
        producer.produce(topic, b"first", partition=partition)
    assert producer.flush(START_S) == 0
    send_unanswered(0, b"appended")
    if topic != "control":
        kafka.processes.pause("3")
        wait_for_isr(2)
    send_unanswered(1, b"refused")
    if topic != "control":
        kafka.processes.resume("3")
        wait_for_isr(3)
    send_unanswered(1, b"out of order")
    gates[2].is_open.set()
    time.sleep(3)  # librdkafka reads the responses
    gates[1].reset()
    assert producer.flush(START_S) == 0
    assert values_of(kafka, topic) == [b"first", *[b"appended"] * copies]
