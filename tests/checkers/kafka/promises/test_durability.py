"""Promises are durable when they are sent, and are never withdrawn."""

from typing import Any

import pytest
from written.checked_history import broken_rules, result_of
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.promises.durability import Promises
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.zookeeper.learner import Learner


def broken(history: WrittenHistory) -> list[str]:
    return broken_rules(history.header, history.recorder.events, Promises)


def enter(history: WrittenHistory, state: str, epoch: int, voted: int | None, durable: list[Any]) -> None:
    value = {"state": state, "leader": None, "voted": voted, "voter": True, "durable": durable}
    history.observe("raft-state", 1, value, leader_epoch=epoch)


def promise(history: WrittenHistory, what: str, promised: Any, durable: Any = None, node: int = 1) -> None:
    history.observe("promise", node, {"what": what, "promised": promised, "durable": durable})


@pytest.mark.parametrize(
    ("what", "promised", "durable", "is_wrong"),
    [
        ("vote", [5, 2], [5, 2], False),
        ("vote", [5, 2], [5, None], True),
        ("fetch offset", 7, 7, False),
        ("fetch offset", 8, 7, True),
        ("zxid", 3, 4, False),
        ("accepted epoch", 2, 1, True),
    ],
)
def test_a_promise_is_on_disk(what: str, promised: Any, durable: Any, is_wrong: bool) -> None:
    history = WrittenHistory()
    promise(history, what, promised, durable)
    assert broken(history) == ["DurableBeforePromised"] * is_wrong


def test_a_repeated_promise_does_not_crowd_out_a_later_violation() -> None:
    history = WrittenHistory()
    for _ in range(30):
        promise(history, "fetch offset", 8, 7)
    promise(history, "fetch offset", 8, 7, node=2)
    violations = result_of(history.header, history.recorder.events, Promises).violations
    assert [violation.node for violation in violations] == [1, 2]


@pytest.mark.parametrize(("durable", "is_wrong"), [([5, 1], False), ([4, 1], True), ([5, None], True)])
def test_a_candidate_has_synced_its_epoch_and_its_vote(durable: list[Any], is_wrong: bool) -> None:
    history = WrittenHistory()
    enter(history, "candidate", 5, 1, durable)
    assert broken(history) == ["DurableBeforePromised"] * is_wrong


@pytest.mark.parametrize(
    ("epoch", "voted", "is_wiped", "is_wrong"),
    [(5, 2, False, False), (6, None, False, False), (5, None, True, False), (5, None, False, True)],
)
def test_a_vote_lasts_for_its_epoch(epoch: int, voted: int | None, is_wiped: bool, is_wrong: bool) -> None:
    history = WrittenHistory()
    enter(history, "unattached", 5, 2, [5, 2])
    history.lose_power(1, "quorum-state", wiped=is_wiped)
    enter(history, "follower", epoch, voted, [epoch, voted])
    assert broken(history) == ["PromiseKept"] * is_wrong
    assert bool(result_of(history.header, history.recorder.events, Promises).unchecked) == is_wiped


@pytest.mark.parametrize(("epoch", "is_wrong"), [(4, False), (3, True)])
def test_only_a_later_leader_truncates_acknowledged_records(epoch: int, is_wrong: bool) -> None:
    history = WrittenHistory()
    history.append(1, 3, (0, 3, "a"), (1, 3, "b"))
    history.observe("raft-truncate", 1, {"end_offset": 1, "old_end_offset": 2}, leader_epoch=epoch)
    assert broken(history) == ["PromiseKept"] * is_wrong


@pytest.mark.parametrize(
    ("what", "epoch", "is_wrong"),
    [
        ("current epoch", 5, False),
        ("accepted epoch", 6, False),
        ("current epoch", 4, True),
        ("accepted epoch", 5, True),
    ],
)
def test_an_accepted_epoch_excludes_other_leaders(what: str, epoch: int, is_wrong: bool) -> None:
    history = WrittenHistory(mode="zk")
    promise(history, "accepted epoch", 5, 5)
    promise(history, what, epoch, epoch)
    assert broken(history) == ["PromiseKept"] * is_wrong


@pytest.mark.parametrize(("first", "is_wrong"), [(1000, False), (999, True)])
def test_blocks_of_producer_ids_do_not_overlap(first: int, is_wrong: bool) -> None:
    history = WrittenHistory()
    promise(history, "producer id block", [0, 1000], node=11)
    promise(history, "producer id block", [first, first + 1000], node=12)
    assert broken(history) == ["PromiseKept"] * is_wrong


@pytest.mark.parametrize(("is_swapped", "rules"), [(False, set()), (True, {"DurableBeforePromised"})])
def test_a_learner_syncs_the_history_before_it_writes_the_current_epoch(monkeypatch, is_swapped, rules):
    """Both are durable when it acknowledges the leader."""
    persist = Learner._persist_history

    def epoch_first(learner, zxid):
        learner.peer.storage.enter_epoch(learner._epoch, persist, learner, zxid)

    if is_swapped:
        monkeypatch.setattr(Learner, "_persist_history", epoch_first)
    faults = [
        {"kind": "kill", "at": "1s", "duration": "2s", "target": "zookeeper-follower"},
        {"kind": "create-topic", "at": "2s", "topic": "orders"},
        {"kind": "kill", "at": "2900ms", "duration": "2s", "target": "zookeeper-leader"},
    ]
    execution = Execution(RunSpec(1, "zk", workload=[], faults=faults))
    execution.run_until(6_000_000)
    assert set(broken_rules(execution.header, execution.recorder.events, Promises)) == rules


@pytest.mark.parametrize(("node", "is_due"), [(101, True), (1, False)])
def test_only_the_quorums_controller_calls_for_a_check_in_a_migration(node: int, is_due: bool) -> None:
    history = WrittenHistory(mode="migration", controllers=[101], brokers=[1], zookeepers=[201])
    claim = history.observe("controller-claimed", node, {}, controller_epoch=1)
    assert Promises(history.header, SharedState(history.header, Policy(history.header))).is_due(claim) == is_due
