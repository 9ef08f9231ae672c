"""A failover of a tiered partition, through Kafka's protocol. Real brokers and the model must give the same offsets."""

import struct
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

from on_the_wire.wire_messages import batch, record

PROPERTIES = {
    "remote.log.storage.system.enable": "true",
    "remote.log.manager.task.interval.ms": "500",
    "log.retention.check.interval.ms": "500",
    "log.initial.task.delay.ms": "500",
    "min.insync.replicas": "1",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
    "rlmm.config.remote.log.metadata.topic.replication.factor": "2",
    "rlmm.config.remote.log.metadata.topic.min.isr": "1",
}
#: Two records fill a segment. The brokers keep at least 3, and both tiers 13.
_RECORD_BYTES = 400_000
_CONFIGS = {
    "remote.storage.enable": "true",
    "segment.bytes": "1048576",
    "local.retention.bytes": "1000000",
    "retention.bytes": "5000000",
    "retention.ms": "-1",
}
_TOPIC = "archive"
_PATIENCE_S = 240
_SETTLED_S = 3


class Brokers(Protocol):
    """The brokers 1 and 2."""

    def ask(self, broker: int, api: str, version: int, /, **values: Any) -> Any: ...

    def kill(self, broker: int) -> None: ...

    def start(self, broker: int) -> None: ...

    def sleep(self, time_s: int) -> None: ...


class Offsets(NamedTuple):
    """The answers of ListOffsets."""

    earliest: int
    earliest_local: int
    latest_tiered: int
    latest: int


def check_failover(brokers: Brokers) -> None:
    """Broker 2 leads and is killed. Broker 1 goes on copying. Broker 2 is rebuilt from the store, and leads again."""
    _create(brokers, _CONFIGS)
    _write(brokers, 2, 7)
    _expect(brokers, lambda: _offsets(brokers, 2), Offsets(0, 4, 5, 7))
    brokers.kill(2)
    _expect(brokers, lambda: _offsets(brokers, 1), Offsets(0, 4, 5, 7))
    _expect(brokers, lambda: _first_batch(brokers, 1, 1), (1, 0))
    _write(brokers, 1, 10)
    _expect(brokers, lambda: _offsets(brokers, 1), Offsets(4, 14, 15, 17))
    brokers.start(2)
    _expect(brokers, lambda: _elect_preferred(brokers), "ELECTION_NOT_NEEDED")
    _expect(brokers, lambda: _offsets(brokers, 2), Offsets(4, 14, 15, 17))
    _expect(
        brokers,
        lambda: [_first_batch(brokers, 2, offset) for offset in (3, 6, 7)],
        ["OFFSET_OUT_OF_RANGE", (6, 0), (7, 1)],
    )


def start_after_failover(brokers: Brokers) -> int:
    """Return the log start of a partition that stays below retention.bytes. It has each broker's own segment size."""
    _create(brokers, {"remote.storage.enable": "true", "retention.bytes": "4600000", "retention.ms": "-1"})
    _write(brokers, 2, 9)
    _expect(brokers, lambda: _offsets(brokers, 2), Offsets(0, 0, 7, 9))
    brokers.kill(2)
    _expect(brokers, lambda: _offsets(brokers, 1), Offsets(0, 0, 7, 9))
    _write(brokers, 1, 2)
    _expect(brokers, lambda: _offsets(brokers, 1).latest_tiered, 9)
    return _offsets(brokers, 1).earliest


def _create(brokers: Brokers, configs: dict[str, str]) -> None:
    topic = {
        "name": _TOPIC,
        "num_partitions": -1,
        "replication_factor": -1,
        "assignments": [{"partition_index": 0, "broker_ids": [2, 1]}],
        "configs": [{"name": name, "value": value} for name, value in configs.items()],
    }
    _expect(brokers, lambda: len(brokers.ask(1, "metadata", 9, topics=[])["brokers"]), 2)
    assert brokers.ask(1, "create_topics", 7, topics=[topic])["topics"][0]["error_code"] is None
    _expect(brokers, lambda: _offsets(brokers, 2), Offsets(0, 0, -1, 0))


def _expect(brokers: Brokers, observe: Callable[[], object], expected: object) -> None:
    """Wait for a state, which must then outlast several rounds of each task."""
    for _ in range(_PATIENCE_S):
        if observe() == expected:
            break
        brokers.sleep(1)
    brokers.sleep(_SETTLED_S)
    assert (found := observe()) == expected, f"{found}, not {expected}"


def _offsets(brokers: Brokers, broker: int) -> Offsets:
    def listed(timestamp: int) -> int:
        topics = [{"name": _TOPIC, "partitions": [{"partition_index": 0, "timestamp": timestamp}]}]
        return brokers.ask(broker, "list_offsets", 9, replica_id=-1, topics=topics)["topics"][0]["partitions"][0][
            "offset"
        ]

    return Offsets(*map(listed, (-2, -4, -5, -1)))


def _write(brokers: Brokers, broker: int, records: int) -> None:
    data = [{"index": 0, "records": batch(records=record(value=bytes(_RECORD_BYTES)))}]
    for _ in range(records):
        topics = [{"name": _TOPIC, "partition_data": data}]
        response = brokers.ask(broker, "produce", 9, acks=-1, timeout=30_000, topic_data=topics)
        assert response["responses"][0]["partition_responses"][0]["error_code"] is None


def _first_batch(brokers: Brokers, broker: int, offset: int) -> object:
    """Return the base offset and the leader epoch of the first batch that a fetch gets, or else its error."""
    topics = [
        {"topic": _TOPIC, "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}
    ]
    response = brokers.ask(broker, "fetch", 12, max_wait=5000, min_bytes=1, topics=topics)
    (answer,) = response["responses"][0]["partitions"]
    return struct.unpack_from(">q4xi", answer["records"]) if answer["records"] else answer["error_code"]


def _elect_preferred(brokers: Brokers) -> str | None:
    response = brokers.ask(1, "elect_leaders", 2, topic_partitions=[{"topic": _TOPIC, "partitions": [0]}])
    return response["replica_election_results"][0]["partition_result"][0]["error_code"]
