"""A broker whose metadata thread is busy applies a topic's setting and its deletion at once."""

import pytest
from written_history import WrittenHistory

from fencepost.harness.checked_run.triggers import triggered_flaws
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
    failure = ReportedViolation("SnapshotEquivalence", "", "", end.time_us, node=1)
    header = Header(mode="kraft", target="kafka", observations=["log-append"], brokers=[1], controllers=[101])
    assert bool(triggered_flaws(["DELETED-TOPIC-SETTINGS"], [failure], header, history.recorder.events)) == is_named
