"""Kafka's committed metadata, from the logs of ZooKeeper's servers."""

import struct
from pathlib import Path

from fencepost.harness.engines.servers.observation.metadata_znodes import metadata_records
from fencepost.harness.engines.servers.transaction_log import committed_changes

CREATE, DELETE = 1, 2


def entry(zxid: int, kind: int, *fields: bytes) -> bytes:
    body = struct.pack(">12xq8xi", zxid, kind) + b"".join(struct.pack(">i", len(field)) + field for field in fields)
    return struct.pack(">8xi", len(body)) + body + b"B"


def test_what_a_majority_has_logged_is_committed(tmp_path: Path) -> None:
    entries = [
        entry(1, CREATE, b"/config/topics/orders", b'{"config": {"retention.ms": "5"}}'),
        entry(2, CREATE, b"/brokers/topics/orders", b'{"topic_id": "AAAAAAAAAAAAAAAAAAAABw"}'),
        entry(3, DELETE, b"/brokers/topics/orders"),
    ]
    folders = [tmp_path / name for name in "abc"]
    for folder, logged in zip(folders, (entries, [*entries[:2], entries[2][:-9]], entries[:1]), strict=True):
        (folder / "version-2").mkdir(parents=True)
        (folder / "version-2" / "log.1").write_bytes(bytes(16) + b"".join(logged) + bytes(64))
    setting, topic = metadata_records(committed_changes(folders))
    assert (setting[1], setting[2]["value"]) == ("ConfigRecord", "5")
    assert topic == [1, "TopicRecord", {"name": "orders", "topic_id": "00000000-0000-0000-0000-000000000007"}]
    assert metadata_records(committed_changes(folders[:1]))[-1][1] == "RemoveTopicRecord"
