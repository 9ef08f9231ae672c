"""A request on a resource with ACLs needs a decision."""

from collections.abc import Callable
from typing import Any

import pytest
from written.checked_history import result_of
from written.written_history import WrittenHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.clients.consulted_acls import ConsultedAcls
from fencepost.histories.vocabulary import OBSERVATIONS

ACL = {"principal": "User:*", "operation": "ALL", "permission": "ALLOW"}

Step = Callable[[WrittenHistory], object]


def decide(history: WrittenHistory, principal: str = "User:a", operation: str = "WRITE") -> None:
    history.observe("authorised", 11, {"principal": principal, "operation": operation, "allowed": True}, "topic:t")


def nothing(_: WrittenHistory) -> None:
    pass


def checked(
    before: Step = nothing, during: Step = nothing, key: str = "t-0", super_users: str = "", **header: Any
) -> Result:
    history = WrittenHistory(
        principals=["User:a"],
        properties={"super.users": super_users},
        recovery_us={"clients": 0},
        observations=list(OBSERVATIONS),
        **header,
    )
    history.applied(1, 5, "with the ACL")
    create(history)
    before(history)
    history.client("invoke", "produce", key, {"acks": -1, "records": ["r"]}, at_us=2_000_000)
    during(history)
    history.client("ok", "produce", key, {})
    return result_of(history.header, history.recorder.events, ConsultedAcls)


def create(history: WrittenHistory) -> None:
    for type_ in ("invoke", "ok"):
        history.client(type_, "create-acl", "topic:t", ACL)


def broken(*steps: Step, **options: Any) -> list[str]:
    return list(checked(*steps, **options).counts)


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


@pytest.mark.parametrize(("last_end", "is_wrong"), [(5, True), (4, False)])
def test_after_a_fault_an_acl_counts_once_every_running_broker_has_it(last_end: int, is_wrong: bool) -> None:
    def spread(history: WrittenHistory) -> None:
        history.fault("kill", {"nodes": [11], "duration_us": 9_000_000})
        history.observe("node-stopped", 11, {"how": "kill"})
        history.applied(12, 5, "a", role="broker")
        history.applied(13, last_end, "b", role="broker")

    result = checked(spread)
    assert (bool(result.counts), bool(result.unchecked)) == (is_wrong, not is_wrong)


@pytest.mark.parametrize(("duration_us", "is_wrong"), [(1_000_000, True), (3_000_000, False)])
def test_in_zookeeper_mode_it_counts_once_the_faults_are_over(duration_us: int, is_wrong: bool) -> None:
    fault = {"nodes": [201], "duration_us": duration_us}
    result = checked(lambda history: history.fault("isolate", fault), mode="zk", zookeepers=[201])
    assert (bool(result.counts), bool(result.unchecked)) == (is_wrong, not is_wrong)


@pytest.mark.parametrize(("outcome", "is_wrong"), [("ok", True), ("info", False)])
def test_an_acl_counts_again_after_a_certain_deletion(outcome: str, is_wrong: bool) -> None:
    def create_again(history: WrittenHistory) -> None:
        for type_ in ("invoke", outcome):
            history.client(type_, "delete-acl", "topic:t", ACL)
        create(history)

    result = checked(create_again)
    assert (bool(result.counts), bool(result.unchecked)) == (is_wrong, not is_wrong)
