"""Retention in a running cluster."""

from copy import deepcopy

import pytest
from model_parts.live_cluster import MS, SECOND, LiveCluster

from fencepost.model.kernel.randomness import Stream
from fencepost.model.protocol.data import DeleteRecordsRequest

BROKERS = (1, 2, 3)
#: A segment has two batches of one record.
SMALL_SEGMENTS = {"segment.bytes": "128"}


def cluster(configs: dict[str, str], **properties: str) -> LiveCluster:
    live = LiveCluster(log_initial_task_delay_ms="100", log_retention_check_interval_ms="100", **properties)
    live.create_topic(configs=configs)
    return live


def write(live: LiveCluster, values: str) -> None:
    for value in values:
        assert live.produce(value).error is None


def starts(live: LiveCluster) -> list[int]:
    return [live.replica(broker).log.start_offset for broker in BROKERS]


def a_follower(live: LiveCluster) -> int:
    return next(broker for broker in BROKERS if broker != live.leader())


@pytest.mark.parametrize(
    ("configs", "properties", "left"),
    [
        ({"retention.ms": "1500"}, {}, "abcde"),
        ({"retention.ms": "1500", "segment.ms": "500"}, {}, "de"),
        ({"retention.ms": "1500", **SMALL_SEGMENTS}, {}, "cde"),
        (SMALL_SEGMENTS, {"log_retention_ms": "1500"}, "cde"),
        ({"retention.ms": "-1", **SMALL_SEGMENTS}, {"log_retention_ms": "1500"}, "abcde"),
        ({"retention.ms": "100"}, {}, ""),
        ({"retention.bytes": "128", **SMALL_SEGMENTS}, {}, "cde"),
        ({"retention.bytes": "128"}, {}, "abcde"),
        ({"retention.ms": "100", "cleanup.policy": "compact"}, {}, "abcde"),
    ],
)
def test_only_whole_segments_expire(configs: dict[str, str], properties: dict[str, str], left: str) -> None:
    live = cluster(configs, **properties)
    for values, wait_us in (("abc", SECOND), ("de", SECOND)):
        for value in values:
            assert live.produce(value, keys=(value,)).error is None
        live.run(wait_us)
    assert [live.values(broker) for broker in BROKERS] == [list(left)] * 3


def test_an_emptied_log_goes_on_at_its_end_after_a_restart() -> None:
    live = cluster({"retention.ms": "100"})
    write(live, "abc")
    live.run(SECOND)
    for broker in BROKERS:
        live.cluster.kill(broker)
    for broker in BROKERS:
        live.cluster.nodes[broker].start()
    live.run(10 * SECOND)
    assert live.produce("d").base_offset == 3


@pytest.mark.parametrize(("is_synced", "outcomes"), [(False, {0, 2}), (True, {2})])
def test_a_power_loss_can_bring_expired_segments_back_until_a_checkpoint(is_synced: bool, outcomes: set[int]) -> None:
    live = cluster(SMALL_SEGMENTS)
    found = set()
    write(live, "abc")
    live.run(SECOND)
    node, log = live.cluster.nodes[1], live.replica(1).log
    file = node.disk.log(log.name)
    log.delete_before(2, "time")
    if is_synced:
        log.directory.checkpoint(node.disk)
    for seed in range(10):
        disk = deepcopy(node.disk, {id(node.scheduler): node.scheduler, id(node): node})
        disk._stream = Stream(seed, "disk")
        disk.power_loss()
        disk.undo_changes()
        disk.files["log-directory-0"].load(disk)
        found.add(disk.log(log.name).start_offset)
    assert (file.start_offset, found) == (2, outcomes)


def test_nothing_above_the_high_watermark_expires() -> None:
    live = cluster({"retention.ms": "1"})
    live.cluster.kill(a_follower(live))
    live.produce("a", acks=1)
    live.run(300 * MS)
    assert live.values(live.leader()) == ["a"]
    live.run(5 * SECOND)
    assert live.values(live.leader()) == []


def test_a_follower_behind_the_start_begins_again_and_rejoins() -> None:
    live = cluster({"retention.bytes": "128", **SMALL_SEGMENTS})
    write(live, "a")
    live.cluster.kill(follower := a_follower(live))
    live.run(3 * SECOND)
    write(live, "bcdefg")
    live.run(300 * MS)
    live.cluster.nodes[follower].start()
    live.run(3 * SECOND)
    assert [(one.node, one.value["log_start_offset"]) for one in live.events("log-reset")] == [(follower, 4)]
    assert live.values(follower) == list("efg")
    assert follower in live.replica(live.leader()).isr


def test_a_follower_begins_again_inside_a_batch() -> None:
    live = cluster({})
    live.cluster.kill(follower := a_follower(live))
    live.run(3 * SECOND)
    live.produce("a", "b", "c")
    assert live.ask(live.leader(), DeleteRecordsRequest("orders", 0, 2, SECOND)).error is None
    live.cluster.nodes[follower].start()
    live.run(3 * SECOND)
    write(live, "d")
    assert starts(live) == [2, 2, 2]
    assert live.replica(follower).log.end_offset == 4
    assert follower in live.replica(live.leader()).isr
