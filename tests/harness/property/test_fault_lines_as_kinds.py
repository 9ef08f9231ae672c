"""Fault lines in the `kinds` of strategies."""

import pytest
from hypothesis import find, given, settings
from hypothesis import strategies as st

from fencepost import strategies
from fencepost.histories.errors import InputError

LINE = "pause the controller for 1s..3s"
SEEDED = settings(max_examples=40, derandomize=True, database=None, deadline=None)


@pytest.mark.parametrize(
    "strategy",
    [
        strategies.schedules(kinds=[LINE]),
        strategies.faults(kinds=LINE).map(lambda fault: [fault]),
        strategies.faults_and_workloads(kinds=[LINE]).map(lambda case: case.faults),
    ],
)
def test_a_range_is_drawn_and_shrunk(strategy: st.SearchStrategy) -> None:
    (fault,) = find(strategy, lambda faults: any(one.duration_us > 1_500_000 for one in faults), settings=SEEDED)
    assert (fault.kind, fault.target, fault.duration_us) == ("pause", {"role": "active-controller"}, 1_501_000)


@SEEDED
@given(strategies.faults_and_workloads(kinds=["kill broker 1 at 2s", LINE], duration="5s"))
def test_a_line_keeps_its_time_and_ends_by_the_heal(case) -> None:
    for fault in case.faults:
        assert fault.at_us == 2_000_000 if fault.kind == "kill" else 1e6 <= fault.at_us <= 5e6 - fault.duration_us


def test_lines_and_kinds_can_be_mixed() -> None:
    both = strategies.schedules(kinds=["isolate, kill", LINE])
    assert find(both, lambda faults: {"pause", "kill"} <= {fault.kind for fault in faults}, settings=SEEDED)


@pytest.mark.parametrize(
    ("line", "words"),
    [("kill leader ordrs-0", "did you mean orders-0"), ("kill brokr 1", "kill broker 1"), (LINE, "needs 4 s")],
)
def test_a_wrong_line_is_refused(line: str, words: str) -> None:
    with pytest.raises(InputError, match=words):
        find(strategies.faults(kinds=["kill", line], duration="3s"), lambda _: False, settings=SEEDED)


def test_most_examples_have_three_controllers(cluster) -> None:
    quorums = []

    @settings(SEEDED, max_examples=100)
    @given(strategies.schedules())
    def note(faults) -> None:
        quorums.append(faults.cluster.quorum)

    note()
    assert len(quorums) * 2 // 3 < quorums.count(3) < len(quorums)


@pytest.mark.slow
@settings(max_examples=3, deadline=None)
@given(fault=strategies.faults(kinds=["pause controller 102 for 1s..2s"]))
def test_a_line_on_a_controller_always_has_a_quorum(cluster, fault) -> None:
    assert cluster.run([fault]).assert_valid().result.spec.shape.controllers == 3
