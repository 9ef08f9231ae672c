"""Input takes the names of nodes and the durations that output prints."""

import pytest

from fencepost import RunSpec, Shape
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.strategies import Fault, Trigger


def pausing(target: str, mode: str = "kraft") -> RunSpec:
    spec = RunSpec(1, mode, shape=Shape(1, 3, 2), duration_us="2s", workload=[])
    return spec.with_schedule([Fault("pause", "300ms", "0.1 s", target=target)])


@pytest.mark.parametrize("name", ["broker 2", "controller 101", "client 1", "ZooKeeper server 201"])
def test_a_fault_hits_the_node_of_that_name(name: str) -> None:
    spec = pausing(name, "zk" if name.startswith("Zoo") else "kraft")
    check_spec(spec, "test", hand_written=True)
    execution = Execution(spec)
    execution.run_until(200_000)
    (pause,) = [event for event in execution.recorder.events if event.f == "pause"]
    assert (NodeNames(execution.header)(pause.node), pause.time_us) == (name, 100_000)


@pytest.mark.parametrize("name", ["broker 101", "controller 1", "client 2", "zookeeper 1"])
def test_a_node_of_another_type_is_refused(name: str) -> None:
    with pytest.raises(InputError, match=f"there is no {name};"):
        check_spec(pausing(name), "test")


def test_a_time_can_be_a_text_with_a_unit() -> None:
    assert Trigger("broker.appended", 1, "1s", "300ms") == Trigger("broker.appended", 1, 1_000_000, 300_000)
    with pytest.raises(InputError, match="has no unit"):
        Fault("pause", "300", 0, target="broker")
