"""Each attempt of a deletion explains the removal of one topic."""

import pytest
from partition_history import INFO, KEY, TOPIC, TOPIC_ID, PartitionHistory

from fencepost.histories.vocabulary import OBSERVATIONS


@pytest.mark.parametrize(
    ("result", "resent", "is_explained"),
    [({}, None, False), ({"unanswered": 2}, None, True), ({}, TOPIC, True), ({}, "audit", False)],
)
def test_an_indeterminate_deletion_needs_a_second_attempt_for_a_second_topic(result, resent, is_explained):
    history = PartitionHistory(observations=list(OBSERVATIONS))
    history.asks("delete-topic", TOPIC, {}, INFO, result)
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    if resent:
        history.observe("forward-unanswered", 1, resent, {"operation": "delete-topic", "controller": 101})
    history.creates(TOPIC, "second")
    history.observe("log-opened", 1, KEY, {"topic_id": "second", "end_offset": 0, "high_watermark": 0})
    history.commit(("RemoveTopicRecord", {"topic_id": "second"}))
    assert history.rules().get("TopicLastsUntilDeleted", 0) == (0 if is_explained else 1)
