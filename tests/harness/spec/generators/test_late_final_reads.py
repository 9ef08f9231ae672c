"""A client that is late still makes its final reads."""

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.shape import Shape


def test_the_run_waits_for_reads_that_each_take_a_whole_timeout():
    lost = {"kind": "kill", "at": "500ms", "target": "broker", "remains": True, "asked": True}
    spec = RunSpec(0, shape=Shape(controllers=1, brokers=1, clients=1), duration_us=1_000_000, faults=[lost])
    execution = Execution(spec)
    execution.run_to_end()
    times = execution.phases
    assert execution.finished
    assert 2 * times.end_us - times.final_us < execution.cluster.now_us <= times.latest_us
