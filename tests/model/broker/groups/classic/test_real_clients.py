"""What real clients need from a classic group, and the simulated ones do not use."""

from model_parts.group_broker import CLICKS, ORDERS, REBALANCE_US, SESSION_US, Answer, GroupBroker, loaded_broker

from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import DescribeGroupRequest
from fencepost.model.protocol.group import JoinGroupRequest, OffsetCommitRequest, OffsetFetchRequest, SyncGroupRequest


def join(broker: GroupBroker, *protocols: str, member_id: str = "", **fields) -> Answer:
    answer = Answer()
    broker.coordinator.handle_join_group(
        JoinGroupRequest(
            "g",
            member_id,
            None,
            SESSION_US,
            REBALANCE_US,
            (),
            protocols=tuple((one, one.encode()) for one in protocols),
            **fields,
        ),
        answer,
    )
    return answer


def test_members_vote_on_a_common_protocol_and_get_their_own_bytes():
    broker = loaded_broker()
    first, *_ = join(broker, "a", "b"), join(broker, "c", "b", "a"), join(broker, "b", "a")
    assert join(broker, "c").error == errors.INCONSISTENT_GROUP_PROTOCOL
    assert join(broker, "b", protocol_type="connect").error == errors.INCONSISTENT_GROUP_PROTOCOL
    broker.run(7_000_000)
    leader = first.only
    assert (leader.protocol_name, [data for _, _, data in leader.member_metadata]) == ("b", [b"b"] * 3)
    synced, described = Answer(), Answer()
    broker.coordinator.handle_sync_group(
        SyncGroupRequest("g", leader.member_id, None, 1, opaque_assignments=((leader.member_id, b"mine"),)), synced
    )
    broker.log.commit()
    broker.coordinator.handle_describe_group(DescribeGroupRequest("g"), described)
    assert synced.only.opaque_assignment == described.only.members[0].opaque_assignment == b"mine"


def test_a_rebalance_waits_for_a_member_that_has_asked_for_its_id():
    broker = loaded_broker()
    (member,) = broker.form_group(None)
    asked = join(broker, "roundrobin", requires_member_id=True).only
    assert asked.error == errors.MEMBER_ID_REQUIRED
    rejoined = broker.join(member)
    assert rejoined.sent == []
    assert join(broker, "roundrobin", member_id=asked.member_id).only.generation == rejoined.only.generation == 2


def test_all_offsets_are_fetched_with_their_texts():
    broker, fetched = loaded_broker(), Answer()
    broker.log.commits_at_once = True
    broker.coordinator.handle_offset_commit(
        OffsetCommitRequest("g", -1, "", None, ((ORDERS, 3, -1), (CLICKS, 4, -1)), metadata={ORDERS: "text"}), Answer()
    )
    broker.commit_offset(9, group="other")
    broker.coordinator.handle_offset_fetch(OffsetFetchRequest("g", None), fetched)
    assert (fetched.only.offsets, fetched.only.metadata) == (((CLICKS, 4), (ORDERS, 3)), ("", "text"))
