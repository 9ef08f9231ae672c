"""A request on a resource with ACLs needs a decision."""

from collections.abc import Callable

import pytest
from checked_history import broken_rules
from written_history import WrittenHistory

from fencepost.checkers.kafka.clients.consulted_acls import ConsultedAcls
from fencepost.histories.vocabulary import OBSERVATIONS

ACL = {"principal": "User:*", "operation": "ALL", "permission": "ALLOW"}

Step = Callable[[WrittenHistory], object]


def decide(history: WrittenHistory, principal: str = "User:a", operation: str = "WRITE") -> None:
    history.observe("authorised", 11, {"principal": principal, "operation": operation, "allowed": True}, "topic:t")


def nothing(_: WrittenHistory) -> None:
    pass


def broken(before: Step = nothing, during: Step = nothing, key: str = "t-0", super_users: str = "") -> list[str]:
    history = WrittenHistory(
        principals=["User:a"], properties={"super.users": super_users}, recovery_us={}, observations=list(OBSERVATIONS)
    )
    history.client("invoke", "create-acl", "topic:t", ACL)
    history.client("ok", "create-acl", "topic:t", ACL)
    before(history)
    history.client("invoke", "produce", key, {"acks": -1, "records": ["r"]}, at_us=2_000_000)
    during(history)
    history.client("ok", "produce", key, {})
    return broken_rules(history.header, history.recorder.events, ConsultedAcls)


def test_only_a_decision_about_this_request_counts() -> None:
    assert broken(during=decide) == []
    assert broken() == broken(before=decide) == ["AclsConsulted"]
    assert broken(during=lambda history: decide(history, principal="User:b")) == ["AclsConsulted"]
    assert broken(during=lambda history: decide(history, operation="DESCRIBE")) == ["AclsConsulted"]


def test_a_super_user_and_a_resource_without_acls_need_no_decision() -> None:
    assert broken(super_users="User:admin; User:a") == broken(key="u-0") == []
    assert broken(during=lambda history: history.client("invoke", "delete-acl", "topic:t", ACL, process=1)) == []


@pytest.mark.parametrize(("at_us", "rules"), [(100_000, []), (1_000_000, ["AclsConsulted"])])
def test_an_early_fault_may_keep_the_acl_from_a_broker(at_us: int, rules: list[str]) -> None:
    assert broken(lambda history: history.fault("isolate", {"nodes": [11], "duration_us": 1}, at_us)) == rules
