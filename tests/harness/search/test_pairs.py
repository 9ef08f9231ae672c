"""The pairs of a server's work and an arrival: a run reaches some, and a branch reaches those that it just missed."""

from dataclasses import replace

import pytest

from fencepost.harness.search.branching import planner
from fencepost.harness.search.branching.handovers import HandoverKind
from fencepost.harness.search.branching.pairs import Pair, missing_pairs
from fencepost.harness.search.branching.rarity import state_ids
from fencepost.harness.search.branching.trunk import Trunk
from fencepost.harness.search.branching.work import Awaited, Work
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.harness.simulation.workload.clients import new_topic, one_write
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

WRITE = Work("partition leader", "pending write", Awaited.BROKERS)
MISSED = Pair(WRITE, "ListOffsetsRequest")


@pytest.fixture(scope="module")
def spec():
    operations = [
        new_topic("orders", 1, 3, {}) | Op(at_us=500_000, client=0, retry=True),
        one_write(1_000_000, 0, "orders", 0),
        Op("list-offsets", at_us=1_300_000, client=1, topic="orders", partition=0),
    ]
    return Execution(RunSpec(1, duration_us=3_000_000, faults=[]).with_operations(operations)).spec


def reaches(trace, pair):
    return state_ids([str(pair)]) <= trace.states


def test_a_branch_holds_work_open_until_the_message_that_it_missed(spec, monkeypatch):
    monkeypatch.setattr(planner, "_PAIR_ONE_IN", 1)
    trace = Trunk(spec).trace()
    assert reaches(trace, Pair(WRITE, "FollowerFetchRequest"))
    assert not reaches(trace, MISSED)
    trace = replace(trace, misses={MISSED: trace.misses[MISSED]})
    [plan] = planner.Planner(spec, trace, Stream(1, "test")).plans(1)
    assert plan.kind is HandoverKind.OPEN_WORK
    assert reaches(Trunk(spec).try_branch(plan), MISSED)
    [other] = planner.Planner(spec, trace, Stream(1, "test"), common=state_ids([str(MISSED)])).plans(1)
    assert other.kind is not HandoverKind.OPEN_WORK


def test_a_pair_is_missing_only_if_its_arrival_was_seen_in_that_role():
    reached = [Pair(WRITE, "Fetch"), Pair(Work(WRITE.role), MISSED.arrival), Pair(Work("quorum leader"), "Vote")]
    assert missing_pairs(reached) == [MISSED]
