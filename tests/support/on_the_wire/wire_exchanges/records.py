"""Produce, Fetch, ListOffsets, OffsetForLeaderEpoch and DeleteRecords."""

from typing import Any

from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_messages import UNKNOWN_UUID, batch, framed, record, request_frame

Topic = tuple[str, Any]


def produced(topic: Topic, records: bytes | None, index: int = 0, acks: int = -1, **more: Any) -> dict[str, Any]:
    return {
        "acks": acks,
        **more,
        "topic_data": [
            {"name": topic[0], "topic_id": topic[1], "partition_data": [{"index": index, "records": records}]}
        ],
    }


def produce(peer: Peer, topic: Topic, records: bytes | None, version: int = 11, **more: Any) -> None:
    peer.ask("produce", version, **produced(topic, records, **more))


def fetch(peer: Peer, topic: Topic, offset: int, version: int = 12, part: Any = (), **more: Any) -> None:
    partitions = [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20, **dict(part)}]
    peer.ask(
        "fetch",
        version,
        **{
            "max_wait": 0,
            "min_bytes": 1,
            "topics": [{"topic": topic[0], "topic_id": topic[1], "partitions": partitions}],
            **more,
        },
    )


def list_offset(peer: Peer, topic: Topic, time: int, version: int = 10, part: Any = (), **more: Any) -> None:
    peer.ask(
        "list_offsets",
        version,
        replica_id=-1,
        **more,
        topics=[{"name": topic[0], "partitions": [{"partition_index": 0, "timestamp": time, **dict(part)}]}],
    )


def new_producer(peer: Peer) -> int:
    return int(peer.until(lambda response: not response["error_code"], "init_producer_id", 4)["producer_id"])


def versions_of_produce_and_fetch(peer: Peer) -> None:
    topic = peer.topic()
    for version in range(3, 14):
        produce(peer, topic, batch(2, is_gzip=version % 2 == 0), version, acks=1 if version % 3 else -1)
    for version in range(4, 19):
        fetch(peer, topic, 19, version, isolation_level=version % 2)
    for version in range(1, 12):
        list_offset(peer, topic, -1, version)


def invalid_batches(peer: Peer) -> None:
    topic, good = peer.topic(max_message_bytes="1000"), batch(2)
    for records in (
        b"",
        good[:11],
        good[:30],
        good[:-1],
        good + good,
        good + good[:20],
        good[:-1] + b"x",
        bytes(80),
        good[:8] + (5).to_bytes(4) + good[12:],
        good[:8] + (30).to_bytes(4) + good[12:42],
        batch(magic=1),
        batch(magic=3),
        batch(base_offset=5),
        batch(0),
        batch(2, last_delta=5),
        batch(2, last_delta=0),
        batch(attributes=0x20),
        batch(attributes=0x08),
        batch(attributes=0x10, producer=(5, 0, 0)),
        batch(producer=(5, 0, -1)),
        batch(2, records=record()),
        batch(1, records=record() + record(1)),
        batch(1, records=record()[:-1]),
        batch(2, records=record() + record(5)),
        batch(2, records=record() + record(5), is_gzip=True),
        batch(1, records=b"\x7f" * 9),
        batch(records=record(value=bytes(1000))),
        batch(records=record(value=bytes(5000)), is_gzip=True),
        batch(attributes=1),
        batch(attributes=2),
        batch(attributes=3),
        batch(attributes=4),
        batch(attributes=7),
        batch(time_ms=1 << 50),
        batch(time_ms=-1),
        batch(3, max_time_ms=5),
        batch(records=record(key=None, value=None)),
    ):
        produce(peer, topic, records)
    produce(peer, topic, batch(attributes=4), 6)
    fetch(peer, topic, 0)


def invalid_produce_requests(peer: Peer) -> None:
    topic = peer.topic()
    produce(peer, topic, batch(), acks=2)
    produce(peer, topic, batch(), index=1)
    produce(peer, topic, batch(), index=-1)
    produce(peer, topic, batch(), timeout=0)
    produce(peer, ("missing", None), batch())
    produce(peer, ("not legal", None), batch())
    produce(peer, ("", UNKNOWN_UUID), batch(), 13)
    peer.until(lambda response: not response["error_code"], "find_coordinator", 3, key="any")
    produce(peer, ("__consumer_offsets", None), batch())
    peer.ask("produce", 11, acks=1)
    after = request_frame("heartbeat", 0, 2)
    peer.send_bytes("acks=0", request_frame("produce", 11, **produced(topic, batch(), acks=0)) + after)
    peer.send_bytes("acks=0 refused", request_frame("produce", 11, **produced(topic, batch(), 9, acks=0)) + after)
    list_offset(peer, topic, -1)


def topic_settings(peer: Peer) -> None:
    compacted = peer.topic("-compacted", cleanup_policy="compact")
    produce(peer, compacted, batch(3, records=record() + record(1, key=None) + record(2, key=None)))
    produce(peer, compacted, batch(records=record(value=None)))
    stamped = peer.topic("-stamped", message_timestamp_type="LogAppendTime")
    produce(peer, stamped, batch(2))
    produce(peer, stamped, batch(attributes=0x08))
    fetch(peer, stamped, 0)
    list_offset(peer, stamped, 1_000_001)
    recent = peer.topic("-recent", message_timestamp_before_max_ms="1000")
    produce(peer, recent, batch(2))
    produce(peer, peer.topic("-strict", min_insync_replicas="2"), batch())


def idempotence(peer: Peer) -> None:
    topic, first, second = peer.topic(), new_producer(peer), new_producer(peer)
    for epoch, sequence, count in (
        (0, 0, 50),
        (0, 0, 50),
        (0, 0, 49),
        (0, 51, 1),
        (0, 50, 1),
        (0, 51, 1),
        (0, 52, 1),
        (0, 53, 1),
        (0, 0, 50),
        (0, 54, 1),
        (0, 0, 50),
        (0, 50, 1),
        (1, 55, 1),
        (1, 0, 1),
        (0, 55, 1),
        (-1, 0, 1),
    ):
        produce(peer, topic, batch(count, producer=(first, epoch, sequence)))
    produce(peer, topic, batch(2, producer=(second, 3, 0x7FFFFFFF)))
    produce(peer, topic, batch(producer=(second, 3, 1)))
    peer.ask(
        "describe_producers",
        0,
        only=lambda response: [
            (part["error_code"], sorted(part["active_producers"], key=lambda one: one["producer_id"]))
            for one in response["topics"]
            for part in one["partitions"]
        ],
        topics=[{"name": topic[0], "partition_indexes": [0]}],
    )
    peer.ask("describe_producers", 0, topics=[{"name": topic[0], "partition_indexes": [4]}])
    for version in range(6):
        peer.ask("init_producer_id", version)
    peer.ask("init_producer_id", 4, producer_id=first, producer_epoch=1)
    peer.ask("init_producer_id", 4, producer_id=first)


def fetch_limits_and_errors(peer: Peer) -> None:
    topic = peer.topic(partitions=2)
    for index in (0, 0, 0, 1):
        produce(peer, topic, batch(2), index=index)
    for offset in (-1, 0, 3, 6, 7):
        fetch(peer, topic, offset)
    for part in (
        {"partition_max_bytes": 0},
        {"partition_max_bytes": 200},
        {"partition": 2},
        {"current_leader_epoch": 0},
        {"current_leader_epoch": 1},
        {"last_fetched_epoch": 0},
        {"last_fetched_epoch": 4},
    ):
        fetch(peer, topic, 0, part=part)
    fetch(peer, topic, 9, part={"last_fetched_epoch": 0})
    for max_bytes in (1, 200):
        peer.ask(
            "fetch",
            12,
            max_bytes=max_bytes,
            max_wait=0,
            topics=[
                {
                    "topic": topic[0],
                    "partitions": [{"partition": index, "partition_max_bytes": 1000} for index in (1, 0)],
                }
            ],
        )
    fetch(peer, topic, 4, max_wait=100, min_bytes=100_000)
    fetch(peer, topic, 6, max_wait=100)
    fetch(peer, topic, 6, session_id=77, session_epoch=3)
    fetch(peer, topic, 0, replica_id=7)
    fetch(peer, ("missing", None), 0)
    fetch(peer, ("", UNKNOWN_UUID), 0, 13)
    peer.ask("fetch", 12, max_wait=60_000, min_bytes=1)


def offset_lookups(peer: Peer) -> None:
    topic = peer.topic()
    for time in (-3, -2, -1, 0):
        list_offset(peer, topic, time)
    for time_ms, is_gzip in ((5_000, False), (9_000, True), (7_000, False)):
        produce(peer, topic, batch(3, time_ms=time_ms, is_gzip=is_gzip))
    for time in (-7, -6, -5, -4, -3, -2, 0, 5_001, 5_003, 7_001, 9_002, 9_003):
        list_offset(peer, topic, time, 11)
    list_offset(peer, topic, -3, 6)
    list_offset(peer, topic, -1, part={"current_leader_epoch": 3})
    list_offset(peer, topic, -1, part={"partition_index": 3})
    list_offset(peer, ("missing", None), -1)
    peer.ask(
        "list_offsets",
        7,
        replica_id=-1,
        only=lambda response: response["topics"][0]["partitions"][0],
        topics=[{"name": topic[0], "partitions": [{"timestamp": -1}, {"timestamp": -2}]}],
    )
    for version, index, current, epoch in ((2, 0, -1, 0), (3, 0, 0, 1), (4, 0, 1, 0), (4, 0, -1, -1), (4, 5, -1, 0)):
        peer.ask(
            "offset_for_leader_epoch",
            version,
            topics=[
                {
                    "topic": topic[0],
                    "partitions": [{"partition": index, "current_leader_epoch": current, "leader_epoch": epoch}],
                }
            ],
        )


def record_deletion(peer: Peer) -> None:
    topic, compacted = peer.topic(), peer.topic("-compacted", cleanup_policy="compact")

    def delete(name: str, offset: int, version: int = 2) -> None:
        peer.ask("delete_records", version, topics=[{"name": name, "partitions": [{"offset": offset}]}])

    produce(peer, topic, batch(3))
    produce(peer, topic, batch(3, time_ms=2_000_000))
    for version, offset in ((0, 7), (1, -2), (2, 4), (2, 1)):
        delete(topic[0], offset, version)
    for offset in (3, 4):
        fetch(peer, topic, offset)
    for time in (-2, 0):
        list_offset(peer, topic, time)
    produce(peer, topic, batch())
    delete(topic[0], -1)
    list_offset(peer, topic, -2)
    delete(compacted[0], 0)
    delete("missing", 0)


def malformed_frames(peer: Peer) -> None:
    metadata = request_frame("metadata", 12, topics=[])[4:]
    header = b"\0\0\0\1\0\0"
    for label, frames in {
        "negative length": b"\xff\xff\xff\xf0",
        "too long": b"\x7f\xff\xff\xff",
        "empty": framed(b""),
        "short header": framed(b"\0\3\0"),
        "unknown API": framed(b"\x03\xe7\0\0" + header),
        "a controller's API": framed(b"\0\x34\0\0" + header),
        "newer version": framed(b"\0\3\0\x63" + header),
        "removed version": framed(b"\0\0\0\2" + header + bytes(10)),
        "truncated": framed(metadata[:-2]),
        "newer ApiVersions": framed(b"\0\x12\0\x63" + header + b"\0"),
        "bytes at the end": framed(metadata + b"more"),
        "unknown tag": framed(metadata[:-1] + b"\1\x09\2ab"),
        "huge array": framed(b"\0\3\0\4" + header + b"\x7f" * 5),
        "null array": framed(b"\0\x0f\0\0" + header + b"\xff" * 4),
        "null string": framed(b"\0\x0a\0\0" + header + b"\xff\xff"),
    }.items():
        peer.send_bytes(label, frames)
    for name in ("ok-1.0", "not ok", "", "-a"):
        peer.ask(
            "api_versions",
            3,
            only=lambda response: response["error_code"],
            client_software_name=name,
            client_software_version="1",
        )


EXCHANGES = (
    versions_of_produce_and_fetch,
    invalid_batches,
    invalid_produce_requests,
    topic_settings,
    idempotence,
    fetch_limits_and_errors,
    offset_lookups,
    record_deletion,
    malformed_frames,
)
