"""A missed deadline is a violation, even if the cluster recovers later."""

import pytest
from mistakes.copy_mistakes.scenarios import fault
from mistakes.source_edits import Edit, returns

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.run_spec import RunSpec

pytestmark = pytest.mark.slow
SECOND = 1_000_000
_TOPIC = {"f": "create-topic", "key": "orders", "partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3]]}
_WRITE = {"f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": False}


def spec_of(*faults: dict, seconds: int, **fields: object) -> RunSpec:
    timed = (600_000, {**_TOPIC, "configs": {}, "retry": True}), (SECOND, _WRITE), (3 * SECOND, _WRITE)
    workload = [{"at_us": at_us, "client": 0, **one} for at_us, one in timed]
    return RunSpec(1, duration_us=seconds * SECOND, workload=workload, faults=list(faults), **fields)


def broken(result: RunResult) -> set[str]:
    return {violation.rule for one in result.results for violation in one.violations}


def test_a_repair_that_comes_late_is_a_violation() -> None:
    spec = spec_of(fault("shutdown", 3, 2 * SECOND, 300_000), seconds=14)
    assert run(spec)
    with Edit(
        "broker.partition_isr:PartitionIsr.maybe_expand_isr", "", "if self._node.now_us < 12e6: return"
    ).applied():
        result = run(spec)
    assert (result.verdict, broken(result), list(result.header.slow)) == ("invalid", {"IsrBoundedTime"}, [])


def test_a_missing_election_is_a_violation_although_the_balancing_ends_the_outage() -> None:
    stops = [fault("shutdown", node, (5 - node) * SECOND, (node + 1) * SECOND) for node in (3, 2, 1)]
    spec = spec_of(*stops, seconds=24, properties={"leader.imbalance.check.interval.seconds": "20"}).with_release("4.0")
    assert run(spec)
    with returns("controller.replication_control:ReplicationControl.changes_for_unfenced_broker", []).applied():
        assert broken(run(spec)) == {"LeaderBoundedTime"}
