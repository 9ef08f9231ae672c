"""A group coordinator whose partition is below min.insync.replicas, from 4.0 on and before."""

from dataclasses import replace
from typing import Any

import pytest
from model_parts.group_broker import CONFIG, loaded_broker

from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import reproduction_from_data
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.model.broker.partition import Partition
from fencepost.model.bugs.behaviours import ClassicGroupCoordinator
from fencepost.model.protocol import errors

_CREATE = {"f": "create-topic", "client": 0, "key": "orders", "partitions": 1, "replication_factor": 3}
_FETCH = {"f": "fetch-offsets", "group": "audit", "partitions": [["orders", 0]]}
_COMMIT = {"f": "commit-offsets", "client": 1, "group": "audit"}
_OUTAGE = {
    "about": "Both followers of the offsets partition are down. A commit is sent meanwhile.",
    "fix": "",
    "mode": "kraft",
    "duration": "22s",
    "steady": True,
    "shape": {"controllers": 1, "brokers": 3, "clients": 3},
    "properties": {"offsets.topic.num.partitions": "1"},
    "faults": [{"kind": "kill", "at": "4500ms", "duration": "12s", "target": f"node {node}"} for node in (2, 3)],
    "workload": [
        {"at": "500ms", **_CREATE, "configs": {}, "retry": True},
        {"at": "700ms", "client": 0, **_FETCH},
        {"at": "800ms", "client": 0, "f": "reassign", "key": "__consumer_offsets-0", "replicas": [1, 2, 3]},
        {"at": "801ms", "client": 0, "f": "elect-leader", "key": "__consumer_offsets-0", "election_type": "preferred"},
        {"at": "2500ms", **_COMMIT, "offsets": [["orders", 0, 10]]},
        {"at": "7500ms", **_COMMIT, "offsets": [["orders", 0, 20]]},
        {"at": "20500ms", "client": 2, **_FETCH},
    ],
}


def outage(release: str) -> RunSpec:
    return replace(reproduction_from_data(_OUTAGE, "KAFKA-4682", "the outage").run, bugs=()).with_release(release)


@pytest.mark.slow
@pytest.mark.parametrize(("release", "offset"), [("4.4.0", 20), ("3.9.1", 10)])
def test_a_commit_is_appended_and_counts_when_the_followers_return(release: str, offset: int) -> None:
    result = run(outage(release))
    assert result.verdict == "valid"
    completed = [event for event in result.events if event.type == OK]
    assert [one.offsets for one in completed if isinstance(one, ev.CommitOffsets)] == [{"orders-0": 10}]
    assert [one.offsets for one in completed if isinstance(one, ev.FetchOffsets)][-1] == {"orders-0": offset}


@pytest.mark.parametrize("commits", [True, False])
def test_a_classic_heartbeat_waits_for_earlier_writes(commits: bool) -> None:
    broker = loaded_broker()
    (member,) = broker.form_group(None)
    broker.commit_offset(5, member, 1)
    heartbeat = broker.heartbeat(member, 1)
    assert heartbeat.sent == []
    assert broker.heartbeat("stranger", 1).error == errors.UNKNOWN_MEMBER_ID
    if commits:
        broker.log.commit()
    broker.run(CONFIG.offsets_commit_timeout_us)
    assert heartbeat.error == (None if commits else errors.COORDINATOR_NOT_AVAILABLE)


def test_before_4_0_a_heartbeat_is_answered_at_once() -> None:
    broker = loaded_broker(patches=(ClassicGroupCoordinator,))
    (member,) = broker.form_group(None)
    broker.commit_offset(5, member, 1)
    assert broker.heartbeat(member, 1).error is None


@pytest.mark.slow
def test_to_acknowledge_that_commit_is_a_violation(monkeypatch: pytest.MonkeyPatch) -> None:
    def answer_at_once(
        self: Partition, batch: object, offset: int, timeout_us: int, answer: Any, *context: Any
    ) -> None:
        if self.has_enough_replicas():
            wait(self, batch, offset, timeout_us, answer, *context)
        else:
            answer(None, *context)

    wait = Partition.wait_for_commit
    monkeypatch.setattr(Partition, "wait_for_commit", answer_at_once)
    result = run(outage("4.4.0"))
    assert "AcksAllNeedsMinIsr" in {one.rule for checker in result.results for one in checker.violations}


@pytest.mark.slow
@pytest.mark.parametrize("refuses", [True, False])
def test_on_zookeeper_even_the_append_is_a_violation(monkeypatch: pytest.MonkeyPatch, refuses: bool) -> None:
    monkeypatch.setattr(ClassicGroupCoordinator, "needs_min_isr_to_append", lambda _: refuses)
    data = _OUTAGE | {"mode": "zk", "shape": {"brokers": 3, "clients": 3}}
    result = run(replace(reproduction_from_data(data, "KAFKA-4682", "the outage").run, bugs=()))
    rules = {one.rule for checker in result.results for one in checker.violations}
    assert rules == (set() if refuses else {"AcksAllNeedsMinIsr"})
