"""Whatever a client sends, at most its own connection closes. FENCEPOST_WIRE_FRAMES sets the number of frames."""

import contextlib
import os
import random

import pytest
from on_the_wire.wire_cluster import WireCluster, assert_valid
from on_the_wire.wire_exchanges import EXCHANGES, PROPERTIES
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_messages import batch, framed, request_frame
from on_the_wire.wire_peer import SimulatedPeer

from fencepost.harness.wire.broker.api import APIS
from fencepost.harness.wire.codec.batches import HEADER_BYTES, assembled, read_header
from fencepost.harness.wire.spec import Topic, wire_spec

FRAMES = int(os.environ.get("FENCEPOST_WIRE_FRAMES", "600"))
_EXTREMES = (b"\0", b"\1", b"\x7f", b"\x80", b"\xff", b"\xff" * 4, b"\x7f\xff\xff\xff", b"\x80\0\0\0", b"\xff" * 8)


def mutated(frame: bytes, choices: random.Random, first: int = 0) -> bytes:
    data = bytearray(frame)
    for _ in range(choices.choice((1, 1, 1, 2, 5))):
        position, how = choices.randint(min(first, len(data)), len(data)), choices.random()
        if how < 0.1:
            del data[position : position + choices.choice((1, 4, 1000))]
        elif how < 0.2:
            data[position:position] = choices.randbytes(choices.randint(1, 4))
        else:
            new = choices.choice(_EXTREMES) if how < 0.7 else choices.randbytes(1)
            data[position : position + len(new)] = new
    return bytes(data)


@pytest.mark.soak
def test_damaged_requests_harm_only_their_connection() -> None:
    """The exchanges leave topics, groups and transactions behind, so that damaged requests reach deep."""
    peer = SimulatedPeer("")
    for name, exchange in EXCHANGES.items():
        peer.name = name
        exchange(peer)
    by_api: dict[bytes, list[bytes]] = {}
    for frame in peer.sent:
        by_api.setdefault(frame[4:6], []).append(frame[4:])
    for key, api in sorted(APIS.items()):
        by_api.setdefault(key.to_bytes(2), [request_frame(api.name, api.versions[-1])[4:]])

    cluster, choices, outcomes = peer.cluster, random.Random(FRAMES), []
    bystander = cluster.connect(1)
    for _ in range(FRAMES):
        connection = cluster.connect(1)
        frame = choices.choice(choices.choice(list(by_api.values())))
        connection.send(framed(mutated(frame, choices, choices.choice((0, 14, 14)))))
        with contextlib.suppress(TimeoutError):
            outcomes.append(connection.receive(50_000) is None)
        connection.close()
    assert FRAMES / 10 < sum(outcomes) < 9 * FRAMES / 10
    assert bystander.ask("metadata", 12, topics=[])["brokers"]
    gaps = cluster.execution.context.gaps
    gaps[:] = [gap for gap in gaps if "partitions" not in gap]
    assert_valid(cluster.execution)


@pytest.mark.parametrize("codec", range(5))
def test_damaged_records_with_a_valid_checksum_are_refused_or_readable(codec: int) -> None:
    from kafka.record.default_records import DefaultRecordBatchBuilder

    builder = DefaultRecordBatchBuilder(2, codec, False, -1, -1, -1, 1 << 20)
    for offset in range(3):
        builder.append(offset, 1000, b"key", b"value" * 20, [("header", b"text")])
    good, choices = bytes(builder.build()), random.Random(codec)
    cluster = WireCluster(wire_spec(1, brokers=1, topics=[Topic("orders", 1)], properties=PROPERTIES))
    connection, errors = cluster.connect(), []
    for _ in range(FRAMES // 10):
        data = mutated(good, choices, 21).ljust(HEADER_BYTES, b"\0")
        response = connection.ask(
            "produce", 11, **produced(("orders", None), assembled(read_header(data), data[HEADER_BYTES:]))
        )
        errors.append(response["responses"][0]["partition_responses"][0]["error_code"])
    assert None in errors
    assert len(set(errors)) > 1
    for stored in cluster.execution.committed_batches("orders-0"):
        assert cluster.execution.records_of(stored.payload.name)
    assert connection.ask("list_offsets", 7, topics=[{"name": "orders", "partitions": [{"timestamp": -3}]}])
    assert not [gap for gap in cluster.execution.context.gaps if "decompression" not in gap]


def test_requests_before_a_malformed_frame_are_answered_and_later_ones_ignored() -> None:
    cluster = WireCluster()
    connection = cluster.connect()
    produce = request_frame("produce", 11, **produced(("orders", None), batch()))
    for byte in produce + framed(b"\0") + produce:
        connection.send(bytes([byte]))
    assert connection.receive() is not None
    assert connection.receive() is None
    assert len(list(cluster.execution.committed_batches("orders-0"))) == 1
