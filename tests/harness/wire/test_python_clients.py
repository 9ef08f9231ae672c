"""Unmodified clients write through the death of a leader, and a group reads every record once and in order."""

import ast
import asyncio
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from on_the_wire.wire_cluster import assert_valid
from oracles.declared_fields import differences
from suite.soak_cases import soak_after

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.server import WireServer
from fencepost.harness.wire.spec import Topic, wire_spec
from fencepost.histories.recorder import digest
from fencepost.nemesis.schedule.lines import typed_fault

#: (key, value, headers, timestamp)
Sent = tuple[bytes, bytes | None, list[tuple[str, bytes]], int]
RECORDS: list[Sent] = [
    (b"%d" % number, None if number == 7 else b"value " * 50, [("trace", b"%x" % number)], 1_600_000_000_000 + number)
    for number in range(40)
]
CODECS = ("gzip", "snappy", "lz4", "zstd")
TIMEOUT_S = 120
#: A fetch has one batch, and ends inside the next.
FETCH_BYTES = 400

#: The leader dies with an acknowledgement on its way, and another leader dies while the group reads.
FAULTS = [
    {"kind": "kill", "at_point": {"point": "application:producing", "count": 2}, "target": "here", "duration": "1s"},
    {"kind": "kill", "at_point": {"point": "application:fetched"}, "target": "here", "duration": "1s"},
]
PROTOCOL_FAULTS = (
    "fail Metadata with LEADER_NOT_AVAILABLE times=1",
    "fail Produce with NOT_ENOUGH_REPLICAS times=1",
    "fail Produce with NOT_ENOUGH_REPLICAS_AFTER_APPEND times=1",
    "fail FindCoordinator with COORDINATOR_NOT_AVAILABLE times=1",
    "fail Fetch with NOT_LEADER_OR_FOLLOWER times=1",
    "throttle Produce delay=50ms times=1",
    "throttle Fetch delay=50ms times=1",
    "close-idle delay=40ms times=1",
)
SESSION_FAULTS = ("evict-fetch-sessions times=1", "fail Fetch with INVALID_FETCH_SESSION_EPOCH realistic=true times=1")


def parts() -> Iterator[tuple[str, list[Sent]]]:
    return ((codec, RECORDS[10 * index : 10 * index + 10]) for index, codec in enumerate(CODECS))


def until_all_are_read(poll: Callable[[], list[Sent]]) -> list[Sent]:
    read: list[Sent] = []
    deadline = time.monotonic() + TIMEOUT_S
    while len(read) < len(RECORDS) and time.monotonic() < deadline:
        read += poll()
    return read


def with_confluent_kafka(servers: str, protocol: str = "classic") -> list[Sent]:
    from confluent_kafka import Consumer, Producer

    common = {"bootstrap.servers": servers, "log_level": 0, "reconnect.backoff.max.ms": 200}
    for codec, records in parts():
        producer = Producer({**common, "enable.idempotence": True, "compression.type": codec})
        for key, value, headers, timestamp in records:
            producer.produce("orders", value, key, headers=headers, timestamp=timestamp)
        assert producer.flush(TIMEOUT_S) == 0
    consumer = Consumer(
        {
            **common,
            "group.id": "g",
            "auto.offset.reset": "earliest",
            "group.protocol": protocol,
            "max.partition.fetch.bytes": FETCH_BYTES,
        }
    )
    consumer.subscribe(["orders"])
    read = until_all_are_read(
        lambda: [
            (one.key(), one.value(), one.headers(), one.timestamp()[1])
            for one in consumer.consume(10, 0.1)
            if not one.error()
        ]
    )
    consumer.close()
    return read


def with_the_consumer_protocol(servers: str) -> list[Sent]:
    return with_confluent_kafka(servers, "consumer")


def as_sent(polled: dict[Any, list[Any]]) -> list[Sent]:
    return [(one.key, one.value, list(one.headers), one.timestamp) for records in polled.values() for one in records]


def with_kafka_python(servers: str) -> list[Sent]:
    from kafka import KafkaConsumer, KafkaProducer

    common = {"bootstrap_servers": servers.split(","), "reconnect_backoff_max_ms": 200}
    for codec, records in parts():
        producer = KafkaProducer(**common, compression_type=codec, enable_idempotence=True, linger_ms=20)
        sent = [producer.send("orders", value, key, headers, timestamp_ms=ms) for key, value, headers, ms in records]
        for future in sent:
            future.get(TIMEOUT_S)
        producer.close()
    consumer = KafkaConsumer(
        "orders", **common, group_id="g", auto_offset_reset="earliest", max_partition_fetch_bytes=FETCH_BYTES
    )
    # kafka-python 3.0.13 loses its assignment if a poll times out during a rejoin (see bugs-found-in-clients.md).
    read = until_all_are_read(lambda: as_sent(consumer.poll(TIMEOUT_S * 1000)))
    consumer.close()
    return read


def with_aiokafka(servers: str) -> list[Sent]:
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    async def run() -> list[Sent]:
        for codec, records in parts():
            async with AIOKafkaProducer(
                bootstrap_servers=servers, compression_type=codec, enable_idempotence=True
            ) as producer:
                await asyncio.gather(
                    *[
                        await producer.send("orders", value, key, headers=headers, timestamp_ms=ms)
                        for key, value, headers, ms in records
                    ]
                )
        read: list[Sent] = []
        # With automatic commits, `stop` would wait for ever for the coordinator that has died.
        async with AIOKafkaConsumer(
            "orders",
            bootstrap_servers=servers,
            group_id="g",
            auto_offset_reset="earliest",
            max_partition_fetch_bytes=FETCH_BYTES,
            enable_auto_commit=False,
        ) as consumer:
            while len(read) < len(RECORDS):
                read += as_sent(await consumer.getmany(timeout_ms=100))
        return read

    return asyncio.run(asyncio.wait_for(run(), TIMEOUT_S))


def in_a_process(client: Callable[[str], list[Sent]], servers: str) -> list[Sent]:
    """kafka-python leaves threads and sockets behind, whose warnings would fail later tests."""
    program = f"import runpy, sys; print(runpy.run_path({__file__!r})[{client.__name__!r}](sys.argv[1]))"
    done = subprocess.run(
        [sys.executable, "-c", program, servers],
        capture_output=True,
        text=True,
        timeout=5 * TIMEOUT_S,
        env={**os.environ, "PYTHONPATH": str(Path(__file__).parents[2] / "support")},
    )
    assert done.returncode == 0, done.stderr[-4000:]
    return ast.literal_eval(done.stdout)


@pytest.mark.parametrize(
    "client", soak_after(1, [with_confluent_kafka, with_the_consumer_protocol, with_kafka_python, with_aiokafka])
)
def test_a_client_writes_and_reads_through_failovers(client: Callable[[str], list[Sent]]) -> None:
    with WireServer(wire_spec(1, topics=[Topic("orders", 1)], faults=FAULTS)) as server:
        assert in_a_process(client, server.bootstrap_servers()) == RECORDS
    execution = server.execution
    assert_valid(execution)
    events = execution.recorder.events
    assert sum(event.f == "node-stopped" for event in events) == 2
    assert any(event.f == "app-produce" and event.type == "info" for event in events)
    assert {batch.payload.data[22] & 7 for batch in execution.committed_batches("orders-0")} >= {1, 2, 3, 4}

    replay = WireExecution.replaying(execution.recording)
    replay.run_to_end()
    assert digest(replay.recorder.events) == digest(events)
    assert differences(events) == []


@pytest.mark.soak
@pytest.mark.parametrize("client", [with_confluent_kafka, with_kafka_python, with_aiokafka])
def test_a_client_writes_and_reads_through_faults_of_the_protocol(client: Callable[[str], list[Sent]]) -> None:
    faults = [*PROTOCOL_FAULTS, *(SESSION_FAULTS if client is with_kafka_python else ())]
    spec = wire_spec(1, topics=[Topic("orders", 1)], faults=map(typed_fault, faults), first_broker_id=0)
    with WireServer(spec) as server:
        assert in_a_process(client, server.bootstrap_servers()) == RECORDS
    assert_valid(server.execution)
    assert len(injected_faults(server.execution.recorder.events)) == len(faults)
    sizes = [batch.size_bytes for batch in server.execution.committed_batches("orders-0")]
    assert min(sizes) < FETCH_BYTES < sum(sizes)
