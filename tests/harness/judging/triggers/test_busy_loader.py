"""A broker whose metadata thread is busy applies a topic's setting and its deletion at once."""

import pytest
from written.named_flaws import triggered_flaws
from written.written_history import WrittenHistory

from fencepost.harness.engines.kafka.evidence.images import Image
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.header import Header

OF_TOPIC = {"resource_type": "topic", "resource_name": "t", "name": "flush.messages"}
RECORDS = [
    (0, "TopicRecord", {"name": "t", "topic_id": "old"}),
    (1, "ConfigRecord", {**OF_TOPIC, "value": "3"}),
    (2, "RemoveTopicRecord", {"topic_id": "old"}),
    (3, "TopicRecord", {"name": "t", "topic_id": "new"}),
]


@pytest.mark.parametrize("is_in_snapshot", [False, True])
@pytest.mark.parametrize(
    ("pause_us", "shown", "is_named"), [(900_000, "3", True), (1_100_000, "3", False), (900_000, "4", False)]
)
def test_a_broker_shows_the_setting_of_a_topic_that_was_soon_deleted(
    pause_us: int, shown: str, is_named: bool, is_in_snapshot: bool
) -> None:
    history = WrittenHistory()
    for record in RECORDS:
        history.now_us += pause_us
        value = {"records": [record], "end_offset": record[0] + 1, "role": "controller"}
        history.observe("metadata-applied", 101, value, leader_epoch=1)
    if is_in_snapshot:
        digest = Image().take([*RECORDS, (4, "ConfigRecord", {**OF_TOPIC, "value": shown})]).digest
        end = history.observe("raft-snapshot-created", 1, {"end_offset": 4, "epoch": 1, "digest": digest})
    else:
        described = {"partitions": {}, "topics": {"t": {"flush.messages": shown}}, "settings": {}, "acls": None}
        end = history.observe("broker-described", 1, described)
    rule = "SnapshotEquivalence" if is_in_snapshot else "EventuallyMetadataConverges"
    failure = ReportedViolation(rule, "", "", end.time_us, node=1, events=[end.index])
    header = Header(mode="kraft", target="kafka", observations=["log-append"], brokers=[1], controllers=[101])
    assert bool(triggered_flaws(["DELETED-TOPIC-SETTINGS"], [failure], header, history.recorder.events)) == is_named


@pytest.mark.parametrize(("fetches_after", "is_named"), [(None, True), (2, False)])
def test_only_a_deletion_in_a_later_delta_removes_the_setting(fetches_after: int | None, is_named: bool) -> None:
    history = WrittenHistory()
    for place, kind, fields in (*RECORDS, (4, "RemoveTopicRecord", {"topic_id": "new"})):
        history.now_us += 2_000_000
        value = {"records": [(10 * place, kind, fields)], "end_offset": 10 * place + 1, "role": "controller"}
        history.observe("metadata-applied", 101, value, leader_epoch=1)
        if place in (0, fetches_after):
            history.observe("raft-append", 1, {"base_offset": 0, "end_offset": 10 * place + 1}, leader_epoch=1)
    failure = ReportedViolation("SnapshotEquivalence", "", "", history.now_us + 1_000_000, node=1)
    header = Header(mode="kraft", brokers=[1], controllers=[101])
    assert bool(triggered_flaws(["DELETED-TOPIC-SETTINGS"], [failure], header, history.recorder.events)) == is_named
