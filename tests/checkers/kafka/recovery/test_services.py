"""One service fails from a certain moment on, while all else works. Clients try each service after the heal."""

from collections.abc import Callable
from typing import Any

import pytest
from mistakes.source_edits import Edit

from fencepost.harness.judging.run import run
from fencepost.harness.spec.generators.clients import topic_creations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.transaction_steps import Flush, Pause, Send
from fencepost.histories.workload import Op
from fencepost.model.broker.consumer_requests import ConsumerRequests
from fencepost.model.broker.groups.classic.membership import GroupMembership
from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.controller.topic_control import TopicControl
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminResponse
from fencepost.model.protocol.data import FetchResponse
from fencepost.model.protocol.group import OffsetCommitResponse

DEAD_FROM_US = 3_000_000
SPEC = RunSpec(seed=1, duration_us=4_000_000, faults=[])


def no_join(original: Callable[..., Any]) -> Callable[..., Any]:
    return lambda self, home, request, reply: (
        None if self._node.now_us > DEAD_FROM_US else original(self, home, request, reply)
    )


def no_commit(original: Callable[..., Any]) -> Callable[..., Any]:
    return lambda self, request, reply: (
        reply.send(OffsetCommitResponse(errors.COORDINATOR_LOAD_IN_PROGRESS))
        if self._node.now_us > DEAD_FROM_US
        else original(self, request, reply)
    )


def nothing_fetched(original: Callable[..., Any]) -> Callable[..., Any]:
    return lambda self, request, reply: (
        reply.send(FetchResponse(None, 0, 0, ()))
        if self._node.now_us > DEAD_FROM_US and request.principal != "User:admin"
        else original(self, request, reply)
    )


def no_administration(*operations: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    return lambda original: (
        lambda self, request, reply: (
            reply.send(AdminResponse(errors.NOT_CONTROLLER))
            if self._node.now_us > DEAD_FROM_US and request.request.operation in operations
            else original(self, request, reply)
        )
    )


@pytest.mark.parametrize(
    ("owner", "method", "broken", "rule"),
    [
        (GroupMembership, "join", no_join, "GroupEventuallyJoined"),
        (GroupCoordinator, "handle_offset_commit", no_commit, "CommitEventuallyAccepted"),
        (ConsumerRequests, "handle_fetch", nothing_fetched, "EventuallyConsumed"),
        (QuorumController, "handle_envelope", no_administration("create-topic"), "EventuallyAdministered"),
        (QuorumController, "handle_envelope", no_administration("create-acl"), "EventuallyAdministered"),
    ],
)
def test_a_failed_service_is_reported(
    monkeypatch: pytest.MonkeyPatch, owner: type, method: str, broken: Callable[..., Any], rule: str
) -> None:
    monkeypatch.setattr(owner, method, broken(getattr(owner, method)))
    found = {violation.rule for result in run(SPEC).results for violation in result.violations}
    assert rule in found


def test_a_partition_that_a_live_member_drops_is_reported() -> None:
    dropping = "assignment = tuple(one for one in assignment if one[1] != 1)"
    with Edit("client.groups.classic_member:ClassicMember._take_assignment", "", dropping).applied():
        found = {violation.rule for result in run(SPEC).results for violation in result.violations}
    assert "EventuallyConsumed" in found


def test_working_services_are_not_reported() -> None:
    assert run(SPEC).verdict == "valid"


@pytest.mark.parametrize(("pause_us", "is_dead", "rules"), [(5_000_000, False, []), (0, True, ["EventuallyConsumed"])])
def test_polls_behind_an_open_transaction_prove_nothing(
    monkeypatch: pytest.MonkeyPatch, pause_us: int, is_dead: bool, rules: list[str]
) -> None:
    """The write is acknowledged while the transaction is open, or after it has ended."""
    if is_dead:
        monkeypatch.setattr(ConsumerRequests, "handle_fetch", nothing_fetched(ConsumerRequests.handle_fetch))
    topic = Op(key="orders", partition_count=1, replication_factor=3, configs={}, retry=True)
    group = Op(client=1, group="billing", topics=["orders"])
    steps = [Send("orders", 0, 1), Flush(), Pause(pause_us or 1)]
    write = Op(topic="orders", partition=0, count=1, acks=-1, idempotent=False)
    workload = [
        Op("create-topic", at_us=500_000, client=0) | topic,
        Op("subscribe", at_us=12_000_000) | group,
        Op("txn", at_us=13_000_000, client=2, key="pay", steps=steps, end="abort"),
        Op("produce", at_us=14_000_000, client=0) | write,
        *(Op("poll", at_us=at_us, isolation_level="read_committed") | group for at_us in (14_500_000, 15_000_000)),
    ]
    result = run(RunSpec(seed=1, duration_us=4_000_000, faults=[], workload=workload))
    assert [event.value["records"] for event in result.events if (event.f, event.type) == ("poll", "ok")] == [{}, {}]
    assert [
        violation.rule for one in result.results if one.checker == "liveness" for violation in one.violations
    ] == rules


@pytest.mark.parametrize("has_member", [True, False])
def test_only_a_group_with_members_may_refuse_an_assignor(monkeypatch: pytest.MonkeyPatch, has_member: bool) -> None:
    if not has_member:
        monkeypatch.setattr("fencepost.model.broker.groups.classic_state.common_protocols", lambda _: ())
    joins = [
        Op("subscribe", at_us=at_us, client=client, group="g", topics=["t"], assignor=assignor)
        for client, (at_us, assignor) in enumerate([(1_000_000, "range"), (14_000_000, "cooperative-sticky")])
    ]
    result = run(RunSpec(1, duration_us=2_000_000, faults=[], workload=[*topic_creations("t", 500_000, 3, {}), *joins]))
    assert any(one.error == errors.INCONSISTENT_GROUP_PROTOCOL and one.time_us > 14_000_000 for one in result.events)
    assert any(one.rule == "GroupEventuallyJoined" for each in result.results for one in each.violations) != has_member


def test_a_group_may_not_refuse_the_assignor_of_its_members(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "fencepost.model.broker.groups.classic_state.Group.supports", lambda group, *_: not group.members
    )
    join = {"f": "subscribe", "group": "g", "topics": ["t"], "assignor": "range"}
    joins = [{**join, "at_us": at_us, "client": client} for client, at_us in enumerate([1_000_000, 14_000_000])]
    result = run(RunSpec(1, duration_us=2_000_000, faults=[], workload=[*topic_creations("t", 500_000, 3, {}), *joins]))
    assert "GroupEventuallyJoined" in [violation.rule for each in result.results for violation in each.violations]


def test_late_requests_that_must_be_refused_are_no_failure() -> None:
    commit = Op("commit-offsets", at_us=14_000_000, client=0, group="g", offsets=[["t", 0, 1]], generation=1)
    (creation,) = topic_creations("u", 14_000_000, -1, {})
    workload = [
        *topic_creations("t", 500_000, 3, {}),
        commit,
        commit,
        creation | Op(partition_count=-1, assignments=[[1, 1]]),
    ]
    result = run(RunSpec(1, duration_us=2_000_000, faults=[], workload=workload))
    assert sum(bool(one.error) and one.f in ("commit-offsets", "create-topic") for one in result.events) >= 3
    assert not [one for each in result.results for one in each.violations]


def test_a_late_creation_with_usable_replicas_must_not_be_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(TopicControl, "_check_manual", lambda *_: errors.INVALID_REPLICA_ASSIGNMENT)
    (creation,) = topic_creations("u", 14_000_000, -1, {})
    workload = [creation | Op(partition_count=-1, assignments=[[1, 2]])]
    result = run(RunSpec(1, duration_us=2_000_000, faults=[], workload=workload))
    assert "EventuallyAdministered" in {one.rule for each in result.results for one in each.violations}


@pytest.mark.parametrize(("dead_from_us", "rules"), [(99_000_000, []), (14_700_000, ["EventuallyConsumed"])])
def test_a_consumer_that_passes_aborted_records_makes_progress(
    monkeypatch: pytest.MonkeyPatch, dead_from_us: int, rules: list[str]
) -> None:
    """Each poll fetches one batch, and none reaches the write. Only a position that stands still is reported."""
    monkeypatch.setattr(f"{__name__}.DEAD_FROM_US", dead_from_us)
    monkeypatch.setattr(ConsumerRequests, "handle_fetch", nothing_fetched(ConsumerRequests.handle_fetch))
    group = Op(client=1, group="billing", topics=["orders"])
    aborted = Op("txn", client=2, key="pay", steps=[Send("orders", 0, 1), Flush()], end="abort")
    poll = Op("poll", isolation_level="read_committed", max_bytes=1) | group
    workload = [
        *topic_creations(["orders"], 500_000, 3, {}),
        *[aborted | Op(at_us=2_000_000)] * 4,
        Op("subscribe", at_us=12_000_000) | group,
        Op("produce", at_us=14_000_000, client=0, topic="orders", partition=0, count=1, acks=-1, idempotent=False),
        *(poll | Op(at_us=at_us) for at_us in (14_500_000, 15_000_000, 15_500_000)),
    ]
    result = run(RunSpec(seed=1, duration_us=4_000_000, faults=[], workload=workload))
    polls = [event for event in result.events if (event.f, event.type) == ("poll", "ok")]
    assert [(poll.records, poll.advanced) for poll in polls[:1]] == [({}, {"orders-0": 1})]
    found = [violation.rule for one in result.results if one.checker == "liveness" for violation in one.violations]
    assert found == rules


def test_a_service_that_is_refused_for_good_counts_as_not_checked() -> None:
    late = Op("alter-config", at_us=14_000_000, client=0, key="missing", name="retention.ms", value="1000")
    result = run(RunSpec(1, duration_us=2_000_000, faults=[], workload=[late]))
    (liveness,) = [one for one in result.results if one.checker == "liveness"]
    assert "EventuallyAdministered" not in liveness.compared
    assert liveness.unchecked["EventuallyAdministered", "not-observed"] == 1
