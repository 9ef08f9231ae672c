"""The Hypothesis strategies: what they draw can be run, covers the vocabulary, and shows itself readably."""

from pathlib import Path
from random import Random
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, find, given, settings
from hypothesis import strategies as st

from fencepost.harness.property.cluster.fixture import ClusterUnderTest
from fencepost.harness.property.strategies.operations import FUNCTIONS, framed
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.nemesis.schedule.reading import kinds_of
from fencepost.strategies import Fault, Scenario, faults, operations, scenarios, schedules, specs, workloads

FEW = settings(max_examples=25, derandomize=True, deadline=None, suppress_health_check=list(HealthCheck), database=None)
QUICK = settings(
    max_examples=2_000,
    deadline=None,
    suppress_health_check=list(HealthCheck),
    database=None,
    phases=[Phase.generate, Phase.shrink],
)
UNSHRUNK = settings(QUICK, phases=[Phase.generate])


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_drawn_runs_are_accepted(mode: str) -> None:
    @FEW
    @given(spec=specs(mode=mode))
    def accepted(spec: RunSpec) -> None:
        check_spec(spec, "drawn")

    accepted()


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_drawn_scenarios_are_accepted_and_in_order(mode: str) -> None:
    @FEW
    @given(scenario=scenarios(mode=mode))
    def accepted(scenario: tuple[list[Fault], list[dict[str, object]]]) -> None:
        given_faults, workload = scenario
        spec = RunSpec(0, mode, faults=[fault.to_data() for fault in given_faults])
        whole = framed(workload, spec)
        check_spec(RunSpec(0, mode, faults=spec.faults, workload=whole), "drawn")
        assert [operation["at_us"] for operation in whole] == sorted(operation["at_us"] for operation in whole)

    accepted()


def test_every_kind_of_fault_can_be_drawn() -> None:
    wanted, drawn = set(kinds_of("zk")), set()

    def is_last(fault: Fault) -> bool:
        drawn.add(fault.kind)
        return drawn == wanted

    assert find(faults(mode="zk"), is_last, settings=UNSHRUNK, random=Random(0)).kind in wanted


@pytest.mark.parametrize("f", FUNCTIONS)
def test_every_function_can_be_drawn(f: str) -> None:
    assert find(operations(), lambda operation: operation["f"] == f, settings=UNSHRUNK, random=Random(0))["f"] == f


@pytest.mark.parametrize("seed", range(3))
def test_a_schedule_shrinks_to_the_one_fault_that_matters(seed: int) -> None:
    found = find(
        schedules(kinds=kinds_of("kraft")),
        lambda drawn: any(fault.kind == "kill" for fault in drawn),
        settings=QUICK,
        random=Random(seed),
    )
    assert [(fault.kind, fault.duration_us <= 50_000) for fault in found] == [("kill", True)]


@pytest.mark.soak
def test_a_scenario_shrinks_to_the_write_and_the_fault_that_matter() -> None:
    def matters(scenario: Scenario) -> bool:
        written = [one["at_us"] for one in scenario.workload if one["f"] == "produce"]
        killed = [fault.at_us for fault in scenario.faults if fault.kind == "kill" and fault.at_us is not None]
        return bool(written and killed) and min(written) < max(killed)

    found = find(scenarios(), matters, settings=QUICK, random=Random(0))
    assert ([fault.kind for fault in found.faults], [one["f"] for one in found.workload]) == (["kill"], ["produce"])


@pytest.mark.soak
def test_a_workload_shrinks_to_the_operations_that_matter() -> None:
    found = find(
        workloads(), lambda drawn: sum(one["f"] == "poll" for one in drawn) >= 2, settings=QUICK, random=Random(0)
    )
    assert [operation["f"] for operation in found] == ["poll", "poll"]


def test_a_fault_is_printed_as_python_code() -> None:
    fault = Fault("kill", 500_000, at_us=0, target={"role": "leader", "partition": "orders-0"})
    assert repr(fault) == 'Fault("kill", at="0s", duration="500ms", target="leader orders-0")'
    assert eval(repr(fault), {"Fault": Fault}) == fault


def test_hypothesis_shows_faults_and_operations_in_one_line_each() -> None:
    @settings(max_examples=200, derandomize=True, deadline=None, database=None, phases=[Phase.generate, Phase.shrink])
    @given(schedule=schedules(kinds=["kill"]), workload=workloads(functions=["poll"]), number=st.just(1))
    def fails(schedule: list[Fault], workload: list[dict[str, object]], number: int) -> None:
        assert not (schedule and workload)

    with pytest.raises(AssertionError) as caught:
        fails()
    notes = "\n".join(caught.value.__notes__)
    assert 'schedule=GeneratedFaults(["kill leader orders-0 at 1s for 50ms"])' in notes
    assert 'workload=[{"at": "1s", "client": 0, "f": "poll"' in notes


@pytest.mark.parametrize("mode", ["kraft", "zk", "migration"])
def test_every_printed_fault_can_be_pasted_into_a_test(mode: str) -> None:
    for seed in range(6):
        for fault in Execution(RunSpec(seed, mode)).spec.schedule:
            assert "_us" not in repr(fault)
            assert eval(repr(fault), {"Fault": Fault}) == fault


# --- what cluster.run refuses -----------------------------------------------------------------------------------------


def under_test(mode: str) -> ClusterUnderTest:
    return ClusterUnderTest(RunSpec(0, mode, duration_us=1_000_000))


@pytest.mark.parametrize("operation", [{"f": "x"}, {"f": "produce", "client": 0}, "produce"])
def test_operations_that_cannot_be_run_are_refused_in_one_line(tmp_path: Path, operation: Any) -> None:
    with pytest.raises(InputError, match=r"^test_\w+\[.*\]: operation 0: "):
        under_test("kraft").run([], [operation])


@pytest.mark.parametrize(
    ("mode", "fault", "foreign"),
    [
        ("zk", {"kind": "unregister-broker", "at_us": 0, "target": {"role": "broker"}}, "unregister-broker"),
        ("kraft", {"kind": "kill", "at_us": 0, "target": {"role": "zookeeper"}}, "zookeeper"),
        ("zk", {"kind": "halves", "at_point": {"point": "raft.appended", "count": 1}}, "raft.appended"),
    ],
)
def test_a_fault_that_only_the_other_mode_has_is_refused(
    tmp_path: Path, mode: str, fault: dict[str, Any], foreign: str
) -> None:
    with pytest.raises(InputError, match=rf"^test_\w+\[.*\]: fault 0: .*{foreign}.* mode"):
        under_test(mode).run([{"duration_us": 1, **fault}], [])


@FEW
@given(operations(functions=["reassign"]))
def test_no_partition_is_left_with_a_single_replica(operation: dict[str, Any]) -> None:
    assert len(operation["replicas"]) >= 2
