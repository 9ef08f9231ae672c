"""The pairs of a server's work and an arrival, which the benchmark of reach counts."""

import pytest

from benchmarks.mutants.pairs import Pair, PairTracer, missing_pairs
from benchmarks.mutants.work import Work
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.generators.clients import new_topic, one_write
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.workload import Op

WRITE = Work("partition leader", "pending write")
MISSED = Pair(WRITE, "ListOffsetsRequest")


@pytest.fixture(scope="module")
def spec():
    operations = [
        new_topic("orders", 1, 3, {}) | Op(at_us=500_000, client=0, retry=True),
        one_write(1_000_000, 0, "orders", 0),
        Op("list-offsets", at_us=1_300_000, client=1, topic="orders", partition=0),
    ]
    return Execution(RunSpec(1, duration_us=3_000_000, faults=[]).with_operations(operations)).spec


def test_a_run_reaches_only_the_pairs_that_overlap(spec):
    execution = Execution(spec)
    tracer = execution.cluster.simulation.scheduler.tracer = PairTracer()
    execution.run_until(1_500_000)
    assert {Pair(WRITE, "FollowerFetchRequest"), Pair(Work(WRITE.role), MISSED.arrival)} <= tracer.pairs
    assert MISSED not in tracer.pairs


def test_a_pair_is_missing_only_if_its_arrival_was_seen_in_that_role():
    reached = [Pair(WRITE, "Fetch"), Pair(Work(WRITE.role), MISSED.arrival), Pair(Work("quorum leader"), "Vote")]
    assert missing_pairs(reached) == [MISSED]
