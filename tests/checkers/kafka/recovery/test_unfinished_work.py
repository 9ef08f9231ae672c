"""Reassignments, resignations of coordinators and rebalances finish by the end of the recovery period."""

import pytest
from written.partition_history import INFO, INVOKE, KEY, OK, TOPIC_ID, PartitionHistory

from fencepost.checkers.kafka.recovery.unfinished_work import UnfinishedWork
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories.event import FAULT, OBSERVE

MOVE = {"replicas": [2, 3, 4]}
MOVED = {**MOVE, "topic_id": TOPIC_ID}


def healed(outside: tuple[int, ...] = ()) -> PartitionHistory:
    history = PartitionHistory()
    history.add(FAULT, "heal", value={"quiet_us": 0, "outside": list(outside)})
    return history


def violated(history: PartitionHistory, after_us: int = 3_000_000) -> list[str]:
    end = history.add(FAULT, "quiet-end", value={"nodes": {}})
    events = [*history.events[:-1], end._replace(time_us=end.time_us + after_us)]
    (result,) = run_checkers(history.header, events, [UnfinishedWork])
    assert not result.gaps
    return [violation.rule for violation in result.violations]


@pytest.mark.parametrize(
    ("answer", "outside", "after_us", "rules"),
    [
        (OK, (), 3_000_000, ["ReassignmentTakesEffect"]),
        (INFO, (), 3_000_000, []),
        (OK, (3,), 3_000_000, ["ReassignmentTakesEffect"]),
        (OK, (102, 103), 3_000_000, []),
        (OK, (), 1_000, []),
    ],
)
def test_an_ignored_reassignment(answer: str, outside: tuple[int, ...], after_us: int, rules: list[str]) -> None:
    history = healed(outside)
    history.asks("reassign", KEY, MOVE, answer, MOVED)
    assert violated(history, after_us) == rules


@pytest.mark.parametrize("committed_at", range(3))
def test_the_target_may_be_committed_before_the_request_or_after_the_response(committed_at: int) -> None:
    history = healed()
    steps = [
        lambda: history.add(INVOKE, "reassign", process=0, key=KEY, value=MOVE),
        lambda: history.completes("reassign", KEY, OK, MOVED),
    ]
    steps.insert(
        committed_at,
        lambda: history.commit(history.change(replicas=[2, 3, 4, 1], adding_replicas=[4], removing_replicas=[1])),
    )
    for step in steps:
        step()
    history.commit(history.change(replicas=[1, 2, 3], adding_replicas=[], removing_replicas=[]))
    assert violated(history) == []


def test_a_reassignment_must_end_the_removals_of_an_earlier_one() -> None:
    history = healed()
    history.commit(history.change(replicas=[2, 3, 4, 1], adding_replicas=[4], removing_replicas=[1]))
    history.asks("reassign", KEY, {"replicas": [1, 2, 3, 4]}, OK, MOVED)
    history.commit(history.change(replicas=[2, 3, 4], adding_replicas=[], removing_replicas=[]))
    assert violated(history) == ["ReassignmentTakesEffect"]


@pytest.mark.parametrize(
    ("then", "rules"),
    [
        (lambda history: None, ["CoordinatorResigns"]),
        (lambda history: history.observe("coordinator-unloaded", 1, coordinator_epoch=0), []),
        (lambda history: history.observe("node-stopped", 1, None, {"how": "kill"}), []),
        (lambda history: history.leads(1, 2, (1, 2, 3)), []),
    ],
)
def test_a_coordinator_that_became_a_follower(then, rules: list[str]) -> None:
    history = healed()
    history.leads(1, 0, (1, 2, 3))
    history.observe("coordinator-loaded", 1, value={"loaded_to": 0, "log_end_offset": 0}, coordinator_epoch=0)
    history.follows(1, 2, 1)
    then(history)
    assert violated(history) == rules


@pytest.mark.parametrize(
    ("generations", "members", "is_assigned", "rules"),
    [
        (3, {"a": None}, False, ["RebalanceCompletes"]),
        (2, {"a": None}, False, []),
        (3, {}, False, []),
        (4, {"a": None}, True, []),
    ],
)
def test_a_group_that_keeps_rebalancing(generations: int, members: dict, is_assigned: bool, rules: list[str]) -> None:
    history = healed()
    for generation in range(generations):
        history.observe("group-generation", 1, "billing", {"members": members}, generation=generation)
        if is_assigned and generation == 0:
            history.observe("group-assignment", 1, "billing", {"assignment": {"a": []}}, generation=generation)
    assert violated(history) == rules


@pytest.mark.parametrize(("sender", "rules"), [("a", ["RebalanceCompletes"]), ("b", [])])
def test_a_generation_whose_leader_is_gone_needs_no_assignment(sender: str, rules: list[str]) -> None:
    history = healed()
    for number in range(3):
        history.observe("group-generation", 1, "billing", {"members": {"a": None}, "leader": "a"}, generation=number)
        history.observe("group-request", 1, "billing", {"request": number, "api": "sync", "member": sender})
    assert violated(history) == rules


@pytest.mark.parametrize(
    ("outside", "after_heal_us", "rules"),
    [((), 0, ["RequestAnswered"]), ((), 1, []), ((3,), 0, ["RequestAnswered"]), ((1,), 0, [])],
)
def test_an_unanswered_request(outside: tuple[int, ...], after_heal_us: int, rules: list[str]) -> None:
    history = healed(outside)
    value = {"request": "SyncGroupRequest", "from": 1001, "timed_out_us": history.events[-1].time_us + after_heal_us}
    history.add(OBSERVE, "request-unanswered", node=1, value=value)
    assert violated(history) == rules


@pytest.mark.parametrize(
    ("member", "why", "rules"),
    [("a", "left", []), ("b", "left", ["RequestAnswered"]), ("a", "session-timeout", ["RequestAnswered"])],
)
def test_only_the_sync_of_a_member_that_left_needs_no_answer(member: str, why: str, rules: list[str]) -> None:
    history = healed()
    history.observe("group-request", 1, "g", {"request": 1, "api": "sync", "member": "a", "instance": None})
    removal = {"member": member, "instance": None, "why": why}
    history.observe("group-member-removed", 1, "g", removal, generation=1, coordinator_epoch=0)
    history.observe("request-unanswered", 1, None, {"request": "SyncGroupRequest", "from": 1001, "timed_out_us": 0})
    assert violated(history) == rules


@pytest.mark.parametrize("between", [None, "txn-coordinator-unloaded", "node-stopped"])
def test_transactions_are_unloaded_before_they_are_loaded_again(between: str | None) -> None:
    history = healed()
    for f in filter(None, ("txn-coordinator-loaded", between, "txn-coordinator-loaded")):
        history.add(OBSERVE, f, node=1, key="__transaction_state-0", value={"how": "kill"}, coordinator_epoch=1)
    assert violated(history) == ([] if between else ["CoordinatorResigns"])
