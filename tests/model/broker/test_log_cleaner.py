"""Compaction in a running cluster."""

from typing import Any

import pytest
from model_parts.live_cluster import MS, SECOND, LiveCluster
from written.checked_history import broken_rules

from fencepost.checkers.kafka.derived.compaction import Compactions
from fencepost.checkers.kafka.derived.logs import DerivedFromLogs
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.records import Payload

COMPACT = {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"}


def cluster(configs: dict[str, str], **properties: str) -> LiveCluster:
    live = LiveCluster(log_cleaner_backoff_ms="100", **properties)
    live.create_topic(configs=configs)
    return live


def write(live: LiveCluster, keys: str, **fields: Any) -> None:
    """Write one batch for each key, and let the cleaner run."""
    for key in keys:
        assert live.produce(key, keys=(key,), **fields).error is None
        live.run(2 * MS)
    live.run(300 * MS)


@pytest.mark.parametrize(
    ("configs", "properties", "left"),
    [
        (COMPACT, {}, "baa"),
        ({"segment.ms": "1"}, {"log_cleanup_policy": "compact,delete"}, "baa"),
        ({"cleanup.policy": "compact", "segment.bytes": "128"}, {}, "baa"),
        ({"cleanup.policy": "compact"}, {}, "aabaa"),
        ({"segment.ms": "1"}, {}, "aabaa"),
        ({**COMPACT, "min.compaction.lag.ms": "5000"}, {}, "aabaa"),
        ({**COMPACT, "min.cleanable.dirty.ratio": "1"}, {}, "aabaa"),
        (COMPACT, {"log_cleaner_enable": "false"}, "aabaa"),
    ],
)
def test_each_replica_compacts_its_closed_segments(
    configs: dict[str, str], properties: dict[str, str], left: str
) -> None:
    live = cluster(configs, **properties)
    write(live, "aabaa")
    assert [live.values(broker) for broker in (1, 2, 3)] == [list(left)] * 3


def test_the_segments_of_several_looks_add_up_to_the_dirty_ratio() -> None:
    live = cluster({**COMPACT, "min.cleanable.dirty.ratio": "0.5"})
    for keys in ("abcdef", "a", "a", "a", "a"):
        write(live, keys)
    assert live.values(live.leader()) == list("abcdefaaaa")
    write(live, "aa")
    assert live.values(live.leader()) == list("bcdefaa")


def test_an_open_transaction_holds_compaction_back() -> None:
    live = cluster(COMPACT, transaction_partition_verification_enable="false")
    write(live, "a", transactional_id="t", producer_id=7, producer_epoch=0, base_sequence=0)
    write(live, "aaa")
    assert live.values(live.leader()) == list("aaaa")


def test_a_follower_catches_up_over_the_gaps_and_the_checkers_follow() -> None:
    live = cluster(COMPACT)
    follower = next(broker for broker in (1, 2, 3) if broker != live.leader())
    live.cluster.kill(follower)
    live.run(2 * SECOND)
    live.produce("a", "b", "c", keys=tuple("abc"), payload=Payload("w1", bytes(99), 3, 0))
    write(live, "acacd")
    live.cluster.nodes[follower].start()
    live.run(2 * SECOND)
    assert live.values(follower) == live.values(live.leader()) == list("bacd")
    assert follower in live.replica(live.leader()).isr
    assert any("compacted_by" in event.value for event in live.events("log-append"))
    live.replica(follower).observe_derived_state(with_producers=True)
    for checker in (Compactions, DerivedFromLogs):
        assert broken_rules({"mode": "kraft", "voters": [101, 102, 103]}, live.recorder.events, checker) == []


def test_a_compacted_topic_refuses_a_record_without_a_key() -> None:
    assert cluster(COMPACT).produce("a", keys=(None,)).error == errors.INVALID_RECORD


def test_values_that_the_cleaner_cannot_use_are_refused() -> None:
    live = LiveCluster()
    for name, value in (
        ("segment.ms", "soon"),
        ("segment.ms", "0"),
        ("delete.retention.ms", "-1"),
        ("cleanup.policy", "keep"),
        ("min.cleanable.dirty.ratio", "nan"),
        ("min.cleanable.dirty.ratio", "1.5"),
    ):
        arguments = {"name": "orders", "partitions": 1, "replication_factor": 3, "configs": {name: value}}
        assert live.ask(1, AdminRequest("create-topic", arguments)).error == errors.INVALID_CONFIG, (name, value)
