"""Generated cases choose what the marker leaves open, and find what a campaign finds."""

from collections.abc import Callable
from random import Random
from typing import Any

import pytest
from hypothesis import Phase, find, given, seed, settings
from hypothesis import strategies as st
from hypothesis.vendor.pretty import pretty

from fencepost import RunSpec, Shape, strategies
from fencepost.harness.property.cluster.fixture import ClusterFailure, ClusterUnderTest
from fencepost.harness.property.cluster.run_spec import spec_of_run
from fencepost.nemesis.core.faults import with_plain_names
from fencepost.strategies import Fault, GeneratedFaults, faults, faults_and_workloads

UNSHRUNK = settings(deadline=None, database=None, phases=[Phase.generate], report_multiple_bugs=False)


def drawn(strategy: st.SearchStrategy[Any], convert: Callable[[Any], Any], examples: int = 12) -> list[Any]:
    found = []

    @seed(1)
    @settings(UNSHRUNK, max_examples=examples)
    @given(strategy)
    def collect(value: Any) -> None:
        found.append(convert(value))

    collect()
    return found


def specs_of(cluster: ClusterUnderTest, cases: st.SearchStrategy[Any], **arguments: Any) -> list[RunSpec]:
    return drawn(cases, lambda case: spec_of_run(cluster.settings, *case, "test", **arguments))


@pytest.mark.fencepost(properties={"replica.lag.time.max.ms": "20000"})
def test_lengths_are_on_both_sides_of_the_marker_s_timeouts(cluster: ClusterUnderTest) -> None:
    lengths_us = drawn(faults(kinds=["pause"]), lambda fault: fault.duration_us, 150)
    assert min(lengths_us) < 200_000
    assert max(lengths_us) > 20_000_000


@pytest.mark.parametrize(
    ("cluster", "size"), [({}, "controllers"), ({"mode": "zk"}, "zookeepers")], indirect=["cluster"]
)
def test_some_cases_have_a_quorum_and_all_outlast_their_faults(cluster: ClusterUnderTest, size: str) -> None:
    for cases in (faults_and_workloads(kinds=["pause"]), faults(kinds=["pause"]).map(lambda fault: ([fault], []))):
        specs = specs_of(cluster, cases)
        assert {getattr(spec.shape, size) for spec in specs} == {1, 3}
        assert {fault.kind for spec in specs for fault in spec.schedule} == {"pause"}
        assert all(fault.begin_us + fault.duration_us <= spec.duration_us for spec in specs for fault in spec.schedule)


@pytest.mark.fencepost(controllers=1, brokers=4, clients=1, duration="3s")
def test_the_marker_wins(cluster: ClusterUnderTest) -> None:
    specs = specs_of(cluster, faults_and_workloads())
    sizes = {(spec.shape.controllers, spec.shape.brokers, spec.shape.clients, spec.duration_us) for spec in specs}
    assert sizes == {(1, 4, 1, 3_000_000)}


def test_the_arguments_of_the_run_and_of_the_strategy_win(cluster: ClusterUnderTest) -> None:
    assert {spec.shape for spec in specs_of(cluster, faults_and_workloads(), shape=Shape(1, 3, 2))} == {Shape(1, 3, 2)}
    specs = specs_of(cluster, faults_and_workloads(brokers=5, duration="9s"))
    assert {(spec.shape.brokers, spec.duration_us) for spec in specs} == {(5, 9_000_000)}


def test_a_written_fault_keeps_the_default_cluster(cluster: ClusterUnderTest) -> None:
    kill = Fault("kill", at="1s", duration="20s", target="broker")
    specs = specs_of(cluster, faults_and_workloads().map(lambda case: ([*case.faults, kill], case.workload)))
    assert {(spec.shape, spec.duration_us) for spec in specs} == {(cluster.spec.shape, 23_000_000)}


@pytest.mark.parametrize("kinds", [None, ["pause"]])
def test_a_printed_case_gives_the_same_run(cluster: ClusterUnderTest, kinds: list[str] | None) -> None:
    cases = faults_and_workloads(kinds=kinds)
    for text, spec in drawn(cases, lambda case: (pretty(case), spec_of_run(cluster.settings, *case, "test")), 6):
        pasted = spec_of_run(cluster.settings, *eval(text, dict(vars(strategies))), "test")
        assert pasted.schedule == spec.with_schedule(with_plain_names(spec.schedule)).schedule
        assert pasted.with_schedule(spec.schedule) == spec.with_schedule(spec.schedule)
        assert "draws" not in text


def test_a_fault_without_a_line_is_printed_without_draws_or_generated_names() -> None:
    trigger = {"point": "controller.claimed", "after": "1390000/1", "on": "controller but 1390000/1"}
    first = Fault("pause", at="1s", duration="3s", target="active-controller", name="1390000/1", draws=0)
    second = Fault("kill", duration="1s", at_point=trigger, target="here", draws=1)
    assert repr(GeneratedFaults([first, second])) == (
        'GeneratedFaults(["pause active-controller name=pause-1 at 1s for 3s", Fault("kill", duration="1s", at_point='
        '{"point": "controller.claimed", "after": "pause-1", "on": "controller but pause-1"}, target="here")])'
    )


def test_printed_faults_keep_their_seeds_and_a_written_one_stays_written() -> None:
    case = GeneratedFaults([Fault("kill", at="1s", duration="1s", target="broker", draws=7)])
    case.append(Fault("pause", at="3s", duration="1s", target="broker"))
    text = 'GeneratedFaults(["kill broker at 1s for 1s", "pause broker at 3s for 1s"], fault_seeds=[7, None])'
    assert repr(case) == text
    assert eval(text) == case


@pytest.mark.soak
def test_a_campaign_s_run_shrinks(cluster: ClusterUnderTest) -> None:
    def matters(case: strategies.FaultsAndWorkload) -> bool:
        return bool(case.faults) and any(operation.get("topic") == "payments" for operation in case.workload)

    case = find(faults_and_workloads(), matters, random=Random(0), settings=settings(database=None, deadline=None))
    assert len(case.faults) == 1
    assert len(case.workload) <= 10


@pytest.mark.soak
@pytest.mark.parametrize("cluster", [{"mode": mode} for mode in ("kraft", "zk", "migration")], indirect=True)
def test_a_correct_cluster_passes(cluster: ClusterUnderTest) -> None:
    drawn(faults_and_workloads(), lambda case: bool(cluster.run(*case).assert_valid()))
    drawn(faults_and_workloads(), lambda case: bool(cluster.run(*case, shape=Shape(3, 3, 2)).assert_valid()))


@pytest.mark.soak
@pytest.mark.parametrize("number", range(1, 6))
@pytest.mark.fencepost(mode="zk", bug="ZOMBIE-CTRL")
def test_pauses_make_a_zombie_controller(cluster: ClusterUnderTest, number: int) -> None:
    @seed(number)
    @settings(UNSHRUNK, max_examples=100)
    @given(faults_and_workloads(mode="zk", kinds=["pause"]))
    def passes(case: strategies.FaultsAndWorkload) -> None:
        cluster.run(*case).assert_valid()

    with pytest.raises(ClusterFailure, match="INVALID"):
        passes()
