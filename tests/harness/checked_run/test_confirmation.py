"""A cluster that is only slow passes, and one that is stuck, or slower than ten times its limit, does not."""

from dataclasses import replace

import pytest
from copy_mistakes.scenarios import fault
from source_edits import Edit, returns

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.checked_run import confirmation
from fencepost.harness.checked_run.run import SpecRun, run, run_alone
from fencepost.harness.results.runs.recheck import recheck
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.results.terminal.totals import loss_words, slow_lines
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.header import Header

pytestmark = pytest.mark.slow
SECOND = 1_000_000
_TOPIC = {"f": "create-topic", "key": "orders", "partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3]]}
_WRITE = {"f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": False}
_RESTART = fault("shutdown", 3, 2 * SECOND, 300_000)
ISR = "IsrBoundedTime"


@pytest.fixture(autouse=True)
def edits_are_the_model(monkeypatch: pytest.MonkeyPatch) -> None:
    """The edits here stand for a model that is slow by itself."""
    monkeypatch.setattr(confirmation, "is_model_monkeypatched", lambda: False)


def spec_of(*faults: dict, operation: dict = _WRITE, seconds: int = 4, **fields: object) -> RunSpec:
    timed = (600_000, {**_TOPIC, "configs": {}, "retry": True}), (SECOND, _WRITE), (3 * SECOND, operation)
    workload = [{"at_us": at_us, "client": 0, **one} for at_us, one in timed]
    return RunSpec(1, duration_us=seconds * SECOND, workload=workload, faults=list(faults), **fields)


def expands_isr(condition: str) -> Edit:
    return Edit("broker.partition_isr:PartitionIsr.maybe_expand_isr", "", f"if not ({condition}): return")


def expands_isr_from(time_us: float) -> Edit:
    return expands_isr(f"self._node.now_us > {time_us}")


def broken(result: RunResult) -> set[str]:
    return {violation.rule for one in result.results for violation in one.violations}


def slow(result: RunResult) -> set[str]:
    return {loss.rule for one in result.results for loss in one.excused if loss.reason == "slow"}


@pytest.mark.parametrize(("times", "is_cleared"), [(2, True), (9.8, True), (10.1, False)])
def test_a_repair_gets_ten_times_its_limit(times: float, is_cleared: bool) -> None:
    spec = spec_of(_RESTART, seconds=50)
    with expands_isr("False").applied():
        strict = run(replace(spec, excuses=False), until_failure=True)
    (overdue,) = (violation.overdue for one in strict.results for violation in one.violations)
    with expands_isr_from(overdue.due_us + (times - 1) * overdue.allowed_us).applied():
        result = run(spec)
    assert (result.verdict, slow(result) or broken(result)) == ("valid" if is_cleared else "invalid", {ISR})


def test_a_later_fault_that_frees_a_stuck_partition_does_not_clear_it() -> None:
    with expands_isr("self._node.node_id != 1").applied():
        assert broken(run(spec_of(_RESTART, fault("shutdown", 1, 10 * SECOND, 300_000), seconds=12))) == {ISR}


def test_a_later_step_of_an_active_fault_does_not_clear_it_either() -> None:
    """Near its end, this fault shuts the broker down, which moves the leadership."""
    failure = fault("log-directory-failure", 1, 2 * SECOND, 12 * SECOND) | {"partition": "orders-0"}
    apart = {"fencepost.log.directories": "2", "fencepost.metadata.log.directory": "-1"}
    with returns("broker.lifecycle:BrokerLifecycle.report_offline", None).applied():
        assert broken(run(spec_of(failure, seconds=15, properties=apart))) == {"LeaderBoundedTime"}


@pytest.mark.parametrize(("periods", "is_cleared"), [(9.5, True), (10.5, False)])
def test_the_recovery_gets_ten_periods(periods: float, is_cleared: bool) -> None:
    spec = spec_of(operation={"f": "reassign", "key": "orders-0", "replicas": [1, 2]})
    phases = Execution(spec).phases
    until_us = phases.heal_us + periods * (phases.final_us - phases.heal_us)
    late = f"if self._node.now_us < {until_us}: return self._node.schedule(100_000, self.delete, name)"
    with Edit("broker.directories:LogDirectory.delete", "", late).applied():
        result = run(spec)
    assert (result.verdict, slow(result) or broken(result)) == (
        "valid" if is_cleared else "invalid",
        {"NoStrayReplica"},
    )


@pytest.mark.parametrize(
    ("error", "until_s", "is_cleared"),
    [("REQUEST_TIMED_OUT", 3.05, True), ("REQUEST_TIMED_OUT", 99, False), ("OFFSET_OUT_OF_RANGE", 3.05, False)],
)
def test_a_request_is_repeated_unless_its_error_states_a_fact(error: str, until_s: float, is_cleared: bool) -> None:
    refusal = f"if self._node.now_us < {until_s * SECOND}: return reply.send(data.DeleteRecordsResponse({error!r}))"
    with Edit("broker.kafka_apis:KafkaApis._handle_delete_records", "", refusal).applied():
        result = run(spec_of(operation={"f": "delete-records", "topic": "orders", "partition": 0, "offset": 1}))
    assert (slow if is_cleared else broken)(result) == {"NoFalseRefusal"}


@pytest.mark.parametrize(
    ("rule", "mistake", "spec"),
    [
        ("IsrEventuallyConverges", expands_isr("False"), spec_of(_RESTART)),
        (
            "GroupEventuallyJoined",
            returns("broker.groups.classic.rebalance:GroupRebalance._begin_generation", None),
            RunSpec(1, duration_us=2 * SECOND, faults=[]),
        ),
        (
            "ReassignmentEnds",
            returns("controller.partition_change:PartitionChangeBuilder._complete_reassignment", None),
            spec_of(operation={"f": "reassign", "key": "orders-0", "replicas": [1, 2]}),
        ),
    ],
    ids=["partition", "group", "reassignment"],
)
def test_what_is_stuck_stays_invalid(rule: str, mistake: Edit, spec: RunSpec) -> None:
    with mistake.applied():
        result = run(spec)
    assert rule in broken(result)
    assert not slow(result)


def test_all_ways_to_a_verdict_agree_and_strict_allows_no_more_time(tmp_path) -> None:
    spec = spec_of(_RESTART, seconds=14)
    with expands_isr_from(12 * SECOND).applied():
        result, stopped = run(spec), run(spec, until_failure=True)
        assert not SpecRun(spec, [ISR]).breaks(ISR)
        assert broken(run(replace(spec, excuses=False))) == {ISR}
    assert (stopped.verdict, stopped.digest) == ("valid", result.digest)
    assert slow_lines(result.claims) == [f"{ISR} held only with more time or attempts"]
    assert loss_words(result.claims) == ""
    assert recheck(store_run(result, tmp_path)).report.verdict == "valid"
    for change in (Header(slow=[]), Header(excuses=False)):
        assert any(one.violations for one in run_checkers(result.header.updated(change), result.events))


def test_a_monkeypatch_that_only_delays_is_a_regression(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    with expands_isr_from(12 * SECOND).applied():
        assert broken(run(spec_of(_RESTART, seconds=14))) == {ISR}
    assert not confirmation.is_model_monkeypatched()


def test_a_slow_repair_beside_another_violation_stays_one() -> None:
    unsynced = Edit("raft.follower:FollowerRole._append_fetched", "self.must_sync_before_next_fetch()", "False")
    with expands_isr_from(12 * SECOND).applied(), unsynced.applied():
        assert {ISR, "MajorityReachedHighWatermark"} <= broken(run(spec_of(_RESTART, seconds=14)))


@pytest.mark.parametrize("until_failure", [False, True])
def test_a_users_rule_that_fails_leaves_a_slow_repair_slow(tmp_path, until_failure: bool) -> None:
    (plugin := tmp_path / "short.py").write_text(
        "from fencepost.plugin import user_rule\n\n"
        "@user_rule\n"
        "def is_short(events, check):\n"
        "    check(len(events) < 10, events[-1])\n"
    )
    with expands_isr_from(12 * SECOND).applied():
        result = run(spec_of(_RESTART, seconds=14, plugins=[plugin]), until_failure=until_failure)
    assert (result.verdict, broken(result), slow(result)) == ("invalid", {"is_short"}, {ISR})


def test_a_change_may_be_only_as_slow_as_its_baseline(tmp_path) -> None:
    (plugin := tmp_path / "late.py").write_text(
        "from fencepost.plugin import Partition\n\n"
        "class Late(Partition):\n"
        "    def maybe_expand_isr(self, replica):\n"
        "        if self._node.now_us > 12_500_000:\n"
        "            super().maybe_expand_isr(replica)\n"
    )
    spec = spec_of(_RESTART, seconds=14, plugins=[plugin])
    assert broken(run(spec)) == {ISR}
    with expands_isr_from(12 * SECOND).applied():
        assert slow(run(spec)) == {ISR}


def test_one_missed_deadline_of_the_baseline_does_not_excuse_a_second_of_the_change(tmp_path) -> None:
    (plugin := tmp_path / "late.py").write_text(
        "from fencepost.plugin import Partition\n\n"
        "class Late(Partition):\n"
        "    def maybe_expand_isr(self, replica):\n"
        "        if not 14_000_000 < self._node.now_us < 24_000_000:\n"
        "            super().maybe_expand_isr(replica)\n"
    )
    spec = spec_of(_RESTART, fault("shutdown", 3, 14 * SECOND, 300_000), seconds=26, plugins=[plugin])
    with expands_isr_from(12 * SECOND).applied():
        assert broken(run_alone(spec)) == {ISR}
