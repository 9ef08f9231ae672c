"""A verdict needs evidence: a run in which no request succeeded, or nothing was observed, is not valid."""

import pytest
from written.checked_history import result_of
from written.partition_history import KEY, PartitionHistory
from written.written_history import WrittenHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.verdict import NOT_APPLICABLE, UNKNOWN, VALID
from fencepost.checkers.kafka.run.served_clients import ServedClients
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec


def checked(history: WrittenHistory) -> dict[str, Result]:
    return {result.checker: result for result in run_checkers(history.header, history.recorder.events)}


@pytest.mark.parametrize(
    ("answers", "verdict"), [(("fail", "fail"), UNKNOWN), (("fail", "info"), UNKNOWN), (("fail", "ok"), VALID)]
)
def test_a_run_in_which_every_request_was_refused_is_unknown(answers: tuple[str, ...], verdict: str) -> None:
    history = WrittenHistory()
    for answer in answers:
        history.client("invoke", "describe-config", "orders", {})
        error = None if answer == "ok" else "TOPIC_AUTHORIZATION_FAILED"
        history.client(answer, "describe-config", "orders", {"entries": {}, "node": 11, "offset": 0}, error=error)
    results = checked(history)
    assert results["evidence"].verdict == conclude({}, [], list(results.values())).verdict == verdict
    if verdict == UNKNOWN:
        assert results["evidence"].notes == [
            "describe-config never succeeded in 2 attempts, so it was not tested; the most common result was "
            "TOPIC_AUTHORIZATION_FAILED"
        ]


def test_a_rule_that_had_nothing_to_check_says_so() -> None:
    history = WrittenHistory()
    history.state(1, "leader", 5)
    results = checked(history)
    assert results["raft-elections"].verdict == VALID
    assert results["raft-snapshots"].verdict == NOT_APPLICABLE
    assert results["raft-snapshots"].checks == {}


def test_a_history_in_which_nothing_happened_is_unknown() -> None:
    assert conclude({}, [], list(checked(WrittenHistory()).values())).verdict == UNKNOWN


@pytest.mark.parametrize(("workload", "verdict"), [(None, UNKNOWN), ([], NOT_APPLICABLE)])
def test_a_workload_that_never_began_is_no_evidence(workload: list | None, verdict: str) -> None:
    history = WrittenHistory()
    history.header = Execution(RunSpec(1, faults=[], workload=workload)).header
    assert checked(history)["evidence"].verdict == verdict


def test_clients_that_never_reach_the_final_reads_are_no_evidence() -> None:
    history = WrittenHistory()
    history.header = Execution(RunSpec(1, faults=[])).header
    history.client("invoke", "describe-topics", None, {})
    history.client("ok", "describe-topics", None, {})
    assert checked(history)["evidence"].verdict == UNKNOWN
    history.client("invoke", "final-read", "orders-0", {})
    assert checked(history)["evidence"].verdict == VALID


@pytest.mark.parametrize(("attempts", "asked", "is_noted"), [(2, [], False), (9, [], True), (2, ["produce"], True)])
def test_an_operation_that_was_tried_in_passing_gets_no_note(attempts: int, asked: list[str], is_noted: bool) -> None:
    history = WrittenHistory(asked_operations=asked)
    for f, answer in [("list-groups", "ok")] * 100 + [("delete-group", "fail")] * attempts:
        history.client("invoke", f, "g", {})
        history.client(answer, f, "g", {})
    assert any(note.startswith("delete-group never") for note in checked(history)["evidence"].notes) == is_noted


@pytest.mark.parametrize(("failed", "kind"), [([103], GapKind.NOT_CHECKED), ([102, 103], GapKind.IDLE_WORKLOAD)])
def test_a_lost_quorum_explains_that_no_write_succeeded(failed: list[int], kind: GapKind) -> None:
    history = PartitionHistory(observations=["raft-voters"])
    history.asks("describe-topics", None, {}, result={})
    history.asks("produce", KEY, {"records": ["a"], "acks": -1}, "fail")
    history.add("fault", "heal", value={"outside": failed})
    result = result_of(history.header, history.events, ServedClients)
    assert [gap.kind for claim in result.claims for gap in claim.gaps] == [kind]


@pytest.mark.parametrize(
    ("steps", "outcome", "is_bad_luck"),
    [
        ("pause create heal", "info", True),
        ("pause create heal", "fail", False),
        ("create pause heal", "info", False),
        ("pause wait create heal", "info", False),
        ("pause heal create", "info", False),
    ],
)
def test_faults_can_keep_every_topic_from_being_created(steps: str, outcome: str, is_bad_luck: bool) -> None:
    history = PartitionHistory()
    for step in steps.split():
        if step == "create":
            topic = {"partitions": 1, "replication_factor": 3, "configs": {}}
            history.asks("create-topic", "orders", topic, outcome, topic)
        elif step == "wait":
            history.asks("list-offsets", KEY, {}, "ok", {"offset": 0})
        else:
            history.add("fault", step, node=1, value={"nodes": [1], "duration_us": 1_000} if step == "pause" else {})
    write = {"records": ["a"], "acks": -1, "idempotent": False}
    history.asks("produce", KEY, write, "fail", write)
    history.asks("list-offsets", KEY, {}, "ok", {"offset": 0})
    result = result_of(history.header, history.events, ServedClients)
    assert [gap.kind == GapKind.IDLE_WORKLOAD for claim in result.claims for gap in claim.gaps] == [is_bad_luck]
