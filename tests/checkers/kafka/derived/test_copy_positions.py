"""A copy of the metadata is no further and no less far than what its node has accepted."""

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory
from written.written_metadata import partition, topic

from fencepost.checkers.kafka.derived.broker_caches import BrokerCaches
from fencepost.checkers.kafka.metadata.stale_authority import StaleAuthority
from fencepost.checkers.kafka.zookeeper.log import ZooKeeperLog
from fencepost.histories.vocabulary import OBSERVATIONS

ZXID = 1 << 32


def on_zookeeper() -> WrittenHistory:
    return WrittenHistory(0, mode="zk", zookeepers=[1, 2, 3], observations=list(OBSERVATIONS))


def update(leader: int) -> dict:
    return {"partitions": [["a", "t", 0, [leader, 0, 0, [11, 12]], [[11, 12], [], []]]]}


@pytest.mark.parametrize(
    ("second", "listed", "broken"),
    [
        ({}, {"a": "t"}, []),
        ({}, {}, ["CommittedMetadataRead"]),
        (update(-2), {}, []),
        (update(-2), {"a": "t"}, ["CommittedMetadataRead"]),
        ({"topics": {}}, {}, []),
        ({"topics": {}}, {"a": "t"}, []),
        ({"topics": {"a": "t"}}, {}, ["CommittedMetadataRead"]),
        (update(12), {"a": "t"}, ["MetadataMatchesRecords"]),
    ],
)
def test_a_broker_cache_lists_the_topics_of_its_accepted_updates(second, listed, broken):
    history = on_zookeeper()
    history.applied(1, 2, "", (0, *topic("a", "t")), (1, *partition("t")))
    for fields in (update(11), second):
        history.observe("update-accepted", 11, {"controller": 12, "brokers": [11], "partitions": [], **fields})
    history.client("invoke", "describe-topics", None, {})
    history.client("ok", "describe-topics", None, {"topics": listed, "node": 11, "offset": -1})
    assert broken_rules(history.header, history.recorder.events, BrokerCaches) == broken


@pytest.mark.parametrize("is_at_end", [False, True])
@pytest.mark.parametrize(("zxid", "broken"), [(ZXID + 1, []), (0, ["ZkCommittedTxnDurable"])])
def test_a_zookeeper_follower_has_all_commits_when_it_begins_to_serve_and_at_the_end(is_at_end, zxid, broken):
    history = on_zookeeper()
    for step in ("looking", "following", "commit") if is_at_end else ("commit", "looking", "following"):
        if step == "commit":
            history.observe("zk-committed", 1, {"zxid": ZXID + 1, "znodes": {}})
        else:
            history.observe("zk-state", 2, {"state": step, "leader": 1}, current_epoch=1, accepted_epoch=1)
    history.observe("derived-state", 2, {"what": "znodes", "offset": zxid, "rows": {}}, at_us=9_000_000)
    if is_at_end:
        history.fault("quiet-end", {"nodes": {}}, at_us=9_000_000)
    assert broken_rules(history.header, history.recorder.events, ZooKeeperLog) == broken


@pytest.mark.parametrize(("broker", "broken"), [(11, ["NoStaleAuthority"]), (12, [])])
@pytest.mark.parametrize("f", ["alter-partition", "broker-heartbeat"])
def test_a_controller_does_not_write_the_change_that_it_refuses_as_stale(f, broker, broken):
    history = WrittenHistory()
    fields = {"topic_id": "t", "partition": 0, "isr": [broker], "replicas": None, "leader": -2}
    record = "PartitionChangeRecord", fields
    if f == "broker-heartbeat":
        record = "BrokerRegistrationChangeRecord", {"broker_id": broker, "fenced": False}
    history.recorder.observe(1, "metadata-write", 1, None, {"records": [record]}, None, {"controller_epoch": 1})
    history.recorder.observe(1, f, 1, "a-0", {"topic_id": "t", "broker": 11, "isr": [11]}, "STALE_BROKER_EPOCH", {})
    assert broken_rules(history.header, history.recorder.events, StaleAuthority) == broken
