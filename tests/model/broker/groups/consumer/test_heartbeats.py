"""What the conformance tests cannot compare: timers, failovers, refused writes, and the checks that Kafka lacks."""

from dataclasses import replace

import pytest
from model_parts.group_broker import A_WHILE_US, CONFIG, Answer, GroupBroker, loaded_broker

from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import CONSUMER, ConsumerGroupHeartbeatRequest, DescribeGroupRequest
from fencepost.model.protocol.group import OffsetCommitRequest

SESSION_US, REBALANCE_US = 45_000_000, 10_000_000
FIRST, SECOND = ("orders@1", 0), ("orders@1", 1)


def started(**settings) -> GroupBroker:
    broker = loaded_broker(replace(CONFIG, **{"group_consumer_assignment_interval_us": 0, **settings}))
    broker.image.partition_counts.update({"orders@1": 2, "clicks@1": 1})
    broker.log.commits_at_once = True
    return broker


def beat(broker: GroupBroker, member: str, epoch: int, **fields) -> Answer:
    answer = Answer()
    if epoch == 0:
        fields = {"rebalance_timeout_us": REBALANCE_US, "topics": ("orders",), "owned": (), **fields}
    broker.coordinator.handle_consumer_group_heartbeat(
        ConsumerGroupHeartbeatRequest("g", member, epoch, **fields), answer
    )
    return answer


def revoking() -> GroupBroker:
    """Member a, in epoch 2, must revoke SECOND for b, in epoch 3."""
    broker = started()
    beat(broker, "a", 0, sequence=1)
    beat(broker, "b", 0)
    assert beat(broker, "a", 2, sequence=5).only.assignment == (FIRST,)
    return broker


def members(broker: GroupBroker) -> dict[str, int]:
    answer = Answer()
    broker.coordinator.handle_describe_group(DescribeGroupRequest("g", CONSUMER), answer)
    return {one.member_id: one.member_epoch for one in answer.only.consumers}


def fail_over(broker: GroupBroker) -> None:
    broker.log.follow(2)
    broker.run(A_WHILE_US)
    broker.serve(5)


def test_a_partition_moves_only_after_its_owner_has_confirmed():
    broker = revoking()
    assert beat(broker, "a", 2, owned=(FIRST, SECOND)).only.member_epoch == 2
    assert beat(broker, "b", 3).only.assignment is None
    assert beat(broker, "a", 2, owned=(FIRST,)).only.member_epoch == 3
    assert beat(broker, "b", 3).only.assignment == (SECOND,)


def test_responses_wait_for_the_commit_even_without_records_of_their_own():
    broker = started()
    beat(broker, "a", 0)
    broker.log.commits_at_once = False
    joined, idle = beat(broker, "b", 0), beat(broker, "b", 3, owned=None)
    assert joined.sent == idle.sent == []
    broker.log.commit()
    assert (joined.only.member_epoch, idle.only.member_epoch) == (3, 3)


def test_a_refused_write_changes_nothing():
    broker = revoking()
    broker.log.refuses = errors.NOT_ENOUGH_REPLICAS
    assert beat(broker, "c", 0).error == beat(broker, "a", -1).error == errors.COORDINATOR_NOT_AVAILABLE
    broker.log.refuses = None
    assert members(broker) == {"a": 2, "b": 3}
    assert beat(broker, "b", 3).only.assignment is None


@pytest.mark.parametrize("fails_over", [False, True])
def test_a_member_that_does_not_revoke_or_heartbeat_is_removed(fails_over):
    broker = revoking()
    if fails_over:
        fail_over(broker)
    broker.run(REBALANCE_US - A_WHILE_US - 1)
    assert list(members(broker)) == ["a", "b"]
    broker.run(A_WHILE_US + 1)
    assert beat(broker, "b", 3).only.assignment == (FIRST, SECOND)
    broker.run(SESSION_US)
    assert [event.value["timer"] for event in broker.seen("group-member-expired")] == ["rebalance", "session"]


def test_a_late_request_is_refused_also_after_a_failover():
    broker = revoking()
    beat(broker, "a", 2, sequence=6, rebalance_timeout_us=REBALANCE_US, topics=("orders",), owned=(FIRST, SECOND))
    fail_over(broker)
    assert beat(broker, "a", 0, sequence=3).error == errors.OUT_OF_ORDER_SEQUENCE_NUMBER
    assert beat(broker, "a", 0).only.member_epoch == 3  # A real client has no sequence number.


@pytest.mark.parametrize(
    ("epoch", "index", "owned_only", "error"),
    [
        (3, 0, True, None),
        (2, 0, True, None),
        (2, 1, False, errors.STALE_MEMBER_EPOCH),
        (3, 1, False, None),
        (3, 1, True, errors.STALE_MEMBER_EPOCH),
        (4, 0, False, errors.STALE_MEMBER_EPOCH),
    ],
)
def test_a_commit_is_fenced_by_the_epoch_of_each_partition(epoch, index, owned_only, error):
    broker, answer = revoking(), Answer()
    beat(broker, "a", 2, owned=(FIRST,))
    broker.coordinator.handle_offset_commit(
        OffsetCommitRequest(
            "g", epoch, "a", None, ((("orders", index), 7, -1),), knows_member_epochs=True, owned_only=owned_only
        ),
        answer,
    )
    assert answer.error == error


def test_a_regular_expression_subscribes_to_the_topics_that_it_matches():
    broker = started()
    assert beat(broker, "a", 0, topics=None, regex="(").error == errors.INVALID_REGULAR_EXPRESSION
    assert beat(broker, "a", 0, topics=None, regex="cl.*|order").only.assignment == (("clicks@1", 0),)


def test_the_target_is_computed_once_in_the_assignment_interval():
    broker = started(group_consumer_assignment_interval_us=1_000_000)
    beat(broker, "a", 0)
    assert beat(broker, "b", 0).only.member_epoch == 2
    broker.run(1_000_000)
    assert beat(broker, "b", 2).only.member_epoch == 3


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ({}, None),
        ({"group_consumer_migration_policy": "downgrade"}, errors.GROUP_ID_NOT_FOUND),
        ({"group_consumer_max_size": 1}, errors.GROUP_MAX_SIZE_REACHED),
    ],
)
def test_a_classic_group_is_upgraded_if_the_settings_allow(settings, error):
    broker = started(**settings)
    (classic,) = broker.form_group(None)
    assert beat(broker, "a", 0).error == error
    assert broker.heartbeat(classic, 1).error == (None if error else errors.REBALANCE_IN_PROGRESS)


@pytest.mark.parametrize("table", ["member", "current"])
def test_either_record_of_a_member_creates_it(table):
    """Compaction and a loss have taken the other one. The member expires like any other."""
    broker = started()
    beat(broker, "a", 0)
    broker.log.records[:] = [
        one._replace(key=one.key._replace(table="target"), value=None) if one.key.table == table else one
        for one in broker.log.records
    ]
    fail_over(broker)
    ((_, group),) = broker.coordinator.served()
    assert members(broker) == {"a": 2 if table == "member" else 0}
    assert table not in [key.table for key in group.records()]
    broker.run(2 * SESSION_US)
    assert (members(broker), group.held) == ({}, {})


def test_a_downgraded_group_is_loaded_as_a_classic_one_and_rebalances():
    broker = started()
    (classic,) = broker.form_group(None)
    beat(broker, "a", 0)
    beat(broker, "a", -1)
    fail_over(broker)
    assert [one.protocol for one in broker.coordinator.list_groups().groups] == ["classic"]
    assert broker.heartbeat(classic, 2).error == errors.REBALANCE_IN_PROGRESS
