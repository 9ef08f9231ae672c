"""A broker whose metadata thread is busy applies a topic's setting and its deletion at once."""

import pytest
from written.named_flaws import triggered_flaws
from written.written_history import WrittenHistory

from fencepost.harness.engines.kafka.evidence.images import Image
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.event import Event
from fencepost.histories.header import Header

OF_TOPIC = {"resource_type": "topic", "resource_name": "t", "name": "flush.messages"}
RECORDS = [
    (0, "TopicRecord", {"name": "t", "topic_id": "old"}),
    (1, "ConfigRecord", {**OF_TOPIC, "value": "3"}),
    (2, "RemoveTopicRecord", {"topic_id": "old"}),
    (3, "TopicRecord", {"name": "t", "topic_id": "new"}),
]


def after_deletion(pause_us: int) -> WrittenHistory:
    history = WrittenHistory()
    for record in RECORDS:
        history.now_us += pause_us
        value = {"records": [record], "end_offset": record[0] + 1, "role": "controller"}
        history.observe("metadata-applied", 101, value, leader_epoch=1)
    return history


def is_named(history: WrittenHistory, rule: str, end: Event) -> bool:
    failure = ReportedViolation(rule, "", "", end.time_us, node=1, events=[end.index])
    header = Header(mode="kraft", target="kafka", observations=["log-append"], brokers=[1], controllers=[101])
    return bool(triggered_flaws(["DELETED-TOPIC-SETTINGS"], [failure], header, history.recorder.events))


@pytest.mark.parametrize(
    ("pause_us", "shown", "is_flaw"), [(900_000, "3", True), (1_100_000, "3", False), (900_000, "4", False)]
)
def test_a_broker_shows_the_setting_of_a_topic_that_was_soon_deleted(pause_us: int, shown: str, is_flaw: bool) -> None:
    history = after_deletion(pause_us)
    described = {"partitions": {}, "topics": {"t": {"flush.messages": shown}}, "settings": {}, "acls": None}
    end = history.observe("broker-described", 1, described)
    assert is_named(history, "EventuallyMetadataConverges", end) == is_flaw


@pytest.mark.parametrize("other", [None, "another value", "a further entry", "on every node"])
def test_one_brokers_snapshot_has_only_the_settings_of_a_deleted_topic(other: str | None) -> None:
    history = after_deletion(5_000_000)
    wrong = [*RECORDS, (4, "ConfigRecord", {**OF_TOPIC, "value": "4" if other == "another value" else "3"})]
    wrong += [(5, "TopicRecord", {"name": "u", "topic_id": "u"})] if other == "a further entry" else []
    for node in (101, 1):
        image = Image().take(wrong if node == 1 or other == "on every node" else RECORDS)
        snapshot = {
            "end_offset": 4,
            "digest": image.digest,
            "differences": image.differences_from(Image().take(RECORDS)),
        }
        end = history.observe("raft-snapshot-created", node, snapshot)
    assert is_named(history, "SnapshotEquivalence", end) == (other is None)


@pytest.mark.parametrize(("fetches_after", "is_flaw"), [(None, True), (2, False)])
def test_only_a_deletion_in_a_later_delta_removes_the_setting(fetches_after: int | None, is_flaw: bool) -> None:
    history = WrittenHistory()
    for place, kind, fields in (*RECORDS, (4, "RemoveTopicRecord", {"topic_id": "new"})):
        history.now_us += 2_000_000
        value = {"records": [(10 * place, kind, fields)], "end_offset": 10 * place + 1, "role": "controller"}
        history.observe("metadata-applied", 101, value, leader_epoch=1)
        if place in (0, fetches_after):
            history.observe("raft-append", 1, {"base_offset": 0, "end_offset": 10 * place + 1}, leader_epoch=1)
    failure = ReportedViolation("SnapshotEquivalence", "", "", history.now_us + 1_000_000, node=1)
    header = Header(mode="kraft", brokers=[1], controllers=[101])
    assert bool(triggered_flaws(["DELETED-TOPIC-SETTINGS"], [failure], header, history.recorder.events)) == is_flaw
