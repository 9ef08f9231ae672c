"""The rules that only whole Kafka has on listings, errors, added partitions, share consumers and local retention."""

from typing import Any

import pytest
from written.served_history import HOME, KEY, WRITE, ServedHistory

from fencepost.checkers.kafka.metadata.added_partitions import AddedPartitions
from fencepost.checkers.kafka.refusals.unnamed_causes import UnnamedCauses
from fencepost.checkers.kafka.specification.failures import Failures
from fencepost.checkers.kafka.specification.listings import ListedGroups, ListedTransactions
from fencepost.checkers.kafka.specification.share_members import ShareService
from fencepost.checkers.kafka.tiered_storage.local_retention import LocalRetention


def whole_kafka(**header: Any) -> ServedHistory:
    return ServedHistory(target="kafka", virtual_time=True, **header)


def leads(history: ServedHistory, broker: int, key: str = KEY, epoch: int = 0) -> None:
    log = {"topic_id": key.rpartition("-")[0], "end_offset": 0, "high_watermark": 0, "epoch_start_offset": 0}
    roles = {"isr": [11, 12, 13], "replicas": [11, 12, 13]}
    history.observe("leader-start", broker, log | roles, key, leader_epoch=epoch, partition_epoch=epoch)


@pytest.mark.parametrize(("first", "is_broken"), [([11, 12], False), ([11, 12, 13], True), ([11], True)])
def test_an_added_partition_has_as_many_replicas_as_partition_0(first: list[int], is_broken: bool) -> None:
    history = whole_kafka()
    history.add_partition("orders", 1)
    history.change(replicas=first, isr=[11])
    history.add_partition("orders", 2, (12, 13))
    assert history.broken(AddedPartitions) == ["AddedPartitionsFollowFirst"] * is_broken


@pytest.mark.parametrize(
    ("error", "is_broken"), [("UNKNOWN_SERVER_ERROR", True), ("INVALID_COMMIT_OFFSET_SIZE", False)]
)
def test_a_refused_commit_names_its_cause_even_during_a_fault(error: str, is_broken: bool) -> None:
    history = whole_kafka().suffers("pause", 12, 5).exchange("commit", "a", error)
    assert history.broken(UnnamedCauses) == ["FailureNamesItsCause"] * is_broken


@pytest.mark.parametrize(("error", "is_broken"), [("IllegalArgumentException", True), ("TIMED_OUT", False)])
def test_an_admin_fails_only_with_an_exception_of_kafka(error: str, is_broken: bool) -> None:
    history = whole_kafka().suffers("pause", 12, 5).asks("describe-transactions", None, {}, error)
    assert history.broken(UnnamedCauses) == ["FailureNamesItsCause"] * is_broken


def test_an_unnamed_error_does_not_hide_later_ones() -> None:
    history = whole_kafka()
    for key in (None, "app"):
        history.exchange("commit", "a", "UNKNOWN_SERVER_ERROR")
        history.asks("describe-transactions", key, {}, "IllegalArgumentException")
    assert history.broken(UnnamedCauses) == ["FailureNamesItsCause"] * 4


@pytest.mark.parametrize("has_fault", [True, False])
@pytest.mark.parametrize("f", ["list-groups", "describe-transactions"])
def test_a_listing_fails_only_with_a_cause(f: str, has_fault: bool) -> None:
    history = whole_kafka().at(20)
    if has_fault:
        history.suffers("pause", 12, 5)
    assert history.asks(f, None, {}, "TIMED_OUT").broken(Failures) == ["NoLastingFailure"] * (not has_fault)


@pytest.mark.parametrize(("listed", "is_broken"), [(["billing"], False), ([], True), (["billing", "invented"], True)])
def test_a_listing_of_all_brokers_has_each_group_with_a_commit(listed: list[str], is_broken: bool) -> None:
    history = whole_kafka()
    leads(history, 11, HOME)
    history.at(20).asks("commit-offsets", "billing", {"offsets": {KEY: 0}})
    history.asks("list-groups", None, {"groups": dict.fromkeys(listed, "Empty"), "of_all_brokers": True})
    assert history.broken(ListedGroups) == ["GroupResponseIsTrue"] * is_broken


@pytest.mark.parametrize(
    ("key", "listed", "second", "is_broken"),
    [
        (None, ["app"], 21, False),
        (None, [], 21, True),
        ("app", [], 21, True),
        ("other", [], 21, False),
        (None, [], 31, False),
        (None, ["app", "invented"], 21, True),
    ],
)
def test_a_transactional_id_is_listed_until_it_can_have_expired(
    key: str | None, listed: list[str], second: int, is_broken: bool
) -> None:
    history, topic = (
        whole_kafka(transactions=True, properties={"transactional.id.expiration.ms": "10000"}),
        "__transaction_state",
    )
    history.commit(("TopicRecord", {"name": topic, "topic_id": topic}))
    history.add_partition(topic, 0)
    leads(history, 11, f"{topic}-0")
    history.at(20).asks("init-transactions", "app", {"producer": "p", "timeout_us": 1})
    history.at(second).asks("describe-transactions", key, {"states": dict.fromkeys(listed, "Empty")})
    assert history.broken(ListedTransactions) == ["TransactionListingIsTrue"] * is_broken


@pytest.mark.parametrize(
    ("circumstance", "is_broken"),
    [
        (None, True),
        ("cut from another broker", True),
        ("another client's pause", True),
        ("cut from the leader", False),
        ("a broker's pause", False),
        ("another member", False),
        ("nothing waits", False),
        ("few polls", False),
        ("renewals", False),
        ("latest", False),
    ],
)
def test_a_sole_share_consumer_gets_a_waiting_record(circumstance: str | None, is_broken: bool) -> None:
    history = whole_kafka(workload="share", properties={"group.share.session.timeout.ms": "1000"})
    leads(history, 11)
    start = {"name": "share.auto.offset.reset", "value": "latest" if circumstance == "latest" else "earliest"}
    history.asks("alter-group-config", "g", start).at(20).asks("produce", KEY, {**WRITE, "base_offset": 0})
    match circumstance:
        case "cut from another broker" | "cut from the leader":
            history.suffers("link", 1001, 60, links=[[1001, 11 if "leader" in circumstance else 12]])
        case "another client's pause" | "a broker's pause":
            history.suffers("pause", 12 if "broker" in circumstance else 1002, 1)
        case "another member":
            history.asks("share-poll", "g", {"consumer": "d", "topics": ["orders"], "records": {}}, client=1)
        case "renewals":
            history.asks("share-acknowledge", "g", {"consumer": "c", "offsets": {"other-0": [[0, "renew"]]}})
        case "nothing waits":
            fetch = {"group": "g", "state_log": "s-0", "client": 1001, "asked": 0, "ranges": [[0, 0, 1]]}
            history.observe("share-fetched", 11, fetch, KEY)
    for _ in range(polls := 10 if circumstance == "few polls" else 30):
        history.asks("share-poll", "g", {"consumer": "c", "topics": ["orders"], "records": {}}, seconds=15 / polls)
    assert history.broken(ShareService) == ["ShareMemberIsServed"] * is_broken


@pytest.mark.parametrize(
    ("deleted_s", "circumstance", "is_broken"),
    [(24, None, False), (26, None, True), (26, "fault", False), (26, "new leader", False), (26, "no limit", False)],
)
def test_a_copied_segment_leaves_the_leaders_disk(deleted_s: int, circumstance: str | None, is_broken: bool) -> None:
    times = {"log.retention.check.interval.ms": "100", "log.initial.task.delay.ms": "100"}
    history = whole_kafka(properties={"remote.log.storage.system.enable": "true", **times})
    limit = {"name": "local.retention.ms", "value": "-2" if circumstance == "no limit" else "1000"}
    history.commit(("ConfigRecord", {"resource_type": "topic", "resource_name": "orders", **limit}))
    leads(history, 11)
    segment = {"topic_id": "orders", "segment": "s", "start_offset": 0, "end_offset": 1}
    history.at(20).observe("segment-copying", 11, {**segment, "max_timestamp_us": 0}, KEY, leader_epoch=0)
    history.observe("segment-stored", 1000, {**segment, "broker": 11}, KEY)
    if circumstance == "fault":
        history.suffers("pause", 11, 1)
    elif circumstance == "new leader":
        leads(history, 12, epoch=1)
    history.at(deleted_s).observe(
        "local-log-start", 11, {"topic_id": "orders", "local_start_offset": 1}, KEY, leader_epoch=0
    )
    assert history.at(30).broken(LocalRetention) == ["TieringCatchesUp"] * is_broken


def test_each_stall_of_local_retention_is_reported_once() -> None:
    times = {"log.retention.check.interval.ms": "100", "log.initial.task.delay.ms": "100"}
    history = whole_kafka(properties={"remote.log.storage.system.enable": "true", **times})
    limit = {"resource_type": "topic", "resource_name": "orders", "name": "local.retention.ms", "value": "1000"}
    history.commit(("ConfigRecord", limit))
    leads(history, 11)
    for offset, second in enumerate((20, 20, 40)):
        if offset == 2:
            start = {"topic_id": "orders", "local_start_offset": offset}
            history.at(30).observe("local-log-start", 11, start, KEY, leader_epoch=0)
        segment = {"topic_id": "orders", "segment": f"s{offset}", "start_offset": offset, "end_offset": offset + 1}
        history.at(second).observe("segment-copying", 11, {**segment, "max_timestamp_us": 0}, KEY, leader_epoch=0)
        history.observe("segment-stored", 1000, {**segment, "broker": 11}, KEY)
    assert history.at(50).broken(LocalRetention) == ["TieringCatchesUp"] * 2


def test_each_wait_of_a_share_consumer_is_reported() -> None:
    history = whole_kafka(workload="share", properties={"group.share.session.timeout.ms": "1000"})
    leads(history, 11)
    history.asks("alter-group-config", "g", {"name": "share.auto.offset.reset", "value": "earliest"}).at(20)
    for offset in range(2):
        history.asks("produce", KEY, {**WRITE, "records": [f"r{offset}"], "base_offset": offset})
        for _ in range(30):
            history.asks("share-poll", "g", {"consumer": "c", "topics": ["orders"], "records": {}}, seconds=0.5)
        fetch = {"group": "g", "state_log": "s-0", "client": 1001, "asked": 0, "ranges": [[offset, offset, 1]]}
        history.observe("share-fetched", 11, fetch, KEY)
    assert history.broken(ShareService) == ["ShareMemberIsServed"] * 2
