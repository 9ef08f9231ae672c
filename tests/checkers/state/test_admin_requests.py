"""Each attempt of a deletion explains the removal of one topic."""

import pytest
from written.partition_history import INFO, KEY, TOPIC, TOPIC_ID, PartitionHistory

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


@pytest.mark.parametrize(("result", "is_explained"), [({}, False), ({"unanswered": 2}, True)])
def test_an_indeterminate_election_needs_a_second_attempt_for_a_second_loss(result, is_explained):
    history = PartitionHistory(observations=list(OBSERVATIONS))
    history.opened(4, 0)
    history.opened(5, 0)
    history.leads(1, 0, (1, 2, 3))
    history.asks("elect-leader", KEY, {"election_type": "unclean"}, INFO, result)
    for epoch, (leader, follower, winner) in enumerate([(1, 2, 3), (3, 4, 5)]):
        history.commit(history.change((leader, follower)))
        history.sees_isr(leader, epoch, 2 * epoch + 1, (leader, follower))
        history.everyone_writes(epoch, f"r{epoch}", nodes=(leader, follower))
        history.reaches(leader, epoch, 1, (leader, follower))
        assert "LeaderCompleteness" not in history.rules()
        history.dies(leader)
        history.dies(follower)
        history.elects_uncleanly(winner)
        history.leads(winner, epoch + 1, (winner,), partition_epoch=2 * epoch + 2)
    assert ("LeaderCompleteness" not in history.rules()) == is_explained


@pytest.mark.parametrize(("outcome", "violations"), [("ok", 0), ("fail", 1)])
def test_a_response_frees_the_attempt_of_a_concurrent_topic_deletion(outcome, violations):
    history = PartitionHistory(observations=list(OBSERVATIONS))
    for process in (7, 8):
        history.add("invoke", "delete-topic", process=process, key=TOPIC, value={})
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    history.add(outcome, "delete-topic", process=8, key=TOPIC, value={"topic_id": TOPIC_ID})
    history.add(INFO, "delete-topic", process=7, key=TOPIC, value={})
    history.creates(TOPIC, "second")
    history.observe("log-opened", 1, KEY, {"topic_id": "second", "end_offset": 0, "high_watermark": 0})
    history.commit(("RemoveTopicRecord", {"topic_id": "second"}))
    assert history.rules().get("TopicLastsUntilDeleted", 0) == violations
