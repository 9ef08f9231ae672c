"""Which topics a deletion affects, and when."""

import pytest
from written.written_history import WrittenHistory

from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState


def after_a_request(outcome: str, mode: str = "kraft") -> WrittenHistory:
    """Event 0 creates the topic, and event 2 asks to delete it."""
    history = WrittenHistory(mode=mode)
    history.applied(1, 1, "a", (0, "TopicRecord", {"name": "t", "topic_id": "old"}))
    history.observe("node-started", 11)
    history.client("invoke", "delete-topic", "t", {})
    history.client(outcome, "delete-topic", "t", {})
    return history


def state_of(history: WrittenHistory) -> SharedState:
    state = SharedState(history.header, Policy(history.header))
    for event in history.recorder.events:
        for _, update in state.updates(event):
            update(event)
    return state


@pytest.mark.parametrize("outcome", ["ok", "info"])
def test_a_deletion_lasts_from_its_request_until_the_name_is_created_again(outcome: str) -> None:
    history = after_a_request(outcome)
    history.applied(1, 2, "b", (1, "RemoveTopicRecord", {"topic_id": "old"}))
    history.applied(1, 3, "c", (2, "TopicRecord", {"name": "t", "topic_id": "new"}))
    state = state_of(history)
    assert [index for index in range(8) if state.may_be_deleted("t", index, index)] == [2, 3, 4, 5]
    assert not state.may_be_deleted("u", 0)
    assert state.is_deletion_requested("t-0/old")
    assert not state.is_deletion_requested("t-0/new")


@pytest.mark.parametrize(
    ("outcome", "mode", "broker_end", "may_be_deleted"),
    [("fail", "zk", 1, False), ("info", "zk", 1, True), ("info", "kraft", 1, False), ("info", "kraft", 2, True)],
)
def test_a_request_counts_only_if_it_can_have_had_an_effect(outcome, mode, broker_end, may_be_deleted) -> None:
    history = after_a_request(outcome, mode)
    history.applied(11, broker_end, "b", role="broker")
    assert state_of(history).may_be_deleted("t", 0) == may_be_deleted
