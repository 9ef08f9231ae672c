"""The ACL checks of a consumer's group and topics (KafkaApis)."""

from typing import Any

import pytest
from model_parts.live_cluster import MS, LiveCluster

from fencepost.model.protocol import errors, group
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.data import InitProducerIdRequest

EVE = "User:eve"
OFFSETS = ((("orders", 0), 5, -1), (("clicks", 0), 6, -1))


class GuardedCluster(LiveCluster):
    """A cluster with the topics orders and clicks, and a group coordinator."""

    def __init__(self) -> None:
        super().__init__()
        self.create_topic("orders")
        self.create_topic("clicks")
        while (found := self.ask(1, group.FindCoordinatorRequest("billing"))).error is not None:
            self.run(100 * MS)
        self.coordinator = found.coordinator_id
        self.run(500 * MS)

    def rule(self, permission: str, operation: str, resource: str, principal: str = EVE) -> None:
        kind, _, name = resource.partition(":")
        arguments = {
            "principal": principal,
            "operation": operation,
            "permission": permission,
            "resource_type": kind,
            "resource_name": name,
        }
        assert self.ask(1, AdminRequest("create-acl", arguments)).error is None
        self.run(200 * MS)

    def commit(self, offsets: Any = OFFSETS) -> Any:
        return self.ask(self.coordinator, group.OffsetCommitRequest("billing", -1, "", None, offsets, EVE))

    def committed(self) -> dict[Any, int]:
        places = (("orders", 0), ("clicks", 0))
        return dict(self.ask(self.coordinator, group.OffsetFetchRequest("billing", places)).offsets)


@pytest.fixture
def live() -> GuardedCluster:
    return GuardedCluster()


def test_every_group_request_needs_permission_for_the_group(live: GuardedCluster) -> None:
    requests = (
        group.SyncGroupRequest("billing", "m", None, 1, principal=EVE),
        group.GroupHeartbeatRequest("billing", "m", None, 1, EVE),
        group.LeaveGroupRequest("billing", "m", None, EVE),
        group.OffsetCommitRequest("billing", -1, "", None, OFFSETS, EVE),
    )
    assert all(live.ask(live.coordinator, request).error != errors.GROUP_AUTHORIZATION_FAILED for request in requests)
    live.rule("ALLOW", "DESCRIBE", "group:billing")
    for request in requests:
        assert live.ask(live.coordinator, request).error == errors.GROUP_AUTHORIZATION_FAILED
    assert live.ask(1, group.FindCoordinatorRequest("billing", EVE)).error is None, "needs only DESCRIBE"
    assert (
        live.ask(1, group.FindCoordinatorRequest("billing", "User:mallory")).error == errors.GROUP_AUTHORIZATION_FAILED
    )


def test_a_commit_is_accepted_for_existing_readable_topics(live: GuardedCluster) -> None:
    live.rule("ALLOW", "WRITE", "topic:clicks")
    answer = live.commit((*OFFSETS, (("gone", 0), 7, -1)))
    assert (answer.error, answer.refused) == (
        None,
        {"clicks": errors.TOPIC_AUTHORIZATION_FAILED, "gone": errors.UNKNOWN_TOPIC_OR_PARTITION},
    )
    assert live.committed() == {("orders", 0): 5, ("clicks", 0): -1}


def test_a_commit_for_no_topic_that_may_be_read_leaves_nothing(live: GuardedCluster) -> None:
    live.rule("ALLOW", "WRITE", "topic:clicks")
    assert live.commit(OFFSETS[1:]).refused == {"clicks": errors.TOPIC_AUTHORIZATION_FAILED}
    assert live.committed() == {("orders", 0): -1, ("clicks", 0): -1}


def test_a_principal_without_write_permission_gets_no_producer_id(live: GuardedCluster) -> None:
    live.rule("ALLOW", "READ", "topic:*")
    live.rule("ALLOW", "READ", "cluster:kafka-cluster")
    assert live.ask(1, InitProducerIdRequest(EVE)).error == errors.CLUSTER_AUTHORIZATION_FAILED
    live.rule("ALLOW", "WRITE", "topic:clicks")
    assert live.ask(1, InitProducerIdRequest(EVE)).error in (None, errors.COORDINATOR_LOAD_IN_PROGRESS)
