"""OffsetDelete and DeleteGroups remove what they name, durably, and nothing that is in use."""

import pytest
from model_parts.group_broker import CLICKS, ORDERS, Answer, loaded_broker

from fencepost.model.broker.groups.classic_state import DEAD
from fencepost.model.broker.groups.state_rows import coordinator_rows
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import DeleteGroupRequest, OffsetDeleteRequest


@pytest.fixture
def broker():
    broker = loaded_broker()
    broker.log.commits_at_once = True
    return broker


def delete_offsets(broker, *partitions) -> Answer:
    answer = Answer()
    broker.coordinator.handle_offset_delete(OffsetDeleteRequest("g", partitions), answer)
    return answer


def delete_group(broker) -> Answer:
    answer = Answer()
    broker.coordinator.handle_delete_group(DeleteGroupRequest("g"), answer)
    return answer


def test_an_unknown_group_is_not_found(broker):
    assert delete_group(broker).error == delete_offsets(broker, ORDERS).error == errors.GROUP_ID_NOT_FOUND


def test_a_group_with_members_keeps_the_offsets_of_its_topics(broker):
    (member,) = broker.form_group(None)
    broker.commit_offset(5, member, 1)
    broker.commit_offset(6, member, 1, partition=CLICKS)
    assert delete_group(broker).error == errors.NON_EMPTY_GROUP
    assert delete_offsets(broker, ORDERS).error == errors.GROUP_SUBSCRIBED_TO_TOPIC
    assert delete_offsets(broker, CLICKS).error is None
    assert (broker.committed(), broker.committed(CLICKS)) == (5, -1)


def test_a_changed_subscription_frees_the_offsets_only_with_the_next_generation(broker):
    first, second = broker.form_group(None, None)
    broker.commit_offset(5, first, 1)
    broker.join(first, topics=("clicks",))
    assert delete_offsets(broker, ORDERS).error == errors.GROUP_SUBSCRIBED_TO_TOPIC
    assert delete_offsets(broker, CLICKS).error is None
    broker.join(second, topics=("clicks",))
    assert delete_offsets(broker, ORDERS).error is None


def test_a_deletion_is_acknowledged_when_its_tombstone_is_committed(broker):
    broker.commit_offset(5)
    broker.log.commits_at_once = False
    answer = delete_offsets(broker, ORDERS)
    assert not answer.sent
    broker.log.commit()
    assert answer.error is None


def test_a_group_stays_if_the_log_refuses_its_tombstones(broker):
    broker.commit_offset(5)
    broker.log.refuses = errors.NOT_ENOUGH_REPLICAS
    assert delete_group(broker).error == errors.COORDINATOR_NOT_AVAILABLE
    assert broker.committed() == 5
    assert all(event.error for event in broker.seen("offset-deleted"))


@pytest.mark.parametrize("fails_over", [False, True])
def test_a_deleted_group_starts_again_without_offsets_in_generation_1(broker, fails_over):
    (member,) = broker.form_group(None)
    broker.commit_offset(5, member, 1)
    broker.commit_offset(6, group="other")
    broker.leave(member)
    assert delete_group(broker).error is None
    if fails_over:
        broker.log.follow(2)
        broker.serve(3)
    assert broker.committed() == -1
    assert broker.fetch_offset(group="other").only.offsets == ((ORDERS, 6),)
    broker.form_group(None)
    assert [event.epochs["generation"] for event in broker.seen("group-generation")] == [1, 1]


def test_a_dead_group_in_memory_shows_in_the_derived_state(broker):
    broker.commit_offset(5)
    shard, _ = broker.coordinator.loaded_shard_of("g")
    assert "group/g" not in coordinator_rows(shard, False)
    shard.groups["g"].state = DEAD
    assert "group/g" in coordinator_rows(shard, False)
