"""Every setting of a topic or a group that a broker describes, with valid and invalid values, and their effects.

Unlike the other exchanges, these differ between releases. `STORED` has the responses of each real one.
"""

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_exchanges.records import Topic, produced
from on_the_wire.wire_messages import batch, record

#: (version, mode) -> the file of its responses
STORED = {
    (version, mode): Path(__file__).with_name(f"kafka-{version}-{mode}-settings.txt")
    for version, mode in (("4.4.0", "kraft"), ("3.9.1", "kraft"), ("3.9.1", "zk"))
}
#: The settings of both brokers, beside those of all exchanges.
PROPERTIES = {
    "log.initial.task.delay.ms": "100",
    "log.retention.check.interval.ms": "200",
    "log.cleaner.backoff.ms": "100",
    "log.retention.hours": "48",
}
_TOPIC, _BROKER, _GROUP = 2, 4, 32
_SET, _DELETE = 0, 1
_NUMBERS = ("-3", "-2", "-1", "0", "1", "13", " 14 ", "1048576", "2147483648", "9223372036854775808", "1.5", "x", "")
_BY_TYPE = {1: ("true", "FALSE", "1", "")}
_TEXTS = (
    "",
    "x",
    "*",
    "0:1,1:1",
    "0:",
    "compact",
    "delete, compact",
    "compact,compact",
    "gzip",
    "GZIP",
    "LogAppendTime",
)
_BY_TYPE |= {2: (*_TEXTS, "3.0", "2.8-IV1", "earliest", "by_duration:PT1H", "read_committed"), 7: _TEXTS}
_OF_GROUPS = ("499", "500", "5000", "15000", "15001", "44999", "45000", "60000", "60001")
_HOUR_MS = 3_600_000


def _described(peer: Peer, resource_type: int, name: str) -> Any:
    resources = [{"resource_type": resource_type, "resource_name": name, "configuration_keys": None}]
    return peer.silently("describe_configs", 4, resources=resources, include_synonyms=True)["results"][0]


def _note_settings(peer: Peer, resource_type: int, name: str, only: Iterable[str] = ()) -> list[Any]:
    """Note the value, the source and the synonyms of each setting, and return the settings."""
    result = _described(peer, resource_type, name)
    peer.lines.append(f"describe: {result['error_code']}")
    configs = sorted(result["configs"], key=lambda one: one["name"])
    for one in configs:
        if not only or one["name"] in only:
            synonyms = [f"{each['name']}={each['value']}@{each['source']}" for each in one["synonyms"]]
            peer.lines.append(f"  {one['name']}={one['value']}@{one['config_source']} {' '.join(synonyms)}".rstrip())
    return configs


def _alter(peer: Peer, resource_type: int, name: str, settings: dict[str, str | None], **more: Any) -> str:
    configs = [
        {"name": key, "config_operation": _DELETE if value is None else _SET, "value": value}
        for key, value in settings.items()
    ]
    resources = [{"resource_type": resource_type, "resource_name": name, "configs": configs}]
    response = peer.silently("incremental_alter_configs", 1, resources=resources, **more)
    return response["responses"][0]["error_code"] or "ok"


def _validate(peer: Peer, settings: dict[str, str]) -> str:
    configs = [{"name": name, "value": value} for name, value in settings.items()]
    topics = [{"name": "validated", "num_partitions": 1, "replication_factor": 1, "configs": configs}]
    return peer.silently("create_topics", 7, topics=topics, validate_only=True)["topics"][0]["error_code"] or "ok"


def _note_results(peer: Peer, what: str, results: dict[str, str]) -> None:
    by_result = {result: [value for value in results if results[value] == result] for result in results.values()}
    peer.lines.append(f"{what}: " + "; ".join(f"{result} {values}" for result, values in sorted(by_result.items())))


def _await_value(peer: Peer, resource_type: int, name: str, key: str, value: str) -> None:
    resources = [{"resource_type": resource_type, "resource_name": name, "configuration_keys": [key]}]
    peer.until(
        lambda one: one["results"][0]["configs"][0]["value"] == value, "describe_configs", 4, resources=resources
    )


def values_of_topics(peer: Peer) -> None:
    name, _ = peer.topic()
    for one in _note_settings(peer, _TOPIC, name):
        key, values = one["name"], _BY_TYPE.get(one["config_type"], _NUMBERS)
        created = {value: _validate(peer, {key: value}) for value in values}
        altered = {value: _alter(peer, _TOPIC, name, {key: value}, validate_only=True) for value in values}
        _note_results(peer, f"create {key}", created)
        if altered != created:
            _note_results(peer, f"alter {key}", altered)
    for key in ("unknown", "message.format.version", "internal.segment.bytes", "log.retention.ms"):
        peer.lines.append(f"create {key}: {_validate(peer, {key: '3.0' if 'format' in key else '1000'})}")


def combinations(peer: Peer) -> None:
    name, _ = peer.topic(max_compaction_lag_ms="5000")
    for settings in (
        {"min.compaction.lag.ms": "5001"},
        {"min.compaction.lag.ms": "5000"},
        {"min.compaction.lag.ms": "9", "max.compaction.lag.ms": "8"},
        {"retention.ms": "5", "local.retention.ms": "6"},
        {"remote.storage.enable": "true", "cleanup.policy": "compact"},
        {"min.insync.replicas": "5"},
        {"retention.ms": "5", "remote.copy.lag.ms": "6"},
    ):
        results = _validate(peer, settings), _alter(peer, _TOPIC, name, dict(settings), validate_only=True)
        peer.lines.append(f"{settings}: {results}")


def defaults_of_brokers(peer: Peer) -> None:
    name, _ = peer.topic(segment_ms="9000000")
    for broker, value in (("", "7000000"), ("1", "8000000")):
        settings = {"log.retention.ms": value, "log.roll.ms": value, "log.index.interval.bytes": value}
        peer.lines.append(f"alter broker {broker!r}: {_alter(peer, _BROKER, broker, dict(settings))}")
        _await_value(peer, _TOPIC, name, "retention.ms", value)
        _note_settings(peer, _TOPIC, name, ("retention.ms", "segment.ms", "index.interval.bytes"))
    for key, value in (
        ("log.retention.hours", "1"),
        ("log.retention.ms", "x"),
        ("log.retention.check.interval.ms", "9"),
    ):
        peer.lines.append(f"alter broker {key}={value}: {_alter(peer, _BROKER, '', {key: value}, validate_only=True)}")
    for broker in ("1", ""):
        _alter(peer, _BROKER, broker, dict.fromkeys(settings))
    _await_value(peer, _TOPIC, name, "retention.ms", str(48 * _HOUR_MS))


def values_of_groups(peer: Peer) -> None:
    for one in _note_settings(peer, _GROUP, "billing"):
        key, values = one["name"], _BY_TYPE.get(one["config_type"], (*_NUMBERS, *_OF_GROUPS))
        results = {value: _alter(peer, _GROUP, "billing", {key: value}, validate_only=True) for value in values}
        _note_results(peer, f"alter {key}", results)
    for group, key in (("billing", "unknown"), ("", "consumer.session.timeout.ms")):
        peer.lines.append(f"alter {group!r} {key}: {_alter(peer, _GROUP, group, {key: '50000'})}")
    peer.lines.append(f"alter: {_alter(peer, _GROUP, 'billing', {'consumer.session.timeout.ms': '50000'})}")
    if peer.lines[-1].endswith("ok"):
        _await_value(peer, _GROUP, "billing", "consumer.session.timeout.ms", "50000")
        _note_settings(peer, _GROUP, "billing", ("consumer.session.timeout.ms",))


def _produce(peer: Peer, topic: Topic, what: str, records: bytes) -> None:
    result = peer.silently("produce", 11, **produced(topic, records))["responses"][0]["partition_responses"][0]
    peer.lines.append(f"{what}: {result['error_code'] or result['base_offset']}")


def _fetched(peer: Peer, topic: Topic, offset: int = 0) -> Any:
    partitions = [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 22}]
    response = peer.silently("fetch", 12, max_wait=0, topics=[{"topic": topic[0], "partitions": partitions}])
    return response["responses"][0]["partitions"][0]


def _record(size_bytes: int) -> bytes:
    return record(0, value=bytes(size_bytes))


def sizes_and_codecs(peer: Peer) -> None:
    def large(size_bytes: int, **more: Any) -> bytes:
        return batch(records=_record(size_bytes), time_ms=peer.now_ms(), **more)

    topic = peer.topic("-segment", segment_bytes="1048576", max_message_bytes="2000000")
    _produce(peer, topic, "above segment.bytes", large(1_048_576))
    _produce(peer, topic, "below", large(1_000_000))
    topic = peer.topic("-plain", compression_type="uncompressed", max_message_bytes="1000")
    _produce(peer, topic, "too large without its codec", large(2000, is_gzip=True))
    topic = peer.topic("-gzip", compression_type="gzip", max_message_bytes="1000")
    _produce(peer, topic, "too large before its codec", large(2000))
    for codec in ("uncompressed", "gzip", "snappy", "lz4", "zstd", "producer"):
        topic = peer.topic(f"-as-{codec}", compression_type=codec)
        _produce(peer, topic, codec, large(500, is_gzip=codec != "gzip"))
        peer.lines.append(f"  codec {_fetched(peer, topic)['records'][22] & 7}")
    if _validate(peer, {"max.decompressed.message.bytes": "1000"}) == "ok":
        topic = peer.topic("-decompressed", max_decompressed_message_bytes="1000")
        for size_bytes, is_gzip in ((900, True), (2000, True), (2000, False)):
            _produce(
                peer,
                topic,
                f"max.decompressed.message.bytes, {size_bytes} {is_gzip}",
                large(size_bytes, is_gzip=is_gzip),
            )
        small = b"".join(record(index, value=bytes(600)) for index in range(3))
        _produce(peer, topic, "three smaller records", batch(3, records=small, time_ms=peer.now_ms(), is_gzip=True))


def timestamps(peer: Peer) -> None:
    limited = {"message_timestamp_difference_max_ms": str(_HOUR_MS)}
    topics = {"default": peer.topic(), "before": peer.topic("-before", message_timestamp_before_max_ms=str(_HOUR_MS))}
    if _validate(peer, {"message.timestamp.difference.max.ms": "1"}) == "ok":
        topics["difference"] = peer.topic("-difference", **limited)
    for name, topic in topics.items():
        for hours in (-2, 0, 2):
            _produce(peer, topic, f"{name} {hours} h", batch(time_ms=peer.now_ms() + hours * _HOUR_MS))


def _note_start(peer: Peer, topic: Topic, what: str, expected: int) -> None:
    """Wait for the expected log start offset, and for some more checks, and note the real one."""

    def start_of(response: Any) -> int:
        return int(response["topics"][0]["partitions"][0]["offset"])

    asked = {"replica_id": -1, "topics": [{"name": topic[0], "partitions": [{"partition_index": 0, "timestamp": -2}]}]}
    peer.until(lambda response: start_of(response) >= expected, "list_offsets", 7, **asked)
    for _ in range(6):
        peer.wait()
    start = start_of(peer.silently("list_offsets", 7, **asked))
    peer.lines.append(f"{what}: starts at {start}, a fetch at 0 gets {_fetched(peer, topic)['error_code']}")


def retention(peer: Peer) -> None:
    def write(topic: Topic, *ages_ms: int | None) -> None:
        for age_ms in ages_ms:
            time_ms = -1 if age_ms is None else peer.now_ms() - age_ms
            peer.silently("produce", 11, **produced(topic, batch(time_ms=time_ms)))

    write(topic := peer.topic("-time", retention_ms="500"), 0, 0, 0)
    _note_start(peer, topic, "the active segment", 3)
    _produce(peer, topic, "the next offset", batch(time_ms=peer.now_ms()))
    write(topic := peer.topic("-seconds"), peer.now_ms() - peer.now_ms() // 1000)
    _note_start(peer, topic, "a timestamp in seconds", 1)
    write(topic := peer.topic("-none"), None)
    _note_start(peer, topic, "no timestamp", 0)
    write(topic := peer.topic("-compact", cleanup_policy="compact", retention_ms="1"), _HOUR_MS)
    _note_start(peer, topic, "a compacted topic", 0)
    for what, hours, expected in (("segments", (9, 6, 1), 2), ("a newer record in a segment", (9, 6, 1, 8), 2)):
        write(topic := peer.topic(f"-{len(hours)}", segment_ms=str(2 * _HOUR_MS)), *(one * _HOUR_MS for one in hours))
        _alter(peer, _TOPIC, topic[0], {"retention.ms": str(5 * _HOUR_MS)})
        _note_start(peer, topic, what, expected)
    topic = peer.topic("-size", segment_bytes="1048576")
    for _ in range(7):
        peer.silently("produce", 11, **produced(topic, batch(records=_record(400_000), time_ms=peer.now_ms())))
    _alter(peer, _TOPIC, topic[0], {"retention.bytes": "1500000"})
    _note_start(peer, topic, "by size", 2)


def compaction_lags(peer: Peer) -> None:
    """The ratio is set after the writes. A cleaner that runs between them can leave too little for a second pass."""
    for what, settings, ratio, first in (
        ("ratio", {"segment_ms": "1000"}, "0.5", 3),
        ("ratio not reached", {"segment_ms": "1000"}, "1", 0),
        ("max.compaction.lag.ms", {"max_compaction_lag_ms": "1000"}, "1", 3),
        ("min.compaction.lag.ms", {"segment_ms": "1000", "min_compaction_lag_ms": str(_HOUR_MS * 5 // 2)}, "0.5", 1),
    ):
        topic = peer.topic(f"-{len(peer.lines)}", cleanup_policy="compact", min_cleanable_dirty_ratio="1", **settings)
        for hours in (4, 3, 2, 1, 0):
            keyed = batch(records=record(0, key=b"one"), time_ms=peer.now_ms() - hours * _HOUR_MS)
            peer.silently("produce", 11, **produced(topic, keyed))
        _alter(peer, _TOPIC, topic[0], {"min.cleanable.dirty.ratio": ratio})
        for attempt in range(300):
            peer.wait()
            if attempt >= 5 and _first_record(peer, topic) >= first:
                break
        peer.lines.append(f"{what}: the first record is at {_first_record(peer, topic)}")


def _first_record(peer: Peer, topic: Topic) -> int:
    data = _fetched(peer, topic)["records"]
    while not int.from_bytes(data[57:61]):
        data = data[12 + int.from_bytes(data[8:12]) :]
    return int.from_bytes(data[:8])


EXCHANGES = (
    values_of_topics,
    combinations,
    defaults_of_brokers,
    values_of_groups,
    sizes_and_codecs,
    timestamps,
    retention,
    compaction_lags,
)
