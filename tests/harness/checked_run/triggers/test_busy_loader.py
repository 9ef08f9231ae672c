"""A broker whose metadata thread is busy applies a topic's setting and its deletion at once."""

import pytest
from written_history import WrittenHistory

from fencepost.harness.checked_run.triggers import triggered_flaws
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.header import Header


@pytest.mark.parametrize(
    ("pause_us", "shown", "is_named"), [(900_000, "3", True), (1_100_000, "3", False), (900_000, "4", False)]
)
def test_a_broker_shows_the_setting_of_a_topic_that_was_soon_deleted(pause_us: int, shown: str, is_named: bool) -> None:
    history = WrittenHistory()
    records = [
        ("TopicRecord", {"name": "t", "topic_id": "old"}),
        ("ConfigRecord", {"resource_type": "topic", "resource_name": "t", "name": "flush.messages", "value": "3"}),
        ("RemoveTopicRecord", {"topic_id": "old"}),
        ("TopicRecord", {"name": "t", "topic_id": "new"}),
    ]
    for offset, record in enumerate(records):
        history.now_us += pause_us
        value = {"records": [[offset, *record]], "end_offset": offset + 1, "role": "controller"}
        history.observe("metadata-applied", 101, value, leader_epoch=1)
    described = {"partitions": {}, "topics": {"t": {"flush.messages": shown}}, "settings": {}, "acls": None}
    end = history.observe("broker-described", 1, described)
    failure = ReportedViolation("SnapshotEquivalence", "", "", end.time_us, node=1)
    header = Header(mode="kraft", brokers=[1], controllers=[101])
    assert bool(triggered_flaws(["DELETED-TOPIC-SETTINGS"], [failure], header, history.recorder.events)) == is_named
